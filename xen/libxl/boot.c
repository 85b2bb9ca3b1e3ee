/* How a guest boots, and its read-only files.
 *
 * A kernel, a ramdisk or a disc travels as an image, wherever its file is. pygrub and the PV shim
 * don't travel: a guest only says that it uses them, and each host takes those of its own Xen.
 * pygrub reads the guest's file systems in dom0. So root must allow it, and it runs without
 * privileges (XSA-443). It runs when the guest starts or reboots, never in a migration. */
#include <limits.h>
#include <pwd.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

#include "peer/base/array.h"
#include "peer/base/fail.h"
#include "peer/base/file.h"
#include "peer/base/log.h"
#include "xen/anchors.h"
#include "xen/libxl/internal.h"
#include "xen/libxl/options.h"

#define PYGRUB "pygrub"

static bool given(const char *text)
{
    return text && text[0];
}

/* libxl runs no boot loader for an HVM guest. */
static bool has_loader(const libxl_domain_config *c)
{
    return c->c_info.type != LIBXL_DOMAIN_TYPE_HVM && given(c->b_info.bootloader);
}

const char *backend_boot_file(const libxl_domain_config *c, unsigned i)
{
    const char *path = i == 0 ? c->b_info.kernel : c->b_info.ramdisk;

    return !has_loader(c) && given(c->b_info.kernel) && given(path) ? path : NULL;
}

/* ---- a guest that leaves */

int backend_image(struct backend *lx, const char *path, uint8_t hash[HV_HASH_SIZE])
{
    int err = images_hash_of_any(lx->images, path, hash);

    if (err == VI_EAGAIN)
        lx->unread = true;
    return err;
}

/* False: the file is an image. */
static bool file_keeps(struct backend *lx, const char *what, const char *path, const char *remedy,
                       struct obstacles *o)
{
    uint8_t hash[HV_HASH_SIZE];
    int err = backend_image(lx, path, hash);

    if (err && path[0] != '/')
        obstacles_add(o, "start it with the whole path", "its %s %s has a relative path", what,
                      path);
    else if (err == VI_EAGAIN)
        obstacles_add_transient(o, "%s has not been read yet", path);
    else if (err == VI_ENOTFOUND)
        obstacles_add(o, remedy, "its %s %s is not there any more", what, path);
    else if (err)
        obstacles_add(o, remedy, "its %s %s is no readable file of at most 64 GiB", what, path);
    return err != 0;
}

bool backend_image_keeps(struct backend *lx, const libxl_domain_config *c,
                         const libxl_device_disk *k, struct obstacles *o)
{
    char eject[OBSTACLE_PART];
    uint8_t hash[HV_HASH_SIZE];

    if (k->readwrite || k->script || k->format != LIBXL_DISK_FORMAT_RAW || !given(k->pdev_path))
        return false;
    if (!k->is_cdrom)
        return backend_image(lx, k->pdev_path, hash) == VI_EAGAIN &&
               file_keeps(lx, "disk", k->pdev_path, NULL, o);

    snprintf(eject, sizeof eject, "xl %s %s %s",
             c->c_info.type == LIBXL_DOMAIN_TYPE_HVM ? "cd-eject" : "block-detach",
             c->c_info.name ? c->c_info.name : "GUEST", k->vdev ? k->vdev : "");
    return file_keeps(lx, "disc", k->pdev_path, eject, o);
}

void backend_boot_judge(struct backend *lx, const libxl_domain_config *c, struct obstacles *o)
{
    static const char *const names[HV_BOOT_MAX] = {"kernel", "ramdisk"};

    if (has_loader(c) && option_means_pygrub(c->b_info.bootloader) &&
        !allowed_has(&lx->allowed.boot_loaders, PYGRUB))
        obstacles_allow(o, "boot-loaders", PYGRUB, "it boots by pygrub, which root must allow");
    if (!has_loader(c) && !backend_boot_file(c, 0) && c->c_info.type != LIBXL_DOMAIN_TYPE_HVM)
        obstacles_add(o, "start it with `kernel` or `bootloader`",
                      "its configuration doesn't say how it boots");

    for (unsigned i = 0; i < HV_BOOT_MAX; i++)
        if (backend_boot_file(c, i))
            (void)file_keeps(lx, names[i], backend_boot_file(c, i),
                             "put the file there, or start the guest again with another one", o);
}

