/* What the files of the survive core share.
 *
 * Messages and other events only change the state. A tick then looks at every replica, stores what
 * has changed, and sends. So one write to the disk and one datagram serve many guests. */
#ifndef POLICY_SURVIVE_INTERNAL_H
#define POLICY_SURVIVE_INTERNAL_H

#include <sys/queue.h>

#include "policy/survive/wire.h"

#define VOICES        (2 * SURVIVE_VOTERS) /* of the entry that is known, and of a newer one */
#define INVITATIONS   (SURVIVE_STANDBYS + 1)
#define ACQUAINTANCES 128
#define LONG_AGO      (-24 * VI_HOUR)
/* In so many beats a host that lives is heard, even if one datagram is lost. */
#define HEARD_BEATS 2
/* An owner that resigns stays silent for so many leases, so that a standby can take over. */
#define RESIGNED_LEASES 2
/* In place of a tenure's end: the agent doesn't list the guest, or may or may not. */
#define UNFENCED     (-1)
#define FENCE_UNSURE (-2)

/* A register at one of its witnesses. */
struct witnessed {
    struct vi_id name;
    struct survive_memory memory;
    vi_time lease_until;
    bool dirty;
    bool owner_leaves;
};

/* What a witness has said to this host about one register. */
struct voice {
    struct survive_voter voter;
    vi_time heard; /* or when it was first asked */
    bool spoke, ails;
    enum survive_stay stay;
    /* The rest is about the present round. */
    bool agrees;
    vi_time asked; /* the latest question to which it agreed */
    vi_time wait;
    struct survive_stamp stamp;
    struct survive_ballot promised;
};

/* One question to all witnesses, with its repetitions. */
struct round {
    uint64_t token;
    vi_time began, asked, next;
    struct survive_stamp best; /* the highest among the answers */
    struct survive_entry entry;
};

/* How far a standby of disks is in taking the place of the present one. */
enum succession {
    SUCCESSION_NONE,
    SUCCESSION_FILLS,
    SUCCESSION_FROZEN /* the guest's writes may be stopped, until a switch or a release */
};

/* A standby or the target, as the owner sees it. */
struct invitation {
    struct survive_copy copy; /* host is zero: not used. id is zero until the host has named it. */
    uint64_t token;
    struct survive_stamp knows;
    uint64_t sent; /* the serial number of the latest entry that it was sent */
    enum survive_fitness fitness;
    vi_time heard, next, fitness_since;
    bool mirrored, whole, sent_off;
    bool off;     /* it knows that the guest is off */
    bool slow;    /* another host should stand by instead */
    bool drained; /* the same, although it would start the guest */
    bool listed;  /* in an entry that a quorum has */
    bool doomed;  /* it goes when a quorum has answered since doomed_at */
    vi_time doomed_at;
    enum succession succession;
    /* Not 0: it is a migration's source, listed before it has a mirror. The guest waits for that.
     */
    vi_time awaited_until;
    char why[SURVIVE_WHY];
};

/* The destination of a migration, while it becomes the standby. */
struct destination {
    struct survive_copy of; /* with the handover's id; zero: there is none */
    vi_time since;          /* it has been without a mirror */
    vi_time next_word;      /* to the handover */
    char why[HANDOVER_WHY]; /* the migration is given up; "": it isn't */
};

struct replica {
    struct survive_note note;
    bool dirty;      /* the note isn't on the disk as it is */
    bool role_saved; /* but its role is */
    bool over;       /* its record is to be removed */

    /* register.c */
    enum survive_phase phase;
    struct round round;
    struct voice voice[VOICES];
    struct survive_ballot ballot, highest;
    bool chosen;       /* HOLDING, and a quorum has note.entry */
    vi_time quorum_at; /* when the latest question was asked to which a quorum agreed */
    vi_time open_at;   /* since when a quorum would let this host in; VI_NEVER: it wouldn't */
    vi_time not_before;
    vi_time unanswered_since; /* by a quorum, while WATCHING; 0: one answers */
    vi_time grace_until;      /* for the owner to return after an outage */
    vi_time until;

    /* replica.c and fencing.c */
    bool working;
    enum survive_effect_kind work;
    vi_time work_at;
    unsigned failures;
    vi_time told, fenced; /* `until` as the agent was given it, and as it has confirmed */
    char why[SURVIVE_WHY];

