/* A survey for a job on an environment's nodes, as peer/daemon/provision/core.h wants it. */
#include "peer/daemon/remote/internal.h"

#include <stdio.h>
#include <stdlib.h>

#include "peer/daemon/federation/abroad.h"

/* Its guests count as lost, or are another command's to fetch. */
static bool is_given_up(struct daemon *d, const struct env *e, const struct roster_host *h)
{
    return h->domain[0] && (!env_allows(&e->def, h->domain) || !federation_knows(d, h->domain));
}

/* Absent members and silent domains are named by other means. */
static bool may_have_guests(const struct roster *r, const struct env *e,
                            const struct roster_host *h)
{
    if (is_given_up(r->arg, e, h))
        return false;
    if (h->whole_domain)
        return h->reply == ROSTER_PARTLY && !e->protection.on;
    if (h->ends_trail || h->takes_part || h->domain[0])
        return true;
    return h->reply != ROSTER_ABSENT && envs_has_host(e, &h->id);
}

static bool can_list(const struct roster_host *h)
{
    return !h->whole_domain && h->reply == ROSTER_ANSWERS;
}

static bool has_rows(const struct roster *r, const struct roster_host *h)
{
    for (const struct roster_row *row = r->row; row < r->row + r->n_rows; row++)
        if (&r->host[row->host] == h && vi_id_equal(&row->is.env, &r->question.env))
            return true;
    return false;
}

static void note_missing(const struct roster *r, const struct roster_host *h,
                         struct provision_survey *s)
{
    snprintf(s->missing, sizeof s->missing, "%.40s may have guests of it and %s",
             ROSTER_HOST_NAME(r, h), roster_reply_text(h->reply));
}

/* Hosts that have guests come first, since a job asks only so many. */
static void add_hosts(const struct roster *r, const struct env *e, struct provision_survey *s)
{
    for (const struct roster_host *h = r->host; h < r->host + r->n_hosts; h++) {
        bool counts = may_have_guests(r, e, h) || (h->n_rows && has_rows(r, h));

        if (counts && can_list(h) && s->n_hosts < PROVISION_LOOKED_AT)
            s->host[s->n_hosts++] = h->id;
        else if (counts && !(h->reply == ROSTER_ABSENT && s->absent[0]))
            note_missing(r, h, s);
    }

    s->n_needed = s->n_hosts;
    for (const struct roster_host *h = r->host; h < r->host + r->n_hosts; h++) {
        bool counts = may_have_guests(r, e, h) || (h->n_rows && has_rows(r, h));

        if (!counts && can_list(h) && s->n_hosts < PROVISION_LOOKED_AT)
            s->host[s->n_hosts++] = h->id;
    }
}

static struct provision_found *place_for(struct provision_survey *s, const struct vi_id *uuid)
{
    for (struct provision_found *g = s->guest; g < s->guest + s->n_guests; g++)
        if (vi_id_equal(&g->uuid, uuid))
            return g;
    return s->n_guests < PROVISION_FOUND ? &s->guest[s->n_guests++] : NULL;
}

/* Of a guest that two hosts list, the one with the higher epoch has it. But another domain can't
 * claim one that a member has. */
static void add_guest(const struct roster *r, const struct roster_row *row,
                      struct provision_survey *s)
{
    bool has_left = !vi_id_is_zero(&row->is.gone_to) && !row->in_transit;
    struct provision_found *g = has_left ? NULL : place_for(s, &row->is.id);
    bool is_abroad = r->host[row->host].domain[0];

    if (!g || !(vi_id_is_zero(&g->host) ||
                (is_abroad == g->is_abroad ? row->is.epoch >= g->epoch : !is_abroad)))
        return;

    *g = (struct provision_found){.uuid = row->is.id,
                                  .host = r->host[row->host].id,
                                  .epoch = row->is.epoch,
                                  .is_abroad = is_abroad,
                                  .number = row->is.node - 1U,
                                  .in_transit = row->in_transit};
    if (!row->in_transit) /* a trail may have its first name */
        snprintf(g->name, sizeof g->name, "%s", row->is.name);
}

static void add_guests(const struct roster *r, struct provision_survey *s)
{
    for (const struct roster_row *row = r->row; row < r->row + r->n_rows; row++)
        if (row->is.node && row->is.node <= PROVISION_GUESTS + 1 &&
            vi_id_equal(&row->is.env, &r->question.env))
            add_guest(r, row, s);
}

/* Its host may have died before it could tell the others of it. */
static bool has_gone_to_absent(const struct roster *r, const struct env_nodes *found,
                               unsigned *number, struct vi_id *host)
{
    for (const struct roster_row *row = r->row; row < r->row + r->n_rows; row++) {
        int there = roster_find_host(r, &row->is.gone_to);
        struct env_nodes with_it = *found;
        if (!row->is.node || there < 0 || r->host[there].reply != ROSTER_ABSENT)
            continue;

        *number = row->is.node - 1U;
        *host = row->is.gone_to;
        env_nodes_add(&with_it, *number);
        if (memcmp(&with_it, found, sizeof with_it) != 0)
            return true;
    }
    return false;
}

static void note_absent_node(const struct roster *r, const struct env *e,
                             struct provision_survey *s)
{
    char node[HV_NAME_MAX] = "a node that wasn't protected yet", name[CERT_NAME_MAX + 1];
    struct env_nodes found = {0};
    struct vi_id host;
    unsigned number;

    for (const struct provision_found *g = s->guest; g < s->guest + s->n_guests; g++)
        env_nodes_add(&found, g->number);
    if (!envs_find_absent_node(r->arg, e, &found, &number, &host) &&
        !has_gone_to_absent(r, &found, &number, &host))
        return;

    if (number != ENV_ANY_NODE)
        provision_guest_name(e->def.name, number, node);
    envs_absent_name(r->arg, &host, name);
    snprintf(s->absent_node, sizeof s->absent_node,
             "%.32s is absent, and %.63s hasn't failed over: see `violin status`", name, node);
}

unsigned roster_granted_vcpus(const struct roster *r, const struct env *e)
{
    unsigned vcpus = 0;

    for (unsigned i = 0; i < r->n_rows; i++) {
        const struct roster_entry *g = &r->row[i].is;
        bool is_listed_twice = i && vi_id_equal(&g->id, &r->row[i - 1].is.id); /* it migrates */
        bool is_about_to_run = g->status == STATUS_STARTING || g->status == STATUS_REBOOTING;
        bool counts = envs_if_granted(e, g->name) && grant_node_number(e->def.name, g->name) != 0;

        if (vi_id_equal(&g->env, &e->def.id) && counts && !is_listed_twice)
            vcpus += g->vcpus ? g->vcpus : is_about_to_run ? g->boot_vcpus : 0;
    }
    return vcpus;
}

static void on_roster(struct roster *r)
{
    struct daemon *d = r->arg;
    const struct env *e = envs_by_id(d, &r->question.env);
    struct provision_survey s = {0};
    uint64_t token = (uint64_t)(uintptr_t)r->call;

    if (e) {
        (void)envs_say_absent(d, e, s.absent, sizeof s.absent);
        add_hosts(r, e, &s);
        add_guests(r, &s);
        s.running_vcpus = roster_granted_vcpus(r, e);
        if (s.absent[0] && e->protection.on)
            note_absent_node(r, e, &s);
    }
    provision_surveyed(provision_core(d), daemon_now(), token, &s);
}

bool remote_survey_for_job(struct daemon *d, const struct vi_id *env, uint64_t token)
{
    struct roster_question q = {.env = *env};

    return remote_ask_roster(d, &q, on_roster, (void *)(uintptr_t)token);
}
