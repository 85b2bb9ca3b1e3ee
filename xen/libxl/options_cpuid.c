/* A guest's `cpuid`, between libxl's JSON and the text that hosts exchange. The text has items with
 * `;` between them, in the two forms of xl.cfg(5): `host,avx=0` and `7,0:ebx=xx0x…`. */
#include <ctype.h>
#include <libxl.h>
#include <stdlib.h>
#include <string.h>

#include "peer/base/text.h"
#include "xen/libxl/options.h"

#define BITS 32 /* of a register; an MSR has twice as many */

/* ---- from JSON */

static bool add_leaf_text(const json_t *leaf, char *out, size_t cap)
{
    const json_t *subleaf = json_object_get(leaf, "subleaf");
    const char *between = ":";
    bool fits = vi_text_item(out, cap, ";", "%#x",
                             (unsigned)json_integer_value(json_object_get(leaf, "leaf")));

    if (subleaf)
        fits &= vi_text_add(out, cap, ",%u", (unsigned)json_integer_value(subleaf));
    for (char name[] = "eax"; name[1] <= 'd'; name[1]++) {
        const char *bits = json_string_value(json_object_get(leaf, name));
        if (!bits)
            continue;
        fits &= vi_text_add(out, cap, "%s%s=%s", between, name, bits);
        between = ",";
    }
    return fits;
}

/* Only names can stand for the bits of an MSR. libxl writes them in lower case, with dashes. */
static bool add_msr_text(const json_t *msr, char *out, size_t cap)
{
    uint32_t index = (uint32_t)json_integer_value(json_object_get(msr, "index"));
    const char *bits = json_string_value(json_object_get(msr, "policy"));
    bool good = bits && strlen(bits) == 2 * BITS && vi_text_item(out, cap, ";", "host");
    char *begins = out + strlen(out);

    for (unsigned bit = 0; good && bit < 2 * BITS; bit++) {
        const char *name = hv_cpu_msr_feature(index, bit), value = bits[2 * BITS - 1 - bit];
        good = value == 'x' || (name && vi_text_add(out, cap, ",%s=%c", name, value));
    }
    for (char *c = begins; *c; c++)
        *c = *c == '_' ? '-' : (char)tolower((unsigned char)*c);
    return good;
}

bool option_cpuid_text(const json_t *v, char *out, size_t cap)
{
    const json_t *leaves = json_object_get(v, "cpuid"), *msrs = json_object_get(v, "msr");
    bool good = json_is_object(v);

    out[0] = '\0';
    for (size_t i = 0; i < json_array_size(leaves); i++)
        good &= add_leaf_text(json_array_get(leaves, i), out, cap);
    for (size_t i = 0; i < json_array_size(msrs); i++)
        good &= add_msr_text(json_array_get(msrs, i), out, cap);
    return good;
}

/* ---- to JSON */

/* Returns what follows the number, or NULL. */
static const char *take_number(json_t *leaf, const char *key, const char *text)
{
    char *end = NULL;
    unsigned long long n = isdigit((unsigned char)*text) ? strtoull(text, &end, 0) : 0;

    json_object_set_new(leaf, key, json_integer((json_int_t)(n & UINT32_MAX)));
    return n < UINT32_MAX ? end : NULL;
}

/* libxl's own reader of this form trusts its input. */
static json_t *leaf_of(const char *text)
{
    json_t *leaf = json_object();

    text = take_number(leaf, "leaf", text);
    if (text && *text == ',')
        text = take_number(leaf, "subleaf", text + 1);
    for (char before = ':'; text && *text == before; before = ',') {
        char name[4] = "e?x", bits[BITS + 1];
        int len = 0;

        if (sscanf(text + 1, " e%cx=%32[01xks]%n", &name[1], bits, &len) != 2 ||
            !strchr("abcd", name[1]) || strlen(bits) != BITS)
            break;
        json_object_set_new(leaf, name, json_string(bits));
        text += 1 + len;
        if (!*text)
            return leaf;
    }
    json_decref(leaf);
    return NULL;
}

/* Only libxl knows all names. */
static bool add_named(libxl_cpuid_policy_list *policy, char *item)
{
    bool good = !strcmp(strsep(&item, ","), "host");

    while (good && item)
        good = !libxl_cpuid_parse_config(policy, strsep(&item, ","));
    return good;
}

/* Without a context, libxl only can't log. */
static json_t *policy_of(libxl_domain_build_info *b)
{
    char *text = b->cpuid ? libxl_domain_build_info_to_json(NULL, b) : NULL;
    json_t *all = text ? json_loads(text, 0, NULL) : NULL;
    json_t *policy = json_incref(json_object_get(all, "cpuid"));

    json_decref(all);
    free(text);
    return b->cpuid ? policy : json_pack("{s:[], s:[]}", "cpuid", "msr");
}

json_t *option_cpuid_json(const char *text)
{
    char copy[HV_OPTIONS_MAX], *rest = copy;
    json_t *leaves = json_array(), *policy = NULL;
    libxl_domain_build_info b;
    bool good = snprintf(copy, sizeof copy, "%s", text) < (int)sizeof copy;

    libxl_domain_build_info_init(&b);
    while (good && rest) {
        char *item = strsep(&rest, ";");
        good = *item == 'h' ? add_named(&b.cpuid, item)
                            : !json_array_append_new(leaves, leaf_of(item));
    }

    if (good && (b.cpuid || json_array_size(leaves)))
        policy = policy_of(&b);
    json_array_extend(json_object_get(policy, "cpuid"), leaves);
    json_decref(leaves);
    libxl_domain_build_info_dispose(&b);
    return policy;
}
