/* The agent's command line. */
#include <getopt.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "deploy/guest/agent/agent.h"

static const char usage[] =
    "usage: violin-report [OPTION...] [SECONDS]\n"
    "Tells the Xen host about this guest's memory every SECONDS (5; from 0.1 to 3600),\n"
    "and at once when programs take or free much of it.\n"
    "\n"
    "  --hold=WHAT      what waits while memory arrives: `cgroups` that grow (the default),\n"
    "                   the whole `guest`, or `none`\n"
    "  --overcommit     allow one allocation beyond the present memory, and kill a process\n"
    "                   that fills one beyond the guest's maximum\n"
    "  --no-overcommit  leave vm.overcommit_memory alone (the default)\n"
    "  --no-hotplug     don't bring hotplugged memory online\n"
    "  --no-priority    don't raise the priority of the agent and of the balloon's threads\n"
    "  --report-only    change nothing in the guest\n"
    "  --undo           undo what a killed agent has left, and exit\n"
    "\n"
    "usage: violin-report --freeze | --thaw\n"
    "A second agent, which makes the host's snapshots, backups and restore points consistent.\n"
    "\n"
    "  --freeze         whenever the host asks, run the hooks in /etc/violin-freeze.d, and\n"
    "                   freeze the file systems for less than 10 seconds\n"
    "  --thaw           thaw what a killed agent has left frozen, and exit\n";

enum {
    HELP = 'h',
    HOLD = 256,
    ALLOW_OVERCOMMIT,
    NO_OVERCOMMIT,
    NO_HOTPLUG,
    NO_PRIORITY,
    REPORT_ONLY,
    UNDO,
    FREEZE,
    THAW
};

static const struct option known[] = {
    {"help", no_argument, NULL, HELP},
    {"hold", required_argument, NULL, HOLD},
    {"overcommit", no_argument, NULL, ALLOW_OVERCOMMIT},
    {"no-overcommit", no_argument, NULL, NO_OVERCOMMIT},
    {"no-hotplug", no_argument, NULL, NO_HOTPLUG},
    {"no-priority", no_argument, NULL, NO_PRIORITY},
    {"report-only", no_argument, NULL, REPORT_ONLY},
    {"undo", no_argument, NULL, UNDO},
    {"freeze", no_argument, NULL, FREEZE},
    {"thaw", no_argument, NULL, THAW},
    {NULL, 0, NULL, 0},
};

/* `why` is NULL if getopt has said it. */
static _Noreturn void refuse(const char *why)
{
    if (why)
        agent_log("%s", why);
    fputs(usage, stderr);
    exit(2);
}

static enum hold_scope parse_hold(const char *word)
{
    if (!strcmp(word, "cgroups"))
        return HOLD_CGROUPS;
    if (!strcmp(word, "guest"))
        return HOLD_GUEST;
    if (!strcmp(word, "none"))
        return HOLD_NOTHING;
    refuse("--hold takes cgroups, guest or none");
}

static vi_time parse_period(const char *word)
{
    char *end;
    double seconds = strtod(word, &end);

    if ((*end && strcmp(end, "s") != 0) || !(seconds >= 0.1 && seconds <= 3600))
        refuse("SECONDS must be a number from 0.1 to 3600");
    return (vi_time)(seconds * VI_SEC);
}

struct options options_parse(int argc, char **argv)
{
    struct options o = {.hold = HOLD_CGROUPS, .hotplug = true, .priority = true};
    bool only_reports = false;

    for (int option; (option = getopt_long(argc, argv, "h", known, NULL)) != -1;) {
        switch (option) {
        case HELP: fputs(usage, stdout); exit(0);
        case HOLD: o.hold = parse_hold(optarg); break;
        case ALLOW_OVERCOMMIT: o.overcommit = true; break;
        case NO_OVERCOMMIT: o.overcommit = false; break;
        case NO_HOTPLUG: o.hotplug = false; break;
        case NO_PRIORITY: o.priority = false; break;
        case REPORT_ONLY: only_reports = true; break;
        case UNDO: o.only_undoes = true; break;
        case FREEZE: o.freezes = true; break;
        case THAW: o.only_thaws = true; break;
        default: refuse(NULL);
        }
    }
    if ((o.freezes || o.only_thaws) && argc > 2)
        refuse("--freeze and --thaw stand alone: start another agent for the reports");
    if (only_reports)
        o = (struct options){.hold = HOLD_NOTHING, .only_undoes = o.only_undoes};
    if (o.hold == HOLD_GUEST && !o.priority)
        refuse("--hold=guest works by priorities, so it excludes --no-priority");
    if (argc - optind > 1)
        refuse("there is more than one SECONDS");

    o.period = optind < argc ? parse_period(argv[optind]) : 5 * VI_SEC;
    return o;
}
