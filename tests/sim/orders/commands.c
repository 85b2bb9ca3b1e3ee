/* Commands that are typed at a host. Each is a process, which runs the program's own client. */
#include <poll.h>
#include <signal.h>
#include <stdlib.h>
#include <string.h>

#include "peer/client/cli/cli.h"
#include "peer/daemon/guests/standalone.h"
#include "peer/daemon/methods.h"
#include "tests/sim/orders/orders.h"

static void *run_command(void *line)
{
    char **words = line, settings[HOST_PATH + 16];
    int n = 0;

    snprintf(settings, sizeof settings, "%s/violin.conf", process_here()->host->dir);
    while (words[n])
        n++;

    /* peer/main.c reads this option in the real program. */
    int skipped = n > 2 && !strcmp(words[0], "--host") ? 2 : 0;
    const struct cli_context context = {.config_file = settings,
                                        .host = skipped ? words[1] : NULL,
                                        .methods = methods,
                                        .stored_files = standalone_of_store};
    process_exit(cli_run(&context, n - skipped, words + skipped));
}

int command_run(struct host *h, char **words, char **variables, vi_time longest, char **output)
{
    struct process *p = process_begin(ROLE_COMMAND, h, run_command, words);
    size_t len;

    p->variables = variables;
    p->output = must_have(open_memstream(output, &len));
    if (!process_await(p, lab_now() + longest))
        process_kill(p, COMMAND_HANGS);

    fclose(p->output);
    return p->status;
}

/* ---- SIGIO, by which a backup hears that it is cancelled ---- */

static void *signal_input(void *descriptor)
{
    struct pollfd input = {.fd = (int)(intptr_t)descriptor, .events = POLLIN};
    struct sigaction action;

    if (poll(&input, 1, -1) > 0 && input.revents & POLLIN && !sigaction(SIGIO, NULL, &action))
        action.sa_handler(SIGIO);
    return NULL;
}

void command_wants_sigio(int fd)
{
    (void)task_begin(process_here(), signal_input, (void *)(intptr_t)fd);
}
