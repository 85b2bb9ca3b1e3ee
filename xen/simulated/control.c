/* The simulated hypervisor's control socket. simulated.h lists the commands. It belongs to root
 * (mode 0600), because whoever can write to it can do with simulated guests what `xl` can do with
 * real ones. */
#include "xen/simulated/internal.h"

#include <errno.h>
#include <inttypes.h>
#include <stddef.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include "peer/base/file.h"
#include "peer/base/index/lists.h"
#include "peer/base/mac.h"
#include "peer/base/system/local.h"
#include "peer/base/text.h"
#include "xen/simulated/memory.h"
#include "xen/start_rules.h"

#define CONNECTIONS_MAX 16
#define LIST_ITEM       512

struct connection;

struct sim_control {
    struct sim *sim;
    uv_pipe_t listener;
    struct connection *connections;
    unsigned n;
    bool closing, closed;
};

struct connection {
    struct connection *next;
    struct sim_control *control;
    uv_pipe_t pipe;
    bool closed, waiting; /* waiting: for the network commands of a `create`, whose guest is uuid */
    struct vi_id uuid;
    uint32_t domid;
    size_t len;
    char line[SIM_TEXT_MAX];
};

struct reply {
    uv_write_t req;
    char *text;
};

/* ---- answers --------------------------------------------------------------------------------- */

static void on_written(uv_write_t *req, int status)
{
    struct reply *r = (struct reply *)req;
    (void)status;
    free(r->text);
    free(r);
}

/* Sends the text, and frees it. */
static void send_text(struct connection *c, char *text)
{
    struct reply *r = text && !c->closed ? calloc(1, sizeof *r) : NULL;
    if (!r) {
        free(text);
        return;
    }
    uv_buf_t b = uv_buf_init(text, (unsigned)strlen(text));
    r->text = text;
    if (uv_write(&r->req, (uv_stream_t *)&c->pipe, &b, 1, on_written))
        on_written(&r->req, 0);
}

static void say(struct connection *c, const char *fmt, ...) __attribute__((format(printf, 2, 3)));

static void say(struct connection *c, const char *fmt, ...)
{
    char *text = malloc(SIM_TEXT_MAX);
    if (!text)
        return;
    VI_FORMAT_ARGUMENTS(text, SIM_TEXT_MAX - 1, fmt);
    strcat(text, "\n");
    send_text(c, text);
}

static void say_result(struct connection *c, int err, const char *what)
{
    if (err)
        say(c, "error %s: %s", what, vi_strerror(err));
    else
        say(c, "ok");
}

/* ---- commands -------------------------------------------------------------------------------- */

static void try_free(struct connection *c)
{
    if (!c->waiting && c->closed && !c->control) /* closed, and removed from the list */
        free(c);
}

static void run_lines(struct connection *c);

/* The command that the connection has waited for is answered. */
static void go_on(struct connection *c)
{
    struct sim *s = c->pipe.data;
    c->waiting = false;
    run_lines(c); /* lines that came meanwhile */
    try_free(c);
    sim_release(s);
}

static void created(void *arg, int err, const char *detail)
{
    struct connection *c = arg;
    struct sim *s = (struct sim *)c->pipe.data;
    struct sim_guest *g = sim_model_find(s->model, c->domid, &c->uuid);
    if (err && g) {
        sim_drop(s, g);
        say(c, "error %s", detail);
    } else if (g) {
        sim_save(s, g);
        sim_emit(s, HV_EV_APPEARED, c->domid, &c->uuid, HV_REASON_NONE);
        say(c, "ok domid=%" PRIu32, c->domid);
    } else {
        say(c, "error the guest is gone");
    }
    go_on(c);
}

static void unpaused(void *arg, int err, const char *detail)
{
    struct connection *c = arg;
    sim_emit(c->pipe.data, HV_EV_CHANGED, c->domid, &c->uuid, HV_REASON_NONE);
    if (err)
        say(c, "error %s", detail);
    else
        say(c, "ok");
    go_on(c);
}

