/* One question to many hosts. See gather.h. */
#include "peer/daemon/net/gather.h"

#include <stdlib.h>
#include <sys/queue.h>

#include "peer/base/assert.h"
#include "peer/base/err.h"

enum slot_state { SLOT_FREE, SLOT_TO_ASK, SLOT_ASKED };

/* One host that has its turn. */
struct slot {
    struct gather *gather;
    enum slot_state state;
    unsigned host;
};

struct gather {
    TAILQ_ENTRY(gather) link;
    struct gathers *all;
    const struct gather_kind *kind;
    bool begun, cancelled;
    unsigned next, n;
    struct slot slot[GATHER_AT_ONCE_MAX];
    max_align_t state[];
};

struct gathers {
    struct calls *calls;
    bool has_work;
    TAILQ_HEAD(, gather) open;
    uint8_t question[CALL_LONG_MAX]; /* only what is written takes up memory */
};

static struct gather *gather_of(void *state)
{
    return (struct gather *)(void *)((char *)state - offsetof(struct gather, state));
}

static void gather_free(struct gather *g)
{
    TAILQ_REMOVE(&g->all->open, g, link);
    if (g->kind->release)
        g->kind->release(g->state);
    free(g);
}

struct gathers *gathers_new(struct calls *calls)
{
    struct gathers *all = malloc(sizeof *all);
    if (all) {
        all->calls = calls;
        all->has_work = false;
        TAILQ_INIT(&all->open);
    }
    return all;
}

void gathers_free(struct gathers *all)
{
    while (all && !TAILQ_EMPTY(&all->open))
        gather_free(TAILQ_FIRST(&all->open));
    free(all);
}

bool gather_has_room(const struct gathers *all, const struct gather_kind *kind)
{
    unsigned open = 0;
    for (const struct gather *g = TAILQ_FIRST(&all->open); g; g = TAILQ_NEXT(g, link))
        open += g->kind == kind;
    return !kind->open_max || open < kind->open_max;
}

void *gather_new(struct gathers *all, const struct gather_kind *kind)
{
    struct gather *g = gather_has_room(all, kind) ? calloc(1, sizeof *g + kind->size) : NULL;
    VI_ASSERT(kind->at_once > 0 && kind->at_once <= GATHER_AT_ONCE_MAX);
    if (!g)
        return NULL;

    g->all = all;
    g->kind = kind;
    TAILQ_INSERT_TAIL(&all->open, g, link);
    return g->state;
}

void gather_begin(void *state, unsigned n)
{
    struct gather *g = gather_of(state);
    g->n = n;
    g->begun = g->all->has_work = true;
}

void gather_cancel(void *state)
{
    struct gather *g = gather_of(state);
    g->begun = g->cancelled = g->all->has_work = true;
}

static void on_answer(void *arg, int err, const uint8_t *body, size_t len)
{
    struct slot *s = arg;
    struct gather *g = s->gather;
    bool more = !g->cancelled && g->kind->answer(g->state, s->host, err, body, len);
    s->state = more ? SLOT_TO_ASK : SLOT_FREE;
    g->all->has_work = true;
}

/* False: the table of calls is full. */
static bool ask_slot(struct gather *g, struct slot *s, vi_time now)
{
    uint8_t *question = g->all->question;
    struct vi_id to;
    int len, err;

    if (calls_full(g->all->calls))
        return false;

    len = g->kind->question(g->state, s->host, &to, question);
    if (len == GATHER_ENOUGH)
        g->next = g->n;
    err = len < 0 ? len
                  : calls_ask(g->all->calls, now, &to, g->kind->method, question, (size_t)len,
                              on_answer, s);
    s->state = err ? SLOT_FREE : SLOT_ASKED;
    return true;
}

/* Returns whether the slot is in use afterwards. */
static bool fill_slot(struct gather *g, struct slot *s, vi_time now)
{
    while (!g->cancelled && s->state != SLOT_ASKED) {
        if (s->state == SLOT_FREE && g->next == g->n)
            return false;
        if (s->state == SLOT_FREE)
            *s = (struct slot){g, SLOT_TO_ASK, g->next++};
        if (!ask_slot(g, s, now))
            return true;
    }
    return s->state == SLOT_ASKED;
}

void gathers_turn(struct gathers *all, vi_time now)
{
    all->has_work = false;
    for (struct gather *g = TAILQ_FIRST(&all->open), *next; g; g = next) {
        bool busy = !g->begun;
        for (unsigned i = 0; g->begun && i < g->kind->at_once; i++)
            busy |= fill_slot(g, &g->slot[i], now);
        if (!busy && !g->cancelled)
            g->kind->done(g->state);

        next = TAILQ_NEXT(g, link);
        if (!busy)
            gather_free(g);
    }
}

vi_time gathers_deadline(const struct gathers *all)
{
    return all->has_work ? 0 : VI_NEVER;
}
