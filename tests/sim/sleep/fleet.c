/* Sleep cores and their machines. See fleet.h. */
#include "tests/sim/sleep/fleet.h"

#include <stdlib.h>
#include <string.h>

#include "peer/common/config/config.h"
#include "tests/sim/engine/tools.h"

struct vi_id fleet_id(unsigned host)
{
    return (struct vi_id){.b = {'s', [VI_ID_SIZE - 1] = (uint8_t)host}};
}

static bool seems_alive(const struct fleet_host *h)
{
    return h->power == FLEET_ON || h->silent;
}

static bool next_load(void *arg, size_t *pos, struct place_host *out)
{
    const struct fleet_host *reader = arg;
    const struct fleet *d = reader->fleet;
    while (*pos < d->n) {
        unsigned of = (unsigned)(*pos)++;
        out->id = fleet_id(of);
        if (seems_alive(&d->host[of]) &&
            d->load(d->arg, (unsigned)(reader - d->host), of, &out->load))
            return true;
    }
    return false;
}

/* ---- gossip ---- */

static void spread(struct fleet_host *h)
{
    memset(h->unheard, true, sizeof h->unheard);
    h->unheard[h - h->fleet->host] = false;
    h->spreading = true;
}

static void deliver(struct fleet *d, unsigned of)
{
    struct fleet_host *h = &d->host[of];
    struct sleep_event ev = {
        .kind = SLEEP_EV_NOTE, .host = fleet_id(of), .alive = seems_alive(h), .note = &h->said};
    h->spreading = false;
    for (unsigned i = 0; h->said.version && i < d->n; i++) {
        if (!h->unheard[i] || d->host[i].power != FLEET_ON)
            continue;
        h->unheard[i] = vi_rng_below(&d->rng, 3) != 0;
        h->spreading |= h->unheard[i];
        if (!h->unheard[i] && sleep_step(d->host[i].core, d->now, &ev))
            abort();
    }
}

static void publish(struct fleet_host *h)
{
    uint8_t bytes[SLEEP_NOTE];
    int n = sleep_note_encode(sleep_own_note(h->core), bytes, sizeof bytes);
    if (n < 0 || sleep_note_decode(&h->said, bytes, (size_t)n))
        abort();
    spread(h);
}

/* ---- machines ---- */

static void set_power(struct fleet_host *h, enum fleet_power power, vi_time lasts)
{
    struct fleet *d = h->fleet;
    h->power = power;
    h->until = d->now + lasts;
    spread(h);
    for (unsigned i = 0; power == FLEET_ON && i < d->n; i++)
        if (&d->host[i] != h)
            d->host[i].spreading = d->host[i].unheard[h - d->host] = true;
}

static void start(struct fleet *d, unsigned host)
{
    struct fleet_host *h = &d->host[host];
    struct vi_id id = fleet_id(host);
    h->fleet = d;
    if (!d->cfg.suspends || !h->closed) {
        sleep_free(h->core);
        h->core = must_have(sleep_new(&d->cfg, &id, d->now));
        h->closed = false;
    }
    set_power(h, FLEET_ON, 0);
}

void fleet_switch_on(struct fleet *d, unsigned host)
{
    set_power(&d->host[host], FLEET_BOOTING, (120 + vi_rng_below(&d->rng, 121)) * VI_SEC);
}

void fleet_kill(struct fleet *d, unsigned host)
{
    d->host[host].power = FLEET_DEAD;
    d->host[host].silent = d->now + 10 * VI_SEC;
}

static void perform(struct fleet *d, struct fleet_host *h, const struct sleep_effect *fx)
{
    unsigned number = fx->host.b[VI_ID_SIZE - 1];
    struct fleet_host *other = &d->host[number];
    switch (fx->kind) {
    case SLEEP_FX_PUBLISH: publish(h); break;
    case SLEEP_FX_CLOSE: h->closed = true; break;
    case SLEEP_FX_OPEN: h->closed = false; break;
    case SLEEP_FX_BACK: set_power(h, FLEET_ON, 0); break;
    case SLEEP_FX_DOWN:
        if (h->facts.needed || !h->closed)
            abort();
        h->slept++;
        set_power(h, FLEET_GOING, h->stubborn ? VI_HOUR : 30 * VI_SEC);
        break;
    case SLEEP_FX_PACKET:
    case SLEEP_FX_COMMAND:
        if (other->power == FLEET_OFF && !other->deaf && vi_rng_below(&d->rng, 10) &&
            (fx->kind == SLEEP_FX_COMMAND ||
             h->facts.ways.network[0] == other->facts.ways.network[0]))
            fleet_switch_on(d, number);
        break;
    case SLEEP_FX_CALLED:
        other->reported += fx->why == SLEEP_CALL_FAILED;
        other->called = fx->why;
        other->called_at = d->now;
        break;
    }
}

static void tick(struct fleet *d, struct fleet_host *h)
{
    struct sleep_event ev = {.kind = SLEEP_EV_TICK, .facts = &h->facts};
    struct sleep_effect fx;
    h->facts.wall_s = FLEET_EPOCH + (uint32_t)(d->now / VI_SEC);
    d->cfg.arg = h;
    sleep_configure(h->core, &d->cfg);
    (void)sleep_step(h->core, d->now, &ev);
    while (sleep_effect(h->core, &fx))
        perform(d, h, &fx);
}

void fleet_second(struct fleet *d)
{
    d->now += VI_SEC;
    for (unsigned i = 0; i < d->n; i++) {
        struct fleet_host *h = &d->host[i];
        if (h->power == FLEET_GOING && d->now >= h->until)
            h->power = FLEET_OFF;
        if (h->power == FLEET_BOOTING && d->now >= h->until)
            start(d, i);
        if (h->silent && d->now >= h->silent) {
            h->silent = 0;
            spread(h);
        }
        if (h->power == FLEET_ON || h->power == FLEET_GOING)
            tick(d, h);
        if (h->spreading)
            deliver(d, i);
    }
}

unsigned fleet_count(const struct fleet *d, enum fleet_power power)
{
    unsigned n = 0;
    for (unsigned i = 0; i < d->n; i++)
        n += d->host[i].power == power;
    return n;
}

struct fleet *fleet_new(unsigned hosts, uint64_t seed)
{
    struct fleet *d = zeroed(1, sizeof *d);
    struct config c;
    if (hosts > FLEET_HOSTS)
        abort();
    config_defaults(&c);
    d->cfg = (struct sleep_config){.on = true,
                                   .automatic = true,
                                   .period = c.evaluation_period * VI_SEC,
                                   .after = c.sleep_after * VI_SEC,
                                   .timeout = c.wake_timeout * VI_SEC,
                                   .rise = c.sleep_headroom,
                                   .fill = c.range_high,
                                   .next_load = next_load};
    d->n = hosts;
    vi_rng_seed(&d->rng, seed);
    for (unsigned i = 0; i < hosts; i++) {
        d->host[i].facts.ways.command = true;
        start(d, i);
    }
    return d;
}

void fleet_free(struct fleet *d)
{
    for (unsigned i = 0; i < d->n; i++)
        sleep_free(d->host[i].core);
    free(d);
}
