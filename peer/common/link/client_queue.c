/* Decides when a call's request is sent to the agent, and when the call has waited long enough.
 *
 * All requests go through one queue, and leave it while fewer than AGENT_OPEN_MAX are open. A
 * request whose group is full is parked, and the others pass it:
 *   - New guests and disks take long. A thousand of them must not hold up a migration's last steps.
 *   - Lists are large. All that are parked share the next one, which is younger than each call.
 *     Each is parked at least until the loop's next iteration, in case others follow.
 * Only the fence's requests never wait, because a late one costs guests their tenure.
 *
 * A call that may still change something is never given up: it ends with its answer, or with the
 * agent. Questions, and requests that weren't sent, have a deadline. */
#include <fcntl.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include "peer/base/assert.h"
#include "peer/base/file.h"
#include "peer/common/link/client_internal.h"

#define LISTS_OPEN   2 /* so that a caller needn't wait for the end of the regular list */
#define MAKINGS_OPEN 32
#define SILENT       "the host's root process doesn't answer: see `violin status` on that host"

static const struct {
    unsigned open_max;
    bool shares;
} groups[GROUPS] = {[GROUP_NONE] = {.open_max = AGENT_OPEN_MAX},
                    [GROUP_GUEST_LISTS] = {.open_max = LISTS_OPEN, .shares = true},
                    [GROUP_DISK_LISTS] = {.open_max = LISTS_OPEN, .shares = true},
                    [GROUP_SNAPSHOT_LISTS] = {.open_max = LISTS_OPEN, .shares = true},
                    [GROUP_POINT_LISTS] = {.open_max = LISTS_OPEN, .shares = true},
                    [GROUP_SAVED_LISTS] = {.open_max = LISTS_OPEN, .shares = true},
                    [GROUP_NEW_GUESTS] = {.open_max = MAKINGS_OPEN},
                    [GROUP_NEW_DISKS] = {.open_max = MAKINGS_OPEN},
                    [GROUP_FENCE] = {.open_max = AGENT_OPEN_MAX}};

/* It must do no harm if later requests pass one of a group. A late removal, for example, could hit
 * a disk that has arrived meanwhile. */
static enum request_group group_of(enum agent_method method)
{
    switch (method) {
    case AGENT_LIST: return GROUP_GUEST_LISTS;
    case AGENT_DISK_LIST: return GROUP_DISK_LISTS;
    case AGENT_DISK_SNAPSHOTS: return GROUP_SNAPSHOT_LISTS;
    case AGENT_DISK_POINTS: return GROUP_POINT_LISTS;
    case AGENT_SAVED_LIST: return GROUP_SAVED_LISTS;
    case AGENT_SAVED_RESTORE:
    case AGENT_CREATE: return GROUP_NEW_GUESTS;
    case AGENT_DISK_CREATE: return GROUP_NEW_DISKS;
    case AGENT_FENCE: return GROUP_FENCE;
    default: return GROUP_NONE;
    }
}

void agent_calls_init(struct agent_client *c)
{
    TAILQ_INIT(&c->queue);
    TAILQ_INIT(&c->open);
    TAILQ_INIT(&c->sharing);
    for (unsigned i = 0; i < GROUPS; i++)
        TAILQ_INIT(&c->parked[i]);
}

static struct request *take_first(struct requests *list)
{
    struct request *r = TAILQ_FIRST(list);

    if (r)
        TAILQ_REMOVE(list, r, link);
    return r;
}

void agent_requests_free(struct agent_client *c, struct requests *list)
{
    struct request *next;

    for (struct request *r = TAILQ_FIRST(list); r; r = next) {
        next = TAILQ_NEXT(r, link);
        file_close(r->fd);
        free(r->listed);
        free(r);
        c->n_requests--;
    }
    TAILQ_INIT(list);
}

/* ---- sending ---- */

