/* What load_log.c and details.c share. */
#ifndef PEER_ANSWERS_DETAILS_H
#define PEER_ANSWERS_DETAILS_H

#include "peer/daemon/answers/details/load_day.h"
#include "peer/daemon/answers/internal.h"

const struct load_day *answers_load_day(const struct daemon *d);

#endif
