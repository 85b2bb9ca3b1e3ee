/* successor_probe [WORDS]: a standby is replaced while it holds, and a guest writes. For
 * tests/disks/check_faults.py. Prints a line of JSON for each case whose name has WORDS.
 *
 * The rule: the former standby has every write that was done until the switch, and the successor
 * from the moment when it is whole. */
#include "peer/base/array.h"
#include "tests/unit/xen/disks/ailing_world.h"

#define GUESTS  "violin-host-a"
#define THIRDS  "/run/third/host-b/d1000000000000000000000000000000.img"
#define PART    ((unsigned long long)BLOCKS * BLOCK / 4)
#define QUIET_S 0.3

static struct disks *third;

static struct {
    struct vi_id id;
    struct line data, signs;
    struct result mirror, serve;
    bool has_lines;
} next = {.id = {.b = {0xc7}}};

/* ---- the steps */

static void open_third(void)
{
    struct disks *second = hosts[DESTINATION];

    DO(mkdir("/run/third", 0700));
    strcpy(folder, "/run/third");
    host_open(DESTINATION);
    strcpy(folder, "/run/disks");
    third = hosts[DESTINATION];
    hosts[DESTINATION] = second;
}

static void hold(enum storage on, bool fua)
{
    begin_case(on, false, life);
    guest.fua = fua;
    guest_start();
    prepare_copy(true, false);
    begin_copy(false);
    UNTIL(copy.mirror.done);
    DO(copy.mirror.err || step(SOURCE, &by, &disk, DISK_STEP_HOLD));
}

/* Returns when the successor has got a part of the disk, and its line stands still. */
static void fill_partly(void)
{
    struct disks *owner = hosts[SOURCE];

    next.id.b[1]++;
    next.mirror = next.serve = (struct result){0};
    DO(ASK(asked, third->ops->standby_place(third, &next.id, &disk, "host-c", sectors, 1, "",
                                            on_done, &asked)));
    line_open(&next.data, false);
    line_open(&next.signs, false);
    next.has_lines = true;
    next.data.gate = PART;

    DO(third->ops->standby_serve(third, &next.id, &disk, next.data.there, next.signs.there, on_done,
                                 &next.serve));
    DO(owner->ops->standby_mirror(owner, &next.id, &disk, next.data.here, next.signs.here, NULL,
                                  on_done, &next.mirror));
    guest.goal = guest.ops + BLOCKS;
    UNTIL(next.data.bytes >= PART || next.mirror.done);
}

static void fill_up(void)
{
    next.data.gate = 0;
    UNTIL(next.mirror.done);
    demand(!next.mirror.err, "it says: %s", next.mirror.why);
}

static void freeze(void)
{
    guest.goal = guest.ops + BLOCKS;
    demand(!AGENT(SOURCE, standby_step, &next.id, &disk, DISK_STEP_HOLD), "hold: %s", asked.why);
}

static void switch_over(void)
{
    demand(!AGENT(SOURCE, standby_step, &next.id, &disk, DISK_STEP_SWITCH), "switch: %s",
           asked.why);
    UNTIL(copy.serve.done);
}

static void cut_successor(void)
{
    if (!next.has_lines)
        return;
    next.has_lines = false;
    line_close(&next.data, true);
    line_close(&next.signs, true);
    UNTIL(next.mirror.done && next.serve.done);
}

/* ---- the judge */

/* No write may be done meanwhile. */
static void has_all(const char *who, const char *file)
{
    uint8_t data[BLOCK];
    int fd = open(file, O_RDONLY | O_CLOEXEC);

    for (unsigned b = 0; b < BLOCKS; b++) {
        DO(!file_read_all_at(fd, data, BLOCK, (uint64_t)b * BLOCK));
        demand(!judge_block(who, b, data), "%s lacks a write to block %u", who, b);
    }
    close(fd);
}

static void both_have_all(void)
{
    has_all("the former standby", bytes_of(DESTINATION).is);
    has_all("the successor", THIRDS);
}

static void let_guest_try(void)
{
    guest.goal = guest.ops + BLOCKS;
    wait_for(NULL, QUIET_S);
}

static void release(void)
{
    cut_successor();
    give_copy_up();
    guest_goes_on();
    guest_stop();
    judge_copy_of(SOURCE);
}

/* The writes that have waited reach it, and further ones wait when it is lost. */
static void successor_holds(void)
{
    guest_goes_on();
    guest_goes_on();
    cut_successor();
    let_guest_try();
    demand(listed(SOURCE).hold == DISK_HELD, "the disk doesn't hold");
    has_all("the successor", THIRDS);
    release();
}

/* ---- the cases */

static void is_replaced(void)
{
    fill_partly();
    guest_goes_on();
    demand(step(SOURCE, &next.id, &disk, DISK_STEP_SWITCH), "it is switched to a part of the disk");
    fill_up();
    guest_goes_on();

    freeze();
    let_guest_try();
    both_have_all();
    switch_over();
    successor_holds();
}

