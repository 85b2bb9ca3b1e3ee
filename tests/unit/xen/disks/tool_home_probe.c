/* home_probe: moves a volume or file that a guest writes to, between two agents' disks on one
 * kernel. For tests/xen/check_homes.py. Prints "moved", or "stays: WHY".
 *
 *   home_probe FROM TO PATH [WORD...]
 *
 * FROM and TO are the hosts' entries of `disk-adopt`; the wish gets the one for the other. Words:
 *   qcow2         its format
 *   device=PATH   the guest writes to this device, as Xen's back end would
 *   qemu=SOCKET   the guest writes through this QEMU, whose second monitor is SOCKET.guest
 *   started=DISK  Violin starts the guest, on a device of its own
 *   hasty         nothing waits for the guest's requests, which must spoil the copy
 *   cut           the line is cut while the copy is under way */
#include <linux/fs.h>
#include <sodium.h>

#include "peer/base/rng.h"
#include "tests/unit/xen/disks/agents_world.h"
#include "xen/disks/copy/qemu_job.h"
#include "xen/disks/kernel/qmp.h"

#define WRITERS    4
#define WRITE_MOST (128 << 10)
#define ALIGNED    4096
#define GOES_ON_S  3

static struct {
    const char *path, *device, *qemu, *started;
    bool hasty, cut, qcow2;
} how;

static struct {
    char device[DISK_PATH];
    bool exists;
    atomic_bool stops;
    atomic_uint writes, errors;
    pthread_rwlock_t ring; /* each request under way holds it */
    pthread_t threads[WRITERS];
} guest = {.ring = PTHREAD_RWLOCK_WRITER_NONRECURSIVE_INITIALIZER_NP};

/* ---- the guest */

static bool write_through_qemu(unsigned kind, uint64_t at, uint64_t len, uint8_t byte)
{
    char socket_path[DISK_PATH], line[128], why[256], verb[32];
    snprintf(socket_path, sizeof socket_path, "%s.guest", how.qemu);
    snprintf(verb, sizeof verb, kind ? "write -q -P %u" : "write -q -z", byte);
    snprintf(line, sizeof line, "qemu-io -d disk \"%s %llu %llu\"", verb, (unsigned long long)at,
             (unsigned long long)len);

    struct qmp *q = qmp_open(socket_path, why, sizeof why);
    json_t *said = q ? qmp_ask(q, "human-monitor-command", json_pack("{s:s}", "command-line", line),
                               -1, why, sizeof why)
                     : NULL;
    bool well = json_is_string(said) && !json_string_length(said);
    json_decref(said);
    if (q)
        qmp_close(q);
    usleep(20000);
    return well;
}

/* A discard may leave the bytes or not, so the copy must have what the disk has. */
static bool write_directly(int fd, unsigned kind, uint64_t at, uint64_t len, const uint8_t *data)
{
    uint64_t range[2] = {at, len};
    if (kind == 0)
        return !ioctl(fd, BLKZEROOUT, range);
    if (kind == 1)
        return !ioctl(fd, BLKDISCARD, range) || errno == EOPNOTSUPP;
    return pwrite(fd, data, len, (off_t)at) == (ssize_t)len;
}

static void *scribble(void *seed)
{
    uint8_t *data = aligned_alloc(ALIGNED, WRITE_MOST);
    int fd = how.qemu ? -1 : open(guest.device, O_RDWR | O_DIRECT | O_CLOEXEC);
    struct vi_rng rng;

    vi_rng_seed(&rng, (uintptr_t)seed + (uint64_t)getpid() * WRITERS);
    while (!atomic_load(&guest.stops)) {
        /* The second half stays as it is, so that a thin copy can stay thin. */
        uint64_t at = (uint64_t)vi_rng_below(&rng, (uint32_t)(sectors * 256 / ALIGNED)) * ALIGNED,
                 len = (uint64_t)(1 + vi_rng_below(&rng, WRITE_MOST / ALIGNED)) * ALIGNED;
        unsigned kind = vi_rng_below(&rng, 8);
        memset(data, (int)(1 + vi_rng_below(&rng, 255)), WRITE_MOST);

        pthread_rwlock_rdlock(&guest.ring);
        bool well = how.qemu ? write_through_qemu(kind, at, len, data[0])
                             : write_directly(fd, kind, at, len, data);
        pthread_rwlock_unlock(&guest.ring);
        atomic_fetch_add(well ? &guest.writes : &guest.errors, 1);
        usleep(50000);
    }
    if (fd >= 0 && (fsync(fd) || close(fd)))
        atomic_fetch_add(&guest.errors, 1);
    free(data);
    return NULL;
}

