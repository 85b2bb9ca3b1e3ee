/* The method `usage`: asks every member and every other domain for its rows, and adds them up. */
#include "peer/daemon/usage/internal.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "peer/base/array.h"
#include "peer/base/err.h"
#include "peer/base/index/lists.h"
#include "peer/base/text.h"

#define LINES_MOST   16384
#define EXPORTS_EACH 2 /* that are gathered for one domain at a time */
#define HOUR_S       3600.0
#define GIB_HOUR     (1024 * HOUR_S)

enum grouping { BY_ENVIRONMENT, BY_OWNER, BY_DOMAIN, BY_GUEST };

struct line {
    struct usage_row is;
    char domain[ENV_DOMAIN_MAX]; /* where it ran */
};

struct source {
    struct vi_id id, after;
    unsigned pages;
    bool alive;
    enum usage_subject subject;
    struct usage_row copy;           /* the sum so far of the account that it is telling */
    char domain[ENV_DOMAIN_MAX];     /* that it represents; "": it is a member */
    char missing[USAGE_MISSING_MAX]; /* hosts of that domain */
    vi_time asked;
    const char *why; /* its rows are missing; NULL: all have come */
};

struct report {
    struct daemon *d;
    struct rpc_call *call; /* gets the result, or else `export` does */
    struct usage_export *export;
    struct usage_question question;
    enum grouping by;
    bool overflows;
    unsigned n_lines, n_sources, n_copies;
    struct usage_row *copy; /* the largest of each account */
    struct line *line;      /* sorted */
    struct source *source;
};

/* ---- the sums ---- */

static int compare(const struct line *a, const struct line *b)
{
    int c = strcmp(a->is.name, b->is.name);

    c = c ? c : strcmp(a->is.home, b->is.home);
    c = c ? c : strverscmp(a->is.guest, b->is.guest);
    c = c ? c : strcmp(a->is.owner, b->is.owner);
    c = c ? c : strcmp(a->domain, b->domain);
    return c ? c : vi_id_compare(&a->is.env, &b->is.env);
}

static struct line grouped(enum grouping by, const struct usage_row *row, const char *domain)
{
    struct line l = {.is = *row};

    l.is.host = (struct vi_id){0};
    l.is.domain[0] = '\0';
    if (by != BY_GUEST)
        l.is.guest[0] = '\0';
    if (by == BY_OWNER || by == BY_DOMAIN) {
        l.is.env = (struct vi_id){0};
        l.is.name[0] = '\0';
    }
    if (by == BY_DOMAIN)
        l.is.owner[0] = '\0';
    if (by != BY_OWNER)
        snprintf(l.domain, sizeof l.domain, "%s", domain);
    return l;
}

static void add_row(struct report *r, const struct usage_row *row, const char *domain)
{
    struct line l = grouped(r->by, row, domain), *all;
    unsigned at = 0;

    while (at < r->n_lines && compare(&r->line[at], &l) < 0)
        at++;
    if (at < r->n_lines && !compare(&r->line[at], &l)) {
        usage_add(&r->line[at].is.used, &row->used, 1);
        return;
    }

    if (!(all = vi_grown(r->line, r->n_lines, sizeof *all, LINES_MOST))) {
        r->overflows = true;
        return;
    }
    memmove(all + at + 1, all + at, (r->n_lines++ - at) * sizeof *all);
    all[at] = l;
    r->line = all;
}

/* Several members have copies of an account, and each may tell it in several pages. */
static void take_copy(struct report *r, struct source *s, const struct usage_row *row)
{
    if (usage_same_account(&s->copy, row))
        usage_add(&s->copy.used, &row->used, 1);
    else
        s->copy = *row;

    for (unsigned i = 0; i < r->n_copies; i++)
        if (usage_same_account(&r->copy[i], row)) {
            (void)usage_raise(&r->copy[i].used, &s->copy.used);
            return;
        }

    struct usage_row *all = vi_grown(r->copy, r->n_copies, sizeof *all, LINES_MOST);
    r->overflows |= !all;
    if (!all)
        return;
    r->copy = all;
    all[r->n_copies++] = s->copy;
}

/* A member may know of a retirement before this host does. */
static bool was_asked_itself(const struct report *r, const struct usage_row *copy)
{
    for (const struct source *s = r->source; s < r->source + r->n_sources; s++)
        if (copy->domain[0] ? !strcmp(s->domain, copy->domain) : vi_id_equal(&s->id, &copy->host))
            return true;
    return false;
}

