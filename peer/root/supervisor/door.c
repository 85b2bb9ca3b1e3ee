/* See door.h. The folder of the socket belongs to the peer's user, so each side asks the kernel who
 * the other one is: both are root, since the peer child gives up its rights only later. */
#include "peer/root/supervisor/door.h"

#include <errno.h>
#include <fcntl.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include "peer/base/fail.h"
#include "peer/base/file.h"
#include "peer/base/log.h"
#include "peer/base/system/local.h"
#include "peer/root/supervisor/supervisor.h"

#define SOCKET  "%s/agent.sock"
#define TRIES   100
#define TRY_US  100000
#define WAIT_S  5 /* for the link, once connected */
#define BACKLOG 4

struct door {
    uv_poll_t poll;
    int fd;
    door_on_peer *on_peer;
    void *arg;
    char path[PATH_MAX];
};

/* Is the other side of the same user as this process, and so root? */
static bool is_one_of_us(int fd)
{
    struct ucred who;
    socklen_t len = sizeof who;
    return !getsockopt(fd, SOL_SOCKET, SO_PEERCRED, &who, &len) && who.uid == geteuid();
}

/* ---- the supervisor's side ---- */

static void on_readable(uv_poll_t *p, int status, int events)
{
    struct door *d = p->data;
    int fd = accept4(d->fd, NULL, NULL, SOCK_CLOEXEC);
    (void)status;
    (void)events;
    if (fd < 0)
        return;
    if (is_one_of_us(fd))
        d->on_peer(d->arg, fd);
    else
        close(fd);
}

struct door *door_open(uv_loop_t *loop, const char *run_dir, door_on_peer *on_peer, void *arg)
{
    struct door *d = calloc(1, sizeof *d);
    if (!d)
        return NULL;
    d->on_peer = on_peer;
    d->arg = arg;
    d->poll.data = d;

    /* A socket that is there was a killed supervisor's: the lock says that none runs. */
    snprintf(d->path, sizeof d->path, SOCKET, run_dir);
    d->fd = local_listen(d->path, SOCK_SEQPACKET | SOCK_NONBLOCK, BACKLOG);
    if (d->fd >= 0 && !uv_poll_init(loop, &d->poll, d->fd)) {
        uv_poll_start(&d->poll, UV_READABLE, on_readable);
        return d;
    }

    vi_log(VI_LOG_ERROR, "supervisor", "%s: %s; check run-dir", d->path, strerror(errno));
    file_close(d->fd);
    free(d);
    return NULL;
}

static void on_close(uv_handle_t *h)
{
    struct door *d = h->data;
    close(d->fd);
    free(d);
}

void door_close(struct door *d)
{
    if (!d)
        return;
    unlink(d->path);
    uv_close((uv_handle_t *)&d->poll, on_close);
}

/* ---- the peer child's side ---- */

/* The first message has the link. -1: the supervisor has none to give at the moment. */
static int take_link(int fd)
{
    union {
        struct cmsghdr head;
        char space[CMSG_SPACE(sizeof(int))];
    } control;
    char bytes[64];
    struct iovec iov = {.iov_base = bytes, .iov_len = sizeof bytes};
    struct msghdr m = {.msg_iov = &iov,
                       .msg_iovlen = 1,
                       .msg_control = &control,
                       .msg_controllen = sizeof control.space};
    struct timeval wait = {.tv_sec = WAIT_S};
    int link;
    if (setsockopt(fd, SOL_SOCKET, SO_RCVTIMEO, &wait, sizeof wait) ||
        recvmsg(fd, &m, MSG_CMSG_CLOEXEC) <= 0 || !CMSG_FIRSTHDR(&m) ||
        CMSG_FIRSTHDR(&m)->cmsg_type != SCM_RIGHTS)
        return -1;
    memcpy(&link, CMSG_DATA(CMSG_FIRSTHDR(&m)), sizeof link);
    return link;
}

int peer_child_connect(const char *run_dir, int *agent_fd, int *word_fd, char *why, size_t cap)
{
    const char *path = PATH_OF(SOCKET, run_dir);

    for (int i = 0; i < TRIES; i++, usleep(TRY_US)) {
        *word_fd = local_connect(path, SOCK_SEQPACKET);
        *agent_fd = *word_fd >= 0 && is_one_of_us(*word_fd) ? take_link(*word_fd) : -1;
        if (*agent_fd >= 0)
            return 0;
        file_close(*word_fd);
    }
    return vi_fail(VI_EIO, why, cap,
                   "%s: the root process doesn't answer; is violin-agent.service running?", path);
}
