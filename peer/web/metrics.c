/* Writes metrics. Their names and units follow https://prometheus.io/docs/practices/naming/. Two
 * series with the same labels would spoil the whole answer, so hosts and guests have their ids as
 * labels: names needn't be unique. */
#include "peer/web/metrics.h"

#include <stdlib.h>
#include <string.h>

#include "peer/base/array.h"
#include "peer/base/text.h"
#include "peer/client/cli/command.h"

#define MIB  1048576.0
#define HOUR 3600.0

/* ---- the format ---- */

static void head(FILE *out, const char *name, const char *type, const char *help)
{
    fprintf(out, "# HELP %s %s\n# TYPE %s %s\n", name, help, name, type);
}

/* What isn't UTF-8 becomes U+FFFD, since names of guests come from anywhere. */
static void put_value(FILE *out, const char *s, size_t len)
{
    while (len > 0) {
        size_t n = vi_utf8(s, len);
        if (n == 0)
            fputs("\xef\xbf\xbd", out);
        else if (*s == '\n')
            fputs("\\n", out);
        else {
            if (*s == '"' || *s == '\\')
                fputc('\\', out);
            fwrite(s, 1, n, out);
        }
        s += n ? n : 1;
        len -= n ? n : 1;
    }
}

/* before: "{" or ",". of: where the value is; a missing one is empty, which means no label. */
static void label(FILE *out, const char *before, const char *name, const msgpack_object *of,
                  const char *key)
{
    const msgpack_object *v = cli_get(of, key);
    fprintf(out, "%s%s=\"", before, name);
    if (v && v->type == MSGPACK_OBJECT_STR)
        put_value(out, v->via.str.ptr, v->via.str.size);
    fputc('"', out);
}

static void sample(FILE *out, double value)
{
    fprintf(out, "} %.15g\n", value);
}

/* ---- this host ---- */

static void write_own(FILE *out, const msgpack_object *status)
{
    head(out, "violin_up", "gauge", "Whether the peer on this host answers.");
    fprintf(out, "violin_up %d\n", status != NULL);
    if (!status)
        return;
    head(out, "violin_info", "gauge", "The peer on this host; the value is always 1.");
    fprintf(out, "violin_info");
    label(out, "{", "host", status, "host");
    label(out, ",", "domain", status, "domain");
    label(out, ",", "version", status, "version");
    label(out, ",", "hypervisor_version", status, "hypervisor.version");
    sample(out, 1);
    head(out, "violin_uptime_seconds", "gauge", "Time since the peer on this host started.");
    fprintf(out, "violin_uptime_seconds %.15g\n", cli_get_number(status, "uptime_s", 0));
}

static void write_parts(FILE *out, const struct metrics_part *all, unsigned n)
{
    head(out, "violin_part_age_seconds", "gauge", "Age of this part of the metrics.");
    for (const struct metrics_part *p = all; p && p < all + n; p++)
        if (p->has_answer)
            fprintf(out, "violin_part_age_seconds{part=\"%s\"} %.3f\n", p->name, p->age_s);

    head(out, "violin_part_late", "gauge", "Whether this part is missing or overdue.");
    for (const struct metrics_part *p = all; p && p < all + n; p++)
        fprintf(out, "violin_part_late{part=\"%s\"} %d\n", p->name, p->is_late);

    head(out, "violin_part_complete", "gauge", "Whether all hosts have told of this part.");
    for (const struct metrics_part *p = all; p && p < all + n; p++)
        fprintf(out, "violin_part_complete{part=\"%s\"} %d\n", p->name, p->is_complete);
}

struct figure {
    const char *name, *help, *key;
    double unit;
};

static const char *type_of(const struct figure *f)
{
    return strstr(f->name, "_total") ? "counter" : "gauge";
}

