/* Puts a host's identity aside, with all that it knew, before the host joins as a new one. */
#include <errno.h>
#include <stdio.h>
#include <string.h>
#include <sys/stat.h>
#include <time.h>

#include "peer/base/array.h"
#include "peer/base/fail.h"
#include "peer/client/setup/internal.h"

int setup_put_aside(const struct setup *s, char *why, size_t cap)
{
    /* The images stay: they belong to nobody. */
    static const char *const files[] = {"violin.db",
                                        "violin.db-journal",
                                        "violin.db-wal",
                                        "violin.db-shm",
                                        "cert",
                                        "delegation",
                                        "authority.pub",
                                        "authority",
                                        "authority.next",
                                        "authority.old",
                                        "seeds",
                                        "copy-of",
                                        "key"};
    char to[600], from[600], aside[512];
    time_t now = time(NULL);
    struct tm tm;
    size_t len = (size_t)snprintf(aside, sizeof aside, "%s/former-", s->state_dir);
    if (len + 20 >= sizeof aside ||
        !strftime(aside + len, sizeof aside - len, "%Y%m%d-%H%M%S", localtime_r(&now, &tm)))
        return vi_fail(VI_EINVAL, why, cap, "the path of `state-dir` is too long");
    if (mkdir(aside, 0700) < 0)
        return vi_fail(VI_EIO, why, cap, "%s can't be made: %s", aside, strerror(errno));
    for (unsigned i = 0; i < ARRAY_SIZE(files); i++) {
        snprintf(from, sizeof from, "%s/%s", s->state_dir, files[i]);
        snprintf(to, sizeof to, "%s/%s", aside, files[i]);
        if (rename(from, to) < 0 && errno != ENOENT)
            return vi_fail(VI_EIO, why, cap, "%s can't be moved to %s: %s", from, aside,
                           strerror(errno));
    }
    return 0;
}
