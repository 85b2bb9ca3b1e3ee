/* Standby copies as two agents keep them, on plain files. Host 0 has the guest. */
#include "tests/unit/xen/disks/two_hosts.h"

#include <signal.h>
#include <sys/resource.h>

static const struct vi_id first = {.b = {0xc1}}, second = {.b = {0xc2}};

struct pairing {
    struct result mirror, serve;
    int cutter; /* a duplicate of the source's end */
};

static int step(int host, const struct vi_id *copy, enum disk_step which)
{
    struct result r;
    return ASK(r, hosts[host]->ops->standby_step(hosts[host], copy, &disk, which, on_done, &r));
}

static int stand_by(int host, const struct vi_id *copy, const struct vi_id *id, uint64_t sectors)
{
    struct result r;
    return ASK(r, hosts[host]->ops->standby_place(hosts[host], copy, id, "data", sectors, 1, "",
                                                  on_done, &r));
}

static void create(const struct vi_id *id, uint64_t sectors)
{
    struct result r;
    char name[VI_ID_TEXT];
    assert_int_equal(ASK(r, hosts[0]->ops->create(hosts[0], id, vi_id_format(id, name), sectors,
                                                  NULL, NULL, on_done, &r)),
                     0);
}

static void join(struct pairing *p, int from, const struct vi_id *copy, const struct vi_id *id)
{
    struct disks *a = hosts[from], *b = hosts[1 - from];
    int data[2], signs[2];
    pair(data);
    pair(signs);
    *p = (struct pairing){.cutter = dup(data[0])};
    assert_int_equal(b->ops->standby_serve(b, copy, id, data[1], signs[1], on_done, &p->serve), 0);
    assert_int_equal(
        a->ops->standby_mirror(a, copy, id, data[0], signs[0], on_progress, on_done, &p->mirror),
        0);
    until(&p->mirror);
}

static void cut(struct pairing *p)
{
    shutdown(p->cutter, SHUT_RDWR);
    close(p->cutter);
    until(&p->serve);
}

static void in_sync(struct pairing *p, int from, const struct vi_id *copy)
{
    assert_int_equal(stand_by(1 - from, copy, &disk, SECTORS), 0);
    join(p, from, copy, &disk);
    assert_int_equal(p->mirror.err, 0);
}

static void whole(struct pairing *p)
{
    char path[160];
    create(&disk, SECTORS);
    file_of(0, &disk, path);
    write_at(path, SECTORS * 512 - 4096, 1); /* a copy of nothing but holes isn't compared */
    in_sync(p, 0, &first);
    assert_int_equal(step(0, &first, DISK_STEP_HOLD), 0);
}

/* As a guest does, which isn't taken for another program. */
static void write_region(int host, unsigned region, uint8_t value)
{
    uint8_t data[4096];
    char path[160];
    file_of(host, &disk, path);
    int fd = open(path, O_RDWR | O_CLOEXEC);
    assert_int_equal(pwrite(fd, memset(data, value, sizeof data), sizeof data, region * 32768L),
                     sizeof data);
    disk_host_close_file(hosts[host], &disk, fd);
}

static void guest_writes(int host, unsigned region, uint8_t value)
{
    disk_host_will_write(hosts[host], &disk, region * 32768ULL, 4096);
    write_region(host, region, value);
    disk_host_wrote(hosts[host], &disk, region * 32768ULL, 4096);
}

static bool copies_equal(void)
{
    char a[160], b[160];
    file_of(0, &disk, a);
    file_of(1, &disk, b);
    return equal(a, b);
}

static void a_write_is_done_when_both_have_it(void **state)
{
    struct pairing p;
    (void)state;
    whole(&p);
    for (uint8_t i = 1; i < 30; i++) {
        guest_writes(0, i, i);
        for (int ms = 0; disk_host_waits(hosts[0], &disk); ms++, usleep(1000))
            assert_true(ms < WAIT_MS);
        assert_true(copies_equal());
    }
    cut(&p);
}

static void a_break_before_the_hold_holds_nothing(void **state)
{
    struct pairing p;
    (void)state;
    create(&disk, SECTORS);
    in_sync(&p, 0, &first);
    assert_int_equal(step(0, &second, DISK_STEP_HOLD), VI_EIO);
    cut(&p);
    guest_writes(0, 1, 1);
    assert_false(disk_host_waits(hosts[0], &disk));
    assert_false(disk_host_write_failed(hosts[0], &disk));
    assert_int_equal(step(0, &first, DISK_STEP_HOLD), VI_EIO);
}

