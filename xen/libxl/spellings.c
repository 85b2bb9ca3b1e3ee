/* Old manuals and habits spell out what libxl does by itself. Such settings name files of this
 * host, and would keep their guest here, so they are taken for the defaults that they mean. */
#include <fnmatch.h>
#include <stdlib.h>
#include <string.h>

#include "xen/libxl/internal.h"

static void drop_if(char **path, const char *pattern)
{
    if (!*path || fnmatch(pattern, *path, FNM_PATHNAME) != 0)
        return;
    free(*path);
    *path = NULL;
}

/* Removes `//` and `/./`. A target such as `rbd:` is no path. */
static void tidy_path(char *path)
{
    char *to = path;

    if (!path || path[0] != '/')
        return;
    for (const char *from = path; *from;) {
        if (!strncmp(from, "//", 2))
            from++;
        else if (!strncmp(from, "/./", 3))
            from += 2;
        else
            *to++ = *from++;
    }
    *to = '\0';
}

/* Only the distribution's own files: an operator's build of the same name may differ. */
static void of_hvm(libxl_domain_build_info *b)
{
    drop_if(&b->kernel, "hvmloader");
    drop_if(&b->kernel, "/usr/lib*/xen*/boot/hvmloader");
    drop_if(&b->device_model, "/usr/bin/qemu-system-i386");
    drop_if(&b->device_model, "/usr/lib*/xen*/bin/qemu-system-i386");
    drop_if(&b->device_model, "/usr/libexec/xen-qemu-system-i386");
    if (b->u.hvm.bios == LIBXL_BIOS_TYPE_OVMF)
        drop_if(&b->u.hvm.system_firmware, "/usr/share/*/OVMF.fd");
}

void backend_spell_plainly(libxl_domain_config *c)
{
    if (c->b_info.type == LIBXL_DOMAIN_TYPE_HVM)
        of_hvm(&c->b_info);

    for (int i = 0; i < c->num_disks; i++) {
        tidy_path(c->disks[i].pdev_path);
        drop_if(&c->disks[i].script, "block");
        drop_if(&c->disks[i].script, "/etc/xen/scripts/block");
    }

    /* Only the scripts that route read it. */
    for (int i = 0; i < c->num_nics; i++)
        if (!c->nics[i].script || !strcmp(c->nics[i].script, "vif-bridge")) {
            free(c->nics[i].gatewaydev);
            c->nics[i].gatewaydev = NULL;
        }
}
