/* action_probe's lines for the operator's snapshots. They are about all true copies of a host. */
#ifndef TESTS_PROBE_SNAPS_H
#define TESTS_PROBE_SNAPS_H

#include "peer/base/text.h"
#include "tests/unit/xen/disks/agents_world.h"

/* STEP,NAME. The step `all` stands for the four that take a snapshot. */
static inline int snap_steps(int h, const char *word, struct result *out)
{
    static const char *const steps[] = {"prepare", "freeze", "take",  "commit",
                                        "undo",    "remove", "check", "rollback"};
    struct snap_order o = {0};
    char step[20] = "";
    struct result l;
    int err = 0;

    sscanf(word, "%19[^,],%40s", step, o.name);
    vi_id_hash(&o.id, "snapshot", o.name, strlen(o.name), "", 0);
    ASK(l, hosts[h]->ops->list(hosts[h], on_list, &l));
    for (unsigned i = 0; i < l.n; i++)
        if (l.disks[i].record.kind == DISK_TRUE)
            o.part[o.n++].disk = l.disks[i].record.id;

    for (; o.step <= SNAP_ROLL_BACK && !err; o.step++)
        if (!strcmp(step, steps[o.step]) || (!strcmp(step, "all") && o.step <= SNAP_COMMIT))
            err = ASK(l, hosts[h]->ops->snapshot(hosts[h], &o, on_done, &l));
    *out = l;
    return err;
}

static inline void on_snaps(void *arg, int err, const char *detail, const struct disk_snap *snaps,
                            unsigned n)
{
    struct result *out = arg;

    on_done(arg, err, detail);
    for (unsigned i = 0; i < n; i++)
        vi_text_item(out->why, sizeof out->why, " ", "%s", snaps[i].name);
}

#endif
