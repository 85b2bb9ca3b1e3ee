#include "overlay/session/token.h"

#include <sodium.h>
#include <string.h>

#include "peer/base/codec.h"
#include "peer/base/err.h"
#include "peer/base/text.h"

#define BODY_MAX  736 /* bytes of msgpack and checksum; (TOKEN_TEXT - prefix) * 3 / 4 is more */
#define CHECKSUM  6   /* finds typing errors; it doesn't protect against forgery */
#define KEYS_TEXT 86  /* 64 bytes in base64url */
#define VARIANT   sodium_base64_VARIANT_URLSAFE_NO_PADDING

static const char LABEL_JOIN[] = "violin join";

/* Accepts "host:port", "1.2.3.4:port" and "[v6]:port". It only makes sure that the text is safe to
 * show. */
static bool addr_ok(const char *s)
{
    size_t n = strnlen(s, SEED_ADDR_MAX + 1);

    return n >= 3 && n <= SEED_ADDR_MAX && strchr(s, ':') &&
           strspn(s, "abcdefghijklmnopqrstuvwxyzABCDEFGHIJKLMNOPQRSTUVWXYZ0123456789-._:[]%") == n;
}

static void checksum(const uint8_t *data, size_t len, uint8_t out[CHECKSUM])
{
    struct vi_id h;

    vi_id_hash(&h, "violin token", data, len, NULL, 0);
    memcpy(out, h.b, CHECKSUM);
}

/* clang-format off */
static const struct codec token_codec = CODEC(token, CODEC_UNBOUNDED, F_TUPLE(
    F_BYTES(token, id),
    F_NAME(token, domain, cert_name_ok),
    F_BYTES(token, authority),
    F_BYTES(token, secret),
    F_ANY(token, expires),
    F_LIST(token, seed, seeds,
        F_BYTES(token, seed[0].ed),
        F_BYTES(token, seed[0].x),
        F_NAME(token, seed[0].addr, addr_ok))));
/* clang-format on */

int token_encode(const struct token *t, char out[TOKEN_TEXT])
{
    uint8_t body[BODY_MAX];
    size_t len;
    int err;

    if (!cert_name_ok(t->domain) || t->seeds < 1 || t->seeds > TOKEN_SEEDS || t->expires < 0)
        return VI_EINVAL;
    for (unsigned i = 0; i < t->seeds; i++)
        if (!addr_ok(t->seed[i].addr))
            return VI_EINVAL;

    err = codec_encode_len(&token_codec, t, body, sizeof body - CHECKSUM, &len);
    if (!err) {
        checksum(body, len, body + len);
        memcpy(out, TOKEN_PREFIX, sizeof TOKEN_PREFIX - 1);
        sodium_bin2base64(out + sizeof TOKEN_PREFIX - 1, TOKEN_TEXT - (sizeof TOKEN_PREFIX - 1),
                          body, len + CHECKSUM, VARIANT);
    }
    sodium_memzero(body, sizeof body);
    return err ? VI_EINVAL : 0;
}

static int read_token(struct token *t, const uint8_t *data, size_t len)
{
    return codec_decode(&token_codec, t, data, len) || !t->seeds ? VI_EPROTO : 0;
}

int token_decode(struct token *t, const char *text, const char **why)
{
    uint8_t body[BODY_MAX], sum[CHECKSUM];
    char code[TOKEN_TEXT + 2];
    const char *no = "this is no invitation (one begins with " TOKEN_PREFIX ")",
               *other = strstr(text, "violin");
    const size_t prefix = sizeof TOKEN_PREFIX - 1;
    size_t n;
    int err = VI_EPROTO;

    memset(t, 0, sizeof *t);
    if (!strstr(text, TOKEN_PREFIX)) {
        if (other && other[6] >= '2' && other[6] <= '9') {
            no = "this invitation was made by a later violin";
            err = VI_EVERSION;
        }
        goto out;
    }
    no =
        "the invitation is incomplete or mistyped: copy all of it again, and put it between quotes "
        "if it has several lines";
    if (!vi_text_code(code, sizeof code, text, TOKEN_PREFIX) ||
        sodium_base642bin(body, sizeof body, code + prefix, strlen(code + prefix), NULL, &n, NULL,
                          VARIANT) ||
        n <= CHECKSUM)
        goto out;
    checksum(body, n - CHECKSUM, sum);
    if (memcmp(sum, body + n - CHECKSUM, CHECKSUM))
        goto out;
    no = "the invitation is damaged";
    err = read_token(t, body, n - CHECKSUM);
out:
    sodium_memzero(body, sizeof body);
    sodium_memzero(code, sizeof code);
    if (err)
        memset(t, 0, sizeof *t);
    if (why)
        *why = err ? no : "";
    return err;
}

