/* The method `domain.details`: asks all living members what tell.c tells, and puts their answers
 * together. */
#include "peer/daemon/answers/details/wire.h"
#include "peer/daemon/answers/pages.h"
#include "peer/base/err.h"
#include "peer/daemon/core/rpc_fields.h"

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
    if (g->tells_wait)
        put_number(w, "cpu_wait_pct", g->cpu_wait_pct);
    if (g->has_agent) {
        put_number(w, "memory_pressure_pct", g->stall_pct);
        put_number(w, "refault_kib_s", g->refault_kb_s);
        put_uint(w, "oom_kills", g->kills);
    }
    if (g->tells_holds) {
        put_uint(w, "holds", g->holds);
        put_number(w, "held_s", (double)g->held_ms / 1000);
    }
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

static void write_list(struct vi_writer *w, const struct page *page, unsigned n, bool guests)
{
    struct details_page p;
    put_array(w, guests ? "guests" : "load");
    for (unsigned i = 0; i < n; i++) {
        (void)decode_as(details_page, &p, page[i].bytes, page[i].len); /* as before */
        for (unsigned k = 0; guests && k < p.n_guests; k++)
            write_guest(w, &p.guest[k]);
        for (unsigned k = 0; !guests && k < p.n_steps; k++)
            write_step(w, &p.step[k]);
    }
    vi_close(w);
}

static void write_head(struct vi_writer *w)
{
    put_uint(w, "step_s", LOAD_STEP_S);
}

static void write_host(struct vi_writer *w, const struct page *page, unsigned n)
{
    struct details_page last;
    (void)decode_as(details_page, &last, page[n - 1].bytes, page[n - 1].len);
    put_flag(w, "more", last.next);
    write_list(w, page, n, false);
    write_list(w, page, n, true);
}

static void ask_from(struct page *question, uint32_t place)
{
    struct details_question q = {place};
    question->len =
        codec_encode_fitting(&details_question_codec, &q, question->bytes, CALL_BODY_MAX);
}

static int follow(struct page *question, const struct page *page)
{
    struct details_question q;
    struct details_page p;
    if (decode_as(details_question, &q, question->bytes, question->len) ||
        decode_as(details_page, &p, page->bytes, page->len) || (p.next && p.next <= q.place))
        return VI_EPROTO;

    ask_from(question, p.next);
    return p.next != 0;
}

void answers_do_domain_details(struct daemon *d, struct rpc_call *call)
{
    static struct pages_kind details = {CALL_DETAILS,
                                        .most = 1536,
                                        .answer = answers_details_answer,
                                        .follow = follow,
                                        .write_head = write_head,
                                        .write_host = write_host};
    struct page question;
    ask_from(&question, 0);
    pages_ask(d, call, &details, &question);
}
