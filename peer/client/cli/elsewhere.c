/* Leads a command's calls to another member: the one of `--host`, or the one that has the guest or
 * disk which this host lacks. The peer finds that one (peer/daemon/remote/follow.c). */
#include <string.h>

#include "peer/base/err.h"
#include "peer/base/phrases.h"
#include "peer/client/cli/command.h"

#define MISSING_NAMED 5

static int use_other(struct cli_client *c)
{
    msgpack_object r;
    int err;
    if (!c->other[0] || c->uses_other)
        return 0;

    err = cli_call_plain(c, "host.use", CLI_PARAM("host", c->other), &r);
    c->uses_other = !err;
    return err;
}

void cli_print_lacking(const msgpack_object *roster, const char *consequence)
{
    const msgpack_object *missing = cli_get(roster, "missing");
    uint32_t n = cli_length(missing), named = n < MISSING_NAMED ? n : MISSING_NAMED;
    double more = n - named + cli_get_number(roster, "unasked", 0);

    fflush(stdout);
    for (uint32_t i = 0; i < named; i++) {
        const msgpack_object *m = &missing->via.array.ptr[i];
        fprintf(stderr, "violin: %s %s: %s\n", cli_text(m, "host"), cli_text(m, "why"),
                consequence);
    }
    if (more > 0)
        fprintf(stderr, "violin: the same holds for %.0f more host(s)\n", more);
}

void cli_take_route(struct cli_client *c, const msgpack_object *route)
{
    bool is_news = !cli_text_is(route, "host_id", c->other);

    c->found =
        !cli_is_true(route, "here") && cli_get_text(route, "host_id", c->other, sizeof c->other);
    c->uses_other = c->found;
    if (!c->found)
        c->other[0] = '\0';
    else if (is_news && !c->finds_quietly)
        fprintf(stderr, "%s is on %s\n", c->name, cli_text(route, "host"));
}

bool cli_guest_has_left(const struct cli_client *c)
{
    bool may_follow = c->found || !c->other[0];

    return may_follow && c->code == VI_ENOTFOUND && c->reason == VI_GUEST_NOT_HERE;
}

void cli_find_again(struct cli_client *c, const char *what)
{
    if (c->found) {
        cli_disconnect(c);
        c->other[0] = '\0';
        c->found = false;
    }
    c->finds = what;
}

static int have_peer_retry(struct cli_client *c, const char *method, const struct cli_param *params,
                           msgpack_object *result)
{
    c->code = 0;
    c->ahead = NULL; /* or each answer would be taken for the first */
    int err = cli_call_plain(c, "retry", NULL, result);
    return err ? err : cli_call_plain(c, method, params, result);
}

/* An error in an answer isn't printed. */
static int call_patiently(struct cli_client *c, const char *method, const struct cli_param *params,
                          msgpack_object *result)
{
    bool quiet = c->quiet, waits = !c->silent && !c->impatient && !c->patience_s;

    c->quiet = true;
    int err = use_other(c);
    if (!err)
        err = cli_call_plain(c, method, params, result);

    /* A new connection knows nothing of `retry`. */
    while (err == CLI_FAILED && c->code == VI_EAGAIN && waits) {
        const unsigned before = c->reconnections;

        err = have_peer_retry(c, method, params, result);
        waits = c->reconnections != before;
    }
    c->quiet = quiet;
    return err;
}

/* An earlier question of the command has found the guest, which may have migrated since. */
static bool follows_again(const struct cli_client *c, const char *method)
{
    return c->follows && !strcmp(c->follows, "guest") && !strcmp(method, "operation.start");
}

/* A change of a protected guest is complete only when a failover can't undo it. */
static void keep_unconfirmed(const msgpack_object *result)
{
    for (const msgpack_object *w = NULL; cli_each(cli_get(result, "warnings"), &w);)
        if (strstr(cli_text_of(w), PHRASE_UNCONFIRMED))
            cli_keep_shortfall(cli_text_of(w));
    if (cli_get(result, "why") && strstr(cli_text(result, "why"), PHRASE_PLUG_UNCONFIRMED))
        cli_keep_shortfall(cli_text(result, "why"));
}

int cli_call(struct cli_client *c, const char *method, const struct cli_param *params,
             msgpack_object *result)
{
    bool finds = c->finds && !c->other[0];

    if (finds) {
        c->follows = c->finds;
        c->finds = NULL;
    }

    c->followed = finds || follows_again(c, method) ? method : NULL;
    int err = call_patiently(c, method, params, result);
    c->followed = NULL;
    if (!err)
        keep_unconfirmed(result);
    return err == CLI_FAILED && !c->quiet && !c->silent ? cli_print_error(c) : err;
}
