/* Kills or stops the process at a named point, for tests of what a crash leaves behind. The
 * variable VIOLIN_FAULT says where and how: NAME:kill or NAME:stop. Only builds for the tests can
 * do this. */
#include "peer/daemon/core/internal.h"

#include <signal.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/socket.h>
#include <unistd.h>

#include "peer/base/err.h"
#include "peer/base/log.h"
#include "peer/daemon/core/rpc_fields.h"

void daemon_fault(void *arg, const char *name)
{
#ifdef VIOLIN_FAULTS
    struct daemon *d = arg;
    const char *want = getenv("VIOLIN_FAULT"), *colon = want ? strchr(want, ':') : NULL;
    char mark[CONFIG_TEXT + 32];
    FILE *f;
    if (!colon || strlen(name) != (size_t)(colon - want) || strncmp(want, name, strlen(name)) != 0)
        return;
    snprintf(mark, sizeof mark, "%s/fault-done", d->cfg.state_dir);
    if (access(mark, F_OK) == 0)
        return; /* only once, so that the restarted peer survives */
    f = fopen(mark, "w");
    if (f)
        fclose(f);
    if (!strcmp(colon + 1, "kill"))
        raise(SIGKILL);
    if (!strcmp(colon + 1, "stop")) /* frozen like this until the test cuts the host's power */
        raise(SIGSTOP);
#else
    (void)arg;
    (void)name;
#endif
}
