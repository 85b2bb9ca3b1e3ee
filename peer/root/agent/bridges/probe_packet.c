/* The packets that test the host's packet filter. See probe.h. */
#include <linux/virtio_net.h>
#include <string.h>

#include "peer/root/agent/bridges/probe.h"
#include "peer/base/bytes.h"

#define DISCARD 9 /* the UDP port whose service ignores what comes (RFC 863) */
#define HDR     ((size_t)10)
#define ETHER   14
#define UDP     8
#define MARK    8

const uint8_t agent_probe_mac[6] = {2, 'v', 'i', 'p', 0, 2};
static const uint8_t source[6] = {2, 'v', 'i', 'p', 0, 1};
static const uint8_t mark[MARK - 1] = "violin";
static const uint8_t mapped[12] = {0, 0, 0, 0, 0, 0, 0, 0, 0, 0, 0xff, 0xff};

static size_t put_ip4(uint8_t *p, const uint8_t *from, const uint8_t *to)
{
    static const uint8_t start[12] = {0x45, 0, 0, 20 + UDP + MARK, 0, 0, 0x40, 0, 64, 17, 0, 0};
    uint32_t sum = 0;
    memcpy(p, start, sizeof start);
    memcpy(p + 12, from + sizeof mapped, 4);
    memcpy(p + 16, to + sizeof mapped, 4);
    for (unsigned i = 0; i < 20; i += 2)
        sum += (uint32_t)(p[i] << 8 | p[i + 1]);
    sum = (sum & 0xffff) + (sum >> 16);
    put_be(p + 10, 2, ~(sum + (sum >> 16)) & 0xffff);
    return 20;
}

static size_t put_ip6(uint8_t *p, const uint8_t *from, const uint8_t *to)
{
    static const uint8_t start[8] = {0x60, 0, 0, 0, 0, UDP + MARK, 17, 64};
    memcpy(p, start, sizeof start);
    memcpy(p + 8, from, IP_BYTES);
    memcpy(p + 24, to, IP_BYTES);
    return 40;
}

size_t agent_probe_packet(uint8_t out[AGENT_PROBE_MAX], const struct agent_probe *p, unsigned pair)
{
    const uint8_t *from = p->pair[pair].from, *to = p->pair[pair].to;
    bool ip4 = !memcmp(from, mapped, sizeof mapped);
    uint8_t *f = out + HDR, *udp;
    /* The kernel needn't check the UDP checksum, which would be completed on a real wire. */
    struct virtio_net_hdr h = {.flags = VIRTIO_NET_HDR_F_NEEDS_CSUM, .csum_offset = 6};
    memset(out, 0, AGENT_PROBE_MAX);
    memcpy(f, agent_probe_mac, 6);
    memcpy(f + 6, source, 6);
    put_be(f + 12, 2, ip4 ? 0x0800 : 0x86dd);
    udp = f + ETHER + (ip4 ? put_ip4(f + ETHER, from, to) : put_ip6(f + ETHER, from, to));
    put_be(udp, 2, DISCARD);
    put_be(udp + 2, 2, DISCARD);
    put_be(udp + 4, 2, UDP + MARK);
    memcpy(udp + UDP, mark, sizeof mark);
    udp[UDP + MARK - 1] = (uint8_t)pair;
    h.csum_start = (uint16_t)(udp - f);
    memcpy(out, &h, HDR);
    return (size_t)(udp - out) + UDP + MARK;
}

void agent_probe_take(struct agent_probe *p, const uint8_t *frame, size_t len)
{
    struct frame_says says;
    unsigned pair;
    if (len >= ETHER + MARK && !memcmp(frame, agent_probe_mac, 6)) {
        pair = frame[len - 1];
        if (pair < AGENT_PROBES && !memcmp(frame + len - MARK, mark, sizeof mark))
            p->pair[pair].sent = false;
        return;
    }
    frame_says(&says, frame, len);
    if (!says.claim || !says.asks)
        return;
    pair = memcmp(says.ip, mapped, sizeof mapped) ? 3 : 1;
    memcpy(p->pair[pair].from, says.ip, IP_BYTES);
    memcpy(p->pair[pair].to, says.asked, IP_BYTES);
}
