/* Boots, balloons and migrates the self-test's guest. Each step ends with the guest's own check. */
#include <math.h>
#include <string.h>

#include "peer/client/commands/selftest/internal.h"

#define BALLOON_S         120
#define BALLOON_LOOK_S    1
#define BALLOON_SLACK_MIB 2 /* Xen counts some pages that aren't the guest's memory */

/* `violin env create` can't choose the host, so this calls its method. */
static bool create_guest(struct selftest *t)
{
    char disks[SELFTEST_TEXT], command_line[CLI_TEXT_MAX];
    msgpack_object r;

    snprintf(disks, sizeof disks, "disk=%u", SELFTEST_DISK_MIB);
    snprintf(command_line, sizeof command_line, "console=hvc0 quiet %s",
             t->a->append ? t->a->append : "");
    const struct cli_param *p = CLI_PARAMS(
        P_TEXT("name", t->name), P_FLAG("add", true), P_NUMBER("guests", 1),
        P_TEXT("host", t->host[0]), P_TEXT("kernel", t->kernel.hash),
        P_TEXT("ramdisk", t->ramdisk.hash), P_TEXT("cmdline", command_line),
        P_NUMBER("memory_mib", t->mib), P_NUMBER("max_mib", t->mib), P_TEXT("disks", disks),
        P_TEXT("on_reboot", "destroy"), P_TEXT("on_crash", "preserve"));

    t->c->quiet = true;
    if (cli_begin(t->c, "env.make", p, &r))
        return selftest_fail(t, "%s", t->c->error);
    return selftest_run(t, "operation", "wait", t->c->operation);
}

bool selftest_boot(struct selftest *t)
{
    selftest_say(t, "on %s, with %u MiB and a disk of %u MiB", t->host[0], t->mib,
                 SELFTEST_DISK_MIB);
    return create_guest(t) && selftest_hear(t) && selftest_check(t);
}

static bool await_balloon(struct selftest *t, unsigned mib)
{
    double until = cli_seconds_now() + BALLOON_S;

    while (selftest_rest(t, BALLOON_LOOK_S) && selftest_run(t, "explain", t->guest, "--json")) {
        const json_t *guest = json_object_get(json_object_get(t->answer, "conditions"), "guest");
        double has_mib = selftest_number(guest, "memory_mib");

        selftest_figure(t, "memory_mib", has_mib);
        if (fabs(has_mib - mib) <= BALLOON_SLACK_MIB)
            return true;
        if (cli_seconds_now() > until)
            return selftest_fail(t, "the guest still has %.0f MiB", has_mib);
    }
    return false;
}

bool selftest_balloon(struct selftest *t, unsigned mib)
{
    char memory[SELFTEST_TEXT];

    snprintf(memory, sizeof memory, "%uM", mib);
    selftest_say(t, "%s to %u MiB", mib < t->mib ? "down" : "up", mib);
    return selftest_run(t, "guest", "set", t->guest, "--memory", memory, "--min-memory", memory,
                        "--force") &&
           await_balloon(t, mib) && selftest_check(t);
}

/* The destination gets the images first, so that their time isn't taken for the migration's. */
static bool send_images(struct selftest *t, const char *to)
{
    return selftest_run_on(t, to, SELFTEST_WORDS("image", "fetch", t->kernel.hash)) &&
           selftest_run_on(t, to, SELFTEST_WORDS("image", "fetch", t->ramdisk.hash));
}

static void say_figures(struct selftest *t, const json_t *handover, double seconds)
{
    double bytes = selftest_number(handover, "bytes") + selftest_number(handover, "disk_bytes");
    double downtime_s = selftest_number(handover, "pause_s");

    selftest_figure(t, "bytes_per_s", bytes / seconds);
    selftest_say(t, ": %.0f MiB at %.1f MiB/s", bytes / SELFTEST_MIB,
                 bytes / SELFTEST_MIB / seconds);
    if (json_object_get(handover, "pause_s")) {
        selftest_figure(t, "pause_s", downtime_s);
        selftest_say(t, ", downtime %.0f ms", 1000 * downtime_s);
    }
    if (!t->simulated) {
        selftest_figure(t, "silence_s", t->link.longest_silence);
        selftest_say(t, ", silent for %.0f ms", 1000 * t->link.longest_silence);
    }
}

/* With `--force`, the disk may lose a property such as encryption, which it doesn't need. */
bool selftest_migrate(struct selftest *t, const char *to)
{
    selftest_say(t, "to %s", to);
    if (!send_images(t, to))
        return false;

    double began = cli_seconds_now();
    t->link.longest_silence = 0;
    bool has_moved = selftest_run(t, "migrate", t->guest, to, "--force", "--json");
    double seconds = cli_seconds_now() - began;

    json_object_set(t->step, "handover", t->answer);
    if (!has_moved || !selftest_hear(t))
        return false;
    say_figures(t, t->answer, seconds);
    return selftest_check(t);
}
