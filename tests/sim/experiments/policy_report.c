/* Figures of played scenarios, as text and JSON. See policy_report.h. */
#include "tests/sim/experiments/policy_report.h"

#include <string.h>

#include "peer/base/array.h"
#include "peer/base/text.h"
#include "tests/sim/engine/tools.h"

/* ---- figures -----------------------------------------------------------------------------------
 */

static const struct pw_world *still(const struct pr_case *c)
{
    return c->run[PW_STATIC][0]->w;
}

static double less(double before, double after)
{
    return before > 0 ? 100 * (before - after) / before : 0;
}

/* -1: never */
static double created_after_s(const struct pw_world *w, unsigned e)
{
    if (w->env[e].created > 0)
        return in_seconds(w->env[e].created - w->s->env[e].start);
    return w->env[e].state == PW_WAITS ? -1 : 0;
}

static double most_memory_mib(const struct pw_world *w, unsigned e)
{
    uint64_t most = w->s->env[e].kb;

    for (unsigned k = 0; k < w->n_notes; k++)
        if (w->note[k].env == e && w->note[k].kind == PW_GROWS && w->note[k].kb > most)
            most = w->note[k].kb;
    return (double)most / 1024;
}

void pr_order(const struct pw_world *w, char *out, size_t cap)
{
    unsigned came[PW_FILE_ENVS] = {0};

    out[0] = 0;
    for (unsigned k = 0; k < w->n_notes; k++) {
        const struct pw_note *p = &w->note[k];
        const char *name = w->s->env[p->env].name, *mark = NULL, *where = "";

        if (p->kind == PW_CREATED)
            mark = "+";
        else if (p->kind == PW_FINISHED)
            mark = ".";
        else if (p->kind == PW_OUT_OF_MEMORY)
            mark = "!";
        else if (p->kind == PW_ARRIVES && w->host[p->from].domain != w->host[p->to].domain &&
                 ++came[p->env % PW_FILE_ENVS] == w->s->env[p->env].guests) {
            came[p->env % PW_FILE_ENVS] = 0;
            mark = ">";
            where = w->s->domain[w->host[p->to].domain].name;
        }
        if (mark)
            vi_text_item(out, cap, " ", "%s%s%s", name, mark, where);
    }
}

static bool is_in_order(const struct pr_case *c, const struct pw_world *w)
{
    char theirs[2000], ours[2000];

    if (!c->n[PW_REFERENCE])
        return false;
    pr_order(c->run[PW_REFERENCE][0]->w, theirs, sizeof theirs);
    pr_order(w, ours, sizeof ours);
    return !strcmp(theirs, ours);
}

/* The longest time for which the environment was in two domains while none of its guests migrated.
 */
static double split_s(const struct pw_world *w, unsigned env)
{
    unsigned migrating = 0, first = PW_NOWHERE, guests = w->s->env[env].guests, left = 0;
    vi_time since = VI_NEVER, longest = 0;

    for (const struct pw_note *n = w->note; n < w->note + w->n_notes; n++) {
        if (n->env != env)
            continue;
        if (since != VI_NEVER && n->at - since > longest)
            longest = n->at - since;

        migrating += n->kind == PW_LEAVES;
        migrating -= n->kind == PW_ARRIVES || n->kind == PW_STAYS;
        if (n->kind == PW_ARRIVES && w->host[n->from].domain != w->host[n->to].domain) {
            first = left ? first : w->host[n->from].domain;
            left += w->host[n->from].domain == first;
            left = (left - (w->host[n->to].domain == first)) % guests;
        }
        since = !left || migrating || n->kind == PW_FINISHED ? VI_NEVER : sooner(since, n->at);
    }
    return in_seconds(longest);
}

/* The domain in which its first guest was last. */
static const struct pw_domain *last_domain(const struct pw_world *w, unsigned env)
{
    unsigned domain = w->s->env[env].domain;

    for (const struct pw_stay *x = w->stay; x < w->stay + w->n_stays; x++)
        domain = x->guest == w->env[env].first ? w->host[x->host].domain : domain;
    return &w->s->domain[domain];
}

