/* flush_probe [WORDS]: what a hold does with the caches of both hosts. For
 * tests/disks/check_faults.py. Prints a line of JSON for each case whose name has WORDS.
 *
 * The rule: when a guest's flush is done, the standby's medium has stored and flushed its writes,
 * whether or not the flush was sent there. */
#include "peer/base/array.h"
#include "tests/unit/xen/disks/ailing_world.h"

#define ONE_WAY_S    0.01 /* far more than the own disk takes for a flush */
#define FURTHER      12   /* writes after a change */
#define HASHES_BYTES (BLOCKS * BLOCK / DISK_REGION_BYTES * DISK_HASH)

static _Alignas(BLOCK) uint8_t data[BLOCK];
static int fd;
static atomic_bool flushed;

static void begin_hold(void)
{
    prepare_copy(true, true);
    begin_copy(false);
    UNTIL(copy.mirror.done);
    DO(copy.mirror.err || step(SOURCE, &by, &disk, DISK_STEP_HOLD));
}

static bool sends_flushes(void)
{
    char table[DM_TEXT], leg[32], path[DISK_PATH], cache[32];

    DO(dm_status(route_name("violin-host-a", ROUTE_WRITES).name, true, table, sizeof table, WHY));
    DO(sscanf(table, "core 2 %*s nosync 2 %*s 0 %31s", leg) != 1);
    snprintf(path, sizeof path, "/sys/dev/block/%s/queue/write_cache", leg);
    DO(!file_read_line(path, cache, sizeof cache));
    return !strcmp(cache, "write back");
}

static void write_and_flush(unsigned b)
{
    const struct medium *m = medium_of(DESTINATION);

    guest_writes(fd, data, b, false);
    guest_flushes(fd);
    demand(!memcmp(m->bytes + (size_t)b * BLOCK, data, BLOCK) && !m->unflushed,
           "a flush is done, and the standby hasn't flushed block %u", b);
}

static void flush_until_saved(void)
{
    copy.data.delay = ONE_WAY_S;
    for (unsigned b = 0; sends_flushes(); b++)
        write_and_flush(b % BLOCKS);
}

static void follow_the_guest(void)
{
    flush_until_saved();
    for (unsigned b = 0; b < FURTHER; b++)
        write_and_flush(b);

    for (unsigned b = 0; !sends_flushes(); b++)
        guest_writes(fd, data, b % BLOCKS, false);
    for (unsigned b = 0; b < FURTHER; b++)
        guest_writes(fd, data, b, false);
    demand(memcmp(medium_of(DESTINATION)->bytes + (size_t)(FURTHER - 1) * BLOCK, data, BLOCK) != 0,
           "the standby still syncs each write");
    write_and_flush(0);
}

static void *flush_apart(void *arg)
{
    guest_writes(fd, data, 0, false);
    guest_flushes(fd);
    flushed = true;
    return arg;
}

static void fail_a_sync(void)
{
    pthread_t thread;

    flush_until_saved();
    begin_fault(DESTINATION, FAILED_FLUSH, false);
    pthread_create(&thread, NULL, flush_apart, NULL);
    UNTIL(copy.serve.done || flushed);
    wait_for(NULL, 0.2);
    demand(!flushed, "a flush is done, though the standby has failed it");
    demand(listed(DESTINATION).record.kind == DISK_OLD, "the standby's copy still counts");

    give_copy_up();
    pthread_join(thread, NULL);
    begin_hold();
    demand(sends_flushes(), "the next hold sends no flushes");
    demand(copy.signs.bytes >= HASHES_BYTES, "the standby resumes, though it has failed");
}

static void lose_a_cached_write(void)
{
    begin_fault(SOURCE, WRITE_ERROR, true);
    guest_writes(fd, data, WEAK, false);
    give_copy_up();
    guest_flushes(fd);
    end_fault(SOURCE);
    demand(guest.told, "the guest wasn't told of the lost write");

    guest_flushes(fd);
    begin_hold();
    demand(copy.signs.bytes >= HASHES_BYTES, "the standby resumes, though a write was lost");
}

static const struct play {
    const char *name;
    enum storage on;
    void (*play)(void);
} plays[] = {
    {"caches: the standby syncs each write while the guest flushes each", ON_VOLUME,
     follow_the_guest},
    {"caches: such a sync fails", ON_VOLUME, fail_a_sync},
    {"caches: the own file loses a write that the standby has", IN_FILE, lose_a_cached_write},
};

int main(int argc, char **argv)
{
    begin_ailing_world();
    for (const struct play *p = plays; p < plays + ARRAY_SIZE(plays); p++) {
        if (!strstr(p->name, argc > 1 ? argv[1] : ""))
            continue;
        snprintf(case_name, sizeof case_name, "%s", p->name);
        begin_case(p->on, true, 1);
        fd = open(guest.device, O_RDWR | O_DIRECT | O_CLOEXEC);
        begin_hold();
        p->play();

        close(fd);
        give_copy_up();
        DO(step(DESTINATION, &by, &disk, DISK_STEP_DISCARD));
        end_case("");
    }
    puts("the probe has ended");
    fflush(stdout);
    _exit(0);
}
