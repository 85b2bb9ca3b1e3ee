/* The guests that are Violin's on this host: those that it made, and those that it has migrated,
 * since `xl` has lost sight of them. All others belong to whoever made them, usually Debian's
 * xendomains. Nobody may start a guest for which somebody else is responsible.
 *
 * This folder feeds the keeper (peer/common/keeper/keeper.h), and carries out what that decides. */
#ifndef PEER_GUESTS_GUESTS_H
#define PEER_GUESTS_GUESTS_H

#include <sys/queue.h>

#include "peer/daemon/provision/provision.h"

#include "peer/base/phrases.h"

/* ---- guests.c: the daemon's life ---- */

int guests_open(struct daemon *d, char *why, size_t cap);
void guests_load(struct daemon *d);
/* The host's boot id is known. */
void guests_boot(struct daemon *d);
void guests_turn(struct daemon *d, vi_time now);
vi_time guests_deadline(const struct daemon *d);
void guests_free(struct daemon *d);

bool guests_is_ours(const struct daemon *d, const struct vi_id *guest);
/* For images_hooks.kept_guest: the guests that this host keeps, running or not. */
const struct hv_description *guests_next_description(const struct daemon *d, unsigned *pos);
/* From now on no guest is started, and none that ends stays off. */
void guests_host_shuts_down(struct daemon *d);

/* ---- change.c: a command changes a guest ---- */

enum guest_spread {
    SPREAD_DONE,        /* no host would start the guest as it was */
    SPREAD_UNCONFIRMED, /* a standby still might */
    SPREAD_TAKEN        /* another host has the guest by now */
};
#define GUEST_UNCONFIRMED                                                                          \
    PHRASE_UNCONFIRMED ", so a failover may undo it: see `violin env protection`"

/* It must stay until `done` is called, which may be at once. */
struct guest_wait {
    struct vi_id guest;
    void (*done)(void *arg, enum guest_spread how);
    void *arg;

    LIST_ENTRY(guest_wait) link;
    vi_time until;
};

/* keeper_change() for a command. A guest without a description has nothing to change. False: the
 * call has its error. */
bool guests_change(struct daemon *d, struct rpc_call *call, const struct vi_id *guest,
                   const struct guest_change *c);
/* Ends a GUEST_INTEND with the hypervisor's answer. */
void guests_domain_answered(struct daemon *d, const struct vi_id *guest, int err);
/* The last step of each such command, also if the guest isn't protected. */
void guests_await_standby(struct daemon *d, struct guest_wait *w);

typedef bool guests_is_outdated(struct daemon *d, const struct vi_id *guest);
void guests_waits_turn(struct daemon *d, guests_is_outdated *at_standby);
void guests_waits_close(struct daemon *d);

/* ---- follow.c: records follow their domains ---- */

/* Has the record all that the list shows of this domain? */
bool guests_has_followed(const struct daemon *d, const struct kept_guest *g,
                         const struct hv_guest *domain);

/* Describes a running guest of `xl` as its record would, and stores nothing. Returns 0 and calls
 * `done` once, or returns a vi_err. */
int guests_describe_domain(struct daemon *d, const struct hv_guest *domain, hv_describe_done *done,
                           void *arg);

/* ---- moves.c: a guest's record goes with it ---- */

/* Completes a guest's description for its next host: by what was set, and what it was made from. */
void guests_describe(const struct daemon *d, const struct vi_id *guest, struct hv_description *out);
/* Adds the VLANs that its port has now. (follow.c) */
void guests_describe_vlans(const struct daemon *d, const struct vi_id *guest,
                           struct hv_description *out);
/* It has come by a migration. */
void guests_arrived(struct daemon *d, const struct handover_guest *offered);
/* Its host has died: the keeper keeps and starts it. False: there is no room for its record. */
bool guests_fail_over(struct daemon *d, const struct handover_guest *g);
/* Its migration was given up. */
void guests_stayed(struct daemon *d, const struct handover_guest *offered);
/* For handover_hooks.store. */
int guests_store_off(struct daemon *d, const struct handover_guest *offered, bool came);
/* It is on another host now. If it wasn't Violin's before, call this while the hypervisor's list
 * still has the guest, which tells its name. */
void guests_given(struct daemon *d, const struct vi_id *guest);
/* This host took it for its own, and has learnt better. */
void guests_disowned(struct daemon *d, const struct vi_id *guest);

/* ---- migrated.c ---- */

/* A running guest of `xl` becomes Violin's, as by a migration. It is described a moment later. */
void guests_keep(struct daemon *d, const struct hv_guest *have);
/* Has this host a record of it, and no domain? */
bool guests_is_unlisted(const struct daemon *d, const struct kept_guest *g);

/* ---- crashes.c ---- */

void guests_shut_down(struct daemon *d, const struct hv_event *ev);

/* ---- file.c: a guest's own file goes with it ---- */

/* Fetches it from a host that has the guest. */
void guests_file_fetch(struct daemon *d, const struct vi_id *guest, const struct vi_id *from);
/* Stores the one that has come from a backup. */
void guests_file_restored(struct daemon *d, const struct vi_id *guest, const char *text);
/* Answers CALL_GUEST_FILE. */
int guests_file_answer(struct daemon *d, const struct vi_id *from, const uint8_t *body, size_t len,
                       uint8_t *out);

/* ---- rpc.c ---- */

/* A format that takes the names of a guest and of its host. */
#define GUEST_LEFT_TO_XL "%s is off, and Violin doesn't keep it: `xl create` on %s starts it"

/* NULL unless exactly one guest of this name is kept here, and has no domain. */
struct kept_guest *guests_unlisted_named(struct daemon *d, const char *name_or_uuid);
/* Xen lists such a domain before it has its network cards. */
bool guests_is_being_built(struct daemon *d, const struct hv_guest *g);
/* Adds the guests that are off to the answer of `guests`. */
void guests_write_off(struct daemon *d, struct vi_writer *w);
void guests_do_show(struct daemon *d, struct rpc_call *call);
void guests_do_file(struct daemon *d, struct rpc_call *call);
void guests_do_start(struct daemon *d, struct rpc_call *call);
/* The same for a guest that is known already. */
void guests_start(struct daemon *d, struct rpc_call *call, const struct vi_id *guest);
void guests_do_stop(struct daemon *d, struct rpc_call *call);
void guests_do_reboot(struct daemon *d, struct rpc_call *call);
void guests_do_forget(struct daemon *d, struct rpc_call *call);

/* ---- restored.c ---- */

/* Keeps a guest whose disks have come from a backup. It is off. After an error it isn't kept,
 * unless it was before. */
int guests_restored(struct daemon *d, const struct hv_description *desc,
                    const struct handover_disk *disks, unsigned n);

/* ---- set.c, remove.c ---- */

void guests_do_set(struct daemon *d, struct rpc_call *call);
void guests_do_eject(struct daemon *d, struct rpc_call *call); /* eject.c */
void guests_do_remove(struct daemon *d, struct rpc_call *call);

/* ---- lock.c ---- */

void guests_do_lock(struct daemon *d, struct rpc_call *call);
void guests_do_unlock(struct daemon *d, struct rpc_call *call);

/* ---- whose.c ---- */

/* Answers CALL_WHOSE: which of some guests are on this host, or kept here. */
int guests_whose(struct daemon *d, const struct vi_id *from, const uint8_t *body, size_t len,
                 uint8_t *out);

#endif
