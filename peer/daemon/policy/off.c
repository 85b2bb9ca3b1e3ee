/* Finds another host for a guest that is off: for `violin migrate`, for a drain, and for `violin
 * guest start` if this host has no room. The policy core knows only guests that run. A new guest,
 * and a node in mode `auto`, also leave for CPUs that aren't claimed, since that costs no pause
 * yet.
 *
 *   WAITS until the guest is off → ASKS the hosts → OFFERS it to the one with the most free memory
 *
 * After a failure the next host is tried. An operator is answered when one has accepted. */
#include "peer/daemon/policy/internal.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "peer/base/array.h"
#include "peer/base/fail.h"
#include "peer/base/index/lists.h"
#include "peer/base/phrases.h"
#include "peer/base/text.h"
#include "peer/daemon/federation/visitors.h"
#include "peer/daemon/provision/deleted.h"
#include "peer/daemon/provision/place/loads.h"

#define LOOK_AGAIN      (200 * VI_MSEC)
#define ASK_AGAIN       (1 * VI_SEC)
#define FIGURES_MOST    (3 * VI_SEC)  /* until this host's own figures are up to date */
#define OFF_WITHIN      (20 * VI_SEC) /* then a guest that may only be rebooting is given up */
#define IMAGES_WITHIN   (2 * VI_MIN)  /* while an operator waits */
#define DRAINED_AT_ONCE 2
#define STARTS_AT_ONCE  2 /* that leave for lack of memory: by default a host takes no more */
#define SENT_AT_ONCE    8
#define FAILURE_KEPT    (5 * VI_SEC)

static struct errand *errand_of(const struct daemon *d, const struct vi_id *guest)
{
    for (struct errand *e = d->orders->errands; e < d->orders->errands + ERRANDS; e++)
        if (e->state != ERRAND_FREE && vi_id_equal(&e->guest, guest))
            return e;
    return NULL;
}

/* NULL: there is no room. */
static struct errand *errand_new(struct daemon *d, const struct vi_id *guest, struct rpc_call *call)
{
    for (struct errand *e = d->orders->errands; e < d->orders->errands + ERRANDS; e++)
        if (e->state == ERRAND_FREE) {
            *e =
                (struct errand){ERRAND_WAITS, .call = call, .guest = *guest, .began = daemon_now()};
            return e;
        }
    return NULL;
}

/* ---- its end ---- */

static void start_here(struct daemon *d, struct errand *e)
{
    e->state = ERRAND_FREE;
    if (e->call)
        guests_start(d, e->call, &e->guest);
}

static void keep_failure(struct errand *e, const char *why)
{
    if (why != e->why)
        snprintf(e->why, sizeof e->why, "%s", why);
    e->state = ERRAND_FAILED;
    e->again = daemon_now() + FAILURE_KEPT;
}

/* A start is tried here after all: the hypervisor may find more room than the policy grants. */
static void give_up(struct daemon *d, struct errand *e, int err, const char *why)
{
    struct kept_guest *g = keeper_find(d->keeper, &e->guest);
    bool has_name = g && g->is.name[0]; /* a removed guest may leave the record of its owner */

    e->state = ERRAND_FREE;
    if (g && e->kind == ERRAND_DRAIN)
        snprintf(g->stays, sizeof g->stays, "%.*s", GUEST_WHY - 1, why);
    if (e->kind == ERRAND_SEND)
        keep_failure(e, why);
    else if (e->kind == ERRAND_START)
        start_here(d, e);
    else if (e->call)
        rpc_error(e->call, err, "%s stays on %s: %s", has_name ? g->is.name : "the guest",
                  d->me.name, why);
}

static void wait_for(struct errand *e, vi_time pause)
{
    e->state = ERRAND_WAITS;
    e->again = daemon_now() + pause;
}

