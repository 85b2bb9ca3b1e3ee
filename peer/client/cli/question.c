/* The question before a command destroys data, or may let a guest run twice. Only a yes is a yes.
 *
 * A script may have a terminal, too, so the question has a time limit. That terminal may also hold
 * the script's next lines, as with `ssh -tt host <script`. It tells how many bytes wait, but not
 * which. So input is only read if it is as short as an answer. */
#include <ctype.h>
#include <poll.h>
#include <string.h>
#include <strings.h>
#include <sys/ioctl.h>
#include <unistd.h>

#include "peer/base/text.h"
#include "peer/client/cli/command.h"

#define GIVE_UP_AFTER_MS 30000
#define LONGEST_ANSWER   ((int)sizeof "yes\n" - 1)

enum reply { REPLY_YES, REPLY_NO, REPLY_NONE };

static bool can_ask(const struct args *a)
{
    pid_t foreground = tcgetpgrp(STDIN_FILENO);
    bool in_background = foreground > 0 && foreground != getpgrp(); /* reading would stop it */

    return !a->json && isatty(STDIN_FILENO) && !in_background;
}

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

    if (!strcasecmp(line, "y\n") || !strcasecmp(line, "yes\n"))
        return REPLY_YES;
    if (!ahead || !strcasecmp(line, "n\n") || !strcasecmp(line, "no\n"))
        return REPLY_NO;

    for (ssize_t i = 0; i < n; i++)
        (void)ioctl(STDIN_FILENO, TIOCSTI, &line[i]);
    return REPLY_NONE;
}

static enum reply ask(const char *question)
{
    bool ahead = input_comes(0);

    fprintf(stderr, "%s [y/N] ", question);
    if (!input_comes(GIVE_UP_AFTER_MS))
        return REPLY_NONE;

    int n = bytes_waiting();
    bool is_for_shell = n > LONGEST_ANSWER || (n == 0 && ahead);
    return is_for_shell ? REPLY_NONE : read_reply(ahead);
}

bool cli_wants(const struct args *a, const char *question)
{
    return can_ask(a) && ask(question) == REPLY_YES;
}

int cli_confirm(const struct args *a, const char *fmt, ...)
{
    char loss[CLI_LOSS_MAX + CLI_TEXT_MAX];
    if (a->yes)
        return CLI_OK;

    VI_FORMAT_ARGUMENTS(loss, sizeof loss, fmt);
    if (!can_ask(a))
        return cli_fail("%s: add `--yes`", loss);

    fprintf(stderr, "%c%s.\n", toupper((unsigned char)loss[0]), loss + 1);
    switch (ask("Go on?")) {
    case REPLY_YES: return CLI_OK;
    case REPLY_NO: return cli_fail("nothing was done");
    default:
        fputc('\n', stderr);
        return cli_fail("nothing was done, since nobody has answered: add `--yes`");
    }
}

int cli_confirm_stakes(struct cli_client *c, const struct args *a, cli_stakes *look_up, void *arg)
{
    char agreed[CLI_LOSS_MAX] = "";

    for (;;) {
        char loss[CLI_LOSS_MAX] = "";
        int err = look_up(c, a, arg, loss);
        if (err || a->yes || !loss[0] || !strcmp(loss, agreed))
            return err;

        if (agreed[0])
            fprintf(stderr, "Nothing is deleted yet, since that has changed meanwhile.\n");
        if ((err = cli_confirm(a, "%s", loss)))
            return err;
        strcpy(agreed, loss);
    }
}
