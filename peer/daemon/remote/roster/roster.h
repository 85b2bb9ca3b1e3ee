/* The survey: finds guests wherever they are, also while they migrate. Pure.
 *
 * Hosts answer at different moments, so a guest may leave one that hasn't answered yet for one that
 * has. Therefore each host also tells where its former guests went, and with which epoch. Such a
 * trail is followed until it ends at a host that has the guest, has removed it, or is silent.
 *
 * A failover leaves no trail, but the host that takes the guest has a higher epoch than any. */
#ifndef PEER_REMOTE_ROSTER_H
#define PEER_REMOTE_ROSTER_H

#include "peer/daemon/net/net.h"
#include "peer/daemon/remote/roster/roster_wire.h"

/* So that the result fits. A host with further ones is SILENT. */
#define ROSTER_ENTRIES_MOST 30000

enum roster_reply {
    ROSTER_SILENT,
    ROSTER_ANSWERS,
    ROSTER_LACKS_CALL, /* it counts as silent */
    ROSTER_UNKNOWN,
    ROSTER_ABSENT,
    ROSTER_PARTLY
};

struct roster_host {
    struct vi_id id, after;
    enum roster_reply reply;        /* one that is ABSENT isn't asked */
    char domain[CERT_NAME_MAX + 1]; /* "": this one */
    bool whole_domain;              /* it stands for that domain, and has no rows */
    bool ends_trail;                /* a guest went there, and it doesn't say what became of it */
    bool takes_part;                /* this and the next two are from its page */
    unsigned hosting, exposure, n_rows;
};

struct roster_row {
    unsigned host;
    struct roster_entry is;
    bool in_transit; /* it has left this or another host, and none has taken it yet */
};

/* What roster.lead() returns instead of a host. */
enum {
    ROSTER_LEADS_OUTSIDE = -1, /* to a host that this survey isn't about */
    ROSTER_LEADS_FAR = -2      /* to one that can't be asked, or that the teller may not name */
};

struct roster {
    /* From the caller. */
    struct roster_question question;
    struct roster_host *host; /* from malloc(), and freed here */
    unsigned n_hosts;
    struct vi_id self;
    /* Answers for `self`, as for another host. */
    int (*own)(void *arg, const uint8_t *body, size_t len, uint8_t *out);
    /* May that host tell of this guest? NULL: each may. */
    bool (*believes)(const struct roster *r, unsigned host, const struct roster_entry *e);
    /* Where does the trail of `teller` lead? It may add a host. */
    int (*lead)(struct roster *r, unsigned teller, const struct vi_id *to);
    void (*judge)(struct roster *r); /* may change it before `done`; may be NULL */
    /* Rows are sorted by name then. */
    void (*done)(struct roster *r);
    void *arg, *call;
    /* For roster_ask.c, whose own `done` may repeat the survey before it calls `concluded`. */
    unsigned unasked, repetitions;
    void (*concluded)(struct roster *r);

    struct roster_row *row; /* never NULL, so that `row + n_rows` is defined */
    unsigned n_rows, room;
    /* A domain whose guest or disk has the bare name that was asked for, and no row; "": none. */
    char namesakes_home[CERT_NAME_MAX + 1];

    /* The core's own. */
    struct gathers *gathers;
    struct roster_trail *trail;
    unsigned n_trails;
};

/* False: too many are under way. plan->host is freed in any case. */
bool roster_begin(struct gathers *all, const struct roster *plan);
/* Returns its place in r->host, or -1. */
int roster_find_host(const struct roster *r, const struct vi_id *id);

#endif