static void only_a_release_ends_the_hold(void **state)
{
    struct pairing p;
    struct result r;
    int data[2];
    (void)state;
    whole(&p);
    assert_int_equal(ASK(r, hosts[0]->ops->finish(hosts[0], &first, &disk, on_done, &r)), VI_EIO);
    cut(&p);
    guest_writes(0, 3, 7);
    assert_true(disk_host_waits(hosts[0], &disk));
    assert_int_equal(ASK(r, hosts[0]->ops->unmirror(hosts[0], &first, &disk, on_done, &r)), 0);
    close_host(0);
    open_host(0);
    pair(data);
    assert_int_equal(
        ASK(r, hosts[0]->ops->mirror(hosts[0], &out, &disk, data[0], -1, NULL, on_done, &r)),
        VI_ESTATE);
    close(data[1]);
    join(&p, 0, &first, &disk);
    assert_int_equal(p.mirror.err, VI_ESTATE);
    cut(&p);
    assert_true(disk_host_waits(hosts[0], &disk));
    assert_int_equal(step(0, &other, DISK_STEP_RELEASE), 0);
    assert_false(disk_host_waits(hosts[0], &disk));
    in_sync(&p, 0, &second);
    assert_int_equal(p.mirror.to_copy, DISK_REGION);
    assert_true(copies_equal());
    cut(&p);
}

/* Only the hashes find this difference. */
static void change_in_secret(int host)
{
    write_region(host, 9, 9);
}

static void lose_standby(struct pairing *p)
{
    whole(p);
    change_in_secret(1);
    cut(p);
    guest_writes(0, 3, 7);
    assert_int_equal(step(0, &first, DISK_STEP_RELEASE), 0);
    assert_int_equal(step(1, &first, DISK_STEP_DISCARD), 0);
    guest_writes(0, 4, 7);
}

static void only_what_was_written_meanwhile_is_compared(void **state)
{
    struct pairing p;
    (void)state;
    lose_standby(&p);
    for (int host = 0; host < 2; host++) {
        close_host(host);
        open_host(host);
    }
    in_sync(&p, 0, &second);
    assert_int_equal(p.mirror.to_copy, 2 * DISK_REGION);
    assert_false(copies_equal());
    change_in_secret(0);
    assert_true(copies_equal());
    cut(&p);
}

static void a_copy_that_was_another_one_meanwhile_is_hashed(void **state)
{
    struct disks *b = hosts[1];
    struct pairing p;
    struct result r;
    (void)state;
    lose_standby(&p);
    assert_int_equal(ASK(r, b->ops->place(b, &out, &disk, "data", SECTORS, true, "", on_done, &r)),
                     0);
    assert_int_equal(ASK(r, b->ops->own(b, &out, &disk, 1, on_done, &r)), 0);
    assert_int_equal(ASK(r, b->ops->retire(b, &back, &disk, 1, on_done, &r)), 0);
    in_sync(&p, 0, &second);
    assert_true(copies_equal());
    cut(&p);
}

static void after_a_failure_of_the_own_disk_all_is_hashed(void **state)
{
    struct pairing p;
    (void)state;
    whole(&p);
    assert_true(disk_host_write_failed(hosts[0], &disk));
    change_in_secret(0);
    cut(&p);
    assert_int_equal(step(0, &first, DISK_STEP_RELEASE), 0);
    in_sync(&p, 0, &second);
    assert_true(copies_equal());
    cut(&p);
}

static void the_hosts_change_places(void **state)
{
    struct pairing p;
    (void)state;
    whole(&p);
    assert_int_equal(step(1, &second, DISK_STEP_PROMOTE), VI_ENOTFOUND);
    assert_int_equal(p.serve.done, 0);
    assert_int_equal(step(1, &first, DISK_STEP_PROMOTE), 0);
    assert_int_equal(p.serve.done, 1);
    guest_writes(0, 5, 5);
    assert_true(disk_host_waits(hosts[0], &disk));
    cut(&p);
    assert_int_equal(stand_by(0, &second, &disk, SECTORS), VI_EEXIST);
    for (int twice = 0; twice < 2; twice++) {
        assert_int_equal(step(1, &first, DISK_STEP_PROMOTE), 0);
        assert_int_equal(step(1, &first, DISK_STEP_DISCARD), 0);
        assert_int_equal(step(0, &first, DISK_STEP_RETIRE), 0);
    }
    assert_int_equal(kind_at(0, &disk), DISK_OLD);
    assert_int_equal(kind_at(1, &disk), DISK_TRUE);
    guest_writes(1, 6, 6);
    in_sync(&p, 1, &second);
    assert_int_equal(p.mirror.to_copy, 2 * DISK_REGION);
    assert_true(copies_equal());
    cut(&p);
}

static int await_guest(const struct vi_id *copy)
{
    struct result r;
    return ASK(r,
               hosts[1]->ops->place(hosts[1], copy, &disk, "data", SECTORS, true, "", on_done, &r));
}

