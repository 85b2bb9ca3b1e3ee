/* Gathers the rosters of many hosts, page by page. Pure. */
#ifndef PEER_REMOTE_ROSTER_H
#define PEER_REMOTE_ROSTER_H

#include "peer/daemon/net/net.h"
#include "peer/daemon/remote/roster_wire.h"

#define ROSTER_ENTRIES_MOST                                                                        \
    30000 /* so that the result fits; a host with further ones is SILENT                           \
           */

enum roster_reply {
    ROSTER_SILENT,
    ROSTER_ANSWERS,
    ROSTER_OLDER,
    ROSTER_UNKNOWN,
    ROSTER_ABSENT,
    ROSTER_PARTLY
};

struct roster_host {
    struct vi_id id, after;
    enum roster_reply reply;        /* one that is ABSENT isn't asked */
    char domain[CERT_NAME_MAX + 1]; /* "": this one */
    bool whole_domain;              /* it stands for that domain, and has no rows */
    bool remembers_none;            /* its release refuses a question with `remembered` */
    bool takes_part;                /* this and the next are from its page */
    unsigned hosting, n_rows;
};

struct roster_row {
    unsigned host;
    struct roster_entry is;
};

struct roster {
    /* From the caller. */
    struct roster_question question;
    struct roster_host *host; /* from malloc(), and freed here */
    unsigned n_hosts;
    struct vi_id self;
    /* Answers for `self`, as for another host. */
    int (*own)(void *arg, const uint8_t *body, size_t len, uint8_t *out);
    void (*judge)(struct roster *r); /* may change it before `done`; may be NULL */
    /* Rows are sorted by name then. */
    void (*done)(struct roster *r);
    void *arg, *call;
    unsigned unasked; /* for the caller */

    struct roster_row *row; /* never NULL, so that `row + n_rows` is defined */
    unsigned n_rows, room;
};

/* False: too many are under way. plan->host is freed in any case. */
bool roster_begin(struct gathers *all, const struct roster *plan);

#endif
