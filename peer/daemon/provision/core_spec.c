/* Checks the order for an environment's guests, and turns it into a description of each guest.
 * Pure; see core.h. */
#include "peer/daemon/provision/core_internal.h"

#include <sodium.h>
#include <stdio.h>
#include <string.h>

#include "peer/base/array.h"
#include "peer/base/bytes.h"
#include "peer/base/fail.h"
#include "peer/daemon/provision/seed.h"

#define MEMORY_MIN  (16 * 1024) /* KiB */
#define MEMORY_MAX  ((uint64_t)1 << 32)
#define VCPUS_MAX   128
#define HEAD_HOST   1                      /* the head's address in the guests' network */
#define FIRST_HOST  10                     /* other guests have this plus their number */
#define SINGLE      (PROVISION_GUESTS + 1) /* the number of a guest that is no node */
#define SEED_DIGITS 16                     /* of the template's hash */

/* Cloud images and installers write to the first serial port. */
#define SERIAL "serial=pty\n"
/* Hyper-V's interface, which Windows needs to run well. Other systems still find Xen. */
#define VIRIDIAN "viridian=1\n"
/* The disc is the first disk of a description, so these hold when other disks come or go. The
 * firmware tries it after the hard disk, and so only until a system is installed. */
#define DRIVE "disk0.cdrom=1\ndisk0.removable=1\n"

/* No shell sees a command line, so it may have all that a guest's description may have. */
static bool cmdline_ok(const char *s)
{
    if (!memchr(s, 0, PROVISION_CMDLINE))
        return false;
    for (; *s; s++)
        if (*s < ' ' || *s > '~')
            return false;
    return true;
}

static bool percents_ok(const char *s)
{
    for (; (s = strchr(s, '%')); s += 2)
        if (!s[1] || !strchr("nNap%", s[1]))
            return false;
    return true;
}

/* The device model emulates the first disks, but no hard disk that is read-only. */
static bool hvm_disks_ok(const struct provision_spec *s)
{
    for (unsigned i = 0; s->hvm && i + s->disc < s->n_disks; i++)
        if (s->sectors[i] == 0)
            return false;
    return true;
}

static bool sizes_ok(const struct provision_spec *s)
{
    for (unsigned i = 0; i < s->n_disks; i++)
        if (s->sectors[i] > DISK_SECTORS_MAX)
            return false;
    return true;
}

static const char *boot_fault(const struct provision_spec *s)
{
    if (!s->hvm && (s->uefi || s->disc))
        return "only an HVM guest has UEFI or a CD-ROM drive";
    if (s->cloud && (s->disc || s->has_ramdisk || s->cmdline[0] || s->no_kernel != s->hvm))
        return "a cloud image boots its own kernel: leave out the kernel, ramdisk, command line "
               "and disc";
    if ((s->cloud && s->n_disks < 2) || (s->disc && (!s->n_disks || s->sectors[s->n_disks - 1])))
        return "its seed or disc is missing";
    if (strstr(s->cmdline, SEED_WORD))
        return "the command line can't have " SEED_WORD ", which is Violin's own";
    return NULL;
}

