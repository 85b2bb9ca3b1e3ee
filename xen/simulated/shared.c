/* Disks on shared storage for simulated guests. The steps are the real ones (xen/shared/), taken
 * within the same operations as in xen/libxl/shared_steps.c. This wraps the operations of
 * simulated.c, and leaves a guest without such disks to them. */
#include "xen/simulated/internal.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include "peer/base/file.h"

#define LOOK_MS   20
#define PATH_SIZE 256

static const char *const step_names[] = {
    [SHARED_DESCRIBE] = "describe", [SHARED_FLUSH] = "flush",     [SHARED_LEAVE] = "leave",
    [SHARED_RELEASE] = "release",   [SHARED_PROVE] = "prove",     [SHARED_STAND_BY] = "stand-by",
    [SHARED_ARRIVE] = "arrive",     [SHARED_ARRIVED] = "arrived", [SHARED_START] = "start"};

/* An operation on a guest with shared disks. */
struct call {
    struct sim *s;
    struct sim_job *job; /* answers the caller, and has the description */
    int fd;
    uv_timer_t timer;
    struct shared_order order;
    void (*then)(struct call *c); /* after a step that has worked */
};

static struct shared_host host_of(const struct sim *s)
{
    return (struct shared_host){.root = s->storage, .allowed = &s->allowed};
}

/* ---- obstacles ---- */

static void judge_rivals(struct sim *s, const struct vi_id *guest, const struct hv_disk *disk,
                         struct obstacles *o)
{
    struct shared_host host = host_of(s);
    struct hv_guest other;

    for (unsigned i = 0; i < sim_model_count(s->model); i++) {
        sim_guest_view(sim_model_at(s->model, i), &other);
        if (!vi_id_equal(&other.uuid, guest) &&
            shared_clashes(&host, disk, other.disks, other.n_disks))
            shared_say_clash(disk, other.name, o);
    }
}

void sim_shared_judge(struct sim *s, struct hv_guest *g)
{
    struct shared_host host = host_of(s);
    struct storage_id id;

    for (struct hv_disk *k = g->disks; k < g->disks + g->n_disks; k++) {
        if (!storage_id_of(k, &id))
            continue;
        shared_judge(&host, k->vdev, &id, "simulated", &g->obstacles);
        judge_rivals(s, &g->uuid, k, &g->obstacles);
        if (!shared_allowed(&s->allowed, id.target, NULL, 0))
            k->kind = HV_DISK_LOCAL;
    }
}

/* ---- a call and its steps ---- */

static void on_closed(uv_handle_t *h)
{
    struct call *c = h->data;
    struct sim *s = c->s;

    free(c);
    sim_release(s);
}

static void finish(struct call *c, int err, const char *why)
{
    file_close(c->fd);
    if (c->s->closing) {
        c->job->err = VI_ECANCELED;
        sim_job_answer(c->job);
    } else {
        sim_job_later(c->job, err, why);
    }
    uv_close((uv_handle_t *)&c->timer, on_closed);
}

static void succeed(struct call *c)
{
    finish(c, 0, "");
}

static void on_done(void *arg, int err, const char *why)
{
    finish(arg, err, why);
}

/* `err` is what an operation of simulated.c has returned. */
static void begun(struct call *c, int err)
{
    if (err)
        finish(c, err, "out of memory");
}

static struct call *call_new(struct hypervisor *h, struct hv_reply reply,
                             const struct hv_description *d)
{
    struct call *c = calloc(1, sizeof *c);

    if (!c || !(c->job = sim_job_new(h, reply))) {
        free(c);
        return NULL;
    }
    c->s = (struct sim *)h;
    c->s->handles++;
    c->fd = -1;
    c->job->description = *d;
    uv_timer_init(c->s->loop, &c->timer);
    c->timer.data = c;
    return c;
}

static void on_taken(void *arg, int err, const char *why, const struct hv_disk *disks)
{
    struct call *c = arg;
    struct sim_guest *made =
        c->s->closing ? NULL : sim_model_find(c->s->model, c->job->domid, &c->job->uuid);

    if (err && made && c->order.step == SHARED_ARRIVED)
        sim_drop(c->s, made);
    if (err || c->s->closing) {
        finish(c, err, why);
        return;
    }
    memcpy(c->job->description.disks, disks, c->order.n_disks * sizeof *disks);
    c->then(c);
}