bool policy_off_moved(struct daemon *d, const struct vi_id *guest, int err, const char *why)
{
    struct errand *e = errand_of(d, guest);
    if (!e || e->state != ERRAND_OFFERS)
        return false;
    if (host_is_moving(d, guest))
        return true; /* an earlier handover has ended */
    if (!err && e->is_new)
        provision_disk_left_unused(d, guest);
    if (!err || (!e->call && e->kind != ERRAND_DRAIN && e->kind != ERRAND_SEND)) {
        if (e->call) /* the event loop has stood still for the whole handover */
            rpc_error(e->call, VI_ESTATE, "it has migrated to %s", net_member_name(d, &e->peer));
        e->state = ERRAND_FREE;
        return true;
    }
    if (e->call && !strcmp(why, PHRASE_CANCELLED)) {
        give_up(d, e, VI_ECANCELED, why);
        return true;
    }

    e->why[0] = '\0';
    if (err == VI_EREFUSED)
        vi_text_add(e->why, sizeof e->why, "%s hasn't taken it: ", net_member_name(d, &e->peer));
    vi_text_add(e->why, sizeof e->why, "%s", why);

    bool is_early =
        e->kind == ERRAND_SEND && err == VI_EAGAIN && daemon_now() - e->began < OFF_WITHIN;
    if (is_early ||
        (images_awaited(why) && (!e->call || daemon_now() - e->began < IMAGES_WITHIN))) {
        wait_for(e, ASK_AGAIN);
    } else if (e->named || e->n_failed == ARRAY_SIZE(e->failed)) {
        give_up(d, e, err, e->why);
    } else {
        e->failed[e->n_failed++] = e->peer;
        wait_for(e, 0);
    }
    return true;
}

/* ---- where to ---- */

static bool waits_for_job(const struct daemon *d, const struct vi_id *guest)
{
    return host_job_keeping(d, guest).verdict != JOB_RUNS_BESIDE;
}

static void offer(struct daemon *d, struct errand *e)
{
    static const char *const reasons[] = {
        [ERRAND_DRAIN] = "it is off, and its host is being drained",
        [ERRAND_MIGRATE] = "ordered by an operator",
        [ERRAND_START] = "an operator starts it, and its host has no room",
        [ERRAND_SEND] = "it is about to start, and has its place there"};
    const struct handover_wish wish = {.salvage = e->salvage,
                                       .drops_snapshots =
                                           e->drops_snapshots && e->kind == ERRAND_MIGRATE,
                                       .forced = e->force && e->kind == ERRAND_MIGRATE,
                                       .keeps_thin = e->kind == ERRAND_MIGRATE,
                                       .crowds = e->kind == ERRAND_START,
                                       .is_awaited = e->kind == ERRAND_SEND};
    char why[HANDOVER_WHY];
    if (e->kind == ERRAND_DRAIN && waits_for_job(d, &e->guest)) {
        e->state = ERRAND_FREE; /* policy_off_drain() comes back to it */
        return;
    }

    int err = handover_start_off(d, &e->guest, &e->peer,
                                 e->kind == ERRAND_START ? HANDOVER_STARTS : HANDOVER_STAYS_OFF,
                                 reasons[e->kind], &wish, why, sizeof why);
    e->state = ERRAND_OFFERS;
    if (err)
        give_up(d, e, err, why);
}

static bool is_ruled_out(struct daemon *d, const struct kept_guest *g, const struct vi_id *host,
                         char rule[POLICY_RULE_TEXT])
{
    const struct env *env = envs_by_id(d, &g->is.env);
    return env && places_rules_against(d, env, &g->is.uuid, host, rule);
}

static struct place_guest size_of(const struct kept_guest *g)
{
    struct hv_description desc;

    return guest_described(&g->is, &desc)
               ? (struct place_guest){.kb = desc.target_kb, .vcpus = desc.vcpus}
               : (struct place_guest){0};
}

/* A guest that stays off needs no memory. A host says by itself whether it has space for disks. */
static struct place_guest describe(struct daemon *d, const struct errand *e,
                                   const struct kept_guest *g)
{
    struct place_guest asks = places_asks(d, &g->is.env, &g->is.uuid, g->is.name),
                       size = size_of(g);

    asks.kb = e->kind == ERRAND_START ? size.kb : 0;
    asks.vcpus = size.vcpus;
    asks.crowds = true;
    return asks;
}

static bool is_untried(const struct daemon *d, const struct errand *e, const struct vi_id *host)
{
    return !vi_id_equal(host, &d->me.id) && !vi_id_among(e->failed, e->n_failed, host);
}

static bool stays_off(const struct daemon *d, const struct errand *e)
{
    struct guest_status s = guest_status(d->keeper, &e->guest);
    return guest_stays_off(&s);
}