static void a_guest_comes_to_its_standby_in_vain(void **state)
{
    struct disks *b = hosts[1];
    struct pairing p;
    struct result r;
    char path[DISK_PATH];
    (void)state;
    whole(&p);
    assert_int_equal(await_guest(&first), 0);
    assert_int_equal(disk_host_device(b, &disk, true, path, r.why, sizeof r.why), 0);
    assert_int_equal(disk_host_device(b, &disk, false, path, r.why, sizeof r.why), VI_ESTATE);

    assert_int_equal(ASK(r, b->ops->discard(b, &out, &disk, on_done, &r)), 0);
    assert_int_equal(disk_host_device(b, &disk, true, path, r.why, sizeof r.why), VI_ESTATE);
    guest_writes(0, 5, 5);
    assert_int_equal(step(0, &first, DISK_STEP_HOLD), 0);
    assert_true(copies_equal());

    cut(&p);
    assert_int_equal(step(0, &first, DISK_STEP_HOLD), VI_EIO);
    assert_int_equal(step(1, &first, DISK_STEP_DISCARD), 0);
    assert_int_equal(await_guest(&first), VI_EINVAL);
}

/* Returns how much the new owner's mirror has copied, after one region was made to differ. */
static uint64_t swapped(enum disk_step stay, bool restarts)
{
    struct pairing p;
    struct result r;

    whole(&p);
    assert_int_equal(await_guest(&first), 0);
    assert_int_equal(step(1, &first, DISK_STEP_PROMOTE), 0);
    cut(&p);
    for (int twice = 0; twice < 2; twice++)
        assert_int_equal(step(0, &second, stay), 0);
    assert_false(disk_host_waits(hosts[0], &disk));
    if (restarts) {
        close_host(0);
        open_host(0);
    }

    guest_writes(1, 6, 6);
    join(&p, 1, &second, &disk);
    assert_int_equal(p.mirror.err, 0);
    assert_int_equal(ASK(r, hosts[0]->ops->retire(hosts[0], &out, &disk, 1, on_done, &r)), 0);
    assert_int_equal(step(1, &second, DISK_STEP_HOLD), 0);
    assert_int_equal(kind_at(0, &disk), DISK_STANDBY);
    cut(&p);
    return p.mirror.to_copy;
}

static void a_copy_that_stays_is_compared_only_by_its_second_mirror(void **state)
{
    struct pairing p;
    (void)state;
    assert_int_equal(swapped(DISK_STEP_STAY_EQUAL, false), 0);
    assert_false(copies_equal());

    assert_int_equal(step(1, &second, DISK_STEP_RELEASE), 0);
    guest_writes(1, 6, 7);
    join(&p, 1, &second, &disk);
    assert_true(copies_equal());
    cut(&p);
}

static void a_copy_that_stays_after_a_reboot_is_compared(void **state)
{
    (void)state;
    assert_int_equal(swapped(DISK_STEP_STAY, false), DISK_REGION);
}

static void a_copy_that_stays_is_compared_by_the_next_agent(void **state)
{
    (void)state;
    assert_int_equal(swapped(DISK_STEP_STAY_EQUAL, true), DISK_REGION);
}

static void a_copy_that_has_failed_does_not_stay(void **state)
{
    struct pairing p;
    (void)state;
    whole(&p);
    assert_true(disk_host_write_failed(hosts[0], &disk));
    assert_int_equal(step(0, &second, DISK_STEP_STAY_EQUAL), VI_EREFUSED);
    assert_int_equal(step(1, &second, DISK_STEP_STAY_EQUAL), VI_EREFUSED);
    cut(&p);
}

static void nobody_else_gets_a_standby_copy(void **state)
{
    struct disks *b = hosts[1];
    struct pairing p;
    struct result r;
    char path[DISK_PATH];
    (void)state;
    whole(&p);
    assert_int_equal(disk_host_device(b, &disk, true, path, r.why, sizeof r.why), VI_ESTATE);
    assert_int_equal(ASK(r, b->ops->remove(b, &disk, on_done, &r)), VI_ESTATE);
    cut(&p);
    assert_int_equal(ASK(r, b->ops->own(b, &first, &disk, 2, on_done, &r)), VI_ENOTFOUND);
    assert_int_equal(ASK(r, b->ops->discard(b, &first, &disk, on_done, &r)), 0);
    assert_int_equal(step(1, &first, DISK_STEP_RETIRE), 0);
    close_host(1);
    open_host(1);
    assert_int_equal(kind_at(1, &disk), DISK_STANDBY);
    assert_int_equal(step(1, &first, DISK_STEP_DISCARD), 0);
    assert_int_equal(step(1, &first, DISK_STEP_PROMOTE), VI_ENOTFOUND);
}

