/* Simulated guests that write to their disks, on two hosts in one process: a disk moves with its
 * guest while it is written to, and comes back; is cut; its guest and host go on from what they
 * kept; nobody else gets it. */
#include <sys/un.h>

#include "tests/unit/xen/disks/two_hosts.h"
#include "xen/simulated/simulated.h"

#define DISK_SIZE 8192 /* sectors: 4 MiB */

static struct hypervisor *hv[2];
static struct hv_guest first_listed;
static struct hv_description described;

/* ---- what comes back */

static void on_restore(void *arg, int err, const char *detail, uint32_t domid, uint64_t kb)
{
    (void)domid, (void)kb;
    on_done(arg, err, detail);
}

static void on_guests(void *arg, int err, const struct hv_guest *g, unsigned n)
{
    on_done(arg, err, "");
    ((struct result *)arg)->n = n;
    if (n)
        first_listed = g[0];
}

static void on_describe(void *arg, int err, const char *detail, const struct hv_description *d)
{
    on_done(arg, err, detail);
    described = *d;
}

static void run(unsigned ms)
{
    run_until(&(struct result){0}, ms);
}

/* ---- hosts */

static void open_hypervisor(int i)
{
    char dir[96], why[256] = "";
    struct hypervisor_simulated_config s = {.dir = dir, .disks = hosts[i]};
    snprintf(dir, sizeof dir, "%s/sim%d", base, i);
    hv[i] = hypervisor_simulated_open(&loop, &s, why, sizeof why);
    if (!hv[i])
        fail_msg("%s", why);
}

static int begin(void **state)
{
    set_up(state);
    open_hypervisor(0);
    open_hypervisor(1);
    return 0;
}

static int end(void **state)
{
    hv[0]->ops->close(hv[0]);
    hv[1]->ops->close(hv[1]);
    return tear_down(state);
}

/* A line to the host's control socket, its answer back. */
static const char *say(int host, const char *line)
{
    static char answer[4096];
    struct sockaddr_un sa = {.sun_family = AF_UNIX};
    int fd = socket(AF_UNIX, SOCK_STREAM | SOCK_CLOEXEC, 0);
    size_t n = 0;
    snprintf(sa.sun_path, sizeof sa.sun_path, "%s/sim%d/sim.sock", base, host);
    assert_int_equal(connect(fd, (struct sockaddr *)&sa, sizeof sa), 0);
    assert_int_equal(send(fd, line, strlen(line), 0), strlen(line));
    assert_int_equal(send(fd, "\n", 1, 0), 1);
    for (int i = 0; i < 4000 && !memchr(answer, '\n', n); i++) {
        ssize_t got = recv(fd, answer + n, sizeof answer - 1 - n, MSG_DONTWAIT);
        n += got > 0 ? (size_t)got : 0;
        if (got <= 0)
            run(5);
    }
    close(fd);
    run(5);
    answer[n] = '\0';
    answer[strcspn(answer, "\n")] = '\0';
    return answer;
}

static void create_disk(int host, const struct vi_id *id, const char *name)
{
    struct result r;
    assert_int_equal(
        ASK(r, hosts[host]->ops->create(hosts[host], id, name, DISK_SIZE, NULL, NULL, on_done, &r)),
        0);
}

static void create_guest(int host)
{
    char line[300];
    snprintf(line, sizeof line,
             "create name=g uuid=%032x memory=64 maxmem=64 vcpus=1 mac=00:16:3e:00:00:01 "
             "bridge=vi-ab000000 "
             "used=4 disk=web:xvdb writes=400",
             1);
    if (strncmp(say(host, line), "ok", 2))
        fail_msg("%s", say(host, "list"));
}

/* How many blocks it has written; none of them may be bad. */
static unsigned verify(int host)
{
    unsigned blocks = 0, bad = 1, errors = 1;
    const char *a = say(host, "verify g");
    if (sscanf(a, "ok blocks=%u bad=%u errors=%u", &blocks, &bad, &errors) != 3 || bad || errors)
        fail_msg("%s", a);
    return blocks;
}

static struct hv_guest guest_at(int host)
{
    struct result r;
    assert_int_equal(ASK(r, hv[host]->ops->list(hv[host], on_guests, &r)), 0);
    assert_int_equal(r.n, 1);
    return first_listed;
}

