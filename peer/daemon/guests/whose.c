/* Answers other hosts that ask which guests are here (places/whose.h), and asks them before a guest
 * is started again.
 *
 * A host whose state was restored from an old backup believes that it still has guests that have
 * migrated away since, and while a host is off, somebody may start its guests elsewhere. Two would
 * run with one disk's history. So before a guest is started again that ran on this host, all
 * members are asked whether they have it. They are asked again until each answers from a list of
 * guests that is younger than the first question. */
#include "peer/daemon/guests/internal.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "peer/base/array.h"
#include "peer/base/err.h"
#include "peer/base/index/lists.h"
#include "peer/daemon/handover/handover.h"
#include "peer/daemon/host/witness.h"
#include "peer/daemon/apart/apart.h"

static struct whose_wanted *wanted_of(struct daemon *d, const struct vi_id *guest, bool make);

/* ---- answering ---- */

static const struct hv_guest *guest_with(struct daemon *d, const uint8_t mac[6])
{
    static const uint8_t none[6];
    for (const struct hv_guest *g = host_first(d); g && memcmp(mac, none, 6) != 0;
         g = host_next(d, g)) {
        for (unsigned v = 0; v < g->n_vifs; v++)
            if (!memcmp(g->vifs[v].mac, mac, 6) && envs_by_bridge(d, g->vifs[v].bridge) &&
                !envs_card_is_apart(d, &g->vifs[v]))
                return g;
    }
    return NULL;
}

static const struct hv_guest *guest_named(struct daemon *d, const struct vi_id *named)
{
    for (const struct hv_guest *g = host_first(d); g && !vi_id_is_zero(named);
         g = host_next(d, g)) {
        const struct env *e = envs_of_guest(d, g);
        struct vi_id its;
        if (!e || g->state != HV_RUNNING || g->incoming)
            continue;
        its = whose_named(&e->def.id, g->name);
        if (vi_id_equal(&its, named))
            return g;
    }
    return NULL;
}

static bool is_kept(const struct daemon *d, const struct vi_id *guest, struct whose_found *out)
{
    const struct kept_guest *g = keeper_find(d->keeper, guest);
    const char *name = g && keeper_means_to_run(d->keeper, g)
                           ? g->is.name
                           : provision_making(provision_core(d), guest);
    if (name)
        snprintf(out->name, sizeof out->name, "%.*s", WHOSE_NAME - 1, name);
    return name != NULL;
}

/* The asker is about to start a guest that this host keeps, too. Either it is too late for this
 * host to give way, or it must ask again: the other may have said no a moment ago. */
static enum whose_state contest(struct daemon *d, const struct vi_id *guest)
{
    const struct kept_guest *g = keeper_find(d->keeper, guest);
    struct whose_wanted *w = wanted_of(d, guest, false);
    if (g && g->starting && g->cleared)
        return WHOSE_RESTS;

    if (w && w->state == WHOSE_NONE) {
        w->known = false;
        w->as_of = 0;
    }
    return WHOSE_KEPT;
}

/* Is it the guest itself, and not a copy that is paused because another host has the guest? */
static bool is_original(const struct daemon *d, const struct hv_guest *g)
{
    return !host_copy(d, &g->uuid) && (g->incoming || host_owns(d, &g->uuid));
}

static void find(struct daemon *d, const struct vi_id *from, const struct whose_question *q,
                 unsigned i, struct whose_found *out)
{
    const struct hv_guest *g = host_guest(d, &q->guest[i].uuid);
    const struct guest_owner *o = host_owner_find(d, &q->guest[i].uuid);
    if (!g)
        g = guest_with(d, q->guest[i].mac);
    if (!g)
        g = guest_named(d, &q->guest[i].named);
    out->uuid = g ? g->uuid : q->guest[i].uuid;
    out->epoch = host_guest_epoch(d, &out->uuid);
    if (g && is_original(d, g)) {
        out->state =
            g->state == HV_RUNNING && !g->incoming && !handover_stands_in(d, &g->uuid, from)
                ? WHOSE_RUNS
                : WHOSE_RESTS;
        out->for_ms = host_guest_protected(d, &g->uuid) ? UINT32_MAX : host_guest_for(d, &g->uuid);
        snprintf(out->name, sizeof out->name, "%.*s", WHOSE_NAME - 1, g->name);
        if (q->here != WHOSE_NOT_HERE)
            handover_copy_told(d, from, g, q->here == WHOSE_PAUSED_HERE);
    } else if (o && !vi_id_equal(&o->host, &d->me.id)) {
        out->state = WHOSE_GIVEN;
        out->to = o->host;
    } else if (!g && is_kept(d, &q->guest[i].uuid, out))
        out->state = q->here == WHOSE_NOT_HERE ? contest(d, &out->uuid) : WHOSE_KEPT;
}

