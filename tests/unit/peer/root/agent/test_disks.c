/* Disks over the agent link. Two agents with simulated hypervisors run as processes, with a client
 * of each in this process. The tests list disks in pages, copy a disk there and back with both
 * descriptors, send an enemy's requests, and let a peer vanish. */
#include "tests/unit/peer/root/agent/agent_world.h"

#define SECTORS 4096
#define MANY    70 /* more than a page */

struct listing {
    struct result r; /* first, so that on_done() finds it */
    uint64_t room;
    struct disk_info disks[DISKS_MAX];
};

static const struct vi_id web = {.b = {0xd1}}, out = {.b = {0x71}}, back = {.b = {0x72}}, zero;

/* ---- what came back */

static void on_disks(void *arg, int err, const char *detail, const struct disk_info *d, unsigned n,
                     const struct disk_space *space)
{
    struct listing *l = arg;
    on_done(arg, err, detail);
    l->r.n = n;
    l->room = space->room;
    memcpy(l->disks, d, n * sizeof *d);
}

static void on_progress(void *arg, uint64_t in_sync, uint64_t sectors, uint64_t to_copy)
{
    struct result *r = arg;
    assert_true(in_sync <= sectors && !r->done);
    r->n++;
    r->to_copy = to_copy;
}

static struct listing disks_at(int host)
{
    struct listing l;
    assert_int_equal(ASK(l.r, hosts[host].disks->ops->list(hosts[host].disks, on_disks, &l)), 0);
    return l;
}

static int end_in_order(void **state)
{
    for (int i = 0; i < 2; i++) {
        drop_client(&hosts[i]);
        assert_int_equal(stop_agent(&hosts[i], SIGTERM), 0);
    }
    return teardown(state);
}

static void pair(int fds[2])
{
    assert_int_equal(socketpair(AF_UNIX, SOCK_STREAM | SOCK_CLOEXEC, 0, fds), 0);
}

/* ---- tests */

static void lists_come_in_pages(void **state)
{
    static struct result r;
    static struct listing all;
    (void)state;
    for (unsigned i = 0; i < MANY; i++) {
        struct vi_id id = {.b = {0xe0, (uint8_t)i}};
        char name[16];
        snprintf(name, sizeof name, "d%u", i);
        assert_int_equal(ASK(r, hosts[0].disks->ops->create(hosts[0].disks, &id, name, 8, NULL,
                                                            NULL, on_done, &r)),
                         0);
    }
    all = disks_at(0);
    assert_int_equal(all.r.n, MANY);
    assert_true(all.room > 0);
    for (unsigned i = 0; i < MANY; i++) {
        assert_int_equal(all.disks[i].record.sectors, 8);
        assert_int_equal(all.disks[i].record.kind, DISK_TRUE);
        assert_true(all.disks[i].device[0] == '/' && !all.disks[i].busy);
        assert_int_equal(ASK(r, hosts[0].disks->ops->remove(hosts[0].disks, &all.disks[i].record.id,
                                                            on_done, &r)),
                         0);
    }
    assert_int_equal(disks_at(0).r.n, 0);
}

static uint64_t move(int from, int to, const struct vi_id *handover, bool base_there,
                     uint64_t generation)
{
    static struct result r, mirror, serve;
    struct disks *a = hosts[from].disks, *b = hosts[to].disks;
    int data[2], hashes[2] = {-1, -1};
    memset(&serve, 0, sizeof serve);
    pair(data);
    if (base_there)
        pair(hashes);
    assert_int_equal(
        ASK(r, b->ops->place(b, handover, &web, "web", SECTORS, base_there, "", on_done, &r)), 0);
    assert_int_equal(b->ops->serve(b, handover, &web, data[1], hashes[1], on_done, &serve), 0);
    assert_int_equal(ASK(mirror, a->ops->mirror(a, handover, &web, data[0], hashes[0], on_progress,
                                                on_done, &mirror)),
                     0);
    assert_true(mirror.n > 0);
    assert_int_equal(ASK(r, a->ops->finish(a, handover, &web, on_done, &r)), 0);
    assert_int_equal(ASK(r, b->ops->complete(b, handover, &web, on_done, &r)), 0);
    until(&serve.done);
    assert_int_equal(serve.err, 0);
    assert_int_equal(ASK(r, b->ops->own(b, handover, &web, generation + 1, on_done, &r)), 0);
    assert_int_equal(ASK(r, a->ops->retire(a, handover, &web, generation, on_done, &r)), 0);
    return mirror.to_copy;
}

