/* The operation that brings an environment's guests home. Each `env.move` begins one step on a host
 * of another domain, and the last one says that no guest is left there. */
#include "peer/common/operation/internal.h"

#include <string.h>

#include "peer/base/move_words.h"
#include "peer/base/phrases.h"

#define SILENCE_MAX VI_MIN        /* until another representative has taken a move over */
#define IMAGES_MAX  (10 * VI_MIN) /* until this host has fetched those of a guest that is off */
#define IMAGES_REST (2 * VI_SEC)

static void on_next_step(struct operation *o, const struct operation_answer *a)
{
    if (a->err == VI_EINVAL)
        op_done(o);
    else if (op_shows(o, a))
        op_recall(o, a);
}

static void ask_for_next_step(struct operation *o, vi_time rest)
{
    if (o->is_stale) {
        op_abandon(o, NULL);
        return;
    }
    op_order(o, rest);
    o->then = on_next_step;
}

static void on_step(struct operation *o, const struct operation_answer *a)
{
    bool moved = vi_field_is(a->is, "state", "done") || vi_field_number(a->is, "moved") > 0;
    bool have_ended = vi_field_is(a->is, "why", PHRASE_GUESTS_ENDED); /* they come while off */
    bool asks_source = !strcmp(o->next.method, "handover.show");
    bool may_be_lost = asks_source || op_move_is_orphaned(o, a);
    if ((may_be_lost && op_is_forgotten(o, a)) || !op_shows_within(o, a, SILENCE_MAX))
        return;

    if (!vi_field_flag(a->is, "over") && !op_handover_has_ended(a->is))
        op_again(o, OP_SOON);
    else if ((moved || have_ended) && !o->cancelled)
        ask_for_next_step(o, 0);
    else if (vi_field_flag(a->is, "again") && !o->cancelled && a->now < o->until)
        ask_for_next_step(o, IMAGES_REST);
    else
        op_fail(o, VI_ESTATE, "not all guests of %s have come home: %s", o->subject,
                move_phase_words(op_text(a->is, "why")));
}

void op_recall(struct operation *o, const struct operation_answer *a)
{
    double all = vi_field_number(op_read(&o->accepted), "abroad");
    unsigned left = (unsigned)vi_field_number(a->is, "abroad");
    bool off = vi_has_field(a->is, "handover");

    if (left != o->count)
        o->until = a->now + IMAGES_MAX;
    o->count = left;
    op_counts(o, all - left, all);

    vi_field_text(a->is, off ? "handover" : "id", o->work, sizeof o->work);
    op_cancels_by(o, off ? "handover.cancel" : "env.move.cancel", off ? "guest" : "id", o->work);
    op_ask(o, on_step, off ? "handover.show" : "env.move.show", "id", o->work);
    vi_field_text(a->is, "host_id", o->next.host, sizeof o->next.host);
    strcpy(o->cancel.host, o->next.host);
}

void op_recover_recall(struct operation *o, const struct operation_answer *a)
{
    op_repeat(o, a);
    o->then = on_next_step;
}