static void note_file(struct backend *lx, const char *path, const uint8_t hash[HV_HASH_SIZE],
                      struct backend_static *st)
{
    struct hv_file *f = &st->files[st->n_files];

    path = anchors_origin(lx->state_folder, path);
    if (images_in_folder(lx->images, path))
        return;
    if (st->n_files == HV_FILES_MAX || strlen(path) >= sizeof f->path) {
        obstacles_add(&st->obstacles, "put it into a folder of `image-dirs`",
                      "%s has too long a path, or is one file too many", path);
        return;
    }
    memcpy(f->hash, hash, HV_HASH_SIZE);
    snprintf(f->path, sizeof f->path, "%s", path);
    st->n_files++;
}

void backend_boot_read(struct backend *lx, const libxl_domain_config *c, struct backend_static *st)
{
    for (unsigned i = 0; i < HV_BOOT_MAX; i++)
        if (backend_boot_file(c, i) &&
            backend_image(lx, backend_boot_file(c, i), st->boot[st->n_boot]) == 0)
            note_file(lx, backend_boot_file(c, i), st->boot[st->n_boot++], st);
    for (unsigned i = 0; i < st->n_disks; i++)
        if (st->disks[i].kind == HV_DISK_IMAGE)
            note_file(lx, c->disks[i].pdev_path, st->disks[i].hash, st);
}

void backend_boot_describe(struct backend *lx, const libxl_domain_config *c,
                           struct hv_description *d)
{
    d->has_kernel =
        backend_boot_file(c, 0) && backend_image(lx, backend_boot_file(c, 0), d->kernel) == 0;
    d->has_ramdisk =
        backend_boot_file(c, 1) && backend_image(lx, backend_boot_file(c, 1), d->ramdisk) == 0;
    snprintf(d->cmdline, sizeof d->cmdline, "%s", c->b_info.cmdline ? c->b_info.cmdline : "");
}

/* ---- a guest that comes */

void backend_boot_restrict(void)
{
    /* Every libxl reads these, and they outrank a guest's configuration. Without a user's name,
     * libxl gives each guest's pygrub a user of its own from the range for device models. */
    setenv("LIBXL_BOOTLOADER_RESTRICT", "1", 1);
    if (!getpwnam("xen-qemuuser-range-base"))
        setenv("LIBXL_BOOTLOADER_USER", "nobody", 0);
}

/* Finds a file of this host's Xen, such as bin/pygrub. libxl doesn't tell where it looks for them,
 * so these are the places of Debian, and of Xen's own build. */
static bool find_of_xen(const struct backend *lx, const char *name, char path[PATH_MAX])
{
    char debian[32];
    const char *const folders[] = {debian, "/usr/lib/xen", "/usr/libexec/xen", "/usr/local/lib/xen",
                                   "/usr/local/libexec/xen"};

    snprintf(debian, sizeof debian, "/usr/lib/xen-%u.%u", lx->xen >> 8, lx->xen & 0xff);
    for (size_t i = 0; i < ARRAY_SIZE(folders); i++) {
        snprintf(path, PATH_MAX, "%s%s/%s", lx->root, folders[i], name);
        if (access(path, R_OK) == 0)
            return true;
    }
    return false;
}

/* libxl can't put words before a boot loader's own, so this script starts `violin pygrub`. Its name
 * is pygrub's, so that the guest's configuration still means that. */
static bool write_pygrub_script(const struct backend *lx, char path[PATH_MAX])
{
    char self[PATH_MAX] = "", pygrub[PATH_MAX], text[3 * PATH_MAX], *upgraded;

    if (!lx->state_folder || !find_of_xen(lx, "bin/" PYGRUB, pygrub))
        return false;
    if (readlink(lx->self, self, sizeof self - 1) < 0)
        snprintf(self, sizeof self, "%s", lx->self);
    if ((upgraded = strstr(self, " (deleted)")))
        *upgraded = '\0';

    snprintf(path, PATH_MAX, "%s/" PYGRUB, lx->state_folder);
    snprintf(text, sizeof text, "#!/bin/sh\nexec '%s' pygrub '%s' \"$@\"\n", self, pygrub);
    return !strchr(self, '\'') && file_replace(path, text, strlen(text), 0) == 0 &&
           chmod(path, S_IRWXU) == 0 && access(path, X_OK) == 0;
}

