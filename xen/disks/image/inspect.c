/* See inspect.h. The offsets are those of QEMU's docs/interop/qcow2.txt, of UEFI's chapter 5 for
 * both partition tables, of ECMA-119 for discs, and of Linux for its kernel and file systems. */
#include "xen/disks/image/inspect.h"

#include <fcntl.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

#include "peer/base/array.h"
#include "peer/base/bytes.h"
#include "peer/base/file.h"
#include "xen/disks/image/cloud_image.h"
#include "xen/disks/image/compressed.h"
#include "xen/disks/store/home.h"
#include "xen/disks/internal.h"

#define SECTOR       512
#define ISO_AT       32768
#define ISO_PADDING  (150 * 2048) /* which a copy of a real disc may lack */
#define HEAD         (ISO_AT + 2048)
#define TABLES_MOST  (32 << 20) /* bytes of qcow2's tables that are read: enough for 256 GiB */
#define RAMDISK_MOST (512 << 20)

#define QCOW2_OFFSET     UINT64_C(0x00fffffffffffe00)
#define QCOW2_COMPRESSED (UINT64_C(1) << 62)
#define QCOW2_ZEROS      1
enum { QCOW2_CORRUPT = 2, QCOW2_SUBCLUSTERS = 16 };

/* A file, or the disk that is in it. */
struct contents {
    uint8_t head[HEAD + 1]; /* ends with a NUL */
    uint64_t size;
    uint64_t needs, usual; /* the size that it must have, and that it should have */
    bool partitions, efi_partition, file_system, disc, kernel;
    uint64_t largest_at, largest; /* of its partitions, in sectors */
};

static bool has(const struct contents *c, size_t at, const char *magic)
{
    return !memcmp(c->head + at, magic, strlen(magic));
}

static void raise_to(uint64_t *size, uint64_t least)
{
    if (*size < least)
        *size = least;
}

/* ---- raw ---- */

static void note_partition(struct contents *c, uint64_t first, uint64_t end)
{
    raise_to(&c->needs, end * SECTOR);
    if (end > first && end - first > c->largest) {
        c->largest_at = first;
        c->largest = end - first;
    }
}

static void measure_gpt(struct contents *c)
{
    const uint8_t *header = c->head + SECTOR;
    uint64_t at = get_le(header + 72, 4) * SECTOR, step = get_le(header + 84, 4);

    c->partitions = true;
    c->usual = (get_le(header + 32, 6) + 1) * SECTOR; /* the table's second copy */
    for (uint64_t n = get_le(header + 80, 4); n && step >= 128 && at + step <= HEAD;
         n--, at += step) {
        if (get_le(c->head + at, 8))
            note_partition(c, get_le(c->head + at + 32, 6), get_le(c->head + at + 40, 6) + 1);
        c->efi_partition |= has(c, at, "\x28\x73\x2a\xc1\x1f\xf8\xd2\x11");
    }
}

static void measure_mbr(struct contents *c)
{
    const uint8_t *first = c->head + 446, *end = c->head + 510;

    c->file_system = has(c, 54, "FAT") || has(c, 82, "FAT32") || has(c, 3, "NTFS");
    for (const uint8_t *p = first; p < end; p += 16)
        if (c->file_system || p[0] & 0x7f)
            return; /* this is boot code */

    for (const uint8_t *p = first; p < end; p += 16) {
        if (!p[4] || p[4] == 0xee) /* unused, or it stands for a GPT */
            continue;
        c->partitions = true;
        c->efi_partition |= p[4] == 0xef;
        note_partition(c, get_le(p + 8, 4), get_le(p + 8, 4) + get_le(p + 12, 4));
    }
}

/* 0: it is none of ext2 to ext4, XFS and SquashFS. */
static uint64_t file_system_size(const struct contents *c)
{
    const uint8_t *ext = c->head + 1024;

    if (has(c, 1024 + 56, "\x53\xef") && get_le(ext + 24, 4) <= 6)
        return get_le(ext + 4, 4) << (10 + ext[24]);
    if (has(c, 0, "XFSB"))
        return get_be(c->head + 4, 4) * get_be(c->head + 8, 8);
    return has(c, 0, "hsqs") && get_le(c->head + 28, 2) == 4 ? get_le(c->head + 40, 8) : 0;
}

