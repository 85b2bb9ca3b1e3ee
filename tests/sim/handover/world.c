/* Two hosts for the handover core. See world.h. */
#include "tests/sim/handover/world.h"

#include <stdio.h>
#include <string.h>

#include "peer/base/err.h"
#include "policy/handover/internal.h"
#include "tests/sim/handover/disks.h"

#define INCOMING "--incoming"
#define GUEST    0    /* its number */
#define DOMID    7    /* at the source */
#define MOVE_ID  0x77 /* each byte of the handover's id */

const char *const hw_fault_names[HW_FAULTS] = {
    "none",
    "crash source",
    "crash destination",
    "reboot source",
    "reboot destination",
    "cut for 40 s",
    "cut for good",
    "journal of source fails",
    "journal of destination fails",
    "xl destroy at source",
    "xl destroy at destination",
    "xl reboot at source",
    "xl reboot at destination",
    "xl shutdown at source",
    "xl shutdown at destination",
    "guest panics at source, its domain is preserved",
    "guest panics at destination, its domain is preserved",
    "xl rename at source",
    "xl rename at destination",
    "cancelled at source",
    "cancelled at destination",
    "the disks' stream is cut",
    "the disks' stream stalls",
    "storage of destination is full for 20 s"};

static struct hw world;
struct hw *hw = &world;
struct hw_options hw_options;
const struct vi_id hw_older = {.b = {0x66}};
static struct handover_guest offered;

void hw_never(bool is, const char *what)
{
    if (is)
        fail_once(hw->site.failure, "%s", what);
}

struct simhost *hw_host(int n)
{
    return &hw->site.host[n];
}

enum copy_state hw_state(int n)
{
    return simhost_state(hw_host(n), GUEST);
}

static vi_time now(void)
{
    return site_now(&hw->site);
}

static uint32_t below(uint32_t n)
{
    return vi_rng_below(world_rng(hw->site.w), n);
}

static bool is_cut(const struct simhost *a, const struct simhost *b)
{
    (void)a, (void)b;
    return now() < hw->cut_until;
}

static void check_one_runs(void)
{
    hw_never(hw_running() == 2, "two copies ran");
    if (hw_options.disk)
        hwd_check(hw_runs_at());
}

/* ---- the guest writes, wherever it runs ---- */

struct write {
    int host;
    unsigned block;
    uint64_t number;
};

static void write_lands(void *arg)
{
    const struct write *w = arg;

    hwd_lands(w->host, w->block, w->number, hw_state(w->host) == COPY_RUNS);
    check_one_runs();
}

static void guest_writes(void)
{
    int n = hw_runs_at(), block;
    struct write w;

    if (!hw_options.disk || n < 0 || below(2))
        return;
    block = hwd_guest_writes(n, world_rng(hw->site.w));
    if (block < 0)
        return;
    w = (struct write){n, (unsigned)block, hwd->pending[block]};
    world_after(hw->site.w, (1 + below(1200)) * VI_MSEC, write_lands, &w, sizeof w);
}

/* ---- faults ---- */

static void crash(int n)
{
    simhost_crash(hw_host(n));
    hwd_cut();
}

/* A copy is taken away, or ends. What may come of it depends on who alone could go on: the source
 * until GO is on its disk, the destination from its OWNED on; in between, either copy if the other
 * is lost. */
static void taken(int n, bool by_hand)
{
    struct hw_host *h = &hw->h[n];
    bool ran = hw_state(n) == COPY_RUNS || h->rebuilding;
    bool other = hw->h[1 - n].rebuilding ||
                 (hw_state(1 - n) != COPY_ABSENT && hw_state(1 - n) != COPY_ENDED);

    if (hw_state(n) == COPY_ABSENT && !h->rebuilding)
        return;
    if (!ran && other && !(n == 0 && !h->go) && !(n == 1 && h->owned))
        return;
    if (by_hand)
        hw->gone = true;
    else
        hw->may_be_gone = true;
}

