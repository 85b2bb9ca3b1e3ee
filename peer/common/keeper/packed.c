/* See packed.h. The line has the encoded description, deflated and in Base64. */
#include "peer/common/keeper/packed.h"

#include <sodium.h>
#include <string.h>
#include <zlib.h>

#define BASE64      sodium_base64_VARIANT_ORIGINAL_NO_PADDING
#define PACKED_MOST (HV_OPTIONS_MAX / 4 * 3 - 16)

bool guest_pack(char options[HV_OPTIONS_MAX], const char *name, const struct hv_description *d)
{
    uint8_t plain[HV_DESCRIPTION_MAX], packed[PACKED_MOST];
    char line[HV_OPTIONS_MAX], changed[HV_OPTIONS_MAX];
    uLongf size = sizeof packed;

    int len = hv_description_encode(d, plain, sizeof plain);
    if (len < 0 || compress(packed, &size, plain, (uLong)len) != Z_OK)
        return false;

    sodium_bin2base64(stpcpy(line, name), sizeof line - strlen(name) - 1, packed, size, BASE64);
    hv_options_drop(strcpy(changed, options), name);
    if (!hv_options_add(changed, strcat(line, "\n")))
        return false;

    strcpy(options, changed);
    return true;
}

bool guest_unpack(const char *options, const char *name, struct hv_description *out)
{
    const char *text = hv_option(options, name);
    uint8_t plain[HV_DESCRIPTION_MAX], packed[PACKED_MOST];
    uLongf len = sizeof plain;
    size_t size;
    if (!text)
        return false;

    return !sodium_base642bin(packed, sizeof packed, text, strcspn(text, "\n"), NULL, &size, NULL,
                              BASE64) &&
           uncompress(plain, &len, packed, size) == Z_OK && !hv_description_decode(out, plain, len);
}