static void add_copies(struct report *r)
{
    for (unsigned i = 0; i < r->n_copies; i++) {
        const struct usage_row *copy = &r->copy[i];

        if (!usage_is_receipt(copy) && !was_asked_itself(r, copy))
            add_row(r, copy, copy->domain[0] ? copy->domain : r->d->me.cert.domain);
    }
}

/* ---- the result ---- */

static void write_line(struct vi_writer *w, const struct line *l)
{
    vi_open_map(w);
    put_text_if_any(w, "guest", l->is.guest);
    put_text_if_any(w, "environment", l->is.name);
    if (l->is.name[0])
        put_id(w, "id", &l->is.env);
    put_text_if_any(w, "owner", l->is.owner);
    put_text(w, "home", l->is.home);
    put_text_if_any(w, "domain", l->domain);
    put_number(w, "cpu_hours", l->is.used.cpu_s / HOUR_S);
    put_number(w, "memory_gib_hours", l->is.used.memory_mib_s / GIB_HOUR);
    put_number(w, "disk_gib_hours", l->is.used.disk_mib_s / GIB_HOUR);
    put_number(w, "vcpu_hours", l->is.used.vcpu_s / HOUR_S);
    put_flag(w, "vcpu_hours_incomplete", usage_lacks_vcpus(&l->is.used));
    vi_close(w);
}

static void write_missing(struct vi_writer *w, const char *host, const char *why)
{
    vi_open_map(w);
    put_text(w, "host", host);
    put_text(w, "why", why);
    vi_close(w);
}

static void answer_client(void *state)
{
    struct report *r = state;
    char name[CERT_NAME_MAX + 1];

    add_copies(r);
    if (r->overflows) {
        rpc_error(r->call, VI_EFULL, "the report has too many rows: ask for fewer days");
        return;
    }

    struct vi_writer *w = rpc_begin_map(r->call);
    put_array_of(w, "usage", r->n_lines);
    for (unsigned i = 0; i < r->n_lines; i++)
        write_line(w, &r->line[i]);

    put_flag(w, "no_such_environment", r->question.name[0] && !r->n_lines);
    put_array(w, "missing");
    for (unsigned i = 0; i < r->n_sources; i++) {
        struct source *s = &r->source[i];

        envs_absent_name(r->d, &s->id, name);
        if (s->why)
            write_missing(w, s->domain[0] ? s->domain : name, s->why);
        for (char *rest = s->missing, *host; (host = strtok_r(rest, " ", &rest));)
            write_missing(w, host, roster_reply_text(ROSTER_SILENT));
    }
    for (unsigned i = 0; i < r->n_copies; i++)
        if (usage_receipt_shows_loss(&r->copy[i], r->question.first) &&
            !was_asked_itself(r, &r->copy[i]))
            write_missing(w, r->copy[i].home, "has retired before it was copied");
    vi_close(w);
    rpc_end(r->call);
}

/* ---- asking ---- */

/* Returns whether the host is asked again. */
static bool take_error(struct source *s, int err)
{
    s->why = err == VI_EIO ? "can't use its store" : call_failure_text(err);
    return err == VI_ETIMEDOUT && s->domain[0] && daemon_now() - s->asked < USAGE_ABROAD_WAIT;
}

static void take_row(struct report *r, struct source *s, const struct usage_row *row)
{
    const char *own = r->d->me.cert.domain;

    if (s->subject == USAGE_RETIRED)
        take_copy(r, s, row);
    else if (!s->domain[0])
        add_row(r, row, own);
    else if (!strcmp(row->home, own) && usage_is_asked(&r->question, row, r->question.first))
        add_row(r, row, s->domain);
}

/* A member is asked for its own rows, and then for its copies. */
static bool take_page(void *state, unsigned host, int err, const uint8_t *body, size_t len)
{
    struct report *r = state;
    struct source *s = &r->source[host];
    struct usage_page p;
    if (err || decode_as(usage_page, &p, body, len))
        return take_error(s, err);

    for (unsigned i = 0; i < p.n; i++)
        take_row(r, s, &p.row[i]);
    memcpy(s->missing, p.missing, sizeof s->missing);
    s->after = p.next;
    if (!vi_id_is_zero(&p.next))
        return ++s->pages < USAGE_PAGES_MOST;

    if (s->subject == USAGE_OWN && !s->domain[0]) {
        s->subject = USAGE_RETIRED;
        return true;
    }
    s->why = NULL;
    return false;
}

