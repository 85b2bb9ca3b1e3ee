/* What a copy sends and what it leaves out, and that the guest doesn't wait for it. */
#include "tests/unit/xen/disks/two_files.h"

#include "xen/disks/copy/copier.h"
#include "xen/disks/internal.h"
#include "xen/disks/kernel/zeros.h"

#define HEADS    (64 << 10) /* bytes of requests and replies, at most */
#define PATIENCE 600

static size_t copy(bool old_copy)
{
    enum disk_copy_state state = DISK_COPY_BUSY;

    begin_serving(old_copy);
    struct disk_copy *c = disk_copy_new(&two.from);
    assert_int_equal(disk_copy_begin(c, two.hashes[OWN], WHY), 0);
    while (state == DISK_COPY_BUSY)
        assert_int_equal(disk_copy_step(c, &state, WHY), 0);
    assert_int_equal(disk_copy_finish(c, WHY), 0);
    disk_copy_end(c);
    disk_copy_free(c);
    return end_serving();
}

static size_t room_of_other(void)
{
    struct stat st;
    assert_int_equal(fstat(two.file[OTHER], &st), 0);
    return (size_t)st.st_blocks * DISK_SECTOR;
}

/* 1 MiB of data, zeros that were written, and a hole that is longer than one request. */
static void make_thin_disk(void)
{
    make_files(DISK_ZEROS_MAX + 8 * MIB, 1);
    scribble(OWN, OWN, 0, 2 * MIB, true);
    for (size_t at = 0; at < MIB; at += 2 * DISK_BLOCK)
        scribble(OWN, OWN, at, DISK_BLOCK, false);
    scribble(OWN, OWN, two.size - MIB / 2, MIB / 2, false);
}

static void zeros_are_not_sent_and_replace_what_was_there(void **state)
{
    (void)state;
    make_thin_disk();
    scribble(OTHER, OTHER, 0, two.size, false);
    assert_in_range(copy(false), MIB, MIB + HEADS);
    assert_true(room_of_other() >= two.size);
}

static void a_thin_copy_takes_no_room_for_zeros(void **state)
{
    (void)state;
    make_thin_disk();
    scribble(OTHER, OTHER, 3 * MIB, 4 * MIB, false);
    two.thin = true;
    assert_in_range(copy(false), MIB, MIB + HEADS);
    assert_in_range(room_of_other(), MIB, 2 * MIB);
    assert_true(zeros_is_sparse(two.path[OTHER]));
}

/* Every third region differs then. */
static void a_return_trip_costs_the_blocks_that_have_changed(void **state)
{
    (void)state;
    make_files(16 * MIB, 2);
    scribble(OWN, OTHER, 0, two.size, false);
    for (int key_first = 0; key_first <= 1; key_first++) {
        size_t changed = 0;
        for (size_t at = 0; at < two.size; at += 20 * DISK_BLOCK, changed += DISK_BLOCK)
            scribble(OWN, OWN, at, DISK_BLOCK, false);
        two.key_first = key_first;
        assert_in_range(copy(true), changed, changed + HEADS);
    }
}

#define BATCH_BYTES (MIB / DISK_REGION_BYTES * DISK_HASH)

static bool count_unequal(void *unequal, uint64_t region, bool equal)
{
    if (!equal)
        *(uint64_t *)unequal += region;
    return true;
}

/* Returns the length of what the other host tells. */
static size_t tell_into(uint8_t *told, size_t cap)
{
    const struct disk_target to = {.path = two.path[OTHER], .key = &two.key};
    int pair[2];

    assert_false(socketpair(AF_UNIX, SOCK_STREAM, 0, pair) || disk_tell_hashes(pair[0], &to, WHY));
    close(pair[0]);
    ssize_t len = recv(pair[1], told, cap, MSG_WAITALL);
    close(pair[1]);
    return (size_t)len;
}

