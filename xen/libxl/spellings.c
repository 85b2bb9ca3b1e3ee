/* Old manuals and habits spell out what libxl does by itself. Such settings name files of this
 * host, and would keep their guest here, so they are taken for the defaults that they mean. */
#include <stdlib.h>
#include <string.h>

#include "xen/libxl/internal.h"

static void drop_if_called(char **path, const char *name)
{
    const char *slash = *path ? strrchr(*path, '/') : NULL;

    if (!*path || strcmp(slash ? slash + 1 : *path, name) != 0)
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

static void of_hvm(libxl_domain_build_info *b)
{
    drop_if_called(&b->kernel, "hvmloader");
    drop_if_called(&b->u.hvm.firmware, "hvmloader");
    drop_if_called(&b->device_model, "qemu-system-i386");
    drop_if_called(&b->device_model, "xen-qemu-system-i386");
    if (b->u.hvm.bios == LIBXL_BIOS_TYPE_OVMF)
        drop_if_called(&b->u.hvm.system_firmware, "OVMF.fd");
}

void backend_spell_plainly(libxl_domain_config *c)
{
    if (c->b_info.type == LIBXL_DOMAIN_TYPE_HVM)
        of_hvm(&c->b_info);

    for (int i = 0; i < c->num_disks; i++) {
        tidy_path(c->disks[i].pdev_path);
        if (c->disks[i].script && (!strcmp(c->disks[i].script, "block") ||
                                   !strcmp(c->disks[i].script, "/etc/xen/scripts/block")))
            drop_if_called(&c->disks[i].script, "block");
    }

    /* Only the scripts that route read it. */
    for (int i = 0; i < c->num_nics; i++)
        if (!c->nics[i].script || !strcmp(c->nics[i].script, "vif-bridge")) {
            free(c->nics[i].gatewaydev);
            c->nics[i].gatewaydev = NULL;
        }
}