static int ask_for_page(void *state, unsigned host, struct vi_id *to, uint8_t out[CALL_BODY_MAX])
{
    struct report *r = state;
    struct source *s = &r->source[host];
    struct usage_question q = r->question;
    int n;

    *to = s->id;
    s->asked = s->asked ? s->asked : daemon_now();
    do {
        q.after = s->after;
        q.page = s->pages;
        q.subject = s->subject;
        if (!vi_id_equal(to, &r->d->me.id))
            return s->alive ? encode_as(usage_question, &q, out, CALL_BODY_MAX) : GATHER_SKIP;
        n = usage_answer_member(r->d, to, &q, out);
    } while (take_page(r, host, n < 0 ? n : 0, out, (size_t)n));
    return GATHER_SKIP;
}

static void add_source(struct report *r, const struct vi_id *id, bool alive)
{
    const char *why = roster_reply_text(alive ? ROSTER_SILENT : ROSTER_ABSENT);
    if (keyring_revoked(r->d->keyring, id))
        return;

    struct source *all = realloc(r->source, (r->n_sources + 1) * sizeof *all);
    r->overflows |= !all;
    if (!all)
        return;
    r->source = all;
    all[r->n_sources++] = (struct source){
        .id = *id, .alive = alive, .why = host_member_sleeps(r->d, id) ? "is asleep" : why};
}

/* A host that has no guest now may have had some. The store still knows those that the gossip has
 * forgotten. */
static void list_sources(struct report *r)
{
    struct gossip_member m;

    for (size_t pos = 0; gossip_member_next(r->d->gossip, &pos, &m);)
        add_source(r, &m.id, member_may_live(&m));
    for (struct store_rows row = store_rows(r->d->store, STORE_PEER); store_next(&row);)
        if (!gossip_member_find(r->d->gossip, &row.key, &m))
            add_source(r, &row.key, false);
}

/* Also those that have no guest of ours any more. */
static void list_domains(struct report *r)
{
    for (unsigned i = 0; i < FEDERATION_DOMAINS; i++) {
        unsigned at = r->n_sources;
        struct pull_order other;
        if (!usage_address_domain(federation_domain_at(r->d, i), &other))
            continue;

        add_source(r, &other.host, true);
        if (at < r->n_sources)
            memcpy(r->source[at].domain, other.domain, ENV_DOMAIN_MAX);
    }
}

static void release(void *state)
{
    struct report *r = state;
    free(r->line);
    free(r->source);
    free(r->copy);
}

/* ---- for other domains ---- */

static void export_done(void *state)
{
    struct report *r = state;
    struct usage_export *x = r->export;
    const char *domain = r->d->me.cert.domain;
    char name[CERT_NAME_MAX + 1];

    add_copies(r);
    bool named = !r->overflows;

    for (unsigned i = 0; i < r->n_sources; i++)
        if (r->source[i].why) {
            envs_absent_name(r->d, &r->source[i].id, name);
            named &= vi_text_item(x->missing, sizeof x->missing, " ", "%s.%s", name, domain);
        }
    if (!named)
        snprintf(x->missing, sizeof x->missing, "%s", domain);

    x->gathering = false;
    x->n = r->n_lines;
    x->line = r->line;
    r->line = NULL;
}

static void export_begin(struct daemon *d, struct usage_export *x, const struct usage_question *q)
{
    static const struct gather_kind kind = {.method = CALL_USAGE,
                                            .at_once = 4,
                                            .size = sizeof(struct report),
                                            .question = ask_for_page,
                                            .answer = take_page,
                                            .done = export_done,
                                            .release = release};
    struct report *r = gather_new(d->gathers, &kind);
    if (!r)
        return;

    free(x->line);
    *x = (struct usage_export){.ticket = q->ticket, .asked = daemon_now(), .gathering = true};
    memcpy(x->home, q->home, sizeof x->home);
    *r = (struct report){
        .d = d, .export = x, .question = *q, .by = q->by_guest ? BY_GUEST : BY_ENVIRONMENT};
    list_sources(r);
    gather_begin(r, r->n_sources);
}

