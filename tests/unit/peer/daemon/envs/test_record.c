/* Environment records: what goes out comes back, and nothing else does. */
#include <stdio.h>
#include <string.h>
#include <sodium.h>

#include "peer/base/err.h"
#include "peer/base/rng.h"
#include "peer/daemon/envs/record.h"
#include "tests/unit/unit.h"

static uint8_t pk[32], sk[64];

static struct env_definition sample(void)
{
    struct env_definition d = {.shares = 300, .version = 3};
    snprintf(d.name, sizeof d.name, "physics-1");
    snprintf(d.home, sizeof d.home, "lab.example");
    memset(d.nonce.b, 7, sizeof d.nonce.b);
    d.cert_len = ENV_CERT_MAX;
    memset(d.cert, 9, sizeof d.cert);
    env_definition_identify(&d);
    return d;
}

static void test_definition(void **unused)
{
    uint8_t b[ENV_RECORD_MAX];
    static struct env_definition d, e;
    int n;
    (void)unused;
    d = sample();
    n = encode_signed(env_definition, &d, sk, b, sizeof b);
    assert_true(n > 0);
    assert_int_equal(env_definition_decode(&e, b, (size_t)n), 0);
    assert_true(vi_id_equal(&d.id, &e.id));
    assert_string_equal(e.name, "physics-1");
    assert_int_equal(e.shares, 300);
    assert_int_equal(env_record_verify(b, (size_t)n, pk), 0);
    for (int i = 0; i < n; i++) {
        b[i] ^= 1;
        assert_int_equal(env_record_verify(b, (size_t)n, pk), VI_EAUTH);
        b[i] ^= 1;
    }
    for (int i = 0; i < n; i++) /* a part decodes to nothing, or at least isn't authentic */
        assert_int_equal(env_record_verify(b, (size_t)i, pk), VI_EAUTH);
    assert_int_equal(encode_signed(env_definition, &d, sk, b, 40), VI_EFULL);
    assert_false(e.strict);
    d.strict = true;
    n = encode_signed(env_definition, &d, sk, b, sizeof b);
    assert_true(n > 0 && n <= ENV_RECORD_MAX);
    assert_int_equal(env_definition_decode(&e, b, (size_t)n), 0);
    assert_true(e.strict);
    assert_int_equal(e.bandwidth, 0);
    for (unsigned i = 0; i < 2; i++) { /* with and without the other field */
        uint8_t more[ENV_RECORD_MAX];
        int m;
        d.strict = i == 1;
        d.bandwidth = ENV_BANDWIDTH_MAX;
        m = encode_signed(env_definition, &d, sk, more, sizeof more);
        assert_true(m > 0);
        assert_int_equal(env_definition_decode(&e, more, (size_t)m), 0);
        assert_int_equal(e.bandwidth, ENV_BANDWIDTH_MAX);
        assert_true(e.strict == (i == 1));
    }
}

static void test_bad_definitions(void **unused)
{
    uint8_t b[ENV_RECORD_MAX];
    static struct env_definition d, e;
    int n;
    (void)unused;
    d = sample();
    snprintf(d.name, sizeof d.name, "../etc");
    n = encode_signed(env_definition, &d, sk, b, sizeof b);
    assert_int_equal(env_definition_decode(&e, b, (size_t)n), VI_EINVAL);
    d = sample();
    d.shares = 0;
    n = encode_signed(env_definition, &d, sk, b, sizeof b);
    assert_int_equal(env_definition_decode(&e, b, (size_t)n), VI_EINVAL);
    d.shares = ENV_SHARES_MAX + 1;
    n = encode_signed(env_definition, &d, sk, b, sizeof b);
    assert_int_equal(env_definition_decode(&e, b, (size_t)n), VI_EPROTO);
}

static void test_takes_part(void **unused)
{
    uint8_t b[ENV_RECORD_MAX];
    static struct env_takes_part t, u;
    int n;
    (void)unused;
    t.n = ENV_TAGS;
    t.version = 5;
    for (unsigned i = 0; i < t.n; i++)
        memset(t.envs[i], (int)i, ENV_TAG_SIZE);
    n = encode_signed(env_takes_part, &t, sk, b, sizeof b);
    assert_true(n > 0);
    assert_int_equal(decode_signed(env_takes_part, &u, b, (size_t)n), 0);
    assert_memory_equal(&t, &u, sizeof t);
    assert_int_equal(env_record_verify(b, (size_t)n, pk), 0);
    assert_int_equal(decode_signed(env_takes_part, &u, b, (size_t)n - 1), VI_EPROTO);
}

