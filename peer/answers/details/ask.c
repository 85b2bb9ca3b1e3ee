/* The method `domain.details`: asks all living members what tell.c tells, and puts their answers
 * together. */
#include "peer/answers/details/details.h"

#include <stdlib.h>
#include <string.h>

#include "peer/base/err.h"
#include "peer/daemon/rpc_fields.h"

#define PAGES_MOST 1536 /* datagrams of all hosts together, so that the answer fits */
#define THIS_HOST  0    /* its place in the roll */

struct body {
    uint16_t len;
    uint8_t bytes[CALL_BODY_MAX];
};

struct told {
    unsigned n;
    struct body *page;
    uint32_t next;
};

struct details_round {
    struct rpc_call *call;
    unsigned pages_most; /* of one host */
    struct roll roll; /* a host has answered when all its pages have come that there is room for */
    struct told told[ROLL_MAX];
};

static void write_step(struct vi_writer *w, const struct load_step *s)
{
    vi_open_map(w);
    put_number(w, "at", (double)s->number * LOAD_STEP_S);
    put_number(w, "cpu_wanted_pct", s->cpu_wanted_pct);
    put_number(w, "cpu_capacity_pct", s->cpu_capacity_pct);
    put_number(w, "memory_used_mib", s->memory_used_mib);
    put_number(w, "memory_total_mib", s->memory_total_mib);
    vi_close(w);
}

static void write_guest(struct vi_writer *w, const struct details_guest *g)
{
    vi_open_map(w);
    put_uuid(w, "uuid", &g->uuid);
    put_uint(w, "vcpus", g->vcpus);
    if (g->started_here)
        put_uint(w, "uptime_s", g->uptime_s);
    if (g->measured)
        put_number(w, "cpu_used_pct", g->cpu_used_pct);
    if (g->reports)
        put_uint(w, "memory_used_mib", g->used_kb / 1024);
    if (g->disks_kb)
        put_uint(w, "disks_mib", g->disks_kb / 1024);

    put_array_of(w, "macs", g->n_macs);
    for (unsigned i = 0; i < g->n_macs; i++)
        answers_write_mac(w, g->mac[i]);
    put_array_of(w, "addresses", g->n_addresses);
    for (unsigned i = 0; i < g->n_addresses; i++)
        answers_write_ip(w, g->address[i]);
    vi_close(w);
}

static void write_list(struct vi_writer *w, const struct told *h, bool guests)
{
    struct details_page p;
    put_array(w, guests ? "guests" : "load");
    for (unsigned i = 0; i < h->n; i++) {
        (void)decode_as(details_page, &p, h->page[i].bytes, h->page[i].len); /* as before */
        for (unsigned k = 0; guests && k < p.n_guests; k++)
            write_guest(w, &p.guest[k]);
        for (unsigned k = 0; !guests && k < p.n_steps; k++)
            write_step(w, &p.step[k]);
    }
    vi_close(w);
}

static void write_host(struct vi_writer *w, const struct roll_host *who, const struct told *h)
{
    vi_open_map(w);
    put_text(w, "host", who->name);
    put_id(w, "id", &who->id);
    put_flag(w, "more", h->next);
    write_list(w, h, false);
    write_list(w, h, true);
    vi_close(w);
}

static void answer_client(void *state)
{
    struct details_round *q = state;

    struct vi_writer *w = rpc_begin_map(q->call);
    put_uint(w, "step_s", LOAD_STEP_S);
    put_array(w, "hosts");
    for (unsigned i = 0; i < q->roll.n; i++)
        if (q->roll.host[i].answered)
            write_host(w, &q->roll.host[i], &q->told[i]);
    vi_close(w);
    roll_write_missing(w, &q->roll);
    rpc_end(q->call);
}

static bool take_page(void *state, unsigned host, int err, const uint8_t *bytes, size_t len)
{
    struct details_round *q = state;
    struct told *h = &q->told[host];
    struct details_page p;
    struct body *more;
    if (err || len > CALL_BODY_MAX || decode_as(details_page, &p, bytes, len) ||
        (p.next && p.next <= h->next) || !(more = realloc(h->page, (h->n + 1) * sizeof *more)))
        return false;

    h->page = more;
    memcpy(h->page[h->n].bytes, bytes, len);
    h->page[h->n++].len = (uint16_t)len;
    h->next = p.next;
    q->roll.host[host].answered = !p.next || h->n >= q->pages_most;
    return !q->roll.host[host].answered;
}

static int ask_for_page(void *state, unsigned host, struct vi_id *to, uint8_t out[CALL_BODY_MAX])
{
    struct details_round *q = state;
    struct details_question question = {.place = q->told[host].next};
    *to = q->roll.host[host].id;
    return host == THIS_HOST ? GATHER_SKIP
                             : encode_as(details_question, &question, out, CALL_BODY_MAX);
}

static void free_pages(void *state)
{
    struct details_round *q = state;
    for (unsigned i = 0; i < q->roll.n; i++)
        free(q->told[i].page);
}

static const struct gather_kind details_gathering = {.method = CALL_DETAILS,
                                                     .at_once = 8,
                                                     .open_max = 2,
                                                     .size = sizeof(struct details_round),
                                                     .question = ask_for_page,
                                                     .answer = take_page,
                                                     .done = answer_client,
                                                     .release = free_pages};

void answers_do_domain_details(struct daemon *d, struct rpc_call *call)
{
    struct details_round *q = gather_new(d->gathers, &details_gathering);
    uint8_t out[CALL_BODY_MAX];
    int n;
    if (!q) {
        rpc_error(call, VI_EFULL, "too many such questions are under way; try again in a moment");
        return;
    }

    q->call = call;
    roll_add(&q->roll, &d->me.id, d->me.name);
    roll_add_others(&q->roll, d);
    q->pages_most = PAGES_MOST / q->roll.n;
    do
        n = answers_details_own(d, q->told[THIS_HOST].next, out);
    while (n > 0 && take_page(q, THIS_HOST, 0, out, (size_t)n));
    gather_begin(q, q->roll.n);
}
