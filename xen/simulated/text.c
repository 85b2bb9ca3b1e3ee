/* A guest as one line of `key=value` words. See internal.h. */
#include "xen/simulated/internal.h"

#include <ctype.h>
#include <errno.h>
#include <inttypes.h>
#include <sodium.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "peer/base/array.h"
#include "peer/base/fail.h"
#include "peer/base/mac.h"
#include "peer/base/text.h"

#define KB_MAX ((uint64_t)1 << 34)

bool sim_name_ok(const char *s)
{
    if (!*s || *s == '.' || *s == '-' || *s == '+')
        return false;
    for (; *s; s++)
        if (!isalnum((unsigned char)*s) && !strchr("_.+-", *s))
            return false;
    return true;
}

static const char *const actions[] = {"destroy", "restart", "preserve", NULL};
static const char *const states[] = {"running", "paused", "suspended", "shutdown", NULL};
static const char *const reasons[] = {"none",  "poweroff", "reboot", "suspend",
                                      "crash", "watchdog", NULL};
static const char *const reporters[] = {"violin", "tools", "none", "agent", "outside", NULL};
static const char *const freezers[] = {"no", "yes", "fails", "briefly", "later", NULL};
static const char *const types[] = {"pvh", "hvm", "pv", NULL};

/* A key whose value is one member of the guest. */
struct key {
    const char *name;
    enum { NAME, NUMBER, MIB, CHOICE, YESNO } kind;
    size_t at, size;
    bool optional;            /* it isn't written if it is zero or empty */
    uint64_t most;            /* of a NUMBER */
    const char *const *words; /* of a CHOICE */
};

#define AT(m) .at = offsetof(struct sim_guest, m), .size = sizeof(((struct sim_guest *)0)->m)