static int export_page(struct usage_export *x, const struct usage_question *q, uint8_t *out)
{
    unsigned rows = usage_rows_in_page(q);
    struct usage_page p = {.n = 0};

    x->asked = daemon_now();
    for (unsigned i = q->page * rows; i < x->n && p.n < rows; i++)
        p.row[p.n++] = x->line[i].is;
    p.next.b[0] = p.n > 0;
    if (!p.n)
        memcpy(p.missing, x->missing, sizeof p.missing);
    return encode_as(usage_page, &p, out, CALL_BODY_MAX);
}

static int answer_domain(struct daemon *d, const struct usage_question *q, uint8_t *out)
{
    struct usage_export *all = d->usage->exports, *oldest = NULL;
    unsigned gathering = 0;

    for (struct usage_export *x = all; x < all + USAGE_EXPORTS; x++) {
        bool theirs = !strcmp(x->home, q->home);
        if (theirs && x->ticket == q->ticket)
            return x->gathering ? CALL_LATER : export_page(x, q, out);

        gathering += theirs && x->gathering;
        if (!x->gathering && (!oldest || x->asked < oldest->asked))
            oldest = x;
    }

    if (q->page)
        return VI_EEXPIRED;
    if (oldest && gathering < EXPORTS_EACH)
        export_begin(d, oldest, q);
    return CALL_LATER;
}

int usage_answer(struct daemon *d, const struct vi_id *from, const uint8_t *body, size_t len,
                 uint8_t *out)
{
    struct usage_question q;
    struct cert c;
    int err = decode_as(usage_question, &q, body, len);
    if (err || net_is_member(d, from))
        return err ? err : usage_answer_member(d, from, &q, out);
    if (!net_foreign(d, from, &c) || q.subject != USAGE_OWN)
        return VI_EAUTH;

    snprintf(q.home, sizeof q.home, "%s", c.domain);
    return answer_domain(d, &q, out);
}

/* ---- the parameters; false: the call has its error ---- */

static bool read_day(struct rpc_call *call, const char *key, uint32_t *day)
{
    const char *text = rpc_text(call, key);

    return !text[0] || usage_parse_day(text, day) ||
           rpc_refuse(call, VI_EINVAL, "`%s` is not a date: use one like 2026-12-01", text);
}

static bool read_grouping(struct rpc_call *call, enum grouping *by)
{
    const char *text = rpc_text(call, "by");
    static const char *const words[] = {"environment", "owner", "domain", "guest"};

    for (*by = 0; *by < ARRAY_SIZE(words); ++*by)
        if (!text[0] || !strcmp(text, words[*by]))
            return true;
    return rpc_refuse(
        call, VI_EINVAL,
        "usage can't be added up by `%s`: use `environment`, `owner`, `domain` or `guest`", text);
}

/* An earlier environment of the same name may have been somebody else's. */
static bool read_env(struct daemon *d, struct rpc_call *call, struct usage_question *q)
{
    const char *text = rpc_text(call, "env");
    if (!text[0] || !vi_id_parse(&q->env, text))
        return true;

    const struct env *e = envs_by_name(d, text);
    if (e)
        q->env = e->def.id;
    else if (env_name_valid(text))
        memcpy(q->name, text, strlen(text) + 1);
    else
        return rpc_refuse(call, VI_ENOTFOUND, "there is no environment `%s`", text);
    return true;
}

static bool read_params(struct report *r)
{
    struct usage_question *q = &r->question;

    q->last = UINT32_MAX;
    return read_day(r->call, "since", &q->first) && read_day(r->call, "until", &q->last) &&
           read_grouping(r->call, &r->by) && read_env(r->d, r->call, q) &&
           (q->first <= q->last || rpc_refuse(r->call, VI_EINVAL, "`since` is after `until`"));
}

void usage_do_usage(struct daemon *d, struct rpc_call *call)
{
    static const struct gather_kind kind = {.method = CALL_USAGE,
                                            .at_once = 8,
                                            .open_max = 4,
                                            .size = sizeof(struct report),
                                            .question = ask_for_page,
                                            .answer = take_page,
                                            .done = answer_client,
                                            .release = release};
    struct report *r = gather_new(d->gathers, &kind);
    if (!r) {
        rpc_error(call, VI_EAGAIN, "too many reports are under way: try again in a moment");
        return;
    }

    r->d = d;
    r->call = call;
    if (!read_params(r)) {
        gather_cancel(r);
        return;
    }
    r->question.by_guest = r->by == BY_GUEST;
    r->question.ticket = vi_rng_u64(&d->rng);
    list_sources(r);
    list_domains(r);
    gather_begin(r, r->n_sources);
}
