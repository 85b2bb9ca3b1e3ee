/* A host's peer: steps both cores, and carries their effects out, as the daemon does. */
#include <string.h>

#include "policy/survive/wire.h"
#include "tests/sim/invariants/invariants.h"
#include "tests/sim/survive/world.h"

#define STOPS_WITHIN  (10 * VI_SEC)
#define TICKS_AT_ONCE 100 /* a core that wants more never comes to rest */

/* Without the wrapper that ends the program at a broken invariant, so that the case is printed. */
int __real_handovers_step(struct handovers *h, vi_time now, const struct handover_event *ev);

enum channel { CHANNEL_SURVIVE, CHANNEL_HANDOVER };

static void send_to(struct sv_host *h, const struct vi_id *peer, enum channel channel,
                    const uint8_t *data, size_t len)
{
    const struct sv_host *to = sv_host_of(h->w, peer);
    uint8_t datagram[1 + HANDOVER_MESSAGE_MAX];
    datagram[0] = (uint8_t)channel;
    memcpy(datagram + 1, data, len);
    h->w->datagrams++;
    if (sv_passes(h, to))
        world_send(h->w->engine, h->n, to->n, datagram, 1 + len);
}

static void drain_handovers(struct sv_host *h)
{
    const struct handover_effect *fx;
    while (!h->frozen && (fx = handovers_effect(h->handovers)))
        if (fx->kind == HANDOVER_FX_SEND)
            send_to(h, &fx->peer, CHANNEL_HANDOVER, fx->data, fx->len);
        else
            sv_handover_effect(h, fx);
}

void sv_tell_handovers(struct sv_host *h, const struct handover_event *ev)
{
    const char *broken;
    (void)__real_handovers_step(h->handovers, sv_clock(h), ev);
    broken = handovers_broken(h->handovers);
    if (broken)
        sv_broken(h->w, "host %u: %s", h->n, broken);
    drain_handovers(h);
    h->handovers_due = handovers_deadline(h->handovers);
    h->has_news = true;
}

static void drain(struct sv_host *h)
{
    struct survive_effect fx;
    while (!h->frozen && survive_effect(h->core, &fx))
        switch (fx.kind) {
        case SURVIVE_FX_SEND: send_to(h, &fx.peer, CHANNEL_SURVIVE, fx.data, fx.len); break;
        case SURVIVE_FX_FENCE: sv_fence(h); break;
        case SURVIVE_FX_HANDOVER: sv_tell_handovers(h, &fx.handover); break;
        case SURVIVE_FX_MIRROR:
            sv_mirror_begin(h, sv_guest_of(&fx.guest), sv_host_of(h->w, &fx.peer), &fx.copy, false);
            break;
        case SURVIVE_FX_MIRROR_BESIDE:
            sv_successor_begin(h, sv_guest_of(&fx.guest), sv_host_of(h->w, &fx.peer), &fx.copy);
            break;
        case SURVIVE_FX_FREEZE: sv_freeze(h, &fx); break;
        case SURVIVE_FX_ABANDON:
            h->place[sv_guest_of(&fx.guest)].successor.flow = SV_NO_MIRROR;
            break;
        default: sv_work(h, &fx); break;
        }
}

void sv_tell(struct sv_host *h, const struct survive_event *ev)
{
    drain(h);
    if (survive_step(h->core, sv_clock(h), ev) == VI_EPROTO)
        sv_broken(h->w, "host %u can't read a message or a record", h->n);
    drain(h);
}

void sv_stop(struct sv_host *h)
{
    h->leaves = false;
    h->stop_by = sv_now(h->w) + STOPS_WITHIN;
    sv_tell(h, &(struct survive_event){.kind = SURVIVE_EV_STOP});
}

void sv_peer_receive(struct sv_host *h, unsigned from, const uint8_t *data, size_t len)
{
    const struct vi_id *peer = &h->w->host[from].id;
    if (data[0] == CHANNEL_HANDOVER)
        sv_tell_handovers(
            h, &(struct handover_event){
                   .kind = HANDOVER_EV_MESSAGE, .peer = *peer, .data = data + 1, .len = len - 1});
    else if (!h->ignores)
        sv_tell(h, &(struct survive_event){
                       .kind = SURVIVE_EV_MESSAGE, .id = *peer, .data = data + 1, .len = len - 1});
}

/* Starts a guest that should run here, protects it, and notices if it runs elsewhere. */
static void look_after(struct sv_host *h, unsigned g)
{
    const struct sv_guest *guest = &h->w->guest[g];
    const struct sv_place *p = &h->place[g];
    bool elsewhere = guest->at != h && sv_runs(&guest->at->place[g]) && sv_connected(h, guest->at);
    struct survive_view v;
    if (!survive_find(h->core, &guest->id, &v)) {
        if (guest->wanted && sv_runs(p) && !h->ignores && !sv_is_orphan(h, g))
            sv_tell(h, &(struct survive_event){.kind = SURVIVE_EV_PROTECT, .id = guest->id});
    } else if (elsewhere && (v.role == SURVIVE_OWNER || v.role == SURVIVE_TAKING) &&
               sv_clock(h) - v.since > 5 * SURVIVE_TENURE) {
        sv_tell(h, &(struct survive_event){
                       .kind = SURVIVE_EV_ELSEWHERE, .id = guest->id, .peer = guest->at->id});
    }
    if (p->home && !p->domain && !guest->ended && !guest->off && !h->stop_by && !h->frozen &&
        !h->agent_hung && !handover_has_guest(h->handovers, &guest->id) &&
        survive_may_start(h->core, sv_clock(h), &guest->id))
        (void)sv_boot_guest(h, g);
}

