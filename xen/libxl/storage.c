/* See storage.h. */
#include "xen/libxl/storage.h"

#include <fnmatch.h>
#include <limits.h>
#include <mntent.h>
#include <stdbool.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "peer/base/file.h"
#include "peer/base/system/folder.h"

#define LAYERS_MOST 6 /* of devices on devices, such as LVM on multipath on iSCSI */

struct kind {
    const char *pattern, *name;
};

/* Types of file systems. */
static const struct kind mounted[] = {
    {"nfs", "NFS"},       {"nfs4", "NFS"},  {"cifs", "SMB"},    {"smb3", "SMB"},
    {"*ceph*", "Ceph"},   {"gfs2", "GFS2"}, {"ocfs2", "OCFS2"}, {"fuse.glusterfs", "GlusterFS"},
    {"lustre", "Lustre"}, {"9p", "9P"},     {NULL, NULL},
};

/* Places of block devices in sysfs. */
static const struct kind connected[] = {
    {"*/session*/target*", "iSCSI"}, {"*/rport-*", "Fibre Channel"}, {"*/block/drbd*", "DRBD"},
    {"*/block/rbd*", "Ceph"},        {"*/block/nbd*", "NBD"},        {NULL, NULL},
};

/* Targets that QEMU connects to by itself. */
static const struct kind targets[] = {
    {"rbd:*", "Ceph"}, {"iscsi:*", "iSCSI"},       {"nbd:*", "NBD"},
    {"nfs:*", "NFS"},  {"gluster:*", "GlusterFS"}, {NULL, NULL},
};

/* Devices that are known by their names, also while they aren't there. */
static const struct kind named[] = {
    {"/dev/drbd*", "DRBD"},
    {"/dev/rbd*", "Ceph"},
    {"/dev/mapper/mpath*", "SAN"},
    {"/dev/disk/by-id/dm-uuid-mpath-*", "SAN"},
    {"/dev/disk/by-path/*-iscsi-*", "iSCSI"},
    {"/dev/disk/by-path/*-fc-*", "Fibre Channel"},
    {NULL, NULL},
};

static const char *name_of(const struct kind *k, const char *text)
{
    while (k->pattern && fnmatch(k->pattern, text, 0))
        k++;
    return k->name;
}

/* A file is on the file system with the longest mount point that its path begins with. */
static const char *of_file(const char *root, const char *path)
{
    char text[PATH_MAX];
    const char *name = NULL;
    size_t longest = 0;
    struct mntent m;
    FILE *f = setmntent(PATH_OF("%s/proc/mounts", root), "re");

    if (!f)
        return NULL;
    while (getmntent_r(f, &m, text, sizeof text)) {
        size_t n = strcmp(m.mnt_dir, "/") ? strlen(m.mnt_dir) : 0;
        if (n >= longest && !strncmp(path, m.mnt_dir, n) && path[n] == '/') {
            longest = n;
            name = name_of(mounted, m.mnt_type);
        }
    }
    endmntent(f);
    return name;
}

/* A device is shared if any device below it is. `device` is the kernel's name, such as dm-3. */
static const char *of_device(const char *root, const char *device, unsigned layer)
{
    char place[PATH_MAX];
    if (layer > LAYERS_MOST || !realpath(PATH_OF("%s/sys/class/block/%s", root, device), place))
        return NULL;

    const char *name = name_of(connected, place);
    EACH_NAME (below, PATH_OF("%s/slaves", place))
        name = name ? name : of_device(root, below.name, layer + 1);
    return name;
}

const char *storage_shared(const char *root, const char *path)
{
    char node[PATH_MAX];
    const char *name = NULL;

    if (path[0] != '/')
        return name_of(targets, path);
    if (strncmp(path, "/dev/", strlen("/dev/")) != 0)
        return of_file(root, path);
    if (realpath(PATH_OF("%s%s", root, path), node))
        name = of_device(root, strrchr(node, '/') + 1, 0);
    return name ? name : name_of(named, path);
}
