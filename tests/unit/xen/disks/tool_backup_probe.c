/* backup_probe FOLDER MIB: backups over the kernel's snapshots, for tests/disks/check_backup.py.
 * Prints a line of JSON for each scenario.
 *
 * The guest writes to its two disks in turn, one block at a time, and the number of a write says
 * where it goes. So the disks are of one instant if they have exactly the writes up to some number.
 */
#include <glob.h>
#include <sys/mount.h>

#include "peer/base/file.h"
#include "tests/unit/xen/disks/agents_world.h"

#define DISKS    2
#define STRIDE   131 /* blocks between two writes to a disk; a prime */
#define PATIENCE 120 /* seconds */
#define INSTANTS 25
#define DO(call) must((call), #call, "")

static struct disk_set set = {.n = DISKS, .disk = {{{{0xd1}}, "one"}, {{{0xd2}}, "two"}}};
static char devices[DISKS][DISK_PATH];

/* ---- the guest */

static unsigned block_of(uint64_t number)
{
    return (unsigned)(number / DISKS * STRIDE % writer.blocks);
}

static void *write_in_turn(void *arg)
{
    _Alignas(BLOCK) uint64_t data[BLOCK / 8];
    int fd[DISKS];
    for (unsigned i = 0; i < DISKS; i++)
        fd[i] = open(devices[i], O_RDWR | O_DIRECT | O_CLOEXEC);

    while (!writer.stop) {
        uint64_t number = ++writer.number;
        fill(data, block_of(number), number);
        data[0] = number;
        writer.errors +=
            pwrite(fd[number % DISKS], data, BLOCK, (off_t)block_of(number) * BLOCK) != BLOCK ||
            (number % 50 == 0 && fsync(fd[0]));
        writer.writes++;
        if (!writer.hurries)
            nap(0.002);
    }
    for (unsigned i = 0; i < DISKS; i++)
        close(fd[i]);
    return arg;
}

static void start_guest(void)
{
    writer.stop = false;
    DO(pthread_create(&writer.thread, NULL, write_in_turn, NULL));
}

static bool goes_on(unsigned writes)
{
    unsigned goal = writer.writes + writes;
    for (int i = 0; i < PATIENCE * 50 && writer.writes < goal; i++)
        wait_for(NULL, 0.02);
    return writer.writes >= goal && !writer.errors;
}

/* One write may have been answered just before. */
static bool waits(void)
{
    unsigned before = writer.writes;
    wait_for(NULL, 2);
    return writer.writes <= before + 1 && !writer.errors;
}

/* Both disks' bytes, one after the other. Returns the number of their instant; 0: they have none.
 */
static uint64_t instant_of(const uint8_t *bytes)
{
    uint64_t last = 0, number, want[BLOCK / 8], all = (uint64_t)DISKS * writer.blocks;
    for (uint64_t b = 0; b < all; b++) {
        memcpy(&number, bytes + b * BLOCK, sizeof number);
        last = number > last ? number : last;
    }

    for (uint64_t back = 0; back < all && back < last; back++) {
        number = last - back;
        fill(want, block_of(number), number);
        want[0] = number;
        if (memcmp(bytes + (number % DISKS * writer.blocks + block_of(number)) * BLOCK, want,
                   BLOCK))
            return 0;
    }
    return last;
}

/* Have these files or devices every write? */
static bool have_all(const char *one, const char *two)
{
    size_t size = sectors * DISK_SECTOR;
    uint8_t *bytes = aligned_alloc(BLOCK, DISKS * size);
    bool well = true;

    stop_writer();
    for (unsigned i = 0; i < DISKS; i++) {
        int fd = disk_open_direct(i ? two : one);
        well &= file_read_all(fd, bytes + i * size, size);
        close(fd);
    }
    well &= instant_of(bytes) == writer.number && !writer.errors;
    free(bytes);
    start_guest();
    return well;
}

