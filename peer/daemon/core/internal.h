/* The state behind daemon.h. */
#ifndef PEER_DAEMON_INTERNAL_H
#define PEER_DAEMON_INTERNAL_H

#include "peer/daemon/core/daemon.h"
#include "peer/daemon/core/history.h"
#include "peer/daemon/core/journal.h"

#define RECORDS_WAITING 512 /* records that may be on their way to the disk at once */

struct record_written {
    vi_time since;
    struct vi_id id;
    record_done *done;
};

#define HISTORY_LATE_MOST 256

/* A record of the history that waits for a disk that stalls. */
struct late_record {
    vi_time wall;
    size_t len;
    uint8_t bytes[];
};

#define NUMBERS_LATE_MOST 16

/* A number that couldn't be written yet. */
struct late_number {
    const char *name; /* NULL: this place is free */
    int64_t value;
};

struct services {
    int exit_status;
    struct journal *journal;
    uint64_t last_record, last_written, last_given_up; /* they are numbered from 1 */
    struct record_written written[RECORDS_WAITING];
    struct events *events;
    struct rpc *rpc;
    char warnings[WARNINGS][WARNING_TEXT]; /* "": there is no such warning */
    vi_time lapses[WARNINGS];              /* 0: it lasts until it is cleared */
    bool stalled;
    struct late_number number[NUMBERS_LATE_MOST];
    vi_time next_numbers;
    unsigned n_late;
    struct late_record *late[HISTORY_LATE_MOST];
    struct history_refusals refusals;
    uint64_t last_refusal; /* a hash of its text */
    vi_time last_refusal_at;
    struct history_memory said; /* what the store needs no second record of */
};

/* records.c */
int daemon_journal_open(struct daemon *d, char *why, size_t cap);
/* Lets the writes fail that wait for a disk which stalls. */
void daemon_journal_turn(struct daemon *d, vi_time now);

#endif
