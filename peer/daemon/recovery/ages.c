/* Whether a recovery would work, and how much it would lose: each replica's age and the result of
 * its regular check for `status`, their changes as events for hooks, and the warning. */
#include "peer/daemon/recovery/internal.h"

#include <stdio.h>
#include <stdlib.h>

#include "peer/base/text.h"
#include "peer/daemon/host/witness.h"
#include "xen/quiesce.h"

#define CHECK_A_GUEST                                                                              \
    (200 * VI_MSEC) /* so many guests' checks take no share of a CPU to speak of */

/* What was last told of a replica. */
struct watched {
    LIST_ENTRY(watched) link;
    struct vi_id replica, point;
    bool is_late, is_seen;
    bool is_checked;
    char obstacle[REPLICA_WHY]; /* to its recovery, at the latest check */
};

static bool is_active(const struct replication *r)
{
    return !r->is.is_stopped && !r->is.is_removed;
}

/* NULL: it has none yet. */
static struct watched *find_watched(const struct daemon *d, const struct vi_id *replica)
{
    struct watched *w;

    LIST_FOREACH (w, &d->recovery->watched, link)
        if (vi_id_equal(&w->replica, replica))
            break;
    return w;
}

/* ---- status ---- */

static const char *state_of(const struct replica *r, const struct replica_health *h)
{
    if (!is_active(r->of))
        return "stopped";
    if (h->is_gone)
        return "gone";
    if (h->has_missed)
        return "missed";
    if (omission_is_neighbour(r->omission))
        return "elsewhere";
    if (r->omission == OMITS_UNCHOSEN)
        return "left-out";
    return h->has_point ? "ok" : "due";
}

static void write_replica(struct daemon *d, struct vi_writer *w, const struct replica *r)
{
    const struct replica_health h = replica_health(d, r);
    const struct watched *told = find_watched(d, &r->id);
    const struct point *p = replica_newest(d, r);

    vi_open_map(w);
    put_id(w, "id", &r->id);
    put_text(w, "guest", r->name);
    put_text(w, "environment", r->of->is.name);
    put_text(w, "state", state_of(r, &h));
    put_uint(w, "every_s", r->of->is.every_s);
    put_bool(w, "late", h.has_missed);
    put_bool(w, "full_copy", h.full_copy != NULL);
    if (told && told->is_checked) {
        put_bool(w, "recoverable", !told->obstacle[0]);
        put_text_if_any(w, "obstacle", told->obstacle);
    }
    if (p) {
        put_number(w, "age_s", (double)h.age / VI_SEC);
        put_text(w, "consistency", consistency_name(p->label.consistency));
    }
    vi_close(w);
}

void recovery_write_ages(struct daemon *d, struct vi_writer *w)
{
    const struct replica *sorted[REPLICAS_MAX];

    put_array(w, "replicas");
    for (const struct replication *all = NULL; (all = replicas_next(d, all));)
        for (unsigned i = 0, n = replicas_sorted(all, sorted); i < n; i++)
            write_replica(d, w, sorted[i]);
    vi_close(w);
}

/* ---- events ---- */

static void tell(struct daemon *d, const struct replica *r, const char *change, const char *what)
{
    const struct point *p = replica_newest(d, r);
    struct event *ev =
        daemon_event(d, EVENT_OF_REPLICA, r->name, "the replica of %s %s", r->name, what);

    event_word(ev, "change", change);
    event_word(ev, "environment", r->of->is.name);
    event_number(ev, "every_s", r->of->is.every_s);
    if (p)
        event_number(ev, "age_s", (double)point_age(p) / VI_SEC);
    daemon_event_done(d, ev);
}

static struct watched *watched_of(struct daemon *d, const struct replica *r)
{
    struct watched *w = find_watched(d, &r->id);

    if (!w && (w = calloc(1, sizeof *w))) {
        w->replica = r->id;
        LIST_INSERT_HEAD(&d->recovery->watched, w, link);
    }
    return w;
}

