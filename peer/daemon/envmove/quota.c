/* See quota.h. A domain that may bring no guests has no quota: those of its environments were
 * started by this domain's operators. */
#include "peer/daemon/envmove/quota.h"

#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "peer/base/codec.h"
#include "peer/base/err.h"
#include "peer/base/index/lists.h"
#include "peer/daemon/envmove/internal.h"
#include "peer/base/fail.h"
#include "peer/daemon/federation/visitors.h"
#include "peer/daemon/host/saved.h"

#define ROUND_EVERY  (2 * VI_SEC)
#define HOSTS_MOST   512
#define SHORT_BEFORE 0.1 /* a guest asks this much below `range-high`, so that it needn't wait */
#define CAP_STEP     5   /* a cap isn't changed by less */
#define SECTORS_MIB  2048
#define OWN_BYTES    16
#define KB_MOST      ((uint64_t)1 << 40)
#define CLAIMS       64
#define MAKING_MOST  8  /* claims of one domain for new guests; further ones wait */
#define ALL_ASKED    64 /* members, up to which all are asked before a guest is made */
#define CLAIM_LASTS  (2 * CALL_RETRY) /* after its verdict, for the repeated question */
#define RESERVATIONS 32
#define RESERVED_FOR (8 * VI_SEC) /* by then the nodes' own claims count */

struct tenant {
    struct vi_id uuid, home;
    bool listed;
    struct quota_guest is;
};

enum claim_state { CLAIM_FREE, CLAIM_NEW, CLAIM_ASKING, CLAIM_GRANTED, CLAIM_FULL, CLAIM_UNSURE };

/* A guest that its home wants started or made. Other hosts count it before they are asked, so of
 * two claims at once, at least one sees the other. */
struct claim {
    enum claim_state state;
    struct vi_id uuid, home;
    vi_time decided;
    uint64_t trust;            /* the version of the limits then */
    struct env_ordered adds;   /* a new guest; zeros for a start */
    struct place_limits total; /* of its domain, with it */
};

/* For all nodes of one order. It counts only against other orders, since the nodes' claims would
 * count twice. */
struct reservation {
    struct vi_id order, home;
    struct env_ordered size;
    vi_time until;
};

struct holding {
    struct quota_use use;
    uint32_t guests;
};

struct quotas {
    struct claim claim[CLAIMS];
    struct reservation reserved[RESERVATIONS];
    vi_time next;
    unsigned asking; /* rounds under way */
    unsigned n;
    struct tenant at[HV_GUESTS_MAX];
};

struct round {
    struct daemon *d;
    struct vi_id home;
    char domain[CERT_NAME_MAX + 1];
    struct quota_use others;
    unsigned guests; /* of the others, if there are claims */
    bool incomplete, claims, makes;
    unsigned n;
    unsigned known; /* so many of the hosts are known to take part, and must answer */
    struct vi_id hosts[HOSTS_MOST];
};

/* The question is the home domain's id. One more byte asks for the number of guests, too. */
static const struct codec use_codec =
    CODEC(holding, CALL_BODY_MAX,
          F_TUPLE(F_UINT(holding, use.kb, KB_MOST), F_UINT(holding, use.pct, 1 << 22),
                  F_OPTIONAL(F_UINT(holding, guests, 1 << 16))));

struct quotas *quotas_new(void)
{
    return calloc(1, sizeof(struct quotas));
}

/* The domain whose limits hold for the guest, or NULL. */
static const struct federation_domain *lessee_of(struct daemon *d, const struct hv_guest *g)
{
    const struct env *e = envs_of_guest(d, g);
    const struct federation_domain *f = e ? federation_find(d, e->def.home) : NULL;

    return f && f->trust.limits.guests && !g->incoming && g->state != HV_SHUTDOWN ? f : NULL;
}

