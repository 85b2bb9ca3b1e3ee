/* Looks up host names beside the event loop. See names.h.
 *
 * libuv's uv_getaddrinfo() isn't used, because a process that ends waits for libuv's threads: with
 * a silent name server, each restart would keep the host's guests in the dark for that long. */
#include "peer/daemon/net/names.h"

#include <pthread.h>
#include <stdatomic.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include "peer/base/thread.h"

#define NAMES_MOST   128
#define THREADS_MOST 8
#define GAP_FIRST    VI_SEC
#define GAP_MOST     (15 * VI_SEC)
#define FORGET       (2 * VI_MIN) /* nobody has asked for so long: the intervals begin anew */

/* One lookup, which the thread and the event loop share. The last one frees it. */
struct job {
    atomic_int users;
    atomic_bool done;
    names_lookup *lookup;
    int wake;
    char text[NAMES_TEXT], why[160];
    struct mesh_addr found[NAMES_ADDRESSES];
    int n;
};

struct name {
    char text[NAMES_TEXT]; /* "": free */
    struct mesh_addr found[NAMES_ADDRESSES];
    unsigned n;
    char why[160];
    vi_time asked, next, gap; /* when somebody last asked, and when it is looked up again */
    struct job *job;          /* NULL: no lookup runs */
};

struct names {
    names_lookup *lookup;
    int wake;
    unsigned running;
    struct name name[NAMES_MOST];
};

struct names *names_new(names_lookup *lookup, int wake)
{
    struct names *n = calloc(1, sizeof *n);
    if (n) {
        n->lookup = lookup;
        n->wake = wake;
    }
    return n;
}

static void release_job(struct job *j)
{
    if (atomic_fetch_sub(&j->users, 1) > 1)
        return;
    close(j->wake);
    free(j);
}

void names_free(struct names *n)
{
    for (unsigned i = 0; n && i < NAMES_MOST; i++)
        if (n->name[i].job)
            release_job(n->name[i].job);
    free(n);
}

static void *look_up_in_thread(void *arg)
{
    struct job *j = arg;
    uint64_t one = 1;
    j->n = j->lookup(j->found, NAMES_ADDRESSES, j->text, j->why, sizeof j->why);
    atomic_store(&j->done, true);
    if (write(j->wake, &one, sizeof one) < 0) {
        /* the event loop looks every second anyway */
    }
    release_job(j);
    return NULL;
}

static bool start_thread(struct job *j)
{
    pthread_t thread;
    if (vi_thread_start(&thread, look_up_in_thread, j))
        return false;
    pthread_detach(thread);
    return true;
}

static void begin_lookup(struct names *n, struct name *e, vi_time now)
{
    struct job *j = n->running < THREADS_MOST ? calloc(1, sizeof *j) : NULL;
    if (!j)
        return;
    j->lookup = n->lookup;
    j->wake = dup(n->wake);
    memcpy(j->text, e->text, sizeof j->text);
    atomic_init(&j->users, 2);
    if (j->wake < 0 || !start_thread(j)) {
        atomic_store(&j->users, 1);
        release_job(j);
        e->next = now + GAP_FIRST;
        return;
    }
    n->running++;
    e->job = j;
}

/* Old addresses stay if a lookup fails: they are better than none. */
static void take_lookup_result(struct names *n, struct name *e, vi_time now)
{
    struct job *j = e->job;
    if (!j || !atomic_load(&j->done))
        return;
    if (j->n > 0) {
        e->n = (unsigned)j->n;
        memcpy(e->found, j->found, sizeof e->found);
    }
    snprintf(e->why, sizeof e->why, "%s", j->n > 0 ? "" : j->why);
    e->next = now + e->gap;
    e->gap = 2 * e->gap < GAP_MOST ? 2 * e->gap : GAP_MOST;
    e->job = NULL;
    n->running--;
    release_job(j);
}

/* If all entries are taken, the one goes for which nobody has asked for the longest time. */
static struct name *entry(struct names *n, const char *text, vi_time now)
{
    struct name *old = NULL;
    for (unsigned i = 0; i < NAMES_MOST; i++) {
        struct name *e = &n->name[i];
        take_lookup_result(n, e, now);
        if (!strcmp(e->text, text))
            return e;
        if (!e->job && (!old || !e->text[0] || (old->text[0] && e->asked < old->asked)))
            old = e;
    }
    if (old) {
        memset(old, 0, sizeof *old);
        snprintf(old->text, sizeof old->text, "%s", text);
    }
    return old;
}

unsigned names_find(struct names *n, vi_time now, const char *text,
                    struct mesh_addr out[NAMES_ADDRESSES], const char **why)
{
    struct name *e;
    *why = NULL;
    if (mesh_addr_parse(out, text) == 0)
        return 1;
    if (!text[0] || strlen(text) >= NAMES_TEXT) {
        *why = "it is not like host:port";
        return 0;
    }
    e = entry(n, text, now);
    if (!e)
        return 0;
    if (!e->gap || now - e->asked > FORGET) {
        e->gap = GAP_FIRST;
        e->next = now;
    }
    e->asked = now;
    if (!e->job && now >= e->next)
        begin_lookup(n, e, now);
    memcpy(out, e->found, sizeof e->found);
    if (!e->n && e->why[0])
        *why = e->why;
    return e->n;
}
