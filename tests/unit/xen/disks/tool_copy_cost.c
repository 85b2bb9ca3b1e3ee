/* copy_cost FOLDER MIB [VOLUME]: what a disk's copy costs on the line that loopback is, for
 * tests/bench/bench_disk.py. It has both agents' code and the peers' encrypted streams. A disk of
 * random bytes moves while its guest writes. Unless it is on VOLUME, it then returns twice with a
 * twentieth changed. Prints a line of JSON for each figure. */
#include "tests/unit/xen/disks/real_streams.h"

#include "peer/base/file.h"

#define MIB          (1 << 20)
#define CHANGED_PART 20
#define WRITES_MOST  4000
#define WRITES_ALONE 200
#define WRITE_EVERY  0.02 /* seconds */

static _Alignas(BLOCK) uint64_t data[2][MIB / sizeof(uint64_t)];
static struct result r;
static size_t size;
static const char *storage;

static void say(const char *what, const char *system, const char *metric, double value)
{
    printf("{\"case\": \"%s\", \"system\": \"%s\", \"metric\": \"%s\", \"value\": %.4f}\n", what,
           system, metric, value);
    fflush(stdout);
    nap(0.05); /* the console takes the CPU */
}

static void write_random(int fd, uint64_t *words, size_t len, size_t at)
{
    uint64_t state = (uint64_t)random();

    for (size_t i = 0; i < len / sizeof *words; i++) {
        state = state * 6364136223846793005U + 1442695040888963407U;
        words[i] = state ^ state >> 32;
    }
    must(!file_write_all_at(fd, words, len, at), "write", "");
}

static int open_disk(int host, bool arriving)
{
    char path[DISK_PATH];
    device(host, arriving, path);
    return open(path, O_RDWR | O_DIRECT | O_CLOEXEC);
}

static double line_bytes(void)
{
    char text[32] = "";
    (void)file_read_line("/sys/class/net/lo/statistics/tx_bytes", text, sizeof text);
    return strtod(text, NULL);
}

/* ---- a plain TCP stream */

static void *drain(void *fd)
{
    for (size_t at = 0; at < size; at += MIB)
        must(!file_read_all(*(int *)fd, data[1], MIB), "TCP", "");
    must(!file_send_all(*(int *)fd, "", 1), "TCP", "");
    return NULL;
}

static void measure_tcp(void)
{
    pthread_t thread;
    int ends[2];

    tcp_pair(ends);
    double began = now();
    pthread_create(&thread, NULL, drain, &ends[1]);
    for (size_t at = 0; at < size; at += MIB)
        must(!file_send_all(ends[0], data[0], MIB), "TCP", "");
    must(!file_read_all(ends[0], data[0], 1), "TCP", "");
    say("first copy", "plain TCP", "whole_s", now() - began);

    pthread_join(thread, NULL);
    close(ends[0]);
    close(ends[1]);
}

/* ---- the guest */

static struct {
    int fd;
    atomic_uint goal;
    unsigned n;
    double took[WRITES_MOST];
} guest;

static void *run_guest(void *arg)
{
    _Alignas(BLOCK) uint64_t block[BLOCK / sizeof(uint64_t)];

    for (guest.n = 0; guest.n < guest.goal; guest.n++) {
        size_t at = (size_t)random() % (size / BLOCK) * BLOCK;
        randombytes_buf(block, sizeof block);

        double began = now();
        must(!file_write_all_at(guest.fd, block, sizeof block, at), "the guest's write", "");
        guest.took[guest.n] = now() - began;
        nap(WRITE_EVERY);
    }
    return arg;
}

static void say_writes(const char *system)
{
    char what[64];

    snprintf(what, sizeof what, "4 KiB to %s", storage);
    qsort(guest.took, guest.n, sizeof *guest.took, by_value);
    say(what, system, "median_us", guest.took[guest.n / 2] * 1e6);
    say(what, system, "p99_us", guest.took[guest.n * 99 / 100] * 1e6);
}

/* ---- moving */

