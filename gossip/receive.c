/* Handles the items of a datagram: members' own statements, and accusations.
 *
 * A statement counts by its signature, whoever relays it. An accusation only counts as a suspicion.
 * A message that a member is dead only confirms the suspicion; it is believed at once if the
 * suspicion has lasted its minimum here already. */
#include "gossip/internal.h"

#include <stdlib.h>
#include <string.h>

#define PULL_GAP   VI_SEC
#define REPEAT_GAP (200 * VI_MSEC)
#define TOLD_OVER  32
/* from this many rumours on a crowd is joining, and lists are the quicker way */
#define STORM 64

static bool asked_for(const struct gossip *g, const uint8_t prefix[GOSSIP_PREFIX])
{
    for (unsigned k = 0; k < GOSSIP_PULLS; k++)
        if (g->pulled[k].at && !memcmp(g->pulled[k].prefix, prefix, GOSSIP_PREFIX))
            return g->now - g->pulled[k].at < 2 * PULL_GAP;
    return false;
}

void gossip_want(struct gossip *g, const struct vi_id *from, const uint8_t prefix[GOSSIP_PREFIX])
{
    uint8_t buf[GOSSIP_DATAGRAM_MAX];
    struct gossip_out o;

    /* the same news comes from many members at once: ask only one */
    for (unsigned k = 0; k < GOSSIP_PULLS; k++)
        if (g->pulled[k].at && g->now - g->pulled[k].at < PULL_GAP &&
            !memcmp(g->pulled[k].prefix, prefix, GOSSIP_PREFIX))
            return;
    memcpy(g->pulled[g->next_pulled].prefix, prefix, GOSSIP_PREFIX);
    g->pulled[g->next_pulled].at = g->now ? g->now : 1;
    g->next_pulled = (g->next_pulled + 1) % GOSSIP_PULLS;
    gossip_begin(g, &o, buf, GOSSIP_PULL);
    gossip_put_u8(&o, 1);
    gossip_put(&o, prefix, GOSSIP_PREFIX);
    gossip_send(g, from, NULL, &o);
}

static bool authentic(struct gossip *g, const struct gossip_read_item *it, const uint8_t *key)
{
    static const char label[] = "violin member";
    uint8_t buf[sizeof label + GOSSIP_STATEMENT_MAX];

    memcpy(buf, label, sizeof label);
    memcpy(buf + sizeof label, it->signed_bytes, it->signed_len);
    if (g->cfg.verify(g->cfg.arg, key, buf, sizeof label + it->signed_len, it->sig))
        return true;
    g->count.rx_forged++;
    return false;
}

static bool admitted(struct gossip *g, const struct gossip_read_item *it)
{
    struct vi_id id;

    vi_id_hash(&id, "violin peer", it->key, GOSSIP_KEY, NULL, 0);
    if (vi_id_equal(&id, &it->st.id) &&
        it->st.cert_tag == gossip_cert_tag(it->cert, it->cert_len) &&
        g->cfg.admit(g->cfg.arg, &id, it->key, it->cert, it->cert_len))
        return true;
    g->count.rx_forged++;
    return false;
}

/* Repeats our statement to a peer that believes in an earlier incarnation of ours: the later
 * statement didn't reach it. */
static void repeat_word(struct gossip *g, const struct vi_id *via, bool gone)
{
    uint32_t i = gossip_find(g, via);
    uint8_t buf[GOSSIP_DATAGRAM_MAX];
    struct gossip_out o;

    if (i == GOSSIP_NONE || g->now - g->repeated_at < REPEAT_GAP)
        return;
    g->repeated_at = g->now;
    gossip_begin(g, &o, buf, GOSSIP_GOSSIP);
    gossip_put_about(g, &o, GOSSIP_SELF);
    gossip_send(g, via, NULL, &o);
    if (gone && g->m[GOSSIP_SELF].rumour == GOSSIP_NONE)
        gossip_rumour(g, GOSSIP_SELF);
}

static void say_foreign(struct gossip *g, const struct gossip_statement *st)
{
    struct gossip_effect fx = {.kind = GOSSIP_FX_FOREIGN, .id = st->id, .addr = st->addr};

    gossip_fx_add(g, &fx);
}

