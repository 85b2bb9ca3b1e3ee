/* Ticks the sleep core with the facts of this host, and carries out its effects: closes the host,
 * says good-bye, has the agent run the operator's commands, and tells people. */
#include "peer/daemon/sleep/internal.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "peer/base/fail.h"
#include "peer/daemon/queue/queue.h"

#define ABOUT_AS_LARGE 0.9             /* of a host's CPU capacity */
#define TICK           (900 * VI_MSEC) /* the loop turns once a second at least */
#define PERIOD_MAX_S   5
#define WAYS_EVERY     (30 * VI_SEC)
/* In the store: the host went down in mode `auto`, which `violin mode` sets only until a restart.
 */
#define SLEPT "slept"

/* ---- what the core is told ---- */

static bool next_load(void *arg, size_t *pos, struct place_host *out)
{
    const struct daemon *d = arg;
    struct gossip_summary s;

    while (gossip_summary_next(d->gossip, daemon_now(), pos, &s))
        if (!policy_summary_decode(&out->load, s.bytes, s.len)) {
            out->id = s.id;
            out->age = s.age;
            out->planned = 0;
            return true;
        }
    return false;
}

static struct sleep_config configured(struct daemon *d)
{
    return (struct sleep_config){
        .on = sleep_is_on(d),
        .automatic = sleep_is_automatic(d),
        .suspends = !strcmp(d->cfg.sleep, "suspend"),
        .period =
            (d->cfg.evaluation_period < PERIOD_MAX_S ? d->cfg.evaluation_period : PERIOD_MAX_S) *
            VI_SEC,
        .after = d->cfg.sleep_after * VI_SEC,
        .timeout = d->cfg.wake_timeout * VI_SEC,
        .rise = d->cfg.sleep_headroom,
        .fill = d->cfg.range_high,
        .next_load = next_load,
        .exclusions = places_exclusions,
        .arg = d};
}

static void on_card(void *arg, const uint8_t mac[6])
{
    struct sleep_ways *ways = arg;
    memcpy(ways->mac, mac, sizeof ways->mac);
}

/* Again and again, because addresses change, and drivers forget that their card should listen. */
static void find_ways(struct daemon *d, vi_time now)
{
    struct sleep_daemon *s = d->sleep;
    char iface[SLEEP_IFACE];

    if (now < s->next_ways || s->closed || (!sleep_is_on(d) && !sleep_host_at(s->core, 1)))
        return;

    s->next_ways = now + (net_own_address(d)->family ? WAYS_EVERY : 0);
    s->ways.command = d->cfg.power_on[0] != 0;
    (void)config_wake_mac(&d->cfg, s->ways.mac);
    if (sleep_lan_of(net_own_address(d), &s->ways, iface) && config_arms_card(&d->cfg))
        (void)agent_power_card(host_agent(d), iface, on_card, &s->ways);
}

/* A guest that wants all of this host's CPUs is served as well by any host of about that size. */
static struct sleep_room room_for(const struct daemon *d, const struct policy_needs *needs)
{
    double most_pct = ABOUT_AS_LARGE * policy_own_load(d->policy)->capacity_pct;

    return (struct sleep_room){needs->kb, needs->pct < most_pct ? needs->pct : most_pct};
}

bool sleep_wakes_host_for(const struct daemon *d, const struct policy_needs *needs)
{
    return sleep_wakes_host(d->sleep->core, room_for(d, needs));
}

unsigned sleep_slots_for(void *daemon, unsigned vcpus, uint64_t kb)
{
    const struct daemon *d = daemon;

    return sleep_slots(d->sleep->core, (struct sleep_room){kb, 100.0 * vcpus});
}

/* Finds the largest guest that should leave, and for which the policy has found no host. */
static void find_guest(struct daemon *d, vi_time now, struct sleep_facts *f)
{
    for (const struct hv_guest *g = host_first(d); g; g = host_next(d, g)) {
        struct policy_needs needs = {.kb = g->target_kb};
        bool stuck = false;

        if (host_draining(d))
            (void)policy_drain_why(d->policy, now, &g->uuid, &stuck);
        if ((stuck || policy_in_need(d->policy, now, &g->uuid)) && g->movable &&
            !host_pinned(d, &g->uuid, g->name) && !policy_needs(d->policy, &g->uuid, &needs) &&
            needs.kb > f->wants.kb) {
            f->guest = g->uuid;
            f->wants = room_for(d, &needs);
        }
    }
}

