/* An old copy may be removed for its room only while a living host has the true copy. This keeps
 * finding that host, and tells the agent. */
#include "peer/daemon/disks/internal.h"

#include <string.h>

#include "peer/base/err.h"
#include "peer/daemon/disks/verify/verify.h"
#include "peer/daemon/provision/deleted.h"

#define TELLING_MAX   32 /* requests that the agent hasn't answered */
#define LOOK_EVERY    VI_SEC
#define CONFIRM_EVERY VI_MIN
#define SEARCH_FIRST  (2 * VI_SEC)
#define SEARCH_LATEST (10 * VI_MIN)

static struct disk_spare *spare_of(struct daemon *d, const struct vi_id *disk)
{
    struct disk_orders *o = d->disk_orders;

    for (unsigned i = 0; i < o->n_spares; i++)
        if (vi_id_equal(&o->spare[i].disk, disk))
            return &o->spare[i];
    return NULL;
}

void disks_roll_holder(struct daemon *d, const struct vi_id *disk, struct roll *roll)
{
    const struct disk_spare *s = spare_of(d, disk);

    if (s && net_is_member(d, &s->holder) && net_is_alive(d, &s->holder))
        roll_add(roll, &s->holder, net_member_name(d, &s->holder));
}

/* ---- the search: one host after the other, until one has it ---- */

struct search {
    struct daemon *d;
    struct disk_record old;
    struct roll roll;
    struct vi_id found;
    bool deleted;
};

static int ask_next(void *state, unsigned host, struct vi_id *to, uint8_t out[CALL_BODY_MAX])
{
    const struct search *q = state;

    *to = q->roll.host[host].id;
    return vi_id_is_zero(&q->found) ? diskcopy_ask(&q->old.id, out) : GATHER_ENOUGH;
}

static bool take_answer(void *state, unsigned host, int err, const uint8_t *body, size_t len)
{
    struct search *q = state;
    struct diskcopy c;

    if (!err && !decode_as(diskcopy, &c, body, len) && disks_supersedes(&c, &q->old) &&
        !verify_keep_if_disputed(q->d, &q->old.id, &c))
        q->found = q->roll.host[host].id;
    q->deleted |= err == DISKCOPY_DELETED;
    return false;
}

static void end_search(void *state)
{
    const struct search *q = state;
    struct disk_spare *s = spare_of(q->d, &q->old.id);

    if (!s)
        return;
    s->asked = true;
    s->confirmed = !vi_id_is_zero(&q->found);
    if (q->deleted && !s->confirmed && vi_id_equal(&s->by, &q->old.by))
        provision_disk_sweep(q->d, &q->old.id);
    if (s->confirmed) {
        s->holder = q->found;
        s->member = 0;
        s->wait = 0;
        s->again = daemon_now() + CONFIRM_EVERY;
    } else if (s->member) {
        s->again = daemon_now() + SEARCH_FIRST;
    } else {
        s->wait = vi_backoff_next(s->wait, SEARCH_FIRST, SEARCH_LATEST);
        s->again = daemon_now() + s->wait;
    }
}

static const struct gather_kind searching = {.method = CALL_DISK_COPY,
                                             .at_once = 1,
                                             .open_max = 16,
                                             .size = sizeof(struct search),
                                             .question = ask_next,
                                             .answer = take_answer,
                                             .done = end_search};

static void begin_search(struct daemon *d, struct disk_spare *s, const struct disk_record *old)
{
    struct search *q = gather_new(d->gathers, &searching);
    struct gossip_member m;

    if (!q)
        return;
    *q = (struct search){.d = d, .old = *old};
    disks_roll_holder(d, &s->disk, &q->roll);
    while (q->roll.n < ROLL_MAX && gossip_member_next(d->gossip, &s->member, &m))
        if (m.state == GOSSIP_ALIVE && !m.self && !vi_id_equal(&m.id, &s->holder))
            roll_add(&q->roll, &m.id, m.name);
    if (q->roll.n < ROLL_MAX)
        s->member = 0;

    s->again = VI_NEVER;
    gather_begin(q, q->roll.n);
}

/* ---- each second ---- */

static void drop_outdated(struct daemon *d)
{
    struct disk_orders *o = d->disk_orders;

    for (unsigned i = o->n_spares; i-- > 0;) {
        const struct disk_info *k = host_disk(d, &o->spare[i].disk);
        if (!k || k->record.kind != DISK_OLD || !vi_id_equal(&k->record.by, &o->spare[i].by))
            o->spare[i] = o->spare[--o->n_spares];
    }
}

static struct disk_spare *add_spare(struct daemon *d, const struct disk_record *old)
{
    struct disk_spare *s = &d->disk_orders->spare[d->disk_orders->n_spares++];
    struct handover_view v;

    *s = (struct disk_spare){
        .disk = old->id, .by = old->by, .visitor = old->worth == DISK_IS_VISITORS};
    if (handover_find(d->handovers, &old->by, &v)) {
        const struct env *e = envs_by_id(d, &v.guest->env);
        s->holder = v.peer;
        s->visitor |= e && strcmp(e->def.home, d->me.cert.domain) != 0;
    }
    return s;
}

static enum disk_worth worth_of(const struct daemon *d, const struct disk_spare *s)
{
    if (s->visitor)
        return DISK_IS_VISITORS;
    return s->confirmed && net_is_alive(d, &s->holder) ? DISK_IS_SPARE : DISK_MAY_BE_LAST;
}

/* After an error the list still differs, so the agent is told again. */
static void on_told(void *daemon, int err, const char *detail)
{
    struct daemon *d = daemon;

    (void)detail;
    if (err == VI_ECANCELED)
        return; /* the daemon is ending */
    d->disk_orders->telling--;
    host_disks_changed(d);
}

bool disks_tell_worth(struct daemon *d, const struct vi_id *disk, enum disk_worth worth)
{
    struct disks *agent = host_disks(d)->ops;
    bool told = d->disk_orders->telling < TELLING_MAX &&
                !agent->ops->set_worth(agent, disk, worth, on_told, d);

    d->disk_orders->telling += told;
    return told;
}

static void look_at(struct daemon *d, const struct disk_record *old, vi_time now)
{
    struct disk_spare *s = spare_of(d, &old->id);

    if (!s)
        s = add_spare(d, old);
    if (!s->visitor && now >= s->again)
        begin_search(d, s, old);

    bool known = s->asked || s->visitor;
    if (known && !old->below[0] && worth_of(d, s) != old->worth)
        (void)disks_tell_worth(d, &old->id, worth_of(d, s));
}

void disks_spares_turn(struct daemon *d, vi_time now)
{
    const struct host_disks *all = host_disks(d);

    if (now < d->disk_orders->next_spares)
        return;
    d->disk_orders->next_spares = now + LOOK_EVERY;

    drop_outdated(d);
    for (const struct disk_info *k = all->disk; k < all->disk + all->n; k++)
        if (k->record.kind == DISK_OLD && disk_is_deleted_by_remove(&k->record))
            look_at(d, &k->record, now);
}
