/* Guests' memory: the balloon's target, its rest while a guest is sent, and what a guest was
 * configured with.
 *
 * Three notes are kept in xenstore, where only the host itself can read them:
 *   /violin/memory/UUID     The text of guest_memory.h, for each guest whose memory Violin has
 *                           changed, that was received here, or that Violin started. It outlives
 *                           the guest's domain, because a reboot makes another one.
 *   /libxl/N/violin/target  "WANTED HELD": the target that a guest had before its balloon was held,
 *                           and the one that holds it. The guest gets the first back if it goes on.
 *   /libxl/N/violin/start   "SECONDS REPORTS": when Violin made or started the guest with less than
 *                           its maximum (CLOCK_BOOTTIME), and 1 if the guest is known to report.
 *
 * Why a balloon is held: Xen doesn't mark pages as changed that a guest is given while it is
 * copied. The destination then lacks them, and the guest dies there. And if the guest gives a page
 * back just when that page is copied, the copy fails. So if the balloon isn't at rest, its target
 * is set a little below what the guest has (BALLOON_STOP), and the copy begins when the guest has
 * come down to that. If somebody sets another target during the copy, the copy is given up. */
#include <inttypes.h>
#include <poll.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "peer/base/log.h"
#include "peer/base/text.h"
#include "xen/libxl/internal.h"

#define KB_LEAST 8192 /* no guest can run with less */
#define LOOK_MS  500  /* how often to look at a balloon that is coming to rest */
/* If the balloon isn't at rest after this time, the guest isn't sent. Its stream would end after 60
 * s of silence. */
#define REST_MOST (45 * VI_SEC)
/* how long the note about a guest's memory stays at least after the guest has gone */
#define SWEEP  (10 * VI_MIN)
#define YOUNG  (15 * VI_MIN) /* Linux gives its balloon 3 minutes at boot, and then panics */
#define MEMORY "/violin/memory"
#define SAVED  0 /* in a note, instead of the id of a domain */
#define GONE   " gone"

uint64_t backend_free_kb(struct backend *lx)
{
    uint64_t pages = 0;
    libxl_physinfo p;

    libxl_physinfo_init(&p);
    if (libxl_get_physinfo(lx->ctx, &p) == 0 && p.free_pages + p.scrub_pages > p.outstanding_pages)
        pages = p.free_pages + p.scrub_pages - p.outstanding_pages;
    libxl_physinfo_dispose(&p);
    return pages * 4;
}

int backend_defaults(struct backend *lx, const libxl_domain_config *c, libxl_domain_config *whole,
                     uint64_t *kb)
{
    libxl_domain_config_init(whole);
    libxl_domain_config_copy(lx->ctx, whole, c);
    /* libxl would turn it into a list that it frees, though the configuration still has it */
    libxl_bitmap_dispose(&whole->b_info.cpumap);
    return libxl_domain_need_memory(lx->ctx, whole, INVALID_DOMID_VALUE, kb);
}

uint64_t backend_extra_kb(struct backend *lx, const libxl_domain_config *c)
{
    uint64_t need = 0, target = c->b_info.target_memkb;
    libxl_domain_config whole;
    int rc = backend_defaults(lx, c, &whole, &need);

    libxl_domain_config_dispose(&whole);
    return rc == 0 && need > target ? need - target : OVERHEAD_KB;
}

int backend_has_room(struct backend_op *op, char *why, size_t cap)
{
    uint64_t need_kb = op->d->target_kb + backend_extra_kb(op->lx, &op->config),
             free_kb = backend_free_kb(op->lx);

    if (free_kb >= need_kb)
        return 0;
    snprintf(why, cap, "it needs %llu MiB with its page tables, and %llu are free",
             (unsigned long long)need_kb / 1024, (unsigned long long)free_kb / 1024);
    return VI_EFULL;
}

/* ---- xenstore */

#define TARGET_NODE "/local/domain/%u/memory/target"
#define HELD_NODE   "/libxl/%u/violin/target"
#define START_NODE  "/libxl/%u/violin/start"

