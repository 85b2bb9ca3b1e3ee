/* The blocks that a host has for one environment, so that arriving streams needn't bring them. They
 * are on *shelves*: images, disks, and the disks that are arriving.
 *
 * A thread of the library's own reads the shelves. It begins with the first question, so a fast
 * line, over which none come, costs nothing. Nobody ever waits for that thread, since a disk may
 * hang. Any thread may call these functions. */
#ifndef OVERLAY_PACK_LIBRARY_H
#define OVERLAY_PACK_LIBRARY_H

#include "overlay/pack/message.h"
#include "peer/base/clock.h"

#define LIBRARY_SHELVES  256
#define LIBRARY_KEY      32
#define LIBRARY_SCAN_MAX ((uint64_t)16 << 30) /* bytes that are read of one shelf in advance */

struct shelf {
    uint8_t key[LIBRARY_KEY]; /* tells it from others */
    uint64_t scan;            /* so many of its bytes are there already; 0: they will arrive */
    /* The library's thread calls these. read() gets whole blocks, at most PACK_FRAME bytes. */
    bool (*read)(void *arg, uint64_t offset, uint8_t *into, size_t len);
    void (*close)(void *arg);
    void *arg;
};

struct library;

/* The hash that is faster on this CPU. */
enum pack_hash library_fastest_hash(void);
/* The caller holds it. NULL: no memory. */
struct library *library_new(const struct pack_naming *naming);
void library_hold(struct library *l);
/* It is freed some time after nobody holds it any more. l may be NULL. */
void library_release(struct library *l);
const struct pack_naming *library_naming(const struct library *l);

/* Returns the number of the shelf with this key, or 0. */
unsigned library_shelf(struct library *l, const uint8_t key[LIBRARY_KEY]);
/* Returns its number. 0: there are too many, and it is closed. */
unsigned library_add(struct library *l, const struct shelf *s);

/* ---- one question of a stream ---- */

struct lookup;

/* shelf: where the stream writes; 0: nowhere. The eventfd `wake` is written when there is an
 * answer, but not after lookup_end(). NULL: no memory, so no block is known. */
struct lookup *lookup_begin(struct library *l, const void *stream, const struct pack_body *question,
                            unsigned shelf, int wake);
/* False: there is none yet. */
bool lookup_answer(struct lookup *k, uint8_t has[PACK_BLOCKS / 8]);
/* After the answer: a block that has this name, or NULL. */
const uint8_t *lookup_block(const struct lookup *k, unsigned i);
/* The sender has brought one that was lacking. */
void lookup_arrived(struct lookup *k, unsigned i, const uint8_t *block);
/* k may be NULL. */
void lookup_end(struct lookup *k);

#endif
