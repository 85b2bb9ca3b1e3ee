/* What domains say to each other: there and back, cut anywhere, bent anywhere, signed by others. */
#include <stdio.h>
#include <string.h>

#include <sodium.h>

#include "peer/base/err.h"
#include "peer/daemon/federation/record.h"
#include "tests/unit/unit.h"

static uint8_t pk[32], sk[64], other[32];

static struct federation_card a_card(unsigned seeds)
{
    struct federation_card c = {.domain = "venus", .seeds = seeds};

    memset(c.authority, 7, sizeof c.authority);
    for (unsigned i = 0; i < seeds; i++) {
        memset(c.seed[i].ed, (int)i + 1, CERT_KEY);
        memset(c.seed[i].x, (int)i + 100, CERT_KEY);
        snprintf(c.seed[i].addr, sizeof c.seed[i].addr, "10.0.0.%u:7411", i + 1);
    }
    return c;
}

static void cards(void **state)
{
    char text[FEDERATION_CARD_TEXT], spaced[FEDERATION_CARD_TEXT + 8],
        wrapped[FEDERATION_CARD_TEXT + 64], bent[FEDERATION_CARD_TEXT];
    struct federation_card c = a_card(3), back;
    const char *why;

    (void)state;
    assert_int_equal(federation_card_encode(&c, text), 0);
    assert_int_equal(federation_card_decode(&back, text, &why), 0);
    assert_memory_equal(&back, &c, sizeof c);
    snprintf(spaced, sizeof spaced, "  %s\n", text);
    assert_int_equal(federation_card_decode(&back, spaced, NULL), 0);
    snprintf(wrapped, sizeof wrapped, "> violin federate '%.60s\r\n> %.70s\n>\n%s'", text,
             text + 60, text + 130);
    assert_int_equal(federation_card_decode(&back, wrapped, NULL), 0);
    assert_memory_equal(&back, &c, sizeof c);
    for (size_t i = strlen(FEDERATION_CARD_PREFIX); i < strlen(text); i++) {
        memcpy(bent, text, strlen(text) + 1);
        bent[i] = bent[i] == 'A' ? 'B' : 'A';
        assert_int_not_equal(federation_card_decode(&back, bent, &why), 0);
        memcpy(bent, text, i);
        bent[i] = 0;
        assert_int_equal(federation_card_decode(&back, bent, &why), VI_EPROTO);
    }
    assert_int_equal(federation_card_decode(&back, "violin-domain2-AAAA", &why), VI_EVERSION);
    assert_non_null(strstr(why, "later version"));
    assert_int_equal(federation_card_decode(&back, "violin1-AAAA", &why), VI_EPROTO);
    c.seeds = 0;
    assert_int_equal(federation_card_encode(&c, text), VI_EINVAL);
}

/* Whole: taken and authentic; cut or bent anywhere: not both. */
#define CHECK_RECORD(kind, type, bytes, n)                                                         \
    do {                                                                                           \
        struct type got;                                                                           \
        uint8_t copy[FEDERATION_RECORD_MAX];                                                       \
        assert_true((n) > 64);                                                                     \
        assert_int_equal(decode_signed(type, &got, bytes, (size_t)(n)), 0);                        \
        assert_int_equal(federation_verify(kind, bytes, (size_t)(n), pk), 0);                      \
        assert_int_equal(federation_verify(kind, bytes, (size_t)(n), other), VI_EAUTH);            \
        assert_int_equal(federation_verify((kind) + 1, bytes, (size_t)(n), pk), VI_EAUTH);         \
        for (size_t i = 0; i < (size_t)(n); i++) {                                                 \
            if (!decode_signed(type, &got, bytes, i))                                              \
                assert_int_equal(federation_verify(kind, bytes, i, pk), VI_EAUTH);                 \
            memcpy(copy, bytes, (size_t)(n));                                                      \
            copy[i] ^= 1;                                                                          \
            if (!decode_signed(type, &got, copy, (size_t)(n)))                                     \
                assert_int_equal(federation_verify(kind, copy, (size_t)(n), pk), VI_EAUTH);        \
        }                                                                                          \
    } while (0)

