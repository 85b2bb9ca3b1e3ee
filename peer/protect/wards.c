/* The guests that this host protects or stands by for, with their recipes: stored here, and fetched
 * from their owners. */
#include "peer/protect/internal.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#define STEP_AGAIN        (2 * VI_SEC)
#define FORGOTTEN_AT_ONCE 4 /* each syncs the store */
#define UNNEEDED          (5 * VI_SEC)

/* ---- the list ---- */

struct ward *ward_find(const struct daemon *d, const struct vi_id *guest)
{
    struct ward *w;
    LIST_FOREACH (w, &d->protect->wards, link)
        if (vi_id_equal(&w->guest, guest))
            return w;
    return NULL;
}

struct ward *ward_get(struct daemon *d, const struct vi_id *guest)
{
    struct ward *w = ward_find(d, guest);
    if (!w && (w = calloc(1, sizeof *w))) {
        w->d = d;
        w->guest = *guest;
        w->began = daemon_now();
        LIST_INSERT_HEAD(&d->protect->wards, w, link);
    }
    if (w)
        w->needed_at = daemon_now();
    return w;
}

const char *ward_name(const struct daemon *d, const struct vi_id *guest)
{
    const struct ward *w = ward_find(d, guest);
    return w && w->hash ? w->recipe.description.name : "a protected guest";
}

struct standby_disks ward_disks(const struct ward *w)
{
    struct standby_disks disks = {.guest = w->guest, .n = w->recipe.n_disks};
    for (unsigned i = 0; i < disks.n; i++) {
        const struct disk_info *here = host_disk(w->d, &w->recipe.disk[i].id);
        disks.disk[i] = w->recipe.disk[i];
        if (here && here->record.kind == DISK_TRUE)
            disks.disk[i].generation = here->record.generation;
    }
    return disks;
}

bool ward_has_disk(const struct ward *w, const struct vi_id *disk)
{
    for (unsigned i = 0; i < w->recipe.n_disks; i++)
        if (vi_id_equal(&w->recipe.disk[i].id, disk))
            return true;
    return false;
}

bool ward_shares_disk(const struct ward *w)
{
    const struct ward *other;
    struct survive_view v;
    LIST_FOREACH (other, &w->d->protect->wards, link)
        for (unsigned i = 0; other != w && i < w->recipe.n_disks; i++)
            if (ward_has_disk(other, &w->recipe.disk[i].id) &&
                survive_find(w->d->survive, &other->guest, &v))
                return true;
    return false;
}

void ward_step_ended(struct ward *w, int err, const char *why)
{
    w->busy = false;
    w->again = err ? daemon_now() + STEP_AGAIN : 0;
    w->refused = err && err != VI_EAGAIN && err != VI_ETIMEDOUT;
    snprintf(w->why, sizeof w->why, "%s", !err ? "" : why[0] ? why : vi_strerror(err));
    w->d->protect->changed = true;
}

/* The other hosts send it the environment's frames by the time that the guest runs here. */
static void expect(struct ward *w, bool on)
{
    const struct hv_description *desc = &w->recipe.description;
    if (w->expected == on)
        return;
    w->expected = on;
    for (unsigned i = 0; i < desc->n_vifs; i++) {
        struct env *e = envs_by_id(w->d, &desc->vifs[i].environment);
        if (e && (on || e->expecting))
            e->expecting += on ? 1U : -1U;
    }
    envs_publish(w->d);
}

static bool is_gone(const struct daemon *d, const struct vi_id *host)
{
    struct gossip_member m;
    return gossip_member_find(d->gossip, host, &m) &&
           (m.state == GOSSIP_SUSPECT || m.state == GOSSIP_DEAD);
}

static bool may_come(const struct daemon *d, const struct survive_view *v)
{
    const struct survive_entry *e = v->entry;
    if (v->off || v->unsure)
        return v->ordered;
    if (v->role == SURVIVE_STANDBY)
        return v->orphaned || (e->state == SURVIVE_RUNS && is_gone(d, &e->owner.host));
    return protect_owns(v) && !v->free && !host_guest(d, &e->guest);
}

void wards_sweep(struct daemon *d, vi_time now)
{
    unsigned forgotten = 0;
    struct ward *next;
    for (struct ward *w = LIST_FIRST(&d->protect->wards); w; w = next) {
        struct survive_view v;
        bool staked = survive_find(d->survive, &w->guest, &v);
        bool stands_by = staked && v.role == SURVIVE_STANDBY;
        next = LIST_NEXT(w, link);
        expect(w, staked && may_come(d, &v));
        if (!stands_by)
            w->owner = (struct vi_id){0};
        if (staked || w->busy || w->working || now - w->needed_at < UNNEEDED)
            continue;
        (void)store_delete(d->store, STORE_RECIPE, &w->guest);
        LIST_REMOVE(w, link);
        free(w);
        if (++forgotten == FORGOTTEN_AT_ONCE)
            return;
    }
}

