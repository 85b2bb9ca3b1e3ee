/* Reads `vif`, `disk` and `vfb`, as in xl-network-configuration(5) and xl-disk-configuration(5). */
#include "xen/libxl/cfg/internal.h"

#include <stdlib.h>
#include <string.h>

#include "peer/base/array.h"
#include "peer/base/text.h"
#include "xen/storage_id.h"

#define USUAL_BRIDGE      "xenbr0"
#define USUAL_INTERVAL_US 50000

bool cfg_set_place(struct cfg_reading *r, struct cfg_place *p, const char *text, unsigned line)
{
    p->line = line;
    return snprintf(p->text, sizeof p->text, "%s", text) < CFG_PLACE ||
           cfg_refuse(r->found, line, "`%.40s...` is too long", text);
}

static bool skip(char **text, const char *prefix)
{
    bool is_there = !strncmp(*text, prefix, strlen(prefix));

    *text += is_there ? strlen(prefix) : 0;
    return is_there;
}

static bool is_either(const char *word, const char *one, const char *other)
{
    return !strcmp(word, one) || !strcmp(word, other);
}

static char *trimmed(char *text)
{
    for (size_t n = strlen(text); n && text[n - 1] == ' '; n--)
        text[n - 1] = '\0';
    return text + strspn(text, " ");
}

/* Takes KEY=VALUE or a word off *rest, which is NULL after the last. A word has no value. */
static char *next_pair(char **rest, char **value)
{
    *rest += strspn(*rest, " ");
    bool takes_all = !strncmp(*rest, "target=", strlen("target="));

    *value = strsep(rest, takes_all ? "" : ",");
    char *key = trimmed(strsep(value, "="));
    if (*value)
        *value = trimmed(*value);
    return key;
}

static bool read_trust(struct cfg_reading *r, struct cfg_device of, const char *word)
{
    return cfg_add_option(r, of, "trusted", strcmp(word, "trusted") ? "0" : "1");
}

typedef bool pair_reader(struct cfg_reading *r, struct cfg_device of, const char *key,
                         const char *value);

static bool read_pairs(struct cfg_reading *r, struct cfg_device of, char *spec, pair_reader *read)
{
    while (spec) {
        char *value, *key = next_pair(&spec, &value);
        bool is_trust = !value && !strcmp(of.name, "vif") && is_either(key, "trusted", "untrusted");

        if (is_trust ? !read_trust(r, of, key) : value && !read(r, of, key, value))
            return false;
        if (key[0] && !value && !is_trust)
            (void)cfg_pass_over(r, of.line, key);
    }
    return true;
}

/* ---- interfaces and screens ---- */

static bool parse_mac(const char *text, uint8_t mac[6])
{
    unsigned any = 0;

    for (unsigned i = 0; i < 6; i++) {
        size_t digits = strspn(text, "0123456789abcdefABCDEF");
        bool ends = i < 5 ? text[digits] == ':' || text[digits] == '-' : !text[digits];
        if (!digits || digits > 2 || !ends)
            return false;

        mac[i] = (uint8_t)strtoul(text, NULL, 16);
        any |= mac[i];
        text += digits + 1;
    }
    return any && !(mac[0] & 1);
}

static bool read_mac(struct cfg_reading *r, struct cfg_device of, const char *text)
{
    struct hv_description *d = &r->guest->is;

    if (!parse_mac(text, d->vifs[of.number].mac))
        return cfg_refuse(r->found, of.line,
                          "`%.40s` is not a unicast MAC address: leave `mac` out to get one", text);
    for (unsigned i = 0; i < of.number; i++)
        if (!memcmp(d->vifs[i].mac, d->vifs[of.number].mac, 6))
            return cfg_refuse(r->found, of.line,
                              "two interfaces have the MAC address %s: leave `mac` out to get a "
                              "new one",
                              text);
    return true;
}

