/* See memory_watch.h. */
#include "xen/memory_watch.h"

#include "peer/base/amount.h"

#define MIB       UINT64_C(1024)
#define NOISE_KB  (4 * MIB)
#define SCARCE_KB (48 * MIB)
#define AWAITED_KB                                                                                 \
    (256 * MIB)               /* by one hold at most, so that it is short in a large guest, too    \
                               */
#define ARRIVED_KB (16 * MIB) /* so near its limit a guest expects nothing more */
#define REPORT_GAP (50 * VI_MSEC)
#define ASK_AGAIN  (200 * VI_MSEC)
/* While memory is taken, the host must learn soon whether that does harm. */
#define TELL_AGAIN (500 * VI_MSEC)
#define TELL_FOR   (2 * VI_SEC)
#define CPU_KB_MS  (2 * MIB) /* more than one CPU can allocate and fill in a millisecond */
#define REST_LEAST (5 * VI_MSEC)
#define REST_MOST  (200 * VI_MSEC)
/* Looks take at most one in so many parts of a CPU. */
#define IDLE_PARTS 300
#define BUSY_PARTS 20

static uint64_t used_kb(const struct memory_look *l)
{
    return vi_excess(l->total_kb, l->available_kb);
}

/* Programs may be killed when this is gone: earlyoom acts at a tenth. Swap doesn't
 * count, since locked memory can't go there, and zram is memory itself. */
static uint64_t left_kb(const struct memory_look *l)
{
    return vi_excess(l->available_kb, l->total_kb / 10);
}

static void measure_rise(struct memory_watch *w, const struct memory_look *l)
{
    uint64_t *least = w->least_used_kb, used = used_kb(l);

    if (!w->last.total_kb || l->at - w->half_at >= VI_SEC / 2) {
        least[1] = w->last.total_kb ? least[0] : used;
        least[0] = used;
        w->half_at = l->at;
    }
    least[0] = vi_lesser(least[0], used);
    w->rise_kb = used - vi_lesser(least[0], least[1]);
}

bool memory_watch_may_grow(const struct memory_watch *w, const struct memory_look *look)
{
    return look->total_kb + ARRIVED_KB < w->limit_kb;
}

/* The host has time to answer a slower rise, even in a guest that always sits near the edge. */
static bool is_sudden(const struct memory_watch *w, const struct memory_look *l)
{
    bool crosses_the_edge = left_kb(l) && w->rise_kb > left_kb(l);

    return w->rise_kb > l->available_kb / (crosses_the_edge ? 16 : 8);
}

/* A guest that lives below the tenth doesn't wait to get above it, which could take minutes. */
static bool has_arrived(const struct memory_watch *w, const struct memory_look *l)
{
    uint64_t had_kb = w->held_with_kb;
    bool began_below = had_kb < l->total_kb / 10;

    return left_kb(l) >= w->hold_kb ||
           (began_below && l->available_kb >= had_kb + vi_greater(had_kb / 4, AWAITED_KB));
}

static void decide_hold(struct memory_watch *w, const struct memory_look *l)
{
    /* A cgroup exceeds its memory.high by some percent before it stands nearly still. */
    uint64_t least = vi_greater(SCARCE_KB, l->total_kb / 20);
    uint64_t scarce = vi_greater(least, vi_lesser(l->total_kb / 6, w->rise_kb / 2));
    bool grows = l->total_kb > w->last.total_kb;
    bool job_has_ended = left_kb(l) > vi_greater(2 * least, l->total_kb / 3);

    if (!w->hold_kb)
        w->held_with_kb = l->available_kb;
    if (grows || !w->hold_kb)
        w->progress_at = l->at;
    w->gave_up =
        !grows && !job_has_ended && (w->gave_up || l->at - w->progress_at >= WATCH_PATIENCE);

    if (w->gave_up || !memory_watch_may_grow(w, l) || (w->hold_kb && has_arrived(w, l)))
        w->hold_kb = 0;
    else if (!w->hold_kb && left_kb(l) < scarce && is_sudden(w, l))
        w->hold_kb = scarce + vi_lesser(scarce / 2, AWAITED_KB);
}

bool memory_watch_look(struct memory_watch *w, const struct memory_look *look)
{
    uint64_t is = used_kb(look), was = used_kb(&w->reported);
    vi_time since = look->at - w->reported.at;

    measure_rise(w, look);
    decide_hold(w, look);
    /* Programs that wait take nothing, but the host must see their need. */
    w->rise_kb = vi_greater(w->rise_kb, w->hold_kb);
    if (look->total_kb + MIB < w->last.total_kb)
        w->shrunk_at = look->at;
    w->last = *look;

    if (is > was + vi_greater(look->available_kb / 8, NOISE_KB) || was > is + look->total_kb / 8)
        return since >= REPORT_GAP;
    if (w->hold_kb || (is > look->available_kb && is > was + NOISE_KB + look->total_kb / 1024))
        return since >= ASK_AGAIN;
    return w->shrunk_at && look->at - w->shrunk_at < TELL_FOR && since >= TELL_AGAIN;
}

void memory_watch_reported(struct memory_watch *w)
{
    w->reported = w->last;
}

/* A machine on which a look is dear also fills its memory slowly. */
vi_time memory_watch_rest(const struct memory_watch *w, unsigned cpus, vi_time cost)
{
    uint64_t lasts =
        vi_greater(left_kb(&w->last), w->last.available_kb / 2) / (CPU_KB_MS * cpus) * VI_MSEC;
    uint64_t cheap = (uint64_t)cost * (w->rise_kb > NOISE_KB ? BUSY_PARTS : IDLE_PARTS);

    return (vi_time)vi_lesser(vi_greater(vi_greater(lasts, cheap), REST_LEAST), REST_MOST);
}
