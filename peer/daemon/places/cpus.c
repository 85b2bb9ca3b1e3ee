/* Whether guests can run on other hosts, as far as CPUs and Xen's version decide it (xen/cpu.h).
 *
 * A host's summary has a digest of what the host offers guests. What that stands for is asked of
 * one host (CALL_CPU) and remembered, because many hosts offer the same. So the policy can leave
 * out hosts that wouldn't do. Before a guest is really offered, its destination is asked once more,
 * because it may have changed since, or be in another domain.
 *
 * An offer says nothing about PV guests. For those, and if the question stays unanswered, the
 * destination decides by itself: it compares hashes of the two hosts' CPUs. */
#include "peer/daemon/places/internal.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "peer/base/fail.h"
#include "peer/base/text.h"

#define LOOK_EVERY  (5 * VI_SEC)
#define REFUSED_FOR (10 * VI_MIN) /* a host may be upgraded, or get storage, meanwhile */

/* ---- what this host offers ---- */

static const struct offered *own(struct daemon *d)
{
    const struct hv_offer *now = &host_machine(d)->offer;
    struct offered *o = &d->places->own;
    int n;
    if (o->len && !memcmp(now, &o->offer, sizeof *now))
        return o;
    memset(o, 0, sizeof *o);
    n = now->most.xen ? hv_offer_encode(now, o->bytes, sizeof o->bytes) : 0;
    if (n <= 0)
        return NULL;
    o->offer = *now;
    o->len = (size_t)n;
    hv_offer_hash(o->bytes, o->len, o->hash);
    return o;
}

uint64_t places_cpu_digest(struct daemon *d)
{
    const struct offered *o = own(d);
    return o ? hv_offer_digest(o->hash) : 0;
}

int places_cpu_answer(struct daemon *d, uint8_t *out)
{
    const struct offered *o = own(d);
    if (!o)
        return VI_EAGAIN;
    memcpy(out, o->bytes, o->len);
    return (int)o->len;
}

/* ---- what others offer ---- */

static const struct hv_offer *known(struct daemon *d, uint64_t digest)
{
    if (!digest)
        return NULL;
    if (digest == places_cpu_digest(d))
        return &d->places->own.offer;
    for (unsigned i = 0; i < PLACES_OFFERS; i++)
        if (d->places->offers[i].digest == digest)
            return &d->places->offers[i].offer;
    return NULL;
}

/* Replaces the one that was learnt first, if there are too many. */
static void learn(struct daemon *d, const uint8_t *body, size_t len, const struct hv_offer *offer,
                  uint8_t hash[HV_OFFER_HASH])
{
    struct places *p = d->places;
    uint64_t digest;
    hv_offer_hash(body, len, hash);
    digest = hv_offer_digest(hash);
    if (known(d, digest))
        return;
    p->offers[p->next_offer].digest = digest;
    p->offers[p->next_offer].offer = *offer;
    p->next_offer = (p->next_offer + 1) % PLACES_OFFERS;
}

static void on_offer(void *arg, int err, const uint8_t *body, size_t len)
{
    struct daemon *d = arg;
    struct hv_offer offer;
    uint8_t hash[HV_OFFER_HASH];
    d->places->asks_offer = false;
    if (!err && !hv_offer_decode(&offer, body, len))
        learn(d, body, len, &offer, hash);
}

/* Asks about one digest at a time that isn't known yet. The order is random, so that a host that
 * doesn't answer keeps nobody from learning the others. */
void places_cpu_turn(struct daemon *d, vi_time now)
{
    struct places *p = d->places;
    struct gossip_summary s;
    struct gossip_round r;
    struct policy_load l;
    if (p->asks_offer || now < p->next_look)
        return;
    p->next_look = now + LOOK_EVERY;
    gossip_round(d->gossip, vi_rng_u64(&d->rng), &r);
    while (gossip_summary_drawn(d->gossip, now, &r, &s))
        if (!vi_id_equal(&s.id, &d->me.id) && !policy_summary_decode(&l, s.bytes, s.len) && l.cpu &&
            !known(d, l.cpu)) {
            p->asks_offer =
                !calls_ask(d->calls, now, &s.id, CALL_CPU, (const uint8_t *)"", 0, on_offer, d);
            p->next_look = now + VI_SEC; /* there may be more */
            return;
        }
}