int provision_spec_check(const struct provision_spec *s, char *why, size_t cap)
{
    const char *bad = NULL;
    if (s->vcpus < 1 || s->vcpus > VCPUS_MAX)
        bad = "vcpus must be from 1 to 128";
    else if (s->kb < MEMORY_MIN || s->kb > s->max_kb || s->max_kb > MEMORY_MAX)
        bad = "memory must be from 16 MiB to max-memory, and max-memory at most 4 TiB";
    else if (s->head_vcpus > s->vcpus || s->head_kb > s->kb ||
             (s->head_kb && s->head_kb < MEMORY_MIN))
        bad = "head-vcpus and head-memory can be at most those of a node, and at least 16 MiB";
    else if (s->weight < 1 || s->weight > 65535)
        bad = "weight must be from 1 to 65535";
    else if (s->n_disks > GUEST_DISKS)
        bad = "a guest can have at most 4 images and disks";
    else if (!sizes_ok(s))
        bad = "a disk can have at most 64 TiB";
    else if (!hvm_disks_ok(s))
        bad = "the disks of an HVM guest must be writable: use a copy of the image";
    else if (s->no_kernel && (!s->hvm || !s->n_disks))
        bad = "only an HVM guest with a disk can do without a kernel";
    else if (s->no_kernel && (s->has_ramdisk || s->cmdline[0]))
        bad = "a guest without a kernel can have no ramdisk and no command line";
    else if (!cmdline_ok(s->cmdline))
        bad = "the command line can have at most 191 printable ASCII characters";
    else if (!percents_ok(s->cmdline))
        bad = "the command line has a % that begins none of %n, %N, %a and %p: write it as %%";
    else if (s->net && (s->prefix < 8 || s->prefix > 28 || s->net4[0] == 0 || s->net4[0] >= 224))
        bad = "network must be an IPv4 network with a prefix from 8 to 28, since guest n gets the "
              "address 10 + n";
    else
        bad = boot_fault(s);
    if (!bad)
        return 0;
    return vi_fail(VI_EINVAL, why, cap, "%s", bad);
}

void provision_mac(const struct vi_id *env, unsigned number, uint8_t mac[6])
{
    struct vi_id h;
    vi_id_hash(&h, "violin guest's MAC", env->b, VI_ID_SIZE, NULL, 0);
    /* Unicast and locally administered (IEEE 802-2014, 8.4). Xen's own prefix 00:16:3e is left to
     * guests that people make. */
    mac[0] = 0x06;
    memcpy(mac + 1, h.b, 4);
    mac[5] = (uint8_t)number;
}

void provision_guest_name(const char *env_name, unsigned number, char out[HV_NAME_MAX])
{
    if (number == 0)
        snprintf(out, HV_NAME_MAX, "%.*s-head", HV_NAME_MAX - 8, env_name);
    else
        snprintf(out, HV_NAME_MAX, "%.*s-%u", HV_NAME_MAX - 8, env_name, number & 255);
}

struct text {
    char *out;
    size_t at, cap;
};

static void add(struct text *t, const char *s)
{
    size_t n = strlen(s);
    if (t->at + n >= t->cap) {
        t->at = t->cap; /* cmdline() sees at the end that it was too long */
        return;
    }
    memcpy(t->out + t->at, s, n + 1);
    t->at += n;
}

uint32_t provision_address(const struct provision_spec *s, unsigned number)
{
    uint32_t host = number ? FIRST_HOST + number : HEAD_HOST;
    uint32_t net = get_be32(s->net4);
    return number == SINGLE ? net : (net & (UINT32_MAX << (32 - s->prefix))) + host;
}

static void address(const struct provision_spec *s, unsigned number, char out[16])
{
    uint32_t a = provision_address(s, number);
    snprintf(out, 16, "%u.%u.%u.%u", a >> 24 & 255, a >> 16 & 255, a >> 8 & 255, a & 255);
}

/* Writes the command line with its %n, %N, %a and %p replaced, and then the violin.* parameters, by
 * which a guest knows its name and address. */
static int cmdline(const struct provision_spec *s, const char *name, unsigned number, char *out,
                   size_t cap)
{
    struct text t = {.out = out, .cap = cap};
    char n[16], p[16], a[16] = "", one[2] = "";
    out[0] = '\0';
    snprintf(n, sizeof n, "%u", number == SINGLE ? 1 : number);
    snprintf(p, sizeof p, "%u", s->prefix);
    if (s->net)
        address(s, number, a);
    for (const char *c = s->cmdline; *c; c++) {
        one[0] = *c;
        if (*c != '%') {
            add(&t, one);
            continue;
        }
        c++;
        add(&t, *c == 'n' ? n : *c == 'N' ? name : *c == 'a' ? a : *c == 'p' ? p : "%");
    }
    if (s->cmdline[0])
        add(&t, " ");
    add(&t, "violin.name=");
    add(&t, name);
    if (!s->hvm && s->n_disks && s->sectors[0] == 0)
        add(&t, " violin.root=tmpfs"); /* the first disk is read-only, so changes stay in memory */
    if (s->net) {
        add(&t, " " SEED_WORD_ADDRESS);
        add(&t, a);
        add(&t, "/");
        add(&t, p);
    }
    if (s->cloud) {
        char digits[SEED_DIGITS + 1];
        add(&t, " " SEED_WORD);
        add(&t, sodium_bin2hex(digits, sizeof digits, s->disk[s->n_disks - 1], SEED_DIGITS / 2));
    }
    return t.at < t.cap ? 0 : VI_EFULL;
}