static struct tenant *tenant_of(struct quotas *q, const struct vi_id *guest)
{
    for (unsigned i = 0; i < q->n; i++)
        if (vi_id_equal(&q->at[i].uuid, guest))
            return &q->at[i];
    return NULL;
}

static uint64_t kb_of(const struct hv_guest *g)
{
    return g->target_kb > g->current_kb ? g->target_kb : g->current_kb;
}

static struct claim *claim_of(struct quotas *q, const struct vi_id *guest)
{
    for (struct claim *c = q->claim; c < q->claim + CLAIMS; c++)
        if (c->state != CLAIM_FREE && vi_id_equal(&c->uuid, guest))
            return c;
    return NULL;
}

static void add_size(struct place_limits *sum, const struct env_ordered *o)
{
    sum->guests += o->guests;
    sum->kb += o->kb;
    sum->pct += 100.0 * o->vcpus;
}

/* Adds the guests that are about to be made. */
static void add_ordered(struct daemon *d, const struct vi_id *home, enum claim_state least,
                        struct place_limits *sum)
{
    const struct claim *claims = d->envmove->quotas->claim;

    for (const struct claim *c = claims; c < claims + CLAIMS; c++)
        if (c->state >= least && c->state <= CLAIM_GRANTED && vi_id_equal(&c->home, home))
            add_size(sum, &c->adds);
    for (const struct env *e = envs_first(d); e; e = envs_next(d, e))
        if (e->ordered.guests && federation_is_key_of(home, e->def.home))
            add_size(sum, &e->ordered);
}

/* Adds the guests that don't run yet, but are about to. `least` is the first state of a claim that
 * counts. */
static void add_starting(struct daemon *d, const struct vi_id *home, enum claim_state least,
                         struct place_limits *sum)
{
    const struct kept_guest *g;
    struct hv_description desc;

    add_ordered(d, home, least, sum);
    for (unsigned pos = 0; (g = keeper_next(d->keeper, &pos));) {
        const struct env *e = visitor_env(d, &g->is.uuid);
        const struct hv_guest *listed = e ? host_guest(d, &g->is.uuid) : NULL;
        if (!e || !federation_is_key_of(home, e->def.home) || (listed && lessee_of(d, listed)))
            continue;

        const struct claim *c = claim_of(d->envmove->quotas, &g->is.uuid);
        struct guest_status s = guest_status(d->keeper, &g->is.uuid);
        bool starts = s.start_pending || (c && c->state >= least && c->state <= CLAIM_GRANTED);
        sum->guests += starts || s.state == STATUS_REBOOTING;
        if (starts && guest_described(&g->is, &desc))
            sum->kb += desc.target_kb;
    }
}

static struct place_limits promised(struct daemon *d, const struct vi_id *home,
                                    enum claim_state least)
{
    struct place_limits leased = {0};

    envmove_lease_of_home(d->envmove->core, home, &leased);
    add_starting(d, home, least, &leased);
    return leased;
}

/* ---- what others ask */

/* A guest that has come since the latest round counts with what it has. */
static struct holding held_here(struct daemon *d, const struct vi_id *home, enum claim_state least)
{
    struct place_limits coming = promised(d, home, least);
    struct place_limits ordered = {0};
    struct vi_id key;

    add_ordered(d, home, least, &ordered);
    struct holding held = {{coming.kb, (uint32_t)ordered.pct}, coming.guests};
    for (const struct hv_guest *g = host_first(d); g; g = host_next(d, g)) {
        const struct federation_domain *f = lessee_of(d, g);
        const struct tenant *t = tenant_of(d->envmove->quotas, &g->uuid);
        struct quota_guest is = t ? t->is : (struct quota_guest){0};
        if (!f)
            continue;

        federation_domain_key(&key, f->trust.with.domain);
        is.kb = kb_of(g);
        if (vi_id_equal(&key, home)) {
            quota_add(&held.use, &is);
            held.guests++;
        }
    }
    return held;
}

