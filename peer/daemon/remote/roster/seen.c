/* See seen.h. A host's guests are stored as the pages of its roster. */
#include "peer/daemon/remote/internal.h"

#include <stdlib.h>
#include <string.h>

#include "peer/base/bytes.h"
#include "peer/base/text.h"
#include "peer/daemon/core/rpc_fields.h"
#include "peer/daemon/envs/lookup.h"
#include "peer/daemon/federation/abroad.h"

#define LOOK_EVERY (2 * VI_SEC)
#define PER_HOST                                                                                   \
    (250 * VI_MSEC)               /* between two surveys, so that a host gets four calls a second  \
                                   */
#define ASK_ABROAD  (10 * VI_SEC) /* other domains don't tell of their changes */
#define ASK_AGAIN   (30 * VI_SEC) /* after a living member was silent */
#define LOST_AFTER  VI_MIN
#define PAGE_BYTES  4096
#define PAGE_DIGITS 2 /* the last bytes of a key */
#define LIST_TEXT   80

#define RUNNING "running"

struct seen_guests {
    struct roster_entry *all; /* from malloc(); each has only `id`, `env`, `name` and `state` */
    unsigned n;
};

/* ---- the store ---- */

static struct vi_id key_of(const struct vi_id *host, unsigned page)
{
    struct vi_id key = *host;

    put_be(key.b + VI_ID_SIZE - 2, 2, page);
    return key;
}

/* False: this host has never had an answer of that one. */
static bool seen_on(struct daemon *d, const struct vi_id *host, struct seen_guests *out)
{
    struct roster_page p = {.more = true};
    uint8_t bytes[PAGE_BYTES];
    size_t len;

    *out = (struct seen_guests){0};
    for (unsigned page = 0; p.more; page++) {
        struct vi_id key = key_of(host, page);
        struct vi_id after = out->n ? out->all[out->n - 1].id : (struct vi_id){0};
        if (store_get(d->store, STORE_SEEN, &key, bytes, sizeof bytes, &len) ||
            roster_page_decode(&p, &after, bytes, len))
            return false;

        struct roster_entry *all = realloc(out->all, (out->n + p.n + 1) * sizeof *all);
        if (!all)
            return false;
        memcpy(all + out->n, p.entry, p.n * sizeof *all);
        *out = (struct seen_guests){all, out->n + p.n};
    }
    return true;
}

static int by_id(const void *a, const void *b)
{
    return vi_id_compare(a, b);
}

_Static_assert(offsetof(struct roster_entry, id) == 0, "by_id() sorts entries and bare ids");

/* Writes only the pages that have changed. Those behind the last one are never read. */
static void keep(struct daemon *d, const struct vi_id *host, const struct seen_guests *g)
{
    uint8_t bytes[PAGE_BYTES], stored[PAGE_BYTES];
    struct roster_page p = {.more = true};
    size_t stored_len;

    for (unsigned page = 0, done = 0; p.more; page++) {
        struct vi_id key = key_of(host, page);

        for (p.n = 0; p.n < ROSTER_PAGE && done < g->n;)
            p.entry[p.n++] = g->all[done++];
        p.more = done < g->n;

        int len = roster_page_encode(&p, bytes, sizeof bytes);
        bool is_stored =
            !store_get(d->store, STORE_SEEN, &key, stored, sizeof stored, &stored_len) &&
            stored_len == (size_t)len && !memcmp(stored, bytes, stored_len);
        if (len < 0 || (!is_stored && store_put(d->store, STORE_SEEN, &key, bytes, (size_t)len)))
            return;
    }
}

static bool is_of_a_host(const struct roster *r, const struct vi_id *key)
{
    for (const struct roster_host *h = r->host; h < r->host + r->n_hosts; h++)
        if (!memcmp(h->id.b, key->b, sizeof key->b - PAGE_DIGITS))
            return true;
    return false;
}

/* A host that a survey neither asks nor misses is revoked, sleeps, or has no guests of ours. */
static void forget_others(struct daemon *d, const struct roster *r)
{
    struct vi_id gone[16];
    unsigned n = 0;

    for (struct store_rows rows = store_rows(d->store, STORE_SEEN); store_next(&rows);)
        if (n < sizeof gone / sizeof *gone && !is_of_a_host(r, &rows.key))
            gone[n++] = rows.key;
    while (n)
        (void)store_delete(d->store, STORE_SEEN, &gone[--n]);
}

/* ---- what a survey adds ---- */

