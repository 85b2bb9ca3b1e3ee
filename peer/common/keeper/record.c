/* The rows in which a guest's record is stored. */
#include "peer/common/keeper/record.h"

#include <stdio.h>
#include <string.h>

#include "peer/base/codec.h"
#include "peer/base/err.h"
#include "peer/common/keeper/settings.h"
#include "xen/disks/disk.h"

#define GUEST_VERSION    1
#define MADE_TAG         3 /* among the messages of peer/daemon/provision/core_wire.c */
#define MIGRATED_VERSION 1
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

struct row {
    struct guest_record is;
    bool kept;
    bool off; /* ROW_MIGRATED */
};

/* clang-format off */
static const struct codec disks_codec = CODEC(disk_list, CODEC_UNBOUNDED,
    F_LIST(disk_list, disk, n, F_TUPLE(
        F_UINT(disk_list, disk[0].place, GUEST_DISKS - 1),
        F_RANGE(disk_list, disk[0].sectors, 1, DISK_SECTORS_MAX),
        F_NIL_IF_ZERO(disk_list, disk[0].image, F_BYTES(disk_list, disk[0].image)))));

static const struct codec owner_codec = CODEC(row, GUEST_ROW_MAX, F_TUPLE(
    F_BYTES(row, is.owner.host),
    F_ANY(row, is.owner.epoch),
    F_ANY(row, is.owner.at)));

static const struct codec guest_codec = CODEC(row, GUEST_ROW_MAX, F_TUPLE(
    F_CONST(GUEST_VERSION),
    F_RANGE(row, is.origin, ORIGIN_MADE, ORIGIN_XL),
    F_BYTES(row, is.uuid),
    F_BYTES(row, is.env),
    F_TEXT(row, is.name),
    F_BIN(row, is.description, is.len),
    F_UINT(row, is.want, WANT_REMOVE),
    F_BYTES(row, is.boot),
    F_BOOL(row, is.begun),
    F_BOOL(row, is.renews),
    F_TUPLE(
        F_UINT(row, is.intent.kind, PLUG_EJECT),
        F_NIL_IF_ZERO(row, is.intent.disk, F_BYTES(row, is.intent.disk)),
        F_TEXT(row, is.intent.vdev)),
    F_ANY(row, is.moved_at),
    F_TEXT(row, is.namesake_on),
    F_BYTES(row, is.job),
    F_BYTES(row, is.maker),
    F_UINT(row, is.number, UINT8_MAX),
    F_BOOL(row, is.head),
    F_CUSTOM(row, is.disks, guest_disks_write, guest_disks_read)));

static const struct codec made_codec = CODEC(row, GUEST_ROW_MAX, F_TUPLE(
    F_CONST(MADE_TAG),
    F_BOOL(row, kept),
    F_BYTES(row, is.uuid),
    F_BYTES(row, is.env),
    F_BYTES(row, is.job),
    F_BYTES(row, is.maker),
    F_UINT(row, is.number, UINT8_MAX),
    F_BOOL(row, is.head),
    F_UINT(row, is.want, WANT_REMOVE),
    F_BYTES(row, is.boot),
    F_BIN(row, is.description, is.len),
    F_OPTIONAL(F_CUSTOM(row, is.disks, guest_disks_write, guest_disks_read))));

static const struct codec migrated_codec = CODEC(row, GUEST_ROW_MAX, F_TUPLE(
    F_CONST(MIGRATED_VERSION),
    F_BOOL(row, kept),
    F_TEXT(row, is.name),
    F_ANY(row, is.moved_at),
    F_BYTES(row, is.boot),
    F_BOOL(row, is.begun),
    F_BIN(row, is.description, is.len),
    F_ADDED(F_TEXT(row, is.namesake_on), F_OPTIONAL(F_BOOL(row, off)))));
/* clang-format on */

static const struct codec *const codec_of[GUEST_ROWS] = {[ROW_OWNER] = &owner_codec,
                                                         [ROW_GUEST] = &guest_codec,
                                                         [ROW_MADE] = &made_codec,
                                                         [ROW_MIGRATED] = &migrated_codec};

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
    struct row r = {*g, .kept = g->want != WANT_NOTHING, .off = g->want == WANT_STOP};
    if (g->want == WANT_KILL)
        r.is.want = WANT_STOP;
    if (g->origin == ORIGIN_MADE && g->begun) /* so the next process goes on with its start */
        r.is.boot = (struct vi_id){0};
    if (guest_has_left(g))
        pack_left(&r.is);
    return codec_encode(codec_of[row], &r, out, cap);
}

static bool finish_made(struct row *r, const struct vi_id *key)
{
    struct guest_record *g = &r->is;
    struct hv_description d;
    if ((r->kept && g->want == WANT_NOTHING) || (!r->kept && g->len > GUEST_MADE_DESCRIPTION) ||
        hv_description_decode(&d, g->description, g->len) || !vi_id_equal(&d.uuid, &g->uuid) ||
        !vi_id_equal(key, &g->uuid))
        return false;

    g->origin = ORIGIN_MADE;
    g->want = r->kept ? g->want : WANT_NOTHING;
    g->begun = r->kept && vi_id_is_zero(&g->boot);
    memcpy(g->name, d.name, sizeof g->name);
    return true;
}

static void finish_migrated(struct row *r)
{
    struct hv_description d;
    r->is.origin = ORIGIN_MIGRATED;
    r->is.want = !r->kept ? WANT_NOTHING : r->off ? WANT_STOP : WANT_RUN;
    if (guest_described(&r->is, &d))
        r->is.env = d.vifs[0].environment;
}

static bool finish_guest(struct row *r, const struct vi_id *key)
{
    r->kept = guest_is_kept(&r->is);
    if (guest_has_left(&r->is))
        unpack_left(&r->is);
    if (r->is.origin == ORIGIN_MADE)
        return finish_made(r, key);
    return vi_id_equal(key, &r->is.uuid) && !(r->is.origin == ORIGIN_XL && r->kept);
}

int guest_row_decode(enum guest_row row, const struct vi_id *key, struct guest_record *g,
                     const uint8_t *data, size_t len)
{
    struct row r;
    memset(g, 0, sizeof *g);
    if (codec_decode(codec_of[row], &r, data, len) || (row == ROW_MADE && !finish_made(&r, key)) ||
        (row == ROW_GUEST && !finish_guest(&r, key)))
        return VI_EPROTO;

    if (row == ROW_MIGRATED)
        finish_migrated(&r);
    r.is.owner.known = row == ROW_OWNER;
    r.is.uuid = *key;
    memcpy(g, &r.is, sizeof *g);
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
