/* Runs one hook with a limit for its time and its output. See hook_run.h. */
#include "peer/client/watch/hook_run.h"

#include <errno.h>
#include <fcntl.h>
#include <poll.h>
#include <signal.h>
#include <stdbool.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/pidfd.h>
#include <sys/prctl.h>
#include <sys/resource.h>
#include <sys/stat.h>
#include <sys/wait.h>
#include <unistd.h>

#include "peer/base/clock.h"
#include "peer/base/file.h"
#include "peer/base/log.h"

#define LINES_MOST 50 /* of one run, in the log */
#define PATHS      "PATH=/usr/local/sbin:/usr/local/bin:/usr/sbin:/usr/bin:/sbin:/bin"

static volatile sig_atomic_t running; /* its process group; 0: none */

void hook_run_end(void)
{
    if (running > 0)
        kill(-(pid_t)running, SIGKILL);
}

/* ---- in the new process ---- */

static _Noreturn void become(const struct hook_order *o, int output)
{
    char kind[64], host[128];
    int input;
    char *const env[] = {PATHS, "LANG=C.UTF-8", kind, host, NULL};
    char *const argv[] = {(char *)(uintptr_t)o->path, NULL};
    const struct rlimit none = {0, 0};
    snprintf(kind, sizeof kind, "VIOLIN_EVENT=%s", o->kind);
    snprintf(host, sizeof host, "VIOLIN_HOST=%s", o->host);
    signal(SIGPIPE, SIG_DFL);
    signal(SIGTERM, SIG_DFL);
    signal(SIGINT, SIG_DFL);
    (void)prctl(PR_SET_PDEATHSIG, SIGKILL, 0, 0, 0);
    (void)setrlimit(RLIMIT_CORE, &none);
    (void)umask(022);
    /* Opened anew, so that no hook can change what the next one reads. */
    input = open(PATH_OF_FD(o->input), O_RDONLY);
    if (input < 0 || setpgid(0, 0) || chdir("/") || dup2(input, 0) < 0 || dup2(output, 1) < 0 ||
        dup2(output, 2) < 0)
        _exit(126);
    (void)close_range(3, ~0U, 0);
    execve(o->path, argv, env);
    dprintf(2, "it can't be run: %s\n", strerror(errno));
    _exit(127);
}

/* ---- what it prints ---- */

struct output {
    int fd;
    const char *name; /* of the hook */
    char line[400];
    size_t len;
    unsigned lines;
};

static void log_line(struct output *o)
{
    if (o->len && o->lines++ < LINES_MOST)
        vi_log(VI_LOG_INFO, "hooks", "%s: %.*s", o->name, (int)o->len, o->line);
    else if (o->len && o->lines == LINES_MOST + 1)
        vi_log(VI_LOG_INFO, "hooks", "%s: it prints more, which is left out", o->name);
    o->len = 0;
}

/* Reads what is there. Returns false at the end. */
static bool read_output(struct output *o)
{
    char b[4096];
    ssize_t n;
    while ((n = read(o->fd, b, sizeof b)) > 0)
        for (ssize_t i = 0; i < n; i++) {
            unsigned char c = (unsigned char)b[i];
            if (c == '\n' || o->len == sizeof o->line)
                log_line(o);
            if (c != '\n')
                o->line[o->len++] = (char)(c < 32 || c == 127 ? ' ' : c);
        }
    return n < 0 && errno == EAGAIN;
}

/* ---- its life ---- */

/* Waits until the process has ended. Returns false if it has not within its time. */
static bool wait_for(int pidfd, struct output *o, vi_time until)
{
    struct pollfd p[2] = {{.fd = pidfd, .events = POLLIN}, {.fd = o->fd, .events = POLLIN}};
    for (;;) {
        vi_time left = until - vi_clock_boottime();
        if (left <= 0)
            return false;
        if (poll(p, 2, (int)(left / VI_MSEC) + 1) < 0 && errno != EINTR)
            return false;
        if (p[1].revents && !read_output(o))
            p[1].fd = -1; /* it has closed its output */
        if (p[0].revents)
            return true;
    }
}

static enum hook_end result(const struct output *o, int status, bool in_time, long timeout_s)
{
    if (!in_time) {
        vi_log(VI_LOG_WARN, "hooks", "%s was killed, because it ran for more than %ld s", o->name,
               timeout_s);
        return HOOK_KILLED;
    }
    if (WIFEXITED(status) && WEXITSTATUS(status) == 0)
        return HOOK_DONE;
    if (WIFEXITED(status))
        vi_log(VI_LOG_WARN, "hooks", "%s ended with status %d", o->name, WEXITSTATUS(status));
    else
        vi_log(VI_LOG_WARN, "hooks", "%s died of signal %d", o->name, WTERMSIG(status));
    return HOOK_FAILED;
}

enum hook_end hook_run(const struct hook_order *o)
{
    struct output out = {.name = strrchr(o->path, '/') ? strrchr(o->path, '/') + 1 : o->path};
    int ends[2], status = 0, pidfd;
    bool in_time;
    pid_t pid;
    if (pipe2(ends, O_CLOEXEC | O_NONBLOCK))
        return HOOK_FAILED;
    (void)fcntl(ends[1], F_SETFL, 0); /* only this end may not block */
    pid = fork();
    if (pid == 0)
        become(o, ends[1]);
    close(ends[1]);
    out.fd = ends[0];
    pidfd = pid > 0 ? pidfd_open(pid, 0) : -1;
    if (pid > 0) {
        (void)setpgid(pid, pid); /* here, too, so that it is done before anything else happens */
        running = pid;
    }
    in_time = pidfd >= 0 && wait_for(pidfd, &out, vi_clock_boottime() + o->timeout_s * VI_SEC);
    /* Before the process is reaped, so that its number still is its own. */
    hook_run_end();
    running = 0;
    if (pid > 0)
        (void)TEMP_FAILURE_RETRY(waitpid(pid, &status, 0));
    (void)read_output(&out);
    log_line(&out);
    close(ends[0]);
    file_close(pidfd);
    if (pidfd < 0) {
        vi_log(VI_LOG_WARN, "hooks", "%s can't be started: %s", out.name, strerror(errno));
        return HOOK_FAILED;
    }
    return result(&out, status, in_time, o->timeout_s);
}
