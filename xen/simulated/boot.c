/* How a simulated guest boots, and its console. It has the obstacles of a real one in these. */
#include <stdio.h>
#include <string.h>

#include "xen/simulated/internal.h"

#define PYGRUB   "bootloader=pygrub\n"
#define PASSWORD "vncpasswd="

/* Hashes it in the loop's thread, since files are small where this hypervisor is used. */
static int read_kernel(struct sim *s, struct sim_guest_config *c)
{
    int err = images_hash_of_any(s->images, c->kernel_file, c->kernel);

    if (err == VI_EAGAIN) {
        (void)images_refresh(s->images);
        err = images_hash_of_any(s->images, c->kernel_file, c->kernel);
    }
    c->has_kernel = err == 0;
    return err;
}

uint32_t sim_scan_ms(const struct sim *s, const struct sim_guest *g)
{
    if (g->cfg.type != HV_PV || s->shadow || s->no_hook || !s->scan_mib_s)
        return 0;
    return 1 + (uint32_t)(g->current_kb * 1000 / 1024 / s->scan_mib_s);
}

bool sim_pauses(const struct sim *s, const struct sim_guest *g)
{
    return g->cfg.type == HV_PV && !s->shadow && !sim_scan_ms(s, g);
}

void sim_boot_view(struct sim *s, struct sim_guest *g, struct hv_guest *out)
{
    struct sim_guest_config *c = &g->cfg;

    out->pauses = sim_pauses(s, g);
    if (out->pauses)
        out->not_live = s->no_hook ? HV_NOT_LIVE_HOOK : HV_NOT_LIVE_XEN;
    out->scan_ms = sim_scan_ms(s, g);
    if (c->pygrub && !allowed_has(&s->allowed.boot_loaders, "pygrub"))
        obstacles_allow(&out->obstacles, "boot-loaders", "pygrub",
                        "it boots by pygrub, which root must allow");
    if (!c->kernel_file[0])
        return;

    if (read_kernel(s, c)) {
        obstacles_add(&out->obstacles, "put the file there", "its kernel %s is not there any more",
                      c->kernel_file);
    } else if (!images_in_folder(s->images, c->kernel_file)) {
        memcpy(out->files[0].hash, c->kernel, HV_HASH_SIZE);
        snprintf(out->files[0].path, sizeof out->files[0].path, "%s", c->kernel_file);
        out->n_files = 1;
    }
}

void sim_boot_describe(const struct sim_guest_config *c, struct hv_description *d)
{
    snprintf(d->options, sizeof d->options, "%s", c->pygrub ? PYGRUB : "");
    if (c->vncpasswd[0])
        snprintf(d->options + strlen(d->options), sizeof d->options - strlen(PYGRUB),
                 PASSWORD "%s\n", c->vncpasswd);
}

void sim_boot_take(struct sim_guest_config *c, const struct hv_description *d)
{
    const char *value = hv_option(d->options, PASSWORD), *password = value ? value : "";

    c->kernel_file[0] = '\0';
    c->pygrub = hv_option(d->options, PYGRUB) != NULL;
    snprintf(c->vncpasswd, sizeof c->vncpasswd, "%.*s", (int)strcspn(password, "\n"), password);
    if (!sim_name_ok(c->vncpasswd))
        c->vncpasswd[0] = '\0';
}

int sim_boot_allowed(const struct sim *s, const struct hv_description *d, const char **why)
{
    if (!hv_option(d->options, PYGRUB) || allowed_has(&s->allowed.boot_loaders, "pygrub"))
        return 0;
    *why = "it boots by pygrub: add `pygrub` to `boot-loaders` on this host, too";
    return VI_EUNSUPPORTED;
}
