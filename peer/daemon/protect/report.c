/* Says in words how this host's guests stand, and what this host does for those of others. */
#include "peer/daemon/protect/internal.h"

#include <stdio.h>
#include <string.h>

#include "peer/base/phrases.h"
#include "peer/base/text.h"
#include "peer/daemon/disks/verify/verify.h"

static void say_copy(struct daemon *d, const struct survive_view *v, char out[PROTECT_WHY])
{
    const char *host = net_member_name(d, &v->invited.host);
    struct standby_figures f;

    standby_figures(d, &v->invited.id, &f);
    if (f.state != STANDBY_BROKEN && f.sectors)
        snprintf(out, PROTECT_WHY, "its disks " PHRASE_DISKS_COPIED " to %s (%u %%)", host,
                 (unsigned)(100 * f.in_sync / f.sectors));
    else
        snprintf(out, PROTECT_WHY, "%s is getting ready to stand by%s%s", host,
                 v->why[0] ? ": " : "", v->why);
}

/* The names of the witnesses that don't answer. */
static const char *silent_ones(struct daemon *d, const struct survive_view *v, char *out,
                               size_t cap)
{
    out[0] = '\0';
    for (unsigned i = 0; i < v->entry->n_voters; i++)
        if (!(v->answering & 1U << i))
            vi_text_item(out, cap, ", ", "%s", net_member_name(d, &v->entry->voter[i].host));
    return out;
}

static void say_witnesses(struct daemon *d, const struct survive_view *v, const char *what,
                          const char *otherwise, char out[PROTECT_WHY])
{
    char silent[120];
    if (silent_ones(d, v, silent, sizeof silent)[0])
        snprintf(out, PROTECT_WHY, "%s: there is no answer from %s", what, silent);
    else
        snprintf(out, PROTECT_WHY, "%s", otherwise);
}

static void say_lack(struct daemon *d, const struct survive_view *v, char out[PROTECT_WHY])
{
    switch (v->lack) {
    case SURVIVE_LACKS_NOTHING: out[0] = '\0'; break;
    case SURVIVE_LACKS_WITNESSES:
        snprintf(out, PROTECT_WHY,
                 "it waits for three hosts that can be witnesses; a machine without Xen can be "
                 "one, with `hypervisor = \"none\"`");
        break;
    case SURVIVE_LACKS_TENURE:
        say_witnesses(d, v, "it may not run until most of its witnesses agree",
                      "it may not run until its witnesses have said whose it is", out);
        break;
    case SURVIVE_LACKS_ENTRY:
        say_witnesses(d, v, "this host keeps it until most of its witnesses are back",
                      "its witnesses have not recorded yet that it runs", out);
        break;
    case SURVIVE_LACKS_MIGRATES:
        snprintf(out, PROTECT_WHY, PHRASE_MIGRATES " and its disks have no standby copy meanwhile");
        break;
    case SURVIVE_LACKS_STANDBY:
        if (v->why[0] && !vi_id_is_zero(&v->invited.host))
            snprintf(out, PROTECT_WHY, "no host stands by for it; %s can't: %s",
                     net_member_name(d, &v->invited.host), v->why);
        else
            snprintf(out, PROTECT_WHY, "no other host with a hypervisor stands by for it");
        break;
    case SURVIVE_LACKS_WHOLE_COPY: say_copy(d, v, out); break;
    case SURVIVE_LACKS_ROOM:
        snprintf(out, PROTECT_WHY, "its standby %s could not start it: %s",
                 net_member_name(d, &v->invited.host), v->why);
        break;
    case SURVIVE_LACKS_QUORUM:
        if (v->ailing) {
            snprintf(out, PROTECT_WHY,
                     "its witness %s can't write to its `state-dir`: see `violin status` there",
                     net_member_name(d, &v->entry->voter[__builtin_ctz(v->ailing)].host));
            break;
        }
        say_witnesses(d, v, "too few of its witnesses would be left",
                      "Violin is being stopped on one of its witnesses", out);
        break;
    }
}

static void report_replica(struct daemon *d, const struct survive_view *v,
                           struct protect_report *out)
{
    const struct survive_entry *e = v->entry;
    const struct protected_guest *pg = protected_find(d, &e->guest);

    *out = (struct protect_report){.guest = e->guest,
                                   .env = pg ? pg->recipe.description.vifs[0].environment : e->env,
                                   .holds = v->lack == SURVIVE_LACKS_NOTHING && !v->resigned &&
                                            !v->unfenced,
                                   .off = v->off,
                                   .no_room = v->lack == SURVIVE_LACKS_ROOM,
                                   .lasting = daemon_now() - v->since,
                                   .wait = e->lease,
                                   .n_witnesses = e->n_voters,
                                   .answering = v->answering};
    snprintf(out->name, sizeof out->name, "%s", protected_name(d, &e->guest));
    const struct env *env = envs_by_id(d, &out->env);
    out->ends = env && !env_protects(&env->protection, &e->guest, out->name);

    for (unsigned i = 0; i < e->n_voters; i++)
        out->witness[i] = e->voter[i].host;

    for (unsigned i = 0; i < SURVIVE_STANDBYS; i++)
        if (!vi_id_is_zero(&e->standby[i].host))
            out->standby[out->n_standbys++] = e->standby[i].host;

