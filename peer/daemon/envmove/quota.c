/* See quota.h. A domain that may bring no guests has no quota: those of its environments were
 * started by this domain's operators. */
#include "peer/daemon/envmove/quota.h"

#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "peer/base/codec.h"
#include "peer/base/err.h"
#include "peer/daemon/envmove/internal.h"

#define ROUND_EVERY  (2 * VI_SEC)
#define HOSTS_MOST   512
#define SHORT_BEFORE 0.1 /* a guest asks this much below `range-high`, so that it needn't wait */
#define CAP_STEP     5   /* a cap isn't changed by less */
#define SECTORS_MIB  2048
#define OWN_BYTES    16
#define KB_MOST      ((uint64_t)1 << 40)

struct tenant {
    struct vi_id uuid, home;
    bool listed;
    struct quota_guest is;
};

struct quotas {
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
    bool incomplete;
    unsigned n;
    struct vi_id hosts[HOSTS_MOST];
};

/* The question is the home domain's id. */
static const struct codec use_codec =
    CODEC(quota_use, CALL_BODY_MAX,
          F_TUPLE(F_UINT(quota_use, kb, KB_MOST), F_UINT(quota_use, pct, 1 << 22)));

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

static uint64_t leased_kb(struct daemon *d, const struct vi_id *home)
{
    struct envmove_limits leased = {0};

    envmove_lease_of_home(d->envmove->core, home, &leased);
    return leased.kb;
}

/* ---- what others ask */

/* A guest that has come since the latest round counts with what it has. */
static struct quota_use use_here(struct daemon *d, const struct vi_id *home)
{
    struct quota_use use = {.kb = leased_kb(d, home)};
    struct vi_id key;

    for (const struct hv_guest *g = host_first(d); g; g = host_next(d, g)) {
        const struct federation_domain *f = lessee_of(d, g);
        const struct tenant *t = tenant_of(d->envmove->quotas, &g->uuid);
        struct quota_guest is = t ? t->is : (struct quota_guest){0};
        if (!f)
            continue;

        federation_domain_key(&key, f->trust.with.domain);
        is.kb = kb_of(g);
        if (vi_id_equal(&key, home))
            quota_add(&use, &is);
    }
    return use;
}

int quotas_answer(struct daemon *d, const uint8_t *body, size_t len, uint8_t *out)
{
    struct vi_id home;

    if (len != sizeof home.b)
        return VI_EPROTO;
    if (host_guests_unknown(d))
        return VI_EAGAIN;
    memcpy(home.b, body, len);
    struct quota_use use = use_here(d, &home);
    return codec_encode(&use_codec, &use, out, CALL_BODY_MAX);
}

uint64_t quotas_granted_kb(struct daemon *d, const struct vi_id *home)
{
    const struct quotas *q = d->envmove->quotas;
    uint64_t kb = 0;

    for (unsigned i = 0; i < q->n; i++)
        if (vi_id_equal(&q->at[i].home, home) && q->at[i].is.wish_kb > q->at[i].is.kb)
            kb += q->at[i].is.wish_kb - q->at[i].is.kb;
    return kb;
}

uint64_t quotas_max_kb(struct daemon *d, const struct hv_guest *g)
{
    const struct tenant *t = tenant_of(d->envmove->quotas, &g->uuid);
    uint64_t kb = t && t->is.most_kb > g->target_kb ? t->is.most_kb : g->target_kb;

    return lessee_of(d, g) && kb < g->max_kb ? kb : g->max_kb;
}

bool quotas_disks_fit(struct daemon *d, const char *domain, uint64_t sectors, char *why, size_t cap)
{
    uint64_t has = 0;

    for (const struct hv_guest *g = host_first(d); g; g = host_next(d, g)) {
        const struct env *e = envs_of_guest(d, g);
        if (e && !strcmp(e->def.home, domain))
            has += 2 * host_disk_kb(d, g);
    }

    uint64_t limit = d->cfg.foreign_disk_size ? (uint64_t)d->cfg.foreign_disk_size * SECTORS_MIB
                                              : (has + host_disks(d)->room) / 2;
    if (!sectors || has + host_disk_room_promised(d, NULL) + sectors <= limit)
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

void quotas_describe(const struct daemon *d, const struct vi_id *guest, struct hv_description *out)
{
    uint32_t cap;

    if (own_cap(d, guest, &cap) && cap <= 100 * out->vcpus)
        out->cap = cap;
}

static void on_set(void *arg, int err, const char *detail)
{
    (void)arg, (void)err, (void)detail; /* the next round sees whether it has worked */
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
        (void)h->ops->set_sched(h, g->domid, &g->uuid, g->weight, lowers ? cap : own, on_set, NULL);
        host_look_again(d);
    }
}

/* ---- a round */

static int question(void *state, unsigned host, struct vi_id *to, uint8_t out[CALL_BODY_MAX])
{
    const struct round *r = state;

    *to = r->hosts[host];
    memcpy(out, r->home.b, sizeof r->home.b);
    return sizeof r->home.b;
}

static bool answer(void *state, unsigned host, int err, const uint8_t *body, size_t len)
{
    struct round *r = state;
    struct quota_use use;

    (void)host;
    if (err || codec_decode(&use_codec, &use, body, len)) {
        r->incomplete = true;
        return false;
    }
    r->others.kb += use.kb;
    r->others.pct += use.pct;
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
        (void)h->ops->set_memory(h, g->domid, &g->uuid, t->is.most_kb, on_set, NULL);
}

/* While a host doesn't answer, no guest grows. */
static void done(void *state)
{
    struct round *r = state;
    struct quotas *q = r->d->envmove->quotas;
    const struct federation_domain *f = federation_find(r->d, r->domain);
    struct quota_guest *guests[HV_GUESTS_MAX];
    struct quota_use all = r->others;
    unsigned n = 0;

    q->asking--;
    for (unsigned i = 0; i < q->n; i++)
        if (vi_id_equal(&q->at[i].home, &r->home)) {
            guests[n++] = &q->at[i].is;
            quota_add(&all, &q->at[i].is);
            if (r->incomplete)
                q->at[i].is.wish_kb = q->at[i].is.most_kb;
        }
    if (!f)
        return;

    r->others.kb += leased_kb(r->d, &r->home);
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

    for (unsigned i = 0; i < r->n; i++)
        if (vi_id_equal(&r->hosts[i], host))
            return;
    if (!gossip_member_find(r->d->gossip, host, &m) || m.self || !member_may_live(&m))
        return;
    if (r->n < HOSTS_MOST)
        r->hosts[r->n++] = *host;
    else
        r->incomplete = true;
}

static void begin_round(struct daemon *d, const struct federation_domain *f)
{
    struct round *r = gather_new(d->gathers, &asking);

    if (!r)
        return;
    r->d = d;
    snprintf(r->domain, sizeof r->domain, "%s", f->trust.with.domain);
    federation_domain_key(&r->home, r->domain);

    for (const struct env *e = envs_first(d); e; e = envs_next(d, e))
        for (unsigned k = 0; !strcmp(e->def.home, r->domain) && k < e->n_participants; k++)
            add_host(r, &e->participants[k]);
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
