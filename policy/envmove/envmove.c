/* The core's entry points: events, effects and queries. See envmove.h. The lead is in lead.c and
 * going.c, the other parts in room.c, grant.c and lease.c. look.c asks hosts how they are, and
 * decides what to move. */
#include "policy/envmove/internal.h"

#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "peer/base/err.h"
#include "peer/base/text.h"

const char *envmove_phase_text(enum envmove_phase p)
{
    switch (p) {
    case LEAD_LOOKING:
    case ROOM_LOOKING: return "looking";
    case LEAD_GRANTING: return "getting grants";
    case LEAD_ASKING: return "asking for room";
    case LEAD_GOING: return "going";
    case LEAD_BACKING_OFF: return "backing off";
    case LEAD_TAKING_OVER: return "taking over";
    case LEAD_GIVING_BACK: return "giving back";
    case LEAD_MOVED: return "moved";
    case LEAD_SPLIT: return "split";
    case LEAD_REFUSED:
    case ROOM_REFUSED: return "refused";
    case ROOM_SHIFTING: return "making room";
    case ROOM_LEASING: return "taking leases";
    case ROOM_CHECKING: return "checking limits";
    case ROOM_ROOM: return "room";
    case GRANT_WRITING:
    case LEASE_WRITING: return "writing";
    case GRANT_GRANTED: return "granted";
    case GRANT_GO: return "going";
    case LEASE_LEASED: return "leased";
    }
    return "?";
}

const char *envmove_guest_text(enum envmove_guest_state g)
{
    switch (g) {
    case ENVMOVE_WAITS: return "waits";
    case ENVMOVE_MOVES: return "moves";
    case ENVMOVE_MOVED: return "moved";
    case ENVMOVE_STUCK: return "stuck";
    case ENVMOVE_LEFT: return "left";
    }
    return "?";
}

void envmove_config_init(struct envmove_config *c)
{
    memset(c, 0, sizeof *c);
    c->domain = "that domain";
    c->automatic = true;
    c->per_host = 2;
    c->links = 4;
    c->arrivals = ENVMOVE_GUESTS;
    c->shifts_most = 8;
    c->shifts_hour = 16;
    c->cooldown = 10 * VI_MIN;
    c->return_wait = 24 * VI_HOUR;
    c->horizon = 10 * VI_MIN;
    c->range_high = 0.75;
    c->bandwidth_kbps = 100000;
    c->stream_kbps = 100 * 1024; /* four times what a busy CPU is taken to change */
    c->pause_s = 0.3;
    c->needed = 3;
    c->short_stale = 30 * VI_SEC;
}

/* ---- shared ---- */

struct envmove_effect *envmove_push(struct envmoves *s, enum envmove_effect_kind kind)
{
    struct envmove_effect *fx = queue_push(&s->effects, "envmove");
    if (!fx)
        return NULL;

    memset(fx, 0, offsetof(struct envmove_effect, data));
    fx->kind = kind;
    return fx;
}

bool envmove_has_turn(const struct envmoves *s, const struct vi_id *env)
{
    struct vi_id hosts[ENVMOVE_GUESTS];

    return s->cfg.hooks.turn && s->cfg.hooks.turn(s->cfg.hooks.arg, env, hosts) >= 0;
}

void envmove_fault(struct envmoves *s, const char *name)
{
    if (s->cfg.fault)
        s->cfg.fault(s->cfg.hooks.arg, name);
}

void envmove_tell(struct envmoves *s, const struct vi_id *move, const struct vi_id *env,
                  const char *fmt, ...)
{
    struct envmove_effect *fx = envmove_push(s, ENVMOVE_FX_NOTE);
    if (!fx)
        return;
    fx->id = *move;
    fx->env = *env;
    VI_FORMAT_ARGUMENTS(fx->why, sizeof fx->why, fmt);
}

void envmove_would(struct envmoves *s, const struct vi_id *domain)
{
    struct envmove_effect *last = queue_last(&s->effects);
    if (last && last->kind == ENVMOVE_FX_NOTE)
        last->peer = *domain;
}

