/* The migration stream walker: a real stream passes however it is cut up, each kind of damage is
 * found, and nothing of what is wrong is let through. */
#include <fcntl.h>
#include <poll.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <sys/wait.h>
#include <unistd.h>

#include "peer/base/clock.h"
#include "peer/base/file.h"
#include "tests/unit/unit.h"
#include "xen/stream/check.h"

#define REAL                                                                                       \
    "tests/fuzz/corpus/stream_check/pvh-real-cut.bin" /* of a PVH guest, most pages cut out */

static uint8_t real[32 << 10];
static size_t real_len;

static int load(void **state)
{
    FILE *f = fopen(REAL, "rb");
    (void)state;
    if (!f)
        return -1;
    real_len = fread(real, 1, sizeof real, f);
    fclose(f);
    return real_len > 64 && real_len < sizeof real ? 0 : -1;
}

static enum stream_check_status walk(struct stream_check *s, const uint8_t *p, size_t len,
                                     size_t chunk, size_t *total)
{
    enum stream_check_status st = STREAM_MORE;
    stream_check_init(s, 0);
    *total = 0;
    while (len && st == STREAM_MORE) {
        size_t n = len < chunk ? len : chunk, used;
        st = stream_check_feed(s, p, n, &used);
        assert_true(used <= n && (st != STREAM_MORE || used == n));
        *total += used;
        p += n;
        len -= n;
    }
    return st;
}

static void test_real_in_all_chunks(void **state)
{
    static const size_t chunks[] = {1, 2, 3, 7, 8, 15, 24, 1000, 4096, sizeof real};
    (void)state;
    for (size_t i = 0; i < sizeof chunks / sizeof *chunks; i++) {
        struct stream_check s;
        size_t total;
        assert_int_equal(walk(&s, real, real_len, chunks[i], &total), STREAM_DONE);
        assert_int_equal(total, real_len);
        assert_int_equal(s.pages, 2);
    }
}

static void test_ends_at_its_end(void **state)
{
    uint8_t longer[sizeof real + 100];
    struct stream_check s;
    size_t total, used;
    (void)state;
    memset(longer, 0xff, sizeof longer);
    memcpy(longer, real, real_len);
    assert_int_equal(walk(&s, longer, real_len + 100, sizeof longer, &total), STREAM_DONE);
    assert_int_equal(total, real_len);
    assert_int_equal(stream_check_feed(&s, longer, 10, &used), STREAM_DONE);
    assert_int_equal(used, 0);
}

static void test_cut_needs_more(void **state)
{
    struct stream_check s;
    size_t total;
    (void)state;
    for (size_t n = 0; n < real_len; n += n < 2000 ? 1 : 97)
        assert_int_equal(walk(&s, real, n, 4096, &total), STREAM_MORE);
}

/* The record of a device model, before the last one. */
static size_t with_emulator(uint8_t out[sizeof real + 64], uint32_t type, uint32_t len, uint32_t id)
{
    uint32_t head[4] = {type, len, id, 0};
    size_t end = real_len - 8, body = (len + 7) & ~7u;
    memcpy(out, real, end);
    memcpy(out + end, head, sizeof head);
    memset(out + end + 16, 'q', 48);
    if (body > 64)
        return end + 16;
    memcpy(out + end + 8 + body, real + end, 8);
    return end + 8 + body + 8;
}

static void test_device_model(void **state)
{
    uint8_t hvm[sizeof real + 64], twice[sizeof real + 128];
    struct stream_check s;
    size_t total, n = with_emulator(hvm, 3, 21, 2);
    (void)state;
    for (size_t chunk = 1; chunk < 40; chunk += 3) {
        assert_int_equal(walk(&s, hvm, n, chunk, &total), STREAM_DONE);
        assert_int_equal(total, n);
    }
    memcpy(twice, hvm, n - 8);
    memcpy(twice + n - 8, hvm + real_len - 8, n - real_len + 8);
    assert_int_equal(walk(&s, twice, 2 * n - real_len, 100, &total), STREAM_BAD);
    assert_int_equal(s.reason, STREAM_RECORD);
    n = with_emulator(hvm, 2, 16, 2); /* what old device models left in xenstore */
    assert_int_equal(walk(&s, hvm, n, 100, &total), STREAM_BAD);
    n = with_emulator(hvm, 3, 16, 1); /* the device model that Xen no longer has */
    assert_int_equal(walk(&s, hvm, n, 100, &total), STREAM_BAD);
    assert_int_equal(s.reason, STREAM_RECORD);
    for (unsigned i = 0; i < 2; i++) {
        n = with_emulator(hvm, 3, i ? 7 : (16u << 20) + 1, 2);
        assert_int_equal(walk(&s, hvm, n, 100, &total), STREAM_BAD);
        assert_int_equal(s.reason, STREAM_LENGTH);
    }
}

