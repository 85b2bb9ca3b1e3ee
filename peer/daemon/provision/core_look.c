/* The first phase of a job that lists, starts, stops or removes guests (core_order.c).
 *
 * A survey finds the nodes, and then their hosts describe them. If one has migrated in between,
 * both are repeated. If a host that may have nodes doesn't answer, a REMOVE and a LOOK end at once.
 * Other jobs do what they can, and fail then. */
#include "peer/daemon/provision/core_internal.h"

#include <stdio.h>
#include <string.h>

#include "peer/base/fail.h"
#include "peer/base/text.h"

#define UNMADE_MOST (2 * VI_MIN) /* for a guest that Violin hasn't made to end */

/* Forgets what the hosts have said. */
static void look_again(vi_time now, struct provision_job *j)
{
    memset(j->item, 0, sizeof j->item);
    memset(j->host, 0, sizeof j->host);
    memset(j->census.taken, 0, sizeof j->census.taken);
    j->n = j->n_hosts = 0;
    j->search = (struct provision_search_state){.again = j->search.again};
    j->since = now;
}

void provision_order_look(vi_time now, struct provision_job *j)
{
    look_again(now, j);
    j->search.again = j->began = now;
    j->phase = JOB_LOOKING;
    j->is_own_fault = false;
}

static struct provision_item *item_of(struct provision_job *j, const struct vi_id *uuid)
{
    for (unsigned i = 0; i < j->n; i++)
        if (vi_id_equal(&j->item[i].uuid, uuid))
            return &j->item[i];
    return NULL;
}

static void plan_start(struct provision_job *j, struct provision_item *t,
                       const struct provision_listed *l)
{
    vi_time waited = j->turn.tries ? j->began - j->turn.since : 0;

    j->start.was_stopped |=
        !j->turn.has_overlapped && l->stopped_ms && l->stopped_ms * VI_MSEC < waited;
    t->start = l->start;
    t->vcpus = l->traits.vcpus;
    t->mib = l->traits.mib;
    t->may_leave = l->may_leave;
    t->disk_mib = l->disk_mib;
    if (t->state == GUEST_RUNNING) {
        t->start.delay_s = 0;
    } else if (l->start.autostart == AUTOSTART_NO && !provision_has_list(&j->nodes)) {
        t->done = true;
        provision_say(t->why, "its autostart is off: `violin guest start` starts it");
    }
}

/* The nodes of a start join those that run. */
static void note_if_it_runs(struct provision_job *j, const struct vi_id *host,
                            const struct provision_listed *l)
{
    if (l->number && (l->state == GUEST_RUNNING || l->state == GUEST_STARTING)) {
        j->census.taken[l->number] = true;
        j->census.by[l->number].uuid = l->uuid;
        j->census.by[l->number].host = *host;
    }
}

static void take(struct provision_job *j, const struct vi_id *host,
                 const struct provision_listed *l, vi_time now)
{
    struct provision_item *t = item_of(j, &l->uuid);
    bool is_news = t ? t->state == GUEST_UNKNOWN : j->n <= PROVISION_GUESTS;

    if (j->kind == PROVISION_START)
        note_if_it_runs(j, host, l);
    if (l->number < j->least || !is_news || !provision_is_meant(&j->nodes, l->number))
        return;
    if (!vi_id_is_zero(&j->confirmed) && !vi_id_equal(&l->uuid, &j->surplus[l->number]))
        return; /* nobody was asked about it */

    if (!t)
        t = &j->item[j->n++];
    t->uuid = l->uuid;
    t->number = l->number;
    t->head = l->number == 0;
    t->host = *host;
    t->left_at = l->state == GUEST_UNKNOWN ? now : 0;
    t->placed = true;
    t->state = l->state;
    t->differs = j->fresh ? provision_differences(j, l) : 0;
    t->again = now;
    if (j->kind == PROVISION_START)
        plan_start(j, t, l);
    else if (j->kind == PROVISION_STOP)
        t->start.order = l->start.order;
}

void provision_order_listed(struct provision *m, vi_time now, struct provision_job *j,
                            struct provision_job_host *h, int err, const struct provision_answer *a)
{
    h->token = 0;
    if (err) {
        h->refused = err == VI_EREFUSED;
        h->again = now + PROVISION_SOON;
        h->listed = h->other && !h->after;
        return;
    }
    if (a->state == GUEST_WAIT && j->kind == PROVISION_REMOVE) {
        provision_job_over(m, j, VI_ESTATE, a->why);
        return;
    }
    for (unsigned i = 0; i < a->n; i++)
        take(j, &h->h.id, &a->listed[i], now);
    h->has_snapshots |= a->state == LIST_HAS_SNAPSHOTS;
    if (a->state == LIST_WITHHOLDS)
        j->withholder = h->h.id;
    snprintf(h->unmade, sizeof h->unmade, "%.*s", (int)sizeof h->unmade - 1, a->why);
    h->listed = !a->more || a->n == 0;
    if (!h->listed)
        h->after = a->listed[a->n - 1].number + 1;
}

