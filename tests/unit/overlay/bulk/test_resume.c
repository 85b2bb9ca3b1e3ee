/* A packed stream over loopback, through a wire that breaks its connections. */
#include <poll.h>
#include <signal.h>
#include <stdatomic.h>

#include "peer/base/err.h"
#include "peer/base/file.h"
#include "tests/unit/overlay/bulk/streams_loop.h"
#include "tests/unit/overlay/pack/made_up.h"

#define TOTAL   (UNIT * 2 * ROUND)
#define LIMITED 40000 /* KiB/s, with which it packs from the beginning */

static uint8_t bytes[TOTAL];
static struct bulk_server *server;
static struct mesh_addr server_at, wire_at;

static struct {
    struct bulk *bulk, *again;
    struct library *library;
    pthread_t feeder, drainer, wire;
    int feed, drain, listener;
    size_t cut_after; /* bytes from the sender on one connection */
    bool forgets;     /* the receiver gives the stream up at the break */
    atomic_uint cuts; /* that are left */
    size_t drained, on_wire;
    bool same;
    struct bulk_figures figures;
} t;

static void *feed(void *arg)
{
    (void)arg;
    (void)file_send_all(t.feed, bytes, TOTAL);
    close(t.feed);
    return NULL;
}

static void *drain(void *arg)
{
    uint8_t b[30000];
    (void)arg;

    t.same = true;
    for (ssize_t n; (n = read(t.drain, b, sizeof b)) > 0; t.drained += (size_t)n) {
        t.same &= t.drained + (size_t)n <= TOTAL && !memcmp(b, bytes + t.drained, (size_t)n);
        note_progress();
    }
    close(t.drain);
    return NULL;
}

/* What it has read at a break is lost, in both directions. */
static void pass_on(const int fds[2])
{
    uint8_t b[16384];
    size_t passed = 0;

    for (;;) {
        struct pollfd p[] = {{.fd = fds[0], .events = POLLIN}, {.fd = fds[1], .events = POLLIN}};
        (void)poll(p, 2, -1);
        int i = p[1].revents != 0;
        ssize_t n = recv(fds[i], b, sizeof b, 0);

        passed += i || n < 0 ? 0 : (size_t)n;
        if (t.cuts && passed > t.cut_after) {
            t.cuts--;
            break;
        }
        if (n <= 0 || !file_send_all(fds[!i], b, (size_t)n))
            break;
    }
    t.on_wire += passed;
}

static void *run_wire(void *arg)
{
    struct sockaddr_in to = loopback(server_at.port);
    int fds[2];
    (void)arg;

    while ((fds[0] = accept(t.listener, NULL, NULL)) >= 0) {
        fds[1] = socket(AF_INET, SOCK_STREAM, 0);
        if (connect(fds[1], (struct sockaddr *)&to, sizeof to) == 0)
            pass_on(fds);
        close(fds[0]);
        close(fds[1]);
    }
    return NULL;
}

static void ended(void *arg, int err, const char *why, uint64_t n)
{
    (void)why;
    *(struct end *)arg = (struct end){true, err, n};
    if (arg == &out_end)
        bulk_figures(t.bulk, &t.figures);
    if (arg == &out_end && t.again)
        bulk_cancel(t.again);
    if (out_end.done && in_end.done)
        uv_stop(&loop);
}

static void again_done(void *arg, int err, const char *why, uint64_t n)
{
    (void)arg, (void)err, (void)why, (void)n;
    t.again = NULL;
}

static void broken(void *arg)
{
    uint8_t purpose[BULK_RESUME_PURPOSE];
    (void)arg;

    if (t.again)
        return;
    bulk_resume_purpose(t.bulk, purpose);
    assert_false(bulk_server_resumes(server, &id[1], purpose, sizeof purpose));
    if (t.forgets)
        bulk_server_cancel(server, &in_end);
    t.again = bulk_send(&loop, &cfg[0], &rng, &wire_at, 0, x[1], &id[1], purpose, sizeof purpose,
                        -1, 0, again_done, NULL);
    bulk_continues(t.again, t.bulk);
}

static int on_accept(void *arg, const struct vi_id *peer, const uint8_t *purpose, size_t len,
                     bulk_done **d, void **d_arg)
{
    int pair[2];
    (void)arg, (void)peer, (void)purpose;

    assert_int_equal(len, 1);
    assert_int_equal(bulk_pair(pair), 0);
    t.drain = pair[0];
    assert_int_equal(pthread_create(&t.drainer, NULL, drain, NULL), 0);
    *d = ended;
    *d_arg = &in_end;
    bulk_server_unpack(server, &in_end, &(struct unpack_options){true, t.library, 0});
    return pair[1];
}

