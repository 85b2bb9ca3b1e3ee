/* Ranks members for the choice of the representative, and makes summaries and views. */
#include "peer/daemon/federation/represent.h"

#include <math.h>
#include <stdio.h>
#include <string.h>

#include "peer/base/err.h"

#define NEWS_PART 0.2 /* of a domain's CPU */

/* ---- who represents ---- */

static struct representative_rank rank_of(const struct gossip_member *m)
{
    struct representative_rank r = {.id = m->id};
    struct representative_meta meta;
    representative_meta_decode(&meta, m->meta, m->meta_len);
    r.degraded = meta.degraded;
    r.started = meta.started;
    return r;
}

void represent_rank(struct representative *r, vi_time now, const struct gossip *domain,
                    const struct vi_id *id, const struct representative_meta *own)
{
    struct representative_rank self = {
        .id = *id, .degraded = own->degraded, .started = own->started};
    struct representative_first first = {0};
    struct gossip_member m;
    size_t pos = 0;
    while (gossip_member_next(domain, &pos, &m)) {
        struct representative_rank x = m.self ? self : rank_of(&m);
        if (m.state == GOSSIP_ALIVE)
            representative_offer(&first, &x);
    }
    representative_set(r, now, &first, &self);
}

bool represent_say(const struct representative *r, vi_time now, struct gossip *domain,
                   struct representative_meta *own)
{
    struct gossip_event ev = {.kind = GOSSIP_EV_SET_SELF};
    struct gossip_gauges g;
    uint8_t b[GOSSIP_META_MAX];
    struct gossip_member me = {.meta_len = 0};
    size_t pos = 0;
    gossip_gauges(domain, &g);
    if (own->acting == r->acting && own->degraded == g.aside)
        return false;
    own->acting = r->acting;
    own->degraded = g.aside;
    if (!gossip_member_next(domain, &pos, &me) || me.meta_len < REPRESENTATIVE_META)
        me.meta_len = REPRESENTATIVE_META;
    memcpy(b, me.meta, sizeof b); /* more of this host follows: gossip/member_meta.h */
    representative_meta_encode(own, b);
    ev.self.meta = b;
    ev.self.meta_len = me.meta_len;
    (void)gossip_step(domain, now, &ev);
    return true;
}

int represent_declared(struct representative *r, vi_time now, const struct gossip *domain,
                       const struct vi_id *from, bool *tell)
{
    struct gossip_member m;
    struct representative_rank x;
    *tell = false;
    if (!gossip_member_find(domain, from, &m))
        return VI_ENOTFOUND;
    x = rank_of(&m);
    *tell = representative_declaration(r, now, &x);
    return 0;
}

/* ---- what is said ---- */

void represent_count(const struct gossip *domain, struct federation_summary *s)
{
    struct gossip_member m;
    size_t pos = 0;
    s->hosts = s->suspects = 0;
    while (gossip_member_next(domain, &pos, &m)) {
        s->hosts += m.state == GOSSIP_ALIVE;
        s->suspects += m.state == GOSSIP_SUSPECT;
    }
}

uint64_t represent_version(const struct gossip *fed, const struct vi_id *key, uint64_t wall)
{
    struct gossip_record before;
    if (gossip_record_get(fed, FEDERATION_RECORD_SUMMARY, key, &before) && before.version >= wall)
        return before.version + 1;
    return wall;
}

bool represent_is_news(const struct gossip *fed, const struct vi_id *key,
                       const struct federation_summary *s)
{
    struct federation_summary before;
    struct gossip_record r;
    if (!gossip_record_get(fed, FEDERATION_RECORD_SUMMARY, key, &r) ||
        decode_signed(federation_summary, &before, r.bytes, r.len))
        return true;

    double was = fmin(before.cpu_used_pct, before.cpu_pct), is = fmin(s->cpu_used_pct, s->cpu_pct);
    return fabs(is - was) > NEWS_PART * s->cpu_pct;
}

void represent_view(const struct gossip *fed, const struct vi_id *key, const char *domain,
                    uint64_t wall, uint64_t before, struct federation_view *out)
{
    struct gossip_record r;
    memset(out, 0, sizeof *out);
    snprintf(out->summary.domain, sizeof out->summary.domain, "%s", domain);
    if (gossip_record_get(fed, FEDERATION_RECORD_SUMMARY, key, &r))
        (void)decode_signed(federation_summary, &out->summary, r.bytes, r.len);
    out->version = wall > before ? wall : before + 1;
}

bool represent_fresh(vi_time now, vi_time heard)
{
    return heard && now - heard < FEDERATION_STALE;
}