int quotas_answer(struct daemon *d, const uint8_t *body, size_t len, uint8_t *out)
{
    struct vi_id home;

    if (len != sizeof home.b && len != sizeof home.b + 1)
        return VI_EPROTO;
    if (host_guests_unknown(d))
        return VI_EAGAIN;
    memcpy(home.b, body, sizeof home.b);
    struct holding held = held_here(d, &home, CLAIM_NEW);
    if (len == sizeof home.b)
        held.guests = 0;
    return codec_encode(&use_codec, &held, out, CALL_BODY_MAX);
}

void quotas_add_granted(struct daemon *d, const struct vi_id *home, struct place_limits *sum)
{
    const struct quotas *q = d->envmove->quotas;

    for (unsigned i = 0; i < q->n; i++)
        if (vi_id_equal(&q->at[i].home, home) && q->at[i].is.wish_kb > q->at[i].is.kb)
            sum->kb += q->at[i].is.wish_kb - q->at[i].is.kb;
    add_starting(d, home, CLAIM_NEW, sum);
}

static void add_claim(struct quotas *q, const struct claim *wanted)
{
    struct claim *place = NULL;
    unsigned making = 0;

    for (struct claim *c = q->claim; c < q->claim + CLAIMS; c++)
        if (c->state == CLAIM_FREE)
            place = c;
        else
            making += c->adds.guests && vi_id_equal(&c->home, &wanted->home);
    if (!place || (wanted->adds.guests && making >= MAKING_MOST))
        return;

    *place = *wanted;
    q->next = 0;
}

/* A verdict holds only for what was asked. */
static bool is_same(const struct claim *a, const struct claim *b)
{
    return vi_id_equal(&a->home, &b->home) && a->adds.guests == b->adds.guests &&
           a->adds.vcpus == b->adds.vcpus && a->adds.kb == b->adds.kb;
}

/* Returns the claim with its verdict once. Until then its state is below CLAIM_GRANTED. */
static struct claim verdict_on(struct daemon *d, const struct vi_id *guest,
                               const struct federation_trust *trust, struct env_ordered adds)
{
    struct claim wanted = {CLAIM_NEW, *guest, .adds = adds};
    struct claim *c = claim_of(d->envmove->quotas, guest);

    federation_domain_key(&wanted.home, trust->with.domain);
    if (c && c->state >= CLAIM_GRANTED &&
        (c->trust != trust->version || daemon_now() - c->decided > CLAIM_LASTS ||
         !is_same(c, &wanted))) {
        c->state = CLAIM_FREE;
        c = NULL;
    }
    if (!c)
        add_claim(d->envmove->quotas, &wanted);
    if (!c || c->state < CLAIM_GRANTED)
        return wanted;

    wanted = *c;
    c->state = CLAIM_FREE;
    return wanted;
}

static struct place_limits limits_of(const struct federation_limits *l)
{
    return (struct place_limits){l->guests, (uint64_t)l->memory_mib * 1024, l->cpu_pct};
}

static void name_limit(const char *domain, const struct federation_limits *l,
                       const struct place_limits *total, char why[ENVMOVE_WHY])
{
    const struct place_limits most = limits_of(l);

    place_name_limit(domain, &most, total, why, ENVMOVE_WHY);
}

int quotas_may_start(struct daemon *d, const struct vi_id *guest, char *why, size_t cap)
{
    const char *home = visitor_env(d, guest)->def.home;
    const struct federation_trust *trust = &federation_find(d, home)->trust;
    struct guest_status s = guest_status(d->keeper, guest);

    if (s.view.running || s.view.paused || s.start_pending)
        return 0; /* it counts already */

    struct claim c = verdict_on(d, guest, trust, (struct env_ordered){0});
    if (c.state <= CLAIM_GRANTED)
        return c.state == CLAIM_GRANTED ? 0 : CALL_LATER;
    if (c.state == CLAIM_UNSURE)
        return vi_fail(VI_ETIMEDOUT, why, cap,
                       "%s stays off: a host of %s is silent, so the "
                       "limits can't be checked",
                       s.kept->is.name, d->me.cert.domain);

    char limit[ENVMOVE_WHY];
    name_limit(d->me.cert.domain, &trust->limits, &c.total, limit);
    return vi_fail(VI_EREFUSED, why, cap,
                   "%s stays off: %s. Stop another guest, or recall this one", s.kept->is.name,
                   limit);
}

