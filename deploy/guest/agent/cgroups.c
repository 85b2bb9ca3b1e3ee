/* Surveys the cgroups that have the memory controller of cgroup v2. They come and go all the time,
 * so each survey walks the tree anew, and takes over what the last one knew by a cgroup's inode. */
#include <dirent.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>

#include "deploy/guest/agent/agent.h"
#include "peer/base/amount.h"

#define CGROUPS_MOST 16384
#define PATH_SIZE    (SETTING_MAX - sizeof "/memory.events.local")

struct survey {
    struct cgroups *last, found;
    size_t capacity;
    bool in_hold;
    const char *own; /* the agent's cgroup, below CGROUPS */
    char stat[4096];
};

static const char *read_file(const char *path, const char *file, char *text, size_t cap)
{
    char whole[SETTING_MAX];

    snprintf(whole, sizeof whole, "%s/%s", path, file);
    return figures_file(whole, text, cap);
}

uint64_t cgroups_read_kb(const char *path, const char *file)
{
    char text[VALUE_MAX], *end;
    uint64_t bytes = strtoull(read_file(path, file, text, sizeof text), &end, 10);

    return end == text ? UINT64_MAX : bytes / 1024;
}

static int by_id(const void *left, const void *right)
{
    const struct cgroup *a = left, *b = right;
    return (a->id > b->id) - (a->id < b->id);
}

static void keep(struct survey *s, struct cgroup *c, const char *path)
{
    if (s->found.n == s->capacity) {
        size_t capacity = vi_greater(2 * s->capacity, 64);
        struct cgroup *more = realloc(s->found.at, capacity * sizeof *more);
        if (!more)
            return;
        s->found.at = more;
        s->capacity = capacity;
    }
    if ((c->path = strdup(path))) {
        s->found.at[s->found.n++] = *c;
        s->found.holdable += c->may_hold;
    }
}

/* Since it was last asked. The agent's own memory.high doesn't count. */
static bool has_met_its_limit(const struct survey *s, struct cgroup *c, const char *path)
{
    char text[256];
    uint64_t max_before = c->max_events, high_before = c->high_events;

    (void)read_file(path, "memory.events.local", text, sizeof text);
    c->max_events = figures_number(text, "\nmax ");
    c->high_events = figures_number(text, "\nhigh ");
    return c->max_events > max_before || (c->high_events > high_before && !s->last->was_held &&
                                          cgroups_read_kb(path, "memory.high") != UINT64_MAX);
}

/* A cgroup's figures include its children's, so only the topmost one at its limit is counted.
 * Returns whether this one's rereads are counted now. */
static bool count_rereads(struct survey *s, struct cgroup *c, const char *path, bool counted)
{
    struct rereads was = c->rereads;

    c->rereads.refault_kb = figures_refault_kb(s->stat);
    c->rereads.swap_in_kb =
        figures_page_kb() * figures_number(s->stat, "\nworkingset_refault_anon ");
    uint64_t refault_kb = vi_excess(c->rereads.refault_kb, was.refault_kb);
    uint64_t swap_in_kb = vi_excess(c->rereads.swap_in_kb, was.swap_in_kb);
    if (counted || !(refault_kb + swap_in_kb) || !has_met_its_limit(s, c, path))
        return counted;

    s->found.capped.refault_kb += refault_kb;
    s->found.capped.swap_in_kb += swap_in_kb;
    s->found.any_capped = true;
    return true;
}

static bool must_run(const struct survey *s, const char *path)
{
    const char *name = path + strlen(CGROUPS);
    size_t len = strlen(name);
    bool has_agent = !strncmp(s->own, name, len) && strchr("/\n", s->own[len]);

    return has_agent || !strcmp(name, "/init.scope");
}

static bool visit_children(struct survey *s, const char *path, bool counted);

/* False: it has no memory controller. */
static bool visit(struct survey *s, const char *path, bool counted)
{
    uint64_t current_kb = cgroups_read_kb(path, "memory.current");
    struct stat st;
    if (current_kb == UINT64_MAX || stat(path, &st))
        return false;

    struct cgroup c = {.id = st.st_ino};
    const struct cgroup *known =
        s->last->n ? bsearch(&c, s->last->at, s->last->n, sizeof c, by_id) : NULL;
    if (known)
        c = *known;

    (void)read_file(path, "memory.stat", s->stat, sizeof s->stat);
    uint64_t cache_bytes = figures_number(s->stat, "\nactive_file ") +
                           figures_number(s->stat, "\ninactive_file ") +
                           figures_number(s->stat, "\nslab_reclaimable ");
    cgroup_use_measure(&c.use, current_kb, cache_bytes / 1024, s->in_hold);
    if (!s->last->n) /* the first survey; in later ones, a new cgroup has grown from nothing */
        cgroup_use_settle(&c.use);
    counted = count_rereads(s, &c, path, counted);

    bool has_directories = st.st_nlink > 2;
    bool is_parent = has_directories && visit_children(s, path, counted);
    c.may_hold = !is_parent && !must_run(s, path);
    keep(s, &c, path);
    return true;
}

/* The length of a path bounds the depth. False: no child has the memory controller. */
static bool visit_children(struct survey *s, const char *path, bool counted)
{
    DIR *d = opendir(path);
    char child[PATH_SIZE];
    bool any = false;
    if (!d)
        return false;

    for (const struct dirent *e; s->found.n < CGROUPS_MOST && (e = readdir(d));) {
        if (e->d_type != DT_DIR || !strcmp(e->d_name, ".") || !strcmp(e->d_name, ".."))
            continue;
        if (snprintf(child, sizeof child, "%s/%s", path, e->d_name) < (int)sizeof child)
            any |= visit(s, child, counted);
    }
    closedir(d);
    return any;
}

void cgroups_survey(struct cgroups *all, bool in_hold)
{
    char memberships[4096];
    const char *own =
        strstr(figures_file("/proc/self/cgroup", memberships, sizeof memberships), "0::/");
    struct survey s = {.last = all,
                       .found = {.capped = all->capped, .was_held = in_hold},
                       .in_hold = in_hold,
                       .own = own ? own + strlen("0::") : ""};

    (void)visit_children(&s, CGROUPS, false);
    if (s.found.n)
        qsort(s.found.at, s.found.n, sizeof *s.found.at, by_id);

    for (size_t i = 0; i < all->n; i++)
        free(all->at[i].path);
    free(all->at);
    *all = s.found;
}
