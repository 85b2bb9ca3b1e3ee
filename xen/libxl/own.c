/* Keeps the memory and the weight that an operator gave each domain (guest_own.h) in xenstore,
 * where they outlive the agent. A guest's note goes by its UUID, because a reboot hands the present
 * values to a new domain. The scheduler's rate limit is kept in the same way.
 *
 * `xl save` and `xl migrate` hand on the present values, too, and xenstore ends with the host's
 * reboot. So the guest's configuration has a copy of the note, which goes wherever they go. */
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "peer/base/log.h"
#include "xen/libxl/internal.h"
#include "xen/libxl/options.h"

#define DOM0_NODE       "/violin/dom0"
#define RATE_LIMIT_NODE "/violin/rate-limit"
#define DOM0_POOL       0

static bool store(struct backend *lx, const struct vi_id *uuid, const struct guest_own *o)
{
    char text[GUEST_OWN_TEXT];

    guest_own_format(o, text);
    if (uuid ? backend_xs_write(lx, text, BACKEND_OWN "/%s", UUID_TEXT_OF(uuid))
             : backend_xs_write(lx, text, DOM0_NODE))
        return true;
    vi_log(VI_LOG_WARN, "xen",
           "a domain's configured memory and weight can't be stored in xenstore");
    return false;
}

static bool load(struct backend *lx, const struct vi_id *uuid, struct guest_own *o)
{
    char *text = uuid ? backend_note_read(lx, BACKEND_OWN, uuid) : backend_xs_read(lx, DOM0_NODE);
    bool found = guest_own_parse(o, text);

    free(text);
    return found;
}

/* 0: its scheduler has no weights. */
static uint32_t weight_of(struct backend *lx, uint32_t domid)
{
    libxl_domain_sched_params s;

    libxl_domain_sched_params_init(&s);
    int weight = libxl_domain_sched_params_get(lx->ctx, domid, &s) ? 0 : s.weight;
    libxl_domain_sched_params_dispose(&s);
    return weight > 0 ? (uint32_t)weight : 0;
}

/* ---- guests */

static void copy_to_configuration(struct backend *lx, const struct backend_dom *dom)
{
    char text[GUEST_OWN_TEXT];

    guest_own_format(&dom->own, text);
    if (!backend_store_note(lx, dom->domid, OPTION_OWN_KEY, text))
        vi_log(VI_LOG_DEBUG, "xen", "%s has no configuration in which to note its own weight",
               dom->name);
}

/* Finds the note of a domain that this agent sees for the first time. Returns whether xenstore
 * lacks it. */
static bool recall(struct backend *lx, struct backend_dom *dom, uint64_t kb, uint32_t weight)
{
    char *text = backend_xs_read(lx, "/local/domain/%u/" OPTION_OWN_KEY, dom->domid);
    struct guest_own *o = &dom->own, brought;
    struct guest_memory m;
    bool has_boot_note = backend_memory_kept(lx, &dom->uuid, &m);

    (void)guest_own_parse(&brought, text);
    free(text);

    /* A running guest may have only the note of its boot memory. */
    if (!load(lx, &dom->uuid, o) && has_boot_note && m.domid == dom->domid)
        o->kb = (struct own_value){m.boot_kb, kb, kb};

    bool brings_kb = own_value_inherit(&o->kb, &brought.kb, kb, BALLOON_NEAR);
    if (brings_kb && !has_boot_note)
        backend_memory_keep(lx, &dom->uuid, dom->domid, o->kb.own);
    return (weight && own_value_inherit(&o->weight, &brought.weight, weight, 0)) || brings_kb;
}

bool backend_own_seen(struct backend *lx, struct backend_dom *dom, uint64_t kb, uint32_t weight)
{
    struct guest_own *o = &dom->own;
    if (!kb)
        return false;

    bool is_new = !o->weight.own, has_news = is_new && recall(lx, dom, kb, weight);
    const struct guest_own was = *o;
    if (!weight)
        weight = o->weight.had ? (uint32_t)o->weight.had : HV_WEIGHT;
    has_news |= own_value_seen(&o->kb, kb, BALLOON_NEAR);
    has_news |= own_value_seen(&o->weight, weight, 0);

    if (has_news)
        (void)store(lx, &dom->uuid, o);

    /* The operator may set a value that the former copy has as Violin's. After an upgrade, there is
     * no copy yet. */
    bool is_changed = o->kb.own != kb || o->weight.own != weight;
    if (is_new ? is_changed : o->kb.own != was.kb.own || o->weight.own != was.weight.own)
        copy_to_configuration(lx, dom);
    return true;
}

bool backend_own_look(struct backend *lx, struct backend_dom *dom)
{
    uint64_t kb = backend_target_kb(lx, dom->domid); /* first: libxl writes it after the weight */
    return backend_own_seen(lx, dom, kb, weight_of(lx, dom->domid));
}

