/* The operator's methods that give, change, withdraw and list grants. */
#include "peer/daemon/owners/granting.h"

#include <sodium.h>
#include <stdio.h>
#include <string.h>
#include <sys/param.h>

#include "peer/base/text.h"
#include "peer/daemon/envs/named.h"
#include "peer/daemon/envs/tenants.h"

#define UNSAID UINT32_MAX

/* ---- showing ---- */

const char *grant_fingerprint(const uint8_t key[GRANT_KEY_SIZE], char out[FINGERPRINT_TEXT])
{
    size_t at = (size_t)snprintf(out, FINGERPRINT_TEXT, "SHA256:");
    bool is_cut = grant_is_start_key(key);

    sodium_bin2base64(out + at, FINGERPRINT_TEXT - at, key,
                      is_cut ? GRANT_START_KEY_SIZE : GRANT_KEY_SIZE,
                      sodium_base64_VARIANT_ORIGINAL_NO_PADDING);
    vi_text_add(out, FINGERPRINT_TEXT, "%s", is_cut ? "..." : "");
    return out;
}

static void put_limit(struct vi_writer *w, const char *key, uint32_t limit)
{
    if (limit)
        put_uint(w, key, limit);
}

static void write_keys(struct vi_writer *w, const struct env_grant *g, bool only_start)
{
    char text[GRANT_KEYS][FINGERPRINT_TEXT];
    unsigned n = 0;

    for (unsigned i = 0; i < g->n_keys; i++)
        if (grant_is_start_key(g->key[i]) == only_start)
            grant_fingerprint(g->key[i], text[n++]);
    if (n || !only_start)
        put_texts(w, only_start ? "start_keys" : "keys", text, n);
}

void owners_write_grant(struct vi_writer *w, const struct env *e)
{
    const struct env_grant *g = &e->grant;
    if (!g->owner[0])
        return;

    put_map(w, "grant");
    put_text(w, "owner", g->owner);
    write_keys(w, g, false);
    write_keys(w, g, true);

    put_uint(w, "max_guests", g->max_guests);
    put_limit(w, "max_mib", g->max.memory_mib);
    put_limit(w, "max_vcpus", g->max.vcpus);
    put_limit(w, "max_running_vcpus", g->max_running_vcpus);
    put_limit(w, "run_time_s", g->run_time_s);
    put_limit(w, "max_run_time_s", g->max_run_time_s);
    put_limit(w, "max_disk_mib", g->max.disk_mib);
    put_limit(w, "until", g->until);
    put_limit(w, "max_snapshots", g->max_snapshots);
    put_flag(w, "rebuild", g->may_rebuild);
    put_flag(w, "all_guests", !g->guests.only_named);
    put_flag(w, "ended", grant_has_ended(g, vi_clock_wall()));
    vi_close(w);
}

void owners_do_env_grants(struct daemon *d, struct rpc_call *call)
{
    struct vi_writer *w = rpc_begin_array(call);

    for (const struct env *e = envs_first(d); e; e = envs_next(d, e)) {
        if (!e->grant.owner[0])
            continue;
        vi_open_map(w);
        put_text(w, "name", e->def.name);
        put_text(w, "home", e->def.home);
        owners_write_grant(w, e);
        vi_close(w);
    }
    rpc_end(call);
}

void owners_write_status(struct daemon *d, struct vi_writer *w)
{
    unsigned all = 0, owned = 0;

    for (const struct hv_guest *g = host_first(d); g; g = host_next(d, g)) {
        const struct env *e = envs_has_root_qemu(d, g) ? envs_of_guest(d, g) : NULL;
        all += e != NULL;
        owned += envs_if_granted(e, g->name) != NULL;
    }
    if (!all)
        return;

    put_map(w, "root_qemu");
    put_uint(w, "guests", all);
    put_uint(w, "owned", owned);
    vi_close(w);
}

/* ---- the parameters; false: the call has its error ---- */

/* Adds them to those that the grant has. */
static bool read_keys(struct granting *g, const char *text, bool only_start)
{
    uint8_t key[GRANT_KEY_SIZE];
    const char *line;
    size_t len;

    ssh_keys_check(text, "`ssh-key`", &g->found);
    if (g->found.refusal[0] || g->found.n)
        return rpc_refuse(g->call, VI_EINVAL, "%s",
                          g->found.refusal[0] ? g->found.refusal : g->found.warning[0]);

    while ((line = ssh_key_next(&text, &len))) {
        if (!ssh_key_hash(line, key))
            return rpc_refuse(g->call, VI_EINVAL,
                              "a grant can't keep options such as `from=`: give the key alone");
        if (only_start ? grant_has_key(&g->is, key) : grant_has_start_key(&g->is, key))
            return rpc_refuse(g->call, VI_EINVAL,
                              "a key can't be both the owner's and a start key: make another one");
        if (only_start)
            grant_mark_start_key(key);
        if (grant_has_key(&g->is, key))
            continue;
        if (g->is.n_keys == GRANT_KEYS)
            return rpc_refuse(g->call, VI_EFULL, "a grant has at most %d keys", GRANT_KEYS);
        memcpy(g->is.key[g->is.n_keys++], key, sizeof key);
    }
    return true;
}

