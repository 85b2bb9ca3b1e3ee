/* The store: one SQLite database in the state folder, for everything that must outlive the process.
 *
 * When a function returns 0, the change is on the disk. Two threads may open the same file, each
 * with its own `struct store`; a writer waits up to 5 s for the other. Functions block, so a worker
 * thread writes the handover journal (peer/daemon/core/journal.h).
 *
 * Every failure is VI_EIO. store_error() then says in a sentence what failed and what to do. */
#ifndef PEER_BASE_STORE_H
#define PEER_BASE_STORE_H

#include "peer/base/clock.h"
#include "peer/base/id.h"

/* peer/daemon/convert/ brings a store of a lower format to this one. */
#define STORE_VERSION     2
#define STORE_RECORD_MAX  32768 /* size of a record in bytes */
#define STORE_HISTORY_MAX 20000 /* rows; the oldest are deleted */
/* Rows older than this are deleted, too, but the newest STORE_HISTORY_LEAST rows stay. */
#define STORE_HISTORY_AGE   ((vi_time)90 * 24 * VI_HOUR)
#define STORE_HISTORY_LEAST 1000

struct store;

/* Opens dir/violin.db, and makes it if necessary. A database of a newer version is
 * refused. Returns NULL with a sentence in why if it fails. */
struct store *store_open(const char *dir, char *why, size_t cap);
/* The same for whoever opens it first: also refuses a file that is empty or damaged anywhere.
 * Returns VI_EVERSION or VI_EINVAL if only a person can mend it, and another error if it may
 * pass. */
int store_open_whole(struct store **s, const char *dir, char *why, size_t cap);
/* Has any read failed since the store was opened? 0, or an error as of store_open_whole(). */
int store_unread(const struct store *s);
void store_close(struct store *s);
const char *store_error(const struct store *s);
/* Writes a copy of the whole database into the new file `to`, while others may use it. */
int store_copy(struct store *s, const char *to);
/* A random id that is made with the database. It tells a journal that was lost from one that is
 * empty. */
void store_journal_id(const struct store *s, struct vi_id *id);
/* A random number, not 0, that stays as long as the database forgets nothing. A copy gets another
 * one when it is used, since it lacks what was stored after it was made. */
uint64_t store_life(struct store *s);

/* The changes between these two reach the disk together, with one sync. If `err` isn't 0, none
 * does, and store_end() returns it. Call store_end() also if store_begin() has failed. */
int store_begin(struct store *s);
int store_end(struct store *s, int err);

/* Has it a lower format than STORE_VERSION? Whoever converts it calls the second function in the
 * same transaction. */
bool store_is_outdated(struct store *s);
int store_mark_converted(struct store *s);

/* Until this connection is closed, all use a write-ahead log: a change then costs one sync instead
 * of five. On a disk that is nearly full it does nothing. */
void store_use_log(struct store *s);
/* After that, the changes between these two share one sync. Each succeeds or fails by itself. */
void store_defer_sync(struct store *s);
int store_sync(struct store *s);

/* ---- the handover journal: records of one handover in the order they were written ---- */
/* It also sets disk space aside for the next records. */
int store_journal_put(struct store *s, const struct vi_id *handover, const void *record,
                      size_t len);
/* Calls `each` for all records of all handovers, in the order in which they were written. It
 * returns false to stop. */
int store_journal_each(struct store *s,
                       bool (*each)(void *arg, const struct vi_id *handover, const void *record,
                                    size_t len),
                       void *arg);
int store_journal_forget(struct store *s, const struct vi_id *handover);

