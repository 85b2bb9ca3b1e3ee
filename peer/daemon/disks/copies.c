/* Asks the domain's living members which copy of the disk they have. `violin disk show` also names
 * the hosts that were silent. */
#include "peer/daemon/disks/internal.h"

#include "peer/base/err.h"
#include "peer/daemon/core/rpc_fields.h"
#include "peer/daemon/disks/verify/verify.h"
#include "peer/daemon/provision/deleted.h"

int disks_copy_answer(struct daemon *d, const uint8_t *body, size_t len, uint8_t *out)
{
    const struct disk_info *k;
    struct diskcopy c = {.here = false};
    struct diskcopy_question q;
    if (decode_as(diskcopy_question, &q, body, len))
        return VI_EPROTO;
    if (q.restored)
        provision_disk_restored(provision_core(d), &q.disk);
    if (!host_disks(d)->known)
        return VI_EAGAIN;
    if (host_disk_was_removed(d, &q.disk))
        return provision_disk_was_deleted(provision_core(d), daemon_now(), &q.disk)
                   ? DISKCOPY_DELETED
                   : DISKCOPY_REMOVED;
    k = host_disk(d, &q.disk);
    if (k && !k->missing && !k->replaced)
        c = (struct diskcopy){.here = true,
                              .kind = k->record.kind,
                              .generation = k->record.generation,
                              .since = k->since,
                              .displaced = disks_is_displaced(k),
                              .partial = k->partial && k->record.kind == DISK_OLD};
    if (c.here && c.kind == DISK_TRUE)
        verify_name_disputed(d, &q.disk, &c);
    if (q.restored && c.here && c.kind == DISK_OLD && !disks_tell_worth(d, &q.disk, DISK_IS_ORPHAN))
        return VI_EAGAIN;
    return diskcopy_encode(&c, out);
}

/* ---- the answer to the person ---- */

static void write_copies(struct disk_copies *q, struct vi_writer *w)
{
    char state[200];
    put_array(w, "copies");
    for (unsigned i = 0; i < q->roll.n; i++) {
        const struct diskcopy *c = &q->copy[i];
        if (!q->roll.host[i].answered || !c->here)
            continue;
        vi_open_map(w);
        put_text(w, "host", q->roll.host[i].name);
        put_text(w, "state",
                 c->partial ? DISKS_PARTIAL_TEXT
                            : disks_kind_text(c->kind, c->since, true, state, sizeof state));
        put_uint(w, "generation", c->generation);
        put_number(w, "since", (double)c->since);
        put_flag(w, "displaced", c->displaced);
        put_flag(w, "partial", c->partial);
        vi_close(w);
    }
    vi_close(w);
    roll_write_missing(w, &q->roll);
}

void disks_answer_copies(struct disk_copies *q, const struct disk_info *here)
{
    struct vi_writer *w = rpc_begin_map(q->call);
    disks_write(q->d, w, here);
    write_copies(q, w);
    rpc_end(q->call);
}

bool disks_supersedes(const struct diskcopy *other, const struct disk_record *old)
{
    return other->here && other->kind == DISK_TRUE && other->generation >= old->generation;
}

static void answer_client(void *state)
{
    struct disk_copies *q = state;
    const struct disk_info *k = host_disk(q->d, &q->disk);
    if (!k) {
        rpc_error(q->call, VI_ENOTFOUND,
                  "this host no longer has the disk: `violin disk list` shows those that it has");
        return;
    }

    q->then(q, k);
}

/* ---- the questions to other hosts ---- */

static int ask_for_copy(void *state, unsigned host, struct vi_id *to, uint8_t out[CALL_BODY_MAX])
{
    struct disk_copies *q = state;
    *to = q->roll.host[host].id;
    return diskcopy_ask(&q->disk, out);
}

static bool take_copy(void *state, unsigned host, int err, const uint8_t *body, size_t len)
{
    struct disk_copies *q = state;
    q->roll.host[host].answered = !err && !decode_as(diskcopy, &q->copy[host], body, len);
    q->copy[host].here &= q->roll.host[host].answered;
    if (err == VI_ETIMEDOUT)
        q->silent = q->roll.host[host].name;
    if (err == DISKCOPY_REMOVED || err == DISKCOPY_DELETED)
        q->removed = q->roll.host[host].answered = true;
    return false;
}

static const struct gather_kind copies_gathering = {.method = CALL_DISK_COPY,
                                                    .at_once = 8,
                                                    .open_max = 4,
                                                    .size = sizeof(struct disk_copies),
                                                    .question = ask_for_copy,
                                                    .answer = take_copy,
                                                    .done = answer_client};

/* In a large domain, the host that matters most takes the last place. */
static void add_holder(struct disk_copies *q)
{
    struct roll holder = {0};

    disks_roll_holder(q->d, &q->disk, &holder);
    for (unsigned i = 0; i < q->roll.n; i++)
        if (vi_id_equal(&q->roll.host[i].id, &holder.host[0].id))
            return;
    if (holder.n && q->roll.n == ROLL_MAX)
        q->roll.host[ROLL_MAX - 1] = holder.host[0];
}

struct disk_copies *
disks_ask_copies(struct daemon *d, struct rpc_call *call, const struct vi_id *disk,
                 void (*then)(struct disk_copies *q, const struct disk_info *here))
{
    struct disk_copies *q = gather_new(d->gathers, &copies_gathering);

    if (!q) {
        rpc_busy(call);
        return NULL;
    }

    *q = (struct disk_copies){.d = d, .call = call, .disk = *disk, .then = then};
    roll_add_others(&q->roll, d);
    add_holder(q);
    gather_begin(q, q->roll.n);
    return q;
}

void disks_do_disk_show(struct daemon *d, struct rpc_call *call)
{
    const struct disk_info *k;

    if ((k = disks_named(d, call, rpc_text(call, "disk"))))
        disks_ask_copies(d, call, &k->record.id, disks_answer_copies);
}
