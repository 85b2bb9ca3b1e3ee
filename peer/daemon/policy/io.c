/* Writes a host's network and disk load into answers. */
#include "peer/daemon/policy/internal.h"

#include <math.h>

#include "peer/daemon/core/rpc_fields.h"

void policy_io_write(struct vi_writer *w, const struct policy_load *l)
{
    const struct policy_io *io = &l->io;
    bool uplink = io->saturated[IO_SENT] || io->saturated[IO_RECEIVED];
    if (!io->known)
        return;
    if (io->uplink_bytes_s > 0)
        put_number(w, "uplink_used_pct",
                   round(100 * fmax(io->used[IO_SENT], io->used[IO_RECEIVED])));
    put_number(w, "disk_busy_pct", round(100 * io->used[IO_DISK]));
    if (!policy_saturated(l))
        return;
    put_array_of(w, "saturated", (unsigned)uplink + io->saturated[IO_DISK]);
    if (uplink)
        vi_write_str(w, "uplink");
    if (io->saturated[IO_DISK])
        vi_write_str(w, "disk");
}

struct policy_load policy_load_of(struct daemon *d, const struct vi_id *host)
{
    struct gossip_summary s;
    struct policy_load l;
    if (!gossip_summary_get(d->gossip, daemon_now(), host, &s) ||
        policy_summary_decode(&l, s.bytes, s.len))
        return (struct policy_load){0};
    return l;
}
