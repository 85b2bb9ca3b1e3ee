/* With overcommit, Linux grants even an allocation that the guest can never have. When that is
 * filled, the OOM killer takes the largest process, which may well be the service beside it.
 *
 * Such an allocation shows as a leap of Committed_AS. That is only a suspicion, since Linux merges
 * adjacent mappings, and a program may never fill what it has allocated. So the process is watched.
 * If it is what makes memory scarce (filling.h), it becomes the killer's first choice, and
 * earlyoom's. If it takes the last, the agent kills it, since Linux may thrash for minutes before
 * its killer comes. */
#include <dirent.h>
#include <inttypes.h>
#include <signal.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "deploy/guest/agent/agent.h"
#include "peer/base/amount.h"

#define CHECK_EVERY (100 * VI_MSEC)
/* A script may repeat the mistake so soon after the kill that no look sees Committed_AS fall. */
#define ALERT_FOR     (10 * VI_SEC)
#define PATH_SIZE     48
#define SCARCE_PARTS  3      /* of the memory */
#define MEASURE_EVERY VI_SEC /* while memory isn't scarce */

static const char *path_of(int pid, const char *file, char path[PATH_SIZE])
{
    snprintf(path, PATH_SIZE, "/proc/%d/%s", pid, file);
    return path;
}

static uint64_t address_space_kb(int pid)
{
    char path[PATH_SIZE], text[32];

    (void)figures_file(path_of(pid, "statm", path), text, sizeof text);
    return figures_number(text, "") * figures_page_kb();
}

/* The pages of its files don't count, because they go when memory is short. */
static struct filling_sample sample_of(int pid, const struct oversized_look *l)
{
    char path[PATH_SIZE], text[4096];

    (void)figures_file(path_of(pid, "status", path), text, sizeof text);
    uint64_t own_kb = figures_number(text, "\nVmRSS:") + figures_number(text, "\nVmSwap:");
    return (struct filling_sample){.at = l->at,
                                   .own_kb = vi_excess(own_kb, figures_number(text, "\nRssFile:")),
                                   .all_kb = l->used_kb};
}

static bool is_protected(int pid)
{
    char path[PATH_SIZE], score[VALUE_MAX];
    return figures_file(path_of(pid, "oom_score_adj", path), score, sizeof score)[0] == '-';
}

/* Gives the size of a writable mapping that needs memory or swap, and 0 for another. Leaves *kb as
 * it is if the line begins no mapping. */
static void read_mapping(const char *line, uint64_t *kb)
{
    uint64_t from, to;
    char rights[5];

    if (sscanf(line, "%" SCNx64 "-%" SCNx64 " %4c", &from, &to, rights) != 3)
        return;

    bool is_memory = rights[3] == 'p' || strstr(line, " /dev/zero") || strstr(line, " /SYSV");
    *kb = rights[1] == 'w' && is_memory ? (to - from) / 1024 : 0;
}

/* The process's largest such mapping of at most `most_kb`. With `only_reserved`, those with
 * MAP_NORESERVE are left out, which Linux never refuses. That takes long in a large process. */
static uint64_t largest_mapping_kb(int pid, uint64_t most_kb, bool only_reserved)
{
    char path[PATH_SIZE], line[512];
    FILE *maps = fopen(path_of(pid, only_reserved ? "smaps" : "maps", path), "re");
    uint64_t largest = 0, kb = 0;
    if (!maps)
        return 0;

    while (fgets(line, sizeof line, maps)) {
        bool is_reserved = !strncmp(line, "VmFlags:", strlen("VmFlags:")) && !strstr(line, " nr");

        read_mapping(line, &kb);
        if ((is_reserved || !only_reserved) && kb <= most_kb)
            largest = vi_greater(largest, kb);
    }
    fclose(maps);
    return largest;
}

static bool is_marked(const struct oversized *o, int pid)
{
    for (unsigned i = 0; i < o->n; i++)
        if (o->marked[i].pid == pid)
            return true;
    return false;
}

/* Of equal ones, the younger process is the likelier cause. */
static int largest_first(const void *left, const void *right)
{
    const struct allocation *a = left, *b = right;
    return a->kb == b->kb ? b->pid - a->pid : a->kb < b->kb ? 1 : -1;
}

static unsigned find_suspects(const struct oversized *o, uint64_t reach_kb, uint64_t most_kb,
                              struct allocation found[OVERSIZED_MOST])
{
    DIR *proc = opendir("/proc");
    unsigned n = 0;
    if (!proc)
        return 0;

