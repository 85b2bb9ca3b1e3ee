/* An owner's snapshots of a guest. Their names begin with a mark of that owner, who never sees it.
 * So those of the operator and of former owners are out of reach, and don't count. */
#include "peer/daemon/owners/internal.h"

#include <stdio.h>
#include <string.h>

#define MARK_LEN  (sizeof "owner-123456." - 1)
#define NAME_MOST ((int)(SNAP_NAME - 1 - MARK_LEN))

static void mark_name(const char *owner, const char *name, char out[SNAP_NAME])
{
    struct vi_id hash;

    vi_id_hash(&hash, "violin owner's snapshots", owner, strlen(owner), NULL, 0);
    snprintf(out, SNAP_NAME, "owner-%.6s.%.*s", ID_TEXT_OF(&hash), NAME_MOST, name);
}

/* Sets q->snapshot. NULL: the call has its error. */
static struct owner_request *read_request(struct daemon *d, struct rpc_call *call, bool named)
{
    struct owner_request *q = owner_request_new(d, call);
    const char *name = named ? rpc_text(call, "snapshot") : "";
    if (!q)
        return NULL;

    const struct env_grant *g = &envs_by_id(d, &q->is.env)->grant;
    if (!g->max_snapshots) {
        rpc_error(call, VI_EAUTH, "your grant allows no snapshots: ask the operator");
        return NULL;
    }
    if (named && (!snap_name_ok(name) || strlen(name) > NAME_MOST)) {
        rpc_error(call, VI_EINVAL,
                  "a snapshot's name has up to %d letters, digits, `_`, `.` and `-`", NAME_MOST);
        return NULL;
    }

    mark_name(g->owner, name, q->snapshot);
    return q;
}

static struct vi_items all_in(const void *answer, size_t len)
{
    struct vi_reader r;

    vi_reader_init(&r, answer, len);
    return vi_field_items(r, "snapshots");
}

static bool next_own(const struct owner_request *q, struct vi_items *all, char name[SNAP_NAME])
{
    while (vi_items_next(all))
        if (!strncmp(vi_field_text(all->item, "name", name, SNAP_NAME), q->snapshot, MARK_LEN))
            return true;
    return false;
}

bool owner_has_all_snapshots(const char *owner, const void *list, size_t len)
{
    char mark[SNAP_NAME], name[SNAP_NAME];

    mark_name(owner, "", mark);
    for (struct vi_items all = all_in(list, len); vi_items_next(&all);)
        if (strncmp(vi_field_text(all.item, "name", name, sizeof name), mark, MARK_LEN))
            return false;
    return true;
}

void owner_list_snapshots(struct owner_request *q, rpc_done *done)
{
    owner_call_host(q, "guest.snapshots", PARAMS(P_UUID("guest", &q->guest)), done);
}

/* False: the call has its error. */
static bool is_at_home(struct owner_request *q)
{
    return !q->abroad ||
           rpc_refuse(q->call, VI_EAUTH, "%s is in another domain, where you can't use snapshots",
                      q->name);
}

/* ---- listing ---- */

static void on_listed(void *arg, int err, const void *bytes, size_t len)
{
    struct owner_request *q = arg;
    char name[SNAP_NAME];
    if (owner_failed(q, err))
        return;

    struct vi_writer *w = rpc_begin_map(q->call);
    put_array(w, "snapshots");
    for (struct vi_items all = all_in(bytes, len); next_own(q, &all, name);) {
        vi_open_map(w);
        put_text(w, "name", name + MARK_LEN);
        put_number(w, "at", vi_field_number(all.item, "at"));
        vi_close(w);
    }
    vi_close(w);
    rpc_end(q->call);
}

static void list(struct owner_request *q)
{
    if (is_at_home(q))
        owner_list_snapshots(q, on_listed);
}

void owner_do_snapshots(struct daemon *d, struct rpc_call *call)
{
    struct owner_request *q = read_request(d, call, false);
    if (q)
        owner_find_guest(q, list);
}

/* ---- taking, removing and rolling back ---- */

/* False: the call has its error. */
static bool may_change(struct owner_request *q, struct vi_items all)
{
    const struct env *e = owner_env(q->d, &q->is, true);
    bool takes = !strcmp(q->entry->name, "guest.snapshot"), exists = false;
    const char *typed = q->snapshot + MARK_LEN;
    char name[SNAP_NAME];
    unsigned n = 0;

    for (; next_own(q, &all, name); n++)
        exists |= !strcmp(name, q->snapshot);

    if (!e)
        return rpc_refuse(q->call, VI_EAUTH, "your grant has just ended");
    if (takes && exists)
        return rpc_refuse(q->call, VI_EEXIST, "%s has a snapshot `%s` already", q->name, typed);
    if (takes && n >= e->grant.max_snapshots)
        return rpc_refuse(q->call, VI_EAUTH,
                          "your grant allows at most %u snapshot(s) of a guest: use `snapshot %s "
                          "NAME --remove` first",
                          e->grant.max_snapshots, q->name);
    if (!takes && !exists)
        return rpc_refuse(q->call, VI_ENOTFOUND, "%s has no snapshot `%s`: see `snapshots %s`",
                          q->name, typed, q->name);
    if (!q->off && !strcmp(q->entry->name, "guest.rollback"))
        return rpc_refuse(q->call, VI_ESTATE, "%s isn't off: use `stop %s` first", q->name,
                          q->name);
    return true;
}

static void on_counted(void *arg, int err, const void *bytes, size_t len)
{
    struct owner_request *q = arg;
    if (q->d->stopping) {
        (void)owner_failed(q, VI_ECANCELED);
        return;
    }

    *q->snapshotting = false;
    if (owner_failed(q, err) || !may_change(q, all_in(bytes, len)))
        return;

    *q->snapshotting = true;
    owner_begin_for_guest(q);
}

/* One at a time, or two could pass the limit together. */
static void change(struct owner_request *q)
{
    bool *busy = &q->d->owners->snapshotting[envs_by_id(q->d, &q->is.env)->place];
    if (!is_at_home(q) || owner_failed(q, *busy ? VI_EAGAIN : 0))
        return;

    *busy = true;
    q->snapshotting = busy;
    owner_list_snapshots(q, on_counted);
}

static void roll_back(struct owner_request *q)
{
    owner_check_lock(q, change);
}

void owner_do_snapshot(struct daemon *d, struct rpc_call *call)
{
    struct owner_request *q = read_request(d, call, true);
    if (q)
        owner_find_guest(q, strcmp(q->entry->name, "guest.rollback") ? change : roll_back);
}