static bool read_owner(struct granting *g)
{
    char owner[DAEMON_NAME], *keys = g->keys;
    if (!rpc_copy_text(g->call, "owner", owner, sizeof owner) ||
        !rpc_copy_text(g->call, "ssh_keys", keys, sizeof g->keys))
        return false;

    if (owner[0] && !grant_owner_valid(owner))
        return rpc_refuse(g->call, VI_EINVAL,
                          "`%s` can't be an owner's name: use 1 to %d letters, digits and `._-@+`, "
                          "and begin with a letter or digit",
                          owner, GRANT_OWNER - 1);
    if (owner[0] && strcmp(owner, g->is.owner)) { /* nothing of another owner's grant stays */
        g->is = (struct env_grant){.max_guests = UNSAID, .guests.only_named = true};
        memcpy(g->is.owner, owner, strlen(owner) + 1);
    }
    if (!g->is.owner[0] || (!g->is.n_keys && !keys[0]))
        return rpc_refuse(g->call, VI_EINVAL,
                          "a new grant needs `--owner NAME` and `--ssh-key FILE`");
    if (!keys[0])
        return true;

    g->is.n_keys = 0;
    return read_keys(g, keys, false);
}

static bool read_added_keys(struct granting *g)
{
    char keys[sizeof g->keys];

    return rpc_copy_text(g->call, "added_keys", keys, sizeof keys) &&
           (!keys[0] || read_keys(g, keys, false)) &&
           rpc_copy_text(g->call, "start_keys", keys, sizeof keys) &&
           (!keys[0] || read_keys(g, keys, true));
}

/* A limit that the call doesn't name stays. */
static void read_limit(struct rpc_call *call, const char *key, uint32_t *limit)
{
    *limit = (uint32_t)rpc_number_or(call, key, *limit);
}

static bool read_guests(struct granting *g)
{
    char text[2 * sizeof g->included];
    if (!rpc_copy_text(g->call, "include", text, sizeof text))
        return false;
    if (!text[0])
        return true;

    g->is.guests = (struct grant_guests){.only_named = strcmp(text, "all") != 0};
    if (!strcmp(text, "all") || !strcmp(text, "none"))
        return true;

    for (char *rest = text, *name; (name = strtok_r(rest, ", ", &rest));) {
        if (g->n_included == GRANT_NAMED || !grant_name_guest(&g->is.guests, name))
            return rpc_refuse(g->call, VI_EFULL,
                              "a grant names at most %d guests: use `--include all` for more",
                              GRANT_NAMED);
        snprintf(g->included[g->n_included++], HV_NAME_MAX, "%s", name);
    }
    return true;
}

static void read_rights(struct granting *g)
{
    uint32_t rebuild = g->is.may_rebuild;
    read_limit(g->call, "rebuild", &rebuild);

    g->is.may_rebuild = rebuild;
    read_limit(g->call, "max_snapshots", &g->is.max_snapshots);
}

static bool read_user_data(struct granting *g)
{
    if (!rpc_copy_text(g->call, "user_data", g->user_data, sizeof g->user_data))
        return false;

    if (g->user_data[0])
        user_data_check(g->user_data, true, &g->found);
    return true;
}

/* ---- giving and withdrawing ---- */

/* With an explicit number, a grant can be changed while a host is away. */
static void name_missing(struct granting *g, const struct env *e, const struct roster *r)
{
    for (const struct roster_host *h = r->host; h < r->host + r->n_hosts; h++) {
        if (h->reply == ROSTER_ABSENT && g->is.max_guests == UNSAID)
            objections_refuse(&g->found,
                              "%s is absent, so the guests of %s can't be counted: add "
                              "`--max-guests N`",
                              ROSTER_HOST_NAME(r, h), e->def.name);
        else if (h->reply != ROSTER_ANSWERS)
            objections_warn(&g->found, "%s %s, so guests there may exceed the limits",
                            ROSTER_HOST_NAME(r, h), roster_reply_text(h->reply));
    }
}

