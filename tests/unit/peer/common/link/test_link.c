/* The agent link: messages, descriptors, back pressure, an enemy at the other end. */
#include <string.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/socket.h>
#include <sys/stat.h>
#include <unistd.h>

#include "peer/common/link/request.h"
#include "peer/base/err.h"
#include "peer/common/link/link.h"
#include "peer/common/link/wire.h"
#include "tests/unit/unit.h"

struct seen {
    unsigned messages, lost, with_fd;
    uint64_t last;
    struct link *l;
    bool close_at_first;
};

static void on_message(void *arg, const struct link_message *m, int *fd)
{
    struct seen *s = arg;
    struct vi_reader r = m->body;
    s->messages++;
    s->last = vi_read_uint(&r, UINT64_MAX);
    struct stat st;
    if (*fd >= 0 && !fstat(*fd, &st))
        s->with_fd++;
    if (s->close_at_first) {
        link_close(s->l);
        s->l = NULL;
    }
}

static void on_lost(void *arg, const char *why)
{
    struct seen *s = arg;
    assert_non_null(why);
    s->lost++;
}

static size_t number(uint8_t *out, size_t cap, uint64_t v, size_t filling)
{
    static uint8_t zeros[LINK_MESSAGE_MAX];
    struct vi_writer w;
    vi_writer_init(&w, out, cap);
    if (filling) {
        link_write_request(&w, (uint32_t)v, "list");
        vi_write_bin(&w, zeros, filling);
    } else {
        link_write_notification(&w, "event");
        vi_write_uint(&w, v);
    }
    assert_int_equal(w.err, 0);
    return w.len;
}

static void run(uv_loop_t *loop)
{
    for (int i = 0; i < 50; i++)
        uv_run(loop, UV_RUN_NOWAIT);
}

static void messages_and_descriptors_arrive(void **state)
{
    (void)state;
    uv_loop_t loop;
    int fds[2];
    struct seen a = {0}, b = {0};
    uint8_t m[128];
    uv_loop_init(&loop);
    assert_int_equal(link_pair(fds), 0);
    a.l = link_open(&loop, fds[0], on_message, on_lost, &a);
    b.l = link_open(&loop, fds[1], on_message, on_lost, &b);
    assert_int_equal(link_send(a.l, m, number(m, sizeof m, 7, 0), -1), 0);
    assert_int_equal(link_send(a.l, m, number(m, sizeof m, 8, 0), STDOUT_FILENO), 0);
    run(&loop);
    assert_int_equal(b.messages, 2);
    assert_int_equal(b.last, 8);
    assert_int_equal(b.with_fd, 1);
    b.close_at_first = true;
    assert_int_equal(link_send(a.l, m, number(m, sizeof m, 9, 0), -1), 0);
    run(&loop);
    assert_int_equal(b.messages, 3);
    assert_int_equal(b.lost, 0);
    assert_int_equal(a.lost, 1);
    link_close(a.l);
    run(&loop);
    assert_int_equal(uv_loop_close(&loop), 0);
}

/* Two ends of a link. Nobody reads at b until open_b(). */
struct pair {
    uv_loop_t loop;
    int fds[2];
    struct seen a, b;
    uint8_t m[LINK_MESSAGE_MAX];
};

static int open_a(void **state)
{
    struct pair *p = *state = calloc(1, sizeof *p);

    uv_loop_init(&p->loop);
    assert_int_equal(link_pair(p->fds), 0);
    p->a.l = link_open(&p->loop, p->fds[0], on_message, on_lost, &p->a);
    return 0;
}

static void open_b(struct pair *p)
{
    p->b.l = link_open(&p->loop, p->fds[1], on_message, on_lost, &p->b);
}

static int close_both(void **state)
{
    struct pair *p = *state;

    link_close(p->a.l);
    link_close(p->b.l);
    run(&p->loop);
    int err = uv_loop_close(&p->loop);
    free(p);
    return err;
}

