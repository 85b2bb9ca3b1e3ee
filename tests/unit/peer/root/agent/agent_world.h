/* Two agents with simulated hypervisors for a test. Each is a process in a network namespace of its
 * own, and has a client in the test's process. Needs root and /dev/net/tun, unless it sets
 * `without_network`. */
#ifndef TESTS_AGENT_WORLD_H
#define TESTS_AGENT_WORLD_H

#include <string.h>
#include <stdio.h>
#include <errno.h>
#include <fcntl.h>
#include <sched.h>
#include <signal.h>
#include <stdlib.h>
#include <sys/socket.h>
#include <sys/stat.h>
#include <sys/un.h>
#include <sys/wait.h>
#include <unistd.h>

#include "peer/root/agent/agent.h"
#include "peer/common/link/client.h"
#include "peer/common/link/link.h"
#include "tests/unit/folder.h"
#include "tests/unit/unit.h"

#define WAIT 20 /* s */

struct host {
    char dir[128], sim[160];
    pid_t pid;
    int netns;
    const char *power_off, *power_on; /* the agent's commands; a test sets them before setup() */
    int control;                      /* the supervisor's end */
    struct agent_client *client;
    struct hypervisor *hv;
    struct disks *disks;
    unsigned lost, events[HV_EV_NO_SOFT_RESET + 1];
};

static uv_loop_t loop;
static struct host hosts[2];
static bool without_network; /* the agents stay in the test's namespace */
static char base[64], limbo[32], guest_ns[32];

/* ---- what came back -------------------------------------------------------------------------- */

struct result {
    bool done;
    int err;
    uint32_t domid;
    int tap;
    bool vnet;
    unsigned n; /* guests, disks, or reports of progress */
    uint64_t to_copy;
    char detail[256];
    struct hv_guest guest;
    struct hv_description d;
    struct hv_host host;
    struct agent_facts facts;
};

static inline void on_done(void *arg, int err, const char *detail)
{
    struct result *r = arg;
    assert_false(r->done);
    r->done = true;
    r->err = err;
    snprintf(r->detail, sizeof r->detail, "%s", detail);
}

static inline void on_host(void *arg, int err, const struct hv_host *h)
{
    on_done(arg, err, "");
    ((struct result *)arg)->host = *h;
}

static inline void on_list(void *arg, int err, const struct hv_guest *g, unsigned n)
{
    struct result *r = arg;
    on_done(arg, err, "");
    r->n = n;
    if (n)
        r->guest = g[0];
}

static inline void on_describe(void *arg, int err, const char *detail,
                               const struct hv_description *d)
{
    on_done(arg, err, detail);
    ((struct result *)arg)->d = *d;
}

static inline void on_restore(void *arg, int err, const char *detail, uint32_t domid, uint64_t kb)
{
    (void)kb;
    on_done(arg, err, detail);
    ((struct result *)arg)->domid = domid;
}

static inline void on_env(void *arg, int err, const char *detail, const struct agent_tap *tap)
{
    struct result *r = arg;
    on_done(arg, err, detail);
    r->tap = tap->fd;
    r->vnet = tap->vnet;
    if (!err)
        snprintf(r->detail, sizeof r->detail, "%s %s", tap->ifname, tap->bridge);
}

static inline void on_queue(void *arg, int err, const char *detail, const struct vi_id *env, int fd)
{
    struct result *r = arg;
    on_done(arg, err, detail);
    assert_int_equal(env->b[0], 0x11);
    r->tap = fd;
}

static inline void on_facts(void *arg, int err, const struct agent_facts *f)
{
    on_done(arg, err, "");
    ((struct result *)arg)->facts = *f;
}

static inline void on_event(void *arg, const struct hv_event *e)
{
    ((struct host *)arg)->events[e->kind]++;
}

static inline void on_lost(void *arg, const char *why)
{
    (void)why;
    ((struct host *)arg)->lost++;
}

