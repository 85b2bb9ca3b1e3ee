/* Tells of the guests that Violin made, whether they are still being made here or the keeper has
 * them (core.h). */
#include "peer/daemon/provision/core_internal.h"

#include <string.h>

#include "peer/base/fail.h"
#include "peer/base/text.h"
#include "peer/common/keeper/saved.h"

enum provision_state provision_making_state(const struct provision_guest *g)
{
    switch (g->phase) {
    case PHASE_CHECKING: return g->fetching ? GUEST_FETCHING : GUEST_CHECKING;
    case PHASE_LEASED: return GUEST_LEASED;
    case PHASE_REFUSED: return GUEST_REFUSED;
    case PHASE_MAKING: return GUEST_MAKING;
    case PHASE_MADE: return GUEST_MADE;
    case PHASE_FAILED: return GUEST_FAILED;
    case PHASE_DROPPING: break;
    }
    return g->failed ? GUEST_MAKING : GUEST_DROPPING;
}

enum provision_state provision_kept_state(const struct provision *m, const struct kept_guest *g)
{
    struct guest_status s = guest_status(m->cfg.keeper, &g->is.uuid);
    if (s.view.migrating)
        return GUEST_MOVING;
    if (guest_awaits_turn(&g->is)) /* as a parked node, it needs no start */
        return GUEST_RUNNING;
    if (guest_is_being_saved(&g->is))
        return GUEST_STOPPING;
    if (g->is.want != WANT_RUN)
        return s.view.known && (s.state == STATUS_OFF || s.state == STATUS_ABSENT) ? GUEST_STOPPED
                                                                                   : GUEST_STOPPING;
    if (s.start_pending || !s.view.known)
        return GUEST_STARTING;
    return s.view.running ? GUEST_RUNNING : GUEST_STOPPED; /* also if it is paused */
}

/* A guest that has a record on the disk. */
struct written {
    const struct guest_record *is;
    const struct kept_guest *kept; /* one of the two */
    const struct provision_guest *making;
};

static bool is_written(const struct provision_guest *g)
{
    return g->used &&
           (g->phase == PHASE_MAKING || g->phase == PHASE_MADE || g->phase == PHASE_DROPPING);
}

/* *pos begins at 0. */
static bool next_written(const struct provision *m, unsigned *pos, struct written *out)
{
    const struct kept_guest *kept;
    unsigned at;
    while (*pos < PROVISION_HERE) {
        const struct provision_guest *g = &m->guest[(*pos)++];
        *out = (struct written){&g->is, .making = g};
        if (is_written(g))
            return true;
    }

    at = *pos - PROVISION_HERE;
    while ((kept = keeper_next(m->cfg.keeper, &at)) && kept->is.origin != ORIGIN_MADE)
        ;
    *pos = PROVISION_HERE + at;
    if (kept)
        *out = (struct written){&kept->is, .kept = kept};
    return kept != NULL;
}

static enum provision_state state_of(const struct provision *m, const struct written *g)
{
    return g->kept ? provision_kept_state(m, g->kept) : provision_making_state(g->making);
}

static struct provision_listed listed(const struct provision *m, vi_time now,
                                      const struct written *g, const struct provision_question *q)
{
    struct provision_listed l = {g->is->uuid, g->is->number, g->is->head, .state = state_of(m, g)};
    struct hv_description d;

    /* A start asks for the turn of nodes that the queue has saved, and waits until they run. */
    if (q->committed && q->want == WANT_RUN && l.state == GUEST_RUNNING && guest_awaits_turn(g->is))
        l.state = GUEST_STOPPED;
    if (!guest_described(g->is, &d))
        return l;
    l.print = provision_spec_hash(&d, &g->is->disks);
    if (q->want == WANT_RUN && g->kept)
        l.start = g->kept->settings.start;
    if (q->committed)
        l.traits = provision_traits_of(&d);
    if (!q->committed || q->want != WANT_RUN || !g->kept)
        return l;

    vi_time stopped_ms = (now - g->kept->stop_ordered_at) / VI_MSEC + 1;
    l.stopped_ms = g->kept->stop_ordered_at && stopped_ms < UINT32_MAX ? (uint32_t)stopped_ms : 0;
    if (l.state == GUEST_STOPPED && m->cfg.hooks.may_leave)
        l.may_leave = m->cfg.hooks.may_leave(m->cfg.hooks.arg, &l.uuid, &l.disk_mib);
    return l;
}

/* The environment's guest with the lowest number from `least` on. */
static bool lowest(const struct provision *m, const struct vi_id *env, unsigned least,
                   struct written *out)
{
    struct written g;
    unsigned pos = 0;
    out->is = NULL;
    while (next_written(m, &pos, &g))
        if (vi_id_equal(&g.is->env, env) && g.is->number >= least &&
            (g.kept || g.making->phase != PHASE_DROPPING) &&
            (!out->is || g.is->number < out->is->number))
            *out = g;
    return out->is != NULL;
}

