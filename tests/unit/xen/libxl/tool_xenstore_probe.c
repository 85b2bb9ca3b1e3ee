/* xenstore_probe aliases|crowd|mark|quiesce: the agent's use of a real xenstore, for
 * tests/disks/xenstore_cases.py. */
#include <signal.h>
#include <sodium.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include "peer/base/assert.h"
#include "xen/disks/aliases/aliases.h"
#include "xen/disks/kernel/backends.h"
#include "xen/libxl/internal.h"
#include "xen/quiesce.h"

#define FIRST_DOMID  20000 /* five digits make the longest lists */
#define ASK_AGAIN_US 20000

static struct backend lx;

/* Until its input ends. */
static void keep_aliases(void)
{
    struct aliases_watch *w = aliases_watch_start();

    VI_ASSERT(w);
    (void)getchar();
    aliases_watch_stop(w);
}

static int count(void *n, const struct disk_backend *b)
{
    (void)b;
    ++*(unsigned *)n;
    return 0;
}

static unsigned notes_after_sweep(void)
{
    unsigned n;

    lx.swept_at = vi_clock_boottime() - VI_HOUR;
    backend_memory_sweep(&lx);
    free(backend_xs_list(&lx, BACKEND_OWN, &n));
    return n;
}

/* A full host, half of whose guests end. */
static void crowd(void)
{
    unsigned disks = 0, owned = 0;

    for (uint32_t id = FIRST_DOMID; lx.n_doms < HV_GUESTS_MAX; id++) {
        struct backend_dom *dom = &lx.doms[lx.n_doms++];

        dom->domid = id;
        randombytes_buf(&dom->uuid, sizeof dom->uuid);
        VI_ASSERT(!backend_mark_set(&lx, id, BACKEND_MARK_OWNED));
        VI_ASSERT(backend_own_seen(&lx, dom, 1 << 20, HV_WEIGHT));
        VI_ASSERT(backend_xs_write(&lx, "8:1", BACKENDS "/vbd/%u/51712/physical-device", id));
    }
    VI_ASSERT(
        backend_xs_write(&lx, "w", BACKENDS "/vbd/%d/" BACKEND_ALIAS "1-1/mode", FIRST_DOMID));
    VI_ASSERT(!backends_each(lx.xs, 0, count, &disks) && !aliases_update(NULL));

    lx.n_doms /= 2;
    unsigned first = notes_after_sweep(), second = notes_after_sweep();
    for (unsigned i = 0; i < lx.n_doms; i++)
        owned += backend_mark_get(&lx, lx.doms[i].domid, "") == BACKEND_MARK_OWNED;
    printf("%u disks, %u notes, then %u, %u owned\n", disks, first, second, owned);
}

/* For each line of its input. */
static void tell_mark(void)
{
    VI_ASSERT(!backend_mark_set(&lx, 1, BACKEND_MARK_OWNED));
    VI_ASSERT(!backend_xs_read(&lx, "/absent") && !backend_xs_read(&lx, "/not valid"));
    while (getchar() != EOF) {
        puts(backend_mark_get(&lx, 1, "") == BACKEND_MARK_OWNED ? "owned" : "unmarked");
        fflush(stdout);
    }
}

/* Passes each line of its input to the agent of domain 0, and prints what comes of it. */
static void quiesce(void)
{
    char line[QUIESCE_TEXT], why[QUIESCE_DETAIL];

    while (fgets(line, sizeof line, stdin)) {
        const struct quiesce_node request = quiesce_parse(line, strcspn(line, "\n"));
        int err;

        while ((err = backend_quiesce_ask(&lx, 0, &request, why, sizeof why)) == VI_EAGAIN ||
               err == VI_ETIMEDOUT)
            usleep(ASK_AGAIN_US);
        puts(err == VI_EUNSUPPORTED ? "unsupported" : err ? why : "done");
        fflush(stdout);
    }
}

int main(int argc, char **argv)
{
    if (argc != 2 || access("/proc/exitcode", F_OK)) {
        fputs("this runs only in user-mode Linux: use `make check-xenstore`\n", stderr);
        return 2;
    }
    signal(SIGPIPE, SIG_IGN);
    lx.xs = xs_open(0);
    VI_ASSERT(lx.xs && xs_watch(lx.xs, "@releaseDomain", "out")); /* as the agent's has a thread */

    if (!strcmp(argv[1], "aliases"))
        keep_aliases();
    else if (!strcmp(argv[1], "crowd"))
        crowd();
    else if (!strcmp(argv[1], "quiesce"))
        quiesce();
    else
        tell_mark();
    return 0;
}
