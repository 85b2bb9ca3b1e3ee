/* For the tests of the commands that ask a peer: a server that answers what a test wants, and the
 * command, run in a process of its own. */
#ifndef TESTS_UNIT_CLI_SERVER_H
#define TESTS_UNIT_CLI_SERVER_H

#include <ctype.h>
#include <jansson.h>
#include <pthread.h>
#include <semaphore.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/socket.h>
#include <sys/un.h>
#include <sys/wait.h>
#include <unistd.h>

#include "peer/base/err.h"
#include "peer/base/fields.h"
#include "peer/base/wire.h"
#include "peer/client/cli/cli.h"
#include "peer/common/operation/operation.h"
#include "peer/daemon/methods.h"
#include "tests/unit/folder.h"
#include "tests/unit/unit.h"

/* Writes whole messages in answer to a request: a response with this id, and what else it likes. */
typedef void answer_fn(const char *method, uint64_t id, struct vi_writer *w);

static char dir[64], path[96];
static int listener;
static pthread_t thread;
/* A command is forked only while the server waits for a connection. ASan's allocator isn't safe
 * across fork(): a child waits for ever for a lock that the server held, as it does at its start.
 */
static sem_t server_started;
static pthread_mutex_t serving = PTHREAD_MUTEX_INITIALIZER;
static answer_fn *answer;
static char
    asked[4096]; /* "method {key value …}\n" of each request; complete once the client has ended */
static char out[65536], err[4096];
static const char *into; /* the file that gets the output instead of `out`; NULL: none */

/* ---- the server ---- */

static inline void note(const char *fmt, ...) __attribute__((format(printf, 1, 2)));
static inline void note(const char *fmt, ...)
{
    size_t at = strlen(asked);
    va_list ap;
    va_start(ap, fmt);
    vsnprintf(asked + at, sizeof asked - at, fmt, ap);
    va_end(ap);
}

static inline void note_params(struct vi_reader *r)
{
    uint32_t n = vi_read_map(r, 32);
    note(" {");
    for (uint32_t i = 0; i < n; i++) {
        char text[128];
        vi_read_cstr(r, text, sizeof text);
        note("%s%s ", i ? " " : "", text);
        if (vi_read_peek(r) == VI_WIRE_STR) {
            vi_read_cstr(r, text, sizeof text);
            note("%s", text);
        } else if (vi_read_peek(r) == VI_WIRE_ARRAY) {
            uint32_t m = vi_read_array(r, 16);
            note("[");
            while (m--) {
                vi_read_cstr(r, text, sizeof text);
                note("%s%s", text, m ? " " : "");
            }
            note("]");
        } else
            note("%llu", (unsigned long long)vi_read_uint(r, UINT64_MAX));
    }
    note("}\n");
}

static inline void response(struct vi_writer *w, uint64_t id)
{
    vi_write_array(w, 4);
    vi_write_uint(w, 1);
    vi_write_uint(w, id);
    vi_write_nil(w);
}

/* The server runs an operation as a peer does, but on virtual time. A test sees and answers its
 * calls. */
static struct operation running;

static inline void step_operation(void)
{
    uint8_t reply[65536];
    vi_time now = running.answered + running.rest;
    char why[VI_SENTENCE];
    struct vi_reader r;
    struct vi_writer w;
    size_t len;
    const uint8_t *params = operation_params(&running, &running.next, &len);

    vi_reader_init(&r, params, len);
    note("%s", running.next.method);
    note_params(&r);

    vi_writer_init(&w, reply, sizeof reply);
    answer(running.next.method, 0, &w);
    vi_reader_init(&r, reply, w.len);
    vi_read_array(&r, 4);
    vi_read_skip(&r);
    vi_read_skip(&r);
    if (vi_read_peek(&r) == VI_WIRE_NIL) {
        vi_read_skip(&r);
        operation_answered(&running, now, 0, r.p, (size_t)(r.end - r.p));
    } else {
        vi_field_text(r, "message", why, sizeof why);
        operation_answered(&running, now, (int)vi_field_number(r, "code"), why, strlen(why));
    }
}

static inline void start_operation(struct vi_reader call, uint64_t id, struct vi_writer *w)
{
    struct vi_reader params = vi_field_map(call, "params"), rest = params;
    char method[OPERATION_METHOD];

    vi_read_skip(&rest);
    operation_free(&running);
    operation_begin(&running, VI_SEC,
                    operation_kind_of(vi_field_text(call, "method", method, sizeof method)), "",
                    params.p, (size_t)(rest.p - params.p));
    running.with_disks = vi_has_field(call, "disks");
    while (!running.accepted.bytes && !running.over)
        step_operation();

    if (running.accepted.bytes) {
        response(w, id);
        vi_write_encoded(w, running.accepted.bytes, running.accepted.len);
        return;
    }
    vi_write_array(w, 4);
    vi_write_uint(w, 1);
    vi_write_uint(w, id);
    vi_write_error(w, running.err, running.reason, running.why);
    vi_write_nil(w);
}