/* The guest, suspended at the one and paused at the other. */
static void move_memory(int from, int to, struct hv_description *d)
{
    struct hv_guest g = guest_at(from);
    struct result r, s;
    int fds[2];
    pair(fds);
    assert_int_equal(ASK(r, hv[from]->ops->describe(hv[from], g.domid, &g.uuid, on_describe, &r)),
                     0);
    *d = described;
    memset(&d->vifs[0].environment, 0xab, 1);
    memset(&s, 0, sizeof s);
    assert_int_equal(hv[to]->ops->restore(hv[to], d, fds[1], on_restore, &s), 0);
    assert_int_equal(
        ASK(r, hv[from]->ops->suspend(hv[from], g.domid, &g.uuid, fds[0], on_done, &r)), 0);
    until(&s);
    if (s.err)
        fail_msg("%s", s.why);
}

static uint64_t move(int from, int to, const struct vi_id *handover, bool base_there,
                     uint64_t generation)
{
    struct disks *a = hosts[from], *b = hosts[to];
    struct hv_guest g = guest_at(from), there;
    struct hv_description d;
    struct result r, mirror, serve = {0};
    int data[2], hashes[2] = {-1, -1};
    pair(data);
    if (base_there)
        pair(hashes);
    assert_int_equal(
        ASK(r, b->ops->place(b, handover, &disk, "web", DISK_SIZE, base_there, "", on_done, &r)),
        0);
    assert_int_equal(b->ops->serve(b, handover, &disk, data[1], hashes[1], on_done, &serve), 0);
    assert_int_equal(ASK(mirror, a->ops->mirror(a, handover, &disk, data[0], hashes[0], on_progress,
                                                on_done, &mirror)),
                     0);
    run(300); /* it goes on writing */
    move_memory(from, to, &d);
    assert_int_equal(ASK(r, a->ops->finish(a, handover, &disk, on_done, &r)), 0);
    assert_int_equal(ASK(r, b->ops->complete(b, handover, &disk, on_done, &r)), 0);
    assert_int_equal(ASK(r, b->ops->own(b, handover, &disk, generation + 1, on_done, &r)), 0);
    there = guest_at(to);
    assert_int_equal(ASK(r, hv[to]->ops->unpause(hv[to], there.domid, &there.uuid, on_done, &r)),
                     0);
    assert_int_equal(ASK(r, a->ops->retire(a, handover, &disk, generation, on_done, &r)),
                     VI_ESTATE); /* the old one has it still */
    assert_int_equal(ASK(r, hv[from]->ops->destroy(hv[from], g.domid, &g.uuid, on_done, &r)), 0);
    assert_int_equal(ASK(r, a->ops->retire(a, handover, &disk, generation, on_done, &r)), 0);
    return mirror.to_copy;
}

/* ---- tests */

static void a_guest_moves_with_its_disk_and_back(void **state)
{
    struct hv_guest g;
    unsigned before;
    (void)state;
    create_disk(0, &disk, "web");
    create_guest(0);
    run(300);
    g = guest_at(0);
    assert_int_equal(g.n_disks, 1);
    assert_int_equal(g.disks[0].kind, HV_DISK_MOVABLE);
    assert_true(vi_id_equal(&g.disks[0].id, &disk));
    assert_string_equal(g.disks[0].vdev, "xvdb");
    before = verify(0);
    assert_true(before > 0);
    assert_int_equal(move(0, 1, &out, false, 1), DISK_SIZE);
    assert_true(verify(1) > before);
    say(1, "load g writes=20");
    run(300);
    assert_true(move(1, 0, &back, true, 2) < DISK_SIZE);
    assert_true(verify(0) > before);
}

static void a_guest_that_is_started_again_has_what_it_wrote(void **state)
{
    unsigned before;
    (void)state;
    create_disk(0, &disk, "web");
    create_guest(0);
    run(300);
    before = verify(0);
    hv[0]->ops->close(hv[0]);
    close_host(0);
    uv_run(&loop, UV_RUN_NOWAIT);
    run(200);
    open_host(0);
    open_hypervisor(0);
    assert_true(verify(0) >= before);
    assert_int_equal(strncmp(say(0, "reboot g"), "ok", 2), 0);
    run(200);
    assert_true(verify(0) > before);
}

