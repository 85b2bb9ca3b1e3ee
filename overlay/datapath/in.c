/* The way in: joins decrypted frames to superframes, and writes them to the TAPs.
 *
 * While the thread keeps up, or has only one flow, each is written at once. Otherwise they are
 * copied into the fair queues, and the sockets are read faster than those are emptied. So frames
 * wait, and are dropped, where environments and flows can be told apart. */
#include <errno.h>
#include <string.h>

#include "overlay/datapath/internal.h"

/* ---- writing ---- */

static bool put(struct worker *w, const struct tap *t, const struct gso_part *part, unsigned n)
{
    struct iovec iov[GSO_RUN + 1];
    for (unsigned i = 0; i < n; i++)
        iov[i] = (struct iovec){part[i].p, part[i].len};
    return writev(tap_queue(w, t), iov, (int)n) >= 0;
}

static void wrote(struct worker *w, bool good, size_t frames, size_t bytes)
{
    if (!good) {
        count(&w->n.tap_errors, frames);
        return;
    }
    count(&w->n.rx_frames, frames);
    count(&w->n.rx_bytes, bytes);
    count(&w->n.rx_superframes, frames > 1);
}

/* Returns false if the TAP doesn't accept superframes after all. */
static bool put_offloaded(struct worker *w, const struct tap *t, const struct gso_part *part,
                          unsigned parts, size_t frames, size_t bytes)
{
    bool good = put(w, t, part, parts);

    if (!good && frames > 1 && errno == EINVAL) {
        count(&w->n.tap_refused, 1);
        health_report(&w->tap_health, w->now, 0, HEALTH_BAD);
        return false;
    }
    wrote(w, good, frames, bytes);
    return true;
}

/* A TAP without offloads needs complete checksums, and one write for each frame. */
static void put_plain(struct worker *w, const struct tap *t, struct gso_part frame,
                      const struct vnet_frame *f)
{
    uint8_t none[VNET_HDR] = {0};
    struct gso_part out[2] = {{none, sizeof none}, frame};

    if (f->partial)
        vnet_complete(frame.p, frame.len, f->l4, vnet_csum_at(f));
    wrote(w, put(w, t, out, 2), 1, frame.len);
}

void in_write(struct worker *w, const struct tap *t, uint8_t *frame, size_t len,
              const struct vnet_frame *f)
{
    uint8_t head[VNET_HDR];
    struct gso_part whole[2] = {{head, sizeof head}, {frame, len}};
    struct gso_split s;

    vnet_describe(head, f);
    if (t->vnet && put_offloaded(w, t, whole, 2, vnet_frames(f, len), len))
        return;
    if (!f->gso) {
        put_plain(w, t, whole[1], f);
        return;
    }

    gso_split_begin(&s, frame, len, f, len);
    while ((len = gso_split_size(&s))) {
        gso_split_next(&s, w->segment);
        put_plain(w, t, (struct gso_part){w->segment, len}, f);
    }
}

static void write_run(struct worker *w, const struct tap *t, struct gso_run *r, unsigned parts)
{
    if (t->vnet && put_offloaded(w, t, r->out, parts, r->n, r->len))
        return;
    for (unsigned i = 0; i < r->n; i++)
        put_plain(w, t, r->frame[i], &r->f);
}

/* ---- the fair queues ---- */

static void enqueue(struct worker *w, const struct tap *t, const struct gso_run *r, unsigned parts,
                    uint64_t flow)
{
    struct parcel *p = parcel_new(&w->parcels, r->len);
    size_t at = 0;
    if (!p) {
        count(&w->n.rx_backlog, 1);
        return;
    }

    for (unsigned i = 0; i < parts; at += r->out[i++].len)
        memcpy(p->bytes + at, r->out[i].p, r->out[i].len);
    p->slot = (unsigned)(t - w->taps->tap);
    p->env = t->env;
    p->flow = flow;
    p->layers = r->f;
    count(&w->n.rx_backlog, fair_add(&w->in, p));
}

void in_turn(struct worker *w)
{
    size_t cost = 0, queued;
    struct parcel *p;

    while (!fair_is_empty(&w->in) && cost < turn_of(w) && (p = fair_peek(&w->in, &queued))) {
        const struct tap *t = tap_of(w, &p->env);

        fair_take(&w->in);
        if (t)
            in_write(w, t, parcel_frame(p), p->len, &p->layers);
        cost += fair_cost(p->len);
        parcel_free(&w->parcels, p);
    }
}

/* ---- runs ---- */

void in_flush(struct worker *w)
{
    struct gso_run *r = &w->run;
    if (r->n == 0)
        return;

    uint64_t flow = tap_flow(w, w->run_tap, r->frame[0].p, r->frame[0].len, &r->f);
    bool has_rival = w->is_behind && flow != w->last_flow;
    unsigned parts = gso_run_finish(r);

    flows_hear(&w->flows, flow, r->frame[0].p, &r->f);
    if (w->in_lane == LIGHT)
        turn_sees(w, &r->f, r->len);
    if (has_rival || !fair_is_empty(&w->in))
        enqueue(w, w->run_tap, r, parts, flow);
    else
        write_run(w, w->run_tap, r, parts);
    w->last_flow = flow;
    r->n = 0;
}

void in_frame(struct worker *w, const struct tap *t, uint8_t *frame, size_t len, bool partial)
{
    if (w->run.n && (w->run_tap != t || !t->vnet || !health_ok(&w->tap_health, w->now) ||
                     !gso_run_add(&w->run, frame, len, partial, t->udp)))
        in_flush(w);
    else if (w->run.n)
        return;
    w->run_tap = t;
    (void)gso_run_add(&w->run, frame, len, partial, t->udp);
    if (w->run.closed)
        in_flush(w);
}
