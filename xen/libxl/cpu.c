/* Reads from Xen what guests see of the CPU: one guest, and what this host can offer.
 *
 * Xen keeps this as CPUID leaves and MSRs (its xen/lib/x86/). cpu.h has of them what decides
 * whether a guest can run elsewhere. */
#include <cpuid.h>
#include <sodium.h>
#include <stdlib.h>
#include <string.h>

/* Xen's headers want GNU C, and would otherwise not compile. */
#undef __STRICT_ANSI__
#include <xenctrl.h>
#include <xenguest.h>

#include "peer/base/log.h"
#include "xen/libxl/internal.h"
#include "xen/libxl/options.h"

#define INVARIANT_TSC   (1U << 8) /* in word 7 */
#define SVM_FEATURES    0x8000000a
#define SVM_SCALES_TSC  (1U << 4) /* in its edx */
#define XEN_4_17        0x0411
#define CONSOLE_MOST    (256 * 1024)
#define TSC_MODE_NATIVE 0 /* what libxl calls `default`: emulated only if necessary */

/* A policy as Xen gives it. */
struct policy {
    uint32_t n_leaves, n_msrs;
    xen_cpuid_leaf_t *leaves;
    xen_msr_entry_t *msrs;
};

static void to_cpu(const struct policy *p, struct hv_cpu *out)
{
    for (uint32_t i = 0; i < p->n_leaves; i++) {
        const xen_cpuid_leaf_t *l = &p->leaves[i];
        const uint32_t reg[4] = {l->a, l->b, l->c, l->d};
        hv_cpu_take_leaf(out, l->leaf, l->subleaf, reg);
    }
    for (uint32_t i = 0; i < p->n_msrs; i++)
        hv_cpu_take_msr(out, p->msrs[i].idx, p->msrs[i].val);
}

static void dispose(struct policy *p)
{
    free(p->leaves);
    free(p->msrs);
    *p = (struct policy){0};
}

/* Gets one of Xen's policies (XEN_SYSCTL_cpu_policy_*), or that of a guest if domid isn't 0. */
static bool fetch(xc_interface *xc, unsigned which, uint32_t domid, struct policy *out)
{
    xc_cpu_policy_t *p = xc_cpu_policy_init();
    bool ok = false;

    *out = (struct policy){0};
    if (p && xc_cpu_policy_get_size(xc, &out->n_leaves, &out->n_msrs) == 0) {
        out->leaves = calloc(out->n_leaves, sizeof *out->leaves);
        out->msrs = calloc(out->n_msrs, sizeof *out->msrs);
        ok = out->leaves && out->msrs &&
             (domid ? xc_cpu_policy_get_domain(xc, domid, p)
                    : xc_cpu_policy_get_system(xc, which, p)) == 0 &&
             xc_cpu_policy_serialise(xc, p, out->leaves, &out->n_leaves, out->msrs, &out->n_msrs) ==
                 0;
    }
    xc_cpu_policy_destroy(p);
    if (!ok)
        dispose(out);
    return ok;
}

static bool read_cpu(struct backend *lx, unsigned which, uint32_t domid, struct hv_cpu *out)
{
    struct policy p;
    if (!fetch(lx->xc, which, domid, &p))
        return false;
    to_cpu(&p, out);
    dispose(&p);
    return true;
}

/* ---- levels ---- */

static bool impose(struct backend *lx, uint32_t domid, struct policy *p, const struct hv_cpu *cpu)
{
    for (xen_cpuid_leaf_t *l = p->leaves; l < p->leaves + p->n_leaves; l++) {
        uint32_t reg[4] = {l->a, l->b, l->c, l->d};
        hv_cpu_put_leaf(cpu, l->leaf, l->subleaf, reg);
        *l = (xen_cpuid_leaf_t){l->leaf, l->subleaf, reg[0], reg[1], reg[2], reg[3]};
    }
    for (uint32_t i = 0; i < p->n_msrs; i++)
        hv_cpu_put_msr(cpu, p->msrs[i].idx, &p->msrs[i].val);
    return !xc_set_domain_cpu_policy(lx->xc, domid, p->n_leaves, p->leaves, p->n_msrs, p->msrs,
                                     NULL, NULL, NULL);
}

/* libxl's `cpuid` would mix the level with what the operator has written. Xen takes another policy
 * until the domain first runs, and removes the features that depend on hidden ones. */
void backend_cpu_level(const struct backend_op *op)
{
    struct hv_cpu level, cpu = {0};
    const char *text = NULL;
    char names[160];
    struct policy p;

    for (char **pair = op->config.c_info.xsdata; pair && *pair; pair += 2)
        if (!strcmp(pair[0], OPTION_LEVEL_KEY))
            text = pair[1];
    if (!hv_level_read(text, &level) || !op->lx->xc || !fetch(op->lx->xc, 0, op->domid, &p))
        return;

    to_cpu(&p, &cpu);
    if (hv_cpu_exceeds(&cpu, &level, names, sizeof names)) {
        hv_cpu_narrow(&cpu, &level);
        if (!impose(op->lx, op->domid, &p, &cpu))
            vi_log(VI_LOG_WARN, "xen", "Xen refuses to hide CPU features from %s: %s",
                   op->config.c_info.name, names);
    }
    dispose(&p);
}

