/* See workload.h. This runs in the guest. */
#include "peer/client/commands/selftest/workload.h"

#include <poll.h>
#include <sys/socket.h>
#include <time.h>
#include <unistd.h>

#define PAGES_A_TURN  8
#define TURNS_A_BLOCK 4
#define BATCH         256 /* blocks that are read or written at once */
#define REST_LEAST_MS 10
#define REST_MOST_MS  1000
#define REST_FACTOR   20 /* a slow host isn't kept busy */

static _Alignas(PATTERN_UNIT) struct pattern_unit buffer[BATCH];

/* ---- memory ---- */

static void check_page(struct workload *w, uint64_t number)
{
    const struct pattern *p = &w->plan.memory;
    struct pattern_unit *page = &w->memory[pattern_place(p, number)];

    if (pattern_holds(p, number, page))
        return;
    w->report.wrong_pages++;
    pattern_fill(p, number, page);
}

static void write_page(struct workload *w)
{
    uint64_t number = w->report.page_writes++;

    pattern_fill(&w->plan.memory, number, &w->memory[pattern_place(&w->plan.memory, number)]);
}

/* ---- the disk ---- */

static bool read_blocks(struct workload *w, struct pattern_unit *to, uint64_t place, size_t n)
{
    size_t bytes = n * PATTERN_UNIT;
    bool whole = pread(w->disk, to, bytes, (off_t)(place * PATTERN_UNIT)) == (ssize_t)bytes;

    w->report.disk_errors += !whole;
    return whole;
}

static void write_blocks(struct workload *w, const struct pattern_unit *from, uint64_t place,
                         size_t n)
{
    size_t bytes = n * PATTERN_UNIT;

    if (pwrite(w->disk, from, bytes, (off_t)(place * PATTERN_UNIT)) != (ssize_t)bytes)
        w->report.disk_errors++;
}

static void check_block(struct workload *w, uint64_t number, struct pattern_unit *block)
{
    if (pattern_holds(&w->plan.disk, number, block))
        return;
    w->report.wrong_blocks++;
    pattern_fill(&w->plan.disk, number, block);
    write_blocks(w, block, pattern_place(&w->plan.disk, number), 1);
}

static void fill_block(struct workload *w, uint64_t number, struct pattern_unit *block)
{
    pattern_fill(&w->plan.disk, number, block);
}

/* The buffer stands for the blocks from `first` on. Calls `visit` with the latest write of each. */
static void visit_batch(struct workload *w, uint64_t first,
                        void (*visit)(struct workload *, uint64_t, struct pattern_unit *))
{
    const struct pattern *p = &w->plan.disk;

    for (uint64_t n = w->report.block_writes - p->units; n < w->report.block_writes; n++) {
        uint64_t place = pattern_place(p, n);

        if (place >= first && place < first + BATCH)
            visit(w, n, &buffer[place - first]);
    }
}

static void rewrite_block(struct workload *w)
{
    const struct pattern *p = &w->plan.disk;
    uint64_t number = w->report.block_writes++, place = pattern_place(p, number);

    if (read_blocks(w, buffer, place, 1))
        check_block(w, number - p->units, buffer);
    pattern_fill(p, number, buffer);
    write_blocks(w, buffer, place, 1);
}

/* ---- the work ---- */

void workload_begin(struct workload *w)
{
    while (w->report.page_writes < w->plan.memory.units)
        write_page(w);

    w->report.block_writes = w->plan.disk.units;
    for (uint64_t first = 0; first < w->plan.disk.units; first += BATCH) {
        visit_batch(w, first, fill_block);
        write_blocks(w, buffer, first, BATCH);
    }
}

void workload_turn(struct workload *w)
{
    for (unsigned i = 0; i < PAGES_A_TURN; i++) {
        check_page(w, w->report.page_writes - w->plan.memory.units);
        write_page(w);
    }
    if (++w->turns % TURNS_A_BLOCK == 0)
        rewrite_block(w);
}

void workload_check(struct workload *w)
{
    for (uint64_t n = w->report.page_writes - w->plan.memory.units; n < w->report.page_writes; n++)
        check_page(w, n);

    for (uint64_t first = 0; first < w->plan.disk.units; first += BATCH)
        if (read_blocks(w, buffer, first, BATCH))
            visit_batch(w, first, check_block);
    w->report.checks++;
}

static int64_t now_ms(void)
{
    struct timespec t;

    clock_gettime(CLOCK_MONOTONIC, &t);
    return t.tv_sec * 1000 + t.tv_nsec / 1000000;
}

/* It goes by the quicker of two turns, because the other may contain a migration's downtime. */
static int rest_ms(int64_t took, int64_t took_before)
{
    int64_t ms = REST_FACTOR * (took < took_before ? took : took_before);

    return ms < REST_LEAST_MS ? REST_LEAST_MS : ms > REST_MOST_MS ? REST_MOST_MS : (int)ms;
}

void workload_serve(struct workload *w, int connection)
{
    for (int64_t took_before = 0, took;; took_before = took) {
        struct pollfd p = {.fd = connection, .events = POLLIN};
        int64_t began = now_ms();
        char request;

        workload_turn(w);
        if (send(connection, &w->report, sizeof w->report, MSG_NOSIGNAL) != sizeof w->report)
            return;
        took = now_ms() - began;

        if (poll(&p, 1, rest_ms(took, took_before)) <= 0)
            continue;
        if (read(connection, &request, 1) != 1)
            return;
        workload_check(w);
    }
}
