/* Turns each change of a member into an event, with who accused it, why, and who passed that on.
 * Also watches how this host itself stands, and answers the other folders' questions about
 * members. */
#include "peer/daemon/net/internal.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "peer/base/fail.h"
#include "peer/base/log.h"
#include "peer/base/text.h"
#include "peer/daemon/core/rpc_fields.h"

#define DOUBTED_MOST   256
#define STANDING_EVERY (500 * VI_MSEC)

int net_members_open(struct daemon *d, char *why, size_t cap)
{
    d->net->doubts = doubts_new(DOUBTED_MOST);
    if (d->net->doubts)
        return 0;
    return vi_fail(VI_ENOMEM, why, cap, "out of memory");
}

const char *net_member_name(struct daemon *d, const struct vi_id *peer)
{
    static char name[2 * CERT_NAME_MAX + 2];
    const struct doubted *gone;
    const char *foreign;
    struct cert c;
    struct gossip_member m;
    if (gossip_member_find(d->gossip, peer, &m) && m.name[0])
        snprintf(name, sizeof name, "%s", m.name);
    else if (d->net->doubts && (gone = doubts_find(d->net->doubts, peer)) && gone->name[0])
        snprintf(name, sizeof name, "%s", gone->name);
    else if ((foreign = d->net->hooks->foreign.name(d, peer)))
        snprintf(name, sizeof name, "%s", foreign);
    else if (d->mesh && net_foreign(d, peer, &c))
        snprintf(name, sizeof name, "%s.%s", c.host, c.domain);
    else {
        vi_id_format(peer, name);
        name[VI_ID_SHORT] = 0;
    }
    return name;
}

/* ---- changes ---- */

static const char *name_or_null(struct daemon *d, const struct vi_id *peer)
{
    return vi_id_is_zero(peer) ? NULL : net_member_name(d, peer);
}

/* The host that passed the news on, or NULL if it came directly from `whose`. */
static const char *via_or_null(struct daemon *d, const struct vi_id *via, const struct vi_id *whose)
{
    return vi_id_equal(via, whose) ? NULL : name_or_null(d, via);
}

static void confirmers_word(struct daemon *d, struct event *ev, const struct doubt *b)
{
    char text[EVENT_WORDS] = "";
    for (unsigned i = 0; i < b->n_confirmers; i++)
        vi_text_item(text, sizeof text, " ", "%s", net_member_name(d, &b->confirmers[i]));
    if (text[0])
        event_word(ev, "confirmed_by", text);
}

/* Adds the accuser, the reason and the path to a member's event. b is NULL if the doubt couldn't be
 * kept. */
static void explain_event(struct daemon *d, struct event *ev, const struct gossip_effect *fx,
                          const struct doubt *b, vi_time now)
{
    bool accused = fx->change == GOSSIP_SUSPECTED || fx->change == GOSSIP_DOWN;
    if (fx->why.reason != GOSSIP_WHY_NONE)
        event_word(ev, "reason", gossip_reason_text(fx->why.reason));
    if (accused) {
        event_word(ev, "accuser", name_or_null(d, &fx->why.accuser));
        event_word(ev, "via", via_or_null(d, &fx->why.via, &fx->why.accuser));
    } else
        event_word(ev, "via", via_or_null(d, &fx->why.via, &fx->id));
    if (fx->change == GOSSIP_SUSPECTED && fx->why.reason == GOSSIP_WHY_PROBE) {
        event_number(ev, "asked", fx->why.asked);
        event_number(ev, "nacks", fx->why.nacks);
    }
    if (!b || fx->change == GOSSIP_SUSPECTED)
        return;
    if (fx->change == GOSSIP_REFUTED)
        event_word(ev, "accuser", name_or_null(d, &b->why.accuser));
    if (b->why.reason != GOSSIP_WHY_SELF) {
        confirmers_word(d, ev, b);
        event_number(ev, "suspected_s",
                     (double)((b->died && fx->change != GOSSIP_DOWN ? b->died : now) - b->began) /
                         1e6);
    }
    if (fx->change == GOSSIP_UP && (b->died || b->left))
        event_number(ev, "away_s", (double)(now - (b->died ? b->died : b->left)) / 1e6);
}

/* *word: the same for programs. NULL: this change is no event. */
static const char *change_sentence(const struct gossip_effect *fx, const char **word)
{
    switch (fx->change) {
    case GOSSIP_UP: *word = fx->was ? "back" : "new"; return fx->was ? "is back" : "is a member";
    case GOSSIP_SUSPECTED: *word = "suspected"; return "is suspected to be dead";
    case GOSSIP_REFUTED: *word = "alive"; return "lives after all";
    case GOSSIP_DOWN: *word = "dead"; return "is dead";
    case GOSSIP_GOODBYE: *word = "left"; return "has left";
    default: return NULL;
    }
}