/* Where the records are in the stream. */
static size_t record(uint32_t type)
{
    size_t at = 16 + 8 + 24 + 16;
    for (;;) {
        uint32_t t, len;
        memcpy(&t, real + at, 4);
        memcpy(&len, real + at + 4, 4);
        if (t == type)
            return at;
        assert_int_not_equal(t, 0);
        at += 8 + ((len + 7) & ~7u);
    }
}

static void spoiled(size_t at, uint64_t value, size_t width, enum stream_check_reason why)
{
    static uint8_t bad[sizeof real];
    struct stream_check s;
    size_t total;
    memcpy(bad, real, real_len);
    memcpy(bad + at, &value, width);
    if (walk(&s, bad, real_len, 100, &total) != STREAM_BAD || s.reason != why)
        fail_msg("at %zu: %s instead of %s", at, stream_check_reason_name(s.reason),
                 stream_check_reason_name(why));
    assert_true(total < at + width + 64); /* found before any page or body passes */
    assert_int_equal(walk(&s, bad, real_len, 1, &total), STREAM_BAD);
    assert_int_equal(s.reason, why);
}

static void test_damage(void **state)
{
    size_t pages = record(1), params = record(10), cpuid = record(0x11), fixed = record(0x10);
    (void)state;
    spoiled(0, 0, 1, STREAM_NOT_LIBXL);
    spoiled(11, 3, 1, STREAM_NOT_LIBXL); /* version */
    spoiled(15, 1, 1, STREAM_NOT_LIBXL); /* big-endian */
    spoiled(16, 2, 4, STREAM_RECORD);    /* emulator data */
    spoiled(20, 8, 4, STREAM_RECORD);
    spoiled(16, 0, 4, STREAM_ORDER); /* ends before it began */
    spoiled(24, 0, 1, STREAM_NOT_LIBXC);
    spoiled(39, 2, 1, STREAM_NOT_LIBXC);
    spoiled(48, 3, 4, STREAM_DOMAIN);
    spoiled(52, 13, 2, STREAM_DOMAIN); /* page size */
    spoiled(cpuid, 2, 4, STREAM_TYPE); /* a PV guest's record */
    spoiled(cpuid, 0x0b, 4, STREAM_TYPE);
    spoiled(cpuid, 0x0e, 4, STREAM_TYPE); /* checkpoint */
    spoiled(cpuid, 0x80000011, 4, STREAM_TYPE);
    spoiled(cpuid + 4, 25, 4, STREAM_LENGTH);
    spoiled(cpuid + 4, 0xffffffff, 4, STREAM_LENGTH);
    spoiled(record(0x12), 0x11, 4, STREAM_LENGTH);
    spoiled(fixed, 0, 4, STREAM_ORDER); /* the end before anything */
    spoiled(pages + 4, 8, 4, STREAM_LENGTH);
    spoiled(pages + 8, 0, 4, STREAM_PAGES);
    spoiled(pages + 8, 1025, 4, STREAM_PAGES);
    spoiled(pages + 8, 2, 4, STREAM_PAGES);
    spoiled(pages + 12, 1, 4, STREAM_PAGES);
    spoiled(pages + 16, 5ull << 60, 8, STREAM_PAGES);
    spoiled(pages + 16, 1ull << 60, 8, STREAM_PAGES); /* page table of an HVM guest */
    spoiled(pages + 16, 1ull << 52, 8, STREAM_FRAME);
    spoiled(pages + 16, 1ull << 34, 8, STREAM_FRAME);
    spoiled(params + 8, 3, 4, STREAM_PARAMETERS);
    spoiled(params + 12, 3, 4, STREAM_PARAMETERS);
    spoiled(real_len - 8, 1, 4, STREAM_ORDER);
    spoiled(real_len - 4, 8, 4, STREAM_RECORD);
}

static void test_page_types_count(void **state)
{
    size_t pages = record(1);
    (void)state;
    /* A frame that brings no page, where the length says it brings one. */
    spoiled(pages + 16 + 7, 0xf0, 1, STREAM_PAGES);
}

