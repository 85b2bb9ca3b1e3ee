/* Two agents whose storage can ail, a guest on the first, and the steps that their peers would ask
 * for. A host's copy is a file on ext4 or an adopted volume, each on a medium of its own.
 * With `pooled`, a pool's data take the volume's medium. */
#ifndef TESTS_UNIT_AILING_WORLD_H
#define TESTS_UNIT_AILING_WORLD_H

#include <glob.h>
#include <malloc.h>
#include <sys/mount.h>
#include <sys/statvfs.h>

#include "peer/base/file.h"
#include "peer/base/log.h"
#include "tests/unit/xen/disks/judging_guest.h"
#include "xen/disks/store/store.h"
#include "xen/disks/kernel/routes.h"

#define FOLDER_BYTES (16 << 20)
#define CASE_S       120 /* a case that takes longer hangs */

enum { SOURCE, DESTINATION };
enum storage { IN_FILE, ON_VOLUME, STORAGES };

static struct medium media[2][STORAGES];
static enum storage storage[2];
static char case_name[128], trouble[256];
static struct result asked;
static struct vi_id by = {.b = {0xc0}}; /* the handover, or the standby copy */
static uint64_t generation;

#define DO(call) must((call), #call, asked.why[0] ? asked.why : trouble)
#define WHY      trouble, sizeof trouble
#define AGENT(host, op, ...)                                                                       \
    ASK(asked, hosts[host]->ops->op(hosts[host], __VA_ARGS__, on_done, &asked))
#define UNTIL(state)                                                                               \
    while (!(state))                                                                               \
    wait_for(NULL, pooled ? 0.1 : 0.01)

struct path {
    char is[DISK_PATH * 2];
};

static inline struct path in_folder(int host, const char *name)
{
    struct path p;
    snprintf(p.is, sizeof p.is, "%s/%s/%s", folder, names[host], name);
    return p;
}

static inline struct path bytes_of(int host)
{
    char id[VI_ID_TEXT], name[VI_ID_TEXT + 4];
    struct path p;
    snprintf(name, sizeof name, "%s.img", vi_id_format(&disk, id));
    snprintf(p.is, sizeof p.is, LASTING "/%s", names[host]);
    return storage[host] == ON_VOLUME && !pooled ? p : in_folder(host, name);
}

static inline struct medium *medium_of(int host)
{
    return &media[host][storage[host]];
}

static inline struct disk_info listed(int host)
{
    DO(ASK(asked, hosts[host]->ops->list(hosts[host], on_list, &asked)));
    return asked.disks[0];
}

static inline bool has_table(const char *wanted)
{
    char target[DM_TARGET], table[DM_TEXT];
    return !dm_target("violin-host-a", true, target, table, WHY) && !strcmp(target, wanted);
}

/* ---- the world */

static inline void on_alarm(int number)
{
    (void)number;
    said(case_name, false, breach[0] ? breach : "it hangs");
    puts("the probe gives up");
    fflush(stdout);
    _exit(1);
}

/* Both hosts' LVM reads either end of each drive, so these and the metadata never fail. */
static inline void make_pool(int host)
{
    struct allowed settings = {.disk_overcommit = 100};
    char command[768];
    snprintf(
        command, sizeof command,
        "set -e; exec >/dev/null; g=%c; truncate -s 9M /run/$g; l=$(losetup --show -f /run/$g);"
        "dmsetup create --concise \"pv$g,,,,0 16384 linear $l 0,16384 32768 linear %s 0,49152 2048 "
        "linear $l 16384\";"
        "vgcreate -s 1m $g /dev/mapper/pv$g; lvcreate -l 7 -n meta $g; lvcreate -l 16 -n pool $g;"
        "lvconvert -y -Zy -c 64k --poolmetadataspare n --thinpool $g/pool --poolmetadata $g/meta",
        'a' + host, nbd_path(media[host][ON_VOLUME].nbd));
    DO(system(command));
    snprintf(settings.disk_pool, sizeof settings.disk_pool, "%c/pool", 'a' + host);
    disk_host_allow(hosts[host], &settings);
}

