/* What the two ends of a standby copy's mirror say beside nbd's requests. See disk.h.
 *
 * Each begins with one byte. The standby's signs of life have a stream and a thread of their own,
 * so that they go on while a slow disk keeps the server from answering. */
#include <errno.h>
#include <fcntl.h>
#include <poll.h>
#include <stdio.h>
#include <sys/socket.h>
#include <unistd.h>

#include "peer/base/fail.h"
#include "peer/base/file.h"
#include "peer/base/thread.h"
#include "xen/disks/internal.h"
#include "xen/disks/copy/note.h"

#define SIGN_MS 1000
/* So long the hashes wait for the source's first request. The peer allows 8 s. */
#define QUESTION_MS 3000
#define LOOK_MS     10

static bool say(int fd, uint8_t byte)
{
    return file_send_all(fd, &byte, 1);
}

static bool hear(int fd, bool *yes)
{
    uint8_t byte = 0;
    bool well = file_read_all(fd, &byte, 1) && byte <= 1;
    *yes = byte == 1;
    return well;
}

int disk_standby_greet(int fd, int signs, bool cached, enum disk_base *base, char *why, size_t cap)
{
    uint8_t byte;

    if (say(fd, !cached) && file_read_all(signs, &byte, 1) && byte <= DISK_BASE_EQUAL) {
        *base = (enum disk_base)byte;
        return 0;
    }
    return vi_fail(VI_EIO, why, cap, "the standby didn't accept the mirror");
}

struct signs {
    int fd;
    const struct disk_target *to;
    struct nbd_watch watch;
};

/* A file that was only allocated is copied faster as a whole. A wrong answer only costs time. */
static bool has_data(const char *path)
{
    int fd = open(path, O_RDONLY | O_CLOEXEC);
    bool has = fd >= 0 && (lseek(fd, 0, SEEK_DATA) >= 0 || errno != ENXIO);
    file_close(fd);
    return has;
}

static bool resumes(struct signs *s)
{
    struct pollfd ended = {.fd = s->fd};

    for (unsigned ms = 0; ms < QUESTION_MS && atomic_load(&s->watch.start) == NBD_UNDECIDED;
         ms += LOOK_MS)
        if (poll(&ended, 1, LOOK_MS) > 0)
            return true; /* nobody wants hashes any more */
    return nbd_watch_decide(&s->watch, NBD_TELLS_HASHES) == NBD_RESUMES;
}

static void *run_signs(void *arg)
{
    struct signs *s = arg;
    struct pollfd ended = {.fd = s->fd};
    char why[128];
    unsigned before = 0;
    bool builds = s->watch.token || has_data(s->to->path);
    enum disk_base base = s->to->equal ? DISK_BASE_EQUAL
                          : builds     ? DISK_BASE_HASHES
                                       : DISK_BASE_NONE;
    bool well = say(s->fd, (uint8_t)base);

    if (well && base == DISK_BASE_HASHES && !resumes(s))
        well = !disk_tell_hashes(s->fd, s->to, why, sizeof why);
    while (well && poll(&ended, 1, SIGN_MS) <= 0) {
        unsigned steps = atomic_load(&s->watch.steps);
        if (steps != before || steps % 2)
            well = say(s->fd, true);
        before = steps;
    }
    shutdown(s->fd, SHUT_RDWR);
    return NULL;
}

int disk_serve_standby(int fd, int signs, const struct disk_target *to, bool *failed, char *why,
                       size_t cap)
{
    struct signs s = {.fd = signs, .to = to};
    pthread_t thread;

    s.watch.token = note_read(to->note);
    s.watch.start = s.watch.token ? NBD_UNDECIDED : NBD_TELLS_HASHES;
    int err = hear(fd, &s.watch.sync) ? vi_thread_start(&thread, run_signs, &s) : VI_EIO;
    *failed = false;
    if (err)
        return vi_fail(err, why, cap, "the mirror didn't begin: %s", vi_strerror(err));
    err = nbd_serve(fd, to, &s.watch, why, cap);
    shutdown(signs, SHUT_RDWR);
    pthread_join(thread, NULL);
    *failed = s.watch.failed;
    return err;
}
