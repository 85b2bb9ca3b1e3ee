/* Has a record of each guest that this host keeps, or has migrated, and brings each kept guest into
 * the state that is wanted of it: also after a reboot of the host. A pure core.
 *
 * A guest has one operation under way at most. The next one follows from what is wanted and what
 * the hypervisor's list shows. What is wanted is on the disk before anything is done for it. */
#ifndef PEER_KEEPER_KEEPER_H
#define PEER_KEEPER_KEEPER_H

#include "peer/common/keeper/change.h"
#include "peer/common/keeper/may_run.h"
#include "peer/common/keeper/record.h"
#include "peer/common/keeper/settings.h"
#include "peer/common/keeper/status.h"

/* Records. Beyond that, the guest that went to another host longest ago is forgotten. */
#define KEEPER_GUESTS 1664
#define KEEPER_MADE   1024 /* guests that Violin made, on one host */

/* A guest that has had no domain for so long was ended or saved by its owner, and doesn't reboot.
 */
#define KEEPER_GONE_FOR_GOOD (10 * VI_SEC)

/* How far the start of a guest is whose host has died. */
enum keeper_failover {
    FAILOVER_NONE,
    FAILOVER_BUILDS,
    FAILOVER_BUILT, /* its domain is there, and paused until the next list */
    FAILOVER_DONE,
    FAILOVER_FAILED /* see its `why` */
};

enum watched_domain { DOMAIN_UNKNOWN = 0, DOMAIN_OURS = -1, DOMAIN_NONE = -2 };

/* Who else has a guest. */
struct guest_found {
    bool same; /* the guest itself, and not only one of its name */
    char host[HV_NAME_MAX];
};

struct keeper_hooks {
    void *arg;
    /* The row is on the disk, or gone, when these return 0. */
    int (*save)(void *arg, enum guest_row row, const struct vi_id *key, const uint8_t *data,
                size_t len);
    int (*forget)(void *arg, enum guest_row row, const struct vi_id *key);
    void (*view)(void *arg, const struct vi_id *guest, struct guest_view *out);
    /* Fills in leased, vouched, network, host_shuts_down and host_is_copy. */
    void (*facts)(void *arg, const struct guest_record *g, struct run_facts *out);
    /* Asks the other hosts, and is called again and again until they have answered. */
    enum run_elsewhere (*elsewhere)(void *arg, const struct guest_record *g,
                                    struct guest_found *out);
    /* The same for its shared disks, with a sentence in why. May be NULL. */
    enum run_writers (*writers)(void *arg, const struct guest_record *g, char *why, size_t cap);
    /* Are guests started after a reboot if they ran before? */
    bool (*restarts)(void *arg);
    /* That of the environment. May be NULL. */
    unsigned (*priority)(void *arg, const struct vi_id *env);
    /* Has its home domain removed it? Then the guests that Violin made of it go, too. */
    bool (*env_gone)(void *arg, const struct vi_id *env);
    /* A guest with writable disks that were made with it has gone, and left old copies here. */
    void (*left)(void *arg, const struct guest_record *g);
    /* Reaches a named fault point, which may end the process. May be NULL. */
    void (*fault)(void *arg, const char *name);
};

/* CHECK and DISKS are only asked for while a guest is made: peer/daemon/provision/core.h. */
enum keeper_op {
    KEEPER_OP_CHECK, /* could the guest be made here? */
    KEEPER_OP_CREATE,
    KEEPER_OP_RUN,
    KEEPER_OP_SHUTDOWN,
    KEEPER_OP_DESTROY,
    /* Makes those of the guest's disks that aren't here. VI_EAGAIN: one is being made since an
     * earlier request. */
    KEEPER_OP_DISKS,
    KEEPER_OP_WIPE, /* removes those that are here */
    KEEPER_OP_SAVE,
    KEEPER_OP_RESTORE, /* takes the place of CREATE for a saved guest */
    /* VI_ENOTFOUND: the guest has no file. VI_EAGAIN: that is being written or read. */
    KEEPER_OP_FIND_SAVED
};

enum keeper_effect_kind {
    KEEPER_FX_OPERATE, /* answer with keeper_done() */
    KEEPER_FX_TELL     /* put text into the history of the guest of that name */
};

struct keeper_effect {
    enum keeper_effect_kind kind;
    struct vi_id guest;
    enum keeper_op op;
    uint32_t domid;
    bool falls_back; /* KEEPER_OP_CREATE: from guest_fallback(), and not from its record */
    char name[HV_NAME_MAX];
    char text[2 * HV_NAME_MAX + GUEST_WHY];
};

/* A record, and what is being done for its guest. */
struct kept_guest {
    struct guest_record is;
    bool starting;
    unsigned starts; /* grows with each start: what other hosts said before doesn't count for it */
    bool cleared;    /* while starting: no other host has it, and they aren't asked again */
    /* Until then, its start waits for its receivers to say that it wasn't recovered. */
    vi_time asks_receivers_until;
    enum keeper_failover failover;
    enum guest_reason reason;
    char why[GUEST_WHY]; /* it isn't as it should be; "": nothing is wrong */
    bool lacks_vlans;    /* that is why its last start was refused */

