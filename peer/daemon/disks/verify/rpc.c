/* The methods of `violin disk verify`. deploy/reference/api.md describes them. */
#include "peer/daemon/disks/verify/internal.h"

#include <inttypes.h>
#include <sodium.h>
#include <string.h>

#include "peer/base/err.h"
#include "peer/daemon/core/rpc_fields.h"
#include "peer/daemon/disks/internal.h"
#include "peer/daemon/envs/lookup.h"
#include "peer/daemon/guests/guests.h"

static const char *const side_names[] = {[VERIFY_NEITHER] = "",
                                         [VERIFY_PRIMARY] = "primary",
                                         [VERIFY_STANDBY] = "standby",
                                         [VERIFY_BOTH] = "both"};

/* ---- beginning. False or NULL: the call has its error. */

static const struct disk_info *read_disk(struct daemon *d, struct rpc_call *call)
{
    return disks_named(d, call, rpc_text(call, "disk"));
}

static bool read_side(struct rpc_call *call, struct verify_pass *p)
{
    const char *text = rpc_text(call, "repair");

    for (p->wrong = VERIFY_NEITHER; p->wrong < VERIFY_BOTH; p->wrong++)
        if (!strcmp(text, side_names[p->wrong]))
            return true;
    return rpc_refuse(call, VI_EINVAL, "`%s` is not a copy: use `primary` or `standby`", text);
}

/* A range isn't rounded, because a repair must overwrite no more than the operator has named. */
static bool read_range(struct rpc_call *call, struct verify_pass *p)
{
    uint64_t offset = rpc_number(call, "offset");
    uint64_t length = rpc_number(call, "length");
    const uint64_t size = p->end * DISK_SECTOR;

    const uint64_t end = length ? offset + length : size;
    if (offset >= size || end > size)
        return rpc_refuse(call, VI_EINVAL, "the range isn't inside %s, whose last byte is %" PRIu64,
                          p->name, size - 1);
    if (offset % DISK_BLOCK || (end % DISK_BLOCK && end != size))
        return rpc_refuse(call, VI_EINVAL,
                          "the range doesn't consist of whole blocks: use one like 4096-8191");

    p->first = p->next = offset / DISK_SECTOR;
    p->end = end / DISK_SECTOR;
    p->covers_all = end - offset == size;
    return true;
}

/* A command that waits for a migration follows the guest, perhaps to the copy that it has named. */
static bool sides_are_clear(struct daemon *d, struct rpc_call *call, const struct verify_pass *p)
{
    if (!p->wrong || !host_has_job(d, &p->guest, JOBS_MOVING))
        return true;
    return rpc_refuse(call, VI_ESTATE,
                      "a migration may swap the roles of the copies of %s: wait for its end, and "
                      "see which one is wrong then",
                      p->name);
}

static const char *how_to_get_a_standby(struct daemon *d, const struct disk_info *k)
{
    struct found_guest user;
    const struct env *e =
        host_find_by_disk(d, &k->record.id, &user) ? envs_of_found(d, &user) : NULL;

    if (e && !choice_covers(&e->protection.chosen, &user.uuid, user.name))
        return "the protection of its environment leaves its guest out";
    if (e && e->protection.on && e->protection.disks)
        return "its guest is off, and gets one when it starts";
    return "`violin env protect ENV --disks` gives its guest one";
}

static bool may_verify(struct daemon *d, struct rpc_call *call, const struct disk_info *k)
{
    const char *name = k->record.name;

    if (!host_job_may_begin(d, call, job_for_disk(d, JOB_DISK_VERIFY, &k->record.id)))
        return false;
    if (k->record.kind != DISK_TRUE)
        return rpc_refuse(call, VI_ESTATE,
                          "only the host with the primary copy of %s can verify it: `violin disk "
                          "show %s` says which that is",
                          name, name);
    if (!verify_is_protected(d, k))
        return rpc_refuse(call, VI_ESTATE, "%s has no standby copy to compare it with: %s", name,
                          how_to_get_a_standby(d, k));
    return true;
}

/* That of the pass which has ended first. */
static struct verify_pass *free_place(struct daemon *d, struct rpc_call *call)
{
    struct verify_pass *all = d->verifying->ordered, *oldest = NULL;

    for (struct verify_pass *p = all; p < all + VERIFY_PASSES; p++)
        if (!p->runs && (!oldest || p->again < oldest->again))
            oldest = p;
    if (!oldest)
        rpc_error(call, VI_EFULL, "this host verifies %d disks already: try again later",
                  VERIFY_PASSES);
    return oldest;
}

void verify_do_begin(struct daemon *d, struct rpc_call *call)
{
    const struct disk_info *k = read_disk(d, call);
    if (!k)
        return;

    struct verify_pass pass = verify_pass_over(d, k), *place;
    if (!read_side(call, &pass) || !read_range(call, &pass) || !sides_are_clear(d, call, &pass) ||
        !may_verify(d, call, k) || !(place = free_place(d, call)))
        return;

    verify_review(d, daemon_now()); /* its protection may only just have begun */
    randombytes_buf(&pass.id, sizeof pass.id);
    *place = pass;
    put_id(rpc_begin_map(call), "id", &pass.id);
    rpc_end(call);
}

