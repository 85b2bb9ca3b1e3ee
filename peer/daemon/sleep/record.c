/* Writes, reads and verifies the record with a host's note. See record.h. */
#include "peer/daemon/sleep/record.h"

#include <sodium.h>
#include <string.h>

#include "peer/base/codec.h"
#include "peer/base/err.h"

#define LABEL      "violin sleep note" /* keeps the signature from fitting anything else */
#define SIGNED_MAX (sizeof LABEL + GOSSIP_RECORD_MAX)

static void write_note(struct vi_writer *w, const void *note)
{
    uint8_t bytes[SLEEP_NOTE];
    int len = sleep_note_encode(note, bytes, sizeof bytes);

    if (len < 0)
        w->err = len;
    else
        vi_write_bin(w, bytes, (size_t)len);
}

static void read_note(struct vi_reader *r, void *note)
{
    size_t len;
    const uint8_t *bytes = vi_read_bin(r, SLEEP_NOTE, &len);

    if (!r->err)
        r->err = sleep_note_decode(note, bytes, len);
}

/* clang-format off */
static const struct codec sleep_record_codec = CODEC(sleep_record, GOSSIP_RECORD_MAX - GOSSIP_SIG,
    F_TUPLE(
        F_CUSTOM(sleep_record, note, write_note, read_note),
        F_TEXT(sleep_record, name),
        F_VIEW(sleep_record, cert, cert_len, CERT_MAX)));
/* clang-format on */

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
    struct sleep_record awake = {.note = r->note};
    uint8_t text[SIGNED_MAX];
    int len =
        encode_as(sleep_record, r->note.state == SLEEP_ASLEEP ? r : &awake, out, GOSSIP_RECORD_MAX);

    if (len < 0)
        return len;

    crypto_sign_detached(out + len, NULL, text, to_sign(text, out, (size_t)len), secret);
    return len + GOSSIP_SIG;
}

int sleep_record_decode(struct sleep_record *r, const uint8_t *bytes, size_t len)
{
    if (decode_as(sleep_record, r, bytes, codec_without(len, GOSSIP_SIG)))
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