/* Does the file `storage.fault` say this of the step? */
static bool has_fault(const struct call *c, const char *fault)
{
    char path[PATH_SIZE], says[32] = "", wanted[32];

    snprintf(path, sizeof path, "%s.fault", c->s->storage);
    snprintf(wanted, sizeof wanted, "%s %s", step_names[c->order.step], fault);
    if (!file_read_text(path, says, sizeof says) || strncmp(says, wanted, strlen(wanted)) != 0)
        return false;

    snprintf(path, sizeof path, "%s.met", c->s->storage);
    (void)file_replace(path, wanted, strlen(wanted), FILE_PUBLIC);
    return true;
}

static void try_step(uv_timer_t *t)
{
    struct call *c = t->data;
    struct shared_host host = host_of(c->s);
    char why[SHARED_WHY] = "its shared storage fails";
    int err = VI_EIO;

    if (!c->s->closing && has_fault(c, "hangs"))
        return;
    uv_timer_stop(t);
    if (!c->s->closing && !has_fault(c, "fails"))
        err = shared_begin(c->s->loop, &host, &c->order, on_taken, c, why);
    if (err)
        on_taken(c, err, why, NULL);
}

static void take_then(struct call *c, enum shared_step step, void (*then)(struct call *c))
{
    const struct hv_description *d = &c->job->description;

    c->order.step = step;
    c->order.n_disks = d->n_disks;
    memcpy(c->order.disks, d->disks, sizeof d->disks);
    c->then = then;
    uv_timer_start(&c->timer, try_step, 0, LOOK_MS);
}

/* The first step of an operation with a description. Returns 0. */
static int begin_with(struct call *c, enum shared_step step, void (*then)(struct call *c))
{
    const struct hv_description *d = &c->job->description;
    char why[SIM_DETAIL];
    struct obstacles o = {0};

    for (unsigned i = 0; i < d->n_disks; i++)
        judge_rivals(c->s, &d->uuid, &d->disks[i], &o);
    obstacles_first(&o, why, sizeof why);
    if (obstacles_any(&o))
        finish(c, VI_EREFUSED, why);
    else
        take_then(c, step, then);
    return 0;
}

/* ---- the host that has the guest ---- */

/* False: there is no such guest, or it has no shared disks. */
static bool described(struct sim *s, uint32_t domid, const struct vi_id *uuid,
                      struct hv_description *out)
{
    const struct sim_guest *g = sim_model_find(s->model, domid, uuid);

    if (g)
        sim_model_describe(s->model, g, out);
    return g && storage_count(out->disks, out->n_disks);
}

static void on_described(void *arg, int err, const char *why, const struct hv_description *d)
{
    struct call *c = arg;

    if (err) {
        finish(c, err, why);
        return;
    }
    c->job->description = *d;
    (void)begin_with(c, SHARED_DESCRIBE, succeed);
}

static int describe(struct hypervisor *h, uint32_t domid, const struct vi_id *uuid,
                    hv_describe_done *done, void *arg)
{
    struct sim *s = (struct sim *)h;
    struct hv_description d;
    struct call *c;

    if (!described(s, domid, uuid, &d))
        return s->plain->describe(h, domid, uuid, done, arg);
    if (!(c = call_new(h, HV_REPLY(DESCRIBE, describe, done, arg), &d)))
        return VI_ENOMEM;
    begun(c, s->plain->describe(h, domid, uuid, on_described, c));
    return 0;
}

static void on_sent(void *arg, int err, const char *why)
{
    if (err)
        finish(arg, err, why);
    else
        take_then(arg, SHARED_LEAVE, succeed);
}

static int suspend(struct hypervisor *h, uint32_t domid, const struct vi_id *uuid, int fd,
                   hv_done *done, void *arg)
{
    struct sim *s = (struct sim *)h;
    struct hv_description d;
    struct call *c;

    if (!described(s, domid, uuid, &d))
        return s->plain->suspend(h, domid, uuid, fd, done, arg);
    if (!(c = call_new(h, HV_REPLY(DONE, done, done, arg), &d))) {
        close(fd);
        return VI_ENOMEM;
    }
    begun(c, s->plain->suspend(h, domid, uuid, fd, on_sent, c));
    return 0;
}

