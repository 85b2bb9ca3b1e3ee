/* Bulk streams whose sender can't connect: the other connects, or both connect to a relay. Over
 * loopback, sender, receiver and relay in one loop, what feeds and drains in threads. */
#include <string.h>

#include "peer/base/err.h"
#include "tests/unit/overlay/bulk/streams_loop.h"

enum { SENDER, RECEIVER, RELAY, HOSTS };

static struct bulk_server *server[HOSTS];
static struct mesh_addr at[HOSTS];
static const uint8_t token[BULK_TOKEN] = "sixteen letters",
                     other_token[BULK_TOKEN] = "other sixteen l";

static int on_accept(void *arg, const struct vi_id *peer, const uint8_t *purpose, size_t len,
                     bulk_done **d, void **d_arg)
{
    assert_true(arg == &id[RECEIVER]);
    assert_is_ours(peer, purpose, len); /* the relay is none of the two */
    return start_sink(d, d_arg);
}

static int set_up(void **state)
{
    (void)state;
    open_loop();
    for (unsigned i = 0; i < HOSTS; i++)
        server[i] = listen_as(i, &at[i], on_accept);
    return 0;
}

static int tear_down(void **state)
{
    (void)state;
    for (unsigned i = 0; i < HOSTS; i++)
        bulk_server_close(server[i]);
    return close_loop();
}

static struct bulk *send_through(size_t total)
{
    struct bulk *b =
        bulk_send_through(&loop, &cfg[SENDER], &rng, &at[RELAY], 0, token, x[RECEIVER],
                          &id[RECEIVER], "purpose", 7, start_source(total), 0, done, &out_end);
    assert_non_null(b);
    return b;
}

static struct bulk *send_await(size_t total)
{
    struct bulk *b = bulk_send_await(server[SENDER], token, x[RECEIVER], &id[RECEIVER], "purpose",
                                     7, start_source(total), 0, done, &out_end);
    assert_non_null(b);
    return b;
}

static void reversed(void **state)
{
    (void)state;
    send_await(6 << 20);
    assert_int_equal(bulk_server_dial(server[RECEIVER], &at[SENDER], 0, BULK_REVERSE, token), 0);
    assert_int_equal(bulk_server_dial(server[RECEIVER], &at[SENDER], 0, BULK_REVERSE, token),
                     0); /* asked again: once */
    comes_whole();
}

static void relayed(void **state)
{
    (void)state;
    assert_int_equal(bulk_server_splice(server[RELAY], token, 0), 0);
    assert_int_equal(bulk_server_splice(server[RELAY], token, 0), 0);
    send_through(12 << 20);
    assert_int_equal(bulk_server_dial(server[RECEIVER], &at[RELAY], 0, BULK_JOIN, token), 0);
    comes_whole();
}

/* The relay keeps no more than what it reads at once, whoever is slow. */
static void relayed_slowly(void **state)
{
    (void)state;
    sink.pause = 2000;
    assert_int_equal(bulk_server_splice(server[RELAY], token, 0), 0);
    assert_int_equal(bulk_server_dial(server[RECEIVER], &at[RELAY], 0, BULK_JOIN, token), 0);
    send_through(6 << 20);
    comes_whole();
}

static void relays_bandwidth(void **state)
{
    vi_time began = vi_clock_boottime();
    (void)state;
    assert_int_equal(bulk_server_splice(server[RELAY], token, 1024), 0);
    assert_int_equal(bulk_server_dial(server[RECEIVER], &at[RELAY], 0, BULK_JOIN, token), 0);
    send_through(2 << 20);
    comes_whole();
    assert_true(vi_clock_boottime() - began > VI_SEC); /* 2 MiB at 1 MiB/s, a quarter at once */
}

/* Who says a token that nobody gave is not joined to anybody. */
static void unknown_tokens(void **state)
{
    (void)state;
    bulk_open_within(send_await(1000), 2 * VI_SEC);
    assert_int_equal(bulk_server_splice(server[RELAY], token, 0), 0);
    assert_int_equal(bulk_server_dial(server[RECEIVER], &at[SENDER], 0, BULK_REVERSE, other_token),
                     0);
    assert_int_equal(bulk_server_dial(server[RECEIVER], &at[RELAY], 0, BULK_JOIN, other_token), 0);
    assert_int_equal(bulk_server_dial(server[RECEIVER], &at[SENDER], 0, BULK_JOIN, token),
                     0); /* not its sort */
    uv_run(&loop, UV_RUN_DEFAULT);
    pthread_join(source.thread, NULL);
    assert_int_equal(accepted, 0);
    assert_true(out_end.done);
    assert_int_equal(out_end.err, VI_ETIMEDOUT);
    assert_int_equal(out_end.bytes, 0);
}

/* Another host that learned the token gets nothing but an end of the stream. */
static void wrong_host(void **state)
{
    struct bulk *b;
    (void)state;
    b = send_await(1000);
    assert_int_equal(bulk_server_dial(server[RELAY], &at[SENDER], 0, BULK_REVERSE, token), 0);
    assert_false(bulk_opened(b));
    uv_run(&loop, UV_RUN_DEFAULT);
    pthread_join(source.thread, NULL);
    assert_int_equal(accepted, 0);
    assert_true(out_end.done);
    assert_int_not_equal(out_end.err, 0);
    assert_int_equal(out_end.bytes, 0);
}

static void splices_are_bounded(void **state)
{
    uint8_t t[BULK_TOKEN] = {0};
    (void)state;
    for (unsigned i = 0; i < BULK_SPLICES_MAX; i++) {
        t[0] = (uint8_t)i;
        assert_int_equal(bulk_server_splice(server[RELAY], t, 0), 0);
    }
    t[0] = 99;
    assert_int_equal(bulk_server_splice(server[RELAY], t, 0), VI_EFULL);
    t[0] = 3;
    assert_int_equal(bulk_server_splice(server[RELAY], t, 0), 0); /* known already */
}

static void cut_hello(void **state)
{
    struct sockaddr_in a = loopback(at[RELAY].port);
    static const char *const says[] = {"V", "Violin\1", "Violin\2", "Violin\1\1short",
                                       "Violin\1\7sixteen letters"};
    int fd[5];
    char c;
    (void)state;
    for (unsigned i = 0; i < 5; i++) {
        fd[i] = socket(AF_INET, SOCK_STREAM | SOCK_CLOEXEC, 0);
        assert_int_equal(connect(fd[i], (struct sockaddr *)&a, sizeof a), 0);
        assert_true(send(fd[i], says[i], strlen(says[i]), 0) > 0);
    }
    for (unsigned ms = 0;
         ms < 10000 && (recv(fd[2], &c, 1, MSG_DONTWAIT) || recv(fd[4], &c, 1, MSG_DONTWAIT));
         ms++) {
        uv_run(&loop, UV_RUN_NOWAIT);
        usleep(1000);
    }
    for (unsigned i = 0; i < 5;
         i++) { /* what can't be a hello any more was closed, the rest waits */
        bool open = recv(fd[i], &c, 1, MSG_DONTWAIT) < 0;
        assert_int_equal(open, i == 0 || i == 1 || i == 3);
        close(fd[i]);
    }
}

#define T(f) cmocka_unit_test_setup_teardown(f, set_up, tear_down)

int main(void)
{
    const struct CMUnitTest tests[] = {
        T(reversed),       T(relayed),    T(relayed_slowly),      T(relays_bandwidth),
        T(unknown_tokens), T(wrong_host), T(splices_are_bounded), T(cut_hello),
    };
    if (sodium_init() < 0)
        return 2;
    return cmocka_run_group_tests(tests, NULL, NULL);
}
