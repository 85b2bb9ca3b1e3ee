/* The CPU masks of xl.conf. */
#include <stdio.h>
#include <stdlib.h>

#include "xen/cpumask.h"

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    static const struct cpumask_host host = {.cpus = 4, .node = {0, 0, 1, 1}};
    bool allowed[CPUMASK_CPUS];
    char list[256] = "", conf[300];

    for (size_t i = 0; i < size && i < sizeof list - 1; i++)
        list[i] = (char)data[i];
    snprintf(conf, sizeof conf, "vm.cpumask = \"%s\"\n", list);
    if (!cpumask_read(conf, false, &host, allowed) && allowed[host.cpus])
        abort();
    return 0;
}
