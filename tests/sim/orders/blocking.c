/* Calls that would wait for a descriptor let the other tasks run instead.
 *
 * Sockets, pipes and event loops are the kernel's own. Only this thread changes them, so what is
 * ready after a turn depends on nothing but that turn. One epoll instance reports it. */
#include <assert.h>
#include <errno.h>
#include <fcntl.h>
#include <poll.h>
#include <stdlib.h>
#include <sys/epoll.h>
#include <sys/stat.h>
#include <sys/uio.h>
#include <unistd.h>

#include "peer/base/array.h"
#include "tests/sim/orders/orders.h"

#define BUSY_TURNS_MOST 100 /* of an event loop, before time passes */
#define BUSY_TURN       (VI_MSEC / 20)

struct waiter {
    struct task *task;
    uint64_t turn; /* its wait is over if the task has another */
    uint32_t events;
};

static struct watch {
    bool is_registered;
    struct waiter *waiters;
    unsigned n;
} watches[DESCRIPTORS_MOST];
static int all = -1;

__typeof__(epoll_create1) __real_epoll_create1;
__typeof__(epoll_wait) __real_epoll_wait;

/* ---- waking ---- */

static void wake(struct watch *w, uint32_t events)
{
    unsigned kept = 0;

    for (const struct waiter *x = w->waiters; x < w->waiters + w->n; x++) {
        if (x->task->turn != x->turn)
            continue;
        if (events & (x->events | EPOLLHUP | EPOLLERR))
            task_wake(x->task);
        else
            w->waiters[kept++] = *x;
    }
    w->n = kept;
}

void blocking_look(void)
{
    struct epoll_event ready[64];
    int n;

    do {
        n = all < 0 ? 0 : __real_epoll_wait(all, ready, ARRAY_SIZE(ready), 0);
        for (int i = 0; i < n; i++)
            wake(&watches[ready[i].data.fd], ready[i].events);
    } while (n == ARRAY_SIZE(ready));
}

void blocking_forget(int fd)
{
    struct watch *w = &watches[fd];

    if (w->is_registered)
        (void)epoll_ctl(all, EPOLL_CTL_DEL, fd, NULL);
    free(w->waiters);
    *w = (struct watch){0};
}

/* The task's next wait ends when the descriptor changes so. The caller has found it not ready. */
static void expect(int fd, uint32_t events)
{
    struct epoll_event changes = {EPOLLIN | EPOLLOUT | EPOLLRDHUP | EPOLLET, {.fd = fd}};
    struct watch *w = &watches[fd];
    unsigned kept = 0;

    if (all < 0)
        all = __real_epoll_create1(EPOLL_CLOEXEC);
    if (!w->is_registered)
        w->is_registered = !epoll_ctl(all, EPOLL_CTL_ADD, fd, &changes);

    for (unsigned i = 0; i < w->n; i++)
        if (w->waiters[i].task->turn == w->waiters[i].turn)
            w->waiters[kept++] = w->waiters[i];
    w->n = kept;
    *APPEND(w->waiters, w->n) = (struct waiter){task_here(), task_here()->turn, events};
}

static vi_time in_milliseconds(int ms)
{
    return ms < 0 ? VI_NEVER : lab_now() + ms * VI_MSEC;
}

/* ---- poll and epoll ---- */

/* Not a STAND_IN, because the C library declares that poll() only writes to `fds`. */
__typeof__(poll) __real_poll;
int __wrap_poll(struct pollfd *fds, nfds_t n, int ms)
{
    vi_time until = in_milliseconds(ms);
    int ready;

    while (!(ready = __real_poll(fds, n, 0)) && lab_now() < until) {
        for (nfds_t i = 0; i < n; i++)
            if (fds[i].fd >= 0)
                expect(fds[i].fd, (uint32_t)fds[i].events);
        task_wait(until);
    }
    return ready;
}

STAND_IN(int, epoll_wait, int fd, struct epoll_event *events, int most, int ms)
{
    vi_time until = in_milliseconds(ms);
    struct task *t = task_here();
    int ready;

    t->is_between_callbacks = true;
    if (ms > 0 && lab.timer_tick)
        until += lab.timer_tick - until % lab.timer_tick;

    /* A loop that always has work would stop the clock, and starve all others. */
    if (++t->busy_turns > BUSY_TURNS_MOST)
        task_sleep(BUSY_TURN);

    while (!(ready = __real_epoll_wait(fd, events, most, 0)) && lab_now() < until) {
        expect(fd, EPOLLIN);
        task_wait(until);
        t->busy_turns = 0;
    }
    t->is_between_callbacks = false;
    return ready;
}

STAND_IN(int, epoll_pwait, int fd, struct epoll_event *events, int most, int ms,
         const sigset_t *signals)
{
    (void)signals;
    return epoll_wait(fd, events, most, ms);
}

