/* The method `env.recover.choose`: an operator of the home says which copies go on. It tells one
 * living member after the other, because each host decides for the originals that it has.
 *
 * The receiver's questions may not have reached all of them yet. Those that knew of no recovery are
 * told a second time, with the one that the others have named. */
#include "peer/daemon/recovery/internal.h"

#include <stdio.h>
#include <string.h>

#include "peer/base/assert.h"
#include "peer/base/fail.h"
#include "peer/base/fields.h"
#include "peer/daemon/federation/abroad.h"

#define METHOD "env.recover.choose"

struct host_list {
    unsigned n;
    struct vi_id id[CLAIM_PEERS];
};

struct choosing {
    struct daemon *d;
    struct rpc_call *call;
    char name[DAEMON_NAME], choice[DAEMON_NAME];
    unsigned chosen; /* hosts that knew of a recovery */
    int err;
    char why[3 * WARNING_TEXT];

    uint64_t epoch; /* with the domain, the recovery that is meant; 0: none is known yet */
    char domain[CLAIM_DOMAIN];

    struct host_list untold, unaware;
    bool is_second_time;
};

/* ---- on each host ---- */

static bool is_open_one_of(const struct claim *c, const struct env *e)
{
    return !c->is.is_closed && vi_id_equal(&c->is.env, &e->def.id);
}

/* The latest recovery of each domain may still be undecided, but only one can be chosen. */
static int choose_here(struct choosing *o, const struct env *e)
{
    enum claim_choice choice = strcmp(o->choice, "original") ? CHOICE_RECOVERED : CHOICE_ORIGINAL;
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
    if (!latest && o->epoch && !apart_find(d, &e->def.id, o->epoch, o->domain)) {
        if (!(latest = apart_add(d, &e->def.id, o->epoch, o->domain)))
            return vi_fail(VI_ENOMEM, o->why, sizeof o->why, "%s is out of memory", d->me.name);
        claim_expect_questions(latest, daemon_now());
    }
    if (!latest) { /* the receiver may be silent, or have adopted them */
        o->chosen += choice == CHOICE_ORIGINAL && recovery_release(d, e);
        return 0;
    }

    recovery_read_facts(d, latest, e);
    if (!claim_choose(latest, choice))
        return vi_fail(VI_ESTATE, o->why, sizeof o->why,
                       "%s has decided for the %s guests of %s, and the others may have yielded",
                       d->me.name, claim_is_accepted(latest) ? "recovered" : "original", o->name);
    o->chosen += !o->is_second_time;
    o->epoch = latest->is.epoch;
    snprintf(o->domain, sizeof o->domain, "%s", latest->is.domain);
    if (apart_store(d, latest))
        return vi_fail(VI_EIO, o->why, sizeof o->why, "%s", store_error(d->store));
    if (choice == CHOICE_ORIGINAL)
        (void)recovery_release(d, e);
    return 0;
}

/* ---- on the host that has the command ---- */

static void answer(const struct choosing *o)
{
    struct vi_writer *w = rpc_begin_map(o->call);

    put_uint(w, "hosts", o->chosen);
    put_uint(w, "epoch", o->epoch);
    put_text(w, "domain", o->domain);
    rpc_end(o->call);
}

static void conclude(const struct choosing *o)
{
    if (o->err)
        rpc_error(o->call, o->err, "not every host has the choice, so repeat it: %s", o->why);
    else if (!o->chosen)
        rpc_error(o->call, VI_ESTATE,
                  "no host has heard of a recovery of %s: if a receiver has made one, try again "
                  "when that is in reach",
                  o->name);
    else
        answer(o);
}

static void tell_next(struct choosing *o);

/* A host whose answer lacks `epoch` would refuse that as a parameter. */
static void take_answer(struct choosing *o, struct vi_reader answer)
{
    struct vi_reader epoch = vi_field(answer, "epoch");
    bool has_known = vi_field_number(answer, "hosts") > 0;

    o->chosen += has_known;
    if (!vi_has_field(answer, "epoch"))
        return;
    if (!has_known) {
        o->unaware.id[o->unaware.n++] = o->untold.id[o->untold.n];
    } else if (!o->epoch) {
        o->epoch = vi_read_uint(&epoch, INT64_MAX);
        vi_field_text(answer, "domain", o->domain, sizeof o->domain);
    }
}

