/* Puts right what other programs and people do to the environments' devices: a bridge that was
 * removed or set down; a TAP that got another MTU; a TAP, an attached LAN or a guest's vif that was
 * taken out of its bridge.
 *
 * Typical causes are NetworkManager, systemd-networkd, a restart of the networking, and scripts. If
 * it happens again and again, the repairs become rare, so that two programs don't fight at full
 * speed, and `violin status` warns.
 *
 * Some changes are somebody's decision, and only warned of: a guest's vif that is down or in
 * another bridge, and a LAN's interface that got an address or is in another bridge. */
#include "peer/root/agent/internal.h"

#include <net/if.h>
#include <stdio.h>
#include <string.h>
#include <unistd.h>

#include "peer/root/agent/bridges/lan.h"
#include "peer/root/agent/bridges/links.h"
#include "peer/base/file.h"
#include "peer/base/log.h"
#include "peer/base/text.h"

#define OFTEN   5             /* repairs that are nobody's business, if a quiet time follows */
#define CALM    (60 * VI_SEC) /* this quiet time */
#define PAUSE   (10 * VI_SEC) /* between repairs after that */
#define SETTLES (5 * VI_SEC)  /* hotplug scripts finish a new vif within this time */

struct look {
    struct agent *a;
    const struct agent_links *links;
    struct agent_env *e;
    int bridge; /* its index */
    vi_time now;
    char what[80];         /* the first thing that was wrong with the environment's devices */
    char why[AGENT_WHY];   /* why it can't be put right */
    char amiss[AGENT_WHY]; /* something that only a person may put right */
};

/* Writes the text unless there is one already: the first cause explains the others. */
__attribute__((format(printf, 3, 4))) static void say(char *out, size_t size, const char *fmt, ...)
{
    if (out[0])
        return;
    VI_FORMAT_ARGUMENTS(out, size, fmt);
}

/* ---- who it was ------------------------------------------------------------------------------ */

static bool state_has(const char *folder, int index, const char *word)
{
    return file_has(PATH_OF("%s/%d", folder, index), word);
}

/* The kernel doesn't tell who changes an interface. But both services write down which ones they
 * manage. */
static void accuse(const struct agent_env *e, char *out, size_t size)
{
    int tap = (int)if_nametoindex(e->tap), bridge = (int)if_nametoindex(e->bridge);
    if (state_has("/run/NetworkManager/devices", tap, "managed=true") ||
        state_has("/run/NetworkManager/devices", bridge, "managed=true"))
        snprintf(out, size,
                 "NetworkManager changes %s again and again (%s). Run `nmcli device set %s managed "
                 "no; nmcli device set %s managed no`",
                 e->bridge, e->meddled, e->bridge, e->tap);
    else if (state_has("/run/systemd/netif/links", tap, "ADMIN_STATE=configur") ||
             state_has("/run/systemd/netif/links", bridge, "ADMIN_STATE=configur"))
        snprintf(out, size,
                 "systemd-networkd changes %s again and again (%s). Give vi-* and vt-* a .network "
                 "file with Unmanaged=yes: `man violin-troubleshooting`",
                 e->bridge, e->meddled);
    else
        snprintf(out, size,
                 "another program changes %s again and again (%s). `ip monitor link` shows when, "
                 "and `man violin-troubleshooting` how to keep it off",
                 e->bridge, e->meddled);
}

/* ---- one environment ------------------------------------------------------------------------- */

static int mend_bridge(struct look *k)
{
    struct agent_env *e = k->e;
    const struct agent_link *b = agent_links_find(k->links, e->bridge);
    int err = 0;
    if (!b || !b->up) {
        say(k->what, sizeof k->what, "%s was %s", e->bridge, b ? "set down" : "removed");
        err = agent_bridge_open(e->bridge, e->mtu, k->why, sizeof k->why);
    }
    k->bridge = (int)if_nametoindex(e->bridge);
    return err;
}

static int mend_tap(struct look *k)
{
    struct agent_env *e = k->e;
    const struct agent_link *t = agent_links_find(k->links, e->tap);
    int fd;
    if (t && t->up && t->master == k->bridge && t->mtu == agent_port_mtu(e->mtu))
        return 0;
    say(k->what, sizeof k->what, "%s was %s", e->tap,
        !t                       ? "removed"
        : !t->up                 ? "set down"
        : t->master != k->bridge ? "taken out of its bridge"
                                 : "given another MTU");
    if (t)
        return agent_tap_join(e->tap, e->bridge, e->mtu, k->why, sizeof k->why);
    fd = agent_tap_open(e->tap, e->bridge, e->mtu, e->queues, k->why, sizeof k->why);
    if (fd < 0)
        return fd;
    close(e->tap_fd);
    e->tap_fd = fd;
    agent_tell_tap(k->a, &e->id);
    return 0;
}

/* If the interface was removed and made again, the peer attaches it again: it must first listen
 * there, as it did the first time. */
static int mend_lan(struct look *k)
{
    struct agent_env *e = k->e;
    const struct agent_link *i = e->lan[0] ? agent_links_find(k->links, e->lan) : NULL;
    if (!i || i->index != e->lan_index || (i->up && i->master == k->bridge))
        return 0;
    if (i->master && i->master != k->bridge) {
        say(k->amiss, sizeof k->amiss,
            "%s is attached to an environment, but somebody put it into %s: run `ip link set %s "
            "master %s`, or `violin env detach`",
            e->lan, agent_links_name(k->links, i->master), e->lan, e->bridge);
        return 0;
    }
    if (i->master) { /* perhaps because of what comes from the LAN */
        say(k->amiss, sizeof k->amiss,
            "%s is attached to an environment, but somebody set it down: run `ip link set %s up`, "
            "or `violin env detach`",
            e->lan, e->lan);
        return 0;
    }
    if (agent_iface_check(e->lan, k->amiss, sizeof k->amiss))
        return 0;
    say(k->what, sizeof k->what, "%s was taken out of its bridge", e->lan);
    return agent_iface_join(e->lan, e->bridge, k->why, sizeof k->why);
}