    unsigned revision;              /* grows with each change of its description */
    bool asks_domain;               /* this process awaits the outcome of is.intent */
    struct guest_settings settings; /* as its description has them */
    struct node_job node_job;       /* the same */

    /* saved.c */
    struct guest_saving {
        char failure[GUEST_WHY]; /* why its latest save has failed; "": it hasn't */
        vi_time since;           /* when the hypervisor was first asked for that save */
        struct vi_id job;        /* its environment's job that has last ordered a save or start */
        bool is_beside_file; /* its paused domain has outlasted a restore that has left the file */
        bool is_called;      /* a user has tried to connect to it since the queue has saved it */
    } save;

    /* order.c */
    struct guest_turn {
        bool queued;   /* its start is one of several, and not an order for it alone */
        vi_time began; /* when its turn came; 0: it hasn't */
        vi_time delays_until;
    } turn;

    /* For peer/daemon/guests/, and zero when the guest comes. */
    struct guest_watch {
        bool describing;
        unsigned failures; /* to describe it, in a row */
        vi_time describe_again;
        vi_time missing;       /* since when it is not in the hypervisor's list; 0: it is */
        vi_time vlans_seen;    /* when its port last had those of its record */
        uint32_t shut_down;    /* its latest domain that has ended by itself */
        bool ends_at_crash;    /* its domain is destroyed then, whatever was set since */
        bool stopped;          /* a command has asked it to power off, and it was still listed */
        bool stays_stopped;    /* it has done so, and hasn't been seen to run since */
        bool moves_off;        /* its latest migration was one without a domain */
        bool destination_seen; /* since it has left, to take part in its environment */
        /* Once it has left. Its record then has the name in its file, which may be an older one. */
        char last_name[HV_NAME_MAX];
        /* Hashes of its domain: in the latest list, and as the record has it. */
        uint64_t listed, followed;
        /* Its latest domain, to notice one that `xl` builds: a domid or a watched_domain. */
        int domain;
        char refusal[GUEST_WHY]; /* why it can't be described; "": it can, or waiting helps */
    } watch;

    /* For peer/daemon/policy/off.c: why a drain has left it here; "": it hasn't tried yet. */
    char stays[GUEST_WHY];

    struct guest_crashes {
        unsigned n; /* in a row */
        vi_time at; /* of the last one, or of the start after it */
        uint32_t domid;
        bool down; /* it hasn't run since */
    } crashes;

    /* The core's own. */
    bool used;
    unsigned rows; /* that the store has, as a mask */
    vi_time busy_since;
    bool unsaved, owner_unsaved; /* the store is behind, and the tick tries again */
    bool busy, wiped;
    bool unpaused; /* and no list has come since */
    bool ordered;  /* an operator waits for this start of a migrated guest */
    bool was_off;  /* before that order, it wasn't waiting to be started anyway */
    bool vouched;  /* for this start, an operator says that no silent host uses its shared disks */
    bool attended; /* a command has asked for this start, and is told if it fails */
    /* Why libxl has just refused its edit, so that it is built without; "": it hasn't. */
    char edit_refusal[GUEST_WHY];
    vi_time again; /* the next operation may begin */
    vi_time alone; /* when no other host had it, if its shared disks are asked for since; else 0 */
    vi_time stop_ordered_at; /* by its environment's job, which ends a start that waits */
    vi_time turn_came_at;    /* when a start has last said that its job has its turn */
};

/* ---- keeper.c: the core's life ---- */

struct keeper;
struct keeper *keeper_new(const struct vi_id *self, const struct keeper_hooks *hooks);
void keeper_free(struct keeper *k);
/* Each ROW_GUEST and ROW_OWNER is handed in first. Returns VI_EPROTO or VI_EFULL for one that can't
 * be used. */
int keeper_load(struct keeper *k, enum guest_row row, const struct vi_id *key, const uint8_t *data,
                size_t len);
/* The host's present boot is known. Guests that ran in an earlier one have ended with it. */
void keeper_booted(struct keeper *k, const struct vi_id *boot);

/* ---- keeper.c: reading ---- */

struct kept_guest *keeper_find(const struct keeper *k, const struct vi_id *guest);
/* The same, for a guest of that origin which is kept here. */
struct kept_guest *keeper_kept(const struct keeper *k, const struct vi_id *guest,
                               enum guest_origin origin);
