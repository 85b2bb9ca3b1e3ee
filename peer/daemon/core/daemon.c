/* Events, warnings, and the opening and closing of what daemon.h offers. */
#include "peer/daemon/core/internal.h"

#include <errno.h>
#include <signal.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "peer/base/err.h"
#include "peer/base/log.h"
#include "peer/base/text.h"

#define NUMBERS_AGAIN (2 * VI_SEC)

vi_time daemon_now(void)
{
    return vi_clock_boottime();
}

/* ---- events and warnings ---- */

/* Events that somebody should look at, whatever else is logged. */
static enum vi_level level_of(enum event_kind kind)
{
    bool bad = kind == EVENT_OF_WARNING || kind == EVENT_OF_FAILED || kind == EVENT_OF_CONFLICT ||
               kind == EVENT_OF_REVOKED;
    return bad ? VI_LOG_WARN : VI_LOG_INFO;
}

struct event *daemon_event(struct daemon *d, enum event_kind kind, const char *subject,
                           const char *fmt, ...)
{
    static const char *const names[] = {ALL_EVENTS(EVENT_NAME)};
    char text[EVENT_TEXT];
    VI_FORMAT_ARGUMENTS(text, sizeof text, fmt);
    vi_log(level_of(kind), names[kind], "%s", text);
    return events_add(d->services->events, vi_clock_wall(), names[kind], subject, "%s", text);
}

void daemon_event_done(struct daemon *d, const struct event *ev)
{
    uint8_t b[EVENT_BYTES_MAX];
    struct vi_writer w;
    if (!d->services->rpc || !rpc_has_followers(d->services->rpc))
        return;
    vi_writer_init(&w, b, sizeof b);
    event_write(&w, ev);
    if (!w.err)
        rpc_notify(d->services->rpc, "event", b, w.len);
}

void daemon_warn(struct daemon *d, enum warning which, const char *fmt, ...)
{
    char text[WARNING_TEXT] = "";
    if (fmt) {
        VI_FORMAT_ARGUMENTS(text, sizeof text, fmt);
    }
    d->services->lapses[which] = 0;
    if (!strcmp(text, d->services->warnings[which]))
        return;
    memcpy(d->services->warnings[which], text, sizeof text);
    if (text[0])
        daemon_event_done(d, daemon_event(d, EVENT_OF_WARNING, NULL, "%s", text));
}

void daemon_warning_lapses(struct daemon *d, enum warning which)
{
    d->services->lapses[which] = daemon_now() + WARNING_LAPSES;
}

void daemon_warnings_turn(struct daemon *d, vi_time now)
{
    for (unsigned i = 0; i < WARNINGS; i++)
        if (d->services->lapses[i] && now >= d->services->lapses[i])
            daemon_warn(d, i, NULL);
}

void daemon_warn_of_doubts(struct daemon *d, const char *doubts)
{
    int n = (int)strcspn(doubts, "\n");
    if (n)
        daemon_warn(d, WARN_CONFIG, "%.*s%s", n, doubts,
                    doubts[n + 1] ? " (`violin config check` tells more)" : "");
    else
        daemon_warn(d, WARN_CONFIG, NULL);
}

void daemon_stop(struct daemon *d, int status)
{
    if (!d->stopping)
        d->services->exit_status = status;
    d->stopping = true;
}

static void write_history(struct daemon *d, vi_time wall, const uint8_t *b, size_t len)
{
    struct services *s = d->services;
    struct late_record *r;
    if (!store_history_add(d->store, wall, b, len))
        return;

    daemon_warn(d, WARN_STORE, "%s", store_error(d->store));
    if (!store_stalls(d->store) || s->n_late == HISTORY_LATE_MOST || !(r = malloc(sizeof *r + len)))
        return;
    *r = (struct late_record){wall, len};
    memcpy(r->bytes, b, len);
    s->late[s->n_late++] = r;
}

static void write_late_numbers(struct daemon *d, vi_time now)
{
    struct services *s = d->services;
    if (now < s->next_numbers)
        return;

    s->next_numbers = now + NUMBERS_AGAIN;
    for (struct late_number *n = s->number; n < s->number + NUMBERS_LATE_MOST; n++)
        if (n->name)
            daemon_keep_number(d, n->name, n->value);
}

void daemon_store_turn(struct daemon *d, vi_time now)
{
    struct services *s = d->services;
    unsigned n = s->n_late;
    bool was = s->stalled;

    daemon_journal_turn(d, now);
    s->stalled = store_stalls(d->store);
    if (s->stalled && !daemon_warning(d, WARN_STORE)[0])
        daemon_warn(d, WARN_STORE, "%.150s can't be written: its disk stalls; see `dmesg`",
                    d->cfg.state_dir);
    if (was)
        s->next_numbers = 0;
    if (!s->stalled)
        write_late_numbers(d, now);
    if (s->stalled || !(was || n))
        return;

    daemon_warn(d, WARN_STORE, NULL);
    s->n_late = 0;
    for (unsigned i = 0; i < n; i++) {
        struct late_record *r = s->late[i];
        write_history(d, r->wall, r->bytes, r->len);
        free(r);
    }
}

void daemon_history(struct daemon *d, const struct event *ev)
{
    uint8_t b[EVENT_BYTES_MAX];
    struct vi_writer w;
    daemon_event_done(d, ev);
    if (history_again(&d->services->said, daemon_now(), ev))
        return;
    vi_writer_init(&w, b, sizeof b);
    event_write(&w, ev);
    if (!w.err)
        write_history(d, ev->wall, b, w.len);
}

