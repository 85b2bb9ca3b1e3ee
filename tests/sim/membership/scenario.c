/* Scenario files. See scenario.h. */
#include "tests/sim/membership/scenario.h"

#include <ctype.h>
#include <string.h>

#include "peer/base/array.h"

/* It is made to fit once the number of peers is known. */
static const struct sc_set all = {.r = {{0, SC_PEERS_MAX}}, .n = 1};

/* ---- values --------------------------------------------------------------------------------- */

/* 20ms, 1ms..20ms, 1..20ms */
static bool delays_of(const char *s, vi_time *min, vi_time *max)
{
    const char *dots = strstr(s, ".."), *unit;
    char first[32];
    size_t len;

    if (!dots) {
        bool ok = words_time_of(s, max);

        *min = *max;
        return ok;
    }
    len = (size_t)(dots - s);
    for (unit = dots + 2; isdigit((unsigned char)*unit) || *unit == '.'; unit++)
        ;
    if (!len || len + strlen(unit) >= sizeof first)
        return false;
    memcpy(first, s, len);
    strcpy(first + len, isdigit((unsigned char)s[len - 1]) ? unit : "");
    return words_time_of(first, min) && words_time_of(dots + 2, max) && *min <= *max;
}

static bool index_of(const char **p, unsigned *out)
{
    unsigned v = 0;

    if (!isdigit((unsigned char)**p))
        return false;
    for (; isdigit((unsigned char)**p); (*p)++) {
        v = v * 10 + (unsigned)(**p - '0');
        if (v >= SC_PEERS_MAX)
            return false;
    }
    *out = v;
    return true;
}

/* 5 or 3-6, with commas between */
static bool set_of(const char *p, struct sc_set *out)
{
    do {
        unsigned lo, hi;

        if (out->n == SC_RANGES || !index_of(&p, &lo))
            return false;
        hi = lo;
        if ((*p == '-' && (p++, !index_of(&p, &hi))) || hi < lo)
            return false;
        out->r[out->n].lo = lo;
        out->r[out->n++].hi = hi;
    } while (*p++ == ',');
    return !p[-1];
}

static struct sc_set set(struct words *w)
{
    struct sc_set s = {0};

    if (words_take(w, "all"))
        return all;
    words_pass(w, set_of(words_peek(w), &s),
               "peers such as 5, 3-6, 1,4,7-9 or all (16 parts at most)");
    return s;
}

bool sc_has(const struct sc_set *of, unsigned who)
{
    for (unsigned k = 0; k < of->n; k++)
        if (who >= of->r[k].lo && who <= of->r[k].hi)
            return true;
    return false;
}

/* ---- events -----------------------------------------------------------------------------------
 */

static const struct verb {
    const char *name;
    bool lasts;
} verbs[] = {
    [SC_START] = {"start", false},        [SC_RESTART] = {"restart", false},
    [SC_CRASH] = {"crash", false},        [SC_LEAVE] = {"leave", false},
    [SC_MOVE] = {"move", false},          [SC_PAUSE] = {"pause", true},
    [SC_BLOCK] = {"block", true},         [SC_MUTE] = {"mute", true},
    [SC_PARTITION] = {"partition", true}, [SC_CUT] = {"cut", true},
    [SC_LOSS] = {"loss", true},           [SC_NET] = {"net", true},
};

const char *sc_verb_text(enum sc_verb v)
{
    return verbs[v].name;
}

static enum sc_verb verb(struct words *w)
{
    for (size_t k = 0; k < ARRAY_SIZE(verbs); k++)
        if (words_take(w, verbs[k].name))
            return (enum sc_verb)k;
    words_fail(
        w, "start, restart, crash, leave, move, pause, block, mute, partition, cut, loss or net");
    return SC_START;
}

