/* Both ends of a mirror's second leg: the kernel's nbd client at the source, over any connected
 * stream socket, and the server at the destination. See disk.h. There is no handshake, because the
 * two hosts have agreed on the size before. */
#include <errno.h>
#include <fcntl.h>
#include <linux/fs.h>
#include <linux/nbd.h>
#include <poll.h>
#include <pthread.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/ioctl.h>
#include <sys/socket.h>
#include <unistd.h>

#include "peer/base/err.h"
#include "xen/disks/internal.h"

/* Migrations use the devices that the kernel's module has by default, and standby copies those
 * after them. A broken mirror keeps its device as long as it holds. */
#define DEVICES      16
#define MORE_DEVICES 256
#define COMES_UP_MS  20000
/* Bytes that may wait to be written to the disk. With more, a slow disk could not answer a flush in
 * time. */
#define BEHIND_MOST (32 << 20)

bool disk_read_all(int fd, void *data, size_t len)
{
    for (uint8_t *p = data; len > 0;) {
        ssize_t n = read(fd, p, len);
        if (n < 0 && errno == EINTR)
            continue;
        if (n <= 0)
            return false;
        p += n;
        len -= (size_t)n;
    }
    return true;
}

bool disk_read_all_at(int fd, void *data, size_t len, uint64_t at)
{
    for (size_t done = 0; done < len;) {
        ssize_t n = pread(fd, (uint8_t *)data + done, len - done, (off_t)(at + done));
        if (n < 0 && errno == EINTR)
            continue;
        if (n <= 0)
            return false;
        done += (size_t)n;
    }
    return true;
}

bool disk_write_all(int fd, const void *data, size_t len)
{
    for (const uint8_t *p = data; len > 0;) {
        ssize_t n = send(fd, p, len, MSG_NOSIGNAL);
        if (n < 0 && errno == ENOTSOCK)
            n = write(fd, p, len);
        if (n < 0 && errno == EINTR)
            continue;
        if (n <= 0)
            return false;
        p += n;
        len -= (size_t)n;
    }
    return true;
}

/* ---- the source: a device */

struct nbd {
    int fd;     /* the nbd device */
    int socket; /* borrowed */
    bool stopped;
    char path[DISK_PATH];
    pthread_t thread;
};

static void *run(void *arg)
{
    struct nbd *n = arg;
    (void)ioctl(n->fd, NBD_DO_IT); /* returns when the socket or nbd_close() ends it */
    /* Requests that have no answer yet would wait for their timeout otherwise. */
    (void)ioctl(n->fd, NBD_CLEAR_SOCK);
    return NULL;
}

static bool in_use(int number)
{
    char path[64];
    snprintf(path, sizeof path, "/sys/block/nbd%d/pid", number);
    return access(path, F_OK) == 0;
}

/* Takes a free device and gives it our socket. */
static int take_device(struct nbd *n, int socket, uint64_t sectors, bool standby)
{
    for (int i = standby ? DEVICES : 0; i < DEVICES + (standby ? MORE_DEVICES : 0); i++) {
        if (in_use(i))
            continue;
        snprintf(n->path, sizeof n->path, "/dev/nbd%d", i);
        if (access(n->path, F_OK))
            nbd_add((unsigned)i);
        n->fd = open(n->path, O_RDWR | O_DIRECT | O_CLOEXEC);
        if (n->fd < 0)
            continue;
        if (!ioctl(n->fd, NBD_SET_BLKSIZE, 512UL) &&
            !ioctl(n->fd, NBD_SET_SIZE_BLOCKS, (unsigned long)sectors) &&
            !ioctl(n->fd, NBD_SET_TIMEOUT, (unsigned long)DISK_PATIENCE_S(standby)) &&
            !ioctl(n->fd, NBD_SET_FLAGS,
                   (unsigned long)(NBD_FLAG_HAS_FLAGS | NBD_FLAG_SEND_FLUSH)) &&
            !ioctl(n->fd, NBD_SET_SOCK, (unsigned long)socket))
            return 0;
        close(n->fd);
        n->fd = -1;
    }
    return VI_EFULL;
}

/* Waits until the device has its size, which the kernel sets when the thread is running. Using the
 * device before that gives errors. */