/* The stream breaks off: the guest goes on at the source, what has come goes. */
static void a_copy_that_is_cut_changes_nothing(void **state)
{
    struct disks *a = hosts[0], *b = hosts[1];
    struct result r, mirror = {0}, serve = {0};
    int data[2];
    (void)state;
    create_disk(0, &disk, "web");
    create_guest(0);
    pair(data);
    assert_int_equal(
        ASK(r, b->ops->place(b, &out, &disk, "web", DISK_SIZE, false, "", on_done, &r)), 0);
    assert_int_equal(b->ops->serve(b, &out, &disk, data[1], -1, on_done, &serve), 0);
    assert_int_equal(a->ops->mirror(a, &out, &disk, data[0], -1, on_progress, on_done, &mirror), 0);
    until(&mirror);
    assert_int_equal(mirror.err, 0);
    assert_int_equal(ASK(r, b->ops->discard(b, &out, &disk, on_done, &r)),
                     0); /* the other end is gone */
    assert_int_equal(serve.done, 1);
    assert_int_equal(serve.err, VI_ECANCELED);
    run(600);
    assert_int_equal(ASK(r, a->ops->finish(a, &out, &disk, on_done, &r)), VI_EIO);
    assert_int_equal(ASK(r, a->ops->unmirror(a, &out, &disk, on_done, &r)), 0);
    run(200);
    assert_true(verify(0) > 0);
}

static void nobody_else_gets_it(void **state)
{
    struct result r;
    struct hv_guest g;
    (void)state;
    create_disk(0, &disk, "web");
    create_disk(0, &other, "more");
    create_guest(0);
    g = guest_at(0);
    assert_int_equal(strncmp(say(0, "create name=h uuid=00000000000000000000000000000002 memory=64 "
                                    "vcpus=1 mac=00:16:3e:00:00:02 "
                                    "bridge=vi-ab000000 disk=web"),
                             "error", 5),
                     0);
    assert_int_equal(ASK(r, hosts[0]->ops->remove(hosts[0], &disk, on_done, &r)), VI_ESTATE);
    assert_int_equal(
        ASK(r, hv[0]->ops->attach(hv[0], g.domid, &g.uuid, &other, "xvdb", on_done, &r)),
        VI_EEXIST);
    assert_int_equal(
        ASK(r, hv[0]->ops->attach(hv[0], g.domid, &g.uuid, &disk, "xvdc", on_done, &r)), VI_ESTATE);
    assert_int_equal(ASK(r, hv[0]->ops->attach(hv[0], g.domid, &g.uuid, &out, "xvdc", on_done, &r)),
                     VI_ENOTFOUND);
    assert_int_equal(
        ASK(r, hv[0]->ops->attach(hv[0], g.domid, &g.uuid, &other, "xvdc", on_done, &r)), 0);
    assert_int_equal(guest_at(0).n_disks, 2);
    run(200);
    assert_true(verify(0) > 0);
    assert_int_equal(ASK(r, hosts[0]->ops->remove(hosts[0], &other, on_done, &r)), VI_ESTATE);
    assert_int_equal(ASK(r, hv[0]->ops->detach(hv[0], g.domid, &g.uuid, &other, on_done, &r)), 0);
    assert_int_equal(ASK(r, hv[0]->ops->detach(hv[0], g.domid, &g.uuid, &other, on_done, &r)),
                     VI_ENOTFOUND);
    assert_int_equal(ASK(r, hosts[0]->ops->remove(hosts[0], &other, on_done, &r)), 0);
    assert_int_equal(ASK(r, hv[0]->ops->destroy(hv[0], g.domid, &g.uuid, on_done, &r)), 0);
    assert_int_equal(ASK(r, hosts[0]->ops->remove(hosts[0], &disk, on_done, &r)), 0);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test_setup_teardown(a_guest_moves_with_its_disk_and_back, begin, end),
        cmocka_unit_test_setup_teardown(a_guest_that_is_started_again_has_what_it_wrote, begin,
                                        end),
        cmocka_unit_test_setup_teardown(a_copy_that_is_cut_changes_nothing, begin, end),
        cmocka_unit_test_setup_teardown(nobody_else_gets_it, begin, end),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