void envmove_expect(struct envmoves *s, struct policy_outlook outlook)
{
    struct envmove_effect *last = queue_last(&s->effects);
    if (last && last->kind == ENVMOVE_FX_NOTE)
        last->outlook = outlook;
}

uint64_t envmove_asking(struct envmove_asked *a, vi_time now)
{
    a->at[++a->seq % 4] = now;
    return a->seq;
}

bool envmove_answered(const struct envmove_asked *a, uint64_t seq, vi_time *asked)
{
    if (seq == 0 || seq > a->seq || a->seq - seq >= 4)
        return false;
    *asked = a->at[seq % 4];
    return true;
}

static const char *fault_name(enum envmove_kind k)
{
    switch (k) {
    case ENVMOVE_MSG_GRANT: return "envmove.grant.sent";
    case ENVMOVE_MSG_GRANTED: return "envmove.granted.sent";
    case ENVMOVE_MSG_ASK: return "envmove.ask.sent";
    case ENVMOVE_MSG_SHIFT: return "envmove.shift.sent";
    case ENVMOVE_MSG_LEASE: return "envmove.lease.sent";
    case ENVMOVE_MSG_LEASED: return "envmove.leased.sent";
    case ENVMOVE_MSG_ROOM: return "envmove.room.sent";
    case ENVMOVE_MSG_GO: return "envmove.go.sent";
    case ENVMOVE_MSG_HELD: return "envmove.held.sent";
    default: return NULL;
    }
}

/* If a queue is full, it is lost, as may happen on the network. */
static void send_datagram(struct envmoves *s, const struct vi_id *to, const struct vi_id *move,
                          const uint8_t *data, size_t len)
{
    bool to_self = vi_id_equal(to, &s->cfg.self);
    struct own_message *own = to_self ? queue_push(&s->own, "envmove") : NULL;
    struct envmove_effect *fx = to_self ? NULL : envmove_push(s, ENVMOVE_FX_SEND);

    if (own) {
        own->len = len;
        memcpy(own->data, data, len);
    } else if (fx) {
        fx->peer = *to;
        fx->id = *move;
        fx->len = len;
        memcpy(fx->data, data, len);
    }
}

void envmove_send(struct envmoves *s, vi_time now, const struct vi_id *to,
                  const struct envmove_msg *m)
{
    const char *name = fault_name(m->kind);
    uint8_t whole[ENVMOVE_WHOLE_MAX], part[ENVMOVE_MESSAGE_MAX];
    int n = encode_as(envmove_msg, m, whole, sizeof whole);
    size_t len;
    (void)now;

    if (n <= ENVMOVE_MESSAGE_MAX)
        send_datagram(s, to, &m->move, whole, n > 0 ? (size_t)n : 0);
    else
        for (unsigned i = 0; (len = envmove_part(whole, (size_t)n, i, part)); i++)
            send_datagram(s, to, &m->move, part, len);
    if (name)
        envmove_fault(s, name);
}

