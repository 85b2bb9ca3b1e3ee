/* See tracker.h. */
#include "xen/libxl/hook/tracker.h"

#include <pthread.h>
#include <sched.h>
#include <sodium.h>
#include <stdatomic.h>
#include <stdlib.h>
#include <string.h>

#define NO_FRAME   UINT64_MAX
#define LINE_WORDS 8 /* of a cache line */
#define ZEROS_HASH 1 /* another page gets it as rarely as any other hash */
#define LIST_PAGES (TRACKER_CHUNK / TRACKER_WORDS)
#define PFN_MASK   ((UINT64_C(1) << TRACKER_ENTRY_SHIFT) - 1)

__extension__ typedef unsigned __int128 hash128; /* 0: not known */

/* The frames of one chunk, without its holes. */
struct mapping {
    uint8_t *pages; /* NULL: none */
    unsigned n;
    hash128 list[LIST_PAGES]; /* of the frames' numbers */
};

struct tracker {
    struct tracker_guest guest;
    struct {
        uint64_t nh[TRACKER_WORDS + 2];
        uint8_t sip[crypto_shorthash_siphashx24_KEYBYTES];
    } key;
    hash128 *sent;
    uint8_t *marks;
    struct mapping *mappings;
    uint64_t chunks;
    bool final;
    uint64_t copy[TRACKER_BATCH][TRACKER_WORDS];
};

/* What the threads of a scan share. Each chunk belongs to the one that has drawn it. */
struct scan {
    struct tracker *t;
    enum tracker_pass pass;
    pthread_t caller;
    _Atomic uint64_t next, marked, tables;
    atomic_bool failed;
};

/* A private view of one chunk. */
struct chunk {
    uint64_t first;
    unsigned n, present;
    uint64_t types[TRACKER_CHUNK];
    uint64_t frames[TRACKER_CHUNK]; /* of the present pages, and so are the errors */
    int errors[TRACKER_CHUNK];
};

/* This and hash_of() prefetch the next page, where the CPU's own prefetching doesn't reach. */
static bool is_zero(const uint64_t *w)
{
    for (const uint64_t *end = w + TRACKER_WORDS; w < end; w += LINE_WORDS) {
        __builtin_prefetch(w + TRACKER_WORDS);
        if (w[0] | w[1] | w[2] | w[3] | w[4] | w[5] | w[6] | w[7])
            return false;
    }
    return true;
}

/* NH on 64-bit words, twice, with the key shifted by two words (Toeplitz). SipHash halves the sums.
 * Each step lets two different pages collide with a chance of 2^-128. */
static hash128 hash_of(const struct tracker *t, const void *page)
{
    const uint64_t *w = page, *k = t->key.nh;
    hash128 a = 0, b = 0, hash;

    if (is_zero(w))
        return ZEROS_HASH;

    for (const uint64_t *end = w + TRACKER_WORDS; w < end; w += LINE_WORDS, k += LINE_WORDS) {
        __builtin_prefetch(w + TRACKER_WORDS);
#pragma GCC unroll 4
        for (size_t i = 0; i < LINE_WORDS; i += 2) {
            a += (hash128)(w[i] + k[i]) * (w[i + 1] + k[i + 1]);
            b += (hash128)(w[i] + k[i + 2]) * (w[i + 1] + k[i + 3]);
        }
    }

    hash128 sums[] = {a, b};
    crypto_shorthash_siphashx24((uint8_t *)&hash, (const uint8_t *)sums, sizeof sums, t->key.sip);
    return hash;
}

unsigned tracker_threads(void)
{
    cpu_set_t set;
    unsigned cpus = sched_getaffinity(0, sizeof set, &set) ? 1 : (unsigned)CPU_COUNT(&set);

    return cpus < TRACKER_THREADS ? cpus : TRACKER_THREADS;
}

struct tracker *tracker_open(const struct tracker_guest *guest)
{
    struct tracker *t;

    if (!guest->pages || guest->pages > TRACKER_PAGES_MAX || guest->threads > TRACKER_THREADS ||
        sodium_init() < 0 || !(t = calloc(1, sizeof *t)))
        return NULL;

    t->guest = *guest;
    t->chunks = (guest->pages + TRACKER_CHUNK - 1) / TRACKER_CHUNK;
    t->sent = calloc(guest->pages, sizeof *t->sent);
    t->marks = calloc(t->chunks, TRACKER_CHUNK / 8);
    t->mappings = calloc(t->chunks, sizeof *t->mappings);
    randombytes_buf(&t->key, sizeof t->key);
    if (t->sent && t->marks && t->mappings)
        return t;
    tracker_close(t);
    return NULL;
}

static void unmap(const struct tracker *t, struct mapping *m)
{
    if (m->pages)
        t->guest.unmap(t->guest.arg, m->pages, m->n);
    m->pages = NULL;
}

void tracker_close(struct tracker *t)
{
    for (uint64_t i = 0; t->mappings && i < t->chunks; i++)
        unmap(t, &t->mappings[i]);
    free(t->mappings);
    free(t->marks);
    free(t->sent);
    free(t);
}

/* ---- what is sent ---- */

