/* The state of protect/, and what its files share. */
#ifndef PEER_PROTECT_INTERNAL_H
#define PEER_PROTECT_INTERNAL_H

#include <sys/queue.h>

#include "peer/common/link/fence.h"
#include "peer/daemon/protect/protect.h"
#include "peer/daemon/protect/recipe.h"
#include "peer/daemon/standby/standby.h"
#include "xen/storage_id.h"

/* If the agent needs longer for a step, another host should stand by. */
#define PROTECT_STEP_MOST  (30 * VI_SEC)
#define PROTECT_SETS_ASIDE "it sets its former copy of the disks aside"

/* A guest that this host protects, is about to, or stands by for. Callbacks get a pointer to it, so
 * it stays while `busy` or `working`. */
struct protected_guest {
    LIST_ENTRY(protected_guest) link;
    struct daemon *d;
    struct vi_id guest;
    uint64_t hash; /* of the recipe; 0: there is none */
    struct recipe recipe;

    /* One step at a time rebinds a disk, or prepares this host as its standby. */
    bool busy;
    vi_time again; /* the next step may begin */
    bool refused;  /* the last one has failed in a way that waiting doesn't mend */
    char why[SURVIVE_WHY];

    /* own.c and warn.c */
    vi_time needed_at, began;
    uint32_t domid; /* that the recipe has followed; 0: none in this process */
    bool ends;      /* its present protection must end */
    bool said_holds;

    /* follow.c */
    uint64_t amends;             /* see survive_facts */
    struct vi_id former_standby; /* it has the unchanged disks of a protection that begins anew */

    /* release.c */
    vi_time released_until; /* its protection doesn't begin again before */

    /* fitness.c */
    struct vi_id copy;
    bool checked, prepared; /* for that copy */
    bool amended;           /* the recipe has changed since that copy was listed */
    bool inherited;         /* that copy was named by an earlier process */
    struct vi_id owner;     /* zero: this host doesn't stand by */
    unsigned order;
    bool fits;
    vi_time proved_at; /* when this host has last confirmed its shared disks; 0: never */
    bool expected;     /* this host takes part in the guest's environments, because it may come */

    /* prepare.c */
    struct vi_id awaited; /* the copy to which the guest migrates as soon as that is whole */
    unsigned n_generations, n_wishes;
    uint64_t generations[HANDOVER_DISKS]; /* of the true copies; 0: not known */
    char wishes[HANDOVER_DISKS][HOME_WISH];
    struct vi_id compared; /* at the owner: the standby copy whose RAID is asked for */
    vi_time compared_since, compare_again;
    unsigned raid_known;          /* mask of the recipe's disks */
    uint8_t raid[HANDOVER_DISKS]; /* of that copy */

    /* start_order.c */
    struct guest_start start;
    vi_time queued_at, not_before;
    bool start_failed;  /* that was its latest work */
    vi_time ordered_at; /* when an operator has last asked for the start of this one guest */

    /* work.c */
    bool working;
    bool writer_named; /* an event has said whose disk keeps the guest from starting */
    enum survive_effect_kind work;
    uint64_t ticket; /* its place in the queue; 0: it has begun */
    vi_time work_began;
    enum keeper_failover failover; /* as last seen, while the keeper starts it */
    struct vi_id peer, start_from; /* or the copy that stays, or is switched to */
    bool equal;
    uint64_t epoch;
    vi_time step_due; /* a standby's agent should have answered then; 0: it wasn't asked */
};

struct protect {
    LIST_HEAD(, protected_guest) guests;
    uint64_t life;
    bool changed; /* something that the core's hooks tell */
    uint64_t mirror_changes;
    uint64_t tickets;
    bool drained;
    bool fence_known;
    struct fence_facts fence;
    vi_time opened, next_look, next_warning;
    bool ails;
    vi_time next_try;    /* of the disk */
    vi_time next_absent; /* absent.c */
    bool leaving;
    vi_time stop_by; /* 0: Violin isn't being stopped */
    /* Why the hypervisor can't describe each guest of host_guests(); "": it can. */
    char indescribable[HV_GUESTS_MAX][sizeof((struct hv_guest){0}).why_not];
    bool settling; /* a stray disk */
};

/* protect.c */
int protect_step(struct daemon *d, const struct survive_event *ev);

