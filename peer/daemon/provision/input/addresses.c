/* Checks the addresses that an order gives its guests against each other, and against those that
 * this host knows to be in use. Nothing is sent to find out. */
#include "peer/daemon/provision/internal.h"

#include <arpa/inet.h>
#include <ifaddrs.h>
#include <netinet/ether.h>
#include <stdio.h>
#include <string.h>

struct check {
    const struct provision_wanted *w;
    struct objections *f;
};

/* Addresses are in the host's byte order here. 0: it is no IPv4 address. */
static uint32_t parse(const char *text)
{
    uint32_t a;
    return inet_pton(AF_INET, text, &a) == 1 ? ntohl(a) : 0;
}

static uint32_t of_bytes(const void *bytes)
{
    uint32_t a;
    memcpy(&a, bytes, sizeof a);
    return ntohl(a);
}

static const char *format(uint32_t a, char text[INET_ADDRSTRLEN])
{
    a = htonl(a);
    return inet_ntop(AF_INET, &a, text, INET_ADDRSTRLEN);
}

/* `user` has the address, with this MAC if that is known. A guest that is made anew has the MAC of
 * the one before it. */
static void in_use(const struct check *c, uint32_t address, const uint8_t *mac, bool certain,
                   const char *user)
{
    const struct provision_wanted *w = c->w;
    char name[HV_NAME_MAX], text[INET_ADDRSTRLEN];
    uint8_t own[6];

    for (unsigned n = 0; n < w->first + w->guests; n++) {
        if ((n ? n < w->first : !w->head) || provision_address(w->spec, n) != address)
            continue;
        if (mac)
            provision_mac(&w->env->def.id, n, own);
        provision_guest_name(w->name, n, name);
        if (!mac || memcmp(mac, own, sizeof own) != 0)
            objections_add(c->f, certain,
                           "%s for %s is also the address of %s: guest n gets 10 + n in `network`, "
                           "and the head 1",
                           format(address, text), name, user);
    }
}

static void check_network(const struct check *c, const struct seed_template *t)
{
    const struct provision_wanted *w = c->w;
    const struct provision_spec *s = w->spec;
    uint32_t head = provision_address(s, 0), net = head - 1, gateway = parse(t->gateway);
    uint32_t broadcast = net | UINT32_MAX >> s->prefix;
    char typed[INET_ADDRSTRLEN], first[INET_ADDRSTRLEN];

    if (s->no_kernel && !s->cloud)
        objections_warn(c->f,
                        "`network` reaches only guests with a `kernel` or from a `cloud` image");
    if (s->net4[0] == IN_LOOPBACKNET)
        objections_refuse(c->f, "`network` is the loopback network: use one like 10.9.0.0/24");
    if (w->guests && provision_address(s, w->first + w->guests - 1) >= broadcast)
        objections_refuse(
            c->f, "a `network` of /%u has addresses for %u guests, since guest n gets 10 + n",
            s->prefix, broadcast - provision_address(s, 1));
    if (of_bytes(s->net4) != net)
        objections_warn(c->f,
                        "`network` only names the network, so the guests' addresses begin at %s, "
                        "whatever %s says",
                        format(provision_address(s, 1), first), format(of_bytes(s->net4), typed));

    if (gateway == net || gateway == broadcast)
        objections_refuse(c->f, "`gateway` %s is the %s address: use the router's", t->gateway,
                          gateway == net ? "network's own" : "broadcast");
    /* The head may be the router, but an existing LAN has one already. */
    if (gateway != head || (w->env && w->env->def.bridge[0]))
        in_use(c, gateway, NULL, gateway != head, "`gateway`");
    for (unsigned i = 0; i < t->n_dns; i++)
        if (parse(t->dns[i]) != head)
            in_use(c, parse(t->dns[i]), NULL, false, "a name server in `dns`");
}

static void check_own_addresses(const struct check *c, const char *bridge)
{
    struct ifaddrs *all;

    if (getifaddrs(&all))
        return;
    for (const struct ifaddrs *a = all; a; a = a->ifa_next)
        if (a->ifa_addr && a->ifa_addr->sa_family == AF_INET)
            in_use(c, of_bytes(&((const struct sockaddr_in *)(const void *)a->ifa_addr)->sin_addr),
                   NULL, !strcmp(a->ifa_name, bridge), "this host");
    freeifaddrs(all);
}

static void check_neighbours(const struct check *c, const char *bridge)
{
    FILE *table = fopen("/proc/self/net/arp", "re");
    char line[160], ip[16], mac[18], device[16];
    struct ether_addr station;
    unsigned flags;

    if (!table)
        return;
    while (fgets(line, sizeof line, table))
        if (sscanf(line, "%15s %*s %x %17s %*s %15s", ip, &flags, mac, device) == 4 &&
            flags & ATF_COM && !strcmp(device, bridge) && ether_aton_r(mac, &station))
            in_use(c, parse(ip), station.ether_addr_octet, false, mac);
    fclose(table);
}

static void check_other_guests(struct daemon *d, const struct check *c)
{
    static const uint8_t v4[12] = {[10] = 0xff, 0xff};
    struct switch_place p;

    for (unsigned pos = 0; switch_place_next(d->vswitch, &c->w->env->def.id, &pos, &p);)
        for (unsigned i = 0; i < p.n_ips; i++)
            if (!memcmp(p.ips[i], v4, sizeof v4))
                in_use(c, of_bytes(p.ips[i] + sizeof v4), p.mac, false, "another guest");
}

void provision_check_addresses(struct daemon *d, const struct provision_wanted *w,
                               const struct seed_template *t, struct objections *f)
{
    const struct check c = {w, f};

    if (!w->spec->net)
        return;
    check_network(&c, t);
    check_own_addresses(&c, w->env ? w->env->lan.bridge : "");
    if (w->env) {
        check_neighbours(&c, w->env->lan.bridge);
        check_other_guests(d, &c);
    }
}
