/* See foreign.h, inotify(7) and fanotify(7). */
#include "xen/disks/kernel/foreign.h"

#include <errno.h>
#include <fcntl.h>
#include <pthread.h>
#include <stdlib.h>
#include <stdio.h>
#include <sys/epoll.h>
#include <sys/fanotify.h>
#include <sys/inotify.h>
#include <unistd.h>

#include "peer/base/clock.h"
#include "peer/base/file.h"
#include "xen/disks/internal.h"

/* The last two only wake the caller: the file may have lost its name. */
#define EVENTS       (IN_CLOSE_WRITE | IN_ATTRIB | IN_MOVE_SELF)
#define EXPECTED_FOR (10 * VI_SEC)
#define UNLOCK_LOOKS 100
#define LOOK_US      10000

struct watched {
    struct watched *next;
    struct vi_id id;
    int watch, lock, writers; /* -1: none */
    struct stat what;
    unsigned expected; /* closes of our own */
    vi_time expected_until;
    bool noted, counted, closed;
    int64_t surplus; /* sectors; see foreign_count() */
};

struct foreign {
    pthread_mutex_t mutex;
    /* A user gets few instances of inotify, so it is made for the first disk. */
    int epoll, inotify;
    bool news; /* since foreign_poll() */
    struct watched *all;
};

struct foreign *foreign_new(void)
{
    struct foreign *f = calloc(1, sizeof *f);

    if (!f || (f->epoll = epoll_create1(EPOLL_CLOEXEC)) < 0) {
        free(f);
        return NULL;
    }
    f->inotify = -1;
    pthread_mutex_init(&f->mutex, NULL);
    return f;
}

/* A child of this process may keep the lock for a moment. */
static void unlock(int fd)
{
    char device[DISK_PATH] = "";

    if (fd < 0)
        return;
    (void)!readlink(PATH_OF_FD(fd), device, sizeof device - 1);
    close(fd);
    for (int i = 0; i < UNLOCK_LOOKS && disk_is_claimed(device); i++)
        usleep(LOOK_US);
}

void foreign_free(struct foreign *f)
{
    if (!f)
        return;
    while (f->all)
        foreign_unwatch(f, &f->all->id);
    file_close(f->inotify);
    close(f->epoll);
    pthread_mutex_destroy(&f->mutex);
    free(f);
}

int foreign_fd(const struct foreign *f)
{
    return f->epoll;
}

/* ---- with the mutex */

/* The kernel may merge two signs, so none is expected for ever. */
static unsigned expected_of(const struct watched *w)
{
    return vi_clock_boottime() < w->expected_until ? w->expected : 0;
}

static void take_event(struct foreign *f, const struct inotify_event *e)
{
    for (struct watched *w = f->all; w; w = w->next) {
        bool lost = e->mask & IN_Q_OVERFLOW || (w->watch == e->wd && e->mask & IN_IGNORED);
        bool closed = w->watch == e->wd && e->mask & IN_CLOSE_WRITE;

        if (closed && expected_of(w)) {
            w->expected--;
            continue;
        }
        w->closed |= lost || closed;
        f->news |= lost || w->watch == e->wd;
    }
}

/* Takes the mutex, and all events so far. No directory is watched, so none of them has a name. */
static void enter(struct foreign *f)
{
    struct inotify_event e;

    pthread_mutex_lock(&f->mutex);
    while (f->inotify >= 0 && file_read_all(f->inotify, &e, sizeof e))
        take_event(f, &e);
}

static struct watched **place_of(struct foreign *f, const struct vi_id *id)
{
    struct watched **p = &f->all;

    while (*p && !vi_id_equal(&(*p)->id, id))
        p = &(*p)->next;
    return p;
}

static struct watched *find_or_add(struct foreign *f, const struct vi_id *id)
{
    struct watched **p = place_of(f, id);

    if (!*p && (*p = malloc(sizeof **p)))
        **p = (struct watched){.id = *id, .watch = -1, .lock = -1, .writers = -1};
    return *p;
}

static int add_watch(struct foreign *f, const char *path)
{
    if (f->inotify < 0 && (f->inotify = inotify_init1(IN_NONBLOCK | IN_CLOEXEC)) >= 0)
        (void)epoll_ctl(f->epoll, EPOLL_CTL_ADD, f->inotify,
                        &(struct epoll_event){.events = EPOLLIN});
    return inotify_add_watch(f->inotify, path, EVENTS);
}

/* ---- foreign.h */

bool foreign_poll(struct foreign *f)
{
    enter(f);
    bool news = f->news;
    f->news = false;
    pthread_mutex_unlock(&f->mutex);
    return news;
}

void foreign_watch(struct foreign *f, const struct vi_id *id, const char *path)
{
    struct stat what = {0};
    bool is_disk = !stat(path, &what) && !S_ISDIR(what.st_mode);

    enter(f);
    struct watched *w = find_or_add(f, id);
    if (w) {
        int watch = is_disk ? add_watch(f, path) : -1;
        if (w->watch >= 0 && w->watch != watch)
            (void)inotify_rm_watch(f->inotify, w->watch);
        if (w->watch != watch)
            w->expected = 0;
        w->watch = watch;
        w->what = what;
        w->noted = w->counted = w->closed = false;
    }
    pthread_mutex_unlock(&f->mutex);
}

