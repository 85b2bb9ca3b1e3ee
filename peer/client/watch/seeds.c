/* See seeds.h. */
#include "peer/client/watch/seeds.h"

#include <fcntl.h>
#include <limits.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include "peer/base/file.h"
#include "peer/base/text.h"
#include "peer/client/watch/watch.h"
#include "peer/common/keeper/record.h"

struct reading {
    uint8_t disk[FAT_BYTES];
    struct fat_contents seed;
};

static bool read_seed(struct reading *r, const msgpack_object *disk)
{
    char path[PATH_MAX];
    if (!cli_text_is(disk, "kind", "true") || cli_get_number(disk, "size", 0) != FAT_BYTES ||
        !(cli_get_text(disk, "device", path, sizeof path) ||
          cli_get_text(disk, "adopted", path, sizeof path)))
        return false;

    int fd = open(path, O_RDONLY | O_CLOEXEC | O_NONBLOCK);
    bool is_read = fd >= 0 && file_read(fd, r->disk, FAT_BYTES) == FAT_BYTES;
    file_close(fd);
    return is_read && fat_read(&r->seed, "CIDATA", r->disk);
}

/* Returns a bit for each seed_fault. */
static unsigned judge(struct cli_client *c, const char *name, const msgpack_object *disk,
                      const struct fat_contents *seed)
{
    char uuid[VI_UUID_TEXT], mac[18], id[VI_ID_TEXT];
    const msgpack_object *first = NULL;
    struct vi_id guest, disk_id;
    msgpack_object r;

    if (cli_call(c, "guest.details", CLI_PARAM("guest", name), &r) ||
        !cli_each(cli_get(&r, "interfaces"), &first) ||
        !cli_get_text(first, "mac", mac, sizeof mac) ||
        !cli_get_text(&r, "uuid", uuid, sizeof uuid) || vi_id_parse(&guest, uuid) ||
        !cli_get_text(disk, "id", id, sizeof id) || vi_id_parse(&disk_id, id))
        return 0;

    const bool has_own_disk = guest_disk_place(&guest, &disk_id) < GUEST_DISKS;
    return doctor_judge_seed(seed, &(struct seed_owner){uuid, mac, has_own_disk});
}

/* A read could hang on storage that has failed. */
static bool has_critical_warning(const struct doctor_facts *f)
{
    for (unsigned i = 0; i < f->n_warnings; i++)
        if (f->warning[i].critical || !strcmp(f->warning[i].check, "pool"))
            return true;
    return false;
}

void watch_read_seeds(struct doctor_facts *f, struct cli_client *c)
{
    struct reading *r = has_critical_warning(f) ? NULL : malloc(sizeof *r);
    struct cli_client line; /* the list must outlast the questions about its guests */
    char name[2 * HV_NAME_MAX];
    msgpack_object list;
    if (!r || cli_call(c, "disk.list", NULL, &list)) {
        free(r);
        return;
    }

    cli_client_init(&line, c->path);
    line.silent = true;
    line.patience_s = c->patience_s;
    for (const msgpack_object *k = NULL; cli_each(cli_get(&list, "disks"), &k);) {
        bool has_seed = cli_get_text(k, "guest", name, sizeof name) && read_seed(r, k);

        if (has_seed)
            name[strcspn(name, " ")] = '\0'; /* its state may follow */

        unsigned faults = has_seed ? judge(&line, name, k, &r->seed) : 0;

        for (unsigned i = 0; i < SEED_FAULTS; i++)
            if (faults >> i & 1)
                vi_text_item(f->wrong_seeds[i], sizeof f->wrong_seeds[i], ", ", "%s", name);
    }
    cli_disconnect(&line);
    free(r);
}