static void no_domain(int n)
{
    hwd_all_land(n);
    simhost_destroy(hw_host(n), GUEST);
    hw->h[n].request = HW_NOTHING;
    hw->h[n].rebuilding = hw->h[n].has_devices = false;
}

static void reboot(int n)
{
    taken(n, false);
    simhost_reboot(hw_host(n));
    hwd_host_dies(n);
    no_domain(n);
}

/* While a guest is being rebooted there is no domain to destroy. */
static void xl_destroy(int n)
{
    if (hw_state(n) == COPY_ABSENT)
        return;
    taken(n, true);
    no_domain(n);
}

static void rebuilt(const struct simjob *job)
{
    if (!hw->h[job->h->n].rebuilding)
        return; /* its host died meanwhile */
    hw->h[job->h->n].rebuilding = false;
    simhost_create(job->h, GUEST, COPY_RUNS);
    check_one_runs();
}

/* The guest gets to run: what was asked of it meanwhile it does now. */
static void take_request(int n)
{
    struct hw_host *h = &hw->h[n];

    if (hw_state(n) != COPY_RUNS)
        return;
    if (h->request == HW_REBOOT) {
        no_domain(n);
        h->rebuilding = true;
        simjob_after((struct simjob){.h = hw_host(n)}, (1 + below(1500)) * VI_MSEC, rebuilt);
    } else if (h->request == HW_SHUTDOWN) {
        taken(n, true);
        no_domain(n);
    }
}

static void xl_rename(int n)
{
    if (hw_state(n) != COPY_ABSENT)
        snprintf(hw->h[n].name, sizeof hw->h[n].name, HW_RENAMED);
}

static void ask_guest(int n, enum hw_request r)
{
    if (hw_state(n) == COPY_ABSENT || hw_state(n) == COPY_ENDED)
        return;
    hw->h[n].request = r;
    take_request(n);
}

static void panic(int n)
{
    if (hw_state(n) == COPY_RUNS) {
        taken(n, true);
        simhost_copy(hw_host(n), GUEST)->is = COPY_ENDED;
    }
}

static bool is_copying(void)
{
    struct handover_view v;
    unsigned pos = 0;

    while (hw_host(0)->handovers && handover_next(hw_host(0)->handovers, &pos, &v))
        if (!v.over &&
            (v.state == HANDOVER_SOURCE_MIRRORING || v.state == HANDOVER_SOURCE_STREAMING))
            return true;
    return false;
}

/* A guest is too busy, or its pause runs over the limit. */
static void cancel(int n)
{
    struct handover_event ev = {.kind = HANDOVER_EV_CANCEL};

    memset(ev.id.b, MOVE_ID, sizeof ev.id.b);
    hw->cancelled |= n == 0 && is_copying();
    (void)simhost_tell(hw_host(n), &ev);
}

static void strike(struct simhost *at, int fault)
{
    (void)at;
    guest_writes();
    switch (fault) {
    case HW_CRASH_S: crash(0); break;
    case HW_CRASH_D: crash(1); break;
    case HW_REBOOT_S: reboot(0); break;
    case HW_REBOOT_D: reboot(1); break;
    case HW_CUT: hw->cut_until = now() + 40 * VI_SEC; break;
    case HW_CUT_FOR_GOOD: hw->cut_until = VI_NEVER; break;
    case HW_DISK_S: hw_host(0)->disk_fails_until = now() + 20 * VI_SEC; break;
    case HW_DISK_D: hw_host(1)->disk_fails_until = now() + 20 * VI_SEC; break;
    case HW_XL_DESTROY_S: xl_destroy(0); break;
    case HW_XL_DESTROY_D: xl_destroy(1); break;
    case HW_XL_REBOOT_S: ask_guest(0, HW_REBOOT); break;
    case HW_XL_REBOOT_D: ask_guest(1, HW_REBOOT); break;
    case HW_XL_SHUTDOWN_S: ask_guest(0, HW_SHUTDOWN); break;
    case HW_XL_SHUTDOWN_D: ask_guest(1, HW_SHUTDOWN); break;
    case HW_PANIC_S: panic(0); break;
    case HW_PANIC_D: panic(1); break;
    case HW_XL_RENAME_S: xl_rename(0); break;
    case HW_XL_RENAME_D: xl_rename(1); break;
    case HW_CANCEL_S: cancel(0); break;
    case HW_CANCEL_D: cancel(1); break;
    case HW_DISKS_CUT: hwd_cut(); break;
    case HW_DISKS_STALL: hwd->stalled = true; break;
    case HW_STORAGE_D: hwd->full_until = now() + 20 * VI_SEC; break;
    default: break;
    }
}

