/* Out of memory at every allocation in turn: the pure cores and the store do their work while the
 * nth allocation fails, and once more while the nth and the four after it do. Nothing may crash or
 * leak (run under ASan for that); a constructor may answer NULL, everything else has to be made
 * good later: when memory is there again the work gets done. Policy and handover allocate when they
 * are made, and the parsers of certificates, tokens and environments never do: "makers" has the
 * former.
 *
 * Linked with --wrap for malloc, calloc and realloc (Makefile); SQLite's allocations fail through
 * its own interface. CASE=name runs one of them, N=n one allocation of it. */
#include <sodium.h>
#include <sqlite3.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include "overlay/session/mesh.h"
#include "overlay/bulk/stream.h"
#include "overlay/switch/switch.h"
#include "peer/base/array.h"
#include "peer/base/err.h"
#include "peer/base/store.h"
#include "peer/daemon/core/events.h"
#include "policy/handover/handover.h"
#include "policy/policy.h"
#include "tests/sim/engine/seeds.h"
#include "tests/sim/engine/tools.h"
#include "tests/unit/gossip/trusting.h"
#include "tests/unit/overlay/bulk/stream_feed.h"
#include "tests/unit/overlay/members.h"

static unsigned long counted, fail_at, fail_for;
static bool armed;

static bool fails(void)
{
    if (!armed)
        return false;
    counted++;
    return fail_at && counted >= fail_at && counted < fail_at + fail_for;
}

STAND_IN(void *, malloc, size_t n)
{
    return fails() ? NULL : __real_malloc(n);
}

STAND_IN(void *, calloc, size_t n, size_t size)
{
    return fails() ? NULL : __real_calloc(n, size);
}

STAND_IN(void *, realloc, void *p, size_t n)
{
    return fails() ? NULL : __real_realloc(p, n);
}

/* Did an allocation fail already in this run? */
static bool failed_one(void)
{
    return fail_at && counted >= fail_at;
}

#define WALL (INT64_C(1700000000) * VI_SEC)

/* ---- two gossip peers get to know each other, their summaries and a record ------------------- */

static struct gossip_config gc[2];
static struct gossip *gg[2];
static vi_time now;

static bool g_accept(void *arg, uint8_t kind, const struct vi_id *key, const struct vi_id *origin,
                     uint64_t version, const uint8_t *bytes, size_t len)
{
    (void)arg, (void)kind, (void)key, (void)origin, (void)version, (void)bytes;
    return len > 0;
}

static void g_configure(unsigned i)
{
    struct gossip_config *c = &gc[i];
    trusting_config(c, (uint8_t)(i + 1));
    c->addr.len = 1;
    c->addr.b[0] = (uint8_t)i;
    c->name[0] = (char)('a' + i);
    c->cert[0] = 'c';
    c->cert_len = 1;
    c->accept = g_accept;
}

static void g_drain(void)
{
    static uint8_t data[GOSSIP_DATAGRAM_MAX];
    for (unsigned i = 0, quiet = 0; quiet < 2; i ^= 1) {
        const struct gossip_effect *fx = gossip_effect(gg[i]);
        struct gossip_event ev = {.kind = GOSSIP_EV_DATAGRAM,
                                  .datagram = {.from = gc[i].id, .data = data}};
        quiet = fx ? 0 : quiet + 1;
        if (!fx || fx->kind != GOSSIP_FX_SEND || !vi_id_equal(&fx->id, &gc[i ^ 1].id))
            continue;
        memcpy(data, fx->data, fx->len);
        ev.datagram.len = fx->len;
        gossip_step(gg[i ^ 1], now, &ev);
    }
}

