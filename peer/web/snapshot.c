/* Asks the peer, and keeps the latest answer to each question for any number of requests. */
#include "peer/web/snapshot.h"

#include <math.h>
#include <pthread.h>
#include <stdlib.h>
#include <string.h>
#include <time.h>

#include "peer/base/file.h"
#include "peer/client/cli/command.h"
#include "peer/web/job_use.h"
#include "peer/web/metrics.h"

/* All of these are seconds. */
#define DAY      86400
#define SELDOM   60  /* between two questions about the whole day */
#define CATCH_UP 5   /* the same if the answer lacks a host */
#define LATELY   180 /* the other questions about the past are for so long */
#define GIVE_UP  20  /* on a question to which the peer doesn't answer */
/* The same for a question that asks no other host. Prometheus waits for 10 s by default. */
#define GIVE_UP_LOCAL 8
#define PATIENCE      45  /* of a request with such questions */
#define PROMPT        1   /* a request waits so long for other hosts, unless they were slower */
#define PROMPT_FIRST  3   /* the same if there is no former answer to show instead */
#define LATE_ASKED    4   /* an answer is late so long after its question, */
#define LATE_DUE      10  /* or after that was due */
#define FORGET        300 /* an older answer isn't shown, as in Prometheus */

enum subject {
    STATUS,
    MEMBERS,
    ABSENT,
    ENVIRONMENTS,
    DOMAINS,
    GUESTS, /* from here on, other hosts are asked */
    ROSTER,
    NEWS,
    PROTECTION,
    QUEUE,
    PAST, /* from here on, they are asked SELDOM */
    DETAILS,
    USAGE,
    SUBJECTS
};

static const struct {
    const char *name, *method;
} subjects[SUBJECTS] = {[STATUS] = {"status", "status"},
                        [MEMBERS] = {"members", "members"},
                        [ABSENT] = {"absent", "absent"},
                        [ENVIRONMENTS] = {"environments", "env.list"},
                        [DOMAINS] = {"domains", "domains"},
                        [GUESTS] = {"guests", "domain.guests"},
                        [ROSTER] = {"roster", "guests.all"},
                        [NEWS] = {"news", "domain.news"},
                        [PROTECTION] = {"protection", "protection"},
                        [QUEUE] = {"queue", "queue"},
                        [PAST] = {"past", "domain.news"},
                        [DETAILS] = {"details", "domain.details"},
                        [USAGE] = {"usage", "usage"}};

struct answer {
    struct cli_client client; /* owns the memory of `result` */
    msgpack_object result;
    double asked_at;
};

/* Times are those of CLOCK_MONOTONIC. */
struct question {
    struct snapshot *snapshot;
    enum subject subject;
    bool is_open;
    bool was_slow; /* the last time, it took longer than PROMPT */
    double asked_at, due_at;
    char failure[300];     /* why the last time has brought no answer; "": it has brought one */
    bool lacks_peer;       /* that was no refusal: the peer itself doesn't answer */
    struct answer *answer; /* the latest; NULL: there is none */
};

struct snapshot {
    const char *socket;
    pthread_mutex_t lock; /* for what follows */
    pthread_cond_t opened, closed;
    struct question question[SUBJECTS];
    struct metrics_counts counts;
    struct job_use job_use;
};

static double seconds(clockid_t clock)
{
    struct timespec t;
    clock_gettime(clock, &t);
    return (double)t.tv_sec + (double)t.tv_nsec / 1e9;
}

static bool is_local(enum subject subject)
{
    return subject < GUESTS;
}

static double interval_of(enum subject subject)
{
    return subject < PAST ? SNAPSHOT_FRESH : SELDOM;
}

static const msgpack_object *result(const struct snapshot *s, enum subject subject)
{
    const struct answer *a = s->question[subject].answer;

    return a ? &a->result : NULL;
}

/* ---- each question's thread ---- */

static const char *reason(const struct cli_client *c)
{
    if (c->denied)
        return "`violin web` may not use the control socket: run it in the peer's group, as "
               "violin-web.service does";
    return c->was_late ? "Violin doesn't answer on this host: see `systemctl status violin`"
                       : "Violin doesn't run on this host: start it with `systemctl start violin`";
}

static void free_answer(struct answer *a)
{
    if (a)
        cli_disconnect(&a->client);
    free(a);
}

