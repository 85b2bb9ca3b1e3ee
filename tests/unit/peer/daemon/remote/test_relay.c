/* Frames, and the relay between a plain socket and a framed one. */
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include <signal.h>
#include <sodium.h>
#include <sys/socket.h>
#include <unistd.h>

#include "peer/base/rng.h"
#include "peer/daemon/remote/frames.h"
#include "peer/daemon/remote/relay.h"
#include "tests/unit/unit.h"

#define SEED   31
#define ROUNDS 200
#define BYTES  (1 << 20)

static struct vi_rng rng;
static uv_loop_t loop;
static uint8_t sent[BYTES], came[2 * BYTES];

static size_t up_to(size_t most, size_t left)
{
    size_t n = vi_rng_below(&rng, (uint32_t)most + 1);
    return n < left ? n : left;
}

/* However the bytes are put into frames, empty ones too, and however those are cut. */
static void test_frames_come_back(void **unused)
{
    (void)unused;
    for (unsigned round = 0; round < ROUNDS; round++) {
        size_t most = round % 2 ? FRAMES_MOST : 3, total = up_to(4 * most + 100, BYTES);
        size_t len = 0, got = 0;
        struct frames_reader r = {0};

        for (size_t at = 0, n; at < total; at += n) {
            n = up_to(most, total - at);
            memcpy(came + len, sent + at, n);
            len += frames_wrap(came + len, n);
        }
        for (size_t at = 0, n; at < len; at += n) {
            n = up_to(most, len - at);
            size_t kept = frames_unwrap(&r, came + at, n);
            assert_memory_equal(came + at, sent + got, kept);
            got += kept;
        }
        assert_int_equal(got, total);
    }
}

static void make_pair(int fd[2])
{
    assert_int_equal(socketpair(AF_UNIX, SOCK_STREAM | SOCK_NONBLOCK, 0, fd), 0);
}

static void finish(struct relay *r, int a, int b)
{
    relay_close(r);
    close(a);
    close(b);
    assert_int_equal(uv_run(&loop, UV_RUN_DEFAULT), 0);
}

/* Two relays, as on two hosts. The reader is slow, and types although the writer has gone. */
static void test_the_end_comes_behind_the_bytes(void **unused)
{
    int from[2], wire[2], to[2];
    size_t written = 0, got = 0;
    ssize_t n;
    (void)unused;
    make_pair(from);
    make_pair(wire);
    make_pair(to);
    struct relay *r[] = {relay_open(&loop, from[1], wire[0]), relay_open(&loop, to[1], wire[1])};

    while ((n = read(to[0], came + got, 1 + up_to(2000, BYTES))) != 0 && (n > 0 || r[1])) {
        got += n > 0 ? (size_t)n : 0;
        n = written < BYTES ? write(from[0], sent + written, BYTES - written) : 0;
        written += n > 0 ? (size_t)n : 0;
        if (n > 0 && written == BYTES) {
            close(from[0]);
            assert_int_equal(write(to[0], "x", 1), 1);
        }

        uv_run(&loop, UV_RUN_NOWAIT);
        for (unsigned i = 0; i < 2; i++)
            if (r[i] && !relay_turn(r[i], 0)) {
                relay_close(r[i]);
                r[i] = NULL;
            }
    }
    assert_int_equal(got, BYTES);
    assert_memory_equal(came, sent, BYTES);
    finish(NULL, to[0], -1);
}

static void test_silence_gets_empty_frames(void **unused)
{
    int plain[2], wire[2];
    vi_time before = vi_clock_boottime();
    (void)unused;
    make_pair(plain);
    make_pair(wire);
    struct relay *r = relay_open(&loop, plain[1], wire[1]);

    assert_true(relay_turn(r, before));
    assert_int_equal(read(wire[0], came, BYTES), -1);
    before = vi_clock_boottime();
    for (vi_time t = RELAY_BEAT; t < 2 * RELAY_STUCK; t += RELAY_BEAT) {
        assert_true(relay_turn(r, before + t));
        assert_int_equal(read(wire[0], came, BYTES), FRAMES_HEAD);
        assert_memory_equal(came, "\0\0", FRAMES_HEAD);
    }
    finish(r, plain[0], wire[0]);
}

static void test_one_that_is_stuck_ends(void **unused)
{
    int plain[2], wire[2];
    (void)unused;
    make_pair(plain);
    make_pair(wire);
    struct relay *r = relay_open(&loop, plain[1], wire[1]);

    for (unsigned i = 0; i < ROUNDS; i++) {
        (void)!write(plain[0], sent, BYTES);
        uv_run(&loop, UV_RUN_NOWAIT);
    }
    assert_true(relay_turn(r, 0));
    assert_false(relay_turn(r, vi_clock_boottime() + RELAY_STUCK));
    finish(r, plain[0], wire[0]);
}

int main(void)
{
    const struct CMUnitTest tests[] = {cmocka_unit_test(test_frames_come_back),
                                       cmocka_unit_test(test_the_end_comes_behind_the_bytes),
                                       cmocka_unit_test(test_silence_gets_empty_frames),
                                       cmocka_unit_test(test_one_that_is_stuck_ends)};
    if (sodium_init() < 0 || uv_loop_init(&loop))
        return 1;

    signal(SIGPIPE, SIG_IGN);
    vi_rng_seed(&rng, SEED);
    vi_rng_bytes(&rng, sent, sizeof sent);
    return cmocka_run_group_tests(tests, NULL, NULL) || uv_loop_close(&loop);
}
