/* Copies the rows of one host or domain, day by day: see copies.c.
 *
 * First come its own rows since the last whole pull. Then a member is asked for the total of its
 * retired copies, and for all of those if the total has changed. After a failure, what has come is
 * kept, and the next pull asks for the same days. */
#include "peer/daemon/usage/internal.h"

#include <stdio.h>
#include <string.h>

#include "peer/base/err.h"
#include "peer/daemon/usage/walk.h"

#define BATCH     128    /* rows that share one sync */
#define ROWS_MOST 500000 /* of one pull, so that a liar can't fill the store at once */

struct pull_mark {
    uint32_t day;     /* of the last whole pull */
    uint64_t retired; /* the total then */
};

/* clang-format off */
static const struct codec pull_mark_codec = CODEC(pull_mark, CODEC_UNBOUNDED, F_TUPLE(
    F_ANY(pull_mark, day),
    F_ANY(pull_mark, retired),
    F_LATER));
/* clang-format on */

enum pull_stage { PULL_OWN, PULL_TOTAL, PULL_RETIRED, PULL_DONE };

struct pull {
    struct daemon *d;
    struct pull_order order;
    enum pull_stage stage;
    struct pull_mark was, is;
    struct day_walk walk;
    struct usage_question question;
    vi_time asked;
    bool had_rows, lacks_hosts;
    unsigned n, copied;
    struct usage_row row[BATCH + USAGE_PAGE_ROWS];
};

static struct vi_id key_of(const struct pull_order *o)
{
    struct vi_id key = o->host;

    if (o->domain[0])
        vi_id_hash(&key, "violin usage of a domain", o->domain, strlen(o->domain), NULL, 0);
    return key;
}

struct usage_row usage_source_of(struct daemon *d, const struct pull_order *o)
{
    struct usage_row source = {.name = ""};
    char name[CERT_NAME_MAX + 1];

    if (!o->domain[0])
        source.host = o->host;
    envs_absent_name(d, &o->host, name);
    memcpy(source.domain, o->domain, sizeof source.domain);
    snprintf(source.home, sizeof source.home, "%.*s", (int)sizeof source.home - 1,
             o->domain[0] ? o->domain : name);
    return source;
}

static void begin_question(struct pull *p)
{
    bool totals = p->stage == PULL_TOTAL;
    bool by_guest = !totals && !p->order.domain[0];

    p->question =
        (struct usage_question){.first = totals ? 0 : p->walk.first,
                                .last = totals ? UINT32_MAX : p->walk.last,
                                .ticket = vi_rng_u64(&p->d->rng),
                                .by_guest = by_guest,
                                .subject = p->stage == PULL_OWN ? USAGE_OWN : USAGE_RETIRED};
    p->asked = daemon_now();
    p->had_rows = false;
}

static enum pull_stage stage_after(const struct pull *p)
{
    if (p->stage == PULL_OWN && !p->order.domain[0])
        return PULL_TOTAL;
    if (p->stage == PULL_TOTAL && p->is.retired != p->was.retired)
        return PULL_RETIRED;
    return PULL_DONE;
}

/* False: there is none. */
static bool next_question(struct pull *p)
{
    if (p->stage == PULL_TOTAL || !day_walk_next(&p->walk, p->had_rows)) {
        p->stage = stage_after(p);
        p->walk = day_walk_begin(0, p->is.day);
    }
    begin_question(p);
    return p->stage != PULL_DONE;
}

static void take_row(struct pull *p, struct usage_row row)
{
    if (p->order.domain[0] && strcmp(row.home, p->d->me.cert.domain))
        return;
    if (p->stage == PULL_RETIRED && usage_is_receipt(&row)) { /* it is in every answer */
        p->lacks_hosts |= usage_keep_copies(p->d, &row, 1, USAGE_RECEIPT_DAY) != 0;
        p->copied++;
        return;
    }
    p->had_rows = true;

    if (p->stage == PULL_OWN) {
        row.host = p->order.domain[0] ? (struct vi_id){0} : p->order.host;
        memcpy(row.domain, p->order.domain, sizeof row.domain);
    }
    if (p->stage == PULL_TOTAL)
        p->is.retired += (uint64_t)(row.used.cpu_s + row.used.memory_mib_s + row.used.disk_mib_s);
    else if (p->walk.first == p->walk.last)
        p->row[p->n++] = row;
}

