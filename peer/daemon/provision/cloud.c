/* Guests from cloud images: reads and checks what an order says about them, and writes each guest's
 * seed on its host. */
#include "peer/daemon/provision/internal.h"

#include <arpa/inet.h>
#include <errno.h>
#include <fcntl.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

#include "peer/base/fail.h"
#include "peer/base/file.h"
#include "peer/base/log.h"
#include "peer/daemon/core/rpc_fields.h"
#include "peer/daemon/provision/input/input.h"
#include "xen/disks/image/cloud_image.h"
#include "xen/disks/image/inspect.h"
#include "xen/grub.h"

/* It runs inside a PVH guest, and boots that by the guest's own grub.cfg. */
#define GRUB "/usr/lib/grub-xen/grub-i386-xen_pvh.bin"
#define MIB  (UINT64_C(1) << 20)

/* ---- the order ---- */

static bool split_dns(struct seed_template *t, char *text)
{
    char *rest = NULL;

    t->n_dns = 0;
    for (char *w = strtok_r(text, ", ", &rest); w; w = strtok_r(NULL, ", ", &rest)) {
        if (t->n_dns == SEED_DNS || strlen(w) >= SEED_ADDRESS)
            return false;
        strcpy(t->dns[t->n_dns++], w);
    }
    return true;
}

static bool is_in_network(const struct provision_spec *s, const char *address)
{
    uint32_t net, host = 0;

    memcpy(&net, s->net4, sizeof net);
    return inet_pton(AF_INET, address, &host) == 1 && ntohl(net ^ host) >> (32 - s->prefix) == 0;
}

static const char *order_fault(const struct provision_spec *s, const struct seed_template *t)
{
    bool routes = t->gateway[0] || t->n_dns;

    if (!s->cloud && (routes || t->keys[0] || t->user_data[0]))
        return "`ssh-key`, `user-data`, `gateway` and `dns` are for guests from a `cloud` image";
    if (routes && !s->net)
        return "`gateway` and `dns` need a `network`: without one, the guests ask DHCP";
    if (seed_template_fault(t))
        return seed_template_fault(t);
    if (t->gateway[0] && !is_in_network(s, t->gateway))
        return "`gateway` must be an address in `network`";
    return NULL;
}

bool provision_cloud_read(struct rpc_call *call, const struct provision_spec *s,
                          struct seed_template *t)
{
    char dns[SEED_DNS * (SEED_ADDRESS + 1)];

    if ((!t->keys[0] && !rpc_copy_text(call, "ssh_keys", t->keys, sizeof t->keys)) ||
        (!t->user_data[0] &&
         !rpc_copy_text(call, "user_data", t->user_data, sizeof t->user_data)) ||
        !rpc_copy_text(call, "gateway", t->gateway, sizeof t->gateway) ||
        !rpc_copy_text(call, "dns", dns, sizeof dns))
        return false;

    const char *fault = split_dns(t, dns) ? order_fault(s, t) : SEED_DNS_FAULT;
    if (fault)
        rpc_error(call, VI_EINVAL, "%s", fault);
    return !fault;
}

/* qemu-img will read it as a user without rights. */
static const char *image_fault(const struct image_file *f, struct cloud_image *image)
{
    int fd = open(f->path, O_RDONLY | O_CLOEXEC);
    const char *fault = fd < 0 ? strerror(errno) : cloud_image_read(fd, f->size, image);
    struct stat st;

    if (!fault && image->qcow2 && (fstat(fd, &st) || !(st.st_mode & S_IROTH)))
        fault = "not every user may read its file: allow that with `chmod a+r`";
    file_close(fd);
    return fault;
}

