/* Bulk streams over loopback: both ends of one loop, what feeds and drains them in threads. */
#include <linux/sockios.h>
#include <malloc.h>
#include <poll.h>
#include <signal.h>
#include <stdatomic.h>
#include <string.h>
#include <sys/ioctl.h>

#include "peer/base/array.h"
#include "peer/base/err.h"
#include "peer/base/file.h"
#include "tests/unit/overlay/bulk/streams_loop.h"

static struct bulk_server *server;
static struct mesh_addr there;

static bool refuse;
static uint64_t bandwidth;
static vi_time silence; /* that the receiver allows */

static int on_accept(void *arg, const struct vi_id *peer, const uint8_t *purpose, size_t len,
                     bulk_done **d, void **d_arg)
{
    (void)arg;
    assert_is_ours(peer, purpose, len);
    int fd = refuse ? -1 : start_sink(d, d_arg);
    if (silence)
        bulk_server_allow_silence(server, *d_arg, silence);
    return fd;
}

static int set_up(void **state)
{
    (void)state;
    open_loop();
    server = listen_as(1, &there, on_accept);
    refuse = false;
    bandwidth = 0;
    silence = 0;
    return 0;
}

static int tear_down(void **state)
{
    (void)state;
    if (server)
        bulk_server_close(server);
    return close_loop();
}

/* A stream to the host with these keys, whose bytes are read from fd. */
static struct bulk *send_to(uint16_t port, unsigned host, int fd)
{
    struct mesh_addr at = {.family = 4, .port = port, .ip = {127, 0, 0, 1}};
    struct bulk *b = bulk_send(&loop, &cfg[0], &rng, &at, 0, x[host], &id[host], "purpose", 7, fd,
                               bandwidth, done, &out_end);
    assert_non_null(b);
    return b;
}

/* The sender ends with an error, although nobody has written to its stream or closed it. */
static void send_in_vain(uint16_t port, unsigned host)
{
    int pair[2];
    assert_int_equal(socketpair(AF_UNIX, SOCK_STREAM | SOCK_CLOEXEC, 0, pair), 0);
    (void)send_to(port, host, pair[1]);
    uv_run(&loop, UV_RUN_DEFAULT);
    assert_true(out_end.done);
    assert_int_not_equal(out_end.err, 0);
    close(pair[0]);
}

static void transport(size_t total, size_t write_chunk, size_t read_chunk, useconds_t pause)
{
    source.chunk = write_chunk;
    sink.chunk = read_chunk;
    sink.pause = pause;
    (void)send_to(there.port, 1, start_source(total));
    comes_whole();
}

/* ---- */

static void whole_and_in_order(void **state)
{
    (void)state;
    transport(24 << 20, 65536, 65536, 0);
}

/* Many small writes while earlier ones are still under way, and a reader that takes its time. */
static void slow_reader(void **state)
{
    (void)state;
    transport(6 << 20, 777, 40000, 500);
}

/* Writes each message when the one before has been taken, as a guest does that waits for answers.
 */
static void *write_in_turns(void *arg)
{
    static const size_t sizes[] = {4124, 28, 4124, 1, 16496, 100000, 4124, STREAM_RECORD, 16};
    static uint8_t b[100000];
    struct feed *f = arg;

    for (unsigned turn = 0; turn < 90; turn++) {
        size_t n = sizes[turn % ARRAY_SIZE(sizes)];
        for (size_t i = 0; i < n; i++)
            b[i] = byte_at(f->total + i);
        f->total += n;
        if (!file_send_all(f->fd, b, n))
            break;
        for (int left = 1; !ioctl(f->fd, SIOCOUTQ, &left) && left;)
            usleep(200);
    }
    close(f->fd);
    return NULL;
}

static void brief_and_long_messages(void **state)
{
    (void)state;
    (void)send_to(there.port, 1, start_thread(&source, write_in_turns));
    comes_whole();
}

static void on_under_way(uv_timer_t *t)
{
    if (!bulk_server_bytes(server, &in_end))
        return;
    uv_close((uv_handle_t *)t, NULL);
    uv_stop(&loop);
}

