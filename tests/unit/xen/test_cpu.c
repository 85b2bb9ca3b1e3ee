/* CPUs: what keeps a guest from a host and what doesn't, where Xen's features come from, and
 * hostile offers. */
#include <stdio.h>
#include <string.h>

#include <xen/arch-x86/cpufeatureset.h>

#include "peer/base/err.h"
#include "peer/base/rng.h"
#include "peer/base/wire.h"
#include "tests/unit/unit.h"
#include "xen/cpu.h"

static char why[120];

static void set(struct hv_cpu *c, unsigned bit)
{
    c->words[bit / 32] |= 1U << bit % 32;
}

static struct hv_cpu some_cpu(void)
{
    struct hv_cpu c = {.xen = 0x0411,
                       .vendor = {0x756e6547, 0x6c65746e, 0x49656e69},
                       .leaves = {13, 2, 0x80000008},
                       .platform = 1U << 31};
    set(&c, XEN_X86_FEATURE_SSE2);
    set(&c, XEN_X86_FEATURE_AVX2);
    return c;
}

static bool suits(const struct hv_cpu *guest, const struct hv_cpu *most)
{
    why[0] = 0;
    return hv_cpu_suits(guest, most, why, sizeof why);
}

static void test_same_or_more(void **unused)
{
    struct hv_cpu guest = some_cpu(), most = some_cpu();
    (void)unused;
    assert_true(suits(&guest, &most));
    set(&most, XEN_X86_FEATURE_AVX512F);
    most.leaves[1]++;
    most.xen = 0x0414;
    assert_true(suits(&guest, &most));
    assert_string_equal(why, "");
}

static void test_missing_features(void **unused)
{
    static const unsigned more[] = {XEN_X86_FEATURE_AVX512F, XEN_X86_FEATURE_AVX512DQ,
                                    XEN_X86_FEATURE_RTM, XEN_X86_FEATURE_SHA,
                                    XEN_X86_FEATURE_IBRSB};
    struct hv_cpu guest = some_cpu(), most = some_cpu();
    (void)unused;
    set(&guest, more[0]);
    assert_false(suits(&guest, &most));
    assert_string_equal(why, "the CPU there lacks what the guest has: AVX512F");
    for (unsigned i = 1; i < 5; i++)
        set(&guest, more[i]);
    assert_false(suits(&guest, &most));
    assert_string_equal(
        why, "the CPU there lacks what the guest has: RTM, AVX512F, AVX512DQ and 2 more");
    for (size_t cap = 1; cap < 60; cap++) { /* a short buffer only cuts the sentence */
        char small[60];
        assert_false(hv_cpu_suits(&guest, &most, small, cap));
        assert_true(strlen(small) < cap);
    }
}

/* An EPYC Rome and a Milan each have something that the other lacks. */
static void test_a_level_suits_all(void **unused)
{
    struct hv_cpu rome = some_cpu(), milan = some_cpu(), other = {.vendor = {1}}, read;
    char options[HV_LEVEL_TEXT + 32] = "a=b\n";
    (void)unused;
    rome.words[18] = 6; /* TSA_SQ_NO and TSA_L1_NO */
    set(&milan, XEN_X86_FEATURE_VAES);
    set(&milan, XEN_X86_FEATURE_MD_CLEAR);
    milan.leaves[1]++;
    assert_false(suits(&rome, &milan));
    assert_non_null(strstr(why, "`cpuid=no-tsa-sq-no,no-tsa-l1-no`, and restart the guest"));

    struct hv_cpu level = rome, guest = milan;
    hv_cpu_narrow(&level, &milan);
    hv_cpu_narrow(&level, &other);
    assert_true(hv_level_write(options, sizeof options, &milan));
    assert_true(hv_level_write(options, sizeof options, &level));
    assert_true(hv_level_read(strstr(options, HV_OPTION_LEVEL) + strlen(HV_OPTION_LEVEL), &read));
    assert_true(hv_cpu_exceeds(&guest, &read, why, sizeof why));
    assert_string_equal(why, "VAES");

    hv_cpu_narrow(&guest, &read);
    assert_true(suits(&guest, &rome) && suits(&guest, &milan) && suits(&level, &milan));
    assert_true(guest.words[5] == rome.words[5] && guest.words[9] == milan.words[9]);

    uint32_t reg[4] = {9, 9, 9, 9};
    hv_cpu_put_leaf(&guest, 7, 0, reg);
    hv_cpu_take_leaf(&milan, 7, 0, reg);
    assert_memory_equal(&milan, &guest, sizeof guest);
    assert_false(hv_level_read("AAAA\n", &read) || hv_level_read("", &read));
}

enum { EIBRS = 1 << 1, RSBA = 1 << 2, RRSBA = 1 << 19, RFDS_CLEAR = 1 << 28, ITS_NO = 1 << 30 };