/* In the order of the line. The keys of read_other() stand between them. */
static const struct key keys[] = {
    {"name", NAME, AT(cfg.name)},
    {"type", CHOICE, AT(cfg.type), .words = types},
    {"memory", MIB, AT(cfg.memory_kb)},
    {"maxmem", MIB, AT(cfg.max_kb)},
    {"vcpus", NUMBER, AT(cfg.vcpus), .most = 128},
    {"weight", NUMBER, AT(cfg.weight), .most = 65535},
    {"cap", NUMBER, AT(cfg.cap), .most = 12800},
    {"netns", NAME, AT(cfg.netns), .optional = true},
    {"ifname", NAME, AT(cfg.ifname), .optional = true},
    {"dumps", NAME, AT(cfg.dumps), .optional = true},
    {"vncpasswd", NAME, AT(cfg.vncpasswd), .optional = true},
    {"cmdline", NAME, AT(cfg.cmdline), .optional = true},
    {"drives", NAME, AT(cfg.carried.drives), .optional = true},
    {"pinned", NAME, AT(cfg.carried.cpus), .optional = true},
    {"unread", YESNO, AT(cfg.unread), .optional = true},
    {"movable", YESNO, AT(cfg.movable)},
    {"on_poweroff", CHOICE, AT(cfg.on_poweroff), .words = actions},
    {"on_reboot", CHOICE, AT(cfg.on_reboot), .words = actions},
    {"on_crash", CHOICE, AT(cfg.on_crash), .words = actions},
    {"used", MIB, AT(cfg.load.used_kb)},
    {"dirty", MIB, AT(cfg.load.dirty_kb_s)},
    {"writes", NUMBER, AT(cfg.load.writes), .optional = true, .most = SIM_WRITES_MAX},
    {"reporter", CHOICE, AT(cfg.load.reporter), .optional = true, .words = reporters},
    {"freezes", CHOICE, AT(cfg.load.freezer), .optional = true, .words = freezers},
    {"hotplug", YESNO, AT(cfg.load.hotplug), .optional = true},
    {"deaf", YESNO, AT(cfg.load.deaf), .optional = true},
    {"rate", MIB, AT(cfg.load.rate_kb_s), .optional = true},
    {"working-set", MIB, AT(cfg.load.working_set_kb), .optional = true},
    {"reads", MIB, AT(cfg.load.reads_kb_s), .optional = true},
    {"scans", MIB, AT(cfg.load.scans_kb_s), .optional = true},
    {"rest", NUMBER, AT(cfg.load.rest_s), .optional = true, .most = 3600},
    {"sends", NUMBER, AT(cfg.load.io_mib_s[IO_SENT]), .optional = true, .most = SIM_IO_MOST},
    {"receives", NUMBER, AT(cfg.load.io_mib_s[IO_RECEIVED]), .optional = true, .most = SIM_IO_MOST},
    {"disk-io", NUMBER, AT(cfg.load.io_mib_s[IO_DISK]), .optional = true, .most = SIM_IO_MOST},
    /* These are only in files and streams. */
    {"home", NAME, AT(cfg.home), .optional = true},
    {"domid", NUMBER, AT(domid), .most = 0x7fffffff},
    {"state", CHOICE, AT(state), .words = states},
    {"reason", CHOICE, AT(reason), .words = reasons},
    {"current_kb", NUMBER, AT(current_kb), .most = KB_MAX},
    {"target_kb", NUMBER, AT(target_kb), .most = KB_MAX},
    {"own_kb", NUMBER, AT(own_kb), .optional = true, .most = KB_MAX},
    {"own_weight", NUMBER, AT(own_weight), .optional = true, .most = HV_WEIGHT_MAX},
    {"generation", NUMBER, AT(cfg.generation), .optional = true, .most = 2},
    {"hidden", NUMBER, AT(cfg.carried.hidden), .optional = true, .most = 2},
    {"frozen-for", NUMBER, AT(freeze), .optional = true, .most = UINT32_MAX},
    {"updated", NUMBER, AT(updated_mib), .optional = true, .most = UINT32_MAX},
    {"offline", NUMBER, AT(offline_vcpus), .optional = true, .most = 127},
    {"polled", NUMBER, AT(polled), .optional = true, .most = UINT32_MAX},
    {"tsc_khz", NUMBER, AT(cfg.tsc_khz), .optional = true, .most = UINT32_MAX},
    {"cpu_ns", NUMBER, AT(cpu_time_ns), .most = UINT64_MAX / 2},
    {"steal_ns", NUMBER, AT(steal_ns), .most = UINT64_MAX / 2},
    {"sequence", NUMBER, AT(report.sequence), .most = UINT64_MAX / 2}};

void sim_text_defaults(struct sim_guest *g)
{
    memset(g, 0, sizeof *g);
    g->cfg.vcpus = 1;
    g->cfg.weight = 256;
    g->cfg.movable = true;
    g->cfg.on_reboot = HV_ACT_RESTART;
    snprintf(g->cfg.ifname, sizeof g->cfg.ifname, "eth0");
}

static int read_choice(const char *v, const char *const *names, uint64_t *out)
{
    for (unsigned i = 0; names[i]; i++)
        if (!strcmp(v, names[i])) {
            *out = i;
            return 0;
        }
    return VI_EINVAL;
}

static int read_number(const char *v, uint64_t max, uint64_t *out)
{
    return vi_text_number(v, max, out) ? 0 : VI_EINVAL;
}

/* MiB with a fraction, kept as KiB. */
static int read_mib(const char *v, uint64_t *kb)
{
    char *end;
    double d;
    if (!isdigit((unsigned char)*v))
        return VI_EINVAL;
    d = strtod(v, &end);
    if (*end || !(d >= 0) || d * 1024 > (double)KB_MAX)
        return VI_EINVAL;
    *kb = (uint64_t)(d * 1024 + 0.5);
    return 0;
}