/* Without a journal, a failed flush doesn't end the file system. And it flushes nothing by
 * itself, which would meet a fault that is meant for a copy. */
static inline void make_storage(int host)
{
    char command[256];
    struct path at = in_folder(host, "");
    medium_open(&media[host][IN_FILE], FOLDER_BYTES);
    snprintf(command, sizeof command,
             "mke2fs -q -t ext4 -b 4096 -m 0 -O ^has_journal -E lazy_itable_init=0 %s",
             nbd_path(media[host][IN_FILE].nbd));
    DO(system(command) || mkdir(at.is, 0700));
    DO(mount(nbd_path(media[host][IN_FILE].nbd), at.is, "ext4", 0, "errors=continue"));

    medium_open(&media[host][ON_VOLUME], pooled ? FOLDER_BYTES : (size_t)BLOCKS * BLOCK);
    storage[host] = ON_VOLUME;
    DO(!pooled && symlink(nbd_path(media[host][ON_VOLUME].nbd), bytes_of(host).is));
}

static inline void begin_ailing_world(void)
{
    must(access("/proc/exitcode", F_OK), "this runs only in user-mode Linux",
         "make check-disk-faults");
    /* Page faults are dear in user-mode Linux, so freed memory is kept. */
    mallopt(M_ARENA_MAX, 1);
    mallopt(M_MMAP_THRESHOLD, 32 << 20);
    mallopt(M_TRIM_THRESHOLD, 256 << 20);
    begin_world(3, (char *[]){"", "/run/disks", "2"});
    DO(mkdir(folder, 0700) || mkdir(LASTING, 0755));
    signal(SIGALRM, on_alarm);
    make_storage(SOURCE);
    make_storage(DESTINATION);
    open_hosts();
    for (int host = 0; host < 2 && pooled; host++)
        make_pool(host);
}

/* ---- a case */

/* An old copy differs in half of the stripes, and has bytes where the disk has zeros. */
static inline void write_copy(int host, bool old)
{
    uint8_t *all = aligned_alloc(BLOCK, (size_t)BLOCKS * BLOCK);
    int fd = open(bytes_of(host).is, O_RDWR | O_DIRECT | O_CLOEXEC);
    for (unsigned b = 0; b < BLOCKS; b++)
        stamp_block(all + (size_t)b * BLOCK, b,
                    IS_SPARE(b) ? old && b / STRIPE % 4 == 2
                                : FIRST_VERSION - (old && b / STRIPE % 4 < 2 ? 1U : 0U));
    DO(!file_write_all_at(fd, all, (size_t)BLOCKS * BLOCK, 0) || fsync(fd) || close(fd));
    free(all);
}

static inline void make_copy(int host, enum storage on, bool old)
{
    storage[host] = on;
    if (on == ON_VOLUME && !pooled) {
        /* The agent adopts nothing that is open, and the medium's own device always is. */
        struct disk_store *s = disk_store_open(in_folder(host, "").is, WHY);
        host_close(host);
        DO(!s || disk_store_adopt(s, &disk, names[host], bytes_of(host).is, WHY));
        disk_store_close(s);
        host_open(host);
    } else {
        DO(AGENT(host, create, &disk, names[host], sectors, NULL, NULL));
    }
    write_copy(host, old);
    if (old)
        DO(step(host, &by, &disk, DISK_STEP_RETIRE));
}

