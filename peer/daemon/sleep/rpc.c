/* Sleeping hosts at the control socket: `wake`, and their part of `members` and `status`. */
#include "peer/daemon/sleep/internal.h"

#include <stdio.h>
#include <string.h>

#include "gossip/member_meta.h"
#include "peer/base/err.h"

#define MINUTES_FROM_S 120 /* shorter times are told in seconds */

bool sleep_sleeps(const struct daemon *d, const struct vi_id *host)
{
    return sleep_is_asleep(sleep_host_of(d->sleep->core, host));
}

/* ---- members and status ---- */

bool sleep_member_next(struct daemon *d, struct sleep_position *pos, struct gossip_member *out)
{
    const struct sleep_host *h;

    if (gossip_member_next(d->gossip, &pos->member, out))
        return true;

    while ((h = sleep_host_at(d->sleep->core, pos->sleeper++)))
        if (sleep_is_asleep(h) && !gossip_member_find(d->gossip, &h->id, out)) {
            *out = (struct gossip_member){.id = h->id, .state = GOSSIP_LEFT};
            snprintf(out->name, sizeof out->name, "%.*s", GOSSIP_NAME_MAX,
                     SLEEP_NAME_OF(d, &h->id));
            return true;
        }
    return false;
}

static const char *reason_of(const struct sleep_host *h, char *out, size_t cap)
{
    bool minutes = h->note.empty_s >= MINUTES_FROM_S;

    if (h->called)
        snprintf(out, cap, "being woken: %s", sleep_call_text(h->called));
    else if (h->failed)
        snprintf(out, cap, "it did not wake");
    else
        snprintf(out, cap, "%s after %u %s without guests",
                 h->note.suspends ? "suspended" : "switched off",
                 h->note.empty_s / (minutes ? 60 : 1), minutes ? "min" : "s");
    return out;
}

void sleep_write_member(struct daemon *d, struct vi_writer *w, const struct gossip_member *m)
{
    const struct sleep_host *h = sleep_host_of(d->sleep->core, &m->id);
    vi_time since = vi_clock_wall() / VI_SEC - h->note.since_s;
    char reason[120], version[MEMBER_VERSION_MAX + 1];

    vi_open_map(w);
    put_id(w, "id", &m->id);
    put_text(w, "name", m->name);
    put_text(w, "state", "asleep");
    put_uint(w, "incarnation", m->incarnation);
    put_bool(w, "self", false);
    if (member_meta_version(m, version))
        put_text(w, "version", version);
    put_text(w, "reason", reason_of(h, reason, sizeof reason));
    put_map(w, "sleep");
    put_number(w, "since", h->note.since_s);
    put_number(w, "for_s", since > 0 ? (double)since : 0);
    put_bool(w, "waking", h->called != SLEEP_NO_CALL);
    put_bool(w, "failed", h->failed);
    put_number(w, "memory_mib", (double)h->note.room.kb / 1024);
    put_number(w, "cpu_pct", h->note.room.pct);
    vi_close(w);
    vi_close(w);
}

static unsigned count_asleep(const struct daemon *d)
{
    const struct sleep_host *h;
    unsigned n = 0;
    for (unsigned i = 0; (h = sleep_host_at(d->sleep->core, i)); i++)
        n += sleep_is_asleep(h);
    return n;
}

void sleep_status_write(struct daemon *d, struct vi_writer *w)
{
    const char *needed = sleep_needed(d);

    if (!strcmp(d->cfg.sleep, "off") && !count_asleep(d))
        return;

    put_map(w, "sleep");
    put_text(w, "by", d->cfg.sleep);
    put_text(w, "awake_because", needed ? needed : sleep_why_awake(d->sleep->core, daemon_now()));
    put_uint(w, "asleep", count_asleep(d));
    vi_close(w);
}

/* ---- wake ---- */

/* A host's new note may come before the news that it is a member again. */
static bool sleeps_or_wakes(const struct sleep_host *h)
{
    return h->note.state == SLEEP_ASLEEP || (h->woke_at && daemon_now() - h->woke_at < VI_MIN);
}

/* Finds the host that a call names: one that sleeps, or else one that lives. False: the call has
 * been answered with an error. */
static bool named(struct daemon *d, struct rpc_call *call, struct vi_id *id)
{
    const char *text = rpc_text(call, "host");
    char name[CERT_NAME_MAX + 1];
    const struct sleep_host *h;
    unsigned found = 0;
    size_t compared;

    /* `violin members` shows only the beginning of a long name. */
    compared = strlen(text) == GOSSIP_NAME_MAX ? GOSSIP_NAME_MAX : sizeof name;
    for (unsigned i = 0; (h = sleep_host_at(d->sleep->core, i)); i++)
        if (sleeps_or_wakes(h) && (!strncmp(text, sleep_name(d, &h->id, name), compared) ||
                                   !strcmp(text, ID_TEXT_OF(&h->id)))) {
            *id = h->id;
            found++;
        }
    if (found == 1 || (!found && !net_member_by_name(d, NULL, text, id)))
        return true;

    rpc_error(call, found ? VI_EEXIST : VI_ENOTFOUND,
              found ? "more than one sleeping host is called `%s`; give its whole id (`violin "
                      "members --json` shows it)"
                    : "no sleeping host is called `%s`; `violin members --state asleep` shows them",
              text);
    return false;
}

static void answer(struct daemon *d, struct rpc_call *call, const struct vi_id *id)
{
    const struct sleep_host *h = sleep_host_of(d->sleep->core, id);
    bool awake = !sleep_announced(d, id);

    struct vi_writer *w = rpc_begin_map(call);
    put_text(w, "host", SLEEP_NAME_OF(d, id));
    put_bool(w, "awake", awake);
    put_bool(w, "waking", !awake && h->called);
    rpc_end(call);
}

void sleep_do_wake(struct daemon *d, struct rpc_call *call)
{
    struct sleep_event ev = {.kind = SLEEP_EV_WAKE};
    int err;

    if (!named(d, call, &ev.host))
        return;

    err = sleep_step(d->sleep->core, daemon_now(), &ev);
    if (err == VI_EUNSUPPORTED)
        rpc_error(call, err,
                  "no awake host can wake %s by Wake-on-LAN or `power-on`: switch it on by hand",
                  SLEEP_NAME_OF(d, &ev.host));
    else if (err == VI_ESTATE)
        rpc_error(call, err, "this host is about to sleep itself: give the order on another one");
    else if (err == VI_EFULL)
        rpc_error(call, err, "this host is waking many hosts already: try again when they are up");
    else
        answer(d, call, &ev.host);
}

void sleep_do_wake_show(struct daemon *d, struct rpc_call *call)
{
    struct vi_id id;
    if (named(d, call, &id))
        answer(d, call, &id);
}
