/* See doubt.h. A line reads `~differs=xvda,1f2e3d4c,8+8,2000+240`, in sectors. */
#include "peer/common/keeper/doubt.h"

#include <inttypes.h>
#include <stdio.h>
#include <string.h>

#include "peer/base/text.h"
#include "peer/common/keeper/settings.h"

#define BEGINNING  "~" DOUBT_OPTION
#define DOUBT_LINE (64 + DOUBT_RANGES * 32)

static bool read_line(const char *line, struct guest_doubt *out)
{
    int len = 0;

    *out = (struct guest_doubt){0};
    if (sscanf(line, BEGINNING "%15[a-z0-9],%8" SCNx32 "%n", out->vdev, &out->finder, &len) != 2)
        return false;

    for (line += len; *line == ',' && out->n < DOUBT_RANGES; line += len) {
        struct disk_range *r = &out->at[out->n++];

        if (sscanf(line, ",%12" SCNu64 "+%12" SCNu64 "%n", &r->first, &r->sectors, &len) != 2 ||
            !r->sectors || r->first > DISK_SECTORS_MAX || r->sectors > DISK_SECTORS_MAX)
            return false;
    }
    return out->n && *line == '\n';
}

bool guest_doubt_next(const char *options, size_t *pos, struct guest_doubt *out)
{
    for (const char *end; (end = strchr(options + *pos, '\n'));) {
        const char *line = options + *pos;

        *pos = (size_t)(end + 1 - options);
        if (read_line(line, out))
            return true;
    }
    return false;
}

bool guest_has_doubt(const char *options)
{
    struct guest_doubt unused;

    return guest_doubt_next(options, &(size_t){0}, &unused);
}

bool guest_doubt_add(char options[HV_OPTIONS_MAX], const struct guest_doubt *doubt)
{
    char line[DOUBT_LINE];

    snprintf(line, sizeof line, BEGINNING "%s,%08" PRIx32, doubt->vdev, doubt->finder);
    for (const struct disk_range *r = doubt->at; r < doubt->at + doubt->n; r++)
        vi_text_add(line, sizeof line, ",%" PRIu64 "+%" PRIu64, r->first, r->sectors);
    vi_text_add(line, sizeof line, "\n");
    return hv_options_add(options, line);
}

void guest_doubts_copy(char to[HV_OPTIONS_MAX], const char *from)
{
    struct guest_doubt doubt;

    hv_options_drop(to, DOUBT_OPTION);
    for (size_t pos = 0; guest_doubt_next(from, &pos, &doubt);)
        (void)guest_doubt_add(to, &doubt);
}
