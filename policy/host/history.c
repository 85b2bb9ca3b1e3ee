/* Keeps the hosts that a guest has left, and hands its history to its next host. See history.h.
 *
 * Demand is in hundredths of a percent of a CPU, and the host that was left last comes first. Times
 * are ages, so clocks needn't agree. */
#include "policy/host/history.h"

#include <math.h>
#include <string.h>

#include "peer/base/err.h"
#include "policy/host/internal.h"

#define MOST_S      (365 * 86400) /* longer times are told as this */
#define MOST_DEMAND 1000000000

struct history_told {
    int64_t seen_s, mean, lately, deviation;
    unsigned n;
    struct {
        struct vi_id host;
        int64_t ago_s;
    } left[DEPARTURES];
};

/* clang-format off */
static const struct codec history_told_codec = CODEC(history_told, POLICY_HISTORY, F_TUPLE(
    F_CLAMPED(history_told, seen_s, MOST_S),
    F_CLAMPED(history_told, mean, MOST_DEMAND),
    F_CLAMPED(history_told, lately, MOST_DEMAND),
    F_CLAMPED(history_told, deviation, MOST_DEMAND),
    F_LIST(history_told, left, n,
        F_BYTES(history_told, left[0].host),
        F_CLAMPED(history_told, left[0].ago_s, MOST_S))));
/* clang-format on */

void policy_history_came(struct guest_state *g, vi_time now, const struct vi_id *from)
{
    struct guest_history *h = &g->history;
    memmove(h->left + 1, h->left, sizeof h->left - sizeof h->left[0]);
    h->left[0] = (struct departure){*from, now};
    if (h->n_left < DEPARTURES)
        h->n_left++;
}

void policy_history_keep(struct policy *p, const struct guest_state *g)
{
    p->gone[p->next_gone] = (struct gone_guest){true, g->in.uuid, g->history};
    p->next_gone = (p->next_gone + 1) % GONE;
}

bool policy_would_return(const struct policy *p, vi_time now, const struct guest_state *g,
                         const struct vi_id *host)
{
    const struct guest_history *h = &g->history;
    for (unsigned i = 0; i < h->n_left; i++)
        if (now - h->left[i].at < p->cfg.no_return && vi_id_equal(&h->left[i].host, host))
            return true;
    return false;
}

int policy_history_ask(const struct vi_id *guest, uint8_t out[POLICY_HISTORY])
{
    return encode_as(policy_about, &(struct policy_about){*guest}, out, POLICY_HISTORY);
}

static const struct guest_history *history_of(const struct policy *p, const struct vi_id *guest)
{
    const struct guest_state *g = policy_guest_find(p, guest);
    if (g)
        return &g->history;
    for (unsigned back = 1; back <= GONE; back++) {
        const struct gone_guest *gone = &p->gone[(p->next_gone + GONE - back) % GONE];
        if (gone->used && vi_id_equal(&gone->uuid, guest))
            return &gone->history;
    }
    return NULL;
}

int policy_history_tell(const struct policy *p, vi_time now, const uint8_t *question, size_t len,
                        uint8_t out[POLICY_HISTORY])
{
    struct policy_about guest;
    if (decode_as(policy_about, &guest, question, len))
        return VI_EPROTO;
    const struct guest_history *h = history_of(p, &guest.id);
    if (!h)
        return VI_ENOTFOUND;

    struct history_told told = {.seen_s = h->demand.seen / VI_SEC,
                                .mean = llround(h->demand.mean * 100),
                                .lately = llround(h->demand.lately * 100),
                                .deviation = llround(sqrt(fmax(0, h->demand.variance)) * 100)};
    for (; told.n < h->n_left; told.n++) {
        told.left[told.n].host = h->left[told.n].host;
        told.left[told.n].ago_s = (now - h->left[told.n].at) / VI_SEC;
    }
    return encode_as(history_told, &told, out, POLICY_HISTORY);
}

static bool decode(struct guest_history *h, vi_time now, const uint8_t *data, size_t len)
{
    struct history_told told;
    if (decode_as(history_told, &told, data, len))
        return false;

    h->demand.seen = told.seen_s * VI_SEC;
    h->demand.mean = (double)told.mean / 100;
    h->demand.lately = (double)told.lately / 100;
    h->demand.variance = pow((double)told.deviation / 100, 2);
    h->n_left = told.n;
    for (unsigned i = 0; i < told.n; i++)
        h->left[i] = (struct departure){told.left[i].host, now - told.left[i].ago_s * VI_SEC};
    return true;
}

int policy_history_heard(struct policy *p, vi_time now, const struct vi_id *guest,
                         const struct vi_id *from, const uint8_t *data, size_t len)
{
    struct guest_state *g = policy_guest_find(p, guest);
    struct guest_history told = {0};
    if (!decode(&told, now, data, len))
        return VI_EPROTO;
    if (!g || !g->history.n_left || !vi_id_equal(&g->history.left[0].host, from))
        return VI_ENOTFOUND;
    if (told.demand.seen < g->history.demand.seen)
        told.demand = g->history.demand;
    g->history = told;
    policy_history_came(g, g->came_at, from);
    policy_forecast_sum(p);
    return 0;
}