static void net(struct words *w, struct world_net *out)
{
    unsigned before = w->at;

    for (;;) {
        if (words_take(w, "delay")) {
            words_pass(w, delays_of(words_peek(w), &out->delay_min, &out->delay_max),
                       "a delay such as 5ms or 1..20ms");
        } else if (words_take(w, "loss")) {
            out->loss = words_share(w);
        } else if (words_take(w, "duplicate")) {
            out->duplicate = words_share(w);
        } else if (words_take(w, "reorder")) {
            out->reorder = words_share(w);
            out->reorder_delay = words_time(w);
        } else {
            break;
        }
    }
    words_check(w, w->at > before, "delay, loss, duplicate or reorder");
}

static void losses(struct words *w, struct sc_event *e)
{
    unsigned before = w->at;

    for (;;) {
        if (words_take(w, "in"))
            e->in = words_share(w);
        else if (words_take(w, "out"))
            e->out = words_share(w);
        else
            break;
    }
    words_check(w, w->at > before, "\"in\" or \"out\"");
}

/* From its verb on. */
static struct sc_event event(struct words *w, const struct scenario *s, vi_time at)
{
    struct sc_event e = {.at = at, .lasts = VI_NEVER, .net = s->net, .line = w->line};

    words_text(w, w->at, e.text, sizeof e.text);
    e.verb = verb(w);
    if (e.verb == SC_NET)
        net(w, &e.net);
    else
        e.set = set(w);

    if (e.verb == SC_CUT) {
        words_need(w, ">");
        e.to = set(w);
    } else if (e.verb == SC_LOSS) {
        losses(w, &e);
    } else if (e.verb == SC_START || e.verb == SC_RESTART) {
        e.without_disk = words_take(w, "without");
        if (e.without_disk)
            words_need(w, "disk");
        if (words_take(w, "within"))
            e.within = words_time(w);
    }

    if (verbs[e.verb].lasts && words_take(w, "for"))
        e.lasts = words_time(w);
    return e;
}

static void add(struct words *w, struct scenario *s, struct sc_event e)
{
    if (words_check(w, s->nevents < SC_EVENTS, "1024 events at most"))
        s->event[s->nevents++] = e;
}

static void kw_at(struct words *w, struct scenario *s)
{
    vi_time at = words_time(w), every = 0, until = 0;
    struct sc_event e;

    if (words_take(w, "every")) {
        every = words_time(w);
        words_need(w, "until");
        until = words_time(w);
        words_check(w, every >= VI_MSEC, "repetition every 1ms at most");
    }

    e = event(w, s, at);
    do {
        add(w, s, e);
        e.at += every;
    } while (!w->failed && e.at < until);
}

/* ---- expectations ---------------------------------------------------------------------------- */

static void within(struct words *w, struct sc_expect *e, enum sc_expect_kind kind)
{
    e->kind = kind;
    e->set = set(w);
    words_need(w, "within");
    e->within = words_time(w);
    e->after = words_take(w, "after");
    words_check(w, e->after || words_take(w, "of"), "\"of\" or \"after\" and an event");
    e->of = verb(w);
}

static void expectation(struct words *w, struct sc_expect *e)
{
    e->line = w->line;
    words_text(w, w->at, e->text, sizeof e->text);
    if (words_take(w, "no")) {
        words_need(w, "healthy");
        words_need(w, "removed");
        e->kind = words_take(w, "by") ? SC_NONE_REMOVED_BY_HEALTHY : SC_NONE_REMOVED;
        if (e->kind == SC_NONE_REMOVED_BY_HEALTHY)
            words_need(w, "healthy");
    } else if (words_take(w, "never")) {
        e->kind = SC_NEVER_DEAD;
        words_need(w, "dead");
        e->set = set(w);
    } else if (words_take(w, "dead")) {
        within(w, e, SC_DEAD);
    } else if (words_take(w, "alive")) {
        within(w, e, SC_ALIVE);
    } else if (words_take(w, "agreed")) {
        e->kind = SC_AGREED;
        words_need(w, "at");
        e->within = words_take(w, "end") ? VI_NEVER : words_time(w);
    } else if (words_take(w, "traffic")) {
        e->kind = SC_TRAFFIC;
        words_need(w, "below");
        e->most = words_real(w, 0, 1e9, "bytes a second");
    } else {
        words_fail(w, "no healthy removed, dead, alive, never dead, agreed at or traffic below");
    }
}

