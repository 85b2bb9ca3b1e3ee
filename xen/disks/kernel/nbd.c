/* The kernel's nbd client, over any connected stream socket: the second leg of a mirror. */
#include <errno.h>
#include <fcntl.h>
#include <limits.h>
#include <linux/fs.h>
#include <linux/nbd.h>
#include <poll.h>
#include <pthread.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/ioctl.h>
#include <sys/prctl.h>
#include <sys/socket.h>
#include <unistd.h>

#include "peer/base/fail.h"
#include "peer/base/file.h"
#include "xen/disks/internal.h"

/* Migrations use the devices that the kernel's module has by default, and standby copies those
 * after them. A broken mirror keeps its device as long as it holds. */
#define DEVICES      16
#define MORE_DEVICES 256
#define COMES_UP_MS  20000

struct nbd {
    int fd;           /* the nbd device */
    int socket;       /* borrowed */
    uint64_t sectors; /* of the disk */
    bool stopped, skips_flushes;
    char path[DISK_PATH];
    pthread_t thread;
};

static void *run(void *arg)
{
    struct nbd *n = arg;
    (void)prctl(PR_SET_NAME, "violin-nbd"); /* deploy/violin.rules knows the device by that */
    (void)ioctl(n->fd, NBD_DO_IT);          /* returns when the socket or nbd_close() ends it */
    /* Requests that have no answer yet would wait for their timeout otherwise. */
    (void)ioctl(n->fd, NBD_CLEAR_SOCK);
    return NULL;
}

static bool in_use(int number)
{
    return access(PATH_OF("/sys/block/nbd%d/pid", number), F_OK) == 0;
}

/* Linux's Documentation/ABI/stable/sysfs-block has the settings. */
static bool set_queue(const char *device, const char *setting, const char *text)
{
    return file_write_text(
        PATH_OF("/sys/block/%.16s/queue/%.16s", device + strlen("/dev/"), setting), text);
}

/* Newer kernels keep this for the device's next user, and an agent may have died meanwhile. */
static bool set_write_cache(const char *device, bool has)
{
    return set_queue(device, "write_cache", has ? "write back" : "write through");
}

