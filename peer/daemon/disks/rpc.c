/* `violin disk list`, and what the other commands show of a disk: its state in words, and its
 * guest. The methods are described in deploy/reference/api.md. */
#include "peer/daemon/disks/internal.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <time.h>

#include "peer/base/fail.h"
#include "peer/base/text.h"
#include "peer/daemon/core/rpc_fields.h"
#include "peer/daemon/standby/standby.h"
#include "peer/daemon/disks/verify/verify.h"

#define NOT_YET                                                                                    \
    "this host's disks aren't known yet: try again in a moment, or see what `violin status` says"

int disks_rpc_open(struct daemon *d, char *why, size_t cap)
{
    d->disk_orders = calloc(1, sizeof *d->disk_orders);
    if (d->disk_orders)
        return 0;
    return vi_fail(VI_ENOMEM, why, cap, "out of memory");
}

const struct disk_info *disks_named(struct daemon *d, struct rpc_call *call, const char *text)
{
    const struct host_disks *all = host_disks(d);
    const struct disk_info *k = all->known ? host_disk_named(d, text) : NULL;
    const struct disk_info *namesake = k ? NULL : host_disk_holding(d, text);
    const char *home = namesake ? host_disk_home(d, &namesake->record.id) : NULL;

    if (!all->ops)
        rpc_error(call, VI_EUNSUPPORTED,
                  "this host has no writable disks: its root process doesn't support them");
    else if (!all->known)
        rpc_error(call, VI_EAGAIN, "%s", NOT_YET);
    else if (home)
        rpc_error_for(call, VI_DISK_NOT_HERE, VI_ENOTFOUND, HOST_OF_OTHER_DOMAIN, text, "a disk",
                      home, text, home);
    else if (namesake)
        rpc_error_for(call, VI_DISK_NOT_HERE, VI_ENOTFOUND,
                      "`%s` is a stale copy that another domain's guest has left: write its id, %s",
                      text, ID_TEXT_OF(&namesake->record.id));
    else if (!k)
        rpc_error_for(call, VI_DISK_NOT_HERE, VI_ENOTFOUND,
                      "there is no disk `%.64s` on this host: `violin disk list` shows those "
                      "that are. A guest's are named like GUEST-xvda",
                      text);
    return k;
}

/* ---- the guest that uses a disk ---- */

static const char *kept_user(struct daemon *d, const struct vi_id *disk, char *out, size_t cap)
{
    static struct provision_guest_view v;
    for (unsigned pos = 0; provision_guest_next(provision_core(d), &pos, &v);)
        for (unsigned i = 0; i < v.description.n_disks; i++)
            if (v.description.disks[i].kind == HV_DISK_MOVABLE &&
                vi_id_equal(&v.description.disks[i].id, disk)) {
                snprintf(out, cap, "%s (%s)", v.description.name, v.state);
                return out;
            }
    return out;
}

const char *disks_user(struct daemon *d, const struct vi_id *disk, char *out, size_t cap)
{
    const struct hv_guest *g = host_disk_guest(d, disk);
    out[0] = '\0';
    if (!g)
        return kept_user(d, disk, out, cap);
    snprintf(out, cap, "%s", g->name);
    return out;
}

/* Also names a guest that is off and no node, although that doesn't keep others from the disk. */
static const char *shown_user(struct daemon *d, const struct vi_id *disk, char *out, size_t cap)
{
    struct found_guest g;

    if (disks_user(d, disk, out, cap)[0] || !host_find_by_disk(d, disk, &g) || !g.kept)
        return out;

    enum guest_state state = guest_status(d->keeper, &g.uuid).state;
    snprintf(out, cap, "%s (%s)", g.name,
             state == STATUS_OFF ? "stopped" : guest_state_name(state));
    return out;
}

/* ---- its state in words ---- */

/* How much of all the guest's disks is copied: ", 41 %". If the destination has an old copy to
 * build on, only the source knows how much is still missing. So the destination shows the bytes
 * that have come. */
static const char *how_far(struct daemon *d, const struct handover_view *v, char out[32])
{
    bool source = v->role == HANDOVER_SOURCE, base = false;
    struct disk_figures f;
    uint64_t all = 0, done;
    for (unsigned i = 0; i < v->guest->n_disks; i++) {
        all += v->guest->disks[i].sectors;
        base |= v->guest->disks[i].base;
    }
    handover_disk_figures(d, &v->id, &f);
    done = source ? f.in_sync : f.bytes / 512;
    out[0] = '\0';
    if (!f.copying || !all)
        return out;
    if (!source && done >= all)
        done = all - 1; /* the count also has messages' heads, and blocks that were sent twice */
    if (source || !base)
        snprintf(out, 32, ", %llu %%", (unsigned long long)(100 * (done < all ? done : all) / all));
    else
        snprintf(out, 32, ", %llu MiB so far", (unsigned long long)(f.bytes >> 20));
    return out;
}