/* False: the method isn't about an operation. */
static inline bool serve_operation(const char *method, struct vi_reader params, uint64_t id,
                                   struct vi_writer *w)
{
    if (!strcmp(method, "operation.id")) {
        response(w, id);
        vi_write_map(w, 0);
    } else if (!strcmp(method, "operation.start")) {
        start_operation(params, id, w);
    } else if (!strcmp(method, "operation.wait")) {
        if (!running.over)
            step_operation();
        response(w, id);
        vi_open_map(w);
        operation_write(&running, w, true);
        vi_close(w);
    } else {
        return false;
    }
    return true;
}

static inline void serve(int fd)
{
    static uint8_t in[65536], reply[65536];
    size_t have = 0, used;
    for (;;) {
        struct vi_reader r;
        struct vi_writer w;
        char method[64];
        uint64_t id;
        ssize_t n;
        while (have == 0 || vi_wire_walk(in, have, 8, 1000, &used)) {
            if ((n = read(fd, in + have, sizeof in - have)) <= 0)
                return;
            have += (size_t)n;
        }
        if (in[0] == 0x93) { /* a notification */
            memmove(in, in + used, have -= used);
            continue;
        }
        vi_reader_init(&r, in, used);
        if (vi_read_array(&r, 4) != 4 || vi_read_uint(&r, 0) != 0)
            note("not a request\n");
        id = vi_read_uint(&r, UINT32_MAX);
        vi_read_cstr(&r, method, sizeof method);
        vi_writer_init(&w, reply, sizeof reply);
        if (!serve_operation(method, r, id, &w)) {
            note("%s", method);
            note_params(&r);
            if (vi_read_end(&r))
                note("malformed\n");
            answer(method, id, &w);
        }
        memmove(in, in + used, have -= used);
        if (w.len == 0)
            return;                              /* hangs up */
        for (size_t at = 0; at < w.len; at += 7) /* in pieces */
            if (send(fd, reply + at, w.len - at < 7 ? w.len - at : 7, MSG_NOSIGNAL) < 0)
                return;
    }
}

static inline void *server(void *arg)
{
    int fd;
    (void)arg;
    sem_post(&server_started);
    while ((fd = accept(listener, NULL, NULL)) >= 0) {
        pthread_mutex_lock(&serving);
        serve(fd);
        close(fd);
        pthread_mutex_unlock(&serving);
    }
    return NULL;
}

static inline int set_up(void **unused)
{
    struct sockaddr_un a = {.sun_family = AF_UNIX};
    (void)unused;
    setenv("TZ", "UTC", 1);
    snprintf(dir, sizeof dir, "/tmp/violin-cli-XXXXXX");
    assert_non_null(mkdtemp(dir));
    snprintf(path, sizeof path, "%s/sock", dir);
    snprintf(a.sun_path, sizeof a.sun_path, "%s", path);
    listener = socket(AF_UNIX, SOCK_STREAM | SOCK_CLOEXEC, 0);
    assert_int_equal(bind(listener, (struct sockaddr *)&a, sizeof a), 0);
    assert_int_equal(listen(listener, 4), 0);
    assert_int_equal(sem_init(&server_started, 0, 0), 0);
    assert_int_equal(pthread_create(&thread, NULL, server, NULL), 0);
    return sem_wait(&server_started);
}

static inline int tear_down(void **unused)
{
    (void)unused;
    shutdown(listener, SHUT_RDWR);
    pthread_join(thread, NULL);
    close(listener);
    operation_free(&running);
    return folder_remove(dir);
}

/* ---- the client ---- */

static inline void read_all(FILE *f, char *to, size_t cap)
{
    size_t n;
    rewind(f);
    n = fread(to, 1, cap - 1, f);
    to[n] = 0;
    fclose(f);
}

