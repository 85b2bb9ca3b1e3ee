/* The methods that change a schedule or delete points. All are RPC_ROOT, so no other host can call
 * them, whatever its rights. */
#include <stdio.h>
#include <string.h>

#include "peer/daemon/remote/choosing.h"
#include "peer/daemon/envs/named.h"
#include "peer/daemon/replicas/internal.h"

static bool is_ready(struct daemon *d, struct rpc_call *call)
{
    return (replicas_are_known(d) && host_disks(d)->known) ||
           rpc_refuse(call, VI_EAGAIN, "%s doesn't know its storage yet: see `violin status`",
                      d->me.name);
}

static void answer(struct daemon *d, struct rpc_call *call, const struct replication *r)
{
    replication_write(rpc_begin_map(call), d, r);
    rpc_end(call);
}

static void refuse_for_store(struct daemon *d, struct rpc_call *call)
{
    rpc_error(call, VI_EIO, "the schedule can't be stored: %s", store_error(d->store));
}

/* ---- env.replicate ---- */

static bool begin_record(struct daemon *d, struct rpc_call *call, const struct env *e,
                         struct replication_record *is)
{
    char why[REPLICA_WHY];

    if (rpc_failed(call, replication_obstacle(d, e, why, sizeof why), why))
        return false;
    if (store_count(d->store, STORE_REPLICATION) >= REPLICATIONS_MAX)
        return rpc_refuse(call, VI_EFULL, "%s has replicas of %d environments, which is the limit",
                          d->me.name, REPLICATIONS_MAX);

    *is = (struct replication_record){.env = e->def.id, .every_s = SCHEDULE_DEFAULT_S};
    memcpy(is->name, e->def.name, sizeof is->name);
    memcpy(is->home, e->def.home, sizeof is->home);
    return retention_parse(&is->keep, RETENTION_DEFAULT);
}

/* An environment that was created anew gets a schedule of its own. */
static bool find_record(struct daemon *d, struct rpc_call *call, struct replication_record *is)
{
    const char *name = rpc_text(call, "env");

    if (envs_refuse_ambiguous(d, call, name))
        return false;

    const struct env *e = envs_by_name(d, name);
    const struct replication *r = e ? replicas_of_env(d, &e->def.id) : replicas_by_name(d, name);
    if (!r && !e)
        return rpc_refuse(call, VI_ENOTFOUND,
                          "there is no environment `%s`. If it is another domain's, use `violin "
                          "env allow NAME %s --replicas` there",
                          name, d->me.cert.domain);
    if (!r)
        return begin_record(d, call, e, is);
    if (envs_successor(d, &r->is.env))
        return rpc_refuse(call, VI_ESTATE, "this domain has adopted %s: replicate `%s` instead",
                          name, envs_successor(d, &r->is.env)->def.name);

    *is = r->is;
    return !is->is_removed ||
           rpc_refuse(call, VI_EAGAIN, "the points of %s are still being deleted", is->name);
}

static bool read_settings(struct rpc_call *call, struct replication_record *is)
{
    uint64_t every_s = rpc_number_or(call, "every_s", is->every_s);
    uint64_t quota = rpc_number_or(call, "quota", is->quota * DISK_SECTOR);
    uint64_t checks = rpc_number_or(call, "checks", !is->skips_check);
    const char *keep = rpc_text(call, "keep");

    if (every_s < SCHEDULE_LEAST_S)
        return rpc_refuse(call, VI_EINVAL, "rounds are at least %d seconds apart",
                          SCHEDULE_LEAST_S);
    if (keep[0] && !retention_parse(&is->keep, keep))
        return rpc_refuse(call, VI_EINVAL,
                          "`%s` is not a list of points to keep: use one like `4,24h,7d,4w,6m`, "
                          "with at most %d points in all",
                          keep, RETENTION_MOST);

    is->every_s = (uint32_t)every_s;
    is->quota = quota / DISK_SECTOR;
    is->skips_check = !checks;
    return true;
}