/* Only WANT_RUN
 * brings the start order, which a stop needs, too. */
static enum guest_want purpose_of_list(const struct provision_job *j)
{
    if (j->kind == PROVISION_REMOVE)
        return WANT_REMOVE;
    return j->kind == PROVISION_START || j->kind == PROVISION_STOP ? WANT_RUN : WANT_STOP;
}

/* Returns the nodes whose waiting starts the host is to withdraw. Another domain has none. */
static uint64_t stops_for(const struct provision *m, const struct provision_job *j,
                          const struct vi_id *host)
{
    const struct provision_hooks *h = &m->cfg.hooks;
    char why[PROVISION_WHY];
    if (j->kind != PROVISION_STOP || vi_id_equal(host, &m->cfg.self) ||
        provision_is_abroad(m, host))
        return 0;

    bool may_order = !h->may_order_others || !h->may_order_others(h->arg, j->kind, why, sizeof why);
    bool is_understood = h->is_job && h->is_job(h->arg, &j->env) && h->knows_serials &&
                         h->knows_serials(h->arg, &j->env);
    return may_order && is_understood ? provision_set_of(&j->nodes) : 0;
}

static void look(struct provision *m, vi_time now, struct provision_job *j,
                 struct provision_job_host *h)
{
    struct provision_question q = {.ask = PROVISION_ASK_LIST,
                                   .job = j->id,
                                   .env = j->env,
                                   .number = h->after ? h->after : j->least,
                                   .committed = j->fresh || j->kind == PROVISION_START ||
                                                (j->kind == PROVISION_REMOVE && j->force),
                                   .want = purpose_of_list(j),
                                   .stops = stops_for(m, j, &h->h.id)};
    struct provision_answer a;
    if (vi_id_equal(&h->h.id, &m->cfg.self)) {
        memset(&a, 0, sizeof a);
        provision_guest_asked(m, now, &m->cfg.self, &q, &a);
        provision_order_listed(m, now, j, h, 0, &a);
        return;
    }
    h->token = ++m->next_token;
    if (!provision_ask(m, &h->h.id, h->token, &q))
        h->token = 0;
}

static bool runs(const struct provision_item *t)
{
    return t->state != GUEST_STOPPED && t->state != GUEST_MADE && t->state != GUEST_MAKING;
}

static bool any_runs(const struct provision_job *j)
{
    for (unsigned i = 0; i < j->n; i++)
        if (runs(&j->item[i]))
            return true;
    return false;
}

/* Returns the running guest with the next higher number, or NULL. */
static const struct provision_item *next_running(const struct provision_job *j,
                                                 const struct provision_item *before)
{
    const struct provision_item *best = NULL;
    for (unsigned i = 0; i < j->n; i++) {
        const struct provision_item *t = &j->item[i];
        if (runs(t) && (!before || t->number > before->number) &&
            (!best || t->number < best->number))
            best = t;
    }
    return best;
}

#define NAMED 3 /* running guests that the message names; it only counts the others */

static void they_run(struct provision *m, struct provision_job *j)
{
    char why[PROVISION_WHY], name[HV_NAME_MAX];
    unsigned n = 0;
    snprintf(why, sizeof why, "it has guests that run (");
    for (const struct provision_item *t = next_running(j, NULL); t; t = next_running(j, t)) {
        if (n++ >= NAMED)
            continue;
        provision_node_name(j, t->number, name);
        vi_text_add(why, sizeof why, "%s%.24s", n > 1 ? ", " : "", name);
    }
    if (n > NAMED)
        vi_text_add(why, sizeof why, ", and %u more", n - NAMED);
    vi_text_add(why, sizeof why, "): use --force%s", j->least ? "" : ", or violin env stop first");
    provision_job_over(m, j, VI_ESTATE, why);
}

/* Such a guest would keep the environment after the others were removed. */
static struct provision_job_host *host_of_unmade(struct provision_job *j)
{
    for (unsigned i = 0; j->kind == PROVISION_REMOVE && !j->least && j->n && i < j->n_hosts; i++)
        if (j->host[i].unmade[0])
            return &j->host[i];
    return NULL;
}

