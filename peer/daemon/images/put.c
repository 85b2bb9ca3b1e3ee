/* Makes images of a few bytes that the daemon has or needs itself. They are like fetched ones: they
 * go when room is needed and no guest uses them. */
#include "peer/daemon/images/internal.h"

#include <stdio.h>

#include "peer/base/fail.h"
#include "peer/base/file.h"

#define FILE_NAME     ".add-of-the-peer"
#define FAILURE_HOLDS (5 * VI_MIN)

int images_put(struct daemon *d, const uint8_t *bytes, size_t len, bool is_public, char *why,
               size_t cap)
{
    struct image_file made = {0}, *known;

    image_hash(bytes, len, made.hash);
    if ((known = image_here(d, made.hash))) {
        image_is_wanted(known);
        return 0;
    }

    if (file_replace(PATH_OF("%s/" FILE_NAME, d->cfg.image_cache), bytes, len, 0) ||
        image_store_take(d->cfg.image_cache, FILE_NAME, &made, NULL))
        return vi_fail(VI_EIO, why, cap, "nothing can be written to %.100s: is its disk full?",
                       d->cfg.image_cache);

    made.is_public = is_public;
    image_keep(d, &made);
    if (image_here(d, made.hash))
        return 0;
    return vi_fail(VI_EFULL, why, cap, "this host has %d images, which is the most: remove some",
                   IMAGE_FILES_MAX);
}

int images_obtain(struct daemon *d, const uint8_t hash[IMAGE_HASH], const struct vi_id *env)
{
    const struct fetching *f = image_getting(d, hash);
    char why[IMAGE_WHY];
    if (image_here(d, hash))
        return 0;

    bool has_failed = f && f->over && f->err && daemon_now() - f->ended < FAILURE_HOLDS;
    return has_failed || image_get(d, hash, NULL, NULL, env, why, sizeof why) ? VI_ENOTFOUND
                                                                              : VI_EAGAIN;
}
