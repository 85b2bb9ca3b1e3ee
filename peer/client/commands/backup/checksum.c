/* See checksum.h. */
#include "peer/client/commands/backup/checksum.h"

#include <endian.h>
#include <string.h>

#include "xen/disks/disks.h"

void checksum_begin(struct checksum *s)
{
    memset(s, 0, sizeof *s);
    crypto_generichash_init(&s->state, NULL, 0, crypto_generichash_BYTES);
}

static void end_block(struct checksum *s)
{
    uint64_t at = htobe64(s->at);
    if (vi_all_zeros(s->block, sizeof s->block))
        return;

    crypto_generichash_update(&s->state, (const uint8_t *)&at, sizeof at);
    crypto_generichash_update(&s->state, s->block, sizeof s->block);
    memset(s->block, 0, sizeof s->block);
}

void checksum_add(struct checksum *s, uint64_t at, const uint8_t *data, size_t len)
{
    while (len) {
        size_t within = at % CHECKSUM_BLOCK;
        size_t n = len < CHECKSUM_BLOCK - within ? len : CHECKSUM_BLOCK - within;
        if (at - within != s->at)
            end_block(s);

        s->at = at - within;
        memcpy(s->block + within, data, n);
        at += n;
        data += n;
        len -= n;
    }
}

void checksum_end(struct checksum *s, char out[CHECKSUM_TEXT])
{
    uint8_t hash[crypto_generichash_BYTES];
    end_block(s);
    crypto_generichash_final(&s->state, hash, sizeof hash);
    sodium_bin2hex(out, CHECKSUM_TEXT, hash, sizeof hash);
}
