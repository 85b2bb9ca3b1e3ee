/* Looks at all hosts at once, and says what may be demanded of them and what they still owe. */
#include "policy/survive/wire.h"
#include "tests/sim/survive/play.h"

bool sv_serves(const struct sv_world *w, unsigned g)
{
    const struct sv_guest *guest = &w->guest[g];
    return sv_runs(&guest->at->place[g]) && sv_now(w) - guest->served_at < VI_SEC / 2;
}

static bool view_of(const struct sv_host *h, unsigned g, struct survive_view *v)
{
    return h->core && survive_find(h->core, &h->w->guest[g].id, v);
}

bool sv_is_protected(const struct sv_world *w, unsigned g)
{
    struct survive_view v;
    return view_of(w->guest[g].at, g, &v) && v.role == SURVIVE_OWNER &&
           v.lack == SURVIVE_LACKS_NOTHING;
}

/* ---- what may be demanded ---- */

static bool is_healthy(const struct sv_host *h)
{
    return sv_connected(h, h) && !h->deaf && !h->mute && !h->line_cut && !h->store_full &&
           !h->agent_hung;
}

static const struct record *stored(const struct sv_host *h, int kind, const struct vi_id *key)
{
    return is_healthy(h) ? records_find(&h->store, kind, key) : NULL;
}

/* Finds the latest entry that a healthy host has. False: its healthy voters are no quorum. */
static bool latest_entry(const struct sv_world *w, const struct vi_id *name,
                         struct survive_entry *e)
{
    struct survive_memory latest = {0}, m;
    unsigned voters = 0;
    for (const struct sv_host *h = w->host; h < w->host + w->n_hosts; h++) {
        const struct record *r = stored(h, SURVIVE_RECORD_REGISTER, name);
        if (r && !survive_memory_decode(&m, r->data, r->len) &&
            survive_stamp_compare(&m.stamp, &latest.stamp) > 0)
            latest = m;
    }
    *e = latest.entry;
    for (unsigned i = 0; i < e->n_voters; i++) {
        const struct sv_host *h = sv_host_of(w, &e->voter[i].host);
        voters |= (unsigned)(is_healthy(h) && h->life == e->voter[i].life) << i;
    }
    return survive_quorum(e, voters);
}

static bool could_run(const struct sv_host *h, unsigned g)
{
    const struct sv_guest *guest = &h->w->guest[g];
    const struct record *r = stored(h, SURVIVE_RECORD_REPLICA, &guest->id);
    struct survive_note note;
    struct survive_entry e;
    if (!r || h->starts_fail || (guest->disks && h->place[g].disk.writes != guest->writes) ||
        survive_note_decode(&note, r->data, r->len) || !latest_entry(h->w, &note.name, &e) ||
        e.state == SURVIVE_KEPT || e.state == SURVIVE_ENDED)
        return false;
    return vi_id_equal(&e.owner.host, &h->id) ||
           (survive_lists(&e, &h->id, &note.copy) && !h->crowded && (!h->drained || guest->disks));
}

bool sv_can_survive(const struct sv_world *w, unsigned g)
{
    for (unsigned n = 0; n < w->n_hosts; n++)
        if (could_run(&w->host[n], g))
            return true;
    return false;
}

/* ---- what is left over ---- */

static bool has_handover(const struct sv_host *h, unsigned g)
{
    struct handover_view v;
    for (unsigned pos = 0; handover_next(h->handovers, &pos, &v);)
        if (!v.over && sv_guest_of(&v.guest->uuid) == g)
            return true;
    return false;
}

static bool is_fenced(const struct sv_host *h, unsigned g)
{
    for (unsigned i = 0; i < h->tenures->n; i++)
        if (sv_guest_of(&h->tenures->of[i].times.guest) == g)
            return true;
    return false;
}

/* e is the owner's entry, or NULL if the guest isn't protected. */
static const char *left_on(const struct sv_host *h, unsigned g, const struct survive_entry *e)
{
    const struct sv_place *p = &h->place[g];
    bool owns = h == h->w->guest[g].at;
    struct survive_view v;
    bool has_replica = view_of(h, g, &v);
    bool listed =
        e && has_replica && v.role == SURVIVE_STANDBY && survive_lists(e, &h->id, &v.copy);
    if (!h->core)
        return "a peer doesn't run";
    if (has_handover(h, g))
        return "a handover doesn't end";
    if (owns && p->successor.flow != SV_NO_MIRROR)
        return "a successor's mirror is left over";
    if (owns && e)
        return is_fenced(h, g) && (h->fires_at || h->no_watchdog) ? NULL
                                                                  : "it isn't behind the fence";
    if (has_replica && !listed)
        return "a replica is left over";
    if (is_fenced(h, g) || p->mirror.flow != SV_NO_MIRROR || p->successor.flow != SV_NO_MIRROR)
        return "a tenure or a mirror is left over";
    if (!owns && p->domain)
        return "a domain is left over";
    if (!owns && !listed && p->disk.mark != SV_NO_DISK && p->disk.mark != SV_OLD)
        return "a copy of its disk is left over";
    return NULL;
}

