/* The encoding of an answer to CALL_CHECKUP. See checkup.h. */
#include <string.h>

#include "peer/base/err.h"
#include "peer/base/fields.h"
#include "peer/base/wire.h"
#include "peer/daemon/net/checkup.h"

size_t checkup_write(const struct checkup *c, uint8_t out[CHECKUP_ANSWER_MAX])
{
    char to[MESH_ADDR_TEXT] = "";
    struct vi_writer w;
    vi_writer_init(&w, out, CHECKUP_ANSWER_MAX);
    vi_open_map(&w);
    put_text(&w, "version", c->version);
    vi_write_str(&w, "wall");
    vi_write_int(&w, c->wall);
    put_uint(&w, "mtu", c->mtu);
    put_text(&w, "to", c->to.family ? mesh_addr_format(&c->to, to) : "");
    put_uint(&w, "tcp", c->tcp);
    vi_close(&w);
    return w.len;
}

int checkup_read(struct checkup *c, const uint8_t *data, size_t len)
{
    char to[MESH_ADDR_TEXT] = "";
    struct vi_reader r;
    uint32_t n;
    memset(c, 0, sizeof *c);
    vi_reader_init(&r, data, len);
    n = vi_read_map(&r, 32);
    for (uint32_t i = 0; i < n && !r.err; i++) {
        if (vi_read_key(&r, "version"))
            vi_read_cstr(&r, c->version, sizeof c->version);
        else if (vi_read_key(&r, "wall"))
            c->wall = vi_read_int(&r, -(INT64_C(1) << 60), INT64_C(1) << 60);
        else if (vi_read_key(&r, "mtu"))
            c->mtu = (unsigned)vi_read_uint(&r, 65535);
        else if (vi_read_key(&r, "to"))
            vi_read_cstr(&r, to, sizeof to);
        else if (vi_read_key(&r, "tcp"))
            c->tcp = (enum checkup_tcp)vi_read_uint(&r, CHECKUP_OPEN);
        else {
            vi_read_skip(&r);
            vi_read_skip(&r);
        }
    }
    if (vi_read_end(&r) || (to[0] && mesh_addr_parse(&c->to, to)))
        return VI_EPROTO;
    return 0;
}