static inline void until(const bool *done)
{
    vi_time end = vi_clock_boottime() + WAIT * VI_SEC;
    while (!*done && vi_clock_boottime() < end) {
        uv_run(&loop, UV_RUN_NOWAIT);
        usleep(500);
    }
    assert_true(*done);
}

static inline int answer_to(struct result *r, int asked)
{
    assert_int_equal(asked, 0);
    until(&r->done);
    return r->err;
}

/* Makes a call whose answer goes to r, waits for it, and gives its error. */
#define ASK(r, call) (memset(&(r), 0, sizeof(r)), answer_to(&(r), (call)))

/* ---- hosts ----------------------------------------------------------------------------------- */

/* Does what the supervisor does for an agent: gives it one end of a link to a peer. control is the
 * supervisor's end of the agent's control channel. Returns the peer's end of the new link, which
 * belongs to the caller. */
static inline int agent_link_handed(int control)
{
    int fds[2];
    union {
        struct cmsghdr head;
        char space[CMSG_SPACE(sizeof(int))];
    } c;
    uint8_t bytes[32];
    struct vi_writer w;
    vi_writer_init(&w, bytes, sizeof bytes);
    link_write_notification(&w, "peer");
    vi_write_nil(&w);
    struct iovec iov = {bytes, w.len};
    struct msghdr m = {
        .msg_iov = &iov, .msg_iovlen = 1, .msg_control = &c, .msg_controllen = sizeof c.space};
    assert_int_equal(link_pair(fds), 0);
    memset(&c, 0, sizeof c);
    c.head.cmsg_level = SOL_SOCKET;
    c.head.cmsg_type = SCM_RIGHTS;
    c.head.cmsg_len = CMSG_LEN(sizeof(int));
    memcpy(CMSG_DATA(&c.head), &fds[0], sizeof(int));
    assert_true(sendmsg(control, &m, 0) > 0);
    close(fds[0]);
    return fds[1];
}

static inline void hand_link(struct host *h)
{
    h->client = agent_client_open(&loop, agent_link_handed(h->control), on_lost, h);
    assert_non_null(h->client);
    h->hv = agent_client_hypervisor(h->client);
    h->disks = agent_client_disks(h->client);
    h->hv->on_event = on_event;
    h->hv->event_arg = h;
}

/* The namespace is made once and kept by a descriptor, so that an agent can start again in it. */
static inline void start_agent(struct host *h)
{
    int fds[2];
    assert_int_equal(link_pair(fds), 0);
    h->pid = fork();
    if (h->pid == 0) {
        struct allowed allowed = {0};
        allowed_add(&allowed.image_dirs, h->dir);
        allowed_add(&allowed.disk_adopt, h->dir);
        allowed_add(&allowed.disk_shared, "/nfs");
        struct agent_options o = {.run_dir = h->dir,
                                  .hypervisor = "simulated",
                                  .simulated_dir = h->sim,
                                  .allowed = &allowed,
                                  .user = "nobody",
                                  .outside_bridge =
                                      h == &hosts[1] && !without_network ? "out0" : NULL,
                                  .power_off = h->power_off,
                                  .power_on = h->power_on,
                                  .simulated_limbo = without_network ? NULL : limbo,
                                  .control_fd = fds[1]};
        close(fds[0]);
        if (!without_network && setns(h->netns, CLONE_NEWNET))
            _exit(99);
        _exit(agent_main(&o));
    }
    close(fds[1]);
    h->control = fds[0];
    hand_link(h);
}

static inline int stop_agent(struct host *h, int sig)
{
    int status;
    if (sig)
        kill(h->pid, sig);
    else
        close(h->control);
    assert_int_equal(waitpid(h->pid, &status, 0), h->pid);
    if (sig)
        close(h->control);
    h->pid = 0;
    return status;
}

static inline void drop_client(struct host *h)
{
    agent_client_close(h->client);
    h->client = NULL;
    for (int i = 0; i < 20; i++)
        uv_run(&loop, UV_RUN_NOWAIT);
}

static inline int command(const char *fmt, const char *what)
{
    char cmd[192];
    snprintf(cmd, sizeof cmd, "%.*s%s%s", (int)strcspn(fmt, "%"), fmt, what, strchr(fmt, '%') + 2);
    return system(cmd);
}

