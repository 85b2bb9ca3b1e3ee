/* The method `queue`. Only the representative knows all jobs, so other hosts pass the call on. */
#include "peer/daemon/queue/internal.h"

#include <string.h>

static void write_why(struct daemon *d, struct vi_writer *w, const struct turn_row *row)
{
    const struct env *parked_for = envs_by_id(d, &row->parked_for);
    const struct env *waits_for = envs_by_id(d, &row->waits_for);
    char why[QUEUE_REASON], without_names[QUEUE_REASON];

    queue_explain(d, row, true, why);
    queue_explain(d, row, false, without_names);
    put_text_if_any(w, "parked_for", parked_for ? parked_for->def.name : NULL);
    put_text_if_any(w, "waits_for", waits_for ? waits_for->def.name : NULL);
    put_text_if_any(w, "why", why);
    if (strcmp(why, without_names) != 0)
        put_text(w, "why_without_names", without_names);
}

void queue_write_row(struct daemon *d, struct vi_writer *w, const struct turn_row *row,
                     const char *why)
{
    static const char *const states[TURN_STATES] = {
        [TURN_RUNS] = "running",  [TURN_STARTS] = "starting", [TURN_MOVES] = "migrating",
        [TURN_PARKED] = "parked", [TURN_WAITS] = "waiting",   [TURN_SAVED] = "saved"};
    const struct federation_domain *away = federation_find_key(d, &row->domain);
    const struct vi_id job = turn_job_id(&row->env, row->serial);
    const struct env *e = envs_by_id(d, &row->env);
    char nodes[NODE_LIST_RANGES];
    if (!e)
        return;

    vi_open_map(w);
    put_text(w, "name", e->def.name);
    put_id(w, "id", &e->def.id);
    put_id(w, "job", &job);
    put_text(w, "label", QUEUE_LABEL_OF(e, row->serial, row->numbers));
    put_text_if_any(w, "node_list", node_list_ranges(row->numbers, nodes));
    put_text_if_any(w, "home_domain", envs_is_foreign(d, e) ? e->def.home : NULL);
    put_text(w, "state", states[row->state]);
    put_text(w, "domain", away ? away->trust.with.domain : d->me.cert.domain);

    put_uint(w, "nodes", row->nodes);
    put_uint(w, "vcpus", row->vcpus);
    put_uint(w, "hosts", row->hosts);
    put_uint(w, "run_time_s", row->run_time_s ? row->run_time_s : e->migration.run_time_s);
    put_uint(w, "used_s", row->used_s);
    put_uint(w, "waited_s", row->waited_s);
    if (row->until_s)
        put_uint(w, "until_s", row->until_s);
    if (row->lost_nodes)
        put_uint(w, "lost_nodes", row->lost_nodes);
    if (why)
        put_text(w, "why", why);
    else
        write_why(d, w, row);
    vi_close(w);
}

static void write_hosts_without_parking(struct daemon *d, struct vi_writer *w)
{
    const struct vi_id *host;

    put_array(w, "hosts_without_parking");
    for (unsigned pos = 0; (host = turns_next_host_without_parking(d->queue->core, &pos));)
        vi_write_str(w, net_member_name(d, host));
    vi_close(w);
}

static void write_queue(struct daemon *d, struct rpc_call *call)
{
    struct vi_writer *w = rpc_begin_map(call);
    struct turn_row row;

    put_text(w, "representative", d->me.name);
    put_bool(w, "complete", turns_knows_all(d->queue->core, daemon_now()));
    put_uint(w, "hosts_left_out", turns_hosts_left_out(d->queue->core));
    write_hosts_without_parking(d, w);
    put_array(w, "jobs");
    for (unsigned pos = 0; turns_next_row(d->queue->core, &pos, &row);)
        queue_write_row(d, w, &row, NULL);
    vi_close(w);
    rpc_end(call);
}

static bool knows_a_job(struct daemon *d)
{
    for (const struct env *e = envs_first(d); e; e = envs_next(d, e))
        if (e->migration.run_time_s)
            return true;
    return false;
}

/* The status page asks every few seconds, and most domains have no jobs. */
static void answer_without_jobs(struct rpc_call *call)
{
    struct vi_writer *w = rpc_begin_map(call);

    put_bool(w, "complete", true);
    put_array_of(w, "jobs", 0);
    rpc_end(call);
}

static void pass_on(struct daemon *d, struct rpc_call *call, const struct vi_id *to)
{
    const struct rpc_entry method = {"queue", queue_do_list, RPC_READ, .takes = NULL};

    const struct packed_params p = PACKED(P_NUMBER("here", 1));
    d->queue->forward(d, call, to, &method, p.bytes, p.len);
}

void queue_do_list(struct daemon *d, struct rpc_call *call)
{
    bool here = rpc_flag(call, "here");
    const struct vi_id *representative = federation_representative(d);

    if (!knows_a_job(d))
        answer_without_jobs(call);
    else if (representative && vi_id_equal(representative, &d->me.id))
        write_queue(d, call);
    else if (representative && !here)
        pass_on(d, call, representative);
    else
        rpc_error(call, VI_EAGAIN,
                  "the domain is just electing a representative: try again in a few seconds");
}
