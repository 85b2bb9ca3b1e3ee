/* Encodes, signs and checks statements about keys. See statements.h. */
#include "peer/common/keys/statements.h"

#include <sodium.h>
#include <stdio.h>
#include <string.h>

#include "peer/base/codec.h"
#include "peer/base/err.h"
#include "peer/base/text.h"
#include "peer/base/wire.h"

#define VERSION 1

/* Different labels, so that a signature can't be used for another kind of statement. */
static const char label_revocation[] = "violin revocation";
static const char label_rollover[] = "violin authority rollover";
static const char label_retired[] = "violin authority retired";

static void write_delegation(struct vi_writer *w, const void *delegation)
{
    uint8_t b[CERT_DELEG_MAX];
    size_t n;
    if (cert_delegation_encode(delegation, b, sizeof b, &n))
        w->err = VI_EFULL;
    vi_write_bin(w, b, n);
}

static void read_delegation(struct vi_reader *r, void *delegation)
{
    size_t n;
    const uint8_t *b = vi_read_bin(r, CERT_DELEG_MAX, &n);
    if (!r->err && cert_delegation_decode(delegation, b, n))
        r->err = VI_EPROTO;
}

/* No bytes if the authority itself has signed. */
static void write_signer(struct vi_writer *w, const void *revocation)
{
    const struct revocation *r = revocation;
    if (r->delegated)
        write_delegation(w, &r->by);
    else
        vi_write_bin(w, "", 0);
}

static void read_signer(struct vi_reader *in, void *revocation)
{
    struct revocation *r = revocation;
    size_t n;
    const uint8_t *b = vi_read_bin(in, CERT_DELEG_MAX, &n);
    r->delegated = n > 0;
    if (n && cert_delegation_decode(&r->by, b, n))
        in->err = VI_EPROTO;
}

/* clang-format off */
/* Without the signatures, which follow. */
static const struct codec revocation_codec = CODEC(revocation, STATEMENT_MAX - CERT_SIG, F_TUPLE(
    F_VERSION(VERSION),
    F_TEXT(revocation, domain),
    F_BYTES(revocation, key),
    F_TEXT(revocation, host),
    F_TEXT(revocation, why),
    F_ANY(revocation, at),
    F_UINT(revocation, issue, UINT32_MAX),
    F_BYTES(revocation, authority),
    F_CUSTOM_ALL(write_signer, read_signer)));

static const struct codec rollover_codec = CODEC(rollover, STATEMENT_MAX - 3 * CERT_SIG, F_TUPLE(
    F_VERSION(VERSION),
    F_TEXT(rollover, domain),
    F_BYTES(rollover, before),
    F_BYTES(rollover, after),
    F_ANY(rollover, at),
    F_ANY(rollover, until),
    F_ANY(rollover, retired)));

static const struct codec delegation_message = CODEC(delegation, STATEMENT_MAX, F_TUPLE(
    F_VERSION(VERSION),
    F_NAME(delegation, domain, cert_name_ok),
    F_BYTES(delegation, authority),
    F_CUSTOM(delegation, d, write_delegation, read_delegation)));
/* clang-format on */

void statement_key(struct vi_id *out, unsigned kind, const uint8_t ed[CERT_KEY])
{
    uint8_t k = (uint8_t)kind;
    vi_id_hash(out, "violin key statement", &k, 1, ed, CERT_KEY);
}

/* Hashes the label and the statement. It is encoded anew, so that only one encoding is signed. */
static bool signature_input(crypto_sign_state *st, const char *label, const struct codec *c,
                            const void *statement)
{
    uint8_t body[STATEMENT_MAX];
    size_t len;
    int err = codec_encode_len(c, statement, body, sizeof body, &len);
    crypto_sign_init(st);
    crypto_sign_update(st, (const uint8_t *)label, strlen(label) + 1);
    crypto_sign_update(st, body, len);
    return !err;
}