static void trusts(void **state)
{
    struct federation_trust t = {.with = a_card(2),
                                 .limits = {4, 512, 200, 0},
                                 .version = 99,
                                 .cert_len = 300},
                            back;
    uint8_t b[FEDERATION_RECORD_MAX];
    int n = encode_signed(federation_trust, &t, sk, b, sizeof b);

    (void)state;
    CHECK_RECORD(FEDERATION_RECORD_TRUST, federation_trust, b, n);
    assert_int_equal(decode_signed(federation_trust, &back, b, (size_t)n), 0);
    assert_memory_equal(&back, &t, sizeof t);

    int without_share = n;
    t.limits.cpu_share_pct = 30;
    n = encode_signed(federation_trust, &t, sk, b, sizeof b);
    assert_int_equal(n, without_share + 1);
    assert_int_equal(decode_signed(federation_trust, &back, b, (size_t)n), 0);
    assert_memory_equal(&back, &t, sizeof t);

    t.with.seeds = 0;
    t.withdrawn = true;
    n = encode_signed(federation_trust, &t, sk, b, sizeof b);
    assert_int_equal(decode_signed(federation_trust, &back, b, (size_t)n), 0);
    assert_true(back.withdrawn);
    t = (struct federation_trust){.with = a_card(3), .cert_len = CERT_MAX};
    memset(t.with.seed[0].addr, 'x', SEED_ADDR_MAX);
    memset(t.with.seed[1].addr, 'x', SEED_ADDR_MAX);
    assert_int_equal(encode_signed(federation_trust, &t, sk, b, sizeof b), VI_EFULL);
}

static void summaries(void **state)
{
    struct federation_summary s = {.domain = "venus",
                                   .version = 5,
                                   .hosts = 1000,
                                   .suspects = 2,
                                   .environments = 64,
                                   .cpu_pct = 3200000,
                                   .cpu_used_pct = 7,
                                   .memory_mib = UINT64_MAX,
                                   .memory_free_mib = 1},
                              back;
    struct federation_view v = {.version = 6, .representative_host = "host4"}, seen;
    uint8_t b[FEDERATION_RECORD_MAX];
    int n = encode_signed(federation_summary, &s, sk, b, sizeof b);

    (void)state;
    assert_true(n <= FEDERATION_SUMMARY_MAX);
    CHECK_RECORD(FEDERATION_RECORD_SUMMARY, federation_summary, b, n);
    assert_int_equal(decode_signed(federation_summary, &back, b, (size_t)n), 0);
    assert_memory_equal(&back, &s, sizeof s);
    v.summary = s;
    v.rep = a_card(1).seed[0];
    n = encode_signed(federation_view, &v, sk, b, sizeof b);
    CHECK_RECORD(FEDERATION_RECORD_VIEW, federation_view, b, n);
    assert_int_equal(decode_signed(federation_view, &seen, b, (size_t)n), 0);
    assert_memory_equal(&seen, &v, sizeof v);
    snprintf(v.representative_host, sizeof v.representative_host, "no host");
    n = encode_signed(federation_view, &v, sk, b, sizeof b);
    assert_int_equal(decode_signed(federation_view, &seen, b, (size_t)n), VI_EPROTO);
}

static void presences(void **state)
{
    struct federation_presence p = {.version = 8,
                                    .n = FEDERATION_TAGS,
                                    .cert_len = CERT_MAX,
                                    .addr = {.family = 6, .port = 7411}},
                               back;
    uint8_t b[FEDERATION_RECORD_MAX];
    int n;

    (void)state;
    memset(p.envs, 3, sizeof p.envs);
    memset(p.addr.ip, 9, 16);
    n = encode_signed(federation_presence, &p, sk, b, sizeof b);
    CHECK_RECORD(FEDERATION_RECORD_PRESENCE, federation_presence, b, n);
    assert_int_equal(decode_signed(federation_presence, &back, b, (size_t)n), 0);
    assert_memory_equal(&back, &p, sizeof p);
    for (p.page = 1; p.page <= FEDERATION_PAGES; p.page++) {
        n = encode_signed(federation_presence, &p, sk, b, sizeof b);
        assert_true(n > 0);
        int err = decode_signed(federation_presence, &back, b, (size_t)n);
        assert_int_equal(err, p.page < FEDERATION_PAGES ? 0 : VI_EPROTO);
        assert_true(err || back.page == p.page);
    }
    p.page = 0;
    p.n = FEDERATION_TAGS + 1;
    assert_int_equal(encode_signed(federation_presence, &p, sk, b, sizeof b), VI_EINVAL);
    p = (struct federation_presence){.version = 9};
    n = encode_signed(federation_presence, &p, sk, b, sizeof b);
    assert_int_equal(decode_signed(federation_presence, &back, b, (size_t)n), 0);
    assert_int_equal(back.n, 0);
    assert_int_equal(back.addr.family, 0);
}

static int keys(void **state)
{
    uint8_t unused[64];

    (void)state;
    if (sodium_init() < 0)
        return -1;
    crypto_sign_keypair(pk, sk);
    return crypto_sign_keypair(other, unused);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(cards),
        cmocka_unit_test(trusts),
        cmocka_unit_test(summaries),
        cmocka_unit_test(presences),
    };

    return cmocka_run_group_tests_name("federation", tests, keys, NULL);
}