/* Returns the sorted ids of its rows, from malloc(). */
static struct vi_id *ids_in(const struct roster *r)
{
    struct vi_id *ids = calloc(r->n_rows + 1, sizeof *ids);

    for (unsigned i = 0; ids && i < r->n_rows; i++)
        ids[i] = r->row[i].is.id;
    if (ids)
        qsort(ids, r->n_rows, sizeof *ids, by_id);
    return ids;
}

/* As seen_on(), without the guests that the survey has found, as after a failover. */
static bool missed_on(const struct roster *r, const struct vi_id *found,
                      const struct roster_host *h, struct seen_guests *g)
{
    *g = (struct seen_guests){0};
    if (!found || h->reply == ROSTER_ANSWERS || h->whole_domain)
        return false;

    bool is_known = seen_on(r->arg, &h->id, g);
    unsigned left = 0;
    for (unsigned i = 0; i < g->n; i++)
        if (!bsearch(&g->all[i].id, found, r->n_rows, sizeof *found, by_id))
            g->all[left++] = g->all[i];
    g->n = left;
    return is_known;
}

static int by_host_and_id(const void *a, const void *b)
{
    const struct roster_row *x = a, *y = b;

    return x->host == y->host ? vi_id_compare(&x->is.id, &y->is.id) : x->host < y->host ? -1 : 1;
}

static void keep_answers(struct daemon *d, struct roster *r)
{
    struct seen_guests g = {calloc(r->n_rows + 1, sizeof *g.all), 0};
    const struct roster_row *row = r->row;

    qsort(r->row, r->n_rows, sizeof *r->row, by_host_and_id);
    for (unsigned host = 0; g.all && host < r->n_hosts; host++) {
        for (g.n = 0; row < r->row + r->n_rows && row->host == host; row++) {
            if (g.n && vi_id_equal(&g.all[g.n - 1].id, &row->is.id))
                continue;
            g.all[g.n] = (struct roster_entry){.id = row->is.id, .env = row->is.env};
            strcpy(g.all[g.n].name, row->is.name);
            strcpy(g.all[g.n++].state, row->is.vcpus ? RUNNING : "off");
        }
        if (r->host[host].reply == ROSTER_ANSWERS)
            keep(d, &r->host[host].id, &g);
    }
    free(g.all);
}

static void keep_missed(struct daemon *d, const struct roster *r)
{
    struct vi_id *found = ids_in(r);
    struct seen_guests g;

    for (const struct roster_host *h = r->host; h < r->host + r->n_hosts; h++) {
        if (missed_on(r, found, h, &g))
            keep(d, &h->id, &g);
        free(g.all);
    }
    free(found);
}

/* ---- what people are told ---- */

void remote_name_seen(struct daemon *d, const struct vi_id *host, char *names, size_t cap)
{
    static const char more[] = "and more";
    struct seen_guests g;

    (void)seen_on(d, host, &g);
    for (unsigned i = 0; i < g.n && !vi_text_ending(names, more); i++) {
        bool fits = strlen(names) + strlen(g.all[i].name) + sizeof ", , " + sizeof more <= cap;

        if (!strcmp(g.all[i].state, RUNNING))
            vi_text_item(names, cap, ", ", "%s", fits ? g.all[i].name : more);
    }
    free(g.all);
}

static void write_guest(struct vi_writer *w, const struct roster *r, const struct roster_host *h,
                        const struct roster_entry *g)
{
    const struct env *e = envs_by_id(r->arg, &g->env);

    vi_open_map(w);
    put_text(w, "name", g->name);
    put_uuid(w, "uuid", &g->id);
    put_text(w, "host", ROSTER_HOST_NAME(r, h));
    put_text_if_any(w, "domain", h->domain);
    put_text(w, "last_state", g->state);
    if (e)
        put_text(w, "environment", e->def.name);
    vi_close(w);
}

void seen_write(struct vi_writer *w, const struct roster *r)
{
    const struct vi_id *env = &r->question.env;
    struct vi_id *found = ids_in(r);
    unsigned written = r->n_rows;
    bool is_whole = !r->unasked;
    struct seen_guests g;

    put_array(w, "absent_guests");
    for (const struct roster_host *h = r->host; h < r->host + r->n_hosts; h++) {
        if (!missed_on(r, found, h, &g) && h->reply != ROSTER_ANSWERS)
            is_whole &= h->whole_domain && h->reply != ROSTER_PARTLY;
        for (unsigned i = 0; i < g.n; i++)
            if ((vi_id_is_zero(env) || vi_id_equal(env, &g.all[i].env)) &&
                written++ < ROSTER_ENTRIES_MOST)
                write_guest(w, r, h, &g.all[i]);
        free(g.all);
    }
    vi_close(w);
    put_flag(w, "incomplete", !is_whole || written > ROSTER_ENTRIES_MOST);
    free(found);
}

