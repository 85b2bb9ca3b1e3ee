/* What must hold all the time. See weeks_main.c. */
#include <stdlib.h>
#include <string.h>

#include "gossip/gossip.h"
#include "peer/common/doctor/doctor.h"
#include "peer/daemon/envs/envs.h"
#include "peer/daemon/net/net.h"
#include "tests/sim/weeks/week.h"

#define TWICE_MOST    (3 * VI_MIN)
#define ASKS_LEAST    (20 * VI_SEC) /* after its boot, a host waits so long for one that it knows */
#define RESTARTS_MOST 6             /* of a daemon by itself, until all must be well */
#define BUSY_MOST     1000          /* turns of a daemon in a row that were due at once */

/* ---- members ---- */

static bool runs(const struct machine *m)
{
    return machine_is_up(m) && !m->d->stopping;
}

/* Certificates can't be judged with a clock that is wrong by more than CERT_SKEW. */
bool week_is_settled(const struct week *w, const struct machine *m)
{
    return w->awake - w->host[m->n].disturbed > WEEK_SETTLED && m->host->has_power &&
           llabs(m->host->clock_error) < CERT_SKEW;
}

static bool same_keys(const struct machine *a, const struct machine *b)
{
    return vi_id_equal(&a->d->me.id, &b->d->me.id);
}

static bool is_copy(const struct machine *m)
{
    return net_is_copy(m->d);
}

static bool knows(const struct machine *m, const struct machine *other)
{
    uint8_t b[STORE_RECORD_MAX];
    size_t len;
    return store_get(m->d->store, STORE_PEER, &other->d->me.id, b, sizeof b, &len) == 0;
}

/* Certificates can't be judged with a wrong clock, so such a host has no session. */
static bool reach(const struct machine *a, const struct machine *b)
{
    return host_hears(a->host, b->host) && host_hears(b->host, a->host) &&
           llabs(a->host->clock_error) < CERT_SKEW && llabs(b->host->clock_error) < CERT_SKEW;
}

static unsigned acquainted(const struct week *w, const struct machine *m, bool settled)
{
    unsigned found = 1U << m->n, before = 0;
    while (found != before) {
        before = found;
        for (unsigned i = 0; i < MACHINES * MACHINES; i++) {
            const struct machine *a = &machines[i / MACHINES], *b = &machines[i % MACHINES];
            if (found >> a->n & 1 && !(found >> b->n & 1) && runs(b) && !is_copy(b) &&
                (!settled || week_is_settled(w, b)) && reach(a, b) && (knows(a, b) || knows(b, a)))
                found |= 1U << b->n;
        }
    }
    return found;
}

unsigned week_acquainted(const struct week *w, const struct machine *m)
{
    return acquainted(w, m, true);
}

static unsigned members_of(const struct machine *m)
{
    struct gossip_member member;
    unsigned n = 0;
    for (size_t pos = 0; gossip_member_next(m->d->gossip, &pos, &member);)
        n++;
    return n;
}

static void look_at_pair(struct week *w, struct machine *a, struct machine *b)
{
    struct gossip_member m;
    if (!host_hears(a->host, b->host) || !host_hears(b->host, a->host))
        return;
    if (same_keys(a, b)) {
        if (is_copy(a) == is_copy(b))
            week_fail(w, "%s and %s have the same keys, and %s is silent", a->name, b->name,
                      is_copy(a) ? "each" : "neither");
        return;
    }
    if (is_copy(a) || is_copy(b))
        return;
    if (gossip_member_find(a->d->gossip, &b->d->me.id, &m) &&
        (m.state == GOSSIP_ALIVE || m.state == GOSSIP_SUSPECT))
        return;
    if (week_acquainted(w, a) >> b->n & 1)
        week_fail(w, "%s reaches %s, which is no living member for it", a->name, b->name);
    else if (members_of(a) == 1 && !daemon_warning(a->d, WARN_ASIDE)[0])
        week_fail(w, "%s finds no other host, and doesn't say so", a->name);
}

static void look_at_members(struct week *w)
{
    for (unsigned i = 0; i < MACHINES; i++) {
        struct machine *a = &machines[i];
        if (w->host[i].started != a->started && ++w->host[i].restarts < RESTARTS_MOST)
            w->host[i].disturbed = w->awake;
        w->host[i].started = a->started;
        if (!week_is_settled(w, a))
            continue;
        if (!runs(a)) {
            week_fail(w, "the daemon of %s doesn't stay (exit status %d)", a->name, a->ended_with);
            return;
        }
        for (unsigned k = 0; k < MACHINES; k++)
            if (k != i && week_is_settled(w, &machines[k]) && runs(&machines[k]))
                look_at_pair(w, a, &machines[k]);
    }
}

