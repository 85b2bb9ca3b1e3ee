/* Network and disk load: whether this host's uplink or disk is saturated, which guest leaves for
 * that, and which hosts can take its traffic. rules.md has the rules. */
#include <math.h>
#include <stdio.h>
#include <string.h>

#include "policy/host/payoff.h"

#define LASTS    12 /* evaluations of saturation before a guest leaves; copying a file is shorter */
#define MATTERS  0.05 /* a smaller part of a device's capacity is no reason for anything */
#define HEADROOM 0.9  /* a destination is filled up to this part of `saturation` */
#define SMOOTH   0.3  /* the weight of the latest evaluation in a guest's rates */

static const char *const device[IO_KINDS] = {"uplink", "uplink", "disk"};

bool policy_only_sends_much(const struct policy_load *l)
{
    return l->io.saturated[IO_SENT] && !l->io.saturated[IO_RECEIVED] && !l->io.saturated[IO_DISK];
}

/* ---- measuring ---- */

static void measure_guest(struct guest_state *g, vi_time at)
{
    struct guest_io *io = &g->io;
    if (at <= io->at)
        return;
    for (unsigned k = 0; io->at && k < IO_KINDS; k++) {
        double rate = (double)(g->in.io_bytes[k] - io->bytes[k]) * 1e6 / (double)(at - io->at);
        if (g->in.io_bytes[k] >= io->bytes[k]) /* otherwise it has rebooted, or lost a device */
            io->rate[k] += (io->measured ? SMOOTH : 1) * (rate - io->rate[k]);
    }
    io->measured = io->at != 0;
    io->at = at;
    memcpy(io->bytes, g->in.io_bytes, sizeof io->bytes);
}

/* A migration fills uplink and disk itself. While there is one, the load can therefore only fall,
 * and afterwards a saturation must last anew. */
static void measure_kind(struct policy *p, const struct io_host *is, unsigned k, bool migration)
{
    struct host_io *io = &p->io;
    struct policy_io *load = &p->load.io;
    double us = (double)(is->at_us - io->was.at_us), used;
    double speed = k == IO_DISK ? p->cfg.disk_bytes_s : p->cfg.uplink_bytes_s;
    if (is->bytes[k] < io->was.bytes[k] || is->busy_us[k] < io->was.busy_us[k])
        return;
    io->rate[k] = (double)(is->bytes[k] - io->was.bytes[k]) * 1e6 / us;
    used = speed > 0 ? io->rate[k] / speed : (double)(is->busy_us[k] - io->was.busy_us[k]) / us;
    load->used[k] = fmin(used, migration ? load->used[k] : 1);
    io->above[k] =
        io->above[k] << 1 | (p->cfg.saturation > 0 && load->used[k] >= p->cfg.saturation);
    load->saturated[k] = policy_k_of_n(p, io->above[k]);
    io->lasted[k] = load->saturated[k] && !migration ? io->lasted[k] + 1 : 0;
}

void policy_io_measure(struct policy *p, vi_time now, const struct policy_snapshot *s)
{
    bool migrating = s->arrivals > 0, migrated = p->io.migrated;
    for (unsigned i = 0; i < p->top; i++)
        if (p->guests[i].used && p->guests[i].seen) {
            measure_guest(&p->guests[i], s->at ? s->at : now);
            migrating |= p->guests[i].in.frozen;
        }
    if (p->io.was.at_us && s->io.at_us > p->io.was.at_us) {
        p->load.io.known = true;
        p->load.io.uplink_bytes_s =
            p->cfg.uplink_bytes_s > 0 ? p->cfg.uplink_bytes_s : (double)s->io.uplink_bytes_s;
        for (unsigned k = 0; k < IO_KINDS; k++)
            measure_kind(p, &s->io, k, migrating || migrated);
        p->io.migrated = migrating;
    }
    p->io.was = s->io;
}

/* Returns the part of this host's capacity that the guest's leaving would free. Guests on one host
 * talk without the uplink. Nobody counts who does, so all such traffic might be this guest's. */
static double frees(const struct policy *p, const struct guest_state *g, unsigned k)
{
    double all = 0, host = p->io.rate[k], own = g->io.rate[k];
    if (own <= 0 || host <= 0)
        return 0;
    for (unsigned i = 0; i < p->top; i++)
        all += p->guests[i].used && p->guests[i].in.running ? p->guests[i].io.rate[k] : 0;
    if (all > host)
        own = k == IO_DISK ? own * host / all : fmax(0, own - (all - host));
    return p->load.io.used[k] * own / host;
}

