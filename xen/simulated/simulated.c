/* The simulated hypervisor's implementation of hypervisor.h. See simulated.h.
 *
 * What the model can do at once is done inside the call, and the answer waits for the loop's next
 * iteration (jobs.c). An operation that needs the guest's network or a stream answers when that has
 * ended. After every wait the guest is looked up again, because somebody may have destroyed or
 * rebooted it over the control socket. */
#include "xen/simulated/internal.h"

#include <signal.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include "peer/base/fail.h"
#include "peer/base/log.h"
#include "xen/simulated/freezer.h"
#include "xen/simulated/memory.h"

#define TICK_MS    1000
#define SAVE_EVERY 10 /* ticks */
#define WRITE_MS   50

/* ---- shared with the control socket ---------------------------------------------------------- */

static void free_sim(struct sim *s)
{
    sim_model_free(s->model);
    images_free(s->images);
    free(s);
}

void sim_release(struct sim *s)
{
    if (--s->handles == 0)
        free_sim(s);
}

vi_time sim_now(struct sim *s)
{
    vi_time now = vi_clock_boottime();
    sim_model_advance(s->model, now);
    return now;
}

void sim_emit(struct sim *s, enum hv_event_kind kind, uint32_t domid, const struct vi_id *uuid,
              enum hv_reason reason)
{
    struct hv_event e = {.kind = kind, .domid = domid, .uuid = *uuid, .reason = reason};
    sim_ports_look(s);
    if (s->hv.on_event && !s->closing)
        s->hv.on_event(s->hv.event_arg, &e);
}

void sim_emit_report(struct sim *s, struct sim_guest *g)
{
    struct hv_event e = {
        .kind = HV_EV_REPORT, .domid = g->domid, .uuid = g->cfg.uuid, .report = g->report};
    g->kernel.urges = false;
    if (s->hv.on_event && !s->closing)
        s->hv.on_event(s->hv.event_arg, &e);
}

void sim_save(struct sim *s, const struct sim_guest *g)
{
    if (sim_store_save(s->dir, g))
        vi_log(VI_LOG_ERROR, "simulated", "can't write the guest %s into %s", g->cfg.name, s->dir);
    sim_offer_save(s, g);
}

static void net_over(void *arg, int err, const char *detail)
{
    struct sim *s = arg;
    if (err)
        vi_log(VI_LOG_WARN, "simulated", "%s", detail);
    sim_release(s);
}

void sim_drop(struct sim *s, struct sim_guest *g)
{
    struct vi_id uuid = g->cfg.uuid;
    uint32_t domid = g->domid;
    s->handles++;
    if (sim_net_remove(&s->net, g, net_over, s))
        s->handles--;
    sim_store_remove(s->dir, &uuid);
    sim_memory_drop(s, &uuid);
    sim_disks_close(s, &uuid, NULL);
    sim_model_destroy(s->model, g);
    sim_emit(s, HV_EV_GONE, domid, &uuid, HV_REASON_NONE);
}

void sim_guest_shutdown(struct sim *s, struct sim_guest *g, enum hv_reason reason)
{
    struct vi_id uuid = g->cfg.uuid;
    uint32_t domid = g->domid, again;
    if (sim_model_shutdown(s->model, g, reason))
        return;
    enum hv_action action = sim_model_action(g);
    sim_save(s, g);
    sim_emit(s, HV_EV_SHUTDOWN, domid, &uuid, reason);
    g = sim_model_find(s->model, domid, &uuid);
    if (!g)
        return;
    const bool is_of_xl = g->is_of_xl;
    if (action == HV_ACT_RESTART)
        sim_xl_reboots(s, g);
    if (action == HV_ACT_DESTROY) {
        sim_drop(s, g);
    } else if (action == HV_ACT_RESTART && !sim_model_restart(s->model, g, &again)) {
        sim_model_find(s->model, again, &uuid)->is_of_xl = is_of_xl;
        sim_save(s, sim_model_find(s->model, again, &uuid));
        sim_emit(s, HV_EV_GONE, domid, &uuid, HV_REASON_NONE);
        sim_emit(s, HV_EV_APPEARED, again, &uuid, HV_REASON_NONE);
    }
}

/* ---- operations ------------------------------------------------------------------------------ */

