/* Protected guests under every fault. tests/sim/README.md says what is played and demanded.
 *
 *   SEEDS=100 SEED=1   how many pairs of faults, and the first seed
 *   PAIRS=all          every single fault at every named step in each story; PAIRS=0: only a sample
 *   ONLY=stories|singles|deaths|pairs|soak
 *   FAILURES=100       it ends after so many
 *   CASE="…"           plays one case as a failure has printed it, with a trace */
#include <malloc.h>
#include <sodium.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "tests/sim/survive/play.h"

#define TABLE "tests/model/survive-transitions"
#define NAMES 128

#define PAIRS_A_SEED 4
#define CASE_NUMBERS 14

struct tally {
    unsigned passed, failed, failures_most;
    unsigned cases, struck, takeovers, resets, lost; /* of the present part */
    struct sv_steps steps;
    struct sv_outcome outcome; /* of the latest case */
};

/* A named step, and one of the places in the stories where it is reached. */
struct step {
    const char *name;
    bool reached;
    unsigned times;
    struct sv_case where[SV_FAULTS];
};

static void count(struct tally *t, bool good)
{
    t->passed += good;
    t->failed += !good;
}

static int verdict(const struct tally *t)
{
    printf("survive: %u passed, %u failed\n", t->passed, t->failed);
    return t->failed > 0;
}

static void show(const struct sv_case *c, const struct sv_outcome *o)
{
    printf("CASE=\"%u %u %d %d", c->story, c->seed, c->disks, c->rough);
    for (const struct sv_fault *f = c->fault; f < c->fault + 2; f++)
        printf(" %d %u %u %u %u", f->kind, f->host, f->point, f->delay_ms, f->lasts_ms);
    printf("\" %s", c->story < sv_n_stories ? sv_stories[c->story].name : "drawn");
    for (const struct sv_fault *f = c->fault; f < c->fault + 2 && f->kind; f++)
        printf(", %s", sv_fault_names[f->kind]);
    printf(": %s\n", o->broken);
}

static void play(struct tally *t, const struct sv_case *c, bool trace)
{
    struct sv_outcome *o = &t->outcome;
    sv_play(c, trace, o);
    count(t, !o->broken[0]);
    if (o->broken[0])
        show(c, o);
    if (t->failed >= t->failures_most)
        exit(verdict(t));
    t->cases++;
    t->struck += o->struck;
    t->takeovers += o->takeovers;
    t->resets += o->resets;
    t->lost += o->lost;
    for (unsigned i = 0; i < SV_ROLES; i++)
        t->steps.role[i] |= o->steps.role[i];
    for (unsigned i = 0; i < SV_PHASES; i++)
        t->steps.phase[i] |= o->steps.phase[i];
}

static void end_part(struct tally *t, const char *name)
{
    printf(
        "%s: %u cases, %u faults, %u takeovers, %u resets by a watchdog, %u guests beyond help\n",
        name, t->cases, t->struck, t->takeovers, t->resets, t->lost);
    t->cases = t->struck = t->takeovers = t->resets = t->lost = 0;
}

/* ---- without faults ---- */

static void stories(struct tally *t, unsigned first, unsigned seeds)
{
    vi_time least = VI_NEVER, most = 0;
    for (unsigned i = 0; i < 2 * sv_n_stories * seeds; i++) {
        struct sv_case c = {
            .story = i / 2 % sv_n_stories, .seed = first + i / 2 / sv_n_stories, .disks = i & 1};
        play(t, &c, false);
        if (!t->outcome.takeover || sv_stories[c.story].more_guests)
            continue;
        least = t->outcome.takeover < least ? t->outcome.takeover : least;
        most = t->outcome.takeover > most ? t->outcome.takeover : most;
    }
    end_part(t, "stories");
    printf("from a power cut to the start elsewhere: %.1f to %.1f s\n", (double)least / VI_SEC,
           (double)most / VI_SEC);
}

/* ---- single faults ---- */

/* Short ones end around the ends of tenure and lease, or at once, as a restart does. */
static unsigned drawn_duration(struct vi_rng *rng)
{
    unsigned kind = vi_rng_below(rng, 4);
    return kind < 2 ? 0 : 100 + vi_rng_below(rng, kind == 2 ? 3000 : 30000);
}

/* Without rng the fault lasts. */
static void on_every_host(struct tally *t, struct sv_case c, struct vi_rng *rng)
{
    for (c.fault[0].host = 0; c.fault[0].host < sv_stories[c.story].hosts; c.fault[0].host++) {
        c.fault[0].lasts_ms = rng ? drawn_duration(rng) : 0;
        play(t, &c, false);
    }
}

