/* `violin guest create`, from images or from a file of `xl`. The guest is kept like one that has
 * migrated here, so it is no node of its environment. It is off at first.
 *
 * Its record is written last, so a crash leaves at most disks that no guest has. */
#include "peer/daemon/edits/internal.h"

#include <stdio.h>
#include <string.h>

#include "peer/base/text.h"
#include "peer/daemon/provision/single.h"

static void answer(struct draft *t)
{
    const struct env *e = envs_by_id(t->d, &t->next.is.vifs[0].environment);
    struct vi_writer *w = draft_answer(t);

    put_bool(w, "created", !t->only_checks);
    put_uint(w, "priority", e ? e->priority : ENV_PRIORITY);
    guests_write_devices(t->d, w, &t->next.is);
    draft_write_obstacles(t, w);
    draft_end(t);
}

/* ---- its disks and its record ---- */

static void on_wiped(void *arg, int err, const char *detail)
{
    struct draft *t = arg;

    (void)detail;
    draft_refuse(t, t->err, 0, "%s isn't created on %s: %s%s", t->next.is.name, t->d->me.name,
                 t->found.refusal, err ? ". See `violin disk list` for what is left" : "");
}

static void give_up(struct draft *t, int err, const char *why)
{
    t->err = err;
    objections_refuse(&t->found, "%s", why[0] ? why : vi_strerror(err));
    if (!guest_has_disks(&t->disks))
        on_wiped(t, 0, "");
    else if (t->d->stopping || provision_disk_wipe(t->d, &t->next.is, &t->disks, on_wiped, t))
        on_wiped(t, VI_EIO, "");
}

static void keep(struct draft *t)
{
    struct daemon *d = t->d;
    const struct hv_description *g = &t->next.is;

    if (provision_env_gone(d, &g->vifs[0].environment)) {
        give_up(t, VI_ESTATE, "its environment was removed meanwhile");
        return;
    }
    if (!host_owns(d, &g->uuid) || guest_status(d->keeper, &g->uuid).kept ||
        host_guest(d, &g->uuid)) {
        give_up(t, VI_EEXIST, "its UUID is that of a guest which is or was here");
        return;
    }

    int err = guests_restored(d, g, NULL, 0);
    if (err) {
        give_up(t, err, err == VI_EFULL ? "it has too many guests" : store_error(d->store));
        return;
    }

    guests_file_restored(d, &g->uuid, t->text);
    daemon_record(d, EVENT_OF_GUEST, g->name, "an operator has created %s", g->name);
    answer(t);
}

static void on_made_and_listed(void *draft, int err)
{
    if (err)
        give_up(draft, err, "its disks can't be listed");
    else
        keep(draft);
}

static void on_made(void *arg, int err, const char *detail)
{
    struct draft *t = arg;

    if (err || (err = host_disks_ask(t->d, on_made_and_listed, t)))
        give_up(t, err, detail);
}

static void on_room(void *arg, int err, const char *detail)
{
    struct draft *t = arg;

    if (!err && t->only_checks)
        answer(t);
    else if (err || (err = provision_disk_make(t->d, &t->next.is, &t->disks, on_made, t)))
        give_up(t, err, detail);
}

static void on_checked(struct draft *t)
{
    if (!guest_has_disks(&t->disks))
        (t->only_checks ? answer : keep)(t);
    else if (provision_disk_room(t->d, &t->next.is, &t->disks, on_room, t))
        give_up(t, VI_EUNSUPPORTED, "that host can keep no disks");
}

/* ---- from images ---- */

static void on_described(struct daemon *d, struct rpc_call *call,
                         const struct provision_single *one)
{
    struct draft *t = draft_new(d, call);
    if (!t)
        return;

    t->is_new = true;
    t->only_checks = one->only_checks;
    t->found = one->found;
    t->disks = one->disks;
    t->next.is = one->guest;
    t->lacks_image = seed_belongs_to(&one->guest) && one->guest.has_kernel &&
                     !image_here(d, one->guest.kernel); /* GRUB */
    edits_random_mac(d, t->next.is.vifs[0].mac);
    (void)guest_add_fact(t->next.is.options, FACT_AUTHORED);
    draft_check(t, on_checked);
}

