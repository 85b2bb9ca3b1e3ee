/* Finds disks of which two hosts of the domain have a primary copy. That happens if a stale copy is
 * revived, and the host or the storage that seemed lost comes back.
 *
 * Two hosts compare their primary copies whenever they meet (CALL_PRIMARIES). The copy that has
 * become primary later supersedes the other, whose guest then starts only with an operator's yes.
 * Both hosts warn until one copy is removed. */
#ifndef PEER_HOST_PRIMARIES_H
#define PEER_HOST_PRIMARIES_H

#include "gossip/gossip.h"
#include "peer/base/codec.h"
#include "peer/common/keeper/may_run.h"
#include "peer/daemon/host/host.h"

/* The question has all primary copies of the asker, and the answer the other's of those disks. */
struct primary_copies {
    unsigned n;
    struct primary_copy {
        struct vi_id disk;
        uint64_t since; /* when it became primary, in seconds since 1970 */
        bool is_missing;
    } copy[DISKS_MAX];
};

#define PRIMARY_COPIES_MAX ((DISKS_MAX + 1) * 32) /* bytes of an encoded list */
extern const struct codec primary_copies_codec;

/* Takes note of a member's new state. */
void host_primaries_member(struct daemon *d, const struct gossip_effect *fx);
/* Compares with all living members, since this host has revived a copy. */
void host_primaries_revived(struct daemon *d);
int host_primaries_answer(struct daemon *d, const struct vi_id *from, const uint8_t *body,
                          size_t len, uint8_t *out);
void host_primaries_turn(struct daemon *d, vi_time now);
void host_primaries_free(struct daemon *d);

/* Returns whether a disk of the guest is known to be superseded. Then why has a sentence, unless
 * cap is 0. */
bool host_is_superseded(struct daemon *d, const struct hv_description *guest, char *why,
                        size_t cap);
/* Returns whether the guest has a domain here, and such a disk. */
bool host_runs_on_superseded(const struct daemon *d, const struct guest_record *guest);
/* Asks whether a disk is superseded before a start. The starter calls again while it gets
 * WRITERS_UNKNOWN. */
enum run_writers host_primaries_poll(struct daemon *d, const struct hv_description *guest,
                                     char *why, size_t cap);

#endif