static void write_pool(FILE *out, const msgpack_object *status)
{
    static const struct figure all[] = {
        {"violin_pool_data_bytes", "Size of this host's pool.", "pool.size", 1},
        {"violin_pool_data_used_bytes", "What is used of it.", "pool.used", 1},
        {"violin_pool_reserved_bytes", "What its volumes may grow to.", "pool.reserved", 1},
        {"violin_pool_metadata_bytes", "Size of its metadata.", "pool.metadata_size", 1},
        {"violin_pool_metadata_used_bytes", "What is used of those.", "pool.metadata_used", 1}};

    for (const struct figure *f = all; f < all + ARRAY_SIZE(all); f++) {
        head(out, f->name, "gauge", f->help);
        if (!cli_get(status, f->key))
            continue;
        fputs(f->name, out);
        label(out, "{", "host", status, "host");
        label(out, ",", "peer", status, "peer");
        sample(out, cli_get_number(status, f->key, 0) * f->unit);
    }
}

/* ---- members ---- */

static const struct figure of_members[] = {
    {"violin_host_cpu_capacity_cores", "CPU that the host has for guests.", "cpu_capacity_pct",
     0.01},
    {"violin_host_cpu_demand_cores", "CPU that the host's guests want.", "cpu_demand_pct", 0.01},
    {"violin_host_memory_bytes", "Memory that the host has for guests.", "memory_total_mib", MIB},
    {"violin_host_memory_free_bytes", "Memory that is free for guests.", "memory_free_mib", MIB},
    {"violin_host_uplink_used_ratio", "Part of the uplink that is used, in its busier direction.",
     "uplink_used_pct", 0.01},
    {"violin_host_disk_busy_ratio", "How busy the busiest disk of the host is.", "disk_busy_pct",
     0.01},
    {"violin_host_asleep_seconds", "Time for which the host has been asleep.", "sleep.for_s", 1},
    {"violin_host_wake_failed", "Whether the sleeping host was called and did not wake.",
     "sleep.failed", 1},
    {"violin_host_guests", "Guests of environments on the host.", "guests", 1}};

static void host_labels(FILE *out, const char *metric, const msgpack_object *host, const char *name)
{
    fprintf(out, "%s", metric);
    label(out, "{", "host", host, name);
    label(out, ",", "peer", host, "id");
}

/* Pairs of a label and the field that has its value. */
static const char *const member_labels[] = {"host", "name", "peer", "id", NULL};

/* The peer still has the last load of a member that has fallen silent. */
static bool is_silent_member(const msgpack_object *row)
{
    return cli_text_is(row, "state", "suspect") || cli_text_is(row, "state", "dead") ||
           cli_text_is(row, "state", "left");
}

/* Writes n metrics, each for those rows that have its field. */
static void write_figures(FILE *out, const msgpack_object *rows, const struct figure *figures,
                          size_t n, const char *const *labels)
{
    for (const struct figure *f = figures; f < figures + n; f++) {
        head(out, f->name, type_of(f), f->help);
        for (const msgpack_object *row = NULL; cli_each(rows, &row);) {
            if (!cli_get(row, f->key) || is_silent_member(row))
                continue;
            fputs(f->name, out);
            for (unsigned k = 0; labels[k]; k += 2)
                label(out, k ? "," : "{", labels[k], row, labels[k + 1]);
            sample(out, cli_get_number(row, f->key, 0) * f->unit);
        }
    }
}

static void write_members(FILE *out, const msgpack_object *members)
{
    head(out, "violin_host_up", "gauge",
         "Whether the host is alive: 1, or 0 if it is suspected or dead.");
    for (const msgpack_object *m = NULL; cli_each(members, &m);) {
        if (cli_text_is(m, "state", "left") || cli_text_is(m, "state", "asleep"))
            continue; /* it said good-bye */
        host_labels(out, "violin_host_up", m, "name");
        sample(out, cli_text_is(m, "state", "alive"));
    }
    write_figures(out, members, of_members, ARRAY_SIZE(of_members), member_labels);
}

/* ---- guests ---- */

struct guest {
    const msgpack_object *guest, *host;
};

