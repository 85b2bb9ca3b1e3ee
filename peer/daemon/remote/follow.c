/* Leads a client's call to the host that has its guest or disk.
 *
 * The call is tried where it was made. If that fails as it would on the wrong host, a survey says
 * where to try next. That host may have lost the guest again by then, so this repeats. */
#include "peer/daemon/remote/internal.h"

#include <stdio.h>
#include <string.h>

#include "peer/base/err.h"
#include "peer/base/fields.h"
#include "peer/base/index/lists.h"
#include "peer/base/text.h"

/* Near the end of a migration, neither host takes calls for the guest. */
#define TRANSIT_MOST (5 * VI_SEC)
#define MISSES_MOST  2
#define TRIES_MOST   40 /* also if the guest keeps migrating */

/* A client that hasn't announced a subject is followed in these. Their parameter names it. */
static const char *const of_guests[] = {
    "guest.show",   "guest.details",         "guest.config",    "guest.start",
    "guest.stop",   "guest.reboot",          "guest.set",       "guest.eject",
    "guest.rename", "guest.remove",          "guest.forget",    "guest.lock",
    "guest.unlock", "guest.snapshot",        "guest.snapshots", "guest.rollback",
    "migrate",      "guest.snapshot.remove", "disk.attach",     "handover.cancel"};
static const char *const of_disks[] = {"disk.detach", "disk.grow", "disk.move", "disk.verify"};
/* These ask by an id for the work that one of those has begun. */
static const char *const of_work[] = {"handover.show", "disk.making", "disk.cancel",
                                      "disk.verify.show", "disk.verify.cancel"};

/* ---- what a request is about ---- */

/* Returns the parameters. For `operation.start` both are those of its order. */
static struct vi_reader order_of(const struct rpc_request *q, char method[REMOTE_METHOD])
{
    struct vi_reader params;

    vi_reader_init(&params, q->params, q->len);
    if (vi_read_peek(&params) == VI_WIRE_ARRAY)
        (void)vi_read_array(&params, 1);
    if (strcmp(q->method, "operation.start") != 0) {
        snprintf(method, REMOTE_METHOD, "%s", q->method);
        return params;
    }

    vi_field_text(params, "method", method, REMOTE_METHOD);
    return vi_field(params, "params");
}

static void find_subject(struct rpc_course *c, const char *method, struct vi_reader params)
{
    c->is_disk = vi_word_among(of_disks, method);
    if (c->is_disk || vi_word_among(of_guests, method))
        vi_field_text(params, c->is_disk ? "disk" : "guest", c->subject, sizeof c->subject);
}

/* This host's copy of the disk with that name, of whatever kind. */
static const struct disk_info *own_copy(struct daemon *d, const char *name)
{
    const struct disk_info *k = host_disk_named(d, name);

    return k && host_disk_is_called(d, name, &k->record.id, k->record.name) ? k : NULL;
}

/* Another host's disk of the name may be another disk, so the guest is no reason to go there. */
static bool stays_with_its_disk(struct daemon *d, const char *method, struct vi_reader params)
{
    char disk[DAEMON_NAME];

    return !strcmp(method, "disk.attach") &&
           own_copy(d, vi_field_text(params, "disk", disk, sizeof disk));
}

static bool lacks_subject(const struct rpc_request *q)
{
    return q->failure.reason == VI_GUEST_NOT_HERE ||
           (q->course.is_disk && q->failure.reason == VI_DISK_NOT_HERE);
}

/* A host that nobody has chosen for the call may have a stale copy or a namesake, and refuse in any
 * words. So may one where the call has waited for a migration. And whatever a host doesn't find may
 * have left with the guest. */
static bool may_be_elsewhere(const struct rpc_request *q)
{
    bool was_chosen = (q->tried.forward || q->course.is_led) && !q->course.has_waited;

    return lacks_subject(q) || q->failure.code == VI_ENOTFOUND ||
           (!was_chosen && q->failure.code == VI_ESTATE);
}

/* ---- what a survey has found ---- */

enum hold { HOLD_ARRIVING, HOLD_LEAVING, HOLD_SETTLED };

static enum hold hold_of(const struct roster_row *row)
{
    if (row->is.status == STATUS_ARRIVING || !strcmp(row->is.state, ROSTER_ARRIVING))
        return HOLD_ARRIVING;
    if (row->is.status == STATUS_MIGRATING || !strcmp(row->is.state, "migrating"))
        return HOLD_LEAVING;
    return HOLD_SETTLED;
}

/* After a failover, the former host lists its fenced copy until it has heard of that. And a standby
 * expects a failover until it has heard that the guest's host is back. */
static bool is_outdated_by(const struct roster_entry *row, const struct roster_entry *other)
{
    if (row->reason == REASON_NO_QUORUM)
        return other->status == STATUS_RUNNING;
    return row->reason == REASON_FAILOVER && other->reason != REASON_FAILOVER &&
           other->reason != REASON_NO_QUORUM;
}

