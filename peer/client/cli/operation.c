/* See operation.h. */
#include "peer/client/cli/operation.h"

#include <signal.h>
#include <string.h>
#include <unistd.h>

#include "peer/base/err.h"
#include "peer/base/file.h"
#include "peer/base/phrases.h"
#include "peer/client/cli/command.h"
#include "peer/common/operation/operation.h"

#define LOCATE_EVERY_MS 500
#define SETTLE_MOST_S   180

/* For the signal's handler. */
static char how_to_wait[100], how_to_cancel[100];
static volatile sig_atomic_t cancellable;

static void on_interrupt(int number)
{
    (void)file_write_all(STDERR_FILENO, how_to_wait, strlen(how_to_wait));
    if (cancellable)
        (void)file_write_all(STDERR_FILENO, how_to_cancel, strlen(how_to_cancel));
    signal(number, SIG_DFL);
    raise(number);
}

/* False: the command ignores Ctrl-C, or handles it itself. */
static bool explain_interrupts(const char *id)
{
    struct sigaction before;
    if (sigaction(SIGINT, NULL, &before) || before.sa_handler != SIG_DFL)
        return false;

    snprintf(how_to_wait, sizeof how_to_wait,
             "\nIt goes on. To follow it: violin operation wait %.16s\n", id);
    snprintf(how_to_cancel, sizeof how_to_cancel, "To cancel it: violin operation cancel %.16s\n",
             id);
    signal(SIGINT, on_interrupt);
    return true;
}

static int call_quietly(struct cli_client *c, const char *method, const struct cli_param *params,
                        msgpack_object *r)
{
    bool quiet = c->quiet;

    c->quiet = true;
    c->code = 0;
    int err = cli_call_plain(c, method, params, r);
    c->quiet = quiet;
    return err;
}

static int get_id(struct cli_client *c)
{
    msgpack_object r;

    c->operation[0] = '\0';
    int err = call_quietly(c, "operation.id", NULL, &r);
    if (!err)
        cli_get_text(&r, "operation", c->operation, sizeof c->operation);
    return err;
}

/* With an id that is known beforehand, the call can be repeated after a restart of the peer. */
int cli_begin(struct cli_client *c, const char *method, const struct cli_param *params,
              msgpack_object *result)
{
    bool has_id = c->sent && !strcmp(c->sent, "operation.start");
    int err = has_id ? 0 : get_id(c);
    if (err)
        return c->quiet ? err : cli_ended(c, err);

    err = cli_call(c, "operation.start",
                   CLI_PARAMS(P_TEXT("method", method), P_MAP("params", params),
                              P_FLAG("disks", c->with_disks), P_TEXT("id", c->operation)),
                   result);
    if (err != CLI_SENT)
        c->operation[0] = '\0';
    if (!err)
        cli_get_text(result, "operation", c->operation, sizeof c->operation);
    return err;
}

int cli_begin_make(struct cli_client *c, const char *method, const struct cli_param *params,
                   msgpack_object *result)
{
    c->quiet = true;
    int err = cli_begin(c, method, params, result);
    c->quiet = false;
    return err == CLI_FAILED && c->code == VI_EEXIST ? CLI_EXISTS : cli_ended(c, err);
}

bool cli_is_over(const msgpack_object *operation)
{
    return !cli_text_is(operation, "state", "running");
}

static void say_note(const msgpack_object *operation, char said[CLI_TEXT_MAX])
{
    if (cli_get(operation, "note") && !cli_text_is(operation, "note", said)) {
        cli_get_text(operation, "note", said, CLI_TEXT_MAX);
        fprintf(stderr, "%sviolin: %s\n", isatty(STDERR_FILENO) ? "\r\033[K" : "", said);
    }
}

/* The operation may be that of another host, which restarts. */
static int await_news(struct cli_client *c, uint64_t seen, msgpack_object *r)
{
    const struct cli_param *p = CLI_PARAMS(P_TEXT("id", c->operation), P_NUMBER("after", seen));
    int err = call_quietly(c, "operation.wait", p, r);
    double until = cli_seconds_now() + (double)OPERATION_OUTAGE_MAX / VI_SEC;

    while (c->code == VI_ETIMEDOUT && cli_seconds_now() < until && !cli_is_overdue(c))
        err = call_quietly(c, "operation.wait", p, r);
    return err;
}

int cli_await(struct cli_client *c, cli_progress *show, void *arg, msgpack_object *last)
{
    bool explains = !c->silent && explain_interrupts(c->operation);
    msgpack_object r = {.type = MSGPACK_OBJECT_NIL};
    char said[CLI_TEXT_MAX] = "";
    int err;

    *last = r;
    do {
        uint64_t seen = (uint64_t)cli_get_number(&r, "version", 0);
        err = await_news(c, seen, &r);
        if (err)
            break;
        cancellable = cli_is_true(&r, "cancellable");
        say_note(&r, said);
        if (show)
            show(arg, cli_get(&r, "progress"), &r);
    } while (!cli_is_over(&r));

    if (explains)
        signal(SIGINT, SIG_DFL);
    if (err)
        return err;

    if (cli_get(&r, "note") && strstr(cli_text(&r, "note"), PHRASE_STOP_UNCONFIRMED))
        cli_keep_shortfall(cli_text(&r, "note"));
    if (cli_get(&r, "progress"))
        *last = *cli_get(&r, "progress");
    c->code = 0;
    if (!cli_get(&r, "error"))
        return CLI_OK;

    cli_keep_error(c, cli_get(&r, "error"));
    return CLI_FAILED;
}

static bool migrates_or_starts(const msgpack_object *located)
{
    for (const msgpack_object *g = NULL; cli_each(cli_get(located, "found"), &g);)
        if (cli_text_is(g, "state", "migrating") || cli_text_is(g, "state", "arriving") ||
            cli_text_is(g, "state", "starting"))
            return true;
    return false;
}

bool cli_await_guest(const struct cli_client *c, const char *guest)
{
    double until = cli_seconds_now() + SETTLE_MOST_S;
    struct cli_client here;
    msgpack_object r;
    bool waits;
    int err;

    cli_client_init(&here, c->path);
    here.login = c->login;
    here.silent = true;
    do {
        cli_pause(LOCATE_EVERY_MS); /* a host may refuse a command before its list shows why */
        err = cli_try(&here, "locate", CLI_PARAM("guest", guest), &r);
        waits = err ? here.code == VI_EAGAIN || here.code == VI_EFULL : migrates_or_starts(&r);
    } while (waits && cli_seconds_now() < until);

    cli_disconnect(&here);
    return !err;
}

int cli_ended(const struct cli_client *c, int status)
{
    fflush(stdout);
    return status == CLI_FAILED ? cli_print_error(c) : status;
}
