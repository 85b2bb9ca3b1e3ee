/* The provisioning core in a world of its own (world.h). A fault at every named point and at
 * every message, of every kind; at any time no guest is anywhere twice, and in the end an
 * environment is there whole or not at all. */
#include "tests/unit/peer/daemon/provision/world.h"

#include "tests/sim/engine/tools.h"

static void test_whole_life(void **state)
{
    unsigned here[HOSTS] = {0};
    (void)state;
    world_new();
    begin(GUESTS, true);
    assert_true(run_until_over(120 * VI_SEC));
    assert_int_equal(w.over_err, 0);
    assert_int_equal(domains(true), GUESTS + 1);
    for (unsigned a = 0; a < HOSTS; a++)
        for (unsigned i = 0; i < 64; i++)
            here[a] += w.host[a].domain[i].used;
    for (unsigned a = 0; a < HOSTS; a++)
        assert_in_range(here[a], 1, 2); /* the least utilised each time */
    order(PROVISION_REMOVE, false);
    assert_int_equal(w.over_err, VI_ESTATE); /* they run */
    assert_non_null(strstr(w.over_text, "web-1"));
    assert_non_null(strstr(w.over_text, "--force, or violin env stop first"));
    assert_int_equal(domains(true), GUESTS + 1);
    order(PROVISION_STOP, false);
    assert_int_equal(w.over_err, 0);
    assert_int_equal(domains(false), 0);
    assert_int_equal(records(PROVISION_RECORD_GUEST), GUESTS + 1);
    order(PROVISION_START, false);
    assert_int_equal(w.over_err, 0);
    assert_int_equal(domains(true), GUESTS + 1);
    w.host[2].ignores_shutdown = true;
    order(PROVISION_STOP, false);
    assert_int_equal(w.over_err, VI_ETIMEDOUT);
    order(PROVISION_STOP, true);
    assert_int_equal(w.over_err, 0);
    assert_int_equal(domains(false), 0);
    order(PROVISION_START, false);
    order(PROVISION_REMOVE, true);
    assert_int_equal(w.over_err, 0);
    assert_int_equal(domains(false), 0);
    run_for(2 * VI_SEC);
    assert_int_equal(records(PROVISION_RECORD_GUEST) + records(PROVISION_RECORD_JOB), 0);
    nothing_promised();
    world_free();
}

static void test_hosts_without_the_image(void **state)
{
    (void)state;
    world_new();
    w.host[0].no_image = w.host[2].no_image = true;
    begin(GUESTS, false);
    assert_true(run_until_over(120 * VI_SEC));
    assert_int_equal(w.over_err, 0);
    for (unsigned i = 0; i < 64; i++)
        assert_false(w.host[0].domain[i].used || w.host[2].domain[i].used);
    order(PROVISION_REMOVE, true);
    w.host[1].images_at =
        w.now + 400 * VI_SEC; /* longer than a lease holds, and than placing may take otherwise */
    begin(GUESTS, false);
    assert_true(run_until_over(600 * VI_SEC));
    assert_int_equal(w.over_err, 0);
    assert_int_equal(domains(true), GUESTS);
    order(PROVISION_REMOVE, true);
    for (unsigned a = 0; a < HOSTS; a++)
        w.host[a].no_image = true;
    begin(GUESTS, false);
    assert_true(run_until_over(120 * VI_SEC));
    assert_int_equal(w.over_err, VI_EREFUSED);
    assert_non_null(strstr(w.over_text, "as the test says"));
    assert_int_equal(domains(false), 0);
    run_for(70 * VI_SEC);
    nothing_promised();
    world_free();
}

/* A reboot starts what this host kept running, and only that. */
static void test_boot(void **state)
{
    (void)state;
    world_new();
    begin(8, false);
    assert_true(run_until_over(120 * VI_SEC));
    w.fault = F_REBOOT;
    strike(&w.host[3]);
    turn();
    assert_int_equal(domains(false), 6);
    run_for(30 * VI_SEC);
    assert_int_equal(domains(true), 8);
    order(PROVISION_STOP, false);
    strike(&w.host[3]);
    run_for(30 * VI_SEC);
    assert_int_equal(domains(false), 0);
    /* One that ended by itself isn't started by a peer's restart, only by a reboot. */
    order(PROVISION_START, false);
    memset(w.host[3].domain, 0, sizeof w.host[3].domain);
    w.fault = F_KILL;
    strike(&w.host[3]);
    run_for(30 * VI_SEC);
    assert_int_equal(domains(true), 6);
    w.fault = F_REBOOT;
    strike(&w.host[3]);
    run_for(30 * VI_SEC);
    assert_int_equal(domains(true), 8);
    world_free();
}

