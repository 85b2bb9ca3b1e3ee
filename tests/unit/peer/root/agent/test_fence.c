/* The fence in a real agent, with the simulated hypervisor's watchdog. Needs root. */
#include "tests/unit/peer/root/agent/agent_world.h"

#include "peer/common/link/fence.h"

static struct host *const host = &hosts[0];

static void on_fence(void *arg, int err, const struct fence_facts *f)
{
    on_done(arg, err, f->why);
    assert_true(!err && f->watchdog);
}

/* Lists the guest, and n - 1 that don't exist. The times count from now. */
static void fence(unsigned n, vi_time tenure, vi_time reset)
{
    struct fence_tenure t[FENCE_TENURES_MAX];
    struct result r = {.done = false};
    vi_time now = vi_clock_boottime();
    for (unsigned i = 0; i < n; i++) {
        t[i] = (struct fence_tenure){id(UUID), now + tenure, now + reset};
        t[i].guest.b[4] = (uint8_t)i;
        t[i].guest.b[5] = (uint8_t)(i >> 8);
    }
    ASK(r, agent_fence(host->client, 7, t, n, on_fence, &r));
}

static void xl(const char *line)
{
    char answer[512];
    sim(host, line, answer, sizeof answer);
    assert_memory_equal(answer, "ok", 2);
}

static bool armed(void)
{
    return command("test -e %s/watchdog", host->sim) == 0;
}

static void until_paused(void)
{
    for (unsigned i = 0; list(host).guest.state != HV_PAUSED; i++, usleep(20000))
        assert_true(i < WAIT * 50);
}

static void start_again(void)
{
    drop_client(host);
    start_agent(host);
}

static void a_guest_is_paused_and_stays_so(void **state)
{
    struct result r = {.done = false};
    (void)state;
    xl("create name=g uuid=" UUID " memory=64 mac=02:00:00:00:00:01 bridge=vi-11223344");
    fence(FENCE_TENURES_MAX, 200 * VI_MSEC, VI_HOUR);
    until_paused();
    assert_false(armed());
    struct hv_guest g = list(host).guest;
    assert_int_equal(ASK(r, host->hv->ops->unpause(host->hv, g.domid, &g.uuid, on_done, &r)),
                     VI_EAGAIN);
    xl("unpause g");
    until_paused();
}

static void the_next_agent_goes_on(void **state)
{
    (void)state;
    stop_agent(host, SIGKILL);
    start_again();
    fence(1, VI_HOUR, 2 * VI_HOUR);
    stop_agent(host, SIGKILL);
    assert_true(armed());
    start_again();
    fence(1, 0, 0);
    assert_int_equal(list(host).guest.state, HV_RUNNING);
    assert_int_equal(stop_agent(host, SIGTERM), 0);
    assert_false(armed());
    assert_int_equal(command("grep -q state=paused %s/guests/" UUID, host->sim), 0);
    start_again();
    fence(0, 0, 0);
    assert_true(list(host).guest.state == HV_RUNNING && !armed());
}

static void ignore(void *arg, int err, const struct agent_facts *f)
{
    (void)arg, (void)err, (void)f;
}

static void other_requests_do_not_starve_it(void **state)
{
    (void)state;
    for (unsigned i = 0; i < 5; i++) {
        while (!agent_facts(host->client, ignore, NULL))
            continue;
        fence(0, 0, 0);
    }
}

static void a_host_that_hangs_is_reset(void **state)
{
    int status;
    (void)state;
    /* On a busy machine the tenure may be over before the agent is stopped. */
    for (vi_time tenure = VI_SEC; !armed(); tenure *= 2) {
        assert_true(tenure < WAIT * VI_SEC);
        kill(host->pid, SIGCONT);
        fence(1, tenure, tenure + FENCE_MARGIN);
        kill(host->pid, SIGSTOP);
        waitpid(host->pid, &status, WUNTRACED);
    }
    for (unsigned i = 0; armed(); i++, usleep(100000))
        assert_true(i < WAIT * 20);
    assert_int_equal(WTERMSIG(stop_agent(host, SIGCONT)), SIGKILL);
    start_again();
    assert_int_equal(list(host).n, 0);
    assert_int_not_equal(command("test -e %s/" FENCE_FILE, host->dir), 0);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(a_guest_is_paused_and_stays_so),
        cmocka_unit_test(the_next_agent_goes_on),
        cmocka_unit_test(other_requests_do_not_starve_it),
        cmocka_unit_test(a_host_that_hangs_is_reset),
    };
    if (geteuid() != 0) {
        printf("test_fence needs root: skipped\n");
        return 0;
    }
    return cmocka_run_group_tests(tests, setup, teardown);
}
