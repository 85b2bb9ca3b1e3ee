/* damage_probe [WORDS]: what else may be wrong with a disk or its agent, one scenario each. For
 * tests/disks/check_faults.py. Prints a line of JSON for each whose name has WORDS. */
#include <spawn.h>

#include "tests/unit/xen/disks/ailing_world.h"

#define GUESTS "violin-host-a"
#define AGENTS "--agents"
#define KILLS  8

static bool copied(bool standby, bool base, bool salvage)
{
    prepare_copy(standby, base);
    begin_copy(salvage);
    UNTIL(copy.mirror.done);
    return !copy.mirror.err;
}

static void finish(void)
{
    DO(AGENT(SOURCE, finish, &by, &disk));
    DO(AGENT(DESTINATION, complete, &by, &disk));
}

static void hold(bool base)
{
    demand(copied(true, base, false), "no standby copy: %s", copy.mirror.why);
    DO(step(SOURCE, &by, &disk, DISK_STEP_HOLD));
}

static void restart_agent(int host)
{
    host_close(host);
    host_open(host);
}

/* ---- zeros */

/* Enough of them that the destination's kernel makes them. In a file they are a hole, and WRITTEN
 * is one of its blocks that only the cache has. */
static void zeros_replace_bytes(enum storage on, bool standby)
{
    enum { FIRST = 100, MANY = 300, WRITTEN = 200 };
    _Alignas(BLOCK) uint8_t block[BLOCK];

    begin_case(on, true, 1);
    int fd = open(bytes_of(SOURCE).is, O_RDWR | O_CLOEXEC);
    medium_of(SOURCE)->has_true_copy = false;
    DO(fallocate(fd, FALLOC_FL_ZERO_RANGE, FIRST * BLOCK, MANY * BLOCK) || fsync(fd) || close(fd));
    medium_of(SOURCE)->has_true_copy = true;
    for (unsigned b = FIRST; b < FIRST + MANY; b++)
        guest.acked[b] = guest.begun[b] = 0;

    fd = open(guest.device, O_RDWR | O_DIRECT | O_CLOEXEC);
    guest_writes(fd, block, WRITTEN, false);
    close(fd);

    demand(copied(standby, true, false), "it isn't copied: %s", copy.mirror.why);
    demand(copy.data.bytes < (BLOCKS - MANY) * BLOCK, "%llu bytes were sent", copy.data.bytes + 0);
    if (standby) {
        DO(step(SOURCE, &by, &disk, DISK_STEP_HOLD));
        take_over();
    } else {
        finish();
        hand_over();
    }
}

static void zeros_in_file(void)
{
    zeros_replace_bytes(IN_FILE, false);
}

static void zeros_on_volume(void)
{
    zeros_replace_bytes(ON_VOLUME, false);
}

static void zeros_on_standby(void)
{
    zeros_replace_bytes(ON_VOLUME, true);
}

/* ---- bad sectors */

static void refused_with(const char *words, bool standby, bool base)
{
    demand(!copied(standby, base, false) && strstr(copy.mirror.why, words), "it says: %s",
           copy.mirror.why);
    give_copy_up();
}

/* The guest has what it had, but for zeros in exactly the weak blocks. */
static void salvaged(enum storage on, bool base)
{
    unsigned met;
    begin_case(on, base, 1);
    begin_fault(SOURCE, READ_ERROR, true);
    if (!base) {
        refused_with("byte 69632 can't be read", false, false);
        met = medium_of(SOURCE)->met;
        refused_with("byte 69632 can't be read", false, false);
        demand(medium_of(SOURCE)->met - met < met, "the second try has read as much as the first");
    }

    demand(copied(false, base, true), "it isn't salvaged: %s", copy.mirror.why);
    demand(copy.lost.n == BLOCKS / STRIPE && !copy.lost.writes_lost, "%u ranges are named",
           copy.lost.n);
    for (unsigned i = 0; i < copy.lost.n; i++) {
        const struct disk_range *r = &copy.lost.unreadable[i];
        unsigned b = i * STRIPE + WEAK;
        demand(r->first * DISK_SECTOR == (uint64_t)b * BLOCK && r->sectors * DISK_SECTOR == BLOCK,
               "range %u isn't block %u", i, b);
        guest.acked[b] = guest.begun[b] = 0;
    }
    guest_start(); /* its reads of the bad sectors don't end the copy */
    while (!guest.own->read_failed[WEAK] || guest.ops < 200)
        guest_goes_on();
    guest_stop();
    finish();
    hand_over();
}