static void a_standby_whose_disk_fails_is_given_up(void **state)
{
    struct rlimit was, small;
    struct pairing p;
    (void)state;
    whole(&p);
    signal(SIGXFSZ, SIG_IGN);
    assert_int_equal(getrlimit(RLIMIT_FSIZE, &was), 0);
    small = (struct rlimit){1 << 20, was.rlim_max};
    assert_int_equal(setrlimit(RLIMIT_FSIZE, &small), 0);
    disk_host_wrote(hosts[0], &disk, 1 << 20, 4096);
    until(&p.serve);
    assert_int_equal(setrlimit(RLIMIT_FSIZE, &was), 0);
    assert_true(disk_host_waits(hosts[0], &disk));
    assert_int_equal(kind_at(1, &disk), DISK_OLD);
    cut(&p);
}

static void a_failure_of_the_own_disk_is_listed(void **state)
{
    struct pairing p;
    struct result r;
    (void)state;
    whole(&p);
    assert_true(disk_host_write_failed(hosts[0], &disk));
    assert_true(disk_host_waits(hosts[0], &disk));
    assert_int_equal(ASK(r, hosts[0]->ops->list(hosts[0], on_list, &r)), 0);
    assert_int_equal(r.disks[0].hold, DISK_OWN_FAILED);
    cut(&p);
}

static void standbys_leave_migrations_their_places(void **state)
{
    struct pairing *p = calloc(DISK_STANDBYS_MAX, sizeof *p), more;
    struct disks *a = hosts[0], *b = hosts[1];
    struct result r, served = {0};
    int data[2];
    (void)state;
    for (uint8_t i = 0; i < DISK_STANDBYS_MAX; i++) {
        const struct vi_id id = {.b = {0xe0, i}};
        create(&id, 64);
        assert_int_equal(stand_by(1, &first, &id, 64), 0);
        join(&p[i], 0, &first, &id);
        assert_int_equal(p[i].mirror.err, 0);
    }
    create(&disk, 64);
    assert_int_equal(stand_by(1, &first, &disk, 64), VI_EFULL);
    join(&more, 0, &first, &disk);
    assert_int_equal(more.mirror.err, VI_EFULL);
    cut(&more);
    pair(data);
    assert_int_equal(ASK(r, b->ops->place(b, &out, &disk, "moves", 64, false, "", on_done, &r)), 0);
    assert_int_equal(b->ops->serve(b, &out, &disk, data[1], -1, on_done, &served), 0);
    assert_int_equal(ASK(r, a->ops->mirror(a, &out, &disk, data[0], -1, NULL, on_done, &r)), 0);
    assert_int_equal(step(0, &out, DISK_STEP_RELEASE), 0);
    assert_int_equal(ASK(r, a->ops->finish(a, &out, &disk, on_done, &r)), 0);
    until(&served);
    for (unsigned i = 0; i < DISK_STANDBYS_MAX; i++)
        cut(&p[i]);
    free(p);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test_setup_teardown(a_write_is_done_when_both_have_it, set_up, tear_down),
        cmocka_unit_test_setup_teardown(a_break_before_the_hold_holds_nothing, set_up, tear_down),
        cmocka_unit_test_setup_teardown(only_a_release_ends_the_hold, set_up, tear_down),
        cmocka_unit_test_setup_teardown(only_what_was_written_meanwhile_is_compared, set_up,
                                        tear_down),
        cmocka_unit_test_setup_teardown(a_copy_that_was_another_one_meanwhile_is_hashed, set_up,
                                        tear_down),
        cmocka_unit_test_setup_teardown(after_a_failure_of_the_own_disk_all_is_hashed, set_up,
                                        tear_down),
        cmocka_unit_test_setup_teardown(the_hosts_change_places, set_up, tear_down),
        cmocka_unit_test_setup_teardown(a_guest_comes_to_its_standby_in_vain, set_up, tear_down),
        cmocka_unit_test_setup_teardown(a_copy_that_stays_is_compared_only_by_its_second_mirror,
                                        set_up, tear_down),
        cmocka_unit_test_setup_teardown(a_copy_that_stays_after_a_reboot_is_compared, set_up,
                                        tear_down),
        cmocka_unit_test_setup_teardown(a_copy_that_stays_is_compared_by_the_next_agent, set_up,
                                        tear_down),
        cmocka_unit_test_setup_teardown(a_copy_that_has_failed_does_not_stay, set_up, tear_down),
        cmocka_unit_test_setup_teardown(nobody_else_gets_a_standby_copy, set_up, tear_down),
        cmocka_unit_test_setup_teardown(a_standby_whose_disk_fails_is_given_up, set_up, tear_down),
        cmocka_unit_test_setup_teardown(a_failure_of_the_own_disk_is_listed, set_up, tear_down),
        cmocka_unit_test_setup_teardown(standbys_leave_migrations_their_places, set_up, tear_down),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
