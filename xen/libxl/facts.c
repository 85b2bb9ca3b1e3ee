/* Reads facts about the host and its guests. */
#include <cpuid.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "peer/base/file.h"
#include "peer/base/log.h"
#include "peer/base/text.h"
#include "xen/disks/copy/ring.h"
#include "xen/libxl/internal.h"
#include "xen/libxl/parking.h"

/* The daemon asks every second, but the policy looks at traffic only every five by default. */
#define METER_EVERY (3 * VI_SEC)
/* A guest's configuration costs some hundred questions to xenstore. A watch reports new and removed
 * devices (events.c), so only the rest, such as `xl vcpu-set`, waits for this age. */
#define STATIC_AGE      (20 * VI_SEC)
#define STATIC_AGE_MOST (5 * VI_MIN)
#define STATIC_PARTS    100

struct backend_dom *backend_find(struct backend *lx, uint32_t domid)
{
    for (unsigned i = 0; i < lx->n_doms; i++)
        if (lx->doms[i].domid == domid)
            return &lx->doms[i];
    return NULL;
}

int backend_lookup(struct backend *lx, uint32_t domid, const struct vi_id *uuid,
                   libxl_dominfo *info)
{
    libxl_dominfo local;
    int rc, err = VI_ENOTFOUND;

    if (domid == 0 || !libxl_domid_valid_guest(domid))
        return VI_ENOTFOUND;
    libxl_dominfo_init(&local);
    rc = libxl_domain_info(lx->ctx, &local, domid);
    if (rc)
        return rc == ERROR_DOMAIN_NOTFOUND ? VI_ENOTFOUND : VI_EIO;
    if (!local.dying && memcmp(libxl_uuid_bytearray(&local.uuid), uuid->b, VI_ID_SIZE) == 0)
        err = 0;
    backend_hide_parking(lx, &local);
    if (err == 0 && info)
        *info = local;
    else
        libxl_dominfo_dispose(&local);
    return err;
}

void backend_state(const libxl_dominfo *info, enum hv_guest_state *state, enum hv_reason *reason)
{
    *reason = HV_REASON_NONE;
    if (!info->shutdown) {
        *state = info->paused && !ring_pauses(info->domid) ? HV_PAUSED : HV_RUNNING;
        return;
    }
    *state = HV_SHUTDOWN;
    switch (info->shutdown_reason) {
    case LIBXL_SHUTDOWN_REASON_POWEROFF: *reason = HV_POWEROFF; break;
    case LIBXL_SHUTDOWN_REASON_REBOOT:
    case LIBXL_SHUTDOWN_REASON_SOFT_RESET: *reason = HV_REBOOT; break;
    case LIBXL_SHUTDOWN_REASON_SUSPEND:
        *state = HV_SUSPENDED;
        *reason = HV_SUSPEND;
        break;
    case LIBXL_SHUTDOWN_REASON_WATCHDOG: *reason = HV_WATCHDOG; break;
    case LIBXL_SHUTDOWN_REASON_CRASH:
    case LIBXL_SHUTDOWN_REASON_UNKNOWN: *reason = HV_CRASH; break;
    }
}

/* ---- the mark */

/* The mark is /libxl/N/violin, which only dom0 can write, and which disappears with the domain. */
enum backend_mark backend_mark_get(struct backend *lx, uint32_t domid, const char *name)
{
    enum backend_mark mark = BACKEND_UNMARKED;
    char *v = backend_xs_read(lx, "/libxl/%u/violin", domid);
    if (v && strcmp(v, "owned") == 0)
        mark = BACKEND_MARK_OWNED;
    else if (v && strcmp(v, "incoming") == 0)
        mark = BACKEND_MARK_INCOMING;
    /* it is being received, or was left by an agent that died meanwhile */
    else if (vi_text_ending(name, BACKEND_INCOMING))
        mark = BACKEND_MARK_INCOMING;
    free(v);
    return mark;
}