static int size_root(struct daemon *d, struct provision_spec *s, const char *name, char *why,
                     size_t cap)
{
    const struct image_file *f = image_here(d, s->disk[0]);
    struct cloud_image image = {0};

    if (!f)
        return vi_fail(VI_ENOTFOUND, why, cap,
                       "the image %s isn't on this host yet: use `violin image fetch %s`", name,
                       name);
    const char *fault = image_fault(f, &image);
    if (fault)
        return vi_fail(VI_EINVAL, why, cap, "the image %s is refused, because %s", name, fault);

    unsigned long long mib = (image.bytes + MIB - 1) / MIB;
    if (!s->sectors[0])
        s->sectors[0] = mib * MIB / DISK_SECTOR;
    if (image.bytes <= s->sectors[0] * DISK_SECTOR)
        return 0;
    return vi_fail(VI_EINVAL, why, cap,
                   "the disk in the image %s has %llu MiB: give a size of at least %lluM", name,
                   mib, mib);
}

static int make_seed(struct daemon *d, const uint8_t *bytes, size_t len, bool keep,
                     uint8_t hash[HV_HASH_SIZE], char *why, size_t cap)
{
    image_hash(bytes, len, hash);
    return keep ? images_put(d, bytes, len, false, why, cap) : 0;
}

static bool is_simulated(const struct daemon *d)
{
    return !strcmp(host_machine(d)->kind, "simulated");
}

/* A simulated guest runs no kernel, so any bytes will do for it. The caller frees them. */
static uint8_t *read_grub(const struct daemon *d, size_t *len)
{
    if (!is_simulated(d))
        return file_load(GRUB, GRUB_MOST, len);
    *len = strlen(GRUB);
    return (uint8_t *)strdup(GRUB);
}

static int take_grub(struct daemon *d, struct provision_spec *s, bool keep, char *why, size_t cap)
{
    size_t len;
    uint8_t *grub = read_grub(d, &len);

    if (!grub)
        return vi_fail(VI_EUNSUPPORTED, why, cap,
                       "a PVH guest boots a cloud image with " GRUB
                       ", which this host lacks: install "
                       "grub-xen-host, or use the type `hvm`");
    if (!grub_add_console(grub, len) && keep && !is_simulated(d))
        vi_log(VI_LOG_WARN, "env",
               GRUB
               " is of an unknown build, so a cloud image needs `console=hvc0` in its own menu");

    image_hash(grub, len, s->kernel);
    int err = keep ? images_put(d, grub, len, true, why, cap) : 0;
    free(grub);
    return err;
}

bool provision_cloud_suits_pvh(struct daemon *d, const struct env *e,
                               const struct provision_spec *s)
{
    const struct image_file *f = image_here(d, s->disk[0]);
    struct provision_spec stored;
    size_t len;

    if (e && provision_template(e, &stored))
        return !stored.hvm;
    if (e && !e->def.bridge[0]) /* a bridge is declared before it has nodes */
        return false;

    uint8_t *grub = read_grub(d, &len);
    bool has_grub = grub != NULL;
    free(grub);
    return has_grub && f && !image_needs_firmware(f->path);
}

int provision_cloud_complete(struct daemon *d, struct provision_spec *s, const char *image,
                             const struct seed_template *t, bool keep, char *why, size_t cap)
{
    uint8_t template[SEED_TEMPLATE_MAX];
    int len = seed_template_encode(t, template);
    int err = len < 0 ? len : size_root(d, s, image, why, cap);

    if (!err && !s->hvm)
        err = take_grub(d, s, keep, why, cap);
    if (!err)
        err = make_seed(d, template, (size_t)len, keep, s->disk[s->n_disks - 1], why, cap);
    return err;
}

/* ---- at a guest's host ---- */

const char *provision_cloud_lacks(struct daemon *d, const struct hv_description *desc,
                                  const struct guest_disks *disks)
{
    const struct image_file *f = seed_belongs_to(desc) ? image_here(d, disks->image[0]) : NULL;
    struct cloud_image image = {0};

    return f && !image_fault(f, &image) ? cloud_image_lacks(&image) : NULL;
}

/* The agent fills disks only from its image folders. Since this name is no hash, the file is no
 * image for the peer, and no other host gets it. */
