/* The records on a simulated host's disk. */
#ifndef TESTS_SIM_RECORDS_H
#define TESTS_SIM_RECORDS_H

#include "policy/handover/handover.h"

#define RECORD_HANDOVER 0 /* other kinds are the caller's */

struct record {
    int kind;
    struct vi_id key;
    size_t len;
    uint8_t data[HANDOVER_RECORD_MAX];
};

struct records {
    struct record *all;
    unsigned n;
};

/* NULL: there is none. */
struct record *records_find(const struct records *r, int kind, const struct vi_id *key);
/* Adds a record behind the earlier ones with its key, as a journal does. */
void records_append(struct records *r, int kind, const struct vi_id *key, const uint8_t *data,
                    size_t len);
/* Replaces the record with that key, or adds it. */
void records_put(struct records *r, int kind, const struct vi_id *key, const uint8_t *data,
                 size_t len);
/* Removes all records with that key. The others keep their order. */
void records_forget(struct records *r, int kind, const struct vi_id *key);
/* Hands the handovers' records to a new core. False: it has refused one. */
bool records_replay(const struct records *r, struct handovers *core, vi_time now);

#endif