static bool has_made(const struct provision *m, const struct vi_id *guest)
{
    struct written g;
    for (unsigned pos = 0; next_written(m, &pos, &g);)
        if (vi_id_equal(&g.is->uuid, guest))
            return true;
    return false;
}

/* The host of a recovered guest may start and stop it. But a removal may be meant for the
 * originals, wherever it was ordered. */
bool provision_withholds(const struct provision *m, const struct vi_id *from,
                         const struct provision_question *q, const struct vi_id *guest)
{
    const struct provision_hooks *h = &m->cfg.hooks;
    bool is_exempt = vi_id_equal(from, &m->cfg.self) && q->want != WANT_REMOVE;

    return !is_exempt && h->withholds && h->withholds(h->arg, &q->env, guest);
}

static void name_unmade(const struct provision *m, const struct vi_id *from,
                        const struct provision_question *q, char *name)
{
    const struct provision_hooks *hooks = &m->cfg.hooks;
    const struct hv_guest *g;
    unsigned pos = 0;

    while (!name[0] && hooks->next_user && (g = hooks->next_user(hooks->arg, &q->env, &pos)))
        if (!has_made(m, &g->uuid) && !provision_withholds(m, from, q, &g->uuid))
            provision_say(name, g->name);
}

static void list_for_census(const struct provision *m, const struct provision_question *q,
                            struct provision_answer *a)
{
    const struct provision_hooks *h = &m->cfg.hooks;
    struct provision_listed all[PROVISION_GUESTS + 1] = {0};
    struct vi_id present[PROVISION_GUESTS + 1] = {0};
    struct written g;

    /* This host may know of an absent one that the asker has never heard of. */
    if (h->unsure && h->unsure(h->arg, &q->env, q->committed, a->why, sizeof a->why)) {
        a->state = GUEST_WAIT;
        return;
    }

    if (h->present)
        h->present(h->arg, &q->env, present);
    for (unsigned n = 0; n <= PROVISION_GUESTS; n++)
        if (!vi_id_is_zero(&present[n]) && !has_made(m, &present[n]))
            all[n] = (struct provision_listed){present[n], n, .state = GUEST_MOVING};

    /* The job's own guest must not hide another of its number. */
    for (unsigned pos = 0; next_written(m, &pos, &g);)
        if (vi_id_equal(&g.is->env, &q->env) && g.is->number <= PROVISION_GUESTS &&
            !vi_id_equal(&g.is->job, &q->job) && (g.kept || g.making->phase != PHASE_DROPPING))
            all[g.is->number] = (struct provision_listed){
                g.is->uuid, g.is->number,
                .state = g.is->want == WANT_REMOVE ? GUEST_DROPPING : state_of(m, &g)};

    for (unsigned n = q->number; n <= PROVISION_GUESTS && !a->more; n++)
        if (all[n].state && !(a->more = a->n == PROVISION_LISTED))
            a->listed[a->n++] = all[n];
}

/* No guest is removed unless all of them may be. A resize lists from a number above 0. */
static bool refuses_removal(const struct provision *m, const struct vi_id *from,
                            const struct provision_question *q, char *why, size_t cap)
{
    const struct provision_hooks *h = &m->cfg.hooks;
    struct written g;

    for (unsigned pos = 0; next_written(m, &pos, &g);) {
        bool is_meant = vi_id_equal(&g.is->env, &q->env) && g.is->number >= q->number &&
                        !provision_withholds(m, from, q, &g.is->uuid);

        if (is_meant && g.kept && g.kept->settings.locked) {
            why[0] = '\0';
            vi_text_add(why, cap, LOCKED_REFUSAL, g.is->name, "guest", g.is->name);
            return VI_EREFUSED;
        }
    }

    bool ends_env = !q->number && !provision_withholds(m, from, q, NULL);
    return ends_env && h->admit_removal && h->admit_removal(h->arg, &q->env, why, cap);
}

/* A list has one state for two facts.
 * Snapshots come first only if they may end the job, which then does nothing at all. */
static void add_fact(const struct provision_question *q, struct provision_answer *a,
                     enum provision_state fact)
{
    bool may_end_job = q->want == WANT_NOTHING || (q->want == WANT_REMOVE && !q->committed);

    if (a->state == GUEST_NONE || fact == (may_end_job ? LIST_HAS_SNAPSHOTS : LIST_WITHHOLDS))
        a->state = fact;
}

