/* The peer's side of the agent link. See client.h.
 *
 * A call's callback runs when the response comes, when the link is lost, at its deadline
 * (client_queue.c), or at the close. A list comes before its response, in notifications like
 * `list.page [id, [guest…]]`. The response says how many items they have had. */
#include "peer/common/link/client_internal.h"

#include <stdlib.h>
#include <string.h>
#include <unistd.h>

/* ---- answers --------------------------------------------------------------------------------- */

union result_value {
    struct hv_host host;
    struct hv_description description;
    struct link_built built;
    struct link_env env;
    struct agent_facts facts;
    struct fence_facts fence;
    struct link_image image;
    struct link_file file;
    struct hv_view view;
    struct link_card card;
    struct link_listed listed;
    struct link_disks_listed disks;
    struct verify_result verified;
    struct link_saved_listed saved;
};

static const struct codec *const result_codecs[R_IGNORED + 1] = {
    [R_HOST] = &link_host,         [R_DESCRIBE] = &link_description,
    [R_RESTORE] = &link_built,     [R_ENV] = &link_env,
    [R_FACTS] = &link_facts,       [R_FENCE] = &link_fence_facts,
    [R_IMAGE] = &link_image,       [R_CARD] = &link_card,
    [R_FILE] = &link_file,         [R_DISKS] = &link_disks_listed,
    [R_VIEW] = &link_view,         [R_VERIFIED] = &link_verified,
    [R_LIST] = &link_listed,       [R_SNAPS] = &link_listed,
    [R_POINTS] = &link_listed,     [R_NOTE] = &link_listed,
    [R_SAVED] = &link_saved_listed};

/* v is all zeros after an error. `listed` has n items, and is never NULL. */
static void call_back(const struct call *k, int err, const char *text, const union result_value *v,
                      const void *listed, unsigned n, int fd)
{
    switch (k->kind) {
    case R_DONE: k->cb.done(k->arg, err, text); break;
    case R_HOST: k->cb.host(k->arg, err, &v->host); break;
    case R_LIST: k->cb.list(k->arg, err, listed, n); break;
    case R_DISKS: k->cb.disks(k->arg, err, text, listed, n, &v->disks.space); break;
    case R_SNAPS: k->cb.snaps(k->arg, err, text, listed, n); break;
    case R_VERIFIED: k->cb.verified(k->arg, err, text, &v->verified); break;
    case R_POINTS: k->cb.points(k->arg, err, text, listed, n); break;
    case R_NOTE: k->cb.note(k->arg, err || n ? err : VI_EPROTO, text, n ? listed : NULL); break;
    case R_SAVED: k->cb.saved(k->arg, err, listed, n, &v->saved.host); break;
    case R_DESCRIBE: k->cb.describe(k->arg, err, text, &v->description); break;
    case R_RESTORE: k->cb.restore(k->arg, err, text, v->built.domid, v->built.kb); break;
    case R_QUEUE: k->cb.queue(k->arg, err, text, &k->env, fd); break;
    case R_FACTS: k->cb.facts(k->arg, err, &v->facts); break;
    case R_FENCE: k->cb.fence(k->arg, err, &v->fence); break;
    case R_IMAGE: k->cb.image(k->arg, err, text, v->image.hash); break;
    case R_FILE: k->cb.file(k->arg, err, text, v->file.text); break;
    case R_VIEW: k->cb.view(k->arg, err, text, fd, v->view.position); break;
    case R_CARD: k->cb.card(k->arg, v->card.mac); break;
    case R_ENV:
        k->cb.env(k->arg, err, text,
                  &(struct agent_tap){fd, v->env.vnet, v->env.ifname, v->env.bridge});
        break;
    case R_IGNORED: break;
    }
}

void agent_call_fail(const struct call *k, int err, const char *text)
{
    union result_value nothing;

    memset(&nothing, 0, sizeof nothing);
    call_back(k, err, text, &nothing, &nothing, 0, -1);
}

/* How many items the agent has sent in pages. */
static unsigned count_of(enum result kind, const union result_value *v)
{
    if (kind == R_DISKS)
        return v->disks.n;
    if (kind == R_SAVED)
        return v->saved.n;
    return result_codecs[kind] == &link_listed ? v->listed.n : 0;
}

static int read_result(const struct request *q, struct vi_reader *r, union result_value *v)
{
    enum result kind = q->call.kind;

    memset(v, 0, sizeof *v);
    if (result_codecs[kind])
        codec_read(r, result_codecs[kind], v);
    if (q->list_err)
        return q->list_err;
    return r->err || q->n_listed != count_of(kind, v) ? VI_EPROTO : 0;
}

