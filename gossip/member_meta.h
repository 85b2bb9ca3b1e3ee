/* What a member says of itself in the `meta` field of its statement, behind the bytes for the
 * choice of a representative. Pure, and trusts no input.
 *
 *   0, its version as a text      usually
 *   length, address               while another machine runs with its keys: peer/daemon/net/twins.c
 *
 * A member says only one of the two. A statement travels when it changes, so the version causes no
 * steady traffic. */
#ifndef GOSSIP_MEMBER_META_H
#define GOSSIP_MEMBER_META_H

#include "gossip/gossip.h"

#define MEMBER_VERSION_MAX (GOSSIP_META_MAX - REPRESENTATIVE_META - 1) /* a longer one is cut */

/* These leave the representative's bytes as they are, and return the length of the whole field. */
uint8_t member_meta_put_version(uint8_t meta[GOSSIP_META_MAX], const char *version);
uint8_t member_meta_put_copy(uint8_t meta[GOSSIP_META_MAX], const struct gossip_addr *copy);

/* False: the member says none, or one that isn't a single printable word. */
bool member_meta_version(const struct gossip_member *m, char out[MEMBER_VERSION_MAX + 1]);
/* False: the member tells of no copy. */
bool member_meta_copy(const struct gossip_member *m, struct gossip_addr *copy);

#endif
