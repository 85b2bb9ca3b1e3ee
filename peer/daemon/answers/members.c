/* `violin members`: the members of the domain, and why one of them is suspected or dead. */
#include "peer/daemon/answers/internal.h"

#include <stdio.h>
#include <string.h>

#include "gossip/member_meta.h"
#include "peer/base/err.h"
#include "peer/base/log.h"
#include "peer/daemon/core/rpc_fields.h"
#include "peer/daemon/answers/member_filter.h"
#include "peer/daemon/host/witness.h"

static bool read_filter(struct rpc_call *call, struct member_filter *f)
{
    struct vi_reader params = rpc_params(call);
    if (!member_filter_read(&params, f))
        return true;
    rpc_error(
        call, VI_EINVAL,
        "`state` must be alive, suspect, dead, left or asleep, and `names` a list of at most %d "
        "names or ids",
        MEMBER_FILTER_NAMES);
    return false;
}

static bool was_revoked(const struct daemon *d, const char *name)
{
    for (unsigned i = 0; i < d->keyring->revoked.n; i++)
        if (!strcmp(d->keyring->revoked.e[i].r.host, name))
            return true;
    return false;
}

static bool all_found(const struct daemon *d, struct rpc_call *call, const struct member_filter *f)
{
    const char *missed = member_filter_missed(f);
    if (missed)
        rpc_error(call, VI_ENOTFOUND,
                  was_revoked(d, missed)
                      ? "%s was revoked: `violin revocations` says when and why"
                      : "no member is or was called `%s`; `violin members` shows them",
                  missed);
    return !missed;
}

static void write_member(struct daemon *d, struct vi_writer *w, const struct gossip_member *m)
{
    struct mesh_addr a;
    char version[MEMBER_VERSION_MAX + 1];
    bool why = m->why.reason != GOSSIP_WHY_NONE, accused = why && !vi_id_is_zero(&m->why.accuser);
    bool witness = host_member_witness_only(d, &m->id);
    net_gossip_addr(&a, &m->addr);
    vi_open_map(w);
    put_id(w, "id", &m->id);
    put_text(w, "name", m->name);
    put_text(w, "state", gossip_state_text(m->state));
    put_uint(w, "incarnation", m->incarnation);
    put_bool(w, "self", m->self);
    put_flag(w, "represents", federation_is_representative(m));
    if (a.family)
        put_text(w, "address", ADDR_TEXT_OF(&a));
    if (member_meta_version(m, version))
        put_text(w, "version", version);
    if (why)
        put_text(w, "reason", gossip_reason_text(m->why.reason));
    if (accused)
        put_text(w, "accuser", net_member_name(d, &m->why.accuser));
    authority_write_member(d, w, m);
    if (witness) {
        put_bool(w, "witness_only", true);
        put_text(w, "mode", "witness");
    }
    policy_write_summary(d, w, &m->id);
    vi_close(w);
}

static bool is_wanted(const struct daemon *d, struct member_filter *f,
                      const struct gossip_member *m)
{
    if (!member_filter_names(f, &m->id, m->name))
        return false;
    return sleep_sleeps(d, &m->id) ? !f->state : !f->asleep && (!f->state || m->state == f->state);
}

void answers_do_members(struct daemon *d, struct rpc_call *call)
{
    struct gossip_member m;
    struct member_filter f;
    struct sleep_position counted = {0}, written = {0};
    if (!read_filter(call, &f))
        return;
    while (sleep_member_next(d, &counted, &m))
        (void)is_wanted(d, &f, &m); /* notes which of the names are found */
    if (!all_found(d, call, &f))
        return;

    struct vi_writer *w = rpc_begin_array(call);
    while (sleep_member_next(d, &written, &m))
        if (is_wanted(d, &f, &m))
            (sleep_sleeps(d, &m.id) ? sleep_write_member : write_member)(d, w, &m);
    rpc_end(call);
}

static const char *end_text(enum doubt_end e)
{
    static const char *const text[] = {"lasts", "refuted", "back", "forgotten"};
    return text[e];
}

/* How this host heard of the accusation: by its own probe, from the accuser or from a third host.
 */
static const char *path_text(const struct doubt *b)
{
    if (b->why.reason == GOSSIP_WHY_PROBE)
        return "own probe";
    return vi_id_is_zero(&b->why.via)                  ? NULL
           : vi_id_equal(&b->why.via, &b->why.accuser) ? "direct"
                                                       : "relayed";
}

static void put_after(struct vi_writer *w, const char *key, vi_time from, vi_time to)
{
    if (to)
        put_number(w, key, (double)(to - from) / 1e6);
}