    /* owner.c, voters.c and standbys.c */
    struct survive_facts facts;
    vi_time stands_since, next_probe; /* see is_stranded() */
    vi_time seen_at;                  /* the guest was here */
    vi_time off_since;
    bool moves_off; /* the guest migrates, and is off on both hosts */
    vi_time resigns_until, next_voters, next_invitation;
    vi_time next_exchange; /* of a slow standby */
    bool resigned, released;
    bool mirror_left; /* there may be a mirror that belongs to no invitation */
    struct invitation invited[INVITATIONS];
    struct {
        struct vi_id host;
        vi_time until;
    } shunned[SURVIVE_CANDIDATES];
    unsigned n_shunned;
    struct vi_id refused_by;
    enum survive_lack lack;
    vi_time since;

    /* migration.c */
    struct invitation target;
    bool accepted; /* the target has answered the offer */
    bool yielding, withdrawing, target_dropped;
    bool waits; /* the handover `waiter` stands at `gate` */
    struct vi_id waiter;
    enum handover_gate gate;
    vi_time next_overrule;

    /* swap.c */
    struct vi_id ridden; /* the target's standby copy, if the migration uses it */
    bool offers_to_stay, cannot_stay;
    bool has_disks; /* the incoming handover has made its disks the true ones */

    /* destination.c */
    struct destination destination;

    /* taker.c */
    vi_time owner_heard;
    /* Its owner has a new register of the guest, so the witnesses are asked about this one. */
    bool is_superseded;
    bool owner_leaves, relieved;
    struct {
        vi_time until;
        struct vi_id from; /* the owner that the operator was told of */
        bool force;
    } order;
};

/* A host that was asked whether it knows this protocol. */
struct acquaintance {
    struct survive_voter voter;
    enum survive_stay stay;
    bool ails;
    vi_time heard, asked, asking_since;
};

struct pending {
    TAILQ_ENTRY(pending) link;
    bool after_save; /* a datagram that tells of what isn't on the disk yet */
    struct survive_effect fx;
};
TAILQ_HEAD(pendings, pending);

struct survive {
    struct survive_config cfg;
    struct vi_rng *rng;
    vi_time now, next;
    vi_time beat, retry; /* between renewals, and between repetitions */
    bool booted;
    struct vi_id boot;
    enum survive_stay stay;
    vi_time stopped_at;
    bool ails; /* this host can't write its store */
    bool leaving;
    vi_time left_at;
    struct {
        bool asking, known, watchdog, watchdog_fails, changed;
        vi_time not_before;
        vi_time waits_since; /* for a good answer; VI_NEVER: it has come */
    } fence;
    vi_time next_save;
    bool store_fails;
    unsigned n_replicas, n_witnessed, n_pending;
    struct replica *replica[SURVIVE_REPLICAS];
    struct witnessed *witnessed[SURVIVE_REGISTERS]; /* by name */
    struct acquaintance acquaintance[ACQUAINTANCES];
    struct pendings outbox, effects;
    uint64_t refused; /* that had no room in them */
};

static inline bool is_self(const struct survive *s, const struct vi_id *host)
{
    return vi_id_equal(host, &s->cfg.self);
}

static inline bool is_owner(const struct replica *r)
{
    return r->note.role == SURVIVE_TAKING || r->note.role == SURVIVE_OWNER;
}

/* Asks for a tick at that time. A tick forgets earlier requests. */
static inline void wake_at(struct survive *s, vi_time at)
{
    if (at < s->next)
        s->next = at;
}

/* Has that time come? If not, there is a tick then. */
static inline bool is_due(struct survive *s, vi_time at)
{
    if (at > s->now)
        wake_at(s, at);
    return at <= s->now;
}

/* The same for all guests, so that their messages share datagrams. */
static inline vi_time next_beat(const struct survive *s)
{
    return (s->now / s->beat + 1) * s->beat;
}

/* For so long a witness's answer counts. */
static inline vi_time answers_last(const struct survive *s)
{
    return s->cfg.tenure / 2;
}

static inline void reach(const struct survive *s, const char *fault_point)
{
    if (s->cfg.hooks.fault)
        s->cfg.hooks.fault(s->cfg.hooks.arg, fault_point);
}

/* replica.c */
struct replica *replica_of_guest(const struct survive *s, const struct vi_id *guest);
struct replica *replica_named(const struct survive *s, const struct vi_id *name);
/* NULL: there is no room. */
struct replica *replica_add(struct survive *s, const struct survive_note *note);
/* The only function that changes a replica's role or phase. A new phase begins a new round. */
void replica_enter(struct survive *s, struct replica *r, enum survive_role role,
                   enum survive_phase phase);
/* Asks for work on the guest, unless some is under way or has just failed. */
void replica_work(struct survive *s, struct replica *r, enum survive_effect_kind work);
void replica_worked(struct survive *s, struct replica *r, int err, const char *why);
void replica_view(const struct survive *s, const struct replica *r, struct survive_view *out);