/* ---- following */

static struct verify_pass *read_pass(struct daemon *d, struct rpc_call *call)
{
    const char *text = rpc_text(call, "id");
    struct verify_pass *all = d->verifying->ordered;
    struct vi_id id;

    for (struct verify_pass *p = all; !vi_id_parse(&id, text) && p < all + VERIFY_PASSES; p++)
        if (p->d && vi_id_equal(&p->id, &id))
            return p;
    rpc_error(call, VI_ENOTFOUND, "no verification with this id has run lately");
    return NULL;
}

static void put_ranges(struct vi_writer *w, const char *key, const struct verify_ranges *r)
{
    put_array_of(w, key, r->n);
    for (const struct verify_finding *f = r->at; f < r->at + r->n; f++) {
        vi_open_map(w);
        put_uint(w, "offset", f->range.first * DISK_SECTOR);
        put_uint(w, "length", f->range.sectors * DISK_SECTOR);
        put_text_if_any(w, "unreadable", side_names[f->unreadable]);
        put_text_if_any(w, "repaired", side_names[f->repaired]);
        vi_close(w);
    }
}

void verify_do_show(struct daemon *d, struct rpc_call *call)
{
    const struct verify_pass *p = read_pass(d, call);
    if (!p)
        return;

    struct vi_writer *w = rpc_begin_map(call);
    put_id(w, "id", &p->id);
    put_text(w, "name", p->name);
    put_uint(w, "done_bytes", (p->next - p->first) * DISK_SECTOR);
    put_uint(w, "of_bytes", (p->end - p->first) * DISK_SECTOR);
    put_bool(w, "over", !p->runs);
    put_text(w, "why", p->why);
    put_uint(w, "differing_bytes", p->differing * DISK_SECTOR);
    put_uint(w, "repaired_bytes", p->repaired * DISK_SECTOR);
    put_ranges(w, "differences", &p->differences);
    put_ranges(w, "repairs", &p->repairs);
    rpc_end(call);
}

void verify_do_cancel(struct daemon *d, struct rpc_call *call)
{
    struct verify_pass *p = read_pass(d, call);

    if (p && !p->runs) {
        rpc_error(call, VI_ESTATE, "the verification of %s has ended already", p->name);
    } else if (p) {
        p->cancelled = true;
        rpc_answer_nothing(call);
    }
}

struct accepting {
    struct rpc_call *call;
    struct guest_wait wait;
};

static void on_accepted(void *accepting, enum guest_spread how)
{
    const struct accepting *a = accepting;

    if (how == SPREAD_DONE)
        rpc_answer_nothing(a->call);
    else
        rpc_error(a->call, VI_ESTATE, GUEST_UNCONFIRMED);
}

void verify_do_accept(struct daemon *d, struct rpc_call *call)
{
    const struct disk_info *k = read_disk(d, call);
    struct verify_ranges ranges;
    struct found_guest user;
    char text[WARNING_TEXT] = "";

    if (!k)
        return;
    if (!doubts_of_disk(d, &k->record.id, &ranges) || !host_find_by_disk(d, &k->record.id, &user)) {
        rpc_error(call, VI_ESTATE, "there is no doubt about %s to end%s", k->record.name,
                  verify_differs(d, &k->record.id) ? ": it has both copies, so use `--repair`"
                                                   : "");
        return;
    }
    if (host_is_moving(d, &user.uuid)) {
        rpc_error(call, VI_EAGAIN, "%s is migrating: try again later", user.name);
        return;
    }

    struct accepting *a = rpc_state(call, sizeof *a);
    if (!a || rpc_failed(call, doubts_accept(d, &user, &k->record.id), "that can't be stored"))
        return;

    verify_ranges_text(&ranges, text, sizeof text);
    daemon_record(d, EVENT_OF_DISK, k->record.name, "an operator has accepted %s of disk %s", text,
                  k->record.name);
    verify_review(d, daemon_now());
    *a = (struct accepting){call, {.guest = user.uuid, .done = on_accepted, .arg = a}};
    guests_await_standby(d, &a->wait);
}

void verify_write_disk(const struct daemon *d, struct vi_writer *w, const struct vi_id *disk)
{
    const struct verified_disk *v = verify_find(d, disk);
    struct verify_ranges doubts;

    if (doubts_of_disk(d, disk, &doubts))
        put_ranges(w, "doubts", &doubts);
    if (v && v->ledger.passed_at)
        put_number(w, "verified", (double)v->ledger.passed_at / VI_SEC);
    if (v && v->ledger.differences.n)
        put_ranges(w, "differences", &v->ledger.differences);
}
