/* See apart.h. */
#include "peer/daemon/apart/apart.h"

#include <endian.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "peer/base/fail.h"

#define OPEN_MOST 8 /* of one environment and domain */

/* d->apart is the first of a list. */
struct apart {
    struct claim claim;
    struct apart *next;
    struct vi_id stored; /* the hash of its row */
};

struct claim *apart_next(const struct daemon *d, const struct claim *after)
{
    struct apart *next = after ? ((const struct apart *)after)->next : d->apart;

    return next ? &next->claim : NULL;
}

/* ---- what they mean ---- */

bool apart_from(const struct daemon *d, const struct vi_id *env, const struct vi_id *host)
{
    for (const struct claim *c = NULL; (c = apart_next(d, c));)
        if (vi_id_equal(&c->is.env, env) && claim_keeps_apart(c, host))
            return true;
    return false;
}

bool apart_guest_from(const struct daemon *d, const struct vi_id *guest, const struct vi_id *host)
{
    const struct kept_guest *g = d->apart ? keeper_find(d->keeper, guest) : NULL;

    for (const struct claim *c = NULL; g && (c = apart_next(d, c));)
        if (vi_id_equal(&c->is.env, &g->is.env) && host_guest_epoch(d, guest) >= c->is.epoch &&
            claim_keeps_apart(c, host))
            return true;
    return false;
}

bool apart_bars_migration(const struct daemon *d, const struct vi_id *env, const struct vi_id *to)
{
    for (const struct claim *c = NULL; (c = apart_next(d, c));)
        if (vi_id_equal(&c->is.env, env) &&
            claim_bars_migration(c, daemon_now(), to, !net_is_member(d, to)))
            return true;
    return false;
}

bool apart_is_recovering(const struct daemon *d, const struct vi_id *env, const struct vi_id *guest)
{
    for (const struct claim *c = NULL; (c = apart_next(d, c));)
        if (vi_id_equal(&c->is.env, env) && claim_asks(c) && c->in_its_domain &&
            (c->has_guests || c->restores) && (!guest || claim_covers(&c->is, guest)))
            return true;
    return false;
}

uint64_t apart_recovered_epoch(const struct daemon *d, const struct vi_id *env)
{
    uint64_t least = 0;

    /* The latest comes first. */
    for (const struct claim *c = NULL; (c = apart_next(d, c));)
        if (vi_id_equal(&c->is.env, env) && claim_asks(c) && c->in_its_domain)
            least = c->is.epoch;
    return least;
}

bool apart_is_unsettled(const struct daemon *d, const struct vi_id *env, const struct vi_id *guest)
{
    for (const struct claim *c = NULL; (c = apart_next(d, c));)
        if (vi_id_equal(&c->is.env, env) && claim_asks(c) &&
            host_guest_epoch(d, guest) >= c->is.epoch && !claim_is_settled(c, daemon_now()))
            return true;
    return false;
}

static bool is_recovered_by(const struct daemon *d, const struct claim *c,
                            const struct kept_guest *g)
{
    return guest_is_kept(&g->is) && vi_id_equal(&c->is.env, &g->is.env) &&
           host_owns(d, &g->is.uuid) && host_guest_epoch(d, &g->is.uuid) >= c->is.epoch;
}

bool apart_withholds(const struct daemon *d, const struct vi_id *guest)
{
    const struct kept_guest *g = d->apart ? keeper_find(d->keeper, guest) : NULL;

    for (const struct claim *c = NULL; g && (c = apart_next(d, c));)
        if (claim_withholds(c) && is_recovered_by(d, c, g))
            return true;
    return false;
}

static bool may_have_guests(const struct daemon *d, const struct claim *c)
{
    const struct kept_guest *g;

    for (unsigned pos = 0; (g = keeper_next(d->keeper, &pos));)
        if (is_recovered_by(d, c, g))
            return true;
    return c->restores || (c->has_guests && !host_recovered(d));
}

bool apart_withholds_any(const struct daemon *d, const struct vi_id *env)
{
    for (const struct claim *c = NULL; (c = apart_next(d, c));)
        if (vi_id_equal(&c->is.env, env) && claim_withholds(c) && may_have_guests(d, c))
            return true;
    return false;
}

bool apart_awaits_choice(const struct daemon *d, const struct vi_id *env)
{
    for (const struct claim *c = NULL; (c = apart_next(d, c));)
        if (vi_id_equal(&c->is.env, env) && daemon_now() < c->undecided_until)
            return true;
    return apart_withholds_any(d, env);
}

bool apart_knows_recovery(const struct daemon *d, const struct vi_id *env)
{
    for (const struct claim *c = NULL; (c = apart_next(d, c));)
        if (vi_id_equal(&c->is.env, env) && !c->is.is_closed)
            return true;
    return false;
}

