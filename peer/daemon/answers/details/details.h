/* What the files of this folder share. */
#ifndef PEER_ANSWERS_DETAILS_H
#define PEER_ANSWERS_DETAILS_H

#include "peer/daemon/answers/details/load_day.h"
#include "peer/daemon/answers/internal.h"

/* load_log.c */
void load_log_turn(struct daemon *d, vi_time now);
const struct load_day *answers_load_day(const struct daemon *d);

/* job_log.c */
struct job_log;
/* Takes a sample. *kept is NULL until there is something to record, and then from malloc(). */
void job_log_turn(struct daemon *d, struct job_log **kept, vi_time now, bool is_first);
/* For both, `log` may be NULL. */
void job_log_store(struct daemon *d, struct job_log *log);
void job_log_write(struct daemon *d, const struct job_log *log, struct vi_writer *w, vi_time since);

#endif