static void hear_agent(struct sv_host *h)
{
    for (unsigned i = 0; i < h->n_jobs && !h->frozen;) {
        struct sv_job job = h->job[i];
        if (!job.done) {
            i++;
            continue;
        }
        memmove(&h->job[i], &h->job[i + 1], (--h->n_jobs - i) * sizeof job);
        if (!job.unheard && job.for_handover)
            sv_tell_handovers(h, &job.handover);
        else if (!job.unheard)
            sv_tell(h, &job.answer);
    }
}

void sv_peer_tick(struct sv_host *h)
{
    vi_time now = sv_clock(h);
    drain_handovers(h);
    hear_agent(h);
    if (now >= h->next_look) {
        h->next_look = now + VI_SEC;
        for (unsigned g = 0; g < h->w->n_guests; g++)
            look_after(h, g);
        if (h->leaves && survive_may_leave(h->core, now))
            sv_stop(h);
    }
    if (h->handovers_due <= now)
        sv_tell_handovers(h, &(struct handover_event){.kind = HANDOVER_EV_TICK});
    for (unsigned i = 0; !h->frozen && (h->has_news || survive_deadline(h->core) <= now); i++) {
        if (i == TICKS_AT_ONCE) {
            sv_broken(h->w, "the core of host %u never comes to rest", h->n);
            return;
        }
        h->has_news = false;
        sv_tell(h, &(struct survive_event){.kind = SURVIVE_EV_TICK});
    }
}

vi_time sv_peer_deadline(const struct sv_host *h)
{
    vi_time first = h->has_news ? 0 : survive_deadline(h->core);
    for (unsigned i = 0; i < h->n_jobs; i++)
        if (h->job[i].done)
            return 0;
    first = h->handovers_due < first ? h->handovers_due : first;
    return h->next_look < first ? h->next_look : first;
}

/* ---- start and end ---- */

static bool key_of(void *arg, const struct vi_id *peer, uint8_t pk[32])
{
    (void)peer;
    memcpy(pk, ((struct sv_host *)arg)->w->public_key, 32);
    return true;
}

static bool allows(void *arg, const struct vi_id *id, const struct vi_id *guest,
                   enum handover_gate gate)
{
    return survive_allows(((struct sv_host *)arg)->core, id, guest, gate);
}

static void read_store(struct sv_host *h)
{
    (void)records_replay(&h->store, h->handovers, sv_clock(h));
    for (unsigned i = 0; i < h->store.n; i++) {
        const struct record *r = &h->store.all[i];
        if (r->kind != RECORD_HANDOVER)
            sv_tell(h, &(struct survive_event){.kind = SURVIVE_EV_RECORD,
                                               .record = (enum survive_record_kind)r->kind,
                                               .id = r->key,
                                               .data = r->data,
                                               .len = r->len});
    }
    sv_tell_handovers(h, &(struct handover_event){.kind = HANDOVER_EV_RECORDS_END});
}

/* As peer/daemon/protect/strays.c does. A peer may die after it has asked for a standby copy, and
 * before it has stored the replica. */
static void discard_strays(struct sv_host *h)
{
    struct survive_view v;

    for (unsigned g = 0; g < h->w->n_guests; g++) {
        struct sv_place *p = &h->place[g];
        bool was_never_filled = p->disk.mark == SV_STANDBY && p->disk.writes == SV_TORN;

        if (was_never_filled && !p->forgotten && !survive_find(h->core, &h->w->guest[g].id, &v))
            p->disk.mark = SV_OLD;
    }
}

void sv_peer_start(struct sv_host *h)
{
    struct survive_config cfg = {
        .self = h->id, .life = h->life, .tenure = SURVIVE_TENURE, .hooks = sv_hooks(h)};
    struct handover_config handover_cfg = {.self = h->id,
                                           .journal = {{(uint8_t)h->life, (uint8_t)h->n}},
                                           .boot = h->fencing.boot_id,
                                           .arg = h,
                                           .key_of = key_of,
                                           .fault = cfg.hooks.fault,
                                           .allows = allows};
    memcpy(handover_cfg.sign_key, h->w->secret_key, sizeof handover_cfg.sign_key);
    cfg.handovers = h->handovers = must_have(handovers_new(&handover_cfg, h->w->rng, sv_clock(h)));
    h->core = must_have(survive_new(&cfg, h->w->rng));
    sv_trace(h, "the peer starts");
    h->next_look = sv_clock(h) + VI_SEC / 2;
    read_store(h);
    discard_strays(h);
    sv_tell(h, &(struct survive_event){.kind = SURVIVE_EV_BOOTED, .id = h->fencing.boot_id});
    sv_tell(h, &(struct survive_event){.kind = SURVIVE_EV_DRAINED, .drained = h->drained});
}

/* All streams go through the peer, and end with it. */
void sv_peer_end(struct sv_host *h)
{
    survive_free(h->core);
    handovers_free(h->handovers);
    h->core = NULL;
    h->handovers = NULL;
    h->stop_by = 0;
    h->leaves = false;
    for (unsigned i = 0; i < h->n_jobs; i++)
        h->job[i].unheard = true;
    for (struct sv_place *p = h->place; p < h->place + h->w->n_guests; p++) {
        sv_mirror_break(&p->mirror);
        sv_mirror_break(&p->successor);
        p->disk.accepts = false;
        p->stream = (struct vi_id){0};
    }
}
