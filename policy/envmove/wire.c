/* Encodes and decodes the environment moves' messages and records. Both may be hostile, so every
 * field is checked. */
#include <string.h>

#include "peer/base/codec.h"
#include "peer/base/err.h"
#include "peer/base/text.h"
#include "peer/base/wire.h"
#include "policy/envmove/internal.h"

#define VERSION 1
#define KB_MAX  ((uint64_t)1 << 40)
#define PCT_MAX 100000000 /* in hundredths of a percent of one CPU */
#define NO_HOST 255

void envmove_grant_key(struct vi_id *key, const struct vi_id *move)
{
    vi_id_hash(key, "violin environment move: grant", move->b, VI_ID_SIZE, NULL, 0);
}

void envmove_lease_key(struct vi_id *key, const struct vi_id *move, const struct vi_id *guest)
{
    vi_id_hash(key, "violin environment move: lease", move->b, VI_ID_SIZE, guest->b, VI_ID_SIZE);
}

/* ---- a plan, which lists its hosts once and refers to them by their index ---- */

#define PLAN_FIELDS 6

struct packed_plan {
    struct vi_id env, domain, lead;
    unsigned version, n_hosts, n;
    struct vi_id host[2 * ENVMOVE_GUESTS];
    struct packed_guest {
        struct envmove_moving is;
        unsigned from, to;
    } guest[ENVMOVE_GUESTS];
};

/* clang-format off */
static const struct codec plan_fields = CODEC(packed_plan, CODEC_UNBOUNDED,
    F_BYTES(packed_plan, env),
    F_BYTES(packed_plan, domain),
    F_BYTES(packed_plan, lead),
    F_UINT(packed_plan, version, ENVMOVE_VERSION_MOST),
    F_BIN(packed_plan, host, n_hosts),
    F_LIST(packed_plan, guest, n,
        F_BYTES(packed_plan, guest[0].is.uuid),
        F_UINT(packed_plan, guest[0].from, NO_HOST),
        F_UINT(packed_plan, guest[0].to, NO_HOST),
        F_UINT(packed_plan, guest[0].is.kb, KB_MAX),
        F_PARTS(packed_plan, guest[0].is.pct, 100, 0, PCT_MAX),
        F_UINT(packed_plan, guest[0].is.state, ENVMOVE_LEFT)));
/* clang-format on */

static unsigned host_index(struct vi_id *table, unsigned *n, const struct vi_id *id)
{
    if (vi_id_is_zero(id))
        return NO_HOST;
    for (unsigned i = 0; i < *n; i++)
        if (vi_id_equal(&table[i], id))
            return i;
    table[*n] = *id;
    return (*n)++;
}

static void write_plan(struct vi_writer *w, const void *plan)
{
    const struct envmove_places *p = plan;
    struct packed_plan packed = {p->env, p->domain, p->lead, p->version, .n = p->n};
    for (unsigned i = 0; i < p->n; i++) {
        packed.guest[i].is = p->g[i];
        packed.guest[i].from = host_index(packed.host, &packed.n_hosts, &p->g[i].from);
        packed.guest[i].to = host_index(packed.host, &packed.n_hosts, &p->g[i].to);
    }
    codec_write(w, &plan_fields, &packed);
}

static bool host_at(const struct packed_plan *p, unsigned i, struct vi_id *id)
{
    if (i < p->n_hosts)
        *id = p->host[i];
    return i < p->n_hosts || i == NO_HOST;
}

static void read_plan(struct vi_reader *r, void *plan)
{
    struct envmove_places *p = plan;
    struct packed_plan packed;
    bool whole = true;
    codec_read(r, &plan_fields, &packed);
    p->env = packed.env;
    p->domain = packed.domain;
    p->lead = packed.lead;
    p->version = packed.version;

    for (p->n = 0; p->n < packed.n; p->n++) {
        struct packed_guest *g = &packed.guest[p->n];
        whole &= host_at(&packed, g->from, &g->is.from) && host_at(&packed, g->to, &g->is.to) &&
                 !vi_id_is_zero(&g->is.from);
        p->g[p->n] = g->is;
    }
    if (!whole || !p->n)
        r->err = VI_EPROTO;
}

/* ---- what a host has ---- */

/* Two further lists follow that of the guests. The first has their ages, and which of them stay. */
#define AGE_STEP (10 * VI_SEC)
#define AGE_MOST 16383 /* 45 hours */

