/* What the files of the guest's agent share. */
#ifndef DEPLOY_GUEST_AGENT_AGENT_H
#define DEPLOY_GUEST_AGENT_AGENT_H

#include "xen/hypervisor.h"
#include "xen/memory_watch.h"

/* ---- figures.c: the kernel's. The files stay open, because opening one needs memory. */

#define OVERCOMMIT "/proc/sys/vm/overcommit_memory"

struct figures {
    int meminfo, vmstat, stat, pressure, min_free, overcommit;
    char memory[4096]; /* /proc/meminfo at the latest look */
};

/* False: there is no /proc, or no MemAvailable in it. */
bool figures_open(struct figures *f);
void figures_look(struct figures *f, struct memory_look *look);
/* Adds the rest to a report of the latest look. */
void figures_report(const struct figures *f, struct hv_report *r);
/* Read the beginning of a file; "" if they can't. */
const char *figures_text(int fd, char *text, size_t cap);
const char *figures_file(const char *path, char *text, size_t cap);

/* ---- store.c: xenstore, without ever waiting for it */

struct store {
    int fd;
    bool waits;       /* for an answer */
    vi_time heard_at; /* when there last was a limit */
    size_t len;
    char answers[2 * 4096];
};

bool store_open(struct store *s);
/* Sends the report, and then asks for the limit. False: not now. */
bool store_report(struct store *s, const struct hv_report *r);
/* Takes the answers that have come. False: the device has failed. */
bool store_listen(struct store *s, vi_time now, uint64_t *limit_kb);

/* ---- hold.c */

/* Lets this thread run before all ordinary programs. False: it may not, so nothing can be held. */
bool hold_open(void);
void hold_prepare(unsigned cpus);
/* Call it at every look. */
void hold_programs(bool on, vi_time now);

#endif
