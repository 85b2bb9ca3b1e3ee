/* standby_cost FOLDER MIB RUNS DRBD TUNNELED: what writes cost on a disk without a standby copy, on
 * one with it, and on two devices of DRBD, for tests/bench/bench_standby.py. The standby copy has
 * both agents' code and the peers' encrypted streams, over loopback. Prints a line of JSON for each
 * run. */
#include "tests/unit/xen/disks/real_streams.h"

#define WRITERS  16
#define WRITES   480
#define SYSTEMS  4
#define STANDBY  1
#define ADAPTS_S 0.55 /* two of the agent's looks at a hold */

static const struct load {
    const char *name;
    unsigned bytes, writers, writes;
    bool flushes;
} loads[] = {{"4 KiB", 4096, 1, WRITES, false},
             {"4 KiB and a flush", 4096, 1, WRITES, true},
             {"4 KiB, 16 at once", 4096, WRITERS, WRITES, false},
             {"1 MiB", 1 << 20, 1, 16, false}};

struct share {
    const struct load *load;
    int fd;
    void *data;
    double *took;
    pthread_t thread;
};

static void *write_share(void *arg)
{
    struct share *s = arg;
    const struct load *l = s->load;
    for (unsigned i = 0; i < l->writes / l->writers; i++) {
        off_t at = random() % (off_t)(sectors * 512 / l->bytes) * l->bytes;
        double began = now();
        must(pwrite(s->fd, s->data, l->bytes, at) != l->bytes || (l->flushes && fdatasync(s->fd)),
             "write", "");
        s->took[i] = now() - began;
    }
    return NULL;
}

/* Whether a standby syncs each write follows what the guest does. */
static void warm_up(int fd, const struct load *l, void *data)
{
    struct load few = *l;
    double took[1];

    few.writes = few.writers = 1;
    for (double began = now(); now() - began < ADAPTS_S; nap(0.002))
        write_share(&(struct share){.load = &few, .fd = fd, .data = data, .took = took});
}

static void measure(const char *system, int fd, const struct load *l, void *data)
{
    struct share shares[WRITERS];
    double took[WRITES], began = now(), all;
    for (unsigned i = 0; i < l->writers; i++) {
        shares[i] = (struct share){
            .load = l, .fd = fd, .data = data, .took = took + i * (l->writes / l->writers)};
        pthread_create(&shares[i].thread, NULL, write_share, &shares[i]);
    }
    for (unsigned i = 0; i < l->writers; i++)
        pthread_join(shares[i].thread, NULL);
    all = now() - began;
    qsort(took, l->writes, sizeof *took, by_value);
    printf(
        "{\"system\": \"%s\", \"load\": \"%s\", \"rate\": %.0f, \"median\": %.0f, \"p99\": %.0f}\n",
        system, l->name, l->writes / all, took[l->writes / 2] * 1e6,
        took[l->writes * 99 / 100] * 1e6);
    fflush(stdout);
    must(fdatasync(fd), "flush", "");
    nap(0.05); /* the console takes the CPU */
}

/* Every block has been written once afterwards. */
static int open_filled(const char *path, const void *data)
{
    int fd = open(path, O_RDWR | O_DIRECT | O_CLOEXEC);
    for (off_t mib = 0; mib < (off_t)(sectors / 2048); mib++)
        must(pwrite(fd, data, 1 << 20, mib << 20) != 1 << 20, "fill", path);
    return fd;
}

int main(int argc, char **argv)
{
    const char *const systems[SYSTEMS] = {"one copy", "standby copy", "DRBD", "DRBD in a tunnel"};
    const struct vi_id alone = {.b = {0xd2}}, copy = {.b = {0xc0}};
    void *bytes = aligned_alloc(BLOCK, 1 << 20);
    struct result r, served;
    int data[2], signs[2], fd[SYSTEMS];
    begin_world(argc == 6 && bytes && sodium_init() >= 0 ? argc : 0, argv);
    randombytes_buf(bytes, 1 << 20);
    open_connected_hosts();
    must(ASK(r, hosts[0]->ops->create(hosts[0], &alone, "alone", sectors, NULL, NULL, on_done, &r)),
         "create", r.why);
    must(ASK(r, hosts[0]->ops->create(hosts[0], &disk, "both", sectors, NULL, NULL, on_done, &r)),
         "create", r.why);
    connect_ends(data, true);
    connect_ends(signs, false);
    make_whole(0, &copy, &disk, sectors, data, signs, &served);
    fd[0] = open_filled("/dev/mapper/violin-alone", bytes);
    fd[1] = open_filled("/dev/mapper/violin-both", bytes);
    fd[2] = open_filled(argv[4], bytes);
    fd[3] = open_filled(argv[5], bytes);
    for (int run = 0; run < atoi(argv[3]); run++)
        for (unsigned l = 0; l < sizeof loads / sizeof *loads; l++)
            for (int i = 0; i < SYSTEMS; i++) {
                if (i == STANDBY && l && loads[l].flushes != loads[l - 1].flushes)
                    warm_up(fd[i], &loads[l], bytes);
                measure(systems[i], fd[i], &loads[l], bytes);
            }
    for (int i = 0; i < SYSTEMS; i++)
        close(fd[i]);
    free(bytes);
    must(step(0, &copy, &disk, DISK_STEP_RELEASE) || step(1, &copy, &disk, DISK_STEP_DISCARD),
         "end", "");
    remove_both(&disk);
    return ASK(r, hosts[0]->ops->remove(hosts[0], &alone, on_done, &r)) != 0;
}
