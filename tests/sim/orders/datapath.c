/* A data path without frames, for whole daemons on virtual time. */
#include <stdlib.h>

#include "overlay/overlay.h"
#include "tests/sim/engine/tools.h"

STAND_IN(struct datapath *, datapath_start, const struct datapath_config *cfg)
{
    (void)cfg;
    return malloc(1);
}

STAND_IN(void, datapath_stop, struct datapath *d)
{
    free(d);
}

STAND_IN(void, datapath_set_table, struct datapath *d, struct switch_table *t)
{
    (void)d;
    switch_table_free(t);
}

STAND_IN(void, datapath_set_keys, struct datapath *d, const struct mesh_keys *k)
{
    (void)d, (void)k;
}

STAND_IN(void, datapath_set_tap, struct datapath *d, const struct vi_id *env, int fd, bool vnet)
{
    (void)d, (void)env, (void)fd, (void)vnet;
}

STAND_IN(void, datapath_show, struct datapath *d, const struct vi_id *env, const uint8_t mac[6])
{
    (void)d, (void)env, (void)mac;
}

STAND_IN(void, datapath_write, struct datapath *d, const struct vi_id *env,
         const uint8_t frame[FRAME_ANNOUNCEMENT])
{
    (void)d, (void)env, (void)frame;
}

STAND_IN(void, datapath_hold, struct datapath *d, const struct vi_id *env, const uint8_t mac[6],
         enum datapath_hold what)
{
    (void)d, (void)env, (void)mac, (void)what;
}

STAND_IN(void, datapath_set_saved, struct datapath *d, const struct datapath_saved *guests,
         unsigned n)
{
    (void)d, (void)guests, (void)n;
}

STAND_IN(void, datapath_collect_called, struct datapath *d,
         void (*each)(void *arg, const struct vi_id *guest), void *arg)
{
    (void)d, (void)each, (void)arg;
}

STAND_IN(void, datapath_inject, struct datapath *d, const uint8_t *data, size_t len)
{
    (void)d, (void)data, (void)len;
}

STAND_IN(void, datapath_counters, struct datapath *d, struct datapath_counters *out)
{
    (void)d;
    memset(out, 0, sizeof *out);
}

STAND_IN(bool, datapath_env_counters, struct datapath *d, const struct vi_id *env,
         struct datapath_env_counters *out)
{
    (void)d, (void)env;
    memset(out, 0, sizeof *out);
    return true;
}

STAND_IN(bool, datapath_path, struct datapath *d, const struct vi_id *peer,
         struct datapath_path *out)
{
    (void)d, (void)peer, (void)out;
    return false;
}

STAND_IN(unsigned, datapath_measure, struct datapath *d, const struct vi_id *peer)
{
    (void)d, (void)peer;
    return 1200;
}

STAND_IN(void, datapath_state, struct datapath *d, struct datapath_state *out)
{
    (void)d;
    memset(out, 0, sizeof *out);
}

STAND_IN(void, datapath_collect, struct datapath *d,
         void (*used)(void *arg, uint32_t local, uint64_t sent, uint64_t received,
                      const struct mesh_addr *from),
         void (*unknown)(void *arg, const struct mesh_addr *from, const uint8_t *data, size_t len),
         void *arg)
{
    (void)d, (void)used, (void)unknown, (void)arg;
}

STAND_IN(unsigned, datapath_traffic, struct datapath *d, const struct vi_id *env,
         struct matrix_row *rows, unsigned cap)
{
    (void)d, (void)env, (void)rows, (void)cap;
    return 0;
}