/* The event loop only begins and ends a stream: all bytes go from end to end while it does
 * something else. */
static void without_the_loop(void **state)
{
    uv_timer_t t; /* closed before this returns */
    struct timespec until;
    int err;
    (void)state;
    (void)send_to(there.port, 1, start_source(64 << 20));
    uv_timer_init(&loop, &t);
    uv_timer_start(&t, on_under_way, 1, 1);
    uv_run(&loop, UV_RUN_DEFAULT);
    do {
        clock_gettime(CLOCK_REALTIME, &until);
        until.tv_sec += STALL_SECONDS;
        err = pthread_timedjoin_np(sink.thread, NULL, &until);
    } while (err && made_progress());
    assert_int_equal(err, 0);
    assert_int_equal(sink.done, source.total);
    assert_false(out_end.done || in_end.done);
    uv_run(&loop, UV_RUN_DEFAULT);
    pthread_join(source.thread, NULL);
    assert_true(out_end.done && in_end.done);
    assert_int_equal(out_end.err, 0);
    assert_int_equal(in_end.err, 0);
}

static void empty(void **state)
{
    (void)state;
    transport(0, 1, 1, 0);
}

static void one_byte(void **state)
{
    (void)state;
    transport(1, 1, 1, 0);
}

static void refused(void **state)
{
    (void)state;
    refuse = true;
    send_in_vain(there.port, 1);
}

static void nobody_there(void **state)
{
    (void)state;
    send_in_vain(free_port(SOCK_STREAM), 1);
}

static void another_host_there(void **state)
{
    (void)state;
    send_in_vain(there.port, 0); /* the key of somebody else */
    assert_int_equal(accepted, 0);
}

static struct bulk *to_cancel;

/* A stream that is under way: something of it has come. Its timer looks again and again. */
static bool under_way(void)
{
    return accepted && bulk_server_bytes(server, &in_end) > 0;
}

static void on_cancel_time(uv_timer_t *t)
{
    if (!under_way())
        return;
    bulk_cancel(to_cancel);
    uv_close((uv_handle_t *)t, NULL);
}

/* Given up midway: the other end hears of it, and never takes it for the whole. */
static void cancelled(void **state)
{
    static uv_timer_t t;
    (void)state;
    sink.pause = 1000;
    to_cancel = send_to(there.port, 1, start_source((size_t)1 << 40));
    uv_timer_init(&loop, &t);
    uv_timer_start(&t, on_cancel_time, 10, 10);
    run_to_the_end();
    assert_int_equal(out_end.err, VI_ECANCELED);
    assert_true(in_end.done);
    assert_int_not_equal(in_end.err, 0);
    assert_true(sink.good);
}

static void on_cancel_came(uv_timer_t *t)
{
    if (!under_way())
        return;
    assert_int_equal(bulk_server_bytes(server, &out_end), 0); /* nobody's that came in */
    bulk_server_cancel(server, &out_end);
    assert_false(in_end.done);
    bulk_server_cancel(server, &in_end);
    uv_close((uv_handle_t *)t, NULL);
}

/* The same by who it came to. */
static void cancelled_where_it_comes(void **state)
{
    static uv_timer_t t;
    (void)state;
    sink.pause = 1000;
    (void)send_to(there.port, 1, start_source((size_t)1 << 40));
    uv_timer_init(&loop, &t);
    uv_timer_start(&t, on_cancel_came, 10, 10);
    run_to_the_end();
    assert_int_equal(in_end.err, VI_ECANCELED);
    assert_true(out_end.done);
    assert_int_not_equal(out_end.err, 0);
}

/* Who drains it goes away: the sender hears of it. */
static void reader_goes(void **state)
{
    (void)state;
    sink.chunk = 0; /* reads nothing, closes at once */
    (void)send_to(there.port, 1, start_source((size_t)1 << 40));
    uv_run(&loop, UV_RUN_DEFAULT);
    pthread_join(source.thread, NULL);
    if (accepted)
        pthread_join(sink.thread, NULL);
    assert_true(out_end.done && in_end.done);
    assert_int_not_equal(out_end.err, 0);
    assert_int_not_equal(in_end.err, 0);
}

