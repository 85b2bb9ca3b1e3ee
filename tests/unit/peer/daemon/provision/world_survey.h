/* The surveys of world.h, which includes this. */
#ifndef TESTS_UNIT_ENVMAKE_WORLD_SURVEY_H
#define TESTS_UNIT_ENVMAKE_WORLD_SURVEY_H

static bool reaches_all(const struct host *from)
{
    for (const struct host *h = w.host; h < w.host + HOSTS; h++)
        if (h != from && !reaches(from, h))
            return false;
    return true;
}

static bool is_kept_anywhere(const struct vi_id *guest)
{
    for (const struct host *h = w.host; h < w.host + HOSTS; h++)
        if (h->keeper && keeper_kept(h->keeper, guest, ORIGIN_MADE) &&
            keeper_owns(h->keeper, guest))
            return true;
    return false;
}

static void survey_host(const struct host *h, struct provision_survey *s)
{
    const struct kept_guest *g;

    for (unsigned pos = 0; (g = keeper_next(h->keeper, &pos));) {
        bool is_node = g->is.origin == ORIGIN_MADE || g->is.left.was_node;
        bool is_away = !keeper_owns(h->keeper, &g->is.uuid);

        if (is_node && !vi_id_equal(&g->is.uuid, &w.recovered) &&
            !(is_away && is_kept_anywhere(&g->is.uuid)))
            s->guest[s->n_guests++] = (struct provision_found){
                g->is.uuid, h->id, .in_transit = is_away,
                .number = guest_has_left(&g->is) ? g->is.left.number : g->is.number};
    }
}

/* As peer/daemon/remote/roster/roster.h does it, but all hosts answer at the same instant. */
static void survey(const struct host *from, struct provision_survey *s)
{
    for (const struct host *h = w.host; h < w.host + HOSTS; h++) {
        bool takes_part =
            !(h->index == 0 && w.first_is_empty) && !(h->index == HOSTS - 1 && w.last_is_other);

        if (h == from || reaches(from, h)) {
            s->host[s->n_hosts++] = h->id;
            survey_host(h, s);
        } else if (takes_part) {
            strcpy(s->missing, "a host may have guests of it and doesn't answer");
        }
    }
    s->n_needed = s->n_hosts;
}

#endif
