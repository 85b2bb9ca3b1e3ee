/* action_probe ENTRY0 ENTRY1: the disks of two agents on one kernel, with these entries of
 * `disk-adopt`. Each line of input, "VERB HOST [WORD]", is what a daemon or a hypervisor would ask
 * of that host about one disk. The answer is "ok TEXT" or "no WHY". tests/disks/action_cases.py
 * plays the operator beside it. */
#include <poll.h>
#include <sodium.h>
#include <sys/inotify.h>
#include <sys/syscall.h>

#include "peer/base/array.h"
#include "peer/base/fail.h"
#include "peer/base/file.h"
#include "tests/unit/xen/disks/agents_world.h"
#include "tests/unit/xen/disks/probe_points.h"
#include "tests/unit/xen/disks/probe_snaps.h"
#include "tests/unit/xen/disks/probe_verify.h"

static struct vi_id id, by;
static char direct[DISK_PATH], **entries;
static struct result r, ignored, later;
static struct line *data;
static double delay;
static bool by_qemu, xen_refuses, forced;
static struct allowed settings[2];

#define OP(h, op, ...) ASK(r, hosts[h]->ops->op(hosts[h], __VA_ARGS__, on_done, &r))
#define IMAGES         "/media/images"
#define GATE           "/run/gate"
#define MIDWAY         (6 << 20) /* bytes; more than a copy sends without an answer */
#define UNDO(h, op)    ASK(ignored, hosts[h]->ops->op(hosts[h], &by, &id, on_done, &ignored))
#define SAY(...)       vi_fail(0, r.why, sizeof r.why, __VA_ARGS__)

static int find_user(const char *path, struct disk_user *u, char *why, size_t cap)
{
    *u = (struct disk_user){.domid = 1};
    if (!by_qemu)
        snprintf(u->device, sizeof u->device, "%s", path);
    return strcmp(path, direct) ? vi_fail(VI_ENOTFOUND, why, cap, "no guest has it") : 0;
}

static int may_rebind(const struct disk_user *u, const char *path, char *why, size_t cap)
{
    (void)u, (void)path, (void)why, (void)cap;
    return 0;
}

static int rebind_user(const struct disk_user *u, const char *device, char *why, size_t cap)
{
    (void)u, (void)device;
    if (xen_refuses)
        return vi_fail(VI_EIO, why, cap, "Xen refuses");
    direct[0] = '\0';
    return 0;
}

static int start_agent(int h, const char *word)
{
    static const struct disk_users users = {
        .find = find_user, .may_rebind = may_rebind, .rebind = rebind_user};
    const struct disk_host_config c = {.folder = h ? "/media/1" : "/media/0",
                                       .adopt_folders = (const char **)entries + h,
                                       .n_adopt_folders = 1,
                                       .users = &users};

    (void)word;
    if (!(hosts[h] = disk_host_open(&loop, &c, r.why, sizeof r.why)))
        return 1;
    allowed_add(&settings[h].disk_adopt, entries[h]);
    allowed_add(&settings[h].image_dirs, IMAGES);
    disk_host_allow(hosts[h], &settings[h]);
    return SAY("open");
}

static int stop_agent(int h, const char *word)
{
    (void)word;
    host_close(h);
    return 0;
}

static struct disk_info listed(int h)
{
    struct result l;

    ASK(l, hosts[h]->ops->list(hosts[h], on_list, &l));
    for (unsigned i = 0; i < l.n; i++)
        if (vi_id_equal(&l.disks[i].record.id, &id))
            return l.disks[i];
    return (struct disk_info){0};
}

static int list(int h, const char *word)
{
    struct disk_info k = listed(h);

    (void)word;
    return SAY("%s %s%s%s%s", k.record.sectors ? disk_kind_name(k.record.kind) : "none",
               k.record.below[0] ? k.record.below
               : k.volume[0]     ? k.volume
                                 : "folder",
               k.busy ? " busy" : "", k.partial ? " partial" : "", k.replaced ? " replaced" : "");
}

static int properties(int h, const char *word)
{
    struct disk_info k = listed(h);
    struct disk_demand demand;

    (void)word;
    disk_demand_read(k.wish, &demand);
    disk_properties_text(demand.has, r.why);
    return 0;
}

