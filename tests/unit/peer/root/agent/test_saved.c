/* Saved guests over the agent link, with real files and a simulated guest that writes to its disk.
 * Needs root and /dev/net/tun, and is skipped without. */
#include <linux/loop.h>
#include <sys/ioctl.h>

#include "peer/base/file.h"
#include "tests/unit/peer/root/agent/agent_world.h"

#define MIB (1 << 20)

struct listing {
    struct result r; /* first, so that on_done() finds it */
    struct hv_saved first;
    struct hv_saving host;
};

static struct host *const here = &hosts[0], *const there = &hosts[1];
static const struct vi_id disk = {.b = {0xd1}};
static struct hv_description guest;
static struct result r, saving, sent;
static char answer[1024];

/* ---- asking ---- */

static void on_saved(void *arg, int err, const struct hv_saved *saved, unsigned n,
                     const struct hv_saving *host)
{
    struct listing *l = arg;

    on_done(arg, err, "");
    l->r.n = n;
    l->host = *host;
    if (n)
        l->first = saved[0];
}

static struct listing files_of(struct host *h)
{
    struct listing l;

    assert_int_equal(ASK(l.r, h->hv->ops->list_saved(h->hv, on_saved, &l)), 0);
    return l;
}

static const char *say(struct host *h, const char *line)
{
    sim(h, line, answer, sizeof answer);
    if (strncmp(answer, "ok", 2))
        fail_msg("%s: %s", line, answer);
    return answer;
}

static int save(struct host *h)
{
    const uint32_t domid = list(h).guest.domid;

    return ASK(r, h->hv->ops->save(h->hv, domid, &guest.uuid, on_done, &r));
}

static int restore(struct host *h)
{
    return ASK(r, h->hv->ops->restore_saved(h->hv, &guest, on_restore, &r));
}

static void unpause(struct host *h)
{
    const uint32_t domid = list(h).guest.domid;

    assert_int_equal(ASK(r, h->hv->ops->unpause(h->hv, domid, &guest.uuid, on_done, &r)), 0);
}

static unsigned count_files(const struct host *h)
{
    return file_count(PATH_OF("%s/saved", h->sim), "*[!.]", NULL, 0);
}

#define FILE_OF(h) PATH_OF("%s/saved/%s", (h)->sim, ID_TEXT_OF(&guest.uuid))

#define WAIT_UNTIL(condition)                                                                      \
    for (vi_time end = vi_clock_boottime() + WAIT * VI_SEC; !(condition); usleep(10000))           \
    assert_true(vi_clock_boottime() < end)

static void restart(struct host *h, int signal)
{
    drop_client(h);
    stop_agent(h, signal);
    start_agent(h);
    close(env_open(h).tap);
}

static void flip_byte(const char *path, off_t at)
{
    int fd = open(path, O_RDWR | O_CLOEXEC);
    uint8_t byte;

    assert_int_equal(pread(fd, &byte, 1, at), 1);
    byte ^= 1;
    assert_int_equal(pwrite(fd, &byte, 1, at), 1);
    close(fd);
}

/* ---- each test's guest ---- */

static int begin(void **state, const char *words)
{
    setup(state);
    for (int i = 0; i < 2; i++)
        close(env_open(&hosts[i]).tap);
    assert_int_equal(
        ASK(r, here->disks->ops->create(here->disks, &disk, "data", 4096, NULL, NULL, on_done, &r)),
        0);
    say(here, PATH_OF("create name=node uuid=" UUID " memory=128 maxmem=256 used=32 "
                      "mac=06:00:00:00:00:01 bridge=vi-11223344 %s",
                      words));

    const struct hv_guest g = list(here).guest;
    assert_int_equal(ASK(r, here->hv->ops->describe(here->hv, g.domid, &g.uuid, on_describe, &r)),
                     0);
    guest = r.d;
    guest.vifs[0].environment = id(ENV);
    return 0;
}

static int with_disk(void **state)
{
    return begin(state, "disk=data writes=500");
}

static int without_disk(void **state)
{
    return begin(state, "");
}

/* ---- tests ---- */