int backend_mark_set(struct backend *lx, uint32_t domid, enum backend_mark mark)
{
    const char *v = mark == BACKEND_MARK_OWNED ? "owned" : "incoming";
    struct backend_dom *dom = backend_find(lx, domid);

    if (!backend_xs_write(lx, v, "/libxl/%u/violin", domid))
        return VI_EIO;
    if (dom)
        dom->mark = mark;
    return 0;
}

void backend_own_name(const char *name, char *out, size_t cap)
{
    const char *suffix = vi_text_ending(name, BACKEND_INCOMING);
    size_t len = suffix ? (size_t)(suffix - name) : strlen(name);

    snprintf(out, cap, "%.*s", (int)(len < cap ? len : cap - 1), name);
}

/* A new domain gets its mark only when it is whole. */
static bool is_made_by_violin(struct backend *lx, const struct backend_dom *dom)
{
    for (const struct backend_op *op = lx->ops; op; op = op->next)
        if ((op->creating || op->restart) && vi_id_equal(&op->uuid, &dom->uuid))
            return true;
    return dom->mark != BACKEND_UNMARKED;
}

bool backend_guest_name(struct backend *lx, uint32_t domid, const char *name, char out[HV_NAME_MAX])
{
    const char *home = strchr(name, '@');
    const struct backend_dom *dom = home ? backend_find(lx, domid) : NULL;
    bool visits = dom && is_made_by_violin(lx, dom); /* `xl` allows an @ in any name */

    if (visits)
        snprintf(out, HV_NAME_MAX, "%.*s", (int)(home - name), name);
    else
        backend_own_name(name, out, HV_NAME_MAX);
    return visits;
}

struct backend_static *backend_static_of(struct backend *lx, struct backend_dom *dom)
{
    vi_time now = vi_clock_boottime();
    libxl_domain_config c;

    if (dom->st.read_at && (now < dom->st.good_until || now < lx->quiet_until))
        return &dom->st;
    libxl_domain_config_init(&c);
    if (backend_present(lx, dom->domid, &dom->uuid, &c) == 0) {
        backend_static_read(lx, dom, &c, &dom->st);
        backend_cpu_guest(lx, dom->domid, dom->st.type, &dom->st.cpu);
        dom->st.tsc_khz = backend_cpu_tsc(lx, dom->domid);
        dom->st.extra_kb = backend_extra_kb(lx, &c);
        dom->st.restarts_at_crash = backend_action(c.on_crash) == HV_ACT_RESTART;
        dom->st.read_at = vi_clock_boottime();
        dom->st.good_until = dom->st.read_at + vi_rest((dom->st.read_at - now) * lx->n_doms,
                                                       STATIC_PARTS, STATIC_AGE, STATIC_AGE_MOST);
    } else if (!dom->st.read_at) {
        obstacles_add(&dom->st.obstacles, NULL, "libxl doesn't know its configuration yet");
    }
    libxl_domain_config_dispose(&c);
    return &dom->st;
}

/* ---- host */

int backend_host_facts(struct backend *lx)
{
    libxl_physinfo p;

    libxl_physinfo_init(&p);
    if (libxl_get_physinfo(lx->ctx, &p))
        return VI_EIO;
    lx->shadow = p.cap_shadow;
    lx->hvm = p.cap_hvm;
    backend_cpu_host(lx, &p);
    libxl_physinfo_dispose(&p);
    return 0;
}

void backend_boot_id(struct vi_id *id)
{
    char text[64];

    if (!file_read_line("/proc/sys/kernel/random/boot_id", text, sizeof text) ||
        vi_id_parse(id, text))
        memset(id, 0, sizeof *id);
}

/* A hash of CPUID's family and model, which dom0 sees as they are. It leaves the stepping out. */
static uint8_t cpu_kind(void)
{
    unsigned signature = 0, unused;

    __get_cpuid(1, &signature, &unused, &unused, &unused);
    return (uint8_t)(1 + (signature >> 4) % 251);
}

