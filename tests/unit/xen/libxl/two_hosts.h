/* Two equal hosts without Xen, on which the libxl backend's own code judges a guest's configuration
 * and builds the one that the other host would give it. libxl itself only reads and writes JSON.
 *
 * Stand-ins are what Xen would answer, Xen's own files, and a guest's kernel, ramdisk and discs.
 * The hosts have 64 CPUs and no shadow paging, and have NFS at /mnt/nfs. Every bridge is declared.
 */
#ifndef TESTS_TWO_HOSTS_H
#define TESTS_TWO_HOSTS_H

#include <errno.h>
#include <limits.h>
#include <sodium.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>

#include "peer/base/file.h"
#include "peer/base/text.h"
#include "tests/unit/folder.h"
#include "xen/libxl/internal.h"

#define HOST_CPUS 64
#define DOMID     1
#define ROUNDS    3 /* of `violin guests`, and adding what it asks for */
#define PYGRUB    "/usr/lib/xen-4.17/bin/pygrub"
#define SHIM      "/usr/lib/xen-4.17/boot/xen-shim"
#define REASONS   4096

/* ---- what Xen would answer ---- */

int libxl_get_max_cpus(libxl_ctx *ctx)
{
    (void)ctx;
    return HOST_CPUS;
}

int libxl_get_physinfo(libxl_ctx *ctx, libxl_physinfo *info)
{
    (void)ctx;
    info->nr_cpus = HOST_CPUS;
    info->cap_hvm = true;
    return 0;
}

int libxl_name_to_domid(libxl_ctx *ctx, const char *name, uint32_t *domid)
{
    (void)ctx, (void)name, (void)domid;
    return ERROR_INVAL;
}

int libxl_cpupool_qualifier_to_cpupoolid(libxl_ctx *ctx, const char *p, uint32_t *id, int *was_name)
{
    (void)ctx, (void)p, (void)was_name;
    *id = 1; /* an equal host has the same pools */
    return 0;
}

/* It leaves libxl's choice of a device model in the configuration. */
int libxl_domain_need_memory(libxl_ctx *ctx, libxl_domain_config *c, uint32_t domid, uint64_t *kb)
{
    (void)ctx, (void)domid;
    c->b_info.device_model_version = LIBXL_DEVICE_MODEL_VERSION_QEMU_XEN;
    *kb = c->b_info.target_memkb;
    return 0;
}

static uint64_t memory_target_kb;

void *xs_read(struct xs_handle *h, xs_transaction_t t, const char *path, unsigned *len)
{
    char *text;
    (void)h, (void)t;
    errno = ENOENT;
    if (!strstr(path, "/memory/target") ||
        asprintf(&text, "%llu", (unsigned long long)memory_target_kb) < 0)
        return NULL;
    *len = (unsigned)strlen(text);
    return text;
}

/* ---- the hosts ---- */

static void log_nothing(xentoollog_logger *l, xentoollog_level level, int error,
                        const char *context, const char *format, va_list values)
{
    (void)l, (void)level, (void)error, (void)context, (void)format, (void)values;
}

/* libxl needs only a place for its context, which begins with its logger. It notes allocations
 * there in a list that only it could free. */
static void *libxl_context[8192];

struct two_hosts {
    char folder[64];
    uv_loop_t loop;
    struct backend *from, *to;
    xentoollog_logger logger;
    struct hv_description description;
    struct backend_op op; /* op.config is the guest's configuration at the destination */
    char reasons[REASONS];
};

static inline void put_file(const struct backend *lx, const char *name, const char *text)
{
    char path[PATH_MAX];
    snprintf(path, sizeof path, "%s%s", lx->root, name);
    for (char *slash = strchr(path + 1, '/'); slash; slash = strchr(slash + 1, '/')) {
        *slash = '\0';
        mkdir(path, 0700);
        *slash = '/';
    }
    if (file_replace(path, text, strlen(text), 0))
        abort();
}

static inline struct backend *open_host(struct two_hosts *t, const char *name)
{
    struct backend *lx = calloc(1, sizeof *lx);
    char cache[ALLOWED_TEXT + 16], disks[ALLOWED_TEXT + 16], why[200];
    const char *folders[] = {cache};

    if (!lx)
        abort();
    snprintf(lx->root, sizeof lx->root, "%s/%s", t->folder, name);
    put_file(lx, PYGRUB, "--runas=\n");
    put_file(lx, SHIM, "a hypervisor\n");
    put_file(lx, "/usr/share/ovmf/OVMF.fd", "a firmware\n");
    put_file(lx, "/proc/mounts", "/dev/sda1 / ext4 rw 0 0\nfiler:/xen /mnt/nfs nfs4 rw 0 0\n");

    snprintf(cache, sizeof cache, "%s/cache", lx->root);
    snprintf(disks, sizeof disks, "%s/disks", lx->root);
    lx->ctx = (libxl_ctx *)libxl_context;
    lx->loop = &t->loop;
    lx->xen = 4 << 8 | 17;
    lx->hvm = true;
    lx->images = images_new(folders, 1);
    lx->disks = disk_host_open(&t->loop, &(struct disk_host_config){.folder = disks, .files = true},
                               why, sizeof why);
    if (!lx->images || !lx->disks || !allowed_add(&lx->allowed.image_dirs, cache))
        abort();
    return lx;
}

static inline struct two_hosts *two_hosts_open(void)
{
    struct two_hosts *t = calloc(1, sizeof *t);

    if (!t || sodium_init() < 0 || !mkdtemp(strcpy(t->folder, "/tmp/violin-hosts-XXXXXX")))
        abort();
    uv_loop_init(&t->loop);
    t->logger.vmessage = log_nothing;
    libxl_context[0] = &t->logger;
    t->from = open_host(t, "from");
    t->to = open_host(t, "to");
    libxl_domain_config_init(&t->op.config);
    return t;
}