void net_members_changed(struct daemon *d, const struct gossip_effect *fx)
{
    char name[2 * CERT_NAME_MAX + 2];
    const char *word, *says = change_sentence(fx, &word);
    struct gossip_gauges g;
    const struct doubt *b;
    struct event *ev;
    vi_time now = daemon_now();
    snprintf(name, sizeof name, "%s", net_member_name(d, &fx->id));
    gossip_gauges(d->gossip, &g);
    b = doubts_note(d->net->doubts, fx, name, now, vi_clock_wall(), g.health);
    vi_log(VI_LOG_DEBUG, "gossip", "%s: %s", ID_TEXT_OF(&fx->id), gossip_change_text(fx->change));
    if (says && fx->state != GOSSIP_ALIVE && d->net->hooks->sleeps(d, &fx->id)) {
        says = fx->change == GOSSIP_SUSPECTED ? NULL : "is asleep";
        word = "asleep";
    }
    if (!says)
        return;
    ev = daemon_event(d, EVENT_OF_MEMBER, name, "%s %s", name, says);
    event_word(ev, "change", word);
    explain_event(d, ev, fx, b, now);
    daemon_event_done(d, ev);
}

/* ---- this host itself ---- */

/* What is wrong between this host and all others; the gravest counts. */
static void warn_of_reachability(struct daemon *d, bool aside)
{
    const char *text =
        aside ? "this host's own probes fail: it judges nobody and may be removed by others until "
                "they are answered"
        : d->net->wrong_advertise[0]  ? d->net->wrong_advertise
        : d->net->fallback.warning[0] ? d->net->fallback.warning
        : d->net->wrong_address[0]    ? d->net->wrong_address
                                      : d->net->wrong_seed;
    daemon_warn(d, WARN_ASIDE, text[0] ? "%s" : NULL, text);
}

void net_members_turn(struct daemon *d, vi_time now)
{
    struct gossip_gauges g;
    net_gate_turn(d);
    if (now < d->net->next_standing)
        return;
    d->net->next_standing = now + STANDING_EVERY;
    gossip_gauges(d->gossip, &g);
    if (!g.aside)
        d->net->aside_since = 0;
    else if (!d->net->aside_since)
        d->net->aside_since = now;
    warn_of_reachability(d, g.aside);
}

void net_write_standing(struct daemon *d, struct vi_writer *w)
{
    const struct gossip_counters *n = gossip_counters(d->gossip);
    struct gossip_gauges g;
    gossip_gauges(d->gossip, &g);
    put_map(w, "standing");
    put_uint(w, "local_health", g.health);
    put_bool(w, "guarded", g.guarded);
    put_bool(w, "aside", g.aside);
    if (g.aside && d->net->aside_since)
        put_number(w, "aside_s", (double)(daemon_now() - d->net->aside_since) / 1e6);
    put_uint(w, "incarnation", g.incarnation);
    put_number(w, "probe_timeout_ms", (double)g.probe_timeout / 1e3);
    put_uint(w, "probes", n->probes);
    put_uint(w, "probes_failed", n->probes_failed);
    put_uint(w, "accused", n->self_accused);
    vi_close(w);
}

/* ---- questions about members ---- */

void net_write_members_count(struct daemon *d, struct vi_writer *w)
{
    struct gossip_member m;
    unsigned alive = 0, suspect = 0, dead = 0;
    size_t pos = 0;
    while (gossip_member_next(d->gossip, &pos, &m)) {
        if (m.state != GOSSIP_ALIVE && d->net->hooks->sleeps(d, &m.id))
            continue;
        alive += m.state == GOSSIP_ALIVE;
        suspect += m.state == GOSSIP_SUSPECT;
        dead += m.state == GOSSIP_DEAD;
    }
    put_map(w, "members");
    put_uint(w, "alive", alive);
    put_uint(w, "suspect", suspect);
    put_uint(w, "dead", dead);
    vi_close(w);
}

int net_member_by_name(struct daemon *d, struct rpc_call *call, const char *name, struct vi_id *id)
{
    struct gossip_member m;
    size_t pos = 0;
    struct vi_id wanted;
    unsigned found = 0;
    bool by_id = vi_id_parse(&wanted, name) == 0, self = false;
    while (gossip_member_next(d->gossip, &pos, &m))
        if ((by_id ? vi_id_equal(&m.id, &wanted) : !strcmp(m.name, name)) &&
            m.state == GOSSIP_ALIVE) {
            self |= vi_id_equal(&m.id, &d->me.id);
            *id = m.id;
            found++;
        }
    if (!self && (by_id ? vi_id_equal(&wanted, &d->me.id) : !strcmp(name, d->me.name))) {
        *id = d->me.id;
        found++;
    }
    if (found == 1)
        return 0;
    if (call)
        rpc_error(call, found ? VI_EEXIST : VI_ENOTFOUND,
                  found ? "more than one living member is called `%s`; give its whole id "
                          "(`violin members --json` shows it)"
                        : "no living member `%s`; `violin members` shows them",
                  name);
    return found ? VI_EEXIST : VI_ENOTFOUND;
}