static void on_hosts(struct places_hosts *v)
{
    struct daemon *d = v->d;
    struct errand *e = errand_of(d, v->arg);
    const struct kept_guest *g = keeper_find(d->keeper, v->arg);
    struct place_host hosts[VIEWS_MOST];
    unsigned n = 0;
    if (!e || e->state != ERRAND_ASKS)
        return;

    for (const struct places_host *h = v->view; g && h < v->view + v->n; h++)
        if (is_untried(d, e, &h->id))
            hosts[n++] = places_host_of(d, h);

    const struct place_guest asks = g ? describe(d, e, g) : (struct place_guest){0};
    const struct place_choice c = place_choose(&asks, hosts, n, place_by_memory);
    if (!stays_off(d, e)) {
        wait_for(e, LOOK_AGAIN);
    } else if (!c.host) {
        if (!e->why[0])
            vi_text_add(e->why, sizeof e->why, "no other host may take it%s%s",
                        c.obstacle.reason ? ": " : "",
                        c.obstacle.reason ? PLACE_TEXT_OF(c.obstacle) : "");
        give_up(d, e, VI_EFULL, e->why);
    } else {
        e->peer = c.host->id;
        offer(d, e);
    }
}

static void ask_hosts(struct daemon *d, struct errand *e)
{
    e->state = ERRAND_ASKS;
    if (places_hosts_ask(d, NULL, on_hosts, &e->guest, sizeof e->guest))
        wait_for(e, LOOK_AGAIN);
}

/* No promise and no list has these yet. Without them, guests that start together would all count on
 * the same memory. */
static uint64_t ordered_kb(const struct daemon *d)
{
    const struct kept_guest *g;
    uint64_t kb = 0;

    for (unsigned pos = 0; (g = keeper_next(d->keeper, &pos));)
        if (g->ordered && !host_guest(d, &g->is.uuid) &&
            !guest_status(d->keeper, &g->is.uuid).view.awaits_memory)
            kb += size_of(g).kb;
    return kb;
}

static bool fits_here(struct daemon *d, const struct kept_guest *g)
{
    struct policy_needs needs = {.kb = size_of(g).kb, .crowds = true};
    char why[HANDOVER_WHY], rule[POLICY_RULE_TEXT];
    uint64_t kb;
    double pct;
    if (policy_drain_ordered(d) || is_ruled_out(d, g, &d->me.id, rule))
        return false;

    (void)host_promised(d, HOST_BY_ANY, &kb, &pct);
    kb += ordered_kb(d);

    /* Guests that have started since the policy's last evaluation show only in Xen's figure. */
    if (kb + needs.kb > host_machine(d)->free_kb + policy_reclaimable_kb(d->policy))
        return false;
    return policy_can_take(d->policy, &needs, kb, pct, 0, why, sizeof why) != VI_EFULL;
}

/* The policy renews its figures once a second at most. They only matter if memory is short, or for
 * a new guest's CPUs. */
static bool awaits_figures(struct daemon *d, const struct errand *e, const struct kept_guest *g)
{
    uint64_t kb;
    double pct;

    (void)host_promised(d, HOST_BY_ANY, &kb, &pct);
    kb += ordered_kb(d) + size_of(g).kb + (uint64_t)d->cfg.memory_reserve * 1024;
    if (!e->seeks_cpus && host_machine(d)->free_kb >= kb && fits_here(d, g))
        return false;
    return daemon_now() - e->began < FIGURES_MOST && !policy_is_younger(d, e->began);
}

/* Finds a host that is clearly better for a start than this one. False: there is none. */
static bool find_better_host(const struct provision_loads *l, struct errand *e,
                             const struct kept_guest *g)
{
    bool may_stay = fits_here(l->d, g);
    const struct place_guest asks = describe(l->d, e, g);
    const struct place_host *here = NULL;
    struct place_host others[PROVISION_HOSTS];
    unsigned n = 0;

    for (const struct place_host *h = l->host; h < l->host + l->n; h++)
        if (vi_id_equal(&h->id, &l->d->me.id))
            here = h;
        else if (is_untried(l->d, e, &h->id))
            others[n++] = *h;

    const struct place_host *best = place_choose(&asks, others, n, place_by_pace).host;
    if (!best || place_tier(&asks, best) > PLACE_TIER_USUAL)
        return false;

    e->peer = best->id;
    return !may_stay || !here || place_tier(&asks, here) == PLACE_TIER_RECEIVER ||
           place_is_worth_leaving(&asks, here, best);
}

