/* What an agent does for its peer: environments, LANs, memory, migrations. Also what it refuses an
 * enemy, and how it goes on with another peer, and a peer with another agent. Needs root and
 * /dev/net/tun, and is skipped without. */
#include "tests/unit/peer/root/agent/agent_world.h"

#include <arpa/inet.h>
#include <linux/if_ether.h>
#include <linux/if_packet.h>
#include <net/if.h>
#include <poll.h>
#include <pwd.h>
#include <sched.h>
#include <sodium.h>
#include <sys/wait.h>

#include "overlay/overlay.h"

static void environments_have_bridge_and_tap(void **state)
{
    (void)state;
    for (int i = 0; i < 2; i++) {
        struct result r = env_open(&hosts[i]), again = env_open(&hosts[i]);
        if (r.err && access("/dev/net/tun", R_OK))
            skip();
        assert_string_equal(r.err ? r.detail : "", "");
        assert_int_equal(again.err, 0);
        assert_string_equal(r.detail, "vt-11223344 vi-11223344");
        assert_true(r.tap >= 0 && again.tap >= 0);
        /* the kernels on which tests run carry superframes correctly */
        assert_true(r.vnet && again.vnet);
        close(r.tap);
        close(again.tap);
    }
    struct result r = {.done = false};
    struct vi_id other = id("11223344000000000000000000000000"), e = id(ENV);
    assert_int_equal(ASK(r, agent_env_open(hosts[0].client, &other, 1400, 2, on_env, &r)),
                     VI_EEXIST);
    assert_int_equal(ASK(r, agent_env_open(hosts[0].client, &other, 100, 2, on_env, &r)),
                     VI_EPROTO);
    ASK(r, agent_env_queue(hosts[0].client, &e, on_queue, &r));
    assert_string_equal(r.detail, "");
    assert_int_equal(r.err, 0);
    assert_true(r.tap >= 0);
    close(r.tap);
    int udp = socket(AF_INET, SOCK_DGRAM | SOCK_CLOEXEC, 0),
        tcp = socket(AF_INET, SOCK_STREAM | SOCK_CLOEXEC, 0), bytes = 0;
    socklen_t size = sizeof bytes;
    assert_int_equal(ASK(r, agent_udp_buffers(hosts[0].client, udp, on_done, &r)), 0);
    assert_int_equal(getsockopt(udp, SOL_SOCKET, SO_RCVBUF, &bytes, &size), 0);
    assert_true(bytes >= 4 << 20);
    assert_int_equal(ASK(r, agent_udp_buffers(hosts[0].client, tcp, on_done, &r)), VI_EINVAL);
    for (unsigned i = 1; i < 17; i++) {
        assert_int_equal(ASK(r, agent_udp_buffers(hosts[0].client, udp, on_done, &r)),
                         i < 16 ? 0 : VI_EFULL);
    }
    close(udp);
    close(tcp);
    ASK(r, agent_announce(hosts[0].client, &e, (uint8_t[6]){0, 22, 62, 1, 2, 3}, on_done, &r));
    assert_string_equal(r.detail, "");
    assert_int_equal(r.err, 0);
}

static void tcp_buffers_only_grow(void **state)
{
    int udp = socket(AF_INET, SOCK_DGRAM | SOCK_CLOEXEC, 0),
        tcp = socket(AF_INET, SOCK_STREAM | SOCK_CLOEXEC, 0), bytes = 0;
    socklen_t size = sizeof bytes;
    (void)state;

    const struct {
        int fd, err;
        size_t bytes;
    } asked[] = {{udp, VI_EINVAL, 8 << 20}, {tcp, 0, 8 << 20}, {tcp, 0, 1 << 20}};
    for (unsigned i = 0; i < 3; i++) {
        struct result r = {.done = false};
        assert_int_equal(
            ASK(r, agent_tcp_buffers(hosts[0].client, asked[i].fd, asked[i].bytes, on_done, &r)),
            asked[i].err);
    }
    assert_int_equal(getsockopt(tcp, SOL_SOCKET, SO_SNDBUF, &bytes, &size), 0);
    assert_int_equal(bytes, 16 << 20);
    assert_int_equal(getsockopt(tcp, SOL_SOCKET, SO_RCVBUF, &bytes, &size), 0);
    assert_int_equal(bytes, 16 << 20);
    close(udp);
    close(tcp);
}