/* ---- the time stamp counter ---- */

/* Only Xen's messages at boot tell this of Intel's CPUs. They may be gone by now. */
static bool said_at_boot(struct backend *lx, const char *text)
{
    unsigned n = CONSOLE_MOST;
    uint32_t from = 0;
    char *all = calloc(1, CONSOLE_MOST + 1);
    bool found = all && xc_readconsolering(lx->xc, all, &n, 0, 0, &from) == 0 && strstr(all, text);
    free(all);
    return found;
}

static bool scales_tsc(struct backend *lx)
{
    struct policy raw;
    bool scales = false;

    if (fetch(lx->xc, XEN_SYSCTL_cpu_policy_raw, 0, &raw)) {
        for (uint32_t i = 0; i < raw.n_leaves; i++)
            scales |= raw.leaves[i].leaf == SVM_FEATURES && raw.leaves[i].d & SVM_SCALES_TSC;
        dispose(&raw);
    }
    return scales || said_at_boot(lx, " - TSC Scaling");
}

uint32_t backend_cpu_tsc(struct backend *lx, uint32_t domid)
{
    uint32_t mode, khz, incarnation;
    uint64_t ns;

    return lx->xc && xc_domain_get_tsc_info(lx->xc, domid, &mode, &ns, &khz, &incarnation) == 0 &&
                   mode == TSC_MODE_NATIVE
               ? khz
               : 0;
}

/* ---- guests that the source couldn't compare with an offer, such as PV guests ----
 * They come only from an equal CPU: one with the same hash of its vendor and its first features. */

static void hash_features(const uint32_t cap[8], const uint32_t masked[8], uint8_t out[32])
{
    uint32_t words[12] = {0};
    unsigned max = 0;
    __get_cpuid(0, &max, &words[0], &words[1], &words[2]);
    for (unsigned i = 0; i < 8; i++)
        words[4 + i] = cap[i] & ~masked[i];
    crypto_generichash(out, 32, (const uint8_t *)words, sizeof words, NULL, 0);
}

static void hash_own_cpu(struct backend *lx, const libxl_physinfo *p)
{
    static const uint32_t none[8];
    /* What Xen 4.17 leaves out, because it doesn't know it: SDBG, address masks, XFD, and WAITPKG,
     * TME, LA57, bus lock detection, SGX_LC and PKS. So guests from an equal machine with Xen 4.17
     * come with another hash, and have none of these features. */
    static const uint32_t later[8] = {[1] = 0x800, [3] = 0x40000000, [4] = 0x10, [6] = 0xc1012020};

    hash_features(p->hw_cap, none, lx->cpu_features);
    hash_features(p->hw_cap, lx->xen > XEN_4_17 ? later : none, lx->cpu_features_417);
}

bool backend_cpu_suits(const struct backend *lx, const uint8_t features[32])
{
    return memcmp(features, lx->offer_hash, sizeof lx->offer_hash) == 0 ||
           memcmp(features, lx->cpu_features, sizeof lx->cpu_features) == 0 ||
           memcmp(features, lx->cpu_features_417, sizeof lx->cpu_features_417) == 0;
}

/* ---- for the other files ---- */

void backend_cpu_guest(struct backend *lx, uint32_t domid, enum hv_type type, struct hv_cpu *out)
{
    memset(out, 0, sizeof *out);
    /* An offer is for other guests than PV guests. */
    if (lx->xc && type != HV_PV)
        (void)read_cpu(lx, 0, domid, out);
    out->xen = lx->xen;
}

void backend_cpu_host(struct backend *lx, const libxl_physinfo *p)
{
    const libxl_version_info *v = libxl_get_version_info(lx->ctx);
    struct hv_offer *o = &lx->offer;
    uint8_t bytes[HV_OFFER_MAX];
    int n;

    if (!lx->xc && !(lx->xc = xc_interface_open(&lx->logger, &lx->logger, 0)))
        vi_log(VI_LOG_WARN, "xen", "libxenctrl can't be opened, so guests' CPUs aren't known");
    lx->xen = v ? (uint32_t)(v->xen_version_major << 8 | v->xen_version_minor) : 0;
    memset(o, 0, sizeof *o);
    if (lx->xc && p->cap_hvm &&
        !(read_cpu(lx, XEN_SYSCTL_cpu_policy_hvm_max, 0, &o->most) &&
          read_cpu(lx, XEN_SYSCTL_cpu_policy_hvm_default, 0, &o->fresh)))
        memset(o, 0, sizeof *o);
    o->most.xen = o->fresh.xen = lx->xen;
    n = hv_offer_encode(o, bytes, sizeof bytes);
    hv_offer_hash(bytes, n > 0 ? (size_t)n : 0, lx->offer_hash);
    hash_own_cpu(lx, p);
    lx->tsc = (struct hv_tsc){.khz = p->cpu_khz,
                              .steady = o->most.words[7] & INVARIANT_TSC,
                              .scales = lx->xc && scales_tsc(lx)};
}

void backend_cpu_close(struct backend *lx)
{
    if (lx->xc)
        xc_interface_close(lx->xc);
    lx->xc = NULL;
}