static void test_lists(void **unused)
{
    struct vi_id peer = {{1, 2, 3}}, key[ENV_LISTS];
    (void)unused;
    for (unsigned i = 0; i < ENV_LISTS; i++) {
        env_list_key(&key[i], &peer, i);
        for (unsigned k = 0; k < i; k++)
            assert_false(vi_id_equal(&key[i], &key[k]));
    }
    assert_true(vi_id_equal(&key[0], &peer));
}

static void test_bridge_names(void **unused)
{
    static const char *const others[] = {
        "",       "vi-",         "vi-1a2b3c4",  "vi-1a2b3c4d5", "vi-1A2B3C4D",
        "xenbr0", "vi-1a2b3c4g", "vt-1a2b3c4d", "vi-1a 2b3c4"};
    struct vi_id id = {{0x1a, 0x2b, 0x3c, 0x4d, 5}};
    char name[ENV_BRIDGE_MAX];
    uint8_t b[ENV_BRIDGE_BYTES];
    (void)unused;
    assert_string_equal(env_bridge_name(&id, name), "vi-1a2b3c4d");
    assert_true(env_bridge_reads(name, b));
    assert_memory_equal(b, id.b, sizeof b);
    for (unsigned i = 0; i < sizeof others / sizeof *others; i++)
        assert_false(env_bridge_reads(others[i], b));
}

/* ---- rules ---- */

static struct env_rules sample_rules(void)
{
    static const struct {
        enum policy_rule_kind kind;
        unsigned n;
    } of[] = {{POLICY_RULE_SPREAD, 3},
              {POLICY_RULE_TOGETHER, 2},
              {POLICY_RULE_PIN, 1},
              {POLICY_RULE_NEVER, 1}};
    struct env_rules r = {.page = 3, .version = 9, .priority = 77, .n = 4, .cert_len = 300};
    memset(&r.env, 5, sizeof r.env);
    memset(r.cert, 9, r.cert_len);
    for (unsigned i = 0; i < r.n; i++) {
        struct policy_rule *x = &r.rule[i];
        x->env = r.env;
        x->number = i + 1;
        x->kind = of[i].kind;
        x->n = of[i].n;
        for (unsigned k = 0; k < x->n; k++)
            memset(x->guest[k], (int)(16 * i + k + 1), sizeof x->guest[k]);
        if (x->n == 1)
            memset(&x->host, 0xb0 + (int)i, sizeof x->host);
    }
    return r;
}

static void test_rules(void **unused)
{
    uint8_t b[ENV_RECORD_MAX];
    static struct env_rules r, back;
    static struct env_definition d;
    static struct env_takes_part t;
    int n;
    (void)unused;
    r = sample_rules();
    n = encode_signed(env_rules, &r, sk, b, sizeof b);
    assert_true(n > 0);
    assert_int_equal(env_rules_decode(&back, b, (size_t)n), 0);
    assert_memory_equal(&r, &back, sizeof r);
    assert_int_equal(env_record_verify(b, (size_t)n, pk), 0);
    for (int i = 0; i < n; i++) {
        b[i] ^= 1;
        assert_int_equal(env_record_verify(b, (size_t)n, pk), VI_EAUTH);
        b[i] ^= 1;
        assert_int_not_equal(env_rules_decode(&back, b, (size_t)i), 0);
    }
    /* what doesn't know of rules takes a page for nothing else */
    assert_int_equal(env_definition_decode(&d, b, (size_t)n), VI_EPROTO);
    assert_int_equal(decode_signed(env_takes_part, &t, b, (size_t)n), VI_EPROTO);
}

/* The longest rule fits beside the longest certificate; as many as fit make a page. */
static void test_rules_fit(void **unused)
{
    uint8_t b[ENV_RECORD_MAX];
    static struct env_rules r;
    int n = 1;
    (void)unused;
    r = sample_rules();
    r.cert_len = ENV_CERT_MAX;
    memset(r.cert, 9, r.cert_len);
    r.n = 1;
    r.rule[0].n = POLICY_RULE_GUESTS;
    assert_true(encode_signed(env_rules, &r, sk, b, sizeof b) > 0);
    r.cert_len = 300;
    for (r.n = 0; n > 0 && r.n < ENV_RULES; r.n++) {
        r.rule[r.n] = sample_rules().rule[0];
        n = encode_signed(env_rules, &r, sk, b, sizeof b);
    }
    assert_int_equal(n, VI_EFULL);
    assert_in_range(r.n, 10, 20);
}

