/* Runs in test guests, to find out whether a write that a guest was told is done can get lost.
 *
 *   ledger DEVICE ADDRESS   appends numbered records to the disk. After each fsync it reports the
 *                           record to ADDRESS.
 *   ledger                  prints such reports: `record LIFE FOUND N`. LIFE is new at each start
 * of the writer, which then found the records 1 to FOUND whole. */
#include <arpa/inet.h>
#include <err.h>
#include <fcntl.h>
#include <stdint.h>
#include <stdio.h>
#include <string.h>
#include <time.h>
#include <unistd.h>

#define PORT     7100
#define RECORD   512
#define WORDS    (RECORD / sizeof(uint64_t))
#define PAUSE_US 200000

static void fill(uint64_t record[WORDS], unsigned n)
{
    for (unsigned i = 0; i < WORDS; i++)
        record[i] = (n * WORDS + i) * UINT64_C(0x9e3779b97f4a7c15);
}

static unsigned count_whole(int disk)
{
    uint64_t is[WORDS], should[WORDS];
    for (unsigned n = 1;; n++) {
        fill(should, n);
        if (pread(disk, is, RECORD, (off_t)n * RECORD) != RECORD || memcmp(is, should, RECORD))
            return n - 1;
    }
}

static void append(const char *device, int net, const struct sockaddr_in *to)
{
    uint64_t record[WORDS];
    char line[80];
    long life = time(NULL);
    int disk = open(device, O_RDWR);
    if (disk < 0)
        err(1, "%s", device);
    for (unsigned found = count_whole(disk), n = found + 1;; n++, usleep(PAUSE_US)) {
        fill(record, n);
        if (pwrite(disk, record, RECORD, (off_t)n * RECORD) != RECORD || fsync(disk))
            err(1, "record %u", n);
        int len = snprintf(line, sizeof line, "record %ld %u %u\n", life, found, n);
        sendto(net, line, (size_t)len, MSG_DONTWAIT, (const struct sockaddr *)to, sizeof *to);
    }
}

int main(int argc, char **argv)
{
    struct sockaddr_in at = {.sin_family = AF_INET, .sin_port = htons(PORT)};
    int net = socket(AF_INET, SOCK_DGRAM, 0);
    char line[80];
    if (argc == 3 && inet_pton(AF_INET, argv[2], &at.sin_addr) == 1)
        append(argv[1], net, &at);
    if (argc != 1)
        errx(2, "use `ledger [DEVICE ADDRESS]`");
    if (bind(net, (struct sockaddr *)&at, sizeof at))
        err(1, "port %d", PORT);
    for (ssize_t len; (len = recv(net, line, sizeof line, 0)) >= 0;)
        if (write(STDOUT_FILENO, line, (size_t)len) != len)
            break;
    err(1, "a report");
}
