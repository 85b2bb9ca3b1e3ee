/* Drives the core of jobs' turns: answers its questions about environments and hosts, passes its
 * messages on, and carries its effects out. */
#include "peer/daemon/queue/internal.h"

#include <math.h>
#include <stdlib.h>
#include <string.h>

#include "peer/base/amount.h"
#include "peer/base/fail.h"
#include "peer/daemon/envs/lookup.h"
#include "peer/daemon/places/peers.h"
#include "peer/daemon/places/places.h"

/* ---- the core's questions ---- */

static bool terms(void *arg, const struct vi_id *id, struct turn_terms *out)
{
    struct daemon *d = arg;
    const struct env *e = envs_by_id(d, id);
    if (!e)
        return false;

    *out = (struct turn_terms){.run_time_s = e->migration.run_time_s,
                               .priority = e->priority,
                               .shares = e->def.shares,
                               .has_rules = e->n_rules > 0,
                               .stays_home = e->attached};
    if (e->grant.owner[0])
        vi_id_hash(&out->account, "violin account", e->grant.owner, strlen(e->grant.owner), "", 0);

    const struct federation_domain *home =
        envs_is_foreign(d, e) ? federation_find(d, e->def.home) : NULL;
    if (home) {
        const struct federation_limits *promised = &home->trust.limits;

        out->has_equal_turns = promised->equal_turns;
        out->promised_part = fmin(promised->cpu_share_pct, (double)d->cfg.foreign_shares) / 100;
    }
    return true;
}

/* The gossip keeps the summary of a host that has just died. */
static bool next_peer(void *arg, vi_time now, size_t *pos, struct place_host *out)
{
    while (places_next_peer(arg, now, pos, out))
        if (net_is_alive(arg, &out->id))
            return true;
    return false;
}

static bool may_wish(void *arg, const struct vi_id *host)
{
    return net_may_run_envs(arg, host);
}

static bool leads_move(void *arg, const struct vi_id *env)
{
    return envmove_leads(arg, env);
}

static void needs(void *arg, const struct vi_id *env, size_t bytes, struct place_request *out)
{
    places_request_running(arg, env, bytes, out);
}

static struct turns_config configured(struct daemon *d)
{
    struct envmove_config moves;
    uint64_t hourly_s = 3600 / vi_greater(1, (uint64_t)d->cfg.moves_per_hour);

    envmove_settings(d, &moves);
    return (struct turns_config){
        .self = d->me.id,
        .policy = d->policy,
        .period = d->cfg.evaluation_period * VI_SEC,
        .abroad_kb_s = moves.bandwidth_kbps,
        .hooks = {moves.hooks, terms, queue_list_guests, next_peer, may_wish, leads_move,
                  envmove_avoids, needs, d->queue ? d->queue->sleeping_slots : NULL},
        .cooldown = (vi_time)vi_greater((uint64_t)d->cfg.cooldown, hourly_s) * VI_SEC,
        .no_return = d->cfg.no_return * VI_SEC};
}

static bool divides(const struct daemon *d, const struct vi_id *env)
{
    return turns_divides(d->queue->core, env);
}

/* ---- life ---- */

int queue_open(struct daemon *d, rpc_forward *forward, char *why, size_t cap)
{
    const struct turns_config c = configured(d);

    d->queue = calloc(1, sizeof *d->queue);
    if (!d->queue || !(d->queue->core = turns_new(&c)))
        return vi_fail(VI_ENOMEM, why, cap, "out of memory");

    d->queue->forward = forward;
    queue_load_times(d);
    envmove_use_turns(d, queue_planned, divides);
    return 0;
}

void queue_free(struct daemon *d)
{
    if (d->queue)
        turns_free(d->queue->core);
    free(d->queue);
    d->queue = NULL;
}

/* ---- events ---- */

/* Before the journal is read, nobody knows which guests migrate. */
static bool is_ready(const struct daemon *d)
{
    return host_recovered(d) && !d->stopping;
}

static void step(struct daemon *d, struct turns_event ev)
{
    if (is_ready(d))
        turns_step(d->queue->core, daemon_now(), &ev);
}

void queue_guests_listed(struct daemon *d)
{
    if (d->queue)
        d->queue->has_new_list = true;
}

/* Returns whether the core has ordered this migration, and forgets that. */
static bool take_sent(struct queue *q, const struct vi_id *guest)
{
    for (struct vi_id *sent = q->sent; sent < q->sent + QUEUE_SENT; sent++)
        if (vi_id_equal(sent, guest)) {
            *sent = (struct vi_id){0};
            return true;
        }
    return false;
}

