/* Finds out whether anything on this host uses a volume or file. See internal.h. */
#include <ctype.h>
#include <dirent.h>
#include <errno.h>
#include <fcntl.h>
#include <glob.h>
#include <limits.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/sysmacros.h>
#include <unistd.h>

#include "peer/base/file.h"
#include "xen/disks/internal.h"

#define LOOKS   4
#define LOOK_US 100000

/* The kernel's back end for a guest doesn't open a device exclusively, but sysfs lists it. */
static bool a_guest_has(const struct stat *st)
{
    unsigned major_is, minor_is;
    char text[32];
    glob_t g;
    bool has = false;
    if (!S_ISBLK(st->st_mode) ||
        glob("/sys/bus/xen-backend/devices/vbd-*/physical_device", 0, NULL, &g))
        return false;
    for (size_t i = 0; i < g.gl_pathc && !has; i++)
        has = file_read_line(g.gl_pathv[i], text, sizeof text) &&
              sscanf(text, "%x:%x", &major_is, &minor_is) == 2 &&
              makedev(major_is, minor_is) == st->st_rdev;
    globfree(&g);
    return has;
}

static bool a_loop_has(const struct stat *st)
{
    char text[PATH_MAX];
    struct stat back;
    glob_t g;
    bool has = false;
    if (glob("/sys/block/loop*/loop/backing_file", 0, NULL, &g))
        return false;
    for (size_t i = 0; i < g.gl_pathc && !has; i++)
        has = file_read_line(g.gl_pathv[i], text, sizeof text) && stat(text, &back) == 0 &&
              disk_is_same(st, &back);
    globfree(&g);
    return has;
}

/* Finds QEMU's back ends and any other program. */
static bool a_process_has(const struct stat *st, bool ours_too)
{
    char path[64];
    struct dirent *e;
    bool has = false;
    DIR *d = opendir("/proc");
    while (d && !has && (e = readdir(d))) {
        if (!isdigit((unsigned char)e->d_name[0]) || strlen(e->d_name) > 16 ||
            (!ours_too && atoi(e->d_name) == getpid()))
            continue;
        snprintf(path, sizeof path, "/proc/%.16s/fd", e->d_name);
        has = disk_is_in_folder(path, st);
    }
    if (d)
        closedir(d);
    return has;
}

bool disk_is_claimed(const char *device)
{
    int fd = open(device, O_RDONLY | O_CLOEXEC | O_EXCL);

    if (fd >= 0)
        close(fd);
    return fd < 0 && errno == EBUSY;
}

static const char *use_of(const char *path, bool ours_too)
{
    struct stat st;

    if (stat(path, &st))
        return NULL;
    if (S_ISBLK(st.st_mode) && disk_is_claimed(path))
        return "it is in use: mounted, swapped to, or part of another device";
    if (a_guest_has(&st) || a_loop_has(&st) || a_process_has(&st, ours_too))
        return "it is in use: a guest, a loop device or a program has it open; stop that first";
    return NULL;
}

/* Waits a moment, because udev opens devices for a short time. */
const char *disk_in_use(const char *path, bool ours_too)
{
    const char *use = use_of(path, ours_too);

    for (int i = 1; use && i < LOOKS; i++) {
        usleep(LOOK_US);
        use = use_of(path, ours_too);
    }
    return use;
}
