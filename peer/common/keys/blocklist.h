/* The blocklist: revoked keys, with the statements that revoke them. It is in memory, sorted by the
 * peers' ids. At most REVOKED_MAX statements are accepted. */
#ifndef PEER_REVOKE_H
#define PEER_REVOKE_H

#include "peer/common/keys/statements.h"

#define REVOKED_MAX 1024

struct revoked {
    struct vi_id peer; /* cert_peer_id() of the key */
    struct revocation r;
    bool enforced; /* for the owner of the list: sessions were closed and the member was dropped */
};

struct blocklist {
    struct revoked *e;
    unsigned n;
};

/* Adds a statement that has been verified. *changed (may be NULL) tells whether it is new, or a
 * newer issue of a known one; `enforced` is kept for the latter. Returns 0, VI_EFULL or
 * VI_ENOMEM. */
int blocklist_add(struct blocklist *b, const struct revocation *r, bool *changed);
/* Returns NULL if the peer's key isn't revoked. The pointer is valid until the next
 * blocklist_add(). */
struct revoked *blocklist_find(const struct blocklist *b, const struct vi_id *peer);
bool blocklist_has_key(const struct blocklist *b, const uint8_t ed[CERT_KEY]);
void blocklist_free(struct blocklist *b);

#endif
