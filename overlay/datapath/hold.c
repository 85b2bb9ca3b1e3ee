/* Holds the frames for guests that migrate, and delivers them where they run again. See
 * datapath_hold() and held.h.
 *
 * Any thread adds frames, and the first one delivers them. A hold ends only when it is empty, so
 * later frames can't overtake those that it has. */
#include <stdlib.h>
#include <string.h>

#include "overlay/datapath/internal.h"
#include "peer/base/bytes.h"

/* Older frames leave at 1 Gb/s, because Xen's netback queues only 512 KiB for a guest. */
#define PACE       VI_MSEC
#define PACE_BYTES (128u << 10)
#define LOOK       (100 * VI_MSEC) /* for old frames, and for a session with the guest's new host */

const uint8_t datapath_stand_in[6] = {0x02, 'v', 'i', 'o', 'l', 'n'};

/* ---- the list; the caller holds its lock ---- */

static uint64_t bit_of(const uint8_t mac[6])
{
    return UINT64_C(1) << (mac[5] % 64);
}

static struct hold *find(struct holds *all, const struct vi_id *env, const uint8_t mac[6])
{
    for (struct hold *h = all->hold; h < all->hold + all->n; h++)
        if (!memcmp(h->mac, mac, 6) && vi_id_equal(&h->env, env))
            return h;
    return NULL;
}

static struct hold *add(struct holds *all, const struct vi_id *env, const uint8_t mac[6])
{
    if (all->n == DATAPATH_HOLDS)
        return NULL;

    struct hold *h = &all->hold[all->n++];
    *h = (struct hold){.env = *env, .frames.host_bytes = &all->bytes};
    memcpy(h->mac, mac, 6);
    atomic_fetch_or(&all->filter, bit_of(mac));
    return h;
}

static void remove_hold(struct holds *all, struct hold *h)
{
    uint64_t filter = 0;

    *h = all->hold[--all->n];
    for (unsigned i = 0; i < all->n; i++)
        filter |= bit_of(all->hold[i].mac);
    atomic_store(&all->filter, filter);
}

void datapath_hold(struct datapath *d, const struct vi_id *env, const uint8_t mac[6],
                   enum datapath_hold what)
{
    bool begins = what == DATAPATH_LEAVES || what == DATAPATH_ARRIVES;

    pthread_mutex_lock(&d->holds.lock);
    struct hold *h = find(&d->holds, env, mac);
    if (!h && begins)
        h = add(&d->holds, env, mac);
    if (h && (begins || h->state != DATAPATH_RELEASE))
        h->state = what;
    pthread_mutex_unlock(&d->holds.lock);

    if (h && !begins)
        datapath_poke(d->worker[0]);
}

void holds_free(struct datapath *d)
{
    for (struct hold *h = d->holds.hold; h < d->holds.hold + d->holds.n; h++)
        while (!held_is_empty(&h->frames))
            free(held_take(&h->frames));
}

/* ---- taking frames ---- */

static bool may_be_held(const struct worker *w, const uint8_t mac[6])
{
    return atomic_load_explicit(&w->d->holds.filter, memory_order_acquire) & bit_of(mac);
}

/* Keeps the frame for `mac`, if that has a hold. `is_on_way`: it would go to another host. Until a
 * guest has arrived that is right, because it may still run there. */
static bool keep(struct worker *w, const struct switch_env_table *t, const uint8_t mac[6],
                 bool is_on_way, struct held_frame *about, const uint8_t *frame)
{
    struct holds *all = &w->d->holds;
    bool wakes = false;

    pthread_mutex_lock(&all->lock);
    struct hold *h = find(all, &t->env, mac);
    bool is_held = h && !(is_on_way && h->state == DATAPATH_ARRIVES);
    if (is_held) {
        about->at = w->now;
        about->flow = flows_key(w->d->seed, frame, about->len, &about->layers);
        wakes = held_is_empty(&h->frames);

        struct held_frame *kept = held_add(&h->frames, about, frame);
        if (kept)
            memcpy(kept->bytes, mac, 6);
        h->came += kept && h->flows ? kept->len : 0;
        count(kept ? &w->n.held : &w->n.held_lost, 1);
    }
    pthread_mutex_unlock(&all->lock);

    if (wakes)
        datapath_poke(w->d->worker[0]);
    return is_held;
}

