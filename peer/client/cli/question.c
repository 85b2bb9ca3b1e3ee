/* The question before a command deletes data. A script may have a terminal, too, so a question that
 * releases didn't ask has a time limit, after which the command does what it did in those. */
#include <poll.h>
#include <string.h>
#include <strings.h>
#include <termios.h>
#include <unistd.h>

#include "peer/client/cli/command.h"

#define GO_ON_AFTER_S   10
#define GIVE_UP_AFTER_S 30
#define ANSWER          256

bool cli_may_ask(const struct args *a)
{
    pid_t foreground = tcgetpgrp(STDIN_FILENO);
    bool in_background = foreground > 0 && foreground != getpgrp(); /* reading would stop it */

    return !a->yes && !a->json && isatty(STDIN_FILENO) && !in_background;
}

static int judge(const char *answer)
{
    bool yes = !strcasecmp(answer, "y\n") || !strcasecmp(answer, "yes\n");
    return yes ? CLI_OK : cli_fail("nothing was done");
}

int cli_confirm(void)
{
    char answer[ANSWER];

    fprintf(stderr, " [y/N] ");
    return judge(fgets(answer, sizeof answer, stdin) ? answer : "");
}

static bool read_within(int ms, char answer[ANSWER])
{
    struct pollfd input = {.fd = STDIN_FILENO, .events = POLLIN};
    ssize_t n = poll(&input, 1, ms) == 1 ? read(STDIN_FILENO, answer, ANSWER - 1) : 0;

    answer[n > 0 ? n : 0] = '\0';
    return answer[0];
}

/* Somebody who has typed `n` but not Enter yet is no script. */
static bool read_unfinished_line(char answer[ANSWER])
{
    struct termios before;
    if (tcgetattr(STDIN_FILENO, &before))
        return false;

    struct termios by_key = before;
    by_key.c_lflag &= ~(tcflag_t)ICANON;
    (void)tcsetattr(STDIN_FILENO, TCSANOW, &by_key);
    bool typed = read_within(0, answer);
    (void)tcsetattr(STDIN_FILENO, TCSANOW, &before);
    return typed;
}

/* The end of the input is no answer: `ssh -t` and `script` pass that of a script on. */
static bool await_answer(unsigned seconds, char answer[ANSWER])
{
    double end = cli_seconds_now() + seconds;

    while (cli_seconds_now() < end) {
        if (read_within(200, answer))
            return true;
        cli_pause(50);
    }
    fputc('\n', stderr);
    return read_unfinished_line(answer);
}

int cli_confirm_or_go_on(void)
{
    char answer[ANSWER];

    fprintf(stderr, "Go on? Without an answer, the command does so in %d seconds. [y/N] ",
            GO_ON_AFTER_S);
    return await_answer(GO_ON_AFTER_S, answer) ? judge(answer) : CLI_OK;
}

int cli_confirm_or_give_up(void)
{
    char answer[ANSWER];

    fprintf(stderr, "Go on? [y/N] ");
    if (await_answer(GIVE_UP_AFTER_S, answer))
        return judge(answer);
    return cli_fail("nothing was done, since nobody has answered: add `--yes`");
}
