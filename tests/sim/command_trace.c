/* violin-sim trace: a day of many guests' CPU use under the systems that are compared. */
#include "tests/sim/command.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "tests/sim/trace/systems.h"

#define CLOUDSIM_KBPS (62.5e6 / 1024) /* half of 1 Gb/s */

struct options {
    const char *file, *system, *kind;
    uint64_t seed;
    unsigned guests, hosts;
    double mean;
    bool memory;
};

/* Returns the system, or NULL after it has said how the command is used. */
static const struct ts_system *read_options(int argc, char **argv, struct options *o)
{
    const struct command_option options[] = {
        {"--memory", .flag = &o->memory},
        {"--system", .text = &o->system, .shown = "NAME"},
        {"--case", .text = &o->kind, .shown = "mean|threads|pack"},
        {"--seed", .seed = &o->seed},
        {"--guests", .whole = &o->guests, .least = 2, .most = TRACE_GUESTS},
        {"--hosts", .whole = &o->hosts, .least = 2, .most = 1000},
        {"--mean", .real = &o->mean, .shown = "0.5"},
        {0}};
    bool ok =
        command_options(argc, argv, options, &o->file, 1) >= 0 &&
        (!strcmp(o->kind, "mean") || !strcmp(o->kind, "threads") || !strcmp(o->kind, "pack")) &&
        o->mean > 0.05 && o->mean < 1;

    for (const struct ts_system *s = ts_systems; ok && s->name; s++)
        if (!strcmp(s->name, o->system))
            return s;

    command_usage("trace [FILE|-]   (without FILE: a generated day)", options);
    fprintf(stderr, "systems:\n");
    for (const struct ts_system *s = ts_systems; s->name; s++)
        fprintf(stderr, "  %-15s %s\n", s->name, s->what);
    return NULL;
}

static bool read_trace(const char *file, struct trace *t)
{
    struct words_error err;
    char *text;
    size_t len;
    bool ok;

    text = command_read(file, TRACE_BYTES, &len);
    if (!text)
        return false;
    ok = trace_parse(t, text, len, &err);
    if (!ok)
        fprintf(stderr, "%s:%u: %s\n", file, err.line, err.text);
    free(text);
    return ok;
}

static void show(const struct tw *w, bool pack)
{
    const struct tw_tally *y = &w->tally;

    printf("hosts %u\nguests %u\nsteps %u\n", w->n_hosts, w->n_guests, TRACE_STEPS);
    printf("overload_pct %.6g\n", 100.0 * (double)y->overloaded / (double)y->host_steps);
    printf("unserved_pct %.6g\n", y->demanded > 0 ? 100 * y->unserved / y->demanded : 0);
    printf("shared_pct %.6g\n", y->demanded > 0 ? 100 * y->shared / y->demanded : 0);
    printf("moves_per_guest_day %.6g\n", (double)y->moves / w->n_guests);
    printf("migrations %llu\nreturns %llu\nto_overload %llu\n", (unsigned long long)y->moves,
           (unsigned long long)y->returns, (unsigned long long)y->to_overload);
    if (!pack)
        return;
    printf("refused %llu\nemptied %llu\nemptied_after_filling %llu\n",
           (unsigned long long)y->refused, (unsigned long long)y->emptied,
           (unsigned long long)y->refilled);
    printf("energy_kwh %.6g\n", y->joules / 3.6e6);
    printf("slatah_pct %.6g\n", y->active_s > 0 ? 100 * y->violated_s / y->active_s : 0);
    printf("pdm_pct %.6g\n", y->wanted_s > 0 ? 100 * y->degraded_s / y->wanted_s : 0);
    printf("hosts_on_mean %.6g\nhosts_on_at_end %u\n", y->active_s / (TRACE_STEPS * TRACE_STEP_S),
           tw_active(w));
}

static bool open_world(struct tw *w, const struct trace *t, const struct options *o)
{
    if (!strcmp(o->kind, "pack"))
        return tw_open_pack(w, t, o->hosts, o->memory);
    return !strcmp(o->kind, "threads") ? tw_open_threads(w, t, o->mean)
                                       : tw_open_mean(w, t, o->mean);
}

int command_trace(int argc, char **argv)
{
    struct options o = {
        .system = "violin", .kind = "mean", .seed = 1, .guests = 1052, .hosts = 800, .mean = 0.5};
    struct ts_config c = {0};
    const struct ts_system *s = read_options(argc, argv, &o);
    struct trace t = {0};
    struct tw w = {0};
    bool pack, ok = true;

    if (!s)
        return 2;
    pack = !strcmp(o.kind, "pack");
    c.seed = o.seed;
    c.pack = pack;
    c.bandwidth_kbps = pack ? CLOUDSIM_KBPS : 0;
    if (o.file)
        ok = read_trace(o.file, &t);
    else
        trace_generate(&t, o.guests, o.seed);
    if (ok && !open_world(&w, &t, &o)) {
        fprintf(stderr, "violin-sim: there are too few guests, or too few hosts for them\n");
        ok = false;
    }

    if (ok) {
        s->play(&w, &c);
        w.now = (vi_time)TRACE_STEPS * TRACE_STEP_S * VI_SEC;
        tw_settle_all(&w);
        show(&w, pack);
    }
    tw_close(&w);
    trace_free(&t);
    return ok ? 0 : 2;
}
