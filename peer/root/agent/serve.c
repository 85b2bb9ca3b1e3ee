/* Carries out the peer's requests: each is decoded within bounds, checked, carried out and
 * answered.
 *
 * For a request on a guest, the agent first checks that it knows the guest as an environment's. If
 * it doesn't, it lists the guests and checks again. The answer goes only to the link from which the
 * request came. If that link is gone, the operation still runs to its end, but nobody is told. */
#include "peer/root/agent/internal.h"

#include <errno.h>
#include <fcntl.h>
#include <netinet/in.h>
#include <pwd.h>
#include <sched.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/socket.h>
#include <sys/stat.h>
#include <unistd.h>

#include "overlay/overlay.h"
#include "peer/base/file.h"
#include "peer/base/log.h"
#include "peer/common/link/wire.h"
#include "peer/root/agent/bridges/owners.h"
#include "xen/quiesce.h"

#define PAGE_FULL  (LINK_MESSAGE_MAX - 16384) /* the rest is room for one more guest */
#define PAGE_ITEMS 48                         /* the link also bounds the values of a message */
#define TARGET_MIN (16 * 1024)                /* KiB */

/* ---- answering ------------------------------------------------------------------------------- */

/* NULL: the peer that has asked is gone. */
static struct link *asker(const struct agent_job *j)
{
    return j->generation == j->a->generation ? j->a->peer : NULL;
}

/* Any other error ends the link, which the peer notices. */
static void check_sent(const struct agent_job *j, int err)
{
    if (err && err != VI_EIO)
        vi_log(VI_LOG_WARN, "agent", "a message about request %u can't be written: %s", j->q.id,
               vi_strerror(err));
}

void agent_notify(struct agent_job *j, const char *method, const struct codec *c, const void *body)
{
    check_sent(j, link_notify(asker(j), method, c, body, -1));
}

void agent_send_pages(struct agent_job *j, const char *method, const struct codec *item,
                      const void *items, unsigned n)
{
    for (unsigned i = 0; i < n && asker(j);) {
        struct vi_writer w;
        vi_writer_init(&w, j->a->page, sizeof j->a->page);
        link_write_notification(&w, method);
        vi_write_array(&w, 2);
        vi_write_uint(&w, j->q.id);

        vi_open_array(&w);
        for (unsigned k = 0; i < n && k < PAGE_ITEMS && w.len <= PAGE_FULL; k++)
            codec_write(&w, item, (const char *)items + i++ * item->size);
        vi_close(&w);
        check_sent(j, w.err ? w.err : link_send(asker(j), w.data, w.len, -1));
    }
}

static void agent_end_job(struct agent_job *j)
{
    file_close(j->fd);
    if (j->stream >= 0) {
        close(j->a->streams[j->stream]);
        j->a->streams[j->stream] = -1;
    }
    agent_fence_job_ends(j);
    agent_unfinished_job_ends(j);
    j->a->at_once--;
    agent_pace(j->a);
    free(j);
}

void agent_answer(struct agent_job *j, int err, const char *text)
{
    text = text && text[0] ? text : vi_strerror(err);
    check_sent(j, link_respond(asker(j), j->q.id, err, text, NULL, NULL, -1));
    agent_end_job(j);
}

void agent_done(void *job, int err, const char *detail)
{
    agent_answer(job, err, detail);
}

void agent_result(struct agent_job *j, const struct codec *codec, const void *result, int fd)
{
    int err = link_respond(asker(j), j->q.id, 0, "", codec, result, fd);
    if (err)
        agent_answer(j, err, NULL); /* it may not fit into a message */
    else
        agent_end_job(j);
}

/* Answers with a descriptor, which is closed, or with the error that stands in its place. */
static void answer_with_fd(struct agent_job *j, int fd, const char *why)
{
    if (fd < 0) {
        agent_answer(j, fd, why);
        return;
    }
    agent_result(j, NULL, NULL, fd);
    close(fd); /* the peer has its own descriptor now */
}

void agent_tell(struct agent *a, const struct hv_event *e)
{
    link_notify(a->peer, "event", &link_event, e, -1);
}

void agent_tell_tap(struct agent *a, const struct vi_id *env)
{
    link_notify(a->peer, "env.tap", &link_id, env, -1);
}

