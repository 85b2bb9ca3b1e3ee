/* `violin guest rename`. The domain is renamed first, since its record follows it after a crash.
 *
 * Rules, snapshots, disks and protection know a guest by its UUID. A grant knows it by its name, so
 * that has both names until the rename is over. A choice of protected guests has both. */
#include "peer/daemon/edits/internal.h"

#include <string.h>

#include "peer/daemon/apart/apart.h"
#include "peer/daemon/federation/visitors.h"

#define LIST_MOST (10 * VI_SEC)

static struct env *environment_of(const struct draft *t)
{
    return envs_by_id(t->d, &t->was.vifs[0].environment);
}

/* ---- the grant ---- */

static bool is_granted(const struct draft *t, const char *name)
{
    return envs_if_granted(visitor_or_own_env(t->d, &t->was.uuid), name) != NULL;
}

static bool extend_grant(struct draft *t)
{
    const char *name = t->next.is.name;
    struct env *e = environment_of(t);
    char why[OBJECTION_TEXT] = "it names too many guests";

    if (is_granted(t, t->was.name) == is_granted(t, name))
        return true;
    if (envs_check_newcomer(e, name, why, sizeof why))
        return draft_refuse(t, VI_EAUTH, 0, "%s", why);

    struct env_grant grant = e->grant;
    t->extends_grant =
        grant_name_guest(&grant.guests, name) && !envs_set_grant(t->d, e, &grant, why, sizeof why);
    return t->extends_grant ||
           draft_refuse(t, VI_EAUTH, 0,
                        "%s would lose %s, because %s can't add the new name to the grant (%s). "
                        "First add it with `violin env grant %s --include`",
                        envs_owner(e), t->was.name, t->d->me.name, why, e->def.name);
}

/* A later guest of that name must not become the owner's. */
static void drop_from_grant(struct draft *t, const char *name)
{
    struct env *e = environment_of(t);
    struct grant_guests one = {0};
    char why[OBJECTION_TEXT];
    if (!is_granted(t, name))
        return;

    struct env_grant grant = e->grant;
    (void)grant_name_guest(&one, name);
    grant.guests.n = 0;
    for (unsigned i = 0; i < e->grant.guests.n; i++)
        if (memcmp(e->grant.guests.named[i], one.named[0], GRANT_NAME_TAG) != 0)
            memcpy(grant.guests.named[grant.guests.n++], e->grant.guests.named[i], GRANT_NAME_TAG);

    if (grant.guests.n < e->grant.guests.n && envs_set_grant(t->d, e, &grant, why, sizeof why))
        objections_warn(&t->found, "the grant of %s still covers the name `%s`: %s", e->def.name,
                        name, why);
}

/* ---- the choice of protected guests ---- */

static bool follow_in_choice(struct draft *t)
{
    struct env *e = environment_of(t);
    char why[OBJECTION_TEXT];

    if (!e)
        return true;

    const struct guest_choice *chosen = &e->protection.chosen;
    if (e->protection.on && chosen->kind == CHOICE_WITHOUT &&
        choice_covers(chosen, &t->was.uuid, t->was.name) &&
        !choice_covers(chosen, &t->was.uuid, t->next.is.name))
        return draft_refuse(t, VI_ESTATE, 0,
                            "%s would lose its protection, since that of %s leaves out the name "
                            "`%s`. First repeat `violin env protect` without that name",
                            t->was.name, e->def.name, t->next.is.name);

    if (!envs_rename_chosen(t->d, e, &t->was.uuid, t->was.name, t->next.is.name, why, sizeof why))
        return true;
    if (choice_find(&e->protection.chosen, &t->was.uuid, NULL) < 0)
        return draft_refuse(t, VI_EAUTH, 0,
                            "the protection of %s knows %s only by its name, and %s can't change "
                            "that (%s). First repeat `violin env protect` with its guests",
                            e->def.name, t->was.name, t->d->me.name, why);

    objections_warn(&t->found,
                    "the protection of %s would take a new guest `%s` for this one: repeat `violin "
                    "env protect` with the new name",
                    e->def.name, t->was.name);
    return true;
}

/* ---- the steps, from the last to the first ---- */

static void answer(void *arg, enum guest_spread how)
{
    struct draft *t = arg;

    if (how != SPREAD_DONE)
        objections_warn(&t->found, GUEST_UNCONFIRMED);
    put_text(draft_answer(t), "former_name", t->was.name);
    draft_end(t);
}