static int op_host(struct hypervisor *h, hv_host_done *done, void *arg)
{
    struct sim_job *j = sim_job_new(h, HV_REPLY(HOST, host, done, arg));
    return j ? sim_job_finish(j, 0, "") : VI_ENOMEM;
}

static int op_list(struct hypervisor *h, hv_list_done *done, void *arg)
{
    struct sim_job *j = sim_job_new(h, HV_REPLY(LIST, list, done, arg));
    return j ? sim_job_finish(j, 0, "") : VI_ENOMEM;
}

static int op_describe(struct hypervisor *h, uint32_t domid, const struct vi_id *uuid,
                       hv_describe_done *done, void *arg)
{
    struct sim *s = (struct sim *)h;
    struct sim_job *j = sim_job_new(h, HV_REPLY(DESCRIBE, describe, done, arg));
    if (!j)
        return VI_ENOMEM;
    struct sim_guest *g = sim_model_find(s->model, domid, uuid);
    if (!g)
        return sim_job_no_guest(j);
    sim_model_describe(s->model, g, &j->description);
    if (!g->cfg.movable)
        return sim_job_finish(j, VI_EUNSUPPORTED, "it was made with movable=no");
    if (g->cfg.netns[0] && !s->net.limbo[0])
        return sim_job_finish(j, VI_EUNSUPPORTED,
                              "it has a network namespace, and simulated-limbo isn't configured");
    return g->cfg.load.rest_s ? sim_job_rest(j, g->cfg.load.rest_s * VI_SEC)
                              : sim_job_finish(j, 0, "");
}

static int receivable(struct sim *s, const struct hv_description *d, const char **why)
{
    int err;
    sim_now(s);
    *why = "";
    err = sim_model_can_receive(s->model, d, why);
    /* last, because VI_ENOTFOUND means that nothing else is wrong */
    return err ? err : sim_images_here(s, d, why);
}

static void refresh_work(uv_work_t *w)
{
    struct sim_job *j = w->data;
    images_refresh(j->sim->images);
}

static void refreshed(uv_work_t *w, int status)
{
    struct sim_job *j = w->data;
    struct sim *s = j->sim;
    const char *why = "";
    (void)status;
    if (s->closing) {
        j->err = VI_ECANCELED;
        sim_job_answer(j);
    } else {
        int err = receivable(s, &j->description, &why);
        sim_job_later(j, err, why);
    }
    sim_release(s);
}

/* A worker thread first hashes new images, because the guest's may just have arrived. */
static int op_can_receive(struct hypervisor *h, const struct hv_description *d, hv_done *done,
                          void *arg)
{
    struct sim *s = (struct sim *)h;
    struct sim_job *j = sim_job_new(h, HV_REPLY(DONE, done, done, arg));
    const char *why = "";
    if (!j)
        return VI_ENOMEM;
    j->description = *d;
    j->work.data = j;
    if ((d->n_disks || d->has_kernel) &&
        !uv_queue_work(s->loop, &j->work, refresh_work, refreshed)) {
        s->handles++;
        return 0;
    }
    int err = receivable(s, d, &why);
    return sim_job_finish(j, err, why);
}

/* Begins a job on a guest. If there is no such guest, *g is NULL and the job is answered. */
static struct sim_job *guest_job(struct hypervisor *h, uint32_t domid, const struct vi_id *uuid,
                                 hv_done *done, void *arg, struct sim_guest **g)
{
    struct sim *s = (struct sim *)h;
    struct sim_job *j = sim_job_new(h, HV_REPLY(DONE, done, done, arg));
    if (!j)
        return NULL;
    j->domid = domid;
    j->uuid = *uuid;
    sim_now(s);
    *g = sim_model_find(s->model, domid, uuid);
    if (!*g)
        sim_job_no_guest(j);
    return j;
}

/* Ends a job that has tried to change the guest in the model. */
static int changed(struct sim_job *j, const struct sim_guest *g, int err, const char *why_not)
{
    if (!err)
        sim_save(j->sim, g);
    return sim_job_finish(j, err, err ? why_not : "");
}

