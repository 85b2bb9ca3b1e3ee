/* Texts that come in pieces, because a call for another host must fit into a datagram. A text stays
 * until newer ones need its place, so the call that names it can be repeated. */
#include "peer/daemon/edits/internal.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "peer/daemon/provision/seed.h"

#define TEXT_MOST  SEED_USER_DATA
#define PIECE_MOST 1024
#define FORGOTTEN  "%s has lost a text of this command: repeat the command"

static struct edits_text *find(struct daemon *d, const char *name)
{
    struct vi_id id;

    for (unsigned i = 0; !vi_id_parse(&id, name) && i < EDITS_TEXTS; i++)
        if (d->edits->texts[i].text && vi_id_equal(&d->edits->texts[i].id, &id))
            return &d->edits->texts[i];
    return NULL;
}

static struct edits_text *add(struct daemon *d)
{
    struct edits_text *t = &d->edits->texts[d->edits->next_text++ % EDITS_TEXTS];

    free(t->text);
    t->text = calloc(1, TEXT_MOST + 1);
    vi_rng_id(&d->rng, &t->id);
    return t->text ? t : NULL;
}

void edits_do_text(struct daemon *d, struct rpc_call *call)
{
    const char *id = rpc_text(call, "id");
    char piece[PIECE_MOST + 1];
    if (!rpc_copy_text(call, "text", piece, sizeof piece))
        return;

    struct edits_text *t = id[0] ? find(d, id) : add(d);
    if (!t) {
        rpc_error(call, VI_EEXPIRED, FORGOTTEN, d->me.name);
    } else if (strlen(t->text) + strlen(piece) > TEXT_MOST) {
        rpc_error(call, VI_EINVAL, "a text can have at most %d bytes", TEXT_MOST);
    } else {
        strcat(t->text, piece);
        put_id(rpc_begin_map(call), "id", &t->id);
        rpc_end(call);
    }
}

bool edits_param_text(struct daemon *d, struct rpc_call *call, const char *key, char *out,
                      size_t cap)
{
    char id_key[32], id[VI_ID_TEXT];

    snprintf(id_key, sizeof id_key, "%s_id", key);
    if (!rpc_copy_text(call, id_key, id, sizeof id))
        return false;
    if (!id[0])
        return rpc_copy_text(call, key, out, cap);

    const struct edits_text *t = find(d, id);
    if (!t)
        return rpc_refuse(call, VI_EEXPIRED, FORGOTTEN, d->me.name);
    return (size_t)snprintf(out, cap, "%s", t->text) < cap ||
           rpc_refuse(call, VI_EINVAL, "`%s` must be a text of at most %zu bytes", key, cap - 1);
}
