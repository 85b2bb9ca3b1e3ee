/* Writes, reads and verifies the record with a host's note. See record.h. */
#include "peer/sleep/record.h"

#include <sodium.h>
#include <string.h>

#include "peer/base/err.h"
#include "peer/base/wire.h"

#define LABEL      "violin sleep note" /* keeps the signature from fitting anything else */
#define SIGNED_MAX (sizeof LABEL + GOSSIP_RECORD_MAX)
#define FIELDS     3 /* note, name and certificate */

static size_t to_sign(uint8_t out[SIGNED_MAX], const uint8_t *body, size_t len)
{
    memcpy(out, LABEL, sizeof LABEL);
    memcpy(out + sizeof LABEL, body, len);
    return sizeof LABEL + len;
}

static bool length_ok(size_t len)
{
    return len > GOSSIP_SIG && len <= GOSSIP_RECORD_MAX;
}

int sleep_record_sign(const struct sleep_record *r, const uint8_t secret[64],
                      uint8_t out[GOSSIP_RECORD_MAX])
{
    uint8_t note[SLEEP_NOTE], text[SIGNED_MAX];
    bool asleep = r->note.state == SLEEP_ASLEEP;
    int n = sleep_note_encode(&r->note, note, sizeof note);
    struct vi_writer w;

    if (n < 0)
        return n;

    vi_writer_init(&w, out, GOSSIP_RECORD_MAX - GOSSIP_SIG);
    vi_write_array(&w, FIELDS);
    vi_write_bin(&w, note, (size_t)n);
    vi_write_str(&w, asleep ? r->name : "");
    vi_write_bin(&w, r->cert, asleep ? r->cert_len : 0);
    if (w.err)
        return w.err;

    crypto_sign_detached(out + w.len, NULL, text, to_sign(text, out, w.len), secret);
    return (int)w.len + GOSSIP_SIG;
}

int sleep_record_decode(struct sleep_record *r, const uint8_t *bytes, size_t len)
{
    struct vi_reader in;
    const uint8_t *note;
    size_t n;

    if (!length_ok(len))
        return VI_EPROTO;

    vi_reader_init(&in, bytes, len - GOSSIP_SIG);
    if (vi_read_array(&in, FIELDS) != FIELDS)
        return VI_EPROTO;

    note = vi_read_bin(&in, SLEEP_NOTE, &n);
    vi_read_cstr(&in, r->name, sizeof r->name);
    r->cert = vi_read_bin(&in, CERT_MAX, &r->cert_len);
    if (vi_read_end(&in) || sleep_note_decode(&r->note, note, n))
        return VI_EPROTO;
    return (r->note.state == SLEEP_ASLEEP ? cert_name_ok(r->name) : !r->name[0]) ? 0 : VI_EPROTO;
}

bool sleep_record_verify(const uint8_t *bytes, size_t len, const uint8_t key[CERT_KEY])
{
    uint8_t text[SIGNED_MAX];
    return length_ok(len) &&
           !crypto_sign_verify_detached(bytes + len - GOSSIP_SIG, text,
                                        to_sign(text, bytes, len - GOSSIP_SIG), key);
}
