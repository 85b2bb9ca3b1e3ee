/* See guests.h. */
#include "peer/daemon/convert/guests.h"

#include "peer/base/codec.h"
#include "peer/base/err.h"
#include "peer/base/fail.h"
#include "peer/daemon/convert/convert.h"

#define MADE_TAG         3 /* among the messages of peer/daemon/provision/core_wire.c */
#define MIGRATED_VERSION 1

/* ---- one row ---- */

struct row {
    struct guest_record is;
    bool kept, off;
};

/* clang-format off */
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

static bool read_made(struct row *r, const uint8_t *data, size_t len)
{
    if (codec_decode(&made_codec, r, data, len) || (r->kept && r->is.want == WANT_NOTHING))
        return false;

    r->is.origin = ORIGIN_MADE;
    r->is.want = r->kept ? r->is.want : WANT_NOTHING;
    return true;
}

static bool read_migrated(struct row *r, const struct vi_id *key, const uint8_t *data, size_t len)
{
    struct hv_description d;
    if (codec_decode(&migrated_codec, r, data, len))
        return false;

    r->is.uuid = *key;
    r->is.origin = ORIGIN_MIGRATED;
    r->is.want = !r->kept ? WANT_NOTHING : r->off ? WANT_STOP : WANT_RUN;
    if (guest_described(&r->is, &d))
        r->is.env = d.vifs[0].environment;
    return true;
}

int convert_guest_row(enum store_kind kind, const struct vi_id *key, struct guest_record *g,
                      const uint8_t *data, size_t len)
{
    uint8_t today[GUEST_ROW_MAX];
    struct row r;
    if (!(kind == STORE_KEPT ? read_made(&r, data, len) : read_migrated(&r, key, data, len)))
        return VI_EPROTO;

    /* Today's reader checks the record, and fills in what follows from its description. */
    int n = guest_row_encode(ROW_GUEST, &r.is, today, sizeof today);
    return n < 0 ? VI_EPROTO : guest_row_decode(ROW_GUEST, key, g, today, (size_t)n);
}

/* ---- the store ---- */

static bool is_converted(struct store *s, const struct vi_id *guest)
{
    uint8_t row[GUEST_ROW_MAX];
    size_t len;

    return store_get(s, STORE_GUEST, guest, row, sizeof row, &len) == 0;
}

/* A crash may have left a guest in both kinds. Then the row of a made guest counts, unless that
 * was still being made. */
static int put(struct store *s, const struct guest_record *g)
{
    uint8_t row[GUEST_ROW_MAX];
    if (!guest_is_kept(g) && is_converted(s, &g->uuid))
        return 0;

    int len = guest_row_encode(ROW_GUEST, g, row, sizeof row);
    return len < 0 ? len : store_put(s, STORE_GUEST, &g->uuid, row, (size_t)len);
}

/* SQLite allows deleting the row that a query is at. The new rows aren't part of the query. */
static int convert_kind(struct store *s, enum store_kind kind)
{
    struct store_rows r = store_rows(s, kind);
    struct guest_record g;
    int err = 0;

    while (store_next(&r)) {
        if (err || convert_guest_row(kind, &r.key, &g, r.value, r.len))
            continue;

        err = put(s, &g);
        if (!err)
            err = store_delete(s, kind, &g.uuid);
    }
    return err ? err : r.err;
}

int convert_guest_rows(struct store *s, void (*fault)(void *arg, const char *name), void *arg)
{
    if (!store_is_outdated(s))
        return 0;

    int err = store_begin(s);
    if (!err)
        err = convert_kind(s, STORE_MOVED);
    if (!err)
        err = convert_kind(s, STORE_KEPT);
    if (!err)
        err = store_mark_converted(s);

    if (fault)
        fault(arg, "store.converting");
    return store_end(s, err);
}

int convert_store(struct daemon *d, char *why, size_t cap)
{
    int err = convert_guest_rows(d->store, daemon_fault, d);
    if (err)
        return vi_fail(err, why, cap, "the records of guests can't be converted: %s",
                       store_error(d->store));

    unsigned unread = store_count(d->store, STORE_KEPT) + store_count(d->store, STORE_MOVED);
    if (unread)
        daemon_warn(d, WARN_GUEST,
                    "%u record(s) of guests from before an upgrade can't be used; those guests "
                    "aren't started",
                    unread);
    return 0;
}
