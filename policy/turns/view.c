/* What the representative shows of its book. */
#include "policy/turns/internal.h"

#include <math.h>

static uint32_t whole_seconds(double s)
{
    return (uint32_t)fmin(round(s), UINT32_MAX);
}

struct turn_times turn_times_of(const struct turn_job *j)
{
    bool runs = j->shape.is_active && !j->is_parked;

    return (struct turn_times){whole_seconds(j->used_s), whole_seconds(j->waited_s),
                               whole_seconds(runs ? turn_left_s(j) : j->until_s),
                               .parked_s = whole_seconds(j->parked_s)};
}

static enum turn_state state_of(const struct turn_job *j)
{
    bool is_placed = j->is_planned || j->answer.is >= ANSWER_PLACING;
    bool migrates = j->is_planned && (turn_job_is_wished(j) ? j->wish.request.kind == TURN_WISH_MOVE
                                                            : !j->plans_start);

    if (migrates || turn_away_is_leaving(j))
        return TURN_MOVES;
    if (j->saving.is_ordered)
        return TURN_SAVED;
    if (j->shape.saved)
        return TURN_STARTS;
    if (j->shape.is_active)
        return j->is_parked ? TURN_PARKED : TURN_RUNS;
    return is_placed ? TURN_STARTS : TURN_WAITS;
}

static void add_hindrance(const struct turn_job *j, struct turn_row *out)
{
    const struct turn_hindrance *h = &j->hindrance;

    out->why = j->why;
    out->is_stuck = h->is_stuck;
    out->waits_for = h->job;
    out->unsaved = h->unsaved;
    out->waits_for_idle = h->is_idle;
    out->reason = h->reason;
    out->unsuited = h->host;
}

bool turn_row_of(const struct turn_job *j, struct turn_row *out)
{
    const struct turn_times t = turn_times_of(j);
    bool joins = j->overlap == TURN_WHY_JOINS || j->overlap == TURN_WHY_JOINED;
    bool is_listed = j->shape.is_active || (j->wish.is_firm && !joins) || j->saving.is_ordered;
    if (!is_listed && !j->has_lost_asker)
        return false;

    *out = (struct turn_row){.env = j->env,
                             .state = state_of(j),
                             .nodes = j->shape.nodes,
                             .vcpus = j->shape.vcpus,
                             .hosts = j->shape.hosts,
                             .used_s = t.used_s,
                             .waited_s = t.waited_s,
                             .until_s = t.until_s,
                             .lost_nodes = j->lost_nodes,
                             .serial = j->serial,
                             .run_time_s = j->terms.run_time_s,
                             .numbers = j->numbers};
    if (!is_listed) {
        out->why = TURN_WHY_ASKER;
        out->nodes = j->asked_nodes;
        out->vcpus = j->asked_vcpus;
        out->until_s = 0;
        out->is_stuck = true;
        return true;
    }

    if (turn_away_is_chosen(j))
        out->domain = j->away->chosen->domain;
    if (out->state == TURN_PARKED || (out->state == TURN_SAVED && j->why == TURN_WHY_JOBS))
        out->parked_for = j->parked_for;
    if (out->state >= TURN_PARKED)
        add_hindrance(j, out);
    else if (out->state == TURN_STARTS && (j->awaits_memory_until || j->shape.saved))
        out->why = j->shape.saved ? TURN_WHY_RESTORING : TURN_WHY_SAVING;
    else if (out->state == TURN_RUNS && turn_job_awaits_place(j) && j->answer.is == ANSWER_WAITS)
        out->why = j->answer.why; /* of the nodes that are to come */
    if (out->state == TURN_MOVES || out->state == TURN_STARTS)
        out->until_s = 0;
    return true;
}

bool turns_next_row(const struct turns *s, unsigned *pos, struct turn_row *out)
{
    while (s->book && *pos < s->book->n_jobs) {
        const struct turn_job *j = s->book->order[(*pos)++];

        if (turn_row_of(j, out))
            return true;
        *out = j->abroad;
        if (out->nodes)
            return true;
    }
    return false;
}

unsigned turns_hosts_left_out(const struct turns *s)
{
    return s->book ? s->book->hosts_left_out : 0;
}

const struct vi_id *turns_next_host_without_parking(const struct turns *s, unsigned *pos)
{
    while (s->book && *pos < s->book->n_hosts) {
        const struct turn_host *h = &s->book->host[(*pos)++];

        if (h->is.lacks_parking)
            return &h->id;
    }
    return NULL;
}

int turns_planned(const struct turns *s, const struct vi_id *env, struct vi_id out[TURN_NODES])
{
    int n = -1;

    for (unsigned i = 0; s->book && i < s->book->n_jobs; i++) {
        const struct turn_job *j = s->book->order[i];
        const struct turn_spot *x;
        if (!vi_id_equal(&j->env, env) || !(j->shape.is_active || j->is_planned))
            continue;

        n = n < 0 ? 0 : n;
        EACH_SPOT (j, x)
            for (unsigned k = x->is.running; k < x->part.gets && n < TURN_NODES; k++)
                out[n++] = x->host->id;
    }
    return n;
}
