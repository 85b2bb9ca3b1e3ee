/* New simulated guests from images: create, can_create, image. */
#include <stdio.h>
#include <string.h>

#include "peer/base/fail.h"
#include "peer/base/file.h"
#include "xen/simulated/internal.h"
#include "xen/start_rules.h"

/* Hashes new images in the loop's thread, since images are small where this hypervisor is used. A
 * host that receives a guest needs its images, too, or it couldn't start the guest again. */
int sim_images_here(struct sim *s, const struct hv_description *d, const char **why)
{
    char path[IMAGES_PATH];
    bool all = true;
    if (sim_boot_allowed(s, d, why))
        return VI_EUNSUPPORTED;
    if (!d->has_kernel && !d->n_disks)
        return 0;
    (void)images_refresh(s->images);
    if (d->has_kernel)
        all = images_path_of(s->images, d->kernel, path) == 0;
    if (d->has_ramdisk)
        all &= images_path_of(s->images, d->ramdisk, path) == 0;
    for (unsigned i = 0; i < d->n_disks && i < HV_DISKS_MAX; i++)
        all &= d->disks[i].kind == HV_DISK_MOVABLE || storage_id_of(&d->disks[i], NULL) ||
               hv_drive_is_empty(&d->disks[i]) ||
               (d->disks[i].kind == HV_DISK_IMAGE &&
                images_path_of(s->images, d->disks[i].hash, path) == 0);
    *why = "one of its images is in none of this host's image-dirs";
    return all ? 0 : VI_ENOTFOUND;
}

static int build(struct sim *s, const struct hv_description *d, bool create, uint32_t *domid,
                 const char **why)
{
    int err = sim_images_here(s, d, why);
    sim_now(s);
    return err ? err
               : sim_model_build(s->model, d, s->outside[0] ? s->outside : NULL, s->netns_prefix,
                                 create, domid, why);
}

int sim_op_can_create(struct hypervisor *h, const struct hv_description *d, hv_done *done,
                      void *arg)
{
    struct sim_job *j = sim_job_new(h, HV_REPLY(DONE, done, done, arg));
    const char *why = "";
    uint32_t domid;
    if (!j)
        return VI_ENOMEM;
    int err = sim_disks_there(j->sim, d, false, j->detail, sizeof j->detail);
    if (err)
        return sim_job_finish(j, err, j->detail);
    err = build(j->sim, d, false, &domid, &why);
    return sim_job_finish(j, err, why);
}

/* As libxl, which judges a description only when it builds the domain. */
static int judge_as_libxl(const struct sim *s, const struct hv_description *d, char *why,
                          size_t cap)
{
    char line[64];
    struct hv_description judged = *d;
    struct start_fault fault;

    /* The images of an HVM guest count as discs here. */
    for (unsigned i = 0; d->type == HV_HVM && i < d->n_disks; i++)
        judged.disks[i].readonly &= d->disks[i].kind != HV_DISK_IMAGE;
    if (!start_rules_hold(&judged, &fault))
        return vi_fail(VI_EREFUSED, why, cap, "libxl: %.150s", fault.text);

    if (file_read_line(PATH_OF("%s/create.fault", s->dir), line, sizeof line) &&
        (!strcmp(line, "all") || hv_option(d->options, line)))
        return vi_fail(VI_EREFUSED, why, cap, "libxl: create.fault has `%s`", line);
    return 0;
}

/* The guest's network interface has been made. If that failed, the guest is removed. */
static void linked(void *arg, int err, const char *detail)
{
    struct sim_job *j = arg;
    struct sim *s = j->sim;
    struct sim_guest *g = sim_model_find(s->model, j->domid, &j->uuid);
    if (err && g)
        sim_drop(s, g);
    else if (g)
        sim_emit(s, HV_EV_APPEARED, j->domid, &j->uuid, HV_REASON_NONE);
    else if (!err)
        err = VI_ENOTFOUND;
    sim_job_later(j, err, detail);
    sim_release(s);
}

int sim_op_create(struct hypervisor *h, const struct hv_description *d, hv_restore_done *done,
                  void *arg)
{
    struct sim_job *j = sim_job_new(h, HV_REPLY(RESTORE, restore, done, arg));
    struct sim *s = (struct sim *)h;
    struct sim_guest *g;
    const char *why = "";
    if (!j)
        return VI_ENOMEM;
    int err = sim_disks_there(s, d, false, j->detail, sizeof j->detail);
    if (err || (err = judge_as_libxl(s, d, j->detail, sizeof j->detail)))
        return sim_job_finish(j, err, j->detail);
    err = build(s, d, true, &j->domid, &why);
    if (err)
        return sim_job_finish(j, err, why);
    j->uuid = d->uuid;
    j->kb = d->target_kb;
    g = sim_model_find(s->model, j->domid, &d->uuid);
    err = sim_disks_open(s, g, false, NULL, j->detail, sizeof j->detail);
    if (err) {
        sim_model_destroy(s->model, g);
        return sim_job_finish(j, err, j->detail);
    }
    sim_save(s, g);
    s->handles++;
    err = sim_net_create(&s->net, g, linked, j);
    if (!err)
        return 0;
    s->handles--;
    sim_drop(s, g);
    return sim_job_finish(j, err, "out of memory");
}

int sim_op_image(struct hypervisor *h, const char *name, hv_image_done *done, void *arg)
{
    struct sim_job *j = sim_job_new(h, HV_REPLY(IMAGE, image, done, arg));
    if (!j)
        return VI_ENOMEM;
    (void)images_refresh(j->sim->images);
    int err = images_named(j->sim->images, name, j->hash);
    return sim_job_finish(j, err,
                          err == VI_EEXIST ? "two of the image-dirs have different files of this "
                                             "name: give the hash of the one you want"
                          : err            ? "no file of that name is in this host's image-dirs"
                                           : "");
}