/* After a reboot, no guest is started before the other hosts have said that they don't have it. */
static void test_elsewhere(void **state)
{
    (void)state;
    world_new();
    begin(8, false);
    assert_true(run_until_over(120 * VI_SEC));
    w.fault = F_REBOOT;
    w.host[3].elsewhere = ELSEWHERE_UNKNOWN;
    strike(&w.host[3]);
    run_for(60 * VI_SEC);
    assert_int_equal(domains(false), 6);
    w.host[3].elsewhere = ELSEWHERE_NO;
    run_for(VI_SEC + 900 * VI_MSEC);
    assert_int_equal(domains(false), 8);
    w.host[3].elsewhere = ELSEWHERE_YES;
    strike(&w.host[3]);
    run_for(30 * VI_SEC);
    w.host[3].elsewhere = ELSEWHERE_NO; /* it has ended there: only an order starts it here */
    run_for(30 * VI_SEC);
    assert_int_equal(domains(false), 6);
    order(PROVISION_START, false);
    assert_int_equal(domains(true), 8);
    world_free();
}

static bool is_kept(const struct host *h, const struct vi_id *guest, struct hv_description *made)
{
    const struct kept_guest *g = keeper_kept(h->keeper, guest, ORIGIN_MADE);
    return g && guest_described(&g->is, made);
}

static void disown(struct host *h, const struct vi_id *guest)
{
    struct vi_id other = an_id(88);
    assert_int_equal(keeper_set_owner(h->keeper, w.now, guest, &other, 2), 0);
}

static struct vi_id a_guest_of(const struct host *h, struct hv_description *made)
{
    struct provision_guest_view v;
    unsigned pos = 0;
    assert_true(provision_guest_next(h->core, &pos, &v));
    assert_true(is_kept(h, &v.uuid, made));
    return v.uuid;
}

static const char *why_of(const struct host *h, const struct vi_id *guest)
{
    static struct provision_guest_view v;
    for (unsigned pos = 0; provision_guest_next(h->core, &pos, &v);)
        if (vi_id_equal(&v.uuid, guest))
            return v.why;
    return NULL;
}

static void handed_over(struct host *a, struct host *b, const struct hv_description *made)
{
    struct guest_record come = {
        .uuid = made->uuid, .origin = ORIGIN_MADE, .number = made->vifs[0].mac[5]};
    struct vi_id id;
    domain_of(a, &made->uuid)->used = false;
    b->domain[40] = (struct domain){true, true, made->uuid, 77};
    if (w.spec == &with_disks) {
        guest_disk_id(&made->uuid, 1, &id);
        disk_of(a, &id)->old = true;
        b->disk[40] = (struct own_disk){true, false, id};
        come.disks.sectors[1] = with_disks.sectors[1];
    }
    assert_int_equal(guest_describe(&come, made), 0);
    assert_int_equal(keeper_given(a->keeper, w.now, &made->uuid, NULL), 0);
    assert_int_equal(keeper_arrived(b->keeper, w.now, &come, true), 0);
}

/* After a reboot somebody restores a guest from a file: a domain that is there and paused. */
static void test_restored_by_others(void **state)
{
    struct host *h = &w.host[3];
    struct hv_description made;
    struct vi_id guest;
    (void)state;
    world_new();
    begin(8, false);
    assert_true(run_until_over(120 * VI_SEC));
    guest = a_guest_of(h, &made);
    w.fault = F_REBOOT;
    strike(h);
    turn();
    h->domain[50] = (struct domain){true, false, guest, 77};
    run_for(60 * VI_SEC);
    assert_int_equal(domains(true), 7);
    assert_false(h->domain[50].running);
    assert_non_null(strstr(why_of(h, &guest), "somebody else is restoring it"));
    h->domain[50].running = true;
    run_for(10 * VI_SEC);
    assert_string_equal(why_of(h, &guest), "");
    /* Ours is let run, also if the peer dies between making it and that. */
    strike(h);
    do
        turn();
    while (!domain_of(h, &guest));
    assert_false(domain_of(h, &guest)->running);
    w.fault = F_KILL;
    strike(h);
    run_for(30 * VI_SEC);
    assert_int_equal(domains(true), 8);
    world_free();
}

