/* Operations that wait for a round of an environment's replicas, and for their removal. */
#include <sys/param.h>

#include "peer/base/text.h"
#include "peer/common/operation/internal.h"

#define LOOK_EVERY     (200 * VI_MSEC)
#define REST_PER_GUEST (20 * VI_MSEC)
#define REST_MOST      (2 * VI_SEC)

static void ask(struct operation *o, const struct operation_answer *a, operation_step *then)
{
    op_ask(o, then, "env.replicas", "env", op_text(a->is, "id"));
}

static void count_bytes(struct operation *o, struct vi_reader env)
{
    double done = 0, of = 0;

    for (struct vi_items g = vi_field_items(env, "guests"); vi_items_next(&g);) {
        done += vi_field_number(g.item, "done_bytes");
        of += vi_field_number(g.item, "of_bytes");
    }
    op_counts(o, done, of);
}

/* The answer lists every guest, so many guests make it costly. */
static vi_time rest_after(struct vi_reader env)
{
    vi_time rest = 0;

    for (struct vi_items g = vi_field_items(env, "guests"); vi_items_next(&g);)
        rest += REST_PER_GUEST;
    return MAX(LOOK_EVERY, MIN(rest, REST_MOST));
}

static void conclude(struct operation *o, struct vi_reader env)
{
    char failures[OPERATION_TEXT] = "";

    for (struct vi_items g = vi_field_items(env, "guests"); vi_items_next(&g);)
        if (vi_has_field(g.item, "problem"))
            vi_text_item(failures, sizeof failures, "; ", "%s has no new point: %s",
                         op_text(g.item, "name"), op_text(g.item, "problem"));

    if (!vi_field_is(env, "state", "active"))
        op_fail(o, VI_ECANCELED, "the rounds of %s were stopped", o->subject);
    else if (vi_has_field(env, "problem"))
        op_fail(o, VI_EIO, "guests of %s may have no new point: %s", o->subject,
                op_text(env, "problem"));
    else if (failures[0])
        op_fail(o, VI_EIO, "%s", failures);
    else
        op_done(o);
}

static void on_replicating(struct operation *o, const struct operation_answer *a)
{
    struct vi_items envs = vi_field_items(a->is, "environments");

    if (a->err != VI_ENOTFOUND && !op_shows(o, a))
        return;

    if (a->err || !vi_items_next(&envs)) {
        op_fail(o, VI_ENOTFOUND, "the replicas of %s were removed", o->subject);
    } else if (vi_field_flag(envs.item, "busy")) {
        count_bytes(o, envs.item);
        op_again(o, rest_after(envs.item));
    } else {
        conclude(o, envs.item);
    }
}

void op_replicate(struct operation *o, const struct operation_answer *a)
{
    if (vi_field_number(op_read(&o->params), "now") > 0)
        ask(o, a, on_replicating);
    else
        op_done(o);
}

static void on_removing(struct operation *o, const struct operation_answer *a)
{
    struct vi_items envs = vi_field_items(a->is, "environments");
    bool has_replicas = vi_items_next(&envs) && !vi_field_is(envs.item, "state", "removing");

    /* Rounds can begin anew only after the removal, unless a restart has lost its order. */
    if (a->err == VI_ENOTFOUND || (has_replicas && !o->interruptions))
        op_done(o);
    else if (has_replicas)
        op_abandon(o, a);
    else if (op_shows(o, a))
        op_again(o, LOOK_EVERY);
}

void op_replicas_remove(struct operation *o, const struct operation_answer *a)
{
    ask(o, a, on_removing);
}

/* The order is stored, so it goes on by itself if it has arrived. */
void op_recover_replicas_removal(struct operation *o, const struct operation_answer *a)
{
    (void)a;
    op_ask(o, on_removing, "env.replicas", "env", o->subject);
}