/* Starts a process of this user that waits for its end. */
static pid_t process_of(uid_t user)
{
    int ready[2];
    assert_int_equal(pipe(ready), 0);
    pid_t pid = fork();
    if (!pid) {
        if (setuid(user) || write(ready[1], "", 1) != 1)
            _exit(1);
        pause();
        _exit(0);
    }
    close(ready[1]);
    assert_int_equal(read(ready[0], &(char){0}, 1), 1);
    close(ready[0]);
    return pid;
}

static void only_the_peers_threads_get_a_realtime_priority(void **state)
{
    uid_t peer = getpwnam("nobody")->pw_uid, users[] = {peer, peer - 1, 0};
    (void)state;

    for (unsigned i = 0; i < 3; i++) {
        struct result r = {.done = false};
        pid_t pid = process_of(users[i]);
        int err = ASK(r, agent_realtime(hosts[0].client, pid, on_done, &r));
        int policy = sched_getscheduler(pid);

        kill(pid, SIGKILL);
        waitpid(pid, NULL, 0);
        if (err == VI_EIO && users[i] == peer)
            skip(); /* a container may forbid it even to root */
        assert_int_equal(err, users[i] == peer ? 0 : VI_ENOTFOUND);
        assert_int_equal(policy, users[i] == peer ? SCHED_FIFO : SCHED_OTHER);
    }
}

static int asked_lan(int (*ask)(struct agent_client *, const struct vi_id *, const char *,
                                hv_done *, void *),
                     const struct vi_id *e, const char *iface, const char *why)
{
    struct result r = {.done = false};
    ASK(r, ask(hosts[0].client, e, iface, on_done, &r));
    if (why)
        assert_non_null(strstr(r.detail, why));
    return r.err;
}

/* A command in the first host's namespace. */
static int at_first_host(const char *cmd)
{
    int self = open("/proc/self/ns/net", O_RDONLY | O_CLOEXEC), err;
    assert_int_equal(setns(hosts[0].netns, CLONE_NEWNET), 0);
    err = system(cmd);
    assert_int_equal(setns(self, CLONE_NEWNET), 0);
    close(self);
    return err;
}

static bool is_port(const char *iface)
{
    char cmd[128];
    snprintf(cmd, sizeof cmd, "ip link show %s | grep -q 'master vi-11223344'", iface);
    return at_first_host(cmd) == 0;
}

/* A LAN's interface goes into an environment's bridge, and unsuitable interfaces are refused. */
static void lans_are_attached_with_checks(void **state)
{
    struct vi_id e = id(ENV), none = id("99999999000000000000000000000000");
    struct result r = env_open(&hosts[0]);
    int n;
    (void)state;
    if (r.err && access("/dev/net/tun", R_OK))
        skip();
    close(r.tap);
    assert_int_equal(at_first_host("ip link add lan0 type veth peer name lan1 && ip link add lan2 "
                                   "type veth peer name lan3 && "
                                   "ip addr add 192.0.2.7/24 dev lan2 && ip link add other type "
                                   "bridge && ip link set lan3 master other"),
                     0);
    assert_int_equal(asked_lan(agent_env_attach, &none, "lan0", NULL), VI_ENOTFOUND);
    assert_int_equal(asked_lan(agent_env_attach, &e, "nothing", "there is no interface"),
                     VI_ENOTFOUND);
    assert_int_equal(asked_lan(agent_env_attach, &e, "lo", "no Ethernet"), VI_EINVAL);
    assert_int_equal(asked_lan(agent_env_attach, &e, "lan2", "192.0.2.7"), VI_ESTATE);
    assert_int_equal(asked_lan(agent_env_attach, &e, "lan3", "in another bridge"), VI_ESTATE);
    assert_int_equal(asked_lan(agent_env_attach, &e, "vt-11223344", "own"), VI_EINVAL);
    assert_int_equal(asked_lan(agent_env_attach, &e, "../lan0", NULL), VI_EPROTO);
    assert_int_equal(asked_lan(agent_env_attach, &e, "", NULL), VI_EPROTO);
    assert_int_equal(asked_lan(agent_env_attach, &e, "lan0", NULL), 0);
    assert_true(is_port("lan0"));
    assert_int_equal(asked_lan(agent_env_attach, &e, "lan0", NULL), 0); /* as it is */
    assert_int_equal(asked_lan(agent_env_attach, &e, "lan1", "lan0 is attached already"),
                     VI_EEXIST);
    assert_int_equal(ASK(r, agent_env_listen(hosts[0].client, &e, "lan0", on_queue, &r)), 0);
    assert_int_equal(getsockopt(r.tap, SOL_SOCKET, SO_DOMAIN, &n, &(socklen_t){sizeof n}), 0);
    assert_int_equal(n, AF_UNIX);
    close(r.tap);
    assert_int_equal(asked_lan(agent_env_detach, &e, "vt-11223344", "own"), VI_EINVAL);
    assert_int_equal(asked_lan(agent_env_detach, &e, "lan0", NULL), 0);
    assert_false(is_port("lan0"));
    assert_int_equal(asked_lan(agent_env_detach, &e, "lan0", NULL), 0);
}

