/* Operations of the simulated hypervisor that wait for their answer. See internal.h. */
#include <stdio.h>
#include <stdlib.h>

#include "xen/simulated/internal.h"

static void take_list(struct sim_job *j)
{
    struct sim *s = j->sim;
    unsigned most = sim_model_count(s->model);

    if (!(j->list = calloc(most + 1, sizeof *j->list))) {
        j->err = VI_ENOMEM;
        return;
    }

    sim_now(s);
    j->n_listed = sim_model_list(s->model, j->list, most);
    for (unsigned i = 0; i < j->n_listed; i++) {
        struct sim_guest *g = sim_model_at(s->model, i);
        if (g->cfg.netns[0] && !s->net.limbo[0])
            obstacles_add(&j->list[i].obstacles, NULL,
                          "it has a network namespace, and simulated-limbo isn't configured");
        sim_shared_judge(s, &j->list[i]);
        sim_boot_view(s, g, &j->list[i]);
        hv_guest_judge(&j->list[i]);
    }
}

static void answer_list(struct sim_job *j)
{
    if (!j->err && !j->list)
        take_list(j);
    j->cb.list(j->cb.arg, j->err, j->list, j->err ? 0 : j->n_listed);
    free(j->list);
}

void sim_job_answer(struct sim_job *j)
{
    struct hv_host host;
    switch (j->cb.kind) {
    case REPLY_DONE: j->cb.done(j->cb.arg, j->err, j->detail); break;
    case REPLY_HOST:
        sim_now(j->sim);
        sim_model_host(j->sim->model, &host);
        j->cb.host(j->cb.arg, j->err, &host);
        break;
    case REPLY_LIST: answer_list(j); break;
    case REPLY_DESCRIBE: j->cb.describe(j->cb.arg, j->err, j->detail, &j->description); break;
    case REPLY_RESTORE: j->cb.restore(j->cb.arg, j->err, j->detail, j->domid, j->kb); break;
    case REPLY_IMAGE: j->cb.image(j->cb.arg, j->err, j->detail, j->hash); break;
    case REPLY_FILE: sim_file_answer(j); break;
    case REPLY_VIEW: sim_view_answer(j); break;
    case REPLY_NONE: break;
    }
    free(j);
}

void sim_jobs_answer(struct sim *s)
{
    struct sim_job *list = s->finished;
    s->finished = NULL;
    s->finished_last = &s->finished;
    while (list) {
        struct sim_job *j = list;
        list = j->next;
        sim_job_answer(j);
    }
}

static void on_soon(uv_timer_t *t)
{
    struct sim *s = t->data;
    vi_time next = VI_NEVER, now = sim_now(s);

    sim_jobs_rested(s, now);
    for (const struct sim_job *j = s->resting; j; j = j->next)
        next = j->due < next ? j->due : next;
    if (next != VI_NEVER)
        uv_timer_start(t, on_soon, (uint64_t)((next - now) / VI_MSEC) + 1, 0);

    sim_jobs_answer(s);
}

struct sim_job *sim_job_new(struct hypervisor *h, struct hv_reply reply)
{
    struct sim_job *j = calloc(1, sizeof *j);
    if (j) {
        j->sim = (struct sim *)h;
        j->cb = reply;
    }
    return j;
}

/* False: neither `late-lists` nor `late-domains` holds this answer back. */
static bool hold_back(struct sim_job *j)
{
    struct sim *s = j->sim;
    vi_time late = j->cb.kind == REPLY_LIST      ? s->late_list
                   : j->cb.kind == REPLY_RESTORE ? s->late_domain
                                                 : 0;
    if (!late || j->due || s->closing)
        return false;

    if (j->cb.kind == REPLY_LIST)
        take_list(j);
    (void)sim_job_rest(j, late);
    return true;
}

void sim_job_later(struct sim_job *j, int err, const char *detail)
{
    struct sim *s = j->sim;
    if (!err && hold_back(j))
        return;

    j->err = err;
    if (detail != j->detail)
        snprintf(j->detail, sizeof j->detail, "%s", detail);
    *s->finished_last = j;
    s->finished_last = &j->next;
    if (!s->closing)
        uv_timer_start(&s->soon, on_soon, 0, 0);
}

int sim_job_finish(struct sim_job *j, int err, const char *detail)
{
    sim_job_later(j, err, detail);
    return 0;
}

int sim_job_no_guest(struct sim_job *j)
{
    return sim_job_finish(j, VI_ENOTFOUND, "this guest is not on this host");
}

int sim_job_rest(struct sim_job *j, vi_time time)
{
    struct sim *s = j->sim;
    j->due = sim_now(s) + time;
    j->next = s->resting;
    s->resting = j;
    if (!s->closing)
        uv_timer_start(&s->soon, on_soon, 0, 0);
    return 0;
}

void sim_jobs_rested(struct sim *s, vi_time now)
{
    struct sim_job **at = &s->resting;
    while (*at) {
        struct sim_job *j = *at;
        if (j->due > now) {
            at = &j->next;
            continue;
        }
        *at = j->next;
        j->next = NULL;
        sim_job_later(j, 0, "");
    }
}