/* Somebody has a statement with our signature that is newer than we know of: this peer has lost its
 * memory, or another machine has its keys. Continue with a greater incarnation. A peer that shows
 * that we once left, and takes us for gone, accepts nothing else from us. */
static void word_of_self(struct gossip *g, const struct vi_id *via,
                         const struct gossip_read_item *it)
{
    const struct gossip_word *w = g->m[GOSSIP_SELF].word;

    if (it->st.incarnation < w->st.incarnation) {
        if (it->st.left && !g->left)
            repeat_word(g, via, true);
        return;
    }
    if (it->st.incarnation == w->st.incarnation && !memcmp(it->sig, w->sig, GOSSIP_SIG))
        return;
    if (!authentic(g, it, g->cfg.key))
        return;
    say_foreign(g, &it->st);
    gossip_self_word(g, it->st.incarnation, g->left);
}

static void word_of_stranger(struct gossip *g, const struct vi_id *via,
                             const struct gossip_read_item *it)
{
    struct gossip_word *w;
    uint32_t i;

    if (gossip_find_prefix(g, it->st.id.b) != GOSSIP_NONE)
        return; /* another member with the same first bytes */
    if (it->kind != GOSSIP_FULL) {
        if (!it->st.left)
            gossip_want(g, via, it->st.id.b);
        return;
    }
    if (it->st.left ||
        !(gossip_word_shared(g, it) || (admitted(g, it) && authentic(g, it, it->key))))
        return;
    w = gossip_word_new(g, &it->st, it->sig, it->key, it->cert, it->cert_len);
    i = w ? gossip_member_add(g, w, GOSSIP_ALIVE) : GOSSIP_NONE;
    /* Spread only what a member says of itself, and what we asked for because of a rumour. The rest
     * comes from a list. */
    if (i != GOSSIP_NONE &&
        (vi_id_equal(via, &it->st.id) || (g->rumours < STORM && asked_for(g, it->st.id.b))))
        gossip_rumour(g, i);
}

/* The incarnation is the same, but it comes with the certificate that it names, and ours was
 * older. */
static void take_cert(struct gossip *g, uint32_t i, const struct gossip_read_item *it)
{
    static const struct gossip_why self = {.reason = GOSSIP_WHY_SELF};
    const struct gossip_word *old = g->m[i].word;
    struct gossip_word *w;

    if (it->kind != GOSSIP_FULL || it->st.cert_tag != old->st.cert_tag ||
        gossip_cert_tag(old->cert, old->cert_len) == old->st.cert_tag || !admitted(g, it))
        return;
    w = gossip_word_new(g, &old->st, old->sig, old->key, it->cert, it->cert_len);
    if (!w)
        return;
    gossip_member_word(g, i, w);
    gossip_member_effect(g, i, (enum gossip_state)g->m[i].state, GOSSIP_CHANGED, &self);
}

static bool same_face(const struct gossip_statement *a, const struct gossip_statement *b)
{
    return a->addr.len == b->addr.len && !memcmp(a->addr.b, b->addr.b, a->addr.len) &&
           a->name_len == b->name_len && !memcmp(a->name, b->name, a->name_len) &&
           a->meta_len == b->meta_len && !memcmp(a->meta, b->meta, a->meta_len) &&
           a->cert_tag == b->cert_tag;
}

