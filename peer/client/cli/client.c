/* Calls methods of a peer over its control socket. See client.h. */
#include "peer/client/cli/client.h"

#include <errno.h>
#include <poll.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/socket.h>
#include <sys/time.h>
#include <sys/un.h>
#include <unistd.h>

#include "peer/base/assert.h"
#include "peer/base/err.h"
#include "peer/base/fields.h"
#include "peer/base/file.h"
#include "peer/base/text.h"
#include "peer/client/cli/command.h"
#include "peer/client/setup/setup.h"

#define WAIT_EVERY_MS 100
#define WAIT_MOST_MS  10000      /* for a peer that is starting */
#define PARAMS_MAX    (56 << 10) /* bytes; a cloud image's keys and user data are the most */

void cli_client_init(struct cli_client *c, const char *path)
{
    memset(c, 0, sizeof *c);
    c->path = path;
    c->fd = c->stop_fd = -1;
}

/* Says why nobody answers, and what to do. */
static int nobody_answers(const struct cli_client *c, int error)
{
    const char *state = c->host ? c->host->state_dir : NULL;
    if (c->silent)
        return CLI_NO_PEER;
    if (error == EACCES)
        cli_error(CLI_NO_PEER, "%s: permission denied: use root, or a member of the peer's group",
                  c->path);
    else if (error != ENOENT && error != ECONNREFUSED)
        cli_error(CLI_NO_PEER, "%s: %s", c->path, strerror(error));
    else if (state && setup_is_no_member(state))
        cli_error(CLI_NO_PEER,
                  "this host is in no domain yet: use `violin init --domain NAME` on the "
                  "first host, and `violin join TOKEN` on every other");
    else if (c->host && setup_peer_runs(c->host->run_dir))
        cli_error(CLI_NO_PEER,
                  "the peer runs, but does not answer at %s: its log says why (journalctl -u "
                  "violin)",
                  c->path);
    else
        cli_error(CLI_NO_PEER,
                  "no peer answers at %s: start it (systemctl enable --now violin), or name "
                  "its socket with `-s`",
                  c->path);
    return CLI_NO_PEER;
}

static bool try_connection(struct cli_client *c, const struct sockaddr_un *a)
{
    struct timeval patience = {.tv_sec = c->patience_s};
    bool good;
    c->fd = socket(AF_UNIX, SOCK_STREAM | SOCK_CLOEXEC, 0);
    if (c->fd >= 0 && c->patience_s) /* connect() may wait, too: for room in the peer's queue */
        (void)(setsockopt(c->fd, SOL_SOCKET, SO_RCVTIMEO, &patience, sizeof patience) ||
               setsockopt(c->fd, SOL_SOCKET, SO_SNDTIMEO, &patience, sizeof patience));
    good = c->fd >= 0 && connect(c->fd, (const struct sockaddr *)a, sizeof *a) == 0;
    c->was_late = !good && errno == EAGAIN;
    c->denied = !good && errno == EACCES;
    return good;
}

static void notify(const struct cli_client *c, const char *method, const struct param *params)
{
    uint8_t b[512];
    struct vi_writer w;

    vi_writer_init(&w, b, sizeof b);
    vi_write_array(&w, 3);
    vi_write_uint(&w, 2);
    vi_write_str(&w, method);
    params_write(&w, params);
    if (!w.err)
        (void)send(c->fd, b, w.len, MSG_NOSIGNAL); /* the next call finds a failure */
}

/* Tells the audit trail whose login this is: the confined daemon can't look at other processes. */
static void name_caller(const struct cli_client *c)
{
    const char *login = getenv("SUDO_USER"), *ssh = getenv("SSH_CONNECTION");
    char address[128] = "";

    login = login ? login : getlogin();
    if (ssh)
        snprintf(address, sizeof address, "%.*s", (int)strcspn(ssh, " "), ssh);
    if (login || ssh)
        notify(c, "caller", PARAMS(P_TEXT("login", login), P_TEXT("address", address)));
}

/* A peer that has only just been started is waited for. 0, or an exit status with the reason
 * printed. */
static int open_connection(struct cli_client *c)
{
    struct sockaddr_un a = {.sun_family = AF_UNIX};
    bool too_long = c->path && strlen(c->path) >= sizeof a.sun_path;
    if (too_long)
        snprintf(c->error, sizeof c->error, "the path of the socket `%.500s` is too long", c->path);
    if (!c->path || too_long) {
        if (!c->silent)
            cli_print_error(c);
        return too_long ? CLI_USAGE : CLI_CONFIGURATION;
    }
    strcpy(a.sun_path, c->path);
    for (unsigned waited = 0; !try_connection(c, &a); waited += WAIT_EVERY_MS) {
        int error = errno;
        cli_disconnect(c);
        if (waited >= WAIT_MOST_MS || (error != ENOENT && error != ECONNREFUSED) || c->silent ||
            !c->host || setup_is_no_member(c->host->state_dir) ||
            !setup_peer_runs(c->host->run_dir))
            return nobody_answers(c, error);
        poll(NULL, 0, WAIT_EVERY_MS);
    }
    name_caller(c);
    notify(c, "follow", NULL); /* no call is to be led to another host unasked */
    return 0;
}

