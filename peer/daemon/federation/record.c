/* Encodes, signs, decodes and checks the records of record.h. */
#include "peer/daemon/federation/record.h"

#include <ctype.h>
#include <sodium.h>
#include <string.h>

#include "peer/base/err.h"
#include "peer/base/text.h"
#include "peer/base/wire.h"

#define VERSION          1
#define BODY_MAX         (FEDERATION_RECORD_MAX - SIGNATURE_SIZE)
#define SUMMARY_BODY_MAX (FEDERATION_SUMMARY_MAX - SIGNATURE_SIZE)

static const char label[] = "violin federation record";

/* ---- formats ---- */

static bool is_one_word(const char *text)
{
    while (isgraph((unsigned char)*text))
        text++;
    return !*text;
}

/* As many bytes as its family has. */
static void write_ip(struct vi_writer *w, const void *addr)
{
    const struct mesh_addr *a = addr;
    vi_write_bin(w, a->ip, a->family == 6 ? 16 : a->family == 4 ? 4 : 0);
}

static void read_ip(struct vi_reader *r, void *addr)
{
    struct mesh_addr *a = addr;
    size_t n;
    const uint8_t *ip = vi_read_bin(r, 16, &n);
    memcpy(a->ip, ip, n);
    a->family = n == 4 ? 4 : n == 16 ? 6 : 0;
    if (n && !a->family)
        r->err = VI_EPROTO;
}

/* clang-format off */
static const struct codec seed_fields = CODEC(seed, CODEC_UNBOUNDED,
    F_BYTES(seed, ed),
    F_BYTES(seed, x),
    F_NAME(seed, addr, is_one_word));

static const struct codec card_fields = CODEC(federation_card, CODEC_UNBOUNDED,
    F_NAME(federation_card, domain, cert_name_ok),
    F_BYTES(federation_card, authority),
    F_LIST(federation_card, seed, seeds, F_STRUCT(federation_card, seed[0], seed_fields)));

static const struct codec limits_fields = CODEC(federation_limits, CODEC_UNBOUNDED,
    F_ANY(federation_limits, guests),
    F_ANY(federation_limits, memory_mib),
    F_ANY(federation_limits, cpu_pct));

static const struct codec summary_fields = CODEC(federation_summary, CODEC_UNBOUNDED,
    F_NAME(federation_summary, domain, cert_name_ok),
    F_ANY(federation_summary, version),
    F_ANY(federation_summary, hosts),
    F_ANY(federation_summary, suspects),
    F_ANY(federation_summary, environments),
    F_ANY(federation_summary, cpu_pct),
    F_ANY(federation_summary, cpu_used_pct),
    F_ANY(federation_summary, memory_mib),
    F_ANY(federation_summary, memory_free_mib),
    F_ANY(federation_summary, knows_serials),
    F_ANY(federation_summary, unused),
    F_ANY(federation_summary, cpu_claimed_pct));

static const struct codec card_codec = CODEC(federation_card, CODEC_UNBOUNDED, F_TUPLE(
    F_FIELDS_OF(card_fields)));

const struct codec federation_redirect_codec = CODEC(seed, CODEC_UNBOUNDED, F_TUPLE(
    F_FIELDS_OF(seed_fields)));

const struct signed_codec federation_trust_signed = {label, FEDERATION_RECORD_TRUST,
    CODEC(federation_trust, BODY_MAX, F_TUPLE(
        F_VERSION(VERSION),
        F_STRUCT(federation_trust, with, card_fields),
        F_STRUCT(federation_trust, limits, limits_fields),
        F_BOOL(federation_trust, withdrawn),
        F_ANY(federation_trust, version),
        F_BIN(federation_trust, cert, cert_len),
        F_OPTIONAL(F_UINT(federation_trust, limits.cpu_share_pct, FEDERATION_SHARE_MOST),
            F_OPTIONAL(F_UINT(federation_trust, limits.one_way, 1)))))};

const struct signed_codec federation_turns_signed = {label, FEDERATION_RECORD_TURNS,
    CODEC(federation_turns, BODY_MAX, F_TUPLE(
        F_VERSION(VERSION),
        F_NAME(federation_turns, domain, cert_name_ok),
        F_ANY(federation_turns, version),
        F_BIN(federation_turns, cert, cert_len),
        F_LATER))};

const struct signed_codec federation_summary_signed = {label, FEDERATION_RECORD_SUMMARY,
    CODEC(federation_summary, SUMMARY_BODY_MAX, F_TUPLE(
        F_VERSION(VERSION),
        F_FIELDS_OF(summary_fields)))};

