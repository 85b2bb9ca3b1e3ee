/* The operator's requests. See requests.h. */
#include "tests/sim/orders/requests.h"

#include <assert.h>
#include <errno.h>
#include <stdlib.h>
#include <sys/un.h>
#include <unistd.h>

#include "peer/base/array.h"
#include "peer/base/err.h"
#include "peer/base/file.h"
#include "peer/base/wire.h"

#define ANSWER_WITHIN_S 60
#define ANSWER_DEPTH    16
#define PIECE           65536

struct request {
    uint64_t number;
    msgpack_sbuffer bytes; /* a copy, which `unpacked` points into */
    msgpack_unpacked unpacked;
    const msgpack_object *argument;
    void (*carry_out)(const struct request *r);
};

/* ---- arguments ---- */

static struct host *host_in(const msgpack_object *o)
{
    assert(o->type == MSGPACK_OBJECT_POSITIVE_INTEGER && o->via.u64 < lab.n_hosts);
    return &lab.host[o->via.u64];
}

static double number_in(const msgpack_object *o)
{
    return o->type == MSGPACK_OBJECT_FLOAT64 ? o->via.f64 : (double)o->via.u64;
}

static vi_time seconds_in(const msgpack_object *o)
{
    return (vi_time)(number_in(o) * VI_SEC);
}

/* It lasts as long as the request. */
static char *text_in(const struct request *r, const msgpack_object *o)
{
    char *text = must_have(msgpack_zone_malloc(r->unpacked.zone, o->via.str.size + 1));

    assert(o->type == MSGPACK_OBJECT_STR);
    *(char *)mempcpy(text, o->via.str.ptr, o->via.str.size) = '\0';
    return text;
}

static char **texts_in(const struct request *r, const msgpack_object *o)
{
    unsigned n = o->via.array.size;
    char **texts = must_have(msgpack_zone_malloc(r->unpacked.zone, (n + 1) * sizeof *texts));

    for (unsigned i = 0; i < n; i++)
        texts[i] = text_in(r, &o->via.array.ptr[i]);
    texts[n] = NULL;
    return texts;
}

static void answer(const struct request *r, int number, const void *bytes, size_t len)
{
    msgpack_packer p = lab_answer(r->number);

    msgpack_pack_array(&p, 2);
    msgpack_pack_int(&p, number);
    msgpack_pack_bin_with_body(&p, bytes, len);
}

static void answer_done(const struct request *r)
{
    answer(r, 0, "", 0);
}

/* ---- hosts ---- */

/* name, folder, domain, its founder */
static void add(const struct request *r)
{
    struct host *h = host_add(text_in(r, &r->argument[0]), text_in(r, &r->argument[1]));

    host_enrol(h, text_in(r, &r->argument[2]), host_in(&r->argument[3]));
    answer_done(r);
}

static void start(const struct request *r)
{
    host_start(host_in(r->argument));
    answer_done(r);
}

static void stop(const struct request *r)
{
    answer(r, host_stop(host_in(r->argument)) ? 0 : ETIMEDOUT, "", 0);
}

static void kill_daemon(const struct request *r)
{
    host_kill_daemon(host_in(r->argument));
    answer_done(r);
}

static void power_off(const struct request *r)
{
    host_power_off(host_in(r->argument));
    answer_done(r);
}

/* host, seconds */
static void stall(const struct request *r)
{
    host_in(r->argument)->daemon->stalled_until = lab_now() + seconds_in(&r->argument[1]);
    answer_done(r);
}

/* host, seconds */
static void stall_agent(const struct request *r)
{
    host_in(r->argument)->agent->stalled_until = lab_now() + seconds_in(&r->argument[1]);
    answer_done(r);
}

/* ---- the network ---- */

/* the longest delay in seconds, the share of datagrams that are lost */
static void set_network(const struct request *r)
{
    lab.longest_delay = seconds_in(r->argument);
    lab.loss = number_in(&r->argument[1]);
    answer_done(r);
}

/* host, the share of its datagrams that are lost */
static void set_loss(const struct request *r)
{
    host_in(r->argument)->loss = number_in(&r->argument[1]);
    answer_done(r);
}

