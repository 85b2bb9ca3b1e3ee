/* Chooses an environment for each network interface of a guest that is restored. */
#include "peer/daemon/backup/internal.h"

#include <stdio.h>
#include <string.h>

#include "peer/base/text.h"
#include "peer/common/keeper/settings.h"

#define USUAL_SHARES 100
#define NEWS_MOST                                                                                  \
    (4 * VI_SEC) /* until an environment that another host has just created is known */
#define OPENS_WITHIN (20 * VI_SEC)
#define ADDRESS_WORD " violin.address="

static const struct env *living(const struct env *e)
{
    return e && !e->removed ? e : NULL;
}

/* An environment that was created anew has the name, but another id. */
static const struct env *own_env(const struct backup_job *j, unsigned card)
{
    const struct vi_id *id = &j->m.guest.vifs[card].environment;
    const struct env *adopted = envs_successor(j->d, id);
    const struct env *e = adopted ? adopted : living(envs_by_id(j->d, id));
    const char *name = j->m.network[card].name;
    if (e || !name[0])
        return e;

    e = living(envs_by_name(j->d, name));
    return envs_is_foreign(j->d, e) ? NULL : e; /* a namesake there is another network */
}

static void miss(struct backup_job *j, unsigned card, const char *wanted)
{
    const struct manifest_network *n = &j->m.network[card];
    const char *name = wanted[0] ? wanted : n->name;
    char options[80] = "";

    if (!wanted[0] && n->bridge[0])
        vi_text_add(options, sizeof options, " --bridge %s", n->bridge);
    if (!wanted[0] && n->shares && n->shares != USUAL_SHARES)
        vi_text_add(options, sizeof options, " --shares %u", n->shares);
    if (!wanted[0] && n->strict)
        vi_text_add(options, sizeof options, " --strict");

    if (name[0] && j->recovers)
        restore_obstacle(j, VI_ENOTFOUND,
                         "its network `%s` is unknown here: use `violin env allow %s %s` in that "
                         "one's home, or `violin env create %s` here",
                         name, name, j->d->me.cert.domain, name);
    else if (j->recovers)
        restore_obstacle(
            j, VI_ENOTFOUND,
            "its point doesn't name the environment of interface %u: use `violin guest "
            "restore %s@latest --env LIST`",
            card + 1, j->m.guest.name);
    else if (name[0])
        restore_obstacle(
            j, VI_ENOTFOUND,
            "there is no environment `%s`: use `violin env create %s%s`, or another with `--env`",
            name, name, options);
    else
        restore_obstacle(
            j, VI_ENOTFOUND,
            "the backup doesn't name the environment of network interface %u: give one for "
            "each interface, like `--env inside,outside`",
            card + 1);
}

/* Splits `--env`; "" is a card's own environment. One name stands for the guest's own environment.
 * But a new guest that leaves that takes all of its cards along. */
static bool read_wanted(struct backup_job *j, char *list, const char *wanted[HV_VIFS_MAX])
{
    const struct hv_description *g = &j->m.guest;
    unsigned cards = manifest_networks(&j->m), n = 0;

    while (list && n < cards)
        wanted[n++] = strsep(&list, ",");
    if (list || (n != 1 && n != cards)) {
        restore_obstacle(j, VI_EINVAL,
                         "`--env %s` doesn't fit its %u network interface(s): name one "
                         "environment, or one for each",
                         j->env, g->n_vifs);
        return false;
    }

    bool all = j->is_new && strcmp(wanted[0], j->m.environment) != 0;
    for (; n < cards; n++)
        wanted[n] =
            all || vi_id_equal(&g->vifs[n].environment, &g->vifs[0].environment) ? wanted[0] : "";
    return true;
}

static void drop_address(struct hv_description *g)
{
    char *word = strstr(g->cmdline, ADDRESS_WORD);
    if (!word)
        return;

    const char *rest = word + 1 + strcspn(word + 1, " ");
    memmove(word, rest, strlen(rest) + 1);
}