static void describe_pc(const struct provision_spec *s, struct hv_description *d)
{
    if (s->uefi)
        (void)hv_options_add(d->options, GUEST_UEFI);
    if (s->cloud || s->disc)
        (void)hv_options_add(d->options, SERIAL);
    if (s->disc || (s->no_kernel && !s->cloud))
        (void)hv_options_add(d->options, VIRIDIAN);
    if (!s->disc)
        return;

    struct hv_disk disc = d->disks[d->n_disks - 1];
    memmove(d->disks + 1, d->disks, (d->n_disks - 1) * sizeof disc);
    d->disks[0] = disc;
    (void)hv_options_add(d->options, DRIVE);
}

static struct vi_id uuid_of(const struct vi_id *job, unsigned number)
{
    uint8_t n8 = (uint8_t)number;
    struct vi_id uuid;

    vi_id_hash(&uuid, "violin guest", job->b, VI_ID_SIZE, &n8, 1);
    return uuid;
}

static int describe(const struct provision_spec *s, const struct vi_id *job,
                    const struct vi_id *env, const char *name, unsigned number,
                    struct hv_description *d)
{
    uint8_t encoded[HV_DESCRIPTION_MAX];
    int n, most = PROVISION_DESCRIPTION;
    memset(d, 0, sizeof *d);
    d->uuid = uuid_of(job, number);
    snprintf(d->name, sizeof d->name, "%s", name);
    d->type = s->hvm ? HV_HVM : HV_PVH;
    d->vcpus = s->vcpus;
    d->target_kb = s->kb;
    d->max_kb = s->max_kb;
    if (number == 0 && s->head_vcpus)
        d->vcpus = s->head_vcpus;
    if (number == 0 && s->head_kb) {
        d->target_kb = s->head_kb;
        d->max_kb = s->head_kb / 1024 * s->max_kb / s->kb * 1024;
    }
    d->weight = s->weight;
    d->has_kernel = !s->no_kernel;
    memcpy(d->kernel, s->kernel, HV_HASH_SIZE);
    d->has_ramdisk = s->has_ramdisk;
    if (s->has_ramdisk)
        memcpy(d->ramdisk, s->ramdisk, HV_HASH_SIZE);
    if ((!s->no_kernel || s->cloud) && cmdline(s, d->name, number, d->cmdline, sizeof d->cmdline))
        return VI_EFULL;
    provision_mac(env, number, d->vifs[0].mac);
    d->vifs[0].environment = *env;
    d->n_vifs = 1;
    /* The head's second card has no environment: its host connects it to outside-bridge. */
    if (number == 0) {
        provision_mac(env, 255, d->vifs[1].mac);
        d->n_vifs = 2;
    }
    for (unsigned i = 0; i < s->n_disks; i++) {
        struct hv_disk *k = &d->disks[d->n_disks++];
        snprintf(k->vdev, sizeof k->vdev, "xvd%c", (char)('a' + i));
        if (s->sectors[i]) {
            k->kind = HV_DISK_MOVABLE;
            guest_disk_id(&d->uuid, i, &k->id);
            most -= 4; /* a question also lists each of them (PROVISION_QUESTION_MAX) */
            continue;
        }
        k->kind = HV_DISK_IMAGE;
        k->readonly = true;
        memcpy(k->hash, s->disk[i], HV_HASH_SIZE);
    }
    if (s->hvm)
        describe_pc(s, d);
    d->on_poweroff = s->on_poweroff;
    d->on_reboot = s->on_reboot;
    d->on_crash = s->on_crash;
    if (s->crash_ends)
        (void)guest_add_fact(d->options, FACT_CRASH_ENDS);
    if (s->cluster)
        (void)guest_add_fact(d->options, FACT_CLUSTER);
    if (s->cluster && s->keyed)
        (void)guest_add_fact(d->options, FACT_KEYED);
    if (number == SINGLE)
        return guest_add_fact(d->options, FACT_SINGLE) ? 0 : VI_EFULL;