static void a_disk_moves_and_comes_back(void **state)
{
    static struct result r;
    (void)state;
    assert_int_equal(ASK(r, hosts[0].disks->ops->create(hosts[0].disks, &web, "web", SECTORS, NULL,
                                                        NULL, on_done, &r)),
                     0);
    assert_int_equal(move(0, 1, &out, false, 1), SECTORS);
    assert_int_equal(disks_at(0).disks[0].record.kind, DISK_OLD);
    assert_true(vi_id_equal(&disks_at(0).disks[0].record.by, &out));
    assert_int_equal(move(1, 0, &back, true, 2), 0); /* nothing was written */
    assert_int_equal(disks_at(0).disks[0].record.generation, 3);
}

static void an_enemy_is_refused(void **state)
{
    static struct result r;
    struct disks *a = hosts[0].disks;
    struct vi_id strange = {.b = {0x55}};
    int pipes[2], data[2], hashes[2];
    (void)state;
    assert_int_equal(ASK(r, a->ops->create(a, &zero, "zero", 8, NULL, NULL, on_done, &r)),
                     VI_EPROTO);
    assert_int_equal(ASK(r, a->ops->create(a, &strange, "../x", 8, NULL, NULL, on_done, &r)),
                     VI_EINVAL);
    assert_int_equal(ASK(r, a->ops->create(a, &strange, "x", UINT64_MAX, NULL, NULL, on_done, &r)),
                     VI_EPROTO);
    assert_int_equal(ASK(r, a->ops->adopt(a, &strange, "x", "/etc/passwd", on_done, &r)),
                     VI_EREFUSED);
    assert_int_equal(ASK(r, a->ops->adopt(a, &strange, "x", "/tmp/../etc/passwd", on_done, &r)),
                     VI_EPROTO);
    assert_int_equal(ASK(r, a->ops->remove(a, &strange, on_done, &r)), VI_ENOTFOUND);
    assert_int_equal(ASK(r, a->ops->own(a, &zero, &web, 9, on_done, &r)), VI_EPROTO);
    assert_int_equal(ASK(r, a->ops->own(a, &out, &web, 9, on_done, &r)),
                     VI_ENOTFOUND); /* not that handover's */
    assert_int_equal(ASK(r, a->ops->place(a, &out, &web, "web", SECTORS, true, "", on_done, &r)),
                     VI_EEXIST);
    pair(data);
    assert_int_equal(ASK(r, a->ops->serve(a, &out, &web, data[0], -1, on_done, &r)),
                     VI_ESTATE); /* the true copy is never written to */
    close(data[1]);
    assert_int_equal(pipe(pipes), 0);
    assert_int_equal(ASK(r, a->ops->mirror(a, &out, &web, pipes[1], -1, NULL, on_done, &r)),
                     VI_EINVAL);
    close(pipes[0]);
    assert_int_equal(pipe(pipes), 0);
    pair(data);
    assert_int_equal(ASK(r, a->ops->mirror(a, &out, &web, data[0], pipes[1], NULL, on_done, &r)),
                     VI_EINVAL);
    close(pipes[0]);
    close(data[1]);
    pair(data);
    pair(hashes);
    assert_int_equal(
        ASK(r, a->ops->mirror(a, &out, &strange, data[0], hashes[0], NULL, on_done, &r)),
        VI_ENOTFOUND);
    close(data[1]);
    close(hashes[1]);
    assert_int_equal(disks_at(0).r.n, 1);
}

/* The vanished peer's copies end and the disk stays usable. The next peer finds everything
 * unchanged. */
static void a_peer_vanishes(void **state)
{
    static struct result m, r;
    int data[2];
    (void)state;
    memset(&m, 0, sizeof m);
    pair(data);
    assert_int_equal(
        hosts[0].disks->ops->mirror(hosts[0].disks, &out, &web, data[0], -1, NULL, on_done, &m), 0);
    assert_true(disks_at(0).disks[0].busy);
    drop_client(&hosts[0]);
    close(data[1]);
    assert_true(m.done);
    assert_int_equal(m.err, VI_ECANCELED);
    hand_link(&hosts[0]);
    for (int i = 0; disks_at(0).disks[0].busy; i++) {
        assert_true(i < WAIT * 20);
        usleep(50000);
    }
    assert_int_equal(ASK(r, hosts[0].disks->ops->finish(hosts[0].disks, &out, &web, on_done, &r)),
                     VI_EIO);
    assert_int_equal(ASK(r, hosts[0].disks->ops->remove(hosts[0].disks, &web, on_done, &r)), 0);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(lists_come_in_pages),
        cmocka_unit_test(a_disk_moves_and_comes_back),
        cmocka_unit_test(an_enemy_is_refused),
        cmocka_unit_test(a_peer_vanishes),
    };
    without_network = true;
    return cmocka_run_group_tests(tests, setup, end_in_order);
}
