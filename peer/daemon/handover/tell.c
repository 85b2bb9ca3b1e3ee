/* Tells the history and other folders how far a migration has come. */
#include "peer/daemon/handover/internal.h"

#include <stdio.h>

void handover_tell_progress(struct daemon *d, const struct handover_effect *fx,
                            enum migration_step step)
{
    const struct transit *t = handover_transit(d, &fx->id);

    if (!fx->guest->off)
        d->streams->hooks->progress(d, step, fx->guest, &fx->peer,
                                    t ? t->wish.outlook : (struct policy_outlook){0});
}

static void said_disks(struct daemon *d, const struct handover_effect *fx, struct event *ev)
{
    struct disk_figures f;
    uint64_t sectors = 0;
    handover_disk_figures(d, &fx->id, &f);
    for (unsigned i = 0; i < fx->guest->n_disks; i++)
        sectors += fx->guest->disks[i].sectors;
    event_number(ev, "disk_mib", (double)sectors / 2048);
    event_number(ev, "disk_bytes", (double)f.bytes);
}

void handover_record_over(struct daemon *d, const struct handover_effect *fx,
                          const struct transit *t)
{
    bool source = fx->role == HANDOVER_SOURCE;
    const struct env *e = envs_by_id(d, &fx->guest->env);
    const char *name = fx->guest->name;
    struct event *ev;
    char peer[64];
    snprintf(peer, sizeof peer, "%s", net_member_name(d, &fx->peer));
    if (!source && fx->err)
        return;
    if (fx->err && t && t->by_itself && images_awaited(fx->why)) {
        daemon_event_done(d,
                          daemon_event(d, EVENT_OF_IMAGE, name,
                                       "%s migrates when %s has fetched its images", name, peer));
        return;
    }

    if (fx->err)
        ev = daemon_event(d, EVENT_OF_FAILED, name, "%s stays here and did not migrate to %s: %s",
                          name, peer, fx->why);
    else
        ev = daemon_event(d, source ? EVENT_OF_MOVED : EVENT_OF_ARRIVED, name, "%s %s %s", name,
                          source ? "moved to" : "came from", peer);
    event_word(ev, "from", source ? d->me.name : peer);
    event_word(ev, "to", source ? peer : d->me.name);
    event_word(ev, "environment", e ? e->def.name : NULL);
    if (t) {
        event_word(ev, "why", t->reason[0] ? t->reason : NULL);
        event_number(ev, "bytes", (double)handover_bytes(d, &fx->id));
        if (t->began)
            event_number(ev, "duration_s", (double)(daemon_now() - t->began) / 1e6);
        if (t->pause && !fx->err)
            event_number(ev, "pause_s", (double)t->pause / 1e6);
    }
    event_word(ev, "uuid", UUID_TEXT_OF(&fx->guest->uuid));
    event_number(ev, "memory_mib", (double)fx->guest->kb / 1024);
    if (fx->guest->n_disks)
        said_disks(d, fx, ev);
    daemon_history(d, ev);
}
