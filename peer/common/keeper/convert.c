/* See convert.h. */
#include "peer/common/keeper/convert.h"

#include "peer/common/keeper/record.h"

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
static int convert_kind(struct store *s, enum store_kind kind, enum guest_row format)
{
    struct store_rows r = store_rows(s, kind);
    struct guest_record g;
    int err = 0;

    while (store_next(&r)) {
        if (err || guest_row_decode(format, &r.key, &g, r.value, r.len))
            continue;

        err = put(s, &g);
        if (!err)
            err = store_delete(s, kind, &g.uuid);
    }
    return err ? err : r.err;
}

int guest_rows_convert(struct store *s, void (*fault)(void *arg, const char *name), void *arg)
{
    if (!store_is_outdated(s))
        return 0;

    int err = store_begin(s);
    if (!err)
        err = convert_kind(s, STORE_MOVED, ROW_MIGRATED);
    if (!err)
        err = convert_kind(s, STORE_KEPT, ROW_MADE);
    if (!err)
        err = store_mark_converted(s);

    if (fault)
        fault(arg, "store.converting");
    return store_end(s, err);
}
