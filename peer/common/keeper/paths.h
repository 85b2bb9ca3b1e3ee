/* What the paths in a guest's file have meant, so that the file works on any host. Pure.
 *
 * They are a line among the description's options, which goes wherever the guest goes. That has
 * little space, so it has hashes. Hypervisors ignore it. */
#ifndef PEER_KEEPER_PATHS_H
#define PEER_KEEPER_PATHS_H

#include "xen/hypervisor.h"

#define GUEST_PATHS_MAX (HV_BOOT_MAX + HV_DISKS_MAX + HV_VIFS_MAX)

struct guest_path {
    uint32_t path;  /* guest_path_tag() of a path, or of a bridge's name */
    uint32_t means; /* the same of a disk's name, an image's hash or an environment's id */
    uint16_t host;  /* the same of the name of the host that has read an image; 0: not known */
};

struct guest_paths {
    unsigned n;
    struct guest_path all[GUEST_PATHS_MAX];
};

/* Never 0, not even its lower 16 bits. */
uint32_t guest_path_tag(const void *bytes, size_t len);

/* A line that isn't valid counts as none. */
void guest_paths_read(struct guest_paths *out, const char *options);
/* Replaces the line. False: there is no space, and `options` is as before. */
bool guest_paths_write(const struct guest_paths *p, char options[HV_OPTIONS_MAX]);
/* Gives `to` the line of `from`, if that has one. */
void guest_paths_copy(char to[HV_OPTIONS_MAX], const char *from);

/* NULL: that path has meant nothing. */
const struct guest_path *guest_path_find(const struct guest_paths *p, uint32_t path);
/* Does nothing if it has that path already, or is full. */
void guest_paths_add(struct guest_paths *p, struct guest_path one);

#endif