/* After a power cut all hosts ask at once, and the agent has more to do than to list guests. */
static bool is_worth_a_new_list(const struct daemon *d, vi_time age)
{
    vi_time took = host_guests(d)->at - host_guests(d)->asked;

    return age > vi_rest(took, 4, 5 * VI_MSEC, 200 * VI_MSEC);
}

int guests_whose(struct daemon *d, const struct vi_id *from, const uint8_t *body, size_t len,
                 uint8_t *out)
{
    struct whose_question q;
    struct whose_answer a = {0};
    vi_time age = daemon_now() - host_guests(d)->asked;
    if (decode_as(whose_question, &q, body, len))
        return VI_EPROTO;
    if (host_witness_only(d))
        age = 0;
    else if (host_guests_unknown(d) || !host_recovered(d))
        return VI_EAGAIN; /* this host doesn't know its guests yet */
    for (unsigned i = 0; i < q.n; i++)
        if (apart_guest_from(d, &q.guest[i].uuid, from))
            return VI_EAGAIN; /* only the recovery decides whether the asker's copy yields */
    a.age_ms = (uint32_t)(age / VI_MSEC < UINT32_MAX ? age / VI_MSEC + 1 : UINT32_MAX);
    for (a.n = 0; a.n < q.n; a.n++)
        find(d, from, &q, a.n, &a.guest[a.n]);
    if (is_worth_a_new_list(d, age)) /* the asker may want to know it of a later time */
        host_look_again(d);
    return encode_as(whose_answer, &a, out, CALL_BODY_MAX);
}

/* ---- asking ---- */

#define ROUND_AGAIN (500 * VI_MSEC) /* after a host that didn't know its guests yet */
#define STALE_AGAIN (200 * VI_MSEC) /* at most, after one whose list was too old */
/* After that the guest is started, whoever didn't answer: the other hosts may be gone for good. */
#define WAIT_MOST (30 * VI_SEC)
/* Hosts that answer but disagree about the time aren't gone, and NTP gets this long to mend it. */
#define CLOCK_MOST (20 * VI_MIN)
/* The first member that answers knows the others, and tells them in less. */
#define MEET_MOST   (2 * VI_SEC)
#define PROOFS      20
#define PROOF_AGAIN (2 * VI_SEC)
/* Nobody wants to start the guest any more, and a later start must ask anew. */
#define UNWANTED (10 * VI_SEC)

void guests_whose_load(struct daemon *d)
{
    d->guests->known_peers = store_count(d->store, STORE_PEER);
}

static struct whose_wanted *wanted_of(struct daemon *d, const struct vi_id *guest, bool make)
{
    struct whose_wanted *unused = NULL;
    for (unsigned i = 0; i < d->guests->wanted_places; i++) {
        struct whose_wanted *w = &d->guests->wanted[i];
        if (w->used && vi_id_equal(&w->guest, guest))
            return w;
        if (!w->used)
            unused = w;
    }
    if (make && !unused && d->guests->wanted_places < ARRAY_SIZE(d->guests->wanted))
        unused = &d->guests->wanted[d->guests->wanted_places++];
    if (!make || !unused)
        return NULL;
    *unused = (struct whose_wanted){.used = true, .guest = *guest, .since = daemon_now()};
    return unused;
}

/* Has this host neither met another one before its start, nor since? */
static bool is_alone(const struct daemon *d)
{
    struct gossip_member m;

    for (size_t pos = 0; gossip_member_next(d->gossip, &pos, &m);)
        if (!m.self)
            return false;
    return !d->guests->known_peers;
}

enum run_elsewhere guests_ask_elsewhere(void *arg, const struct guest_record *g,
                                        struct guest_found *out)
{
    struct daemon *d = arg;
    if (is_alone(d))
        return ELSEWHERE_NO;

    struct whose_wanted *w = wanted_of(d, &g->uuid, true);
    if (!w)
        return ELSEWHERE_UNKNOWN;

    unsigned start = keeper_find(d->keeper, &g->uuid)->starts;
    if (w->proofs || w->start != start) /* the guest is to be started once more */
        *w = (struct whose_wanted){
            .used = true, .guest = g->uuid, .since = daemon_now(), .start = start};
    if (g->origin == ORIGIN_MIGRATED)
        w->named = whose_named(&g->env, g->name);
    w->asked = daemon_now();
    if (!w->known)
        return ELSEWHERE_UNKNOWN;

