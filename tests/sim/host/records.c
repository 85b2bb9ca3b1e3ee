/* The records on a simulated host's disk. See records.h. */
#include "tests/sim/host/records.h"

#include <string.h>

#include "tests/sim/engine/tools.h"

struct record *records_find(const struct records *r, int kind, const struct vi_id *key)
{
    for (unsigned i = 0; i < r->n; i++)
        if (r->all[i].kind == kind && vi_id_equal(&r->all[i].key, key))
            return &r->all[i];
    return NULL;
}

static void fill(struct record *to, int kind, const struct vi_id *key, const uint8_t *data,
                 size_t len)
{
    to->kind = kind;
    to->key = *key;
    to->len = len;
    memcpy(to->data, data, len);
}

void records_append(struct records *r, int kind, const struct vi_id *key, const uint8_t *data,
                    size_t len)
{
    fill(APPEND(r->all, r->n), kind, key, data, len);
}

void records_put(struct records *r, int kind, const struct vi_id *key, const uint8_t *data,
                 size_t len)
{
    struct record *old = records_find(r, kind, key);

    fill(old ? old : APPEND(r->all, r->n), kind, key, data, len);
}

void records_forget(struct records *r, int kind, const struct vi_id *key)
{
    unsigned kept = 0;

    for (unsigned i = 0; i < r->n; i++) {
        if (r->all[i].kind == kind && vi_id_equal(&r->all[i].key, key))
            continue;
        if (kept != i)
            r->all[kept] = r->all[i];
        kept++;
    }
    r->n = kept;
}

bool records_replay(const struct records *r, struct handovers *core, vi_time now)
{
    bool taken = true;

    for (unsigned i = 0; i < r->n; i++) {
        const struct record *one = &r->all[i];
        struct handover_event ev = {
            .kind = HANDOVER_EV_RECORD, .id = one->key, .data = one->data, .len = one->len};

        if (one->kind == RECORD_HANDOVER && handovers_step(core, now, &ev))
            taken = false;
    }
    return taken;
}
