/* DRBD, through drbdadm and drbdsetup, whose answers are alike in versions 8.4 and 9.
 *
 * Two nodes have the same bytes if they are connected, up to date, and have the same current UUID.
 * Its lowest bit only says whether a node is primary. */
#include "xen/shared/internal.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include "peer/base/clock.h"

#define ANSWER         256
#define SETTINGS       16384
#define DEMOTE_TRIES   5 /* udev opens a device for a moment after somebody has closed it */
#define DEMOTE_WAIT_MS 200

/* Gives the first line of the answer. Version 9 has one for each other node, or for each volume. */
static int ask(struct shared_work *w, const char *command, const char *about, char out[ANSWER])
{
    const char *const args[] = {"drbdadm", command, about, NULL};
    int err = shared_run(w, args, out, ANSWER);

    out[strcspn(out, "\n")] = '\0';
    return err;
}

static int ask_device(struct shared_work *w, const char *command, unsigned minor, char out[ANSWER])
{
    char device[32];

    snprintf(device, sizeof device, "minor-%u", minor);
    return ask(w, command, device, out);
}

int shared_drbd_find(struct shared_work *w)
{
    char device[ANSWER];
    int err = ask(w, "sh-dev", w->id.target + strlen(STORAGE_DRBD), device);

    snprintf(w->path, sizeof w->path, "%s%s", w->host->root, device);
    return err;
}

/* The value of a setting in what `drbdsetup show` prints, which leaves defaults out. */
static bool is_set(const char *settings, const char *name, const char *unless)
{
    for (const char *line = settings; line; line = strchr(line, '\n')) {
        line += strspn(line, " \t\n");
        size_t n = strcspn(line, " \t;");
        if (n == strlen(name) && !strncmp(line, name, n))
            return strncmp(line + n + strspn(line + n, " \t"), unless, strlen(unless)) != 0;
    }
    return false;
}

/* Without fencing or quorum, a node that has missed writes still calls itself up to date. */
static int check_settings(struct shared_work *w, const char *resource)
{
    const char *const args[] = {"drbdsetup", "show", resource, NULL};
    char settings[SETTINGS];
    int err = shared_run(w, args, settings, sizeof settings);

    if (err)
        return err;
    if (is_set(settings, "protocol", "C"))
        return shared_fail(w, VI_EUNSUPPORTED, "needs DRBD's `protocol C`");
    if (w->step == SHARED_PROVE && !is_set(settings, "allow-two-primaries", "no"))
        return shared_fail(w, VI_EUNSUPPORTED, "needs DRBD's `allow-two-primaries` to migrate");
    if (w->step == SHARED_STAND_BY && !is_set(settings, "fencing", "dont-care") &&
        !is_set(settings, "quorum", "off"))
        return shared_fail(w, VI_EUNSUPPORTED, "needs DRBD's `fencing` or `quorum` for a failover");
    return 0;
}

static int check_connected(struct shared_work *w, const char *resource)
{
    const char *const args[] = {"drbdadm", "cstate", resource, NULL};
    char states[ANSWER];
    int err = shared_run(w, args, states, sizeof states);

    if (!err && !strstr(states, "Connected"))
        return shared_fail(w, VI_ESTATE, "isn't connected: DRBD says %.*s",
                           (int)strcspn(states, "\n"), states);
    return err;
}

int shared_drbd_check(struct shared_work *w, unsigned minor, uint64_t *generation)
{
    char resource[ANSWER], answer[ANSWER];
    int err = ask_device(w, "dstate", minor, answer);

    if (!err && strncmp(answer, "UpToDate", strlen("UpToDate")) != 0)
        return shared_fail(w, VI_ESTATE, "isn't up to date: DRBD says %.40s", answer);
    if (err || w->step == SHARED_START) /* the other node may be dead */
        return err;

    err = ask_device(w, "sh-resource", minor, resource);
    if (!err)
        err = check_connected(w, resource);
    if (!err && (w->step == SHARED_PROVE || w->step == SHARED_STAND_BY))
        err = check_settings(w, resource);
    if (!err)
        err = ask_device(w, "get-gi", minor, answer);
    if (err)
        return err;

    *generation = strtoull(answer, NULL, 16) & ~UINT64_C(1);
    return *generation ? 0 : shared_fail(w, VI_ESTATE, "has no current UUID in DRBD");
}

int shared_drbd_promote(struct shared_work *w, unsigned minor, bool primary)
{
    char resource[ANSWER], answer[ANSWER];
    int err = ask_device(w, "sh-resource", minor, resource);

    if (err || primary)
        return err ? err : ask(w, "primary", resource, answer);
    for (unsigned i = 1; (err = ask(w, "secondary", resource, answer)) && i < DEMOTE_TRIES; i++)
        usleep(DEMOTE_WAIT_MS * VI_MSEC);
    return err;
}
