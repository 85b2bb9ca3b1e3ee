/* The rows in which a guest's record is stored. */
#include "peer/common/keeper/record.h"

#include <stdio.h>
#include <string.h>

#include "peer/base/codec.h"
#include "peer/base/err.h"
#include "peer/common/keeper/settings.h"
#include "xen/disks/disk.h"

#define GUEST_VERSION 1
/* So long an operator is reminded. It may be the same guest, which somebody started elsewhere while
 * this host was off. */
#define NAMESAKE_FOR (24 * VI_HOUR)

struct disk_list {
    unsigned n;
    struct {
        unsigned place;
        uint64_t sectors;
        uint8_t image[HV_HASH_SIZE];
    } disk[GUEST_DISKS];
};

/* clang-format off */
static const struct codec disks_codec = CODEC(disk_list, CODEC_UNBOUNDED,
    F_LIST(disk_list, disk, n, F_TUPLE(
        F_UINT(disk_list, disk[0].place, GUEST_DISKS - 1),
        F_RANGE(disk_list, disk[0].sectors, 1, DISK_SECTORS_MAX),
        F_NIL_IF_ZERO(disk_list, disk[0].image, F_BYTES(disk_list, disk[0].image)))));

static const struct codec owner_codec = CODEC(guest_record, GUEST_ROW_MAX, F_TUPLE(
    F_BYTES(guest_record, owner.host),
    F_ANY(guest_record, owner.epoch),
    F_ANY(guest_record, owner.at)));

static const struct codec guest_codec = CODEC(guest_record, GUEST_ROW_MAX, F_TUPLE(
    F_CONST(GUEST_VERSION),
    F_RANGE(guest_record, origin, ORIGIN_MADE, ORIGIN_XL),
    F_BYTES(guest_record, uuid),
    F_BYTES(guest_record, env),
    F_TEXT(guest_record, name),
    F_BIN(guest_record, description, len),
    F_UINT(guest_record, want, WANT_REMOVE),
    F_BYTES(guest_record, boot),
    F_BOOL(guest_record, begun),
    F_BOOL(guest_record, renews),
    F_TUPLE(
        F_UINT(guest_record, intent.kind, PLUG_EJECT),
        F_NIL_IF_ZERO(guest_record, intent.disk, F_BYTES(guest_record, intent.disk)),
        F_TEXT(guest_record, intent.vdev)),
    F_ANY(guest_record, moved_at),
    F_TEXT(guest_record, namesake_on),
    F_BYTES(guest_record, job),
    F_BYTES(guest_record, maker),
    F_UINT(guest_record, number, UINT8_MAX),
    F_BOOL(guest_record, head),
    F_CUSTOM(guest_record, disks, guest_disks_write, guest_disks_read),
    F_OPTIONAL(F_BYTES(guest_record, recovered_on),
            F_OPTIONAL(
                F_UINT(guest_record, saved.phase, SAVE_RESTORED),
                F_UINT(guest_record, saved.by, SAVER_SHUTDOWN),
                F_UINT(guest_record, saved.fault, SAVE_OUTDATED),
                F_ANY(guest_record, saved.kb),
                F_ANY(guest_record, saved.at),
                F_OPTIONAL(F_UINT(guest_record, ending, ENDING_WITH_HOST))))));
/* clang-format on */

static const struct codec *const codec_of[GUEST_ROWS] = {
    [ROW_OWNER] = &owner_codec, [ROW_GUEST] = &guest_codec};

/* The row of a guest that has left has `left` in the places of a kept guest's facts. */
static void pack_left(struct guest_record *g)
{
    g->env = g->left.env;
    g->number = g->left.number;
    g->head = g->left.was_node;
}

static void unpack_left(struct guest_record *g)
{
    g->left = (struct guest_left){g->env, .was_node = g->head, .number = g->number};
    g->env = (struct vi_id){0};
    g->number = 0;
    g->head = false;
}

