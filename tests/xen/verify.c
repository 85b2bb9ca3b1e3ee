/* verify.so is preloaded into libxl's helper on both hosts, behind rounds.so. It has Xen compare
 * every page of a migrated guest, as `xl migrate --debug` does: the source sends all pages once
 * more, and the destination logs "verify pfn" for each that differs from what it has. That second
 * copy goes through the shared directory, so Violin has no part in it.
 *
 * If the file LEAVE_OUT exists, one changed page is taken out of the last round. */
#include <dlfcn.h>
#include <fcntl.h>
#include <sched.h>
#include <stdatomic.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/uio.h>
#include <unistd.h>

#undef __STRICT_ANSI__
#include <xenctrl.h>
#include <xenguest.h>

#define XENS(name) (__extension__(__typeof__(name) *) dlsym(RTLD_NEXT, #name))

#define PAGES     "/mnt/verify/pages"
#define COMPARED  "/mnt/verify/compared"
#define LEAVE_OUT "/mnt/verify/leave-out"
#define THREADS   "/mnt/verify/threads"
#define PAGE      4096

enum { PAGE_DATA = 1, TSC_INFO = 8, VERIFY = 13 };

int writev_exact(int fd, const struct iovec *parts, int n);
int read_exact(int fd, void *data, size_t size);
int xc_get_pfn_type_batch(xc_interface *xch, uint32_t dom, unsigned n, xen_pfn_t *frames);

static int (*suspend)(void *);
static int copy = -1;
static bool leaves_out;
static uint32_t guest;
static atomic_flag threads_noted = ATOMIC_FLAG_INIT;

/* ---- the source ---- */

/* Backends go on writing into a suspended guest's buffers, which it discards when it resumes. They
 * must rest, or the two copies would differ for that reason. */
static int suspend_and_rest(void *data)
{
    int done = suspend(data);
    char command[64];

    snprintf(command, sizeof command, "ip link set vif%u.0 down >&2 && sleep 3", guest);
    leaves_out = access(LEAVE_OUT, F_OK) == 0;
    return done && system(command) == 0;
}

int xc_domain_save(xc_interface *xch, int io_fd, uint32_t dom, uint32_t flags,
                   struct save_callbacks *callbacks, xc_stream_type_t stream_type, int recv_fd)
{
    guest = dom;
    suspend = callbacks->suspend;
    callbacks->suspend = suspend_and_rest;
    return XENS(xc_domain_save)(xch, io_fd, dom, flags | XCFLAGS_DEBUG, callbacks, stream_type,
                                recv_fd);
}

/* The lab's dom0 has one CPU, but several threads shall scan. */
int sched_getaffinity(pid_t pid, size_t size, cpu_set_t *set)
{
    (void)pid;
    CPU_ZERO_S(size, set);
    for (size_t cpu = 0; cpu < 4; cpu++)
        CPU_SET_S(cpu, size, set);
    return 0;
}

/* The file THREADS shows that they do. */
int xc_get_pfn_type_batch(xc_interface *xch, uint32_t dom, unsigned n, xen_pfn_t *frames)
{
    if (gettid() != getpid() && !atomic_flag_test_and_set(&threads_noted))
        close(creat(THREADS, 0644));
    return XENS(xc_get_pfn_type_batch)(xch, dom, n, frames);
}

/* libxenguest asks only for a line in its log. */
long long xc_logdirty_control(xc_interface *xch, uint32_t domid, unsigned sop,
                              xc_hypercall_buffer_t *dirty_bitmap, unsigned long pages,
                              unsigned mode, xc_shadow_op_stats_t *stats)
{
    (void)xch, (void)domid, (void)dirty_bitmap, (void)mode, (void)stats;
    return sop == XEN_DOMCTL_SHADOW_OP_PEEK ? (long long)pages : -1;
}

/* Page 0 always comes first, changed or not. It is sent twice, in place of the next page of data,
 * whose number goes into LEAVE_OUT. */
static void leave_out(uint64_t *entries, size_t n, char *pages)
{
    for (size_t i = 1, at = 1; leaves_out && i < n; at += entries[i++] >> 60 < 0xd) {
        FILE *note = entries[i] >> 60 ? NULL : fopen(LEAVE_OUT, "w");

        if (!note)
            continue;
        fprintf(note, "%#lx", entries[i]);
        fclose(note);
        entries[i] = entries[0];
        memcpy(pages + at * PAGE, pages, PAGE);
        leaves_out = false;
    }
}

int writev_exact(int fd, const struct iovec *parts, int n)
{
    uint32_t type = *(const uint32_t *)parts[0].iov_base;

    if (type == PAGE_DATA && n == 5)
        leave_out(parts[3].iov_base, parts[3].iov_len / sizeof(uint64_t), parts[4].iov_base);
    if (type == VERIFY)
        copy = creat(PAGES, 0644);
    if (type == TSC_INFO) {
        close(copy);
        copy = -1;
    }
    /* A silent stream is given up. This record calls page 0 a hole, which the second copy undoes.
     */
    if (copy >= 0 && write(fd, (uint32_t[]){PAGE_DATA, 16, 1, 0, 0, 0xfU << 28}, 24) != 24)
        return -1;
    return XENS(writev_exact)(copy < 0 ? fd : copy, parts, n);
}

/* ---- the destination ---- */

/* The second copy belongs before the record TSC_INFO. */
int read_exact(int fd, void *data, size_t size)
{
    static const uint32_t tsc_head[] = {TSC_INFO, 24};

    if (copy < 0) {
        int rc = XENS(read_exact)(fd, data, size);

        if (rc || size != sizeof tsc_head || memcmp(data, tsc_head, size) != 0)
            return rc;
        copy = open(PAGES, O_RDONLY);
    }
    if (XENS(read_exact)(copy, data, size) == 0)
        return 0;
    if (size != sizeof tsc_head || close(copy))
        return -1;

    copy = -1;
    memcpy(data, tsc_head, size);
    return rename(PAGES, COMPARED);
}
