/* The supervisor: its children, which are this program again, are killed and come back; SIGTERM
 * ends everything in order; a configuration that can't work ends it; nothing is left behind. */
#include <string.h>
#include <stdio.h>
#include <fcntl.h>
#include <poll.h>
#include <signal.h>
#include <stdlib.h>
#include <sys/socket.h>
#include <sys/stat.h>
#include <sys/un.h>
#include <sys/wait.h>
#include <unistd.h>

#include "peer/base/clock.h"
#include "peer/base/err.h"
#include "peer/base/log.h"
#include "peer/base/systemd.h"
#include "peer/common/link/fence.h"
#include "peer/root/supervisor/notify.h"
#include "peer/root/supervisor/supervisor.h"
#include "tests/unit/folder.h"
#include "tests/unit/unit.h"

static char base[64], state_dir[96], run_dir[96], config_file[96];

/* ---- the children ---------------------------------------------------------------------------- */

/* Each start appends its pid to a file, each orderly end the word. */
static void note(const char *what, const char *dir, int n)
{
    char path[160], text[64];
    snprintf(path, sizeof path, "%s/%s", dir, what);
    int fd = open(path, O_WRONLY | O_CREAT | O_APPEND, 0600);
    int len = snprintf(text, sizeof text, "%d\n", n);
    if (fd < 0 || write(fd, text, (size_t)len) != len)
        _exit(90);
    close(fd);
}

static volatile sig_atomic_t told;

static void on_signal(int n)
{
    told = n;
}

/* The configuration that the supervisor hands out comes with the open file. */
static void take_configuration(const char *dir)
{
    char bytes[600], control[64], text[16] = "";
    struct iovec iov = {bytes, sizeof bytes};
    struct msghdr m = {
        .msg_iov = &iov, .msg_iovlen = 1, .msg_control = control, .msg_controllen = sizeof control};
    int fd;
    if (recvmsg(PEER_CHILD_WORD_FD, &m, MSG_DONTWAIT) <= 0 || !CMSG_FIRSTHDR(&m))
        return;
    memcpy(&fd, CMSG_DATA(CMSG_FIRSTHDR(&m)), sizeof fd);
    if (read(fd, text, sizeof text - 1) == 9 && !strcmp(text, "port = 9\n"))
        note("configuration", dir, 1);
    close(fd);
}

/* The file `hangs` makes the agent stop answering. */
static void answer_ping(const char *dir, const void *message, size_t len)
{
    char path[160];
    snprintf(path, sizeof path, "%s/hangs", dir);
    if (access(path, F_OK) != 0 && send(3, message, len, MSG_NOSIGNAL) > 0)
        note("ping", dir, 1);
}

/* Waits until the other end of descriptor 3 closes or a signal comes; counts links that come. */
static int child(const char *role, const char *dir)
{
    char c[512];
    struct sigaction sa = {.sa_handler = on_signal};
    sigset_t held, none;
    sigemptyset(&none);
    sigemptyset(&held);
    sigaddset(&held, SIGTERM);
    sigprocmask(SIG_BLOCK, &held,
                NULL); /* they come while it waits, and are never missed just before */
    sigaction(SIGTERM, &sa, NULL);
    note(role, dir, (int)getpid());
    if (access(dir, W_OK) == 0) {
        snprintf(c, sizeof c, "%s/bad-config", dir);
        if (!strcmp(role, "peer") && access(c, F_OK) == 0)
            return EXIT_CONFIGURATION;
    }
    while (told != SIGTERM) {
        struct iovec iov = {c, sizeof c};
        char control[64];
        struct msghdr m = {.msg_iov = &iov,
                           .msg_iovlen = 1,
                           .msg_control = control,
                           .msg_controllen = sizeof control};
        struct pollfd there[2] = {{.fd = 3, .events = POLLIN},
                                  {.fd = PEER_CHILD_WORD_FD, .events = POLLIN}};
        bool is_peer = !strcmp(role, "peer");
        ssize_t n = ppoll(there, is_peer ? 2 : 1, NULL, &none) > 0 && there[0].revents
                        ? recvmsg(3, &m, 0)
                        : -1;
        if (is_peer && there[1].revents & POLLIN)
            take_configuration(dir);
        if (n == 0) {
            return 1;
        } else if (n > 0 && CMSG_FIRSTHDR(&m)) {
            note("link", dir, 1);
        } else if (n > 0 && memmem(c, (size_t)n, "ping", 4)) {
            answer_ping(dir, c, (size_t)n);
        }
    }
    note("ended", dir, !strcmp(role, "agent") ? 2 : 1);
    return 0;
}