/* ---- what is kept, and how fast ---- */

static size_t in_use_most;

static size_t in_use(void)
{
    struct mallinfo2 m = mallinfo2(); /* nothing under the sanitizers */
    return m.uordblks + m.hblkhd;
}

static void on_sample(uv_timer_t *t)
{
    size_t n = in_use();
    if (n > in_use_most)
        in_use_most = n;
    if (out_end.done && in_end.done)
        uv_close((uv_handle_t *)t, NULL);
}

/* A reader that is always behind: what waits for it stays a few MiB, however much goes through. */
static void little_is_kept(void **state)
{
    static uv_timer_t sample;
    size_t before = in_use();
    (void)state;
    in_use_most = 0;
    uv_timer_init(&loop, &sample);
    uv_timer_start(&sample, on_sample, 2, 2);
    transport(32 << 20, 65536, 65536, 300);
    assert_true(in_use_most < before + (12 << 20));
    if (!uv_is_closing((uv_handle_t *)&sample))
        uv_close((uv_handle_t *)&sample, NULL);
}

/* 3 MiB at 4 MiB/s, after a pause that lets at most 250 ms' worth through at once: the slower the
 * machine, the longer it takes, but never less. */
static void bandwidth_is_kept(void **state)
{
    vi_time began = vi_clock_boottime();
    (void)state;
    bandwidth = 4096;
    source.pause = 400000;
    transport(3 << 20, 65536, 65536, 0);
    assert_true(vi_clock_boottime() - began > 700 * VI_MSEC);
}

static void on_limit_time(uv_timer_t *t)
{
    bulk_limit(to_cancel, 4096);
    uv_close((uv_handle_t *)t, NULL);
}

/* One that had none gets a limit. */
static void a_limit_comes_later(void **state)
{
    static uv_timer_t t;
    vi_time began = vi_clock_boottime();
    (void)state;
    source.chunk = 65536;
    source.pause = 500000; /* it begins to flow when the limit is there already */
    to_cancel = send_to(there.port, 1, start_source(3 << 20));
    uv_timer_init(&loop, &t);
    uv_timer_start(&t, on_limit_time, 200, 0);
    run_to_the_end();
    assert_int_equal(in_end.err, 0);
    assert_true(vi_clock_boottime() - began >
                1000 * VI_MSEC); /* 3 MiB at 4 MiB/s, but for 250 ms' worth */
}

static void on_much_sent(uv_timer_t *t)
{
    if (bulk_bytes(to_cancel) < 256 << 20)
        return;
    bulk_limit(to_cancel, 4096);
    uv_close((uv_handle_t *)t, NULL);
}

/* What was sent without a limit doesn't count: otherwise nothing more could be sent for a minute,
 * and the stream would be given up. */
static void a_limit_comes_late(void **state)
{
    uv_timer_t t; /* closed before this returns */
    (void)state;
    to_cancel = send_to(there.port, 1, start_source(258 << 20));
    uv_timer_init(&loop, &t);
    uv_timer_start(&t, on_much_sent, 1, 1);
    uv_run(&loop, UV_RUN_DEFAULT);
    assert_true(out_end.done && in_end.done);
    pthread_join(source.thread, NULL);
    pthread_join(sink.thread, NULL);
    assert_int_equal(out_end.err, 0);
    assert_int_equal(sink.done, source.total);
}

static void stay_silent(vi_time sender_allows)
{
    int pair[2];

    assert_int_equal(bulk_pair(pair), 0);
    bulk_allow_silence(send_to(there.port, 1, pair[1]), sender_allows);
    uv_run(&loop, UV_RUN_DEFAULT);
    pthread_join(sink.thread, NULL);
    close(pair[0]);
}

/* The other end would give up first if this one had the usual limit. */
static void sender_has_its_own_silence(void **state)
{
    (void)state;
    silence = BULK_SILENCE / 2;
    stay_silent(50 * VI_MSEC);
    assert_int_equal(out_end.err, VI_ETIMEDOUT);
}

