/* See digest.h. */
#include "peer/daemon/images/digest.h"

#include <pthread.h>
#include <sodium.h>
#include <stdatomic.h>
#include <stdlib.h>

#include "peer/base/err.h"
#include "peer/base/file.h"

struct image_digest {
    int fd;
    uint64_t size;
    atomic_bool *written; /* for each chunk */

    pthread_mutex_t lock; /* for all that follows */
    uint32_t next;        /* the chunks before this one are in `state` */
    crypto_generichash_state state;
    uint8_t *buffer; /* for one chunk */
};

struct image_digest *image_digest_new(int fd, uint64_t size)
{
    struct image_digest *d = aligned_alloc(_Alignof(struct image_digest), sizeof *d);
    if (!d)
        return NULL;

    *d = (struct image_digest){.fd = fd,
                               .size = size,
                               .written = calloc(image_chunks(size), sizeof *d->written),
                               .buffer = malloc(IMAGE_CHUNK)};
    pthread_mutex_init(&d->lock, NULL);
    crypto_generichash_init(&d->state, NULL, 0, IMAGE_HASH);
    if (d->written && d->buffer)
        return d;
    image_digest_free(d);
    return NULL;
}

void image_digest_free(struct image_digest *d)
{
    if (!d)
        return;
    pthread_mutex_destroy(&d->lock);
    free(d->written);
    free(d->buffer);
    free(d);
}

/* Returns the chunk's bytes, which are valid until the next call, or NULL. */
static const uint8_t *read_chunk(struct image_digest *d, uint32_t chunk)
{
    uint64_t at = (uint64_t)chunk << IMAGE_CHUNK_SHIFT;

    return file_read_all_at(d->fd, d->buffer, image_chunk_len(d->size, chunk), at) ? d->buffer
                                                                                   : NULL;
}

static bool next_is_written(const struct image_digest *d)
{
    return d->next < image_chunks(d->size) && d->written[d->next];
}

/* What this leaves undone, also after an error, is left to the next call or to the finish. */
void image_digest_add(struct image_digest *d, uint32_t chunk, const uint8_t *data)
{
    d->written[chunk] = true;
    if (pthread_mutex_trylock(&d->lock))
        return;

    for (unsigned n = 0; n < IMAGE_DIGEST_STEP && next_is_written(d); n++) {
        const uint8_t *bytes = d->next == chunk ? data : read_chunk(d, d->next);
        if (!bytes)
            break;
        crypto_generichash_update(&d->state, bytes, image_chunk_len(d->size, d->next));
        d->next++;
    }
    pthread_mutex_unlock(&d->lock);
}

/* Works on a copy of the state, because the rest of the file may have chunks that weren't added. */
int image_digest_finish(struct image_digest *d, uint8_t hash[IMAGE_HASH])
{
    int err = 0;

    pthread_mutex_lock(&d->lock);
    crypto_generichash_state state = d->state;
    for (uint32_t c = d->next; !err && c < image_chunks(d->size); c++) {
        const uint8_t *bytes = read_chunk(d, c);
        if (bytes)
            crypto_generichash_update(&state, bytes, image_chunk_len(d->size, c));
        else
            err = VI_EIO;
    }
    pthread_mutex_unlock(&d->lock);

    crypto_generichash_final(&state, hash, IMAGE_HASH);
    return err;
}
