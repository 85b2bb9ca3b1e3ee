/* See qmp.h. A guest may have taken its QEMU over, so answers are bounded in size and time. */
#include "xen/disks/kernel/qmp.h"

#include <poll.h>
#include <pthread.h>
#include <stdbool.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/queue.h>
#include <sys/socket.h>
#include <sys/un.h>
#include <unistd.h>

#include "peer/base/clock.h"
#include "peer/base/file.h"

#define LINE_MAX_BYTES (1 << 20)
#define PATIENCE_S     30

struct qmp {
    LIST_ENTRY(qmp) link;
    struct sockaddr_un to;
    int fd;
    size_t len; /* of what is read and not yet used */
    char in[LINE_MAX_BYTES];
};

/* One talk with a QEMU at a time: with many disks, our own connections would fill its socket's
 * queue, and libxl's be refused. */
static LIST_HEAD(, qmp) talks;
static pthread_mutex_t talks_lock = PTHREAD_MUTEX_INITIALIZER;
static pthread_cond_t talk_ended = PTHREAD_COND_INITIALIZER;

static bool is_talked_to(const char *path)
{
    const struct qmp *q;

    LIST_FOREACH (q, &talks, link)
        if (!strcmp(q->to.sun_path, path))
            return true;
    return false;
}

static void await_turn(struct qmp *q)
{
    pthread_mutex_lock(&talks_lock);
    while (is_talked_to(q->to.sun_path))
        pthread_cond_wait(&talk_ended, &talks_lock);
    LIST_INSERT_HEAD(&talks, q, link);
    pthread_mutex_unlock(&talks_lock);
}

static json_t *next_message(struct qmp *q, vi_time until)
{
    const char *end;

    while (!(end = memchr(q->in, '\n', q->len))) {
        struct pollfd p = {.fd = q->fd, .events = POLLIN};
        vi_time left = until - vi_clock_boottime();
        ssize_t n = left > 0 && poll(&p, 1, (int)(left / VI_MSEC) + 1) > 0
                        ? read(q->fd, q->in + q->len, sizeof q->in - q->len)
                        : 0;
        if (n <= 0)
            return NULL;
        q->len += (size_t)n;
    }

    size_t used = (size_t)(end - q->in) + 1;
    json_t *message = json_loadb(q->in, used, 0, NULL);
    q->len -= used;
    memmove(q->in, q->in + used, q->len);
    return message;
}

static bool send_text(const struct qmp *q, char *text, int fd)
{
    union {
        struct cmsghdr head;
        char bytes[CMSG_SPACE(sizeof fd)];
    } rights = {.bytes = ""};
    struct iovec first = {text, 1};
    struct msghdr m = {.msg_iov = &first, .msg_iovlen = 1};

    if (fd >= 0) {
        rights.head = (struct cmsghdr){
            .cmsg_len = CMSG_LEN(sizeof fd), .cmsg_level = SOL_SOCKET, .cmsg_type = SCM_RIGHTS};
        memcpy(CMSG_DATA(&rights.head), &fd, sizeof fd);
        m.msg_control = &rights;
        m.msg_controllen = sizeof rights;
    }
    return sendmsg(q->fd, &m, MSG_NOSIGNAL) == 1 &&
           file_send_all(q->fd, text + 1, strlen(text) - 1);
}

json_t *qmp_ask(struct qmp *q, const char *command, json_t *arguments, int fd, char *why,
                size_t cap)
{
    vi_time until = vi_clock_boottime() + PATIENCE_S * VI_SEC;
    json_t *request = json_pack("{s:s, s:o*}", "execute", command, "arguments", arguments);
    json_t *answer, *result = NULL;
    char *text = request ? json_dumps(request, JSON_COMPACT) : NULL;
    const char *complaint = NULL;
    bool waits = text && send_text(q, text, fd);

    snprintf(why, cap, "the guest's QEMU doesn't answer");
    while (waits && (answer = next_message(q, until))) { /* its greeting and events are skipped */
        result = json_incref(json_object_get(answer, "return"));
        if (!json_unpack(answer, "{s:{s:s}}", "error", "desc", &complaint))
            snprintf(why, cap, "the guest's QEMU refuses %s: %s", command, complaint);
        waits = !result && !complaint && vi_clock_boottime() < until;
        json_decref(answer);
    }
    free(text);
    json_decref(request);
    return result;
}

static bool connect_to(struct qmp *q)
{
    struct timeval patience = {.tv_sec = PATIENCE_S};

    q->fd = socket(AF_UNIX, SOCK_STREAM | SOCK_CLOEXEC, 0);
    return q->fd >= 0 && !setsockopt(q->fd, SOL_SOCKET, SO_SNDTIMEO, &patience, sizeof patience) &&
           !connect(q->fd, (struct sockaddr *)&q->to, sizeof q->to);
}

struct qmp *qmp_open(const char *socket_path, char *why, size_t cap)
{
    struct qmp *q = strlen(socket_path) < sizeof q->to.sun_path ? malloc(sizeof *q) : NULL;
    json_t *ready = NULL;

    snprintf(why, cap, "the guest's QEMU doesn't answer");
    if (!q)
        return NULL;
    q->len = 0;
    q->to = (struct sockaddr_un){.sun_family = AF_UNIX};
    memcpy(q->to.sun_path, socket_path, strlen(socket_path));

    await_turn(q);
    if (connect_to(q))
        ready = qmp_ask(q, "qmp_capabilities", NULL, -1, why, cap);
    if (!ready) {
        qmp_close(q);
        return NULL;
    }
    json_decref(ready);
    return q;
}

void qmp_close(struct qmp *q)
{
    file_close(q->fd);

    pthread_mutex_lock(&talks_lock);
    LIST_REMOVE(q, link);
    pthread_cond_broadcast(&talk_ended);
    pthread_mutex_unlock(&talks_lock);
    free(q);
}