    d->kept = true;
    n = hv_description_encode(d, encoded, sizeof encoded);
    if (n + GUEST_SOURCE_BYTES <= most)
        guest_source_write(d->options, s->source);
    return n < 0 ? VI_EINVAL : n > most ? VI_EFULL : 0;
}

int provision_describe(const struct provision_spec *s, const struct vi_id *job,
                       const struct vi_id *env, const char *env_name, unsigned number,
                       struct hv_description *d)
{
    char name[HV_NAME_MAX];

    memset(d, 0, sizeof *d);
    provision_guest_name(env_name, number, name);
    return number > PROVISION_GUESTS ? VI_EINVAL : describe(s, job, env, name, number, d);
}

int provision_describe_single(const struct provision_spec *s, const struct vi_id *job,
                              const struct vi_id *env, const char *name, struct hv_description *d)
{
    return describe(s, job, env, name, SINGLE, d);
}

unsigned provision_spec_images(const struct provision_spec *s, const uint8_t *out[PROVISION_IMAGES])
{
    unsigned n = 0;

    if (!s->no_kernel)
        out[n++] = s->kernel;
    if (s->has_ramdisk)
        out[n++] = s->ramdisk;
    for (unsigned i = 0; i < s->n_disks; i++)
        if (!sodium_is_zero(s->disk[i], HV_HASH_SIZE))
            out[n++] = s->disk[i];
    return n;
}

/* ---- what another domain asks for ---- */

/* Returns the length of the option that begins here, or 0 if no spec has it. */
static size_t known_option(const char *at)
{
    const char *const known[] = {GUEST_UEFI,
                                 SERIAL,
                                 VIRIDIAN,
                                 DRIVE,
                                 guest_fact_line(FACT_CRASH_ENDS),
                                 guest_fact_line(FACT_CLUSTER),
                                 guest_fact_line(FACT_KEYED)};
    size_t n = strlen(GUEST_SOURCE);

    for (unsigned i = 0; i < ARRAY_SIZE(known); i++)
        if (!strncmp(at, known[i], strlen(known[i])))
            return strlen(known[i]);
    if (strncmp(at, GUEST_SOURCE, n) != 0)
        return 0;

    n += strspn(at + n, "0123456789");
    return at[n] == '\n' ? n + 1 : 0;
}

static bool has_only_known_options(const struct hv_description *d)
{
    const char *at = d->options;

    while (known_option(at))
        at += known_option(at);
    return !*at;
}

static bool has_only_own_disks(const struct hv_description *d)
{
    for (const struct hv_disk *k = d->disks; k < d->disks + d->n_disks; k++)
        if (k->kind != HV_DISK_MOVABLE && !(k->kind == HV_DISK_IMAGE && k->readonly))
            return false;
    return d->n_disks <= GUEST_DISKS;
}

bool provision_is_node(const struct hv_description *d, const struct provision_question *q,
                       const char *env_name)
{
    struct vi_id uuid = uuid_of(&q->job, q->number);
    char name[HV_NAME_MAX];
    uint8_t mac[6];

    provision_guest_name(env_name, q->number, name);
    provision_mac(&q->env, q->number, mac);
    bool is_named = q->number && !q->head && vi_id_equal(&d->uuid, &uuid) && !strcmp(d->name, name);
    bool stays_inside = d->n_vifs == 1 && !memcmp(d->vifs[0].mac, mac, sizeof mac);

    return is_named && stays_inside && (d->type == HV_PVH || d->type == HV_HVM) &&
           has_only_own_disks(d) && has_only_known_options(d);
}
