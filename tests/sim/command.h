/* The commands of violin-sim, beside `measure`. Each takes what follows its name; exit status. */
#ifndef TESTS_SIM_COMMAND_H
#define TESTS_SIM_COMMAND_H

#include <stdbool.h>
#include <stdio.h>

#include "peer/base/clock.h"

int command_run(int argc, char **argv);
int command_soak(int argc, char **argv);
int command_adapt(int argc, char **argv);
int command_scale(int argc, char **argv);
int command_trace(int argc, char **argv);

/* A table of these ends with one without a name. */
struct command_option {
    const char *name;
    /* One of these says where its value goes. */
    bool *flag;
    const char **text;
    uint64_t *seed;
    unsigned *whole;
    double *real;
    vi_time *seconds;
    double least, most; /* of the last three */
    bool *given;        /* may be NULL */
};
/* Returns how many of the arguments are files, or -1 if one is wrong. */
int command_options(int argc, char **argv, const struct command_option *options, const char **files,
                    int most_files);
/* Returns up to most + 1 bytes of a file or of "-", to be freed. NULL: it has said why not. */
char *command_read(const char *path, size_t most, size_t *len);
/* Closes a file, whose writer has returned err. False: it has said what went wrong. */
bool command_written(const char *path, FILE *f, int err);

#define COMMAND_RUN_USAGE "violin-sim run FILE [--seed N] [--json OUT] [--svg OUT] [--trace]"
#define COMMAND_SOAK_USAGE                                                                         \
    "violin-sim soak [--seconds N] [--seed FIRST] [--seeds N] [--jobs J] [--verbose]"
#define COMMAND_ADAPT_USAGE                                                                        \
    "violin-sim adapt FILE... [--seeds N] [--seed FIRST] [--systems "                              \
    "reference,violin-20s,violin-modelled]\n"                                                      \
    "                        [--json OUT] [--html OUT] [--events] [--aloud]"
#define COMMAND_SCALE_USAGE                                                                        \
    "violin-sim scale [--seed N] [--domains N] [--hosts N] [--guests N] [--hot N] [--hot-domains " \
    "N] [--hot-guests N]\n"                                                                        \
    "                        [--base CPUS] [--wants CPUS] [--noise CPUS] [--before S] [--after "   \
    "S] [--period S]\n"                                                                            \
    "                        [--layers N] [--roomy N] [--events]"
#define COMMAND_TRACE_USAGE                                                                        \
    "violin-sim trace [FILE|-] [--system violin] [--case mean|pack] [--mean 0.5] [--seed N]\n"     \
    "                        [--hosts 800] [--memory] [--guests 1052]   (without FILE: a "         \
    "generated day)"

#endif
