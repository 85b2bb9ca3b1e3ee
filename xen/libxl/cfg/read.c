/* Reads the settings for which a description has fields. The defaults are xl's. */
#include "xen/libxl/cfg/internal.h"

#include <stdlib.h>
#include <string.h>

#include "peer/base/text.h"

#define MIB_LEAST  16
#define MIB_USUAL  32
#define MIB_MOST   (16 << 20)
#define VCPUS_MOST 128

static bool is_plain(struct cfg_reading *r, const struct cfg_setting *s)
{
    return !s->odd_line || cfg_refuse(r->found, s->odd_line,
                                      "`%s` can only have printable ASCII characters", s->key);
}

/* Without the setting, *out stays as it is. The same holds for the next function. */
static bool take_text(struct cfg_reading *r, const char *key, const char **out, unsigned *line)
{
    const struct cfg_setting *s = cfg_take_as(r, key, false);
    if (!s || !is_plain(r, s))
        return !s;

    *out = s->item[0].text;
    *line = s->line;
    return true;
}

static bool take_number(struct cfg_reading *r, const char *key, uint32_t least, uint32_t most,
                        uint32_t *out)
{
    const struct cfg_setting *s = cfg_take_as(r, key, false);
    long long n;
    if (!s)
        return true;

    const char *text = s->item[0].text;
    if (!cfg_number(text, &n) || n < least || n > most)
        return cfg_refuse(r->found, s->line, "`%s` must be a number%s from %u to %u, not `%.40s`",
                          key, most == MIB_MOST ? " of MiB" : "", least, most, text);
    if (text[0] == '0' && n > 7)
        objections_warn(r->found, "line %u: `%s` means %lld, as in xl", s->line, text, n);

    *out = (uint32_t)n;
    return true;
}

static bool read_identity(struct cfg_reading *r)
{
    struct cfg_guest *g = r->guest;
    const char *name = "", *uuid = NULL;

    if (!take_text(r, "name", &name, &g->name_line) || !take_text(r, "uuid", &uuid, &g->uuid_line))
        return false;
    if (g->name_line && !hv_name_ok(name))
        return cfg_refuse(r->found, g->name_line, CFG_NO_NAME, name);
    if (uuid && vi_id_parse(&g->is.uuid, uuid))
        return cfg_refuse(r->found, g->uuid_line, "`%.40s` is not a UUID", uuid);

    strcpy(g->is.name, name);
    return true;
}

static bool read_type(struct cfg_reading *r)
{
    const char *type = "pv";
    unsigned line = 0;

    if (!take_text(r, "builder", &type, &line) || !take_text(r, "type", &type, &line))
        return false;
    if (!strcmp(type, "generic") || !strcmp(type, "linux"))
        type = "pv";

    for (enum hv_type t = HV_PVH; t <= HV_PV; t++)
        if (!strcmp(type, hv_type_name(t))) {
            r->guest->is.type = t;
            return true;
        }
    return cfg_refuse(r->found, line, "`%.40s` is not a type: use `hvm`, `pvh` or `pv`", type);
}

static bool read_memory(struct cfg_reading *r)
{
    uint32_t mib = 0, max_mib = 0;

    if (!take_number(r, "memory", MIB_LEAST, MIB_MOST, &mib) ||
        !take_number(r, "maxmem", MIB_LEAST, MIB_MOST, &max_mib))
        return false;
    if (max_mib && max_mib < mib)
        return cfg_refuse(r->found, cfg_take(r, "memory")->line,
                          "`memory` is more than `maxmem` in line %u: raise that, too",
                          cfg_take(r, "maxmem")->line);

    if (!mib && !max_mib)
        objections_warn(r->found, "without `memory`, it has %d MiB, as in xl", MIB_USUAL);
    if (!mib)
        mib = max_mib ? max_mib : MIB_USUAL;

    r->guest->is.target_kb = (uint64_t)mib << 10;
    r->guest->is.max_kb = (uint64_t)(max_mib ? max_mib : mib) << 10;
    return true;
}

