/* One program has several roles. This file reads the options before the command, and starts the
 * role.
 *
 *   violin peer          the supervisor, as root; it starts the agent, the peer and the hooks
 *   violin agent         the agent, as root
 *   violin peer-child    the peer, without privileges
 *   violin agent-unit    the supervisor of the agent alone, for violin-agent.service
 *   violin peer-unit     the peer, for violin.service, which confines it
 *   violin hooks         runs the operator's hooks on events, without privileges
 *   violin stream-check  checks a migration stream; the agent starts it
 *   violin soft-reset    lets a guest go on after its kexec; the agent starts it
 *   violin pygrub        lends a guest's disk to pygrub; libxl starts it
 *   anything else        a command of the table in peer/client/cli/ */
#include <errno.h>
#include <fcntl.h>
#include <getopt.h>
#include <malloc.h>
#include <signal.h>
#include <sodium.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/prctl.h>
#include <sys/resource.h>
#include <unistd.h>

#include "peer/daemon/methods.h"
#include "peer/root/agent/agent.h"
#include "peer/base/log.h"
#include "peer/base/systemd.h"
#include "peer/base/trace.h"
#include "peer/client/cli/command.h"
#include "peer/common/config/config.h"
#include "peer/daemon/guests/standalone.h"
#include "peer/daemon/peer.h"
#include "peer/client/setup/setup.h"
#include "peer/root/supervisor/supervisor.h"
#include "peer/base/version.h"
#include "peer/client/watch/watch.h"
#include "xen/libxl/backend.h"
#include "xen/stream/check.h"

/* Reads the configuration and sets the log's level. 0, or an exit status with the reason printed.
 */
static int load(const char *config_file, struct config *c)
{
    char why[600] = "";
    if (config_load(c, config_file, why, sizeof why)) {
        supervisor_fails(why);
        return EXIT_CONFIGURATION;
    }
    (void)vi_log_level(c->log_level);
    return 0;
}

/* Is this host in a domain? *wait: not yet, but systemd runs this process, which then waits. */
static int check_member(const struct config *c, bool *wait)
{
    char why[CONFIG_TEXT + 200];
    *wait = false;
    if (setup_is_member(c->state_dir))
        return 0;
    snprintf(why, sizeof why,
             "this host is in no domain yet (%s): run `violin init --domain NAME` on the first "
             "host, and `violin join TOKEN` on every other",
             c->state_dir);
    *wait = systemd_listens();
    if (!*wait) {
        supervisor_fails(why);
        return EXIT_CONFIGURATION;
    }
    vi_log(VI_LOG_WARN, "supervisor", "%s", why);
    return 0;
}

static int supervise(const char *config_file, bool own_unit)
{
    struct config c;
    bool wait = false;
    int err = load(config_file, &c);
    if (!err && !own_unit)
        err = check_member(&c, &wait);
    if (err)
        return err;
    config_print_doubts(&c, stderr);
    const char *const agent_argv[] = {"violin", "-c", config_file, "agent", NULL};
    const char *const peer_argv[] = {"violin", "-c", config_file, "peer-child", NULL};
    const char *const hooks_argv[] = {"violin", "-c", config_file, "hooks", NULL};
    struct supervisor_options o = {.agent_argv = agent_argv,
                                   .peer_argv = peer_argv,
                                   .hooks_argv = hooks_argv,
                                   .config_file = config_file,
                                   .state_dir = c.state_dir,
                                   .run_dir = c.run_dir,
                                   .user = c.user,
                                   .group = c.group,
                                   .own_unit = own_unit,
                                   .simulated = !strcmp(c.hypervisor, "simulated"),
                                   .wait_for_domain = wait};
    return supervisor_main(&o);
}

static int run_supervisor(const char *config_file)
{
    return supervise(config_file, false);
}

/* Gives each process a name of its own in ps and top. */
static void name_process(const char *name)
{
    (void)prctl(PR_SET_NAME, name);
    trace_on_crash(name);
}

static int run_agent(const char *config_file)
{
    struct config c;
    struct allowed allowed;
    int err = load(config_file, &c);
    if (err)
        return err;
    /* The agent trims its heap, but malloc_trim() leaves the top of each further arena alone. */
    (void)mallopt(M_ARENA_MAX, 1);
    name_process("violin-agent");
    if (config_image_cache(&c))
        return EXIT_CONFIGURATION; /* the peer finds the same, and logs why */
    config_allows(&c, c.image_cache, &allowed);
    struct agent_options o = {.run_dir = c.run_dir,
                              .hypervisor = c.hypervisor,
                              .simulated_dir = c.simulated_dir,
                              .simulated_limbo = c.simulated_limbo[0] ? c.simulated_limbo : NULL,
                              .outside_bridge = c.outside_bridge[0] ? c.outside_bridge : NULL,
                              .allowed = &allowed,
                              .config_file = config_file,
                              .disk_folder = c.disk_folder[0] ? c.disk_folder : NULL,
                              .user = c.user,
                              .state_dir = c.agent_dir,
                              .no_watchdog = !strcmp(c.watchdog, "no"),
                              .power_off = config_power_off(&c),
                              .power_on = c.power_on[0] ? c.power_on : NULL,
                              .arms_card = config_arms_card(&c),
                              .control_fd = AGENT_CONTROL_FD};
    return agent_main(&o);
}

