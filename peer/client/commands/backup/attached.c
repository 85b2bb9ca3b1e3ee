/* Shows the command as an operation of this host's peer (peer/daemon/operations/commands.c). The
 * work goes on without that if the peer restarts. */
#include <errno.h>
#include <fcntl.h>
#include <poll.h>
#include <signal.h>
#include <string.h>
#include <sys/socket.h>
#include <unistd.h>

#include "peer/base/err.h"
#include "peer/base/file.h"
#include "peer/base/text.h"
#include "peer/client/commands/backup/internal.h"

#define PATIENCE_S  10
#define CLOSING_MS  200
#define MESSAGE_MAX 790
#define CANCELLED   "an operator has cancelled it"

/* One for the process, as its signal is. */
static struct {
    struct cli_client line, reports;
    char last_words[200];
    const char *host;
    int pct;
} the;

static void end_cancelled(void)
{
    output_abandon();
    (void)file_write_all(STDERR_FILENO, the.last_words, strlen(the.last_words));
    _exit(CLI_FAILED);
}

static void on_input(int number)
{
    int saved = errno;
    char byte;

    (void)number;
    if (recv(the.line.fd, &byte, 1, MSG_DONTWAIT) == 1)
        end_cancelled();
    errno = saved;
}

static void prepare(struct cli_client *own, const struct cli_client *c)
{
    cli_client_init(own, c->path);
    own->silent = true;
    own->patience_s = PATIENCE_S;
}

void attached_begin(const struct cli_client *c, const struct args *a, const char *method,
                    const char *subject, const char *host)
{
    const struct sigaction action = {.sa_handler = on_input, .sa_flags = SA_RESTART};
    msgpack_object r;

    prepare(&the.line, c);
    prepare(&the.reports, c);
    if (cli_call_plain(&the.line, "operation.attach",
                       CLI_PARAMS(P_TEXT("method", method), P_TEXT("subject", subject)), &r))
        return;

    (void)cli_get_text(&r, "operation", the.line.operation, sizeof the.line.operation);
    the.host = host;
    the.pct = -1;
    snprintf(the.last_words, sizeof the.last_words, "%sviolin: " CANCELLED "\n",
             isatty(STDERR_FILENO) ? "\r\033[K" : "");
    if (a->json)
        vi_text_add(the.last_words, sizeof the.last_words,
                    "{\"error\":{\"code\":%d,\"name\":\"cancelled\",\"message\":\"" CANCELLED
                    "\"}}\n",
                    VI_ECANCELED);

    (void)sigaction(SIGIO, &action, NULL);
    (void)fcntl(the.line.fd, F_SETOWN, getpid());
    (void)fcntl(the.line.fd, F_SETFL, O_ASYNC);
    on_input(SIGIO);
}

/* The peer may close a connection that is idle, so each report has its own. */
static void report(bool final, bool over, int code, const char *message)
{
    msgpack_object r;
    if (!the.line.operation[0])
        return;

    int err =
        cli_call_plain(&the.reports, "operation.report",
                       CLI_PARAMS(P_TEXT("id", the.line.operation), P_TEXT("host", the.host),
                                  P_NUMBER_IF(the.pct > 0, "done_pct", (uint64_t)the.pct),
                                  P_FLAG("final", final), P_FLAG("over", over),
                                  P_NUMBER("code", (uint64_t)-code), P_TEXT("message", message)),
                       &r);
    if (err == CLI_FAILED && the.reports.code == VI_ECANCELED)
        end_cancelled();
    cli_disconnect(&the.reports);
}

void attached_progress(const struct disk_set *disks, unsigned disk, uint64_t at)
{
    uint64_t done = at / DISK_SECTOR, all = 1;

    for (unsigned i = 0; i < disks->n; i++) {
        all += disks->disk[i].sectors;
        done += i < disk ? disks->disk[i].sectors : 0;
    }
    if ((int)(100 * done / all) <= the.pct)
        return;
    the.pct = (int)(100 * done / all);
    report(false, false, 0, NULL);
}

void attached_commit(void)
{
    report(true, false, 0, NULL);
}

/* The peer closes this connection last, so the failure may show a moment earlier. */
static bool peer_has_stopped(int status)
{
    struct pollfd p = {.fd = the.line.fd};
    int n;

    do
        n = poll(&p, 1, status == CLI_NO_PEER ? PATIENCE_S * 1000 : CLOSING_MS);
    while (n < 0 && errno == EINTR);
    return n > 0;
}

int attached_end(int status)
{
    char message[MESSAGE_MAX];

    if (status && the.line.operation[0] && peer_has_stopped(status)) {
        int first = cli_latest_error(message, sizeof message);

        (void)cli_fail_with(
            first ? first : VI_EIO,
            "Violin was stopped or restarted on this host meanwhile: repeat the command");
    }

    int code = cli_latest_error(message, sizeof message);

    report(true, true, !status ? 0 : code ? code : VI_EIO, status ? message : NULL);
    cli_disconnect(&the.line);
    return status;
}
