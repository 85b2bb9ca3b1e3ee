/* See outcomes.h. */
#include "peer/daemon/remote/outcomes.h"

#include <stdlib.h>
#include <string.h>

#include "peer/base/err.h"

static void forget(struct outcome *o)
{
    o->all->bytes -= o->len;
    free(o->bytes);
    *o = (struct outcome){0};
}

/* Frees the place of the oldest result that did no harm, and returns it; or NULL. */
static struct outcome *make_way(struct outcomes *all)
{
    struct outcome *oldest = NULL;
    for (struct outcome *o = all->of; o < all->of + OUTCOMES_MAX; o++)
        if (o->all && o->over && !o->changes && (!oldest || o->used < oldest->used))
            oldest = o;

    if (oldest)
        forget(oldest);
    return oldest;
}

struct outcome *outcome_find(struct outcomes *all, vi_time now, const struct vi_id *from,
                             const struct vi_id *id)
{
    for (struct outcome *o = all->of; o < all->of + OUTCOMES_MAX; o++)
        if (o->all && vi_id_equal(&o->id, id) && vi_id_equal(&o->from, from)) {
            o->used = now;
            return o;
        }
    return NULL;
}

struct outcome *outcome_begin(struct outcomes *all, vi_time now, const struct vi_id *from,
                              const struct vi_id *id, bool changes)
{
    struct outcome *o = all->of;
    while (o < all->of + OUTCOMES_MAX && o->all)
        o++;
    if (o == all->of + OUTCOMES_MAX && !(o = make_way(all)))
        return NULL;

    *o = (struct outcome){.all = all, .from = *from, .id = *id, .changes = changes, .used = now};
    return o;
}

void outcome_end(struct outcome *o, vi_time now, int err, const void *bytes, size_t len)
{
    struct outcomes *all = o->all;
    while (all->bytes + len > OUTCOMES_BYTES_MAX && make_way(all))
        ;
    o->over = true;
    o->used = now;
    o->bytes = all->bytes + len > OUTCOMES_BYTES_MAX ? NULL : malloc(len + 1);
    o->err = o->bytes ? err : VI_EFULL;
    if (!o->bytes)
        return;

    memcpy(o->bytes, bytes, len);
    o->len = len;
    all->bytes += len;
}

void outcomes_sweep(struct outcomes *all, vi_time now)
{
    for (struct outcome *o = all->of; o < all->of + OUTCOMES_MAX; o++)
        if (o->all && o->over && now - OUTCOME_KEPT > o->used)
            forget(o);
}
