/* Images that belong to guests: seeds, and the files of guests that nobody has added under a name.
 * They go only to hosts that take such a guest, and are deleted when nothing here needs them. */
#include "peer/daemon/images/internal.h"

#include <string.h>

#include "peer/common/keeper/edited.h"
#include "peer/common/keeper/started.h"

#define PERMIT_LASTS (10 * VI_MIN) /* since the offer, or since that host last asked */
#define ASKS_WITHIN  VI_MIN        /* a host that still fetches an image */
#define SWEEP_EVERY  (5 * VI_SEC)
#define RESTS        (10 * VI_SEC) /* a guest that is replaced may need it again */
#define SEED_DIGITS  16

bool image_is_private(const struct image_file *f)
{
    return f->cached && !f->name[0] && !f->twins[0] && !f->is_public;
}

/* ---- who may have one ---- */

static struct image_permit *permit_for(const struct daemon *d, const struct vi_id *to,
                                       const uint8_t hash[IMAGE_HASH])
{
    for (struct image_permit *p = d->images->permit; p < d->images->permit + IMAGE_PERMITS; p++)
        if (p->until > daemon_now() && vi_id_equal(&p->to, to) &&
            !memcmp(p->hash, hash, IMAGE_HASH))
            return p;
    return NULL;
}

void image_permit(struct daemon *d, const struct vi_id *to, const uint8_t hash[IMAGE_HASH])
{
    const struct image_file *f = image_here(d, hash);
    struct image_permit *p = permit_for(d, to, hash);
    if (!f || (!image_is_private(f) && net_is_member(d, to))) /* that may have it anyway */
        return;

    if (!p)
        p = &d->images->permit[d->images->next_permit++ % IMAGE_PERMITS];
    *p = (struct image_permit){.to = *to, .until = daemon_now() + PERMIT_LASTS};
    memcpy(p->hash, hash, IMAGE_HASH);
}

void images_permit_guest(struct daemon *d, const struct vi_id *to,
                         const struct hv_description *guest)
{
    struct hv_description edited;
    bool has_edit = guest_carries_edit(guest) && guest_edit_unpack(guest, &edited);

    for (const struct image_file *f = d->images->files; f < d->images->files + d->images->n; f++)
        if (image_may_start(guest, f->hash) || (has_edit && image_may_start(&edited, f->hash)))
            image_permit(d, to, f->hash);
}

bool image_is_permitted(struct daemon *d, const struct vi_id *to, const uint8_t hash[IMAGE_HASH])
{
    struct image_permit *p = permit_for(d, to, hash);

    if (p)
        p->until = daemon_now() + PERMIT_LASTS;
    return p || d->images->hooks->is_standby(d, to, hash);
}

/* ---- their end ---- */

void image_is_wanted(struct image_file *f)
{
    f->used = vi_clock_wall();
    f->needed_at = 0;
}

void images_keep_for(struct daemon *d, const struct hv_description *guest)
{
    for (struct image_file *f = d->images->files; f < d->images->files + d->images->n; f++)
        if (image_is_private(f) && !f->added && image_may_start(guest, f->hash)) {
            f->added = true;
            image_keep(d, f);
        }
}

/* Such a guest's command line has the first digits of the hash. */
static bool is_seed_of_guest(const struct daemon *d, const uint8_t hash[IMAGE_HASH])
{
    const struct hv_description *g;
    char digits[IMAGE_HASH_TEXT];

    image_hash_format(hash, digits)[SEED_DIGITS] = '\0';
    for (unsigned pos = 0; (g = d->images->hooks->kept_guest(d, &pos));)
        if (strstr(g->cmdline, digits))
            return true;
    return false;
}

static bool may_be_fetched(const struct daemon *d, const struct image_file *f, vi_time now)
{
    const struct image_permit *all = d->images->permit;

    for (const struct image_permit *p = all; p < all + IMAGE_PERMITS; p++)
        if (!memcmp(p->hash, f->hash, IMAGE_HASH) && p->until - PERMIT_LASTS + ASKS_WITHIN > now)
            return true;
    return false;
}

/* One that nothing has needed yet may wait for a long restore. */
static bool has_ended(struct daemon *d, const struct image_file *f, vi_time now)
{
    if (may_be_fetched(d, f, now))
        return false;
    if (f->needed_at)
        return now - f->needed_at > RESTS;
    return now - d->started > IMAGE_KEEP && vi_clock_wall() - f->used > IMAGE_STALE;
}

void image_sweep(struct daemon *d, vi_time now)
{
    struct images_daemon *im = d->images;
    if (now < im->next_sweep || !im->scanned || !host_recovered(d) || host_guests_unknown(d))
        return;

    im->next_sweep = now + SWEEP_EVERY;
    for (unsigned i = im->n; i-- > 0;) {
        struct image_file *f = &im->files[i];
        if (!image_is_private(f) || f->added)
            continue;

        if (envs_template_has(d, f->hash) || image_used_by(d, f->hash) ||
            is_seed_of_guest(d, f->hash))
            f->needed_at = now;
        else if (has_ended(d, f, now))
            image_delete(d, f);
    }
}
