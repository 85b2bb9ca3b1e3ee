/* Runs Violin's own commands for the self-test, as an operator would. Each is a child process, so
 * that the guest is heard meanwhile. */
#include <errno.h>
#include <fcntl.h>
#include <poll.h>
#include <stdlib.h>
#include <string.h>
#include <sys/mman.h>
#include <sys/prctl.h>
#include <sys/wait.h>
#include <unistd.h>

#include "peer/base/assert.h"
#include "peer/base/file.h"
#include "peer/client/commands/selftest/internal.h"

#define WORDS_MOST 32
#define COMMAND_S  3600
#define LOOK_MS    1000
#define PREFIX     "violin: "

const char *selftest_text(const json_t *object, const char *key)
{
    const char *text = json_string_value(json_object_get(object, key));

    return text ? text : "";
}

double selftest_number(const json_t *object, const char *key)
{
    return json_number_value(json_object_get(object, key));
}

/* If `image add` were killed, it would leave half a file in the cache. It shares the lease, so the
 * peer cleans up only after its end. */
static bool must_finish(const char **words)
{
    return !strcmp(words[0], "image") && !strcmp(words[1], "add");
}

static _Noreturn void be_command(const struct selftest *t, const char *host, const char **words,
                                 int errors)
{
    const struct cli_context x = {.socket = t->c->path, .host = host, .methods = t->c->methods};
    char *argv[WORDS_MOST + 1] = {NULL};
    int argc = 0;

    (void)setsid(); /* Ctrl-C is for the parent */
    if (!must_finish(words)) {
        (void)prctl(PR_SET_PDEATHSIG, SIGKILL);
        close(t->lease.fd);
    }
    if (!freopen("/dev/null", "r", stdin) || dup2(t->output, STDOUT_FILENO) < 0 ||
        dup2(errors, STDERR_FILENO) < 0)
        _exit(CLI_FAILED);

    for (; words[argc]; argc++) {
        VI_ASSERT(argc < WORDS_MOST);
        if (!(argv[argc] = strdup(words[argc])))
            _exit(CLI_FAILED);
    }
    _exit(cli_run(&x, argc, argv));
}

/* Reads the child's error output to its end, and keeps the last part. */
static bool await_end(struct selftest *t, int errors, char *said, size_t cap)
{
    double until = cli_seconds_now() + COMMAND_S;
    struct pollfd p = {.fd = errors, .events = POLLIN};
    size_t len = 0;

    while (selftest_wait(t, &p, LOOK_MS)) {
        if (cli_seconds_now() > until)
            return selftest_fail(t, "it hasn't ended within an hour");
        if (!p.revents)
            continue;

        if (len == cap - 1) {
            len -= cap / 2;
            memmove(said, said + cap / 2, len + 1);
        }
        ssize_t n = read(errors, said + len, cap - 1 - len);
        if (n <= 0)
            return true;
        len += (size_t)n;
        said[len] = '\0';
    }
    return false;
}

static bool fail_as_said(struct selftest *t, const char *command, char *said)
{
    const char *last = NULL;

    for (const char *line; (line = strsep(&said, "\n"));)
        if (!strncmp(line, PREFIX, strlen(PREFIX)))
            last = line + strlen(PREFIX);
    return last ? selftest_fail(t, "%s", last)
                : selftest_fail(t, "`violin %s` has failed without a reason", command);
}

static bool await_child(struct selftest *t, pid_t child, const char **words, int errors)
{
    char said[8 * CLI_TEXT_MAX] = "";
    bool has_ended = await_end(t, errors, said, sizeof said);
    int status = -1;

    if (!has_ended && !must_finish(words))
        kill(child, SIGKILL);
    (void)TEMP_FAILURE_RETRY(waitpid(child, &status, 0));

    json_decref(t->answer);
    t->answer = lseek(t->output, 0, SEEK_SET) ? NULL : json_loadfd(t->output, 0, NULL);
    return has_ended && (!status || fail_as_said(t, words[0], said));
}

bool selftest_run_on(struct selftest *t, const char *host, const char **words)
{
    int errors[2];

    file_close(t->output);
    if ((t->output = memfd_create("output", MFD_CLOEXEC)) < 0 || pipe2(errors, O_CLOEXEC))
        return selftest_fail(t, "a command can't be started: %s", strerror(errno));

    fflush(NULL);
    pid_t child = fork();
    if (child == 0)
        be_command(t, host, words, errors[1]);
    close(errors[1]);

    bool ok = child > 0 ? await_child(t, child, words, errors[0])
                        : selftest_fail(t, "a command can't be started: %s", strerror(errno));
    close(errors[0]);
    return ok;
}
