/* Finds out whether anything on this host uses a volume or file. See internal.h. */
#include <ctype.h>
#include <errno.h>
#include <fcntl.h>
#include <limits.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/sysmacros.h>
#include <unistd.h>

#include "peer/base/file.h"
#include "peer/base/system/folder.h"
#include "xen/disks/internal.h"

#define LOOKS   4
#define LOOK_US 100000

/* The kernel's back end for a guest doesn't open a device exclusively, but sysfs lists it. */
static bool a_guest_has(const struct stat *st)
{
    unsigned major_is, minor_is;
    char text[32];
    if (!S_ISBLK(st->st_mode))
        return false;

    EACH_MATCH (m, "/sys/bus/xen-backend/devices/vbd-*/physical_device")
        if (file_read_line(m.path, text, sizeof text) &&
            sscanf(text, "%x:%x", &major_is, &minor_is) == 2 &&
            makedev(major_is, minor_is) == st->st_rdev)
            return true;
    return false;
}

static bool is_read_only(const char *backing_file)
{
    return file_has(PATH_OF("%.*s/ro", (int)(strlen(backing_file) - strlen("/loop/backing_file")),
                            backing_file),
                    "1");
}

static bool a_loop_has(const struct stat *st, enum disk_whose whose)
{
    char text[PATH_MAX];
    struct stat back;

    EACH_MATCH (m, "/sys/block/loop*/loop/backing_file")
        if (file_read_line(m.path, text, sizeof text) && stat(text, &back) == 0 &&
            disk_is_same(st, &back) && !(whose == USE_BY_WRITERS && is_read_only(m.path)))
            return true;
    return false;
}

bool disk_has_writable_loop(const char *path)
{
    struct stat st;
    return !stat(path, &st) && a_loop_has(&st, USE_BY_WRITERS);
}

/* Finds QEMU's back ends and any other program. */
static bool a_process_has(const struct stat *st, enum disk_whose whose)
{
    EACH_NAME (p, "/proc") {
        bool counts = isdigit((unsigned char)p.name[0]) &&
                      (whose == USE_BY_ANYBODY || atoi(p.name) != getpid());

        if (counts &&
            disk_is_in_folder(PATH_OF("/proc/%s/fd", p.name), st, whose == USE_BY_WRITERS))
            return true;
    }
    return false;
}

bool disk_has_other_writer(const char *path)
{
    struct stat st;

    return !stat(path, &st) &&
           (a_loop_has(&st, USE_BY_WRITERS) || a_process_has(&st, USE_BY_WRITERS));
}

bool disk_is_claimed(const char *device)
{
    int fd = open(device, O_RDONLY | O_CLOEXEC | O_EXCL);

    file_close(fd);
    return fd < 0 && errno == EBUSY;
}

static const char *use_of(const char *path, enum disk_whose whose)
{
    struct stat st;

    if (stat(path, &st))
        return NULL;
    if (S_ISBLK(st.st_mode) && disk_is_claimed(path))
        return "it is in use: mounted, swapped to, or part of another device";
    if (a_guest_has(&st) || a_loop_has(&st, whose) || a_process_has(&st, whose))
        return "it is in use: a guest, a loop device or a program has it open; stop that first";
    return NULL;
}

/* Waits a moment, because udev opens devices for a short time. */
const char *disk_in_use(const char *path, enum disk_whose whose)
{
    const char *use = use_of(path, whose);

    for (int i = 1; use && i < LOOKS; i++) {
        usleep(LOOK_US);
        use = use_of(path, whose);
    }
    return use;
}
