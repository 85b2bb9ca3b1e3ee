/* See paths.h. The line is `~paths=`, and for each path its three numbers in hexadecimal digits. */
#include "peer/common/keeper/paths.h"

#include <inttypes.h>
#include <stdio.h>
#include <string.h>

#include "peer/base/bytes.h"
#include "peer/base/text.h"
#include "peer/common/keeper/settings.h"

#define BEGINNING "~paths="
#define DIGITS    (8 + 8 + 4) /* of one path */

uint32_t guest_path_tag(const void *bytes, size_t len)
{
    struct vi_id hash;

    vi_id_hash(&hash, "violin path", bytes, len, "", 0);
    return get_be32(hash.b) | 1;
}

static const char *digits_in(const char *options)
{
    const char *digits = hv_option(options, BEGINNING);

    return digits ? digits : "\n";
}

void guest_paths_read(struct guest_paths *out, const char *options)
{
    const char *digits = digits_in(options);
    size_t len = strspn(digits, "0123456789abcdef");

    *out = (struct guest_paths){0};
    if (digits[len] != '\n' || len % DIGITS || len / DIGITS > GUEST_PATHS_MAX)
        return;

    for (; *digits != '\n'; digits += DIGITS) {
        struct guest_path one;

        if (sscanf(digits, "%8" SCNx32 "%8" SCNx32 "%4" SCNx16, &one.path, &one.means, &one.host) ==
            3)
            guest_paths_add(out, one);
    }
}

bool guest_paths_write(const struct guest_paths *p, char options[HV_OPTIONS_MAX])
{
    char line[sizeof BEGINNING + GUEST_PATHS_MAX * DIGITS + 1] = BEGINNING, changed[HV_OPTIONS_MAX];

    for (const struct guest_path *one = p->all; one < p->all + p->n; one++)
        vi_text_add(line, sizeof line, "%08" PRIx32 "%08" PRIx32 "%04" PRIx16, one->path,
                    one->means, one->host);
    vi_text_add(line, sizeof line, "\n");

    hv_options_drop(strcpy(changed, options), BEGINNING);
    if (p->n && !hv_options_add(changed, line))
        return false;

    strcpy(options, changed);
    return true;
}

void guest_paths_copy(char to[HV_OPTIONS_MAX], const char *from)
{
    struct guest_paths p;

    guest_paths_read(&p, from);
    if (p.n)
        (void)guest_paths_write(&p, to);
}

const struct guest_path *guest_path_find(const struct guest_paths *p, uint32_t path)
{
    for (unsigned i = 0; i < p->n; i++)
        if (p->all[i].path == path)
            return &p->all[i];
    return NULL;
}

void guest_paths_add(struct guest_paths *p, struct guest_path one)
{
    if (p->n < GUEST_PATHS_MAX && !guest_path_find(p, one.path))
        p->all[p->n++] = one;
}