static bool store_batch(struct pull *p)
{
    int err = usage_keep_copies(p->d, p->row, p->n, p->walk.first);

    p->copied += p->n;
    p->n = 0;
    return !err && p->copied < ROWS_MOST;
}

static bool asks_again(const struct pull *p, int err)
{
    return err == VI_ETIMEDOUT && p->order.domain[0] && daemon_now() - p->asked < USAGE_ABROAD_WAIT;
}

static bool take_page(void *state, unsigned host, int err, const uint8_t *body, size_t len)
{
    struct pull *p = state;
    struct usage_page page;
    (void)host;
    if (err || decode_as(usage_page, &page, body, len))
        return asks_again(p, err);

    for (unsigned i = 0; i < page.n; i++)
        take_row(p, page.row[i]);
    p->lacks_hosts |= page.missing[0] != '\0';

    bool must_narrow = p->stage != PULL_TOTAL && p->walk.first != p->walk.last && p->had_rows;
    if (vi_id_is_zero(&page.next) || must_narrow)
        return store_batch(p) && next_question(p);

    p->question.after = page.next;
    return (p->n < BATCH || store_batch(p)) && ++p->question.page < USAGE_PAGES_MOST;
}

static int ask_for_page(void *state, unsigned host, struct vi_id *to, uint8_t out[CALL_BODY_MAX])
{
    const struct pull *p = state;
    (void)host;

    *to = p->order.host;
    if (p->d->stopping || daemon_now() > p->order.until)
        return GATHER_SKIP;
    return encode_as(usage_question, &p->question, out, CALL_BODY_MAX);
}

static void finish(void *state)
{
    struct pull *p = state;
    struct vi_id key = key_of(&p->order);
    bool whole = store_batch(p) && p->stage == PULL_DONE && !p->lacks_hosts;
    struct usage_row source = usage_source_of(p->d, &p->order);
    uint8_t b[32];

    if (whole)
        usage_keep_receipt(p->d, &source, (struct usage_receipt){.copied = p->is.day});
    if (whole && (p->is.day != p->was.day || p->is.retired != p->was.retired))
        daemon_store_put(p->d, STORE_USAGE_MARK, &key, b,
                         codec_encode_fitting(&pull_mark_codec, &p->is, b, sizeof b));
    p->d->usage->pulls--;
    if (p->order.done)
        p->order.done(p->order.arg, whole);
}

bool usage_pull(struct daemon *d, const struct pull_order *o)
{
    static const struct gather_kind kind = {.method = CALL_USAGE,
                                            .at_once = 1,
                                            .size = sizeof(struct pull),
                                            .question = ask_for_page,
                                            .answer = take_page,
                                            .done = finish};
    struct pull *p = gather_new(d->gathers, &kind);
    struct vi_id key = key_of(o);
    uint8_t b[CALL_BODY_MAX];
    size_t len;
    if (!p)
        return false;

    p->d = d;
    p->order = *o;
    if (!store_get(d->store, STORE_USAGE_MARK, &key, b, sizeof b, &len))
        (void)decode_as(pull_mark, &p->was, b, len);

    /* Its clock may be in the next day already, or have been in the one before. */
    p->is.day = (uint32_t)((vi_clock_wall() + CERT_SKEW) / USAGE_DAY);
    bool has_mark = p->was.day && p->was.day <= p->is.day;
    p->walk = day_walk_begin(has_mark ? p->was.day - 1 : 0, p->is.day);

    begin_question(p);
    d->usage->pulls++;
    gather_begin(p, 1);
    return true;
}

bool usage_address_domain(const struct federation_domain *f, struct pull_order *o)
{
    if (!f || !f->used || f->trust.withdrawn || !f->view.version)
        return false;

    cert_peer_id(&o->host, f->view.rep.ed);
    memcpy(o->domain, f->trust.with.domain, sizeof o->domain);
    return true;
}