/* ---- does a guest suit a host? ---- */

struct other {
    const struct hv_offer *offer; /* NULL: not known */
    uint64_t tsc;
};

static struct other look_at(struct daemon *d, const struct vi_id *host)
{
    struct gossip_summary s;
    struct policy_load l;
    if (vi_id_equal(host, &d->me.id))
        return (struct other){.offer = known(d, places_cpu_digest(d))};
    if (!gossip_summary_get(d->gossip, daemon_now(), host, &s) ||
        policy_summary_decode(&l, s.bytes, s.len))
        return (struct other){0};
    return (struct other){.offer = known(d, l.cpu), .tsc = l.tsc};
}

static bool suits(const struct hv_cpu *guest, const struct other *o, char *why, size_t cap)
{
    return !o->offer || hv_cpu_suits(guest, &o->offer->most, why, cap);
}

static bool slower_there(const struct hv_host *here, const struct hv_guest *g, uint64_t tsc)
{
    struct hv_tsc there = hv_tsc_unpack(tsc);
    bool is_pv = g->type == HV_PV;

    return hv_tsc_is_slow(&there, g->tsc_khz, is_pv) &&
           !hv_tsc_is_slow(&here->tsc, g->tsc_khz, is_pv);
}

/* A guest keeps its CPU features, but takes on the version of each Xen that it runs on. So abroad
 * it only gets a Xen from which it could come back to this host. */
static bool strands(struct daemon *d, const struct hv_guest *g, const struct vi_id *host,
                    const struct hv_offer *there, char *why, size_t cap)
{
    const struct env *e = envs_of_guest(d, g);
    uint32_t here = host_machine(d)->offer.most.xen;
    struct cert c;
    if (!e || !there || !here || there->most.xen <= here)
        return false;

    bool will_be_abroad = net_foreign(d, host, &c) ? strcmp(c.domain, e->def.home) != 0 : g->visits;
    if (!will_be_abroad)
        return false;
    return vi_fail(true, why, cap, "it couldn't return from Xen %u.%u on %s to %u.%u",
                   there->most.xen >> 8, there->most.xen & 255, net_member_name(d, host), here >> 8,
                   here & 255);
}

void places_refused(struct daemon *d, const struct vi_id *guest, const struct vi_id *host,
                    const char *why)
{
    struct refusal *r = &d->places->refusals[d->places->next_refusal++ % PLACES_REFUSALS];

    *r = (struct refusal){.guest = *guest, .host = *host, .until = daemon_now() + REFUSED_FOR};
    (void)vi_text_add(r->why, sizeof r->why, "%s", why);
}

static const char *refusal_of(const struct places *p, const struct vi_id *guest,
                              const struct vi_id *host)
{
    for (const struct refusal *r = p->refusals; r < p->refusals + PLACES_REFUSALS && r->until; r++)
        if (vi_id_equal(&r->guest, guest) && vi_id_equal(&r->host, host) && daemon_now() < r->until)
            return r->why;
    return NULL;
}

void places_forget_refusals(struct daemon *d)
{
    memset(d->places->refusals, 0, sizeof d->places->refusals);
    d->places->next_refusal = 0;
}

const char *places_unsuited(void *arg, const struct vi_id *guest, const struct vi_id *host,
                            bool *slow_clock)
{
    struct daemon *d = arg;
    const struct hv_guest *g = host_guest(d, guest);
    struct other o = look_at(d, host);
    *slow_clock = false;
    if (!g)
        return NULL;
    if (refusal_of(d->places, guest, host))
        return refusal_of(d->places, guest, host);
    if (!suits(&g->cpu, &o, d->places->why, sizeof d->places->why) ||
        strands(d, g, host, o.offer, d->places->why, sizeof d->places->why))
        return d->places->why;
    *slow_clock = slower_there(host_machine(d), g, o.tsc);
    return NULL;
}