int guest_row_encode(enum guest_row row, const struct guest_record *g, uint8_t *out, size_t cap)
{
    struct guest_record stored = *g;
    if (g->want == WANT_KILL)
        stored.want = WANT_STOP;
    if (g->origin == ORIGIN_MADE && g->begun) /* so the next process goes on with its start */
        stored.boot = (struct vi_id){0};
    if (guest_has_left(g))
        pack_left(&stored);
    return codec_encode(codec_of[row], &stored, out, cap);
}

static bool finish_made(struct guest_record *g)
{
    struct hv_description d;
    if ((!guest_is_kept(g) && g->len > GUEST_MADE_DESCRIPTION) ||
        hv_description_decode(&d, g->description, g->len) || !vi_id_equal(&d.uuid, &g->uuid))
        return false;

    g->begun = guest_is_kept(g) && vi_id_is_zero(&g->boot);
    memcpy(g->name, d.name, sizeof g->name);
    return true;
}

static bool finish_guest(struct guest_record *g, const struct vi_id *key)
{
    if (!vi_id_equal(key, &g->uuid) || (g->origin == ORIGIN_XL && guest_is_kept(g)))
        return false;

    if (guest_has_left(g))
        unpack_left(g);
    return g->origin != ORIGIN_MADE || finish_made(g);
}

int guest_row_decode(enum guest_row row, const struct vi_id *key, struct guest_record *g,
                     const uint8_t *data, size_t len)
{
    if (codec_decode(codec_of[row], g, data, len) || (row == ROW_GUEST && !finish_guest(g, key))) {
        memset(g, 0, sizeof *g);
        return VI_EPROTO;
    }

    g->owner.known = row == ROW_OWNER;
    g->uuid = *key;
    return 0;
}

static bool has_environment(const struct hv_description *d)
{
    return d->n_vifs || !vi_id_is_zero(&d->vifs[0].environment);
}

int guest_describe(struct guest_record *g, const struct hv_description *d)
{
    uint8_t b[HV_DESCRIPTION_MAX];
    struct hv_description starts = *d;
    guest_settings_apply(&starts);
    int n = hv_description_encode(&starts, b, sizeof b);
    if (n < 0)
        return VI_EFULL;

    g->len = (size_t)n;
    memcpy(g->description, b, g->len);
    memcpy(g->name, d->name, sizeof g->name);
    if (has_environment(d))
        g->env = d->vifs[0].environment;
    return 0;
}

bool guest_has_left(const struct guest_record *g)
{
    return g->origin == ORIGIN_MIGRATED && g->want == WANT_NOTHING && !g->len;
}

bool guest_is_kept(const struct guest_record *g)
{
    return g->want != WANT_NOTHING;
}

const struct hv_disk *guest_disk_by_id(const struct hv_disk *disks, unsigned n,
                                       const struct vi_id *id)
{
    for (const struct hv_disk *k = disks; k < disks + n; k++)
        if (k->kind == HV_DISK_MOVABLE && vi_id_equal(&k->id, id))
            return k;
    return NULL;
}

const struct hv_disk *guest_disk_by_vdev(const struct hv_disk *disks, unsigned n, const char *vdev)
{
    for (const struct hv_disk *k = disks; k < disks + n; k++)
        if (!strcmp(k->vdev, vdev))
            return k;
    return NULL;
}

void guest_disk_id(const struct vi_id *guest, unsigned place, struct vi_id *out)
{
    uint8_t n = (uint8_t)place;
    vi_id_hash(out, "violin guest's disk", guest->b, VI_ID_SIZE, &n, 1);
}

unsigned guest_disk_place(const struct vi_id *guest, const struct vi_id *disk)
{
    struct vi_id id;

    for (unsigned place = 0; place < GUEST_DISKS; place++) {
        guest_disk_id(guest, place, &id);
        if (vi_id_equal(&id, disk))
            return place;
    }
    return GUEST_DISKS;
}

bool guest_owns_disk(const struct guest_record *g, const struct vi_id *disk)
{
    unsigned place = guest_disk_place(&g->uuid, disk);

    return g->origin == ORIGIN_MADE && place < GUEST_DISKS && g->disks.sectors[place];
}

