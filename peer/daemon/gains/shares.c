/* See shares.h. */
#include "peer/daemon/gains/shares.h"

#include <math.h>
#include <stdio.h>
#include <string.h>

#include "peer/base/text.h"

/* Lists keep their order, so the search begins behind the guest that was noted last. Returns n if
 * there is no such guest. */
static unsigned place_of(const struct cpu_shares *s, uint32_t domid)
{
    for (unsigned i = 0; i < s->n; i++)
        if (s->guest[(s->next + i) % s->n].domid == domid)
            return (s->next + i) % s->n;
    return s->n;
}

static const struct cpu_sample *sample(const struct sampled_guest *g, unsigned back)
{
    return &g->ring[(g->taken - 1 - back) % SHARES_SAMPLES];
}

void shares_note(struct cpu_shares *s, uint32_t domid, struct cpu_sample is)
{
    unsigned place = place_of(s, domid);
    if (place == SHARES_GUESTS)
        return;
    if (place == s->n)
        s->guest[s->n++] = (struct sampled_guest){.domid = domid};

    struct sampled_guest *g = &s->guest[place];
    s->next = place + 1;
    g->seen_at = is.at;
    if (g->taken && (is.used_ns < sample(g, 0)->used_ns || is.waited_ns < sample(g, 0)->waited_ns))
        g->taken = 0; /* its counters have begun again */
    if (!g->taken || is.at - sample(g, 0)->at >= SHARES_GAP)
        g->ring[g->taken++ % SHARES_SAMPLES] = is;
}

void shares_forget_others(struct cpu_shares *s, vi_time at)
{
    for (unsigned i = s->n; i-- > 0;)
        if (s->guest[i].seen_at != at && i != --s->n)
            s->guest[i] = s->guest[s->n];
}

/* The oldest sample within the span. A host with many guests lists them rarely, so the last but one
 * counts however old it is. */
static const struct cpu_sample *beginning(const struct sampled_guest *g, vi_time span)
{
    unsigned back = 1;

    while (back + 1 < g->taken && back + 1 < SHARES_SAMPLES &&
           sample(g, 0)->at - sample(g, back + 1)->at <= span)
        back++;
    return sample(g, back);
}

static bool is_young(const struct sampled_guest *g, vi_time span)
{
    if (g->taken < 2)
        return true;
    return g->taken <= SHARES_SAMPLES && sample(g, 0)->at - g->ring[0].at < span / 2;
}

void shares_read(const struct cpu_shares *s, uint32_t domid, const char *name, vi_time span,
                 struct gain_reading *r)
{
    unsigned place = place_of(s, domid);
    struct gain_reading one = {.running = true};

    one.young = place == s->n || is_young(&s->guest[place], span);
    if (!one.young) {
        const struct cpu_sample *is = sample(&s->guest[place], 0);
        const struct cpu_sample *was = beginning(&s->guest[place], span);
        double used = (double)(is->used_ns - was->used_ns);
        double wanted = used + (double)(is->waited_ns - was->waited_ns);

        if (wanted >= SHARES_IDLE * 1000 * (double)(is->at - was->at))
            one.share = fmax(used / wanted, GAIN_SHARE_LEAST);
        snprintf(one.guest, sizeof one.guest, "%s", name);
        vi_text_make_printable(one.guest);
    }
    shares_add(r, &one);
}

void shares_add(struct gain_reading *all, const struct gain_reading *one)
{
    all->migrating |= one->migrating;
    all->running |= one->running;
    all->young |= one->young;
    if (one->share > 0 && (all->share <= 0 || one->share < all->share)) {
        all->share = one->share;
        memcpy(all->guest, one->guest, sizeof all->guest);
    }
}

double shares_least(double a, double b)
{
    return a > 0 && b > 0 ? fmin(a, b) : fmax(a, b);
}
