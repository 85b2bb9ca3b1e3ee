/* This host as the daemon sees it: its guests and disks, which guests it owns, the room that is
 * promised to guests which are still to come, and the operator's orders for the whole host. */
#ifndef PEER_HOST_HOST_H
#define PEER_HOST_HOST_H

#include "peer/base/index/id_index.h"
#include "peer/daemon/core/rpc_fields.h"
#include "peer/common/link/client.h"
#include "policy/policy.h"
#include "xen/disks/disks.h"
#include "xen/hypervisor.h"
#include "peer/daemon/core/daemon.h"
#include "peer/common/keeper/keeper.h"
#include "peer/daemon/host/jobs.h"
#include "peer/daemon/host/lookup.h"
#include "peer/daemon/host/names.h"

/* The hypervisor's latest list of guests. */
struct host_guests {
    bool known;           /* a list has come since this process began */
    vi_time at;           /* when the list came */
    vi_time asked;        /* when it was asked for: it may lack whatever happened since */
    uint64_t dom0_cpu_ns; /* of the same look as the guests' counters; 0: not known */
    unsigned n;
    struct hv_guest guest[HV_GUESTS_MAX];
    struct id_index by_uuid;
};

/* Makes x the index of a list's UUIDs. */
void host_index_guests(struct id_index *x, const struct hv_guest *guests, unsigned n);

/* The agent's latest list of disks. */
struct host_disks {
    struct disks *ops; /* the agent's operations on disks; NULL: this host has no disks */
    bool known;        /* a list has come since this process began */
    bool looking;      /* a list is on its way */
    bool again;        /* disks have changed: ask for a new list at once */
    vi_time next_look;
    /* Sectors (512 bytes) that new disks may take once all spare copies are removed. What is
     * promised to arriving disks is still part of it: see host_disk_room_promised(). */
    uint64_t room;
    struct pool_budget pool;
    /* The latest true copies that an operator has had removed, as a ring. */
    struct removed_disk {
        struct vi_id id;
        vi_time until;
    } removed[DISKS_MAX];
    unsigned n_removed;
    unsigned n;
    struct disk_info disk[DISKS_MAX];
    struct id_index by_id;
};

/* Who promises room to guests that aren't here yet, as a mask. */
enum {
    HOST_BY_HANDOVER =
        1, /* they arrive, are taken over from a host that died, or wait in host_create() */
    HOST_BY_LEASE = 2,     /* kept for an environment that moves here */
    HOST_BY_PROVISION = 4, /* they are about to be made, or started */
    HOST_BY_ANY = 7,
    HOST_PROMISERS = 3
};

