/* handover: every fault at every fault point, and then in pairs, in the world of world.h.
 *
 * After every step: never two running copies. In the end:
 *
 *   struck by                      what must have come of it
 *   a crash, a cut, a full disk    exactly one copy runs
 *   a cancel, on either side       exactly one copy runs; the source's, if that was still copying
 *   a cut for good                 one runs; or none, and it is shown as open or undecided
 *   xl reboot, on either side      exactly one copy runs, in whatever domain
 *   xl rename, on either side      exactly one copy runs, it moved, and it has the right name
 *   xl destroy, shutdown, a panic  of a running guest, of the source's copy before GO is
 *                                  journalled, of the destination's after OWNED, or of the last
 *                                  copy: none runs, for ever; of another copy: exactly one runs
 *   reboot of a host               the same, but where none would run, the other may live on
 *
 * No handover stays open (but in a cut for good) except undecided ones; those appear only where a
 * host died; once an operator decides they end, too. No copy is left over beside the one that runs.
 *
 * The single faults run once more with an older handover of the guest in the journal (OLDER=1).
 *
 * All of it again for a guest whose disk moves with it (DISK=1), and for one that moves back to
 * where an old copy of its disk is (BACK=1; STALE=1: one that is too old to build on), with three
 * faults more. Beside the above: the copy of the disk that the guest runs on has every write that
 * the guest was told of as done, and is the true one; in the end there is one true copy with all of
 * them, whether the guest lives or not, and no other but an old one; and a cut, stalled or full
 * disk alone leaves the guest running.
 *
 * Where a host died, the single faults run once more with an operator who decides for the
 * destination (FOR_D=1).
 *
 * Without and with a disk, the single faults also strike where the destination can't unpause the
 * guest (STUCK=1). An operator then gives it back, or mends the destination if the source's copy is
 * gone.
 *
 * The single faults strike a guest with the largest offer, too, at each of its parts (LARGE=1).
 * Both hosts must act on just what was offered, also after a restart.
 *
 * CASE="a fault b fault" repeats one case (what a failure prints). PAIRS=0 leaves the pairs out,
 * PAIRS=plain those with disks. ONLY=plain, disk, back, stale, stuck or large leaves out the other
 * parts. ALL=1: all pairs on the way back, too, for the large guest, and with the source's cancel.
 */
#include <malloc.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "peer/base/array.h"
#include "tests/sim/engine/seeds.h"
#include "tests/sim/engine/tools.h"
#include "tests/sim/handover/disks.h"
#include "tests/sim/handover/world.h"

struct open_ones {
    unsigned open, undecided; /* undecided ones are not counted as open */
};

static struct open_ones open_ones(void)
{
    struct open_ones o = {0, 0};
    for (int n = 0; n < 2; n++) {
        struct handover_view v;
        unsigned pos = 0;
        while (hw_host(n)->handovers && handover_next(hw_host(n)->handovers, &pos, &v)) {
            if (vi_id_equal(&v.id, &hw_older))
                continue;
            o.undecided += v.undecided;
            o.open += !v.over && !v.undecided;
        }
    }
    return o;
}

static bool has(int f)
{
    return hw->site.fault[0].what == f || hw->site.fault[1].what == f;
}

static bool host_died(void)
{
    return has(HW_REBOOT_S) || has(HW_REBOOT_D);
}

/* How many copies run: see the table above. A copy beside the one that runs would hold its memory,
 * and stand in the way of the next handover. One that panicked was kept by whoever configured it
 * so. */
static void judge_copies(void)
{
    hw_never(hw_running() && hw->gone && !host_died(), "it runs again though somebody ended it");
    hw_never(!hw_running() && !hw->gone && !hw->may_be_gone, "no copy runs");
    hw_never(hw->cancelled && hw_state(1) == COPY_RUNS, "it moved though it was cancelled in time");
    for (int n = 0; n < 2; n++)
        hw_never(hw_state(n) == COPY_PAUSED || hw_state(n) == COPY_SUSPENDED,
                 n ? "a copy is left at the destination" : "a copy is left at the source");
    hw_never(hw->h[1].has_devices && hw_state(1) == COPY_ABSENT, "an early device is left");
    if (hw_options.disk)
        hwd_judge(hw_runs_at());
}

