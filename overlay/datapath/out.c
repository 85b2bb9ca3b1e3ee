/* The way out: reads frames from the TAPs, decides where they go, and sends each in its turn, in
 * its flow's lane and from its flow's source port. */
#include <errno.h>
#include <sys/epoll.h>
#include <unistd.h>

#include "overlay/datapath/internal.h"
#include "overlay/datapath/udp.h"

/* Flows that wait try again after so long, and less often while that is in vain. */
#define PARK_LEAST (200 * VI_USEC)
#define PARK_MOST  (2 * VI_MSEC)
/* A flow whose frames wait longer for the link loses one in each such time. Otherwise its sender
 * would fill the whole queue before it noticed. */
#define STANDING (50 * VI_MSEC)
/* How long a flow that becomes heavy waits at most until its light frames have left. */
#define CHANGE_MOST (50 * VI_MSEC)
#define ADMIT_LEAST (16u << 10) /* small frames are admitted together, to save the lock */

/* ---- where a frame goes ---- */

static struct forward_decision decide(struct worker *w, const struct switch_env_table *t,
                                      const uint8_t *frame, size_t len)
{
    struct env_rates *shared = &w->d->rates[t->slot];
    struct forward_decision f;
    if (!forward_needs_rates(t, &w->d->limits, frame, len))
        return forward_from_tap(t, NULL, w->now, frame, len);

    pthread_mutex_lock(&w->d->rates_lock[t->slot]);
    if (shared->now < w->now)
        shared->now = w->now;
    shared->rates.limits = &w->d->limits;
    f = forward_from_tap(t, &shared->rates, shared->now, frame, len);
    pthread_mutex_unlock(&w->d->rates_lock[t->slot]);
    return f;
}

/* Checks a frame that was read, and fills in its parcel. Returns false if it goes to no peer now.
 */
static bool address(struct worker *w, const struct tap *tap, const struct switch_env_table *t,
                    struct parcel *p)
{
    const struct forward_decision *f = &p->decision;
    uint8_t *frame = parcel_frame(p);
    if (vnet_check(&p->layers, p->bytes, frame, p->len)) {
        count(&w->n.tap_header, 1);
        return false;
    }
    if (p->layers.csum_at)
        /* This checksum is inside a protocol that the other end doesn't look into. It is completed
         * before anybody reads the frame. */
        vnet_complete(frame, p->len, p->layers.csum_start, p->layers.csum_at);

    p->decision = decide(w, t, frame, p->len);
    if (f->src_known)
        seen_claim(w, &t->env, frame, p->len);
    else if (f->learn)
        seen_stranger(w, &t->env, frame, f->learn_again);
    if (saved_may_hear(w, f))
        saved_hear(w, t, frame, p->len);
    if (hold_from_tap(w, t, f, frame, p->len, &p->layers))
        return false;
    if (f->to == FORWARD_DROP) {
        seen_drop(w, t, f->why);
        return false;
    }

    p->at = w->now;
    p->slot = (unsigned)(tap - w->taps->tap);
    p->env = t->env;
    p->flow = tap_flow(w, tap, frame, p->len, &p->layers);
    if (f->to == FORWARD_PEER)
        p->peer = t->peers[f->peer];
    return true;
}

/* The table may have changed while the parcel waited. False: its peer takes no part any more. */
static bool find_peer(const struct switch_env_table *t, struct parcel *p)
{
    uint16_t *peer = &p->decision.peer;

    if (*peer >= t->n_peers || !vi_id_equal(&t->peers[*peer], &p->peer))
        for (*peer = 0; *peer < t->n_peers && !vi_id_equal(&t->peers[*peer], &p->peer);)
            ++*peer;
    return *peer < t->n_peers;
}

/* ---- how it leaves ---- */

/* Returns false if the flow must first be drained. A stream that began before the ports were known
 * would otherwise stay on the main one, and pausing TCP drains it within a round trip. */
