/* Judges from a guest's figures what holds it back, and what its operator can do. Pure. */
#ifndef PEER_COMMANDS_GUEST_VERDICT_H
#define PEER_COMMANDS_GUEST_VERDICT_H

#include <stdbool.h>

#define VERDICT_NAME     80
#define VERDICT_TEXT     400
#define VERDICT_FINDINGS 5 /* the guest's memory, a cgroup's, CPU, disk and network */
#define VERDICT_NOTES    8

/* A figure that isn't known is 0, and a text "". CPU is in percent of one CPU. */
struct verdict_facts {
    char guest[VERDICT_NAME], environment[VERDICT_NAME]; /* as commands can name them */
    bool by_uuid;                       /* `guest` is that, which `xl` doesn't take */
    char host_option[2 * VERDICT_NAME]; /* the operator's own, with a blank after it */
    char state[VERDICT_NAME], reason[VERDICT_TEXT];
    bool measured, can_migrate;

    struct verdict_memory {
        bool reported, has_agent, thrashes, host_is_short;
        double mib, used_mib, max_mib;
        double stall_pct, reread_kib_s; /* refaults and swap-ins */
        double capped_kib_s;            /* those of cgroups at their own limit */
        double held_pct, hold_age_s, kill_age_s;
        char hold_scope[VERDICT_NAME];
        char why_no_balloon[VERDICT_TEXT], why_no_growth[VERDICT_TEXT];
    } memory;
    struct verdict_cpu {
        double vcpus, used_pct, wait_pct, cap_pct, host_pct;
        char wait_cause[VERDICT_NAME], wait_remedy[VERDICT_NAME]; /* if it waits beside idle CPUs */
    } cpu;
    struct verdict_lending {
        char home[VERDICT_NAME], lender[VERDICT_NAME]; /* of a visitor */
        double limit_pct;                /* for all guests of its home, if its cap is due to that */
        char visitors[VERDICT_TEXT / 2]; /* beside another guest */
        double visitors_pct;
    } lending;
    struct verdict_disk {
        bool saturated;
        double mib_s, wait_pct;
    } disk;
    struct verdict_network {
        bool watched, saturated;
        double sent_mib_s, received_mib_s;
        double environment_mib_s, environment_limit_mib_s, host_limit_mib_s; /* sent */
        char datapath[VERDICT_NAME], datapath_remedy[VERDICT_TEXT / 2]; /* if it can't keep up */
    } network;
};

enum verdict_cause {
    CAUSE_UNKNOWN,
    CAUSE_NOTHING,
    CAUSE_MEMORY,
    CAUSE_CPU,
    CAUSE_DISK,
    CAUSE_NETWORK,
    CAUSE_NOT_RUNNING
};

struct verdict_finding {
    enum verdict_cause cause;
    char text[VERDICT_TEXT];
    char remedy[VERDICT_TEXT], command[VERDICT_TEXT]; /* "": there is none */
};

struct guest_verdict {
    unsigned n_findings, n_notes;
    struct verdict_finding findings[VERDICT_FINDINGS]; /* at least one; the first matters most */
    char notes[VERDICT_NOTES][VERDICT_TEXT]; /* what can't be known, and what else may matter */
};

void verdict_judge(const struct verdict_facts *f, struct guest_verdict *v);
const char *verdict_cause_name(enum verdict_cause cause);

#endif