static void receiver_has_its_own_silence(void **state)
{
    (void)state;
    silence = 50 * VI_MSEC;
    stay_silent(BULK_SILENCE / 2);
    assert_int_equal(in_end.err, VI_ETIMEDOUT);
}

/* ---- a wire that is cut or bent ---- */

enum bend { CUT, FLIP, OVERSIZED };
static struct {
    pthread_t thread;
    int fd;
    enum bend how;
    size_t pos, hand; /* bytes from the sender so far; its handshake message, with its two bytes */
} wire;

/* The purpose's record is 4 + 7 + 16 bytes; the first data record follows it. */
static bool bend(uint8_t *p, ssize_t n)
{
    for (ssize_t i = 0; i < n; i++, wire.pos++) {
        size_t data = wire.hand + 27;
        if (wire.pos < 2)
            wire.hand = wire.pos == 0 ? 2U + p[i] : wire.hand + ((size_t)p[i] << 8);
        else if (wire.how == CUT && wire.pos == data + 1000000)
            return false;
        else if (wire.how == OVERSIZED && wire.pos == data + 2)
            p[i] = 0xff;
        else if (wire.how == FLIP && wire.pos == data + 1000000)
            p[i] ^= 4;
    }
    return true;
}

static void *run_wire(void *arg)
{
    struct sockaddr_in at = loopback(there.port);
    uint8_t b[16384];
    int fds[2];
    (void)arg;
    fds[0] = accept(wire.fd, NULL, NULL);
    fds[1] = socket(AF_INET, SOCK_STREAM, 0);
    for (bool go = connect(fds[1], (struct sockaddr *)&at, sizeof at) == 0; go;) {
        struct pollfd p[2] = {{.fd = fds[0], .events = POLLIN}, {.fd = fds[1], .events = POLLIN}};
        poll(p, 2, -1);
        for (int i = 0; i < 2 && go; i++) {
            ssize_t n;
            if (!p[i].revents)
                continue;
            n = recv(fds[i], b, sizeof b, 0);
            go = n > 0 && (i == 1 || bend(b, n)) && file_send_all(fds[!i], b, (size_t)n);
        }
    }
    close(fds[0]);
    close(fds[1]);
    return NULL;
}

static void over_wire(enum bend how)
{
    uint16_t port;
    memset(&wire, 0, sizeof wire);
    wire.how = how;
    wire.fd = bound_socket(SOCK_STREAM, &port);
    assert_int_equal(listen(wire.fd, 1), 0);
    assert_int_equal(pthread_create(&wire.thread, NULL, run_wire, NULL), 0);
    (void)send_to(port, 1, start_source(8 << 20));
    run_to_the_end();
    pthread_join(wire.thread, NULL);
    close(wire.fd);
    assert_true(out_end.done && in_end.done);
    assert_int_not_equal(out_end.err, 0);
    assert_true(sink.good); /* nothing that was not sent has come out */
    assert_true(sink.done < source.total);
}

static void cut_midway(void **state)
{
    (void)state;
    over_wire(CUT);
    assert_int_equal(in_end.err, VI_EIO);
    assert_true(sink.done > 0);
}

static void bent_midway(void **state)
{
    (void)state;
    over_wire(FLIP);
    assert_int_equal(in_end.err, VI_EAUTH);
    assert_true(sink.done < 1000000);
}

static void oversized_record(void **state)
{
    (void)state;
    over_wire(OVERSIZED);
    assert_int_equal(in_end.err, VI_EPROTO);
    assert_int_equal(sink.done, 0);
}

static void on_close_time(uv_timer_t *t)
{
    if (!under_way())
        return;
    bulk_server_close(server);
    server = NULL;
    uv_close((uv_handle_t *)t, NULL);
}

/* The receiving peer ends while a stream is under way: both ends are told, and nothing stays open.
 */
