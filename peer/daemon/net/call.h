/* Questions between peers, on mesh channel 4. A question without an answer is repeated every
 * CALL_RETRY, CALL_TRIES times in all, so a peer must be able to answer the same question twice
 * without harm.
 *
 * A question or an answer is one datagram, unless call_size_max() lets its method be long. Askers
 * and answerers see only whole bodies. Pure. */
#ifndef PEER_CALL_H
#define PEER_CALL_H

#include <stdbool.h>
#include <stddef.h>

#include "peer/base/clock.h"
#include "peer/base/id.h"
#include "peer/base/rng.h"

#define CALLS_MAX     64            /* open questions; a further one fails with VI_EFULL */
#define CALL_BODY_MAX 1000          /* bytes of a question or an answer that fit one datagram */
#define CALL_LONG_MAX (1 << 20)     /* bytes of a long one */
#define CALL_LONGEST  (15 * VI_SEC) /* for all parts of one body */
#define CALL_RETRY    (700 * VI_MSEC)
#define CALL_TRIES    4
#define CALL_LATER    (CALL_LONG_MAX + 1)

/* Bytes of long questions and answers that this host holds for others: for one host, and for all
 * hosts of that sort. A call beyond these waits, as with CALL_LATER. */
#define CALL_HELD_FOR_MEMBER     (8 << 20)
#define CALL_HELD_FOR_MEMBERS    (64 << 20)
#define CALL_HELD_FOR_FOREIGNER  (2 << 20)
#define CALL_HELD_FOR_FOREIGNERS (8 << 20)

/* The numbers are the protocol's. senders.c says who may ask, and peer/daemon/wiring.c who answers.
 * Other hosts may still ask 33, 40 and 43, so a new call must not take those. */
enum call_method {
    CALL_LOAD = 1,         /* how loaded are you, and would this guest fit? (policy/) */
    CALL_DECLARE = 2,      /* told: I represent our domain (gossip/representative.h) */
    CALL_REDIRECT = 3,     /* told to another domain's host: who represents our domain */
    CALL_ECHO = 4,         /* send these bytes to the address that I state (net/echo.h) */
    CALL_CHECKUP = 5,      /* what do you see of me, and is my port open? (net/checkup.h) */
    CALL_CONNECT = 8,      /* connect to me, or to that relay, for a bulk stream (net/dial.h) */
    CALL_SPLICE = 9,       /* relay a bulk stream */
    CALL_ENVMOVE = 10,     /* an operator's order to the domain's representative (envmove/rpc.c) */
    CALL_ENVMAKE = 11,     /* make and keep guests of an environment (provision/core.h) */
    CALL_TAKE_IN = 12,     /* this guest comes by an operator's order, against any rule (places/) */
    CALL_GUEST = 13,       /* which UUID has the guest of that name? (places/rules_rpc.c) */
    CALL_MOVES = 14,       /* an environment's migrations in the last hour (policy/) */
    CALL_HISTORY = 15,     /* what did this guest want, and where? (policy/host/history.h) */
    CALL_RENEW = 16,       /* renew this certificate (authority/renew.c) */
    CALL_REVOKED = 17,     /* told: the statement that revokes a key */
    CALL_QUOTA = 18,       /* what do that domain's guests hold at your host? (envmove/quota.c) */
    CALL_RIGHTS = 20,      /* the newest delegation to this key (federation/rights.c) */
    CALL_PACE = 21,        /* what has this guest's migration to me taken? (handover/paces.c) */
    CALL_IMAGE_FIND = 24,  /* have you got this image? (images/image.h) */
    CALL_IMAGE_SEND = 25,  /* send me these chunks of it */
    CALL_IMAGE_LACKS = 26, /* how many of these images do you lack? */
    CALL_DISK_LACKS = 27,  /* of which disks have you no old copy? (handover/old_copies.h) */
    CALL_DISK_COPY = 28,   /* have you a copy of that disk? (disks/copy_wire.h) */
    CALL_VIEW = 32,        /* describe your host in detail, by pages (places/host_wire.h) */
    CALL_DRAIN = 34,       /* begin, end or describe your draining (policy/drain_wire.h) */
    CALL_CPU = 35,         /* what do guests get of your CPU? (places/cpus.c) */
    CALL_LINK = 47,        /* a link to another domain has this speed (envmove/probe.c) */
    CALL_WHOSE = 36,       /* which of these guests have you? (places/whose.h) */
    CALL_OFFERS = 37,      /* which disks do you take? (handover/start.c) */
    CALL_GUEST_FILE = 38,  /* this guest's own file, by pages (guests/file_wire.h) */
    CALL_TRIAL = 39,       /* would you admit this guest, which has a lease? (handover/admit.c) */
    CALL_LENDING = 41,     /* how much of a domain's limits is used? (envmove/lending.c) */
    CALL_USAGE = 45,       /* what have environments used, by pages? (usage/wire.h) */
    CALL_RECIPE = 48,      /* what is this protected guest started from? (protect/recipe.h) */
    CALL_HOME = 49,        /* where does this disk want to be? (protect/prepare.c) */
    CALL_PROTECTION = 51,  /* how are your guests protected? (answers/protection/) */
    CALL_PROOFS = 52,      /* how can I prove that I see this guest's disks? (shared/wire.h) */
    CALL_WRITERS = 53,     /* has a guest of yours one of these shared disks? */
    CALL_PRIMARIES = 58,   /* have you primary copies of these disks, too? (host/primaries.h) */
    CALL_GAIN = 59,        /* what has this environment's move gained? (gains/wire.h) */
    CALL_RECOVERY = 60,    /* have you originals of these recovered guests? (apart/claim.h) */
    CALL_REPLICA = 61,     /* a receiver's question to a source (replicas/wire.h) */
    CALL_PLACE = 62,       /* your summary, with all new guests (provision/place/loads.h) */
    CALL_TURNS = 63,       /* told: a message about jobs' turns (policy/turns/wire.h) */
    CALL_REMOTE = 56,      /* carry out this call of the control socket (remote/wire.h) */
    CALL_ROSTER = 57       /* which guests or disks have you? (remote/roster/) */
};