static int read_mac(const char *v, struct sim_guest_config *c)
{
    uint8_t m[6];
    int used = 0;
    if (sscanf(v, "%2hhx:%2hhx:%2hhx:%2hhx:%2hhx:%2hhx%n", &m[0], &m[1], &m[2], &m[3], &m[4], &m[5],
               &used) != 6 ||
        v[used] || m[0] & 1)
        return VI_EINVAL;
    if (c->n_vifs == HV_VIFS_MAX)
        return VI_EFULL;
    memset(&c->vifs[c->n_vifs], 0, sizeof c->vifs[0]);
    memcpy(c->vifs[c->n_vifs++].mac, m, 6);
    return 0;
}

static int read_devid(const char *v, struct sim_guest_config *c)
{
    uint64_t devid;
    if (!c->n_vifs || read_number(v, SIM_DEVID_MAX, &devid))
        return VI_EINVAL;

    sim_set_devid(c, c->n_vifs - 1, (unsigned)devid);
    return 0;
}

static int read_name(const char *v, char *out, size_t cap)
{
    if (!sim_name_ok(v) || strlen(v) >= cap)
        return VI_EINVAL;
    snprintf(out, cap, "%s", v);
    return 0;
}

static int read_hash(const char *v, uint8_t hash[HV_HASH_SIZE])
{
    return strlen(v) == 2 * HV_HASH_SIZE &&
                   !sodium_hex2bin(hash, HV_HASH_SIZE, v, strlen(v), NULL, NULL, NULL)
               ? 0
               : VI_EINVAL;
}

static int read_image(const char *v, struct sim_guest_config *c)
{
    return c->n_images == SIM_IMAGES_MAX          ? VI_EFULL
           : read_hash(v, c->images[c->n_images]) ? VI_EINVAL
                                                  : (c->n_images++, 0);
}

/* Reads ID or ID:VDEV. Without a vdev the disk gets the next free letter. */
static int read_disk(const char *v, struct sim_guest_config *c)
{
    struct sim_guest_disk *d = &c->disks[c->n_disks];
    char id[VI_ID_TEXT];
    if (c->n_disks == SIM_DISKS_MAX)
        return VI_EFULL;
    memset(d, 0, sizeof *d);
    snprintf(id, sizeof id, "%s", v);
    if (strlen(id) != VI_ID_TEXT - 1 || vi_id_parse(&d->id, id) || vi_id_is_zero(&d->id))
        return VI_EINVAL;
    v += VI_ID_TEXT - 1;
    if (*v && (*v != ':' || strlen(v + 1) < 2 || strlen(v + 1) >= sizeof d->vdev))
        return VI_EINVAL;
    if (*v)
        snprintf(d->vdev, sizeof d->vdev, "%s", v + 1);
    else
        snprintf(d->vdev, sizeof d->vdev, "xvd%c", (char)('a' + c->n_images + c->n_disks));
    if (!hv_vdev_ok(d->vdev))
        return VI_EINVAL;
    for (unsigned i = 0; i < c->n_disks; i++)
        if (!strcmp(c->disks[i].vdev, d->vdev) || vi_id_equal(&c->disks[i].id, &d->id))
            return VI_EINVAL;
    c->n_disks++;
    return 0;
}

/* Reads TARGET or TARGET:VDEV. */
static int read_shared(const char *v, struct sim_guest_config *c)
{
    struct sim_guest_disk k = {0};
    char target[STORAGE_TARGET], disk[VI_ID_TEXT + 2 * sizeof k.vdev];
    size_t n = strcspn(v, ":");

    snprintf(target, sizeof target, "%.*s", (int)n, v);
    if (!sim_share_disk(&k, target))
        return VI_EINVAL;

    snprintf(disk, sizeof disk, "%s%s", ID_TEXT_OF(&k.id), v + n);
    int err = read_disk(disk, c);
    if (!err)
        strcpy(c->disks[c->n_disks - 1].shared, k.shared);
    return err;
}

static int read_boolean(const char *v, bool *out)
{
    *out = !strcmp(v, "yes") || !strcmp(v, "1");
    return *out || !strcmp(v, "no") || !strcmp(v, "0") ? 0 : VI_EINVAL;
}

