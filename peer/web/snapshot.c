/* Asks the peer, and keeps the answers as texts that any number of requests can have. */
#include "peer/web/snapshot.h"

#include <pthread.h>
#include <stdlib.h>
#include <string.h>
#include <time.h>

#include "peer/client/cli/command.h"
#include "peer/web/metrics.h"

#define DAY       86400 /* seconds */
#define WHOLE_DAY 60    /* every so many seconds the whole day is asked for */
#define LATELY    180   /* otherwise only what happened in so many seconds */
#define PATIENCE  45    /* seconds for which a request waits */
#define GIVE_UP   20    /* seconds after which a peer that doesn't answer is given up */
/* The same for `status`, which asks no other host. Prometheus waits for 10 s by default. */
#define GIVE_UP_STATUS 8

struct text {
    char *p; /* NULL: there was no memory for it */
    size_t len;
};

struct snapshot {
    const char *socket;
    struct metrics_counts counts;
    double day_at;                   /* when the whole day was asked for; 0: never */
    msgpack_unpacked details, usage; /* the answers of that time, for the metrics */

    pthread_mutex_t lock; /* for what follows */
    pthread_cond_t wanted, made;
    bool asked; /* somebody waits for a new one */
    double at;  /* when the questions of this snapshot began, or failed; 0: there is none */
    struct text part[SNAPSHOT_PARTS];
};

static double seconds(clockid_t clock)
{
    struct timespec t;
    clock_gettime(clock, &t);
    return (double)t.tv_sec + (double)t.tv_nsec / 1e9;
}

/* ---- asking ---- */

enum question {
    STATUS,
    MEMBERS,
    ABSENT,
    ENVIRONMENTS,
    GUESTS,
    ROSTER,
    NEWS,
    PROTECTION,
    QUEUE,
    DOMAINS,
    DETAILS, /* from here on, they aren't asked each time */
    USAGE,
    QUESTIONS
};
static const char *const methods[QUESTIONS] = {
    "status",      "members",    "absent", "env.list", "domain.guests",  "guests.all",
    "domain.news", "protection", "queue",  "domains",  "domain.details", "usage"};

struct round {
    struct cli_client client[QUESTIONS]; /* each keeps its answer */
    msgpack_object answer[QUESTIONS];
    bool has[QUESTIONS];
    bool whole_day;
    double day_at;   /* by this the page sees that there is a new day's part */
    const char *why; /* why the peer doesn't answer; NULL: it does */
};

static const char *reason(const struct cli_client *c)
{
    if (c->denied)
        return "`violin web` may not use the control socket: run it in the peer's group, as "
               "violin-web.service does";
    return c->was_late ? "Violin doesn't answer on this host: see `systemctl status violin`"
                       : "Violin doesn't run on this host: start it with `systemctl start violin`";
}

/* Each question that goes to other hosts waits seconds for a silent one, so all are sent before the
 * first answer is read. */
static void ask_all(struct snapshot *s, struct round *r)
{
    double now = seconds(CLOCK_MONOTONIC);
    time_t wall = time(NULL);
    char today[16];

    strftime(today, sizeof today, "%F", gmtime_r(&wall, &(struct tm){0}));
    r->whole_day = s->day_at == 0 || now - s->day_at > WHOLE_DAY;
    const struct cli_param *params[QUESTIONS] = {
        [GUESTS] = CLI_PARAMS(P_NUMBER("unmanaged", 1)),
        [USAGE] = CLI_PARAM("since", today),
        [NEWS] = CLI_PARAMS(P_NUMBER("since_s", r->whole_day ? DAY : LATELY))};
    unsigned n = r->whole_day ? QUESTIONS : DETAILS;

    for (unsigned i = 0; i < n && !r->why; i++) {
        struct cli_client *c = &r->client[i];
        cli_client_init(c, s->socket);
        c->silent = true;
        c->patience_s = i == STATUS ? GIVE_UP_STATUS : GIVE_UP;
        if (cli_send(c, methods[i], params[i]))
            r->why = reason(c);
    }
    for (unsigned i = 0; i < n && !r->why; i++) {
        int err = cli_receive(&r->client[i], &r->answer[i]);
        r->has[i] = !err;
        if (err && err != CLI_FAILED) /* a busy peer refuses some questions, and answers others */
            r->why = reason(&r->client[i]);
    }

    if (r->why) {
        s->day_at = 0;
        return;
    }
    if (r->whole_day && r->has[NEWS])
        s->day_at = now;
    r->day_at = s->day_at;
}

static const msgpack_object *result(const struct round *r, enum question q)
{
    return r->has[q] && !r->why ? &r->answer[q] : NULL;
}

/* ---- writing ---- */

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

static bool belongs(enum question q, enum snapshot_part part)
{
    return q == NEWS || (q == DETAILS) == (part == SNAPSHOT_DAY);
}