/* A packet socket for the frames of one type at an interface of the first host. */
static int station(const char *iface, uint16_t type)
{
    int self = open("/proc/self/ns/net", O_RDONLY | O_CLOEXEC), fd;
    struct sockaddr_ll at = {.sll_family = AF_PACKET, .sll_protocol = htons(type)};
    assert_int_equal(setns(hosts[0].netns, CLONE_NEWNET), 0);
    fd = socket(AF_PACKET, SOCK_RAW | SOCK_CLOEXEC, 0);
    at.sll_ifindex = (int)if_nametoindex(iface);
    assert_int_equal(bind(fd, (struct sockaddr *)&at, sizeof at), 0);
    assert_int_equal(setns(self, CLONE_NEWNET), 0);
    close(self);
    return fd;
}

static void next_frame_is(int fd, const uint8_t *frame, size_t len)
{
    uint8_t got[2 * ATTACH_FRAME];
    assert_int_equal(poll(&(struct pollfd){.fd = fd, .events = POLLIN}, 1, 60000), 1);
    assert_int_equal(recv(fd, got, sizeof got, 0), len);
    assert_memory_equal(got, frame, len);
}

static void put_frame(int fd, const uint8_t *frame, size_t len)
{
    assert_int_equal(send(fd, frame, len, 0), len);
}

/* Frames keep their order, so one that was let through would come before the good one. */
static void only_beacons_reach_a_lan(void **state)
{
    uint8_t pk[32], sk[64], beacon[ATTACH_FRAME + 1] = {0}, other[ATTACH_FRAME], told[60];
    struct vi_id e = id(ENV);
    struct result r = env_open(&hosts[0]);
    (void)state;
    if (r.err && access("/dev/net/tun", R_OK))
        skip();
    close(r.tap);
    assert_int_equal(
        at_first_host("ip link add near type veth peer name far && ip link set far up"), 0);
    assert_int_equal(ASK(r, agent_env_listen(hosts[0].client, &e, "near", on_queue, &r)), 0);
    assert_int_equal(at_first_host("until ip link show near | grep -q 'state UP' && "
                                   "ip link show far | grep -q 'state UP'; do sleep 0.05; done"),
                     0);
    int beacons = station("far", ATTACH_TYPE), rarp = station("far", ETH_P_RARP);

    crypto_sign_keypair(pk, sk);
    attach_beacon_encode(&(struct attach_beacon){.env = e}, sk, beacon);
    for (unsigned at = 0; at <= 14; at += 7) { /* to whom, from whom, what */
        memcpy(other, beacon, sizeof other);
        other[at] ^= 2;
        put_frame(r.tap, other, sizeof other);
    }
    put_frame(r.tap, beacon, ATTACH_FRAME + 1);
    put_frame(r.tap, beacon, 0);
    frame_announce(told, (uint8_t[6]){0, 22, 62, 0, 0, 1});
    put_frame(r.tap, told, sizeof told); /* the interface isn't attached yet */
    put_frame(r.tap, beacon, ATTACH_FRAME);
    next_frame_is(beacons, beacon, ATTACH_FRAME);

    assert_int_equal(asked_lan(agent_env_attach, &e, "near", NULL), 0);
    told[sizeof told - 1] = 1;
    put_frame(r.tap, told, sizeof told);
    frame_announce(told, (uint8_t[6]){0, 22, 62, 0, 0, 2});
    put_frame(r.tap, told, sizeof told);
    next_frame_is(rarp, told, sizeof told);

    put_frame(rarp, told, sizeof told);
    put_frame(beacons, beacon, ATTACH_FRAME);
    next_frame_is(r.tap, beacon, ATTACH_FRAME);

    assert_int_equal(asked_lan(agent_env_detach, &e, "near", NULL), 0);
    assert_int_equal(at_first_host("ip link set near down && ip link del near"), 0);
    next_frame_is(r.tap, beacon, 0);
    close(r.tap);
    close(beacons);
    close(rarp);
}