/* A newer authentic statement replaces the older one and what was believed because of it. */
static void newer_word(struct gossip *g, const struct vi_id *via, uint32_t i,
                       const struct gossip_read_item *it)
{
    struct gossip_why self = {.reason = GOSSIP_WHY_SELF};
    const struct gossip_word *old = g->m[i].word;
    bool full = it->kind == GOSSIP_FULL && it->st.cert_tag != old->st.cert_tag && admitted(g, it);
    bool changed = !same_face(&old->st, &it->st);
    enum gossip_state was = (enum gossip_state)g->m[i].state;
    struct gossip_word *w;

    if (gossip_fx_reserve(g, 2))
        return;
    if (!vi_id_equal(via, &it->st.id))
        self.via = *via;
    w = full ? gossip_word_new(g, &it->st, it->sig, old->key, it->cert, it->cert_len)
             : gossip_word_new(g, &it->st, it->sig, old->key, old->cert, old->cert_len);
    if (!w) {
        g->count.no_memory++;
        return;
    }
    gossip_member_word(g, i, w);
    if (it->st.left && was != GOSSIP_LEFT)
        gossip_member_state(g, i, GOSSIP_LEFT, GOSSIP_GOODBYE, &self);
    else if (!it->st.left && was == GOSSIP_SUSPECT)
        gossip_member_state(g, i, GOSSIP_ALIVE, GOSSIP_REFUTED, &self);
    else if (!it->st.left && was != GOSSIP_ALIVE)
        gossip_member_state(g, i, GOSSIP_ALIVE, GOSSIP_UP, &self);
    if (was == GOSSIP_SUSPECT && !it->st.left) {
        g->count.refuted++;
        g->refuted_at = g->now;
    }
    if (changed && was == GOSSIP_ALIVE && !it->st.left)
        gossip_member_effect(g, i, was, GOSSIP_CHANGED, &self);
    gossip_rumour(g, i);
    if (gossip_cert_tag(w->cert, w->cert_len) != w->st.cert_tag)
        gossip_want(g, via, it->st.id.b);
}

/* Bounds how many answers of this kind are sent in a second, because old statements go round for a
 * while. */
static bool may_tell_over(struct gossip *g)
{
    if (g->now - g->told_over_at >= VI_SEC) {
        g->told_over_at = g->now;
        g->told_over = 0;
    }
    return g->told_over++ < TOLD_OVER;
}

/* The sender believes that a member is there which has left or died since. It is sent the newer
 * statement and the death. A peer that was cut off would otherwise probe the members that are gone,
 * one after another, and blame itself. */
static void tell_over(struct gossip *g, const struct vi_id *via, uint32_t i)
{
    struct gossip_slot *m = &g->m[i];
    uint8_t buf[GOSSIP_DATAGRAM_MAX];
    struct gossip_out o;

    if (gossip_is_up(m) || !may_tell_over(g))
        return;
    gossip_begin(g, &o, buf, GOSSIP_GOSSIP);
    gossip_put_word(&o, &m->word->st, m->word->sig);
    if (m->state == GOSSIP_DEAD)
        gossip_put_about(g, &o, i);
    gossip_send(g, via, NULL, &o);
}

/* Does the member itself say something else than we have of it, in the same incarnation? It has
 * lost its memory, or two machines have its keys. */
static bool contradicts(const struct gossip_word *w, const struct vi_id *via,
                        const struct gossip_read_item *it)
{
    return it->st.incarnation == w->st.incarnation && vi_id_equal(via, &it->st.id) &&
           memcmp(it->sig, w->sig, GOSSIP_SIG) != 0;
}

/* The sender repeats something that is over. A member that lost its memory gets its own newer
 * statement. Others, who believe that a dead member lives, get the accusation. The rate is
 * bounded. */
static void answer_stale(struct gossip *g, const struct vi_id *via, uint32_t i,
                         const struct gossip_read_item *it)
{
    struct gossip_slot *m = &g->m[i];
    bool itself = vi_id_equal(via, &it->st.id),
         behind = it->st.incarnation < m->word->st.incarnation || contradicts(m->word, via, it);
    uint8_t buf[GOSSIP_DATAGRAM_MAX];
    struct gossip_out o;

    if (!itself && behind) {
        if (!it->st.left)
            tell_over(g, via, i);
        return;
    }
    if (!behind) {
        if (m->state != GOSSIP_DEAD || (m->doubt->told && g->now - m->doubt->told < 500 * VI_MSEC))
            return;
        m->doubt->told = g->now;
    }
    gossip_begin(g, &o, buf, GOSSIP_GOSSIP);
    if (behind)
        gossip_put_word(&o, &m->word->st, m->word->sig);
    else
        gossip_put_about(g, &o, i);
    gossip_send(g, via, NULL, &o);
}

