/* resume_probe SEED [WORDS]: agents are killed and lines break while a guest writes, and the
 * standby catches up. For tests/disks/check_faults.py. Prints a line of JSON for each case whose
 * name has WORDS. Each agent is a process of its own.
 *
 * The rule: afterwards both copies have the same bytes. Only what was written meanwhile is read for
 * that, unless a case has made that uncertain. */
#include <limits.h>
#include <linux/fs.h>
#include <sys/uio.h>

#include "peer/base/array.h"
#include "peer/base/file.h"
#include "peer/base/rng.h"
#include "tests/unit/xen/disks/agents_world.h"
#include "xen/disks/kernel/routes.h"

#define DEVICE      "violin-host-a"
#define SIZE        ((size_t)32 << 20)
#define WRITERS     3
#define LARGE       (600 << 10) /* more than a region of the kernel's mirror */
#define SOME_WRITES 24
#define HASHES      (SIZE / DISK_REGION_BYTES * DISK_HASH)
#define CASE_S      240
#define STILL_S     1
#define NOTE        "/run/violin-d1000000000000000000000000000000.note"
#define BYTES(host) "/run/disks/" host "/d1000000000000000000000000000000.img"
#define OWN         BYTES("host-a")
#define STANDBYS    BYTES("host-b")

#define DO(call) must((call), #call, "")

enum { OWNER, STANDBY, SUCCESSOR };

static struct vi_rng rng;
static struct vi_id copy = {.b = {0xc0}};
static struct vi_id next_copy = {.b = {0xc7}};
static struct line data, signs, next_data, next_signs;
static pid_t agents[3];
static int reports[2]; /* a pipe, with a byte for each step that an agent has done */
static const char *case_name;

/* ---- the guest */

static struct {
    atomic_bool stop;
    atomic_uint allowed, begun, done; /* writes */
    atomic_uint regions;              /* that they have touched, with repeats */
    pthread_t thread[WRITERS];
    struct vi_rng rng[WRITERS];
} guest;

/* Hardly any place is written twice, so a write that the standby has missed stays missing. */
static void write_one(int fd, uint8_t *bytes, struct vi_rng *r)
{
    unsigned kind = vi_rng_below(r, 16);
    size_t len = kind == 0 ? LARGE : (1 + vi_rng_below(r, 16)) * (size_t)DISK_SECTOR;
    uint64_t at = (uint64_t)vi_rng_below(r, (SIZE - LARGE) / DISK_SECTOR) * DISK_SECTOR;

    if (kind == 1)
        at = SIZE - len;
    guest.regions += (unsigned)(len / DISK_REGION_BYTES + 2);
    memset(bytes, (int)(1 + vi_rng_below(r, 255)), len);
    if (kind == 2)
        DO(ioctl(fd, BLKZEROOUT, (uint64_t[]){at, len}));
    else
        DO(pwritev2(fd, &(struct iovec){bytes, len}, 1, (off_t)at, kind == 3 ? RWF_DSYNC : 0) !=
           (ssize_t)len);
}

static void *run_guest(void *arg)
{
    uint8_t *bytes = aligned_alloc(BLOCK, LARGE);
    int fd = open("/dev/mapper/" DEVICE, O_RDWR | O_DIRECT | O_CLOEXEC);

    while (!guest.stop) {
        if (guest.begun >= guest.allowed) {
            nap(0.01);
            continue;
        }
        guest.begun++;
        write_one(fd, bytes, arg);
        guest.done++;
        nap(0.002);
    }
    close(fd);
    free(bytes);
    return NULL;
}

static void guest_start(void)
{
    guest.stop = false;
    for (unsigned i = 0; i < WRITERS; i++) {
        vi_rng_seed(&guest.rng[i], vi_rng_u64(&rng));
        pthread_create(&guest.thread[i], NULL, run_guest, &guest.rng[i]);
    }
}

static void guest_stop(void)
{
    guest.stop = true;
    for (unsigned i = 0; i < WRITERS; i++)
        pthread_join(guest.thread[i], NULL);
}

/* The guest is amid its writes when this returns, if `done` is less than `begun`. */
static void guest_writes(unsigned begun, unsigned done)
{
    unsigned before = guest.begun;

    guest.allowed = before + begun;
    while (guest.done < before + done)
        nap(0.001);
}

/* ---- the agents */

static void report(void)
{
    DO(write(reports[1], "x", 1) != 1);
}

static void await_report(void)
{
    char byte;
    DO(read(reports[0], &byte, 1) != 1);
}