static int op_set_memory(struct hypervisor *h, uint32_t domid, const struct vi_id *uuid,
                         uint64_t kb, hv_done *done, void *arg)
{
    struct sim_guest *g;
    struct sim_job *j = guest_job(h, domid, uuid, done, arg, &g);
    if (!j || !g)
        return j ? 0 : VI_ENOMEM;
    int err = sim_model_set_memory(j->sim->model, g, kb);
    return changed(
        j, g, err,
        err == VI_EAGAIN
            ? "the guest is being sent to another host, and its memory can't be changed meanwhile"
            : "this is less than any guest needs, or more than the guest's maximum");
}

static int op_set_sched(struct hypervisor *h, uint32_t domid, const struct vi_id *uuid,
                        uint32_t weight, uint32_t cap, hv_done *done, void *arg)
{
    struct sim_guest *g;
    struct sim_job *j = guest_job(h, domid, uuid, done, arg, &g);
    if (!j || !g)
        return j ? 0 : VI_ENOMEM;
    return changed(j, g, sim_model_set_sched(j->sim->model, g, weight, cap),
                   "the weight must be 1 to 65535, and the cap at most 100 per vcpu");
}

static int op_set_dom0_weight(struct hypervisor *h, uint32_t weight, hv_done *done, void *arg)
{
    struct sim_job *j = sim_job_new(h, HV_REPLY(DONE, done, done, arg));
    if (!j)
        return VI_ENOMEM;
    sim_model_set_dom0_weight(j->sim->model, weight);
    return sim_job_finish(j, 0, "");
}

/* Nobody tells when such a guest must suspend, so it isn't parked. */
static bool is_copied_freely(const struct sim *s, const struct sim_guest *g)
{
    return g->sending && (!g->steered || s->no_hook);
}

static int op_change(struct hypervisor *h, uint32_t domid, const struct vi_id *uuid,
                     enum hv_setting what, uint64_t value, hv_done *done, void *arg)
{
    struct sim_guest *g;
    struct sim_job *j = guest_job(h, domid, uuid, done, arg, &g);
    if (!j || !g)
        return j ? 0 : VI_ENOMEM;
    if (what == HV_SET_PARKED) {
        int refused = value && is_copied_freely(j->sim, g)
                          ? VI_EAGAIN
                          : sim_model_change(j->sim->model, g, what, value);
        return sim_job_finish(j, refused,
                              refused ? "it needs its CPUs to suspend, shut down or freeze" : "");
    }

    if (what == HV_SET_FREEZE || what == HV_SET_THAW)
        sim_wake(g, sim_now(j->sim), what == HV_SET_FREEZE ? HV_AWAKE_LASTS : 0);
    int err = sim_model_change(j->sim->model, g, what, value);
    if ((err == VI_EIO || err == VI_EAGAIN) && (what == HV_SET_FREEZE || what == HV_SET_THAW)) {
        sim_save(j->sim, g); /* its agent has noticed the request */
        return sim_job_finish(j, err, err == VI_EIO ? SIM_FREEZE_FAILS : "");
    }
    return changed(j, g, err,
                   err == VI_EFULL ? "the host has too little free memory" : "it doesn't run");
}

/* Ends a job that has sent or received the guest, once a file would have been written or read. */
static void after_stream(struct sim_job *j, const struct sim_guest *g, int err, const char *detail)
{
    if (err || !g || !g->in_file) {
        sim_job_later(j, err, detail);
        return;
    }

    uint64_t kb = g->cfg.load.used_kb < g->current_kb ? g->cfg.load.used_kb : g->current_kb;
    (void)sim_job_rest(j, (vi_time)kb * VI_SEC / 1024 / j->sim->save_mib_s);
}

static void suspended(void *arg, int err, const char *detail, uint32_t domid)
{
    struct sim_job *j = arg;
    struct sim_guest *g = sim_model_find(j->sim->model, j->domid, &j->uuid);
    bool told = g && g->steered; /* when it was suspended */
    (void)domid;
    if (g) {
        sim_model_sent(g);
        sim_save(j->sim, g);
    }
    if (!err && !told)
        sim_emit(j->sim, HV_EV_CHANGED, j->domid, &j->uuid, HV_SUSPEND);
    after_stream(j, g, err, detail);
}

