/* Records which jobs run, are parked or are saved on this host, and keeps the past day of that over
 * restarts. The representative adds the jobs that wait or are in other domains. */
#include "peer/daemon/answers/details/details.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "peer/base/amount.h"
#include "peer/base/fields.h"
#include "peer/common/keeper/saved.h"
#include "peer/daemon/answers/details/job_day.h"
#include "peer/daemon/core/rpc_takes.h"
#include "peer/daemon/envs/lookup.h"
#include "peer/daemon/queue/queue.h"

/* Between two readings of the queue lie QUEUE_EVERY, and as much again for each QUEUE_ROWS jobs. */
#define QUEUE_EVERY (2 * VI_SEC)
#define QUEUE_ROWS  100
/* A power cut loses at most so much of a change, and of a span that goes on. */
#define STORE_CHANGE_AFTER (10 * VI_SEC)
#define STORE_GROWTH_AFTER (5 * VI_MIN)
#define TOLD_MOST          8192 /* spans of all hosts together, so that the answer fits */

_Static_assert(JOB_PAGE_BYTES <= STORE_RECORD_MAX, "the store takes a full page");

struct sample {
    struct daemon *d;
    unsigned n;
    struct job_span span[JOB_SPANS];
};

struct job_log {
    vi_time queue_at, stored_at;
    struct sample of_queue, whole;
    struct job_day day;
};

/* ---- the store ---- */

static struct vi_id key_of(unsigned page)
{
    return (struct vi_id){{(uint8_t)page}};
}

static struct job_log *open_log(struct daemon *d)
{
    struct job_log *log = calloc(1, sizeof *log);
    if (!log)
        return NULL;

    log->of_queue.d = log->whole.d = d;
    for (struct store_rows r = store_rows(d->store, STORE_JOB_DAY); store_next(&r);)
        if (r.key.b[0] < JOB_PAGES) /* a damaged page begins anew */
            (void)job_day_decode(&log->day, r.key.b[0], r.value, r.len);
    return log;
}

/* Nothing depends on these records, so a failure is worth no warning. It is tried again later. */
static void store_pages(struct daemon *d, struct job_day *day)
{
    uint8_t b[JOB_PAGE_BYTES];

    day->grown_pages |= day->changed_pages;
    day->changed_pages = 0;
    for (unsigned page = 0; page < JOB_PAGES; page++) {
        const struct vi_id key = key_of(page);

        if (day->grown_pages & 1U << page &&
            !store_put(d->store, STORE_JOB_DAY, &key, b, job_day_encode(day, page, b)))
            day->grown_pages &= ~(1U << page);
    }
}

/* ---- samples ---- */

static const char *group_of(const struct daemon *d, const struct env *e)
{
    if (envs_is_foreign(d, e))
        return e->def.home;
    return e->grant.owner[0] ? e->grant.owner : e->def.name;
}

/* What a span is about. */
struct job {
    const struct env *env;
    struct vi_id id;
    const char *label;
};

static void add(struct sample *to, const struct job *job, enum job_span_state state, uint32_t vcpus,
                const char *domain)
{
    if (to->n == JOB_SPANS)
        return;

    struct job_span *s = &to->span[to->n++];
    *s = (struct job_span){
        .job = job->id, .state = state, .vcpus = vcpus, .shares = job->env->def.shares};
    snprintf(s->name, sizeof s->name, "%.*s", JOB_NAME - 1, job->label);
    snprintf(s->group, sizeof s->group, "%s", group_of(to->d, job->env));
    snprintf(s->domain, sizeof s->domain, "%s", domain);
}

static bool is_node(const struct env *e, const struct found_guest *g)
{
    bool is_made = g->kept && g->kept->is.origin == ORIGIN_MADE;

    return is_made ? !g->kept->is.head : grant_node_number(e->def.name, g->name) > 0;
}

/* A node that a command has saved is off. One that the queue has saved still belongs to its job. */
static void add_guest(struct sample *to, const struct found_guest *g)
{
    const struct hv_guest *listed = g->listed;
    bool has_domain = listed && listed->state != HV_SHUTDOWN && !listed->incoming;
    bool is_saved = g->kept && guest_awaits_turn(&g->kept->is);
    const struct env *e = has_domain || is_saved ? envs_of_found(to->d, g) : NULL;
    if (!e || !e->migration.run_time_s || !is_node(e, g))
        return;

    const uint32_t serial = queue_serial_of(to->d, &g->uuid);
    struct job job = {e, .id = turn_job_id(&e->def.id, serial)};
    const struct turn_here here = queue_here(to->d, &job.id);

    job.label = QUEUE_LABEL_OF(e, serial, here.numbers);
    if (is_saved)
        add(to, &job, SPAN_SAVED, 0, "");
    else if (listed->parked)
        add(to, &job, SPAN_PARKED, listed->vcpus, "");
    else if (here.has_turn) /* idle nodes have left the queue */
        add(to, &job, SPAN_RUNNING, listed->vcpus, "");
}