/* ---- guests */

/* A guest of `xl create` uses the path itself. */
static int xl(int h, const char *path)
{
    struct obstacles o = {0};

    snprintf(direct, sizeof direct, "%s", path);
    if (!disk_host_meet(hosts[h], path, strstr(path, ".qcow2"), "xvda", &id, &o))
        return obstacles_first(&o, r.why, sizeof r.why), 1;
    disk_host_keep(hosts[h], &id);
    return list(h, "");
}

static int say_device(int h)
{
    char path[DISK_PATH];

    return disk_host_device(hosts[h], &id, false, path, r.why, sizeof r.why) || SAY("%s", path);
}

static int rebind(int h, const char *word)
{
    by_qemu = !strcmp(word, "qemu");
    xen_refuses = !strcmp(word, "fails");
    if (OP(h, rebind, &id) || say_device(h))
        return 1;
    disk_host_rebound(hosts[h], r.why);
    return 0;
}

static int start(int h, const char *word)
{
    (void)word;
    direct[0] = '\0';
    return disk_host_claim(hosts[h], &id, r.why, sizeof r.why) || say_device(h);
}

static int arrive(int h)
{
    disk_host_reserve(hosts[h], &id);
    return say_device(h);
}

/* The hypervisor lists the guest as "running" or "rebooting", or it is "gone" or "saved". */
static int guest_is(int h, const char *state)
{
    static struct hv_guest g = {.n_disks = 1};

    g.state = strcmp(state, "running") ? HV_SHUTDOWN : HV_RUNNING;
    g.disks[0] = (struct hv_disk){.kind = HV_DISK_MOVABLE, .id = id};
    if (!strcmp(state, "saved"))
        disk_host_saved(hosts[h], &id);
    disk_host_guests(hosts[h], &g, g.state == HV_RUNNING || !strcmp(state, "rebooting"));
    return 0;
}

/* ---- copies */

/* One kernel can't have a path or a device's name twice. */
static struct disk_info offer(int h)
{
    struct disk_info k = listed(h);
    struct home_wish w;

    snprintf(k.record.name, DISK_NAME, "%s", names[!h]);
    if (home_wish_decode(&w, k.wish))
        snprintf(w.home.path, DISK_PATH, "%.60s/%.60s", entries[!h], home_leaf(k.record.home.path));
    w.demand.needs = forced ? 0 : w.demand.needs;
    home_wish_encode(&w, k.wish);
    randombytes_buf(&by, sizeof by);
    return k;
}

static struct line *new_line(void)
{
    struct line *l = malloc(sizeof *l);

    line_open(l, false);
    return l;
}

/* The copy stands still for as long as the file GATE exists, or the agents die there. */
static void *keep_gate(void *agents_die)
{
    while (data->bytes < data->gate)
        nap(0.01);
    if (agents_die)
        _exit(1);
    close(creat(GATE, 0600));
    while (!access(GATE, F_OK))
        nap(0.01);
    data->gate = 0;
    return NULL;
}

/* Midway it is "cut", "gated" or "gated,dies". */
static void hinder_copy(const char *how)
{
    pthread_t thread;

    if (!strcmp(how, "cut"))
        data->cut_after = MIDWAY;
    if (!strstr(how, "gated"))
        return;
    data->gate = MIDWAY;
    must(pthread_create(&thread, NULL, keep_gate, strstr(how, "dies")), "thread", "");
}

/* What a daemon does with a migration that it finds in its journal. */
static int discard(int h)
{
    by = listed(h).record.by;
    return OP(h, discard, &by, &id);
}

/* Only the first step of a migration. */
static int place(int h, const char *word)
{
    struct disk_info k = offer(h);

    (void)word;
    return OP(!h, place, &by, &id, k.record.name, k.record.sectors, false, k.wish);
}