/* What keeps a guest follows its handover; one that is undecided, or was given away, isn't started
 * by a reboot. */
static void test_moved(void **state)
{
    struct hv_description made;
    struct host *a = &w.host[1], *b = &w.host[2];
    struct vi_id guest;
    (void)state;
    world_new();
    begin(4, false);
    assert_true(run_until_over(120 * VI_SEC));
    guest = a_guest_of(a, &made);
    w.fault = F_REBOOT;
    a->moving = guest;
    strike(a);
    run_for(60 * VI_SEC);
    assert_null(domain_of(a, &guest));
    assert_non_null(strstr(why_of(a, &guest), "isn't decided"));
    memset(&a->moving, 0, sizeof a->moving); /* decided: it stays here */
    run_for(30 * VI_SEC);
    assert_non_null(domain_of(a, &guest));
    assert_string_equal(why_of(a, &guest), "");
    handed_over(a, b, &made);
    strike(a);
    strike(b);
    run_for(60 * VI_SEC);
    assert_null(domain_of(a, &guest));
    assert_null(why_of(a, &guest));
    assert_non_null(domain_of(b, &guest));
    order(PROVISION_STOP, false);
    assert_int_equal(w.over_err, 0);
    assert_int_equal(domains(false), 0);
    order(PROVISION_START, false);
    assert_int_equal(domains(true), 4);
    /* It was given away, and the record was not forgotten when it should have been. */
    disown(b, &guest);
    strike(b);
    run_for(60 * VI_SEC);
    assert_null(domain_of(b, &guest));
    assert_null(why_of(b, &guest));
    a = &w.host[3]; /* away when the environment is removed: what it kept isn't started any more */
    guest = a_guest_of(a, &made);
    strike(a);
    w.env_known = false;
    run_for(60 * VI_SEC);
    assert_null(domain_of(a, &guest));
    assert_null(why_of(a, &guest));
    world_free();
}

/* Its host gives a guest away before the job has heard that it runs: it isn't made there once more.
 */
static void test_moved_before_the_job_knows(void **state)
{
    struct hv_description made;
    (void)state;
    world_new();
    begin(4, false);
    while (domains(true) == 0)
        turn(); /* committed, and the first are started */
    w.fault = F_KILL;
    strike(&w.host[0]);
    w.host[0].back = w.now + 60 * VI_SEC;
    run_for(30 * VI_SEC);
    assert_int_equal(w.over, 0);
    a_guest_of(&w.host[1], &made);
    disown(&w.host[1], &made.uuid);
    handed_over(&w.host[1], &w.host[2], &made);
    assert_true(run_until_over(120 * VI_SEC)); /* never_twice() looks on */
    assert_int_equal(w.over_err, 0);
    assert_int_equal(domains(true), 4);
    world_free();
}

/* A guest that moves on before its host is told is stopped on its new host. */
static void test_moved_before_it_is_told(void **state)
{
    struct hv_description made;
    (void)state;
    world_new();
    begin(4, false);
    assert_true(run_until_over(120 * VI_SEC));
    w.host[2].moving = a_guest_of(&w.host[2], &made);
    order_begins(PROVISION_STOP, false);
    run_for(2 * VI_SEC);
    disown(&w.host[2], &made.uuid);
    handed_over(&w.host[2], &w.host[3], &made);
    assert_true(run_until_over(300 * VI_SEC));
    assert_int_equal(w.over_err, 0);
    assert_int_equal(domains(false), 0);
    order(PROVISION_REMOVE, true);
    assert_int_equal(w.over_err, 0);
    assert_int_equal(domains(false), 0);
    world_free();
}

/* A new world has four guests. Host 2 has given one away, which no host has taken yet. */
static void give_one_away(struct hv_description *made)
{
    world_new();
    begin(4, false);
    assert_true(run_until_over(120 * VI_SEC));

    w.host[2].moving = a_guest_of(&w.host[2], made);
    disown(&w.host[2], &made->uuid);
    assert_int_equal(keeper_given(w.host[2].keeper, w.now, &made->uuid, NULL), 0);
}