static inline void make_namespaces(void)
{
    int self = open("/proc/self/ns/net", O_RDONLY | O_CLOEXEC);
    snprintf(limbo, sizeof limbo, "violin-l%d", (int)getpid());
    snprintf(guest_ns, sizeof guest_ns, "violin-g%d", (int)getpid());
    assert_int_equal(command("ip netns add %s", limbo), 0);
    assert_int_equal(command("ip netns add %s", guest_ns), 0);
    for (int i = 0; i < 2; i++) {
        assert_int_equal(unshare(CLONE_NEWNET), 0);
        hosts[i].netns = open("/proc/self/ns/net", O_RDONLY | O_CLOEXEC);
        assert_int_equal(setns(self, CLONE_NEWNET), 0);
    }
    close(self);
}

static inline int remove_namespaces(void)
{
    close(hosts[0].netns);
    close(hosts[1].netns);
    return command("ip netns del %s", limbo) | command("ip netns del %s", guest_ns);
}

static inline int setup(void **state)
{
    (void)state;
    snprintf(base, sizeof base, "/tmp/violin-agent-XXXXXX");
    assert_non_null(mkdtemp(base));
    if (!without_network)
        make_namespaces();
    signal(SIGPIPE, SIG_IGN);
    uv_loop_init(&loop);
    for (int i = 0; i < 2; i++) {
        snprintf(hosts[i].dir, sizeof hosts[i].dir, "%s/h%d", base, i);
        snprintf(hosts[i].sim, sizeof hosts[i].sim, "%s/h%d/sim", base, i);
        assert_int_equal(mkdir(hosts[i].dir, 0700), 0);
        start_agent(&hosts[i]);
    }
    return 0;
}

static inline int teardown(void **state)
{
    (void)state;
    for (int i = 0; i < 2; i++) {
        if (hosts[i].client)
            drop_client(&hosts[i]);
        if (hosts[i].pid)
            stop_agent(&hosts[i], SIGTERM);
    }
    int err = (without_network ? 0 : remove_namespaces()) | folder_remove(base);
    return err ? -1 : uv_loop_close(&loop);
}

/* One line to the simulated hypervisor, which runs in another process. */
static inline void sim(struct host *h, const char *line, char *answer, size_t cap)
{
    struct sockaddr_un sa = {.sun_family = AF_UNIX};
    int fd = -1;
    snprintf(sa.sun_path, sizeof sa.sun_path, "%.90s/sim.sock", h->sim);
    for (int i = 0; i < 200; i++) {
        fd = socket(AF_UNIX, SOCK_STREAM | SOCK_CLOEXEC, 0);
        if (!connect(fd, (struct sockaddr *)&sa, sizeof sa))
            break;
        close(fd);
        fd = -1;
        usleep(50000);
    }
    assert_true(fd >= 0);
    assert_true(write(fd, line, strlen(line)) > 0 && write(fd, "\n", 1) == 1);
    size_t n = 0;
    ssize_t got;
    while (n + 1 < cap && (got = read(fd, answer + n, cap - 1 - n)) > 0) {
        n += (size_t)got;
        if (answer[n - 1] == '\n')
            break;
    }
    answer[n] = '\0';
    close(fd);
}

#define ENV  "11223344556677889900aabbccddeeff"
#define UUID "a1b2c3d4-0000-4000-8000-000000000001"

static inline struct vi_id id(const char *text)
{
    struct vi_id i;
    assert_int_equal(vi_id_parse(&i, text), 0);
    return i;
}

static inline struct result list(struct host *h)
{
    struct result r = {.done = false};
    assert_int_equal(ASK(r, h->hv->ops->list(h->hv, on_list, &r)), 0);
    return r;
}

static inline struct result env_open(struct host *h)
{
    struct result r = {.tap = -1};
    struct vi_id e = id(ENV);
    ASK(r, agent_env_open(h->client, &e, 1400, 2, on_env, &r));
    return r;
}

#endif
