/* Notes and their records: what is written is read, and what is changed is refused. */
#include <sodium.h>
#include <string.h>

#include "peer/daemon/sleep/record.h"
#include "tests/unit/unit.h"

#define SEED 1

/* With the longest name and certificate, and numbers that take the most bytes. */
static void draw(struct vi_rng *rng, struct sleep_record *r)
{
    static const uint8_t cert[CERT_MAX];
    struct sleep_note *n = &r->note;
    memset(r, 0, sizeof *r);
    memset(r->name, 'h', CERT_NAME_MAX);
    r->cert = cert;
    r->cert_len = sizeof cert;
    n->version = vi_rng_u64(rng) >> 2;
    n->state = (enum sleep_state)vi_rng_below(rng, 3);
    n->on = vi_rng_below(rng, 2);
    n->automatic = vi_rng_below(rng, 2);
    n->suspends = vi_rng_below(rng, 2);
    n->since_s = (uint32_t)vi_rng_u64(rng);
    n->empty_s = (uint32_t)vi_rng_u64(rng);
    n->until_s = (uint32_t)vi_rng_u64(rng);
    n->room = (struct sleep_room){vi_rng_u64(rng) >> 24, vi_rng_below(rng, 1000000)};
    n->cpu = vi_rng_u64(rng);
    n->ways = (struct sleep_ways){.command = vi_rng_below(rng, 2), .family = 6, .prefix = 128};
    vi_rng_bytes(rng, n->ways.mac + 1, 5);
    vi_rng_bytes(rng, n->ways.network, 16);
    n->n_calls = n->state == SLEEP_ASLEEP ? 0 : (unsigned)SLEEP_CALLS >> vi_rng_below(rng, 6);
    for (unsigned i = 0; i < n->n_calls; i++) {
        vi_rng_id(rng, &n->call[i].host);
        n->call[i].version = vi_rng_u64(rng) >> 2;
        n->call[i].kind = (enum sleep_call_kind)vi_rng_below(rng, SLEEP_FOR_RETRY + 1);
    }
}

static void test_records(void **state)
{
    uint8_t key[32], secret[64], seed[32] = {SEED}, bytes[GOSSIP_RECORD_MAX];
    struct sleep_record in, out;
    struct vi_rng rng;
    (void)state;
    vi_rng_seed(&rng, SEED);
    crypto_sign_seed_keypair(key, secret, seed);
    for (unsigned round = 0; round < 300; round++) {
        uint32_t len;
        draw(&rng, &in);
        len = (uint32_t)sleep_record_sign(&in, secret, bytes);
        assert_int_equal(sleep_record_decode(&out, bytes, len), 0);
        assert_memory_equal(&in.note, &out.note, sizeof in.note);
        assert_true(sleep_record_verify(bytes, len, key));
        assert_int_not_equal(sleep_record_decode(&out, bytes, vi_rng_below(&rng, len)), 0);
        bytes[vi_rng_below(&rng, len)] ^= (uint8_t)(1 + vi_rng_below(&rng, 255));
        assert_false(sleep_record_verify(bytes, len, key));
        in.note.state = SLEEP_ASLEEP;
        in.note.n_calls = 0;
        in.name[vi_rng_below(&rng, CERT_NAME_MAX)] = ';';
        len = (uint32_t)sleep_record_sign(&in, secret, bytes);
        assert_int_not_equal(sleep_record_decode(&out, bytes, len), 0);
    }
}

int main(void)
{
    const struct CMUnitTest tests[] = {cmocka_unit_test(test_records)};
    return sodium_init() < 0 || cmocka_run_group_tests(tests, NULL, NULL);
}
