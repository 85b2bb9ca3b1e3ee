/* Handovers that stand still, because they wait for another host or for a person. */
#include "peer/daemon/handover/internal.h"
#include "policy/survive/survive.h"

#define WAIT_WORTH_SAYING (15 * VI_SEC)
#define FOREIGN_SILENT    VI_MIN

/* Of another domain's host, gossip knows nothing. But a peer that runs answers what a handover
 * repeats, and the probes of its path. */
static bool is_absent(const struct daemon *d, const struct handover_view *v, vi_time foreign_silent)
{
    struct mesh_peer_info p;
    struct gossip_member m;
    if (v->over || daemon_now() - v->since <= WAIT_WORTH_SAYING)
        return false;
    if (gossip_member_find(d->gossip, &v->peer, &m))
        return m.state != GOSSIP_ALIVE && m.state != GOSSIP_SUSPECT;

    return !mesh_peer_find(mesh_io_core(d->mesh), &v->peer, &p) || !p.last_rx ||
           daemon_now() - p.last_rx > foreign_silent;
}

bool handover_peer_is_absent(const struct daemon *d, const struct handover_view *v)
{
    return is_absent(d, v, FOREIGN_SILENT);
}

/* Giving up is safe before GO, so it needn't be as sure as a person's decision. */
bool handover_is_suspended_in_vain(const struct daemon *d, const struct handover_view *v)
{
    return (v->state == HANDOVER_SOURCE_SUSPENDED || v->state == HANDOVER_SOURCE_SYNCED) &&
           is_absent(d, v, WAIT_WORTH_SAYING);
}

/* Has all of the guest arrived, but not the word that it may run? */
static bool is_stranded(struct daemon *d, const struct handover_view *v)
{
    return v->state == (v->guest->n_disks ? HANDOVER_DEST_COMPLETE : HANDOVER_DEST_RESTORED) &&
           handover_peer_is_absent(d, v);
}

/* Is the guest suspended because the other host hasn't answered for a while? */
static bool waits(const struct handover_view *v, vi_time now)
{
    return !v->undecided && v->role == HANDOVER_SOURCE &&
           (v->state == HANDOVER_SOURCE_GO || v->state == HANDOVER_SOURCE_SUSPENDED ||
            v->state == HANDOVER_SOURCE_SYNCED) &&
           now - v->since > WAIT_WORTH_SAYING;
}

bool handover_hangs(const struct daemon *d, const struct vi_id *guest)
{
    struct handover_view v;
    unsigned pos = 0;
    while (handover_next(d->handovers, &pos, &v))
        if (!v.over && vi_id_equal(&v.guest->uuid, guest) &&
            (v.undecided || waits(&v, daemon_now())))
            return true;
    return false;
}

bool handover_is_undecided(struct daemon *d, const struct vi_id *guest)
{
    struct handover_view v;

    for (unsigned pos = 0; handover_next(d->handovers, &pos, &v);) {
        if (v.over || !vi_id_equal(&v.guest->uuid, guest))
            continue;

        bool is_unconfirmed = v.state == HANDOVER_SOURCE_GO && waits(&v, daemon_now());
        if (v.undecided || is_unconfirmed || is_stranded(d, &v))
            return true;
    }
    return false;
}

bool handover_needs_person(void *daemon, const struct vi_id *guest)
{
    struct daemon *d = daemon;
    struct handover_view v;

    for (unsigned pos = 0; handover_next(d->handovers, &pos, &v);)
        if (!v.over && vi_id_equal(&v.guest->uuid, guest) &&
            (v.undecided || (v.state == HANDOVER_SOURCE_GO && handover_peer_is_absent(d, &v))))
            return true;
    return false;
}

/* Warns of handovers that only a person can decide, and of suspended guests that wait for a host
 * which doesn't answer. */
