/* A guest's present configuration, without asking its device model.
 *
 * libxl_retrieve_domain_configuration() asks QEMU how many CPUs it emulates, and a QEMU that hangs
 * lets it wait for 10 s. The agent can't stand still for so long. So this reads what libxl has
 * stored when the guest was made, and corrects it by what xenstore and Xen say now. */
#include <jansson.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "xen/libxl/internal.h"

#define NOTE_ATTEMPTS 3

/* Returns the stored configuration as JSON, which the caller frees, or NULL. */
static char *stored_json(struct backend *lx, uint32_t domid)
{
    uint8_t *json = NULL;
    int len = 0;
    if (libxl_userdata_retrieve(lx->ctx, domid, "libxl-json", &json, &len) == 0 && json &&
        len > 0 && !json[len - 1])
        return (char *)json;

    free(json);
    return NULL;
}

static bool store_json(struct backend *lx, uint32_t domid, const char *json)
{
    return json && libxl_userdata_store(lx->ctx, domid, "libxl-json", (const uint8_t *)json,
                                        (int)strlen(json) + 1) == 0;
}

bool backend_stored(struct backend *lx, uint32_t domid, libxl_domain_config *c)
{
    char *json = stored_json(lx, domid);
    bool good = json && libxl_domain_config_from_json(lx->ctx, c, json) == 0;

    free(json);
    return good;
}

bool backend_store(struct backend *lx, uint32_t domid, libxl_domain_config *c)
{
    char *json = libxl_domain_config_to_json(lx->ctx, c);
    bool good = store_json(lx, domid, json);

    free(json);
    return good;
}

/* Returns the configuration with the note, which the caller frees, or NULL. */
static char *with_note(const char *json, const char *key, const char *text)
{
    json_t *root = json_loads(json, 0, NULL), *c_info = json_object_get(root, "c_info");

    if (!json_object_get(c_info, "xsdata"))
        (void)json_object_set_new(c_info, "xsdata", json_object());

    json_t *data = json_object_get(c_info, "xsdata");
    (void)json_object_del(data, key);
    bool good = data && (!text || !json_object_set_new(data, key, json_string(text)));
    if (good && !json_object_size(data))
        (void)json_object_del(c_info, "xsdata");

    char *changed = good ? json_dumps(root, JSON_COMPACT) : NULL;
    json_decref(root);
    return changed;
}

/* libxl has no public lock for this. So the configuration is read again just before it is replaced,
 * in case that `xl` has added a device to it meanwhile. */
bool backend_store_note(struct backend *lx, uint32_t domid, const char *key, const char *text)
{
    bool is_overtaken = true, good = false;

    for (int attempt = 0; is_overtaken && attempt < NOTE_ATTEMPTS; attempt++) {
        char *was = stored_json(lx, domid), *next = was ? with_note(was, key, text) : NULL;
        char *is = next ? stored_json(lx, domid) : NULL;

        is_overtaken = is && strcmp(is, was) != 0;
        good = is && !is_overtaken && store_json(lx, domid, next);
        free(was);
        free(next);
        free(is);
    }
    return good;
}

/* vCPUs that were switched on or off meanwhile. */
static void read_vcpus(struct backend *lx, uint32_t domid, libxl_bitmap *vcpus)
{
    for (int i = 0; i < (int)vcpus->size * 8; i++) {
        char *text = backend_xs_read(lx, "/local/domain/%u/cpu/%d/availability", domid, i);
        if (text && strcmp(text, "online") == 0)
            libxl_bitmap_set(vcpus, i);
        else if (text)
            libxl_bitmap_reset(vcpus, i);
        free(text);
    }
}

/* If xenstore says that a drive is empty, it is. Otherwise the stored configuration is right. */
static void take_disc(libxl_device_disk *k, const libxl_device_disk *there)
{
    if (!there->removable || (there->pdev_path && there->pdev_path[0]))
        return;
    free(k->pdev_path);
    k->pdev_path = NULL;
    k->format = LIBXL_DISK_FORMAT_EMPTY;
}

/* libxl's stored configuration keeps devices that were detached. */
static void drop_disks(struct backend *lx, uint32_t domid, libxl_domain_config *c)
{
    int n = 0, left = 0;
    libxl_device_disk *there = libxl_device_disk_list(lx->ctx, domid, &n);

    for (int i = 0; i < c->num_disks; i++) {
        libxl_device_disk *is = NULL;
        for (int j = 0; j < n; j++)
            if (there[j].vdev && c->disks[i].vdev && !strcmp(there[j].vdev, c->disks[i].vdev))
                is = &there[j];
        if (is) {
            take_disc(&c->disks[i], is);
            c->disks[left++] = c->disks[i];
        } else
            libxl_device_disk_dispose(&c->disks[i]);
    }
    c->num_disks = left;
    if (there)
        libxl_device_disk_list_free(there, n);
}

static void drop_nics(struct backend *lx, uint32_t domid, libxl_domain_config *c)
{
    int n = 0, left = 0;
    libxl_device_nic *there = libxl_device_nic_list(lx->ctx, domid, &n);

    for (int i = 0; i < c->num_nics; i++) {
        bool is = false;
        for (int j = 0; j < n; j++)
            is |= there[j].devid == c->nics[i].devid;
        if (is)
            c->nics[left++] = c->nics[i];
        else
            libxl_device_nic_dispose(&c->nics[i]);
    }
    c->num_nics = left;
    if (there)
        libxl_device_nic_list_free(there, n);
}

int backend_present(struct backend *lx, uint32_t domid, const struct vi_id *uuid,
                    libxl_domain_config *c)
{
    libxl_domain_build_info *b = &c->b_info;
    uint64_t target, most;
    char *name;

    /* A domain that is still being built has none yet. Asking libxl would log an error each time.
     */
    if (!backend_stored(lx, domid, c))
        return VI_EIO;
    if (c->c_info.type != LIBXL_DOMAIN_TYPE_HVM) { /* libxl asks no device model for it */
        libxl_domain_config_dispose(c);
        libxl_domain_config_init(c);
        return libxl_retrieve_domain_configuration(lx->ctx, domid, c, NULL) ? VI_EIO : 0;
    }
    name = libxl_domid_to_name(lx->ctx, domid);
    if (!name)
        return VI_EIO;
    free(c->c_info.name);
    c->c_info.name = name;
    memcpy(libxl_uuid_bytearray(&c->c_info.uuid), uuid->b, VI_ID_SIZE);
    read_vcpus(lx, domid, &b->avail_vcpus);
    target = backend_target_kb(lx, domid);
    most = backend_memory_kb(lx, domid, "static-max");
    if (target && most) {
        b->target_memkb = target;
        b->max_memkb = most;
    }
    libxl_domain_sched_params_dispose(&b->sched_params);
    libxl_domain_sched_params_init(&b->sched_params);
    (void)backend_sched_get(lx, domid, &b->sched_params);
    drop_disks(lx, domid, c);
    drop_nics(lx, domid, c);
    return 0;
}