static inline int run_at(const char *socket_path, const char *words)
{
    FILE *o = into ? fopen(into, "r+") : tmpfile(), *e = tmpfile();
    char copy[512], *argv[32], *save = NULL;
    int argc = 0, status;
    pid_t pid;
    snprintf(copy, sizeof copy, "%s", words);
    for (char *t = strtok_r(copy, " ", &save); t; t = strtok_r(NULL, " ", &save))
        argv[argc++] = t;
    argv[argc] = NULL;
    asked[0] = 0;
    fflush(stdout);
    fflush(stderr);
    pthread_mutex_lock(&serving);
    pid = fork();
    pthread_mutex_unlock(&serving);
    assert_true(pid >= 0);
    if (pid == 0) {
        dup2(fileno(o), 1);
        dup2(fileno(e), 2);
        status = cli_run(&(struct cli_context){.config_file = "/dev/null",
                                               .methods = methods,
                                               .socket = socket_path},
                         argc, argv);
        fflush(stdout);
        _exit(status);
    }
    assert_int_equal(waitpid(pid, &status, 0), pid);
    if (into)
        fclose(o);
    else
        read_all(o, out, sizeof out);
    read_all(e, err, sizeof err);
    assert_true(WIFEXITED(status));
    return WEXITSTATUS(status);
}

static inline int run(const char *words, answer_fn *with)
{
    answer = with;
    return run_at(path, words);
}

static inline void says(const char *where, const char *what)
{
    if (!strstr(where, what))
        fail_msg("`%s` isn't in `%s`", what, where);
}

/* ---- answers ---- */

static inline void text(struct vi_writer *w, const char *key, const char *v)
{
    vi_write_str(w, key);
    vi_write_str(w, v);
}

static inline void number(struct vi_writer *w, const char *key, double v)
{
    vi_write_str(w, key);
    vi_write_double(w, v);
}

static inline void flag(struct vi_writer *w, const char *key, bool v)
{
    vi_write_str(w, key);
    vi_write_bool(w, v);
}

static inline void pack(struct vi_writer *w, json_t *v)
{
    if (json_is_object(v)) {
        vi_write_map(w, (uint32_t)json_object_size(v));
        for (void *i = json_object_iter(v); i; i = json_object_iter_next(v, i)) {
            vi_write_str(w, json_object_iter_key(i));
            pack(w, json_object_iter_value(i));
        }
    } else if (json_is_array(v)) {
        vi_write_array(w, (uint32_t)json_array_size(v));
        for (size_t i = 0; i < json_array_size(v); i++)
            pack(w, json_array_get(v, i));
    } else if (json_is_string(v)) {
        vi_write_str(w, json_string_value(v));
    } else if (json_is_boolean(v)) {
        vi_write_bool(w, json_is_true(v));
    } else {
        vi_write_double(w, json_number_value(v));
    }
}

/* Writes a map or a list that is given as JSON, with ' for " except inside a word. All numbers
 * become doubles. */
static inline void value(struct vi_writer *w, const char *json)
{
    char quoted[4096];
    json_error_t e;
    json_t *v;

    snprintf(quoted, sizeof quoted, "%s", json);
    for (char *p = quoted; (p = strchr(p, '\'')); p++)
        if (!isalpha((unsigned char)p[-1]) || !isalpha((unsigned char)p[1]))
            *p = '"';

    if (!(v = json_loads(quoted, JSON_DECODE_INT_AS_REAL, &e))) {
        fprintf(stderr, "%s in %s\n", e.text, json);
        abort();
    }
    pack(w, v);
    json_decref(v);
}

static inline void field(struct vi_writer *w, const char *key, const char *json)
{
    vi_write_str(w, key);
    value(w, json);
}

static const char *constant;

static inline void answer_constant(const char *method, uint64_t id, struct vi_writer *w)
{
    (void)method;
    response(w, id);
    value(w, constant);
}

/* Whatever is asked, this is the result. */
static inline answer_fn *always(const char *json)
{
    constant = json;
    return answer_constant;
}

static inline void refuse(const char *method, uint64_t id, struct vi_writer *w)
{
    (void)method;
    vi_write_array(w, 4);
    vi_write_uint(w, 1);
    vi_write_uint(w, id);
    vi_write_map(w, 2);
    vi_write_str(w, "code");
    vi_write_int(w, VI_EREFUSED);
    text(w, "message",
         "no guest `x\x1b[2J\xc2\x9b"
         "31m\xff`");
    vi_write_nil(w);
}

static inline void empty(const char *method, uint64_t id, struct vi_writer *w)
{
    response(w, id);
    if (!strcmp(method, "members") || !strcmp(method, "reachability") ||
        !strcmp(method, "guests") || strstr(method, ".list") || !strcmp(method, "revocations") ||
        !strcmp(method, "events") || !strcmp(method, "trace"))
        vi_write_array(w, 0);
    else if (!strcmp(method, "env.unprotect"))
        value(w, "{'protect': 'no'}");
    else
        vi_write_map(w, 0);
}

#endif