/* ---- effects ---- */

/* Whether the journal's last word is GO, or OWNED and what follows, decides what a fault may do:
 * see taken(). */
static void note_record(struct hw_host *h, const struct handover_effect *fx)
{
    if (fx->state == HANDOVER_SOURCE_CHECKING || fx->state == HANDOVER_SOURCE_ABORTING)
        h->go = fx->state == HANDOVER_SOURCE_CHECKING;
    if (fx->state == HANDOVER_DEST_CHECKING || fx->state == HANDOVER_DEST_ABORTING)
        h->owned = fx->state == HANDOVER_DEST_CHECKING;
    h->complete |= fx->state == HANDOVER_DEST_COMPLETING;
}

static bool is_boast(const struct hw_host *h, const struct handover_effect *fx)
{
    static struct message m;
    return !h->complete && hw_options.disk && !handover_message_decode(&m, fx->data, fx->len) &&
           m.kind == MSG_COMPLETE;
}

/* One block more of the disk is at the other side. It goes on though nobody hears of it, until the
 * next peer takes the mirror down. */
static void mirror_step(const struct simjob *job)
{
    struct handover_event ev = {.kind = HANDOVER_EV_PROGRESS};

    ev.err = hwd_mirror_step(now() < hw->cut_until, now(), &ev.done);
    if (ev.err || ev.done == HWD_SECTORS) {
        ev.kind = HANDOVER_EV_HV;
        ev.why = ev.err ? "the disks' stream was cut" : NULL;
    } else {
        simjob_after(*job, 700 * VI_MSEC, mirror_step);
    }
    simjob_answer(job, &ev);
}

static void begin_mirror(struct simhost *h, const struct handover_effect *fx)
{
    struct simjob job = simjob_for(h, fx);

    job.err = hwd_op((int)h->n, fx->op, &fx->id, now() < hw->cut_until, now());
    if (job.err)
        simjob_after(job, 200 * VI_MSEC, simjob_operated);
    else
        simjob_after(job, VI_SEC, mirror_step);
}

/* The guest still runs at the source. */
static void devices_added(const struct simjob *job)
{
    if (job->crashes != job->h->crashes)
        return;
    hw->h[job->h->n].has_devices = true;
    simhost_reaches(job->h, "handover.devices.added");
}

static void reconnected(const struct simjob *job)
{
    simjob_answer(job, &(struct handover_event){.kind = HANDOVER_EV_HV, .err = job->err});
}

/* The guest runs for a while before its peer is told. */
static void unpaused(const struct simjob *job)
{
    struct simjob rest = *job;

    rest.err = hw->site.cfg.hooks.operate(job, &(struct handover_event){0});
    simjob_after(rest, rest.err ? 0 : below(5000) * VI_MSEC, reconnected);
    if (!rest.err && job->crashes == job->h->crashes)
        simhost_reaches(job->h, "handover.guest.reconnects");
}

/* Whether it has come in parts or from the journal. */
static bool is_as_offered(const struct handover_guest *g)
{
    bool same = g->n_disks == offered.n_disks && g->description_len == offered.description_len &&
                !memcmp(g->description, offered.description, g->description_len);
    for (unsigned i = 0; same && i < g->n_disks; i++)
        same = vi_id_equal(&g->disks[i].id, &offered.disks[i].id) &&
               !strcmp(g->disks[i].name, offered.disks[i].name) &&
               !strcmp(g->disks[i].wish, offered.disks[i].wish);
    return same;
}

