/* Watches whether the data path keeps up with the guests' frames (bottleneck.h), and warns if it
 * doesn't. */
#include "peer/daemon/ethernet/internal.h"

#include <stdio.h>
#include <unistd.h>

#include "peer/base/file.h"

static void read_ticks(struct bottleneck_look *look)
{
    unsigned long long user, nice, system, irq, softirq, steal;
    char line[256];

    if (file_read_line("/proc/stat", line, sizeof line) &&
        sscanf(line, "cpu %llu %llu %llu %*u %*u %llu %llu %llu", &user, &nice, &system, &irq,
               &softirq, &steal) == 6) {
        look->worked = user + nice + system + irq + softirq;
        look->stolen = steal;
    }
}

void ethernet_load_turn(struct daemon *d, vi_time now)
{
    struct ethernet *s = d->ethernet;
    struct bottleneck_look look = s->bottleneck.last;
    struct datapath_counters c;
    if (now - look.at < BOTTLENECK_LOOK)
        return;

    datapath_counters(d->datapath, &c);
    look.at = now;
    look.dropped = c.tx_backlog;
    if (c.tx_packets + c.rx_packets != s->packets) { /* an idle host doesn't ask the kernel */
        s->packets = c.tx_packets + c.rx_packets;
        look.cpus = (unsigned)sysconf(_SC_NPROCESSORS_ONLN);
        datapath_load(d->datapath, &look.load);
        read_ticks(&look);
    }
    bottleneck_step(&s->bottleneck, &look);

    if (ethernet_bottleneck(d))
        daemon_warn(d, WARN_DATAPATH,
                    "the data path is the bottleneck of guests' traffic with other hosts: %s. %s",
                    ethernet_bottleneck(d), ethernet_bottleneck_remedy(d));
    else
        daemon_warn(d, WARN_DATAPATH, NULL);
}

const char *ethernet_bottleneck(const struct daemon *d)
{
    return bottleneck_text(d->ethernet->bottleneck.kind);
}

const char *ethernet_bottleneck_remedy(const struct daemon *d)
{
    return bottleneck_remedy(d->ethernet->bottleneck.kind);
}