static struct step *step_named(struct step *steps, const char *name)
{
    while (steps->name && strcmp(steps->name, name) != 0)
        steps++;
    steps->name = name;
    return steps;
}

/* Draws a place for each name and fault, among those of this story and the earlier ones. */
static void go_through(struct tally *t, struct sv_case c, struct step *steps, struct vi_rng *rng)
{
    struct sv_outcome plain;
    sv_play(&c, false, &plain);
    for (unsigned i = 0; i < plain.n_points; i++) {
        struct step *step = step_named(steps, plain.point[i]);
        step->times++;
        step->reached = true;
        for (enum sv_fault_kind kind = SV_CRASH; kind < SV_FAULTS; kind++) {
            c.fault[0] = (struct sv_fault){.kind = kind, .point = i};
            if (sv_stories[c.story].steady && !i)
                on_every_host(t, c, NULL);
            if (!vi_rng_below(rng, step->times))
                step->where[kind] = c;
        }
    }
}

static void check_reached(struct tally *t, struct step *steps, const char *const *names)
{
    for (; *names; names++) {
        bool reached = step_named(steps, *names)->reached;
        if (!reached)
            printf("the test fails to reach %s\n", *names);
        count(t, reached);
    }
}

static void play_drawn(struct tally *t, struct step *steps, unsigned one_in, struct vi_rng *rng)
{
    for (struct step *step = steps; step->name; step++) {
        for (unsigned kind = SV_CRASH; kind < SV_FAULTS && step->times; kind++)
            if (!vi_rng_below(rng, one_in))
                on_every_host(t, step->where[kind], rng);
        step->times = 0;
    }
}

static void singles(struct tally *t, unsigned seed, bool in_each_story, unsigned one_in)
{
    struct step steps[NAMES] = {0};
    struct vi_rng rng;
    vi_rng_seed(&rng, seed);
    for (unsigned i = 0; i < 2 * sv_n_stories; i++) {
        struct sv_case c = {.story = i / 2, .seed = seed + i, .disks = i & 1, .rough = true};
        if (!sv_stories[c.story].more_guests && !sv_stories[c.story].spared)
            go_through(t, c, steps, &rng);
        if (in_each_story)
            play_drawn(t, steps, one_in, &rng);
    }
    play_drawn(t, steps, one_in, &rng);
    check_reached(t, steps, survive_fault_points);
    check_reached(t, steps, handover_fault_points);
    end_part(t, "single faults");
}

/* ---- deaths in a migration ---- */

/* Each host loses its power at each step of the story, and stays off. */
static unsigned deaths_in(struct tally *t, struct sv_case c)
{
    struct sv_outcome plain;
    unsigned promised = 0;

    sv_play(&c, false, &plain);
    for (unsigned i = 0; i < plain.n_points * plain.hosts; i++) {
        c.fault[0] = (struct sv_fault){SV_POWER_CUT, i % plain.hosts, .point = i / plain.hosts};
        play(t, &c, false);
        promised += t->outcome.promised;
    }
    return promised;
}

static void deaths(struct tally *t, unsigned first, unsigned seeds)
{
    unsigned promised = 0;

    for (unsigned i = 0; i < sv_n_stories * seeds; i++) {
        struct sv_case c = {.story = i % sv_n_stories,
                            .seed = first + i / sv_n_stories,
                            .disks = true,
                            .rough = i >= sv_n_stories};
        if (sv_stories[c.story].covered_from)
            promised += deaths_in(t, c);
    }
    end_part(t, "deaths in a migration");
    printf("the guest had to go on by itself after %u of them\n", promised);
    count(t, promised > 0);
}

/* ---- pairs ---- */

/* It strikes at or after the point `from` of the case that was played last. */
static struct sv_fault drawn_fault(struct vi_rng *rng, unsigned hosts, unsigned from, unsigned to)
{
    struct sv_fault f = {.kind = 1 + vi_rng_below(rng, SV_FAULTS - 1)};
    f.host = vi_rng_below(rng, hosts);
    f.point = from + vi_rng_below(rng, to > from ? to - from : 1);
    f.delay_ms = vi_rng_below(rng, 4) ? 0 : vi_rng_below(rng, 25000);
    f.lasts_ms = drawn_duration(rng);
    return f;
}

