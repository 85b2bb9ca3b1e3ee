/* `violin guest set` and `violin guest eject`. */
#include <stdio.h>
#include <string.h>

#include "peer/base/text.h"
#include "peer/client/commands/internal.h"
#include "peer/common/keeper/settings.h"

/* ---- set ---- */

static void print_change(const char *guest, const msgpack_object *change)
{
    bool memory = cli_text_is(change, "setting", "memory_mib");
    bool maximum = cli_text_is(change, "setting", "max_mib");
    bool minimum = cli_text_is(change, "setting", "min_mib");
    char value[48];

    cli_format_value(cli_get(change, "value"), memory || maximum || minimum ? CLI_MIB : CLI_TEXT,
                     value, sizeof value);
    if (minimum && cli_get_number(change, "value", 0) < 1)
        strcpy(value, "as its environment or host says");
    printf("%s: %s %s, %s%s%s\n", guest,
           memory                                    ? "memory"
           : maximum                                 ? "maximum memory"
           : minimum                                 ? "minimum memory"
           : cli_text_is(change, "setting", "vcpus") ? "CPUs"
                                                     : "after a crash",
           value, cli_is_true(change, "at_once") ? "at once" : "from its next start",
           cli_get(change, "why") ? ": " : "",
           cli_get(change, "why") ? cli_text(change, "why") : "");
}

/* False: it is another change. */
static bool print_start_change(const char *guest, const msgpack_object *change)
{
    double n = cli_get_number(change, "value", 0);

    if (cli_text_is(change, "setting", "autostart"))
        printf("%s: autostart %s\n", guest, cli_text(change, "value"));
    else if (cli_text_is(change, "setting", "start_order") && n > 0)
        printf("%s: start order %.0f\n", guest, n);
    else if (cli_text_is(change, "setting", "start_order"))
        printf("%s: no start order, so its environment's priority decides\n", guest);
    else if (cli_text_is(change, "setting", "start_delay_s"))
        printf("%s: later guests start %.0f s after it\n", guest, n);
    else
        return false;
    return true;
}

static void print_changes(const char *guest, const msgpack_object *r)
{
    bool later = false;
    for (const msgpack_object *change = NULL; cli_each(cli_get(r, "changes"), &change);) {
        if (!print_start_change(guest, change))
            print_change(guest, change);
        later |= !cli_is_true(change, "at_once");
    }

    if (later && !cli_is_true(r, "off"))
        printf(
            "A reboot isn't a start: use `violin guest stop %s`, then `violin guest start %s`.\n",
            guest, guest);
    if (!cli_is_true(r, "made"))
        printf("From now on Violin starts %s, with these settings. Its file isn't changed.\n",
               guest);
}

static bool read_delay(const char *text, uint64_t *seconds)
{
    bool is_zero = text && (!strcmp(text, "0") || !strcmp(text, "0s"));

    if (!is_zero && !cli_duration("`--start-delay`", text, 1, seconds))
        return false;
    if (*seconds > GUEST_DELAY_MAX)
        (void)cli_usage("`--start-delay` can be %d minutes at most", GUEST_DELAY_MAX / 60);
    return *seconds <= GUEST_DELAY_MAX;
}

int cli_guest_set(struct cli_client *c, struct args *a)
{
    struct cli_numbers n = CLI_NUMBERS_OF(c, "guest.set");
    uint64_t delay_s = 0;
    bool says_start = a->autostart || a->start_order || a->start_delay;
    msgpack_object r;
    int err;

    if (!read_delay(a->start_delay, &delay_s))
        return CLI_USAGE;
    if (!a->memory && !a->max_memory && !a->vcpus && !a->on_crash && !a->min_memory && !says_start)
        return cli_usage("set what? Use `--memory`, `--min-memory`, `--max-memory`, `--vcpus`, "
                         "`--on-crash`, `--autostart`, `--start-order` or `--start-delay`");

    const struct cli_param *p = CLI_PARAMS(
        P_TEXT("guest", a->arg[0]),
        cli_number_param(&n, "memory_mib", "`--memory`", a->memory, GUEST_MIB_MIN),
        cli_number_param(&n, "max_mib", "`--max-memory`", a->max_memory, GUEST_MIB_MIN),
        cli_number_param(&n, "vcpus", "`--vcpus`", a->vcpus, 1), P_TEXT("on_crash", a->on_crash),
        cli_number_param(&n, "min_mib", "`--min-memory`", a->min_memory, 0),
        P_FLAG("force", a->force), P_TEXT("autostart", a->autostart),
        cli_number_param(&n, "start_order", "`--start-order`", a->start_order, 0),
        P_NUMBER_IF(a->start_delay, "start_delay_s", delay_s));
    if ((err = n.is_wrong ? CLI_USAGE : cli_begin(c, "guest.set", p, &r)))
        return err;

    cli_print_doubts(&r);
    if (a->json)
        cli_json(&r, true);
    else
        print_changes(a->arg[0], &r);
    return CLI_OK;
}

const struct cli_option cli_guest_set_options[] = {
    CLI_VALUE("memory", 'M', "MIB", memory,
              "Its memory, in MiB or like 512M or 2G. Mode `auto` may give it more, but less only "
              "with a `min-memory`."),
    CLI_VALUE("min-memory", 0, "MIB", min_memory,
              "Let it lend idle memory down to this size. With 0, its environment's or its host's "
              "`min-memory` counts."),
    CLI_VALUE("max-memory", 0, "MIB", max_memory,
              "Memory to which it can grow. Without this option, it rises with `--memory` if it "
              "must. An HVM guest whose maximum was its memory stays so."),
    CLI_VALUE("vcpus", 0, "N", vcpus, "Its virtual CPUs."),
    CLI_CHOICE("on-crash", 0, "ACTION", on_crash,
               "What happens when it crashes: destroy, restart or preserve.",
               "destroy restart preserve"),
    CLI_CHOICE("autostart", 0, "WHETHER", autostart,
               "With `no`, only `violin guest start` starts it: not its host's boot, `env start` "
               "or a failover. With `yes`, it starts at a boot whatever `start-guests` says, "
               "unless you have stopped it. `default` removes the setting.",
               "yes no default"),
    CLI_VALUE("start-order", 0, "N", start_order,
              "Its place at a host's boot, at `env start` and in a failover, from 1 (first) to "
              "999. With 0 it has none, and follows the others by its environment's priority."),
    CLI_VALUE("start-delay", 0, "TIME", start_delay,
              "How long later guests wait after it has started, like 30s or 2m."),
    CLI_FLAG("force", 'F', force,
             "Set less memory than it seems to need, or more than any host has."),
    {0}};

/* ---- eject ---- */

int cli_guest_eject(struct cli_client *c, struct args *a)
{
    msgpack_object r;
    int err = cli_begin(c, "guest.eject", CLI_PARAM("guest", a->arg[0]), &r);
    if (err)
        return err;

    cli_print_doubts(&r);
    if (a->json)
        cli_json(&r, true);
    else
        printf("%s: %s\n", cli_text(&r, "name"),
               cli_is_true(&r, "ejected") ? "its disc is ejected" : "it has no disc");
    return CLI_OK;
}