/* ---- sockets ---- */

static vi_time patience_of(int fd, int option)
{
    struct timeval span = {0};
    socklen_t size = sizeof span;

    (void)getsockopt(fd, SOL_SOCKET, option, &span, &size);
    vi_time patience = span.tv_sec * VI_SEC + span.tv_usec;
    return patience ? lab_now() + patience : VI_NEVER;
}

/* Called after a try that has failed. True: it is worth another. *until begins as 0. */
static bool waits_for(int fd, int flags, uint32_t events, vi_time *until)
{
    if (errno != EAGAIN || flags & MSG_DONTWAIT)
        return false;
    if (!*until)
        *until = fcntl(fd, F_GETFL) & O_NONBLOCK
                     ? lab_now()
                     : patience_of(fd, events == EPOLLIN ? SO_RCVTIMEO : SO_SNDTIMEO);
    if (lab_now() >= *until)
        return false;

    expect(fd, events);
    task_wait(*until);
    return true;
}

STAND_IN(ssize_t, recv, int fd, void *data, size_t len, int flags)
{
    vi_time until = 0;
    size_t got = 0;
    ssize_t n;

    do {
        n = __real_recv(fd, (char *)data + got, len - got, (flags & ~MSG_WAITALL) | MSG_DONTWAIT);
        got += n > 0 ? (size_t)n : 0;
    } while (n < 0 ? waits_for(fd, flags, EPOLLIN, &until) : n && flags & MSG_WAITALL && got < len);
    return got ? (ssize_t)got : n;
}

STAND_IN(ssize_t, send, int fd, const void *data, size_t len, int flags)
{
    vi_time until = 0;
    size_t sent = 0;
    ssize_t n;

    do {
        n = __real_send(fd, (const char *)data + sent, len - sent,
                        flags | MSG_DONTWAIT | MSG_NOSIGNAL);
        sent += n > 0 ? (size_t)n : 0;
    } while (n < 0 ? waits_for(fd, flags, EPOLLOUT, &until) : sent < len);
    return sent ? (ssize_t)sent : n;
}

/* It may send only a part, as after a signal. */
STAND_IN(ssize_t, sendmsg, int fd, const struct msghdr *message, int flags)
{
    vi_time until = 0;
    ssize_t n;

    do
        n = __real_sendmsg(fd, message, flags | MSG_DONTWAIT | MSG_NOSIGNAL);
    while (n < 0 && waits_for(fd, flags, EPOLLOUT, &until));
    return n;
}

static void take_descriptors(struct msghdr *message)
{
    struct stat st;
    int fd;

    for (struct cmsghdr *c = CMSG_FIRSTHDR(message); c; c = CMSG_NXTHDR(message, c)) {
        assert(c->cmsg_type == SCM_RIGHTS && c->cmsg_len == CMSG_LEN(sizeof fd));
        memcpy(&fd, CMSG_DATA(c), sizeof fd);

        bool is_socket = !fstat(fd, &st) && S_ISSOCK(st.st_mode);
        (void)descriptor_opened(fd, is_socket ? DESCRIPTOR_SOCKET : DESCRIPTOR_OTHER);
    }
}

STAND_IN(ssize_t, recvmsg, int fd, struct msghdr *message, int flags)
{
    vi_time until = 0;
    ssize_t n;

    do
        n = __real_recvmsg(fd, message, flags | MSG_DONTWAIT);
    while (n < 0 && waits_for(fd, flags, EPOLLIN, &until));

    if (n >= 0)
        take_descriptors(message);
    return n;
}

/* ---- any descriptor: only sockets ever block ---- */

static bool is_stream(int fd)
{
    return descriptor_kind(fd) == DESCRIPTOR_SOCKET || descriptor_kind(fd) == DESCRIPTOR_TCP;
}

STAND_IN(ssize_t, read, int fd, void *data, size_t len)
{
    return is_stream(fd) ? recv(fd, data, len, 0) : __real_read(fd, data, len);
}

STAND_IN(ssize_t, write, int fd, const void *data, size_t len)
{
    FILE *output = process_here()->output;

    if (output && (fd == STDOUT_FILENO || fd == STDERR_FILENO))
        return (ssize_t)fwrite(data, 1, len, output);
    return is_stream(fd) ? send(fd, data, len, 0) : __real_write(fd, data, len);
}

STAND_IN(ssize_t, writev, int fd, const struct iovec *parts, int n)
{
    struct msghdr message = {.msg_iov = (struct iovec *)(uintptr_t)parts, .msg_iovlen = (size_t)n};

    return is_stream(fd) ? sendmsg(fd, &message, 0) : __real_writev(fd, parts, n);
}
