/* Writes and reads a struct by its table. See codec.h.
 *
 * `base` is where the struct begins. For the nth element of an array it is moved on by n elements,
 * so that the fields of the first element find those of the nth. */
#include "peer/base/codec.h"

#include <string.h>

#include "peer/base/assert.h"
#include "peer/base/err.h"

/* ---- members ---- */

static uint64_t load(const uint8_t *base, struct codec_member m)
{
    const void *p = base + m.offset;
    switch (m.size) {
    case 1: return *(const uint8_t *)p;
    case 2: return *(const uint16_t *)p;
    case 4: return *(const uint32_t *)p;
    default: return *(const uint64_t *)p;
    }
}

static int64_t load_signed(const uint8_t *base, struct codec_member m)
{
    return m.size == 4 ? (int32_t)load(base, m) : (int64_t)load(base, m);
}

static void store(uint8_t *base, struct codec_member m, uint64_t value)
{
    void *p = base + m.offset;
    switch (m.size) {
    case 1: *(uint8_t *)p = (uint8_t)value; break;
    case 2: *(uint16_t *)p = (uint16_t)value; break;
    case 4: *(uint32_t *)p = (uint32_t)value; break;
    default: *(uint64_t *)p = value; break;
    }
}

static bool is_chosen(const struct codec_field *f, const uint8_t *base)
{
    uint64_t value = load(base, f->count);
    return value < 64 && f->max & IS(value);
}

static bool all_zero(const uint8_t *p, size_t len)
{
    return len == 0 || (p[0] == 0 && !memcmp(p, p + 1, len - 1));
}

static bool is_nil(const struct codec_field *f, const uint8_t *base)
{
    if (f->type == FIELD_NIL_IF_ZERO)
        return all_zero(base + f->at.offset, f->at.size);
    return load(base, f->count) == (f->type == FIELD_NIL_IF);
}

static bool are_empty(const struct codec_field *fields, const uint8_t *base)
{
    bool empty = true;
    for (const struct codec_field *f = fields; f->type && empty; f++) {
        if (f->type == FIELD_WHEN)
            empty = !is_chosen(f, base) || are_empty(f->inner, base);
        else if (f->count.size)
            empty = !load(base, f->count);
        else if (f->type == FIELD_TEXT)
            empty = !base[f->at.offset];
        else if (f->type == FIELD_STRUCT)
            empty = are_empty(f->codec->fields, base + f->at.offset);
        else if (f->at.size)
            empty = all_zero(base + f->at.offset, f->at.size);
        else
            empty = !f->inner || are_empty(f->inner, base);
    }
    return empty;
}

/* ---- writing ---- */

static uint32_t write_fields(struct vi_writer *w, const struct codec_field *f, const uint8_t *base);

/* How many elements are in use; 0 and an error if that is more than there are. */
static size_t used(struct vi_writer *w, const struct codec_field *f, const uint8_t *base)
{
    uint64_t n = f->count.size ? load(base, f->count) : f->at.size / f->unit;
    if (n <= (f->type == FIELD_VIEW ? f->max : f->at.size / f->unit))
        return (size_t)n;

    w->err = VI_EINVAL;
    return 0;
}

static void write_number(struct vi_writer *w, const struct codec_field *f, const uint8_t *base)
{
    uint64_t value = load(base, f->at);
    bool negative = f->is_signed && load_signed(base, f->at) < 0;
    if (f->type == FIELD_CLAMPED && negative)
        vi_write_uint(w, 0);
    else if (f->type == FIELD_CLAMPED && value > f->max)
        vi_write_uint(w, f->max);
    else if (negative)
        vi_write_int(w, load_signed(base, f->at) / f->unit);
    else
        vi_write_uint(w, value / f->unit);
}

static void write_parts(struct vi_writer *w, const struct codec_field *f, const uint8_t *base)
{
    double parts = *(const double *)(const void *)(base + f->at.offset) * f->unit;
    if (f->type == FIELD_ROUNDED)
        parts += 0.5;
    vi_write_int(w, parts > -0x1p62 && parts < 0x1p62 ? (int64_t)parts : INT64_MAX);
}

static void write_flags(struct vi_writer *w, const struct codec_field *f, const uint8_t *base)
{
    uint64_t flags = 0;
    for (unsigned bit = 0; f->inner[bit].type; bit++)
        flags |= load(base, f->inner[bit].at) << bit;
    vi_write_uint(w, flags);
}