static int sign(uint8_t sig[CERT_SIG], const char *label, const struct codec *c,
                const void *statement, const uint8_t secret[64])
{
    crypto_sign_state st;
    if (!signature_input(&st, label, c, statement))
        return VI_EINVAL;
    return crypto_sign_final_create(&st, sig, NULL, secret) ? VI_EINVAL : 0;
}

static bool signed_by(const uint8_t sig[CERT_SIG], const char *label, const struct codec *c,
                      const void *statement, const uint8_t key[CERT_KEY])
{
    crypto_sign_state st;
    return signature_input(&st, label, c, statement) &&
           crypto_sign_final_verify(&st, sig, key) == 0;
}

static void append_signature(uint8_t *out, size_t *len, const uint8_t sig[CERT_SIG])
{
    memcpy(out + *len, sig, CERT_SIG);
    *len += CERT_SIG;
}

/* Text for people may not have control characters. */
static bool text_ok(const char *s)
{
    for (; *s; s++)
        if ((unsigned char)*s < 32 || *s == 127)
            return false;
    return true;
}

/* ---- revocation ---- */

static bool revocation_ok(const struct revocation *r)
{
    return cert_name_ok(r->domain) && (!r->host[0] || cert_name_ok(r->host)) && text_ok(r->why) &&
           r->at >= 0 && r->issue > 0;
}

int revocation_sign(struct revocation *r, const struct vi_id *authority,
                    const struct cert_delegation *by, const uint8_t secret[64])
{
    if (!revocation_ok(r) || (by && !(by->caps & CERT_REVOKE)))
        return VI_EINVAL;
    r->authority = *authority;
    r->delegated = by != NULL;
    memset(&r->by, 0, sizeof r->by);
    if (by)
        r->by = *by;
    return sign(r->sig, label_revocation, &revocation_codec, r, secret);
}

int revocation_encode(const struct revocation *r, uint8_t *out, size_t cap, size_t *len)
{
    int err = codec_encode_len(&revocation_codec, r, out, codec_without(cap, CERT_SIG), len);
    if (!err)
        append_signature(out, len, r->sig);
    return err;
}

int revocation_decode(struct revocation *r, const uint8_t *data, size_t len)
{
    int err = codec_decode(&revocation_codec, r, data, codec_without(len, CERT_SIG));
    if (err || !revocation_ok(r))
        return err ? err : VI_EPROTO;

    memcpy(r->sig, data + len - CERT_SIG, CERT_SIG);
    return 0;
}

int revocation_verify(const struct revocation *r, const uint8_t authority[CERT_KEY])
{
    struct vi_id id;
    cert_authority_id(&id, authority);
    if (!vi_id_equal(&id, &r->authority))
        return VI_EAUTH;
    if (!signed_by(r->sig, label_revocation, &revocation_codec, r,
                   r->delegated ? r->by.issuer : authority))
        return VI_EAUTH;
    if (r->delegated && (!(r->by.caps & CERT_REVOKE) ||
                         cert_delegation_verify(&r->by, r->domain, authority, r->at)))
        return VI_EAUTH;
    return 0;
}

/* ---- delegation ---- */

int delegation_encode(const struct delegation *d, uint8_t *out, size_t cap, size_t *len)
{
    return codec_encode_len(&delegation_message, d, out, cap, len);
}

int delegation_decode(struct delegation *d, const uint8_t *data, size_t len)
{
    return codec_decode(&delegation_message, d, data, len);
}

int delegation_verify(const struct delegation *d, const uint8_t authority[CERT_KEY], vi_time wall)
{
    struct vi_id id;
    cert_authority_id(&id, authority);
    if (!vi_id_equal(&id, &d->authority))
        return VI_EAUTH;
    return cert_delegation_verify(&d->d, d->domain, authority, wall);
}

const char *const caps_names[CAPS_NAMES] = {"admit", "renew",    "revoke",
                                            "env",   "federate", "operate"};

bool caps_operate(uint32_t caps)
{
    return caps & CERT_OPERATE || (caps & CERT_CAPS_ALL) == CERT_CAPS_ALL;
}