static void salvaged_file(void)
{
    salvaged(IN_FILE, false);
}

static void salvaged_volume(void)
{
    salvaged(ON_VOLUME, false);
}

static void salvaged_onto_old_copy(void)
{
    salvaged(ON_VOLUME, true);
}

static void salvaged_while_writes_fail(void)
{
    begin_case(ON_VOLUME, false, 1);
    guest.salvaged = true;
    begin_fault(SOURCE, WRITE_ERROR, true);
    guest_start();
    demand(copied(false, false, true), "it says: %s", copy.mirror.why);
    for (unsigned met = medium_of(SOURCE)->met; medium_of(SOURCE)->met < met + 8;)
        guest_goes_on();
    guest_stop();
    finish();
    end_fault(SOURCE);
    hand_over();
}

static void old_copy_is_unreadable(void)
{
    begin_case(ON_VOLUME, true, 1);
    begin_fault(DESTINATION, READ_ERROR, true);
    demand(copied(false, true, false), "it says: %s", copy.mirror.why);
    finish();
    end_fault(DESTINATION);
    hand_over();
}

/* ---- a write that the cache has lost before the copy */

static int lose_a_write(void)
{
    _Alignas(BLOCK) uint8_t data[BLOCK];
    int fd;
    begin_case(IN_FILE, false, 1);
    fd = open(guest.device, O_RDWR | O_DIRECT | O_CLOEXEC);
    begin_fault(SOURCE, WRITE_ERROR, false);
    guest_writes(fd, data, WEAK, false);
    while (!guest.own->write_failed[WEAK] || !medium_of(SOURCE)->met)
        drop_cache(SOURCE); /* which begins to write it back */
    sync();
    drop_cache(SOURCE);
    return fd;
}

static void guest_is_told_first(void)
{
    int fd = lose_a_write();
    refused_with("writes were lost", false, false);
    restart_agent(SOURCE);
    refused_with("writes were lost", false, false);
    guest_flushes(fd);
    close(fd);
    demand(guest.told, "the copy has taken the error away from the guest");
    demand(copied(false, false, false), "it says: %s", copy.mirror.why);
    finish();
    hand_over();
}

static void operator_is_told_instead(void)
{
    close(lose_a_write());
    refused_with("writes were lost", false, false);
    demand(copied(false, false, true) && copy.lost.writes_lost, "it says: %s", copy.mirror.why);
    guest.told = true;
    finish();
    hand_over();
}

/* ---- sectors of 4 KiB */

static unsigned sector_size_at(int host)
{
    char path[DISK_PATH];
    device(host, false, path);
    return disk_sector_size(path);
}

static void begin_with_large_sectors(void)
{
    struct disk_store *s;
    begin_case(IN_FILE, false, 1);
    DO(step(SOURCE, &by, &disk, DISK_STEP_RETIRE));
    host_close(SOURCE);
    DO(!(s = disk_store_open(in_folder(SOURCE, "").is, WHY)));
    DO(disk_store_place(s, &by, &disk, names[SOURCE], sectors, true, NULL, WHY) ||
       disk_store_set_sector_size(s, &by, &disk, 4096, WHY) ||
       disk_store_own(s, &by, &disk, 1, WHY));
    disk_store_close(s);
    host_open(SOURCE);
    demand(sector_size_at(SOURCE) == 4096, "the source has other sectors");
}