/* ---- guests ---- */

static bool runs_on(const struct machine *m, const struct vi_id *uuid)
{
    const struct sim_guest *g = machine_guest(m, uuid);
    return g && g->state == HV_RUNNING;
}

static bool are_strangers(const struct week *w, const struct machine *a, const struct machine *b)
{
    return runs(a) && runs(b) && !is_copy(a) && !is_copy(b) && !same_keys(a, b) &&
           !(acquainted(w, a, false) >> b->n & 1);
}

/* Two hosts that can't reach or find each other may both run a guest: nobody knows better. */
static void look_at_guest(struct week *w, struct week_guest *g)
{
    struct machine *on = NULL, *also = NULL;
    for (unsigned i = 0; i < MACHINES; i++) {
        struct machine *m = &machines[i];
        if (!runs_on(m, &g->uuid))
            continue;
        if (on && reach(on, m) && !are_strangers(w, on, m))
            also = m;
        else
            on = m;
    }
    week_look_at_stopped(w, g, on);
    if (!also) {
        g->twice = 0;
        return;
    }
    if (!g->twice) {
        g->twice = w->awake;
        week_say(w, "%s runs on %s and on %s", g->name, on->name, also->name);
    }
    if (w->awake - g->twice > w->longest_twice)
        w->longest_twice = w->awake - g->twice;
    if (w->awake - g->twice > TWICE_MOST)
        week_fail(w, "%s runs twice, on %s and on %s", g->name, on->name, also->name);
}

void machine_starts_guest(const struct machine *m, const struct hv_description *guest)
{
    struct week *w = &the_week;

    for (unsigned i = 0; i < MACHINES && lab_now() - m->host->booted < ASKS_LEAST; i++) {
        const struct machine *other = &machines[i];
        if (other != m && runs_on(other, &guest->uuid) && runs(other) && !is_copy(other) &&
            week_is_settled(w, other) && reach(m, other) && knows(m, other))
            week_fail(w, "%s starts %s without asking %s", m->name, guest->name, other->name);
    }
}

/* ---- warnings ---- */

static void look_at_warnings(struct week *w, const struct machine *m)
{
    for (unsigned i = 0; i < WARNINGS; i++) {
        const char *text = daemon_warning(m->d, i);
        const struct advice *a = text[0] ? doctor_advice(daemon_warning_name(i)) : NULL;
        if (text[0] && (!a || !a->remedy || !a->remedy[0]))
            week_fail(w, "%s warns without a remedy: %s", m->name, text);
    }
}

void week_look(struct week *w)
{
    look_at_members(w);
    for (unsigned i = 0; i < WEEK_GUESTS; i++)
        look_at_guest(w, &w->guest[i]);
    for (unsigned i = 0; i < MACHINES; i++) {
        const struct machine *m = &machines[i];
        if (!runs(m))
            continue;
        look_at_warnings(w, m);
        if (m->host->daemon->main->busy_turns > BUSY_MOST)
            week_fail(w, "the daemon of %s never waits: a deadline has passed and stays", m->name);
    }
}

const char *week_warning(const struct week *w, const struct machine **by)
{
    for (unsigned i = 0; i < MACHINES; i++)
        for (unsigned k = 0; k < WARNINGS && runs(&machines[i]); k++)
            if (daemon_warning(machines[i].d, k)[0] &&
                !(k == WARN_AWAY && week_misses_rightly(w, &machines[i]))) {
                *by = &machines[i];
                return daemon_warning((*by)->d, k);
            }
    return NULL;
}

void week_look_settled(struct week *w)
{
    for (unsigned i = 0; i < MACHINES; i++) {
        struct machine *m = &machines[i];
        for (unsigned k = 0; k < i && runs(m) && !is_copy(m); k++)
            if (runs(&machines[k]) && !is_copy(&machines[k]) && !(week_acquainted(w, m) >> k & 1))
                week_fail(w, "%s and %s remain strangers", m->name, machines[k].name);
        if (runs(m) && !is_copy(m) && !envs_by_id(m->d, &w->env))
            week_fail(w, "%s doesn't know the environment", m->name);
    }
}
