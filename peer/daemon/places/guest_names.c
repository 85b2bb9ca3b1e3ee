/* Finds the names of guests on other hosts, since hosts tell each other only their UUIDs. A command
 * that shows an environment first asks its hosts in this domain (CALL_VIEW). Their answers are kept
 * for callers that can't wait. The names of guests in other domains are never known. */
#include "peer/daemon/places/internal.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "peer/base/err.h"

const char *places_guest_name(const struct daemon *d, const uint8_t tag[POLICY_RULE_TAG])
{
    uint8_t t[POLICY_RULE_TAG];
    struct found_guest g;

    for (unsigned pos = 0; host_find_next(d, &pos, &g);) {
        policy_rule_tag(&g.uuid, t);
        if (!memcmp(t, tag, sizeof t))
            return g.name;
    }
    for (unsigned i = 0; i < PLACES_GUEST_NAMES; i++)
        if (d->places->guest_name[i].name[0] &&
            !memcmp(d->places->guest_name[i].tag, tag, sizeof t))
            return d->places->guest_name[i].name;
    return NULL;
}

void places_keep_guest_name(struct daemon *d, const struct vi_id *guest, const char *name)
{
    uint8_t tag[POLICY_RULE_TAG];
    unsigned at = d->places->next_guest_name;
    policy_rule_tag(guest, tag);
    for (unsigned i = 0; i < PLACES_GUEST_NAMES; i++)
        if (!memcmp(d->places->guest_name[i].tag, tag, sizeof tag))
            at = i; /* it may have been renamed */
    memcpy(d->places->guest_name[at].tag, tag, sizeof tag);
    snprintf(d->places->guest_name[at].name, sizeof d->places->guest_name[at].name, "%s", name);
    if (at == d->places->next_guest_name)
        d->places->next_guest_name = (at + 1) % PLACES_GUEST_NAMES;
}

/* ---- asking other hosts ---- */

struct asking {
    struct rpc_call *call;
    struct vi_id env;
    places_names_then *then;
};

static void go_on(struct daemon *d, const struct asking *a)
{
    const struct env *e = envs_by_id(d, &a->env);
    if (e)
        a->then(d, a->call, e);
    else
        rpc_error(a->call, VI_ENOTFOUND, "the environment was removed meanwhile");
}

static void named(struct places_hosts *v)
{
    const struct asking *a = v->arg;
    for (unsigned i = 0; i < v->n; i++)
        for (unsigned k = 0; v->view[i].known && k < v->view[i].n; k++)
            if (vi_id_equal(&v->view[i].guest[k].env, &a->env))
                places_keep_guest_name(v->d, &v->view[i].guest[k].uuid, v->view[i].guest[k].name);
    go_on(v->d, a);
}

void places_names_ask(struct daemon *d, struct rpc_call *call, const struct env *e,
                      places_names_then *then)
{
    struct asking now = {.call = call, .env = e->def.id, .then = then};
    struct vi_id host[VIEWS_MOST];
    unsigned n = 0;
    for (unsigned i = 0; i < e->n_participants && n < VIEWS_MOST; i++)
        if (net_is_alive(d, &e->participants[i]))
            host[n++] = e->participants[i];
    if (!n || places_hosts_ask_hosts(d, host, n, named, &now, sizeof now))
        go_on(d, &now); /* with too many questions at once, the names that are known must do */
}