void handover_warn(struct daemon *d, vi_time now)
{
    unsigned undecided = 0, pos = 0;
    bool some_wait = false;
    struct handover_view v, w;
    while (handover_next(d->handovers, &pos, &v)) {
        undecided += v.undecided;
        if (waits(&v, now) || is_stranded(d, &v)) {
            some_wait = true;
            w = v;
        }
    }
    if (undecided)
        daemon_warn(d, WARN_HANDOVER,
                    "%u migration(s) need your decision: see `violin handover list`", undecided);
    else if (some_wait && w.guest->off)
        daemon_warn(d, WARN_HANDOVER,
                    "%s can't be started until %s answers, because it migrates %s there: see "
                    "`violin handover list`",
                    w.guest->name, net_member_name(d, &w.peer),
                    w.role == HANDOVER_SOURCE ? "to" : "from");
    else if (some_wait)
        daemon_warn(d, WARN_HANDOVER,
                    w.state == HANDOVER_SOURCE_GO
                        ? "%s was given to %s, which does not answer: the copy here stays "
                          "suspended until that host says whether it runs the guest"
                    : w.role == HANDOVER_DESTINATION
                        ? "%s has come from %s, which is absent: the copy here stays paused until "
                          "that host gives it"
                        : "%s is suspended here, because %s, to which it migrates, is slow or does "
                          "not answer",
                    w.guest->name, net_member_name(d, &w.peer));
    else
        daemon_warn(d, WARN_HANDOVER, NULL);
}

/* ---- what waits for a guest ---- */

#define QUIET_FOR (3 * VI_SEC)

void handover_downtime_begins(struct transit *t)
{
    if (t && !t->quiet_until)
        t->quiet_until = daemon_now() + QUIET_FOR;
}

bool handover_leads_to_unpause(enum handover_state s)
{
    return (s >= HANDOVER_SOURCE_STREAMING && s <= HANDOVER_SOURCE_GO) ||
           s == HANDOVER_SOURCE_SYNCING || s == HANDOVER_SOURCE_SYNCED ||
           (s >= HANDOVER_DEST_RESTORING && s <= HANDOVER_DEST_OWNED) ||
           s == HANDOVER_DEST_COMPLETING || s == HANDOVER_DEST_COMPLETE;
}

/* A handover that is about to end needs new lists, and so does that of a protected guest. */
bool handover_in_downtime(const struct daemon *d)
{
    struct handover_view v;
    struct survive_view protected;
    bool any = false;

    for (const struct transit *t = d->streams->transits; t < d->streams->transits + HANDOVERS_MAX;
         t++) {
        if (!t->used || !t->quiet_until || !handover_find(d->handovers, &t->id, &v))
            continue;
        if (daemon_now() >= t->quiet_until || !handover_leads_to_unpause(v.state) ||
            survive_find(d->survive, &v.guest->uuid, &protected))
            return false;
        any = true;
    }
    return any;
}

/* Has the handover passed the point from which neither host can end it alone? */
static bool is_owed(const struct handover_view *v)
{
    if (v->role == HANDOVER_SOURCE)
        return v->state == HANDOVER_SOURCE_GO || v->state == HANDOVER_SOURCE_DESTROYING ||
               v->state == HANDOVER_SOURCE_ABORTING;
    return v->state >= HANDOVER_DEST_RESTORED && v->state != HANDOVER_DEST_DONE;
}

bool handover_owes(const struct daemon *d, const struct vi_id *peer)
{
    struct handover_view v;
    unsigned pos = 0;
    while (d->handovers && handover_next(d->handovers, &pos, &v))
        if (!v.over && vi_id_equal(&v.peer, peer) && is_owed(&v))
            return true;
    return false;
}

bool handover_may_be_asked_by(const struct daemon *d, const struct vi_id *peer)
{
    struct handover_view v;

    for (unsigned pos = 0; d->handovers && handover_next(d->handovers, &pos, &v);)
        if (v.state == HANDOVER_SOURCE_ABORTED && vi_id_equal(&v.peer, peer))
            return true;
    return handover_owes(d, peer);
}
