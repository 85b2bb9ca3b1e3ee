/* Encodes and decodes the messages between switches. */
#include "overlay/switch/internal.h"
#include "peer/base/codec.h"

/* clang-format off */
#define MSG(kind)      IS(SWITCH_MSG_##kind)
#define IN(kinds, ...) F_WHEN(switch_message, kind, kinds, __VA_ARGS__)

const struct codec switch_message_codec = CODEC(switch_message, CODEC_UNBOUNDED, F_TUPLE(
    F_RANGE(switch_message, kind, SWITCH_MSG_STATEMENT, SWITCH_MSG_SEEN),
    F_BYTES(switch_message, env),
    IN(MSG(STATEMENT), /* a later release may have more environments */
        F_RANGE(switch_message, number, 1, UINT16_MAX)),
    IN(MSG(STATEMENT) | MSG(ACK) | MSG(ADDRESSES) | MSG(PINNED) | MSG(LEARNED),
        F_ANY(switch_message, counter)),
    IN(MSG(STATEMENT),
        F_UINT(switch_message, part, PARTS_MAX - 1),
        F_RANGE(switch_message, parts, 1, PARTS_MAX),
        F_LIST(switch_message, stated, n,
            F_BYTES(switch_message, stated[0].mac),
            F_BYTES(switch_message, stated[0].guest),
            F_ANY(switch_message, stated[0].epoch))),
    IN(MSG(TRANSFER), F_VIEW(switch_message, transfer, transfer_len, TRANSFER_MAX)),
    IN(MSG(ADDRESSES), F_LIST(switch_message, addresses, n,
        F_BYTES(switch_message, addresses[0].mac),
        F_BIN(switch_message, addresses[0].ip, addresses[0].n))),
    IN(MSG(ASK_TRANSFERS), F_BYTES(switch_message, mac)),
    IN(MSG(PINNED), F_LIST(switch_message, pinned, n, F_BYTES(switch_message, pinned[0]))),
    IN(MSG(LEARNED), F_LIST(switch_message, learned, n, F_BYTES(switch_message, learned[0]))),
    IN(MSG(SEEN), F_LIST(switch_message, seen, n,
        F_BYTES(switch_message, seen[0].mac),
        F_ANY(switch_message, seen[0].turn)))));
/* clang-format on */

void switch_send(struct vswitch *s, const struct vi_id *to, const struct switch_message *m)
{
    struct switch_effect *fx = switch_push(s, SWITCH_FX_SEND);
    if (!fx)
        return;

    fx->peer = *to;
    (void)codec_encode_len(&switch_message_codec, m, fx->data, sizeof fx->data, &fx->len);
}