/* Passes a message to the part that it is for, if the sender may say this. */
static void take(struct envmoves *s, vi_time now, const struct vi_id *from, struct envmove_msg *m)
{
    struct vi_id domain;
    enum envmove_kin kin = vi_id_equal(from, &s->cfg.self)
                               ? ENVMOVE_OWN
                               : s->cfg.hooks.kin(s->cfg.hooks.arg, from, &domain);
    if (kin == ENVMOVE_STRANGER)
        return;
    if (m->kind == ENVMOVE_MSG_PART) {
        const struct envmove_partial *whole = envmove_join(s, now, from, m);
        if (!whole || decode_as(envmove_msg, m, whole->data, whole->len))
            return;
    }

    switch (m->kind) {
    case ENVMOVE_MSG_ASK:
    case ENVMOVE_MSG_BACK:
        if (kin == ENVMOVE_FOREIGN)
            envmove_room_message(s, now, from, m);
        return;
    case ENVMOVE_MSG_WAIT:
    case ENVMOVE_MSG_ROOM:
    case ENVMOVE_MSG_REFUSE:
        if (kin == ENVMOVE_FOREIGN)
            envmove_lead_message(s, now, from, m);
        return;
    case ENVMOVE_MSG_UNFIT: /* from a host to its lead, and from that to the room */
        (kin == ENVMOVE_OWN ? envmove_lead_message : envmove_room_message)(s, now, from, m);
        return;
    case ENVMOVE_MSG_COUNT:
    case ENVMOVE_MSG_SEND: envmove_hosting_message(s, now, from, m); return;
    case ENVMOVE_MSG_COUNTED:
        if (kin == ENVMOVE_FOREIGN)
            envmove_census_message(s, &domain, m);
        return;
    case ENVMOVE_MSG_RENEW_LEASE: envmove_lease_message(s, now, from, m); return;
    case ENVMOVE_MSG_LEASED:
    case ENVMOVE_MSG_NOLEASE: /* for the room that planned the lease, or for the guest's host */
        if (kin == ENVMOVE_OWN)
            envmove_room_message(s, now, from, m);
        envmove_grant_message(s, now, from, m);
        return;
    default: break;
    }
    if (kin != ENVMOVE_OWN)
        return;
    switch (m->kind) {
    case ENVMOVE_MSG_LOOK:
    case ENVMOVE_MSG_SEEN: envmove_look_message(s, now, from, m); break;
    case ENVMOVE_MSG_WHEREABOUTS: envmove_whereabouts_heard(s, now, &m->whereabouts); break;
    case ENVMOVE_MSG_SHORT: envmove_decide_short(s, now, from); break;
    case ENVMOVE_MSG_GRANTED:
    case ENVMOVE_MSG_TRYING:
    case ENVMOVE_MSG_BUSY:
    case ENVMOVE_MSG_YIELD:
    case ENVMOVE_MSG_HELD:
    case ENVMOVE_MSG_NONE: envmove_lead_message(s, now, from, m); break;
    case ENVMOVE_MSG_GRANT:
    case ENVMOVE_MSG_TAKE:
    case ENVMOVE_MSG_RELEASE:
    case ENVMOVE_MSG_GO:
    case ENVMOVE_MSG_SHIFT: envmove_grant_message(s, now, from, m); break;
    case ENVMOVE_MSG_LEASE:
    case ENVMOVE_MSG_DROP: envmove_lease_message(s, now, from, m); break;
    case ENVMOVE_MSG_SHIFTED: envmove_room_message(s, now, from, m); break;
    default: break;
    }
}

/* ---- opening ---- */

static bool good(const struct envmove_config *c)
{
    return c->range_high > 0 && c->range_high < 1 && c->per_host > 0 && c->links > 0 &&
           c->arrivals > 0 && c->bandwidth_kbps > 0 && c->needed > 0 && c->horizon > 0 &&
           c->cooldown >= 0 && c->stream_kbps > 0;
}

struct envmoves *envmoves_new(const struct envmove_config *cfg, struct vi_rng *rng, vi_time now)
{
    struct envmoves *s;
    if (!good(cfg))
        return NULL;
    s = calloc(1, sizeof *s);
    if (!s)
        return NULL;
    s->cfg = *cfg;
    s->rng = rng;
    s->deciding = s->census.look = s->counting.look = -1;
    s->decide_wait = VI_MIN;
    s->decide_at = now;
    s->said_short = now - VI_MIN;
    return s;
}

bool envmoves_configure(struct envmoves *s, const struct envmove_config *cfg)
{
    struct vi_id boot = s->cfg.boot;
    if (!good(cfg))
        return false;
    s->cfg = *cfg;
    s->cfg.boot = boot;
    return true;
}

void envmoves_free(struct envmoves *s)
{
    for (unsigned i = 0; s && i < ENVMOVE_LOOKS; i++)
        free(s->looks[i].seen);
    for (unsigned i = 0; s && i < ENVMOVE_PARTIALS; i++)
        free(s->partial[i].data);
    free(s);
}

void envmoves_set_boot(struct envmoves *s, const struct vi_id *boot)
{
    s->cfg.boot = *boot;
}

