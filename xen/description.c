/* Encodes and decodes a guest's description.
 *
 * A description comes from another host, perhaps of another domain, and root builds a guest from
 * it. So everything that isn't plainly valid is refused. encode refuses it, too, so that a host
 * never offers a guest that no host would accept. A version that doesn't know disks that migrate
 * refuses their kind. */
#include "xen/hypervisor.h"

#include <sodium.h>
#include <stdlib.h>
#include <string.h>

#include "peer/base/array.h"
#include "peer/base/codec.h"
#include "peer/base/text.h"
#include "xen/storage_id.h"

#define VERSION   1
#define VCPUS_MAX 128
#define KB_MIN    4096
#define KB_MAX    ((uint64_t)1 << 34) /* 16 TiB */

static bool name_char(char c)
{
    return (c >= 'a' && c <= 'z') || (c >= 'A' && c <= 'Z') || (c >= '0' && c <= '9') ||
           (c != '\0' && strchr("_.+-", c));
}

static bool name_ok(const char *s)
{
    if (!name_char(s[0]) || s[0] == '-' || s[0] == '.')
        return false;
    for (; *s; s++)
        if (!name_char(*s))
            return false;
    return true;
}

bool hv_name_ok(const char *name)
{
    return strlen(name) < HV_NAME_MAX && name_ok(name);
}

char *hv_full_name(const char *name, const char *home, char out[HV_FULL_NAME_MAX])
{
    snprintf(out, HV_FULL_NAME_MAX, "%s%s%s", name, home[0] ? "@" : "", home);
    return out;
}

static bool vifs_ok(const struct hv_description *d)
{
    static const uint8_t zero[6];
    if (d->n_vifs > HV_VIFS_MAX)
        return false;
    for (unsigned i = 0; i < d->n_vifs; i++) {
        if (d->vifs[i].mac[0] & 1 || memcmp(d->vifs[i].mac, zero, 6) == 0)
            return false;
        for (unsigned j = 0; j < i; j++)
            if (memcmp(d->vifs[i].mac, d->vifs[j].mac, 6) == 0)
                return false;
    }
    return true;
}

bool hv_drive_is_empty(const struct hv_disk *k)
{
    return k->kind == HV_DISK_SHARED && !strcmp(k->storage_id, HV_STORAGE_NO_DISC);
}

static bool disk_ok(const struct hv_disk *k)
{
    if (!hv_vdev_ok(k->vdev))
        return false;
    switch (k->kind) {
    case HV_DISK_IMAGE: return k->readonly;
    case HV_DISK_SHARED: return name_ok(k->storage_id) || storage_id_of(k, NULL);
    case HV_DISK_MOVABLE: return !k->readonly && !vi_id_is_zero(&k->id);
    default: return false; /* HV_DISK_LOCAL */
    }
}

static bool disks_ok(const struct hv_description *d)
{
    if (d->n_disks > HV_DISKS_MAX)
        return false;
    for (unsigned i = 0; i < d->n_disks; i++) {
        const struct hv_disk *k = &d->disks[i];
        if (!disk_ok(k))
            return false;
        for (unsigned j = 0; j < i; j++)
            if (strcmp(k->vdev, d->disks[j].vdev) == 0 ||
                (k->kind == HV_DISK_MOVABLE && d->disks[j].kind == HV_DISK_MOVABLE &&
                 vi_id_equal(&k->id, &d->disks[j].id)))
                return false;
    }
    return true;
}

static bool action_ok(enum hv_action a)
{
    return a == HV_ACT_DESTROY || a == HV_ACT_RESTART || a == HV_ACT_PRESERVE;
}

static bool memory_ok(const struct hv_description *d, uint64_t kb)
{
    return kb == 0 || (kb >= KB_MIN && kb <= d->max_kb);
}

/* Lines of [~]NAME=VALUE. What they mean is checked by the hypervisor that builds the guest. */
static bool options_ok(const char *s)
{
    while (*s) {
        size_t name, line;
        s += *s == '~';
        name = strcspn(s, "=\n");
        line = strcspn(s, "\n");
        if (name == 0 || s[name] != '=' || s[line] != '\n')
            return false;
        for (size_t i = 0; i < line; i++)
            if (s[i] < 0x20 || s[i] > 0x7e)
                return false;
        s += line + 1;
    }
    return true;
}

/* Do all strings have their NUL? Otherwise they would be read past their end. */
static bool terminated(const struct hv_description *d)
{
    bool ok = memchr(d->name, 0, sizeof d->name) && memchr(d->cmdline, 0, sizeof d->cmdline) &&
              memchr(d->options, 0, sizeof d->options);
    for (unsigned i = 0; i < HV_DISKS_MAX && i < d->n_disks; i++)
        ok = ok && memchr(d->disks[i].vdev, 0, sizeof d->disks[i].vdev) &&
             memchr(d->disks[i].storage_id, 0, sizeof d->disks[i].storage_id);
    return ok;
}

