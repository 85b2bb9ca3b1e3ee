/* See library.h. The mutex guards the catalog, the queue and the counts. It is never held while a
 * shelf is read or a block is hashed. */
#include "overlay/pack/library.h"

#include <endian.h>
#include <stdlib.h>
#include <string.h>
#include <sys/queue.h>
#include <time.h>
#include <unistd.h>
#ifdef __x86_64__
#include <cpuid.h>
#endif

#include "overlay/pack/block.h"
#include "overlay/pack/catalog.h"
#include "overlay/pack/spares.h"
#include "peer/base/thread.h"

#define ON_ITS_WAY                                                                                 \
    (3 * VI_SEC)               /* so long, a question waits for blocks that another stream brings */
#define SCANS_FOR (2 * VI_SEC) /* after the last question */
/* Until so much is scanned, one question is answered after each step. That is enough for a new
 * connection to gain its speed. */
#define HEAD_START      ((uint64_t)128 << 20)
#define HEAD_START_STEP ((uint64_t)24 << 20)
#define HEAD_START_TIME (1 * VI_SEC)
#define LOOK_AGAIN      (100 * VI_MSEC)
/* Reading a block must take less time than sending it. Time that was saved may be lost again. */
#define CREDIT_MAX      (3 * VI_SEC)
#define CREDIT_TO_RETRY (1 * VI_MSEC) /* with each question, so that a disk gets another try */

struct lookup {
    TAILQ_ENTRY(lookup) link;
    struct library *library;
    const void *stream;
    int wake;
    enum { QUEUED, READING, ANSWERED, ABANDONED } state;
    unsigned n, shelf;
    vi_time worth;
    uint8_t names[PACK_BLOCKS][PACK_NAME], has[PACK_BLOCKS / 8];
    uint64_t first_place;
    uint16_t places[PACK_BLOCKS];
    uint8_t *blocks; /* NULL: none was found */
};

struct library {
    pthread_mutex_t mutex;
    pthread_cond_t changed;
    unsigned holders;
    bool has_thread;
    struct pack_naming naming;
    struct catalog *catalog;
    TAILQ_HEAD(, lookup) queue;
    vi_time asked_at;
    unsigned n_shelves;
    struct shelf shelves[LIBRARY_SHELVES];
    /* the thread's own */
    vi_time credit;
    unsigned scanning;             /* shelves before this one are done */
    uint64_t scanned, scanned_all; /* bytes of that shelf, and of all */
    uint8_t *buffer;
};

/* ---- finding blocks; the thread calls these with the mutex ---- */

struct hint {
    unsigned i, shelf; /* shelf 0: the bytes are in the lookup's blocks already */
    uint64_t place;
};

static int by_place(const void *a, const void *b)
{
    const struct hint *x = a, *y = b;
    if (x->shelf != y->shelf)
        return x->shelf < y->shelf ? -1 : 1;
    return (x->place > y->place) - (x->place < y->place);
}

static uint8_t *block_of(const struct lookup *k, unsigned i)
{
    return k->blocks + (size_t)i * VI_BLOCK;
}

static bool has_room(struct lookup *k)
{
    size_t bytes = (size_t)k->n * VI_BLOCK;

    if (!k->blocks && pack_budget_take(bytes) && !(k->blocks = spares_take(bytes)))
        pack_budget_return(bytes);
    return k->blocks != NULL;
}

static unsigned find_hints(const struct library *l, struct lookup *k, struct hint *hints)
{
    unsigned n = 0;

    for (unsigned i = 0; i < k->n; i++) {
        const uint8_t *recent = catalog_recent(l->catalog, k->names[i]);
        struct hint h = {.i = i};

        if (!recent && !(h.shelf = catalog_find(l->catalog, k->names[i], &h.place)))
            continue;
        if (!has_room(k))
            return 0;
        if (recent)
            memcpy(block_of(k, i), recent, VI_BLOCK);
        hints[n++] = h;
    }
    return n;
}

