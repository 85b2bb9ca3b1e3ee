/* Simulated peers: their nodes in the engine, what they send each other, and the world that they
 * act upon. See violin.h. */
#include "tests/sim/peers/violin.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "gossip/codec.h"
#include "overlay/session/mesh_internal.h"
#include "peer/base/err.h"
#include "tests/sim/peers/violin_internal.h"

const char *const violin_channels[VIOLIN_CHANNELS] = {
    "membership", "federation", "calls", "handovers", "moves", "summaries", "sessions"};

_Static_assert(PW_NOWHERE == NOBODY, "hosts and guests have the numbers of policy_world");

#define ORDER_AGAIN VI_SEC
#define SKIP_AGAIN  (100 * VI_MSEC)
#define START_OVER  (5 * VI_SEC) /* the hosts don't all start at once */

void violin_config_init(struct violin_config *c, uint64_t seed)
{
    *c = (struct violin_config){
        .seed = seed,
        .layers = 1,
        .warm_up = VIOLIN_WARM_UP,
        .net = {.delay_min = VI_MSEC, .delay_max = 20 * VI_MSEC, .loss = .01}};
}

/* ---- ids ---- */

struct vn_host *vn_of(const struct simhost *sim)
{
    return &((struct violin *)sim->site)->host[sim->n];
}

struct vn_host *vn_host(struct violin *v, unsigned n)
{
    return world_node(v->site.w, n);
}

unsigned vn_host_of(const struct violin *v, const struct vi_id *id)
{
    return directory_find(&v->site.directory, id);
}

unsigned vn_domain_of(const struct violin *v, const struct vi_id *id)
{
    for (unsigned d = 0; d < v->pw->s->n_domains; d++)
        if (vi_id_equal(&v->domain_id[d], id))
            return d;
    return PW_NOWHERE;
}

unsigned vn_guest_of(const struct violin *v, const struct vi_id *id)
{
    return id_number(id, 'g', v->pw->n_guests);
}

unsigned vn_env_of(const struct violin *v, const struct vi_id *id)
{
    return id_number(id, 'e', v->pw->s->n_envs);
}

unsigned vn_env_of_tag(const struct violin *v, const uint8_t tag[ENV_TAG_SIZE])
{
    unsigned n;

    memcpy(&n, tag + 4, 4);
    return n < v->pw->s->n_envs && !memcmp(v->env_id[n].b, tag, ENV_TAG_SIZE) ? n : PW_NOWHERE;
}

vi_time vn_now(const struct vn_host *h)
{
    return simhost_now(h->sim);
}

/* ---- out ---- */

static uint32_t *session_with(struct vn_host *h, unsigned n, unsigned layer)
{
    const struct pw_domain *d = &h->v->pw->s->domain[h->m.domain];

    return &h->session_s[layer * d->hosts + n - d->first];
}

static void count_session(struct vn_host *h, unsigned n, unsigned layer, unsigned back)
{
    struct vn_host *other = vn_host(h->v, n);
    uint32_t now_s = (uint32_t)(world_now(h->v->site.w) / VI_SEC), *began;

    if (!other || other->m.domain != h->m.domain)
        return;
    began = session_with(h, n, layer);
    if (*began && now_s - *began < MESH_REKEY_AFTER / VI_SEC)
        return;
    *began = *session_with(other, h->m.n, back) = now_s;
    h->v->count.bytes[VIOLIN_SESSIONS] += VIOLIN_SESSION_BYTES;
}

/* In the engine a datagram is its channel, its sender's layer, and the message. */
void vn_send(struct vn_host *h, enum violin_channel c, const struct vi_id *to, const uint8_t *data,
             size_t len)
{
    uint8_t buf[2 + GOSSIP_DATAGRAM_MAX + 100];
    unsigned n = vn_host_of(h->v, to), layer, back;

    if (n == PW_NOWHERE || len == 0 || len + 2 > sizeof buf)
        return;
    buf[0] = (uint8_t)c;
    layer = vn_layer_of(h->v, n, to->b);
    back = (h->v->cfg.layers - layer) % h->v->cfg.layers;
    buf[1] = (uint8_t)back;
    memcpy(buf + 2, data, len);
    vn_mirror_shift(h->v, buf + 2, len, back);
    if (back && c == VIOLIN_HANDOVER)
        vn_mirror_sign(h, buf + 2, len);
    count_session(h, n, layer, back);
    h->v->count
        .bytes[c == VIOLIN_GOSSIP && len > 1 && data[1] >= GOSSIP_DIGEST ? VIOLIN_STORE : c] +=
        len + VIOLIN_OVERHEAD;
    world_send(h->v->site.w, h->m.n, n, buf, len + 2);
}

