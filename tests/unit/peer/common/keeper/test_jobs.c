/* Every pair of jobs against the manual's table, and the rules that any such table must keep. */
#include <stdio.h>
#include <string.h>

#include "peer/base/err.h"
#include "peer/base/text.h"
#include "peer/common/keeper/jobs.h"
#include "tests/unit/unit.h"

static struct guest_job job(enum job_kind kind, uint8_t guest, uint8_t disk)
{
    return (struct guest_job){kind, .guest.b = {guest}, .n_disks = 1, .disks = {{.b = {disk}}}};
}

static enum job_verdict verdict(struct guest_job first, struct guest_job second, bool is_protected)
{
    return job_verdict(&first, &second, is_protected);
}

/* The manual's sign for what the second job does. */
static char sign_of(enum job_kind first, enum job_kind second)
{
    enum job_verdict same_disk = verdict(job(first, 1, 1), job(second, 1, 1), false);
    enum job_verdict other_disk = verdict(job(first, 1, 1), job(second, 1, 2), false);
    enum job_verdict protected = verdict(job(first, 1, 1), job(second, 1, 1), true);

    if (protected != same_disk)
        return protected == JOB_IS_REFUSED && same_disk == JOB_RUNS_BESIDE ? 'P' : '?';
    return (other_disk == same_disk ? "-EWR" : "??wr")[same_disk];
}

static void test_the_rules_have_every_pair(void **state)
{
    char rules[1 << 16] = "";
    FILE *f = fopen("peer/daemon/operations/rules.md", "re");
    (void)state;
    assert_non_null(f);
    assert_in_range(fread(rules, 1, sizeof rules - 1, f), 1, sizeof rules - 2);
    fclose(f);

    for (enum job_kind second = 0; second < JOB_KINDS; second++) {
        char row[200] = "\n| ";

        assert_non_null(job_name(second));
        if (second < JOB_LASTING_KINDS)
            vi_text_add(row, sizeof row, "%u ", second + 1);
        vi_text_add(row, sizeof row, "`%s` |", job_name(second));
        for (enum job_kind first = 0; first < JOB_LASTING_KINDS; first++)
            vi_text_add(row, sizeof row, " %c |", sign_of(first, second));
        vi_text_add(row, sizeof row, "\n");
        if (!strstr(rules, row))
            fail_msg("rules.md lacks this row:%s", row);
    }
}

static void test_other_guests_and_disks_are_free(void **state)
{
    (void)state;
    for (enum job_kind first = 0; first < JOB_LASTING_KINDS; first++)
        for (enum job_kind second = 0; second < JOB_KINDS; second++) {
            assert_int_equal(verdict(job(first, 1, 1), job(second, 2, 2), true), JOB_RUNS_BESIDE);
            assert_int_equal(verdict(job(first, 0, 1), job(second, 0, 2), true), JOB_RUNS_BESIDE);
        }
}

static void test_no_stop_waits(void **state)
{
    (void)state;
    for (enum job_kind first = 0; first < JOB_LASTING_KINDS; first++) {
        assert_non_null(job_phrase(first));
        assert_int_equal(sign_of(first, JOB_FORCED_STOP), first == JOB_MIGRATE ? 'E' : '-');
        assert_non_null(strchr("-R", sign_of(first, JOB_STOP)));
    }
}

static void test_no_job_takes_a_guests_turn_to_move(void **state)
{
    (void)state;
    for (enum job_kind kind = 0; kind < JOB_LASTING_KINDS; kind++)
        if (sign_of(kind, JOB_MIGRATE) != '-')
            assert_non_null(strchr("WR", sign_of(JOB_ENV_MOVE, kind)));
}

static void test_documented_errors(void **state)
{
    (void)state;
    assert_int_equal(job_error(JOB_BACKUP, JOB_BACKUP, JOB_IS_REFUSED), VI_EEXIST);
    assert_int_equal(job_error(JOB_BACKUP, JOB_MIGRATE, JOB_IS_REFUSED), VI_ESTATE);
    assert_int_equal(job_error(JOB_BACKUP, JOB_SNAPSHOT, JOB_WAITS), VI_EAGAIN);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(test_the_rules_have_every_pair),
        cmocka_unit_test(test_other_guests_and_disks_are_free),
        cmocka_unit_test(test_no_stop_waits),
        cmocka_unit_test(test_no_job_takes_a_guests_turn_to_move),
        cmocka_unit_test(test_documented_errors),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
