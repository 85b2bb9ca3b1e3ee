/* Makes this host ready to start another host's guest, and says how far it is.
 *
 * The steps: fetch the recipe, have the hypervisor check it and fetch the images, make room for the
 * disks. Memory isn't reserved: the host says at any time whether it has enough for all guests of
 * that owner for which it stands by. */
#include "peer/protect/internal.h"

#include <stdio.h>
#include <string.h>

#include "peer/base/text.h"

/* If the agent needs longer for a step, another host should stand by. */
#define STEP_MOST (30 * VI_SEC)

static enum survive_fitness say(char why[SURVIVE_WHY], enum survive_fitness is, const char *text)
{
    snprintf(why, SURVIVE_WHY, "%.*s", SURVIVE_WHY - 1, text);
    return is;
}

/* ---- the steps ---- */

static bool images_come(struct ward *w, char why[SURVIVE_WHY])
{
    uint8_t of[IMAGE_OF_GUEST][IMAGE_HASH];
    bool coming = false;
    images_needed(w->d, &w->recipe.description, &w->owner, why, SURVIVE_WHY);
    for (unsigned n = image_of_description(&w->recipe.description, of); n--;)
        coming |= image_is_coming(w->d, of[n]);
    return coming;
}

static void on_checked(void *arg, int err, const char *detail)
{
    struct ward *w = arg;
    char why[SURVIVE_WHY];
    snprintf(why, sizeof why, "%s", detail);
    w->step_due = 0;
    w->checked = !err;
    if (!err)
        w->proved_at = daemon_now();
    if (err == VI_ENOTFOUND && images_come(w, why))
        ward_step_ended(w, VI_EAGAIN, "it fetches the guest's images");
    else
        ward_step_ended(w, err, why);
}

/* The hypervisor accepts only true copies of writable disks, so the question leaves them out. The
 * options of disks go, too, because they name their disks by number. */
static void leave_out_disks(struct hv_description *desc)
{
    unsigned kept = 0;
    for (unsigned i = 0; i < desc->n_disks; i++)
        if (desc->disks[i].kind != HV_DISK_MOVABLE)
            desc->disks[kept++] = desc->disks[i];
    desc->n_disks = kept;
    for (char *line = desc->options, *end; (end = strchr(line, '\n'));)
        if (!strncmp(line + (*line == '~'), "disk", 4))
            memmove(line, end + 1, strlen(end));
        else
            line = end + 1;
}

void ward_check(struct ward *w, struct hv_description *desc)
{
    struct hypervisor *h = host_hypervisor(w->d);
    if (w->recipe.n_disks)
        leave_out_disks(desc);
    w->busy = h->ops->can_create(h, desc, on_checked, w) == 0;
    w->step_due = w->busy ? daemon_now() + STEP_MOST : 0;
}

static void check(struct ward *w)
{
    struct hv_description desc = w->recipe.description;
    if (ward_has_shared_disks(w))
        ward_prove(w);
    else
        ward_check(w, &desc);
}

static void on_prepared(void *arg, int err, const char *detail)
{
    struct ward *w = arg;
    w->step_due = 0;
    w->prepared = !err;
    host_disks_changed(w->d);
    ward_step_ended(w, err, detail);
}

static void prepare(struct ward *w)
{
    struct standby_disks disks = ward_disks(w);
    w->step_due = daemon_now() + STEP_MOST;
    w->busy = true;
    standby_prepare(w->d, &disks, &w->copy, &w->owner, on_prepared, w);
}

static bool may_step(const struct ward *w)
{
    return !w->busy && !w->working && daemon_now() >= w->again;
}

static enum survive_fitness under_way(const struct ward *w, char why[SURVIVE_WHY],
                                      const char *doing)
{
    return say(why, w->refused ? SURVIVE_UNFIT : SURVIVE_GETTING_READY, w->why[0] ? w->why : doing);
}

/* A copy is made only by the process that has named it. One that is missing after a restart may be
 * listed as whole by now, and must not be made again under its name. */
static enum survive_fitness has_disks(struct ward *w, bool listed, char why[SURVIVE_WHY])
{
    struct standby_disks disks = ward_disks(w);
    if (!listed && !w->inherited) {
        if (!w->prepared && may_step(w) && !ward_shares_disk(w))
            prepare(w);
        if (!w->prepared || !standby_has(w->d, &disks, &w->copy))
            return under_way(w, why, "it makes room for the disks");
    }
    if (!host_disks(w->d)->known)
        return say(why, SURVIVE_GETTING_READY, "it doesn't know its disks yet");
    return standby_has(w->d, &disks, &w->copy)
               ? SURVIVE_FIT
               : say(why, SURVIVE_UNFIT, "its copy of the disks is gone");
}

/* Once the owner is gone, no proof can be had, and the latest one must do. A guest that migrates
 * here would fail the check for being here. */
static bool sees_shared_disks(struct ward *w, const struct survive_view *v)
{
    if (!ward_proof_is_due(w) || v->orphaned || v->claiming || host_is_moving(w->d, &w->guest) ||
        host_guest(w->d, &w->guest))
        return true;
    if (may_step(w))
        check(w);
    return !w->refused;
}

/* ---- room ---- */

