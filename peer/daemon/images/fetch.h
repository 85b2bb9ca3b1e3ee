/* Decides how one image is downloaded: which host to ask for which chunks, and which to believe.
 * Pure: it takes events and the time, and returns effects. The owner moves the bytes, and tests
 * each chunk against the manifest.
 *
 *   LOOKING ── a source ──> MANIFEST ── it came ──> ROOM ──> OPENING ──> FETCHING
 *      ^  ^                                                                  │  │
 *      │  └──────────────────── no source is left ───────────────────────────┘  │ all chunks
 *      └── the manifest was wrong: its sources are distrusted ─── CHECKING <────┘
 *                                                                   │ the id is right
 *   FAILED: cancelled, nothing came, or a disk error                └──> DONE
 *
 * Sources: hosts of the own domain come before others, and near ones before distant ones. Up to
 * IMAGE_ACTIVE are asked at the same time. Each has up to two requests, so that its link is never
 * idle, and each request is for as many chunks as the source sends in a second. When all chunks are
 * asked for, an idle source takes over the last chunks of a slow one. A request from which nothing
 * comes for IMAGE_SILENCE is cancelled.
 *
 * Trust: each source states the hash of the manifest. The manifest that most sources state is tried
 * first, and only these are asked for its chunks. A source that sends a wrong chunk is distrusted,
 * and its requests are cancelled. If all chunks are right but the whole file isn't what its id
 * says, the manifest was wrong: all its sources are distrusted, and the next manifest is tried.
 * Chunks that are right under that one, too, are kept. Since at most IMAGE_MANIFESTS are tried,
 * liars can make a download cost at most that many times the image.
 *
 * After a restart, IMAGE_EV_KEPT tells which chunks are already on the disk. They aren't asked for
 * again. */
#ifndef PEER_IMAGEFETCH_H
#define PEER_IMAGEFETCH_H

#include "peer/base/clock.h"
#include "peer/base/rng.h"
#include "peer/daemon/images/image.h"

#define IMAGE_SOURCES   16 /* sources of one image; another is ignored until one of them is gone */
#define IMAGE_ACTIVE    4  /* sources that are asked at the same time */
#define IMAGE_REQUESTS  8  /* two for each of these */
#define IMAGE_BATCH_MIN 2  /* chunks in a request */
#define IMAGE_BATCH_MAX 32
#define IMAGE_MANIFESTS 4 /* different manifests that are tried */
#define IMAGE_SILENCE   (15 * VI_SEC)
#define IMAGE_LOOKS     3             /* searches without a source, before the download fails */
#define IMAGE_GIVE_UP   (10 * VI_MIN) /* without a single good chunk, before the download fails */
#define IMAGE_FOREIGN   2             /* a source of this rank or more is in another domain */
#define IMAGE_WHY       160

enum image_state {
    IMAGE_LOOKING = 1,
    IMAGE_MANIFEST,
    IMAGE_ROOM,
    IMAGE_OPENING,
    IMAGE_FETCHING,
    IMAGE_CHECKING,
    IMAGE_DONE,
    IMAGE_FAILED
};
const char *image_state_text(enum image_state s);

enum image_event_kind {
    IMAGE_EV_TICK,
    /* `peer` has the image: found, rank (0: near; 1: in the own domain; IMAGE_FOREIGN), rtt. */
    IMAGE_EV_SOURCE,
    /* The search that IMAGE_FX_LOOK began is over. */
    IMAGE_EV_LOOKED,
    /* The manifest has come for `request`: data, len. The core copies it. */
    IMAGE_EV_MANIFEST,
    /* err 0: there is room for the image; otherwise there isn't, and why says so. */
    IMAGE_EV_ROOM,
    /* kept has a byte for each chunk: not 0 if it is on the disk and right. Or err, why. */
    IMAGE_EV_KEPT,
    /* `chunk` of `request`; err is 0 if it is right and on the disk, VI_EAUTH if it is wrong,
     * VI_ENOTFOUND if the source can't send it. Any other err is a disk error, with why. */
    IMAGE_EV_CHUNK,
    /* The stream of `request` is over. err is VI_EFULL if the source is busy. */
    IMAGE_EV_ENDED,
    /* The whole file was tested. err is 0 if it is right and in its place, and VI_EAUTH if its hash
     * is wrong. Any other err is a disk error, with why. */
    IMAGE_EV_WHOLE,
    /* Ends the download: why. */
    IMAGE_EV_CANCEL
};

