/* The peer's side of the agent link. See client.h.
 *
 * Each call takes a slot, and the request's id is made of the slot's index and a generation. The
 * slot is freed and the callback runs when the response comes, when the link is lost, or at the
 * close. A list of guests comes before its response, in notifications `list.page [id, [guest…]]`,
 * and is collected in the slot. */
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
    struct link_disks_listed disks;
    struct verify_result verified;
};

static const struct codec *const result_codecs[R_IGNORED + 1] = {
    [R_HOST] = &link_host,     [R_DESCRIBE] = &link_description,
    [R_RESTORE] = &link_built, [R_ENV] = &link_env,
    [R_FACTS] = &link_facts,   [R_FENCE] = &link_fence_facts,
    [R_IMAGE] = &link_image,   [R_CARD] = &link_card,
    [R_FILE] = &link_file,     [R_DISKS] = &link_disks_listed,
    [R_VIEW] = &link_view,     [R_VERIFIED] = &link_verified};

/* v is all zeros after an error. */
static void call_back(const struct call *k, int err, const char *text, const union result_value *v,
                      int fd)
{
    const void *listed = k->listed ? k->listed : v; /* callbacks never get NULL */
    unsigned n = err ? 0 : k->n_listed;
    switch (k->kind) {
    case R_DONE: k->cb.done(k->arg, err, text); break;
    case R_HOST: k->cb.host(k->arg, err, &v->host); break;
    case R_LIST: k->cb.list(k->arg, err, listed, n); break;
    case R_DISKS: k->cb.disks(k->arg, err, text, listed, n, &v->disks.space); break;
    case R_SNAPS: k->cb.snaps(k->arg, err, text, listed, n); break;
    case R_VERIFIED: k->cb.verified(k->arg, err, text, &v->verified); break;
    case R_POINTS: k->cb.points(k->arg, err, text, listed, n); break;
    case R_NOTE: k->cb.note(k->arg, err || n ? err : VI_EPROTO, text, n ? listed : NULL); break;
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
    case R_NONE:
    case R_IGNORED: break;
    }
}

/* Ends a call. r is read only if err is 0. */
static void answer(struct call *slot, int err, const char *text, struct vi_reader *r, int *fd)
{
    struct call k = *slot;
    union result_value v;
    int given = -1;
    slot->kind = R_NONE; /* the callback may make another call */
    memset(&v, 0, sizeof v);

    if (!err && k.no_memory)
        err = VI_ENOMEM;
    if (!err && result_codecs[k.kind]) {
        codec_read(r, result_codecs[k.kind], &v);
        err = r->err ? VI_EPROTO : 0;
    }
    if (!err && (k.kind == R_ENV || k.kind == R_QUEUE || k.kind == R_VIEW)) {
        given = *fd;
        *fd = -1;
        err = given < 0 ? VI_EIO : 0;
    }

    call_back(&k, err, text, &v, given);
    free(k.listed);
}

static void end_all(struct agent_client *c, bool only_remote, int err, const char *text)
{
    int none = -1;
    for (unsigned i = 0; i < CALLS_MAX; i++)
        if (c->calls[i].kind != R_NONE && (!only_remote || c->calls[i].remote))
            answer(&c->calls[i], err, text, NULL, &none);
}

void agent_cancel_remote(struct agent_client *c)
{
    end_all(c, true, VI_ECANCELED, "closed");
}

static struct call *find_call(struct agent_client *c, uint32_t id)
{
    struct call *k = &c->calls[id % CALLS_MAX];
    return k->kind != R_NONE && k->id == id ? k : NULL;
}

static void take_page(struct agent_client *c, struct vi_reader *r, enum result kind,
                      const struct codec *item, unsigned most)
{
    vi_read_array(r, 2);
    struct call *k = find_call(c, (uint32_t)vi_read_uint(r, UINT32_MAX));
    uint32_t n = vi_read_array(r, most);
    char *more;
    if (!k || k->kind != kind || r->err || n == 0)
        return;

    more = realloc(k->listed, (k->n_listed + n) * item->size);
    if (!more) {
        k->no_memory = true;
        return;
    }

    k->listed = more;
    for (uint32_t i = 0; i < n && k->n_listed < most && !r->err; i++) {
        codec_read(r, item, more + k->n_listed * item->size);
        k->n_listed += !r->err;
    }
}

