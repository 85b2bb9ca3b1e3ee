/* Searches for the largest datagram that a path carries. See pmtu.h. */
#include "overlay/datapath/pmtu.h"

#include <string.h>

#include "peer/base/array.h"

void pmtu_init(struct pmtu *p, unsigned most, vi_time now)
{
    memset(p, 0, sizeof *p);
    p->size = PMTU_BASE;
    p->most = most < PMTU_BASE ? PMTU_BASE : most;
    p->bad = p->most + 1;
    p->confirm_at = now + PMTU_CONFIRM;
    p->raise_at = VI_NEVER;
}

/* Returns the next size worth a probe, or 0 if the search has ended. */
static unsigned candidate(const struct pmtu *p)
{
    const unsigned likely[] = {1472, 1452, p->most, 8972};
    if (p->bad - p->size <= PMTU_STEP && !(p->size < p->most && p->bad > p->most))
        return 0;
    for (unsigned i = 0; i < ARRAY_SIZE(likely); i++)
        if (likely[i] > p->size && likely[i] < p->bad)
            return likely[i];
    return p->size + (p->bad - p->size) / 2;
}

static void send_probe(struct pmtu *p, vi_time now, unsigned size)
{
    if (size != p->probe) {
        p->probe = size;
        p->tries = 0;
        p->id++;
    }
    p->at = now + vi_backoff(p->tries, PMTU_TIMEOUT, VI_NEVER);
    p->tries++;
}

static void shrink(struct pmtu *p, unsigned bad)
{
    p->bad = bad;
    p->size = bad > PMTU_BASE ? PMTU_BASE : PMTU_MIN;
    p->holes++;
}

/* The present probe was repeated often enough, and counts as lost. */
static void lost(struct pmtu *p, vi_time now)
{
    unsigned probe = p->probe;
    p->probe = 0;
    if (probe > p->size) {
        p->bad = probe;
        return;
    }
    if (p->size > PMTU_MIN) {
        shrink(p, p->size);
        p->confirm_at = now;
    } else
        p->confirm_at =
            now + 5 * PMTU_CONFIRM; /* nothing at all gets through, so size isn't the reason */
    p->raise_at = VI_NEVER;
}

bool pmtu_poll(struct pmtu *p, vi_time now, unsigned *size, uint32_t *id)
{
    unsigned next;
    if (p->probe) {
        if (now < p->at)
            return false;
        if (p->tries < PMTU_TRIES)
            goto send;
        lost(p, now);
    }
    if (now >= p->raise_at) {
        p->bad = p->most + 1;
        p->raise_at = VI_NEVER;
    }
    if (now >= p->confirm_at) /* first confirm the size that is in use */
        send_probe(p, now, p->size);
    else if ((next = candidate(p)))
        send_probe(p, now, next);
    else {
        if (p->raise_at == VI_NEVER && p->size < p->most)
            p->raise_at = now + PMTU_RAISE;
        return false;
    }
    *size = p->probe;
    *id = p->id;
    return true;
send:
    send_probe(p, now, p->probe);
    *size = p->probe;
    *id = p->id;
    return true;
}

void pmtu_acked(struct pmtu *p, vi_time now, uint32_t id)
{
    if (!p->probe || id != p->id)
        return;
    if (p->probe > p->size)
        p->size = p->probe;
    p->probe = 0;
    p->confirm_at = now + PMTU_CONFIRM;
}

void pmtu_refused(struct pmtu *p, vi_time now, unsigned size)
{
    if (size < p->bad && size > PMTU_MIN)
        p->bad = size;
    if (p->probe >= p->bad)
        p->probe = 0;
    if (p->size >= p->bad) {
        shrink(p, p->bad);
        p->confirm_at = now;
    }
}

void pmtu_resume(struct pmtu *p, vi_time now)
{
    p->probe = 0;
    p->confirm_at = now;
}

unsigned pmtu_sure(const struct pmtu *p, vi_time now)
{
    bool asks = p->probe == p->size || now >= p->confirm_at;
    return asks && p->size > PMTU_BASE ? PMTU_BASE : p->size;
}

vi_time pmtu_deadline(const struct pmtu *p, vi_time now)
{
    if (p->probe)
        return p->at;
    if (candidate(p))
        return now;
    return p->confirm_at < p->raise_at ? p->confirm_at : p->raise_at;
}
