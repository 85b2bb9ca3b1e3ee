/* Who sleeps and who is woken, in a domain whose loads the test sets (tests/sim/sleep/fleet.h). */
#include <string.h>

#include "peer/base/err.h"
#include "tests/sim/sleep/fleet.h"
#include "tests/unit/unit.h"

#define HOSTS 10
#define GIB   (UINT64_C(1) << 20)

static struct fleet *d;
static struct sleep_room used[HOSTS];
static bool drains[HOSTS];

static bool load(void *arg, unsigned reader, unsigned of, struct policy_load *out)
{
    struct sleep_room all = d->host[of].facts.room;
    (void)arg, (void)reader;
    *out = (struct policy_load){.capacity_pct = all.pct,
                                .demand_pct = used[of].pct,
                                .charged_kb = used[of].kb,
                                .free_kb = all.kb - used[of].kb,
                                .guests = used[of].kb > 0,
                                .draining = drains[of] || d->host[of].closed};
    return true;
}

static void use(unsigned host, uint64_t gib, double pct)
{
    used[host] = (struct sleep_room){gib * GIB, pct};
    d->host[host].facts.needed = gib > 0;
}

/* Lets minutes pass, and returns how many hosts are on then. */
static unsigned on_after(unsigned minutes)
{
    for (unsigned s = 0; s < minutes * 60; s++)
        fleet_second(d);
    return fleet_count(d, FLEET_ON);
}

static unsigned first(enum fleet_power power)
{
    unsigned i = 2;
    while (i < HOSTS && d->host[i].power != power)
        i++;
    assert_true(i < HOSTS);
    return i;
}

static int order(unsigned at, unsigned host)
{
    return sleep_step(d->host[at].core, d->now,
                      &(struct sleep_event){.kind = SLEEP_EV_WAKE, .host = fleet_id(host)});
}

static struct fleet_host *first_to_close(void)
{
    for (unsigned s = 0; s < 3600; s++, fleet_second(d))
        for (unsigned i = 0; i < HOSTS; i++)
            if (d->host[i].closed)
                return &d->host[i];
    fail();
    return d->host;
}

/* Ten hosts of 16 GiB and 4 CPUs, of which the first two are half full. */
static int begin(void **state)
{
    (void)state;
    d = fleet_new(HOSTS, 1);
    d->load = load;
    for (unsigned i = 0; i < HOSTS; i++) {
        d->host[i].facts.room = (struct sleep_room){16 * GIB, 400};
        drains[i] = false;
        use(i, i < 2 ? 8 : 0, i < 2 ? 200 : 0);
    }
    return 0;
}

static int end(void **state)
{
    (void)state;
    fleet_free(d);
    return 0;
}

static void nothing_is_said_unless_switched_on(void **state)
{
    (void)state;
    d->cfg.on = false;
    assert_int_equal(on_after(90), HOSTS);
    assert_int_equal(d->host[5].said.version, 0);
    d->cfg.on = true;
    d->cfg.automatic = false;
    assert_int_equal(on_after(90), HOSTS);
}

static void the_largest_empty_host_stays(void **state)
{
    (void)state;
    d->host[4].facts.room.kb *= 2;
    assert_int_equal(on_after(29), HOSTS);
    assert_int_equal(on_after(10), 3);
    assert_int_equal(first(FLEET_ON), 4);
    assert_non_null(strstr(sleep_why_awake(d->host[4].core, d->now), "reserve"));
}

static void two_hosts_stay_in_an_empty_domain(void **state)
{
    (void)state;
    use(0, 0, 0);
    use(1, 0, 0);
    assert_int_equal(on_after(90), 2);
}

static void the_reserve_follows_cpu_memory_and_drains(void **state)
{
    (void)state;
    for (unsigned cause = 0; cause < 3; cause++) {
        d->cfg.suspends = cause == 1;
        assert_int_equal(on_after(70), 3);
        use(0, cause == 1 ? 15 : 8, cause == 0 ? 380 : 200);
        drains[0] = cause == 2;
        assert_int_equal(on_after(6), 4);
        assert_int_equal(on_after(60), 4);
        use(0, 8, 200);
        drains[0] = false;
        assert_int_equal(on_after(25), 4); /* the load may come again */
    }
}

