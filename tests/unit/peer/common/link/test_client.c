/* The daemon's side of the agent link, against an agent that the test plays: bursts, lists that
 * aren't whole, and each way in which a call ends without an answer. */
#include <stdlib.h>
#include <string.h>

#include "peer/base/err.h"
#include "peer/common/link/client_internal.h"
#include "tests/unit/unit.h"

#define BURST 2000

struct outcome {
    unsigned calls, n;
    int err;
};

struct world {
    uv_loop_t loop;
    struct agent_client *client;
    struct hypervisor *hv;
    struct disks *disks;
    struct link *agent;
    unsigned lost, n_asked;
    struct {
        uint32_t id, domid;
        enum agent_method method;
    } asked[BURST + 1];
    struct outcome outcome[BURST + 1];
};

/* ---- the agent ---- */

static void on_request(void *arg, const struct link_message *m, int *fd)
{
    struct world *w = arg;
    struct agent_request q;
    (void)fd;

    assert_int_equal(agent_request_decode(&q, m), 0);
    assert_true(w->n_asked <= BURST);
    w->asked[w->n_asked].id = q.id;
    w->asked[w->n_asked].domid = q.domid;
    w->asked[w->n_asked++].method = q.method;
}

static void on_lost(void *arg, const char *why)
{
    (void)why;
    ((struct world *)arg)->lost++;
}

static void run(struct world *w)
{
    for (int i = 0; i < 20; i++)
        uv_run(&w->loop, UV_RUN_NOWAIT);
}

static void answer(struct world *w, unsigned request)
{
    assert_true(request < w->n_asked);
    assert_int_equal(link_respond(w->agent, w->asked[request].id, 0, "", NULL, NULL, -1), 0);
    run(w);
}

/* Sends so many pages of one guest each, and says that they have had `count` guests. */
static void answer_list(struct world *w, unsigned request, unsigned pages, unsigned count)
{
    const struct hv_guest g = {.domid = 1};
    uint32_t id = w->asked[request].id;
    uint8_t bytes[4096];
    struct vi_writer page;

    vi_writer_init(&page, bytes, sizeof bytes);
    link_write_notification(&page, "list.page");
    vi_write_array(&page, 2);
    vi_write_uint(&page, id);
    vi_write_array(&page, 1);
    codec_write(&page, &link_guest, &g);
    for (unsigned i = 0; i < pages; i++)
        assert_int_equal(link_send(w->agent, bytes, page.len, -1), 0);

    assert_int_equal(
        link_respond(w->agent, id, 0, "", &link_listed, &(struct link_listed){count}, -1), 0);
    run(w);
}

static void pass_ticks(struct world *w, unsigned n)
{
    while (n--)
        agent_calls_tick(w->client);
}

/* ---- the daemon ---- */

static void on_done(void *arg, int err, const char *detail)
{
    struct outcome *o = arg;
    (void)detail;
    o->calls++;
    o->err = err;
}

static void on_list(void *arg, int err, const struct hv_guest *guests, unsigned n)
{
    assert_non_null(guests);
    on_done(arg, err, "");
    ((struct outcome *)arg)->n = n;
}

static void on_disks(void *arg, int err, const char *detail, const struct disk_info *disks,
                     unsigned n, const struct disk_space *space)
{
    (void)disks, (void)n, (void)space;
    on_done(arg, err, detail);
}

static void on_snaps(void *arg, int err, const char *detail, const struct disk_snap *snaps,
                     unsigned n)
{
    (void)snaps, (void)n;
    on_done(arg, err, detail);
}

static int try_pause(struct world *w, unsigned call)
{
    return w->hv->ops->pause(w->hv, call + 1, &(struct vi_id){{1}}, on_done, &w->outcome[call]);
}

static void pause_guests(struct world *w, unsigned n)
{
    for (unsigned i = 0; i < n; i++)
        assert_int_equal(try_pause(w, i), 0);
    run(w);
}

static void list(struct world *w, unsigned call)
{
    assert_int_equal(w->hv->ops->list(w->hv, on_list, &w->outcome[call]), 0);
    run(w);
}

static void assert_ended(const struct world *w, unsigned call, int err)
{
    assert_int_equal(w->outcome[call].calls, 1);
    assert_int_equal(w->outcome[call].err, err);
}

