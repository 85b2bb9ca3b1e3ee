/* Books this host's usage by environment, owner, guest and day, stores it, and tells it to members.
 */
#include "peer/daemon/usage/internal.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "peer/base/err.h"
#include "peer/base/index/lists.h"
#include "peer/base/text.h"
#include "peer/daemon/envs/lookup.h"
#include "peer/daemon/federation/visitors.h"

#define STORE_EVERY  VI_MIN         /* a power cut loses so much */
#define STORE_SOON   (3 * VI_SEC)   /* after a guest has come or gone */
#define DISKS_WAIT   (30 * VI_SEC)  /* for the first list of disks */
#define PENDING_MOST (32 * ENV_MAX) /* while the store fails; further days are lost */
#define ROWS_AT_ONCE 2000           /* that are read for one page */

struct pending {
    uint32_t day;
    struct usage_row row;
};

static const struct vi_id only_key;

/* ---- the store ---- */

int usage_open(struct daemon *d)
{
    uint8_t b[STORE_RECORD_MAX];
    size_t len;
    if (!(d->usage = calloc(1, sizeof *d->usage)))
        return VI_ENOMEM;

    if (!store_get(d->store, STORE_METER, &only_key, b, sizeof b, &len))
        (void)decode_as(usage_meter, &d->usage->meter, b, len); /* a damaged one begins anew */
    return 0;
}

static int store_row(struct daemon *d, const struct pending *p)
{
    struct vi_id key = usage_key(&p->row, p->day);
    struct usage_row sum = p->row, before;
    uint8_t b[CALL_BODY_MAX];
    size_t len;
    int err = store_get(d->store, STORE_USAGE, &key, b, sizeof b, &len);
    if (err && err != VI_ENOTFOUND)
        return err;

    if (!err && !decode_as(usage_row, &before, b, len))
        usage_add(&sum.used, &before.used, 1);
    len = codec_encode_fitting(&usage_row_codec, &sum, b, sizeof b);
    return store_put(d->store, STORE_USAGE, &key, b, len);
}

/* After a failure everything stays pending. */
static int store_all(struct daemon *d)
{
    struct usage *u = d->usage;
    uint8_t b[STORE_RECORD_MAX];
    if (!u->unsaved)
        return 0;
    if (store_stalls(d->store))
        return VI_EIO;

    int err = store_begin(d->store);
    for (unsigned i = 0; i < u->n && !err; i++)
        err = store_row(d, &u->pending[i]);
    if (!err)
        err = store_put(d->store, STORE_METER, &only_key, b,
                        codec_encode_fitting(&usage_meter_codec, &u->meter, b, sizeof b));
    if ((err = store_end(d->store, err)))
        return err;

    u->n = 0;
    u->unsaved = false;
    return 0;
}

void usage_close(struct daemon *d)
{
    if (!d->usage)
        return;

    (void)store_all(d);
    for (unsigned i = 0; i < USAGE_EXPORTS; i++)
        free(d->usage->exports[i].line);
    free(d->usage->pending);
    free(d->usage);
}

/* ---- counting ---- */

static struct pending *pending_of(struct usage *u, const struct usage_row *account, uint32_t day)
{
    for (unsigned tried = 0; tried < u->n; tried++) {
        struct pending *p = &u->pending[u->next_pending %= u->n];
        u->next_pending++;
        if (p->day == day && usage_same_account(&p->row, account))
            return p;
    }

    struct pending *all = vi_grown(u->pending, u->n, sizeof *all, PENDING_MOST);
    if (!all)
        return NULL;
    u->pending = all;
    all[u->n] = (struct pending){day, *account};
    return &all[u->n++];
}

/* Another domain learns no name of a guest that this one has put on its network. */
static struct usage_row account_of(struct daemon *d, const struct env *e, const struct vi_id *guest,
                                   const char *name)
{
    struct usage_row account = {.env = e->def.id};
    bool is_at_home = !strcmp(e->def.home, d->me.cert.domain);

    memcpy(account.name, e->def.name, sizeof account.name);
    memcpy(account.home, e->def.home, sizeof account.home);
    if (grant_covers(&e->grant, e->def.name, name))
        snprintf(account.owner, sizeof account.owner, "%s", envs_owner(e));
    if (vi_text_is_utf8(name) && (is_at_home || visitor_env(d, guest) == e))
        snprintf(account.guest, sizeof account.guest, "%s", name);
    return account;
}

static void book(struct daemon *d, const struct meter_sample *s, struct usage_row account,
                 struct usage_amount used, uint64_t disk_kb)
{
    struct usage *u = d->usage;
    vi_time span = meter_span(&u->meter, s);

    if (u->meter.disk_kb) /* else the stored meter may be much older than the disks */
        used.disk_mib_s = (double)disk_kb / 1024 * (double)span / VI_SEC;

