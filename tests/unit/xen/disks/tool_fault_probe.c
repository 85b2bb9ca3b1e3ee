/* fault_probe SEED PART PARTS [WORDS]: one fault of either host's storage in each phase of a copy,
 * while a guest works. For tests/disks/check_faults.py. It plays the cases whose name has WORDS,
 * and of these every PARTS-th. Prints a line of JSON for each. With POOL in the environment, both
 * copies are in pools.
 *
 * The rule: nothing but the guest's writes reaches a true copy, and the guest reads and is told
 * only what its disk did. A copy that a fault has ended must work at the next try. */
#include "tests/unit/xen/disks/ailing_world.h"

enum phase { COMPARING, COPYING, OUTRUN, IN_SYNC, CONCLUDING, HELD };

static const struct play {
    const char *name;
    bool standby, base;
    enum phase phase;
} plays[] = {
    {"migration, copying", false, false, COPYING},
    {"migration, outrun by its guest", false, false, OUTRUN},
    {"migration, in sync", false, false, IN_SYNC},
    {"migration, finishing", false, false, CONCLUDING},
    {"return trip, comparing", false, true, COMPARING},
    {"return trip, copying", false, true, COPYING},
    {"return trip, in sync", false, true, IN_SYNC},
    {"return trip, finishing", false, true, CONCLUDING},
    {"first standby copy, copying", true, false, COPYING},
    {"first standby copy, beginning to hold", true, false, CONCLUDING},
    {"catch-up, comparing", true, true, COMPARING},
    {"catch-up, copying", true, true, COPYING},
    {"catch-up, outrun by its guest", true, true, OUTRUN},
    {"catch-up, beginning to hold", true, true, CONCLUDING},
    {"standby copy, while it holds", true, true, HELD},
};

static const char *const fault_names[FAULTS] = {"read error", "write error", "failed flush",
                                                "full disk", "stall"};

static struct {
    const struct play *play;
    int host;
    enum fault fault;
    bool lasting;
} the;

#define OPS          48 /* of the guest, in a phase */
#define REWRITES     3  /* of the whole disk: more than the queue holds */
#define HASHES_BYTES (BLOCKS * BLOCK / DISK_REGION_BYTES * DISK_HASH)

static bool is_met(void)
{
    return medium_of(the.host)->met || guest.met_full || strstr(copy.serve.why, strerror(ENOSPC));
}

static bool stands_still(void)
{
    return medium_of(the.host)->fault == STALL && the.lasting && is_met();
}

static bool has_failed(void)
{
    return copy.mirror.err || copy.serve.done;
}

static void ail(void)
{
    begin_fault(the.host, the.fault, the.lasting);
}

/* The guest meets its own disk's fault sooner or later. The other host may only when it syncs. */
static void work_with_fault(void)
{
    do {
        unsigned round = ++guest.round;
        guest.goal = guest.ops + OPS;
        UNTIL(guest.round_done == round || is_met());
    } while (the.host == SOURCE && !is_met());
    let_guest_work(OPS);
    if (the.fault == FULL_DISK && !the.lasting && storage[the.host] == IN_FILE && is_met())
        end_fault(the.host);
}

/* The line stands still, and these writes must not wait for it. The guest's later ones are deferred
 * like the last of them. */
static void outrun_line(void)
{
    const size_t size = (size_t)BLOCKS * BLOCK;
    uint8_t *all = aligned_alloc(BLOCK, size);
    int fd = open(guest.device, O_RDWR | O_DIRECT | O_CLOEXEC);

    guest_stop();
    DO(!file_read_all_at(fd, all, size, 0));
    for (int i = 0; i < REWRITES; i++)
        DO(!file_write_all_at(fd, all, size, 0));
    demand(has_table("delay"), "the guest has waited until the copy was given up");
    DO(fdatasync(fd) || close(fd));
    free(all);
    guest_start();
}

/* Both hosts read ahead of the line, so an error of reading has to be there before they begin. */
static void fault_while_copying(void)
{
    bool comparing = the.play->phase == COMPARING, outrun = the.play->phase == OUTRUN,
         at_once = the.fault == READ_ERROR && !outrun;
    struct line *gated = comparing ? &copy.signs : &copy.data;
    gated->gate = comparing ? HASHES_BYTES / 4 : 4 * BLOCK;
    if (at_once && !comparing && copy.base && !pooled) {
        copy.signs.gate = HASHES_BYTES - 1 + copy.standby;
        begin_copy(false);
        UNTIL(copy.signs.bytes >= copy.signs.gate || has_failed());
        ail();
        copy.signs.gate = 0;
    } else {
        if (at_once)
            ail();
        begin_copy(false);
    }

    UNTIL((gated->bytes >= gated->gate && (pooled || has_table("delay"))) || has_failed());
    if (outrun)
        outrun_line();
    if (!at_once)
        ail();
    work_with_fault();
    gated->gate = 0;
}