/* outbox.c */
/* NULL: there is no room; the next tick tries again. */
struct survive_effect *outbox_effect(struct survive *s, enum survive_effect_kind kind);
void outbox_put(struct survive *s, const struct vi_id *to, const struct survive_item *item,
                bool after_save);
/* Turns datagrams into effects, and delivers those for this host. */
void outbox_flush(struct survive *s, bool saved);
int outbox_deliver(struct survive *s, const struct vi_id *from, const uint8_t *data, size_t len);

/* records.c */
int records_load(struct survive *s, const struct survive_event *ev);
/* Stores all that has changed, and removes the replicas that are over. False: that has failed. */
bool records_save(struct survive *s);

/* fencing.c */
void fencing_tend(struct survive *s);
void fencing_answered(struct survive *s, const struct survive_event *ev);
/* Has the agent confirmed a tenure that isn't over? */
bool fencing_lets_run(const struct survive *s, const struct replica *r);
/* That, or has it confirmed that a guest which is off may not run? */
bool fencing_holds(const struct survive *s, const struct replica *r);
bool fencing_hangs(const struct survive *s);

/* witness.c */
/* NULL: there is no room, or it exists. */
struct witnessed *witness_add(struct survive *s, const struct vi_id *name);
void witness_asked(struct survive *s, const struct vi_id *from, const struct survive_item *q);

/* register.c */
void register_new_round(struct survive *s, struct replica *r);
void register_answered(struct survive *s, const struct vi_id *from, const struct survive_item *a);
void register_tend(struct survive *s, struct replica *r);
/* Begins a new register with this entry, which must be KEPT. */
void register_found(struct survive *s, struct replica *r, const struct survive_entry *e);
/* While r->chosen: writes this entry, unless it is the present one. */
void register_write(struct survive *s, struct replica *r, const struct survive_entry *e);
void register_learn(struct replica *r, const struct survive_stamp *stamp,
                    const struct survive_entry *e);
/* NULL: that voter was never asked. */
const struct voice *register_voice(const struct replica *r, const struct survive_voter *voter);

/* owner.c */
int owner_protect(struct survive *s, const struct vi_id *guest);
void owner_tend(struct survive *s, struct replica *r);
/* Changes *e to what the owner wants it to be, but for the voters. */
void owner_wish(struct survive *s, struct replica *r, struct survive_entry *e);
/* Must the guest be made free, because this host or its witnesses are being stopped? */
bool owner_parks(const struct survive *s, const struct replica *r);

/* off.c */
void off_look(struct survive *s, struct replica *r);
/* Are the standbys to leave the guest off? */
bool off_is_told(const struct replica *r);
/* Is the guest off, and whole on standbys that know it? Then it needs nobody to stay. */
bool off_rests(const struct replica *r);
/* Does this host shut down, and wait for the guest to rest? */
bool off_is_awaited(const struct survive *s, const struct replica *r, vi_time now);
/* At a standby: has it the last copy of a guest whose owner may be gone for good? */
bool off_has_last_copy(const struct survive *s, const struct replica *r);
void off_view(const struct survive *s, const struct replica *r, struct survive_view *out);
int off_order(struct survive *s, struct replica *r, bool force);
bool off_is_ordered(const struct survive *s, const struct replica *r);

/* survive.c */
/* Does another host count on this one as a witness or as a standby? */
bool survive_is_counted_on(const struct survive *s);

/* voters.c */
enum acquainted { HOST_ASKED, HOST_SILENT, HOST_KNOWN };
/* Does that host know this protocol, and answer now? Asks it if necessary. */
enum acquainted voters_acquaint(struct survive *s, const struct vi_id *host,
                                const struct acquaintance **out);
void voters_greeted(struct survive *s, const struct vi_id *from, const struct survive_item *item);
/* Gives the first entry of a register its witnesses. False: there aren't enough. */
bool voters_choose(struct survive *s, const struct replica *r, struct survive_entry *e);
void voters_wish(struct survive *s, struct replica *r, struct survive_entry *e);
/* The mask of the voters that answer, and whose stay is `worst` or better. */
unsigned voters_answering(const struct survive *s, const struct replica *r,
                          enum survive_stay worst);
/* The mask of the other hosts' voters that can't write. */
unsigned voters_ailing(const struct survive *s, const struct replica *r);

