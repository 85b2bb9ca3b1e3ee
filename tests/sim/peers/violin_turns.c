/* A simulated peer's part in jobs' turns, as peer/daemon/queue/ plays it. A job is ordered at one
 * host of its home. When its turn has come, its nodes are made at once, or the saved ones are sent
 * to their place and started. */
#include <math.h>
#include <string.h>

#include "tests/sim/balance/policy_storage.h"
#include "tests/sim/peers/violin_internal.h"

#define NEW_FOR (10 * VI_SEC)

/* ---- the core's questions ---- */

static bool terms(void *arg, const struct vi_id *env, struct turn_terms *out)
{
    const struct violin *v = vn_of(arg)->v;
    unsigned e = vn_env_of(v, env);
    if (e == PW_NOWHERE)
        return false;

    *out = (struct turn_terms){.run_time_s = (uint32_t)(v->pw->s->env[e].run_time / VI_SEC),
                               .priority = v->pw->s->env[e].priority,
                               .shares = 100,
                               .stays_home = !v->pw->s->env[e].anywhere,
                               .has_equal_turns = v->pw->s->has_equal_turns,
                               .promised_part = v->pw->s->visitors_part};
    return true;
}

static void describe_saving(const struct pw_world *w, const struct pw_guest *g,
                            struct turn_guest *out)
{
    bool is_busy = g->memory != PW_RESIDENT || w->env[g->env].stops_at;

    out->is_held = g->is_held;
    out->is_saved = vn_is_saved(g);
    out->is_movable = g->is_held ? g->memory == PW_ON_STORAGE : !is_busy;
    if (w->s->storage_kbps <= 0) {
        out->obstacle = TURN_UNSAVED_DISK;
        return;
    }

    if (!g->is_held && (is_busy || out->is_migrating))
        out->obstacle = TURN_UNSAVED_BUSY;
    out->save_s = out->restore_s = (uint32_t)ceil((double)g->kb / w->s->storage_kbps);
}

static unsigned guests(void *arg, const struct turn_guest **out)
{
    static struct turn_guest all[POLICY_GUESTS];
    struct vn_host *h = vn_of(arg);
    const struct pw_world *w = h->v->pw;
    unsigned n = 0;

    for (const struct guest_copy *c = h->sim->copy; c < h->sim->copy + h->sim->n_copies; c++) {
        const struct pw_guest *g = &w->guest[c->guest];
        const struct pw_env *e = &w->s->env[g->env];
        struct vi_id uuid = numbered_id('g', c->guest);
        if (c->incoming || c->is == COPY_SUSPENDED || g->host != h->m.n || n == POLICY_GUESTS)
            continue;

        all[n] = (struct turn_guest){.uuid = uuid,
                                     .env = h->v->env_id[g->env],
                                     .is_of_job = e->run_time > 0,
                                     .is_parked = g->cap > 0,
                                     .is_migrating = handover_sends(h->sim->handovers, &uuid) ||
                                                     envmove_holds(h->sim->moves, &uuid),
                                     .is_new = w->now - w->env[g->env].created < NEW_FOR,
                                     .vcpus = e->vcpus,
                                     .kb = g->kb,
                                     .disk_kb = e->disk_kb};
        describe_saving(w, g, &all[n++]);
    }
    *out = all;
    return n;
}

static bool next_peer(void *arg, vi_time now, size_t *pos, struct place_host *out)
{
    return vn_policy_next_peer(vn_of(arg), now, pos, out);
}

static bool may_wish(void *arg, const struct vi_id *host)
{
    (void)arg, (void)host;
    return true;
}

static bool leads_move(void *arg, const struct vi_id *env)
{
    return envmove_lead_busy(vn_of(arg)->sim->moves, env);
}

static bool avoids(void *arg, const struct vi_id *env, const struct vi_id *host)
{
    return envmove_barred(vn_of(arg)->sim->moves, vn_now(vn_of(arg)), env, NULL, host);
}

