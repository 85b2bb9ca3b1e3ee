/* Reads the stored registers and stakes, and stores those that have changed, all at once. */
#include <stdlib.h>

#include "peer/base/err.h"
#include "policy/survive/internal.h"

static int load_register(struct survive *s, const struct survive_event *ev)
{
    struct survive_memory memory;
    struct witnessed *w;
    int err = survive_memory_decode(&memory, ev->data, ev->len);
    if (err)
        return err;
    w = witness_add(s, &ev->id);
    if (!w)
        return VI_EFULL;
    w->memory = memory;
    w->lease_until = s->now + memory.lease; /* it may have been renewed a moment ago */
    return 0;
}

static int load_stake(struct survive *s, const struct survive_event *ev)
{
    struct survive_note note;
    struct stake *k;
    int err = survive_note_decode(&note, ev->data, ev->len);
    if (err)
        return err;
    if (!vi_id_equal(&note.entry.guest, &ev->id) || stake_of_guest(s, &ev->id))
        return VI_EPROTO;
    k = stake_add(s, &note);
    if (!k)
        return VI_EFULL;
    /* A store that was restored may be older than the guest's last tenure. */
    k->dirty = note.life != s->cfg.life;
    if (k->dirty && note.stamp.serial > 1)
        k->note.free = false;
    k->role_saved = true;
    k->mirror_left = is_owner(k);
    invitation_begin(s, &k->heir, &note.heir);
    return 0;
}

int records_load(struct survive *s, const struct survive_event *ev)
{
    return ev->record == SURVIVE_RECORD_REGISTER ? load_register(s, ev) : load_stake(s, ev);
}

static unsigned count_changed(const struct survive *s)
{
    unsigned n = 0;
    for (unsigned i = 0; i < s->n_witnessed; i++)
        n += s->witnessed[i]->dirty;
    for (unsigned i = 0; i < s->n_stakes; i++)
        n += s->stake[i]->dirty || s->stake[i]->over;
    return n;
}

static void encode_changed(const struct survive *s, struct survive_record *r)
{
    for (unsigned i = 0; i < s->n_witnessed; i++) {
        const struct witnessed *w = s->witnessed[i];
        if (!w->dirty)
            continue;
        r->kind = SURVIVE_RECORD_REGISTER;
        r->key = w->name;
        r->len = survive_memory_encode(&w->memory, r->data);
        r++;
    }
    for (unsigned i = 0; i < s->n_stakes; i++) {
        const struct stake *k = s->stake[i];
        if (!k->dirty && !k->over)
            continue;
        r->kind = SURVIVE_RECORD_STAKE;
        r->key = k->note.entry.guest;
        r->len = k->over ? 0 : survive_note_encode(&k->note, r->data);
        r++;
    }
}

static void mark_saved(struct survive *s)
{
    unsigned kept = 0;
    for (unsigned i = 0; i < s->n_witnessed; i++)
        s->witnessed[i]->dirty = false;
    for (unsigned i = 0; i < s->n_stakes; i++) {
        struct stake *k = s->stake[i];
        k->dirty = false;
        k->role_saved = true;
        if (k->over) {
            s->fence.changed = true;
            free(k);
        } else {
            s->stake[kept++] = k;
        }
    }
    s->n_stakes = kept;
}

bool records_save(struct survive *s)
{
    unsigned n = count_changed(s);
    struct survive_record *records;
    int err = VI_ENOMEM;
    if (!n)
        return true;
    if (!is_due(s, s->next_save))
        return false;
    records = malloc(n * sizeof *records);
    if (records) {
        encode_changed(s, records);
        err = s->cfg.hooks.save(s->cfg.hooks.arg, records, n);
    }
    free(records);
    s->store_fails = err != 0;
    if (err) {
        s->next_save = s->now + s->beat;
        wake_at(s, s->next_save);
        return false;
    }
    reach(s, "survive.saved");
    mark_saved(s);
    wake_at(s, s->now);
    return true;
}