static int suspend(struct hypervisor *h, uint32_t domid, const struct vi_id *uuid, int fd,
                   bool to_file, hv_done *done, void *arg)
{
    struct sim_guest *g;
    struct sim_job *j = guest_job(h, domid, uuid, done, arg, &g);
    if (!j || !g) {
        close(fd);
        return j ? 0 : VI_ENOMEM;
    }
    int err = g->state != HV_RUNNING ? VI_ESTATE
              : g->sending           ? VI_EAGAIN
                                     : sim_stream_send(j->sim, g, fd, suspended, j);
    if (!err) {
        g->in_file = to_file;
        g->steered &= !to_file;
        sim_model_send(g);
        if (is_copied_freely(j->sim, g))
            g->parked = false;
        sim_offer_save(j->sim, g);
        return 0;
    }
    close(fd);
    return sim_job_finish(j, err,
                          err == VI_ESTATE   ? "the guest isn't running"
                          : err == VI_EAGAIN ? "the guest is being sent already"
                                             : "the stream can't be used");
}

static int op_suspend(struct hypervisor *h, uint32_t domid, const struct vi_id *uuid, int fd,
                      hv_done *done, void *arg)
{
    return suspend(h, domid, uuid, fd, false, done, arg);
}

static int op_suspend_to_file(struct hypervisor *h, uint32_t domid, const struct vi_id *uuid,
                              int fd, hv_done *done, void *arg)
{
    return suspend(h, domid, uuid, fd, true, done, arg);
}

static int op_steer(struct hypervisor *h, uint32_t domid, const struct vi_id *uuid,
                    enum hv_step step, uint32_t cap, hv_done *done, void *arg)
{
    struct sim_guest *g;
    struct sim_job *j = guest_job(h, domid, uuid, done, arg, &g);
    if (!j || !g)
        return j ? 0 : VI_ENOMEM;

    if (step == HV_STEP_ASK)
        g->steered = true;
    int err = step == HV_STEP_ASK ? 0 : sim_stream_steer(j->sim, g, step, cap);
    return sim_job_finish(j, err, err ? "no copy of the guest waits" : "");
}

static void restored(void *arg, int err, const char *detail, uint32_t domid)
{
    struct sim_job *j = arg;
    const struct sim_guest *g = err ? NULL : sim_model_find(j->sim->model, domid, &j->uuid);
    j->domid = domid;
    j->kb = g ? g->current_kb : 0;
    after_stream(j, g, err, detail);
}

static int op_restore(struct hypervisor *h, const struct hv_description *d, int fd,
                      hv_restore_done *done, void *arg)
{
    struct sim *s = (struct sim *)h;
    struct sim_job *j = sim_job_new(h, HV_REPLY(RESTORE, restore, done, arg));
    const char *why = "the stream can't be used";
    if (!j) {
        close(fd);
        return VI_ENOMEM;
    }
    j->uuid = d->uuid;
    sim_now(s);
    int err = sim_disks_there(s, d, true, j->detail, sizeof j->detail);
    if (err) {
        close(fd);
        return sim_job_finish(j, err, j->detail);
    }
    err = sim_model_can_receive(s->model, d, &why);
    if (!err && (err = sim_stream_receive(s, d, fd, restored, j)) != 0)
        why = "the stream can't be used";
    if (!err)
        return 0;
    close(fd);
    return sim_job_finish(j, err, why);
}

/* The guest's network has followed, or failed to: answers unpause, pause and resume. */
static void net_followed(void *arg, int err, const char *detail)
{
    struct sim_job *j = arg;
    struct sim *s = j->sim;
    if (!err)
        sim_emit(s, HV_EV_CHANGED, j->domid, &j->uuid, HV_REASON_NONE);
    sim_job_later(j, err, detail);
    sim_release(s);
}

/* After a change in the model, connects or disconnects the guest's network. */
static int let_net_follow(struct sim_job *j, struct sim_guest *g, bool attach)
{
    struct sim *s = j->sim;
    sim_save(s, g);
    s->handles++;
    int err = attach ? sim_net_attach(&s->net, g, net_followed, j)
                     : sim_net_cut(&s->net, g, false, net_followed, j);
    if (!err)
        return 0;
    s->handles--;
    return sim_job_finish(j, err, "out of memory");
}

static int op_unpause(struct hypervisor *h, uint32_t domid, const struct vi_id *uuid, hv_done *done,
                      void *arg)
{
    struct sim_guest *g;
    struct sim_job *j = guest_job(h, domid, uuid, done, arg, &g);
    if (!j || !g)
        return j ? 0 : VI_ENOMEM;
    int err = sim_model_unpause(j->sim->model, g);
    return err ? sim_job_finish(j, err, "the guest isn't paused") : let_net_follow(j, g, true);
}

