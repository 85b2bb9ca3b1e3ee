/* Asks the members of the domain what they have and which guests they run, for `violin plan` and
 * `violin explain`, and answers the same question about this host. Several hosts are asked at the
 * same time, each page after page. The answer names the hosts that were silent. */
#include "peer/daemon/places/internal.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "peer/base/err.h"
#include "peer/base/text.h"
#include "peer/daemon/host/witness.h"

/* ---- this host ---- */

static bool has_several_obstacles(const struct hv_guest *g)
{
    struct obstacle second;
    return obstacles_at(&g->obstacles, 1, &second);
}

static void own_guest(struct daemon *d, struct hostview_guest *out, const struct hv_guest *g,
                      const struct env *e)
{
    struct policy_needs needs = {.kb = g->target_kb > g->current_kb ? g->target_kb : g->current_kb};
    struct policy_view v;
    memset(out, 0, sizeof *out);
    out->uuid = g->uuid;
    out->env = e->def.id;
    snprintf(out->name, sizeof out->name, "%s", g->name);
    out->size_kb = needs.kb;
    if (!policy_needs(d->policy, &g->uuid, &needs) && needs.kb > g->extra_kb)
        needs.kb -= g->extra_kb;
    out->kb = needs.kb > out->size_kb ? needs.kb : out->size_kb;
    out->max_kb = g->max_kb;
    out->pct = needs.pct;
    struct guest_status s = guest_status(d->keeper, &g->uuid);
    out->running = s.view.running;
    out->moving = s.view.migrating;
    const struct host_pin *pin = host_pinned(d, &g->uuid, g->name);
    out->movable = g->movable && !pin;
    out->pauses = g->pauses;
    out->by_order = envs_stands_too_long(d, g) || envs_leads_outside(d, g);
    out->more_obstacles = has_several_obstacles(g);
    if (!out->movable)
        vi_text_add(out->why_not, sizeof out->why_not, "%s", !g->movable ? g->why_not : pin->why);
    if (policy_view(d->policy, daemon_now(), &g->uuid, &v)) {
        out->short_of_memory = v.short_of_memory;
        out->short_of_cpu = v.short_of_cpu;
    }
}

static void add_placing(struct daemon *d, struct hostview_guest *out, const struct hv_guest *g)
{
    struct place_guest asks = policy_asks(d->policy, &g->uuid);

    out->vcpus = g->vcpus;
    out->extra_kb = g->extra_kb;
    out->space_kb = asks.disk_kb;
    out->is_visitor = asks.is_visitor;
    out->standby = asks.standby;
    out->receiver = asks.receiver;
}

static void unmanaged_guest(struct daemon *d, struct hostview_guest *out, const struct hv_guest *g)
{
    *out = (struct hostview_guest){.uuid = g->uuid,
                                   .kb = g->current_kb,
                                   .size_kb = g->current_kb,
                                   .max_kb = g->max_kb,
                                   .running = g->state == HV_RUNNING,
                                   .pauses = g->pauses,
                                   .more_obstacles = has_several_obstacles(g)};
    snprintf(out->name, sizeof out->name, "%s", g->name);
    envs_why_unmanaged(g, out->why_not, sizeof out->why_not);
    (void)envs_unmanaged_cpu(d, g, &out->pct);
}

/* Counts all guests, but describes only n of them from `first` on, since that takes a while. */
static void own_guests(struct daemon *d, struct hostview *h, struct hostview_guest *guests,
                       unsigned first, unsigned n, bool is_short)
{
    const struct hv_guest *g, *all = host_guests(d)->guest, *end = all + host_guests(d)->n;
    for (g = all; g < end && h->load.guests < HOSTVIEW_GUESTS; g++) {
        const struct env *e = envs_of_guest(d, g);
        if (!e || g->incoming || g->state == HV_SHUTDOWN)
            continue;
        if (h->load.guests >= first && h->load.guests < first + n) {
            own_guest(d, &guests[h->load.guests], g, e);
            if (!is_short)
                add_placing(d, &guests[h->load.guests], g);
        }
        h->load.guests++;
    }

    for (g = all; g < end && h->load.guests < HOSTVIEW_GUESTS; g++)
        if (envs_is_unmanaged(d, g))
            unmanaged_guest(d, &guests[h->load.guests++], g);
}