static void spawn(int host, void (*work)(void))
{
    fflush(stdout);
    if ((agents[host] = fork()) != 0)
        return;
    uv_loop_init(&loop);
    if (host == SUCCESSOR)
        strcpy(folder, "/run/third");
    host_open(host == SUCCESSOR ? STANDBY : host);
    work();
    report();
    for (;;)
        wait_for(NULL, 1);
}

static void end_agent(int host)
{
    if (agents[host] > 0)
        kill_agents(agents[host]);
    agents[host] = 0;
}

static void create(void)
{
    struct result r;
    DO(ASK(r, hosts[OWNER]->ops->create(hosts[OWNER], &disk, names[OWNER], sectors, NULL, NULL,
                                        on_done, &r)));
}

static void release(void)
{
    DO(step(OWNER, &disk, &disk, DISK_STEP_RELEASE));
}

static void mirror(void)
{
    struct disks *a = hosts[OWNER];
    struct result r;

    release();
    if (!ASK(r, a->ops->standby_mirror(a, &copy, &disk, data.here, signs.here, NULL, on_done, &r)))
        (void)step(OWNER, &copy, &disk, DISK_STEP_HOLD);
}

/* A peer that is dismissed gives its copy up before it is invited again. */
static void serve(void)
{
    static struct result served;
    struct disks *b = hosts[STANDBY];
    struct result r;

    if (copy.b[1] % 2)
        DO(step(STANDBY, &disk, &disk, DISK_STEP_DISCARD));
    DO(ASK(r, b->ops->standby_place(b, &copy, &disk, names[STANDBY], sectors, 1, "", on_done, &r)));
    DO(b->ops->standby_serve(b, &copy, &disk, data.there, signs.there, on_done, &served));
}

static void mirror_and_fill(void)
{
    struct disks *a = hosts[OWNER];
    struct result r;

    mirror();
    report();
    DO(ASK(r, a->ops->standby_mirror(a, &next_copy, &disk, next_data.here, next_signs.here, NULL,
                                     on_done, &r)));
}

static void mirror_and_replace(void)
{
    mirror_and_fill();
    report();
    DO(step(OWNER, &next_copy, &disk, DISK_STEP_HOLD));
    report();
    DO(step(OWNER, &next_copy, &disk, DISK_STEP_SWITCH));
}

static void serve_as_successor(void)
{
    copy = next_copy;
    data.there = next_data.there;
    signs.there = next_signs.there;
    serve();
}

static void run_once(void (*work)(void))
{
    spawn(OWNER, work);
    await_report();
    end_agent(OWNER);
}

static void begin_mirror_by(void (*work)(void), unsigned long long gate)
{
    copy.b[1]++;
    line_open(&data, false);
    line_open(&signs, false);
    data.gate = gate;
    spawn(STANDBY, serve);
    await_report();
    spawn(OWNER, work);
}

static void begin_mirror(unsigned long long gate)
{
    begin_mirror_by(mirror, gate);
}

static void cut_lines(void)
{
    line_close(&data, false);
    line_close(&signs, false);
}

/* The agent must end although its line stands still. */
static void kill_and_cut(void)
{
    end_agent(OWNER);
    cut_lines();
}

static void end_agents(void)
{
    end_agent(OWNER);
    end_agent(STANDBY);
    end_agent(SUCCESSOR);
    close(reports[0]);
    close(reports[1]);
    DO(pipe(reports));
}

/* ---- what happens to a mirror that holds */

/* Some writes have reached the own disk and not the standby, and others wait for their answers. */
static void write_amid(void)
{
    guest_writes(SOME_WRITES, SOME_WRITES / 2);
    if (vi_rng_below(&rng, 2))
        data.gate = data.bytes + 1 + vi_rng_below(&rng, 4 * BLOCK);
    nap(vi_rng_below(&rng, 20) / 1000.0);
}

static void go_on_alone(void)
{
    end_agents();
    run_once(release);
    guest_writes(SOME_WRITES, SOME_WRITES);
}

static void kill_owner(void)
{
    write_amid();
    kill_and_cut();
    go_on_alone();
}

static void kill_standby(void)
{
    write_amid();
    end_agent(STANDBY);
    cut_lines();
    go_on_alone();
}

static void break_line(void)
{
    write_amid();
    cut_lines();
    nap(0.1);
    go_on_alone();
}

static void kill_while_catching_up(void)
{
    kill_owner();
    begin_mirror(BLOCK + vi_rng_below(&rng, 8 * BLOCK));
    while (data.bytes < data.gate)
        nap(0.001);
    guest_writes(SOME_WRITES, SOME_WRITES / 2);
    kill_and_cut();
    go_on_alone();
}