/* The time of day, with the date unless it is today. */
static const char *when(int64_t since, char out[24])
{
    time_t t = (time_t)since, now = time(NULL);
    struct tm then, today;
    out[0] = '\0';
    if (since <= 0 || !localtime_r(&t, &then) || !localtime_r(&now, &today))
        return out;
    strftime(out, 24,
             then.tm_year == today.tm_year && then.tm_yday == today.tm_yday ? "%H:%M"
                                                                            : "%Y-%m-%d %H:%M",
             &then);
    return out;
}

const char *disks_kind_text(enum disk_kind kind, int64_t since, bool stays, char *out, size_t cap)
{
    char at[24];
    when(since, at);
    switch (kind) {
    case DISK_TRUE: snprintf(out, cap, "true copy"); break;
    case DISK_ARRIVING: snprintf(out, cap, "arriving"); break;
    case DISK_STANDBY: snprintf(out, cap, "standby copy"); break;
    case DISK_OLD:
        snprintf(out, cap, "old copy%s%s, kept as a base%s", at[0] ? ", of " : "", at,
                 stays ? "" : " until its room is needed");
        break;
    }
    return out;
}

/* Describes an old copy with the host that the disk went to, if this host remembers that migration.
 * This also works for hosts of other domains, which `violin disk show` can't ask. */
static bool went(struct daemon *d, const struct disk_info *k, char *out, size_t cap)
{
    struct handover_view v;
    char at[24];
    if (k->record.kind != DISK_OLD || !handover_find(d->handovers, &k->record.by, &v) ||
        v.role != HANDOVER_SOURCE)
        return false;
    when(k->since, at);
    snprintf(out, cap, "old copy%s%s; it went to %s", at[0] ? ", of " : "", at,
             net_member_name(d, &v.peer));
    return true;
}

bool disks_is_displaced(const struct disk_info *k)
{
    return (k->record.kind == DISK_TRUE || k->record.kind == DISK_ARRIVING) &&
           k->record.home.kind != HOME_NONE && !k->record.below[0];
}

static const char *with_new_name(const struct disk_info *k, char *out, size_t cap)
{
    if (k->record.kind == DISK_OLD && disk_is_at_home(&k->record) &&
        strcmp(k->record.below, k->record.home.path) != 0)
        vi_text_add(out, cap, "; now called %s", k->record.below);
    return out;
}

const char *disks_state(struct daemon *d, const struct disk_info *k, char *out, size_t cap)
{
    struct handover_view v;
    bool moves = disk_kind_has_device(k->record.kind) && host_disk_handover(d, &k->record.id, &v);
    char far[32] = "";
    size_t at;
    if (k->missing && k->record.kind != DISK_ARRIVING) {
        snprintf(out, cap, "%s copy, but %s is missing", disk_kind_name(k->record.kind),
                 k->record.below[0] ? k->record.below
                 : k->volume[0]     ? k->volume
                                    : "its file in disk-folder");
        return out;
    }
    if (k->replaced && !k->direct) {
        snprintf(out, cap, "%s copy, but %s was replaced: %s", disk_kind_name(k->record.kind),
                 k->volume[0] ? k->volume : k->record.below,
                 k->record.kind == DISK_TRUE ? "its guest gets the new one at its next start"
                                             : "Violin leaves the new one alone");
        return out;
    }
    if (k->record.kind == DISK_OLD && disk_is_misnamed(&k->record)) {
        snprintf(out, cap, "old copy that couldn't be renamed: start no guest from it");
        return out;
    }
    if (k->record.kind == DISK_TRUE && disk_is_misnamed(&k->record)) {
        snprintf(out, cap, "true copy that couldn't be renamed: don't delete it");
        return out;
    }
    if (k->record.kind == DISK_OLD && k->partial) {
        snprintf(out, cap, DISKS_PARTIAL_TEXT);
        return with_new_name(k, out, cap);
    }
    if (went(d, k, out, cap))
        return with_new_name(k, out, cap);
    disks_kind_text(k->record.kind, k->since, !disk_gives_way(&k->record), out, cap);
    at = strlen(out);
    if (moves)
        how_far(d, &v, far);
    if (moves && v.role == HANDOVER_SOURCE)
        vi_text_add(out, cap, ", being moved to %s%s", net_member_name(d, &v.peer), far);
    else if (moves)
        vi_text_add(out, cap, "%s from %s%s", k->record.kind == DISK_ARRIVING ? "" : ", come",
                    net_member_name(d, &v.peer), far);
    else if (k->record.kind == DISK_ARRIVING)
        vi_text_add(out, cap, ", but the migration that it belongs to is no longer known");
    else if (k->record.kind == DISK_STANDBY && !k->busy)
        vi_text_add(out, cap, ", not connected");
    else if (disks_is_displaced(k) && k->hold == DISK_FREE)
        vi_text_add(out, cap, ", in %s instead of %s", k->volume[0] ? "disk-pool" : "disk-folder",
                    k->record.home.path);
    else if (k->direct)
        vi_text_add(out, cap, ", used directly");
    else if (k->record.kind == DISK_TRUE)
        standby_text(d, k, out + at, cap - at);
    if (verify_differs(d, &k->record.id))
        vi_text_add(out, cap, "; its standby copy differs");
    return with_new_name(k, out, cap);
}