    if (w->state == WHOSE_NONE) {
        w->used = false; /* the next start asks again */
        return ELSEWHERE_NO;
    }

    w->proofs = PROOFS;
    out->same = w->same;
    snprintf(out->host, sizeof out->host, "%s", net_member_name(d, &w->host));
    return ELSEWHERE_YES;
}

/* If two hosts keep the same guest, the one to which it migrated last starts it. */
static bool has_it(const struct daemon *d, const struct vi_id *peer, const struct whose_found *f)
{
    uint64_t own = host_guest_epoch(d, &f->uuid);
    return f->state == WHOSE_RUNS || f->state == WHOSE_RESTS ||
           (f->state == WHOSE_KEPT &&
            (f->epoch != own ? f->epoch > own : vi_id_compare(peer, &d->me.id) < 0));
}

/* If this host gave the guest away itself, it has signed that, and forgets the guest for good. The
 * other host may not know yet that this one takes part in the environment, and is asked again. */
static void ask_for_proof(struct daemon *d, struct whose_wanted *w, vi_time now)
{
    const struct kept_guest *g;
    struct hv_description desc;
    if (!w->used || !w->proofs || now < w->next)
        return;
    w->next = now + PROOF_AGAIN;
    g = keeper_kept(d->keeper, &w->guest, ORIGIN_MADE);
    w->used = --w->proofs && g && guest_described(&g->is, &desc);
    for (unsigned i = 0; w->used && i < desc.n_vifs; i++)
        ethernet_ask_transfer(d, &desc.vifs[i].environment, desc.vifs[i].mac, &w->host);
}

struct asked {
    struct vi_id peer;
    vi_time at;
};

static void end_round(struct daemon *d)
{
    struct whose_round *r = &d->guests->round;
    vi_time now = daemon_now(), rest = r->unsure ? ROUND_AGAIN : 0;

    for (unsigned i = 0; i < r->n_guests; i++) {
        struct whose_wanted *w = wanted_of(d, &r->guest[i], false);
        if (!w)
            continue;

        bool in_doubt = w->state == WHOSE_NONE ? r->unsure || w->as_of < w->since : w->old;
        w->known = !in_doubt || now - w->since > WAIT_MOST;
        if (w->known)
            keeper_answered(d->keeper, &w->guest);
        else if (!rest)
            rest = vi_poll_rest(now - w->since, STALE_AGAIN);
    }
    d->guests->next_round = rest ? now + rest : 0;
    memset(r, 0, sizeof *r);
}

/* A host may just have ended the guest, or be about to: the copy of a migration that was given up.
 * So only a list that is younger than the question counts, and a guest that rests there gets time
 * to go. */
static void note(struct daemon *d, const struct asked *q, const struct whose_found *f,
                 uint32_t age_ms, struct whose_wanted *w)
{
    vi_time as_of = q->at - (vi_time)age_ms * VI_MSEC;
    bool old = f->state == WHOSE_RESTS || (f->state == WHOSE_RUNS && as_of < w->since);
    bool has = vi_id_equal(&f->uuid, &w->guest) ? has_it(d, &q->peer, f) : f->state == WHOSE_RUNS;
    w->as_of = vi_earlier(w->as_of, as_of);
    if (!has || apart_guest_from(d, &w->guest, &q->peer) || (w->state != WHOSE_NONE && !w->old))
        return;
    w->state = f->state;
    w->host = q->peer;
    w->old = old;
    w->same = vi_id_equal(&f->uuid, &w->guest);
}

static bool take_answer(void *state, unsigned host, int err, const uint8_t *body, size_t len)
{
    struct daemon *d = *(struct daemon **)state;
    struct whose_round *r = &d->guests->round;
    struct asked q = {r->peer[host], r->asked_at[host]};
    struct whose_answer a = {0};

    r->unsure |= err == VI_EAGAIN || err == VI_ETIMEDOUT || err == VI_EUNSUPPORTED;
    if (!err && decode_as(whose_answer, &a, body, len) == 0 && a.n == r->n_guests)
        for (unsigned i = 0; i < a.n; i++) {
            struct whose_wanted *w = wanted_of(d, &r->guest[i], false);
            if (w)
                note(d, &q, &a.guest[i], a.age_ms, w);
        }
    return false;
}