static unsigned writers(void)
{
    return how.qemu ? 1 : WRITERS;
}

static void goes_on(void)
{
    unsigned until = atomic_load(&guest.writes) + 5;
    wait_for(NULL, GOES_ON_S);
    while (atomic_load(&guest.writes) < until && !atomic_load(&guest.errors))
        wait_for(NULL, 0.1);
}

static void suspend(void)
{
    atomic_store(&guest.stops, true);
    for (unsigned i = 0; i < writers(); i++)
        pthread_join(guest.threads[i], NULL);
    must(atomic_load(&guest.errors) ? VI_EIO : 0, "the guest got an error", "");
}

/* ---- what Xen would tell */

static const struct disk_users users;

static int find(const char *path, struct disk_user *u, char *why, size_t cap)
{
    snprintf(why, cap, "no guest has it");
    if (!guest.exists || how.started || strcmp(path, how.path) != 0)
        return VI_ENOTFOUND;
    *u = (struct disk_user){.of = &users, .domid = 1, .backend = "vbd/1/51712"};
    snprintf(u->device, sizeof u->device, "%s", how.device ? how.device : "");
    snprintf(u->monitor, sizeof u->monitor, "%s", how.qemu ? how.qemu : "");
    return 0;
}

static int await(const struct disk_user *u, char *why, size_t cap)
{
    (void)u, (void)why, (void)cap;
    if (!how.hasty && !pthread_rwlock_wrlock(&guest.ring))
        pthread_rwlock_unlock(&guest.ring);
    return 0;
}

static bool has_driver(const struct disk_user *u)
{
    return !u->device[0];
}

/* This guest writes through qmp_open(), so it waits already while the caller talks to its QEMU. */
static int hold(const struct disk_user *u, disk_user_step *then, void *arg, char *why, size_t cap)
{
    (void)u;
    return then(arg, why, cap);
}

static const struct disk_users users = {find, await, has_driver, hold, .qemu = &qemu_jobs};

/* ---- the move */

static void open_as(int i, const char *entry)
{
    char path[128], why[256] = "";
    struct disk_host_config c = {
        .folder = path, .adopt_folders = &entry, .n_adopt_folders = 1, .users = &users};
    snprintf(path, sizeof path, "/tmp/disks/%s", home_leaf(entry));
    hosts[i] = disk_host_open(&loop, &c, why, sizeof why);
    must(hosts[i] ? 0 : VI_EIO, "host", why);
}

static struct disk_info listed, many[DISKS_MAX];

static void on_all(void *arg, int err, const char *detail, const struct disk_info *d, unsigned n,
                   const struct disk_space *space)
{
    (void)space;
    memcpy(many, d, n * sizeof *d);
    ((struct result *)arg)->n = n;
    on_done(arg, err, detail);
}

static bool list(int host, const struct vi_id *id)
{
    struct result r;
    must(ASK(r, hosts[host]->ops->list(hosts[host], on_all, &r)), "list", r.why);
    for (unsigned i = 0; i < r.n; i++)
        if (vi_id_equal(&many[i].record.id, id)) {
            listed = many[i];
            return true;
        }
    return false;
}

static struct vi_id start_guest(void)
{
    struct obstacles o = {0};
    struct vi_id id;
    char why[256] = "";

    bool moves = how.started ? disk_host_named(hosts[0], how.started, &id)
                             : disk_host_meet(hosts[0], how.path, how.qcow2, "xvda", &id, &o);
    obstacles_first(&o, why, sizeof why);
    must(moves ? 0 : VI_EREFUSED, "meet", why);
    snprintf(guest.device, sizeof guest.device, "%s", how.device ? how.device : "");
    if (how.started)
        must(disk_host_claim(hosts[0], &id, why, sizeof why) ||
                 disk_host_device(hosts[0], &id, false, guest.device, why, sizeof why),
             "claim", why);
    disk_host_keep(hosts[0], &id);
    must(list(0, &id) && listed.direct == !how.started ? 0 : VI_ENOTFOUND, "it isn't listed", "");