/* standbys.c */
void invitation_begin(struct survive *s, struct invitation *v, const struct survive_copy *copy);
void invitation_repeat(struct survive *s, struct replica *r, struct invitation *v);
void invitation_answered(struct survive *s, const struct vi_id *from, const struct survive_item *a);
/* This host begins to hold the register, in which it has found *e. */
void standbys_adopt(struct survive *s, struct replica *r, const struct survive_entry *e);
/* wanted: the guest should have standbys now. */
void standbys_tend(struct survive *s, struct replica *r, bool wanted);
void standbys_wish(const struct replica *r, struct survive_entry *e);
bool standbys_mirrored(const struct replica *r);
/* Has each listed standby said that it is ready for the latest entry? */
bool standbys_know_entry(const struct replica *r);
/* The standby of disks that is listed, and whose mirror holds; or NULL. */
const struct invitation *standbys_holder(const struct replica *r);
/* NULL: that host isn't invited. With a zero host it finds a free place. */
struct invitation *standbys_of_host(struct replica *r, const struct vi_id *host);
/* Its host isn't invited again for that time. */
void standbys_doom(struct survive *s, struct replica *r, struct invitation *v, vi_time shunned_for);
/* Forgets a standby whose successor is listed. */
void standbys_relieve(struct survive *s, struct replica *r, struct invitation *v);
/* The one that is nearest to starting the guest; NULL: none is invited. */
const struct invitation *standbys_best(const struct replica *r);

/* successor.c */
/* NULL: there is none. */
const struct invitation *successor_of(const struct replica *r);
bool successor_is_frozen(const struct replica *r);
/* Makes a standby that is ready the successor, if there can be one now. */
void successor_begin(struct survive *s, struct replica *r, struct invitation *v);
void successor_freeze(struct survive *s, struct replica *r, struct invitation *v);
/* Call it after standbys were doomed, and before any is forgotten. */
void successor_tend(struct survive *s, struct replica *r);
/* Sees to the mirror of any doomed standby. False: it can't be forgotten yet. */
bool successor_lets_go(struct survive *s, struct replica *r, const struct invitation *v);
bool successor_may_switch(const struct replica *r);
void successor_switched(struct survive *s, struct replica *r, int err);

/* destination.c */
bool destination_is_awaited(const struct replica *r);
bool destination_is(const struct replica *r, const struct vi_id *host);
/* Must that handover, which waits to offer the guest, wait for another standby first? */
bool destination_holds_back(struct survive *s, struct replica *r, const struct handover_view *v);
void destination_failed(struct replica *r, const char *why);
/* Forgets a destination whose handover has ended. */
void destination_tend(struct survive *s, struct replica *r);

/* taker.c */
void taker_invited(struct survive *s, const struct vi_id *from, const struct survive_item *q);
bool taker_watches(struct survive *s, const struct replica *r);
/* After a quorum has become open: how long this host waits before it claims the register. */
vi_time taker_delay(const struct survive *s, const struct replica *r);
/* May this host take the guest of note.entry? Then *e is the entry that says so. */
bool taker_claims(struct survive *s, struct replica *r, struct survive_entry *e);
void taker_settled(struct survive *s, struct replica *r);

/* swap.c */
/* Decides how that handover, whose target has just been named, treats the disks. */
void swap_plan(struct survive *s, struct replica *r, const struct handover_view *v);
/* Does this standby of disks outlast the migration that is open? Does any? */
bool swap_keeps(const struct replica *r, const struct invitation *v);
bool swap_has_copy(const struct replica *r);
/* A JOIN has come, perhaps from the target, which has taken the guest. */
void swap_invited(struct survive *s, struct replica *r, const struct survive_item *q);
/* Is this host the source, and has it yet to make its disks the copy that the entry lists? */
bool swap_is_due(const struct survive *s, const struct replica *r);
void swap_stayed(struct survive *s, struct replica *r);
/* For the entry *e by which the target takes the guest, and for the host that holds it. */
void swap_list_source(const struct survive *s, const struct replica *r, const struct vi_id *source,
                      struct survive_entry *e);
void swap_adopt(struct survive *s, struct replica *r, const struct survive_entry *e);
/* Is a copy listed that would miss the guest's writes? */
bool swap_holds_guest(const struct replica *r);

/* migration.c */
void migration_tend(struct survive *s, struct replica *r);
/* Is a handover of the guest under way that depends on this replica? */
bool migration_is_open(const struct replica *r);
/* Has this host said GO to that one, and not heard yet what came of it? */
bool migration_awaits(const struct survive *s, const struct replica *r, const struct vi_id *host);
/* Has the target's handover written OWNED, so that it keeps its copy until the register decides? */
bool migration_has_guest(const struct survive *s, const struct replica *r);

#endif