/* The target in xenstore, which `xl` sets, too. 0 while the domain is being built. */
uint64_t backend_memory_target(struct backend *lx, uint32_t domid)
{
    char *text = backend_xs_read(lx, TARGET_NODE, domid);
    uint64_t kb = 0;

    (void)(text && vi_text_number(text, UINT64_MAX, &kb));
    free(text);
    return kb;
}

char *backend_note_read(struct backend *lx, const char *directory, const struct vi_id *uuid)
{
    char *text = backend_xs_read(lx, "%s/%s", directory, UUID_TEXT_OF(uuid));

    if (text && vi_text_ending(text, GONE))
        *vi_text_ending(text, GONE) = '\0';
    return text;
}

bool backend_memory_kept(struct backend *lx, const struct vi_id *uuid, struct guest_memory *m)
{
    struct guest_memory kept;
    char *text = backend_note_read(lx, MEMORY, uuid);
    int err = guest_memory_parse(&kept, text);

    free(text);
    if (!err)
        *m = kept;
    return err == 0;
}

void backend_memory_forget(struct backend *lx, const struct vi_id *uuid)
{
    (void)backend_xs_write(lx, NULL, MEMORY "/%s", UUID_TEXT_OF(uuid));
}

void backend_memory_saved(struct backend *lx, const struct backend_dom *gone)
{
    char text[GUEST_MEMORY_TEXT];
    struct guest_memory m;
    if (!backend_memory_kept(lx, &gone->uuid, &m) || m.domid != gone->domid)
        return;

    m.domid = SAVED;
    guest_memory_format(&m, text);
    (void)backend_xs_write(lx, text, MEMORY "/%s", UUID_TEXT_OF(&gone->uuid));
}

void backend_memory_keep(struct backend *lx, const struct vi_id *uuid, uint32_t domid,
                         uint64_t boot_kb)
{
    struct guest_memory m = {
        .domid = domid, .boot_kb = boot_kb, .target_kb = backend_memory_target(lx, domid)};
    char text[GUEST_MEMORY_TEXT];

    if (!boot_kb) { /* an existing note would be out of date */
        backend_memory_forget(lx, uuid);
        return;
    }
    if (!m.target_kb) /* the domain is disappearing, and its last target is noted already */
        return;
    guest_memory_format(&m, text);
    if (!backend_xs_write(lx, text, MEMORY "/%s", UUID_TEXT_OF(uuid)))
        vi_log(VI_LOG_WARN, "xen",
               "domain %u: its configured memory can't be stored in xenstore; after a reboot it "
               "starts "
               "with its maximum",
               domid);
}

/* The memory that libxl was told when the domain was made. (libxl_retrieve_domain_configuration()
 * has the present target instead.) */
static uint64_t configured_kb(struct backend *lx, uint32_t domid)
{
    libxl_domain_config c;
    uint64_t kb = 0;

    libxl_domain_config_init(&c);
    if (backend_stored(lx, domid, &c))
        kb = c.b_info.target_memkb;
    libxl_domain_config_dispose(&c);
    return kb;
}

uint64_t backend_memory_boot(struct backend *lx, const struct backend_dom *dom)
{
    struct guest_memory m;

    if (backend_memory_kept(lx, &dom->uuid, &m))
        return m.boot_kb;
    /* If Violin has received or started a guest without a note, its memory may have been reduced
     * already. */
    return dom->mark == BACKEND_UNMARKED ? configured_kb(lx, dom->domid) : 0;
}

uint64_t backend_memory_awaited(const struct backend *lx, const struct backend_op *except,
                                bool least)
{
    uint64_t kb = 0;
    for (const struct backend_op *op = lx->ops; op; op = op->next)
        if (op != except && op->restart && op->attempts > 0 && !op->ao)
            kb += least ? op->start.last_kb : guest_start_wants(&op->start);
    return kb;
}