/* What other folders do when something changes here. peer/daemon/wiring.c fills them in. */
struct host_hooks {
    /* A list has come. host_guests() still returns the one before. */
    void (*change)(struct daemon *d, const struct hv_guest *guests, unsigned n);
    /* Marks the guests of the new list that can't migrate. */
    void (*pin)(struct daemon *d, struct hv_guest *guests, unsigned n);
    /* host_guests() returns the new list. */
    void (*listed)(struct daemon *d);
    /* The hypervisor can be reached, for the first time or again. */
    void (*hypervisor_known)(struct daemon *d);
    /* The mode has changed, or a pause has begun or ended. */
    void (*mode_changed)(struct daemon *d);
    unsigned (*promised[HOST_PROMISERS])(const struct daemon *d, uint64_t *kb, double *pct);
    uint64_t (*disk_room_promised)(const struct daemon *d, const struct vi_id *but);
    const struct job_source *jobs; /* ends with an empty one */
    /* The id of this host's operation with that method and subject; "": none is under way. */
    const char *(*operation)(const struct daemon *d, const char *method, const char *subject);
    /* The name of a guest that is being restored into the environment, or NULL. */
    const char *(*restored_into)(const struct daemon *d, const struct vi_id *env);
    /* These return 0, or an error with why if a lock forbids its deletion. */
    int (*check_guest_lock)(struct daemon *d, const struct vi_id *guest, char *why, size_t cap);
    int (*check_env_locks)(struct daemon *d, const struct vi_id *env, char *why, size_t cap);
    /* Returns 0, or an error with why if its environment or a lender forbids its saving. */
    int (*check_save)(struct daemon *d, const struct hv_guest *g, char *why, size_t cap);
    const struct hv_description *(*next_restored)(const struct daemon *d, unsigned *pos);
    vi_time (*rest_of)(const struct daemon *d, const struct vi_id *guest); /* of its downtime */
    /* Is one of its disks known to differ from its standby copy? */
    bool (*copies_differ)(const struct daemon *d, const struct vi_id *guest);
    struct vi_id (*only_receiver)(const struct daemon *d, const struct vi_id *env,
                                  const struct vi_id *guest, const char *name);
    const char *(*next_replicated)(const struct daemon *d, unsigned *pos);
    /* For names.h. */
    const char *(*guest_home)(const struct daemon *d, const struct vi_id *guest);
    const char *(*disk_home)(const struct daemon *d, const struct vi_id *disk);
    bool (*carries_backups)(const struct daemon *d);
    bool (*sleeps)(const struct daemon *d, const struct vi_id *member);
    bool (*wakes_host)(const struct daemon *d, const struct policy_needs *needs);
    unsigned (*failovers)(const struct daemon *d, struct policy_failover out[POLICY_GUESTS]);
    /* A guest has left, but what it leaves behind isn't destroyed or set aside yet. Or one that is
     * off has still to leave. */
    bool (*clears_up)(const struct daemon *d);
    const char *(*relieved_next)(const struct daemon *d, unsigned *pos);
    /* The guest belongs to another host, which this host didn't know any more. */
    void (*given)(struct daemon *d, const struct vi_id *guest);
    void (*shut_down)(struct daemon *d, const struct hv_event *ev); /* a guest has */
    void (*reported)(struct daemon *d); /* the list has got a guest's urgent report */
    /* A round of a guest's copy has ended, or the guest was suspended. */
    void (*copied)(struct daemon *d, const struct hv_event *ev);
    bool (*in_downtime)(const struct daemon *d); /* has a migrating guest just stopped? */
};

/* ---- room.c: the file systems that Violin writes to ---- */
void host_room_turn(struct daemon *d, vi_time now);
/* Is there no room for another record in `state-dir`, is that read-only, or does its disk stall? */
bool host_state_is_full(const struct daemon *d);

/* ---- guests.c: guests, and the hypervisor that runs them ---- */
/* The guests in the list are valid until the event loop's next iteration. */
const struct host_guests *host_guests(const struct daemon *d);
/* The guests of that list; NULL after the last. */
const struct hv_guest *host_first(const struct daemon *d);
const struct hv_guest *host_next(const struct daemon *d, const struct hv_guest *g);
/* Both return NULL if this host has no such guest. */
const struct hv_guest *host_guest(const struct daemon *d, const struct vi_id *uuid);
const struct hv_guest *host_guest_named(const struct daemon *d, const char *name_or_uuid);
/* Milliseconds since the guest was started here. UINT32_MAX: it has come by a migration, was here
 * before Violin, or has been for weeks. */
uint32_t host_guest_for(const struct daemon *d, const struct vi_id *uuid);
/* standstill.c: seconds for which a guest with so much memory is expected to stand still, if it
 * can't migrate live. For a guest that can, they are 0, unless its memory must be scanned. */
double host_standstill_s(const struct daemon *d, uint64_t kb);
double host_standstill_of(const struct daemon *d, const struct hv_guest *g);
/* Such a guest has left. Others are expected to be copied as fast. */
void host_standstill_measured(struct daemon *d, uint64_t kb, vi_time took);
/* What a live migration's downtime takes beside the last round and its scan, with the resume. */
vi_time host_standstill_rest(const struct daemon *d, const struct hv_guest *g);
void host_standstill_rest_measured(struct daemon *d, vi_time rest);
/* What keeps the policy, drains and environment moves from migrating a guest that could migrate.
 * `violin migrate GUEST HOST` still does. NULL: nothing. */
struct host_pin {
    const char *why, *remedy;
};
const struct host_pin *host_pinned(const struct daemon *d, const struct vi_id *guest,
                                   const char *name);
/* The entry in the witnesses' register, if they decide whether this host may run the guest; else
 * NULL. The pointer is valid until the event loop's next iteration. */
const struct survive_entry *host_guest_protected(const struct daemon *d, const struct vi_id *uuid);
/* Asks for a new list of guests in the loop's next iteration, since something has changed. Calls of
 * the control socket wait for it. */
