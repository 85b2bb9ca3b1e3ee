/* Whether guests can run on other hosts, as far as CPUs and Xen's version decide it (xen/cpu.h).
 *
 * A host's summary has a digest of what the host offers guests. What that stands for is asked of
 * one host (CALL_CPU) and remembered, because many hosts offer the same. So the policy can leave
 * out hosts that wouldn't do. Before a guest is really offered, its destination is asked once more,
 * because it may have changed since, or be in another domain.
 *
 * Guests that Violin makes start at the *level* of their home, which is what all its hosts offer.
 *
 * An offer says nothing about PV guests. For those, and if the question stays unanswered, the
 * destination decides by itself: it compares hashes of the two hosts' CPUs. */
#include "peer/daemon/places/internal.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "peer/base/codec.h"
#include "peer/base/fail.h"
#include "peer/base/objections.h"
#include "peer/base/text.h"
#include "peer/common/keeper/record.h"
#include "peer/daemon/host/saved.h"

#define LOOK_EVERY (5 * VI_SEC)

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

/* What this host and the other living members offer. */
struct survey {
    struct hv_cpu level;
    unsigned n_known;
    struct vi_id unknown; /* one whose offer isn't known yet, or zero */
};

/* The next other member. The order is random, so that a host that doesn't answer keeps nobody from
 * learning the others. *digest is 0 if it has none. */
static bool next_member(struct daemon *d, struct gossip_round *r, struct vi_id *id,
                        uint64_t *digest)
{
    struct gossip_summary s;
    struct policy_load l;

    while (gossip_summary_drawn(d->gossip, daemon_now(), r, &s))
        if (!vi_id_equal(&s.id, &d->me.id)) {
            *id = s.id;
            *digest = policy_summary_decode(&l, s.bytes, s.len) ? 0 : l.cpu;
            return true;
        }
    return false;
}

/* Members that sleep or are down count, too, and just after a boot no other is known. So the level
 * is stored, and only rises while all members are there. */
static void remember_level(struct daemon *d, struct hv_cpu *level, unsigned n_known)
{
    static const struct vi_id key;
    struct places *p = d->places;
    uint8_t bytes[HV_OFFER_MAX];
    char names[160];
    size_t len;

    if (!p->has_read_level &&
        !store_get(d->store, STORE_CPU_LEVEL, &key, bytes, sizeof bytes, &len))
        (void)decode_as(hv_cpu, &p->level, bytes, len);
    p->has_read_level = true;

    if (hv_cpu_exceeds(level, &p->level, names, sizeof names) &&
        n_known < store_count(d->store, STORE_PEER))
        hv_cpu_narrow(level, &p->level);

    const struct hv_cpu of_this_host = hv_level_of(&p->own.offer);
    bool hides = hv_cpu_exceeds(&of_this_host, level, names, sizeof names);
    const struct hv_cpu next = hides ? *level : (struct hv_cpu){0};
    if (!memcmp(&next, &p->level, sizeof next))
        return;

    int n = encode_as(hv_cpu, &next, bytes, sizeof bytes);
    if (n > 0 && !daemon_store_put(d, STORE_CPU_LEVEL, &key, bytes, (size_t)n))
        p->level = next;
}

static struct survey survey(struct daemon *d, uint64_t seed)
{
    struct survey s = {.level = hv_level_of(&host_machine(d)->offer)};
    struct gossip_round r;
    struct vi_id id;

    gossip_round(d->gossip, seed, &r);
    for (uint64_t digest; next_member(d, &r, &id, &digest);) {
        const struct hv_offer *offer = known(d, digest);
        const struct hv_cpu its = offer ? hv_level_of(offer) : (struct hv_cpu){0};

        hv_cpu_narrow(&s.level, &its);
        if (!offer && digest)
            s.unknown = id;
        s.n_known += offer != NULL;
    }
    if (own(d))
        remember_level(d, &s.level, s.n_known);
    return s;
}

/* Asks about one digest at a time that isn't known yet. */
void places_cpu_turn(struct daemon *d, vi_time now)
{
    struct places *p = d->places;
    if (p->asks_offer || now < p->next_look)
        return;

    struct survey s = survey(d, vi_rng_u64(&d->rng));
    bool asks = !vi_id_is_zero(&s.unknown);
    p->next_look = now + (asks ? VI_SEC : LOOK_EVERY); /* there may be more */
    p->asks_offer = asks && !calls_ask(d->calls, now, &s.unknown, CALL_CPU, (const uint8_t *)"", 0,
                                       on_offer, d);
}

/* ---- levels ---- */

/* What a node of the environment sees at most, wherever it is made. Empty: nothing is hidden. */
static struct hv_cpu level_of(struct daemon *d, const struct env *e)
{
    return e && e->migration.all_features ? (struct hv_cpu){0} : survey(d, 0).level;
}

