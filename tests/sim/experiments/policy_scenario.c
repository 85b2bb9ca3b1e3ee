/* Experiments' files, line by line. README.md has the words; see policy_world.h. */
#include <ctype.h>
#include <math.h>
#include <stdlib.h>
#include <string.h>

#include "tests/sim/balance/policy_world.h"
#include "tests/sim/engine/tools.h"

#define KB_MAX ((double)(UINT64_C(1) << 32))

/* A problem's size, as in the paper: z million particles on n guests. */
#define WORK_OF_SIZE   4000.0 /* CPU seconds, of all guests together */
#define MIB_OF_SIZE    3200.0 /* in use, of all guests together (800 MB on each of four) */
#define USED_OF_MEMORY 0.6    /* of what a guest has */

static const struct words_unit sizes[] = {{"KB", 1}, {"MB", 1024}, {"GB", 1048576}, {0}};
static const struct words_unit rates[] = {{"KB/s", 1}, {"MB/s", 1024}, {"GB/s", 1048576}, {0}};
static const struct words_unit decimal_rates[] = {{"MB/s", 1e6 / 1024}, {"GB/s", 1e9 / 1024}, {0}};
static const struct words_unit bandwidths[] = {
    {"Mb/s", 1e6 / 8 / 1024}, {"Gb/s", 1e9 / 8 / 1024}, {0}};

/* ---- values --------------------------------------------------------------------------------- */

static uint64_t memory(struct words *w)
{
    return (uint64_t)words_quantity(w, sizes, 0, KB_MAX,
                                    "memory such as 200MB or 8GB (4096GB at most)");
}

static double rate(struct words *w)
{
    return words_quantity(w, rates, 0, KB_MAX, "a rate such as 40MB/s");
}

/* 1, 0.5 or 1/8 */
static double fraction(struct words *w)
{
    const char *end;
    double v, by = 1;
    bool good = words_number(words_peek(w), &end, &v) &&
                (*end != '/' || words_number(end + 1, &end, &by)) && !*end && by > 0 &&
                v / by > 0 && v / by <= 1000;

    return words_pass(w, good, "a size such as 1 or 1/8 (million particles; 1000 at most)") ? v / by
                                                                                            : 0;
}

/* Copies a word of letters, digits and `signs`. */
static void word_of(struct words *w, const char *signs, char *out, size_t cap, const char *expected)
{
    const char *word = words_peek(w);
    size_t len = 0;

    while (word[len] && (isalnum((unsigned char)word[len]) || strchr(signs, word[len])))
        len++;
    if (words_pass(w, len && len < cap && !word[len], expected))
        memcpy(out, word, len + 1);
}

static void name(struct words *w, char out[PW_NAME])
{
    word_of(w, "-_./", out, PW_NAME, "a name: letters, digits, - _ . / (23 at most)");
}

static unsigned domain(struct words *w, const struct pw_scenario *s)
{
    for (unsigned d = 0; d < s->n_domains; d++)
        if (words_take(w, s->domain[d].name))
            return d;
    words_fail(w, "a domain of a line before");
    return 0;
}

static unsigned environment(struct words *w, const struct pw_scenario *s)
{
    for (unsigned e = 0; e < s->n_envs; e++)
        if (words_take(w, s->env[e].name))
            return e;
    words_fail(w, "an environment of a line before");
    return 0;
}

/* Files count guests from 1. */
static unsigned guest(struct words *w, const struct pw_env *e)
{
    return words_whole(w, 1, e->guests, "a guest of the environment, by its number from 1") - 1;
}

/* ---- statements ------------------------------------------------------------------------------ */

static void kw_title(struct words *w, struct pw_scenario *s)
{
    words_check(w, words_text(w, w->at, s->title, sizeof s->title), "99 bytes at most");
    words_check(w, s->title[0], "a title");
    w->at = w->n;
}