/* ---- the rest -------------------------------------------------------------------------------- */

static void kw_clock(struct words *w, struct scenario *s)
{
    if (!words_check(w, s->nclocks < SC_CLOCKS, "64 clocks at most"))
        return;
    s->clock[s->nclocks].set = set(w);
    s->clock[s->nclocks++].rate = words_real(w, .5, 2, "a rate between 0.5 and 2");
}

static void statement(struct words *w, struct scenario *s)
{
    if (words_take(w, "peers"))
        s->peers = words_whole(w, 2, SC_PEERS_MAX, "2 to 2000 peers");
    else if (words_take(w, "seed"))
        s->seed = (uint64_t)words_real(w, 0, 1e12, "a number");
    else if (words_take(w, "net"))
        net(w, &s->net);
    else if (words_take(w, "system"))
        s->swim = words_either(w, "violin", "swim");
    else if (words_take(w, "crypto"))
        s->crypto = words_either(w, "stub", "real");
    else if (words_take(w, "clock"))
        kw_clock(w, s);
    else if (words_take(w, "at"))
        kw_at(w, s);
    else if (words_take(w, "run"))
        s->length = words_time(w);
    else if (!words_take(w, "expect"))
        words_fail(w, "peers, seed, net, system, crypto, clock, start, at, expect or run");
    else if (words_check(w, s->nexpects < SC_EXPECTS, "64 expectations at most"))
        expectation(w, &s->expect[s->nexpects++]);
}

static void start_all_first(struct words *w, struct scenario *s)
{
    struct sc_event e = {.verb = SC_START,
                         .lasts = VI_NEVER,
                         .within = 5 * VI_SEC,
                         .set = all,
                         .text = "start all within 5s"};

    add(w, s, e);
    memmove(&s->event[1], &s->event[0], (s->nevents - 1) * sizeof e);
    s->event[0] = e;
}

static void fit(struct words *w, struct sc_set *s, unsigned peers)
{
    for (unsigned k = 0; k < s->n; k++) {
        if (s->r[k].hi == SC_PEERS_MAX)
            s->r[k].hi = peers - 1;
        words_check(w, s->r[k].hi < peers, "peers that there are (they count from 0)");
    }
}

/* Once the number of peers and the length are known. */
static void finish(struct words *w, struct scenario *s)
{
    for (struct sc_event *e = s->event; e < s->event + s->nevents; e++) {
        w->line = e->line;
        fit(w, &e->set, s->peers);
        fit(w, &e->to, s->peers);
        words_check(w, e->at < s->length, "an event before the end of the run");
    }

    w->line = 0;
    for (unsigned k = 0; k < s->nclocks; k++)
        fit(w, &s->clock[k].set, s->peers);

    for (struct sc_expect *e = s->expect; e < s->expect + s->nexpects; e++) {
        w->line = e->line;
        fit(w, &e->set, s->peers);
        if (e->kind == SC_AGREED && e->within != VI_NEVER)
            words_check(w, e->within <= s->length, "a time before the end of the run");
    }
}

bool scenario_parse(struct scenario *s, const char *text, size_t len, struct words_error *err)
{
    bool started = false; /* somebody is started by the file */
    struct words w;

    memset(s, 0, sizeof *s);
    s->seed = 1;
    s->net.delay_min = VI_MSEC;
    s->net.delay_max = 5 * VI_MSEC;

    words_open(&w, text, len, err);
    while (words_next_line(&w)) {
        if (strcmp(words_peek(&w), "start") == 0) {
            started = true;
            add(&w, s, event(&w, s, 0));
        } else {
            statement(&w, s);
        }
    }

    words_check(&w, s->peers, "a line \"peers N\" somewhere");
    words_check(&w, s->length, "a line \"run TIME\" somewhere");
    if (!started)
        start_all_first(&w, s);
    finish(&w, s);
    return !w.failed;
}
