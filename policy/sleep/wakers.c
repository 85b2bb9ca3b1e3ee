/* Which hosts can wake a sleeper, and whose turn it is to do so. */
#include <string.h>

#include "policy/sleep/internal.h"

/* Signals within `timeout`. One may get lost, or come while the host is still shutting down. */
#define SIGNALS 20

static bool by_packet(const struct sleep_ways *by, const struct sleep_ways *to)
{
    static const uint8_t none[6];
    return memcmp(to->mac, none, sizeof none) != 0 && to->family && by->family == to->family &&
           by->prefix == to->prefix && !memcmp(by->network, to->network, sizeof to->network);
}

static bool by_command(const struct sleep_ways *by, const struct sleep_ways *to)
{
    return by->command && to->command;
}

bool sleep_can_wake(const struct sleep_host *by, const struct sleep_host *h)
{
    return by != h &&
           (by_command(&by->note.ways, &h->note.ways) || by_packet(&by->note.ways, &h->note.ways));
}

/* After half of its time other hosts are called, too. A host that has woken counts until its
 * summary has had the time to come. */
bool sleep_is_coming(const struct sleep *s, const struct sleep_host *h)
{
    if (h->note.state != SLEEP_ASLEEP)
        return h->woke_at && s->now - h->woke_at < SLEEP_SETTLE * s->cfg.period;
    return h->called && !h->failed && s->now - h->called_at < s->cfg.timeout / 2;
}

bool sleep_stays(const struct sleep *s, const struct sleep_host *h, bool soon)
{
    return (sleep_is_up(h) || (soon && sleep_is_coming(s, h))) && !h->leaving;
}

unsigned sleep_wakers(const struct sleep *s, const struct sleep_host *h, bool soon)
{
    unsigned n = 0;

    for (unsigned i = 0; i < s->n && n < SLEEP_WAKERS; i++) {
        const struct sleep_host *by = s->host[i];
        n += sleep_stays(s, by, soon) && sleep_can_wake(by, h);
    }
    return n;
}

/* The hosts that can wake h take turns, so that one with a broken way only delays it. The first one
 * depends on h, which spreads the commands when many hosts are called at once. */
static bool has_turn(const struct sleep *s, const struct sleep_host *h, unsigned turn)
{
    unsigned able = 0, before = 0;

    for (unsigned i = 0; i < s->n; i++) {
        if (s->host[i] == s->self)
            before = able;
        able += sleep_is_up(s->host[i]) && sleep_can_wake(s->host[i], h);
    }
    return able && (turn + h->id.b[VI_ID_SIZE - 1]) % able == before;
}

void sleep_signal(struct sleep *s)
{
    const struct sleep_ways *own = &s->self->note.ways;

    sleep_review(s);
    for (unsigned i = 0; s->called && sleep_is_up(s->self) && i < s->n; i++) {
        struct sleep_host *h = s->host[i];
        if (!h->called || h->alive || s->now < h->called_at + s->cfg.timeout / SIGNALS * h->signals)
            continue;
        if (!has_turn(s, h, h->signals++))
            continue;
        if (by_packet(own, &h->note.ways))
            sleep_push(s, (struct sleep_effect){.kind = SLEEP_FX_PACKET, .host = h->id});
        if (by_command(own, &h->note.ways))
            sleep_push(s, (struct sleep_effect){.kind = SLEEP_FX_COMMAND, .host = h->id});
    }
}
