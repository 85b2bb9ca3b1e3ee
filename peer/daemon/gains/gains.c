/* Takes other hosts' reports and questions, and writes what the tally has found into the store and
 * the history. */
#include "peer/daemon/gains/internal.h"

#include <math.h>
#include <stdlib.h>
#include <string.h>

#include "peer/base/err.h"
#include "peer/daemon/federation/visitors.h"
#include "peer/daemon/gains/words.h"

#define SPAN_EVALUATIONS 6 /* the policy needs fewer to decide on a further migration */

bool gains_is_at_home(const struct daemon *d, const struct env *e)
{
    return !strcmp(e->def.home, d->me.cert.domain);
}

static void configure(struct daemon *d)
{
    d->gains->tally.span_s =
        (unsigned)fmin(SPAN_EVALUATIONS * (double)d->cfg.evaluation_period, GAIN_SPAN_MOST_S);
}

struct gains *gains_new(void)
{
    return calloc(1, sizeof(struct gains));
}

/* ---- the store and the history ---- */

_Static_assert(TALLY_MOVES <= 256, "a key has its place in one byte");

void gains_load(struct daemon *d)
{
    struct gain_record record;

    configure(d);
    for (struct store_rows r = store_rows(d->store, STORE_GAIN); store_next(&r);)
        if (!decode_as(gain_record, &record, r.value, r.len))
            tally_load(&d->gains->tally, r.key.b[0], &record);
}

static void save(struct daemon *d, unsigned place)
{
    const struct tally_move *x = &d->gains->tally.move[place];
    struct vi_id key = {{(uint8_t)place}};
    uint8_t b[GAIN_RECORD_MAX];

    if (x->has_moved)
        daemon_store_put(d, STORE_GAIN, &key, b,
                         codec_encode_fitting(&gain_record_codec, &x->is, b, sizeof b));
    else
        daemon_store_delete(d, STORE_GAIN, &key);
}

static void record(struct daemon *d, const struct gain_record *r)
{
    char text[GAIN_TEXT];
    struct gain_fields f = gain_fields(&r->gain);
    struct event *ev =
        daemon_event(d, EVENT_OF_GAIN, r->name, "%s", gain_text(&r->gain, r->name, text));

    for (unsigned i = 0; i < f.n_words; i++)
        event_word(ev, f.word[i].name, f.word[i].value);
    for (unsigned i = 0; i < f.n_numbers; i++)
        event_number(ev, f.number[i].name, f.number[i].value);
    daemon_history(d, ev);
}

void gains_turn(struct daemon *d, vi_time now)
{
    unsigned place;
    bool is_news;

    configure(d);
    gains_rounds_turn(d, now);
    if (host_polls_wait(d))
        return; /* a guest stands still, and must not wait for the disk */
    while (tally_next_change(&d->gains->tally, &place, &is_news)) {
        if (is_news)
            record(d, &d->gains->tally.move[place].is);
        save(d, place);
    }
}

/* ---- other hosts ---- */

int gains_take(struct daemon *d, const struct gain_message *m)
{
    const struct env *e = envs_by_id(d, &m->env);

    if (!e || !gains_is_at_home(d, e))
        return VI_ENOTFOUND;
    return tally_report(&d->gains->tally, daemon_now(), vi_clock_wall(), m, e->def.name);
}

/* Another domain may read its own guests, and report on those that it may host. */
static bool may_send(struct daemon *d, const struct vi_id *from, const struct env *e,
                     const struct gain_message *m)
{
    struct cert c;

    if (net_is_member(d, from))
        return true;
    if (!e || m->what == GAIN_LIST)
        return false;
    if (m->what == GAIN_READ)
        return visit_from_home(d, from, e);
    return net_foreign(d, from, &c) && env_allows(&e->def, c.domain) &&
           (!m->domain[0] || env_allows(&e->def, m->domain));
}

static int answer_reading(struct daemon *d, const struct env *e, unsigned span_s, uint8_t *out)
{
    struct gain_reading r;
    int err = gains_read(d, e, span_s, &r);

    return err ? err : encode_as(gain_reading, &r, out, CALL_BODY_MAX);
}

int gains_answer(struct daemon *d, const struct vi_id *from, const uint8_t *body, size_t len,
                 uint8_t *out)
{
    struct gain_message m;
    struct gain_list list;
    if (decode_as(gain_message, &m, body, len))
        return VI_EPROTO;

    const struct env *e = envs_by_id(d, &m.env);
    if (!may_send(d, from, e, &m))
        return VI_EAUTH;

    if (m.what == GAIN_READ)
        return answer_reading(d, e, m.span_s, out);
    if (m.what != GAIN_LIST)
        return gains_take(d, &m);
    tally_list(&d->gains->tally, &m.env, &list);
    return encode_as(gain_list, &list, out, CALL_BODY_MAX);
}
