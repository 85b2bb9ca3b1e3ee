/* Raises a running guest's maximum memory. That is `static-max` in xenstore, from which libxl takes
 * it for each target, reboot and description.
 *
 * libxl_domain_setmaxmem() isn't used: it lets the guest take all that memory by itself, and leaves
 * the paging pool as small as it was. */
#include <inttypes.h>
#include <stdio.h>

/* Xen's headers want GNU C, and would otherwise not compile. */
#undef __STRICT_ANSI__
#include <xenctrl.h>

#include "peer/base/fail.h"
#include "peer/base/log.h"
#include "xen/libxl/internal.h"

#define WHY 128

static bool is_on(libxl_defbool b)
{
    return !libxl_defbool_is_default(b) && libxl_defbool_val(b);
}

/* QEMU and the shim know only the memory that they were started with. Linux replaces the other
 * emulated devices that use DMA by Xen's own. NULL: there is none. */
static const char *part_with_fixed_memory(const libxl_domain_config *c)
{
    const libxl_domain_build_info *b = &c->b_info;

    if (c->c_info.type != LIBXL_DOMAIN_TYPE_HVM)
        return c->c_info.type == LIBXL_DOMAIN_TYPE_PVH && is_on(b->u.pvh.pvshim) ? "shim" : NULL;

    for (int i = 0; i < c->num_disks; i++)
        if (c->disks[i].is_cdrom && c->disks[i].format != LIBXL_DISK_FORMAT_EMPTY)
            return "emulated CD drive";
    if (is_on(b->u.hvm.usb) || b->u.hvm.usbversion || b->u.hvm.usbdevice || b->u.hvm.usbdevice_list)
        return "emulated USB controller";
    if (b->u.hvm.hdtype == LIBXL_HDTYPE_AHCI)
        return "emulated AHCI controller";
    return b->u.hvm.soundhw ? "emulated sound card" : NULL;
}

/* The paging pool that libxl gives a new domain with this maximum. False: it would build none. */
static bool pool_for(struct backend *lx, const libxl_domain_config *c, uint64_t max_kb,
                     uint64_t *pool_kb)
{
    libxl_domain_config larger = *c, whole;
    uint64_t need_kb;

    larger.b_info.max_memkb = max_kb;
    larger.b_info.shadow_memkb = LIBXL_MEMKB_DEFAULT;
    int rc = backend_defaults(lx, &larger, &whole, &need_kb);
    *pool_kb = whole.b_info.shadow_memkb;
    libxl_domain_config_dispose(&whole);
    return rc == 0;
}

static int grow_pool(struct backend *lx, uint32_t domid, uint64_t kb, char why[WHY])
{
    uint64_t bytes;

    if (xc_get_paging_mempool_size(lx->xc, domid, &bytes))
        return vi_fail(VI_EIO, why, WHY, "Xen doesn't tell the size of its paging pool");
    if (bytes / 1024 >= kb)
        return 0;

    uint64_t more_kb = kb - bytes / 1024;
    if (more_kb + backend_memory_awaited(lx, NULL, false) > backend_free_kb(lx) ||
        xc_set_paging_mempool_size(lx->xc, domid, kb * 1024))
        return vi_fail(VI_EFULL, why, WHY, "the host lacks %" PRIu64 " KiB for its page tables",
                       more_kb);
    return 0;
}

/* A size in the stored configuration would count at the next reboot or migration. */
static int fit_pool(struct backend *lx, uint32_t domid, libxl_domain_config *stored,
                    uint64_t max_kb, char why[WHY])
{
    uint64_t kb, *named_kb = &stored->b_info.shadow_memkb;

    if (!pool_for(lx, stored, max_kb, &kb))
        return vi_fail(VI_EUNSUPPORTED, why, WHY,
                       "with `pci`, `vnuma` or `altp2m`, its memory must equal its maximum");

    int err = stored->c_info.type == LIBXL_DOMAIN_TYPE_PV ? 0 : grow_pool(lx, domid, kb, why);
    if (err || *named_kb == LIBXL_MEMKB_DEFAULT || *named_kb >= kb)
        return err;

    *named_kb = kb;
    return backend_store(lx, domid, stored)
               ? 0
               : vi_fail(VI_EIO, why, WHY, "libxl can't store its configuration");
}

static int raise_maximum(struct backend_op *op, char why[WHY])
{
    struct backend *lx = op->lx;
    const char *part;
    char text[24];

    if (op->value < backend_memory_kb(lx, op->domid, "static-max"))
        return vi_fail(VI_EINVAL, why, WHY, "a running guest's maximum can only rise");
    if (!backend_stored(lx, op->domid, &op->config))
        return vi_fail(VI_EIO, why, WHY, "libxl doesn't know its configuration");
    if ((part = part_with_fixed_memory(&op->config)))
        return vi_fail(VI_EUNSUPPORTED, why, WHY, "its %s can't reach hotplugged memory", part);

    int err = fit_pool(lx, op->domid, &op->config, op->value, why);
    snprintf(text, sizeof text, "%" PRIu64, op->value);
    if (!err && !backend_xs_write(lx, text, "/local/domain/%u/memory/static-max", op->domid))
        return vi_fail(VI_EIO, why, WHY, "it can't be stored in xenstore");
    return err;
}

void backend_change_maximum(struct backend_op *op)
{
    char why[WHY] = "";
    int err = raise_maximum(op, why);

    backend_finish(op, err, "%s", why);
}

void backend_look_at_maximum(struct backend *lx, struct backend_dom *dom)
{
    uint64_t kb = backend_memory_kb(lx, dom->domid, "static-max");

    if (kb && kb != dom->st.max_kb) {
        dom->st.max_kb = kb;
        dom->st.good_until = 0;
    }
}

void backend_follow_maximum(struct backend *lx, struct backend_dom *dom)
{
    libxl_domain_config c;
    char why[WHY];

    if (dom->paged_kb >= dom->st.max_kb)
        return;

    libxl_domain_config_init(&c);
    bool raised = backend_stored(lx, dom->domid, &c) && c.b_info.max_memkb < dom->st.max_kb;
    int err = raised ? fit_pool(lx, dom->domid, &c, dom->st.max_kb, why) : 0;
    libxl_domain_config_dispose(&c);

    if (err)
        vi_log(VI_LOG_INFO, "xen", "%s may not reach its new maximum: %s", dom->name, why);
    if (err != VI_EFULL)
        dom->paged_kb = dom->st.max_kb;
}
