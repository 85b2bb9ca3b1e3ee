/* Encodes and decodes the messages and records of protected guests. See wire.h. */
#include "policy/survive/wire.h"

#include <string.h>

#include "peer/base/err.h"

#define COUNT_MOST   (UINT64_C(1) << 62) /* so that adding to a count or a time can't overflow */
#define LEASE_MOST   VI_HOUR
#define ENTRY_FIELDS (13 + SURVIVE_STANDBYS)
#define FIELDS_MOST  32

enum field {
    F_NAME,
    F_TOKEN,
    F_ASKED,
    F_LIFE,
    F_STAY,
    F_STAMP,
    F_ENTRY,
    F_BALLOT,
    F_AGREES,
    F_WAIT,
    F_COPY,
    F_FITNESS,
    F_WHY,
    FIELDS
};
#define HAS(field) (1U << F_##field)
#define ABOUT      (HAS(NAME) | HAS(TOKEN) | HAS(STAMP))
#define QUESTION   (ABOUT | HAS(ASKED) | HAS(LIFE))

static const unsigned fields_of[ITEM_KINDS] = {
    [ITEM_HERE] = HAS(LIFE) | HAS(STAY),
    [ITEM_PEEK] = QUESTION,
    [ITEM_PREPARE] = QUESTION | HAS(BALLOT),
    [ITEM_WRITE] = QUESTION | HAS(ENTRY),
    [ITEM_ANSWER] = QUESTION | HAS(STAY) | HAS(ENTRY) | HAS(BALLOT) | HAS(AGREES) | HAS(WAIT),
    [ITEM_JOIN] = ABOUT | HAS(ENTRY) | HAS(COPY),
    [ITEM_INHERIT] = ABOUT | HAS(ENTRY),
    [ITEM_JOINED] = ABOUT | HAS(COPY) | HAS(FITNESS) | HAS(WHY),
};

/* ---- parts ---- */

static void require(struct vi_reader *r, bool holds)
{
    if (!holds)
        r->err = VI_EPROTO;
}

static void read_tuple(struct vi_reader *r, uint32_t n)
{
    require(r, vi_read_array(r, n) == n);
}

static bool read_nil(struct vi_reader *r)
{
    if (vi_read_peek(r) != VI_WIRE_NIL)
        return false;
    vi_read_nil(r);
    return true;
}

/* Another host may have sent the highest count. One more would make a record unreadable. */
static void write_count(struct vi_writer *w, uint64_t count)
{
    vi_write_uint(w, count < COUNT_MOST ? count : COUNT_MOST);
}

static void write_ballot(struct vi_writer *w, const struct survive_ballot *b)
{
    vi_write_array(w, 2);
    write_count(w, b->round);
    vi_write_uint(w, b->nonce);
}

static void read_ballot(struct vi_reader *r, struct survive_ballot *b)
{
    read_tuple(r, 2);
    b->round = vi_read_uint(r, COUNT_MOST);
    b->nonce = vi_read_uint(r, UINT64_MAX);
}

static void write_stamp(struct vi_writer *w, const struct survive_stamp *stamp)
{
    vi_write_array(w, 2);
    write_ballot(w, &stamp->ballot);
    write_count(w, stamp->serial);
}

static void read_stamp(struct vi_reader *r, struct survive_stamp *stamp)
{
    read_tuple(r, 2);
    read_ballot(r, &stamp->ballot);
    stamp->serial = vi_read_uint(r, COUNT_MOST);
}

static void write_copy(struct vi_writer *w, const struct survive_copy *c)
{
    if (vi_id_is_zero(&c->host)) {
        vi_write_nil(w);
        return;
    }
    vi_write_array(w, 2);
    vi_write_id(w, &c->host);
    vi_write_id(w, &c->id);
}

static void read_copy(struct vi_reader *r, struct survive_copy *c)
{
    if (read_nil(r))
        return;
    read_tuple(r, 2);
    vi_read_id(r, &c->host);
    vi_read_id(r, &c->id);
    require(r, !vi_id_is_zero(&c->host));
}

/* ---- entries ---- */

static void write_entry(struct vi_writer *w, const struct survive_entry *e)
{
    vi_write_array(w, ENTRY_FIELDS);
    vi_write_id(w, &e->guest);
    vi_write_id(w, &e->env);
    vi_write_uint(w, e->state);
    write_count(w, e->epoch);
    write_copy(w, &e->owner);
    write_copy(w, &e->heir);
    for (unsigned i = 0; i < SURVIVE_STANDBYS; i++)
        write_copy(w, &e->standby[i]);
    vi_write_bool(w, e->disks);
    vi_write_uint(w, e->recipe);
    vi_write_uint(w, e->order);
    vi_write_int(w, e->lease);
    vi_write_array(w, e->n_seats);
    for (unsigned i = 0; i < e->n_seats; i++) {
        vi_write_array(w, 2);
        vi_write_id(w, &e->seat[i].host);
        vi_write_uint(w, e->seat[i].life);
    }
    vi_write_uint(w, e->sitting);
    vi_write_uint(w, e->coming);
}

