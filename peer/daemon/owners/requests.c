/* Carries out an owner's calls. Each is made anew from ids and numbers, and each answer from chosen
 * fields. The operator's sentences stay behind, since they may name paths and others' guests. */
#include "peer/daemon/owners/internal.h"

#include <string.h>

#define BUSY "this host is busy: try again in a moment"

/* ---- a request ---- */

struct owner_request *owner_request_new(struct daemon *d, struct rpc_call *call)
{
    struct owner_request *q = rpc_state(call, sizeof *q);
    if (!q)
        return NULL;

    *q = (struct owner_request){d, call, *(struct owner_session *)rpc_session(call),
                                .entry = rpc_entry_of(call)};
    q->force = rpc_flag(call, "force");
    q->save = rpc_flag(call, "save");
    return q;
}

/* For a question to all hosts. False: the call has its error. */
static bool take_place(struct owner_request *q)
{
    struct vi_id *asking = q->d->owners->asking;
    unsigned own = 0;

    for (unsigned i = 0; i < OWNER_REQUESTS; i++) {
        own += vi_id_equal(&asking[i], &q->is.env);
        if (vi_id_is_zero(&asking[i]))
            q->place = &asking[i];
    }
    if (!q->place || own == OWNER_REQUESTS_EACH)
        return rpc_refuse(q->call, VI_EAGAIN, BUSY);
    *q->place = q->is.env;
    return true;
}

/* After that question. NULL: the grant has changed meanwhile, and the call has its error. */
static const struct env *leave_place(struct owner_request *q)
{
    const struct env *e = owner_env(q->d, &q->is, q->entry->access & RPC_CHANGES);

    *q->place = (struct vi_id){0};
    if (!e)
        rpc_error(q->call, VI_EAUTH, "your grant has just ended");
    return e;
}

static const char *sentence_for(const char *method, int err)
{
    bool stops = !strcmp(method, "env.stop") || !strcmp(method, "guest.stop");

    if (err == VI_EAGAIN || err == VI_EEXIST)
        return "an earlier command or a migration is still under way: try again in a moment";
    if (!strcmp(method, "usage") && err == VI_EINVAL)
        return "`--since` and `--until` must be days that exist, and in that order";
    if (!strcmp(method, "usage"))
        return "the report can't be made: ask for fewer days, or try again later";
    if (!strcmp(method, "guest.console"))
        return "the console can't be opened: `show` says whether the guest runs";
    if (!strcmp(method, "env.resize"))
        return "the resize has failed. If a node migrates, or `show` warns of hosts that don't "
               "answer, try again later. Otherwise try fewer new nodes, or ask the operator, who "
               "can see the reason";
    if (!strcmp(method, "guest.snapshot"))
        return "the snapshot can't be taken, perhaps because the host has no pool with space for "
               "it: ask the operator, who can see the reason";
    if (stops && (err == VI_EREFUSED || err == VI_EUNSUPPORTED || err == VI_EFULL))
        return "a guest can't be stopped or saved like that: see `show`, and ask the operator, who "
               "can see the reason";
    if (stops || !strcmp(method, "guest.reboot"))
        return "a guest didn't shut down, migrates, or is out of reach: see `show`. `stop --force` "
               "cuts its power";
    if (strstr(method, ".start"))
        return "not all guests have started: try again later, or ask the operator";
    return "that has failed, perhaps because the hosts lack capacity or don't answer: try again "
           "later, or ask the operator, who can see the reason";
}

bool owner_failed(struct owner_request *q, int err)
{
    return rpc_failed(q->call, err, sentence_for(q->entry->name, err));
}

/* ---- the owner's guests ---- */

const struct env *owner_keep_own(struct roster *r)
{
    const struct env *e = leave_place(r->call);
    unsigned n = 0;

    for (unsigned i = 0; e && i < r->n_rows; i++)
        if (vi_id_equal(&r->row[i].is.env, &e->def.id) && envs_if_granted(e, r->row[i].is.name))
            r->row[n++] = r->row[i];
    r->n_rows = n;
    r->namesakes_home[0] = '\0'; /* other tenants are no business of an owner */

    for (struct roster_host *h = r->host; e && h < r->host + r->n_hosts; h++)
        if (h->domain[0] && !env_allows(&e->def, h->domain))
            h->reply = ROSTER_ANSWERS;
    return e;
}