static int flush(struct hypervisor *h, uint32_t domid, const struct vi_id *uuid, hv_done *done,
                 void *arg)
{
    struct hv_description d = {0};
    struct call *c;

    (void)described((struct sim *)h, domid, uuid, &d);
    if (!(c = call_new(h, HV_REPLY(DONE, done, done, arg), &d)))
        return VI_ENOMEM;
    take_then(c, SHARED_FLUSH, succeed);
    return 0;
}

/* ---- other hosts ---- */

static void ask_receive(struct call *c)
{
    begun(c, c->s->plain->can_receive(&c->s->hv, &c->job->description, on_done, c));
}

static void ask_create(struct call *c)
{
    begun(c, c->s->plain->can_create(&c->s->hv, &c->job->description, on_done, c));
}

static int ask(struct hypervisor *h, enum shared_step step, const struct hv_description *d,
               hv_done *done, void *arg)
{
    struct call *c = call_new(h, HV_REPLY(DONE, done, done, arg), d);

    if (!c)
        return VI_ENOMEM;
    return begin_with(c, step, step == SHARED_PROVE ? ask_receive : ask_create);
}

static int can_receive(struct hypervisor *h, const struct hv_description *d, hv_done *done,
                       void *arg)
{
    return storage_count(d->disks, d->n_disks)
               ? ask(h, SHARED_PROVE, d, done, arg)
               : ((struct sim *)h)->plain->can_receive(h, d, done, arg);
}

static int can_create(struct hypervisor *h, const struct hv_description *d, hv_done *done,
                      void *arg)
{
    return storage_count(d->disks, d->n_disks)
               ? ask(h, SHARED_STAND_BY, d, done, arg)
               : ((struct sim *)h)->plain->can_create(h, d, done, arg);
}

static void on_made(void *arg, int err, const char *why, uint32_t domid, uint64_t kb)
{
    struct call *c = arg;

    c->job->uuid = c->job->description.uuid;
    c->job->domid = domid;
    c->job->kb = kb;
    if (err || c->order.step == SHARED_START)
        finish(c, err, why);
    else
        take_then(c, SHARED_ARRIVED, succeed);
}

static void read_stream(struct call *c)
{
    int fd = c->fd;

    c->fd = -1;
    begun(c, c->s->plain->restore(&c->s->hv, &c->job->description, fd, on_made, c));
}

static int restore(struct hypervisor *h, const struct hv_description *d, int fd,
                   hv_restore_done *done, void *arg)
{
    struct call *c;

    if (!storage_count(d->disks, d->n_disks))
        return ((struct sim *)h)->plain->restore(h, d, fd, done, arg);
    if (!(c = call_new(h, HV_REPLY(RESTORE, restore, done, arg), d))) {
        close(fd);
        return VI_ENOMEM;
    }
    c->fd = fd;
    return begin_with(c, SHARED_ARRIVE, read_stream);
}

static void make(struct call *c)
{
    begun(c, c->s->plain->create(&c->s->hv, &c->job->description, on_made, c));
}

static int create(struct hypervisor *h, const struct hv_description *d, hv_restore_done *done,
                  void *arg)
{
    struct call *c;

    if (!storage_count(d->disks, d->n_disks))
        return ((struct sim *)h)->plain->create(h, d, done, arg);
    if (!(c = call_new(h, HV_REPLY(RESTORE, restore, done, arg), d)))
        return VI_ENOMEM;
    return begin_with(c, SHARED_START, make);
}

void sim_shared_open(struct sim *s)
{
    snprintf(s->storage, sizeof s->storage, "%s/storage", s->dir);
    s->plain = s->hv.ops;
    s->ops = *s->plain;
    s->ops.describe = describe;
    s->ops.suspend = suspend;
    s->ops.flush = flush;
    s->ops.can_receive = can_receive;
    s->ops.can_create = can_create;
    s->ops.restore = restore;
    s->ops.create = create;
    s->hv.ops = &s->ops;
}
