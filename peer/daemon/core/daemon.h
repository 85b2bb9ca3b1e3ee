/* What every folder of the daemon uses: the event loop, this host's identity, events, warnings, the
 * journal and the store. Everything runs on one thread: callbacks of the loop step the cores, and
 * peer/daemon/peer.c takes the cores' effects before the loop waits. */
#ifndef PEER_DAEMON_DAEMON_H
#define PEER_DAEMON_DAEMON_H

#include <uv.h>
#include "peer/base/event_kinds.h"
#include "peer/base/rng.h"
#include "peer/base/store.h"
#include "peer/common/config/config.h"
#include "peer/daemon/core/events.h"
#include "peer/daemon/core/rpc.h"
#include "peer/common/keys/keys.h"

/* One per process. The folders keep their own state behind the pointers. */
struct daemon {
    /* Set before anything is opened. */
    uv_loop_t loop;
    struct config cfg;
    struct identity me;
    struct vi_rng rng;
    vi_time started;
    struct store *store;
    bool stopping;

    /* The pure cores, and the mesh's sockets. Every folder may read them; only the folder named
     * here steps them. */
    struct gossip *gossip;       /* net/ */
    struct mesh_io *mesh;        /* net/ */
    struct calls *calls;         /* net/ */
    struct gathers *gathers;     /* net/ */
    struct keyring *keyring;     /* authority/ */
    struct vswitch *vswitch;     /* ethernet/ */
    struct datapath *datapath;   /* ethernet/ */
    struct handovers *handovers; /* handover/ */
    struct keeper *keeper;       /* guests/; host/ for owners, provision/ for its jobs */
    struct policy *policy;       /* policy/ */
    struct survive *survive;     /* protect/ */

    /* Each folder's own state. Only that folder knows what is in it. */
    struct services *services; /* daemon/ */
    struct net *net;
    struct authority *authority;
    struct host *host;
    struct envs *envs;
    struct apart *apart;
    struct ethernet *ethernet;
    struct places *places;
    struct images_daemon *images;
    struct shared_looks *shared;
    struct handover_streams *streams; /* handover/ */
    struct standby *standby;
    struct federation *federation;
    struct gains *gains;
    struct envmove_daemon *envmove;
    struct queue *queue;
    struct provision_daemon *provision;
    struct guests *guests;
    struct disk_orders *disk_orders; /* disks/ */
    struct verifying *verifying;     /* disks/verify/ */
    struct operator_orders *orders;  /* policy/ */
    struct convert *convert;
    struct power *power;
    struct protect *protect;
    struct sleep_daemon *sleep;
    struct remote *remote;
    struct operations *operations;
    struct owners *owners;
    struct snapshots *snapshots;
    struct replicas *replicas;
    struct edits *edits;
    struct backups *backups;            /* backup/ */
    struct news *news;                  /* answers/ */
    struct load_log *load_log;          /* answers/ */
    struct past_logs *past_logs;        /* answers/ */
    struct protection_surveys *surveys; /* answers/ */
    struct recovery *recovery;
    struct usage *usage;
    struct service *service;
};

/* The time that all cores run on: µs since this host booted, suspended time included. */
vi_time daemon_now(void);

/* ---- events ---- */

/* Adds an event to the log and to the events that `violin events` shows. The caller may add numbers
 * and words to it until the next event, and then calls daemon_event_done() or daemon_history(). */
struct event *daemon_event(struct daemon *d, enum event_kind kind, const char *subject,
                           const char *fmt, ...) __attribute__((format(printf, 4, 5)));
/* The same for an event that is complete with its text. */
#define daemon_tell(d, ...) daemon_event_done(d, daemon_event(d, __VA_ARGS__))
/* Sends a finished event to the clients that follow events. */
void daemon_event_done(struct daemon *d, const struct event *ev);
/* Does the same, and also keeps the event in the store for `violin history`. */
void daemon_history(struct daemon *d, const struct event *ev);
/* The same for an event that is complete with its text. */
#define daemon_record(d, ...) daemon_history(d, daemon_event(d, __VA_ARGS__))
struct events *daemon_events(const struct daemon *d);

/* ---- warnings ---- */

/* What may be wrong at the moment, for `violin status`. Each kind has one text at a time. A new one
 * gets a name in daemon_warning_name(), and advice in peer/common/doctor/advice.c. */
