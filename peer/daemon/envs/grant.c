/* Keeps, signs and publishes an environment's grant. peer/daemon/owners/ acts on it. */
#include "peer/daemon/envs/internal.h"

#include <string.h>

#include "peer/base/fail.h"

const char *envs_owner(const struct env *e)
{
    return e ? e->grant.owner : "";
}

const struct env *envs_if_granted(const struct env *e, const char *guest)
{
    return e && grant_covers(&e->grant, e->def.name, guest) ? e : NULL;
}

/* A grant for all guests means later ones, too. */
int envs_check_newcomer(const struct env *e, const char *guest, char *why, size_t cap)
{
    if (!envs_if_granted(e, guest) || !e->grant.guests.only_named)
        return 0;
    if (grant_node_number(e->def.name, guest) >= 0)
        return vi_fail(VI_EAUTH, why, cap,
                       "the name `%s` is reserved for a node of %s, so %s would get the guest: "
                       "choose another",
                       guest, e->def.name, e->grant.owner);
    return vi_fail(
        VI_EAUTH, why, cap,
        "the grant of %s covers the name `%s`, so %s would get the guest: choose "
        "another, or first use `violin env grant %s --include` with other names or `none`",
        e->def.name, guest, e->grant.owner, e->def.name);
}

bool envs_ever_granted(struct daemon *d, const struct env *e)
{
    struct stored_annex s;
    return envs_annex_read(d, ENV_RECORD_GRANT, e, &s);
}

int envs_check_grant(const struct env *e, unsigned number, const struct grant_size *size, char *why,
                     size_t cap)
{
    if (e && grant_has_ended(&e->grant, vi_clock_wall()))
        return vi_fail(VI_EAUTH, why, cap,
                       "the grant of %s has ended: extend it with `violin env grant`, or use "
                       "`violin env ungrant`",
                       e->def.name);
    return envs_check_limits(e, number, size, why, cap);
}

int envs_check_limits(const struct env *e, unsigned number, const struct grant_size *size,
                      char *why, size_t cap)
{
    char limit[GRANT_LIMIT_TEXT];

    if (e && size && grant_is_exceeded(&e->grant, number, size, limit))
        return vi_fail(VI_EAUTH, why, cap,
                       "the grant of %s allows at most %s: raise that with `violin env grant`",
                       e->def.name, limit);
    return 0;
}

/* ---- records without a list of guests ----
 *
 * Such a grant is signed, so it can't be converted. If it follows one with a list, it would give
 * the owner all guests. So the last record with a list stays in the store, and that list still
 * counts. */

bool envs_grant_lacks_guests(const struct env_grant *g)
{
    return g->owner[0] && !g->lapsed && !g->guests.only_named;
}

static struct vi_id key_of_former(const struct env *e)
{
    struct vi_id key;

    vi_id_hash(&key, "violin former grant", e->def.id.b, VI_ID_SIZE, NULL, 0);
    return key;
}

static bool read_former(struct daemon *d, const struct env *e, struct env_grant_record *out)
{
    struct vi_id key = key_of_former(e);
    uint8_t b[ENV_RECORD_MAX];
    size_t len;

    return !store_get(d->store, STORE_RECORD, &key, b, sizeof b, &len) &&
           !decode_signed(env_grant_record, out, b, len);
}

static void forget_former(struct daemon *d, const struct env *e)
{
    struct vi_id key = key_of_former(e);
    struct env_grant_record former;

    if (read_former(d, e, &former))
        daemon_store_delete(d, STORE_RECORD, &key);
}

static bool names_guests(const struct stored_annex *s)
{
    struct env_grant_record g;

    return !decode_signed(env_grant_record, &g, s->bytes, s->len) && g.is.guests.only_named;
}

static bool inherits_guests(const struct env_grant *g, const struct env_grant *former)
{
    return envs_grant_lacks_guests(g) && !strcmp(g->owner, former->owner);
}

