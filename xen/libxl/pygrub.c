/* The child process `violin pygrub PROGRAM ARGUMENT… DISK`, which libxl starts in pygrub's place.
 *
 * With --runas=USER, pygrub opens the guest's disk only after it has become that user, who may read
 * no disk of this host. So it gets a device node of its own for this one disk. The node is in a
 * mount namespace of this process: nobody else sees it, and nothing is left after a crash. */
#include <errno.h>
#include <fcntl.h>
#include <linux/loop.h>
#include <sched.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/ioctl.h>
#include <sys/mount.h>
#include <sys/stat.h>
#include <unistd.h>

#include "peer/base/file.h"
#include "xen/libxl/backend.h"

#define RUN_AS     "--runas="
#define FOLDER     "/dev/shm" /* every host has it, and pygrub needs nothing that is in it */
#define NODE       FOLDER "/disk"
#define LOOP_TRIES 16
#define WORDS_MAX  64

/* Returns a read-only loop device on the file, or -1. It ends when it is closed. */
static int loop_over(int file)
{
    struct loop_config c = {.fd = (unsigned)file,
                            .info.lo_flags = LO_FLAGS_READ_ONLY | LO_FLAGS_AUTOCLEAR};
    int control = open("/dev/loop-control", O_RDWR | O_CLOEXEC);

    for (int i = 0; control >= 0 && i < LOOP_TRIES; i++) { /* others take free numbers, too */
        /* pygrub inherits it, so it lasts as long */
        int loop = open(PATH_OF("/dev/loop%d", ioctl(control, LOOP_CTL_GET_FREE)), O_RDONLY);
        if (loop < 0 || ioctl(loop, LOOP_CONFIGURE, &c) == 0)
            return loop;
        close(loop);
    }
    return -1;
}

/* Makes NODE. False: errno says why not. */
static bool lend(const char *disk, uid_t user)
{
    int fd = open(disk, O_RDONLY | O_CLOEXEC);
    struct stat st;

    if (fd < 0 || fstat(fd, &st))
        return false;
    if (!S_ISBLK(st.st_mode) && ((fd = loop_over(fd)) < 0 || fstat(fd, &st)))
        return false;

    /* The guest's writes have gone past this host's cache, which may still have its old kernel. */
    return ioctl(fd, BLKFLSBUF) == 0 && unshare(CLONE_NEWNS) == 0 &&
           mount(NULL, "/", NULL, MS_REC | MS_SLAVE, NULL) == 0 &&
           mount("pygrub", FOLDER, "tmpfs", MS_NOSUID | MS_NOEXEC, "mode=0700") == 0 &&
           mknod(NODE, S_IFBLK | S_IRUSR, st.st_rdev) == 0 && chown(NODE, user, (gid_t)-1) == 0;
}

/* With --runas, pygrub writes at most 128 MiB a file, which some ramdisks exceed. In Xen 4.17 it
 * crashes on its own variable for that limit. So this runs it with a limit of at least 1 GiB. */
static char with_larger_files[] =
    "import sys\n"
    "del sys.argv[0], sys.path[0]\n"
    "import os, resource, runpy\n"
    "sys.path.insert(0, os.path.dirname(os.path.realpath(sys.argv[0])))\n"
    "def limit(kind, values, apply=resource.setrlimit):\n"
    "    if kind == resource.RLIMIT_FSIZE:\n"
    "        values = (max(values[0], 1 << 30),) * 2\n"
    "    apply(kind, values)\n"
    "resource.setrlimit = limit\n"
    "runpy.run_path(sys.argv[0], run_name='__main__')\n";

/* Returns if the program's first line names no Python. */
static void exec_in_python(int argc, char **argv)
{
    char line[128], option[] = "-c", *rest, *words[WORDS_MAX] = {0};
    int n = 0;

    if (argc + 4 >= WORDS_MAX || !file_read_line(argv[0], line, sizeof line) ||
        strncmp(line, "#!", 2) != 0 || !strstr(line, "python"))
        return;
    words[n++] = strtok_r(line + 2, " ", &rest);
    if ((words[n] = strtok_r(NULL, " ", &rest)))
        n++;
    words[n++] = option;
    words[n++] = with_larger_files;
    memcpy(words + n, argv, (size_t)argc * sizeof *argv);
    execv(words[0], words);
}

int hypervisor_libxl_pygrub_main(int argc, char **argv)
{
    char node[] = NODE;
    char **disk = &argv[argc - 1];

    for (char **word = argv + 1; word < disk; word++) {
        if (strncmp(*word, RUN_AS, strlen(RUN_AS)) != 0)
            continue;
        if (!lend(*disk, (uid_t)strtoul(*word + strlen(RUN_AS), NULL, 10))) {
            fprintf(stderr, "violin: %s can't be lent to pygrub: %s\n", *disk, strerror(errno));
            return EXIT_FAILURE;
        }
        *disk = node;
        break;
    }

    exec_in_python(argc, argv);
    execv(argv[0], argv);
    fprintf(stderr, "violin: %s: %s\n", argv[0], strerror(errno));
    return EXIT_FAILURE;
}