enum warning {
    WARN_HYPERVISOR, /* it doesn't answer */
    WARN_STORE,      /* the disk or the journal can't be written */
    WARN_REFUSED,    /* this host or another peer refuses the other's certificate */
    WARN_REVOKED,    /* this host's key was revoked */
    WARN_CERT,       /* this host's certificate expires and isn't renewed */
    WARN_ROLLOVER,   /* an authority has named two successors */
    WARN_HANDOVER,   /* a migration waits for the other host or for the operator */
    WARN_MAC,        /* a guest is paused, because another host's guest has its MAC */
    WARN_GUEST,      /* a guest or an environment can't be used here as it should */
    WARN_ASIDE,      /* this host's own probes fail */
    WARN_FEDERATION, /* another domain exceeds a limit */
    WARN_ENVMOVE,    /* an environment is split between two domains */
    WARN_ENVMAKE,    /* a guest that this host keeps isn't started */
    WARN_CONFLICT,   /* two hosts claim the same MAC */
    WARN_ATTACH,     /* a LAN can't be joined to its environment */
    WARN_LIMIT,      /* guests' frames are dropped, because they exceed a limit */
    WARN_DATAPATH,   /* the threads that carry guests' frames can't keep up */
    WARN_DRAIN,      /* a drain is stuck, or its time is nearly over */
    WARN_PLACEMENT,  /* other members have another `placement` */
    WARN_MODE,       /* this host has another mode than its domain */
    WARN_SLEEP,      /* a host did not wake, or this one did not go to sleep */
    WARN_IMAGE,      /* a host sends wrong data for images */
    WARN_DOM0,       /* dom0 has all memory, so no guest can come */
    WARN_COPY,       /* another machine runs with the keys of this host, or of another member */
    WARN_START,      /* a guest that ran here before a reboot can't be started */
    WARN_NAMESAKE,   /* such a guest isn't started, because another host has one of its name */
    WARN_GIVEN,      /* a guest runs here that belongs to another host, and is paused */
    WARN_HALTED,     /* a protected guest may not run, or can't be started */
    WARN_EXPOSED,    /* a protected guest would not outlive this host */
    WARN_ABSENT,     /* protected guests are on an absent host, and aren't started elsewhere */
    WARN_AWAY,       /* an absent host may have guests that aren't protected */
    WARN_PARTNER,    /* a host of another domain had our guests, and doesn't answer */
    WARN_CRASHED,    /* a guest is down after a crash, or crashes again and again */
    WARN_OOM,        /* a guest's kernel has killed a process for lack of memory */
    WARN_GUARANTEE,  /* a guest lacks the memory or the weight that its operator gave it */
    WARN_SLOW,       /* a standby holds a guest's writes up */
    WARN_DIFFERS,    /* a disk differs from its standby copy */
    WARN_PRIMARIES,  /* another host has a primary copy of a disk, too */
    WARN_SHORTAGE,   /* guests lack CPU, memory or bandwidth, and no migration relieves them */
    WARN_ROOM,       /* a file system that Violin writes to is full */
    WARN_POOL,       /* `disk-pool` fills up, or can't be used */
    WARN_WATCHDOG,   /* this host has protected guests, and no watchdog */
    WARN_GRANT,      /* an owner's grant ends soon, or has ended */
    WARN_REPLICA,    /* a replica has missed a round, or was copied whole */
    WARN_RECOVERY,   /* recovered guests are kept apart from their originals */
    WARN_EDIT,       /* a guest was started without its edit, because libxl has refused that */
    WARN_LOST,       /* an edit and `xl` have changed a guest, and one of the changes is lost */
    WARN_CREATE,     /* this host has just failed to create a new guest */
    WARN_RULE,       /* a rule is broken, or has no effect */
    WARN_QUEUE,      /* a job waits for nothing that will end */
    WARN_CONFIG,     /* the configuration may mean something else than it was read as */
    WARN_RESTART,    /* changed settings wait for a restart */
    WARNINGS
};

#define WARNING_TEXT 256

/* Sets a warning, or clears it if fmt is NULL. A text that is new is also an event. */
void daemon_warn(struct daemon *d, enum warning which, const char *fmt, ...);
/* The warning that was just set tells of something that has happened, not of a state. So it ends by
 * itself, unless it is set again. */
#define WARNING_LAPSES (10 * VI_MIN)
void daemon_warning_lapses(struct daemon *d, enum warning which);
void daemon_warnings_turn(struct daemon *d, vi_time now);
/* Warns of the first of these doubts about the configuration; "" clears the warning. */
void daemon_warn_of_doubts(struct daemon *d, const char *doubts);
/* The warning's text; "" if there is none. */
const char *daemon_warning(const struct daemon *d, unsigned which);
/* Its name, by which doctor_advice() says what it means for guests, and what to do. */
const char *daemon_warning_name(unsigned which);

/* ---- journal and store ---- */

/* Warns while the disk stalls. Later it writes the history since, and numbers that were refused:
 * their names must be constants. */
void daemon_store_turn(struct daemon *d, vi_time now);
/* err is 0 once the record is on the disk; otherwise why says what went wrong. */
typedef void record_done(struct daemon *d, const struct vi_id *id, int err, const char *why);

/* Writes a record to the journal under id, and calls done later. Returns 0, or an error if the
 * record will not be written; done is then never called. */
int daemon_journal(struct daemon *d, const struct vi_id *id, record_done *done, const uint8_t *data,
                   size_t len);
void daemon_journal_forget(struct daemon *d, const struct vi_id *id);
/* As store_put() and store_delete(), but a failure is also a warning. */
int daemon_store_put(struct daemon *d, enum store_kind kind, const struct vi_id *key,
                     const void *value, size_t len);
int daemon_store_delete(struct daemon *d, enum store_kind kind, const struct vi_id *key);
/* Warns if err, which the store has returned, isn't 0. Returns it. */
int daemon_store_check(struct daemon *d, int err);
/* Keeps a number in the store, and warns if that fails. */
void daemon_keep_number(struct daemon *d, const char *name, int64_t value);

/* ---- the end, and faults ---- */

/* Makes the process say good-bye to the other peers and exit with this status. Only the first call
 * sets the status. */
void daemon_stop(struct daemon *d, int status);
int daemon_exit_status(const struct daemon *d);
/* A named point at which tests can kill or stop the process. Other builds do nothing here. */
void daemon_fault(void *arg, const char *name);

/* ---- for peer/daemon/peer.c and peer/daemon/wiring.c: opening and closing, in this order ---- */

struct services *daemon_services_new(void);
/* Reads this host's identity, and opens the store and the journal. */
int daemon_open(struct daemon *d, char *why, size_t cap);
int daemon_rpc_open(struct daemon *d, const struct rpc_entry *methods, char *why, size_t cap);
void daemon_rpc_close(struct daemon *d);
void daemon_journal_close(struct daemon *d);
void daemon_close(struct daemon *d);

#endif