/* Both hosts list a guest that migrates, and they don't answer at the same instant. */
static bool counts(const struct roster *r, const struct roster_row *row)
{
    for (const struct roster_row *other = r->row; other < r->row + r->n_rows; other++)
        if (vi_id_equal(&other->is.id, &row->is.id) &&
            (hold_of(other) > hold_of(row) || is_outdated_by(&row->is, &other->is)))
            return false;
    return r->n_rows == 1 || strcmp(row->is.state, ROSTER_ARRIVING) != 0;
}

/* While a migration passes the role on, two hosts may report a disk's primary copy. */
static bool is_in_transit(const struct roster *r)
{
    for (const struct roster_row *row = r->row; row < r->row + r->n_rows; row++)
        if (hold_of(row) != HOLD_SETTLED)
            return true;
    return r->question.disks && r->n_rows == 2 && vi_id_equal(&r->row[0].is.id, &r->row[1].is.id);
}

struct places {
    unsigned n;
    const struct vi_id *last;
    bool has_self, has_tried;
    char names[300];
};

static struct places places_in(const struct roster *r, const struct rpc_request *q)
{
    const struct vi_id *tried = q->tried.forward ? &q->tried.host : &r->self;
    bool was_asked_by_id = strncmp(r->question.name, q->course.subject, strlen(r->question.name));
    struct places p = {0};

    for (const struct roster_row *row = r->row; row < r->row + r->n_rows; row++) {
        const char *home = roster_home_of(r->arg, &row->is);
        if (!counts(r, row) ||
            (was_asked_by_id && !host_name_means(r->arg, q->course.subject, row->is.name, home)))
            continue;

        p.n++;
        p.last = &r->host[row->host].id;
        p.has_self |= vi_id_equal(p.last, &r->self);
        p.has_tried |= vi_id_equal(p.last, tried);
        vi_text_item(p.names, sizeof p.names, ", ", "%s", net_member_name(r->arg, p.last));
    }
    return p;
}

/* ---- what follows from that ---- */

static void forget(struct daemon *d, struct rpc_request *q)
{
    TAILQ_REMOVE(&d->remote->followed, q, followers_link);
}

static void lead(struct daemon *d, struct rpc_request *q, const struct vi_id *host)
{
    const struct rpc_route route = {vi_id_equal(host, &d->me.id) ? NULL : remote_forward, *host};

    q->course.has_waited = false;
    rpc_request_lead(q, route, net_member_name(d, host));
}

static void fail_in_transit(struct rpc_request *q)
{
    q->failure = (struct vi_failure){.code = VI_ESTATE, .reason = VI_IN_TRANSIT};
    snprintf(q->failure.sentence, sizeof q->failure.sentence,
             "%.80s is migrating: see `violin handover list`", q->course.subject);
    rpc_request_fail(q);
}

static void fail_as_ambiguous(struct rpc_request *q, const struct places *p)
{
    q->failure = (struct vi_failure){.code = VI_EEXIST, .reason = VI_SEVERAL_HOSTS};
    snprintf(q->failure.sentence, sizeof q->failure.sentence,
             "there is a `%.80s` on each of %s: choose with `violin --host HOST`",
             q->course.subject, p->names);
    rpc_request_fail(q);
}

static void fail_as_unfound(struct rpc_request *q, const struct roster *r)
{
    const struct roster_host *missing = roster_first_missing(r);
    unsigned n = 0;

    for (const struct roster_host *h = r->host; h < r->host + r->n_hosts; h++)
        n += h->reply != ROSTER_ANSWERS;
    if (r->namesakes_home[0] && q->failure.code == VI_ENOTFOUND)
        snprintf(q->failure.sentence, sizeof q->failure.sentence, HOST_OF_OTHER_DOMAIN,
                 r->question.name, r->question.disks ? "a disk" : "a guest", r->namesakes_home,
                 r->question.name, r->namesakes_home);
    if (missing && q->failure.code == VI_ENOTFOUND) {
        q->failure.reason = VI_HOST_SILENT;
        vi_text_add(q->failure.sentence, sizeof q->failure.sentence,
                    ". It may be on %s, which %s%s", ROSTER_HOST_NAME(r, missing),
                    roster_reply_text(missing->reply),
                    n > 1 ? ", or on another that `violin guests --all` names" : "");
    }
    rpc_request_fail(q);
}

/* Disks leave no trails, so a survey misses one that changes hosts meanwhile. */
static void after_nothing(struct rpc_request *q, const struct roster *r)
{
    bool may_have_slipped = r->question.disks && !roster_first_missing(r);

    if (q->tried.forward)
        lead(r->arg, q, &r->self);
    else if (may_have_slipped && q->course.misses++ < MISSES_MOST)
        rpc_request_repeat(q);
    else
        fail_as_unfound(q, r);
}

/* The host that has refused has it. Either it has just arrived, or the refusal has other grounds.
 */