static bool read_cpus(struct cfg_reading *r)
{
    struct hv_description *d = &r->guest->is;
    uint32_t online = 1;
    char set[16] = "0";

    if (!take_number(r, "vcpus", 1, VCPUS_MOST, &online))
        return false;

    d->vcpus = online;
    d->weight = HV_WEIGHT;
    if (!take_number(r, "maxvcpus", online, VCPUS_MOST, &d->vcpus) ||
        !take_number(r, "cpu_weight", 1, HV_WEIGHT_MAX, &d->weight) ||
        !take_number(r, "cap", 0, 100 * d->vcpus, &d->cap))
        return false;

    if (online > 1)
        vi_text_add(set, sizeof set, "-%u", online - 1);
    return online == d->vcpus || cfg_add_option(r, (struct cfg_device){0}, "vcpus", set);
}

static bool read_file(struct cfg_reading *r, const char *key, struct cfg_place *out, bool *has)
{
    const char *path = "";
    unsigned line = 0;
    if (!take_text(r, key, &path, &line))
        return false;

    /* Old files name the firmware as the kernel. */
    *has = path[0] && !vi_text_ending(path, "/hvmloader") && strcmp(path, "hvmloader") != 0;
    return !*has || cfg_set_place(r, out, path, line);
}

static bool read_cmdline(struct cfg_reading *r)
{
    struct hv_description *d = &r->guest->is;
    const char *whole = NULL, *root = "", *extra = "";
    unsigned line = 0;

    if (!take_text(r, "root", &root, &line) || !take_text(r, "extra", &extra, &line) ||
        !take_text(r, "cmdline", &whole, &line))
        return false;
    if (whole && (root[0] || extra[0]))
        objections_warn(r->found, "line %u: `cmdline` replaces `root` and `extra`", line);

    bool fits = whole
                    ? vi_text_add(d->cmdline, sizeof d->cmdline, "%s", whole)
                    : vi_text_add(d->cmdline, sizeof d->cmdline, "%s%s%s%s", root[0] ? "root=" : "",
                                  root, root[0] && extra[0] ? " " : "", extra);
    return fits || cfg_refuse(r->found, line, "the command line has more than %zu characters",
                              sizeof d->cmdline - 1);
}

/* The field says roughly what happens. An option has the rarer actions. */
static bool read_action(struct cfg_reading *r, const char *key, const char *action,
                        enum hv_action *out)
{
    unsigned line = 0;
    if (!take_text(r, key, &action, &line))
        return false;

    *out = !strcmp(action, "preserve") ? HV_ACT_PRESERVE
           : strstr(action, "destroy") ? HV_ACT_DESTROY
                                       : HV_ACT_RESTART;
    return option_usual(option_named(NULL, key), action, 0) || cfg_read_option(r, cfg_take(r, key));
}

static bool read_other_settings(struct cfg_reading *r)
{
    const char *options = r->guest->is.options;

    for (const struct cfg_setting *s = r->setting; s < r->setting + r->n; s++) {
        size_t before = strlen(options);
        if (!s->taken && !cfg_read_option(r, s))
            return false;

        bool has_effect = s->taken || strlen(options) > before;
        if (has_effect && !is_plain(r, s))
            return false;
    }
    return true;
}

static bool is_whole(struct cfg_reading *r)
{
    const struct cfg_guest *g = r->guest;

    if (!g->is.name[0])
        return cfg_refuse(r->found, 0, "`name` is missing");
    if (g->is.has_ramdisk && !g->is.has_kernel)
        return cfg_refuse(r->found, g->ramdisk.line, "`ramdisk` needs a `kernel`");
    return true;
}

static bool read_guest(struct cfg_reading *r)
{
    struct cfg_guest *g = r->guest;

    return read_identity(r) && read_type(r) && read_memory(r) && read_cpus(r) &&
           read_file(r, "kernel", &g->kernel, &g->is.has_kernel) &&
           read_file(r, "ramdisk", &g->ramdisk, &g->is.has_ramdisk) && read_cmdline(r) &&
           read_action(r, "on_poweroff", "destroy", &g->is.on_poweroff) &&
           read_action(r, "on_reboot", "restart", &g->is.on_reboot) &&
           read_action(r, "on_crash", "destroy", &g->is.on_crash) && cfg_read_devices(r) &&
           read_other_settings(r) && is_whole(r);
}

bool cfg_read(struct cfg_guest *out, const char *text, unsigned cpus, struct objections *found)
{
    struct cfg_reading *r = calloc(1, sizeof *r);
    if (!r)
        return cfg_refuse(found, 0, "out of memory");

    memset(out, 0, sizeof *out);
    r->guest = out;
    r->found = found;
    r->cpus = cpus;

    bool is_good = cfg_parse(r, text) && read_guest(r);
    free(r);
    return is_good;
}
