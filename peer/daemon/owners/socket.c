/* The owners' socket: who may connect, who the owner is, and all that an owner may call. */
#include "peer/daemon/owners/internal.h"

#include <pwd.h>
#include <sodium.h>
#include <stdio.h>
#include <string.h>

#include "peer/base/index/lists.h"
#include "peer/base/text.h"
#include "peer/daemon/operations/operations.h"
#include "peer/daemon/core/rpc_takes.h"

/* ---- logging in ---- */

const struct env *owner_env(struct daemon *d, const struct owner_session *s, bool changes)
{
    const struct env *e = envs_by_id(d, &s->env);

    if (!e || e->removed || strcmp(e->def.home, d->me.cert.domain) ||
        !(grant_has_key(&e->grant, s->key) || grant_has_start_key(&e->grant, s->key)))
        return NULL;
    return changes && grant_has_ended(&e->grant, vi_clock_wall()) ? NULL : e;
}

/* Counts the key's environments of this name, or of any. s gets the last one. */
static unsigned find_envs(struct daemon *d, struct owner_session *s, const char *name, char *names,
                          size_t cap)
{
    struct owner_session tried = *s;
    unsigned n = 0;

    for (const struct env *e = envs_first(d); e; e = envs_next(d, e)) {
        tried.env = e->def.id;
        if (!owner_env(d, &tried, false))
            continue;

        vi_text_item(names, cap, ", ", "%s", e->def.name);
        if (!name[0] || !strcmp(name, e->def.name)) {
            *s = tried;
            n++;
        }
    }
    return n;
}

static bool read_key(struct rpc_call *call, uint8_t key[GRANT_KEY_SIZE])
{
    char text[2 * GRANT_KEY_SIZE + 1];
    size_t len;
    if (!rpc_copy_text(call, "key", text, sizeof text))
        return false;

    if (sodium_hex2bin(key, GRANT_KEY_SIZE, text, strlen(text), NULL, &len, NULL) ||
        len != GRANT_KEY_SIZE)
        return rpc_refuse(call, VI_EINVAL, "`key` must be a SHA-256 hash in hexadecimal");
    return true;
}

/* sshd asks before the client has proved anything, so an unknown key leaves no record. */
static void do_key(struct daemon *d, struct rpc_call *call)
{
    struct owner_session s = {0};
    char names[DAEMON_NAME] = "";
    if (!read_key(call, s.key))
        return;

    put_bool(rpc_begin_map(call), "known", find_envs(d, &s, "", names, sizeof names) > 0);
    rpc_end(call);
}

static void welcome(struct rpc_call *call, const struct env *e)
{
    char warning[1][WARNING_TEXT];
    struct vi_writer *w = rpc_begin_map(call);

    put_text(w, "name", e->def.name);
    put_texts(w, "warnings", warning, grant_say_end(e, warning[0], sizeof warning[0]));
    rpc_end(call);
}

static void do_login(struct daemon *d, struct rpc_call *call)
{
    const char *name = rpc_text(call, "name");
    char names[400] = "", fingerprint[FINGERPRINT_TEXT];
    struct owner_session s = {0}, *session = rpc_session(call);
    struct rpc_caller by = {.host = ""};

    *session = s;
    if (!read_key(call, s.key) || !rpc_copy_text(call, "address", by.address, sizeof by.address))
        return;

    unsigned n = find_envs(d, &s, name, names, sizeof names);
    const struct env *e = n == 1 ? envs_by_id(d, &s.env) : NULL;
    snprintf(by.user, sizeof by.user, "%s (%s)", e ? e->grant.owner : "an owner",
             grant_fingerprint(s.key, fingerprint));
    rpc_identify(call, &by);

    if (!names[0]) {
        rpc_error(call, VI_EAUTH, "your key has no grant: ask the operator");
    } else if (!n) {
        rpc_error(call, VI_EAUTH, "you have no environment `%s`: use %s", name, names);
    } else if (!e) {
        rpc_error(call, VI_EINVAL, "which of %s? Add `--env NAME`", names);
    } else {
        *session = s;
        welcome(call, e);
    }
}

/* ---- the table ---- */

/* What is called for the owner leaves the audit record. */
#define CHANGES (RPC_CHANGES | RPC_UNRECORDED)

