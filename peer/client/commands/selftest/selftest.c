/* `violin selftest`: its options, and the order of its steps. */
#include <ctype.h>
#include <sodium.h>
#include <unistd.h>

#include "peer/base/array.h"
#include "peer/base/err.h"
#include "peer/base/file.h"
#include "peer/base/version.h"
#include "peer/client/commands/backup/tar.h"
#include "peer/client/commands/selftest/internal.h"

#define USUAL_MIB     256
#define LEAST_MIB     128
#define MOST_MIB      (64 * 1024)
#define KERNEL_MIB    96
#define UNITS_A_MIB   (SELFTEST_MIB / PATTERN_UNIT)
#define CONSOLE_BYTES 2000

#define STEP(t, name, work) (selftest_step_begin(t, name), selftest_step_end(t, work))

volatile sig_atomic_t selftest_signal;

static void on_signal(int number)
{
    selftest_signal = number;
}

/* A second signal ends the command at once, and the peer cleans up alone. */
static void catch_signals(void)
{
    static const int ending[] = {SIGINT, SIGTERM, SIGHUP};
    const struct sigaction once = {.sa_handler = on_signal, .sa_flags = (int)SA_RESETHAND};
    struct sigaction before;

    for (unsigned i = 0; i < ARRAY_SIZE(ending); i++)
        if (!sigaction(ending[i], NULL, &before) && before.sa_handler != SIG_IGN)
            sigaction(ending[i], &once, NULL);
    signal(SIGCHLD, SIG_DFL);
}

static unsigned less_an_eighth(unsigned mib)
{
    return mib - mib / 8;
}

/* The pattern must fit beside the kernel and its tables while the guest is ballooned down. */
static struct workload_plan plan_for(unsigned mib)
{
    uint64_t seed, pattern_mib = less_an_eighth(less_an_eighth(mib) - KERNEL_MIB);

    randombytes_buf(&seed, sizeof seed);
    return (struct workload_plan){{PATTERN_MEMORY, seed, pattern_mib * UNITS_A_MIB},
                                  {PATTERN_DISK, seed, SELFTEST_DISK_MIB * UNITS_A_MIB}};
}

/* Each host sends the guest once, and receives it once. */
static bool exercise_guest(struct selftest *t)
{
    bool ok = STEP(t, "boot", selftest_boot(t)) &&
              STEP(t, "balloon", selftest_balloon(t, less_an_eighth(t->mib)));

    for (unsigned i = 1; ok && t->n_hosts > 1 && i <= t->n_hosts; i++)
        ok = STEP(t, "migrate", selftest_migrate(t, t->host[i % t->n_hosts]));
    return ok && STEP(t, "balloon", selftest_balloon(t, t->mib)) &&
           STEP(t, "backup", selftest_back_up(t));
}

static void keep_console(struct selftest *t)
{
    char text[CONSOLE_BYTES];
    size_t len = 0;
    if (t->simulated || selftest_signal || !selftest_run(t, "guest", "console", t->guest))
        return;

    off_t size = lseek(t->output, 0, SEEK_END);
    ssize_t n =
        pread(t->output, text, sizeof text, size > CONSOLE_BYTES ? size - CONSOLE_BYTES : 0);
    for (ssize_t i = 0; i < n; i++)
        if (text[i] == '\n' || (isascii(text[i]) && isprint(text[i])))
            text[len++] = text[i];
    json_object_set_new(t->report, "console", json_stringn(text, len));
}

static bool play(struct selftest *t)
{
    bool is_prepared =
        STEP(t, "hosts", selftest_find_hosts(t)) && STEP(t, "prepare", selftest_prepare(t));
    bool passed = is_prepared && exercise_guest(t);

    if (is_prepared && !passed)
        keep_console(t);
    return t->name[0] && STEP(t, "cleanup", selftest_clean_up(t)) && passed;
}

static void release(struct selftest *t)
{
    if (t->kernel.file)
        fclose(t->kernel.file);
    if (t->ramdisk.file)
        fclose(t->ramdisk.file);
    file_close(t->link.listener);
    file_close(t->output);
    cli_disconnect(&t->lease);
    json_decref(t->answer);
    json_decref(t->report);
}

/* Also names what earlier tests have left. Returns an exit status. */
static int ask_peer(struct cli_client *c)
{
    msgpack_object r;
    int err = cli_call(c, "selftest.list", NULL, &r);
    if (err)
        return err;

    for (const msgpack_object *test = NULL; cli_each(&r, &test);)
        if (cli_is_true(test, "over"))
            fprintf(stderr, "violin: the earlier test %s isn't removed yet (%s)\n",
                    cli_text(test, "name"), cli_text(test, "waits_for"));
    return CLI_OK;
}

static int do_selftest(struct cli_client *c, struct args *a)
{
    struct selftest t = {.c = c, .a = a, .output = -1, .link = {.listener = -1, .fd = -1}};
    uint64_t mib = USUAL_MIB;

    if (!cli_amount("`--memory`", a->memory, "MiB", LEAST_MIB, MOST_MIB, &mib))
        return CLI_USAGE;
    for (unsigned i = 0; i < a->n; i++)
        if (!a->arg[i][0])
            return cli_usage("a host's name is empty: `violin members` shows the names");
    int status = tar_load() ? ask_peer(c) : CLI_FAILED;
    if (status)
        return status;

    t.mib = (unsigned)mib;
    t.plan = plan_for(t.mib);
    t.report = json_pack("{ss si s[] s[]}", "version", violin_version(), "memory_mib", (int)mib,
                         "hosts", "steps");
    cli_client_init(&t.lease, c->path);
    catch_signals();

    status = selftest_conclude(&t, play(&t));
    release(&t);
    return status;
}

static const struct cli_option options[] = {
    CLI_VALUE("memory", 'M', "MIB", memory,
              "Memory of the guest, in MiB or like 4G, from 128M to 64G; the default is 256."),
    CLI_VALUE("kernel", 0, "FILE", kernel,
              "The file of this host's running kernel; the default is /boot/vmlinuz-RELEASE."),
    CLI_VALUE("append", 0, "TEXT", append, "Add this to the command line of the guest's kernel."),
    {0}};

const struct cli_command cli_selftest_commands[] = {
    {.name = "selftest",
     .args = "[HOST...]",
     .only_here = true,
     .what = "Test these hosts with a small throw-away guest.",
     .text = "The guest boots this host's kernel on the first HOST. It rewrites and checks its "
             "memory and a disk, and holds a TCP connection to the command. Meanwhile it is "
             "ballooned, migrated through the hosts and back, and backed up.\n"
             "Without HOST, the command takes up to 20 members that are alive and not drained. It "
             "prints a line for each step, with downtime and speed. Use `--json` for a bug "
             "report.\n"
             "No other guest is touched. This host's peer removes all that the test has made, also "
             "after Ctrl-C or a crash.",
     .options = options,
     .fails = "a step has failed, or the test was interrupted",
     .ask = do_selftest},
    {.name = NULL}};
