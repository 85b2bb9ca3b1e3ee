/* MAC addresses as texts. ether_ntoa() leaves leading zeros out. */
#ifndef PEER_BASE_MAC_H
#define PEER_BASE_MAC_H

#include <stdint.h>
#include <stdio.h>

#define MAC_TEXT 18

static inline char *mac_format(const uint8_t m[6], char out[MAC_TEXT])
{
    snprintf(out, MAC_TEXT, "%02x:%02x:%02x:%02x:%02x:%02x", m[0], m[1], m[2], m[3], m[4], m[5]);
    return out;
}

/* The text lasts until the end of the block. */
#define MAC_TEXT_OF(m) mac_format(m, (char[MAC_TEXT]){""})

#endif
