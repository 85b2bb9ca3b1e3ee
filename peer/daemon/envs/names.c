/* Environments and their names. Several hosts may create an environment of one name before they
 * have heard of each other, for instance when a tool gives the same command everywhere.
 *
 * An environment's id follows from its home domain, its name and a nonce. Where guests aren't made
 * with it, the nonce is a small number: one more than the last environment of this name had. So all
 * hosts create the same environment, and none that was removed returns. Where guests are made with
 * it, the nonce is random, since two hosts must not both make guests of one environment. Then there
 * are two of one name, and that with the smaller nonce comes first, on all hosts alike. */
#include "peer/daemon/envs/internal.h"

#include <stdio.h>
#include <string.h>

#include "overlay/overlay.h"
#include "peer/base/bytes.h"
#include "peer/base/fail.h"
#include "peer/common/keeper/settings.h"
#include "peer/daemon/envs/named.h"

/* Is a rather than b meant by the name that both have? */
static bool comes_first(const struct daemon *d, const struct env *a, const struct env *b)
{
    bool ours = !strcmp(a->def.home, d->me.cert.domain);
    if (ours != !strcmp(b->def.home, d->me.cert.domain))
        return ours;
    if (a->removed != b->removed)
        return b->removed;
    return memcmp(a->def.nonce.b, b->def.nonce.b, VI_ID_SIZE) < 0;
}

static struct env *first_named(struct daemon *d, const char *name)
{
    const char *at = strchr(name, '@');
    size_t n = at ? (size_t)(at - name) : strlen(name);
    struct env *found = NULL;
    for (struct env *e = envs_first(d); e; e = envs_next(d, e)) {
        if (strncmp(e->def.name, name, n) || e->def.name[n] || (at && strcmp(e->def.home, at + 1)))
            continue;
        if (!found || comes_first(d, e, found))
            found = e;
    }
    return found;
}

/* Another partner's environment that the same bare name could mean; or NULL. */
static const struct env *rival_of(struct daemon *d, const struct env *e, const char *name)
{
    for (const struct env *o = envs_first(d); envs_is_foreign(d, e) && o; o = envs_next(d, o))
        if (o->removed == e->removed && !strcmp(o->def.name, name) &&
            strcmp(o->def.home, e->def.home) != 0)
            return o;
    return NULL;
}

struct env *envs_by_name(struct daemon *d, const char *name)
{
    struct env *found = first_named(d, name);

    if (!found)
        return envs_by_bridge(d, name);
    return rival_of(d, found, name) ? NULL : found;
}

bool envs_refuse_ambiguous(struct daemon *d, struct rpc_call *call, const char *name)
{
    const struct env *e = first_named(d, name), *rival = rival_of(d, e, name);

    if (rival)
        rpc_error(call, VI_EEXIST, "several domains have an environment `%s`: use %s@%s or %s@%s",
                  name, name, e->def.home, name, rival->def.home);
    return rival;
}

bool envs_is_foreign(const struct daemon *d, const struct env *e)
{
    return e && strcmp(e->def.home, d->me.cert.domain) != 0;
}

int envs_check_named(const struct daemon *d, const struct env *e, const char *typed, char *why,
                     size_t cap)
{
    if (!envs_is_foreign(d, e) || strcmp(typed, e->def.name) != 0)
        return 0;
    return vi_fail(VI_ENOTFOUND, why, cap, HOST_OF_OTHER_DOMAIN, typed, "an environment",
                   e->def.home, typed, e->def.home);
}

const char *envs_home_of_described(const struct daemon *d, const struct hv_description *guest)
{
    const struct env *e = envs_by_id(d, &guest->vifs[0].environment);

    return envs_is_foreign(d, e) && !guest_is_hosts_own(guest->options) ? e->def.home : NULL;
}

void envs_note_home(const struct daemon *d, struct hv_description *guest)
{
    const char *home = envs_home_of_described(d, guest);

    _Static_assert(sizeof guest->home >= ENV_DOMAIN_MAX, "a domain's name fits");
    strcpy(guest->home, home ? home : "");
}

const struct env *envs_to_remove(struct daemon *d, const char *name)
{
    const struct env *named = envs_by_name(d, name), *found = named;
    for (const struct env *e = envs_first(d); named && e; e = envs_next(d, e))
        if (!strcmp(e->def.name, name) && !strcmp(e->def.home, named->def.home) &&
            !e->local_guests && !e->n_participants && comes_first(d, found, e))
            found = e;
    return found;
}