static void ask_roster(struct owner_request *q, bool one_guest, void (*done)(struct roster *r))
{
    struct roster_question question = {0};
    if (!q || (one_guest && !rpc_copy_text(q->call, "guest", question.name, ROSTER_NAME)))
        return;

    if (one_guest && !question.name[0])
        rpc_error(q->call, VI_EINVAL, "which guest? `show` lists them");
    else if (take_place(q) && !remote_ask_roster(q->d, &question, done, q) && leave_place(q))
        rpc_error(q->call, VI_EAGAIN, BUSY);
}

void owner_ask_all(struct owner_request *q, void (*done)(struct roster *r))
{
    if (q && take_place(q) &&
        !remote_ask_roster(q->d, &(struct roster_question){.env = q->is.env}, done, q) &&
        leave_place(q))
        rpc_error(q->call, VI_EAGAIN, BUSY);
}

static void on_all(struct roster *r)
{
    struct owner_request *q = r->call;
    const struct env *e = owner_keep_own(r);
    if (!e)
        return;

    struct vi_writer *w = rpc_begin_map(q->call);
    put_text(w, "name", e->def.name);
    owners_write_grant(w, e);
    roster_write(w, r);
    rpc_end(q->call);
}

void owner_do_show(struct daemon *d, struct rpc_call *call)
{
    ask_roster(owner_request_new(d, call), false, on_all);
}

/* The same for somebody else's guest as for none. */
static void refuse_guest(struct owner_request *q, const struct roster *r)
{
    rpc_error(q->call, VI_EAUTH, "you have no guest `%s`%s: `show` lists yours", r->question.name,
              roster_first_missing(r) ? " on the hosts that answer" : "");
}

/* A console follows its guest by the UUID, also while no host lists that. */
static void on_located(struct roster *r)
{
    struct owner_request *q = r->call;
    if (!owner_keep_own(r))
        return;

    if (!r->n_rows && vi_id_parse(&q->guest, r->question.name)) {
        refuse_guest(q, r);
        return;
    }
    roster_write(rpc_begin_map(q->call), r);
    rpc_end(q->call);
}

void owner_do_locate(struct daemon *d, struct rpc_call *call)
{
    ask_roster(owner_request_new(d, call), true, on_located);
}

static void on_found(struct roster *r)
{
    struct owner_request *q = r->call;
    const struct roster_row *best = NULL;
    if (!owner_keep_own(r))
        return;

    for (unsigned i = 0; i < r->n_rows; i++)
        if (!best || !strcmp(r->row[i].is.state, "running"))
            best = &r->row[i];

    if (!best) {
        refuse_guest(q, r);
    } else if (best->is.status == STATUS_OFF && !strcmp(q->entry->name, "guest.reboot")) {
        rpc_error(q->call, VI_ESTATE, "%s is off: use `start`", best->is.name);
    } else {
        q->guest = best->is.id;
        q->host = r->host[best->host].id;
        q->abroad = r->host[best->host].domain[0];
        q->off = !best->is.vcpus;
        memcpy(q->name, best->is.name, sizeof q->name);
        places_keep_guest_name(q->d, &q->guest, q->name);
        q->found(q);
    }
}

void owner_find_guest(struct owner_request *q, void (*found)(struct owner_request *q))
{
    q->found = found;
    ask_roster(q, true, on_found);
}

void owner_call_host(struct owner_request *q, const char *method, const struct param *params,
                     rpc_done *done)
{
    const struct packed_params p = params_pack(params);

    remote_run(q->d, rpc_caller(q->call), &q->host, owners_method(q->d, method), p.bytes, p.len,
               done, q);
}

/* ---- operations ---- */

static void on_begun(void *arg, int err, const void *bytes, size_t len)
{
    struct owner_request *q = arg;
    struct vi_reader result;
    char id[DAEMON_NAME];

    if (q->snapshotting && !q->d->stopping)
        *q->snapshotting = false;
    if (owner_failed(q, err))
        return;

    vi_reader_init(&result, bytes, len);
    put_text(rpc_begin_map(q->call), "operation",
             vi_field_text(result, "operation", id, sizeof id));
    rpc_end(q->call);
}

