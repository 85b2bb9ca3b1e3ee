/* The guests of a large domain, from modelled hosts, on virtual time. */
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "peer/base/err.h"
#include "peer/daemon/remote/roster/roster.h"
#include "tests/unit/unit.h"

#define SEED       31
#define HOSTS      200
#define EACH       50
#define ROUND_TRIP (40 * VI_MSEC)

static struct vi_rng rng;
static struct calls *asker, *others; /* `others` answers for all hosts */
static struct roster_entry guests[HOSTS][EACH];
static vi_time now;
static unsigned answering, silent, refusing, ignorant; /* hosts; HOSTS: none */
static bool over;

static struct datagram {
    struct vi_id to;
    size_t len;
    uint8_t bytes[CALL_BODY_MAX + 64];
} sent[4 * CALLS_MAX], arriving[4 * CALLS_MAX];
static unsigned n_sent;

static struct vi_id id_of(unsigned host)
{
    return (struct vi_id){{1, (uint8_t)host}};
}

static int tell(void *arg, const uint8_t *body, size_t len, uint8_t *out)
{
    const unsigned *host = arg;
    struct roster_question q;
    struct roster_page p = {0};
    assert_int_equal(decode_as(roster_question, &q, body, len), 0);
    for (unsigned i = 0; i < EACH; i++)
        roster_page_add(&p, &q.after, &guests[*host][i]);
    return roster_page_encode(&p, out, CALL_BODY_MAX);
}

static int answer(void *arg, const struct vi_id *from, unsigned method, const uint8_t *body,
                  size_t len, uint8_t *out)
{
    (void)arg, (void)from, (void)method;
    if (answering == refusing)
        return VI_EREFUSED;
    return answering == ignorant ? VI_EUNSUPPORTED : tell(&answering, body, len, out);
}

static void to_others(void *arg, const struct vi_id *peer, const uint8_t *data, size_t len)
{
    (void)arg;
    sent[n_sent] = (struct datagram){.to = *peer, .len = len};
    memcpy(sent[n_sent++].bytes, data, len);
}

static void to_asker(void *arg, const struct vi_id *peer, const uint8_t *data, size_t len)
{
    struct vi_id from = id_of(answering);
    (void)arg, (void)peer;
    calls_message(asker, now, &from, data, len);
}

static void round_trip(void)
{
    struct vi_id self = id_of(0);
    unsigned n = n_sent;
    memcpy(arriving, sent, n * sizeof *sent);
    n_sent = 0;
    now += ROUND_TRIP;

    for (unsigned i = 0; i < n; i++)
        if ((answering = arriving[i].to.b[1]) != silent)
            calls_message(others, now, &self, arriving[i].bytes, arriving[i].len);
    calls_tick(asker, now);
}

static void judge(struct roster *r)
{
    unsigned at = 0;
    for (unsigned h = 0; h < HOSTS; h++) {
        assert_int_equal(r->host[h].reply, h == silent || h == refusing ? ROSTER_SILENT
                                           : h == ignorant              ? ROSTER_LACKS_CALL
                                                                        : ROSTER_ANSWERS);
        for (unsigned i = 0; i < EACH && r->host[h].reply == ROSTER_ANSWERS; i++, at++) {
            assert_int_equal(r->row[at].host, h);
            assert_memory_equal(&r->row[at].is, &guests[h][i], sizeof guests[h][i]);
        }
    }
    assert_int_equal(r->n_rows, at);
    over = true;
}

/* Returns how long it took. */
static vi_time gather(void)
{
    unsigned first = 0;
    struct roster plan = {.host = calloc(HOSTS, sizeof *plan.host),
                          .n_hosts = HOSTS,
                          .self = id_of(0),
                          .own = tell,
                          .done = judge,
                          .arg = &first};
    asker = calls_new(&(struct call_hooks){.send = to_others}, &rng);
    others = calls_new(&(struct call_hooks){.send = to_asker, .answer = answer}, &rng);
    struct gathers *all = gathers_new(asker);
    for (unsigned h = 0; h < HOSTS; h++)
        plan.host[h].id = id_of(h);
    if (refusing < HOSTS)
        strcpy(plan.host[refusing].domain, "away");

    now = 0;
    over = false;
    assert_true(roster_begin(all, &plan));
    for (gathers_turn(all, now); !over && now < VI_MIN; gathers_turn(all, now))
        round_trip();

    assert_true(over);
    gathers_free(all);
    calls_free(asker);
    calls_free(others);
    return now;
}

