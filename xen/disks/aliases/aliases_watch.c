/* Decides when the aliases are updated. See aliases.h.
 *
 * It watches libxl's entries, and not the back ends': the kernel writes dozens of those while an
 * arriving guest is still down. So it doesn't hear when a script has ended, and looks again. */
#include <poll.h>
#include <stdlib.h>
#include <string.h>
#include <sys/eventfd.h>
#include <sys/param.h>
#include <unistd.h>
#include <xenstore.h>

#include "peer/base/clock.h"
#include "peer/base/file.h"
#include "peer/base/log.h"
#include "peer/base/thread.h"
#include "xen/disks/internal.h"
#include "xen/disks/aliases/aliases.h"

#define AGAIN_FIRST_MS 100
#define AGAIN_MOST_MS  60000
#define NEVER          (-1)
#define REST_PARTS     4 /* see vi_rest() */

enum { STOP, XENSTORE, DEVICES, WATCHED };

struct aliases_watch {
    struct xs_handle *xs;
    struct pollfd fds[WATCHED];
    struct host_layers known; /* at the last update */
    pthread_t thread;
};

static bool disks_have_changed(struct aliases_watch *w)
{
    bool changed = false;

    for (char **event; (event = xs_check_watch(w->xs)); free(event))
        changed |= strstr(event[XS_WATCH_PATH], "/device/vbd") != NULL;
    return changed;
}

/* Each new table of any device is an event (`dm_swap_table` in Linux's drivers/md/dm.c). */
static bool layers_have_changed(struct aliases_watch *w)
{
    struct host_layers now;

    if (w->fds[DEVICES].fd < 0) /* the module may be loaded late */
        w->fds[DEVICES].fd = dm_events_open();
    else if (!w->fds[DEVICES].revents)
        return false;
    dm_events_seen(w->fds[DEVICES].fd);

    bool same = layers_read(&now) && now.n == w->known.n &&
                (!now.n || !memcmp(now.disks, w->known.disks, now.n * sizeof *now.disks));
    free(now.disks);
    return !same;
}

/* Returns the milliseconds until the next one, if nothing happens before. */
static int update(struct aliases_watch *w, int waited_ms)
{
    int result = aliases_update(&w->known);

    if (result < 0 && waited_ms == AGAIN_MOST_MS)
        vi_log(VI_LOG_WARN, "disk",
               "xenstore can't be told which volumes guests use, so `xl create` may not refuse a "
               "second guest on one");
    return result ? MIN(MAX(2 * waited_ms, AGAIN_FIRST_MS), AGAIN_MOST_MS) : NEVER;
}

static void *run(void *watch)
{
    struct aliases_watch *w = watch;
    int again_ms = 0;

    while (!w->fds[STOP].revents) {
        vi_time began = vi_clock_boottime();
        bool changed = disks_have_changed(w);

        changed |= layers_have_changed(w);
        if (changed || again_ms != NEVER)
            again_ms = update(w, changed ? 0 : again_ms);

        vi_time rest = vi_rest(vi_clock_boottime() - began, REST_PARTS, 0, VI_SEC);
        (void)poll(&w->fds[STOP], 1, (int)(rest / VI_MSEC));
        (void)poll(w->fds, WATCHED, again_ms);
    }
    return NULL;
}

static void destroy(struct aliases_watch *w)
{
    file_close(w->fds[STOP].fd);
    file_close(w->fds[DEVICES].fd);
    if (w->xs)
        xs_close(w->xs);
    free(w->known.disks);
    free(w);
}

struct aliases_watch *aliases_watch_start(void)
{
    struct aliases_watch *w = calloc(1, sizeof *w);

    if (!w)
        return NULL;
    w->xs = xs_open(0);
    w->fds[STOP] = (struct pollfd){.fd = eventfd(0, EFD_CLOEXEC), .events = POLLIN};
    w->fds[XENSTORE] = (struct pollfd){.fd = w->xs ? xs_fileno(w->xs) : -1, .events = POLLIN};
    w->fds[DEVICES] = (struct pollfd){.fd = -1, .events = POLLIN};

    if (w->fds[STOP].fd >= 0 && w->fds[XENSTORE].fd >= 0 && xs_watch(w->xs, "/libxl", "aliases") &&
        !vi_thread_start(&w->thread, run, w))
        return w;
    destroy(w);
    return NULL;
}

void aliases_watch_stop(struct aliases_watch *w)
{
    if (!w)
        return;
    (void)eventfd_write(w->fds[STOP].fd, 1);
    pthread_join(w->thread, NULL);
    destroy(w);
}