static void word(struct gossip *g, const struct vi_id *via, const struct gossip_read_item *it)
{
    uint32_t i = gossip_find(g, &it->st.id);
    const struct gossip_word *w;

    if (i == GOSSIP_SELF) {
        word_of_self(g, via, it);
        return;
    }
    if (i == GOSSIP_NONE) {
        word_of_stranger(g, via, it);
        return;
    }
    w = g->m[i].word;
    if (it->st.incarnation > w->st.incarnation) {
        if (authentic(g, it, w->key))
            newer_word(g, via, i, it);
        return;
    }
    g->count.rx_stale++;
    if (it->st.incarnation == w->st.incarnation)
        take_cert(g, i, it);
    w = g->m[i].word; /* with a new certificate the statement is another one */
    /* The member is behind what it once said itself, or doesn't know that it counts as dead. */
    if (it->st.incarnation < w->st.incarnation || contradicts(w, via, it) ||
        g->m[i].state == GOSSIP_DEAD)
        answer_stale(g, via, i, it);
}

/* ---- accusations ----------------------------------------------------------------------------- */

static void accused_self(struct gossip *g, const struct vi_id *via,
                         const struct gossip_accusation *a)
{
    uint64_t own = g->m[GOSSIP_SELF].word->st.incarnation;
    uint8_t buf[GOSSIP_DATAGRAM_MAX];
    struct gossip_out o;

    if (g->left)
        return;
    /* An incarnation that we never signed is a lie. One that we signed and forgot is shown to us in
     * answer to our present statement. */
    if (a->incarnation > own) {
        repeat_word(g, via, false);
        return;
    }
    if (g->aside) { /* the accusation may be right */
        g->owed = true;
        g->count.self_accused += a->incarnation == own;
        return;
    }
    if (a->incarnation < own) {
        repeat_word(g, via, a->death);
        return;
    }
    g->count.self_accused++;
    gossip_health(g, 1);
    if (gossip_self_word(g, 0, false))
        return;
    gossip_begin(g, &o, buf, GOSSIP_GOSSIP);
    gossip_put_about(g, &o, GOSSIP_SELF);
    gossip_send(g, via, NULL, &o);
}

static bool credible(const struct gossip *g, uint32_t accused, uint32_t accuser)
{
    return accuser != GOSSIP_NONE && accuser != accused && gossip_is_up(&g->m[accuser]);
}

static void accused(struct gossip *g, const struct vi_id *via, const struct gossip_accusation *a)
{
    uint32_t i = gossip_find_prefix(g, a->id);
    struct vi_id accusers[GOSSIP_ACCUSERS];
    struct gossip_why why = {.reason = GOSSIP_WHY_RUMOUR, .via = *via, .at = g->now};
    struct gossip_slot *m;
    unsigned n = 0;

    if (i == GOSSIP_SELF) {
        accused_self(g, via, a);
        return;
    }
    if (i == GOSSIP_NONE || a->incarnation > g->m[i].word->st.incarnation) {
        if (!a->death || i != GOSSIP_NONE)
            gossip_want(g, via, a->id);
        return;
    }
    m = &g->m[i];
    if (a->incarnation < m->word->st.incarnation || !gossip_is_up(m))
        return;
    for (unsigned k = 0; k < a->n; k++) {
        uint32_t by = gossip_find_prefix(g, a->accusers[k]);

        if (credible(g, i, by))
            accusers[n++] = *gossip_id(&g->m[by]);
    }
    if (!n)
        return;
    why.accuser = accusers[0];
    if (m->state == GOSSIP_ALIVE && gossip_suspect(g, i, accusers, n, &why))
        return;
    for (unsigned k = 0; k < n; k++)
        gossip_confirm(g, i, &accusers[k], &why);
    if (a->death && g->cfg.plain) {
        gossip_dies(g, i);
    } else if (a->death) {
        const struct gossip_suspicion s = {g->cfg.alpha, g->cfg.beta, g->cfg.confirmations,
                                           g->cfg.probe_interval};
        vi_time least = m->doubt->start + gossip_suspicion_min(&s, g->norder + 1);

        gossip_doubt_until(g, m->doubt, least);
    }
}

void gossip_items(struct gossip *g, const struct vi_id *via, struct gossip_cur *c,
                  bool *full_of_via)
{
    struct gossip_read_item it;

    while (gossip_get_item(c, &it)) {
        if (it.kind == GOSSIP_WORD || it.kind == GOSSIP_FULL) {
            if (it.kind == GOSSIP_FULL && vi_id_equal(&it.st.id, via))
                *full_of_via = true;
            word(g, via, &it);
        } else {
            accused(g, via, &it.ac);
        }
    }
    if (c->bad)
        g->count.rx_malformed++;
}