static void kill_at_any_time(void)
{
    write_amid();
    for (unsigned i = 0; i < 3; i++) {
        kill_and_cut();
        end_agents();
        begin_mirror(0);
        guest.allowed = guest.begun + SOME_WRITES;
        nap(vi_rng_below(&rng, 400) / 1000.0);
    }
    kill_and_cut();
    end_agents();
    go_on_alone();
}

static void spoil(const char *path)
{
    int fd = open(path, O_RDWR | O_CLOEXEC);
    uint64_t value = vi_rng_u64(&rng);
    DO(!file_write_all_at(fd, &value, sizeof value, vi_rng_below(&rng, SIZE / 2)) || close(fd));
}

static void reboot_standby(void)
{
    kill_standby();
    DO(system("sed -i 's/^........-/00000000-/' " NOTE));
    spoil(STANDBYS);
}

static void reboot_owner(void)
{
    char below[DISK_PATH];

    kill_owner();
    guest_stop();
    DO(disk_below(DEVICE, below, NULL, 0) || disk_close(DEVICE, NULL, 0) || disk_loop_close(below));
    spoil(OWN);
    run_once(release);
    guest_start();
}

/* The copy is put back, as if the hold in between had been another host's. */
static void hold_with_another(void)
{
    kill_owner();
    DO(system("cp " NOTE " /run/note && cp " STANDBYS " /run/bytes"));
    begin_mirror(0);
    await_report();
    kill_owner();
    DO(system("cp /run/note " NOTE " && cp /run/bytes " STANDBYS " && rm /run/bytes"));
}

/* The successor would take the standby's note away, since they share a kernel. */
static void begin_replacement(void (*work)(void))
{
    kill_owner();
    next_copy.b[1]++;
    line_open(&next_data, false);
    line_open(&next_signs, false);
    begin_mirror_by(work, 0);
    await_report();
    DO(system("cp " NOTE " /run/note && mkdir -p -m 700 /run/third"));

    guest.allowed = UINT_MAX;
    spawn(SUCCESSOR, serve_as_successor);
    await_report();
}

static void end_replacement(void)
{
    end_agents();
    line_close(&next_data, false);
    line_close(&next_signs, false);
    DO(system("cp /run/note " NOTE));
    go_on_alone();
}

enum replacement { FILLING, FREEZING, SWITCHING, REPLACED };

/* All agents are killed in that step. */
static void replace_until(enum replacement last)
{
    begin_replacement(mirror_and_replace);
    for (enum replacement done = FILLING; done < last; done++)
        await_report();
    if (last == REPLACED)
        guest_writes(SOME_WRITES, SOME_WRITES);
    else
        nap(vi_rng_below(&rng, last == FILLING ? 300 : 30) / 1000.0);

    kill_and_cut();
    end_replacement();
}

/* Writes wait for the successor's line, and the loss of the standby begins a suspension that waits
 * for them. When the agent dies, the successor's mirror holds them back. */
static void kill_in_suspension(void)
{
    unsigned done;

    begin_replacement(mirror_and_fill);
    await_report();
    next_data.stalled = true;
    do {
        done = guest.done;
        nap(STILL_S);
    } while (guest.done != done);

    cut_lines();
    nap(STILL_S);
    end_replacement();
}

static void kill_in_replacement(void)
{
    static unsigned round;
    replace_until(round++ % REPLACED);
}

static void replace(void)
{
    replace_until(REPLACED);
}

static void hold_without_token(void)
{
    DO(dm_message(route_name(DEVICE, ROUTE_NOWHERE).name, NULL, 0, "@stats_delete 0"));
    kill_owner();
}

static void cut_release_short(void)
{
    char below[DISK_PATH];

    write_amid();
    kill_and_cut();
    end_agents();
    DO(disk_below(DEVICE, below, NULL, 0));
    for (enum route route = ROUTE_FLUSHES; route < ROUTES; route++)
        DO(route_bypass(&(struct routes){DEVICE, below, sectors}, route, false, NULL, 0));
    guest_writes(SOME_WRITES, SOME_WRITES);
    go_on_alone();
}

static void clear_counts(void)
{
    kill_owner();
    guest_writes(4 * SOME_WRITES, 4 * SOME_WRITES);
    DO(dm_message(DEVICE, NULL, 0, "@stats_clear 0"));
}

enum reads { LITTLE, ALL, ANY };