/* The owner's own words, said again until they are taken. */
static void g_tell(unsigned i)
{
    struct gossip_event seed = {.kind = GOSSIP_EV_SEED,
                                .seed = {.id = gc[i ^ 1].id, .addr = gc[i ^ 1].addr}};
    struct gossip_event sum = {.kind = GOSSIP_EV_SET_SUMMARY,
                               .summary = {.bytes = (const uint8_t *)"load", .len = 4}};
    struct gossip_event rec = {.kind = GOSSIP_EV_SET_RECORD,
                               .record = {.kind = 3,
                                          .key = gc[i].id,
                                          .origin = gc[i].id,
                                          .version = 1,
                                          .bytes = (const uint8_t *)"record",
                                          .len = 6}};
    struct gossip_event *all[] = {&seed, &sum, &rec};
    for (unsigned k = 0; k < 3; k++)
        for (unsigned tries = 0; gossip_step(gg[i], now, all[k]) == VI_ENOMEM && tries < 20;
             tries++)
            ;
}

static bool g_done(void)
{
    for (unsigned i = 0; i < 2; i++) {
        struct gossip_record r;
        struct gossip_summary s;
        size_t pos = 0;
        unsigned sums = 0;
        while (gossip_summary_next(gg[i], now, &pos, &s))
            sums++;
        if (gossip_alive(gg[i]) != 2 || sums != 2 ||
            !gossip_record_get(gg[i], 3, &gc[i ^ 1].id, &r))
            return false;
    }
    return true;
}

static bool gossip_case(void)
{
    struct vi_rng rng;
    bool done = false;
    vi_rng_seed(&rng, 5);
    now = VI_SEC;
    for (unsigned i = 0; i < 2; i++) {
        g_configure(i);
        gg[i] = gossip_new(&gc[i], &rng, now);
    }
    if (!gg[0] || !gg[1]) {
        done = failed_one();
        goto out;
    }
    g_tell(0);
    g_tell(1);
    for (unsigned turn = 0; turn < 5000 && !done && now < 300 * VI_SEC; turn++) {
        struct gossip_event tick = {.kind = GOSSIP_EV_TICK};
        vi_time a = gossip_deadline(gg[0]), b = gossip_deadline(gg[1]);
        vi_time next = a < b ? a : b;
        if (next > now)
            now = next;
        for (unsigned i = 0; i < 2; i++)
            if (gossip_deadline(gg[i]) <= now)
                gossip_step(gg[i], now, &tick);
        g_drain();
        done = g_done();
    }
out:
    gossip_free(gg[0]);
    gossip_free(gg[1]);
    return done;
}

/* ---- two mesh peers shake hands and speak ---------------------------------------------------- */

/* All that waits among n meshes is delivered. Of three, the last two can't reach each other
 * directly, and only their messages count. Returns how many messages came. */
static unsigned m_deliver(struct mesh *m[], unsigned n)
{
    static uint8_t data[2048];
    unsigned came = 0;
    for (unsigned i = 0, quiet = 0; quiet < n; i = (i + 1) % n) {
        const struct mesh_effect *fx = mesh_effect(m[i]);
        struct mesh_event ev = {.kind = MESH_EV_DATAGRAM,
                                .datagram = {.from = address_of(i), .data = data}};
        unsigned to = fx && fx->kind == MESH_FX_DATAGRAM ? fx->addr.ip[3] : n;
        quiet = fx ? 0 : quiet + 1;
        came += fx && fx->kind == MESH_FX_DELIVER &&
                (n < MEMBERS || (i && !vi_id_equal(&fx->peer, &id[0])));
        if (to >= n || fx->len > sizeof data || (i && to))
            continue;
        memcpy(data, fx->data, fx->len);
        ev.datagram.len = fx->len;
        (void)mesh_step(m[to], now, &ev);
    }
    return came;
}

static void m_do(struct mesh *m, unsigned kind, unsigned to)
{
    struct mesh_event ev = {.kind = kind};
    if (kind == MESH_EV_CONNECT) {
        ev.connect.peer = id[to];
        ev.connect.x = x[to];
        ev.connect.addr = address_of(to);
    } else if (kind == MESH_EV_SEND) {
        ev.send.peer = id[to];
        ev.send.channel = 1;
        ev.send.data = (const uint8_t *)"hello";
        ev.send.len = 5;
    }
    (void)mesh_step(m, now, &ev);
}

