/* The commands for snapshots. Each finds the hosts, adds up their tallies in a first round, and
 * then leads them through its steps. A guest's command has only this host. */
#include "peer/daemon/snapshots/internal.h"

#include <math.h>
#include <stdio.h>
#include <string.h>

#include "peer/base/fail.h"
#include "peer/base/fields.h"
#include "peer/base/text.h"
#include "peer/daemon/envs/lookup.h"
#include "peer/daemon/envs/named.h"
#include "peer/daemon/host/quiesce.h"
#include "peer/daemon/snapshots/round.h"

#define WHY          500
#define RETRY_WITHIN (30 * VI_SEC)

enum verb { LISTS, TAKES, REMOVES, ROLLS_BACK };

struct order {
    struct daemon *d;
    struct rpc_call *call;
    enum verb verb;
    bool of_env, tallied, pumps;
    uint64_t force, check;
    uint64_t frozen; /* guests whose file systems were */
    unsigned n_failures;
    char failure[FAILURES_TOLD][QUIESCE_FAILURE]; /* why others weren't */
    char subject[DAEMON_NAME], name[DAEMON_NAME];
    char why[WHY];         /* of the round's error */
    enum vi_reason reason; /* the same, for one guest */
    char lacking[WHY];     /* why some guests can't be reached */
    struct tally_row snapshot;
    struct tally tally, answer;
    struct round round;
    struct order_host {
        struct order *order;
        struct vi_id id;
        uint32_t guests;
        bool remembers; /* one of them is off, and left to `xl` */
        bool answers, has_nothing_to_remove, has_disks_to_roll_back;
    } host[ROUND_HOSTS];
};

static void pump(struct order *o);

/* ---- the result ---- */

static void write_row(struct vi_writer *w, const struct order *o, const struct tally_row *row)
{
    put_text(w, "name", row->name);
    put_id(w, "id", &row->id);
    put_number(w, "at", (double)row->taken / VI_SEC);
    put_number(w, "age_s", fmax(0, (double)vi_clock_wall() - (double)row->taken) / VI_SEC);
    put_text(w, "scope", row->of_guests ? "environment" : "guest");
    put_uint(w, "guests", row->guests);
    put_uint(w, "disks", row->disks);
    if (row->sectors)
        put_uint(w, "size", row->sectors * DISK_SECTOR);
    put_text_if_any(w, "partial", tally_gap(&o->tally, row, o->of_env));
}

static void write_freezes(struct vi_writer *w, const struct order *o)
{
    if (o->frozen)
        put_uint(w, "frozen", o->frozen);
    if (!o->n_failures)
        return;

    put_array(w, "not_frozen");
    for (unsigned i = 0; i < o->n_failures; i++)
        vi_write_str(w, o->failure[i]);
    vi_close(w);
}

static void answer(struct order *o, unsigned of_guests)
{
    struct vi_writer *w = rpc_begin_map(o->call);

    if (o->verb == LISTS) {
        put_array(w, "snapshots");
        for (unsigned i = 0; i < o->tally.n; i++) {
            vi_open_map(w);
            write_row(w, o, &o->tally.row[i]);
            vi_close(w);
        }
        vi_close(w);
        if (of_guests)
            put_uint(w, "guest_snapshots", of_guests);
        put_flag(w, "on_standby", o->tally.protected && o->tally.covered == o->tally.protected);
        if (o->tally.wait_ms)
            put_number(w, "wait_s", o->tally.wait_ms / 1000.0);
    } else {
        write_row(w, o, &o->snapshot);
    }
    write_freezes(w, o);
    put_flag(w, "protected", o->tally.protected);
    put_text_if_any(w, "missing", o->lacking);
    rpc_end(o->call);
}

static void note_put_off(const struct order *o)
{
    struct snapshots *all = o->d->snapshots;
    struct put_off_removal *r = &all->put_off[all->n_put_off++ % PUT_OFF_REMOVALS];

    memcpy(r->env, o->subject, sizeof r->env);
    r->snapshot = o->snapshot;
    r->until = daemon_now() + RETRY_WITHIN;
}

