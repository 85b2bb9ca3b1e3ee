/* How much other domains can bring to a host: each limit is reached, and one more is ignored with a
 * warning. Simulated hosts are too few for that. */
#include <sodium.h>
#include <stdio.h>

#include "gossip/internal.h"
#include "tests/unit/gossip/trusting.h"

/* The library has these in files that are linked for other reasons. */
#define daemon_warn           test_warn
#define daemon_warning_lapses test_warning_lapses
#define envs_participants     test_participants
#include "peer/daemon/federation/limits.c" /* NOLINT(bugprone-suspicious-include) */
#include "peer/daemon/federation/trust.c"  /* NOLINT(bugprone-suspicious-include) */

#define PARTNERS 5

static struct daemon d;
static struct federation federation;
static struct keyring keyring;
static struct trust trust;
static struct vi_rng rng;
static char warning[WARNING_TEXT];

static struct partner {
    char name[CERT_NAME_MAX + 1];
    uint8_t authority[CERT_KEY], secret[64];
} partners[PARTNERS];

void test_warn(struct daemon *daemon, enum warning which, const char *fmt, ...)
{
    va_list ap;

    (void)daemon, (void)which;
    va_start(ap, fmt);
    vsnprintf(warning, sizeof warning, fmt, ap);
    va_end(ap);
}

void test_warning_lapses(struct daemon *daemon, enum warning which)
{
    (void)daemon, (void)which;
}

void test_participants(struct daemon *daemon)
{
    (void)daemon;
}

static void assert_warns_of(unsigned limit)
{
    char digits[16];

    snprintf(digits, sizeof digits, " %u", limit);
    assert_non_null(strstr(warning, digits));
    warning[0] = '\0';
}

/* Each partner brings as many as it may, until all together may bring no more. */
static void play(bool (*brings)(const struct partner *p), unsigned of_each, unsigned of_all)
{
    for (unsigned n = 0; n < of_all; n++) {
        assert_true(brings(&partners[n / of_each]));
        assert_string_equal(warning, "");
        if (n + 1 == of_each) {
            assert_false(brings(&partners[0]));
            assert_warns_of(of_each);
        }
    }
    assert_false(brings(&partners[PARTNERS - 1]));
    assert_warns_of(of_all);
}

static void keep(uint8_t kind, const struct vi_id *key, const uint8_t *bytes, int len)
{
    struct gossip_entry e = {.kind = kind, .key = *key, .origin = *key, .version = 1};
    bool changed;

    assert_true(len > 0);
    e.len = (uint16_t)len;
    assert_int_equal(gossip_store_put(d.gossip, &e, bytes, &changed), 0);
}

static unsigned write_cert(const struct partner *p, uint8_t out[CERT_MAX])
{
    struct cert c = {.host = "host", .not_before = 1, .not_after = 2};
    size_t len;

    strcpy(c.domain, p->name);
    assert_int_equal(cert_issue(&c, p->secret), 0);
    assert_int_equal(cert_encode(&c, out, CERT_MAX, &len), 0);
    return (unsigned)len;
}

static bool brings_host(const struct partner *p)
{
    struct federation_presence is = {.version = 1, .addr = {.family = 4, .port = 1}, .n = 1};
    uint8_t b[FEDERATION_RECORD_MAX];
    struct vi_id host;

    vi_rng_id(&rng, &host);
    if (!federation_room_presence(&d, d.gossip, &host, 0, p->name))
        return false;

    is.cert_len = write_cert(p, is.cert);
    keep(FEDERATION_RECORD_PRESENCE, &host, b,
         encode_signed(federation_presence, &is, p->secret, b, sizeof b));
    return true;
}

static void test_hosts(void **state)
{
    (void)state;
    play(brings_host, FEDERATION_HOSTS_EACH, FEDERATION_HOSTS);
}

static bool brings_environment(const struct partner *p)
{
    struct env_definition e = {.name = "e", .shares = 100, .version = 1};
    uint8_t b[ENV_RECORD_MAX];

    strcpy(e.home, p->name);
    vi_rng_id(&rng, &e.nonce);
    env_definition_identify(&e);
    if (!federation_room_definition(&d, d.gossip, &e))
        return false;

    e.cert_len = write_cert(p, e.cert);
    keep(ENV_RECORD_DEFINITION, &e.id, b,
         encode_signed(env_definition, &e, p->secret, b, sizeof b));
    return true;
}

static void test_environments(void **state)
{
    (void)state;
    play(brings_environment, FEDERATION_ENVS_EACH, FEDERATION_ENVS);
}

