/* A host's keys, its power, and its two processes. */
#include <assert.h>
#include <signal.h>
#include <sodium.h>
#include <stdlib.h>
#include <unistd.h>

#include "peer/base/log.h"
#include "peer/common/config/config.h"
#include "peer/common/link/link.h"
#include "peer/daemon/peer.h"
#include "peer/root/agent/agent.h"
#include "tests/sim/orders/orders.h"

#define LIFETIME     (90 * 24 * VI_HOUR) /* of a certificate */
#define STOPS_WITHIN (90 * VI_SEC)       /* as systemd allows */
#define KILLED       (128 + SIGKILL)

struct host *host_add(const char *name, const char *dir)
{
    assert(lab.n_hosts < HOSTS_MOST);
    struct host *h = &lab.host[lab.n_hosts];

    h->n = lab.n_hosts++;
    snprintf(h->name, sizeof h->name, "%s", name);
    snprintf(h->dir, sizeof h->dir, "%s", dir);
    h->at =
        (struct mesh_addr){.family = 4, .ip = {10, 0, 0, (uint8_t)(10 + h->n)}, .port = HOST_PORT};
    h->inbox = h->to_agent = -1;
    STAILQ_INIT(&h->datagrams);
    return h;
}

static void must_work(int err, const char *why)
{
    if (err) {
        fprintf(stderr, "%s\n", why);
        abort();
    }
}

static void load_settings(const struct host *h, struct config *c)
{
    char path[HOST_PATH + 16], why[600] = "";

    snprintf(path, sizeof path, "%s/violin.conf", h->dir);
    must_work(config_load(c, path, why, sizeof why), why);
}

/* ---- keys ---- */

static void issue_certificate(struct identity *me, const char *domain, const char *host,
                              const uint8_t authority[crypto_sign_SECRETKEYBYTES])
{
    snprintf(me->cert.domain, sizeof me->cert.domain, "%s", domain);
    snprintf(me->cert.host, sizeof me->cert.host, "%s", host);
    memcpy(me->cert.ed, me->ed_pk, sizeof me->cert.ed);
    memcpy(me->cert.x, me->x_pk, sizeof me->cert.x);
    crypto_sign_ed25519_sk_to_pk(me->authority, authority);
    me->cert.not_before = vi_clock_wall();
    me->cert.not_after = me->cert.not_before + LIFETIME;
    me->cert.caps = CERT_CAPS_ALL;
    must_work(cert_issue(&me->cert, authority), "no certificate can be issued");
}

void host_enrol(struct host *h, const char *domain, const struct host *founder)
{
    uint8_t of_domain[crypto_sign_SEEDBYTES] = {(uint8_t)founder->n};
    uint8_t public[crypto_sign_PUBLICKEYBYTES], authority[crypto_sign_SECRETKEYBYTES];
    struct identity me = {0};
    struct config c;
    char why[300];

    load_settings(h, &c);
    crypto_sign_seed_keypair(public, authority, of_domain);
    identity_generate(&me);
    issue_certificate(&me, domain, h->name, authority);
    must_work(identity_save(&me, c.state_dir, why, sizeof why), why);

    memcpy(h->seed.ed, me.ed_pk, sizeof h->seed.ed);
    memcpy(h->seed.x, me.x_pk, sizeof h->seed.x);
    snprintf(h->seed.addr, sizeof h->seed.addr, "%.32s:%d", h->name, HOST_PORT);

    if (h == founder)
        must_work(identity_write_file(c.state_dir, "authority", authority, sizeof authority, why,
                                      sizeof why),
                  why);
    else
        must_work(identity_add_seeds(c.state_dir, &founder->seed, 1, why, sizeof why), why);
}

/* ---- the processes: each gets a descriptor as its argument ---- */

/* The host's pointer to a process is NULL before anybody stops that. */
static _Noreturn void end(struct process **own, const char *role, int status)
{
    if (*own == process_here()) {
        *own = NULL;
        lab_tell_end(process_here()->host, role, status);
    }
    process_exit(status);
}

static void *run_agent(void *control)
{
    struct host *h = process_here()->host;
    struct allowed allowed;
    struct config c;

    load_settings(h, &c);
    must_work(config_image_cache(&c), "state-dir is too long");
    config_allows(&c, c.image_cache, &allowed);

    const struct agent_options options = {.run_dir = c.run_dir,
                                          .hypervisor = c.hypervisor,
                                          .simulated_dir = c.simulated_dir,
                                          .allowed = &allowed,
                                          .state_dir = c.agent_dir,
                                          .control_fd = (int)(intptr_t)control};
    end(&h->agent, "agent", agent_main(&options));
}

static void *run_daemon(void *link)
{
    struct host *h = process_here()->host;
    struct config c;

    load_settings(h, &c);
    end(&h->daemon, "peer", daemon_main(&c, (int)(intptr_t)link, -1));
}

/* Returns the supervisor's end of a new link, whose other end the process has. */
static int spawn(struct host *h, struct process **p, enum role role, void *(*main)(void *))
{
    int ends[2];

    must_work(link_pair(ends), "there are no descriptors for a link");
    *p = process_begin(role, h, main, (void *)(intptr_t)ends[1]);
    descriptor_give(ends[1], *p);
    return ends[0];
}

static void introduce_daemon(const struct host *h, int link)
{
    uint8_t bytes[32];
    struct vi_writer w;
    union {
        struct cmsghdr head;
        char space[CMSG_SPACE(sizeof link)];
    } control = {.head = {CMSG_LEN(sizeof link), SOL_SOCKET, SCM_RIGHTS}};

    vi_writer_init(&w, bytes, sizeof bytes);
    link_write_notification(&w, "peer");
    vi_write_nil(&w);
    memcpy(CMSG_DATA(&control.head), &link, sizeof link);

    const struct msghdr message = {.msg_iov = &(struct iovec){bytes, w.len},
                                   .msg_iovlen = 1,
                                   .msg_control = &control,
                                   .msg_controllen = sizeof control};
    must_work(sendmsg(h->to_agent, &message, 0) < 0, "the agent takes no link");
    close(link);
}

void host_start(struct host *h)
{
    if (!h->has_power) {
        h->has_power = true;
        h->booted = lab_now();
    }
    if (!h->agent)
        h->to_agent = spawn(h, &h->agent, ROLE_AGENT, run_agent);
    if (!h->daemon)
        introduce_daemon(h, spawn(h, &h->daemon, ROLE_DAEMON, run_daemon));
}

/* ---- their ends ---- */

static struct process *take(struct process **p)
{
    struct process *taken = *p;

    *p = NULL;
    return taken;
}

static bool ends_in_time(struct process *p)
{
    if (!p || process_await(p, lab_now() + STOPS_WITHIN))
        return true;
    process_kill(p, KILLED);
    return false;
}

static void close_control(struct host *h)
{
    close(h->to_agent);
    h->to_agent = -1;
}

bool host_stop(struct host *h)
{
    struct process *daemon = take(&h->daemon);

    if (daemon && daemon->terminator)
        (void)uv_async_send(daemon->terminator);
    bool has_ended = ends_in_time(daemon);

    close_control(h);
    return ends_in_time(take(&h->agent)) && has_ended;
}

void host_kill_daemon(struct host *h)
{
    if (h->daemon)
        process_kill(take(&h->daemon), KILLED);
}

void host_power_off(struct host *h)
{
    h->has_power = false;
    h->boots++;
    host_kill_daemon(h);
    if (h->agent)
        process_kill(take(&h->agent), KILLED);
    close_control(h);
}
