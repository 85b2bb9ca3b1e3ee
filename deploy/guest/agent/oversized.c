/* With overcommit, Linux grants even an allocation that the guest can never have. When that is
 * filled, the OOM killer takes the largest process, which may well be the service beside it.
 *
 * Such an allocation shows as a leap of Committed_AS. That is only a suspicion, since Linux merges
 * adjacent mappings, and a program may never fill what it has allocated. So the process is watched.
 * If it fills memory that is scarce, it becomes the killer's first choice, and earlyoom's. If it
 * fills the last, the agent kills it, since Linux may thrash for minutes before its killer comes.
 */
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
#define ALERT_FOR (10 * VI_SEC)
#define PATH_SIZE 48
/* Parts of the memory. */
#define SCARCE_PARTS 3
#define LAST_PARTS   24
#define FILLED_PARTS 64
#define FILLS_WITHIN VI_MIN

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

static uint64_t filled_kb(int pid)
{
    char path[PATH_SIZE], text[4096];

    (void)figures_file(path_of(pid, "status", path), text, sizeof text);
    return figures_number(text, "\nVmRSS:") + figures_number(text, "\nVmSwap:");
}

static bool is_protected(int pid)
{
    char path[PATH_SIZE], score[VALUE_MAX];
    return figures_file(path_of(pid, "oom_score_adj", path), score, sizeof score)[0] == '-';
}

/* The process's largest writable mapping that needs memory or swap, of at most `most_kb`. */
static uint64_t largest_mapping_kb(int pid, uint64_t most_kb)
{
    char path[PATH_SIZE], line[512], rights[5];
    FILE *maps = fopen(path_of(pid, "maps", path), "re");
    uint64_t largest = 0, from, to;
    if (!maps)
        return 0;

    while (fgets(line, sizeof line, maps)) {
        if (sscanf(line, "%" SCNx64 "-%" SCNx64 " %4c", &from, &to, rights) != 3)
            continue;

        bool is_memory = rights[3] == 'p' || strstr(line, " /dev/zero") || strstr(line, " /SYSV");
        uint64_t kb = (to - from) / 1024;
        if (rights[1] == 'w' && is_memory && kb <= most_kb)
            largest = vi_greater(largest, kb);
    }
    fclose(maps);
    return largest;
}

/* Of equal ones, the younger process is the likelier cause. */
static int largest_first(const void *left, const void *right)
{
    const struct allocation *a = left, *b = right;
    return a->kb == b->kb ? b->pid - a->pid : a->kb < b->kb ? 1 : -1;
}

static unsigned find_suspects(uint64_t reach_kb, uint64_t most_kb,
                              struct allocation found[OVERSIZED_MOST])
{
    DIR *proc = opendir("/proc");
    unsigned n = 0;
    if (!proc)
        return 0;

    for (const struct dirent *e; n < OVERSIZED_MOST && (e = readdir(proc));) {
        struct allocation a = {.pid = (int)figures_number(e->d_name, "")};
        if (a.pid && address_space_kb(a.pid) > reach_kb)
            a.kb = largest_mapping_kb(a.pid, most_kb);
        if (a.kb > reach_kb)
            found[n++] = a;
    }
    closedir(proc);
    qsort(found, n, sizeof *found, largest_first);
    return n;
}

static void mark(struct oversized *o, const struct allocation *a)
{
    for (unsigned i = 0; i < o->n; i++)
        if (o->marked[i].pid == a->pid)
            return;
    if (o->n == OVERSIZED_MOST)
        return;

    uint64_t has_kb = filled_kb(a->pid);
    o->marked[o->n++] =
        (struct allocation){.pid = a->pid, .kb = a->kb, .filled_kb = has_kb, .earlier_kb = has_kb};

    agent_log("process %d has allocated %" PRIu64 " MiB, more than the host has ever offered",
              a->pid, a->kb / 1024);
}

/* Marks only as many as explain the leap. Other huge mappings are reservations without a
 * commitment, as of a sanitizer, which Linux grants in any case. */
static void search(struct oversized *o, uint64_t leap_kb, uint64_t reach_kb)
{
    struct allocation found[OVERSIZED_MOST];
    uint64_t unexplained = leap_kb + reach_kb / 2; /* others may have freed some meanwhile */
    unsigned n = find_suspects(reach_kb, unexplained, found);

    for (const struct allocation *a = found; a < found + n; a++) {
        if (a->kb <= unexplained) {
            unexplained -= a->kb;
            mark(o, a);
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

void oversized_watch(struct oversized *o, vi_time now, uint64_t committed_kb, uint64_t reach_kb)
{
    bool checks = now - o->checked_at >= CHECK_EVERY;
    uint64_t nearly_kb = reach_kb - reach_kb / 8, leap_kb = vi_excess(committed_kb, o->calm_kb);

    if (checks) {
        release_harmless(o, now, reach_kb);
        o->checked_at = now;
    }

    bool is_alert = now < o->alert_until;
    bool is_new = committed_kb > o->searched_kb + nearly_kb;
    if (reach_kb && leap_kb > nearly_kb && (is_new || (is_alert && checks))) {
        search(o, leap_kb, reach_kb);
        o->searched_kb = committed_kb;
    }
    o->searched_kb = vi_lesser(o->searched_kb, committed_kb);
    if (!o->n && !is_alert)
        o->calm_kb = o->searched_kb = committed_kb;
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
    bool still_has_it = largest_mapping_kb(a->pid, UINT64_MAX) >= a->kb;
    if (!still_has_it || kill(a->pid, SIGKILL))
        return;

    a->is_killed = true;
    o->kills++;
    agent_log("killed process %d: it was filling the last memory with an allocation of %" PRIu64
              " MiB",
              a->pid, a->kb / 1024);
}

void oversized_defend(struct oversized *o, const struct memory_watch *w, uint64_t swap_free_kb)
{
    const struct memory_look *l = &w->last;
    bool is_scarce = l->available_kb < l->total_kb / SCARCE_PARTS;
    bool runs_out = !w->hold_kb && l->available_kb + swap_free_kb < l->total_kb / LAST_PARTS;
    bool measures = l->at - o->measured_at >= FILLS_WITHIN;
    if (!is_scarce && !measures)
        return;

    for (struct allocation *a = o->marked; a < o->marked + o->n; a++) {
        uint64_t has_kb = filled_kb(a->pid);
        bool fills = has_kb > a->earlier_kb + l->total_kb / FILLED_PARTS / o->n;

        set_victim(a, is_scarce && fills && !is_protected(a->pid));
        if (a->is_victim && runs_out && !a->is_killed)
            kill_victim(o, a);
        if (measures) {
            a->earlier_kb = a->filled_kb;
            a->filled_kb = has_kb;
        }
    }
    if (measures)
        o->measured_at = l->at;
}
