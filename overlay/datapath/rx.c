/* Receives datagrams, many with one call, decrypts them in place, and passes their frames to the
 * TAPs. */
#include <arpa/inet.h>
#include <errno.h>
#include <netinet/udp.h>
#include <sodium.h>
#include <stdlib.h>
#include <string.h>

#include "overlay/datapath/internal.h"
#include "peer/base/bytes.h"

void rx_address(struct mesh_addr *a, const struct origin *o)
{
    const union udp_addr *u = &o->from;
    memset(a, 0, sizeof *a);
    memcpy(a->at, o->at, sizeof a->at);
    if (u->s.sa_family == AF_INET) {
        a->family = 4;
        a->port = ntohs(u->v4.sin_port);
        memcpy(a->ip, &u->v4.sin_addr, 4);
    } else if (u->s.sa_family == AF_INET6) {
        bool mapped = IN6_IS_ADDR_V4MAPPED(&u->v6.sin6_addr);
        a->family = mapped ? 4 : 6;
        a->port = ntohs(u->v6.sin6_port);
        memcpy(a->ip, u->v6.sin6_addr.s6_addr + (mapped ? 12 : 0), mapped ? 4 : 16);
    }
}

/* Keeps a datagram for the mesh. */
static void keep_other(struct worker *w, const struct origin *from, const uint8_t *p, size_t len)
{
    struct datapath *d = w->d;
    bool kept = false;
    pthread_mutex_lock(&d->mail);
    if (d->n_unknown < DATAPATH_UNKNOWN) {
        struct unknown *u = &d->unknown[d->n_unknown++];
        rx_address(&u->from, from);
        /* a longer datagram is cut, and its header shows that */
        u->len = len < sizeof u->bytes ? len : sizeof u->bytes;
        memcpy(u->bytes, p, u->len);
        kept = true;
    }
    pthread_mutex_unlock(&d->mail);
    if (kept)
        d->cfg.wake(d->cfg.arg);
}

/* Notes where an authentic packet came from. */
static void seen_at(struct worker *w, struct session *s, const struct origin *from)
{
    if (!memcmp(&s->seen[w->index], from, sizeof *from))
        return;
    s->seen[w->index] = *from;
    pthread_mutex_lock(&w->d->mail);
    rx_address(&s->from, from);
    pthread_mutex_unlock(&w->d->mail);
}

/* Each queue has one thread (udp.h), so its replay window needs no lock. */
static struct rx_queue *queue_of(struct worker *w, struct session *s, uint16_t queue)
{
    struct rx_queue *q;
    uint8_t key[NOISE_KEY];
    size_t size = (sizeof *q + 63) & ~(size_t)63;
    if (queue == 0 || queue >= s->keys.rx_queues || queue >= MESH_QUEUES) {
        count(&w->n.rx_old, 1);
        return NULL;
    }
    q = atomic_load(&s->rx[queue]);
    if (q)
        return q;
    if (!(q = aligned_alloc(64, size))) {
        count(&w->n.rx_old, 1);
        return NULL;
    }
    memset(q, 0, size);
    mesh_queue_key(s->keys.rx_base, s->keys.cipher, queue, key);
    if (aead_init(&q->key, s->keys.cipher, key, false)) {
        free(q);
        q = NULL;
        count(&w->n.rx_old, 1);
    }
    sodium_memzero(key, sizeof key);
    atomic_store(&s->rx[queue], q);
    return q;
}

/* ---- frames ---- */

static void count_latest(struct worker *w)
{
    struct latest_frame *l = &w->latest;
    if (!l->frames)
        return;

    struct env_counters *counts = seen_counters(w, l->table);
    seen_traffic(w, &l->table->env, &l->decision, l->header, l->frames, l->bytes);
    count(&counts->rx_frames, l->frames);
    count(&counts->rx_bytes, l->bytes);
    l->frames = l->bytes = 0;
}

void rx_flush(struct worker *w)
{
    count_latest(w);
    w->latest.table = NULL;
    in_flush(w);
}

/* Only a beacon's fate depends on more than its header. */
static const struct forward_decision *decide(struct worker *w, const struct switch_env_table *t,
                                             const struct session *s, bool again,
                                             const uint8_t *frame, size_t len)
{
    struct latest_frame *l = &w->latest;
    bool has_header = len >= sizeof l->header;
    if (has_header && l->table == t && l->session == s && l->again == again &&
        !memcmp(l->header, frame, sizeof l->header) && get_be16(frame + 12) != FORWARD_BEACON_TYPE)
        return &l->decision;

    count_latest(w);
    l->table = has_header ? t : NULL;
    l->session = s;
    l->again = again;
    if (has_header)
        memcpy(l->header, frame, sizeof l->header);
    l->decision = forward_from_peer(t, &s->keys.peer, again, frame, len);
    return &l->decision;
}