/* ---- watching -------------------------------------------------------------------------------- */

/* The numbers in a file; how many. */
static int numbers(const char *what, int *out, int cap)
{
    char path[160];
    int n = 0;
    snprintf(path, sizeof path, "%s/%s", base, what);
    FILE *f = fopen(path, "r");
    while (f && n < cap && fscanf(f, "%d", &out[n]) == 1)
        n++;
    if (f)
        fclose(f);
    return n;
}

static int wait_numbers(const char *what, int n, int *out)
{
    for (int i = 0; i < 1000; i++) {
        if (numbers(what, out, 64) >= n)
            return out[n - 1];
        usleep(20000);
    }
    fail_msg("waited in vain for %d × %s", n, what);
    return 0;
}

static bool is_gone(int pid)
{
    for (int i = 0; i < 500; i++) {
        if (kill(pid, 0))
            return true;
        usleep(20000);
    }
    return false;
}

static pid_t start_with_pings(unsigned ping_ms)
{
    pid_t pid = fork();
    if (pid)
        return pid;
    const char *const agent[] = {"test", "agent", base, NULL}, *const peer[] = {"test", "peer",
                                                                                base, NULL};
    struct supervisor_options o = {.agent_argv = agent,
                                   .peer_argv = peer,
                                   .config_file = config_file,
                                   .state_dir = state_dir,
                                   .run_dir = run_dir,
                                   .user = "nobody",
                                   .group = "nogroup",
                                   .simulated = true,
                                   .ping_ms = ping_ms};
    (void)vi_log_level("error");
    _exit(supervisor_main(&o));
}

static pid_t start(void)
{
    return start_with_pings(0);
}

static int set_up(void **state)
{
    (void)state;
    snprintf(base, sizeof base, "/tmp/violin-supervisor-XXXXXX");
    assert_non_null(mkdtemp(base));
    snprintf(state_dir, sizeof state_dir, "%s/state", base);
    snprintf(run_dir, sizeof run_dir, "%s/run", base);
    snprintf(config_file, sizeof config_file, "%s/conf", base);
    folder_put(base, "conf", "port = 9\n");
    return 0;
}

static int tear_down(void **state)
{
    (void)state;
    return folder_remove(base);
}

static void children_come_back(void **state)
{
    (void)state;
    int agents[64], peers[64], n[64], status;
    pid_t s = start();
    int agent = wait_numbers("agent", 1, agents), peer = wait_numbers("peer", 1, peers);
    struct stat st;
    wait_numbers("link", 1, n);
    assert_int_equal(stat(state_dir, &st), 0);
    assert_int_equal(st.st_mode & 0777, 0700);
    kill(s, SIGHUP);
    wait_numbers("configuration", 1, n);
    /* the peer alone: the agent lives and gets another link */
    kill(peer, SIGKILL);
    peer = wait_numbers("peer", 2, peers);
    wait_numbers("link", 2, n);
    assert_int_equal(numbers("agent", agents, 64), 1);
    /* the agent: both */
    kill(agent, SIGKILL);
    agent = wait_numbers("agent", 2, agents);
    assert_true(is_gone(peer));
    peer = wait_numbers("peer", 3, peers);
    wait_numbers("link", 3, n);
    kill(s, SIGTERM);
    assert_int_equal(waitpid(s, &status, 0), s);
    assert_true(WIFEXITED(status) && WEXITSTATUS(status) == 0);
    int count =
        numbers("ended", n, 64); /* peer 1, agent 2; the peer of the dead agent may be there */
    assert_true(count >= 2 && n[count - 2] == 1 && n[count - 1] == 2);
    assert_true(is_gone(agent) && is_gone(peer));
}