static void connect_cards(struct backup_job *j)
{
    struct manifest *m = &j->m;
    struct hv_description *g = &m->guest;
    const char *wanted[HV_VIFS_MAX];
    char list[sizeof j->env], why[ENVS_NAMED_WHY];

    if (!read_wanted(j, strcpy(list, j->env), wanted))
        return;
    for (unsigned i = 0; i < manifest_networks(m); i++) {
        const struct env *own = own_env(j, i);
        const struct env *e = wanted[i][0] ? living(envs_by_name(j->d, wanted[i])) : own;
        bool outside = i > 0 && !wanted[i][0] && vi_id_is_zero(&g->vifs[i].environment);

        j->shares_network |= j->is_new && e == own;
        if (envs_check_named(j->d, e, wanted[i], why, sizeof why)) {
            restore_obstacle(j, VI_ENOTFOUND, "%s", why);
        } else if (envs_is_foreign(j->d, e) && !wanted[i][0] && !j->recovers &&
                   !m->disks.replaces) {
            restore_obstacle(j, VI_EAUTH,
                             "its network belongs to the domain %s: join that with `--env %s@%s`, "
                             "or use `--name` for a trial copy",
                             e->def.home, e->def.name, e->def.home);
        } else if (e) {
            if (e != own)
                guest_note_vlans(g->options, "");
            g->vifs[i].environment = e->def.id;
            strcpy(m->network[i].name, e->def.name);
        } else if (!outside) {
            miss(j, i, wanted[i]);
        }
    }

    /* Its number would be another guest's in an environment of another name. */
    g->kept &= !strcmp(m->environment, m->network[0].name);
    strcpy(m->environment, m->network[0].name);
    if (j->shares_network)
        drop_address(g);
}

bool restore_plan_networks(struct backup_job *j, bool has_peers)
{
    const struct manifest before = j->m;

    connect_cards(j);
    if (j->err != VI_ENOTFOUND || !has_peers || daemon_now() - j->used_at > NEWS_MOST)
        return true;

    j->m = before;
    j->err = 0;
    j->why[0] = '\0';
    j->shares_network = false;
    return false;
}

static bool has_guests(const struct roster *r, const struct env *e)
{
    for (const struct roster_row *row = r->row; row < r->row + r->n_rows; row++)
        if (vi_id_equal(&row->is.env, &e->def.id))
            return true;
    return false;
}

/* An empty environment that an earlier copy has left is used again. NULL: there is none yet. */
static const struct env *trial_env(const struct backup_job *j, const struct roster *r,
                                   char name[ENV_NAME_MAX])
{
    for (unsigned n = 1;; n++) {
        snprintf(name, ENV_NAME_MAX, "trial-%.21s", j->m.guest.name);
        if (n > 1)
            vi_text_add(name, ENV_NAME_MAX, "-%u", n);
        for (char *plus; (plus = strchr(name, '+'));)
            *plus = '-';

        const struct env *e = living(envs_by_name(j->d, name));
        if (!e || envs_is_foreign(j->d, e))
            return NULL;
        if (!has_guests(r, e) && !e->def.bridge[0] && !envs_owner(e)[0])
            return e;
    }
}

bool restore_plan_trial(struct backup_job *j, const struct roster *r)
{
    char name[ENV_NAME_MAX], why[BACKUP_WHY];
    if (!j->is_new || j->env[0] || !j->m.guest.n_vifs)
        return true;

    (void)restore_judge_name(j, r); /* so that a slip leaves no environment behind */
    if (j->err)
        return true;

    const struct env *e = trial_env(j, r, name);
    if (!e && envs_create(j->d, name, USUAL_SHARES, false, why, sizeof why)) {
        restore_obstacle(j, VI_ESTATE,
                         "it can't get a network of its own, so name one with `--env`: %s", why);
        return true;
    }
    if ((!e || !e->open) && daemon_now() - j->used_at < OPENS_WITHIN)
        return false;

    snprintf(j->env, sizeof j->env, "%s", name);
    return true;
}