/* Caps keep running guests within the limit for CPU. New ones would gain nothing by being capped.
 */
static bool exceeds(const struct federation_limits *l, const struct place_limits *total,
                    bool is_new)
{
    const struct place_limits most = limits_of(l);
    const struct place_limits counted = {total->guests, total->kb / 1024 * 1024,
                                         is_new ? SERVED_ENOUGH * total->pct : 0};

    return place_filter_lender(&most, &counted) == PLACE_LENDER;
}

static int refuse_making(const struct federation_limits *l, const struct place_limits *total,
                         char *why, size_t cap)
{
    char limit[ENVMOVE_WHY];

    name_limit("it", l, total, limit); /* the home names this domain */
    return vi_fail(VI_EREFUSED, why, cap, "%s", limit);
}

/* Would such guests be within the limits if their domain had no others here? */
static int could_make(struct daemon *d, const struct env *e, const struct env_ordered *all,
                      char *why, size_t cap)
{
    const struct federation_limits *l = &federation_find(d, e->def.home)->trust.limits;
    struct place_limits total = {0};

    add_size(&total, all);
    return exceeds(l, &total, true) ? refuse_making(l, &total, why, cap) : 0;
}

/* Guests that are off count against no limit, but they must leave room for this domain's own. */
static bool keeps_too_many_visitors(struct daemon *d)
{
    const struct kept_guest *g;
    unsigned n = 0;

    for (unsigned pos = 0; (g = keeper_next(d->keeper, &pos));)
        n += visitor_env(d, &g->is.uuid) != NULL;
    return n >= HV_GUESTS_MAX / 2;
}

int quotas_may_make(struct daemon *d, const struct vi_id *guest, const struct env *e,
                    const struct env_ordered *size, char *why, size_t cap)
{
    const struct federation_trust *trust = &federation_find(d, e->def.home)->trust;
    int err = could_make(d, e, size, why, cap); /* others count the claim, so it is bounded */
    if (err)
        return err;
    if (keeps_too_many_visitors(d))
        return vi_fail(VI_EFULL, why, cap, "its host has %d guests of other domains already",
                       HV_GUESTS_MAX / 2);

    struct claim c = verdict_on(d, guest, trust, *size);
    if (c.state <= CLAIM_GRANTED)
        return c.state == CLAIM_GRANTED ? 0 : CALL_LATER;
    if (c.state == CLAIM_UNSURE)
        return vi_fail(VI_ETIMEDOUT, why, cap,
                       "one of its hosts is silent, so the limits can't be checked");
    return refuse_making(&trust->limits, &c.total, why, cap);
}

/* The order's own, or else one that has ended. NULL: there is neither. */
static struct reservation *reservation_for(struct quotas *q, const struct vi_id *order)
{
    struct reservation *ended = NULL;

    for (struct reservation *r = q->reserved; r < q->reserved + RESERVATIONS; r++)
        if (daemon_now() >= r->until)
            ended = r;
        else if (vi_id_equal(&r->order, order))
            return r;
    return ended;
}

/* `total` is what the domain would have with this order. An order that only others' reservations
 * are in the way of waits until these have ended, or have become guests. */
