/* The self-test's result: a line for each step as it ends, or one JSON object at the end. */
#include <string.h>
#include <unistd.h>

#include "peer/base/err.h"
#include "peer/base/text.h"
#include "peer/client/cli/terminal.h"
#include "peer/client/commands/selftest/internal.h"

#define DIGITS 10

/* The first reason counts: later ones follow from it. */
bool selftest_fail(struct selftest *t, const char *fmt, ...)
{
    if (t->why[0])
        return false;

    VI_FORMAT_ARGUMENTS(t->why, sizeof t->why, fmt);
    vi_text_make_utf8(t->why);
    return false;
}

static bool shows_progress(const struct selftest *t)
{
    return !t->a->json && isatty(STDOUT_FILENO);
}

void selftest_step_begin(struct selftest *t, const char *name)
{
    t->step = json_pack("{ss}", "step", name);
    t->step_began = cli_seconds_now();
    t->why[0] = '\0';
    if (shows_progress(t))
        printf("%-7s%s", "...", name);
    fflush(stdout);
}

void selftest_say(struct selftest *t, const char *fmt, ...)
{
    char more[CLI_TEXT_MAX];

    VI_FORMAT_ARGUMENTS(more, sizeof more, fmt);
    json_object_set_new(t->step, "text",
                        json_sprintf("%s%s", selftest_text(t->step, "text"), more));
}

void selftest_figure(struct selftest *t, const char *key, double value)
{
    json_object_set_new(t->step, key, json_real(value));
}

static void print_step(const struct selftest *t, bool ok)
{
    const char *text = selftest_text(t->step, "text");

    printf("%s%s%-7s%s%-8s%6.1f s  %s", shows_progress(t) ? "\r\033[K" : "",
           cli_colour(ok ? CLI_GREEN : CLI_RED), ok ? "ok" : "FAILED", cli_colour(CLI_PLAIN),
           selftest_text(t->step, "step"), selftest_number(t->step, "duration_s"), text);
    if (!ok)
        printf("%s%s", text[0] ? ": " : "", t->why);
    putchar('\n');
    fflush(stdout);
}

bool selftest_step_end(struct selftest *t, bool ok)
{
    selftest_figure(t, "duration_s", cli_seconds_now() - t->step_began);
    json_object_set_new(t->step, "ok", json_boolean(ok));
    if (!ok)
        json_object_set_new(t->step, "why", json_string(t->why));
    if (!t->a->json)
        print_step(t, ok);

    json_array_append_new(json_object_get(t->report, "steps"), t->step);
    t->step = NULL;
    return ok;
}

static void print_json(struct selftest *t, bool passed)
{
    const struct workload_report *r = &t->link.report;

    json_object_set_new(t->report, "passed", json_boolean(passed));
    json_object_set_new(t->report, "simulated", json_boolean(t->simulated));
    if (r->page_writes)
        json_object_set_new(
            t->report, "guest",
            json_pack("{sI sI sI sI sI sI}", "checks", (json_int_t)r->checks, "page_writes",
                      (json_int_t)r->page_writes, "block_writes", (json_int_t)r->block_writes,
                      "wrong_pages", (json_int_t)r->wrong_pages, "wrong_blocks",
                      (json_int_t)r->wrong_blocks, "disk_errors", (json_int_t)r->disk_errors));
    json_dumpf(t->report, stdout, JSON_COMPACT | JSON_REAL_PRECISION(DIGITS));
    putchar('\n');
}

static void print_success(const struct selftest *t)
{
    if (t->simulated)
        puts(
            "The self-test has passed, but the hypervisor is simulated. The guest ran no program,\n"
            "so its memory, its disk's contents and its connection were not checked.");
    else
        printf("The self-test has passed: %llu checks found no wrong page or block, and the "
               "connection held.\n",
               (unsigned long long)t->link.report.checks);
    if (t->n_hosts == 1)
        puts("Migration was not tested, because that needs two hosts.");
}

int selftest_conclude(struct selftest *t, bool passed)
{
    const char *console = selftest_text(t->report, "console");

    if (t->a->json)
        print_json(t, passed);
    else if (passed)
        print_success(t);
    else if (console[0])
        printf("The guest's console ended with:\n%s\n", console);
    fflush(stdout);

    if (passed)
        return CLI_OK;
    if (selftest_signal)
        return cli_fail_with(VI_ECANCELED, "the self-test was interrupted");
    return cli_fail_with(VI_ESTATE, "the self-test has failed: see `man violin-installing`");
}
