/* Decides who may run a protected guest, and restarts it elsewhere when its host dies: a pure core.
 * Every host has one, which is witness, owner and standby for any number of guests. README.md in
 * this folder has the words, the protocol and the reasons. */
#ifndef POLICY_SURVIVE_H
#define POLICY_SURVIVE_H

#include "policy/handover/handover.h"

#define SURVIVE_WITNESSES   5                       /* of one guest, at most */
#define SURVIVE_VOTERS      (SURVIVE_WITNESSES + 1) /* while one is being replaced */
#define SURVIVE_STANDBYS    2
#define SURVIVE_CANDIDATES  16   /* hosts that a hook proposes at a time */
#define SURVIVE_REPLICAS    1024 /* guests that a host owns or stands by for */
#define SURVIVE_REGISTERS   4096 /* that a host witnesses */
#define SURVIVE_MESSAGE_MAX 1100
#define SURVIVE_RECORD_MAX  640
#define SURVIVE_WHY         120
#define SURVIVE_TENURE      (12 * VI_SEC) /* the default */
#define SURVIVE_TENURE_MOST (120 * VI_SEC)
#define SURVIVE_ORDER_LAST  127

/* ---- a register's entry ---- */

/* The numbers of these enums are in messages and records. */
enum survive_state { SURVIVE_RUNS, SURVIVE_KEPT, SURVIVE_GIVEN, SURVIVE_ENDED };

struct survive_voter {
    struct vi_id host;
    uint64_t life;
};

/* What a host has of a guest. host is zero if there is none. */
struct survive_copy {
    struct vi_id host;
    struct vi_id id; /* chosen by a standby; for a target, the handover's id */
};

struct survive_entry {
    struct vi_id guest, env;
    enum survive_state state;
    uint64_t epoch;            /* of ownership, as handovers count it */
    struct survive_copy owner; /* with the copy from which it took the guest, if it did */
    struct survive_copy target;
    struct survive_copy standby[SURVIVE_STANDBYS]; /* only whole ones */
    bool disks;                                    /* the guest has writable disks */
    uint64_t recipe;                               /* a hash of what the guest is started from */
    unsigned order;                                /* guests with lower numbers are started first */
    vi_time lease;
    unsigned n_voters;
    struct survive_voter voter[SURVIVE_VOTERS];
    /* Two sets of voters, as masks. They differ while the witnesses change. */
    unsigned old_voters, new_voters;
};

/* ---- what this host has to do with a guest ---- */

enum survive_role {
    SURVIVE_STANDBY, /* or target */
    SURVIVE_TAKING,  /* it is the owner, and has yet to start the guest */
    SURVIVE_OWNER,
    SURVIVE_EVICTED,  /* another host has taken the guest: what is left here is being removed */
    SURVIVE_DISMISSED /* it is no standby any more: its copy is being given up */
};

enum survive_phase { SURVIVE_WATCHING, SURVIVE_PREPARING, SURVIVE_SETTLING, SURVIVE_HOLDING };

/* Could a standby start the guest? */
enum survive_fitness {
    SURVIVE_UNFIT,
    SURVIVE_GETTING_READY,
    SURVIVE_CROWDED, /* it has all of the guest, but no room now, or a rule is against it */
    SURVIVE_FIT
};

enum survive_mirror {
    SURVIVE_MIRROR_BROKEN, /* or there is none */
    SURVIVE_MIRROR_COPYING,
    SURVIVE_MIRROR_SYNCED, /* a successor's, which waits for SURVIVE_FX_FREEZE */
    SURVIVE_MIRROR_WHOLE,  /* and if it breaks, the guest's writes wait for SURVIVE_FX_UNMIRROR */
    SURVIVE_MIRROR_SLOW    /* it is whole, and holds the guest's writes up */
};

/* What an owner's guest lacks to outlive the host; the first that applies. */
enum survive_lack {
    SURVIVE_LACKS_NOTHING,
    SURVIVE_LACKS_WITNESSES,  /* too few hosts can be witnesses */
    SURVIVE_LACKS_TENURE,     /* the guest is paused, or isn't started */
    SURVIVE_LACKS_ENTRY,      /* the witnesses don't have RUNS */
    SURVIVE_LACKS_MIGRATES,   /* its disks are being migrated, and have no standby meanwhile */
    SURVIVE_LACKS_STANDBY,    /* no host was found */
    SURVIVE_LACKS_WHOLE_COPY, /* the standby isn't ready yet */
    SURVIVE_LACKS_ROOM,       /* every standby is crowded */
    SURVIVE_LACKS_QUORUM      /* without this host, too few witnesses answer */
};