/* Returns 0, CLI_FAILED if the peer refuses, or another exit status if it doesn't answer. */
static int ask(const char *socket, enum subject subject, struct answer *a)
{
    struct cli_client *c = &a->client;
    time_t wall = time(NULL);
    char today[16];

    strftime(today, sizeof today, "%F", gmtime_r(&wall, &(struct tm){0}));
    const struct cli_param *params[SUBJECTS] = {[GUESTS] = CLI_PARAMS(P_NUMBER("unmanaged", 1)),
                                                [NEWS] = CLI_PARAMS(P_NUMBER("since_s", LATELY)),
                                                [PAST] = CLI_PARAMS(P_NUMBER("since_s", DAY)),
                                                [USAGE] = CLI_PARAM("since", today)};

    cli_client_init(c, socket);
    c->silent = true;
    c->patience_s = is_local(subject) ? GIVE_UP_LOCAL : GIVE_UP;
    int err = cli_send(c, subjects[subject].method, params[subject]);
    if (!err)
        err = cli_receive(c, &a->result);
    file_close_once(&c->fd);
    return err;
}

static uint32_t hosts_in(const msgpack_object *r)
{
    return cli_length(cli_get(r, "hosts"));
}

static void take_news(struct snapshot *s, const msgpack_object *news, double now)
{
    const msgpack_object *past = result(s, PAST), *latest = result(s, NEWS);

    /* Migrations are counted in their order, so the latest ones wait for those of the day. */
    if (past && now - s->question[PAST].answer->asked_at < LATELY) {
        metrics_count(&s->counts, past);
        metrics_count(&s->counts, latest);
    }
    job_use_add(&s->job_use, news, seconds(CLOCK_REALTIME));

    for (struct question *q = &s->question[PAST]; q <= &s->question[DETAILS]; q++)
        if (hosts_in(latest) > hosts_in(result(s, q->subject))) /* a host has come back */
            q->due_at = fmin(q->due_at, q->asked_at + CATCH_UP);
}

/* Takes `a` over, which is NULL if there was no memory for it. */
static void close_question(struct question *q, struct answer *a, int err)
{
    double now = seconds(CLOCK_MONOTONIC);

    q->is_open = false;
    q->was_slow = now - q->asked_at > PROMPT;
    q->lacks_peer = err && err != CLI_FAILED;
    if (err) {
        const char *why = !a              ? "out of memory"
                          : q->lacks_peer ? reason(&a->client)
                                          : a->client.error;

        snprintf(q->failure, sizeof q->failure, "%.*s", (int)sizeof q->failure - 1, why);
        q->due_at = now + SNAPSHOT_FRESH;
        free_answer(a);
        return;
    }

    free_answer(q->answer);
    q->answer = a;
    a->asked_at = q->asked_at;
    q->due_at = q->asked_at + interval_of(q->subject);
    q->failure[0] = '\0';
    if (q->subject == NEWS || q->subject == PAST)
        take_news(q->snapshot, &a->result, now);
}

static void *run(void *question)
{
    struct question *q = question;
    struct snapshot *s = q->snapshot;

    pthread_mutex_lock(&s->lock);
    for (;;) {
        while (!q->is_open)
            pthread_cond_wait(&s->opened, &s->lock);
        pthread_mutex_unlock(&s->lock);

        struct answer *a = malloc(sizeof *a);
        int err = a ? ask(s->socket, q->subject, a) : CLI_FAILED;

        pthread_mutex_lock(&s->lock);
        close_question(q, a, err);
        pthread_cond_broadcast(&s->closed);
    }
    return NULL;
}

struct snapshot *snapshot_new(const char *socket)
{
    struct snapshot *s = calloc(1, sizeof *s);
    pthread_condattr_t monotonic;
    pthread_t thread;
    if (!s)
        return NULL;

    s->socket = socket;
    pthread_mutex_init(&s->lock, NULL);
    pthread_condattr_init(&monotonic);
    pthread_condattr_setclock(&monotonic, CLOCK_MONOTONIC);
    pthread_cond_init(&s->opened, &monotonic);
    pthread_cond_init(&s->closed, &monotonic);
    for (unsigned i = 0; i < SUBJECTS; i++) {
        s->question[i] = (struct question){.snapshot = s, .subject = i};
        if (pthread_create(&thread, NULL, run, &s->question[i]))
            return NULL; /* the threads that have begun keep `s` until the process ends */
    }
    return s;
}

/* ---- a request's wait ---- */

/* A peer that is back is asked for everything, since it may have restarted. */
static void open_due_questions(struct snapshot *s, double now)
{
    const struct question *status = &s->question[STATUS];
    bool retries_peer = status->lacks_peer && !status->is_open && now >= status->due_at;

    for (struct question *q = s->question; q < s->question + SUBJECTS; q++) {
        if (q->answer && (retries_peer || now - q->answer->asked_at > FORGET)) {
            free_answer(q->answer);
            q->answer = NULL;
        }
        if (retries_peer)
            q->failure[0] = '\0';
        if (q->is_open || (now < q->due_at && !retries_peer))
            continue;

        q->is_open = true;
        q->asked_at = now;
        pthread_cond_broadcast(&s->opened);
    }
}