static void read_seats(struct vi_reader *r, struct survive_entry *e)
{
    e->n_seats = vi_read_array(r, SURVIVE_SEATS);
    for (unsigned i = 0; i < e->n_seats; i++) {
        read_tuple(r, 2);
        vi_read_id(r, &e->seat[i].host);
        e->seat[i].life = vi_read_uint(r, UINT64_MAX);
        require(r, survive_seat_index(e, &e->seat[i]) == (int)i); /* else it would count twice */
    }
    e->sitting = (unsigned)vi_read_uint(r, UINT8_MAX);
    e->coming = (unsigned)vi_read_uint(r, UINT8_MAX);
    require(r, (e->sitting | e->coming) == (1U << e->n_seats) - 1 &&
                   __builtin_popcount(e->coming) <= SURVIVE_WITNESSES);
}

static void read_entry(struct vi_reader *r, struct survive_entry *e)
{
    read_tuple(r, ENTRY_FIELDS);
    vi_read_id(r, &e->guest);
    vi_read_id(r, &e->env);
    e->state = (enum survive_state)vi_read_uint(r, SURVIVE_ENDED);
    e->epoch = vi_read_uint(r, COUNT_MOST);
    read_copy(r, &e->owner);
    read_copy(r, &e->heir);
    for (unsigned i = 0; i < SURVIVE_STANDBYS; i++)
        read_copy(r, &e->standby[i]);
    e->disks = vi_read_bool(r);
    e->recipe = vi_read_uint(r, UINT64_MAX);
    e->order = (unsigned)vi_read_uint(r, SURVIVE_ORDER_LAST);
    e->lease = vi_read_int(r, 0, LEASE_MOST);
    read_seats(r, e);
}

bool survive_entry_equal(const struct survive_entry *a, const struct survive_entry *b)
{
    uint8_t bytes[2][SURVIVE_ITEM_MAX];
    struct vi_writer w[2];
    for (unsigned i = 0; i < 2; i++) {
        vi_writer_init(&w[i], bytes[i], sizeof bytes[i]);
        write_entry(&w[i], i ? b : a);
    }
    return w[0].len == w[1].len && !memcmp(bytes[0], bytes[1], w[0].len);
}

/* ---- items ---- */

static void write_field(struct vi_writer *w, const struct survive_item *item, enum field f)
{
    switch (f) {
    case F_NAME: vi_write_id(w, &item->name); break;
    case F_TOKEN: vi_write_uint(w, item->token); break;
    case F_ASKED: vi_write_int(w, item->asked); break;
    case F_LIFE: vi_write_uint(w, item->life); break;
    case F_STAY: vi_write_uint(w, item->stay); break;
    case F_STAMP: write_stamp(w, &item->stamp); break;
    case F_ENTRY:
        if (item->has_entry)
            write_entry(w, &item->entry);
        else
            vi_write_nil(w);
        break;
    case F_BALLOT: write_ballot(w, &item->ballot); break;
    case F_AGREES: vi_write_bool(w, item->agrees); break;
    case F_WAIT: vi_write_int(w, item->wait); break;
    case F_COPY: vi_write_id(w, &item->copy); break;
    case F_FITNESS: vi_write_uint(w, item->fitness); break;
    case F_WHY: vi_write_str(w, item->why); break;
    case FIELDS: break;
    }
}

/* The text is another host's, and is shown on terminals. */
static void read_why(struct vi_reader *r, char why[SURVIVE_WHY])
{
    vi_read_cstr(r, why, SURVIVE_WHY);
    for (char *c = why; *c; c++)
        if (*c < ' ' || *c > '~')
            *c = '?';
}

static void read_field(struct vi_reader *r, struct survive_item *item, enum field f)
{
    switch (f) {
    case F_NAME: vi_read_id(r, &item->name); break;
    case F_TOKEN: item->token = vi_read_uint(r, UINT64_MAX); break;
    case F_ASKED: item->asked = (vi_time)vi_read_uint(r, COUNT_MOST); break;
    case F_LIFE: item->life = vi_read_uint(r, UINT64_MAX); break;
    case F_STAY: item->stay = (enum survive_stay)vi_read_uint(r, STAY_STOPPING); break;
    case F_STAMP: read_stamp(r, &item->stamp); break;
    case F_ENTRY:
        item->has_entry = !read_nil(r);
        if (item->has_entry)
            read_entry(r, &item->entry);
        break;
    case F_BALLOT: read_ballot(r, &item->ballot); break;
    case F_AGREES: item->agrees = vi_read_bool(r); break;
    case F_WAIT: item->wait = vi_read_int(r, 0, LEASE_MOST); break;
    case F_COPY: vi_read_id(r, &item->copy); break;
    case F_FITNESS: item->fitness = (enum survive_fitness)vi_read_uint(r, SURVIVE_FIT); break;
    case F_WHY: read_why(r, item->why); break;
    case FIELDS: break;
    }
}

