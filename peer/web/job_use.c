/* See job_use.h. */
#include "peer/web/job_use.h"

#include <math.h>
#include <stdlib.h>
#include <string.h>

#include "peer/base/array.h"
#include "peer/base/fields.h"
#include "peer/client/cli/command.h"

#define TEXT_BYTES 72    /* of an id or a name */
#define ROW_BYTES  768   /* of a span, a job or a group in a result */
#define SPANS_MOST 16384 /* beyond that, those that have ended first are dropped */
#define DAY        86400 /* seconds */

static const struct {
    const char *name, *field;
} states[] = {{"running", "running_s"},
              {"parked", "parked_s"},
              {"saved", "saved_s"},
              {"waiting", "waiting_s"}};
#define RUNNING 0

static const struct period {
    const char *name;
    double seconds;
} periods[] = {{"hour", 3600}, {"day", DAY}};

struct job_use_span {
    char host_id[TEXT_BYTES], host[TEXT_BYTES], domain[TEXT_BYTES];
    char id[TEXT_BYTES], name[TEXT_BYTES], group[TEXT_BYTES];
    unsigned state; /* an index of `states` */
    double from, to, shares, vcpus;
};

/* ---- reading ---- */

static size_t count_spans(const msgpack_object *news)
{
    size_t n = 0;

    for (const msgpack_object *h = NULL; cli_each(cli_get(news, "hosts"), &h);)
        n += cli_length(cli_get(h, "jobs"));
    return n;
}

/* Returns false for a state that this program doesn't know, or wrong times. */
static bool read_span(struct job_use_span *s, const msgpack_object *host,
                      const msgpack_object *told)
{
    *s = (struct job_use_span){.from = cli_get_number(told, "from", 0),
                               .to = cli_get_number(told, "to", 0),
                               .shares = fmax(cli_get_number(told, "shares", 0), 1),
                               .vcpus = fmax(cli_get_number(told, "vcpus", 0), 0)};

    cli_get_text(host, "id", s->host_id, sizeof s->host_id);
    cli_get_text(host, "host", s->host, sizeof s->host);
    if (cli_get(told, "domain"))
        cli_get_text(told, "domain", s->domain, sizeof s->domain);
    cli_get_text(told, "id", s->id, sizeof s->id);
    cli_get_text(told, "name", s->name, sizeof s->name);
    cli_get_text(told, "group", s->group, sizeof s->group);
    while (s->state < ARRAY_SIZE(states) && !cli_text_is(told, "state", states[s->state].name))
        s->state++;
    return s->state < ARRAY_SIZE(states) && s->from <= s->to;
}

static int compare(double a, double b)
{
    return (a > b) - (a < b);
}

/* Returns 0 for the same span, which may have grown. */
static int by_job_and_start(const void *a, const void *b)
{
    const struct job_use_span *x = a, *y = b;
    int order = strcmp(x->id, y->id);

    order = order ? order : compare(x->from, y->from);
    order = order ? order : compare(x->state, y->state);
    order = order ? order : strcmp(x->host_id, y->host_id);
    return order ? order : strcmp(x->domain, y->domain);
}

static int latest_first(const void *a, const void *b)
{
    return compare(((const struct job_use_span *)b)->to, ((const struct job_use_span *)a)->to);
}

/* Keeps each span of the past day once, as it was told last. */
static void tidy(struct job_use *list)
{
    size_t n = 0;

    qsort(list->all, list->n, sizeof *list->all, by_job_and_start);
    for (const struct job_use_span *s = list->all; s < list->all + list->n; s++) {
        if (s->to <= list->now - DAY)
            continue;
        if (!n || by_job_and_start(&list->all[n - 1], s))
            list->all[n++] = *s;
        else if (s->to > list->all[n - 1].to)
            list->all[n - 1] = *s;
    }

    if (n > SPANS_MOST)
        qsort(list->all, n, sizeof *list->all, latest_first);
    list->n = n < SPANS_MOST ? n : SPANS_MOST;
}

/* ---- jobs ---- */

/* Writes the job of the span `first`, unless it was over before the period. Returns the first span
 * of the next job. */
static const struct job_use_span *write_job(struct vi_writer *w, const struct job_use *list,
                                            const struct job_use_span *first,
                                            const struct period *p)
{
    double sum[ARRAY_SIZE(states)] = {0}, counted_until[ARRAY_SIZE(states)] = {0};
    double since = list->now - p->seconds;
    const struct job_use_span *s = first, *latest = first;
    char environment[TEXT_BYTES];

    for (; s < list->all + list->n && !strcmp(s->id, first->id); s++) {
        double from = fmax(fmax(s->from, since), counted_until[s->state]);

        sum[s->state] += fmax(s->to - from, 0);
        counted_until[s->state] = fmax(from, s->to);
        latest = s->to > latest->to ? s : latest;
    }
    if (latest->to <= since)
        return s;

    vi_open_map(w);
    put_text(w, "period", p->name);
    put_text(w, "id", latest->id);
    put_text(w, "name", latest->name);
    /* The name of a start's job ends with its nodes, as in "physics[1-4]". */
    snprintf(environment, sizeof environment, "%.*s", (int)strcspn(latest->name, "["),
             latest->name);
    put_text(w, "environment", environment);
    put_text(w, "group", latest->group);
    put_number(w, "last", latest->to);
    for (unsigned i = 0; i < ARRAY_SIZE(states); i++)
        put_number(w, states[i].field, round(sum[i]));
    vi_close(w);
    return s;
}

