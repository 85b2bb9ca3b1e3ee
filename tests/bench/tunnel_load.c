/* tunnel_load CLIENT_NETNS SERVER_NETNS SERVER_IP BYTES MESSAGES ROUNDS
 *
 * In each round, a TCP client sends MESSAGES of BYTES each, and waits for an answer of 64 bytes.
 * After a warm-up, it prints the nanoseconds that the rounds took, and those that CPU 0 was idle.
 */
#include <arpa/inet.h>
#include <err.h>
#include <fcntl.h>
#include <netinet/tcp.h>
#include <sched.h>
#include <signal.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/wait.h>
#include <time.h>
#include <unistd.h>

#define ANSWER  64
#define MUST(x) ((x) ? (void)0 : err(1, "%s", #x))

static char buffer[1 << 17];
static long bytes, messages;

static int socket_in(const char *netns)
{
    struct timeval patience = {.tv_sec = 10};

    snprintf(buffer, sizeof buffer, "/run/netns/%s", netns);
    int space = open(buffer, O_RDONLY | O_CLOEXEC);
    MUST(space >= 0 && setns(space, CLONE_NEWNET) == 0);
    close(space);

    int fd = socket(AF_INET, SOCK_STREAM, 0);
    MUST(setsockopt(fd, IPPROTO_TCP, TCP_NODELAY, &(int){1}, sizeof(int)) == 0);
    MUST(setsockopt(fd, SOL_SOCKET, SO_RCVTIMEO, &patience, sizeof patience) == 0);
    return fd;
}

static _Noreturn void serve(int listener)
{
    int fd = accept(listener, NULL, NULL);

    for (;;) {
        for (long i = 0; i < messages; i++)
            MUST(recv(fd, buffer, (size_t)bytes, MSG_WAITALL) == bytes);
        MUST(write(fd, buffer, ANSWER) == ANSWER);
    }
}

static void ask(int fd, long rounds)
{
    for (; rounds > 0; rounds--) {
        for (long i = 0; i < messages; i++)
            MUST(write(fd, buffer, (size_t)bytes) == bytes);
        MUST(recv(fd, buffer, ANSWER, MSG_WAITALL) == ANSWER);
    }
}

static long now_ns(void)
{
    struct timespec t;

    clock_gettime(CLOCK_MONOTONIC, &t);
    return t.tv_sec * 1000000000 + t.tv_nsec;
}

/* /proc/stat counts only hundredths of a second. */
static long idle_ns(void)
{
    FILE *f = fopen("/proc/timer_list", "re");
    long ns = -1;

    if (!f)
        err(1, "/proc/timer_list");
    while (fgets(buffer, sizeof buffer, f) && sscanf(buffer, " .idle_sleeptime : %ld", &ns) != 1)
        continue;
    fclose(f);
    MUST(ns >= 0);
    return ns;
}

int main(int argc, char **argv)
{
    if (argc != 7)
        errx(2, "use: CLIENT_NETNS SERVER_NETNS SERVER_IP BYTES MESSAGES ROUNDS");

    long rounds = strtol(argv[6], NULL, 10);
    messages = strtol(argv[5], NULL, 10);
    bytes = strtol(argv[4], NULL, 10);
    MUST(bytes > 0 && bytes <= (long)sizeof buffer);

    int client = socket_in(argv[1]), listener = socket_in(argv[2]);
    struct sockaddr_in address = {.sin_family = AF_INET, .sin_addr.s_addr = inet_addr(argv[3])};
    struct sockaddr *at = (struct sockaddr *)&address;
    socklen_t len = sizeof address;
    MUST(!bind(listener, at, len) && !getsockname(listener, at, &len) && !listen(listener, 1));
    MUST(!connect(client, at, len));

    pid_t server = fork();
    MUST(server >= 0);
    if (server == 0)
        serve(listener);
    ask(client, rounds / 2);

    long idle = idle_ns(), began = now_ns();
    ask(client, rounds);
    long took = now_ns() - began;
    printf("%ld %ld\n", took, idle_ns() - idle);

    kill(server, SIGKILL);
    wait(NULL);
    return 0;
}
