/* See primaries.h. */
#include "peer/daemon/host/primaries.h"

#include <stdio.h>
#include <stdlib.h>

#include "peer/base/err.h"
#include "peer/daemon/host/internal.h"
#include "peer/daemon/net/net.h"

#define ASK_AT_ONCE   8
#define RETRY_AFTER   (500 * VI_MSEC)
#define RECHECK_EVERY (5 * VI_SEC)  /* while there are rivals, or a host keeps failing to answer */
#define START_WAITS   (30 * VI_SEC) /* for a host that lives, but doesn't answer */
#define FRESH_FOR     (2 * VI_SEC)  /* an older answer keeps no guest off while its host lives */
/* After a failover, the former host takes a moment to learn that its copy is stale. */
#define WARN_AFTER (10 * VI_SEC)

/* What this host knows of a member that it has to ask, or that has rival copies. */
struct primaries_peer {
    LIST_ENTRY(primaries_peer) link;
    struct daemon *d;
    struct vi_id host;
    bool is_asking;
    vi_time due;         /* VI_NEVER: there is nothing to ask */
    vi_time awaited_at;  /* since when starts wait for its answer; 0: they don't */
    vi_time compared_at; /* last */
    vi_time noticed_at;  /* the first of the comparisons in a row that have found rivals */
    unsigned n_rivals;
    struct primary_copy *rivals; /* its copies of disks whose primary copy is here, too */
};

/* clang-format off */
const struct codec primary_copies_codec = CODEC(primary_copies, CODEC_UNBOUNDED, F_TUPLE(
    F_LIST(primary_copies, copy, n, F_TUPLE(
        F_BYTES(primary_copies, copy[0].disk),
        F_ANY(primary_copies, copy[0].since),
        F_BOOL(primary_copies, copy[0].is_missing))),
    F_LATER));
/* clang-format on */

/* ---- this host's copies ---- */

/* Returns NULL if the disk has no primary copy here. A migration settles its own disks. */
static const struct disk_info *own_primary(const struct daemon *d, const struct vi_id *disk)
{
    const struct disk_info *k = host_disk(d, disk);
    struct handover_view unused;

    return k && k->record.kind == DISK_TRUE && !host_disk_handover(d, disk, &unused) ? k : NULL;
}

static void add_own(struct daemon *d, const struct vi_id *disk, struct primary_copies *list)
{
    const struct disk_info *k = own_primary(d, disk);

    if (k)
        list->copy[list->n++] = (struct primary_copy){*disk, (uint64_t)k->since, k->missing};
}

static bool knows_own_copies(const struct daemon *d)
{
    return !host_disks(d)->ops || (host_disks(d)->known && host_recovered(d));
}

static bool supersedes(const struct primary_copy *rival, const struct disk_info *own)
{
    return !rival->is_missing && rival->since >= (uint64_t)own->since;
}

/* ---- comparing ---- */

/* Finds or adds the member's entry. NULL: there is no memory. */
static struct primaries_peer *peer_of(struct daemon *d, const struct vi_id *host)
{
    struct primaries_peer *p = LIST_FIRST(&d->host->primaries);

    while (p && !vi_id_equal(&p->host, host))
        p = LIST_NEXT(p, link);
    if (!p && (p = malloc(sizeof *p))) {
        *p = (struct primaries_peer){.d = d, .host = *host, .due = VI_NEVER};
        LIST_INSERT_HEAD(&d->host->primaries, p, link);
    }
    return p;
}

static void forget(struct primaries_peer *p)
{
    LIST_REMOVE(p, link);
    free(p->rivals);
    free(p);
}

static void ask_soon(struct primaries_peer *p, bool holds_starts)
{
    if (!p)
        return;

    p->due = daemon_now();
    if (holds_starts && !p->awaited_at)
        p->awaited_at = p->due;
}

void host_primaries_member(struct daemon *d, const struct gossip_effect *fx)
{
    if (fx->state == GOSSIP_ALIVE && fx->was != GOSSIP_ALIVE && !vi_id_equal(&fx->id, &d->me.id))
        ask_soon(peer_of(d, &fx->id), fx->was != GOSSIP_SUSPECT);
}