/* What is of interest where. */
enum {
    WHERE_ENDS = 1,
    WHERE_ORDERED = 2,
    WHERE_GOES_ON = 4,
    EVERYWHERE = 7,
    WHERE_SITES_DIFFER = 8
};

static unsigned kind_of(const struct pr_case *c)
{
    if (c->s.n_orders)
        return WHERE_ORDERED;
    for (unsigned e = 0; e < c->s.n_envs; e++)
        if (still(c)->env[e].state != PW_ENDED)
            return WHERE_GOES_ON;
    return WHERE_ENDS;
}

static bool sites_differ(const struct pw_scenario *s)
{
    for (const struct pw_domain *d = s->domain; d < s->domain + s->n_domains; d++)
        if (d->features || d->xen)
            return true;
    return false;
}

/* Those from REDUCTION on are told of each environment. */
enum figure {
    AVERAGE,
    OVERALL,
    MIGRATIONS,
    ORDER,
    SENT,
    UNFIT,
    REDUCTION,
    EXECUTION,
    OVERHEAD,
    MOVES,
    DIED,
    CREATED,
    MEMORY,
    SPLIT,
    ABROAD,
    STRANDED
};

static const struct {
    const char *name, *unit;
    unsigned where;
} figures[] = {
    [AVERAGE] = {"average_reduction_pct", "%", WHERE_ENDS},
    [OVERALL] = {"overall_reduction_pct", "%", WHERE_ENDS},
    [MIGRATIONS] = {"migrations", "guests", EVERYWHERE},
    [ORDER] = {"order_as_reference", "0/1", EVERYWHERE},
    [SENT] = {"sent_mib", "MiB", EVERYWHERE},
    [UNFIT] = {"unfit_migrations", "guests", WHERE_SITES_DIFFER},
    [SPLIT] = {"split_s", "s", WHERE_SITES_DIFFER},
    [ABROAD] = {"abroad", "0/1", WHERE_SITES_DIFFER},
    [STRANDED] = {"stranded", "0/1", WHERE_SITES_DIFFER},
    [REDUCTION] = {"reduction_pct", "%", WHERE_ENDS},
    [EXECUTION] = {"execution_s", "s", WHERE_ENDS | WHERE_ORDERED},
    [OVERHEAD] = {"overhead_s", "s", WHERE_ORDERED},
    [MOVES] = {"moves", "guests", WHERE_ENDS | WHERE_GOES_ON},
    [DIED] = {"died", "0/1", WHERE_GOES_ON},
    [CREATED] = {"created_after_s", "s", WHERE_GOES_ON},
    [MEMORY] = {"memory_most_mib", "MiB", WHERE_GOES_ON},
};

static double value_of(const struct pr_case *c, const struct pw_world *w, enum figure f, unsigned e)
{
    switch (f) {
    case AVERAGE: return less(pw_average_s(still(c)), pw_average_s(w));
    case OVERALL: return less(pw_overall_s(still(c)), pw_overall_s(w));
    case MIGRATIONS: return pw_moves(w);
    case ORDER: return is_in_order(c, w);
    case SENT: return w->sent_kb / 1024;
    case REDUCTION: return less(pw_execution_s(still(c), e), pw_execution_s(w, e));
    case EXECUTION: return pw_execution_s(w, e);
    case OVERHEAD: return pw_execution_s(w, e) - pw_execution_s(still(c), e);
    case UNFIT: return w->unfit;
    case SPLIT: return split_s(w, e);
    case ABROAD: return last_domain(w, e) != &w->s->domain[w->s->env[e].domain];
    case STRANDED: return last_domain(w, e)->xen > w->s->domain[w->s->env[e].domain].xen;
    case MOVES: return w->env[e].moves;
    case DIED: return w->env[e].state == PW_DIED;
    case CREATED: return created_after_s(w, e);
    default: return most_memory_mib(w, e);
    }
}