/* The table of sections comes last. */
static void measure_elf(struct contents *c)
{
    bool wide = c->head[4] == 2;
    const uint8_t *sizes = c->head + (wide ? 58 : 46);

    if (get_le(sizes, 2) == (wide ? 64 : 40))
        c->needs = get_le(c->head + (wide ? 40 : 32), 4) + get_le(sizes, 2) * get_le(sizes + 2, 2);
}

static void measure_raw(struct contents *c)
{
    const uint8_t *blocks = c->head + ISO_AT + 80; /* in both byte orders */

    c->disc = has(c, ISO_AT + 1, "CD001") || has(c, ISO_AT + 1, "BEA01");
    c->kernel = has(c, 510, "\x55\xaa") && has(c, 514, "HdrS");
    if (c->kernel) {
        c->needs = (c->head[497] + UINT64_C(1)) * SECTOR + get_le(c->head + 500, 4) * 16 - 15;
    } else if (has(c, ISO_AT, "\1CD001") && get_le(blocks, 4) == get_be(blocks + 4, 4)) {
        c->usual = get_le(blocks, 4) * 2048;
        c->needs = c->usual > ISO_PADDING ? c->usual - ISO_PADDING : 0;
    } else if (has(c, 0, "\177ELF") && has(c, 5, "\1\1")) {
        measure_elf(c);
    } else if (has(c, SECTOR, "EFI PART")) {
        measure_gpt(c);
    } else if (has(c, 510, "\x55\xaa")) {
        measure_mbr(c);
    }
    if (!c->needs && !c->usual) {
        c->needs = file_system_size(c);
        c->file_system |= c->needs > 0;
    }
}

/* ---- qcow2 ---- */

struct qcow2 {
    int fd;
    struct contents *file;
    unsigned bits, entry_bytes; /* of a cluster's size; in a table of the second level */
    uint64_t disk_bytes, read;
    uint64_t wanted, first; /* the number of the first cluster that is read, and its entry */
};

static void measure_cluster(struct qcow2 *q, uint64_t entry, uint64_t number)
{
    uint64_t at = entry & QCOW2_OFFSET, size = UINT64_C(1) << q->bits;

    if (number == q->wanted)
        q->first = entry;
    if (entry & QCOW2_COMPRESSED) {
        unsigned split = 70 - q->bits;
        uint64_t further_sectors = (entry & (QCOW2_COMPRESSED - 1)) >> split;
        at = entry & ((UINT64_C(1) << split) - 1);
        raise_to(&q->file->needs, (at / SECTOR + further_sectors) * SECTOR + 1);
    } else if (at && !(entry & QCOW2_ZEROS)) {
        raise_to(&q->file->needs, at + 1);
        if (q->entry_bytes == 8 && number < q->disk_bytes / size)
            raise_to(&q->file->usual, at + size);
    }
}

/* A table of n entries. Those of the top level name tables, and the others clusters. */
static void measure_table(struct qcow2 *q, uint64_t at, uint64_t n, bool top,
                          uint64_t first_cluster)
{
    uint64_t step = top ? 8 : q->entry_bytes, clusters = (UINT64_C(1) << q->bits) / q->entry_bytes;
    uint8_t block[4096];

    raise_to(&q->file->needs, at + n * step);
    for (uint64_t i = 0; i < n; i++) {
        size_t in_block = i * step % sizeof block, left = (n - i) * step;
        if (in_block == 0 &&
            ((q->read += sizeof block) > TABLES_MOST ||
             !file_read_all_at(q->fd, block, left < sizeof block ? left : sizeof block,
                               at + i * step)))
            return;

        uint64_t entry = get_be(block + in_block, 8);
        if (!top)
            measure_cluster(q, entry, first_cluster + i);
        else if (entry & QCOW2_OFFSET)
            measure_table(q, entry & QCOW2_OFFSET, clusters, false, i * clusters);
    }
}

