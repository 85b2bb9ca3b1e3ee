/* Carries out the requests of the operator (tests/operator/virtual_time.py), in lockstep with it.
 *
 * The operator writes [until, [request…]] to standard input, in msgpack. A request is
 * [number, name, argument…]. The hosts then run until a request has ended, or until that time.
 * Standard output gets [time, [[number, result]…], [[time, host, line of its log]…]].
 * Times are in microseconds. The number 0 says that a process has ended by itself. */
#include <execinfo.h>
#include <fcntl.h>
#include <msgpack.h>
#include <signal.h>
#include <stdlib.h>
#include <sys/un.h>
#include <unistd.h>

#include "peer/base/array.h"
#include "peer/base/err.h"
#include "peer/base/file.h"
#include "peer/base/log.h"
#include "tests/sim/invariants/invariants.h"
#include "tests/sim/orders/requests.h"

#define READ_AT_ONCE 65536

/* A list whose length is known only at its end. */
struct list {
    msgpack_sbuffer items;
    unsigned n;
};

static int answers; /* the pipe to the operator */
static struct list results, lines;

/* ---- what the operator is told ---- */

static msgpack_packer add_item(struct list *l, size_t fields)
{
    msgpack_packer p;

    l->n++;
    msgpack_packer_init(&p, &l->items, msgpack_sbuffer_write);
    msgpack_pack_array(&p, fields);
    return p;
}

msgpack_packer lab_answer(uint64_t number)
{
    msgpack_packer p = add_item(&results, 2);

    msgpack_pack_uint64(&p, number);
    return p;
}

void lab_tell_end(const struct host *h, const char *role, int status)
{
    msgpack_packer p = lab_answer(0);

    msgpack_pack_array(&p, 3);
    msgpack_pack_uint32(&p, h->n);
    msgpack_pack_str_with_body(&p, role, strlen(role));
    msgpack_pack_int(&p, status);
}

static void on_log(void *unused, enum vi_level level, const char *area, const char *text)
{
    const struct host *h = process_here()->host;

    (void)unused, (void)level, (void)area;
    if (!h)
        return;

    msgpack_packer p = add_item(&lines, 3);
    msgpack_pack_int64(&p, lab_now());
    msgpack_pack_uint32(&p, h->n);
    msgpack_pack_bin_with_body(&p, text, strlen(text));
}

static void move_list(msgpack_packer *to, struct list *l)
{
    msgpack_pack_array(to, l->n);
    if (l->n)
        (void)msgpack_sbuffer_write(to->data, l->items.data, l->items.size);
    msgpack_sbuffer_clear(&l->items);
    l->n = 0;
}

static msgpack_sbuffer message;

static bool tell(void)
{
    msgpack_packer p;

    msgpack_sbuffer_clear(&message);
    msgpack_packer_init(&p, &message, msgpack_sbuffer_write);
    msgpack_pack_array(&p, 3);
    msgpack_pack_int64(&p, lab_now());
    move_list(&p, &results);
    move_list(&p, &lines);
    return file_write_all(answers, message.data, message.size);
}

/* ---- the lockstep ---- */

static void play(const msgpack_object *step)
{
    vi_time until = (vi_time)step->via.array.ptr[0].via.u64;
    const msgpack_object_array *requests = &step->via.array.ptr[1].via.array;

    for (unsigned i = 0; i < requests->size; i++)
        request_begin(&requests->ptr[i].via.array);
    while (!results.n && world_step(lab.world, until))
        ;
    if (!results.n)
        world_run(lab.world, until);
}

static bool serve(int from)
{
    msgpack_unpacker in;
    msgpack_unpacked step;

    msgpack_unpacked_init(&step);
    if (!msgpack_unpacker_init(&in, READ_AT_ONCE))
        return false;

    while (msgpack_unpacker_reserve_buffer(&in, READ_AT_ONCE)) {
        ssize_t n = read(from, msgpack_unpacker_buffer(&in), READ_AT_ONCE);
        if (n <= 0)
            return n == 0;

        msgpack_unpacker_buffer_consumed(&in, (size_t)n);
        while (msgpack_unpacker_next(&in, &step) == MSGPACK_UNPACK_SUCCESS) {
            play(&step.data);
            if (!tell())
                return false;
        }
    }
    return false;
}

/* ---- setting up ---- */

/* The operator still gets the last lines of the logs. */
static void on_crash(int number)
{
    const struct process *p = process_here();
    void *frames[24];

    dprintf(STDERR_FILENO, "signal %d on %s; `addr2line -fie` reads these:\n", number,
            p->host ? p->host->name : "no host");
    backtrace_symbols_fd(frames, backtrace(frames, ARRAY_SIZE(frames)), STDERR_FILENO);
    (void)tell();
    raise(number);
}

static void explain_crashes(void)
{
    static const int crashes[] = {SIGABRT, SIGSEGV, SIGBUS, SIGFPE};
    const struct sigaction once = {.sa_handler = on_crash, .sa_flags = (int)SA_RESETHAND};

    for (unsigned i = 0; i < ARRAY_SIZE(crashes); i++)
        (void)sigaction(crashes[i], &once, NULL);
}

int main(int argc, char **argv)
{
    int from = dup(STDIN_FILENO);

    answers = dup(STDOUT_FILENO);
    if (argc != 2) {
        fprintf(stderr, "usage: orders SEED; `make check-orders` runs it\n");
        return 2;
    }
    if (!freopen("/dev/null", "r", stdin) || dup2(STDERR_FILENO, STDOUT_FILENO) < 0 ||
        !lab_open(strtoull(argv[1], NULL, 10)))
        return 1;

    explain_crashes();
    vi_log_sink(on_log, NULL);
    (void)vi_log_level(getenv("TRACE") ? "debug" : "info");
    invariants_every = 31;
    return serve(from) ? 0 : 1;
}
