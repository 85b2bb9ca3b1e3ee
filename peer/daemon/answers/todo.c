/* `violin todo`: in mode observe, and while the policy is paused, this lists what it would do, as
 * commands to copy. In any mode it advises on guests' sizes. */
#include "peer/daemon/answers/internal.h"

#include <inttypes.h>
#include <stdio.h>

#include "peer/base/err.h"
#include "peer/daemon/core/rpc_fields.h"

/* The policy repeats a decision that still holds: every minute for guests, and at least every ten
 * minutes for environments. An older one doesn't hold any more. */
#define STILL_MEANT (150 * VI_SEC)
#define ENV_MEANT   (21 * VI_MIN)

/* ---- sizes ---- */

#define ROUND_MIB  128
#define IDLE_PARTS 4 /* less than one in so many parts of a guest isn't worth a word */

static void advise(struct daemon *d, struct vi_writer *w, const struct hv_guest *g,
                   const char *kind, const char *option, uint64_t kb, const char *text)
{
    char command[DAEMON_COMMAND];

    snprintf(command, sizeof command, "violin guest set %s --%s %" PRIu64 "M",
             GUEST_TYPED(d, &g->uuid, g->name), option,
             (kb / 1024 + ROUND_MIB - 1) / ROUND_MIB * ROUND_MIB);
    vi_open_map(w);
    put_text(w, "subject", g->name);
    put_text(w, "kind", kind);
    put_text(w, "text", text);
    put_text(w, "command", command);
    vi_close(w);
}

static void judge_size(struct daemon *d, struct vi_writer *w, const struct hv_guest *g,
                       const struct policy_view *v)
{
    char text[POLICY_TEXT];

    if (v->too_small) {
        snprintf(text, sizeof text,
                 "%s is too small: its %s more than its maximum of %" PRIu64 " MiB", g->name,
                 v->suffers ? "working set needs" : "programs need", g->max_kb / 1024);
        advise(d, w, g, "too_small", "max-memory", g->max_kb + g->max_kb / 2, text);
    } else if (!g->report.pressure.kills &&
               v->idle_kb >= g->own_kb / IDLE_PARTS + ROUND_MIB * 1024) {
        snprintf(text, sizeof text,
                 "%s could lend: %" PRIu64 " of its %" PRIu64
                 " MiB are free, and it hasn't needed them lately",
                 g->name, v->idle_kb / 1024, g->own_kb / 1024);
        advise(d, w, g, "could_lend", "min-memory", g->own_kb - v->idle_kb, text);
    }
}

static void write_sizes(struct daemon *d, struct vi_writer *w)
{
    struct policy_view v;

    put_array(w, "sizes");
    for (const struct hv_guest *g = host_first(d); g; g = host_next(d, g))
        if (policy_view(d->policy, daemon_now(), &g->uuid, &v))
            judge_size(d, w, g, &v);
    vi_close(w);
}

/* ---- the list ---- */

/* Returns what a decision is about, as a bit: memory, CPU weight or place. Of each, only the latest
 * decision counts. 0: there is nothing to be done. */
static unsigned about(enum policy_decision_kind kind)
{
    switch (kind) {
    case POLICY_GROW:
    case POLICY_SHRINK: return 1;
    case POLICY_WEIGHT: return 2;
    case POLICY_MOVE:
    case POLICY_REFUSE:
    case POLICY_FAILED: return 4;
    default: return 0;
    }
}

/* Is this the latest decision of its kind, recent, not carried out, and something that could be
 * done? Decisions come latest first; *said has the kinds that came already. */
static bool meant(const struct policy_decision *dec, unsigned *said)
{
    unsigned what = about(dec->kind);
    bool first = what && !(*said & what);
    *said |= what;
    return first && !dec->done && daemon_now() - dec->at < STILL_MEANT &&
           dec->kind != POLICY_REFUSE && dec->kind != POLICY_FAILED;
}

static void write_guest(struct daemon *d, struct vi_writer *w, const struct policy_decision *dec)
{
    char command[DAEMON_COMMAND];
    bool move = dec->kind == POLICY_MOVE;
    vi_open_map(w);
    put_text(w, "subject", dec->name);
    put_text(w, "kind", policy_decision_text(dec->kind));
    put_text(w, "text", dec->text);
    put_text(w, "command", policy_command(d, dec, command, sizeof command));
    put_number(w, "at", (double)(dec->at + vi_clock_wall() - daemon_now()) / 1e6);
    if (move) {
        put_number(w, "gain_cpu_s", policy_figure(dec, "gain_cpu_s", 0));
        put_number(w, "cost_cpu_s", policy_figure(dec, "cost_cpu_s", 0));
    }
    vi_close(w);
}

static unsigned of_guests(struct daemon *d, struct vi_writer *w)
{
    unsigned n = 0;
    for (const struct hv_guest *g = host_first(d); g; g = host_next(d, g)) {
        const struct policy_decision *dec;
        unsigned pos = 0, said = 0;
        while (policy_decision_next(d->policy, &g->uuid, &pos, &dec))
            if (meant(dec, &said)) {
                n++;
                if (w)
                    write_guest(d, w, dec);
            }
    }
    return n;
}

/* Writes the latest decision about each environment, if it was only suggested. Returns how many; w
 * may be NULL. */
static unsigned of_envs(struct daemon *d, struct vi_writer *w)
{
    unsigned n = 0;
    for (const struct env *e = envs_first(d); e; e = envs_next(d, e)) {
        const struct envmove_note *last = envmove_last_note(d, &e->def.id);
        char command[DAEMON_COMMAND];
        if (!last || !last->would[0] || daemon_now() - last->at > ENV_MEANT)
            continue;
        n++;
        if (!w)
            continue;
        snprintf(command, sizeof command, "violin env move %s %s", e->def.name, last->would);
        vi_open_map(w);
        put_text(w, "subject", e->def.name);
        put_text(w, "kind", "envmove");
        put_text(w, "text", last->text);
        put_text(w, "command", command);
        put_number(w, "at", (double)(last->at + vi_clock_wall() - daemon_now()) / 1e6);
        vi_close(w);
    }
    return n;
}

unsigned answers_todo_count(struct daemon *d)
{
    return of_guests(d, NULL) + of_envs(d, NULL);
}

void answers_do_todo(struct daemon *d, struct rpc_call *call)
{
    struct vi_writer *w = rpc_begin_map(call);
    put_text(w, "host", d->me.name);
    write_sizes(d, w);
    put_text(w, "mode", host_paused(d) ? "paused" : d->cfg.mode);
    put_text_if_any(w, "shortage", daemon_warning(d, WARN_SHORTAGE));
    put_array_of(w, "suggestions", answers_todo_count(d));
    (void)of_guests(d, w);
    (void)of_envs(d, w);
    rpc_end(call);
}