struct survive_view {
    enum survive_role role;
    enum survive_phase phase;
    const struct survive_entry *entry; /* the latest that is known; valid until the next step */
    struct vi_id copy;                 /* a standby's own copy; zero: it is only the target */
    bool as_target; /* the fitness hook is asked for a migration, and not for that copy */
    bool awaited;   /* or for that copy, to which the guest then migrates */
    bool claiming;  /* a standby is taking the guest over, which needs its room */
    bool orphaned;  /* a standby: the owner's lease is over */
    bool off;       /* the guest is off, so only an order starts it */
    bool may_take;  /* a standby: its copy was whole once, and there is no better one */
    bool waits;     /* a standby: the lease is over, and it takes the guest at SURVIVE_EV_TAKE */
    bool unsure;    /* that needs `force`: the guest may still run, or the copy may lack writes */
    bool ordered;   /* it has that order */
    bool unfenced;  /* the owner's watchdog fails, so a standby is `unsure`. An owner has this, too.
                     */
    vi_time whole_at; /* by the wall clock: its copy has all writes until then. 0: it is torn. */
    /* The rest is an owner's. */
    bool free;     /* the guest needs no tenure */
    bool resigned; /* it doesn't renew, so that a standby takes over */
    vi_time until; /* of the tenure */
    /* The host to which it can migrate and keep its second copy; zero: there is none. */
    struct vi_id swaps_with;
    bool recipe_has_spread; /* a quorum has the entry, and each listed standby its recipe */
    bool off_has_spread;    /* the guest is off, and no listed standby would start it by itself */
    enum survive_lack lack;
    vi_time since;              /* when `lack` became NOTHING, or ceased to be */
    unsigned answering, ailing; /* masks of entry->voter */
    /* The standby that is getting ready or is crowded, or else the last host that refused. */
    struct survive_copy invited;
    const char *why; /* that host's reason; for a standby, its own. Never NULL. */
};

/* ---- what the core asks of its caller ---- */

/* About a guest that this host owns. */
struct survive_facts {
    bool known;  /* else the other fields say nothing */
    bool wanted; /* it should be protected, and can be */
    bool here;   /* the hypervisor has it, in whatever state */
    bool suspended;
    bool kept;     /* this host keeps it also while it is off */
    bool starting; /* this host means to start it */
    bool ended;    /* if it isn't here, that is no reboot */
    bool disks;
    bool disk_failed; /* a writable disk of it has failed on this host, or is missing */
    bool disk_grows;  /* a mirror has a fixed size, so the guest can have no standby for now */
    bool salvaged;    /* its migration leaves behind what its disks can't give */
    bool cannot_stay; /* a disk of it here can't become a standby copy as it is */
    bool needs_copy;  /* its migration can't make the destination its standby first */
    struct vi_id env;
    unsigned witnesses; /* 3 or 5 */
    unsigned order;     /* up to SURVIVE_ORDER_LAST */
    uint64_t epoch, recipe;
    uint64_t amends; /* a former recipe whose standbys are good for `recipe`, too; 0: none */
};

enum survive_record_kind { SURVIVE_RECORD_REGISTER = 1, SURVIVE_RECORD_REPLICA };

struct survive_record {
    enum survive_record_kind kind;
    struct vi_id key;
    size_t len; /* 0: the record is removed */
    uint8_t data[SURVIVE_RECORD_MAX];
};

