/* Writes a small FAT12 file system with long names. Pure. */
#ifndef PEER_PROVISION_FAT_H
#define PEER_PROVISION_FAT_H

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

#endif