static bool is_being_taken(const struct daemon *d, const struct survive_view *v)
{
    return (v->claiming || v->role == SURVIVE_TAKING) && !host_guest(d, &v->entry->guest);
}

uint64_t protect_promised_kb(const struct daemon *d)
{
    struct survive_view v;
    unsigned pos = 0;
    uint64_t kb = 0;
    while (survive_next(d->survive, &pos, &v)) {
        const struct ward *w = is_being_taken(d, &v) ? ward_find(d, &v.entry->guest) : NULL;
        kb += w ? w->recipe.kb : 0;
    }
    return kb;
}

/* Memory for the guests of the same owner that would be started here before this one. Those that
 * are being taken have theirs promised already. */
static uint64_t needed_before(const struct ward *w, bool orphaned)
{
    const struct ward *o;
    uint64_t kb = 0;
    LIST_FOREACH (o, &w->d->protect->wards, link) {
        struct survive_view v;
        if (!o->fits || !vi_id_equal(&o->owner, &w->owner) ||
            (o->order != w->order ? o->order > w->order : vi_id_compare(&o->guest, &w->guest) >= 0))
            continue;
        if (!orphaned || (survive_find(w->d->survive, &o->guest, &v) && v.orphaned))
            kb += o->recipe.kb;
    }
    return kb;
}

/* A guest that gets too little CPU time is better than one that doesn't run. */
static bool has_room(const struct ward *w, const struct survive_view *v, char why[SURVIVE_WHY])
{
    struct policy_needs needs = {.kb = w->recipe.kb, .crowds = true};
    uint64_t before = needed_before(w, v->orphaned), promised;
    double pct;
    int err;
    (void)host_promised(w->d, HOST_BY_ANY, &promised, &pct);
    err = policy_can_take(w->d->policy, &needs, promised + before, pct, 0, why, SURVIVE_WHY);
    if (err == VI_EFULL && before)
        vi_text_add(why, SURVIVE_WHY, " beside other guests of its host");
    /* The policy's figure is some seconds old, and may not show guests that were just started. */
    if (!err && host_machine(w->d)->free_kb < needs.kb) {
        snprintf(why, SURVIVE_WHY, "it needs more memory than is free");
        return false;
    }
    return !err;
}

/* ---- the core's question ---- */

static enum survive_fitness as_standby(struct ward *w, const struct survive_view *v,
                                       char why[SURVIVE_WHY])
{
    struct daemon *d = w->d;
    const struct env *e = envs_by_id(d, &v->entry->env);
    bool listed = survive_lists(v->entry, &d->me.id, &v->copy);
    char rule[POLICY_RULE_TEXT];
    enum survive_fitness is;
    if (!e || !e->open)
        return say(why, SURVIVE_GETTING_READY, "the environment isn't ready there");
    if (!listed && !w->checked) {
        if (may_step(w) && !host_is_moving(d, &w->guest))
            check(w);
        return under_way(w, why, "it checks whether it could start the guest");
    }
    if (!sees_shared_disks(w, v))
        return say(why, SURVIVE_UNFIT, w->why);
    is = w->recipe.n_disks ? has_disks(w, listed, why) : SURVIVE_FIT;
    if (is != SURVIVE_FIT || v->claiming)
        return is;
    if (host_state_is_full(d) && !v->orphaned && !v->waits)
        return say(why, SURVIVE_CROWDED, "it can't write to its `state-dir`");
    if (places_rules_against(d, e, &w->guest, &d->me.id, rule))
        return say(why, SURVIVE_CROWDED, rule);
    /* What a migration of the guest has taken here is given back before the guest is started. */
    return handover_brings(d->handovers, &w->guest) || has_room(w, v, why) ? SURVIVE_FIT
                                                                           : SURVIVE_CROWDED;
}

enum survive_fitness protect_fitness(void *arg, const struct survive_view *v, char why[SURVIVE_WHY])
{
    struct daemon *d = arg;
    struct ward *w = ward_get(d, &v->entry->guest);
    enum survive_fitness is;
    if (!w || !host_hypervisor_there(d) || !host_machine(d)->total_kb)
        return say(why, SURVIVE_UNFIT, "it has no hypervisor that answers");
    w->owner = v->entry->owner.host;
    w->order = v->entry->order;
    w->fits = w->ends = false;
    if (w->step_due && daemon_now() > w->step_due)
        return say(why, SURVIVE_UNFIT, "its agent doesn't answer");
    if (!vi_id_equal(&w->copy, &v->copy)) {
        if (w->busy)
            return say(why, SURVIVE_GETTING_READY, "it is busy with an earlier copy");
        w->copy = v->copy;
        w->checked = w->prepared = w->inherited = false;
        w->proved_at = 0;
        ward_step_ended(w, 0, "");
    }
    if (w->hash != v->entry->recipe) {
        if (may_step(w))
            ward_fetch(w, &w->owner, v->entry->recipe);
        return under_way(w, why, "it fetches the guest's description");
    }
    if (vi_id_is_zero(&v->copy)) /* an heir gets all else by the migration */
        return SURVIVE_FIT;
    is = as_standby(w, v, why);
    w->fits = is == SURVIVE_FIT;
    return is;
}
