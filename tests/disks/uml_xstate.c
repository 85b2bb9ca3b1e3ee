/* Preloaded into user-mode Linux, so that it boots on CPUs with AMX.
 *
 * It keeps a fixed part of each process's XSAVE area, and the host takes only the whole area back.
 * So the rest is filled with zeros. Those are AMX's registers, which none of our programs uses. */
#include <dlfcn.h>
#include <elf.h>
#include <stdarg.h>
#include <string.h>
#include <sys/ptrace.h>
#include <sys/uio.h>

static long (*next)(enum __ptrace_request, ...);
/* That kernel has one CPU, and small stacks. */
static unsigned char area[1 << 16];
static size_t area_size;

__attribute__((constructor)) static void find_next(void)
{
    *(void **)&next = dlsym(RTLD_NEXT, "ptrace");
}

static long set_xstate(pid_t pid, struct iovec *part)
{
    struct iovec whole = {area, area_size};

    if (!area_size) {
        whole.iov_len = sizeof area;
        if (next(PTRACE_GETREGSET, pid, (long)NT_X86_XSTATE, &whole))
            return -1;
        area_size = whole.iov_len;
        memset(area, 0, sizeof area);
    }
    if (part->iov_len >= area_size)
        return next(PTRACE_SETREGSET, pid, (long)NT_X86_XSTATE, part);

    memcpy(area, part->iov_base, part->iov_len);
    return next(PTRACE_SETREGSET, pid, (long)NT_X86_XSTATE, &whole);
}

long ptrace(enum __ptrace_request request, ...)
{
    va_list ap;

    va_start(ap, request);
    pid_t pid = va_arg(ap, pid_t);
    void *address = va_arg(ap, void *), *data = va_arg(ap, void *);
    va_end(ap);

    if (request == PTRACE_SETREGSET && (unsigned)(size_t)address == NT_X86_XSTATE)
        return set_xstate(pid, data);
    return next(request, pid, address, data);
}
