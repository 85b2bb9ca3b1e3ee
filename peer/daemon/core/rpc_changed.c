/* See rpc_changed.h. */
#include "peer/daemon/core/rpc_changed.h"

#include <string.h>

#include "peer/base/assert.h"
#include "peer/base/fields.h"

#define DESCRIPTION_MAX 16384

static const struct rpc_setter *the_setters;

void rpc_setters_use(const struct rpc_setter *table)
{
    the_setters = table;
}

static const struct rpc_setter *setter_of(const char *method)
{
    for (const struct rpc_setter *s = the_setters; s && s->method; s++)
        if (!strcmp(s->method, method))
            return s;
    return NULL;
}

static struct vi_id state_of(const struct rpc_before *b)
{
    uint8_t bytes[DESCRIPTION_MAX];
    struct vi_writer w;
    struct vi_id hash;

    vi_writer_init(&w, bytes, sizeof bytes);
    b->setter->describe(b->d, b->subject, &w);
    VI_ASSERT(!w.err);
    vi_id_hash(&hash, "violin setting", bytes, w.len, "", 0);
    return hash;
}

void rpc_note_before(struct rpc_before *out, struct daemon *d, const char *method,
                     struct vi_reader params)
{
    const struct rpc_setter *s = setter_of(method);
    if (!s || (s->describe && vi_field_number(params, "check") > 0))
        return;

    *out = (struct rpc_before){.setter = s, .d = d};
    if (s->subject)
        vi_field_text(params, s->subject, out->subject, sizeof out->subject);
    if (s->describe)
        out->state = state_of(out);
    out->was_done = s->is_done_already && s->is_done_already(d, out->subject);
}

static bool has_changed(const struct rpc_before *before)
{
    if (!before->setter->describe || (before->setter->is_done_already && !before->was_done))
        return !before->was_done;

    struct vi_id state = state_of(before);
    return !vi_id_equal(&state, &before->state);
}

void rpc_write_changed(const struct rpc_before *before, struct vi_writer *w)
{
    if (!before->setter)
        return;

    vi_write_str(w, "changed");
    vi_write_bool(w, has_changed(before));
}
