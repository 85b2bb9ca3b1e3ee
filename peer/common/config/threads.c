/* How many threads carry frames. */
#include <unistd.h>

#include "overlay/overlay.h"
#include "peer/common/config/config.h"

/* One is enough for what two processors can carry; with more, a quarter of them. */
unsigned config_overlay_threads(const struct config *c)
{
    long n = c->overlay_threads ? c->overlay_threads : sysconf(_SC_NPROCESSORS_ONLN) / 4;
    return n < 1 ? 1 : n > DATAPATH_THREADS ? DATAPATH_THREADS : (unsigned)n;
}
