/* Makes this host ready to start another host's guest, and says how far it is.
 *
 * The steps: fetch the recipe, have the hypervisor check it and fetch the images, make room for the
 * disks. Memory is kept only from the policy: the host says at any time whether it has enough for
 * all guests of that owner for which it stands by. */
#include "peer/daemon/protect/internal.h"

#include <stdio.h>
#include <string.h>

#include "peer/base/fail.h"
#include "peer/base/text.h"
#include "peer/daemon/disks/verify/verify.h"
#include "peer/daemon/envs/tenants.h"

static enum survive_fitness say(char why[SURVIVE_WHY], enum survive_fitness is, const char *text)
{
    snprintf(why, SURVIVE_WHY, "%.*s", SURVIVE_WHY - 1, text);
    return is;
}

/* ---- the steps ---- */

static bool images_come(struct protected_guest *pg, char why[SURVIVE_WHY])
{
    uint8_t of[IMAGE_OF_GUEST][IMAGE_HASH];
    bool coming = false;

    images_needed(pg->d, &pg->recipe.description, &pg->owner, why, SURVIVE_WHY);
    for (unsigned n = image_of_description(&pg->recipe.description, of); n--;)
        coming |= image_is_coming(pg->d, of[n]);
    return coming;
}

static void on_checked(void *arg, int err, const char *detail)
{
    struct protected_guest *pg = arg;
    char why[SURVIVE_WHY];

    snprintf(why, sizeof why, "%s", detail);
    if (envs_check_exposure(pg->d, &pg->recipe.description, EXPOSES_LAN, why, sizeof why))
        err = VI_EAUTH;
    pg->step_due = 0;
    pg->checked = !err;
    if (!err) {
        pg->proved_at = daemon_now();
        images_fetch_for_fallback(pg->d, &pg->recipe.description, &pg->owner);
    }

    if (err == VI_ENOTFOUND && images_come(pg, why))
        protected_step_ended(pg, VI_EAGAIN, "it fetches the guest's images");
    else
        protected_step_ended(pg, err, why);
}

void protected_check(struct protected_guest *pg, struct hv_description *desc)
{
    struct hypervisor *h = host_hypervisor(pg->d);

    hv_options_drop(desc->options, RECIPE_LOCK);
    if (pg->recipe.n_disks)
        hv_description_drop_movable(desc);
    pg->busy = h->ops->can_create(h, desc, on_checked, pg) == 0;
    pg->step_due = pg->busy ? daemon_now() + PROTECT_STEP_MOST : 0;
}

static void check(struct protected_guest *pg)
{
    struct hv_description desc = pg->recipe.description;
    if (protected_has_shared_disks(pg))
        protected_prove(pg);
    else
        protected_check(pg, &desc);
}

static bool may_step(const struct protected_guest *pg)
{
    return !pg->busy && !pg->working && daemon_now() >= pg->again;
}

static enum survive_fitness under_way(const struct protected_guest *pg, char why[SURVIVE_WHY],
                                      const char *doing)
{
    return say(why, pg->refused ? SURVIVE_UNFIT : SURVIVE_GETTING_READY,
               pg->why[0] ? pg->why : doing);
}

/* The standby copy would be built on it. */
static bool has_differing_copy(const struct daemon *d, const struct standby_disks *disks)
{
    for (unsigned i = 0; i < disks->n; i++)
        if (verify_differs(d, &disks->disk[i].id))
            return true;
    return false;
}

/* A copy is made only by the process that has named it. One that is missing after a restart may be
 * listed as whole by now, and must not be made again under its name. */
static enum survive_fitness has_disks(struct protected_guest *pg, bool listed,
                                      char why[SURVIVE_WHY])
{
    struct standby_disks disks = protected_disks(pg);

    if (!listed && !pg->inherited) {
        if (has_differing_copy(pg->d, &disks))
            return say(why, SURVIVE_GETTING_READY, PROTECT_SETS_ASIDE);
        if (!pg->prepared && may_step(pg) && !protected_shares_disk(pg))
            protected_prepare(pg);
        if (!pg->prepared || !standby_has(pg->d, &disks, &pg->copy))
            return under_way(pg, why, "it makes room for the disks");
    }
    if (!host_disks(pg->d)->known)
        return say(why, SURVIVE_GETTING_READY, "it doesn't know its disks yet");

    return standby_has(pg->d, &disks, &pg->copy)
               ? SURVIVE_FIT
               : say(why, SURVIVE_UNFIT, "its copy of the disks is gone");
}