/* Reads a key that isn't in the table. */
static int read_other(struct sim_guest *g, const char *k, const char *v)
{
    struct sim_guest_config *c = &g->cfg;
    if (!strcmp(k, "uuid"))
        return vi_id_parse(&c->uuid, v);
    if (!strcmp(k, "mac"))
        return read_mac(v, c);
    if (!strcmp(k, "bridge"))
        return c->n_vifs ? read_name(v, c->vifs[c->n_vifs - 1].bridge, 16) : VI_EINVAL;
    if (!strcmp(k, "devid"))
        return read_devid(v, c);
    if (!strcmp(k, "image"))
        return read_image(v, c);
    if (!strcmp(k, "disk"))
        return read_disk(v, c);
    if (!strcmp(k, "shared"))
        return read_shared(v, c);
    if (!strcmp(k, "kernel")) {
        c->has_kernel = true;
        return read_hash(v, c->kernel);
    }
    if (!strcmp(k, "ramdisk")) {
        c->has_ramdisk = true;
        return read_hash(v, c->ramdisk);
    }
    if (!strcmp(k, "kernel-file")) {
        size_t n = (size_t)snprintf(c->kernel_file, sizeof c->kernel_file, "%s", v);
        return v[0] == '/' && n < sizeof c->kernel_file ? 0 : VI_EINVAL;
    }
    if (!strcmp(k, "bootloader")) {
        c->pygrub = !strcmp(v, "pygrub");
        return c->pygrub ? 0 : VI_EINVAL;
    }
    if (!strcmp(k, "cpu")) {
        char *end;
        c->load.cpu = strtod(v, &end);
        return isdigit((unsigned char)*v) && !*end && c->load.cpu <= 1e6 ? 0 : VI_EINVAL;
    }
    if (!strcmp(k, "incoming"))
        return read_boolean(v, &g->incoming);
    return strcmp(k, "wanted_kb") ? VI_EINVAL : read_number(v, KB_MAX, &g->wanted_kb);
}

static int read_word(struct sim_guest *g, const char *name, const char *v)
{
    const struct key *k = keys;
    while (k < keys + ARRAY_SIZE(keys) && strcmp(k->name, name) != 0)
        k++;
    if (k == keys + ARRAY_SIZE(keys))
        return read_other(g, name, v);

    void *member = (char *)g + k->at;
    uint64_t n = 0;
    int err = 0;
    switch (k->kind) {
    case NAME: return read_name(v, member, k->size);
    case YESNO: return read_boolean(v, member);
    case MIB: return read_mib(v, member);
    case NUMBER: err = read_number(v, k->most, &n); break;
    case CHOICE: err = read_choice(v, k->words, &n); break;
    }
    if (k->size == sizeof n)
        *(uint64_t *)member = n;
    else
        *(uint32_t *)member = (uint32_t)n;
    return err;
}

int sim_text_read(struct sim_guest *g, const char *line, char *why, size_t why_size)
{
    char copy[SIM_TEXT_MAX], *save = NULL;
    if (strlen(line) >= sizeof copy)
        return vi_fail(VI_EINVAL, why, why_size, "the line is too long");
    snprintf(copy, sizeof copy, "%s", line);
    for (char *word = strtok_r(copy, " \t\r\n", &save); word;
         word = strtok_r(NULL, " \t\r\n", &save)) {
        char *value = strchr(word, '=');
        if (value)
            *value++ = '\0';
        if (!value || read_word(g, word, value))
            return vi_fail(VI_EINVAL, why, why_size, "%.32s: unknown, or its value isn't valid",
                           word);
    }
    return 0;
}

