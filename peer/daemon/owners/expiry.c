/* A grant's end date. Each host warns, and then stops its own guests of the environment: also
 * abroad, or when it is cut off. */
#include "peer/daemon/owners/internal.h"

#include <stdio.h>
#include <time.h>

#include "peer/base/array.h"
#include "peer/daemon/apart/apart.h"
#include "peer/daemon/envs/lookup.h"
#include "peer/daemon/federation/visitors.h"

#define SHUTDOWN_MOST (5 * VI_MIN) /* then a guest is destroyed */
/* If the end has come without the last warning, the clock may be wrong and about to be set. */
#define SURPRISE_WAIT VI_MIN

static const vi_time warn_before[] = {7 * 24 * VI_HOUR, 24 * VI_HOUR, VI_HOUR, 0};
#define ENDED ARRAY_SIZE(warn_before)

/* 0: no end is near. */
static unsigned stage_of(const struct env_grant *g)
{
    unsigned stage = 0;
    while (g->until && stage < ENDED && g->until * VI_SEC - vi_clock_wall() <= warn_before[stage])
        stage++;
    return stage;
}

const char *grant_date(uint32_t at, char out[GRANT_DATE_TEXT])
{
    struct tm tm;
    bool known =
        localtime_r(&(time_t){at}, &tm) && strftime(out, GRANT_DATE_TEXT, "%Y-%m-%d %H:%M %Z", &tm);

    return known ? out : "an unknown time";
}

bool grant_say_end(const struct env *e, char *out, size_t cap)
{
    unsigned stage = stage_of(&e->grant);
    char when[GRANT_DATE_TEXT];
    if (!stage)
        return false;

    snprintf(out, cap, "the grant of %s to %s %s at %s: %s, and their disks stay", e->def.name,
             e->grant.owner, stage == ENDED ? "ended" : "ends", grant_date(e->grant.until, when),
             stage == ENDED ? "its guests may not run" : "its guests stop then");
    return true;
}

/* ---- stopping ---- */

/* What fails is tried again at the next look. */
static void stop(struct daemon *d, const struct env *e, const struct vi_id *guest)
{
    grant_note_stop(d, e, guest);

    bool is_overdue = daemon_now() >= d->owners->watch[e->place].stop_at + SHUTDOWN_MOST;
    bool is_saved = guest_status(d->keeper, guest).reason == REASON_SAVED; /* and it stays so */
    const struct packed_params p =
        PACKED(P_UUID("guest", guest), P_NUMBER("force", is_overdue && !is_saved));
    rpc_run(owners_method(d, "guest.stop"), d, p.bytes, p.len, owners_ignore, NULL);
}

/* Another domain's grant doesn't stop a guest that this domain has put on its bridge. No grant
 * stops a recovered guest until somebody chooses. */
static void stop_here(struct daemon *d, const struct env *e, bool running_too)
{
    struct found_guest g;

    for (unsigned pos = 0; envs_find_guest(d, e, &pos, &g);) {
        bool may_start = g.kept && g.kept->is.want == WANT_RUN && (g.kept->starting || !g.listed);
        bool is_due = may_start || (running_too && g.listed);

        if (is_due && visitor_granted_env(d, &g.uuid, g.name) == e && !apart_withholds(d, &g.uuid))
            stop(d, e, &g.uuid);
    }
}

/* ---- watching ---- */

static bool is_signed_here(const struct daemon *d, const struct env *e)
{
    struct gossip_record r;
    struct vi_id key;

    env_grant_key(&key, &e->def.id);
    return gossip_record_get(d->gossip, ENV_RECORD_GRANT, &key, &r) &&
           vi_id_equal(&r.origin, &d->me.id);
}

/* Returns whether this host has to warn of it. */
static bool watch(struct daemon *d, const struct env *e, vi_time now)
{
    struct grant_watch *w = &d->owners->watch[e->place];
    unsigned stage = stage_of(&e->grant);
    char text[WARNING_TEXT];

    if (!stage || w->until != e->grant.until || !vi_id_equal(&w->env, &e->def.id))
        *w = (struct grant_watch){.env = e->def.id, .until = e->grant.until};
    if (!stage)
        return false;

    bool concerned = is_signed_here(d, e) || e->local_guests || e->kept;
    if (stage != w->stage) {
        w->stop_at = w->stage == ENDED - 1 ? now : now + SURPRISE_WAIT;
        w->stage = stage;
    }
    if (concerned && stage != w->told && grant_say_end(e, text, sizeof text)) {
        struct event *ev = daemon_event(d, EVENT_OF_GRANT, e->def.name, "%s", text);
        event_word(ev, "environment", e->def.name);
        event_word(ev, "owner", e->grant.owner);
        daemon_history(d, ev);
        w->told = stage;
    }

    if (stage == ENDED && d->owners->saw_guests)
        stop_here(d, e, now >= w->stop_at);
    return concerned;
}

void grant_expiry_turn(struct daemon *d, vi_time now)
{
    const struct env *last = NULL; /* a grant that ended long ago must not hide the next */
    char text[WARNING_TEXT];
    unsigned n = 0;

    for (const struct env *e = envs_first(d); e; e = envs_next(d, e))
        if (watch(d, e, now) && (!n++ || e->grant.until > last->grant.until))
            last = e;

    if (last && grant_say_end(last, text, sizeof text))
        daemon_warn(d, WARN_GRANT, "%s%s", text, n > 1 ? "; `violin owners` shows others" : "");
    else
        daemon_warn(d, WARN_GRANT, NULL);
}
