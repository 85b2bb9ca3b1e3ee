/* See roster.h. */
#include "peer/daemon/remote/roster.h"

#include <stdlib.h>
#include <string.h>

#include "peer/base/err.h"
#include "peer/common/keeper/status.h"

#define AT_ONCE      32
#define OPEN_MOST    8
#define FOREIGN_MOST 1024 /* rows of one host of another domain */

static bool keep(struct roster *r, unsigned host, const struct roster_entry *e)
{
    if (!r->host[host].domain[0] && !vi_id_is_zero(&r->question.env) &&
        !vi_id_equal(&e->env, &r->question.env))
        return true;
    if (r->n_rows == ROSTER_ENTRIES_MOST ||
        (r->host[host].domain[0] && r->host[host].n_rows++ == FOREIGN_MOST))
        return false;
    if (r->n_rows == r->room) {
        unsigned room = 2 * r->room;
        struct roster_row *more = realloc(r->row, room * sizeof *more);
        if (!more)
            return false;
        r->row = more;
        r->room = room;
    }

    r->row[r->n_rows++] = (struct roster_row){host, *e};
    return true;
}

static bool take_page(void *state, unsigned host, int err, const uint8_t *bytes, size_t len)
{
    struct roster *r = state;
    struct roster_host *h = &r->host[host];
    struct roster_page p;

    if (err == VI_EPROTO && r->question.remembered && !h->remembers_none) {
        h->remembers_none = true;
        return true;
    }

    if (err == (h->domain[0] ? VI_EREFUSED : VI_EUNSUPPORTED))
        h->reply = ROSTER_OLDER;
    if (err || roster_page_decode(&p, &h->after, bytes, len))
        return false;

    h->takes_part = p.takes_part;
    h->hosting = p.hosting;
    if (h->whole_domain)
        p = (struct roster_page){0};
    for (unsigned i = 0; i < p.n; i++) {
        if (!keep(r, host, &p.entry[i]))
            return false;
        h->after = p.entry[i].id;
    }
    if (!p.more)
        h->reply = p.unknown ? ROSTER_UNKNOWN : ROSTER_ANSWERS;
    return p.more;
}

static int page_question(struct roster *r, unsigned host, uint8_t out[CALL_BODY_MAX])
{
    struct roster_question q = r->question;
    q.after = r->host[host].after;
    q.remembered &= !r->host[host].remembers_none;
    return encode_as(roster_question, &q, out, CALL_BODY_MAX);
}

static void take_own_pages(struct roster *r, unsigned host)
{
    uint8_t q[CALL_BODY_MAX], page[CALL_BODY_MAX];
    int n;
    do
        n = r->own(r->arg, q, (size_t)page_question(r, host, q), page);
    while (n > 0 && take_page(r, host, 0, page, (size_t)n));
}

static int ask_for_page(void *state, unsigned host, struct vi_id *to, uint8_t out[CALL_BODY_MAX])
{
    struct roster *r = state;
    *to = r->host[host].id;
    if (vi_id_equal(to, &r->self))
        take_own_pages(r, host);
    else if (r->host[host].reply != ROSTER_ABSENT)
        return page_question(r, host, out);
    return GATHER_SKIP;
}

static int by_name(const void *a, const void *b)
{
    const struct roster_row *x = a, *y = b;
    int order = strverscmp(x->is.name, y->is.name);
    return order ? order : (x->host > y->host) - (x->host < y->host);
}

/* A guest that is only remembered must not make another one's name ambiguous. */
static void drop_remembered(struct roster *r)
{
    bool is_wanted = true;
    unsigned n = 0;

    for (unsigned i = 0; r->question.name[0] && i < r->n_rows; i++)
        is_wanted &= r->row[i].is.reason == REASON_LEFT_TO_XL;
    if (is_wanted)
        return;

    for (unsigned i = 0; i < r->n_rows; i++)
        if (r->row[i].is.reason != REASON_LEFT_TO_XL)
            r->row[n++] = r->row[i];
    r->n_rows = n;
}

static void finish(void *state)
{
    struct roster *r = state;
    drop_remembered(r);
    if (r->judge)
        r->judge(r);
    qsort(r->row, r->n_rows, sizeof *r->row, by_name);
    r->done(r);
}

static void release(void *state)
{
    struct roster *r = state;
    free(r->host);
    free(r->row);
}

static const struct gather_kind gathering = {.method = CALL_ROSTER,
                                             .at_once = AT_ONCE,
                                             .open_max = OPEN_MOST,
                                             .size = sizeof(struct roster),
                                             .question = ask_for_page,
                                             .answer = take_page,
                                             .done = finish,
                                             .release = release};

bool roster_begin(struct gathers *all, const struct roster *plan)
{
    struct roster_row *rows = malloc(ROSTER_PAGE * sizeof *rows);
    struct roster *r = rows ? gather_new(all, &gathering) : NULL;
    if (!r) {
        free(rows);
        free(plan->host);
        return false;
    }

    *r = *plan;
    r->row = rows;
    r->room = ROSTER_PAGE;
    gather_begin(r, r->n_hosts);
    return true;
}
