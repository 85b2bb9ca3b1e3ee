/* Each statement about the fields of the environment moves' core names a state that breaks it. That
 * they hold in good states every other test of the core shows, for it asks for them after each
 * step. */
#include <string.h>

#include "policy/envmove/internal.h"
#include "tests/sim/invariants/invariants.h"
#include "tests/unit/unit.h"

static struct envmoves *s;
static struct vi_rng rng;
static const struct vi_id self = {{1}}, other = {{2}}, a_guest = {{3}}, env = {{4}}, domain = {{5}};

/* A move of one guest, whose lead, room, grant and lease are all here. */
static void set_up(void)
{
    struct envmove_config c;
    struct envmove_lead *l;
    struct envmove_room *r;
    envmove_config_init(&c);
    c.self = self;
    s = envmoves_new(&c, &rng, VI_HOUR);
    assert_non_null(s);
    l = &s->lead[0];
    r = &s->room[0];
    l->used = r->used = s->grant.used = s->lease[0].used = true;
    l->plan = (struct envmove_places){.env = env, .n = 1, .g = {{.uuid = a_guest, .from = self}}};
    r->plan = s->grant.plan = l->plan;
    l->phase = LEAD_ASKING;
    l->look = r->look = -1;
    l->n_hosts = 1;
    l->host[0].id = self;
    r->phase = ROOM_ROOM;
    r->domain = domain;
    r->place[0] = (struct envmove_place){.host = other, .leased = true};
    s->grant.phase = GRANT_GRANTED;
    s->lease[0].phase = LEASE_LEASED;
    s->lease[0].guest = a_guest;
}

static void ended(void)
{
    s->lead[0].phase = LEAD_MOVED;
}
static void lead_waits(void)
{
    s->lead[0].look = 0;
}
static void host_unknown(void)
{
    s->lead[0].n_hosts = 0;
}
static void given_back(void)
{
    s->lead[0].phase = LEAD_GIVING_BACK;
    s->lead[0].plan.g[0].to = other;
}
static void turns(void)
{
    s->lead[0].host[0].slots = s->cfg.per_host + 1;
}
static void two_leads(void)
{
    s->lead[1] = s->lead[0];
}
static void room_waits(void)
{
    s->room[0].look = 0;
}
static void no_place(void)
{
    memset(&s->room[0].place[0], 0, sizeof s->room[0].place[0]);
}
static void refused(void)
{
    s->room[0].phase = ROOM_REFUSED;
}
static void lease_nowhere(void)
{
    refused();
    no_place();
    s->room[0].place[0].leased = true;
}
static void shifts(void)
{
    s->room[0].shifts.n_shifts = s->cfg.shifts_most + 1;
}
static void two_rooms(void)
{
    s->room[1] = s->room[0];
}
static void many_rooms(void)
{
    for (unsigned i = 1; i <= ENVMOVE_ROOMS_EACH; i++) {
        s->room[i] = s->room[0];
        s->room[i].move.b[0] = (uint8_t)i;
    }
}
static void grant_over(void)
{
    s->grant.over = true;
}
static void grant_unwritten(void)
{
    s->grant.phase = GRANT_WRITING;
}
static void moves_early(void)
{
    s->grant.plan.g[0].state = ENVMOVE_MOVES;
}
static void came_early(void)
{
    s->lease[0].came = true;
    s->lease[0].phase = LEASE_WRITING;
}
static void no_term(void)
{
    s->lease[0].since = VI_SEC;
}
static void two_leases(void)
{
    s->lease[ENVMOVE_LEASES - 1] = s->lease[0];
}
static void asked_in_vain(void)
{
    s->looks[2].used = true;
}
static void budget(void)
{
    s->budget[3].n = s->cfg.shifts_hour + 1;
}
static void unheard(void)
{
    s->own.ring.count = 1;
}

static const struct {
    void (*breaks)(void);
    const char *says;
} broken[] = {
    {ended, "a lead is over, and its phase is not, or the other way round"},
    {lead_waits, "a lead waits for an answer that nobody was asked for"},
    {host_unknown, "a lead has a guest whose host it does not know"},
    {given_back, "a lead that said GO gives back"},
    {turns, "a lead gives out more turns than there are"},
    {two_leads, "an environment has two leads"},
    {room_waits, "a room waits for an answer that nobody was asked for"},
    {no_place, "a room's places are not those of its phase"},
    {refused, "a room's places are not those of its phase"},
    {lease_nowhere, "a room has a lease of no host"},
    {shifts, "a room moves more guests out of the way than it may"},
    {two_rooms, "a move has two rooms"},
    {many_rooms, "a domain has more rooms than it may"},
    {grant_over, "a grant belongs to a move that is over"},
    {grant_unwritten, "a grant waits for a record that nobody writes"},
    {moves_early, "a guest moves before GO"},
    {came_early, "a guest came by a lease that was not given"},
    {no_term, "a lease has no term"},
    {two_leases, "a guest has two leases"},
    {asked_in_vain, "hosts are asked how they are, and nobody waits for it"},
    {budget, "a domain had more guests moved out of its way than an hour allows"},
    {unheard, "a message of this host to itself was left"},
};

static void test_each_is_seen(void **state)
{
    (void)state;
    for (unsigned i = 0; i < sizeof broken / sizeof *broken; i++) {
        set_up();
        assert_null(envmoves_broken(s));
        broken[i].breaks();
        assert_string_equal(envmoves_broken(s), broken[i].says);
        envmoves_free(s);
    }
}

int main(void)
{
    const struct CMUnitTest tests[] = {cmocka_unit_test(test_each_is_seen)};
    return cmocka_run_group_tests(tests, NULL, NULL);
}
