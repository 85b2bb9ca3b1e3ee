/* Bulk streams over loopback from host 0. All hosts are in one event loop, and threads feed and
 * drain a stream. */
#ifndef TESTS_UNIT_STREAMS_LOOP_H
#define TESTS_UNIT_STREAMS_LOOP_H

#include <pthread.h>

#include "overlay/bulk/bulk.h"
#include "tests/unit/overlay/bulk/stall_watch.h"
#include "tests/unit/overlay/loopback.h"
#include "tests/unit/overlay/members.h"

static uv_loop_t loop;
static uv_timer_t limit; /* bounds a test that would hang */
static struct vi_rng rng;

struct end {
    bool done;
    int err;
    uint64_t bytes;
};
static struct end out_end, in_end;
static unsigned accepted;

/* What the bytes are: any of them tells its place. */
static inline uint8_t byte_at(size_t i)
{
    return (uint8_t)((i * 2654435761U) >> 13 ^ i);
}

struct feed {
    pthread_t thread;
    int fd;
    size_t total, done, chunk;
    useconds_t pause;
    bool good;
};
static struct feed source, sink;

static inline void *write_all(void *arg)
{
    struct feed *f = arg;
    uint8_t *b = malloc(f->chunk);
    usleep(f->pause);
    while (b && f->done < f->total) {
        size_t n = f->total - f->done < f->chunk ? f->total - f->done : f->chunk;
        ssize_t w;
        for (size_t i = 0; i < n; i++)
            b[i] = byte_at(f->done + i);
        w = send(f->fd, b, n, MSG_NOSIGNAL);
        if (w <= 0)
            break;
        f->done += (size_t)w;
    }
    free(b);
    close(f->fd);
    return NULL;
}

static inline void *read_all(void *arg)
{
    struct feed *f = arg;
    uint8_t *b = malloc(f->chunk);
    ssize_t n;
    f->good = b != NULL;
    while (b && (n = read(f->fd, b, f->chunk)) > 0) {
        for (ssize_t i = 0; i < n; i++)
            f->good &= b[i] == byte_at(f->done + (size_t)i);
        f->done += (size_t)n;
        note_progress();
        if (f->pause)
            usleep(f->pause);
    }
    free(b);
    close(f->fd);
    return NULL;
}

static inline void done(void *arg, int err, const char *why, uint64_t bytes)
{
    struct end *e = arg;
    (void)why;
    assert_false(e->done);
    e->done = true;
    e->err = err;
    e->bytes = bytes;
    if (out_end.done && (in_end.done || !accepted))
        uv_stop(&loop);
}

static inline void open_loop(void)
{
    make_hosts();
    vi_rng_seed(&rng, 3);
    uv_loop_init(&loop);
    uv_timer_init(&loop, &limit);
    watch_for_stall(&limit);

    out_end = in_end = (struct end){0};
    source = sink = (struct feed){.chunk = 65536, .fd = -1};
    accepted = 0;
}

static inline int close_loop(void)
{
    uv_close((uv_handle_t *)&limit, NULL);
    for (unsigned i = 0; i < 1000 && uv_run(&loop, UV_RUN_NOWAIT); i++)
        usleep(1000);
    return uv_loop_close(&loop);
}

/* A server at a free port. on_accept gets the host's id as its argument. */
static inline struct bulk_server *listen_as(unsigned host, struct mesh_addr *at,
                                            bulk_accept *on_accept)
{
    struct bulk_server *s;
    char why[200];

    *at = (struct mesh_addr){.family = 4, .port = free_port(SOCK_STREAM), .ip = {127, 0, 0, 1}};
    s = bulk_listen(&loop, "127.0.0.1", at->port, &cfg[host], &rng, on_accept, &id[host], why,
                    sizeof why);
    assert_non_null(s);
    return s;
}

/* Returns the stream's end of the thread's socket. */
static inline int start_thread(struct feed *f, void *(*work)(void *))
{
    int pair[2];

    assert_int_equal(socketpair(AF_UNIX, SOCK_STREAM | SOCK_CLOEXEC, 0, pair), 0);
    f->fd = pair[0];
    assert_int_equal(pthread_create(&f->thread, NULL, work, f), 0);
    return pair[1];
}

static inline int start_source(size_t total)
{
    source.total = total;
    return start_thread(&source, write_all);
}

static inline void assert_is_ours(const struct vi_id *peer, const uint8_t *purpose, size_t len)
{
    assert_true(vi_id_equal(peer, &id[0]));
    assert_int_equal(len, 7);
    assert_memory_equal(purpose, "purpose", 7);
}

/* Accepts a stream. */
static inline int start_sink(bulk_done **d, void **d_arg)
{
    accepted++;
    *d = done;
    *d_arg = &in_end;
    return start_thread(&sink, read_all);
}

/* Until one stream has been accepted, and its two ends and threads have ended. */
static inline void run_to_the_end(void)
{
    uv_run(&loop, UV_RUN_DEFAULT);
    pthread_join(source.thread, NULL);
    assert_int_equal(accepted, 1);
    pthread_join(sink.thread, NULL);
}

static inline void comes_whole(void)
{
    run_to_the_end();
    assert_true(out_end.done && in_end.done);
    assert_int_equal(out_end.err, 0);
    assert_int_equal(in_end.err, 0);
    assert_int_equal(out_end.bytes, source.total);
    assert_int_equal(in_end.bytes, source.total);
    assert_int_equal(sink.done, source.total);
    assert_true(sink.good);
}

#endif