static int set_up(void **state)
{
    struct world *w = *state = calloc(1, sizeof *w);
    int fds[2];

    uv_loop_init(&w->loop);
    assert_int_equal(link_pair(fds), 0);
    w->agent = link_open(&w->loop, fds[0], on_request, on_lost, w);
    w->client = agent_client_open(&w->loop, fds[1], on_lost, w);
    w->hv = agent_client_hypervisor(w->client);
    w->disks = agent_client_disks(w->client);
    uv_timer_stop(&w->client->timer); /* the tests tick */
    return 0;
}

static int tear_down(void **state)
{
    struct world *w = *state;

    agent_client_close(w->client);
    link_close(w->agent);
    run(w);
    int err = uv_loop_close(&w->loop);
    free(w);
    return err;
}

/* ---- bursts ---- */

static void a_burst_waits_and_keeps_its_order(void **state)
{
    struct world *w = *state;

    pause_guests(w, BURST);
    assert_int_equal(w->n_asked, AGENT_OPEN_MAX);
    assert_true(agent_client_has_backlog(w->client));

    for (unsigned i = 0; i < BURST; i++) {
        assert_int_equal(w->asked[i].domid, i + 1);
        assert_true(w->n_asked <= i + AGENT_OPEN_MAX);
        answer(w, i);
        assert_ended(w, i, 0);
    }
    assert_false(agent_client_has_backlog(w->client));
}

static void a_full_queue_refuses_at_once(void **state)
{
    struct world *w = *state;

    for (unsigned i = 0; i < AGENT_OPEN_MAX + CALLS_WAITING_MAX; i++)
        assert_int_equal(try_pause(w, 0), 0);
    assert_int_equal(try_pause(w, 1), VI_EFULL);

    run(w);
    answer(w, 0);
    assert_int_equal(w->outcome[1].calls, 0);
    assert_int_equal(try_pause(w, 1), 0);
}

static void others_pass_the_new_disks(void **state)
{
    struct world *w = *state;

    for (unsigned i = 0; i < BURST; i++)
        assert_int_equal(w->disks->ops->create(w->disks, &(struct vi_id){{1}}, "d", 8, NULL, NULL,
                                               on_done, &w->outcome[i]),
                         0);
    assert_int_equal(try_pause(w, BURST), 0);
    run(w);
    assert_int_equal(w->asked[w->n_asked - 1].method, AGENT_PAUSE);

    for (unsigned i = 0; i <= BURST; i++)
        answer(w, i);
    for (unsigned i = 0; i <= BURST; i++)
        assert_ended(w, i, 0);
}

/* ---- lists ---- */

static void waiting_calls_share_a_list_that_is_younger_than_each(void **state)
{
    struct world *w = *state;

    for (unsigned i = 0; i < BURST; i++)
        list(w, i);
    assert_int_equal(w->n_asked, 2);

    answer_list(w, 0, 1, 1);
    assert_ended(w, 0, 0);
    assert_int_equal(w->outcome[2].calls, 0);

    list(w, BURST); /* The third request is under way, so it is too old for this call. */
    answer_list(w, 2, 3, 3);
    for (unsigned i = 2; i < BURST; i++) {
        assert_ended(w, i, 0);
        assert_int_equal(w->outcome[i].n, 3);
    }
    assert_int_equal(w->outcome[1].calls + w->outcome[BURST].calls, 0);
    assert_int_equal(w->n_asked, 4);
}

static void the_calls_of_one_iteration_share_a_list(void **state)
{
    struct world *w = *state;

    for (unsigned i = 0; i < BURST; i++)
        assert_int_equal(w->hv->ops->list(w->hv, on_list, &w->outcome[i]), 0);
    run(w);
    answer_list(w, 0, 1, 1);

    for (unsigned i = 0; i < BURST; i++)
        assert_ended(w, i, 0);
    assert_int_equal(w->n_asked, 1);
}

