/* Remembers where this identity lives: its address, since when, and under which name. By that a
 * copy of this host's disk is told from the original, and a host that was renamed by the system
 * follows. */
#include "peer/daemon/net/internal.h"

#include <string.h>
#include <unistd.h>

#include "peer/base/codec.h"

/* What the system called this host at the last start, and what Violin did. If both were the same,
 * nobody gave it another name when it joined, and it keeps following the system. */
struct home {
    struct vi_id key; /* zero: there can only be one */
    uint64_t since;
    struct mesh_addr at;
    char system[CERT_NAME_MAX + 1], name[CERT_NAME_MAX + 1];
};

static void write_address(struct vi_writer *w, const void *addr)
{
    struct gossip_addr a;
    net_gossip_encode_addr(&a, addr);
    vi_write_bin(w, a.b, a.len);
}

static void read_address(struct vi_reader *r, void *addr)
{
    size_t len;
    const uint8_t *bytes = vi_read_bin(r, GOSSIP_ADDR_MAX, &len);
    struct gossip_addr a = {.len = (uint8_t)len};
    memcpy(a.b, bytes, len);
    net_gossip_addr(addr, &a);
}

/* clang-format off */
static const struct codec home_codec = CODEC(home, CODEC_UNBOUNDED, F_TUPLE(
    F_ANY(home, since),
    F_CUSTOM(home, at, write_address, read_address),
    F_TEXT(home, system),
    F_TEXT(home, name)));
/* clang-format on */

static void read_home(struct daemon *d, struct home *h)
{
    uint8_t b[256];
    size_t len;
    memset(h, 0, sizeof *h);
    if (!store_get(d->store, STORE_HOME, &h->key, b, sizeof b, &len))
        (void)codec_decode(&home_codec, h, b, len);
}

static void write_home(struct daemon *d, const struct home *h)
{
    uint8_t b[256];
    daemon_store_put(d, STORE_HOME, &h->key, b, codec_encode_fitting(&home_codec, h, b, sizeof b));
}

/* The system's name up to its first dot; "" if it has none yet. */
static void system_name(char out[CERT_NAME_MAX + 1])
{
    char name[256] = "";
    (void)gethostname(name, sizeof name - 1);
    name[strcspn(name, ".")] = 0;
    out[0] = 0;
    if (cert_name_ok(name) && strcmp(name, "localhost") != 0)
        memcpy(out, name, strlen(name) + 1);
}

static void find_name(struct daemon *d, struct home *h)
{
    char now[CERT_NAME_MAX + 1];
    system_name(now);
    if (!h->name[0])
        memcpy(h->name, d->me.cert.host, sizeof h->name);
    else if (now[0] && !strcmp(h->system, h->name) && strcmp(now, h->name) != 0) {
        daemon_tell(d, EVENT_OF_NAME, now, "%s is called %s now, because the system's name changed",
                    h->name, now);
        memcpy(h->name, now, sizeof h->name);
    }
    if (now[0])
        memcpy(h->system, now, sizeof h->system);
    memcpy(d->me.name, h->name, sizeof d->me.name);
}

void net_home_open(struct daemon *d, struct mesh_addr *before, uint64_t *since)
{
    struct home h, was;
    const struct mesh_addr *at = &d->net->own_addr;
    read_home(d, &h);
    was = h;
    *before = h.at;
    find_name(d, &h);
    if (at->family && (h.at.family != at->family || memcmp(h.at.ip, at->ip, sizeof at->ip))) {
        h.at = *at;
        h.since = twin_since(h.since, (uint64_t)vi_clock_wall());
    }
    *since = h.since ? h.since : (uint64_t)vi_clock_wall();
    if (memcmp(&h, &was, sizeof h) != 0)
        write_home(d, &h);
}

/* It stays the same machine, so `since` does, too: otherwise the next start would take this host
 * for one that has just come to its address, and so for the copy of a copy. */
void net_home_moved(struct daemon *d)
{
    struct home h;
    read_home(d, &h);
    if (!h.since || net_is_copy(d))
        return;
    h.at = d->net->own_addr;
    write_home(d, &h);
}
