/* Keeps the hosts that a guest has left, and hands its history to its next host. See history.h.
 *
 *   question  [1, guest]
 *   answer    [seconds seen, mean, mean of late, standard deviation, [host, seconds ago, …]]
 *
 * Demand is in hundredths of a percent of a CPU, and the host that was left last comes first. Times
 * are ages, so clocks needn't agree. The history is no part of the handover's offer, because the
 * previous release refuses an offer with more fields. */
#include "policy/host/history.h"

#include <math.h>
#include <string.h>

#include "peer/base/err.h"
#include "peer/base/wire.h"
#include "policy/host/internal.h"

#define VERSION     1
#define FIELDS      5
#define MOST_S      (365 * 86400) /* longer times are told as this */
#define MOST_DEMAND 1000000000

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
    struct vi_writer w;
    vi_writer_init(&w, out, POLICY_HISTORY);
    vi_write_array(&w, 2);
    vi_write_uint(&w, VERSION);
    vi_write_id(&w, guest);
    return (int)w.len;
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

static void write_span(struct vi_writer *w, vi_time span)
{
    vi_write_uint(w, (uint64_t)fmin(fmax(0, (double)span / 1e6), MOST_S));
}

static void write_demand(struct vi_writer *w, double pct)
{
    vi_write_uint(w, (uint64_t)fmin(fmax(0, round(pct * 100)), MOST_DEMAND));
}

int policy_history_tell(const struct policy *p, vi_time now, const uint8_t *question, size_t len,
                        uint8_t out[POLICY_HISTORY])
{
    const struct guest_history *h;
    struct vi_id guest;
    struct vi_reader r;
    struct vi_writer w;
    vi_reader_init(&r, question, len);
    if (len > POLICY_HISTORY || vi_read_array(&r, 2) != 2 || vi_read_uint(&r, 255) != VERSION)
        return VI_EPROTO;
    vi_read_id(&r, &guest);
    if (vi_read_end(&r))
        return VI_EPROTO;
    h = history_of(p, &guest);
    if (!h)
        return VI_ENOTFOUND;
    vi_writer_init(&w, out, POLICY_HISTORY);
    vi_write_array(&w, FIELDS);
    write_span(&w, h->demand.seen);
    write_demand(&w, h->demand.mean);
    write_demand(&w, h->demand.lately);
    write_demand(&w, sqrt(fmax(0, h->demand.variance)));
    vi_write_array(&w, 2 * h->n_left);
    for (unsigned i = 0; i < h->n_left; i++) {
        vi_write_id(&w, &h->left[i].host);
        write_span(&w, now - h->left[i].at);
    }
    return w.err ? w.err : (int)w.len;
}

static bool decode(struct guest_history *h, vi_time now, const uint8_t *data, size_t len)
{
    struct vi_reader r;
    uint32_t n;
    vi_reader_init(&r, data, len);
    if (len > POLICY_HISTORY || vi_read_array(&r, FIELDS) != FIELDS)
        return false;
    h->demand.seen = (vi_time)vi_read_uint(&r, MOST_S) * VI_SEC;
    h->demand.mean = (double)vi_read_uint(&r, MOST_DEMAND) / 100;
    h->demand.lately = (double)vi_read_uint(&r, MOST_DEMAND) / 100;
    h->demand.variance = pow((double)vi_read_uint(&r, MOST_DEMAND) / 100, 2);
    n = vi_read_array(&r, 2 * DEPARTURES);
    for (h->n_left = 0; h->n_left < n / 2 && !r.err; h->n_left++) {
        vi_read_id(&r, &h->left[h->n_left].host);
        h->left[h->n_left].at = now - (vi_time)vi_read_uint(&r, MOST_S) * VI_SEC;
    }
    return n % 2 == 0 && !vi_read_end(&r);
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