void agent_tell_troubles(struct agent *a)
{
    const char *text = "";
    for (unsigned i = AGENT_TROUBLES; i-- > 0;)
        text = a->troubles[i][0] ? a->troubles[i] : text;
    link_notify(a->peer, "trouble", NULL, text, -1);
}

void agent_tell_trouble(struct agent *a, enum agent_trouble which, const char *text)
{
    if (!strcmp(a->troubles[which], text))
        return;
    snprintf(a->troubles[which], sizeof a->troubles[which], "%s", text);
    agent_tell_troubles(a);
}

void agent_end_streams(struct agent *a)
{
    for (unsigned i = 0; i < AGENT_STREAMS_MAX; i++)
        if (a->streams[i] >= 0)
            shutdown(a->streams[i], SHUT_RDWR);
}

static unsigned agent_count_streams(const struct agent *a)
{
    unsigned n = 0;
    for (unsigned i = 0; i < AGENT_STREAMS_MAX; i++)
        n += a->streams[i] >= 0;
    return n;
}

/* ---- whom the peer may touch ----------------------------------------------------------------- */

struct agent_guest *agent_guest_known(struct agent *a, uint32_t domid, const struct vi_id *uuid)
{
    for (unsigned i = 0; i < a->n_guests; i++)
        if (a->guests[i].domid == domid && vi_id_equal(&a->guests[i].uuid, uuid))
            return &a->guests[i];
    return NULL;
}

static void remember(struct agent *a, uint32_t domid, const struct vi_id *uuid, uint64_t max_kb,
                     uint32_t vcpus)
{
    if (a->n_guests < HV_GUESTS_MAX && !agent_guest_known(a, domid, uuid))
        a->guests[a->n_guests++] =
            (struct agent_guest){.domid = domid, .uuid = *uuid, .max_kb = max_kb, .vcpus = vcpus};
}

static void remember_list(const struct agent_job *j, const struct hv_guest *g, unsigned n)
{
    struct agent *a = j->a;
    struct agent_guest *guest;
    agent_fence_seen(a, g, n);
    agent_unfinished_seen(a, g, n);
    agent_owners_seen(a, g, n);
    saved_seen(a->saved, j->began, g, n);
    a->n_guests = 0;
    for (unsigned i = 0; i < n; i++) {
        if (!agent_may_touch(&g[i]) && !agent_guest_declared(a, &g[i]))
            continue;
        remember(a, g[i].domid, &g[i].uuid, g[i].max_kb, g[i].vcpus);
        guest = agent_guest_known(a, g[i].domid, &g[i].uuid);
        for (unsigned k = 0; guest && k < g[i].n_vifs && k < HV_VIFS_MAX; k++)
            memcpy(guest->bridges[k], g[i].vifs[k].bridge, sizeof guest->bridges[k]);
    }
}

/* ---- results of operations ------------------------------------------------------------------- */

static void on_host(void *arg, int err, const struct hv_host *host)
{
    if (err)
        agent_answer(arg, err, NULL);
    else
        agent_result(arg, &link_host, host, -1);
}

static void on_list(void *arg, int err, const struct hv_guest *guests, unsigned n)
{
    struct agent_job *j = arg;
    if (err) {
        agent_answer(j, err, NULL);
        return;
    }
    remember_list(j, guests, n);

    struct hv_guest *pinned;
    if ((err = agent_vlans_pin(j->a, guests, n, &pinned))) {
        agent_answer(j, err, NULL);
        return;
    }
    agent_send_pages(j, "list.page", &link_guest, pinned ? pinned : guests, n);
    free(pinned);
    agent_result(j, &link_listed, &(struct link_listed){n}, -1);
}

void agent_described(void *arg, int err, const char *detail, const struct hv_description *d)
{
    if (err)
        agent_answer(arg, err, detail);
    else
        agent_result(arg, &link_description, d, -1);
}

static void on_file(void *arg, int err, const char *detail, const char *text)
{
    struct link_file file;
    if (err) {
        agent_answer(arg, err, detail);
        return;
    }
    snprintf(file.text, sizeof file.text, "%s", text);
    agent_result(arg, &link_file, &file, -1);
}

static void on_view(void *arg, int err, const char *detail, int fd, uint64_t position)
{
    if (err) {
        agent_answer(arg, err, detail);
        return;
    }
    agent_result(arg, &link_view, &(struct hv_view){.position = position}, fd);
    close(fd); /* the peer has its own descriptor now */
}