static void write_ages(struct vi_writer *w, const void *seen)
{
    const struct envmove_seen *s = seen;
    vi_write_array(w, s->n);
    for (unsigned i = 0; i < s->n; i++) {
        uint64_t age = s->guest[i].age > 0 ? (uint64_t)(s->guest[i].age / AGE_STEP) : 0;
        vi_write_uint(w, (unsigned)s->guest[i].stays | (age < AGE_MOST ? age : AGE_MOST) << 1);
    }
}

static void read_ages(struct vi_reader *r, void *seen)
{
    struct envmove_seen *s = seen;
    uint32_t n = vi_read_array(r, ENVMOVE_LISTED);
    if (!r->err && n != s->n)
        r->err = VI_EPROTO;
    for (unsigned i = 0; !r->err && i < n; i++) {
        uint64_t more = vi_read_uint(r, (uint64_t)AGE_MOST << 1 | 1);
        s->guest[i].stays = more & 1;
        s->guest[i].age = (vi_time)(more >> 1) * AGE_STEP;
    }
}

/* clang-format off */
static const struct codec seen_fields = CODEC(envmove_seen, CODEC_UNBOUNDED,
    F_UINT(envmove_seen, load.total_kb, KB_MAX),
    F_PARTS(envmove_seen, load.capacity_pct, 100, 0, PCT_MAX),
    F_RANGE(envmove_seen, free_kb, -(int64_t)KB_MAX, KB_MAX),
    F_PARTS(envmove_seen, free_pct, 100, -PCT_MAX, PCT_MAX),
    F_UINT(envmove_seen, of_home.guests, 100000),
    F_UINT(envmove_seen, of_home.kb, KB_MAX),
    F_PARTS(envmove_seen, of_home.pct, 100, 0, PCT_MAX),
    F_UINT(envmove_seen, more, 100000),
    F_LIST(envmove_seen, guest, n,
        F_BYTES(envmove_seen, guest[0].uuid),
        F_BYTES(envmove_seen, guest[0].env),
        F_UINT(envmove_seen, guest[0].kb, KB_MAX),
        F_UINT(envmove_seen, guest[0].size_kb, KB_MAX),
        F_PARTS(envmove_seen, guest[0].pct, 100, 0, PCT_MAX),
        F_FLAGS(3,
            F_BOOL(envmove_seen, guest[0].movable),
            F_BOOL(envmove_seen, guest[0].running))));

/* The first guest that is `edited` carries its host's `edited_name`. */
struct further {
    struct envmove_guest g;
    char edited_name[ENVMOVE_NAME];
};

static const struct codec further_fields = CODEC(further, CODEC_UNBOUNDED, F_TUPLE(
    F_BOOL(further, g.by_order),
    F_ANY(further, g.placed_s),
    F_UINT(further, g.others, UINT16_MAX),
    F_ROUNDED(further, g.traffic, 1, UINT32_MAX),
    F_ROUNDED(further, g.traffic_behind, 1, UINT32_MAX),
    F_OPTIONAL(F_BOOL(further, g.edited),
        F_OPTIONAL(F_NAME(further, edited_name, vi_text_is_printable),
            F_OPTIONAL(F_ROUNDED(further, g.busy_pct, 1, PCT_MAX),
                F_OPTIONAL(
                    F_BOOL(further, g.visit.is),
                    F_ROUNDED(further, g.visit.yielding_pct, 1, PCT_MAX),
                    F_ROUNDED(further, g.visit.lacking, 100, 100),
                    F_OPTIONAL(F_ROUNDED(further, g.least_host_pct, 1, PCT_MAX)))))),
    F_LATER));

static void write_further(struct vi_writer *w, const void *seen)
{
    const struct envmove_seen *s = seen;
    bool is_named = false;

    vi_write_array(w, s->n);
    for (unsigned i = 0; i < s->n; i++) {
        struct further x = {.g = s->guest[i]};

        if (x.g.edited && !is_named)
            memcpy(x.edited_name, s->edited_name, sizeof x.edited_name);
        is_named |= x.g.edited;
        codec_write(w, &further_fields, &x);
    }
}

