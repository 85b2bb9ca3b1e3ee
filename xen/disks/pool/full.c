/* See full.h. */
#include "xen/disks/pool/full.h"

#include <fnmatch.h>
#include <glob.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/sysmacros.h>

#include "peer/base/file.h"
#include "peer/base/log.h"
#include "xen/disks/internal.h"
#include "xen/disks/pool/lvm.h"

#define WHY 160

/* The operator's volumes are left alone: this host's own files may be on one. */
static bool is_violins_in_use(const char *name)
{
    struct dm_info info;

    return !fnmatch("*-violin.*.disk", name, 0) && !dm_info(name, &info, NULL, 0) && info.users &&
           !info.suspended;
}

static void find_writers(struct freeze *f, dev_t pool)
{
    glob_t names = {0};

    if (!glob(PATH_OF("/sys/dev/block/%u:%u/holders/*/dm/name", major(pool), minor(pool)),
              GLOB_NOSORT, NULL, &names))
        f->volumes = calloc(names.gl_pathc, sizeof *f->volumes);

    for (size_t i = 0; f->volumes && i < names.gl_pathc; i++)
        if (file_read_line(names.gl_pathv[i], f->volumes[f->n], DISK_PATH) &&
            is_violins_in_use(f->volumes[f->n]))
            f->n++;
    globfree(&names);
}

static void reload(const char *name, const char *settings)
{
    const struct lvm_command refresh = {.words = TOOL_WORDS("lvchange", "-q", "--refresh", name),
                                        .settings = settings};
    char why[WHY];

    if (lvm_run(refresh, NULL, 0, why, sizeof why))
        vi_log(VI_LOG_WARN, "disk", "%s; use `lvchange --refresh %s` before you extend that pool",
               why, name);
}

static bool reaches(const struct pool *pool, unsigned percent)
{
    return pool->used * 100 >= pool->size * percent ||
           pool->metadata_used * 100 >= pool->metadata_size * percent;
}

bool full_pool_begin(struct freeze *writers, const char *name, const struct pool *pool)
{
    unsigned threshold = lvm_settings(true).threshold;
    char why[WHY] = "";

    *writers = (struct freeze){0};
    if (pool->used < pool->size)
        return threshold && reaches(pool, threshold);

    find_writers(writers, pool->id);
    if (freeze_begin(writers, why, sizeof why))
        vi_log(VI_LOG_WARN, "disk", "the guests of the full pool %s go on writing: %s", name, why);
    reload(name, threshold ? FULL_POOL_THRESHOLD(100) : FULL_POOL_THRESHOLD(99));
    return true;
}

void full_pool_end(struct freeze *writers, const char *name)
{
    freeze_end(writers);
    free(writers->volumes);
    writers->volumes = NULL;
    reload(name, NULL);
}