static void name_unknown(struct granting *g, const struct env *e, const struct roster *r)
{
    for (unsigned k = 0; k < g->n_included; k++) {
        bool exists = false;

        for (unsigned i = 0; i < r->n_rows; i++)
            exists |= !strcmp(r->row[i].is.name, g->included[k]);
        if (!exists)
            objections_warn(&g->found,
                            "%s has no guest `%s` now: create a guest before you include it",
                            e->def.name, g->included[k]);
    }
}

/* A grant must cover what is there. From then on, nothing grows beyond it. */
static void compare(struct granting *g, const struct env *e, const struct roster *r)
{
    struct provision_spec spec;
    bool known = provision_template(e, &spec);
    struct grant_size size = known ? provision_size_of(&spec) : (struct grant_size){0};
    char limit[GRANT_LIMIT_TEXT];
    unsigned highest = 0;

    for (unsigned i = 0; i < r->n_rows; i++) {
        const struct roster_entry *guest = &r->row[i].is;
        if (!vi_id_equal(&guest->env, &g->env) || !grant_covers(&g->is, e->def.name, guest->name))
            continue;

        int number = grant_node_number(e->def.name, guest->name);
        highest = MAX(highest, number > 0 ? (unsigned)number : 0);
        size.memory_mib = MAX(size.memory_mib, guest->max_mib);
        size.vcpus = MAX(size.vcpus, MAX(guest->vcpus, guest->max_vcpus));
        size.disk_mib = MAX(size.disk_mib, guest->max_disk_mib);
    }
    name_missing(g, e, r);
    name_unknown(g, e, r);
    if (g->is.max_guests == UNSAID)
        g->is.max_guests = highest;

    if (grant_is_exceeded(&g->is, highest, &size, limit))
        objections_refuse(&g->found,
                          "%s exceeds %s already: raise that limit, or shrink it first "
                          "(a guest's `max-memory` counts)",
                          e->def.name, limit);
    if (!known)
        objections_warn(&g->found,
                        "%s has no template, so its owner can't grow it: `violin env "
                        "apply` stores one",
                        e->def.name);
}

/* What the grant has covered before stays, so that its keys and its end can always be changed. */
static void judge_exposure(struct granting *g, const struct env *e, const struct roster *r)
{
    bool is_new = strcmp(g->before.owner, g->is.owner) != 0;
    struct provision_spec spec;
    char why[OBJECTION_TEXT];

    for (const struct roster_row *row = r->row; row < r->row + r->n_rows; row++) {
        const char *name = row->is.name;
        bool joins = vi_id_equal(&row->is.env, &g->env) &&
                     grant_covers(&g->is, e->def.name, name) &&
                     (is_new || !grant_covers(&g->before, e->def.name, name));

        if (joins && envs_refuse_exposure(row->is.exposure, name, why, sizeof why))
            objections_refuse(&g->found, "%s", why);
    }

    unsigned of_nodes = (provision_template(e, &spec) ? provision_exposure_of(&spec) : 0) |
                        envs_exposure_of_lan(g->d, e);
    for (const struct roster_host *h = r->host; h < r->host + r->n_hosts; h++) {
        of_nodes |= h->domain[0] ? 0 : h->exposure;
        if (is_new && e->def.bridge[0] && !h->domain[0] && h->reply == ROSTER_SILENT)
            objections_refuse(&g->found, "%s doesn't answer, and may have an address on this LAN",
                              ROSTER_HOST_NAME(r, h));
    }
    if (is_new && envs_refuse_exposure(of_nodes, "a new node", why, sizeof why))
        objections_refuse(&g->found, "%s", why);
}

/* Nobody can tell what the former owner has left on their disks. */
static void judge_inheritance(struct granting *g, const struct env *e, const struct roster *r)
{
    char names[100] = "";

    for (const struct roster_row *row = r->row; row < r->row + r->n_rows; row++)
        if (vi_id_equal(&row->is.env, &g->env) && grant_covers(&g->is, e->def.name, row->is.name))
            vi_text_item(names, sizeof names, ", ", "%s", row->is.name);
    for (const struct roster_host *h = r->host; h < r->host + r->n_hosts; h++)
        if (h->reply != ROSTER_ANSWERS)
            vi_text_item(names, sizeof names, ", ", "any on %s", ROSTER_HOST_NAME(r, h));

    if (names[0] && !g->keeps_guests && grant_passes_on(g, e))
        objections_refuse(&g->found,
                          "the former owner may still get into these guests, and have files there: "
                          "%s. Remove them first, or add `--keep-guests`",
                          names);
}