void envmoves_set_automatic(struct envmoves *s, bool automatic)
{
    if (automatic && !s->cfg.automatic) { /* so far it only waited to repeat its advice */
        s->decide_at = 0;
        s->decide_wait = VI_MIN;
    }
    s->cfg.automatic = automatic;
}

const struct envmove_effect *envmoves_effect(struct envmoves *s)
{
    return queue_pop(&s->effects);
}

/* ---- events ---- */

static void tick(struct envmoves *s, vi_time now)
{
    s->ticked = now;
    envmove_look_tick(s, now);
    envmove_lease_tick(s, now);
    envmove_grant_tick(s, now);
    envmove_room_tick(s, now);
    envmove_lead_tick(s, now);
    envmove_decide_tick(s, now);
    envmove_census_tick(s, now);
    envmove_hosting_tick(s, now);
}

static void take_short(struct envmoves *s, vi_time now, const struct envmove_event *ev)
{
    struct envmove_msg m = {
        .kind = ENVMOVE_MSG_SHORT, .env = ev->env, .kb = ev->kb, .pct = ev->pct};
    struct vi_id rep;
    if (now - s->said_short < ENVMOVE_AGAIN ||
        !s->cfg.hooks.representative(s->cfg.hooks.arg, NULL, &rep))
        return; /* the next evaluation says it again */
    s->said_short = now;
    envmove_send(s, now, &rep, &m);
}

static int take_record(struct envmoves *s, vi_time now, const struct envmove_event *ev)
{
    static struct envmove_grant g;
    struct envmove_lease e;
    struct vi_id boot;
    bool is_lease;
    int err = envmove_record_decode(&is_lease, &g, &e, &boot, ev->data, ev->len);
    struct envmove_effect *fx;
    if (err)
        return err;
    if (vi_id_equal(&boot, &s->cfg.boot) || (!is_lease && g.phase == GRANT_GO)) {
        if (is_lease)
            return envmove_lease_recover(s, now, &e);
        envmove_grant_recover(s, now, &g);
        return 0;
    }
    /* it was written before a reboot, so nobody relies on it any more */
    fx = envmove_push(s, ENVMOVE_FX_FORGET);
    if (fx)
        fx->id = ev->id;
    return 0;
}

static int start(struct envmoves *s, vi_time now, const struct envmove_event *ev)
{
    struct envmove_env env;
    struct vi_id rep, id = ev->id;
    bool is_ordered = ev->kind == ENVMOVE_EV_START;
    if (!s->represents)
        return VI_ESTATE;
    if (!s->cfg.hooks.env(s->cfg.hooks.arg, &ev->env, &env) ||
        !s->cfg.hooks.representative(s->cfg.hooks.arg, &ev->domain, &rep))
        return VI_ENOTFOUND;

    if (!is_ordered)
        envmove_mark_by_policy(&id, &ev->env);
    return envmove_lead_start(s, now, &id, &ev->env, &ev->domain, 1, is_ordered);
}

static void made_abroad(struct envmoves *s, vi_time now, const struct envmove_event *ev)
{
    struct vi_id rep;

    envmove_whereabouts_made(s, now, ev);
    if (s->cfg.hooks.representative(s->cfg.hooks.arg, NULL, &rep))
        envmove_whereabouts_tell(s, now, &ev->env, &rep);
}

static void message(struct envmoves *s, vi_time now, const struct vi_id *from, const uint8_t *data,
                    size_t len)
{
    struct envmove_msg m;
    if (decode_as(envmove_msg, &m, data, len) == 0)
        take(s, now, from, &m);
}

