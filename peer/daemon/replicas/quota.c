/* What an environment's points may use, and what they do. The agent counts their disks. Their
 * images are in the daemon's cache, so the agent gets a quota that is smaller by those. */
#include "peer/daemon/replicas/internal.h"

struct image_sum {
    unsigned n;
    const struct image_file *file[IMAGE_FILES_MAX];
    uint64_t sectors;
};

/* An image that this host's operator has put here would take its space anyway. */
static void add_image(struct daemon *d, struct image_sum *sum, const uint8_t hash[HV_HASH_SIZE])
{
    const struct image_file *f = image_here(d, hash);
    if (!f || !f->cached || f->added)
        return;

    for (unsigned i = 0; i < sum->n; i++)
        if (sum->file[i] == f)
            return;
    sum->file[sum->n++] = f;
    sum->sectors += f->size / DISK_SECTOR;
}

uint64_t quota_images(struct daemon *d, const struct replication *of,
                      const struct manifest *const *coming, unsigned n_coming)
{
    struct image_sum sum = {0};

    for (unsigned i = 0; i < d->replicas->n_points; i++) {
        const struct point *p = &d->replicas->points[i];

        for (unsigned k = 0; vi_id_equal(&p->is.env, &of->is.env) && k < p->n_images; k++)
            add_image(d, &sum, p->image[k]);
    }
    for (unsigned i = 0; i < n_coming; i++)
        for (unsigned k = 0; k < coming[i]->n_images; k++)
            add_image(d, &sum, coming[i]->image[k].hash);
    return sum.sectors;
}

uint64_t quota_used(struct daemon *d, const struct replication *of)
{
    return points_used(d, of, NULL) + quota_images(d, of, NULL, 0);
}

uint64_t quota_of(const struct daemon *d, const struct replication *of)
{
    return of->is.quota ? of->is.quota : host_disks(d)->pool.size / 2;
}
