/* Collects what an environment's latest moves have gained, from the members that may have measured
 * them. */
#include "peer/daemon/gains/internal.h"

#include <stdlib.h>
#include <string.h>

#include "peer/base/err.h"
#include "peer/base/index/lists.h"
#include "peer/daemon/core/rpc_fields.h"
#include "peer/daemon/gains/words.h"

struct collection {
    struct daemon *d;
    struct vi_id env;
    unsigned n;
    struct vi_id host[VIEWS_MOST];
    struct gain_list list;
    gains_collected *done;
    void *arg;
};

static int ask_host(void *state, unsigned host, struct vi_id *to, uint8_t out[CALL_BODY_MAX])
{
    const struct collection *f = state;
    struct gain_message m = {.what = GAIN_LIST, .env = f->env};

    *to = f->host[host];
    return encode_as(gain_message, &m, out, CALL_BODY_MAX);
}

static bool take_list(void *state, unsigned host, int err, const uint8_t *body, size_t len)
{
    struct collection *f = state;
    struct gain_list list;

    (void)host;
    if (err || decode_as(gain_list, &list, body, len))
        return false;
    for (unsigned i = 0; i < list.n; i++)
        tally_list_add(&f->list, &list.gain[i]);
    return false;
}

static void hand_over(void *state)
{
    const struct collection *f = state;
    f->done(f->d, &f->list, f->arg);
}

static void release(void *state)
{
    free(((struct collection *)state)->arg);
}

static const struct gather_kind collecting = {.method = CALL_GAIN,
                                              .at_once = 8,
                                              .open_max = 4,
                                              .size = sizeof(struct collection),
                                              .question = ask_host,
                                              .answer = take_list,
                                              .done = hand_over,
                                              .release = release};

static void add_host(struct collection *f, const struct vi_id *id)
{
    if (!vi_id_equal(id, &f->d->me.id) && net_is_alive(f->d, id))
        (void)vi_id_add(f->host, &f->n, VIEWS_MOST, id);
}

/* Any member may have been the representative. In a large domain, the likely ones come first. */
static void list_hosts(struct collection *f, const struct env *e)
{
    const struct vi_id *representative = federation_representative(f->d);
    struct gossip_member m;

    if (representative)
        add_host(f, representative);
    for (unsigned i = 0; i < e->n_participants; i++)
        add_host(f, &e->participants[i]);
    for (size_t pos = 0; f->n < VIEWS_MOST && gossip_member_next(f->d->gossip, &pos, &m);)
        add_host(f, &m.id);
}

int gains_collect(struct daemon *d, const struct env *e, gains_collected *done, const void *arg,
                  size_t size)
{
    struct collection *f = gather_new(d->gathers, &collecting);
    if (!f)
        return VI_EFULL;

    *f = (struct collection){.d = d, .env = e->def.id, .done = done, .arg = malloc(size)};
    if (!f->arg) {
        gather_cancel(f);
        return VI_ENOMEM;
    }

    memcpy(f->arg, arg, size);
    tally_list(&d->gains->tally, &f->env, &f->list);
    if (gains_is_at_home(d, e))
        list_hosts(f, e);
    gather_begin(f, f->n);
    return 0;
}

void gains_write(struct vi_writer *w, const struct gain_list *list, const char *env)
{
    char text[GAIN_TEXT];

    put_array_of(w, "gains", list->n);
    for (const struct gain *g = list->gain; g < list->gain + list->n; g++) {
        struct gain_fields f = gain_fields(g);

        vi_open_map(w);
        put_number(w, "at", (double)g->at / VI_SEC);
        put_text(w, "text", gain_text(g, env, text));
        for (unsigned i = 0; i < f.n_words; i++)
            put_text(w, f.word[i].name, f.word[i].value);
        for (unsigned i = 0; i < f.n_numbers; i++)
            put_number(w, f.number[i].name, f.number[i].value);
        vi_close(w);
    }
}
