/* violin-sim: many peers in one process on virtual time. */
#include <stdio.h>
#include <string.h>

#include <sodium.h>

#include "peer/base/array.h"
#include "tests/sim/command.h"
#include "tests/sim/membership/measure.h"

static int usage(FILE *out, int status)
{
    fprintf(out,
            "usage: " COMMAND_RUN_USAGE "\n"
            "       " COMMAND_SOAK_USAGE "\n"
            "       " COMMAND_ADAPT_USAGE "\n"
            "       " COMMAND_SCALE_USAGE "\n"
            "       " COMMAND_TRACE_USAGE "\n"
            "       violin-sim measure CASE [--seed N] [--n N] [--swim] [--alpha A] [--beta B]\n"
            "                  [--anomalous N] [--blocked S] [--normal S] [--duration S] "
            "[--domains N]\n\ncases:\n");
    for (const struct measure_case *c = measure_cases; c->name; c++)
        fprintf(out, "  %-18s %s\n", c->name, c->what);
    return status;
}

static int measure(int argc, char **argv)
{
    struct measure_config mc = {.seed = 1, .anomalous = 8, .blocked_s = 8, .normal_s = .064};
    const struct measure_case *c = measure_cases;
    const struct command_option options[] = {{"--swim", .flag = &mc.swim},
                                             {"--seed", .seed = &mc.seed},
                                             {"--n", .whole = &mc.n},
                                             {"--alpha", .real = &mc.alpha},
                                             {"--beta", .real = &mc.beta},
                                             {"--anomalous", .whole = &mc.anomalous},
                                             {"--blocked", .real = &mc.blocked_s},
                                             {"--normal", .real = &mc.normal_s},
                                             {"--domains", .whole = &mc.domains},
                                             {"--duration", .real = &mc.duration_s},
                                             {0}};

    while (argc && c->name && strcmp(c->name, argv[0]) != 0)
        c++;
    if (!argc || !c->name || command_options(argc - 1, argv + 1, options, NULL, 0))
        return usage(stderr, 2);

    if (measure_run(c, &mc))
        return 0;
    fprintf(stderr, "violin-sim: %s, seed %llu: it came to no end\n", c->name,
            (unsigned long long)mc.seed);
    return 1;
}

int main(int argc, char **argv)
{
    static const struct {
        const char *name;
        int (*run)(int argc, char **argv);
    } commands[] = {{"measure", measure},     {"run", command_run},     {"soak", command_soak},
                    {"adapt", command_adapt}, {"scale", command_scale}, {"trace", command_trace}};

    if (sodium_init() < 0)
        return 1;
    for (size_t k = 0; argc >= 2 && k < ARRAY_SIZE(commands); k++)
        if (!strcmp(argv[1], commands[k].name))
            return commands[k].run(argc - 2, argv + 2);
    return usage(argc >= 2 && !strcmp(argv[1], "--help") ? stdout : stderr, argc >= 2 ? 0 : 2);
}
