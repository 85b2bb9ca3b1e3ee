/* The server to which a guest's QEMU mirrors its disk. The test is that QEMU. */
#include "tests/unit/xen/disks/two_files.h"

#include "xen/disks/copy/qemu_server.h"

#define GREETING 152 /* bytes */
#define PATIENCE 600

static struct {
    int pair[2];
    uint8_t request[DISK_REQUEST_SIZE + QEMU_JOB_BUFFER];
    struct sender *sender;
    struct qemu_server *server;
} qemu;

static void begin(bool old_copy)
{
    uint8_t greeting[GREETING];

    begin_serving(old_copy);
    assert_int_equal(socketpair(AF_UNIX, SOCK_STREAM, 0, qemu.pair), 0);
    qemu.sender = sender_start(two.from.fd, PATIENCE);
    assert_int_equal(sender_greet(qemu.sender, false), 0);
    qemu.server = qemu_server_start(qemu.pair[1], &two.from, qemu.sender, two.hashes[OWN]);
    assert_true(file_read_all(qemu.pair[0], greeting, sizeof greeting));
}

static size_t end(void)
{
    assert_int_equal(sender_ask(qemu.sender, (struct disk_request){.command = DISK_DISCONNECT}), 0);
    qemu_server_end(qemu.server);
    sender_free(qemu.sender);
    close(qemu.pair[0]);
    close(qemu.pair[1]);
    return end_serving();
}

/* Mirrors what the own disk has there. Its length is the request's handle. */
static void mirror(size_t at, uint32_t len)
{
    uint8_t *bytes = qemu.request;

    disk_request_encode(
        bytes, &(struct disk_request){DISK_WRITE, .handle = len, .offset = at, .length = len});
    assert_true(file_read_all_at(two.file[OWN], bytes + DISK_REQUEST_SIZE, len, at) &&
                file_send_all(qemu.pair[0], bytes, DISK_REQUEST_SIZE + len));
}

static uint64_t next_reply(void)
{
    uint8_t reply[DISK_REPLY_SIZE];
    uint64_t handle;

    assert_true(file_read_all(qemu.pair[0], reply, sizeof reply));
    assert_int_equal(disk_reply_decode(reply, &handle), 0);
    return handle;
}

static void mirror_and_wait(size_t at, uint32_t len)
{
    mirror(at, len);
    assert_int_equal(next_reply(), len);
}

static void only_the_job_waits_for_the_line(void **state)
{
    (void)state;
    make_files(QEMU_JOB_BUFFER, 1);
    scribble(OWN, OWN, 0, two.size, false);
    begin(false);

    /* The guest's write comes after the job's, and is answered first when the queue is full. */
    two.line.stalled = true;
    for (;;) {
        mirror(0, QEMU_JOB_BUFFER);
        scribble(OWN, OWN, DISK_BLOCK, DISK_BLOCK, false);
        mirror(DISK_BLOCK, DISK_BLOCK);
        if (next_reply() == DISK_BLOCK)
            break;
        assert_int_equal(next_reply(), DISK_BLOCK);
    }
    assert_false(sender_has_room(qemu.sender, SENDER_COPIER));

    two.line.stalled = false;
    assert_int_equal(next_reply(), QEMU_JOB_BUFFER);
    (void)end();
}

static void what_the_old_copy_has_is_not_sent(void **state)
{
    uint8_t former[DISK_BLOCK];
    (void)state;
    make_files(4 * QEMU_JOB_BUFFER, 2);
    scribble(OWN, OTHER, 0, two.size, false);
    scribble(OWN, OWN, MIB + DISK_BLOCK, DISK_BLOCK, false);
    begin(true);

    /* A region that gets its former bytes back must be sent, although it has its former hash. */
    assert_true(file_read_all_at(two.file[OWN], former, sizeof former, 0));
    scribble(OWN, OWN, 0, DISK_BLOCK, false);
    mirror_and_wait(0, DISK_BLOCK);
    assert_true(file_write_all_at(two.file[OWN], former, sizeof former, 0));

    for (size_t at = 0; at < two.size; at += QEMU_JOB_BUFFER)
        mirror_and_wait(at, QEMU_JOB_BUFFER);
    assert_in_range(end(), 2 * DISK_REGION_BYTES, 3 * DISK_REGION_BYTES);
}

int main(void)
{
    static const struct CMUnitTest tests[] = {
        cmocka_unit_test_teardown(only_the_job_waits_for_the_line, remove_files),
        cmocka_unit_test_teardown(what_the_old_copy_has_is_not_sent, remove_files),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
