/* All processes share the real descriptors. This file knows whose each is, so that they end with
 * their process. */
#include <assert.h>
#include <dirent.h>
#include <errno.h>
#include <fcntl.h>
#include <stdarg.h>
#include <stdlib.h>
#include <sys/epoll.h>
#include <sys/eventfd.h>
#include <sys/inotify.h>
#include <sys/mman.h>
#include <sys/stat.h>
#include <sys/syscall.h>
#include <unistd.h>

#include "tests/sim/orders/orders.h"
#include "xen/disks/internal.h"

static struct descriptor {
    struct process *owner; /* NULL: it is closed, or a library's own */
    enum descriptor_kind kind;
} table[DESCRIPTORS_MOST];
static int highest;

static bool is_known(int fd)
{
    return fd >= 0 && fd < DESCRIPTORS_MOST && table[fd].owner;
}

int descriptor_opened(int fd, enum descriptor_kind kind)
{
    assert(fd < DESCRIPTORS_MOST);
    if (fd >= 0)
        table[fd] = (struct descriptor){process_here(), kind};
    highest = fd > highest ? fd : highest;
    return fd;
}

enum descriptor_kind descriptor_kind(int fd)
{
    return is_known(fd) ? table[fd].kind : DESCRIPTOR_OTHER;
}

void descriptor_give(int fd, struct process *p)
{
    assert(is_known(fd));
    table[fd].owner = p;
}

/* ---- closing ---- */

static void forget(int fd)
{
    if (!is_known(fd) || process_is_forked())
        return;

    if (table[fd].kind == DESCRIPTOR_INBOX)
        datagrams_drop(table[fd].owner->host);
    blocking_forget(fd);
    table[fd].owner = NULL;
}

STAND_IN(int, close, int fd)
{
    /* In processes of their own, closing a descriptor twice would do less harm. */
    assert(!is_known(fd) || table[fd].owner == process_here() || process_is_forked());
    forget(fd);
    return __real_close(fd);
}

void descriptors_close_all(const struct process *p)
{
    for (int fd = 0; fd <= highest; fd++)
        if (table[fd].owner == p) {
            forget(fd);
            (void)__real_close(fd);
        }
}

/* libuv closes so. It must get no io_uring, which would go past the stand-ins. ASan would object to
 * reading more arguments than the caller has given. */
__attribute__((no_sanitize_address)) long __wrap_syscall(long number, ...);
STAND_IN(long, syscall, long number, ...)
{
    long argument[6];
    va_list list;

    va_start(list, number);
    for (unsigned i = 0; i < 6; i++)
        argument[i] = va_arg(list, long);
    va_end(list);

    if (number == SYS_close)
        return close((int)argument[0]);
    if (number == SYS_io_uring_setup) {
        errno = ENOSYS;
        return -1;
    }
    return __real_syscall(number, argument[0], argument[1], argument[2], argument[3], argument[4],
                          argument[5]);
}

/* The C library closes these two by itself. */
STAND_IN(FILE *, fdopen, int fd, const char *mode)
{
    forget(fd);
    return __real_fdopen(fd, mode);
}

STAND_IN(DIR *, fdopendir, int fd)
{
    forget(fd);
    return __real_fdopendir(fd);
}

/* ---- opening ---- */

static mode_t mode_after(int flags, va_list list)
{
    bool creates = flags & O_CREAT || (flags & O_TMPFILE) == O_TMPFILE;

    return creates ? va_arg(list, mode_t) : 0;
}

STAND_IN(int, openat, int folder, const char *path, int flags, ...)
{
    va_list list;

    va_start(list, flags);
    int fd = __real_openat(folder, path, flags, mode_after(flags, list));
    va_end(list);
    return descriptor_opened(fd, DESCRIPTOR_OTHER);
}

STAND_IN(int, open, const char *path, int flags, ...)
{
    va_list list;

    va_start(list, flags);
    int fd = openat(AT_FDCWD, path, flags, mode_after(flags, list));
    va_end(list);
    return fd;
}

/* Its name may get into a command's output, so the seed draws it. */
STAND_IN(int, mkostemps, char *pattern, int suffix, int flags)
{
    char *letters = pattern + strlen(pattern) - suffix - strlen("XXXXXX");

    for (unsigned i = 0; i < strlen("XXXXXX"); i++)
        letters[i] = (char)('a' + vi_rng_below(world_rng(lab.world), 26));
    return open(pattern, O_RDWR | O_CREAT | O_EXCL | flags, 0600);
}

STAND_IN(int, mkostemp, char *pattern, int flags)
{
    return mkostemps(pattern, 0, flags);
}

STAND_IN(int, memfd_create, const char *name, unsigned flags)
{
    return descriptor_opened(__real_memfd_create(name, flags), DESCRIPTOR_OTHER);
}

STAND_IN(int, eventfd, unsigned count, int flags)
{
    assert(flags & EFD_NONBLOCK);
    return descriptor_opened(__real_eventfd(count, flags), DESCRIPTOR_OTHER);
}

STAND_IN(int, epoll_create1, int flags)
{
    return descriptor_opened(__real_epoll_create1(flags), DESCRIPTOR_OTHER);
}

STAND_IN(int, inotify_init1, int flags)
{
    return descriptor_opened(__real_inotify_init1(flags), DESCRIPTOR_OTHER);
}

static int pair_opened(int result, const int fds[2], enum descriptor_kind kind)
{
    for (unsigned i = 0; !result && i < 2; i++)
        (void)descriptor_opened(fds[i], kind);
    return result;
}

STAND_IN(int, pipe2, int fds[2], int flags)
{
    return pair_opened(__real_pipe2(fds, flags), fds, DESCRIPTOR_OTHER);
}

STAND_IN(int, socketpair, int family, int type, int protocol, int fds[2])
{
    return pair_opened(__real_socketpair(family, type, protocol, fds), fds, DESCRIPTOR_SOCKET);
}

STAND_IN(int, accept4, int fd, __SOCKADDR_ARG from, socklen_t *size, int flags)
{
    return descriptor_opened(__real_accept4(fd, from, size, flags), descriptor_kind(fd));
}

STAND_IN(int, dup, int fd)
{
    return descriptor_opened(__real_dup(fd), descriptor_kind(fd));
}

STAND_IN(int, fcntl, int fd, int command, ...)
{
    va_list list;

    va_start(list, command);
    long argument = va_arg(list, long);
    va_end(list);

    if (command == F_SETFL && argument & O_ASYNC) {
        command_wants_sigio(fd);
        return 0;
    }

    int result = __real_fcntl(fd, command, argument);
    bool duplicates = command == F_DUPFD || command == F_DUPFD_CLOEXEC;
    return duplicates ? descriptor_opened(result, descriptor_kind(fd)) : result;
}

/* ---- /proc/PID/fd: of the real processes, only this one counts, and of that the caller's ---- */

STAND_IN(bool, disk_is_in_folder, const char *folder, const struct stat *file, bool writable)
{
    struct stat st;
    int pid;

    if (sscanf(folder, "/proc/%d/fd", &pid) != 1)
        return __real_disk_is_in_folder(folder, file, writable);

    for (int fd = 0; pid == getpid() && fd <= highest; fd++) {
        bool may_be_it = table[fd].owner == process_here() && table[fd].kind == DESCRIPTOR_OTHER;

        if (may_be_it && !fstat(fd, &st) && disk_is_same(file, &st) &&
            (!writable || (fcntl(fd, F_GETFL) & O_ACCMODE) != O_RDONLY))
            return true;
    }
    return false;
}
