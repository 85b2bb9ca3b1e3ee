/* disk_host_probe: two "hosts" of one kernel as their agents are, each with its disks behind
 * xen/disks/disks.h over the device mapper, while a writer as a guest would be goes on: for
 * tests/xen/check_disks.py, which starts a machine for it. Prints a line of JSON for each scenario.
 *
 *   disk_host_probe FOLDER MIB */
#include "tests/unit/xen/disks/agents_world.h"

#define QUIET_S 25

static const struct vi_id spare = {.b = {0xd2}};
static uint64_t generation = 1;
static uint8_t handovers;

static struct vi_id next_handover(void)
{
    return (struct vi_id){.b = {0x77, ++handovers}};
}

/* ---- moves */

struct move {
    struct result mirror, serve, finish, complete;
    struct vi_id handover;
    struct line line;
    int hashes[2];
    double sync_s, finish_s;
};

static void begin_move(struct move *m, int from, int to, bool base, bool tcp, double delay)
{
    struct disks *a = hosts[from], *b = hosts[to];
    struct result r;
    memset(m, 0, sizeof *m);
    m->handover = next_handover();
    m->hashes[0] = m->hashes[1] = -1;
    must(ASK(r, b->ops->place(b, &m->handover, &disk, names[to], sectors, base, "", on_done, &r)),
         "make", r.why);
    line_open(&m->line, tcp);
    m->line.delay = delay;
    if (base && socketpair(AF_UNIX, SOCK_STREAM | SOCK_CLOEXEC, 0, m->hashes))
        exit(1);
    must(b->ops->serve(b, &m->handover, &disk, m->line.there, m->hashes[1], on_done, &m->serve),
         "serve", "");
    must(a->ops->mirror(a, &m->handover, &disk, m->line.here, m->hashes[0], on_progress, on_done,
                        &m->mirror),
         "mirror", "");
}

static void one_way(const char *scenario, int from, int to, bool base, bool tcp, double delay)
{
    struct disks *a = hosts[from], *b = hosts[to];
    struct move m;
    struct result r;
    char path[DISK_PATH] = "";
    double began = now();
    unsigned long long bytes;
    unsigned bad;
    int old, remove;
    writer.worst = 0;
    device(from, false, path);
    start_writer(path);
    begin_move(&m, from, to, base, tcp, delay);
    wait_for(&m.mirror, 600);
    m.sync_s = now() - began;
    stop_writer();
    began = now();
    must(ASK(m.finish, a->ops->finish(a, &m.handover, &disk, on_done, &m.finish)), "finish",
         m.finish.why);
    must(ASK(m.complete, b->ops->complete(b, &m.handover, &disk, on_done, &m.complete)), "complete",
         m.complete.why);
    m.finish_s = now() - began;
    wait_for(&m.serve, 60);
    must(ASK(r, b->ops->own(b, &m.handover, &disk, generation + 1, on_done, &r)), "own", r.why);
    must(ASK(r, a->ops->retire(a, &m.handover, &disk, generation++, on_done, &r)), "retire", r.why);
    bytes = atomic_load(&m.line.bytes) + (base ? disk_regions(sectors) * DISK_HASH : 0);
    line_close(&m.line, true);
    old = disk_host_device(a, &disk, true, path, r.why, sizeof r.why);
    device(to, false, path);
    bad = bad_blocks(path);
    remove = ASK(r, a->ops->list(a, on_list, &r));
    printf("{\"scenario\": \"%s\", \"finished\": true, \"old_starts\": %s, \"left_device\": "
           "\"%s\", \"bad_blocks\": %u, \"io_errors\": %u, "
           "\"writes\": %u, \"sync_s\": %.1f, \"finish_s\": %.3f, \"worst_write_ms\": %.0f, "
           "\"bytes\": %llu, \"of_disk\": %.3f, "
           "\"to_copy_sectors\": %llu, \"served\": %d}\n",
           scenario, old == VI_ESTATE ? "false" : "true", remove ? "?" : r.disks[0].device, bad,
           writer.errors, writer.writes, m.sync_s, m.finish_s, writer.worst * 1000, bytes,
           (double)bytes / (double)(sectors * 512), (unsigned long long)m.mirror.to_copy,
           m.serve.err);
    fflush(stdout);
}