static void tell_changes(struct daemon *d, const struct replica *r, const struct replica_health *h)
{
    const struct point *p = replica_newest(d, r);
    struct watched *w = watched_of(d, r);
    if (!w)
        return;

    if (p && !vi_id_equal(&p->is.id, &w->point) && h->age <= daemon_now() - d->started) {
        w->point = p->is.id;
        tell(d, r, "point", "has a new point");
        if (h->full_copy)
            tell(d, r, "full", "was read whole");
    }
    if (h->has_missed && !w->is_late)
        tell(d, r, "late", "has missed a round");
    w->is_late = h->has_missed;
    w->is_seen = true;
}

static void forget_unseen(struct daemon *d)
{
    for (struct watched *w = LIST_FIRST(&d->recovery->watched), *next; w; w = next) {
        next = LIST_NEXT(w, link);
        if (w->is_seen) {
            w->is_seen = false;
        } else {
            LIST_REMOVE(w, link);
            free(w);
        }
    }
}

/* ---- the regular check ---- */

/* A host without a hypervisor only makes archives, and a protected guest has its standby. */
static bool is_checked(struct daemon *d, const struct replication *r)
{
    const struct env *e = envs_by_id(d, &r->is.env);
    bool has_unprotected_guests = e && (!e->protection.on || e->protection.chosen.n);

    return is_active(r) && !r->is.skips_check && !host_witness_only(d) && has_unprotected_guests;
}

/* A guest without a point has missed its round, or is about to get one. */
static void take_verdict(struct daemon *d, const struct replica *r, const struct plan *p)
{
    const struct planned_guest *g = p->guest;
    struct watched *w = watched_of(d, r);

    while (g < p->guest + p->n && !vi_id_equal(&g->replica, &r->id))
        g++;
    if (!w)
        return;

    const bool was_hindered = w->obstacle[0];
    w->is_checked = g < p->guest + p->n && !g->left_out && !omission_is_neighbour(r->omission) &&
                    replica_next_point(d, r, &(unsigned){0});
    snprintf(w->obstacle, sizeof w->obstacle, "%s", w->is_checked ? g->why : "");
    if (w->obstacle[0] && !was_hindered)
        tell(d, r, "unrecoverable", "could not be recovered here");
    else if (w->is_checked && !w->obstacle[0] && was_hindered)
        tell(d, r, "recoverable", "can be recovered here again");
}

static void check_all(struct daemon *d, vi_time now)
{
    struct plan *p = calloc(1, sizeof *p);
    const struct replica *r;
    unsigned guests = 0;

    if (!p)
        return;

    p->is_drill = true;
    for (const struct replication *all = NULL; (all = replicas_next(d, all));) {
        p->n = 0;
        if (is_checked(d, all))
            plan_choose(p, d, all);
        plan_rehearse(p, d);
        guests += p->n;
        LIST_FOREACH (r, &all->replicas, link)
            take_verdict(d, r, p);
    }
    d->recovery->next_check = now + guests * CHECK_A_GUEST;
    free(p);
}

/* A recovery under way would count its own guests twice. */
static bool may_check(struct daemon *d, vi_time now)
{
    return replicas_next(d, NULL) && now >= d->recovery->next_check && replicas_are_known(d) &&
           recovery_knows_guests(d) && host_disks(d)->known && LIST_EMPTY(&d->recovery->orders) &&
           !backups_any(d);
}

/* ---- the warning ---- */

/* Each new text is an event, so none has an age. The gravest comes first. */
enum trouble {
    MISSED,
    UNRECOVERABLE,
    UNSENT,
    UNLISTED,
    UNCOVERED,
    FOUND,
    UNNOTED,
    DISPUTED,
    BESIDE,
    READ_WHOLE,
    TROUBLES
};
struct troubles {
    unsigned n;
    char text[TROUBLES][WARNING_TEXT];
    char environments[WARNING_TEXT / 4]; /* whose replicas have any */
    unsigned n_environments;
};

__attribute__((format(printf, 3, 4))) static void add_trouble(struct troubles *t, enum trouble kind,
                                                              const char *fmt, ...)
{
    t->n++;
    if (t->text[kind][0])
        return;
    VI_FORMAT_ARGUMENTS(t->text[kind], WARNING_TEXT, fmt);
}