    for (vi_time day = s->wall / USAGE_DAY; day >= 0 && (day + 1) * USAGE_DAY > s->wall - span;
         day--) {
        struct pending *p = pending_of(u, &account, (uint32_t)day);
        if (p)
            usage_add(&p->row.used, &used, meter_part_of_day(s->wall, span, (uint32_t)day));
    }
    u->unsaved = true;
}

static uint64_t primary_kb(const struct daemon *d, const struct hv_disk *disks, unsigned n)
{
    uint64_t kb = 0;

    for (const struct hv_disk *k = disks; k < disks + n; k++) {
        const struct disk_info *copy = k->kind == HV_DISK_MOVABLE ? host_disk(d, &k->id) : NULL;
        if (copy && copy->record.kind == DISK_TRUE)
            kb += copy->record.sectors / 2;
    }
    return kb;
}

/* Both return the size of the guests' disks. */
static uint64_t count_running(struct daemon *d, const struct meter_sample *s)
{
    uint64_t all = 0;

    for (const struct hv_guest *g = s->guest; g < s->guest + s->n; g++) {
        const struct env *e = envs_of_guest(d, g);
        if (!e)
            continue;

        uint64_t kb = primary_kb(d, g->disks, g->n_disks);
        book(d, s, account_of(d, e, &g->uuid, g->name), meter_used(&d->usage->meter, s, g), kb);
        all += kb;
    }
    return all;
}

static uint64_t count_stopped(struct daemon *d, const struct meter_sample *s)
{
    struct hv_disk disks[HV_DISKS_MAX];
    struct found_guest g;
    uint64_t all = 0;

    for (unsigned pos = 0; host_disks(d)->n && host_find_next(d, &pos, &g);) {
        const struct env *e = g.listed ? NULL : envs_of_found(d, &g);
        uint64_t kb = e ? primary_kb(d, disks, found_disks(&g, disks)) : 0;

        if (kb)
            book(d, s, account_of(d, e, &g.uuid, g.name), (struct usage_amount){0}, kb);
        all += kb;
    }
    return all;
}

bool usage_sync_disturbs(const struct daemon *d)
{
    struct handover_view v;

    for (unsigned pos = 0; handover_next(d->handovers, &pos, &v);)
        if (!v.over)
            return true;
    return false;
}

void usage_count(struct daemon *d)
{
    struct usage *u = d->usage;
    const struct host_guests *list = host_guests(d);
    const struct meter_sample s = {host_machine(d)->boot_id, list->at, vi_clock_wall(), list->n,
                                   list->guest};
    bool awaits_disks = u->meter.disk_kb && !host_disks(d)->known && s.at - d->started < DISKS_WAIT;
    if (vi_id_is_zero(&s.boot) || awaits_disks)
        return;

    uint64_t disk_kb = count_running(d, &s) + count_stopped(d, &s);
    if (meter_advance(&u->meter, &s) || disk_kb != u->meter.disk_kb) {
        u->unsaved = true;
        if (u->store_at > s.at + STORE_SOON)
            u->store_at = s.at + STORE_SOON;
    }
    u->meter.disk_kb = disk_kb;

    if (s.at >= u->store_at + (usage_sync_disturbs(d) ? STORE_EVERY : 0)) {
        u->store_at = s.at + STORE_EVERY;
        (void)store_all(d);
    }
}

/* ---- telling ---- */

/* False: the page is full. */
static bool add_to_page(struct usage_page *p, const struct usage_question *q, struct usage_row *row)
{
    if (!q->by_guest)
        row->guest[0] = '\0';

    if (p->n && usage_same_account(&p->row[p->n - 1], row))
        usage_add(&p->row[p->n - 1].used, &row->used, 1);
    else if (p->n < usage_rows_in_page(q))
        p->row[p->n++] = *row;
    else
        return false;
    return true;
}

int usage_stored_page(struct daemon *d, enum store_kind kind, usage_filter *counts,
                      const struct usage_question *q, uint8_t *out)
{
    struct usage_page p = {.n = 0};
    struct usage_row row;
    unsigned read = 0;
    bool full = false;

    struct store_rows r = store_rows_after(d->store, kind, &q->after, ROWS_AT_ONCE);
    for (; store_next(&r); read++) {
        uint32_t day = usage_day_of(&r.key);
        bool is_in_time = day == USAGE_RECEIPT_DAY || (day >= q->first && day <= q->last);

        if (!full && is_in_time && !decode_as(usage_row, &row, r.value, r.len) &&
            (usage_is_receipt(&row) || usage_is_asked(q, &row, day)) &&
            (!counts || counts(d, &row)))
            full = !add_to_page(&p, q, &row);
        if (!full)
            p.next = r.key;
    }

    if (!full && read < ROWS_AT_ONCE)
        p.next = (struct vi_id){0};
    return r.err ? r.err : encode_as(usage_page, &p, out, CALL_BODY_MAX);
}

int usage_own_page(struct daemon *d, const struct usage_question *q, uint8_t *out)
{
    int err = vi_id_is_zero(&q->after) ? store_all(d) : 0;
    return err ? err : usage_stored_page(d, STORE_USAGE, NULL, q, out);
}
