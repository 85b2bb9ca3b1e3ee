/* How much memory a guest starts with again, and whether its balloon is at rest. See
 * guest_memory.h. */
#include "xen/libxl/guest_memory.h"

#include <inttypes.h>
#include <stdio.h>
#include <string.h>

#include "peer/base/err.h"

#define KB_MOST ((uint64_t)1 << 40)

void guest_memory_format(const struct guest_memory *m, char out[GUEST_MEMORY_TEXT])
{
    snprintf(out, GUEST_MEMORY_TEXT, "%" PRIu32 " %" PRIu64 " %" PRIu64, m->domid, m->boot_kb,
             m->target_kb);
}

/* Reads a number, and returns a pointer to what follows. NULL: there are no digits, or too many. */
static const char *number(const char *text, uint64_t *out)
{
    size_t n = strspn(text, "0123456789");

    *out = 0;
    if (n == 0 || n > 13)
        return NULL;
    for (size_t i = 0; i < n; i++)
        *out = *out * 10 + (uint64_t)(text[i] - '0');
    return text + n;
}

bool guest_numbers_parse(const char *text, uint64_t *v, unsigned n)
{
    for (unsigned i = 0; i < n; i++) {
        if (i > 0 && text && *text++ != ' ')
            return false;
        text = text ? number(text, &v[i]) : NULL;
        if (!text || v[i] > KB_MOST)
            return false;
    }
    return *text == '\0';
}

int guest_memory_parse(struct guest_memory *m, const char *text)
{
    uint64_t v[3];

    memset(m, 0, sizeof *m);
    if (!guest_numbers_parse(text, v, 3) || v[0] > UINT32_MAX)
        return VI_EPROTO;
    m->domid = (uint32_t)v[0];
    m->boot_kb = v[1];
    m->target_kb = v[2];
    return 0;
}

int guest_pair_parse(const char *text, uint64_t *a, uint64_t *b)
{
    uint64_t v[2];
    bool good = guest_numbers_parse(text, v, 2);

    *a = good ? v[0] : 0;
    *b = good ? v[1] : 0;
    return good ? 0 : VI_EPROTO;
}

bool guest_memory_started_small(const struct guest_memory *m, uint64_t kb)
{
    return kb <= m->target_kb && m->target_kb - kb <= BALLOON_NEAR && kb < m->boot_kb;
}

uint64_t guest_start_wants(const struct start_memory *g)
{
    if (g->died_young)
        return g->max_kb;
    if (g->boot_kb == 0) /* a guest that reports may have been shrunk before */
        return g->reports ? g->max_kb : g->last_kb;
    if (g->boot_kb > g->max_kb)
        return g->max_kb;
    return g->boot_kb > g->last_kb ? g->boot_kb : g->last_kb;
}

uint64_t guest_start_with(const struct start_memory *g, uint64_t free_kb, bool patient,
                          bool refused)
{
    uint64_t want = guest_start_wants(g);

    if (want <= free_kb && !refused)
        return want;
    if (patient)
        return 0;
    free_kb -= free_kb % 1024;
    return free_kb > g->last_kb && !refused ? free_kb : g->last_kb;
}

void balloon_seen(struct balloon_watch *b, vi_time now, uint64_t kb)
{
    if (b->since && b->kb == kb)
        return;
    b->kb = kb;
    b->since = now;
}

bool balloon_at_rest(const struct balloon_watch *b, vi_time now, uint64_t target_kb)
{
    return b->since &&
           now - b->since >= (balloon_arrived(b->kb, target_kb) ? BALLOON_REST : BALLOON_DEAF);
}

uint64_t balloon_stop(uint64_t kb)
{
    return kb > 2 * BALLOON_STOP ? kb - BALLOON_STOP : kb;
}

bool balloon_arrived(uint64_t kb, uint64_t target_kb)
{
    return kb > target_kb ? kb - target_kb <= BALLOON_NEAR : target_kb - kb <= BALLOON_NEAR;
}
