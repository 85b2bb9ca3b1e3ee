/* The state of guests/, and what its files share. */
#ifndef PEER_GUESTS_INTERNAL_H
#define PEER_GUESTS_INTERNAL_H

#include <sys/queue.h>

#include "peer/daemon/guests/guests.h"
#include "peer/daemon/guests/meant.h"
#include "xen/xl_file.h"

/* The file for xendomains: a line with UUID and name for each guest. */
#define TOLD_MOST ((2 * KEEPER_GUESTS + PROVISION_HERE) * (VI_UUID_TEXT + HV_NAME_MAX + 1) + 1)

/* The question to all members whether they have guests that are to be started here: whose.c. */
struct whose_wanted {
    bool used, known;
    bool same;                /* it has this guest itself, not only one of its name */
    bool old;                 /* the host last looked at its guests before the question began */
    struct vi_id guest, host; /* host: that has it; zero: none has */
    struct vi_id named;       /* whose_question */
    enum whose_state state;
    vi_time since, asked; /* asked: when somebody wanted to know it last */
    vi_time as_of;        /* the oldest list among this round's answers; 0: they don't count */
    unsigned start;       /* kept_guest.starts */
    unsigned
        proofs; /* how often this host still asks for its own word that it gave the guest away */
    vi_time next;
};
struct whose_round {
    bool unsure; /* a host doesn't know yet which guests it has */
    unsigned n_guests, n_peers;
    struct vi_id guest[WHOSE_GUESTS], peer[POLICY_PEERS];
    vi_time asked_at[POLICY_PEERS];
};

/* file.c */
struct guests_files {
    LIST_HEAD(file_jobs, file_job) jobs;
    unsigned n_jobs;
    struct vi_id handover[HANDOVERS_MAX]; /* that was seen last in each place of the core */
    vi_time next_sweep;
};

struct guests {
    bool host_shuts_down;
    vi_time next_look;
    struct hv_description described; /* by guests_next_description() */
    struct guests_files files;
    vi_time followed; /* `asked` of the latest list that follow.c has seen */

    /* change.c */
    LIST_HEAD(, guest_wait) waits;
    bool waits_closed;

    /* whose.c */
    struct whose_wanted wanted[KEEPER_MADE + HV_GUESTS_MAX];
    unsigned wanted_places; /* no later place of `wanted` was ever used */
    struct whose_round round;
    unsigned known_peers; /* members of earlier runs */
    vi_time met;          /* when this host reached another one for the first time */
    vi_time next_round;   /* 0: as soon as a guest wants one */

    /* told.c */
    uint64_t told;        /* a hash of what is in the file; 0: it was not written yet */
    bool untold;          /* that file waits until an arriving guest runs */
    char text[TOLD_MOST]; /* of that file, while it is put together */
};

/* Not zero, which would mean that a guest without a card has no description. */
#define GUESTS_NO_ENVIRONMENT ((struct vi_id){.b[VI_ID_SIZE - 1] = 1})

/* follow.c: brings the records up to each new list. */
void guests_follow(struct daemon *d, vi_time now);

/* lost.c: tells of changes that can't take effect. */
/* what: a phrase such as "the edit's disk xvdb". */
void guests_tell_conflict(struct daemon *d, const struct kept_guest *g, const char *what);
/* Warns if `xl` has built this domain with another kernel or command line than the record has. */
void guests_compare_boot(struct daemon *d, struct kept_guest *g, const struct hv_guest *domain);
/* Adds a warning for all that its domain has from `xl`, and that its next start will lack. */
void guests_find_dropped(struct daemon *d, const struct vi_id *guest, struct objections *out);
/* Tells of the same, since the guest is being stopped. */
void guests_tell_dropped(struct daemon *d, const struct vi_id *guest);
void guests_warn_of_fallbacks(struct daemon *d);

/* remembered.c: guests that stay `xl`'s. */
void guests_remember(struct daemon *d, const struct hv_guest *domain);
void guests_review_remembered(struct daemon *d);

/* migrated.c: compares the records of migrated guests with the hypervisor's list. */
void guests_look(struct daemon *d, vi_time now);
/* Is it kept here, though it is in no environment any more? Then it is its operator's again. */
bool guests_is_let_go(struct daemon *d, const struct kept_guest *g);

/* moves.c: the record of a guest that Violin has made elsewhere, without its description. */
struct guest_record guests_made_record(const struct hv_description *desc,
                                       const struct handover_disk *disks, unsigned n);

/* rpc.c. If it returns false, the call has its error. */
bool guests_forget(struct daemon *d, struct rpc_call *call, struct kept_guest *g);

/* remove.c */
void guests_forget_and_answer(struct daemon *d, struct rpc_call *call, struct kept_guest *g);

/* saved.c. After false, the call has its error. */
/* Adds the fields `saved` or `why_not_saved` to an answer, if they apply. */
void guests_write_saved(struct daemon *d, struct vi_writer *w, const struct kept_guest *g);
bool guests_save(struct daemon *d, struct rpc_call *call, const struct meant *m);
/* Gives up the guest's saved memory, if it has any. */
bool guests_discard(struct daemon *d, struct rpc_call *call, const struct meant *m);

/* set.c */
extern const char *const guests_action_names[HV_ACT_PRESERVE + 1];

/* crashes.c */
void guests_warn_of_crashes(struct daemon *d, vi_time now);

/* file.c */
/* Has the agent read the file of a guest that is here, and stores it. */
void guests_file_read(struct daemon *d, const struct vi_id *guest);
void guests_file_forget(struct daemon *d, const struct vi_id *guest);
void guests_file_turn(struct daemon *d, vi_time now);
vi_time guests_file_deadline(const struct daemon *d);
void guests_file_free(struct daemon *d);

/* told.c: writes the file from which xendomains learns which guests aren't its own. */
void guests_tell(struct daemon *d);
/* The name by which a file of `xl` knows a guest that was renamed. False: there is no other. */
bool guests_name_in_file(const struct kept_guest *g, char out[HV_NAME_MAX]);

/* guests.c. Its start waits for the domains that may have recovered it, for a while after `since`.
 */
#define RECEIVERS_WAIT (30 * VI_SEC)
void guests_await_receivers(struct daemon *d, struct kept_guest *g, vi_time since);

/* whose.c */
/* For keeper_hooks.elsewhere. A migrated guest's name counts, too: `xl` may have started it
 * elsewhere, with a new UUID. */
enum run_elsewhere guests_ask_elsewhere(void *arg, const struct guest_record *g,
                                        struct guest_found *out);
/* Counts the members of earlier runs. */
void guests_whose_load(struct daemon *d);
void guests_whose_turn(struct daemon *d, vi_time now);

#endif