static bool is_full(const struct agent_client *c, enum request_group group)
{
    return c->n_open_of[group] == groups[group].open_max;
}

static void send_request(struct agent_client *c, struct request *r)
{
    VI_ASSERT(!is_full(c, r->group));
    if (r->group != GROUP_FENCE || !agent_send_on_lane(c, r))
        (void)link_send(c->link, r->bytes, r->len, r->fd); /* else the link's loss ends the call */
    file_close_once(&r->fd);

    TAILQ_INSERT_TAIL(&c->open, r, link);
    c->n_open++;
    c->n_open_of[r->group]++;
}

static void send_parked(struct agent_client *c, enum request_group group)
{
    struct request *first = take_first(&c->parked[group]), *other;
    if (!first)
        return;

    send_request(c, first);
    while (groups[group].shares && (other = take_first(&c->parked[group]))) {
        other->id = first->id;
        TAILQ_INSERT_TAIL(&c->sharing, other, link);
    }
}

static void send_lists(uv_timer_t *t)
{
    struct agent_client *c = t->data;

    for (enum request_group group = 0; group < GROUPS; group++)
        if (groups[group].shares && !is_full(c, group))
            send_parked(c, group);
}

static void send_queued(struct agent_client *c)
{
    struct request *r;

    while (c->n_open - c->n_open_of[GROUP_FENCE] < AGENT_OPEN_MAX && (r = take_first(&c->queue))) {
        bool is_list = groups[r->group].shares;

        if (is_list || is_full(c, r->group))
            TAILQ_INSERT_TAIL(&c->parked[r->group], r, link);
        else
            send_request(c, r);
        if (is_list)
            uv_timer_start(&c->lists_timer, send_lists, 0, 0);
    }
}

static int new_request(struct agent_client *c, struct agent_request *q, const struct call *how,
                       int fd, struct request **out)
{
    struct vi_writer w;

    q->id = c->next++;
    vi_writer_init(&w, c->out, sizeof c->out);
    agent_request_write(&w, q);
    if (w.err)
        return VI_EINVAL;

    struct request *r = malloc(sizeof *r + w.len);
    if (!r)
        return VI_ENOMEM;
    *r = (struct request){.call = *how,
                          .id = q->id,
                          .group = group_of(q->method),
                          .only_asks = agent_request_only_asks(q),
                          .since = c->ticks,
                          .fd = -1,
                          .len = w.len};
    memcpy(r->bytes, w.data, w.len);
    if (fd >= 0 && (r->fd = fcntl(fd, F_DUPFD_CLOEXEC, 3)) < 0) {
        free(r);
        return VI_EIO;
    }

    c->n_requests++;
    *out = r;
    return 0;
}

int agent_call(struct agent_client *c, struct agent_request *q, const struct call *how, int fd)
{
    bool is_fence = q->method == AGENT_FENCE;
    struct request *r;
    if (c->dead)
        return VI_EIO;
    if (is_fence ? is_full(c, GROUP_FENCE) : c->n_requests - c->n_open >= CALLS_WAITING_MAX)
        return VI_EFULL;

    int err = new_request(c, q, how, fd, &r);
    if (err)
        return err;

    if (is_fence)
        send_request(c, r);
    else
        TAILQ_INSERT_TAIL(&c->queue, r, link);
    send_queued(c);
    return 0;
}

int agent_call_with_stream(struct agent_client *c, struct agent_request *q, const struct call *how,
                           int fd)
{
    int err = agent_call(c, q, how, fd);
    close(fd);
    return err;
}

bool agent_client_has_backlog(const struct agent_client *c)
{
    return !TAILQ_EMPTY(&c->queue) || !TAILQ_EMPTY(&c->parked[GROUP_NEW_GUESTS]);
}

/* The daemon asks for lists all the time, and they take only moments. */
bool agent_client_is_late(const struct agent_client *c)
{
    const struct request *r;

    TAILQ_FOREACH (r, &c->open, link)
        if (groups[r->group].shares && c->ticks - r->since > LATE_TICKS)
            return true;
    return false;
}