void host_look_again(struct daemon *d);
/* The same after an operation that has made, started or ended a guest, which the present list and
 * the one on its way may not show. Returns the change's number, from 1. */
uint64_t host_guests_changed(struct daemon *d);
/* Does the list show the change with that number? */
bool host_guests_show(const struct daemon *d, uint64_t change);
/* Does it show all changes that host_guests_changed() has numbered? */
bool host_guests_are_current(const struct daemon *d);
/* Has the hypervisor told of a change that the list may lack? */
bool host_guests_are_behind(const struct daemon *d);
/* The figures of guests and machine are of this time or later. */
vi_time host_figures_of(const struct daemon *d);
/* Should periodic work wait, because a migrating guest is down? For some seconds at most. */
bool host_polls_wait(const struct daemon *d);
/* Pauses a guest that must not run here. */
void host_pause(struct daemon *d, const struct hv_guest *g);
struct hypervisor *host_hypervisor(const struct daemon *d);
/* Can the hypervisor be reached? */
bool host_hypervisor_there(const struct daemon *d);
/* The reason why nobody can say which guests this host has, as a sentence; NULL: they are known. */
const char *host_guests_unknown(const struct daemon *d);
/* The machine's memory and CPUs; all zero until the hypervisor has told them. */
const struct hv_host *host_machine(const struct daemon *d);
/* Has dom0 nearly all memory, as when Xen was started without `dom0_mem=`? */
bool host_dom0_has_all(const struct daemon *d);
struct agent_client *host_agent(const struct daemon *d);
/* Has the daemon read its journal, and resumed the migrations in it? Until then nobody knows which
 * guests are on their way. */
bool host_recovered(const struct daemon *d);
/* The agent doesn't answer, so the list of guests is outdated. */
bool host_is_stalled(const struct daemon *d, vi_time now);
void host_set_recovered(struct daemon *d);
/* Does the list have the operator's memory and weights? peer/daemon/convert/ sees to that. */
bool host_recalled(const struct daemon *d);
void host_set_recalled(struct daemon *d);

struct host *host_new(const struct host_hooks *hooks);
int host_guests_open(struct daemon *d, int link_fd, char *why, size_t cap);
void host_guests_turn(struct daemon *d, vi_time now);
vi_time host_guests_deadline(const struct daemon *d);
void host_close(struct daemon *d);

/* ---- status.c: for guest_status(d->keeper, guest), which says what state a guest is in ---- */
/* For keeper_hooks.view. */
void host_view(void *daemon, const struct vi_id *guest, struct guest_view *out);
/* The first writes the field `status`, and the second `state`, too. */
void host_put_status(struct vi_writer *w, unsigned state, unsigned reason, vi_time age);
void host_put_state(const struct daemon *d, struct vi_writer *w, const struct vi_id *guest,
                    enum guest_wording method);
/* Writes the field `job`. operation may be "". */
void host_put_job(struct vi_writer *w, const char *kind, const char *operation);

/* ---- disks.c: writable disks ---- */
const struct host_disks *host_disks(const struct daemon *d);
/* Both return NULL if this host is not known to have a copy of the disk. The pointer is valid until
 * the event loop's next iteration. */
const struct disk_info *host_disk(const struct daemon *d, const struct vi_id *id);
const struct disk_info *host_disk_named(const struct daemon *d, const char *name_or_id);
/* The copy that keeps a new disk from getting this name, even if it is a visitor's. */
const struct disk_info *host_disk_holding(const struct daemon *d, const char *name);
/* The guest on this host that uses the disk, or NULL. */
const struct hv_guest *host_disk_guest(const struct daemon *d, const struct vi_id *id);
/* Size of the disks that would migrate with the guest, in KiB. */
uint64_t host_disk_kb(const struct daemon *d, const struct hv_guest *g);
/* The part of that which a migration copies: all but the holes of sparse files and thin volumes. */
uint64_t host_disk_used_kb(const struct daemon *d, const struct hv_guest *g);
/* Returns what the disks take of another host's `room`. Those with a home of their own take none.
 */
