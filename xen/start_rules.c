/* See start_rules.h. The comments name the function of libxl that has each rule. */
#include "xen/start_rules.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "peer/base/text.h"

#define DIGITS        "0123456789"
#define VALUE         200 /* bytes of an option's value that are looked at */
#define DEVID_MAX     63
#define IDE_PLACES    4
#define AHCI_PLACES   6
#define XVD_DISKS     (1 << 20)
#define HOLE_LEAST_KB (256 << 10)
#define HOLE_MOST_KB  (3840 << 10)

/* ---- options ---- */

/* False: the guest lacks that option, and out is "". */
static bool value_of(const struct hv_description *d, const char *name, char out[VALUE])
{
    const size_t len = strlen(name);

    out[0] = '\0';
    for (const char *line = d->options, *end; (end = strchr(line, '\n')); line = end + 1)
        if (!strncmp(line, name, len) && line[len] == '=') {
            snprintf(out, VALUE, "%.*s", (int)(end - line - (long)len - 1), line + len + 1);
            return true;
        }
    return false;
}

static bool device_value_of(const struct hv_description *d, const char *kind, unsigned i,
                            const char *name, char out[VALUE])
{
    char whole[32];

    snprintf(whole, sizeof whole, "%s%u.%s", kind, i, name);
    return value_of(d, whole, out);
}

static bool has(const struct hv_description *d, const char *name)
{
    char unused[VALUE];

    return value_of(d, name, unused);
}

static bool is_set_to(const struct hv_description *d, const char *name, const char *wanted)
{
    char value[VALUE];

    return value_of(d, name, value) && !strcmp(value, wanted);
}

static uint64_t number_or(const struct hv_description *d, const char *name, uint64_t usual)
{
    char value[VALUE];

    return value_of(d, name, value) ? strtoull(value, NULL, 10) : usual;
}

__attribute__((format(printf, 3, 4))) static bool refuse(struct start_fault *f, const char *setting,
                                                         const char *fmt, ...)
{
    VI_FORMAT_ARGUMENTS(f->text, sizeof f->text, fmt);
    f->setting = setting;
    return false;
}

/* ---- disks: libxl__device_disk_dev_number() ---- */

struct drive {
    enum { BUS_XEN, BUS_IDE, BUS_SCSI } bus;
    unsigned long disk, partition;
};

/* Reads a number without a leading zero. NULL: there is none. */
static const char *after_number(const char *text, unsigned long *out)
{
    size_t len = strspn(text, DIGITS);

    *out = strtoul(text, NULL, 10);
    return len && len < 9 && (text[0] != '0' || len == 1) ? text + len : NULL;
}

/* Such as d1p2. */
static bool read_numbered(const char *vdev, struct drive *out)
{
    const char *at = vdev[0] == 'd' ? after_number(vdev + 1, &out->disk) : NULL;

    at = at && *at == 'p' ? after_number(at + 1, &out->partition) : NULL;
    out->bus = BUS_XEN;
    return at && !*at && out->disk < XVD_DISKS && out->partition <= 255;
}

/* Such as the "ab3" of xvdab3. */
static bool read_lettered(const char *text, unsigned long disks, unsigned long partitions,
                          struct drive *out)
{
    unsigned long n = 0;

    for (; *text >= 'a' && *text <= 'z' && n <= disks; text++)
        n = n * 26 + (unsigned long)(*text - 'a' + 1);
    if (n == 0 || n > disks)
        return false;

    out->disk = n - 1;
    out->partition = 0;
    if (!*text)
        return true;

    text = after_number(text, &out->partition);
    return text && !*text && out->partition >= 1 && out->partition <= partitions;
}

static bool read_vdev(const char *vdev, struct drive *out)
{
    if (!strncmp(vdev, "xvd", 3)) {
        out->bus = BUS_XEN;
        return read_lettered(vdev + 3, XVD_DISKS, 255, out);
    }
    if (!strncmp(vdev, "hd", 2)) {
        out->bus = BUS_IDE;
        return read_lettered(vdev + 2, IDE_PLACES, 63, out);
    }
    if (!strncmp(vdev, "sd", 2)) {
        out->bus = BUS_SCSI;
        return read_lettered(vdev + 2, 16, 15, out);
    }
    return read_numbered(vdev, out);
}

bool start_vdev_is_known(const char *vdev)
{
    struct drive unused;

    return read_vdev(vdev, &unused);
}

/* ---- what QEMU emulates: libxl__build_device_model_args_new() ---- */

static bool is_cdrom(const struct hv_description *d, unsigned i)
{
    char value[VALUE];

    return hv_drive_is_empty(&d->disks[i]) ||
           (device_value_of(d, "disk", i, "cdrom", value) && !strcmp(value, "1"));
}