static void kw_domain(struct words *w, struct pw_scenario *s)
{
    struct pw_domain d = {.first = s->n_hosts, .cpus = 1, .kb = 8192 * PW_MIB};

    for (unsigned k = 0; k < s->n_domains; k++)
        words_check(w, strcmp(s->domain[k].name, words_peek(w)) != 0,
                    "a name that no other domain has");
    name(w, d.name);
    words_need(w, "hosts");
    d.hosts =
        words_whole(w, 1, PW_FILE_HOSTS - s->n_hosts, "1 to 1000 hosts, of all domains together");
    while (*words_peek(w)) {
        if (words_take(w, "slow")) {
            d.slow = words_whole(w, 1, d.hosts, "a number of its hosts");
            d.slow_speed = words_share(w);
            words_check(w, d.slow_speed >= 0.01, "a speed of at least 1%");
        } else if (words_take(w, "features")) {
            d.features = words_whole(w, 0, 9, "a level from 0 to 9");
        } else if (words_take(w, "xen")) {
            d.xen = words_whole(w, 0, 9, "a level from 0 to 9");
        } else if (words_take(w, "lends")) {
            d.lends = words_whole(w, 1, 1000, "1 to 1000 guests");
        } else if (words_take(w, "cores")) {
            d.cores = words_whole(w, 1, d.cpus, "at most as many cores as CPUs");
        } else if (words_either(w, "memory", "cpus")) {
            d.cpus = words_whole(w, 1, 1024, "1 to 1024 CPUs");
        } else {
            d.kb = memory(w);
        }
    }

    s->n_hosts += d.hosts;
    if (words_check(w, s->n_domains < PW_FILE_DOMAINS, "32 domains at most"))
        s->domain[s->n_domains++] = d;
}

static void add_stage(struct words *w, struct pw_env *e, double demand, double work)
{
    if (words_check(w, e->n_stages < PW_STAGES, "16 stages at most"))
        e->stage[e->n_stages++] = (struct pw_stage){demand, work};
}

static void of_env(struct words *w, struct pw_env *e)
{
    if (words_take(w, "size")) {
        double z = fraction(w);

        e->use[0].kb = (uint64_t)(MIB_OF_SIZE * z / e->guests * 1024);
        e->kb = (uint64_t)((double)e->use[0].kb / USED_OF_MEMORY);
        add_stage(w, e, e->vcpus, e->vcpus * WORK_OF_SIZE * z / e->guests);
    } else if (words_take(w, "start")) {
        e->start = words_time(w);
    } else if (words_take(w, "run-time")) {
        e->run_time = words_time(w);
    } else if (words_take(w, "memory")) {
        e->kb = memory(w);
    } else if (words_take(w, "maximum")) {
        e->max_kb = memory(w);
    } else if (words_take(w, "dirty")) {
        e->dirty_kbps = rate(w);
    } else if (words_take(w, "used")) {
        e->use[0].kb = memory(w);
    } else if (words_take(w, "vcpus")) {
        e->vcpus = words_whole(w, 1, 128, "1 to 128 vCPUs");
    } else if (words_take(w, "data")) {
        e->disk_kb = memory(w);
    } else if (words_take(w, "saved")) {
        e->saved_kb = memory(w);
        words_need(w, "on");
        e->saved_on = words_whole(w, 1, PW_FILE_HOSTS, "a host, by its number from 1") - 1;
    } else if (words_take(w, "priority")) {
        e->priority = words_whole(w, 0, 100, "a priority from 0 to 100");
    } else if (words_take(w, "spins")) {
        e->spins = true;
    } else if (words_take(w, "syncs")) {
        e->round_trips = words_whole(w, 1, 1000000, "round trips for a second of work");
    } else if (words_take(w, "exchange")) {
        e->exchange_kb = rate(w);
    } else if (words_take(w, "anywhere")) {
        e->anywhere = true;
    } else if (words_take(w, "on")) {
        e->each_host = true;
        words_need(w, "each");
        words_need(w, "host");
    } else {
        words_fail(
            w, "size, start, run-time, memory, maximum, used, dirty, vcpus, data, saved, priority, "
               "spins, syncs, exchange, anywhere or on each host");
    }
}

/* environment NAME in D [static D] guests N … */
static void kw_environment(struct words *w, struct pw_scenario *s)
{
    struct pw_env e = {.kb = 256 * PW_MIB,
                       .dirty_kbps = 20 * 1024,
                       .priority = 50,
                       .vcpus = 1,
                       .n_uses = 1,
                       .use = {{0, 150 * PW_MIB}}};

    for (unsigned k = 0; k < s->n_envs; k++)
        words_check(w, strcmp(s->env[k].name, words_peek(w)) != 0,
                    "a name that no other environment has");
    name(w, e.name);
    words_need(w, "in");
    e.domain = domain(w, s);
    e.domain_static = words_take(w, "static") ? domain(w, s) : e.domain;
    words_need(w, "guests");
    e.guests = words_whole(w, 1, PW_GUESTS, "1 to 64 guests");
    while (*words_peek(w))
        of_env(w, &e);

    words_check(w, e.kb, "memory");
    if (!e.max_kb)
        e.max_kb = 4 * e.kb;
    if (words_check(w, s->n_envs < PW_FILE_ENVS, "2048 environments at most"))
        s->env[s->n_envs++] = e;
}

