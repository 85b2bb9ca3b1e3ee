/* Compares what a guest sees of its CPU with what a host offers, and encodes both. See cpu.h. */
#include "xen/cpu.h"

#include <sodium.h>
#include <stdio.h>
#include <string.h>

#include "peer/base/array.h"
#include "peer/base/bytes.h"
#include "peer/base/codec.h"
#include "peer/base/fail.h"
#include "peer/base/text.h"
#include "xen/hypervisor.h"

#define WORDS_MOST 64 /* of a later Xen; no guest here has those beyond HV_CPU_WORDS */
#define NAMED      3  /* missing features that a reason names */
#define HIDDEN     10 /* the same for a level */
#define BIT(n)     (1U << (n))
#define TSC_STEADY 1U
#define TSC_SCALES 2U
#define TSC_SHIFT  2

#define MSR_PLATFORM  0xceU
#define MSR_ARCH_CAPS 0x10aU
#define BASE64        sodium_base64_VARIANT_ORIGINAL_NO_PADDING

/* On bare metal, Xen gives TSA_SQ_NO and TSA_L1_NO to the guests of all AMD CPUs but Zen 3 and 4
 * (tsa_calculations() in its xen/arch/x86/spec_ctrl.c). A guest that has seen them doesn't protect
 * itself, so an older CPU's guest can't go to these newer ones. */
#define TSA_WORD 18
#define TSA_NO   (BIT(1) | BIT(2))

/* Where the words of a featureset come from. Words 16 and 17 are MSR_ARCH_CAPS. */
enum { EAX, EBX, ECX, EDX };
static const struct {
    uint32_t leaf, subleaf;
    unsigned reg, word;
} sources[] = {
    {1, HV_NO_SUBLEAF, EDX, 0},
    {1, HV_NO_SUBLEAF, ECX, 1},
    {0x80000001, HV_NO_SUBLEAF, EDX, 2},
    {0x80000001, HV_NO_SUBLEAF, ECX, 3},
    {0xd, 1, EAX, 4},
    {7, 0, EBX, 5},
    {7, 0, ECX, 6},
    {0x80000007, HV_NO_SUBLEAF, EDX, 7},
    {0x80000008, HV_NO_SUBLEAF, EBX, 8},
    {7, 0, EDX, 9},
    {7, 1, EAX, 10},
    {0x80000021, HV_NO_SUBLEAF, EAX, 11},
    {7, 1, EBX, 12},
    {7, 2, EDX, 13},
    {7, 1, ECX, 14},
    {7, 1, EDX, 15},
    {0x80000021, HV_NO_SUBLEAF, ECX, 18},
};

/* These features never keep a guest from a host. Xen gives APIC, HTT, X2APIC, HYPERVISOR and
 * CMP_LEGACY to every guest that wants them, and FDP_EXCP_ONLY and NO_FPU_SEL always follow the
 * host (recalculate_cpuid_policy() in its xen/arch/x86/cpu-policy.c).
 *
 * MD_CLEAR, VERW_CLEAR, FB_CLEAR, RFDS_CLEAR and ITS_NO say how the guest's kernel protects itself,
 * not what its programs can use. Xen's security updates add them, so equal machines differ while a
 * domain is updated host by host, and guests must be able to leave a host just then. */
static const uint32_t always[HV_CPU_WORDS] = {
    [0] = BIT(9) | BIT(28),   [1] = BIT(21) | BIT(31), [3] = BIT(1),
    [5] = BIT(6) | BIT(13),   [9] = BIT(10),           [11] = BIT(5),
    [16] = BIT(17) | BIT(28), [17] = BIT(30)};

#define ARCH_CAPS_WORD 9
#define ARCH_CAPS      BIT(29) /* the CPU has MSR_ARCH_CAPS */
#define CAPS_WORD      16
#define EIBRS          BIT(1)
#define RSBA           BIT(2)
#define RRSBA          BIT(19)

/* These bits warn a guest that it may run on a CPU with a weakness, so a level has each that any of
 * its hosts has (guest_common_max_feature_adjustments() in Xen's xen/arch/x86/cpu-policy.c). They
 * are MD_CLEAR, VERW_CLEAR, RSBA, FB_CLEAR, RRSBA and RFDS_CLEAR. */