/* As `xl unpause`, which Violin can't prevent. */
static void do_unpause(struct sim *s, struct connection *c, struct sim_guest *g)
{
    int err = sim_model_unpause(s->model, g);
    if (err) {
        say_result(c, err, "unpause");
        return;
    }
    sim_save(s, g);
    c->domid = g->domid;
    c->uuid = g->cfg.uuid;
    c->waiting = true;
    s->handles++;
    err = sim_net_attach(&s->net, g, unpaused, c);
    if (err)
        unpaused(c, err, "out of memory");
}

/* A disk by its name, or a file of the operator's by its path. */
static bool find_disk(struct sim *s, const char *name, struct vi_id *id, char *why, size_t cap)
{
    struct obstacles o = {0};

    if (name[0] != '/')
        return disk_host_named(s->disks, name, id);
    if (disk_host_meet(s->disks, name, strstr(name, ".qcow2"), "file", id, &o))
        return !disk_host_claim(s->disks, id, why, cap);
    obstacles_first(&o, why, cap);
    return false;
}

/* Copies the line, and replaces the names of disks by their ids. */
static bool name_disks(struct sim *s, const char *line, char *out, size_t cap, char *why,
                       size_t why_size)
{
    char copy[SIM_TEXT_MAX], *save = NULL, name[DISK_PATH];
    bool good = true;

    snprintf(copy, sizeof copy, "%s", line);
    out[0] = '\0';
    for (char *w = strtok_r(copy, " ", &save); w && good; w = strtok_r(NULL, " ", &save)) {
        const char *value = s->disks && !strncmp(w, "disk=", 5) ? w + 5 : "";
        size_t n = strcspn(value, ":");
        struct vi_id id;

        snprintf(name, sizeof name, "%.*s", (int)n, value);
        if (n && find_disk(s, name, &id, why, why_size))
            good = vi_text_add(out, cap, "disk=%s%s ", ID_TEXT_OF(&id), value + n);
        else
            good = name[0] != '/' && vi_text_add(out, cap, "%s ", w);
    }
    return good;
}

static void build(struct sim *s, struct connection *c, struct sim_guest g)
{
    char why[SIM_DETAIL];
    int err = sim_model_create(s->model, &g.cfg, &c->domid);
    if (err) {
        say_result(c, err, g.cfg.name[0] ? g.cfg.name : "create");
        return;
    }
    c->uuid = g.cfg.uuid;

    struct sim_guest *built = sim_model_find(s->model, c->domid, &c->uuid);
    built->is_of_xl = true;
    built->own_weight = g.own_weight; /* a saved configuration has the note of xen/libxl/own.c */
    built->own_kb = g.own_kb;
    err = sim_memory_create(s, &g, why, sizeof why);
    if (!err)
        err = sim_disks_open(s, &g, false, NULL, why, sizeof why);
    if (err) {
        sim_memory_drop(s, &c->uuid);
        sim_model_destroy(s->model, sim_model_find(s->model, c->domid, &c->uuid));
        say(c, "error %s", why);
        return;
    }
    c->waiting = true;
    s->handles++;
    err = sim_net_create(&s->net, &g, created, c);
    if (err)
        created(c, err, "out of memory");
}

static void do_create(struct sim *s, struct connection *c, const char *rest)
{
    struct sim_guest g;
    char why[SIM_DETAIL] = "the line is too long", line[SIM_TEXT_MAX];
    sim_text_defaults(&g);
    if (!name_disks(s, rest, line, sizeof line, why, sizeof why) ||
        sim_text_read(&g, line, why, sizeof why)) {
        say(c, "error %s", why);
        return;
    }
    if (!g.cfg.max_kb)
        g.cfg.max_kb = g.cfg.memory_kb;
    if (vi_id_is_zero(&g.cfg.uuid)) /* as xl does */
        vi_rng_id(&s->rng, &g.cfg.uuid);
    build(s, c, g);
}

static void do_restore(struct sim *s, struct connection *c, const char *name)
{
    struct sim_guest g;
    int err = sim_xl_take_saved(s, name, &g);

    if (err)
        say_result(c, err, "restore");
    else
        build(s, c, g);
}

