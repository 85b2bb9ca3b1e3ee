/* Whose guest or disk a name means. A bare name means one of this domain. Those of another domain
 * keep their own names, and are written NAME@DOMAIN here. */
#ifndef PEER_HOST_NAMES_H
#define PEER_HOST_NAMES_H

#include "peer/daemon/core/daemon.h"
#include "xen/hypervisor.h"

/* The refusal of a bare name. It takes that name, what it names, the home, and both once more. */
#define HOST_OF_OTHER_DOMAIN "`%s` is %s of the domain %s: if you mean that one, write `%s@%s`"

/* The domain that a visitor belongs to, or that one of its disks does. NULL: this one. */
const char *host_guest_home(const struct daemon *d, const struct vi_id *guest);
const char *host_disk_home(const struct daemon *d, const struct vi_id *disk);

/* The name for a command that a message suggests, which must not hit a namesake. Returns out. */
char *host_guest_typed(const struct daemon *d, const struct vi_id *guest, const char *name,
                       char out[HV_FULL_NAME_MAX]);
#define GUEST_TYPED(d, uuid, name) host_guest_typed(d, uuid, name, (char[HV_FULL_NAME_MAX]){""})
char *host_disk_typed(const struct daemon *d, const struct vi_id *disk, const char *name,
                      char out[HV_FULL_NAME_MAX]);

/* Does `typed` mean what has this name and home? It may also name this domain. */
bool host_name_means(const struct daemon *d, const char *typed, const char *name, const char *home);
/* The same for a guest or disk of this host. Its home is only looked up if its name fits. */
bool host_guest_is_called(const struct daemon *d, const char *typed, const struct vi_id *guest,
                          const char *name);
bool host_disk_is_called(const struct daemon *d, const char *typed, const struct vi_id *disk,
                         const char *name);
/* Either may be NULL. */
bool host_same_home(const char *a, const char *b);

#endif