static void on_loads(const struct provision_loads *l)
{
    struct errand *e = errand_of(l->d, &l->subject);
    struct kept_guest *g = keeper_find(l->d->keeper, &l->subject);
    if (!e || e->state != ERRAND_ASKS)
        return;

    if (g && stays_off(l->d, e) && find_better_host(l, e, g)) {
        g->watch.moves_off = true;
        offer(l->d, e);
    } else {
        e->is_new = e->seeks_cpus = false; /* it starts as any other guest does */
        wait_for(e, 0);
    }
}

static void ask_loads(struct daemon *d, struct errand *e, const struct kept_guest *g)
{
    struct provision_loads l = {d, e->guest, .done = on_loads};
    struct place_guest size = size_of(g);

    l.n = provision_candidates(d, &size, l.host);
    e->state = ERRAND_ASKS;
    if (provision_ask_loads(&l))
        wait_for(e, LOOK_AGAIN);
}

static void offer_to_named(struct daemon *d, struct errand *e, const struct kept_guest *g)
{
    char rule[POLICY_RULE_TEXT], why[POLICY_RULE_TEXT + 40];
    if (!e->force && is_ruled_out(d, g, &e->peer, rule)) {
        snprintf(why, sizeof why, "%s; use `--force` to do it anyway", rule);
        give_up(d, e, VI_EREFUSED, why);
        return;
    }

    if (e->force) /* the offer follows only after another question's answer */
        (void)calls_ask(d->calls, daemon_now(), &e->peer, CALL_TAKE_IN, e->guest.b, VI_ID_SIZE,
                        NULL, NULL);
    offer(d, e);
}

/* A visitor's home chooses only among the hosts that take part in its environment. */
static void send_when_ready(struct daemon *d, vi_time now, struct errand *e,
                            const struct kept_guest *g)
{
    const struct env *env = envs_by_id(d, &g->is.env);
    bool is_known = (net_is_member(d, &e->peer) && !visitor_env(d, &e->guest)) ||
                    (env && envs_has_host(env, &e->peer));
    unsigned sending = 0;
    struct cert c;

    if (is_known && !net_is_member(d, &e->peer) && !net_foreign(d, &e->peer, &c)) {
        is_known = false; /* until a question has opened a session */
        (void)calls_ask(d->calls, now, &e->peer, CALL_OFFERS, (const uint8_t *)"", 0, NULL, NULL);
    }
    for (const struct errand *o = d->orders->errands; o < d->orders->errands + ERRANDS; o++)
        sending += o->state == ERRAND_OFFERS;

    if (is_known && sending < SENT_AT_ONCE)
        offer_to_named(d, e, g);
    else if (is_known || now - e->began < OFF_WITHIN)
        wait_for(e, LOOK_AGAIN);
    else
        give_up(d, e, VI_ETIMEDOUT, "its new host hasn't got ready for it");
}

/* ---- the turn ---- */

static unsigned leaving_starts(const struct daemon *d)
{
    unsigned n = 0;

    for (const struct errand *e = d->orders->errands; e < d->orders->errands + ERRANDS; e++)
        n += e->kind == ERRAND_START && (e->state == ERRAND_ASKS || e->state == ERRAND_OFFERS);
    return n;
}

