/* Advice on guests' sizes, for `violin todo`: which are too small, and which could lend. */
#include "peer/answers/internal.h"

#include <inttypes.h>
#include <stdio.h>

#include "peer/daemon/rpc_fields.h"

#define ROUND_MIB  128
#define IDLE_PARTS 4 /* less than one in so many parts of a guest isn't worth a word */

static void advise(struct vi_writer *w, const struct hv_guest *g, const char *kind,
                   const char *option, uint64_t kb, const char *text)
{
    char command[DAEMON_COMMAND];

    snprintf(command, sizeof command, "violin guest set %s --%s %" PRIu64 "M", g->name, option,
             (kb / 1024 + ROUND_MIB - 1) / ROUND_MIB * ROUND_MIB);
    vi_open_map(w);
    put_text(w, "subject", g->name);
    put_text(w, "kind", kind);
    put_text(w, "text", text);
    put_text(w, "command", command);
    vi_close(w);
}

static void of_guest(struct vi_writer *w, const struct hv_guest *g, const struct policy_view *v)
{
    char text[POLICY_TEXT];

    if (v->too_small) {
        snprintf(text, sizeof text,
                 "%s is too small: its %s more than its maximum of %" PRIu64 " MiB", g->name,
                 v->suffers ? "working set needs" : "programs need", g->max_kb / 1024);
        advise(w, g, "too_small", "max-memory", g->max_kb + g->max_kb / 2, text);
    } else if (!g->report.pressure.kills &&
               v->idle_kb >= g->own_kb / IDLE_PARTS + ROUND_MIB * 1024) {
        snprintf(text, sizeof text,
                 "%s could lend: %" PRIu64 " of its %" PRIu64
                 " MiB are free, and it hasn't needed them lately",
                 g->name, v->idle_kb / 1024, g->own_kb / 1024);
        advise(w, g, "could_lend", "min-memory", g->own_kb - v->idle_kb, text);
    }
}

void answers_write_sizes(struct daemon *d, struct vi_writer *w)
{
    struct policy_view v;

    put_array(w, "sizes");
    for (const struct hv_guest *g = host_first(d); g; g = host_next(d, g))
        if (policy_view(d->policy, daemon_now(), &g->uuid, &v))
            of_guest(w, g, &v);
    vi_close(w);
}
