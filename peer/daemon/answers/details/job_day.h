/* What jobs have done on this host in the past day, as spans of time in one state. Pure. */
#ifndef PEER_ANSWERS_DETAILS_JOB_DAY_H
#define PEER_ANSWERS_DETAILS_JOB_DAY_H

#include "peer/base/codec.h"
#include "peer/base/id.h"

#define JOB_DAY_S      86400
#define JOB_GAP_S      30 /* between two samples; nothing is known of a longer time */
#define JOB_NAME       64 /* with NUL */
#define JOB_PAGE_SPANS 128
#define JOB_PAGES      16
#define JOB_SPANS      (JOB_PAGES * JOB_PAGE_SPANS)
#define JOB_PAGE_BYTES (16 + 250 * JOB_PAGE_SPANS)

/* The numbers are stored. */
enum job_span_state { SPAN_RUNNING, SPAN_PARKED, SPAN_SAVED, SPAN_WAITING, SPAN_STATES };

struct job_span {
    struct vi_id job;
    enum job_span_state state;
    uint32_t vcpus, shares;
    uint32_t from, to; /* seconds since 1970; 0: this entry is free */
    bool is_open;      /* the latest sample has it; not stored */
    char name[JOB_NAME], group[JOB_NAME];
    char domain[JOB_NAME]; /* another one, in which the job is; "": it is here */
};

/* Spans stay in their entries, so that a change affects only one page of the store. */
struct job_day {
    uint32_t sampled_at;
    unsigned grown_pages, changed_pages; /* masks: a span has become longer; has begun or ended */
    struct job_span span[JOB_SPANS];
};

/* Adds what jobs do at `now`. The n entries of `sample` need no times, and are overwritten. Those
 * of one job, state and domain are one span, with the sum of their vCPUs. A full day drops the span
 * that has ended first, or else the new one. */
void job_day_add(struct job_day *day, uint32_t now, struct job_span *sample, unsigned n);
/* Returns the time from which on no span has been dropped for lack of space; 0: none was. */
uint32_t job_day_complete_since(const struct job_day *day);

/* For the store. Returns the length. */
size_t job_day_encode(const struct job_day *day, unsigned page, uint8_t out[JOB_PAGE_BYTES]);
/* Returns 0, or an error and an empty page. Its spans are all closed. */
int job_day_decode(struct job_day *day, unsigned page, const uint8_t *data, size_t len);

#endif