static unsigned qcow2_features(const struct contents *c)
{
    return c->head[7] == 3 ? c->head[79] : 0;
}

/* Reads its disk from the byte `from` on. False: that isn't possible. What else is damaged,
 * qemu-img says. */
static bool measure_qcow2(int fd, struct contents *file, uint64_t from, struct contents *disk)
{
    const uint8_t *h = file->head;
    struct cloud_image image;
    struct qcow2 q = {fd, file, (unsigned)get_be(h + 20, 4),
                      qcow2_features(file) & QCOW2_SUBCLUSTERS ? 16 : 8, .read = 0};

    file->needs = SECTOR;
    if (cloud_image_judge(h, file->size, &image) || q.bits < 9 || q.bits > 21)
        return false;
    q.wanted = from >> q.bits;
    disk->size = q.disk_bytes = image.bytes;
    raise_to(&file->needs, get_be(h + 48, 8) + 1); /* its reference counts */
    measure_table(&q, get_be(h + 40, 8) & QCOW2_OFFSET, get_be(h + 36, 4), true, 0);

    if (1U << q.bits < HEAD || q.wanted << q.bits != from)
        return false;
    if (q.first & QCOW2_COMPRESSED)
        return compressed_cluster(fd, q.first & ((UINT64_C(1) << (70 - q.bits)) - 1), disk->head,
                                  HEAD);
    return !(q.first & QCOW2_OFFSET) || q.first & QCOW2_ZEROS ||
           file_read_all_at(fd, disk->head, HEAD, q.first & QCOW2_OFFSET);
}

/* ---- the verdict ---- */

static bool is_text(const struct contents *c)
{
    for (size_t i = 0; i < HEAD && i < c->size; i++)
        if (c->head[i] < '\t')
            return false;
    return true;
}

static bool is_message(const struct contents *c)
{
    return c->size % SECTOR && is_text(c) && strpbrk((const char *)c->head, "\n{:");
}

static void judge_download(const struct contents *c, const char *name, struct objections *f)
{
    static const char *const pages[] = {"<html", "<!doctype html", "<Error>",
                                        "git-lfs.github.com/spec"};
    bool certain = c->size < c->needs;

    if (certain || c->size < c->usual)
        objections_add(f, certain,
                       "the image %s %s cut short: it has %llu bytes, and its tables say at least "
                       "%llu; download it again",
                       name, certain ? "is" : "may be", (unsigned long long)c->size,
                       (unsigned long long)(c->needs > c->usual ? c->needs : c->usual));
    for (size_t i = 0; i < ARRAY_SIZE(pages) && is_text(c); i++)
        if (strcasestr((const char *)c->head, pages[i]))
            objections_refuse(f, "%s is a web page, not an image: download the file itself", name);
}

/* NULL: it may be a raw disk. */
static const char *other_than_disk(const struct contents *c)
{
    if (c->kernel || has(c, 0, "\177ELF"))
        return "a kernel or a program";
    if (cloud_image_is_packed(c->head) || has(c, 257, "ustar") || has(c, 0, "070701"))
        return "an archive or a compressed file: unpack it, and add what was in it";
    if (home_format_of(c->head))
        return "in another format: convert it with `qemu-img convert -O raw`";
    if (has(c, 0, "d8:announce"))
        return "a torrent: download the file itself";
    return is_message(c) ? "a text" : NULL;
}

static const char *boot_doubt(const struct contents *c, enum image_use use)
{
    bool boot_sector = has(c, 510, "\x55\xaa") && get_le(c->head, 8);

    if (use == IMAGE_FOR_CDROM)
        return c->disc ? NULL : "is no ISO file";
    if (c->disc)
        return "is a disc, which belongs into `cdrom`";
    if (!c->partitions && !c->file_system && !boot_sector)
        return "has no partition table and no boot sector";
    if (use == IMAGE_FOR_UEFI && !c->efi_partition)
        return "has no EFI system partition, which the `firmware` uefi needs";
    if (use == IMAGE_FOR_BIOS && !boot_sector)
        return c->efi_partition ? "needs the `firmware` uefi" : "has no boot sector";
    return NULL;
}