/* ---- answers ---- */

struct request *agent_request_find(struct agent_client *c, uint32_t id)
{
    struct request *r;

    TAILQ_FOREACH (r, &c->open, link)
        if (r->id == id)
            break;
    return r;
}

void agent_request_answered(struct agent_client *c, struct request *r, struct requests *answered)
{
    struct request *next;

    c->heard = c->ticks;
    c->n_open--;
    c->n_open_of[r->group]--;
    TAILQ_REMOVE(&c->open, r, link);
    TAILQ_INSERT_TAIL(answered, r, link);

    for (struct request *s = TAILQ_FIRST(&c->sharing); groups[r->group].shares && s; s = next) {
        next = TAILQ_NEXT(s, link);
        if (s->id != r->id)
            continue;
        TAILQ_REMOVE(&c->sharing, s, link);
        TAILQ_INSERT_TAIL(answered, s, link);
    }

    send_parked(c, r->group);
    send_queued(c);
}

/* ---- ends without an answer ---- */

typedef bool request_test(const struct agent_client *c, const struct request *r, bool is_sent);

static void collect(const struct agent_client *c, struct requests *from, request_test *ends,
                    struct requests *to)
{
    struct request *next;

    for (struct request *r = TAILQ_FIRST(from); r; r = next) {
        next = TAILQ_NEXT(r, link);
        if (!ends(c, r, from == &c->sharing))
            continue;
        TAILQ_REMOVE(from, r, link);
        TAILQ_INSERT_TAIL(to, r, link);
    }
}

/* An open request keeps its place, because the agent still counts it. Callbacks may call again,
 * which moves requests out of the queue but none out of `open`. */
static void give_up(struct agent_client *c, request_test *ends, int err, const char *text)
{
    struct requests ended = TAILQ_HEAD_INITIALIZER(ended);
    struct request *r;

    collect(c, &c->sharing, ends, &ended);
    for (unsigned i = 0; i < GROUPS; i++)
        collect(c, &c->parked[i], ends, &ended);
    collect(c, &c->queue, ends, &ended);

    TAILQ_FOREACH (r, &c->open, link) {
        if (r->is_given_up || !ends(c, r, true))
            continue;
        r->is_given_up = true;
        agent_call_fail(&r->call, err, text);
    }
    TAILQ_FOREACH (r, &ended, link)
        agent_call_fail(&r->call, err, text);
    agent_requests_free(c, &ended);
}

static bool is_remote(const struct agent_client *c, const struct request *r, bool is_sent)
{
    (void)c, (void)is_sent;
    return r->call.remote;
}

void agent_cancel_remote(struct agent_client *c)
{
    give_up(c, is_remote, VI_ECANCELED, "closed");
}

static bool is_any(const struct agent_client *c, const struct request *r, bool is_sent)
{
    (void)c, (void)r, (void)is_sent;
    return true;
}

void agent_calls_end(struct agent_client *c, int err, const char *text)
{
    c->dead = true;
    give_up(c, is_any, err, text);
    agent_requests_free(c, &c->open);
    VI_ASSERT(c->n_requests == 0);
}

/* While the agent answers others, only a list is given up. An image's hash may take longer. */
static bool is_overdue(const struct agent_client *c, const struct request *r, bool is_sent)
{
    bool is_old = c->ticks - r->since > PATIENCE_TICKS;
    bool agent_is_silent = c->ticks - c->heard > PATIENCE_TICKS;
    bool may_give_up = r->only_asks || !is_sent;

    return is_old && (groups[r->group].shares || (may_give_up && agent_is_silent));
}

void agent_calls_tick(struct agent_client *c)
{
    c->ticks++;
    give_up(c, is_overdue, VI_ETIMEDOUT, SILENT);
}
