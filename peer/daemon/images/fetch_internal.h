/* What fetch.c and fetch_assign.c share. */
#ifndef PEER_IMAGEFETCH_INTERNAL_H
#define PEER_IMAGEFETCH_INTERNAL_H

#include "peer/base/queue.h"
#include "peer/daemon/images/fetch.h"

#define EFFECTS 64 /* that wait for the owner */

struct source {
    bool used, gone, distrusted;
    struct vi_id id;
    struct image_found found;
    unsigned rank, failures; /* failures: requests that failed since its last good chunk */
    vi_time rtt, not_before; /* not_before: when it may be asked again */
    vi_time since;           /* its rate is measured from here on, */
    uint64_t bytes, lately;  /* with `lately` bytes since then */
    uint32_t bad;
    double rate; /* bytes/s */
};

struct request {
    bool used;
    uint32_t id;
    unsigned source;
    struct image_ask ask;
    uint32_t left;        /* chunks that haven't come */
    vi_time asked, moved; /* moved: when the last chunk came */
};

struct image_fetch {
    uint8_t hash[IMAGE_HASH];
    struct vi_rng *rng;
    enum image_state state;
    char why[IMAGE_WHY];
    vi_time began, stepped; /* stepped: the last event */
    vi_time progress;       /* the last good chunk, or the beginning */
    bool looking;
    unsigned looks; /* searches without a source, one after another */
    vi_time next_look;
    struct source sources[IMAGE_SOURCES];
    struct request requests[IMAGE_REQUESTS];
    uint32_t next_request;
    uint8_t manifest_hash[IMAGE_HASH], wrong[IMAGE_MANIFESTS][IMAGE_HASH];
    unsigned n_wrong;
    uint8_t *manifest;
    uint64_t size;
    uint32_t chunks, have, kept;
    uint32_t next; /* all chunks before this one are here or asked for */
    uint8_t *got;  /* for each chunk: is it here? */
    uint8_t *by;   /* for each chunk: a bit for each request that is to bring it */
    uint64_t bytes;
    VI_QUEUE(struct image_effect, EFFECTS) effects;
};

/* fetch.c */
struct image_effect *fetch_push(struct image_fetch *f, enum image_effect_kind kind);

/* fetch_assign.c */
/* Asks all sources that can be asked for chunks that are missing. */
void fetch_assign(struct image_fetch *f, vi_time now);
void fetch_ask_manifest(struct image_fetch *f, vi_time now);
struct request *fetch_request(struct image_fetch *f, uint32_t id);
bool fetch_any_request(const struct image_fetch *f);
/* Forgets a request, so that its chunks can be asked for again. told: the owner knows that it is
 * over; otherwise it is told to cancel it. */
void fetch_drop(struct image_fetch *f, struct request *r, bool told);
/* Drops all requests to a source, or all requests if `of` is NULL. */
void fetch_drop_all(struct image_fetch *f, const struct source *of);
/* Have all its missing chunks come from other sources? */
bool fetch_useless(const struct image_fetch *f, const struct request *r);
/* Can the source be asked, now or later? */
bool fetch_usable(const struct image_fetch *f, const struct source *s);
/* How many requests the source is answering. */
unsigned fetch_asked(const struct image_fetch *f, const struct source *s);

#endif
