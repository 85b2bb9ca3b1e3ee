/* The order for an environment with a `run-time` waits for its turn, and follows the verdict. */
#include "tests/unit/peer/daemon/provision/world.h"

#include "peer/daemon/provision/core_internal.h"
#include "tests/sim/invariants/invariants.h"

#define ABROAD (HOSTS - 1) /* the host of the domain `away` */

static struct queue {
    bool is_busy_afterwards; /* a second attempt has to wait */
    bool has_run_time, away_refuses;
    struct provision_verdict verdict;
    struct turn_request wish; /* the latest */
    char nodes_in[PROVISION_DOMAIN];
    vi_time wished_at;
} queue;
static struct provision_job_view shown;

static bool is_job(void *arg, const struct vi_id *env)
{
    (void)arg, (void)env;
    return queue.has_run_time;
}

static void wish(void *arg, const struct vi_id *env, const struct turn_request *r,
                 const char *domain)
{
    (void)arg, (void)env;
    if (r->was_refused && r->attempt != queue.wish.attempt)
        queue.verdict = (struct provision_verdict){.why = "no answer"};
    if (queue.is_busy_afterwards && queue.wish.kind && r->attempt != queue.wish.attempt)
        queue.verdict = (struct provision_verdict){.why = "other jobs have the CPUs"};
    queue.wish = *r;
    queue.wished_at = w.now;
    snprintf(queue.nodes_in, sizeof queue.nodes_in, "%s", domain);
}

static void verdict(void *arg, const struct vi_id *env, uint32_t serial,
                    struct provision_verdict *out)
{
    (void)arg, (void)env, (void)serial;
    *out = queue.verdict;
}

static vi_time wall(void *arg)
{
    (void)arg;
    return w.now + 1000000 * VI_SEC;
}

static int hosts_of_domain(void *arg, const struct provision_search *s,
                           struct place_host out[PROVISION_HOSTS], char why[PROVISION_WHY])
{
    (void)candidates(arg, s, out, why);
    if (!s->domain[0])
        return ABROAD;

    out[0] = out[ABROAD];
    snprintf(why, PROVISION_WHY, "as the test says");
    return queue.away_refuses ? VI_EREFUSED : 1;
}

static bool is_abroad(void *arg, const struct vi_id *host, char domain[PROVISION_DOMAIN])
{
    (void)arg;
    return host_of(host) == ABROAD && snprintf(domain, PROVISION_DOMAIN, "away") > 0;
}

static void made_abroad(void *arg, const struct vi_id *job, const struct vi_id *env,
                        const char *domain, unsigned vcpus)
{
    (void)arg, (void)job, (void)env, (void)vcpus;
    assert_string_equal(domain, "away");
}

static bool always_open(void *arg, const struct vi_id *env)
{
    (void)arg, (void)env;
    return w.env_known;
}

static void request(void *arg, const struct vi_id *env, struct place_guest *nodes, unsigned n,
                    size_t bytes, struct place_request *out)
{
    struct place_host known[PROVISION_HOSTS];

    (void)env;
    place_request_of(out, nodes, n, known, (unsigned)candidates(arg, NULL, known, NULL), bytes);
}

static void add_queue(struct provision_hooks *h)
{
    h->is_job = is_job;
    h->wish = wish;
    h->verdict = verdict;
    h->wall = wall;
    h->request = request;
    h->candidates = hosts_of_domain;
    h->is_abroad = is_abroad;
    h->made_abroad = made_abroad;
    h->env_open = always_open;
}

static void others_have_the_cpus(void)
{
    queue.verdict = (struct provision_verdict){{TURN_MUST_WAIT, TURN_WHY_JOBS, .until_s = 90},
                                               .why = "other jobs have the CPUs"};
}

static int set_up(void **state)
{
    (void)state;
    change_hooks = add_queue;
    world_new();
    queue = (struct queue){.has_run_time = true};
    others_have_the_cpus();
    return 0;
}