static int send_number(struct pair *p, struct link *l, uint64_t v, size_t filling, int fd)
{
    return link_send(l, p->m, number(p->m, sizeof p->m, v, filling), fd);
}

static void a_slow_reader_is_waited_for(void **state)
{
    enum { MANY = 20000, WITH_FD = 400 };
    struct pair *p = *state;

    for (unsigned i = 0; i < MANY; i++)
        assert_int_equal(send_number(p, p->a.l, i, 0, i % (MANY / WITH_FD) ? -1 : STDOUT_FILENO),
                         0);
    assert_int_equal(link_send(p->a.l, p->m, sizeof p->m + 1, -1), VI_EINVAL);

    open_b(p);
    for (unsigned i = 0; i < MANY && p->b.messages < MANY; i++) {
        uv_run(&p->loop, UV_RUN_NOWAIT);
        assert_int_equal(p->b.last + 1, p->b.messages);
    }
    assert_int_equal(p->b.messages, MANY);
    assert_int_equal(p->b.with_fd, WITH_FD);
    assert_int_equal(p->a.lost + p->b.lost, 0);
}

static void overflow(struct pair *p, size_t filling, int fd, unsigned at_least)
{
    unsigned sent = 0;
    int err;

    while (!(err = send_number(p, p->a.l, sent, filling, fd)))
        sent++;
    assert_int_equal(err, VI_EIO);
    assert_true(sent >= at_least);
    assert_int_equal(p->a.lost, 0); /* never from inside link_send() */
    assert_int_equal(send_number(p, p->a.l, 0, 0, -1), VI_EIO);

    open_b(p);
    run(&p->loop);
    assert_int_equal(p->a.lost, 1);
    assert_int_equal(p->b.lost, 1);
}

static void too_many_bytes_end_the_link_at_both_sides(void **state)
{
    overflow(*state, 60000, -1, LINK_QUEUE_BYTES / LINK_MESSAGE_MAX);
}

static void too_many_descriptors_end_the_link_at_both_sides(void **state)
{
    overflow(*state, 4000, STDOUT_FILENO, LINK_QUEUE_FDS);
}

static void who_reads_no_answers_is_not_heard(void **state)
{
    enum { ANSWERS = 1000 };
    struct pair *p = *state;

    open_b(p);
    link_hold(p->b.l, true);
    link_push_back(p->a.l);
    for (unsigned i = 0; i < ANSWERS; i++)
        assert_int_equal(send_number(p, p->a.l, i, 4000, -1), 0);
    assert_int_equal(send_number(p, p->b.l, 7, 0, -1), 0);
    run(&p->loop);
    assert_int_equal(p->a.messages + p->b.messages, 0);

    link_hold(p->b.l, false);
    for (unsigned i = 0; i < ANSWERS && p->b.messages < ANSWERS; i++)
        run(&p->loop);
    assert_int_equal(p->b.messages, ANSWERS);
    assert_int_equal(p->a.messages, 1);
}

static void a_held_link_notices_its_end(void **state)
{
    struct pair *p = *state;

    link_hold(p->a.l, true);
    close(p->fds[1]);
    run(&p->loop);
    assert_int_equal(p->a.lost, 1);
}

static void garbage_ends_the_link(void **state)
{
    (void)state;
    uv_loop_t loop;
    int fds[2];
    struct seen a = {0};
    uv_loop_init(&loop);
    assert_int_equal(link_pair(fds), 0);
    a.l = link_open(&loop, fds[0], on_message, on_lost, &a);
    assert_int_equal(send(fds[1], "\xdd\xff\xff\xff\xff", 5, 0), 5);
    run(&loop);
    assert_int_equal(a.messages, 0);
    assert_int_equal(a.lost, 1);
    assert_int_equal(link_send(a.l, "\x90", 1, -1), VI_EIO);
    link_close(a.l);
    close(fds[1]);
    run(&loop);
    assert_int_equal(uv_loop_close(&loop), 0);
    assert_int_equal(socketpair(AF_UNIX, SOCK_STREAM, 0, fds), 0);
    assert_null(link_open(&loop, fds[0], on_message, on_lost, &a));
    close(fds[1]);
}

