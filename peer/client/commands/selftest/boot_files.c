/* See boot_files.h. */
#include "peer/client/commands/selftest/boot_files.h"

#include <errno.h>
#include <fcntl.h>
#include <limits.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include "peer/base/array.h"
#include "peer/base/fail.h"
#include "peer/base/file.h"
#include "peer/client/commands/backup/tar.h"

#define CHUNK         65536
#define MODULE_MOST   (16 << 20)
#define GZIP_TRAILER  4 /* Xen reads the size of a gzipped kernel from the file's end */
#define CONSOLE_MAJOR 5U
#define CONSOLE_MINOR 1U

static const struct driver {
    const char *path; /* below the modules' directory */
    bool optional;    /* most kernels have it built in, and some don't list that */
} drivers[] = {{"kernel/drivers/xen/xenbus/xenbus_probe_frontend.ko", true},
               {"kernel/drivers/block/xen-blkfront.ko", false},
               {"kernel/drivers/net/xen-netfront.ko", false}};

/* ---- the kernel ---- */

static bool copy_kernel(FILE *out, const char *path, char end[GZIP_TRAILER])
{
    char chunk[CHUNK];
    FILE *in = fopen(path, "re");
    if (!in)
        return false;

    for (size_t n; (n = fread(chunk, 1, sizeof chunk, in));)
        fwrite(chunk, 1, n, out);
    bool whole =
        !ferror(in) && !fseek(in, -GZIP_TRAILER, SEEK_END) && fread(end, GZIP_TRAILER, 1, in);
    fclose(in);
    return whole;
}

int selftest_write_kernel(FILE *out, const char *path, const struct workload_plan *plan, char *why,
                          size_t cap)
{
    char end[GZIP_TRAILER] = {0};

    if (path && !copy_kernel(out, path, end))
        return vi_fail(VI_EIO, why, cap,
                       "%s: %s: name the file of the running kernel with `--kernel`", path,
                       strerror(errno));
    fwrite(plan, sizeof *plan, 1, out);
    fwrite(end, sizeof end, 1, out);
    return 0;
}

/* ---- the ramdisk: a cpio archive in the format `newc` ---- */

static void put_padded(FILE *out, const void *bytes, size_t len)
{
    fwrite(bytes, 1, len, out);
    fwrite("\0\0\0", 1, (size_t)-ftell(out) % 4, out);
}

/* The only device is the console. */
static void put_member(FILE *out, const char *name, unsigned mode, const void *bytes, size_t len)
{
    const size_t inode = (size_t)ftell(out), root = 0, links = 1, none = 0;
    const size_t header[] = {inode, mode, root, root,          links,         none,
                             len,   none, none, CONSOLE_MAJOR, CONSOLE_MINOR, strlen(name) + 1,
                             none};

    fputs("070701", out);
    for (unsigned i = 0; i < ARRAY_SIZE(header); i++)
        fprintf(out, "%08zx", header[i]);
    put_padded(out, name, strlen(name) + 1);
    put_padded(out, bytes, len);
}

static int open_module(const char *modules, const struct driver *d)
{
    static const char *const endings[] = {"", ".xz", ".zst", ".gz"};
    int fd = -1;

    for (unsigned i = 0; fd < 0 && i < ARRAY_SIZE(endings); i++) {
        fd = open(PATH_OF("%s/%s%s", modules, d->path, endings[i]), O_RDONLY | O_CLOEXEC);
    }
    return fd;
}

static bool is_built_in(const char *modules, const struct driver *d)
{
    return file_has(PATH_OF("%s/modules.builtin", modules), d->path);
}

/* Not every kernel can decompress its own modules. Returns the size, or 0. */
static size_t decompress(int fd, uint8_t out[MODULE_MOST])
{
    struct archive *a = tar.read_new();
    struct archive_entry *entry;
    la_ssize_t n = 0;
    if (!a)
        return 0;

    (void)tar.read_support_format_raw(a);
    (void)tar.read_support_filter_xz(a);
    (void)tar.read_support_filter_zstd(a);
    (void)tar.read_support_filter_gzip(a);
    if (!tar.read_open_fd(a, fd, CHUNK) && !tar.read_next_header(a, &entry))
        n = tar.read_data(a, out, MODULE_MOST);
    tar.read_free(a);
    return n > 0 && n < MODULE_MOST ? (size_t)n : 0;
}

static bool put_module(FILE *out, int fd, unsigned number)
{
    uint8_t *bytes = malloc(MODULE_MOST);
    size_t len = bytes ? decompress(fd, bytes) : 0;
    char name[32];

    snprintf(name, sizeof name, WORKLOAD_MODULE, number);
    if (len)
        put_member(out, name, S_IFREG | 0400, bytes, len);
    free(bytes);
    return len > 0;
}

static int put_drivers(FILE *out, const char *modules, char *why, size_t cap)
{
    unsigned n = 0;

    for (const struct driver *d = drivers; d < drivers + ARRAY_SIZE(drivers); d++) {
        int fd = open_module(modules, d);
        if (fd < 0 && (d->optional || is_built_in(modules, d)))
            continue;

        bool whole = fd >= 0 && put_module(out, fd, n++);
        file_close(fd);
        if (!whole)
            return vi_fail(VI_EIO, why, cap,
                           "%s/%s is %s: install the running kernel's package again, or boot the "
                           "kernel that is installed",
                           modules, d->path, fd < 0 ? "missing" : "damaged");
    }
    return 0;
}

int selftest_write_ramdisk(FILE *out, const char *modules, const struct workload_plan *plan,
                           char *why, size_t cap)
{
    put_member(out, "dev", S_IFDIR | 0755, "", 0);
    put_member(out, "dev/console", S_IFCHR | 0600, "", 0);
    put_member(out, "init", S_IFREG | 0700, selftest_program, selftest_program_size);
    put_member(out, "sbin", S_IFDIR | 0755, "", 0);
    put_member(out, WORKLOAD_POWEROFF, S_IFLNK | 0777, "/init", strlen("/init"));
    put_member(out, WORKLOAD_PLAN, S_IFREG | 0400, plan, sizeof *plan);

    int err = modules ? put_drivers(out, modules, why, cap) : 0;
    put_member(out, "TRAILER!!!", 0, "", 0);
    return err;
}