static int tear_down(void **state)
{
    (void)state;
    for (unsigned i = 0; i < HOSTS; i++)
        assert_null(provision_broken(w.host[i].core));
    world_free();
    return 0;
}

static void turn_comes_on(unsigned host)
{
    queue.verdict = (struct provision_verdict){.is.is = TURN_HAS_COME};
    for (unsigned i = 0; i < GUESTS; i++)
        turn_place_add(&queue.verdict.is.place, &w.host[host].id);
    if (host == ABROAD)
        strcpy(queue.verdict.domain, "away");
}

static unsigned guests_on(unsigned host)
{
    unsigned n = 0;

    for (unsigned i = 0; i < 64; i++)
        n += w.host[host].domain[i].used;
    return n;
}

static const struct provision_job_view *last_job_of(unsigned host)
{
    for (unsigned pos = 0; provision_job_next(w.host[host].core, &pos, &shown);)
        ;
    return &shown;
}

static void waits_on(unsigned host, vi_time how_long)
{
    assert_false(run_until_over(how_long));
    assert_string_equal(last_job_of(host)->phase, "waiting");
    assert_in_range(w.now - queue.wished_at, 0, 2 * VI_SEC);
    assert_int_equal(domains(false), 0);
    assert_null(provision_broken(w.host[host].core));
    nothing_promised();
}

/* `text` is in the reason for its failure; NULL: it succeeds. */
static void ends(const char *text)
{
    assert_true(run_until_over(60 * VI_SEC));
    assert_int_equal(w.over_err != 0, text != NULL);
    assert_true(!text || strstr(w.over_text, text));
    assert_int_equal(queue.wish.kind, TURN_WISH_NONE);
    assert_int_equal(records(PROVISION_RECORD_JOB), 0);
}

static void restart(unsigned host)
{
    w.host[host].dying = true;
    w.host[host].back = w.now + 5 * VI_SEC;
    run_for(6 * VI_SEC);
}

static void make_and_stop(unsigned host)
{
    turn_comes_on(host);
    begin(GUESTS, true);
    ends(NULL);
    order(PROVISION_STOP, false);
    others_have_the_cpus();
}

static void test_a_new_verdict_is_heeded_at_once(void **state)
{
    (void)state;
    begin(GUESTS, true);
    for (vi_time phase = 0; phase < 2 * VI_SEC; phase += 500 * VI_MSEC) {
        waits_on(0, VI_MIN + phase);
        queue.verdict.is.until_s++;
        provision_verdicts_changed(w.host[0].core, w.now);
        run_for(300 * VI_MSEC);
        assert_int_equal(last_job_of(0)->until_s, queue.verdict.is.until_s);
    }
}

static void test_it_waits_and_is_made_at_its_place(void **state)
{
    (void)state;
    begin(GUESTS, true);
    waits_on(0, 10 * VI_MIN);
    assert_string_equal(last_job_of(0)->why, "other jobs have the CPUs");
    assert_int_equal(last_job_of(0)->until_s, 90);
    assert_int_equal(queue.wish.kind, TURN_WISH_MAKE);
    assert_int_equal(queue.wish.nodes, GUESTS); /* without the head */
    assert_int_equal(queue.wish.kb, spec.kb);

    turn_comes_on(2);
    while (domains(true) == 0) {
        turn();
        assert_in_range(w.now - queue.wished_at, 0, 2 * VI_SEC);
    }
    ends(NULL);
    assert_int_equal(domains(true), GUESTS + 1);
    assert_true(guests_on(2) >= GUESTS);
}

static void test_a_place_is_given_back_if_its_host_refuses(void **state)
{
    (void)state;
    w.host[2].no_image = true;
    turn_comes_on(2);
    queue.is_busy_afterwards = true;
    begin(GUESTS, false);

    waits_on(0, 100 * VI_SEC);
    assert_true(!queue.wish.was_refused);
    assert_int_equal(
        place_request_filter(&queue.wish.needs, &(struct place_host){.id = w.host[2].id}),
        PLACE_REFUSED);
    turn_comes_on(1);
    ends(NULL);
    assert_int_equal(guests_on(1), GUESTS);
}