static void test_twice_and_order(void **state)
{
    static uint8_t b[sizeof real * 2];
    size_t fixed = record(0x10), cpuid = record(0x11), n = fixed + 8 - cpuid, total;
    struct stream_check s;
    (void)state;
    memcpy(b, real, fixed);
    memcpy(b + fixed, real + cpuid, n); /* CPUID, MSR and the end of static data again */
    assert_int_equal(walk(&s, b, fixed + n, 512, &total), STREAM_BAD);
    assert_int_equal(s.reason, STREAM_TWICE);
    memcpy(b, real, cpuid);
    memcpy(b + cpuid, real + record(1), 64); /* memory before static data */
    assert_int_equal(walk(&s, b, cpuid + 64, 512, &total), STREAM_BAD);
    assert_int_equal(s.reason, STREAM_ORDER);
}

static int in_child(const uint8_t *data, size_t len, uint8_t *out, size_t cap, size_t *got)
{
    int in[2], back[2], status;
    assert_int_equal(pipe(in) | pipe(back), 0);
    pid_t writer = fork();
    if (writer == 0) {
        close(in[0]);
        _exit(write(in[1], data, len) == (ssize_t)len ? 0 : 1);
    }
    pid_t child = fork();
    if (child == 0) {
        close(in[1]);
        close(back[0]);
        _exit(stream_check_main(in[0], back[1], false, 0));
    }
    close(in[0]);
    close(in[1]);
    close(back[1]);
    ssize_t n;
    for (*got = 0; *got < cap && (n = read(back[0], out + *got, cap - *got)) > 0;)
        *got += (size_t)n;
    close(back[0]);
    waitpid(child, &status, 0);
    waitpid(writer, NULL, 0);
    return WIFEXITED(status) ? WEXITSTATUS(status) : -WTERMSIG(status);
}

static void test_child_process(void **state)
{
    static uint8_t out[sizeof real], bad[sizeof real];
    size_t got;
    (void)state;
    assert_int_equal(in_child(real, real_len, out, sizeof out, &got), 0);
    assert_int_equal(got, real_len);
    assert_memory_equal(out, real, real_len);
    assert_int_equal(in_child(real, 100, out, sizeof out, &got), STREAM_CHECK_CUT);
    memcpy(bad, real, real_len);
    bad[39] = 7;
    assert_int_equal(in_child(bad, real_len, out, sizeof out, &got),
                     STREAM_CHECK_EXIT + STREAM_NOT_LIBXC);
    assert_true(got < 48);
}

/* Nothing but the end of its input lets the last byte through. */
static void test_child_holds_the_end(void **state)
{
    uint8_t out[sizeof real];
    int in[2], back[2], status;
    (void)state;
    assert_int_equal(pipe(in) | pipe(back), 0);
    pid_t writer = fork();
    if (writer == 0)
        _exit(file_write_all(in[1], real, real_len) ? 0 : 1);
    pid_t child = fork();
    if (child == 0)
        _exit(stream_check_main(in[0], back[1], true, 0));
    close(back[1]);

    assert_true(file_read_all(back[0], out, real_len - 1));
    waitpid(writer, NULL, 0);
    assert_int_equal(poll(&(struct pollfd){.fd = back[0], .events = POLLIN}, 1, 100), 0);

    close(in[1]);
    assert_int_equal(file_read(back[0], out + real_len - 1, 1), 1);
    assert_memory_equal(out, real, real_len);
    assert_int_equal(waitpid(child, &status, 0), child);
    assert_int_equal(status, 0);
    close(in[0]);
    close(back[0]);
}

/* The stream rests after 80 bytes, and must wait after 100: for the gate, or else for a while. */
static void waits_at_the_gate(uint64_t gate_at, unsigned rest_s)
{
    uint8_t out[200];
    int in[2], back[2], gate[2];
    assert_int_equal(pipe(in) | pipe(back) | pipe(gate), 0);
    pid_t child = fork();
    if (child == 0) {
        int input = dup(in[0]);
        dup2(gate[0], STREAM_CHECK_GATE);
        _exit(stream_check_main(input, back[1], false, gate_at));
    }

    assert_true(file_write_all(in[1], real, 80) && file_read_all(back[0], out, 80));
    sleep(rest_s);
    vi_time rested = vi_clock_boottime();
    assert_true(file_write_all(in[1], real + 80, 20) && file_read_all(back[0], out + 80, 20));
    assert_true(file_write_all(in[1], real + 100, 100));
    assert_int_equal(
        poll(&(struct pollfd){.fd = back[0], .events = POLLIN}, 1, rest_s ? 60000 : 100),
        rest_s > 0);
    assert_true(vi_clock_boottime() - rested >= rest_s * VI_SEC);

    close(gate[1]);
    assert_true(file_read_all(back[0], out + 100, 100));
    assert_memory_equal(out, real, sizeof out);
    assert_int_equal(close(in[0]) | close(in[1]) | close(back[0]) | close(back[1]) | close(gate[0]),
                     0);
    assert_int_equal(waitpid(child, NULL, 0), child);
}

