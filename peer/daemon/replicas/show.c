/* The methods `env.replicas` and `guest.points`, and what a call's parameters name. */
#include <stdlib.h>
#include <string.h>

#include "peer/base/text.h"
#include "peer/daemon/envs/named.h"
#include "peer/daemon/remote/choosing.h"
#include "peer/daemon/replicas/internal.h"

#define LATEST "latest"
#define NO_POINTS                                                                                  \
    "%s has no point of a guest `%s`: use the command on its receiver, which `violin env "         \
    "replicas` names on the guest's host"

/* ---- finding ---- */

static bool are_known(struct daemon *d, struct rpc_call *call)
{
    return replicas_are_known(d) ||
           rpc_refuse(call, VI_EAGAIN, "%s doesn't know its points yet: see `violin status`",
                      d->me.name);
}

struct replication *replication_of_call(struct daemon *d, struct rpc_call *call)
{
    const char *name = rpc_text(call, "env");

    if (!are_known(d, call))
        return NULL;

    if (envs_refuse_ambiguous(d, call, name))
        return NULL;

    struct replication *r = replicas_by_name(d, name);
    if (!r)
        rpc_error(call, VI_ENOTFOUND, "%s has no replicas of `%s`: see `violin env replicas`",
                  d->me.name, name);
    return r;
}

/* NULL: its guest is this domain's, if only by an adoption. */
static const char *home_of(const struct daemon *d, const struct replica *r)
{
    bool is_ours = !strcmp(r->of->is.home, d->me.cert.domain) || envs_successor(d, &r->of->is.env);

    return is_ours ? NULL : r->of->is.home;
}

char *replica_full_name(const struct daemon *d, const struct replica *r, const char *name,
                        char out[HV_FULL_NAME_MAX])
{
    const char *home = home_of(d, r);

    return hv_full_name(name, home ? home : "", out);
}

static bool is_called(const struct daemon *d, const struct replica *r, const char *typed,
                      const char *name, enum replica_naming naming)
{
    return (naming == OF_ANY_DOMAIN && !strcmp(typed, name)) ||
           host_name_means(d, typed, name, home_of(d, r)) ||
           host_name_means(d, typed, name, r->of->is.home);
}

/* Former names count, so that a source can't hide points by renaming their guest. */
static bool is_meant(const struct daemon *d, const struct replica *r, const char *name_or_uuid,
                     enum replica_naming naming)
{
    const struct point *p;
    struct vi_id uuid;
    bool is_uuid = !vi_id_parse(&uuid, name_or_uuid);

    for (unsigned pos = 0; (p = replica_next_point(d, r, &pos));)
        if (is_called(d, r, name_or_uuid, p->label.guest.name, naming) ||
            (is_uuid && vi_id_equal(&p->label.guest.uuid, &uuid)))
            return true;
    return r->name[0] && is_called(d, r, name_or_uuid, r->name, naming);
}

struct replica *replica_next_meant(const struct daemon *d, const struct replica *after,
                                   const char *guest, enum replica_naming naming)
{
    const struct replication *of = after ? after->of : NULL;
    struct replica *r = after ? LIST_NEXT(after, link) : NULL;

    for (;; r = LIST_FIRST(&of->replicas)) {
        for (; r; r = LIST_NEXT(r, link))
            if (is_meant(d, r, guest, naming))
                return r;
        if (!(of = replicas_next(d, of)))
            return NULL;
    }
}

/* Has a later guest of its environment got that name, and a point? */
static bool is_superseded(const struct daemon *d, const struct replica *r, const char *typed)
{
    bool has_name = is_called(d, r, typed, r->name, OF_ANY_DOMAIN);
    const struct point *own = has_name ? replica_newest(d, r) : NULL;
    const struct replica *other;

    LIST_FOREACH (other, &r->of->replicas, link) {
        bool is_namesake = is_called(d, other, typed, other->name, OF_ANY_DOMAIN);
        const struct point *its = is_namesake ? replica_newest(d, other) : NULL;

        if (other != r && its && (!own || its->is.taken > own->is.taken))
            return true;
    }
    return false;
}

