/* standby_probe FOLDER MIB: a standby copy between two agents of one kernel, for
 * tests/xen/check_disks.py. Prints a line of JSON for each scenario.
 *
 * Both copies are on adopted volumes, which a scenario can stall or break. A volume has one block
 * more than the writer uses, for single requests. */
#include <linux/fs.h>
#include <sys/uio.h>

#include "tests/unit/xen/disks/agents_world.h"

static const char *const volumes[2] = {"volume-a", "volume-b"};
static char loops[2][DISK_PATH], below[2][DISK_PATH], guests[DISK_PATH], trouble[256];
static struct vi_id copy = {.b = {0xc0}};
static struct line line, signs;
static struct result served;

#define DO(call) must((call), #call, trouble)
#define WHY      trouble, sizeof trouble

/* ---- volumes and mirrors */

static void make_volumes(void)
{
    mkdir(LASTING, 0755);
    for (int i = 0; i < 2; i++) {
        char path[DISK_PATH];
        int fd = open("/tmp/volume", O_RDWR | O_CREAT | O_CLOEXEC, 0600);
        DO(fd < 0 || ftruncate(fd, (off_t)(sectors * 512)) || close(fd));
        DO(disk_loop_open("/tmp/volume", 0, loops[i], WHY));
        /* It discards again then, and goes when nothing uses it any more. */
        DO((fd = open(loops[i], O_RDONLY | O_CLOEXEC)) < 0 || disk_loop_close(loops[i]));
        DO(disk_open(volumes[i], loops[i], sectors, path, WHY));
        snprintf(below[i], DISK_PATH, LASTING "/%s", volumes[i]);
        DO(close(fd) || unlink("/tmp/volume") || symlink(path, below[i]));
    }
}

static uint64_t mirror_from(int from)
{
    copy.b[1]++;
    line_open(&line, false);
    line_open(&signs, false);
    return make_whole(from, &copy, &disk, sectors, (int[]){line.here, line.there},
                      (int[]){signs.here, signs.there}, &served);
}

static void cut(void)
{
    line_close(&line, true);
    line_close(&signs, true);
    DO(!wait_for(&served, 120));
}

static void release(int host)
{
    DO(step(host, &copy, &disk, DISK_STEP_RELEASE));
}

static void first_mirror(void)
{
    struct result r;
    for (int i = 0; i < 2; i++)
        must(ASK(r, hosts[i]->ops->adopt(hosts[i], &disk, names[i], below[i], on_done, &r)),
             "adopt", r.why);
    DO(step(1, &copy, &disk, DISK_STEP_RETIRE));
    mirror_from(0);
}

static struct disk_info listed(int host)
{
    struct result r;
    DO(ASK(r, hosts[host]->ops->list(hosts[host], on_list, &r)));
    return r.disks[0];
}

/* ---- what the guest sees */

static bool goes_on(void)
{
    unsigned goal = writer.writes + 10;
    for (int i = 0; i < 1200 && writer.writes < goal; i++)
        wait_for(NULL, 0.1);
    return writer.writes >= goal && !writer.errors;
}

/* One write may have been answered just before. */
static bool waits(void)
{
    unsigned before = writer.writes;
    wait_for(NULL, 3);
    return writer.writes <= before + 1 && !writer.errors;
}

enum kind { READ, WRITE, FUA, FLUSH, KINDS };

struct request {
    enum kind kind;
    pthread_t thread;
    atomic_bool done;
    bool well;
};

/* It opens the device anew, as a guest does that has rebooted. */
static void *run_request(void *arg)
{
    _Alignas(BLOCK) char data[BLOCK] = "";
    struct iovec v = {data, BLOCK};
    struct request *q = arg;
    off_t at = (off_t)writer.blocks * BLOCK;
    int fd = open(guests, O_RDWR | O_DIRECT | O_CLOEXEC);
    q->well = q->kind == FLUSH  ? !fsync(fd)
              : q->kind == READ ? preadv(fd, &v, 1, at) == BLOCK
                                : pwritev2(fd, &v, 1, at, q->kind == FUA ? RWF_DSYNC : 0) == BLOCK;
    q->done = true;
    close(fd);
    return NULL;
}

static void ask(struct request *q, enum kind kind)
{
    *q = (struct request){.kind = kind};
    pthread_create(&q->thread, NULL, run_request, q);
}

static bool succeeds(struct request *q)
{
    pthread_join(q->thread, NULL);
    return q->well;
}

static bool discards(void)
{
    uint64_t range[2] = {(uint64_t)writer.blocks * BLOCK, BLOCK};
    int fd = open(guests, O_RDWR | O_CLOEXEC);
    bool does = !ioctl(fd, BLKDISCARD, range);
    close(fd);
    return does;
}

/* ---- scenarios */