static bool check(const struct library *l, struct lookup *k, unsigned i)
{
    uint8_t name[PACK_NAME];

    block_name(block_of(k, i), &l->naming, name);
    if (memcmp(name, k->names[i], PACK_NAME) != 0)
        return false;
    k->has[i / 8] |= (uint8_t)(1U << i % 8);
    return true;
}

/* Reads the blocks of those hints that follow each other on one shelf. Returns how many. */
static unsigned read_run(struct library *l, struct lookup *k, const struct hint *h, unsigned most)
{
    const struct shelf *s = &l->shelves[h->shelf - 1];
    vi_time began = vi_clock_boottime();
    unsigned n = 1;

    while (n < most && h[n].shelf == h->shelf && h[n].place <= h[n - 1].place + 1)
        n++;
    bool whole = s->read(s->arg, h->place * VI_BLOCK, l->buffer,
                         (size_t)(h[n - 1].place - h->place + 1) * VI_BLOCK);
    l->credit -= vi_clock_boottime() - began;

    for (unsigned j = 0; whole && j < n; j++) {
        memcpy(block_of(k, h[j].i), l->buffer + (h[j].place - h->place) * VI_BLOCK, VI_BLOCK);
        if (check(l, k, h[j].i))
            l->credit += k->worth;
    }
    return n;
}

static void fetch(struct library *l, struct lookup *k)
{
    struct hint hints[PACK_BLOCKS];
    unsigned n = find_hints(l, k, hints), i = 0;

    pthread_mutex_unlock(&l->mutex);
    qsort(hints, n, sizeof hints[0], by_place);
    for (; i < n && !hints[i].shelf; i++)
        (void)check(l, k, hints[i].i);

    l->credit = l->credit < CREDIT_MAX ? l->credit + CREDIT_TO_RETRY : CREDIT_MAX;
    while (i < n && l->credit > 0)
        i += read_run(l, k, hints + i, n - i);
    pthread_mutex_lock(&l->mutex);
}

static void lookup_free(struct lookup *k)
{
    if (k->blocks)
        pack_budget_return((size_t)k->n * VI_BLOCK);
    spares_give(k->blocks);
    free(k);
}

static void serve(struct library *l, struct lookup *k)
{
    const uint64_t one = 1;
    vi_time until;

    TAILQ_REMOVE(&l->queue, k, link);
    k->state = READING;
    fetch(l, k);
    if (k->state == ABANDONED) {
        lookup_free(k);
        return;
    }

    until = vi_clock_boottime() + ON_ITS_WAY;
    for (unsigned i = 0; i < k->n; i++)
        if (!pack_has(k->has, i))
            catalog_expect(l->catalog, k->names[i], k->stream, until);
    k->state = ANSWERED;
    (void)!write(k->wake, &one, sizeof one);
}

/* Siblings' disks are copied side by side, and have the same blocks at the same time. So a question
 * waits for those that another stream was told to bring. That one waits for nobody: it has its
 * answer. Answers of one stream keep their order. */
static bool must_wait(const struct library *l, const struct lookup *k, vi_time now)
{
    for (const struct lookup *e = TAILQ_FIRST(&l->queue); e != k; e = TAILQ_NEXT(e, link))
        if (e->stream == k->stream)
            return true;
    for (unsigned i = 0; i < k->n; i++)
        if (catalog_expects(l->catalog, k->names[i], k->stream, now))
            return true;
    return false;
}

/* False: no question can be answered now. */
static bool serve_one(struct library *l)
{
    vi_time now = vi_clock_boottime();
    struct lookup *k;

    TAILQ_FOREACH (k, &l->queue, link)
        if (!must_wait(l, k, now)) {
            serve(l, k);
            return true;
        }
    return false;
}