void agent_built(void *arg, int err, const char *detail, uint32_t domid, uint64_t kb)
{
    struct agent_job *j = arg;
    const struct hv_description *d = &j->q.description;
    if (err) {
        agent_answer(j, err, detail);
        return;
    }
    agent_unfinished_restored(j, domid);
    remember(j->a, domid, &d->uuid, d->max_kb, d->vcpus);
    if (!agent_vlans_check_built(j, domid, kb))
        agent_result(j, &link_built, &(struct link_built){domid, kb}, -1);
}

/* ---- carrying out ---------------------------------------------------------------------------- */

int agent_take_stream(struct agent_job *j, int *fd)
{
    int type = 0;
    socklen_t size = sizeof type;
    if (j->fd < 0 || getsockopt(j->fd, SOL_SOCKET, SO_TYPE, &type, &size) || type != SOCK_STREAM)
        return VI_EINVAL;
    for (int i = 0; i < AGENT_STREAMS_MAX; i++) {
        if (j->a->streams[i] >= 0)
            continue;
        j->a->streams[i] = fcntl(j->fd, F_DUPFD_CLOEXEC, 3);
        if (j->a->streams[i] < 0)
            return VI_EIO;
        j->stream = i;
        *fd = j->fd;
        j->fd = -1;
        if (!agent_request_on_file(&j->q))
            agent_unfinished_begin(j);
        return 0;
    }
    return VI_EFULL;
}

static bool can_have(const struct agent_guest *g, enum hv_setting what, uint64_t value)
{
    if (what == HV_SET_LIMIT || what == HV_SET_LEAVING || what == HV_SET_NO_DISC ||
        what == HV_SET_TALKING)
        return true;
    if (what == HV_SET_FREEZE || what == HV_SET_THAW)
        return (value & ~QUIESCE_ONLY_PREPARES) <= UINT32_MAX;
    if (what == HV_SET_PARKED || what == HV_SET_SPREAD)
        return value <= 1;
    if (what == HV_SET_OWN_WEIGHT)
        return value <= HV_WEIGHT_MAX;
    if (what == HV_SET_MAX_MEMORY)
        return value >= g->max_kb;
    if (what == HV_SET_MEMORY || what == HV_SET_OWN_MEMORY)
        return value >= TARGET_MIN && value <= g->max_kb;
    return what == HV_SET_VCPUS ? value >= 1 && value <= g->vcpus : value <= HV_ACT_PRESERVE;
}

static int check_bounds(struct agent_job *j, const char **why)
{
    const struct agent_request *q = &j->q;
    const struct agent_guest *g = agent_guest_known(j->a, q->domid, &q->uuid);
    if (q->method == AGENT_SET_MEMORY && (q->kb < TARGET_MIN || (g->max_kb && q->kb > g->max_kb))) {
        *why = "this is less than 16 MiB, or more than the guest's maximum";
        return VI_EINVAL;
    }
    if (q->method == AGENT_CHANGE && !can_have(g, q->setting, q->value)) {
        *why = "that is beyond what it was started with";
        return VI_EINVAL;
    }
    if (q->method == AGENT_SET_SCHED && q->cap > 100 * g->vcpus) {
        *why = "the cap is more than 100 per vcpu";
        return VI_EINVAL;
    }
    return 0;
}

/* The next request may use the new maximum before a list has shown it. */
static void on_changed(void *job, int err, const char *detail)
{
    struct agent_job *j = job;
    struct agent_guest *g = agent_guest_known(j->a, j->q.domid, &j->q.uuid);
    if (g && !err && j->q.setting == HV_SET_MAX_MEMORY)
        g->max_kb = j->q.value;
    agent_answer(j, err, detail);
}

static int unpause(struct agent_job *j)
{
    struct hypervisor *h = j->a->hv;
    char why[AGENT_WHY];
    if (!agent_owners_prepare(j->a, j->q.domid, &j->q.uuid, why, sizeof why))
        return h->ops->unpause(h, j->q.domid, &j->q.uuid, agent_done, j);

    agent_answer(j, VI_EAGAIN, why);
    return 0;
}

