/* Reads the stored registers and replicas, and stores those that have changed, all at once. */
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

static int load_replica(struct survive *s, const struct survive_event *ev)
{
    struct survive_note note;
    struct replica *r;
    int err = survive_note_decode(&note, ev->data, ev->len);

    if (err)
        return err;
    if (!vi_id_equal(&note.entry.guest, &ev->id) || replica_of_guest(s, &ev->id))
        return VI_EPROTO;

    r = replica_add(s, &note);
    if (!r)
        return VI_EFULL;

    /* A store that was restored may be older than the guest's last tenure. */
    r->dirty = note.life != s->cfg.life;
    if (r->dirty && note.stamp.serial > 1)
        r->note.free = false;
    r->role_saved = true;
    r->mirror_left = is_owner(r) || note.role == SURVIVE_EVICTED;
    invitation_begin(s, &r->target, &note.target);
    return 0;
}

int records_load(struct survive *s, const struct survive_event *ev)
{
    return ev->record == SURVIVE_RECORD_REGISTER ? load_register(s, ev) : load_replica(s, ev);
}

static unsigned count_changed(const struct survive *s)
{
    unsigned n = 0;

    for (unsigned i = 0; i < s->n_witnessed; i++)
        n += s->witnessed[i]->dirty;
    for (unsigned i = 0; i < s->n_replicas; i++)
        n += s->replica[i]->dirty || s->replica[i]->over;
    return n;
}

static void encode_changed(const struct survive *s, struct survive_record *record)
{
    for (unsigned i = 0; i < s->n_witnessed; i++) {
        const struct witnessed *w = s->witnessed[i];
        if (!w->dirty)
            continue;
        record->kind = SURVIVE_RECORD_REGISTER;
        record->key = w->name;
        record->len = survive_memory_encode(&w->memory, record->data);
        record++;
    }

    for (unsigned i = 0; i < s->n_replicas; i++) {
        const struct replica *r = s->replica[i];
        if (!r->dirty && !r->over)
            continue;
        record->kind = SURVIVE_RECORD_REPLICA;
        record->key = r->note.entry.guest;
        record->len = r->over ? 0 : survive_note_encode(&r->note, record->data);
        record++;
    }
}

static void mark_saved(struct survive *s)
{
    unsigned kept = 0;

    for (unsigned i = 0; i < s->n_witnessed; i++)
        s->witnessed[i]->dirty = false;
    for (unsigned i = 0; i < s->n_replicas; i++) {
        struct replica *r = s->replica[i];
        r->dirty = false;
        r->role_saved = true;
        if (r->over) {
            s->fence.changed = true;
            free(r);
        } else {
            s->replica[kept++] = r;
        }
    }
    s->n_replicas = kept;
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
