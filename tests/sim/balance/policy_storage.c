/* See policy_storage.h. */
#include "tests/sim/balance/policy_storage.h"

#include "tests/sim/engine/tools.h"

/* What a guest takes beside its bytes, by `make bench-save`. */
#define SAVE_TAKES    (2 * VI_SEC)
#define RESTORE_TAKES VI_SEC

static void change(struct pw_world *w, unsigned guest, enum pw_memory to)
{
    static const enum pw_note_kind notes[] = {[PW_RESIDENT] = PW_RESTORED,
                                              [PW_WRITTEN] = PW_SAVES,
                                              [PW_ON_STORAGE] = PW_SAVED,
                                              [PW_READ] = PW_RESTORES};
    struct pw_guest *g = &w->guest[guest];
    struct pw_host *h = &w->host[g->host];

    g->memory = to;
    g->stored_at = 0;
    if (to == PW_WRITTEN || to == PW_READ) {
        h->storage_free_at = (h->storage_free_at > w->now ? h->storage_free_at : w->now) +
                             (vi_time)((double)g->kb / w->s->storage_kbps * VI_SEC);
        g->stored_at = h->storage_free_at + (to == PW_WRITTEN ? SAVE_TAKES : RESTORE_TAKES);
    }
    if (to == PW_ON_STORAGE)
        g->cap = 0;

    *APPEND(w->note, w->n_notes) =
        (struct pw_note){w->now, notes[to], g->env, guest, g->host, .to = g->host};
    pw_touch(w, g->host);
}

void pw_hold(struct pw_world *w, unsigned guest, bool on)
{
    struct pw_guest *g = &w->guest[guest];
    if (g->host == PW_NOWHERE || on == g->is_held)
        return;

    g->is_held = on;
    pw_storage_advance(w);
}

static void advance_host(struct pw_world *w, unsigned host)
{
    const struct pw_host *h = &w->host[host];

    for (const unsigned *k = h->guest; k < h->guest + h->n; k++)
        if (w->guest[*k].stored_at && w->guest[*k].stored_at <= w->now)
            change(w, *k, w->guest[*k].memory == PW_WRITTEN ? PW_ON_STORAGE : PW_RESIDENT);

    for (const unsigned *k = h->guest; k < h->guest + h->n; k++) {
        const struct pw_guest *g = &w->guest[*k];
        if (g->streaming || g->streamed)
            continue;

        if (g->is_held && g->memory == PW_RESIDENT)
            change(w, *k, PW_WRITTEN);
        else if (!g->is_held && g->memory == PW_ON_STORAGE && g->kb <= pw_free_kb(w, host))
            change(w, *k, PW_READ);
    }
}

void pw_storage_advance(struct pw_world *w)
{
    for (unsigned h = 0; w->s->storage_kbps > 0 && h < w->s->n_hosts; h++)
        advance_host(w, h);
}

vi_time pw_storage_next(const struct pw_world *w)
{
    vi_time t = VI_NEVER;

    for (const struct pw_host *h = w->host; h < w->host + w->s->n_hosts; h++)
        for (unsigned k = 0; h->storage_free_at && k < h->n; k++)
            if (w->guest[h->guest[k]].stored_at)
                t = sooner(t, w->guest[h->guest[k]].stored_at);
    return t;
}
