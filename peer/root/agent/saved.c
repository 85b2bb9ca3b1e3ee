/* Carries out the peer's requests about saved guests, by peer/root/saved/. */
#include "peer/root/agent/internal.h"

#include <errno.h>
#include <string.h>

#include "peer/base/file.h"
#include "peer/base/log.h"

#define NO_FOLDER "this host can't keep saved guests: check agent-dir"

void agent_saved_open(struct agent *a, const char *own_folder)
{
    const bool is_simulated = !strcmp(a->options->hypervisor, "simulated");

    if (!own_folder)
        return;

    const struct saved_config config = {
        .folder = PATH_OF("%s/saved", own_folder),
        .hypervisor = a->hv,
        .disks = a->disks,
        .space_file = is_simulated ? PATH_OF("%s/saved.space", own_folder) : NULL};
    if (!(a->saved = saved_open(&a->loop, &config)))
        vi_log(VI_LOG_WARN, "agent", "%s: %s; " NO_FOLDER, config.folder, strerror(errno));
}

static void on_list(void *job, int err, const struct hv_saved *saved, unsigned n,
                    const struct hv_saving *host)
{
    if (err) {
        agent_answer(job, err, NULL);
        return;
    }
    agent_send_pages(job, "saved.page", &link_saved, saved, n);
    agent_result(job, &link_saved_listed, &(struct link_saved_listed){n, *host}, -1);
}

void agent_saved(struct agent_job *j)
{
    struct saved_guests *s = j->a->saved;
    const struct agent_request *q = &j->q;
    int fd = -1, err = s ? 0 : VI_EUNSUPPORTED;

    if (!s && q->method == AGENT_SAVED_LIST) {
        on_list(j, 0, NULL, 0, &(struct hv_saving){.save_kb_s = 1, .restore_kb_s = 1});
        return;
    }
    if (!err && agent_request_has_stream(q))
        err = agent_take_stream(j, &fd);
    if (err) {
        agent_answer(j, q->method == AGENT_SAVED_DISCARD ? 0 : err, s ? "" : NO_FOLDER);
        return;
    }

    switch (q->method) {
    case AGENT_SAVE: saved_save(s, q->domid, &q->uuid, agent_done, j); break;
    case AGENT_SAVED_RESTORE: saved_restore(s, &q->description, agent_built, j); break;
    case AGENT_SAVED_DISCARD: saved_discard(s, &q->uuid, agent_done, j); break;
    case AGENT_SAVED_LIST: saved_list(s, on_list, j); break;
    case AGENT_SAVED_DESCRIBE: saved_describe(s, &q->uuid, agent_described, j); break;
    case AGENT_SAVED_SEND: saved_send(s, &q->uuid, fd, agent_done, j); break;
    case AGENT_SAVED_STORE: saved_store(s, &q->description, &q->saved, fd, agent_done, j); break;
    case AGENT_SAVED_OWN: saved_own(s, &q->uuid, agent_done, j); break;
    default: agent_answer(j, VI_EUNSUPPORTED, ""); break;
    }
}
