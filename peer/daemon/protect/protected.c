/* The guests that this host protects or stands by for, with their recipes: stored here, and fetched
 * from their owners. */
#include "peer/daemon/protect/internal.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#define STEP_AGAIN        (2 * VI_SEC)
#define FORGOTTEN_AT_ONCE 4 /* each syncs the store */
#define UNNEEDED          (5 * VI_SEC)

/* ---- the list ---- */

struct protected_guest *protected_find(const struct daemon *d, const struct vi_id *guest)
{
    struct protected_guest *pg;
    LIST_FOREACH (pg, &d->protect->guests, link)
        if (vi_id_equal(&pg->guest, guest))
            return pg;
    return NULL;
}

struct protected_guest *protected_get(struct daemon *d, const struct vi_id *guest)
{
    struct protected_guest *pg = protected_find(d, guest);

    if (!pg && (pg = calloc(1, sizeof *pg))) {
        pg->d = d;
        pg->guest = *guest;
        pg->began = daemon_now();
        LIST_INSERT_HEAD(&d->protect->guests, pg, link);
    }

    if (pg)
        pg->needed_at = daemon_now();
    return pg;
}

const char *protect_guest_name(const struct daemon *d, const struct vi_id *guest)
{
    const struct protected_guest *pg = protected_find(d, guest);
    return pg && pg->hash ? pg->recipe.description.name : "";
}

const char *protected_name(const struct daemon *d, const struct vi_id *guest)
{
    const char *name = protect_guest_name(d, guest);
    return name[0] ? name : "a protected guest";
}

struct standby_disks protected_disks(const struct protected_guest *pg)
{
    struct standby_disks disks = {.guest = pg->guest, .n = pg->recipe.n_disks};

    for (unsigned i = 0; i < disks.n; i++) {
        const struct disk_info *here = host_disk(pg->d, &pg->recipe.disk[i].id);
        disks.disk[i] = pg->recipe.disk[i];
        if (here && here->record.kind == DISK_TRUE)
            disks.disk[i].generation = here->record.generation;
    }
    return disks;
}

bool protected_has_disk(const struct protected_guest *pg, const struct vi_id *disk)
{
    return recipe_disk(&pg->recipe, disk) != NULL;
}

bool protected_shares_disk(const struct protected_guest *pg)
{
    const struct protected_guest *other;
    struct survive_view v;

    LIST_FOREACH (other, &pg->d->protect->guests, link)
        for (unsigned i = 0; other != pg && i < pg->recipe.n_disks; i++)
            if (protected_has_disk(other, &pg->recipe.disk[i].id) &&
                survive_find(pg->d->survive, &other->guest, &v))
                return true;
    return false;
}

void protected_step_ended(struct protected_guest *pg, int err, const char *why)
{
    pg->busy = false;
    pg->again = err ? daemon_now() + STEP_AGAIN : 0;
    pg->refused = err && err != VI_EAGAIN && err != VI_ETIMEDOUT;
    snprintf(pg->why, sizeof pg->why, "%s", !err ? "" : why[0] ? why : vi_strerror(err));
    pg->d->protect->changed = true;
}

/* The other hosts send it the environment's frames by the time that the guest runs here. */
static void expect(struct protected_guest *pg, bool on)
{
    const struct hv_description *desc = &pg->recipe.description;

    if (pg->expected == on)
        return;

    pg->expected = on;
    for (unsigned i = 0; i < desc->n_vifs; i++) {
        struct env *e = envs_by_id(pg->d, &desc->vifs[i].environment);
        if (e && (on || e->expecting))
            e->expecting += on ? 1U : -1U;
    }
    envs_publish(pg->d);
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
    if (v->role == SURVIVE_STANDBY && vi_id_is_zero(&v->copy))
        return false; /* only its migration brings it, which expects it by itself */
    if (v->role == SURVIVE_STANDBY)
        return v->orphaned || (e->state == SURVIVE_RUNS && is_gone(d, &e->owner.host));
    return protect_owns(v) && !v->free && !host_guest(d, &e->guest);
}