static void server_closes_midway(void **state)
{
    static uv_timer_t t;
    (void)state;
    (void)send_to(there.port, 1, start_source((size_t)1 << 40));
    uv_timer_init(&loop, &t);
    uv_timer_start(&t, on_close_time, 10, 10);
    run_to_the_end();
    assert_int_equal(in_end.err, VI_ECANCELED);
    assert_true(out_end.done);
    assert_int_not_equal(out_end.err, 0);
    assert_true(sink.good);
}

static atomic_bool talked;

static void *talk_garbage(void *arg)
{
    struct sockaddr_in at = loopback(there.port);
    uint8_t junk[4096], byte;
    (void)arg;
    for (unsigned i = 0; i < BULK_STREAMS_MAX + 20; i++) {
        int fd = socket(AF_INET, SOCK_STREAM, 0);
        if (connect(fd, (struct sockaddr *)&at, sizeof at) == 0) {
            randombytes_buf(junk, sizeof junk);
            (void)!send(fd, junk, i * 80 % sizeof junk, MSG_NOSIGNAL);
            shutdown(fd, SHUT_WR);
            while (recv(fd, &byte, 1, 0) > 0)
                ;
        }
        close(fd);
    }
    talked = true;
    return NULL;
}

static void on_talked(uv_timer_t *t)
{
    (void)t;
    if (talked)
        uv_stop(&loop);
}

/* Strangers with noise, more than there are places, and then a good one. */
static void garbage_first(void **state)
{
    pthread_t t;
    (void)state;
    talked = false;
    assert_int_equal(pthread_create(&t, NULL, talk_garbage, NULL), 0);
    uv_timer_start(&limit, on_talked, 10, 10);
    uv_run(&loop, UV_RUN_DEFAULT);
    pthread_join(t, NULL);
    assert_int_equal(accepted, 0);
    watch_for_stall(&limit);
    transport(100000, 1000, 1000, 0);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test_setup_teardown(whole_and_in_order, set_up, tear_down),
        cmocka_unit_test_setup_teardown(slow_reader, set_up, tear_down),
        cmocka_unit_test_setup_teardown(brief_and_long_messages, set_up, tear_down),
        cmocka_unit_test_setup_teardown(without_the_loop, set_up, tear_down),
        cmocka_unit_test_setup_teardown(empty, set_up, tear_down),
        cmocka_unit_test_setup_teardown(one_byte, set_up, tear_down),
        cmocka_unit_test_setup_teardown(refused, set_up, tear_down),
        cmocka_unit_test_setup_teardown(nobody_there, set_up, tear_down),
        cmocka_unit_test_setup_teardown(another_host_there, set_up, tear_down),
        cmocka_unit_test_setup_teardown(cancelled, set_up, tear_down),
        cmocka_unit_test_setup_teardown(cancelled_where_it_comes, set_up, tear_down),
        cmocka_unit_test_setup_teardown(reader_goes, set_up, tear_down),
        cmocka_unit_test_setup_teardown(little_is_kept, set_up, tear_down),
        cmocka_unit_test_setup_teardown(bandwidth_is_kept, set_up, tear_down),
        cmocka_unit_test_setup_teardown(a_limit_comes_later, set_up, tear_down),
        cmocka_unit_test_setup_teardown(sender_has_its_own_silence, set_up, tear_down),
        cmocka_unit_test_setup_teardown(receiver_has_its_own_silence, set_up, tear_down),
        cmocka_unit_test_setup_teardown(a_limit_comes_late, set_up, tear_down),
        cmocka_unit_test_setup_teardown(cut_midway, set_up, tear_down),
        cmocka_unit_test_setup_teardown(bent_midway, set_up, tear_down),
        cmocka_unit_test_setup_teardown(oversized_record, set_up, tear_down),
        cmocka_unit_test_setup_teardown(server_closes_midway, set_up, tear_down),
        cmocka_unit_test_setup_teardown(garbage_first, set_up, tear_down),
    };
    if (sodium_init() < 0)
        return 1;
    signal(
        SIGPIPE,
        SIG_IGN); /* as the program does: a descriptor whose reader went is an error, not an end */
    return cmocka_run_group_tests(tests, NULL, NULL);
}
