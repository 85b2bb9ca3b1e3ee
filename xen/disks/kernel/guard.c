/* Waits for the device mapper's events. See guard.h. */
#include "xen/disks/kernel/guard.h"

#include <poll.h>
#include <stdlib.h>
#include <sys/eventfd.h>
#include <unistd.h>

#include "peer/base/file.h"
#include "peer/base/thread.h"
#include "xen/disks/internal.h"

#define LOOK_MS 1000 /* what has failed in one look is tried again in the next */

struct guard {
    int stream, events, stop;
    void (*look)(void *arg, bool stream_ended);
    void *arg;
    pthread_t thread;
};

static void *run(void *arg)
{
    enum { STOP, EVENTS, STREAM, WATCHED };
    const struct guard *g = arg;
    struct pollfd p[WATCHED] = {[STOP] = {.fd = g->stop, .events = POLLIN},
                                [EVENTS] = {.fd = g->events, .events = POLLIN},
                                [STREAM] = {.fd = g->stream, .events = POLLRDHUP}};
    while (!p[STOP].revents) {
        if (p[STREAM].revents)
            p[STREAM].fd = -1;
        dm_events_seen(g->events);
        g->look(g->arg, p[STREAM].fd < 0);
        (void)poll(p, WATCHED, LOOK_MS);
    }
    return NULL;
}

static void destroy(struct guard *g)
{
    file_close(g->events);
    file_close(g->stop);
    free(g);
}

struct guard *guard_start(int stream, void (*look)(void *arg, bool stream_ended), void *arg)
{
    struct guard *g = malloc(sizeof *g);
    if (!g)
        return NULL;
    *g = (struct guard){.stream = stream,
                        .events = dm_events_open(),
                        .stop = eventfd(0, EFD_CLOEXEC),
                        .look = look,
                        .arg = arg};

    if (g->events >= 0 && g->stop >= 0 && !vi_thread_start(&g->thread, run, g))
        return g;
    destroy(g);
    return NULL;
}

void guard_stop(struct guard *g)
{
    if (!g)
        return;
    (void)eventfd_write(g->stop, 1);
    pthread_join(g->thread, NULL);
    destroy(g);
}
