/* Keeps a ledger for each protected disk of this host, and warns of the differences in them. */
#include "peer/daemon/disks/verify/internal.h"

#include <stdio.h>
#include <stdlib.h>

#include "peer/base/fail.h"
#include "peer/base/log.h"
#include "peer/base/text.h"
#include "peer/daemon/envs/envs.h"
#include "peer/daemon/envs/lookup.h"
#include "peer/daemon/standby/standby.h"
#include "policy/survive/survive.h"

/* Each new text of a warning is an event, and a pass may find more ranges all the time. */
#define REWORDED_AFTER  VI_MIN
#define SET_ASIDE_AGAIN (5 * VI_SEC)

struct verified_disk *verify_find(const struct daemon *d, const struct vi_id *disk)
{
    struct verified_disk *v;

    LIST_FOREACH (v, &d->verifying->disks, link)
        if (vi_id_equal(&v->id, disk))
            return v;
    return NULL;
}

bool verify_differs(const struct daemon *d, const struct vi_id *disk)
{
    const struct verified_disk *v = verify_find(d, disk);

    return v && v->ledger.differences.n;
}

bool verify_guest_differs(const struct daemon *d, const struct vi_id *guest)
{
    const struct verified_disk *v;
    struct found_guest user;

    LIST_FOREACH (v, &d->verifying->disks, link)
        if (v->ledger.differences.n && host_find_by_disk(d, &v->id, &user) &&
            vi_id_equal(&user.uuid, guest))
            return true;
    return false;
}

static void add(struct daemon *d, struct verified_disk disk)
{
    struct verified_disk *v = malloc(sizeof *v);

    if (!v)
        return;
    *v = disk;
    LIST_INSERT_HEAD(&d->verifying->disks, v, link);
}

int verify_open(struct daemon *d, char *why, size_t cap)
{
    if (!(d->verifying = calloc(1, sizeof *d->verifying)))
        return vi_fail(VI_ENOMEM, why, cap, "out of memory");

    for (struct store_rows r = store_rows(d->store, STORE_VERIFIED); store_next(&r);) {
        struct verified_disk v = {.id = r.key};

        if (!decode_as(verify_ledger, &v.ledger, r.value, r.len))
            add(d, v);
    }
    return 0;
}

void verify_free(struct daemon *d)
{
    if (!d->verifying)
        return;

    for (struct verified_disk *v = LIST_FIRST(&d->verifying->disks), *next; v; v = next) {
        next = LIST_NEXT(v, link);
        free(v);
    }
    free(d->verifying);
}

/* After a change of its disks, even a guest that is off gets a new protection at once. */
static bool begins_anew(const struct daemon *d, const struct found_guest *g)
{
    struct survive_view v;
    bool is_enrolled = survive_find(d->survive, &g->uuid, &v) && v.role == SURVIVE_OWNER &&
                       v.entry->state != SURVIVE_ENDED;

    return g->kept && (g->kept->is.renews || is_enrolled);
}

/* A restart of Violin lifts the protection of a running guest for a moment. */
static bool is_to_be_protected(struct daemon *d, const struct found_guest *g)
{
    const struct env *e = g->listed           ? envs_of_guest(d, g->listed)
                          : begins_anew(d, g) ? envs_of_found(d, g)
                                              : NULL;

    return host_guest_protected(d, &g->uuid) ||
           (e && env_protects(&e->protection, &g->uuid, g->name) && e->protection.disks);
}

bool verify_is_protected(struct daemon *d, const struct disk_info *k)
{
    struct found_guest user;

    if (!k || k->record.kind != DISK_TRUE)
        return false;
    return k->hold != DISK_FREE ||
           (host_find_by_disk(d, &k->record.id, &user) && is_to_be_protected(d, &user));
}

void verify_describe(const char *disk, const struct verify_ranges *r, char out[WARNING_TEXT])
{
    snprintf(out, WARNING_TEXT, "disk %s differs from its standby copy in ", disk);
    verify_ranges_text(r, out, WARNING_TEXT);
}

/* ---- the review */

static void store(struct daemon *d, struct verified_disk *v, vi_time now)
{
    uint8_t bytes[VERIFY_RECORD_MAX];
    size_t len = codec_encode_fitting(&verify_ledger_codec, &v->ledger, bytes, sizeof bytes);

    v->store_at = daemon_store_put(d, STORE_VERIFIED, &v->id, bytes, len) ? now + VI_MIN : 0;
}

static void forget(struct daemon *d, struct verified_disk *v, const struct disk_info *k)
{
    char text[WARNING_TEXT];

    if (k && v->ledger.differences.n) {
        verify_describe(k->record.name, &v->ledger.differences, text);
        daemon_record(d, EVENT_OF_DISK, k->record.name,
                      "%s, and has left this host or lost its protection without a repair", text);
    }

    (void)daemon_store_delete(d, STORE_VERIFIED, &v->id);
    LIST_REMOVE(v, link);
    free(v);
}

/* A disk that has just arrived is stored later, so that its guest waits for no sync. */
static void add_if_new(struct daemon *d, const struct disk_info *k, vi_time now)
{
    if (k && !verify_find(d, &k->record.id) && verify_is_protected(d, k))
        add(d, (struct verified_disk){
                   .id = k->record.id,
                   .ledger = {.generation = k->record.generation, .since = vi_clock_wall()},
                   .store_at = now + VI_MIN});
}

/* Finding a disk's guest reads the descriptions of all guests that are off, so this goes from the
 * guests to their disks. */