static void test_bad_rules(void **unused)
{
    uint8_t b[ENV_RECORD_MAX];
    static struct env_rules r, back;
    int n;
    (void)unused;
    for (unsigned bad = 0; bad < 7; bad++) {
        r = sample_rules();
        switch (bad) {
        case 0: r.rule[0].number = 0; break;
        case 1: r.rule[0].number = ENV_RULES + 1; break;
        case 2: r.rule[0].n = 1; break; /* one guest can't be apart from itself */
        case 3: r.rule[2].n = 2; break; /* a pin is of one */
        case 4: r.rule[1].n = 0; break;
        case 5: r.page = ENV_PAGES; break;
        default: r.priority = ENV_PRIORITY_MAX + 1; break;
        }
        n = encode_signed(env_rules, &r, sk, b, sizeof b);
        assert_true(n > 0);
        assert_int_equal(env_rules_decode(&back, b, (size_t)n), VI_EPROTO);
    }
    r = sample_rules();
    r.rule[1].kind = (enum policy_rule_kind)99; /* of a later version: the others count */
    n = encode_signed(env_rules, &r, sk, b, sizeof b);
    assert_int_equal(env_rules_decode(&back, b, (size_t)n), 0);
    assert_int_equal(back.n, 3);
    assert_int_equal(back.rule[1].number, 3);
}

static void test_rules_keys(void **unused)
{
    struct vi_id env = sample_rules().env, a, c;
    (void)unused;
    env_rules_key(&a, &env, 0);
    env_rules_key(&c, &env, 1);
    assert_false(vi_id_equal(&a, &c) || vi_id_equal(&a, &env));
}

static void test_protection(void **unused)
{
    struct env_protection_record p, back;
    struct env_definition d;
    struct env_rules rules;
    uint8_t b[ENV_RECORD_MAX];
    struct vi_rng rng;
    (void)unused;
    vi_rng_seed(&rng, 18);
    for (unsigned i = 0; i < 200; i++) {
        unsigned witnesses = vi_rng_below(&rng, 7);
        size_t n;
        memset(&p, 0, sizeof p);
        vi_rng_id(&rng, &p.env);
        p.version = UINT64_MAX >> vi_rng_below(&rng, 64);
        p.is.on = witnesses != 0;
        p.is.disks = vi_rng_below(&rng, 2);
        p.is.witnesses = witnesses;
        p.is.chosen.kind = witnesses ? vi_rng_below(&rng, 3) : CHOICE_ALL;
        while (p.is.chosen.kind && p.is.chosen.n < CHOICE_GUESTS) {
            struct vi_id uuid;

            vi_rng_id(&rng, &uuid);
            choice_add(&p.is.chosen, chosen_guest_of(&uuid, "db"));
        }
        p.cert_len = i % 2 ? ENV_CERT_MAX : vi_rng_below(&rng, ENV_CERT_MAX);
        memset(p.cert, 9, p.cert_len);
        n = (size_t)env_protection_encode(&p, sk, b, sizeof b);
        assert_in_range(n, 1, sizeof b);
        if (witnesses != 3 && witnesses != 5 && (witnesses || p.is.disks)) {
            assert_int_equal(env_protection_decode(&back, b, n), VI_EPROTO);
            continue;
        }
        assert_int_equal(env_protection_decode(&back, b, n), 0);
        assert_memory_equal(&p, &back, sizeof p);
        assert_int_equal(env_record_verify(b, n, pk), 0);
        assert_int_not_equal(env_protection_decode(&back, b, vi_rng_below(&rng, (uint32_t)n)), 0);
        /* They share one kind in the store. */
        assert_int_equal(env_definition_decode(&d, b, n), VI_EPROTO);
        assert_int_equal(env_rules_decode(&rules, b, n), VI_EPROTO);
    }
}