static void a_guest_is_seen_and_given_memory(void **state)
{
    (void)state;
    char answer[512];
    struct host *h = &hosts[0];
    sim(h,
        "create name=web uuid=" UUID " memory=256 maxmem=1024 vcpus=1 mac=00:16:3e:00:00:01"
        " bridge=vi-11223344 cpu=50 used=200 dirty=2",
        answer, sizeof answer);
    assert_string_equal(answer, "ok domid=1\n");
    sim(h,
        "create name=lan uuid=b1b2c3d4-0000-4000-8000-000000000002 memory=64 maxmem=64 vcpus=1"
        " mac=00:16:3e:00:00:02 bridge=xenbr0 cpu=0 used=1 dirty=0",
        answer, sizeof answer);
    struct result r = list(h), m = {.done = false};
    assert_int_equal(r.n, 2);
    assert_string_equal(r.guest.name, "web");
    assert_int_equal(hosts[0].events[HV_EV_APPEARED], 2);
    struct vi_id u = id(UUID);
    assert_int_equal(ASK(m, h->hv->ops->set_memory(h->hv, 1, &u, 512 * 1024, on_done, &m)), 0);
    usleep(700000);
    r = list(h);
    assert_int_equal(r.guest.target_kb, 512 * 1024);
    assert_int_equal(r.guest.current_kb, 512 * 1024);
    assert_true(r.guest.cpu_time_ns > 0);
    struct result host = {.done = false};
    ASK(host, h->hv->ops->host(h->hv, on_host, &host));
    assert_string_equal(host.host.kind, "simulated");
}

static void an_enemy_is_refused(void **state)
{
    (void)state;
    struct host *h = &hosts[0];
    struct vi_id u = id(UUID), lan = id("b1b2c3d4-0000-4000-8000-000000000002");
    struct result r[6] = {{.done = false}};
    int fds[2], pipes[2];
    assert_int_equal(h->hv->ops->destroy(h->hv, 2, &lan, on_done, &r[0]), 0);
    assert_int_equal(h->hv->ops->destroy(h->hv, 0, &u, on_done, &r[1]), 0);
    assert_int_equal(h->hv->ops->set_memory(h->hv, 1, &u, 1 << 30, on_done, &r[2]), 0);
    assert_int_equal(h->hv->ops->set_sched(h->hv, 1, &u, 256, 200, on_done, &r[3]), 0);
    assert_int_equal(pipe(pipes), 0);
    assert_int_equal(h->hv->ops->suspend(h->hv, 1, &u, pipes[1], on_done, &r[4]), 0);
    for (int i = 0; i < 5; i++)
        until(&r[i].done);
    close(pipes[0]);
    assert_int_equal(r[0].err, VI_ENOTFOUND);
    assert_int_equal(r[1].err, VI_EPROTO);
    assert_int_equal(r[2].err, VI_EINVAL);
    assert_int_equal(r[3].err, VI_EINVAL);
    assert_int_equal(r[4].err, VI_EINVAL);
    struct result d = {.done = false};
    ASK(d, h->hv->ops->describe(h->hv, 1, &u, on_describe, &d));
    memset(&d.d.vifs[0].environment, 0xee, 16); /* not open here */
    assert_int_equal(socketpair(AF_UNIX, SOCK_STREAM | SOCK_CLOEXEC, 0, fds), 0);
    assert_int_equal(hosts[1].hv->ops->restore(hosts[1].hv, &d.d, fds[0], on_restore, &r[5]), 0);
    until(&r[5].done);
    close(fds[1]);
    assert_int_equal(r[5].err, VI_ESTATE);
    assert_int_equal(list(h).n, 2);
}

