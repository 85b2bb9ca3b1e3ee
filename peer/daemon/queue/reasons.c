/* Puts into words why a job doesn't run, and warns of one that never will by itself. */
#include "peer/daemon/queue/internal.h"

#include "peer/base/text.h"

#define WARN_AFTER_PERIODS 12 /* of waiting, since guests and hosts come and go */

#define SAY(...) vi_text_add(out, QUEUE_REASON, __VA_ARGS__)

const char *queue_label(const struct env *e, uint32_t serial, uint64_t numbers,
                        char out[QUEUE_LABEL])
{
    char nodes[NODE_LIST_RANGES];

    out[0] = '\0';
    (void)vi_text_add(out, QUEUE_LABEL, "%s", e->def.name);
    if (serial && numbers)
        (void)vi_text_add(out, QUEUE_LABEL, "[%s]", node_list_ranges(numbers, nodes));
    return out;
}

/* Returns what to call a job of `its` environment that is in the way of a row's. */
static const char *name_of_other(const struct turn_row *row, const struct env *its, bool names)
{
    if (vi_id_equal(&its->def.id, &row->env))
        return "another job of its environment";
    return names ? its->def.name : "another job";
}

const char *queue_why(enum turn_why why)
{
    static const char *const texts[TURN_WHYS] = {
        [TURN_WHY_NONE] = "its place is being chosen",
        [TURN_WHY_UNANSWERED] = "the domain's representative hasn't answered yet",
        [TURN_WHY_JOBS] = "other jobs have the CPUs",
        [TURN_WHY_GUESTS] = "too few CPUs are left by other guests, drains and absent hosts",
        [TURN_WHY_MEMORY] = "the hosts with free CPUs lack memory",
        [TURN_WHY_LIMITS] = "the other domain's limits are reached",
        [TURN_WHY_TOO_MANY_CPUS] = "no allowed domain has so many CPUs for its nodes",
        [TURN_WHY_TOO_MUCH_MEMORY] = "no allowed domain has so much memory for its nodes",
        [TURN_WHY_TOO_MANY_HOSTS] =
            "no allowed domain has so many hosts as its `spread` rule needs",
        [TURN_WHY_LENDER] = "the lender's own jobs come first",
        [TURN_WHY_CHANGED] = "other nodes of it have just started or stopped",
        [TURN_WHY_UNSUITED] = "too few hosts suit its nodes",
        [TURN_WHY_RESERVED] = "the free hosts are reserved for a job that comes first",
        [TURN_WHY_SAVING] = "other jobs are being saved, whose memory it gets",
        [TURN_WHY_RESTORING] = "its nodes are being restored",
        [TURN_WHY_WASTE] = "it would park a wider job, and leave most of its CPUs idle",
        [TURN_WHY_REFUSED] = "it has no place here, and another domain has refused its nodes",
        [TURN_WHY_IDLE] = "its nodes were idle, and another job needed their memory",
        [TURN_WHY_ASKER] = "the host on which it was ordered doesn't answer",
        [TURN_WHY_OVERLAP] = "another job has some of its nodes",
        [TURN_WHY_JOINS] = "it joins the job that has its nodes, and that doesn't run just now",
        [TURN_WHY_JOINED] = "it is joining the job that has its nodes",
        [TURN_WHY_UNCLAIMED] = "it is taking its idle nodes over",
        [TURN_WHY_WAKING] = "sleeping hosts are being woken for it"};

    return texts[why];
}

static const char *why_unsaved(enum turn_unsaved why)
{
    static const char *const texts[TURN_UNSAVED_REASONS] = {
        [TURN_UNSAVED_NONE] = "",
        [TURN_UNSAVED_RELEASE] = "a host must be upgraded first",
        [TURN_UNSAVED_MODE] = "one of its hosts isn't in mode `auto`, or can't park jobs",
        [TURN_UNSAVED_SILENT] = "one of its hosts doesn't answer",
        [TURN_UNSAVED_HEAD] = "it has no running head that Violin has prepared to wait for it",
        [TURN_UNSAVED_ABROAD] = "its head or other nodes may be in another domain",
        [TURN_UNSAVED_PROTECTED] = "it is protected",
        [TURN_UNSAVED_DISK] = "one of its nodes can't be saved",
        [TURN_UNSAVED_BUSY] = "nodes on its hosts are just starting, stopping or migrating",
        [TURN_UNSAVED_FAILED] = "saving it has failed",
        [TURN_UNSAVED_RECENT] = "it has only just been restored",
        [TURN_UNSAVED_SLOW] = "waiting takes less time",
        [TURN_UNSAVED_LONG] = "its head wouldn't wait for it so long"};

    return texts[why];
}

const char *queue_verdict_text(const struct turn_verdict *v)
{
    static char out[QUEUE_REASON];

    out[0] = '\0';
    SAY("%s", queue_why(v->why));
    if (v->reason)
        SAY("; of a host with room: %s", place_reason_text(v->reason));
    return out;
}

static void say_what_is_in_the_way(struct daemon *d, const struct turn_row *row, bool names,
                                   char out[QUEUE_REASON])
{
    const struct env *has_cpus = names ? envs_by_id(d, &row->parked_for) : NULL;
    const struct env *has_memory = envs_by_id(d, &row->waits_for);

    if (has_memory)
        SAY("%s%s has the memory, and isn't saved, since %s", name_of_other(row, has_memory, names),
            row->waits_for_idle ? ", which is idle," : "", why_unsaved(row->unsaved));
    else if (has_cpus && row->why == TURN_WHY_LENDER)
        SAY("%s has its CPUs, since %s", name_of_other(row, has_cpus, names), queue_why(row->why));
    else if (has_cpus)
        SAY("%s has its CPUs", name_of_other(row, has_cpus, names));
    else if (row->state == TURN_SAVED && row->why == TURN_WHY_MEMORY)
        SAY("other guests have its memory");
    else
        SAY("%s", queue_why(row->why));

    if (row->reason && names && !vi_id_is_zero(&row->unsuited))
        SAY("; %s has room, but %s", net_member_name(d, &row->unsuited),
            place_reason_text(row->reason));
    else if (row->reason)
        SAY("; of a host with room: %s", place_reason_text(row->reason));
}

void queue_explain(struct daemon *d, const struct turn_row *row, bool names, char out[QUEUE_REASON])
{
    out[0] = '\0';
    if (row->state == TURN_RUNS && row->why)
        SAY("its other nodes wait, since ");
    if (row->state >= TURN_PARKED || row->why)
        say_what_is_in_the_way(d, row, names, out);
    if (row->lost_nodes)
        SAY("%sit has lost %u node%s with a host that doesn't answer", out[0] ? "; " : "",
            row->lost_nodes, row->lost_nodes == 1 ? "" : "s");
}

void queue_warn(struct daemon *d)
{
    char why[QUEUE_REASON];
    struct turn_row row;

    for (unsigned pos = 0; turns_next_row(d->queue->core, &pos, &row);) {
        const struct env *e = envs_by_id(d, &row.env);
        if (!e || !row.is_stuck || row.waited_s < WARN_AFTER_PERIODS * d->cfg.evaluation_period)
            continue;

        queue_explain(d, &row, true, why);
        daemon_warn(d, WARN_QUEUE, "job %s waits for nothing that will end: %s",
                    QUEUE_LABEL_OF(e, row.serial, row.numbers), why);
        return;
    }
    daemon_warn(d, WARN_QUEUE, NULL);
}
