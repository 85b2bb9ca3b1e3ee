/* See filling.h. */
#include "deploy/guest/agent/filling.h"

#include "peer/base/amount.h"

/* Parts of the memory. */
#define GROWN_PARTS 64
#define LAST_PARTS  50

#define SOON_S 10 /* Linux thrashes or kills while some memory still counts as available */

void filling_begin(struct filling *f, struct filling_sample first)
{
    *f = (struct filling){.now = first, .minute = {first, first}, .second = {first, first}};
}

static void advance(struct filling_span *s, struct filling_sample sample, vi_time length)
{
    if (sample.at - s->next.at >= length)
        *s = (struct filling_span){.start = s->next, .next = sample};
}

void filling_measure(struct filling *f, struct filling_sample sample)
{
    f->now = sample;
    advance(&f->minute, sample, VI_MIN);
    advance(&f->second, sample, VI_SEC);
}

static uint64_t taken_kb(const struct filling *f)
{
    return vi_excess(f->now.own_kb, f->minute.start.own_kb);
}

static uint64_t kb_per_second(const struct filling *f)
{
    uint64_t span = vi_greater((uint64_t)(f->now.at - f->second.start.at), VI_SEC);

    return vi_excess(f->now.own_kb, f->second.start.own_kb) * VI_SEC / span;
}

bool filling_grows(const struct filling *f, uint64_t total_kb, unsigned suspects)
{
    return taken_kb(f) * suspects > total_kb / GROWN_PARTS;
}

/* Several that grow together share the blame. */
bool filling_is_culprit(const struct filling *f, const struct filling_guest *g)
{
    uint64_t gone_kb = vi_excess(f->now.all_kb, f->minute.start.all_kb);

    return taken_kb(f) * g->growers > gone_kb / 2;
}

bool filling_takes_the_last(const struct filling *f, const struct filling_guest *g)
{
    return filling_is_culprit(f, g) && g->left_kb < g->total_kb / LAST_PARTS &&
           kb_per_second(f) * g->growers * SOON_S > g->left_kb;
}