/* No link's speed is known in advance. */
void vn_turns_open(struct vn_host *h)
{
    struct envmove_config moves;
    struct policy_config usual;

    envmove_config_init(&moves);
    policy_config_init(&usual);
    struct turns_config c = {.self = h->sim->who->id,
                             .policy = h->policy,
                             .period = h->v->pw->s->period,
                             .abroad_kb_s = moves.bandwidth_kbps,
                             .cooldown = usual.cooldown,
                             .no_return = usual.no_return};

    vn_moves_configure(h->sim, &moves);
    c.hooks = (struct turns_hooks){moves.hooks, terms,      guests,          next_peer,
                                   may_wish,    leads_move, .avoids = avoids};
    h->turns = must_have(turns_new(&c));
}

/* ---- orders for new jobs ---- */

static struct vn_host *ordered_at(struct violin *v, unsigned env)
{
    const struct pw_domain *home = &v->pw->s->domain[v->pw->s->env[env].domain];

    return must_have(vn_host(v, home->first + env % home->hosts));
}

static void wish(struct vn_host *h, unsigned env, bool is_wanted)
{
    const struct pw_env *e = &h->v->pw->s->env[env];
    const unsigned refusals = h->v->pw->env[env].refusals;
    const struct pw_guest *first = &h->v->pw->guest[h->v->pw->env[env].first];
    const enum turn_wish_kind kind = e->saved_kb ? TURN_WISH_START : TURN_WISH_MAKE;
    struct turn_request r = {is_wanted ? kind : TURN_WISH_NONE,
                             .attempt = refusals,
                             .was_refused = refusals > 0,
                             .waited_s = (uint32_t)((h->v->pw->now - e->start) / VI_SEC),
                             .nodes = e->guests,
                             .vcpus = e->vcpus,
                             .kb = e->kb,
                             .disk_kb = e->saved_kb ? e->disk_kb : 0};

    for (unsigned k = 0; e->saved_kb && k < e->guests; k++)
        turn_place_add(&r.at, &h->v->site.directory.of[first[k].lies_on].id);
    turns_step(h->turns, vn_now(h),
               &(struct turns_event){TURNS_EV_WISH, .env = h->v->env_id[env], .request = &r});
}

void vn_turns_order(struct violin *v, unsigned env, bool is_made)
{
    struct vn_host *h = vn_takes_turns(v, env) ? ordered_at(v, env) : NULL;
    if (!h)
        return;

    if (!is_made)
        *APPEND(h->waiting, h->n_waiting) = env;
    for (unsigned i = 0; is_made && i < h->n_waiting; i++)
        if (h->waiting[i] == env)
            REMOVE(h->waiting, h->n_waiting, &h->waiting[i]);
    wish(h, env, !is_made);
    simhost_settle(h->sim);
}

void vn_turns_refused(struct violin *v, unsigned env)
{
    v->pw->env[env].refusals++;
    wish(ordered_at(v, env), env, true);
}

bool vn_takes_turns(const struct violin *v, unsigned env)
{
    return v->cfg.turns && v->pw->s->env[env].run_time;
}

unsigned vn_turns_place(struct violin *v, unsigned env, unsigned host[PW_GUESTS])
{
    struct vn_host *h = ordered_at(v, env);
    struct turn_verdict verdict;
    unsigned n = 0;

    turns_verdict(h->turns, vn_now(h), &v->env_id[env], &verdict);
    for (unsigned k = 0; verdict.is == TURN_HAS_COME && k < v->pw->s->n_hosts; k++) {
        unsigned nodes = turn_place_nodes_on(&verdict.place, &v->site.directory.of[k].id);

        if (pw_free_kb(v->pw, k) < nodes * v->pw->s->env[env].kb)
            return 0;
        for (; nodes > 0 && n < PW_GUESTS; nodes--)
            host[n++] = k;
    }
    return n;
}

/* Takes a slot on that host out of a list, or any for PW_NOWHERE. Returns its host or PW_NOWHERE.
 */
static unsigned take_slot(unsigned *slots, unsigned n, unsigned wanted)
{
    for (unsigned *slot = slots; slot < slots + n; slot++) {
        unsigned host = *slot;

        if (host != PW_NOWHERE && (host == wanted || wanted == PW_NOWHERE)) {
            *slot = PW_NOWHERE;
            return host;
        }
    }
    return PW_NOWHERE;
}