static void a_guest_reads_back(void **state)
{
    (void)state;
    struct hv_guest g, back;
    uint8_t m[4096];
    struct vi_writer w;
    struct vi_reader r;
    memset(&g, 0, sizeof g);
    g.domid = 7;
    g.uuid.b[3] = 9;
    snprintf(g.name, sizeof g.name, "guest");
    g.state = HV_SUSPENDED;
    g.reason = HV_SUSPEND;
    g.n_vifs = HV_VIFS_MAX;
    g.n_disks = HV_DISKS_MAX;
    for (unsigned i = 0; i < HV_VIFS_MAX; i++) {
        snprintf(g.vifs[i].bridge, 16, "vi-1234567%u", i % 10);
        g.disks[i].kind = HV_DISK_SHARED;
        snprintf(g.disks[i].storage_id, 64, "storage%u", i);
    }
    g.report.present = true;
    g.report.steal_ms = 12345;
    g.max_kb = 1u << 30;
    snprintf(g.why_not, sizeof g.why_not, "because");
    vi_writer_init(&w, m, sizeof m);
    codec_write(&w, &link_guest, &g);
    assert_int_equal(w.err, 0);
    assert_true(w.len < 2048); /* what the agent's pages count on */
    vi_reader_init(&r, m, w.len);
    codec_read(&r, &link_guest, &back);
    assert_int_equal(vi_read_end(&r), 0);
    assert_memory_equal(&g, &back, sizeof g);
    for (size_t cut = 0; cut < w.len; cut++) {
        vi_reader_init(&r, m, cut);
        codec_read(&r, &link_guest, &back);
        assert_int_not_equal(r.err, 0);
    }
}

static int request(const char *method, uint32_t domid, size_t id_len, bool more)
{
    uint8_t m[256], id[32] = {1};
    struct link_message lm;
    struct agent_request q;
    struct vi_writer w;
    vi_writer_init(&w, m, sizeof m);
    link_write_request(&w, 5, method);
    vi_write_array(&w, more ? 3 : 2);
    vi_write_uint(&w, domid);
    vi_write_bin(&w, id, id_len);
    if (more)
        vi_write_uint(&w, 1);
    assert_int_equal(link_decode(&lm, m, w.len), 0);
    int err = agent_request_decode(&q, &lm);
    assert_int_equal(q.id, 5);
    return err;
}

static void bad_requests_are_refused(void **state)
{
    (void)state;
    assert_int_equal(request("destroy", 3, 16, false), 0);
    assert_int_equal(request("destroy", 0, 16, false), VI_EPROTO);
    assert_int_equal(request("destroy", 0x7ff0, 16, false), VI_EPROTO);
    assert_int_equal(request("destroy", 3, 15, false), VI_EPROTO);
    assert_int_equal(request("destroy", 3, 16, true), VI_EPROTO);
    assert_int_equal(request("set_memory", 3, 16, true), 0);
    assert_int_equal(request("set_memory", 3, 16, false), VI_EPROTO);
    assert_int_equal(request("list", 3, 16, false), VI_EPROTO);
    assert_int_equal(request("format", 3, 16, false), VI_EUNSUPPORTED);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(messages_and_descriptors_arrive),
        cmocka_unit_test_setup_teardown(a_slow_reader_is_waited_for, open_a, close_both),
        cmocka_unit_test_setup_teardown(too_many_bytes_end_the_link_at_both_sides, open_a,
                                        close_both),
        cmocka_unit_test_setup_teardown(too_many_descriptors_end_the_link_at_both_sides, open_a,
                                        close_both),
        cmocka_unit_test_setup_teardown(who_reads_no_answers_is_not_heard, open_a, close_both),
        cmocka_unit_test_setup_teardown(a_held_link_notices_its_end, open_a, close_both),
        cmocka_unit_test(garbage_ends_the_link),
        cmocka_unit_test(a_guest_reads_back),
        cmocka_unit_test(bad_requests_are_refused),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