static void test_a_look_waits_for_a_guest_between_two_hosts(void **state)
{
    (void)state;
    for (int arrives = 0; arrives <= 1; arrives++) {
        struct hv_description made;
        struct vi_id job = an_id(3000);
        char why[PROVISION_WHY] = "";

        give_one_away(&made);
        assert_int_equal(provision_order(w.host[1].core, w.now, &job, &w.env, "web", PROVISION_LOOK,
                                         false, 0, w.spec, why, sizeof why),
                         0);
        assert_false(run_until_over(10 * VI_SEC));

        if (arrives)
            handed_over(&w.host[2], &w.host[3], &made);
        assert_true(run_until_over(60 * VI_SEC));
        assert_int_equal(w.over_err, arrives ? 0 : VI_ESTATE);
        world_free();
    }
}

static void test_between_two_hosts(void **state)
{
    struct hv_description made;
    (void)state;
    give_one_away(&made);
    order_begins(PROVISION_STOP, false);
    assert_false(run_until_over(10 * VI_SEC));

    handed_over(&w.host[2], &w.host[3], &made);
    assert_true(run_until_over(60 * VI_SEC));
    assert_int_equal(w.over_err, 0);
    assert_int_equal(domains(false), 0);
    world_free();
}

static void test_a_stop_waits_for_standbys(void **state)
{
    (void)state;
    for (int for_good = 0; for_good <= 1; for_good++) {
        world_new();
        begin(4, false);
        assert_true(run_until_over(120 * VI_SEC));

        w.host[2].unconfirmed_until = for_good ? VI_NEVER : w.now + 10 * VI_SEC;
        order_begins(PROVISION_STOP, false);
        assert_false(run_until_over(9 * VI_SEC));
        assert_true(run_until_over(20 * VI_SEC));
        assert_int_equal(w.over_err, 0);
        assert_int_equal(strstr(w.over_text, "a failover may start it") != NULL, for_good);
        world_free();
    }
}

/* The host that gives the order is cut off for a while, and hasn't heard of one guest's host. */
static void test_a_stop_finds_all_when_the_link_is_back(void **state)
{
    (void)state;
    for (vi_time cut = 0; cut <= 6 * VI_SEC; cut += 250 * VI_MSEC) {
        world_new();
        begin(HOSTS, false);
        assert_true(run_until_over(120 * VI_SEC));
        assert_true(w.host[HOSTS - 1].domain[0].used);

        w.last_is_other = true;
        w.host[0].cut_until = w.now + cut;
        order(PROVISION_STOP, false);
        assert_int_equal(w.over_err, 0);
        assert_int_equal(domains(false), 0);
        world_free();
    }
}

/* A guest that has left, and that no other host lists, isn't taken for stopped. */
static void test_moved_to_nowhere(void **state)
{
    struct hv_description made;
    (void)state;
    world_new();
    begin(4, false);
    assert_true(run_until_over(120 * VI_SEC));

    w.host[2].moving = a_guest_of(&w.host[2], &made);
    order_begins(PROVISION_STOP, false);
    run_for(2 * VI_SEC);
    disown(&w.host[2], &made.uuid);
    w.host[2].moving = (struct vi_id){0};
    assert_true(run_until_over(300 * VI_SEC));
    assert_int_equal(w.over_err, VI_EAGAIN);
    world_free();
}

/* Writable disks are made with their guests, go with them, and are never made anew under a guest
 * that is kept. */
static void test_disks(void **state)
{
    struct provision_job_view v;
    struct vi_id job = an_id(1000);
    bool copying = false;
    (void)state;
    world_new();
    w.spec = &with_disks;
    begin(GUESTS, true);
    while (w.over == 0) {
        turn();
        assert_true(provision_find_job(w.host[0].core, &job, &v));
        for (unsigned i = 0; i < v.n; i++)
            copying |= !strcmp(v.item[i].state, "copying disks") && !strcmp(v.item[i].why, "41 %");
    }
    assert_int_equal(w.over_err, 0);
    assert_true(copying);
    assert_int_equal(disks(false), GUESTS + 1);
    w.fault = F_REBOOT;
    strike(&w.host[3]);
    run_for(30 * VI_SEC);
    assert_int_equal(domains(true), GUESTS + 1);
    order(PROVISION_STOP, false);
    assert_int_equal(disks(false), GUESTS + 1);
    for (unsigned i = 0; i < 64; i++) /* lost, by somebody's hand */
        w.host[3].disk[i].used = false;
    order(PROVISION_START, false);
    assert_int_equal(w.over_err, VI_ETIMEDOUT);
    assert_true(domains(true) < GUESTS + 1 && domains(true) == disks(false));
    order(PROVISION_REMOVE, true);
    assert_int_equal(w.over_err, 0);
    assert_int_equal(disks(false) + domains(false) + records(PROVISION_RECORD_GUEST), 0);
    nothing_promised();
    world_free();
}