static void the_key_may_come_before_any_batch(void **state)
{
    enum { BATCHES = 4, LEAD = DISK_HASH + DISK_KEY, IN_DATA = 3, IN_ZEROS = 70 };
    uint8_t plain[BATCHES * BATCH_BYTES + 1], keyed[LEAD + sizeof plain];
    (void)state;

    make_files(BATCHES * MIB, 4);
    scribble(OWN, OTHER, 0, MIB + MIB / 2, false);
    scribble(OWN, OWN, IN_DATA * DISK_REGION_BYTES, DISK_SECTOR, true);
    scribble(OTHER, OTHER, IN_ZEROS * DISK_REGION_BYTES, DISK_SECTOR, false);
    assert_int_equal(tell_into(plain, sizeof plain), sizeof plain - 1);
    randombytes_buf(two.key.bytes, DISK_KEY);
    two.key.is_made = true;
    assert_int_equal(tell_into(keyed, sizeof keyed), sizeof keyed - 1);
    assert_memory_not_equal(plain, keyed + LEAD, DISK_HASH);

    for (size_t before = 0; before < BATCHES * BATCH_BYTES; before += BATCH_BYTES) {
        const struct disk_source from = {.below = two.path[OWN], .sectors = two.size / DISK_SECTOR};
        struct disk_hasher hasher = {0};
        uint64_t unequal = 0;
        int pair[2];

        assert_true(!socketpair(AF_UNIX, SOCK_STREAM, 0, pair) &&
                    file_send_all(pair[0], plain, before) && file_send_all(pair[0], keyed, LEAD) &&
                    file_send_all(pair[0], keyed + LEAD + before, BATCHES * BATCH_BYTES - before));
        assert_int_equal(disk_compare(&from, pair[1], &hasher, count_unequal, &unequal), 0);
        assert_int_equal(unequal, IN_DATA + IN_ZEROS);

        disk_hasher_clear(&hasher);
        assert_false(close(pair[0]) || close(pair[1]));
    }
}

static void any_disk_arrives_on_any_copy(void **state)
{
    for (uint64_t seed = 1; seed <= 24; seed++) {
        print_message("seed %llu\n", (unsigned long long)seed);
        make_files(3 * MIB + seed * 3 * DISK_SECTOR, seed);
        for (int i = 0; i < 30; i++) {
            uint32_t sectors = (uint32_t)(two.size / DISK_SECTOR),
                     len = 1 + vi_rng_below(&two.rng, i % 4 ? 40 : 1500),
                     at = i < 3 ? sectors - len : vi_rng_below(&two.rng, sectors - len);
            scribble(i % 3 == 1, i % 3 > 0, (size_t)at * DISK_SECTOR, (size_t)len * DISK_SECTOR,
                     !vi_rng_below(&two.rng, 3));
        }
        two.thin = seed & 1;
        two.key_first = seed & 4;
        (void)copy(seed & 2);
        remove_files(state);
    }
}

/* ---- a guest that outruns the line; the test is its kernel */

#define WRITE (256 << 10)

static struct {
    int pair[2];
    struct sender *sender;
    struct relay *relay;
    struct copier *copier;
    /* The last write, which the relay has and the own disk hasn't yet; NULL: there is none. */
    uint8_t *late;
    size_t late_at, late_len;
    uint64_t in_sync;
} kernel;

static int barrier(void *arg, char *why, size_t cap)
{
    (void)arg, (void)why, (void)cap;
    if (kernel.late)
        assert_true(file_write_all_at(two.file[OWN], kernel.late, kernel.late_len, kernel.late_at));
    free(kernel.late);
    kernel.late = NULL;
    return 0;
}

static void guest_writes(size_t at, size_t len)
{
    uint8_t head[DISK_REQUEST_SIZE], reply[DISK_REPLY_SIZE];

    barrier(NULL, NULL, 0);
    kernel.late = random_bytes(len);
    kernel.late_at = at;
    kernel.late_len = len;
    disk_request_encode(
        head, &(struct disk_request){.command = DISK_WRITE, .offset = at, .length = (uint32_t)len});
    assert_true(file_send_all(kernel.pair[0], head, sizeof head) &&
                file_send_all(kernel.pair[0], kernel.late, len) &&
                file_read_all(kernel.pair[0], reply, sizeof reply));
}

/* Nothing passes the line meanwhile, so a write that waited for it would never end. The first
 * writes are queued, and the same places are among those that are deferred. */
static void guest_outruns_line(size_t bytes)
{
    two.line.stalled = true;
    while (sender_has_room(kernel.sender, SENDER_EARLY))
        guest_writes(0, WRITE);
    for (size_t at = 0; at < bytes; at += WRITE)
        guest_writes(at, WRITE);
    guest_writes(two.size - DISK_BLOCK, DISK_SECTOR);
    two.line.stalled = false;
}