static void agents_end(void)
{
    pid_t agents = agents_apart(first_mirror);
    struct result r;
    int data[2];
    bool well;
    snprintf(guests, sizeof guests, "/dev/mapper/violin-%s", names[0]);
    start_writer(guests);
    while (writer.writes < 10)
        nap(0.1);
    kill_agents(agents);
    open_hosts();
    said("writes wait when the agent is killed", waits() && !bad_blocks(below[1]), "");
    DO(socketpair(AF_UNIX, SOCK_STREAM | SOCK_CLOEXEC, 0, data));
    ASK(r, hosts[0]->ops->mirror(hosts[0], &copy, &disk, data[0], -1, NULL, on_done, &r));
    close(data[1]);
    said("a migration doesn't end the hold", r.err == VI_ESTATE && waits(), r.why);
    release(0);
    well = goes_on();
    stop_writer();
    said("the next agent releases them", well && bad_blocks(below[1]), "");
    snprintf(WHY, "%.3f", (double)mirror_from(0) / (double)sectors);
    said("it catches up by differences", atof(trouble) > 0 && atof(trouble) < 0.5, trouble);
    start_writer(guests);
    DO(!goes_on());
    host_close(0);
    DO(!wait_for(&served, 120));
    cut();
    wait_for(NULL, 1);
    host_open(0);
    said("writes wait when the agent is restarted", waits() && !bad_blocks(below[1]), "");
    release(0);
}

static void no_gap(void)
{
    bool well = true;
    writer.hurries = true;
    for (int i = 0; i < 3; i++) {
        mirror_from(0);
        cut();
        well &= waits() && !bad_blocks(below[1]);
        release(0);
    }
    writer.hurries = false;
    said("a cut just after the hold began loses nothing", well && goes_on(), "");
}

static void every_kind_of_request(void)
{
    struct request q, reads;
    bool well = true, before = discards();
    stop_writer();
    for (enum kind kind = WRITE; kind < KINDS; kind++) {
        mirror_from(0);
        if (kind == WRITE)
            said("a mirror refuses discards", before && !discards(),
                 before ? "" : "the volume took none before, either");
        line.stalled = true;
        ask(&reads, READ);
        well &= succeeds(&reads);
        ask(&q, kind);
        wait_for(NULL, 0.5);
        shutdown(line.inner[0], SHUT_RDWR);
        cut();
        wait_for(NULL, 3);
        ask(&reads, READ);
        well &= succeeds(&reads) && !q.done;
        release(0);
        well &= succeeds(&q);
    }
    said("writes, FUA and flushes wait, and reads don't", well, "");
    start_writer(guests);
}

static void slow_or_silent(void)
{
    struct request q;
    unsigned long long before;
    bool well;
    mirror_from(0);
    DO(dm_suspend(volumes[1], true, WHY));
    ask(&q, FUA);
    wait_for(NULL, 5);
    before = signs.bytes;
    wait_for(NULL, 10);
    well = signs.bytes > before + 2 && !q.done;
    DO(dm_resume(volumes[1], WHY));
    said("a slow standby gives signs of life, and stays", well && goes_on() && succeeds(&q), "");
    line.stalled = true;
    wait_for(NULL, 3);
    before = signs.bytes;
    said("one that gets nothing gives none", waits() && signs.bytes <= before + 1, "");
    line.stalled = false;
}

/* Returns a descriptor that keeps the volume's bytes for mend(). */
static int spoil(int host)
{
    int kept = open(loops[host], O_RDONLY | O_CLOEXEC);
    DO(dm_table(volumes[host], "error", sectors, "", true, WHY));
    return kept;
}

static void mend(int host, int kept)
{
    DO(disk_linear(volumes[host], loops[host], sectors, false, WHY));
    close(kept);
}

/* Its contents couldn't be noted when it became an old copy. The later scenarios need it again. */
static void a_failed_volume_is_left_alone(void)
{
    struct result r;

    mirror_from(0);
    said("its next copy is in the folder", !listed(1).record.below[0] && goes_on(), "");
    cut();
    release(0);

    DO(step(1, &copy, &disk, DISK_STEP_DISCARD));
    DO(ASK(r, hosts[1]->ops->remove(hosts[1], &disk, on_done, &r)));
    DO(ASK(r, hosts[1]->ops->adopt(hosts[1], &disk, names[1], below[1], on_done, &r)));
    DO(step(1, &copy, &disk, DISK_STEP_RETIRE));
}

static void disks_fail(void)
{
    struct request q;
    int kept = spoil(1);
    bool well;
    ask(&q, FUA);
    well = wait_for(&served, 120) && waits() && !q.done && listed(1).record.kind == DISK_OLD;
    cut();
    release(0);
    said("a standby whose disk fails is given up", succeeds(&q) && well && goes_on(), served.why);
    mend(1, kept);
    a_failed_volume_is_left_alone();
    mirror_from(0);
    kept = spoil(0);
    said("writes wait when the own disk fails", waits() && listed(0).hold == DISK_OWN_FAILED, "");
    DO(step(1, &copy, &disk, DISK_STEP_PROMOTE));
    device(1, false, guests);
    well = served.done;
    cut();
    ask(&q, READ);
    said("the promoted copy has every write",
         succeeds(&q) && well && waits() && !bad_blocks(guests), "");
    mend(0, kept);
    writer.stop = true;
    release(0);
    stop_writer();
    DO(step(0, &copy, &disk, DISK_STEP_RETIRE));
}