static int op_pause(struct hypervisor *h, uint32_t domid, const struct vi_id *uuid, hv_done *done,
                    void *arg)
{
    struct sim_guest *g;
    struct sim_job *j = guest_job(h, domid, uuid, done, arg, &g);
    if (!j || !g)
        return j ? 0 : VI_ENOMEM;
    int err = sim_model_pause(j->sim->model, g);
    return err ? sim_job_finish(j, err, "the guest isn't running") : let_net_follow(j, g, false);
}

static int op_resume(struct hypervisor *h, uint32_t domid, const struct vi_id *uuid, hv_done *done,
                     void *arg)
{
    struct sim_guest *g;
    struct sim_job *j = guest_job(h, domid, uuid, done, arg, &g);
    if (!j || !g)
        return j ? 0 : VI_ENOMEM;
    int err = sim_model_resume(j->sim->model, g);
    return err ? sim_job_finish(j, err, "the guest isn't suspended") : let_net_follow(j, g, true);
}

static int op_destroy(struct hypervisor *h, uint32_t domid, const struct vi_id *uuid, hv_done *done,
                      void *arg)
{
    struct sim_guest *g;
    struct sim_job *j = guest_job(h, domid, uuid, done, arg, &g);
    if (!j || !g)
        return j ? 0 : VI_ENOMEM;
    sim_xl_tell_of_lost_update(j->sim, g);
    sim_drop(j->sim, g);
    return sim_job_finish(j, 0, "");
}

static int ask_to_end(struct hypervisor *h, uint32_t domid, const struct vi_id *uuid,
                      enum hv_reason reason, hv_done *done, void *arg)
{
    struct sim_guest *g;
    struct sim_job *j = guest_job(h, domid, uuid, done, arg, &g);
    if (!j || !g)
        return j ? 0 : VI_ENOMEM;
    if (g->state != HV_RUNNING)
        return sim_job_finish(j, VI_ESTATE, "the guest isn't running");
    if (reason == HV_POWEROFF)
        sim_xl_tell_of_lost_update(j->sim, g);
    sim_wake(g, sim_now(j->sim), HV_AWAKE_LASTS);
    if (!g->cfg.load.deaf)
        sim_guest_shutdown(j->sim, g, reason);
    return sim_job_finish(j, 0, "");
}

static int op_shutdown(struct hypervisor *h, uint32_t domid, const struct vi_id *uuid,
                       hv_done *done, void *arg)
{
    return ask_to_end(h, domid, uuid, HV_POWEROFF, done, arg);
}

static int op_reboot(struct hypervisor *h, uint32_t domid, const struct vi_id *uuid, hv_done *done,
                     void *arg)
{
    return ask_to_end(h, domid, uuid, HV_REBOOT, done, arg);
}

/* ---- disks ----------------------------------------------------------------------------------- */

static int attach(struct sim *s, struct sim_guest *g, const struct vi_id *disk, const char *vdev,
                  char *why, size_t cap)
{
    struct sim_guest_config *c = &g->cfg;
    struct sim_guest alone;
    struct hv_guest view;
    int err;
    sim_guest_view(g, &view);
    for (unsigned i = 0; i < view.n_disks; i++)
        if (!strcmp(view.disks[i].vdev, vdev))
            return vi_fail(VI_EEXIST, why, cap, "the guest already has a disk called %.15s", vdev);
    if (sim_model_has_disk(s->model, disk) || c->n_disks == SIM_DISKS_MAX ||
        strlen(vdev) >= sizeof c->disks[0].vdev) {
        snprintf(why, cap, "another guest has this disk, or the guest can't have more disks");
        return sim_model_has_disk(s->model, disk) ? VI_ESTATE : VI_EFULL;
    }
    memset(&alone, 0, sizeof alone);
    alone.cfg.uuid = c->uuid;
    alone.cfg.n_disks = 1;
    alone.cfg.disks[0].id = *disk;
    snprintf(alone.cfg.disks[0].vdev, sizeof alone.cfg.disks[0].vdev, "%s", vdev);
    err = sim_disks_open(s, &alone, false, NULL, why, cap);
    if (!err)
        c->disks[c->n_disks++] = alone.cfg.disks[0];
    return err;
}