uint64_t host_disk_space_kb(const struct daemon *d, const struct hv_disk *disks, unsigned n);
/* Is it a file in `disk-folder` of a host with a pool? `room` says nothing about its space then. */
bool host_disk_is_beside_pool(const struct daemon *d, const struct disk_info *k);
/* Has the operator taken a snapshot of one of these disks? */
bool host_has_snapshots(const struct daemon *d, const struct hv_disk *disks, unsigned n);
/* Would a failover lose some of this disk's? k may be NULL. */
bool host_standby_lacks_snapshots(const struct disk_info *k);
#define HOST_HAS_SNAPSHOTS                                                                         \
    "its snapshots would be lost: remove them, or use `violin migrate --drop-snapshots`"
/* Asks the agent for a new list, and calls then when it has come, but never before this function
 * has returned. If this returns an error, then is never called. */
int host_disks_ask(struct daemon *d, void (*then)(void *arg, int err), void *arg);
/* Has the agent give Violin's device to the guest that uses this disk directly. `done` is called as
 * `then` above. After its success the disk is listed, and not as direct. */
int host_disk_rebind(struct daemon *d, const struct vi_id *id, hv_done *done, void *arg);
/* Asks for a new list in the loop's next iteration, since something has changed. */
void host_disks_changed(struct daemon *d);
/* Call the first when an operator has ordered a disk's removal. Nobody needs its old copies then.
 */
void host_disk_is_unwanted(struct daemon *d, const struct vi_id *id);
bool host_disk_was_removed(const struct daemon *d, const struct vi_id *id);

/* ops stays the caller's. If it is NULL, no disk is ever known. */
int host_disks_open(struct daemon *d, struct disks *ops, char *why, size_t cap);
void host_disks_turn(struct daemon *d, vi_time now);
/* Call this after the event loop's last iteration. */
void host_disks_free(struct daemon *d);

/* ---- mode.c: the operator's orders for the whole host ---- */
bool host_paused(const struct daemon *d);
/* Seconds until the pause ends. */
double host_paused_for_s(const struct daemon *d);
bool host_draining(const struct daemon *d);
void host_set_draining(struct daemon *d, bool on);
/* Is the host drained, so that it may be switched off? */
bool host_drained(const struct daemon *d);
/* Goes through the names of guests whose standby copy is on this drained host until another host
 * has one. *pos begins at 0. NULL: there are no more. */
const char *host_relieved_next(const struct daemon *d, unsigned *pos);
/* How many guests on this host belong to environments, including those that are arriving. */
unsigned host_env_guests(const struct daemon *d);
void host_set_env_guests(struct daemon *d, unsigned n);
void host_mode_open(struct daemon *d);
/* The domain's mode, a constant text, is in force from now on. NULL: the configuration's is. */
void host_domain_mode(struct daemon *d, const char *mode);
void host_mode_configured(struct daemon *d, const char *mode);
void host_mode_turn(struct daemon *d);
void host_do_mode_get(struct daemon *d, struct rpc_call *call);
void host_do_mode_set(struct daemon *d, struct rpc_call *call);
void host_do_pause(struct daemon *d, struct rpc_call *call);
void host_do_resume(struct daemon *d, struct rpc_call *call);

/* ---- owners.c: which host owns a guest ---- */
/* Does this host own the guest? It does as long as it knows no other owner. */
bool host_owns(const struct daemon *d, const struct vi_id *guest);
/* 1 for a guest that never migrated. */
uint64_t host_guest_epoch(const struct daemon *d, const struct vi_id *guest);
/* NULL if no owner was ever written down. */
const struct guest_owner *host_owner_find(const struct daemon *d, const struct vi_id *guest);
void host_owner_set(struct daemon *d, const struct vi_id *guest, const struct vi_id *owner,
                    uint64_t epoch);
/* The same, for a guest that this host took for its own: its store was restored from a backup. */
void host_owner_learn(struct daemon *d, const struct vi_id *guest, const struct vi_id *owner,
                      uint64_t epoch);

/* ---- copies.c: guests that are paused because another host has them ---- */
#define HOST_COPIES    64
#define HOST_COPY_NAME 40 /* with NUL */

struct host_copy {
    bool used;
    struct vi_id guest;        /* the one that is paused here */
    struct vi_id original;     /* the other one: the same UUID, or another guest with its MAC */
    struct vi_id host;         /* where that one is */
    uint8_t mac[6];            /* that both have */
    char name[HOST_COPY_NAME]; /* of the original */
};