static int by_uuid(const void *a, const void *b)
{
    const msgpack_object *x = cli_get(((const struct guest *)a)->guest, "uuid"),
                         *y = cli_get(((const struct guest *)b)->guest, "uuid");
    uint32_t n = x->via.str.size < y->via.str.size ? x->via.str.size : y->via.str.size;
    int order = memcmp(x->via.str.ptr, y->via.str.ptr, n);
    return order ? order
                 : (x->via.str.size > y->via.str.size) - (x->via.str.size < y->via.str.size);
}

/* Returns every guest once: while one migrates, both hosts may have told of it. */
static struct guest *all_guests(const msgpack_object *hosts, unsigned *n)
{
    struct guest *all;
    unsigned most = 0, kept = 0;
    for (const msgpack_object *host = NULL; cli_each(hosts, &host);)
        most += cli_length(cli_get(host, "guests"));
    *n = 0;
    all = malloc((most + 1) * sizeof *all);
    for (const msgpack_object *h = NULL; all && cli_each(hosts, &h);) {
        for (const msgpack_object *g = NULL; cli_each(cli_get(h, "guests"), &g);) {
            const msgpack_object *uuid = cli_get(g, "uuid");
            if (uuid && uuid->type == MSGPACK_OBJECT_STR)
                all[(*n)++] = (struct guest){g, h};
        }
    }
    if (!all || *n == 0)
        return all;
    qsort(all, *n, sizeof *all, by_uuid);
    for (unsigned i = 1; i < *n; i++)
        if (by_uuid(&all[kept], &all[i]))
            all[++kept] = all[i];
    *n = kept + 1;
    return all;
}

static const struct figure of_guests[] = {
    {"violin_guest_memory_bytes", "Memory that the guest has.", "memory_mib", MIB},
    {"violin_guest_memory_wanted_bytes", "Memory that the guest should have.", "wants_mib", MIB},
    {"violin_guest_memory_max_bytes", "Memory that the guest may have at most.", "max_mib", MIB},
    {"violin_guest_cpu_demand_cores", "CPU that the guest wants.", "wants_pct", 0.01}};

static void guest_labels(FILE *out, const char *metric, const struct guest *g)
{
    fprintf(out, "%s", metric);
    label(out, "{", "guest", g->guest, "name");
    label(out, ",", "environment", g->guest, "environment");
    label(out, ",", "uuid", g->guest, "uuid");
}

static const struct figure of_details[] = {
    {"violin_guest_cpu_wait_cores", "CPU that the guest waits for.", "cpu_wait_pct", 0.01},
    {"violin_guest_memory_pressure_ratio", "Part of the time in which its tasks stall for memory.",
     "memory_pressure_pct", 0.01},
    {"violin_guest_refault_bytes_per_second", "Evicted page cache that the guest reads again.",
     "refault_kib_s", 1024},
    {"violin_guest_oom_kills_total", "Processes that the guest has killed for lack of memory.",
     "oom_kills", 1},
    {"violin_guest_holds_total", "Times that its agent has held programs back for memory.", "holds",
     1},
    {"violin_guest_held_seconds_total", "Time for which its agent has held programs back.",
     "held_s", 1}};

static bool write_details(FILE *out, const struct guest *all, unsigned n,
                          const msgpack_object *hosts)
{
    unsigned n_details;
    struct guest *details = all_guests(hosts, &n_details);
    if (!details)
        return false;

    for (const struct figure *f = of_details; f < of_details + ARRAY_SIZE(of_details); f++) {
        head(out, f->name, type_of(f), f->help);
        for (unsigned i = 0; i < n; i++) {
            const struct guest *of = bsearch(&all[i], details, n_details, sizeof *of, by_uuid);
            if (!of || !cli_get(of->guest, f->key))
                continue;
            guest_labels(out, f->name, &all[i]);
            sample(out, cli_get_number(of->guest, f->key, 0) * f->unit);
        }
    }
    free(details);
    return true;
}

