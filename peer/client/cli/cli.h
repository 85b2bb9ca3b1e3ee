/* The command line: every command, its help and the manual pages. Most commands ask the running
 * peer over its control socket; some prepare a host before its peer runs. */
#ifndef PEER_CLI_H
#define PEER_CLI_H

#include <stdio.h>

#include "peer/common/methods/failure.h"

enum cli_exit {
    CLI_OK = 0,
    CLI_FAILED = 1,        /* the command was refused, or could not be carried out */
    CLI_USAGE = 2,         /* the command line is wrong; nothing was asked or changed */
    CLI_NO_PEER = 3,       /* nobody answers at the control socket */
    CLI_PARTLY = 4,        /* it was carried out, but a part of its job is missing */
    CLI_CONFIGURATION = 78 /* the configuration can't work; systemd does not start the peer again */
};

/* Prints "violin: " and the sentence on standard error, and returns the status. */
int cli_error(int status, const char *fmt, ...) __attribute__((format(printf, 2, 3)));
#define cli_fail(...)  cli_error(CLI_FAILED, __VA_ARGS__)
#define cli_usage(...) cli_error(CLI_USAGE, __VA_ARGS__)
/* As cli_fail(), for an error that has a code of peer/base/err.h. */
int cli_fail_with(int code, const char *text);
int cli_fail_for(enum vi_reason reason, int code, const char *text);
/* Makes a failure the latest error that its finder has printed already. */
void cli_keep_failure(int code, const char *text);
/* Prints what is missing of the command's job. The command goes on, but ends with CLI_PARTLY in
 * the place of CLI_OK. */
void cli_falls_short(const char *fmt, ...) __attribute__((format(printf, 1, 2)));
/* The same for a sentence that the command prints elsewhere. */
void cli_keep_shortfall(const char *text);
/* The exit status of a command that has returned `status`. */
int cli_exit_status(int status);
/* Returns the status, which is part of the command's answer and no failure. */
int cli_answer_with(int status);
/* Repeats the latest error as a line of JSON on standard error. */
void cli_error_as_json(void);

struct rpc_entry;
struct standalone_host;
struct standalone_file;

/* What was said before the command. */
struct cli_context {
    const char *config_file;
    const char *socket;              /* NULL: the configured one */
    const char *host;                /* the member that shall carry it out; NULL: this one */
    const struct rpc_entry *methods; /* the daemon's table */
    int (*run_peer)(const char *config_file); /* `violin peer`; main.c knows its processes */
    /* Reads the daemon's records while none runs: see peer/common/keeper/standalone.h. */
    struct standalone_file *(*stored_files)(const struct standalone_host *h, unsigned *n);
};

/* Gives an option its value. If it had another one, a warning says that the last counts. */
void cli_take_value(const char *option, const char **to, const char *value);
/* Carries out argv[0] with its arguments. Returns the exit status of the program. */
int cli_run(const struct cli_context *x, int argc, char **argv);
/* Writes out what was printed. Returns the exit status, or CLI_FAILED if that could not be done. */
int cli_finish(int status);
/* The list of all commands, as `violin help` prints it. */
void cli_help(FILE *out);

#endif