bool backend_own_write(struct backend *lx, struct backend_dom *dom, uint64_t *field, uint64_t value)
{
    if (!backend_own_look(lx, dom))
        return false;

    bool is_news = *field != value;
    *field = value;
    if (is_news)
        copy_to_configuration(lx, dom);
    return store(lx, &dom->uuid, &dom->own);
}

void backend_own_built(const struct backend_op *op, uint64_t own_kb)
{
    struct backend_dom *dom = backend_find(op->lx, op->domid);
    uint64_t kb = backend_target_kb(op->lx, op->domid);
    uint32_t weight = weight_of(op->lx, op->domid);
    struct guest_own o = {.kb = {own_kb ? own_kb : kb, kb, kb}};

    (void)own_value_seen(&o.weight, weight ? weight : HV_WEIGHT, 0);
    (void)store(op->lx, &op->uuid, &o);
    if (dom)
        dom->own = o;
    if (dom && o.kb.own != kb)
        copy_to_configuration(op->lx, dom);
}

void backend_own_forget(struct backend *lx, const struct vi_id *uuid)
{
    (void)backend_xs_write(lx, NULL, BACKEND_OWN "/%s", UUID_TEXT_OF(uuid));
}

/* ---- dom0 */

const struct own_value *backend_dom0_weight(struct backend *lx)
{
    uint32_t weight = weight_of(lx, 0);

    if (weight && !lx->dom0.weight.own)
        (void)load(lx, NULL, &lx->dom0);
    if (weight && own_value_seen(&lx->dom0.weight, weight, 0))
        (void)store(lx, NULL, &lx->dom0);
    return &lx->dom0.weight;
}

void backend_step_dom0_weight(struct backend_op *op)
{
    struct backend *lx = op->lx;
    uint64_t own = backend_dom0_weight(lx)->own;
    libxl_domain_sched_params s;

    lx->dom0.weight.gets = op->weight > own ? op->weight : own;
    libxl_domain_sched_params_init(&s);
    s.weight = (int)lx->dom0.weight.gets;
    bool set = own && store(lx, NULL, &lx->dom0) && !libxl_domain_sched_params_set(lx->ctx, 0, &s);
    libxl_domain_sched_params_dispose(&s);
    backend_finish(op, set ? 0 : VI_EIO, "%s", set ? "" : "dom0's CPU weight can't be set");
}

/* ---- the scheduler's rate limit
 * credit2 lets a vCPU that wakes displace only one that has run for this long. If there is none,
 * it waits for the next timer, which is up to 10 ms away (is_preemptable() in Xen's
 * xen/common/sched/credit2.c). Each message wakes dom0, and ranks that spin leave it no idle CPU.
 *
 * The operator's value is noted first, so that the next agent can restore it. One on Xen's
 * command line is meant to last, and stays. */

/* < 0: it isn't known. */
static int rate_limit(struct backend *lx)
{
    libxl_sched_credit2_params p;

    if (libxl_get_scheduler(lx->ctx) != LIBXL_SCHEDULER_CREDIT2 ||
        libxl_sched_credit2_params_get(lx->ctx, DOM0_POOL, &p))
        return -1;
    return p.ratelimit_us;
}

static bool set_rate_limit(struct backend *lx, int us)
{
    libxl_sched_credit2_params p = {.ratelimit_us = us};
    if (libxl_sched_credit2_params_set(lx->ctx, DOM0_POOL, &p))
        return false;

    vi_log(VI_LOG_INFO, "xen", "the scheduler's rate limit is %d us, since %s", us,
           us ? "no busy guest talks any more" : "busy guests talk");
    return true;
}

void backend_lift_rate_limit(struct backend_op *op)
{
    struct backend *lx = op->lx;
    const libxl_version_info *v = libxl_get_version_info(lx->ctx);
    bool is_chosen = v && v->commandline && strstr(v->commandline, "sched_ratelimit_us=");
    int own = is_chosen ? -1 : rate_limit(lx);
    char text[16];

    snprintf(text, sizeof text, "%d", own);
    lx->talks_until = vi_clock_boottime() + HV_TALKING_LASTS;
    lx->has_own_rate_limit = false;
    if (own > 0 && !(backend_xs_write(lx, text, RATE_LIMIT_NODE) && set_rate_limit(lx, 0)))
        backend_finish(op, VI_EIO, "the scheduler's rate limit can't be set");
    else
        backend_finish(op, 0, "%s", "");
}

/* A limit that the operator has set meanwhile stays. */
void backend_restore_rate_limit(struct backend *lx, bool at_once)
{
    if (lx->has_own_rate_limit || !lx->ctx || !lx->xs ||
        (!at_once && vi_clock_boottime() < lx->talks_until))
        return;

    char *text = backend_xs_read(lx, RATE_LIMIT_NODE);
    lx->talks_until = 0;
    if (text && (rate_limit(lx) != 0 || set_rate_limit(lx, atoi(text))))
        (void)backend_xs_write(lx, NULL, RATE_LIMIT_NODE);
    lx->has_own_rate_limit = !text; /* otherwise the next scan looks again */
    free(text);
}