static const struct play {
    const char *name;
    void (*happen)(void);
    enum reads reads;
    unsigned rounds;
} plays[] = {
    {"resuming: the owner's agent is killed", kill_owner, LITTLE, 4},
    {"resuming: the standby's agent is killed", kill_standby, LITTLE, 4},
    {"resuming: the line breaks", break_line, LITTLE, 2},
    {"resuming: killed again while it catches up", kill_while_catching_up, LITTLE, 2},
    {"resuming: killed again and again, at any time", kill_at_any_time, ANY, 3},
    {"resuming: killed while a successor takes the place", kill_in_replacement, ANY, 3},
    {"resuming: killed while a suspension waits for a successor", kill_in_suspension, ANY, 1},
    {"not resuming: a successor has taken the place", replace, ALL, 1},
    {"not resuming: the standby has rebooted", reboot_standby, ALL, 1},
    {"not resuming: the owner has rebooted", reboot_owner, ALL, 1},
    {"not resuming: another standby had a later hold", hold_with_another, ALL, 1},
    {"not resuming: the hold has no token", hold_without_token, ALL, 1},
    {"not resuming: the release was cut short", cut_release_short, ALL, 1},
    {"not resuming: somebody has cleared the counts", clear_counts, ALL, 1},
};

/* ---- the judge */

static size_t own_bytes_read(void)
{
    char below[DISK_PATH], path[DISK_PATH + 32], line[DM_TEXT];
    size_t read;

    DO(disk_below(DEVICE, below, NULL, 0));
    snprintf(path, sizeof path, "/sys/block/%s/stat", below + strlen("/dev/"));
    DO(!file_read_line(path, line, sizeof line) || sscanf(line, "%*s %*s %zu", &read) != 1);
    return read * DISK_SECTOR;
}

static bool copies_are_equal(void)
{
    static uint8_t bytes[2][1 << 20];
    int own = open(OWN, O_RDONLY | O_CLOEXEC), other = open(STANDBYS, O_RDONLY | O_CLOEXEC);
    bool equal = true;

    for (size_t at = 0; at < SIZE && equal; at += sizeof bytes[0])
        equal = file_read_all(own, bytes[0], sizeof bytes[0]) &&
                file_read_all(other, bytes[1], sizeof bytes[0]) &&
                !memcmp(bytes[0], bytes[1], sizeof bytes[0]);
    close(own);
    close(other);
    return equal;
}

/* A region that differs is read twice. */
static bool play_round(const struct play *p, char *why, size_t cap)
{
    enum disk_hold hold;

    guest.regions = 0;
    p->happen();
    size_t before = own_bytes_read();
    begin_mirror(0);
    guest.allowed = guest.begun + (p->reads == ALL ? 0 : SOME_WRITES);
    await_report();
    size_t read = own_bytes_read() - before;

    guest.allowed = 0;
    guest_stop();
    bool whole = !disk_holds(DEVICE, &hold, NULL, 0) && hold == DISK_HELD && copies_are_equal(),
         little =
             signs.bytes < HASHES && read <= 2 * guest.regions * DISK_REGION_BYTES && read < SIZE;
    guest_start();

    snprintf(why, cap, "%s; %zu of %zu KiB were read", whole ? "equal" : "NOT EQUAL", read >> 10,
             SIZE >> 10);
    return whole && (p->reads == ANY || (p->reads == LITTLE ? little : read >= SIZE));
}

static void on_alarm(int number)
{
    (void)number;
    said(case_name, false, "it hangs");
    puts("the probe gives up");
    fflush(stdout);
    _exit(1);
}

static void begin_resuming_world(void)
{
    DO(access("/proc/exitcode", F_OK)); /* it runs only in user-mode Linux */
    begin_world(3, (char *[]){"", "/run/disks", "32"});
    DO(mkdir(folder, 0700) || pipe(reports));
    run_once(create);
    write_every_block(OWN);
    begin_mirror(0);
    await_report();
    guest_start();
}

int main(int argc, char **argv)
{
    char why[128];

    if (argc < 2)
        return 2;
    vi_rng_seed(&rng, strtoull(argv[1], NULL, 10));
    signal(SIGALRM, on_alarm);

    for (const struct play *p = plays; p < plays + ARRAY_SIZE(plays); p++) {
        bool good = true;

        if (!strstr(case_name = p->name, argc > 2 ? argv[2] : ""))
            continue;
        alarm(CASE_S);
        if (!sectors)
            begin_resuming_world();
        for (unsigned i = 0; i < p->rounds && good; i++)
            good = play_round(p, why, sizeof why);
        said(p->name, good, why);
    }
    puts("the probe has ended");
    fflush(stdout);
    _exit(0);
}