/* Begins the operator's method of the same name. guests: NULL unless it is `env.resize`. */
static void begin(struct owner_request *q, const uint64_t *guests)
{
    const char *method = q->entry->name;
    char bridge[ENV_BRIDGE_MAX];
    const char *key = q->found ? "guest" : guests ? "env" : "name";
    const char *subject = q->found ? UUID_TEXT_OF(&q->guest)
                                   : owners_env_name(q->d, envs_by_id(q->d, &q->is.env), bridge);
    const struct packed_params p =
        PACKED(P_TEXT(key, subject), P_NUMBER_IF(guests, "guests", guests ? *guests : 0),
               P_TEXT_IF(q->nodes[0], "nodes", q->nodes),
               P_NUMBER_IF(q->run_time_s, "run_time_s", q->run_time_s), P_FLAG("only", q->only),
               P_TEXT_IF(q->surplus_id[0], "surplus_id", q->surplus_id),
               P_TEXT_IF(q->snapshot[0], "snapshot", q->snapshot),
               P_FLAG("force", q->force && rpc_takes(q->entry, "force")), P_FLAG("save", q->save),
               P_FLAG("anywhere", !strcmp(method, "guest.start")));

    const struct owned_operation o = {
        q->is.env, rpc_caller(q->call), q->found ? &q->host : NULL, method, p.bytes, p.len};
    operations_start_owned(q->d, &o, on_begun, q);
}

void owner_begin_for_guest(struct owner_request *q)
{
    begin(q, NULL);
}

void owner_begin_resize(struct owner_request *q)
{
    begin(q, &q->guests);
}

static void on_counted(struct roster *r)
{
    struct owner_request *q = r->call;
    const struct env *e = owner_keep_own(r);
    if (!e)
        return;

    unsigned running = roster_granted_vcpus(r, e), most = e->grant.max_running_vcpus, needed = 0;
    for (const struct roster_row *row = r->row; row < r->row + r->n_rows; row++)
        if (vi_id_equal(&row->is.id, &q->guest) && row->is.status == STATUS_OFF)
            needed = row->is.boot_vcpus;

    if (most && needed && running + needed > most)
        rpc_error(q->call, VI_EFULL, PROVISION_VCPUS_REFUSAL, e->def.name, most, running, needed);
    else
        begin(q, NULL);
}

static void start_within_limit(struct owner_request *q)
{
    const struct env *e = envs_by_id(q->d, &q->is.env);
    const int number = grant_node_number(e->def.name, q->name);
    const bool is_head = number == 0, takes_turns = e->grant.run_time_s || e->grant.max_run_time_s;

    if (number > 0 && takes_turns)
        rpc_error(q->call, VI_EAUTH, "start this node by its number, so that it takes its turn");
    else if (e->grant.max_running_vcpus && !is_head)
        owner_ask_all(q, on_counted);
    else
        begin(q, NULL);
}

void owner_do_guest(struct daemon *d, struct rpc_call *call)
{
    struct owner_request *q = owner_request_new(d, call);
    if (q)
        owner_find_guest(q, strcmp(q->entry->name, "guest.start") ? owner_begin_for_guest
                                                                  : start_within_limit);
}

void owner_do_env(struct daemon *d, struct rpc_call *call)
{
    struct owner_request *q = owner_request_new(d, call);
    if (!q || !rpc_copy_text(call, "nodes", q->nodes, sizeof q->nodes))
        return;

    const struct env *e = envs_by_id(d, &q->is.env);
    const unsigned most_s = e->grant.max_run_time_s;
    bool starts = rpc_takes(q->entry, "run_time_s");

    q->run_time_s =
        rpc_number_or(call, "run_time_s",
                      starts ? grant_default_run_time(&e->grant, e->migration.run_time_s) : 0);
    if (!q->run_time_s && vi_has_field(rpc_params(call), "run_time_s"))
        rpc_error(call, VI_EAUTH, "only the operator can take a run time off: give a longer one");
    else if (most_s && q->run_time_s > most_s)
        rpc_error(
            call, VI_EAUTH,
            "your grant allows a run time of at most %u:%02u:%02u: give a shorter one, or ask "
            "the operator",
            most_s / 3600, most_s / 60 % 60, most_s % 60);
    else
        begin(q, NULL);
}

void owner_do_resize(struct daemon *d, struct rpc_call *call)
{
    uint64_t guests = rpc_number_or(call, "guests", UINT64_MAX);
    struct owner_request *q = owner_request_new(d, call);
    if (!q || !rpc_copy_text(call, "surplus_id", q->surplus_id, sizeof q->surplus_id))
        return;

    unsigned most = envs_by_id(d, &q->is.env)->grant.max_guests;
    q->guests = guests;
    q->only = rpc_flag(call, "only");
    if (guests == UINT64_MAX)
        rpc_error(call, VI_EINVAL, "`guests` is missing");
    else if (guests > most)
        rpc_error(call, VI_EAUTH, "your grant allows at most %u node%s: ask the operator for more",
                  most, most == 1 ? "" : "s");
    else if (q->force)
        owner_resize_if_own(q);
    else
        owner_begin_resize(q);
}

