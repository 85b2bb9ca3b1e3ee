/* violin-sim adapt: experiments played under the systems that are compared. */
#include "tests/sim/command.h"

#include <errno.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "tests/sim/experiments/policy_report.h"
#include "tests/sim/engine/tools.h"

#define FILES 32

struct options {
    const char *file[FILES], *json;
    unsigned files, seeds;
    uint64_t first;
    bool events, only_times, play[PW_SYSTEMS];
};

static bool read_systems(struct options *o, const char *list)
{
    char names[400], *save = NULL;
    unsigned found = 0;

    memset(o->play, 0, sizeof o->play);
    snprintf(names, sizeof names, "%s", list);
    for (char *w = strtok_r(names, ",", &save); w; w = strtok_r(NULL, ",", &save)) {
        unsigned sys = 0;

        while (sys < PW_SYSTEMS && strcmp(pw_system_names[sys], w) != 0)
            sys++;
        if (sys == PW_SYSTEMS)
            return false;
        o->play[sys] = true;
        found++;
    }
    o->play[PW_STATIC] |= !o->only_times; /* all others are held against it */
    return found;
}

static bool read_options(int argc, char **argv, struct options *o)
{
    const char *systems = NULL;
    bool aloud = false;
    const struct command_option options[] = {
        {"--events", .flag = &o->events},
        {"--times", .flag = &o->only_times},
        {"--aloud", .flag = &aloud},
        {"--json", .text = &o->json, .shown = "OUT"},
        {"--systems", .text = &systems, .shown = "reference,violin-modelled,violin-turns,…"},
        {"--seed", .seed = &o->first, .shown = "FIRST"},
        {"--seeds", .whole = &o->seeds, .least = 1, .most = PR_SEEDS},
        {0}};
    int files = command_options(argc, argv, options, o->file, FILES);

    o->files = (unsigned)files;
    policy_run_aloud(aloud);
    if (files > 0 && (!systems || read_systems(o, systems)))
        return true;
    command_usage("adapt FILE...", options);
    return false;
}

static bool plays_queue(const struct options *o)
{
    for (unsigned sys = PW_QUEUE_SHORTEST; sys < PW_SYSTEMS; sys++)
        if (o->play[sys])
            return true;
    return false;
}

static bool read_case(const struct options *o, const char *path, struct pr_case *c)
{
    size_t len;
    char *text = command_read(path, PW_FILE_MAX, &len);
    struct words_error err;
    bool ok = text && pw_parse(&c->s, text, len, &err);

    if (text && !ok)
        fprintf(stderr, "%s:%u: %s\n", path, err.line, err.text);
    free(text);
    if (ok && plays_queue(o) && c->s.n_hosts > PW_QUEUE_HOSTS) {
        fprintf(stderr, "%s: a queue has %d hosts at most\n", path, PW_QUEUE_HOSTS);
        return false;
    }
    return ok;
}

/* Prints the system, and each environment's seconds from its start to its end, or -1 without one.
 */
static void print_times(const struct pw_run *r)
{
    printf("%s", pw_system_names[r->system]);
    for (unsigned e = 0; e < r->w->s->n_envs; e++)
        printf(" %.3f", r->w->env[e].state == PW_ENDED ? pw_execution_s(r->w, e) : -1);
    printf("\n");
}

static void play(const struct options *o, struct pr_case *c)
{
    for (unsigned sys = 0; sys < PW_SYSTEMS; sys++) {
        unsigned seeds = sys == PW_VIOLIN_20S || sys == PW_VIOLIN || sys == PW_TURNS
                             ? o->seeds
                             : 1; /* no chance in others */

        for (unsigned k = 0; o->play[sys] && k < seeds; k++) {
            c->run[sys][k] = policy_run(&c->s, (enum pw_system)sys, o->first + k);
            c->n[sys]++;
            if (o->only_times)
                print_times(c->run[sys][k]);
            if (o->events && sys != PW_STATIC) {
                printf("%s, %s, seed %llu\n", c->s.name, pw_system_names[sys],
                       (unsigned long long)(o->first + k));
                pr_events(c->run[sys][k], stdout);
            }
        }
    }
}

static bool write_json(const char *path, const struct pr_case *cases, unsigned n)
{
    FILE *f = fopen(path, "w");
    int err = f ? pr_json(cases, n, f) : -1;

    if (!f || fclose(f))
        err = -1;
    if (err)
        fprintf(stderr, "violin-sim: %s can't be written: %s\n", path, strerror(errno));
    return !err;
}

int command_adapt(int argc, char **argv)
{
    struct options o = {.seeds = 1, .first = 1, .play = {true, true, true, true}};
    struct pr_case *cases = NULL;
    bool ok = read_options(argc, argv, &o);

    if (!ok)
        return 2;
    cases = zeroed(o.files, sizeof *cases);
    for (unsigned k = 0; k < o.files && (ok = read_case(&o, o.file[k], &cases[k])); k++)
        play(&o, &cases[k]);
    if (ok && !o.only_times)
        ok = !pr_text(cases, o.files, stdout) && (!o.json || write_json(o.json, cases, o.files));
    for (unsigned k = 0; k < o.files; k++) {
        for (unsigned sys = 0; sys < PW_SYSTEMS; sys++)
            for (unsigned i = 0; i < cases[k].n[sys]; i++)
                policy_run_free(cases[k].run[sys][i]);
        pw_scenario_free(&cases[k].s);
    }
    free(cases);
    return ok ? 0 : 2;
}