/* What has no row is refused. After the end date, so is what CHANGES. */
const struct rpc_entry owner_methods[] = {
    {"owner.key", do_key, RPC_READ, TAKES(NEEDED("key"))},
    {"owner.login", do_login, RPC_READ, TAKES(NEEDED("key"), TEXT("name"), TEXT("address"))},
    {"retry", operations_do_retry, RPC_READ, TAKES(NUMBER("timeout_s", OPERATION_WAIT_MAX_S))},
    {"env.show", owner_do_show, RPC_READ, TAKES(TEXT("name"))},
    {"locate", owner_do_locate, CHANGES, TAKES(NEEDED("guest"))}, /* a console waits by it */
    {"usage", owner_do_usage, RPC_READ, TAKES(TEXT("env"), TEXT("since"), TEXT("until"))},
    {"queue", owner_do_queue, RPC_READ, NULL},
    {"explain", owner_do_explain, RPC_READ, NULL},
    {"operation.wait", owner_do_wait, RPC_READ, TAKES(NEEDED("id"), NUMBER("after", UINT64_MAX))},
    {"env.resize", owner_do_resize, CHANGES,
     TAKES(TEXT("env"), NUMBER("guests", UINT32_MAX), FLAG("only"), FLAG("force"),
           TEXT("surplus_id"))},
    {"env.start", owner_do_env, CHANGES,
     TAKES(TEXT("name"), LONG_NAME("nodes"), NUMBER("run_time_s", ENV_RUN_TIME_MAX))},
    {"env.stop", owner_do_env, CHANGES,
     TAKES(TEXT("name"), LONG_NAME("nodes"), FLAG("force"), FLAG("save"))},
    {"guest.start", owner_do_guest, CHANGES, TAKES(NEEDED("guest"))},
    {"guest.stop", owner_do_guest, CHANGES, TAKES(NEEDED("guest"), FLAG("force"), FLAG("save"))},
    {"guest.reboot", owner_do_guest, CHANGES, TAKES(NEEDED("guest"))},
    {"guest.remove", owner_do_remove, CHANGES, TAKES(NEEDED("guest"), FLAG("check"))},
    {"guest.snapshots", owner_do_snapshots, RPC_READ, TAKES(NEEDED("guest"))},
    {"guest.snapshot", owner_do_snapshot, CHANGES, TAKES(NEEDED("guest"), TEXT("snapshot"))},
    {"guest.snapshot.remove", owner_do_snapshot, CHANGES, TAKES(NEEDED("guest"), TEXT("snapshot"))},
    {"guest.rollback", owner_do_snapshot, CHANGES, TAKES(NEEDED("guest"), TEXT("snapshot"))},
    {"guest.console", owner_do_console, CHANGES,
     TAKES(NEEDED("guest"), NUMBER("position", INT64_MAX))},
    {"console.join", owner_do_join, CHANGES, TAKES(TEXT("host"), TEXT("ticket"))},
    {.name = NULL}};

static bool names_another(struct rpc_call *call, const char *key, const struct env *e)
{
    return vi_has_field(rpc_params(call), key) && !vi_field_is(rpc_params(call), key, e->def.name);
}

static bool is_for_start_keys(const char *method)
{
    static const char *const methods[] = {"retry",    "operation.wait", "env.show",
                                          "queue",    "explain",        "env.start",
                                          "env.stop", "guest.start",    "guest.stop"};

    return vi_word_among(methods, method);
}

static bool allows(struct daemon *d, struct rpc_call *call, const struct rpc_entry *m)
{
    const struct owner_session *s = rpc_session(call);
    const struct env *e = owner_env(d, s, false);
    char why[200];
    if (m->method == do_key || m->method == do_login)
        return true;

    if (!e)
        return rpc_refuse(call, VI_EAUTH, "your key has no grant: ask the operator");
    if (!grant_has_key(&e->grant, s->key) && !is_for_start_keys(m->name))
        return rpc_refuse(call, VI_EAUTH, "this key may only show, start and stop");
    if (names_another(call, "name", e) || names_another(call, "env", e))
        return rpc_refuse(call, VI_EAUTH, "your grant is only for %s", e->def.name);
    if (m->access & RPC_CHANGES && grant_has_ended(&e->grant, vi_clock_wall()))
        return rpc_refuse(call, VI_EAUTH, "your grant has ended: ask the operator to extend it");
    if (m->access & RPC_CHANGES && envs_may_grant(d, e, why, sizeof why))
        return rpc_refuse(call, VI_EAUTH,
                          "%s may not act for owners: ask the operator for "
                          "a host that has the rights `operate` and `env`",
                          d->me.name);
    return true;
}

static bool admits(const struct daemon *d, uid_t uid)
{
    const struct passwd *account = uid ? getpwnam(d->cfg.owner_user) : NULL;
    return !uid || (account && account->pw_uid == uid);
}

const struct rpc_guard owner_guard = {sizeof(struct owner_session), admits, allows};