void host_primaries_revived(struct daemon *d)
{
    struct gossip_member m;

    for (size_t pos = 0; gossip_member_next(d->gossip, &pos, &m);)
        if (!m.self && member_may_live(&m))
            ask_soon(peer_of(d, &m.id), false);
}

static void take_copies(struct primaries_peer *p, const struct primary_copies *theirs)
{
    struct primary_copy *rivals = calloc(theirs->n + 1, sizeof *rivals);
    unsigned n = 0;
    if (!rivals) {
        p->due = daemon_now() + RETRY_AFTER;
        return;
    }

    for (unsigned i = 0; i < theirs->n; i++)
        if (own_primary(p->d, &theirs->copy[i].disk))
            rivals[n++] = theirs->copy[i];

    p->compared_at = daemon_now();
    if (!p->n_rivals)
        p->noticed_at = p->compared_at;
    free(p->rivals);
    p->rivals = rivals;
    p->n_rivals = n;
    p->awaited_at = 0;
    p->due = n ? p->compared_at + RECHECK_EVERY : VI_NEVER;
}

int host_primaries_answer(struct daemon *d, const struct vi_id *from, const uint8_t *body,
                          size_t len, uint8_t *out)
{
    struct primary_copies theirs, own = {.n = 0};
    if (decode_as(primary_copies, &theirs, body, len))
        return VI_EPROTO;
    if (!knows_own_copies(d))
        return VI_EAGAIN;

    struct primaries_peer *p = peer_of(d, from);
    if (p)
        take_copies(p, &theirs);
    for (unsigned i = 0; i < theirs.n; i++)
        add_own(d, &theirs.copy[i].disk, &own);
    return encode_as(primary_copies, &own, out, CALL_LONG_MAX);
}

static void on_answer(void *peer, int err, const uint8_t *body, size_t len)
{
    struct primaries_peer *p = peer;
    struct primary_copies theirs = {.n = 0};
    bool holds_starts = p->awaited_at && daemon_now() - p->awaited_at < START_WAITS;

    p->is_asking = false;
    if (err == VI_EUNSUPPORTED || (!err && !decode_as(primary_copies, &theirs, body, len)))
        take_copies(p, &theirs);
    else
        p->due = daemon_now() + (holds_starts ? RETRY_AFTER : RECHECK_EVERY);
}

static void ask(struct daemon *d, vi_time now, struct primaries_peer *p)
{
    const struct host_disks *all = host_disks(d);
    struct primary_copies own = {.n = 0};
    uint8_t body[PRIMARY_COPIES_MAX];

    for (const struct disk_info *k = all->disk; k < all->disk + all->n; k++)
        add_own(d, &k->record.id, &own);
    if (!own.n) {
        take_copies(p, &own);
        return;
    }

    size_t len = codec_encode_fitting(&primary_copies_codec, &own, body, sizeof body);
    p->is_asking = !calls_ask(d->calls, now, &p->host, CALL_PRIMARIES, body, len, on_answer, p);
    p->due = now + RETRY_AFTER;
}

/* ---- starting ---- */

/* Returns the member whose copy supersedes a disk of the guest, with that disk in *own; or NULL. */
static struct primaries_peer *find_successor(const struct daemon *d,
                                             const struct hv_description *guest,
                                             const struct disk_info **own)
{
    for (struct primaries_peer *p = LIST_FIRST(&d->host->primaries); p; p = LIST_NEXT(p, link))
        for (unsigned i = 0; i < p->n_rivals; i++)
            if (guest_disk_by_id(guest->disks, guest->n_disks, &p->rivals[i].disk) &&
                (*own = own_primary(d, &p->rivals[i].disk)) && supersedes(&p->rivals[i], *own))
                return p;
    return NULL;
}

bool host_is_superseded(struct daemon *d, const struct hv_description *guest, char *why, size_t cap)
{
    const struct disk_info *own;
    const struct primaries_peer *p = find_successor(d, guest, &own);

    if (p)
        snprintf(why, cap,
                 "%s has a newer primary copy of its disk %s: `violin guest start --yes` starts it "
                 "on the older one",
                 net_member_name(d, &p->host), own->record.name);
    return p != NULL;
}

