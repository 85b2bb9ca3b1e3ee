/* Writes a description as a text that cfg_read() and `xl create` read. The options may come from
 * another host, so only those are written that the table accepts. */
#include "xen/libxl/cfg/internal.h"

#include <stdlib.h>
#include <string.h>

#include "peer/base/mac.h"
#include "peer/base/text.h"
#include "xen/storage_id.h"

#define ADD(out, ...) (void)vi_text_add(out, XL_FILE_SIZE, __VA_ARGS__)

struct line {
    const char *begins;
    char name[160], value[HV_OPTIONS_MAX];
};

/* False: there are no more. */
static bool next_line(const char **options, struct line *l)
{
    const char *name = *options + (**options == '~'), *end = strchr(name, '\n');
    const char *sign = end ? memchr(name, '=', (size_t)(end - name)) : NULL;
    if (!sign)
        return false;

    l->begins = *options;
    snprintf(l->name, sizeof l->name, "%.*s", (int)(sign - name), name);
    snprintf(l->value, sizeof l->value, "%.*s", (int)(end - sign - 1), sign + 1);
    *options = end + 1;
    return true;
}

static const struct option *valid_option(const char *list, const char *name, const char *value)
{
    const struct option *o = option_named(list, name);
    json_t *checked = o && o->form != OPTION_STORE ? option_json(o, value, 1) : NULL;
    if (!checked)
        return NULL;

    json_decref(checked);
    return o;
}

/* ---- what a text doesn't show ---- */

static bool is_unshown(const char *name)
{
    if (vi_text_begins(name, "disk") || vi_text_begins(name, "vif") || vi_text_begins(name, "vfb"))
        return false;
    return !option_named(NULL, name) || !strcmp(name, "numa_placement") ||
           !strcmp(name, "mca_caps");
}

bool cfg_keep_unshown(char to[HV_OPTIONS_MAX], const char *from)
{
    bool loses_screen = hv_option(from, "vfb0.devid=") && !hv_option(to, "vfb0.devid=");
    char own[HV_OPTIONS_MAX], copy[HV_OPTIONS_MAX];

    strcpy(own, to);
    for (struct line l; next_line(&from, &l);) {
        if (!is_unshown(l.name) || (loses_screen && vi_text_begins(l.name, "vkb")) ||
            options_value(own, l.name, copy, sizeof copy))
            continue;

        snprintf(copy, sizeof copy, "%.*s", (int)(from - l.begins), l.begins);
        if (!hv_options_add(to, copy))
            return false;
    }
    return true;
}

bool cfg_has_option(const char *options, const char *name)
{
    for (struct line l; next_line(&options, &l);) {
        const char *dot = strchr(l.name, '.');
        if (!strcmp(dot ? dot + 1 : l.name, name))
            return true;
    }
    return false;
}

/* ---- values ---- */

static void add_escaped(char *out, const char *text)
{
    for (; *text; text++)
        ADD(out, "%s%c", *text == '"' || *text == '\\' ? "\\" : "", *text);
}

static void end_line(char *out, const char *note)
{
    ADD(out, "%s%s\n", note[0] ? "  # " : "", note);
}

static void add_text(char *out, const char *key, const char *text, const char *note)
{
    if (!text[0])
        return;

    ADD(out, "%s = \"", key);
    add_escaped(out, text);
    ADD(out, "\"");
    end_line(out, note);
}

/* The CPUs of several vCPUs in a row have a count before them. */
static void add_list(char *out, const struct option *o, char *value)
{
    const char *ending = vi_text_ending(o->name, "_list");
    bool of_cpus = o->form == OPTION_CPUS;
    const char *separator = of_cpus ? "/" : o->form == OPTION_CPUID ? ";" : ",";

    ADD(out, "%.*s = [", ending ? (int)(ending - o->name) : CFG_KEY, o->name);
    for (const char *between = ""; value;) {
        const char *item = strsep(&value, separator);
        const char *times = of_cpus ? strchr(item, 'x') : NULL;

        for (unsigned long n = times ? strtoul(item, NULL, 10) : 1; n > 0; n--, between = ", ")
            ADD(out, "%s\"%s\"", between, times ? times + 1 : item);
    }
    ADD(out, "]\n");
}

static const char *spelling_of(const char *name, char *value)
{
    if (!strcmp(name, "ms_vm_genid"))
        return "generate";
    if (!strcmp(name, "vga") && !strcmp(value, "std"))
        return "stdvga";
    if (!vi_text_begins(name, "on_"))
        return value;

    char *gap = strchr(value, '_');
    if (gap)
        *gap = '-';
    return strcmp(value, "restart-rename") ? value : "rename-restart";
}