int daemon_store_check(struct daemon *d, int err)
{
    if (err)
        daemon_warn(d, WARN_STORE, "%s", store_error(d->store));
    return err;
}

int daemon_store_put(struct daemon *d, enum store_kind kind, const struct vi_id *key,
                     const void *value, size_t len)
{
    return daemon_store_check(d, store_put(d->store, kind, key, value, len));
}

int daemon_store_delete(struct daemon *d, enum store_kind kind, const struct vi_id *key)
{
    return daemon_store_check(d, store_delete(d->store, kind, key));
}

void daemon_keep_number(struct daemon *d, const char *name, int64_t value)
{
    struct late_number *late = d->services->number, *place = NULL;
    for (struct late_number *n = late; n < late + NUMBERS_LATE_MOST; n++) {
        if (n->name && !strcmp(n->name, name))
            n->name = NULL;
        if (!n->name && !place)
            place = n;
    }
    if (!store_set_number(d->store, name, value))
        return;

    daemon_warn(d, WARN_STORE, "%s", store_error(d->store));
    if (place)
        *place = (struct late_number){name, value};
}

const char *daemon_warning(const struct daemon *d, unsigned which)
{
    return d->services->warnings[which];
}

const char *daemon_warning_name(unsigned which)
{
    static const char *const name[WARNINGS] = {[WARN_HYPERVISOR] = "hypervisor",
                                               [WARN_STORE] = "store",
                                               [WARN_REFUSED] = "session",
                                               [WARN_REVOKED] = "revoked",
                                               [WARN_CERT] = "certificate",
                                               [WARN_ROLLOVER] = "authority",
                                               [WARN_HANDOVER] = "handover",
                                               [WARN_MAC] = "mac",
                                               [WARN_GUEST] = "guest",
                                               [WARN_ASIDE] = "network",
                                               [WARN_FEDERATION] = "federation",
                                               [WARN_REPLICA] = "replica",
                                               [WARN_RECOVERY] = "recovery",
                                               [WARN_GRANT] = "grant",
                                               [WARN_ENVMOVE] = "envmove",
                                               [WARN_ENVMAKE] = "start",
                                               [WARN_CONFLICT] = "conflict",
                                               [WARN_ATTACH] = "devices",
                                               [WARN_LIMIT] = "limit",
                                               [WARN_DATAPATH] = "datapath",
                                               [WARN_DRAIN] = "drain",
                                               [WARN_PLACEMENT] = "placement",
                                               [WARN_SLEEP] = "sleep",
                                               [WARN_IMAGE] = "image",
                                               [WARN_DOM0] = "dom0",
                                               [WARN_COPY] = "copy",
                                               [WARN_START] = "start",
                                               [WARN_NAMESAKE] = "namesake",
                                               [WARN_EDIT] = "edit",
                                               [WARN_LOST] = "xl",
                                               [WARN_CREATE] = "create",
                                               [WARN_RULE] = "rule",
                                               [WARN_QUEUE] = "queue",
                                               [WARN_GIVEN] = "given",
                                               [WARN_HALTED] = "halted",
                                               [WARN_EXPOSED] = "unprotected",
                                               [WARN_ABSENT] = "absent",
                                               [WARN_AWAY] = "absent",
                                               [WARN_PARTNER] = "partner",
                                               [WARN_MODE] = "mode",
                                               [WARN_CRASHED] = "crashed",
                                               [WARN_OOM] = "oom",
                                               [WARN_GUARANTEE] = "guarantee",
                                               [WARN_SLOW] = "standby",
                                               [WARN_DIFFERS] = "verify",
                                               [WARN_PRIMARIES] = "primary",
                                               [WARN_SHORTAGE] = "shortage",
                                               [WARN_ROOM] = "room",
                                               [WARN_POOL] = "pool",
                                               [WARN_WATCHDOG] = "watchdog",
                                               [WARN_CONFIG] = "settings",
                                               [WARN_RESTART] = "settings"};
    return name[which] ? name[which] : "other";
}

struct events *daemon_events(const struct daemon *d)
{
    return d->services->events;
}

int daemon_exit_status(const struct daemon *d)
{
    return d->services->exit_status;
}

struct services *daemon_services_new(void)
{
    return calloc(1, sizeof(struct services));
}

int daemon_open(struct daemon *d, char *why, size_t cap)
{
    int err = identity_load(&d->me, d->cfg.state_dir, why, cap);
    if (err) /* no second try mends a key or a certificate */
        return VI_EINVAL;
    d->services->events = events_new((unsigned)d->cfg.events_kept);
    if (!d->services->events)
        return VI_ENOMEM;
    err = store_open_whole(&d->store, d->cfg.state_dir, why, cap);
    if (err)
        return err;

    store_use_log(d->store);
    return daemon_journal_open(d, why, cap);
}

int daemon_rpc_open(struct daemon *d, const struct rpc_entry *methods, char *why, size_t cap)
{
    d->services->rpc = rpc_open(&d->loop, d->cfg.socket, d->cfg.group, methods, d, why, cap);
    return d->services->rpc ? 0 : VI_EIO;
}

void daemon_rpc_close(struct daemon *d)
{
    rpc_close(d->services->rpc);
}

void daemon_journal_close(struct daemon *d)
{
    journal_close(d->services->journal);
}

void daemon_close(struct daemon *d)
{
    store_close(d->store);
    events_free(d->services->events);
    for (unsigned i = 0; i < d->services->n_late; i++)
        free(d->services->late[i]);
    free(d->services);
}
