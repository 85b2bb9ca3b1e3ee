/* The method `queue`. A start that a grant holds back hasn't asked for a turn yet, so only the host
 * on which it was ordered knows of it. This adds such starts to the representative's list. */
#include <stdlib.h>
#include <string.h>

#include "peer/base/fields.h"
#include "peer/daemon/answers/internal.h"
#include "peer/daemon/queue/queue.h"
#include "peer/daemon/remote/remote.h"

struct listing {
    struct daemon *d;
    struct rpc_call *call;
    size_t len;
    uint8_t *rows; /* it has room for all hosts' answers */
};

/* ---- on each host ---- */

static bool is_job(struct daemon *d, const struct vi_id *env)
{
    const struct env *e = envs_by_id(d, env);

    return e && e->migration.run_time_s;
}

void answers_do_host_held(struct daemon *d, struct rpc_call *call)
{
    struct vi_writer *w = rpc_begin_map(call);
    struct provision_job_view v;

    put_array(w, "starts");
    for (unsigned pos = 0; provision_job_next(provision_core(d), &pos, &v);) {
        const struct turn_row row = {v.env,
                                     .state = TURN_WAITS,
                                     .nodes = v.held.nodes,
                                     .vcpus = v.held.vcpus,
                                     .waited_s = (uint32_t)((daemon_now() - v.held.since) / VI_SEC),
                                     .serial = v.held.job.serial,
                                     .run_time_s = v.held.job.run_time_s,
                                     .numbers = v.held.numbers};

        if (v.held.nodes && is_job(d, &v.env))
            queue_write_row(d, w, &row, v.why);
    }
    vi_close(w);
    rpc_end(call);
}

/* ---- on the host that is asked ---- */

static void keep_row(struct listing *l, const struct vi_items *rows)
{
    size_t len = (size_t)(rows->rest.p - rows->item.p);

    memcpy(l->rows + l->len, rows->item.p, len);
    l->len += len;
}

/* Copies the next n values. */
static void copy_values(struct vi_writer *w, struct vi_reader *r, size_t n)
{
    const uint8_t *first = r->p;

    while (n-- && !r->err)
        vi_read_skip(r);
    vi_write_encoded(w, first, (size_t)(r->p - first));
}

static void on_queue(void *listing, int err, const void *bytes, size_t len)
{
    struct listing *l = listing;
    struct vi_reader queue, fields;
    if (err) {
        free(l->rows);
        rpc_pass_error(l->call, err, bytes, len);
        return;
    }

    vi_reader_init(&queue, bytes, len);
    fields = queue;
    struct vi_writer *w = rpc_begin_map(l->call);
    for (uint32_t n = vi_read_map(&fields, UINT32_MAX); n > 0; n--) {
        if (vi_read_key(&fields, "jobs"))
            vi_read_skip(&fields);
        else
            copy_values(w, &fields, 2);
    }

    put_array(w, "jobs");
    for (struct vi_items jobs = vi_field_items(queue, "jobs"); vi_items_next(&jobs);)
        copy_values(w, &jobs.item, 1);
    vi_write_encoded(w, l->rows, l->len);
    free(l->rows);
    vi_close(w);
    rpc_end(l->call);
}

static const uint8_t no_params[] = {0x80};
static const struct rpc_entry list_turns = {"queue", queue_do_list, RPC_READ, .takes = NULL};

/* If the hosts can't be asked just now, the representative's list is still worth showing. */
static void on_hosts(void *listing, int err, const void *bytes, size_t len)
{
    struct listing *l = listing;
    struct vi_reader all;
    if (l->d->stopping) {
        rpc_error(l->call, VI_ECANCELED, "the peer is stopping");
        return;
    }

    l->rows = malloc(len + 1);
    if (!l->rows) {
        rpc_error(l->call, VI_ENOMEM, "out of memory");
        return;
    }

    vi_reader_init(&all, bytes, err ? 0 : len);
    for (struct vi_items hosts = vi_field_items(all, "hosts"); vi_items_next(&hosts);)
        for (struct vi_items s = vi_field_items(hosts.item, "starts"); vi_items_next(&s);)
            keep_row(l, &s);
    rpc_run(&list_turns, l->d, no_params, sizeof no_params, on_queue, l);
}

static void ask_hosts(struct daemon *d, struct rpc_call *call)
{
    remote_ask_everyone(d, call, rpc_find(answers_for_members, "host.held"), &(struct param){0},
                        NULL);
}

static const struct rpc_entry list_held = {"queue", ask_hosts, RPC_READ, .takes = NULL};

static bool may_be_held(const struct daemon *d, const struct env *e)
{
    return e->migration.run_time_s && e->grant.max_running_vcpus && !envs_is_foreign(d, e);
}

void answers_do_queue(struct daemon *d, struct rpc_call *call)
{
    const struct env *e = envs_first(d);

    while (e && !may_be_held(d, e))
        e = envs_next(d, e);
    if (!e || rpc_flag(call, "here")) {
        queue_do_list(d, call);
        return;
    }

    struct listing *l = rpc_state(call, sizeof *l);
    if (!l)
        return;

    l->d = d;
    l->call = call;
    rpc_run(&list_held, d, no_params, sizeof no_params, on_hosts, l);
}
