/* The question before a command deletes data. A script may have a terminal, too, so a question that
 * releases didn't ask has a time limit, after which the command does what it did in those.
 *
 * That terminal may also hold the script's next lines, as with `ssh -tt host <script`. It tells how
 * many bytes wait, but not which. So input is only read if it is as short as an answer. */
#include <poll.h>
#include <string.h>
#include <strings.h>
#include <sys/ioctl.h>
#include <termios.h>
#include <unistd.h>

#include "peer/client/cli/command.h"

#define GO_ON_AFTER_S   10
#define GIVE_UP_AFTER_S 30
#define ANSWER          256
#define LONGEST_ANSWER  ((int)sizeof "yes\n" - 1)
#define REACTION_S      1.0 /* nobody reads a question faster */

enum reply { REPLY_YES, REPLY_NO, REPLY_NONE, REPLY_OF_SCRIPT };

bool cli_may_ask(const struct args *a)
{
    pid_t foreground = tcgetpgrp(STDIN_FILENO);
    bool in_background = foreground > 0 && foreground != getpgrp(); /* reading would stop it */

    return !a->yes && !a->json && isatty(STDIN_FILENO) && !in_background;
}

static enum reply reply_in(const char *line)
{
    if (!strcasecmp(line, "y\n") || !strcasecmp(line, "yes\n"))
        return REPLY_YES;
    return !strcasecmp(line, "n\n") || !strcasecmp(line, "no\n") ? REPLY_NO : REPLY_NONE;
}

static int judge(enum reply reply)
{
    return reply == REPLY_YES ? CLI_OK : cli_fail("nothing was done");
}

int cli_confirm(void)
{
    char answer[ANSWER];

    fprintf(stderr, " [y/N] ");
    return judge(reply_in(fgets(answer, sizeof answer, stdin) ? answer : ""));
}

/* ---- with a time limit ---- */

static bool input_comes(int ms)
{
    struct pollfd input = {.fd = STDIN_FILENO, .events = POLLIN};
    return poll(&input, 1, ms) == 1;
}

/* The end of the input has none. */
static int bytes_waiting(void)
{
    int n = 0;
    return ioctl(STDIN_FILENO, FIONREAD, &n) ? 0 : n;
}

/* ahead: it was there before the question. Then a line like `ls` is put back, which root may do. */
static enum reply read_reply(bool ahead)
{
    char line[LONGEST_ANSWER + 1] = "";
    ssize_t n = read(STDIN_FILENO, line, LONGEST_ANSWER);

    if (reply_in(line) != REPLY_NONE)
        return reply_in(line);
    for (ssize_t i = 0; ahead && i < n; i++)
        (void)ioctl(STDIN_FILENO, TIOCSTI, &line[i]);
    return ahead ? REPLY_OF_SCRIPT : REPLY_NO;
}

static enum reply take_input(bool ahead, bool at_once)
{
    int n = bytes_waiting();
    bool is_end = n == 0, is_long = n > LONGEST_ANSWER;

    if ((is_end || is_long) && (ahead || at_once))
        return REPLY_OF_SCRIPT;
    return is_long ? REPLY_NO : read_reply(ahead);
}

/* Somebody who has typed `n` but not Enter yet is no script. */
static enum reply take_unfinished_line(void)
{
    struct termios before;
    if (tcgetattr(STDIN_FILENO, &before))
        return REPLY_NONE;

    struct termios by_key = before;
    by_key.c_lflag &= ~(tcflag_t)ICANON;
    (void)tcsetattr(STDIN_FILENO, TCSANOW, &by_key);
    enum reply reply = input_comes(0) ? take_input(false, false) : REPLY_NONE;
    (void)tcsetattr(STDIN_FILENO, TCSANOW, &before);
    return reply;
}

static enum reply ask(const char *question, unsigned seconds)
{
    bool ahead = input_comes(0);

    fprintf(stderr, "%s [y/N] ", question);
    double asked = cli_seconds_now();
    while (cli_seconds_now() < asked + seconds)
        if (input_comes(200))
            return take_input(ahead, cli_seconds_now() < asked + REACTION_S);

    fputc('\n', stderr);
    return take_unfinished_line();
}

int cli_confirm_or_go_on(void)
{
    char question[80];

    snprintf(question, sizeof question,
             "Go on? Without an answer, the command does so in %d seconds.", GO_ON_AFTER_S);
    enum reply reply = ask(question, GO_ON_AFTER_S);
    if (reply == REPLY_OF_SCRIPT) {
        fprintf(stderr, "\nOther input is waiting, so no answer is read. Ctrl-C cancels.\n");
        sleep(GO_ON_AFTER_S);
    }
    return reply == REPLY_NO ? judge(reply) : CLI_OK;
}

int cli_confirm_or_give_up(void)
{
    enum reply reply = ask("Go on?", GIVE_UP_AFTER_S);

    if (reply == REPLY_YES || reply == REPLY_NO)
        return judge(reply);
    return cli_fail("nothing was done, since nobody has answered: add `--yes`");
}