/* Without a name, the only one is meant. NULL: the call has its error. */
static const struct env *environment_of(struct daemon *d, struct rpc_call *call)
{
    const char *name = rpc_text(call, "env");
    char all[200] = "", why[ENVS_NAMED_WHY];
    const struct env *only = NULL;
    unsigned n = 0;

    for (const struct env *e = envs_first(d); e; e = envs_next(d, e)) {
        if (e->removed || strcmp(e->def.home, d->me.cert.domain) != 0)
            continue;
        vi_text_item(all, sizeof all, ", ", "%s", e->def.name);
        only = n++ || envs_owner(e)[0] ? NULL : e;
    }

    const struct env *e = name[0] ? envs_by_name(d, name) : only;
    if (rpc_failed(call, envs_check_named(d, e, name, why, sizeof why), why))
        return NULL;
    if (e && !e->removed)
        return e;

    if (!name[0] && n)
        rpc_error(call, VI_EINVAL, "which network shall it be on? Use `--env` with one of %s", all);
    else
        rpc_error(call, VI_ENOTFOUND,
                  "there is no environment%s%s: use `violin env create %s` for a private network, "
                  "and add `--bridge xenbr0` for your LAN",
                  name[0] ? " " : "", name, name[0] ? name : "NAME");
    return NULL;
}

static void create_from_images(struct daemon *d, struct rpc_call *call, const char *name)
{
    char keys[SEED_KEYS + 1], user_data[SEED_USER_DATA + 1];
    const struct env *e = environment_of(d, call);

    if (e && edits_param_text(d, call, "ssh_keys", keys, sizeof keys) &&
        edits_param_text(d, call, "user_data", user_data, sizeof user_data))
        provision_read_single(d, call, name, e, keys, user_data, on_described);
}

/* ---- from a file ---- */

/* xendomains knows the file by the name in it, and would start a second guest on its disks. */
static void replace_name(struct draft *t, const char *name)
{
    struct hv_description *g = &t->next.is;
    bool writes = false;

    for (unsigned i = 0; i < g->n_disks; i++)
        writes |= !g->disks[i].readonly;
    if (writes && hv_name_ok(g->name) && strcmp(g->name, name) != 0) {
        guest_note_first_name(g->options, g->name);
        objections_warn(&t->found, "%s gets the disks of %s, so xendomains won't start that", name,
                        g->name);
    }

    strcpy(g->name, name);
    t->next.name_line = 0;
}

static void create_from_text(struct daemon *d, struct rpc_call *call, const char *name)
{
    struct draft *t = draft_new(d, call);
    if (!t || !draft_take_text(t))
        return;

    t->is_new = true;
    t->takes_no_paths = rpc_caller(call) && rpc_caller(call)->host[0];
    if (name[0])
        replace_name(t, name);
    if (vi_id_is_zero(&t->next.is.uuid))
        vi_rng_id(&d->rng, &t->next.is.uuid);

    rpc_set_subject(call, t->next.is.name);
    draft_resolve_and_check(t, on_checked);
}

void edits_do_create(struct daemon *d, struct rpc_call *call)
{
    bool has_text = rpc_is_given(call, "text") || rpc_is_given(call, "text_id");
    const char *name = rpc_text(call, "name");
    if (!has_text && !rpc_require(call, "name"))
        return;

    if ((name[0] || !has_text) && !hv_name_ok(name))
        rpc_error(call, VI_EINVAL, CFG_NO_NAME, name);
    else if (host_guests_unknown(d))
        rpc_error(call, VI_ESTATE, "%s: name another host with `--host`", host_guests_unknown(d));
    else
        (has_text ? create_from_text : create_from_images)(d, call, name);
}