static void add_row(struct sample *to, struct vi_reader row)
{
    char text[JOB_NAME], domain[JOB_NAME], label[QUEUE_LABEL];
    struct vi_id id;
    bool has_id = !vi_id_parse(&id, vi_field_text(row, "id", text, sizeof text));
    const struct env *e = has_id ? envs_by_id(to->d, &id) : NULL;
    uint32_t vcpus = (uint32_t)vi_field_number(row, "vcpus");
    struct job job = {e, .label = vi_field_text(row, "label", label, sizeof label)};
    if (!e || vi_id_parse(&job.id, vi_field_text(row, "job", text, sizeof text)))
        return;

    vi_field_text(row, "domain", domain, sizeof domain);
    if (vi_field_is(row, "state", "waiting") || vi_field_is(row, "state", "starting"))
        add(to, &job, SPAN_WAITING, vcpus, "");
    else if (!strcmp(domain, to->d->me.cert.domain))
        return; /* its hosts record it */
    else if (vi_field_is(row, "state", "parked"))
        add(to, &job, SPAN_PARKED, vcpus, domain);
    else
        add(to, &job, vi_field_is(row, "state", "saved") ? SPAN_SAVED : SPAN_RUNNING, vcpus,
            domain);
}

static void on_queue(void *sample, int err, const void *bytes, size_t len)
{
    struct vi_reader queue;

    vi_reader_init(&queue, bytes, err ? 0 : len);
    for (struct vi_items rows = vi_field_items(queue, "jobs"); vi_items_next(&rows);)
        add_row(sample, rows.item);
}

/* With `here`, the method answers at once, and fails on any host but the representative. */
static const struct rpc_entry list_jobs = {"queue", queue_do_list, RPC_READ,
                                           TAKES(NUMBER("here", 1))};

static void sample_queue(struct daemon *d, struct sample *to)
{
    const struct packed_params here = PACKED(P_NUMBER("here", 1));

    to->n = 0;
    rpc_run(&list_jobs, d, here.bytes, here.len, on_queue, to);
}

static void take_sample(struct daemon *d, struct job_log *log, vi_time now)
{
    struct sample *whole = &log->whole;
    struct found_guest g;

    if (now >= log->queue_at) {
        log->queue_at = now + QUEUE_EVERY * (1 + log->of_queue.n / QUEUE_ROWS);
        sample_queue(d, &log->of_queue);
    }

    whole->n = 0;
    for (unsigned pos = 0; !host_guests_unknown(d) && host_find_next(d, &pos, &g);)
        add_guest(whole, &g);
    for (unsigned i = 0; i < log->of_queue.n && whole->n < JOB_SPANS; i++)
        whole->span[whole->n++] = log->of_queue.span[i];
    job_day_add(&log->day, (uint32_t)(vi_clock_wall() / VI_SEC), whole->span, whole->n);
}

static bool knows_a_job(struct daemon *d)
{
    for (const struct env *e = envs_first(d); e; e = envs_next(d, e))
        if (e->migration.run_time_s)
            return true;
    return false;
}

/* A host that has never had to do with jobs spends no memory on them. */
void job_log_turn(struct daemon *d, struct job_log **kept, vi_time now, bool is_first)
{
    if (!*kept && (knows_a_job(d) || (is_first && store_count(d->store, STORE_JOB_DAY))))
        *kept = open_log(d);

    struct job_log *log = *kept;
    if (!log)
        return;

    take_sample(d, log, now);
    if (now - log->stored_at < (log->day.changed_pages ? STORE_CHANGE_AFTER : STORE_GROWTH_AFTER))
        return;

    log->stored_at = now;
    store_pages(d, &log->day);
}

void job_log_store(struct daemon *d, struct job_log *log)
{
    if (log)
        store_pages(d, &log->day);
}

/* ---- the answer ---- */

static void write_span(struct vi_writer *w, const struct job_span *s)
{
    static const char *const states[SPAN_STATES] = {[SPAN_RUNNING] = "running",
                                                    [SPAN_PARKED] = "parked",
                                                    [SPAN_SAVED] = "saved",
                                                    [SPAN_WAITING] = "waiting"};

    vi_open_map(w);
    put_text(w, "name", s->name);
    put_id(w, "id", &s->job);
    put_text(w, "group", s->group);
    put_uint(w, "shares", s->shares);
    put_text(w, "state", states[s->state]);
    put_text_if_any(w, "domain", s->domain);
    put_uint(w, "vcpus", s->vcpus);
    put_uint(w, "from", s->from);
    put_uint(w, "to", s->to);
    put_flag(w, "lasts", s->is_open);
    vi_close(w);
}

static int latest_first(const void *a, const void *b)
{
    const struct job_span *x = *(const struct job_span *const *)a,
                          *y = *(const struct job_span *const *)b;

    return (x->to < y->to) - (x->to > y->to);
}

void job_log_write(struct daemon *d, const struct job_log *log, struct vi_writer *w, vi_time since)
{
    const struct job_span *told[JOB_SPANS];
    uint64_t most = TOLD_MOST / vi_lesser(vi_greater(gossip_alive(d->gossip), 1), ROLL_MAX);
    unsigned n = 0;
    if (!log)
        return;

    for (const struct job_span *s = log->day.span; s < log->day.span + JOB_SPANS; s++)
        if (s->to && s->to >= since / VI_SEC)
            told[n++] = s;
    qsort(told, n, sizeof(const struct job_span *), latest_first);

    put_array(w, "jobs");
    for (unsigned i = 0; i < n && i < most; i++)
        write_span(w, told[i]);
    vi_close(w);

    uint32_t complete_since = n > most ? told[most]->to : job_day_complete_since(&log->day);
    if (complete_since > since / VI_SEC)
        put_uint(w, "jobs_since", complete_since);
}