/* Forgets the earlier tries of this removal. True: there was one, and `snapshot` is its. */
static bool take_put_off(struct order *o)
{
    struct put_off_removal *all = o->d->snapshots->put_off;
    bool was_tried = false;

    for (struct put_off_removal *r = all; r < all + PUT_OFF_REMOVALS; r++) {
        if (daemon_now() >= r->until || strcmp(r->env, o->subject) != 0 ||
            strcmp(r->snapshot.name, o->name) != 0)
            continue;
        o->snapshot = r->snapshot;
        r->until = 0;
        was_tried = true;
    }
    return was_tried;
}

static void conclude(struct order *o)
{
    if (o->of_env && o->verb == REMOVES && o->round.err == VI_EAGAIN)
        note_put_off(o);

    if (o->round.err && o->of_env && o->round.step == SNAP_ROLL_BACK)
        rpc_error(o->call, VI_EIO,
                  "%s. Some guests may be rolled back and others not: repeat the command before "
                  "you start them",
                  o->why);
    else if (o->round.err)
        rpc_error_for(o->call, o->reason, o->round.err, "%s", o->why);
    else if (o->lacking[0])
        rpc_error(o->call, VI_ETIMEDOUT, "`%s` is removed on the other hosts, but %s", o->name,
                  o->lacking);
    else
        answer(o, 0);
}

/* ---- between the rounds. After false the call has its answer. ---- */

static bool plan_new(struct order *o)
{
    const struct tally *t = &o->tally;

    if (!t->disks)
        return rpc_refuse(o->call, VI_ESTATE, "%s has no writable disk", o->subject);
    o->snapshot = (struct tally_row){.taken = (uint64_t)vi_clock_wall(),
                                     .guests = t->with_disks,
                                     .of_guests = o->of_env ? t->with_disks : 0,
                                     .disks = t->disks};
    memcpy(o->snapshot.name, o->name, SNAP_NAME);
    vi_rng_id(&o->d->rng, &o->snapshot.id);
    return true;
}

static bool choose(struct order *o)
{
    const char *family = o->of_env ? "env" : "guest";
    const struct tally_row *row = NULL;
    unsigned found = tally_find(&o->tally, o->name, &row);

    if (o->lacking[0] && (o->verb != REMOVES || !found))
        return rpc_refuse(o->call, VI_ESTATE, "nothing was done, because %s", o->lacking);
    if (o->verb == TAKES)
        return found ? rpc_refuse(o->call, VI_EEXIST, "%s has a snapshot `%s` already", o->subject,
                                  o->name)
                     : plan_new(o);

    if (o->of_env && o->verb == REMOVES && take_put_off(o) && !found) {
        answer(o, 0);
        return false;
    }

    /* Not VI_ENOTFOUND, which has the command look for the guest on other hosts. */
    if (!found)
        return rpc_refuse(o->call, VI_ESTATE,
                          "%s has no snapshot `%s`: see `violin %s snapshots %s`", o->subject,
                          o->name, family, o->subject);
    if (found > 1)
        return rpc_refuse(
            o->call, VI_ESTATE,
            "several snapshots are called `%s`: use an id of `violin %s snapshots %s --json`",
            o->name, family, o->subject);

    const char *gap = tally_gap(&o->tally, row, o->of_env);
    if (o->verb == ROLLS_BACK && gap && !o->force)
        return rpc_refuse(o->call, VI_EREFUSED,
                          "the snapshot `%s` is partial: %s. `--force` rolls back the %u attached "
                          "disk(s) that have it",
                          o->name, gap, row->disks);
    o->snapshot = *row;
    return true;
}

/* Returns how many snapshots are of single guests. */
static unsigned keep_those_of_env(struct tally *t)
{
    unsigned all = t->n;

    t->n = 0;
    for (unsigned i = 0; i < all; i++)
        if (t->row[i].of_guests)
            t->row[t->n++] = t->row[i];
    return all - t->n;
}