/* Xen lets all guests come that have seen a warning, whatever the host's own CPU has. */
static struct hv_offer intel(uint32_t caps, uint32_t more_caps)
{
    struct hv_offer o = {some_cpu(), some_cpu()};

    set(&o.fresh, XEN_X86_FEATURE_ARCH_CAPS);
    o.fresh.words[16] = caps;
    o.fresh.words[17] = more_caps;
    o.most = o.fresh;
    o.most.words[16] |= RSBA | RRSBA | RFDS_CLEAR;
    return o;
}

/* Returns MSR_ARCH_CAPS of a guest that starts on the first host, at the level of both. */
static uint64_t caps_at_level(struct hv_offer first, struct hv_offer second)
{
    struct hv_cpu level = hv_level_of(&first), other = hv_level_of(&second), guest = first.fresh;

    hv_cpu_narrow(&level, &other);
    if (hv_cpu_exceeds(&guest, &level, why, sizeof why))
        hv_cpu_narrow(&guest, &level);
    assert_true(suits(&guest, &first.most) && suits(&guest, &second.most));
    return (uint64_t)guest.words[17] << 32 | guest.words[16];
}

static void test_a_level_has_the_warnings_of_all_hosts(void **unused)
{
    const struct hv_offer haswell = intel(0, 0), skylake = intel(RSBA, 0);
    const struct hv_offer ice_lake = intel(EIBRS, 0);
    const struct hv_offer alder_lake = intel(EIBRS | RRSBA | RFDS_CLEAR, ITS_NO);
    const struct hv_offer older_xen = {some_cpu(), some_cpu()};
    (void)unused;

    assert_int_equal(caps_at_level(ice_lake, skylake), RSBA);
    assert_int_equal(caps_at_level(haswell, skylake), RSBA);
    assert_int_equal(caps_at_level(haswell, alder_lake), RSBA | RFDS_CLEAR);
    assert_int_equal(caps_at_level(ice_lake, alder_lake), EIBRS | RRSBA | RFDS_CLEAR);
    assert_int_equal(caps_at_level(alder_lake, ice_lake), EIBRS | RRSBA | RFDS_CLEAR);

    assert_int_equal(caps_at_level(haswell, haswell), 0);
    assert_int_equal(caps_at_level(ice_lake, ice_lake), EIBRS);
    assert_int_equal(caps_at_level(alder_lake, alder_lake) >> 32, ITS_NO);
    assert_int_equal(caps_at_level(skylake, older_xen), 0);
    assert_int_equal(caps_at_level(older_xen, skylake), 0);
}

/* Xen gives these to every guest, or lets them follow the host; and bits without a name are copies
 * of others. */
static void test_what_never_matters(void **unused)
{
    struct hv_cpu guest = some_cpu(), most = some_cpu();
    (void)unused;
    set(&guest, XEN_X86_FEATURE_APIC);
    set(&guest, XEN_X86_FEATURE_HTT);
    set(&guest, XEN_X86_FEATURE_X2APIC);
    set(&guest, XEN_X86_FEATURE_HYPERVISOR);
    set(&guest, XEN_X86_FEATURE_CMP_LEGACY);
    set(&guest, XEN_X86_FEATURE_NO_FPU_SEL);
    set(&guest, XEN_X86_FEATURE_FDP_EXCP_ONLY);
    guest.words[2] |= 0x0183f3ff; /* AMD repeats leaf 1 there */
    assert_true(suits(&guest, &most));
}

static void test_other_reasons(void **unused)
{
    struct hv_cpu guest = some_cpu(), most = some_cpu();
    (void)unused;
    guest.xen = 0x0414;
    assert_false(suits(&guest, &most));
    assert_string_equal(why, "Xen there is 4.17, which can't take guests of the newer 4.20");
    memset(guest.vendor, 0, sizeof guest.vendor); /* of a PV guest only that is known */
    assert_false(suits(&guest, &most));
    guest.xen = 0x0411;
    assert_true(suits(&guest, &most));
    guest = some_cpu();
    most.vendor[0] = 1;
    assert_false(suits(&guest, &most));
    assert_non_null(strstr(why, "manufacturer"));
    for (unsigned i = 0; i < 3; i++) {
        most = some_cpu();
        most.leaves[i]--;
        assert_false(suits(&guest, &most));
    }
    most = some_cpu();
    most.platform = 0;
    assert_false(suits(&guest, &most));
    assert_non_null(strstr(why, "leaves"));
    memset(&most, 0, sizeof most);
    assert_true(suits(&guest, &most)); /* nothing is known */
}

/* A later Xen may have words of features that nobody reads yet. Then this fails: add their source
 * to cpu.c. */
