/* The messages that one end of a packed stream sends. They are kept until the other end says that
 * it has them, so that a new connection can go on where the last one broke. Pure. */
#ifndef OVERLAY_OUTBOX_H
#define OVERLAY_OUTBOX_H

#include "overlay/pack/message.h"

/* It begins as zeros. All counts are of the messages' bytes, from the stream's beginning. */
struct outbox {
    uint64_t added, sent, confirmed;
    uint64_t delivered; /* `brings` of the last message that is confirmed */
    /* private */
    struct pack_message *first, *last, *sending;
    uint64_t first_at, sending_at;
};

/* Takes the message. */
void outbox_add(struct outbox *b, struct pack_message *m);
/* Returns the next bytes of one message, which count as sent and stay until they are confirmed.
 * Some must be unsent. */
const uint8_t *outbox_take(struct outbox *b, size_t most, size_t *len);
/* The other end has so many. False: it can't, or it had more before. */
bool outbox_confirm(struct outbox *b, uint64_t count);
/* What isn't confirmed is sent again. */
void outbox_rewind(struct outbox *b);
void outbox_free(struct outbox *b);

#endif