static bool is_unharmed(void)
{
    return goes_on(50) && have_all(devices[0], devices[1]);
}

static size_t count(const char *pattern)
{
    glob_t g;
    size_t n = glob(pattern, 0, NULL, &g) ? 0 : g.gl_pathc;
    globfree(&g);
    return n;
}

/* A loop device goes a moment after its last user. */
static bool has_only(size_t mapped)
{
    char files[128];
    snprintf(files, sizeof files, "%s/%s/*.img", folder, names[0]);
    for (int i = 0; i < PATIENCE * 10; i++) {
        if (count("/sys/block/dm-*") == mapped && count("/sys/block/loop*/loop") == DISKS &&
            count(files) == DISKS)
            return true;
        wait_for(NULL, 0.1);
    }
    return false;
}

/* ---- a command */

struct command {
    int fd;
    struct result result;
    uint8_t *bytes;
    unsigned sector_size;
    char failure[BACKUP_TEXT_MAX + 1];
    bool whole;
};

/* Returns when the snapshots are taken. The backup then waits for its command. */
static void begin_backup(struct command *c, const struct disk_set *of)
{
    int pair[2];
    char first;
    DO(socketpair(AF_UNIX, SOCK_STREAM | SOCK_CLOEXEC, 0, pair));
    *c = (struct command){.fd = pair[0]};
    DO(hosts[0]->ops->backup(hosts[0], of, pair[1], NULL, on_done, &c->result));
    while (recv(c->fd, &first, 1, MSG_PEEK | MSG_DONTWAIT) < 0)
        wait_for(NULL, 0.005);
}

/* Returns the backup's instant, or 0. */
static uint64_t end_backup(struct command *c)
{
    const uint64_t sizes[DISKS] = {sectors, sectors};
    uint8_t head[BACKUP_HEAD], *bytes = calloc(DISKS, sectors * DISK_SECTOR);
    struct backup_record r;

    while (!c->whole && !c->failure[0] && file_read_all(c->fd, head, sizeof head)) {
        DO(backup_record_decode(&r, head, sizes, DISKS));
        void *to = r.kind == BACKUP_DATA ? bytes + r.disk * sectors * DISK_SECTOR + r.offset
                                         : (uint8_t *)c->failure;
        c->whole = file_read_all(c->fd, to, backup_record_bytes(&r)) && r.kind == BACKUP_DONE;
        if (r.kind == BACKUP_DISK)
            c->sector_size = r.length;
    }
    close(c->fd);
    DO(!wait_for(&c->result, PATIENCE));

    uint64_t instant = c->whole && !c->result.err ? instant_of(bytes) : 0;
    free(bytes);
    return instant;
}

/* ---- standby copies */

static struct line lines[DISKS], signs[DISKS];
static struct result served[DISKS];
static struct vi_id copy = {.b = {0xc0}};

static void protect(void)
{
    copy.b[1]++;
    for (unsigned i = 0; i < DISKS; i++) {
        line_open(&lines[i], false);
        line_open(&signs[i], false);
        make_whole(0, &copy, &set.disk[i].id, sectors, (int[]){lines[i].here, lines[i].there},
                   (int[]){signs[i].here, signs[i].there}, &served[i]);
    }
}

static void lose_standby(void)
{
    for (unsigned i = 0; i < DISKS; i++) {
        line_close(&lines[i], true);
        line_close(&signs[i], true);
        DO(!wait_for(&served[i], PATIENCE));
    }
}

static void release(void)
{
    for (unsigned i = 0; i < DISKS; i++)
        DO(step(0, &copy, &set.disk[i].id, DISK_STEP_RELEASE));
}

static bool standby_has_all(void)
{
    char paths[DISKS][DISK_PATH * 2], id[VI_ID_TEXT];
    for (unsigned i = 0; i < DISKS; i++)
        snprintf(paths[i], sizeof paths[i], "%s/%s/%s.img", folder, names[1],
                 vi_id_format(&set.disk[i].id, id));
    return goes_on(50) && have_all(paths[0], paths[1]);
}

