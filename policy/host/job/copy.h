/* What the copy of a busy guest's memory takes. What it changes meanwhile is sent again, round
 * after round, and the last round is its pause. */
#ifndef POLICY_HOST_JOB_COPY_H
#define POLICY_HOST_JOB_COPY_H

struct copy_cost {
    double times;  /* its memory is sent */
    double paused; /* the part of its memory that is sent during the pause */
};

/* For a guest that computes with `busy_pct`, over a stream of that speed. */
struct copy_cost copy_cost(double busy_pct, double kb_s);
/* The same for a stream that is one of several on a link of `link_kb_s`. The rate of changes is
 * only assumed, so a copy counts as never converging if the whole link would barely carry them. */
struct copy_cost copy_cost_on_link(double busy_pct, double kb_s, double link_kb_s);
/* The same if it is slowed until its copy converges. The caller prices that. */
struct copy_cost copy_cost_slowed(double busy_pct, double kb_s);

#endif