void protected_sweep(struct daemon *d, vi_time now)
{
    unsigned forgotten = 0;
    struct protected_guest *next;

    for (struct protected_guest *pg = LIST_FIRST(&d->protect->guests); pg; pg = next) {
        struct survive_view v;
        bool has_replica = survive_find(d->survive, &pg->guest, &v);
        bool stands_by = has_replica && v.role == SURVIVE_STANDBY;

        next = LIST_NEXT(pg, link);
        expect(pg, has_replica && may_come(d, &v));
        if (!stands_by)
            pg->owner = (struct vi_id){0};
        if (has_replica || pg->busy || pg->working || now - pg->needed_at < UNNEEDED)
            continue;

        (void)store_delete(d->store, STORE_RECIPE, &pg->guest);
        LIST_REMOVE(pg, link);
        free(pg);
        if (++forgotten == FORGOTTEN_AT_ONCE)
            return;
    }
}

const char *protect_needs_image(const struct daemon *d, const uint8_t hash[IMAGE_HASH])
{
    const struct protected_guest *pg;

    LIST_FOREACH (pg, &d->protect->guests, link)
        if (image_may_start(&pg->recipe.description, hash))
            return pg->recipe.description.name;
    return NULL;
}

static bool is_standby(const struct survive_view *v, const struct vi_id *host)
{
    for (unsigned i = 0; i < SURVIVE_STANDBYS; i++)
        if (vi_id_equal(&v->entry->standby[i].host, host))
            return true;
    return vi_id_equal(&v->invited.host, host) || vi_id_equal(&v->entry->target.host, host);
}

bool protect_offers_image(const struct daemon *d, const struct vi_id *to,
                          const uint8_t hash[IMAGE_HASH])
{
    const struct protected_guest *pg;
    struct survive_view v;

    LIST_FOREACH (pg, &d->protect->guests, link)
        if (image_may_start(&pg->recipe.description, hash) &&
            survive_find(d->survive, &pg->guest, &v) && is_standby(&v, to))
            return true;
    return false;
}

/* ---- recipes ---- */

int protected_set_recipe(struct protected_guest *pg, const uint8_t *data, size_t len)
{
    struct recipe r;
    int err = recipe_decode(&r, data, len);

    if (!err && !vi_id_equal(&r.description.uuid, &pg->guest))
        err = VI_EPROTO;
    if (!err)
        err = store_put(pg->d->store, STORE_RECIPE, &pg->guest, data, len);
    if (err)
        return err;

    expect(pg, false);
    pg->recipe = r;
    pg->hash = recipe_hash(data, len);
    pg->amends = 0;
    return 0;
}

static void load_recipes(struct daemon *d)
{
    struct store_rows row = store_rows(d->store, STORE_RECIPE);
    struct recipe r;

    while (store_next(&row)) {
        struct protected_guest *pg = protected_get(d, &row.key);
        if (pg && !recipe_decode(&r, row.value, row.len)) {
            pg->recipe = r;
            pg->hash = recipe_hash(row.value, row.len);
        }
    }
    daemon_store_check(d, row.err);
}

void protected_load(struct daemon *d)
{
    struct survive_view v;
    unsigned pos = 0;

    load_recipes(d);
    while (survive_next(d->survive, &pos, &v)) {
        struct protected_guest *pg = protected_get(d, &v.entry->guest);
        if (!pg)
            continue;
        pg->copy = v.copy;
        pg->inherited = true;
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
    struct protected_guest *pg;
    struct vi_id host;
    struct recipe_question next;
    uint8_t data[RECIPE_MAX];
};

static void ask_page(struct recipe_fetch *f);

static void fetched(struct recipe_fetch *f, int err)
{
    protected_step_ended(f->pg, err, "it can't get or store the guest's description");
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
        fetched(f, protected_set_recipe(f->pg, f->data, f->next.offset));
}

static void ask_page(struct recipe_fetch *f)
{
    uint8_t question[RECIPE_QUESTION];
    size_t len = recipe_question_encode(&f->next, question);
    if (calls_ask(f->pg->d->calls, daemon_now(), &f->host, CALL_RECIPE, question, len, on_page, f))
        fetched(f, VI_EAGAIN);
}

void protected_fetch(struct protected_guest *pg, const struct vi_id *host, uint64_t hash)
{
    struct recipe_fetch *f = malloc(sizeof *f);

    if (!f)
        return;
    *f = (struct recipe_fetch){.pg = pg, .host = *host, .next = {.guest = pg->guest, .hash = hash}};
    pg->busy = true;
    guests_file_fetch(pg->d, &pg->guest, host);
    ask_page(f);
}
