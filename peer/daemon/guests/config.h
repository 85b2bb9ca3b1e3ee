/* Shows a guest's description to people, and finds guests by their devices. */
#ifndef PEER_GUESTS_CONFIG_H
#define PEER_GUESTS_CONFIG_H

#include "peer/daemon/guests/guests.h"
#include "xen/libxl/cfg/cfg.h"

/* ---- config.c ---- */

enum config_style {
    CONFIG_WITH_NAMES, /* of images, disks and environments, which hold on all hosts */
    CONFIG_WITH_PATHS  /* and bridges, for `xl create` on this host */
};

/* What the guest starts from next, in xl's syntax. False: it is too long. */
bool guests_config(struct daemon *d, const struct hv_description *g, enum config_style style,
                   char out[XL_FILE_SIZE]);
/* The fields `type`, `disks` and `interfaces`, into an open map. */
void guests_write_devices(struct daemon *d, struct vi_writer *w, const struct hv_description *g);
void guests_write_disk(struct daemon *d, struct vi_writer *w, const struct hv_disk *k);
/* The same of its domain or else of its record, and `next_start` for a pending edit. Either may be
 * NULL. */
void guests_write_details(struct daemon *d, struct vi_writer *w, const struct hv_guest *domain,
                          const struct kept_guest *record);

/* Gives a description the maximum, the vCPUs and the weight that the list shows. */
void guests_take_sizes(const struct daemon *d, struct hv_description *g,
                       const struct hv_guest *domain);

/* ---- rpc.c ---- */

void guests_do_details(struct daemon *d, struct rpc_call *call);

/* ---- file.c ---- */

/* That file, as it was on the guest's first host. False: there is none. */
bool guests_file_stored(struct daemon *d, const struct vi_id *guest, char text[XL_FILE_SIZE]);
/* Has it come from a file of `xl`? */
bool guests_has_file(struct daemon *d, const struct vi_id *guest);

/* ---- keys.c: a roster is asked for a key in the place of a name, which has no colon ---- */

#define GUEST_KEY HV_NAME_MAX

bool guest_has_mac(const struct hv_description *g, const uint8_t mac[6]);
/* Finds the guests that have this shared disk, or only those that write. False: it isn't shared. */
bool guest_disk_key(const struct hv_disk *k, bool only_writers, char out[GUEST_KEY]);
bool guest_has_key(const struct hv_description *g, const char *key);
/* By its domain, or by its record. */
bool guests_found_has_key(const struct found_guest *g, const char *key);

#endif