static void write_value(struct vi_writer *w, const struct codec_field *f, const uint8_t *base)
{
    const void *member = base + f->at.offset;
    switch (f->type) {
    case FIELD_CONST:
    case FIELD_VERSION: vi_write_uint(w, f->max); break;
    case FIELD_LABEL: vi_write_str(w, f->label); break;
    case FIELD_VERSIONS:
    case FIELD_NUMBER:
    case FIELD_CLAMPED: write_number(w, f, base); break;
    case FIELD_PARTS:
    case FIELD_ROUNDED: write_parts(w, f, base); break;
    case FIELD_BOOL: vi_write_bool(w, *(const bool *)member); break;
    case FIELD_FLAGS: write_flags(w, f, base); break;
    case FIELD_TEXT: vi_write_strn(w, member, strnlen(member, f->at.size - 1)); break;
    case FIELD_BYTES: vi_write_bin(w, member, f->at.size); break;
    case FIELD_BIN: vi_write_bin(w, member, used(w, f, base) * f->unit); break;
    case FIELD_VIEW: vi_write_bin(w, *(const uint8_t *const *)member, used(w, f, base)); break;
    case FIELD_TUPLE:
        vi_open_array(w);
        vi_close_with(w, write_fields(w, f->inner, base));
        break;
    case FIELD_OR_NIL:
    case FIELD_NIL_IF:
    case FIELD_NIL_IF_ZERO:
        if (is_nil(f, base))
            vi_write_nil(w);
        else
            write_fields(w, f->inner, base);
        break;
    default: vi_write_nil(w); break;
    }
}

static uint32_t write_elements(struct vi_writer *w, const struct codec_field *f,
                               const uint8_t *base)
{
    uint32_t values = 0;
    for (size_t i = 0, n = used(w, f, base); i < n && !w->err; i++)
        values += write_fields(w, f->inner, base + i * f->unit);
    return values;
}

static uint32_t write_field(struct vi_writer *w, const struct codec_field *f, const uint8_t *base)
{
    bool there = true;
    switch (f->type) {
    case FIELD_CUSTOM: f->write(w, base + f->at.offset); return f->unit;
    case FIELD_STRUCT: return write_fields(w, f->codec->fields, base + f->at.offset);
    case FIELD_REST:
    case FIELD_EACH: return write_elements(w, f, base);
    case FIELD_LATER: return 0;
    case FIELD_WHEN: there = is_chosen(f, base); break;
    case FIELD_OPTIONAL: there = !are_empty(f->inner, base); break;
    case FIELD_OPTIONAL_IF: there = load(base, f->count); break;
    case FIELD_ADDED: break;
    default: write_value(w, f, base); return 1;
    }
    return there ? write_fields(w, f->inner, base) : 0;
}

/* Returns the number of values. */
static uint32_t write_fields(struct vi_writer *w, const struct codec_field *f, const uint8_t *base)
{
    uint32_t values = 0;
    for (; f->type && !w->err; f++)
        values += write_field(w, f, base);
    return values;
}

void codec_write(struct vi_writer *w, const struct codec *c, const void *from)
{
    write_fields(w, c->fields, from);
}

int codec_encode(const struct codec *c, const void *from, uint8_t *out, size_t cap)
{
    struct vi_writer w;
    vi_writer_init(&w, out, cap < c->bytes_max ? cap : c->bytes_max);
    codec_write(&w, c, from);
    return w.err ? w.err : (int)w.len;
}

int codec_encode_len(const struct codec *c, const void *from, uint8_t *out, size_t cap, size_t *len)
{
    int n = codec_encode(c, from, out, cap);
    *len = n < 0 ? 0 : (size_t)n;
    return n < 0 ? n : 0;
}

size_t codec_encode_fitting(const struct codec *c, const void *from, uint8_t *out, size_t cap)
{
    int len = codec_encode(c, from, out, cap);
    VI_ASSERT(len > 0);
    return (size_t)len;
}

/* ---- reading ---- */

/* The tuple that is being read. Outside of any, values follow each other up to the end. */
struct tuple {
    struct vi_reader *r;
    uint32_t left;
};
#define NO_TUPLE UINT32_MAX

static void read_fields(struct tuple *t, const struct codec_field *f, uint8_t *base);

static void require(struct vi_reader *r, bool holds)
{
    if (!holds && !r->err)
        r->err = VI_EPROTO;
}

static bool has_more(const struct tuple *t)
{
    return !t->r->err && (t->left == NO_TUPLE ? t->r->p < t->r->end : t->left > 0);
}

static void count_value(struct tuple *t)
{
    require(t->r, t->left > 0);
    if (t->left != NO_TUPLE && t->left > 0)
        t->left--;
}

static uint64_t read_bounded(struct vi_reader *r, const struct codec_field *f)
{
    uint64_t value;
    if (f->min < 0)
        return (uint64_t)vi_read_int(r, f->min, (int64_t)f->max);

    value = vi_read_uint(r, f->max);
    require(r, value >= (uint64_t)f->min);
    return value;
}

static uint64_t read_version(struct vi_reader *r, const struct codec_field *f, uint64_t oldest)
{
    uint64_t version = vi_read_uint(r, UINT32_MAX);
    if (!r->err && (version < oldest || version > f->max))
        r->err = f->type == FIELD_CONST ? VI_EPROTO : VI_EVERSION;
    return version;
}

static void read_flags(struct vi_reader *r, const struct codec_field *f, uint8_t *base)
{
    uint64_t flags = vi_read_uint(r, f->max);
    for (unsigned bit = 0; f->inner[bit].type; bit++)
        store(base, f->inner[bit].at, flags >> bit & 1);
}

