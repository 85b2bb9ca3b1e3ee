/* See stall.h. */
#include "peer/base/stall.h"

#include <fcntl.h>
#include <stdlib.h>
#include <unistd.h>
#include <uv.h>

#include "peer/base/thread.h"

struct stall {
    int fd;
    uv_mutex_t lock;
    uv_cond_t changed;
    bool trying, closed;
    vi_time since; /* of the try */
};

static void stall_free(struct stall *s)
{
    close(s->fd);
    uv_cond_destroy(&s->changed);
    uv_mutex_destroy(&s->lock);
    free(s);
}

static void *run(void *arg)
{
    struct stall *s = arg;
    pthread_setname_np(pthread_self(), "violin-stall");
    uv_mutex_lock(&s->lock);
    while (!s->closed) {
        if (!s->trying) {
            uv_cond_wait(&s->changed, &s->lock);
            continue;
        }

        uv_mutex_unlock(&s->lock);
        if (pwrite(s->fd, "?", 1, 0) == 1)
            (void)fdatasync(s->fd);
        uv_mutex_lock(&s->lock);
        s->trying = false;
        uv_cond_broadcast(&s->changed);
    }
    uv_mutex_unlock(&s->lock);
    stall_free(s);
    return NULL;
}

struct stall *stall_open(const char *dir)
{
    struct stall *s = calloc(1, sizeof *s);
    pthread_t thread;
    if (!s || uv_mutex_init(&s->lock) || uv_cond_init(&s->changed)) {
        free(s);
        return NULL;
    }

    s->fd = open(dir, O_TMPFILE | O_WRONLY | O_CLOEXEC, 0600);
    if (s->fd < 0 || vi_thread_start(&thread, run, s)) {
        stall_free(s);
        return NULL;
    }
    pthread_detach(thread);
    return s;
}

void stall_close(struct stall *s)
{
    if (!s)
        return;

    uv_mutex_lock(&s->lock);
    s->closed = true;
    uv_cond_broadcast(&s->changed);
    uv_mutex_unlock(&s->lock);
}

void stall_try(struct stall *s)
{
    uv_mutex_lock(&s->lock);
    if (!s->trying)
        s->since = vi_clock_boottime();
    s->trying = true;
    uv_cond_broadcast(&s->changed);
    uv_mutex_unlock(&s->lock);
}

bool stall_answers(struct stall *s, vi_time patience)
{
    vi_time left;
    stall_try(s);

    uv_mutex_lock(&s->lock);
    while (s->trying && (left = s->since + patience - vi_clock_boottime()) > 0)
        (void)uv_cond_timedwait(&s->changed, &s->lock, (uint64_t)left * 1000);
    bool answers = !s->trying;
    uv_mutex_unlock(&s->lock);
    return answers;
}

bool stall_lasts(struct stall *s, vi_time patience)
{
    uv_mutex_lock(&s->lock);
    bool lasts = s->trying && vi_clock_boottime() - s->since >= patience;
    uv_mutex_unlock(&s->lock);
    return lasts;
}
