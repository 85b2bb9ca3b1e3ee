/* A job makes its nodes in another domain if the home lacks the CPUs, and at home if that fails. */
#include "tests/unit/peer/daemon/provision/world.h"

#include "peer/daemon/provision/core_internal.h"
#include "tests/sim/engine/tools.h"

#define AT_HOME 2 /* hosts */

static struct away {
    double claimed_pct[2]; /* of each host at home, and abroad; the summary of `away` says 0 */
    bool refuses;
    bool revokes;   /* the second host at home */
    unsigned noted; /* how often the nodes were said to be made there */
} away;

static int hosts_of_domain(void *arg, const struct provision_search *s,
                           struct place_host out[PROVISION_HOSTS], char why[PROVISION_WHY])
{
    bool abroad = s->domain[0];
    int n = 0;

    (void)arg;
    snprintf(why, PROVISION_WHY, "as the test says");
    for (const struct host *h = w.host; h < w.host + HOSTS; h++)
        if ((h->index >= AT_HOME) == abroad)
            out[n++] = (struct place_host){.id = h->id,
                                           .load = {.total_kb = 1 << 20,
                                                    .free_kb = free_kb(h),
                                                    .capacity_pct = 400,
                                                    .demand_pct = away.claimed_pct[abroad]}};
    return abroad && away.refuses ? VI_EREFUSED : n;
}

static unsigned other_domains(void *arg, const struct vi_id *env,
                              struct provision_domain out[PROVISION_DOMAINS])
{
    (void)arg, (void)env;
    out[0] = (struct provision_domain){"away", {1 << 20, .capacity_pct = 800}};
    return 1;
}

static bool is_abroad(void *arg, const struct vi_id *host, char domain[PROVISION_DOMAIN])
{
    (void)arg;
    for (const struct host *h = w.host + AT_HOME; h < w.host + HOSTS; h++)
        if (vi_id_equal(&h->id, host))
            return snprintf(domain, PROVISION_DOMAIN, "away") > 0;
    return false;
}

static void made_abroad(void *arg, const struct vi_id *job, const struct vi_id *env,
                        const char *domain, unsigned vcpus)
{
    assert_true(vcpus > 0);
    (void)arg, (void)job, (void)env;
    assert_string_equal(domain, "away");
    away.noted++;
}

static bool is_revoked(void *arg, const struct vi_id *host)
{
    (void)arg;
    return away.revokes && vi_id_equal(host, &w.host[1].id);
}

static void add_domain(struct provision_hooks *h)
{
    h->candidates = hosts_of_domain;
    h->domains = other_domains;
    h->is_abroad = is_abroad;
    h->made_abroad = made_abroad;
    h->is_revoked = is_revoked;
}

static void two_domains(double claimed_at_home_pct)
{
    change_hooks = add_domain;
    world_new();
    w.spec = &with_disks;
    away = (struct away){.claimed_pct = {claimed_at_home_pct}};
}

static unsigned running_abroad(void)
{
    unsigned n = 0;

    for (const struct host *h = w.host + AT_HOME; h < w.host + HOSTS; h++)
        for (unsigned i = 0; i < 64; i++)
            n += h->domain[i].used && h->domain[i].running;
    return n;
}

static const struct provision_job_view *job(unsigned id)
{
    static struct provision_job_view v;
    struct vi_id its = an_id(id);

    assert_true(provision_find_job(w.host[0].core, &its, &v));
    return &v;
}

/* Returns where the job says that it has made them. */
static const struct provision_site *make_all(unsigned abroad)
{
    begin(GUESTS, true);
    assert_true(run_until_over(300 * VI_SEC));
    assert_int_equal(w.over_err, 0);
    assert_int_equal(domains(true), GUESTS + 1);
    assert_int_equal(domains(false), GUESTS + 1);
    assert_int_equal(disks(false), GUESTS + 1);
    assert_int_equal(running_abroad(), abroad);
    assert_int_equal(away.noted, abroad > 0);
    return &job(1000)->site;
}

