/* Writes the memory of a crashed guest to a file, for `coredump-destroy` and `coredump-restart`.
 *
 * libxl_domain_core_dump() returns only when the file is written, which can take minutes. So xl
 * does it, in a process of its own, and into the same folder as for its own guests. A dump is as
 * large as the guest's memory, so it is left out if the host's disk would be nearly full. */
#include <stdio.h>
#include <string.h>
#include <sys/statvfs.h>

#include "peer/base/log.h"
#include "xen/libxl/internal.h"

#define FOLDER "/var/lib/xen/dump"

/* Leaves a twentieth of the disk free. */
static bool has_room(struct backend_op *op)
{
    uint64_t need_kb = op->config.b_info.max_memkb, free_kb, spare_kb;
    struct statvfs v;

    if (statvfs(FOLDER, &v))
        return true; /* xl says what is wrong with the folder */
    free_kb = (uint64_t)v.f_bavail * v.f_frsize / 1024;
    spare_kb = (uint64_t)v.f_blocks * v.f_frsize / 1024 / 20;
    if (free_kb >= need_kb + spare_kb)
        return true;
    vi_log(VI_LOG_ERROR, "xen",
           "%s: its memory isn't written to " FOLDER
           ": that takes up to %llu MiB, and %llu are free",
           op->config.c_info.name, (unsigned long long)need_kb / 1024,
           (unsigned long long)free_kb / 1024);
    return false;
}

/* The guest is dealt with whether its memory was written or not. */
static void dumped(uv_process_t *child, int64_t status, int signal)
{
    struct backend_op *op = child->data;

    op->child_running = false;
    if (status || signal)
        vi_log(VI_LOG_ERROR, "xen",
               "%s: its memory can't be written to " FOLDER " (`xl dump-core`: status %d, signal "
               "%d)",
               op->config.c_info.name, (int)status, signal);
    backend_queue(op, op->step);
}

void backend_dump_then(struct backend_op *op, backend_step *then)
{
    const char *name = op->config.c_info.name;
    char domid[12], path[sizeof FOLDER + BACKEND_NAME_MAX];
    char xl[] = "xl", verb[] = "dump-core", *args[] = {xl, verb, domid, path, NULL};

    if (!has_room(op)) {
        backend_queue(op, then);
        return;
    }
    snprintf(domid, sizeof domid, "%u", op->domid);
    snprintf(path, sizeof path, FOLDER "/%s", name);
    op->step = then;
    if (!strchr(name, '/') && backend_spawn(op, args, dumped))
        return;
    vi_log(VI_LOG_ERROR, "xen", "%s: `xl` can't be started to write its memory", name);
    backend_queue(op, then);
}