static const uint32_t warnings[HV_CPU_WORDS] = {
    [9] = BIT(10), [11] = BIT(5), [CAPS_WORD] = RSBA | BIT(17) | RRSBA | BIT(28)};

/* A host takes guests that have seen these claims of immunity, also if its own CPU is affected.
 * They are ITS_NO and those about TSA. A level has each only if it is true of all its hosts. */
static const uint32_t immunities[HV_CPU_WORDS] = {[17] = BIT(30), [TSA_WORD] = TSA_NO};

static const struct feature {
    const char *name;
    unsigned bit;
} features[] = {
#define XEN_CPUFEATURE(name, value) {#name, value},
#include <xen/arch-x86/cpufeatureset.h>
#undef XEN_CPUFEATURE
};

/* ---- from Xen ---- */

void hv_cpu_take_leaf(struct hv_cpu *c, uint32_t leaf, uint32_t subleaf, const uint32_t reg[4])
{
    if (leaf == 0) {
        c->leaves[0] = reg[EAX];
        memcpy(c->vendor, &reg[EBX], sizeof c->vendor);
    } else if (leaf == 7 && subleaf == 0)
        c->leaves[1] = reg[EAX];
    else if (leaf == 0x80000000)
        c->leaves[2] = reg[EAX];
    for (unsigned i = 0; i < ARRAY_SIZE(sources); i++)
        if (sources[i].leaf == leaf && sources[i].subleaf == subleaf)
            c->words[sources[i].word] = reg[sources[i].reg];
}

void hv_cpu_take_msr(struct hv_cpu *c, uint32_t index, uint64_t value)
{
    if (index == MSR_PLATFORM)
        c->platform = (uint32_t)value;
    if (index == MSR_ARCH_CAPS) {
        c->words[16] = (uint32_t)value;
        c->words[17] = (uint32_t)(value >> 32);
    }
}

void hv_cpu_put_leaf(const struct hv_cpu *c, uint32_t leaf, uint32_t subleaf, uint32_t reg[4])
{
    if (leaf == 0)
        reg[EAX] = c->leaves[0];
    else if (leaf == 7 && subleaf == 0)
        reg[EAX] = c->leaves[1];
    else if (leaf == 0x80000000)
        reg[EAX] = c->leaves[2];
    for (unsigned i = 0; i < ARRAY_SIZE(sources); i++)
        if (sources[i].leaf == leaf && sources[i].subleaf == subleaf)
            reg[sources[i].reg] = c->words[sources[i].word];
}

void hv_cpu_put_msr(const struct hv_cpu *c, uint32_t index, uint64_t *value)
{
    if (index == MSR_PLATFORM)
        *value = c->platform;
    if (index == MSR_ARCH_CAPS)
        *value = (uint64_t)c->words[17] << 32 | c->words[16];
}

const char *hv_cpu_msr_feature(uint32_t index, unsigned bit)
{
    for (unsigned i = 0; i < ARRAY_SIZE(features) && index == MSR_ARCH_CAPS; i++)
        if (features[i].bit == 16 * 32 + bit)
            return features[i].name;
    return NULL;
}

/* ---- does a guest suit a host? ---- */

/* Writes "AVX512F, AVX512DQ, AVX512CD and 5 more". False: nothing is missing. Only features that
 * have a name count: on AMD, leaf 0x80000001 repeats some of leaf 1 for guests. */
static bool lacks(const struct hv_cpu *guest, const struct hv_cpu *most, unsigned named, char *out,
                  size_t cap)
{
    unsigned n = 0;
    out[0] = '\0';
    for (unsigned i = 0; i < ARRAY_SIZE(features); i++) {
        unsigned word = features[i].bit / 32;
        uint32_t bit = BIT(features[i].bit % 32);
        if (word >= HV_CPU_WORDS ||
            !(guest->words[word] & ~most->words[word] & ~always[word] & bit))
            continue;
        if (n++ < named)
            vi_text_item(out, cap, ", ", "%s", features[i].name);
    }
    if (n > named)
        vi_text_add(out, cap, " and %u more", n - named);
    return n > 0;
}

static bool has_features(const struct hv_cpu *c)
{
    return c->vendor[0] || c->vendor[1] || c->vendor[2];
}

static bool is_of_same_maker(const struct hv_cpu *a, const struct hv_cpu *b)
{
    return has_features(a) && !memcmp(a->vendor, b->vendor, sizeof a->vendor);
}