/* It is larger than what the agent takes at once, and in a second. */
static void a_burst_of_requests_is_answered(void **state)
{
    enum { BURST = 2500 };
    struct result *r = calloc(BURST, sizeof *r);
    (void)state;

    for (unsigned i = 0; i < BURST; i++)
        assert_int_equal(agent_facts(hosts[1].client, on_facts, &r[i]), 0);
    for (unsigned i = 0; i < BURST; i++) {
        until(&r[i].done);
        assert_int_equal(r[i].err, 0);
    }
    free(r);
}

static void a_guest_moves(void **state)
{
    (void)state;
    struct host *s = &hosts[0], *d = &hosts[1];
    struct vi_id u = id(UUID), e = id(ENV);
    struct result r = {.done = false}, out = {.done = false}, in = {.done = false},
                  can = {.done = false};
    int fds[2];
    assert_int_equal(ASK(r, s->hv->ops->describe(s->hv, 1, &u, on_describe, &r)), 0);
    r.d.vifs[0].environment = e;
    ASK(can, d->hv->ops->can_receive(d->hv, &r.d, on_done, &can));
    assert_string_equal(can.detail, "");
    assert_int_equal(can.err, 0);
    assert_int_equal(socketpair(AF_UNIX, SOCK_STREAM | SOCK_CLOEXEC, 0, fds), 0);
    assert_int_equal(d->hv->ops->restore(d->hv, &r.d, fds[1], on_restore, &in), 0);
    ASK(out, s->hv->ops->suspend(s->hv, 1, &u, fds[0], on_done, &out));
    until(&in.done);
    assert_int_equal(out.err, 0);
    assert_int_equal(in.err, 0);
    struct result l = list(d);
    assert_int_equal(l.n, 1);
    assert_true(l.guest.incoming && l.guest.state == HV_PAUSED);
    assert_int_equal(l.guest.target_kb, 512 * 1024);
    assert_string_equal(l.guest.vifs[0].bridge, "vi-11223344");
    assert_int_equal(list(s).guest.state, HV_SUSPENDED);
    struct result un = {.done = false}, de = {.done = false};
    assert_int_equal(ASK(un, d->hv->ops->unpause(d->hv, in.domid, &u, on_done, &un)), 0);
    assert_int_equal(ASK(de, s->hv->ops->destroy(s->hv, 1, &u, on_done, &de)), 0);
    assert_int_equal(list(d).guest.state, HV_RUNNING);
    assert_false(list(d).guest.incoming);
    assert_int_equal(list(s).n, 1);
}

static int carrier(void)
{
    return command("test \"$(ip netns exec %s cat /sys/class/net/eth0/carrier)\" = 1", guest_ns) ==
           0;
}

#define NS_UUID "c1b2c3d4-0000-4000-8000-000000000003"

/* A guest with a network namespace keeps its eth0. Only the carrier disappears for a while. */
static void a_guest_with_a_namespace_moves(void **state)
{
    (void)state;
    struct host *s = &hosts[0], *d = &hosts[1];
    struct vi_id u = id(NS_UUID);
    struct result r = {.done = false}, out = {.done = false}, in = {.done = false},
                  un = {.done = false}, de = {.done = false};
    char answer[512], line[512];
    int fds[2];
    snprintf(line, sizeof line,
             "create name=ns uuid=" NS_UUID " memory=64 maxmem=128 vcpus=1 "
             "mac=00:16:3e:00:00:03 bridge=vi-11223344 netns=%s cpu=1 used=32 dirty=1",
             guest_ns);
    sim(s, line, answer, sizeof answer);
    assert_memory_equal(answer, "ok domid=", 9);
    uint32_t domid = (uint32_t)atoi(answer + 9);
    assert_int_equal(command("ip -n %s link set eth0 up", guest_ns), 0);
    assert_true(carrier());
    assert_int_equal(ASK(r, s->hv->ops->describe(s->hv, domid, &u, on_describe, &r)), 0);
    r.d.vifs[0].environment = id(ENV);
    assert_int_equal(socketpair(AF_UNIX, SOCK_STREAM | SOCK_CLOEXEC, 0, fds), 0);
    assert_int_equal(d->hv->ops->restore(d->hv, &r.d, fds[1], on_restore, &in), 0);
    ASK(out, s->hv->ops->suspend(s->hv, domid, &u, fds[0], on_done, &out));
    until(&in.done);
    assert_int_equal(out.err, 0);
    assert_int_equal(in.err, 0);
    assert_false(carrier());
    ASK(un, d->hv->ops->unpause(d->hv, in.domid, &u, on_done, &un));
    assert_string_equal(un.detail, "");
    assert_int_equal(un.err, 0);
    assert_true(carrier());
    ASK(de, s->hv->ops->destroy(s->hv, domid, &u, on_done, &de));
    assert_true(carrier());
    ASK(de, d->hv->ops->destroy(d->hv, in.domid, &u, on_done, &de));
}