/* A representative that knows no exclusions gives the same place again and again. */
static void test_others_take_the_nodes_that_a_host_refuses(void **state)
{
    (void)state;
    w.host[2].no_image = true;
    turn_comes_on(2);
    begin(GUESTS, false);
    ends(NULL);
    assert_int_equal(guests_on(0) + guests_on(1), GUESTS);
}

static void test_making_waits_on_after_a_restart(void **state)
{
    struct vi_id id = an_id(1000);
    char why[PROVISION_WHY];

    (void)state;
    assert_int_equal(provision_begin(w.host[0].core, w.now, &id, &w.env, "web", &with_disks, 1,
                                     GUESTS, true, &w.host[1].id, true, why, sizeof why),
                     0);
    waits_on(0, 100 * VI_SEC);
    const struct turn_request before = queue.wish;
    restart(0);
    waits_on(0, 100 * VI_SEC);
    assert_int_equal(queue.wish.attempt, before.attempt);
    assert_int_equal(queue.wish.nodes, GUESTS);
    assert_in_range(queue.wish.waited_s, 204, 206);

    turn_comes_on(2);
    ends(NULL);
    assert_int_equal(guests_on(1), 1); /* the head, where it was ordered */
    assert_int_equal(guests_on(2), GUESTS);
    assert_int_equal(disks(false), GUESTS + 1);
}

static void test_starting_waits_on_after_a_restart(void **state)
{
    (void)state;
    make_and_stop(ABROAD);
    order_begins(PROVISION_START, false);
    for (unsigned i = 0; i < 2; i++) {
        waits_on(1, 5 * VI_MIN);
        assert_int_equal(queue.wish.kind, TURN_WISH_START);
        assert_int_equal(queue.wish.at.n, 1);
        assert_int_equal(turn_place_nodes_on(&queue.wish.at, &w.host[ABROAD].id), GUESTS);
        assert_string_equal(queue.nodes_in, "away");
        restart(1);
    }

    turn_comes_on(ABROAD);
    ends(NULL);
    assert_int_equal(domains(true), GUESTS + 1);
}

static void test_a_cancel_ends_the_wish(void **state)
{
    (void)state;
    begin(GUESTS, false);
    waits_on(0, VI_MIN);
    assert_int_equal(provision_cancel(w.host[0].core, w.now, &last_job_of(0)->id), 0);
    ends("cancelled");

    make_and_stop(2);
    order_begins(PROVISION_START, false);
    waits_on(1, VI_MIN);
    assert_int_equal(provision_cancel(w.host[1].core, w.now, &last_job_of(1)->id), 0);
    ends("cancelled");
}

static void test_a_stop_or_a_removal_ends_a_waiting_start(void **state)
{
    (void)state;
    make_and_stop(2);
    for (enum provision_kind kind = PROVISION_STOP; kind <= PROVISION_REMOVE; kind++) {
        order_begins(PROVISION_START, false);
        waits_on(1, VI_MIN);
        order(kind, false);
        assert_int_equal(w.over_err, VI_ECANCELED);
        ends(NULL);
    }
    assert_int_equal(records(PROVISION_RECORD_GUEST), 0);
}

static void test_it_ends_with_its_environment(void **state)
{
    (void)state;
    begin(GUESTS, false);
    waits_on(0, VI_MIN);
    w.env_known = queue.has_run_time = false;
    ends("removed meanwhile");
}

static void test_it_goes_on_without_its_run_time(void **state)
{
    (void)state;
    begin(GUESTS, false);
    waits_on(0, VI_MIN);
    queue.has_run_time = false;
    ends(NULL);
    assert_int_equal(domains(true), GUESTS);
}

static uint32_t run_time_s;
static unsigned run_time_changes;

static void terms(void *arg, const struct vi_id *env, struct provision_terms *out)
{
    (void)arg, (void)env;
    out->run_time_s = run_time_s;
}

