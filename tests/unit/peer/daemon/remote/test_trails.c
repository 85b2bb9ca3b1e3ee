/* The survey finds guests that migrate while it asks: modelled hosts, on virtual time. */
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "peer/base/err.h"
#include "peer/daemon/remote/roster/roster.h"
#include "tests/unit/unit.h"

#define HOSTS  5
#define GUESTS 20 /* more than a page has */
#define NONE   HOSTS
#define SEEDS  300
#define STEP   (10 * VI_MSEC)

/* What one host remembers of one guest. */
struct memory {
    uint64_t epoch; /* 0: nothing */
    unsigned owner;
    bool has_it;
};

static struct {
    struct vi_rng rng;
    vi_time now;
    struct calls *asker, *others; /* `others` answers for all hosts */
    struct memory of[HOSTS][GUESTS];
    unsigned at[GUESTS]; /* NONE: it is between two hosts, or removed */
    unsigned answering, silent, unknown, foreign;
    unsigned n_sent;
    struct datagram {
        unsigned to;
        size_t len;
        uint8_t bytes[CALL_BODY_MAX + 64];
    } sent[8 * CALLS_MAX];

    bool over;
    unsigned rows[GUESTS], found_on[GUESTS];
    bool in_transit[GUESTS], ends_trail[HOSTS];
} w;

static struct vi_id host_id(unsigned host)
{
    return (struct vi_id){{1, (uint8_t)host}};
}

static struct vi_id guest_id(unsigned guest)
{
    return (struct vi_id){{2, (uint8_t)guest}};
}

static void give(unsigned guest, unsigned to)
{
    struct memory *m = &w.of[w.at[guest]][guest];

    *m = (struct memory){m->epoch + 1, to, false};
    w.at[guest] = NONE;
}

static void migrate(unsigned guest, unsigned to)
{
    const struct memory *source = &w.of[w.at[guest]][guest];

    give(guest, to);
    w.of[to][guest] = (struct memory){source->epoch, to, true};
    w.at[guest] = to;
}

static void remove_guest(unsigned guest)
{
    w.of[w.at[guest]][guest].has_it = false;
    w.at[guest] = NONE;
}

/* ---- the hosts ---- */

static int tell(unsigned host, const uint8_t *body, size_t len, uint8_t *out)
{
    struct roster_question q;
    struct roster_page p = {0};
    struct vi_id wanted;

    assert_int_equal(decode_as(roster_question, &q, body, len), 0);

    bool is_for_one = !vi_id_parse(&wanted, q.name);
    for (unsigned i = 0; i < GUESTS; i++) {
        const struct memory *m = &w.of[host][i];
        struct roster_entry e = {guest_id(i), q.env, .epoch = q.trails ? m->epoch : 0};
        bool has_trail = q.trails && m->epoch && (m->owner != host || is_for_one);

        if (m->has_it)
            strcpy(e.state, "running");
        else
            e.gone_to = host_id(m->owner);
        if ((m->has_it || has_trail) && (!is_for_one || vi_id_equal(&wanted, &e.id)))
            roster_page_add(&p, &q.after, &e);
    }
    return roster_page_encode(&p, out, CALL_BODY_MAX);
}

static int tell_own(void *arg, const uint8_t *body, size_t len, uint8_t *out)
{
    (void)arg;
    return tell(0, body, len, out);
}

static int answer(void *arg, const struct vi_id *from, unsigned method, const uint8_t *body,
                  size_t len, uint8_t *out)
{
    (void)arg, (void)from, (void)method;
    return tell(w.answering, body, len, out);
}

static void to_others(void *arg, const struct vi_id *peer, const uint8_t *data, size_t len)
{
    (void)arg;
    assert_true(w.n_sent < 8 * CALLS_MAX);
    w.sent[w.n_sent] = (struct datagram){peer->b[1], len, {0}};
    memcpy(w.sent[w.n_sent++].bytes, data, len);
}

static void to_asker(void *arg, const struct vi_id *peer, const uint8_t *data, size_t len)
{
    struct vi_id from = host_id(w.answering);

    (void)arg, (void)peer;
    calls_message(w.asker, w.now, &from, data, len);
}

static void deliver(unsigned which)
{
    struct datagram d = w.sent[which];
    struct vi_id asker = host_id(0);

    w.sent[which] = w.sent[--w.n_sent];
    w.answering = d.to;
    if (d.to != w.silent)
        calls_message(w.others, w.now, &asker, d.bytes, d.len);
}

/* ---- the asker ---- */

static int lead(struct roster *r, unsigned teller, const struct vi_id *to)
{
    (void)teller;
    return to->b[1] == w.unknown ? ROSTER_LEADS_FAR : roster_find_host(r, to);
}

static void note_result(struct roster *r)
{
    for (const struct roster_row *row = r->row; row < r->row + r->n_rows; row++) {
        unsigned guest = row->is.id.b[1];

        assert_true(row->is.state[0]);
        w.rows[guest]++;
        w.found_on[guest] = r->host[row->host].id.b[1];
        w.in_transit[guest] |= row->in_transit;
    }
    for (const struct roster_host *h = r->host; h < r->host + r->n_hosts; h++)
        w.ends_trail[h->id.b[1]] = h->ends_trail;
    w.over = true;
}

