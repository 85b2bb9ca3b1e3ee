/* A host's note about its sleep, bare and as a record, and what a planner makes of it. */
#include <stdint.h>
#include <string.h>

#include "peer/daemon/sleep/record.h"

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);

static bool next_load(void *arg, size_t *pos, struct place_host *out)
{
    *out = (struct place_host){.id = *(const struct vi_id *)arg, .load = {.capacity_pct = 100}};
    return !(*pos)++;
}

static void plan_with(const struct sleep_note *n)
{
    struct vi_id self = {{1}}, other = {{2}};
    struct sleep_config c = {.on = true,
                             .automatic = true,
                             .period = VI_SEC,
                             .after = VI_SEC,
                             .timeout = VI_MIN,
                             .fill = 1,
                             .next_load = next_load,
                             .arg = &other};
    struct sleep_facts f = {.wall_s = 1, .needed = true, .ways.command = true};
    struct sleep *s = sleep_new(&c, &self, 0);
    struct sleep_effect fx;
    for (unsigned i = 0; s && i < 16; i++) {
        struct sleep_event ev = {i % 2 ? SLEEP_EV_TICK : SLEEP_EV_NOTE, other, i < 6, n, &f};
        (void)sleep_step(s, 15 * VI_SEC * i, &ev);
        while (sleep_effect(s, &fx))
            if (fx.kind == SLEEP_FX_CLOSE)
                __builtin_trap(); /* no note sends a host to sleep that is needed */
    }
    sleep_free(s);
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    struct sleep_record r;
    struct sleep_note again;
    uint8_t out[SLEEP_NOTE];
    int n;
    if (sleep_record_decode(&r, data, size) && sleep_note_decode(&r.note, data, size))
        return 0;
    n = sleep_note_encode(&r.note, out, sizeof out);
    if (n < 0 || sleep_note_decode(&again, out, (size_t)n) ||
        memcmp(&r.note, &again, sizeof again) != 0)
        __builtin_trap();
    plan_with(&r.note);
    return 0;
}