void backend_step_host(struct backend_op *op)
{
    struct backend *lx = op->lx;
    struct hv_host host = {.kind = "libxl"};
    const libxl_version_info *v = libxl_get_version_info(lx->ctx);
    libxl_dominfo dom0;
    libxl_physinfo p;

    libxl_physinfo_init(&p);
    libxl_dominfo_init(&dom0);
    if (!v || libxl_get_physinfo(lx->ctx, &p) || libxl_domain_info(lx->ctx, &dom0, 0)) {
        libxl_physinfo_dispose(&p);
        libxl_dominfo_dispose(&dom0);
        backend_finish(op, VI_EIO, "the hypervisor doesn't answer");
        return;
    }
    const uint64_t kb_per_page = (uint64_t)v->pagesize / 1024;
    backend_boot_id(&host.boot_id);
    snprintf(host.version, sizeof host.version, "%d.%d%s", v->xen_version_major,
             v->xen_version_minor, v->xen_version_extra ? v->xen_version_extra : "");
    host.cpus = p.nr_cpus;
    host.cores = p.threads_per_core ? p.nr_cpus / p.threads_per_core : 0;
    host.cpu_mhz = (p.cpu_khz + 500) / 1000;
    host.cpu_kind = cpu_kind();
    host.needs_tables = true;
    backend_topology(lx, &host);
    host.total_kb = p.total_pages * kb_per_page;
    host.free_kb = (p.free_pages + p.scrub_pages) * kb_per_page;
    uint64_t promised = p.outstanding_pages * kb_per_page + backend_memory_awaited(lx, NULL, false);
    host.free_kb = host.free_kb > promised ? host.free_kb - promised : 0;
    host.dom0_kb = dom0.current_memkb;
    host.dom0_vcpus = dom0.vcpu_online;
    host.dom0_cpu_ns = dom0.cpu_time;
    const struct own_value *weight = backend_dom0_weight(lx);
    host.dom0_weight = (uint32_t)weight->had;
    host.dom0_own_weight = (uint32_t)weight->own;
    host.no_dom0_mem = v->commandline && !strstr(v->commandline, "dom0_mem=");
    host.offer = lx->offer;
    host.tsc = lx->tsc;
    if (vi_clock_boottime() - (vi_time)lx->meter.total.at_us >= METER_EVERY)
        meter_host(&lx->meter, "/sys", vi_clock_boottime());
    host.io = lx->meter.total;
    libxl_physinfo_dispose(&p);
    libxl_dominfo_dispose(&dom0);
    op->callback = false;
    op->cb.host(op->cb.arg, 0, &host);
    backend_finish(op, 0, "%s", "");
}

/* ---- list */

static void read_sched(struct backend *lx, uint32_t domid, struct hv_guest *g)
{
    libxl_domain_sched_params s;

    libxl_domain_sched_params_init(&s);
    if (backend_sched_get(lx, domid, &s) == 0) {
        g->weight = s.weight > 0 ? (uint32_t)s.weight : 0;
        g->cap = s.cap > 0 ? (uint32_t)s.cap : 0;
        g->cannot_park = !backend_scheduler_parks(s.sched);
    }
    libxl_domain_sched_params_dispose(&s);
}

/* The guest's memory target and weight, and those that its operator gave it. */
static void read_allotment(struct backend *lx, struct backend_dom *dom, struct hv_guest *g)
{
    uint64_t kb = backend_memory_target(lx, dom->domid);

    backend_memory_looked(lx, dom, kb);
    kb += kb ? backend_memory_kb(lx, dom->domid, "videoram") : 0;
    read_sched(lx, dom->domid, g);
    /* A domain that has ended loses its nodes in xenstore one by one. */
    (void)backend_own_seen(lx, dom, g->state == HV_SHUTDOWN ? 0 : kb, g->weight);

    g->target_kb = kb ? kb : g->current_kb;
    g->weight = g->weight ? g->weight : HV_WEIGHT;
    g->own_kb = dom->own.kb.own ? dom->own.kb.own : g->target_kb;
    g->own_weight = dom->own.weight.own ? (uint32_t)dom->own.weight.own : g->weight;
}

