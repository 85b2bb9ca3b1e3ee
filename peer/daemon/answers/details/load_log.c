/* Takes samples of this host's load, and keeps those of the past day over restarts. */
#include "peer/daemon/answers/details/details.h"

#include <stdlib.h>

#define SAMPLE_EVERY (10 * VI_SEC)
#define STORE_EVERY  (LOAD_STEP_S * VI_SEC) /* a restart loses at most so much */

struct load_log {
    vi_time sample_at, store_at;
    struct load_day day;
};

static const struct vi_id only_key;
static const struct load_day none;

static struct load_log *open_log(struct daemon *d, vi_time now)
{
    struct load_log *kept = calloc(1, sizeof *kept);
    uint8_t b[LOAD_DAY_BYTES];
    size_t len;
    if (!kept)
        return NULL;

    kept->store_at = now + STORE_EVERY;
    if (!store_get(d->store, STORE_LOAD, &only_key, b, sizeof b, &len))
        (void)load_day_decode(&kept->day, b, len); /* a damaged one begins anew */
    return kept;
}

/* Nothing depends on this record, so a failure is worth no warning. The next one has it all. */
static void store_day(struct daemon *d, const struct load_day *day)
{
    uint8_t b[LOAD_DAY_BYTES];
    (void)store_put(d->store, STORE_LOAD, &only_key, b, load_day_encode(day, b));
}

void load_log_turn(struct daemon *d, vi_time now)
{
    struct load_log *kept = d->load_log ? d->load_log : (d->load_log = open_log(d, now));
    const struct policy_load *l = policy_own_load(d->policy);
    struct load_step sample;
    if (!kept || now < kept->sample_at || !l->total_kb) /* nothing was measured yet */
        return;

    kept->sample_at = now + SAMPLE_EVERY;
    sample = (struct load_step){
        .number = (uint32_t)(vi_clock_wall() / VI_SEC / LOAD_STEP_S),
        .cpu_wanted_pct = l->demand_pct,
        .cpu_capacity_pct = l->capacity_pct,
        .memory_used_mib = l->free_kb < l->total_kb ? (double)(l->total_kb - l->free_kb) / 1024 : 0,
        .memory_total_mib = (double)l->total_kb / 1024};
    load_day_add(&kept->day, &sample);
    if (now < kept->store_at)
        return;

    kept->store_at = now + STORE_EVERY;
    store_day(d, &kept->day);
}

const struct load_day *answers_load_day(const struct daemon *d)
{
    return d->load_log ? &d->load_log->day : &none;
}