    if (v->resigned)
        snprintf(out->missing, PROTECT_WHY, "this host leaves it to its standby%s",
                 standby_own_failed(d, &e->guest) ? ", because its disk here has failed"
                 : v->off                         ? ", because its disk here is missing"
                                                  : "");
    else if (v->role == SURVIVE_TAKING && v->lack != SURVIVE_LACKS_TENURE)
        snprintf(out->missing, PROTECT_WHY, "it is being started%s%s", v->why[0] ? ": " : "",
                 v->why);
    else if (v->unfenced && v->lack == SURVIVE_LACKS_NOTHING)
        snprintf(out->missing, PROTECT_WHY,
                 "its host can't arm a watchdog, so a failover needs your yes: see `violin status` "
                 "there");
    else
        say_lack(d, v, out->missing);
    if (out->holds && verify_guest_differs(d, &e->guest))
        snprintf(
            out->missing, PROTECT_WHY,
            "its standby copy differs, so a failover gives it other data: see `violin status`");
    else if (out->holds && verify_guest_is_doubtful(d, &e->guest))
        snprintf(out->missing, PROTECT_WHY,
                 "both copies of a disk come from one that may be wrong: see `violin status`");
    else if (out->holds && pg && !out->missing[0])
        protected_say_loss(pg, &e->standby[0], out->missing);
}

/* For a guest of which the core knows nothing yet. */
static void report_guest(struct daemon *d, const struct hv_guest *g, const struct env *e,
                         struct protect_report *out)
{
    const struct protected_guest *pg = protected_find(d, &g->uuid);
    const struct kept_guest *kept = keeper_find(d->keeper, &g->uuid);

    *out = (struct protect_report){
        .guest = g->uuid, .env = e->def.id, .lasting = pg ? daemon_now() - pg->began : 0};
    snprintf(out->name, sizeof out->name, "%s", g->name);

    if (!protect_impossible(d, g, e->protection.disks, out->missing))
        snprintf(out->missing, PROTECT_WHY, "%s",
                 d->protect->fence.orphans ? "this host has lost its state: see `violin status`"
                 : pg && pg->refused       ? pg->why
                 : kept && kept->watch.refusal[0] ? kept->watch.refusal
                 : host_is_moving(d, &g->uuid)    ? "its protection begins " PHRASE_AFTER_MIGRATION
                 : g->state != HV_RUNNING         ? "its protection begins when it runs"
                                                  : "its protection is just beginning");
}

/* Positions up to SURVIVE_REPLICAS are the core's; the others are places in the list of guests. */
bool protect_report_next(struct daemon *d, unsigned *pos, struct protect_report *out)
{
    struct survive_view v;

    while (*pos < SURVIVE_REPLICAS && survive_next(d->survive, pos, &v))
        if (protect_owns(&v)) {
            report_replica(d, &v, out);
            return true;
        }

    if (*pos < SURVIVE_REPLICAS)
        *pos = SURVIVE_REPLICAS;
    while (*pos - SURVIVE_REPLICAS < host_guests(d)->n) {
        const struct hv_guest *g = &host_guests(d)->guest[(*pos)++ - SURVIVE_REPLICAS];
        const struct env *e = protect_ordered(d, g);
        if (e && !(survive_find(d->survive, &g->uuid, &v) && protect_owns(&v))) {
            report_guest(d, g, e, out);
            return true;
        }
    }
    return false;
}

/* A witness that was away may have missed that a register ended, or got other witnesses. That is
 * likely only if the owner has been alive for long without renewing. A dead owner needs it. */
static bool is_abandoned(const struct daemon *d, const struct survive_entry *e, vi_time lease_until)
{
    vi_time long_ago = daemon_now() - VI_HOUR;
    struct gossip_member owner;
    return e->state != SURVIVE_KEPT && lease_until < long_ago &&
           gossip_member_find(d->gossip, &e->owner.host, &owner) && owner.state == GOSSIP_ALIVE &&
           owner.since < long_ago;
}

void protect_host(const struct daemon *d, struct protect_host *out)
{
    const struct survive_entry *e;
    struct survive_view v;
    vi_time lease_until;
    unsigned pos = 0;

    *out = (struct protect_host){.watchdog = d->protect->fence.watchdog};
    out->wait = survive_lease((vi_time)d->cfg.protect_tenure * VI_SEC, out->watchdog);
    while ((e = survive_witnessed(d->survive, &pos, &lease_until)))
        out->witnesses += !is_abandoned(d, e, lease_until);
    for (pos = 0; survive_next(d->survive, &pos, &v);)
        out->stands_by += v.role == SURVIVE_STANDBY;
}

const char *protect_needs_host(const struct daemon *d)
{
    struct protect_host h;
    struct survive_view v;
    unsigned pos = 0;

    protect_host(d, &h);
    return h.stands_by                          ? "it stands by for protected guests"
           : h.witnesses                        ? "it is a witness of protected guests"
           : survive_next(d->survive, &pos, &v) ? "it has protected guests"
                                                : NULL;
}

const char *protect_relieved_next(const struct daemon *d, unsigned *pos)
{
    struct survive_view v;

    while (survive_next(d->survive, pos, &v))
        if (survive_is_relieved(d->survive, daemon_now(), &v.entry->guest))
            return protected_name(d, &v.entry->guest);
    return NULL;
}