int places_cpu_answer(struct daemon *d, const uint8_t *body, size_t len, uint8_t *out)
{
    const struct offered *o = own(d);
    struct vi_id env;
    if (!o)
        return VI_EAGAIN;
    if (len < sizeof env.b) {
        memcpy(out, o->bytes, o->len);
        return (int)o->len;
    }

    memcpy(env.b, body, sizeof env.b);
    const struct hv_offer level = {.most = level_of(d, envs_by_id(d, &env))};
    return hv_offer_encode(&level, out, HV_OFFER_MAX);
}

bool places_is_levelled(struct daemon *d, const struct hv_description *desc)
{
    const struct env *e = envs_by_id(d, &desc->vifs[0].environment);

    return (desc->kept || guest_has_fact(desc->options, FACT_SINGLE)) &&
           !(e && e->migration.all_features);
}

struct levelling {
    struct hv_description *desc;
    struct hv_cpu level; /* of this host's domain */
    void (*then)(void *arg);
    void *arg;
};

static void on_level(void *arg, int err, const uint8_t *body, size_t len)
{
    struct levelling l = *(struct levelling *)arg;
    struct hv_offer offer;

    free(arg);
    if (!err && !hv_offer_decode(&offer, body, len)) {
        hv_cpu_narrow(&l.level, &offer.most);
        (void)hv_level_write(l.desc->options, HV_OPTIONS_MAX, offer.most.xen ? &l.level : NULL);
    }
    l.then(l.arg);
}

/* Only its maker knows the level of a visitor's home, which counts beside that of this domain. The
 * maker also knows first whether a new environment wants a level.
 * A visitor that has migrated here has brought its level along. */
void places_level(struct daemon *d, struct hv_description *desc, const struct vi_id *maker,
                  void (*then)(void *arg), void *arg)
{
    const struct vi_id *env = &desc->vifs[0].environment;
    bool is_levelled = places_is_levelled(d, desc), visits = desc->home[0];
    struct hv_cpu level = survey(d, 0).level;

    if (!is_levelled || !visits || !hv_option(desc->options, HV_OPTION_LEVEL))
        (void)hv_level_write(desc->options, HV_OPTIONS_MAX, is_levelled ? &level : NULL);

    bool has_other_maker = !vi_id_is_zero(maker) && !vi_id_equal(maker, &d->me.id);
    bool asks = is_levelled && has_other_maker && (visits || d->places->level.xen);
    struct levelling *l = asks ? malloc(sizeof *l) : NULL;
    if (l)
        *l = (struct levelling){desc, level, then, arg};
    if (l &&
        !calls_ask(d->calls, daemon_now(), maker, CALL_CPU, env->b, sizeof env->b, on_level, l))
        return;

    free(l);
    then(arg);
}

void places_warn_of_hidden(struct daemon *d, const struct env *e, struct objections *found)
{
    struct hv_cpu level = survey(d, 0).level, best = host_machine(d)->offer.fresh;
    char names[160] = "";
    struct gossip_round r;
    struct vi_id id;

    gossip_round(d->gossip, 0, &r);
    for (uint64_t digest; next_member(d, &r, &id, &digest);) {
        const struct hv_offer *offer = known(d, digest);
        if (offer && !memcmp(offer->fresh.vendor, best.vendor, sizeof best.vendor))
            for (unsigned i = 0; i < HV_CPU_WORDS; i++)
                best.words[i] |= offer->fresh.words[i];
    }

    if (!e->migration.all_features && hv_cpu_exceeds(&best, &level, names, sizeof names) &&
        names[0])
        objections_warn(found,
                        "so that every host can take them, new guests don't see %s. `violin env "
                        "migration %s --all-cpu-features yes` ends that at their next start",
                        names, e->def.name);
}

/* ---- does a guest suit a host? ---- */

