/* Usage in the store (STORE_USAGE) and between hosts (CALL_USAGE). Pure. */
#ifndef PEER_USAGE_WIRE_H
#define PEER_USAGE_WIRE_H

#include "peer/daemon/envs/record.h"
#include "peer/daemon/usage/meter.h"

#define USAGE_OWNER_MAX   65
#define USAGE_ROW_MAX     230 /* bytes, without the following */
#define USAGE_GUEST_MAX   66  /* that a guest's name adds */
#define USAGE_SOURCE_MAX  84  /* that a copy adds */
#define USAGE_MISSING_MAX 200
#define USAGE_PAGE_ROWS   4

/* What an environment has used under one owner. The names outlast the environment. */
struct usage_row {
    struct vi_id env;
    char name[ENV_NAME_MAX], home[ENV_DOMAIN_MAX], owner[USAGE_OWNER_MAX];
    struct usage_amount used;
    char guest[HV_NAME_MAX]; /* "": it isn't known, or wasn't asked for */
    /* Of a copy: the host or the domain that has counted it. */
    struct vi_id host;
    char domain[ENV_DOMAIN_MAX];
};
bool usage_same_account(const struct usage_row *a, const struct usage_row *b);

/* Tells whether the copies of a host or domain can be trusted. It travels with them, as a row of no
 * environment and no day. Its days take the place of amounts, so the later ones win. */
struct usage_receipt {
    uint32_t copied, retired; /* days; 0: never */
};
/* source: has `host` or `domain`, and its name as `home`. */
struct usage_row usage_receipt_row(struct usage_row source, struct usage_receipt r);
bool usage_is_receipt(const struct usage_row *r);
/* Has its source retired on that day or later, without ever being copied whole? */
bool usage_receipt_shows_loss(const struct usage_row *r, uint32_t since);

/* The store has a row for each day, counted from 1970 in UTC. Those of an account are adjacent, and
 * so are accounts that differ only in the guest. */
struct vi_id usage_key(const struct usage_row *r, uint32_t day);
uint32_t usage_day_of(const struct vi_id *key);
#define USAGE_RECEIPT_DAY 0
/* Reads a date such as 2026-12-01. */
bool usage_parse_day(const char *text, uint32_t *day);

/* These numbers are sent. */
enum usage_subject {
    USAGE_OWN,
    USAGE_RETIRED, /* the copies of hosts and domains that can't be asked any more */
    USAGE_COPY_ME  /* the asker may be switched off soon; the answer is empty */
};

struct usage_question {
    struct vi_id after;   /* a key */
    uint32_t first, last; /* days */
    /* Each of these narrows the answer, unless it is empty. */
    struct vi_id env;
    char name[ENV_NAME_MAX], home[ENV_DOMAIN_MAX];
    /* Another domain asks one host for the sums of all. The ticket names that report, and `after`
     * isn't used. */
    uint64_t ticket;
    unsigned page;
    bool by_guest;
    enum usage_subject subject;
};
/* How many rows of its answer fit into a page. */
unsigned usage_rows_in_page(const struct usage_question *q);
bool usage_is_asked(const struct usage_question *q, const struct usage_row *r, uint32_t day);

/* Sums over the days. An account may go on in the next page. */
struct usage_page {
    struct vi_id next; /* `after` of the next question; zero: this is the last page */
    unsigned n;
    struct usage_row row[USAGE_PAGE_ROWS];
    char missing[USAGE_MISSING_MAX]; /* names of hosts, on another domain's last page, which has no
                                        rows */
};

extern const struct codec usage_row_codec, usage_question_codec, usage_page_codec;

#endif