static void frame_in(struct worker *w, const struct session *s, uint16_t queue, unsigned number,
                     uint8_t flags, uint8_t *frame, size_t len)
{
    const struct switch_env_table *t =
        w->table && number >= 1 && number <= SWITCH_ENVS ? w->table->envs[number - 1] : NULL;
    const struct tap *tap;
    struct forward_decision f;
    if (!t) {
        count(&w->n.rx_number, 1);
        return;
    }
    f = *decide(w, t, s, flags & FLAG_AGAIN, frame, len);
    if (saved_may_hear(w, &f))
        saved_hear(w, t, frame, len);
    if (hold_from_peer(w, t, &f, frame, len, flags))
        return;
    if (f.to == FORWARD_PEER) {
        struct way same_lane = {.lane = (queue - 1u) % w->d->lanes};
        tx_frame(w, t, f.peer, same_lane, FLAG_AGAIN | (flags & FLAG_PARTIAL), frame, len, NULL);
        return;
    }
    tap = f.to == FORWARD_LOCAL ? tap_of(w, &t->env) : NULL;
    if (!tap) {
        seen_drop(w, t, f.to == FORWARD_LOCAL ? FORWARD_NO_TAP : f.why);
        return;
    }
    w->latest.frames++;
    w->latest.bytes += len;
    in_frame(w, tap, frame, len, flags & FLAG_PARTIAL);
}

static void part_in(struct worker *w, const struct session *s, uint16_t queue, const uint8_t *plain,
                    size_t len)
{
    struct reassembly_key key = {.session = s->keys.local, .queue = queue};
    uint64_t before = w->parts.incomplete;
    uint8_t *frame;
    size_t whole;
    count(&w->n.rx_fragments, 1);
    if (len < INNER + FRAGMENT)
        return;
    key.id = (uint16_t)get_be16(plain + 3);
    frame = reassembly_add(&w->parts, w->now, &key, get_be16(plain + 5), get_be16(plain + 7),
                           plain + INNER + FRAGMENT, len - INNER - FRAGMENT, &whole);
    count(&w->n.rx_incomplete, w->parts.incomplete - before);
    if (!frame)
        return;
    frame_in(w, s, queue, get_be16(plain), plain[2], frame, whole);
    in_flush(w); /* the next frame is joined in the same memory */
}

static void packet_in(struct worker *w, uint8_t *p, size_t len, const struct origin *from)
{
    const struct route *r;
    struct mesh_header h;
    struct session *s;
    struct rx_queue *q;
    uint8_t *plain = p + MESH_HEADER;
    if (len && p[0] != MESH_DATA) {
        count(&w->n.rx_moved, 1);
        keep_other(w, from, p, len);
        return;
    }
    if (mesh_header_read(&h, p, len) || len < DATAPATH_OVERHEAD) {
        count(&w->n.rx_short, 1);
        return;
    }
    r = route_find(w->keyring, h.receiver);
    if (!r) {
        count(&w->n.rx_unknown, 1);
        keep_other(w, from, p, len);
        return;
    }
    if (via_is_others(w, h.queue)) {
        count(via_hand_over(w->d, p, len) ? &w->n.rx_moved : &w->n.rx_stray, 1);
        return;
    }
    s = r->s;
    q = queue_of(w, s, h.queue);
    if (!q) /* queue_of() has counted it */
        return;
    if (w->now > s->keys.born + MESH_REJECT_AFTER) {
        count(&w->n.rx_old, 1);
        return;
    }
    if (!mesh_window_fresh(&q->window, h.counter)) {
        count(&w->n.rx_replay, 1);
        return;
    }
    if (aead_open(&q->key, h.counter, p, MESH_HEADER, plain, len - MESH_HEADER)) {
        count(&w->n.rx_auth, 1);
        count(&q->failed, 1);
        return;
    }
    mesh_window_mark(&q->window, h.counter);
    if (!(plain[2] & FLAG_SPREAD)) {
        seen_at(w, s, from);
        count(&q->direct, 1);
    }
    count(&q->received, 1);
    count(&w->n.rx_packets, 1);
    len -= MESH_OVERHEAD;
    if (get_be16(plain) == 0)
        path_packet(w, r, from, plain, len);
    else if (plain[2] & FLAG_FRAGMENT)
        part_in(w, s, h.queue, plain, len);
    else
        frame_in(w, s, h.queue, get_be16(plain), plain[2], plain + INNER, len - INNER);
}