static bool choose_port(const struct worker *w, const struct route *r, struct flow *x)
{
    uint32_t working = r ? route_ports(r) : 0;
    unsigned wanted = spread_choose(working, w->d->outlets.n, x->key);
    bool has_failed = x->port != SPREAD_MAIN && !(working & spread_bit(x->port));

    if (wanted == x->port)
        return true;
    if (!has_failed && !flow_is_drained(x, w->now))
        return !(x->port == SPREAD_MAIN && x->heavy && x->is_acknowledged);

    x->port = (uint8_t)wanted;
    x->allowed = 0;
    return true;
}

static void mark_used(struct path *p, unsigned port)
{
    if (!(atomic_load_explicit(&p->used_ports, memory_order_relaxed) & spread_bit(port)))
        atomic_fetch_or(&p->used_ports, spread_bit(port));
}

/* Each lane has its own queue in fq_codel, so heavy frames could overtake the light ones there. */
static bool has_left_light_lane(struct worker *w, const struct flow *x)
{
    int socket = x->port == SPREAD_MAIN ? w->udp_fd[LIGHT] : w->d->outlets.port[x->port].light;

    if (x->heavy || flow_is_drained(x, w->now) || w->now - x->sent_at > CHANGE_MOST)
        return true;
    tx_flush_light(w);
    return udp_unsent(socket) == 0;
}

static bool is_admitted(struct worker *w, const struct route *r, struct flow *x,
                        const struct parcel *p)
{
    size_t cost = fair_cost(p->len);

    if (x->allowed < cost) {
        size_t asked = cost > ADMIT_LEAST ? cost : ADMIT_LEAST;

        tx_flush(w); /* so that the kernel's figures have it */
        x->socket = outlets_admit(w, p->slot, r->s->path, x->port, asked);
        x->allowed = x->socket < 0 ? 0 : (uint32_t)asked;
        if (x->socket < 0)
            return false;
    }
    x->allowed -= (uint32_t)cost;
    return true;
}

enum fate { GOES, WAITS, IS_DROPPED };

static enum fate wait_for_link(struct worker *w, struct flow *x, const struct parcel *p)
{
    count(&w->n.tx_waits, 1);
    if (w->now - p->at < STANDING || w->now - x->dropped_at < STANDING)
        return WAITS;

    x->dropped_at = w->now;
    count(&w->n.tx_backlog, 1);
    return IS_DROPPED;
}

/* `r` is NULL for a frame to all peers, or to one without a session. */
static enum fate choose_way(struct worker *w, const struct route *r, struct parcel *p,
                            size_t queued, struct way *way)
{
    *way = (struct way){.lane = HEAVY};
    if (w->d->lanes == 1)
        return GOES;

    struct flow *x = flows_get(&w->flows, w->now, p->flow);
    bool is_heavy = flow_is_heavy(x, w->now, &p->layers, queued);

    if (!choose_port(w, r, x) || (is_heavy && !has_left_light_lane(w, x)))
        return WAITS;
    if (r && x->port != SPREAD_MAIN) {
        mark_used(r->s->path, x->port);
        if (is_heavy && !is_admitted(w, r, x, p))
            return wait_for_link(w, x, p);
        way->socket = is_heavy ? x->socket : w->d->outlets.port[x->port].light;
    }

    way->lane = is_heavy ? HEAVY : LIGHT;
    flow_sends(x, w->now, parcel_frame(p), p->len, &p->layers, queued);
    return GOES;
}

static void count_sent(struct worker *w, const struct switch_env_table *t, struct parcel *p)
{
    const struct vnet_frame *v = &p->layers;
    struct env_counters *counts = seen_counters(w, t);

    seen_traffic(w, &t->env, &p->decision, parcel_frame(p), vnet_frames(v, p->len), p->len);
    count(&w->n.tx_frames, 1);
    count(&w->n.tx_bytes, p->len);
    count(&w->n.tx_asked, p->decision.asked);
    count(&counts->tx_frames, 1);
    count(&counts->tx_bytes, p->len);
    count(&counts->tx_asked, p->decision.asked);
}

