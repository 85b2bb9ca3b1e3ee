/* See layers.h. */
#include "xen/disks/aliases/layers.h"

#include <glob.h>
#include <limits.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "peer/base/file.h"
#include "peer/base/text.h"
#include "xen/disks/internal.h"

/* 0: it is no device. Other paths than those in /dev might wait for a file server. */
static dev_t number_of(const char *path)
{
    dev_t number;

    return vi_text_begins(path, "/dev/") && !dm_number(path, &number, NULL, 0) ? number : 0;
}

/* The kernel gives the path without symbolic links, and follows a renaming. */
static bool read_loop(dev_t loop, char path[PATH_MAX], struct vi_id *hash)
{
    if (!disk_attribute(loop, "loop/backing_file", path, PATH_MAX))
        return false;
    vi_id_hash(hash, "violin loop file", path, strlen(path), "", 0);
    return true;
}

/* qemu-nbd gets its volume as its last argument (qcow2.c). */
static dev_t served_volume(const char *nbd)
{
    char words[4 * DISK_PATH] = "";
    const char *last = words;

    (void)file_read_text(PATH_OF("/proc/%d/cmdline", qcow2_server(nbd)), words, sizeof words - 1);
    for (const char *word = words; *word; word += strlen(word) + 1)
        last = word;
    return number_of(last);
}

/* Names with a + are routes. A volume of a group `violin` has such a name, too. */
static bool find_guests_device(const char *name, dev_t *number)
{
    char uuid[DM_TEXT];
    struct dm_info info;

    if (!vi_text_begins(name, "violin-") || strchr(name, '+') || dm_info(name, &info, NULL, 0))
        return false;
    *number = info.number;
    return !disk_attribute(info.number, "dm/uuid", uuid, sizeof uuid) || !uuid[0] ||
           vi_text_begins(uuid, "failed-violin-");
}

static bool read_disk(const char *name, struct disk_layers *d)
{
    char below[DISK_PATH], file[PATH_MAX];

    if (!find_guests_device(name, &d->device[LAYER_VIOLIN]) || disk_below(name, below, NULL, 0))
        return false;

    d->device[LAYER_BELOW] = number_of(below);
    if (read_loop(d->device[LAYER_BELOW], file, &d->file))
        d->device[LAYER_VOLUME] = number_of(file);
    else if (vi_text_begins(below, "/dev/nbd"))
        d->device[LAYER_VOLUME] = served_volume(below);
    return true;
}

bool layers_read(struct host_layers *out)
{
    char name[DM_TEXT];
    glob_t names;
    int err = glob("/sys/block/dm-*/dm/name", 0, NULL, &names);

    *out = (struct host_layers){0};
    if (err)
        return err == GLOB_NOMATCH;

    out->disks = calloc(names.gl_pathc, sizeof *out->disks);
    for (size_t i = 0; out->disks && i < names.gl_pathc; i++)
        if (file_read_line(names.gl_pathv[i], name, sizeof name) &&
            read_disk(name, &out->disks[out->n]))
            out->n++;
    globfree(&names);
    return out->disks != NULL;
}

const struct disk_layers *layers_find(const struct host_layers *all, dev_t device)
{
    char path[PATH_MAX];
    struct vi_id file;

    if (!device || !all->n)
        return NULL;
    for (size_t i = 0; i < all->n; i++)
        for (enum layer l = 0; l < LAYERS; l++)
            if (all->disks[i].device[l] == device)
                return &all->disks[i];

    bool is_loop = read_loop(device, path, &file);
    for (size_t i = 0; is_loop && i < all->n; i++)
        if (vi_id_equal(&all->disks[i].file, &file))
            return &all->disks[i];
    return NULL;
}
