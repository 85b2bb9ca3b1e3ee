/* The tables of codec.h: the bytes they make, what they refuse, and that any struct comes back. */
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "peer/base/codec.h"
#include "peer/base/err.h"
#include "peer/base/rng.h"
#include "tests/unit/unit.h"

struct point {
    uint16_t x;
    int y;
};

struct sample {
    enum { PLAIN, NAMED } kind;
    uint64_t kb;
    double share;
    bool a, b, has_key;
    char name[8];
    uint8_t key[2], macs[2][3];
    size_t n_macs;
    unsigned n;
    struct point point[3];
    uint32_t extra;
    char note[4];
};

/* clang-format off */
static const struct codec point_fields = CODEC(point, CODEC_UNBOUNDED,
    F_ANY(point, x),
    F_RANGE(point, y, -5, 5));

static const struct codec sample_codec = CODEC(sample, 80, F_TUPLE(
    F_VERSION(1),
    F_UINT(sample, kind, NAMED),
    F_WHEN(sample, kind, IS(NAMED), F_TEXT(sample, name)),
    F_UNITS(sample, kb, 1024, 100),
    F_ROUNDED(sample, share, 4, 4),
    F_FLAGS(7, F_BOOL(sample, a), F_BOOL(sample, b)),
    F_OR_NIL(sample, has_key, F_BYTES(sample, key)),
    F_BIN(sample, macs, n_macs),
    F_LIST(sample, point, n, F_STRUCT(sample, point[0], point_fields)),
    F_OPTIONAL(F_ANY(sample, extra), F_OPTIONAL(F_TEXT(sample, note)))));

static const struct codec open_codec = CODEC(point, CODEC_UNBOUNDED, F_TUPLE(
    F_CLAMPED(point, y, 5),
    F_ADDED(F_ANY(point, x)),
    F_LATER));
/* clang-format on */

#define BYTES(text) (const uint8_t *)(text), sizeof(text) - 1

static void encodes(const struct codec *c, const void *from, const uint8_t *bytes, size_t len)
{
    uint8_t out[128];
    assert_int_equal(codec_encode(c, from, out, sizeof out), len);
    assert_memory_equal(out, bytes, len);
    assert_int_equal(codec_encode(c, from, out, len - 1), VI_EFULL);
}

static void refuses(int err, const uint8_t *bytes, size_t len)
{
    static const struct sample zero;
    struct sample s;
    memset(&s, 1, sizeof s);
    assert_int_equal(codec_decode(&sample_codec, &s, bytes, len), err);
    assert_memory_equal(&s, &zero, sizeof s);
}

static void the_bytes_are_plain_msgpack(void **state)
{
    struct sample s = {.kb = 2047, .share = 0.4, .b = true, .name = "unsaid"};
    (void)state;
    encodes(&sample_codec, &s, BYTES("\x98\1\0\1\2\2\xc0\xc4\0\x90"));

    s = (struct sample){NAMED,         .name = "n",          .has_key = true,
                        .key = {7, 8}, .macs = {{1, 2, 3}},  .n_macs = 1,
                        .n = 1,        .point = {{300, -5}}, .note = "!"};
    encodes(&sample_codec, &s,
            BYTES("\x9b\1\1\xa1n\0\0\0\xc4\2\7\10\xc4\3\1\2\3\x92\xcd\1\x2c\xfb\0\xa1!"));

    s.n = 4;
    assert_int_equal(codec_encode(&sample_codec, &s, (uint8_t[128]){0}, 128), VI_EINVAL);
}