static void own_host(struct daemon *d, struct hostview *h)
{
    const struct policy_load *l = policy_own_load(d->policy);
    uint64_t promised_kb, newly_kb;
    double promised_pct;
    memset(h, 0, sizeof *h);
    h->load.arrivals = host_arrivals(d);
    (void)host_promised(d, HOST_BY_ANY, &promised_kb, &promised_pct);
    newly_kb = host_promised_since(d, promised_kb);
    h->load.observes = strcmp(d->cfg.mode, "auto") != 0;
    h->load.paused = host_paused(d);
    h->no_outside = !d->cfg.outside_bridge[0];
    h->load.draining = host_draining(d);
    h->load.drained = host_drained(d);
    h->load.capacity_pct = l->capacity_pct;
    h->load.demand_pct = l->demand_pct + promised_pct;
    h->load.total_kb = l->total_kb;
    h->load.free_kb = l->free_kb - (newly_kb < l->free_kb ? newly_kb : l->free_kb);
    h->arrivals_most = (unsigned)d->cfg.arrivals_max;
    h->departures_most = policy_departures_most(d->policy);
    h->range_low = d->cfg.range_low;
    h->range_high = d->cfg.range_high;
}

int places_host_answer(struct daemon *d, const uint8_t *body, size_t len, uint8_t *out)
{
    static struct hostview_guest guests[HOSTVIEW_GUESTS];
    struct hostview h;
    struct hostview_question q;
    if (decode_as(hostview_question, &q, body, len))
        return VI_EPROTO;
    if (!host_hypervisor_there(d) || !host_recovered(d))
        return VI_EAGAIN; /* this host doesn't know its guests yet */
    own_host(d, &h);
    if (q.is_short)
        h.departures_most = 0;
    own_guests(d, &h, guests, q.first, HOSTVIEW_PAGE, q.is_short);
    return hostview_encode(&h, guests, q.first, out, CALL_BODY_MAX);
}

/* ---- the others ---- */

struct place_host places_host_of(struct daemon *d, const struct places_host *v)
{
    struct place_host h = {.id = v->id, .age = v->known ? 0 : VI_NEVER};
    struct gossip_summary s;

    if (!gossip_summary_get(d->gossip, daemon_now(), &v->id, &s) ||
        policy_summary_decode(&h.load, s.bytes, s.len))
        h.load = (struct policy_load){0};
    h.load.draining = v->host.load.draining;
    h.load.capacity_pct = v->host.load.capacity_pct;
    h.load.demand_pct = v->host.load.demand_pct;
    h.load.total_kb = v->host.load.total_kb;
    h.load.free_kb = v->host.load.free_kb;
    h.load.arrivals = v->host.load.arrivals;
    return h;
}

static void free_views(void *state)
{
    struct places_hosts *v = state;
    for (unsigned i = 0; i < v->n; i++)
        free(v->view[i].guest);
    free(v->arg);
}

static bool take_page(void *state, unsigned host, int err, const uint8_t *body, size_t len)
{
    struct places_host *x = &((struct places_hosts *)state)->view[host];
    struct hostview_page p;
    if (err || hostview_decode(&p, body, len) || p.first != x->n ||
        (p.n == 0 && p.host.load.guests > p.first))
        return false;

    x->host = p.host;
    memcpy(&x->guest[p.first], p.guest, p.n * sizeof p.guest[0]);
    x->n = p.first + p.n;
    x->known = x->n >= p.host.load.guests;
    return !x->known;
}

static int ask_for_page(void *state, unsigned host, struct vi_id *to, uint8_t out[CALL_BODY_MAX])
{
    struct places_hosts *v = state;
    struct places_host *x = &v->view[host];
    if (!x->guest && !(x->guest = calloc(HOSTVIEW_GUESTS, sizeof *x->guest)))
        return GATHER_SKIP;

    struct hostview_question q = {.first = x->n};
    *to = x->id;
    if (!vi_id_equal(to, &v->d->me.id))
        return encode_as(hostview_question, &q, out, CALL_BODY_MAX);

    x->known = host_hypervisor_there(v->d) && host_recovered(v->d);
    if (x->known) {
        own_host(v->d, &x->host);
        own_guests(v->d, &x->host, x->guest, 0, HOSTVIEW_GUESTS, false);
        x->n = x->host.load.guests;
    }
    return GATHER_SKIP;
}

/* They aren't always last: the host's list may have changed between two pages. */
static void set_unmanaged_apart(struct places_host *x)
{
    unsigned managed = 0;
    for (unsigned i = 0; i < x->n; i++) {
        struct hostview_guest g = x->guest[i];
        if (vi_id_is_zero(&g.env))
            continue;
        x->guest[i] = x->guest[managed];
        x->guest[managed++] = g;
    }

    x->n_unmanaged = x->n - managed;
    x->n = x->host.load.guests = managed;
}

static void hand_over_views(void *state)
{
    struct places_hosts *v = state;
    for (unsigned i = 0; i < v->n; i++)
        set_unmanaged_apart(&v->view[i]);
    v->done(v);
}