/* Xen checks these itself, but only after the copy has begun (x86_cpu_policies_are_compatible() in
 * its xen/lib/x86/policy.c). */
static bool has_more_leaves(const struct hv_cpu *guest, const struct hv_cpu *most)
{
    bool more = guest->platform & ~most->platform;

    for (unsigned i = 0; i < ARRAY_SIZE(guest->leaves); i++)
        more |= guest->leaves[i] > most->leaves[i];
    return more;
}

static bool lacks_only_tsa(const struct hv_cpu *guest, const struct hv_cpu *most)
{
    struct hv_cpu rest = *guest;

    rest.words[TSA_WORD] &= ~TSA_NO;
    return !lacks(&rest, most, 0, (char[16]){0}, 16);
}

bool hv_cpu_suits(const struct hv_cpu *guest, const struct hv_cpu *most, char *why, size_t cap)
{
    char names[80];
    if (!guest->xen || !most->xen)
        return true;
    if (guest->xen > most->xen)
        return vi_fail(false, why, cap,
                       "Xen there is %u.%u, which can't take guests of the newer %u.%u",
                       most->xen >> 8, most->xen & 255, guest->xen >> 8, guest->xen & 255);
    if (!has_features(guest) || !has_features(most))
        return true;
    if (!is_of_same_maker(guest, most))
        return vi_fail(false, why, cap, "the CPU there is of another manufacturer");

    bool lacks_some = lacks(guest, most, NAMED, names, sizeof names);
    if (lacks_some && lacks_only_tsa(guest, most))
        return vi_fail(false, why, cap,
                       "the CPU there is open to TSA: boot this host's Xen with "
                       "`cpuid=no-tsa-sq-no,no-tsa-l1-no`, and restart the guest");
    if (lacks_some)
        return vi_fail(false, why, cap, "the CPU there lacks what the guest has: %s", names);
    if (has_more_leaves(guest, most))
        return vi_fail(false, why, cap,
                       "the CPU there has fewer CPUID leaves than the guest has seen");
    return true;
}

/* ---- levels ---- */

struct hv_cpu hv_level_of(const struct hv_offer *host)
{
    struct hv_cpu level = host->most;

    for (unsigned i = 0; i < HV_CPU_WORDS; i++)
        level.words[i] &= host->fresh.words[i] | ~(warnings[i] | immunities[i]);
    return level;
}

void hv_cpu_narrow(struct hv_cpu *c, const struct hv_cpu *level)
{
    if (!is_of_same_maker(c, level))
        return;

    for (unsigned i = 0; i < ARRAY_SIZE(c->leaves); i++)
        if (level->leaves[i] < c->leaves[i])
            c->leaves[i] = level->leaves[i];
    c->platform &= level->platform;
    for (unsigned i = 0; i < HV_CPU_WORDS; i++) {
        c->words[i] &= level->words[i] | warnings[i] | (always[i] & ~immunities[i]);
        c->words[i] |= level->words[i] & warnings[i];
    }

    uint32_t *caps = &c->words[CAPS_WORD];
    if (!(c->words[ARCH_CAPS_WORD] & ARCH_CAPS)) /* an older Xen can't take a guest with them */
        *caps &= ~warnings[CAPS_WORD];
    if (*caps & RRSBA && !(*caps & EIBRS)) /* Xen hides RRSBA along with EIBRS */
        *caps = (*caps & ~RRSBA) | RSBA;
}

static bool is_too_trusting(const struct hv_cpu *c, const struct hv_cpu *level)
{
    struct hv_cpu narrowed = *c;

    hv_cpu_narrow(&narrowed, level);
    for (unsigned i = 0; i < HV_CPU_WORDS; i++)
        if ((narrowed.words[i] ^ c->words[i]) & (warnings[i] | immunities[i]))
            return true;
    return false;
}

bool hv_cpu_exceeds(const struct hv_cpu *c, const struct hv_cpu *level, char *names, size_t cap)
{
    return is_of_same_maker(c, level) && (lacks(c, level, HIDDEN, names, cap) ||
                                          has_more_leaves(c, level) || is_too_trusting(c, level));
}

