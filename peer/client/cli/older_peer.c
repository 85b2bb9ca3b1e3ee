/* Does in the command what an earlier peer doesn't: it finds a guest's host, and for release 0.3
 * repeats calls and runs operations (see operation.h). Without this, a host that shuts down between
 * an upgrade and its peer's restart could not be cleared of its guests. */
#include <stdlib.h>
#include <string.h>

#include "peer/base/err.h"
#include "peer/client/cli/command.h"
#include "peer/common/operation/operation.h"

#define AGAIN_MS    250
#define AGAIN_FOR_S 20

int cli_own_retry(struct cli_client *c, const char *method, const struct cli_param *params,
                  msgpack_object *result)
{
    double until = cli_seconds_now() + AGAIN_FOR_S;
    int err;

    do {
        cli_pause(AGAIN_MS);
        c->code = 0;
        err = cli_call_plain(c, method, params, result);
    } while (c->code == VI_EAGAIN && cli_seconds_now() < until);
    return err;
}

bool cli_own_search(struct cli_client *c)
{
    int code = c->code;
    bool quiet = c->quiet;

    if (code != VI_ENOTFOUND && code != VI_ESTATE)
        return false;

    const msgpack_object *found =
        cli_get(cli_peek(c, "locate", CLI_PARAM(c->follows, c->name)), "found");
    c->code = code;
    c->quiet = quiet;
    if (cli_length(found) == 1)
        cli_take_route(c, found->via.array.ptr);
    c->uses_other = false; /* nothing has told that peer yet */
    return c->found;
}

struct cli_own {
    struct operation op;
    msgpack_unpacked shown;
    uint8_t bytes[CLI_ANSWER_MAX]; /* that `shown` points into */
};

void cli_own_free(struct cli_client *c)
{
    if (!c->own)
        return;

    operation_free(&c->own->op);
    msgpack_unpacked_destroy(&c->own->shown);
    free(c->own);
    c->own = NULL;
}

static void pass_result(struct operation *o, msgpack_object result)
{
    msgpack_sbuffer b;
    msgpack_packer p;

    msgpack_sbuffer_init(&b);
    msgpack_packer_init(&p, &b, msgpack_sbuffer_write);
    msgpack_pack_object(&p, result);
    operation_answered(o, vi_clock_boottime(), 0, b.data, b.size);
    msgpack_sbuffer_destroy(&b);
}

/* Returns 0, or an exit status if the peer is lost. */
static int step(struct cli_client *c, struct operation *o, msgpack_object *r)
{
    struct cli_client other, *at = o->next.host[0] ? &other : c;
    bool quiet = c->quiet;
    size_t len;
    const uint8_t *params = operation_params(o, &o->next, &len);

    cli_client_init(&other, c->path);
    snprintf(other.other, sizeof other.other, "%.79s", o->next.host);
    cli_pause((unsigned)(o->rest / VI_MSEC));
    int err = cli_try(at, o->next.method, CLI_PARAMS(P_ENCODED(params, len)), r);
    c->quiet = quiet;

    if (cli_is_overdue(c)) {
        cli_disconnect(&other);
        return cli_fail_with(VI_ETIMEDOUT, "the time of `--timeout` is over");
    }

    if (!err)
        pass_result(o, *r);
    else if (err == CLI_FAILED)
        operation_answered(o, vi_clock_boottime(), at->code, at->error, strlen(at->error));
    cli_disconnect(&other);
    return err == CLI_FAILED ? 0 : err;
}

int cli_own_start(struct cli_client *c, const char *method, const struct cli_param *params,
                  msgpack_object *result)
{
    struct vi_writer w;
    int err = 0;

    cli_own_free(c);
    if (!(c->own = calloc(1, sizeof *c->own)))
        return cli_error(CLI_NO_PEER, "out of memory");

    struct operation *o = &c->own->op;
    vi_writer_init(&w, c->own->bytes, sizeof c->own->bytes);
    cli_write_params(&w, params);
    operation_begin(o, vi_clock_boottime(), operation_kind_of(method), "", w.data, w.len);
    o->with_disks = c->with_disks;
    while (!err && !o->accepted.bytes && !o->over)
        err = step(c, o, result);

    if (err || o->accepted.bytes)
        return err;
    return c->quiet ? CLI_FAILED : cli_print_error(c);
}

int cli_own_wait(struct cli_client *c, msgpack_object *operation)
{
    struct cli_own *own = c->own;
    struct vi_writer w;
    int err = own->op.over ? 0 : step(c, &own->op, operation);
    if (err)
        return err;

    vi_writer_init(&w, own->bytes, sizeof own->bytes);
    vi_open_map(&w);
    operation_write(&own->op, &w, true);
    vi_close(&w);
    if (msgpack_unpack_next(&own->shown, (char *)w.data, w.len, NULL) != MSGPACK_UNPACK_SUCCESS)
        return cli_error(CLI_NO_PEER, "out of memory");
    *operation = own->shown.data;
    return 0;
}