static void go_on(struct daemon *d, vi_time now, struct errand *e)
{
    struct kept_guest *g = keeper_find(d->keeper, &e->guest);
    bool starts = e->kind == ERRAND_START;
    if (e->kind == ERRAND_DRAIN && (!policy_drain_ordered(d) || !g || !guests_is_unlisted(d, g))) {
        e->state = ERRAND_FREE;
    } else if (!g || !guests_is_unlisted(d, g)) {
        /* The repeated call finds it running, or gone. */
        give_up(d, e, VI_EAGAIN, "it isn't off any more; try again");
    } else if (starts && awaits_figures(d, e, g)) {
        wait_for(e, vi_poll_rest(now - e->began, LOOK_AGAIN));
    } else if (e->seeks_cpus) {
        ask_loads(d, e, g);
    } else if (starts && !e->is_queued && fits_here(d, g)) {
        start_here(d, e);
    } else if (!stays_off(d, e)) {
        if (now - e->began < OFF_WITHIN)
            wait_for(e, LOOK_AGAIN);
        else
            give_up(d, e, VI_ESTATE, g->why[0] ? g->why : "it is being started, or migrating");
    } else if (starts && leaving_starts(d) >= STARTS_AT_ONCE) {
        e->is_queued = true;
        wait_for(e, LOOK_AGAIN);
    } else {
        g->watch.moves_off = true;
        if (e->kind == ERRAND_SEND)
            send_when_ready(d, now, e, g);
        else if (e->named)
            offer_to_named(d, e, g);
        else
            ask_hosts(d, e);
    }
}

/* A handover that was given up isn't over until the other host has heard that, which may be never.
 */
static void watch(struct daemon *d, struct errand *e)
{
    struct handover_view v;
    for (unsigned pos = 0; e->state == ERRAND_OFFERS && handover_next(d->handovers, &pos, &v);) {
        if (v.over || v.role != HANDOVER_SOURCE || !vi_id_equal(&v.guest->uuid, &e->guest) ||
            !vi_id_equal(&v.peer, &e->peer) || v.state == HANDOVER_SOURCE_OFFERED)
            continue;
        if (v.state == HANDOVER_SOURCE_ABORTED)
            (void)policy_off_moved(d, &e->guest, VI_ECANCELED, v.why);
        else if (e->call && handover_join(d, &e->guest, &e->peer, e->call))
            e->call = NULL;
    }
}

/* A guest that is off loses nothing when its host shuts down, but a running one does. */
static void give_way(struct daemon *d, struct errand *e)
{
    if (e->state == ERRAND_WAITS)
        wait_for(e, ASK_AGAIN);
    else if (e->state == ERRAND_OFFERS)
        handover_call_off(d, &e->guest, true, "this host shuts down, and running guests go first");
}

void policy_off_turn(struct daemon *d, vi_time now)
{
    for (struct errand *e = d->orders->errands; e < d->orders->errands + ERRANDS; e++) {
        if (policy_rush_needs_link(d->policy, now))
            give_way(d, e);
        if (e->state == ERRAND_WAITS && now >= e->again)
            go_on(d, now, e);
        if (e->state == ERRAND_FAILED && now >= e->again)
            e->state = ERRAND_FREE;
        if (e->state != ERRAND_OFFERS)
            continue;

        if (!handover_hangs(d, &e->guest))
            d->orders->left_at = now; /* a drain isn't stuck */
        watch(d, e);
    }
}

vi_time policy_off_deadline(const struct daemon *d)
{
    vi_time t = VI_NEVER;
    for (const struct errand *e = d->orders->errands; e < d->orders->errands + ERRANDS; e++)
        if (e->state == ERRAND_WAITS && e->again < t)
            t = e->again;
    return t;
}

/* ---- orders ---- */

/* NULL: the call has its error. */
static struct errand *errand_for(struct daemon *d, struct rpc_call *call, const struct vi_id *guest)
{
    struct errand *e = errand_of(d, guest);
    if (e && e->kind == ERRAND_START && !host_is_moving(d, guest)) {
        rpc_error(call, VI_EAGAIN, "it is just being started: try again in a moment");
        return NULL;
    }
    if (e || host_is_moving(d, guest)) {
        rpc_error(call, VI_ESTATE, "it is migrating already: see `violin handover list`");
        return NULL;
    }

    if (!(e = errand_new(d, guest, call)))
        rpc_error(call, VI_EFULL, "%d guests that are off are leaving already, which is the most",
                  ERRANDS);
    return e;
}

void policy_off_migrate(struct daemon *d, const struct policy_choosing *c, const struct vi_id *peer)
{
    const struct kept_guest *g = keeper_find(d->keeper, &c->guest);
    const char *obstacle = handover_off_obstacle(d, &g->is);
    if (obstacle) {
        rpc_error(c->call, VI_EUNSUPPORTED, "%s is off, and can't migrate: %s", g->is.name,
                  obstacle);
        return;
    }

    struct errand *e = errand_for(d, c->call, &c->guest);
    if (!e)
        return;
    e->kind = ERRAND_MIGRATE;
    e->force = c->force;
    e->salvage = c->wish.salvage;
    e->drops_snapshots = c->wish.drops_snapshots;
    e->named = peer != NULL;
    if (peer)
        e->peer = *peer;
}