bool envs_grant_needs_mending(struct daemon *d, const struct env *e)
{
    struct stored_annex s;

    return e->grant.guests.only_named && envs_annex_read(d, ENV_RECORD_GRANT, e, &s) &&
           !names_guests(&s);
}

/* ---- former owners ---- */

/* clang-format off */
static const struct codec former_codec = CODEC(former_owners, ENV_RECORD_MAX, F_TUPLE(
    F_LABEL("violin former owners"),
    F_TEXT(former_owners, last),
    F_LIST(former_owners, key, n_keys, F_BYTES(former_owners, key[0]))));
/* clang-format on */

static struct vi_id row_of_former_owners(const struct env *e)
{
    struct vi_id key;

    vi_id_hash(&key, "violin former owners", e->def.id.b, VI_ID_SIZE, NULL, 0);
    return key;
}

bool envs_is_former_key(const struct env *e, const uint8_t key[GRANT_KEY_SIZE])
{
    for (unsigned i = 0; i < e->former.n_keys; i++)
        if (!memcmp(e->former.key[i], key, GRANT_KEY_SIZE))
            return true;
    return false;
}

static void note_former_owner(struct daemon *d, struct env *e, const struct env_grant *next)
{
    const struct vi_id row = row_of_former_owners(e);
    struct former_owners *f = &e->former;
    uint8_t b[ENV_RECORD_MAX];

    if (e->grant.owner[0] && strcmp(e->grant.owner, next->owner) != 0)
        memcpy(f->last, e->grant.owner, sizeof f->last);
    for (unsigned i = 0; i < e->grant.n_keys; i++) {
        if (grant_has_key(next, e->grant.key[i]) || envs_is_former_key(e, e->grant.key[i]))
            continue;
        memmove(f->key[1], f->key[0], sizeof f->key - GRANT_KEY_SIZE);
        memcpy(f->key[0], e->grant.key[i], GRANT_KEY_SIZE);
        f->n_keys += f->n_keys < FORMER_KEYS;
    }

    if (f->n_keys)
        daemon_store_put(d, STORE_RECORD, &row, b,
                         codec_encode_fitting(&former_codec, f, b, sizeof b));
}

static void load_former_owners(struct daemon *d, struct env *e)
{
    const struct vi_id row = row_of_former_owners(e);
    uint8_t b[ENV_RECORD_MAX];
    size_t len;

    if (!store_get(d->store, STORE_RECORD, &row, b, sizeof b, &len))
        (void)codec_decode(&former_codec, &e->former, b, len);
}

/* ---- keeping ---- */

void envs_grant_came(struct daemon *d, const struct gossip_record *r)
{
    struct env_grant_record g;
    struct stored_annex s;
    struct env *e =
        decode_signed(env_grant_record, &g, r->bytes, r->len) ? NULL : envs_by_id(d, &g.head.env);
    bool had_one = e && envs_annex_read(d, ENV_RECORD_GRANT, e, &s);

    /* The gossip takes an older one again once it has forgotten a revoked host's. */
    if (!e || (had_one && s.head.version > r->version))
        return;

    bool inherits = inherits_guests(&g.is, &e->grant);
    struct vi_id former = key_of_former(e);
    if (inherits && had_one && names_guests(&s))
        daemon_store_put(d, STORE_RECORD, &former, s.bytes, s.len);
    daemon_store_put(d, STORE_RECORD, &r->key, r->bytes, r->len);

    if (inherits)
        g.is.guests = e->grant.guests;
    else
        forget_former(d, e);
    note_former_owner(d, e, &g.is);
    e->grant = g.is;
}

void envs_grant_load(struct daemon *d, struct env *e)
{
    struct env_grant_record g, former;
    struct stored_annex s;

    load_former_owners(d, e);
    if (!envs_annex_load(d, ENV_RECORD_GRANT, e, &s) ||
        decode_signed(env_grant_record, &g, s.bytes, s.len))
        return;

    e->grant = g.is;
    if (read_former(d, e, &former) && inherits_guests(&g.is, &former.is)) {
        e->grant.guests = former.is.guests;
        envs_compare_soon(d, e);
    }
}

