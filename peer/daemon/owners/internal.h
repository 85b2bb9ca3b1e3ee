/* What the files of owners/ share. */
#ifndef PEER_OWNERS_INTERNAL_H
#define PEER_OWNERS_INTERNAL_H

#include "peer/base/err.h"
#include "peer/base/fields.h"
#include "peer/daemon/core/rpc_fields.h"
#include "peer/daemon/owners/owners.h"
#include "xen/disks/snap.h"

/* All owners together leave the operator some of what a host can do at a time. */
#define OWNER_REQUESTS      4
#define OWNER_REQUESTS_EACH 2
#define OWNER_CONSOLES      16
#define OWNER_CONSOLES_EACH 4

#define FINGERPRINT_TEXT 52

/* Who is at a connection. It is compared with the grant at each use. */
struct owner_session {
    struct vi_id env;
    uint8_t key[GRANT_KEY_SIZE];
};

/* An owner's call that waits for an answer of this host or others. */
struct owner_request {
    struct daemon *d;
    struct rpc_call *call;
    struct owner_session is;
    const struct rpc_entry *entry;
    struct vi_id *place; /* in `asking`, or NULL */
    uint64_t force, save, check, only, position, run_time_s;
    char nodes[312];
    struct vi_id guest, host;
    void (*found)(struct owner_request *q); /* when those two are known */
    char surplus_id[VI_ID_TEXT];
    char name[ROSTER_NAME]; /* of the guest */
    bool abroad, off;
    char snapshot[SNAP_NAME]; /* as the operator sees it */
    bool *snapshotting;       /* its place in that array, or NULL */
    void (*if_unlocked)(struct owner_request *q);
    /* A resize: the number of nodes, and those beyond it whose snapshots are still to be checked.
     */
    uint64_t guests;
    unsigned n_surplus;
    struct surplus_node {
        struct vi_id guest, host;
        unsigned number;
    } surplus[PROVISION_GUESTS];
};

struct owner_console {
    struct owner_session is; /* zeros: this place is free */
    struct vi_id ticket, host;
    vi_time join_until; /* 0: it is joined */
    char guest[ROSTER_NAME];
};

/* How near a grant's end is. */
struct grant_watch {
    struct vi_id env;
    uint32_t until;
    unsigned stage, told;
    vi_time stop_at;
};

struct owners {
    const struct rpc_entry *methods; /* the operator's */
    struct rpc *socket;
    vi_time next_look;
    bool saw_guests;
    bool none_expired;                   /* the store has no STORE_EXPIRED */
    bool snapshotting[ENV_MAX];          /* by the environment's place */
    struct vi_id asking[OWNER_REQUESTS]; /* environments; zero: free */
    struct owner_console console[OWNER_CONSOLES];
    struct grant_watch watch[ENV_MAX];          /* by the environment's place */
    struct reservations *reservations[ENV_MAX]; /* the same; NULL until it has an owner */
    vi_time next_reservation;
};

/* reserved.c */
void grant_reserved_turn(struct daemon *d, vi_time now);
void grant_reserved_free(struct daemon *d);

/* owners.c */
rpc_done owners_ignore;
const struct rpc_entry *owners_method(const struct daemon *d, const char *name);
/* A text by which methods find this very environment, even if another has its name. */
const char *owners_env_name(struct daemon *d, const struct env *e, char out[ENV_BRIDGE_MAX]);

/* socket.c */
extern const struct rpc_entry owner_methods[];
extern const struct rpc_guard owner_guard;
/* NULL: the session has no right, or none to change something. */
const struct env *owner_env(struct daemon *d, const struct owner_session *s, bool changes);

/* requests.c */
rpc_method owner_do_show, owner_do_locate, owner_do_usage, owner_do_env, owner_do_resize,
    owner_do_guest, owner_do_wait;
/* Begins the operator's method of the same name for the guest that was found. */
void owner_begin_for_guest(struct owner_request *q);
/* Begins `env.resize` for q->guests. */
void owner_begin_resize(struct owner_request *q);
/* Calls a method on that guest's host. `done` gets q. */
void owner_call_host(struct owner_request *q, const char *method, const struct param *params,
                     rpc_done *done);
/* NULL: the call has its error. */
struct owner_request *owner_request_new(struct daemon *d, struct rpc_call *call);
/* Asks all hosts for the guests of its environment. `done` first calls owner_keep_own(), which
 * leaves only the owner's, or returns NULL if the call has its error. q may be NULL. */
void owner_ask_all(struct owner_request *q, void (*done)(struct roster *r));
const struct env *owner_keep_own(struct roster *r);
/* Looks for the parameter `guest` among the owner's guests. */
void owner_find_guest(struct owner_request *q, void (*found)(struct owner_request *q));
/* If err isn't 0, answers with it, and returns true. */
bool owner_failed(struct owner_request *q, int err);

/* reasons.c */
rpc_method owner_do_queue, owner_do_explain;
/* Adds what a job waits for, and why it has failed for each guest. */
void owner_write_job(struct vi_writer *w, struct vi_reader job);

/* consoles.c */
rpc_method owner_do_console, owner_do_join;
void owner_consoles_turn(struct daemon *d, vi_time now);

/* grants.c */
const char *grant_fingerprint(const uint8_t key[GRANT_KEY_SIZE], char out[FINGERPRINT_TEXT]);

/* snapshots.c */
rpc_method owner_do_snapshots, owner_do_snapshot;
/* Asks for everybody's snapshots of the guest that was found. `done` gets q. */
void owner_list_snapshots(struct owner_request *q, rpc_done *done);
bool owner_has_all_snapshots(const char *owner, const void *list, size_t len);

/* locks.c: answers with an error if the guest that was found is locked. */
void owner_check_lock(struct owner_request *q, void (*then)(struct owner_request *q));

/* rebuild.c */
rpc_method owner_do_remove;
/* Begins a resize that may delete nodes, unless those have snapshots that aren't the owner's. */
void owner_resize_if_own(struct owner_request *q);

/* restart.c */
/* Call it before the end date stops the guest. */
void grant_note_stop(struct daemon *d, const struct env *e, const struct vi_id *guest);
void grant_restart_turn(struct daemon *d);

/* expiry.c */
#define GRANT_DATE_TEXT 48
const char *grant_date(uint32_t at, char out[GRANT_DATE_TEXT]);
void grant_expiry_turn(struct daemon *d, vi_time now);
/* Is the end near, or past? Then `out` says so. */
bool grant_say_end(const struct env *e, char *out, size_t cap);

#endif
