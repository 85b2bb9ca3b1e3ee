/* A whole description as one line among the options of another. Pure. */
#ifndef PEER_KEEPER_PACKED_H
#define PEER_KEEPER_PACKED_H

#include "xen/hypervisor.h"

/* `name` ends with its "=". False: there is no space, and `options` is as before. */
bool guest_pack(char options[HV_OPTIONS_MAX], const char *name, const struct hv_description *d);
/* False: there is no such line, or it is damaged. */
bool guest_unpack(const char *options, const char *name, struct hv_description *out);

#endif