/* One lost pool would take both. Points that aren't meant for a recovery may be anywhere. */
static bool is_beside_its_guest(struct daemon *d, const struct replica *r)
{
    const struct vi_id receiver = replicas_only_receiver(d, &r->of->is.env, &r->guest, r->name);
    struct found_guest g;

    return is_active(r->of) && !r->of->is.skips_check && !r->gone_since && !r->omission &&
           vi_id_equal(&receiver, &d->me.id) && host_find_by_id(d, &r->guest, &g) &&
           host_owns(d, &r->guest);
}

static void look_at(struct daemon *d, const struct replica *r, struct troubles *t)
{
    const struct replica_health h = replica_health(d, r);
    char name[HV_FULL_NAME_MAX];

    tell_changes(d, r, &h);

    const struct watched *w = find_watched(d, &r->id);
    if (h.has_missed)
        add_trouble(t, MISSED, "the replica of %s has missed a round: %.140s", r->name,
                    r->problem[0] ? r->problem : "its rounds take longer than the interval");
    else if (w && w->obstacle[0] && is_active(r->of) && !h.is_gone)
        add_trouble(t, UNRECOVERABLE, "a recovery of %s would fail: %s", r->name, w->obstacle);
    else if (r->omission == OMITS_NEIGHBOUR && is_active(r->of) && !h.is_gone)
        add_trouble(t, UNCOVERED, "%s is in %s, and gets no points: %s", r->name, r->of->is.name,
                    omission_text(r->omission));
    else if (h.disputed)
        add_trouble(t, DISPUTED,
                    "the replica of %s has differed from its disks, so either was damaged: check "
                    "the guest's data, and use `violin guest points %s --release %s`",
                    r->name, replica_full_name(d, r, r->name, name), h.disputed->label.name);
    else if (is_beside_its_guest(d, r))
        add_trouble(t, BESIDE,
                    "the only replica of %s is on the guest's own host: migrate the guest, or "
                    "replicate %s on a further host",
                    r->name, r->of->is.name);
    else if (h.full_copy)
        add_trouble(t, READ_WHOLE, "the replica of %s needed a full copy: %.140s", r->name,
                    h.full_copy);
}

static void look_at_environment(struct daemon *d, const struct replication *r, struct troubles *t)
{
    const char *name = r->is.name;

    if (r->problem[0] && is_active(r) && !apart_is_recovering(d, &r->is.env, NULL))
        add_trouble(t, UNLISTED, "the replica of %s may lack guests: %.140s", name, r->problem);
    if (r->is.is_found)
        add_trouble(t, FOUND,
                    "points of %s were found in `disk-pool`, and it gets no new ones: use `violin "
                    "env replicate %s`, or add `--stop`",
                    name, name);
}

static void look_at_served(void *troubles, const struct served_guest *g)
{
    if (g->why)
        add_trouble(troubles, UNSENT, "%s has no fresh point on %s: %s", g->name ? g->name : g->env,
                    g->receiver, g->why);
}

void recovery_watch_ages(struct daemon *d)
{
    struct troubles t = {0};
    const struct replica *r;
    enum trouble gravest = MISSED;

    if (may_check(d, daemon_now()))
        check_all(d, daemon_now());

    for (const struct replication *all = NULL; (all = replicas_next(d, all));) {
        unsigned before = t.n;

        look_at_environment(d, all, &t);
        LIST_FOREACH (r, &all->replicas, link)
            look_at(d, r, &t);
        if (t.n > before) {
            t.n_environments++;
            vi_text_item(t.environments, sizeof t.environments, ", ", "%s", all->is.name);
        }
    }
    forget_unseen(d);
    replicas_each_served(d, look_at_served, &t);
    if (replicas_note_problem(d))
        add_trouble(&t, UNNOTED, "some points would not outlive this host's system disk: %s",
                    replicas_note_problem(d));

    while (t.n && !t.text[gravest][0])
        gravest++;
    if (t.n > 1)
        vi_text_add(t.text[gravest], WARNING_TEXT, " (`violin env %s` shows more%s%s)",
                    gravest == UNRECOVERABLE ? "recover --check" : "replicas",
                    t.n_environments > 1 ? ", for " : "",
                    t.n_environments > 1 ? t.environments : "");
    daemon_warn(d, WARN_REPLICA, t.n ? "%s" : NULL, t.text[gravest]);
}

void recovery_ages_free(struct daemon *d)
{
    forget_unseen(d);
}