static void read_bin(struct vi_reader *r, const struct codec_field *f, uint8_t *base)
{
    size_t len;
    const uint8_t *bytes = vi_read_bin(r, f->type == FIELD_VIEW ? f->max : f->at.size, &len);
    if (f->type == FIELD_VIEW) {
        memcpy(base + f->at.offset, &bytes, sizeof bytes);
        store(base, f->count, len);
        return;
    }

    require(r, len % f->unit == 0);
    memcpy(base + f->at.offset, bytes, len);
    store(base, f->count, len / f->unit);
}

static void read_tuple(struct vi_reader *r, const struct codec_field *f, uint8_t *base)
{
    struct tuple inner = {r, vi_read_array(r, NO_TUPLE - 1)};
    read_fields(&inner, f->inner, base);
    require(r, inner.left == 0);
}

static void read_or_nil(struct vi_reader *r, const struct codec_field *f, uint8_t *base)
{
    bool nil = vi_read_peek(r) == VI_WIRE_NIL;
    if (f->type != FIELD_NIL_IF_ZERO)
        store(base, f->count, nil == (f->type == FIELD_NIL_IF));

    if (nil)
        vi_read_nil(r);
    else
        read_fields(&(struct tuple){r, 1}, f->inner, base);
    require(r, nil == is_nil(f, base));
}

static void read_value(struct vi_reader *r, const struct codec_field *f, uint8_t *base)
{
    void *member = base + f->at.offset;
    switch (f->type) {
    case FIELD_CONST:
    case FIELD_VERSION: read_version(r, f, f->max); break;
    case FIELD_VERSIONS: store(base, f->at, read_version(r, f, (uint64_t)f->min)); break;
    case FIELD_LABEL: require(r, vi_read_key(r, f->label)); break;
    case FIELD_NUMBER:
    case FIELD_CLAMPED: store(base, f->at, read_bounded(r, f) * f->unit); break;
    case FIELD_PARTS:
    case FIELD_ROUNDED: *(double *)member = (double)(int64_t)read_bounded(r, f) / f->unit; break;
    case FIELD_BOOL: *(bool *)member = vi_read_bool(r); break;
    case FIELD_FLAGS: read_flags(r, f, base); break;
    case FIELD_TEXT:
        vi_read_cstr(r, member, f->at.size);
        require(r, !f->text_ok || f->text_ok(member));
        break;
    case FIELD_BYTES: vi_read_bytes(r, member, f->at.size); break;
    case FIELD_BIN:
    case FIELD_VIEW: read_bin(r, f, base); break;
    case FIELD_TUPLE: read_tuple(r, f, base); break;
    case FIELD_OR_NIL:
    case FIELD_NIL_IF:
    case FIELD_NIL_IF_ZERO: read_or_nil(r, f, base); break;
    default: vi_read_nil(r); break;
    }
}

static void read_elements(struct tuple *t, const struct codec_field *f, uint8_t *base)
{
    size_t n = 0;
    while (n < f->at.size / f->unit && (f->type == FIELD_EACH || has_more(t)))
        read_fields(t, f->inner, base + n++ * f->unit);
    if (f->type == FIELD_REST)
        store(base, f->count, n);
}

static void read_field(struct tuple *t, const struct codec_field *f, uint8_t *base)
{
    bool there = f->type == FIELD_WHEN ? is_chosen(f, base) : has_more(t);
    switch (f->type) {
    case FIELD_CUSTOM:
        for (uint32_t i = 0; i < f->unit; i++)
            count_value(t);
        f->read(t->r, base + f->at.offset);
        return;
    case FIELD_STRUCT: read_fields(t, f->codec->fields, base + f->at.offset); return;
    case FIELD_REST:
    case FIELD_EACH: read_elements(t, f, base); return;
    case FIELD_LATER:
        for (; has_more(t); count_value(t))
            vi_read_skip(t->r);
        return;
    case FIELD_OPTIONAL_IF: store(base, f->count, there); break;
    case FIELD_WHEN:
    case FIELD_OPTIONAL:
    case FIELD_ADDED: break;
    default:
        count_value(t);
        read_value(t->r, f, base);
        return;
    }
    if (there)
        read_fields(t, f->inner, base);
}

static void read_fields(struct tuple *t, const struct codec_field *f, uint8_t *base)
{
    for (; f->type && !t->r->err; f++)
        read_field(t, f, base);
}

void codec_read(struct vi_reader *r, const struct codec *c, void *into)
{
    memset(into, 0, c->size);
    read_fields(&(struct tuple){r, NO_TUPLE}, c->fields, into);
    if (r->err)
        memset(into, 0, c->size);
}

int codec_decode(const struct codec *c, void *into, const uint8_t *data, size_t len)
{
    struct vi_reader r;
    vi_reader_init(&r, data, len);
    require(&r, len <= c->bytes_max);
    codec_read(&r, c, into);
    return !r.err && vi_read_end(&r) ? codec_refuse(c, into, r.err) : r.err;
}

int codec_refuse(const struct codec *c, void *into, int err)
{
    memset(into, 0, c->size);
    return err;
}
