/* Freezes and thaws the file systems that are on the guest's disks. */
#include <errno.h>
#include <fcntl.h>
#include <linux/fs.h>
#include <mntent.h>
#include <stdio.h>
#include <string.h>
#include <sys/ioctl.h>
#include <sys/stat.h>
#include <unistd.h>

#include "deploy/guest/agent/freeze.h"

#define FLAGS (O_RDONLY | O_NONBLOCK | O_CLOEXEC)

/* A loop device writes to another file system, so its freeze could wait for that one for ever. */
static bool is_on_disk(const struct mntent *m)
{
    return !strncmp(m->mnt_fsname, "/dev/", strlen("/dev/")) &&
           strncmp(m->mnt_fsname, "/dev/loop", strlen("/dev/loop")) != 0 &&
           strncmp(m->mnt_type, "fuse", strlen("fuse")) != 0;
}

/* Bind mounts have their device in common, and the subvolumes of btrfs only their source. */
static bool is_listed(const struct freeze_journal *j, dev_t device, dev_t source)
{
    for (const struct freeze_mount *m = j->mount; m < j->mount + j->n_mounts; m++)
        if (m->device == device || (source && m->source == source))
            return true;
    return false;
}

/* Returns NULL, or what is wrong. */
static const char *add(struct freeze_journal *j, const struct mntent *entry, int fd)
{
    struct stat root, node;

    if (fd < 0 || fstat(fd, &root))
        return strerror(errno);
    dev_t source = stat(entry->mnt_fsname, &node) ? 0 : node.st_rdev;
    if (is_listed(j, root.st_dev, source))
        return NULL;
    if (j->n_mounts == FREEZE_MOUNTS || strlen(entry->mnt_dir) >= sizeof j->mount->path)
        return "there are too many file systems, or its path is too long";

    struct freeze_mount *m = &j->mount[j->n_mounts++];
    m->device = root.st_dev;
    m->source = source;
    strcpy(m->path, entry->mnt_dir);
    (void)syncfs(fd);
    return NULL;
}

bool mounts_prepare(struct freeze_journal *j)
{
    FILE *all = setmntent("/proc/self/mounts", "re");
    const char *problem = NULL;

    j->n_mounts = 0;
    for (const struct mntent *entry; all && !problem && (entry = getmntent(all));) {
        if (!is_on_disk(entry))
            continue;

        int fd = open(entry->mnt_dir, FLAGS);
        if ((problem = add(j, entry, fd)))
            agent_log("%s can't be frozen: %s", entry->mnt_dir, problem);
        if (fd >= 0)
            close(fd);
    }
    if (all)
        endmntent(all);
    return !problem;
}

/* Returns 0 or an errno. */
static int control(const struct freeze_mount *m, unsigned long request)
{
    int fd = open(m->path, FLAGS);
    if (fd < 0)
        return errno;

    int error = ioctl(fd, request, 0) ? errno : 0;
    close(fd);
    return error;
}

/* The last mount comes first, because it may depend on earlier ones. FAT can't be frozen, and the
 * partition for UEFI must not spoil every snapshot. */
bool mounts_freeze(struct freeze_journal *j, int64_t until)
{
    for (unsigned i = j->n_mounts; i-- > 0;) {
        struct freeze_mount *m = &j->mount[i];

        m->frozen = true;
        int error = freeze_now() < until ? control(m, FIFREEZE) : ETIME;
        m->frozen = !error;
        if (error && error != EOPNOTSUPP) {
            (void)mounts_thaw(j);
            agent_log("%s can't be frozen: %s", m->path, strerror(error));
            return false;
        }
    }
    if (mounts_count_frozen(j))
        return true;
    agent_log("no file system of this guest can be frozen");
    return false;
}

unsigned mounts_thaw(struct freeze_journal *j)
{
    unsigned thawed = 0;

    for (struct freeze_mount *m = j->mount; m < j->mount + j->n_mounts; m++) {
        thawed += m->frozen && !control(m, FITHAW);
        m->frozen = false;
    }
    return thawed;
}

unsigned mounts_count_frozen(const struct freeze_journal *j)
{
    unsigned n = 0;

    for (unsigned i = 0; i < j->n_mounts; i++)
        n += j->mount[i].frozen;
    return n;
}
