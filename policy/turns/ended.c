/* Tells the history of each job that has ended: on which hosts it ran, and its times. */
#include "policy/turns/internal.h"

#include <string.h>

_Static_assert(TURN_HOSTS_TOLD *VI_ID_SIZE <= TURN_MESSAGE_MAX, "an effect has all hosts");

static void note_host(struct turn_job *j, const struct vi_id *host)
{
    for (unsigned i = 0; i < j->n_ran_on; i++)
        if (vi_id_equal(&j->ran_on[i], host))
            return;
    if (j->n_ran_on < TURN_HOSTS_TOLD)
        j->ran_on[j->n_ran_on++] = *host;
}

void turn_tell_end(struct turns *s, struct turn_job *j)
{
    const struct turn_times t = turn_times_of(j);
    bool goes_on_elsewhere = turn_away_is_leaving(j) || j->has_lost_host;
    struct turns_effect *fx =
        j->n_ran_on && !goes_on_elsewhere ? turn_push(s, TURNS_FX_ENDED) : NULL;

    if (fx) {
        fx->env = j->env;
        fx->job =
            (struct turn_summary){j->serial, j->ran_numbers, t.used_s, t.waited_s, t.parked_s};
        fx->len = j->n_ran_on * sizeof *j->ran_on;
        memcpy(fx->data, j->ran_on, fx->len);
    }
    j->ran_numbers = j->n_ran_on = 0;
}

void turn_watch_end(struct turns *s, struct turn_job *j)
{
    const struct turn_spot *x;

    if (!j->shape.running && !j->is_planned)
        turn_tell_end(s, j);
    if (!j->shape.is_active)
        return;

    j->ran_numbers |= j->shape.numbers;
    EACH_SPOT (j, x)
        if (x->is.running)
            note_host(j, &x->host->id);
}