/* Begin with *pos = 0. NULL: there are no more. */
struct kept_guest *keeper_next(const struct keeper *k, unsigned *pos);
/* How many guests that Violin made are kept here: of one environment, or of all (NULL). */
unsigned keeper_count_made(const struct keeper *k, const struct vi_id *env);
/* This host owns a guest as long as it knows no other owner. */
bool keeper_owns(const struct keeper *k, const struct vi_id *guest);
/* Does this host mean to run it, though it may not be in the hypervisor's list now? */
bool keeper_means_to_run(const struct keeper *k, const struct kept_guest *g);
bool keeper_fails_over(const struct kept_guest *g);
/* Has a receiver said so, or may one still say so? */
bool guest_may_be_recovered(const struct kept_guest *g, vi_time now);
void keeper_view(const struct keeper *k, const struct vi_id *guest, struct guest_view *out);

/* ---- keeper.c: changing records. Each returns 0 or a vi_err. wall: the wall clock. ---- */

/* It holds in memory also if it can't be written, and the tick tries again. */
int keeper_set_owner(struct keeper *k, vi_time wall, const struct vi_id *guest,
                     const struct vi_id *owner, uint64_t epoch);
/* Keeps a guest that has just been made, and starts it. After an error it isn't kept. */
int keeper_made(struct keeper *k, const struct guest_record *made);
/* Keeps a guest that has come, or stays after all. runs: it has run here since the host booted.
 * After VI_EIO it is kept, but only until this process ends. */
int keeper_arrived(struct keeper *k, vi_time wall, const struct guest_record *come, bool runs);
/* The same for one that is off. start: as if an operator had ordered that. */
int keeper_arrived_off(struct keeper *k, vi_time wall, const struct guest_record *come, bool start);
/* Writes all of its record again. */
int keeper_store(struct keeper *k, struct kept_guest *g);
/* Another host keeps it from now on. name: NULL if the record has it. */
int keeper_given(struct keeper *k, vi_time wall, const struct vi_id *guest, const char *name);
/* Forgets all but its owner. */
int keeper_forget(struct keeper *k, struct kept_guest *g);
/* The only function that changes the description of a guest which is here. Errors are those of
 * guest_apply() and VI_EIO, and nothing has changed then. But an intent ends in memory in any case:
 * the next process would find it, and ask the domain. */
int keeper_change(struct keeper *k, struct kept_guest *g, const struct guest_change *c);
/* Makes or renews the record of a guest that stays `xl`'s. It has no other record. */
int keeper_remember(struct keeper *k, vi_time wall, const struct hv_description *outline);
/* Sets is.renews. It holds in memory also if it can't be written. */
int keeper_set_renews(struct keeper *k, struct kept_guest *g, bool renews);
/* Sets is.recovered_on, likewise, and ends the wait for the receivers. */
int keeper_set_recovered(struct keeper *k, struct kept_guest *g, const struct vi_id *on);
/* It runs. */
int keeper_seen_running(struct keeper *k, struct kept_guest *g);
/* Sets is.ending, likewise in memory also if it can't be written. */
int keeper_set_ending(struct keeper *k, struct kept_guest *g, enum guest_ending ending);
/* A migrated guest has ended, and stays off. It does so in memory also if that can't be written. */
int keeper_off(struct keeper *k, struct kept_guest *g);
/* An operator wants a migrated guest to run. If that fails it is off again, and `why` has the
 * reason. VI_EINVAL: it has no description. */
int keeper_order_start(struct keeper *k, struct kept_guest *g);
/* The start that is under way doesn't wait for silent hosts that may use its shared disks, nor for
 * a choice between the guest and its recovered copy. */
void keeper_vouch(struct kept_guest *g);
/* Makes one attempt to start a guest that the witnesses have given to this host. */
void keeper_fail_over(struct keeper *k, struct kept_guest *g);
/* It is about to be powered off, and is started when this process starts again: even if the host
 * isn't rebooted after all. */
int keeper_start_later(struct keeper *k, struct kept_guest *g);
/* After an error the guest's `why` has it. WANT_KILL and WANT_REMOVE discard its saved memory. */
void keeper_want(struct keeper *k, struct kept_guest *g, enum guest_want want);

/* ---- crashes.c ---- */

/* The guest's domain has crashed. restart: it is started again, later with each crash in a row. */
void keeper_crashed(struct keeper *k, vi_time now, struct kept_guest *g, uint32_t domid,
                    bool restart);
/* Notices that it runs again, has been stable, or was stopped. */
void keeper_look_at_crashes(struct keeper *k, vi_time now, struct kept_guest *g);

/* ---- steps.c: starting, stopping and removing ---- */

void keeper_tick(struct keeper *k, vi_time now, vi_time wall);
/* The hypervisor has given a new list. */
void keeper_listed(struct keeper *k);
/* The other hosts have answered what keeper_hooks.elsewhere has asked about this guest. */
void keeper_answered(struct keeper *k, const struct vi_id *guest);
vi_time keeper_deadline(const struct keeper *k);
/* Returns the oldest effect that wasn't taken yet, or NULL. It is valid until the next call. */
const struct keeper_effect *keeper_effect(struct keeper *k);
void keeper_done(struct keeper *k, vi_time now, const struct vi_id *guest, enum keeper_op op,
                 int err, const char *why);

#endif