static bool begin_steps(struct order *o)
{
    static const enum snap_step steps[][2] = {[TAKES] = {SNAP_PREPARE, SNAP_COMMIT},
                                              [REMOVES] = {SNAP_REMOVE, SNAP_REMOVE},
                                              [ROLLS_BACK] = {SNAP_CHECK, SNAP_ROLL_BACK}};
    unsigned others = o->of_env ? keep_those_of_env(&o->tally) : 0, n = 0;

    if (o->round.err && (!o->of_env || (o->round.err == VI_EAGAIN && o->verb != LISTS)))
        return rpc_refuse_for(o->call, o->reason, o->round.err, "%s", o->why);
    if (o->round.err)
        memcpy(o->lacking, o->why, WHY);
    if (o->verb == LISTS) {
        answer(o, others);
        return false;
    }
    if (!choose(o))
        return false;

    for (unsigned i = 0; i < o->round.n; i++)
        if (o->host[i].answers && !o->host[i].has_nothing_to_remove)
            o->host[n++] = o->host[i];
    o->round = (struct round){.n = n, .step = steps[o->verb][0], .last = steps[o->verb][!o->check]};
    for (unsigned i = 0; i < n; i++) /* a single host knows by itself when the hooks have ended */
        o->round.host[i].awaits_hooks = o->verb == TAKES && n > 1;
    o->tallied = true;
    return true;
}

/* ---- asking hosts ---- */

static int take_tally(struct order_host *h, const void *bytes, size_t len, char why[WHY])
{
    struct order *o = h->order;
    struct vi_reader r;

    vi_reader_init(&r, bytes, len);
    codec_read(&r, &tally_codec, &o->answer);
    if (r.err)
        return vi_fail(VI_EPROTO, why, WHY, "its answer can't be read");
    if (o->answer.guests != h->guests && o->verb != LISTS)
        return vi_fail(VI_EAGAIN, why, WHY, "guests have come or gone meanwhile: try again");

    tally_merge(&o->tally, &o->answer);
    h->answers = true;

    /* If such a host made the command wait, its repetition would miss what others have removed. */
    const struct tally_row *row;
    h->has_nothing_to_remove =
        o->verb == REMOVES && o->answer.n < TALLY_ROWS && !tally_find(&o->answer, o->name, &row);
    h->has_disks_to_roll_back =
        o->verb == ROLLS_BACK && tally_find(&o->answer, o->name, &row) == 1 && row->disks;
    return 0;
}

/* A removal may come between the check and the rollback. Only that step sends a count. */
static bool has_lost_snapshot(const struct order_host *h, const void *bytes, size_t len)
{
    struct vi_reader r;

    vi_reader_init(&r, bytes, len);
    return h->has_disks_to_roll_back && vi_has_field(r, "rolled_back") &&
           vi_field_number(r, "rolled_back") < 1;
}

static void take_freezes(const struct order_host *h, const void *bytes, size_t len)
{
    struct order *o = h->order;
    struct vi_reader r;

    vi_reader_init(&r, bytes, len);
    o->frozen += (unsigned)fmin(fmax(vi_field_number(r, "frozen"), 0), h->guests);

    struct vi_items failures = vi_field_items(r, "not_frozen");
    while (o->n_failures < FAILURES_TOLD && vi_items_next(&failures)) {
        size_t n;
        const char *text = vi_read_str(&failures.item, QUIESCE_FAILURE - 1, &n);
        if (failures.item.err)
            continue;

        char *failure = o->failure[o->n_failures++];
        snprintf(failure, QUIESCE_FAILURE, "%.*s", (int)n, text);
        vi_text_make_printable(failure);
    }
}

static int take_answer(struct order_host *h, const void *bytes, size_t len, char why[WHY])
{
    const struct order *o = h->order;

    if (!o->tallied)
        return take_tally(h, bytes, len, why);
    if (has_lost_snapshot(h, bytes, len))
        return vi_fail(VI_ESTATE, why, WHY, "%s has no snapshot `%s` any more", o->subject,
                       o->name);

    take_freezes(h, bytes, len);
    return 0;
}