/* Returns until when a request that came at `came` waits for this question; 0: it doesn't. */
static double awaited_until(const struct question *q, double came)
{
    if (!q->is_open || q->asked_at > came)
        return 0;
    if (is_local(q->subject))
        return came + PATIENCE;
    if (!q->answer && !q->failure[0])
        return q->asked_at + PROMPT_FIRST;
    return q->was_slow ? 0 : q->asked_at + PROMPT;
}

static void await_answers(struct snapshot *s, double came)
{
    for (const struct question *q = s->question; q < s->question + SUBJECTS; q++) {
        double until, whole;

        while ((until = awaited_until(q, came)) > seconds(CLOCK_MONOTONIC)) {
            long nanoseconds = (long)(1e9 * modf(until, &whole));

            pthread_cond_timedwait(&s->closed, &s->lock,
                                   &(struct timespec){(time_t)whole, nanoseconds});
        }
        if (s->question[STATUS].lacks_peer)
            return;
    }
}

/* ---- writing ---- */

/* The methods have different fields to say that hosts or domains are left out. */
static bool is_complete(const msgpack_object *r)
{
    bool denies_it = cli_get(r, "complete") && !cli_is_true(r, "complete");

    return r && !denies_it && !cli_is_true(r, "incomplete") && !cli_length(cli_get(r, "silent")) &&
           !cli_length(cli_get(r, "missing")) && cli_get_number(r, "unasked", 0) < 1;
}

static struct metrics_part describe(const struct question *q, double now)
{
    const struct answer *a = q->answer;
    bool is_old = !a || now - a->asked_at > interval_of(q->subject) + LATE_DUE;
    bool is_stuck = q->is_open && now - q->asked_at > LATE_ASKED;

    return (struct metrics_part){.name = subjects[q->subject].name,
                                 .has_answer = a != NULL,
                                 .age_s = a ? now - a->asked_at : 0,
                                 .is_late = is_old || is_stuck || q->failure[0],
                                 .is_complete = a && is_complete(&a->result)};
}

static void write_text(FILE *out, const char *key, const char *text)
{
    const msgpack_object v = {MSGPACK_OBJECT_STR, {.str = {(uint32_t)strlen(text), text}}};

    fprintf(out, ",\"%s\":", key);
    cli_json_write(out, &v);
}

static void write_ages(FILE *out, const struct snapshot *s, double now)
{
    for (unsigned i = 0; i < SUBJECTS; i++) {
        const struct metrics_part p = describe(&s->question[i], now);

        fprintf(out, "%s\"%s\":{\"late\":%s,\"complete\":%s", i ? "," : ",\"parts\":{", p.name,
                p.is_late ? "true" : "false", p.is_complete ? "true" : "false");
        if (p.has_answer)
            fprintf(out, ",\"age_s\":%.3f", p.age_s);
        if (s->question[i].failure[0])
            write_text(out, "failure", s->question[i].failure);
        fputc('}', out);
    }
    fputc('}', out);
}

/* An array of maps, or one map, with only these fields. keys ends with NULL. */
static void write_only(FILE *out, const msgpack_object *v, const char *const *keys)
{
    const char *separator = "";
    if (v->type == MSGPACK_OBJECT_ARRAY) {
        fputc('[', out);
        for (uint32_t i = 0; i < v->via.array.size; i++) {
            if (i)
                fputc(',', out);
            write_only(out, &v->via.array.ptr[i], keys);
        }
        fputc(']', out);
        return;
    }
    fputc('{', out);
    for (; *keys; keys++) {
        const msgpack_object *value = cli_get(v, *keys);
        if (!value)
            continue;
        fprintf(out, "%s\"%s\":", separator, *keys);
        cli_json_write(out, value);
        separator = ",";
    }
    fputc('}', out);
}