static int op_attach(struct hypervisor *h, uint32_t domid, const struct vi_id *uuid,
                     const struct vi_id *disk, const char *vdev, hv_done *done, void *arg)
{
    struct sim_guest *g;
    struct sim_job *j = guest_job(h, domid, uuid, done, arg, &g);
    if (!j || !g)
        return j ? 0 : VI_ENOMEM;
    return changed(j, g, attach(j->sim, g, disk, vdev, j->detail, sizeof j->detail), j->detail);
}

static int op_detach(struct hypervisor *h, uint32_t domid, const struct vi_id *uuid,
                     const struct vi_id *disk, hv_done *done, void *arg)
{
    struct sim_guest *g;
    struct sim_job *j = guest_job(h, domid, uuid, done, arg, &g);
    if (!j || !g)
        return j ? 0 : VI_ENOMEM;
    for (unsigned i = 0; i < g->cfg.n_disks; i++) {
        if (!vi_id_equal(&g->cfg.disks[i].id, disk))
            continue;
        g->cfg.n_disks--;
        memmove(&g->cfg.disks[i], &g->cfg.disks[i + 1],
                (g->cfg.n_disks - i) * sizeof g->cfg.disks[0]);
        sim_disks_close(j->sim, uuid, disk);
        return changed(j, g, 0, "");
    }
    return sim_job_finish(j, VI_ENOTFOUND, "the guest doesn't have this disk");
}

static int op_rename(struct hypervisor *h, uint32_t domid, const struct vi_id *uuid,
                     const char *name, hv_done *done, void *arg)
{
    struct sim_guest *g;
    struct sim_job *j = guest_job(h, domid, uuid, done, arg, &g);
    if (!j || !g)
        return j ? 0 : VI_ENOMEM;
    return changed(j, g, sim_model_rename(j->sim->model, g, name), "");
}

static void on_write(uv_timer_t *t)
{
    struct sim *s = t->data;
    vi_time now = 0;

    sim_disks_write(s);
    for (unsigned i = 0; i < sim_model_count(s->model); i++) {
        struct sim_guest *g = sim_model_at(s->model, i);
        if (!now && sim_has_kernel(g))
            now = sim_now(s);
        if (g->kernel.urges)
            sim_emit_report(s, g);
    }
}

/* Opens the disks of guests that were here before this process started. */
static void open_disks(struct sim *s)
{
    char why[SIM_DETAIL];
    for (unsigned i = 0; i < sim_model_count(s->model); i++) {
        const struct sim_guest *g = sim_model_at(s->model, i);
        if (g->cfg.n_disks && sim_disks_keep(s, g, why, sizeof why))
            vi_log(VI_LOG_ERROR, "simulated", "%s can't use its disks: %s", g->cfg.name, why);
    }
}

/* ---- life ------------------------------------------------------------------------------------ */

static void on_tick(uv_timer_t *t)
{
    struct sim *s = t->data;
    sim_now(s);
    sim_ports_look(s);
    if (++s->ticks % SAVE_EVERY)
        return;
    for (unsigned i = 0; i < sim_model_count(s->model); i++)
        sim_save(s, sim_model_at(s->model, i));
}

static void handle_closed(uv_handle_t *h)
{
    sim_release(h->data);
}

static void op_close(struct hypervisor *h)
{
    struct sim *s = (struct sim *)h;
    if (s->closing)
        return;
    s->closing = true;
    sim_now(s);
    for (unsigned i = 0; i < sim_model_count(s->model); i++)
        sim_save(s, sim_model_at(s->model, i));
    sim_control_close(s->control);
    sim_ports_look(s);
    sim_watchdog_close(s);
    sim_stream_cancel_all(s);
    sim_memory_close_all(s);
    sim_jobs_rested(s, VI_NEVER);
    for (struct sim_job *j = s->finished; j; j = j->next)
        j->err = j->err ? j->err : VI_ECANCELED;
    sim_jobs_answer(s);
    uv_close((uv_handle_t *)&s->soon, handle_closed);
    uv_close((uv_handle_t *)&s->tick, handle_closed);
    uv_close((uv_handle_t *)&s->write, handle_closed);
    sim_disks_close_all(s);
}

