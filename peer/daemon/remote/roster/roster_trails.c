/* Follows the guests that have left one host, and that no other has claimed. See roster.h. */
#include <stdlib.h>
#include <string.h>

#include "peer/base/assert.h"
#include "peer/common/keeper/status.h"
#include "peer/daemon/remote/roster/roster_internal.h"

#define HOPS_MOST 8 /* a guest that is faster than the questions counts as in transit */

static bool is_trail(const struct roster_entry *e)
{
    return !vi_id_is_zero(&e->gone_to);
}

/* Its teller has neither a domain nor a record of it. */
static bool is_only_trail(const struct roster_entry *e)
{
    return !e->state[0];
}

/* Its teller may own it before it has its record, and doesn't know then whether it is a node. */
static bool is_arriving(const struct roster_entry *e)
{
    return !strcmp(e->state, ROSTER_ARRIVING);
}

static void drop(struct roster_row *row)
{
    row->is = (struct roster_entry){.id = row->is.id};
}

/* ---- which trails are open ---- */

static int by_id(const void *a, const void *b)
{
    const struct roster_row *x = a, *y = b;
    int order = vi_id_compare(&x->is.id, &y->is.id);

    return order ? order : (x->host > y->host) - (x->host < y->host);
}

static bool claims(const struct roster *r, unsigned host, const struct roster_entry *e,
                   const struct roster_entry *trail)
{
    bool is_same_guest = vi_id_equal(&e->id, &trail->id) &&
                         (!r->host[host].domain[0] || vi_id_equal(&e->env, &trail->env));
    bool has_arrived = e->epoch >= trail->epoch && !is_arriving(e);

    return is_same_guest && !is_only_trail(e) && !is_trail(e) && has_arrived;
}

static bool leads_on(const struct roster *r, const struct roster_row *row)
{
    return is_trail(&row->is) && !vi_id_equal(&row->is.gone_to, &r->host[row->host].id);
}

static bool is_foreign(const struct roster *r, const struct roster_row *row)
{
    return r->host[row->host].domain[0];
}

static bool is_with_member(const struct roster *r, const struct roster_row *rows, unsigned n)
{
    for (const struct roster_row *row = rows; row < rows + n; row++)
        if (!is_foreign(r, row) && !is_only_trail(&row->is) && !is_trail(&row->is) &&
            !is_arriving(&row->is))
            return true;
    return false;
}

/* Of one guest's rows, the trail with the highest epoch if nobody has claimed it since; or NULL. */
static const struct roster_row *open_trail(const struct roster *r, const struct roster_row *rows,
                                           unsigned n)
{
    const struct roster_row *last = NULL;
    bool is_ours = is_with_member(r, rows, n); /* then no other domain's word counts */

    for (const struct roster_row *row = rows; row < rows + n; row++)
        if (leads_on(r, row) && !(is_ours && is_foreign(r, row)) &&
            (!last || row->is.epoch > last->is.epoch))
            last = row;
    for (const struct roster_row *row = rows; last && row < rows + n; row++)
        if (claims(r, row->host, &row->is, &last->is))
            return NULL;
    return last;
}

/* The guest is between two hosts. If neither lists it, the one that it has left does so. */
static void end_in_transit(struct roster *r, struct roster_trail *t)
{
    bool is_listed = false;

    t->is_open = false;
    for (struct roster_row *row = r->row + t->first; row < r->row + t->first + t->n; row++) {
        if (is_only_trail(&row->is))
            continue;
        is_listed = row->in_transit = true;
        if (!row->is.node)
            row->is.node = t->is.node;
    }
    if (is_listed)
        return;

    struct roster_row *row = &r->row[t->first];
    *row = (struct roster_row){t->teller, t->is, .in_transit = true};
    row->is.status = STATUS_MIGRATING;
    strcpy(row->is.state, "migrating");
}

static void end_in_silence(struct roster *r, struct roster_trail *t, enum roster_reply reply)
{
    struct roster_host *h = &r->host[t->at];

    t->is_open = false;
    h->ends_trail = true;
    h->reply = reply;
    if (t->is.status == STATUS_MIGRATING)
        end_in_transit(r, t);
}

static void go_to_next_host(struct roster *r, struct roster_trail *t)
{
    int at = t->hops++ < HOPS_MOST ? r->lead(r, t->teller, &t->is.gone_to) : ROSTER_LEADS_FAR;

    t->is_open = at >= 0;
    if (at == ROSTER_LEADS_FAR)
        end_in_transit(r, t);
    if (at < 0)
        return;

    t->at = (unsigned)at;
    if (r->host[at].reply != ROSTER_ANSWERS)
        end_in_silence(r, t, r->host[at].reply);
}

