/* Keeps, signs and publishes the record that says whether an environment's guests are restarted
 * elsewhere when their host dies. */
#include "peer/daemon/envs/internal.h"

#include <stdio.h>
#include <string.h>

#include "peer/base/fail.h"

static bool same(const struct env_protection *a, const struct env_protection *b)
{
    return a->on == b->on && a->disks == b->disks && a->witnesses == b->witnesses &&
           choice_is_like(&a->chosen, &b->chosen);
}

static void tell(struct daemon *d, const struct env *e)
{
    const struct env_protection *p = &e->protection;
    const char *name = e->def.name;
    char chosen[48] = "";

    if (p->chosen.n)
        snprintf(chosen, sizeof chosen, ", %s %u chosen guest(s)",
                 p->chosen.kind == CHOICE_ONLY ? "but only" : "except for", p->chosen.n);
    if (p->on)
        daemon_event_done(d, daemon_event(d, EVENT_OF_ENV, name,
                                          "environment %s is to be protected by %u witnesses%s%s",
                                          name, p->witnesses, p->disks ? ", with its disks" : "",
                                          chosen));
    else
        daemon_event_done(
            d, daemon_event(d, EVENT_OF_ENV, name, "environment %s is no longer protected", name));
}

static void take(struct daemon *d, struct env *e, const struct env_protection *p)
{
    bool is_news = !same(&e->protection, p);

    e->protection = *p; /* a chosen guest may have a new name */
    if (!is_news)
        return;

    tell(d, e);
    d->envs->hooks->changed(d, e);
}

void envs_protection_came(struct daemon *d, const struct gossip_record *r)
{
    struct env_protection_record p;
    struct env *e = env_protection_decode(&p, r->bytes, r->len) ? NULL : envs_by_id(d, &p.env);
    if (!e)
        return;
    daemon_store_put(d, STORE_RECORD, &r->key, r->bytes, r->len);
    take(d, e, &p.is);
}

void envs_protection_load(struct daemon *d, struct env *e)
{
    struct env_protection_record p;
    struct stored_annex s;
    if (envs_annex_load(d, ENV_RECORD_PROTECTION, e, &s) &&
        !env_protection_decode(&p, s.bytes, s.len))
        e->protection = p.is;
}

static int publish(struct daemon *d, struct env *e, const struct env_protection *p)
{
    struct env_protection_record next = {.env = e->def.id, .is = *p};
    uint8_t b[ENV_RECORD_MAX];
    struct env_annex head;
    int err = envs_annex_begin(d, ENV_RECORD_PROTECTION, e, &head);
    if (err)
        return err;

    next.version = envs_begin_version(d, e, head.version);
    next.cert_len = head.cert_len;
    memcpy(next.cert, head.cert, head.cert_len);
    return envs_annex_publish(d, ENV_RECORD_PROTECTION, e, next.version, b,
                              env_protection_encode(&next, d->me.ed_sk, b, sizeof b));
}

int envs_may_protect(const struct daemon *d, const struct env *e, char *why, size_t cap)
{
    if (strcmp(e->def.home, d->me.cert.domain))
        return vi_fail(VI_EAUTH, why, cap,
                       "%s belongs to the domain %s: only that domain protects it", e->def.name,
                       e->def.home);
    return net_check_change_right(d, why, cap);
}

/* Whoever has ended the former protection may not have known its choice, which must not return. */
static bool makes_choice(const struct daemon *d, const struct env *e,
                         const struct env_protection *p)
{
    bool begins = p->on && !e->protection.on;

    return !choice_is_like(&p->chosen, &e->protection.chosen) ||
           (begins && envs_part_has_change(d, e, (struct env_value){.part = ENV_PART_CHOSEN}));
}

int envs_protect(struct daemon *d, struct env *e, const struct env_protection *p, char *why,
                 size_t cap)
{
    unsigned usual_witnesses = e->protection.on ? e->protection.witnesses : ENV_WITNESSES;
    bool chooses_anew = makes_choice(d, e, p);
    int err = envs_may_protect(d, e, why, cap);
    if (err)
        return err;
    /* Also if nothing changes here: another host's earlier order may still be on its way. */
    err = publish(d, e, p);
    if (err)
        return vi_fail(err, why, cap, "the protection of %s can't be published: %s", e->def.name,
                       vi_strerror(err));

    envs_part_ordered(d, e, (struct env_value){.part = ENV_PART_PROTECTION});
    if (p->witnesses != usual_witnesses)
        envs_part_ordered(d, e, (struct env_value){.part = ENV_PART_WITNESSES});
    if (chooses_anew)
        envs_part_ordered(d, e, (struct env_value){.part = ENV_PART_CHOSEN});
    return 0;
}

/* A new name alone is published as no change, so it can't undo another host's command. */
int envs_rename_chosen(struct daemon *d, struct env *e, const struct vi_id *guest,
                       const char *former, const char *name, char *why, size_t cap)
{
    struct env_protection p = e->protection;
    int place = choice_find(&p.chosen, guest, former);
    if (place < 0)
        return 0;

    choice_update(&p.chosen, (unsigned)place, guest, name);
    if (!choice_is_like(&p.chosen, &e->protection.chosen))
        return envs_protect(d, e, &p, why, cap);

    int err = envs_may_protect(d, e, why, cap);
    if (!err && (err = publish(d, e, &p)) != 0)
        snprintf(why, cap, "%s", vi_strerror(err));
    return err;
}

void envs_protection_resign(struct daemon *d, struct env *e, bool all)
{
    int err;
    if (!envs_annex_outdated(d, ENV_RECORD_PROTECTION, e, all))
        return;
    err = publish(d, e, &e->protection);
    if (err)
        daemon_warn(d, WARN_GUEST, "the protection of %s can't be signed again: %s", e->def.name,
                    vi_strerror(err));
}
