/* Collects what the hosts have recorded of jobs in the past day, and adds it up for the page and
 * the metrics alike. What a host has told stays when it sleeps or is lost. Pure. */
#ifndef PEER_WEB_JOB_USE_H
#define PEER_WEB_JOB_USE_H

#include <msgpack.h>

/* It begins as all zeros. `sums` is a map with two arrays, whose rows have a `period`: the "hour"
 * or the "day" up to `now`.
 *
 *   jobs    `id`, `name`, `group`, `running_s`, `parked_s`, `saved_s`, `waiting_s`, and `last`, the
 *           end of its latest span. A time counts once, however many hosts tell of it.
 *   groups  `name`, `shares`, `vcpu_s` on this domain's hosts, and their parts of all groups' sums
 *           as `shares_ratio` and `used_ratio`. */
struct job_use {
    msgpack_unpacked sums; /* without a zone, there are none */
    double now;            /* seconds since 1970 */
    size_t n;
    struct job_use_span *all;
};

/* Adds the spans of an answer of `domain.news`, which may repeat known ones. */
void job_use_add(struct job_use *use, const msgpack_object *news, double now);
/* Replaces *out by an array of all spans, with their `host` and `host_id`. It has no zone if there
 * is no memory. */
void job_use_list(struct job_use *use, msgpack_unpacked *out);
void job_use_dispose(struct job_use *use);

#endif