static void write_surplus(struct vi_writer *w, struct vi_items names)
{
    char name[HV_NAME_MAX];

    put_array(w, "surplus");
    while (vi_items_next(&names)) {
        vi_read_cstr(&names.item, name, sizeof name);
        vi_write_str(w, name);
    }
    vi_close(w);
}

static void on_waited(void *arg, int err, const void *bytes, size_t len)
{
    struct owner_request *q = arg;
    struct vi_reader op;
    char text[DAEMON_NAME];
    if (owner_failed(q, err))
        return;

    vi_reader_init(&op, bytes, len);
    struct vi_reader job = vi_field_map(op, "progress");
    struct vi_items surplus = vi_field_items(job, "surplus");
    int code = (int)vi_field_number(vi_field_map(op, "error"), "code");

    struct vi_writer *w = rpc_begin_map(q->call);
    put_text(w, "state", vi_field_text(op, "state", text, sizeof text));
    put_uint(w, "version", (uint64_t)vi_field_number(op, "version"));
    if (vi_field_is(op, "step", "env.job")) {
        put_text(w, "phase", vi_field_text(job, "phase", text, sizeof text));
        put_uint(w, "done", (uint64_t)vi_field_number(job, "done"));
        put_uint(w, "total", (uint64_t)vi_field_number(job, "total"));
        owner_write_job(w, job);
    }
    if (surplus.left) {
        write_surplus(w, surplus);
        put_text(w, "surplus_id", vi_field_text(job, "surplus_id", text, sizeof text));
    }
    if (code) {
        char own[PROVISION_WHY];
        bool is_own = *vi_field_text(job, "refusal", own, sizeof own);

        /* A batch system must tell nodes that can never run together from a passing failure. */
        bool never_fits = vi_field_flag(job, "never_fits");

        vi_write_str(w, "error");
        vi_write_error(w, never_fits ? VI_EINVAL : code, VI_BY_CODE,
                       is_own ? own
                              : sentence_for(vi_field_text(op, "kind", text, sizeof text), code));
    }
    rpc_end(q->call);
}

void owner_do_wait(struct daemon *d, struct rpc_call *call)
{
    const char *id = rpc_text(call, "id");
    uint64_t after = rpc_number_or(call, "after", UINT64_MAX);
    struct owner_request *q = owner_request_new(d, call);
    if (!q)
        return;
    if (!operations_is_owned(d, id, &q->is.env)) {
        rpc_error(call, VI_EAUTH, "you have no such operation");
        return;
    }

    const struct packed_params p = PACKED(P_TEXT("id", id), P_NUMBER("after", after));
    rpc_run(owners_method(d, "operation.wait"), d, p.bytes, p.len, on_waited, q);
}

/* ---- usage ---- */

/* Not what earlier owners have used, nor the guests that the operator has kept. */
static bool is_owners_row(struct vi_reader row, const struct env_grant *g)
{
    return vi_has_field(row, "owner") ? vi_field_is(row, "owner", g->owner) : !g->guests.only_named;
}

/* only_of: NULL for all rows. */
static void copy_rows(struct vi_writer *w, struct vi_reader report, const char *key,
                      const struct env_grant *only_of)
{
    put_array(w, key);
    for (struct vi_items row = vi_field_items(report, key); vi_items_next(&row);)
        if (!only_of || is_owners_row(row.item, only_of))
            vi_write_encoded(w, row.item.p, (size_t)(row.rest.p - row.item.p));
    vi_close(w);
}

static void on_usage(void *arg, int err, const void *bytes, size_t len)
{
    struct owner_request *q = arg;
    const struct env *e = leave_place(q);
    struct vi_reader report;
    if (!e || owner_failed(q, err))
        return;

    vi_reader_init(&report, bytes, len);
    struct vi_writer *w = rpc_begin_map(q->call);
    copy_rows(w, report, "usage", &e->grant);
    copy_rows(w, report, "missing", NULL);
    rpc_end(q->call);
}

void owner_do_usage(struct daemon *d, struct rpc_call *call)
{
    const char *since = rpc_text(call, "since");
    const char *until = rpc_text(call, "until");
    struct owner_request *q = owner_request_new(d, call);
    if (!q || !take_place(q))
        return;

    const struct packed_params p =
        PACKED(P_ID("env", &q->is.env), P_TEXT("since", since), P_TEXT("until", until));
    rpc_run(owners_method(d, "usage"), d, p.bytes, p.len, on_usage, q);
}