static void on_file(void)
{
    hold(IN_FILE, false);
    is_replaced();
}

static void on_volume(void)
{
    hold(ON_VOLUME, true);
    is_replaced();
}

static void successor_is_lost(void)
{
    hold(IN_FILE, false);
    fill_partly();
    cut_successor();
    guest_goes_on();
    guest_stop();
    demand(!copy.serve.done, "the standby's mirror has ended");
    has_all("the standby", bytes_of(DESTINATION).is);

    guest_start();
    DO(ASK(asked, third->ops->remove(third, &disk, on_done, &asked)));
    is_replaced();
}

static void standby_is_lost(void)
{
    hold(ON_VOLUME, false);
    fill_partly();
    cut_lines();
    let_guest_try();
    has_all("the standby", bytes_of(DESTINATION).is);

    give_copy_up();
    UNTIL(next.mirror.done);
    demand(next.mirror.err, "the successor outlasts the release");
    release();
}

static void standby_is_lost_last(void)
{
    hold(IN_FILE, false);
    fill_partly();
    fill_up();
    cut_lines();
    let_guest_try();

    freeze();
    both_have_all();
    switch_over();
    successor_holds();
}

static void frozen_successor_is_lost(void)
{
    hold(IN_FILE, false);
    fill_partly();
    fill_up();
    freeze();
    cut_successor();
    let_guest_try();
    both_have_all();
    demand(step(SOURCE, &next.id, &disk, DISK_STEP_SWITCH), "it is switched to a lost successor");
    release();
}

static void own_disk_fails(enum fault fault)
{
    hold(ON_VOLUME, false);
    fill_partly();
    fill_up();
    begin_fault(SOURCE, fault, true);
    guest.round++;
    UNTIL(listed(SOURCE).hold == DISK_OWN_FAILED);

    demand(step(SOURCE, &next.id, &disk, DISK_STEP_HOLD), "the successor is whole");
    demand(!copy.serve.done, "the standby's mirror has ended");
    cut_successor();
    take_over();
}

static void own_write_fails(void)
{
    own_disk_fails(WRITE_ERROR);
}

static void own_flush_fails(void)
{
    own_disk_fails(FAILED_FLUSH);
}

static void *flush_once(void *fd)
{
    guest_flushes(*(int *)fd);
    return NULL;
}

/* The switch waits for a flush, which then fails. */
static void own_flush_fails_in_switch(void)
{
    struct result switched = {0};
    struct route_state writes;
    pthread_t flusher;

    hold(ON_VOLUME, false);
    fill_partly();
    fill_up();
    guest_stop();
    freeze();

    int fd = open(guest.device, O_RDWR | O_DIRECT | O_CLOEXEC);
    begin_fault(SOURCE, STALL, true);
    pthread_create(&flusher, NULL, flush_once, &fd);
    UNTIL(guest.own->met);
    DO(hosts[SOURCE]->ops->standby_step(hosts[SOURCE], &next.id, &disk, DISK_STEP_SWITCH, on_done,
                                        &switched));
    UNTIL(copy.serve.done);
    wait_for(NULL, QUIET_S);
    begin_fault(SOURCE, FAILED_FLUSH, false);
    UNTIL(switched.done);

    wait_for(NULL, 2 * QUIET_S);
    DO(route_state(GUESTS, ROUTE_WRITES, &writes, WHY));
    demand(!switched.err && !next.serve.done, "the successor is given up: %s", switched.why);
    demand(listed(SOURCE).hold == DISK_OWN_FAILED && writes.suspended, "the guest goes on");
    has_all("the successor", THIRDS);

    cut_successor();
    give_copy_up();
    pthread_join(flusher, NULL);
    close(fd);
}

static const struct {
    const char *name;
    void (*play)(void);
} cases[] = {
    {"successor: it takes the standby's place, for a file", on_file},
    {"successor: it takes the standby's place, for a volume with FUA", on_volume},
    {"successor: it is lost while it is filled, and the standby holds on", successor_is_lost},
    {"successor: the standby is lost, and the release ends both", standby_is_lost},
    {"successor: it gets the writes that wait for a lost standby", standby_is_lost_last},
    {"successor: it is lost when it is whole, and the writes wait", frozen_successor_is_lost},
    {"successor: it doesn't count after a failed write of the own disk", own_write_fails},
    {"successor: it doesn't count after a failed flush of the own disk", own_flush_fails},
    {"successor: it stays whole if the own disk fails in the switch", own_flush_fails_in_switch},
};

int main(int argc, char **argv)
{
    begin_ailing_world();
    open_third();

    for (size_t i = 0; i < ARRAY_SIZE(cases); i++) {
        if (argc > 1 && !strstr(cases[i].name, argv[1]))
            continue;
        snprintf(case_name, sizeof case_name, "%s", cases[i].name);
        cases[i].play();
        DO(ASK(asked, third->ops->remove(third, &disk, on_done, &asked)));
        end_case("");
    }
    puts("the probe has ended");
    fflush(stdout);
    _exit(0);
}