static void large_sectors_migrate(void)
{
    char loop_device[DISK_PATH];
    begin_with_large_sectors();
    guest_start();
    demand(copied(false, false, false), "it says: %s", copy.mirror.why);
    guest_stop();
    finish();
    hand_over();
    demand(sector_size_at(DESTINATION) == 4096, "it has arrived with other sectors");

    /* as after a boot */
    DO(disk_below("violin-host-b", loop_device, WHY) || disk_close("violin-host-b", WHY) ||
       disk_loop_close(loop_device));
    restart_agent(DESTINATION);
    demand(sector_size_at(DESTINATION) == 4096, "it has other sectors after a boot");
}

static void large_sectors_stand_by(void)
{
    begin_with_large_sectors();
    guest_start();
    hold(false);
    guest_goes_on();
    take_over();
    demand(sector_size_at(DESTINATION) == 4096, "it was taken over with other sectors");
}

static void other_sectors_are_refused(void)
{
    begin_with_large_sectors();
    make_copy(DESTINATION, ON_VOLUME, true);
    refused_with("sectors of 4096 bytes", false, true);
    demand(strstr(copy.serve.why, "sectors of another size"), "it says: %s", copy.serve.why);
    judge_copy_of(SOURCE);
}

/* ---- what an agent leaves */

/* A guest's device that is a mirror itself, with a second leg that leads nowhere. */
static struct nbd *leave_mirror(const char *log, const char *features, int pair[2])
{
    char below[DISK_PATH], table[DM_TEXT * 2];
    struct nbd *other;
    DO(socketpair(AF_UNIX, SOCK_STREAM | SOCK_CLOEXEC, 0, pair));
    DO(nbd_open(&other, pair[0], sectors, NBD_FOR_HOLD, WHY) || disk_below(GUESTS, below, WHY));
    nbd_cut(other);
    snprintf(table, sizeof table, "%s 2 %s 0 %s 0 %s", log, below, nbd_path(other), features);
    DO(dm_table(GUESTS, "mirror", sectors, table, true, WHY));
    return other;
}

static void device_is_a_mirror(void)
{
    begin_case(IN_FILE, false, 1);
    for (int holds = 0; holds < 2; holds++) {
        int pair[2];
        struct nbd *other = leave_mirror(
            "core 2 1024 nosync", holds ? "1 handle_errors" : "2 handle_errors keep_log", pair);
        guest_start();
        restart_agent(SOURCE);
        demand(listed(SOURCE).hold == (holds ? DISK_HELD : DISK_FREE) &&
                   has_table("mirror") == holds,
               "a hold is ended, or a copy isn't");
        DO(step(SOURCE, &by, &disk, DISK_STEP_RELEASE));
        guest_goes_on();
        guest_stop();
        nbd_close(other);
        DO(close(pair[0]) || close(pair[1]));
    }
    judge_copy_of(SOURCE);
}

static void agent_leaves_suspension(void)
{
    begin_case(IN_FILE, false, 1);
    DO(dm_suspend(GUESTS, true, WHY) || dm_create(GUESTS "+copy", WHY));
    guest_start();
    restart_agent(SOURCE);
    guest_goes_on();
    guest_stop();
    judge_copy_of(SOURCE);
}

/* Both agents, in a process of their own. They copy, hold and release until they are killed. */
static void run_agents(void)
{
    begin_world(3, (char *[]){"", "/run/disks", "2"});
    open_hosts();
    generation = 1;
    for (unsigned round = 0;; round++) {
        prepare_copy(true, false);
        begin_copy(false);
        UNTIL(copy.mirror.done);
        DO(copy.mirror.err || (round % 2 == 0 && step(SOURCE, &by, &disk, DISK_STEP_HOLD)));
        give_copy_up();
    }
}