static void answer_check(struct daemon *d, struct rpc_call *call,
                         const struct replication_record *is)
{
    const struct replication *r = replicas_of_env(d, &is->env);
    const struct replica *sorted[REPLICAS_MAX];
    unsigned n = r ? replicas_sorted(r, sorted) : 0, sum = 0;
    /* Just after a round, the present rule has a point too many, and that goes in any case. */
    bool is_new_rule = r && memcmp(&r->is.keep, &is->keep, sizeof is->keep) != 0;
    struct vi_writer *w = rpc_begin_map(call);
    char keep[RETENTION_TEXT];

    put_text(w, "keep", retention_format(&is->keep, keep));
    put_array(w, "guests");
    for (unsigned i = 0; i < n; i++) {
        unsigned surplus = is_new_rule ? prune_count(d, sorted[i], &is->keep) : 0;

        vi_open_map(w);
        put_text(w, "name", sorted[i]->name);
        put_uint(w, "surplus", surplus);
        vi_close(w);
        sum += surplus;
    }
    vi_close(w);
    put_uint(w, "surplus", sum);
    rpc_end(call);
}

static void replicate(struct daemon *d, struct rpc_call *call, const struct guest_choice *chosen)
{
    bool check = rpc_flag(call, "check");
    bool now = rpc_flag(call, "now");
    bool verify = rpc_flag(call, "verify");
    bool force = rpc_flag(call, "force");
    bool hold = rpc_flag(call, "hold");
    struct replication_record is;

    if (!is_ready(d, call) || !find_record(d, call, &is) || !read_settings(call, &is))
        return;
    if (check) {
        answer_check(d, call, &is);
        return;
    }

    bool chooses_anew = chosen && !choice_equal(chosen, &is.chosen);
    if (chosen)
        is.chosen = *chosen;
    is.is_stopped = is.is_found = false;
    struct replication *r = replication_put(d, &is);
    if (!r) {
        refuse_for_store(d, call);
        return;
    }

    struct replica *guest;
    replication_reschedule(d, r);
    LIST_FOREACH (guest, &r->replicas, link)
        (void)replica_leave_out_if_unchosen(guest);
    if (now) {
        r->verifies_all = verify || (r->verifies_all && replication_is_awaited(r));
        r->holds = hold || (r->holds && replication_is_awaited(r));
        r->accepts_older = force;
        schedule_ask(&r->schedule, daemon_now());
    }

    /* Only a survey shows how many guests there are, and so whether `--keep` passes a limit. It
     * also finds those that are chosen. */
    replication_answer(d, r);
    r->call = call;
    if (!LIST_EMPTY(&r->replicas) && !chooses_anew)
        replication_answer(d, r);
}

void replicas_do_replicate(struct daemon *d, struct rpc_call *call)
{
    struct replication_record is;

    if (is_ready(d, call) && find_record(d, call, &is))
        remote_choose(d, call, envs_by_id(d, &is.env), &is.chosen, replicate);
}

/* ---- ending ---- */

/* A source whose receiver is gone for good stops waiting for it. True: the call is answered. */
static bool stop_expecting(struct daemon *d, struct rpc_call *call)
{
    const struct env *e = envs_by_name(d, rpc_text(call, "env"));
    unsigned n = e ? readers_forget_silent(d, &e->def.id) : 0;
    if (!n)
        return false;

    struct vi_writer *w = rpc_begin_map(call);
    put_text(w, "environment", e->def.name);
    put_uint(w, "forgotten_receivers", n);
    rpc_end(call);
    return true;
}

/* The sources keep their bases, so that the rounds can go on with only the changes. */
void replicas_do_stop(struct daemon *d, struct rpc_call *call)
{
    if (stop_expecting(d, call))
        return;

    struct replication *r = replication_of_call(d, call);
    if (r && replicas_stop(d, r))
        refuse_for_store(d, call);
    else if (r)
        answer(d, call, r);
}

/* False: the call has its error. */
static bool is_unheld(struct rpc_call *call, const char *guest, const struct point *p)
{
    return !p->label.is_held ||
           rpc_refuse(call, VI_ESTATE,
                      "%s@%s is held: use `violin guest points %s --release %s` first", guest,
                      p->label.name, guest, p->label.name);
}