/* protected.c */
struct protected_guest *protected_find(const struct daemon *d, const struct vi_id *guest);
/* Finds or makes it. NULL: out of memory. */
struct protected_guest *protected_get(struct daemon *d, const struct vi_id *guest);
/* Stores an encoded recipe, and makes it the guest's. */
int protected_set_recipe(struct protected_guest *pg, const uint8_t *data, size_t len);
/* Ends a step. After an error the next one waits a little. */
void protected_step_ended(struct protected_guest *pg, int err, const char *why);
/* A step: gets the recipe with this hash from that host. */
void protected_fetch(struct protected_guest *pg, const struct vi_id *host, uint64_t hash);
struct standby_disks protected_disks(const struct protected_guest *pg);
bool protected_has_disk(const struct protected_guest *pg, const struct vi_id *disk);
/* Does the replica of another guest still name one of its disks? `xl` gives a guest a new UUID at
 * each start, and clearing the old one away must not hit the new one's mirror or copy. */
bool protected_shares_disk(const struct protected_guest *pg);
const char *protected_name(const struct daemon *d, const struct vi_id *guest);
void protected_load(struct daemon *d);
/* Forgets those that nobody needs any more. */
void protected_sweep(struct daemon *d, vi_time now);

/* own.c */
/* The guest's environment, if this host should protect the guest; else NULL. */
const struct env *protect_ordered(struct daemon *d, const struct hv_guest *g);
void protect_look_at_guests(struct daemon *d, vi_time now);
/* Does that handover take along other disks than those of the guest's recipe? */
bool protect_moves_other_disks(const struct daemon *d, const struct vi_id *handover);
void protect_facts(void *arg, const struct vi_id *guest, struct survive_facts *out);
/* Its record, if this host could start it again; else NULL. */
const struct kept_guest *protected_kept(const struct protected_guest *pg);
/* Founds its register. False: that isn't possible now. */
bool protected_enrol(struct protected_guest *pg);

/* follow.c */
/* Makes the recipe from the guest's record. False: it doesn't have all of that yet. */
bool protected_follow(struct protected_guest *pg);
/* Protects the guests anew that are off, and whose records ask for it. */
void protect_renew_stopped(struct daemon *d);

/* hosts.c and fitness.c: hooks of the core */
unsigned protect_witnesses(void *arg, const struct vi_id *env, struct vi_id *out);
unsigned protect_standbys(void *arg, const struct vi_id *guest, struct vi_id *out);
bool protect_lacks_cpus(void *arg, const struct vi_id *guest);
enum survive_fitness protect_fitness(void *arg, const struct survive_view *v,
                                     char why[SURVIVE_WHY]);

/* A step: asks the hypervisor whether it could start a guest with this description. */
void protected_check(struct protected_guest *pg, struct hv_description *desc);

/* prepare.c. A step: makes the standby copy pg->copy. */
void protected_prepare(struct protected_guest *pg);
/* Asks the standbys of this host's guests how redundant their copies are. */
void protect_compare_raid(struct daemon *d, vi_time now);
/* Says which disks would have less redundancy after a failover; "": none. */
void protected_say_loss(const struct protected_guest *pg, const struct survive_copy *copy,
                        char out[PROTECT_WHY]);

/* proof.c */
bool protected_has_shared_disks(const struct protected_guest *pg);
bool protected_proof_is_due(const struct protected_guest *pg);
/* A step: gets proofs from the owner, and goes on with protected_check(). */
void protected_prove(struct protected_guest *pg);

/* work.c */
void protect_work(struct daemon *d, const struct survive_effect *fx);
void protect_work_turn(struct daemon *d);

/* start_order.c */
/* At the owner: adds to a recipe's description how long its standby waits for earlier guests. */
void protect_note_wait(struct daemon *d, const struct kept_guest *g, struct hv_description *desc);
void protect_drop_wait(struct hv_description *desc);
/* At the standby, when the core asks for the start. */
void protected_queue_start(struct protected_guest *pg);
bool protected_awaits_turn(const struct protected_guest *pg);
bool protected_stays_off(const struct protected_guest *pg);

/* protect.c: returns whether the agent lacks a watchdog that the setting `watchdog` asks for. */
bool protect_watchdog_fails(const struct daemon *d, const struct fence_facts *f);

/* absent.c */
bool protect_owner_is_absent(void *arg, const struct survive_entry *e);
void protect_warn_of_absent(struct daemon *d, vi_time now);

/* warn.c */
void protect_warn(struct daemon *d, vi_time now);

static inline bool protect_owns(const struct survive_view *v)
{
    return v->role == SURVIVE_OWNER || v->role == SURVIVE_TAKING;
}

/* strays.c */
void protect_settle_strays(struct daemon *d);

#endif