static int run_on_guest(struct agent_job *j, const char **why)
{
    struct hypervisor *h = j->a->hv;
    const struct agent_request *q = &j->q;
    int fd = -1, err = check_bounds(j, why);
    if (err)
        return err;
    if (!agent_fence_allows(j)) {
        *why = "the guest is protected, and this host's right to run it has ended";
        return VI_EAGAIN;
    }
    bool outdates_file =
        q->method == AGENT_UNPAUSE || q->method == AGENT_RESUME || q->method == AGENT_SUSPEND;
    if (outdates_file && (err = saved_will_run(j->a->saved, &q->uuid, why)) != 0)
        return err;

    switch (q->method) {
    case AGENT_SAVE: agent_saved(j); return 0;
    case AGENT_DESCRIBE: return h->ops->describe(h, q->domid, &q->uuid, agent_described, j);
    case AGENT_SET_MEMORY: return h->ops->set_memory(h, q->domid, &q->uuid, q->kb, agent_done, j);
    case AGENT_SET_SCHED:
        return h->ops->set_sched(h, q->domid, &q->uuid, q->weight, q->cap, agent_done, j);
    case AGENT_CHANGE:
        return h->ops->change
                   ? h->ops->change(h, q->domid, &q->uuid, q->setting, q->value, on_changed, j)
                   : VI_EUNSUPPORTED;
    case AGENT_SUSPEND:
        err = agent_take_stream(j, &fd);
        return err ? err : h->ops->suspend(h, q->domid, &q->uuid, fd, agent_done, j);
    case AGENT_STEER:
        return h->ops->steer(h, q->domid, &q->uuid, q->round_step, q->cap, agent_done, j);
    case AGENT_FILE: return h->ops->file(h, q->domid, &q->uuid, on_file, j);
    case AGENT_VIEW: return h->ops->view(h, q->domid, &q->uuid, &q->view, on_view, j);
    case AGENT_UNPAUSE: return unpause(j);
    case AGENT_PAUSE: return h->ops->pause(h, q->domid, &q->uuid, agent_done, j);
    case AGENT_RESUME: return h->ops->resume(h, q->domid, &q->uuid, agent_done, j);
    case AGENT_DESTROY: return h->ops->destroy(h, q->domid, &q->uuid, agent_done, j);
    case AGENT_SHUTDOWN: return h->ops->shutdown(h, q->domid, &q->uuid, agent_done, j);
    case AGENT_REBOOT:
        return h->ops->reboot ? h->ops->reboot(h, q->domid, &q->uuid, agent_done, j)
                              : VI_EUNSUPPORTED;
    case AGENT_ATTACH:
        return h->ops->attach
                   ? h->ops->attach(h, q->domid, &q->uuid, &q->disk, q->vdev, agent_done, j)
                   : VI_EUNSUPPORTED;
    case AGENT_RENAME:
        return h->ops->rename ? h->ops->rename(h, q->domid, &q->uuid, q->name, agent_done, j)
                              : VI_EUNSUPPORTED;
    case AGENT_DETACH:
        return h->ops->detach ? h->ops->detach(h, q->domid, &q->uuid, &q->disk, agent_done, j)
                              : VI_EUNSUPPORTED;
    default: return VI_EUNSUPPORTED;
    }
}

static void go_on_guest(struct agent_job *j);

static void on_look(void *arg, int err, const struct hv_guest *guests, unsigned n)
{
    struct agent_job *j = arg;
    if (err) {
        agent_answer(j, err, NULL);
        return;
    }
    remember_list(j, guests, n);
    j->looked = true;
    go_on_guest(j);
}

static void go_on_guest(struct agent_job *j)
{
    const char *why = "";
    int err;
    if (j->generation != j->a->generation) {
        /* the peer that asked is gone, so the guest stays as it is */
        agent_answer(j, VI_ECANCELED, "");
    } else if (!j->a->hv) {
        agent_answer(j, VI_EAGAIN, j->a->problem);
    } else if (agent_guest_known(j->a, j->q.domid, &j->q.uuid) ||
               (j->looked && agent_unfinished_allows(j))) {
        if ((err = run_on_guest(j, &why)) != 0)
            agent_answer(j, err, why);
    } else if (j->looked) {
        agent_answer(j, VI_ENOTFOUND, "no such guest in an environment on this host");
    } else if ((err = j->a->hv->ops->list(j->a->hv, on_look, j)) != 0) {
        agent_answer(j, err, why);
    }
}