bool vn_turns_send_nodes(struct violin *v, unsigned env, unsigned host[PW_GUESTS])
{
    const unsigned first = v->pw->env[env].first, n = v->pw->s->env[env].guests;
    const struct pw_guest *g = &v->pw->guest[first];
    unsigned slots[PW_GUESTS];
    bool are_there = true;
    if (!v->pw->s->env[env].saved_kb)
        return true;

    /* Nodes stay where the place has room for them, and the others fill it up in their order. */
    memcpy(slots, host, sizeof slots);
    for (unsigned k = 0; k < n; k++)
        host[k] = take_slot(slots, n, g[k].streaming ? g[k].to : g[k].lies_on);
    for (unsigned k = 0; k < n; k++) {
        host[k] = host[k] == PW_NOWHERE ? take_slot(slots, n, PW_NOWHERE) : host[k];
        pw_send_saved(v->pw, first + k, host[k]);
        are_there &= !g[k].streaming;
    }
    return are_there;
}

/* ---- events and effects ---- */

void vn_turns_evaluated(struct vn_host *h)
{
    for (unsigned i = 0; i < h->n_waiting; i++)
        wish(h, h->waiting[i], true);
    h->guests_changed = true;
}

void vn_turns_message(struct vn_host *h, const struct vi_id *from, const uint8_t *data, size_t len)
{
    if (h->turns)
        turns_step(h->turns, vn_now(h),
                   &(struct turns_event){TURNS_EV_MESSAGE, *from, .data = data, .len = len});
}

void vn_turns_stayed(struct vn_host *h, const struct vi_id *env)
{
    if (h->turns)
        turns_step(h->turns, vn_now(h), &(struct turns_event){TURNS_EV_STAYED, .env = *env});
}

static void perform(struct vn_host *h, const struct turns_effect *fx)
{
    struct envmove_event leave = {.kind = ENVMOVE_EV_TURN, .env = fx->env, .domain = fx->peer};
    unsigned g = vn_guest_of(h->v, &fx->guest);

    switch (fx->kind) {
    case TURNS_FX_SEND: calls_tell(h->calls, &fx->peer, CALL_TURNS, fx->data, fx->len); break;
    case TURNS_FX_PARK:
        vn_catch_up(h->v);
        pw_park(h->v->pw, g, fx->on);
        break;
    case TURNS_FX_MIGRATE:
        if (simhost_migrate(h->sim, &fx->guest, &fx->peer))
            vn_turns_stayed(h, &fx->env);
        break;
    case TURNS_FX_LEAVE:
        vi_rng_id(&h->sim->who->rng, &leave.id);
        (void)envmoves_step(h->sim->moves, vn_now(h), &leave);
        break;
    case TURNS_FX_SAVE:
        vn_catch_up(h->v);
        pw_hold(h->v->pw, g, fx->on);
        h->guests_changed = true;
        break;
    case TURNS_FX_NOTE:
    case TURNS_FX_ENDED: break;
    }
}

static bool has_a_turn_come(struct vn_host *h)
{
    struct turn_verdict verdict = {0};

    for (unsigned i = 0; i < h->n_waiting && verdict.is != TURN_HAS_COME; i++)
        turns_verdict(h->turns, vn_now(h), &h->v->env_id[h->waiting[i]], &verdict);
    return verdict.is == TURN_HAS_COME;
}

bool vn_turns_pump(struct vn_host *h)
{
    const struct turns_effect *fx;
    bool any = false;
    if (!h->turns)
        return false;

    if (h->guests_changed || turns_deadline(h->turns) <= vn_now(h)) {
        enum turns_event_kind kind = h->guests_changed ? TURNS_EV_GUESTS : TURNS_EV_TICK;

        h->guests_changed = false;
        turns_step(h->turns, vn_now(h), &(struct turns_event){.kind = kind});
    }
    while ((fx = turns_effect(h->turns))) {
        const struct turns_effect copy = *fx;

        perform(h, &copy);
        if (copy.kind != TURNS_FX_SEND)
            h->v->acted_at = vn_now(h);
        any = true;
    }
    h->v->has_turn_come |= has_a_turn_come(h);
    return any;
}
