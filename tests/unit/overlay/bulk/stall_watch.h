/* Bounds a test that would hang, and never one that is only slow: under a sanitizer on a busy
 * machine a stream takes minutes. Whoever moves bytes says so, from any thread. */
#ifndef TESTS_UNIT_STALL_WATCH_H
#define TESTS_UNIT_STALL_WATCH_H

#include <stdatomic.h>
#include <stdbool.h>
#include <uv.h>

#define STALL_SECONDS 60

static atomic_bool bytes_moved;

static inline void note_progress(void)
{
    atomic_store_explicit(&bytes_moved, true, memory_order_relaxed);
}

/* Whether bytes have moved since this was last asked. */
static inline bool made_progress(void)
{
    return atomic_exchange_explicit(&bytes_moved, false, memory_order_relaxed);
}

static inline void stop_if_stalled(uv_timer_t *t)
{
    if (!made_progress())
        uv_stop(t->loop);
}

static inline void watch_for_stall(uv_timer_t *t)
{
    uv_timer_start(t, stop_if_stalled, STALL_SECONDS * 1000, STALL_SECONDS * 1000);
}

#endif
