#include "overlay/bulk/buffers.h"

#include "overlay/bulk/connection.h"

#define KERNELS_OWN (3U << 20) /* what Debian's buffers let be on its way */
#define SHORT_LINE  (1 * VI_MSEC)

static struct {
    buffers_enlarge *enlarge;
    void *arg;
} process;

void buffers_are_enlarged_by(buffers_enlarge *enlarge, void *arg)
{
    process.enlarge = enlarge;
    process.arg = arg;
}

/* Twice what was on its way: if the buffers were what held it back, they double. */
size_t buffers_wanted(struct buffers *b, vi_time now, uint64_t carried, vi_time round_trip)
{
    vi_time span = now - b->looked;
    if (span < BUFFERS_LOOK / 2 || span < 2 * round_trip)
        return 0;

    double twice = 2 * (double)(carried - b->carried) * (double)round_trip / (double)span;
    size_t bytes = twice < BUFFERS_MAX ? (size_t)twice : BUFFERS_MAX;
    bool is_first = !b->looked;

    b->looked = now;
    b->carried = carried;
    if (is_first || bytes <= KERNELS_OWN || bytes <= b->asked + b->asked / 8)
        return 0;
    return b->asked = bytes;
}

bool buffers_follow(struct buffers *b, int tcp, vi_time now)
{
    vi_time round_trip = connection_round_trip(tcp);
    if (!process.enlarge || round_trip < SHORT_LINE)
        return false;

    size_t bytes = buffers_wanted(b, now, connection_carried(tcp), round_trip);
    if (bytes)
        process.enlarge(process.arg, tcp, bytes);
    return true;
}
