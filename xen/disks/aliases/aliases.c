/* See aliases.h. An alias is called violin-DISK-LAYER, after the entry of its guest's disk. */
#include "xen/disks/aliases/aliases.h"

#include <errno.h>
#include <pthread.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/sysmacros.h>

#include "peer/base/err.h"
#include "peer/base/file.h"
#include "xen/disks/internal.h"
#include "xen/disks/kernel/backends.h"
#include "xen/xenstore_list.h"

#define GUESTS BACKENDS "/vbd"
#define DEVICE "physical-device"
#define VALUE  24

/* An update with older layers would remove what a newer one has written. */
static pthread_mutex_t one_at_a_time = PTHREAD_MUTEX_INITIALIZER;

struct update {
    struct xs_handle *xs;
    struct host_layers layers;
    int waiting; /* disks whose device only their script will tell */
    bool failed;
};

struct guest {
    char folder[BACKEND_PATH / 2];
    char **entries; /* an alias that is still needed becomes NULL */
    unsigned n;
};

/* Before its script has run, a disk's path stands in. So its aliases are there when it connects. */
static dev_t device_of(struct update *u, const char *backend)
{
    char text[2 * DISK_PATH];
    unsigned major_is, minor_is;
    dev_t number;

    if (backends_text(u->xs, backend, DEVICE, text, sizeof text))
        return sscanf(text, "%x:%x", &major_is, &minor_is) == 2 ? makedev(major_is, minor_is) : 0;

    bool names_device = backends_text(u->xs, backend, "params", text, sizeof text) &&
                        !strncmp(text, "/dev/", strlen("/dev/")) &&
                        !dm_number(text, &number, NULL, 0);
    u->waiting += !names_device && u->layers.n > 0;
    return names_device ? number : 0;
}

/* Each write wakes the kernel's watch, so an equal value is left alone. */
static void set(struct update *u, const char *alias, const char *key, const char *value)
{
    char has[VALUE];

    if (backends_text(u->xs, alias, key, has, sizeof has) && !strcmp(has, value))
        return;
    u->failed |=
        !xs_write(u->xs, XBT_NULL, PATH_OF("%s/%s", alias, key), value, (unsigned)strlen(value));
}

static void keep(struct guest *g, const char *alias)
{
    for (unsigned i = 0; i < g->n; i++)
        if (g->entries[i] && !strcmp(g->entries[i], alias))
            g->entries[i] = NULL;
}

static void update_disk(struct update *u, struct guest *g, const char *entry)
{
    char backend[BACKEND_PATH], alias[BACKEND_PATH], mode[VALUE], number[VALUE];

    snprintf(backend, sizeof backend, "%s/%.16s", g->folder, entry);
    dev_t own = device_of(u, backend);
    const struct disk_layers *disk = layers_find(&u->layers, own);
    if (!disk || !backends_text(u->xs, backend, "mode", mode, sizeof mode))
        return;

    /* A guest on the volume gets an alias of that, too: rebinding takes its own entry off it. */
    enum layer first = own == disk->device[LAYER_VIOLIN] ? LAYER_BELOW : LAYER_VIOLIN;
    for (enum layer l = first; l < LAYERS && disk->device[l]; l++) {
        snprintf(alias, sizeof alias, "%s/" BACKEND_ALIAS "%.16s-%d", g->folder, entry, (int)l);
        snprintf(number, sizeof number, "%x:%x", major(disk->device[l]), minor(disk->device[l]));
        set(u, alias, "mode", mode);
        set(u, alias, DEVICE, number);
        keep(g, basename(alias));
    }
}

/* libxl would have removed it with the last disk, and may be adding another one just now. */
static void remove_if_empty(struct update *u, const char *folder)
{
    xs_transaction_t t = xs_transaction_start(u->xs);
    unsigned n = 0;

    if (t == XBT_NULL) {
        u->failed = true;
        return;
    }
    char **entries = xs_directory(u->xs, t, folder, &n);
    bool removed = entries && !n && xs_rm(u->xs, t, folder);
    free(entries);
    u->failed |= !xs_transaction_end(u->xs, t, !removed);
}

static void update_guest(struct update *u, const char *domid)
{
    bool has_disks = false;
    struct guest g;

    snprintf(g.folder, sizeof g.folder, GUESTS "/%.10s", domid);
    if (!(g.entries = xs_directory(u->xs, XBT_NULL, g.folder, &g.n))) {
        u->failed |= errno != ENOENT;
        return;
    }

    for (unsigned i = 0; i < g.n; i++)
        if (g.entries[i] && !backends_is_alias(g.entries[i])) {
            has_disks = true;
            update_disk(u, &g, g.entries[i]);
        }
    for (unsigned i = 0; i < g.n; i++)
        if (g.entries[i] && backends_is_alias(g.entries[i])) {
            u->failed |= !xs_rm(u->xs, XBT_NULL, PATH_OF("%s/%.64s", g.folder, g.entries[i])) &&
                         errno != ENOENT;
        }
    free(g.entries);

    if (!has_disks)
        remove_if_empty(u, g.folder);
}

static void update_all(struct update *u)
{
    unsigned n;
    char **guests = xenstore_list(u->xs, GUESTS, &n);

    u->failed = !guests && errno != ENOENT;
    for (unsigned i = 0; guests && i < n; i++)
        update_guest(u, guests[i]);
    free(guests);
}

int aliases_update(struct host_layers *used)
{
    struct update u = {.xs = xs_open(0)};

    if (!u.xs)
        return VI_EIO;

    pthread_mutex_lock(&one_at_a_time);
    u.failed = !layers_read(&u.layers);
    if (!u.failed)
        update_all(&u);
    pthread_mutex_unlock(&one_at_a_time);

    free(used ? used->disks : u.layers.disks);
    if (used)
        *used = u.layers;
    xs_close(u.xs);
    return u.failed ? VI_EIO : u.waiting;
}