struct survive_hooks {
    void *arg;
    /* Stores records. They are on the disk if it returns 0; else any of them may be. */
    int (*save)(void *arg, const struct survive_record *records, unsigned n);
    void (*facts)(void *arg, const struct vi_id *guest, struct survive_facts *out);
    /* Both propose up to SURVIVE_CANDIDATES living hosts, the best first, and return how many. This
     * host may be a witness. A host that doesn't know this protocol is passed over. */
    unsigned (*witnesses)(void *arg, const struct vi_id *env, struct vi_id *out);
    unsigned (*standbys)(void *arg, const struct vi_id *guest, struct vi_id *out);
    /* At a standby or a target, asked again and again. The caller fetches what is missing of
     * entry->recipe, and makes room for the disks' copy `copy`, unless the entry lists that copy as
     * whole. Being drained is no reason against the one standby of disks. It may call the functions
     * here that take a const core. */
    enum survive_fitness (*fitness)(void *arg, const struct survive_view *v, char why[SURVIVE_WHY]);
    /* At a standby: would the guest find no free CPUs here? Then another standby comes first. May
     * be NULL. */
    bool (*lacks_cpus)(void *arg, const struct vi_id *guest);
    /* At the owner, after the mirror's effect was taken. It may say why a mirror is broken. */
    enum survive_mirror (*mirror)(void *arg, const struct vi_id *guest, const struct vi_id *copy,
                                  char why[SURVIVE_WHY]);
    /* At a standby: may the entry's owner be gone for good? Then the last copy is kept. */
    bool (*owner_is_absent)(void *arg, const struct survive_entry *e);
    vi_time (*wall)(void *arg); /* only for telling people how old a copy is; never 0 */
    /* One of survive_fault_points is reached; may end the process. May be NULL. */
    void (*fault)(void *arg, const char *name);
    /* For tests: a replica has changed its role or its phase. May be NULL. */
    void (*changed)(void *arg, enum survive_role was_role, enum survive_phase was_phase,
                    enum survive_role role, enum survive_phase phase);
};

struct survive_config {
    struct vi_id self;
    uint64_t life; /* of the store: not 0, and another one after it was lost or restored */
    vi_time tenure;
    const struct handovers *handovers;
    struct survive_hooks hooks;
};

/* ---- events ---- */

enum survive_event_kind {
    /* At survive_deadline(). Also when facts, a fitness, a mirror or a handover have changed. */
    SURVIVE_EV_TICK,
    SURVIVE_EV_RECORD, /* before all other events, for each stored one: record, id, data */
    /* The host's boot id is `id`, and the handovers have read their journal. Until then this host
     * is only a witness. */
    SURVIVE_EV_BOOTED,
    SURVIVE_EV_MESSAGE, /* from the host `id`: data */
    /* Protect the guest `id`, which runs here. VI_EEXIST: it has a replica. VI_EAGAIN: not now.
     * VI_EFULL. It stays protected as long as its facts say `wanted` and `here`. */
    SURVIVE_EV_PROTECT,
    SURVIVE_EV_FENCED, /* the answer to SURVIVE_FX_FENCE: err, watchdog, watchdog_fails */
    SURVIVE_EV_DONE,   /* the work on the guest `id` has ended: err, why */
    /* Act as if this host had died, for the guest `id`. VI_ESTATE: it lacks something. */
    SURVIVE_EV_REHEARSE,
    /* An operator says that no other host runs the guest `id`, or will: it is free from now on. */
    SURVIVE_EV_RELEASE,
    /* The host `peer` runs the guest `id`. For an owner whose witnesses don't answer any more. */
    SURVIVE_EV_ELSEWHERE,
    /* An operator wants the guest `id` started here: force. VI_ESTATE: it won't `wait` here.
     * VI_EREFUSED: it is `unsure`. */
    SURVIVE_EV_TAKE,
    SURVIVE_EV_DRAINED, /* drained: owners look for other witnesses than this host */
    SURVIVE_EV_AILS,  /* ails: the store can't be written. Owners then don't count on this witness.
                       */
    SURVIVE_EV_LEAVE, /* this host shuts down: see survive_may_leave() */
    SURVIVE_EV_STOP   /* Violin is being stopped on purpose: see survive_stopped() */
};

struct survive_event {
    enum survive_event_kind kind;
    enum survive_record_kind record;
    struct vi_id id, peer;
    const uint8_t *data;
    size_t len;
    int err;
    const char *why;
    bool watchdog;       /* this host has one that works */
    bool watchdog_fails; /* it has none, although its operator hasn't switched that off */
    bool drained, ails;
    bool force;
};

/* ---- effects ---- */