/* Hosts without room for the disks are passed over; where none has it, nothing is left. */
static void test_room_for_disks(void **state)
{
    (void)state;
    world_new();
    w.spec = &with_disks;
    w.host[1].room = 0;
    begin(GUESTS, false);
    assert_true(run_until_over(120 * VI_SEC));
    assert_int_equal(w.over_err, VI_EREFUSED); /* making a disk fails: then all of it does */
    assert_non_null(strstr(w.over_text, "as the test says"));
    run_for(10 * VI_SEC);
    assert_int_equal(disks(false) + domains(false) + records(PROVISION_RECORD_GUEST), 0);
    nothing_promised();
    world_free();
}

/* Nobody has so much: how much is wanted, and how much there is. */
static void test_no_memory(void **state)
{
    static const struct provision_spec large = {
        .vcpus = 1, .kb = 4096 * 1024, .max_kb = 4096 * 1024, .weight = 256, .kernel = {1}};
    (void)state;
    world_new();
    w.spec = &large;
    begin(1, false);
    assert_true(run_until_over(120 * VI_SEC));
    assert_int_equal(w.over_err, VI_EREFUSED);
    assert_non_null(
        strstr(w.over_text, "it needs 4096 MiB, the most that one has left is 1024 MiB"));
    nothing_promised();
    world_free();
}

/* Those promised count once: of two that are checked together, for one. */
static void test_promised_disks(void **state)
{
    struct vi_id job = an_id(1000), other = an_id(500);
    struct hv_description d;
    uint64_t sum = 0;
    (void)state;
    world_new();
    w.spec = &with_disks;
    w.own_arbiters = true;
    begin(8, false);
    for (unsigned i = 0; i < 4; i++)
        turn();
    for (unsigned n = 1; n <= 8; n++) {
        assert_int_equal(provision_describe(&with_disks, &job, &w.env, "web", n, &d), 0);
        for (unsigned h = 0; h < HOSTS; h++)
            if (provision_disks_promised(w.host[h].core, &d.uuid) <
                provision_disks_promised(w.host[h].core, &other))
                sum += with_disks.sectors[1];
    }
    assert_int_equal(sum, 8 * with_disks.sectors[1]);
    assert_true(run_until_over(120 * VI_SEC));
    for (unsigned h = 0; h < HOSTS; h++)
        assert_int_equal(provision_disks_promised(w.host[h].core, &other), 0);
    world_free();
}

static int plug(struct host *h, const struct vi_id *guest, enum guest_plug_kind kind,
                const struct vi_id *disk)
{
    const struct guest_change c = {GUEST_PLUG, .plug = {kind, *disk, "xvdd"}};

    return keeper_change(h->keeper, keeper_find(h->keeper, guest), &c);
}

/* Its old copies are told of where it was; what an operator attaches and takes away is remembered,
 * and not removed. */
static void test_disks_move_and_change(void **state)
{
    struct hv_description made, now;
    struct host *a = &w.host[1], *b = &w.host[2];
    struct vi_id guest, own, data = an_id(700);
    uint64_t print;
    (void)state;
    world_new();
    w.spec = &with_disks;
    begin(4, false);
    assert_true(run_until_over(120 * VI_SEC));
    guest = a_guest_of(a, &made);
    assert_int_equal(made.n_disks, 2);
    assert_int_equal(plug(a, &guest, PLUG_ATTACH, &data), 0);
    assert_int_equal(plug(a, &guest, PLUG_ATTACH, &data), 0);
    assert_true(is_kept(a, &guest, &now) && now.n_disks == 3 &&
                vi_id_equal(&now.disks[2].id, &data));
    print = provision_spec_hash(&made, &(struct guest_disks){.sectors = {0, 2048}});
    assert_true(provision_spec_hash(&now, &(struct guest_disks){.sectors = {0, 2048}}) == print);
    assert_true(provision_spec_hash(&now, &(struct guest_disks){.sectors = {0, 4096}}) != print);
    assert_int_equal(plug(a, &guest, PLUG_DETACH, &data), 0);
    assert_true(is_kept(a, &guest, &now) && now.n_disks == 2);
    handed_over(a, b, &made);
    disown(a, &guest);
    run_for(10 * VI_SEC);
    assert_int_equal(a->left, 1);
    assert_int_equal(disks(true), 1);
    w.fault = F_REBOOT;
    strike(b);
    run_for(30 * VI_SEC);
    assert_int_equal(domains(true), 4);
    guest_disk_id(&guest, 1, &own);
    assert_int_equal(plug(b, &guest, PLUG_DETACH, &own), 0);
    order(PROVISION_REMOVE, true);
    assert_int_equal(w.over_err, 0);
    assert_int_equal(disks(false), 1); /* the operator's now */
    assert_int_equal(disks(true), 1);
    world_free();
}