static void add_option(char *out, const struct option *o, char *value)
{
    unsigned long long n = strtoull(value, NULL, 10);
    bool has_leaves = o->form == OPTION_CPUID && strchr(value, ':');

    if (o->form == OPTION_WORDS || o->form == OPTION_CPUS || has_leaves)
        add_list(out, o, value);
    else if (!strcmp(o->name, "rtc_timeoffset"))
        ADD(out, "%s = \"%d\"\n", o->name, (int32_t)n);
    else if (o->form == OPTION_NUMBER || o->form == OPTION_SWITCH)
        ADD(out, "%s = %llu\n", o->name, cfg_is_in_mib(o->name) ? (n + 1023) >> 10 : n);
    else
        add_text(out, o->name, spelling_of(o->name, value), "");
}

/* The caller releases it. NULL: the guest lacks that option. */
static json_t *numbers_in(const char *options, const char *name)
{
    char value[CFG_VALUE];

    return options_value(options, name, value, sizeof value)
               ? option_json(option_named(NULL, name), value, 1)
               : NULL;
}

static void list_groups(char list[CFG_VALUE], json_t *numbers, const char *sign)
{
    for (size_t i = 0; i < json_array_size(numbers); i++) {
        json_int_t n = json_integer_value(json_array_get(numbers, i));
        if (n < CFG_VIRIDIAN)
            vi_text_item(list, CFG_VALUE, ", ", "\"%s%s\"", sign, cfg_viridian[n]);
    }
    json_decref(numbers);
}

static void add_viridian(char *out, const char *options)
{
    bool has_defaults = hv_options_number(options, "viridian=", 1);
    char groups[CFG_VALUE] = "";

    list_groups(groups, numbers_in(options, "viridian_enable"), "");
    list_groups(groups, numbers_in(options, "viridian_disable"), "!");
    if (groups[0])
        ADD(out, "viridian = [%s%s]\n", has_defaults ? "\"defaults\", " : "", groups);
    else if (has_defaults)
        ADD(out, "viridian = 1\n");
}

static void add_options(char *out, const char *options)
{
    add_viridian(out, options);
    for (struct line l; next_line(&options, &l);) {
        const struct option *o = valid_option(NULL, l.name, l.value);
        bool is_written = !strcmp(l.name, "vcpus") || vi_text_begins(l.name, "viridian");
        /* It is the default, and `xl create` warns of any mention. */
        bool is_needless = !strcmp(l.name, "msr_relaxed") && !strcmp(l.value, "0");

        if (o && !is_written && !is_needless && !is_unshown(l.name))
            add_option(out, o, l.value);
    }
}

/* ---- devices ---- */

static bool has_line(const char *options, const char *kind, unsigned i, const char *rest)
{
    char line[CFG_KEY];

    snprintf(line, sizeof line, "%s%u.%s", kind, i, rest);
    return hv_option(options, line) != NULL;
}

static void add_rate(char *out, const char *options, unsigned i, const char *bytes)
{
    char name[CFG_KEY];

    snprintf(name, sizeof name, "vif%u.rate_interval=", i);
    unsigned long long us = hv_options_number(options, name, UINT32_MAX);
    if (us)
        ADD(out, ",rate=%lluB/s@%lluus", (strtoull(bytes, NULL, 10) * 1000000 + us - 1) / us, us);
}

static void add_pairs(char *out, const char *options, struct cfg_device of)
{
    const char *rest = options, *implied = strcmp(of.name, "vfb") ? "rate_interval" : "devid";
    char prefix[CFG_KEY];

    snprintf(prefix, sizeof prefix, "%s%u.", of.name, of.number);
    for (struct line l; next_line(&rest, &l);) {
        const char *key = l.name + strlen(prefix);
        if (!vi_text_begins(l.name, prefix) || !valid_option(of.list, key, l.value) ||
            !strcmp(key, implied))
            continue;

        if (!strcmp(key, "rate")) {
            add_rate(out, options, of.number, l.value);
        } else if (!strcmp(key, "trusted")) {
            ADD(out, ",%s", strcmp(l.value, "0") ? "trusted" : "untrusted");
        } else {
            ADD(out, "%s%s=", vi_text_ending(out, "    \"") ? "" : ",", key);
            add_escaped(out, strcmp(l.value, "vif_ioemu") ? l.value : "ioemu");
        }
    }
}