static void a_guest_outlives_its_host_and_is_restored_once(void **state)
{
    struct stat st;
    (void)state;

    WAIT_UNTIL(!strstr(say(here, "verify node"), "blocks=0 "));
    const struct hv_saving guessed = files_of(here).host;
    const struct hv_guest g = list(here).guest;
    assert_int_equal(
        ASK(r, here->hv->ops->change(here->hv, g.domid, &g.uuid, HV_SET_PARKED, 1, on_done, &r)),
        0);
    assert_int_equal(save(here), 0);
    assert_int_equal(list(here).n, 0);

    say(here, "reboot-host");
    restart(here, SIGKILL);
    const struct listing saved = files_of(here);
    assert_int_equal(stat(FILE_OF(here), &st), 0);
    assert_int_equal(st.st_mode & 0777, 0600);
    assert_int_equal(saved.r.n, 1);
    assert_int_equal(saved.first.file_bytes, st.st_size);
    assert_int_equal(saved.first.memory_kb, 128 * 1024);
    assert_int_not_equal(saved.host.save_kb_s, guessed.save_kb_s);

    guest.target_kb = 64 * 1024; /* as after an edit, which waits for the next boot */
    assert_int_equal(restore(here), 0);
    assert_int_equal(count_files(here), 0);
    assert_int_equal(list(here).guest.state, HV_PAUSED);
    assert_int_equal(list(here).guest.current_kb, 128 * 1024);
    unpause(here);
    assert_null(strstr(say(here, "verify node"), "blocks=0 "));
    assert_non_null(strstr(say(here, "verify node"), "bad=0 errors=0"));

    say(here, "destroy node");
    assert_int_equal(restore(here), VI_ENOTFOUND);
}

static void without_space_the_guest_runs_on(void **state)
{
    (void)state;
    /* The first is known beforehand, and the second only while the file is written. */
    for (const char *const *mib = (const char *const[]){"0", "3", NULL}; *mib; mib++) {
        folder_put(here->sim, "saved.space", *mib);
        assert_int_equal(save(here), VI_EFULL);
        assert_int_equal(list(here).guest.state, HV_RUNNING);
        assert_int_equal(count_files(here), 0);
    }
    folder_put(here->sim, "saved.space", "20");
    assert_int_equal(save(here), 0);
    assert_int_equal(files_of(here).host.free_bytes, 20 * MIB - files_of(here).first.file_bytes);

    assert_int_equal(ASK(r, here->hv->ops->discard_saved(here->hv, &guest.uuid, on_done, &r)), 0);
    assert_int_equal(count_files(here) + files_of(here).r.n, 0);
}

static void a_failed_restore_says_why_and_keeps_the_file(void **state)
{
    (void)state;
    assert_int_equal(save(here), 0);

    const off_t last = (off_t)files_of(here).first.file_bytes - 1;
    for (const off_t *at = (const off_t[]){20, 600, 3 * MIB, last, 0}; *at; at++) {
        flip_byte(FILE_OF(here), *at);
        assert_int_equal(restore(here), VI_EPROTO);
        assert_non_null(strstr(r.detail, "damaged"));
        assert_int_equal(list(here).n, 0);
        flip_byte(FILE_OF(here), *at);
    }

    say(here, "create name=large memory=1750 maxmem=1750");
    assert_int_equal(restore(here), VI_EFULL);
    say(here, "destroy large");
    assert_int_equal(restore(here), 0);
}

static void memory_never_meets_a_disk_that_has_changed(void **state)
{
    char name[64];
    (void)state;

    assert_int_equal(save(here), 0);
    assert_int_equal(file_count(PATH_OF("%s/disks", here->sim), "*.img", name, sizeof name), 1);
    usleep(20000); /* a tick of the files' clock */
    flip_byte(PATH_OF("%s/disks/%s", here->sim, name), 4096);
    assert_int_equal(restore(here), VI_EEXPIRED);
    assert_int_equal(count_files(here), 1);
}

/* Puts a loop device of 8 MiB in the place of the disk's file. The device ends with the last
 * descriptor, of which one is returned. */
