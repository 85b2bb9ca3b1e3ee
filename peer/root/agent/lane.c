/* See lane.h. */
#include "peer/root/agent/lane.h"

#include <poll.h>
#include <stdlib.h>
#include <sys/socket.h>
#include <unistd.h>

#include "peer/base/err.h"
#include "peer/base/thread.h"
#include "peer/common/link/request.h"
#include "peer/common/link/wire.h"

#define PAUSE_US 1000 /* after each message, so that a peer can't keep the fence's lock busy */

struct lane {
    int fd;
    pthread_t thread;
    lane_take *take;
    void *arg;
    struct agent_request request;
    struct fence_tenure list[FENCE_TENURES_MAX];
    uint8_t bytes[LINK_MESSAGE_MAX];
};

/* False: the peer has broken the protocol, or doesn't read. */
static bool serve(struct lane *l, size_t len)
{
    struct agent_request *q = &l->request;
    struct fence_facts facts;
    struct link_message m;
    struct vi_writer w;
    if (link_decode(&m, l->bytes, len) || agent_request_decode(q, &m) || q->method != AGENT_FENCE)
        return false;

    for (unsigned i = 0; i < q->n_tenures; i++)
        codec_read(&q->tenures, &link_tenure, &l->list[i]);
    bool taken = l->take(l->arg, q->life, l->list, q->n_tenures, &facts);

    vi_writer_init(&w, l->bytes, sizeof l->bytes);
    link_write_response(&w, q->id, taken ? 0 : VI_EAGAIN, "");
    if (taken)
        codec_write(&w, &link_fence_facts, &facts);
    else
        vi_write_nil(&w);
    return !w.err && send(l->fd, l->bytes, w.len, MSG_DONTWAIT | MSG_NOSIGNAL) > 0;
}

static void *run(void *arg)
{
    struct lane *l = arg;
    pthread_setname_np(pthread_self(), "violin-lane");
    for (;;) {
        (void)poll(&(struct pollfd){.fd = l->fd, .events = POLLIN}, 1, -1);
        ssize_t len = recv(l->fd, l->bytes, sizeof l->bytes, 0);
        if (len <= 0 || !serve(l, (size_t)len))
            break;
        usleep(PAUSE_US);
    }
    shutdown(l->fd, SHUT_RDWR);
    return NULL;
}

struct lane *lane_open(lane_take *take, void *arg, int *theirs)
{
    struct lane *l = calloc(1, sizeof *l);
    int fds[2];
    if (!l || link_pair(fds)) {
        free(l);
        return NULL;
    }

    l->fd = fds[0];
    l->take = take;
    l->arg = arg;
    *theirs = fds[1];
    if (!vi_thread_start(&l->thread, run, l))
        return l;

    close(fds[0]);
    close(fds[1]);
    free(l);
    return NULL;
}

void lane_close(struct lane *l)
{
    if (!l)
        return;

    shutdown(l->fd, SHUT_RDWR);
    pthread_join(l->thread, NULL);
    close(l->fd);
    free(l);
}
