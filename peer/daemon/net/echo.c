/* The datagram, and the answer's encoding: for each address its family in one byte, its port in
 * two, and the IP. See echo.h. */
#include "peer/daemon/net/echo.h"

#include <string.h>

#include "peer/base/err.h"

int echo_send(int fd, const struct mesh_addr *to, const uint8_t nonce[ECHO_NONCE])
{
    uint8_t out[ECHO_DATAGRAM] = {ECHO_PACKET};
    memcpy(out + 1, nonce, ECHO_NONCE);
    return uplink_send(fd, to, out, sizeof out);
}

static size_t ip_bytes(uint8_t family)
{
    return family == 6 ? 16 : family == 4 ? 4 : 0;
}

static size_t encode_address(const struct mesh_addr *a, uint8_t *out)
{
    size_t n = ip_bytes(a->family);
    out[0] = n ? a->family : 0;
    out[1] = n ? (uint8_t)(a->port >> 8) : 0;
    out[2] = n ? (uint8_t)a->port : 0;
    memcpy(out + 3, a->ip, n);
    return 3 + n;
}

size_t echo_answer_write(const struct echo_answer *a, uint8_t out[ECHO_ANSWER_MAX])
{
    size_t n = encode_address(&a->to, out);
    return n + encode_address(&a->seen, out + n);
}

/* Returns how many bytes it has read; 0: they are no address. */
static size_t decode_address(struct mesh_addr *a, const uint8_t *data, size_t len)
{
    size_t n = len ? ip_bytes(data[0]) : 0;
    memset(a, 0, sizeof *a);
    if (len < 3 + n || (!n && (data[0] || data[1] || data[2])))
        return 0;
    a->family = data[0];
    a->port = (uint16_t)(data[1] << 8 | data[2]);
    memcpy(a->ip, data + 3, n);
    return 3 + n;
}

int echo_answer_read(struct echo_answer *a, const uint8_t *data, size_t len)
{
    size_t n = decode_address(&a->to, data, len);
    return n && decode_address(&a->seen, data + n, len - n) == len - n && len > n ? 0 : VI_EPROTO;
}