bool tracker_sent(struct tracker *t, const struct iovec *parts, size_t n, struct iovec *copy)
{
    size_t copied = 0;
    uint32_t count;

    if (n < PART_PAGES || parts[PART_HEAD].iov_len != 8)
        return false;
    memcpy(&count, parts[PART_HEAD].iov_base, sizeof count);
    if (count > TRACKER_BATCH || parts[PART_ENTRIES].iov_len != count * sizeof(uint64_t))
        return false;

    const uint64_t *entries = parts[PART_ENTRIES].iov_base;
    for (uint32_t i = 0; i < count; i++) {
        uint64_t type = entries[i] >> TRACKER_ENTRY_SHIFT, pfn = entries[i] & PFN_MASK;
        const struct iovec *page = parts + PART_PAGES + copied;

        if (pfn >= t->guest.pages)
            return false;
        t->marks[pfn / 8] &= (uint8_t) ~(1U << pfn % 8);
        t->sent[pfn] = 0;
        if (type >= TRACKER_BROKEN)
            continue;
        if (page == parts + n || page->iov_len != TRACKER_PAGE)
            return false;

        /* The page itself may change between hashing and sending, and change back later. */
        memcpy(t->copy[copied], page->iov_base, TRACKER_PAGE);
        if (type == TRACKER_DATA)
            t->sent[pfn] = hash_of(t, t->copy[copied]);
        copied++;
    }

    *copy = (struct iovec){t->copy, copied * TRACKER_PAGE};
    return PART_PAGES + copied == n;
}

const uint8_t *tracker_marks(const struct tracker *t)
{
    return t->marks;
}

bool tracker_complete(const struct tracker *t)
{
    return t->final && !t->marks[0] &&
           memcmp(t->marks, t->marks + 1, t->chunks * (TRACKER_CHUNK / 8) - 1) == 0;
}

/* ---- scanning ---- */

/* Reads each entry of the p2m list only once. libxencall has buffers of one page at hand. */
static bool read_frames(const struct tracker_guest *g, struct chunk *c)
{
    for (unsigned i = 0; i < c->n; i++)
        c->types[i] = c->frames[i] = g->p2m[c->first + i];
    for (unsigned i = 0; i < c->n; i += TRACKER_WORDS)
        if (!g->types(g->arg, c->types + i, c->n - i < TRACKER_WORDS ? c->n - i : TRACKER_WORDS))
            return false;

    for (unsigned i = 0; i < c->n; i++) {
        c->types[i] >>= TRACKER_TYPE_SHIFT;
        if (c->types[i] < TRACKER_BROKEN)
            c->frames[c->present++] = c->frames[i];
    }
    for (unsigned i = c->present; i < TRACKER_CHUNK; i++)
        c->frames[i] = NO_FRAME;
    return true;
}

/* Keeps a mapping that has the same frames. */
static bool map_frames(const struct tracker *t, struct chunk *c, struct mapping *m)
{
    hash128 list[LIST_PAGES];

    for (size_t i = 0; i < LIST_PAGES; i++)
        list[i] = hash_of(t, c->frames + i * TRACKER_WORDS);
    if (m->pages && m->n == c->present && memcmp(m->list, list, sizeof list) == 0)
        return true;

    unmap(t, m);
    memcpy(m->list, list, sizeof list);
    m->n = c->present;
    if (m->n)
        m->pages = t->guest.map(t->guest.arg, c->frames, c->errors, m->n);
    return m->pages || !m->n;
}

static void compare(struct scan *s, const struct chunk *c, const uint8_t *pages)
{
    struct tracker *t = s->t;
    uint64_t marked = 0, tables = 0;

    memset(t->marks + c->first / 8, 0, TRACKER_CHUNK / 8);
    for (size_t i = 0, at = 0; i < c->n; i++) {
        uint64_t pfn = c->first + i;
        bool present = c->types[i] < TRACKER_BROKEN, data = c->types[i] == TRACKER_DATA;
        bool mark = s->pass == TRACKER_FINAL;

        if (data && !c->errors[at] && pfn > 0)
            mark = !t->sent[pfn] || t->sent[pfn] != hash_of(t, pages + at * TRACKER_PAGE);
        t->marks[pfn / 8] |= (uint8_t)(mark << pfn % 8);
        marked += mark;
        tables += present && !data;
        at += present;
    }
    s->marked += marked;
    s->tables += tables;
}

static bool scan_chunk(struct scan *s, uint64_t number)
{
    const struct tracker_guest *g = &s->t->guest;
    struct mapping *m = &s->t->mappings[number];
    struct chunk c = {.first = number * TRACKER_CHUNK};
    bool keeps = g->stays_mapped;

    c.n = g->pages - c.first < TRACKER_CHUNK ? (unsigned)(g->pages - c.first) : TRACKER_CHUNK;
    if (!read_frames(g, &c) || !map_frames(s->t, &c, m))
        return false;
    if (s->pass != TRACKER_MAP)
        compare(s, &c, m->pages);

    for (unsigned i = 0; i < c.present; i++)
        keeps &= !c.errors[i];
    if (!keeps)
        unmap(s->t, m);
    return true;
}

static void *scan_chunks(void *arg)
{
    struct scan *s = arg;
    const struct tracker_guest *g = &s->t->guest;
    bool asks = pthread_equal(pthread_self(), s->caller);

    for (uint64_t number; !s->failed && (number = s->next++) < s->t->chunks;)
        if (!scan_chunk(s, number) || (asks && !g->goes_on(g->arg)))
            s->failed = true;
    return NULL;
}

bool tracker_scan(struct tracker *t, enum tracker_pass pass, struct tracker_count *count)
{
    struct scan s = {.t = t, .pass = pass, .caller = pthread_self()};
    pthread_t others[TRACKER_THREADS];
    unsigned n = 0;

    while (n + 1 < t->guest.threads && n + 1 < t->chunks &&
           pthread_create(&others[n], NULL, scan_chunks, &s) == 0)
        n++;
    scan_chunks(&s);
    while (n)
        pthread_join(others[--n], NULL);

    *count = (struct tracker_count){s.marked, s.tables};
    t->final = pass == TRACKER_FINAL && !s.failed;
    return !s.failed;
}