static void compare_copies(int from)
{
    int fd[2] = {open_disk(from, false), open_disk(1 - from, true)};

    for (size_t at = 0; at < size; at += MIB)
        must(!file_read_all_at(fd[0], data[0], MIB, at) ||
                 !file_read_all_at(fd[1], data[1], MIB, at) || memcmp(data[0], data[1], MIB),
             "the copies differ", "");
    close(fd[0]);
    close(fd[1]);
}

/* The time counts until the copy is in sync. The guest writes during the first one. */
static void move(const char *what, uint64_t generation)
{
    const struct vi_id by = {.b = {0xc0, (uint8_t)generation}};
    int from = generation % 2 == 0, line[2], hashes[2] = {-1, -1};
    struct disks *a = hosts[from], *b = hosts[1 - from];
    struct result served = {0};
    bool first = generation == 1;
    pthread_t thread;

    must(ASK(r, b->ops->place(b, &by, &disk, names[1 - from], sectors, !first, "", on_done, &r)),
         "make", r.why);
    connect_ends(line, true);
    if (!first)
        connect_ends(hashes, false);
    wait_for(NULL, 1); /* for the handshakes */

    double began = now(), bytes = line_bytes();
    guest.goal = first ? WRITES_MOST : 0;
    pthread_create(&thread, NULL, run_guest, NULL);
    must(b->ops->serve(b, &by, &disk, line[1], hashes[1], on_done, &served), "serve", "");
    must(ASK(r, a->ops->mirror(a, &by, &disk, line[0], hashes[0], NULL, on_done, &r)), "mirror",
         r.why);
    double took = now() - began;
    guest.goal = 0;
    pthread_join(thread, NULL);

    say(what, "violin", "whole_s", took);
    say(what, "violin", "sent_mb", (line_bytes() - bytes) / 1e6);
    if (first)
        say_writes("during a copy");
    if (first)
        close(guest.fd);

    must(ASK(r, a->ops->finish(a, &by, &disk, on_done, &r)), "finish", r.why);
    must(ASK(r, b->ops->complete(b, &by, &disk, on_done, &r)), "complete", r.why);
    compare_copies(from);
    must(ASK(r, b->ops->own(b, &by, &disk, generation + 1, on_done, &r)), "own", r.why);
    must(ASK(r, a->ops->retire(a, &by, &disk, generation, on_done, &r)), "retire", r.why);
}

/* One piece in each stretch of CHANGED_PART pieces. */
static void change(int host, size_t piece)
{
    int fd = open_disk(host, false);

    for (size_t at = 0; at + CHANGED_PART * piece <= size; at += CHANGED_PART * piece)
        write_random(fd, data[0], piece, at + (size_t)random() % CHANGED_PART * piece);
    close(fd);
}

int main(int argc, char **argv)
{
    const char *volume = argc > 3 ? argv[3] : NULL;

    begin_world(sodium_init() >= 0 ? argc : 0, argv);
    size = (size_t)sectors * DISK_SECTOR;
    storage = volume ? "a volume" : "a file";
    open_connected_hosts();
    must(volume ? ASK(r, hosts[0]->ops->adopt(hosts[0], &disk, names[0], volume, on_done, &r))
                : ASK(r, hosts[0]->ops->create(hosts[0], &disk, names[0], sectors, NULL, NULL,
                                               on_done, &r)),
         "the disk", r.why);

    guest.fd = open_disk(0, false);
    for (size_t at = 0; at < size; at += MIB)
        write_random(guest.fd, data[0], MIB, at);
    guest.goal = WRITES_ALONE;
    run_guest(NULL);
    say_writes("without a copy");

    if (volume) {
        move("first copy of a volume", 1);
    } else {
        measure_tcp();
        move("first copy", 1);
        change(1, BLOCK);
        move("return, 5 % changed in blocks of 4 KiB", 2);
        change(0, MIB);
        move("return, 5 % changed in pieces of 1 MiB", 3);
    }
    remove_both(&disk);
    puts("measured");
    return 0;
}