/* Once the owner is gone, no proof can be had, and the latest one must do. A guest that migrates
 * here would fail the check for being here. */
static bool sees_shared_disks(struct protected_guest *pg, const struct survive_view *v)
{
    if (!protected_proof_is_due(pg) || v->orphaned || v->claiming ||
        host_is_moving(pg->d, &pg->guest) || host_guest(pg->d, &pg->guest))
        return true;
    if (may_step(pg))
        check(pg);
    return !pg->refused;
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
        const struct protected_guest *pg =
            is_being_taken(d, &v) ? protected_find(d, &v.entry->guest) : NULL;
        kb += pg ? pg->recipe.kb : 0;
    }
    return kb;
}

unsigned protect_failovers(const struct daemon *d, struct policy_failover out[POLICY_GUESTS])
{
    struct survive_view v;
    unsigned pos = 0, n = 0;

    while (n < POLICY_GUESTS && survive_next(d->survive, &pos, &v)) {
        const struct vi_id *guest = &v.entry->guest;
        bool stands_by = v.role == SURVIVE_STANDBY && !vi_id_is_zero(&v.copy) && !v.off;
        if (!stands_by || v.claiming || handover_brings(d->handovers, guest))
            continue;

        const struct protected_guest *pg = protected_find(d, guest);
        if (pg && pg->hash)
            out[n++] = (struct policy_failover){.host = v.entry->owner.host, .kb = pg->recipe.kb};
    }
    return n;
}

/* Memory for the guests of the same owner that would be started here before this one. Those that
 * are being taken have theirs promised already. */
static uint64_t needed_before(const struct protected_guest *pg, bool orphaned)
{
    const struct protected_guest *o;
    uint64_t kb = 0;

    LIST_FOREACH (o, &pg->d->protect->guests, link) {
        struct survive_view v;
        if (!o->fits || !vi_id_equal(&o->owner, &pg->owner) ||
            (o->order != pg->order ? o->order > pg->order
                                   : vi_id_compare(&o->guest, &pg->guest) >= 0))
            continue;
        if (!orphaned || (survive_find(pg->d->survive, &o->guest, &v) && v.orphaned))
            kb += o->recipe.kb;
    }
    return kb;
}

/* The guest has no other standby, and had better run on a drained host than nowhere. */
static bool overrides_drain(const struct protected_guest *pg)
{
    return pg->recipe.n_disks && pg->d->protect->drained && !pg->d->protect->leaving;
}

/* A guest that gets too little CPU time is better than one that doesn't run. */
static bool has_room(const struct protected_guest *pg, const struct survive_view *v,
                     char why[SURVIVE_WHY])
{
    struct policy_needs needs = {.kb = pg->recipe.kb, .crowds = true};
    uint64_t before = v->awaited ? 0 : needed_before(pg, v->orphaned), promised;
    double pct;
    int err;

    (void)host_promised(pg->d, HOST_BY_ANY, &promised, &pct);
    err = (overrides_drain(pg) ? policy_has_room : policy_can_take)(
        pg->d->policy, &needs, promised + before, pct, 0, why, SURVIVE_WHY);
    if (err == VI_EFULL && before)
        vi_text_add(why, SURVIVE_WHY, " beside other guests of its host");

    /* The policy's figure is some seconds old, and may not show guests that were just started. */
    if (!err && host_machine(pg->d)->free_kb + policy_reclaimable_kb(pg->d->policy) < needs.kb)
        return vi_fail(false, why, SURVIVE_WHY, "it needs more memory than is free");
    return !err;
}

/* An operator's `--force` must last until the guest is offered. */
static bool is_forced(const struct protected_guest *pg, const struct survive_view *v)
{
    return v->awaited && places_rules_forced(pg->d, &pg->owner, &pg->guest) &&
           !places_rules_ordered(pg->d, &pg->owner, pg->guest.b, VI_ID_SIZE);
}

