/* See seed.h. cloud-init reads YAML, of which JSON is a part. The keys are in meta-data and the
 * reporter is in a script of vendor-data, so that no user-data replaces either. */
#include "peer/daemon/provision/seed.h"

#include <arpa/inet.h>
#include <ctype.h>
#include <jansson.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "peer/base/array.h"
#include "peer/base/codec.h"
#include "peer/base/mac.h"
#include "peer/base/text.h"
#include "peer/daemon/provision/input/input.h"

#define LABEL "CIDATA"

/* clang-format off */
static const struct codec template_codec = CODEC(seed_template, SEED_TEMPLATE_MAX, F_TUPLE(
    F_LABEL("violin seed"),
    F_VERSION(1),
    F_TEXT(seed_template, keys),
    F_TEXT(seed_template, user_data),
    F_TEXT(seed_template, gateway),
    F_LIST(seed_template, dns, n_dns, F_TEXT(seed_template, dns[0]))));
/* clang-format on */

/* ---- the template ---- */

static bool is_address(int family, const char *text)
{
    struct in6_addr address;
    return inet_pton(family, text, &address) == 1;
}

const char *seed_template_fault(const struct seed_template *t)
{
    if (!vi_text_is_utf8(t->keys))
        return "`ssh-key` is not in UTF-8: save it in that encoding";
    if (t->gateway[0] && !is_address(AF_INET, t->gateway))
        return "`gateway` must be an IPv4 address, like 10.9.0.1";

    for (unsigned i = 0; i < t->n_dns; i++)
        if (!is_address(AF_INET, t->dns[i]) && !is_address(AF_INET6, t->dns[i]))
            return SEED_DNS_FAULT;
    return NULL;
}

int seed_template_encode(const struct seed_template *t, uint8_t out[SEED_TEMPLATE_MAX])
{
    return codec_encode(&template_codec, t, out, SEED_TEMPLATE_MAX);
}

int seed_template_decode(struct seed_template *t, const uint8_t *data, size_t len)
{
    int err = codec_decode(&template_codec, t, data, len);
    return !err && seed_template_fault(t) ? codec_refuse(&template_codec, t, VI_EINVAL) : err;
}

/* ---- one guest's seed ---- */

bool seed_belongs_to(const struct hv_description *d)
{
    return strstr(d->cmdline, SEED_WORD) != NULL;
}

void seed_host_name(const struct hv_description *d, char out[HV_NAME_MAX])
{
    memcpy(out, d->name, HV_NAME_MAX);
    for (char *c = out; *c; c++)
        if (!isalnum((unsigned char)*c))
            *c = '-';
}

static json_t *meta_data(const struct seed_template *t, const struct hv_description *d)
{
    char name[HV_NAME_MAX];
    const char *text = t->keys, *line;
    json_t *keys = json_array();
    size_t len;

    while ((line = ssh_key_next(&text, &len)))
        json_array_append_new(keys, json_stringn(line, len));

    seed_host_name(d, name);
    return json_pack("{s:s, s:s, s:o}", "instance-id", UUID_TEXT_OF(&d->uuid), "local-hostname",
                     name, "public-keys", keys);
}

/* A head is the others' gateway, and finds its own by its second card. */
static json_t *subnet(const struct seed_template *t, const struct hv_description *d, unsigned card)
{
    const char *word = strstr(d->cmdline, SEED_WORD_ADDRESS);
    if (!word || card > 0)
        return json_pack("{s:s}", "type", "dhcp");

    const char *address = word + strlen(SEED_WORD_ADDRESS);
    char head[SEED_ADDRESS];
    const char *gateway = t->gateway[0] ? t->gateway : seed_head_address(d, head);
    json_t *dns = t->n_dns ? json_array() : NULL;
    for (unsigned i = 0; i < t->n_dns; i++)
        json_array_append_new(dns, json_string(t->dns[i]));
    return json_pack("{s:s, s:s%, s:s*, s:o*}", "type", "static", "address", address,
                     strcspn(address, " "), "gateway", d->n_vifs == 1 ? gateway : NULL,
                     "dns_nameservers", dns);
}

/* In version 1, which cloud-init can give to the network tools of every distribution. */
static json_t *network_config(const struct seed_template *t, const struct hv_description *d)
{
    json_t *cards = json_array();

    for (unsigned i = 0; i < d->n_vifs; i++) {
        char name[16], mac[18];
        snprintf(name, sizeof name, "eth%u", i);
        mac_format(d->vifs[i].mac, mac);
        json_array_append_new(cards,
                              json_pack("{s:s, s:s, s:s, s:[o]}", "type", "physical", "name", name,
                                        "mac_address", mac, "subnets", subnet(t, d, i)));
    }
    return json_pack("{s:i, s:o}", "version", 1, "config", cards);
}

static char *text_of(json_t *value)
{
    char *text = value ? json_dumps(value, JSON_INDENT(2)) : NULL;
    json_decref(value);
    return text;
}

int seed_write(uint8_t out[FAT_BYTES], const struct seed_template *t,
               const struct hv_description *d)
{
    char *meta = text_of(meta_data(t, d)), *network = text_of(network_config(t, d));
    char *vendor = seed_vendor_data(d);
    const struct fat_file files[] = {
        {"meta-data", meta},
        {"network-config", network},
        {"user-data", t->user_data[0] ? t->user_data : "#cloud-config\n{}\n"},
        {"vendor-data", vendor}};
    bool written = meta && network && vendor && fat_write(out, LABEL, files, ARRAY_SIZE(files));

    free(meta);
    free(network);
    free(vendor);
    return written ? 0 : VI_ENOMEM;
}