static void take_response(struct agent_client *c, const struct link_message *m, int *fd)
{
    struct request *q = agent_request_find(c, m->id), *each;
    struct requests answered = TAILQ_HEAD_INITIALIZER(answered);
    struct vi_reader r = m->body;
    union result_value v;
    int given = -1;
    if (!q)
        return;

    enum result kind = q->call.kind;
    int err = m->err ? m->err : read_result(q, &r, &v);
    const char *text = err && !m->err ? "the root process's answer isn't whole" : m->text;
    if (!err && !q->is_given_up && (kind == R_ENV || kind == R_QUEUE || kind == R_VIEW)) {
        given = *fd;
        *fd = -1;
        err = given < 0 ? VI_EIO : 0;
    }

    agent_request_answered(c, q, &answered);
    TAILQ_FOREACH (each, &answered, link) {
        if (each->is_given_up)
            continue;
        if (err)
            agent_call_fail(&each->call, err, text);
        else
            call_back(&each->call, 0, text, &v, q->listed ? q->listed : &v, q->n_listed, given);
    }
    agent_requests_free(c, &answered);
}

/* NULL: nobody waits for that request. */
static const struct call *find_call(struct agent_client *c, uint32_t id)
{
    const struct request *q = agent_request_find(c, id);
    return q && !q->is_given_up ? &q->call : NULL;
}

static void take_page(struct agent_client *c, struct vi_reader *r, enum result kind,
                      const struct codec *item, unsigned most)
{
    vi_read_array(r, 2);
    struct request *q = agent_request_find(c, (uint32_t)vi_read_uint(r, UINT32_MAX));
    if (!q || q->call.kind != kind || r->err)
        return;

    uint32_t n = vi_read_array(r, most - q->n_listed);
    char *more = n && !r->err ? realloc(q->listed, (q->n_listed + n) * item->size) : NULL;
    if (!more) {
        q->list_err = n && !r->err ? VI_ENOMEM : VI_EPROTO;
        return;
    }

    q->listed = more;
    for (uint32_t i = 0; i < n && !r->err; i++)
        codec_read(r, item, more + q->n_listed++ * item->size);
    if (r->err)
        q->list_err = VI_EPROTO;
}

static void take_progress(struct agent_client *c, struct vi_reader *r)
{
    struct link_progress p;
    codec_read(r, &link_progress, &p);
    const struct call *k = find_call(c, p.id);
    if (!r->err && k && k->progress)
        k->progress(k->arg, p.in_sync, p.sectors, p.to_copy);
}

static void take_lost(struct agent_client *c, struct vi_reader *r)
{
    struct link_lost l;
    codec_read(r, &link_lost, &l);
    const struct call *k = find_call(c, l.id);
    if (!r->err && k && k->lost)
        k->lost(k->arg, &l.damage);
}

static void take_event(struct agent_client *c, struct vi_reader *r)
{
    struct hv_event e;
    codec_read(r, &link_event, &e);
    if (!r->err && c->hv.on_event)
        c->hv.on_event(c->hv.event_arg, &e);
}

static void told_tap(const struct agent_client *c, struct vi_reader *r)
{
    struct vi_id env;
    codec_read(r, &link_id, &env);
    if (!r->err && c->on_tap)
        c->on_tap(c->tap_arg, &env);
}

static void take_notification(struct agent_client *c, const char *method, struct vi_reader *r)
{
    if (!strcmp(method, "list.page"))
        take_page(c, r, R_LIST, &link_guest, HV_GUESTS_MAX);
    else if (!strcmp(method, "disk.page"))
        take_page(c, r, R_DISKS, &link_disk, DISKS_MAX);
    else if (!strcmp(method, "snapshot.page"))
        take_page(c, r, R_SNAPS, &link_snap, SNAPS_MAX);
    else if (!strcmp(method, "point.page"))
        take_page(c, r, R_POINTS, &disk_point_codec, POINTS_MAX);
    else if (!strcmp(method, "note.page"))
        take_page(c, r, R_NOTE, &point_note_codec, 1);
    else if (!strcmp(method, "saved.page"))
        take_page(c, r, R_SAVED, &link_saved, HV_GUESTS_MAX);
    else if (!strcmp(method, "disk.progress"))
        take_progress(c, r);
    else if (!strcmp(method, "disk.lost"))
        take_lost(c, r);
    else if (!strcmp(method, "trouble"))
        vi_read_cstr(r, c->trouble, sizeof c->trouble);
    else if (!strcmp(method, "env.tap"))
        told_tap(c, r);
    else if (!strcmp(method, "event"))
        take_event(c, r);
}

