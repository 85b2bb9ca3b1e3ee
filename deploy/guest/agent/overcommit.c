/* By default Linux refuses an allocation that is larger than its present memory, and the guest
 * would never get to grow for it. So with `--overcommit`, vm.overcommit_memory is 1 while the
 * guest may grow, unless the administrator has chosen a value. oversized.c deals with what Linux
 * then fails to refuse. */
#include <fnmatch.h>
#include <limits.h>
#include <stdio.h>
#include <string.h>
#include <unistd.h>

#include "deploy/guest/agent/agent.h"
#include "peer/base/amount.h"
#include "peer/base/array.h"
#include "peer/base/file.h"
#include "peer/base/system/folder.h"

/* A program with a large allocation couldn't even fork without the setting. So it outlasts a
 * migration and a restart of Violin, but not its removal. */
#define OUTLASTS_OFFER VI_HOUR
/* A 0 that was written looks like the default, so this file tells later agents. */
#define ZERO_IS_CHOSEN CHANGES_DIRECTORY "/overcommit-is-chosen"

static bool file_sets(const char *path, char value)
{
    FILE *f = fopen(path, "re");
    char line[LINE_MAX], found;
    bool sets = false;
    if (!f)
        return false;

    while (!sets && fgets(line, sizeof line, f)) {
        const char *key = line + strspn(line, " \t-/");
        sets = sscanf(key, "vm%*1[./]overcommit_memory = %c", &found) == 1 && found == value;
    }
    fclose(f);
    return sets;
}

static bool directory_sets(const char *directory, char value)
{
    EACH_NAME (f, directory)
        if (!fnmatch("*.conf", f.name, FNM_PERIOD) &&
            file_sets(PATH_OF("%s/%s", directory, f.name), value))
            return true;
    return false;
}

/* The files count as well as writes, because tools skip a write that would change nothing. */
static bool is_configured(char value)
{
    static const char *const directories[] = {"/etc/sysctl.d", "/run/sysctl.d",
                                              "/usr/local/lib/sysctl.d", "/usr/lib/sysctl.d",
                                              "/lib/sysctl.d"};

    for (size_t i = 0; i < ARRAY_SIZE(directories); i++)
        if (directory_sets(directories[i], value))
            return true;
    return file_sets("/etc/sysctl.conf", value) || figures_booted_with("overcommit_memory=") ||
           figures_booted_with("overcommit-memory=");
}

static char present_value(void)
{
    char text[4];
    return figures_file(OVERCOMMIT, text, sizeof text)[0];
}

void overcommit_open(struct overcommit *o)
{
    if (!sysctl_writes_open(&o->writes))
        agent_log("this guest has no BPF for cgroups, so if a container sets vm.overcommit_memory "
                  "to 1, put that into /etc/sysctl.d, too");
}

void overcommit_listen(struct overcommit *o)
{
    bool was_written = sysctl_writes_take(&o->writes);
    if (!was_written && !o->is_ours)
        return;

    char value = present_value(); /* it can't be read while memory is very short */
    if (!was_written && (!value || value == '1'))
        return;

    FILE *mark = value == '0' ? fopen(ZERO_IS_CHOSEN, "we") : NULL;
    if (mark)
        fclose(mark);
    if (o->is_administrators)
        return;

    changes_forget(OVERCOMMIT);
    o->is_administrators = true;
    o->is_ours = false;
    agent_log("somebody else has set vm.overcommit_memory, so the agent leaves it alone");
}

void overcommit_undo(void)
{
    if (is_configured('1'))
        changes_forget(OVERCOMMIT);
    changes_undo(OVERCOMMIT);
}

static bool turn_on(void)
{
    if (present_value() != '0')
        return false;
    if (is_configured('0') || !access(ZERO_IS_CHOSEN, F_OK)) {
        agent_log("vm.overcommit_memory is configured as 0, so Linux refuses an allocation that "
                  "is larger than the present memory");
        return false;
    }
    return changes_make(OVERCOMMIT, "1", "the guest can grow for a large allocation");
}

void overcommit_follow(struct overcommit *o, const struct memory_watch *w,
                       const struct memory_offer *offer)
{
    if (w->limit_kb)
        o->offered_at = w->last.at;

    /* A host that has nothing just now may have enough when the memory is touched. */
    bool may_return =
        w->limit_kb || (offer->expires && w->last.at - o->offered_at < OUTLASTS_OFFER);
    bool wanted = memory_watch_may_grow(w, &w->last) || (o->wanted && may_return);
    o->most_kb = wanted ? vi_greater(o->most_kb, w->limit_kb) : 0;
    if (wanted == o->wanted)
        return;

    o->wanted = wanted;
    overcommit_listen(o);
    if (o->is_ours)
        overcommit_undo();
    o->is_ours = wanted && !o->is_administrators && turn_on();
    (void)sysctl_writes_take(&o->writes); /* by us */
}