void rx_packet(struct worker *w, uint8_t *p, size_t len)
{
    static const struct origin nowhere;
    packet_in(w, p, len, &nowhere);
}

/* ---- the socket ---- */

void rx_gro(struct worker *w, bool on)
{
    int value = on;
    w->gro = on;
    for (unsigned lane = 0; lane < w->d->lanes; lane++)
        w->gro = setsockopt(w->udp_fd[lane], SOL_UDP, UDP_GRO, &value, sizeof value) == 0 && w->gro;
}

size_t datapath_joined_size(struct msghdr *m, size_t len)
{
    for (struct cmsghdr *c = CMSG_FIRSTHDR(m); c; c = CMSG_NXTHDR(m, c))
        if (c->cmsg_level == SOL_UDP && c->cmsg_type == UDP_GRO) {
            int size;
            memcpy(&size, CMSG_DATA(c), sizeof size);
            return size > 0 && (size_t)size < len ? (size_t)size : len;
        }
    return len;
}

/* Returns how many messages have come. A short turn takes two large ones: one superframe. */
static int receive(struct worker *w, unsigned lane, bool *may_be_more)
{
    struct receive_batch *b = &w->receive[lane];
    unsigned wanted = b->is_bulky && turn_of(w) == TURN_SHORT ? 2 : RECV_MSGS;
    for (unsigned i = 0; i < wanted; i++) {
        memset(&b->from[i], 0, sizeof b->from[i]);
        b->iov[i] = (struct iovec){b->buf[i], RECV_BYTES};
        b->msg[i].msg_hdr = (struct msghdr){.msg_name = &b->from[i].from,
                                            .msg_namelen = sizeof b->from[i].from,
                                            .msg_iov = &b->iov[i],
                                            .msg_iovlen = 1,
                                            .msg_control = b->control[i],
                                            .msg_controllen = sizeof b->control[i]};
    }

    int n = recvmmsg(w->udp_fd[lane], b->msg, wanted, MSG_DONTWAIT, NULL);
    /* the ICMP error of an earlier packet */
    bool was_error = n < 0 && (errno == ECONNREFUSED || errno == EHOSTUNREACH);

    *may_be_more = was_error || n == (int)wanted;
    return n < 0 ? 0 : n;
}

/* Returns how many bytes the messages had. */
static size_t open_messages(struct worker *w, unsigned lane, int n, bool may_be_more)
{
    struct receive_batch *b = &w->receive[lane];
    size_t bytes = 0;

    w->in_lane = lane;
    w->is_behind = may_be_more;
    for (int i = 0; i < n; i++) {
        size_t len = b->msg[i].msg_len, size = datapath_joined_size(&b->msg[i].msg_hdr, len);
        uplink_arrived(&b->msg[i].msg_hdr, b->from[i].at);
        if (size < len)
            count(&w->n.rx_gro, 1);
        if (len == 0)
            count(&w->n.rx_short, 1);
        for (size_t at = 0; at < len; at += size)
            packet_in(w, b->buf[i] + at, len - at < size ? len - at : size, &b->from[i]);
        bytes += len;
    }
    rx_flush(w); /* the buffers are about to be reused */
    w->is_behind = false;
    b->is_bulky = bytes > RECV_BYTES / 2;
    return bytes;
}

/* A flow that has become heavy may have sent light packets just before, which must not be
 * overtaken. The bound is for a peer that floods that lane. */
static void drain_light(struct worker *w)
{
    bool may_be_more = w->d->lanes > 1;

    for (unsigned calls = 0; may_be_more && calls < READ_FRAMES; calls++) {
        int n = receive(w, LIGHT, &may_be_more);
        (void)open_messages(w, LIGHT, n, may_be_more);
    }
}

void rx_socket(struct worker *w, unsigned lane)
{
    bool may_be_more = true;
    size_t bytes = 0;

    for (unsigned calls = 0; may_be_more && calls < READ_FRAMES / RECV_MSGS; calls++) {
        if (bytes >= (fair_is_empty(&w->in) ? 1 : 2) * turn_of(w))
            break;

        int n = receive(w, lane, &may_be_more);
        if (n && lane == HEAVY)
            drain_light(w);
        bytes += open_messages(w, lane, n, may_be_more);
    }
    tx_flush(w); /* sends what was passed on */
}