static unsigned most_witnesses(struct daemon *d)
{
    unsigned most = 0;
    for (const struct env *e = envs_first(d); e; e = envs_next(d, e))
        if (e->protection.witnesses > most)
            most = e->protection.witnesses;
    return most;
}

static void tick(struct daemon *d, vi_time now)
{
    const struct policy_load *l = policy_own_load(d->policy);
    struct sleep_config c = configured(d);
    struct sleep_facts f = {.wall_s = (uint32_t)(vi_clock_wall() / VI_SEC),
                            .until_s = (uint32_t)(authority_renew_at(d) / VI_SEC),
                            .needed = sleep_needed(d) != NULL,
                            .room = {l->free_kb, l->capacity_pct},
                            .cpu = l->cpu,
                            .ways = d->sleep->ways};

    if (sleep_host_at(d->sleep->core, 1)) { /* other hosts have notes */
        const struct turn_waking job = queue_waking(d);

        f.nodes = job.nodes;
        f.node = (struct sleep_room){job.kb, 100.0 * job.vcpus};
        find_guest(d, now, &f);
        f.witnesses = most_witnesses(d);
    }

    sleep_configure(d->sleep->core, &c);
    (void)sleep_step(d->sleep->core, now,
                     &(struct sleep_event){.kind = SLEEP_EV_TICK, .facts = &f});
}

/* ---- telling people ---- */

static void say(struct daemon *d, const char *host, const char *change, const char *what,
                const char *why)
{
    struct event *ev = daemon_event(d, EVENT_OF_SLEEP, host, "%s %s: %s", host, what, why);
    event_word(ev, "change", change);
    daemon_history(d, ev);
}

static void warn(struct daemon *d, vi_time now)
{
    const struct sleep_daemon *s = d->sleep;
    const struct sleep_host *h;
    char name[CERT_NAME_MAX + 1], more[40] = "";
    unsigned failed = 0;

    for (unsigned i = 0; (h = sleep_host_at(s->core, i)); i++)
        if (sleep_is_asleep(h) && h->failed && !failed++)
            (void)sleep_name(d, &h->id, name);

    if (failed > 1)
        snprintf(more, sizeof more, " and %u more", failed - 1);
    if (failed)
        daemon_warn(d, WARN_SLEEP, "%s%s did not wake: the domain does not count on that room",
                    name, more);
    else if (s->stayed_up[0] && now - s->stayed_up_at < VI_HOUR)
        daemon_warn(d, WARN_SLEEP, "this host did not go to sleep: %s", s->stayed_up);
    else if (sleep_host_at(s->core, SLEEP_HOSTS - 1))
        daemon_warn(d, WARN_SLEEP, "%d hosts may sleep, which is the most: further ones stay awake",
                    SLEEP_HOSTS);
    else
        daemon_warn(d, WARN_SLEEP, NULL);
}

/* ---- this host sleeps ---- */

static void on_power_off(void *arg, int err, const char *detail)
{
    struct daemon *d = arg;

    if (!err || d->stopping)
        return;
    snprintf(d->sleep->stayed_up, sizeof d->sleep->stayed_up, "%s", detail);
    (void)sleep_step(d->sleep->core, daemon_now(),
                     &(struct sleep_event){.kind = SLEEP_EV_STAYED_UP});
}

static void part(struct daemon *d)
{
    say(d, d->me.name, "asleep", "goes to sleep",
        "it is empty, and the domain has enough room without it");
    daemon_keep_number(d, SLEPT, 1);
    d->sleep->stayed_up[0] = 0;
    d->sleep->parting = true;
    net_gossip_leave(d);
}

static void go_down(struct daemon *d)
{
    const char *needed = sleep_needed(d); /* it may have been chosen during its good-bye */
    int err = needed ? VI_ESTATE : agent_power_off(host_agent(d), on_power_off, d);
    d->sleep->parting = false;
    if (err)
        on_power_off(d, err, needed ? needed : vi_strerror(err));
}

static void come_back(struct daemon *d, vi_time now, bool failed)
{
    struct sleep_daemon *s = d->sleep;

    s->parting = false;
    daemon_keep_number(d, SLEPT, 0);
    net_gossip_return(d);
    if (!failed) {
        say(d, d->me.name, "awake", "is awake", "it was suspended");
        return;
    }

    if (!s->stayed_up[0])
        snprintf(s->stayed_up, sizeof s->stayed_up,
                 "it was still running when `wake-timeout` was over");
    s->stayed_up_at = now;
    say(d, d->me.name, "failed", "did not go to sleep", s->stayed_up);
}

