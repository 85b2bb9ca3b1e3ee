/* The agent's results and notifications: the structures of hypervisor.h and disks.h, and those that
 * exist only on the link. request.h has the requests. */
#ifndef PEER_LINK_WIRE_H
#define PEER_LINK_WIRE_H

#include "peer/base/codec.h"
#include "peer/common/link/client.h"
#include "peer/common/link/fence.h"
#include "xen/disks/disks.h"

/* For the structs hv_host, hv_guest, hv_event, hv_description, disk_info, fence_tenure, fence_facts
 * and agent_facts. */
extern const struct codec link_host, link_guest, link_event, link_description, link_disk, link_snap,
    link_tenure, link_fence_facts, link_facts;

/* For these structs, each under its name. */
extern const struct codec link_built, link_image, link_file, link_card, link_env, link_listed,
    link_disks_listed, link_progress, link_lost;
extern const struct codec link_view, link_id; /* of a struct hv_view, and a struct vi_id */
extern const struct codec link_verified;      /* of a struct verify_result */
extern const struct codec link_saved;         /* of a struct hv_saved */
extern const struct codec link_saved_listed;

struct link_built {
    uint32_t domid;
    uint64_t kb;
};

struct link_image {
    uint8_t hash[HV_HASH_SIZE];
};

struct link_file {
    char text[HV_FILE_MAX + 1];
};

struct link_card {
    uint8_t mac[6];
};

struct link_env {
    char ifname[16], bridge[16];
    bool vnet;
};

/* The end of a list, whose pages have come as notifications. */
struct link_listed {
    unsigned n;
};

struct link_disks_listed {
    unsigned n;
    struct disk_space space;
};

struct link_saved_listed {
    unsigned n;
    struct hv_saving host;
};

/* Notifications about the request `id`. */
struct link_progress {
    uint32_t id;
    uint64_t in_sync, sectors, to_copy;
};

struct link_lost {
    uint32_t id;
    struct disk_damage damage;
};

/* For F_CUSTOM: a struct hv_description as one value of another message. */
void link_write_description(struct vi_writer *w, const void *d);
void link_read_description(struct vi_reader *r, void *d);

#endif