/* The source has the true copy then, and its guest isn't started yet. */
static inline void begin_case(enum storage on, bool old_copy, uint64_t seed)
{
    alarm(pooled ? 4 * CASE_S : CASE_S); /* LVM runs dozens of times */
    life++;
    breach[0] = '\0';
    generation = 1;
    storage[DESTINATION] = pooled ? ON_VOLUME : IN_FILE;
    make_copy(SOURCE, on, false);
    if (old_copy)
        make_copy(DESTINATION, on, true);

    memset(&guest, 0, sizeof guest);
    guest.own = medium_of(SOURCE);
    guest.seed = seed;
    guest.cache = on == IN_FILE ? open(bytes_of(SOURCE).is, O_RDONLY | O_CLOEXEC) : -1;
    device(SOURCE, false, guest.device);
    for (unsigned b = 0; b < BLOCKS; b++)
        guest.acked[b] = guest.begun[b] = IS_SPARE(b) ? 0 : FIRST_VERSION;
    medium_of(SOURCE)->has_true_copy = !pooled; /* a pool puts its chunks to other uses */
}

static inline bool is_left(const char *pattern)
{
    glob_t g;
    bool is = !glob(pattern, 0, NULL, &g);
    globfree(&g);
    return is;
}

static inline void end_case(const char *outcome)
{
    demand(!medium_of(SOURCE)->foreign_writes, "%u blocks of the true copy were overwritten",
           medium_of(SOURCE)->foreign_writes);
    if (guest.cache >= 0)
        close(guest.cache);
    for (int host = 0; host < 2; host++) {
        medium_forget(medium_of(host));
        demand(!AGENT(host, remove, &disk) || asked.err == VI_ENOTFOUND, "remove: %s", asked.why);
    }
    demand((pooled ? !is_left("/dev/mapper/*violin*")
                   : !is_left("/sys/block/dm-*") && !is_left("/sys/block/loop*/loop")) &&
               !is_left("/sys/block/nbd[4-9]/pid") && !is_left("/sys/block/nbd[1-9]?/pid"),
           "a device is left");
    said(case_name, !breach[0], breach[0] ? breach : outcome);
}

/* ---- faults */

static inline void fill_folder(int host)
{
    int copy = open(bytes_of(host).is, O_RDWR | O_CLOEXEC),
        filler = open(in_folder(host, "filler").is, O_RDWR | O_CREAT | O_CLOEXEC, 0600);
    off_t at = 0;
    for (off_t b = SPARE; b < BLOCKS; b += STRIPE)
        DO(fallocate(copy, FALLOC_FL_PUNCH_HOLE | FALLOC_FL_KEEP_SIZE, b * BLOCK, BLOCK));
    for (off_t more = FOLDER_BYTES; more >= BLOCK; more /= 2)
        while (!fallocate(filler, 0, at, more))
            at += more;
    close(filler);
    disk_host_close_file(hosts[host], &disk, copy);
}

static inline void drop_cache(int host)
{
    int fd = open(bytes_of(host).is, O_RDONLY | O_CLOEXEC);
    DO(posix_fadvise(fd, 0, 0, POSIX_FADV_DONTNEED) || close(fd));
}

static inline void begin_fault(int host, enum fault fault, bool lasting)
{
    struct medium *m = medium_of(host);
    if (storage[host] == IN_FILE && fault == FULL_DISK) {
        guest.no_room = host == SOURCE;
        fill_folder(host);
        guest.is_full = host == SOURCE;
    } else {
        if (storage[host] == IN_FILE && fault == READ_ERROR)
            drop_cache(host);
        m->lasting = lasting;
        m->fault = fault;
    }
    guest.uses_spares = true;
}

static inline void end_fault(int host)
{
    medium_of(host)->fault = NO_FAULT;
    guest.is_full = false;
    unlink(in_folder(host, "filler").is);
}

/* ---- a copy */

static struct {
    bool standby, base, has_lines;
    struct line data, signs;
    struct result mirror, serve;
    struct disk_damage lost;
} copy;

static inline void on_lost(void *arg, const struct disk_damage *damage)
{
    (void)arg;
    copy.lost = *damage;
}

