/* Reads what a frame says about IP addresses: which one its sender claims, and for which one it
 * asks. Pure. It understands ARP (RFC 826), neighbour discovery (RFC 4861 §4.3, §4.4), IPv4 and
 * IPv6. Frames with a VLAN tag are ignored, because the addresses inside are of another network. */
#ifndef OVERLAY_FRAME_SAYS_H
#define OVERLAY_FRAME_SAYS_H

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

#define IP_BYTES 16 /* IPv4 addresses are written as ::ffff:a.b.c.d (RFC 4291 §2.5.5.2) */

struct frame_says {
    bool source; /* `ip` is the address that the sender uses */
    /* the sender claims it by ARP or neighbour discovery, so others will find it by this */
    bool claim;
    /* The frame is an ARP request or neighbour solicitation for the address `asked`. Not set if the
     * sender asks for its own address. */
    bool asks;
    bool forged; /* ARP that names another sender MAC address than the frame itself */
    uint8_t ip[IP_BYTES], asked[IP_BYTES];
};

/* Reads a frame of `len` bytes, whose headers must be at its beginning. A truncated frame says
 * nothing. */
void frame_says(struct frame_says *out, const uint8_t *frame, size_t len);
/* Is this ARP or neighbour discovery? Only these ask and claim. It is cheap enough for every
 * frame. */
bool frame_resolves(const uint8_t *frame, size_t len);

/* Writes the frame by which switches learn where a MAC address is, as QEMU and Xen send it for a
 * guest that has migrated: a reverse ARP request (RFC 903). */
#define FRAME_ANNOUNCEMENT 60
void frame_announce(uint8_t out[FRAME_ANNOUNCEMENT], const uint8_t mac[6]);

#endif
