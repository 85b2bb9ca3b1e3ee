/* Lets a command that waits outlast a restart of its peer: it connects again, and repeats the call
 * that was cut off, if that can't do anything twice. */
#include <string.h>
#include <unistd.h>

#include "peer/base/err.h"
#include "peer/client/cli/command.h"
#include "peer/common/operation/operation.h"

#define AGAIN_MS      200
#define SETTLE_S      10 /* until a peer that has started has heard the other hosts */
#define RESTARTS_MOST 5  /* during one call, which may be what crashes the peer */

static bool has_param(const struct cli_param *p, const char *key)
{
    for (; p && p->key; p++)
        if (p->given && !strcmp(p->key, key))
            return p->type != PARAM_NUMBER || p->number;
    return false;
}

static bool can_be_repeated(const struct cli_client *c, const char *method,
                            const struct param *params)
{
    const struct rpc_entry *e = c->methods ? rpc_find(c->methods, method) : NULL;

    if (!strcmp(method, "operation.start")) /* the peer knows it again by its id */
        return has_param(params, "id");
    return !strcmp(method, "operation.cancel") || has_param(params, "check") ||
           (e && !(e->access & RPC_CHANGES));
}

/* A guest would not be found on a host that the peer hasn't heard yet. */
static void await_other_hosts(struct cli_client *c)
{
    double until = cli_seconds_now() + SETTLE_S;
    msgpack_object r;

    while (!cli_exchange(c, "locate", CLI_PARAM("guest", "-"), &r) &&
           cli_length(cli_get(&r, "missing")) && cli_seconds_now() < until)
        cli_pause(AGAIN_MS);
}

/* Makes a connection like the lost one. Even a refusal shows that the peer is back. */
static bool try_to_connect(struct cli_client *c, bool needs_hosts, bool used_other)
{
    msgpack_object r;

    cli_disconnect(c);
    c->ahead = NULL;
    if (cli_exchange(c, c->login ? "operation.wait" : "operation.id", NULL, &r) == CLI_NO_PEER)
        return false;
    if (!needs_hosts)
        return true;

    await_other_hosts(c);
    c->uses_other = used_other && !cli_exchange(c, "host.use", CLI_PARAM("host", c->other), &r);
    return c->uses_other == used_other;
}

static bool reconnect(struct cli_client *c, const char *method)
{
    double until = cli_seconds_now() + (double)OPERATION_OUTAGE_MAX / VI_SEC;
    bool needs_hosts = !c->login && strcmp(method, "operation.wait") != 0;
    bool used_other = c->uses_other, silent = c->silent, is_back;

    fprintf(stderr, "%sviolin: this host's peer has stopped; waiting for it to start again\n",
            isatty(STDERR_FILENO) ? "\r\033[K" : "");
    c->silent = true;
    do {
        cli_pause(AGAIN_MS);
        is_back = try_to_connect(c, needs_hosts, used_other);
    } while (!is_back && cli_seconds_now() < until && !cli_is_overdue(c));

    c->silent = silent;
    c->code = 0;
    c->reconnections++;
    return is_back;
}

static int give_up(struct cli_client *c)
{
    c->reconnects = false;
    if (cli_is_overdue(c))
        return cli_time_out(c);
    if (!c->operation[0])
        return cli_error(CLI_NO_PEER, "the peer closed the connection");
    return cli_error(CLI_NO_PEER,
                     "the peer closed the connection: when it runs again, `violin "
                     "operation wait %s` says how the operation has ended",
                     c->operation);
}

int cli_call_plain(struct cli_client *c, const char *method, const struct cli_param *params,
                   msgpack_object *result)
{
    for (unsigned restarts = 0;; restarts++) {
        int err = cli_exchange(c, method, params, result);
        if (!c->is_cut_off || !c->reconnects || c->silent)
            return err;

        if (restarts == RESTARTS_MOST || !can_be_repeated(c, method, params) ||
            !reconnect(c, method))
            return give_up(c);
    }
}