/* ---- the core's question ---- */

static bool owner_is_gone(const struct survive_view *v)
{
    return v->orphaned || v->claiming || v->waits;
}

static enum survive_fitness as_standby(struct protected_guest *pg, const struct survive_view *v,
                                       char why[SURVIVE_WHY])
{
    struct daemon *d = pg->d;
    const struct env *e = envs_by_id(d, &v->entry->env);
    bool listed = survive_lists(v->entry, &d->me.id, &v->copy);
    bool forced = is_forced(pg, v);
    char rule[POLICY_RULE_TEXT];
    enum survive_fitness is;

    if (!e || !e->open)
        return say(why, SURVIVE_GETTING_READY, "the environment isn't ready there");

    bool rechecks = pg->amended && !owner_is_gone(v) && !host_is_moving(d, &pg->guest) &&
                    !host_guest(d, &pg->guest);
    if ((!listed || rechecks) && !pg->checked) {
        if (may_step(pg) && !host_is_moving(d, &pg->guest))
            check(pg);
        return under_way(pg, why, "it checks whether it could start the guest");
    }
    if (!sees_shared_disks(pg, v))
        return say(why, SURVIVE_UNFIT, pg->why);

    is = pg->recipe.n_disks ? has_disks(pg, listed, why) : SURVIVE_FIT;
    if (is != SURVIVE_FIT || v->claiming)
        return is;
    if (host_state_is_full(d) && !v->orphaned && !v->waits)
        return say(why, SURVIVE_CROWDED, "it can't write to its `state-dir`");
    if (!forced && places_rules_against(d, e, &pg->guest, &d->me.id, rule))
        return say(why, SURVIVE_CROWDED, rule);

    /* What a migration of the guest has taken here is given back before the guest is started. */
    return handover_brings(d->handovers, &pg->guest) || has_room(pg, v, why) ? SURVIVE_FIT
                                                                             : SURVIVE_CROWDED;
}

enum survive_fitness protect_fitness(void *arg, const struct survive_view *v, char why[SURVIVE_WHY])
{
    struct daemon *d = arg;
    struct protected_guest *pg = protected_get(d, &v->entry->guest);
    enum survive_fitness is;

    if (!pg || !host_hypervisor_there(d) || !host_machine(d)->total_kb)
        return say(why, SURVIVE_UNFIT, "it has no hypervisor that answers");

    pg->owner = v->entry->owner.host;
    pg->order = v->entry->order;
    pg->fits = pg->ends = false;
    if (v->awaited) /* only the answer to an invitation knows it */
        pg->awaited = v->copy;
    if (pg->step_due && daemon_now() > pg->step_due)
        return say(why, SURVIVE_UNFIT, "its root process doesn't answer");

    if (!vi_id_equal(&pg->copy, &v->copy)) {
        if (pg->busy)
            return say(why, SURVIVE_GETTING_READY, "it is busy with an earlier copy");
        pg->copy = v->copy;
        pg->checked = pg->prepared = pg->inherited = pg->amended = false;
        pg->proved_at = 0;
        protected_step_ended(pg, 0, "");
    }

    /* The owner has died during a change, which no command has confirmed. A copy stays listed only
     * through changes that leave its disks alone, so the former recipe is good enough. */
    bool listed = survive_lists(v->entry, &d->me.id, &v->copy);
    bool makes_do = listed && pg->hash && owner_is_gone(v);

    if (pg->hash != v->entry->recipe && !makes_do) {
        pg->amended = listed;
        pg->checked = false;
        if (may_step(pg))
            protected_fetch(pg, &pg->owner, v->entry->recipe);
        return under_way(pg, why, "it fetches the guest's description");
    }
    /* A target gets all else by the migration. A standby's check would wait for that to end. */
    if (v->as_target || vi_id_is_zero(&v->copy))
        return SURVIVE_FIT;

    is = as_standby(pg, v, why);
    pg->fits = is == SURVIVE_FIT;
    return is;
}