bool places_suits_new(struct daemon *d, const struct vi_id *from, const struct vi_id *to, char *why,
                      size_t cap)
{
    struct other a = look_at(d, from), b = look_at(d, to);
    return !a.offer || suits(&a.offer->fresh, &b, why, cap);
}

/* ---- nodes that are made abroad ---- */

static bool any_member_suits(struct daemon *d, const struct hv_cpu *node, char *why, size_t cap)
{
    struct gossip_summary s;
    struct policy_load l;

    for (size_t pos = 0; gossip_summary_next(d->gossip, daemon_now(), &pos, &s);)
        if (!policy_summary_decode(&l, s.bytes, s.len) && known(d, l.cpu) &&
            hv_cpu_suits(node, &known(d, l.cpu)->most, why, cap))
            return true;
    return own(d) && hv_cpu_suits(node, &own(d)->offer.most, why, cap);
}

int places_way_back(struct daemon *d, const struct vi_id *host, uint64_t cpu, char *why, size_t cap)
{
    const struct hv_offer *there = known(d, cpu);
    struct places *p = d->places;
    char reason[POLICY_REASON] = "";

    if (cpu && !there && !p->asks_offer)
        p->asks_offer =
            !calls_ask(d->calls, daemon_now(), host, CALL_CPU, (const uint8_t *)"", 0, on_offer, d);
    if (!there)
        return cpu ? VI_EAGAIN : 0;
    if (any_member_suits(d, &there->fresh, reason, sizeof reason) || !reason[0])
        return 0;
    return vi_fail(VI_EUNSUPPORTED, why, cap, "they couldn't migrate home, since %s", reason);
}

/* ---- before a guest is offered ---- */

struct fitting {
    struct daemon *d;
    struct vi_id guest, host;
    places_fits *then;
    void *arg;
};

static void judge(struct fitting *f, const struct hv_guest *g, const uint8_t *body, size_t len,
                  struct places_fit *fit)
{
    struct other o = look_at(f->d, &f->host);
    struct hv_offer offer;
    if (hv_offer_decode(&offer, body, len))
        return;
    learn(f->d, body, len, &offer, fit->features);
    fit->judged = g->cpu.vendor[0] && offer.most.vendor[0];
    if (!hv_cpu_suits(&g->cpu, &offer.most, fit->why, sizeof fit->why)) {
        fit->err = VI_EUNSUPPORTED;
        return;
    }
    (void)strands(f->d, g, &f->host, &offer, fit->no_return, sizeof fit->no_return);
    if (slower_there(host_machine(f->d), g, o.tsc))
        snprintf(
            fit->cost, sizeof fit->cost,
            "reading the time may become slower: its clock has %.3f MHz, and the CPU there %.3f",
            g->tsc_khz / 1e3, hv_tsc_unpack(o.tsc).khz / 1e3);
}

static void on_fits(void *arg, int err, const uint8_t *body, size_t len)
{
    struct fitting *f = arg;
    struct places_fit fit = {.err = 0};
    const struct hv_guest *g = host_guest(f->d, &f->guest);
    if (g && !err)
        judge(f, g, body, len, &fit);
    f->then(f->arg, &fit);
    free(f);
}

int places_fit_ask(struct daemon *d, const struct vi_id *guest, const struct vi_id *host,
                   places_fits *then, void *arg)
{
    struct fitting *f = malloc(sizeof *f);
    int err;
    if (!f)
        return VI_ENOMEM;
    *f = (struct fitting){.d = d, .guest = *guest, .host = *host, .then = then, .arg = arg};
    err = calls_ask(d->calls, daemon_now(), host, CALL_CPU, (const uint8_t *)"", 0, on_fits, f);
    if (err)
        free(f);
    return err;
}