/* False: there is no memory. */
static bool write_guests(FILE *out, const msgpack_object *hosts, const msgpack_object *details)
{
    unsigned n;
    struct guest *all = all_guests(hosts, &n);
    if (!all)
        return false;
    head(out, "violin_guest_info", "gauge", "Where the guest is; the value is always 1.");
    for (unsigned i = 0; i < n; i++) {
        guest_labels(out, "violin_guest_info", &all[i]);
        label(out, ",", "host", all[i].host, "host");
        sample(out, 1);
    }
    for (unsigned k = 0; k < ARRAY_SIZE(of_guests); k++) {
        head(out, of_guests[k].name, "gauge", of_guests[k].help);
        for (unsigned i = 0; i < n; i++) {
            guest_labels(out, of_guests[k].name, &all[i]);
            sample(out, cli_get_number(all[i].guest, of_guests[k].key, 0) * of_guests[k].unit);
        }
    }
    head(out, "violin_guest_short", "gauge", "Whether the guest lacks memory or CPU.");
    for (unsigned i = 0; i < n; i++) {
        guest_labels(out, "violin_guest_short", &all[i]);
        sample(out, cli_get(all[i].guest, "short_of") != NULL);
    }
    bool good = !details || write_details(out, all, n, cli_get(details, "hosts"));
    free(all);
    return good;
}

/* ---- guests that are abroad or absent, and partners ---- */

static void write_away(FILE *out, const char *metric, const msgpack_object *guest, bool runs)
{
    guest_labels(out, metric, &(struct guest){.guest = guest});
    label(out, ",", "host", guest, "host");
    label(out, ",", "domain", guest, "domain");
    sample(out, runs);
}

static void write_roster(FILE *out, const msgpack_object *roster)
{
    head(out, "violin_guest_abroad", "gauge", "Whether our guest in another domain runs.");
    for (const msgpack_object *g = NULL; cli_each(cli_get(roster, "guests"), &g);)
        if (cli_get(g, "domain"))
            write_away(out, "violin_guest_abroad", g, cli_text_is(g, "state", "running"));

    head(out, "violin_guest_absent", "gauge", "Whether the guest ran when its host fell silent.");
    for (const msgpack_object *g = NULL; cli_each(cli_get(roster, "absent_guests"), &g);)
        write_away(out, "violin_guest_absent", g, cli_text_is(g, "last_state", "running"));
}

/* Adds a field of that domain's visitors up, or counts them if it is NULL. */
static double of_visitors(const msgpack_object *roster, const msgpack_object *partner,
                          const char *key)
{
    char domain[80];
    double sum = 0;

    cli_get_text(partner, "domain", domain, sizeof domain);
    for (const msgpack_object *g = NULL; cli_each(cli_get(roster, "guests"), &g);)
        if (cli_text_is(g, "home_domain", domain) && !cli_is_true(g, "at_start") &&
            !cli_text_is(g, "state", "arriving"))
            sum += key ? cli_get_number(g, key, 0) : 1;
    return sum;
}

static void write_partners(FILE *out, const msgpack_object *partners, const msgpack_object *roster)
{
    static const char *const labels[] = {"domain", "domain", NULL};
    static const struct figure limits[] = {
        {"violin_partner_limit_guests", "Guests that the partner may run here.", "limit_guests", 1},
        {"violin_partner_limit_memory_bytes", "Memory that they may have.", "limit_memory_mib",
         MIB},
        {"violin_partner_limit_cpu_cores", "CPU that they may have.", "limit_cpu_pct", 0.01}};
    static const struct figure used[] = {
        {"violin_partner_visitors", "Guests that the partner runs here.", NULL, 1},
        {"violin_partner_visitors_memory_bytes", "Memory that they have.", "memory_mib", MIB}};

    head(out, "violin_partner_up", "gauge", "Whether the partner was heard of lately.");
    for (const msgpack_object *p = NULL; cli_each(partners, &p);) {
        label(out, "violin_partner_up{", "domain", p, "domain");
        sample(out, cli_text_is(p, "state", "federated"));
    }
    write_figures(out, partners, limits, ARRAY_SIZE(limits), labels);

    for (const struct figure *f = used; f < used + ARRAY_SIZE(used); f++) {
        head(out, f->name, "gauge", f->help);
        for (const msgpack_object *p = NULL; roster && cli_each(partners, &p);) {
            fputs(f->name, out);
            label(out, "{", "domain", p, "domain");
            sample(out, of_visitors(roster, p, f->key) * f->unit);
        }
    }
}