static void test_every_feature_has_a_source(void **unused)
{
    static const struct {
        const char *name;
        unsigned bit;
    } features[] = {
#define XEN_CPUFEATURE(name, value) {#name, value},
#include <xen/arch-x86/cpufeatureset.h>
#undef XEN_CPUFEATURE
    };
    static const uint32_t all[4] = {~0U, ~0U, ~0U, ~0U};
    static const uint32_t with_subleaves[] = {7, 0xd};
    struct hv_cpu c = {0};
    (void)unused;
    for (uint32_t leaf = 0; leaf < 0x30; leaf++) {
        hv_cpu_take_leaf(&c, leaf, HV_NO_SUBLEAF, all);
        hv_cpu_take_leaf(&c, 0x80000000 + leaf, HV_NO_SUBLEAF, all);
    }
    for (unsigned i = 0; i < 2; i++)
        for (uint32_t sub = 0; sub < 4; sub++)
            hv_cpu_take_leaf(&c, with_subleaves[i], sub, all);
    hv_cpu_take_msr(&c, 0x10a, ~(uint64_t)0);
    for (unsigned i = 0; i < sizeof features / sizeof *features; i++)
        if (features[i].bit / 32 >= HV_CPU_WORDS || !c.words[features[i].bit / 32])
            fail_msg("nothing reads %s, in word %u", features[i].name, features[i].bit / 32);
}

static void test_taken_from_xen(void **unused)
{
    const uint32_t first[4] = {13, 1, 2, 3}, seven[4] = {2, 1U << 5, 0, 0}, ext[4] = {0x80000021};
    struct hv_cpu c = {0};
    (void)unused;
    hv_cpu_take_leaf(&c, 0, HV_NO_SUBLEAF, first);
    hv_cpu_take_leaf(&c, 7, 0, seven);
    hv_cpu_take_leaf(&c, 0x80000000, HV_NO_SUBLEAF, ext);
    hv_cpu_take_msr(&c, 0xce, 1U << 31);
    hv_cpu_take_msr(&c, 0x1234, 77);
    assert_true(c.vendor[0] == 1 && c.vendor[1] == 2 && c.vendor[2] == 3);
    assert_true(c.leaves[0] == 13 && c.leaves[1] == 2 && c.leaves[2] == 0x80000021);
    assert_int_equal(c.words[XEN_X86_FEATURE_AVX2 / 32], 1U << XEN_X86_FEATURE_AVX2 % 32);
    assert_int_equal(c.platform, 1U << 31);
}

/* What Xen 4.17 and 4.20 say on one machine. The features in word 2 that `most` lacks are AMD's
 * copies. */
static void test_upgrade(void **unused)
{
    const struct hv_cpu guest = {
        .xen = 0x0411,
        .vendor = {0x68747541, 0x444d4163, 0x69746e65},
        .leaves = {13, 0, 0x80000021},
        .platform = 1U << 31,
        .words = {0x1fcbfbfd, 0xc2f82203, 0xedd3fbfd, 0x71, 0, 0x1880309, 4, 0, 0x100000, 0, 0, 4}};
    struct hv_cpu most = {.xen = 0x0414,
                          .vendor = {0x68747541, 0x444d4163, 0x69746e65},
                          .leaves = {13, 2, 0x80000021},
                          .platform = 1U << 31,
                          .words = {0x1fcbfbfd, 0xc2f82203, 0xec500800, 0x77, 0, 0x1880309, 4, 0,
                                    0x100000, 0, 0, 0x24}};
    (void)unused;
    assert_true(suits(&guest, &most));
    most.words[5] &= ~(1U << 3); /* BMI1 */
    assert_false(suits(&guest, &most));
    assert_non_null(strstr(why, ": BMI1"));
}

static void test_clock(void **unused)
{
    const struct hv_tsc fixed = {.khz = 2400000, .steady = true},
                        scaling = {.khz = 2400000, .steady = true, .scales = true},
                        unsteady = {.khz = 2400000, .scales = true}, unknown = {0};
    const struct hv_tsc *all[] = {&fixed, &scaling, &unsteady, &unknown};
    (void)unused;
    assert_false(hv_tsc_is_slow(&fixed, 2400000, false));
    assert_true(hv_tsc_is_slow(&fixed, 2400001, false)); /* Xen wants exactly the same */
    assert_false(hv_tsc_is_slow(&scaling, 2600000, false));
    assert_true(hv_tsc_is_slow(&scaling, 2600000, true));
    assert_false(hv_tsc_is_slow(&scaling, 2400000, true));
    assert_true(hv_tsc_is_slow(&unsteady, 2400000, false));
    assert_false(hv_tsc_is_slow(&unknown, 2400000, false));
    assert_false(hv_tsc_is_slow(&fixed, 0, false));
    for (unsigned i = 0; i < 4; i++) {
        uint64_t packed = hv_tsc_pack(all[i]);
        struct hv_tsc t = hv_tsc_unpack(packed);
        assert_true(packed <= HV_TSC_PACKED_MOST);
        assert_true(t.khz == all[i]->khz && t.steady == all[i]->steady &&
                    t.scales == all[i]->scales);
    }
}

