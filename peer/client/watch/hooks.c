/* The process that runs the executables of `hooks-dir` on each event: `violin hooks`, which the
 * supervisor starts. It follows the events at the control socket as any other client, so a slow
 * hook delays only other hooks.
 *
 * Events are handed out one after another in their order, each to all hooks in the order of their
 * names. If hooks are slower than events come, the peer's list of events is the queue, and what has
 * fallen out of it is skipped. */
#include <errno.h>
#include <fcntl.h>
#include <grp.h>
#include <pwd.h>
#include <signal.h>
#include <stdlib.h>
#include <string.h>
#include <sys/mman.h>
#include <sys/prctl.h>
#include <unistd.h>

#include "peer/base/clock.h"
#include "peer/base/log.h"
#include "peer/common/doctor/hooks.h"
#include "peer/client/watch/hook_run.h"
#include "peer/client/watch/watch.h"

#define HOOKS_USER "violin-hooks"
#define LOOK_EVERY 3 /* seconds between two looks for a peer, or for the first hook */
#define STRIKES    3 /* so often in a row a hook may exceed its time */
#define REST       (10 * VI_MIN)
#define BATCH      1000 /* events */
#define REFUSED    (-1)
#define SLIP       VI_SEC /* two processes that start together may differ by that */

/* What is remembered of a hook between events. */
struct known {
    char path[PATH_MAX];
    int strikes; /* REFUSED: the log says why it isn't run */
    vi_time rests_until;
};

struct runner {
    const struct config *c;
    FILE *event; /* in memory; each hook gets it as its standard input */
    uid_t owner; /* who may own hooks beside root */
    struct hooks hooks;
    struct known known[HOOKS_MOST + 1];
    char host[100];
    uint64_t last; /* number of the latest event that was handed out */
    vi_time since; /* there was no hook until then */
    /* Only with `begun`: `last` is of the peer that was started at this time. */
    bool begun;
    vi_time peer_started;
};

/* ---- the rights ---- */

/* Never the peer's user, who can read its keys. The package makes the first of these. */
static const char *usual_user(const struct config *c)
{
    if (getpwnam(HOOKS_USER))
        return HOOKS_USER;
    return strcmp(c->user, "nobody") ? "nobody" : "daemon";
}

/* The peer's group may read through the control socket, as this process and its hooks do. New
 * privileges stay possible, since a mail program may need them (setgid). */
static bool drop_rights(const struct config *c)
{
    const char *name = c->hooks_user[0] ? c->hooks_user : usual_user(c);
    const struct passwd *p = getpwnam(name);
    const struct group *g = getgrnam(c->group);
    if (geteuid() != 0)
        return true;
    if (!p) {
        vi_log(VI_LOG_ERROR, "hooks", "no hook is run: there is no user `%s`; set `hooks-user`",
               name);
        return false;
    }
    uid_t uid = p->pw_uid;
    gid_t own = p->pw_gid, gid = uid && g ? g->gr_gid : own;
    if (initgroups(name, own) || setresgid(gid, gid, gid) || setresuid(uid, uid, uid)) {
        vi_log(VI_LOG_ERROR, "hooks", "no hook is run: can't become %s: %s", name, strerror(errno));
        return false;
    }
    return true;
}

static void on_end(int number)
{
    (void)number;
    hook_run_end();
    _exit(0);
}

/* ---- one event ---- */

static struct known *known_of(struct runner *r, const char *path)
{
    struct known *spare = &r->known[0];
    for (unsigned i = 0; i <= HOOKS_MOST; i++) {
        if (!strcmp(r->known[i].path, path))
            return &r->known[i];
        if (!r->known[i].path[0])
            spare = &r->known[i];
    }
    memset(spare, 0, sizeof *spare);
    snprintf(spare->path, sizeof spare->path, "%s", path);
    return spare;
}

