/* What holds a guest back, by its figures. */
#include <string.h>

#include "peer/client/commands/guest/verdict.h"
#include "tests/unit/unit.h"

static struct verdict_facts f;
static struct guest_verdict v;

#define assert_has(text, part) assert_non_null(strstr(text, part))
#define assert_verdict(is, to_do)                                                                  \
    do {                                                                                           \
        verdict_judge(&f, &v);                                                                     \
        assert_int_equal(v.findings[0].cause, is);                                                 \
        assert_string_equal(v.findings[0].command, to_do);                                         \
    } while (0)

static int healthy(void **unused)
{
    (void)unused;
    f = (struct verdict_facts){.guest = "db",
                               .environment = "shop",
                               .state = "running",
                               .measured = true,
                               .can_migrate = true,
                               .memory = {.reported = true,
                                          .has_agent = true,
                                          .mib = 32768,
                                          .used_mib = 20000,
                                          .max_mib = 65536,
                                          .hold_scope = "cgroups"},
                               .cpu = {.vcpus = 4, .used_pct = 50, .host_pct = 550},
                               .network = {.watched = true}};
    return 0;
}

static void high_use_and_others_load_are_no_cause(void **unused)
{
    (void)unused;
    f.memory.used_mib = 32000;
    f.memory.stall_pct = 8;
    f.memory.kill_age_s = 3600;
    f.cpu.wait_pct = 7;
    f.disk.saturated = f.network.saturated = true;
    assert_verdict(CAUSE_NOTHING, "");
    assert_int_equal(v.n_notes, 0);
}

static void the_remedy_for_memory_fits_what_limits_it(void **unused)
{
    (void)unused;
    f.memory.thrashes = true;
    f.disk.wait_pct = 80;
    assert_verdict(CAUSE_MEMORY, "violin guest set db --memory 49152M");
    assert_int_equal(v.n_findings, 1);

    strcpy(f.memory.why_no_growth, "a failover needs the rest");
    assert_verdict(CAUSE_MEMORY, "");
    assert_has(v.findings[0].remedy, f.memory.why_no_growth);
    f.memory.host_is_short = true;
    assert_verdict(CAUSE_MEMORY, "violin migrate db");
    f.can_migrate = false;
    assert_verdict(CAUSE_MEMORY, "");

    f.memory.mib = f.memory.max_mib;
    assert_verdict(CAUSE_MEMORY, "violin guest set db --max-memory 98304M");
    strcpy(f.memory.why_no_balloon, "this host only observes");
    assert_verdict(CAUSE_MEMORY, "violin guest set db --memory 98304M");
    strcpy(f.state, "migrating");
    assert_verdict(CAUSE_MEMORY, "");
}

static void a_container_at_its_limit_needs_no_larger_guest(void **unused)
{
    (void)unused;
    f.memory.capped_kib_s = 880;
    f.memory.stall_pct = f.disk.wait_pct = 40;
    f.memory.kill_age_s = 20;
    assert_verdict(CAUSE_MEMORY, "");
    assert_has(v.findings[0].text, "its own limit");
    assert_int_equal(v.n_findings, 1);
}

static void holds_are_a_cause_and_later_a_note(void **unused)
{
    (void)unused;
    f.memory.hold_age_s = 3;
    f.memory.held_pct = 30;
    assert_verdict(CAUSE_MEMORY, "violin guest set db --memory 49152M");
    f.memory.held_pct = 0;
    assert_verdict(CAUSE_NOTHING, "");
    assert_has(v.notes[0], "violin history db");
}

static void cpu_has_three_limits(void **unused)
{
    (void)unused;
    f.cpu.used_pct = 390;
    assert_verdict(CAUSE_CPU, "violin guest set db --vcpus 6");
    f.cpu.host_pct = 400;
    assert_verdict(CAUSE_CPU, "");
    f.cpu.used_pct = f.cpu.wait_pct = 200;
    assert_verdict(CAUSE_CPU, "violin migrate db");
    f.cpu.cap_pct = 200;
    assert_verdict(CAUSE_CPU, "xl sched-credit2 -d db -c 0");
}

static void network_disk_and_all_at_once(void **unused)
{
    (void)unused;
    f.network.sent_mib_s = f.network.environment_mib_s = f.network.environment_limit_mib_s = 10;
    assert_verdict(CAUSE_NETWORK, "violin env limit shop 20");
    f.network.host_limit_mib_s = 10;
    assert_verdict(CAUSE_NETWORK, "");
    f.network.saturated = true;
    assert_verdict(CAUSE_NETWORK, "violin migrate db");

    f.disk = (struct verdict_disk){.saturated = true, .wait_pct = 50}; /* on shared storage */
    assert_verdict(CAUSE_DISK, "");
    f.disk.mib_s = 0.01;
    assert_verdict(CAUSE_DISK, "violin migrate db");

    f.cpu.wait_pct = f.memory.held_pct = 50;
    f.memory.capped_kib_s = 880;
    verdict_judge(&f, &v);
    assert_int_equal(v.n_findings, VERDICT_FINDINGS);
}

static void it_says_what_it_cannot_know(void **unused)
{
    (void)unused;
    strcpy(f.memory.hold_scope, "nothing");
    assert_verdict(CAUSE_NOTHING, "");
    assert_has(v.notes[0], "can hold nothing");

    f.memory.has_agent = false;
    f.memory.used_mib = 40000;
    assert_verdict(CAUSE_MEMORY, "violin guest set db --memory 49152M");
    assert_has(v.findings[0].text, "probably");
    f.memory.reported = false;
    assert_verdict(CAUSE_UNKNOWN, "");

    f.cpu.wait_pct = 50;
    f.measured = false;
    assert_verdict(CAUSE_UNKNOWN, "");
}

static void a_guest_that_violin_has_paused_is_not_to_be_unpaused(void **unused)
{
    (void)unused;
    f.memory.thrashes = true;
    strcpy(f.state, "off");
    assert_verdict(CAUSE_NOT_RUNNING, "violin guest start db");
    strcpy(f.state, "paused");
    assert_verdict(CAUSE_NOT_RUNNING, "xl unpause db");
    strcpy(f.reason, "duplicate");
    assert_verdict(CAUSE_NOT_RUNNING, "");
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test_setup(high_use_and_others_load_are_no_cause, healthy),
        cmocka_unit_test_setup(the_remedy_for_memory_fits_what_limits_it, healthy),
        cmocka_unit_test_setup(a_container_at_its_limit_needs_no_larger_guest, healthy),
        cmocka_unit_test_setup(holds_are_a_cause_and_later_a_note, healthy),
        cmocka_unit_test_setup(cpu_has_three_limits, healthy),
        cmocka_unit_test_setup(network_disk_and_all_at_once, healthy),
        cmocka_unit_test_setup(it_says_what_it_cannot_know, healthy),
        cmocka_unit_test_setup(a_guest_that_violin_has_paused_is_not_to_be_unpaused, healthy),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