static int encode(uint8_t out[HV_OFFER_MAX])
{
    struct hv_offer o = {.most = some_cpu(), .fresh = some_cpu()};
    set(&o.most, XEN_X86_FEATURE_AVX512F);
    return hv_offer_encode(&o, out, HV_OFFER_MAX);
}

static void test_offer(void **unused)
{
    uint8_t b[HV_OFFER_MAX], c[HV_OFFER_MAX], hash[HV_OFFER_HASH], other[HV_OFFER_HASH];
    struct hv_offer o, full;
    int n = encode(b);
    (void)unused;
    assert_true(n > 0);
    assert_int_equal(hv_offer_decode(&o, b, (size_t)n), 0);
    assert_true(suits(&o.fresh, &o.most) && !suits(&o.most, &o.fresh));
    hv_offer_hash(b, (size_t)n, hash);
    memcpy(c, b, sizeof c);
    c[n - 1] ^= 1;
    hv_offer_hash(c, (size_t)n, other);
    assert_true(hv_offer_digest(hash) && hv_offer_digest(hash) != hv_offer_digest(other));
    memset(hash, 0, sizeof hash);
    assert_int_equal(hv_offer_digest(hash), 1); /* 0 says that nothing is known */
    for (int cut = 0; cut < n; cut++) {
        assert_int_equal(hv_offer_decode(&o, b, (size_t)cut), VI_EPROTO);
        assert_int_equal(hv_offer_encode(&full, c, 0), VI_EFULL);
    }
    memset(&full, 0xff, sizeof full); /* the largest one fits */
    full.most.xen = full.fresh.xen = 0xffff;
    assert_true(hv_offer_encode(&full, b, sizeof b) > 0);
}

/* More fields, and more words of features than we know. */
static void test_offer_of_a_later_release(void **unused)
{
    uint8_t b[HV_OFFER_MAX];
    struct vi_writer w;
    struct hv_offer o;
    (void)unused;
    vi_writer_init(&w, b, sizeof b);
    vi_write_array(&w, 5);
    vi_write_uint(&w, 1);
    for (unsigned k = 0; k < 2; k++) {
        vi_write_array(&w, 5);
        vi_write_uint(&w, 0x0500);
        for (unsigned i = 0; i < 2; i++) {
            vi_write_array(&w, 3);
            for (unsigned j = 0; j < 3; j++)
                vi_write_uint(&w, 7);
        }
        vi_write_uint(&w, 0);
        vi_write_array(&w, HV_CPU_WORDS + 6);
        for (unsigned i = 0; i < HV_CPU_WORDS + 6; i++)
            vi_write_uint(&w, i + 1);
    }
    vi_write_array(&w, 1);
    vi_write_str(&w, "something new");
    vi_write_nil(&w);
    assert_int_equal(hv_offer_decode(&o, b, w.len), 0);
    assert_int_equal(o.fresh.words[HV_CPU_WORDS - 1], HV_CPU_WORDS);
}

/* Altered at random: refused, or something that encodes again. */
static void test_altered_offers(void **unused)
{
    uint8_t b[HV_OFFER_MAX], c[HV_OFFER_MAX];
    struct hv_offer o;
    struct vi_rng rng;
    int n = encode(b);
    (void)unused;
    vi_rng_seed(&rng, 7);
    for (unsigned k = 0; k < 20000; k++) {
        memcpy(c, b, sizeof c);
        for (unsigned i = vi_rng_below(&rng, 4); i < 4; i++)
            c[vi_rng_below(&rng, (uint32_t)n)] = (uint8_t)vi_rng_u64(&rng);
        if (hv_offer_decode(&o, c, (size_t)n))
            assert_int_equal(o.most.xen, 0);
        else
            assert_true(hv_offer_encode(&o, c, sizeof c) > 0);
    }
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(test_same_or_more),
        cmocka_unit_test(test_missing_features),
        cmocka_unit_test(test_what_never_matters),
        cmocka_unit_test(test_other_reasons),
        cmocka_unit_test(test_every_feature_has_a_source),
        cmocka_unit_test(test_taken_from_xen),
        cmocka_unit_test(test_upgrade),
        cmocka_unit_test(test_a_level_suits_all),
        cmocka_unit_test(test_a_level_has_the_warnings_of_all_hosts),
        cmocka_unit_test(test_clock),
        cmocka_unit_test(test_offer),
        cmocka_unit_test(test_offer_of_a_later_release),
        cmocka_unit_test(test_altered_offers),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
