/* Reads what a frame says about IP addresses. See frame_says.h. */
#include "overlay/switch/frame_says.h"

#include <string.h>

#include "peer/base/bytes.h"

#define ETHER         14
#define ARP_LEN       (ETHER + 28)
#define IP4_LEN       (ETHER + 20)
#define IP6_LEN       (ETHER + 40)
#define ND_LEN        24 /* bytes up to the end of the target address */
#define ICMPV6        58
#define SOLICITATION  135
#define ADVERTISEMENT 136

/* Returns how many bytes of VLAN tags the frame has before its contents. A tag with VLAN 0 only
 * gives a priority, so the receiver treats the frame as untagged. */
static size_t tags(const uint8_t *f, size_t len)
{
    size_t n = 0;
    while (len >= n + ETHER + 4 &&
           (get_be16(f + n + 12) == 0x8100 || get_be16(f + n + 12) == 0x88a8) &&
           !(f[n + ETHER] & 15) && !f[n + ETHER + 1])
        n += 4;
    return n;
}

/* Systems accept ARP with IEEE 802's hardware type (6) as well as with Ethernet's. */
static bool is_arp(const uint8_t *f, size_t len)
{
    enum { TYPE_AT = 12, HARDWARE_AT = 14, PROTOCOL_AT = 16, OPERATION_AT = 20 };
    enum { TYPE_ARP = 0x0806, ETHERNET = 1, IEEE_802 = 6, REQUEST = 1, REPLY = 2 };
    static const uint8_t ip4[4] = {8, 0, 6, 4}; /* its type, and the sizes of both addresses */
    if (len < ARP_LEN || get_be16(f + TYPE_AT) != TYPE_ARP)
        return false;

    unsigned hardware = get_be16(f + HARDWARE_AT), operation = get_be16(f + OPERATION_AT);
    return (hardware == ETHERNET || hardware == IEEE_802) &&
           !memcmp(f + PROTOCOL_AT, ip4, sizeof ip4) &&
           (operation == REQUEST || operation == REPLY);
}

/* Finds the beginning of a neighbour solicitation or advertisement, also behind options and routing
 * headers. Returns 0 if the frame isn't one. */
static size_t nd_at(const uint8_t *f, size_t len)
{
    size_t at = IP6_LEN;
    uint8_t next;
    if (len < IP6_LEN || get_be16(f + 12) != 0x86dd)
        return 0;
    next = f[20];
    while ((next == 0 || next == 43 || next == 60) && len >= at + 8) {
        next = f[at];
        at += 8 + (size_t)f[at + 1] * 8;
    }
    return next == ICMPV6 && len >= at + ND_LEN && (f[at] == SOLICITATION || f[at] == ADVERTISEMENT)
               ? at
               : 0;
}

bool frame_resolves(const uint8_t *frame, size_t len)
{
    size_t skip = len < ETHER ? 0 : tags(frame, len);
    return is_arp(frame + skip, len - skip) || nd_at(frame + skip, len - skip);
}

static void set4(uint8_t out[IP_BYTES], const uint8_t ip[4])
{
    memset(out, 0, 10);
    memset(out + 10, 0xff, 2);
    memcpy(out + 12, ip, 4);
}

static bool any_set(const uint8_t *p, size_t n)
{
    uint8_t all = 0;
    for (size_t i = 0; i < n; i++)
        all |= p[i];
    return all != 0;
}

static void arp(struct frame_says *s, const uint8_t mac[6], const uint8_t *f)
{
    const uint8_t *sender = f + 28, *target = f + 38;
    s->forged = memcmp(f + 22, mac, 6) != 0;
    s->source = any_set(sender, 4);
    s->claim = s->source && !s->forged;
    set4(s->ip, sender);
    s->asks = f[21] == 1 && memcmp(sender, target, 4) != 0 && any_set(target, 4);
    set4(s->asked, target);
}

static void nd(struct frame_says *s, const uint8_t *f, size_t at)
{
    const uint8_t *source = f + 22, *target = f + at + 8;
    bool solicits = f[at] == SOLICITATION;
    memcpy(s->ip, solicits ? source : target, IP_BYTES);
    s->source = s->claim = any_set(s->ip, IP_BYTES) && s->ip[0] != 0xff;
    s->asks = solicits && memcmp(source, target, IP_BYTES) != 0;
    memcpy(s->asked, target, IP_BYTES);
}

void frame_says(struct frame_says *out, const uint8_t *frame, size_t len)
{
    size_t skip = len < ETHER ? 0 : tags(frame, len), at;
    const uint8_t *f = frame + skip;
    len -= skip;
    memset(out, 0, sizeof *out);
    if (is_arp(f, len)) {
        arp(out, frame + 6, f);
    } else if ((at = nd_at(f, len))) {
        nd(out, f, at);
    } else if (len >= IP4_LEN && get_be16(f + 12) == 0x0800) {
        set4(out->ip, f + 26);
        out->source = any_set(f + 26, 4);
    } else if (len >= IP6_LEN && get_be16(f + 12) == 0x86dd) {
        memcpy(out->ip, f + 22, IP_BYTES);
        out->source = any_set(out->ip, IP_BYTES);
    }
}

void frame_announce(uint8_t out[FRAME_ANNOUNCEMENT], const uint8_t mac[6])
{
    static const uint8_t rarp[10] = {0x80, 0x35, 0, 1, 8, 0, 6, 4, 0, 3};
    memset(out, 0, FRAME_ANNOUNCEMENT);
    memset(out, 0xff, 6);
    memcpy(out + 6, mac, 6);
    memcpy(out + 12, rarp, sizeof rarp);
    memcpy(out + 22, mac, 6); /* sender and target hardware address; no IP addresses */
    memcpy(out + 32, mac, 6);
}
