/* `violin stream-check`: the process between another host's stream and libxl's restore helper.
 * After lock_up() it can only read its input and the clock, write its output, wait, and end. */
#include <errno.h>
#include <grp.h>
#include <linux/audit.h>
#include <linux/filter.h>
#include <linux/seccomp.h>
#include <poll.h>
#include <signal.h>
#include <stddef.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/prctl.h>
#include <sys/resource.h>
#include <sys/syscall.h>
#include <unistd.h>

#include "peer/base/array.h"
#include "peer/base/clock.h"
#include "peer/base/file.h"
#include "xen/stream/check.h"

#define NOBODY 65534

struct gate {
    uint64_t at, passed; /* bytes; `at` is 0 once it is open */
    vi_time due;
};

/* A sanitizer's runtime needs further system calls. */
#if defined(__x86_64__) && !defined(__SANITIZE_ADDRESS__)
static int allow_only_reading_and_writing(void)
{
#define ALLOW(call)                                                                                \
    BPF_JUMP(BPF_JMP | BPF_JEQ | BPF_K, SYS_##call, 0, 1),                                         \
        BPF_STMT(BPF_RET | BPF_K, SECCOMP_RET_ALLOW)
    struct sock_filter filter[] = {
        BPF_STMT(BPF_LD | BPF_W | BPF_ABS, offsetof(struct seccomp_data, arch)),
        BPF_JUMP(BPF_JMP | BPF_JEQ | BPF_K, AUDIT_ARCH_X86_64, 1, 0),
        BPF_STMT(BPF_RET | BPF_K, SECCOMP_RET_KILL_PROCESS),
        BPF_STMT(BPF_LD | BPF_W | BPF_ABS, offsetof(struct seccomp_data, nr)),
        ALLOW(read),
        ALLOW(write),
        ALLOW(clock_gettime),
        ALLOW(poll),
        ALLOW(restart_syscall),
        ALLOW(exit_group),
        ALLOW(exit),
        ALLOW(rt_sigreturn),
        BPF_STMT(BPF_RET | BPF_K, SECCOMP_RET_KILL_PROCESS),
    };
    struct sock_fprog program = {.len = ARRAY_SIZE(filter), .filter = filter};
    if (prctl(PR_SET_SECCOMP, SECCOMP_MODE_FILTER, &program) == 0)
        return 0;
    /* this kernel has no seccomp, so the other limits must suffice */
    return errno == EINVAL || errno == ENOSYS ? 0 : -1;
}
#else
static int allow_only_reading_and_writing(void)
{
    return 0;
}
#endif

static int limit(int what, rlim_t most)
{
    struct rlimit r = {.rlim_cur = most, .rlim_max = most};
    return setrlimit((__rlimit_resource_t)what, &r);
}

/* A program that is started as a user can be traced by that user until it forbids that. One that
 * starts as root and becomes that user itself never can. */
static int leave_root(void)
{
    if (geteuid() != 0)
        return 0;
    if (setresgid(NOBODY, NOBODY, NOBODY) < 0)
        return errno == EINVAL ? 0 : -1; /* a user namespace that has no other users */
    return setgroups(0, NULL) < 0 ? -1 : setresuid(NOBODY, NOBODY, NOBODY);
}

static int lock_up(bool has_gate)
{
    if (leave_root() < 0 || prctl(PR_SET_DUMPABLE, 0, 0, 0, 0) < 0)
        return -1;
    if (prctl(PR_SET_NO_NEW_PRIVS, 1, 0, 0, 0) < 0 || limit(RLIMIT_CORE, 0) < 0 ||
        limit(RLIMIT_FSIZE, 0) < 0 || limit(RLIMIT_NPROC, 0) < 0)
        return -1;
    for (int fd = STREAM_CHECK_GATE + has_gate; fd < 256; fd++)
        close(fd);
    if (limit(RLIMIT_NOFILE, 3) < 0)
        return -1;
    return allow_only_reading_and_writing();
}

/* Passes the stream's last bytes on, but the very last one only when the input has ended. */
static int hold_end(int in, int out, uint8_t *chunk, size_t len)
{
    uint8_t last = chunk[len - 1];
    ssize_t n;

    if (!file_write_all(out, chunk, len - 1))
        return 1;
    while ((n = read(in, chunk, STREAM_CHECK_CHUNK)) > 0 || (n < 0 && errno == EINTR))
        ;
    return n == 0 && file_write_all(out, &last, 1) ? 0 : 1;
}

/* For how many ms the stream waits for the gate after these bytes; -1: until it opens. */
static int gate_wait_ms(struct gate *g, size_t bytes)
{
    if (!g->at)
        return 0;

    vi_time now = vi_clock_boottime();
    if (!g->passed)
        g->due = now + STREAM_CHECK_GATE_S * VI_SEC;
    g->passed += bytes;
    return g->passed >= g->at ? -1 : now >= g->due ? STREAM_CHECK_GATE_S * 1000 : 0;
}

static int walk(int in, int out, uint8_t *chunk, bool hold, uint64_t gate_at)
{
    struct gate gate = {.at = gate_at};
    struct stream_check s;

    stream_check_init(&s, 0);
    for (;;) {
        size_t used = 0;
        ssize_t n = read(in, chunk, STREAM_CHECK_CHUNK);
        if (n < 0 && errno == EINTR)
            continue;
        if (n < 0)
            return 1;
        if (n == 0)
            return STREAM_CHECK_CUT;
        enum stream_check_status status = stream_check_feed(&s, chunk, (size_t)n, &used);
        int ms = gate_wait_ms(&gate, used);

        if (hold && status == STREAM_DONE)
            return hold_end(in, out, chunk, used);
        if (!file_write_all(out, chunk, used))
            return 1;
        if (status == STREAM_DONE)
            return 0;
        if (status == STREAM_BAD)
            return STREAM_CHECK_EXIT + (int)s.reason;

        if (ms && poll(&(struct pollfd){.fd = STREAM_CHECK_GATE, .events = POLLIN}, 1, ms) > 0)
            gate.at = 0;
    }
}

int stream_check_main(int in, int out, bool hold, uint64_t gate_at)
{
    uint8_t *chunk;

    /* Only descriptors 0 to 2 and the gate are needed from here on, so all others can be closed. */
    if ((in != 0 && dup2(in, 0) < 0) || (out != 1 && dup2(out, 1) < 0))
        return 1;
    signal(SIGPIPE, SIG_IGN);
    chunk = malloc(STREAM_CHECK_CHUNK);
    if (!chunk || lock_up(gate_at > 0) < 0) {
        free(chunk);
        return 1;
    }
    /* exit() would run handlers that need forbidden system calls */
    _exit(walk(0, 1, chunk, hold, gate_at));
}

int stream_check_command(int argc, char **argv)
{
    return stream_check_main(0, 1, argc > 1 && !strcmp(argv[1], STREAM_CHECK_HOLD),
                             argc > 2 ? strtoull(argv[2], NULL, 10) : 0);
}
