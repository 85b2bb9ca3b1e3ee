/* The core's entry points: events, effects, and who may send which message. See turns.h. */
#include "policy/turns/internal.h"

#include <stdlib.h>
#include <string.h>

#define LEASE_PERIODS 4
#define LEASE_LEAST   (10 * VI_SEC)
#define QUEUE_KEPT    16 /* an empty queue gives up any more room */

vi_time turn_lease(const struct turns *s)
{
    vi_time lease = LEASE_PERIODS * s->cfg.period;

    return lease > LEASE_LEAST ? lease : LEASE_LEAST;
}

void *turn_grown(void *array, unsigned n, size_t size)
{
    char *grown = reallocarray(array, n + 1, size);

    if (grown)
        memset(grown + n * size, 0, size);
    return grown;
}

/* ---- effects ---- */

static struct turns_effect *push(struct turn_queue *q, enum turns_effect_kind kind)
{
    if (q->n == q->room) {
        unsigned room = q->room ? 2 * q->room : QUEUE_KEPT;
        struct turns_effect *more = reallocarray(q->at, room, sizeof *more);
        if (!more)
            return NULL;
        q->at = more;
        q->room = room;
    }

    struct turns_effect *fx = &q->at[q->n++];
    memset(fx, 0, offsetof(struct turns_effect, data));
    fx->kind = kind;
    return fx;
}

static const struct turns_effect *pop(struct turn_queue *q)
{
    if (q->first < q->n)
        return &q->at[q->first++];

    q->first = q->n = 0;
    if (q->room > QUEUE_KEPT) {
        free(q->at);
        *q = (struct turn_queue){0};
    }
    return NULL;
}

struct turns_effect *turn_push(struct turns *s, enum turns_effect_kind kind)
{
    return push(&s->effects, kind);
}

void turn_send(struct turns *s, const struct vi_id *to, const struct turn_msg *m)
{
    uint8_t bytes[TURN_MESSAGE_MAX];
    int len = turn_encode(m, bytes);
    struct turn_queue *q = vi_id_equal(to, &s->cfg.self) ? &s->to_self : &s->effects;
    struct turns_effect *fx = len > 0 && !vi_id_is_zero(to) ? push(q, TURNS_FX_SEND) : NULL;
    if (!fx)
        return;

    fx->peer = *to;
    fx->len = (size_t)len;
    memcpy(fx->data, bytes, fx->len);
}

const struct turns_effect *turns_effect(struct turns *s)
{
    return pop(&s->effects);
}

/* ---- life ---- */

struct turns *turns_new(const struct turns_config *cfg)
{
    struct turns *s = calloc(1, sizeof *s);
    if (!s)
        return NULL;

    s->cfg = *cfg;
    s->look_at = s->ask_at = VI_NEVER;
    /* Empty lists aren't NULL, since C allows no arithmetic on that. */
    s->share = turn_grown(NULL, 0, sizeof *s->share);
    s->asking = turn_grown(NULL, 0, sizeof *s->asking);
    if (s->share && s->asking)
        return s;

    turns_free(s);
    return NULL;
}

void turns_configure(struct turns *s, const struct turns_config *cfg)
{
    s->cfg = *cfg;
}

void turns_free(struct turns *s)
{
    if (!s)
        return;

    turn_book_close(s);
    free(s->share);
    free(s->asking);
    free(s->effects.at);
    free(s->to_self.at);
    free(s);
}

/* ---- events ---- */

static void follow_representative(struct turns *s, vi_time now)
{
    const struct envmove_hooks *h = &s->cfg.hooks.domains;
    struct vi_id rep = {0};

    (void)h->representative(h->arg, NULL, &rep);
    if (vi_id_equal(&rep, &s->rep))
        return;

    s->rep = rep;
    s->represents_since = vi_id_equal(&rep, &s->cfg.self) ? now : 0;
    turn_book_close(s);
    if (s->look_at != VI_NEVER)
        s->look_at = now;
    if (s->ask_at != VI_NEVER)
        s->ask_at = now;
}

static void take_message(struct turns *s, vi_time now, const struct vi_id *from,
                         const uint8_t *data, size_t len)
{
    const struct envmove_hooks *h = &s->cfg.hooks.domains;
    struct vi_id domain, its_rep;
    struct turn_msg m;
    enum envmove_kin kin =
        vi_id_equal(from, &s->cfg.self) ? ENVMOVE_OWN : h->kin(h->arg, from, &domain);
    if (kin == ENVMOVE_STRANGER || turn_decode(&m, data, len))
        return;

    bool is_from_our_rep = vi_id_equal(from, &s->rep);
    bool is_from_their_rep = kin == ENVMOVE_FOREIGN &&
                             h->representative(h->arg, &domain, &its_rep) &&
                             vi_id_equal(from, &its_rep);

    if (is_from_our_rep && m.kind == TURN_MSG_ORDER)
        turn_shares_ordered(s, now, &m);
    else if (is_from_our_rep && m.kind == TURN_MSG_ANSWER)
        turn_wish_answered(s, now, &m);
    else if (s->represents_since && (kin == ENVMOVE_OWN || is_from_their_rep))
        turn_book_message(s, now, from, is_from_their_rep ? &domain : NULL, &m);
}

static void do_what_is_due(struct turns *s, vi_time now)
{
    if (now >= s->look_at)
        turn_shares_look(s, now);
    if (now >= s->ask_at)
        turn_wishes_say(s, now);
    if (s->book)
        turn_book_tick(s, now);
}

void turns_step(struct turns *s, vi_time now, const struct turns_event *ev)
{
    follow_representative(s, now);
    switch (ev->kind) {
    case TURNS_EV_TICK: break;
    case TURNS_EV_MESSAGE: take_message(s, now, &ev->peer, ev->data, ev->len); break;
    case TURNS_EV_GUESTS: s->look_at = now; break;
    case TURNS_EV_STAYED: turn_shares_stayed(s, &ev->env, ev->serial); break;
    case TURNS_EV_WISH: turn_wish_made(s, now, &ev->env, ev->request); break;
    }

    /* An answer that asks for none ends each exchange with this host itself. */
    do {
        for (const struct turns_effect *own; (own = pop(&s->to_self));)
            take_message(s, now, &s->cfg.self, own->data, own->len);
        do_what_is_due(s, now);
    } while (s->to_self.n);
}

vi_time turns_deadline(const struct turns *s)
{
    vi_time own = turn_sooner(s->look_at, s->ask_at);
    const struct turn_book *b = s->book;

    if (!b)
        return own;
    return turn_sooner(own, b->has_news ? b->decide_at : turn_sooner(b->decide_at, b->send_at));
}
