/* The part of `violin env show` about the Ethernet: MACs, limits, counters and traffic. */
#include "peer/daemon/answers/internal.h"

#include <arpa/inet.h>
#include <stdio.h>
#include <string.h>

#include "peer/base/mac.h"
#include "peer/daemon/core/rpc_fields.h"

#define TRAFFIC_ROWS 1024 /* pairs of MACs, at most: those that were seen first */

static const char *name_of(struct daemon *d, const struct vi_id *peer)
{
    return vi_id_equal(peer, &d->me.id) ? d->me.name : net_member_name(d, peer);
}

static void write_dropped(struct vi_writer *w, const uint64_t dropped[FORWARD_REASONS])
{
    for (unsigned i = 1; i < FORWARD_REASONS; i++)
        if (dropped[i]) {
            char key[40];
            snprintf(key, sizeof key, "dropped_%s", forward_why_text((enum forward_why)i));
            put_uint(w, key, dropped[i]);
        }
}

void answers_switch_write_counters(struct daemon *d, struct vi_writer *w)
{
    struct datapath_counters c;
    datapath_counters(d->datapath, &c);
    put_map(w, "counters");
#define X(name)                                                                                    \
    if (c.name)                                                                                    \
        put_uint(w, #name, c.name);
    DATAPATH_COUNTERS(X)
#undef X
    write_dropped(w, c.dropped);
    vi_close(w);
}

static void write_env_counters(struct daemon *d, struct vi_writer *w, const struct env *e)
{
    struct datapath_env_counters c;
    (void)datapath_env_counters(d->datapath, &e->def.id, &c); /* zeros if it isn't open here */
    put_map(w, "counters");
#define X(name)                                                                                    \
    if (c.name)                                                                                    \
        put_uint(w, #name, c.name);
    DATAPATH_ENV_COUNTERS(X)
#undef X
    write_dropped(w, c.dropped);
    vi_close(w);
}

void answers_write_ip(struct vi_writer *w, const uint8_t ip[IP_BYTES])
{
    static const uint8_t v4[12] = {0, 0, 0, 0, 0, 0, 0, 0, 0, 0, 0xff, 0xff};
    bool four = !memcmp(ip, v4, sizeof v4);
    char text[INET6_ADDRSTRLEN];
    vi_write_str(w, inet_ntop(four ? AF_INET : AF_INET6, ip + (four ? 12 : 0), text, sizeof text));
}

static void write_traffic(struct daemon *d, struct vi_writer *w, const struct env *e)
{
    static struct matrix_row rows[TRAFFIC_ROWS];
    unsigned n = datapath_traffic(d->datapath, &e->def.id, rows, TRAFFIC_ROWS);
    char mac[18];
    put_array_of(w, "traffic", n);
    for (unsigned i = 0; i < n; i++) {
        vi_open_map(w);
        put_text(w, "from", mac_format(rows[i].from, mac));
        put_text(w, "to", mac_format(rows[i].to, mac));
        put_uint(w, "frames", rows[i].frames);
        put_uint(w, "bytes", rows[i].bytes);
        vi_close(w);
    }
}

static void write_place(struct daemon *d, struct vi_writer *w, const struct switch_place *p)
{
    char text[18];
    uint8_t tag[POLICY_RULE_TAG];
    const char *name;
    policy_rule_tag(&p->guest, tag);
    name = p->learned ? NULL : places_guest_name(d, tag);
    vi_open_map(w);
    put_text(w, "mac", mac_format(p->mac, text));
    put_text(w, "host", name_of(d, &p->peer));
    put_bool(w, "learned", p->learned);
    if (!p->learned) {
        put_uuid(w, "guest", &p->guest);
        put_text(w, "name", name ? name : UUID_TEXT_OF(&p->guest));
        put_uint(w, "epoch", p->epoch);
        put_bool(w, "pinned", p->pinned);
    }
    put_array_of(w, "addresses", p->n_ips);
    for (unsigned i = 0; i < p->n_ips; i++)
        answers_write_ip(w, p->ips[i]);
    vi_close(w);
}

static void write_conflicts(struct daemon *d, struct vi_writer *w, const struct env *e)
{
    static const char *const how[] = {"undecided", "stays", "moves"};
    struct switch_dispute c;
    unsigned pos = 0;
    char mac[18];
    put_array(w, "conflicts");
    while (switch_dispute_next(d->vswitch, &e->def.id, &pos, &c)) {
        vi_open_map(w);
        put_text(w, "mac", mac_format(c.mac, mac));
        put_text(w, "stated_by", name_of(d, &c.peer));
        put_text(w, "has", name_of(d, &c.has));
        put_text(w, "decided", how[c.decided]);
        vi_close(w);
    }
    vi_close(w);
}

static void write_limits(struct daemon *d, struct vi_writer *w, const struct env *e)
{
    long host = d->cfg.overlay_bandwidth, own = (long)e->def.bandwidth,
         most = !own || (host && host < own) ? host : own;
    put_map(w, "limits");
    put_uint(w, "broadcast_per_s", (uint64_t)d->cfg.overlay_broadcast_rate);
    put_uint(w, "guest_per_s", (uint64_t)d->cfg.overlay_guest_rate);
    put_uint(w, "unknown_per_s", (uint64_t)d->cfg.overlay_unknown_rate);
    put_uint(w, "bandwidth_mib_s", (uint64_t)most);
    vi_close(w);
}

void answers_switch_write_env(struct daemon *d, struct vi_writer *w, const struct env *e)
{
    struct switch_place p;
    unsigned pos = 0;
    put_uint(w, "mtu", (uint64_t)d->cfg.overlay_mtu);
    write_limits(d, w, e);
    put_array(w, "macs");
    while (switch_place_next(d->vswitch, &e->def.id, &pos, &p))
        write_place(d, w, &p);
    vi_close(w);
    write_conflicts(d, w, e);
    write_env_counters(d, w, e);
    write_traffic(d, w, e);
}
