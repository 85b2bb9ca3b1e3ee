/* What a disk has from the storage below it, and must not lose unnoticed when it moves. Pure. */
#ifndef XEN_DISK_PROPERTIES_H
#define XEN_DISK_PROPERTIES_H

#include <stdbool.h>
#include <stddef.h>

/* The bits are sent to other hosts. Of two sets, the greater number is the better one. */
#define DISK_THIN 0x01U
/* It has no volatile cache, so its running guest may never flush. FreeBSD decides that at boot. */
#define DISK_WRITE_THROUGH    0x02U
#define DISK_DOUBLY_REDUNDANT 0x04U /* it survives the loss of two drives */
#define DISK_REDUNDANT        0x08U
#define DISK_ENCRYPTED        0x10U
#define DISK_PROPERTIES       0x1fU
#define DISK_RAID             (DISK_REDUNDANT | DISK_DOUBLY_REDUNDANT)

/* A destination keeps what it can of `has`, and refuses the disk if it can't keep `needs`. */
struct disk_demand {
    unsigned has, needs;
    unsigned char snapshots; /* so many of the operator's come with it, and need a pool */
};

#define DISK_PROPERTIES_TEXT 80
/* Such as "encrypted, redundant". Returns out. */
const char *disk_properties_text(unsigned properties, char out[DISK_PROPERTIES_TEXT]);
#define PROPERTIES_TEXT_OF(set) disk_properties_text(set, (char[DISK_PROPERTIES_TEXT]){""})
/* What a word of the setting `disk-properties` stands for; 0: it isn't valid. */
unsigned disk_properties_declared(const char *word);
/* Of an array of md or the device mapper, with a level such as "raid5_ls". */
unsigned disk_properties_of_raid(const char *level, int drives, int failed);
/* Of one target of the device mapper, without the devices below it. */
unsigned disk_properties_of_target(const char *target, const char *status);
/* Returns 0 if nothing is lost, or VI_EREFUSED with a sentence about `place`. */
int disk_properties_refuse(unsigned lost, const char *place, char *why, size_t cap);

/* A wish (store/home.h) begins with "+HHNN " in hexadecimal unless its demand is empty, or with
 * "+HHNNSS " if it has snapshots. read returns the rest of
 * the wish; d may be NULL. write replaces the demand, and drops the rest if there is no space for
 * both. */
const char *disk_demand_read(const char *wish, struct disk_demand *d);
void disk_demand_write(char *wish, size_t cap, struct disk_demand d);
/* Gives a wish without a demand this one, which is written even if it is empty. */
void disk_demand_default(char *wish, size_t cap, unsigned has);

#endif
