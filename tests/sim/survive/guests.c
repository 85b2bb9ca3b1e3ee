/* Guests that run and write numbered records, and the mirrors that carry them. The promises that
 * must hold at every moment are checked here. */
#include "tests/sim/survive/world.h"

#define COPYING_FOR (1500 * VI_MSEC)
#define JOINING_FOR (50 * VI_MSEC) /* of copies that are equal */
#define STALLED_FOR (5 * VI_SEC)   /* then a mirror breaks */

bool sv_runs(const struct sv_place *p)
{
    return p->domain == SV_LIVE && !p->pauses;
}

void sv_mirror_begin(struct sv_host *h, unsigned g, struct sv_host *to, const struct vi_id *id,
                     bool migrates)
{
    struct sv_mirror *m = &h->place[g].mirror;
    vi_time now = sv_now(h->w);
    struct sv_disk *far = &to->place[g].disk;
    bool equal = far->equal && vi_id_equal(&far->id, id);
    if (m->flow != SV_NO_MIRROR || h->place[g].disk.mark != SV_TRUE)
        return;

    far->equal &= !equal;
    *m = (struct sv_mirror){
        SV_COPYING, migrates, equal, to, *id, now + (equal ? JOINING_FOR : COPYING_FOR), now};
}

void sv_successor_begin(struct sv_host *h, unsigned g, struct sv_host *to, const struct vi_id *id)
{
    struct sv_place *p = &h->place[g];
    vi_time now = sv_now(h->w);

    if (p->mirror.flow == SV_WHOLE && !p->frozen)
        p->successor = (struct sv_mirror){.flow = SV_COPYING,
                                          .to = to,
                                          .id = *id,
                                          .whole_at = now + COPYING_FOR,
                                          .passed_at = now};
}

void sv_release(struct sv_place *p)
{
    p->mirror.flow = p->successor.flow = SV_NO_MIRROR;
    p->frozen = false;
}

void sv_mirror_break(struct sv_mirror *m)
{
    m->flow = m->flow >= SV_WHOLE && !m->migrates ? SV_HOLDS : SV_NO_MIRROR;
}

/* Returns the copy that a write would reach now, or NULL. */
static struct sv_disk *far_end(struct sv_host *h, unsigned g, struct sv_mirror *m)
{
    struct sv_place *p = &h->place[g];
    vi_time now = sv_now(h->w);
    struct sv_disk *far;
    bool connected;
    if (m->flow == SV_NO_MIRROR || m->flow == SV_HOLDS)
        return NULL;
    far = &m->to->place[g].disk;
    connected = sv_connected(h, m->to);
    if (p->disk.failed || now - m->passed_at > STALLED_FOR ||
        (connected && (!far->accepts || far->failed || !vi_id_equal(&far->id, &m->id)))) {
        sv_trace(h, "the mirror of guest %u breaks", g);
        sv_mirror_break(m);
        h->has_news = true;
        return NULL;
    }
    if (!connected)
        return NULL;
    m->passed_at = now;
    if (m == &p->successor && m->flow == SV_COPYING && now >= m->whole_at) {
        m->flow = SV_SYNCED;
        h->has_news = true;
    } else if (m->flow == SV_COPYING ? now >= m->whole_at : m->flow == SV_SYNCED && p->frozen) {
        if (m->equal && (far->writes != p->disk.writes || far->lost_cache || p->disk.lost_cache))
            sv_broken(h->w, "the copies of guest %u count as equal, and aren't", g);
        m->flow = SV_WHOLE;
        far->writes = p->disk.writes;
        far->lost_cache = false;
        h->has_news = true;
    }
    return far;
}

/* False: the write waits, or has failed. */
static bool writes(struct sv_host *h, unsigned g, struct sv_disk *far)
{
    struct sv_guest *guest = &h->w->guest[g];
    struct sv_place *p = &h->place[g];
    if (p->disk.failed)
        return false;
    if (p->disk.mark != SV_TRUE)
        sv_broken(h->w, "guest %u runs on host %u without the true disk", g, h->n);
    if (p->disk.writes != guest->writes)
        sv_broken(h->w, "guest %u lacks an acknowledged write on host %u", g, h->n);
    if (p->frozen || p->mirror.flow == SV_HOLDS || (p->mirror.flow == SV_WHOLE && !far))
        return false;
    p->disk.writes = ++guest->writes;
    if (p->mirror.flow == SV_WHOLE)
        far->writes = guest->writes;
    return true;
}

void sv_guests_run(struct sv_host *h)
{
    struct sv_world *w = h->w;
    for (unsigned g = 0; g < w->n_guests; g++) {
        struct sv_guest *guest = &w->guest[g];
        struct sv_place *p = &h->place[g];
        struct sv_disk *far = far_end(h, g, &p->mirror);
        (void)far_end(h, g, &p->successor);
        if (!sv_runs(p))
            continue;
        if (guest->at && guest->at != h && sv_runs(&guest->at->place[g]))
            sv_broken(w, "guest %u runs twice, on hosts %u and %u", g, guest->at->n, h->n);
        if (p->memory != guest->steps)
            sv_broken(w, "guest %u goes on from old memory on host %u", g, h->n);
        guest->at = h;
        p->memory = ++guest->steps;
        if (guest->disks && !writes(h, g, far))
            continue;
        if (guest->served_at && sv_now(w) - guest->served_at > guest->longest_gap)
            guest->longest_gap = sv_now(w) - guest->served_at;
        guest->served_at = sv_now(w);
    }
}