static void on_message(void *arg, const struct link_message *m, int *fd)
{
    struct agent_client *c = arg;
    struct vi_reader r = m->body;
    if (m->kind == LINK_RESPONSE)
        take_response(c, m, fd);
    else if (m->kind == LINK_NOTIFICATION)
        take_notification(c, m->method, &r);
}

static void on_lost(void *arg, const char *why)
{
    struct agent_client *c = arg;
    agent_calls_end(c, VI_EIO, "the root process has ended; the supervisor starts it again");
    if (c->on_lost)
        c->on_lost(c->arg, why);
}

/* ---- the fence's lane ------------------------------------------------------------------------ */

/* What the lane hasn't taken goes to the agent's event loop. */
static void leave_lane(struct agent_client *c)
{
    if (c->on_lane_len) /* if this fails, the link's loss ends the call */
        (void)link_send(c->link, c->on_lane, c->on_lane_len, -1);
    c->on_lane_len = 0;
}

static void on_lane_message(void *arg, const struct link_message *m, int *fd)
{
    struct agent_client *c = arg;
    if (m->err) {
        leave_lane(c);
        return;
    }

    c->on_lane_len = 0;
    on_message(c, m, fd);
}

static void on_lane_lost(void *arg, const char *why)
{
    struct agent_client *c = arg;
    (void)why;
    link_close(c->lane);
    c->lane = NULL;
    leave_lane(c);
}

static void on_lane(void *arg, int err, const char *detail, const struct vi_id *env, int fd)
{
    struct agent_client *c = arg;
    (void)detail, (void)env;
    c->lane_asked = false;
    if (!err)
        c->lane = link_open(c->loop, fd, on_lane_message, on_lane_lost, c);
}

void agent_want_lane(struct agent_client *c)
{
    struct agent_request q = {.method = AGENT_FENCE_LANE};
    if (!c->lane && !c->lane_asked)
        c->lane_asked =
            !agent_call(c, &q, &(struct call){R_QUEUE, .cb.queue = on_lane, .arg = c}, -1);
}

/* Lists must not overtake each other. */
bool agent_send_on_lane(struct agent_client *c, const struct request *r)
{
    if (c->n_open_of[GROUP_FENCE] || !c->lane || link_send(c->lane, r->bytes, r->len, -1))
        return false;

    memcpy(c->on_lane, r->bytes, r->len);
    c->on_lane_len = r->len;
    return true;
}

/* ---- life ------------------------------------------------------------------------------------ */

static void on_tick(uv_timer_t *t)
{
    agent_calls_tick(t->data);
}

struct agent_client *agent_client_open(uv_loop_t *loop, int fd, agent_on_lost *lost, void *arg)
{
    struct agent_client *c = calloc(1, sizeof *c);
    if (!c) {
        close(fd);
        return NULL;
    }
    c->hv.ops = &agent_hypervisor_ops;
    c->disks.ops = &agent_disks_ops;
    c->loop = loop;
    c->on_lost = lost;
    c->arg = arg;
    c->link = link_open(loop, fd, on_message, on_lost, c);
    if (!c->link) {
        free(c);
        return NULL;
    }

    agent_calls_init(c);
    uv_timer_init(loop, &c->timer);
    uv_timer_init(loop, &c->lists_timer);
    c->timer.data = c->lists_timer.data = c;
    uv_timer_start(&c->timer, on_tick, CALLS_TICK_MS, CALLS_TICK_MS);
    return c;
}

struct hypervisor *agent_client_hypervisor(struct agent_client *c)
{
    return &c->hv;
}

struct disks *agent_client_disks(struct agent_client *c)
{
    return &c->disks;
}

const char *agent_client_trouble(const struct agent_client *c)
{
    return c->trouble;
}

void agent_client_on_tap(struct agent_client *c, agent_on_tap *on_tap, void *arg)
{
    c->on_tap = on_tap;
    c->tap_arg = arg;
}

static void on_closed(uv_handle_t *timer)
{
    free(timer->data);
}

static void close_last_timer(uv_handle_t *lists_timer)
{
    struct agent_client *c = lists_timer->data;
    uv_close((uv_handle_t *)&c->timer, on_closed);
}

void agent_client_close(struct agent_client *c)
{
    if (!c)
        return;
    agent_calls_end(c, VI_ECANCELED, "closed");
    link_close(c->lane);
    link_close(c->link);
    uv_close((uv_handle_t *)&c->lists_timer, close_last_timer);
}