/* NULL: the guest isn't a copy, as far as this host knows. */
struct host_copy *host_copy(const struct daemon *d, const struct vi_id *guest);
/* Goes through all copies: *pos starts at 0, and NULL is the end. */
struct host_copy *host_copy_next(const struct daemon *d, unsigned *pos);
/* False: there are HOST_COPIES already. */
bool host_copy_set(struct daemon *d, const struct host_copy *is);
void host_copy_forget(struct daemon *d, const struct vi_id *guest);
void host_copies_load(struct daemon *d);

/* endings.c */
/* The guest is being asked to power off, or to reboot. */
void host_ending_note(struct daemon *d, const struct hv_guest *g, bool reboots);
/* That request has failed. */
void host_ending_forget(struct daemon *d, uint32_t domid);

/* reboots.c */
/* Is this the old or the new domain of a guest that is rebooting? */
bool host_reboots(const struct daemon *d, const struct hv_guest *g);
/* What rebooting guests need beyond the memory that their domains have now. */
uint64_t host_held_kb(const struct daemon *d);

/* starts.c */
/* Is less memory free than is promised, while guests can still give some up? */
bool host_memory_comes(const struct daemon *d);
/* As the hypervisor's `create`, or `restore_saved` for a saved guest, but waits for such memory.
 * promised: host_promised() counts this guest already. */
int host_create(struct daemon *d, const struct hv_description *desc, bool saved, bool promised,
                hv_restore_done *done, void *arg);

/* promises.c */
/* What arriving guests have already of the memory that is promised to them. */
uint64_t host_arrived_kb(const struct daemon *d);
/* Adds up what those of the mask `by` promise. Returns for how many guests; guests that are about
 * to be made count in kb and pct only. */
unsigned host_promised(const struct daemon *d, unsigned by, uint64_t *kb, double *pct);
/* Has this host room for a guest, beside what these have promised and what the asker holds?
 * Returns as policy_can_take(), or VI_EAGAIN without a hypervisor. */
int host_can_take(struct daemon *d, unsigned by, uint64_t kb, double pct, uint64_t held_kb,
                  double held_pct, char *why, size_t cap);
/* The same however busy its CPUs are. */
int host_has_memory(struct daemon *d, unsigned by, uint64_t kb, uint64_t held_kb, char *why,
                    size_t cap);
/* The policy's free memory is that of its last snapshot, some seconds old, with so much promised;
 * then: how much more than that is promised by now, of kb in all. */
void host_snapshot_taken(struct daemon *d, uint64_t promised_kb);
uint64_t host_promised_since(const struct daemon *d, uint64_t kb);
/* Notes that guests have come or gone, which the policy's last snapshot can't show. */
void host_outdate_snapshot(struct daemon *d);
/* Returns whether the policy's free memory may lack such a change, which lasts about a second. */
bool host_snapshot_is_outdated(const struct daemon *d);
/* Guests that are arriving by a handover. */
unsigned host_arrivals(const struct daemon *d);
/* Lists the guests for which this host stands by, and returns how many. */
unsigned host_failovers(const struct daemon *d, struct policy_failover out[POLICY_GUESTS]);
/* The host that replicates such a guest of this host. Zero: none does, or several do. */
struct vi_id host_only_receiver(const struct daemon *d, const struct vi_id *env,
                                const struct vi_id *guest, const char *name);
/* Names the environments of which this host has restore points. *pos begins at 0. */
const char *host_next_replicated(const struct daemon *d, unsigned *pos);
/* Sectors for disks that aren't made yet; those of the guest `but`, if not NULL, don't count. */
uint64_t host_disk_room_promised(const struct daemon *d, const struct vi_id *but);
/* Short for host_has_job() with JOBS_MOVING. Whoever begins a job asks host_job_admit(). */
bool host_is_moving(const struct daemon *d, const struct vi_id *guest);
/* Finds the migration under way that the disk takes part in. */
bool host_disk_handover(const struct daemon *d, const struct vi_id *disk, struct handover_view *v);
/* The guests whose restore is about to end here, from *pos = 0 on; NULL is the end. */
const struct hv_description *host_next_restored(const struct daemon *d, unsigned *pos);
/* Does a backup or restore need this host, if only for its stream? */
bool host_carries_backups(const struct daemon *d);
/* Has Violin put that member to sleep? Then it has no guests. */
bool host_member_sleeps(const struct daemon *d, const struct vi_id *member);
/* As `wakes_host` of struct policy_config. */
bool host_wakes_member(void *daemon, const struct policy_needs *needs);

#endif