/* CALL_LONG_MAX or CALL_BODY_MAX. No handler or callback of that method gets more bytes. */
size_t call_size_max(unsigned method);

/* err is 0 with the answer in body, or the error that the other peer returned, or VI_ETIMEDOUT. */
typedef void call_done(void *arg, int err, const uint8_t *body, size_t len);

/* Follows the name of a host that doesn't know a call or a method. */
#define CALL_UNKNOWN "needs a newer Violin for this request"
/* Says why a host gave no answer, in words that follow its name. Only VI_EUNSUPPORTED means that it
 * doesn't know the call. Any host refuses one that it hasn't heard of yet, as just after its start,
 * so a refusal counts as silence. */
const char *call_failure_text(int err);

struct call_hooks {
    void *arg;
    void (*send)(void *arg, const struct vi_id *peer, const uint8_t *data, size_t len);
    bool (*is_member)(void *arg, const struct vi_id *peer); /* NULL: no host is */
    /* Writes the answer to out, which has call_size_max() bytes, and returns its length or a
     * vi_err. An answer that takes a moment is CALL_LATER: nothing is sent, and the question
     * comes again. */
    int (*answer)(void *arg, const struct vi_id *from, unsigned method, const uint8_t *body,
                  size_t len, uint8_t *out);
};

struct calls;
struct calls *calls_new(const struct call_hooks *hooks, struct vi_rng *rng);
/* Drops open questions without calling their callbacks. */
void calls_free(struct calls *c);
/* Asks a peer. Returns 0, VI_EFULL, VI_ENOMEM or VI_EINVAL (body is too long). After 0, done is
 * called exactly once unless it is NULL, and never before this function returns. */
int calls_ask(struct calls *c, vi_time now, const struct vi_id *peer, unsigned method,
              const uint8_t *body, size_t len, call_done *done, void *done_arg);
bool calls_full(const struct calls *c);
/* Sends a message of one datagram that needs no answer, once. */
void calls_tell(struct calls *c, const struct vi_id *peer, unsigned method, const uint8_t *body,
                size_t len);
/* A datagram of channel 4 has arrived: a question or an answer. */
void calls_message(struct calls *c, vi_time now, const struct vi_id *from, const uint8_t *data,
                   size_t len);
void calls_tick(struct calls *c, vi_time now);
vi_time calls_deadline(const struct calls *c);

#endif