static const struct point *point_named(const struct daemon *d, const struct replica *r,
                                       const char *name)
{
    const struct point *p;

    if (!strcmp(name, LATEST))
        return replica_newest(d, r);
    for (unsigned pos = 0; (p = replica_next_point(d, r, &pos));)
        if (!strcmp(name, p->label.name) || !strcmp(name, ID_TEXT_OF(&p->is.id)))
            break;
    return p;
}

bool replicas_refuse_bare_name(struct daemon *d, struct rpc_call *call, const char *guest)
{
    const struct replica *any = replica_next_meant(d, NULL, guest, OF_ANY_DOMAIN);
    if (!any || replica_next_meant(d, NULL, guest, OF_NAMED_DOMAIN))
        return false;

    rpc_error(call, VI_ENOTFOUND, HOST_OF_OTHER_DOMAIN, guest, "a guest", any->of->is.home, guest,
              any->of->is.home);
    return true;
}

const struct point *point_of_call(struct daemon *d, struct rpc_call *call)
{
    const char *guest = rpc_text(call, "guest");
    const char *name = rpc_text(call, "point");
    const struct point *found = NULL, *p;
    unsigned n = 0;

    if (!are_known(d, call) || replicas_refuse_bare_name(d, call, guest))
        return NULL;

    for (const struct replica *r = NULL; (r = replica_next_meant(d, r, guest, OF_NAMED_DOMAIN));) {
        if (!strcmp(name, LATEST) && is_superseded(d, r, guest))
            continue;
        if (!(p = point_named(d, r, name)))
            continue;

        /* After an adoption, one guest has points in two environments. */
        bool is_same_guest = found && !strcmp(name, LATEST) &&
                             vi_id_equal(&p->label.guest.uuid, &found->label.guest.uuid);
        n += !is_same_guest;
        if (!found || (is_same_guest && p->is.taken > found->is.taken))
            found = p;
    }

    if (!replica_next_meant(d, NULL, guest, OF_NAMED_DOMAIN))
        rpc_error(call, VI_ENOTFOUND, NO_POINTS, d->me.name, guest);
    else if (!n)
        rpc_error(call, VI_ENOTFOUND, "%s has no point `%s`: see `violin guest points %s`", guest,
                  name, guest);
    else if (n > 1)
        rpc_error(call, VI_EEXIST,
                  "%u guests `%s` have a point `%s`: name it by its `id` from `violin guest points "
                  "%s --json`",
                  n, guest, name, guest);
    return n == 1 ? found : NULL;
}

/* ---- a point ---- */

static void write_round(struct vi_writer *w, const struct point *p)
{
    put_number(w, "at", (double)p->is.taken / VI_SEC);
    put_number(w, "age_s", (double)point_age(p) / VI_SEC);
    put_text(w, "host", p->label.source_name);
    put_text(w, "consistency", consistency_name(p->label.consistency));
    put_text(w, "round", point_way_name(p->is.way));
    put_text_if_any(w, "read_all_because", point_way_reason(p->is.way));
    put_uint(w, "compared", p->is.figures.compared);
    put_uint(w, "sent", p->is.figures.sent);
    put_uint(w, "verified", p->is.figures.verified);
    put_uint(w, "repaired", p->is.figures.repaired);
}

static bool has_images(struct daemon *d, const struct point *p)
{
    for (unsigned i = 0; i < p->n_images; i++)
        if (!image_here(d, p->image[i]))
            return false;
    return true;
}

/* The list has the later points first. */
static bool follows_dispute(const struct daemon *d, const struct point *p)
{
    const struct point *end = d->replicas->points + d->replicas->n_points;

    for (const struct point *earlier = p + 1; earlier < end; earlier++)
        if (earlier->label.is_disputed && vi_id_equal(&earlier->is.replica, &p->is.replica))
            return true;
    return false;
}

const char *point_state(struct daemon *d, const struct point *p)
{
    if (p->is.is_damaged)
        return "damaged";
    if (p->label.is_suspect)
        return "suspect";
    if (!has_images(d, p))
        return "lacks-image";
    return p->is_doubtful || follows_dispute(d, p) ? "doubtful" : "whole";
}