static uint32_t number_of(const struct env_definition *def)
{
    return get_be32(def->nonce.b + VI_ID_SIZE - 4);
}

static void set_number(struct env_definition *def, uint32_t n)
{
    memset(&def->nonce, 0, sizeof def->nonce);
    for (unsigned i = 0; i < 4; i++)
        def->nonce.b[VI_ID_SIZE - 1 - i] = (uint8_t)(n >> 8 * i);
    env_definition_identify(def);
}

/* The number after all that environments of this name have had, as far as the domain remembers. */
static uint32_t next_number(const struct daemon *d, const struct env_definition *def)
{
    static const uint8_t zeros[VI_ID_SIZE - 4];
    struct env_definition had;
    struct gossip_record r;
    size_t pos = 0;
    uint32_t next = 0;
    while (gossip_record_next(d->gossip, &pos, &r))
        if (r.kind == ENV_RECORD_DEFINITION && !env_definition_decode(&had, r.bytes, r.len) &&
            !memcmp(had.nonce.b, zeros, sizeof zeros) && number_of(&had) >= next &&
            !strcmp(had.name, def->name) && !strcmp(had.home, def->home))
            next = number_of(&had) + 1;
    return next;
}

void envs_number(struct daemon *d, struct env_definition *def)
{
    uint32_t n = next_number(d, def);
    do
        set_number(def, n++);
    while (envs_by_bridge(d, ENV_BRIDGE_OF(&def->id)));
}

static const char *guest_of(struct daemon *d, const struct env *e)
{
    for (const struct hv_guest *g = host_first(d); g; g = host_next(d, g))
        if (envs_of_guest(d, g) == e)
            return g->name;
    return "a guest";
}

/* Says what is wrong with an environment's name or its presence here, or returns false. */
static bool trouble(struct daemon *d, const struct env *e, char *out, size_t cap)
{
    const struct env *meant;
    if (e->removed && d->envs->hooks->withholds(d, &e->def.id)) {
        snprintf(out, cap,
                 "environment %s was removed, but its recovered guests stay on this host until you "
                 "remove them with `violin guest remove`",
                 e->def.name);
        return true;
    }
    if (e->removed && e->lan.near && e->lan.others_lack) {
        snprintf(out, cap,
                 "environment %s was removed, but guests on other hosts still need its LAN: shut "
                 "them down, and it goes",
                 e->def.name);
        return true;
    }
    if (e->removed && envs_migrating(d, e))
        return false; /* it goes by itself */
    if (e->removed) {
        snprintf(out, cap,
                 "environment %s was removed, but %s is still in it on this host: shut down this "
                 "host's guests of it, and it goes",
                 e->def.name, guest_of(d, e));
        return true;
    }
    if (e->problem[0]) {
        snprintf(out, cap,
                 "environment %s has no network on this host, because its bridge can't be created: "
                 "%s. `violin doctor` looks for the cause",
                 e->def.name, e->problem);
        return true;
    }
    if (e->local_vifs > SWITCH_LOCAL_MACS) {
        snprintf(out, cap,
                 "environment %s has %u network interfaces on this host, and only %d reach other "
                 "hosts: migrate some of its guests",
                 e->def.name, e->local_vifs, SWITCH_LOCAL_MACS);
        return true;
    }
    if (e->n_participants > SWITCH_PEERS && envs_takes_part(e)) {
        snprintf(
            out, cap,
            "environment %s is on %u other hosts, and frames reach only %d of them: gather its "
            "guests on fewer hosts",
            e->def.name, e->n_participants, SWITCH_PEERS);
        return true;
    }
    if (!envs_same_name(d, e) || (meant = envs_by_name(d, e->def.name)) == e)
        return false;
    snprintf(out, cap,
             "several environments are called %s: the name means that with the bridge %s. If you "
             "don't need the other one, use `violin env remove %s`",
             e->def.name, ENV_BRIDGE_OF(&meant->def.id), ENV_BRIDGE_OF(&e->def.id));
    return true;
}

void envs_warn(struct daemon *d)
{
    char text[sizeof d->envs->warned] = "";
    for (const struct env *e = envs_first(d); e && !text[0]; e = envs_next(d, e))
        (void)trouble(d, e, text, sizeof text);
    if (text[0])
        daemon_warn(d, WARN_GUEST, "%s", text);
    else if (d->envs->warned[0] && !strcmp(daemon_warning(d, WARN_GUEST), d->envs->warned))
        daemon_warn(d, WARN_GUEST, NULL); /* other folders' warnings of this kind stay */
    memcpy(d->envs->warned, text, sizeof text);
}
