/* Starts the guests again that were stopped for an end date which never came: this host hadn't
 * heard of an extension, or its clock was wrong. Each stop is stored, since the host may reboot
 * before it finds that out. */
#include "peer/daemon/owners/internal.h"

struct expired_guest {
    struct vi_id uuid;
    uint32_t until;
};

/* clang-format off */
static const struct codec expired_guest_codec = CODEC(expired_guest, CODEC_UNBOUNDED, F_TUPLE(
    F_ANY(expired_guest, until),
    F_LATER));
/* clang-format on */

#define AT_ONCE 64

void grant_note_stop(struct daemon *d, const struct env *e, const struct vi_id *guest)
{
    struct found_guest g;
    const struct kept_guest *k = host_find_by_id(d, guest, &g) ? g.kept : NULL;
    const struct expired_guest stop = {.until = e->grant.until};
    uint8_t b[16];
    if (!k || k->is.want != WANT_RUN || k->is.ending == ENDING_OWN)
        return;

    bool has_powered_off =
        !k->starting && !g.listed && vi_id_equal(&k->is.boot, &host_machine(d)->boot_id);
    if (has_powered_off)
        return;

    daemon_store_put(d, STORE_EXPIRED, guest, b,
                     codec_encode_fitting(&expired_guest_codec, &stop, b, sizeof b));
    d->owners->none_expired = false;
}

/* A start that is refused is tried again at the next look. */
static void start(struct daemon *d, const struct vi_id *guest)
{
    const struct packed_params p = PACKED(P_UUID("guest", guest));
    rpc_run(owners_method(d, "guest.start"), d, p.bytes, p.len, owners_ignore, NULL);
}

static void settle(struct daemon *d, const struct expired_guest *stop)
{
    struct found_guest g;
    const struct kept_guest *k = host_find_by_id(d, &stop->uuid, &g) ? g.kept : NULL;
    const struct env *e = k ? envs_by_id(d, &k->is.env) : NULL;
    bool was_mistaken = e && !grant_has_ended(&e->grant, vi_clock_wall()) &&
                        grant_never_ended(&e->grant, stop->until);

    if (was_mistaken && (k->is.want == WANT_STOP || k->is.want == WANT_KILL)) {
        if (!g.listed) /* a shutdown can't be taken back */
            start(d, &stop->uuid);
        return;
    }

    if (was_mistaken && k->is.want == WANT_RUN)
        daemon_record(d, EVENT_OF_GRANT, e->def.name,
                      "%s starts again, since the grant of %s had not ended", k->is.name,
                      e->def.name);
    daemon_store_delete(d, STORE_EXPIRED, &stop->uuid);
}

static bool is_still_ended(struct daemon *d, const struct vi_id *guest)
{
    const struct kept_guest *k = keeper_find(d->keeper, guest);
    const struct env *e = k ? envs_if_granted(envs_by_id(d, &k->is.env), k->is.name) : NULL;

    return e && grant_has_ended(&e->grant, vi_clock_wall());
}

void grant_restart_turn(struct daemon *d)
{
    struct expired_guest due[AT_ONCE];
    unsigned n = 0, all = 0;
    if (d->owners->none_expired)
        return;

    struct store_rows r = store_rows(d->store, STORE_EXPIRED);
    for (; store_next(&r); all++)
        if (n < AT_ONCE && !is_still_ended(d, &r.key) &&
            !decode_as(expired_guest, &due[n], r.value, r.len))
            due[n++].uuid = r.key;
    d->owners->none_expired = !all && !r.err;

    for (unsigned i = 0; i < n; i++)
        settle(d, &due[i]);
}