static bool list_one(struct backend *lx, const libxl_dominfo *info, struct hv_guest *g)
{
    struct backend_dom *dom = backend_find(lx, info->domid);

    if (!dom || memcmp(dom->uuid.b, libxl_uuid_bytearray_const(&info->uuid), VI_ID_SIZE) != 0)
        return false; /* the table is full */
    backend_look_at_maximum(lx, dom);
    const struct backend_static *st = backend_static_of(lx, dom);
    memset(g, 0, sizeof *g);
    g->domid = info->domid;
    g->uuid = dom->uuid;
    g->visits = backend_guest_name(lx, dom->domid, dom->name, g->name);
    backend_state(info, &g->state, &g->reason);
    g->incoming = dom->mark == BACKEND_MARK_INCOMING;
    g->type = st->type;
    g->vcpus = st->vcpus ? st->vcpus : info->vcpu_max_id + 1;
    g->cpu_time_ns = info->cpu_time;
    g->current_kb = info->current_memkb;
    g->max_kb = st->max_kb ? st->max_kb : info->max_memkb;
    read_allotment(lx, dom, g);
    g->parked = dom->parked;
    dom->is_capped_visitor = g->visits && g->cap;
    backend_guard_cap(lx, dom);
    g->is_spread = dom->pins.is_allowed;
    g->cpus = dom->pins.cpus;
    g->has_whole_pool = dom->pins.has_whole_pool;
    g->in_other_pool = info->cpupool != 0;
    g->steal_ns = dom->steal.ns;
    g->restarts_at_crash = st->restarts_at_crash;
    g->unread = !st->read_at;
    g->n_vifs = st->n_vifs;
    g->n_disks = st->n_disks;
    g->n_boot = st->n_boot;
    memcpy(g->boot, st->boot, sizeof g->boot);
    memcpy(g->vifs, st->vifs, sizeof g->vifs);
    memcpy(g->disks, st->disks, sizeof g->disks);
    backend_report_read(lx, dom, g);
    g->n_files = st->n_files;
    memcpy(g->files, st->files, sizeof g->files);
    backend_scanning_list(lx, dom, g);
    g->obstacles = st->obstacles;
    hv_guest_judge(g);
    g->cpu = st->cpu;
    g->tsc_khz = st->tsc_khz;
    g->extra_kb = st->extra_kb;
    return true;
}

static bool is_local(void *arg, const struct hv_guest *g, unsigned device)
{
    struct backend *lx = arg;
    char *vdev = NULL;
    bool shared = false;

    for (unsigned i = 0; i < g->n_disks; i++) {
        if (g->disks[i].kind != HV_DISK_SHARED)
            continue;
        if (!vdev)
            vdev = backend_xs_read(lx, "/local/domain/0/backend/vbd/%u/%u/dev", g->domid, device);
        shared |= vdev && !strcmp(vdev, g->disks[i].vdev);
    }
    free(vdev);
    return !shared;
}

void backend_step_list(struct backend_op *op)
{
    struct backend *lx = op->lx;
    unsigned n = 0, more = 0;
    int n_info = 0;
    libxl_dominfo *info = backend_scan_list(lx, false, &n_info);
    struct hv_guest *guests = calloc(info ? (size_t)n_info + 1 : 1, sizeof *guests);

    if (!guests) {
        if (info)
            libxl_dominfo_list_free(info, n_info);
        backend_finish(op, VI_ENOMEM, "out of memory");
        return;
    }
    for (int i = 0; info && i < n_info; i++) {
        if (info[i].domid == 0 || info[i].dying)
            continue;
        if (n >= HV_GUESTS_MAX)
            more++;
        else if (list_one(lx, &info[i], &guests[n]))
            n++;
    }
    if (info)
        backend_disks_listed(lx, guests, n);
    meter_guests("/sys", guests, n, is_local, lx);
    if (more)
        vi_log(VI_LOG_WARN, "xen",
               "this host has too many guests: %u beyond the first %d are ignored", more,
               HV_GUESTS_MAX);
    if (lx->unread && vi_clock_boottime() - lx->looked_at >= BACKEND_LOOK_AGAIN)
        backend_look_through(lx);
    op->callback = false;
    op->cb.list(op->cb.arg, info ? 0 : VI_EIO, guests, n);
    if (info)
        libxl_dominfo_list_free(info, n_info);
    free(guests);
    backend_finish(op, 0, "%s", "");
}
