/* Sends packets through the environments' bridges and sees whether they arrive. See probe.h. */
#include "peer/root/agent/bridges/probe.h"

#include <net/if.h>
#include <stdio.h>
#include <string.h>
#include <unistd.h>

#include "peer/root/agent/bridges/filter.h"
#include "peer/root/agent/internal.h"
#include "peer/root/agent/bridges/links.h"
#include "peer/base/log.h"
#include "peer/common/link/iface.h"

#define EVERY  (2 * VI_SEC)
#define ANEW   (10 * VI_SEC) /* the remedy may be another one after that */
#define MISSED 2             /* packets in a row */
#define READS  600           /* a TAP's queue has 500 frames */
#define HDR    ((size_t)10)  /* virtio-net header */

/* ---- one environment ------------------------------------------------------------------------- */

static void tap_of(const struct agent_env *e, char out[AGENT_IFNAME])
{
    snprintf(out, AGENT_IFNAME, "vp-%.8s", e->bridge + 3);
}

void agent_probe_end(struct agent_env *e)
{
    if (e->probe.on)
        close(e->probe.fd);
    e->probe.on = false;
}

static void begin(struct agent_env *e)
{
    static const struct agent_probe first = {
        .pair = {
            {.from = {[10] = 0xff, 0xff, 192, 0, 2, 1}, .to = {[10] = 0xff, 0xff, 192, 0, 2, 2}},
            {.sent = false},
            {.from = {0x20, 1, 0x0d, 0xb8, [15] = 1}, .to = {0x20, 1, 0x0d, 0xb8, [15] = 2}}}};
    char name[AGENT_IFNAME], why[AGENT_WHY];
    int fd;
    tap_of(e, name);
    fd = agent_tap_open(name, e->bridge, e->mtu, false, why, sizeof why);
    if (fd >= 0 && agent_link_station((int)if_nametoindex(name), agent_probe_mac)) {
        snprintf(why, sizeof why, "%s: its address can't be set", name);
        close(fd);
        fd = -1;
    }
    if (fd < 0) {
        vi_log(VI_LOG_DEBUG, "agent", "the packet filter can't be tested: %s", why);
        return;
    }
    e->probe = first;
    e->probe.on = true;
    e->probe.fd = fd;
}

static void receive(struct agent_env *e)
{
    uint8_t b[2048];
    ssize_t n = 1;
    for (unsigned i = 0; i < READS && n > 0; i++) {
        n = read(e->probe.fd, b, sizeof b);
        if (n > (ssize_t)HDR)
            agent_probe_take(&e->probe, b + HDR, (size_t)n - HDR);
    }
}

static void send_all(struct agent_env *e)
{
    static const uint8_t none[IP_BYTES];
    uint8_t b[AGENT_PROBE_MAX];
    for (unsigned i = 0; i < AGENT_PROBES; i++)
        if (memcmp(e->probe.pair[i].from, none, IP_BYTES) != 0) {
            size_t n = agent_probe_packet(b, &e->probe, i);
            e->probe.pair[i].sent = write(e->tap_fd, b, n) == (ssize_t)n;
        }
}

/* Does the filter drop packets of this version of IP? `first`: the pair of documentation addresses;
 * the next one has the guests' own, which the host's owner may have allowed. */
static bool drops(const struct agent_probe *p, unsigned first)
{
    static const uint8_t none[IP_BYTES];
    return p->pair[first].missed >= MISSED && (p->pair[first + 1].missed >= MISSED ||
                                               !memcmp(p->pair[first + 1].from, none, IP_BYTES));
}

static void probe(struct agent_env *e)
{
    char name[AGENT_IFNAME];
    tap_of(e, name);
    if (!agent_filter_sees(e->bridge)) {
        agent_probe_end(e);
        return;
    }
    if (e->probe.on && !(iface_in_bridge(name, e->bridge) && iface_in_bridge(e->tap, e->bridge)))
        agent_probe_end(e); /* somebody took it out, so it tells nothing */
    if (!e->probe.on)
        begin(e);
    if (!e->probe.on)
        return;
    receive(e);
    for (unsigned i = 0; i < AGENT_PROBES; i++)
        e->probe.pair[i].missed = e->probe.pair[i].sent ? e->probe.pair[i].missed + 1 : 0;
    send_all(e);
}

/* ---- all of them ----------------------------------------------------------------------------- */

void agent_probe_all(struct agent *a)
{
    vi_time now = vi_clock_boottime();
    char remedy[155], text[AGENT_WHY] = "";
    const char *bridge = "";
    unsigned dropped = 0;
    if (now - a->probed_at < EVERY)
        return;
    a->probed_at = now;
    for (unsigned i = 0; i < AGENT_ENVS_MAX; i++) {
        struct agent_env *e = &a->envs[i];
        if (!e->used)
            continue;
        probe(e);
        if (!e->probe.on || !(drops(&e->probe, 0) || drops(&e->probe, 2)))
            continue;
        dropped |= (drops(&e->probe, 0) ? 1U : 0) | (drops(&e->probe, 2) ? 2U : 0);
        bridge = e->bridge;
    }
    if (dropped == a->dropped && (!dropped || now - a->dropped_at < ANEW))
        return;
    a->dropped = dropped;
    a->dropped_at = now;
    if (dropped) {
        agent_filter_remedy(bridge, dropped & 1, dropped & 2, remedy, sizeof remedy);
        snprintf(text, sizeof text,
                 "this host's packet filter (iptables or nftables) drops what guests send each "
                 "other. Run `%s`",
                 remedy);
    }
    agent_tell_trouble(a, AGENT_TROUBLE_FILTER, text);
}
