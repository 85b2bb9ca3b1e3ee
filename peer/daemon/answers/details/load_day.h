/* A host's load of the past day, as means over ten minutes. Pure. */
#ifndef PEER_ANSWERS_DETAILS_LOAD_DAY_H
#define PEER_ANSWERS_DETAILS_LOAD_DAY_H

#include "peer/base/codec.h"

#define LOAD_STEP_S    600
#define LOAD_STEPS     144 /* of a day */
#define LOAD_DAY_BYTES (16 + 32 * LOAD_STEPS)

struct load_step {
    uint32_t number;  /* seconds since 1970 at its beginning, divided by LOAD_STEP_S */
    uint32_t samples; /* of which the figures are the means */
    double cpu_wanted_pct, cpu_capacity_pct, memory_used_mib, memory_total_mib;
};

/* A step is missing if Violin didn't run then. */
struct load_day {
    unsigned n;
    struct load_step step[LOAD_STEPS]; /* the oldest first */
};

/* Adds a sample to the step of its number. Steps that are a day older are dropped, and so are later
 * ones, which a clock that was set back leaves behind. */
void load_day_add(struct load_day *day, const struct load_step *sample);

/* For the store. Returns the length. */
size_t load_day_encode(const struct load_day *day, uint8_t out[LOAD_DAY_BYTES]);
/* Returns 0, or an error and an empty day. */
int load_day_decode(struct load_day *day, const uint8_t *data, size_t len);

#endif
