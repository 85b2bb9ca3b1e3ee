/* A qcow2 file, or a volume that writes through, as a block device, served by qemu-nbd. That
 * process outlives the agent, as the guest does. See internal.h. */
#include <fcntl.h>
#include <signal.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

#include "peer/base/err.h"
#include "peer/base/file.h"
#include "peer/base/system/folder.h"
#include "xen/disks/internal.h"
#include "xen/disks/kernel/tool.h"

#define LOOK_US     5000
#define LOOKS_MOST  4000
#define DESCRIPTION "--description=violin-nbd"

pid_t qcow2_server(const char *device)
{
    return (pid_t)file_read_number(PATH_OF("/sys/block/%.16s/pid", device + strlen("/dev/")));
}

bool qcow2_lies_on(const char *device, const char *file)
{
    struct stat st;

    return stat(file, &st) == 0 &&
           disk_is_in_folder(PATH_OF("/proc/%d/fd", qcow2_server(device)), &st, false);
}

struct opening {
    const char *file;
    bool through;
    char *why;
    size_t cap;
};

/* deploy/violin.rules knows the device by its description. Zeros take no room. */
static int serve(void *arg, const char *device)
{
    const struct opening *o = arg;
    uint64_t sectors = 0;
    int err = tool_run(o->through ? TOOL_WORDS("qemu-nbd", "--format=raw", DESCRIPTION,
                                               "--cache=directsync", "--connect", device, o->file)
                                  : TOOL_WORDS("qemu-nbd", "--format=qcow2", DESCRIPTION,
                                               "--discard=unmap", "--detect-zeroes=unmap",
                                               "--connect", device, o->file),
                       NULL, 0, o->why, o->cap);

    for (int i = 0; !err && i < LOOKS_MOST; i++) {
        if (qcow2_server(device) && !disk_sectors(device, &sectors) && sectors)
            return 0;
        usleep(LOOK_US);
    }
    if (!err)
        snprintf(o->why, o->cap, "%s didn't come up for %s", device, o->file);
    return err ? err : VI_EIO;
}

int qcow2_open(const char *file, char device[DISK_PATH], char *why, size_t cap)
{
    snprintf(why, cap, "no nbd device is free; load the module nbd");
    return nbd_lend(serve, &(struct opening){file, false, why, cap}, device);
}

int through_open(const char *volume, char device[DISK_PATH], char *why, size_t cap)
{
    snprintf(why, cap, "no nbd device is free; load the module nbd");
    return nbd_lend(serve, &(struct opening){volume, true, why, cap}, device);
}

/* QEMU locks some bytes of a file that it has open. */
static bool is_locked(const char *file)
{
    struct flock lock = {.l_type = F_WRLCK};
    int fd = open(file, O_RDONLY | O_CLOEXEC);
    bool is = fd >= 0 && !fcntl(fd, F_OFD_GETLK, &lock) && lock.l_type != F_UNLCK;

    file_close(fd);
    return is;
}

int qcow2_flush(const char *device)
{
    int fd = open(device, O_RDONLY | O_CLOEXEC);
    bool well = fd >= 0 && !fsync(fd);

    file_close(fd);
    return well ? 0 : VI_EIO;
}

/* Is it a server of Violin's that no disk's device lies on? */
static bool is_abandoned(const char *device, pid_t server)
{
    char words[256] = "";

    (void)file_read_text(PATH_OF("/proc/%d/cmdline", server), words, sizeof words);
    return memmem(words, sizeof words, DESCRIPTION, sizeof DESCRIPTION) && !disk_is_claimed(device);
}

/* At a proper end it would write what it has cached. But `xl create` may have given the file to
 * another QEMU by now, which takes no lock. So the caller decides about a flush. */
int qcow2_close(const char *device, const char *file)
{
    pid_t server = qcow2_server(device);
    bool has_file = qcow2_lies_on(device, file);

    if (!server || !(has_file || is_abandoned(device, server)))
        return 0;
    kill(server, SIGKILL);
    for (int i = 0; i < LOOKS_MOST; i++) {
        if (qcow2_server(device) != server && !(has_file && is_locked(file)))
            return 0;
        usleep(LOOK_US);
    }
    return VI_EIO;
}

void through_close_abandoned(const char *volume)
{
    EACH_MATCH (m, "/sys/block/nbd*/pid") {
        const char *device = PATH_OF("/dev/nbd%d", atoi(m.path + strlen("/sys/block/nbd")));

        if (qcow2_lies_on(device, volume) && is_abandoned(device, qcow2_server(device)))
            (void)qcow2_close(device, volume);
    }
}
