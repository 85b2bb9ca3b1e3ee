/* See kernel.h. */
#include <math.h>

#include "xen/simulated/model.h"

#define USUAL_KB_S (256 * 1024) /* at which programs take memory */
#define DISK_KB_S  (SIM_IO_MIB_S * 1024.0)

bool sim_has_kernel(const struct sim_guest *g)
{
    const struct sim_load *l = &g->cfg.load;
    return l->reporter == SIM_HAS_AGENT || l->rate_kb_s || l->working_set_kb || l->scans_kb_s;
}

static void allocate(struct sim_guest *g, double seconds)
{
    struct sim_kernel *k = &g->kernel;
    struct sim_load *l = &g->cfg.load;

    if (!k->booted)
        k->used_kb =
            (double)(k->steady_kb = l->used_kb < g->current_kb ? l->used_kb : g->current_kb / 2);
    k->booted = true;
    k->used_kb = fmin(k->used_kb + (double)(l->rate_kb_s ? l->rate_kb_s : USUAL_KB_S) * seconds,
                      (double)l->used_kb);

    if (k->used_kb > (double)g->current_kb) {
        k->kills++;
        k->used_kb = (double)(l->used_kb = k->steady_kb);
    } else if (k->used_kb >= (double)l->used_kb) {
        k->steady_kb = l->used_kb;
    }
}

/* All pages of the working set are read equally often. */
static void read_files(struct sim_kernel *k, const struct sim_load *l, double seconds)
{
    double set = (double)l->working_set_kb, scanned = (double)l->scans_kb_s * seconds;

    k->cold_kb += scanned + fmax(k->hot_kb - set, 0);
    k->read_kb += scanned + (double)l->capped_kb_s * seconds;
    k->refault_kb += (double)l->capped_kb_s * seconds;
    k->hot_kb = fmin(k->hot_kb, set);
    k->known_kb = fmin(k->known_kb, set);
    if (set - k->hot_kb < 1)
        return;

    double absent = set - k->hot_kb;
    double misses = l->cyclic ? 1 : absent / set;
    double missed = fmin(fmin((double)l->reads_kb_s * misses, DISK_KB_S) * seconds, absent);
    double unread = set - k->known_kb;
    double first = l->cyclic ? fmin(missed, unread) : missed * unread / absent;
    k->hot_kb += missed;
    k->known_kb += first;
    k->read_kb += missed;
    k->refault_kb += fmax(missed - first, 0);
}

void sim_kernel_report(struct sim_guest *g)
{
    struct sim_kernel *k = &g->kernel;
    const struct memory_look *look = &k->watch.last;
    bool hits = !g->cfg.load.cyclic || k->hot_kb + 1 >= (double)g->cfg.load.working_set_kb;
    uint64_t active_kb = hits ? (uint64_t)(k->hot_kb / 2) : 0; /* Linux's lists tell no more */

    g->report =
        (struct hv_report){.present = true,
                           .sequence = (uint64_t)(look->at / VI_MSEC),
                           .total_kb = look->total_kb,
                           .available_kb = look->available_kb,
                           .hotplug = g->cfg.load.hotplug,
                           .pressure = {.known = true,
                                        .free_kb = (uint64_t)fmax(
                                            (double)look->available_kb - k->hot_kb - k->cold_kb, 0),
                                        .cache_kb = (uint64_t)(k->hot_kb + k->cold_kb),
                                        .active_kb = active_kb,
                                        .rise_kb = k->watch.rise_kb,
                                        .limit_kb = k->watch.limit_kb,
                                        .read_kb = (uint64_t)k->read_kb,
                                        .refault_kb = (uint64_t)k->refault_kb,
                                        .stall_ms = (uint64_t)(k->refault_kb / DISK_KB_S * 1000),
                                        .kills = k->kills,
                                        .hold_scope = HOLD_CGROUPS,
                                        .holds = k->holds,
                                        .held_ms = (uint64_t)(k->held / VI_MSEC)}};
    memory_watch_reported(&k->watch);
}

static void count_holds(struct sim_kernel *k, bool is_held, vi_time dt)
{
    k->holds += is_held && !k->was_held;
    k->held += is_held ? dt : 0;
    k->was_held = is_held;
}

void sim_kernel_run(struct sim_guest *g, vi_time now, vi_time dt)
{
    struct sim_kernel *k = &g->kernel;
    bool agent = g->cfg.load.reporter == SIM_HAS_AGENT;
    double seconds = agent && k->watch.hold_kb ? 0 : (double)dt / 1e6;

    count_holds(k, agent && k->watch.hold_kb, dt);
    allocate(g, seconds);
    read_files(k, &g->cfg.load, seconds);

    double room = fmax((double)g->current_kb - k->used_kb, 0);
    k->hot_kb = fmin(k->hot_kb, room);
    k->cold_kb = fmin(k->cold_kb, room - k->hot_kb);

    struct memory_look look = {
        .at = now, .total_kb = g->current_kb, .available_kb = (uint64_t)room};
    if (agent && memory_watch_look(&k->watch, &look)) {
        sim_kernel_report(g);
        k->urges = true;
    }
}
