/* See cpumask.h. A mask is a list like "all,^0-3" or "nodes:0-1,^7", as `cpus` in xl.cfg(5). Its
 * entries apply from left to right, beginning with no CPU. */
#include "xen/cpumask.h"

#include <string.h>

#include "peer/base/array.h"
#include "peer/base/assert.h"
#include "xen/xl_file.h"

#define FOR_ALL     "vm.cpumask"
#define DIGITS_MOST 9

static const char *key_for(bool pv)
{
    return pv ? "vm.pv.cpumask" : "vm.hvm.cpumask";
}

static bool take(struct xl_piece *rest, const char *word)
{
    size_t len = strlen(word);

    if (rest->len < len || memcmp(rest->at, word, len) != 0)
        return false;
    rest->at += len;
    rest->len -= len;
    return true;
}

static bool take_number(struct xl_piece *rest, uint32_t *number)
{
    unsigned digits = 0;

    while (take(rest, " "))
        continue;
    for (*number = 0; rest->len && *rest->at >= '0' && *rest->at <= '9'; rest->at++, rest->len--) {
        if (++digits > DIGITS_MOST)
            return false;
        *number = *number * 10 + (uint32_t)(*rest->at - '0');
    }
    return digits > 0;
}

static bool take_range(struct xl_piece *rest, uint32_t *first, uint32_t *last)
{
    if (!take_number(rest, first))
        return false;
    *last = *first;
    return !take(rest, "-") || (take_number(rest, last) && *last >= *first);
}

static bool take_entry(struct xl_piece *rest, const struct cpumask_host *host, bool *mask)
{
    bool removes = take(rest, "^");
    bool of_nodes = take(rest, "node:") || take(rest, "nodes:");
    bool all = !removes && take(rest, "all");
    uint32_t first = 0, last = UINT32_MAX;

    if (!all && !take_range(rest, &first, &last))
        return false;

    for (unsigned cpu = 0; cpu < host->cpus; cpu++) {
        uint32_t number = of_nodes ? host->node[cpu] : cpu;
        if (number >= first && number <= last)
            mask[cpu] = !removes;
    }
    return true;
}

static bool narrow(struct xl_piece list, const struct cpumask_host *host, bool *allowed)
{
    bool mask[CPUMASK_CPUS] = {false};

    do {
        if (!take_entry(&list, host, mask))
            return false;
    } while (take(&list, ",") && list.len);

    for (unsigned cpu = 0; cpu < host->cpus; cpu++)
        allowed[cpu] &= mask[cpu];
    return list.len == 0;
}

bool cpumask_is_set(const char *conf, bool pv)
{
    struct xl_piece list;

    return xl_file_value(conf, FOR_ALL, &list) || xl_file_value(conf, key_for(pv), &list);
}

const char *cpumask_read(const char *conf, bool pv, const struct cpumask_host *host,
                         bool allowed[CPUMASK_CPUS])
{
    const char *keys[] = {FOR_ALL, key_for(pv)};
    struct xl_piece list;

    VI_ASSERT(host->cpus <= CPUMASK_CPUS);
    for (unsigned cpu = 0; cpu < CPUMASK_CPUS; cpu++)
        allowed[cpu] = cpu < host->cpus;

    for (unsigned i = 0; i < ARRAY_SIZE(keys); i++)
        if (xl_file_value(conf, keys[i], &list) && !narrow(list, host, allowed))
            return keys[i];
    return NULL;
}