static void read_further(struct vi_reader *r, void *seen)
{
    struct envmove_seen *s = seen;
    if (vi_read_array(r, ENVMOVE_LISTED) != s->n)
        r->err = VI_EPROTO;
    for (struct envmove_guest *g = s->guest; !r->err && g < s->guest + s->n; g++) {
        struct further x = {0};

        codec_read(r, &further_fields, &x);
        g->by_order = x.g.by_order;
        g->placed_s = x.g.placed_s;
        g->others = x.g.others;
        g->traffic = x.g.traffic;
        g->traffic_behind = x.g.traffic_behind;
        g->edited = x.g.edited;
        g->busy_pct = x.g.busy_pct < g->pct ? x.g.busy_pct : g->pct;
        g->visit = x.g.visit;
        g->least_host_pct = x.g.least_host_pct;
        if (x.edited_name[0])
            memcpy(s->edited_name, x.edited_name, sizeof s->edited_name);
    }
}

/* ---- where an environment is ---- */

const struct codec envmove_whereabouts_codec = CODEC(envmove_whereabouts, CODEC_UNBOUNDED, F_TUPLE(
    F_BYTES(envmove_whereabouts, env),
    F_BYTES(envmove_whereabouts, move),
    F_BYTES(envmove_whereabouts, domain),
    F_CLAMPED(envmove_whereabouts, at, INT64_MAX / 2),
    F_BOOL(envmove_whereabouts, by_policy),
    F_OPTIONAL(F_ROUNDED(envmove_whereabouts, claims_pct, 1, PCT_MAX)),
    F_LATER));

static const struct codec tally_codec = CODEC(envmove_tally, CODEC_UNBOUNDED, F_TUPLE(
    F_UINT(envmove_tally, guests, 100000),
    F_CLAMPED(envmove_tally, kb, KB_MAX),
    F_CLAMPED(envmove_tally, size_kb, KB_MAX),
    F_PARTS(envmove_tally, pct, 100, 0, PCT_MAX),
    F_BOOL(envmove_tally, by_order),
    F_BOOL(envmove_tally, moving),
    F_OPTIONAL(
        F_ROUNDED(envmove_tally, busy_pct, 1, PCT_MAX),
        F_ROUNDED(envmove_tally, traffic, 1, UINT32_MAX),
        F_ROUNDED(envmove_tally, lacking, 100, 100)),
    F_LATER));

/* ---- messages ---- */

#define MSG(kind)      IS(ENVMOVE_MSG_##kind)
#define IN(kinds, ...) F_WHEN(envmove_msg, kind, kinds, __VA_ARGS__)

const struct codec envmove_msg_codec = CODEC(envmove_msg, ENVMOVE_WHOLE_MAX, F_TUPLE(
    F_VERSION(VERSION),
    F_RANGE(envmove_msg, kind, ENVMOVE_MSG_LOOK, ENVMOVE_MSG_UNFIT),
    F_BYTES(envmove_msg, move),
    F_ANY(envmove_msg, n),
    IN(MSG(LOOK) | MSG(SHORT) | MSG(LEASE), F_BYTES(envmove_msg, env)),
    IN(MSG(LOOK) | MSG(LEASE), F_BYTES(envmove_msg, home)),
    IN(MSG(LEASE) | MSG(LEASED) | MSG(NOLEASE) | MSG(RENEW_LEASE) | MSG(DROP) | MSG(SHIFT) |
       MSG(SHIFTED) | MSG(UNFIT), F_BYTES(envmove_msg, guest)),
    IN(MSG(BUSY) | MSG(YIELD) | MSG(LEASE) | MSG(SHIFT) | MSG(UNFIT), F_BYTES(envmove_msg, peer)),
    IN(MSG(UNFIT), F_UINT(envmove_msg, obstacle, ENVMOVE_OF_GUEST)),
    IN(MSG(SHORT) | MSG(LEASE),
        F_UINT(envmove_msg, kb, KB_MAX),
        F_PARTS(envmove_msg, pct, 100, 0, PCT_MAX)),
    IN(MSG(ROOM), F_UNITS(envmove_msg, left, VI_MSEC, VI_HOUR / VI_MSEC)),
    IN(MSG(SHIFTED), F_RANGE(envmove_msg, err, -1000, 0)),
    IN(MSG(WAIT) | MSG(REFUSE) | MSG(NOLEASE) | MSG(SHIFTED) | MSG(UNFIT),
        F_TEXT(envmove_msg, why)),
    IN(MSG(BUSY), F_OPTIONAL(F_TEXT(envmove_msg, why))),
    IN(MSG(GRANT) | MSG(HELD) | MSG(GO) | MSG(ASK) | MSG(ROOM),
        F_CUSTOMS(PLAN_FIELDS, envmove_msg, plan, write_plan, read_plan)),
    IN(MSG(GRANT) | MSG(GRANTED) | MSG(GO) | MSG(ASK) | MSG(WAIT) | MSG(ROOM) | MSG(REFUSE) |
       MSG(TRYING), F_ANY(envmove_msg, round)),
    IN(MSG(ROOM), F_OPTIONAL_IF(envmove_msg, flag, F_LIST(envmove_msg, offered, n_offered,
        F_ANY(envmove_msg, offered[0].speed),
        F_ROUNDED(envmove_msg, offered[0].sharing, 100, 100),
        F_ROUNDED(envmove_msg, offered[0].limit_pct, 1, PCT_MAX)))),
    IN(MSG(HELD) | MSG(NONE), F_BOOL(envmove_msg, flag)),
    IN(MSG(PART),
        F_UINT(envmove_msg, round, 31),
        F_VIEW(envmove_msg, part, part_len, ENVMOVE_PART)),
    IN(MSG(WHEREABOUTS), F_STRUCT(envmove_msg, whereabouts, envmove_whereabouts_codec)),
    IN(MSG(COUNT), F_BYTES(envmove_msg, env), F_BOOL(envmove_msg, flag)),
    IN(MSG(COUNTED), F_STRUCT(envmove_msg, tally, tally_codec)),
    IN(MSG(SEND), F_BYTES(envmove_msg, env), F_BYTES(envmove_msg, peer)),
    IN(MSG(SEEN),
        F_STRUCT(envmove_msg, seen, seen_fields),
        F_CUSTOM(envmove_msg, seen, write_ages, read_ages),
        F_CUSTOM(envmove_msg, seen, write_further, read_further))));
