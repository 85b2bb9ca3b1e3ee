/* The commands of violin-sim, beside `measure`. Each takes what follows its name; exit status. */
#ifndef TESTS_SIM_COMMAND_H
#define TESTS_SIM_COMMAND_H

#include <stdbool.h>
#include <stdio.h>

#include "peer/base/clock.h"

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
    const char *shown;  /* for its value in the usage; NULL: N, or S for seconds */
};
/* Returns how many of the arguments are files, or -1 if one is wrong. */
int command_options(int argc, char **argv, const struct command_option *options, const char **files,
                    int most_files);
/* Prints how the command is used, after a wrong argument. Returns the exit status. */
int command_usage(const char *command, const struct command_option *options);
/* Returns up to most + 1 bytes of a file or of "-", to be freed. NULL: it has said why not. */
char *command_read(const char *path, size_t most, size_t *len);

#endif