/* How many points, or messages, there are when nothing happens. */
static unsigned count(bool message)
{
    unsigned n;
    world_new();
    w.spec = &with_disks;
    w.at_message = message;
    begin(GUESTS, true);
    assert_true(run_until_over(120 * VI_SEC));
    n = message ? w.messages : w.points;
    world_free();
    return n;
}

static void one_fault(bool message, unsigned at, enum fault kind, int victim)
{
    unsigned all = 0;
    world_new();
    w.spec = at & 1 || !message ? &with_disks : &spec;
    w.at_message = message;
    w.target = at;
    w.fault = kind;
    w.victim = victim;
    begin(GUESTS, true);
    run_for(900 * VI_SEC);
    all = domains(true);
    if ((all != 0 && all != GUESTS + 1) || domains(false) != all || records(PROVISION_RECORD_JOB) ||
        records(PROVISION_RECORD_GUEST) != all || (w.spec == &with_disks && disks(false) != all))
        fail_msg(
            "%s at %s %u (host %d): %u run, %u there, %u disks, %u guests and %u jobs written: %s",
            fault_names[kind], message ? "message" : "point", at, victim, all, domains(false),
            disks(false), records(PROVISION_RECORD_GUEST), records(PROVISION_RECORD_JOB),
            w.over_text);
    nothing_promised();
    world_free();
}

static void every_fault(bool message)
{
    unsigned n = count(message), runs = 0;
    assert_true(n > 10);
    for (unsigned at = 1; at <= n; at++)
        for (int kind = F_KILL; kind < F_KINDS; kind++)
            for (int victim = -1; victim < 2; victim++)
                if (in_sample()) {
                    one_fault(message, at, (enum fault)kind, victim);
                    runs++;
                }
    print_message("%u runs\n", runs);
}

static void test_a_fault_at_every_point(void **state)
{
    every_fault(*state != NULL);
}

static void test_a_fault_at_every_message(void **state)
{
    every_fault(*state == NULL);
}

/* While it is made, a REMOVE takes it back; nobody's guest stays. */
static void test_removed_while_made(void **state)
{
    (void)state;
    for (unsigned steps = 1; steps < 120; steps += 3) {
        struct vi_id job = an_id(3000);
        char why[PROVISION_WHY] = "";
        world_new();
        w.spec = &with_disks;
        begin(GUESTS, true);
        for (unsigned i = 0; i < steps; i++)
            turn();
        assert_int_equal(provision_order(w.host[0].core, w.now, &job, &w.env, "web",
                                         PROVISION_REMOVE, true, 0, NULL, why, sizeof why),
                         0);
        run_for(20 * VI_SEC);
        assert_int_equal(provision_order(w.host[0].core, w.now, &job, &w.env, "web",
                                         PROVISION_REMOVE, true, 0, NULL, why, sizeof why),
                         0);
        run_for(300 * VI_SEC);
        assert_int_equal(domains(false) + disks(false), 0);
        assert_int_equal(records(PROVISION_RECORD_GUEST) + records(PROVISION_RECORD_JOB), 0);
        nothing_promised();
        world_free();
    }
}

/* A host that was named for the head has that much less room for the others. */
static void test_a_named_head_counts(void **state)
{
    struct vi_id job = an_id(3000);
    char why[PROVISION_WHY] = "";
    (void)state;
    world_new();
    assert_int_equal(provision_begin(w.host[0].core, w.now, &job, &w.env, "web", w.spec, 1,
                                     HOSTS - 1, true, &w.host[1].id, true, why, sizeof why),
                     0);
    assert_true(run_until_over(120 * VI_SEC));
    for (unsigned a = 0; a < HOSTS; a++) {
        unsigned here = 0;
        for (unsigned i = 0; i < 64; i++)
            here += w.host[a].domain[i].used;
        assert_int_equal(here, 1);
    }
    world_free();
}