enum survive_effect_kind {
    SURVIVE_FX_SEND,  /* data to peer, which is never this host */
    SURVIVE_FX_FENCE, /* give survive_tenures() to the agent; one at a time */
    /* Step the handovers with `handover`. Its PROGRESS is that of the mirror to `copy`. */
    SURVIVE_FX_HANDOVER,
    SURVIVE_FX_MIRROR,        /* begin to mirror the guest's disks to `copy` on peer */
    SURVIVE_FX_MIRROR_BESIDE, /* the same for a successor, beside the mirror that holds */
    /* Stop the guest's writes, and make the successor `copy` whole. If the guest's own disk fails
     * meanwhile, the facts must say so before that mirror is called broken. */
    SURVIVE_FX_FREEZE,
    SURVIVE_FX_ABANDON, /* end the mirror to the successor `copy`, which hasn't stopped them */
    /* Work, which is answered with SURVIVE_EV_DONE. A guest has one at a time. It is asked for
     * again after an error, and may be after a restart. */
    /* End the guest's mirrors, also those of an earlier process, and let its writes go on. */
    SURVIVE_FX_UNMIRROR,
    SURVIVE_FX_SWITCH, /* end the former mirror, and let the writes go on with `copy` */
    /* The guest is this host's, with `epoch`; it was peer's. Make `copy` the true copy of its
     * disks, unless they are true ones, and start it, unless it runs. */
    SURVIVE_FX_START,
    /* The guest is peer's, with `epoch`. Destroy it here without letting a write that waits
     * succeed, and make its disks old copies. */
    SURVIVE_FX_EVICT,
    SURVIVE_FX_DISCARD, /* make the guest's standby copies here old ones */
    /* The guest has migrated to peer, with `epoch`, and is suspended or gone here. End its mirror,
     * make its disks the standby copy `copy`, and accept one mirror of peer for that. With `equal`
     * that mirror needn't look for differences. VI_EREFUSED: they can't be that. */
    SURVIVE_FX_STAY
};

struct survive_effect {
    enum survive_effect_kind kind;
    struct vi_id guest, peer, copy;
    uint64_t epoch;
    bool equal;
    struct handover_event handover;
    size_t len;
    uint8_t data[SURVIVE_MESSAGE_MAX];
};

struct survive;
struct survive *survive_new(const struct survive_config *cfg, struct vi_rng *rng);
void survive_free(struct survive *s);
/* Returns 0, VI_EPROTO for a bad message or record, or as said at the event. */
int survive_step(struct survive *s, vi_time now, const struct survive_event *ev);
/* Takes the oldest effect. False: there is none. Take all before the next tick. */
bool survive_effect(struct survive *s, struct survive_effect *out);
vi_time survive_deadline(const struct survive *s);
/* For handover_config.allows. */
bool survive_allows(struct survive *s, const struct vi_id *handover, const struct vi_id *guest,
                    enum handover_gate gate);

/* ---- queries ---- */

/* A guest behind the fence. The agent keeps later times if it has been given some before. */
struct survive_tenure {
    struct vi_id guest;
    vi_time until;    /* then it is paused */
    vi_time reset_by; /* or else the host is reset by then */
};
/* Writes all of them, SURVIVE_REPLICAS at most, and returns how many. Other guests are free. */
unsigned survive_tenures(const struct survive *s, struct survive_tenure *out);

bool survive_find(const struct survive *s, const struct vi_id *guest, struct survive_view *out);
bool survive_next(const struct survive *s, unsigned *pos, struct survive_view *out);
/* Goes through the entries for which this host is a voter, and that haven't ended. *lease_until:
 * when the owner's lease ends here. */
const struct survive_entry *survive_witnessed(const struct survive *s, unsigned *pos,
                                              vi_time *lease_until);
/* Is this copy of this host listed as whole, or the owner's? */
bool survive_lists(const struct survive_entry *e, const struct vi_id *host,
                   const struct vi_id *copy);
bool survive_has_standby(const struct survive_entry *e);
/* Does that handover use the standby copy at its destination, instead of copying the disks? Then
 * *copy is the id of that. */
bool survive_rides(const struct survive *s, const struct vi_id *handover, const struct vi_id *guest,
                   struct vi_id *copy);
/* Has this drained host the standby copy of that guest, and is another host getting one? */
bool survive_is_relieved(const struct survive *s, vi_time now, const struct vi_id *guest);
/* May another part of Violin start the guest here? */
bool survive_may_start(const struct survive *s, vi_time now, const struct vi_id *guest);
/* After SURVIVE_EV_STOP: can this host's guests, and those that it witnesses, run on without it? */
bool survive_stopped(const struct survive *s);
/* After SURVIVE_EV_LEAVE: are the guests of all hosts that shut down, as far as this one has to do
 * with them, off and whole on their standbys? */
bool survive_may_leave(const struct survive *s, vi_time now);
/* How long the guests of a host wait before they are started elsewhere. */
vi_time survive_lease(vi_time tenure, bool watchdog);

/* The names of all fault points; the last entry is NULL. */
extern const char *const survive_fault_points[];

#endif