/* Given up midway, by the line or by the source: the writer goes on at the source. */
static void given_up(const char *scenario, unsigned long long cut_after, bool unmirror)
{
    struct disks *a = hosts[0], *b = hosts[1];
    struct move m;
    struct result r, u;
    char path[DISK_PATH];
    int finish;
    writer.errors = 0;
    device(0, false, path);
    start_writer(path);
    begin_move(&m, 0, 1, false, false, 0);
    m.line.cut_after = cut_after;
    if (unmirror) {
        wait_for(NULL, 2);
        must(ASK(u, a->ops->unmirror(a, &m.handover, &disk, on_done, &u)), "unmirror", u.why);
    }
    wait_for(&m.mirror, 60);
    finish = ASK(r, a->ops->finish(a, &m.handover, &disk, on_done, &r));
    must(ASK(u, a->ops->unmirror(a, &m.handover, &disk, on_done, &u)), "unmirror", u.why);
    must(ASK(u, b->ops->discard(b, &m.handover, &disk, on_done, &u)), "discard", u.why);
    line_close(&m.line, true);
    wait_for(NULL, 1);
    stop_writer();
    printf("{\"scenario\": \"%s\", \"finished\": %s, \"bad_blocks\": %u, \"io_errors\": %u, "
           "\"mirror\": \"%s\", \"why\": \"%s\"}\n",
           scenario, finish ? "false" : "true", bad_blocks(path), writer.errors,
           vi_strerror(m.mirror.err), m.mirror.why);
    fflush(stdout);
}

/* In sync, and nobody writes: something passes all the same. */
static void quiet(void)
{
    struct move m;
    struct result u;
    unsigned long long before;
    begin_move(&m, 0, 1, false, false, 0);
    wait_for(&m.mirror, 300);
    before = atomic_load(&m.line.bytes);
    wait_for(NULL, QUIET_S);
    said("a quiet mirror says something", !m.mirror.err && atomic_load(&m.line.bytes) > before,
         m.mirror.why);
    must(ASK(u, hosts[0]->ops->unmirror(hosts[0], &m.handover, &disk, on_done, &u)), "unmirror",
         u.why);
    must(ASK(u, hosts[1]->ops->discard(hosts[1], &m.handover, &disk, on_done, &u)), "discard",
         u.why);
    line_close(&m.line, true);
}

static struct move standing;

static void let_a_mirror_stand(void)
{
    struct result r;
    must(ASK(r, hosts[0]->ops->create(hosts[0], &disk, names[0], sectors, NULL, NULL, on_done, &r)),
         "create", r.why);
    begin_move(&standing, 0, 1, false, false, 0);
    wait_for(&standing.mirror, 300);
    must(standing.mirror.err, "mirror", standing.mirror.why);
}

/* No other table of a disk has an empty status. */
static bool is_linear(const char *name)
{
    char text[DM_TEXT], why[128];
    return !dm_status(name, false, text, sizeof text, why, sizeof why) && !text[0];
}

/* What is left is made good by the next agent: the disk is as it was, the copy that was arriving
 * can be discarded. */
static void the_next_agent(void)
{
    struct result r;
    struct vi_id handover = {.b = {0x77, 1}};
    char path[DISK_PATH], below[DISK_PATH], why[256] = "";
    void *data;
    int fd;
    bool writes;
    handovers = 1;
    open_hosts();
    device(0, false, path);
    fd = open(path, O_RDWR | O_DIRECT | O_CLOEXEC);
    writes = fd >= 0 && !posix_memalign(&data, BLOCK, BLOCK) && memset(data, 0, BLOCK) &&
             pwrite(fd, data, BLOCK, 0) == BLOCK;
    if (fd >= 0)
        close(fd);
    must(disk_below("violin-host-a", below, why, sizeof why), "below", why);
    must(ASK(r, hosts[1]->ops->discard(hosts[1], &handover, &disk, on_done, &r)), "discard", r.why);
    said("an agent that dies leaves a disk that goes on",
         writes && is_linear("violin-host-a") && strncmp(below, "/dev/loop", 9) == 0, path);
}