/* Questions arrive one by one, in any order. `meanwhile` runs before each. */
static void survey(void (*meanwhile)(unsigned next_host))
{
    struct roster plan = {.question = {.env = {{3}}, .trails = true},
                          .host = calloc(HOSTS, sizeof *plan.host),
                          .self = host_id(0),
                          .own = tell_own,
                          .lead = lead,
                          .done = note_result};
    w.asker = calls_new(&(struct call_hooks){.send = to_others}, &w.rng);
    w.others = calls_new(&(struct call_hooks){.send = to_asker, .answer = answer}, &w.rng);
    struct gathers *all = gathers_new(w.asker);

    for (unsigned h = 0; h < HOSTS; h++)
        if (h != w.unknown)
            plan.host[plan.n_hosts++].id = host_id(h);
    if (w.foreign != NONE)
        strcpy(plan.host[w.foreign].domain, "away");
    assert_true(roster_begin(all, &plan));

    for (gathers_turn(all, w.now); !w.over && w.now < VI_MIN; gathers_turn(all, w.now)) {
        if (w.n_sent) {
            unsigned which = (unsigned)vi_rng_below(&w.rng, w.n_sent);

            if (meanwhile)
                meanwhile(w.sent[which].to);
            deliver(which);
        }
        calls_tick(w.asker, w.now += STEP);
    }
    assert_true(w.over);
    gathers_free(all);
    calls_free(w.asker);
    calls_free(w.others);
}

/* Guest i is on host i % HOSTS. */
static void world_new(unsigned seed)
{
    memset(&w, 0, sizeof w);
    vi_rng_seed(&w.rng, seed);
    w.silent = w.unknown = w.foreign = NONE;
    for (unsigned i = 0; i < GUESTS; i++) {
        w.at[i] = i % HOSTS;
        w.of[w.at[i]][i] = (struct memory){1, w.at[i], true};
    }
}

/* ---- the cases ---- */

static void migrate_some(unsigned next_host)
{
    (void)next_host;
    for (unsigned n = (unsigned)vi_rng_below(&w.rng, 6); n > 0; n--) {
        unsigned guest = (unsigned)vi_rng_below(&w.rng, GUESTS);

        migrate(guest, (w.at[guest] + 1 + (unsigned)vi_rng_below(&w.rng, HOSTS - 1)) % HOSTS);
    }
}

static void test_no_guest_slips_through(void **unused)
{
    (void)unused;
    for (unsigned seed = 1; seed <= SEEDS; seed++) {
        world_new(seed);
        survey(migrate_some);
        for (unsigned i = 0; i < GUESTS; i++)
            if (!w.rows[i])
                fail_msg("seed %u: guest %u wasn't found", seed, i);
    }
}

/* To the asker's own host, which answers first. */
static void leave_before_the_question(unsigned next_host)
{
    if (next_host == 1 && w.at[1] == 1)
        migrate(1, 0);
}

static void test_a_guest_leaves_for_a_host_that_has_answered(void **unused)
{
    (void)unused;
    world_new(1);
    survey(leave_before_the_question);
    assert_true(w.rows[1] == 1 && w.found_on[1] == 0 && !w.in_transit[1]);
    assert_true(w.rows[2] == 1 && w.rows[6] == 1);
}

static void test_how_trails_end(void **unused)
{
    (void)unused;
    world_new(1);
    migrate(1, 2);
    remove_guest(1);
    give(6, 2);
    migrate(2, 3);
    migrate(7, 4);
    w.silent = 3;
    w.unknown = 4;
    survey(NULL);

    assert_int_equal(w.rows[1], 0);
    assert_true(w.rows[6] == 1 && w.in_transit[6] && w.found_on[6] == 1);
    assert_true(w.rows[2] == 0 && w.ends_trail[3] && !w.ends_trail[2]);
    assert_true(w.rows[7] == 1 && w.in_transit[7]);
}

static void test_a_failover_ends_the_trail_to_a_dead_host(void **unused)
{
    (void)unused;
    world_new(1);
    migrate(1, 2);
    w.silent = 2;
    w.of[3][1] = (struct memory){w.of[2][1].epoch + 1, 3, true};
    survey(NULL);

    assert_true(w.rows[1] == 1 && w.found_on[1] == 3 && !w.ends_trail[2]);
}

/* Host 2 says that it has passed host 1's guest on. */
static void test_another_domain_cannot_hide_a_members_guest(void **unused)
{
    (void)unused;
    world_new(1);
    w.foreign = 2;
    w.unknown = 4;
    w.of[2][1] = (struct memory){1000, 4, false};
    survey(NULL);

    assert_true(w.rows[1] == 1 && w.found_on[1] == 1 && !w.in_transit[1]);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(test_no_guest_slips_through),
        cmocka_unit_test(test_a_guest_leaves_for_a_host_that_has_answered),
        cmocka_unit_test(test_another_domain_cannot_hide_a_members_guest),
        cmocka_unit_test(test_how_trails_end),
        cmocka_unit_test(test_a_failover_ends_the_trail_to_a_dead_host)};

    return cmocka_run_group_tests(tests, NULL, NULL);
}