static void run_one(struct runner *r, const struct hook *h, const char *kind)
{
    struct known *k = known_of(r, h->path);
    struct hook_order o = {.path = h->path,
                           .kind = kind,
                           .host = r->host,
                           .input = fileno(r->event),
                           .timeout_s = r->c->hooks_timeout};
    if (h->why[0]) {
        if (k->strikes != REFUSED)
            vi_log(VI_LOG_WARN, "hooks", "%s isn't run: %s", h->path, h->why);
        k->strikes = REFUSED;
        return;
    }
    if (k->strikes == REFUSED)
        k->strikes = 0;
    if (vi_clock_boottime() < k->rests_until)
        return;
    k->strikes = hook_run(&o) == HOOK_KILLED ? k->strikes + 1 : 0;
    if (k->strikes < STRIKES)
        return;
    vi_log(VI_LOG_WARN, "hooks", "%s isn't run for %d min, because it never ends in time", h->path,
           (int)(REST / VI_MIN));
    k->strikes = 0;
    k->rests_until = vi_clock_boottime() + REST;
}

static void hand_out(struct runner *r, const msgpack_object *event)
{
    char kind[32];
    cli_format_value(cli_get(event, "kind"), CLI_TEXT, kind, sizeof kind);
    rewind(r->event);
    cli_json_write(r->event, event);
    fputc('\n', r->event);
    if (fflush(r->event) || ftruncate(fileno(r->event), ftell(r->event)))
        return;
    hooks_read(&r->hooks, r->c->hooks_dir, r->owner);
    for (unsigned i = 0; i < r->hooks.n; i++)
        run_one(r, &r->hooks.hook[i], kind);
}

/* ---- all events ---- */

/* Hands out what has happened since the last time. Returns false if the peer is gone. */
static bool catch_up(struct runner *r, struct cli_client *c)
{
    msgpack_object events;
    do {
        const struct cli_param *p =
            CLI_PARAMS(P_NUMBER("after", r->last), P_NUMBER("limit", BATCH));
        if (cli_call(c, "events", p, &events))
            return false;
        for (uint32_t i = 0; i < cli_length(&events); i++) {
            const msgpack_object *e = &events.via.array.ptr[i];
            uint64_t seq = (uint64_t)cli_get_number(e, "seq", 0);
            if (seq > r->last + 1)
                vi_log(VI_LOG_WARN, "hooks",
                       "%llu event(s) came too fast for the hooks, and are "
                       "skipped",
                       (unsigned long long)(seq - r->last - 1));
            r->last = seq;
            hand_out(r, e);
        }
    } while (cli_length(&events));
    return true;
}

/* Where to begin: with all events of a peer that was started since we last knew one, and else with
 * the next one. */
static bool begin(struct runner *r, struct cli_client *c)
{
    msgpack_object s;
    vi_time started;
    if (cli_call(c, "events.follow", NULL, &s) || cli_call(c, "status", NULL, &s))
        return false;
    cli_get_text(&s, "host", r->host, sizeof r->host);
    started = vi_clock_boottime() - (vi_time)(cli_get_number(&s, "uptime_s", 0) * 1e6);
    if (started > (r->begun ? r->peer_started : r->since) + (r->begun ? SLIP : -SLIP))
        r->last = 0;
    else if (!r->begun) {
        if (cli_call(c, "events", CLI_PARAMS(P_NUMBER("limit", 1)), &s))
            return false;
        if (cli_length(&s))
            r->last = (uint64_t)cli_get_number(&s.via.array.ptr[0], "seq", 0);
    }
    r->begun = true;
    r->peer_started = started;
    return true;
}

static void follow(struct runner *r)
{
    struct cli_client c;
    msgpack_object event;
    cli_client_init(&c, r->c->socket);
    c.silent = true;
    if (begin(r, &c))
        while (catch_up(r, &c) && !cli_notification(&c, "event", &event))
            ;
    cli_disconnect(&c);
}

int watch_hooks(const struct config *c)
{
    struct runner *r = calloc(1, sizeof *r);
    if (!r || !(r->event = fdopen(memfd_create("violin-event", MFD_CLOEXEC), "w"))) {
        free(r);
        return CLI_FAILED;
    }
    r->c = c;
    r->owner = geteuid();
    r->since = vi_clock_boottime();
    if (!drop_rights(c)) {
        free(r);
        return CLI_CONFIGURATION;
    }
    signal(SIGTERM, on_end);
    signal(SIGINT, on_end);
    (void)prctl(PR_SET_PDEATHSIG, SIGTERM, 0, 0, 0);
    for (;; sleep(LOOK_EVERY)) {
        hooks_read(&r->hooks, c->hooks_dir, r->owner);
        if (r->hooks.n)
            follow(r);
        else {
            r->since = vi_clock_boottime();
            r->begun = false;
        }
    }
}
