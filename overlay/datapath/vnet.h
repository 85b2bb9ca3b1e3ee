/* The header before each frame on a TAP: struct virtio_net_hdr (10 bytes in the machine's byte
 * order; Virtual I/O Device 1.2, §5.1.6). A guest can write anything there, so it is checked
 * against the frame before anybody uses it. Pure. */
#ifndef OVERLAY_VNET_H
#define OVERLAY_VNET_H

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

#define VNET_HDR    10
#define VNET_L4_MAX 256 /* greatest offset of a TCP or UDP header that is looked for */
/* The most bytes of headers of a frame that is split or joined. */
#define VNET_HEADERS (VNET_L4_MAX + 60)
/* Least payload of a superframe's TCP segments, in bytes. Linux has a minimum MSS of 48, less the
 * options. */
#define VNET_TCP_MIN  8
#define VNET_TCP_SEGS 2048 /* most segments of a TCP superframe */
#define VNET_UDP_SEGS 128  /* most segments of a UDP superframe */

#define VNET_NEEDS_CSUM 1 /* flags of the header */
#define VNET_GSO_NONE   0 /* types of superframes */
#define VNET_GSO_TCPV4  1
#define VNET_GSO_TCPV6  4
#define VNET_GSO_UDP_L4 5
#define VNET_GSO_ECN    0x80

struct vnet_header {
    uint8_t flags, gso_type;
    uint16_t hdr_len, gso_size, csum_start, csum_offset;
};
void vnet_read(struct vnet_header *h, const uint8_t in[VNET_HDR]);
void vnet_write(uint8_t out[VNET_HDR], const struct vnet_header *h);

/* Describes where things are in a frame. */
struct vnet_frame {
    bool v6;
    /* 6 (TCP), 17 (UDP), or 0 if it is neither, a fragment, or not understood. With 0 the following
     * fields are 0. */
    uint8_t proto;
    uint16_t l3, l4, payload;
    /* VNET_GSO_…, without ECN. Not 0: this is a superframe, whose segments have gso_size bytes of
     * payload. */
    uint8_t gso;
    uint16_t gso_size;
    bool partial; /* the TCP or UDP checksum is unfinished: it only has the pseudo-header's sum */
    /* Another checksum in the frame that has to be completed; csum_at 0: none. */
    uint16_t csum_start, csum_at;
};

/* Finds Ethernet (with up to two VLAN tags), IPv4 or IPv6, and TCP or UDP. Sets all fields but gso,
 * partial and csum_…. */
void vnet_layers(struct vnet_frame *f, const uint8_t *frame, size_t len);

/* Checks the header against the frame. Returns 0, or VI_EPROTO if it names places outside the
 * frame, a kind that was never offered, or a superframe whose headers are different. */
int vnet_check(struct vnet_frame *f, const uint8_t hdr[VNET_HDR], const uint8_t *frame, size_t len);

/* Writes the header for a frame: the reverse of vnet_check(). */
void vnet_describe(uint8_t hdr[VNET_HDR], const struct vnet_frame *f);
/* Returns for how many frames this one of `len` bytes stands. */
size_t vnet_frames(const struct vnet_frame *f, size_t len);

/* Adds `len` bytes to a checksum (RFC 1071). The result isn't inverted. */
uint32_t vnet_sum(uint32_t sum, const uint8_t *p, size_t len);
uint16_t vnet_fold(uint32_t sum);
/* Returns the folded sum of the pseudo-header (RFC 9293 §3.1, RFC 8200 §8.1) for l4_len bytes from
 * f->l4. */
uint16_t vnet_pseudo(const struct vnet_frame *f, const uint8_t *frame, size_t l4_len);
/* Completes a checksum of the bytes from `start` to the frame's end. The field at `at` (2 bytes)
 * holds the sum of what isn't in there, such as the pseudo-header. */
void vnet_complete(uint8_t *frame, size_t len, size_t start, size_t at);
/* Returns the checksum field's offset in the frame. f->proto must not be 0. */
size_t vnet_csum_at(const struct vnet_frame *f);

#endif