static void another_host_plans_when_the_planner_dies(void **state)
{
    (void)state;
    assert_int_equal(on_after(40), 3);
    fleet_kill(d, 0);
    use(first(FLEET_ON), 8, 200);
    assert_int_equal(on_after(6), 3);
}

static void deaf_hosts_are_reported_and_tried_again(void **state)
{
    unsigned good;
    (void)state;
    assert_int_equal(on_after(40), 3);
    good = first(FLEET_OFF);
    for (unsigned i = 0; i < HOSTS; i++)
        d->host[i].deaf = true;
    use(0, 8, 380);
    assert_int_equal(on_after(45), 3);
    for (unsigned i = 0; i < HOSTS; i++)
        assert_int_equal(d->host[i].reported, d->host[i].power == FLEET_OFF);
    assert_true(sleep_host_at(d->host[1].core, good)->failed);
    d->host[good].deaf = false;
    assert_int_equal(on_after(70), 4);
    assert_int_equal(d->host[good].called, SLEEP_FOR_RETRY);
    assert_false(sleep_host_at(d->host[1].core, good)->failed);
    assert_int_equal(d->host[first(FLEET_OFF)].reported, 1);
}

static void each_lan_keeps_two_wakers(void **state)
{
    (void)state;
    for (unsigned i = 0; i < HOSTS; i++)
        d->host[i].facts.ways =
            (struct sleep_ways){.mac = {2}, .family = 4, .prefix = 8, .network = {i < 5 ? 10 : 11}};
    assert_int_equal(on_after(40), 4);
    assert_true(first(FLEET_ON) >= 5);
    fleet_kill(d, first(FLEET_ON));
    assert_int_equal(on_after(6), 4);
    fleet_kill(d, 0);
    fleet_kill(d, 1);
    (void)on_after(1);
    assert_int_equal(order(first(FLEET_ON), 2), VI_EUNSUPPORTED);
}

static void enough_hosts_are_awake_for_witnesses(void **state)
{
    (void)state;
    d->host[0].facts.witnesses = 5;
    assert_int_equal(on_after(40), 5);
    fleet_kill(d, first(FLEET_ON));
    assert_int_equal(on_after(6), 5);
}

static void a_host_that_nobody_can_wake_stays(void **state)
{
    (void)state;
    d->host[2].facts.ways.command = d->host[3].facts.ways.command = false;
    assert_int_equal(on_after(40), 4);
    assert_int_equal(d->host[2].slept + d->host[3].slept, 0);
}

static void a_guest_or_an_order_stops_a_closed_host(void **state)
{
    struct fleet_host *h = first_to_close();
    (void)state;
    h->facts.needed = true;
    (void)on_after(10);
    assert_false(h->closed || h->slept);
    for (unsigned i = 0; i < HOSTS; i++)
        assert_int_equal(order(1, i), d->host[i].slept ? 0 : VI_ENOTFOUND);
    assert_int_equal(on_after(8), HOSTS);
    h = first_to_close();
    while (order(0, (unsigned)(h - d->host)))
        fleet_second(d);
    (void)on_after(1);
    assert_false(h->closed);
}

static void nobody_goes_down_unconfirmed(void **state)
{
    struct fleet_host *h = first_to_close();
    (void)state;
    for (unsigned i = 0; i < HOSTS; i++)
        if (&d->host[i] != h)
            fleet_kill(d, i);
    assert_int_equal(on_after(5), 1);
    assert_false(h->closed);
}

static void a_host_that_stays_up_comes_back_and_rests(void **state)
{
    struct fleet_host *h = first_to_close();
    (void)state;
    h->stubborn = true;
    (void)on_after(65);
    assert_true(h->power == FLEET_ON && !h->closed && h->slept == 1);
}

/* Only the hosts 1 and 7 have the guest's CPU. */
static unsigned exclusions(void *arg, const struct vi_id *guest, const struct place_exclusion **out)
{
    static struct place_exclusion x[10];
    unsigned n = 0;

    (void)arg, (void)guest;
    for (unsigned i = 0; i < 10; i++)
        if (d->host[i].facts.cpu != 7)
            x[n++] = (struct place_exclusion){fleet_id(i), .reason = PLACE_FEATURES};
    *out = x;
    return n;
}