const char *protect_needs_image(const struct daemon *d, const uint8_t hash[IMAGE_HASH])
{
    uint8_t of[IMAGE_OF_GUEST][IMAGE_HASH];
    const struct ward *w;
    LIST_FOREACH (w, &d->protect->wards, link)
        for (unsigned n = image_of_description(&w->recipe.description, of); n--;)
            if (!memcmp(of[n], hash, IMAGE_HASH))
                return w->recipe.description.name;
    return NULL;
}

/* ---- recipes ---- */

int ward_set_recipe(struct ward *w, const uint8_t *data, size_t len)
{
    struct recipe r;
    int err = recipe_decode(&r, data, len);
    if (!err && !vi_id_equal(&r.description.uuid, &w->guest))
        err = VI_EPROTO;
    if (!err)
        err = store_put(w->d->store, STORE_RECIPE, &w->guest, data, len);
    if (err)
        return err;
    expect(w, false);
    w->recipe = r;
    w->hash = recipe_hash(data, len);
    return 0;
}

static bool load_recipe(void *arg, const struct vi_id *key, const void *value, size_t len)
{
    struct ward *w = ward_get(arg, key);
    struct recipe r;
    if (w && !recipe_decode(&r, value, len)) {
        w->recipe = r;
        w->hash = recipe_hash(value, len);
    }
    return true;
}

void wards_load(struct daemon *d)
{
    struct survive_view v;
    unsigned pos = 0;
    if (store_each(d->store, STORE_RECIPE, load_recipe, d))
        daemon_warn(d, WARN_STORE, "%s", store_error(d->store));
    while (survive_next(d->survive, &pos, &v)) {
        struct ward *w = ward_get(d, &v.entry->guest);
        if (!w)
            continue;
        w->copy = v.copy;
        w->inherited = true;
    }
}

int protect_recipe_answer(struct daemon *d, const uint8_t *body, size_t len, uint8_t *out)
{
    uint8_t recipe[RECIPE_MAX];
    struct recipe_question q;
    if (recipe_question_decode(&q, body, len))
        return VI_EPROTO;
    if (store_get(d->store, STORE_RECIPE, &q.guest, recipe, sizeof recipe, &len) ||
        recipe_hash(recipe, len) != q.hash || q.offset > len)
        return VI_ENOTFOUND;
    len = len - q.offset < RECIPE_PAGE ? len - q.offset : RECIPE_PAGE;
    memcpy(out, recipe + q.offset, len);
    return (int)len;
}

struct recipe_fetch {
    struct ward *ward;
    struct vi_id host;
    struct recipe_question next;
    uint8_t data[RECIPE_MAX];
};

static void ask_page(struct recipe_fetch *f);

static void fetched(struct recipe_fetch *f, int err)
{
    ward_step_ended(f->ward, err, "it can't get or store the guest's description");
    free(f);
}

static void on_page(void *arg, int err, const uint8_t *body, size_t len)
{
    struct recipe_fetch *f = arg;
    if (err || len > RECIPE_PAGE || f->next.offset + len > RECIPE_MAX) {
        fetched(f, VI_EAGAIN);
        return;
    }
    if (len)
        memcpy(f->data + f->next.offset, body, len);
    f->next.offset += len;
    if (len == RECIPE_PAGE)
        ask_page(f);
    else if (recipe_hash(f->data, f->next.offset) != f->next.hash)
        fetched(f, VI_EPROTO);
    else
        fetched(f, ward_set_recipe(f->ward, f->data, f->next.offset));
}

static void ask_page(struct recipe_fetch *f)
{
    uint8_t question[RECIPE_QUESTION];
    size_t len = recipe_question_encode(&f->next, question);
    if (calls_ask(f->ward->d->calls, daemon_now(), &f->host, CALL_RECIPE, question, len, on_page,
                  f))
        fetched(f, VI_EAGAIN);
}

void ward_fetch(struct ward *w, const struct vi_id *host, uint64_t hash)
{
    struct recipe_fetch *f = malloc(sizeof *f);
    if (!f)
        return;
    *f = (struct recipe_fetch){.ward = w, .host = *host, .next = {.guest = w->guest, .hash = hash}};
    w->busy = true;
    guests_file_fetch(w->d, &w->guest, host);
    ask_page(f);
}
