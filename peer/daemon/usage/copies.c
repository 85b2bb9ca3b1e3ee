/* Copies of other hosts' and domains' rows, so that past hours outlive them.
 *
 * The members form a ring by their ids, and each copies the next two. Hosts that may end a
 * federation copy the other domains. A copy counts only once its source has retired, and from then
 * on it is handed round the ring. A day's amounts only grow, so of two copies the larger is right.
 */
#include "peer/daemon/usage/internal.h"

#include "peer/base/err.h"

#define HOLDERS     2
#define FIRST_AFTER (5 * VI_MIN)
#define COPY_EVERY  (15 * VI_MIN)
#define PULL_MOST   VI_HOUR
#define PULLS_MOST  64 /* beyond these, no other host can ask for one */

/* ---- the store ---- */

bool usage_is_retired(struct daemon *d, const struct usage_row *row)
{
    struct gossip_member m;
    uint8_t none;
    size_t len;

    if (row->domain[0])
        return !federation_find(d, row->domain);
    if (keyring_revoked(d->keyring, &row->host))
        return true;
    return !gossip_member_find(d->gossip, &row->host, &m) &&
           store_get(d->store, STORE_PEER, &row->host, &none, 0, &len) == VI_ENOTFOUND;
}

static int keep_copy(struct daemon *d, const struct usage_row *row, uint32_t day)
{
    struct vi_id key = usage_key(row, day);
    struct usage_row kept;
    uint8_t b[CALL_BODY_MAX];
    size_t len;
    int err = store_get(d->store, STORE_USAGE_COPY, &key, b, sizeof b, &len);
    if (err && err != VI_ENOTFOUND)
        return err;

    if (err || decode_as(usage_row, &kept, b, len))
        kept = *row;
    else if (!usage_raise(&kept.used, &row->used))
        return 0;
    return store_put(d->store, STORE_USAGE_COPY, &key, b,
                     codec_encode_fitting(&usage_row_codec, &kept, b, sizeof b));
}

int usage_keep_copies(struct daemon *d, const struct usage_row *rows, unsigned n, uint32_t day)
{
    if (!n)
        return 0;
    if (store_stalls(d->store))
        return VI_EIO;

    int err = store_begin(d->store);
    for (unsigned i = 0; i < n && !err; i++)
        err = keep_copy(d, &rows[i], day);
    return store_end(d->store, err);
}

void usage_keep_receipt(struct daemon *d, const struct usage_row *source, struct usage_receipt r)
{
    struct usage_row row = usage_receipt_row(*source, r);

    (void)daemon_store_check(d, usage_keep_copies(d, &row, 1, USAGE_RECEIPT_DAY));
}

/* ---- the ring ---- */

/* Moves *at to the next living member, upwards with 1 and downwards with -1. False: that is this
 * host. */
static bool step_in_ring(const struct daemon *d, int direction, struct vi_id *at)
{
    struct vi_id next = *at, first = d->me.id;
    struct gossip_member m;

    for (size_t pos = 0; gossip_member_next(d->gossip, &pos, &m);) {
        if (!member_may_live(&m))
            continue;

        bool is_ahead = direction * vi_id_compare(&m.id, at) > 0;
        if (is_ahead && (vi_id_equal(&next, at) || direction * vi_id_compare(&m.id, &next) < 0))
            next = m.id;
        if (direction * vi_id_compare(&m.id, &first) < 0)
            first = m.id;
    }

    *at = vi_id_equal(&next, at) ? first : next;
    return !vi_id_equal(at, &d->me.id);
}

static void copy_others(struct daemon *d, vi_time now)
{
    struct pull_order o = {.host = d->me.id, .until = now + PULL_MOST};
    bool may_unfederate = net_caps_of(d, &d->me.id) & CERT_FEDERATE;

    for (unsigned i = 0; i < HOLDERS && step_in_ring(d, 1, &o.host); i++)
        (void)usage_pull(d, &o);
    for (unsigned i = 0; may_unfederate && i < FEDERATION_DOMAINS; i++)
        if (usage_address_domain(federation_domain_at(d, i), &o))
            (void)usage_pull(d, &o);
}

/* Without an answer, the holder's next round makes the copy. */
static void ask_to_be_copied(struct daemon *d, vi_time now)
{
    const struct usage_question q = {.subject = USAGE_COPY_ME};
    struct vi_id holder = d->me.id;
    uint8_t b[CALL_BODY_MAX];
    size_t len = codec_encode_fitting(&usage_question_codec, &q, b, sizeof b);

    for (unsigned i = 0; i < HOLDERS && step_in_ring(d, -1, &holder); i++)
        (void)calls_ask(d->calls, now, &holder, CALL_USAGE, b, len, NULL, NULL);
}

void usage_turn(struct daemon *d, vi_time now)
{
    struct usage *u = d->usage;
    vi_time due = u->copied_at ? u->copied_at + COPY_EVERY : d->started + FIRST_AFTER;
    bool drained = host_draining(d) && host_drained(d);

    if (drained && !u->was_drained)
        ask_to_be_copied(d, now);
    u->was_drained = drained;

    if (now < due || u->pulls || (now < due + COPY_EVERY && usage_sync_disturbs(d)))
        return;
    u->copied_at = now;
    copy_others(d, now);
}

int usage_answer_member(struct daemon *d, const struct vi_id *from, const struct usage_question *q,
                        uint8_t *out)
{
    const struct pull_order o = {.host = *from, .until = daemon_now() + PULL_MOST};

    if (q->subject == USAGE_COPY_ME)
        return d->usage->pulls < PULLS_MOST && usage_pull(d, &o) ? 0 : VI_EFULL;
    if (q->subject == USAGE_RETIRED)
        return usage_stored_page(d, STORE_USAGE_COPY, usage_is_retired, q, out);
    return usage_own_page(d, q, out);
}