static int ask_whose(void *state, unsigned host, struct vi_id *to, uint8_t out[CALL_BODY_MAX])
{
    struct daemon *d = *(struct daemon **)state;
    struct whose_round *r = &d->guests->round;
    struct whose_question q = {.here = WHOSE_NOT_HERE, .n = r->n_guests};
    int len;
    for (unsigned i = 0; i < q.n; i++) {
        const struct whose_wanted *w = wanted_of(d, &r->guest[i], false);
        q.guest[i].uuid = r->guest[i];
        if (w)
            q.guest[i].named = w->named;
    }

    *to = r->peer[host];
    r->asked_at[host] = daemon_now();
    len = encode_as(whose_question, &q, out, CALL_BODY_MAX);
    r->unsure |= len < 0;
    return len;
}

static void all_have_answered(void *state)
{
    end_round(*(struct daemon **)state);
}

static const struct gather_kind whose_gathering = {.method = CALL_WHOSE,
                                                   .at_once = 16,
                                                   .size = sizeof(struct daemon *),
                                                   .question = ask_whose,
                                                   .answer = take_answer,
                                                   .done = all_have_answered};

/* Is there a session with a host of this domain that the gossip hasn't named yet? */
static bool meets_more(const struct daemon *d)
{
    struct mesh_peer_info p;
    size_t pos = 0;
    while (mesh_peer_next(mesh_io_core(d->mesh), &pos, &p))
        if (p.up && p.has_cert && !strcmp(p.cert->domain, d->me.cert.domain) &&
            !net_may_live(d, &p.id))
            return true;
    return false;
}

/* Does this host know by now whom to ask? */
static bool can_ask(struct daemon *d, vi_time now)
{
    unsigned others = gossip_alive(d->gossip) - 1;
    if (!others)
        return !d->guests->known_peers ||
               now - d->started > (net_clock_doubted(d) ? CLOCK_MOST : WAIT_MOST);
    if (!d->guests->met)
        d->guests->met = now;
    if (now - d->guests->met <= WAIT_MOST && meets_more(d))
        return false;
    return others >= d->guests->known_peers || now - d->guests->met > MEET_MOST;
}

/* This host is a copy, and so are the guests that it began before it knew. */
static void pause_guests(struct daemon *d)
{
    for (const struct hv_guest *g = host_first(d); g; g = host_next(d, g))
        if (g->state == HV_RUNNING && envs_of_guest(d, g))
            host_pause(d, g);
}

static void add_peer(struct whose_round *r, const struct gossip_member *m)
{
    if (!m->self && member_may_live(m))
        (void)vi_id_add(r->peer, &r->n_peers, POLICY_PEERS, &m->id);
}

/* Not all hosts of a large domain can be asked. A guest can only run on one that takes part in its
 * environment, so those come first. */
static void choose_peers(struct daemon *d, struct whose_round *r)
{
    struct gossip_member m;
    size_t pos = 0;
    for (const struct env *e = envs_first(d); gossip_is_large(d->gossip) && e; e = envs_next(d, e))
        for (unsigned k = 0; envs_takes_part(e) && k < e->n_participants; k++)
            if (gossip_member_find(d->gossip, &e->participants[k], &m))
                add_peer(r, &m);
    while (gossip_member_next(d->gossip, &pos, &m))
        add_peer(r, &m);
}

static void begin_round(struct daemon *d, struct whose_round *r)
{
    struct daemon **state = gather_new(d->gathers, &whose_gathering);
    if (!state) {
        r->unsure = true;
        end_round(d);
        return;
    }

    *state = d;
    choose_peers(d, r);
    gather_begin(state, r->n_peers);
}

void guests_whose_turn(struct daemon *d, vi_time now)
{
    struct whose_round *r = &d->guests->round;
    for (unsigned i = 0; i < d->guests->wanted_places; i++) {
        struct whose_wanted *w = &d->guests->wanted[i];
        ask_for_proof(d, w, now);
        w->used &= w->proofs || now - w->asked < UNWANTED;
    }
    if (r->n_guests || now < d->guests->next_round)
        return;

    d->guests->next_round = 0;
    if (net_is_copy(d)) {
        d->guests->next_round = now + VI_SEC;
        pause_guests(d);
        return;
    }
    for (unsigned i = 0; i < d->guests->wanted_places && r->n_guests < WHOSE_GUESTS; i++) {
        struct whose_wanted *w = &d->guests->wanted[i];
        if (!w->used || w->known)
            continue;
        w->state = WHOSE_NONE;
        w->as_of = daemon_now();
        r->guest[r->n_guests++] = w->guest;
    }
    if (!r->n_guests)
        return;
    if (!can_ask(d, now)) {
        for (unsigned i = 0; i < r->n_guests; i++) /* WAIT_MOST counts from the first question */
            wanted_of(d, &r->guest[i], false)->since = now;
        r->n_guests = 0;
        return;
    }
    begin_round(d, r);
}