static void test_the_home_has_the_cpus(void **state)
{
    (void)state;
    two_domains(0);
    assert_int_equal(make_all(0)->kind, SITE_HOME);
    world_free();
}

static void test_a_host_at_home_is_awaited_until_it_is_revoked(void **state)
{
    (void)state;
    two_domains(0);
    begin(GUESTS, true);
    while (!job(1000)->committed)
        run_for(10 * VI_MSEC);
    w.host[1].cut_until = VI_NEVER;
    assert_false(run_until_over(600 * VI_SEC));

    away.revokes = true;
    assert_true(run_until_over(60 * VI_SEC));
    assert_int_equal(w.over_err, VI_ESTATE);
    assert_non_null(strstr(w.over_text, "its host was revoked"));
    world_free();
}

static void test_the_head_stays(void **state)
{
    (void)state;
    two_domains(400);
    const struct provision_site *site = make_all(GUESTS);
    assert_int_equal(site->kind, SITE_ROOMIER);
    assert_string_equal(site->domain, "away");
    assert_int_equal(w.host[0].next_domid + w.host[1].next_domid, 3); /* only the head was here */
    world_free();
}

static void test_each_failure_abroad(void **state)
{
    (void)state;
    for (unsigned failure = 0; failure < 5; failure++) {
        two_domains(400);
        away.refuses = failure == 0;
        away.claimed_pct[1] = failure == 1 ? 800 : 0; /* its summary was old */
        for (struct host *h = w.host + AT_HOME; h < w.host + HOSTS; h++) {
            h->no_image = failure == 2;
            h->cut_until = failure == 3 ? VI_NEVER : 0;
        }
        w.host[AT_HOME].create_until = failure == 4 ? VI_NEVER : 0;

        const struct provision_site *site = make_all(0);
        assert_string_equal(site->refuser, "away");
        assert_true(site->refusal[0] && !site->domain[0]);
        run_for(PROVISION_TERM);
        nothing_promised();
        world_free();
    }
}

static void grow(unsigned id, unsigned guests)
{
    struct vi_id its = an_id(id), none = {0};
    char why[PROVISION_WHY];

    assert_int_equal(provision_resize(w.host[0].core, w.now, &its, &w.env, "web", w.spec, guests,
                                      false, &none, why, sizeof why),
                     0);
    assert_true(run_until_over(300 * VI_SEC));
    assert_int_equal(w.over_err, 0);
}

static void test_new_nodes_join_the_others(void **state)
{
    (void)state;
    two_domains(400);
    (void)make_all(GUESTS);
    away.claimed_pct[0] = 0;
    grow(1001, GUESTS + 1);
    assert_int_equal(running_abroad(), GUESTS + 1);
    assert_int_equal(job(1001)->site.kind, SITE_JOINED);
    assert_int_equal(away.noted, 1);

    away.refuses = true;
    grow(1002, GUESTS + 2);
    assert_int_equal(running_abroad(), GUESTS + 1);
    assert_int_equal(domains(true), GUESTS + 3);
    world_free();

    two_domains(0);
    (void)make_all(0);
    away.claimed_pct[0] = 400;
    grow(1001, GUESTS + 2);
    assert_int_equal(running_abroad(), 0);
    world_free();
}

static void test_a_cancel_ends_it_everywhere(void **state)
{
    (void)state;
    for (unsigned steps = 1; steps < 150; steps += 4) {
        struct vi_id id = an_id(1000);

        two_domains(400);
        w.host[AT_HOME].create_until = VI_NEVER;
        begin(GUESTS, true);
        run_for(steps * STEP);
        bool is_cancelled = !provision_cancel(w.host[0].core, w.now, &id);
        run_for(60 * VI_SEC);
        assert_int_equal(domains(false), is_cancelled ? 0 : GUESTS + 1);
        assert_int_equal(disks(false), domains(false));
        world_free();
    }
}

static void test_the_home_is_at_fault(void **state)
{
    (void)state;
    two_domains(400);
    begin(GUESTS, false);
    w.host[0].disk_until = w.now + 10 * VI_SEC; /* it can't write its plan down */
    assert_true(run_until_over(300 * VI_SEC));
    assert_int_not_equal(w.over_err, 0);
    assert_string_equal(job(1000)->site.refuser, "");
    world_free();
}