/* stage ENV demand S [for T | work N] */
static void kw_stage(struct words *w, struct pw_scenario *s)
{
    struct pw_env *e = &s->env[environment(w, s)];
    double demand = e->vcpus * (words_take(w, "demand") ? words_share(w) : 1), work = INFINITY;

    if (words_take(w, "for"))
        work = demand * (double)words_time(w) / 1e6;
    else if (words_take(w, "work"))
        work = words_whole(w, 0, 1000000000, "CPU seconds of each guest");
    add_stage(w, e, demand, work);
}

/* use ENV MEMORY at T */
static void kw_use(struct words *w, struct pw_scenario *s)
{
    struct pw_env *e = &s->env[environment(w, s)];
    struct pw_use u = {.kb = memory(w)};

    words_need(w, "at");
    u.at = words_time(w);
    if (words_check(w, e->n_uses < PW_USES, "16 changes of an environment at most") &&
        words_check(w, u.at > e->start && u.at > e->use[e->n_uses - 1].at,
                    "a time after its start and after the change before"))
        e->use[e->n_uses++] = u;
}

/* rule ENV spread|together N N… · rule ENV pin|never N on D HOST */
static void kw_rule(struct words *w, struct pw_scenario *s)
{
    struct pw_rule rule = {.env = environment(w, s)};
    const struct pw_domain *d;

    for (unsigned k = POLICY_RULE_SPREAD; k <= POLICY_RULE_NEVER && !rule.kind; k++)
        if (words_take(w, policy_rule_kind_text((enum policy_rule_kind)k)))
            rule.kind = (enum policy_rule_kind)k;
    words_check(w, rule.kind, "spread, together, pin or never");

    if (rule.kind == POLICY_RULE_SPREAD || rule.kind == POLICY_RULE_TOGETHER) {
        while (rule.n < POLICY_RULE_GUESTS && *words_peek(w))
            rule.guest[rule.n++] = guest(w, &s->env[rule.env]);
        words_check(w, rule.n >= 2, "guests of the environment, 2 to 16");
    } else {
        rule.guest[rule.n++] = guest(w, &s->env[rule.env]);
        words_need(w, "on");
        d = &s->domain[domain(w, s)];
        rule.host = d->first +
                    words_whole(w, 1, d->hosts, "a host of the domain, by its number from 1") - 1;
    }

    if (words_check(w, s->n_rules < PW_RULES, "32 rules at most"))
        s->rule[s->n_rules++] = rule;
}

/* talk ENV N N RATE */
static void kw_talk(struct words *w, struct pw_scenario *s)
{
    struct pw_talk t = {.env = environment(w, s)};

    t.a = guest(w, &s->env[t.env]);
    t.b = guest(w, &s->env[t.env]);
    t.kbps = rate(w);
    if (words_check(w, s->n_talks < PW_TALKS, "32 pairs that talk at most"))
        s->talk[s->n_talks++] = t;
}

/* at T move ENV to D */
static void kw_at(struct words *w, struct pw_scenario *s)
{
    struct pw_order o = {.at = words_time(w)};

    words_need(w, "move");
    o.env = environment(w, s);
    words_need(w, "to");
    o.domain = domain(w, s);
    if (words_check(w, s->n_orders < PW_ORDERS, "32 orders at most"))
        s->order[s->n_orders++] = o;
}

/* evaluate every T needed N */
static void kw_evaluate(struct words *w, struct pw_scenario *s)
{
    words_need(w, "every");
    s->period = words_time(w);
    words_need(w, "needed");
    s->needed = words_whole(w, 1, 20, "1 to 20");
    words_check(w, s->period >= VI_SEC, "every 1s at most");
}

/* range LOW HIGH [floor MEMORY] */
static void kw_range(struct words *w, struct pw_scenario *s)
{
    s->range_low = words_share(w);
    s->range_high = words_share(w);
    if (words_take(w, "floor"))
        s->floor_kb = memory(w);
    words_check(w, s->range_low > 0 && s->range_low < s->range_high && s->range_high < 1,
                "0% < low < high < 100%");
}

static double bandwidth(struct words *w)
{
    return words_quantity(w, bandwidths, 1, 1e9, "a bandwidth such as 1Gb/s");
}

/* wan BANDWIDTH ROUND-TRIP */
static void kw_wan(struct words *w, struct pw_scenario *s)
{
    s->wan_kbps = bandwidth(w);
    s->wan_round_trip_s = in_seconds(words_time(w));
}

/* dom0 SHARE [copying SHARE] [memory MEMORY] */
static void kw_dom0(struct words *w, struct pw_scenario *s)
{
    s->dom0_cpus = words_share(w);
    words_check(w, s->dom0_cpus < 1, "less than 100%");
    if (words_take(w, "copying"))
        s->copying_cpus = words_share(w);
    if (words_take(w, "memory"))
        s->dom0_kb = memory(w);
}