int seed_format(const struct seed *s, char out[SEED_TEXT])
{
    uint8_t keys[2 * CERT_KEY];

    if (!addr_ok(s->addr))
        return VI_EINVAL;
    memcpy(keys, s->ed, CERT_KEY);
    memcpy(keys + CERT_KEY, s->x, CERT_KEY);
    sodium_bin2base64(out, KEYS_TEXT + 1, keys, sizeof keys, VARIANT);
    out[KEYS_TEXT] = '@';
    strcpy(out + KEYS_TEXT + 1, s->addr);
    return 0;
}

int seed_parse(struct seed *s, const char *text)
{
    uint8_t keys[2 * CERT_KEY];
    size_t n = strnlen(text, SEED_TEXT);

    memset(s, 0, sizeof *s);
    if (n >= SEED_TEXT || n <= KEYS_TEXT || text[KEYS_TEXT] != '@' ||
        !addr_ok(text + KEYS_TEXT + 1))
        return VI_EPROTO;
    if (sodium_base642bin(keys, sizeof keys, text, KEYS_TEXT, NULL, &n, NULL, VARIANT) ||
        n != sizeof keys)
        return VI_EPROTO;
    memcpy(s->ed, keys, CERT_KEY);
    memcpy(s->x, keys + CERT_KEY, CERT_KEY);
    strcpy(s->addr, text + KEYS_TEXT + 1);
    return 0;
}

struct answer {
    struct join_answer is;
    uint8_t cert[CERT_MAX];
    size_t cert_len;
};

/* clang-format off */
static const struct codec request_codec = CODEC(join_request, JOIN_MAX - CERT_SIG, F_TUPLE(
    F_LABEL(LABEL_JOIN),
    F_CONST(1),
    F_BYTES(join_request, token),
    F_BYTES(join_request, ed),
    F_BYTES(join_request, x),
    F_NAME(join_request, host, cert_name_ok)));

static const struct codec answer_codec = CODEC(answer, JOIN_MAX, F_TUPLE(
    F_RANGE(answer, is.err, -1000, 0),
    F_TEXT(answer, is.why),
    F_BIN(answer, cert, cert_len)));
/* clang-format on */

int join_request_encode(const struct join_request *r, const uint8_t secret[64], uint8_t *out,
                        size_t cap, size_t *len)
{
    if (!cert_name_ok(r->host))
        return VI_EINVAL;
    if (codec_encode_len(&request_codec, r, out, codec_without(cap, CERT_SIG), len))
        return VI_EFULL;
    if (crypto_sign_detached(out + *len, NULL, out, *len, secret))
        return VI_EINVAL;

    *len += CERT_SIG;
    return 0;
}

int join_request_decode(struct join_request *q, const uint8_t *data, size_t len)
{
    size_t body = codec_without(len, CERT_SIG);
    if (codec_decode(&request_codec, q, data, body))
        return VI_EPROTO;
    return crypto_sign_verify_detached(data + body, data, body, q->ed) ? VI_EAUTH : 0;
}

int join_answer_encode(const struct join_answer *a, uint8_t *out, size_t cap, size_t *len)
{
    struct answer m = {.is = *a};
    if (!a->err && cert_encode(&a->cert, m.cert, sizeof m.cert, &m.cert_len))
        return VI_EINVAL;
    return codec_encode_len(&answer_codec, &m, out, cap, len);
}

int join_answer_decode(struct join_answer *a, const uint8_t *data, size_t len)
{
    struct answer m;
    int err = codec_decode(&answer_codec, &m, data, len);
    *a = m.is;
    return err || a->err ? err : cert_decode(&a->cert, m.cert, m.cert_len);
}