static void do_reserve(struct sim *s, struct connection *c, const char *rest)
{
    struct sim_guest g;
    char why[SIM_DETAIL];

    sim_text_defaults(&g);
    int err = sim_text_read(&g, rest, why, sizeof why);
    if (!err)
        err = sim_memory_reserve(s, &g.cfg.uuid, g.cfg.memory_kb);

    say_result(c, err, "reserve");
}

static void do_list(struct sim *s, struct connection *c)
{
    unsigned n = sim_model_count(s->model);
    size_t cap = 16 + (size_t)n * LIST_ITEM, at;
    char *text = malloc(cap);
    if (!text)
        return;
    at = (size_t)snprintf(text, cap, "ok");
    for (unsigned i = 0; i < n; i++) {
        const struct sim_guest *g = sim_model_at(s->model, i);
        struct hv_guest v;
        sim_guest_view(g, &v);
        at += (size_t)snprintf(
            text + at, cap - at,
            "%s name=%s uuid=%s domid=%" PRIu32 " state=%s incoming=%d memory=%" PRIu64
            " target=%" PRIu64 " maxmem=%" PRIu64 " used=%" PRIu64 " cpu=%.0f weight=%" PRIu32
            " cap=%" PRIu32 " slowed=%" PRIu32 " parked=%d cpu_ms=%" PRIu64 " steal_ms=%" PRIu64
            " kills=%" PRIu64 " spread=%u mac=%s bridge=%s",
            i ? ";" : "", g->cfg.name, UUID_TEXT_OF(&g->cfg.uuid), g->domid,
            hv_state_name(g->state), g->incoming, g->current_kb / 1024, g->target_kb / 1024,
            g->cfg.max_kb / 1024, g->cfg.load.used_kb / 1024, g->cfg.load.cpu, g->cfg.weight,
            g->cfg.cap, g->slowed, g->parked, g->cpu_time_ns / 1000000, g->steal_ns / 1000000,
            g->kernel.kills, g->pinned, MAC_TEXT_OF(g->cfg.vifs[0].mac), g->cfg.vifs[0].bridge);
        if (at >= cap - 2)
            break;
    }
    at = at < cap - 2 ? at : cap - 2;
    text[at] = '\n';
    text[at + 1] = '\0';
    send_text(c, text);
}

static void do_load(struct sim *s, struct connection *c, struct sim_guest *g, const char *rest)
{
    struct sim_guest copy = *g;
    char why[SIM_DETAIL];
    if (sim_text_read(&copy, rest, why, sizeof why)) {
        say(c, "error %s", why);
        return;
    }
    g->cfg.load = copy.cfg.load;
    sim_save(s, g);
    say(c, "ok");
}

static void do_outside(struct sim *s, struct connection *c, struct sim_guest *g, const char *rest)
{
    char *text;
    uint64_t kb = strtoull(rest, &text, 10);
    if (g->cfg.load.reporter != SIM_IS_OUTSIDE || kb < SIM_GUEST_MIN_KB || kb > g->cfg.max_kb) {
        say(c, "error this needs reporter=outside, and KiB in the guest's range");
        return;
    }

    g->current_kb = kb;
    if (strchr(text, '=') && !hv_report_parse(&g->report, text, strlen(text)) && g->report.urgent)
        sim_emit_report(s, g);
    offer_keeper_report(&g->offer, sim_now(s), &g->report);
    sim_guest_offer(g);
    sim_offer_save(s, g);
    say(c, "ok %" PRIu64 " %" PRIu64, g->target_kb, g->offer.node.kb);
}

static void do_offer(struct connection *c, const struct sim_guest *g)
{
    char text[MEMORY_OFFER_MAX];

    memory_offer_format(&g->offer.node, text);
    say(c, "ok %s", text);
}