static bool memory_sensible(const struct hv_description *d)
{
    return d->target_kb >= KB_MIN && d->target_kb <= d->max_kb && d->max_kb <= KB_MAX &&
           memory_ok(d, d->boot_kb) && memory_ok(d, d->wanted_kb);
}

const char *hv_description_fault(const struct hv_description *d)
{
    if (!terminated(d))
        return "its name";
    const struct {
        bool good;
        const char *what;
    } parts[] = {
        {!vi_id_is_zero(&d->uuid) && name_ok(d->name), "its name"},
        {d->type == HV_PVH || d->type == HV_HVM || d->type == HV_PV, "its type"},
        {d->vcpus >= 1 && d->vcpus <= VCPUS_MAX, "its number of CPUs"},
        {memory_sensible(d), "its memory"},
        {d->weight >= 1 && d->weight <= 65535 && d->cap <= 100 * d->vcpus, "its share of the CPU"},
        {d->has_kernel || !d->has_ramdisk, "its kernel"},
        {vi_text_is_printable(d->cmdline), "its kernel command line"},
        {vifs_ok(d), "its network interfaces"},
        {disks_ok(d), "its disks"},
        {action_ok(d->on_poweroff) && action_ok(d->on_reboot) && action_ok(d->on_crash),
         "what happens after it ends"},
        {options_ok(d->options), "its settings"},
    };
    for (size_t i = 0; i < ARRAY_SIZE(parts); i++)
        if (!parts[i].good)
            return parts[i].what;
    return NULL;
}

/* clang-format off */
static const struct codec disk_codec = CODEC(hv_disk, CODEC_UNBOUNDED, F_TUPLE(
    F_UINT(hv_disk, kind, HV_DISK_MOVABLE),
    F_BOOL(hv_disk, readonly),
    F_TEXT(hv_disk, vdev),
    F_WHEN(hv_disk, kind, IS(HV_DISK_IMAGE), F_BYTES(hv_disk, hash)),
    F_WHEN(hv_disk, kind, IS(HV_DISK_MOVABLE), F_BYTES(hv_disk, id)),
    F_WHEN(hv_disk, kind, ~(IS(HV_DISK_IMAGE) | IS(HV_DISK_MOVABLE)),
        F_TEXT(hv_disk, storage_id))));

static const struct codec description_codec = CODEC(hv_description, HV_DESCRIPTION_MAX, F_TUPLE(
    F_VERSION(VERSION),
    F_BYTES(hv_description, uuid),
    F_TEXT(hv_description, name),
    F_UINT(hv_description, type, HV_PV),
    F_UINT(hv_description, vcpus, VCPUS_MAX),
    F_UINT(hv_description, target_kb, KB_MAX),
    F_UINT(hv_description, max_kb, KB_MAX),
    F_UINT(hv_description, weight, 65535),
    F_UINT(hv_description, cap, 100 * VCPUS_MAX),
    F_OR_NIL(hv_description, has_kernel, F_BYTES(hv_description, kernel)),
    F_OR_NIL(hv_description, has_ramdisk, F_BYTES(hv_description, ramdisk)),
    F_TEXT(hv_description, cmdline),
    F_LIST(hv_description, vifs, n_vifs, F_TUPLE(
        F_BYTES(hv_description, vifs[0].mac),
        F_BYTES(hv_description, vifs[0].environment))),
    F_WHEN(hv_description, n_vifs, IS(0), F_BYTES(hv_description, vifs[0].environment)),
    F_LIST(hv_description, disks, n_disks, F_STRUCT(hv_description, disks[0], disk_codec)),
    F_UINT(hv_description, on_poweroff, HV_ACT_PRESERVE),
    F_UINT(hv_description, on_reboot, HV_ACT_PRESERVE),
    F_UINT(hv_description, on_crash, HV_ACT_PRESERVE),
    F_BYTES(hv_description, cpu_features),
    F_OPTIONAL(
        F_BOOL(hv_description, kept),
        F_OPTIONAL( /* these two are 0 but between a host's agent and its peer */
            F_UINT(hv_description, boot_kb, KB_MAX),
            F_UINT(hv_description, wanted_kb, KB_MAX),
            F_OPTIONAL(F_TEXT(hv_description, options))))));
/* clang-format on */

int hv_description_encode(const struct hv_description *d, uint8_t *out, size_t cap)
{
    return hv_description_fault(d) ? VI_EINVAL : codec_encode(&description_codec, d, out, cap);
}

int hv_description_decode(struct hv_description *d, const uint8_t *data, size_t len)
{
    int err = codec_decode(&description_codec, d, data, len);
    return !err && hv_description_fault(d) ? codec_refuse(&description_codec, d, VI_EINVAL) : err;
}

