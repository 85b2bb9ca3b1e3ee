/* See window.h.
 *
 * Each answer measures the line's rate, and the window aims at a multiple of rate times round trip.
 * While the window is the limit, it therefore grows by that factor in each round trip. A low rate
 * may only mean that there was little to send, so the window shrinks only when requests queue. */
#include "xen/disks/copy/window.h"

#define ROUND_TRIPS 3 /* beyond the first, they bridge the other host's pauses */
#define SHRINK_BY   8 /* an answer takes this part of the excess away */

void window_answered(struct window *w, uint64_t carried, vi_time took)
{
    took = took > 0 ? took : 1;
    if (!w->round_trip || took < w->round_trip)
        w->round_trip = took;

    double aim = ROUND_TRIPS * (double)carried * (double)w->round_trip / (double)took;
    size_t bytes = aim < WINDOW_MOST ? (size_t)aim : WINDOW_MOST;

    if (bytes > w->bytes)
        w->bytes = bytes;
    else if (took > (ROUND_TRIPS + 1) * w->round_trip)
        w->bytes -= (w->bytes - bytes) / SHRINK_BY;
}