static const struct hypervisor_ops ops = {
    .host = op_host,
    .list = op_list,
    .describe = op_describe,
    .can_receive = op_can_receive,
    .set_memory = op_set_memory,
    .set_sched = op_set_sched,
    .set_dom0_weight = op_set_dom0_weight,
    .change = op_change,
    .suspend = op_suspend,
    .steer = op_steer,
    .restore = op_restore,
    .unpause = op_unpause,
    .pause = op_pause,
    .resume = op_resume,
    .destroy = op_destroy,
    .create = sim_op_create,
    .can_create = sim_op_can_create,
    .shutdown = op_shutdown,
    .reboot = op_reboot,
    .image = sim_op_image,
    .file = sim_op_file,
    .view = sim_op_view,
    .attach = op_attach,
    .detach = op_detach,
    .rename = op_rename,
    .suspend_to_file = op_suspend_to_file,
    .peer = sim_op_peer,
    .close = op_close,
};

struct hypervisor *hypervisor_simulated_open(uv_loop_t *loop,
                                             const struct hypervisor_simulated_config *cfg,
                                             char *why, size_t why_size)
{
    struct sim_store_host host;
    struct sim *s = calloc(1, sizeof *s);
    snprintf(why, why_size, "out of memory");
    if (!s)
        return NULL;
    s->hv.ops = &ops;
    s->loop = s->net.loop = loop;
    s->finished_last = &s->finished;
    if (strlen(cfg->dir) >= sizeof s->dir) {
        snprintf(why, why_size, "simulated-dir: the path is too long");
        goto fail;
    }
    snprintf(s->dir, sizeof s->dir, "%s", cfg->dir);
    if (cfg->limbo && cfg->limbo[0]) {
        if (!sim_name_ok(cfg->limbo) || strlen(cfg->limbo) >= sizeof s->net.limbo) {
            snprintf(why, why_size, "simulated-limbo: give the name of a network namespace");
            goto fail;
        }
        snprintf(s->net.limbo, sizeof s->net.limbo, "%s", cfg->limbo);
    }
    sim_shared_open(s);
    sim_watchdog_open(s);
    if (sim_store_open(s->dir, &host, why, why_size))
        goto fail;
    s->stream_max_kb = host.stream_max_kb;
    s->shadow = host.shadow;
    s->scan_mib_s = host.scan_mib_s;
    s->save_mib_s = host.save_mib_s;
    s->no_hook = host.no_hook;
    s->late_list = s->late_domain = host.late;
    snprintf(s->netns_prefix, sizeof s->netns_prefix, "%s", host.netns_prefix);
    snprintf(s->outside, sizeof s->outside, "%s", cfg->outside_bridge ? cfg->outside_bridge : "");
    s->images = images_new(cfg->image_folders, cfg->n_image_folders);
    if (!s->images)
        goto fail;
    s->model = sim_model_new(&host.host, vi_clock_boottime());
    if (!s->model)
        goto fail;
    sim_store_load(s->dir, s->model);
    sim_offers_inherit(s);
    s->disks = cfg->disks;
    vi_rng_seed_from_kernel(&s->rng);
    s->wrote_at = vi_clock_boottime();
    open_disks(s);
    s->control = sim_control_open(s, why, why_size);
    if (!s->control)
        goto fail;
    signal(SIGPIPE, SIG_IGN);
    uv_timer_init(loop, &s->soon);
    uv_timer_init(loop, &s->tick);
    uv_timer_init(loop, &s->write);
    s->soon.data = s->tick.data = s->write.data = s;
    s->handles += 3;
    uv_timer_start(&s->write, on_write, WRITE_MS, WRITE_MS);
    uv_timer_start(&s->tick, on_tick, TICK_MS, TICK_MS);
    return &s->hv;
fail:
    sim_disks_close_all(s);
    sim_model_free(s->model);
    images_free(s->images);
    free(s);
    return NULL;
}

void hypervisor_simulated_allow(struct hypervisor *h, const struct allowed *allowed)
{
    struct sim *s = (struct sim *)h;
    const char *folders[ALLOWED_MAX];

    s->allowed = *allowed;
    images_set_folders(s->images, folders, allowed_pointers(&allowed->image_dirs, folders));
}
