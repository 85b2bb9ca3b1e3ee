/* Operations whose work a command does, because it holds the archive: backups and restores.
 *
 * The command gives up a connection for this. A byte on it cancels the command, wherever that is
 * blocked, and its end shows that the command has gone. */
#include "peer/daemon/operations/internal.h"

#include <poll.h>
#include <stdio.h>
#include <string.h>
#include <sys/socket.h>

#include "peer/base/err.h"

void operations_do_attach(struct daemon *d, struct rpc_call *call)
{
    const char *method = rpc_text(call, "method");
    char subject[OPERATION_NAME];
    struct running *r;
    if (!rpc_copy_text(call, "subject", subject, sizeof subject))
        return;

    const struct operation_kind *kind = operation_attached_kind(method);
    if (!kind) {
        rpc_error(call, VI_EINVAL, "`%s` is neither `guest.backup` nor `guest.restore`", method);
        return;
    }
    if (!(r = operations_add(d, OPERATIONS_MAX))) {
        rpc_error(call, VI_EAGAIN, "this host has too many operations under way: try again later");
        return;
    }

    r->op = (struct operation){
        .kind = kind, .began = daemon_now(), .part = -1, .cancel.method = "operation.cancel"};
    memcpy(r->op.subject, subject, sizeof subject);
    put_text(rpc_begin_map(call), "operation", r->id);
    r->attached = true;
    r->command = rpc_end_and_take(call);
}

static void end(struct running *r, int err, const char *why)
{
    snprintf(r->op.why, sizeof r->op.why, "%s",
             r->op.cancelled ? "an operator has cancelled it" : why);
    r->op.err = err;
    r->op.over = true;
    r->op.milestones++;
    r->op.cancel.method = NULL;
    r->op.answered = daemon_now();
}

void operations_do_report(struct daemon *d, struct rpc_call *call)
{
    const char *id = rpc_text(call, "id");
    uint64_t pct = rpc_number(call, "done_pct");
    bool final = rpc_flag(call, "final");
    bool over = rpc_flag(call, "over");
    uint64_t code = rpc_number(call, "code");
    char host[OPERATION_NAME], why[OPERATION_TEXT];
    if (!rpc_copy_text(call, "host", host, sizeof host) ||
        !rpc_copy_text(call, "message", why, sizeof why))
        return;

    struct running *r = operations_find(d, id);
    bool outlived_restart = r && r->resumed && over; /* only the command knows how that has ended */
    if (!r || !r->attached || (r->op.over && !outlived_restart)) {
        rpc_error(call, VI_ENOTFOUND, "no command carries out an operation `%s`", id);
        return;
    }
    if (r->op.cancelled) {
        rpc_error(call, VI_ECANCELED, "an operator has cancelled it");
        return;
    }

    if (host[0])
        memcpy(r->op.host, host, sizeof host);
    r->op.part = (double)pct / 100;
    r->op.version++;
    if (final)
        r->op.cancel.method = NULL;
    if (over)
        end(r, -(int)code, why);
    operations_store(r);
    rpc_answer_nothing(call);
}

void operations_cancel_command(struct running *r)
{
    r->op.cancelled = true;
    (void)send(r->command, "", 1, MSG_DONTWAIT | MSG_NOSIGNAL);
}

void operations_watch_command(struct running *r)
{
    struct pollfd p = {.fd = r->command};

    if (!r->op.over && (r->command < 0 || poll(&p, 1, 0) > 0))
        end(r, VI_ECANCELED,
            r->op.cancel.method ? "its command has ended"
                                : "its command has ended in the last step, which may have worked");
}