/* clang-format on */

/* ---- records ---- */

struct record {
    enum { GRANT_RECORD = 1, LEASE_RECORD } kind;
    struct vi_id boot;
    enum { WAS_GRANTED, HAS_GO, IS_OVER } progress;
    struct envmove_grant grant;
    struct envmove_lease lease;
};

/* clang-format off */
static const struct codec record_codec = CODEC(record, ENVMOVE_RECORD_MAX, F_TUPLE(
    F_VERSION(VERSION),
    F_RANGE(record, kind, GRANT_RECORD, LEASE_RECORD),
    F_BYTES(record, boot),
    F_WHEN(record, kind, IS(GRANT_RECORD),
        F_BYTES(record, grant.move),
        F_UINT(record, progress, IS_OVER),
        F_ANY(record, grant.ballot),
        F_CUSTOMS(PLAN_FIELDS, record, grant.plan, write_plan, read_plan)),
    F_WHEN(record, kind, IS(LEASE_RECORD),
        F_BYTES(record, lease.move),
        F_BYTES(record, lease.env),
        F_BYTES(record, lease.home),
        F_BYTES(record, lease.guest),
        F_BYTES(record, lease.from),
        F_UINT(record, lease.kb, KB_MAX),
        F_PARTS(record, lease.pct, 100, 0, PCT_MAX),
        F_ANY(record, lease.since))));
/* clang-format on */

int envmove_grant_encode(const struct envmove_grant *g, const struct vi_id *boot, uint8_t *out,
                         size_t cap)
{
    struct record r = {GRANT_RECORD, *boot, g->phase == GRANT_GO ? HAS_GO : WAS_GRANTED,
                       .grant = *g};
    if (g->over)
        r.progress = IS_OVER;
    return codec_encode(&record_codec, &r, out, cap);
}

int envmove_lease_encode(const struct envmove_lease *e, const struct vi_id *boot, uint8_t *out,
                         size_t cap)
{
    struct record r = {LEASE_RECORD, *boot, .lease = *e};
    return codec_encode(&record_codec, &r, out, cap);
}

int envmove_record_decode(bool *is_lease, struct envmove_grant *g, struct envmove_lease *e,
                          struct vi_id *boot, const uint8_t *data, size_t len)
{
    struct record r;
    int err = codec_decode(&record_codec, &r, data, len);
    *is_lease = r.kind == LEASE_RECORD;
    *boot = r.boot;
    *g = r.grant;
    *e = r.lease;

    if (*is_lease)
        e->phase = LEASE_LEASED;
    else
        g->phase = r.progress == WAS_GRANTED ? GRANT_GRANTED : GRANT_GO;
    g->over = r.progress == IS_OVER;
    return err;
}