/* Every tick asks this, so most records aren't decoded. */
bool guest_record_has_line(const struct guest_record *g, const char *beginning)
{
    struct hv_description d;

    return memmem(g->description, g->len, beginning, strlen(beginning)) && guest_described(g, &d) &&
           hv_option(d.options, beginning);
}

bool guest_record_has_fact(const struct guest_record *g, enum guest_fact fact)
{
    return guest_record_has_line(g, guest_fact_line(fact));
}

/* By a disk's place. Its id alone would make it the guest's again on the next host. */
static const char *const detached_lines[GUEST_DISKS] = {"~detached=0\n", "~detached=1\n",
                                                        "~detached=2\n", "~detached=3\n"};

bool guest_was_detached(const char *options, unsigned place)
{
    return hv_option(options, detached_lines[place]) != NULL;
}

void guest_mark_detached(char options[HV_OPTIONS_MAX], unsigned place)
{
    if (!guest_was_detached(options, place))
        (void)hv_options_add(options, detached_lines[place]);
}

void guest_detached_copy(char to[HV_OPTIONS_MAX], const char *from)
{
    for (unsigned place = 0; place < GUEST_DISKS; place++)
        if (guest_was_detached(from, place))
            guest_mark_detached(to, place);
}

uint64_t guest_source(const char *options)
{
    return hv_options_number(options, GUEST_SOURCE, INT64_MAX);
}

void guest_source_write(char options[HV_OPTIONS_MAX], uint64_t source)
{
    char line[GUEST_SOURCE_BYTES];
    snprintf(line, sizeof line, GUEST_SOURCE "%llu\n", (unsigned long long)source);
    if (source && !guest_source(options))
        (void)hv_options_add(options, line);
}

static bool has_disk_of(const struct hv_description *d, unsigned place)
{
    struct vi_id id;

    guest_disk_id(&d->uuid, place, &id);
    return guest_disk_by_id(d->disks, d->n_disks, &id) != NULL;
}

bool guest_described(const struct guest_record *g, struct hv_description *out)
{
    if (hv_description_decode(out, g->description, g->len) || !has_environment(out))
        return false;

    for (unsigned place = 0; g->origin == ORIGIN_MADE && out->n_disks && place < GUEST_DISKS;
         place++)
        if (!g->disks.sectors[place] && has_disk_of(out, place))
            guest_mark_detached(out->options, place);
    return true;
}

bool guest_has_namesake(const struct guest_record *g, vi_time wall)
{
    vi_time ago = wall - g->moved_at; /* negative if the clock was ahead, and was set right since */
    return g->namesake_on[0] && ago < NAMESAKE_FOR && ago > -NAMESAKE_FOR;
}

bool guest_has_disks(const struct guest_disks *k)
{
    for (unsigned i = 0; i < GUEST_DISKS; i++)
        if (k->sectors[i])
            return true;
    return false;
}

void guest_disks_write(struct vi_writer *w, const void *disks)
{
    const struct guest_disks *k = disks;
    struct disk_list list = {0};
    for (unsigned i = 0; i < GUEST_DISKS; i++) {
        if (!k->sectors[i])
            continue;
        list.disk[list.n].place = i;
        list.disk[list.n].sectors = k->sectors[i];
        memcpy(list.disk[list.n++].image, k->image[i], HV_HASH_SIZE);
    }
    codec_write(w, &disks_codec, &list);
}

void guest_disks_read(struct vi_reader *r, void *disks)
{
    struct guest_disks *k = disks;
    struct disk_list list;
    codec_read(r, &disks_codec, &list);
    for (unsigned i = 0; i < list.n; i++) {
        unsigned place = list.disk[i].place;
        if (k->sectors[place])
            r->err = VI_EPROTO;
        k->sectors[place] = list.disk[i].sectors;
        memcpy(k->image[place], list.disk[i].image, HV_HASH_SIZE);
    }
}