/* Such as 10Mb/s or 1MB/s@20ms. */
static bool read_rate(struct cfg_reading *r, struct cfg_device of, const char *text)
{
    char *at, bytes[24], interval[24];
    double rate = (double)strtoull(text, &at, 10), us = USUAL_INTERVAL_US;

    rate *= skip(&at, "G") ? 1e9 : skip(&at, "M") ? 1e6 : skip(&at, "K") ? 1e3 : 1;
    rate *= skip(&at, "B/s") ? 1 : skip(&at, "b/s") ? 0.125 : 0;
    if (skip(&at, "@")) {
        us = (double)strtoull(at, &at, 10);
        us *= skip(&at, "ms") ? 1e3 : skip(&at, "s") ? 1e6 : 1;
        (void)skip(&at, "us");
    }
    if (*at || rate * us < 1e6 || rate > 1e12 || us > UINT32_MAX)
        return cfg_refuse(r->found, of.line, "`%.40s` is not a rate: write one like `10Mb/s`",
                          text);

    snprintf(bytes, sizeof bytes, "%llu", (unsigned long long)(rate * us / 1e6));
    snprintf(interval, sizeof interval, "%llu", (unsigned long long)us);
    return cfg_add_option(r, of, "rate", bytes) && cfg_add_option(r, of, "rate_interval", interval);
}

static bool read_vif_pair(struct cfg_reading *r, struct cfg_device of, const char *key,
                          const char *value)
{
    if (!strcmp(key, "mac"))
        return is_either(value, "", "00:00:00:00:00:00") || read_mac(r, of, value); /* as none */
    if (!strcmp(key, "bridge")) {
        r->guest->bridge[of.number].is_default = false;
        return cfg_set_place(r, &r->guest->bridge[of.number], value, of.line);
    }
    return strcmp(key, "rate") ? cfg_add_option(r, of, key, value) : read_rate(r, of, value);
}

static bool read_vif(struct cfg_reading *r, struct cfg_device of, char *spec)
{
    r->guest->is.n_vifs++;
    r->guest->bridge[of.number].is_default = true;
    return cfg_set_place(r, &r->guest->bridge[of.number], USUAL_BRIDGE, of.line) &&
           read_pairs(r, of, spec, read_vif_pair);
}

static bool read_vfb_pair(struct cfg_reading *r, struct cfg_device of, const char *key,
                          const char *value)
{
    bool says_the_default = !strcmp(key, "type") && !strcmp(value, "vnc");

    return says_the_default || cfg_add_option(r, of, key, value);
}

static bool add_devid(struct cfg_reading *r, struct cfg_device of)
{
    char number[12];

    snprintf(number, sizeof number, "%u", of.number);
    return cfg_add_option(r, of, "devid", number);
}

/* xl gives each screen a keyboard. */
static bool add_keyboard(struct cfg_reading *r, struct cfg_device screen)
{
    return add_devid(r, (struct cfg_device){"vkbs", "vkb", screen.number, screen.line});
}

static bool read_vfb(struct cfg_reading *r, struct cfg_device of, char *spec)
{
    return add_devid(r, of) && read_pairs(r, of, spec, read_vfb_pair) && add_keyboard(r, of);
}

/* ---- disks ---- */

/* The first four may be given by their position. */
enum { TARGET, FORMAT, VDEV, ACCESS, DEVTYPE, SCRIPT, DISK_PARTS };

struct disk_spec {
    const char *part[DISK_PARTS];
    unsigned position;
};

static bool is_format(const char *word)
{
    return !word[0] || !strcmp(word, "raw") || !strncmp(word, "qcow", 4) || !strcmp(word, "vhd") ||
           is_either(word, "qed", "empty");
}

