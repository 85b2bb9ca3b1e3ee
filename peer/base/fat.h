/* Writes a small FAT12 file system with long names, and reads such a one. Pure. */
#ifndef PEER_BASE_FAT_H
#define PEER_BASE_FAT_H

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

#define FAT_SECTORS 2048
#define FAT_BYTES   ((size_t)FAT_SECTORS * 512)

struct fat_file {
    const char *name; /* ASCII */
    const char *text;
};

/* label: at most 11 capitals. False: the files don't fit. */
bool fat_write(uint8_t out[FAT_BYTES], const char *label, const struct fat_file *files, unsigned n);

#define FAT_FILES 8
struct fat_contents {
    unsigned n;
    struct fat_file file[FAT_FILES];
    char name[FAT_FILES][32], texts[FAT_BYTES];
    uint8_t again[FAT_BYTES];
};
/* False unless fat_write() would write these very bytes. */
bool fat_read(struct fat_contents *out, const char *label, const uint8_t in[FAT_BYTES]);

#endif