static void test_ten_thousand_guests(void **unused)
{
    (void)unused;
    silent = refusing = ignorant = HOSTS;
    vi_time took = gather();
    printf("%d guests on %d hosts, 40 ms away: %.2f s\n", HOSTS * EACH, HOSTS,
           (double)took / VI_SEC);
    assert_true(took < 2 * VI_SEC);
}

static int tell_of_taking_part(void *arg, const uint8_t *body, size_t len, uint8_t *out)
{
    struct roster_question q;
    assert_int_equal(decode_as(roster_question, &q, body, len), 0);
    return roster_page_encode(&(struct roster_page){.takes_part = vi_id_equal(&q.env, arg)}, out,
                              CALL_BODY_MAX);
}

static void judge_taking_part(struct roster *r)
{
    over = r->host[0].takes_part;
}

/* `env remove` relies on it for guests that are off. */
static void test_a_member_hears_the_environment(void **unused)
{
    struct vi_id env = id_of(7);
    struct roster plan = {.question.env = env,
                          .host = calloc(1, sizeof *plan.host),
                          .n_hosts = 1,
                          .own = tell_of_taking_part,
                          .done = judge_taking_part,
                          .arg = &env};
    (void)unused;
    asker = calls_new(&(struct call_hooks){.send = to_others}, &rng);
    struct gathers *all = gathers_new(asker);

    over = false;
    assert_true(roster_begin(all, &plan));
    gathers_turn(all, now);
    assert_true(over);
    gathers_free(all);
    calls_free(asker);
}

static void judge_empty(struct roster *r)
{
    assert_non_null(r->row);
    assert_int_equal(r->n_rows, 0);
    over = true;
}

static void test_an_empty_roster_has_an_array(void **unused)
{
    struct calls *calls = calls_new(&(struct call_hooks){.send = to_others}, &rng);
    struct gathers *all = gathers_new(calls);
    (void)unused;

    over = false;
    assert_true(roster_begin(all, &(struct roster){.done = judge_empty}));
    gathers_turn(all, 0);
    assert_true(over);
    gathers_free(all);
    calls_free(calls);
}

static void test_hosts_that_lack(void **unused)
{
    (void)unused;
    silent = 7;
    refusing = 90;
    ignorant = 150;
    (void)gather();
}

static void test_a_page_must_get_on(void **unused)
{
    struct roster_page p = {.n = 1, .entry = {guests[0][0]}}, back;
    uint8_t b[CALL_BODY_MAX];
    (void)unused;
    int n = roster_page_encode(&p, b, sizeof b);
    assert_int_equal(roster_page_decode(&back, &p.entry[0].id, b, (size_t)n), VI_EPROTO);

    p = (struct roster_page){.more = true};
    n = roster_page_encode(&p, b, sizeof b);
    assert_int_equal(roster_page_decode(&back, &guests[0][0].id, b, (size_t)n), VI_EPROTO);
}

int main(void)
{
    const struct CMUnitTest tests[] = {cmocka_unit_test(test_ten_thousand_guests),
                                       cmocka_unit_test(test_a_member_hears_the_environment),
                                       cmocka_unit_test(test_an_empty_roster_has_an_array),
                                       cmocka_unit_test(test_hosts_that_lack),
                                       cmocka_unit_test(test_a_page_must_get_on)};
    printf("seed %d\n", SEED);
    vi_rng_seed(&rng, SEED);
    for (unsigned i = 0; i < HOSTS * EACH; i++) {
        struct roster_entry *e = &guests[i / EACH][i % EACH];
        vi_rng_id(&rng, &e->id);
        vi_rng_id(&rng, &e->env);
        snprintf(e->name, sizeof e->name, "customer-web-%u", i);
        snprintf(e->state, sizeof e->state, "running");
        e->vcpus = 2;
        e->status = e->reason = (uint8_t)(i % 3);
        e->age_ms = e->status * 400U;
        e->memory_mib = 2048;
        e->n_ips = 1 + vi_rng_below(&rng, 2);
        vi_rng_bytes(&rng, e->ip, e->n_ips * sizeof *e->ip);
    }
    return cmocka_run_group_tests(tests, NULL, NULL);
}