/* ---- shown ---- */

void disks_write(struct daemon *d, struct vi_writer *w, const struct disk_info *k)
{
    char state[200 + DISK_PATH], user[HV_NAME_MAX + 32];
    struct disk_demand demand;

    disk_demand_read(k->wish, &demand);
    put_text(w, "name", k->record.name);
    put_text_if_any(w, "home_domain", host_disk_home(d, &k->record.id));
    put_id(w, "id", &k->record.id);
    put_uint(w, "size", k->record.sectors * 512);
    put_text(w, "kind", disk_kind_name(k->record.kind));
    put_text(w, "state", disks_state(d, k, state, sizeof state));
    put_uint(w, "generation", k->record.generation);
    put_bool(w, "busy", k->busy);
    put_flag(w, "missing", k->missing);
    put_flag(w, "replaced", k->replaced);
    put_flag(w, "partial", k->partial);
    put_flag(w, "spare", disk_gives_way(&k->record));
    put_text_if_any(w, "device", k->device);
    put_text_if_any(w, "adopted", k->record.below);
    put_text_if_any(w, "volume", k->volume);
    if (k->volume[0])
        put_uint(w, "used", k->used * DISK_SECTOR);
    if (k->snapshots)
        put_uint(w, "snapshots", k->snapshots);
    put_text_if_any(w, "properties", PROPERTIES_TEXT_OF(demand.has));
    if (disk_is_at_home(&k->record))
        put_text(w, "storage", home_kind_name(k->record.home.kind));
    if (!vi_id_is_zero(&k->record.by) && k->record.kind == DISK_OLD)
        put_id(w, "handover", &k->record.by);
    if (k->since > 0)
        put_number(w, "since", (double)k->since);
    verify_write_disk(d, w, &k->record.id);
    if (shown_user(d, &k->record.id, user, sizeof user)[0])
        put_text(w, "guest", user);
}

void disks_write_pool(const struct daemon *d, struct vi_writer *w)
{
    const struct pool_budget *b = &host_disks(d)->pool;

    if (!b->name[0])
        return;
    put_map(w, "pool");
    put_text(w, "name", b->name);
    put_text(w, "state", pool_state_name(b));
    put_uint(w, "size", b->size * DISK_SECTOR);
    put_uint(w, "used", b->used * DISK_SECTOR);
    put_uint(w, "metadata_size", b->metadata_size * DISK_SECTOR);
    put_uint(w, "metadata_used", b->metadata_used * DISK_SECTOR);
    put_uint(w, "group_metadata_size", b->group.area_size * DISK_SECTOR);
    put_uint(w, "group_metadata_used", b->group.area_used * DISK_SECTOR);
    put_uint(w, "reserved", b->reserved * DISK_SECTOR);
    put_uint(w, "limit", b->limit * DISK_SECTOR);
    vi_close(w);
}

static void answer_list(struct daemon *d, struct rpc_call *call)
{
    const struct host_disks *all = host_disks(d);
    uint64_t promised = host_disk_room_promised(d, NULL);
    struct vi_writer *w = rpc_begin_map(call);
    put_uint(w, "room", all->known && all->room > promised ? (all->room - promised) * 512 : 0);
    disks_write_pool(d, w);
    put_array_of(w, "disks", all->n);
    for (unsigned i = 0; i < all->n; i++) {
        vi_open_map(w);
        disks_write(d, w, &all->disk[i]);
        vi_close(w);
    }
    rpc_end(call);
}

/* `violin disk list` while the peer is starting. */
struct first_list {
    struct daemon *d;
    struct rpc_call *call;
};

static void on_first_list(void *arg, int err)
{
    struct first_list *f = arg;
    if (err)
        rpc_error(f->call, VI_EAGAIN, "%s", NOT_YET);
    else
        answer_list(f->d, f->call);
}

void disks_do_disk_list(struct daemon *d, struct rpc_call *call)
{
    struct first_list *f;
    if (!host_disks(d)->ops || host_disks(d)->known) {
        answer_list(d, call);
        return;
    }
    if (!(f = rpc_state(call, sizeof *f)))
        return;

    *f = (struct first_list){d, call};
    if (host_disks_ask(d, on_first_list, f))
        rpc_error(call, VI_EAGAIN, "%s", NOT_YET);
}