/* Puts the next blocks of a shelf into the catalog. False: there is nothing to do. */
static bool scan_some(struct library *l)
{
    uint8_t names[PACK_BLOCKS][PACK_NAME];
    bool zeros[PACK_BLOCKS];

    if (l->scanning == l->n_shelves || vi_clock_boottime() > l->asked_at + SCANS_FOR)
        return false;
    const struct shelf *s = &l->shelves[l->scanning];
    uint64_t left =
        ((s->scan < LIBRARY_SCAN_MAX ? s->scan : LIBRARY_SCAN_MAX) - l->scanned) / VI_BLOCK;
    size_t n = left < PACK_BLOCKS ? (size_t)left : PACK_BLOCKS;

    pthread_mutex_unlock(&l->mutex);
    if (n && !s->read(s->arg, l->scanned, l->buffer, n * VI_BLOCK))
        n = 0;
    for (size_t i = 0; i < n; i++)
        if (!(zeros[i] = vi_all_zeros(l->buffer + i * VI_BLOCK, VI_BLOCK)))
            block_name(l->buffer + i * VI_BLOCK, &l->naming, names[i]);
    pthread_mutex_lock(&l->mutex);

    for (size_t i = 0; i < n; i++)
        if (!zeros[i])
            catalog_put(l->catalog, names[i], l->scanning + 1, l->scanned / VI_BLOCK + i);
    l->scanned_all += n * VI_BLOCK;
    l->scanned = n ? l->scanned + n * VI_BLOCK : 0;
    l->scanning += !n;
    return true;
}

/* ---- the library's life ---- */

static void library_free(struct library *l)
{
    for (unsigned i = 0; i < l->n_shelves; i++)
        l->shelves[i].close(l->shelves[i].arg);
    catalog_free(l->catalog);
    free(l->buffer);
    pthread_cond_destroy(&l->changed);
    pthread_mutex_destroy(&l->mutex);
    free(l);
}

static void wait_for_change(struct library *l)
{
    struct timespec t;

    if (TAILQ_EMPTY(&l->queue)) {
        pthread_cond_wait(&l->changed, &l->mutex);
        return;
    }
    clock_gettime(CLOCK_MONOTONIC, &t);
    vi_time until = t.tv_sec * VI_SEC + t.tv_nsec / 1000 + LOOK_AGAIN;
    t = (struct timespec){until / VI_SEC, until % VI_SEC * 1000};
    (void)pthread_cond_clockwait(&l->changed, &l->mutex, CLOCK_MONOTONIC, &t);
}

static void scan_ahead(struct library *l)
{
    vi_time until = vi_clock_boottime() + HEAD_START_TIME;
    uint64_t serves_at = HEAD_START_STEP;

    while (l->holders && l->scanned_all < HEAD_START && vi_clock_boottime() < until && scan_some(l))
        if (l->scanned_all >= serves_at && serve_one(l))
            serves_at += HEAD_START_STEP;
}

static void *run(void *arg)
{
    struct library *l = arg;

    vi_thread_background("violin-library");
    pthread_mutex_lock(&l->mutex);
    scan_ahead(l);
    while (l->holders) {
        bool served = serve_one(l);
        if (!scan_some(l) && !served)
            wait_for_change(l);
    }
    pthread_mutex_unlock(&l->mutex);
    library_free(l);
    return NULL;
}

static bool has_thread(struct library *l)
{
    pthread_t thread;

    if (l->has_thread)
        return true;
    if ((!l->catalog && !(l->catalog = catalog_new())) ||
        (!l->buffer && !(l->buffer = malloc(PACK_FRAME))) || vi_thread_start(&thread, run, l))
        return false;
    pthread_detach(thread);
    return l->has_thread = true;
}

/* With instructions of its own, SHA-256 is twice as fast as BLAKE2b; without, half as fast. */
enum pack_hash library_fastest_hash(void)
{
#ifdef __x86_64__
    enum { EXTENDED_FEATURES = 7 };
    unsigned eax, ebx, ecx, edx;

    if (__get_cpuid_count(EXTENDED_FEATURES, 0, &eax, &ebx, &ecx, &edx) && ebx & bit_SHA)
        return PACK_SHA256;
#endif
    return PACK_BLAKE2B;
}

struct library *library_new(const struct pack_naming *naming)
{
    struct library *l = calloc(1, sizeof *l);

    if (!l)
        return NULL;
    pthread_mutex_init(&l->mutex, NULL);
    pthread_cond_init(&l->changed, NULL);
    TAILQ_INIT(&l->queue);
    l->naming = *naming;
    l->holders = 1;
    l->credit = CREDIT_MAX;
    return l;
}

