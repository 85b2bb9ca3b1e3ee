/* Finds out after a restart whether a snapshot was taken or removed. See recovery.c. */
#include "peer/common/operation/internal.h"

#include <string.h>

static void list(struct operation *o, operation_step *then)
{
    const char *family = o->kind->subject;

    op_ask(o, then, strcmp(family, "env") ? "guest.snapshots" : "env.snapshots", family,
           o->subject);
}

/* False: the step has ended. */
static bool lists_all(struct operation *o, const struct operation_answer *a)
{
    if (!vi_has_field(a->is, "missing"))
        return op_sees(o, a);

    op_look_again(o, a);
    return false;
}

static double seconds_before_order(const struct operation *o, struct vi_reader snapshot)
{
    return vi_field_number(snapshot, "age_s") - (double)(o->answered - o->began) / VI_SEC;
}

static bool is_ordered_one(const struct operation *o, struct vi_reader snapshot)
{
    const char *name = op_param(o, "snapshot");
    double earlier_s = seconds_before_order(o, snapshot);

    if (!name[0])
        return earlier_s <= 0 && !o->is_stale;
    return vi_field_is(snapshot, "name", name) && earlier_s <= OP_SKEW_S;
}

static void on_listed_for_new(struct operation *o, const struct operation_answer *a)
{
    if (!lists_all(o, a))
        return;

    for (struct vi_items s = vi_field_items(a->is, "snapshots"); vi_items_next(&s);) {
        if (!is_ordered_one(o, s.item))
            continue;

        if (vi_has_field(s.item, "partial"))
            op_fail(o, VI_EIO,
                    "a restart has left the snapshot `%s` of %s partial: remove it, and "
                    "take it again",
                    op_text(s.item, "name"), o->subject);
        else if (op_reconstruct(o, o->kind->method, s.item))
            op_done(o);
        return;
    }
    op_repeat(o, a);
}

void op_recover_snapshot(struct operation *o, const struct operation_answer *a)
{
    (void)a;
    list(o, on_listed_for_new);
}

static void on_listed_for_removal(struct operation *o, const struct operation_answer *a)
{
    const char *name = op_param(o, "snapshot");
    bool is_left = false, may_be_newer = false;
    if (!lists_all(o, a))
        return;

    for (struct vi_items s = vi_field_items(a->is, "snapshots"); vi_items_next(&s);) {
        bool has_name = vi_field_is(s.item, "name", name);

        is_left |= has_name || vi_field_is(s.item, "id", name);
        may_be_newer |= has_name && seconds_before_order(o, s.item) <= OP_SKEW_S;
    }

    if (may_be_newer)
        op_abandon(o, a);
    else if (is_left)
        op_repeat(o, a);
    else if (op_reconstruct_from(o, o->kind->method, PARAM("name", name)))
        op_done(o);
}

void op_recover_snapshot_removal(struct operation *o, const struct operation_answer *a)
{
    (void)a;
    list(o, on_listed_for_removal);
}
