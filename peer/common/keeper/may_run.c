/* See may_run.h. */
#include "peer/common/keeper/may_run.h"

/* Two writers destroy a disk at once. */
static enum run_verdict by_writers(const struct run_facts *f)
{
    switch (f->writers) {
    case WRITERS_UNKNOWN: return RUN_ASK_WRITERS;
    case WRITERS_OTHER: return RUN_OTHER_WRITER;
    case WRITERS_SUPERSEDED: return RUN_SUPERSEDED;
    case WRITERS_SILENT: return f->vouched || f->takeover ? RUN_YES : RUN_HOST_SILENT;
    default: return RUN_YES;
    }
}

enum run_verdict may_run_here(const struct run_facts *f)
{
    /* The witnesses have given the guest to this host, and have waited for the old one's fence.
     * This may be the only host with its disks, so it starts even during a shutdown. */
    if (f->takeover)
        return f->leased ? by_writers(f) : RUN_NO_LEASE;

    if (f->migrating)
        return RUN_MIGRATING;
    if (f->restoring)
        return RUN_RESTORING;
    if (!f->owned)
        return RUN_NOT_OWNED;
    if (f->host_shuts_down)
        return RUN_HOST_SHUTS_DOWN;
    if (f->host_is_copy)
        return RUN_HOST_IS_COPY;
    if (f->recovered)
        return RUN_RECOVERED;
    if (!f->network)
        return RUN_NO_NETWORK;
    if (!f->leased)
        return RUN_NO_LEASE;
    if (f->asks_receivers)
        return RUN_ASK_RECEIVERS;

    /* This host's store may be from an old backup, or somebody has started the guest elsewhere
     * while this host was off. */
    if (f->elsewhere == ELSEWHERE_UNKNOWN)
        return RUN_ASK_OTHERS;
    return f->elsewhere == ELSEWHERE_YES ? RUN_ELSEWHERE : by_writers(f);
}

static const struct {
    enum guest_reason reason;
    const char *text;
} verdicts[] = {
    [RUN_YES] = {REASON_NONE, ""},
    [RUN_NOT_OWNED] = {REASON_ELSEWHERE, "it belongs to another host"},
    [RUN_MIGRATING] = {REASON_UNDECIDED,
                       "its migration to another host isn't decided: see `violin handover list`"},
    [RUN_RESTORING] = {REASON_DISK_IN_USE, "a restore is replacing its disks"},
    [RUN_HOST_SHUTS_DOWN] = {REASON_HOST_SHUTDOWN, "this host shuts down"},
    [RUN_HOST_IS_COPY] = {REASON_DUPLICATE,
                          "this host is a copy, and the guest belongs to the original"},
    [RUN_NO_NETWORK] = {REASON_NO_NETWORK,
                        "its environment has no bridge on this host yet; if that was removed, "
                        "see `violin guest file --here`"},
    [RUN_NO_LEASE] = {REASON_NO_QUORUM, "its witnesses don't let it run here yet"},
    [RUN_RECOVERED] = {REASON_RECOVERED, "it was recovered from a replica, and would run twice: "
                                         "choose a copy with `violin env recover`, or use `violin "
                                         "guest start --yes`"},
    [RUN_ASK_RECEIVERS] = {REASON_ASKING_HOSTS, "its receivers are asked whether it was recovered"},
    [RUN_ASK_OTHERS] = {REASON_ASKING_HOSTS, "the other hosts are asked whether they have it"},
    [RUN_ELSEWHERE] = {REASON_ELSEWHERE, "another host has it"},
    [RUN_ASK_WRITERS] = {REASON_ASKING_HOSTS, "the other hosts are asked who has its disks"},
    [RUN_HOST_SILENT] = {REASON_HOST_SILENT, "a host doesn't answer, and may use its shared disk"},
    [RUN_OTHER_WRITER] = {REASON_DISK_IN_USE, "another guest has its shared disk"},
    [RUN_SUPERSEDED] = {REASON_DISK_IN_USE, "another host has a newer primary copy of its disk"}};

const char *run_verdict_text(enum run_verdict v)
{
    return verdicts[v].text;
}

enum guest_reason run_verdict_reason(enum run_verdict v)
{
    return verdicts[v].reason;
}