static bool comes_up(const struct nbd *n, uint64_t sectors)
{
    struct pollfd cut = {.fd = n->socket, .events = POLLRDHUP};
    for (int i = 0; i < COMES_UP_MS / 5; i++) {
        uint64_t bytes = 0;
        if (!ioctl(n->fd, BLKGETSIZE64, &bytes) && bytes == sectors * 512)
            return true;
        if (poll(&cut, 1, 5) > 0) /* it has lost its size again, or is about to */
            break;
    }
    return false;
}

static int connect_device(struct nbd **out, int fd, uint64_t sectors, bool standby, char *why,
                          size_t cap)
{
    struct nbd *n = calloc(1, sizeof *n);
    int err = n ? 0 : VI_ENOMEM;
    if (n) {
        n->fd = -1;
        n->socket = fd;
        err = take_device(n, fd, sectors, standby);
    }
    if (err)
        snprintf(why, cap, "no nbd device is free; load the module nbd");
    if (!err && pthread_create(&n->thread, NULL, run, n)) {
        (void)ioctl(n->fd, NBD_CLEAR_SOCK);
        close(n->fd);
        err = VI_ENOMEM;
        snprintf(why, cap, "can't start a thread for the nbd device");
    }
    if (err) {
        free(n);
        return err;
    }
    if (!comes_up(n, sectors)) {
        snprintf(why, cap,
                 "%s didn't come up: the stream has ended, or the module nbd must be loaded anew",
                 n->path);
        nbd_cut(n);
        nbd_close(n);
        return VI_EIO;
    }
    *out = n;
    return 0;
}

/* A device looks free until it has come up. A second thread would change its size meanwhile. */
static pthread_mutex_t choosing = PTHREAD_MUTEX_INITIALIZER;

int nbd_open(struct nbd **out, int fd, uint64_t sectors, bool standby, char *why, size_t cap)
{
    int err;
    pthread_mutex_lock(&choosing);
    err = connect_device(out, fd, sectors, standby, why, cap);
    pthread_mutex_unlock(&choosing);
    return err;
}

int nbd_ping(struct nbd *n)
{
    _Alignas(512) uint8_t sector[512];
    return disk_read_all_at(n->fd, sector, sizeof sector, 0) ? 0 : VI_EIO;
}

const char *nbd_path(const struct nbd *n)
{
    return n->path;
}

int nbd_flush(struct nbd *n, char *why, size_t cap)
{
    if (fsync(n->fd)) {
        snprintf(why, cap, "the other host can't write to its disk: %s", strerror(errno));
        return VI_EIO;
    }
    return 0;
}

static void nbd_stop(struct nbd *n)
{
    if (n->stopped)
        return;
    n->stopped = true;
    (void)ioctl(n->fd, NBD_DISCONNECT);
    (void)ioctl(n->fd, NBD_CLEAR_SOCK);
    pthread_join(n->thread, NULL);
}

void nbd_cut(struct nbd *n)
{
    shutdown(n->socket, SHUT_RDWR);
    nbd_stop(n);
}

void nbd_close(struct nbd *n)
{
    nbd_stop(n);
    close(n->fd);
    free(n);
}

/* ---- the destination: the server */

struct server {
    int fd, disk;
    uint64_t size, written, behind;
    bool failed; /* something has failed, so the copy isn't complete, whatever comes next */
    uint8_t *data;
    struct nbd_watch *watch; /* NULL: a migration */
    /* Small requests that come together take one read, and their replies one write. */
    uint8_t in[64 << 10], out[16 * DISK_REPLY_SIZE];
    size_t in_from, in_to, out_len;
};

static bool send_replies(struct server *s)
{
    size_t len = s->out_len;
    s->out_len = 0;
    return disk_write_all(s->fd, s->out, len);
}

/* No reply is kept back while this waits for the source. */
static bool receive(struct server *s, uint8_t *to, size_t len)
{
    for (;;) {
        size_t have = s->in_to - s->in_from, n = have < len ? have : len;
        ssize_t got;
        memcpy(to, s->in + s->in_from, n);
        s->in_from += n;
        to += n;
        len -= n;
        if (!len || !send_replies(s))
            return !len;
        if (len >= sizeof s->in)
            return disk_read_all(s->fd, to, len);
        got = read(s->fd, s->in, sizeof s->in);
        if (got == 0 || (got < 0 && errno != EINTR))
            return false;
        s->in_from = 0;
        s->in_to = got < 0 ? 0 : (size_t)got;
    }
}