void provision_list(const struct provision *m, vi_time now, const struct vi_id *from,
                    const struct provision_question *q, struct provision_answer *a)
{
    struct written g;

    if (q->head) {
        list_for_census(m, q, a);
        return;
    }

    const struct provision_hooks *h = &m->cfg.hooks;
    if (q->want == WANT_REMOVE && refuses_removal(m, from, q, a->why, sizeof a->why)) {
        a->state = GUEST_WAIT;
        return;
    }

    unsigned most = !q->committed         ? PROVISION_LISTED
                    : q->want == WANT_RUN ? PROVISION_MEASURED
                                          : PROVISION_COMPARED;
    name_unmade(m, from, q, a->why);
    if (!q->number && provision_withholds(m, from, q, NULL)) /* they needn't be nodes */
        add_fact(q, a, LIST_WITHHOLDS);

    for (unsigned least = q->number; lowest(m, &q->env, least, &g); least = g.is->number + 1) {
        if (provision_withholds(m, from, q, &g.is->uuid)) {
            add_fact(q, a, LIST_WITHHOLDS);
            continue;
        }

        a->more = a->n == most;
        if (a->more)
            return;
        a->listed[a->n++] = listed(m, now, &g, q);
        if (h->has_snapshots && h->has_snapshots(h->arg, &g.is->uuid))
            add_fact(q, a, LIST_HAS_SNAPSHOTS);
    }
}

static bool should_run(const struct written *g)
{
    return !g->kept || g->is->want == WANT_RUN;
}

static const char *why_of(const struct written *g)
{
    return g->kept ? g->kept->why : g->making->why;
}

bool provision_guest_next(const struct provision *m, unsigned *pos,
                          struct provision_guest_view *out)
{
    struct written g;
    if (!next_written(m, pos, &g))
        return false;

    memset(out, 0, sizeof *out);
    out->uuid = g.is->uuid;
    out->env = g.is->env;
    out->number = g.is->number;
    out->head = g.is->head;
    out->run = should_run(&g);
    bool is_saved = g.kept && guest_is_saved(g.is) && !g.kept->starting;
    out->state = is_saved ? "saved" : provision_state_word(state_of(m, &g));
    out->why = why_of(&g);
    (void)guest_described(g.is, &out->description);
    return true;
}

/* This is asked after each step of any guest, so it decodes only one description. */
bool provision_guest_hindered(const struct provision *m, struct provision_guest_view *out)
{
    struct written g;

    for (unsigned pos = 0, before = 0; next_written(m, &pos, &g); before = pos)
        if (should_run(&g) && why_of(&g)[0])
            return provision_guest_next(m, &before, out);
    return false;
}

const char *provision_making(const struct provision *m, const struct vi_id *guest)
{
    for (unsigned i = 0; i < PROVISION_HERE; i++)
        if (is_written(&m->guest[i]) && vi_id_equal(&m->guest[i].is.uuid, guest))
            return m->guest[i].is.name;
    return NULL;
}

unsigned provision_kept_of(const struct provision *m, const struct vi_id *env)
{
    unsigned n = keeper_count_made(m->cfg.keeper, env);
    for (unsigned i = 0; i < PROVISION_HERE; i++)
        n += is_written(&m->guest[i]) && vi_id_equal(&m->guest[i].is.env, env);
    return n;
}

static bool holds_room(const struct provision_guest *g)
{
    return g->used && g->phase != PHASE_REFUSED && g->phase != PHASE_FAILED;
}

static bool promise(const struct provision *m, const struct guest_record *r, uint64_t *kb,
                    double *pct)
{
    struct hv_description d;
    struct guest_view v;
    keeper_view(m->cfg.keeper, &r->uuid, &v);
    if (v.here || v.failover || !guest_described(r, &d))
        return false; /* counted in the list, or by its protection */

    *kb += d.target_kb;
    *pct += PROVISION_PCT_VCPU * d.vcpus;
    return true;
}

void provision_promised(const struct provision *m, uint64_t *kb, double *pct)
{
    const struct kept_guest *kept;
    unsigned pos = 0;
    *kb = 0;
    *pct = 0;
    for (unsigned i = 0; i < PROVISION_HERE; i++) {
        const struct provision_guest *g = &m->guest[i];
        if (holds_room(g))
            promise(m, &g->is, kb, pct);
    }

    while ((kept = keeper_next(m->cfg.keeper, &pos)))
        if (kept->is.origin == ORIGIN_MADE && kept->starting)
            promise(m, &kept->is, kb, pct);
}

unsigned provision_ordered_of(const struct provision *m, const struct vi_id *env, uint64_t *kb,
                              unsigned *vcpus)
{
    unsigned n = 0;
    double pct = 0;

    *kb = 0;
    for (const struct provision_guest *g = m->guest; g < m->guest + PROVISION_HERE; g++)
        if (holds_room(g) && vi_id_equal(&g->is.env, env))
            n += promise(m, &g->is, kb, &pct);
    *vcpus = (unsigned)(pct / PROVISION_PCT_VCPU);
    return n;
}