static int set_run_time(void *arg, const struct vi_id *env, uint32_t seconds, char *why, size_t cap)
{
    (void)arg, (void)env, (void)why, (void)cap;
    run_time_s = seconds;
    run_time_changes++;
    return 0;
}

static void test_a_start_that_never_fits_takes_its_run_time_back(void **state)
{
    (void)state;
    make_and_stop(ABROAD);
    struct provision *m = w.host[1].core;
    const struct vi_id job = an_id(3000);
    char why[PROVISION_WHY];

    m->cfg.hooks.terms = terms;
    m->cfg.hooks.set_run_time = set_run_time;
    run_time_s = 60;
    queue.verdict = (struct provision_verdict){{TURN_NEVER_FITS, .why = TURN_WHY_LIMITS},
                                               .why = "the limits are too low"};
    assert_int_equal(provision_order(m, w.now, &job, &w.env, "web", PROVISION_START, false, 0, NULL,
                                     why, sizeof why),
                     0);
    provision_order_run_time(m, &job, 3600);
    ends("too low");
    assert_int_equal(run_time_changes, 2);
    assert_int_equal(run_time_s, 60);
}

static void test_never_fits_counts_only_at_first(void **state)
{
    const struct provision_verdict never = {{TURN_NEVER_FITS, .why = TURN_WHY_TOO_MANY_CPUS},
                                            .why = "it needs too many CPUs"};

    (void)state;
    queue.verdict = never;
    begin(GUESTS, false);
    ends("too many CPUs");

    others_have_the_cpus();
    begin(GUESTS, false);
    waits_on(0, VI_MIN);
    queue.verdict = never;
    waits_on(0, VI_MIN);
}

static void test_it_waits_again_if_another_domain_refuses(void **state)
{
    (void)state;
    begin(GUESTS, true);
    waits_on(0, VI_MIN);
    uint64_t first = queue.wish.attempt;
    assert_false(queue.wish.was_refused);

    queue.away_refuses = true;
    turn_comes_on(ABROAD);
    waits_on(0, 2 * VI_MIN);
    assert_true(queue.wish.was_refused && queue.wish.attempt != first);

    turn_comes_on(1);
    ends(NULL);
    assert_true(guests_on(1) >= GUESTS);
}

/* The job that waits has no lock, and finds the nodes that were made meanwhile. */
static void test_only_a_chosen_host_needs_no_turn(void **state)
{
    struct vi_id id = an_id(1001), more = an_id(1002);
    char why[PROVISION_WHY];

    (void)state;
    begin(GUESTS, false);
    waits_on(0, VI_MIN);
    assert_int_equal(provision_begin(w.host[1].core, w.now, &id, &w.env, "web", &spec, 1, 1, false,
                                     &w.host[1].id, false, why, sizeof why),
                     0);
    assert_true(run_until_over(10 * VI_SEC) && !w.over_err);
    assert_int_equal(provision_begin(w.host[1].core, w.now, &more, &w.env, "web", &spec, 2, 1,
                                     false, NULL, false, why, sizeof why),
                     0);
    assert_false(run_until_over(VI_MIN));
    assert_string_equal(last_job_of(1)->phase, "waiting");
    assert_int_equal(domains(true), 1);

    turn_comes_on(2);
    assert_true(run_until_over(VI_MIN) && !w.over_err);
    ends(NULL);
    assert_int_equal(domains(true), GUESTS);
}

static unsigned count_jobs(const char *phase)
{
    unsigned n = 0;

    for (const struct provision_job *j = w.host[0].core->jobs; j; j = j->next)
        n += !phase || (j->phase == JOB_WAITING) == !strcmp(phase, "waiting");
    return n;
}

static int save_nothing(void *arg, enum provision_record kind, const struct vi_id *key,
                        const uint8_t *data, size_t len)
{
    (void)arg, (void)kind, (void)key, (void)data, (void)len;
    return 0;
}