static bool must_wait(const struct quotas *q, const struct reservation *wanted,
                      const struct federation_limits *l, struct place_limits total,
                      uint64_t free_kb)
{
    uint64_t others_kb = 0;

    for (const struct reservation *r = q->reserved; r < q->reserved + RESERVATIONS; r++) {
        if (daemon_now() >= r->until)
            continue;
        others_kb += r->size.kb;
        if (vi_id_equal(&r->home, &wanted->home))
            add_size(&total, &r->size);
    }
    return exceeds(l, &total, true) || (others_kb && others_kb + wanted->size.kb > free_kb);
}

int quotas_reserve(struct daemon *d, const struct vi_id *order, const struct env *e,
                   const struct env_ordered *all, uint64_t free_kb, char *why, size_t cap)
{
    const struct federation_trust *trust = &federation_find(d, e->def.home)->trust;
    struct reservation wanted = {*order, .size = *all, .until = daemon_now() + RESERVED_FOR};
    struct reservation *r = reservation_for(d->envmove->quotas, order);
    int err = could_make(d, e, all, why, cap);
    if (err || (r && daemon_now() < r->until))
        return err;

    /* A claim that adds nothing finds out what the domain holds. */
    struct claim c = verdict_on(d, order, trust, (struct env_ordered){0});
    if (c.state < CLAIM_GRANTED || !r)
        return CALL_LATER;

    add_size(&c.total, all);
    if (exceeds(&trust->limits, &c.total, true))
        return refuse_making(&trust->limits, &c.total, why, cap);

    wanted.home = c.home;
    if (must_wait(d->envmove->quotas, &wanted, &trust->limits, c.total, free_kb))
        return CALL_LATER;
    *r = wanted;
    return 0;
}

uint64_t quotas_max_kb(struct daemon *d, const struct hv_guest *g)
{
    const struct tenant *t = tenant_of(d->envmove->quotas, &g->uuid);
    uint64_t kb = t && t->is.most_kb > g->target_kb ? t->is.most_kb : g->target_kb;

    return lessee_of(d, g) && kb < g->max_kb ? kb : g->max_kb;
}

static uint64_t sectors_of_stopped(struct daemon *d, const char *domain)
{
    struct hv_disk disks[HV_DISKS_MAX];
    struct found_guest g;
    uint64_t sectors = 0;

    for (unsigned pos = 0; host_find_next(d, &pos, &g);) {
        const struct env *e = g.listed ? NULL : visitor_env(d, &g.uuid);
        if (!e || strcmp(e->def.home, domain))
            continue;

        unsigned n = found_disks(&g, disks);
        for (const struct hv_disk *k = disks; k < disks + n; k++)
            if (k->kind == HV_DISK_MOVABLE && host_disk(d, &k->id))
                sectors += host_disk(d, &k->id)->record.sectors;
    }
    return sectors;
}

/* A file that is still being written may take as much as its guest's memory. */
static uint64_t sectors_of_saved(struct daemon *d, const char *domain)
{
    const struct kept_guest *g;
    uint64_t sectors = 0;

    for (unsigned pos = 0; (g = keeper_next(d->keeper, &pos));) {
        const struct env *e = g->is.saved.phase ? visitor_env(d, &g->is.uuid) : NULL;
        const struct hv_saved *file = e ? host_saved_file(d, &g->is.uuid) : NULL;

        if (e && !strcmp(e->def.home, domain))
            sectors += file ? file->file_bytes / 512 : 2 * g->is.saved.kb;
    }
    return sectors;
}

bool quotas_disks_fit(struct daemon *d, const char *domain, const struct vi_id *guest,
                      uint64_t sectors, char *why, size_t cap)
{
    uint64_t has = sectors_of_stopped(d, domain) + sectors_of_saved(d, domain);

    for (const struct hv_guest *g = host_first(d); g; g = host_next(d, g)) {
        const struct env *e = envs_of_guest(d, g);
        if (e && !strcmp(e->def.home, domain))
            has += 2 * host_disk_kb(d, g);
    }

    uint64_t limit = d->cfg.foreign_disk_size ? (uint64_t)d->cfg.foreign_disk_size * SECTORS_MIB
                                              : (has + host_disks(d)->room) / 2;
    if (!sectors || has + host_disk_room_promised(d, guest) + sectors <= limit)
        return true;
    snprintf(why, cap,
             "disks of its domain may take %" PRIu64 " MiB on this host (foreign-disk-size)",
             limit / SECTORS_MIB);
    return false;
}

