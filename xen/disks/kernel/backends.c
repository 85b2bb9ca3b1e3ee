/* See backends.h. The keys are those of Xen's public/io/blkif.h. */
#include "xen/disks/kernel/backends.h"

#include <errno.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <xen/io/xenbus.h>

#include "peer/base/err.h"
#include "peer/base/file.h"
#include "xen/xenstore_list.h"

typedef int visit(void *arg, const struct disk_backend *b);

bool backends_is_alias(const char *entry)
{
    return !strncmp(entry, BACKEND_ALIAS, strlen(BACKEND_ALIAS));
}

bool backends_text(struct xs_handle *xs, const char *folder, const char *key, char *out, size_t cap)
{
    unsigned len = 0;

    char *value = xs_read(xs, XBT_NULL, PATH_OF("%s/%s", folder, key), &len);
    bool fits = value && (size_t)snprintf(out, cap, "%s", value) < cap;
    free(value);
    return fits;
}

bool backends_number(struct xs_handle *xs, const char *folder, const char *key, uint32_t *out)
{
    char text[12], *end;

    if (!backends_text(xs, folder, key, text, sizeof text))
        return false;
    unsigned long long n = strtoull(text, &end, 10);
    *out = (uint32_t)n;
    return end != text && !*end && n <= UINT32_MAX;
}

int backends_connected(struct xs_handle *xs, const char *backend)
{
    uint32_t state;

    if (!backends_number(xs, backend, "state", &state))
        return VI_ENOTFOUND;
    return state == XenbusStateConnected || state == XenbusStateClosing;
}

static const char *kind_name(bool qemu)
{
    return qemu ? "qdisk" : "vbd";
}

static int each_of_guest(struct xs_handle *xs, bool qemu, uint32_t domid, visit *each, void *arg)
{
    struct disk_backend b = {.domid = domid, .qemu = qemu};
    char folder[BACKEND_PATH / 2];
    unsigned n = 0;

    snprintf(folder, sizeof folder, BACKENDS "/%s/%u", kind_name(qemu), domid);
    char **devices = xs_directory(xs, XBT_NULL, folder, &n);
    int err = devices || errno == ENOENT ? 0 : VI_EIO;

    for (unsigned i = 0; devices && i < n && !err; i++) {
        if (backends_is_alias(devices[i]))
            continue;
        snprintf(b.path, sizeof b.path, "%s/%.16s", folder, devices[i]);
        err = each(arg, &b);
    }
    free(devices);
    return err;
}

static int each_of_kind(struct xs_handle *xs, bool qemu, uint32_t domid, visit *each, void *arg)
{
    unsigned n = 0;

    if (domid)
        return each_of_guest(xs, qemu, domid, each, arg);

    char **guests = xenstore_list(xs, PATH_OF(BACKENDS "/%s", kind_name(qemu)), &n);
    int err = guests || errno == ENOENT ? 0 : VI_EIO;

    for (unsigned i = 0; guests && i < n && !err; i++)
        err = each_of_guest(xs, qemu, (uint32_t)strtoul(guests[i], NULL, 10), each, arg);
    free(guests);
    return err;
}

int backends_each(struct xs_handle *xs, uint32_t domid, visit *each, void *arg)
{
    int err = each_of_kind(xs, false, domid, each, arg);

    if (!err)
        err = each_of_kind(xs, true, domid, each, arg);
    if (err)
        return err;

    /* `each` can't tell a failed read from a missing key. But a lost connection stays lost. */
    char *root = xs_read(xs, XBT_NULL, "/", NULL);
    err = root ? 0 : VI_EIO;
    free(root);
    return err;
}
