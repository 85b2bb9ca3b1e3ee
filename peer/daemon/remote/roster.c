/* Gathers the hosts' rosters, page by page, and leads a survey through its steps. See roster.h. */
#include "peer/daemon/remote/roster_internal.h"

#include <stdlib.h>
#include <string.h>

#include "peer/base/err.h"
#include "peer/common/keeper/status.h"

#define AT_ONCE      32
#define OPEN_MOST    16
#define FOREIGN_MOST 1024 /* rows of one host of another domain */

int roster_find_host(const struct roster *r, const struct vi_id *id)
{
    for (unsigned i = 0; i < r->n_hosts; i++)
        if (!r->host[i].whole_domain && vi_id_equal(&r->host[i].id, id))
            return (int)i;
    return -1;
}

bool roster_lacks_trails(const struct roster *r)
{
    for (const struct roster_host *h = r->host; h < r->host + r->n_hosts; h++)
        if (!h->whole_domain && (h->leaves_no_trails || h->reply == ROSTER_OLDER))
            return true;
    return false;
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

    r->row[r->n_rows++] = (struct roster_row){host, *e, .round = r->round};
    return true;
}

bool roster_asks_in_older_words(const struct roster *r, struct roster_host *h, int err)
{
    if (err == VI_EPROTO && r->question.trails && !h->leaves_no_trails)
        return h->leaves_no_trails = true;
    if (err == VI_EPROTO && r->question.remembered && !h->remembers_none)
        return h->remembers_none = true;
    return false;
}

/* A release has no rosters, or none for other domains, or none of one environment. */
enum roster_reply roster_reply_of(const struct roster_host *h, int err)
{
    bool is_older = err == VI_EPROTO || err == (h->domain[0] ? VI_EREFUSED : VI_EUNSUPPORTED);

    return is_older ? ROSTER_OLDER : ROSTER_SILENT;
}

static bool take_page(void *state, unsigned host, int err, const uint8_t *bytes, size_t len)
{
    struct roster *r = state;
    struct roster_host *h = &r->host[host];
    struct roster_page p;

    if (roster_asks_in_older_words(r, h, err))
        return true;

    h->reply = roster_reply_of(h, err);
    if (err || roster_page_decode(&p, &h->after, bytes, len))
        return false;

    h->takes_part = p.takes_part;
    h->hosting = p.hosting;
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

int roster_question_for(const struct roster_host *h, struct roster_question q,
                        uint8_t out[CALL_BODY_MAX])
{
    q.trails &= !h->leaves_no_trails;
    q.remembered &= !h->remembers_none;
    return encode_as(roster_question, &q, out, CALL_BODY_MAX);
}

static int page_question(struct roster *r, unsigned host, uint8_t out[CALL_BODY_MAX])
{
    struct roster_question q = r->question;

    q.after = r->host[host].after;
    return roster_question_for(&r->host[host], q, out);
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
    struct roster_host *h = &r->host[host];
    bool begins_again = r->round && h->round < r->round;

    if (h->reply == ROSTER_ABSENT || (begins_again && h->reply != ROSTER_ANSWERS))
        return GATHER_SKIP;
    if (begins_again) {
        h->round = r->round;
        h->reply = ROSTER_SILENT;
        h->after = (struct vi_id){0};
        h->n_rows = 0;
    }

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

/* ---- the steps: each is a gathering, which hands the roster on to the next ---- */

static int ask_for_guest(void *state, unsigned trail, struct vi_id *to, uint8_t out[CALL_BODY_MAX])
{
    return roster_trail_question(state, trail, to, out);
}

static bool take_guest(void *state, unsigned trail, int err, const uint8_t *bytes, size_t len)
{
    return roster_trail_answered(state, trail, err, bytes, len);
}

static void after_pages(void *state);

#define STEP(ask, take, then, most)                                                                \
    {                                                                                              \
        .method = CALL_ROSTER, .at_once = AT_ONCE, .open_max = (most),                             \
        .size = sizeof(struct roster), .question = (ask), .answer = (take), .done = (then),        \
        .release = release                                                                         \
    }

static const struct gather_kind first_round = STEP(ask_for_page, take_page, after_pages, OPEN_MOST);
static const struct gather_kind second_round = STEP(ask_for_page, take_page, after_pages, 0);
static const struct gather_kind following = STEP(ask_for_guest, take_guest, finish, 0);

/* False: out of memory. */
static bool hand_on(struct roster *r, const struct gather_kind *step, unsigned n)
{
    struct roster *next = gather_new(r->gathers, step);
    if (!next)
        return false;

    *next = *r;
    *r = (struct roster){0};
    gather_begin(next, n);
    return true;
}

/* Without memory for a step, the result must not pass for complete. */
static void give_up(struct roster *r)
{
    for (struct roster_host *h = r->host; h < r->host + r->n_hosts; h++)
        h->reply = h->reply == ROSTER_ANSWERS ? ROSTER_SILENT : h->reply;
    finish(r);
}

/* A list of all guests is only shown, and would be twice as long. */
static bool needs_second_round(const struct roster *r)
{
    bool is_narrow = r->question.name[0] || !vi_id_is_zero(&r->question.env);

    return r->question.trails && is_narrow && r->round == 0 && roster_lacks_trails(r);
}

static void after_pages(void *state)
{
    struct roster *r = state;

    if (needs_second_round(r)) {
        r->round++;
        if (!hand_on(r, &second_round, r->n_hosts))
            give_up(r);
    } else if (!roster_find_trails(r) || !hand_on(r, &following, r->n_trails)) {
        give_up(r);
    }
}

bool roster_begin(struct gathers *all, const struct roster *plan)
{
    struct roster_row *rows = malloc(ROSTER_PAGE * sizeof *rows);
    struct roster *r = rows ? gather_new(all, &first_round) : NULL;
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