static void without_a_cache(void)
{
    char path[DISK_PATH * 2], name[DISK_PATH] = "";
    struct request q;
    bool well;
    FILE *f;
    DO(readlink(guests, name, sizeof name - 1) < 0);
    snprintf(path, sizeof path, "/sys/block/%s/queue/write_cache", name + strlen("../"));
    DO(!(f = fopen(path, "we")) || fputs("write through", f) < 0 || fclose(f));
    said("the former owner needs only the differences", mirror_from(1) <= 2 * DISK_REGION, "");
    wait_for(NULL, 2 * DISK_QUIET_S); /* the sector of the pings is cached then */
    DO(dm_suspend(volumes[0], true, WHY));
    ask(&q, WRITE);
    wait_for(NULL, 3);
    well = !q.done;
    DO(dm_resume(volumes[0], WHY));
    said("without a write cache the standby syncs each write", succeeds(&q) && well, "");
    cut();
    release(1);
}

/* Host 1 has the guest, which migrates to host 0. An open device stands for its suspended domain.
 */
static void the_hosts_swap(void)
{
    char arrives[DISK_PATH];
    struct result r;
    struct request q;

    mirror_from(1);
    DO(ASK(r, hosts[0]->ops->place(hosts[0], &copy, &disk, "", sectors, true, "", on_done, &r)));
    device(0, true, arrives);
    start_writer(guests);
    DO(!goes_on());
    stop_writer();
    int suspended = open(guests, O_RDWR | O_CLOEXEC);
    DO(step(1, &copy, &disk, DISK_STEP_HOLD) || step(0, &copy, &disk, DISK_STEP_PROMOTE));
    cut();
    said("a guest that migrates to its standby finds every write", !bad_blocks(arrives), "");

    struct vi_id next = copy;
    next.b[1]++;
    for (int twice = 0; twice < 2; twice++)
        DO(step(1, &next, &disk, DISK_STEP_STAY_EQUAL));
    ask(&q, WRITE);
    said("nothing is written through the device that it has left", !succeeds(&q), "");

    uint64_t copied = mirror_from(0);
    snprintf(WHY, "%llu sectors, %llu bytes of signs", (unsigned long long)copied,
             (unsigned long long)signs.bytes);
    said("its former copy isn't compared", !copied && signs.bytes < disk_regions(sectors), trouble);

    DO(close(suspended) || ASK(r, hosts[1]->ops->retire(hosts[1], &disk, &disk, 1, on_done, &r)));
    said("that loses its device", access(guests, F_OK) && listed(1).record.kind == DISK_STANDBY,
         "");
    memcpy(guests, arrives, sizeof guests);
    start_writer(guests);
    DO(!goes_on());
    cut();
    bool held = waits();
    unsigned bad = bad_blocks(below[1]);
    snprintf(WHY, "writes %s, %u bad blocks", held ? "wait" : "go on", bad);
    said("and follows as the standby", held && !bad, trouble);
    writer.stop = true;
    release(0);
    stop_writer();
}

static void as_many_as_allowed(void)
{
    struct result r;
    for (uint8_t i = 0; i < DISK_STANDBYS_MAX; i++) {
        const struct vi_id id = {.b = {0xe0, i}};
        char name[VI_ID_TEXT];
        int data[2], more[2];
        DO(ASK(r, hosts[0]->ops->create(hosts[0], &id, vi_id_format(&id, name), 128, NULL, NULL,
                                        on_done, &r)));
        DO(socketpair(AF_UNIX, SOCK_STREAM | SOCK_CLOEXEC, 0, data) ||
           socketpair(AF_UNIX, SOCK_STREAM | SOCK_CLOEXEC, 0, more));
        make_whole(0, &copy, &id, 128, data, more, &served);
    }
    said("64 mirrors leave migrations their devices",
         !access("/sys/block/nbd79/pid", F_OK) && access("/sys/block/nbd0/pid", F_OK), "");
    for (uint8_t i = 0; i < DISK_STANDBYS_MAX; i++) {
        const struct vi_id id = {.b = {0xe0, i}};
        DO(step(0, &copy, &id, DISK_STEP_RELEASE) || step(1, &copy, &id, DISK_STEP_DISCARD));
        remove_both(&id);
    }
}

int main(int argc, char **argv)
{
    begin_world(argc, argv);
    writer.blocks--;
    make_volumes();
    agents_end();
    no_gap();
    every_kind_of_request();
    slow_or_silent();
    disks_fail();
    without_a_cache();
    the_hosts_swap();
    remove_both(&disk);
    as_many_as_allowed();
    for (int i = 0; i < 2; i++)
        DO(unlink(below[i]) || disk_close(volumes[i], WHY));
    rmdir(LASTING);
    return end_world();
}