/* With "drop", its snapshots stay behind. */
static int migrate(int h, const char *breaks_after)
{
    static struct result served;
    struct disk_info k = offer(h);
    bool base = listed(!h).record.sectors;
    struct disk_demand demand;

    disk_demand_read(k.wish, &demand);
    demand.snapshots = strcmp(breaks_after, "drop") ? (unsigned char)k.snapshots : 0;
    disk_demand_write(k.wish, sizeof k.wish, demand);
    if (OP(!h, place, &by, &id, k.record.name, k.record.sectors, base, k.wish)) {
        UNDO(!h, discard);
        return 1;
    }
    const struct line *hashes = base ? new_line() : NULL;
    data = new_line();
    data->cut_after = strtoull(breaks_after, NULL, 10);
    hinder_copy(breaks_after);
    hosts[!h]->ops->serve(hosts[!h], &by, &id, data->there, base ? hashes->there : -1, on_done,
                          &served);

    if (OP(h, mirror, &by, &id, data->here, base ? hashes->here : -1, on_progress) ||
        OP(h, finish, &by, &id) || OP(!h, complete, &by, &id)) {
        UNDO(h, unmirror);
        UNDO(!h, discard);
        return 1;
    }
    return OP(!h, own, &by, &id, k.record.generation + 1) ||
           OP(h, retire, &by, &id, k.record.generation) || list(!h, "") || arrive(!h);
}

/* Answers whether the standby has sent its hashes. With "placed", the standby copy gets a home. */
static int protect(int h, const char *placed)
{
    static struct result served;
    struct disk_info k = offer(h);

    if (OP(!h, standby_place, &by, &id, k.record.name, k.record.sectors, k.record.generation,
           strcmp(placed, "placed") ? "" : k.wish))
        return 1;
    const struct line *signs = new_line();
    data = new_line();
    data->delay = delay;
    hinder_copy(placed);
    hosts[!h]->ops->standby_serve(hosts[!h], &by, &id, data->there, signs->there, on_done, &served);
    if (OP(h, standby_mirror, &by, &id, data->here, signs->here, on_progress))
        return 1;
    return OP(h, standby_step, &by, &id, DISK_STEP_HOLD) ||
           SAY("%s",
               signs->bytes < disk_regions(k.record.sectors) * DISK_HASH ? "no hashes" : "hashes");
}

static int take_step(int h, const char *name)
{
    return OP(h, standby_step, &by, &id,
              !strcmp(name, "release")   ? DISK_STEP_RELEASE
              : !strcmp(name, "retire")  ? DISK_STEP_RETIRE
              : !strcmp(name, "promote") ? DISK_STEP_PROMOTE
                                         : DISK_STEP_DISCARD);
}

/* Begins a promotion, whose answer `meanwhile` gives. */
static int promote_meanwhile(int h, const char *word)
{
    (void)word;
    return hosts[h]->ops->standby_step(hosts[h], &by, &id, DISK_STEP_PROMOTE, on_done,
                                       memset(&later, 0, sizeof later));
}

/* The source's last step when its guest has migrated to the standby. */
static int stay(int h, const char *word)
{
    (void)word;
    return OP(h, standby_step, &by, &id, DISK_STEP_STAY_EQUAL);
}

static int verify(int h, const char *wrong)
{
    return verify_all(h, &id, listed(h).record.sectors, wrong, &r);
}

static int set_delay(int h, const char *ms)
{
    (void)h;
    delay = atof(ms) / 1000;
    return 0;
}

static int set_patience(int h, const char *seconds)
{
    (void)h;
    patience = atof(seconds);
    return 0;
}

static int force(int h, const char *word)
{
    (void)h, (void)word;
    forced = true;
    return 0;
}

/* ---- commands */

static int adopt(int h, const char *path)
{
    id = disk;
    return OP(h, adopt, &id, names[h], path);
}

static int command(int h, const char *name)
{
    if (!strcmp(name, "discard"))
        return discard(h);
    return strcmp(name, "revive") ? OP(h, remove, &id) : OP(h, revive, &id);
}

static int grow(int h, const char *bytes)
{
    return OP(h, grow, &id, strtoull(bytes, NULL, 10) / DISK_SECTOR);
}

/* ---- the pool */