static void on_told(void *arg, uint64_t in_sync, uint64_t to_copy)
{
    (void)arg, (void)to_copy;
    assert_true(in_sync >= kernel.in_sync);
    kernel.in_sync = in_sync;
}

static void begin_with_guest(void)
{
    make_files(8 * MIB, 3);
    scribble(OWN, OWN, 0, two.size, false);
    begin_serving(false);
    two.from.told = on_told;

    memset(&kernel, 0, sizeof kernel);
    assert_int_equal(socketpair(AF_UNIX, SOCK_STREAM, 0, kernel.pair), 0);
    kernel.sender = sender_start(two.from.fd, PATIENCE);
    kernel.relay = relay_start(&(struct relay_config){.fd = kernel.pair[1],
                                                      .sender = kernel.sender,
                                                      .sectors = two.from.sectors,
                                                      .window = two.from.sectors,
                                                      .barrier = barrier});
    kernel.copier = copier_new(&two.from);
    assert_false(sender_greet(kernel.sender, true) || copier_open(kernel.copier, WHY) ||
                 copier_begin(kernel.copier, kernel.sender, kernel.relay, -1, WHY));
}

/* Returns false if the copy is whole instead. */
static bool next_pass_begins(void)
{
    enum disk_copy_state state = DISK_COPY_BUSY;

    for (bool any = relay_deferred(kernel.relay); state == DISK_COPY_BUSY;) {
        assert_int_equal(copier_step(kernel.copier, &state, WHY), 0);
        if (any && !relay_deferred(kernel.relay))
            break;
    }
    return state == DISK_COPY_BUSY;
}

static void end_with_guest(void)
{
    assert_false(next_pass_begins());
    assert_int_equal(kernel.in_sync, two.from.sectors);
    assert_int_equal(sender_ask(kernel.sender, (struct disk_request){.command = DISK_DISCONNECT}),
                     0);
    barrier(NULL, NULL, 0);

    relay_free(kernel.relay);
    sender_free(kernel.sender);
    copier_free(kernel.copier);
    close(kernel.pair[0]);
    close(kernel.pair[1]);
    (void)end_serving();
}

static void writes_that_outrun_the_line_are_sent_in_further_passes(void **state)
{
    (void)state;
    begin_with_guest();
    guest_outruns_line(3 * MIB);
    assert_true(next_pass_begins());
    guest_outruns_line(MIB / 2);
    assert_true(next_pass_begins());
    end_with_guest();
}

static void *let_line_go_on(void *arg)
{
    while (sender_has_room(kernel.sender, SENDER_GUEST))
        nap(0.01);
    two.line.stalled = false;
    return arg;
}

static void a_guest_waits_when_its_passes_do_not_shrink(void **state)
{
    pthread_t thread;
    (void)state;
    begin_with_guest();
    guest_outruns_line(6 * MIB);
    assert_true(next_pass_begins());

    two.line.stalled = true;
    assert_int_equal(pthread_create(&thread, NULL, let_line_go_on, NULL), 0);
    for (size_t at = 0; two.line.stalled; at = (at + WRITE) % two.size) {
        guest_writes(at, WRITE);
        assert_int_equal(relay_deferred(kernel.relay), 0);
    }
    pthread_join(thread, NULL);
    end_with_guest();
}

int main(void)
{
    static const struct CMUnitTest tests[] = {
        cmocka_unit_test_teardown(zeros_are_not_sent_and_replace_what_was_there, remove_files),
        cmocka_unit_test_teardown(a_thin_copy_takes_no_room_for_zeros, remove_files),
        cmocka_unit_test_teardown(a_return_trip_costs_the_blocks_that_have_changed, remove_files),
        cmocka_unit_test_teardown(the_key_may_come_before_any_batch, remove_files),
        cmocka_unit_test_teardown(any_disk_arrives_on_any_copy, remove_files),
        cmocka_unit_test_teardown(writes_that_outrun_the_line_are_sent_in_further_passes,
                                  remove_files),
        cmocka_unit_test_teardown(a_guest_waits_when_its_passes_do_not_shrink, remove_files),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