/* Has the destination make its copy, and opens the lines. */
static inline void prepare_copy(bool standby, bool base)
{
    memset(&copy, 0, sizeof copy);
    copy.standby = standby;
    copy.base = base;
    by.b[1]++;
    if (standby)
        DO(AGENT(DESTINATION, standby_place, &by, &disk, names[DESTINATION], sectors, generation,
                 ""));
    else
        DO(AGENT(DESTINATION, place, &by, &disk, names[DESTINATION], sectors, base, ""));
    line_open(&copy.data, false);
    line_open(&copy.signs, false);
    copy.has_lines = true;
}

static inline void begin_copy(bool salvage)
{
    struct disks *a = hosts[SOURCE], *b = hosts[DESTINATION];
    int here = copy.signs.here, there = copy.signs.there;
    if (!copy.standby && !copy.base) {
        close(here);
        close(there);
        here = there = -1;
    }
    DO((copy.standby ? b->ops->standby_serve : b->ops->serve)(b, &by, &disk, copy.data.there, there,
                                                              on_done, &copy.serve));
    if (salvage)
        DO(a->ops->salvage(a, &by, &disk, copy.data.here, here, NULL, on_lost, on_done,
                           &copy.mirror));
    else
        DO((copy.standby ? a->ops->standby_mirror : a->ops->mirror)(
            a, &by, &disk, copy.data.here, here, NULL, on_done, &copy.mirror));
}

static inline void cut_lines(void)
{
    if (!copy.has_lines)
        return;
    copy.has_lines = false;
    line_close(&copy.data, true);
    line_close(&copy.signs, true);
}

/* The source's peer ends the mirror. It answers when the disk does. */
static inline void ask_to_end(struct result *r)
{
    struct disks *a = hosts[SOURCE];
    *r = (struct result){0};
    guest.has_second = false;
    cut_lines();
    DO(copy.standby ? a->ops->standby_step(a, &by, &disk, DISK_STEP_RELEASE, on_done, r)
                    : a->ops->unmirror(a, &by, &disk, on_done, r));
}

static inline void give_copy_up(void)
{
    struct result ended;
    ask_to_end(&ended);
    UNTIL(ended.done && copy.mirror.done && copy.serve.done);
    demand(!ended.err && has_table("linear"), "the mirror wasn't ended: %s", ended.why);
    if (!copy.standby)
        DO(AGENT(DESTINATION, discard, &by, &disk));
}

static inline void judge_copy_of(int host)
{
    char path[DISK_PATH];
    device(host, false, path);
    judge_copy(host == SOURCE ? "the source's copy" : "the destination's copy", path,
               bytes_of(host).is);
}

/* The destination's copy is complete, and the guest is stopped. */
static inline void hand_over(void)
{
    cut_lines();
    UNTIL(copy.mirror.done && copy.serve.done);
    DO(AGENT(DESTINATION, own, &by, &disk, generation + 1));
    DO(AGENT(SOURCE, retire, &by, &disk, generation));
    judge_copy_of(DESTINATION);
}

/* The guest is fenced with whatever it has begun, and starts anew on the standby. */
static inline void take_over(void)
{
    guest.stop = true;
    guest.has_second = false;
    DO(step(DESTINATION, &by, &disk, DISK_STEP_PROMOTE));
    judge_copy_of(DESTINATION);
    end_fault(SOURCE);
    give_copy_up();
    guest_stop();
    DO(step(SOURCE, &by, &disk, DISK_STEP_RETIRE));
}

/* Waits until the guest has done so much more, or stands still. That may be right, so it isn't
 * judged. */
static inline void let_guest_work(unsigned ops)
{
    unsigned goal = guest.goal = guest.ops + ops, seen = guest.ops;
    for (double moved = now(); guest.ops < goal && now() - moved < 0.1; wait_for(NULL, 0.01))
        if (guest.ops != seen) {
            seen = guest.ops;
            moved = now();
        }
}

static inline void guest_goes_on(void)
{
    unsigned goal = guest.goal = guest.ops + 16;
    UNTIL(guest.ops >= goal);
}

#endif
