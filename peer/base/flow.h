/* Bytes on their way from one descriptor to another, which need not be ready at the same time. */
#ifndef PEER_BASE_FLOW_H
#define PEER_BASE_FLOW_H

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

#define FLOW_BYTES 16384

/* Begin with zeros. */
struct flow {
    size_t len;
    uint8_t bytes[FLOW_BYTES];
};

/* Adds what one read gives, if there is room. False: the input has ended or failed. */
bool flow_read(struct flow *f, int fd);
/* Removes what one write takes. False: the output has failed. SIGPIPE must be ignored. */
bool flow_write(struct flow *f, int fd);

#endif
