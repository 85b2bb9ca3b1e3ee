/* The state of usage/, and what its files share. */
#ifndef PEER_USAGE_INTERNAL_H
#define PEER_USAGE_INTERNAL_H

#include "peer/daemon/usage/usage.h"
#include "peer/daemon/usage/wire.h"

#define USAGE_EXPORTS     8
#define USAGE_PAGES_MOST  8192         /* of one answer */
#define USAGE_ABROAD_WAIT (8 * VI_SEC) /* another domain may wait for a silent host itself */

/* A report that another domain fetches page by page. */
struct usage_export {
    uint64_t ticket;
    char home[ENV_DOMAIN_MAX];
    vi_time asked;
    bool gathering;
    unsigned n;
    struct line *line;
    char missing[USAGE_MISSING_MAX];
};

struct usage {
    struct usage_meter meter;
    vi_time store_at;
    bool unsaved;
    unsigned n;
    struct pending *pending; /* not in the store yet */
    unsigned next_pending;   /* where a search begins: each list has its guests in the same order */
    struct usage_export exports[USAGE_EXPORTS];
    vi_time copied_at; /* when the last round of copies began */
    unsigned pulls;    /* that are under way */
    bool was_drained;
};

/* ledger.c: writes a page of this host's rows. Returns its length or an error. */
int usage_own_page(struct daemon *d, const struct usage_question *q, uint8_t *out);
/* The same for any kind of rows. `counts` may be NULL. */
typedef bool usage_filter(struct daemon *d, const struct usage_row *row);
int usage_stored_page(struct daemon *d, enum store_kind kind, usage_filter *counts,
                      const struct usage_question *q, uint8_t *out);
/* Would a sync add to a migrating guest's downtime? */
bool usage_sync_disturbs(const struct daemon *d);

/* copies.c */
/* Stores copies of one day's rows. */
int usage_keep_copies(struct daemon *d, const struct usage_row *rows, unsigned n, uint32_t day);
void usage_keep_receipt(struct daemon *d, const struct usage_row *source, struct usage_receipt r);
/* Is it a copy whose host or domain isn't asked for reports any more? */
usage_filter usage_is_retired;
/* A member's question, or this host's own. Returns the answer's length or an error. */
int usage_answer_member(struct daemon *d, const struct vi_id *from, const struct usage_question *q,
                        uint8_t *out);

/* pull.c: brings the copies of one host or domain up to date. */
struct pull_order {
    struct vi_id host;
    char domain[ENV_DOMAIN_MAX];         /* that it represents; "": it is a member */
    vi_time until;                       /* no question is asked after this */
    void (*done)(void *arg, bool whole); /* may be NULL */
    void *arg;
};
/* False: there is no memory, and `done` isn't called. */
bool usage_pull(struct daemon *d, const struct pull_order *o);
/* For a receipt. */
struct usage_row usage_source_of(struct daemon *d, const struct pull_order *o);
/* Sets `host` and `domain`. False: that domain can't be asked. */
bool usage_address_domain(const struct federation_domain *f, struct pull_order *o);

#endif