/* Two speak to each other: directly, or of three the last two through the first. */
static bool meshes_speak(unsigned n, uint64_t seed)
{
    struct mesh *m[MEMBERS] = {NULL};
    struct vi_rng rng;
    unsigned came = 0, a = n - 2, b = n - 1;
    bool made = true;
    vi_rng_seed(&rng, seed);
    now = 50 * VI_SEC;
    for (unsigned i = 0; i < n; i++)
        made &= (m[i] = mesh_new(&cfg[i], &rng, now)) != NULL;

    for (unsigned turn = 0; made && came < 6 && turn < 200 * (n - 1); turn++) {
        now += VI_SEC / 2;
        for (unsigned i = 0; i < n; i++) {
            m_do(m[i], MESH_EV_TICK, 0);
            if (i < a)
                continue;
            if (n == MEMBERS)
                m_do(m[i], MESH_EV_CONNECT, 0);
            if (n == MEMBERS || i == a)
                m_do(m[i], MESH_EV_CONNECT, a + b - i);
            m_do(m[i], MESH_EV_SEND, a + b - i);
        }
        came += m_deliver(m, n);
    }

    for (unsigned i = 0; i < n; i++)
        mesh_free(m[i]);
    return made ? came >= 6 : failed_one();
}

static bool mesh_case(void)
{
    return meshes_speak(2, 6);
}

static bool relay_case(void)
{
    return meshes_speak(MEMBERS, 9);
}

/* ---- a bulk stream of 300 kB ----------------------------------------------------------------- */

static bool stream_case(void)
{
    static uint8_t plain[300000], got[sizeof plain];
    struct stream *s[2];
    struct vi_rng rng;
    size_t said = 0, came = 0;
    bool done = false, bad = false, ended = false;
    vi_rng_seed(&rng, 7);
    for (size_t i = 0; i < sizeof plain; i++)
        plain[i] = (uint8_t)(i * 31 >> 3);
    now = 50 * VI_SEC;
    s[0] = stream_new(&cfg[0], &rng, x[1], &id[1], "purpose", 7, now);
    s[1] = stream_new(&cfg[1], &rng, NULL, NULL, NULL, 0, now);
    if (!s[0] || !s[1])
        bad = true;
    for (unsigned turn = 0; !bad && !done && turn < 2000; turn++) {
        for (unsigned i = 0; i < 2 && !bad; i++) {
            size_t n, used;
            const uint8_t *p = stream_pending(s[i], &n);
            struct stream_event ev;
            while (p && n && !bad) {
                stream_feed(s[i ^ 1], p, n, &used, &ev);
                stream_sent(s[i], used);
                if (ev.kind == STREAM_FAILED)
                    bad = true;
                if (ev.kind == STREAM_DATA && came + ev.len <= sizeof got) {
                    memcpy(got + came, ev.data, ev.len);
                    came += ev.len;
                }
                p = bad ? NULL : stream_pending(s[i], &n);
            }
        }
        if (!bad && said < sizeof plain) {
            size_t used = 0;
            int err = stream_write(s[0], plain + said, sizeof plain - said, &used);
            said += used;
            bad = err == VI_ENOMEM ? false : err && err != VI_EAGAIN && err != VI_ESTATE;
        } else if (!bad && !ended)
            ended = stream_end(s[0]) == 0;
        done = came == sizeof plain;
    }
    stream_free(s[0]);
    stream_free(s[1]);
    /* a stream may break for want of memory; it never says that it is whole when it isn't */
    return done ? memcmp(plain, got, sizeof plain) == 0 : bad && failed_one();
}

/* ---- two switches ---------------------------------------------------------------------------- */

