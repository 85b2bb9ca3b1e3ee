/* The stream that carries a guest's disks between an agent and `violin guest backup` or `restore`.
 * It is a sequence of records, each a head and perhaps bytes. Root reads it on both sides, and it
 * may come from another host. Pure.
 *
 *   backup:  for each disk its EXTENTs, its DISK and its DATA; then DONE
 *   restore: the DATA of all disks; then each one's DISK, and DONE
 *
 * A stream without DONE is worthless, whatever has come before. */
#ifndef XEN_DISK_BACKUP_WIRE_H
#define XEN_DISK_BACKUP_WIRE_H

#include "peer/base/blocks.h"
#include "xen/disks/disk.h"

#define BACKUP_HEAD      16
#define BACKUP_DISKS_MAX 16
#define BACKUP_DATA_MAX  (1U << 20)
#define BACKUP_TEXT_MAX  255
/* A disk is divided into at most so many grains, and those that have only zeros are left out. */
#define BACKUP_GRAINS_MAX (1U << 21)

enum backup_kind {
    BACKUP_SEARCHED, /* the disk was searched for data up to `offset`; a sign of life */
    BACKUP_EXTENT,   /* `length` bytes at `offset` will come as DATA */
    BACKUP_DISK,     /* the disk has `offset` bytes, in sectors of `length` */
    BACKUP_DATA,     /* `length` bytes follow */
    BACKUP_FAILED,   /* a sentence of `length` bytes follows */
    BACKUP_DONE
};

struct backup_record {
    enum backup_kind kind;
    unsigned disk; /* its place in the list */
    uint32_t length;
    uint64_t offset;
};

void backup_record_encode(uint8_t out[BACKUP_HEAD], const struct backup_record *r);
/* sectors: the sizes of the n disks. VI_EPROTO: it is no record, or lies outside its disk. */
int backup_record_decode(struct backup_record *r, const uint8_t data[BACKUP_HEAD],
                         const uint64_t *sectors, unsigned n);
/* How many bytes follow the head. */
size_t backup_record_bytes(const struct backup_record *r);

/* Bytes in a grain of such a disk: a power of two from DISK_SECTOR_MAX on. It may span records. */
uint32_t backup_grain(uint64_t sectors);

#endif
