/* Compares the files with each list of the host's domains. That finishes or undoes a save that was
 * cut off, and outdates a file behind whose back the guest or its disks were used. */
#include "peer/base/log.h"
#include "peer/root/saved/internal.h"
#include "peer/root/saved/stamp.h"

/* A guest that runs may still obey the request to suspend of an agent that has ended. */
#define MAY_STILL_SUSPEND (1 * VI_MIN)
#define COUNT_EVERY       (2 * VI_SEC)

static int erase_stamp(struct saved_task *t)
{
    int err = saved_open_file(t);

    t->seal.disks = (struct saved_stamp){0};
    return err ? err : saved_file_seal(t->file, &t->seal, NULL, t->why);
}

static void stamp_erased(struct saved_task *t)
{
    if (!t->err)
        saved_entry_complete(t);
    saved_task_end_with_work(t);
}

static void outdate(struct saved_task *t)
{
    saved_task_work(t, erase_stamp, stamp_erased);
}

static bool writes_to_its_disks(const struct hv_guest *g, const struct saved_entry *e)
{
    for (const struct hv_disk *k = g->disks; k < g->disks + g->n_disks; k++)
        for (unsigned i = 0; k->kind == HV_DISK_MOVABLE && i < e->n_disks; i++)
            if (vi_id_equal(&k->id, &e->disks[i]))
                return true;
    return false;
}

static void begin(struct saved_guests *s, const struct saved_entry *e, const struct hv_guest *g,
                  saved_step *step, const char *what)
{
    struct saved_task *t = saved_task_new(s, &e->listed.uuid, (struct hv_reply){REPLY_NONE});

    if (!t)
        return;
    vi_log(VI_LOG_INFO, "saved", "%s: %s", ID_TEXT_OF(&t->uuid), what);
    t->domid = g ? g->domid : 0;
    step(t);
}

static void look_at_partial(struct saved_guests *s, const struct saved_entry *e,
                            const struct hv_guest *own)
{
    if (own && own->state == HV_SUSPENDED)
        begin(s, e, own, saved_undo, "its save was cut off, so it runs on");
    else if (!own || vi_clock_boottime() - e->since > MAY_STILL_SUSPEND)
        begin(s, e, own, saved_remove_and_end, "its incomplete file is removed");
}

/* A paused domain may be one whose restore was cut off. Whether that runs is the peer's choice. */
static void look_at_whole(struct saved_guests *s, const struct saved_entry *e,
                          const struct hv_guest *own, bool has_other_writer, bool reads_counts)
{
    const bool is_stamped = e->n_disks && e->n_disks == e->stamp.n_disks;

    if (own && own->state == HV_SUSPENDED && !e->listed.incoming)
        begin(s, e, own, saved_finish, "it is saved, so its suspended domain is destroyed");
    else if (own && own->state == HV_RUNNING)
        begin(s, e, own, saved_remove_and_end, "it runs, so its saved memory is removed");
    else if (has_other_writer)
        begin(s, e, own, outdate, "another guest uses its disk, so it can't be restored any more");
    else if (!own && reads_counts && is_stamped &&
             saved_volume_was_written(s->disks, e->disks, &e->stamp))
        begin(s, e, own, outdate, "its volume was written to, so it can't be restored any more");
}

void saved_seen(struct saved_guests *s, vi_time asked_at, const struct hv_guest *guests, unsigned n)
{
    if (!s || s->is_closing)
        return;

    const bool reads_counts = asked_at - s->counted_at >= COUNT_EVERY;
    if (reads_counts)
        s->counted_at = asked_at;

    for (const struct saved_entry *e = s->entries; e; e = e->next) {
        const struct hv_guest *own = NULL;
        bool has_other_writer = false;

        if (asked_at < e->since || saved_task_of(s, &e->listed.uuid))
            continue;
        for (const struct hv_guest *g = guests; g < guests + n; g++)
            if (vi_id_equal(&g->uuid, &e->listed.uuid))
                own = g;
            else
                has_other_writer |= g->state == HV_RUNNING && writes_to_its_disks(g, e);

        if (e->is_partial)
            look_at_partial(s, e, own);
        else
            look_at_whole(s, e, own, has_other_writer, reads_counts);
    }
}
