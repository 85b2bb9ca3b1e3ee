/* Before a guest with shared disks migrates or starts: has another guest one of them, too?
 *
 * Guests that share a disk agree on it by means that Violin doesn't know, such as reservations of
 * their hosts. Or one of them was started twice by mistake. A host that doesn't answer keeps no
 * guest from leaving. */
#include "peer/daemon/shared/internal.h"

#include <stdio.h>
#include <stdlib.h>

#include "peer/daemon/host/witness.h"
#include "peer/daemon/net/net.h"

#define AT_ONCE 16

struct inquiry {
    struct daemon *d;
    shared_writers_done *done; /* one of the two */
    shared_inquiry_done *inquired;
    void *arg;
    struct shared_disks asked;
    struct hv_disk disks[HV_DISKS_MAX]; /* as in `asked` */
    struct vi_id *hosts;
    char why[STORAGE_TARGET + 4 * HV_NAME_MAX];
    char silent[HV_NAME_MAX];
};

static int question(void *state, unsigned host, struct vi_id *to, uint8_t out[CALL_BODY_MAX])
{
    const struct inquiry *q = state;

    *to = q->hosts[host];
    return q->why[0] ? GATHER_ENOUGH : encode_as(shared_disks, &q->asked, out, CALL_BODY_MAX);
}

static void note_rival(struct inquiry *q, const struct shared_rival *rival, const char *host)
{
    struct storage_id id;

    if (rival->disk < q->asked.n && storage_id_of(&q->disks[rival->disk], &id))
        snprintf(q->why, sizeof q->why, "disk %s (%s) is also a disk of %s on %.63s",
                 q->disks[rival->disk].vdev, id.target, rival->name, host);
}

/* Unless it can't have guests. */
static void note_silent(struct inquiry *q, const struct vi_id *host)
{
    struct daemon *d = q->d;
    struct cert c;

    if (q->silent[0] || keyring_revoked(d->keyring, host) || host_member_witness_only(d, host) ||
        host_member_sleeps(d, host))
        return;
    snprintf(q->silent, sizeof q->silent, "%.63s",
             d->keyring->kept(d, host, &c) ? c.host : net_member_name(d, host));
}

static bool answer(void *state, unsigned host, int err, const uint8_t *body, size_t len)
{
    struct inquiry *q = state;
    struct shared_rival rival;

    if (!err && len && !decode_as(shared_rival, &rival, body, len))
        note_rival(q, &rival, net_member_name(q->d, &q->hosts[host]));
    else if (err || len)
        note_silent(q, &q->hosts[host]);
    return false;
}

static void all_have_answered(void *state)
{
    const struct inquiry *q = state;
    const char *why = q->why[0] ? q->why : NULL;

    if (q->done)
        q->done(q->arg, why);
    else
        q->inquired(q->arg, why, q->silent[0] ? q->silent : NULL);
}

static void release(void *state)
{
    free(((struct inquiry *)state)->hosts);
}

static const struct gather_kind writers = {.method = CALL_WRITERS,
                                           .at_once = AT_ONCE,
                                           .size = sizeof(struct inquiry),
                                           .question = question,
                                           .answer = answer,
                                           .done = all_have_answered,
                                           .release = release};

/* NULL: too many questions are open. */
static struct inquiry *prepare(struct daemon *d, const struct hv_description *guest, void *arg)
{
    struct inquiry *q = gather_new(d->gathers, &writers);

    if (!q)
        return NULL;
    *q = (struct inquiry){.d = d, .arg = arg};
    q->hosts = calloc(gossip_alive(d->gossip) + 1, sizeof *q->hosts);
    if (!q->hosts) {
        gather_cancel(q);
        return NULL;
    }

    shared_disks_of(&q->asked, &guest->uuid, guest->disks, guest->n_disks);
    for (unsigned i = 0, k = 0; i < guest->n_disks; i++)
        if (storage_id_of(&guest->disks[i], NULL))
            q->disks[k++] = guest->disks[i];
    return q;
}

int shared_writers_ask(struct daemon *d, const struct hv_description *guest,
                       shared_writers_done *done, void *arg)
{
    struct inquiry *q = prepare(d, guest, arg);
    unsigned most = gossip_alive(d->gossip), n = 0;
    struct gossip_member m;
    size_t pos = 0;

    if (!q)
        return VI_EFULL;
    q->done = done;
    while (n < most && gossip_member_next(d->gossip, &pos, &m))
        if (!m.self && m.state == GOSSIP_ALIVE)
            q->hosts[n++] = m.id;
    gather_begin(q, n);
    return 0;
}

/* ---- before a start ---- */

/* After this host's start, only the store knows the members that are off. */
static void note_absent(struct inquiry *q)
{
    struct store_rows r = store_rows(q->d->store, STORE_PEER);
    while (store_next(&r))
        if (!q->silent[0] && !net_may_live(q->d, &r.key))
            note_silent(q, &r.key);
    if (r.err)
        snprintf(q->silent, sizeof q->silent, "a host");
}

int shared_inquire(struct daemon *d, const struct hv_description *guest, const struct vi_id *dead,
                   shared_inquiry_done *done, void *arg)
{
    struct inquiry *q = prepare(d, guest, arg);
    unsigned most = gossip_alive(d->gossip), n = 0;
    struct shared_rival rival;
    struct gossip_member m;
    size_t pos = 0;

    if (!q)
        return VI_EFULL;
    q->inquired = done;
    if (shared_rival_here(d, &q->asked, &rival))
        note_rival(q, &rival, d->me.name);
    if (!dead)
        q->asked.guest = (struct vi_id){0};

    note_absent(q);
    while (gossip_member_next(d->gossip, &pos, &m)) {
        if (m.self || (dead && vi_id_equal(&m.id, dead)))
            continue;
        if (member_may_live(&m) && n < most)
            q->hosts[n++] = m.id;
        else
            note_silent(q, &m.id);
    }
    gather_begin(q, n);
    return 0;
}