static bool no_key(void *arg, const struct vi_id *peer, uint8_t pk[32])
{
    (void)arg, (void)peer, (void)pk;
    return false;
}

static bool knows_mac(struct vswitch *s, struct switch_table *t, const struct vi_id *env,
                      const uint8_t mac[6])
{
    struct switch_place p;
    unsigned pos = 0;
    bool book = false;
    while (switch_place_next(s, env, &pos, &p))
        book |= memcmp(p.mac, mac, 6) == 0;
    for (unsigned i = 0; t && i < SWITCH_ENVS; i++)
        if (t->envs[i] && vi_id_equal(&t->envs[i]->env, env))
            return book && switch_table_find(t->envs[i], mac);
    return false;
}

static bool switch_case(void)
{
    static const uint8_t mac[2][1][6] = {{{2, 0, 0, 0, 0, 1}}, {{2, 0, 0, 0, 0, 2}}};
    struct vi_id host[2], env, guest[2];
    struct vswitch *s[2];
    struct switch_table *t[2] = {NULL, NULL};
    bool done = false;
    memset(env.b, 9, sizeof env.b);
    for (unsigned i = 0; i < 2; i++) {
        struct switch_config c = {.first_counter = 1, .key_of = no_key};
        memset(host[i].b, (int)i + 1, sizeof host[i].b);
        memset(guest[i].b, (int)i + 11, sizeof guest[i].b);
        c.self = host[i];
        s[i] = switch_new(&c, now = VI_SEC);
    }
    if (!s[0] || !s[1])
        done = failed_one();
    for (unsigned turn = 0; s[0] && s[1] && !done && turn < 60; turn++) {
        now += VI_SEC / 2;
        for (unsigned i = 0; i < 2; i++) {
            struct switch_event tick = {.kind = SWITCH_EV_TICK};
            struct switch_event ev = {.kind = SWITCH_EV_ENV, .env = env, .on = true};
            const struct switch_effect *fx;
            switch_step(s[i], now,
                        &ev); /* as the daemon does: again with every look at the guests */
            ev = (struct switch_event){
                .kind = SWITCH_EV_PARTICIPANTS, .env = env, .peers = &host[i ^ 1], .n = 1};
            switch_step(s[i], now, &ev);
            ev = (struct switch_event){.kind = SWITCH_EV_LOCAL,
                                       .env = env,
                                       .guest = guest[i],
                                       .on = true,
                                       .epoch = 1,
                                       .macs = mac[i],
                                       .n = 1};
            switch_step(s[i], now, &ev);
            switch_step(s[i], now, &tick);
            while ((fx = switch_effect(s[i]))) {
                static struct switch_effect copy;
                struct switch_event msg = {.kind = SWITCH_EV_MESSAGE, .peer = host[i]};
                copy = *fx;
                msg.data = copy.data;
                msg.len = copy.len;
                if (copy.kind == SWITCH_FX_TABLE) {
                    switch_table_free(t[i]);
                    t[i] = copy.table;
                } else if (copy.kind == SWITCH_FX_SEND)
                    switch_step(s[i ^ 1], now, &msg);
            }
        }
        done = knows_mac(s[0], t[0], &env, mac[1][0]) && knows_mac(s[1], t[1], &env, mac[0][0]);
    }
    for (unsigned i = 0; i < 2; i++) {
        switch_table_free(t[i]);
        switch_free(s[i]);
    }
    return done;
}

/* ---- the store, SQLite's own memory included ------------------------------------------------- */

static sqlite3_mem_methods real_memory;

static void *sql_malloc(int n)
{
    return fails() ? NULL : real_memory.xMalloc(n);
}

static void *sql_realloc(void *p, int n)
{
    return fails() ? NULL : real_memory.xRealloc(p, n);
}