bool host_runs_on_superseded(const struct daemon *d, const struct guest_record *guest)
{
    const struct primaries_peer *p = LIST_FIRST(&d->host->primaries);
    const struct disk_info *own;
    struct hv_description desc;

    while (p && !p->n_rivals) /* which is rare, and spares the decoding for each guest */
        p = LIST_NEXT(p, link);
    return p && host_guest(d, &guest->uuid) && guest_described(guest, &desc) &&
           find_successor(d, &desc, &own);
}

static bool has_movable_disk(const struct hv_description *guest)
{
    for (const struct hv_disk *k = guest->disks; k < guest->disks + guest->n_disks; k++)
        if (k->kind == HV_DISK_MOVABLE)
            return true;
    return false;
}

static bool awaits_an_answer(const struct daemon *d)
{
    for (struct primaries_peer *p = LIST_FIRST(&d->host->primaries); p; p = LIST_NEXT(p, link))
        if (p->awaited_at && daemon_now() - p->awaited_at < START_WAITS &&
            net_may_live(d, &p->host))
            return true;
    return false;
}

enum run_writers host_primaries_poll(struct daemon *d, const struct hv_description *guest,
                                     char *why, size_t cap)
{
    const struct disk_info *own;
    struct primaries_peer *p = find_successor(d, guest, &own);

    if (p && !p->awaited_at && daemon_now() - p->compared_at > FRESH_FOR)
        ask_soon(p, true);
    if (has_movable_disk(guest) && awaits_an_answer(d))
        return WRITERS_UNKNOWN;
    return host_is_superseded(d, guest, why, cap) ? WRITERS_SUPERSEDED : WRITERS_NONE;
}

/* ---- the turn ---- */

/* Returns whether it has warned of a rival copy of this member. */
static bool warn_of(struct daemon *d, const struct primaries_peer *p)
{
    if (p->compared_at - p->noticed_at < WARN_AFTER)
        return false;

    for (const struct primary_copy *rival = p->rivals; rival < p->rivals + p->n_rivals; rival++) {
        const struct disk_info *own = own_primary(d, &rival->disk);
        if (!own || own->missing || rival->is_missing)
            continue;

        bool is_older = supersedes(rival, own);
        if (!is_older && !net_may_live(d, &p->host))
            continue; /* the older copy does no harm while its host is off */

        daemon_warn(d, WARN_PRIMARIES,
                    "disk %s has two primary copies, here and on %s, and this one is the %s: "
                    "remove one with `violin disk remove`",
                    own->record.name, net_member_name(d, &p->host), is_older ? "older" : "newer");
        return true;
    }
    return false;
}

void host_primaries_turn(struct daemon *d, vi_time now)
{
    struct primaries_peer *p, *next;
    unsigned asking = 0;
    bool has_warned = false;

    for (p = LIST_FIRST(&d->host->primaries); p; p = LIST_NEXT(p, link))
        asking += p->is_asking;

    for (p = LIST_FIRST(&d->host->primaries); p; p = next) {
        bool may_live = net_may_live(d, &p->host);
        bool is_settled = !p->n_rivals && (p->due == VI_NEVER || !may_live);

        next = LIST_NEXT(p, link);
        if (!p->is_asking && (is_settled || keyring_revoked(d->keyring, &p->host))) {
            forget(p);
            continue;
        }

        if (!may_live)
            p->awaited_at = 0;
        if (may_live && !p->is_asking && now >= p->due && asking < ASK_AT_ONCE &&
            knows_own_copies(d)) {
            ask(d, now, p);
            asking += p->is_asking;
        }
        has_warned = has_warned || warn_of(d, p);
    }
    if (!has_warned)
        daemon_warn(d, WARN_PRIMARIES, NULL);
}

void host_primaries_free(struct daemon *d)
{
    while (d->host && !LIST_EMPTY(&d->host->primaries))
        forget(LIST_FIRST(&d->host->primaries));
}
