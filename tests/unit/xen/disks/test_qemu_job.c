/* The progress of a copy that QEMU makes. The test stands in for QEMU's monitor. */
#include "tests/unit/xen/disks/two_files.h"

#include "xen/disks/copy/qemu_job.h"
#include "xen/disks/copy/user.h"
#include "xen/disks/kernel/qmp.h"

#define GREETING 152 /* bytes */

static int target = -1;
static bool has_job;
static json_int_t copied, rewritten;
static uint64_t reported;

struct qmp *qmp_open(const char *path, char *why, size_t cap)
{
    snprintf(why, cap, "%s", path);
    return (struct qmp *)&two;
}

void qmp_close(struct qmp *q)
{
    (void)q;
}

json_t *qmp_ask(struct qmp *q, const char *command, json_t *arguments, int fd, char *why,
                size_t cap)
{
    (void)q;
    snprintf(why, cap, "%s", command);
    json_decref(arguments);
    if (fd >= 0)
        target = dup(fd);
    has_job = !strcmp(command, "blockdev-mirror") || (has_job && strcmp(command, "job-cancel"));

    if (!strcmp(command, "query-block"))
        return json_pack("[{s:s, s:{s:s, s:s}}]", "device", "", "inserted", "node-name", "root",
                         "file", two.path[OWN]);
    if (!has_job)
        return json_array();
    return json_pack("[{s:s, s:s, s:I, s:I}]", "id", "violin-51712", "status", "running",
                     "total-progress", (json_int_t)two.size + rewritten, "current-progress",
                     copied + rewritten);
}

static int while_paused(const struct disk_user *user, disk_user_step *step, void *arg, char *why,
                        size_t cap)
{
    (void)user;
    return step(arg, why, cap);
}

static void on_report(void *arg, uint64_t in_sync, uint64_t to_copy)
{
    (void)arg;
    (void)to_copy;
    reported = in_sync * DISK_SECTOR;
}

static void guest_rewrites_all(void)
{
    uint8_t request[DISK_REQUEST_SIZE + MIB] = {0};
    uint8_t reply[DISK_REPLY_SIZE];

    disk_request_encode(request, &(struct disk_request){DISK_WRITE, .length = MIB});
    assert_true(file_send_all(target, request, sizeof request) &&
                file_read_all(target, reply, sizeof reply));
    rewritten += (json_int_t)MIB;
}

static void the_guests_writes_are_no_progress(void **state)
{
    static const struct disk_users users = {.hold = while_paused, .qemu = &qemu_jobs};
    static const struct disk_user user = {.of = &users, .backend = "vbd/51712", .monitor = "qmp"};
    enum disk_copy_state is;
    uint8_t greeting[GREETING];
    (void)state;

    make_files(MIB, 1);
    begin_serving(false);
    two.from.user = &user;
    two.from.told = on_report;
    struct disk_copy *c = disk_copy_new(&two.from);
    assert_int_equal(disk_copy_begin(c, -1, WHY), 0);
    assert_true(file_read_all(target, greeting, sizeof greeting));

    for (copied = MIB / 4; copied < (json_int_t)MIB; copied += (json_int_t)MIB / 4) {
        guest_rewrites_all();
        assert_int_equal(disk_copy_step(c, &is, WHY), 0);
        assert_in_range(reported, copied - DISK_SECTOR, copied);
    }

    disk_copy_end(c);
    disk_copy_free(c);
    shutdown(two.line.there, SHUT_RDWR);
    pthread_join(two.server, NULL);
    line_close(&two.line, false);
}

int main(void)
{
    static const struct CMUnitTest tests[] = {
        cmocka_unit_test_teardown(the_guests_writes_are_no_progress, remove_files),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