static void judge_rename(void)
{
    bool renamed_there = has(HW_XL_RENAME_D) && hw->site.fault[0].at < hw->site.points;
    bool as_offered = !strcmp(hw->h[1].name, HW_NAME);
    if (hw->site.fault[1].what != HW_NONE || (!has(HW_XL_RENAME_S) && !has(HW_XL_RENAME_D)))
        return;

    hw_never(!hw->h[0].moved || hw_state(1) != COPY_RUNS, "a new name kept it from moving");
    hw_never(!as_offered && !renamed_there, "it did not come under the name it was offered by");
    hw_never(!as_offered && strcmp(hw->h[1].name, HW_RENAMED) != 0,
             "it runs under neither its own name nor the operator's");
}

static void judge(void)
{
    struct open_ones o = open_ones();
    hw_never(hw_running() > 1, "two copies run");
    hw_never(o.undecided && !host_died() && !hw_options.stuck, "undecided though no host died");
    hw_never(o.open && !has(HW_CUT_FOR_GOOD) && !(hw_options.stuck && o.undecided),
             "it never ends");
    if (o.open + o.undecided)
        return; /* judged once it is decided */
    judge_copies();
    judge_rename();
}

static bool for_destination;

/* As an operator does who has looked at both hosts: a guest that runs at the destination stays
 * there, else the source's copy of it goes on (for_destination: is given up, for what was written
 * there); a disk that is given up at the source is kept at the destination. */
static int keeps(struct simhost *h, const struct handover_view *v)
{
    unsigned n = h->n;

    (void)v;
    if (n == 1 && for_destination)
        return -1; /* the source tells it */
    if (n == 1 && hw_options.stuck && hw_state(1) == COPY_PAUSED) {
        /* Where the source's copy is gone, only mending the device model helps. */
        hw->mended = hw_state(0) != COPY_SUSPENDED;
        if (!hw->mended && hw_options.disk)
            hwd_decided_for(0);
        return hw->mended;
    }
    if (n == 1)
        return hw_options.disk && hwd->copy[0].kind != HWD_TRUE;
    if (hw_state(1) == COPY_RUNS || for_destination)
        return false;
    hwd_decided_for(0);
    return true;
}

/* An undecided handover is decided, knowing where the guest runs; then nothing may be open any
 * more. */
static void operator_decides(void)
{
    struct open_ones o;
    site_decide(&hw->site, keeps);
    site_run(&hw->site, 300 * VI_SEC);
    o = open_ones();
    hw_never(hw_running() > 1, "two copies run");
    hw_never(o.open + o.undecided, "an operator's decision does not end it");
    judge_copies();
}

static bool older;

/* Returns how many fault points it has met. The caller closes hw->site. */
static unsigned play(unsigned a, enum hw_fault fa, unsigned b, enum hw_fault fb)
{
    unsigned points;
    hw_begin(a * 1000003ULL + b * 31ULL + (unsigned)fa * 7ULL + (unsigned)fb, older, a, fa, b, fb);
    site_run(&hw->site, 600 * VI_SEC);
    points = hw->site.points;
    if (hw_options
            .stuck) /* its fault points go on to the end, and the last fault needs time, too */
        site_run(&hw->site, 300 * VI_SEC);
    judge();
    if (!has(HW_CUT_FOR_GOOD))
        operator_decides();
    return points;
}

static void run_case(unsigned a, enum hw_fault fa, unsigned b, enum hw_fault fb)
{
    play(a, fa, b, fb);
    tally(!hw->site.failure[0],
          "%s%s%sCASE=\"%u %d %u %d\": %s (%s at point %u, %s at point %u); source %d, destination "
          "%d",
          older ? "OLDER=1 " : "", for_destination ? "FOR_D=1 " : "",
          hw_options.large   ? "LARGE=1 "
          : hw_options.stale ? "STALE=1 "
          : hw_options.back  ? "BACK=1 "
          : hw_options.disk  ? "DISK=1 "
                             : "",
          a, (int)fa, b, (int)fb, hw->site.failure, hw_fault_names[fa], a, hw_fault_names[fb], b,
          (int)hw_state(0), (int)hw_state(1));
    site_close(&hw->site);
}

static int faults(void)
{
    return hw_options.disk ? HW_FAULTS : HW_FAULTS_DISKLESS;
}

/* SAMPLE= thins out the pairs, or with PAIRS=0 the single faults. */
static void single_faults(unsigned points)
{
    const char *pairs = getenv("PAIRS");
    bool all = !pairs || strcmp(pairs, "0") != 0;

    for (unsigned a = 0; a <= points; a++)
        for (int fa = HW_CRASH_S; fa < faults(); fa++)
            if (all || in_sample())
                run_case(a, (enum hw_fault)fa, 0, HW_NONE);
}

/* On the way back, pairs are of those that strike the old copy or what is put on it; ALL=1: of all.
 */