/* Returns false if the parcel must wait. `queued`: as flow_is_heavy() has it. */
static bool dispatch(struct worker *w, struct parcel *p, size_t queued)
{
    const struct switch_env_table *t = tap_table(w, &p->env);
    const struct vnet_frame *super = p->layers.gso ? &p->layers : NULL;
    uint8_t flags = p->layers.partial ? FLAG_PARTIAL : 0;
    bool to_all = p->decision.to == FORWARD_ALL;
    struct way way;
    if (!t || (!to_all && !find_peer(t, p)))
        return true;

    const struct route *r = to_all ? NULL : route_to(w->keyring, &p->peer, w->now);
    enum fate fate = choose_way(w, r, p, queued, &way);
    if (fate != GOES)
        return fate == IS_DROPPED;

    count_sent(w, t, p);
    if (way.lane == LIGHT) {
        count(&w->n.tx_light, 1);
        turn_sees(w, &p->layers, p->len);
    } else {
        tx_flush_light(w); /* they needn't wait for this one's encryption */
    }

    way.may_spoil = !to_all;
    if (!to_all)
        tx_frame(w, t, p->decision.peer, way, flags, parcel_frame(p), p->len, super);
    for (unsigned i = 0; to_all && i < t->n_peers; i++)
        if (!t->shut[i])
            tx_frame(w, t, i, way, flags, parcel_frame(p), p->len, super);
    return true;
}

/* ---- turns ---- */

static void enqueue(struct worker *w)
{
    struct parcel *p = parcel_keep(&w->parcels, &w->reading);

    count(&w->n.tx_backlog, p ? fair_add(&w->out, p) : 1);
}

/* Returns the frame's length, or 0 if there is none. */
static size_t read_frame(struct worker *w, const struct tap *tap)
{
    ssize_t n = read(tap_queue(w, tap), w->reading->bytes, TAP_BYTES);

    if (n == 0 || (n < 0 && errno != EAGAIN && errno != EINTR)) {
        /* Somebody deleted the TAP. Nothing comes any more, but epoll would always report it as
         * readable. */
        count(&w->n.tap_errors, 1);
        epoll_ctl(w->epoll, EPOLL_CTL_DEL, tap_queue(w, tap), NULL);
    }
    return n > VNET_HDR ? (size_t)n - VNET_HDR : 0;
}

void out_read(struct worker *w, unsigned slot)
{
    const struct tap *tap = w->taps ? &w->taps->tap[slot] : NULL;
    size_t bytes = 0, most = turn_of(w) + READ_AHEAD, len;
    if (!tap || tap->n == 0)
        return;

    const struct switch_env_table *t = tap_table(w, &tap->env);
    for (unsigned i = 0; i < READ_FRAMES && bytes < most && (len = read_frame(w, tap)); i++) {
        /* Most often this is the only frame. To be sure would take another system call. */
        bool goes_at_once = i == 0 && len <= ADMIT_LEAST && fair_is_empty(&w->out);

        bytes += len;
        w->reading->len = len;
        if (!t || !address(w, tap, t, w->reading))
            continue;
        if (goes_at_once && dispatch(w, w->reading, len))
            tx_flush(w);
        else
            enqueue(w);
    }
}

static void unpark_if_due(struct worker *w)
{
    if (w->now < w->unpark_at)
        return;

    fair_unpark(&w->out);
    w->parked_for = vi_backoff_next(w->parked_for, PARK_LEAST, PARK_MOST);
    w->unpark_at = w->now + w->parked_for;
}

void out_turn(struct worker *w)
{
    size_t cost = 0, queued;
    struct parcel *p;
    if (fair_is_empty(&w->out))
        return;

    unpark_if_due(w);
    while (cost < turn_of(w) && (p = fair_peek(&w->out, &queued))) {
        if (!dispatch(w, p, queued)) {
            fair_park(&w->out);
            continue;
        }
        fair_take(&w->out);
        cost += fair_cost(p->len);
        parcel_free(&w->parcels, p);
        w->parked_for = 0;
    }
    tx_flush(w);
}
