/* The hosts as nodes of the engine: they start, crash and reboot. See host.h. */
#include <stdlib.h>

#include "tests/sim/host/host.h"

#define RESTARTS_FOR (3 * VI_SEC)
#define BOOTS_FOR    (30 * VI_SEC)

vi_time site_now(const struct site *s)
{
    return world_now(s->w);
}

struct simhost *site_host(const struct site *s, const struct vi_id *id)
{
    unsigned n = directory_find(&s->directory, id);

    return n == NOBODY ? NULL : &s->host[n];
}

vi_time simhost_now(const struct simhost *h)
{
    return world_node_now(h->site->w, h->n) + h->clock_offset;
}

bool simhost_is_cut(const struct simhost *a, const struct simhost *b)
{
    return a->site->cfg.hooks.is_cut && a->site->cfg.hooks.is_cut(a, b);
}

/* ---- nodes ---- */

static void *start(void *arg, unsigned n, vi_time now)
{
    struct site *s = arg;

    (void)now;
    simhost_open(&s->host[n]);
    return &s->host[n];
}

static void stop(void *node)
{
    simhost_close(node);
}

/* A datagram is its channel and the message. */
static void deliver(void *node, vi_time now, unsigned from, const uint8_t *data, size_t len)
{
    struct simhost *h = node;

    (void)now;
    simhost_receive(h, (enum site_channel)data[0], &h->site->host[from].who->id, data + 1, len - 1);
    simhost_settle(h);
}

static void tick(void *node, vi_time now)
{
    (void)now;
    simhost_tick(node);
    simhost_settle(node);
}

static vi_time deadline(const void *node)
{
    return simhost_deadline(node);
}

void simhost_start(struct simhost *h)
{
    world_start(h->site->w, h->n);
    simhost_settle(h);
}

static void comes_back(const struct simjob *job)
{
    if (site_now(job->h->site) == job->h->back_at)
        simhost_start(job->h);
}

static void go_down(struct simhost *h, vi_time duration)
{
    world_crash(h->site->w, h->n);
    h->crashes++;
    h->back_at = site_now(h->site) + duration;
    simjob_after((struct simjob){.h = h}, duration, comes_back);
}

void simhost_crash(struct simhost *h)
{
    go_down(h, RESTARTS_FOR);
    simhost_break_streams(h, false);
}

void simhost_reboot(struct simhost *h)
{
    go_down(h, BOOTS_FOR);
    simhost_break_streams(h, true);
    h->n_copies = 0;
    h->boot.b[0]++;
    h->reboots++;
    h->clock_offset = 0;
}

/* ---- all hosts ---- */

void site_open(struct site *s, const struct site_config *cfg)
{
    struct world_config world = cfg->world;

    if (!world.ops.start) {
        world.ops = (struct world_ops){start, stop, deliver, tick, deadline};
        world.arg = s;
    }
    *s = (struct site){.cfg = *cfg, .w = world_new(&world)};
    directory_open(&s->directory, world.seed, world.nodes,
                   cfg->id_bytes ? cfg->id_bytes : VI_ID_SIZE);

    s->host = zeroed(world.nodes, sizeof *s->host);
    for (unsigned n = 0; n < world.nodes; n++) {
        struct simhost *h = &s->host[n];

        *h = (struct simhost){.site = s, .n = n, .who = &s->directory.of[n]};
        vi_rng_id(&h->who->rng, &h->boot);
        vi_rng_id(&h->who->rng, &h->journal);
    }
}

void site_close(struct site *s)
{
    world_free(s->w);
    for (unsigned n = 0; n < s->cfg.world.nodes; n++) {
        free(s->host[n].records.all);
        free(s->host[n].copy);
    }
    free(s->host);
    free(s->stream);
    directory_close(&s->directory);
}

void site_run(struct site *s, vi_time duration)
{
    world_run_unless(s->w, duration, s->failure);
}

unsigned site_decide(struct site *s, int (*keeps)(struct simhost *h, const struct handover_view *v))
{
    struct handover_view v;
    unsigned decided = 0;

    for (struct simhost *h = s->host; h < s->host + s->cfg.world.nodes; h++)
        for (unsigned pos = 0; h->handovers && handover_next(h->handovers, &pos, &v);) {
            int keep = v.undecided ? keeps(h, &v) : -1;

            if (keep < 0)
                continue;
            (void)simhost_tell(
                h, &(struct handover_event){.kind = HANDOVER_EV_RESOLVE, .id = v.id, .keep = keep});
            decided++;
        }
    return decided;
}