/* The own disk is slow, so that the agent often waits for it. */
static void agent_is_killed(void)
{
    char *words[] = {"damage_probe", AGENTS, NULL};
    struct vi_rng rng;
    vi_rng_seed(&rng, 1);
    begin_case(ON_VOLUME, false, 1);
    guest_start();
    for (int i = 0; i < KILLS; i++) {
        pid_t agents;
        host_close(SOURCE);
        host_close(DESTINATION);
        DO(posix_spawn(&agents, "/proc/self/exe", NULL, NULL, words, environ));
        UNTIL(has_table("delay"));
        for (double until = now() + vi_rng_unit(&rng); now() < until; wait_for(NULL, 0.06))
            begin_fault(SOURCE, STALL, false);
        kill_agents(agents);

        wait_for(NULL, 0.1);
        host_open(SOURCE);
        host_open(DESTINATION);
        demand(listed(SOURCE).hold != DISK_OWN_FAILED, "a sound disk counts as failed");
        DO(step(SOURCE, &by, &disk, DISK_STEP_RELEASE));
        guest_goes_on();
    }
    hold(false);
    take_over();
}

static void *flush_once(void *fd)
{
    guest_flushes(*(int *)fd);
    return NULL;
}

/* The first flush waits for the standby, and the second fails on the own disk. */
static void flush_fails_after_standby_is_lost(void)
{
    pthread_t first, second;
    struct route_state s = {0};
    int fd;
    begin_case(ON_VOLUME, false, 1);
    hold(false);
    host_close(SOURCE);
    UNTIL(copy.serve.done);

    fd = open(guest.device, O_RDWR | O_DIRECT | O_CLOEXEC);
    pthread_create(&first, NULL, flush_once, &fd);
    UNTIL(!route_state(GUESTS, ROUTE_FLUSHES, &s, WHY) && s.legs.other_failed);
    begin_fault(SOURCE, FAILED_FLUSH, false);
    pthread_create(&second, NULL, flush_once, &fd);
    UNTIL(guest.own->flush_failed);

    host_open(SOURCE);
    UNTIL(listed(SOURCE).hold == DISK_OWN_FAILED);
    give_copy_up();
    pthread_join(first, NULL);
    pthread_join(second, NULL);
    close(fd);
    demand(guest.told, "both flushes have succeeded");
}

static void *stop_flushes(void *unused)
{
    DO(route_stop(GUESTS, ROUTE_FLUSHES, WHY));
    return unused;
}

/* An agent that dies in the switch to a successor leaves such a suspension behind. */
static void suspension_waits_for_failed_flush(void)
{
    pthread_t flusher, suspender;

    begin_case(ON_VOLUME, false, 1);
    hold(false);
    host_close(SOURCE);
    UNTIL(copy.serve.done);

    int fd = open(guest.device, O_RDWR | O_DIRECT | O_CLOEXEC);
    begin_fault(SOURCE, FAILED_FLUSH, false);
    pthread_create(&flusher, NULL, flush_once, &fd);
    UNTIL(guest.own->flush_failed);
    pthread_create(&suspender, NULL, stop_flushes, NULL);
    UNTIL(dm_is_suspending());

    host_open(SOURCE);
    pthread_join(suspender, NULL);
    UNTIL(listed(SOURCE).hold == DISK_OWN_FAILED);
    give_copy_up();
    pthread_join(flusher, NULL);
    close(fd);
    demand(guest.told, "the flush has succeeded");
}

static void failure_outlasts_agent(void)
{
    begin_case(IN_FILE, false, 1);
    hold(false);
    begin_fault(SOURCE, WRITE_ERROR, false);
    guest_start();
    UNTIL(listed(SOURCE).hold == DISK_OWN_FAILED);
    host_close(SOURCE);
    UNTIL(copy.serve.done);
    restart_agent(DESTINATION);
    host_open(SOURCE);
    demand(listed(SOURCE).hold == DISK_OWN_FAILED && !guest.told, "the failure is forgotten");

    give_copy_up();
    guest_stop();
    demand(guest.told, "the flush has succeeded");
    judge_copy_of(SOURCE);
}

/* ---- the other host */

