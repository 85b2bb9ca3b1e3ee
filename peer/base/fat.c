/* See fat.h. Names and places are those of Microsoft's "FAT: General Overview of On-Disk Format".
 */
#include "peer/base/fat.h"

#include <stdio.h>
#include <string.h>

#define SECTOR          512
#define CLUSTER_SECTORS 8
#define CLUSTER         (CLUSTER_SECTORS * SECTOR)
#define TABLES          2 /* of one sector each, behind the boot sector */
#define ENTRY           32
#define ROOT_ENTRIES    80
#define ROOT_AT         ((1 + TABLES) * SECTOR)
#define DATA_AT         (ROOT_AT + ROOT_ENTRIES * ENTRY)
#define FIRST_CLUSTER   2
#define CLUSTERS        ((FAT_BYTES - DATA_AT) / CLUSTER)
#define LAST_OF_FILE    0xfff
#define FIXED_DISK      0xf8
#define SHORT_NAME      11
#define LONG_LETTERS    13     /* in one entry */
#define LAST_LONG       0x40   /* in the number of a long name's entry */
#define FIRST_DAY       0x0021 /* 1 January 1980 */

enum { ATTR_VOLUME_ID = 0x08, ATTR_LONG_NAME = 0x0f, ATTR_ARCHIVE = 0x20 };
enum { DIR_ATTR = 11, LDIR_CHKSUM = 13, DIR_WRT_DATE = 24, DIR_FST_CLUS = 26, DIR_FILE_SIZE = 28 };

/* Of the letters in a long name's entry. */
static const uint8_t places[LONG_LETTERS] = {1, 3, 5, 7, 9, 14, 16, 18, 20, 22, 24, 28, 30};

struct volume {
    uint8_t *bytes;
    size_t entries, clusters; /* that are used */
};

static void put(uint8_t *at, size_t value, unsigned bytes)
{
    for (unsigned i = 0; i < bytes; i++)
        at[i] = (uint8_t)(value >> 8 * i);
}

static void put_padded(uint8_t *at, const char *text, size_t width)
{
    memset(at, ' ', width);
    memcpy(at, text, strnlen(text, width));
}

static void write_boot_sector(uint8_t *b, const char *label)
{
    static const struct {
        unsigned at, value, bytes;
    } fields[] = {
        {0, 0x903ceb, 3},         /* BS_jmpBoot */
        {11, SECTOR, 2},          /* BPB_BytsPerSec */
        {13, CLUSTER_SECTORS, 1}, /* BPB_SecPerClus */
        {14, 1, 2},               /* BPB_RsvdSecCnt */
        {16, TABLES, 1},          /* BPB_NumFATs */
        {17, ROOT_ENTRIES, 2},    /* BPB_RootEntCnt */
        {19, FAT_SECTORS, 2},     /* BPB_TotSec16 */
        {21, FIXED_DISK, 1},      /* BPB_Media */
        {22, 1, 2},               /* BPB_FATSz16 */
        {24, 32, 2},              /* BPB_SecPerTrk */
        {26, 2, 2},               /* BPB_NumHeads */
        {36, 0x80, 1},            /* BS_DrvNum */
        {38, 0x29, 1},            /* BS_BootSig */
        {39, 0x5eed5eed, 4},      /* BS_VolID */
        {62, 0x18cd, 2},          /* int 0x18: a BIOS that boots this tries its next device */
        {510, 0xaa55, 2},
    };

    for (size_t i = 0; i < sizeof fields / sizeof *fields; i++)
        put(b + fields[i].at, fields[i].value, fields[i].bytes);
    put_padded(b + 3, "VIOLIN", 8);
    put_padded(b + 43, label, SHORT_NAME);
    put_padded(b + 54, "FAT12", 8);
}

/* Two entries of a table share three bytes. */
static void link_cluster(struct volume *v, size_t cluster, size_t next)
{
    for (size_t table = 1; table <= TABLES; table++) {
        uint8_t *at = v->bytes + table * SECTOR + cluster * 3 / 2;
        put(at, (size_t)(at[0] | at[1] << 8) | next << (cluster % 2 * 4), 2);
    }
}

static uint8_t *next_entry(struct volume *v)
{
    return v->bytes + ROOT_AT + v->entries++ * ENTRY;
}

static uint8_t checksum(const uint8_t name[SHORT_NAME])
{
    uint8_t sum = 0;
    for (unsigned i = 0; i < SHORT_NAME; i++)
        sum = (uint8_t)((sum << 7) + (sum >> 1) + name[i]);
    return sum;
}