/* The job's next report then keeps the representative from choosing that host again. */
void queue_moved(struct daemon *d, const struct vi_id *guest, const struct vi_id *peer, int err,
                 bool passes)
{
    struct found_guest g;
    bool was_ordered = take_sent(d->queue, guest);
    const struct env *e = err && host_find_by_id(d, guest, &g) ? envs_of_found(d, &g) : NULL;
    if (!e)
        return;

    if (was_ordered && !passes && err != VI_EAGAIN && err != VI_ECANCELED)
        places_exclude(d, guest, peer, PLACE_FAILED, "");
    step(d, (struct turns_event){TURNS_EV_STAYED, .env = e->def.id,
                                 .serial = queue_serial_of(d, guest)});
}

int queue_message(struct daemon *d, const struct vi_id *from, const uint8_t *data, size_t len)
{
    step(d, (struct turns_event){TURNS_EV_MESSAGE, *from, .data = data, .len = len});
    return CALL_LATER;
}

void queue_wish(struct daemon *d, const struct vi_id *env, const struct turn_request *r)
{
    step(d, (struct turns_event){TURNS_EV_WISH, .env = *env, .request = r});
}

/* ---- effects ---- */

static void migrate(struct daemon *d, const struct turns_effect *fx)
{
    d->queue->sent[d->queue->n_sent++ % QUEUE_SENT] = fx->guest;

    int err = queue_migrate(d, &fx->guest, &fx->peer);
    if (err)
        queue_moved(d, &fx->guest, &fx->peer, err, false);
}

static void perform(struct daemon *d, const struct turns_effect *fx)
{
    switch (fx->kind) {
    case TURNS_FX_SEND: calls_tell(d->calls, &fx->peer, CALL_TURNS, fx->data, fx->len); break;
    case TURNS_FX_PARK: queue_park(d, &fx->guest, fx->on); break;
    case TURNS_FX_MIGRATE: migrate(d, fx); break;
    case TURNS_FX_SAVE: queue_save(d, &fx->guest, fx->on); break;
    case TURNS_FX_LEAVE: envmove_take_turn(d, &fx->env, &fx->peer); break;
    case TURNS_FX_NOTE: queue_note_parking(d, fx); break;
    case TURNS_FX_ENDED: queue_note_end(d, fx); break;
    }
}

/* A host that has nothing to do with jobs spends no time on them. */
static void take_list(struct daemon *d)
{
    struct queue *q = d->queue;
    const struct turns_config c = configured(d);

    turns_configure(q->core, &c);
    if (!q->has_looked || turns_deadline(q->core) != VI_NEVER || queue_has_job_guests(d))
        step(d, (struct turns_event){.kind = TURNS_EV_GUESTS});
    else /* it may have become the representative */
        step(d, (struct turns_event){.kind = TURNS_EV_TICK});
    q->has_looked = true;
    q->has_new_list = false;
}

void queue_turn(struct daemon *d, vi_time now)
{
    const struct turns_effect *fx;
    if (!is_ready(d))
        return;

    if (d->queue->has_new_list && policy_own_load(d->policy)->total_kb)
        take_list(d);
    else if (turns_deadline(d->queue->core) <= now || !d->queue->has_looked)
        step(d, (struct turns_event){.kind = TURNS_EV_TICK});

    while ((fx = turns_effect(d->queue->core))) {
        const struct turns_effect copy = *fx;

        perform(d, &copy);
    }
    if (d->queue->has_looked)
        queue_store_times(d, now);
    if (now >= d->queue->warns_at) {
        d->queue->warns_at = now + d->cfg.evaluation_period * VI_SEC;
        queue_warn(d);
    }
}

vi_time queue_deadline(const struct daemon *d)
{
    return is_ready(d) ? turns_deadline(d->queue->core) : VI_NEVER;
}

/* ---- what other folders ask ---- */

void queue_verdict(struct daemon *d, const struct vi_id *job, struct turn_verdict *out)
{
    turns_verdict(d->queue->core, daemon_now(), job, out);
}

bool queue_take_new_verdicts(struct daemon *d)
{
    return turns_take_new_verdicts(d->queue->core);
}

int queue_planned(const struct daemon *d, const struct vi_id *env, struct vi_id out[TURN_NODES])
{
    return turns_planned(d->queue->core, env, out);
}

struct turn_here queue_here(const struct daemon *d, const struct vi_id *job)
{
    return turns_here(d->queue->core, job);
}

struct turn_waking queue_waking(const struct daemon *d)
{
    return turns_waking(d->queue->core);
}

void queue_use_sleepers(struct daemon *d, queue_sleepers *slots)
{
    d->queue->sleeping_slots = slots;
}
