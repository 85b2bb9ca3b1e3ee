/* How much a recovery would lose: each replica's age for `status`, its changes as events for hooks,
 * and the warning. */
#include "peer/daemon/recovery/internal.h"

#include <stdio.h>
#include <stdlib.h>

#include "peer/base/text.h"
#include "xen/quiesce.h"

/* What was last told of a replica. */
struct watched {
    LIST_ENTRY(watched) link;
    struct vi_id replica, point;
    bool is_late, is_seen;
};

/* Are new points expected? guest may be NULL. */
static bool is_active(const struct daemon *d, const struct replication *r,
                      const struct vi_id *guest)
{
    return !r->is.is_stopped && !r->is.is_removed && !apart_is_recovering(d, &r->is.env, guest);
}

static struct replica_health health_of(const struct daemon *d, const struct replica *r)
{
    struct replica_health h = replica_health(d, r);

    if (h.is_gone || !is_active(d, r->of, &r->guest))
        return (struct replica_health){h.has_point, h.age, .is_gone = h.is_gone};
    return h;
}

/* ---- status ---- */

static const char *state_of(const struct daemon *d, const struct replica *r,
                            const struct replica_health *h)
{
    if (!is_active(d, r->of, &r->guest))
        return "stopped";
    if (h->is_gone)
        return "gone";
    if (h->has_missed)
        return "missed";
    return h->has_point ? "ok" : "due";
}

static void write_replica(struct daemon *d, struct vi_writer *w, const struct replica *r)
{
    const struct replica_health h = health_of(d, r);
    const struct point *p = replica_newest(d, r);

    vi_open_map(w);
    put_id(w, "id", &r->id);
    put_text(w, "guest", r->name);
    put_text(w, "environment", r->of->is.name);
    put_text(w, "state", state_of(d, r, &h));
    put_uint(w, "every_s", r->of->is.every_s);
    put_bool(w, "late", h.has_missed);
    put_bool(w, "full_copy", h.full_copy != NULL);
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
    struct watched *w;

    LIST_FOREACH (w, &d->recovery->watched, link)
        if (vi_id_equal(&w->replica, &r->id))
            return w;
    if ((w = calloc(1, sizeof *w))) {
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

/* ---- the warning ---- */

/* Each new text is an event, so none has an age. The gravest comes first. */
enum trouble { MISSED, UNLISTED, REPAIRED, READ_WHOLE, TROUBLES };
struct troubles {
    unsigned n;
    char text[TROUBLES][WARNING_TEXT];
};

static void add_trouble(struct troubles *t, enum trouble kind, const char *name, const char *what,
                        const char *why)
{
    t->n++;
    if (!t->text[kind][0])
        snprintf(t->text[kind], WARNING_TEXT, "the replica of %.63s %.30s: %.140s", name, what,
                 why);
}

static void look_at(struct daemon *d, const struct replica *r, struct troubles *t)
{
    const struct replica_health h = health_of(d, r);

    tell_changes(d, r, &h);
    if (h.has_missed)
        add_trouble(t, MISSED, r->name, "has missed a round",
                    r->problem[0] ? r->problem : "its rounds take longer than the interval");
    else if (h.repaired)
        add_trouble(t, REPAIRED, r->name, "was damaged",
                    "the latest round has fixed that, but earlier points may still be");
    else if (h.full_copy)
        add_trouble(t, READ_WHOLE, r->name, "needed a full copy", h.full_copy);
}

void recovery_watch_ages(struct daemon *d)
{
    struct troubles t = {0};
    const struct replica *r;
    enum trouble gravest = MISSED;

    for (const struct replication *all = NULL; (all = replicas_next(d, all));) {
        if (all->problem[0] && is_active(d, all, NULL))
            add_trouble(&t, UNLISTED, all->is.name, "may lack guests", all->problem);
        LIST_FOREACH (r, &all->replicas, link)
            look_at(d, r, &t);
    }
    forget_unseen(d);

    while (t.n && !t.text[gravest][0])
        gravest++;
    if (t.n > 1)
        vi_text_add(t.text[gravest], WARNING_TEXT, " (`violin env replicas` shows more)");
    daemon_warn(d, WARN_REPLICA, t.n ? "%s" : NULL, t.text[gravest]);
}

void recovery_ages_free(struct daemon *d)
{
    forget_unseen(d);
}