bool net_key_of(void *arg, const struct vi_id *peer, uint8_t pk[32])
{
    struct daemon *d = arg;
    struct gossip_member m;
    if (vi_id_equal(peer, &d->me.id)) {
        memcpy(pk, d->me.ed_pk, 32);
        return true;
    }
    if (!d->gossip || !gossip_member_find(d->gossip, peer, &m) || !m.key)
        return d->net->hooks->foreign.key_of(d, peer, pk);
    memcpy(pk, m.key, 32);
    return true;
}

bool net_foreign(struct daemon *d, const struct vi_id *peer, struct cert *c)
{
    struct mesh_peer_info p;
    if (!mesh_peer_find(mesh_io_core(d->mesh), peer, &p) || !p.has_cert)
        return false;
    *c = *p.cert;
    return !net_ours(d, c);
}

uint32_t net_caps_of(const struct daemon *d, const struct vi_id *peer)
{
    struct gossip_member m;
    if (!gossip_member_find(d->gossip, peer, &m))
        return 0;
    return keyring_caps(d->keyring, m.key, vi_clock_wall());
}

static bool cert_of(const struct daemon *d, const struct vi_id *member, struct cert *c)
{
    struct gossip_member m;
    return gossip_member_find(d->gossip, member, &m) && m.cert &&
           !cert_decode(c, m.cert, m.cert_len);
}

bool net_may_run_envs(const struct daemon *d, const struct vi_id *peer)
{
    struct cert c;
    return cert_of(d, peer, &c) && keyring_may_change_envs(d->keyring, &c);
}

bool net_may_stop_envs(const struct daemon *d, const struct vi_id *peer)
{
    struct cert c;
    return cert_of(d, peer, &c) && keyring_may_change_envs(d->keyring, &c) &&
           keyring_operates(d->keyring, &c, vi_clock_wall());
}

/* So that tests see the other hosts refuse. */
static bool ignores_rights(void)
{
#ifdef VIOLIN_FAULTS
    return getenv("VIOLIN_IGNORES_RIGHTS") != NULL;
#else
    return false;
#endif
}

int net_check_env_right(const struct daemon *d, char *why, size_t cap)
{
    if (ignores_rights() || keyring_may_change_envs(d->keyring, &d->me.cert))
        return 0;
    return vi_fail(VI_EAUTH, why, cap,
                   "this host may not change environments: use another, or give it the "
                   "capability `env` with `violin delegate`");
}

int net_check_operate(const struct daemon *d, char *why, size_t cap)
{
    if (ignores_rights() || keyring_operates(d->keyring, &d->me.cert, vi_clock_wall()))
        return 0;
    return vi_fail(VI_EAUTH, why, cap,
                   "this affects other hosts' guests, so it needs the capability `operate`: use "
                   "another host, or see `violin delegate`");
}

int net_check_change_right(const struct daemon *d, char *why, size_t cap)
{
    int err = net_check_env_right(d, why, cap);
    return err ? err : net_check_operate(d, why, cap);
}

bool net_may_change_envs(const struct daemon *d)
{
    return keyring_may_change_envs(d->keyring, &d->me.cert) &&
           keyring_operates(d->keyring, &d->me.cert, vi_clock_wall());
}

bool net_ours(const struct daemon *d, const struct cert *c)
{
    return !strcmp(c->domain, d->me.cert.domain);
}

void net_forget(struct daemon *d, const struct vi_id *peer)
{
    struct gossip_event forget = {.kind = GOSSIP_EV_FORGET, .peer = *peer};
    mesh_io_forget(d->mesh, peer);
    (void)gossip_step(d->gossip, daemon_now(), &forget);
}

void net_free_members(struct daemon *d)
{
    net_names_close(d);
    net_checkup_close(d);
    gossip_free(d->gossip);
    doubts_free(d->net->doubts);
}

struct doubts *net_doubts(const struct daemon *d)
{
    return d->net->doubts;
}

bool net_is_member(const struct daemon *d, const struct vi_id *peer)
{
    struct mesh_peer_info p;

    if (mesh_peer_find(mesh_io_core(d->mesh), peer, &p) && p.has_cert)
        return net_ours(d, p.cert);
    return net_is_listed(d, peer);
}

bool net_is_listed(const struct daemon *d, const struct vi_id *peer)
{
    struct gossip_member m;
    return gossip_member_find(d->gossip, peer, &m);
}

bool net_is_alive(const struct daemon *d, const struct vi_id *peer)
{
    struct gossip_member m;
    return gossip_member_find(d->gossip, peer, &m) && m.state == GOSSIP_ALIVE;
}

bool net_may_live(const struct daemon *d, const struct vi_id *peer)
{
    struct gossip_member m;
    return gossip_member_find(d->gossip, peer, &m) && member_may_live(&m);
}

bool net_is_revoked(const struct daemon *d, const struct vi_id *peer)
{
    return keyring_revoked(d->keyring, peer) || d->net->hooks->foreign.is_revoked(d, peer);
}

bool net_is_foreign(const struct daemon *d, const struct vi_id *peer)
{
    return d->net->hooks->foreign.name(d, peer) != NULL;
}

void net_recheck(struct daemon *d)
{
    struct gossip_event ev = {.kind = GOSSIP_EV_RECHECK};
    (void)gossip_step(d->gossip, daemon_now(), &ev);
}