/* A question for the guest's IP address would be repeated only after a second. It goes on as it is,
 * and the guest gets a copy as a unicast frame. */
static void keep_question(struct worker *w, const struct switch_env_table *t,
                          struct held_frame *about, const uint8_t *frame)
{
    struct frame_says says;
    if (!frame_resolves(frame, about->len))
        return;

    frame_says(&says, frame, about->len);
    const struct switch_ip *has = says.asks ? switch_table_find_ip(t, says.asked) : NULL;
    if (has && has->local && !has->many && may_be_held(w, has->mac))
        (void)keep(w, t, has->mac, false, about, frame);
}

/* A frame from the guest proves that it runs, and that its port forwards. */
static void hear(struct worker *w, const struct switch_env_table *t, const uint8_t mac[6])
{
    pthread_mutex_lock(&w->d->holds.lock);
    struct hold *h = find(&w->d->holds, &t->env, mac);
    bool is_awaited = h && (h->state == DATAPATH_ARRIVES || h->state == DATAPATH_RESUMES);
    if (is_awaited)
        h->state = DATAPATH_RELEASE;
    pthread_mutex_unlock(&w->d->holds.lock);

    if (is_awaited)
        datapath_poke(w->d->worker[0]);
}

static bool has_holds(const struct worker *w)
{
    return atomic_load_explicit(&w->d->holds.filter, memory_order_relaxed) != 0;
}

bool hold_from_tap(struct worker *w, const struct switch_env_table *t,
                   const struct forward_decision *to, const uint8_t *frame, size_t len,
                   const struct vnet_frame *f)
{
    if (!has_holds(w) || (to->to == FORWARD_DROP && to->why != FORWARD_STAYS))
        return false;

    struct held_frame about = {.from_tap = true, .layers = *f, .len = len};
    if (may_be_held(w, frame + 6))
        hear(w, t, frame + 6);
    if (frame[0] & 1) {
        keep_question(w, t, &about, frame);
        return false;
    }
    return may_be_held(w, frame) && keep(w, t, frame, to->to != FORWARD_DROP, &about, frame);
}

/* FORWARD_AGAIN says that the frame can't be passed on. With a hold it needn't be: it is from the
 * guest's former host before this one has the transfer, or from a guest on its new host. */
bool hold_from_peer(struct worker *w, const struct switch_env_table *t,
                    const struct forward_decision *to, const uint8_t *frame, size_t len,
                    uint8_t flags)
{
    if (!has_holds(w) || (to->to == FORWARD_DROP && to->why != FORWARD_AGAIN))
        return false;

    struct held_frame about = {.passed_on = flags & FLAG_AGAIN, .len = len};
    bool to_many = frame[0] & 1;
    if (!to_many && !may_be_held(w, frame))
        return false;

    vnet_layers(&about.layers, frame, len);
    about.layers.partial = flags & FLAG_PARTIAL && about.layers.proto;
    if (to_many && to->to == FORWARD_LOCAL)
        keep_question(w, t, &about, frame);
    return !to_many && keep(w, t, frame, to->to == FORWARD_PEER, &about, frame);
}

/* ---- delivering them ---- */

/* Returns false if the frame must be dropped instead, since its protocol would mind. */
static bool hide_sender(struct held_frame *f)
{
    unsigned type = get_be16(f->bytes + 12);

    memcpy(f->bytes + 6, datapath_stand_in, 6);
    return f->layers.proto || type == 0x0800 || type == 0x86dd || type == 0x0806;
}