struct vi_id apart_former_host(const struct daemon *d, const struct vi_id *guest)
{
    struct vi_id host = {0};

    for (const struct claim *c = NULL; vi_id_is_zero(&host) && (c = apart_next(d, c));)
        if (claim_is_accepted(c))
            host = claim_former_of(&c->is, guest);
    return host;
}

struct vi_id apart_yield_id(const struct vi_id *disk, const char *domain)
{
    struct vi_id id;

    vi_id_hash(&id, "violin disk that has yielded", disk->b, VI_ID_SIZE, domain, strlen(domain));
    return id;
}

/* ---- the list ---- */

static struct vi_id key_of(const struct claim_record *r)
{
    uint64_t epoch = htobe64(r->epoch);
    struct vi_id whose, key;

    vi_id_hash(&whose, "violin recoverer", r->env.b, VI_ID_SIZE, r->domain, strlen(r->domain));
    vi_id_hash(&key, "violin recovery", whose.b, VI_ID_SIZE, &epoch, sizeof epoch);
    return key;
}

static bool is_of(const struct claim *c, const struct vi_id *env, const char *domain)
{
    return vi_id_equal(&c->is.env, env) && !strcmp(c->is.domain, domain);
}

struct claim *apart_find(const struct daemon *d, const struct vi_id *env, uint64_t epoch,
                         const char *domain)
{
    for (struct claim *c = NULL; (c = apart_next(d, c));)
        if (is_of(c, env, domain) && c->is.epoch == epoch)
            return c;
    return NULL;
}

/* Until its facts are known, it keeps as much apart as any could. */
static struct claim *insert(struct daemon *d, const struct claim_record *r)
{
    struct apart *a = calloc(1, sizeof *a), **place = &d->apart;
    if (!a)
        return NULL;

    a->claim.is = *r;
    a->claim.in_its_domain = !strcmp(r->domain, d->me.cert.domain);
    a->claim.has_guests = true;
    a->claim.needed_at = a->claim.unsettled_at = daemon_now();

    while (*place && (*place)->claim.is.epoch > r->epoch)
        place = &(*place)->next;
    a->next = *place;
    *place = a;
    return &a->claim;
}

struct claim *apart_add(struct daemon *d, const struct vi_id *env, uint64_t epoch,
                        const char *domain)
{
    struct claim_record r = {.env = *env, .epoch = epoch};
    unsigned open = 0;

    for (struct claim *c = apart_next(d, NULL), *next; c; c = next) {
        next = apart_next(d, c);
        if (is_of(c, env, domain) && c->is.is_closed)
            apart_forget(d, c);
        else
            open += is_of(c, env, domain);
    }
    snprintf(r.domain, sizeof r.domain, "%s", domain);
    return open < OPEN_MOST ? insert(d, &r) : NULL;
}

int apart_store(struct daemon *d, struct claim *c)
{
    struct apart *a = (struct apart *)c;
    struct vi_id key = key_of(&c->is), hash;
    uint8_t row[CLAIM_ROW_MAX];
    size_t len = codec_encode_fitting(&claim_record_codec, &c->is, row, sizeof row);

    vi_id_hash(&hash, "violin row", row, len, NULL, 0);
    if (vi_id_equal(&hash, &a->stored))
        return 0;

    int err = daemon_store_put(d, STORE_RECOVERY, &key, row, len);
    if (!err)
        a->stored = hash;
    return err;
}

void apart_forget(struct daemon *d, struct claim *c)
{
    const struct vi_id key = key_of(&c->is);
    struct apart *a = (struct apart *)c, **place = &d->apart;

    (void)daemon_store_delete(d, STORE_RECOVERY, &key);
    while (*place != a)
        place = &(*place)->next;
    *place = a->next;
    free(a);
}

int apart_open(struct daemon *d, char *why, size_t cap)
{
    struct claim_record record;
    int err = 0;

    for (struct store_rows r = store_rows(d->store, STORE_RECOVERY); store_next(&r);) {
        struct claim *c;

        if (decode_as(claim_record, &record, r.value, r.len))
            daemon_warn(d, WARN_GUEST,
                        "the record of a recovery can't be read, so its guests aren't kept apart "
                        "from their originals");
        else if (!(c = insert(d, &record)))
            err = vi_fail(VI_ENOMEM, why, cap, "out of memory");
        else if (!record.is_closed && !claim_asks(c)) /* or an original could leave at once */
            claim_expect_questions(c, daemon_now());
    }
    return err;
}

void apart_free(struct daemon *d)
{
    for (struct apart *a = d->apart, *next; a; a = next) {
        next = a->next;
        free(a);
    }
}