/* It may be shutting down, so its host is asked again for a while. */
static void unmade_runs(struct provision *m, vi_time now, struct provision_job *j,
                        struct provision_job_host *h)
{
    bool waits = now - j->began < UNMADE_MOST;
    char why[PROVISION_WHY];

    snprintf(why, sizeof why, "%.40s runs on %.40s, and Violin hasn't made it: stop it; %s",
             h->unmade, provision_host_name(m, &h->h.id),
             waits ? "nothing is removed until then" : "nothing was removed");
    if (!waits) {
        provision_job_over(m, j, VI_ESTATE, why);
        return;
    }

    provision_say(j->why, why);
    j->since = now;
    h->listed = false;
    h->again = now + PROVISION_SOON;
}

static bool any_has_snapshots(const struct provision_job *j)
{
    for (unsigned i = 0; i < j->n_hosts; i++)
        if (j->host[i].has_snapshots)
            return true;
    return false;
}

/* A split network may have made two nodes of one number. A host lists only one of them. */
static bool is_hidden_by_twin(const struct provision_job *j, const struct provision_item *t)
{
    for (const struct provision_item *o = j->item; o < j->item + j->n; o++)
        if (o->state != GUEST_UNKNOWN && o->number == t->number && vi_id_equal(&o->host, &t->host))
            return true;
    return false;
}

static bool any_is_between_hosts(const struct provision_job *j)
{
    for (unsigned i = 0; i < j->n; i++)
        if (j->item[i].state == GUEST_UNKNOWN && !is_hidden_by_twin(j, &j->item[i]))
            return true;
    return false;
}

/* Only the host that has a guest can say what it is made of, and whether it may be removed. A start
 * or stop doesn't keep the others waiting so long. */
static bool needs_all_listed(const struct provision_job *j)
{
    return j->kind == PROVISION_LOOK || j->kind == PROVISION_REMOVE;
}

static bool awaits_arrival(vi_time now, const struct provision_job *j)
{
    return any_is_between_hosts(j) &&
           now - j->began <= (needs_all_listed(j) ? PROVISION_SEEK_MOST : PROVISION_LOOK_MOST);
}

/* The other hosts would refuse it, too, but only after this one's guests have obeyed. */
static bool lacks_right(const struct provision *m, const struct provision_job *j,
                        char why[PROVISION_WHY])
{
    const struct provision_hooks *h = &m->cfg.hooks;

    for (unsigned i = 0; h->may_order_others && j->kind != PROVISION_LOOK && i < j->n; i++)
        if (!vi_id_equal(&j->item[i].host, &m->cfg.self))
            return h->may_order_others(h->arg, j->kind, why, PROVISION_WHY) != 0;
    return false;
}

/* The job goes on with the others, and fails then. Hosts that are away only matter to it if a named
 * node is missing. */
static void add_missing(struct provision_job *j)
{
    struct provision_nodes missing = j->nodes;
    char name[HV_NAME_MAX], names[PROVISION_WHY / 2] = "";

    for (const struct provision_item *t = j->item; t < j->item + j->n; t++)
        missing.is_named[t->number] = false;
    for (unsigned i = 0; i <= PROVISION_GUESTS && j->n <= PROVISION_GUESTS; i++) {
        if (!missing.is_named[i])
            continue;

        struct provision_item *t = &j->item[j->n++];
        *t = (struct provision_item){.number = i, .head = !i, .done = true, .has_failed = true};
        provision_say(t->why, j->err ? "no host that answers has it" : "there is no such node");
        provision_node_name(j, i, name);
        vi_text_item(names, sizeof names, ", ", "%s", name);
    }

    j->is_own_fault = names[0] && !j->err;
    if (j->is_own_fault)
        j->err = vi_fail(VI_ENOTFOUND, j->why, sizeof j->why, "%s has no node %s", j->name, names);
    else if (!names[0])
        j->err = 0;
}

