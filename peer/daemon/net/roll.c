#include "peer/daemon/net/roll.h"

#include <stdio.h>

#include "peer/daemon/net/net.h"

void roll_add(struct roll *r, const struct vi_id *id, const char *name)
{
    if (r->n == ROLL_MAX) {
        r->unasked++;
        return;
    }

    r->host[r->n].id = *id;
    snprintf(r->host[r->n].name, sizeof r->host[r->n].name, "%s", name);
    r->n++;
}

void roll_add_others(struct roll *r, const struct daemon *d)
{
    struct gossip_member m;
    for (size_t pos = 0; gossip_member_next(d->gossip, &pos, &m);)
        if (m.state == GOSSIP_ALIVE && !m.self)
            roll_add(r, &m.id, m.name);
}

void roll_write_missing(struct vi_writer *w, const struct roll *r)
{
    put_array(w, "silent");
    for (unsigned i = 0; i < r->n; i++)
        if (!r->host[i].answered)
            vi_write_str(w, r->host[i].name);
    vi_close(w);
    put_uint(w, "unasked", r->unasked);
}
