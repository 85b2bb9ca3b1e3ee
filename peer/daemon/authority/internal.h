/* The state of authority/, and what its files share. */
#ifndef PEER_AUTHORITY_INTERNAL_H
#define PEER_AUTHORITY_INTERNAL_H

#include "peer/daemon/authority/authority.h"
#include "peer/daemon/authority/invites.h"

#define ISSUED_KEPT      64            /* latest answers to CALL_RENEW, for hosts that ask again */
#define ISSUE_GAP        (10 * VI_SEC) /* for so long a host gets the same answer again */
#define RENEW_RETRY      (5 * VI_SEC)  /* after a failure; doubles up to: */
#define RENEW_RETRY_MOST (10 * VI_MIN)
#define DELEGATION_LIFE  ((vi_time)10 * 365 * 24 * VI_HOUR) /* of the authority's own host */
#define ROLLOVER_OVERLAP ((vi_time)30 * 24 * VI_HOUR)       /* unless the operator gives another */

#define DELEGATION_YEAR ((vi_time)365 * 24 * VI_HOUR) /* a delegation for so long renews itself */
/* A bit among a delegation's capabilities that says so, since its length grows with each renewal.
 * It gives no right. */
#define DELEGATION_RENEWS 64U
#define WARN_BEFORE       ((vi_time)30 * 24 * VI_HOUR) /* an end that nothing puts off */

/* An answer to CALL_RENEW. */
struct issued {
    struct vi_id peer;
    vi_time at; /* on daemon_now()'s clock; 0: this place is free */
    int err;    /* why it was refused, or 0 with a certificate */
    size_t len;
    uint8_t cert[CERT_MAX];
};

struct authority {
    const struct authority_hooks *hooks;
    struct keyring ring;
    struct trust trust; /* the authorities of this domain and of others */
    struct invites *invites;
    bool enforce;           /* there is a new revocation to act on */
    vi_time next;           /* the next look at clocks and certificates */
    vi_time next_authority; /* the next authority_issue_turn() */
    vi_time recheck_at;     /* when to judge all members' certificates again */
    unsigned rechecks;      /* how many more times to do that */
    vi_time sign_again_at;  /* after a host may have lost a right; 0: not planned */

    /* The renewal of this host's certificate. */
    bool asking, forced; /* forced: by `violin cert renew` */
    unsigned tried;      /* members that were asked in this round */
    vi_time rest_until;  /* no earlier renewal, so that a wrong clock can't cause many */
    vi_time retry_at;    /* when to try again after a failure */
    vi_time retry;       /* the last wait between two tries; 0: there was none */
    vi_time go_over_at;  /* when to ask for a certificate of the newest authority; 0: not planned */
    char trouble[160];   /* why the last renewal failed; "": it didn't */
    bool clocks_differ;  /* the last answer came from a clock that shows another time */
    struct rpc_call *waiting;

    /* Renewals of other hosts' certificates. */
    struct issued issued[ISSUED_KEPT];
    unsigned next_issued;
};

/* authority.c */
/* Puts a statement, made here or accepted from others, into the keyring, the store and the gossip.
 * Returns 0 or a vi_err. */
int authority_publish(struct daemon *d, unsigned kind, const uint8_t *bytes, size_t len);
/* Reads the authority's secret key. Returns false if it isn't on this host or belongs to an older
 * authority. The caller must wipe it from memory. */
bool authority_authority(struct daemon *d, uint8_t secret[64]);
/* Who signed: "the authority", or the name of its delegate. The text is valid until the next
 * call. */
const char *authority_issuer(struct daemon *d, bool delegated, const struct cert_delegation *by);

/* issue.c */
/* The operator's commands. who is a member's name or the beginning of its id. Each returns 0, or a
 * vi_err with a sentence in why. */
int authority_delegate(struct daemon *d, const char *who, uint32_t caps, vi_time ttl,
                       struct vi_id *peer, char *why, size_t cap);
int authority_rollover(struct daemon *d, vi_time overlap, char *why, size_t cap);
int authority_retire(struct daemon *d, bool force, char *why, size_t cap);
bool authority_delegation_renews(const struct cert_delegation *e);
/* Signs anew what the authority's own host must keep valid. */
void authority_issue_turn(struct daemon *d);
/* Finishes or undoes a rollover that a crash interrupted. */
void authority_issue_recover(struct daemon *d);

/* renew.c */
void authority_renew_turn(struct daemon *d, vi_time now);
/* Begins a renewal now, and answers call when it is over. If this returns an error, nothing was
 * begun and the caller answers. */
int authority_renew_now(struct daemon *d, struct rpc_call *call, char *why, size_t cap);

/* issue.c: a host has joined with a token of `invite --operate`. */
void authority_give_operate(void *daemon, const struct cert *admitted);

#endif