/* What is being made gives way to the order to remove it; a second such order is one too many. */
static void test_removed_once_at_a_time(void **state)
{
    static const int result[] = {0, VI_EEXIST};
    char why[PROVISION_WHY] = "";
    (void)state;
    world_new();
    begin(GUESTS, false);
    run_for(VI_SEC);
    for (unsigned i = 0; i < 2; i++) {
        struct vi_id job = an_id(3000 + i);
        assert_int_equal(provision_order(w.host[0].core, w.now, &job, &w.env, "web",
                                         PROVISION_REMOVE, true, 0, NULL, why, sizeof why),
                         result[i]);
    }
    run_for(60 * VI_SEC);
    assert_int_equal(domains(false), 0);
    world_free();
}

static void test_a_busy_agent_is_asked_again(void **state)
{
    (void)state;
    for (int for_good = 0; for_good <= 1; for_good++) {
        world_new();
        w.host[1].busy_until = for_good ? VI_NEVER : w.now + 20 * VI_SEC;
        begin(GUESTS, false);
        assert_true(run_until_over(200 * VI_SEC));
        assert_int_equal(w.over_err, for_good ? VI_EREFUSED : 0);
        assert_int_equal(domains(true), for_good ? 0 : GUESTS);
        world_free();
    }
}

static void test_a_new_host_is_awaited(void **state)
{
    (void)state;
    for (int for_good = 0; for_good <= 1; for_good++) {
        world_new();
        w.host[1].load_at = for_good ? VI_NEVER : w.now + 5 * VI_SEC;
        begin(GUESTS, false);
        assert_true(run_until_over(120 * VI_SEC));
        assert_int_equal(w.over_err, 0);
        assert_int_equal(w.host[1].domain[0].used, !for_good);
        world_free();
    }
}

static void test_a_restore_hides_no_snapshots(void **state)
{
    struct vi_id shrink = an_id(3000);
    char why[PROVISION_WHY] = "";
    (void)state;
    world_new();
    begin(4, false);
    assert_true(run_until_over(120 * VI_SEC));
    order(PROVISION_STOP, false);

    w.has_snapshots = w.is_restoring = true;
    assert_int_equal(provision_order(w.host[1].core, w.now, &shrink, &w.env, "web",
                                     PROVISION_REMOVE, false, 2, NULL, why, sizeof why),
                     0);
    assert_true(run_until_over(300 * VI_SEC));
    assert_non_null(strstr(w.over_text, "have snapshots"));

    order(PROVISION_REMOVE, true);
    assert_string_equal(w.over_text, "a guest is being restored");
    world_free();
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(test_whole_life),
        cmocka_unit_test(test_hosts_without_the_image),
        cmocka_unit_test(test_a_busy_agent_is_asked_again),
        cmocka_unit_test(test_a_new_host_is_awaited),
        cmocka_unit_test(test_boot),
        cmocka_unit_test(test_a_restore_hides_no_snapshots),
        cmocka_unit_test(test_elsewhere),
        cmocka_unit_test(test_restored_by_others),
        cmocka_unit_test(test_a_stop_finds_all_when_the_link_is_back),
        cmocka_unit_test(test_moved),
        cmocka_unit_test(test_moved_before_the_job_knows),
        cmocka_unit_test(test_moved_before_it_is_told),
        cmocka_unit_test(test_moved_to_nowhere),
        cmocka_unit_test(test_between_two_hosts),
        cmocka_unit_test(test_a_look_waits_for_a_guest_between_two_hosts),
        cmocka_unit_test(test_a_stop_waits_for_standbys),
        cmocka_unit_test(test_disks),
        cmocka_unit_test(test_room_for_disks),
        cmocka_unit_test(test_no_memory),
        cmocka_unit_test(test_promised_disks),
        cmocka_unit_test(test_disks_move_and_change),
        cmocka_unit_test(test_removed_while_made),
        cmocka_unit_test(test_removed_once_at_a_time),
        cmocka_unit_test(test_a_named_head_counts),
        cmocka_unit_test(test_a_fault_at_every_point),
        cmocka_unit_test(test_a_fault_at_every_message),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
