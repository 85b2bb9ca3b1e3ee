/* See audit.h. */
#include "peer/daemon/core/audit.h"

#include <pwd.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/socket.h>

#include "peer/base/array.h"
#include "peer/base/err.h"
#include "peer/base/fields.h"
#include "peer/base/index/lists.h"
#include "peer/base/text.h"
#include "peer/daemon/core/internal.h"

struct audit {
    struct daemon *d;
    struct rpc_caller by;
    bool changes;
    bool searches;  /* the command tries other hosts if this one lacks the guest or disk */
    bool has_input; /* its error may quote a secret */
    bool repeats;
    bool clones; /* it is one of the calls of which `guest clone` consists */
    char method[32], subject[EVENT_SUBJECT], env[EVENT_SUBJECT], target[EVENT_SUBJECT];
    char details[120];
};

static const struct audit_hooks *hooks;

void audit_use(const struct audit_hooks *h)
{
    hooks = h;
}

/* ---- who ---- */

struct rpc_caller audit_identify(int fd)
{
    struct rpc_caller c = {.user = "root"};
    struct ucred cred = {.uid = (uid_t)-1};
    socklen_t len = sizeof cred;

    (void)getsockopt(fd, SOL_SOCKET, SO_PEERCRED, &cred, &len);
    const struct passwd *pw = cred.uid ? getpwuid(cred.uid) : NULL;
    if (pw)
        snprintf(c.user, sizeof c.user, "%s", pw->pw_name);
    else if (cred.uid)
        snprintf(c.user, sizeof c.user, "uid %u", (unsigned)cred.uid);
    return c;
}

void audit_take_login(struct rpc_caller *c, struct vi_reader params)
{
    char login[33];

    if (*vi_field_text(params, "login", login, sizeof login) && strcmp(login, c->user))
        vi_text_add(c->user, sizeof c->user, " (%s)", login);
    vi_field_text(params, "address", c->address, sizeof c->address);
}

/* ---- on what ---- */

/* A caller's text must not pass for a further line of the log. */
static char *printable(char *text)
{
    vi_text_make_printable(text);
    return text;
}

/* Every member of the peer's group reads the history. */
static bool is_secret(const char *key)
{
    static const char *const keys[] = {"user_data", "cmdline", "ssh_keys", "text",
                                       "card",      "ticket",  "stream",   "added_keys"};
    return vi_word_among(keys, key);
}

/* A clone's backup goes without the disks that the pool clones. */
static bool is_inside_clone(const char *key)
{
    return !strcmp(key, "clone") || !strcmp(key, "to") || !strcmp(key, "without");
}

/* For the others, 0 is the same as leaving them out. */
static bool zero_matters(const char *method, const char *key)
{
    static const char *const setters[] = {"env.grant", "env.limit", "env.memory", "env.migration"};

    return vi_word_among(setters, method) || !strcmp(key, "allow") || !strcmp(key, "guests") ||
           !strcmp(key, "min_mib") || !strcmp(key, "run_time_s") || !strcmp(key, "priority") ||
           !strcmp(key, "start_order") || !strcmp(key, "start_delay_s");
}

/* Returns the name of the parameter that has it, or "". */
static const char *find_subject(struct audit *a, struct vi_reader params)
{
    static const char *const keys[] = {"guest", "name",   "disk", "image",
                                       "host",  "domain", "id",   "env"};
    for (unsigned i = 0; i < ARRAY_SIZE(keys); i++)
        if (*vi_field_text(params, keys[i], a->subject, sizeof a->subject))
            return keys[i];
    return "";
}

/* Such as the guests of a rule. */
static char *join_texts(struct vi_items items, char *out, size_t cap)
{
    out[0] = '\0';
    while (vi_items_next(&items)) {
        char text[EVENT_SUBJECT];

        vi_read_cstr(&items.item, text, sizeof text);
        if (!items.item.err)
            vi_text_item(out, cap, ",", "%s", text);
    }
    return out;
}