/* host, the hosts that it doesn't hear */
static void set_deafness(const struct request *r)
{
    struct host *h = host_in(r->argument);
    const msgpack_object_array *others = &r->argument[1].via.array;

    memset(h->is_deaf_to, 0, sizeof h->is_deaf_to);
    for (unsigned i = 0; i < others->size; i++)
        h->is_deaf_to[host_in(&others->ptr[i])->n] = true;
    answer_done(r);
}

/* ---- commands and questions ---- */

/* host, words, variables, seconds; answers with the exit status and the output */
static void type(const struct request *r)
{
    char *output;
    int status = command_run(host_in(r->argument), texts_in(r, &r->argument[1]),
                             texts_in(r, &r->argument[2]), seconds_in(&r->argument[3]), &output);

    answer(r, status, output, strlen(output));
    free(output);
}

static bool is_whole(const msgpack_sbuffer *b, bool is_line)
{
    size_t used;

    if (is_line)
        return b->data[b->size - 1] == '\n';
    return vi_wire_walk(b->data, b->size, ANSWER_DEPTH, UINT32_MAX, &used) != VI_EAGAIN;
}

/* Returns 0 or an errno. */
static int exchange(int fd, const char *path, const msgpack_object_bin *question, bool is_line,
                    msgpack_sbuffer *reply)
{
    const struct timeval patience = {.tv_sec = ANSWER_WITHIN_S};
    struct sockaddr_un a = {.sun_family = AF_UNIX};
    char piece[PIECE];

    snprintf(a.sun_path, sizeof a.sun_path, "%s", path);
    if (setsockopt(fd, SOL_SOCKET, SO_RCVTIMEO, &patience, sizeof patience) ||
        connect(fd, (struct sockaddr *)&a, sizeof a) ||
        !file_send_all(fd, question->ptr, question->size))
        return errno;

    do {
        ssize_t n = recv(fd, piece, sizeof piece, 0);
        if (n <= 0)
            return n ? errno : ECONNRESET;
        (void)msgpack_sbuffer_write(reply, piece, (size_t)n);
    } while (!is_whole(reply, is_line));
    return 0;
}

/* socket, bytes, whether the reply is a line and not msgpack; answers with an errno and the reply
 */
static void ask(const struct request *r)
{
    int fd = socket(AF_UNIX, SOCK_STREAM | SOCK_CLOEXEC, 0);
    msgpack_sbuffer reply;

    msgpack_sbuffer_init(&reply);
    int error = exchange(fd, text_in(r, r->argument), &r->argument[1].via.bin,
                         r->argument[2].via.boolean, &reply);
    close(fd);

    answer(r, error, reply.size ? reply.data : "", reply.size);
    msgpack_sbuffer_destroy(&reply);
}

/* ---- all of them ---- */

static const struct {
    const char *name;
    void (*carry_out)(const struct request *r);
} kinds[] = {{"ask", ask},
             {"type", type},
             {"add", add},
             {"start", start},
             {"stop", stop},
             {"kill daemon", kill_daemon},
             {"power off", power_off},
             {"stall", stall},
             {"stall agent", stall_agent},
             {"network", set_network},
             {"loss", set_loss},
             {"deafness", set_deafness}};

static void *run_request(void *request)
{
    struct request *r = request;

    r->carry_out(r);
    msgpack_unpacked_destroy(&r->unpacked);
    msgpack_sbuffer_destroy(&r->bytes);
    free(r);
    return NULL;
}

void request_begin(const msgpack_object_array *fields)
{
    struct request *r = zeroed(1, sizeof *r);
    msgpack_packer p;

    msgpack_packer_init(&p, &r->bytes, msgpack_sbuffer_write);
    msgpack_pack_object(&p, (msgpack_object){MSGPACK_OBJECT_ARRAY, {.array = *fields}});
    if (msgpack_unpack_next(&r->unpacked, r->bytes.data, r->bytes.size, NULL) !=
        MSGPACK_UNPACK_SUCCESS)
        abort();

    const msgpack_object *field = r->unpacked.data.via.array.ptr;
    const char *name = text_in(r, &field[1]);
    r->number = field[0].via.u64;
    r->argument = &field[2];
    for (unsigned i = 0; i < ARRAY_SIZE(kinds); i++)
        if (!strcmp(name, kinds[i].name))
            r->carry_out = kinds[i].carry_out;

    assert(r->carry_out);
    (void)task_begin(&lab.self, run_request, r);
}
