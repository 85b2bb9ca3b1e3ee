/* `env.move` with an environment's own home as the destination. Each call begins one step: a move
 * of the guests that run in one domain, or else the migration of one guest that is off, to this
 * host. Its operation repeats the call until none is left (peer/common/operation/recall.c). */
#include "peer/daemon/remote/internal.h"

#include <string.h>

#include "peer/base/err.h"
#include "peer/base/fields.h"
#include "peer/daemon/envmove/recall.h"
#include "peer/daemon/federation/abroad.h"
#include "peer/daemon/core/rpc_takes.h"

#define AWAITED VI_MIN /* only a host that takes part in an environment is offered its guests */

/* ---- in the hosting domain; remote_narrow() has checked the parameters ---- */

static struct vi_id id_param(struct rpc_call *call, const char *key)
{
    char text[VI_ID_TEXT];
    struct vi_id id;
    vi_field_text(rpc_params(call), key, text, sizeof text);
    return vi_id_parse(&id, text) ? (struct vi_id){0} : id;
}

static void do_env_recall(struct daemon *d, struct rpc_call *call)
{
    struct vi_id env = id_param(call, "env");
    envmove_recall(d, call, envs_by_id(d, &env));
}

static void do_guest_recall(struct daemon *d, struct rpc_call *call)
{
    struct vi_id guest = id_param(call, "guest"), to = id_param(call, "to");
    struct kept_guest *g = keeper_find(d->keeper, &guest);
    struct guest_status s = guest_status(d->keeper, &guest);
    char why[HANDOVER_WHY] = "";
    int err = VI_EREFUSED;

    if (!guest_stays_off(&s) || !envs_has_host(envs_by_id(d, &g->is.env), &to)) {
        rpc_error(call, VI_EAGAIN, "%s can't leave %s yet: try again in a moment", g->is.name,
                  d->me.cert.domain);
        return;
    }

    const struct host_pin *pin = host_pinned(d, &guest, g->is.name);
    if (pin) {
        snprintf(why, sizeof why, "%s", pin->why);
    } else {
        g->watch.moves_off = true;
        err = handover_start_off(d, &guest, &to, HANDOVER_STAYS_OFF, "its home recalls it",
                                 &(struct handover_wish){0}, why, sizeof why);
    }
    if (err)
        rpc_error(call, err, "%s stays in %s: %s", g->is.name, d->me.cert.domain, why);
    else
        (void)handover_join(d, &guest, &to, call);
}

enum { ENV_RECALL, GUEST_RECALL };
const struct rpc_entry remote_recall_methods[] = {
    [ENV_RECALL] = {"env.recall", do_env_recall, RPC_OPERATE, TAKES(TEXT("env"))},
    [GUEST_RECALL] = {"guest.recall", do_guest_recall, RPC_OPERATE,
                      TAKES(TEXT("guest"), TEXT("to"))},
    {.name = NULL}};

/* ---- at home ---- */

struct recall {
    struct daemon *d;
    struct rpc_call *call;
    struct vi_id host, representative;
    unsigned abroad;
    bool off;
    struct packed_params params;
};

static rpc_done on_begun;

static void ask(struct recall *c, const struct vi_id *host)
{
    c->host = *host;
    remote_run(c->d, rpc_caller(c->call), host, &remote_recall_methods[c->off], c->params.bytes,
               c->params.len, on_begun, c);
}

static void on_begun(void *arg, int err, const void *bytes, size_t len)
{
    struct recall *c = arg;
    struct vi_reader result;
    char id[VI_ID_TEXT];
    if (err == VI_EAUTH && !c->off && !vi_id_equal(&c->host, &c->representative)) {
        ask(c, &c->representative); /* the guest's host may lack the right to order moves */
        return;
    }
    if (err == VI_ENOTFOUND && c->off)
        err = VI_EAGAIN; /* it has just left or been removed, which the next roster shows */
    if (err) {
        /* VI_EINVAL would pass for the recall's end. */
        rpc_pass_error(c->call, err == VI_EINVAL ? VI_ESTATE : err, bytes, len);
        return;
    }

    vi_reader_init(&result, bytes, len);
    struct vi_writer *w = rpc_begin_map(c->call);
    put_text_if_any(w, "id", vi_field_text(result, "id", id, sizeof id));
    put_text_if_any(w, "handover", vi_field_text(result, "handover", id, sizeof id));
    put_id(w, "host_id", &c->host);
    put_uint(w, "abroad", c->abroad);
    rpc_end(c->call);
}