static void list_details(struct audit *a, struct vi_reader params, const char *but)
{
    struct vi_reader r = params;

    for (uint32_t n = vi_read_map(&r, 64); n > 0 && !r.err; n--) {
        char key[32], text[EVENT_SUBJECT];

        vi_read_cstr(&r, key, sizeof key);
        vi_read_skip(&r);
        if (r.err || !strcmp(key, but) || is_secret(key) || (a->clones && is_inside_clone(key)))
            continue;

        double number = vi_field_flag(params, key) ? 1 : vi_field_number(params, key);
        if (*vi_field_text(params, key, text, sizeof text) ||
            *join_texts(vi_field_items(params, key), text, sizeof text))
            vi_text_item(a->details, sizeof a->details, " ", "%s=%s", key, text);
        else if (number || zero_matters(a->method, key))
            vi_text_item(a->details, sizeof a->details, " ", "%s=%.15g", key, number);
    }
}

static void find_env(struct audit *a)
{
    const char *env = hooks->env_of(a->d, a->subject);
    snprintf(a->env, sizeof a->env, "%s", env ? env : "");
}

static void name_subject(struct audit *a)
{
    struct vi_id id;
    const char *name = vi_id_parse(&id, a->subject) ? NULL : hooks->name_of(a->d, &id);
    if (name)
        snprintf(a->subject, sizeof a->subject, "%s", name);
}

/* A method that doesn't take `check` ignores it, and does its work. */
static bool is_dry_run(const struct rpc_entry *e, struct vi_reader params)
{
    return rpc_takes(e, "check") &&
           (vi_field_number(params, "check") || vi_field_flag(params, "check"));
}

/* Some clients put the map into an array. */
static struct vi_reader map_in(struct vi_reader params)
{
    if (vi_read_peek(&params) == VI_WIRE_ARRAY)
        (void)vi_read_array(&params, 1);
    return params;
}

static struct vi_reader order_in(struct vi_reader r)
{
    for (uint32_t n = vi_read_map(&r, 64); n > 0 && !vi_read_key(&r, "params"); n--) {
        vi_read_skip(&r);
        vi_read_skip(&r);
    }
    return r;
}

struct audit *audit_begin(struct daemon *d, const struct rpc_caller *by, const struct rpc_entry *e,
                          struct vi_reader params, const struct vi_id *target)
{
    struct audit *a = hooks ? calloc(1, sizeof *a) : NULL;
    if (!a)
        return NULL;

    params = map_in(params);
    snprintf(a->method, sizeof a->method, "%s", e->name);
    if (!strcmp(e->name, "operation.start")) { /* its refusal is one of the order in it */
        vi_field_text(params, "method", a->method, sizeof a->method);
        params = order_in(params);
    }

    const char *key = find_subject(a, params);
    a->d = d;
    a->by = *by;
    a->changes = e->access & RPC_CHANGES && !(e->access & RPC_UNRECORDED) && !is_dry_run(e, params);
    a->searches = !target && !by->host[0] && (!strcmp(key, "guest") || !strcmp(key, "disk"));
    a->clones = rpc_takes(e, "clone") &&
                (vi_field_number(params, "clone") || vi_field_flag(params, "clone"));
    a->has_input = vi_has_field(params, "user_data");
    if (target)
        snprintf(a->target, sizeof a->target, "%s", hooks->host_name(d, target));

    list_details(a, params, key);
    if (!strcmp(key, "guest"))
        find_env(a);
    name_subject(a);
    if (!strcmp(key, "env") || (!strcmp(key, "name") && !strncmp(a->method, "env.", 4)))
        memcpy(a->env, a->subject, sizeof a->env);
    return a;
}

void audit_set_subject(struct audit *a, const char *subject)
{
    if (a && !a->subject[0])
        snprintf(a->subject, sizeof a->subject, "%s", subject);
}

