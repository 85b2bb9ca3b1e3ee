/* See gate.h. */
#include "xen/disks/kernel/gate.h"

#include <stdio.h>
#include <string.h>
#include <sys/sysmacros.h>

#include "xen/disks/internal.h"

bool gate_is_needed(dev_t own)
{
    char most[32];
    return disk_attribute(own, "queue/discard_max_bytes", most, sizeof most) &&
           strcmp(most, "0") != 0;
}

static int make_linear(const char *name, dev_t below, uint64_t sectors, dev_t *number, char *why,
                       size_t cap)
{
    char table[DM_TEXT];
    struct dm_info info = {0};
    int err = dm_create(name, why, cap);

    snprintf(table, sizeof table, "%u:%u 0", major(below), minor(below));
    if (!err)
        err = dm_table(name, "linear", sectors, table, true, why, cap);
    if (!err)
        err = dm_info(name, &info, why, cap);
    *number = info.number;
    return err;
}

int gate_make(const char *gate, const char *inner, dev_t own, uint64_t sectors, dev_t *number,
              char *why, size_t cap)
{
    dev_t between;
    int err = make_linear(inner, own, sectors, &between, why, cap);

    return err ? err : make_linear(gate, between, sectors, number, why, cap);
}
