/* Encodes and decodes what protection_wire.h describes, in msgpack. 1 is the version, and times are
 * in microseconds.
 *
 * question: [1, ask, env, after, id]
 * answer:   [1, watchdog, wait, witnesses, stands by, refusal, more, [guest …]]
 * guest:    [source, host, running, uuid, env, name, holds, no room, lasting, wait, missing,
 *            [witness …], answering, [standby …]] */
#include "peer/answers/protection_wire.h"

#include <string.h>

#include "peer/base/err.h"

#define VERSION     1
#define OF_QUESTION 5
#define OF_PAGE     8
#define OF_GUEST    14

int protection_question_encode(const struct protection_question *q, uint8_t *out, size_t cap)
{
    struct vi_writer w;
    vi_writer_init(&w, out, cap);
    vi_write_array(&w, OF_QUESTION);
    vi_write_uint(&w, VERSION);
    vi_write_uint(&w, q->ask);
    vi_write_id(&w, &q->env);
    vi_write_id(&w, &q->after);
    vi_write_id(&w, &q->id);
    return w.err ? w.err : (int)w.len;
}

static bool begins(struct vi_reader *r, const uint8_t *data, size_t len, uint32_t fields)
{
    vi_reader_init(r, data, len);
    return vi_read_array(r, fields) == fields && vi_read_uint(r, VERSION) == VERSION;
}

int protection_question_decode(struct protection_question *q, const uint8_t *data, size_t len)
{
    struct vi_reader r;
    if (!begins(&r, data, len, OF_QUESTION))
        return VI_EPROTO;
    q->ask = (enum protection_ask)vi_read_uint(&r, PROTECTION_REHEARSE);
    vi_read_id(&r, &q->env);
    vi_read_id(&r, &q->after);
    vi_read_id(&r, &q->id);
    return vi_read_end(&r);
}

static void write_hosts(struct vi_writer *w, const struct vi_id *host, unsigned n)
{
    vi_write_array(w, n);
    for (unsigned i = 0; i < n; i++)
        vi_write_id(w, &host[i]);
}

static void write_guest(struct vi_writer *w, const struct protection_guest *g)
{
    vi_write_array(w, OF_GUEST);
    vi_write_uint(w, g->source);
    vi_write_id(w, &g->host);
    vi_write_bool(w, g->running);
    vi_write_id(w, &g->is.guest);
    vi_write_id(w, &g->is.env);
    vi_write_str(w, g->is.name);
    vi_write_bool(w, g->is.holds);
    vi_write_bool(w, g->is.no_room);
    vi_write_int(w, g->is.lasting);
    vi_write_int(w, g->is.wait);
    vi_write_str(w, g->is.missing);
    write_hosts(w, g->is.witness, g->is.n_witnesses);
    vi_write_uint(w, g->is.answering);
    write_hosts(w, g->is.standby, g->is.n_standbys);
}

int protection_page_encode(const struct protection_page *p, uint8_t *out, size_t cap)
{
    for (unsigned n = p->n;; n--) {
        struct vi_writer w;
        vi_writer_init(&w, out, cap);
        vi_write_array(&w, OF_PAGE);
        vi_write_uint(&w, VERSION);
        vi_write_bool(&w, p->host.watchdog);
        vi_write_int(&w, p->host.wait);
        vi_write_uint(&w, p->host.witnesses);
        vi_write_uint(&w, p->host.stands_by);
        vi_write_str(&w, p->refusal);
        vi_write_bool(&w, p->more || n < p->n);
        vi_write_array(&w, n);
        for (unsigned i = 0; i < n; i++)
            write_guest(&w, &p->guest[i]);
        if (!w.err || n <= 1)
            return w.err ? w.err : (int)w.len;
    }
}

static unsigned read_hosts(struct vi_reader *r, struct vi_id *host, unsigned most)
{
    unsigned n = vi_read_array(r, most);
    for (unsigned i = 0; i < n; i++)
        vi_read_id(r, &host[i]);
    return n;
}

static void read_guest(struct vi_reader *r, struct protection_guest *g)
{
    if (vi_read_array(r, OF_GUEST) != OF_GUEST)
        r->err = VI_EPROTO;
    g->source = (enum protection_source)vi_read_uint(r, PROTECTION_WITNESSED);
    vi_read_id(r, &g->host);
    g->running = vi_read_bool(r);
    vi_read_id(r, &g->is.guest);
    vi_read_id(r, &g->is.env);
    vi_read_cstr(r, g->is.name, sizeof g->is.name);
    g->is.holds = vi_read_bool(r);
    g->is.no_room = vi_read_bool(r);
    g->is.lasting = vi_read_int(r, 0, INT64_MAX);
    g->is.wait = vi_read_int(r, 0, INT64_MAX);
    vi_read_cstr(r, g->is.missing, sizeof g->is.missing);
    g->is.n_witnesses = read_hosts(r, g->is.witness, SURVIVE_SEATS);
    g->is.answering = (unsigned)vi_read_uint(r, (1U << SURVIVE_SEATS) - 1);
    g->is.n_standbys = read_hosts(r, g->is.standby, SURVIVE_STANDBYS);
}

int protection_page_decode(struct protection_page *p, const struct vi_id *after,
                           const uint8_t *data, size_t len)
{
    struct vi_reader r;
    memset(p, 0, sizeof *p);
    if (!begins(&r, data, len, OF_PAGE))
        return VI_EPROTO;
    p->host.watchdog = vi_read_bool(&r);
    p->host.wait = vi_read_int(&r, 0, INT64_MAX);
    p->host.witnesses = (unsigned)vi_read_uint(&r, UINT32_MAX);
    p->host.stands_by = (unsigned)vi_read_uint(&r, UINT32_MAX);
    vi_read_cstr(&r, p->refusal, sizeof p->refusal);
    p->more = vi_read_bool(&r);
    p->n = vi_read_array(&r, PROTECTION_PAGE);
    for (unsigned i = 0; i < p->n; i++) {
        read_guest(&r, &p->guest[i]);
        if (vi_id_compare(&p->guest[i].is.guest, after) <= 0)
            return VI_EPROTO;
        after = &p->guest[i].is.guest;
    }
    return p->more && !p->n ? VI_EPROTO : vi_read_end(&r);
}