/* ---- groups ---- */

struct group {
    const char *name;
    double shares, vcpu_s; /* shares are 0 if it had no job in the period */
};

static int by_group(const void *a, const void *b)
{
    return strcmp(((const struct job_use_span *)a)->group, ((const struct job_use_span *)b)->group);
}

/* Adds up the group of the span at *pos, and moves on to the next. As in the queue, a group has the
 * greatest shares of its environments. */
static struct group next_group(const struct job_use *list, size_t *pos, double since)
{
    struct group g = {.name = list->all[*pos].group};

    for (; *pos < list->n && !strcmp(list->all[*pos].group, g.name); ++*pos) {
        const struct job_use_span *s = &list->all[*pos];
        if (s->to <= since)
            continue;

        g.shares = fmax(g.shares, s->shares);
        if (s->state == RUNNING && !s->domain[0])
            g.vcpu_s += s->vcpus * (s->to - fmax(s->from, since));
    }
    return g;
}

static void write_groups(struct vi_writer *w, const struct job_use *list, const struct period *p)
{
    double since = list->now - p->seconds, shares = 0, vcpu_s = 0;

    for (size_t pos = 0; pos < list->n;) {
        const struct group g = next_group(list, &pos, since);

        shares += g.shares;
        vcpu_s += g.vcpu_s;
    }

    for (size_t pos = 0; pos < list->n;) {
        const struct group g = next_group(list, &pos, since);
        if (g.shares < 1)
            continue;

        vi_open_map(w);
        put_text(w, "period", p->name);
        put_text(w, "name", g.name);
        put_number(w, "shares", g.shares);
        put_number(w, "shares_ratio", g.shares / shares);
        put_number(w, "vcpu_s", round(g.vcpu_s));
        put_number(w, "used_ratio", vcpu_s > 0 ? g.vcpu_s / vcpu_s : 0);
        vi_close(w);
    }
}

/* ---- the result ---- */

static void write_sums(struct vi_writer *w, struct job_use *list)
{
    const struct period *end = periods + ARRAY_SIZE(periods);

    vi_open_map(w);
    qsort(list->all, list->n, sizeof *list->all, by_job_and_start);
    put_array(w, "jobs");
    for (const struct period *p = periods; p < end; p++)
        for (const struct job_use_span *s = list->all; s < list->all + list->n;)
            s = write_job(w, list, s, p);
    vi_close(w);

    qsort(list->all, list->n, sizeof *list->all, by_group);
    put_array(w, "groups");
    for (const struct period *p = periods; p < end; p++)
        write_groups(w, list, p);
    vi_close(w);
    vi_close(w);
}

static void write_spans(struct vi_writer *w, struct job_use *list)
{
    vi_write_array(w, (uint32_t)list->n);
    for (const struct job_use_span *s = list->all; s < list->all + list->n; s++) {
        vi_open_map(w);
        put_text(w, "host_id", s->host_id);
        put_text(w, "host", s->host);
        put_text_if_any(w, "domain", s->domain);
        put_text(w, "id", s->id);
        put_text(w, "name", s->name);
        put_text(w, "state", states[s->state].name);
        put_number(w, "vcpus", s->vcpus);
        put_number(w, "from", s->from);
        put_number(w, "to", s->to);
        vi_close(w);
    }
}

/* The texts of a result point into its bytes, so its zone must own those. */
static void make(msgpack_unpacked *out, void (*write)(struct vi_writer *w, struct job_use *list),
                 struct job_use *list)
{
    size_t cap = 2 * ARRAY_SIZE(periods) * (list->n + 1) * ROW_BYTES;
    uint8_t *bytes = malloc(cap);
    struct vi_writer w;

    if (bytes) {
        vi_writer_init(&w, bytes, cap);
        write(&w, list);
    }
    if (bytes && !w.err &&
        msgpack_unpack_next(out, (const char *)bytes, w.len, NULL) == MSGPACK_UNPACK_SUCCESS &&
        out->zone && msgpack_zone_push_finalizer(out->zone, free, bytes))
        return;

    msgpack_unpacked_destroy(out);
    free(bytes);
}

void job_use_add(struct job_use *use, const msgpack_object *news, double now)
{
    struct job_use_span *all = reallocarray(use->all, use->n + count_spans(news) + 1, sizeof *all);
    if (!all)
        return;

    use->all = all;
    use->now = now;
    for (const msgpack_object *h = NULL; cli_each(cli_get(news, "hosts"), &h);)
        for (const msgpack_object *j = NULL; cli_each(cli_get(h, "jobs"), &j);)
            use->n += read_span(&all[use->n], h, j);
    tidy(use);
    make(&use->sums, write_sums, use);
}

void job_use_list(struct job_use *use, msgpack_unpacked *out)
{
    make(out, write_spans, use);
}

void job_use_dispose(struct job_use *use)
{
    msgpack_unpacked_destroy(&use->sums);
    free(use->all);
    *use = (struct job_use){0};
}
