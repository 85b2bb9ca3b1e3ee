/* The peers' encrypted streams between the two agents of agents_world.h, over loopback. */
#ifndef TESTS_UNIT_REAL_STREAMS_H
#define TESTS_UNIT_REAL_STREAMS_H

#include "tests/unit/xen/disks/agents_world.h"

#include "tests/unit/overlay/members.h"

#define PORT 7411

static struct vi_rng rng;

static inline void on_ended(void *arg, int err, const char *why, uint64_t bytes)
{
    (void)arg;
    (void)err;
    (void)why;
    (void)bytes;
}

/* The purpose is the descriptor that the stream is for. */
static inline int on_accept(void *arg, const struct vi_id *peer, const uint8_t *purpose, size_t len,
                            bulk_done **done, void **done_arg)
{
    (void)peer;
    *done = on_ended;
    *done_arg = arg;
    return len == 1 ? dup(purpose[0]) : -1;
}

static inline void carry(int from, int to)
{
    const struct mesh_addr at = {.family = 4, .ip = {127, 0, 0, 1}, .port = PORT};
    uint8_t purpose = (uint8_t)to;
    must(!bulk_send(&loop, &cfg[0], &rng, &at, 0, x[1], &id[1], &purpose, 1, dup(from), 0, on_ended,
                    NULL),
         "stream", "");
}

static inline void connect_ends(int ends[2], bool both_ways)
{
    int a[2], b[2];
    must(bulk_pair(a) | bulk_pair(b), "pairs", "");
    carry(b[1], a[1]);
    if (both_ways)
        carry(a[1], b[1]);
    ends[0] = a[0];
    ends[1] = b[0];
}

static inline void open_connected_hosts(void)
{
    char why[200] = "";
    make_hosts();
    vi_rng_seed(&rng, 1);
    open_hosts();
    must(!bulk_listen(&loop, "127.0.0.1", PORT, &cfg[1], &rng, on_accept, NULL, why, sizeof why),
         "listen", why);
}

static inline int by_value(const void *a, const void *b)
{
    return (*(const double *)a > *(const double *)b) - (*(const double *)a < *(const double *)b);
}

#endif