    sectors = listed.record.sectors;
    guest.exists = true;
    for (uintptr_t i = 0; i < writers(); i++)
        pthread_create(&guest.threads[i], NULL, scribble, (void *)i);
    return id;
}

static void wish_at(const char *entry, char out[HOME_WISH])
{
    struct home_wish w;
    char leaf[DISK_PATH];

    out[0] = '\0';
    if (!home_wish_decode(&w, listed.wish))
        return;
    snprintf(leaf, sizeof leaf, "%s", home_leaf(w.home.path));
    snprintf(w.home.path, sizeof w.home.path, "%.60s/%.60s", entry, leaf);
    home_wish_encode(&w, out);
}

static struct result served;

static int copy(const struct vi_id *h, const struct vi_id *id, bool base, struct result *r)
{
    struct disks *a = hosts[0], *b = hosts[1];
    int line[2], hashes[2] = {-1, -1};

    if (socketpair(AF_UNIX, SOCK_STREAM | SOCK_CLOEXEC, 0, line) ||
        (base && socketpair(AF_UNIX, SOCK_STREAM | SOCK_CLOEXEC, 0, hashes)))
        exit(1);
    must(b->ops->serve(b, h, id, line[1], hashes[1], on_done, &served), "serve", "");
    int err = ASK(*r, a->ops->mirror(a, h, id, line[0], hashes[0], on_progress, on_done, r));
    if (!err && how.cut)
        shutdown(line[1], SHUT_RDWR);

    goes_on();
    suspend();
    if (!err)
        err = ASK(*r, a->ops->finish(a, h, id, on_done, r));
    return err ? err : ASK(*r, b->ops->complete(b, h, id, on_done, r));
}

static void move(const char *to)
{
    struct disks *a = hosts[0], *b = hosts[1];
    struct vi_id h, id = start_guest();
    uint64_t generation = listed.record.generation;
    char wish[HOME_WISH], name[DISK_NAME];
    struct result r, tidy;

    randombytes_buf(h.b, sizeof h.b);
    snprintf(name, sizeof name, "%.20s-at-%.20s", listed.record.name, home_leaf(to));
    wish_at(to, wish);
    bool base = list(1, &id);

    int err = ASK(r, b->ops->place(b, &h, &id, name, sectors, base, wish, on_done, &r));
    if (err)
        suspend();
    if (err || copy(&h, &id, base, &r)) {
        must(ASK(tidy, a->ops->unmirror(a, &h, &id, on_done, &tidy)), "unmirror", tidy.why);
        must(ASK(tidy, b->ops->discard(b, &h, &id, on_done, &tidy)), "discard", tidy.why);
        printf("stays: %s\n", r.why);
        return;
    }

    must(ASK(r, b->ops->own(b, &h, &id, generation + 1, on_done, &r)), "own", r.why);
    guest.exists = false;
    must(ASK(r, a->ops->retire(a, &h, &id, generation, on_done, &r)), "retire", r.why);
    list(1, &id);
    printf("moved to %s\n", listed.device);
}

int main(int argc, char **argv)
{
    if (argc < 4 || sodium_init() < 0)
        return 2;
    signal(SIGPIPE, SIG_IGN);
    how.path = argv[3];
    for (int i = 4; i < argc; i++) {
        if (!strncmp(argv[i], "device=", 7))
            how.device = argv[i] + 7;
        if (!strncmp(argv[i], "qemu=", 5))
            how.qemu = argv[i] + 5;
        if (!strncmp(argv[i], "started=", 8))
            how.started = argv[i] + 8;
        how.qcow2 |= !strcmp(argv[i], "qcow2");
        how.hasty |= !strcmp(argv[i], "hasty");
        how.cut |= !strcmp(argv[i], "cut");
    }

    uv_loop_init(&loop);
    open_as(0, argv[1]);
    open_as(1, argv[2]);
    move(argv[2]);
    return end_world();
}
