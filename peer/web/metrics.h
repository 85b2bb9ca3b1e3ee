/* What the peer answered, in Prometheus' text format
 * (https://prometheus.io/docs/instrumenting/exposition_formats/). */
#ifndef PEER_WEB_METRICS_H
#define PEER_WEB_METRICS_H

#include <msgpack.h>
#include <stdbool.h>
#include <stdio.h>

#define METRICS_HOSTS 1024

/* How current the answer to one question is. */
struct metrics_part {
    const char *name;
    bool has_answer, is_late, is_complete;
    double age_s; /* since its question */
};

/* The answers of the methods of these names. NULL: there is none. */
struct metrics_of {
    const msgpack_object *status, *members, *guests, *news, *protection, *queue, *details;
    const msgpack_object *roster /* `guests.all` */, *domains, *usage;
    const msgpack_object *job_use; /* as job_use_sum() makes it */
    const struct metrics_part *parts;
    unsigned n_parts;
};

/* Counts migrations. A host tells each again and again, so their numbers say which are new. */
struct metrics_counter {
    char id[33], host[64];
    uint64_t last; /* number of the latest that was counted */
    uint64_t left, arrived, failed;
    double bytes, pause_s;
};
struct metrics_counts {
    unsigned n;
    struct metrics_counter host[METRICS_HOSTS];
};

/* Counts the migrations of an answer of `domain.news` that weren't counted yet. */
void metrics_count(struct metrics_counts *c, const msgpack_object *news);
/* False: there is no memory, so something is missing. */
bool metrics_write(FILE *out, const struct metrics_of *m, const struct metrics_counts *c);

#endif