static bool deliver_here(struct worker *w, const struct switch_env_table *t, struct held_frame *f)
{
    const struct switch_mac *from = switch_table_find(t, f->bytes + 6);
    const struct tap *tap = tap_of(w, &t->env);
    bool is_from_here = from ? from->local : f->from_tap;
    struct forward_decision known = {.src_known = from && !from->learned, .dst_known = true};
    if (!tap || (is_from_here && !hide_sender(f)))
        return false;

    if (!is_from_here) {
        seen_traffic(w, &t->env, &known, f->bytes, vnet_frames(&f->layers, f->len), f->len);
        count(&seen_counters(w, t)->rx_frames, 1);
        count(&seen_counters(w, t)->rx_bytes, f->len);
    }
    in_write(w, tap, f->bytes, f->len, &f->layers);
    return true;
}

/* Frames never go back to a LAN, whose switches would look for their senders behind the carrier. A
 * sender on the other host is hidden here, because that host may have no hold for the frame. */
static bool deliver_there(struct worker *w, const struct switch_env_table *t, unsigned peer,
                          struct held_frame *f)
{
    const struct switch_mac *from = switch_table_find(t, f->bytes + 6);
    bool is_from_there = from && !from->local && from->peer == peer;
    uint8_t flags = FLAG_AGAIN | (f->layers.partial ? FLAG_PARTIAL : 0);
    if ((t->has_carrier && peer == t->carrier) || (is_from_there && !hide_sender(f)))
        return false;

    tx_frame(w, t, peer, (struct way){.lane = HEAVY}, flags, f->bytes, f->len,
             f->layers.gso ? &f->layers : NULL);
    return true;
}

static bool deliver(struct worker *w, const struct switch_env_table *t, struct held_frame *f)
{
    const struct switch_mac *to = switch_table_find(t, f->bytes);

    return to && !to->local ? deliver_there(w, t, to->peer, f) : deliver_here(w, t, f);
}

/* May the frames go to the guest's next host, which holds them in turn? */
static bool may_follow(struct worker *w, const struct switch_env_table *t, const struct hold *h)
{
    const struct switch_mac *to = switch_table_find(t, h->mac);
    if (h->state != DATAPATH_LEAVES || !to || to->local || t->number[to->peer] == 0)
        return false;

    return route_to(w->keyring, &t->peers[to->peer], w->now) != NULL;
}

/* What has come meanwhile isn't paced, or a fast sender would keep the hold from ending. */
static void deliver_some(struct worker *w, const struct switch_env_table *t, struct hold *h)
{
    size_t allowed = h->came, bytes = 0;
    struct held_frame *f;

    if (w->now >= h->paced_at) {
        allowed += PACE_BYTES;
        h->paced_at = w->now + PACE;
    }
    h->came = 0;
    while (bytes < allowed && (f = held_take(&h->frames))) {
        count(&w->n.held_lost, !(t && deliver(w, t, f)));
        bytes += f->len;
        free(f);
    }
    tx_flush(w);
}

vi_time hold_turn(struct worker *w)
{
    struct holds *all = &w->d->holds;
    vi_time next = VI_NEVER;
    if (!has_holds(w))
        return next;

    pthread_mutex_lock(&all->lock);
    for (unsigned i = all->n; i-- > 0;) {
        struct hold *h = &all->hold[i];
        const struct switch_env_table *t = tap_table(w, &h->env);

        count(&w->n.held_lost, held_expire(&h->frames, w->now));
        h->flows = h->state == DATAPATH_RELEASE || (t && may_follow(w, t, h));
        if (h->flows)
            deliver_some(w, t, h);

        vi_time at = h->flows ? h->paced_at : w->now + LOOK;
        if (!held_is_empty(&h->frames))
            next = at < next ? at : next;
        else if (h->state == DATAPATH_RELEASE)
            remove_hold(all, h);
    }
    pthread_mutex_unlock(&all->lock);
    return next;
}