static bool in_pairs(int f)
{
    return !hw_options.back || getenv("ALL") || f <= HW_DISK_D || f >= HW_FAULTS_DISKLESS;
}

static bool is_crash(int f)
{
    return f == HW_CRASH_S || f == HW_CRASH_D;
}

/* To save time, the source's cancel is paired only with a crash after it. The destination's isn't
 * paired, because it gives a copy up even after GO. The daemon sends it only for a disk that has
 * failed to arrive, and then no GO comes. */
static bool is_pair(int fa, int fb)
{
    if (fa == HW_CANCEL_D || fb == HW_CANCEL_D)
        return false;
    if (!getenv("ALL") && (fa == HW_CANCEL_S || fb == HW_CANCEL_S))
        return is_crash(fb);
    return in_pairs(fa) && in_pairs(fb);
}

/* Messages that are repeated pass fault points again, so some seeds meet more than others. */
#define UNDISTURBED 4

/* Returns how many fault points it has met. */
static unsigned undisturbed(const char *name, unsigned seed)
{
    unsigned points = play(seed, HW_NONE, 0, HW_NONE);
    hw_never(!hw->h[0].moved && !hw_options.stuck, "it does not move");
    hw_never(hw_options.back && !hw_options.stale && hwd->copied >= HWD_BLOCKS,
             "more than what changed was copied");
    tally(!hw->site.failure[0], "%s: an undisturbed handover fails: %s", name, hw->site.failure);
    site_close(&hw->site);
    return points;
}

static void all_cases(const char *name, bool pairs)
{
    unsigned points = 0, a, b;
    for (unsigned seed = 0; seed < UNDISTURBED; seed++) {
        unsigned met = undisturbed(name, seed);
        points = met > points ? met : points;
    }
    single_faults(points);
    older = true;
    single_faults(points);
    older = false;
    for_destination = true;
    for (a = 0; hw_options.disk && a <= points; a++)
        run_case(a, HW_REBOOT_D, 0, HW_NONE);
    for_destination = false;
    for (a = 0; pairs && a <= points; a++)
        for (b = a; b <= points + 6; b++)
            for (int fa = HW_CRASH_S; fa < faults(); fa++)
                for (int fb = HW_CRASH_S; fb < faults(); fb++)
                    if (is_pair(fa, fb) && in_sample())
                        run_case(a, (enum hw_fault)fa, b, (enum hw_fault)fb);
    printf("%s: %u fault points in one handover, %d faults\n", name, points, faults() - 1);
}

int main(void)
{
    static const struct {
        const char *name;
        struct hw_options options;
        bool pairs;
    } parts[] = {{"plain", {0}, true},
                 {"disk", {.disk = true}, true},
                 {"back", {.disk = true, .back = true}, true},
                 {"stale", {.disk = true, .back = true, .stale = true}, false},
                 {"stuck", {.stuck = true}, false},
                 {"stuck", {.disk = true, .stuck = true}, false},
                 {"large", {.disk = true, .large = true}, false}};
    const char *one = getenv("CASE"), *pairs = getenv("PAIRS"), *only = getenv("ONLY");
    unsigned a, b;
    int fa, fb;
    /* each case makes and frees the same large things */
    mallopt(M_MMAP_THRESHOLD, 64 << 20);
    mallopt(M_TRIM_THRESHOLD, 64 << 20);
    older = getenv("OLDER") != NULL;
    for_destination = getenv("FOR_D") != NULL;
    hw_options.stale = getenv("STALE") != NULL;
    hw_options.stuck = getenv("STUCK") != NULL;
    hw_options.back = hw_options.stale || getenv("BACK");
    hw_options.large = getenv("LARGE") != NULL;
    hw_options.disk = hw_options.back || hw_options.large || getenv("DISK");
    if (one && sscanf(one, "%u %d %u %d", &a, &fa, &b, &fb) == 4 && fa >= 0 && fa < HW_FAULTS &&
        fb >= 0 && fb < HW_FAULTS) {
        run_case(a, (enum hw_fault)fa, b, (enum hw_fault)fb);
        return tally_end("handover");
    }
    for (size_t i = 0; i < ARRAY_SIZE(parts); i++) {
        hw_options = parts[i].options;
        if (!only || strcmp(only, parts[i].name) == 0)
            all_cases(parts[i].name, (parts[i].pairs || (hw_options.large && getenv("ALL"))) &&
                                         (!pairs || strcmp(pairs, "0") != 0) &&
                                         (!hw_options.disk || !pairs || strcmp(pairs, "plain")));
    }
    return tally_end("handover");
}