static void begin_step(const struct roster *r, const struct roster_row *row, struct env *e)
{
    struct recall *c = r->call;
    bool off = row->is.status == STATUS_OFF;
    const struct roster_host *h = &r->host[row->host];
    const struct federation_domain *f = federation_find(c->d, h->domain);

    c->params = off ? PACKED(P_ID("guest", &row->is.id), P_ID("to", &c->d->me.id))
                    : PACKED(P_ID("env", &e->def.id));
    if (off) {
        e->recalls_until = daemon_now() + AWAITED;
        envs_publish(c->d);
    }

    c->representative = h->id;
    if (f && f->view.version)
        cert_peer_id(&c->representative, f->view.rep.ed);
    c->off = off;
    c->abroad = r->n_rows;
    ask(c, &h->id);
}

static const struct roster_row *first_that_is(const struct roster *r, enum guest_state state)
{
    for (unsigned i = 0; i < r->n_rows; i++)
        if (r->row[i].is.status == state)
            return &r->row[i];
    return NULL;
}

static void on_roster(struct roster *r)
{
    struct recall *c = r->call;
    struct env *e = envs_by_id(c->d, &r->question.env);
    const struct roster_row *row = first_that_is(r, STATUS_RUNNING);
    const struct roster_host *missing = roster_first_missing(r);
    char name[DAEMON_NAME];
    if (!row)
        row = first_that_is(r, STATUS_OFF);

    if (e && !r->n_rows && !missing) { /* each recall ends so, and that is no failure to record */
        (void)rpc_hand_caller_on(c->call);
        e->recalls_until = 0;
    }

    if (!e)
        rpc_error(c->call, VI_ENOTFOUND, "the environment was removed meanwhile");
    else if (row && !env_allows(&e->def, r->host[row->host].domain))
        rpc_error(c->call, VI_ESTATE,
                  "%s can't leave a denied domain: use `violin env allow %s %s`", row->is.name,
                  e->def.name, r->host[row->host].domain);
    else if (row)
        begin_step(r, row, e);
    else if (r->n_rows)
        rpc_error(c->call, VI_EAGAIN, "%s is %s on %s: try again when it runs or is off",
                  r->row->is.name, guest_state_name(r->row->is.status),
                  roster_host_name(r, &r->host[r->row->host], name));
    else if (missing)
        rpc_error(c->call, missing->reply == ROSTER_PARTLY ? VI_EAGAIN : VI_ESTATE,
                  "%s %s, and may have guests of %s: `violin env move %s@%s %s` in that domain "
                  "sends them home",
                  roster_host_name(r, missing, name), roster_reply_text(missing->reply),
                  e->def.name, e->def.name, e->def.home, e->def.home);
    else
        rpc_error_for(c->call, VI_NONE_ABROAD, VI_EINVAL,
                      "%s is this domain, and no guest of %s is in another one", e->def.home,
                      e->def.name);
}

void remote_do_env_move(struct daemon *d, struct rpc_call *call)
{
    char name[DAEMON_NAME];
    struct vi_reader params = rpc_params(call);
    const struct env *e = envs_by_name(d, vi_field_text(params, "name", name, sizeof name));
    struct recall *c;

    if (!abroad_is_ours(d, e) || !vi_field_is(params, "domain", e->def.home)) {
        envmove_do_env_move(d, call);
    } else if ((c = rpc_state(call, sizeof *c))) {
        *c = (struct recall){.d = d, .call = call};
        if (!remote_ask_abroad(d, e, on_roster, c))
            rpc_busy(call);
    }
}