static bool takes_statement(const uint8_t *bytes, size_t len)
{
    bool is_good = federation_statement_good(&d, bytes, len);

    if (is_good)
        federation_take_statement(&d, bytes, len, false);
    return is_good;
}

static bool brings_revocation(const struct partner *p)
{
    uint8_t b[1 + STATEMENT_MAX] = {KEY_RECORD_REVOCATION};
    struct revocation r = {.at = 1, .issue = 1};
    struct vi_id authority;
    size_t len;

    strcpy(r.domain, p->name);
    vi_rng_bytes(&rng, r.key, sizeof r.key);
    cert_authority_id(&authority, p->authority);
    assert_int_equal(revocation_sign(&r, &authority, NULL, p->secret), 0);
    assert_int_equal(revocation_encode(&r, b + 1, STATEMENT_MAX, &len), 0);
    return takes_statement(b, 1 + len);
}

static void test_revocations(void **state)
{
    (void)state;
    play(brings_revocation, FEDERATION_GONE_EACH, FEDERATION_GONE);
}

static bool brings_authority(const struct partner *p)
{
    uint8_t b[1 + STATEMENT_MAX] = {KEY_RECORD_ROLLOVER}, secret[64];
    struct rollover r = {.at = 1, .until = 2};
    size_t len;

    strcpy(r.domain, p->name);
    memcpy(r.before, p->authority, sizeof r.before);
    crypto_sign_keypair(r.after, secret);
    assert_int_equal(rollover_sign(&r, p->secret, secret), 0);
    assert_int_equal(rollover_encode(&r, b + 1, STATEMENT_MAX, &len), 0);
    return takes_statement(b, 1 + len);
}

static void test_authorities(void **state)
{
    (void)state;
    for (unsigned n = 1; n < FEDERATION_AUTHORITIES; n++)
        assert_true(brings_authority(&partners[0]));
    assert_false(brings_authority(&partners[0]));
    assert_warns_of(FEDERATION_AUTHORITIES);
    assert_true(brings_authority(&partners[1]));
}

static bool brings_representative(const struct partner *p)
{
    static const uint8_t zeros[GOSSIP_SIG];
    struct gossip_statement member = {.incarnation = 1};
    uint8_t cert[CERT_MAX];

    vi_rng_id(&rng, &member.id);
    if (!federation_room_representative(&d, &member.id, p->name))
        return false;

    unsigned len = write_cert(p, cert);
    gossip_member_add(d.gossip, gossip_word_new(d.gossip, &member, zeros, zeros, cert, len),
                      GOSSIP_ALIVE);
    return true;
}

static void test_representatives(void **state)
{
    (void)state;
    federation.gossip = d.gossip;
    for (unsigned n = 0; n < FEDERATION_REPRESENT_EACH; n++)
        assert_true(brings_representative(&partners[0]));
    assert_false(brings_representative(&partners[0]));
    assert_warns_of(FEDERATION_REPRESENT_EACH);
    assert_true(brings_representative(&partners[1]));
}

static int set_up(void **state)
{
    (void)state;
    vi_rng_seed(&rng, 1);
    memset(&federation, 0, sizeof federation);
    trust_init(&trust, "home", (const uint8_t[CERT_KEY]){1});
    keyring_init(&keyring, &d.me, &trust);
    strcpy(d.me.cert.domain, "home");
    d.federation = &federation;
    d.keyring = &keyring;
    d.gossip = trusting_machine(&rng, 1, 1, 0);

    for (unsigned i = 0; i < PARTNERS; i++) {
        struct partner *p = &partners[i];

        snprintf(p->name, sizeof p->name, "partner%u", i);
        crypto_sign_keypair(p->authority, p->secret);
        assert_int_equal(trust_add(&trust, p->name, p->authority, VI_NEVER), 0);
        federation.domain[i].used = true;
        strcpy(federation.domain[i].trust.with.domain, p->name);
    }
    return 0;
}

static int tear_down(void **state)
{
    (void)state;
    gossip_free(d.gossip);
    return 0;
}

#define TEST(f) cmocka_unit_test_setup_teardown(f, set_up, tear_down)

int main(void)
{
    const struct CMUnitTest tests[] = {
        TEST(test_hosts),       TEST(test_environments),    TEST(test_revocations),
        TEST(test_authorities), TEST(test_representatives),
    };
    return sodium_init() < 0 || cmocka_run_group_tests(tests, NULL, NULL);
}