static void write_result(FILE *out, const struct snapshot *s, enum subject subject)
{
    static const char *const of_status[] = {"host",      "domain",       "version",  "mode",
                                            "placement", "paused_for_s", "draining", "hypervisor",
                                            "members",   "env_moves",    "uptime_s", "suggestions",
                                            "warnings",  "handovers",    "replicas", NULL};
    static const char *const of_members[] = {"id",
                                             "sleep",
                                             "name",
                                             "state",
                                             "reason",
                                             "accuser",
                                             "self",
                                             "guests",
                                             "mode",
                                             "cpu_capacity_pct",
                                             "cpu_demand_pct",
                                             "memory_total_mib",
                                             "memory_free_mib",
                                             "saturated",
                                             "witness_only",
                                             "placement",
                                             NULL};
    static const char *const of_envs[] = {"id", "name", "home", "shares", "removed", NULL};
    static const char *const *const only[SUBJECTS] = {
        [STATUS] = of_status, [MEMBERS] = of_members, [ENVIRONMENTS] = of_envs};
    const msgpack_object *v = result(s, subject);
    if (!v || subject == DOMAINS) /* only the metrics have those */
        return;

    fprintf(out, ",\"%s\":", subjects[subject].name);
    if (only[subject])
        write_only(out, v, only[subject]);
    else
        cli_json_write(out, v);
}

static void write_if_any(FILE *out, const char *key, const msgpack_unpacked *v)
{
    if (!v->zone)
        return;

    fprintf(out, ",\"%s\":", key);
    cli_json_write(out, &v->data);
}

/* The hosts' own spans of jobs are left out, since `job_use` has them all. */
static void write_day(FILE *out, struct snapshot *s)
{
    static const char *const of_hosts[] = {"id", "host", "past", "takeovers", "jobs_since", NULL};
    const msgpack_object *hosts = cli_get(result(s, PAST), "hosts");
    msgpack_unpacked spans = {0};

    if (hosts) {
        fputs(",\"past\":", out);
        write_only(out, hosts, of_hosts);
    }
    write_result(out, s, DETAILS);
    job_use_list(&s->job_use, &spans);
    write_if_any(out, "job_spans", &spans);
    msgpack_unpacked_destroy(&spans);
}

static double asked_at(const struct snapshot *s, enum subject subject)
{
    return s->question[subject].answer ? s->question[subject].answer->asked_at : 0;
}

/* By a new `day`, the page sees that SNAPSHOT_DAY has changed. */
static void write_json(FILE *out, struct snapshot *s, enum snapshot_part part, double now)
{
    fprintf(out, "{\"at\":%.3f,\"day\":\"%.3f %.3f\"", seconds(CLOCK_REALTIME), asked_at(s, PAST),
            asked_at(s, DETAILS));
    if (s->question[STATUS].lacks_peer) {
        write_text(out, "error", s->question[STATUS].failure);
        fputc('}', out);
        return;
    }

    write_ages(out, s, now);
    if (part == SNAPSHOT_DAY) {
        write_day(out, s);
    } else {
        for (unsigned i = 0; i < PAST; i++)
            write_result(out, s, i);
        write_if_any(out, "job_use", &s->job_use.sums);
    }
    fputc('}', out);
}

static bool write_metrics(FILE *out, const struct snapshot *s, double now)
{
    struct metrics_part parts[SUBJECTS];
    const struct metrics_of m = {.status = result(s, STATUS),
                                 .members = result(s, MEMBERS),
                                 .guests = result(s, GUESTS),
                                 .news = result(s, NEWS),
                                 .protection = result(s, PROTECTION),
                                 .queue = result(s, QUEUE),
                                 .details = result(s, DETAILS),
                                 .roster = result(s, ROSTER),
                                 .domains = result(s, DOMAINS),
                                 .usage = result(s, USAGE),
                                 .job_use = s->job_use.sums.zone ? &s->job_use.sums.data : NULL,
                                 .parts = parts,
                                 .n_parts = SUBJECTS};

    if (s->question[STATUS].lacks_peer)
        return metrics_write(out, &(struct metrics_of){0}, &s->counts);

    for (unsigned i = 0; i < SUBJECTS; i++)
        parts[i] = describe(&s->question[i], now);
    return metrics_write(out, &m, &s->counts);
}

char *snapshot_get(struct snapshot *s, enum snapshot_part part, size_t *len)
{
    char *text = NULL;
    FILE *out = open_memstream(&text, len);
    if (!out)
        return NULL;

    pthread_mutex_lock(&s->lock);
    double came = seconds(CLOCK_MONOTONIC);
    open_due_questions(s, came);
    await_answers(s, came);

    double now = seconds(CLOCK_MONOTONIC);
    bool is_good = now - came < PATIENCE;
    if (is_good && part == SNAPSHOT_METRICS)
        is_good = write_metrics(out, s, now);
    else if (is_good)
        write_json(out, s, part, now);
    pthread_mutex_unlock(&s->lock);

    if (!fclose(out) && is_good)
        return text;
    free(text);
    return NULL;
}