/* Call it before anything changes the guest's memory or its host. */
static void note_boot(struct backend *lx, struct backend_dom *dom)
{
    struct guest_memory m;

    (void)backend_own_look(lx, dom); /* or it would take its own memory from this note */
    if (!backend_memory_kept(lx, &dom->uuid, &m))
        backend_memory_keep(lx, &dom->uuid, dom->domid, backend_memory_boot(lx, dom));
}

uint64_t backend_memory_kb(struct backend *lx, uint32_t domid, const char *name)
{
    char *text = backend_xs_read(lx, "/local/domain/%u/memory/%s", domid, name);
    long long kb = text ? strtoll(text, NULL, 10) : 0;

    free(text);
    return kb > 0 ? (uint64_t)kb : 0;
}

/* Memory of an emulated display. It counts as the guest's memory, but isn't part of its target. */
static uint64_t video_kb(struct backend *lx, uint32_t domid)
{
    return backend_memory_kb(lx, domid, "videoram");
}

uint64_t backend_target_kb(struct backend *lx, uint32_t domid)
{
    uint64_t kb = backend_memory_target(lx, domid);
    return kb ? kb + video_kb(lx, domid) : 0;
}

/* kb is a target as backend_target_kb() returns it. Returns libxl's result. */
static int resize(struct backend *lx, uint32_t domid, uint64_t kb)
{
    struct backend_dom *dom = backend_find(lx, domid);

    if (dom && !backend_own_write(lx, dom, &dom->own.kb.gets, kb))
        return ERROR_FAIL;
    return libxl_set_memory_target(lx->ctx, domid, (int64_t)kb, 0, 1);
}

/* kb is a target as backend_memory_target() returns it. */
static int set_target(struct backend *lx, uint32_t domid, uint64_t kb)
{
    return resize(lx, domid, kb + video_kb(lx, domid));
}

/* ---- the target */

bool backend_set_memory(struct backend_op *op)
{
    struct backend *lx = op->lx;
    struct backend_dom *dom = backend_find(lx, op->domid);
    enum hv_guest_state state;
    libxl_dominfo info;

    if (!backend_guest_state(op, &state, &info))
        return false;
    uint64_t now_kb = info.current_memkb, free_kb = backend_free_kb(lx);
    libxl_dominfo_dispose(&info);
    if (op->kb < KB_LEAST) {
        backend_finish(op, VI_EINVAL, "a guest needs at least %d KiB", KB_LEAST);
        return false;
    }
    if (state == HV_SHUTDOWN || state == HV_SUSPENDED) {
        backend_finish(op, VI_ESTATE, "the guest is %s", hv_state_name(state));
        return false;
    }
    if (backend_busy(lx, op->domid, op)) {
        backend_finish(
            op, VI_EAGAIN,
            "the guest is being sent to another host, or another operation runs: its memory stays "
            "as it is meanwhile");
        return false;
    }
    if (op->kb > now_kb && op->kb - now_kb > free_kb) {
        backend_finish(op, VI_EFULL, "the host has only %llu KiB free",
                       (unsigned long long)free_kb);
        return false;
    }
    if (dom) {
        note_boot(lx, dom);
        backend_follow_maximum(lx, dom);
    }
    int rc = resize(lx, op->domid, op->kb);
    if (rc)
        backend_finish(op, VI_EINVAL,
                       "libxl refused this memory (error %d): is it more than maxmem?", rc);
    return rc == 0;
}

void backend_step_set_memory(struct backend_op *op)
{
    if (backend_set_memory(op))
        backend_finish(op, 0, "%s", "");
}

/* ---- held while it is sent */

/* The target that a guest had before its balloon was held; 0: it isn't held. held may be NULL. */
static uint64_t wanted_target(struct backend *lx, uint32_t domid, uint64_t *held)
{
    uint64_t wanted, kb;
    char *text = backend_xs_read(lx, HELD_NODE, domid);

    (void)guest_pair_parse(text, &wanted, &kb);
    free(text);
    if (held)
        *held = kb;
    return wanted;
}