/* ---- caps */

/* What the store has of a guest whose cap is the quota's. */
struct own {
    uint32_t cap;
};

static const struct codec own_codec = CODEC(own, OWN_BYTES, F_TUPLE(F_VERSION(1), F_ANY(own, cap)));

/* False: the guest has the cap that it came with. */
static bool own_cap(const struct daemon *d, const struct vi_id *guest, uint32_t *cap)
{
    uint8_t b[OWN_BYTES];
    struct own own;
    size_t len;

    if (store_get(d->store, STORE_OWN_CAP, guest, b, sizeof b, &len) ||
        codec_decode(&own_codec, &own, b, len))
        return false;
    *cap = own.cap;
    return true;
}

static void forget_own_cap(const struct daemon *d, const struct vi_id *guest)
{
    uint32_t cap;

    if (own_cap(d, guest, &cap))
        (void)store_delete(d->store, STORE_OWN_CAP, guest);
}

uint32_t quotas_capping_pct(struct daemon *d, const struct hv_guest *g)
{
    const struct federation_domain *f = lessee_of(d, g);
    uint32_t own;

    return f && own_cap(d, &g->uuid, &own) && g->cap != own ? f->trust.limits.cpu_pct : 0;
}

void quotas_describe(const struct daemon *d, const struct vi_id *guest, struct hv_description *out)
{
    uint32_t cap;

    if (own_cap(d, guest, &cap) && cap <= 100 * out->vcpus)
        out->cap = cap;
}

/* cap is the quota's, or 0. */
static void set_cap(struct daemon *d, const struct hv_guest *g, uint32_t cap)
{
    struct hypervisor *h = host_hypervisor(d);
    uint32_t own = g->cap;
    bool stored = own_cap(d, &g->uuid, &own), lowers = cap && (!own || cap < own);
    uint8_t b[OWN_BYTES];
    size_t len = codec_encode_fitting(&own_codec, &(struct own){own}, b, sizeof b);

    if (!lowers && stored && g->cap == own)
        (void)store_delete(d->store, STORE_OWN_CAP, &g->uuid);
    if (lowers && !stored && daemon_store_put(d, STORE_OWN_CAP, &g->uuid, b, len))
        return; /* the quota's cap would pass for the guest's own */

    if (lowers ? !g->cap || g->cap > cap || g->cap + CAP_STEP <= cap : g->cap != own) {
        (void)h->ops->set_sched(h, g->domid, &g->uuid, g->weight, lowers ? cap : own, hv_ignore,
                                NULL);
        host_look_again(d);
    }
}

/* ---- a round */

static int question(void *state, unsigned host, struct vi_id *to, uint8_t out[CALL_BODY_MAX])
{
    const struct round *r = state;

    *to = r->hosts[host];
    memcpy(out, r->home.b, sizeof r->home.b);
    out[sizeof r->home.b] = 0;
    return (int)sizeof r->home.b + r->claims;
}

static bool answer(void *state, unsigned host, int err, const uint8_t *body, size_t len)
{
    struct round *r = state;
    struct holding held;

    if (err || codec_decode(&use_codec, &held, body, len)) {
        r->incomplete |= host < r->known;
        return false;
    }
    r->others.kb += held.use.kb;
    r->others.pct += held.use.pct;
    r->guests += held.guests;
    return false;
}

