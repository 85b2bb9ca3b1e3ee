/* The hook in libxl's save helper, between a stand-in for libxc's rounds and one for the agent. */
#include <dlfcn.h>
#include <string.h>

#include "tests/unit/unit.h"

static void *stand_in(void);
#define dlsym(handle, name) stand_in()
#include "xen/libxl/hook/rounds.c" /* NOLINT(bugprone-suspicious-include) */

#define DOMID 7

static char folder[] = "/tmp/violin-hook-XXXXXX";
static int listener;
static const char *orders; /* of the agent */
static bool agent_ends;    /* after them */
static unsigned rounds, scans;

void logdirty_begin(uint32_t domid, int stream_fd)
{
    (void)domid, (void)stream_fd;
    scans = 0;
}

void unused_begin(xc_interface *xch, uint32_t domid, uint32_t flags)
{
    (void)xch, (void)domid, (void)flags;
}

void logdirty_end(void)
{
}

char logdirty_scan(void)
{
    scans++;
    return hook_ask("", 0);
}

/* Calls the policy as libxc does. Returns its last decision. */
static int save(xc_interface *xch, int io_fd, uint32_t dom, uint32_t flags,
                struct save_callbacks *callbacks, xc_stream_type_t stream_type, int recv_fd)
{
    int decision = XGS_POLICY_CONTINUE_PRECOPY, fd;
    (void)xch, (void)io_fd, (void)dom, (void)flags, (void)stream_type, (void)recv_fd;

    if (!callbacks->precopy_policy)
        return decision;
    fd = accept(listener, NULL, NULL);
    assert_int_equal(write(fd, orders, strlen(orders)), strlen(orders));
    if (agent_ends)
        shutdown(fd, SHUT_WR);

    for (rounds = 0; decision == XGS_POLICY_CONTINUE_PRECOPY; rounds++) {
        char word = 0;

        assert_int_equal(callbacks->precopy_policy((struct precopy_stats){rounds, 0, 0}, NULL),
                         XGS_POLICY_CONTINUE_PRECOPY);
        decision = callbacks->precopy_policy((struct precopy_stats){rounds + 1, 0, -1}, NULL);
        assert_true(read(fd, &word, 1) == 1 && word == HOOK_ROUND_ENDED);
    }
    close(fd);
    close(agent);
    return decision;
}

static void *stand_in(void)
{
    union {
        __typeof__(save) *call;
        void *address;
    } f = {save};

    return f.address;
}

static int play(uint32_t domid, const char *words, bool agent_is_lost, bool stream_is_lost)
{
    struct save_callbacks callbacks = {0};
    int ends[2], decision;

    orders = words;
    agent_ends = agent_is_lost;
    assert_int_equal(socketpair(AF_UNIX, SOCK_STREAM, 0, ends), 0);
    if (stream_is_lost)
        shutdown(ends[1], SHUT_RDWR);

    decision = xc_domain_save(NULL, ends[0], domid, 0, &callbacks, XC_STREAM_PLAIN, -1);
    close(ends[0]);
    close(ends[1]);
    return decision;
}

static void test_rounds(void **unused)
{
    struct sockaddr_un at = {.sun_family = AF_UNIX};
    (void)unused;

    assert_non_null(mkdtemp(folder));
    snprintf(at.sun_path, sizeof at.sun_path, "%s/", folder);
    setenv(HOOK_VARIABLE, at.sun_path, 1);
    snprintf(at.sun_path, sizeof at.sun_path, "%s/%d", folder, DOMID);
    listener = socket(AF_UNIX, SOCK_STREAM, 0);
    assert_true(!bind(listener, (struct sockaddr *)&at, sizeof at) && !listen(listener, 1));

    assert_int_equal(play(DOMID, "gggggggs", false, false), XGS_POLICY_STOP_AND_COPY);
    assert_int_equal(rounds, 8);
    assert_int_equal(play(DOMID, "cgccs", false, false), XGS_POLICY_STOP_AND_COPY);
    assert_true(rounds == 2 && scans == 3);
    assert_int_equal(play(DOMID, "g", true, false), XGS_POLICY_ABORT);
    assert_int_equal(play(DOMID, "", false, true), XGS_POLICY_ABORT);
    assert_int_equal(play(DOMID + 1, "", false, false),
                     XGS_POLICY_CONTINUE_PRECOPY); /* Xen's own */

    close(listener);
    unlink(at.sun_path);
    rmdir(folder);
}

int main(void)
{
    const struct CMUnitTest tests[] = {cmocka_unit_test(test_rounds)};
    return cmocka_run_group_tests(tests, NULL, NULL);
}