static void write_doubt(struct daemon *d, struct vi_writer *w, const struct vi_id *whom,
                        const struct doubt *b)
{
    bool probe = b->why.reason == GOSSIP_WHY_PROBE, doubted = b->why.reason != GOSSIP_WHY_SELF;
    bool accused = !vi_id_is_zero(&b->why.accuser), over = b->end != DOUBT_LASTS;
    const struct vi_id *who = doubted ? &b->why.accuser : whom;
    bool via = !vi_id_is_zero(&b->why.via) && !vi_id_equal(&b->why.via, who);
    bool end_via = over && !vi_id_is_zero(&b->end_via) && !vi_id_equal(&b->end_via, whom);
    const char *path = doubted ? path_text(b) : NULL;
    vi_open_map(w);
    put_number(w, "at", (double)b->wall / 1e6);
    put_text(w, "reason", gossip_reason_text(b->why.reason));
    put_bool(w, "lasts", !over);
    if (accused)
        put_text(w, "accuser", net_member_name(d, &b->why.accuser));
    put_text_if_any(w, "path", path);
    if (via)
        put_text(w, "via", net_member_name(d, &b->why.via));
    if (probe) { /* figures of this host's own probe */
        put_uint(w, "asked", b->why.asked);
        put_uint(w, "nacks", b->why.nacks);
        put_uint(w, "local_health", b->health);
    }
    if (doubted) {
        put_array_of(w, "confirmed_by", b->n_confirmers);
        for (unsigned i = 0; i < b->n_confirmers; i++)
            vi_write_str(w, net_member_name(d, &b->confirmers[i]));
    }
    put_after(w, "dead_after_s", b->began, b->died);
    put_after(w, "left_after_s", b->began, b->left);
    if (over) {
        put_text(w, "end", end_text(b->end));
        put_after(w, "ended_after_s", b->began, b->ended);
    }
    if (end_via)
        put_text(w, "end_via", net_member_name(d, &b->end_via));
    vi_close(w);
}

/* m is NULL if the host is no member any more, h if this host has never doubted it. */
static void write_doubted(struct daemon *d, struct vi_writer *w, const struct gossip_member *m,
                          const struct doubted *h)
{
    const struct vi_id *whom = m ? &m->id : &h->id;
    unsigned n = h ? h->n : 0;
    vi_open_map(w);
    put_id(w, "id", whom);
    put_text(w, "name", net_member_name(d, whom));
    put_text(w, "state",
             sleep_sleeps(d, whom) ? "asleep"
             : m                   ? gossip_state_text(m->state)
                                   : "forgotten");
    if (m) {
        put_bool(w, "self", m->self);
        put_number(w, "since_s", (double)(daemon_now() - m->since) / 1e6);
    }
    if (h)
        put_uint(w, "doubted", h->total);
    put_array_of(w, "doubts", n);
    for (unsigned i = 0; i < n; i++)
        write_doubt(d, w, whom, doubted_at(h, i));
    vi_close(w);
}

/* Writes the members that were asked for; without names, those that are not alive or were ever
 * doubted. Returns how many. w may be NULL: then it only counts. */
static uint32_t walk(struct daemon *d, struct member_filter *f, struct vi_writer *w)
{
    const struct doubted *h;
    struct gossip_member m;
    size_t pos = 0;
    uint32_t n = 0;
    while (gossip_member_next(d->gossip, &pos, &m)) {
        h = doubts_find(net_doubts(d), &m.id);
        if (!is_wanted(d, f, &m) || (!f->n && !h && m.state == GOSSIP_ALIVE))
            continue;
        n++;
        if (w)
            write_doubted(d, w, &m, h);
    }
    for (pos = 0; (h = doubts_next(net_doubts(d), &pos));) {
        if (f->state || f->asleep || gossip_member_find(d->gossip, &h->id, &m) ||
            !member_filter_names(f, &h->id, h->name))
            continue;
        n++;
        if (w)
            write_doubted(d, w, NULL, h);
    }
    return n;
}

void answers_do_members_why(struct daemon *d, struct rpc_call *call)
{
    struct member_filter f;
    uint32_t n;
    if (!read_filter(call, &f))
        return;
    n = walk(d, &f, NULL);
    if (!all_found(d, call, &f))
        return;

    struct vi_writer *w = rpc_begin_map(call);
    put_array_of(w, "members", n);
    (void)walk(d, &f, w);
    net_write_standing(d, w);
    rpc_end(call);
}