/* The peer has decided by a list from before the disks were copied, which may have taken hours. */
static void suspend_unless_vlans_keep(void *job)
{
    struct agent_job *j = job;
    const struct agent_guest *g = agent_guest_known(j->a, j->q.domid, &j->q.uuid);
    struct obstacles found = {0};
    char why[AGENT_WHY];

    if (g)
        agent_vlans_judge(j->a, g, &found);
    obstacles_first(&found, why, sizeof why);
    if (why[0])
        agent_answer(j, VI_EUNSUPPORTED, why);
    else
        go_on_guest(j);
}

/* Guests are received or made only in environments that are open here. */
static int check_description(struct agent_job *j, const char **why)
{
    struct hv_description *d = &j->q.description;
    const char *outside = j->a->options->outside_bridge;
    bool create = j->q.method == AGENT_CREATE || j->q.method == AGENT_CAN_CREATE ||
                  j->q.method == AGENT_SAVED_RESTORE;
    for (unsigned i = 0; i < d->n_vifs; i++) {
        /* Only a guest that Violin makes or has made may have an interface to the outside. It is
         * the second one, and this host chooses its bridge. */
        if ((create || (d->kept && outside)) && i == 1 && d->n_vifs == 2 &&
            vi_id_is_zero(&d->vifs[i].environment)) {
            snprintf(d->vifs[i].bridge, sizeof d->vifs[i].bridge, "%s", outside ? outside : "");
            continue;
        }
        if (!agent_env_find(j->a, &d->vifs[i].environment)) {
            *why = "one of its environments isn't open on this host";
            return VI_ESTATE;
        }
    }
    if (d->n_vifs == 0 && !agent_declared_cardless(j->a, &d->vifs[0].environment)) {
        *why = "the guest is in no environment";
        return VI_EINVAL;
    }
    return 0;
}

static void go_receive(struct agent_job *j)
{
    struct hypervisor *h = j->a->hv;
    const struct hv_description *d = &j->q.description;
    char unfiltered[AGENT_WHY] = "";
    const char *why = unfiltered;
    int fd = -1, err = check_description(j, &why);
    if (!err && agent_owners_prepare(j->a, 0, &d->uuid, unfiltered, sizeof unfiltered) == VI_EIO)
        err = VI_EIO;
    agent_declared_choose(j->a, &j->q.description);
    if (!err && j->q.method == AGENT_CAN_RECEIVE)
        err = h->ops->can_receive(h, d, agent_done, j);
    else if (!err && j->q.method == AGENT_CAN_CREATE)
        err = h->ops->can_create(h, d, agent_done, j);
    else if (!err && j->q.method == AGENT_CREATE)
        err = h->ops->create(h, d, agent_built, j);
    else if (!err && j->q.method == AGENT_SAVED_RESTORE)
        agent_saved(j);
    else if (!err && !(err = agent_take_stream(j, &fd)))
        err = h->ops->restore(h, d, fd, agent_built, j);
    if (err)
        agent_answer(j, err, why);
}

static void on_image(void *arg, int err, const char *detail, const uint8_t hash[HV_HASH_SIZE])
{
    if (err)
        agent_answer(arg, err, detail);
    else
        agent_result(arg, &link_image, hash, -1);
}

static void go_env_open(struct agent_job *j)
{
    char why[AGENT_WHY] = "";
    struct agent_env *e;
    int err = agent_env_make(j->a, &j->q, &e, why, sizeof why);
    if (err) {
        agent_answer(j, err, why);
        return;
    }
    struct link_env made = {.vnet = j->a->taps == AGENT_TAPS_GOOD};
    memcpy(made.ifname, e->tap, sizeof made.ifname);
    memcpy(made.bridge, e->bridge, sizeof made.bridge);
    agent_result(j, &link_env, &made, e->tap_fd);
}

/* Frames come in bursts that don't fit into the system's default buffers (208 KiB), and only root
 * may set larger ones. */
