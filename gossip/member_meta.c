/* Writes and reads a member's version, or the address of its copy. See member_meta.h. */
#include "gossip/member_meta.h"

#include <string.h>

#include "peer/base/text.h"

#define COPY_LENGTH_AT REPRESENTATIVE_META
#define REST_AT        (COPY_LENGTH_AT + 1)

uint8_t member_meta_put_version(uint8_t meta[GOSSIP_META_MAX], const char *version)
{
    size_t len = strnlen(version, MEMBER_VERSION_MAX);

    meta[COPY_LENGTH_AT] = 0;
    memcpy(meta + REST_AT, version, len);
    return (uint8_t)(REST_AT + len);
}

uint8_t member_meta_put_copy(uint8_t meta[GOSSIP_META_MAX], const struct gossip_addr *copy)
{
    meta[COPY_LENGTH_AT] = copy->len;
    memcpy(meta + REST_AT, copy->b, copy->len);
    return (uint8_t)(REST_AT + copy->len);
}

bool member_meta_version(const struct gossip_member *m, char out[MEMBER_VERSION_MAX + 1])
{
    if (m->meta_len <= REST_AT || m->meta[COPY_LENGTH_AT])
        return false;

    size_t len = m->meta_len - (size_t)REST_AT;
    memcpy(out, m->meta + REST_AT, len);
    out[len] = '\0';
    return strcspn(out, " ") == len && vi_text_is_printable(out);
}

bool member_meta_copy(const struct gossip_member *m, struct gossip_addr *copy)
{
    uint8_t len = m->meta[COPY_LENGTH_AT];
    if (!len || len > GOSSIP_ADDR_MAX || m->meta_len != REST_AT + len)
        return false;

    *copy = (struct gossip_addr){.len = len};
    memcpy(copy->b, m->meta + REST_AT, len);
    return true;
}