static bool effect(struct simhost *h, const struct handover_effect *fx)
{
    if (fx->kind == HANDOVER_FX_HV || fx->kind == HANDOVER_FX_ADMIT) {
        hw_never(!is_as_offered(fx->guest),
                 "a host had another guest in hand than the offered one");
        hwd->asked = fx->guest->disks[0];
    }
    if (fx->kind == HANDOVER_FX_PERSIST && now() >= h->disk_fails_until)
        note_record(&hw->h[h->n], fx);
    if (fx->kind == HANDOVER_FX_SEND)
        hw_never(is_boast(&hw->h[h->n], fx),
                 "the disks are called complete before the journal has that");
    if (fx->kind == HANDOVER_FX_END_STREAM)
        hwd_cut();
    if (fx->kind == HANDOVER_FX_OVER)
        hw->h[h->n].moved = !fx->err;
    if (fx->kind == HANDOVER_FX_STATE && hw_options.states)
        hw_options.states(fx);

    if (fx->kind != HANDOVER_FX_HV)
        return false;
    if (fx->op == HANDOVER_OP_RESTORE)
        simjob_after(simjob_for(h, fx), 300 * VI_MSEC, devices_added);
    if (fx->op == HANDOVER_OP_UNPAUSE)
        simjob_after(simjob_for(h, fx), hw->site.cfg.operation, unpaused);
    if (fx->op == HANDOVER_OP_MIRROR)
        begin_mirror(h, fx);
    return fx->op == HANDOVER_OP_UNPAUSE || fx->op == HANDOVER_OP_MIRROR;
}

static void pump(struct simhost *h)
{
    guest_writes();
    simhost_carry_out(h);
    check_one_runs();
}

static int admit(struct simhost *h, const struct handover_view *v, struct handover_event *answer,
                 char why[HANDOVER_WHY])
{
    (void)h, (void)v, (void)why;
    if (hwd->copy[1].kind == HWD_OLD)
        answer->bases[0] = hwd->copy[1].by;
    return hw_options.refuses ? VI_EREFUSED : 0;
}

/* As the agent does: a copy has a suffix until it runs, and loses it if nobody renamed it. */
static int operate_on_guest(const struct simjob *job, struct handover_event *answer)
{
    int n = (int)job->h->n, err;
    struct hw_host *h = &hw->h[n];

    if (job->op == HANDOVER_OP_UNPAUSE && hw_state(n) == COPY_PAUSED && hw_options.stuck &&
        !hw->mended)
        return VI_EIO;
    if (job->op == HANDOVER_OP_RESTORE && hw->h[0].rebuilding)
        return VI_EIO;
    err = simhost_operate(job, answer);
    if (err)
        return err;

    if (job->op == HANDOVER_OP_RESTORE)
        snprintf(h->name, sizeof h->name, HW_NAME INCOMING);
    else if (job->op == HANDOVER_OP_UNPAUSE && !strcmp(h->name, HW_NAME INCOMING))
        snprintf(h->name, sizeof h->name, HW_NAME);
    else if (job->op == HANDOVER_OP_DESTROY)
        no_domain(n);
    return 0;
}

static int operate(const struct simjob *job, struct handover_event *answer)
{
    int err = job->op < HANDOVER_OP_MIRROR
                  ? operate_on_guest(job, answer)
                  : hwd_op((int)job->h->n, job->op, &job->id, now() < hw->cut_until, now());

    if (job->op == HANDOVER_OP_RESTORE && err)
        hw->h[job->h->n].has_devices = false;
    hw_never(job->op == HANDOVER_OP_DISCARD && hw->h[job->h->n].has_devices &&
                 hw_state((int)job->h->n) == COPY_ABSENT,
             "a disk is discarded while an early device has it");
    check_one_runs();
    take_request((int)job->h->n);
    return err;
}

/* ---- beginning and end ---- */