const char *sv_untidy(const struct sv_world *w, unsigned g)
{
    const struct sv_guest *guest = &w->guest[g];
    struct survive_view v = {0};
    const char *left = NULL;
    if (!guest->ended && !sv_serves(w, g))
        return "it doesn't run";
    if (!guest->ended && guest->wanted && !guest->at->ignores) {
        if (!sv_is_protected(w, g) || !view_of(guest->at, g, &v))
            return "it isn't protected";
        if (v.answering != v.entry->old_voters || v.entry->recipe != guest->recipe)
            return "its entry is out of date";
    }
    for (unsigned n = 0; n < w->n_hosts && !left; n++)
        left = left_on(&w->host[n], g, v.entry);
    return left;
}

/* Only a guest that had no replica needs a person to decide its handover. */
static void decide_handovers(struct sv_host *h, unsigned g)
{
    struct handover_view v;
    for (unsigned pos = 0; handover_next(h->handovers, &pos, &v);)
        if (v.undecided && sv_guest_of(&v.guest->uuid) == g && h->w->guest[g].moved_unprotected) {
            sv_tell_handovers(h, &(struct handover_event){.kind = HANDOVER_EV_RESOLVE,
                                                          .id = v.id,
                                                          .keep = h == h->w->guest[g].at});
            sv_touch(h);
        }
}

/* Nothing changes a register any more if a majority of its witnesses is gone for good. */
static void release(struct sv_host *h, unsigned g)
{
    struct survive_view v;
    unsigned voters = 0;
    if (!view_of(h, g, &v) || !v.entry->n_voters || !sv_serves(h->w, g) ||
        (v.role != SURVIVE_STANDBY && !v.free))
        return;
    for (unsigned i = 0; i < v.entry->n_voters; i++)
        voters |=
            (unsigned)(sv_host_of(h->w, &v.entry->voter[i].host)->life == v.entry->voter[i].life)
            << i;
    if (!survive_quorum(v.entry, voters))
        sv_tell(h, &(struct survive_event){.kind = SURVIVE_EV_RELEASE, .id = v.entry->guest});
}

/* A guest that was off when its host went is started by an order. */
static void order_start(struct sv_host *h, unsigned g)
{
    const struct sv_guest *guest = &h->w->guest[g];
    struct survive_view v;
    if (guest->kept && !guest->off && view_of(h, g, &v) && v.waits)
        sv_tell(h, &(struct survive_event){.kind = SURVIVE_EV_TAKE, .id = guest->id});
}

/* A guest that returns to a host within seconds after that host has lost its store meets the tenure
 * of its former stay, and is paused at its end. The warning about that says to destroy it. */
static void end_orphan(struct sv_host *h, unsigned g)
{
    struct sv_place *p = &h->place[g];
    if (h->w->guest[g].at != h || !p->pauses)
        return;
    for (const struct tenure *e = h->tenures->of; e < h->tenures->of + h->tenures->n; e++)
        if (e->kind == TENURE_ORPHAN && e->paused == p->domid) {
            sv_destroy(p);
            sv_touch(h);
        }
}

void sv_act_as_operator(struct sv_world *w)
{
    for (struct sv_host *h = w->host; h < w->host + w->n_hosts; h++)
        for (unsigned g = 0; g < w->n_guests; g++) {
            struct sv_place *p = &h->place[g];
            struct survive_view v;
            if (is_healthy(h)) {
                decide_handovers(h, g);
                release(h, g);
                order_start(h, g);
                end_orphan(h, g);
            }
            if (p->forgotten && w->guest[g].at != h && (sv_serves(w, g) || w->guest[g].ended) &&
                h->core && !has_handover(h, g) &&
                (!view_of(h, g, &v) || p->domain || p->disk.mark == SV_TRUE))
                *p = (struct sv_place){0};
        }
}

static int number_of(const struct vi_id *host)
{
    return vi_id_is_zero(host) ? -1 : host->b[0];
}

void sv_trace_replicas(const struct sv_world *w)
{
    for (const struct sv_host *h = w->host; h < w->host + w->n_hosts; h++)
        for (unsigned g = 0; g < w->n_guests; g++) {
            const struct sv_place *p = &h->place[g];
            struct survive_view v;
            sv_trace(h, "guest %u: domain %d, disk %d, mirror %d", g, p->domain, p->disk.mark,
                     p->mirror.flow);
            if (view_of(h, g, &v))
                sv_trace(h,
                         "  %s, %s, lack %d, state %d, owner %d, target %d, standbys %d %d, "
                         "voters %x %x, answering %x %s",
                         sv_roles[v.role], sv_phases[v.phase], v.lack, v.entry->state,
                         number_of(&v.entry->owner.host), number_of(&v.entry->target.host),
                         number_of(&v.entry->standby[0].host), number_of(&v.entry->standby[1].host),
                         v.entry->old_voters, v.entry->new_voters, v.answering, v.why);
        }
}