/* Without the fence's file, the eighth delay would be longer than this test waits. */
static void tenures_keep_the_delay_short(void **state)
{
    (void)state;
    int agents[64];
    pid_t s = start();
    wait_numbers("agent", 1, agents);
    note(FENCE_FILE, run_dir, 0);
    for (int n = 1; n <= 8; n++) {
        kill(agents[n - 1], SIGKILL);
        wait_numbers("agent", n + 1, agents);
    }
    kill(s, SIGTERM);
    assert_int_equal(waitpid(s, NULL, 0), s);
}

static void an_agent_that_hangs_is_replaced(void **state)
{
    (void)state;
    int agents[64], peers[64], n[64];
    pid_t s = start_with_pings(100);
    int agent = wait_numbers("agent", 1, agents), peer = wait_numbers("peer", 1, peers);
    wait_numbers("ping", 40, n); /* more than may stay without an answer */
    assert_int_equal(numbers("agent", agents, 64), 1);

    note("hangs", base, 0);
    wait_numbers("agent", 2, agents);
    wait_numbers("peer", 2, peers);
    assert_true(is_gone(agent) && is_gone(peer));
    kill(s, SIGTERM);
    assert_int_equal(waitpid(s, NULL, 0), s);
}

static void a_killed_supervisor_leaves_no_children(void **state)
{
    (void)state;
    int agents[64], peers[64], status;
    pid_t s = start();
    int agent = wait_numbers("agent", 1, agents), peer = wait_numbers("peer", 1, peers);
    kill(s, SIGKILL);
    waitpid(s, &status, 0);
    assert_true(is_gone(agent));
    assert_true(is_gone(peer)); /* its link ended with the agent */
}

static void a_second_one_ends(void **state)
{
    (void)state;
    int agents[64], peers[64], status;
    pid_t s = start();
    wait_numbers("agent", 1, agents);
    wait_numbers("peer", 1, peers);
    pid_t second = start();
    assert_int_equal(waitpid(second, &status, 0), second);
    assert_true(WIFEXITED(status) && WEXITSTATUS(status) == EXIT_FAILURE);
    assert_int_equal(numbers("agent", agents, 64), 1);
    assert_int_equal(numbers("peer", peers, 64), 1);
    kill(s, SIGTERM);
    assert_int_equal(waitpid(s, &status, 0), s);
    assert_true(WIFEXITED(status) && WEXITSTATUS(status) == 0);
}

static void a_bad_configuration_ends_it(void **state)
{
    (void)state;
    int n[64], status;
    folder_put(base, "bad-config", "");
    pid_t s = start();
    assert_int_equal(waitpid(s, &status, 0), s);
    assert_int_equal(WEXITSTATUS(status), EXIT_CONFIGURATION);
    assert_int_equal(numbers("peer", n, 64), 1);
    assert_true(is_gone(n[0]));
}

/* Writes one message of the peer child, and reads it as the supervisor does. */
static enum notify_word heard(const char *method, const char *value, char text[NOTIFY_TEXT])
{
    uint8_t bytes[1024];
    struct link_message m;
    struct vi_writer w;
    vi_writer_init(&w, bytes, sizeof bytes);
    link_write_notification(&w, method);
    if (value)
        vi_write_str(&w, value);
    else
        vi_write_nil(&w);
    assert_int_equal(link_decode(&m, bytes, w.len), 0);
    return notify_read(&m, text);
}

static void words_are_read(void **state)
{
    (void)state;
    char text[NOTIFY_TEXT], longest[NOTIFY_TEXT + 1];
    assert_int_equal(heard("ready", NULL, text), NOTIFY_READY);
    assert_int_equal(heard("alive", NULL, text), NOTIFY_ALIVE);
    assert_int_equal(heard("reload", NULL, text), NOTIFY_RELOAD);
    assert_int_equal(heard("log-level", "debug", text), NOTIFY_LEVEL);
    assert_string_equal(text, "debug");
    assert_int_equal(heard("status", "fine", text), NOTIFY_STATUS);
    assert_string_equal(text, "fine");
    assert_int_equal(heard("status", NULL, text), NOTIFY_NOTHING);
    assert_int_equal(heard("MAINPID", "1", text), NOTIFY_NOTHING);
    memset(longest, 'x', sizeof longest);
    longest[NOTIFY_TEXT] = '\0';
    assert_int_equal(heard("status", longest, text), NOTIFY_NOTHING);
}