void cli_disconnect(struct cli_client *c)
{
    c->uses_other = false;
    if (c->has_answer)
        msgpack_unpacked_destroy(&c->answer);
    c->has_answer = false;
    free(c->in);
    c->in = NULL;
    c->in_len = c->in_cap = c->in_used = 0;
    file_close_once(&c->fd);
}

static int lost(struct cli_client *c, const char *what)
{
    snprintf(c->error, sizeof c->error, "the peer %s", what);
    if (!c->silent && !(c->is_cut_off && c->reconnects))
        cli_error(CLI_NO_PEER, "%s", c->error);
    return CLI_NO_PEER;
}

bool cli_is_overdue(const struct cli_client *c)
{
    return c->deadline > 0 && cli_seconds_now() >= c->deadline;
}

int cli_time_out(struct cli_client *c)
{
    c->code = VI_ETIMEDOUT;
    c->reason = VI_BY_CODE;
    snprintf(c->error, sizeof c->error, "the time of `--timeout` is over");
    if (c->operation[0])
        vi_text_add(c->error, sizeof c->error,
                    ", and the operation goes on: `violin operation wait %s` follows it",
                    c->operation);
    return c->quiet || c->silent ? CLI_FAILED : cli_print_error(c);
}

/* Returns 0, CLI_STOPPED, or as cli_time_out(). */
static int wait_readable(struct cli_client *c)
{
    struct pollfd p[2] = {{.fd = c->fd, .events = POLLIN}, {.fd = c->stop_fd, .events = POLLIN}};
    int n;
    if (c->stop_fd < 0 && c->deadline <= 0)
        return 0;

    do {
        if (cli_is_overdue(c))
            return cli_time_out(c);
        n = poll(p, 2, c->deadline > 0 ? WAIT_EVERY_MS : -1);
    } while (n == 0 || (n < 0 && errno == EINTR));
    return n > 0 && !p[1].revents ? 0 : CLI_STOPPED;
}

/* Reads until one whole message is there, and unpacks it into c->answer. */
static int next_message(struct cli_client *c)
{
    size_t used, off = 0;
    /* The last message is removed only now, because its strings are in these bytes. */
    if (c->in_used)
        memmove(c->in, c->in + c->in_used, c->in_len - c->in_used);
    c->in_len -= c->in_used;
    c->in_used = 0;
    for (;;) {
        int err = vi_wire_walk(c->in, c->in_len, 16, 2000000, &used);
        ssize_t n;
        if (!err)
            break;
        if (err != VI_EAGAIN || c->in_len >= CLI_ANSWER_MAX)
            return lost(c, "sent something that is not msgpack-RPC");
        if (c->in_cap - c->in_len < 65536) {
            size_t cap = c->in_cap ? c->in_cap * 2 : 131072;
            uint8_t *p = realloc(c->in, cap);
            if (!p)
                return lost(c, "sent more than there is memory for");
            c->in = p;
            c->in_cap = cap;
        }
        if ((err = wait_readable(c)))
            return err;
        size_t room = c->in_cap - c->in_len;
        n = read(c->fd, c->in + c->in_len,
                 c->read_most && c->read_most < room ? c->read_most : room);
        if (n < 0 && errno == EINTR)
            continue;
        c->was_late = n < 0 && errno == EAGAIN;
        c->is_cut_off = n <= 0 && !c->was_late;
        if (n <= 0)
            return lost(c, c->was_late ? "doesn't answer" : "closed the connection");
        c->in_len += (size_t)n;
    }
    if (c->has_answer)
        msgpack_unpacked_destroy(&c->answer);
    msgpack_unpacked_init(&c->answer);
    c->has_answer = true;
    /* vi_wire_walk() has checked that the message promises no more than its bytes hold. */
    if (msgpack_unpack_next(&c->answer, (const char *)c->in, used, &off) != MSGPACK_UNPACK_SUCCESS)
        return lost(c, "sent something that can't be unpacked");
    c->in_used = used;
    return 0;
}

int cli_print_error(const struct cli_client *c)
{
    return cli_fail_for(c->reason, c->code, c->error);
}

void cli_keep_error(struct cli_client *c, const msgpack_object *error)
{
    char reason[VI_REASON_TEXT] = "";

    c->code = (int)cli_get_number(error, "code", 0);
    if (!cli_get_text(error, "message", c->error, sizeof c->error))
        snprintf(c->error, sizeof c->error, "refused");

    (void)cli_get_text(error, "reason", reason, sizeof reason);
    c->reason = vi_reason_named(reason);
}