static uint64_t tsc_of(struct daemon *d, const struct vi_id *host)
{
    struct gossip_summary s;
    struct policy_load l;
    bool is_known = gossip_summary_get(d->gossip, daemon_now(), host, &s) &&
                    !policy_summary_decode(&l, s.bytes, s.len);

    return is_known ? l.tsc : 0;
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

/* `most_xen` is the newest Xen that the guest may get, or 0 for any. */
static void exclude_cpus(struct daemon *d, const struct hv_cpu *guest, uint32_t most_xen,
                         struct exclusions *x)
{
    for (unsigned i = 0; i <= PLACES_OFFERS; i++) {
        uint64_t digest = i < PLACES_OFFERS ? d->places->offers[i].digest : places_cpu_digest(d);
        bool is_listed = false;

        for (unsigned k = 0; digest && k < x->n; k++)
            is_listed |= x->of[k].cpu == digest;
        if (!digest || is_listed)
            continue;

        const struct hv_cpu *there = &known(d, digest)->most;
        struct place_exclusion e = {.cpu = digest, .reason = PLACE_XEN};
        if (!hv_cpu_suits(guest, there, e.text, sizeof e.text))
            e.reason = guest->xen > there->xen ? PLACE_XEN : PLACE_FEATURES;
        else if (most_xen && there->xen > most_xen)
            snprintf(e.text, sizeof e.text, "it couldn't return from Xen %u.%u there to %u.%u",
                     there->xen >> 8, there->xen & 255, most_xen >> 8, most_xen & 255);
        else
            continue;
        x->of[x->n++] = e;
    }
}

void places_exclude_cpus(struct daemon *d, const struct hv_guest *g, struct exclusions *x)
{
    bool must_return = g->visits && envs_of_guest(d, g);

    exclude_cpus(d, &g->cpu, must_return ? host_machine(d)->offer.most.xen : 0, x);
}

void places_exclude_cpus_of_new(struct daemon *d, uint64_t cpu, bool is_levelled,
                                struct exclusions *x)
{
    struct hv_cpu guest = known(d, cpu) ? known(d, cpu)->fresh : (struct hv_cpu){0};

    if (is_levelled)
        hv_cpu_narrow(&guest, &d->places->level);
    exclude_cpus(d, &guest, 0, x);
}

bool places_slows_clock(void *daemon, const struct vi_id *guest, const struct vi_id *host)
{
    const struct hv_guest *g = host_guest(daemon, guest);

    return g && slower_there(host_machine(daemon), g, tsc_of(daemon, host));
}

bool places_is_stuck(struct daemon *d, const struct hv_guest *g, char *why, size_t cap)
{
    bool has_others = false;
    struct gossip_round r;
    struct vi_id id;

    gossip_round(d->gossip, 0, &r);
    for (uint64_t digest; next_member(d, &r, &id, &digest); has_others = true)
        if (!known(d, digest) || hv_cpu_suits(&g->cpu, &known(d, digest)->most, why, cap))
            return false;
    return has_others;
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

int places_way_back(struct daemon *d, const struct env *e, const struct vi_id *host, uint64_t cpu,
                    char *why, size_t cap)
{
    const struct hv_offer *there = known(d, cpu);
    struct places *p = d->places;
    char reason[POLICY_REASON] = "";

    if (cpu && !there && !p->asks_offer)
        p->asks_offer =
            !calls_ask(d->calls, daemon_now(), host, CALL_CPU, (const uint8_t *)"", 0, on_offer, d);
    if (!there)
        return cpu ? VI_EAGAIN : 0;

    struct hv_cpu node = there->fresh, level = level_of(d, e);
    hv_cpu_narrow(&node, &level);
    if (any_member_suits(d, &node, reason, sizeof reason) || !reason[0])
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
    uint64_t tsc = tsc_of(f->d, &f->host);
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
    if (slower_there(host_machine(f->d), g, tsc))
        snprintf(
            fit->cost, sizeof fit->cost,
            "reading the time may become slower: its clock has %.3f MHz, and the CPU there %.3f",
            g->tsc_khz / 1e3, hv_tsc_unpack(tsc).khz / 1e3);
}

/* Fills in as much of a saved guest as its CPU is judged by. NULL: it isn't saved here. */
static const struct hv_guest *saved_guest(struct daemon *d, const struct vi_id *uuid,
                                          struct hv_guest *out)
{
    const struct hv_saved *file = host_saved_file(d, uuid);
    const struct kept_guest *kept = keeper_find(d->keeper, uuid);
    struct hv_description desc;
    if (!file || !kept || !guest_described(&kept->is, &desc))
        return NULL;

    *out = (struct hv_guest){.uuid = *uuid,
                             .type = desc.type,
                             .visits = host_guest_home(d, uuid) != NULL,
                             .n_vifs = 1,
                             .cpu = file->cpu,
                             .tsc_khz = file->tsc_khz};
    vi_text_add(out->vifs[0].bridge, sizeof out->vifs[0].bridge, "%s",
                ENV_BRIDGE_OF(&desc.vifs[0].environment));
    return out;
}

void places_exclude_cpus_of_saved(struct daemon *d, const struct vi_id *guest, struct exclusions *x)
{
    struct hv_guest saved;

    if (saved_guest(d, guest, &saved))
        places_exclude_cpus(d, &saved, x);
}

static void on_fits(void *arg, int err, const uint8_t *body, size_t len)
{
    struct fitting *f = arg;
    struct places_fit fit = {.err = 0};
    const struct hv_guest *g = host_guest(f->d, &f->guest);
    struct hv_guest saved;
    if (!g)
        g = saved_guest(f->d, &f->guest, &saved);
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