/* Clients that may only read can have all of these open, and must leave room for other calls. */
static const struct gather_kind views_gathering = {.method = CALL_VIEW,
                                                   .at_once = 8,
                                                   .open_max = 4,
                                                   .size = sizeof(struct places_hosts),
                                                   .question = ask_for_page,
                                                   .answer = take_page,
                                                   .done = hand_over_views,
                                                   .release = free_views};

/* ---- whom to ask: first those that the question is about, then those with the most room ---- */

struct candidate {
    struct vi_id id;
    char name[CERT_NAME_MAX + 1];
    bool wanted;
    uint64_t room;
};

static int by_need(const void *a, const void *b)
{
    const struct candidate *x = a, *y = b;
    if (x->wanted != y->wanted)
        return x->wanted ? -1 : 1;
    return x->room < y->room ? 1 : x->room > y->room ? -1 : vi_id_compare(&x->id, &y->id);
}

static void add(struct places_hosts *v, const struct vi_id *id, const char *name)
{
    struct places_host *x;
    if (v->n == VIEWS_MOST) {
        v->unasked++;
        return;
    }
    x = &v->view[v->n++];
    x->id = *id;
    snprintf(x->name, sizeof x->name, "%s", name);
}

static int by_id(const void *a, const void *b)
{
    return vi_id_compare(&((const struct candidate *)a)->id, &((const struct candidate *)b)->id);
}

static void best_first(struct daemon *d, struct candidate *all, unsigned n)
{
    struct gossip_summary s;
    struct policy_load l;
    size_t pos = 0;
    qsort(all, n, sizeof *all, by_id);
    while (gossip_summary_next(d->gossip, daemon_now(), &pos, &s)) {
        struct candidate key = {.id = s.id}, *c = bsearch(&key, all, n, sizeof *all, by_id);
        if (c && !policy_summary_decode(&l, s.bytes, s.len))
            c->room = l.free_kb;
    }
    qsort(all, n, sizeof *all, by_need);
}

static void members(struct daemon *d, struct places_hosts *v, places_hosts_wanted *wanted)
{
    static struct candidate all[GOSSIP_MEMBERS_MAX];
    struct gossip_member m;
    unsigned n = 0;
    size_t pos = 0;
    add(v, &d->me.id, d->me.name);
    while (n < GOSSIP_MEMBERS_MAX && gossip_member_next(d->gossip, &pos, &m)) {
        if (m.state != GOSSIP_ALIVE || vi_id_equal(&m.id, &d->me.id))
            continue;
        all[n].id = m.id;
        snprintf(all[n].name, sizeof all[n].name, "%s", m.name);
        all[n].room = 0;
        all[n].wanted = wanted && wanted(v->arg, d, &m.id, m.name);
        n += all[n].wanted || !host_member_witness_only(d, &m.id);
    }
    if (n >= VIEWS_MOST) /* otherwise all are asked, in any order */
        best_first(d, all, n);
    for (unsigned i = 0; i < n; i++)
        add(v, &all[i].id, all[i].name);
}

static int ask_them(struct daemon *d, const struct vi_id *only, unsigned n_only,
                    places_hosts_wanted *wanted, void (*done)(struct places_hosts *v),
                    const void *arg, size_t size)
{
    struct places_hosts *v = gather_new(d->gathers, &views_gathering);
    if (!v)
        return VI_EFULL;
    if (!(v->arg = malloc(size))) {
        gather_cancel(v);
        return VI_ENOMEM;
    }

    memcpy(v->arg, arg, size);
    v->d = d;
    v->done = done;
    for (unsigned i = 0; i < n_only; i++)
        add(v, &only[i], net_member_name(d, &only[i]));
    if (!only)
        members(d, v, wanted);
    gather_begin(v, v->n);
    return 0;
}

int places_hosts_ask(struct daemon *d, places_hosts_wanted *wanted,
                     void (*done)(struct places_hosts *v), const void *arg, size_t size)
{
    return ask_them(d, NULL, 0, wanted, done, arg, size);
}

int places_hosts_ask_hosts(struct daemon *d, const struct vi_id *hosts, unsigned n,
                           void (*done)(struct places_hosts *v), const void *arg, size_t size)
{
    return ask_them(d, hosts, n, NULL, done, arg, size);
}

int places_hosts_ask_one(struct daemon *d, const struct vi_id *host,
                         void (*done)(struct places_hosts *v), const void *arg, size_t size)
{
    return ask_them(d, host, 1, NULL, done, arg, size);
}

void places_write_missing(struct vi_writer *w, const struct places_hosts *v)
{
    put_array(w, "silent");
    for (unsigned i = 0; i < v->n; i++)
        if (!v->view[i].known)
            vi_write_str(w, v->view[i].name);
    vi_close(w);
    put_uint(w, "unasked", v->unasked);
}

struct places *places_new(void)
{
    return calloc(1, sizeof(struct places));
}
