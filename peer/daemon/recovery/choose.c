/* The method `env.recover.choose`: an operator of the home says which copies go on. It tells one
 * living member after the other, because each host decides for the originals that it has. */
#include "peer/daemon/recovery/internal.h"

#include <stdio.h>
#include <string.h>

#include "peer/base/fail.h"
#include "peer/base/fields.h"
#include "peer/daemon/federation/abroad.h"

#define METHOD "env.recover.choose"

struct choosing {
    struct daemon *d;
    struct rpc_call *call;
    char name[DAEMON_NAME], choice[DAEMON_NAME];
    unsigned chosen; /* hosts that knew of a recovery */
    int err;
    char why[3 * WARNING_TEXT];
    unsigned n;
    struct vi_id host[CLAIM_PEERS]; /* that are still to be told */
};

/* ---- on each host ---- */

static bool is_open_one_of(const struct claim *c, const struct env *e)
{
    return !c->is.is_closed && vi_id_equal(&c->is.env, &e->def.id);
}

/* The latest recovery of each domain may still be undecided, but only one can be chosen. */
static int choose_here(struct choosing *o, const struct env *e, enum claim_choice choice)
{
    struct daemon *d = o->d;
    struct claim *latest = NULL;

    for (struct claim *c = NULL; (c = apart_next(d, c));) {
        if (!is_open_one_of(c, e))
            continue;
        bool is_waiting = daemon_now() < c->undecided_until;
        if (latest && is_waiting && choice == CHOICE_RECOVERED)
            return vi_fail(VI_ESTATE, o->why, sizeof o->why,
                           "%s was recovered twice, in %s and in %s: choose one with `violin env "
                           "allow %s RECEIVER --recover`",
                           o->name, c->is.domain, latest->is.domain, o->name);
        if (!latest || is_waiting)
            latest = c;
    }
    if (!latest)
        return 0;

    recovery_read_facts(d, latest, e);
    if (!claim_choose(latest, choice))
        return vi_fail(VI_ESTATE, o->why, sizeof o->why,
                       "%s has decided for the %s guests of %s, and the others may have yielded",
                       d->me.name, claim_is_accepted(latest) ? "recovered" : "original", o->name);
    o->chosen++;
    if (apart_store(d, latest))
        return vi_fail(VI_EIO, o->why, sizeof o->why, "%s", store_error(d->store));
    return 0;
}

/* ---- on the host that has the command ---- */

static void answer(const struct choosing *o)
{
    put_uint(rpc_begin_map(o->call), "hosts", o->chosen);
    rpc_end(o->call);
}

static void conclude(const struct choosing *o)
{
    if (o->err)
        rpc_error(o->call, o->err, "not every host has the choice, so repeat it: %s", o->why);
    else if (!o->chosen)
        rpc_error(o->call, VI_ESTATE,
                  "no host has heard of a recovery of %s: `violin status` warns once one has",
                  o->name);
    else
        answer(o);
}

static void tell_next(struct choosing *o);

/* An older host knows of no recovery, and the receiver warns of that. */
static void on_told(void *arg, int err, const void *bytes, size_t len)
{
    struct choosing *o = arg;
    struct vi_reader r;

    vi_reader_init(&r, bytes, len);
    if (!err)
        o->chosen += vi_field_number(r, "hosts") > 0;
    else if (err != VI_EUNSUPPORTED && !o->err)
        o->err = vi_fail(err, o->why, sizeof o->why, "%.*s", (int)len, (const char *)bytes);
    tell_next(o);
}

static void tell_next(struct choosing *o)
{
    uint8_t params[3 * DAEMON_NAME];
    struct vi_writer w;

    if (o->n && o->d->stopping)
        o->err = vi_fail(VI_ECANCELED, o->why, sizeof o->why, "the peer is stopping");
    if (!o->n || o->d->stopping) {
        conclude(o);
        return;
    }

    vi_writer_init(&w, params, sizeof params);
    vi_write_map(&w, 3);
    put_text(&w, "name", o->name);
    put_text(&w, "choice", o->choice);
    put_uint(&w, "here", 1);

    const struct rpc_entry *e = rpc_find(o->d->recovery->methods, METHOD, strlen(METHOD));
    const struct rpc_caller *by = rpc_caller(o->call);
    const struct vi_id host = o->host[--o->n];
    struct rpc_call *call = rpc_call_new(on_told, o);
    if (call && by)
        rpc_attribute(call, o->d, by, e, (struct vi_reader){params, params + w.len, 0}, &host);
    if (call)
        remote_forward(o->d, call, &host, e, params, w.len);
}

static void find_hosts(struct choosing *o, const struct env *e)
{
    bool tells_all = gossip_alive(o->d->gossip) <= CLAIM_PEERS;
    struct gossip_member m;

    for (size_t pos = 0; o->n < CLAIM_PEERS && gossip_member_next(o->d->gossip, &pos, &m);)
        if (!m.self && member_may_live(&m) &&
            (tells_all || envs_has_host(e, &m.id) || federation_is_representative(&m)))
            o->host[o->n++] = m.id;
}

static bool check_order(const struct choosing *o, const struct env *e)
{
    if (strcmp(o->choice, "recovered") != 0 && strcmp(o->choice, "original") != 0)
        return rpc_refuse(o->call, VI_EINVAL, "`%s` is not a choice: use `recovered` or `original`",
                          o->choice);
    if (!e)
        return rpc_refuse(o->call, VI_ENOTFOUND, "there is no environment `%s`", o->name);
    return abroad_is_ours(o->d, e) ||
           rpc_refuse(o->call, VI_EAUTH, "%s belongs to the domain %s: only that domain chooses",
                      o->name, e->def.home);
}

void recovery_do_choose(struct daemon *d, struct rpc_call *call)
{
    struct choosing *o = rpc_state(call, sizeof *o);
    uint64_t here = 0;

    if (!o || !rpc_param_text(call, "name", true, o->name, sizeof o->name) ||
        !rpc_param_text(call, "choice", true, o->choice, sizeof o->choice) ||
        !rpc_param_uint(call, "here", 1, &here))
        return;
    o->d = d;
    o->call = call;

    const struct env *e = envs_by_name(d, o->name);
    enum claim_choice choice = strcmp(o->choice, "original") ? CHOICE_RECOVERED : CHOICE_ORIGINAL;
    if (!check_order(o, e) || rpc_failed(call, choose_here(o, e, choice), o->why))
        return;

    if (here) {
        answer(o);
    } else {
        find_hosts(o, e);
        tell_next(o);
    }
}
