/* Samples the states of all guests' vCPUs for steal.h and pins.h, since Xen tells dom0 no waiting
 * times.
 *
 * One hypercall describes many domains. Only a domain with several vCPUs that aren't all blocked
 * costs one more for each vCPU. */
#include <sodium.h>

/* Xen's headers want GNU C, and would otherwise not compile. */
#undef __STRICT_ANSI__
#include <xenctrl.h>

#include "xen/libxl/internal.h"

#define EVERY      (200 * VI_MSEC)
#define EVERY_MOST (2 * VI_SEC)
#define PARTS      100 /* sampling takes at most one in so many parts of a CPU, up to EVERY_MOST */
#define AT_ONCE    128
#define RESTS      (XEN_DOMINF_blocked | XEN_DOMINF_paused | XEN_DOMINF_shutdown | XEN_DOMINF_dying)

#define PINS_EVERY      (2 * VI_SEC)
#define PINS_EVERY_MOST (10 * VI_SEC)

static void sample(struct backend *lx, vi_time now, const xc_domaininfo_t *info)
{
    struct backend_dom *dom = backend_find(lx, info->domain);
    bool wants = !(info->flags & RESTS) && info->nr_online_vcpus;
    unsigned runnable = 0, running = 0;
    uint32_t asked = 0;
    xc_vcpuinfo_t v;

    if (!dom)
        return;
    if (wants && info->nr_online_vcpus == 1) {
        runnable = 1;
        pins_sample(&dom->pins, asked++, true);
        running = (info->flags & XEN_DOMINF_running) != 0;
    } else if (wants) {
        while (asked <= info->max_vcpu_id && !xc_vcpu_getinfo(lx->xc, dom->domid, asked, &v)) {
            pins_sample(&dom->pins, asked++, v.online && !v.blocked);
            runnable += v.online && !v.blocked;
            running += v.running != 0;
        }
    }
    while (asked <= info->max_vcpu_id && asked < PINS_VCPUS)
        pins_sample(&dom->pins, asked++, false);
    steal_count(&dom->steal, now, info->cpu_time, info->nr_online_vcpus);
    steal_sample(&dom->steal, runnable, running);
}

static void on_timer(uv_timer_t *t)
{
    struct backend *lx = t->data;
    vi_time began = vi_clock_boottime();
    xc_domaininfo_t info[AT_ONCE];
    int n = lx->xc && lx->n_doms && !lx->lost ? AT_ONCE : 0;
    vi_time least = n ? EVERY : EVERY_MOST;

    for (uint32_t first = 1; n == AT_ONCE;) {
        n = xc_domain_getinfolist(lx->xc, first, AT_ONCE, info);
        for (int i = 0; i < n; i++) {
            sample(lx, began, &info[i]);
            first = info[i].domain + 1U;
        }
    }

    /* A fixed interval could fall into step with a guest's timers. */
    uint32_t ms =
        (uint32_t)(vi_rest(vi_clock_boottime() - began, PARTS, least, EVERY_MOST) / VI_MSEC);
    (void)uv_timer_start(t, on_timer, ms / 2 + randombytes_uniform(ms), 0);

    vi_time sampled = vi_clock_boottime();
    if (least == EVERY && sampled >= lx->pins_due && sampled >= lx->quiet_until) {
        backend_pins_look(lx);
        lx->pins_due =
            sampled + vi_rest(vi_clock_boottime() - sampled, PARTS, PINS_EVERY, PINS_EVERY_MOST);
    }
}

void backend_sampler_open(struct backend *lx)
{
    uv_timer_init(lx->loop, &lx->sample_timer);
    lx->sample_timer.data = lx;
    lx->handles++;
    (void)uv_timer_start(&lx->sample_timer, on_timer, 0, 0);
}