static char *without_prefixes(struct disk_spec *k, char *word)
{
    static const char *const prefixes[] = {
        "phy:", "file:", "tap:", "tap2:", "tapdisk:", "aio:", "ioemu:", "raw:"};

    for (size_t i = 0; i < ARRAY_SIZE(prefixes); i++)
        (void)skip(&word, prefixes[i]);
    if (skip(&word, "qcow2:"))
        k->part[FORMAT] = "qcow2";
    if (skip(&word, "qcow:") || skip(&word, "vhd:"))
        k->part[FORMAT] = "another";
    if (skip(&word, "iscsi:") || skip(&word, "nbd:") || skip(&word, "enbd:"))
        k->part[SCRIPT] = "another";
    return word;
}

/* The older syntax has no format, and may have the kind of drive after the vdev. */
static bool take_positional(struct disk_spec *k, char *word)
{
    if (k->position == FORMAT && !is_format(word))
        k->position++;
    if (k->position > ACCESS)
        return !word[0];

    word = without_prefixes(k, word);
    char *kind = k->position == VDEV ? strchr(word, ':') : NULL;
    if (kind) {
        *kind = '\0';
        k->part[DEVTYPE] = kind + 1;
    }
    if (word[0])
        k->part[k->position] = word;
    k->position++;
    return true;
}

static bool read_disk_word(struct cfg_reading *r, struct cfg_device of, struct disk_spec *k,
                           char *word)
{
    if (!strcmp(word, "cdrom"))
        k->part[DEVTYPE] = word;
    else if (!strcmp(word, "discard") || !strcmp(word, "no-discard"))
        r->guest->disk[of.number].no_discard = word[0] == 'n';
    else if (is_either(word, "trusted", "untrusted"))
        return read_trust(r, of, word);
    else if (is_either(word, "colo", "no-colo"))
        return cfg_add_option(r, of, "colo", word[0] == 'c' ? "1" : "0");
    else if (!strcmp(word, "direct-io-safe"))
        return cfg_add_option(r, of, word, "1");
    else if (!take_positional(k, word))
        return cfg_refuse(r->found, of.line, "`%.40s` is one word too many for a disk", word);
    return true;
}

static bool read_disk_pair(struct cfg_reading *r, struct cfg_device of, struct disk_spec *k,
                           const char *key, const char *value)
{
    static const char *const keys[DISK_PARTS] = {"target", "format",  "vdev",
                                                 "access", "devtype", "script"};

    for (unsigned i = 0; i < DISK_PARTS; i++)
        if (!strcmp(key, keys[i])) {
            k->part[i] = value[0] ? value : k->part[i];
            return true;
        }

    if (!strcmp(key, "discard") && (is_either(value, "0", "off") || is_either(value, "1", "on"))) {
        r->guest->disk[of.number].no_discard = is_either(value, "0", "off");
        return true;
    }
    return cfg_add_option(r, of, key, value);
}

static const char *disk_fault(const struct hv_description *d, const struct disk_spec *k)
{
    bool is_empty = !k->part[TARGET][0] && !strcmp(k->part[FORMAT], "empty");

    if (strlen(k->part[VDEV]) >= sizeof d->disks[0].vdev || !hv_vdev_ok(k->part[VDEV]))
        return "a disk needs a `vdev` like xvdb";
    if (!is_empty && !is_either(k->part[FORMAT], "raw", "qcow2"))
        return "a disk's `format` must be raw or qcow2";
    if (!is_either(k->part[ACCESS], "r", "ro") && !is_either(k->part[ACCESS], "w", "rw"))
        return "a disk's `access` must be rw or ro";
    if (!is_either(k->part[DEVTYPE], "disk", "cdrom"))
        return "a disk's `devtype` must be disk or cdrom";
    if (!is_either(k->part[SCRIPT], "block", "block-drbd"))
        return "a disk's `script` can only be block-drbd";
    if (!k->part[TARGET][0] && strcmp(k->part[DEVTYPE], "cdrom") != 0)
        return "a disk needs a `target`";

    for (unsigned i = 0; i < d->n_disks; i++)
        if (!strcmp(d->disks[i].vdev, k->part[VDEV]))
            return "another disk has the same `vdev`";
    return NULL;
}