void envs_grant_forget(struct daemon *d, const struct env *e)
{
    forget_former(d, e);
    const struct vi_id row = row_of_former_owners(e);

    if (e->former.n_keys)
        daemon_store_delete(d, STORE_RECORD, &row);
    envs_annex_forget(d, ENV_RECORD_GRANT, e);
}

/* ---- signing ---- */

/* again: only the signature is new, so any change that is still on its way must win. */
static int publish(struct daemon *d, struct env *e, const struct env_grant *g, bool again)
{
    struct env_grant_record next = {.is = *g};
    struct stored_annex s;
    uint8_t b[ENV_RECORD_MAX];
    int err = envs_annex_begin(d, ENV_RECORD_GRANT, e, &next.head);
    if (err)
        return err;

    if (envs_annex_read(d, ENV_RECORD_GRANT, e, &s) &&
        (again || s.head.version >= next.head.version))
        next.head.version = s.head.version + 1;
    next.head.version = envs_begin_version(d, e, next.head.version);
    return envs_annex_publish(d, ENV_RECORD_GRANT, e, next.head.version, b,
                              encode_signed(env_grant_record, &next, d->me.ed_sk, b, sizeof b));
}

int envs_may_grant(const struct daemon *d, const struct env *e, char *why, size_t cap)
{
    if (strcmp(e->def.home, d->me.cert.domain))
        return vi_fail(VI_EAUTH, why, cap,
                       "%s belongs to the domain %s: only that domain grants it", e->def.name,
                       e->def.home);
    return net_check_change_right(d, why, cap);
}

static uint32_t last_lapse(const struct env_grant *before)
{
    if (grant_has_ended(before, vi_clock_wall()))
        return (uint32_t)(vi_clock_wall() / VI_SEC);
    return before->lapsed ? before->lapsed : GRANT_NEVER_LAPSED;
}

/* A host that isn't upgraded refuses the parts about run times. A new owner begins without them. */
static bool is_worth_noting(const struct env *e, enum env_part part)
{
    return part < ENV_PART_OWNERS_RUN_TIME || e->grant.run_time_s || e->grant.max_run_time_s;
}

int envs_set_grant(struct daemon *d, struct env *e, const struct env_grant *g, char *why,
                   size_t cap)
{
    bool withdraws = !g->owner[0], new_owner = strcmp(g->owner, e->grant.owner) != 0;
    struct env_value before[ENV_PARTS];
    int err = envs_may_grant(d, e, why, cap);
    if (err)
        return err;

    for (enum env_part part = 0; part < ENV_PARTS; part++) {
        before[part] = (struct env_value){.part = part};
        envs_part_read(e, &before[part]);
    }

    struct env_grant next = *g;
    next.lapsed = last_lapse(&e->grant);
    err = publish(d, e, &next, false);
    if (err)
        return vi_fail(err, why, cap, "the grant of %s can't be published: %s", e->def.name,
                       vi_strerror(err));

    /* A new limit says nothing about the owner, so it doesn't undo a withdrawal elsewhere. */
    if (withdraws || new_owner)
        envs_part_ordered(d, e, (struct env_value){.part = ENV_PART_OWNER});
    for (enum env_part part = ENV_PART_KEYS; part < ENV_PARTS && !withdraws; part++)
        if (env_part_record(part) == ENV_RECORD_GRANT &&
            (new_owner ? is_worth_noting(e, part) : envs_part_lacks(e, &before[part])))
            envs_part_ordered(d, e, (struct env_value){.part = part});
    return 0;
}

void envs_grant_sign_again(struct daemon *d, struct env *e)
{
    int err = publish(d, e, &e->grant, true);
    if (err)
        daemon_warn(d, WARN_GUEST, "the grant of %s can't be signed again: %s", e->def.name,
                    vi_strerror(err));
}

void envs_grant_resign(struct daemon *d, struct env *e, bool all)
{
    if (envs_annex_outdated(d, ENV_RECORD_GRANT, e, all))
        envs_grant_sign_again(d, e);
}