static void destination_stands_still(void)
{
    begin_case(IN_FILE, false, 1);
    guest_start();
    demand(copied(false, false, false), "it says: %s", copy.mirror.why);
    copy.data.stalled = true;
    UNTIL(has_table("linear"));
    guest_goes_on();
    guest_stop();
    give_copy_up();
    judge_copy_of(SOURCE);
}

static void write_fails_after_standby_is_lost(void)
{
    struct route_state s = {0};
    begin_case(ON_VOLUME, false, 1);
    hold(false);
    cut_lines();
    UNTIL(!route_state(GUESTS, ROUTE_WRITES, &s, WHY) && s.suspended);
    begin_fault(SOURCE, WRITE_ERROR, true);
    guest.round++;
    guest_start();
    let_guest_work(8);
    give_copy_up();
    UNTIL(guest.round_done);
    guest_stop();
    judge_copy_of(SOURCE);
}

static void bad_sector_after_standby_is_lost(void)
{
    _Alignas(BLOCK) uint8_t data[BLOCK];
    struct route_state s = {.mirrors = true};
    int fd;
    begin_case(ON_VOLUME, false, 1);
    hold(false);
    cut_lines();
    UNTIL(!route_state(GUESTS, ROUTE_READS, &s, WHY) && !s.mirrors);
    begin_fault(SOURCE, READ_ERROR, true);
    fd = open(guest.device, O_RDWR | O_DIRECT | O_CLOEXEC);
    for (unsigned b = 0; b < 2 * STRIPE; b++)
        guest_reads(fd, data, b);
    close(fd);
    give_copy_up();
}

/* ---- growth */

static uint64_t size_of(const char *path)
{
    uint64_t has;
    DO(disk_sectors(path, &has));
    return has;
}

/* Writes the last block of the disk as it is now, or checks what that has written. */
static void use_last_block(const char *path, bool writes)
{
    _Alignas(BLOCK) uint8_t data[BLOCK], want[BLOCK];
    uint64_t at = sectors * DISK_SECTOR - BLOCK;
    int fd = open(path, O_RDWR | O_DIRECT | O_CLOEXEC);

    memset(want, 0x67, BLOCK);
    demand(size_of(path) == sectors, "%s has another size", path);
    demand(writes ? file_write_all_at(fd, want, BLOCK, at) && !fsync(fd)
                  : file_read_all_at(fd, data, BLOCK, at) && !memcmp(data, want, BLOCK),
           "the new room of %s doesn't work", path);
    close(fd);
}

static void file_grows(void)
{
    char there[DISK_PATH];
    uint64_t former = sectors;

    begin_case(IN_FILE, true, 1);
    guest_start();
    hold(true);
    demand(AGENT(SOURCE, grow, &disk, 2 * former) == VI_EAGAIN, "it grows under its mirror");
    give_copy_up();
    DO(step(DESTINATION, &by, &disk, DISK_STEP_DISCARD));

    DO(AGENT(SOURCE, grow, &disk, sectors = 2 * former));
    use_last_block(guest.device, true);
    guest_goes_on();

    demand(copied(false, true, false), "it says: %s", copy.mirror.why);
    guest_stop();
    finish();
    hand_over();
    device(DESTINATION, false, there);
    use_last_block(there, false);
    sectors = former;
}

/* A store of plain files does all steps but those on the devices. */
static void agent_dies_in_growth(void)
{
    char there[DISK_PATH];
    uint64_t former = sectors;

    begin_case(IN_FILE, false, 1);
    guest_start();
    for (int suspended = 0; suspended < 2; suspended++) {
        host_close(SOURCE);
        struct disk_store *s = disk_store_open(in_folder(SOURCE, "").is, WHY);
        DO(!s);
        disk_store_plain_files(s);
        DO(disk_store_grow(s, &disk, sectors += former / 2, WHY));
        disk_store_close(s);
        DO(suspended && dm_suspend(GUESTS, true, WHY));

        host_open(SOURCE);
        use_last_block(guest.device, true);
        guest_goes_on();
    }
    hold(false);
    take_over();
    device(DESTINATION, false, there);
    use_last_block(there, false);
    sectors = former;
}

