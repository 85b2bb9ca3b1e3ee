/* Writes into the history when a job is parked, runs again, and has ended. */
#include "peer/daemon/queue/internal.h"

#include <string.h>

#include "peer/base/amount.h"
#include "peer/base/text.h"

void queue_note_parking(struct daemon *d, const struct turns_effect *fx)
{
    const struct env *e = envs_by_id(d, &fx->env), *other = envs_by_id(d, &fx->peer);
    struct event *ev;
    if (!e)
        return;

    const char *job = QUEUE_LABEL_OF(e, fx->job.serial, fx->job.numbers);
    if (fx->on)
        ev = daemon_event(d, EVENT_OF_TURN, e->def.name, "job %s is parked for %s", job,
                          other && other != e ? other->def.name : "another job");
    else
        ev = daemon_event(d, EVENT_OF_TURN, e->def.name, "job %s runs again", job);
    event_word(ev, "environment", e->def.name);
    event_word(ev, "change", fx->on ? "parked" : "resumed");
    event_word(ev, "for", fx->on && other ? other->def.name : NULL);
    daemon_history(d, ev);
}

void queue_note_end(struct daemon *d, const struct turns_effect *fx)
{
    const struct env *e = envs_by_id(d, &fx->env);
    const struct turn_summary *job = &fx->job;
    const unsigned waited_s = (unsigned)vi_excess(job->waited_s, job->parked_s);
    char hosts[EVENT_WORDS / 2] = "", nodes[NODE_LIST_RANGES];
    struct vi_id host;
    if (!e)
        return;

    for (size_t at = 0; at < fx->len; at += sizeof host) {
        memcpy(&host, fx->data + at, sizeof host);
        (void)vi_text_item(hosts, sizeof hosts, ", ", "%s", net_member_name(d, &host));
    }

    struct event *ev = daemon_event(
        d, EVENT_OF_TURN, e->def.name,
        "job %s has ended: it waited %u s, was parked %u s, and ran %u s on %s",
        QUEUE_LABEL_OF(e, job->serial, job->numbers), waited_s, job->parked_s, job->used_s, hosts);
    event_word(ev, "environment", e->def.name);
    event_word(ev, "change", "ended");
    event_word(ev, "node_list", node_list_ranges(job->numbers, nodes));
    event_word(ev, "hosts", hosts);
    event_number(ev, "waited_s", waited_s);
    event_number(ev, "parked_s", job->parked_s);
    event_number(ev, "used_s", job->used_s);
    daemon_history(d, ev);
}
