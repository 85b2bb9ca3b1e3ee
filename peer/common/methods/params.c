/* See params.h. */
#include "peer/common/methods/params.h"

#include "peer/base/assert.h"

static void write_texts(struct vi_writer *w, const struct param *p)
{
    vi_write_array(w, (uint32_t)p->number);
    for (uint64_t i = 0; i < p->number; i++)
        vi_write_str(w, p->texts[i]);
}

void params_write(struct vi_writer *w, const struct param *p)
{
    vi_open_map(w);
    for (; p && p->key; p++) {
        if (!p->given || (p->type == PARAM_TEXT && !p->text))
            continue;

        vi_write_str(w, p->key);
        if (p->type == PARAM_TEXT) {
            vi_write_str(w, p->text);
        } else if (p->type == PARAM_NUMBER) {
            vi_write_uint(w, p->number);
        } else if (p->type == PARAM_BOOL) {
            vi_write_bool(w, p->number);
        } else if (p->type == PARAM_MAP) {
            params_write(w, p->inner);
        } else if (p->type == PARAM_LISTS) {
            vi_write_array(w, (uint32_t)p->number);
            for (uint64_t i = 0; i < p->number; i++)
                write_texts(w, (const struct param *)p->inner + i);
        } else {
            write_texts(w, p);
        }
    }
    vi_close(w);
}

struct packed_params params_pack(const struct param *list)
{
    struct packed_params packed;
    struct vi_writer w;

    vi_writer_init(&w, packed.bytes, sizeof packed.bytes);
    params_write(&w, list);
    VI_ASSERT(!w.err);
    packed.len = w.len;
    return packed;
}
