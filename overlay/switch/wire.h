/* The messages between switches. README.md says what each means. */
#ifndef OVERLAY_SWITCH_WIRE_H
#define OVERLAY_SWITCH_WIRE_H

#include "overlay/switch/switch.h"

#include "peer/base/codec.h"

#define PER_PART          24 /* MAC addresses in a message: of a statement, */
#define ADDRESSES_PER_MSG 8  /* with their IP addresses, */
#define SEEN_PER_MSG      64 /* with their turns */
#define PARTS_MAX         32

/* The numbers are the protocol's. */
enum switch_message_kind {
    SWITCH_MSG_STATEMENT = 1,
    SWITCH_MSG_ACK = 2,
    SWITCH_MSG_TRANSFER = 3,
    SWITCH_MSG_ASK = 4,
    SWITCH_MSG_ADDRESSES = 5,
    SWITCH_MSG_ASK_TRANSFERS = 6,
    SWITCH_MSG_PINNED = 7,
    SWITCH_MSG_LEARNED = 8,
    SWITCH_MSG_SEEN = 9
};

struct switch_message {
    enum switch_message_kind kind;
    struct vi_id env;
    uint64_t counter;
    unsigned number, part, parts; /* STATEMENT */
    uint8_t mac[6];               /* ASK_TRANSFERS */
    const uint8_t *transfer;      /* TRANSFER */
    size_t transfer_len;

    unsigned n; /* of the list that its kind has */
    union {
        struct {
            uint8_t mac[6];
            struct vi_id guest;
            uint64_t epoch;
        } stated[PER_PART];
        struct {
            uint8_t mac[6];
            unsigned n;
            uint8_t ip[SWITCH_MAC_IPS][IP_BYTES];
        } addresses[ADDRESSES_PER_MSG];
        uint8_t pinned[SWITCH_PINNED][6];
        uint8_t learned[SWITCH_LEARNED_OWN][6];
        struct {
            uint8_t mac[6];
            uint32_t turn;
        } seen[SEEN_PER_MSG];
    };
};

/* Leaves an effect that sends it. */
void switch_send(struct vswitch *s, const struct vi_id *to, const struct switch_message *m);
/* A decoded message's `transfer` points into the bytes. */
extern const struct codec switch_message_codec;

#endif