/* ---- where to ---- */

/* Disks tell no speed, so another host's is taken to be like this one's. */
static double takes(const struct policy *p, const struct guest_state *g, unsigned k,
                    const struct policy_io *there)
{
    return k != IO_DISK && there->uplink_bytes_s > 0 ? g->io.rate[k] / there->uplink_bytes_s
                                                     : frees(p, g, k);
}

const char *policy_io_unfit(const struct policy *p, const struct guest_state *g,
                            const struct policy_load *there, bool relieves)
{
    if (policy_saturated(there))
        return policy_saturated(there);
    if (relieves && !there->io.known)
        return "it doesn't tell its network and disk load";
    if (relieves && there->arrivals)
        return "a guest whose traffic isn't known yet is arriving there";
    for (unsigned k = 0; p->cfg.saturation > 0 && k < IO_KINDS; k++) {
        double more = takes(p, g, k, &there->io);
        /* A guest that fills any device by itself may still have to leave for other reasons. */
        if (more < MATTERS || (!relieves && there->io.used[k] < MATTERS))
            continue;
        if (there->io.used[k] + more > HEADROOM * p->cfg.saturation)
            return k == IO_DISK ? "its disk would be too busy with this guest"
                                : "its uplink would be too busy with this guest";
    }
    return NULL;
}

/* ---- who leaves ---- */

static double size_kb(const struct guest_state *g)
{
    return (double)(g->in.current_kb + g->in.disk_kb) + 1;
}

/* A load is expected to go on for as long as it has lasted. */
static const char *stays(struct policy *p, vi_time now, const struct guest_state *g, unsigned k)
{
    const char *why = policy_rather_stays(p, now, g);
    if (!why && k == IO_DISK && g->in.has_standby)
        why = "it is protected, and this host would go on storing its writes as its standby";
    if (!why && payoff_seconds(p, g, NULL) > p->io.lasted[k] * (double)p->cfg.period / 1e6)
        why = "migrating it would take longer than the saturation has lasted";
    return why;
}

/* Returns the guest that frees most for its size. Guests that found no host take turns. */
static struct guest_state *to_leave(struct policy *p, vi_time now, unsigned k)
{
    struct guest_state *best = NULL;
    double most = 0;
    for (unsigned i = 0; i < p->top; i++) {
        struct guest_state *g = &p->guests[i];
        double part = g->used && g->in.running ? frees(p, g, k) : 0;
        struct policy_decision *d;
        const char *why;
        if (part < MATTERS)
            continue;
        d = policy_decide(p, now, g, POLICY_SHORT,
                          "%s uses %.0f %% of this host's %s, which is saturated", g->in.name,
                          100 * part, device[k]);
        if (d) {
            policy_number(d, "guest_mib_s", g->io.rate[k] / 1048576);
            policy_number(d, "host_mib_s", p->io.rate[k] / 1048576);
            policy_say(p, d);
        }
        why = stays(p, now, g, k);
        if (why)
            policy_refuse(p, now, g, why);
        else if (!best || g->io.tried_at < best->io.tried_at ||
                 (g->io.tried_at == best->io.tried_at && part / size_kb(g) > most)) {
            best = g;
            most = part / size_kb(g);
        }
    }
    return best;
}

void policy_consider_io(struct policy *p, vi_time now)
{
    char text[POLICY_RULE_TEXT];
    struct guest_state *best = NULL;
    for (unsigned k = 0; !p->io.migrated && k < IO_KINDS; k++) {
        struct guest_state *g =
            p->io.lasted[k] >= LASTS && p->io.above[k] & 1 ? to_leave(p, now, k) : NULL;
        if (!g || (best && best->io.tried_at <= g->io.tried_at))
            continue;
        best = g;
        snprintf(text, sizeof text, "its traffic: this host's %s is saturated", device[k]);
    }
    if (!best)
        return;
    policy_probe(p, now, best, NULL, policy_only_to(best), MOVE_FOR_IO, text);
    /* A host that only observes keeps to its suggestion, and doesn't name all guests in turn. */
    if (!p->choosing.active && !p->seeking)
        best->io.tried_at = now;
}
