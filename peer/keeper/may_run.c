/* See may_run.h. */
#include "peer/keeper/may_run.h"

enum run_verdict may_run_here(const struct run_facts *f)
{
    /* The witnesses have given the guest to this host, and have waited for the old one's fence. */
    if (f->takeover)
        return f->leased ? RUN_YES : RUN_NO_LEASE;

    if (f->migrating)
        return RUN_MIGRATING;
    if (!f->owned)
        return RUN_NOT_OWNED;
    if (f->host_shuts_down)
        return RUN_HOST_SHUTS_DOWN;
    if (f->host_is_copy)
        return RUN_HOST_IS_COPY;
    if (!f->network)
        return RUN_NO_NETWORK;
    if (!f->leased)
        return RUN_NO_LEASE;

    /* This host's store may be from an old backup, or somebody has started the guest elsewhere
     * while this host was off. */
    if (f->elsewhere == ELSEWHERE_UNKNOWN)
        return RUN_ASK_OTHERS;
    return f->elsewhere == ELSEWHERE_YES ? RUN_ELSEWHERE : RUN_YES;
}

const char *run_verdict_text(enum run_verdict v)
{
    static const char *const texts[] = {
        [RUN_YES] = "",
        [RUN_NOT_OWNED] = "it belongs to another host",
        [RUN_MIGRATING] = "its migration to another host isn't decided: see `violin handover list`",
        [RUN_HOST_SHUTS_DOWN] = "this host shuts down",
        [RUN_HOST_IS_COPY] = "this host is a copy, and the guest belongs to the original",
        [RUN_NO_NETWORK] = "its environment has no bridge on this host yet; if that was removed, "
                           "see `violin guest file --here`",
        [RUN_NO_LEASE] = "its witnesses don't let it run here yet",
        [RUN_ASK_OTHERS] = "the other hosts are asked whether they have it",
        [RUN_ELSEWHERE] = "another host has it"};
    return texts[v];
}
