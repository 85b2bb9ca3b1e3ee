/* Operations of the simulated hypervisor that wait for their answer. See internal.h. */
#include <stdio.h>
#include <stdlib.h>

#include "xen/simulated/internal.h"

static void answer_list(struct sim_job *j)
{
    unsigned most = sim_model_count(j->sim->model);
    struct hv_guest *list = calloc(most + 1, sizeof *list);
    unsigned n = 0;
    if (!list) {
        j->cb.list(j->cb.arg, VI_ENOMEM, NULL, 0);
        return;
    }
    if (!j->err) {
        sim_now(j->sim);
        n = sim_model_list(j->sim->model, list, most);
        for (unsigned i = 0; i < n; i++) {
            struct sim_guest *g = sim_model_at(j->sim->model, i);
            if (g->cfg.netns[0] && !j->sim->net.limbo[0])
                obstacles_add(&list[i].obstacles, NULL,
                              "it has a network namespace, and simulated-limbo isn't configured");
            sim_shared_judge(j->sim, &list[i]);
            sim_boot_view(j->sim, g, &list[i]);
            hv_guest_judge(&list[i]);
        }
    }
    j->cb.list(j->cb.arg, j->err, list, n);
    free(list);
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
    sim_jobs_answer(t->data);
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

void sim_job_later(struct sim_job *j, int err, const char *detail)
{
    struct sim *s = j->sim;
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