static void send_for_host(struct simhost *sim, enum site_channel c, const struct vi_id *to,
                          const uint8_t *data, size_t len)
{
    vn_send(vn_of(sim), c == SITE_HANDOVER ? VIOLIN_HANDOVER : VIOLIN_ENVMOVE, to, data, len);
}

bool vn_ask(struct vn_probing about, const struct vi_id *whom, unsigned method,
            const uint8_t *question, size_t len, call_done *done)
{
    struct vn_host *h = about.h;

    for (struct vn_probing *p = h->probing; p < h->probing + CALLS_MAX; p++)
        if (!p->used) {
            *p = about;
            p->used = !calls_ask(h->calls, vn_now(h), whom, method, question, len, done, p);
            return p->used;
        }
    return false;
}

/* ---- nodes ---- */

static void pump(struct simhost *sim)
{
    struct vn_host *h = vn_of(sim);
    struct envmove_event rep = {.kind = ENVMOVE_EV_REPRESENT, .on = h->m.fed != NULL};
    bool more = true;

    while (more) {
        more = vn_policy_pump(h);
        more |= vn_turns_pump(h);
        if (rep.on != h->represents) {
            h->represents = rep.on;
            (void)envmoves_step(h->sim->moves, vn_now(h), &rep);
        }
        more |= simhost_carry_out(sim);
    }
    vn_gossip_pump(h);
}

void vn_pump(struct vn_host *h)
{
    pump(h->sim);
}

static void send_call(void *arg, const struct vi_id *peer, const uint8_t *data, size_t len)
{
    vn_send(arg, VIOLIN_CALL, peer, data, len);
}

static int answer_call(void *arg, const struct vi_id *from, unsigned method, const uint8_t *body,
                       size_t len, uint8_t *out)
{
    struct vn_host *h = arg;

    switch (method) {
    case CALL_LOAD: return vn_policy_probed(h, from, body, len, out);
    case CALL_HISTORY: return policy_history_tell(h->policy, vn_now(h), body, len, out);
    case CALL_MOVES: return vn_rules_moves(h, from, body, len, out);
    case CALL_DECLARE: member_declared(&h->m, from, vn_now(h)); return 0;
    case CALL_REDIRECT: member_redirected(&h->m, body, len, vn_now(h)); return 0;
    case CALL_TURNS: vn_turns_message(h, from, body, len); return CALL_LATER;
    default: return VI_EUNSUPPORTED;
    }
}

static void stop(void *node)
{
    struct vn_host *h = node;

    member_close(&h->m);
    simhost_close(h->sim);
    policy_free(h->policy);
    turns_free(h->turns);
    free(h->waiting);
    calls_free(h->calls);
    free(h->view);
    free(h->session_s);
}

static void *start(void *arg, unsigned n, vi_time now)
{
    struct violin *v = arg;
    struct vn_host *h = &v->host[n];
    struct call_hooks hooks = {.arg = h, .send = send_call, .answer = answer_call};

    (void)now;
    h->v = v;
    h->sim = &v->site.host[n];
    h->m = (struct member){
        .directory = &v->site.directory, .pool = v->pool, .n = n, .domain = v->pw->host[n].domain};
    h->view = zeroed(v->pw->s->n_domains, sizeof *h->view);
    h->session_s =
        zeroed(v->pw->s->domain[h->m.domain].hosts * v->cfg.layers, sizeof *h->session_s);

    h->calls = must_have(calls_new(&hooks, &h->sim->who->rng));
    vn_gossip_open(h);
    vn_policy_open(h);
    simhost_open(h->sim);
    if (v->cfg.turns)
        vn_turns_open(h);
    return h;
}

static void deliver(void *node, vi_time now, unsigned from, const uint8_t *data, size_t len)
{
    struct vn_host *h = node;
    struct vi_id id = vn_image(h->v, from, data[1]);
    enum violin_channel c = (enum violin_channel)data[0];

    if (c == VIOLIN_GOSSIP || c == VIOLIN_FEDERATION) {
        if (c == VIOLIN_FEDERATION || h->v->pw->host[from].domain == h->m.domain)
            member_receive(&h->m, c == VIOLIN_FEDERATION, &id, data + 2, len - 2, now);
        vn_gossip_pump(h);
        return; /* nothing of the others' can have changed */
    }

    if (c == VIOLIN_CALL)
        calls_message(h->calls, now, &id, data + 2, len - 2);
    else
        simhost_receive(h->sim, c == VIOLIN_HANDOVER ? SITE_HANDOVER : SITE_MOVE, &id, data + 2,
                        len - 2);
    vn_pump(h);
}

