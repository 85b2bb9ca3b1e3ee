/* One witness, question by question: the rules that only rare orders of messages put to the test,
 * and its full table. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <cmocka.h>

#include <sodium.h>

#include "peer/base/err.h"
#include "policy/survive/wire.h"

#define LEASE (20 * VI_SEC)

enum reply { SILENT, REFUSES, AGREES };

static const struct vi_id self = {{1}}, owner = {{2}}, taker = {{3}};
static struct survive *core;
static struct survive_record stored; /* the latest */
static struct survive_item question;
static struct vi_rng rng;
static vi_time now;
static int store_err;

static int save(void *arg, const struct survive_record *records, unsigned n)
{
    (void)arg;
    if (!store_err)
        stored = records[n - 1];
    return store_err;
}

static void restart(void)
{
    struct survive_config cfg = {
        .self = self, .life = 1, .tenure = SURVIVE_TENURE, .hooks.save = save};
    struct survive_event ev = {.kind = SURVIVE_EV_RECORD,
                               .record = stored.kind,
                               .id = stored.key,
                               .data = stored.data,
                               .len = stored.len};
    survive_free(core);
    core = survive_new(&cfg, &rng);
    if (stored.len)
        assert_int_equal(survive_step(core, now, &ev), 0);
}

static int begin(void **state)
{
    (void)state;
    stored.len = 0;
    question = (struct survive_item){.life = 1,
                                     .has_entry = true,
                                     .entry = {.owner.host = owner,
                                               .lease = LEASE,
                                               .n_voters = 1,
                                               .voter = {{self, 1}},
                                               .old_voters = 1,
                                               .new_voters = 1}};
    restart();
    return 0;
}

static enum reply ask(const struct vi_id *from, enum survive_item_kind kind, uint64_t ballot,
                      uint64_t serial)
{
    struct survive_effect fx = {.data = {SURVIVE_VERSION}};
    struct survive_event ev = {.kind = SURVIVE_EV_MESSAGE, .id = *from, .data = fx.data};
    struct survive_item answer;
    struct vi_writer w;
    struct vi_reader r;
    question.kind = kind;
    question.ballot.round = ballot;
    question.stamp = (struct survive_stamp){question.ballot, serial};
    vi_writer_init(&w, fx.data + 1, SURVIVE_ITEM_MAX);
    survive_item_write(&w, &question);
    ev.len = 1 + w.len;
    assert_int_equal(survive_step(core, now, &ev), 0);
    assert_int_equal(survive_step(core, now, &(struct survive_event){.kind = SURVIVE_EV_TICK}), 0);
    if (!survive_effect(core, &fx))
        return SILENT;
    vi_reader_init(&r, fx.data + 1, fx.len - 1);
    survive_item_read(&r, &answer);
    return answer.agrees ? AGREES : REFUSES;
}

static void test_promises_and_stamps_outlast_a_restart(void **state)
{
    (void)state;
    assert_int_equal(ask(&owner, ITEM_WRITE, 1, 2), AGREES);
    restart();
    assert_int_equal(ask(&owner, ITEM_WRITE, 1, 1), REFUSES);
    now += LEASE;
    assert_int_equal(ask(&taker, ITEM_PREPARE, 3, 0), AGREES);
    restart();
    assert_int_equal(ask(&owner, ITEM_WRITE, 1, 2), REFUSES);
    assert_int_equal(ask(&owner, ITEM_PREPARE, 2, 0), REFUSES);
    assert_int_equal(ask(&owner, ITEM_PREPARE, 4, 0), AGREES);
}

static void test_nothing_shortens_a_lease(void **state)
{
    (void)state;
    assert_int_equal(ask(&owner, ITEM_WRITE, 1, 1), AGREES);
    question.entry.lease = VI_SEC;
    question.entry.target.host = taker;
    assert_int_equal(ask(&owner, ITEM_WRITE, 1, 2), AGREES);
    for (unsigned i = 0; i < 2; i++) {
        now += LEASE - 1;
        assert_int_equal(ask(&taker, ITEM_PREPARE, 2, 0), REFUSES);
        restart();
    }
    question.entry.state = SURVIVE_GIVEN;
    assert_int_equal(ask(&owner, ITEM_WRITE, 1, 3), AGREES);
    assert_int_equal(ask(&taker, ITEM_PREPARE, 2, 0), AGREES);
}

static void test_says_only_what_its_store_has(void **state)
{
    (void)state;
    store_err = VI_EIO;
    assert_int_equal(ask(&owner, ITEM_WRITE, 1, 1), SILENT);
    assert_int_equal(ask(&taker, ITEM_PEEK, 0, 0), SILENT);
    store_err = 0;
    now += LEASE;
    assert_int_equal(ask(&owner, ITEM_WRITE, 1, 1), AGREES);
    question.life = 2;
    assert_int_equal(ask(&owner, ITEM_WRITE, 1, 1), SILENT);
}

static void test_a_full_table_forgets_only_what_has_ended(void **state)
{
    const struct vi_id ended = question.name;
    (void)state;
    for (unsigned i = 0; i < SURVIVE_REGISTERS; i++) {
        question.entry.state = i ? SURVIVE_RUNS : SURVIVE_ENDED;
        assert_int_equal(ask(&owner, ITEM_WRITE, 1, 1), AGREES);
        vi_rng_id(&rng, &question.name);
    }
    assert_int_equal(ask(&owner, ITEM_WRITE, 1, 1), SILENT);
    now += VI_HOUR;
    assert_int_equal(ask(&owner, ITEM_WRITE, 1, 1), AGREES);
    vi_rng_id(&rng, &question.name);
    assert_int_equal(ask(&owner, ITEM_WRITE, 1, 1), SILENT);
    question.name = ended;
    assert_int_equal(ask(&taker, ITEM_PREPARE, 2, 0), SILENT);
}

static void test_a_change_of_voters_needs_both_majorities(void **state)
{
    const struct survive_entry e = {.n_voters = 4, .old_voters = 0x7, .new_voters = 0xb};
    (void)state;
    assert_true(survive_quorum(&e, 0x3));
    assert_true(survive_quorum(&e, 0xd));
    assert_false(survive_quorum(&e, 0x5));
    assert_false(survive_quorum(&e, 0xa));
    assert_false(
        survive_quorum(&(struct survive_entry){.old_voters = 0xf, .new_voters = 0xf}, 0x3));
}

int main(void)
{
    static const struct CMUnitTest tests[] = {
        cmocka_unit_test_setup(test_promises_and_stamps_outlast_a_restart, begin),
        cmocka_unit_test_setup(test_nothing_shortens_a_lease, begin),
        cmocka_unit_test_setup(test_says_only_what_its_store_has, begin),
        cmocka_unit_test_setup(test_a_full_table_forgets_only_what_has_ended, begin),
        cmocka_unit_test(test_a_change_of_voters_needs_both_majorities)};
    int failed;
    if (sodium_init() < 0)
        return 1;
    vi_rng_seed(&rng, 1);
    failed = cmocka_run_group_tests(tests, NULL, NULL);
    survive_free(core);
    return failed;
}