/* guests start T stop T */
static void kw_guests(struct words *w, struct pw_scenario *s)
{
    words_need(w, "start");
    s->start_takes = words_time(w);
    words_need(w, "stop");
    s->stop_takes = words_time(w);
}

/* paper METRIC VALUE */
static void kw_paper(struct words *w, struct pw_scenario *s)
{
    struct pw_quote q = {.value = 0};
    const char *end;
    bool less;

    word_of(w, "_", q.metric, sizeof q.metric, "a metric's name (39 bytes at most)");
    less = *words_peek(w) == '-';
    words_pass(w, words_number(words_peek(w) + less, &end, &q.value) && !*end, "a number");
    q.value = less ? -q.value : q.value;
    if (words_check(w, s->n_quotes < PW_QUOTES, "32 quotes at most"))
        s->quote[s->n_quotes++] = q;
}

/* ---- lines ----------------------------------------------------------------------------------- */

static void statement(struct words *w, struct pw_scenario *s)
{
    if (words_take(w, "name"))
        name(w, s->name);
    else if (words_take(w, "title"))
        kw_title(w, s);
    else if (words_take(w, "domain"))
        kw_domain(w, s);
    else if (words_take(w, "environment"))
        kw_environment(w, s);
    else if (words_take(w, "stage"))
        kw_stage(w, s);
    else if (words_take(w, "use"))
        kw_use(w, s);
    else if (words_take(w, "rule"))
        kw_rule(w, s);
    else if (words_take(w, "talk"))
        kw_talk(w, s);
    else if (words_take(w, "at"))
        kw_at(w, s);
    else if (words_take(w, "link"))
        s->link_kbps = bandwidth(w);
    else if (words_take(w, "wan"))
        kw_wan(w, s);
    else if (words_take(w, "dom0"))
        kw_dom0(w, s);
    else if (words_take(w, "guests"))
        kw_guests(w, s);
    else if (words_take(w, "storage"))
        s->storage_kbps = words_quantity(w, decimal_rates, 1, KB_MAX, "a rate such as 2GB/s");
    else if (words_take(w, "quick"))
        s->is_quick = true;
    else if (words_take(w, "cpu-share"))
        s->visitors_part = words_share(w);
    else if (words_take(w, "equal-turns"))
        s->has_equal_turns = true;
    else if (words_take(w, "place"))
        s->systems_place = true;
    else if (words_take(w, "impatient"))
        s->without_waits = true;
    else if (words_take(w, "evaluate"))
        kw_evaluate(w, s);
    else if (words_take(w, "range"))
        kw_range(w, s);
    else if (words_take(w, "paper"))
        kw_paper(w, s);
    else if (words_take(w, "run"))
        s->length = words_time(w);
    else
        words_fail(w, "name, title, domain, environment, stage, use, rule, talk, at, link, wan, "
                      "dom0, guests, storage, quick, cpu-share, equal-turns, place, impatient, "
                      "evaluate, range, paper or run");
}

bool pw_parse(struct pw_scenario *s, const char *text, size_t len, struct words_error *err)
{
    struct words w;

    pw_scenario_init(s, PW_FILE_DOMAINS, PW_FILE_ENVS);
    words_open(&w, text, len, err);
    while (words_next_line(&w))
        statement(&w, s);

    words_check(&w, s->name[0], "a line \"name NAME\" somewhere");
    words_check(&w, s->n_envs, "a line \"environment NAME …\" somewhere");
    words_check(&w, s->length, "a line \"run TIME\" somewhere");
    for (struct pw_env *e = s->env; e < s->env + s->n_envs; e++) {
        e->use[0].at = e->start;
        words_check(&w, e->n_stages, "a size or a stage for every environment");
        if (e->each_host)
            words_check(&w,
                        e->guests <= s->domain[e->domain].hosts &&
                            e->guests <= s->domain[e->domain_static].hosts,
                        "no more guests than hosts, on each host");
    }
    return !w.failed;
}

void pw_scenario_init(struct pw_scenario *s, unsigned domains, unsigned envs)
{
    *s = (struct pw_scenario){.period = 5 * VI_SEC,
                              .needed = 3,
                              .range_low = .40,
                              .range_high = .75,
                              .floor_kb = 64 * PW_MIB,
                              .link_kbps = 1e9 / 8 / 1024,
                              .domain = zeroed(domains, sizeof *s->domain),
                              .env = zeroed(envs, sizeof *s->env)};
}

void pw_scenario_free(struct pw_scenario *s)
{
    free(s->domain);
    free(s->env);
    s->domain = NULL;
    s->env = NULL;
}