enum controller { NOT_EMULATED, BY_IDE, BY_AHCI, BY_SCSI };

static enum controller controller_of(const struct hv_description *d, unsigned i,
                                     const struct drive *at)
{
    if (d->type != HV_HVM)
        return NOT_EMULATED;
    if (is_cdrom(d, i))
        return at->disk <= IDE_PLACES ? BY_IDE : NOT_EMULATED; /* libxl counts one too many */
    if (at->bus == BUS_SCSI)
        return BY_SCSI;
    if (is_set_to(d, "hdtype", "ahci"))
        return at->disk < AHCI_PLACES ? BY_AHCI : NOT_EMULATED;
    return at->disk < IDE_PLACES ? BY_IDE : NOT_EMULATED;
}

static bool disk_holds(const struct hv_description *d, unsigned i, struct start_fault *f)
{
    const struct hv_disk *k = &d->disks[i];
    struct drive at, other;
    if (!read_vdev(k->vdev, &at))
        return refuse(f, "disk", "Xen knows no disk `%s`: use a `vdev` like xvdb", k->vdev);

    enum controller by = controller_of(d, i, &at);
    if (hv_drive_is_empty(k) && d->type != HV_HVM)
        return refuse(f, "disk", "%s is empty, and only an HVM guest has such drives", k->vdev);
    if (by == BY_IDE && at.disk >= IDE_PLACES)
        return refuse(f, "disk", "QEMU has no drive %s: use one from hda to hdd", k->vdev);
    if ((by == BY_IDE || by == BY_AHCI) && k->readonly && !is_cdrom(d, i))
        return refuse(f, "disk",
                      "QEMU can't emulate %s as a read-only disk: add `cdrom`, or use xvdg or a "
                      "later `vdev`",
                      k->vdev);

    for (unsigned j = 0; j < i && read_vdev(d->disks[j].vdev, &other); j++) {
        bool is_same_device = other.bus == at.bus && other.partition == at.partition;
        bool is_same_drive = by != NOT_EMULATED && controller_of(d, j, &other) == by;

        if (other.disk == at.disk && (is_same_device || is_same_drive))
            return refuse(f, "disk", "%s and %s are the same drive: use another `vdev`",
                          d->disks[j].vdev, k->vdev);
    }
    return true;
}

/* ---- interfaces: libxl__device_nic_setdefault() ---- */

/* -1: it has none. */
static int given_devid(const struct hv_description *d, unsigned i)
{
    char value[VALUE];

    return device_value_of(d, "vif", i, "devid", value)
               ? (int)(strtoul(value, NULL, 10) % (DEVID_MAX + 1))
               : -1;
}

/* A description leaves out a `devid` that is the interface's index. Where another interface has
 * that number, it comes after all others, so that they keep their names in the guest. */
unsigned start_devid_of(const struct hv_description *d, unsigned i)
{
    uint64_t given = 0;
    unsigned next = d->n_vifs;

    for (unsigned k = 0; k < d->n_vifs; k++) {
        int devid = given_devid(d, k);

        given |= devid >= 0 ? UINT64_C(1) << devid : 0;
        next = devid >= (int)next && devid <= DEVID_MAX - HV_VIFS_MAX ? (unsigned)devid + 1 : next;
    }
    if (given_devid(d, i) >= 0)
        return (unsigned)given_devid(d, i);
    if (!(given >> i & 1))
        return i;

    for (unsigned k = 0;; k++) {
        if (given_devid(d, k) >= 0 || !(given >> k & 1))
            continue;
        while (given >> next & 1)
            next++;
        if (k == i)
            return next;
        next++;
    }
}

static bool vif_holds(const struct hv_description *d, unsigned i, struct start_fault *f)
{
    char value[VALUE], other[VALUE];

    if (d->type != HV_HVM && device_value_of(d, "vif", i, "type", value) &&
        !strcmp(value, "vif_ioemu"))
        return refuse(f, "vif", "only an HVM guest has emulated interfaces: remove `type=ioemu`");

    for (unsigned j = 0; j < i; j++) {
        if (given_devid(d, i) >= 0 && given_devid(d, i) == given_devid(d, j))
            return refuse(f, "vif", "two interfaces have the same `devid`: remove it from one");
        if (device_value_of(d, "vif", i, "vifname", value) &&
            device_value_of(d, "vif", j, "vifname", other) && !strcmp(value, other))
            return refuse(f, "vif", "two interfaces have the same `vifname`: change one");
    }
    return true;
}

/* ---- HVM guests: libxl__domain_build_info_setdefault() ---- */