static void sum_up(const struct pr_case *c, enum pw_system system, unsigned f, unsigned e,
                   struct pr_metric *out)
{
    double v[PR_SEEDS];

    out->n = c->n[system];
    out->unit = figures[f].unit;
    snprintf(out->name, sizeof out->name, "%s%s%s", f >= REDUCTION ? c->s.env[e].name : "",
             f >= REDUCTION ? "_" : "", figures[f].name);
    out->mean = 0;
    for (unsigned k = 0; k < out->n; k++) {
        v[k] = value_of(c, c->run[system][k]->w, f, e);
        out->mean += v[k] / out->n;
    }
    sort_numbers(v, out->n);
    out->min = v[0];
    out->max = v[out->n - 1];
    out->median = (v[(out->n - 1) / 2] + v[out->n / 2]) / 2;
}

/* Sets `out` to the k-th metric of a system in a case. Returns false if there is none. */
static bool pr_metric(const struct pr_case *c, enum pw_system system, unsigned k,
                      struct pr_metric *out)
{
    unsigned kind = kind_of(c) | (sites_differ(&c->s) ? WHERE_SITES_DIFFER : 0);

    if (!c->n[system])
        return false;
    for (unsigned f = 0; f < ARRAY_SIZE(figures); f++) {
        unsigned n = f >= REDUCTION ? c->s.n_envs : 1;

        if (!(figures[f].where & kind))
            continue;
        if (k < n) {
            sum_up(c, system, f, k, out);
            return true;
        }
        k -= n;
    }
    return false;
}

/* Returns what the paper says of that metric, or NULL. */
static const struct pw_quote *pr_quote(const struct pr_case *c, const char *metric)
{
    for (unsigned q = 0; q < c->s.n_quotes; q++)
        if (!strcmp(c->s.quote[q].metric, metric))
            return &c->s.quote[q];
    return NULL;
}

/* ---- text ------------------------------------------------------------------------------------ */

static void one_row(const struct pr_case *c, unsigned k, struct pr_metric m, FILE *out)
{
    const struct pw_quote *quote = pr_quote(c, m.name);

    if (quote)
        fprintf(out, "  %-26s %9.1f", m.name, quote->value);
    else
        fprintf(out, "  %-26s %9s", m.name, "-");
    for (unsigned sys = 0; sys < PW_SYSTEMS; sys++) {
        char range[40] = "";

        if (!pr_metric(c, sys, k, &m))
            continue;
        if (m.max - m.min > .05)
            snprintf(range, sizeof range, " (%.1f…%.1f)", m.min, m.max);
        fprintf(out, " %9.1f%-*s", m.mean, m.n > 1 ? 18 : 1, range);
    }
    fprintf(out, " %s\n", m.unit);
}

int pr_text(const struct pr_case *cases, unsigned n, FILE *out)
{
    for (unsigned i = 0; i < n; i++) {
        const struct pr_case *c = &cases[i];
        struct pr_metric m;

        fprintf(out, "%s: %s\n  %-26s %9s", c->s.name, c->s.title, "mean (range)", "paper");
        for (unsigned sys = 0; sys < PW_SYSTEMS; sys++)
            if (c->n[sys])
                fprintf(out, " %*s%*s", c->n[sys] > 1 ? 15 : 9, pw_system_names[sys],
                        c->n[sys] > 1 ? 12 : 1, "");
        fputc('\n', out);
        for (unsigned k = 0; pr_metric(c, PW_STATIC, k, &m); k++)
            one_row(c, k, m, out);
        fputc('\n', out);
    }
    return ferror(out) ? -1 : 0;
}