static bool gets_in_sync(void)
{
    UNTIL(copy.mirror.done || stands_still());
    return copy.mirror.done && !copy.mirror.err;
}

static struct result concluded; /* it may be answered after the peer has given up */

/* Asks for the hold, or for the last writes. A peer gives up if that stands still. */
static bool concludes(void)
{
    struct disks *a = hosts[SOURCE];
    concluded = (struct result){0};
    guest.was_held |= copy.standby;
    DO(copy.standby ? a->ops->standby_step(a, &by, &disk, DISK_STEP_HOLD, on_done, &concluded)
                    : a->ops->finish(a, &by, &disk, on_done, &concluded));
    copy.data.gate = 0;
    UNTIL(concluded.done || stands_still());
    if (!concluded.done || concluded.err)
        return false;
    guest.has_second = copy.standby;
    if (copy.standby)
        return true;
    UNTIL(copy.serve.done || stands_still());
    return copy.serve.done && !AGENT(DESTINATION, complete, &by, &disk);
}

/* Under a hold, a write with FUA is tried again if nothing was lost, and its flush with it. */
static void judge_flushes(void)
{
    demand(!guest.own->flush_failed || guest.told || (guest.fua && guest.was_held),
           "the guest wasn't told of a failed flush");
}

static void resume_guest(void)
{
    if (guest.stop) {
        guest_stop();
        guest_start();
    }
    guest_goes_on();
}

/* The guest's disk goes on alone, also while the other host's still stands still. */
static void stay(void)
{
    struct result ended;
    ask_to_end(&ended);
    if (the.host == DESTINATION || the.fault != STALL) {
        UNTIL(ended.done);
        resume_guest();
    }
    end_fault(the.host);
    UNTIL(ended.done);

    give_copy_up();
    resume_guest();
    guest_stop();
    judge_copy_of(SOURCE);
    judge_flushes();
}

/* After the fault. If the disk has lost a write, the first try may be refused for that. */
static void try_again(void)
{
    bool well = false;
    guest_start();
    for (int tries = guest.own->any_write_failed ? 3 : 1; !well && tries > 0; tries--) {
        prepare_copy(the.play->standby, pooled && the.play->base);
        begin_copy(false);
        well = gets_in_sync();
        if (!well) {
            give_copy_up();
            let_guest_work(OPS);
        }
    }
    if (!copy.standby)
        guest_stop();
    if (!demand(well && concludes(), "the next try has failed, too: %s", copy.mirror.why))
        stay();
    else if (copy.standby)
        take_over();
    else
        hand_over();
}

static bool disk_has_failed(int host)
{
    return medium_of(host)->any_write_failed || medium_of(host)->flush_failed;
}

static const char *end_migration(void)
{
    if (the.play->phase == CONCLUDING) /* the last writes are still on their way */
        copy.data.gate = copy.data.bytes + 1;
    if (the.play->phase >= IN_SYNC && the.host == SOURCE)
        ail();
    if (the.play->phase == IN_SYNC && the.host == DESTINATION)
        ail();
    work_with_fault();
    if (stands_still())
        return NULL;

    guest.stop = true;
    UNTIL(!guest.threads || stands_still());
    if (guest.threads)
        return NULL;
    guest_stop();
    if (the.play->phase == CONCLUDING && the.host == DESTINATION)
        ail();
    if (!concludes())
        return NULL;

    demand(!disk_has_failed(DESTINATION), "the copy counts, though its disk has failed");
    judge_flushes();
    end_fault(the.host);
    hand_over();
    return "moved";
}

static bool reads_wait(void)
{
    struct route_state s;
    return !route_state("violin-host-a", ROUTE_READS, &s, WHY) && s.suspended;
}