/* The source's peer vanishes in the middle of a migration: the stream ends, and the guest still
 * runs. */
static void a_vanished_peer_ends_its_streams(void **state)
{
    (void)state;
    struct host *d = &hosts[1];
    struct vi_id u = id(UUID);
    struct result out = {.done = false}, f = {.done = false};
    char c[4096];
    int fds[2], size = 4096;
    uint32_t domid = list(d).guest.domid;
    assert_int_equal(socketpair(AF_UNIX, SOCK_STREAM | SOCK_CLOEXEC, 0, fds), 0);
    setsockopt(fds[0], SOL_SOCKET, SO_SNDBUF, &size, sizeof size);
    assert_int_equal(d->hv->ops->suspend(d->hv, domid, &u, fds[0], on_done, &out), 0);
    ASK(f, agent_facts(d->client, on_facts, &f));
    assert_int_equal(f.facts.streams, 1);
    assert_int_equal(f.facts.environments, 1);
    assert_false(out.done);
    drop_client(d);
    assert_true(out.done && out.err == VI_ECANCELED);
    while (read(fds[1], c, sizeof c) > 0)
        ;
    close(fds[1]);
    hand_link(d);
    ASK(f, agent_facts(d->client, on_facts, &f));
    assert_int_equal(f.facts.streams, 0);
    assert_int_equal(list(d).guest.state, HV_RUNNING);
    struct result r = env_open(d); /* the new peer gets the old one's TAP */
    assert_int_equal(r.err, 0);
    close(r.tap);
}

/* The agent is killed: pending calls end, on_lost runs, and the next agent finds the guest. */
static void a_killed_agent_is_followed_by_another(void **state)
{
    (void)state;
    struct host *d = &hosts[1];
    bool lost;
    stop_agent(d, SIGKILL);
    struct result r = {.done = false};
    if (d->hv->ops->list(d->hv, on_list, &r) == 0) {
        until(&r.done);
        assert_int_equal(r.err, VI_EIO);
    }
    for (int i = 0; i < 1000 && !d->lost; i++) {
        uv_run(&loop, UV_RUN_NOWAIT);
        usleep(1000);
    }
    lost = d->lost == 1;
    assert_true(lost);
    drop_client(d);
    d->lost = 0;
    start_agent(d);
    r = list(d);
    assert_int_equal(r.n, 1);
    assert_string_equal(r.guest.name, "web");
    assert_int_equal(r.guest.state, HV_RUNNING);
    drop_client(d);
    assert_int_equal(stop_agent(d, 0), 0); /* the supervisor is gone */
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(environments_have_bridge_and_tap),
        cmocka_unit_test(tcp_buffers_only_grow),
        cmocka_unit_test(only_the_peers_threads_get_a_realtime_priority),
        cmocka_unit_test(lans_are_attached_with_checks),
        cmocka_unit_test(only_beacons_reach_a_lan),
        cmocka_unit_test(a_guest_is_seen_and_given_memory),
        cmocka_unit_test(an_enemy_is_refused),
        cmocka_unit_test(a_burst_of_requests_is_answered),
        cmocka_unit_test(a_guest_moves),
        cmocka_unit_test(a_guest_with_a_namespace_moves),
        cmocka_unit_test(a_vanished_peer_ends_its_streams),
        cmocka_unit_test(a_killed_agent_is_followed_by_another),
    };
    if (geteuid() != 0) {
        printf("test_agent needs root: skipped\n");
        return 0;
    }
    return cmocka_run_group_tests(tests, setup, teardown);
}