/* GROUP/POOL[,OVERCOMMIT] */
static int set_pool(int h, const char *word)
{
    settings[h].disk_pool[0] = '\0';
    sscanf(word, "%99[^,],%u", settings[h].disk_pool, &settings[h].disk_overcommit);
    disk_host_allow(hosts[h], &settings[h]);
    return 0;
}

static void on_space(void *arg, int err, const char *detail, const struct disk_info *all,
                     unsigned n, const struct disk_space *space)
{
    char warning[200] = "";

    (void)all, (void)n;
    on_done(arg, err, detail);
    pool_warning(&space->pool, warning, sizeof warning);
    (void)SAY("%u %s %s", (unsigned)(space->room / 2048), pool_state_name(&space->pool), warning);
}

/* Answers the room in MiB, the pool's health, and the warning. */
static int show_space(int h, const char *word)
{
    (void)word;
    return ASK(r, hosts[h]->ops->list(hosts[h], on_space, &r));
}

static int offers_discards(int h, const char *word)
{
    (void)word;
    return !disk_host_discards(hosts[h], &id);
}

/* Removes the old copy that a move has left, and answers its path. */
static int remove_other(int h, const char *word)
{
    struct result l;

    (void)word;
    ASK(l, hosts[h]->ops->list(hosts[h], on_list, &l));
    for (unsigned i = 0; i < l.n; i++)
        if (!vi_id_equal(&l.disks[i].record.id, &id))
            return OP(h, remove, &l.disks[i].record.id) || SAY("%s", l.disks[i].record.below);
    return 0;
}

/* Further lines are about the disk of this name. */
static int choose(int h, const char *name)
{
    return !disk_host_named(hosts[h], name, &id);
}

/* NAME,MIB[,HASH[,COUNT]]: several are made at once, as NAME, NAME1 and so on. */
static int create(int h, const char *word)
{
    struct result made[8];
    char name[DISK_NAME], first[20], hex[65] = "";
    uint8_t hash[HV_HASH_SIZE];
    unsigned mib = 0, n = 1;

    sscanf(word, "%19[^,],%u,%64[^,],%u", first, &mib, hex, &n);
    sodium_hex2bin(hash, sizeof hash, hex, strlen(hex), NULL, NULL, NULL);
    memset(made, 0, sizeof made);
    for (unsigned i = 0; i < n; i++) {
        struct vi_id fresh;
        randombytes_buf(&fresh, sizeof fresh);
        snprintf(name, sizeof name, "%s%.0u", first, i);
        hosts[h]->ops->convert(hosts[h], &fresh, name, mib * 2048ULL, hex[0] ? hash : NULL, NULL,
                               on_done, &made[i]);
    }
    for (unsigned i = 0; i < n; i++) {
        while (!made[i].done)
            uv_run(&loop, UV_RUN_ONCE);
        if (!i || made[i].err)
            r = made[i];
    }
    return r.err || choose(h, first) || say_device(h);
}

/* NAME,MIB: begins a `create`, and doesn't wait for it. Without a word, it gives that one's answer.
 */
static int create_meanwhile(int h, const char *word)
{
    char name[20];
    unsigned mib;
    struct vi_id fresh;

    if (sscanf(word, "%19[^,],%u", name, &mib) != 2) {
        int err = answer(0, &later);
        r = later;
        return err;
    }
    randombytes_buf(&fresh, sizeof fresh);
    return hosts[h]->ops->convert(hosts[h], &fresh, name, mib * 2048ULL, NULL, NULL, on_done,
                                  memset(&later, 0, sizeof later));
}

static int snap(int h, const char *word)
{
    return snap_steps(h, word, &r);
}

static int list_snaps(int h, const char *word)
{
    (void)word;
    return ASK(r, hosts[h]->ops->snapshots(hosts[h], on_snaps, &r));
}

static char dies[DISK_PATH];

/* Only a move's switch calls it. */
int renameat2(int from_at, const char *from, int to_at, const char *to, unsigned flags)
{
    if (!strcmp(dies, "before"))
        _exit(1);
    int result = (int)syscall(SYS_renameat2, from_at, from, to_at, to, flags);
    if (!strcmp(dies, "after"))
        _exit(1);
    return result;
}

