/* What must always hold between the fields of a mesh core. The tests ask after every step. Each
 * call checks everything, because that costs little beside a handshake. */
#include "overlay/session/mesh_internal.h"

#include <string.h>

#include "peer/base/array.h"
#include "tests/sim/invariants/invariants.h"

static bool has_index(const struct mesh *m, uint32_t index, const struct mesh_peer *p,
                      const struct mesh_admission *a)
{
    const struct mesh_slot *slot = mesh_index_find(m, index);

    return slot && slot->peer == p && slot->adm == a;
}

/* With equal keys in both directions each nonce would be used twice. */
static bool keys_are_good(const struct mesh_session *s)
{
    static const uint8_t none[NOISE_KEY];

    return memcmp(s->tx, none, sizeof none) != 0 && memcmp(s->rx, none, sizeof none) != 0 &&
           memcmp(s->tx, s->rx, sizeof none) != 0;
}

/* ---- each peer ------------------------------------------------------------------------------- */

static bool is_found(const struct mesh *m, const struct mesh_peer *p)
{
    return p->at < m->npeers && m->peers[p->at] == p && mesh_peer_get(m, &p->id) == p;
}

static bool is_another(const struct mesh *m, const struct mesh_peer *p)
{
    return !vi_id_equal(&p->id, &m->id);
}

/* A session may expire while a handshake is under way. Then the handshake decides whether the peer
 * stays up. */
static bool is_up_by_a_session(const struct mesh *m, const struct mesh_peer *p)
{
    (void)m;
    return p->up ? p->cur || p->half.on : !p->cur;
}

static bool sessions_have_indices(const struct mesh *m, const struct mesh_peer *p)
{
    const struct mesh_session *of[] = {p->prev, p->cur, p->next};

    for (unsigned i = 0; i < 3; i++)
        if (of[i] && !has_index(m, of[i]->local, p, NULL))
            return false;
    return !p->half.local || (p->half.on && has_index(m, p->half.local, p, NULL));
}

static bool sessions_have_keys(const struct mesh *m, const struct mesh_peer *p)
{
    (void)m;
    return (!p->cur || keys_are_good(p->cur)) && (!p->prev || keys_are_good(p->prev)) &&
           (!p->next || keys_are_good(p->next));
}

/* The data path sends with the greatest generation that it may use. */
static bool generations_are_in_order(const struct mesh *m, const struct mesh_peer *p)
{
    const struct mesh_session *of[] = {p->prev, p->cur, p->next};
    uint64_t before = 0;

    for (unsigned i = 0; i < 3; i++) {
        if (of[i] && (of[i]->generation <= before || of[i]->generation > m->generation))
            return false;
        before = of[i] ? of[i]->generation : before;
    }
    return true;
}

/* While a session waits for its first packet, it isn't proved that the other side has it. */
static bool data_path_has_proven_keys(const struct mesh *m, const struct mesh_peer *p)
{
    (void)m;
    return (!p->cur || (p->cur->told && p->has_cert)) && (!p->prev || p->prev->told) &&
           (!p->next || (!p->next->told && !p->next->confirmed));
}

/* Otherwise they would wait for ever. */
static bool messages_wait_for_a_handshake(const struct mesh *m, const struct mesh_peer *p)
{
    struct mesh_queued *const *end = &p->head;
    size_t bytes = 0;

    for (const struct mesh_queued *q = p->head; q; q = q->next) {
        bytes += sizeof *q + q->len;
        end = &q->next;
    }
    return p->tail == end && bytes == p->queued && bytes <= m->cfg.queue_bytes &&
           (!bytes || p->half.on);
}

static bool is_due_in_time(const struct mesh *m, const struct mesh_peer *p)
{
    const struct mesh_session *s = p->cur;

    (void)m;
    return (!p->half.on || p->due <= p->half.next) &&
           (!p->prev || p->due <= p->prev->born + MESH_REJECT_AFTER) &&
           (!p->next || p->due <= p->next->born + MESH_PENDING) &&
           (!s || (p->due <= s->born + MESH_REJECT_AFTER && p->due <= p->rekey_at &&
                   p->due <= p->keepalive_at && p->due <= p->expect_at &&
                   (s->confirmed || p->due <= s->confirm_at) && p->due <= mesh_path_due(p)));
}

/* What found no memory must be tried again soon. */
static bool core_is_due_in_time(const struct mesh *m, const struct mesh_peer *p)
{
    return m->due <= p->due || (p->due <= m->now && m->due <= m->now + MESH_TRY_AGAIN);
}

static bool relay_is_another(const struct mesh *m, const struct mesh_peer *p)
{
    (void)m;
    return p->addr.family != MESH_VIA ||
           (vi_id_equal(&p->addr.to, &p->id) && memcmp(p->addr.ip, p->id.b, VI_ID_SIZE) != 0);
}