static void tick(void *node, vi_time now)
{
    struct vn_host *h = node;

    member_tick(&h->m, now);
    if (calls_deadline(h->calls) <= now)
        calls_tick(h->calls, now);
    simhost_tick(h->sim);
    vn_policy_tick(h);
    vn_pump(h);
}

static vi_time deadline(const void *node)
{
    const struct vn_host *h = node;

    vi_time at = sooner(sooner(vn_gossip_deadline(h), calls_deadline(h->calls)),
                        sooner(simhost_deadline(h->sim), policy_deadline(h->policy)));

    return h->turns ? sooner(at, turns_deadline(h->turns)) : at;
}

/* ---- time ---- */

void vn_catch_up(struct violin *v)
{
    if (v->begun)
        pw_advance(v->pw, world_now(v->site.w) - v->begin);
}

/* What the guests' world did by itself is known to the hypervisors. */
static void take_notes(struct violin *v)
{
    vn_hv_streams(v);
    if (v->has_turn_come) {
        v->has_turn_come = false;
        vn_catch_up(v);
        pw_create_due(v->pw);
    }
    while (v->notes_taken < v->pw->n_notes) {
        const struct pw_note n = v->pw->note[v->notes_taken++];

        v->acted_at = world_now(v->site.w);
        if (n.kind == PW_CREATED)
            vn_hv_created(v, n.env);
        else if (n.kind == PW_FINISHED)
            vn_hv_ended(v, n.env);
        else if (n.kind == PW_STOPS)
            vn_hv_job_changed(v, n.env);
        else if (n.kind >= PW_SAVES)
            vn_hv_changed(v, n.from);
        if (n.kind == PW_CREATED || n.kind == PW_REFUSED)
            vn_turns_order(v, n.env, n.kind == PW_CREATED);
    }
}

/* An operator orders it where the domain's representative is, until it is taken. */
static bool give_order(struct violin *v, const struct pw_order *o)
{
    unsigned first = v->pw->guest[v->pw->env[o->env].first].host;

    for (unsigned n = 0; first != PW_NOWHERE && n < v->pw->s->n_hosts; n++) {
        struct vn_host *h = vn_host(v, n);

        if (h && h->m.fed && h->m.domain == v->pw->host[first].domain) {
            int err = vn_moves_order(h, o->env, o->domain);

            return err == 0 || err == VI_EEXIST;
        }
    }
    return false;
}

static void orders(struct violin *v)
{
    const struct pw_scenario *s = v->pw->s;

    while (v->next_order < s->n_orders && s->order[v->next_order].at <= v->pw->now &&
           v->order_again <= v->pw->now) {
        if (!give_order(v, &s->order[v->next_order])) {
            v->order_again = v->pw->now + ORDER_AGAIN;
            return;
        }
        v->next_order++;
    }
}

static vi_time next_order_at(const struct violin *v)
{
    vi_time at = v->next_order < v->pw->s->n_orders ? v->pw->s->order[v->next_order].at : VI_NEVER;

    return at == VI_NEVER || at > v->order_again ? at : v->order_again;
}

static void go_on(struct violin *v, vi_time t, bool until_over)
{
    if (!v->begun) {
        world_run(v->site.w, v->begin);
        v->begun = true;
        if (v->pw->placer.place)
            pw_create_due(v->pw);
        vn_catch_up(v);
    }
    while (v->pw->now < t && !(until_over && pw_over(v->pw))) {
        vi_time next;

        take_notes(v);
        orders(v);
        next = sooner(pw_next(v->pw), sooner(t, next_order_at(v)));
        if (v->pw->s->is_quick) {
            vn_skip(v, next);
            next = sooner(sooner(next, pw_next(v->pw)), v->pw->now + SKIP_AGAIN);
        }
        while (world_step(v->site.w, v->begin + next)) {
            take_notes(v);
            next = sooner(next, pw_next(v->pw));
        }
        world_run(v->site.w, v->begin + next);
        vn_catch_up(v);
        take_notes(v);
    }
}

void violin_run(struct violin *v, vi_time t)
{
    go_on(v, t, false);
}

void violin_play(struct violin *v)
{
    go_on(v, v->pw->s->length, true);
}

/* ---- the lot ---- */

static void start_one(void *arg, struct world *w, uint64_t n)
{
    (void)arg;
    world_start(w, (unsigned)n);
}

static void make_ids(struct violin *v)
{
    const struct pw_scenario *s = v->pw->s;

    v->domain_id = zeroed(s->n_domains, sizeof *v->domain_id);
    for (unsigned d = 0; d < s->n_domains; d++)
        federation_domain_key(&v->domain_id[d], s->domain[d].name);

    v->env_id = zeroed(s->n_envs, sizeof *v->env_id);
    for (unsigned e = 0; e < s->n_envs; e++)
        v->env_id[e] = numbered_id('e', e);
}