/* Takes a free device and gives it our socket. */
static int take_device(struct nbd *n, int socket, uint64_t sectors, enum nbd_use use)
{
    /* A copy's device leads to the relay, which answers in any case, and wants to see FUA. */
    bool standby = use != NBD_FOR_MIGRATION, relayed = use < NBD_FOR_HOLD;
    unsigned long timeout = relayed ? 0 : DISK_PATIENCE_S(true),
                  flags =
                      NBD_FLAG_HAS_FLAGS | NBD_FLAG_SEND_FLUSH | (relayed ? NBD_FLAG_SEND_FUA : 0);

    for (int i = standby ? DEVICES : 0; i < DEVICES + (standby ? MORE_DEVICES : 0); i++) {
        if (in_use(i))
            continue;
        snprintf(n->path, sizeof n->path, "/dev/nbd%d", i);
        if (access(n->path, F_OK))
            nbd_add((unsigned)i);
        n->fd = open(n->path, O_RDWR | O_DIRECT | O_CLOEXEC);
        if (n->fd < 0)
            continue;
        (void)set_write_cache(n->path, true);
        /* With a scheduler, each write would pass one more thread of the kernel. */
        (void)set_queue(n->path, "scheduler", "none");
        if (!ioctl(n->fd, NBD_SET_BLKSIZE, 512UL) &&
            !ioctl(n->fd, NBD_SET_SIZE_BLOCKS, (unsigned long)sectors) &&
            !ioctl(n->fd, NBD_SET_TIMEOUT, timeout) && !ioctl(n->fd, NBD_SET_FLAGS, flags) &&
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

static int connect_device(struct nbd **out, int fd, uint64_t sectors, enum nbd_use use, char *why,
                          size_t cap)
{
    struct nbd *n = calloc(1, sizeof *n);
    int err = n ? 0 : VI_ENOMEM;
    if (n) {
        n->fd = -1;
        n->socket = fd;
        n->sectors = sectors;
        sectors += use == NBD_FOR_HOLD_WITH_SWITCH ? DISK_BLOCK / DISK_SECTOR : 0;
        err = take_device(n, fd, sectors, use);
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

/* The kernel must never wait for room in the socket. It holds a lock meanwhile, without which a
 * killed agent can't end (sock_shutdown() in Linux's nbd.c). The 128 requests that a device may
 * have under way bound the memory. */
static bool never_fills(int socket)
{
    const int unbounded = INT_MAX / 2;
    return !setsockopt(socket, SOL_SOCKET, SO_SNDBUFFORCE, &unbounded, sizeof unbounded);
}

/* A device looks free until it has come up. A second thread would change its size meanwhile. */
static pthread_mutex_t choosing = PTHREAD_MUTEX_INITIALIZER;

int nbd_open(struct nbd **out, int fd, uint64_t sectors, enum nbd_use use, char *why, size_t cap)
{
    if (!never_fills(fd))
        return vi_fail(VI_EIO, why, cap,
                       "nbd's socket can't be enlarged, which needs CAP_NET_ADMIN: %s",
                       strerror(errno));

    pthread_mutex_lock(&choosing);
    int err = connect_device(out, fd, sectors, use, why, cap);
    pthread_mutex_unlock(&choosing);
    return err;
}

int nbd_lend(int (*use)(void *arg, const char *device), void *arg, char device[DISK_PATH])
{
    int err = VI_EFULL;

    pthread_mutex_lock(&choosing);
    for (int i = DEVICES; i < DEVICES + MORE_DEVICES && err == VI_EFULL; i++) {
        snprintf(device, DISK_PATH, "/dev/nbd%d", i);
        if (access(device, F_OK))
            nbd_add((unsigned)i);
        if (in_use(i) || access(device, F_OK))
            continue;
        (void)set_write_cache(device, true);
        err = use(arg, device);
    }
    pthread_mutex_unlock(&choosing);
    return err;
}

int nbd_ping(struct nbd *n)
{
    _Alignas(512) uint8_t sector[512];
    return file_read_all_at(n->fd, sector, sizeof sector, 0) ? 0 : VI_EIO;
}

/* The switch reads as zeros. */
int nbd_sync_writes(struct nbd *n, bool each)
{
    _Alignas(512) uint8_t sector[512] = {each};
    uint64_t at = n->sectors * DISK_SECTOR;

    if (!file_write_all_at(n->fd, sector, sizeof sector, at) ||
        !file_read_all_at(n->fd, sector, sizeof sector, at))
        return VI_EIO;
    return sector[0] ? VI_EUNSUPPORTED : 0;
}

bool nbd_pass(struct nbd *n, bool writes, uint8_t *data, size_t len, uint64_t at)
{
    return writes ? file_write_all_at(n->fd, data, len, at)
                  : file_read_all_at(n->fd, data, len, at);
}

bool nbd_pass_behind(struct nbd *n, bool writes, uint64_t behind, uint8_t data[DISK_SECTOR])
{
    _Alignas(512) uint8_t sector[DISK_SECTOR];
    uint64_t at = n->sectors * DISK_SECTOR + behind;

    memcpy(sector, data, sizeof sector);
    bool well = nbd_pass(n, writes, sector, sizeof sector, at);
    memcpy(data, sector, sizeof sector);
    return well;
}

bool nbd_send_flushes(struct nbd *n, bool send)
{
    if (n->skips_flushes == send && set_write_cache(n->path, send))
        n->skips_flushes = !send;
    return n->skips_flushes != send;
}

const char *nbd_path(const struct nbd *n)
{
    return n->path;
}

int nbd_flush(struct nbd *n, char *why, size_t cap)
{
    if (fsync(n->fd))
        return vi_fail(VI_EIO, why, cap, "the other host can't write to its disk: %s",
                       strerror(errno));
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
    if (!n)
        return;
    nbd_stop(n);
    (void)nbd_send_flushes(n, true);
    close(n->fd);
    free(n);
}
