/* `violin queue`: the jobs that run, wait or are parked. */
#include "peer/client/commands/internal.h"

static void warn_of_schedulers(const msgpack_object *queue)
{
    char text[2 * CLI_TEXT_MAX];

    for (const msgpack_object *h = NULL; cli_each(cli_get(queue, "hosts_without_parking"), &h);) {
        snprintf(
            text, sizeof text,
            "Xen's scheduler on %s can't park jobs, so shorter ones wait for them: use credit2",
            cli_text_of(h));
        cli_warn(text);
    }
}

void cli_print_queue(const msgpack_object *r)
{
    const msgpack_object *first = NULL;
    /* A representative that isn't upgraded knows a job only by its environment. */
    bool has_labels = cli_each(cli_get(r, "jobs"), &first) && cli_get(first, "label");
    const struct cli_field fields[] = {{has_labels ? "label" : "name", "JOB", CLI_NAME},
                                       {"state", "STATE", CLI_TEXT},
                                       {"domain", "DOMAIN", CLI_TEXT | CLI_SPARE},
                                       {"vcpus", "VCPUS", CLI_COUNT},
                                       {"hosts", "HOSTS", CLI_COUNT | CLI_SPARE},
                                       {"run_time_s", "RUN TIME", CLI_SECONDS},
                                       {"used_s", "USED", CLI_SECONDS},
                                       {"waited_s", "WAITED", CLI_SECONDS | CLI_SPARE},
                                       {"until_s", "FOR ABOUT", CLI_SECONDS},
                                       {"why", "WHY", CLI_TEXT},
                                       {NULL, NULL, CLI_TEXT}};

    cli_table(cli_get(r, "jobs"), fields,
              "no job runs or waits: `violin env create` and `violin env start` take `--run-time`");
    if (!cli_is_true(r, "complete"))
        cli_warn("the representative is new, and may not have heard of all jobs yet");
    if (cli_get_number(r, "hosts_left_out", 0) > 0)
        cli_warn("some hosts get no jobs, since the domain has more hosts than a queue can use: "
                 "divide it into domains that lend to each other");
    warn_of_schedulers(r);
}

void cli_explain_turn(struct cli_client *c, const char *env)
{
    const msgpack_object *jobs = cli_get(cli_peek(c, "queue", NULL), "jobs");

    for (const msgpack_object *j = NULL; cli_each(jobs, &j);) {
        if (!cli_text_is(j, "name", env))
            continue;

        printf("\nThe job %s is %s", cli_get(j, "label") ? cli_text(j, "label") : env,
               cli_text(j, "state"));
        if (cli_get(j, "until_s"))
            printf(" for about %s more", cli_shown(j, "until_s", CLI_SECONDS));
        if (cli_get(j, "why"))
            printf(": %s", cli_text(j, "why"));
        printf(".\nIt has used %s of its run time of %s, and waited %s. See `violin queue`.\n",
               cli_shown(j, "used_s", CLI_SECONDS), cli_shown(j, "run_time_s", CLI_SECONDS),
               cli_shown(j, "waited_s", CLI_SECONDS));
    }
}

const struct cli_command cli_queue_commands[] = {
    {.name = "queue",
     .args = "",
     .what = "List the jobs that run, wait or are parked.",
     .text = "A job is the nodes of one start, in an environment with a `run-time`. It runs on "
             "whole CPUs or not at all. The "
             "list is in the order in which jobs get CPUs, and has this domain's jobs in other "
             "domains, too.\n"
             "FOR ABOUT is the time until a running job should end, or another should run. It "
             "follows from the run times, so it is as rough as those.\n"
             "`violin operation list` has a waiting job's operation, which can be cancelled.",
     .call = {"queue", NULL, cli_print_queue}},
    {.name = NULL}};
