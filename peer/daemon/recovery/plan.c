/* Decides which guests a recovery brings back and from which points, and says why it skips the
 * others. `env.recover` carries such a plan out, and its check and `status` rehearse the same. */
#include "peer/daemon/recovery/internal.h"

#include <stdio.h>
#include <string.h>

static const struct point *choose_point(const struct plan *p, struct daemon *d,
                                        const struct replica *r)
{
    const struct point *point;

    for (unsigned pos = 0; (point = replica_next_point(d, r, &pos));) {
        bool is_too_new =
            p->before && vi_clock_wall() - point_age(point) > (vi_time)p->before * VI_SEC;
        if (!point->is.is_damaged && !is_too_new)
            break;
    }
    return point;
}

/* ---- who is left out ---- */

static bool is_named(const char *name_or_uuid, const char *name, const struct vi_id *uuid)
{
    struct vi_id wanted;

    return vi_id_parse(&wanted, name_or_uuid) ? !strcmp(name, name_or_uuid)
                                              : vi_id_equal(&wanted, uuid);
}

static bool is_excluded(const struct plan *p, const struct replica *r)
{
    char list[PLAN_LIST], *rest = strcpy(list, p->without);

    for (const char *name; (name = strsep(&rest, ","));)
        if (is_named(name, r->name, &r->guest))
            return true;
    return false;
}

/* A guest that its home has removed comes back only by its name, or from a time when it existed. */
static const char *why_unwanted(const struct plan *p, const struct replica *r)
{
    if (is_excluded(p, r))
        return "`--without` names it";
    if (p->only[0])
        return is_named(p->only, r->name, &r->guest) ? NULL : "`--only` doesn't name it";
    if (r->gone_since && !(p->before && (vi_time)p->before * VI_SEC < r->gone_since))
        return "it was removed, or has left the environment; `--only` recovers it all the same";
    bool is_meant_to_lack = r->omission == OMITS_COVERED_NEIGHBOUR || r->omission == OMITS_UNCHOSEN;
    return is_meant_to_lack ? omission_text(r->omission) : NULL;
}

/* Of the guests that have had one name, only one can get it: that which wasn't removed, or else
 * that with the latest point. */
static bool has_later_namesake(const struct plan *p, struct daemon *d, const struct replica *r)
{
    const struct replica *other;

    LIST_FOREACH (other, &r->of->replicas, link) {
        if (other == r || strcmp(other->name, r->name) != 0 || why_unwanted(p, other))
            continue;

        const struct point *own = choose_point(p, d, r), *its = choose_point(p, d, other);
        bool has_replaced_it = r->gone_since && !other->gone_since && !p->before;
        if (has_replaced_it || (its && (!own || its->is.taken > own->is.taken)))
            return true;
    }
    return false;
}

/* ---- the others ---- */

/* Was its guest recovered here, and has it gone on to another member? A second copy would be just
 * as recovered, so neither would ever yield. */
static bool has_migrated_since(struct daemon *d, const struct point *point)
{
    const struct guest_owner *owner = host_owner_find(d, &point->label.guest.uuid);

    if (!owner || vi_id_equal(&owner->host, &d->me.id) || !net_is_listed(d, &owner->host))
        return false;
    for (const struct claim *c = NULL; (c = apart_next(d, c));) {
        bool is_since = !c->is.is_closed || point->label.guest.epoch < c->is.epoch;

        if (c->is.is_own && vi_id_equal(&c->is.env, &point->is.env) && is_since &&
            c->is.epoch <= owner->epoch)
            return true;
    }
    return false;
}

static void say_no_point(const struct plan *p, struct daemon *d, const struct replica *r,
                         struct planned_guest *g)
{
    if (replica_next_point(d, r, &(unsigned){0}))
        snprintf(g->why, sizeof g->why, "it has no %s point: see `violin guest points %s`",
                 p->before ? "such" : "undamaged", r->name);
    else if (r->omission)
        snprintf(g->why, sizeof g->why, "it has no point, because %s", omission_text(r->omission));
    else
        snprintf(g->why, sizeof g->why,
                 "it has no point, because none of its rounds has succeeded");
}

static void plan_guest(const struct plan *p, struct daemon *d, const struct replica *r,
                       struct planned_guest *g)
{
    bool is_neighbour = omission_is_neighbour(r->omission) && !p->only[0];
    const struct point *point = is_neighbour ? NULL : choose_point(p, d, r);
    struct found_guest here;

    if (point) {
        g->uuid = point->label.guest.uuid;
        strcpy(g->name, point->label.guest.name);
    }
    g->starts = point && point->label.guest.runs;

    if (host_find_by_id(d, &g->uuid, &here)) {
        g->starts &= apart_is_recovering(d, &r->of->is.env, &g->uuid);
    } else if (is_neighbour) {
        snprintf(g->why, sizeof g->why, "%s", omission_text(r->omission));
    } else if (!point) {
        say_no_point(p, d, r, g);
    } else if (!p->only[0] && !p->is_drill && has_migrated_since(d, point)) {
        snprintf(g->why, sizeof g->why,
                 "it was recovered already, and has migrated: if it is lost again, use `--only %s`",
                 r->name);
    } else {
        g->point = point->is.id;
        g->label = point->label;
        g->point_state = point_state(d, point);
        g->age = point_age(point);
    }
}

void plan_choose(struct plan *p, struct daemon *d, const struct replication *of)
{
    const struct replica *sorted[REPLICAS_MAX];

    p->n = replicas_sorted(of, sorted);
    for (unsigned i = 0; i < p->n; i++) {
        const struct replica *r = sorted[i];
        struct planned_guest *g = &p->guest[i];

        *g = (struct planned_guest){r->id, r->guest, .left_out = why_unwanted(p, r)};
        strcpy(g->name, r->name);

        /* A living guest without a point must not hide behind a removed one of its name. */
        bool may_give_way = r->gone_since || replica_newest(d, r);
        if (!g->left_out && may_give_way && has_later_namesake(p, d, r))
            g->left_out = "a later guest has its name; `--only` with its UUID recovers this one";
        if (!g->left_out)
            plan_guest(p, d, r, g);
    }
}

bool plan_misses_name(const struct plan *p, char out[PLAN_LIST])
{
    char list[PLAN_LIST], *rest = p->without[0] ? strcpy(list, p->without) : NULL;

    for (const char *name; (name = strsep(&rest, ","));) {
        const struct planned_guest *g = p->guest;

        while (g < p->guest + p->n && !is_named(name, g->name, &g->uuid))
            g++;
        if (g == p->guest + p->n) {
            strcpy(out, name);
            return true;
        }
    }
    return false;
}

void plan_rehearse(struct plan *p, struct daemon *d)
{
    struct restore_needs needs = {0};
    struct point_description is;

    for (struct planned_guest *g = p->guest; g < p->guest + p->n; g++) {
        const struct point_restore order = {
            .point = g->point, .manifest = is.manifest, .file = is.file, .recovers = true};

        if (vi_id_is_zero(&g->point))
            continue;
        if (point_describe(d, &(struct point){.is.id = g->point}, &is))
            snprintf(g->why, sizeof g->why, "the description of its point can't be read");
        else
            (void)backup_rehearse_point(d, &order, g->starts, &needs, g->why, sizeof g->why);
    }
}