/* ROSTER_ABSENT: the operator has given its domain up. */
static bool is_lost_abroad(const struct roster_host *h)
{
    return h->domain[0] && h->reply != ROSTER_ANSWERS && h->reply != ROSTER_ABSENT;
}

static void warn_of_partners(struct daemon *d, struct seen *s, const struct roster *r)
{
    char names[LIST_TEXT] = "";
    const struct roster_host *first = NULL;

    for (const struct roster_host *h = r->host; h < r->host + r->n_hosts; h++) {
        if (is_lost_abroad(h))
            remote_name_seen(d, &h->id, names, sizeof names);
        if (!first && names[0])
            first = h;
    }

    if (!first || !s->lost_since)
        s->lost_since = first ? daemon_now() : 0;
    if (first && daemon_now() - s->lost_since >= LOST_AFTER)
        daemon_warn(d, WARN_PARTNER,
                    "%.70s %s, and our guests in that domain may be down (%s): ask its operator",
                    ROSTER_HOST_NAME(r, first), roster_reply_text(first->reply), names);
    else
        daemon_warn(d, WARN_PARTNER, NULL);
}

/* ---- when to ask ---- */

static void on_roster(struct roster *r)
{
    struct daemon *d = r->arg;
    struct seen *s = &d->remote->seen;
    vi_time rest = r->n_hosts * PER_HOST, again = VI_NEVER;
    if (d->stopping)
        return;

    keep_answers(d, r);
    keep_missed(d, r);
    if (!net_awaits_members(d))
        forget_others(d, r);
    warn_of_partners(d, s, r);

    for (const struct roster_host *h = r->host; h < r->host + r->n_hosts; h++)
        if (h->domain[0] && h->reply != ROSTER_ABSENT)
            again = ASK_ABROAD;
        else if (h->reply != ROSTER_ANSWERS && h->reply != ROSTER_ABSENT && again > ASK_AGAIN)
            again = ASK_AGAIN;

    s->is_asking = false;
    s->ask_again = again == VI_NEVER ? again : daemon_now() + (again > rest ? again : rest);
    s->next_look = daemon_now() + rest;
}

static uint64_t print_of_own_guests(struct daemon *d)
{
    struct found_guest g;
    uint64_t sum = 0;

    for (unsigned pos = 0; host_find_next(d, &pos, &g);)
        sum += vi_bucket(&g.uuid, sizeof g.uuid) + vi_bucket(g.name, strlen(g.name)) + !g.listed;
    return sum;
}

/* A member repeats its list of environments whenever its guests change. */
static uint64_t print_of_hosts(struct daemon *d)
{
    struct gossip_record record;
    struct gossip_member m;
    struct abroad_host h;
    uint64_t sum = 1;

    for (unsigned pos = 0; abroad_next(d, NULL, &pos, &h);)
        sum += vi_bucket(&h.id, sizeof h.id) + h.given_up;
    if (gossip_is_large(d->gossip))
        return sum;

    for (size_t pos = 0; gossip_record_next(d->gossip, &pos, &record);)
        sum += record.kind == ENV_RECORD_TAKES_PART ? record.version : 0;
    for (size_t pos = 0; gossip_member_next(d->gossip, &pos, &m);)
        sum += member_may_live(&m) ? vi_bucket(&m.id, sizeof m.id) : 0;
    return sum;
}

void seen_turn(struct daemon *d, vi_time now)
{
    static const struct roster_question q = {.remembered = true, .is_routine = true};
    struct seen *s = &d->remote->seen;
    if (now < s->next_look)
        return;

    s->next_look = now + LOOK_EVERY;
    uint64_t own = print_of_own_guests(d);
    if (own != s->own_print && !gossip_is_large(d->gossip))
        envs_repeat_list(d);
    s->own_print = own;

    uint64_t print = print_of_hosts(d);
    if (s->is_asking || (print == s->print && now < s->ask_again))
        return;

    s->is_asking = true;
    if (remote_ask_roster(d, &q, on_roster, NULL))
        s->print = print;
    else
        s->is_asking = false;
}
