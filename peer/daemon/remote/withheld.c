/* Refuses the calls by which an environment's home would change a recovered guest before somebody
 * has chosen. If the guest was recovered within its home, every other host counts as the home.
 *
 * A command that doesn't find a guest on its own host looks for it on the others. Without this, one
 * that is repeated after an original has gone would reach the recovered guest. */
#include "peer/daemon/remote/internal.h"

#include <string.h>

#include "peer/base/fail.h"
#include "peer/base/fields.h"
#include "peer/daemon/apart/apart.h"
#include "peer/daemon/envs/lookup.h"
#include "peer/daemon/federation/visitors.h"

static bool is_home_of(struct daemon *d, const struct vi_id *caller, const struct env *e)
{
    if (!net_is_member(d, caller))
        return visit_from_home(d, caller, e);
    return !strcmp(e->def.home, d->me.cert.domain);
}

static bool is_withheld_in(struct daemon *d, const struct env *e, const struct found_guest *g)
{
    return envs_of_found(d, g) == e && apart_withholds(d, &g->uuid);
}

static bool names_guest(struct daemon *d, const struct env *e, struct vi_reader params)
{
    char name[DAEMON_NAME];
    struct found_guest g;

    vi_field_text(params, "guest", name, sizeof name);
    return name[0] && host_find_by_name(d, name, &g) && is_withheld_in(d, e, &g);
}

static bool names_disk(struct daemon *d, const struct env *e, struct vi_reader params)
{
    char name[DAEMON_NAME];
    struct found_guest g;

    vi_field_text(params, "disk", name, sizeof name);
    const struct disk_info *disk = name[0] ? host_disk_named(d, name) : NULL;
    return disk && host_find_by_disk(d, &disk->record.id, &g) && is_withheld_in(d, e, &g);
}

static bool names_env(struct daemon *d, const struct env *e, struct vi_reader params)
{
    char name[DAEMON_NAME];
    struct vi_id id;

    vi_field_text(params, "env", name, sizeof name);
    return vi_id_parse(&id, name) ? envs_by_name(d, name) == e : vi_id_equal(&id, &e->def.id);
}

/* These name a guest or an environment, but change no guest that exists. */
static bool is_harmless(const char *method)
{
    return !strcmp(method, "point.read") || !strcmp(method, "guest.create") ||
           !strcmp(method, "env.recover");
}

static bool may_reach_withheld(struct daemon *d, const struct env *e,
                               const struct remote_question *q)
{
    struct vi_reader params;

    vi_reader_init(&params, q->params, q->n_params);
    if (vi_read_peek(&params) == VI_WIRE_ARRAY) /* see rpc_params.h */
        (void)vi_read_array(&params, 1);

    if (is_harmless(q->method))
        return false;
    if (!strcmp(q->method, "guest.restore")) /* only its archive will say which guest it replaces */
        return vi_field_number(params, "replace") > 0;
    return names_guest(d, e, params) || names_disk(d, e, params) || names_env(d, e, params);
}

int remote_judge_withheld(struct daemon *d, const struct vi_id *from,
                          const struct remote_question *q, char *why, size_t cap)
{
    for (const struct env *e = envs_first(d); e; e = envs_next(d, e)) {
        if (!apart_withholds_any(d, &e->def.id) || !is_home_of(d, from, e))
            continue;

        if (!host_recovered(d))
            return vi_fail(VI_EAGAIN, why, cap, "%s doesn't know its guests yet: try again",
                           d->me.name);
        if (may_reach_withheld(d, e, q))
            return vi_fail(VI_EREFUSED, why, cap,
                           "%s was recovered on %s, and this host may not change its recovered "
                           "guests until somebody chooses: see `violin status`",
                           e->def.name, d->me.name);
    }
    return 0;
}
