/* Gathers the hosts' rosters, page by page, and leads a survey through its steps. See roster.h. */
#include "peer/daemon/remote/roster/roster_internal.h"

#include <stdlib.h>
#include <string.h>

#include "peer/base/err.h"
#include "peer/common/keeper/status.h"

#define AT_ONCE      32
#define OPEN_MOST    64
#define FOREIGN_MOST 1024 /* rows of one host of another domain */

int roster_find_host(const struct roster *r, const struct vi_id *id)
{
    for (unsigned i = 0; i < r->n_hosts; i++)
        if (!r->host[i].whole_domain && vi_id_equal(&r->host[i].id, id))
            return (int)i;
    return -1;
}

/* ---- pages ---- */

bool roster_keep(struct roster *r, unsigned host, const struct roster_entry *e)
{
    if (r->n_rows == ROSTER_ENTRIES_MOST ||
        (r->host[host].n_rows++ >= FOREIGN_MOST && r->host[host].domain[0]))
        return false;

    bool is_wanted = vi_id_is_zero(&r->question.env) || vi_id_equal(&e->env, &r->question.env);
    if (!is_wanted || (r->believes && !r->believes(r, host, e)))
        return true;
    if (r->n_rows == r->room) {
        unsigned room = 2 * r->room;
        struct roster_row *more = realloc(r->row, room * sizeof *more);
        if (!more)
            return false;
        r->row = more;
        r->room = room;
    }

    r->row[r->n_rows++] = (struct roster_row){host, *e, .in_transit = false};
    return true;
}

enum roster_reply roster_reply_of(int err)
{
    return err == VI_EUNSUPPORTED ? ROSTER_LACKS_CALL : ROSTER_SILENT;
}

static bool take_page(void *state, unsigned host, int err, const uint8_t *bytes, size_t len)
{
    struct roster *r = state;
    struct roster_host *h = &r->host[host];
    struct roster_page p;

    h->reply = roster_reply_of(err);
    if (err || roster_page_decode(&p, &h->after, bytes, len))
        return false;

    h->takes_part = p.takes_part;
    h->hosting = p.hosting;
    h->exposure = p.exposure;
    if (h->whole_domain)
        p = (struct roster_page){0};
    for (unsigned i = 0; i < p.n; i++) {
        if (!roster_keep(r, host, &p.entry[i]))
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
    const struct roster_host *h = &r->host[host];

    if (h->reply == ROSTER_ABSENT)
        return GATHER_SKIP;

    *to = h->id;
    if (!vi_id_equal(to, &r->self))
        return page_question(r, host, out);
    take_own_pages(r, host);
    return GATHER_SKIP;
}

/* ---- the result ---- */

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

    roster_drop_trails(r);
    if (r->judge)
        r->judge(r);
    drop_remembered(r);
    qsort(r->row, r->n_rows, sizeof *r->row, by_name);
    r->done(r);
}

static void release(void *state)
{
    struct roster *r = state;

    free(r->host);
    free(r->row);
    free(r->trail);
}

/* ---- two gatherings: the first reads the pages, and hands the roster on to the second ---- */

static int ask_for_guest(void *state, unsigned trail, struct vi_id *to, uint8_t out[CALL_BODY_MAX])
{
    return roster_trail_question(state, trail, to, out);
}

static bool take_guest(void *state, unsigned trail, int err, const uint8_t *bytes, size_t len)
{
    return roster_trail_answered(state, trail, err, bytes, len);
}

static const struct gather_kind following = {.method = CALL_ROSTER,
                                             .at_once = AT_ONCE,
                                             .size = sizeof(struct roster),
                                             .question = ask_for_guest,
                                             .answer = take_guest,
                                             .done = finish,
                                             .release = release};

/* Without memory for the trails, the result must not pass for complete. */
static void give_up(struct roster *r)
{
    for (struct roster_host *h = r->host; h < r->host + r->n_hosts; h++)
        h->reply = h->reply == ROSTER_ANSWERS ? ROSTER_SILENT : h->reply;
    finish(r);
}

static void follow_trails(void *state)
{
    struct roster *r = state;
    struct roster *next = roster_find_trails(r) ? gather_new(r->gathers, &following) : NULL;

    if (!next) {
        give_up(r);
        return;
    }

    *next = *r;
    *r = (struct roster){0};
    gather_begin(next, next->n_trails);
}

static const struct gather_kind paging = {.method = CALL_ROSTER,
                                          .at_once = AT_ONCE,
                                          .open_max = OPEN_MOST,
                                          .size = sizeof(struct roster),
                                          .question = ask_for_page,
                                          .answer = take_page,
                                          .done = follow_trails,
                                          .release = release};

bool roster_begin(struct gathers *all, const struct roster *plan)
{
    struct roster_row *rows = malloc(ROSTER_PAGE * sizeof *rows);
    struct roster *r = rows ? gather_new(all, &paging) : NULL;
    if (!r) {
        free(rows);
        free(plan->host);
        return false;
    }

    *r = *plan;
    r->gathers = all;
    r->row = rows;
    r->room = ROSTER_PAGE;
    gather_begin(r, r->n_hosts);
    return true;
}
