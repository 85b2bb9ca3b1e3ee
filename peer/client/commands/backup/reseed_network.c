/* Gives the network configuration of a seed the copy's MAC addresses.
 *
 * systemd-networkd makes its DHCP identifier from the machine id, and asks before the boothook has
 * renewed that. So a copy identifies itself by its MAC address. Only version 2 of cloud-init's
 * format can say so, while a new guest's seed has version 1. */
#include "peer/client/commands/backup/reseed_internal.h"

#include <jansson.h>
#include <stdio.h>
#include <string.h>

#define NAME 16

static const char *interface_name(unsigned i, char out[NAME])
{
    snprintf(out, NAME, "eth%u", i);
    return out;
}

/* ---- version 1 ---- */

/* Returns NULL if the interface asks DHCP. */
static json_t *static_subnet(const json_t *interface, const struct reseed *copy)
{
    json_t *subnet = json_array_get(json_object_get(interface, "subnets"), 0);

    return !copy->dhcp && json_object_get(subnet, "address") ? subnet : NULL;
}

static bool asks_dhcp(const json_t *interfaces, const struct reseed *copy)
{
    for (size_t i = 0; i < json_array_size(interfaces); i++)
        if (!static_subnet(json_array_get(interfaces, i), copy))
            return true;
    return false;
}

static void set_macs(const json_t *interfaces, const struct reseed *copy)
{
    for (unsigned i = 0; i < HV_VIFS_MAX; i++)
        json_object_set_new(json_array_get(interfaces, i), "mac_address",
                            json_string(copy->mac[i]));
}

/* ---- version 2 ---- */

static json_t *dhcp_ethernet(void)
{
    return json_pack("{sb ss}", "dhcp4", true, "dhcp-identifier", "mac");
}

static json_t *static_ethernet(const json_t *subnet)
{
    json_t *gateway = json_object_get(subnet, "gateway");
    json_t *dns = json_object_get(subnet, "dns_nameservers");
    json_t *ethernet = json_pack("{s[O]}", "addresses", json_object_get(subnet, "address"));

    if (gateway)
        json_object_set_new(ethernet, "routes",
                            json_pack("[{ss sO}]", "to", "0.0.0.0/0", "via", gateway));
    if (dns)
        json_object_set_new(ethernet, "nameservers", json_pack("{sO}", "addresses", dns));
    return ethernet;
}

static json_t *to_version_2(const json_t *interfaces, const struct reseed *copy)
{
    json_t *ethernets = json_object();
    char name[NAME];

    for (unsigned i = 0; i < HV_VIFS_MAX && i < json_array_size(interfaces); i++) {
        const json_t *subnet = static_subnet(json_array_get(interfaces, i), copy);
        json_object_set_new(ethernets, interface_name(i, name),
                            subnet ? static_ethernet(subnet) : dhcp_ethernet());
    }
    return json_pack("{si so}", "version", 2, "ethernets", ethernets);
}

static void fit_ethernets(json_t *ethernets, const struct reseed *copy)
{
    char name[NAME];

    for (unsigned i = 0; i < HV_VIFS_MAX && json_object_get(ethernets, interface_name(i, name));
         i++) {
        if (copy->dhcp)
            json_object_set_new(ethernets, name, dhcp_ethernet());

        json_t *ethernet = json_object_get(ethernets, name);
        json_object_set_new(ethernet, "match", json_pack("{ss}", "macaddress", copy->mac[i]));
        json_object_set_new(ethernet, "set-name", json_string(name));
    }
}

char *reseed_network_config(const char *text, const struct reseed *copy)
{
    json_t *all = json_loads(text, 0, NULL);
    const json_t *interfaces = json_object_get(all, "config");

    if (asks_dhcp(interfaces, copy)) {
        json_t *converted = to_version_2(interfaces, copy);
        json_decref(all);
        all = converted;
    }
    if (json_object_get(all, "ethernets"))
        fit_ethernets(json_object_get(all, "ethernets"), copy);
    else
        set_macs(json_object_get(all, "config"), copy);

    char *out = json_dumps(all, JSON_INDENT(2));
    json_decref(all);
    return out;
}