/* A sum that lacks a host would look like a counter's reset. */
static void write_usage(FILE *out, const msgpack_object *usage)
{
    static const char *const labels[] = {"environment", "environment", "id",   "id",
                                         "owner",       "owner",       "home", "home",
                                         "domain",      "domain",      NULL};
    static const struct figure all[] = {
        {"violin_usage_cpu_seconds_total", "CPU that the environment has used today.", "cpu_hours",
         HOUR},
        {"violin_usage_memory_byte_seconds_total", "Memory that it has had today.",
         "memory_gib_hours", 1024 * MIB * HOUR},
        {"violin_usage_disk_byte_seconds_total", "Disks that it has had today.", "disk_gib_hours",
         1024 * MIB * HOUR}};
    bool is_whole = !cli_length(cli_get(usage, "missing"));

    write_figures(out, is_whole ? cli_get(usage, "usage") : NULL, all, ARRAY_SIZE(all), labels);
}

/* ---- protection ---- */

static void write_protection(FILE *out, const msgpack_object *r)
{
    static const char *const by_env[] = {"environment", "name", "id", "id", NULL};
    static const char *const by_guest[] = {"guest", "name", "environment", "environment",
                                           "uuid",  "uuid", NULL};
    static const char *const by_host[] = {"host", "host", "peer", "id", NULL};
    static const struct figure env = {"violin_environment_protected",
                                      "Whether the environment's protection holds.", "holds", 1};
    static const struct figure guest[] = {
        {"violin_guest_protected", "Whether the guest would outlive its host.", "holds", 1},
        {"violin_guest_protection_changed_timestamp_seconds",
         "When the guest's protection began or ceased to hold.", "since", 1},
        {"violin_guest_restart_wait_seconds",
         "Time from its host's death until the guest is started elsewhere.", "wait_s", 1}};
    static const struct figure host[] = {
        {"violin_host_watchdog", "Whether a watchdog resets the host if it hangs.", "watchdog", 1},
        {"violin_host_guests_without_room",
         "Protected guests of the host that no other host could take.", "no_room", 1},
        {"violin_host_witnessed_guests", "Guests that the host is a witness for.", "witness_for",
         1},
        {"violin_host_standby_guests", "Guests that the host is a standby for.", "standby_for", 1}};
    write_figures(out, cli_get(r, "environments"), &env, 1, by_env);
    write_figures(out, cli_get(r, "guests"), guest, ARRAY_SIZE(guest), by_guest);
    write_figures(out, cli_get(r, "hosts"), host, ARRAY_SIZE(host), by_host);
}

/* ---- jobs ---- */

static void write_jobs(FILE *out, const msgpack_object *jobs)
{
    static const char *const labels[] = {"environment", "name", "id", "id", "job_id", "job", NULL};
    static const char *const with_state[] = {"environment", "name",  "id",    "id", "job_id",
                                             "job",         "state", "state", NULL};
    static const struct figure vcpus = {"violin_job_vcpus", "vCPUs of the job's nodes.", "vcpus",
                                        1};
    static const struct figure times[] = {
        {"violin_job_used_seconds", "Time for which the job has run in this turn.", "used_s", 1},
        {"violin_job_waited_seconds", "Time for which it has waited or been parked.", "waited_s",
         1}};

    write_figures(out, jobs, &vcpus, 1, with_state);
    write_figures(out, jobs, times, ARRAY_SIZE(times), labels);
}

