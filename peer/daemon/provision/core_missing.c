/* What a job makes of a census: it makes only guests that are missing, and a resize removes those
 * that are too many. Pure; see core.h. */
#include "peer/daemon/provision/core_internal.h"

#include <stdio.h>
#include <string.h>

#include "peer/base/fail.h"

static unsigned count_surplus(const struct provision_job *j)
{
    unsigned n = 0;

    for (unsigned i = 0; i <= PROVISION_GUESTS; i++)
        n += !vi_id_is_zero(&j->surplus[i]);
    return n;
}

static int judge_growth(struct provision *m, struct provision_job *j)
{
    const struct provision_hooks *h = &m->cfg.hooks;
    unsigned last = j->n ? j->item[j->n - 1].number : j->least - 1;

    while (last && j->census.taken[last])
        last--;
    if (last && h->may_make && h->may_make(h->arg, &j->env, &j->spec, last, j->why, sizeof j->why))
        return VI_EAUTH;
    if (last && !j->spec.vcpus)
        return vi_fail(VI_ENOTFOUND, j->why, sizeof j->why,
                       "%s has no template for new guests: repeat its `violin env create` or "
                       "`violin env apply` once",
                       j->name);
    return 0;
}

static int judge_surplus(struct provision_job *j)
{
    for (unsigned i = j->least; i <= PROVISION_GUESTS; i++)
        j->surplus[i] = j->census.by[i].uuid;
    if (!count_surplus(j))
        return 0;

    vi_id_hash(&j->surplus_id, "violin surplus guests", j->surplus, sizeof j->surplus, NULL, 0);
    if (!vi_id_is_zero(&j->confirmed) && !vi_id_equal(&j->confirmed, &j->surplus_id)) {
        j->force = false;
        return vi_fail(VI_ESTATE, j->why, sizeof j->why,
                       "nothing is deleted, since the guests of %s have changed after the question",
                       j->name);
    }
    if (!j->force)
        return vi_fail(VI_ESTATE, j->why, sizeof j->why,
                       "that would delete %u guest(s) of %s with their disks and any snapshots: "
                       "`--yes` confirms it",
                       count_surplus(j), j->name);
    return 0;
}

static int spread(struct provision *m, struct provision_job *j)
{
    struct vi_id guests[PROVISION_GUESTS];
    unsigned n = 0;

    for (unsigned i = 0; i < j->n; i++)
        if (!j->item[i].head)
            guests[n++] = j->item[i].uuid;
    for (unsigned i = 1; n && i <= PROVISION_GUESTS; i++)
        if (j->census.taken[i] && vi_id_is_zero(&j->surplus[i]))
            guests[n++] = j->census.by[i].uuid;
    return n ? m->cfg.hooks.spread(m->cfg.hooks.arg, &j->env, guests, n, j->why, sizeof j->why) : 0;
}

int provision_find_missing(struct provision *m, vi_time now, struct provision_job *j)
{
    bool is_first = j->away.n_tried == 0 && j->turn.tries == 0;
    int err = j->fresh && is_first ? 0 : provision_census(m, now, j);
    unsigned n = 0;

    if (!err && j->least && !(err = judge_growth(m, j)))
        err = judge_surplus(j);
    if (err)
        return err;

    /* Without a key, any station of a LAN could pass for the head. */
    j->spec.cluster = j->spec.cloud && j->spec.net && (j->spec.keyed || !j->spec.on_lan) &&
                      (j->item[0].head || j->census.taken[0]);
    for (unsigned i = 0; i < j->n; i++)
        if (!j->census.taken[j->item[i].number])
            j->item[n++] = j->item[i];
    j->n = n;
    if ((err = provision_check_vcpus(m, j, provision_count_nodes(j) * j->spec.vcpus)))
        return err;

    j->counted = true;
    j->since = j->began = now;
    return j->spec.spread && is_first && spread(m, j) ? VI_EREFUSED : 0;
}

/* A new environment has no other guests as long as its name's lock can't have lapsed. */
int provision_may_commit(struct provision *m, vi_time now, struct provision_job *j)
{
    int err = j->fresh && now - j->began < PROVISION_NO_ANSWER ? 0 : provision_census(m, now, j);

    for (unsigned i = 0; !err && i < j->n; i++)
        if (j->census.taken[j->item[i].number])
            err = vi_fail(VI_EEXIST, j->why, sizeof j->why,
                          "another command has made guests of %s meanwhile; try again", j->name);
    return err;
}

/* A host drops a paused guest if its job is silent for long. Another job may make it then. */
void provision_clear_remakes(struct provision *m, vi_time now, struct provision_job *j)
{
    bool any = false, waits = false;

    for (unsigned i = 0; i < j->n; i++) {
        any |= j->item[i].remake;
        waits |= j->item[i].remake && !j->item[i].cleared;
    }
    if (!any || !provision_lock(m, now, j) || !waits || provision_census(m, now, j))
        return;

    for (struct provision_item *t = j->item; t < j->item + j->n; t++) {
        t->cleared = t->remake;
        t->done |= t->remake && j->census.taken[t->number];
    }
    provision_census_reset(j);
}

/* As provision_job_place(). The starts and stops of an environment's jobs never cease. */
static struct provision_job *place_resize(struct provision *m, const struct vi_id *env, char *why,
                                          size_t cap, int *err)
{
    bool has_way = true;

    for (const struct provision_job *o = m->jobs; o; o = o->next)
        if (o->used && o->phase != JOB_OVER && vi_id_equal(&o->env, env))
            has_way &= provision_is_queued_with(m, o, PROVISION_MAKE, &(struct provision_nodes){0});
    return provision_job_place(m, env, has_way, why, cap, err);
}

int provision_resize(struct provision *m, vi_time now, const struct vi_id *id,
                     const struct vi_id *env, const char *env_name,
                     const struct provision_spec *spec, unsigned guests, bool force,
                     const struct vi_id *confirmed, char *why, size_t cap)
{
    int err;
    struct provision_job *j = place_resize(m, env, why, cap, &err);
    if (!j)
        return err;

    j->least = guests + 1;
    j->force = force;
    j->confirmed = *confirmed;
    if (spec)
        j->spec = *spec;
    for (; spec && j->n < guests; j->n++)
        j->item[j->n].number = j->n + 1;
    return provision_job_begin(m, now, j, id, env, env_name, why, cap);
}

int provision_add_node(struct provision *m, vi_time now, const struct vi_id *id,
                       const struct vi_id *env, const char *env_name,
                       const struct provision_spec *spec, unsigned number, char *why, size_t cap)
{
    int err;
    struct provision_job *j = place_resize(m, env, why, cap, &err);
    if (!j)
        return err;

    j->least = PROVISION_GUESTS + 1; /* no guest is surplus */
    j->spec = *spec;
    j->item[j->n++].number = number;
    return provision_job_begin(m, now, j, id, env, env_name, why, cap);
}

bool provision_trim(vi_time now, struct provision_job *j)
{
    if (!count_surplus(j))
        return false;

    j->kind = PROVISION_REMOVE;
    provision_order_look(now, j);
    return true;
}