int caps_parse(uint32_t *caps, const char *text)
{
    *caps = 0;
    if (!strcmp(text, "none"))
        return 0;
    while (*text) {
        size_t n = strcspn(text, ",");
        unsigned i;
        for (i = 0; i < CAPS_NAMES; i++)
            if (strlen(caps_names[i]) == n && !memcmp(text, caps_names[i], n))
                break;
        if (i == CAPS_NAMES)
            return VI_EINVAL;
        *caps |= 1U << i;
        text += n;
        if (*text == ',' && !*++text)
            return VI_EINVAL;
    }
    return *caps ? 0 : VI_EINVAL;
}

char *caps_format(uint32_t caps, char out[CAPS_TEXT])
{
    out[0] = '\0';
    for (unsigned i = 0; i < CAPS_NAMES; i++)
        if (caps & 1U << i)
            vi_text_item(out, CAPS_TEXT, ",", "%s", caps_names[i]);
    if (!out[0])
        snprintf(out, CAPS_TEXT, "none");
    return out;
}

/* ---- rollover ---- */

static bool rollover_ok(const struct rollover *r)
{
    return cert_name_ok(r->domain) && r->at >= 0 && r->until > r->at && r->retired >= 0 &&
           memcmp(r->before, r->after, CERT_KEY) != 0;
}

int rollover_sign(struct rollover *r, const uint8_t before_secret[64],
                  const uint8_t after_secret[64])
{
    crypto_sign_ed25519_sk_to_pk(r->before, before_secret);
    crypto_sign_ed25519_sk_to_pk(r->after, after_secret);
    r->retired = 0;
    memset(r->sig_retired, 0, sizeof r->sig_retired);
    if (!rollover_ok(r) || sign(r->sig_before, label_rollover, &rollover_codec, r, before_secret))
        return VI_EINVAL;
    return sign(r->sig_after, label_rollover, &rollover_codec, r, after_secret);
}

int rollover_retire(struct rollover *r, vi_time at, const uint8_t after_secret[64])
{
    uint8_t pk[CERT_KEY];
    crypto_sign_ed25519_sk_to_pk(pk, after_secret);
    if (at <= 0 || memcmp(pk, r->after, CERT_KEY))
        return VI_EINVAL;
    r->retired = at;
    return sign(r->sig_retired, label_retired, &rollover_codec, r, after_secret);
}

int rollover_encode(const struct rollover *r, uint8_t *out, size_t cap, size_t *len)
{
    int err = codec_encode_len(&rollover_codec, r, out, codec_without(cap, 3 * CERT_SIG), len);
    if (err)
        return err;

    append_signature(out, len, r->sig_before);
    append_signature(out, len, r->sig_after);
    append_signature(out, len, r->sig_retired);
    return 0;
}

int rollover_decode(struct rollover *r, const uint8_t *data, size_t len)
{
    int err = codec_decode(&rollover_codec, r, data, codec_without(len, 3 * CERT_SIG));
    if (err || !rollover_ok(r))
        return err ? err : VI_EPROTO;

    memcpy(r->sig_before, data + len - 3 * CERT_SIG, CERT_SIG);
    memcpy(r->sig_after, data + len - 2 * CERT_SIG, CERT_SIG);
    memcpy(r->sig_retired, data + len - CERT_SIG, CERT_SIG);
    return 0;
}

int rollover_verify(const struct rollover *r)
{
    static const uint8_t none[CERT_SIG];
    struct rollover begun = *r;
    begun.retired = 0;
    if (!signed_by(r->sig_before, label_rollover, &rollover_codec, &begun, r->before) ||
        !signed_by(r->sig_after, label_rollover, &rollover_codec, &begun, r->after))
        return VI_EAUTH;

    if (!r->retired)
        return memcmp(r->sig_retired, none, CERT_SIG) ? VI_EAUTH : 0;
    return signed_by(r->sig_retired, label_retired, &rollover_codec, r, r->after) ? 0 : VI_EAUTH;
}

uint64_t rollover_version(const struct rollover *r)
{
    return r->retired ? 2 : 1;
}
