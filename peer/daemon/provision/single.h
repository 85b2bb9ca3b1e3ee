/* What `violin guest create` shares with the making of an environment's guests. */
#ifndef PEER_PROVISION_SINGLE_H
#define PEER_PROVISION_SINGLE_H

#include "peer/daemon/provision/provision.h"
#include "peer/daemon/provision/seed.h"

struct provision_single {
    struct hv_description guest; /* its MAC address is still to be chosen */
    struct guest_disks disks;
    struct objections found;
    bool only_checks;
};

typedef void provision_single_done(struct daemon *d, struct rpc_call *call,
                                   const struct provision_single *one);

/* rpc.c: reads and checks the call's parameters as `env.make` does, but `network` is the guest's
 * own address. It answers the call with an error, or calls `done`. */
void provision_read_single(struct daemon *d, struct rpc_call *call, const char *name,
                           const struct env *e, const char *keys, const char *user_data,
                           provision_single_done *done);

/* disks.c */
/* Each of these calls done once, perhaps before it returns; not at all if it returns an
 * error. make and wipe are KEEPER_OP_DISKS and KEEPER_OP_WIPE. */
int provision_disk_make(struct daemon *d, const struct hv_description *desc,
                        const struct guest_disks *disks, hv_done *done, void *arg);
int provision_disk_wipe(struct daemon *d, const struct hv_description *desc,
                        const struct guest_disks *disks, hv_done *done, void *arg);
/* Is there room for these disks beside what is promised already? Else VI_EFULL. */
int provision_disk_room(struct daemon *d, const struct hv_description *desc,
                        const struct guest_disks *disks, hv_done *done, void *arg);

#endif
