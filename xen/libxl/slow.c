/* Caps a guest while it is copied, and gives it its own cap back.
 *
 * A note in xenstore has both caps, and is written first, so that the next agent can lift the cap
 * if this one dies. The note is kept by UUID: if the guest reboots meanwhile, xl gives the new
 * domain the cap that the old one had. A cap that somebody else has set since then stays.
 * A copy in the guest's configuration follows it through `xl save` and `xl migrate`.
 *
 * The cap of a lender's limit has such a copy, too. A domain that is built with that cap gets its
 * own back like a slowed one, and the daemon of its new host then applies its limit anew. */
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "peer/base/log.h"
#include "xen/libxl/internal.h"
#include "xen/libxl/options.h"
#include "xen/libxl/pulses.h"

#define NOTE_NODE    "/tool/violin/slowed/%s"
#define BROUGHT_NODE "/local/domain/%u/" OPTION_SLOWED_KEY
#define LIMITED_NODE "/local/domain/%u/" OPTION_LIMITED_KEY

/* Reads a note with a guest's own cap and a lower one of Violin's, and frees its text. */
static bool take_caps(char *text, uint32_t *own, uint32_t *lower)
{
    uint64_t first, second;
    const bool is_good = text && guest_pair_parse(text, &first, &second) == 0;

    free(text);
    if (is_good) {
        *own = (uint32_t)first;
        *lower = (uint32_t)second;
    }
    return is_good;
}

void backend_slow_recall(struct backend *lx, struct backend_dom *dom)
{
    char *text = backend_xs_read(lx, NOTE_NODE, UUID_TEXT_OF(&dom->uuid));
    uint32_t own, limit;

    if (!text)
        text = backend_xs_read(lx, BROUGHT_NODE, dom->domid);
    const bool is_slowed = take_caps(text, &dom->own_cap, &dom->slowed);

    if (!take_caps(backend_xs_read(lx, LIMITED_NODE, dom->domid), &own, &limit))
        return;
    if (!is_slowed)
        dom->slowed = limit;
    if (!is_slowed || dom->own_cap == limit)
        dom->own_cap = own;
}

static bool note(struct backend *lx, struct backend_dom *dom, uint32_t own, uint32_t slowed)
{
    char text[32];

    snprintf(text, sizeof text, "%u %u", own, slowed);
    if (!backend_xs_write(lx, text, NOTE_NODE, UUID_TEXT_OF(&dom->uuid)))
        return false;
    (void)backend_store_note(lx, dom->domid, OPTION_SLOWED_KEY, text);
    dom->own_cap = own;
    dom->slowed = slowed;
    return true;
}

/* Is this cap Violin's? An agent may have died between a note and the step down that it tells of,
 * so the step before counts, too: that is at most twice as much, and one for rounding. An agent
 * that has died in a pulse has left no cap at all. */
static bool is_ours(const struct backend_dom *dom, int cap)
{
    return dom->slowed && (!cap || (cap >= (int)dom->slowed && cap <= 2 * (int)dom->slowed + 1));
}

void backend_guard_cap(struct backend *lx, struct backend_dom *dom)
{
    bool is_guarded = dom->slowed || dom->is_capped_visitor;

    if (is_guarded != dom->is_cap_guarded)
        pulses_lift_cap(lx->pulses, dom->domid, is_guarded);
    dom->is_cap_guarded = is_guarded;
}

int backend_sched_get(struct backend *lx, uint32_t domid, libxl_domain_sched_params *s)
{
    const struct backend_dom *dom = backend_find(lx, domid);

    pulses_hold(lx->pulses);
    int rc = libxl_domain_sched_params_get(lx->ctx, domid, s);
    pulses_resume(lx->pulses);

    if (rc == 0 && dom && is_ours(dom, s->cap))
        s->cap = (int)dom->own_cap;
    return rc;
}

int backend_sched_set(struct backend *lx, uint32_t domid, const libxl_domain_sched_params *s)
{
    pulses_hold(lx->pulses);
    int rc = libxl_domain_sched_params_set(lx->ctx, domid, s);
    pulses_resume(lx->pulses);
    return rc;
}

