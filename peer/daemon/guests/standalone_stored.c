/* The files of a host whose peer doesn't run. Nobody can ask other hosts then, so a guest gets none
 * if another host may have it by now. */
#include "peer/daemon/guests/standalone.h"

#include <stdlib.h>
#include <string.h>

#include "peer/base/err.h"

struct journal_search {
    const struct vi_id *guest;
    bool found;
};

/* The journal has only migrations that aren't over, and each names its guest. */
static bool search_record(void *arg, const struct vi_id *handover, const void *record, size_t len)
{
    struct journal_search *s = arg;

    (void)handover;
    s->found |= memmem(record, len, s->guest->b, VI_ID_SIZE) != NULL;
    return true;
}

static bool is_given_away(struct store *s, const struct vi_id *self, const struct vi_id *guest)
{
    struct guest_record g;
    uint8_t row[GUEST_ROW_MAX];
    size_t len;

    return !store_get(s, STORE_OWNER, guest, row, sizeof row, &len) &&
           !guest_row_decode(ROW_OWNER, guest, &g, row, len) && !vi_id_equal(&g.owner.host, self);
}

/* NULL: nothing but this host can have run it since. */
static const char *doubt_about(const struct standalone_host *h, const struct guest_record *g)
{
    struct journal_search search = {.guest = &g->uuid};
    uint8_t nothing;
    size_t len;

    if (store_journal_each(h->store, search_record, &search) || search.found)
        return "its migration isn't over: start Violin, and see `violin handover list`";
    if (is_given_away(h->store, h->self, &g->uuid))
        return "it belongs to another host";

    bool has_recipe =
        store_get(h->store, STORE_RECIPE, &g->uuid, &nothing, 0, &len) != VI_ENOTFOUND;
    if (has_recipe && guest_is_kept(g) && !h->no_failover)
        return "it is protected, so its standby may have newer data: start Violin and use `violin "
               "guest release`, or add `--force` if no other host has started it or can";
    return NULL;
}

static bool is_of_this_host(const struct guest_record *g)
{
    return g->origin == ORIGIN_XL || (guest_is_kept(g) && g->want != WANT_REMOVE);
}

/* All at once, since the store reads one kind at a time. NULL: there is no memory. */
static struct guest_record *read_records(struct store *s, unsigned *n)
{
    struct guest_record *all = calloc(KEEPER_GUESTS, sizeof *all);

    *n = 0;
    if (!all)
        return NULL;

    for (struct store_rows r = store_rows(s, STORE_GUEST); store_next(&r);)
        if (*n < KEEPER_GUESTS && !guest_row_decode(ROW_GUEST, &r.key, &all[*n], r.value, r.len))
            *n += is_of_this_host(&all[*n]);
    return all;
}

struct standalone_file *standalone_of_store(const struct standalone_host *h, unsigned *n)
{
    struct guest_record *records = read_records(h->store, n);
    struct standalone_file *files = records ? calloc(*n + 1, sizeof *files) : NULL;

    for (unsigned i = 0; files && i < *n; i++) {
        const char *doubt = doubt_about(h, &records[i]);

        standalone_write(h, &records[i], &files[i]);
        if (doubt) {
            objections_refuse(&files[i].found, "%s", doubt);
            files[i].text[0] = '\0';
        }
    }
    free(records);
    return files;
}
