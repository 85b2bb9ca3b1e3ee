/* The part of `violin env show` about the paths on which frames reach the environment's hosts. */
#include "peer/daemon/answers/internal.h"

#include "peer/daemon/core/rpc_fields.h"

void answers_datapath_write_env(struct daemon *d, struct vi_writer *w, const struct env *e)
{
    struct datapath_state s;
    struct datapath_path p;
    datapath_state(d->datapath, &s);
    put_map(w, "datapath");
    put_uint(w, "threads", s.threads);
    put_bool(w, "gso", s.gso);
    put_bool(w, "gro", s.gro);
    put_bool(w, "superframes", s.taps && s.taps_vnet == s.taps);
    answers_switch_write_counters(d, w);
    vi_close(w);

    put_array(w, "paths");
    for (unsigned i = 0; i < e->n_participants; i++) {
        if (!datapath_path(d->datapath, &e->participants[i], &p))
            continue;
        vi_open_map(w);
        put_text(w, "host", net_member_name(d, &e->participants[i]));
        put_text(w, "way", net_reach_way(d, &e->participants[i]));
        put_uint(w, "whole",
                 p.bytes > DATAPATH_OVERHEAD + 14 ? p.bytes - DATAPATH_OVERHEAD - 14 : 0);
        put_text(w, "cipher", p.cipher == NOISE_AESGCM ? "AES-256-GCM" : "ChaCha20-Poly1305");
        put_uint(w, "datagram", p.bytes);
        put_bool(w, "found", p.found);
        put_bool(w, "gso", p.gso);
        put_uint(w, "source_ports", p.ports);
        if (p.lossy_ports) {
            put_uint(w, "lossy_ports", p.lossy_ports);
            put_uint(w, "port_loss_pct", p.loss_pct);
        }
        vi_close(w);
    }
    vi_close(w);
}