static void enforce(struct daemon *d, const struct tenant *t, const struct federation_domain *f,
                    uint32_t all_pct)
{
    const struct hv_guest *g = host_guest(d, &t->uuid);
    struct hypervisor *h = host_hypervisor(d);

    if (!g || g->domid != t->is.domid || host_is_moving(d, &g->uuid))
        return;
    set_cap(d, g, quota_cap(&t->is, f->trust.limits.cpu_pct, all_pct));
    if (t->is.most_kb < t->is.kb)
        (void)h->ops->set_memory(h, g->domid, &g->uuid, t->is.most_kb, hv_ignore, NULL);
}

/* f is NULL if the domain isn't trusted any more. */
static void decide_claims(const struct round *r, const struct federation_domain *f)
{
    struct quotas *q = r->d->envmove->quotas;

    for (struct claim *c = q->claim; c < q->claim + CLAIMS; c++) {
        if (c->state != CLAIM_ASKING || !vi_id_equal(&c->home, &r->home))
            continue;

        c->state = CLAIM_GRANTED;
        c->decided = daemon_now();
        struct holding here = held_here(r->d, &r->home, CLAIM_GRANTED);
        c->trust = f ? f->trust.version : 0;
        c->total = (struct place_limits){here.guests + r->guests, here.use.kb + r->others.kb,
                                         (double)here.use.pct + r->others.pct};
        if (!f || r->incomplete)
            c->state = CLAIM_UNSURE;
        else if (exceeds(&f->trust.limits, &c->total, c->adds.guests > 0))
            c->state = CLAIM_FULL;
    }
}

/* While a host doesn't answer, no guest grows or starts. */
static void done(void *state)
{
    struct round *r = state;
    struct quotas *q = r->d->envmove->quotas;
    const struct federation_domain *f = federation_find(r->d, r->domain);
    struct quota_guest *guests[HV_GUESTS_MAX];
    struct quota_use all = r->others;
    unsigned n = 0;

    q->asking--;
    decide_claims(r, f);
    for (unsigned i = 0; i < q->n; i++)
        if (vi_id_equal(&q->at[i].home, &r->home)) {
            guests[n++] = &q->at[i].is;
            quota_add(&all, &q->at[i].is);
            if (r->incomplete)
                q->at[i].is.wish_kb = q->at[i].is.most_kb;
        }
    if (!f)
        return;

    r->others.kb += promised(r->d, &r->home, CLAIM_GRANTED).kb;
    quota_grant(guests, n, (uint64_t)f->trust.limits.memory_mib * 1024, &r->others);
    for (unsigned i = 0; i < q->n; i++)
        if (vi_id_equal(&q->at[i].home, &r->home))
            enforce(r->d, &q->at[i], f, all.pct);
}

static const struct gather_kind asking = {.method = CALL_QUOTA,
                                          .at_once = 8,
                                          .size = sizeof(struct round),
                                          .question = question,
                                          .answer = answer,
                                          .done = done};

static void add_host(struct round *r, const struct vi_id *host)
{
    struct gossip_member m;

    if (vi_id_among(r->hosts, r->n, host))
        return;
    if (!gossip_member_find(r->d->gossip, host, &m) || m.self || !member_may_live(&m))
        return;
    if (r->n < HOSTS_MOST)
        r->hosts[r->n++] = *host;
    else
        r->incomplete = true;
}

/* Another host may have been asked for a guest before the news came that it takes part. */
static void add_unknown_hosts(struct round *r)
{
    struct gossip_member m;

    for (size_t pos = 0;
         gossip_alive(r->d->gossip) <= ALL_ASKED && gossip_member_next(r->d->gossip, &pos, &m);)
        add_host(r, &m.id);
}