void policy_do_guest_start(struct daemon *d, struct rpc_call *call)
{
    const char *name = rpc_text(call, "guest");
    bool is_new = rpc_flag(call, "new");

    const struct kept_guest *g = rpc_flag(call, "anywhere") ? guests_unlisted_named(d, name) : NULL;
    bool lacks_vlans = g && g->lacks_vlans; /* only a start here reads a yes */
    if (!g || lacks_vlans || guest_status(d->keeper, &g->is.uuid).state != STATUS_OFF ||
        guest_may_be_recovered(g, daemon_now()) || host_pinned(d, &g->is.uuid, g->is.name) ||
        handover_off_obstacle(d, &g->is) ||
        envs_check_grant(visitor_granted_env(d, &g->is.uuid, g->is.name), 0, NULL, NULL, 0)) {
        guests_do_start(d, call);
        return;
    }

    struct errand *e = errand_for(d, call, &g->is.uuid);
    if (!e)
        return;
    e->kind = ERRAND_START;
    e->is_new = is_new;
    e->seeks_cpus = is_new || (g->is.origin == ORIGIN_MADE && !g->is.head &&
                               !strcmp(d->cfg.mode, "auto") && !host_paused(d));
}

int policy_off_send(struct daemon *d, const struct vi_id *guest, const struct vi_id *to, char *why,
                    size_t cap)
{
    struct errand *e = errand_of(d, guest);

    if (e && e->state == ERRAND_FAILED) {
        e->state = ERRAND_FREE;
        return vi_fail(VI_EREFUSED, why, cap, "%s", e->why);
    }
    if (!e && (e = errand_new(d, guest, NULL))) {
        e->kind = ERRAND_SEND;
        e->named = true;
        e->peer = *to;
    }
    return VI_EAGAIN;
}

/* ---- a drain ---- */

const char *policy_off_stays(const struct daemon *d, const struct kept_guest *g)
{
    const struct host_pin *pin = host_pinned(d, &g->is.uuid, g->is.name);

    if (pin)
        return pin->why;
    return g->stays[0] && !errand_of(d, &g->is.uuid) ? g->stays : NULL;
}

bool policy_off_leave(const struct daemon *d)
{
    const struct kept_guest *g;
    struct handover_view v;
    if (!policy_drain_ordered(d))
        return false;

    /* From GO on, only the journal has the guest, and it may still come back. */
    for (unsigned pos = 0; handover_next(d->handovers, &pos, &v);)
        if (!v.over && v.guest->off && v.role == HANDOVER_SOURCE &&
            v.state != HANDOVER_SOURCE_ABORTED)
            return true;
    for (unsigned pos = 0; (g = keeper_next(d->keeper, &pos));)
        if (guests_is_unlisted(d, g) && !policy_off_stays(d, g))
            return true;
    return false;
}

void policy_off_drain(struct daemon *d)
{
    struct kept_guest *g;
    unsigned under_way = 0;
    for (const struct errand *e = d->orders->errands; e < d->orders->errands + ERRANDS; e++)
        under_way += e->state != ERRAND_FREE;

    for (unsigned pos = 0; (g = keeper_next(d->keeper, &pos));) {
        if (!guests_is_unlisted(d, g) || policy_off_stays(d, g) || errand_of(d, &g->is.uuid) ||
            host_is_moving(d, &g->is.uuid))
            continue;

        const char *obstacle = handover_off_obstacle(d, &g->is);
        if (obstacle)
            snprintf(g->stays, sizeof g->stays, "%s", obstacle);
        else if (waits_for_job(d, &g->is.uuid))
            d->orders->left_at = daemon_now(); /* the drain isn't stuck */
        else if (under_way < DRAINED_AT_ONCE && errand_new(d, &g->is.uuid, NULL))
            under_way++;
    }
}

void policy_off_anew(struct daemon *d)
{
    struct kept_guest *g;
    for (unsigned pos = 0; (g = keeper_next(d->keeper, &pos));)
        g->stays[0] = '\0';
}