static void a_guest_gets_the_host_that_suits_it(void **state)
{
    (void)state;
    d->host[9].facts.needed = true; /* it is the reserve */
    d->cfg.exclusions = exclusions;
    d->host[1].facts.cpu = d->host[7].facts.cpu = 7;
    assert_int_equal(on_after(40), 3);
    d->host[1].facts.guest.b[0] = 1;
    d->host[1].facts.wants.kb = 17 * GIB;
    assert_int_equal(on_after(20), 3);
    d->host[1].facts.wants.kb = 4 * GIB;
    assert_int_equal(on_after(20), 4);
    assert_int_equal(d->host[7].called, SLEEP_FOR_GUEST);
}

static void a_job_gets_as_many_hosts_as_it_lacks(void **state)
{
    struct sleep_facts *representative = &d->host[1].facts;

    (void)state;
    d->host[9].facts.needed = true; /* it is the reserve */
    assert_int_equal(on_after(40), 3);
    representative->node = (struct sleep_room){GIB, representative->room.pct / 2};
    assert_int_equal(sleep_slots(d->host[1].core, representative->node), 2 * (HOSTS - 3));

    representative->nodes = 3;
    (void)on_after(1);
    representative->nodes = 0;
    assert_int_equal(on_after(10), 5);
}

static void hosts_wake_for_certificates_and_for_good(void **state)
{
    (void)state;
    d->host[9].facts.needed = true; /* it is the reserve */
    d->host[3].facts.until_s = FLEET_EPOCH + 7200;
    assert_int_equal(on_after(119), 3);
    assert_int_equal(on_after(7), 4);
    assert_int_equal(d->host[3].called, SLEEP_FOR_CERTIFICATE);
    d->cfg.on = false;
    assert_int_equal(on_after(8), HOSTS);
}

static void a_note_of_an_earlier_run_is_replaced(void **state)
{
    struct sleep_note old = {.version = UINT64_C(1) << 40, .state = SLEEP_ASLEEP};
    struct sleep_event ev = {.kind = SLEEP_EV_NOTE, .host = fleet_id(3), .note = &old};
    (void)state;
    d->cfg.on = false;
    assert_int_equal(sleep_step(d->host[3].core, d->now, &ev), 0);
    fleet_second(d);
    assert_true(d->host[3].said.version > old.version && d->host[3].said.state == SLEEP_AWAKE);
}

static void the_notes_of_further_hosts_are_refused(void **state)
{
    struct sleep_note note = {.version = 1, .state = SLEEP_ASLEEP};
    struct sleep_event ev = {.kind = SLEEP_EV_NOTE, .host = {{0xff}}, .note = &note};
    struct sleep *core = d->host[0].core;
    (void)state;

    for (unsigned n = 0; !sleep_host_at(core, SLEEP_HOSTS - 1); n++) {
        memcpy(ev.host.b + 1, &n, sizeof n);
        assert_int_equal(sleep_step(core, d->now, &ev), 0);
    }
    note.version++;
    assert_int_equal(sleep_step(core, d->now, &ev), 0);
    ev.host.b[0]--;
    assert_int_equal(sleep_step(core, d->now, &ev), VI_EFULL);
}

#define TEST(f) cmocka_unit_test_setup_teardown(f, begin, end)

int main(void)
{
    const struct CMUnitTest tests[] = {
        TEST(nothing_is_said_unless_switched_on),
        TEST(the_largest_empty_host_stays),
        TEST(two_hosts_stay_in_an_empty_domain),
        TEST(the_reserve_follows_cpu_memory_and_drains),
        TEST(another_host_plans_when_the_planner_dies),
        TEST(deaf_hosts_are_reported_and_tried_again),
        TEST(each_lan_keeps_two_wakers),
        TEST(enough_hosts_are_awake_for_witnesses),
        TEST(a_host_that_nobody_can_wake_stays),
        TEST(a_guest_or_an_order_stops_a_closed_host),
        TEST(nobody_goes_down_unconfirmed),
        TEST(a_host_that_stays_up_comes_back_and_rests),
        TEST(a_guest_gets_the_host_that_suits_it),
        TEST(a_job_gets_as_many_hosts_as_it_lacks),
        TEST(hosts_wake_for_certificates_and_for_good),
        TEST(a_note_of_an_earlier_run_is_replaced),
        TEST(the_notes_of_further_hosts_are_refused),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
