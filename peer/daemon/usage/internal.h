/* The state of usage/, and what its files share. */
#ifndef PEER_USAGE_INTERNAL_H
#define PEER_USAGE_INTERNAL_H

#include "peer/daemon/usage/usage.h"
#include "peer/daemon/usage/wire.h"

#define USAGE_EXPORTS 8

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
    struct usage_export exports[USAGE_EXPORTS];
};

/* ledger.c: writes a page of this host's rows. Returns its length or an error. */
int usage_own_page(struct daemon *d, const struct usage_question *q, uint8_t *out);

#endif