void backend_boot_lend_disk(const struct backend *lx, libxl_domain_config *c)
{
    char path[PATH_MAX], *script;

    if (!has_loader(c) || !option_means_pygrub(c->b_info.bootloader))
        return;
    if (!write_pygrub_script(lx, path) || !(script = strdup(path))) {
        vi_log(VI_LOG_WARN, "xen",
               "pygrub may be unable to read the disk of %s: no script can be run from `agent-dir`",
               c->c_info.name);
        return;
    }
    free(c->b_info.bootloader);
    c->b_info.bootloader = script;
}

/* A Xen from before XSA-443 ignores backend_boot_restrict(), and its pygrub has no --runas. */
static const char *why_no_pygrub(const struct backend *lx)
{
    char path[PATH_MAX];

    if (!allowed_has(&lx->allowed.boot_loaders, PYGRUB))
        return "it boots by pygrub: add `pygrub` to `boot-loaders` on this host, too";
    if (!find_of_xen(lx, "bin/" PYGRUB, path) || access(path, R_OK))
        return "it boots by pygrub, which this host's Xen doesn't have";

    return file_has(path, "--runas") ? NULL
                                     : "this host's pygrub can only run as root: update its Xen";
}

static bool lacks_shim(const struct backend *lx, const libxl_domain_config *c)
{
    char path[PATH_MAX];

    if (c->c_info.type != LIBXL_DOMAIN_TYPE_PVH ||
        libxl_defbool_is_default(c->b_info.u.pvh.pvshim) ||
        !libxl_defbool_val(c->b_info.u.pvh.pvshim))
        return false;
    return !find_of_xen(lx, "boot/xen-shim", path);
}

static const char *why_no_boot(const struct backend *lx, const struct hv_description *d,
                               const libxl_domain_config *c)
{
    if (lacks_shim(lx, c))
        return "it has `pvshim`, and this host's Xen has no xen-shim";
    if (has_loader(c) && d->has_kernel)
        return "a guest can't have both a boot loader and a kernel image";
    if (has_loader(c))
        return why_no_pygrub(lx);
    return d->has_kernel || d->type == HV_HVM ? NULL
                                              : "a guest without a kernel image can't be received";
}

int backend_image_path(struct backend *lx, const char *what, const uint8_t hash[HV_HASH_SIZE],
                       char **out, char *why, size_t cap)
{
    char path[IMAGES_PATH];

    if (images_path_of(lx->images, hash, path))
        return vi_fail(VI_ENOTFOUND, why, cap,
                       "its %s (BLAKE2b %02x%02x%02x%02x…) is in none of this host's image-dirs",
                       what, hash[0], hash[1], hash[2], hash[3]);
    *out = strdup(path);
    return *out ? 0 : VI_ENOMEM;
}

int backend_boot_build(struct backend *lx, const struct hv_description *d, libxl_domain_config *c,
                       char *why, size_t cap)
{
    libxl_domain_build_info *b = &c->b_info;
    const char *lacks = why_no_boot(lx, d, c);
    int err = 0;

    if (lacks)
        return vi_fail(VI_EUNSUPPORTED, why, cap, "%s", lacks);
    if (!d->has_kernel && !has_loader(c))
        return 0; /* its firmware boots from a disk */

    if (d->has_kernel)
        err = backend_image_path(lx, "kernel", d->kernel, &b->kernel, why, cap);
    if (!err && d->has_ramdisk)
        err = backend_image_path(lx, "ramdisk", d->ramdisk, &b->ramdisk, why, cap);
    if (!err && d->cmdline[0] && !(b->cmdline = strdup(d->cmdline)))
        err = VI_ENOMEM;
    return err;
}