/* A warning may have the name of somebody's guest. */
static void words_for_systemd_stay_one_line(void **state)
{
    (void)state;
    struct sockaddr_un a = {.sun_family = AF_UNIX};
    char text[64] = "";
    int fd = socket(AF_UNIX, SOCK_DGRAM, 0);
    snprintf(a.sun_path, sizeof a.sun_path, "%s/notify", base);
    assert_int_equal(bind(fd, (struct sockaddr *)&a, sizeof a), 0);
    setenv("NOTIFY_SOCKET", a.sun_path, 1);
    systemd_tell("STATUS", "fine\nWATCHDOG=trigger");
    unsetenv("NOTIFY_SOCKET");
    assert_true(recv(fd, text, sizeof text - 1, MSG_DONTWAIT) > 0);
    assert_string_equal(text, "STATUS=fine WATCHDOG=trigger");
    close(fd);
    unlink(a.sun_path);
}

static void folders_of_everybody_are_refused(void **state)
{
    (void)state;
    char why[256] = "";
    assert_int_equal(make_owned_folder("/tmp", 0700, "nobody", "nogroup", why, sizeof why),
                     VI_EINVAL);
    assert_int_equal(make_owned_folder("/", 0700, "nobody", "nogroup", why, sizeof why), VI_EINVAL);
    assert_int_equal(symlink("/etc", state_dir), 0);
    assert_int_equal(make_owned_folder(state_dir, 0700, "nobody", "nogroup", why, sizeof why),
                     VI_EIO);
    if (geteuid() == 0)
        assert_int_equal(make_owned_folder(run_dir, 0700, "no-such-user", "", why, sizeof why),
                         VI_ENOTFOUND);
}

static void root_is_given_up(void **state)
{
    (void)state;
    int status;
    if (geteuid() != 0)
        skip();
    pid_t pid = fork();
    if (pid == 0) {
        char why[256];
        if (peer_child_prepare("root", "root", why, sizeof why) != VI_EINVAL)
            _exit(1);
        if (peer_child_prepare("nobody", "nogroup", why, sizeof why))
            _exit(2);
        if (geteuid() == 0 || getegid() == 0 || setuid(0) == 0 || setgid(0) == 0)
            _exit(3);
        char line[128];
        unsigned long long caps = 1;
        FILE *f = fopen("/proc/self/status", "r");
        while (f && fgets(line, sizeof line, f))
            if (sscanf(line, "CapBnd: %llx", &caps) == 1 ||
                sscanf(line, "CapEff: %llx", &caps) == 1)
                if (caps)
                    _exit(4);
        _exit(f ? 0 : 5);
    }
    waitpid(pid, &status, 0);
    assert_int_equal(WEXITSTATUS(status), 0);
}

int main(int argc, char **argv)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test_setup_teardown(children_come_back, set_up, tear_down),
        cmocka_unit_test_setup_teardown(tenures_keep_the_delay_short, set_up, tear_down),
        cmocka_unit_test_setup_teardown(an_agent_that_hangs_is_replaced, set_up, tear_down),
        cmocka_unit_test_setup_teardown(a_killed_supervisor_leaves_no_children, set_up, tear_down),
        cmocka_unit_test_setup_teardown(a_second_one_ends, set_up, tear_down),
        cmocka_unit_test_setup_teardown(a_bad_configuration_ends_it, set_up, tear_down),
        cmocka_unit_test_setup_teardown(folders_of_everybody_are_refused, set_up, tear_down),
        cmocka_unit_test(root_is_given_up),
        cmocka_unit_test(words_are_read),
        cmocka_unit_test_setup_teardown(words_for_systemd_stay_one_line, set_up, tear_down),
    };
    if (argc == 3 && (!strcmp(argv[1], "agent") || !strcmp(argv[1], "peer")))
        return child(argv[1], argv[2]);
    return cmocka_run_group_tests(tests, NULL, NULL);
}