static bool add_disk(struct cfg_reading *r, struct cfg_device of, const struct disk_spec *k)
{
    struct hv_disk *disk = &r->guest->is.disks[r->guest->is.n_disks++];
    struct cfg_place *place = &r->guest->disk[of.number];
    bool is_drive = !strcmp(k->part[DEVTYPE], "cdrom");
    char target[CFG_VALUE + sizeof STORAGE_DRBD];

    strcpy(disk->vdev, k->part[VDEV]);
    disk->readonly = is_drive || is_either(k->part[ACCESS], "r", "ro");
    place->qcow2 = !strcmp(k->part[FORMAT], "qcow2");
    if (is_drive &&
        !(cfg_add_option(r, of, "cdrom", "1") && cfg_add_option(r, of, "removable", "1")))
        return false;

    snprintf(target, sizeof target, "%s%s", strcmp(k->part[SCRIPT], "block") ? STORAGE_DRBD : "",
             k->part[TARGET]);
    return cfg_set_place(r, place, target, of.line);
}

static bool read_disk(struct cfg_reading *r, struct cfg_device of, char *spec)
{
    struct disk_spec k = {.part = {"", "raw", "", "rw", "disk", "block"}};

    while (spec) {
        char *value, *key = next_pair(&spec, &value);
        if (!(value ? read_disk_pair(r, of, &k, key, value) : read_disk_word(r, of, &k, key)))
            return false;
    }

    const char *fault = disk_fault(&r->guest->is, &k);
    return fault ? cfg_refuse(r->found, of.line, "%s", fault) : add_disk(r, of, &k);
}

/* ---- the lists ---- */

static bool read_each(struct cfg_reading *r, const char *list, const char *key, unsigned most,
                      bool (*read)(struct cfg_reading *r, struct cfg_device of, char *spec))
{
    const struct cfg_setting *s = cfg_take_as(r, key, true);

    if (s && s->n > most)
        return cfg_refuse(r->found, s->item[most].line, "`%s` can have at most %u entries", key,
                          most);

    for (unsigned i = 0; s && i < s->n; i++)
        if (!read(r, (struct cfg_device){list, key, i, s->item[i].line}, s->item[i].text))
            return false;
    return true;
}

/* xl makes the screen of a PV guest without `vfb` from the settings that an HVM guest has. */
static bool read_plain_screen(struct cfg_reading *r)
{
    static const char *const keys[] = {"vnc", "vncpasswd", "vncdisplay", "vncunused", "keymap"};
    const struct cfg_setting *vnc = cfg_find(r, "vnc"), *vfb = cfg_find(r, "vfb");
    long long is_on = 0;

    if (r->guest->is.type != HV_PV || (vfb && vfb->is_list && vfb->n) || !vnc || vnc->is_list ||
        !cfg_number(vnc->item[0].text, &is_on) || !is_on)
        return true;

    struct cfg_device of = {"vfbs", "vfb", .line = vnc->line};
    if (!add_devid(r, of))
        return false;
    for (size_t i = 0; i < ARRAY_SIZE(keys); i++) {
        const struct cfg_setting *s = cfg_take_as(r, keys[i], false);

        of.line = s ? s->line : vnc->line;
        if (s && strchr(s->item[0].text, ','))
            return cfg_refuse(r->found, of.line, "`%s` of a PV guest can't have a comma", s->key);
        if (s && !cfg_add_option(r, of, s->key, s->item[0].text))
            return false;
    }
    return add_keyboard(r, of);
}

bool cfg_read_devices(struct cfg_reading *r)
{
    return read_each(r, "disks", "disk", HV_DISKS_MAX, read_disk) &&
           read_each(r, "nics", "vif", HV_VIFS_MAX, read_vif) &&
           read_each(r, "vfbs", "vfb", CFG_SCREENS, read_vfb) && read_plain_screen(r);
}