static void what_is_beyond_the_table_is_refused(void **state)
{
    (void)state;
    refuses(VI_EVERSION, BYTES("\x92\2\xc0"));
    refuses(VI_EPROTO, BYTES("\x98\1\2\1\2\2\xc0\xc4\0\x90"));       /* no such kind */
    refuses(VI_EPROTO, BYTES("\x98\1\0\x65\2\2\xc0\xc4\0\x90"));     /* 101 units */
    refuses(VI_EPROTO, BYTES("\x98\1\0\1\2\2\xc0\xc4\1x\x90"));      /* a third of an element */
    refuses(VI_EPROTO, BYTES("\x98\1\0\1\2\2\xc0\xc4\0\x91\1"));     /* half a point */
    refuses(VI_EPROTO, BYTES("\x98\1\0\1\2\2\xc0\xc4\0\x92\1\xfa")); /* -6 */
    refuses(VI_EPROTO, BYTES("\x98\1\0\1\2\2\xc0\xc4\0\x98\1\1\1\1\1\1\1\1")); /* four points */
    refuses(VI_EPROTO, BYTES("\x97\1\0\1\2\2\xc0\xc4\0\x90"));                 /* a field outside */
    refuses(VI_EPROTO, BYTES("\x9b\1\0\1\2\2\xc0\xc4\0\x90\0\xa0\0")); /* an unknown field */
    refuses(VI_EPROTO, BYTES("\x98\1\0\1\2\2\xc0\xc4\0\x90\0"));       /* a byte after it */
}

static void an_open_tuple_reads_older_and_later_ones(void **state)
{
    struct point p = {.y = -1};
    (void)state;
    encodes(&open_codec, &p, BYTES("\x92\0\0"));
    p.y = 6;
    encodes(&open_codec, &p, BYTES("\x92\5\0"));

    assert_int_equal(codec_decode(&open_codec, &p, BYTES("\x91\3")), 0);
    assert_true(p.y == 3 && p.x == 0);
    assert_int_equal(codec_decode(&open_codec, &p, BYTES("\x94\3\4\x91\xc0\xa1x")), 0);
    assert_true(p.y == 3 && p.x == 4);
}

static void draw(struct vi_rng *rng, struct sample *s)
{
    memset(s, 0, sizeof *s);
    s->kind = vi_rng_below(rng, 2);
    memset(s->name, 'a', s->kind == NAMED ? vi_rng_below(rng, sizeof s->name) : 0);
    s->kb = 1024 * vi_rng_below(rng, 101);
    s->share = vi_rng_below(rng, 5) / 4.0;
    s->a = vi_rng_below(rng, 2);
    s->has_key = vi_rng_below(rng, 2);
    vi_rng_bytes(rng, s->key, s->has_key ? sizeof s->key : 0);
    s->n_macs = vi_rng_below(rng, 3);
    vi_rng_bytes(rng, s->macs, s->n_macs * sizeof s->macs[0]);
    for (unsigned n = vi_rng_below(rng, 4); s->n < n; s->n++) {
        s->point[s->n].x = (uint16_t)vi_rng_u64(rng);
        s->point[s->n].y = (int)vi_rng_below(rng, 11) - 5;
    }
    s->extra = vi_rng_below(rng, 2) ? (uint32_t)vi_rng_u64(rng) : 0;
    memset(s->note, 'n', vi_rng_below(rng, 2));
}

/* What was written is read, none of its beginnings is, and a changed byte gives an error or
 * something that is read the same a second time. */
static void any_struct_comes_back(void **state)
{
    uint64_t seed = getenv("SEED") ? strtoull(getenv("SEED"), NULL, 10) : 1;
    struct vi_rng rng;
    (void)state;
    printf("SEED=%llu\n", (unsigned long long)seed);
    vi_rng_seed(&rng, seed);
    for (unsigned round = 0; round < 5000; round++) {
        struct sample s, back;
        uint8_t bytes[80];
        size_t len;
        draw(&rng, &s);
        len = codec_encode_fitting(&sample_codec, &s, bytes, sizeof bytes);
        assert_int_equal(codec_decode(&sample_codec, &back, bytes, len), 0);
        assert_memory_equal(&s, &back, sizeof s);
        refuses(VI_EPROTO, bytes, vi_rng_below(&rng, (uint32_t)len));

        bytes[vi_rng_below(&rng, (uint32_t)len)] = (uint8_t)vi_rng_u64(&rng);
        if (codec_decode(&sample_codec, &s, bytes, len))
            continue;
        len = codec_encode_fitting(&sample_codec, &s, bytes, sizeof bytes);
        assert_int_equal(codec_decode(&sample_codec, &back, bytes, len), 0);
        assert_memory_equal(&s, &back, sizeof s);
    }
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(the_bytes_are_plain_msgpack),
        cmocka_unit_test(what_is_beyond_the_table_is_refused),
        cmocka_unit_test(an_open_tuple_reads_older_and_later_ones),
        cmocka_unit_test(any_struct_comes_back),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