/* ---- scenarios */

static struct command outlives_agent;

static void create_and_begin(void)
{
    struct result r;
    for (unsigned i = 0; i < DISKS; i++)
        DO(ASK(r, hosts[0]->ops->create(hosts[0], &set.disk[i].id, set.disk[i].name, sectors, NULL,
                                        NULL, on_done, &r)));
    start_guest();
    DO(!goes_on(DISKS * writer.blocks));
    stop_writer();
    begin_backup(&outlives_agent, &set);
}

static void the_agent_is_killed(void)
{
    pid_t agents = agents_apart(create_and_begin);
    kill_agents(agents);
    uv_loop_init(&loop);
    writer.number = (uint64_t)DISKS * writer.blocks * 100;
    start_guest();
    said("the guest writes on while the agent is dead",
         count("/sys/block/dm-*") > DISKS && goes_on(DISKS * writer.blocks), "");

    DO(dm_suspend("violin-one", true, NULL, 0)); /* as if it had died at the instant */
    host_open(0);
    host_open(1);
    said("the next agent leaves nothing", is_unharmed() && has_only(DISKS), "");
}

static void instants(void)
{
    struct command c;
    bool well = true;
    for (unsigned i = 0; i < INSTANTS; i++) {
        uint64_t before = writer.number;
        begin_backup(&c, &set);
        uint64_t after = writer.number, instant = goes_on(100) ? end_backup(&c) : 0;
        well &= instant && instant + 1 >= before && instant <= after;
    }
    said("both disks are of one instant", well && is_unharmed() && has_only(DISKS), c.failure);

    begin_backup(&c, &set);
    well = goes_on(DISKS * writer.blocks);
    said("the guest overwrites everything", end_backup(&c) && well && is_unharmed(), c.failure);
}

static void full_folder(void)
{
    struct command c;
    int filler = open(folder, O_TMPFILE | O_WRONLY | O_CLOEXEC, 0600);

    DO(filler < 0 || mount("", folder, "", MS_REMOUNT, "size=32m"));
    for (off_t at = 0; !fallocate(filler, 0, at, BLOCK);)
        at += BLOCK;
    begin_backup(&c, &set);
    bool well = goes_on(200);
    said("the folder is full", end_backup(&c) && well && is_unharmed() && has_only(DISKS),
         c.failure);
    close(filler);
}

static void failures(void)
{
    struct disk_set small = set;
    struct command c;
    struct result r;
    int pair[2];

    small.room = sectors / 2;
    begin_backup(&c, &small);
    bool well = goes_on(DISKS * writer.blocks) && has_only(DISKS);
    well &= !end_backup(&c) && c.result.err == VI_EFULL;
    said("its room fills", well && strstr(c.failure, "--room") && is_unharmed(), c.failure);

    begin_backup(&c, &set);
    DO(socketpair(AF_UNIX, SOCK_STREAM | SOCK_CLOEXEC, 0, pair));
    well = ASK(r, hosts[0]->ops->mirror(hosts[0], &copy, &disk, pair[0], -1, NULL, on_done, &r)) &&
           ASK(r, hosts[0]->ops->grow(hosts[0], &disk, 2 * sectors, on_done, &r));
    close(pair[1]);
    said("its disks neither migrate nor grow", end_backup(&c) && well, c.failure);

    begin_backup(&c, &set);
    close(c.fd);
    well = wait_for(&c.result, PATIENCE) && c.result.err;
    said("its command ends", well && has_only(DISKS) && is_unharmed(), c.result.why);

    begin_backup(&c, &set);
    host_close(0);
    well = wait_for(&c.result, PATIENCE) && !end_backup(&c);
    said("its agent is stopped", well && has_only(DISKS) && is_unharmed(), c.result.why);
    host_open(0);
}

