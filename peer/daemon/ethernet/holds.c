/* Has the data path hold a migrating guest's frames, and release them when its bridge can deliver
 * them. Otherwise they would be lost, and TCP would go on only at its next try, which may come
 * twice as late as the guest.
 *
 * Frames from guests of the same host pass no TAP. So while the guest is suspended, its bridge is
 * shown that it is behind the TAP, and is made to forget that if the guest resumes here. */
#include "peer/daemon/ethernet/internal.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "peer/base/file.h"
#include "peer/base/system/folder.h"

#define LOOK_EVERY (2 * VI_MSEC)
#define WAIT_MOST  (200 * VI_MSEC) /* the port that doesn't forward may be another guest's */
#define FORWARDING '3'             /* BR_STATE_FORWARDING */

static bool port_forwards(const char *bridge, const char *port)
{
    char state[2];

    return !file_read_text(PATH_OF("/sys/class/net/%.15s/brif/%.15s/state", bridge, port), state,
                           sizeof state) ||
           state[0] == FORWARDING;
}

/* The kernel lets a port forward only a moment after it has got its carrier. */
static bool all_ports_forward(const char *bridge)
{
    EACH_NAME (port, PATH_OF("/sys/class/net/%.15s/brif", bridge))
        if (!port_forwards(bridge, port.name))
            return false;
    return true;
}

/* ---- guests that run again, and whose frames wait for the bridge ---- */

static struct release *release_of(struct ethernet *s, const struct vi_id *env, const uint8_t mac[6])
{
    for (struct release *r = s->releases; r < s->releases + s->n_releases; r++)
        if (!memcmp(r->mac, mac, 6) && vi_id_equal(&r->env, env))
            return r;
    return NULL;
}

static void forget(struct ethernet *s, struct release *r)
{
    if (r)
        *r = s->releases[--s->n_releases];
}

/* Returns NULL if too many wait: then the frames are released at once. */
static struct release *release_soon(struct daemon *d, const struct vi_id *env, const uint8_t mac[6])
{
    struct ethernet *s = d->ethernet;
    struct release *r = release_of(s, env, mac);
    if (r)
        return r;
    if (s->n_releases == DATAPATH_HOLDS) {
        datapath_hold(d->datapath, env, mac, DATAPATH_RELEASE);
        return NULL;
    }

    r = &s->releases[s->n_releases++];
    *r = (struct release){.env = *env, .until = daemon_now() + WAIT_MOST};
    memcpy(r->mac, mac, 6);
    s->next_release = daemon_now();
    return r;
}

struct forgetting {
    struct daemon *d;
    struct vi_id env;
    uint8_t mac[6];
};

static void on_forgotten(void *arg, int err, const char *detail)
{
    struct forgetting *f = arg;
    struct release *r = release_of(f->d->ethernet, &f->env, f->mac);

    (void)err, (void)detail; /* the bridge then learns it from the guest's next frame */
    if (r)
        r->awaits_agent = false;
    f->d->ethernet->next_release = daemon_now();
    free(f);
}

static void resumed(struct daemon *d, const struct vi_id *env, const uint8_t mac[6])
{
    struct release *r = release_soon(d, env, mac);
    struct forgetting *f = malloc(sizeof *f);
    if (!f)
        return;

    *f = (struct forgetting){.d = d, .env = *env};
    memcpy(f->mac, mac, 6);
    if (agent_announce(host_agent(d), env, mac, on_forgotten, f))
        free(f);
    else if (r)
        r->awaits_agent = true;
}

void ethernet_holds_turn(struct daemon *d, vi_time now)
{
    struct ethernet *s = d->ethernet;
    if (!s->n_releases || now < s->next_release)
        return;

    s->next_release = now + LOOK_EVERY;
    for (unsigned i = s->n_releases; i-- > 0;) {
        struct release *r = &s->releases[i];

        if (now < r->until && (r->awaits_agent || !all_ports_forward(ENV_BRIDGE_OF(&r->env))))
            continue;
        datapath_hold(d->datapath, &r->env, r->mac, DATAPATH_RELEASE);
        forget(s, r);
    }
}

/* ---- a migration's steps ---- */

static void hold(struct daemon *d, const struct vi_id *env, const uint8_t mac[6],
                 enum datapath_hold what)
{
    forget(d->ethernet, release_of(d->ethernet, env, mac));
    datapath_hold(d->datapath, env, mac, what);
}

void ethernet_pause(struct daemon *d, const struct vi_id *env, const uint8_t mac[6],
                    enum ethernet_pause step)
{
    const struct env *e = envs_by_id(d, env);
    /* Most frames for a guest on an existing bridge never pass the data path. */
    bool may_hold = e && e->open && !e->lan.near;

    switch (step) {
    case ETHERNET_STOPS:
    case ETHERNET_SUSPENDED:
        if (may_hold)
            hold(d, env, mac, DATAPATH_LEAVES);
        if (may_hold && step == ETHERNET_SUSPENDED) /* before, its own frames would undo this */
            datapath_show(d->datapath, env, mac);
        break;
    case ETHERNET_ARRIVES:
        if (may_hold)
            hold(d, env, mac, DATAPATH_ARRIVES);
        break;
    case ETHERNET_RESUMES: hold(d, env, mac, DATAPATH_RESUMES); break;
    case ETHERNET_RESUMED:
        if (may_hold)
            resumed(d, env, mac);
        else
            hold(d, env, mac, DATAPATH_RELEASE);
        break;
    case ETHERNET_ARRIVED: (void)release_soon(d, env, mac); break;
    case ETHERNET_GOES_ON:
    case ETHERNET_GONE: hold(d, env, mac, DATAPATH_RELEASE); break;
    }
}