/* ---- small records by kind and key: peers, environments, ownership, … ---- */
enum store_kind {
    STORE_PEER = 1,   /* how to reach a member */
    STORE_RECORD = 2, /* a signed record of the gossip's store */
    STORE_OWNER = 3,  /* who owns a guest: peer/common/keeper/record.h */
    STORE_INVITE = 4,
    STORE_TAKES_PART = 5, /* a host's signed list of the environments it takes part in */
    /* the latest transfers of a guest that came or went, each preceded by its length in two
     * bytes */
    STORE_TRANSFERS = 6,
    /* where an environment is attached to a LAN: overlay/switch/attachment.h */
    STORE_ATTACHED = 7,
    STORE_COPY = 8,         /* a guest that is paused as a copy: peer/daemon/host/copies.c */
    STORE_HOME = 9,         /* where this identity lives: peer/daemon/net/home.c */
    STORE_KEPT = 30,        /* only peer/daemon/convert/ reads it */
    STORE_MAKING = 31,      /* an environment whose guests are being made */
    STORE_LEFT_DISK = 32,   /* the environment of an old copy of such a guest's disk */
    STORE_MOVED = 33,       /* only peer/daemon/convert/ reads it */
    STORE_GUEST = 36,       /* a guest's record: peer/common/keeper/record.h */
    STORE_GUEST_FILE = 37,  /* a guest's own file: peer/daemon/guests/file.c */
    STORE_RULED = 38,       /* the name of a guest in a rule: peer/daemon/edits/rules.c */
    STORE_REGISTER = 40,    /* that this host witnesses: policy/survive/wire.h */
    STORE_REPLICA = 41,     /* this host's part in a protected guest: the same */
    STORE_RECIPE = 42,      /* what that guest is started from: peer/daemon/protect/recipe.h */
    STORE_VERIFIED = 55,    /* of a protected disk: peer/daemon/disks/verify/ledger.h */
    STORE_SLEEPER = 64,     /* the note of a host that sleeps: peer/daemon/sleep/record.h */
    STORE_DOMAIN_MODE = 72, /* peer/daemon/remote/mode/mode_record.h */
    STORE_CPU_LEVEL = 74,   /* what all members offer: peer/daemon/places/cpus.c */
    STORE_LOAD = 77,        /* of the past day: peer/daemon/answers/details/load_day.h */
    STORE_JOB_DAY = 177,    /* a page of peer/daemon/answers/details/job_day.h */
    STORE_LOST = 178,       /* guests of `xl`: peer/daemon/answers/details/lost_guests.h */
    STORE_OPERATION = 91,   /* peer/common/operation/record.c */
    STORE_USAGE = 78,       /* of an environment on one day: peer/daemon/usage/wire.h */
    STORE_METER = 79,       /* up to where that is counted: peer/daemon/usage/meter.h */
    STORE_WHEREABOUTS = 80, /* where an environment was last sent: policy/envmove/whereabouts.c */
    STORE_GAIN = 83,        /* what a move has gained: peer/daemon/gains/wire.h */
    STORE_USAGE_COPY = 101, /* another host's or domain's: peer/daemon/usage/copies.c */
    STORE_USAGE_MARK = 102, /* how far that is copied: peer/daemon/usage/pull.c */
    STORE_EXPIRED = 103,    /* a guest that an end date has stopped: peer/daemon/owners/restart.c */
    STORE_RECOVERY = 120,   /* of an environment from its replicas: peer/daemon/apart/claim.h */
    STORE_SELFTEST = 156,   /* what one has made: peer/daemon/operations/selftests.c */
    STORE_SEEN = 161,       /* another host's guests: peer/daemon/remote/roster/seen.c */
    STORE_PACES = 15,       /* what the latest migrations have taken: policy/handover/pace.h */
    STORE_STANDS_IN = 18,   /* a copy that runs for its original: peer/daemon/handover/copies.c */
    STORE_AGES = 19,        /* since when the guests have run here: peer/daemon/host/ages.c */
    STORE_FEDERATION = 20,  /* a domain that ours is or was federated with */
    STORE_FEDERATION_VIEW = 21,  /* where to reach that domain */
    STORE_FEDERATION_KEYS = 22,  /* what that domain said about its keys */
    STORE_FEDERATION_HOST = 27,  /* the presence of one of its hosts */
    STORE_FEDERATION_TURNS = 28, /* the promise of equal turns to that domain */
    STORE_JOB_TIMES = 162,       /* of the jobs on this host: peer/daemon/queue/times.c */
    STORE_TAKEN_ORDER = 163,     /* of an absent host: peer/daemon/provision/place/core_deputy.c */
    STORE_OWN_CAP = 23,      /* of a guest that a quota has capped: peer/daemon/envmove/quota.c */
    STORE_IMAGE = 24,        /* an image on this host, by its path: peer/daemon/images/images.c */
    STORE_REPLICATION = 110, /* a schedule of this receiver: peer/daemon/replicas/wire.h */
    STORE_POINT = 111,       /* the description of a restore point: the same */
    STORE_READER = 112,      /* a receiver that this source expects: the same */
    /* a statement about keys: a byte with its kind, then peer/common/keys/statements.h */
    STORE_STATEMENT = 10
};
int store_put(struct store *s, enum store_kind kind, const struct vi_id *key, const void *value,
              size_t len);
/* VI_ENOTFOUND: there is no such record. VI_EFULL: it is longer than cap. */
int store_get(struct store *s, enum store_kind kind, const struct vi_id *key, void *value,
              size_t cap, size_t *len);
int store_delete(struct store *s, enum store_kind kind, const struct vi_id *key);

/* All records of a kind, by their keys:
 *
 *     for (struct store_rows r = store_rows(s, STORE_PEER); store_next(&r);)
 *
 * Don't leave the loop early: it ends the reading only when store_next() is false. */
struct store_rows {
    struct vi_id key;
    const uint8_t *value; /* valid until the next one */
    size_t len;
    int err; /* after the last one */
    struct store *store;
    struct sqlite3_stmt *statement;
};
struct store_rows store_rows(struct store *s, enum store_kind kind);
/* The first `most` of those with a greater key. *after must last until the loop ends. */
struct store_rows store_rows_after(struct store *s, enum store_kind kind, const struct vi_id *after,
                                   unsigned most);
bool store_next(struct store_rows *r);
unsigned store_count(struct store *s, enum store_kind kind); /* see store_unread() for a failure */

/* ---- counters and settings that survive ---- */
int store_set_number(struct store *s, const char *name, int64_t value);
int64_t store_number(struct store *s, const char *name, int64_t otherwise);

/* ---- history: what was decided and done ---- */
int store_history_add(struct store *s, vi_time wall, const void *record, size_t len);
/* Calls `each` for all rows, the newest first. It returns false to stop. */
int store_history_back(struct store *s,
                       bool (*each)(void *arg, uint64_t seq, vi_time wall, const void *record,
                                    size_t len),
                       void *arg);

/* For a caller that must not stand still: from now on the disk is tried before each write, and if
 * it takes longer than `patience`, writes fail until it has answered. 0 ends that. */
void store_patience(struct store *s, vi_time patience);
/* Tries the disk without waiting for it: store_stalls() tells later. */
void store_try_disk(struct store *s);
bool store_stalls(struct store *s);
/* Tries the disk in the same way, for another file beside the store. store_error() says it. */
bool store_would_stall(struct store *s);

/* For tests: the nth write from now (1: the next) and all later ones fail as if the disk were full.
 * 0: none fails. */
void store_fail_after(struct store *s, unsigned n);

#endif