static void on_answer(void *arg, int err, const void *bytes, size_t len)
{
    struct order_host *h = arg;
    struct order *o = h->order;
    struct vi_failure failure;
    char *why = failure.sentence;

    _Static_assert(WHY <= sizeof failure.sentence, "it also takes this host's own sentences");
    vi_failure_unpack(&failure, err, bytes, err ? len : 0);
    /* That one host lacks a guest says nothing of where the environment is. */
    bool reason_holds = err && (!o->of_env || failure.reason == VI_IN_DOUBT);

    if (!err)
        err = take_answer(h, bytes, len, why);
    if (err && !o->round.err) {
        o->reason = reason_holds ? failure.reason : VI_BY_CODE;

        const char *host = o->of_env && !o->d->stopping ? net_member_name(o->d, &h->id) : "";
        bool named = !strncmp(why, host, strlen(host));
        snprintf(o->why, WHY, "%.80s%s%.400s", named ? "" : host, named ? "" : ": ", why);
    }
    round_answered(&o->round, (unsigned)(h - o->host), err);
    pump(o);
}

/* Returns the half of SNAP_PREPARE that the host is asked for; NULL: it takes the whole. */
static const char *half_of(const struct order_host *h)
{
    const struct round *r = &h->order->round;

    if (r->hooks_have_ended)
        return SNAPSHOTS_SECOND_HALF;
    return r->host[h - h->order->host].awaits_hooks ? SNAPSHOTS_FIRST_HALF : NULL;
}

/* Returns the method. */
static const char *write_params(struct vi_writer *w, const struct order_host *h,
                                enum snap_step step)
{
    const struct order *o = h->order;
    const char *half = o->tallied && step == SNAP_PREPARE ? half_of(h) : NULL;

    if (o->tallied) {
        put_text(w, "step", half ? half : snapshots_steps[step]);
        put_id(w, "snapshot_id", &o->snapshot.id);
    }
    if (snap_step_follows(step) || (half && o->round.hooks_have_ended))
        return "snapshot.step";

    put_text(w, o->of_env ? "env" : "guest", o->subject);
    if (h->remembers)
        put_uint(w, "remembered", 1);
    if (!o->tallied)
        return "snapshot.tally";

    put_text(w, "snapshot", o->snapshot.name);
    put_uint(w, "here", h->guests);
    put_uint(w, "guests", o->snapshot.of_guests);
    return "snapshot.part";
}

static void ask(struct order_host *h, enum snap_step step)
{
    struct daemon *d = h->order->d;
    const struct rpc_caller *by = rpc_caller(h->order->call);
    uint8_t params[3 * DAEMON_NAME];
    struct rpc_call *call;
    struct vi_writer w;

    vi_writer_init(&w, params, sizeof params);
    vi_open_map(&w);
    const char *method = write_params(&w, h, step);
    vi_close(&w);

    const struct rpc_entry *e = rpc_find(d->snapshots->methods, method);
    if (!d->stopping)
        remote_run(d, vi_id_equal(&h->id, &d->me.id) ? NULL : by, &h->id, e, params, w.len,
                   on_answer, h);
    else if ((call = rpc_call_new(on_answer, h)))
        rpc_error(call, VI_ECANCELED, "the peer is stopping");
}

/* An answer may come from inside ask(). */
static void pump(struct order *o)
{
    enum snap_step step;
    unsigned host;

    if (o->pumps)
        return;
    o->pumps = true;
    while (round_next(&o->round, &host, &step))
        ask(&o->host[host], step);
    o->pumps = false;

    if (!round_is_over(&o->round))
        return;
    if (o->tallied)
        conclude(o);
    else if (begin_steps(o))
        pump(o);
}

/* ---- finding the hosts ---- */

static void note_absent(void *roster, const struct absent_host *h, const struct env *e)
{
    const struct roster *r = roster;
    struct order *o = r->call;

    if (vi_id_equal(&e->def.id, &r->question.env))
        snprintf(o->lacking, WHY,
                 "%s is absent, and may have stopped guests of %s: bring it back, or use `violin "
                 "revoke` if it is gone for good",
                 h->name, o->subject);
}