/* As `xl mem-set`, which Violin can't prevent. */
static void do_mem_set(struct sim *s, struct connection *c, struct sim_guest *g, const char *rest)
{
    uint64_t mib;
    if (!vi_text_number(rest, g->cfg.max_kb / 1024, &mib) || mib * 1024 < SIM_GUEST_MIN_KB) {
        say(c, "error %.32s: not in this guest's range of MiB", rest);
        return;
    }
    g->target_kb = g->own_kb = mib * 1024;
    sim_save(s, g);
    say(c, "ok");
}

/* As `xl sched-credit2 -w`. */
static void do_weight(struct sim *s, struct connection *c, struct sim_guest *g, const char *rest)
{
    uint64_t weight;
    if (!vi_text_number(rest, HV_WEIGHT_MAX, &weight) || !weight) {
        say(c, "error %.32s: not a weight from 1 to %d", rest, HV_WEIGHT_MAX);
        return;
    }
    g->cfg.weight = (uint32_t)weight;
    g->own_weight = 0;
    sim_save(s, g);
    say(c, "ok");
}

static void do_verify(struct sim *s, struct connection *c, const struct sim_guest *g)
{
    unsigned blocks, bad, errors;
    sim_disks_verify(s, &g->cfg.uuid, &blocks, &bad, &errors);
    say(c, "ok blocks=%u bad=%u errors=%u", blocks, bad, errors);
}

static void do_reboot_host(struct sim *s, struct connection *c)
{
    struct vi_id boot;
    int err = sim_store_new_boot_id(s->dir, &boot);
    if (err) {
        say_result(c, err, "boot_id");
        return;
    }
    sim_stream_cancel_all(s);
    while (sim_model_count(s->model))
        sim_drop(s, sim_model_at(s->model, 0));
    sim_model_reboot(s->model, &boot);
    s->fencing.boot_id = boot;
    say(c, "ok");
}

/* A volume that Violin can't move. */
static int attach_local(struct sim *s, struct sim_guest *g, const char *path, const char *vdev)
{
    struct sim_guest_disk k = {0};
    if (g->cfg.n_disks == sizeof g->cfg.disks / sizeof k || !sim_share_disk(&k, path))
        return VI_EINVAL;

    snprintf(k.vdev, sizeof k.vdev, "%s", vdev);
    g->cfg.disks[g->cfg.n_disks++] = k;
    sim_save(s, g);
    sim_emit(s, HV_EV_CHANGED, g->domid, &g->cfg.uuid, HV_REASON_NONE);
    return 0;
}

/* `words` is "DISK VDEV" or "DISK". Both operations change the guest before they return. */
static int plug_disk(struct sim *s, struct sim_guest *g, bool attaches, const char *words)
{
    struct hypervisor *h = (struct hypervisor *)s;
    char name[128], vdev[16] = "", why[200];
    unsigned had = g->cfg.n_disks;
    struct vi_id id;

    if (sscanf(words, "%127s %15s", name, vdev) < 1 || attaches != start_vdev_is_known(vdev))
        return VI_EINVAL;
    if (!s->disks || !find_disk(s, name, &id, why, sizeof why))
        return attaches && name[0] == '/' ? attach_local(s, g, name, vdev) : VI_ENOTFOUND;

    int err = attaches ? h->ops->attach(h, g->domid, &g->cfg.uuid, &id, vdev, hv_ignore, NULL)
                       : h->ops->detach(h, g->domid, &g->cfg.uuid, &id, hv_ignore, NULL);

    /* As under Xen, the disk is listed as one that its guest uses directly. */
    if (!err && attaches && name[0] == '/')
        (void)disk_host_meet(s->disks, name, false, vdev, &id, &(struct obstacles){0});
    return !err && g->cfg.n_disks == had ? VI_ESTATE : err;
}

