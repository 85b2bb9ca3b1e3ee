/* See lost_guests.h. */
#include "peer/daemon/answers/details/lost_guests.h"

#include <string.h>

/* clang-format off */
const struct codec lost_guests_codec = CODEC(lost_guests, LOST_BYTES, F_TUPLE(
    F_VERSION(1),
    F_LIST(lost_guests, guest, n, F_TUPLE(
        F_TEXT(lost_guests, guest[0].name),
        F_ANY(lost_guests, guest[0].lost_at)))));
/* clang-format on */

static bool is_same(const struct watched_guest *a, const struct watched_guest *b)
{
    return a->lost_at == b->lost_at && !strcmp(a->name, b->name);
}

/* The list seldom changes, so the guest is first looked for at its former index. */
static bool has_name(const struct lost_guests *list, const char *name, unsigned former)
{
    for (unsigned i = 0; i < list->n; i++)
        if (!strcmp(list->guest[(former + i) % list->n].name, name))
            return true;
    return false;
}

bool lost_guests_update(struct lost_guests *all, const struct lost_guests *running, bool was_away,
                        uint32_t now)
{
    struct lost_guests next = *running;

    for (unsigned i = 0; i < all->n && next.n < LOST_MOST; i++) {
        struct watched_guest g = all->guest[i];

        if (!g.lost_at && was_away)
            g.lost_at = now;
        if (g.lost_at && (uint64_t)g.lost_at + LOST_FOR_S > now && !has_name(running, g.name, i))
            next.guest[next.n++] = g;
    }

    bool has_changed = next.n != all->n;
    for (unsigned i = 0; i < next.n && !has_changed; i++)
        has_changed = !is_same(&next.guest[i], &all->guest[i]);
    *all = next;
    return has_changed;
}