static void write_guests(struct vi_writer *w, const char *key, const struct env *e,
                         const struct roster *r, bool covered)
{
    put_array(w, key);
    for (unsigned i = 0; i < r->n_rows; i++) {
        const struct roster_entry *guest = &r->row[i].is;
        bool listed_twice = i && vi_id_equal(&guest->id, &r->row[i - 1].is.id); /* it migrates */

        if (vi_id_equal(&guest->env, &e->def.id) && !listed_twice &&
            grant_covers(&e->grant, e->def.name, guest->name) == covered)
            vi_write_str(w, guest->name);
    }
    vi_close(w);
}

/* The template comes first, so that the new owner makes no node from the former one. */
static int store(struct granting *g, struct env *e, char *why, size_t cap)
{
    const struct env_template former = e->template;
    int err = (g->is.owner[0] ? grant_reseed : grant_unseed)(g, e, why, cap);

    /* So the nodes that run already, and those that a resize adds, take turns, too. */
    if (!err && !e->migration.run_time_s)
        err = envs_set_run_time(g->d, e, grant_default_run_time(&g->is, 0), why, cap);
    if (!err)
        err = envs_set_grant(g->d, e, &g->is, why, cap);
    if (err)
        (void)envs_set_template(g->d, e, former.bytes, former.len);
    else
        envs_guard_now(g->d);
    return err;
}

static void on_roster(struct roster *r)
{
    struct granting *g = r->call;
    struct daemon *d = r->arg;
    struct env *e = d->stopping ? NULL : envs_by_id(d, &g->env);
    char why[300] = "";
    if (!e || !grant_equal(&e->grant, &g->before)) {
        rpc_error(g->call, VI_EAGAIN, "the environment has changed meanwhile: try again");
        return;
    }

    compare(g, e, r);
    judge_exposure(g, e, r);
    judge_inheritance(g, e, r);
    if (rpc_failed(g->call, g->found.refusal[0] ? VI_EINVAL : 0, g->found.refusal) ||
        rpc_failed(g->call, store(g, e, why, sizeof why), why))
        return;

    struct vi_writer *w = rpc_begin_map(g->call);
    put_text(w, "name", e->def.name);
    owners_write_grant(w, e);
    write_guests(w, "guests", e, r, true);
    write_guests(w, "other_guests", e, r, false);
    grant_tell_changes(g, e, w);
    put_texts(w, "warnings", g->found.warning, g->found.n);
    d->owners->next_look = 0;
    rpc_end(g->call);
}

void owners_do_env_grant(struct daemon *d, struct rpc_call *call)
{
    const struct env *e = envs_named(d, call);
    struct granting *g;
    char why[300] = "";
    if (!e || rpc_failed(call, envs_may_grant(d, e, why, sizeof why), why) ||
        !(g = rpc_state(call, sizeof *g)))
        return;

    *g = (struct granting){
        .d = d, .call = call, .env = e->def.id, .before = e->grant, .is = e->grant};
    if (!read_owner(g) || !read_added_keys(g) || !read_guests(g) || !read_user_data(g))
        return;

    g->keeps_guests = rpc_flag(call, "keep_guests");
    read_limit(call, "max_guests", &g->is.max_guests);
    read_limit(call, "max_mib", &g->is.max.memory_mib);
    read_limit(call, "max_vcpus", &g->is.max.vcpus);
    read_limit(call, "max_running_vcpus", &g->is.max_running_vcpus);
    read_limit(call, "run_time_s", &g->is.run_time_s);
    read_limit(call, "max_run_time_s", &g->is.max_run_time_s);
    read_limit(call, "max_disk_mib", &g->is.max.disk_mib);
    read_limit(call, "until", &g->is.until);
    read_rights(g);
    if (g->is.max_run_time_s && g->is.run_time_s > g->is.max_run_time_s)
        rpc_error(call, VI_EINVAL, "`--run-time` is longer than `--max-run-time`");
    else if (!remote_ask_roster(d, &(struct roster_question){.env = g->env}, on_roster, g))
        rpc_busy(call);
}

void owners_do_env_ungrant(struct daemon *d, struct rpc_call *call)
{
    struct env *e = envs_named(d, call);
    struct granting *g;
    char why[300] = "";
    if (!e || rpc_failed(call, envs_may_grant(d, e, why, sizeof why), why) ||
        !(g = rpc_state(call, sizeof *g)))
        return;

    *g = (struct granting){.d = d, .call = call, .env = e->def.id, .before = e->grant};
    if (rpc_failed(call, store(g, e, why, sizeof why), why))
        return;

    struct vi_writer *w = rpc_begin_map(call);
    put_text(w, "name", e->def.name);
    if (g->found.n)
        put_texts(w, "warnings", g->found.warning, g->found.n);
    rpc_end(call);
}