/* Commands whose first argument is a guest's name. */
static void on_guest(struct sim *s, struct connection *c, const char *what, struct sim_guest *g,
                     const char *rest)
{
    int err = 0;
    if (!strcmp(what, "load")) {
        do_load(s, c, g, rest);
        return;
    }
    if (!strcmp(what, "outside")) {
        do_outside(s, c, g, rest);
        return;
    }
    if (!strcmp(what, "offer")) {
        do_offer(c, g);
        return;
    }
    if (!strcmp(what, "mem-set")) {
        do_mem_set(s, c, g, rest);
        return;
    }
    if (!strcmp(what, "weight")) {
        do_weight(s, c, g, rest);
        return;
    }
    if (!strcmp(what, "verify")) {
        do_verify(s, c, g);
        return;
    }
    if (!strcmp(what, "unpause")) {
        do_unpause(s, c, g);
        return;
    }
    if (!strcmp(what, "destroy")) {
        sim_drop(s, g);
    } else if (!strcmp(what, "fail-disks")) {
        sim_disks_fail(s, &g->cfg.uuid);
    } else if (!strcmp(what, "block-attach") || !strcmp(what, "block-detach")) {
        err = plug_disk(s, g, !strcmp(what, "block-attach"), rest);
    } else if (sim_xl_knows(what)) {
        err = sim_xl(s, what, g, rest);
    } else if (!strcmp(what, "rename")) {
        err = sim_name_ok(rest) ? sim_model_rename(s->model, g, rest) : VI_EINVAL;
        if (!err) {
            sim_save(s, g);
            sim_emit(s, HV_EV_CHANGED, g->domid, &g->cfg.uuid, HV_REASON_NONE);
        }
    } else {
        enum hv_reason r = !strcmp(what, "reboot")  ? HV_REBOOT
                           : !strcmp(what, "crash") ? HV_CRASH
                                                    : HV_POWEROFF;
        err = g->state == HV_RUNNING ? 0 : VI_ESTATE;
        if (!err)
            sim_guest_shutdown(s, g, r);
    }
    say_result(c, err, what);
}

#define STALL_MOST 600 /* seconds */

static void do_late(struct connection *c, vi_time *late, const char *ms)
{
    *late = (vi_time)(strtoul(ms, NULL, 10) % (STALL_MOST * 1000UL)) * VI_MSEC;
    say(c, "ok");
}

static bool takes_guest(const char *command)
{
    static const char *const with_guest[] = {"load",    "destroy",      "shutdown",    "reboot",
                                             "crash",   "rename",       "verify",      "mem-set",
                                             "unpause", "fail-disks",   "weight",      "outside",
                                             "offer",   "block-attach", "block-detach"};

    return vi_word_among(with_guest, command) || sim_xl_knows(command);
}

static void on_line(struct connection *c, char *line)
{
    struct sim *s = c->control->sim;
    char *rest = line + strcspn(line, " ");
    if (*rest)
        *rest++ = '\0';
    sim_now(s);
    if (!strcmp(line, "create")) {
        do_create(s, c, rest);
    } else if (!strcmp(line, "restore")) {
        do_restore(s, c, rest);
    } else if (!strcmp(line, "reserve")) {
        do_reserve(s, c, rest);
    } else if (!strcmp(line, "list")) {
        do_list(s, c);
    } else if (!strcmp(line, "reboot-host")) {
        do_reboot_host(s, c);
    } else if (!strcmp(line, "stall")) {
        sleep((unsigned)strtoul(rest, NULL, 10) % STALL_MOST);
        say(c, "ok");
    } else if (!strcmp(line, "dom0-load")) {
        sim_model_set_dom0_load(s->model, (uint32_t)strtoul(rest, NULL, 10));
        say(c, "ok");
    } else if (!strcmp(line, "no-scan")) {
        s->scan_mib_s = 0;
        say(c, "ok");
    } else if (!strcmp(line, "late-lists")) {
        do_late(c, &s->late_list, rest);
    } else if (!strcmp(line, "late-domains")) {
        do_late(c, &s->late_domain, rest);
    } else if (takes_guest(line)) {
        char *more = rest + strcspn(rest, " ");
        if (*more)
            *more++ = '\0';
        struct sim_guest *g = sim_model_by_name(s->model, rest);
        if (g)
            on_guest(s, c, line, g, more);
        else
            say(c, "error no guest is called %.64s", rest);
    } else {
        say(c, "error unknown command %.32s", line);
    }
}