static int step(struct envmoves *s, vi_time now, const struct envmove_event *ev)
{
    switch (ev->kind) {
    case ENVMOVE_EV_TICK: tick(s, now); return 0;
    case ENVMOVE_EV_REPRESENT: s->represents = ev->on; return 0;
    case ENVMOVE_EV_START:
    case ENVMOVE_EV_TURN: return start(s, now, ev);
    case ENVMOVE_EV_CANCEL: return envmove_lead_cancel(s, now, &ev->id);
    case ENVMOVE_EV_SHORT: take_short(s, now, ev); return 0;
    case ENVMOVE_EV_MESSAGE: message(s, now, &ev->peer, ev->data, ev->len); return 0;
    case ENVMOVE_EV_PERSISTED:
        if (!envmove_grant_persisted(s, now, &ev->id, ev->err))
            (void)envmove_lease_persisted(s, now, &ev->id, ev->err);
        return 0;
    case ENVMOVE_EV_MOVED: envmove_grant_moved(s, now, ev); return 0;
    case ENVMOVE_EV_TRIED: envmove_grant_tried(s, now, ev); return 0;
    case ENVMOVE_EV_CAME: envmove_lease_came(s, now, &ev->guest); return 0;
    case ENVMOVE_EV_RECORD: return take_record(s, now, ev);
    case ENVMOVE_EV_MADE_ABROAD: made_abroad(s, now, ev); return 0;
    case ENVMOVE_EV_KEPT: return envmove_whereabouts_load(s, now, ev->data, ev->len);
    }
    return VI_EINVAL;
}

/* One step, and then what this host has said to itself in it. */
static int all_of(struct envmoves *s, vi_time now, const struct envmove_event *ev)
{
    int err = step(s, now, ev);
    for (unsigned most = 4 * ENVMOVE_OWN_MSGS; queue_count(&s->own) > 0 && most > 0; most--) {
        struct own_message own = *(struct own_message *)queue_pop(&s->own);
        message(s, now, &s->cfg.self, own.data, own.len);
    }
    return err;
}

int envmoves_step(struct envmoves *s, vi_time now, const struct envmove_event *ev)
{
    queue_rewind(&s->effects);
    queue_rewind(&s->own);

    int err = all_of(s, now, ev);
    struct envmove_event tick = {.kind = ENVMOVE_EV_TICK};
    /* If an answer allows something, do it at once, and don't wait for the next tick. */
    if (ev->kind == ENVMOVE_EV_MESSAGE || ev->kind == ENVMOVE_EV_PERSISTED ||
        ev->kind == ENVMOVE_EV_MOVED || ev->kind == ENVMOVE_EV_TRIED)
        (void)all_of(s, now, &tick);
    return err;
}

/* While any part is active, it checks its times once a second. None of them needs to be more
 * exact. */
vi_time envmoves_deadline(const struct envmoves *s)
{
    bool busy =
        s->grant.used || s->last.used || s->deciding >= 0 || s->census.of || s->counting.look >= 0;
    vi_time t = VI_NEVER, shown, soon = s->ticked + VI_SEC / 2;
    for (unsigned i = 0; i < ENVMOVE_LEADS; i++)
        if (s->lead[i].used) {
            busy |= !s->lead[i].over;
            shown = s->lead[i].entered +
                    (s->lead[i].phase == LEAD_SPLIT ? ENVMOVE_SPLIT_SHOWN : ENVMOVE_SHOWN_FOR);
            t = shown < t ? shown : t;
        }
    for (unsigned i = 0; i < ENVMOVE_ROOMS; i++)
        busy |= s->room[i].used;
    for (unsigned i = 0; i < ENVMOVE_LEASES; i++)
        busy |= s->lease[i].used;
    for (unsigned i = 0; i < ENVMOVE_SHIFTING; i++)
        busy |= s->shifting[i].used;
    for (unsigned i = 0; s->represents && i < ENVMOVE_SHORTS; i++)
        busy |= s->shorts[i].used;
    for (unsigned i = 0; i < s->n_tracked; i++)
        t = s->tracked[i].next < t ? s->tracked[i].next : t;
    return busy || t < soon ? soon : t;
}

/* ---- queries ---- */

bool envmove_holds(const struct envmoves *s, const struct vi_id *guest)
{
    const struct envmove_grant *g = &s->grant;
    for (unsigned i = 0; g->used && i < g->plan.n; i++)
        if (vi_id_equal(&g->plan.g[i].uuid, guest) && vi_id_equal(&g->plan.g[i].from, &s->cfg.self))
            return g->plan.g[i].state != ENVMOVE_LEFT && g->plan.g[i].state != ENVMOVE_MOVED;
    return false;
}