void survive_item_write(struct vi_writer *w, const struct survive_item *item)
{
    unsigned fields = fields_of[item->kind];
    vi_write_array(w, 1 + (uint32_t)__builtin_popcount(fields));
    vi_write_uint(w, item->kind);
    for (enum field f = 0; f < FIELDS; f++)
        if (fields & 1U << f)
            write_field(w, item, f);
}

void survive_item_read(struct vi_reader *r, struct survive_item *item)
{
    uint32_t n = vi_read_array(r, FIELDS_MOST), read = 1;
    uint64_t kind = vi_read_uint(r, UINT8_MAX);
    memset(item, 0, sizeof *item);
    item->kind = kind < ITEM_KINDS ? (enum survive_item_kind)kind : ITEM_UNKNOWN;
    for (enum field f = 0; f < FIELDS; f++)
        if (fields_of[item->kind] & 1U << f) {
            read_field(r, item, f);
            read++;
        }
    require(r, read <= n && (!item->has_entry || (item->stamp.serial && item->entry.n_seats)));
    for (; read < n; read++)
        vi_read_skip(r);
}

/* ---- records: a version, and then the fields ---- */

static void begin_record(struct vi_writer *w, uint8_t *out, const struct survive_stamp *stamp,
                         const struct survive_entry *e)
{
    vi_writer_init(w, out, SURVIVE_RECORD_MAX);
    vi_write_uint(w, SURVIVE_VERSION);
    write_stamp(w, stamp);
    write_entry(w, e);
}

/* False: the record has another version. */
static bool open_record(struct vi_reader *r, struct survive_stamp *stamp, struct survive_entry *e)
{
    if (vi_read_uint(r, UINT8_MAX) != SURVIVE_VERSION && !r->err)
        return false;
    read_stamp(r, stamp);
    read_entry(r, e);
    return true;
}

size_t survive_memory_encode(const struct survive_memory *m, uint8_t out[SURVIVE_RECORD_MAX])
{
    struct vi_writer w;
    begin_record(&w, out, &m->stamp, &m->entry);
    write_ballot(&w, &m->promised);
    vi_write_int(&w, m->lease);
    return w.len;
}

int survive_memory_decode(struct survive_memory *m, const uint8_t *data, size_t len)
{
    struct vi_reader r;
    memset(m, 0, sizeof *m);
    vi_reader_init(&r, data, len);
    if (!open_record(&r, &m->stamp, &m->entry))
        return VI_EVERSION;
    read_ballot(&r, &m->promised);
    m->lease = vi_read_int(&r, 0, LEASE_MOST);
    return vi_read_end(&r);
}

size_t survive_note_encode(const struct survive_note *n, uint8_t out[SURVIVE_RECORD_MAX])
{
    struct vi_writer w;
    begin_record(&w, out, &n->stamp, &n->entry);
    vi_write_id(&w, &n->name);
    vi_write_uint(&w, n->life);
    vi_write_uint(&w, n->role);
    vi_write_bool(&w, n->free);
    vi_write_id(&w, &n->boot);
    vi_write_id(&w, &n->copy);
    vi_write_uint(&w, n->invitation);
    vi_write_id(&w, &n->inherits);
    write_copy(&w, &n->heir);
    vi_write_id(&w, &n->before);
    return w.len;
}

int survive_note_decode(struct survive_note *n, const uint8_t *data, size_t len)
{
    struct vi_reader r;
    memset(n, 0, sizeof *n);
    vi_reader_init(&r, data, len);
    if (!open_record(&r, &n->stamp, &n->entry))
        return VI_EVERSION;
    vi_read_id(&r, &n->name);
    n->life = vi_read_uint(&r, UINT64_MAX);
    n->role = (enum survive_role)vi_read_uint(&r, SURVIVE_DISMISSED);
    n->free = vi_read_bool(&r);
    vi_read_id(&r, &n->boot);
    vi_read_id(&r, &n->copy);
    n->invitation = vi_read_uint(&r, UINT64_MAX);
    vi_read_id(&r, &n->inherits);
    read_copy(&r, &n->heir);
    vi_read_id(&r, &n->before);
    return vi_read_end(&r);
}