/* A device of the device mapper stands for a volume, and a new table for lvextend. */
static void volume_is_enlarged(void)
{
    const struct vi_id id = {.b = {0xd2}};
    const char *storage_below = nbd_path(media[SOURCE][ON_VOLUME].nbd);
    char volume[DISK_PATH];

    begin_case(IN_FILE, false, 1);
    DO(disk_open("vg-mail", storage_below, sectors / 2, volume, WHY));
    DO(AGENT(SOURCE, adopt, &id, "mail", volume));
    int fd = open("/dev/mapper/violin-mail", O_RDWR | O_CLOEXEC);
    demand(AGENT(SOURCE, grow, &id, sectors) == VI_EUNSUPPORTED && strstr(asked.why, "lvextend"),
           "it says: %s", asked.why);

    DO(disk_linear("vg-mail", storage_below, sectors, false, WHY));
    (void)listed(SOURCE);
    demand(asked.disks[1].capacity == sectors, "the volume's new size isn't noticed");
    DO(AGENT(SOURCE, grow, &id, sectors));
    use_last_block("/dev/mapper/violin-mail", true);
    use_last_block(volume, false);

    DO(close(fd) || AGENT(SOURCE, remove, &id) || disk_close("vg-mail", WHY));
}

static const struct {
    const char *name;
    void (*play)(void);
} scenarios[] = {
    {"zeros: a hole isn't sent, and replaces the bytes of an old file", zeros_in_file},
    {"zeros: they aren't sent, and replace the bytes of an old volume", zeros_on_volume},
    {"zeros: the same for a standby copy", zeros_on_standby},
    {"a file with bad sectors leaves only by order, and they are named", salvaged_file},
    {"a volume with bad sectors leaves only by order, and they are named", salvaged_volume},
    {"bad sectors become zeros, and not what an old copy has", salvaged_onto_old_copy},
    {"writes that fail don't end a salvage", salvaged_while_writes_fail},
    {"bad sectors of an old copy are written anew", old_copy_is_unreadable},
    {"a guest hears of a lost write before it migrates", guest_is_told_first},
    {"by order it migrates all the same, and the loss is named", operator_is_told_instead},
    {"sectors of 4 KiB stay in a migration, and after a boot", large_sectors_migrate},
    {"sectors of 4 KiB stay in a takeover", large_sectors_stand_by},
    {"a volume with other sectors is refused", other_sectors_are_refused},
    {"a device that is a mirror itself is understood", device_is_a_mirror},
    {"a device that an agent has left suspended goes on", agent_leaves_suspension},
    {"an agent that is killed at any time costs the guest only a wait", agent_is_killed},
    {"without standby and agent, a failed flush isn't forgotten",
     flush_fails_after_standby_is_lost},
    {"without its standby, one failed write fails no other", write_fails_after_standby_is_lost},
    {"a suspension waits for a failed flush, and the next agent starts",
     suspension_waits_for_failed_flush},
    {"a failed flush under a hold outlasts the agent", failure_outlasts_agent},
    {"a destination that stands still is given up without an order", destination_stands_still},
    {"without its standby, one bad sector fails only its own reads",
     bad_sector_after_standby_is_lost},
    {"growth: a file grows under its guest, and goes back onto its smaller copy", file_grows},
    {"growth: the next agent finishes it, and a standby gets the new room", agent_dies_in_growth},
    {"growth: a volume that was enlarged is noticed", volume_is_enlarged},
};

int main(int argc, char **argv)
{
    if (argc > 1 && !strcmp(argv[1], AGENTS))
        run_agents();
    begin_ailing_world();
    for (size_t i = 0; i < sizeof scenarios / sizeof *scenarios; i++) {
        if (argc > 1 && !strstr(scenarios[i].name, argv[1]))
            continue;
        snprintf(case_name, sizeof case_name, "%s", scenarios[i].name);
        scenarios[i].play();
        end_case("");
    }
    puts("the probe has ended");
    fflush(stdout);
    _exit(0);
}