void foreign_unwatch(struct foreign *f, const struct vi_id *id)
{
    enter(f);
    struct watched **p = place_of(f, id), *w = *p;
    if (w)
        *p = w->next;
    if (w && w->watch >= 0)
        (void)inotify_rm_watch(f->inotify, w->watch);
    pthread_mutex_unlock(&f->mutex);

    if (w && w->writers >= 0)
        close(w->writers);
    if (w)
        unlock(w->lock);
    free(w);
}

void foreign_expect_close(struct foreign *f, const struct vi_id *id)
{
    enter(f);
    struct watched *w = *place_of(f, id);
    if (w) {
        w->expected = expected_of(w) + 1;
        w->expected_until = vi_clock_boottime() + EXPECTED_FOR;
    }
    pthread_mutex_unlock(&f->mutex);
}

void foreign_note(struct foreign *f, const struct vi_id *id)
{
    enter(f);
    struct watched *w = find_or_add(f, id);
    if (w)
        w->noted = true;
    pthread_mutex_unlock(&f->mutex);
}

static struct watched copy_of(struct foreign *f, const struct vi_id *id)
{
    enter(f);
    const struct watched *w = *place_of(f, id);
    struct watched copy = w ? *w : (struct watched){.watch = -1, .lock = -1};
    pthread_mutex_unlock(&f->mutex);
    return copy;
}

void foreign_close(struct foreign *f, const struct vi_id *id, int fd)
{
    struct watched w = copy_of(f, id);
    struct stat st;

    if (!fstat(fd, &st) && disk_is_same(&w.what, &st))
        foreign_expect_close(f, id);
    close(fd);
    foreign_poll(f);
}

/* Opening and closing a device may wait for its storage, so neither has the mutex. */
void foreign_lock_out(struct foreign *f, const struct vi_id *id, const char *path)
{
    struct watched is = copy_of(f, id);

    if (path && (is.lock >= 0 || !S_ISBLK(is.what.st_mode)))
        return;
    int fd = path ? open(path, O_RDONLY | O_CLOEXEC | O_EXCL) : -1, unneeded = fd;

    enter(f);
    struct watched *w = *place_of(f, id);
    if (w) {
        unneeded = w->lock;
        w->lock = fd;
    }
    pthread_mutex_unlock(&f->mutex);
    unlock(unneeded);
}

void foreign_count(struct foreign *f, const struct vi_id *id, dev_t ours)
{
    uint64_t all, own;

    enter(f);
    struct watched *w = *place_of(f, id);
    if (w && S_ISBLK(w->what.st_mode) && disk_sectors_changed(w->what.st_rdev, &all) &&
        disk_sectors_changed(ours, &own)) {
        int64_t surplus = (int64_t)(all - own);
        w->noted |= w->counted && surplus > w->surplus;
        w->surplus = surplus;
        w->counted = true;
    }
    pthread_mutex_unlock(&f->mutex);
}

void foreign_expect_write(struct foreign *f, const struct vi_id *id, uint64_t sectors)
{
    enter(f);
    struct watched *w = *place_of(f, id);
    if (w)
        w->surplus += (int64_t)sectors;
    pthread_mutex_unlock(&f->mutex);
}

bool foreign_knows(struct foreign *f, const struct vi_id *id)
{
    return copy_of(f, id).what.st_mode != 0;
}

enum foreign_writes foreign_writes(struct foreign *f, const struct vi_id *id)
{
    struct watched w = copy_of(f, id);

    if (w.noted || w.closed)
        return FOREIGN_SEEN;
    return w.watch < 0 ? FOREIGN_UNKNOWN : FOREIGN_NONE;
}

/* The kernel merges the unread events of one process, so the guest's writes wake nobody. */
void foreign_track_writers(struct foreign *f, const struct vi_id *id, const char *path)
{
    int fd = path ? fanotify_init(FAN_CLOEXEC | FAN_NONBLOCK, O_RDONLY | O_CLOEXEC) : -1;

    if (fd >= 0 && fanotify_mark(fd, FAN_MARK_ADD, FAN_MODIFY, AT_FDCWD, path)) {
        close(fd);
        fd = -1;
    }

    enter(f);
    struct watched *w = *place_of(f, id);
    int unneeded = w ? w->writers : fd;
    if (w)
        w->writers = fd;
    pthread_mutex_unlock(&f->mutex);
    file_close(unneeded);
}

bool foreign_wrote_beside(struct foreign *f, const struct vi_id *id, pid_t thread)
{
    struct fanotify_event_metadata e;

    enter(f);
    struct watched *w = *place_of(f, id);
    while (w && w->writers >= 0 && file_read_all(w->writers, &e, sizeof e)) {
        w->noted |= e.pid != getpid() && access(PATH_OF("/proc/%d/task/%d", e.pid, thread), F_OK);
        file_close(e.fd);
    }
    bool wrote = w && (w->noted || (w->writers < 0 && w->closed));
    pthread_mutex_unlock(&f->mutex);
    return wrote;
}

bool foreign_moved(struct foreign *f, const struct vi_id *id, const char *path)
{
    struct watched w = copy_of(f, id);
    struct stat st;

    return w.what.st_mode && (stat(path, &st) ? errno == ENOENT : !disk_is_same(&w.what, &st));
}