/* ---- another host is woken ---- */

struct waking {
    struct daemon *d;
    char name[CERT_NAME_MAX + 1];
};

static void signal_failed(struct daemon *d, const char *host, const char *way, const char *why)
{
    struct event *ev =
        daemon_event(d, EVENT_OF_SLEEP, host, "%s for %s has failed: %s", way, host, why);
    event_word(ev, "change", "unsignalled");
    daemon_event_done(d, ev);
}

static void on_power_on(void *arg, int err, const char *detail)
{
    struct waking *w = arg;
    if (err && !w->d->stopping)
        signal_failed(w->d, w->name, "`power-on`", detail);
    free(w);
}

static void run_command(struct daemon *d, const struct vi_id *host)
{
    struct waking *w = malloc(sizeof *w);
    int err;

    if (!w)
        return; /* the signal is repeated */

    w->d = d;
    err = sleep_certified_name(d, host, w->name)
              ? agent_power_on(host_agent(d), w->name, on_power_on, w)
              : VI_EAUTH;
    if (err)
        on_power_on(w, err, vi_strerror(err));
}

static void send_packet(struct daemon *d, const struct vi_id *host)
{
    const struct sleep_host *h = sleep_host_of(d->sleep->core, host);
    int err = h ? sleep_lan_wake(net_own_address(d), h->note.ways.mac) : 0;
    if (err)
        signal_failed(d, SLEEP_NAME_OF(d, host), "Wake-on-LAN", strerror(err));
}

static void say_call(struct daemon *d, const struct sleep_effect *fx)
{
    char name[CERT_NAME_MAX + 1];

    (void)sleep_name(d, &fx->host, name);
    if (fx->why == SLEEP_CALL_FAILED)
        say(d, name, "failed", "did not wake", "`wake-timeout` is over");
    else
        say(d, name, "waking", "is being woken", sleep_call_text(fx->why));
}

/* ---- the turn ---- */

static void perform(struct daemon *d, vi_time now, const struct sleep_effect *fx)
{
    switch (fx->kind) {
    case SLEEP_FX_PUBLISH: sleep_publish(d); break;
    case SLEEP_FX_CLOSE:
    case SLEEP_FX_OPEN:
        d->sleep->closed = fx->kind == SLEEP_FX_CLOSE;
        policy_drain_close(d, d->sleep->closed);
        break;
    case SLEEP_FX_DOWN: part(d); break;
    case SLEEP_FX_BACK: come_back(d, now, fx->failed); break;
    case SLEEP_FX_PACKET: send_packet(d, &fx->host); break;
    case SLEEP_FX_COMMAND: run_command(d, &fx->host); break;
    case SLEEP_FX_CALLED: say_call(d, fx); break;
    }
}

void sleep_turn(struct daemon *d, vi_time now)
{
    struct sleep_daemon *s = d->sleep;
    struct sleep_effect fx;

    if (now >= s->next_tick) {
        s->next_tick = now + TICK;
        if (s->unpublished)
            sleep_publish(d);
        find_ways(d, now);
        tick(d, now);
        warn(d, now);
    }

    while (sleep_effect(s->core, &fx))
        perform(d, now, &fx);
    if (s->closed && !host_draining(d)) /* `violin undrain` must not open a host that goes down */
        policy_drain_close(d, true);
    if (s->parting && net_said_goodbye(d))
        go_down(d);
}

int sleep_open(struct daemon *d, char *why, size_t cap)
{
    struct sleep_config c = configured(d);

    d->sleep = calloc(1, sizeof *d->sleep);
    if (!d->sleep || !(d->sleep->core = sleep_new(&c, &d->me.id, daemon_now())))
        return vi_fail(VI_ENOMEM, why, cap, "out of memory");

    if (store_number(d->store, SLEPT, 0)) {
        daemon_keep_number(d, SLEPT, 0);
        snprintf(d->cfg.mode, sizeof d->cfg.mode, "auto");
        say(d, d->me.name, "awake", "is awake", "it was switched off");
    }
    return 0;
}

void sleep_end(struct daemon *d)
{
    if (d->sleep)
        sleep_free(d->sleep->core);
    free(d->sleep);
}