static int keep_error(struct cli_client *c, const msgpack_object *e)
{
    cli_keep_error(c, e);
    return c->quiet || c->silent ? CLI_FAILED : cli_print_error(c);
}

/* Returns its parameters, or NULL if the latest message is no notification of that method. */
static const msgpack_object *notification_of(const struct cli_client *c, const char *method)
{
    const msgpack_object *o = &c->answer.data;
    if (o->type != MSGPACK_OBJECT_ARRAY || o->via.array.size != 3)
        return NULL;

    return strcmp(cli_text_of(&o->via.array.ptr[1]), method) ? NULL : &o->via.array.ptr[2];
}

int cli_send(struct cli_client *c, const char *method, const struct cli_param *params)
{
    uint8_t head[128], bytes[PARAMS_MAX];
    struct vi_writer w, body;
    vi_writer_init(&body, bytes, sizeof bytes);
    params_write(&body, params);
    if (body.err)
        return cli_usage("the arguments are too long");

    c->is_cut_off = false;
    if (cli_is_overdue(c))
        return cli_time_out(c);
    if (c->fd < 0) {
        msgpack_object ignored;
        int err = open_connection(c);
        if (!err && c->login)
            err = cli_exchange(c, "owner.login", c->login, &ignored);
        if (err)
            return err;
    }
    if (c->followed && !strcmp(method, c->followed))
        notify(c, "follow", PARAM(c->follows, c->name)); /* the peer leads the call there */
    vi_writer_init(&w, head, sizeof head);
    vi_write_array(&w, 4);
    vi_write_uint(&w, 0);
    vi_write_uint(&w, ++c->next_id);
    vi_write_str(&w, method);

    /* cli_receive() finds a failure, and the reason that the peer may have sent before it. */
    if (file_send_all(c->fd, head, w.len))
        (void)file_send_all(c->fd, bytes, body.len);
    return 0;
}

int cli_receive(struct cli_client *c, msgpack_object *result)
{
    const uint32_t id = c->next_id;

    for (;;) {
        const msgpack_object *o = &c->answer.data;
        int err = next_message(c);
        if (err)
            return err;

        if (o->type == MSGPACK_OBJECT_ARRAY && o->via.array.size == 4) {
            const msgpack_object *v = o->via.array.ptr;
            bool ours =
                v[1].type == MSGPACK_OBJECT_POSITIVE_INTEGER &&
                (v[1].via.u64 == id || (v[1].via.u64 == 0 && v[2].type != MSGPACK_OBJECT_NIL));
            if (ours && v[2].type != MSGPACK_OBJECT_NIL)
                return keep_error(c, &v[2]);
            if (ours) {
                *result = v[3];
                if (cli_get(result, "changed"))
                    cli_note_change(c, cli_is_true(result, "changed"));
                return 0;
            }
        }
        if (notification_of(c, "followed"))
            cli_take_route(c, notification_of(c, "followed"));
    }
}

int cli_exchange(struct cli_client *c, const char *method, const struct cli_param *params,
                 msgpack_object *result)
{
    if (c->sent) {
        VI_ASSERT(!strcmp(method, c->sent));
        c->sent = NULL;
        return cli_receive(c, result);
    }

    int err = cli_send(c, method, params);
    if (err)
        return err;

    c->sent = c->ahead && strstr(c->ahead, method) ? method : NULL;
    return c->sent ? CLI_SENT : cli_receive(c, result);
}

int cli_try(struct cli_client *c, const char *method, const struct cli_param *params,
            msgpack_object *result)
{
    c->quiet = true;
    c->code = 0;
    int err = cli_call(c, method, params, result);
    c->quiet = false;
    return err;
}

int cli_call_make(struct cli_client *c, const char *method, const struct cli_param *params,
                  msgpack_object *result)
{
    int err = cli_try(c, method, params, result);
    if (err != CLI_FAILED)
        return err;
    return c->code == VI_EEXIST ? CLI_EXISTS : cli_print_error(c);
}

const msgpack_object *cli_peek(struct cli_client *c, const char *method,
                               const struct cli_param *params)
{
    char error[sizeof c->error];
    memcpy(error, c->error, sizeof error);
    bool impatient = c->impatient;
    enum vi_reason reason = c->reason;
    c->impatient = true;
    int err = cli_try(c, method, params, &c->peeked);
    c->impatient = impatient;
    c->reason = reason;
    memcpy(c->error, error, sizeof error);
    return err ? NULL : &c->peeked;
}

int cli_notification(struct cli_client *c, const char *method, msgpack_object *params)
{
    for (;;) {
        int err = next_message(c);
        if (err)
            return err;
        if (notification_of(c, method)) {
            *params = *notification_of(c, method);
            return 0;
        }
    }
}