/* A move watches the new volume when the device has gone on with it. */
int inotify_add_watch(int fd, const char *path, uint32_t mask)
{
    if (!strcmp(dies, "later") && strstr(path, "/violin."))
        _exit(1);
    return (int)syscall(SYS_inotify_add_watch, fd, path, mask);
}

/* The agents die "before" or "after" its switch or "later", or it is cancelled. */
static int move(int h, const char *word)
{
    struct vi_id of_move;

    strcpy(dies, word);
    randombytes_buf(&of_move, sizeof of_move);
    int err = hosts[h]->ops->move(hosts[h], &of_move, &id, forced, on_progress, on_done,
                                  memset(&r, 0, sizeof r));
    while (!strcmp(word, "cancel") && !r.to_copy && !r.done)
        uv_run(&loop, UV_RUN_ONCE);
    if (!strcmp(word, "cancel"))
        ASK(ignored, hosts[h]->ops->unmirror(hosts[h], &of_move, &id, on_done, &ignored));
    return answer(err, &r);
}

/* What a daemon reads from its journal after a boot. */
static int recall(int h, const char *word)
{
    (void)word;
    if (ASK(r, hosts[h]->ops->list(hosts[h], on_list, &r)) || !r.n)
        return r.err;
    id = r.disks[0].record.id;
    if (r.disks[0].record.kind == DISK_STANDBY || vi_id_is_zero(&by))
        by = vi_id_is_zero(&r.disks[0].record.by) ? id : r.disks[0].record.by;
    return 0;
}

/* ---- backups: a file has the disk's size, and then the stream */

static void *pump(void *from_and_to)
{
    const int *fd = from_and_to;
    char bytes[1 << 16];

    for (ssize_t n;
         (n = read(fd[0], bytes, sizeof bytes)) > 0 && write(fd[1], bytes, (size_t)n) == n;)
        ;
    return NULL;
}

static int stream(int h, const char *path, bool restores)
{
    struct disk_set set = {.n = 1, .disk = {{.id = id, .sectors = listed(h).record.sectors}}};
    uint64_t *size = &set.disk[0].sectors;
    int file = restores ? open(path, O_RDONLY) : creat(path, 0600), pair[2], ends[2];
    pthread_t thread;

    strcpy(set.disk[0].name, names[h]);
    must((restores ? read(file, size, sizeof *size) : write(file, size, sizeof *size)) < 0,
         "the file", path);
    must(socketpair(AF_UNIX, SOCK_STREAM | SOCK_CLOEXEC, 0, pair), "socketpair", "");
    ends[restores] = pair[0];
    ends[!restores] = file;
    must(pthread_create(&thread, NULL, pump, ends), "thread", "");

    int err = restores ? OP(h, restore, &set, pair[1]) : OP(h, backup, &set, pair[1], NULL);
    shutdown(pair[0], SHUT_RDWR);
    pthread_join(thread, NULL);
    close(pair[0]);
    close(file);
    return err;
}

static int back_up(int h, const char *path)
{
    return stream(h, path, false);
}

static int restore(int h, const char *path)
{
    return stream(h, path, true);
}

/* Replaces the disk by one that has only zeros and a word in its middle. */
static int roll_back(int h, const char *storage)
{
    static const char word[] = "restore";
    struct disk_info k = listed(h);
    struct disk_set set = {.n = 1, .disk = {{id, "web", k.record.sectors}}, .replaces = true};
    uint8_t records[2 * BACKUP_HEAD + sizeof word];
    int pair[2];

    strcpy(set.disk[0].wish, k.adopted[0] ? k.adopted : k.wish);
    strcpy(set.storage, storage);
    randombytes_buf(&set.disk[0].aside, VI_ID_SIZE);
    backup_record_encode(records, &(struct backup_record){BACKUP_DATA, 0, sizeof word,
                                                          k.record.sectors * DISK_SECTOR / 2});
    memcpy(records + BACKUP_HEAD, word, sizeof word);
    backup_record_encode(records + BACKUP_HEAD + sizeof word,
                         &(struct backup_record){.kind = BACKUP_DONE});
    must(socketpair(AF_UNIX, SOCK_STREAM | SOCK_CLOEXEC, 0, pair) ||
             !file_write_all(pair[0], records, sizeof records),
         "records", "");
    close(pair[0]);
    return OP(h, restore, &set, pair[1]) || start(h, "");
}

