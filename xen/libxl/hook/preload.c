/* The agent can't tell libxl's helper from libxl's other children, so they all get rounds.so. This
 * keeps them from passing it on: a hotplug script starts dozens of programs, some of them within a
 * guest's downtime, and each would load Xen's libraries. */
#include <string.h>
#include <sys/auxv.h>
#include <unistd.h>

#include "xen/libxl/hook/internal.h"

#define PRELOAD "LD_PRELOAD="

bool hook_in_helper(void)
{
    /* NOLINTNEXTLINE(performance-no-int-to-ptr) */
    const char *program = (const char *)getauxval(AT_EXECFN);

    return program && strstr(program, "libxl-save-helper");
}

/* The value is emptied in place, because bash has its own unsetenv(), which doesn't work yet. */
__attribute__((constructor)) static void spare_children(void)
{
    if (hook_in_helper())
        return;

    for (char **entry = environ; *entry; entry++)
        if (!strncmp(*entry, PRELOAD, strlen(PRELOAD)))
            (*entry)[strlen(PRELOAD)] = '\0';
}