/* Which fields count depends on the kind. All pointers stay the caller's. */

struct image_event {
    enum image_event_kind kind;
    struct vi_id peer;
    const struct image_found *found;
    unsigned rank;
    vi_time rtt;
    uint32_t request, chunk;
    const uint8_t *data, *kept;
    size_t len;
    int err;
    const char *why;
};

enum image_effect_kind {
    /* Search for hosts that have the image. Answer with SOURCE for each, then with LOOKED. */
    IMAGE_FX_LOOK,
    /* Send `ask` to `peer`, with a stream id that the owner chooses. Answer with CHUNK for each
     * chunk or with MANIFEST, then with ENDED. */
    IMAGE_FX_ASK,
    /* Nothing of `request` is wanted any more. Send no ENDED. */
    IMAGE_FX_CANCEL,
    /* Make room for `size` bytes. Answer with ROOM. */
    IMAGE_FX_ROOM,
    /* Look which chunks of image_fetch_manifest() are on the disk. Answer with KEPT. */
    IMAGE_FX_OPEN,
    /* Test the hash of the whole file, and put it in its place. Answer with WHOLE. */
    IMAGE_FX_CHECK,
    /* `peer` has sent or stated something wrong: why. */
    IMAGE_FX_DISTRUST,
    /* The download is over. err is 0 if the image is here; otherwise why says what went wrong. */
    IMAGE_FX_OVER
};

struct image_effect {
    enum image_effect_kind kind;
    struct vi_id peer;
    uint32_t request;
    struct image_ask ask;
    uint64_t size;
    int err;
    char why[IMAGE_WHY];
};

struct image_fetch;
/* Begins a download; its first effects are ready. rng stays the caller's, and must outlive it.
 * Returns NULL if there is no memory. */
struct image_fetch *image_fetch_new(const uint8_t hash[IMAGE_HASH], struct vi_rng *rng,
                                    vi_time now);
void image_fetch_free(struct image_fetch *f);
/* Events that come too late, as for an old request or a chunk that is here, change nothing. */
void image_fetch_step(struct image_fetch *f, vi_time now, const struct image_event *ev);
/* Returns the next effect, or NULL. It is valid until the next call of any function here. */
const struct image_effect *image_fetch_effect(struct image_fetch *f);
vi_time image_fetch_deadline(const struct image_fetch *f);

/* ---- queries ---- */
/* NULL until the manifest has come. The pointer is valid until the next event. */
const uint8_t *image_fetch_manifest(const struct image_fetch *f);
/* Is this chunk still missing, and the request still wanted? Otherwise it need not be written. */
bool image_fetch_wants(const struct image_fetch *f, uint32_t request, uint32_t chunk);

struct image_fetch_view {
    enum image_state state;
    uint64_t size;         /* 0: not known yet */
    uint32_t chunks, have; /* all chunks, and those that are here */
    uint32_t kept;         /* chunks that were on the disk when the download began */
    uint64_t bytes;        /* good bytes that came over the network */
    unsigned manifests;    /* manifests that turned out to be wrong */
    vi_time began;
    char why[IMAGE_WHY];
};
void image_fetch_look(const struct image_fetch *f, struct image_fetch_view *out);

struct image_source_view {
    struct vi_id peer;
    unsigned asked; /* requests that it is answering */
    bool distrusted, gone;
    uint64_t bytes; /* good bytes that it sent */
    uint32_t bad;   /* wrong chunks that it sent */
    double rate;    /* bytes/s lately; 0: not known */
};
/* Source i, 0 to IMAGE_SOURCES - 1. Returns false if there is none at this place. */
bool image_fetch_source(const struct image_fetch *f, unsigned i, struct image_source_view *out);

#endif
