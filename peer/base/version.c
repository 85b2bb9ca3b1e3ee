/* See version.h. */
#include "peer/base/version.h"

#include <stdio.h>

static char version[32] = VIOLIN_VERSION;

const char *violin_version(void)
{
    return version;
}

void violin_built_from(const char *commit)
{
    snprintf(version, sizeof version, VIOLIN_VERSION "%s%s", commit[0] ? "+" : "", commit);
}