static void write_point(struct vi_writer *w, struct daemon *d, const struct replica *r,
                        const struct point *p, bool is_of_earlier_guest)
{
    vi_open_map(w);
    put_text(w, "name", p->label.name);
    put_id(w, "id", &p->is.id);
    put_text(w, "guest", p->label.guest.name);
    put_text_if_any(w, "home_domain", home_of(d, r));
    put_uuid(w, "uuid", &p->label.guest.uuid);
    put_bool(w, "superseded", is_of_earlier_guest);
    put_text(w, "environment", r->of->is.name);
    put_text(w, "state", point_state(d, p));
    put_bool(w, "held", p->label.is_held);
    put_bool(w, "removed_guest", r->gone_since != 0);
    put_uint(w, "disks", p->is.n);
    put_uint(w, "used", point_used(&p->is) * DISK_SECTOR);
    write_round(w, p);
    vi_close(w);
}

struct asking {
    struct rpc_call *call;
    char guest[DAEMON_NAME];
};

static void write_points(struct vi_writer *w, struct daemon *d, const char *guest, bool superseded)
{
    const struct point *p;

    for (const struct replica *r = NULL; (r = replica_next_meant(d, r, guest, OF_ANY_DOMAIN));) {
        if (is_superseded(d, r, guest) != superseded)
            continue;
        for (unsigned pos = 0; (p = replica_next_point(d, r, &pos));)
            write_point(w, d, r, p, superseded);
    }
}

static void answer_points(struct daemon *d, void *asking, int err)
{
    const struct asking *a = asking;

    if (rpc_failed(a->call, err, "this host's root process doesn't list its points"))
        return;
    if (!are_known(d, a->call))
        return;
    if (!replica_next_meant(d, NULL, a->guest, OF_ANY_DOMAIN)) {
        rpc_error(a->call, VI_ENOTFOUND, NO_POINTS, d->me.name, a->guest);
        return;
    }

    struct vi_writer *w = rpc_begin_map(a->call);
    put_array(w, "points");
    write_points(w, d, a->guest, false);
    write_points(w, d, a->guest, true);
    vi_close(w);
    rpc_end(a->call);
}

void replicas_do_points(struct daemon *d, struct rpc_call *call)
{
    struct asking *a = rpc_state(call, sizeof *a);

    if (!a || !rpc_copy_text(call, "guest", a->guest, sizeof a->guest))
        return;
    a->call = call;
    points_list(d, answer_points, a);
}

/* ---- an environment ---- */

static const char *state_of(const struct daemon *d, const struct replica *r)
{
    const struct replica_health h = replica_health(d, r);

    if (r->round)
        return "copying";
    if (r->of->is.is_stopped)
        return "stopped";
    if (h.is_gone)
        return "gone";
    if (h.has_missed)
        return "missed";
    if (omission_is_neighbour(r->omission))
        return "elsewhere";
    if (r->omission == OMITS_UNCHOSEN)
        return "left-out";
    return r->schedule.is_due ? "due" : "ok";
}

static unsigned count_points(const struct daemon *d, const struct replica *r)
{
    unsigned n = 0;

    for (unsigned pos = 0; replica_next_point(d, r, &pos);)
        n++;
    return n;
}

static void write_replica(struct vi_writer *w, const struct daemon *d, const struct replica *r)
{
    const struct point *newest = replica_newest(d, r);

    vi_open_map(w);
    put_text(w, "name", r->name);
    put_uuid(w, "uuid", &r->guest);
    put_text(w, "state", state_of(d, r));
    put_uint(w, "points", count_points(d, r));
    put_uint(w, "used", points_used(d, r->of, r) * DISK_SECTOR);
    /* A round that was under way may still fail after its guest has counted as gone. */
    if (!r->of->is.is_stopped && !schedule_is_gone(&r->schedule) && r->omission != OMITS_UNCHOSEN)
        put_text_if_any(w, "problem", r->problem);
    if (omission_is_neighbour(r->omission) && !r->gone_since)
        put_text(w, "note", omission_text(r->omission));
    if (newest) {
        put_text(w, "point", newest->label.name);
        write_round(w, newest);
        put_flag(w, "freeze_failed", r->freeze_failed);
    }
    if (r->round)
        round_write_progress(w, r->round);
    vi_close(w);
}

/* Of two with one name, the one that is gone comes first. */
static int by_name(const void *a, const void *b)
{
    const struct replica *x = *(const struct replica *const *)a;
    const struct replica *y = *(const struct replica *const *)b;
    int order = strverscmp(x->name, y->name);

    return order ? order : !x->gone_since - !y->gone_since;
}