/* Only a guest that is lost abroad after the commit is missing, and then the job says so. */
static void one_fault(unsigned at, enum fault kind, int victim)
{
    two_domains(400);
    w.target = at;
    w.fault = kind;
    w.victim = victim;
    begin(GUESTS, true);
    run_for(600 * VI_SEC);

    unsigned all = domains(true);
    bool is_whole = all == 0 || all == GUESTS + 1 || strstr(w.over_text, "in another domain");
    if (!is_whole || domains(false) != all || disks(false) != all ||
        records(PROVISION_RECORD_JOB) || records(PROVISION_RECORD_GUEST) != all)
        fail_msg("%s at point %u (host %d): %u run, %u there: %s", fault_names[kind], at, victim,
                 all, domains(false), w.over_text);
    nothing_promised();
    world_free();
}

static void test_a_fault_at_every_point(void **state)
{
    (void)state;
    two_domains(400);
    (void)make_all(GUESTS);
    unsigned points = w.points;
    world_free();

    for (unsigned at = 1; at <= points; at++)
        for (int kind = F_KILL; kind < F_KINDS; kind++)
            for (int victim = 0; victim <= AT_HOME; victim += AT_HOME)
                if (in_sample())
                    one_fault(at, (enum fault)kind, victim);
}

/* ---- what a host makes for another domain ---- */

static void spoil(struct hv_description *d, unsigned how)
{
    switch (how) {
    case 0: d->uuid.b[0] ^= 1; break;
    case 1: strcpy(d->name, "mail"); break;
    case 2: d->n_vifs = 2; break;
    case 3: d->vifs[0].mac[5]++; break;
    case 4: d->disks[0].kind = HV_DISK_SHARED; break;
    case 5: d->type = HV_PV; break;
    case 6: strcat(d->options, "usb=1\n"); break;
    default: strcat(d->options, GUEST_SOURCE "1x\n"); break;
    }
}

static void test_only_plain_nodes(void **state)
{
    const struct provision_spec pc = {1,
                                      1 << 16,
                                      1 << 16,
                                      256,
                                      .hvm = true,
                                      .no_kernel = true,
                                      .uefi = true,
                                      .disc = true,
                                      .n_disks = 2,
                                      .disk = {[1] = {3}},
                                      .sectors = {2048},
                                      .crash_ends = true,
                                      .source = 7,
                                      .cluster = true};
    const struct provision_spec *const specs[] = {&spec, &pc, &with_disks};
    struct provision_question q = {.job = an_id(1), .env = an_id(2), .number = 3};
    struct hv_description d;
    (void)state;

    for (unsigned i = 0; i < 3; i++) {
        assert_int_equal(provision_describe(specs[i], &q.job, &q.env, "web", q.number, &d), 0);
        assert_true(provision_is_node(&d, &q, "web"));
    }
    for (unsigned how = 0; how < 8; how++) {
        struct hv_description other = d;
        spoil(&other, how);
        assert_false(provision_is_node(&other, &q, "web"));
    }

    q.number = 0;
    assert_int_equal(provision_describe(&spec, &q.job, &q.env, "web", 0, &d), 0);
    assert_false(provision_is_node(&d, &q, "web"));
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(test_the_home_has_the_cpus),
        cmocka_unit_test(test_a_host_at_home_is_awaited_until_it_is_revoked),
        cmocka_unit_test(test_the_head_stays),
        cmocka_unit_test(test_each_failure_abroad),
        cmocka_unit_test(test_new_nodes_join_the_others),
        cmocka_unit_test(test_a_cancel_ends_it_everywhere),
        cmocka_unit_test(test_the_home_is_at_fault),
        cmocka_unit_test(test_a_fault_at_every_point),
        cmocka_unit_test(test_only_plain_nodes)};
    return cmocka_run_group_tests(tests, NULL, NULL);
}