static void judge_raw(struct contents *c, const char *name, enum image_use use,
                      struct objections *f)
{
    measure_raw(c);
    judge_download(c, name, f);

    if (use == IMAGE_FOR_KERNEL && (c->disc || c->partitions || home_format_of(c->head)))
        objections_warn(
            f, "the image %s is a disk, and no kernel or ramdisk: use `cloud` or `cdrom`", name);
    else if (use == IMAGE_FOR_KERNEL && is_message(c))
        objections_warn(f, "the image %s is a text, and no kernel or ramdisk", name);
    else if (use >= IMAGE_FOR_DATA && other_than_disk(c))
        objections_add(f, use != IMAGE_FOR_DATA, "the image %s is no raw disk, but %s", name,
                       other_than_disk(c));
    else if (use >= IMAGE_FOR_CDROM && boot_doubt(c, use))
        objections_warn(f, "the guests may not boot: the image %s %s", name, boot_doubt(c, use));
}

static void inspect(int fd, uint64_t size, const char *name, enum image_use use,
                    struct objections *f)
{
    struct contents file = {.size = size}, disk = {.size = 0};

    (void)file_read(fd, file.head, HEAD);
    if (use == IMAGE_FOR_ANYTHING && size <= RAMDISK_MOST && compressed_is_cut(fd))
        objections_refuse(
            f, "the image %s is cut short: it ends amid its compressed data; download it again",
            name);
    if (!has(&file, 0, "QFI\xfb") || (use != IMAGE_FOR_ANYTHING && use < IMAGE_FOR_GRUB)) {
        judge_raw(&file, name, use, f);
        return;
    }

    bool known = measure_qcow2(fd, &file, 0, &disk);
    judge_download(&file, name, f);
    if (qcow2_features(&file) & QCOW2_CORRUPT)
        objections_warn(f, "QEMU has marked the image %s as corrupt: use `qemu-img check`", name);
    if (known)
        judge_raw(&disk, name, use, f);
}

void image_inspect(const char *path, const char *name, enum image_use use, struct objections *f)
{
    int fd = open(path, O_RDONLY | O_CLOEXEC | O_NONBLOCK);
    struct stat st;

    if (fd < 0)
        return;
    if (!fstat(fd, &st) && S_ISREG(st.st_mode))
        inspect(fd, (uint64_t)st.st_size, name, use, f);
    close(fd);
}

static bool read_disk(int fd, uint64_t from, struct contents *disk)
{
    struct contents file = {.size = (uint64_t)lseek(fd, 0, SEEK_END)};

    *disk = (struct contents){.size = 0};
    if (!file_read_all_at(fd, file.head, HEAD, 0))
        return false;
    return has(&file, 0, "QFI\xfb") ? measure_qcow2(fd, &file, from, disk)
                                    : file_read_all_at(fd, disk->head, HEAD, from);
}

static bool needs_firmware(int fd)
{
    struct contents disk, root;
    if (!read_disk(fd, 0, &disk))
        return true;

    measure_raw(&disk);
    if (!disk.partitions && !disk.file_system && !get_le(disk.head, 8))
        return false; /* no firmware would boot it either */
    return !memmem(disk.head, SECTOR, "GRUB ", 5) ||
           !read_disk(fd, disk.largest_at * SECTOR, &root) || !has(&root, 1024 + 56, "\x53\xef");
}

bool image_needs_firmware(const char *path)
{
    int fd = open(path, O_RDONLY | O_CLOEXEC | O_NONBLOCK);
    bool needs = fd < 0 || needs_firmware(fd);

    file_close(fd);
    return needs;
}

const char *image_target_use(const char *path, const struct stat *st)
{
    return disk_in_use(path, S_ISBLK(st->st_mode) ? USE_BY_OTHERS : USE_BY_WRITERS);
}

bool image_target_is(const char *other, const struct stat *st)
{
    struct stat found;
    return !stat(other, &found) && disk_is_same(st, &found);
}
