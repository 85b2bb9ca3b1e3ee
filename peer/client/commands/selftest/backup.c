/* Backs the self-test's guest up into memory, and compares the archive's disk with what the guest
 * had written at one instant. */
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include "peer/base/file.h"
#include "peer/client/commands/backup/internal.h"
#include "peer/client/commands/selftest/internal.h"

#define DISK_BYTES (SELFTEST_DISK_MIB * SELFTEST_MIB)

static bool read_disk(const char *archive, void *disk)
{
    char manifest[MANIFEST_MAX + 1];
    struct input in;
    int err = input_open(&in, archive, manifest);

    while (!err && !(err = input_next(&in)) && in.member)
        if (!strcmp(in.member, "xvda" MEMBER_DISK))
            break;
    bool whole = !err && in.member && tar.read_data(in.archive, disk, DISK_BYTES) == DISK_BYTES;
    input_close(&in);
    return whole;
}

static bool compare_disk(struct selftest *t, const char *archive, uint64_t writes_before)
{
    struct pattern_unit *disk = malloc(DISK_BYTES);
    bool whole = disk && read_disk(archive, disk);
    uint64_t wrong = whole ? pattern_wrong_in_copy(&t->plan.disk, disk, writes_before) : 0;

    free(disk);
    if (!whole)
        return selftest_fail(t, "the disk in the backup can't be read");
    if (wrong)
        return selftest_fail(t, "the backup has %llu wrong block(s)", (unsigned long long)wrong);
    selftest_say(t, ", and its disk is of one instant");
    return true;
}

bool selftest_back_up(struct selftest *t)
{
    uint64_t writes_before = t->link.report.block_writes;
    char room[SELFTEST_TEXT];

    snprintf(room, sizeof room, "%uM", 2 * SELFTEST_DISK_MIB);
    if (!selftest_run(t, "guest", "backup", t->guest, "-", "--room", room))
        return false;

    int archive = t->output;
    double bytes = (double)lseek(archive, 0, SEEK_END);
    double speed = bytes / (cli_seconds_now() - t->step_began);
    t->output = -1;
    selftest_figure(t, "bytes_per_s", speed);
    selftest_say(t, "%.0f MiB at %.1f MiB/s", bytes / SELFTEST_MIB, speed / SELFTEST_MIB);

    const char *path = PATH_OF_FD(archive);
    bool is_right = selftest_run(t, "guest", "restore", path, "--check") &&
                    (t->simulated || compare_disk(t, path, writes_before));
    close(archive);
    return is_right && selftest_check(t);
}
