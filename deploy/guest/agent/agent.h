/* What the files of the guest's agent share. */
#ifndef DEPLOY_GUEST_AGENT_AGENT_H
#define DEPLOY_GUEST_AGENT_AGENT_H

#include "deploy/guest/agent/filling.h"
#include "xen/hypervisor.h"
#include "xen/memory_hold.h"
#include "xen/memory_watch.h"
#include "xen/offer.h"

/* ---- main.c */

void agent_set_oom_score(int score);
void agent_escape_oom_killer(void);

/* ---- options.c */

struct options {
    vi_time period;
    enum hold_scope hold;
    bool overcommit, hotplug, priority; /* which other changes are allowed */
    bool only_undoes;
    bool freezes, only_thaws; /* instead of reporting: see freeze.h */
};

/* Ends the process after the help or an error. */
struct options options_parse(int argc, char **argv);

/* ---- log.c */

/* Writes a line to standard error, unless it would have to wait for that. */
__attribute__((format(printf, 1, 2))) void agent_log(const char *format, ...);

/* ---- figures.c: the kernel's. The files stay open, because opening one needs memory. */

#define OVERCOMMIT "/proc/sys/vm/overcommit_memory"

struct figures {
    int meminfo, vmstat, pressure, io_pressure, min_free, overcommit;
    char memory[4096]; /* /proc/meminfo at the latest look */
};

/* False: there is no /proc, or no MemAvailable in it. */
bool figures_open(struct figures *f);
void figures_look(struct figures *f, struct memory_look *look);
/* Adds the rest to a report of the latest look. */
void figures_report(const struct figures *f, struct hv_report *r);
/* Reads the beginning of a file; "" if it can't. */
const char *figures_file(const char *path, char *text, size_t cap);
/* The number after `key`, or 0. */
uint64_t figures_number(const char *text, const char *key);
uint64_t figures_page_kb(void);
/* From /proc/vmstat, or from a cgroup's memory.stat. */
uint64_t figures_refault_kb(const char *text);
bool figures_booted_with(const char *parameter);

/* ---- store.c: xenstore, without ever waiting for it */

struct store {
    int fd;
    bool waits; /* for an answer */
    struct memory_offer offer;
    size_t len;
    char answers[2 * 4096];
};

bool store_open(struct store *s);
/* Sends the report, and then asks for the offer. False: not now. */
bool store_report(struct store *s, const struct hv_report *r);
/* Takes the answers that have come. False: the device has failed. */
bool store_listen(struct store *s);

/* ---- changes.c: every change to the guest, recorded so that another process can undo it.
 *
 * A setting is a file of the kernel with one word in it, or NICE_OF and a thread's number. */

#define CHANGES_DIRECTORY "/run/violin-report"

#define SETTING_MAX 440
#define VALUE_MAX   24
#define NICE_OF     "the nice value of thread "

/* Returns NULL, or why nothing can be changed. Then the other functions must not be called. */
const char *changes_open(void);
/* Starts a process that runs `--undo` if this one ends without changes_close(). */
void changes_guard(void);
void changes_close(void);
/* `value` must be as the kernel will show it. False: the setting is as it was. */
bool changes_make(const char *setting, const char *value, const char *why);
/* Undoes the changes of all settings that begin so, but leaves what others have set since. */
void changes_undo(const char *prefix);
/* Leaves the setting as it is, for good. */
void changes_forget(const char *setting);
/* Whether stop.c has raised the kernel's threads, which are too many to record one by one. */
void changes_note_raised(bool raised);
bool changes_are_raised(void);

/* ---- cgroups.c: what each cgroup uses */

#define CGROUPS "/sys/fs/cgroup"

struct cgroup {
    uint64_t id;
    char *path;
    bool may_hold; /* it has no children with limits of their own, and isn't ours or init's */
    struct cgroup_use use;
    struct rereads rereads;
    uint64_t max_events, high_events;
    uint64_t high_kb; /* what slow.c has last set in this hold */
};

struct cgroups {
    struct cgroup *at; /* by id */
    size_t n, holdable;
    struct rereads capped; /* in cgroups that were at their own limits, since the agent started */
    bool any_capped;       /* between the last two surveys */
    bool was_held;         /* the last survey was in a hold */
};

void cgroups_survey(struct cgroups *all, bool in_hold);
/* A file with bytes or `max`, in KiB. UINT64_MAX stands for `max`, and for a missing file. */
uint64_t cgroups_read_kb(const char *path, const char *file);

/* ---- slow.c: holds the cgroups that grow */

/* Call it after each survey in a hold. False: no cgroup is held. */
bool slow_growers(struct cgroups *all, const struct memory_watch *w, bool has_swap);
void slow_end(struct cgroups *all);

/* ---- stop.c: holds the whole guest, and sets priorities */

void stop_favour_agent(void);
void stop_favour_balloon(void);
/* Makes this thread a real-time one. False: the guest can't be stopped here. */
bool stop_open(void);
void stop_prepare(unsigned cpus);
/* Call it at every look. */
void stop_programs(bool on, vi_time now);
/* Lowers the kernel's threads if any agent has left them raised. */
void stop_undo(void);

/* ---- sysctl_writes.c */

struct sysctl_writes {
    int inotify, counter; /* -1: there is none */
    uint64_t counted;
};

/* False: writes through another mount of /proc won't be seen. */
bool sysctl_writes_open(struct sysctl_writes *w);
/* Whether there was any since the last call. */
bool sysctl_writes_take(struct sysctl_writes *w);

/* ---- overcommit.c */

struct overcommit {
    struct sysctl_writes writes;
    bool wanted, is_ours, is_administrators;
    uint64_t most_kb; /* the highest offer while it was wanted */
    vi_time offered_at;
};

void overcommit_open(struct overcommit *o);
/* Notices if somebody else has written the setting. Call it in each period, and when
 * `writes.inotify` is readable. */
void overcommit_listen(struct overcommit *o);
void overcommit_follow(struct overcommit *o, const struct memory_watch *w,
                       const struct memory_offer *offer);
void overcommit_undo(void);

/* ---- oversized.c: processes that have allocated more than the guest can ever have */

#define OVERSIZED_MOST 256

struct allocation {
    int pid;
    uint64_t kb;
    struct filling filling;
    bool is_victim, is_killed;
};

struct oversized {
    /* Committed_AS: without such allocations, and at the last look. */
    uint64_t calm_kb, seen_kb;
    vi_time checked_at, measured_at, alert_until;
    unsigned n, kills;
    struct allocation marked[OVERSIZED_MOST];
};

struct oversized_look {
    vi_time at;
    uint64_t committed_kb;
    uint64_t used_kb, swap_free_kb; /* the first is of programs, and includes swap */
};

/* Call it at every look. `reach_kb` is the largest allocation that could be served; 0: Linux
 * refuses larger ones by itself. */
void oversized_watch(struct oversized *o, const struct oversized_look *l, uint64_t reach_kb);
/* Call it next. It keeps those that fill the memory from costing other programs their lives. */
void oversized_defend(struct oversized *o, const struct oversized_look *l,
                      const struct memory_watch *w);

#endif