static void all_listed(struct provision *m, vi_time now, struct provision_job *j)
{
    char why[PROVISION_WHY];

    bool is_refused = lacks_right(m, j, why);
    if (provision_has_list(&j->nodes) && !awaits_arrival(now, j))
        add_missing(j);

    if (is_refused)
        provision_job_over(m, j, VI_EAUTH, why);
    else if (awaits_arrival(now, j))
        look_again(now, j);
    else if (any_is_between_hosts(j) && needs_all_listed(j))
        provision_job_over(m, j, VI_ESTATE,
                           "a guest of it is migrating: see `violin handover list`");
    else if (j->kind == PROVISION_REMOVE && !j->force && any_has_snapshots(j))
        provision_job_over(m, j, VI_ESTATE,
                           "its guests have snapshots, which go with their disks: add `--force`");
    else if (j->kind == PROVISION_REMOVE && !j->force && any_runs(j))
        they_run(m, j);
    else if (host_of_unmade(j))
        unmade_runs(m, now, j, host_of_unmade(j));
    else if (j->kind == PROVISION_LOOK || (j->n == 0 && j->err))
        provision_job_over(m, j, j->err, j->why);
    else if (j->n == 0 && !vi_id_is_zero(&j->withholder))
        provision_order_conclude(m, j);
    else if (j->n == 0 && j->kind != PROVISION_REMOVE)
        provision_job_over(
            m, j, VI_ENOTFOUND,
            "Violin has made no guest of it as a node; for others, use `violin guest` or `xl`");
    else if (j->kind != PROVISION_START || provision_may_start(m, now, j)) {
        if (!j->err)
            j->why[0] = 0;
        if (j->kind == PROVISION_START)
            provision_note_start(m, j);
        j->phase = JOB_SETTING;
        j->wave = 0;
        j->wave_since = j->asked_since ? j->asked_since : now;
    }
}

/* False: that has ended the job. */
static bool fall_short(struct provision *m, struct provision_job *j, const char *why)
{
    if (needs_all_listed(j)) {
        provision_job_over(m, j, VI_ETIMEDOUT, why);
        return false;
    }

    if (!j->err)
        provision_say(j->why, why);
    j->err = VI_ETIMEDOUT;
    return true;
}

static bool go_on_without(struct provision *m, struct provision_job *j, const char *missing)
{
    char why[PROVISION_WHY];
    bool is_resize = j->kind == PROVISION_REMOVE && j->least; /* it may have made guests by now */

    snprintf(why, sizeof why, "%.110s%s", missing,
             is_resize             ? ", so no guest was removed; see `violin members`"
             : needs_all_listed(j) ? ", so nothing was done; see `violin members`"
                                   : "; its guests are left as they are");
    return fall_short(m, j, why);
}

static void give_up_on(struct provision *m, vi_time now, struct provision_job *j,
                       const struct provision_job_host *silent)
{
    char missing[PROVISION_WHY];

    snprintf(missing, sizeof missing, "%.40s may have guests of it and %s",
             provision_host_name(m, &silent->h.id),
             silent->refused ? "refuses this host" : "doesn't answer");
    if (go_on_without(m, j, missing))
        all_listed(m, now, j);
}

/* Each node is expected until its host has described it. */
void provision_look_surveyed(struct provision *m, vi_time now, struct provision_job *j,
                             const struct provision_survey *s)
{
    if (s->absent[0] && !j->ignores_absent && !fall_short(m, j, s->absent))
        return;

    j->misses_node = s->absent_node[0];
    if (j->misses_node && j->kind == PROVISION_START)
        (void)fall_short(m, j, s->absent_node);
    if (s->missing[0] &&
        (now - j->since <= PROVISION_LOOK_MOST || !go_on_without(m, j, s->missing)))
        return;

    j->n_hosts = s->n_hosts;
    for (unsigned i = 0; i < s->n_hosts; i++)
        j->host[i] = (struct provision_job_host){.h.id = s->host[i], .other = i >= s->n_needed};
    for (const struct provision_found *g = s->guest; g < s->guest + s->n_guests; g++)
        take(j, &g->host, &(struct provision_listed){g->uuid, g->number, .state = GUEST_UNKNOWN},
             now);

    j->search.is_done = true;
    j->since = now;
}

void provision_look_tick(struct provision *m, vi_time now, struct provision_job *j)
{
    const struct provision_job_host *silent = NULL;
    unsigned asking = 0;

    if (!j->search.is_done) {
        provision_survey(m, now, j);
        return;
    }

    for (unsigned i = 0; i < j->n_hosts; i++)
        asking += j->host[i].token != 0;
    for (unsigned i = 0; i < j->n_hosts; i++) {
        struct provision_job_host *h = &j->host[i];
        if (!h->listed && !h->token && h->again <= now && asking < PROVISION_AT_ONCE) {
            look(m, now, j, h);
            asking += h->token != 0;
        }
        if (j->phase == JOB_OVER) /* this host has answered at once */
            return;
        if (!h->listed && !(h->other && now - j->since > PROVISION_LOOK_MOST))
            silent = h;
    }
    if (silent && now - j->since <= PROVISION_LOOK_MOST)
        return;

    if (silent)
        give_up_on(m, now, j, silent);
    else
        all_listed(m, now, j);
}
