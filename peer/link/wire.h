/* Encodes the structures of hypervisor.h and disks.h for the agent link. Each is one msgpack array.
 * A reader sets r->err if anything is out of its range, so test r->err before you use the
 * structure. */
#ifndef PEER_LINK_WIRE_H
#define PEER_LINK_WIRE_H

#include "peer/base/wire.h"
#include "xen/disks/disks.h"

void link_write_host(struct vi_writer *w, const struct hv_host *h);
void link_read_host(struct vi_reader *r, struct hv_host *h);
void link_write_guest(struct vi_writer *w, const struct hv_guest *g);
void link_read_guest(struct vi_reader *r, struct hv_guest *g);
void link_write_disk(struct vi_writer *w, const struct disk_info *d);
void link_read_disk(struct vi_reader *r, struct disk_info *d);
void link_write_damage(struct vi_writer *w, const struct disk_damage *d);
void link_read_damage(struct vi_reader *r, struct disk_damage *d);
void link_write_event(struct vi_writer *w, const struct hv_event *e);
void link_read_event(struct vi_reader *r, struct hv_event *e);
/* A description is a bin with the bytes of hv_description_encode(). */
void link_write_description(struct vi_writer *w, const struct hv_description *d);
void link_read_description(struct vi_reader *r, struct hv_description *d);

#endif
