/* Network and disk counters, from a folder that looks like sysfs. */
#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <time.h>
#include <unistd.h>

#include "peer/base/rng.h"
#include "tests/unit/folder.h"
#include "tests/unit/unit.h"
#include "xen/libxl/meter.h"

static char sys[] = "/tmp/violin-meter-XXXXXX";
static struct meter m;

static void put(const char *device, const char *file, const char *text)
{
    char path[256], line[256];
    snprintf(path, sizeof path, "%s/%s", device, file);
    snprintf(line, sizeof line, "%s\n", text);
    folder_put(sys, path, line);
}

static void traffic(const char *device, const char *tx, const char *rx)
{
    put(device, "statistics/tx_bytes", tx);
    put(device, "statistics/rx_bytes", rx);
}

static void card(const char *device, const char *speed)
{
    put(device, "device", "");
    put(device, "speed", speed);
    traffic(device, "5", "5");
}

static void read_again(void)
{
    vi_time now = (vi_time)m.total.at_us + VI_SEC;
    memset(&m.total, 0, sizeof m.total);
    meter_host(&m, sys, now);
}

static void the_busiest_card_counts(void **state)
{
    (void)state;
    card("class/net/slow", "1000");
    card("class/net/fast", "10000");
    card("class/net/down", "-1");
    card("devices/vif-1-0/net/named", "100");
    assert_int_equal(symlink("../../devices/vif-1-0/net/named", "class/net/named"), 0);
    traffic("class/net/bridge", "0", "0");
    read_again();
    assert_int_equal(m.total.bytes[IO_SENT], 0);
    traffic("class/net/slow", "100000005", "5");
    traffic("class/net/fast", "125000005", "250000005");
    traffic("class/net/bridge", "999999999", "999999999");
    traffic("class/net/named", "999999999", "999999999");
    read_again();
    assert_int_equal(m.total.bytes[IO_SENT], 225000000);
    assert_int_equal(m.total.busy_us[IO_SENT], 800000);
    assert_int_equal(m.total.busy_us[IO_RECEIVED], 200000);
    assert_int_equal(m.total.uplink_bytes_s, 1250000000);
    traffic("class/net/slow", "7", "0"); /* its driver was loaded again */
    traffic("class/net/fast", "", "x");
    read_again();
    assert_int_equal(m.total.bytes[IO_SENT] + m.total.bytes[IO_RECEIVED], 0);
    assert_int_equal(m.n, 2);
}

/* Returns the percentage for a second in which the disk was never idle, with four requests open. */
static uint64_t busy(const char *device, const char *rotational)
{
    put(device, "queue/rotational", rotational);
    put(device, "stat", "0 0 0 0 0 0 0 0 0 0 0");
    read_again();
    put(device, "stat", "     9 9    100 9 9 9 300 9 4 1000 4000 9 9 9 9");
    read_again();
    return m.total.busy_us[IO_DISK] / 10000;
}

static void a_local_disk_is_full_when_requests_wait(void **state)
{
    (void)state;
    put("block/sda", "device", "");
    put("devices/session1/sdb", "device", "");
    assert_int_equal(symlink("../devices/session1/sdb", "block/sdb"), 0);
    assert_int_equal(busy("block/sda", "1"), 100);
    assert_int_equal(m.total.bytes[IO_DISK], 400 * 512);
    assert_int_equal(busy("block/sda", "0"), 25);
    assert_int_equal(busy("block/sdb", "1"), 0);
    assert_int_equal(busy("block/dm-0", "1"), 0);
}

static bool only_xvda(void *arg, const struct hv_guest *g, unsigned device)
{
    (void)arg, (void)g;
    return device == 51712;
}

static void a_guest_has_the_sum_of_its_devices(void **state)
{
    struct hv_guest g[2] = {{.domid = 1}, {.domid = 12}};
    (void)state;
    traffic("bus/xen-backend/devices/vif-12-0/net/vif12.0", "1", "10");
    traffic("bus/xen-backend/devices/vif-12-1/net/web", "2", "20");
    traffic("class/net/vif12.0-emu", "4", "40");
    put("bus/xen-backend/devices/vbd-12-51712", "statistics/rd_sect", "1");
    put("bus/xen-backend/devices/vbd-12-51712", "statistics/wr_sect", "2");
    put("bus/xen-backend/devices/vbd-12-51728", "statistics/wr_sect", "4");
    meter_guests(sys, g, 2, only_xvda, NULL);
    assert_int_equal(g[0].io_bytes[IO_SENT] + g[0].io_bytes[IO_DISK], 0);
    assert_int_equal(g[1].io_bytes[IO_SENT], 70);
    assert_int_equal(g[1].io_bytes[IO_RECEIVED], 7);
    assert_int_equal(g[1].io_bytes[IO_DISK], 3 * 512);
}

static void numbers_are_read_as_written(void **state)
{
    uint64_t seed = getenv("SEED") ? strtoull(getenv("SEED"), NULL, 10) : (uint64_t)time(NULL);
    struct vi_rng rng;
    (void)state;
    print_message("SEED=%" PRIu64 "\n", seed);
    vi_rng_seed(&rng, seed);
    for (unsigned round = 0; round < 1000; round++) {
        uint64_t a = vi_rng_u64(&rng) >> round % 64, b = vi_rng_u64(&rng), out[3];
        char text[80];
        snprintf(text, sizeof text, "%8" PRIu64 " %" PRIu64 " -1", a, b);
        assert_int_equal(meter_numbers(text, out, 3), 2);
        assert_true(out[0] == a && out[1] == b);
    }
}

int main(void)
{
    const struct CMUnitTest tests[] = {cmocka_unit_test(the_busiest_card_counts),
                                       cmocka_unit_test(a_local_disk_is_full_when_requests_wait),
                                       cmocka_unit_test(a_guest_has_the_sum_of_its_devices),
                                       cmocka_unit_test(numbers_are_read_as_written)};
    int failed;
    if (!mkdtemp(sys) || chdir(sys))
        return 1;
    failed = cmocka_run_group_tests(tests, NULL, NULL);
    return folder_remove(sys) || failed;
}