static void go_udp_buffers(struct agent_job *j)
{
    int type = 0, family = 0, bytes = AGENT_UDP_BUFFER, err = 0;
    socklen_t size = sizeof type;
    if (j->fd < 0 || getsockopt(j->fd, SOL_SOCKET, SO_TYPE, &type, &size) ||
        getsockopt(j->fd, SOL_SOCKET, SO_DOMAIN, &family, &size) || type != SOCK_DGRAM ||
        (family != AF_INET && family != AF_INET6))
        err = VI_EINVAL;
    else if (j->a->udp_buffers >= AGENT_UDP_SOCKETS)
        err = VI_EFULL;
    else if (setsockopt(j->fd, SOL_SOCKET, SO_RCVBUFFORCE, &bytes, sizeof bytes) ||
             setsockopt(j->fd, SOL_SOCKET, SO_SNDBUFFORCE, &bytes, sizeof bytes))
        err = VI_EIO;
    else
        j->a->udp_buffers++;
    agent_answer(j, err, "");
}

/* For a thread that carries frames. The peer faces the network, so it has no such right itself. */
static void go_realtime(struct agent_job *j)
{
    const char *name = j->a->options->user;
    const struct passwd *user = name ? getpwnam(name) : NULL;
    pid_t thread = (pid_t)j->q.value;
    struct stat owner;

    if (!user || stat(PATH_OF("/proc/%d", (int)thread), &owner) || owner.st_uid != user->pw_uid)
        agent_answer(j, VI_ENOTFOUND, "the peer's user has no such thread");
    else if (sched_setscheduler(thread, SCHED_FIFO, &(struct sched_param){.sched_priority = 1}))
        agent_answer(j, VI_EIO, strerror(errno));
    else
        agent_answer(j, 0, "");
}

static void go_announce(struct agent_job *j)
{
    char why[AGENT_WHY] = "";
    struct agent_env *e = agent_env_find(j->a, &j->q.uuid);
    int err = e ? agent_bridge_forget(e->tap, why, sizeof why) : VI_ENOTFOUND;
    if (e)
        agent_declared_forget(j->a, e);
    agent_answer(j, err, why);
}

static void go_facts(struct agent_job *j)
{
    struct agent *a = j->a;
    unsigned n = 0;
    for (unsigned i = 0; i < AGENT_ENVS_MAX; i++)
        n += a->envs[i].used;
    struct agent_facts f = {a->hv_up, .environments = n, .streams = agent_count_streams(a)};
    snprintf(f.kind, sizeof f.kind, "%.15s", a->options->hypervisor);
    snprintf(f.problem, sizeof f.problem, "%s", a->hv_up ? "" : a->problem);
    agent_result(j, &link_facts, &f, -1);
}

static int open_queue(struct agent_job *j, char *why, size_t cap)
{
    const struct agent_env *e = agent_env_find(j->a, &j->q.uuid);
    return e ? agent_tap_queue(e->tap, why, cap) : VI_ENOTFOUND;
}

/* False: the request is for the disks or the hypervisor. */
static bool go_on_host(struct agent_job *j)
{
    struct agent *a = j->a;
    const struct agent_request *q = &j->q;
    char why[AGENT_WHY] = "";
    switch (q->method) {
    case AGENT_ENV_OPEN: go_env_open(j); break;
    case AGENT_ENV_QUEUE: answer_with_fd(j, open_queue(j, why, sizeof why), why); break;
    case AGENT_ENV_LISTEN: answer_with_fd(j, agent_lan_listen(a, q, why, sizeof why), why); break;
    case AGENT_ENV_ATTACH: agent_answer(j, agent_lan_attach(a, q, why, sizeof why), why); break;
    case AGENT_ENV_DETACH: agent_answer(j, agent_lan_detach(a, q, why, sizeof why), why); break;
    case AGENT_ENV_BRIDGE: agent_declare(j); break;
    case AGENT_ENV_RESERVE: agent_answer(j, agent_env_filter(a, q, why, sizeof why), why); break;
    case AGENT_OWNERS:
        agent_answer(j, agent_owners_told(a, &q->owners, why, sizeof why), why);
        break;
    case AGENT_UDP_BUFFERS: go_udp_buffers(j); break;
    case AGENT_TCP_BUFFERS: agent_answer(j, connection_enlarge(j->fd, (int)q->value), ""); break;
    case AGENT_REALTIME: go_realtime(j); break;
    case AGENT_ENV_CLOSE:
        agent_answer(j, agent_env_end(a, &q->uuid, q->remove_bridge, why, sizeof why), why);
        break;
    case AGENT_ANNOUNCE: go_announce(j); break;
    case AGENT_FENCE: agent_fence_serve(j); break;
    case AGENT_FENCE_LANE: agent_fence_serve_lane(j); break;
    case AGENT_POWER_OFF:
    case AGENT_POWER_ON:
    case AGENT_POWER_CARD: agent_power(j); break;
    case AGENT_FACTS: go_facts(j); break;
    default: return false;
    }
    return true;
}