static void older_move(const struct handover_guest *guest)
{
    static struct handover h;
    uint8_t record[HANDOVER_RECORD_MAX];
    int len;

    memset(&h, 0, sizeof h);
    h.role = HANDOVER_SOURCE;
    memset(h.peer.b, 3, sizeof h.peer.b);
    h.boot = hw_host(0)->boot;
    h.domid = guest->domid;
    h.epoch = 2;
    h.guest = *guest;

    len = handover_record_encode(&h, HANDOVER_SOURCE_ABORTED, record, sizeof record);
    records_append(&hw_host(0)->records, RECORD_HANDOVER, &hw_older, record, (size_t)len);
}

/* The core asks for all disks at once, so the first one stands for them in disks.c. */
static void enlarge(struct handover_guest *g)
{
    g->description_len = HANDOVER_DESCRIPTION;
    for (size_t i = 0; i < g->description_len; i++)
        g->description[i] = (uint8_t)(i % 251);

    for (; g->n_disks < HANDOVER_DISKS; g->n_disks++) {
        g->disks[g->n_disks] = (struct handover_disk){.sectors = 8, .generation = 1};
        memset(g->disks[g->n_disks].id.b, (int)g->n_disks, VI_ID_SIZE);
    }
    for (unsigned i = 0; i < HANDOVER_DISKS; i++) {
        memset(g->disks[i].name, 'a' + (int)i, HANDOVER_NAME - 1);
        memset(g->disks[i].wish, 'A' + (int)i, HANDOVER_WISH - 1);
    }
}

static const struct site_config two_hosts = {.world = {.nodes = 2,
                                                       .net = {.delay_min = VI_MSEC,
                                                               .delay_max = 30 * VI_MSEC,
                                                               .loss = .05,
                                                               .duplicate = .05,
                                                               .duplicate_delay = 400 * VI_MSEC}},
                                             .hooks = {.pump = pump,
                                                       .handover_effect = effect,
                                                       .admit = admit,
                                                       .operate = operate,
                                                       .is_cut = is_cut,
                                                       .strike = strike},
                                             .write_min = 5 * VI_MSEC,
                                             .operation = 30 * VI_MSEC};

void hw_begin(uint64_t seed, bool older, unsigned a, enum hw_fault fa, unsigned b, enum hw_fault fb)
{
    struct handover_event ev = {.kind = HANDOVER_EV_START, .guest = &offered, .epoch = 1};
    struct site_config cfg = two_hosts;

    *hw = (struct hw){.h[0].name = HW_NAME};
    cfg.world.seed = seed;
    if (hw_options.echoes) {
        cfg.world.net.duplicate = 1;
        cfg.world.net.duplicate_delay = 20 * VI_MSEC;
    }
    site_open(&hw->site, &cfg);
    hw->site.fault[0] = (struct site_fault){.what = (int)fa, .at = a};
    hw->site.fault[1] = (struct site_fault){.what = (int)fb, .at = b};

    hw_host(0)->last_domid = DOMID - 1;
    simhost_create(hw_host(0), GUEST, COPY_RUNS);
    offered = (struct handover_guest){
        .uuid = numbered_id('g', GUEST), .name = HW_NAME, .domid = DOMID, .kb = 65536, .n_macs = 1};
    hwd_begin(hw_options.back, hw_options.stale);
    if (hw_options.disk)
        hwd_describe(&offered);
    if (hw_options.large)
        enlarge(&offered);
    if (older)
        older_move(&offered);

    simhost_start(hw_host(0));
    simhost_start(hw_host(1));
    if (older)
        site_run(&hw->site, VI_SEC);
    memset(ev.id.b, MOVE_ID, sizeof ev.id.b);
    ev.peer = hw_host(1)->who->id;
    (void)simhost_tell(hw_host(0), &ev);
}

int hw_runs_at(void)
{
    return hw_state(0) == COPY_RUNS ? 0 : hw_state(1) == COPY_RUNS ? 1 : -1;
}

unsigned hw_running(void)
{
    return (unsigned)(hw_state(0) == COPY_RUNS) + (hw_state(1) == COPY_RUNS);
}