static int set_up(void **state)
{
    (void)state;

    memset(&t, 0, sizeof t);
    open_loop();
    server = listen_as(1, &server_at, on_accept);
    wire_at = server_at;
    t.listener = bound_socket(SOCK_STREAM, &wire_at.port);
    t.library = library_new(&(struct pack_naming){.hash = library_fastest_hash()});
    return listen(t.listener, 4);
}

static int tear_down(void **state)
{
    (void)state;
    library_release(t.library);
    bulk_server_close(server);
    return close_loop();
}

static void transport(bool packs, bool resumes)
{
    int pair[2];

    assert_int_equal(bulk_pair(pair), 0);
    t.feed = pair[0];
    t.bulk = bulk_send(&loop, &cfg[0], &rng, &wire_at, 0, x[1], &id[1], "p", 1, pair[1], LIMITED,
                       ended, &out_end);
    bulk_pack(t.bulk, &(struct pack_options){packs, true, &made_up}, resumes ? broken : NULL);
    assert_int_equal(pthread_create(&t.wire, NULL, run_wire, NULL), 0);
    assert_int_equal(pthread_create(&t.feeder, NULL, feed, NULL), 0);
    uv_run(&loop, UV_RUN_DEFAULT);

    assert_true(out_end.done && in_end.done);
    shutdown(t.listener, SHUT_RDWR);
    pthread_join(t.wire, NULL);
    pthread_join(t.feeder, NULL);
    pthread_join(t.drainer, NULL);
    close(t.listener);
    assert_true(t.same);
}

static void assert_whole(void)
{
    assert_int_equal(out_end.err, 0);
    assert_int_equal(in_end.err, 0);
    assert_int_equal(t.drained, TOTAL);
    assert_int_equal(t.figures.bytes, TOTAL);
    assert_int_equal(t.figures.delivered, TOTAL);
}

static void it_is_packed(void **state)
{
    (void)state;
    transport(true, false);
    assert_whole();
    assert_in_range(t.on_wire, t.figures.sent, TOTAL * 6 / 10);
}

static void it_goes_on_where_it_broke(void **state)
{
    (void)state;
    t.cuts = 3;
    t.cut_after = 1000000;
    transport(false, true);
    assert_whole();
    assert_int_equal(t.cuts, 0);
    assert_in_range(t.on_wire, TOTAL, TOTAL + 3 * t.cut_after);
}

static void questions_and_answers_outlive_breaks(void **state)
{
    (void)state;
    t.cuts = 9;
    t.cut_after = 300000;
    transport(true, true);
    assert_whole();
    assert_int_equal(t.cuts, 0);
}

static void it_ends_if_the_receiver_has_given_up(void **state)
{
    (void)state;
    t.cuts = 1;
    t.cut_after = 1000000;
    t.forgets = true;
    transport(true, true);
    assert_int_equal(out_end.err, VI_EIO);
    assert_int_equal(in_end.err, VI_ECANCELED);
    assert_true(t.drained < TOTAL);
}

static void one_that_does_not_resume_ends_at_once(void **state)
{
    (void)state;
    t.cuts = 1;
    t.cut_after = 1000000;
    transport(true, false);
    assert_int_equal(out_end.err, VI_EIO);
    assert_int_equal(in_end.err, VI_EIO);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test_setup_teardown(it_is_packed, set_up, tear_down),
        cmocka_unit_test_setup_teardown(it_goes_on_where_it_broke, set_up, tear_down),
        cmocka_unit_test_setup_teardown(questions_and_answers_outlive_breaks, set_up, tear_down),
        cmocka_unit_test_setup_teardown(it_ends_if_the_receiver_has_given_up, set_up, tear_down),
        cmocka_unit_test_setup_teardown(one_that_does_not_resume_ends_at_once, set_up, tear_down),
    };

    if (sodium_init() < 0)
        return 1;
    signal(SIGPIPE, SIG_IGN);
    for (size_t at = 0; at < TOTAL; at += 2 * UNIT) /* every other block has zeros */
        randombytes_buf(bytes + at, UNIT);
    return cmocka_run_group_tests(tests, NULL, NULL);
}
