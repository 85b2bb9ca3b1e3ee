/* Messages for commands on other hosts, the domain's mode, and what a host remembers of calls. */
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include <sodium.h>

#include "peer/base/err.h"
#include "peer/daemon/net/call.h"
#include "peer/daemon/remote/mode/mode_record.h"
#include "peer/daemon/remote/outcomes.h"
#include "peer/daemon/remote/wire.h"
#include "tests/unit/unit.h"

#define SEED   31
#define ROUNDS 500

static struct vi_rng rng;
static struct outcomes outcomes;

#define SHORT 860 /* bytes of parameters, or of a piece */

/* Short ones fit a datagram, and no part of one is taken for a message. */
static void test_calls_come_back(void **unused)
{
    uint8_t b[CALL_BODY_MAX], bytes[CALL_BODY_MAX];
    (void)unused;
    for (unsigned i = 0; i < ROUNDS; i++) {
        struct remote_question q, q_back;
        struct remote_answer a, a_back;
        memset(&q, 0, sizeof q);
        memset(&a, 0, sizeof a);

        vi_rng_id(&rng, &q.id);
        q.offset = REMOTE_RESULT_MAX - i;
        memset(q.method, 'm', REMOTE_METHOD - 1);
        q.n_params = i ? vi_rng_below(&rng, SHORT) : SHORT;
        vi_rng_bytes(&rng, bytes, sizeof bytes);
        q.params = bytes;
        int n = encode_as(remote_question, &q, b, sizeof b);
        assert_true(n > 0);
        assert_int_equal(decode_as(remote_question, &q_back, b, (size_t)n), 0);
        assert_memory_equal(q_back.params, bytes, q.n_params);
        q_back.params = bytes;
        assert_memory_equal(&q, &q_back, sizeof q);
        assert_int_not_equal(
            decode_as(remote_question, &q_back, b, vi_rng_below(&rng, (uint32_t)n)), 0);

        a.state = REMOTE_FAILED;
        a.code = 1 + i;
        a.total = REMOTE_RESULT_MAX;
        a.n = i ? vi_rng_below(&rng, SHORT) : SHORT;
        a.piece = bytes;
        a.audits = a.takes_long = true;
        n = encode_as(remote_answer, &a, b, sizeof b);
        assert_true(n > 0);
        assert_int_equal(remote_answer_decode(&a_back, b, (size_t)n), 0);
        assert_memory_equal(a_back.piece, bytes, a.n);
        a_back.piece = bytes;
        assert_memory_equal(&a, &a_back, sizeof a);
        assert_int_not_equal(remote_answer_decode(&a_back, b, vi_rng_below(&rng, (uint32_t)n)), 0);
    }
}

static void test_no_bit_of_a_mode_can_change(void **unused)
{
    struct mode_record r = {.domain = "lab", .mode = DOMAIN_MODE_AUTO, .version = 7}, back;
    uint8_t b[MODE_RECORD_MAX], pk[32], sk[64];
    (void)unused;
    crypto_sign_keypair(pk, sk);
    int n = mode_record_sign(&r, sk, b);
    assert_int_equal(mode_record_read(&back, b, (size_t)n), 0);
    assert_int_equal(back.mode, DOMAIN_MODE_AUTO);
    assert_memory_equal(back.signer, pk, sizeof pk);

    for (int i = 0; i < n; i++) {
        uint8_t bit = (uint8_t)(1U << vi_rng_below(&rng, 8));
        b[i] ^= bit;
        assert_int_not_equal(mode_record_read(&back, b, (size_t)n), 0);
        b[i] ^= bit;
        assert_int_not_equal(mode_record_read(&back, b, (size_t)i), 0);
    }
}

static struct outcome *begin(struct outcomes *all, unsigned n, bool changes)
{
    struct vi_id id = {{(uint8_t)n, (uint8_t)(n >> 8)}};
    return outcome_begin(all, n, &id, &id, changes);
}

static void test_orders_are_remembered(void **unused)
{
    static const struct vi_id first;
    struct outcome *order = begin(&outcomes, 0, true), *working = begin(&outcomes, 1, false);
    (void)unused;
    outcome_end(order, 0, VI_ESTATE, "no", 2);
    for (unsigned i = 2; i < 4 * OUTCOMES_MAX; i++)
        outcome_end(begin(&outcomes, i, false), i, 0, "x", 1);
    assert_ptr_equal(outcome_find(&outcomes, VI_SEC, &first, &first), order);
    assert_int_equal(order->err, VI_ESTATE);

    for (unsigned i = 2; i < OUTCOMES_MAX; i++)
        outcome_end(begin(&outcomes, i, true), VI_SEC, 0, "", 0);
    assert_null(begin(&outcomes, 5000, false));

    outcomes_sweep(&outcomes, OUTCOME_KEPT);
    assert_non_null(order->all);
    outcomes_sweep(&outcomes, VI_HOUR);
    assert_null(order->all);
    assert_non_null(working->all);
    assert_int_equal(outcomes.bytes, 0);
}

static void test_results_are_bounded(void **unused)
{
    uint8_t *large = calloc(1, REMOTE_RESULT_MAX);
    struct outcome *o = NULL;
    (void)unused;
    for (unsigned i = 0; i < 12; i++) {
        outcome_end(o = begin(&outcomes, i, i >= 6), i, 0, large, REMOTE_RESULT_MAX);
        assert_true(outcomes.bytes <= OUTCOMES_BYTES_MAX);
        assert_int_equal(o->err, i < 10 ? 0 : VI_EFULL);
    }
    outcomes_sweep(&outcomes, VI_NEVER);
    free(large);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(test_calls_come_back), cmocka_unit_test(test_no_bit_of_a_mode_can_change),
        cmocka_unit_test(test_orders_are_remembered), cmocka_unit_test(test_results_are_bounded)};
    if (sodium_init() < 0)
        return 1;
    printf("seed %d\n", SEED);
    vi_rng_seed(&rng, SEED);
    return cmocka_run_group_tests(tests, NULL, NULL);
}
