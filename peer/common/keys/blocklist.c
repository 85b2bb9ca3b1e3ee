/* The blocklist. See blocklist.h. */
#include "peer/common/keys/blocklist.h"

#include <stdlib.h>
#include <string.h>

#include "peer/base/err.h"
#include "peer/base/index/lists.h"

/* The place where the id is, or where it would be inserted. */
static unsigned place(const struct blocklist *b, const struct vi_id *peer)
{
    unsigned lo = 0, hi = b->n;
    while (lo < hi) {
        unsigned mid = (lo + hi) / 2;
        if (vi_id_compare(&b->e[mid].peer, peer) < 0)
            lo = mid + 1;
        else
            hi = mid;
    }
    return lo;
}

struct revoked *blocklist_find(const struct blocklist *b, const struct vi_id *peer)
{
    unsigned i = place(b, peer);
    return i < b->n && vi_id_equal(&b->e[i].peer, peer) ? &b->e[i] : NULL;
}

bool blocklist_has_key(const struct blocklist *b, const uint8_t ed[CERT_KEY])
{
    struct vi_id id;
    cert_peer_id(&id, ed);
    return blocklist_find(b, &id) != NULL;
}

int blocklist_add(struct blocklist *b, const struct revocation *r, bool *changed)
{
    struct vi_id peer;

    cert_peer_id(&peer, r->key);
    struct revoked *have = blocklist_find(b, &peer);
    bool is_news = !have || r->issue > have->r.issue;
    struct revoked *all = have ? b->e : vi_grown(b->e, b->n, sizeof *all, REVOKED_MAX);
    if (changed)
        *changed = all && is_news;
    if (!all)
        return b->n >= REVOKED_MAX ? VI_EFULL : VI_ENOMEM;

    b->e = all;
    if (!have) {
        unsigned i = place(b, &peer);

        memmove(all + i + 1, all + i, (b->n++ - i) * sizeof *all);
        all[i] = (struct revoked){.peer = peer, .r = *r};
    } else if (is_news) {
        have->r = *r;
    }
    return 0;
}

void blocklist_free(struct blocklist *b)
{
    free(b->e);
    memset(b, 0, sizeof *b);
}
