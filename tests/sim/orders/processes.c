/* Processes: what their tasks share, and what ends with them. */
#include <assert.h>
#include <signal.h>
#include <sqlite3.h>
#include <stdlib.h>
#include <sys/wait.h>
#include <unistd.h>

#include "tests/sim/orders/orders.h"

/* The process of a simulated watchdog. No agent hangs here, so it would have nothing to do. */
#define WATCHDOG_PID 0x7ffffff0

/* orders.mk puts the client's static variables into this section. */
extern char __start_command_statics[], __stop_command_statics[];
#define STATICS_SIZE ((size_t)(__stop_command_statics - __start_command_statics))

static struct process *owner_of_statics;
static bool is_forked;

static void take_statics(struct process *p)
{
    if (owner_of_statics == p)
        return;

    sanitizer_allow(__start_command_statics, STATICS_SIZE);
    if (owner_of_statics && !owner_of_statics->has_ended)
        memcpy(owner_of_statics->statics, __start_command_statics, STATICS_SIZE);
    memcpy(__start_command_statics, p->statics, STATICS_SIZE);
    owner_of_statics = p;
}

static FILE *own_stdout, *own_stderr;

void process_enter(struct process *p)
{
    if (!own_stdout) {
        own_stdout = stdout;
        own_stderr = stderr;
    }
    stdout = p->output ? p->output : own_stdout;
    stderr = p->output ? p->output : own_stderr;
    sanitizer_ignore_leaks(p->role == ROLE_COMMAND); /* it leaves its memory to exit() */
    if (p->role == ROLE_COMMAND)
        take_statics(p);
}

/* ---- life ---- */

struct process *process_begin(enum role role, struct host *h, void *(*main)(void *arg), void *arg)
{
    struct process *p = sanitizer_keep(zeroed(1, sizeof *p));

    p->role = role;
    p->host = h;
    if (role == ROLE_COMMAND)
        p->statics = zeroed(1, STATICS_SIZE);
    p->main = task_begin(p, main, arg);
    return p;
}

/* SQLite has its own descriptors, and locks that only this ends. It undoes an open transaction. */
static void close_databases(struct process *p)
{
    __typeof__(sqlite3_close) __real_sqlite3_close;

    while (p->n_databases) {
        sqlite3 *db = p->databases[--p->n_databases];

        for (sqlite3_stmt *s; (s = sqlite3_next_stmt(db, NULL));)
            sqlite3_finalize(s);
        if (__real_sqlite3_close(db) != SQLITE_OK)
            abort();
    }
    free(p->databases);
}

void process_kill(struct process *p, int status)
{
    assert(!p->has_ended);
    p->has_ended = true;
    p->status = status;

    while (!LIST_EMPTY(&p->tasks))
        task_kill(LIST_FIRST(&p->tasks));
    close_databases(p);
    descriptors_close_all(p);
    free(p->statics);
    if (p->awaited_by)
        task_wake(p->awaited_by);
}

void process_exit(int status)
{
    process_kill(process_here(), status);
    task_leave();
}

bool process_await(struct process *p, vi_time until)
{
    assert(!p->awaited_by);
    p->awaited_by = task_here();
    while (!p->has_ended && lab_now() < until)
        task_wait(until);
    p->awaited_by = NULL;
    return p->has_ended;
}

STAND_IN(void, _exit, int status)
{
    if (task_here() && !is_forked)
        process_exit(status);
    __real__exit(status);
}

/* ---- databases ---- */

STAND_IN(int, sqlite3_open_v2, const char *path, sqlite3 **db, int flags, const char *vfs)
{
    struct process *p = process_here();
    int result = __real_sqlite3_open_v2(path, db, flags, vfs);

    if (*db)
        *APPEND(p->databases, p->n_databases) = *db;
    return result;
}

static int forget_if_closed(const sqlite3 *db, int result)
{
    struct process *p = process_here();

    for (unsigned i = 0; result == SQLITE_OK && i < p->n_databases; i++)
        if (p->databases[i] == db)
            REMOVE(p->databases, p->n_databases, &p->databases[i]);
    return result;
}

STAND_IN(int, sqlite3_close, sqlite3 *db)
{
    return forget_if_closed(db, __real_sqlite3_close(db));
}

STAND_IN(int, sqlite3_close_v2, sqlite3 *db)
{
    return forget_if_closed(db, __real_sqlite3_close_v2(db));
}

/* ---- its environment ---- */

static char no[] = "0";

STAND_IN(char *, getenv, const char *name)
{
    size_t len = strlen(name);

    if (process_here()->role == ROLE_LAB)
        return __real_getenv(name);
    for (char **v = process_here()->variables; v && *v; v++)
        if (!strncmp(*v, name, len) && (*v)[len] == '=')
            return *v + len + 1;

    /* From its release 1.45 on, libuv would go past the stand-ins of epoll. */
    return strcmp(name, "UV_USE_IO_URING") ? NULL : no;
}

STAND_IN(char *, getlogin, void)
{
    return NULL;
}

STAND_IN(int, isatty, int fd)
{
    (void)fd;
    return 0;
}

STAND_IN(int, gethostname, char *out, size_t cap)
{
    snprintf(out, cap, "%s", process_here()->host->name);
    return 0;
}

/* ---- signals ---- */

struct terminator {
    uv_async_t async; /* first */
    uv_signal_t *handle;
    uv_signal_cb callback;
};

static void on_sigterm(uv_async_t *async)
{
    const struct terminator *t = (struct terminator *)async;

    t->callback(t->handle, SIGTERM);
}

/* An agent ends with its control channel, and nobody sends other signals. */
STAND_IN(int, uv_signal_start, uv_signal_t *handle, uv_signal_cb callback, int number)
{
    if (number != SIGTERM || process_here()->role != ROLE_DAEMON)
        return 0;

    struct terminator *t = zeroed(1, sizeof *t);
    t->handle = handle;
    t->callback = callback;
    process_here()->terminator = &t->async;
    return uv_async_init(handle->loop, &t->async, on_sigterm);
}

/* ---- children: a command's editor is a real one, and no time passes until it has ended ---- */

bool process_is_forked(void)
{
    return is_forked;
}

STAND_IN(pid_t, fork, void)
{
    if (process_here()->role == ROLE_AGENT)
        return WATCHDOG_PID;

    pid_t child = _Fork(); /* libuv's handler would close what the parent needs */
    is_forked = child == 0;
    for (char **v = process_here()->variables; is_forked && v && *v; v++)
        (void)putenv(*v);
    return child;
}

STAND_IN(int, kill, pid_t pid, int number)
{
    return pid == WATCHDOG_PID ? 0 : __real_kill(pid, number);
}

STAND_IN(pid_t, waitpid, pid_t pid, int *status, int options)
{
    return pid == WATCHDOG_PID ? pid : __real_waitpid(pid, status, options);
}
