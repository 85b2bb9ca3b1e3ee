/* What a backup says about its guest: the file backup.json in its archive. Restoring needs the
 * guest's description, its networks, and its disks and images. The other fields are
 * for people. An archive may come from anywhere, so it is hostile. Pure. */
#ifndef PEER_KEEPER_MANIFEST_H
#define PEER_KEEPER_MANIFEST_H

#include "xen/disks/disks.h"

#define MANIFEST_MAX    20000 /* bytes of its text */
#define MANIFEST_PIECE  720   /* so many of them fit into a call for another host */
#define MANIFEST_NAME   160
#define MANIFEST_IMAGES (HV_BOOT_MAX + HV_DISKS_MAX)

struct manifest {
    struct hv_description guest; /* as it is started */
    char environment[MANIFEST_NAME];
    char owner[MANIFEST_NAME]; /* whose grant covered it; "": none did, or that isn't known */
    /* Of each interface. A backup may have only the first one's name. */
    struct manifest_network {
        char name[MANIFEST_NAME]; /* of its environment */
        char bridge[16];          /* the existing one that this is, or "" */
        unsigned shares;          /* 0: not known */
        bool strict;
    } network[HV_VIFS_MAX];
    uint32_t left_out; /* a bit for each of the guest's disks that the operator has excluded */
    /* Its disks of the kind HV_DISK_MOVABLE, in their order, unless they are left out. */
    struct disk_set disks;
    /* Each image once. Decoding finds their hashes in the description. */
    unsigned n_images;
    struct manifest_image {
        uint8_t hash[HV_HASH_SIZE];
        char name[MANIFEST_NAME]; /* may be "" */
    } image[MANIFEST_IMAGES];
};

/* Fills in the ids of the disks and the hashes of the images from `guest`. False: it has too many
 * disks. */
bool manifest_list(struct manifest *m);
bool manifest_has_image(const struct manifest *m, const uint8_t hash[HV_HASH_SIZE]);
/* The name under which the guest sees the i-th of `disks`, such as xvda. */
const char *manifest_vdev(const struct manifest *m, unsigned i);
/* The place of that disk in `guest`. */
unsigned manifest_place(const struct manifest *m, unsigned i);
/* Does the archive lack the bytes of the guest's disk at this place on purpose? */
bool manifest_omits(const struct manifest *m, unsigned place);
/* A guest without interfaces has one, too. */
unsigned manifest_networks(const struct manifest *m);
/* Sets a bit for each disk in a list like "xvdb,xvdc". False: the guest lacks one of them. */
bool manifest_find_disks(const struct manifest *m, const char *list, uint32_t *places);

/* Returns the length of the text, which has no NUL, or a vi_err. */
int manifest_encode(const struct manifest *m, char out[MANIFEST_MAX]);
/* Returns 0, VI_EPROTO, or VI_EVERSION for a backup of a later release. */
int manifest_decode(struct manifest *m, const char *text, size_t len);

#endif
