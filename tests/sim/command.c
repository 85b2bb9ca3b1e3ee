/* What the commands of violin-sim share: their options and their files. See command.h. */
#include "tests/sim/command.h"

#include <errno.h>
#include <stdlib.h>
#include <string.h>

#include "tests/sim/engine/tools.h"

#define NUMBER_MAX 1e9 /* for an option without a limit of its own */

static bool take_value(const struct command_option *o, const char *text)
{
    char *end;
    double number = strtod(text, &end);

    if (o->text) {
        *o->text = text;
        return true;
    }
    if (o->seed) {
        *o->seed = strtoull(text, &end, 10);
        return *text && !*end;
    }

    if (!*text || *end || !(number >= o->least && number <= (o->most ? o->most : NUMBER_MAX)))
        return false;
    if (o->real)
        *o->real = number;
    else if (o->whole)
        *o->whole = (unsigned)number;
    else
        *o->seconds = (vi_time)(number * VI_SEC);
    return true;
}

int command_options(int argc, char **argv, const struct command_option *options, const char **files,
                    int most_files)
{
    int n = 0;

    for (int k = 0; k < argc; k++) {
        const struct command_option *o = options;

        while (o->name && strcmp(o->name, argv[k]) != 0)
            o++;
        if (o->given)
            *o->given = true;

        if (!o->name && (argv[k][0] != '-' || !argv[k][1]) && n < most_files)
            files[n++] = argv[k];
        else if (o->flag)
            *o->flag = true;
        else if (!o->name || ++k == argc || !take_value(o, argv[k]))
            return -1;
    }
    return n;
}

int command_usage(const char *command, const struct command_option *options)
{
    fprintf(stderr, "usage: violin-sim %s\n", command);
    for (const struct command_option *o = options; o->name; o++)
        fprintf(stderr, "  %s %s\n", o->name,
                o->shown     ? o->shown
                : o->flag    ? ""
                : o->seconds ? "S"
                             : "N");
    return 2;
}

char *command_read(const char *path, size_t most, size_t *len)
{
    FILE *f = strcmp(path, "-") ? fopen(path, "r") : stdin;
    char *text = zeroed(most + 1, 1);

    *len = f ? fread(text, 1, most + 1, f) : 0;
    if (!f || ferror(f)) {
        fprintf(stderr, "violin-sim: %s: %s\n", path, strerror(errno));
        free(text);
        text = NULL;
    }
    if (f && f != stdin)
        fclose(f);
    return text;
}