static const char *end_standby(void)
{
    bool reads_fail;
    if (the.play->phase == CONCLUDING) {
        ail();
        let_guest_work(OPS / 8);
    }
    if (!concludes())
        return NULL;
    if (the.play->phase == HELD)
        ail();
    work_with_fault();

    /* What waits now, waits for a decision. */
    reads_fail = the.host == SOURCE && the.fault == READ_ERROR && is_met() && the.lasting;
    if (the.play->phase == HELD && (disk_has_failed(SOURCE) || reads_fail))
        UNTIL(listed(SOURCE).hold == DISK_OWN_FAILED);
    if (listed(SOURCE).hold == DISK_OWN_FAILED)
        UNTIL(reads_wait());
    demand(the.host == SOURCE || listed(SOURCE).hold == DISK_HELD, "the own disk counts as failed");
    if (stands_still() || copy.serve.done || disk_has_failed(DESTINATION))
        return NULL;
    if (listed(SOURCE).hold == DISK_OWN_FAILED && !the.lasting)
        return NULL; /* as when the standby is lost before it can take over */

    /* The standby may still meet the fault, and must not be promoted then. */
    guest.stop = true;
    if (the.host == DESTINATION) {
        cut_lines();
        UNTIL(copy.serve.done || stands_still());
        end_fault(DESTINATION);
        UNTIL(copy.serve.done);
        if (disk_has_failed(DESTINATION) || listed(DESTINATION).record.kind != DISK_STANDBY)
            return NULL;
    }
    take_over();
    return "taken over";
}

static struct vi_id hash_of_old_copy(void)
{
    uint8_t all[BLOCKS * BLOCK];
    struct vi_id hash;
    int fd = open(bytes_of(DESTINATION).is, O_RDONLY | O_CLOEXEC);
    DO(!file_read_all(fd, all, sizeof all) || close(fd));
    vi_id_hash(&hash, "copy", all, sizeof all, "", 0);
    return hash;
}

/* A migration that is given up leaves a common snapshot, from which the old copy differs. */
static void share_snapshot(void)
{
    prepare_copy(false, true);
    begin_copy(false);
    DO(!gets_in_sync());
    give_copy_up();
}

static void judge_old_copy(const struct vi_id *was)
{
    bool partial = listed(DESTINATION).partial;
    const struct vi_id is = hash_of_old_copy();
    demand(!partial && vi_id_equal(was, &is), "the old copy isn't what it was");
}

/* Pools send no hashes, and most bytes before the mirror begins. After a failed flush the kernel
 * keeps a pool read-only until it is repaired. */
static bool is_played(enum storage on)
{
    if (pooled)
        return on == ON_VOLUME && the.play->phase != COMPARING && the.play->phase != OUTRUN &&
               the.fault != FAILED_FLUSH;
    return the.host == SOURCE || on == IN_FILE || the.play->base; /* a new copy is a file */
}

static void play_case(enum storage on, uint64_t seed)
{
    const char *outcome = NULL;
    char text[64];
    struct vi_id old = {0};
    bool met;
    begin_case(on, the.play->base, seed);
    if (pooled && the.play->base) {
        old = hash_of_old_copy();
        share_snapshot();
    }
    guest.fua = seed % 3 == 0;
    guest_start();
    prepare_copy(the.play->standby, the.play->base);
    if (the.play->phase <= OUTRUN)
        fault_while_copying();
    else
        begin_copy(false);

    if (gets_in_sync())
        outcome = copy.standby ? end_standby() : end_migration();
    if (!outcome)
        stay();
    if (!outcome && pooled && copy.base && !copy.standby)
        judge_old_copy(&old);
    met = is_met();
    if (!outcome) {
        demand(met && (the.fault != STALL || the.lasting), "it has ended without a cause: %s",
               copy.mirror.why);
        try_again();
    }

    end_fault(the.host);
    snprintf(text, sizeof text, "%s%s", outcome ? outcome : "stayed", met ? "" : ", fault not met");
    end_case(text);
}

int main(int argc, char **argv)
{
    unsigned chosen = 0, number = 0;
    if (argc < 4)
        return 2;
    pooled = getenv("POOL");
    begin_ailing_world();
    for (the.play = plays; the.play < plays + sizeof plays / sizeof *plays; the.play++)
        for (unsigned i = 0; i < 2 * STORAGES * FAULTS * 2; i++, number++) {
            enum storage on = i / 2 / FAULTS % STORAGES;
            the.lasting = i % 2;
            the.fault = i / 2 % FAULTS;
            the.host = (int)(i / 2 / FAULTS / STORAGES);
            if (!is_played(on))
                continue;
            snprintf(case_name, sizeof case_name, "%s: %s %s at the %s, %s", the.play->name,
                     the.lasting ? "lasting" : "passing", fault_names[the.fault],
                     the.host == SOURCE ? "source" : "destination",
                     on == IN_FILE ? "file"
                     : pooled      ? "pool"
                                   : "volume");
            if (strstr(case_name, argc > 4 ? argv[4] : "") &&
                chosen++ / 2 % (unsigned)atoi(argv[3]) == (unsigned)atoi(argv[2]))
                play_case(on, strtoull(argv[1], NULL, 10) * 1000 + number);
        }
    puts("the probe has ended");
    fflush(stdout);
    _exit(0);
}