static void take_progress(struct agent_client *c, struct vi_reader *r)
{
    struct link_progress p;
    codec_read(r, &link_progress, &p);
    struct call *k = find_call(c, p.id);
    if (!r->err && k && k->progress)
        k->progress(k->arg, p.in_sync, p.sectors, p.to_copy);
}

static void take_lost(struct agent_client *c, struct vi_reader *r)
{
    struct link_lost l;
    codec_read(r, &link_lost, &l);
    struct call *k = find_call(c, l.id);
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
    if (m->kind == LINK_RESPONSE) {
        struct call *k = find_call(c, m->id);
        if (k)
            answer(k, m->err, m->text, &r, fd);
    } else if (m->kind == LINK_NOTIFICATION) {
        take_notification(c, m->method, &r);
    }
}

static void on_lost(void *arg, const char *why)
{
    struct agent_client *c = arg;
    c->dead = true;
    end_all(c, false, VI_EIO, "the agent has ended; the supervisor starts it again");
    if (c->on_lost)
        c->on_lost(c->arg, why);
}

/* ---- the fence's lane ------------------------------------------------------------------------ */

/* What the lane hasn't taken goes to the agent's event loop. */
static void leave_lane(struct agent_client *c)
{
    struct link_message m;
    size_t len = c->on_lane_len;
    int none = -1, err = len ? link_send(c->link, c->on_lane, len, -1) : 0;
    c->on_lane_len = 0;
    if (err && !link_decode(&m, c->on_lane, len) && find_call(c, m.id))
        answer(find_call(c, m.id), err, "", NULL, &none);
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
static bool send_on_lane(struct agent_client *c, size_t len)
{
    for (unsigned i = 0; i < CALLS_MAX; i++)
        if (c->calls[i].kind == R_FENCE)
            return false;
    if (!c->lane || link_send(c->lane, c->out, len, -1))
        return false;

    memcpy(c->on_lane, c->out, len);
    c->on_lane_len = len;
    return true;
}

/* ---- questions ------------------------------------------------------------------------------- */

static struct call *free_slot(struct agent_client *c, bool for_fence, uint32_t *id)
{
    for (unsigned i = 0; i < CALLS_MAX; i++) {
        struct call *k = &c->calls[(*id = c->next++) % CALLS_MAX];
        if (k->kind == R_NONE && (k != c->calls || for_fence))
            return k;
    }
    return NULL;
}

int agent_call(struct agent_client *c, struct agent_request *q, const struct call *how, int fd)
{
    struct call *k = c->dead ? NULL : free_slot(c, how->kind == R_FENCE, &q->id);
    struct vi_writer w;
    int err;
    if (!k)
        return c->dead ? VI_EIO : VI_EFULL;

    vi_writer_init(&w, c->out, sizeof c->out);
    agent_request_write(&w, q);
    if (w.err)
        return VI_EINVAL;
    err =
        how->kind == R_FENCE && send_on_lane(c, w.len) ? 0 : link_send(c->link, c->out, w.len, fd);
    if (err)
        return err;

    *k = *how;
    k->id = q->id;
    return 0;
}

/* link_send() has a duplicate of fd. */
int agent_call_with_stream(struct agent_client *c, struct agent_request *q, const struct call *how,
                           int fd)
{
    int err = agent_call(c, q, how, fd);
    close(fd);
    return err;
}

/* ---- life ------------------------------------------------------------------------------------ */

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

void agent_client_close(struct agent_client *c)
{
    if (!c)
        return;
    c->dead = true;
    end_all(c, false, VI_ECANCELED, "closed");
    link_close(c->lane);
    link_close(c->link);
    free(c);
}