static void fail_sqlite_too(void)
{
    sqlite3_mem_methods m;
    sqlite3_config(SQLITE_CONFIG_GETMALLOC, &real_memory);
    m = real_memory;
    m.xMalloc = sql_malloc;
    m.xRealloc = sql_realloc;
    sqlite3_config(SQLITE_CONFIG_MALLOC, &m);
}

static bool count_record(void *arg, const struct vi_id *key, const void *record, size_t len)
{
    unsigned *n = arg;
    (void)key;
    *n += len == 6 && memcmp(record, "record", 6) == 0;
    return true;
}

/* What was said to be on the disk is there afterwards. One of which that wasn't said may be there,
 * too: memory can fail after the commit; who is told of an error writes again. */
static bool store_case(void)
{
    char dir[] = "/tmp/violin-oom-XXXXXX", file[64], why[256];
    struct vi_id key;
    unsigned put = 0, have = 0;
    struct store *s;
    bool ok = true, was = armed;
    memset(key.b, 3, sizeof key.b);
    if (!mkdtemp(dir))
        return false;
    s = store_open(dir, why, sizeof why);
    for (unsigned i = 0; s && i < 3; i++)
        put += store_journal_put(s, &key, "record", 6) == 0;
    if (!s)
        ok = failed_one();
    store_close(s);
    armed = false;
    s = store_open(dir, why, sizeof why);
    ok = ok && s && store_journal_each(s, count_record, &have) == 0 && have >= put && have <= 3 &&
         (put == 3 || failed_one());
    store_close(s);
    armed = was;
    snprintf(file, sizeof file, "%s/violin.db", dir);
    unlink(file);
    snprintf(file, sizeof file, "%s/violin.db-journal", dir);
    unlink(file);
    return rmdir(dir) == 0 && ok;
}

/* ---- those that allocate when they are made only --------------------------------------------- */

static bool makers_case(void)
{
    struct policy_config pc;
    struct handover_config hc = {.key_of = no_key};
    struct vi_rng rng;
    struct policy *p;
    struct handovers *h;
    struct events *e;
    bool ok;
    vi_rng_seed(&rng, 8);
    policy_config_init(&pc);
    p = policy_new(&pc, &rng, now);
    h = handovers_new(&hc, &rng, now);
    e = events_new(16);
    ok = (p && h && e) || failed_one();
    policy_free(p);
    handovers_free(h);
    events_free(e);
    return ok;
}

/* ---- */

static bool run(const char *name, bool (*work)(void), unsigned long at, unsigned long for_n)
{
    bool ok;
    counted = 0;
    fail_at = at;
    fail_for = for_n;
    armed = true;
    ok = work();
    armed = false;
    tally(ok, "CASE=%s N=%lu: not done, %lu from the %luth allocation on failed", name, at, for_n,
          at);
    return counted >= at; /* it struck */
}

int main(void)
{
    static const struct {
        const char *name;
        bool (*work)(void);
    } cases[] = {{"gossip", gossip_case}, {"mesh", mesh_case},     {"relay", relay_case},
                 {"stream", stream_case}, {"switch", switch_case}, {"store", store_case},
                 {"makers", makers_case}};
    const char *only = getenv("CASE"), *n = getenv("N");
    if (sodium_init() < 0)
        return 1;
    make_members(WALL, 0);
    fail_sqlite_too();
    for (unsigned i = 0; i < ARRAY_SIZE(cases); i++) {
        unsigned long at = 0;
        if (only && strcmp(only, cases[i].name) != 0)
            continue;
        if (n) {
            run(cases[i].name, cases[i].work, strtoul(n, NULL, 10), 1);
            continue;
        }
        run(cases[i].name, cases[i].work, 0, 0);
        for (at = 1; at < 5000 && run(cases[i].name, cases[i].work, at, 1); at++)
            if (!run(cases[i].name, cases[i].work, at, 5))
                break;
        printf("  %-8s each of %lu allocations failed\n", cases[i].name, at - 1);
    }
    return tally_end("oom");
}
