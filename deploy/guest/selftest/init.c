/* The only program in the guest of `violin selftest`. It loads Xen's drivers, connects to the
 * command, and works until that connection ends. Then it powers the guest off. */
#include <errno.h>
#include <fcntl.h>
#include <netinet/tcp.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/mount.h>
#include <sys/reboot.h>
#include <sys/syscall.h>
#include <unistd.h>

#include "peer/client/commands/selftest/interface.h"
#include "peer/client/commands/selftest/workload.h"

#define DEVICE_S   120
#define ORPHANED_S 600 /* without the command for so long, the guest powers off */
#define CONNECT_S  2

static _Noreturn void power_off(void)
{
    reboot(RB_POWER_OFF);
    exit(EXIT_FAILURE);
}

/* The guest stays for a while, so that the command can read its console. */
static _Noreturn void fail(const char *what)
{
    fprintf(stderr, "selftest: %s: %s\n", what, strerror(errno));
    sleep(ORPHANED_S);
    power_off();
}

static void load_modules(void)
{
    for (unsigned i = 0;; i++) {
        char path[32];

        snprintf(path, sizeof path, "/" WORKLOAD_MODULE, i);
        int fd = open(path, O_RDONLY);
        if (fd < 0)
            return;
        if (syscall(SYS_finit_module, fd, "", 0))
            fail("a driver for Xen can't be loaded");
        close(fd);
    }
}

static void read_plan(struct workload_plan *plan)
{
    int fd = open("/" WORKLOAD_PLAN, O_RDONLY);

    if (fd < 0 || read(fd, plan, sizeof *plan) != sizeof *plan)
        fail("the ramdisk can't be read");
    close(fd);
}

/* No cache may answer for the disk, and a backup must have each write that has ended. */
static int open_disk(void)
{
    for (unsigned waited = 0; waited < DEVICE_S; waited++, sleep(1)) {
        int fd = open("/dev/xvda", O_RDWR | O_DIRECT | O_DSYNC);
        if (fd >= 0)
            return fd;
    }
    fail("the disk can't be opened");
}

static void open_network(void)
{
    for (unsigned waited = 0; waited < DEVICE_S; waited++, sleep(1))
        if (selftest_interface_up("eth0", WORKLOAD_GUEST_ADDRESS))
            return;
    fail("the network interface can't be brought up");
}

static bool set_timeout(int fd, int seconds)
{
    return !setsockopt(fd, IPPROTO_TCP, TCP_USER_TIMEOUT, &(int){seconds * 1000}, sizeof(int));
}

static int connect_to_command(void)
{
    struct sockaddr_in to = selftest_endpoint(WORKLOAD_COMMAND_ADDRESS, WORKLOAD_PORT);

    for (unsigned waited = 0; waited < ORPHANED_S; waited += CONNECT_S + 1, sleep(1)) {
        int fd = socket(AF_INET, SOCK_STREAM, 0);

        if (fd < 0 || !set_timeout(fd, CONNECT_S) ||
            setsockopt(fd, IPPROTO_TCP, TCP_NODELAY, &(int){1}, sizeof(int)))
            fail("a socket can't be made");
        if (!connect(fd, (struct sockaddr *)&to, sizeof to) && set_timeout(fd, ORPHANED_S))
            return fd;
        if (!waited)
            perror("selftest: the guest runs, but hasn't reached the command yet");
        close(fd);
    }
    power_off();
}

int main(int argc, char **argv)
{
    struct workload w = {0};

    /* The kernel runs it by this name when Xen asks the guest to power off. */
    if (argc > 0 && !strcmp(argv[0], "/" WORKLOAD_POWEROFF))
        power_off();
    if (getpid() != 1) {
        fputs("This program runs only in the guest of `violin selftest`.\n", stderr);
        return EXIT_FAILURE;
    }

    if (mount("dev", "/dev", "devtmpfs", 0, NULL))
        fail("/dev can't be mounted");
    read_plan(&w.plan);
    load_modules();
    open_network();
    w.disk = open_disk();
    if (!(w.memory = aligned_alloc(PATTERN_UNIT, w.plan.memory.units * PATTERN_UNIT)))
        fail("memory can't be allocated");

    workload_begin(&w);
    workload_serve(&w, connect_to_command());
    power_off();
}