static void add_key(const struct sim_guest *g, const struct key *k, char *out, size_t cap)
{
    const char *member = (const char *)g + k->at;
    uint64_t n = k->kind == NAME || k->kind == YESNO ? (uint8_t)member[0]
                 : k->size == sizeof n               ? *(const uint64_t *)(const void *)member
                                                     : *(const uint32_t *)(const void *)member;
    if (k->optional && !n)
        return;

    vi_text_item(out, cap, " ", "%s=", k->name);
    switch (k->kind) {
    case NAME: vi_text_add(out, cap, "%s", member); break;
    case YESNO: vi_text_add(out, cap, "%s", n ? "yes" : "no"); break;
    case MIB: vi_text_add(out, cap, "%.6f", (double)n / 1024); break;
    case NUMBER: vi_text_add(out, cap, "%" PRIu64, n); break;
    case CHOICE: vi_text_add(out, cap, "%s", k->words[n]); break;
    }
}

/* Adds the keys from *next on, up to the one that is called `last`. */
static void add_keys(const struct sim_guest *g, const struct key **next, const char *last,
                     char *out, size_t cap)
{
    do
        add_key(g, *next, out, cap);
    while (strcmp((*next)++->name, last) != 0);
}

static void add_hash(char *out, size_t cap, const char *key, const uint8_t hash[HV_HASH_SIZE])
{
    char hex[2 * HV_HASH_SIZE + 1];
    vi_text_add(out, cap, "%s%s", key, sodium_bin2hex(hex, sizeof hex, hash, HV_HASH_SIZE));
}

static void add_boot(const struct sim_guest_config *c, char *out, size_t cap)
{
    if (c->has_kernel)
        add_hash(out, cap, " kernel=", c->kernel);
    if (c->has_ramdisk)
        add_hash(out, cap, " ramdisk=", c->ramdisk);
    if (c->kernel_file[0])
        vi_text_add(out, cap, " kernel-file=%s", c->kernel_file);
    if (c->pygrub)
        vi_text_add(out, cap, " bootloader=pygrub");
}

int sim_text_write(const struct sim_guest *g, char *out, size_t cap)
{
    const struct sim_guest_config *c = &g->cfg;
    const struct key *next = keys;
    out[0] = '\0';
    add_keys(g, &next, "name", out, cap);
    vi_text_add(out, cap, " uuid=%s", UUID_TEXT_OF(&c->uuid));
    add_keys(g, &next, "cap", out, cap);
    for (unsigned i = 0; i < c->n_vifs; i++) {
        vi_text_add(out, cap, " mac=%s", MAC_TEXT_OF(c->vifs[i].mac));
        if (c->vifs[i].bridge[0])
            vi_text_add(out, cap, " bridge=%s", c->vifs[i].bridge);
        if (sim_devid(c, i) != i)
            vi_text_add(out, cap, " devid=%u", sim_devid(c, i));
    }
    add_keys(g, &next, "ifname", out, cap);
    for (unsigned i = 0; i < c->n_images; i++)
        add_hash(out, cap, " image=", c->images[i]);
    for (unsigned i = 0; i < c->n_disks; i++) {
        if (c->disks[i].shared[0])
            vi_text_add(out, cap, " shared=%s:%s", c->disks[i].shared, c->disks[i].vdev);
        else
            vi_text_add(out, cap, " disk=%s:%s", ID_TEXT_OF(&c->disks[i].id), c->disks[i].vdev);
    }
    add_boot(c, out, cap);
    add_keys(g, &next, "on_crash", out, cap);
    vi_text_add(out, cap, " cpu=%.3f", c->load.cpu);
    add_keys(g, &next, "reason", out, cap);
    vi_text_add(out, cap, " incoming=%d", g->incoming);
    add_keys(g, &next, "target_kb", out, cap);
    if (g->wanted_kb && g->wanted_kb != g->target_kb)
        vi_text_add(out, cap, " wanted_kb=%" PRIu64, g->wanted_kb);
    add_keys(g, &next, "sequence", out, cap);
    return strlen(out) + 1 < cap ? (int)strlen(out) : VI_EFULL;
}
