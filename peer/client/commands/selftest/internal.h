/* What the files of `violin selftest` share. A function that returns false has said why with
 * selftest_fail(). */
#ifndef PEER_COMMANDS_SELFTEST_INTERNAL_H
#define PEER_COMMANDS_SELFTEST_INTERNAL_H

#include <jansson.h>
#include <signal.h>

#include "peer/client/commands/selftest/selftest.h"
#include "peer/client/commands/selftest/workload.h"

#define SELFTEST_TEXT     80
#define SELFTEST_DISK_MIB 16
#define SELFTEST_MIB      (1 << 20)

struct selftest_image {
    FILE *file;
    char hash[SELFTEST_TEXT];
};

/* The guest's one TCP connection. */
struct selftest_link {
    int listener, fd; /* -1: there is none */
    struct workload_report report, coming;
    size_t have;                   /* bytes of `coming` */
    double heard, longest_silence; /* in seconds */
};

struct selftest {
    struct cli_client *c;
    const struct args *a;
    unsigned mib;
    struct workload_plan plan;

    char host[CLI_ARGS_MAX][SELFTEST_TEXT];
    bool lacks_dom0_mem[CLI_ARGS_MAX];
    unsigned n_hosts;
    bool may_operate;
    bool simulated; /* so the guest runs no program */

    struct selftest_image kernel, ramdisk;
    struct cli_client lease; /* when it ends, the peer removes everything */
    char name[16];           /* of the environment and the interface; "": nothing was made */
    char guest[SELFTEST_TEXT];
    struct selftest_link link;

    int output;     /* of the latest command; -1: there is none */
    json_t *answer; /* the same, if it was JSON */

    json_t *report, *step;
    double step_began;
    char why[CLI_TEXT_MAX]; /* the present step has failed */
};

extern volatile sig_atomic_t selftest_signal; /* that has asked the command to end, or 0 */

/* report.c */
bool selftest_fail(struct selftest *t, const char *fmt, ...) __attribute__((format(printf, 2, 3)));
void selftest_step_begin(struct selftest *t, const char *name);
/* Adds to the step's line, or to its figures. */
void selftest_say(struct selftest *t, const char *fmt, ...) __attribute__((format(printf, 2, 3)));
void selftest_figure(struct selftest *t, const char *key, double value);
/* Prints the line, and returns `ok`. */
bool selftest_step_end(struct selftest *t, bool ok);
/* Prints the verdict or the JSON, and returns the exit status. */
int selftest_conclude(struct selftest *t, bool passed);

/* commands.c: these run one of Violin's commands, and listen to the guest meanwhile. */
#define SELFTEST_WORDS(...)  ((const char *[]){__VA_ARGS__, NULL})
#define selftest_run(t, ...) selftest_run_on(t, NULL, SELFTEST_WORDS(__VA_ARGS__))
bool selftest_run_on(struct selftest *t, const char *host, const char **words);
/* Fields of a JSON object; "" or 0 if they are missing. */
const char *selftest_text(const json_t *object, const char *key);
double selftest_number(const json_t *object, const char *key);

/* network.c: makes the interface t->name, and listens behind it. */
bool selftest_listen(struct selftest *t);

/* link.c */
/* Waits up to `ms` for news of the guest, or for `other`, which may be NULL. */
struct pollfd;
bool selftest_wait(struct selftest *t, struct pollfd *other, int ms);
bool selftest_rest(struct selftest *t, double seconds);
/* Waits for the guest's next report. */
bool selftest_hear(struct selftest *t);
/* Has the guest check all of its pages and blocks. */
bool selftest_check(struct selftest *t);
/* The guest powers off then. */
void selftest_hang_up(struct selftest *t);

/* The steps: hosts.c, setup.c, steps.c and backup.c. */
bool selftest_find_hosts(struct selftest *t);
bool selftest_prepare(struct selftest *t);
bool selftest_clean_up(struct selftest *t);
bool selftest_boot(struct selftest *t);
bool selftest_balloon(struct selftest *t, unsigned mib);
bool selftest_migrate(struct selftest *t, const char *to);
bool selftest_back_up(struct selftest *t);

#endif
