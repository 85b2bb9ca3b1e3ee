/* The recoveries that this host knows of, and what they mean for Ethernet, starts and migrations.
 * Only recovery/ changes them; they are here because folders below that one must ask. */
#ifndef PEER_APART_APART_H
#define PEER_APART_APART_H

#include "peer/daemon/apart/claim.h"
#include "peer/daemon/envs/envs.h"

/* ---- for all ---- */

/* May that host have rivals of this one's guests in the environment? */
bool apart_from(const struct daemon *d, const struct vi_id *env, const struct vi_id *host);
/* The same for one guest of this host. */
bool apart_guest_from(const struct daemon *d, const struct vi_id *guest, const struct vi_id *host);
bool apart_bars_migration(const struct daemon *d, const struct vi_id *env, const struct vi_id *to);
/* Was the guest recovered here, and may it still have an original? NULL: any of its guests. */
bool apart_is_recovering(const struct daemon *d, const struct vi_id *env,
                         const struct vi_id *guest);
/* The least epoch of the environment's recovered guests, while this domain has some whose recovery
 * hasn't ended. Otherwise 0. */
uint64_t apart_recovered_epoch(const struct daemon *d, const struct vi_id *env);
/* Is it a recovered guest of this host whose rivals are still searched for? They are only found
 * while it stays in its environment. */
bool apart_is_unsettled(const struct daemon *d, const struct vi_id *env, const struct vi_id *guest);
/* Is it a recovered guest of this host, over which its home has no power until somebody chooses? */
bool apart_withholds(const struct daemon *d, const struct vi_id *guest);
/* Has this host such a guest of the environment, or may it have one? */
bool apart_withholds_any(const struct daemon *d, const struct vi_id *env);
/* Does this host know that a recovery of the environment waits for an operator's choice? */
bool apart_awaits_choice(const struct daemon *d, const struct vi_id *env);
/* Does it know of one that hasn't ended? */
bool apart_knows_recovery(const struct daemon *d, const struct vi_id *env);
/* The host of a recovered guest's original; zero: none is known. */
struct vi_id apart_former_host(const struct daemon *d, const struct vi_id *guest);
/* Stands for the handover that took a disk to that domain, in the stale copy of one that yielded.
 */
struct vi_id apart_yield_id(const struct vi_id *disk, const char *domain);

/* ---- for recovery/ ---- */

/* `after` is NULL at first. The latest comes first. */
struct claim *apart_next(const struct daemon *d, const struct claim *after);
struct claim *apart_find(const struct daemon *d, const struct vi_id *env, uint64_t epoch,
                         const char *domain);
/* It may forget closed ones. NULL: that domain has too many open ones of the environment. */
struct claim *apart_add(struct daemon *d, const struct vi_id *env, uint64_t epoch,
                        const char *domain);
/* Writes its record if that has changed. Returns the store's error. */
int apart_store(struct daemon *d, struct claim *c);
void apart_forget(struct daemon *d, struct claim *c);

/* ---- for peer.c ---- */

int apart_open(struct daemon *d, char *why, size_t cap);
void apart_free(struct daemon *d);

#endif