    for (const struct dirent *e; n < OVERSIZED_MOST && (e = readdir(proc));) {
        struct allocation a = {.pid = (int)figures_number(e->d_name, "")};
        if (a.pid && address_space_kb(a.pid) > reach_kb)
            a.kb = largest_mapping_kb(a.pid, most_kb, false);
        if (a.kb > reach_kb && !is_marked(o, a.pid))
            a.kb = largest_mapping_kb(a.pid, most_kb, true);
        if (a.kb > reach_kb)
            found[n++] = a;
    }
    closedir(proc);
    qsort(found, n, sizeof *found, largest_first);
    return n;
}

static void mark(struct oversized *o, const struct oversized_look *l, const struct allocation *a)
{
    if (is_marked(o, a->pid) || o->n == OVERSIZED_MOST)
        return;

    o->marked[o->n] = *a;
    filling_begin(&o->marked[o->n++].filling, sample_of(a->pid, l));
    agent_log("process %d has allocated %" PRIu64 " MiB, more than the host has ever offered",
              a->pid, a->kb / 1024);
}

/* Marks only as many as explain the leap. Other huge mappings have grown bit by bit. */
static void search(struct oversized *o, const struct oversized_look *l, uint64_t leap_kb,
                   uint64_t reach_kb)
{
    struct allocation found[OVERSIZED_MOST];
    uint64_t unexplained = leap_kb + reach_kb / 2; /* others may have freed some meanwhile */
    unsigned n = find_suspects(o, reach_kb, unexplained, found);

    for (const struct allocation *a = found; a < found + n; a++) {
        if (a->kb <= unexplained) {
            unexplained -= a->kb;
            mark(o, l, a);
        }
    }
}

static void release_harmless(struct oversized *o, vi_time now, uint64_t reach_kb)
{
    char path[PATH_SIZE];

    for (unsigned i = o->n; i-- > 0;) {
        struct allocation *a = &o->marked[i];
        if (a->kb > reach_kb && address_space_kb(a->pid) >= a->kb)
            continue;

        changes_undo(path_of(a->pid, "oom_score_adj", path));
        *a = o->marked[--o->n];
        o->alert_until = now + ALERT_FOR;
    }
}

void oversized_watch(struct oversized *o, const struct oversized_look *l, uint64_t reach_kb)
{
    bool checks = l->at - o->checked_at >= CHECK_EVERY;
    uint64_t nearly_kb = reach_kb - reach_kb / 8, leap_kb = vi_excess(l->committed_kb, o->calm_kb);

    if (checks) {
        release_harmless(o, l->at, reach_kb);
        o->checked_at = l->at;
    }

    bool is_alert = l->at < o->alert_until;
    bool is_new = l->committed_kb > o->seen_kb + nearly_kb;
    if (reach_kb && leap_kb > nearly_kb && (is_new || (is_alert && checks)))
        search(o, l, leap_kb, reach_kb);
    o->seen_kb = l->committed_kb;
    if (!o->n && !is_alert)
        o->calm_kb = l->committed_kb;
}

/* Children inherit the score, so a process has it for no longer than is needed. */
static void set_victim(struct allocation *a, bool is_victim)
{
    char path[PATH_SIZE];

    (void)path_of(a->pid, "oom_score_adj", path);
    if (is_victim && !a->is_victim)
        (void)changes_make(path, "1000", "it fills an allocation that this guest can't have");
    else if (!is_victim && a->is_victim)
        changes_undo(path);
    a->is_victim = is_victim;
}

static void kill_victim(struct oversized *o, struct allocation *a)
{
    bool still_has_it = largest_mapping_kb(a->pid, UINT64_MAX, false) >= a->kb;
    if (!still_has_it || kill(a->pid, SIGKILL))
        return;

    a->is_killed = true;
    o->kills++;
    agent_log("killed process %d: it was filling the last memory with an allocation of %" PRIu64
              " MiB",
              a->pid, a->kb / 1024);
}

void oversized_defend(struct oversized *o, const struct oversized_look *l,
                      const struct memory_watch *w)
{
    struct filling_guest g = {.total_kb = w->last.total_kb,
                              .left_kb = w->last.available_kb + l->swap_free_kb};
    bool is_scarce = w->last.available_kb < g.total_kb / SCARCE_PARTS;
    if (!is_scarce && l->at - o->measured_at < MEASURE_EVERY)
        return;

    o->measured_at = l->at;
    for (struct allocation *a = o->marked; a < o->marked + o->n; a++) {
        filling_measure(&a->filling, sample_of(a->pid, l));
        g.growers += filling_grows(&a->filling, g.total_kb, o->n);
    }

    for (struct allocation *a = o->marked; a < o->marked + o->n; a++) {
        bool is_culprit =
            filling_grows(&a->filling, g.total_kb, o->n) && filling_is_culprit(&a->filling, &g);

        set_victim(a, is_scarce && is_culprit && !is_protected(a->pid));
        if (a->is_victim && !a->is_killed && !w->hold_kb && filling_takes_the_last(&a->filling, &g))
            kill_victim(o, a);
    }
}
