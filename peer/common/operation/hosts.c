/* Operations that drain, clear, wake and reach a host. */
#include "peer/common/operation/internal.h"

#define SILENT_MAX (90 * VI_SEC) /* a drained host's peer may restart */
#define STUCK_MAX  (10 * VI_SEC) /* somebody may have made room just before */
#define REACH_MAX  (8 * VI_SEC)  /* a handshake through a relay */

static void on_draining(struct operation *o, const struct operation_answer *a)
{
    double first = vi_field_number(op_read(&o->accepted), "guests_here");
    if (!op_shows_within(o, a, SILENT_MAX))
        return;

    op_counts(o, first - vi_field_number(a->is, "guests_here"), first);
    bool ruled_out = vi_field_flag(a->is, "ruled_out");
    if (!vi_field_flag(a->is, "stuck") && !ruled_out)
        o->until = a->now + STUCK_MAX;

    if (vi_field_flag(a->is, "drained"))
        op_done(o);
    else if (!vi_field_flag(a->is, "draining"))
        op_fail(o, VI_ECANCELED, "`violin undrain` ended the draining");
    else if (a->now >= o->until && ruled_out)
        op_fail(o, VI_ETIMEDOUT, "rules let no further guest leave %s", op_text(a->is, "host"));
    else if (a->now >= o->until)
        op_fail(o, VI_ETIMEDOUT, "no guest could leave %s for two minutes", op_text(a->is, "host"));
    else
        op_again(o, 2 * VI_SEC);
}

void op_drain(struct operation *o, const struct operation_answer *a)
{
    o->until = a->now + STUCK_MAX;
    op_cancels_by(o, "undrain", "host", o->subject);
    op_ask(o, on_draining, "drain.show", "host", o->subject);
    vi_field_text(a->is, "host", o->subject, sizeof o->subject);
}

/* Each further call of `clear` only asks. */
void op_clear(struct operation *o, const struct operation_answer *a)
{
    o->then = op_clear;
    if (!op_shows(o, a))
        return;

    if (vi_field_flag(a->is, "clear"))
        op_done(o);
    else if (vi_field_flag(a->is, "over"))
        op_fail(o, VI_ETIMEDOUT, "the time is over, and this host isn't clear");
    else
        op_again(o, VI_SEC);
}

void op_wake(struct operation *o, const struct operation_answer *a)
{
    op_ask(o, op_wake, "wake.show", "host", o->subject);
    if (!op_shows(o, a))
        return;

    if (vi_field_flag(a->is, "waking"))
        op_again(o, 2 * OP_SOON);
    else if (vi_field_flag(a->is, "awake"))
        op_done(o);
    else
        op_fail(o, VI_ETIMEDOUT,
                "%s did not wake: switch it on by hand, and see `man violin-balancing`",
                op_text(a->is, "host"));
}

static bool seeks_a_path(struct vi_reader peers)
{
    return vi_read_array(&peers, 1) == 1 && vi_field_is(peers, "path", "none") &&
           (vi_has_field(peers, "handshaking") || !vi_has_field(peers, "since_s"));
}

void op_reach(struct operation *o, const struct operation_answer *a)
{
    o->then = op_reach;
    if (!op_shows(o, a))
        return;

    if (seeks_a_path(a->is) && a->now - o->began < REACH_MAX)
        op_again(o, 2 * OP_SOON);
    else
        op_done(o);
}
