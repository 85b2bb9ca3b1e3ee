/* The operation `file`. The folder `xen` in the simulated host's stands for /etc/xen. */
#include <limits.h>
#include <stdio.h>

#include "peer/base/file.h"
#include "xen/simulated/internal.h"
#include "xen/xl_file.h"

void sim_file_answer(struct sim_job *j)
{
    const struct sim_guest *g = sim_model_find(j->sim->model, j->domid, &j->uuid);
    char text[XL_FILE_SIZE] = "", why[SIM_DETAIL] = "the guest is gone";
    int err = VI_ENOTFOUND;

    if (g)
        err = xl_file_find(PATH_OF("%s/xen", j->sim->dir), g->cfg.name, &g->cfg.uuid, text, why,
                           sizeof why);
    j->cb.file(j->cb.arg, err, err ? why : "", text);
}

int sim_op_file(struct hypervisor *h, uint32_t domid, const struct vi_id *uuid, hv_file_done *done,
                void *arg)
{
    struct sim_job *j = sim_job_new(h, HV_REPLY(FILE, file, done, arg));
    if (!j)
        return VI_ENOMEM;

    j->domid = domid;
    j->uuid = *uuid;
    return sim_job_finish(j, 0, "");
}