static void go(struct agent_job *j)
{
    struct hypervisor *h = j->a->hv;
    int err;
    if (go_on_host(j))
        return;
    if (agent_request_on_disk(&j->q)) {
        agent_disk(j);
        return;
    }
    if (!h)
        agent_answer(j, VI_EAGAIN, j->a->problem);
    else if (j->q.method == AGENT_HOST && (err = h->ops->host(h, on_host, j)) != 0)
        agent_answer(j, err, "");
    else if (j->q.method == AGENT_LIST && (err = h->ops->list(h, on_list, j)) != 0)
        agent_answer(j, err, "");
    else if (j->q.method == AGENT_IMAGE && (err = h->ops->image(h, j->q.image, on_image, j)) != 0)
        agent_answer(j, err, "");
    else if (j->q.method == AGENT_DOM0_WEIGHT &&
             (err = h->ops->set_dom0_weight(h, j->q.weight, agent_done, j)) != 0)
        agent_answer(j, err, "");
    else if (j->q.method == AGENT_CAN_RECEIVE || j->q.method == AGENT_RESTORE ||
             j->q.method == AGENT_CREATE || j->q.method == AGENT_CAN_CREATE ||
             j->q.method == AGENT_SAVED_RESTORE)
        go_receive(j);
    else if (agent_request_on_file(&j->q))
        agent_saved(j);
    else if (j->q.method == AGENT_SUSPEND || j->q.method == AGENT_SAVE)
        agent_vlans_read(j->a, suspend_unless_vlans_keep, j);
    else if (agent_request_on_guest(&j->q))
        go_on_guest(j);
}

/* ---- coming in ------------------------------------------------------------------------------- */

_Static_assert(AGENT_AT_ONCE_MAX <= HV_GUESTS_MAX, "the hypervisor has room for each request");

#define PACE_MS 10

static void on_pace(uv_timer_t *t)
{
    agent_pace(t->data);
}

void agent_pace(struct agent *a)
{
    struct agent_rate *r = &a->rate;
    vi_time now = vi_clock_boottime();
    if (!a->peer)
        return;

    r->tokens += (double)(now - r->at) * AGENT_RATE / 1e6;
    r->at = now;
    if (r->tokens > AGENT_RATE)
        r->tokens = AGENT_RATE;

    bool is_too_fast = r->tokens < 1;
    if (is_too_fast && !uv_is_active((uv_handle_t *)&a->pace))
        uv_timer_start(&a->pace, on_pace, PACE_MS, 0);
    link_hold(a->peer, is_too_fast || a->at_once >= AGENT_AT_ONCE_MAX);
}

static void refuse(struct agent *a, uint32_t id, int err, const char *text)
{
    link_respond(a->peer, id, err, text, NULL, NULL, -1);
}

static void take_request(struct agent *a, const struct link_message *m, int *fd)
{
    struct agent_request q;
    int err = agent_request_decode(&q, m);
    if (err == VI_EINVAL)
        return; /* not a request, so it gets no answer */
    if (err) {
        vi_log(VI_LOG_WARN, "agent", "refused a request of the peer: %s: %s", m->method,
               vi_strerror(err));
        refuse(a, q.id, err,
               "the root process doesn't know this request, or its values are out of range");
        return;
    }
    struct agent_job *j = calloc(1, sizeof *j);
    if (!j) {
        refuse(a, q.id, VI_ENOMEM, "out of memory");
        return;
    }
    j->a = a;
    j->generation = a->generation;
    j->began = vi_clock_boottime();
    j->q = q;
    j->fd = -1;
    j->stream = -1;
    if (agent_request_has_stream(&q)) {
        j->fd = *fd;
        *fd = -1;
    }
    a->at_once++;
    if (!a->witness_only || !agent_witness_serve(j))
        go(j);
}

void agent_on_request(struct agent *a, const struct link_message *m, int *fd)
{
    a->rate.tokens -= 1;
    take_request(a, m, fd);
    agent_pace(a);
}
