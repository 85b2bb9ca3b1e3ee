/* violin-sim run: a scenario file played. */
#include "tests/sim/command.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "tests/sim/membership/scenario_run.h"

struct options {
    const char *file, *json, *svg;
    uint64_t seed;
    bool seeded, trace;
};

static bool write_file(const char *path, const struct scenario_run *r, const char *name,
                       int (*fn)(const struct scenario_run *r, const char *name, FILE *out))
{
    FILE *f = fopen(path, "w");

    return command_written(path, f, f ? fn(r, name, f) : -1);
}

static int play(const struct options *o, const struct scenario *s)
{
    const char *slash = strrchr(o->file, '/'), *name = slash ? slash + 1 : o->file;
    struct scenario_run *r =
        scenario_run(s, o->seeded ? o->seed : s->seed, o->trace ? stdout : NULL);
    int status = 2;

    scenario_text(r, name, stdout);
    if ((!o->json || write_file(o->json, r, name, scenario_json)) &&
        (!o->svg || write_file(o->svg, r, name, scenario_svg)))
        status = r->ok ? 0 : 1;
    scenario_run_free(r);
    return status;
}

int command_run(int argc, char **argv)
{
    struct options o = {0};
    const struct command_option options[] = {{"--trace", .flag = &o.trace},
                                             {"--json", .text = &o.json, .shown = "OUT"},
                                             {"--svg", .text = &o.svg, .shown = "OUT"},
                                             {"--seed", .seed = &o.seed, .given = &o.seeded},
                                             {0}};
    struct scenario *s = zeroed(1, sizeof *s);
    struct words_error err;
    char *text = NULL;
    int status = 2;
    size_t len;

    if (command_options(argc, argv, options, &o.file, 1) != 1) {
        command_usage("run FILE", options);
    } else if ((text = command_read(o.file, SC_FILE_MAX, &len))) {
        if (scenario_parse(s, text, len, &err))
            status = play(&o, s);
        else
            fprintf(stderr, "%s:%u: %s\n", o.file, err.line, err.text);
    }
    free(text);
    free(s);
    return status;
}