const struct signed_codec federation_view_signed = {label, FEDERATION_RECORD_VIEW,
    CODEC(federation_view, BODY_MAX, F_TUPLE(
        F_VERSION(VERSION),
        F_STRUCT(federation_view, summary, summary_fields),
        F_ANY(federation_view, version),
        F_STRUCT(federation_view, rep, seed_fields),
        F_NAME(federation_view, representative_host, cert_name_ok)))};

const struct signed_codec federation_presence_signed = {label, FEDERATION_RECORD_PRESENCE,
    CODEC(federation_presence, BODY_MAX, F_TUPLE(
        F_VERSION(VERSION),
        F_ANY(federation_presence, version),
        F_ANY(federation_presence, addr.port),
        F_CUSTOM(federation_presence, addr, write_ip, read_ip),
        F_BIN(federation_presence, envs, n),
        F_BIN(federation_presence, cert, cert_len),
        F_OPTIONAL(F_UINT(federation_presence, page, FEDERATION_PAGES - 1))))};
/* clang-format on */

/* ---- signatures ---- */

int federation_verify(unsigned kind, const uint8_t *data, size_t len, const uint8_t pk[32])
{
    return signed_verify(label, (uint8_t)kind, data, len, pk);
}

struct vi_id federation_presence_key(const struct vi_id *host, unsigned page)
{
    struct vi_id key = *host;

    key.b[0] ^= (uint8_t)page; /* the gossip tells keys apart by their first bytes */
    return key;
}

void federation_domain_key(struct vi_id *key, const char *domain)
{
    vi_id_hash(key, "violin federated domain", domain, strlen(domain), NULL, 0);
}

bool federation_is_key_of(const struct vi_id *key, const char *domain)
{
    struct vi_id its;
    federation_domain_key(&its, domain);
    return vi_id_equal(&its, key);
}

/* ---- card ---- */

/* Four bytes of a hash, so that a card that was copied badly is recognised. */
static void checksum(uint8_t out[4], const uint8_t *p, size_t len)
{
    struct vi_id h;
    vi_id_hash(&h, "violin domain card", p, len, NULL, 0);
    memcpy(out, h.b, 4);
}

#define CARD_BYTES 640

int federation_card_encode(const struct federation_card *c, char out[FEDERATION_CARD_TEXT])
{
    uint8_t b[CARD_BYTES];
    size_t len, n = strlen(FEDERATION_CARD_PREFIX);
    if (!cert_name_ok(c->domain) || c->seeds < 1 || c->seeds > FEDERATION_SEEDS)
        return VI_EINVAL;
    if (codec_encode_len(&card_codec, c, b, sizeof b - 4, &len) ||
        n + sodium_base64_ENCODED_LEN(len + 4, sodium_base64_VARIANT_URLSAFE_NO_PADDING) >
            FEDERATION_CARD_TEXT)
        return VI_EINVAL;
    checksum(b + len, b, len);
    memcpy(out, FEDERATION_CARD_PREFIX, n);
    sodium_bin2base64(out + n, FEDERATION_CARD_TEXT - n, b, len + 4,
                      sodium_base64_VARIANT_URLSAFE_NO_PADDING);
    return 0;
}

int federation_card_decode(struct federation_card *c, const char *text, const char **why)
{
    uint8_t b[CARD_BYTES], sum[4];
    char code[FEDERATION_CARD_TEXT + 2];
    const char *end, *nowhere = NULL, **say = why ? why : &nowhere;
    size_t len = 0, n = strlen(FEDERATION_CARD_PREFIX);
    memset(c, 0, sizeof *c);
    *say = "that is no domain's card; `violin federate --card` prints one";
    if (!strstr(text, "violin-domain"))
        return VI_EPROTO;
    *say = "that card is of a later version of violin";
    if (!strstr(text, FEDERATION_CARD_PREFIX))
        return VI_EVERSION;
    *say =
        "that card is not whole, or was mistyped: copy all of it again, and put it between quotes "
        "if it has several lines";
    if (!vi_text_code(code, sizeof code, text, FEDERATION_CARD_PREFIX) ||
        sodium_base642bin(b, sizeof b, code + n, strlen(code + n), NULL, &len, &end,
                          sodium_base64_VARIANT_URLSAFE_NO_PADDING) ||
        *end || len <= 4)
        return VI_EPROTO;
    checksum(sum, b, len - 4);
    if (memcmp(sum, b + len - 4, 4))
        return VI_EPROTO;
    return codec_decode(&card_codec, c, b, len - 4) || c->seeds < 1 ? VI_EPROTO : 0;
}