static void protected_guest(void)
{
    struct command c;

    protect();
    size_t mapped = count("/sys/block/dm-*");
    begin_backup(&c, &set);
    bool well = standby_has_all();
    well &= end_backup(&c) && has_only(mapped) && standby_has_all();
    lose_standby();
    said("a hold outlasts a backup", well && waits(), c.failure);
    release();

    protect();
    begin_backup(&c, &set);
    lose_standby();
    well = waits();
    release();
    well &= is_unharmed() && !end_backup(&c);
    said("a lost standby stops the guest, and ends the backup", well && has_only(DISKS), c.failure);

    protect();
    begin_backup(&c, &set);
    lose_standby();
    close(c.fd);
    well = waits();
    release();
    well &= wait_for(&c.result, PATIENCE) && is_unharmed();
    said("a backup ends while the guest waits for its release", well && has_only(DISKS), "");

    protect();
    begin_backup(&c, &set);
    host_close(0);
    well = wait_for(&c.result, PATIENCE) && !end_backup(&c);
    lose_standby();
    host_open(0);
    well &= waits();
    release();
    said("the release removes an earlier agent's snapshot",
         well && is_unharmed() && has_only(DISKS), "");
}

static void a_standby_comes_first(void)
{
    struct disks *h = hosts[0];
    struct command c;
    struct result r;
    int data[2], more[2];

    begin_backup(&c, &set);
    DO(socketpair(AF_UNIX, SOCK_STREAM | SOCK_CLOEXEC, 0, data) ||
       socketpair(AF_UNIX, SOCK_STREAM | SOCK_CLOEXEC, 0, more));
    bool well =
        ASK(r, h->ops->standby_mirror(h, &copy, &disk, data[0], more[0], NULL, on_done, &r));
    close(data[1]);
    close(more[1]);
    well &= has_only(DISKS) && !end_backup(&c);
    said("a new standby copy comes first", well && is_unharmed(), c.failure);
}

static int restore(const struct disk_set *of, enum backup_kind last)
{
    const struct backup_record records[] = {
        {BACKUP_DISK, 0, DISK_SECTOR_MAX, sectors * DISK_SECTOR}, {.kind = last}};
    uint8_t head[BACKUP_HEAD];
    struct result r;
    int pair[2];

    DO(socketpair(AF_UNIX, SOCK_STREAM | SOCK_CLOEXEC, 0, pair));
    for (unsigned i = 0; i < 2; i++) {
        backup_record_encode(head, &records[i]);
        DO(!file_write_all(pair[0], head, sizeof head));
    }
    close(pair[0]);
    return ASK(r, hosts[0]->ops->restore(hosts[0], of, pair[1], on_done, &r));
}

static void large_sectors(void)
{
    const struct disk_set large = {.n = 1, .disk = {{{{0xd3}}, "large", sectors}}};
    struct command c;

    said("a restore that breaks off leaves nothing",
         restore(&large, BACKUP_SEARCHED) && has_only(DISKS), "");
    bool well = !restore(&large, BACKUP_DONE);
    begin_backup(&c, &large);
    (void)end_backup(&c);
    said("sectors of 4 KiB are restored and backed up",
         well && c.whole && c.sector_size == DISK_SECTOR_MAX &&
             disk_sector_size("/dev/mapper/violin-large") == DISK_SECTOR_MAX,
         c.failure);
}

int main(int argc, char **argv)
{
    begin_world(argc, argv);
    for (unsigned i = 0; i < DISKS; i++) {
        set.disk[i].sectors = sectors;
        snprintf(devices[i], DISK_PATH, "/dev/mapper/violin-%.40s", set.disk[i].name);
    }

    writer.hurries = true;
    the_agent_is_killed();
    instants();
    full_folder();
    failures();
    writer.hurries = false;
    protected_guest();
    a_standby_comes_first();
    large_sectors();
    stop_writer();
    puts("the probe has ended");
    return end_world();
}
