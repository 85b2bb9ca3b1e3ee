/* The packets that find out whether the host's packet filter lets guests' packets pass. That they
 * pass or not is in tests/net/test_meddling.py. */
#include <string.h>

#include "peer/root/agent/bridges/probe.h"
#include "tests/unit/unit.h"

#define HDR 10

static const struct agent_probe start = {
    .pair = {{.from = {[10] = 0xff, 0xff, 192, 0, 2, 1}, .to = {[10] = 0xff, 0xff, 192, 0, 2, 2}},
             {.sent = false},
             {.from = {0x20, 1, 0x0d, 0xb8, [15] = 1}, .to = {0x20, 1, 0x0d, 0xb8, [15] = 2}}}};

static void packets_come_back(void **state)
{
    struct agent_probe p = start;
    uint8_t b[AGENT_PROBE_MAX];
    uint32_t sum = 0;
    (void)state;
    for (unsigned i = 0; i < AGENT_PROBES; i += 2) {
        size_t n = agent_probe_packet(b, &p, i);
        assert_int_equal(n, HDR + 14 + (i ? 40 : 20) + 16);
        p.pair[0].sent = p.pair[2].sent = true;
        agent_probe_take(&p, b + HDR, n - HDR - 1); /* cut */
        assert_true(p.pair[i].sent);
        agent_probe_take(&p, b + HDR, n - HDR);
        assert_false(p.pair[i].sent);
        assert_true(p.pair[2 - i].sent);
        b[n - 1] = AGENT_PROBES; /* no such pair */
        agent_probe_take(&p, b + HDR, n - HDR);
        assert_true(p.pair[2 - i].sent);
    }
    agent_probe_packet(b, &p, 0);
    for (unsigned i = 0; i < 20; i += 2)
        sum += (uint32_t)(b[HDR + 14 + i] << 8 | b[HDR + 15 + i]);
    assert_int_equal((sum & 0xffff) + (sum >> 16), 0xffff); /* RFC 791 */
}

static void guests_addresses_are_learned(void **state)
{
    static const uint8_t question[42] = {
        255, 255, 255,  255,  255, 255, 0, 0x16, 0x3e, 0, 0, 1, 8, 6, 0, 1, 8, 0,  6, 4, 0,
        1,   0,   0x16, 0x3e, 0,   0,   1, 10,   6,    0, 1, 0, 0, 0, 0, 0, 0, 10, 6, 0, 2};
    static const uint8_t from[IP_BYTES] = {[10] = 0xff, 0xff, 10, 6, 0, 1},
                         to[IP_BYTES] = {[10] = 0xff, 0xff, 10, 6, 0, 2};
    struct agent_probe p = start;
    (void)state;
    for (size_t n = 0; n < sizeof question; n++)
        agent_probe_take(&p, question, n);
    assert_memory_equal(&p, &start, sizeof p);
    agent_probe_take(&p, question, sizeof question);
    assert_memory_equal(p.pair[1].from, from, IP_BYTES);
    assert_memory_equal(p.pair[1].to, to, IP_BYTES);
    assert_memory_equal(&p.pair[0], &start.pair[0], sizeof p.pair[0]);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(packets_come_back),
        cmocka_unit_test(guests_addresses_are_learned),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