static void test_migration(void **unused)
{
    struct env_migration_record m, back;
    struct env_protection_record p;
    struct env_definition d;
    struct env_rules rules;
    struct env_annex head;
    uint8_t b[ENV_RECORD_MAX];
    struct vi_rng rng;
    (void)unused;
    vi_rng_seed(&rng, 30);
    for (unsigned i = 0; i < 200; i++) {
        size_t n;
        memset(&m, 0, sizeof m);
        vi_rng_id(&rng, &m.head.env);
        m.head.version = UINT64_MAX >> vi_rng_below(&rng, 64);
        m.head.cert_len = i % 2 ? ENV_CERT_MAX : vi_rng_below(&rng, ENV_CERT_MAX);
        memset(m.head.cert, 9, m.head.cert_len);
        m.is.max_pause_ms = ENV_PAUSE_MS_MAX >> vi_rng_below(&rng, 32);
        m.is.run_time_s = (uint32_t)ENV_RUN_TIME_MAX >> vi_rng_below(&rng, 32);
        m.is.packing_off = vi_rng_below(&rng, 2);
        m.is.sharing_off = vi_rng_below(&rng, 2);

        n = (size_t)encode_signed(env_migration_record, &m, sk, b, sizeof b);
        assert_in_range(n, 1, sizeof b);
        assert_int_equal(decode_signed(env_migration_record, &back, b, n), 0);
        assert_memory_equal(&m, &back, sizeof m);
        assert_int_equal(decode_signed(env_annex, &head, b, n), 0);
        assert_memory_equal(&m.head, &head, sizeof head);
        assert_int_equal(env_record_verify(b, n, pk), 0);
        assert_int_not_equal(
            decode_signed(env_migration_record, &back, b, vi_rng_below(&rng, (uint32_t)n)), 0);

        /* They share one kind in the store. */
        assert_int_equal(env_definition_decode(&d, b, n), VI_EPROTO);
        assert_int_equal(env_rules_decode(&rules, b, n), VI_EPROTO);
        assert_int_equal(env_protection_decode(&p, b, n), VI_EPROTO);
    }
}

static void test_names(void **unused)
{
    struct env_definition d = sample();
    char bridge[ENV_BRIDGE_MAX];
    (void)unused;
    assert_true(env_name_valid("a"));
    assert_true(env_name_valid("A.b_c-9"));
    assert_false(env_name_valid(""));
    assert_false(env_name_valid("-a"));
    assert_false(env_name_valid("a b"));
    assert_false(env_name_valid("abcdefghijklmnopqrstuvwxyz0123456789"));
    assert_int_equal(strlen(env_bridge_name(&d.id, bridge)), 11);
}

static void test_declared_bridge(void **unused)
{
    uint8_t b[ENV_RECORD_MAX];
    struct env_definition d = sample(), e;
    int plain = encode_signed(env_definition, &d, sk, b, sizeof b), n;
    (void)unused;
    snprintf(d.bridge, sizeof d.bridge, "xenbr0.102");
    d.origin.b[0] = 1;
    n = encode_signed(env_definition, &d, sk, b, sizeof b);
    assert_true(n > plain);
    assert_int_equal(env_definition_decode(&e, b, (size_t)n), 0);
    assert_true(env_is_lan(&e) && !strcmp(e.bridge, d.bridge) && vi_id_equal(&e.origin, &d.origin));

    d.strict = true;
    n = encode_signed(env_definition, &d, sk, b, sizeof b);
    assert_int_equal(env_definition_decode(&e, b, (size_t)n), VI_EINVAL);
    d.strict = false;
    snprintf(d.bridge, sizeof d.bridge, "vi-11223344"); /* would take another one's guests */
    n = encode_signed(env_definition, &d, sk, b, sizeof b);
    assert_true(n < 0 || env_definition_decode(&e, b, (size_t)n) != 0);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(test_definition),      cmocka_unit_test(test_declared_bridge),
        cmocka_unit_test(test_bad_definitions), cmocka_unit_test(test_takes_part),
        cmocka_unit_test(test_lists),           cmocka_unit_test(test_bridge_names),
        cmocka_unit_test(test_rules),           cmocka_unit_test(test_rules_fit),
        cmocka_unit_test(test_bad_rules),       cmocka_unit_test(test_rules_keys),
        cmocka_unit_test(test_names),           cmocka_unit_test(test_protection),
        cmocka_unit_test(test_migration),
    };
    if (sodium_init() < 0)
        return 1;
    crypto_sign_keypair(pk, sk);
    return cmocka_run_group_tests(tests, NULL, NULL);
}