void backend_let_go(struct backend *lx, struct backend_dom *dom)
{
    uint64_t held, wanted = wanted_target(lx, dom->domid, &held);
    int rc = 0;

    /* otherwise somebody has set another target since */
    if (wanted && backend_memory_target(lx, dom->domid) == held)
        rc = set_target(lx, dom->domid, wanted);
    if (rc && !dom->stays_held)
        vi_log(VI_LOG_WARN, "xen",
               "%s: its memory target can't be set back to %llu KiB (libxl error %d); this is "
               "tried again",
               dom->name, (unsigned long long)wanted, rc);
    dom->held = dom->stays_held = rc != 0;
    if (!rc)
        (void)backend_xs_write(lx, NULL, HELD_NODE, dom->domid);
}

bool backend_is_held(struct backend *lx, uint32_t domid)
{
    return wanted_target(lx, domid, NULL) != 0;
}

/* Holds the balloon of a guest that has `kb`. This is noted first, so that the next agent can set
 * the target back if this one dies now. The balloon may be moving already, so its rest is measured
 * from now on. libxl accepts no target above the guest's maximum. */
static int hold(struct backend *lx, struct backend_dom *dom, uint64_t target, uint64_t kb)
{
    const struct backend_static *st = backend_static_of(lx, dom);
    char text[64];

    kb = balloon_stop(kb);
    if (st->max_kb && kb > st->max_kb)
        kb = st->max_kb;
    snprintf(text, sizeof text, "%" PRIu64 " %" PRIu64, target, kb);
    if (!backend_xs_write(lx, text, HELD_NODE, dom->domid))
        return VI_EIO;
    dom->held = true;
    dom->balloon.since = vi_clock_boottime();
    if (set_target(lx, dom->domid, kb))
        return VI_EIO;
    /* so that we recognise it if xl starts the guest again with this */
    backend_memory_looked(lx, dom, kb);
    return 0;
}

bool backend_nobody_reads(int fd)
{
    struct pollfd p = {.fd = fd};
    return poll(&p, 1, 0) > 0 && p.revents & (POLLHUP | POLLERR | POLLNVAL);
}

/* xenstored reports every watch once when it is set. */
static void watch_target(struct backend_op *op)
{
    char path[64];
    snprintf(path, sizeof path, TARGET_NODE, op->domid);
    op->touched = 0;
    op->watching = xs_watch(op->lx->xs, path, BACKEND_TARGET_TOKEN);
}

void backend_unwatch_target(struct backend_op *op)
{
    char path[64];
    snprintf(path, sizeof path, TARGET_NODE, op->domid);
    if (op->watching)
        xs_unwatch(op->lx->xs, path, BACKEND_TARGET_TOKEN);
    op->watching = false;
}

static void rest_look(struct backend_op *op)
{
    struct backend *lx = op->lx;
    struct backend_dom *dom = backend_find(lx, op->domid);
    vi_time now = vi_clock_boottime();
    enum hv_guest_state state;
    libxl_dominfo info;

    if (!backend_guest_state(op, &state, &info))
        return;
    uint64_t kb = info.current_memkb, video = video_kb(lx, op->domid),
             target = backend_memory_target(lx, op->domid);
    libxl_dominfo_dispose(&info);
    if (!dom || state != HV_RUNNING || backend_nobody_reads(op->fd)) {
        backend_finish(op, VI_ESTATE,
                       state != HV_RUNNING ? "the guest is %s" : "the other host has given up",
                       hv_state_name(state));
        return;
    }
    balloon_seen(&dom->balloon, now, kb);
    if (!op->held_at) {
        bool rests = balloon_arrived(kb, target + video) &&
                     balloon_at_rest(&dom->balloon, now, target + video);
        op->held_at = now;
        if (!rests && hold(lx, dom, target, kb > video ? kb - video : kb)) {
            backend_finish(
                op, VI_EIO,
                "its memory balloon can't be stopped; the root process's log has the reason");
            return;
        }
        target = op->held_kb = backend_memory_target(lx, op->domid);
    } else if (target != op->held_kb) {
        backend_finish(op, VI_EAGAIN,
                       "somebody has just changed its memory (with `xl mem-set`?); try again");
        return;
    }
    if (balloon_at_rest(&dom->balloon, now, target + video)) {
        op->kb = kb;
        watch_target(op);
        op->rested(op);
    } else if (now - op->held_at > REST_MOST) {
        backend_finish(op, VI_ETIMEDOUT, "its memory is still changing; try again later");
    } else {
        backend_queue_after(op, LOOK_MS, rest_look);
    }
}

