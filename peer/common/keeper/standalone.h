/* A guest's way back to `xl`: a file that works without Violin, and the record that stays after
 * `guest release`. That is one of ORIGIN_XL with the whole description, so the file can be had
 * again. peer/daemon/guests/standalone.c writes the file. */
#ifndef PEER_KEEPER_STANDALONE_H
#define PEER_KEEPER_STANDALONE_H

#include "peer/base/objections.h"
#include "peer/base/store.h"
#include "peer/common/config/config.h"
#include "peer/common/keeper/keeper.h"
#include "xen/disks/disks.h"
#include "xen/xl_file.h"

#define STANDALONE_FOLDER (CONFIG_TEXT + 16)

/* All that a file is made from. None of it needs a running peer. */
struct standalone_host {
    struct store *store;
    const struct config *config;
    const struct vi_id *self;
    const char *domain;
    const struct disk_info *disks;
    unsigned n_disks;
    const char *bridge; /* for interfaces whose network ends with Violin; "": none was named */
    bool needs_network; /* such an interface is refused, and not only warned of */
    bool no_failover;   /* an operator says that no standby has started the guest */
};

struct standalone_file {
    struct vi_id uuid;
    char name[HV_NAME_MAX];
    bool released;
    struct objections found;
    char text[XL_FILE_SIZE]; /* empty after a refusal */
};

/* Where the agent has its records of disks, and the disks that are files. */
void standalone_disk_folder(const struct config *c, char out[STANDALONE_FOLDER]);

bool guest_is_released(const struct guest_record *g);
/* This host doesn't keep it any more. After an error nothing has changed. (keeper.c) */
int keeper_release(struct keeper *k, vi_time wall, struct kept_guest *g);

#endif