static int make_disk_a_volume(void)
{
    char name[64], device[32];
    int control = open("/dev/loop-control", O_RDWR | O_CLOEXEC), volume = -1;
    int bytes = open(here->sim, O_RDWR | O_TMPFILE | O_CLOEXEC, 0600);
    struct loop_config config = {.fd = (uint32_t)bytes, .info.lo_flags = LO_FLAGS_AUTOCLEAR};

    assert_true(control >= 0);
    assert_int_equal(ftruncate(bytes, 8 * MIB), 0);
    do { /* another test may take the free device first */
        file_close(volume);
        snprintf(device, sizeof device, "/dev/loop%d", ioctl(control, LOOP_CTL_GET_FREE));
        assert_true((volume = open(device, O_RDWR | O_CLOEXEC)) >= 0);
    } while (ioctl(volume, LOOP_CONFIGURE, &config) && errno == EBUSY);
    close(control);
    close(bytes);

    assert_int_equal(file_count(PATH_OF("%s/disks", here->sim), "*.img", name, sizeof name), 1);
    assert_int_equal(symlink(device, PATH_OF("%s/volume", here->sim)), 0);
    assert_int_equal(
        rename(PATH_OF("%s/volume", here->sim), PATH_OF("%s/disks/%s", here->sim, name)), 0);
    return volume;
}

static int check_file(struct host *h)
{
    return ASK(r, h->hv->ops->describe_saved(h->hv, &guest.uuid, on_describe, &r));
}

static bool was_rewritten(const char *path, const struct stat *before)
{
    struct stat now;

    return !stat(path, &now) && memcmp(&now.st_mtim, &before->st_mtim, sizeof now.st_mtim);
}

static void a_write_anywhere_in_a_volume_outdates_the_file(void **state)
{
    struct stat before;
    (void)state;

    if (access("/dev/loop-control", W_OK))
        skip();
    const int volume = make_disk_a_volume();
    assert_int_equal(pwrite(volume, "the guest's", 11, 6 * MIB), 11);
    assert_int_equal(save(here), 0);
    assert_int_equal(check_file(here), 0);
    assert_int_equal(stat(FILE_OF(here), &before), 0);

    usleep(20000);                                             /* a tick of the files' clock */
    assert_int_equal(pwrite(volume, "dom0's", 6, 7 * MIB), 6); /* it stays in the page cache */
    assert_int_equal(check_file(here), VI_EEXPIRED);

    /* The kernel's count would end with a reboot, so the file itself must learn of the write. */
    WAIT_UNTIL(!list(here).n && was_rewritten(FILE_OF(here), &before));
    close(volume);
}

static void another_guest_on_its_disk_outdates_the_file(void **state)
{
    struct stat before;
    (void)state;

    assert_int_equal(save(here), 0);
    assert_int_equal(stat(FILE_OF(here), &before), 0);
    usleep(20000);
    say(here, "create name=other memory=64 disk=data");
    WAIT_UNTIL(list(here).n && was_rewritten(FILE_OF(here), &before));
    say(here, "destroy other");
    restart(here, SIGKILL);
    assert_int_equal(restore(here), VI_EEXPIRED);
}

static void a_guest_that_xl_starts_loses_its_file(void **state)
{
    (void)state;
    assert_int_equal(save(here), 0);
    say(here, "create name=node uuid=" UUID " memory=128");
    WAIT_UNTIL(list(here).n && !count_files(here));
    say(here, "destroy node");
    WAIT_UNTIL(restore(here) == VI_ENOTFOUND);
}