#define SEED_PATH(d, guest) PATH_OF("%s/seed-%s", (d)->cfg.image_cache, ID_TEXT_OF(guest))

static int read_template(struct daemon *d, const uint8_t hash[HV_HASH_SIZE],
                         struct seed_template *t)
{
    const struct image_file *f = image_here(d, hash);
    size_t len;
    uint8_t *bytes = f ? file_load(f->path, SEED_TEMPLATE_MAX, &len) : NULL;
    int err = bytes ? seed_template_decode(t, bytes, len) : VI_ENOTFOUND;

    free(bytes);
    return err;
}

int provision_seed_put(struct daemon *d, const struct hv_description *desc,
                       uint8_t hash[HV_HASH_SIZE])
{
    struct {
        struct seed_template template;
        uint8_t disk[FAT_BYTES];
    } *seed = malloc(sizeof *seed);
    int err = seed ? read_template(d, hash, &seed->template) : VI_ENOMEM;

    if (!err)
        err = seed_write(seed->disk, &seed->template, desc);
    if (!err) {
        image_hash(seed->disk, FAT_BYTES, hash);
        err = file_replace(SEED_PATH(d, &desc->uuid), seed->disk, FAT_BYTES, 0);
    }
    free(seed);
    return err;
}

void provision_seed_drop(struct daemon *d, const struct hv_description *desc)
{
    if (seed_belongs_to(desc))
        unlink(SEED_PATH(d, &desc->uuid));
}

/* ---- an environment's template ---- */

int provision_template_seed(struct daemon *d, const struct env *e, const struct provision_spec *s,
                            struct seed_template *out)
{
    const uint8_t *hash = s->disk[s->n_disks - 1];
    int err = images_obtain(d, hash, &e->def.id);

    return err ? err : read_template(d, hash, out);
}

int provision_template_set_seed(struct daemon *d, struct env *e, struct provision_spec *s,
                                const struct seed_template *t, char *why, size_t cap)
{
    uint8_t bytes[SEED_TEMPLATE_MAX];
    int len = seed_template_encode(t, bytes);
    int err =
        len < 0 ? len : make_seed(d, bytes, (size_t)len, true, s->disk[s->n_disks - 1], why, cap);
    if (err)
        return err;

    s->owners_seed = true;
    len = provision_spec_encode(s, bytes, ENV_TEMPLATE_MAX);
    return len < 0 ? len : envs_set_template(d, e, bytes, (size_t)len);
}

/* An order's file may be older than the grant, and have a former owner's keys and user data. */
static bool competes_with_grant(const struct env *e, const struct provision_spec *order,
                                struct provision_spec *stored)
{
    return order->cloud && provision_template(e, stored) && stored->owners_seed && stored->cloud &&
           stored->n_disks;
}

void provision_judge_seed(const struct env *e, struct provision_spec *s, const char *keys)
{
    struct provision_spec stored;
    uint8_t key[GRANT_KEY_SIZE];
    unsigned n = 0, granted = 0;
    size_t len;
    if (!competes_with_grant(e, s, &stored))
        return;

    for (const char *line; (line = ssh_key_next(&keys, &len)); n++)
        granted += envs_owner(e)[0] ? ssh_key_hash(line, key) && grant_has_key(&e->grant, key)
                                    : !ssh_key_find(line, len, key) || !envs_is_former_key(e, key);
    s->owners_seed = n > 0 && granted == n;
}

bool provision_use_owners_seed(const struct env *e, struct provision_spec *s)
{
    struct provision_spec stored;
    if (s->owners_seed || !competes_with_grant(e, s, &stored))
        return false;

    uint8_t *seed = s->disk[s->n_disks - 1];
    const uint8_t *owners = stored.disk[stored.n_disks - 1];
    bool differs = memcmp(seed, owners, HV_HASH_SIZE) != 0;

    memcpy(seed, owners, HV_HASH_SIZE);
    memcpy(s->gateway, stored.gateway, sizeof s->gateway);
    s->owners_seed = true;
    return differs;
}