static void on_roster(struct roster *r)
{
    const struct roster_host *missing = roster_first_missing(r);
    struct order *o = r->call;

    (void)envs_absent_with_stopped(o->d, note_absent, r);
    if (missing)
        snprintf(o->lacking, WHY, "%s %s, and may have guests of %s", ROSTER_HOST_NAME(r, missing),
                 roster_reply_text(missing->reply), o->subject);

    for (unsigned i = 0; i < r->n_hosts; i++) {
        struct order_host h = {.order = o, .id = r->host[i].id};

        for (const struct roster_row *row = r->row; row < r->row + r->n_rows; row++)
            if (row->host == i && vi_id_equal(&row->is.env, &r->question.env)) {
                h.guests++;
                h.remembers |= row->is.reason == REASON_LEFT_TO_XL;
            }
        if (h.guests && r->host[i].domain[0])
            snprintf(o->lacking, WHY, "%s has guests in the domain %s", o->subject,
                     r->host[i].domain);
        else if (h.guests && o->round.n == ROUND_HOSTS)
            snprintf(o->lacking, WHY, "%s has guests on more than %d hosts", o->subject,
                     ROUND_HOSTS);
        else if (h.guests)
            o->host[o->round.n++] = h;
    }
    pump(o);
}

static bool read_order(struct order *o)
{
    struct rpc_call *call = o->call;

    if (!rpc_copy_text(call, o->of_env ? "env" : "guest", o->subject, sizeof o->subject) ||
        !rpc_copy_text(call, "snapshot", o->name, sizeof o->name))
        return false;
    o->force = rpc_flag(call, "force");
    o->check = rpc_flag(call, "check");

    if (o->verb == TAKES && !o->name[0])
        snprintf(o->name, sizeof o->name, "%.15s",
                 LOCAL_TIME_OF(vi_clock_wall() / VI_SEC, "%Y%m%d-%H%M%S"));
    return o->verb == LISTS || snap_name_ok(o->name) ||
           rpc_refuse(call, VI_EINVAL,
                      "`%s` is not a snapshot's name: use up to %d letters, digits, `_`, `.` and "
                      "`-`, and begin with a letter or digit",
                      o->name, SNAP_NAME - 1);
}

static void begin(struct daemon *d, struct rpc_call *call, enum verb verb, bool of_env)
{
    struct order *o = rpc_state(call, sizeof *o);
    const struct env *e;

    char why[ENVS_NAMED_WHY];
    if (!o)
        return;
    o->d = d;
    o->call = call;
    o->verb = verb;
    o->of_env = of_env;
    if (!read_order(o))
        return;

    if (!of_env) {
        o->host[o->round.n++] = (struct order_host){.order = o, .id = d->me.id, .guests = 1};
        pump(o);
    } else if (!(e = envs_by_name(d, o->subject))) {
        envs_refuse_name(d, call, o->subject);
    } else if (verb != LISTS && envs_check_named(d, e, o->subject, why, sizeof why)) {
        rpc_error(call, VI_ENOTFOUND, "%s", why);
    } else if (!remote_ask_roster(d,
                                  &(struct roster_question){.env = e->def.id, .remembered = true},
                                  on_roster, o)) {
        rpc_busy(call);
    }
}

void snapshots_do_guest_list(struct daemon *d, struct rpc_call *call)
{
    begin(d, call, LISTS, false);
}

void snapshots_do_guest_take(struct daemon *d, struct rpc_call *call)
{
    begin(d, call, TAKES, false);
}

void snapshots_do_guest_remove(struct daemon *d, struct rpc_call *call)
{
    begin(d, call, REMOVES, false);
}

void snapshots_do_guest_roll_back(struct daemon *d, struct rpc_call *call)
{
    begin(d, call, ROLLS_BACK, false);
}

void snapshots_do_env_list(struct daemon *d, struct rpc_call *call)
{
    begin(d, call, LISTS, true);
}

void snapshots_do_env_take(struct daemon *d, struct rpc_call *call)
{
    begin(d, call, TAKES, true);
}

void snapshots_do_env_remove(struct daemon *d, struct rpc_call *call)
{
    begin(d, call, REMOVES, true);
}

void snapshots_do_env_roll_back(struct daemon *d, struct rpc_call *call)
{
    begin(d, call, ROLLS_BACK, true);
}