/* The next command finds the guest by the list. */
void edits_turn(struct daemon *d, vi_time now)
{
    edits_rules_turn(d, now);

    for (struct draft *t = LIST_FIRST(&d->edits->drafts), *next; t; t = next) {
        const struct hv_guest *domain = host_guest(d, &t->was.uuid);
        bool is_shown = !domain || !strcmp(domain->name, t->next.is.name);

        next = LIST_NEXT(t, link);
        if (!t->awaits_list_until || (!is_shown && now < t->awaits_list_until))
            continue;

        t->awaits_list_until = 0;
        t->claims = false;
        drop_from_grant(t, t->was.name);
        t->wait = (struct guest_wait){.guest = t->was.uuid, .done = answer, .arg = t};
        guests_await_standby(d, &t->wait);
    }
}

static void store(struct draft *t)
{
    const char *name = t->next.is.name;

    if (!guests_change(t->d, t->call, &t->was.uuid,
                       &(struct guest_change){GUEST_RENAME, .name = name})) {
        draft_free(t);
        return;
    }

    daemon_record(t->d, EVENT_OF_GUEST, t->was.name, "%s is renamed to %s", t->was.name, name);
    daemon_record(t->d, EVENT_OF_GUEST, name, "%s was called %s until now", name, t->was.name);
    t->awaits_list_until = daemon_now() + LIST_MOST;
}

static void on_renamed(void *arg, int err, const char *detail)
{
    struct draft *t = arg;
    bool may_have_happened = err == VI_ECANCELED || err == VI_EIO || err == VI_ETIMEDOUT;

    if (!err) {
        (void)host_guests_changed(t->d);
        host_look_again(t->d);
        store(t);
        return;
    }

    if (may_have_happened) {
        draft_refuse(t, err, 0,
                     "%s may be renamed, but how it ended isn't known: see `violin guests`",
                     t->was.name);
        return;
    }

    if (t->extends_grant)
        drop_from_grant(t, t->next.is.name);
    draft_refuse(t, err == VI_ENOTFOUND ? VI_EAGAIN : err, 0, "%s isn't renamed: %s", t->was.name,
                 detail[0] ? detail : vi_strerror(err));
}

/* xendomains must go on leaving out the guest's file, which has its first name. There may be
 * one even if Violin has never found it. */
static bool note_name_of_file(struct draft *t, struct hv_description *present)
{
    if (keeper_kept(t->d->keeper, &present->uuid, ORIGIN_MADE))
        return true;

    guest_note_first_name(present->options, present->name);
    if (guests_change(t->d, t->call, &present->uuid,
                      &(struct guest_change){GUEST_DESCRIBE, .description = present}))
        return true;

    draft_free(t);
    return false;
}

static void on_unique(struct draft *t)
{
    struct hypervisor *h = host_hypervisor(t->d);
    struct hv_description present;
    struct meant m;
    if (!draft_find_again(t, JOB_RENAME, &m, &present) || !note_name_of_file(t, &present) ||
        !follow_in_choice(t) || !extend_grant(t))
        return;

    if (!m.listed)
        store(t);
    else if (!h->ops->rename ||
             h->ops->rename(h, m.listed->domid, &m.listed->uuid, t->next.is.name, on_renamed, t))
        on_renamed(t, VI_EREFUSED, "this host's hypervisor can't be reached");
}

/* The original of a guest of `xl` may have another UUID, and is then found by this one's name. */
static bool finds_original_by_name(const struct draft *t)
{
    return !keeper_kept(t->d->keeper, &t->was.uuid, ORIGIN_MADE) &&
           apart_is_unsettled(t->d, &t->was.vifs[0].environment, &t->was.uuid);
}

void edits_do_rename(struct daemon *d, struct rpc_call *call)
{
    const char *name = rpc_text(call, "to");
    char first[HV_NAME_MAX] = "";
    struct hv_description was;
    struct draft *t;
    struct meant m;

    if (!(hv_name_ok(name) || rpc_refuse(call, VI_EINVAL, CFG_NO_NAME, name)) ||
        !edits_find(d, call, JOB_RENAME, &m, &was) || !(t = draft_new(d, call)))
        return;

    t->was = t->next.is = was;
    strcpy(t->next.is.name, name);
    (void)guest_first_name(was.options, first);

    const struct env *reserver = edits_reserver_of(d, environment_of(t), name);
    if (!strcmp(name, m.name))
        answer(t, SPREAD_DONE);
    else if (finds_original_by_name(t))
        draft_refuse(t, VI_ESTATE, 0, EDITS_UNSETTLED, was.name, "name");
    else if (visitor_env(d, &was.uuid) && !apart_withholds(d, &was.uuid))
        draft_refuse(t, VI_EAUTH, 0,
                     "%s is a visitor, and only its home can rename it, once it is back", m.typed);
    else if (reserver && strcmp(name, first) != 0)
        draft_refuse(t, VI_EEXIST, 0, EDITS_NAME_OF_NODE, name, reserver->def.name);
    else
        draft_check_unique(t, on_unique);
}