/* The guest's cap without Violin's; -1: not known. */
static int own_cap(struct backend *lx, uint32_t domid)
{
    libxl_domain_sched_params s;
    int cap;

    libxl_domain_sched_params_init(&s);
    cap = backend_sched_get(lx, domid, &s) ? -1 : s.cap;
    libxl_domain_sched_params_dispose(&s);
    return cap;
}

/* Returns the cap that the guest had before a limit gave it the `present` one. */
static uint32_t cap_before_limit(struct backend *lx, uint32_t domid, uint32_t present)
{
    libxl_domain_config c;
    uint32_t own = present, limit = present;

    libxl_domain_config_init(&c);
    if (backend_stored(lx, domid, &c))
        for (char **pair = c.c_info.xsdata; pair && *pair; pair += 2)
            if (!strcmp(pair[0], OPTION_LIMITED_KEY))
                (void)take_caps(strdup(pair[1]), &own, &limit);
    libxl_domain_config_dispose(&c);
    return limit == present ? own : present;
}

static void note_limit(struct backend *lx, uint32_t domid, uint32_t present, uint32_t cap)
{
    const uint32_t own = cap_before_limit(lx, domid, present);
    const bool is_lower = cap && (!own || cap < own);
    char text[32];

    snprintf(text, sizeof text, "%u %u", own, cap);
    (void)backend_store_note(lx, domid, OPTION_LIMITED_KEY, is_lower ? text : NULL);
    (void)backend_xs_write(lx, NULL, LIMITED_NODE, domid);
}

uint32_t backend_sched_cap(struct backend *lx, uint32_t domid, uint32_t cap)
{
    struct backend_dom *dom = backend_find(lx, domid);
    const int present = own_cap(lx, domid);

    if (present >= 0 && (uint32_t)present != cap)
        note_limit(lx, domid, (uint32_t)present, cap);
    return dom && dom->slowed && note(lx, dom, cap, dom->slowed) ? dom->slowed : cap;
}

static int set_cap(struct backend *lx, uint32_t domid, int cap)
{
    libxl_domain_sched_params s;
    int rc;

    libxl_domain_sched_params_init(&s);
    s.cap = cap;
    rc = backend_sched_set(lx, domid, &s);
    libxl_domain_sched_params_dispose(&s);
    return rc;
}

void backend_slow(struct backend *lx, struct backend_dom *dom, uint32_t cap)
{
    int own = cap == dom->slowed ? -1 : own_cap(lx, dom->domid);

    if (own < 0 || (own > 0 && (uint32_t)own <= cap))
        return;
    if (!note(lx, dom, (uint32_t)own, cap) || set_cap(lx, dom->domid, (int)cap))
        vi_log(VI_LOG_WARN, "xen", "%s can't be slowed for its migration", dom->name);
    backend_guard_cap(lx, dom);
}

/* After a failure the guest is still known as slowed, so the next scan tries again. */
void backend_unslow(struct backend *lx, struct backend_dom *dom)
{
    libxl_dominfo info;
    enum hv_guest_state state;
    enum hv_reason reason;
    int own;

    if (!dom->slowed || backend_lookup(lx, dom->domid, &dom->uuid, &info))
        return;
    backend_state(&info, &state, &reason);
    libxl_dominfo_dispose(&info);

    own = own_cap(lx, dom->domid);
    if (own < 0 || set_cap(lx, dom->domid, own))
        return;

    /* A domain that has ended may have a successor, and a paused one may not be complete yet. */
    if (state == HV_SHUTDOWN || state == HV_PAUSED)
        return;
    dom->slowed = 0;
    backend_guard_cap(lx, dom);
    (void)backend_store_note(lx, dom->domid, OPTION_SLOWED_KEY, NULL);
    (void)backend_xs_write(lx, NULL, BROUGHT_NODE, dom->domid);
    if (take_caps(backend_xs_read(lx, LIMITED_NODE, dom->domid), &(uint32_t){0}, &(uint32_t){0}))
        note_limit(lx, dom->domid, (uint32_t)own, (uint32_t)own);
    (void)backend_xs_write(lx, NULL, NOTE_NODE, UUID_TEXT_OF(&dom->uuid));
}