void agent_vif_name(const struct agent *a, const struct agent_guest *g, unsigned vif,
                    char out[AGENT_IFNAME])
{
    const uint8_t *b = g->uuid.b;
    if (!strcmp(a->options->hypervisor, "simulated"))
        snprintf(out, AGENT_IFNAME, "vs-%02x%02x%02x%02x", b[0], b[1], b[2], b[3]);
    else
        snprintf(out, AGENT_IFNAME, "vif%u.%u", g->domid % 100000, vif % 100);
}

/* Xen's script gives a port the bridge's MTU. An old frontend may refuse more, and needs none. */
static void mend_mtu(const struct look *k, const char *name)
{
    const struct agent_link *v = agent_links_find(k->links, name);
    if (v && v->master == k->bridge && v->mtu < agent_port_mtu(k->e->mtu))
        (void)agent_link_mtu(v->index, agent_port_mtu(k->e->mtu));
}

/* A vif that is in no bridge, but up, was taken out. If it is down, too, its guest is being removed
 * or sent away. */
static int mend_vif(struct look *k, const char *name)
{
    const struct agent_link *v = agent_links_find(k->links, name);
    const char *bridge = k->e->bridge;
    int err = 0;
    char emulated[AGENT_IFNAME + 4];
    snprintf(emulated, sizeof emulated, "%s-emu", name); /* an HVM guest's network card */
    mend_mtu(k, name);
    mend_mtu(k, emulated);
    if (!v || (v->up && v->master == k->bridge))
        return 0;
    if (v->master == k->bridge) {
        say(k->amiss, sizeof k->amiss,
            "%s is down, so its guest has no network: run `ip link set %s up`", name, name);
    } else if (v->master && strcmp(agent_links_name(k->links, v->master), "?")) {
        say(k->amiss, sizeof k->amiss,
            "%s of a guest is in %s instead of %s: run `ip link set %s master %s`", name,
            agent_links_name(k->links, v->master), bridge, name, bridge);
    } else if (v->up) {
        say(k->what, sizeof k->what, "%s was taken out of its bridge", name);
        err = agent_link_join(v->index, k->bridge);
        if (err)
            say(k->why, sizeof k->why, "%s: can't put it into the bridge: %s", name, strerror(err));
    }
    return err;
}

static int mend_guests(struct look *k)
{
    const struct agent *a = k->a;
    char name[AGENT_IFNAME];
    int err = 0;
    for (unsigned i = 0; i < a->n_guests; i++)
        for (unsigned v = 0; v < HV_VIFS_MAX; v++) {
            if (strcmp(a->guests[i].bridges[v], k->e->bridge) != 0)
                continue;
            agent_vif_name(a, &a->guests[i], v, name);
            err = mend_vif(k, name) ? VI_EIO : err;
        }
    return err;
}

static void mend(struct look *k)
{
    struct agent_env *e = k->e;
    int err;
    k->what[0] = k->why[0] = '\0';
    err = mend_bridge(k);
    if (!err)
        err = mend_tap(k);
    if (!err)
        err = mend_lan(k);
    if (!err)
        err = mend_guests(k);
    if (!k->what[0])
        return;
    vi_log(VI_LOG_WARN, "agent", "%s by another program or a person; %s", k->what,
           err ? k->why : "it is put right");
    snprintf(e->meddled, sizeof e->meddled, "%s", k->what);
    e->mended = e->mended_at && k->now - e->mended_at < CALM ? e->mended + 1 : 1;
    e->mended_at = k->now;
}

/* ---- all of them ----------------------------------------------------------------------------- */

/* Tells the peer what only a person may put right, if it stays so for a while. */
static void tell(struct agent *a, const char *amiss, vi_time now)
{
    if (strcmp(a->amiss, amiss) != 0) {
        snprintf(a->amiss, sizeof a->amiss, "%s", amiss);
        a->amiss_at = now;
    }
    if (!amiss[0] || now - a->amiss_at >= SETTLES)
        agent_tell_trouble(a, AGENT_TROUBLE_DEVICES, amiss);
}

void agent_repair_all(struct agent *a)
{
    struct agent_links links = {.n = 0};
    struct look k = {.a = a, .links = &links, .now = vi_clock_boottime()};
    char accused[AGENT_WHY] = "";
    if (agent_links_read(&links) == 0) {
        for (unsigned i = 0; i < AGENT_ENVS_MAX; i++) {
            k.e = &a->envs[i];
            if (!k.e->used)
                continue;
            if (k.e->mended <= OFTEN || k.now - k.e->mended_at >= PAUSE)
                mend(&k);
            if (k.e->mended > OFTEN && k.now - k.e->mended_at < CALM && !accused[0])
                accuse(k.e, accused, sizeof accused);
        }
        if (accused[0])
            agent_tell_trouble(a, AGENT_TROUBLE_DEVICES, accused);
        else
            tell(a, k.amiss, k.now);
    }
    agent_links_free(&links);
}