struct violin *violin_new(const struct violin_config *cfg, struct pw_world *pw)
{
    struct violin *v = zeroed(1, sizeof *v);
    struct site_config site = {.world = {.seed = cfg->seed,
                                         .nodes = pw->s->n_hosts,
                                         .net = cfg->net,
                                         .ops = {start, stop, deliver, tick, deadline},
                                         .arg = v},
                               .hooks = {.pump = pump,
                                         .handover_effect = vn_handover_effect,
                                         .move_effect = vn_moves_effect,
                                         .trial = vn_moves_trial,
                                         .admit = vn_handover_admit,
                                         .operate = vn_hv_operate,
                                         .describe = vn_handover_describe,
                                         .configure_moves = vn_moves_configure,
                                         .send = send_for_host},
                               .id_bytes = VN_ID_SHARED,
                               .write_min = 2 * VI_MSEC,
                               .write_spread = 10 * VI_MSEC,
                               .operation = 5 * VI_MSEC};

    site_open(&v->site, &site);
    v->cfg = *cfg;
    v->pw = pw;
    v->host = zeroed(pw->s->n_hosts, sizeof *v->host);
    v->pool = must_have(gossip_pool_new());
    if (pw->s->systems_place || cfg->turns)
        pw->placer = (struct pw_placer){vn_place, v};
    make_ids(v);
    vn_rules_open(v);
    vn_mirror_open(v);

    v->begin = world_now(v->site.w) + cfg->warm_up;
    for (unsigned n = 0; n < pw->s->n_hosts; n++)
        world_at(v->site.w,
                 world_now(v->site.w) +
                     (vi_time)(vi_rng_unit(world_rng(v->site.w)) * (double)START_OVER),
                 start_one, v, n);
    return v;
}

void violin_free(struct violin *v)
{
    site_close(&v->site);
    gossip_pool_free(v->pool);
    free(v->id_filter);
    free(v->host);
    free(v->domain_id);
    free(v->env_id);
    free(v->epoch);
    for (unsigned k = 0; k < 2; k++)
        free(v->took[k].ns);
    free(v);
}

/* ---- figures ---- */

uint64_t violin_hash(const struct violin *v)
{
    uint64_t hash = world_hash(v->site.w);

    for (unsigned k = 0; k < v->pw->n_notes; k++) {
        const struct pw_note *n = &v->pw->note[k];

        hash =
            (hash ^ (uint64_t)n->at ^ (uint64_t)n->kind << 56 ^ (uint64_t)n->env << 40 ^ n->guest) *
            UINT64_C(1099511628211);
    }
    return hash;
}

const struct violin_count *violin_count(const struct violin *v)
{
    return &v->count;
}

void violin_count_reset(struct violin *v)
{
    memset(&v->count, 0, sizeof v->count);
    v->took[0].n = v->took[1].n = 0;
}

static int by_value(const void *a, const void *b)
{
    uint32_t x = *(const uint32_t *)a, y = *(const uint32_t *)b;

    return x < y ? -1 : x > y;
}

static bool spread(uint32_t *list, size_t n, double *median, double *p99)
{
    if (!n)
        return false;
    qsort(list, n, sizeof list[0], by_value);
    *median = list[n / 2];
    *p99 = list[n - 1 - n / 100];
    return true;
}

bool violin_evaluations(const struct violin *v, bool looked, double *median, double *p99)
{
    return spread(v->took[looked].ns, v->took[looked].n, median, p99);
}

bool violin_ages(const struct violin *v, double *median, double *p99, double *fresh)
{
    size_t n = 0, most = 0, young = 0;
    uint32_t *age;
    bool ok;

    for (unsigned d = 0; d < v->pw->s->n_domains; d++)
        most += (size_t)v->pw->s->domain[d].hosts * v->pw->s->domain[d].hosts * v->cfg.layers;
    age = zeroed(most, sizeof *age);
    for (unsigned h = 0; h < v->pw->s->n_hosts; h++) {
        const struct vn_host *host = vn_host((struct violin *)(uintptr_t)v, h);
        struct gossip_summary s;
        size_t pos = 0;

        while (host && n < most && gossip_summary_next(host->m.gossip, vn_now(host), &pos, &s))
            if (!vi_id_equal(&s.id, &v->site.directory.of[h].id))
                age[n++] = (uint32_t)(s.age / VI_MSEC);
    }
    ok = spread(age, n, median, p99);
    while (young < n && age[young] <= POLICY_FRESH / VI_MSEC)
        young++;
    *fresh = (double)young / v->pw->s->n_hosts;
    free(age);
    *median /= 1e3;
    *p99 /= 1e3;
    return ok;
}