static size_t long_entries(const char *name)
{
    return (strlen(name) + LONG_LETTERS - 1) / LONG_LETTERS;
}

/* Its end comes first. */
static void write_long_name(struct volume *v, const char *name, uint8_t sum)
{
    size_t len = strlen(name), parts = long_entries(name);

    for (size_t part = parts; part > 0; part--) {
        uint8_t *e = next_entry(v);
        e[0] = (uint8_t)(part == parts ? part | LAST_LONG : part);
        e[DIR_ATTR] = ATTR_LONG_NAME;
        e[LDIR_CHKSUM] = sum;
        for (size_t i = 0, at = (part - 1) * LONG_LETTERS; i < LONG_LETTERS; i++, at++)
            put(e + places[i], at <= len ? (uint8_t)name[at] : UINT16_MAX, 2);
    }
}

static bool write_file(struct volume *v, const struct fat_file *f, unsigned number)
{
    size_t len = strlen(f->text), clusters = (len + CLUSTER - 1) / CLUSTER;
    size_t first = FIRST_CLUSTER + v->clusters;
    uint8_t short_name[SHORT_NAME];
    char text[16];

    if (clusters > CLUSTERS - v->clusters || v->entries + long_entries(f->name) >= ROOT_ENTRIES)
        return false;

    snprintf(text, sizeof text, "FILE%u", number);
    put_padded(short_name, text, SHORT_NAME);
    write_long_name(v, f->name, checksum(short_name));

    uint8_t *e = next_entry(v);
    memcpy(e, short_name, SHORT_NAME);
    e[DIR_ATTR] = ATTR_ARCHIVE;
    put(e + DIR_WRT_DATE, FIRST_DAY, 2);
    put(e + DIR_FST_CLUS, clusters ? first : 0, 2);
    put(e + DIR_FILE_SIZE, len, 4);

    memcpy(v->bytes + DATA_AT + v->clusters * CLUSTER, f->text, len);
    for (size_t i = 1; i <= clusters; i++)
        link_cluster(v, first + i - 1, i < clusters ? first + i : LAST_OF_FILE);
    v->clusters += clusters;
    return true;
}

bool fat_write(uint8_t out[FAT_BYTES], const char *label, const struct fat_file *files, unsigned n)
{
    struct volume v = {.bytes = out};

    memset(out, 0, FAT_BYTES);
    write_boot_sector(out, label);
    link_cluster(&v, 0, 0xf00 | FIXED_DISK);
    link_cluster(&v, 1, LAST_OF_FILE);

    uint8_t *e = next_entry(&v);
    put_padded(e, label, SHORT_NAME);
    e[DIR_ATTR] = ATTR_VOLUME_ID;

    for (unsigned i = 0; i < n; i++)
        if (!write_file(&v, &files[i], i))
            return false;
    return true;
}

static void read_long_name(const uint8_t *e, char *name, size_t cap)
{
    size_t at = (uint8_t)((e[0] & ~LAST_LONG) - 1) * (size_t)LONG_LETTERS;
    for (size_t i = 0; i < LONG_LETTERS && at + i < cap - 1; i++)
        name[at + i] = (char)e[places[i]];
}

bool fat_read(struct fat_contents *out, const char *label, const uint8_t in[FAT_BYTES])
{
    size_t at = DATA_AT;
    char *text = out->texts;

    memset(out, 0, sizeof *out);
    for (const uint8_t *e = in + ROOT_AT; e < in + DATA_AT && out->n < FAT_FILES; e += ENTRY) {
        const uint8_t *size = e + DIR_FILE_SIZE;
        size_t len = (size_t)(size[0] | size[1] << 8 | size[2] << 16);

        if (e[DIR_ATTR] == ATTR_LONG_NAME)
            read_long_name(e, out->name[out->n], sizeof out->name[0]);
        if (e[DIR_ATTR] != ATTR_ARCHIVE)
            continue;
        if (at + len > FAT_BYTES)
            return false;

        out->file[out->n] = (struct fat_file){out->name[out->n], memcpy(text, in + at, len)};
        out->n++;
        text += len + 1;
        at += (len + CLUSTER - 1) / CLUSTER * CLUSTER;
    }
    return fat_write(out->again, label, out->file, out->n) && !memcmp(out->again, in, FAT_BYTES);
}
