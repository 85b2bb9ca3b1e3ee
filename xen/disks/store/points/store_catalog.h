/* The catalog: a volume of the pool with a slot for each point. So the points outlive `disk-folder`
 * and `state-dir`, which are on the system disk. The rules of store.h hold.
 *
 * It is made with the first note, and removed with the last. */
#ifndef XEN_DISK_STORE_CATALOG_H
#define XEN_DISK_STORE_CATALOG_H

#include "xen/disks/store/points/store_points.h"

/* Looks for the catalog, and takes in the points that the folder lacks. */
void disk_catalog_review(struct disk_store *s);
/* Of the point's note. 0: it has none. */
uint32_t disk_catalog_revision(const struct disk_store *s, const struct store_point *p);
/* After a crash, the point has the former note or this one. */
int disk_catalog_write(struct disk_store *s, const struct point_note *note, char *why, size_t cap);
/* Fills in the note of note->point. */
int disk_catalog_read(struct disk_store *s, struct point_note *note, char *why, size_t cap);

#endif
