/* See convert.h. An image comes from the Internet, and qcow2 is a rich format. So qemu-img runs as
 * a user that owns nothing and has no other process, without a network, and is told not to follow a
 * backing file. It opens its two files by /proc/self/fd, for which the disk must be that user's
 * meanwhile. */
#include "xen/disks/image/convert.h"

#include <errno.h>
#include <fcntl.h>
#include <grp.h>
#include <sched.h>
#include <signal.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/mman.h>
#include <sys/prctl.h>
#include <sys/resource.h>
#include <sys/stat.h>
#include <sys/wait.h>
#include <sys/xattr.h>
#include <unistd.h>

#include "peer/base/array.h"
#include "peer/base/fail.h"
#include "peer/base/file.h"
#include "xen/disks/kernel/tool.h"

/* Plus the process id: above the users of containers and of device models. */
#define FIRST_USER  2100000000U
#define CPU_SECONDS 3600
#define MEMORY_MOST ((rlim_t)2 << 30)
#define LOOK_US     50000
#define NOT_STARTED 127

/* qemu-img's descriptors */
enum { INPUT, PRINTED, ERRORS, IMAGE, DISK, FILES };

static const char *const words[] = {
    CONVERTER,
    "convert",
    "-p",
    "-n",
    "--target-is-zero",
    "-O",
    "raw",
    "--image-opts",
    "driver=qcow2,backing=,file.driver=file,file.locking=off,file.filename=/proc/self/fd/3",
    "/proc/self/fd/4",
    NULL};

static bool place_files(const int files[FILES])
{
    int above[FILES];

    for (int i = 0; i < FILES; i++)
        if ((above[i] = fcntl(files[i], F_DUPFD, FILES)) < 0)
            return false;
    for (int i = 0; i < FILES; i++)
        if (dup2(above[i], i) < 0)
            return false;
    closefrom(FILES);
    return true;
}

static bool limit(int resource, rlim_t most)
{
    return setrlimit((unsigned)resource, &(struct rlimit){most, most}) == 0;
}

static bool drop_rights(rlim_t disk_bytes)
{
    uid_t user = FIRST_USER + (uid_t)getpid();

    if (!limit(RLIMIT_CPU, CPU_SECONDS) || !limit(RLIMIT_DATA, MEMORY_MOST) ||
        !limit(RLIMIT_FSIZE, disk_bytes) || !limit(RLIMIT_CORE, 0))
        return false;
    /* An agent that isn't root has simulated guests, and nothing to drop. */
    if (geteuid() == 0 &&
        (unshare(CLONE_NEWNET | CLONE_NEWIPC) || fchown(DISK, user, user) || setgroups(0, NULL) ||
         setresgid(user, user, user) || setresuid(user, user, user)))
        return false;
    return !prctl(PR_SET_NO_NEW_PRIVS, 1, 0, 0, 0) && !prctl(PR_SET_PDEATHSIG, SIGKILL, 0, 0, 0);
}

/* The agent has threads, so its child makes only system calls. */
static _Noreturn void become_converter(const char *path, const int files[FILES], rlim_t disk_bytes)
{
    char *env[] = {"LC_ALL=C", NULL};
    sigset_t none;

    sigemptyset(&none);
    if (setsid() >= 0 && !chdir("/") && place_files(files) && drop_rights(disk_bytes) &&
        !sigprocmask(SIG_SETMASK, &none, NULL))
        execve(path, (char *const *)words, env);
    _exit(NOT_STARTED);
}

/* qemu-img prints "    (12.50/100%)\r" again and again. */
static unsigned percent_of(int printed)
{
    char tail[32] = "";
    struct stat st;
    off_t n = sizeof tail - 1;

    if (fstat(printed, &st) ||
        pread(printed, tail, (size_t)n, st.st_size > n ? st.st_size - n : 0) < 0)
        return 0;
    const char *last = strrchr(tail, '(');
    unsigned long percent = last ? strtoul(last + 1, NULL, 10) : 0;
    return percent < 100 ? (unsigned)percent : 100;
}

static int await(pid_t pid, const int files[FILES], convert_progress *progress, void *arg,
                 char *why, size_t cap)
{
    int status = 0;
    pid_t ended;

    while ((ended = waitpid(pid, &status, WNOHANG)) == 0) {
        if (!progress(arg, percent_of(files[PRINTED]))) {
            kill(pid, SIGKILL);
            (void)waitpid(pid, NULL, 0);
            return VI_ECANCELED;
        }
        usleep(LOOK_US);
    }

    if (ended == pid && WIFEXITED(status) && WEXITSTATUS(status) == 0)
        return 0;
    if (WIFSIGNALED(status))
        snprintf(why, cap, "qemu-img was ended by signal %d", WTERMSIG(status));
    else if (WEXITSTATUS(status) == NOT_STARTED)
        snprintf(why, cap, "qemu-img can't be started as a user without rights");
    else
        tool_complaint(words[0], files[ERRORS], why, cap);
    return VI_EIO;
}

/* It could have left processes behind that have the disk open. Only they are that user's. */
static void end_its_processes(pid_t converter)
{
    uid_t user = FIRST_USER + (uid_t)converter;
    pid_t pid = geteuid() == 0 ? fork() : -1;

    if (pid == 0) {
        if (!setresuid(user, user, user) && getuid() == user && geteuid() == user)
            (void)kill(-1, SIGKILL);
        _exit(0);
    }
    if (pid > 0)
        (void)waitpid(pid, NULL, 0);
}

static int run(const char *path, const int files[FILES], convert_progress *progress, void *arg,
               char *why, size_t cap)
{
    struct stat disk;
    pid_t pid = fstat(files[DISK], &disk) ? -1 : fork();

    if (pid == 0)
        become_converter(path, files, (rlim_t)lseek(files[DISK], 0, SEEK_END));
    if (pid < 0)
        return vi_fail(VI_EIO, why, cap, "qemu-img can't be started: %s", strerror(errno));

    int err = await(pid, files, progress, arg, why, cap);
    end_its_processes(pid);
    (void)fremovexattr(files[DISK], "system.posix_acl_access"); /* a volume's node is in /dev */
    if (!err && (fchown(files[DISK], disk.st_uid, disk.st_gid) ||
                 fchmod(files[DISK], disk.st_mode & ALLPERMS) || fsync(files[DISK])))
        return vi_fail(VI_EIO, why, cap, "the disk can't be written: %s", strerror(errno));
    return err;
}

int convert_qcow2(int from, int to, convert_progress *progress, void *arg, char *why, size_t cap)
{
    char path[TOOL_PATH];
    struct stat image;

    if (geteuid() == 0 && !fstat(from, &image) && !(image.st_mode & S_IROTH))
        return vi_fail(
            VI_EREFUSED, why, cap,
            "qemu-img runs without rights, and may not read the image: use `chmod o+r` on its "
            "file");
    if (!tool_find(words[0], path))
        return vi_fail(VI_EUNSUPPORTED, why, cap, NO_CONVERTER);

    const int files[FILES] = {[INPUT] = open("/dev/null", O_RDONLY | O_CLOEXEC),
                              [PRINTED] = memfd_create("out", MFD_CLOEXEC),
                              [ERRORS] = memfd_create("errors", MFD_CLOEXEC),
                              [IMAGE] = from,
                              [DISK] = to};
    int err = run(path, files, progress, arg, why, cap);

    for (int i = INPUT; i <= ERRORS; i++)
        file_close(files[i]);
    return err;
}