/* If the kernel makes a group of each session, nice values count only within the group, and the
 * group has one of its own (sched(7), "autogroup"). So both are set. */
static void set_priority(long nice)
{
    FILE *f;
    if (setpriority(PRIO_PROCESS, 0, (int)nice))
        fprintf(stderr, "violin: the nice value of the peer can't be set: %s\n", strerror(errno));
    f = fopen("/proc/self/autogroup", "we");
    if (!f)
        return;
    fprintf(f, "%ld", nice);
    if (fclose(f))
        fprintf(stderr, "violin: the nice value of the peer's group can't be set: %s\n",
                strerror(errno));
}

static int run_peer_child(const char *config_file, bool own_unit)
{
    struct config c;
    char why[400];
    int agent_fd = PEER_CHILD_LINK_FD, word_fd = PEER_CHILD_WORD_FD;
    int err = load(config_file, &c);
    if (err)
        return err;
    bool wait = false;
    if (own_unit && (err = check_member(&c, &wait)))
        return err;
    if (wait)
        supervisor_wait_for_domain(c.state_dir);
    if (own_unit && peer_child_connect(c.run_dir, &agent_fd, &word_fd, why, sizeof why)) {
        supervisor_fails(why);
        return EXIT_FAILURE;
    }
    /* Many tables are large and nearly empty. With mappings of their own they take up only what
     * they use, which glibc stops doing once it has freed such a mapping. */
    (void)mallopt(M_MMAP_THRESHOLD, 128 << 10);
    name_process("violin-peer");
    if (geteuid() == 0 && c.peer_nice)
        set_priority(c.peer_nice);
    if (peer_child_prepare(c.user, c.group, why, sizeof why)) {
        (own_unit ? supervisor_fails : vi_log_fatal)(why);
        return EXIT_CONFIGURATION;
    }
    return daemon_main(&c, agent_fd, word_fd);
}

static int run_hooks(const char *config_file)
{
    struct config c;
    int err = load(config_file, &c);
    if (err)
        return err;
    name_process("violin-hooks");
    return watch_hooks(&c);
}

static int dispatch(const struct cli_context *x, int argc, char **argv)
{
    const char *command = argv[0];
    if (!strcmp(command, "agent"))
        return run_agent(x->config_file);
    if (!strcmp(command, "peer-child"))
        return run_peer_child(x->config_file, false);
    if (!strcmp(command, "agent-unit"))
        return supervise(x->config_file, true);
    if (!strcmp(command, "peer-unit"))
        return run_peer_child(x->config_file, true);
    if (!strcmp(command, "hooks"))
        return run_hooks(x->config_file);
    if (!strcmp(command, "stream-check"))
        return stream_check_command(argc, argv);
    if (!strcmp(command, "soft-reset") && argc == 2)
        return hypervisor_libxl_soft_reset_main(argv[1]);
    if (!strcmp(command, "pygrub") && argc > 2)
        return hypervisor_libxl_pygrub_main(argc - 1, argv + 1);
    return cli_run(x, argc, argv);
}

/* If the program is started without standard output, as with `>&-`, its first socket must not take
 * that place. What is written there then fails. */
static void keep_places(void)
{
    for (int fd = 0; fd < 3; fd++)
        if (fcntl(fd, F_GETFD) < 0 && open("/dev/null", fd ? O_RDONLY : O_WRONLY) != fd)
            _exit(CLI_FAILED);
}

#ifndef VIOLIN_COMMIT /* the Makefile sets it */
#define VIOLIN_COMMIT ""
#endif

int main(int argc, char **argv)
{
    static const struct option options[] = {{"config", required_argument, NULL, 'c'},
                                            {"socket", required_argument, NULL, 's'},
                                            {"host", required_argument, NULL, 'H'},
                                            {"help", no_argument, NULL, 'h'},
                                            {"h", no_argument, NULL, 'h'}, /* stays short for it */
                                            {"version", no_argument, NULL, 'V'},
                                            {NULL, 0, NULL, 0}};
    struct cli_context x = {
        .run_peer = run_supervisor, .stored_files = standalone_of_store, .methods = methods};
    int opt;
    violin_built_from(VIOLIN_COMMIT);
    opterr = 0;
    keep_places();
    if (sodium_init() < 0) {
        fprintf(stderr, "violin: libsodium can't be set up\n");
        return CLI_FAILED;
    }
    signal(SIGPIPE, SIG_IGN);
    while ((opt = getopt_long(argc, argv, "+:c:s:H:hV", options, NULL)) != -1) {
        switch (opt) {
        case 'c': cli_take_value("config", &x.config_file, optarg); break;
        case 's': cli_take_value("socket", &x.socket, optarg); break;
        case 'H':
            if (!optarg[0])
                return cli_usage("`--host` needs the name of a member");
            cli_take_value("host", &x.host, optarg);
            break;
        case 'h': cli_help(stdout); return cli_finish(CLI_OK);
        case 'V': printf("violin %s\n", violin_version()); return cli_finish(CLI_OK);
        default:
            fprintf(stderr, "violin: `%s` is not an option%s: `violin help` lists them\n",
                    argv[optind - 1], opt == ':' ? " without a value" : " before the command");
            return CLI_USAGE;
        }
    }
    if (optind >= argc) {
        cli_help(stderr);
        return CLI_USAGE;
    }
    if (!x.config_file)
        x.config_file = CONFIG_FILE;
    return dispatch(&x, argc - optind, argv + optind);
}