static void write_json(FILE *out, const struct round *r, enum snapshot_part part)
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
    static const char *const *const only[QUESTIONS] = {
        [STATUS] = of_status, [MEMBERS] = of_members, [ENVIRONMENTS] = of_envs};
    static const char *const names[QUESTIONS] = {
        "status", "members", "absent",     "environments", "guests",
        "roster", "news",    "protection", "queue",        [DETAILS] = "details"};
    fprintf(out, "{\"at\":%.3f,\"day\":%.3f", seconds(CLOCK_REALTIME), r->day_at);
    if (r->why)
        fprintf(out, ",\"error\":\"%s\"", r->why);
    for (unsigned i = 0; i < QUESTIONS; i++) {
        const msgpack_object *v = result(r, i);
        if (!v || !names[i] || !belongs(i, part))
            continue;
        fprintf(out, ",\"%s\":", names[i]);
        if (only[i])
            write_only(out, v, only[i]);
        else
            cli_json_write(out, v);
    }
    fputc('}', out);
}

static struct text write_part(const struct snapshot *s, const struct round *r,
                              enum snapshot_part part)
{
    const struct metrics_of m = {result(r, STATUS),
                                 result(r, MEMBERS),
                                 result(r, GUESTS),
                                 result(r, NEWS),
                                 result(r, PROTECTION),
                                 result(r, QUEUE),
                                 s->details.zone ? &s->details.data : NULL,
                                 result(r, ROSTER),
                                 result(r, DOMAINS),
                                 s->usage.zone ? &s->usage.data : NULL};
    struct text t = {.p = NULL};
    FILE *out = open_memstream(&t.p, &t.len);
    bool good = out != NULL;
    if (good && part == SNAPSHOT_METRICS)
        good = metrics_write(out, &m, &s->counts);
    else if (good)
        write_json(out, r, part);
    if (out && (fclose(out) || !good)) {
        free(t.p);
        t.p = NULL;
    }
    return t;
}

/* Unpacking makes a copy only if the zone owns the bytes, too. */
static void keep(msgpack_unpacked *kept, const msgpack_object *answer)
{
    msgpack_sbuffer bytes;
    msgpack_packer packer;

    msgpack_sbuffer_init(&bytes);
    msgpack_packer_init(&packer, &bytes, msgpack_sbuffer_write);
    if (answer && !msgpack_pack_object(&packer, *answer) &&
        msgpack_unpack_next(kept, bytes.data, bytes.size, NULL) == MSGPACK_UNPACK_SUCCESS &&
        kept->zone && msgpack_zone_push_finalizer(kept->zone, free, bytes.data))
        return;

    msgpack_unpacked_destroy(kept);
    msgpack_sbuffer_destroy(&bytes);
}

static void make(struct snapshot *s)
{
    struct text part[SNAPSHOT_PARTS];
    struct round r = {.why = NULL};
    double at = seconds(CLOCK_MONOTONIC);
    bool day;
    ask_all(s, &r);
    day = r.whole_day || r.why; /* it isn't asked for each time */
    if (day) {
        keep(&s->details, result(&r, DETAILS));
        keep(&s->usage, result(&r, USAGE));
    }
    if (result(&r, NEWS))
        metrics_count(&s->counts, result(&r, NEWS));
    for (unsigned i = 0; i < SNAPSHOT_PARTS; i++)
        if (i != SNAPSHOT_DAY || day)
            part[i] = write_part(s, &r, i);
    for (unsigned i = 0; i < QUESTIONS; i++)
        if (r.client[i].path) /* it was asked */
            cli_disconnect(&r.client[i]);
    pthread_mutex_lock(&s->lock);
    for (unsigned i = 0; i < SNAPSHOT_PARTS; i++)
        if (i != SNAPSHOT_DAY || day) {
            free(s->part[i].p);
            s->part[i] = part[i];
        }
    s->at = r.why ? seconds(CLOCK_MONOTONIC) : at;
    pthread_cond_broadcast(&s->made);
    pthread_mutex_unlock(&s->lock);
}

static void *run(void *arg)
{
    struct snapshot *s = arg;
    for (;;) {
        pthread_mutex_lock(&s->lock);
        while (!s->asked)
            pthread_cond_wait(&s->wanted, &s->lock);
        s->asked = false;
        pthread_mutex_unlock(&s->lock);
        make(s);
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
    pthread_cond_init(&s->wanted, &monotonic);
    pthread_cond_init(&s->made, &monotonic);
    if (!pthread_create(&thread, NULL, run, s))
        return s;
    free(s);
    return NULL;
}

char *snapshot_get(struct snapshot *s, enum snapshot_part part, size_t *len)
{
    double now = seconds(CLOCK_MONOTONIC);
    struct timespec until = {.tv_sec = (time_t)now + PATIENCE};
    char *copy = NULL;
    int err = 0;
    pthread_mutex_lock(&s->lock);
    while (!err && (s->at == 0 || now - s->at > SNAPSHOT_FRESH)) {
        s->asked = true;
        pthread_cond_signal(&s->wanted);
        err = pthread_cond_timedwait(&s->made, &s->lock, &until);
    }
    if (!err && s->part[part].p && (copy = malloc(s->part[part].len + 1))) {
        *len = s->part[part].len;
        memcpy(copy, s->part[part].p, *len);
    }
    pthread_mutex_unlock(&s->lock);
    return copy;
}