static bool video_holds(const struct hv_description *d, struct start_fault *f)
{
    const unsigned least_mib = is_set_to(d, "vga", "none")  ? 0
                               : is_set_to(d, "vga", "std") ? 16
                                                            : 8;
    const uint64_t kb = number_or(d, "videoram", least_mib << 10);

    if (kb < least_mib << 10)
        return refuse(f, "videoram", "`videoram` must be at least %u for this `vga`", least_mib);
    if (kb >= d->target_kb)
        return refuse(f, "memory", "`memory` includes %llu MiB of `videoram`, so it must be more",
                      (unsigned long long)kb >> 10);
    return true;
}

/* A list like 0-2,5 as a mask. */
static uint64_t numbers_in(const struct hv_description *d, const char *name)
{
    char value[VALUE], *at = value;
    uint64_t mask = 0;

    for ((void)value_of(d, name, value); strspn(at, DIGITS); at += *at == ',') {
        unsigned long from = strtoul(at, &at, 10);
        unsigned long to = *at == '-' ? strtoul(at + 1, &at, 10) : from;

        for (unsigned long n = from; n <= to && n < 64; n++)
            mask |= UINT64_C(1) << n;
    }
    return mask;
}

/* hvm_set_viridian_features() */
static bool viridian_holds(const struct hv_description *d, struct start_fault *f)
{
    const uint64_t base = 1, defaults = 0x67;
    const uint64_t on = numbers_in(d, "viridian_enable"), off = numbers_in(d, "viridian_disable");
    const uint64_t groups = (on | (is_set_to(d, "viridian", "1") ? defaults : 0)) & ~off;

    if (on & off)
        return refuse(f, "viridian", "`viridian` switches a group both on and off");
    return !groups || groups & base ||
           refuse(f, "viridian", "the groups of `viridian` need the group `base`: add it");
}

static bool has_twice(const char *letters)
{
    for (; *letters; letters++)
        if (strchr(letters + 1, *letters))
            return true;
    return false;
}

static bool pc_holds(const struct hv_description *d, struct start_fault *f)
{
    const bool has_usb_1 =
        is_set_to(d, "usb", "1") || has(d, "usbdevice") || has(d, "usbdevice_list");
    const uint64_t hole_kb = number_or(d, "mmio_hole", 0);
    char boot[VALUE];

    if (has_usb_1 && number_or(d, "usbversion", 0))
        return refuse(f, "usbversion", "`usbversion` excludes `usb` and `usbdevice`");
    if (has(d, "usbdevice") && has(d, "usbdevice_list"))
        return refuse(f, "usbdevice", "`usbdevice` is set twice: put all devices into one list");
    if (has(d, "serial") && has(d, "serial_list"))
        return refuse(f, "serial", "`serial` is set twice: put all ports into one list");
    if (value_of(d, "boot", boot) && has_twice(boot))
        return refuse(f, "boot", "`boot` names a device twice, which QEMU refuses");
    if (hole_kb && (hole_kb < HOLE_LEAST_KB || hole_kb > HOLE_MOST_KB))
        return refuse(f, "mmio_hole", "`mmio_hole` must be from %d to %d", HOLE_LEAST_KB >> 10,
                      HOLE_MOST_KB >> 10);
    return video_holds(d, f) && viridian_holds(d, f);
}

/* ---- all guests: libxl__domain_config_setdefault(), and Xen itself ---- */

static bool domain_holds(const struct hv_description *d, struct start_fault *f)
{
    const bool nests = d->type != HV_PV && is_set_to(d, "nestedhvm", "1");
    const bool has_altp2m =
        is_set_to(d, "altp2mhvm", "1") || (has(d, "altp2m") && !is_set_to(d, "altp2m", "disabled"));

    if (nests && has_altp2m)
        return refuse(f, "nestedhvm", "`nestedhvm` and `altp2m` exclude each other");
    if (nests && is_set_to(d, "hap", "0"))
        return refuse(f, "nestedhvm", "`nestedhvm` needs `hap`");
    if (is_set_to(d, "max_grant_frames", "0"))
        return refuse(f, "max_grant_frames", "`max_grant_frames` must be at least 1");
    if (is_set_to(d, "max_grant_version", "0"))
        return refuse(f, "max_grant_version", "`max_grant_version` must be 1 or 2");
    if (d->type != HV_HVM && has(d, "bootloader") && !d->n_disks)
        return refuse(f, "bootloader", "`bootloader` needs a disk to boot from");
    return d->type != HV_HVM || pc_holds(d, f);
}

bool start_rules_hold(const struct hv_description *d, struct start_fault *fault)
{
    *fault = (struct start_fault){.disk = -1, .vif = -1};

    for (unsigned i = 0; i < d->n_disks; i++)
        if (!disk_holds(d, i, fault)) {
            fault->disk = (int)i;
            return false;
        }
    for (unsigned i = 0; i < d->n_vifs; i++)
        if (!vif_holds(d, i, fault)) {
            fault->vif = (int)i;
            return false;
        }
    return domain_holds(d, fault);
}