static void run_lines(struct connection *c)
{
    char *end, line[SIM_TEXT_MAX];
    while (!c->waiting && !c->closed && (end = memchr(c->line, '\n', c->len))) {
        size_t len = (size_t)(end - c->line);
        memcpy(line, c->line, len);
        line[len] = '\0';
        line[strcspn(line, "\r")] = '\0';
        c->len -= len + 1;
        memmove(c->line, end + 1, c->len);
        on_line(c, line);
    }
}

/* ---- connections ----------------------------------------------------------------------------- */

static void free_control(struct sim_control *k)
{
    if (k->closed && !k->n)
        free(k);
}

static void connection_closed(uv_handle_t *h)
{
    struct connection *c = (struct connection *)((char *)h - offsetof(struct connection, pipe));
    struct sim *s = h->data;
    for (struct connection **p = &c->control->connections; *p; p = &(*p)->next)
        if (*p == c) {
            *p = c->next;
            break;
        }
    struct sim_control *k = c->control;
    k->n--;
    c->control = NULL;
    try_free(c);
    free_control(k);
    sim_release(s);
}

static void close_connection(struct connection *c)
{
    if (c->closed)
        return;
    c->closed = true;
    uv_close((uv_handle_t *)&c->pipe, connection_closed);
}

static struct connection *of_pipe(uv_stream_t *s)
{
    return (struct connection *)((char *)s - offsetof(struct connection, pipe));
}

static void on_alloc(uv_handle_t *h, size_t hint, uv_buf_t *b)
{
    struct connection *c = of_pipe((uv_stream_t *)h);
    (void)hint;
    *b = uv_buf_init(c->line + c->len, (unsigned)(sizeof c->line - 1 - c->len));
}

static void on_read(uv_stream_t *stream, ssize_t n, const uv_buf_t *b)
{
    struct connection *c = of_pipe(stream);
    (void)b;
    if (n < 0) {
        close_connection(c);
        return;
    }
    c->len += (size_t)n;
    run_lines(c);
    if (c->len == sizeof c->line - 1) /* the line is too long, or too many lines wait for one */
        close_connection(c);
}
static void on_connection(uv_stream_t *listener, int status)
{
    struct sim_control *k = listener->data;
    struct connection *c = status ? NULL : calloc(1, sizeof *c);
    if (!c)
        return;
    uv_pipe_init(k->sim->loop, &c->pipe, 0);
    c->pipe.data = k->sim;
    c->control = k;
    c->next = k->connections;
    k->connections = c;
    k->n++;
    k->sim->handles++;
    if (uv_accept(listener, (uv_stream_t *)&c->pipe) || k->n > CONNECTIONS_MAX ||
        uv_read_start((uv_stream_t *)&c->pipe, on_alloc, on_read))
        close_connection(c);
}

struct sim_control *sim_control_open(struct sim *s, char *why, size_t why_size)
{
    /* A socket that is there was a dead agent's: the agent's lock excludes a living one. */
    const char *path = PATH_OF("%s/sim.sock", s->dir);
    struct sim_control *k = calloc(1, sizeof *k);
    int fd = k ? local_listen(path, SOCK_STREAM | SOCK_NONBLOCK, CONNECTIONS_MAX) : -1;
    if (fd < 0) {
        snprintf(why, why_size, "%s: %s; check simulated-dir", path, strerror(errno));
        free(k);
        return NULL;
    }

    k->sim = s;
    uv_pipe_init(s->loop, &k->listener, 0);
    k->listener.data = k;
    s->handles++;
    uv_pipe_open(&k->listener, fd);
    uv_listen((uv_stream_t *)&k->listener, CONNECTIONS_MAX, on_connection);
    return k;
}

static void listener_closed(uv_handle_t *h)
{
    struct sim_control *k = h->data;
    struct sim *s = k->sim;
    k->closed = true;
    free_control(k);
    sim_release(s);
}

void sim_control_close(struct sim_control *k)
{
    if (k->closing)
        return;
    k->closing = true;
    for (struct connection *c = k->connections; c; c = c->next)
        close_connection(c);
    uv_close((uv_handle_t *)&k->listener, listener_closed);
}