/* Clones all disks of the host at one instant. */
static int clone_all(int h, const char *prefix)
{
    struct disk_set set = {0};
    uint8_t end[BACKUP_HEAD];
    struct result l;
    int pair[2];

    ASK(l, hosts[h]->ops->list(hosts[h], on_list, &l));
    for (struct disk_of_set *k = set.disk; set.n < l.n; k++, set.n++) {
        k->origin = l.disks[set.n].record.id;
        k->sectors = l.disks[set.n].record.sectors;
        randombytes_buf(&k->id, VI_ID_SIZE);
        snprintf(k->name, sizeof k->name, "%.20s%u", prefix, set.n);
    }

    backup_record_encode(end, &(struct backup_record){.kind = BACKUP_DONE});
    must(socketpair(AF_UNIX, SOCK_STREAM | SOCK_CLOEXEC, 0, pair) ||
             !file_write_all(pair[0], end, sizeof end),
         "records", "");
    close(pair[0]);
    return OP(h, restore, &set, pair[1]);
}

static int run_round(int h, const char *word)
{
    const struct disk_info k = listed(h);

    return points_round(h, &k.record, word, &r);
}

static int stall_round(int h, const char *word)
{
    const struct disk_info k = listed(h);

    return points_stall(h, &k.record, word, &r);
}

static int list_points(int h, const char *word)
{
    (void)word;
    return points_list(h, &r);
}

static int use_point(int h, const char *word)
{
    return points_order(h, word, &r);
}

static int obey(const char *line)
{
    static const struct {
        const char *name;
        int (*run)(int h, const char *word);
    } verbs[] = {{"open", start_agent},   {"close", stop_agent},
                 {"list", list},          {"xl", xl},
                 {"start", start},        {"guest", guest_is},
                 {"migrate", migrate},    {"protect", protect},
                 {"step", take_step},     {"stay", stay},
                 {"delay", set_delay},    {"adopt", adopt},
                 {"disk", command},       {"place", place},
                 {"force", force},        {"grow", grow},
                 {"recall", recall},      {"backup", back_up},
                 {"restore", restore},    {"properties", properties},
                 {"rollback", roll_back}, {"pool", set_pool},
                 {"snap", snap},          {"snaps", list_snaps},
                 {"round", run_round},    {"stall", stall_round},
                 {"points", list_points}, {"point", use_point},
                 {"space", show_space},   {"choose", choose},
                 {"create", create},      {"move", move},
                 {"other", remove_other}, {"discards", offers_discards},
                 {"rebind", rebind},      {"meanwhile", create_meanwhile},
                 {"verify", verify},      {"promoting", promote_meanwhile},
                 {"clone", clone_all},    {"patience", set_patience}};
    char verb[20] = "", word[DISK_PATH] = "";
    int h = 0;

    sscanf(line, "%19s %d %127s", verb, &h, word);
    r.why[0] = '\0';
    uv_update_time(&loop);
    for (size_t i = 0; i < ARRAY_SIZE(verbs); i++)
        if (!strcmp(verb, verbs[i].name))
            return verbs[i].run(h, word);
    return 1;
}

int main(int argc, char **argv)
{
    char line[256];

    must(argc != 3 || sodium_init() < 0 || access("/proc/exitcode", F_OK),
         "this runs only in user-mode Linux", "make check-disk-actions");
    signal(SIGPIPE, SIG_IGN);
    entries = argv + 1;
    uv_loop_init(&loop);
    must(start_agent(0, "") || start_agent(1, ""), "open", r.why);

    for (;;) {
        while (!poll(&(struct pollfd){.events = POLLIN}, 1, 20))
            uv_run(&loop, UV_RUN_NOWAIT);
        if (!fgets(line, sizeof line, stdin))
            _exit(0);
        int err = obey(line);
        printf("%s %s\n", err ? "no" : "ok", r.why);
        fflush(stdout);
    }
}