static void on_told(void *arg, int err, const void *bytes, size_t len)
{
    struct choosing *o = arg;
    struct vi_reader r;

    vi_reader_init(&r, bytes, len);
    if (!err && !o->is_second_time)
        take_answer(o, r);
    else if (err && !o->err)
        o->err = vi_fail(err, o->why, sizeof o->why, "%.*s", (int)len, (const char *)bytes);
    tell_next(o);
}

static void begin_second_time(struct choosing *o)
{
    const struct env *e = envs_by_name(o->d, o->name);

    VI_ASSERT(o->epoch && !o->untold.n);
    o->is_second_time = true;
    o->untold = o->unaware;
    if (e)
        o->err = choose_here(o, e);
}

static void tell_next(struct choosing *o)
{
    if (!o->untold.n && !o->is_second_time && o->epoch && !o->err && !o->d->stopping)
        begin_second_time(o);
    if (o->untold.n && o->d->stopping)
        o->err = vi_fail(VI_ECANCELED, o->why, sizeof o->why, "the peer is stopping");
    if (!o->untold.n || o->d->stopping) {
        conclude(o);
        return;
    }

    const struct packed_params p =
        PACKED(P_TEXT("name", o->name), P_TEXT("choice", o->choice), P_NUMBER("here", 1),
               P_NUMBER_IF(o->is_second_time, "epoch", o->epoch),
               P_TEXT_IF(o->is_second_time, "domain", o->domain));

    const struct rpc_entry *e = rpc_find(o->d->recovery->methods, METHOD);
    const struct vi_id host = o->untold.id[--o->untold.n];
    remote_run(o->d, rpc_caller(o->call), &host, e, p.bytes, p.len, on_told, o);
}

static void find_hosts(struct choosing *o, const struct env *e)
{
    bool tells_all = gossip_alive(o->d->gossip) <= CLAIM_PEERS;
    struct gossip_member m;

    for (size_t pos = 0; o->untold.n < CLAIM_PEERS && gossip_member_next(o->d->gossip, &pos, &m);)
        if (!m.self && member_may_live(&m) &&
            (tells_all || envs_has_host(e, &m.id) || federation_is_representative(&m)))
            o->untold.id[o->untold.n++] = m.id;
}

static bool check_order(const struct choosing *o, const struct env *e)
{
    if (strcmp(o->choice, "recovered") != 0 && strcmp(o->choice, "original") != 0)
        return rpc_refuse(o->call, VI_EINVAL, "`%s` is not a choice: use `recovered` or `original`",
                          o->choice);
    if (!o->epoch != !o->domain[0])
        return rpc_refuse(o->call, VI_EINVAL, "`epoch` and `domain` go together");
    if (!e)
        return rpc_refuse(o->call, VI_ENOTFOUND, "there is no environment `%s`", o->name);
    return abroad_is_ours(o->d, e) ||
           rpc_refuse(o->call, VI_EAUTH, "%s belongs to the domain %s: only that domain chooses",
                      o->name, e->def.home);
}

void recovery_do_choose(struct daemon *d, struct rpc_call *call)
{
    bool here = rpc_flag(call, "here");
    struct choosing *o = rpc_state(call, sizeof *o);

    if (!o || !rpc_copy_text(call, "name", o->name, sizeof o->name) ||
        !rpc_copy_text(call, "choice", o->choice, sizeof o->choice) ||
        !rpc_copy_text(call, "domain", o->domain, sizeof o->domain))
        return;
    o->epoch = rpc_number(call, "epoch");
    o->d = d;
    o->call = call;

    const struct env *e = envs_by_name(d, o->name);
    if (!check_order(o, e) || rpc_failed(call, choose_here(o, e), o->why))
        return;

    if (here) {
        answer(o);
    } else {
        find_hosts(o, e);
        tell_next(o);
    }
}