static void write_job_use(FILE *out, const msgpack_object *use)
{
    static const char *const by_job[] = {"environment", "environment", "job_id", "id", "group",
                                         "group",       "period",      "period", NULL};
    static const char *const by_group[] = {"group", "name", "period", "period", NULL};
    static const struct figure jobs[] = {
        {"violin_job_past_running_seconds", "Time for which the job has run in the period.",
         "running_s", 1},
        {"violin_job_past_parked_seconds", "Time for which it was parked.", "parked_s", 1},
        {"violin_job_past_saved_seconds", "Time for which it was saved.", "saved_s", 1},
        {"violin_job_past_waiting_seconds", "Time for which it has waited to start.", "waiting_s",
         1}};
    static const struct figure groups[] = {
        {"violin_group_vcpu_seconds", "vCPU time that the group's jobs have had in the period.",
         "vcpu_s", 1},
        {"violin_group_used_ratio", "Its part of the vCPU time of all groups.", "used_ratio", 1},
        {"violin_group_shares_ratio", "Its part of the shares of all groups that had jobs.",
         "shares_ratio", 1}};

    write_figures(out, cli_get(use, "jobs"), jobs, ARRAY_SIZE(jobs), by_job);
    write_figures(out, cli_get(use, "groups"), groups, ARRAY_SIZE(groups), by_group);
}

/* ---- this host's replicas ---- */

static void write_replicas(FILE *out, const msgpack_object *status)
{
    static const char *const labels[] = {"guest", "guest", "environment", "environment",
                                         "id",    "id",    NULL};
    static const struct figure all[] = {
        {"violin_replica_age_seconds", "Age of the replica's newest point.", "age_s", 1},
        {"violin_replica_interval_seconds", "Time between its rounds.", "every_s", 1},
        {"violin_replica_late", "Whether it has missed a round.", "late", 1},
        {"violin_replica_full_copy", "Whether its latest round has unexpectedly read all data.",
         "full_copy", 1},
        {"violin_replica_recoverable", "Whether its recovery on this host would work.",
         "recoverable", 1}};
    unsigned undecided = 0, unsent = 0;

    write_figures(out, cli_get(status, "replicas"), all, ARRAY_SIZE(all), labels);
    for (const msgpack_object *g = NULL; cli_each(cli_get(status, "sent"), &g);)
        unsent += cli_is_true(g, "late");
    head(out, "violin_replicas_unsent", "gauge", "Guests of this host without a fresh point.");
    fprintf(out, "violin_replicas_unsent %u\n", unsent);

    for (const msgpack_object *r = NULL; cli_each(cli_get(status, "recoveries"), &r);)
        undecided += cli_text_is(r, "state", "undecided");
    head(out, "violin_recoveries_undecided", "gauge", "Recoveries that a person must decide.");
    fprintf(out, "violin_recoveries_undecided %u\n", undecided);
}

/* ---- warnings and migrations ---- */

static struct metrics_counter *counter_of(struct metrics_counts *c, const msgpack_object *host)
{
    char id[33];
    cli_get_text(host, "id", id, sizeof id);
    for (unsigned i = 0; i < c->n; i++)
        if (!strcmp(c->host[i].id, id))
            return &c->host[i];
    if (c->n == METRICS_HOSTS)
        return NULL;
    memcpy(c->host[c->n].id, id, sizeof id);
    cli_get_text(host, "host", c->host[c->n].host, sizeof c->host[c->n].host);
    return &c->host[c->n++];
}

static void count_one(struct metrics_counter *x, const msgpack_object *migration)
{
    x->failed += cli_text_is(migration, "kind", "failed");
    x->arrived += cli_text_is(migration, "kind", "arrived");
    if (!cli_text_is(migration, "kind", "moved"))
        return;
    x->left++;
    x->bytes += cli_get_number(migration, "bytes", 0);
    x->pause_s += cli_get_number(migration, "pause_s", 0);
}

void metrics_count(struct metrics_counts *c, const msgpack_object *news)
{
    for (const msgpack_object *h = NULL; cli_each(cli_get(news, "hosts"), &h);) {
        struct metrics_counter *x = counter_of(c, h);
        uint64_t last = x ? x->last : 0;
        for (const msgpack_object *migration = NULL;
             x && cli_each(cli_get(h, "past"), &migration);) {
            const msgpack_object *seq = cli_get(migration, "seq");
            if (!seq || seq->type != MSGPACK_OBJECT_POSITIVE_INTEGER || seq->via.u64 <= x->last)
                continue;
            count_one(x, migration);
            last = seq->via.u64 > last ? seq->via.u64 : last;
        }
        if (x)
            x->last = last;
    }
}