/* The second fault is drawn among the steps that the first one leads to. */
static void pairs(struct tally *t, unsigned seed)
{
    struct sv_case c = {.seed = seed, .rough = true};
    struct vi_rng rng;
    unsigned points;
    vi_rng_seed(&rng, (uint64_t)seed << 32);
    c.story = vi_rng_below(&rng, 3) ? vi_rng_below(&rng, sv_n_stories) : sv_n_stories;
    if (c.story < sv_n_stories && sv_stories[c.story].spared)
        c.story = sv_n_stories;
    c.disks = vi_rng_below(&rng, 2);
    play(t, &c, false);
    c.fault[0] = drawn_fault(&rng, t->outcome.hosts, 0, t->outcome.n_points);
    play(t, &c, false);
    points = t->outcome.n_points;
    for (unsigned i = 0; i < PAIRS_A_SEED && !t->outcome.broken[0]; i++) {
        c.fault[1] = drawn_fault(&rng, t->outcome.hosts, c.fault[0].point, points);
        play(t, &c, false);
    }
}

/* ---- the model's transitions ---- */

/* The mask of the names that follow names[from] in the table. */
static unsigned in_table(const char *const *names, unsigned n, unsigned from)
{
    FILE *f = fopen(TABLE, "r");
    char line[256], first[32];
    unsigned mask = 0;
    while (f && fgets(line, sizeof line, f))
        if (sscanf(line, "SURVIVE_%31s", first) == 1 && !strcmp(first, names[from]))
            for (unsigned to = 0; to < n; to++)
                mask |= (unsigned)(to != from && strstr(line, names[to])) << to;
    if (f)
        fclose(f);
    return mask;
}

static void check_steps(struct tally *t, const char *const *names, unsigned n, const unsigned *done,
                        bool all)
{
    for (unsigned from = 0; from < n; from++) {
        unsigned table = in_table(names, n, from),
                 wrong = all ? done[from] ^ table : done[from] & ~table;
        for (unsigned to = 0; to < n; to++)
            if (wrong >> to & 1)
                printf("%s -> %s fails: it is %s\n", names[from], names[to],
                       table >> to & 1 ? "in " TABLE ", and never done" : "not in " TABLE);
        count(t, !wrong);
    }
}

/* ---- the program ---- */

static void replay(struct tally *t, char *text)
{
    unsigned n[CASE_NUMBERS];
    for (unsigned i = 0; i < CASE_NUMBERS; i++)
        n[i] = (unsigned)strtoul(text, &text, 10);
    play(t,
         &(struct sv_case){n[0],
                           n[1],
                           n[2],
                           n[3],
                           {{n[4] % SV_FAULTS, n[5], n[6], n[7], n[8]},
                            {n[9] % SV_FAULTS, n[10], n[11], n[12], n[13]}}},
         true);
}

static bool is_set_to(const char *name, const char *value)
{
    const char *text = getenv(name);
    return text && !strcmp(text, value);
}

static bool plays(const char *part)
{
    return !getenv("CASE") && (!getenv("ONLY") || is_set_to("ONLY", part));
}

int main(void)
{
    unsigned first = setting("SEED", 1), seeds = setting("SEEDS", 100);
    bool sample = is_set_to("PAIRS", "0"), whole = plays("all parts") && !sample && seeds >= 100;
    char *one = getenv("CASE");
    struct tally t = {.failures_most = setting("FAILURES", 100)};
    mallopt(M_MMAP_THRESHOLD, 32 << 20); /* each case makes and frees the same large things */
    mallopt(M_TRIM_THRESHOLD, 64 << 20);
    setvbuf(stdout, NULL, _IOLBF, 0);
    if (sodium_init() < 0)
        return 1;
    if (one)
        replay(&t, one);
    if (plays("stories"))
        stories(&t, first, 1 + (seeds < 1000 ? seeds / 50 : 19));
    if (plays("singles"))
        singles(&t, first, is_set_to("PAIRS", "all"), sample ? 20 : 1);
    if (plays("deaths") && !sample)
        deaths(&t, first, 1 + (seeds < 2000 ? seeds / 200 : 10));
    if (plays("pairs")) {
        for (unsigned seed = first; seed < first + seeds; seed++)
            pairs(&t, seed);
        end_part(&t, "pairs of faults");
    }
    if (plays("soak"))
        count(&t, sv_soak(first, 1 + (seeds < 1500 ? seeds / 25 : 59)));
    check_steps(&t, sv_roles, SV_ROLES, t.steps.role, whole);
    check_steps(&t, sv_phases, SV_PHASES, t.steps.phase, whole);
    return verdict(&t);
}