static void view_plan(struct envmove_view *v, const struct envmove_places *p)
{
    v->env = p->env;
    v->n = p->n;
    for (unsigned i = 0; i < p->n; i++) {
        v->guest[i].uuid = p->g[i].uuid;
        v->guest[i].from = p->g[i].from;
        v->guest[i].to = p->g[i].to;
        v->guest[i].kb = p->g[i].kb;
        v->guest[i].state = p->g[i].state;
    }
}

static void view_lead(struct envmove_view *v, const struct envmove_lead *l,
                      const struct envmoves *s)
{
    v->part = ENVMOVE_LEAD;
    v->phase = l->phase;
    v->id = l->id;
    v->domain = l->domain < l->n_domains ? l->domains[l->domain] : l->plan.domain;
    v->lead = s->cfg.self;
    v->since = l->since;
    v->over = l->over;
    memcpy(v->why, l->why, sizeof v->why);
    view_plan(v, &l->plan);
}

static void view_room(struct envmove_view *v, const struct envmove_room *r)
{
    v->part = ENVMOVE_ROOM;
    v->phase = r->phase;
    v->id = r->move;
    v->domain = r->domain;
    v->lead = r->lead;
    v->since = r->since;
    v->over = r->phase == ROOM_REFUSED;
    memcpy(v->why, r->why, sizeof v->why);
    view_plan(v, &r->plan);
    for (unsigned i = 0; i < r->plan.n; i++)
        v->guest[i].to = r->place[i].host;
}

/* Shows this host's own guests only, because it knows little about the others. */
static void view_grant(struct envmove_view *v, const struct envmove_grant *g,
                       const struct vi_id *self)
{
    unsigned n = 0;
    v->part = ENVMOVE_GRANT;
    v->phase = g->phase;
    v->id = g->move;
    v->domain = g->plan.domain;
    v->lead = g->plan.lead;
    v->since = g->since;
    v->until = g->until;
    v->over = g->over;
    memcpy(v->why, g->why, sizeof v->why);
    view_plan(v, &g->plan);
    for (unsigned i = 0; i < v->n; i++)
        if (vi_id_equal(&v->guest[i].from, self))
            v->guest[n++] = v->guest[i];
    v->n = n;
}

static void view_lease(struct envmove_view *v, const struct envmove_lease *e,
                       const struct vi_id *self)
{
    v->part = ENVMOVE_LEASE;
    v->phase = e->phase;
    v->id = e->move;
    v->env = e->env;
    v->lead = e->asker;
    v->since = e->since;
    v->until = e->until;
    v->n = 1;
    v->guest[0].uuid = e->guest;
    v->guest[0].from = e->from;
    v->guest[0].to = *self;
    v->guest[0].kb = e->kb;
}

bool envmove_next(const struct envmoves *s, unsigned *pos, struct envmove_view *out)
{
    memset(out, 0, sizeof *out);
    for (; *pos < ENVMOVE_LEADS + ENVMOVE_ROOMS + 2 + ENVMOVE_LEASES; (*pos)++) {
        unsigned i = *pos;
        if (i < ENVMOVE_LEADS) {
            if (!s->lead[i].used)
                continue;
            view_lead(out, &s->lead[i], s);
        } else if ((i -= ENVMOVE_LEADS) < ENVMOVE_ROOMS) {
            if (!s->room[i].used)
                continue;
            view_room(out, &s->room[i]);
        } else if ((i -= ENVMOVE_ROOMS) < 2) {
            const struct envmove_grant *g = i ? &s->last : &s->grant;
            if (!g->used)
                continue;
            view_grant(out, g, &s->cfg.self);
        } else {
            if (!s->lease[i - 2].used)
                continue;
            view_lease(out, &s->lease[i - 2], &s->cfg.self);
        }
        (*pos)++;
        return true;
    }
    return false;
}
