/* What guests see of a CPU. A guest keeps what it was given when it was started, also on another
 * host. So it can only run where Xen can offer at least that. Pure.
 *
 * `xl migrate` doesn't check this, and Xen's own check (x86_cpu_policies_are_compatible) only looks
 * at a few fields. Xen then silently takes away the features that the new host lacks, and the
 * guest's programs die when they use them. */
#ifndef XEN_CPU_H
#define XEN_CPU_H

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

struct codec;

#define HV_CPU_WORDS  24 /* Xen 4.20 has 19 */
#define HV_OFFER_MAX  512
#define HV_OFFER_HASH 32

struct hv_cpu {
    /* The Xen that it belongs to: major × 256 + minor. 0: nothing is known, so it suits every
     * host. */
    uint32_t xen;
    uint32_t vendor[3]; /* of CPUID leaf 0; all 0: the features aren't known, only xen is */
    uint32_t leaves[3]; /* the highest CPUID leaf, subleaf of leaf 7, and extended leaf */
    uint32_t platform;  /* MSR 0xce, platform information */
    /* Feature bits, in the order of Xen's featuresets (xen/arch-x86/cpufeatureset.h). */
    uint32_t words[HV_CPU_WORDS];
};

/* What a host offers PVH and HVM guests. */
struct hv_offer {
    struct hv_cpu most;  /* what a guest may have that comes from another host */
    struct hv_cpu fresh; /* what a guest gets that is started there */
};

/* A host's time stamp counter, which guests read to know the time. */
struct hv_tsc {
    uint32_t khz; /* 0: not known */
    bool steady;  /* it never stops or changes its speed */
    bool scales;  /* the CPU can show a guest another frequency; false: it can't, or isn't known */
};

/* Add a CPUID leaf or an MSR of one of Xen's policies. reg: eax, ebx, ecx, edx. A leaf without
 * subleaves has HV_NO_SUBLEAF. */
#define HV_NO_SUBLEAF 0xffffffffU
void hv_cpu_take_leaf(struct hv_cpu *c, uint32_t leaf, uint32_t subleaf, const uint32_t reg[4]);
void hv_cpu_take_msr(struct hv_cpu *c, uint32_t index, uint64_t value);

/* Can a guest that has this CPU run where guests get at most `most`? If not, why gets the reason,
 * in which "there" is the other host. */
bool hv_cpu_suits(const struct hv_cpu *guest, const struct hv_cpu *most, char *why, size_t cap);

/* ---- levels ----
 * A level is what several hosts all offer. A guest that sees no more can run on each of them. */

/* The line among a description's options with the level at which the guest starts and reboots. */
#define HV_OPTION_LEVEL "~cpu_level="
#define HV_LEVEL_TEXT   256

/* Returns the level of one host: its most features, with the warnings that are true of its CPU. */
struct hv_cpu hv_level_of(const struct hv_offer *host);
/* Takes from `c` what the level lacks, and adds the level's warnings, such as RSBA. A level of
 * another manufacturer changes nothing. */
void hv_cpu_narrow(struct hv_cpu *c, const struct hv_cpu *level);
/* Would that change anything that counts? Then `names` has the features, and perhaps none. */
bool hv_cpu_exceeds(const struct hv_cpu *c, const struct hv_cpu *level, char *names, size_t cap);
/* The reverse of hv_cpu_take_leaf() and hv_cpu_take_msr(). */
void hv_cpu_put_leaf(const struct hv_cpu *c, uint32_t leaf, uint32_t subleaf, uint32_t reg[4]);
void hv_cpu_put_msr(const struct hv_cpu *c, uint32_t index, uint64_t *value);
/* Replaces that line. NULL removes it. False: there is no space. */
bool hv_level_write(char *options, size_t cap, const struct hv_cpu *level);
/* `text` is the line's value, or NULL. It may be hostile. */
bool hv_level_read(const char *text, struct hv_cpu *out);
/* Xen's name for a bit of that MSR, or NULL. */
const char *hv_cpu_msr_feature(uint32_t index, unsigned bit);

/* Must Xen emulate the counter on this host for a guest whose own has that frequency? Reading it is
 * 15 to 20 times as slow then (xen-tscmode(7)). guest_khz 0: never. */
bool hv_tsc_is_slow(const struct hv_tsc *host, uint32_t guest_khz, bool is_pv);
/* The counter as one number, for summaries; 0: not known. */
#define HV_TSC_PACKED_MOST (((uint64_t)1 << 34) - 1)
uint64_t hv_tsc_pack(const struct hv_tsc *t);
struct hv_tsc hv_tsc_unpack(uint64_t packed);

extern const struct codec hv_cpu_codec;
/* An offer as other hosts get it. encode returns the length or a vi_err, decode 0 or VI_EPROTO. It
 * may be hostile. */
int hv_offer_encode(const struct hv_offer *o, uint8_t *out, size_t cap);
int hv_offer_decode(struct hv_offer *o, const uint8_t *data, size_t len);
/* Names an encoded offer. Later releases may say more in it, so its bytes are what counts. */
void hv_offer_hash(const uint8_t *data, size_t len, uint8_t out[HV_OFFER_HASH]);
/* The beginning of that hash, for summaries; never 0. */
uint64_t hv_offer_digest(const uint8_t hash[HV_OFFER_HASH]);

#endif
