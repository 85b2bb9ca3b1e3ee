/* Each statement about the provisioning core's fields names a state that breaks it. That they hold
 * in good states every other test of the core shows, for it asks for them after each event. */
#include "peer/daemon/provision/core_internal.h"
#include "tests/sim/invariants/invariants.h"
#include "tests/unit/unit.h"

static struct provision *m;
static struct provision_guest *g;
static struct provision_job *j;

/* A guest that is made here, and a job that makes one on another host. */
static void set_up(void)
{
    static const struct provision_config c;
    m = provision_new(&c);
    assert_non_null(m);
    m->loaded = true;
    g = &m->guest[0];
    *g = (struct provision_guest){.used = true, .phase = PHASE_MADE, .is.len = 1};
    j = provision_job_add(m);
    *j = (struct provision_job){.used = true,
                                .kind = PROVISION_MAKE,
                                .phase = JOB_PLACING,
                                .written = true,
                                .n = 1,
                                .n_hosts = 1,
                                .item = {{.placed = true, .host = {{1}}}},
                                .host = {{.h.id = {{1}}}}};
}

static void no_phase(void)
{
    g->phase = 0;
}
static void no_description(void)
{
    g->is.len = 0;
}
static void no_term(void)
{
    g->phase = PHASE_LEASED;
}
static void copies(void)
{
    g->copying = true;
}
static void wiped(void)
{
    g->phase = PHASE_MADE;
    g->wiped = true;
}
static void fetches(void)
{
    g->fetching = true;
}
static void twice(void)
{
    m->guest[PROVISION_HERE - 1] = *g;
}
static void not_written(void)
{
    j->written = false;
}
static void no_host(void)
{
    j->phase = JOB_RUNNING;
    j->item[0].placed = false;
}
static void many_questions(void)
{
    j->phase = JOB_MAKING;
    for (j->n = 0; j->n <= PROVISION_AT_ONCE; j->n++) {
        j->item[j->n] = j->item[0];
        j->item[j->n].token = j->n + 1;
    }
}
static void two_jobs(void)
{
    struct provision_job *second = provision_job_add(m);

    *second = *j;
    second->next = NULL;
}
static void waits_unnoted(void)
{
    j->phase = JOB_WAITING;
}
static void waits_with_lock(void)
{
    j->phase = JOB_WAITING;
    j->turn.is_noted = true;
    j->lock.n = 1;
}
static void never_again(void)
{
    m->due = VI_NEVER;
}

static const struct {
    void (*breaks)(void);
    const char *says;
} broken[] = {
    {no_phase, "a guest has a place, and nothing is done with it"},
    {no_description, "a guest is being made, and nobody knows of what"},
    {no_term, "a guest is promised room for ever"},
    {copies, "a guest's disks are copied, and nobody does it"},
    {wiped, "a guest is made of disks that were removed"},
    {fetches, "a guest's images are fetched, and it is not asked for"},
    {twice, "a guest is known twice"},
    {waits_unnoted, "a job waits, and a restart would forget it"},
    {waits_with_lock, "a job waits for its turn, and keeps others from the lock"},
    {not_written, "guests are made for a job that a restart would forget"},
    {no_host, "a guest is to be made or set, and it has no host"},
    {many_questions, "a job asks more hosts at once than it may"},
    {two_jobs, "an environment has two jobs"},
    {never_again, "something is under way, and no time is set to go on with it"},
};

static void test_each_is_seen(void **state)
{
    (void)state;
    for (unsigned i = 0; i < sizeof broken / sizeof *broken; i++) {
        set_up();
        assert_null(provision_broken(m));
        broken[i].breaks();
        assert_string_equal(provision_broken(m), broken[i].says);
        provision_free(m);
    }
}

int main(void)
{
    const struct CMUnitTest tests[] = {cmocka_unit_test(test_each_is_seen)};
    return cmocka_run_group_tests(tests, NULL, NULL);
}