void library_hold(struct library *l)
{
    pthread_mutex_lock(&l->mutex);
    l->holders++;
    pthread_mutex_unlock(&l->mutex);
}

void library_release(struct library *l)
{
    bool ours;

    if (!l)
        return;
    pthread_mutex_lock(&l->mutex);
    ours = --l->holders == 0 && !l->has_thread;
    pthread_cond_signal(&l->changed);
    pthread_mutex_unlock(&l->mutex);
    if (ours)
        library_free(l);
}

const struct pack_naming *library_naming(const struct library *l)
{
    return &l->naming;
}

unsigned library_shelf(struct library *l, const uint8_t key[LIBRARY_KEY])
{
    unsigned shelf;

    pthread_mutex_lock(&l->mutex);
    for (shelf = l->n_shelves; shelf > 0; shelf--)
        if (memcmp(l->shelves[shelf - 1].key, key, LIBRARY_KEY) == 0)
            break;
    pthread_mutex_unlock(&l->mutex);
    return shelf;
}

unsigned library_add(struct library *l, const struct shelf *s)
{
    unsigned shelf = 0;

    pthread_mutex_lock(&l->mutex);
    if (l->n_shelves < LIBRARY_SHELVES) {
        l->shelves[l->n_shelves++] = *s;
        shelf = l->n_shelves;
    }
    pthread_mutex_unlock(&l->mutex);
    if (!shelf)
        s->close(s->arg);
    return shelf;
}

/* ---- what a stream calls ---- */

struct lookup *lookup_begin(struct library *l, const void *stream, const struct pack_body *question,
                            unsigned shelf, int wake)
{
    struct lookup *k = calloc(1, sizeof *k);

    if (!k)
        return NULL;
    *k = (struct lookup){.library = l,
                         .stream = stream,
                         .wake = wake,
                         .n = (unsigned)(question->names_len / PACK_NAME),
                         .shelf = question->places_len ? shelf : 0,
                         .worth = question->worth_us,
                         .first_place = question->first_place};
    memcpy(k->names, question->names, question->names_len);
    if (k->shelf)
        memcpy(k->places, question->places, question->places_len);

    pthread_mutex_lock(&l->mutex);
    if (has_thread(l)) {
        TAILQ_INSERT_TAIL(&l->queue, k, link);
        l->asked_at = vi_clock_boottime();
        pthread_cond_signal(&l->changed);
    } else {
        free(k);
        k = NULL;
    }
    pthread_mutex_unlock(&l->mutex);
    return k;
}

bool lookup_answer(struct lookup *k, uint8_t has[PACK_BLOCKS / 8])
{
    bool answered;

    pthread_mutex_lock(&k->library->mutex);
    answered = k->state == ANSWERED;
    pthread_mutex_unlock(&k->library->mutex);
    if (answered)
        memcpy(has, k->has, sizeof k->has);
    return answered;
}

const uint8_t *lookup_block(const struct lookup *k, unsigned i)
{
    return pack_has(k->has, i) ? block_of(k, i) : NULL;
}

void lookup_arrived(struct lookup *k, unsigned i, const uint8_t *block)
{
    struct library *l = k->library;
    uint16_t further = le16toh(k->places[i]);

    pthread_mutex_lock(&l->mutex);
    catalog_came(l->catalog, k->names[i], block);
    if (k->shelf && further != PACK_NOWHERE)
        catalog_put(l->catalog, k->names[i], k->shelf, k->first_place + further);
    pthread_mutex_unlock(&l->mutex);
}

void lookup_end(struct lookup *k)
{
    struct library *l = k ? k->library : NULL;

    if (!k)
        return;
    pthread_mutex_lock(&l->mutex);
    if (k->state == QUEUED)
        TAILQ_REMOVE(&l->queue, k, link);
    if (k->state == READING)
        k->state = ABANDONED;
    else
        lookup_free(k);
    pthread_cond_signal(&l->changed);
    pthread_mutex_unlock(&l->mutex);
}