static inline void two_hosts_close(struct two_hosts *t)
{
    t->from->disks->ops->close(t->from->disks);
    t->to->disks->ops->close(t->to->disks);
    uv_run(&t->loop, UV_RUN_DEFAULT);
    uv_loop_close(&t->loop);

    libxl_domain_config_dispose(&t->op.config);
    images_free(t->from->images);
    images_free(t->to->images);
    free(t->from);
    free(t->to);
    folder_remove(t->folder);
    free(t);
}

/* ---- the guest ---- */

/* The source has the file below its root, and the destination has fetched it. A device stays. */
static inline void stand_in(struct two_hosts *t, char **path)
{
    char name[64], *there;
    uint8_t hash[16];
    char hex[2 * sizeof hash + 1];

    if (!*path || (*path)[0] != '/' || !strncmp(*path, "/dev/", strlen("/dev/")))
        return;
    crypto_generichash(hash, sizeof hash, (const uint8_t *)*path, strlen(*path), NULL, 0);
    sodium_bin2hex(hex, sizeof hex, hash, sizeof hash);
    snprintf(name, sizeof name, "/cache/%s", hex);
    put_file(t->to, name, *path);
    snprintf(name, sizeof name, "/files/%s", hex);
    put_file(t->from, name, *path);

    if (asprintf(&there, "%s%s", t->from->root, name) < 0)
        abort();
    free(*path);
    *path = there;
}

/* What `xl create` adds to a configuration that was only parsed. */
static inline void start_guest(struct two_hosts *t, libxl_domain_config *c)
{
    if (libxl_uuid_is_nil(&c->c_info.uuid))
        libxl_uuid_generate(&c->c_info.uuid);
    for (int i = 0; i < c->num_nics; i++)
        if (sodium_is_zero(c->nics[i].mac, sizeof c->nics[i].mac))
            memcpy(c->nics[i].mac, (uint8_t[]){0x00, 0x16, 0x3e, 0x7f, 0xff, (uint8_t)i}, 6);
    memory_target_kb = c->b_info.target_memkb;

    stand_in(t, &c->b_info.kernel);
    stand_in(t, &c->b_info.ramdisk);
    for (int i = 0; i < c->num_disks; i++)
        if (!c->disks[i].readwrite && !c->disks[i].script)
            stand_in(t, &c->disks[i].pdev_path);
}

/* What `violin guests` shows once the agent has read the guest's files. */
static inline void look(struct two_hosts *t, libxl_domain_config *c, struct backend_static *st)
{
    const struct backend_dom dom = {.domid = DOMID};

    backend_static_read(t->from, &dom, c, st);
    (void)images_refresh(t->from->images);
    backend_static_read(t->from, &dom, c, st);

    for (unsigned i = 0; i < st->n_vifs; i++)
        if (!st->vifs[i].bridge[0]) /* the peer says this, since no environment can have it */
            obstacles_add(&st->obstacles, NULL, "its network card is on no bridge");
}

static inline void allow(struct backend *lx, const struct obstacles *o)
{
    const char *folders[ALLOWED_MAX];
    struct obstacle one;

    for (unsigned i = 0; obstacles_at(o, i, &one); i++)
        if (allowed_list_named(&lx->allowed, one.setting))
            (void)allowed_add(allowed_list_named(&lx->allowed, one.setting), one.value);
    disk_host_allow(lx->disks, &lx->allowed);
    images_set_folders(lx->images, folders, allowed_pointers(&lx->allowed.image_dirs, folders));
}

/* The operator adds on both hosts what `violin guests` asks for. False: t->reasons has the rest. */
static inline bool allow_all(struct two_hosts *t, libxl_domain_config *c)
{
    struct backend_static st;
    struct obstacle one;

    look(t, c, &st);
    for (unsigned round = 0; round < ROUNDS && st.obstacles.text[0]; round++) {
        allow(t->from, &st.obstacles);
        allow(t->to, &st.obstacles);
        look(t, c, &st);
    }

    t->reasons[0] = '\0';
    for (unsigned i = 0; obstacles_at(&st.obstacles, i, &one); i++)
        vi_text_item(t->reasons, sizeof t->reasons, "; ", "%s", one.what);
    return !obstacles_any(&st.obstacles);
}

/* Describes the guest, sends that, and builds t->op.config from it. False: t->reasons says why. */
static inline bool offer(struct two_hosts *t, libxl_domain_config *c)
{
    struct hv_description *d = &t->description;
    uint8_t sent[HV_DESCRIPTION_MAX];
    int n;

    if (backend_describe_config(t->from, DOMID, c, d, t->reasons, sizeof t->reasons))
        return false;
    for (unsigned i = 0; i < d->n_vifs; i++)
        d->vifs[i].environment.b[0] = 1;
    n = hv_description_encode(d, sent, sizeof sent);
    if (n < 0 || hv_description_decode(d, sent, (size_t)n)) {
        snprintf(t->reasons, sizeof t->reasons, "its description can't be sent");
        return false;
    }

    (void)images_refresh(t->to->images);
    libxl_domain_config_dispose(&t->op.config);
    t->op = (struct backend_op){.lx = t->to, .d = d};
    libxl_domain_config_init(&t->op.config);
    return backend_build_config(&t->op, BACKEND_ASK_RECEIVE, t->reasons, sizeof t->reasons) == 0;
}

#endif