void backend_rest_then(struct backend_op *op, backend_step *then)
{
    struct backend_dom *dom = backend_find(op->lx, op->domid);

    if (dom)
        note_boot(op->lx, dom);
    op->rested = then;
    op->held_at = 0;
    rest_look(op);
}

void backend_target_touched(struct backend *lx, const char *path)
{
    char own[64];

    for (struct backend_op *op = lx->ops; op; op = op->next) {
        snprintf(own, sizeof own, TARGET_NODE, op->domid);
        if (!op->watching || strcmp(own, path) != 0 || ++op->touched != 2)
            continue;
        vi_log(VI_LOG_INFO, "xen",
               "domain %u: its memory target changed while it was copied, so the copy is given up",
               op->domid);
        backend_cut(op);
    }
}

bool backend_rested(struct backend_op *op, uint64_t kb)
{
    bool same;

    (void)backend_memory_target(op->lx,
                                /* after this answer, everything that xenstored reported before it
                                 * has arrived, too */
                                op->domid);
    if (backend_watches(op->lx))
        backend_scan(op->lx, false);
    same = op->touched < 2 && kb <= op->kb;
    backend_unwatch_target(op);
    return same;
}

/* ---- started again */

static bool has_reported(struct backend *lx, uint32_t domid)
{
    char *report = backend_xs_read(lx, "/local/domain/%u/data/violin", domid);
    bool has = report != NULL;

    free(report);
    return has;
}

/* Could the guest have ended because it had too little memory? A reboot counts only if the guest
 * should have reported and hasn't, since a guest may reboot as it likes. */
static bool died_young(struct backend *lx, const struct backend_dom *dom)
{
    uint64_t seconds, reports;
    char *text = backend_xs_read(lx, START_NODE, dom->domid);
    bool lately;

    lately = guest_pair_parse(text, &seconds, &reports) == 0 &&
             vi_clock_boottime() - (vi_time)seconds * VI_SEC < YOUNG;
    free(text);
    return lately && !has_reported(lx, dom->domid) &&
           (dom->reason == HV_CRASH || dom->reason == HV_WATCHDOG ||
            (dom->reason == HV_REBOOT && reports));
}

void backend_start_facts(struct backend *lx, const struct backend_dom *dom,
                         const libxl_domain_config *c, struct start_memory *out)
{
    *out = (struct start_memory){.boot_kb = backend_memory_boot(lx, dom),
                                 .max_kb = c->b_info.max_memkb,
                                 .last_kb = c->b_info.target_memkb,
                                 .reports = has_reported(lx, dom->domid),
                                 .died_young = died_young(lx, dom)};
}

void backend_memory_started(struct backend *lx, const struct backend_op *op, uint64_t boot_kb)
{
    char text[32];

    backend_memory_keep(lx, &op->uuid, op->domid, boot_kb);
    backend_own_built(op, op->own_kb > boot_kb ? op->own_kb : boot_kb);
    if (op->start.died_young || op->config.b_info.target_memkb >= op->config.b_info.max_memkb)
        return; /* there is no third attempt, or no more memory to try it with */
    snprintf(text, sizeof text, "%lld %d", (long long)(vi_clock_boottime() / VI_SEC),
             op->start.reports);
    (void)backend_xs_write(lx, text, START_NODE, op->domid);
}

/* xl's monitor starts its guests again with their last memory target. If Violin had reduced that,
 * the guest may be unable to boot. So it gets the memory that it was configured with as soon as its
 * domain exists. */