static void add_new(struct daemon *d, vi_time now)
{
    const struct host_disks *all = host_disks(d);
    struct hv_disk disks[HV_DISKS_MAX];
    struct found_guest g;

    for (const struct disk_info *k = all->disk; k < all->disk + all->n; k++)
        if (k->hold != DISK_FREE)
            add_if_new(d, k, now);

    for (unsigned pos = 0; host_find_next(d, &pos, &g);)
        for (unsigned n = is_to_be_protected(d, &g) ? found_disks(&g, disks) : 0; n--;)
            if (disks[n].kind == HV_DISK_MOVABLE)
                add_if_new(d, host_disk(d, &disks[n].id), now);
}

static void warn(struct daemon *d, vi_time now)
{
    const struct verified_disk *v;
    char text[WARNING_TEXT] = "";
    unsigned n = doubts_describe(d, text);

    LIST_FOREACH (v, &d->verifying->disks, link)
        if (v->ledger.differences.n && !n++)
            verify_describe(host_disk(d, &v->id)->record.name, &v->ledger.differences, text);
    if (n > 1)
        vi_text_add(text, sizeof text, " (%u disks differ: see `violin disk list`)", n);
    if (n == d->verifying->n_warned && n && now < d->verifying->next_warning)
        return;

    d->verifying->n_warned = n;
    d->verifying->next_warning = n ? now + REWORDED_AFTER : 0;
    daemon_warn(d, WARN_DIFFERS, "%s", text);
}

/* Its guest has failed over or migrated, so this may be the only right copy. */
static bool is_former_primary(const struct daemon *d, const struct verified_disk *v,
                              const struct disk_info *k)
{
    if (!k || !v->ledger.differences.n || vi_id_is_zero(&v->ledger.guest))
        return false;
    return k->record.kind != DISK_TRUE || !host_owns(d, &v->ledger.guest);
}

static void on_set_aside(void *daemon, int err, const char *detail)
{
    if (err && err != VI_ECANCELED)
        vi_log(VI_LOG_WARN, "disk", "a copy that differs can't be set aside yet: %s", detail);
    if (err != VI_ECANCELED)
        host_disks_changed(daemon);
}

/* With an id of its own it neither gives way, nor does a new standby copy overwrite it. A standby
 * copy becomes a stale one first, so this must be repeated. */
static void set_aside(struct daemon *d, const struct disk_info *k)
{
    const struct standby_disks one = {.n = 1, .disk = {{.id = k->record.id}}};
    struct disks *agent = host_disks(d)->ops;

    if (k->record.kind == DISK_STANDBY)
        standby_discard(d, &one, on_set_aside, d);
    if (k->record.kind != DISK_OLD)
        return;

    daemon_record(d, EVENT_OF_DISK, k->record.name,
                  "this host's copy of disk %s has differed from the present primary copy, and "
                  "stays as a stale one: see `violin disk list`",
                  k->record.name);
    (void)agent->ops->set_worth(agent, &k->record.id, DISK_IS_ORPHAN, on_set_aside, d);
}

static void keep_former_primary(struct daemon *d, struct verified_disk *v,
                                const struct disk_info *k, vi_time now)
{
    if (k->record.kind == DISK_TRUE || now < v->retry_at || host_is_moving(d, &v->ledger.guest))
        return;

    v->retry_at = now + SET_ASIDE_AGAIN;
    set_aside(d, k);
}

bool verify_keep_if_disputed(struct daemon *d, const struct vi_id *disk,
                             const struct diskcopy *primary)
{
    const struct disk_info *k = host_disk(d, disk);

    for (unsigned i = 0; k && i < primary->n_disputed; i++)
        if (primary->disputed[i] == doubts_finder(disk, &k->record.by)) {
            set_aside(d, k);
            return true;
        }
    return false;
}

/* A new standby copy is made from the primary one, right or wrong. So its being equal proves
 * nothing, and the differences go on as an inherited doubt. */
void verify_follow_standby(struct daemon *d, struct verified_disk *v)
{
    const struct vi_id copy = standby_copy_of(d, &v->id);

    if (vi_id_is_zero(&copy) || vi_id_equal(&copy, &v->ledger.standby))
        return;

    if (v->ledger.differences.n) {
        doubts_publish(d);
        v->store_at = daemon_now();
        d->verifying->next_warning = 0;
    }
    v->ledger.differences.n = 0;
    v->ledger.standby = copy;
}

static void note_guest(const struct daemon *d, struct verified_disk *v, vi_time now)
{
    struct found_guest user;

    if (!v->ledger.differences.n || !host_find_by_disk(d, &v->id, &user) ||
        vi_id_equal(&v->ledger.guest, &user.uuid))
        return;
    v->ledger.guest = user.uuid;
    v->store_at = now;
}

void verify_review(struct daemon *d, vi_time now)
{
    doubts_publish(d); /* before any ledger is forgotten */
    for (struct verified_disk *v = LIST_FIRST(&d->verifying->disks), *next; v; v = next) {
        const struct disk_info *k = host_disk(d, &v->id);

        next = LIST_NEXT(v, link);
        note_guest(d, v, now);
        verify_follow_standby(d, v);
        if (is_former_primary(d, v, k))
            keep_former_primary(d, v, k, now);
        else if (!verify_is_protected(d, k) || k->record.generation != v->ledger.generation)
            forget(d, v, k);
        else if (v->store_at && now >= v->store_at)
            store(d, v, now);
    }
    add_new(d, now);
    warn(d, now);
}