static bool reply(struct server *s, const struct disk_request *q, bool well)
{
    disk_reply_encode(s->out + s->out_len, q->handle, well ? 0 : EIO);
    s->out_len += DISK_REPLY_SIZE;
    if (well && q->command == DISK_WRITE && s->out_len < sizeof s->out &&
        !(s->watch && s->watch->sync))
        return true;
    return send_replies(s) &&
           (!well || q->command != DISK_READ || disk_write_all(s->fd, s->data, q->length));
}

static bool write_at(const struct server *s, const struct disk_request *q)
{
    for (uint32_t done = 0; done < q->length;) {
        ssize_t n = pwrite(s->disk, s->data + done, q->length - done, (off_t)(q->offset + done));
        if (n < 0 && errno == EINTR)
            continue;
        if (n <= 0)
            return false;
        done += (uint32_t)n;
    }
    return true;
}

/* Writes to the disk continuously, so that a flush has little left to do. */
static bool go_behind(struct server *s, uint32_t length)
{
    s->behind += length;
    if (s->behind < BEHIND_MOST)
        return true;
    s->behind = 0;
    return sync_file_range(s->disk, 0, 0, SYNC_FILE_RANGE_WAIT_BEFORE | SYNC_FILE_RANGE_WRITE) == 0;
}

static void step(struct server *s)
{
    if (s->watch)
        atomic_fetch_add(&s->watch->steps, 1);
}

/* Returns 1 to continue, 0 when the source has ended the stream, or a vi_err. */
static int serve_one(struct server *s, char *why, size_t cap)
{
    uint8_t head[DISK_REQUEST_SIZE];
    struct disk_request q;
    bool well = true;
    if (!receive(s, head, sizeof head))
        return VI_EIO;
    if (disk_request_decode(&q, head, s->size)) {
        snprintf(why, cap, "the disk's stream has an invalid request");
        return VI_EPROTO;
    }
    if (q.command == DISK_WRITE ? !receive(s, s->data, q.length) : !send_replies(s))
        return VI_EIO;
    step(s);
    switch (q.command) {
    case DISK_DISCONNECT: return 0;
    case DISK_FLUSH: well = fdatasync(s->disk) == 0; break;
    case DISK_WRITE:
        well = write_at(s, &q) && go_behind(s, q.length);
        s->written += well ? q.length : 0;
        break;
    case DISK_READ: well = disk_read_all_at(s->disk, s->data, q.length, q.offset); break;
    }
    s->failed |= !well;
    step(s);
    return reply(s, &q, well) && (well || !s->watch) ? 1 : VI_EIO;
}

int nbd_serve(int fd, const char *path, struct nbd_watch *watch, uint64_t *written, char *why,
              size_t cap)
{
    struct server s = {.fd = fd,
                       .disk =
                           open(path, O_RDWR | O_CLOEXEC | (watch && watch->sync ? O_DSYNC : 0)),
                       .watch = watch,
                       .data = malloc(DISK_IO_MAX)};
    uint64_t sectors = 0;
    int err = s.disk < 0 || disk_sectors(path, &sectors) ? VI_ENOTFOUND : s.data ? 1 : VI_ENOMEM;
    s.size = sectors * 512;
    if (err != 1)
        snprintf(why, cap, "%s: can't receive the disk here", path);
    else
        snprintf(why, cap, "the disk's stream ended too early");
    while (err == 1)
        err = serve_one(&s, why, cap);
    s.failed |= s.disk >= 0 && fsync(s.disk);
    if (watch)
        watch->failed = s.failed;
    /* The kernel reports a write that failed after it was answered only once, in the next flush. So
     * an earlier failure still counts here. */
    if (s.failed && (!err || watch)) {
        snprintf(why, cap, "%s: some of the disk's blocks could not be written or read", path);
        err = VI_EIO;
    }
    if (s.disk >= 0) {
        (void)ioctl(s.disk, BLKFLSBUF,
                    0); /* for a block device: later readers must not get old data from its cache */
        close(s.disk);
    }
    free(s.data);
    *written = s.written;
    return err;
}

int disk_serve(int fd, const char *path, uint64_t *written, char *why, size_t cap)
{
    return nbd_serve(fd, path, NULL, written, why, cap);
}
