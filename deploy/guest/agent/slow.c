/* Holds the cgroups that grow, by memory.high: Linux then lets a task sleep when it allocates, and
 * never kills it for that. xen/memory_hold.h chooses them, and their limits.
 *
 * systemd tolerates this, since no process is moved and no cgroup made. It writes its own values
 * again at a reload, so each survey compares the files with what they should be. */
#include <inttypes.h>
#include <stdio.h>
#include <string.h>

#include "deploy/guest/agent/agent.h"
#include "peer/base/amount.h"

/* With less than this available, or this part, swap is all that prevents a kill. */
#define LAST_KB    (24 * 1024)
#define LAST_PARTS 16

/* Leaves a limit that is as low already. False: it is higher, and can't be changed. */
static bool lower(const struct cgroup *c, const char *file, uint64_t kb, const char *why)
{
    char setting[SETTING_MAX], value[VALUE_MAX];

    kb -= kb % figures_page_kb();
    if (cgroups_read_kb(c->path, file) <= kb)
        return true;

    snprintf(setting, sizeof setting, "%s/%s", c->path, file);
    snprintf(value, sizeof value, "%" PRIu64, kb * 1024);
    return changes_make(setting, value, why);
}

/* Near memory.max, its own or a parent's, a cgroup must be able to swap, or it would be killed. */
static bool is_near_a_maximum(const struct cgroup *c)
{
    char path[SETTING_MAX];

    snprintf(path, sizeof path, "%s", c->path);
    for (; strcmp(path, CGROUPS) != 0; *strrchr(path, '/') = '\0') {
        uint64_t max_kb = cgroups_read_kb(path, "memory.max");
        if (max_kb != UINT64_MAX &&
            cgroups_read_kb(path, "memory.current") + LAST_KB > max_kb - max_kb / 8)
            return true;
    }
    return false;
}

/* Above memory.high a cgroup would swap rather than wait, and zram would use up what is left. */
static void limit_swap(const struct cgroup *c, const struct memory_watch *w)
{
    uint64_t last_kb = vi_greater(LAST_KB, w->last.total_kb / LAST_PARTS);
    char setting[SETTING_MAX];

    snprintf(setting, sizeof setting, "%s/memory.swap.max", c->path);
    if (w->last.available_kb < last_kb || is_near_a_maximum(c))
        changes_undo(setting);
    else if (w->last.available_kb >= last_kb + last_kb / 2 ||
             !c->high_kb) /* so that it doesn't flap */
        (void)lower(c, "memory.swap.max", 0, "it should wait for memory rather than swap");
}

/* Returns how many are chosen, also from before. */
static unsigned choose(struct cgroups *all, const struct memory_watch *w)
{
    struct hold_choice choice = {0};
    unsigned n = 0;

    for (size_t i = 0; i < all->n; i++)
        if (all->at[i].may_hold)
            hold_choice_add(&choice, &all->at[i].use);
    for (size_t i = 0; i < all->n; i++)
        if (all->at[i].may_hold)
            n += hold_choice_apply(&choice, &all->at[i].use, w->hold_kb);
    return n;
}

bool slow_growers(struct cgroups *all, const struct memory_watch *w, bool has_swap)
{
    unsigned n = choose(all, w);
    bool any = false;

    for (size_t i = 0; i < all->n; i++) {
        struct cgroup *c = &all->at[i];
        if (!c->may_hold || !c->use.held)
            continue;

        if (has_swap)
            limit_swap(c, w);
        /* It has grown during the survey. Far above its limit, its tasks would sleep for 2 s. */
        uint64_t current_kb = c->high_kb ? UINT64_MAX : cgroups_read_kb(c->path, "memory.current");
        if (current_kb != UINT64_MAX)
            cgroup_use_hold_at(&c->use, current_kb);

        c->high_kb = cgroup_use_high_kb(&c->use, w->hold_kb, n);
        any |= lower(c, "memory.high", c->high_kb, "it grows faster than memory arrives");
    }
    return any;
}

void slow_end(struct cgroups *all)
{
    changes_undo(CGROUPS);
    for (size_t i = 0; i < all->n; i++) {
        all->at[i].use.held = false;
        all->at[i].high_kb = 0;
    }
}