static void after_contradiction(struct rpc_request *q)
{
    if (lacks_subject(q) && q->course.misses++ < MISSES_MOST)
        rpc_request_repeat(q);
    else
        rpc_request_fail(q);
}

/* Its standby answers for it, but has nothing yet on which a command could act. */
static void await_failover(struct rpc_request *q, const char *standby)
{
    if (vi_clock_boottime() < q->course.retry_until) {
        q->course.tries = 0;
        rpc_request_repeat(q);
        return;
    }

    q->failure = (struct vi_failure){.code = VI_EAGAIN};
    snprintf(q->failure.sentence, sizeof q->failure.sentence,
             "%.80s is just being started on %.80s: try again when it runs", q->course.subject,
             standby);
    rpc_request_fail(q);
}

/* A whole migration may lie between two hosts' answers. */
static void after_several(struct rpc_request *q, const struct places *p)
{
    if (q->course.misses++ < MISSES_MOST)
        rpc_request_repeat(q);
    else
        fail_as_ambiguous(q, p);
}

static void on_survey(struct roster *r)
{
    struct rpc_request *q = r->call;
    const struct places p = places_in(r, q);
    bool is_clear = p.n == 1 && !p.has_tried;
    bool fails_over = r->n_rows == 1 && r->row[0].is.reason == REASON_FAILOVER;

    forget(r->arg, q);
    if (is_in_transit(r) && !is_clear && lacks_subject(q))
        (daemon_now() < q->course.follows_until ? rpc_request_repeat : fail_in_transit)(q);
    else if (is_clear)
        lead(r->arg, q, p.last);
    else if (p.has_tried && fails_over && lacks_subject(q))
        await_failover(q, p.names);
    else if (p.has_tried)
        after_contradiction(q);
    else if (p.has_self)
        lead(r->arg, q, &r->self);
    else if (p.n)
        after_several(q, &p);
    else
        after_nothing(q, r);
}

/* ---- the follower ---- */

/* False: too many surveys are under way. */
static bool begin_survey(struct daemon *d, struct rpc_request *q)
{
    const struct rpc_course *c = &q->course;
    const struct disk_info *copy = c->is_disk ? own_copy(d, c->subject) : NULL;
    struct roster_question question = {.disks = c->is_disk, .remembered = !c->is_disk};

    _Static_assert(sizeof question.name >= sizeof c->subject, "a subject fits");
    /* A copy here leads only to its own primary one. */
    if (copy)
        vi_id_format(&copy->record.id, question.name);
    else
        strcpy(question.name, c->subject);
    return remote_ask_roster(d, &question, on_survey, q);
}

bool remote_follow(struct daemon *d, struct rpc_request *q)
{
    char method[REMOTE_METHOD];
    struct vi_reader params = order_of(q, method);
    struct rpc_course *c = &q->course;
    struct remote *r = d->remote;

    if (!c->subject[0] && rpc_request_is_free(q))
        find_subject(c, method, params);

    bool has_subject = c->subject[0] && strcspn(c->subject, "@") < ROSTER_NAME;
    bool asks_for_led_work = vi_word_among(of_work, method) && !c->is_led &&
                             q->failure.code == VI_ENOTFOUND && rpc_request_is_free(q) &&
                             rpc_request_latest_route(q).forward;
    bool follows = has_subject && may_be_elsewhere(q) && !stays_with_its_disk(d, method, params);
    if (!(follows || asks_for_led_work) || c->tries++ == TRIES_MOST || d->stopping)
        return false;

    if (!c->follows_until || c->has_waited)
        c->follows_until = daemon_now() + TRANSIT_MOST;
    q->is_surveyed = false;
    r->has_news_to_follow = true;
    TAILQ_INSERT_TAIL(&r->followed, q, followers_link);
    return true;
}

static void go_on_without_survey(struct daemon *d, struct rpc_request *q)
{
    forget(d, q);
    if (!q->client) {
        rpc_request_fail(q);
        return;
    }

    const struct rpc_route latest = rpc_request_latest_route(q);
    lead(d, q, &latest.host);
}

/* A request waits here while too many surveys are under way. */
void remote_follow_turn(struct daemon *d)
{
    d->remote->has_news_to_follow = false;
    for (struct rpc_request *q = TAILQ_FIRST(&d->remote->followed), *next; q; q = next) {
        next = TAILQ_NEXT(q, followers_link);
        if (q->client && q->course.subject[0] && !q->is_surveyed)
            q->is_surveyed = begin_survey(d, q);
        else if (!q->is_surveyed)
            go_on_without_survey(d, q);
    }
}

bool remote_follow_is_due(const struct daemon *d)
{
    return d->remote->has_news_to_follow && !d->stopping;
}

void remote_follow_end(struct daemon *d)
{
    for (struct rpc_request *q; (q = TAILQ_FIRST(&d->remote->followed));) {
        forget(d, q);
        rpc_request_fail(q);
    }
}