unsigned replicas_sorted(const struct replication *of, const struct replica *out[REPLICAS_MAX])
{
    const struct replica *r;
    unsigned n = 0;

    LIST_FOREACH (r, &of->replicas, link)
        if (r->name[0])
            out[n++] = r;
    qsort(out, n, sizeof(const struct replica *), by_name);
    return n;
}

static void write_replicas(struct vi_writer *w, const struct daemon *d,
                           const struct replication *of)
{
    const struct replica *sorted[REPLICAS_MAX], *r;
    unsigned n = replicas_sorted(of, sorted), points = 0;

    LIST_FOREACH (r, &of->replicas, link)
        points += count_points(d, r);

    put_uint(w, "points", points);
    put_array_of(w, "guests", n);
    for (unsigned i = 0; i < n; i++)
        write_replica(w, d, sorted[i]);
}

bool replication_is_awaited(const struct replication *of)
{
    const struct replica *r;
    bool is = of->schedule.is_asked || of->schedule.survey_is_asked;

    LIST_FOREACH (r, &of->replicas, link)
        is |= r->schedule.is_asked || r->schedule.round_is_asked;
    return is && !of->is.is_stopped;
}

static void write_doubts(struct vi_writer *w, const struct daemon *d, const struct replication *r)
{
    const char *period = retention_unmet(&r->is.keep, r->schedule.every);
    char unmet[REPLICA_WHY] = "", limit[REPLICA_WHY];
    bool passes_limit = limits_foresee(d, r, limit, sizeof limit);

    if (!period && !passes_limit)
        return;

    put_array(w, "warnings");
    if (period) {
        vi_text_add(unmet, sizeof unmet,
                    "the rounds of %s are too far apart for a point of each %s: shorten `--every`",
                    r->is.name, period);
        vi_write_str(w, unmet);
    }
    if (passes_limit)
        vi_write_str(w, limit);
    vi_close(w);
}

static const char *name_of_chosen(const void *replication, const struct chosen_guest *g)
{
    const struct replication *of = replication;
    const struct replica *r;
    const char *name = NULL;

    LIST_FOREACH (r, &of->replicas, link)
        if (r->name[0] && chosen_has_name(g, r->name))
            name = r->name;
    return name;
}

void replication_write(struct vi_writer *w, struct daemon *d, const struct replication *r)
{
    char keep[RETENTION_TEXT];

    put_text(w, "environment", r->is.name);
    put_text(w, "home", r->is.home);
    put_id(w, "id", &r->is.env);
    put_text(w, "state", r->is.is_removed ? "removing" : r->is.is_stopped ? "stopped" : "active");
    put_uint(w, "every_s", r->is.every_s);
    put_text(w, "keep", retention_format(&r->is.keep, keep));
    put_uint(w, "quota", quota_of(d, r) * DISK_SECTOR);
    if (r->is.quota)
        put_uint(w, "ordered_quota", r->is.quota * DISK_SECTOR);
    put_uint(w, "used", quota_used(d, r) * DISK_SECTOR);
    put_uint(w, "verify_rounds", schedule_verify_parts(r->schedule.every));
    put_bool(w, "busy", replication_is_awaited(r) || d->replicas->may_prune || notes_are_due(d));
    put_text_if_any(w, "problem", r->is.is_stopped ? NULL : r->problem);
    put_bool(w, "checks", !r->is.skips_check);
    put_uint(w, "keeps_newest", r->is.keep.count[KEEP_NEWEST]);
    remote_write_choice(w, "", &r->is.chosen, name_of_chosen, r);
    write_doubts(w, d, r);
    write_replicas(w, d, r);
}

void replicas_do_list(struct daemon *d, struct rpc_call *call)
{
    const struct replication *only = NULL;
    struct vi_reader value;

    if (!are_known(d, call) ||
        (rpc_param(call, "env", &value) && !(only = replication_of_call(d, call))))
        return;

    struct vi_writer *w = rpc_begin_map(call);
    put_array(w, "environments");
    for (const struct replication *r = NULL; (r = replicas_next(d, r));) {
        if (only && r != only)
            continue;
        vi_open_map(w);
        replication_write(w, d, r);
        vi_close(w);
    }
    vi_close(w);
    if (!only)
        replicas_write_served(d, w);
    rpc_end(call);
}