static void test_hundreds_wait_and_few_work(void **state)
{
    struct provision *m = w.host[0].core;
    char name[PROVISION_NAME], why[PROVISION_WHY];

    (void)state;
    m->cfg.hooks.save = save_nothing;
    m->cfg.hooks.arbiters = NULL;
    for (unsigned i = 0; i < PROVISION_WAITING; i++) {
        struct vi_id id = an_id(3000 + i);

        snprintf(name, sizeof name, "job%u", i);
        assert_int_equal(provision_begin(m, w.now, &id, &id, name, &spec, 1, 1, false, NULL, true,
                                         why, sizeof why),
                         0);
        turn();
    }
    assert_int_equal(count_jobs("waiting"), PROVISION_WAITING);

    turn_comes_on(0);
    w.host[0].load_at = VI_NEVER; /* so they stay at work */
    run_for(5 * VI_SEC);
    assert_int_equal(count_jobs("other"), PROVISION_JOBS);

    for (unsigned i = 0; i < PROVISION_WAITING; i++) {
        struct vi_id id = an_id(3000 + i);

        (void)provision_cancel(m, w.now, &id);
        take_effects(&w.host[0]);
    }
    run_for(2 * VI_MIN);
    assert_int_equal(count_jobs(NULL), PROVISION_JOBS);
    assert_true(provision_deadline(m) == VI_NEVER);
}

static void test_hundreds_are_queued_and_one_more_is_refused(void **state)
{
    struct provision *m = w.host[0].core;
    char why[PROVISION_WHY] = "";

    (void)state;
    m->cfg.hooks.save = save_nothing;
    m->cfg.hooks.arbiters = NULL;
    for (unsigned i = 0; i <= PROVISION_JOBS + PROVISION_QUEUED; i++) {
        struct vi_id id = an_id(3000 + i);

        assert_int_equal(provision_order(m, w.now, &id, &id, "job", PROVISION_STOP, false, 0, NULL,
                                         why, sizeof why),
                         i < PROVISION_JOBS + PROVISION_QUEUED ? 0 : VI_EFULL);
        (void)provision_jobs_dequeue(m, w.now);
    }
    assert_non_null(strstr(why, "512 commands"));
    assert_int_equal(provision_jobs_at_work(m, false), PROVISION_JOBS);

    run_for(10 * VI_MIN);
    assert_int_equal(count_jobs(NULL), PROVISION_JOBS);
    assert_true(provision_deadline(m) == VI_NEVER);
}

#define IN_A_WORLD(f) cmocka_unit_test_setup_teardown(f, set_up, tear_down)

int main(void)
{
    const struct CMUnitTest tests[] = {
        IN_A_WORLD(test_a_new_verdict_is_heeded_at_once),
        IN_A_WORLD(test_it_waits_and_is_made_at_its_place),
        IN_A_WORLD(test_others_take_the_nodes_that_a_host_refuses),
        IN_A_WORLD(test_a_place_is_given_back_if_its_host_refuses),
        IN_A_WORLD(test_making_waits_on_after_a_restart),
        IN_A_WORLD(test_starting_waits_on_after_a_restart),
        IN_A_WORLD(test_a_cancel_ends_the_wish),
        IN_A_WORLD(test_a_stop_or_a_removal_ends_a_waiting_start),
        IN_A_WORLD(test_it_ends_with_its_environment),
        IN_A_WORLD(test_it_goes_on_without_its_run_time),
        IN_A_WORLD(test_a_start_that_never_fits_takes_its_run_time_back),
        IN_A_WORLD(test_never_fits_counts_only_at_first),
        IN_A_WORLD(test_it_waits_again_if_another_domain_refuses),
        IN_A_WORLD(test_only_a_chosen_host_needs_no_turn),
        IN_A_WORLD(test_hundreds_are_queued_and_one_more_is_refused),
        IN_A_WORLD(test_hundreds_wait_and_few_work)};
    return cmocka_run_group_tests(tests, NULL, NULL);
}