bool hv_level_write(char *options, size_t cap, const struct hv_cpu *level)
{
    uint8_t bytes[HV_LEVEL_TEXT * 3 / 4 - 1];
    char text[HV_LEVEL_TEXT];

    hv_options_drop(options, HV_OPTION_LEVEL);
    if (!level)
        return true;

    int n = encode_as(hv_cpu, level, bytes, sizeof bytes);
    if (n < 0)
        return false;
    sodium_bin2base64(text, sizeof text, bytes, (size_t)n, BASE64);
    return strlen(options) + strlen(HV_OPTION_LEVEL "\n") + strlen(text) < cap &&
           vi_text_add(options, cap, HV_OPTION_LEVEL "%s\n", text);
}

bool hv_level_read(const char *text, struct hv_cpu *out)
{
    uint8_t bytes[HV_LEVEL_TEXT];
    size_t len;

    return text &&
           !sodium_base642bin(bytes, sizeof bytes, text, strcspn(text, "\n"), NULL, &len, NULL,
                              BASE64) &&
           !decode_as(hv_cpu, out, bytes, len);
}

/* ---- the time stamp counter ---- */

/* tsc_set_info() in Xen's xen/arch/x86/time.c decides this. It wants exactly the same frequency,
 * and two equal machines rarely measure that. A CPU scales the counter only for PVH and HVM. */
bool hv_tsc_is_slow(const struct hv_tsc *host, uint32_t guest_khz, bool is_pv)
{
    bool has_its_frequency = host->khz == guest_khz || (host->scales && !is_pv);

    return host->khz && guest_khz && !(host->steady && has_its_frequency);
}

uint64_t hv_tsc_pack(const struct hv_tsc *t)
{
    return t->khz ? (uint64_t)t->khz << TSC_SHIFT | (t->steady ? TSC_STEADY : 0U) |
                        (t->scales ? TSC_SCALES : 0U)
                  : 0;
}

struct hv_tsc hv_tsc_unpack(uint64_t packed)
{
    struct hv_tsc t = {.khz = (uint32_t)(packed >> TSC_SHIFT),
                       .steady = packed & TSC_STEADY,
                       .scales = packed & TSC_SCALES};
    return t;
}

/* ---- on the wire ---- */

/* Words that are 0 at the end are left out. */
static void write_words(struct vi_writer *w, const void *member)
{
    const uint32_t *words = member;
    uint32_t n = HV_CPU_WORDS;
    while (n && !words[n - 1])
        n--;
    vi_write_array(w, n);
    for (uint32_t i = 0; i < n; i++)
        vi_write_uint(w, words[i]);
}

static void read_words(struct vi_reader *r, void *member)
{
    uint32_t *words = member, n = vi_read_array(r, WORDS_MOST);
    for (uint32_t i = 0; i < n && !r->err; i++) {
        uint32_t word = (uint32_t)vi_read_uint(r, UINT32_MAX);
        if (i < HV_CPU_WORDS)
            words[i] = word;
    }
}

/* clang-format off */
const struct codec hv_cpu_codec = CODEC(hv_cpu, CODEC_UNBOUNDED, F_TUPLE(
    F_UINT(hv_cpu, xen, 0xffff),
    F_TUPLE(F_EACH(hv_cpu, vendor, F_ANY(hv_cpu, vendor[0]))),
    F_TUPLE(F_EACH(hv_cpu, leaves, F_ANY(hv_cpu, leaves[0]))),
    F_ANY(hv_cpu, platform),
    F_CUSTOM(hv_cpu, words, write_words, read_words)));

static const struct codec hv_offer_codec = CODEC(hv_offer, HV_OFFER_MAX, F_TUPLE(
    F_CONST(1),
    F_STRUCT(hv_offer, most, hv_cpu_codec),
    F_STRUCT(hv_offer, fresh, hv_cpu_codec),
    F_LATER));
/* clang-format on */

int hv_offer_encode(const struct hv_offer *o, uint8_t *out, size_t cap)
{
    return encode_as(hv_offer, o, out, cap);
}

int hv_offer_decode(struct hv_offer *o, const uint8_t *data, size_t len)
{
    return decode_as(hv_offer, o, data, len);
}

void hv_offer_hash(const uint8_t *data, size_t len, uint8_t out[HV_OFFER_HASH])
{
    crypto_generichash(out, HV_OFFER_HASH, data, len, NULL, 0);
}

uint64_t hv_offer_digest(const uint8_t hash[HV_OFFER_HASH])
{
    uint64_t d = get_be(hash, 8);
    return d ? d : 1;
}