int pr_events(const struct pw_run *r, FILE *out)
{
    const struct pw_world *w = r->w;
    char host[PW_HOST_NAME];

    for (unsigned k = 0; k < w->n_notes; k++) {
        const struct pw_note *p = &w->note[k];

        fprintf(out, "%9.3f s  %s", (double)p->at / 1e6, w->s->env[p->env].name);
        if (p->guest != PW_NOWHERE)
            fprintf(out, ".%u", w->guest[p->guest].index);
        fprintf(out, " %s", pw_note_names[p->kind]);
        if (p->from != PW_NOWHERE)
            fprintf(out, ", from %s", pw_host_name(w, p->from, host));
        if (p->to != PW_NOWHERE && p->to != p->from)
            fprintf(out, " to %s", pw_host_name(w, p->to, host));
        if (p->kb)
            fprintf(out, ", %.0f MiB", (double)p->kb / 1024);
        fputc('\n', out);
    }
    return ferror(out) ? -1 : 0;
}

/* ---- JSON ------------------------------------------------------------------------------------ */

static void row(FILE *out, bool *first, const char *name, const char *system, const char *metric,
                const char *unit, const struct pr_metric *m)
{
    fprintf(out,
            "%s\n  {\"case\": \"%s\", \"system\": \"%s\", \"metric\": \"%s\", \"unit\": \"%s\", "
            "\"median\": %.4f, "
            "\"mean\": %.4f, \"min\": %.4f, \"max\": %.4f, \"runs\": %u}",
            *first ? "" : ",", name, system, metric, unit, m->median, m->mean, m->min, m->max,
            m->n);
    *first = false;
}

static const char *unit_of(const char *metric)
{
    size_t len = strlen(metric);

    return len > 4 && !strcmp(metric + len - 4, "_pct") ? "%"
           : len > 2 && !strcmp(metric + len - 2, "_s") ? "s"
                                                        : "";
}

int pr_json(const struct pr_case *cases, unsigned n, FILE *out)
{
    bool first = true;

    fprintf(out, "{\"bench\": \"scenarios\",\n \"definitions\": {\n"
                 "  \"reduction_pct\": \"100 x (static - system) / static, of the time from start "
                 "to end; average: of the "
                 "mean over environments; overall: from the first start to the last end\",\n"
                 "  \"overhead_s\": \"execution time with one ordered move, less that without\",\n"
                 "  \"created_after_s\": \"from when it was wanted; -1: never\",\n"
                 "  \"order_as_reference\": \"1: environments were created, came whole to another "
                 "domain, ended or died in the "
                 "reference's order; moves within a domain aren't looked at\",\n"
                 "  \"paper\": \"quoted: what the paper states; the other systems play inputs that "
                 "were fixed beforehand\",\n"
                 "  \"reference\": \"a central view of everything at once; a move stalls 20 s\",\n"
                 "  \"violin-20s\": \"every host a node with the program's cores, 1 to 20 ms "
                 "delay, 1 in 100 lost; a guest that moves "
                 "stalls 20 s\",\n"
                 "  \"violin-modelled\": \"the same; the stall comes of memory, dirty rate and 1 "
                 "Gb/s between domains and hosts\"},\n"
                 " \"rows\": [");
    for (unsigned i = 0; i < n; i++) {
        const struct pr_case *c = &cases[i];
        struct pr_metric m;

        for (unsigned q = 0; q < c->s.n_quotes; q++) {
            m = (struct pr_metric){.n = 1,
                                   .median = c->s.quote[q].value,
                                   .mean = c->s.quote[q].value,
                                   .min = c->s.quote[q].value,
                                   .max = c->s.quote[q].value};
            row(out, &first, c->s.name, "paper", c->s.quote[q].metric,
                unit_of(c->s.quote[q].metric), &m);
        }
        for (unsigned sys = 0; sys < PW_SYSTEMS; sys++)
            for (unsigned k = 0; pr_metric(c, sys, k, &m); k++)
                row(out, &first, c->s.name, pw_system_names[sys], m.name, m.unit, &m);
    }
    fprintf(out, "\n ]}\n");
    return ferror(out) ? -1 : 0;
}