/* ---- the record ---- */

static void say(const struct audit *a, char *out, size_t cap)
{
    snprintf(out, cap, "%s", a->by.user);
    if (a->by.address[0])
        vi_text_add(out, cap, " from %s", a->by.address);
    vi_text_item(out, cap, " on ", "%s orders `%s`", a->by.host, a->method);
    if (a->subject[0])
        vi_text_add(out, cap, " for %s", a->subject);
    if (a->target[0])
        vi_text_add(out, cap, " at %s", a->target);
    if (a->clones)
        vi_text_add(out, cap, " as a step of `guest clone`");
}

static bool was_just_said(struct services *s, const char *text)
{
    uint64_t sum = vi_bucket(text, strlen(text));
    if (sum == s->last_refusal && daemon_now() - s->last_refusal_at < VI_MIN)
        return true;

    s->last_refusal = sum;
    s->last_refusal_at = daemon_now();
    return false;
}

static void add_word(struct event *ev, const char *name, char *value)
{
    if (value[0])
        event_word(ev, name, printable(value));
}

static void record(struct audit *a, int err, const char *why)
{
    struct services *s = a->d->services;
    const char *result = !err ? "accepted" : err == VI_EAUTH ? "denied" : "failed";
    char text[EVENT_TEXT];

    if (!a->by.host[0])
        snprintf(a->by.host, sizeof a->by.host, "%s", a->d->me.name);
    say(a, text, sizeof text);
    if (a->details[0])
        vi_text_add(text, sizeof text, " (%s)", a->details);
    if (err)
        vi_text_add(text, sizeof text, ": %s: %s", result, why);
    if (err && a->repeats && was_just_said(s, text))
        return;

    struct event *ev =
        daemon_event(a->d, EVENT_OF_AUDIT, printable(a->subject), "%s", printable(text));
    event_word(ev, "result", result);
    add_word(ev, "method", a->method);
    add_word(ev, "user", a->by.user);
    add_word(ev, "address", a->by.address);
    add_word(ev, "origin", a->by.host);
    add_word(ev, "environment", a->env);
    add_word(ev, "target", a->target);
    if (err && !history_takes_refusal(&s->refusals, daemon_now(), ev))
        daemon_event_done(a->d, ev);
    else
        daemon_history(a->d, ev);
}

void audit_end(struct audit *a, int err, const char *why)
{
    if (a && (a->changes || err == VI_EAUTH) && !(a->searches && err == VI_ENOTFOUND)) {
        a->repeats = err == VI_EAGAIN;
        record(a, err, a->has_input ? vi_strerror(err) : why);
    }
    free(a);
}

void audit_outcome(struct daemon *d, const struct rpc_caller *by, const char *method,
                   const char *subject, int err, const char *text)
{
    struct audit a = {.d = d};
    if (!hooks || !by || !by->user[0])
        return;

    a.by = *by;
    snprintf(a.method, sizeof a.method, "%s", method);
    snprintf(a.subject, sizeof a.subject, "%s", subject);
    snprintf(a.details, sizeof a.details, "%s", err ? "" : text);
    if (strncmp(method, "env.", 4))
        find_env(&a);
    else
        memcpy(a.env, a.subject, sizeof a.env);

    name_subject(&a);
    record(&a, err, text);
}

void audit_peer(struct daemon *d, const struct vi_id *from, const char *action, const char *guest,
                int err)
{
    struct audit a = {.d = d, .repeats = true};
    if (!hooks)
        return;

    snprintf(a.by.host, sizeof a.by.host, "%s", hooks->host_name(d, from));
    snprintf(a.method, sizeof a.method, "%s", action);
    if (guest) {
        snprintf(a.subject, sizeof a.subject, "%s", guest);
        find_env(&a);
    }
    record(&a, err, err == VI_EAUTH ? "that host lacks the right" : vi_strerror(err));
}