static void write_news(FILE *out, const msgpack_object *hosts)
{
    static const char *const lists[][3] = {
        {"violin_host_warnings", "Warnings that `violin status` shows on the host.", "warnings"},
        {"violin_host_migrations_active", "Migrations that the host takes part in now.",
         "migrations"}};
    for (unsigned k = 0; k < 2; k++) {
        head(out, lists[k][0], "gauge", lists[k][1]);
        for (const msgpack_object *host = NULL; cli_each(hosts, &host);) {
            host_labels(out, lists[k][0], host, "host");
            sample(out, cli_length(cli_get(host, lists[k][2])));
        }
    }
    head(out, "violin_host_migrations_undecided", "gauge",
         "Migrations of the host that a person must decide.");
    for (const msgpack_object *h = NULL; cli_each(hosts, &h);) {
        double n = 0;
        for (const msgpack_object *item = NULL; cli_each(cli_get(h, "migrations"), &item);)
            n += cli_get_number(item, "undecided", 0);
        host_labels(out, "violin_host_migrations_undecided", h, "host");
        sample(out, n);
    }
}

static void count_labels(FILE *out, const char *metric, const struct metrics_counter *x,
                         const char *result, double value)
{
    /* Names of hosts have only letters, digits, `-`, `.` and `_`. */
    fprintf(out, "%s{host=\"%s\",peer=\"%s\"%s%s%s} %.15g\n", metric, x->host, x->id,
            result ? ",result=\"" : "", result ? result : "", result ? "\"" : "", value);
}

static void write_counts(FILE *out, const struct metrics_counts *c)
{
    head(out, "violin_host_migrations_total", "counter",
         "Migrations since a day before this exporter began: guests that left the host, arrived, "
         "or failed to leave.");
    for (unsigned i = 0; i < c->n; i++) {
        count_labels(out, "violin_host_migrations_total", &c->host[i], "left",
                     (double)c->host[i].left);
        count_labels(out, "violin_host_migrations_total", &c->host[i], "arrived",
                     (double)c->host[i].arrived);
        count_labels(out, "violin_host_migrations_total", &c->host[i], "failed",
                     (double)c->host[i].failed);
    }
    head(out, "violin_host_migrated_bytes_total", "counter",
         "Bytes that the host sent for guests that left it.");
    for (unsigned i = 0; i < c->n; i++)
        count_labels(out, "violin_host_migrated_bytes_total", &c->host[i], NULL, c->host[i].bytes);
    head(out, "violin_host_migration_pause_seconds_total", "counter",
         "How long the guests that left the host were paused, added up.");
    for (unsigned i = 0; i < c->n; i++)
        count_labels(out, "violin_host_migration_pause_seconds_total", &c->host[i], NULL,
                     c->host[i].pause_s);
}

bool metrics_write(FILE *out, const struct metrics_of *m, const struct metrics_counts *c)
{
    write_own(out, m->status);
    if (m->status) {
        write_parts(out, m->parts, m->n_parts);
        write_pool(out, m->status);
        write_replicas(out, m->status);
    }
    if (m->members)
        write_members(out, m->members);
    if (m->guests && !write_guests(out, cli_get(m->guests, "hosts"), m->details))
        return false;
    if (m->status) {
        write_roster(out, m->roster);
        write_partners(out, cli_get(m->domains, "domains"), m->roster);
        write_usage(out, m->usage);
    }
    if (m->protection && cli_length(cli_get(m->protection, "environments")))
        write_protection(out, m->protection);
    if (m->queue && cli_length(cli_get(m->queue, "jobs")))
        write_jobs(out, cli_get(m->queue, "jobs"));
    if (m->news && cli_length(cli_get(m->job_use, "jobs")))
        write_job_use(out, m->job_use);
    if (m->news) {
        write_news(out, cli_get(m->news, "hosts"));
        write_counts(out, c);
    }
    return true;
}