static bool holds_none(const struct daemon *d, struct rpc_call *call, const struct replica *r)
{
    const struct point *p;
    char guest[HV_FULL_NAME_MAX];

    for (unsigned pos = 0; (p = replica_next_point(d, r, &pos));)
        if (!is_unheld(call, replica_full_name(d, r, p->label.guest.name, guest), p))
            return false;
    return true;
}

void replicas_do_remove(struct daemon *d, struct rpc_call *call)
{
    struct replication *r = replication_of_call(d, call);
    const struct replica *guest;

    if (!r)
        return;
    LIST_FOREACH (guest, &r->replicas, link)
        if (!holds_none(d, call, guest))
            return;

    struct replication_record next = r->is;
    next.is_stopped = next.is_removed = true;
    if (replicas_stop(d, r) || !replication_put(d, &next)) {
        refuse_for_store(d, call);
        return;
    }
    survey_take_leave(d, r, true);
    answer(d, call, r);
}

void replicas_do_point_remove(struct daemon *d, struct rpc_call *call)
{
    const char *guest = rpc_text(call, "guest");
    const struct point *p = point_of_call(d, call);

    if (!p)
        return;

    if (!vi_id_is_zero(&d->replicas->removal.point))
        rpc_error(call, VI_EAGAIN, "another point is being removed: try again");
    else if (rounds_have(d, &p->is.id)) /* it would count as failed */
        rpc_error(call, VI_EAGAIN, "a round is using the point: try again");
    else if (is_unheld(call, guest, p))
        prune_remove(d, p, call);
}

void replicas_do_purge(struct daemon *d, struct rpc_call *call)
{
    const char *guest = rpc_text(call, "guest");
    unsigned n = 0;

    if (!is_ready(d, call) || replicas_refuse_bare_name(d, call, guest))
        return;
    if (d->replicas->purge) {
        rpc_error(call, VI_EAGAIN, "another guest's points are being removed: try again");
        return;
    }

    for (const struct replica *r = NULL; (r = replica_next_meant(d, r, guest, OF_NAMED_DOMAIN));) {
        if (r->gone_since && !holds_none(d, call, r))
            return;
        n += r->gone_since != 0;
    }
    if (!n) {
        rpc_error(call, VI_ESTATE,
                  "`violin env replicas` shows no guest `%s` as `gone`: only a removed guest's "
                  "points go all at once",
                  guest);
        return;
    }

    for (struct replica *r = NULL; (r = replica_next_meant(d, r, guest, OF_NAMED_DOMAIN));)
        r->is_purged = r->gone_since != 0;
    d->replicas->purge = call;
    prune_consider(d, NULL);
}

/* ---- holding ---- */

/* A release is the operator's word that the source was right. */
static int set_held(struct daemon *d, const struct point *p, bool is_held)
{
    struct point_label label = p->label;

    if (label.is_held == is_held)
        return 0;

    label.is_held = is_held;
    label.is_disputed = false;
    prune_consider(d, NULL);
    return points_relabel(d, p, &label);
}

void replicas_do_point_hold(struct daemon *d, struct rpc_call *call)
{
    bool holds = rpc_number_or(call, "hold", 1);
    const struct point *p = point_of_call(d, call);

    if (!p)
        return;
    if (vi_id_equal(&d->replicas->removal.point, &p->is.id) ||
        replicas_of_env(d, &p->is.env)->is.is_removed) {
        rpc_error(call, VI_ENOTFOUND, "the point %s is being removed", p->label.name);
        return;
    }
    bool was_held = p->label.is_held;
    if (rpc_failed(call, set_held(d, p, holds), "its description can't be stored"))
        return;

    struct vi_writer *w = rpc_begin_map(call);
    put_text(w, "name", p->label.name);
    put_bool(w, "held", p->label.is_held);
    put_bool(w, "changed", p->label.is_held != was_held);
    rpc_end(call);
}