void backend_memory_appeared(struct backend *lx, struct backend_dom *dom)
{
    uint64_t kb = backend_memory_target(lx, dom->domid), video = video_kb(lx, dom->domid), boot,
             more;
    struct guest_memory m;

    if (!configured_kb(lx, dom->domid))
        return; /* it is still being built */
    dom->memory_known = true;
    if (dom->mark != BACKEND_UNMARKED || !backend_memory_kept(lx, &dom->uuid, &m) ||
        m.domid == dom->domid)
        return;
    if (m.domid == SAVED && guest_memory_started_small(&m, kb)) { /* it doesn't boot */
        backend_memory_keep(lx, &dom->uuid, dom->domid, m.boot_kb);
        return;
    }

    boot = m.boot_kb > video ? m.boot_kb - video : 0;
    if (!guest_memory_started_small(&m, kb) || boot <= kb) {
        /* What the policy has added is no new configuration. */
        bool grown = backend_own_look(lx, dom) && dom->own.kb.own < kb;
        backend_memory_keep(lx, &dom->uuid, dom->domid, grown ? m.boot_kb : 0);
        return;
    }
    if (backend_own_look(lx, dom) && dom->own.kb.own < m.boot_kb)
        (void)backend_own_write(lx, dom, &dom->own.kb.own, m.boot_kb);
    more = backend_free_kb(lx);
    if (boot - kb < more)
        more = boot - kb;
    int rc = set_target(lx, dom->domid, kb + more);
    vi_log(rc ? VI_LOG_WARN : VI_LOG_INFO, "xen",
           "%s has rebooted with the %llu MiB that it had last; it gets %llu MiB to boot with%s",
           dom->name, (unsigned long long)kb / 1024, (unsigned long long)(kb + more) / 1024,
           rc ? ", but libxl refused that" : "");
    backend_memory_keep(lx, &dom->uuid, dom->domid, m.boot_kb);
}

void backend_memory_looked(struct backend *lx, struct backend_dom *dom, uint64_t target_kb)
{
    struct guest_memory m;

    /* 0: the domain is being built, or disappearing */
    if (!target_kb || dom->target_kb == target_kb)
        return;
    dom->target_kb = target_kb;
    if (backend_memory_kept(lx, &dom->uuid, &m) && m.domid == dom->domid)
        backend_memory_keep(lx, &dom->uuid, dom->domid, m.boot_kb);
}

static bool is_here(const struct backend *lx, const char *name)
{
    struct vi_id uuid;

    if (vi_id_parse(&uuid, name))
        return false;
    for (unsigned i = 0; i < lx->n_doms; i++)
        if (vi_id_equal(&lx->doms[i].uuid, &uuid))
            return true;
    for (const struct backend_op *op = lx->ops; op; op = op->next)
        if (op->restart && vi_id_equal(&op->uuid, &uuid))
            return true;
    return false;
}

/* Marks the notes of guests that aren't here, and removes those that were marked the last time. */
static void sweep(struct backend *lx, const char *directory)
{
    unsigned n = 0;
    char **all = backend_xs_list(lx, directory, &n);

    for (unsigned i = 0; all && i < n; i++) {
        char path[128], marked[GUEST_OWN_TEXT + 16], *text, *mark;
        if (snprintf(path, sizeof path, "%s/%s", directory, all[i]) >= (int)sizeof path ||
            !(text = backend_xs_read(lx, "%s", path)))
            continue;
        mark = strstr(text, GONE);
        if (is_here(lx, all[i])) {
            if (mark) {
                *mark = '\0';
                (void)backend_xs_write(lx, text, "%s", path);
            }
        } else if (mark || strlen(text) >= GUEST_OWN_TEXT) {
            (void)backend_xs_write(lx, NULL, "%s", path);
        } else {
            snprintf(marked, sizeof marked, "%s" GONE, text);
            (void)backend_xs_write(lx, marked, "%s", path);
        }
        free(text);
    }
    free(all);
}

void backend_memory_sweep(struct backend *lx)
{
    vi_time now = vi_clock_boottime();

    if (now - lx->swept_at < SWEEP)
        return;
    lx->swept_at = now;
    sweep(lx, MEMORY);
    sweep(lx, BACKEND_OWN);
}