void hv_description_drop_movable(struct hv_description *desc)
{
    unsigned kept = 0;
    for (unsigned i = 0; i < desc->n_disks; i++)
        if (desc->disks[i].kind != HV_DISK_MOVABLE)
            desc->disks[kept++] = desc->disks[i];
    if (kept == desc->n_disks)
        return;

    desc->n_disks = kept;
    for (char *line = desc->options, *end; (end = strchr(line, '\n'));)
        if (!strncmp(line + (*line == '~'), "disk", 4))
            memmove(line, end + 1, strlen(end));
        else
            line = end + 1;
}

void hv_description_drop_disk(struct hv_description *desc, unsigned i)
{
    char options[HV_OPTIONS_MAX] = "", *rest;

    memmove(desc->disks + i, desc->disks + i + 1, (--desc->n_disks - i) * sizeof *desc->disks);
    for (const char *line = desc->options, *end; (end = strchr(line, '\n')); line = end + 1) {
        int soft = *line == '~';
        bool of_disk = !strncmp(line + soft, "disk", 4) && strspn(line + soft + 4, "0123456789");
        unsigned long number = of_disk ? strtoul(line + soft + 4, &rest, 10) : 0;

        if (!of_disk || number < i)
            vi_text_add(options, sizeof options, "%.*s\n", (int)(end - line), line);
        else if (number > i)
            vi_text_add(options, sizeof options, "%.*sdisk%lu%.*s\n", soft, line, number - 1,
                        (int)(end - rest), rest);
    }
    memcpy(desc->options, options, sizeof options);
}

/* ---- options */

const char *hv_option(const char *options, const char *name)
{
    for (const char *line = options, *end; (end = strchr(line, '\n')); line = end + 1)
        if (!strncmp(line, name, strlen(name)))
            return line + strlen(name);
    return NULL;
}

void hv_options_drop(char *options, const char *name)
{
    name += *name == '~';
    for (char *line = options, *end; (end = strchr(line, '\n'));)
        if (strncmp(line + (*line == '~'), name, strlen(name)))
            line = end + 1;
        else
            memmove(line, end + 1, strlen(end + 1) + 1);
}

void hv_options_split(char options[HV_OPTIONS_MAX], char *out, size_t cap)
{
    char *from = options, *to = options;
    size_t at = 0;
    while (*from) {
        size_t n = strcspn(from, "\n") + 1;
        if (*from != '~') {
            memmove(to, from, n);
            to += n;
        } else if (at + n < cap) {
            memcpy(out + at, from, n);
            at += n;
        }
        from += n;
    }
    *to = '\0';
    if (cap)
        out[at] = '\0';
}

void hv_options_drop_passwords(char options[HV_OPTIONS_MAX])
{
    char *line = options;
    while (*line) {
        char *next = line + strcspn(line, "\n") + 1;
        size_t device = strcspn(line, ".=\n"); /* as in vfb0.vncpasswd */
        const char *name = line[device] == '.' ? line + device + 1 : line;
        bool may_hide_one = strncmp(line, HV_OPTION_STARTED, strlen(HV_OPTION_STARTED)) == 0;
        if (may_hide_one || strncmp(name, "vncpasswd=", strlen("vncpasswd=")) == 0)
            memmove(line, next, strlen(next) + 1);
        else
            line = next;
    }
}

void hv_options_next_generation(char options[HV_OPTIONS_MAX], const struct vi_id *occasion)
{
    static const char name[] = "ms_vm_genid=";
    const size_t digits = 2 * VI_ID_SIZE;
    struct vi_id next;

    for (char *line = options, *end; (end = strchr(line, '\n')); line = end + 1) {
        if (strncmp(line, name, strlen(name)) != 0 || (size_t)(end - line) != strlen(name) + digits)
            continue;
        vi_id_hash(&next, "violin generation", end - digits, digits, occasion->b, VI_ID_SIZE);
        sodium_bin2hex(end - digits, digits + 1, next.b, VI_ID_SIZE);
        *end = '\n';
    }
}

bool hv_options_add(char options[HV_OPTIONS_MAX], const char *lines)
{
    size_t have = strlen(options), n = strlen(lines);
    if (!options_ok(lines) || have + n >= HV_OPTIONS_MAX)
        return false;
    memcpy(options + have, lines, n + 1);
    return true;
}

uint64_t hv_options_number(const char *options, const char *name, uint64_t most)
{
    const char *digits = hv_option(options, name);
    bool is_number = digits && *digits != '\n' && digits[strspn(digits, "0123456789")] == '\n';
    uint64_t n = is_number ? strtoull(digits, NULL, 10) : 0;

    return n <= most ? n : 0;
}

uint64_t hv_description_own_kb(const struct hv_description *d)
{
    uint64_t kb = hv_options_number(d->options, HV_OPTION_OWN_KB, d->max_kb);
    if (kb >= KB_MIN)
        return kb;
    return d->boot_kb ? d->boot_kb : d->wanted_kb ? d->wanted_kb : d->target_kb;
}