/* A device that is in use, one that isn't, a raw file. */
static void adopted(void)
{
    struct disks *a = hosts[0];
    struct result r;
    char loop_device[DISK_PATH], path[DISK_PATH], why[256] = "", byte = 0;
    int used, fd, holder, err;
    mkdir("/tmp/raw", 0700);
    fd = open("/tmp/raw/one.img", O_RDWR | O_CREAT | O_CLOEXEC, 0600);
    if (fd < 0 || ftruncate(fd, 8 << 20))
        exit(1);
    close(fd);
    must(disk_loop_open("/tmp/raw/one.img", 0, loop_device, why, sizeof why), "loop", why);
    if (mkdir(LASTING, 0755) || symlink(loop_device, LASTING "/one")) /* as a volume group's */
        exit(1);
    used = ASK(r, a->ops->adopt(a, &spare, "spare", "/tmp/raw/one.img", on_done,
                                &r)); /* a loop device has it */
    holder = open(loop_device, O_RDWR | O_EXCL | O_CLOEXEC);
    err = ASK(r, a->ops->adopt(a, &spare, "spare", LASTING "/one", on_done,
                               &r)); /* and somebody that one */
    close(holder);
    said("what is in use isn't adopted", used == VI_ESTATE && err == VI_ESTATE, r.why);
    used = ASK(r, a->ops->adopt(a, &spare, "spare", loop_device, on_done, &r));
    said("nor is a name of the day", used == VI_EREFUSED, r.why);
    err = ASK(r, a->ops->adopt(a, &spare, "spare", LASTING "/one", on_done, &r));
    err = err ? err : disk_host_device(a, &spare, false, path, r.why, sizeof r.why);
    fd = err ? -1 : open(path, O_RDWR | O_CLOEXEC);
    used = ASK(r, a->ops->remove(a, &spare, on_done, &r)); /* as a guest has it */
    if (fd >= 0)
        close(fd);
    said("a device is adopted", !err && fd >= 0 && used == VI_ESTATE, r.why);
    must(ASK(r, a->ops->remove(a, &spare, on_done, &r)), "remove", r.why);
    must(disk_loop_close(loop_device), "loop", "");
    unlink(LASTING "/one");
    rmdir(LASTING);
    err = ASK(r, a->ops->adopt(a, &spare, "spare", "/tmp/raw/one.img", on_done, &r));
    err = err ? err : disk_host_device(a, &spare, false, path, r.why, sizeof r.why);
    fd = err ? -1 : open(path, O_RDWR | O_CLOEXEC | O_SYNC);
    used = fd >= 0 && pwrite(fd, "v", 1, 4096) == 1;
    if (fd >= 0)
        close(fd);
    must(ASK(r, a->ops->remove(a, &spare, on_done, &r)), "remove", r.why);
    fd = open("/tmp/raw/one.img", O_RDONLY | O_CLOEXEC);
    err = err || pread(fd, &byte, 1, 4096) != 1 || byte != 'v';
    close(fd);
    said("a raw file is adopted in place", used && !err, r.why);
    unlink("/tmp/raw/one.img");
    rmdir("/tmp/raw");
}

int main(int argc, char **argv)
{
    char path[DISK_PATH];
    begin_world(argc, argv);
    kill_agents(agents_apart(let_a_mirror_stand));
    the_next_agent();
    device(0, false, path);
    write_every_block(path);
    given_up("agents: stream cut midway", sectors * 512 / 3, false);
    given_up("agents: taken down midway", 0, true);
    quiet();
    one_way("agents: out", 0, 1, false, true, 0);
    one_way("agents: back", 1, 0, true, false, 0.002);
    adopted();
    remove_both(&disk);
    return end_world();
}