/* Returns how many rows from there on are of the same guest. */
static unsigned rows_of_guest(const struct roster *r, unsigned first)
{
    unsigned end = first + 1;

    while (end < r->n_rows && vi_id_equal(&r->row[end].is.id, &r->row[first].is.id))
        end++;
    return end - first;
}

bool roster_find_trails(struct roster *r)
{
    unsigned most = 0;

    qsort(r->row, r->n_rows, sizeof *r->row, by_id);
    for (unsigned i = 0; i < r->n_rows; i++)
        most += is_trail(&r->row[i].is);
    r->trail = calloc(most + 1, sizeof *r->trail);
    if (!r->trail)
        return false;

    for (unsigned first = 0, n; first < r->n_rows; first += n) {
        n = rows_of_guest(r, first);

        const struct roster_row *open = open_trail(r, r->row + first, n);
        if (!open)
            continue;

        struct roster_trail *t = &r->trail[r->n_trails++];
        *t = (struct roster_trail){open->is, .teller = open->host, .first = first, .n = n};
        go_to_next_host(r, t);
    }
    return true;
}

/* ---- following one ---- */

static void end_at_its_host(struct roster *r, struct roster_trail *t, const struct roster_entry *e)
{
    t->is_open = false;
    for (struct roster_row *row = r->row + t->first; row < r->row + t->first + t->n; row++)
        if (row->host == t->at)
            drop(row);

    /* A search for a name isn't for a guest that has got another since. */
    struct vi_id id;
    bool is_for_name = r->question.name[0] && vi_id_parse(&id, r->question.name) != 0;
    if (is_for_name && strcmp(e->name, r->question.name) != 0)
        return;

    if (!roster_keep(r, t->at, e))
        end_in_silence(r, t, ROSTER_SILENT);
}

static void take_entry(struct roster *r, struct roster_trail *t, const struct roster_entry *e)
{
    const struct roster_host *h = &r->host[t->at];
    bool has_had_it = e && is_trail(e) && e->epoch >= t->is.epoch;

    if (e && claims(r, t->at, e, &t->is)) {
        end_at_its_host(r, t, e);
    } else if (has_had_it && vi_id_equal(&e->gone_to, &h->id)) {
        t->is_open = false; /* it has removed the guest */
    } else if (has_had_it && e->epoch > t->is.epoch) {
        t->teller = t->at;
        t->is.epoch = e->epoch;
        t->is.status = e->status;
        t->is.gone_to = e->gone_to;
        go_to_next_host(r, t);
    } else {
        end_in_transit(r, t);
    }
}

bool roster_trail_answered(struct roster *r, unsigned trail, int err, const uint8_t *bytes,
                           size_t len)
{
    static const struct vi_id from_the_start;
    struct roster_trail *t = &r->trail[trail];
    const struct roster_entry *found = NULL;
    struct roster_page p;

    VI_ASSERT(trail < r->n_trails && t->is_open);
    if (err || roster_page_decode(&p, &from_the_start, bytes, len)) {
        end_in_silence(r, t, roster_reply_of(err));
        return false;
    }
    if (p.unknown) {
        end_in_silence(r, t, ROSTER_UNKNOWN);
        return false;
    }

    for (const struct roster_entry *e = p.entry; e < p.entry + p.n; e++)
        if (vi_id_equal(&e->id, &t->is.id))
            found = e;
    take_entry(r, t, found);
    return t->is_open;
}

int roster_trail_question(struct roster *r, unsigned trail, struct vi_id *to,
                          uint8_t out[CALL_BODY_MAX])
{
    struct roster_trail *t = &r->trail[trail];
    struct roster_question q = r->question;

    vi_id_format(&t->is.id, q.name);
    while (t->is_open && vi_id_equal(&r->host[t->at].id, &r->self)) {
        uint8_t page[CALL_BODY_MAX];
        int len =
            r->own(r->arg, out, (size_t)encode_as(roster_question, &q, out, CALL_BODY_MAX), page);

        (void)roster_trail_answered(r, trail, len < 0 ? len : 0, page, len < 0 ? 0 : (size_t)len);
    }
    if (!t->is_open)
        return GATHER_SKIP;

    *to = r->host[t->at].id;
    if (r->host[t->at].domain[0])
        q.env = t->is.env; /* it says what became of a guest only to that environment's home */
    return encode_as(roster_question, &q, out, CALL_BODY_MAX);
}

void roster_drop_trails(struct roster *r)
{
    unsigned n = 0;

    for (unsigned i = 0; i < r->n_rows; i++)
        if (!is_only_trail(&r->row[i].is))
            r->row[n++] = r->row[i];
    r->n_rows = n;
}