static void test_child_waits_at_the_gate(void **state)
{
    (void)state;
    waits_at_the_gate(100, 0);
    waits_at_the_gate(UINT64_MAX, STREAM_CHECK_GATE_S);
}

/* The kernel gives the entries in /proc to root if a process's own user may not trace it. */
static void test_child_is_out_of_reach(void **state)
{
    char path[64], status[4096] = "";
    int in[2], back[2], fd;
    struct stat st;
    (void)state;
    if (geteuid() != 0)
        skip();
    assert_int_equal(pipe(in) | pipe(back), 0);
    pid_t child = fork();
    if (child == 0)
        _exit(stream_check_main(in[0], back[1], false, 0));
    close(back[1]);
    assert_true(file_write_all(in[1], real, 100));
    assert_int_equal(file_read(back[0], path, 1), 1);

    snprintf(path, sizeof path, "/proc/%d/status", child);
    fd = open(path, O_RDONLY);
    assert_true(file_read(fd, status, sizeof status - 1) > 0);
    assert_int_equal(fstat(fd, &st), 0);
    close(in[1]);
    assert_int_equal(waitpid(child, NULL, 0), child);
    assert_non_null(strstr(status, "Uid:\t65534\t65534\t65534\t65534\n"));
    assert_non_null(strstr(status, "Gid:\t65534\t65534\t65534\t65534\n"));
    assert_int_equal(st.st_uid, 0);
    close(fd);
    close(in[0]);
    close(back[0]);
}

static size_t put_record(uint8_t *stream, size_t at, uint32_t type, uint32_t length)
{
    memcpy(stream + at, &type, 4);
    memcpy(stream + at + 4, &length, 4);
    return at + 8 + ((length + 7) & ~7u);
}

/* The records in the order of xg_sr_save_x86_pv.c, for two vCPUs and one page of a page table. */
static void test_pv(void **state)
{
    enum { DOMAIN_HEADER = 48, RECORDS = 64, PAGES = 1 };
    static const uint32_t records[][2] = {
        {2, 8},    {17, 48}, {18, 16}, {16, 0},  {3, 24},   {PAGES, 16 + 4096}, {8, 24}, {7, 4096},
        {4, 5176}, {5, 136}, {6, 856}, {12, 24}, {4, 5176}, {5, 136},           {0, 0},  {0, 0}};
    uint8_t stream[32 << 10] = {0};
    size_t at = RECORDS, total;
    struct stream_check s;
    (void)state;
    memcpy(stream, real, RECORDS);
    stream[DOMAIN_HEADER] = 1;
    for (size_t i = 0; i < sizeof records / sizeof *records; i++) {
        if (records[i][0] == PAGES) {
            stream[at + 8] = 1;
            stream[at + 23] = 0xc0; /* a pinned table of level 4 */
        }
        at = put_record(stream, at, records[i][0], records[i][1]);
    }
    assert_int_equal(walk(&s, stream, at, 1000, &total), STREAM_DONE);
    assert_true(total == at && s.pages == 1 && !s.hvm);

    stream[DOMAIN_HEADER] = 2;
    assert_int_equal(walk(&s, stream, at, 1000, &total), STREAM_BAD);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(test_real_in_all_chunks),
        cmocka_unit_test(test_ends_at_its_end),
        cmocka_unit_test(test_cut_needs_more),
        cmocka_unit_test(test_device_model),
        cmocka_unit_test(test_pv),
        cmocka_unit_test(test_damage),
        cmocka_unit_test(test_page_types_count),
        cmocka_unit_test(test_twice_and_order),
        cmocka_unit_test(test_child_process),
        cmocka_unit_test(test_child_holds_the_end),
        cmocka_unit_test(test_child_waits_at_the_gate),
        cmocka_unit_test(test_child_is_out_of_reach),
    };
    return cmocka_run_group_tests(tests, load, NULL);
}