/* ---- the rest -------------------------------------------------------------------------------- */

static unsigned indices_of(const struct mesh_admission *a)
{
    return a ? (unsigned)(a->half.local != 0) + (a->s != NULL) : 0;
}

static bool indices_are_in_use(const struct mesh *m)
{
    size_t used = 0, owned = indices_of(m->join);

    for (uint32_t i = 0; i < m->nslots; i++)
        used += m->slots[i].index != 0;
    for (uint32_t i = 0; i < m->cfg.max_admissions; i++)
        owned += indices_of(m->adm[i]);
    for (size_t i = 0; i < m->npeers; i++) {
        const struct mesh_peer *p = m->peers[i];

        owned +=
            (size_t)(p->cur != NULL) + (p->prev != NULL) + (p->next != NULL) + (p->half.local != 0);
    }
    return used == owned;
}

static bool inviter_answers_who_asked(const struct mesh *m)
{
    for (uint32_t i = 0; i < m->cfg.max_admissions; i++) {
        const struct mesh_admission *a = m->adm[i];

        if (a && (a->joiner || !a->s || a->id != a->s->local || !has_index(m, a->id, NULL, a) ||
                  !keys_are_good(a->s) || a->answered > a->asked || a->answered != !!a->reply_len))
            return false;
    }
    return true;
}

static bool joiner_asks_or_shakes_hands(const struct mesh *m)
{
    const struct mesh_admission *j = m->join;

    return !j || (j->joiner && j->half.on != !!j->s && j->request_len &&
                  (!j->s || has_index(m, j->s->local, NULL, j)) &&
                  (!j->half.local || has_index(m, j->half.local, NULL, j)));
}

static bool effects_are_counted(const struct mesh *m)
{
    struct mesh_node *const *end = &m->first;
    size_t waiting = 0;
    unsigned spares = 0;

    for (const struct mesh_node *n = m->first; n; n = n->next, waiting++)
        end = &n->next;
    for (const struct mesh_node *n = m->spare; n; n = n->next)
        spares++;
    return m->last == end && m->waiting == waiting && m->spares == spares;
}

static bool relaying_is_limited(const struct mesh *m)
{
    for (unsigned i = 0; m->pairs && i < MESH_PAIRS; i++) {
        const struct mesh_pair *p = &m->pairs[i];

        if (p->bytes < 0 || p->packets < 0 || p->bytes > m->cfg.relay_bytes ||
            p->packets > m->cfg.relay_packets)
            return false;
    }
    return true;
}

static bool peers_are_bounded(const struct mesh *m)
{
    return m->npeers <= m->cfg.max_peers && m->npeers <= m->peers_cap;
}

/* ---- the statements -------------------------------------------------------------------------- */

static const struct {
    bool (*holds)(const struct mesh *m, const struct mesh_peer *p);
    const char *broken;
} peer[] = {
    {is_found, "a peer is not found by its id"},
    {is_another, "this peer is a peer of its own"},
    {is_up_by_a_session, "a peer is up without a session, or down with one"},
    {sessions_have_indices, "a session's index is not its peer's"},
    {sessions_have_keys, "a session has no keys, or the same ones both ways"},
    {generations_are_in_order, "a peer's sessions are not in the order of their generations"},
    {data_path_has_proven_keys, "the data path lacks a session's keys, or has unproven ones"},
    {messages_wait_for_a_handshake, "messages wait, but for no handshake, or they are too many"},
    {is_due_in_time, "a peer has a timer before it is due"},
    {core_is_due_in_time, "a peer is due before the core's deadline"},
    {relay_is_another, "a peer is its own relay, or its way leads to another"},
};

static const struct {
    bool (*holds)(const struct mesh *m);
    const char *broken;
} core[] = {
    {peers_are_bounded, "there are more peers than may be"},
    {indices_are_in_use, "an index belongs to no session and no handshake"},
    {inviter_answers_who_asked, "a host that wants to join has no session, or an answer unasked"},
    {joiner_asks_or_shakes_hands, "joining, this host neither shakes hands nor asks"},
    {effects_are_counted, "the effects that wait differ from their number"},
    {relaying_is_limited, "more may be passed on between two peers than in a second"},
};

const char *mesh_broken(const struct mesh *m)
{
    for (size_t i = 0; i < m->npeers; i++)
        for (size_t k = 0; k < ARRAY_SIZE(peer); k++)
            if (!peer[k].holds(m, m->peers[i]))
                return peer[k].broken;
    for (size_t k = 0; k < ARRAY_SIZE(core); k++)
        if (!core[k].holds(m))
            return core[k].broken;
    return NULL;
}
