/* Standby copies of a guest's writable disks: a second copy on another host that has every write.
 * This folder moves the bytes. Which copy counts is decided by policy/survive/.
 *
 * A function with `done` calls it exactly once, perhaps before it returns. Each may be repeated,
 * also after a restart. */
#ifndef PEER_STANDBY_STANDBY_H
#define PEER_STANDBY_STANDBY_H

#include "peer/daemon/handover/handover.h"

/* All writable disks of one guest. Of a disk, `since` and `base` aren't used. */
struct standby_disks {
    struct vi_id guest;
    unsigned n;
    struct handover_disk disk[HANDOVER_DISKS];
};

enum standby_state {
    STANDBY_BROKEN,  /* or there is no such mirror */
    STANDBY_COPYING, /* if it breaks now, the guest goes on */
    /* Both hosts have every write that the guest was told is done. If the mirror breaks, further
     * writes wait for standby_unmirror(), also while peer or agent are gone or restarted. */
    STANDBY_WHOLE
};

struct standby_figures {
    enum standby_state state;
    uint64_t in_sync, sectors;
    uint64_t bytes;         /* that were sent */
    bool synced;            /* a successor waits for standby_freeze() */
    bool slow;              /* most of the time, a write of the guest has been waiting for long */
    char why[HANDOVER_WHY]; /* it broke */
};

/* ---- at the guest's host ---- */

/* Begins to mirror the disks to the copy that `host` has prepared. Only differences are sent if it
 * had a copy before. */
void standby_mirror(struct daemon *d, const struct standby_disks *disks, const struct vi_id *copy,
                    const struct vi_id *host);
/* The same for a successor, beside the guest's mirror that is WHOLE. */
void standby_mirror_beside(struct daemon *d, const struct standby_disks *disks,
                           const struct vi_id *copy, const struct vi_id *host);
/* Ends a successor's mirror. The guest notices nothing, unless standby_freeze() was called. */
void standby_abandon(struct daemon *d, const struct vi_id *copy);
/* Makes a synced successor WHOLE. No write is done until standby_switch() or standby_unmirror(). */
void standby_freeze(struct daemon *d, const struct vi_id *copy);
/* Ends the former mirror, and lets the writes go on with the successor. */
void standby_switch(struct daemon *d, const struct standby_disks *disks, const struct vi_id *copy,
                    hv_done *done, void *arg);
void standby_figures(const struct daemon *d, const struct vi_id *copy, struct standby_figures *out);
/* From standby_mirror() until standby_unmirror(), also while the mirror is broken. */
bool standby_is_mirrored(const struct daemon *d, const struct vi_id *guest);
/* The standby copy that the disk is mirrored to, or last was. Zero: it has no mirror. */
struct vi_id standby_copy_of(const struct daemon *d, const struct vi_id *disk);
/* Has the guest's own copy of a disk failed under its mirror? Its writes wait then, too. */
bool standby_own_failed(const struct daemon *d, const struct vi_id *guest);
/* Ends the guest's mirrors, and whatever an earlier process has left on these disks. Writes go on
 * with the copy here alone. A migration's mirror stays. */
void standby_unmirror(struct daemon *d, const struct standby_disks *disks, hv_done *done,
                      void *arg);
/* The guest is another host's, and has been destroyed here: true copies become old ones. */
void standby_retire(struct daemon *d, const struct standby_disks *disks, hv_done *done, void *arg);
/* The guest has migrated to `owner`, and is suspended or gone here. Its mirror ends, its disks
 * become the standby copy `copy`, and one mirror of `owner` is accepted for that. With `equal` that
 * mirror looks for no differences. VI_EREFUSED: a disk can't stay. */
void standby_stay(struct daemon *d, const struct standby_disks *disks, const struct vi_id *copy,
                  const struct vi_id *owner, bool equal, hv_done *done, void *arg);

/* ---- at the standby ---- */

/* Makes the standby copy `copy`, from an old or an earlier standby copy if there is one, and
 * accepts one mirror of `owner` for it. Fails if there is no room, or the true copy is here. */
void standby_prepare(struct daemon *d, const struct standby_disks *disks, const struct vi_id *copy,
                     const struct vi_id *owner, hv_done *done, void *arg);
/* Is that copy of every disk here, by the agent's latest list? */
bool standby_has(const struct daemon *d, const struct standby_disks *disks,
                 const struct vi_id *copy);
/* Cuts the mirror off, and makes that copy the true one. A disk that is true here stays so. */
void standby_promote(struct daemon *d, const struct standby_disks *disks, const struct vi_id *copy,
                     hv_done *done, void *arg);
/* Standby copies of these disks become old copies. Other copies stay as they are. */
void standby_discard(struct daemon *d, const struct standby_disks *disks, hv_done *done, void *arg);

/* Grows whenever the state of a mirror changes. */
uint64_t standby_changes(const struct daemon *d);

/* What `violin disk list` says of a true copy's mirror, such as ", mirrored to host2"; or "". */
void standby_text(struct daemon *d, const struct disk_info *disk, char *out, size_t cap);

/* ---- for peer.c and wiring.c ---- */

struct standby *standby_new(void);
void standby_turn(struct daemon *d, vi_time now);
/* Cuts all streams. Mirrors that hold go on holding. */
void standby_close(struct daemon *d);
/* Only after the event loop's last iteration. */
void standby_free(struct daemon *d);
/* As handover_expects(), handover_stream() and handover_drop_peer(). */
bool standby_expects(struct daemon *d, const struct vi_id *peer, const uint8_t *purpose,
                     size_t len);
int standby_stream(struct daemon *d, const struct vi_id *peer, const uint8_t *purpose,
                   bulk_done **done, void **done_arg);
void standby_drop_peer(struct daemon *d, const struct vi_id *peer);

#endif
