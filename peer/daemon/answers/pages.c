/* Asks all living members page after page. See pages.h. */
#include "peer/daemon/answers/pages.h"

#include <stdlib.h>
#include <string.h>

#include "peer/base/err.h"
#include "peer/daemon/core/rpc_fields.h"

#define THIS_HOST 0 /* its place in the roll */

struct told {
    struct page question;
    unsigned n;
    struct page *page;
};

struct pages_round {
    struct rpc_call *call;
    const struct pages_kind *kind;
    struct roll roll; /* a host has answered when all its pages have come that there is room for */
    struct told told[ROLL_MAX];
};

static void answer_client(void *state)
{
    struct pages_round *q = state;
    struct vi_writer *w = rpc_begin_map(q->call);
    if (q->kind->write_head)
        q->kind->write_head(w);

    put_array(w, "hosts");
    for (unsigned i = 0; i < q->roll.n; i++) {
        if (!q->roll.host[i].answered)
            continue;
        vi_open_map(w);
        put_text(w, "host", q->roll.host[i].name);
        put_id(w, "id", &q->roll.host[i].id);
        q->kind->write_host(w, q->told[i].page, q->told[i].n);
        vi_close(w);
    }
    vi_close(w);

    roll_write_missing(w, &q->roll);
    rpc_end(q->call);
}

static bool take_page(void *state, unsigned host, int err, const uint8_t *bytes, size_t len)
{
    struct pages_round *q = state;
    struct told *h = &q->told[host];
    struct page *pages = err ? NULL : realloc(h->page, (h->n + 1) * sizeof *pages);
    if (!pages)
        return false;

    h->page = pages;
    pages[h->n].len = len;
    memcpy(pages[h->n].bytes, bytes, len);
    int more = q->kind->follow(&h->question, &pages[h->n++]);
    if (more < 0)
        return false;

    unsigned most =
        host == THIS_HOST && q->kind->own_most ? q->kind->own_most : q->kind->most / q->roll.n;
    q->roll.host[host].answered = !more || h->n >= most;
    return !q->roll.host[host].answered;
}

static int ask_for_page(void *state, unsigned host, struct vi_id *to, uint8_t out[CALL_BODY_MAX])
{
    struct pages_round *q = state;
    const struct page *question = &q->told[host].question;
    *to = q->roll.host[host].id;
    memcpy(out, question->bytes, question->len);
    return host == THIS_HOST ? GATHER_SKIP : (int)question->len;
}

static void free_pages(void *state)
{
    struct pages_round *q = state;
    for (unsigned i = 0; i < q->roll.n; i++)
        free(q->told[i].page);
}

void pages_ask(struct daemon *d, struct rpc_call *call, struct pages_kind *kind,
               const struct page *question)
{
    kind->gathering = (struct gather_kind){.method = kind->method,
                                           .at_once = 8,
                                           .open_max = 2,
                                           .size = sizeof(struct pages_round),
                                           .question = ask_for_page,
                                           .answer = take_page,
                                           .done = answer_client,
                                           .release = free_pages};
    struct pages_round *q = gather_new(d->gathers, &kind->gathering);
    if (!q) {
        rpc_busy(call);
        return;
    }

    q->call = call;
    q->kind = kind;
    roll_add(&q->roll, &d->me.id, d->me.name);
    roll_add_others(&q->roll, d);
    for (unsigned i = 0; i < q->roll.n; i++)
        q->told[i].question = *question;

    const struct page *own = &q->told[THIS_HOST].question;
    uint8_t out[CALL_BODY_MAX];
    int n;
    do
        n = kind->answer(d, own->bytes, own->len, out);
    while (n > 0 && take_page(q, THIS_HOST, 0, out, (size_t)n));
    gather_begin(q, q->roll.n);
}
