/* Sums up samples of a host's load, and encodes them. See load_day.h. */
#include "peer/daemon/answers/details/load_day.h"

#include <string.h>

#include "peer/base/err.h"

/* clang-format off */
static const struct codec load_step_codec = CODEC(load_step, CODEC_UNBOUNDED, F_TUPLE(
    F_ANY(load_step, number),
    F_CLAMPED(load_step, samples, UINT16_MAX),
    F_ROUNDED(load_step, cpu_wanted_pct, 1, UINT32_MAX),
    F_ROUNDED(load_step, cpu_capacity_pct, 1, UINT32_MAX),
    F_ROUNDED(load_step, memory_used_mib, 1, UINT32_MAX),
    F_ROUNDED(load_step, memory_total_mib, 1, UINT32_MAX)));

static const struct codec day_codec = CODEC(load_day, LOAD_DAY_BYTES, F_TUPLE(
    F_VERSION(1),
    F_LIST(load_day, step, n, F_STRUCT(load_day, step[0], load_step_codec))));
/* clang-format on */

void load_day_add(struct load_day *day, const struct load_step *sample)
{
    struct load_step *s;
    unsigned old = 0;
    while (day->n && day->step[day->n - 1].number > sample->number)
        day->n--;
    while (old < day->n && sample->number - day->step[old].number >= LOAD_STEPS)
        old++;
    day->n -= old;
    memmove(day->step, day->step + old, day->n * sizeof *day->step);

    /* The numbers that are left differ and lie within a day, so there is room for this one. */
    if (!day->n || day->step[day->n - 1].number != sample->number)
        day->step[day->n++] = (struct load_step){.number = sample->number};
    s = &day->step[day->n - 1];
    s->samples++;
    s->cpu_wanted_pct += (sample->cpu_wanted_pct - s->cpu_wanted_pct) / s->samples;
    s->cpu_capacity_pct += (sample->cpu_capacity_pct - s->cpu_capacity_pct) / s->samples;
    s->memory_used_mib += (sample->memory_used_mib - s->memory_used_mib) / s->samples;
    s->memory_total_mib += (sample->memory_total_mib - s->memory_total_mib) / s->samples;
}

size_t load_day_encode(const struct load_day *day, uint8_t out[LOAD_DAY_BYTES])
{
    return codec_encode_fitting(&day_codec, day, out, LOAD_DAY_BYTES);
}

int load_day_decode(struct load_day *day, const uint8_t *data, size_t len)
{
    int err = codec_decode(&day_codec, day, data, len);
    for (unsigned i = 1; i < day->n; i++)
        if (day->step[i].number <= day->step[i - 1].number)
            return codec_refuse(&day_codec, day, VI_EPROTO);
    return err;
}