static void a_list_is_whole_or_an_error(void **state)
{
    static const struct {
        unsigned pages, count;
        int err;
    } cases[] = {{0, 0, 0}, {3, 3, 0}, {2, 3, VI_EPROTO}, {0, 1, VI_EPROTO}, {3, 2, VI_EPROTO}};
    struct world *w = *state;

    for (unsigned i = 0; i < sizeof cases / sizeof *cases; i++) {
        list(w, i);
        answer_list(w, i, cases[i].pages, cases[i].count);
        assert_ended(w, i, cases[i].err);
        assert_int_equal(w->outcome[i].n, cases[i].err ? 0 : cases[i].count);
    }
}

static void lists_of_disks_and_snapshots_are_counted_too(void **state)
{
    struct world *w = *state;

    assert_int_equal(w->disks->ops->list(w->disks, on_disks, &w->outcome[0]), 0);
    assert_int_equal(w->disks->ops->snapshots(w->disks, on_snaps, &w->outcome[1]), 0);
    run(w);
    assert_int_equal(link_respond(w->agent, w->asked[0].id, 0, "", &link_disks_listed,
                                  &(struct link_disks_listed){.n = 1}, -1),
                     0);
    answer_list(w, 1, 0, 1);

    assert_ended(w, 0, VI_EPROTO);
    assert_ended(w, 1, VI_EPROTO);
}

/* ---- ends without an answer ---- */

static void a_question_has_a_deadline(void **state)
{
    struct world *w = *state;

    list(w, 0);
    pass_ticks(w, LATE_TICKS);
    assert_false(agent_client_is_late(w->client));
    pass_ticks(w, PATIENCE_TICKS - LATE_TICKS);
    assert_int_equal(w->outcome[0].calls, 0);

    pass_ticks(w, 1);
    assert_ended(w, 0, VI_ETIMEDOUT);
    assert_true(agent_client_is_late(w->client));

    answer_list(w, 0, 1, 1);
    assert_ended(w, 0, VI_ETIMEDOUT);
    assert_false(agent_client_is_late(w->client));
}

static void a_change_that_has_timed_out_is_never_made(void **state)
{
    struct world *w = *state;

    pause_guests(w, BURST);
    pass_ticks(w, PATIENCE_TICKS + 1);
    for (unsigned i = AGENT_OPEN_MAX; i < BURST; i++)
        assert_ended(w, i, VI_ETIMEDOUT);

    for (unsigned i = 0; i < AGENT_OPEN_MAX; i++) {
        assert_int_equal(w->outcome[i].calls, 0);
        answer(w, i);
        assert_ended(w, i, 0);
    }
    assert_int_equal(w->n_asked, AGENT_OPEN_MAX);
}

static void a_change_waits_while_the_agent_answers_others(void **state)
{
    struct world *w = *state;

    pause_guests(w, BURST);
    for (unsigned i = 0; i < 3; i++) {
        pass_ticks(w, PATIENCE_TICKS);
        answer(w, i);
    }
    assert_int_equal(w->outcome[BURST - 1].calls, 0);
}

static void the_end_of_the_agent_ends_every_call(void **state)
{
    struct world *w = *state;

    for (unsigned i = BURST - 10; i < BURST; i++)
        list(w, i);
    answer_list(w, 0, 0, 0); /* Now some share a request. */
    list(w, BURST);
    pause_guests(w, BURST - 10);

    link_close(w->agent);
    w->agent = NULL;
    run(w);
    assert_int_equal(w->lost, 1);
    for (unsigned i = 0; i <= BURST; i++)
        assert_ended(w, i, i == BURST - 10 ? 0 : VI_EIO);
    assert_int_equal(try_pause(w, 0), VI_EIO);
}

#define TEST(name) cmocka_unit_test_setup_teardown(name, set_up, tear_down)

int main(void)
{
    const struct CMUnitTest tests[] = {
        TEST(a_burst_waits_and_keeps_its_order),
        TEST(a_full_queue_refuses_at_once),
        TEST(others_pass_the_new_disks),
        TEST(waiting_calls_share_a_list_that_is_younger_than_each),
        TEST(the_calls_of_one_iteration_share_a_list),
        TEST(a_list_is_whole_or_an_error),
        TEST(lists_of_disks_and_snapshots_are_counted_too),
        TEST(a_question_has_a_deadline),
        TEST(a_change_that_has_timed_out_is_never_made),
        TEST(a_change_waits_while_the_agent_answers_others),
        TEST(the_end_of_the_agent_ends_every_call),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