static void the_next_agent_undoes_or_finishes_a_save(void **state)
{
    (void)state;

    folder_put(here->sim, "host.conf", "save=1");
    restart(here, SIGTERM);
    for (int is_complete = 0; is_complete < 2; is_complete++) {
        const uint32_t domid = list(here).guest.domid;

        saving = (struct result){0};
        assert_int_equal(here->hv->ops->save(here->hv, domid, &guest.uuid, on_done, &saving), 0);
        WAIT_UNTIL(list(here).guest.state == HV_SUSPENDED);
        assert_int_equal(ASK(r, here->hv->ops->resume(here->hv, domid, &guest.uuid, on_done, &r)),
                         VI_EAGAIN);
        if (is_complete) /* only its name counts here */
            assert_int_equal(rename(PATH_OF("%s" FILE_UNFINISHED, FILE_OF(here)), FILE_OF(here)),
                             0);

        restart(here, is_complete ? SIGTERM : SIGKILL);
        if (is_complete)
            WAIT_UNTIL(list(here).n == 0 && files_of(here).r.n == 1);
        else
            WAIT_UNTIL(list(here).guest.state == HV_RUNNING && !count_files(here));
        usleep(50000); /* the task that has done so ends a moment later */
    }
}

static int migrate(uint64_t more_bytes)
{
    struct hv_saved saved = files_of(here).first;
    int ends[2];

    assert_int_equal(ASK(r, here->hv->ops->describe_saved(here->hv, &guest.uuid, on_describe, &r)),
                     0);
    const struct hv_description described = r.d;
    saved.stream_bytes += more_bytes;
    sent = (struct result){0};
    assert_int_equal(socketpair(AF_UNIX, SOCK_STREAM | SOCK_NONBLOCK | SOCK_CLOEXEC, 0, ends), 0);
    assert_int_equal(here->hv->ops->send_saved(here->hv, &guest.uuid, ends[0], on_done, &sent), 0);
    ASK(r, there->hv->ops->store_saved(there->hv, &described, &saved, ends[1], on_done, &r));
    until(&sent.done);
    return r.err;
}

static void a_saved_guest_migrates(void **state)
{
    (void)state;
    assert_int_equal(save(here), 0);
    assert_int_equal(migrate(1), VI_ECANCELED);
    assert_int_equal(count_files(there), 0);

    assert_int_equal(migrate(0), 0);
    assert_int_equal(migrate(0), VI_EEXIST);
    restart(there, SIGKILL);
    assert_true(files_of(there).first.incoming);
    assert_int_equal(restore(there), VI_ESTATE);

    for (int i = 0; i < 2; i++)
        assert_int_equal(ASK(r, there->hv->ops->own_saved(there->hv, &guest.uuid, on_done, &r)), 0);
    assert_false(files_of(there).first.incoming);
    assert_int_equal(restore(there), 0);
    unpause(there);
    assert_int_equal(count_files(here), 1);
}

static void shared_storage_keeps_a_guest_from_being_saved(void **state)
{
    (void)state;
    folder_put(here->sim, "storage/nfs/data.img", "");
    assert_int_equal(truncate(PATH_OF("%s/storage/nfs/data.img", here->sim), MIB), 0);
    say(here, "destroy node");
    say(here, "create name=node uuid=" UUID
              " memory=128 mac=06:00:00:00:00:01 bridge=vi-11223344 shared=/nfs/data.img");
    assert_int_equal(save(here), VI_EUNSUPPORTED);
    assert_int_equal(list(here).guest.state, HV_RUNNING);
}

#define TEST(name, setup) cmocka_unit_test_setup_teardown(name, setup, teardown)

int main(void)
{
    const struct CMUnitTest tests[] = {
        TEST(a_guest_outlives_its_host_and_is_restored_once, with_disk),
        TEST(without_space_the_guest_runs_on, with_disk),
        TEST(a_failed_restore_says_why_and_keeps_the_file, without_disk),
        TEST(memory_never_meets_a_disk_that_has_changed, with_disk),
        TEST(a_write_anywhere_in_a_volume_outdates_the_file, with_disk),
        TEST(another_guest_on_its_disk_outdates_the_file, with_disk),
        TEST(a_guest_that_xl_starts_loses_its_file, without_disk),
        TEST(the_next_agent_undoes_or_finishes_a_save, with_disk),
        TEST(a_saved_guest_migrates, without_disk),
        TEST(shared_storage_keeps_a_guest_from_being_saved, without_disk),
    };

    if (geteuid() != 0 || access("/dev/net/tun", R_OK)) {
        printf("test_saved needs root and /dev/net/tun: skipped\n");
        return 0;
    }
    return cmocka_run_group_tests(tests, NULL, NULL);
}
