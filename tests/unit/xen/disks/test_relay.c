/* The order in which a guest's writes and the copier's reach the other host. The test is the
 * kernel, the copier and that host. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <cmocka.h>

#include <pthread.h>
#include <stdlib.h>
#include <string.h>
#include <sys/socket.h>
#include <unistd.h>

#include "peer/base/err.h"
#include "peer/base/file.h"
#include "peer/base/rng.h"
#include "xen/disks/internal.h"
#include "xen/disks/copy/relay.h"

#define SECTORS  256
#define WINDOW   32
#define RUN      8
#define PATIENCE 600

static struct {
    int kernel[2], stream[2];
    struct sender *sender;
    struct relay *relay;
    pthread_t thread;
    uint8_t own[SECTORS][DISK_SECTOR], other[SECTORS][DISK_SECTOR];
    /* A write that the relay has, and the own disk doesn't yet; 0: there is none. */
    uint8_t late[SECTORS];
    unsigned barriers;
} w;

static char why[160];

static void *other_host(void *arg)
{
    uint8_t head[DISK_REQUEST_SIZE], reply[DISK_REPLY_SIZE];
    struct disk_request q;
    (void)arg;
    while (file_read_all(w.stream[1], head, sizeof head) &&
           !disk_request_decode(&q, head, sizeof w.other)) {
        disk_reply_encode(reply, q.handle, 0);
        if (!file_read_all(w.stream[1], (uint8_t *)w.other + q.offset, q.length) ||
            !file_send_all(w.stream[1], reply, sizeof reply))
            break;
    }
    return NULL;
}

static void complete(unsigned sector)
{
    if (w.late[sector])
        memset(w.own[sector], w.late[sector], DISK_SECTOR);
    w.late[sector] = 0;
}

static int barrier(void *arg, char *reason, size_t cap)
{
    (void)arg;
    (void)reason;
    (void)cap;
    for (unsigned i = 0; i < SECTORS; i++)
        complete(i);
    w.barriers++;
    return 0;
}

static void begin(unsigned patience_s)
{
    memset(&w, 0, sizeof w);
    memset(w.own, 0xee, sizeof w.own);
    assert_int_equal(socketpair(AF_UNIX, SOCK_STREAM, 0, w.kernel), 0);
    assert_int_equal(socketpair(AF_UNIX, SOCK_STREAM, 0, w.stream), 0);
    assert_non_null(w.sender = sender_start(w.stream[0], patience_s));
    assert_non_null(w.relay = relay_start(&(struct relay_config){.fd = w.kernel[1],
                                                                 .sender = w.sender,
                                                                 .sectors = SECTORS,
                                                                 .window = WINDOW,
                                                                 .barrier = barrier}));
}

static void end(void)
{
    relay_free(w.relay);
    sender_free(w.sender);
    close(w.kernel[0]);
    close(w.kernel[1]);
    close(w.stream[0]);
    close(w.stream[1]);
}

static void guest_writes(unsigned sector, uint8_t value, uint16_t flags)
{
    const struct disk_request q = {.command = DISK_WRITE,
                                   .flags = flags,
                                   .offset = (uint64_t)sector * DISK_SECTOR,
                                   .length = DISK_SECTOR};
    uint8_t bytes[DISK_REQUEST_SIZE + DISK_SECTOR], reply[DISK_REPLY_SIZE];
    uint64_t handle;
    disk_request_encode(bytes, &q);
    memset(bytes + DISK_REQUEST_SIZE, value, DISK_SECTOR);
    assert_true(file_send_all(w.kernel[0], bytes, sizeof bytes));
    assert_true(file_read_all(w.kernel[0], reply, sizeof reply));
    assert_int_equal(disk_reply_decode(reply, &handle), 0);
    w.late[sector] = value;
}

/* Near the copier, where the order matters. The own disk may take its time. */
static void guest_works(struct vi_rng *rng, unsigned near)
{
    for (unsigned n = vi_rng_below(rng, 6); n > 0; n--) {
        unsigned sector = (near + SECTORS - RUN + vi_rng_below(rng, 3 * RUN)) % SECTORS;
        guest_writes(sector, (uint8_t)(1 + vi_rng_below(rng, 200)), 0);
        if (vi_rng_below(rng, 2))
            complete(sector);
    }
}

static void the_copier_never_undoes_a_write(void **state)
{
    (void)state;
    for (uint64_t seed = 1; seed <= 40; seed++) {
        struct vi_rng rng;
        vi_rng_seed(&rng, seed);
        begin(PATIENCE);
        assert_int_equal(pthread_create(&w.thread, NULL, other_host, NULL), 0);
        for (unsigned at = 0; at < SECTORS; at += RUN) {
            uint8_t read[RUN * DISK_SECTOR];
            guest_works(&rng, at);
            assert_int_equal(relay_before_read(w.relay, at, RUN, why, sizeof why), 0);
            guest_works(&rng, at);
            memcpy(read, w.own[at], sizeof read);
            guest_works(&rng, at);
            assert_int_equal(relay_send_read(w.relay, at, RUN, read), 0);
        }

        assert_int_equal(w.barriers, SECTORS / WINDOW);
        assert_int_equal(sender_retire(w.sender), 0);
        shutdown(w.stream[0], SHUT_RDWR);
        pthread_join(w.thread, NULL);
        barrier(NULL, NULL, 0);
        if (memcmp(w.own, w.other, sizeof w.own))
            fail_msg("seed %llu: the copies differ", (unsigned long long)seed);
        assert_false(relay_saw_fua(w.relay));
        end();
    }
}

/* More is written than the queue holds, when no write is deferred any more. */
static void a_silent_host_is_given_up_and_the_guest_goes_on(void **state)
{
    (void)state;
    begin(1);
    assert_int_equal(relay_take_deferred(w.relay, true, NULL, NULL, why, sizeof why), 0);
    for (unsigned i = 0; i < 3000; i++)
        guest_writes(i % SECTORS, 1, DISK_FLAG_FUA);
    assert_int_equal(sender_error(w.sender, why, sizeof why), VI_EIO);
    assert_non_null(strstr(why, "doesn't answer"));
    assert_true(relay_saw_fua(w.relay));
    end();
}

static void only_the_right_reply_counts(void **state)
{
    static const struct {
        uint64_t handle;
        uint32_t error;
        const char *says;
    } replies[] = {{1, 5, "has failed"}, {2, 0, "invalid reply"}};
    (void)state;
    for (size_t i = 0; i < sizeof replies / sizeof *replies; i++) {
        uint8_t request[DISK_REQUEST_SIZE + DISK_SECTOR], reply[DISK_REPLY_SIZE];
        begin(PATIENCE);
        guest_writes(0, 1, 0);
        assert_true(file_read_all(w.stream[1], request, sizeof request));
        disk_reply_encode(reply, replies[i].handle, replies[i].error);
        assert_true(file_send_all(w.stream[1], reply, sizeof reply));
        assert_int_equal(sender_drain(w.sender), VI_EIO);
        assert_int_equal(sender_error(w.sender, why, sizeof why), VI_EIO);
        assert_non_null(strstr(why, replies[i].says));
        end();
    }
}

int main(void)
{
    static const struct CMUnitTest tests[] = {
        cmocka_unit_test(the_copier_never_undoes_a_write),
        cmocka_unit_test(a_silent_host_is_given_up_and_the_guest_goes_on),
        cmocka_unit_test(only_the_right_reply_counts),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