static void begin_round(struct daemon *d, const struct federation_domain *f)
{
    struct round *r = gather_new(d->gathers, &asking);
    struct claim *claims = d->envmove->quotas->claim;

    if (!r)
        return;
    r->d = d;
    snprintf(r->domain, sizeof r->domain, "%s", f->trust.with.domain);
    federation_domain_key(&r->home, r->domain);
    for (struct claim *c = claims; c < claims + CLAIMS; c++)
        if (c->state == CLAIM_NEW && vi_id_equal(&c->home, &r->home)) {
            c->state = CLAIM_ASKING;
            r->claims = true;
            r->makes |= c->adds.guests > 0;
        }

    for (const struct env *e = envs_first(d); e; e = envs_next(d, e))
        for (unsigned k = 0; !strcmp(e->def.home, r->domain) && k < e->n_participants; k++)
            add_host(r, &e->participants[k]);
    r->known = r->n;
    if (r->makes)
        add_unknown_hosts(r);
    d->envmove->quotas->asking++;
    gather_begin(r, r->n);
}

static bool is_short(const struct daemon *d, const struct hv_guest *g)
{
    const struct hv_report *r = &g->report;
    struct policy_view v;

    if (policy_view(d->policy, daemon_now(), &g->uuid, &v) && v.suffers)
        return true;
    return r->present &&
           (r->swap_used_kb || (double)r->total_kb - (double)r->available_kb >=
                                   (d->cfg.range_high - SHORT_BEFORE) * (double)r->total_kb);
}

/* Returns true for the first guest of its domain. */
static bool note_wish(struct daemon *d, const struct hv_guest *g, const struct federation_domain *f)
{
    struct quotas *q = d->envmove->quotas;
    struct tenant *t = tenant_of(q, &g->uuid);
    bool first = true;

    if (!t && q->n == HV_GUESTS_MAX)
        return false;
    if (!t)
        *(t = &q->at[q->n++]) = (struct tenant){.uuid = g->uuid};
    federation_domain_key(&t->home, f->trust.with.domain);
    for (unsigned i = 0; i < q->n; i++)
        first &= !q->at[i].listed || !vi_id_equal(&q->at[i].home, &t->home);

    t->listed = true;
    if (t->is.seen_at != host_guests(d)->at)
        quota_wish(&t->is, host_guests(d)->at,
                   &(struct quota_facts){kb_of(g), g->max_kb, g->cpu_time_ns, g->domid, g->vcpus,
                                         is_short(d, g), g->own_kb});
    return first;
}

/* A domain without a running guest here has no round yet. */
static void turn_claim(struct daemon *d, struct claim *c, vi_time now)
{
    const struct federation_domain *f =
        c->state == CLAIM_NEW ? federation_find_key(d, &c->home) : NULL;

    if (f)
        begin_round(d, f);
    else if (c->state != CLAIM_ASKING && now - c->decided > CLAIM_LASTS)
        c->state = CLAIM_FREE;
}

void quotas_turn(struct daemon *d, vi_time now)
{
    struct quotas *q = d->envmove->quotas;

    if (q->asking || now < q->next || host_guests_unknown(d))
        return;
    q->next = now + ROUND_EVERY;

    for (unsigned i = 0; i < q->n; i++)
        q->at[i].listed = false;
    for (const struct hv_guest *g = host_first(d); g; g = host_next(d, g)) {
        const struct federation_domain *f = lessee_of(d, g);
        if (f && note_wish(d, g, f))
            begin_round(d, f);
        else if (!f && g->cap && g->state == HV_RUNNING)
            set_cap(d, g, 0);
    }
    for (unsigned i = 0; i < CLAIMS; i++)
        turn_claim(d, &q->claim[i], now);

    /* A guest that reboots is gone for a while, and its memory is kept for it. */
    for (unsigned i = q->n; i-- > 0;) {
        const struct tenant *t = &q->at[i];
        bool here = host_guest(d, &t->uuid);
        if (t->listed || (!here && host_owns(d, &t->uuid) && now - t->is.seen_at <= VI_MIN))
            continue;

        if (!here)
            forget_own_cap(d, &t->uuid);
        q->at[i] = q->at[--q->n];
    }
}