static void add_disk(char *out, const struct cfg_guest *g, unsigned i)
{
    const struct hv_disk *k = &g->is.disks[i];
    const struct cfg_place *at = &g->disk[i];
    const char *options = g->is.options;
    bool is_drbd = vi_text_begins(at->text, STORAGE_DRBD);
    bool is_drive = !at->text[0] || has_line(options, "disk", i, "cdrom=1");

    ADD(out, "    \"vdev=%s,access=%s,format=%s,", k->vdev, k->readonly ? "ro" : "rw",
        at->qcow2 ? "qcow2" : "raw");
    ADD(out, "%s%s%s", is_drive ? "devtype=cdrom," : "", at->no_discard ? "no-discard," : "",
        is_drbd ? "script=block-drbd," : "");
    if (has_line(options, "disk", i, "direct-io-safe=1"))
        ADD(out, "direct-io-safe,");
    if (has_line(options, "disk", i, "trusted=0"))
        ADD(out, "untrusted,");

    ADD(out, "target=");
    add_escaped(out, at->text + (is_drbd ? strlen(STORAGE_DRBD) : 0));
    ADD(out, "\",");
    end_line(out, at->note);
}

static void add_vif(char *out, const struct cfg_guest *g, unsigned i)
{

    ADD(out, "    \"mac=%s,bridge=", MAC_TEXT_OF(g->is.vifs[i].mac));
    add_escaped(out, g->bridge[i].text);
    add_pairs(out, g->is.options, (struct cfg_device){"nics", "vif", .number = i});
    ADD(out, "\",");
    end_line(out, g->bridge[i].note);
}

static void add_devices(char *out, const struct cfg_guest *g)
{
    ADD(out, "disk = [\n");
    for (unsigned i = 0; i < g->is.n_disks; i++)
        add_disk(out, g, i);
    ADD(out, "]\nvif = [\n");
    for (unsigned i = 0; i < g->is.n_vifs; i++)
        add_vif(out, g, i);

    for (unsigned i = 0; i < CFG_SCREENS && has_line(g->is.options, "vfb", i, "devid="); i++) {
        ADD(out, "%s    \"", i ? "" : "]\nvfb = [\n");
        add_pairs(out, g->is.options, (struct cfg_device){"vfbs", "vfb", .number = i});
        ADD(out, "\",\n");
    }
    ADD(out, "]\n");
}

/* ---- the whole ---- */

static void add_sizes(char *out, const struct hv_description *d)
{
    json_t *online = numbers_in(d->options, "vcpus");
    size_t vcpus = online ? json_array_size(online) : d->vcpus;

    json_decref(online);
    ADD(out, "memory = %llu\n", (unsigned long long)d->target_kb >> 10);
    if (d->max_kb >> 10 != d->target_kb >> 10)
        ADD(out, "maxmem = %llu\n", (unsigned long long)d->max_kb >> 10);

    ADD(out, "vcpus = %zu\n", vcpus);
    if (vcpus != d->vcpus)
        ADD(out, "maxvcpus = %u\n", d->vcpus);
    if (d->weight != HV_WEIGHT)
        ADD(out, "cpu_weight = %u\n", d->weight);
    if (d->cap)
        ADD(out, "cap = %u\n", d->cap);
}

static void add_action(char *out, const char *options, const char *key, enum hv_action action)
{
    static const char *const words[] = {
        [HV_ACT_DESTROY] = "destroy", [HV_ACT_RESTART] = "restart", [HV_ACT_PRESERVE] = "preserve"};

    if (!cfg_has_option(options, key))
        add_text(out, key, words[action], "");
}

bool cfg_write(const struct cfg_guest *g, char out[XL_FILE_SIZE])
{
    const struct hv_description *d = &g->is;

    out[0] = '\0';
    add_text(out, "name", d->name, "");
    add_text(out, "uuid", UUID_TEXT_OF(&d->uuid), "");
    add_text(out, "type", hv_type_name(d->type), "");
    add_sizes(out, d);

    add_text(out, "kernel", g->kernel.text, g->kernel.note);
    add_text(out, "ramdisk", g->ramdisk.text, g->ramdisk.note);
    add_text(out, "cmdline", d->cmdline, "");
    add_action(out, d->options, "on_poweroff", d->on_poweroff);
    add_action(out, d->options, "on_reboot", d->on_reboot);
    add_action(out, d->options, "on_crash", d->on_crash);

    add_options(out, d->options);
    add_devices(out, g);
    return strlen(out) < HV_FILE_MAX;
}
