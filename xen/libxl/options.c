/* Walks through libxl's JSON configuration of a guest that leaves, and writes that of one that
 * comes. See options.h. A line of `options` is NAME=VALUE, with vifN. or diskN. before the name of
 * a device's setting, and with ~ before all if a host may do without it. */
#include <jansson.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "peer/base/array.h"
#include "peer/base/fail.h"
#include "peer/base/text.h"
#include "xen/libxl/options.h"

#define PATH_MAX_HERE 160
#define UNKNOWN       "Violin doesn't know this setting"
#define SCRIPTS       "/etc/xen/scripts/"

/* The description says how many network cards and disks a guest has. A device of another kind is
 * there if a line gives its `devid`. */
static const struct device {
    const char *list, *name;
    bool told;
} devices[] = {
    {"nics", "vif", true}, {"disks", "disk", true}, {"vfbs", "vfb", false}, {"vkbs", "vkb", false}};
#define UNTOLD_MOST 4 /* devices of each such kind */
#define DEVICES     ARRAY_SIZE(devices)

/* ---- a guest that leaves */

struct leaving {
    unsigned cpus, vcpus;
    uint64_t max_kb;
    bool hvm;
    bool pool_named, placed;     /* its configuration has `pool_name`, `nodemap` */
    const struct device *device; /* NULL: the guest itself */
    unsigned number;             /* of the device */
    char *out;
    size_t at;
    struct obstacles *obstacles;
    bool refused;
};

static void say_name(const struct leaving *l, const char *name, char *out, size_t cap)
{
    if (l->device)
        snprintf(out, cap, "%s%u.%s", l->device->name, l->number, name);
    else
        snprintf(out, cap, "%s", name);
}

static void refuse(struct leaving *l, const char *name, const char *reason)
{
    char full[PATH_MAX_HERE];
    say_name(l, name, full, sizeof full);
    obstacles_add(l->obstacles, "start the guest again without this setting", "`%s`: %s", full,
                  reason ? reason : "its value can't be sent");
    l->refused = true;
}

static void append(struct leaving *l, const struct option *o, const char *name, const char *value)
{
    char full[160];
    say_name(l, name, full, sizeof full);
    int n = snprintf(l->out + l->at, HV_OPTIONS_MAX - l->at, "%s%s=%s\n", o->soft ? "~" : "", full,
                     value);
    if (n < 0 || (size_t)n >= HV_OPTIONS_MAX - l->at) {
        l->out[l->at] = '\0';
        refuse(l, o->name, "its settings are more than an offer can hold");
        return;
    }
    l->at += (size_t)n;
}

static void take_store(struct leaving *l, const struct option *o, json_t *v)
{
    const char *key;
    json_t *e;
    json_object_foreach(v, key, e)
    {
        const char *text = json_string_value(e);
        if (!strcmp(key, OPTION_LEVEL_KEY) || !strcmp(key, OPTION_OWN_KEY) ||
            !strcmp(key, OPTION_SLOWED_KEY) || !strcmp(key, OPTION_LIMITED_KEY))
            continue; /* the peer says these anew */
        if (text && vi_text_is_printable(text) && o->ok(key))
            append(l, o, key, text);
        else
            refuse(l, o->name, o->why);
    }
}

/* Is this what libxl chooses for this guest by itself? When it has computed how much memory a guest
 * needs, it leaves all that it has chosen in the configuration. */
static bool chosen(const struct leaving *l, const struct option *o, const char *text)
{
    char all[24];
    snprintf(all, sizeof all, l->vcpus > 1 ? "0-%u" : "0", l->vcpus - 1);
    if (strcmp(o->name, "vcpus") == 0)
        return strcmp(text, all) == 0;
    /* libxl_get_required_shadow_memory(); with HAP the guest's memory counts once */
    if (strcmp(o->name, "shadow_memory") == 0) {
        uint64_t kb = strtoull(text, NULL, 10), vcpus = 1024 * (uint64_t)l->vcpus;
        return kb == vcpus + l->max_kb / 1024 * 4 || kb == vcpus + l->max_kb / 1024 * 8;
    }
    /* the number follows from the pool's name */
    if (strcmp(o->path, "c_info/poolid") == 0)
        return l->pool_named;
    /* libxl has placed the guest, and notes that it needn't do so again on this host */
    if (strcmp(o->name, "numa_placement") == 0)
        return l->placed;
    /* each host has its own */
    if (strcmp(o->name, "pvshim_path") == 0)
        return option_means_of_xen(text, "boot/xen-shim");
    if (strcmp(o->name, "firmware_override") == 0)
        return strcmp(text, "hvmloader") == 0 || option_means_of_xen(text, "boot/hvmloader");
    if (strcmp(o->name, "pvshim_cmdline") == 0)
        return strcmp(text, "pv-shim console=xen,pv") == 0;
    /* For other guests a device model only serves disks and screens, and has no state to migrate.
     */
    if (strcmp(o->name, "device_model_version") == 0 ||
        strcmp(o->name, "device_model_override") == 0)
        return !l->hvm;
    return strcmp(o->name, "bootloader") == 0 && l->hvm; /* libxl ignores it */
}

static void take_value(struct leaving *l, const struct option *o, const char *text)
{
    json_t *back;

    if (strcmp(o->name, "script") == 0 && strncmp(text, SCRIPTS, strlen(SCRIPTS)) == 0)
        text += strlen(SCRIPTS);
    if (strcmp(o->name, "bootloader") == 0 && option_means_pygrub(text))
        text = "pygrub";
    if (!text[0] || chosen(l, o, text) ||
        (option_usual(o, text, l->number) && !(l->hvm && o->open_for_hvm)))
        return;

    back = o->fate == OPTION_CARRIED ? option_json(o, text, l->cpus) : NULL;
    if (back)
        append(l, o, o->name, text);
    else
        refuse(l, o->name, o->why);
    json_decref(back);
}

static void take(struct leaving *l, const struct option *o, json_t *v)
{
    char text[HV_OPTIONS_MAX];

    if (o->fate == OPTION_TOLD || o->fate == OPTION_HARMLESS)
        return;
    if (o->form == OPTION_STORE && o->fate == OPTION_CARRIED)
        take_store(l, o, v);
    else if (option_text(o, v, l->cpus, text, sizeof text))
        take_value(l, o, text);
    else
        refuse(l, o->name, o->why);
}

static bool empty(const json_t *v)
{
    return json_is_null(v) || (json_is_array(v) && json_array_size(v) == 0) ||
           (json_is_object(v) && json_object_size(v) == 0);
}

static void walk(struct leaving *l, json_t *v, const char *path);

static void walk_devices(struct leaving *l, json_t *v, const struct device *d)
{
    char below[16];
    size_t i;
    json_t *e;
    snprintf(below, sizeof below, "%s/#", d->list);
    l->device = d;
    json_array_foreach(v, i, e)
    {
        l->number = (unsigned)i;
        if (!d->told && i >= UNTOLD_MOST)
            refuse(l, "devid", "it has too many such devices");
        else
            walk(l, e, below);
    }
    l->device = NULL;
    l->number = 0;
}

static const struct device *device_at(const char *path)
{
    for (size_t i = 0; i < DEVICES; i++)
        if (strcmp(path, devices[i].list) == 0)
            return &devices[i];
    return NULL;
}

static void walk_keys(struct leaving *l, json_t *v, const char *path)
{
    char below[PATH_MAX_HERE];
    const char *key;
    json_t *e;

    json_object_foreach(v, key, e)
    {
        if (snprintf(below, sizeof below, "%s%s%s", path, path[0] ? "/" : "", key) <
            (int)sizeof below)
            walk(l, e, below);
        else
            refuse(l, path, UNKNOWN);
    }
}

static void walk(struct leaving *l, json_t *v, const char *path)
{
    const struct option *o = option_at(path);

    if (empty(v))
        return;
    if (o)
        take(l, o, v);
    else if (device_at(path) && json_is_array(v))
        walk_devices(l, v, device_at(path));
    else if (json_is_object(v))
        walk_keys(l, v, path);
    else
        refuse(l, path, UNKNOWN);
}

/* libxl leaves out `destroy`, which isn't what a destination takes by itself: after a watchdog it
 * does what `on_crash` says, and a soft reset for `on_soft_reset`. */
static void take_destroy(struct leaving *l, const json_t *root)
{
    const char *crash = json_string_value(json_object_get(root, "on_crash"));
    bool watchdog = !json_object_get(root, "on_watchdog") && crash && strcmp(crash, "destroy") != 0;

    if (watchdog)
        append(l, option_at("on_watchdog"), "on_watchdog", "destroy");
    if (!json_object_get(root, "on_soft_reset"))
        append(l, option_at("on_soft_reset"), "on_soft_reset", "destroy");
}

int options_take(const char *json, unsigned cpus, char out[HV_OPTIONS_MAX], struct obstacles *o)
{
    struct leaving l = {.cpus = cpus, .out = out, .obstacles = o};
    json_t *root = json_loads(json, JSON_REJECT_DUPLICATES, NULL);
    json_t *b_info = json_object_get(root, "b_info");
    json_int_t vcpus = json_integer_value(json_object_get(b_info, "max_vcpus"));
    json_int_t max_kb = json_integer_value(json_object_get(b_info, "max_memkb"));

    out[0] = '\0';
    l.vcpus = vcpus > 0 && vcpus < UINT16_MAX ? (unsigned)vcpus : 1;
    l.max_kb = max_kb > 0 ? (uint64_t)max_kb : 0;
    l.hvm = json_object_get(b_info, "type.hvm");
    l.pool_named = json_object_get(json_object_get(root, "c_info"), "pool_name");
    l.placed = json_object_get(b_info, "nodemap");
    if (!root) {
        obstacles_add(o, NULL, "its configuration can't be read");
        return VI_EUNSUPPORTED;
    }
    walk(&l, root, "");
    take_destroy(&l, root);
    json_decref(root);
    return l.refused ? VI_EUNSUPPORTED : 0;
}

/* ---- a guest that comes */

struct coming {
    const struct hv_description *d;
    unsigned cpus;
    json_t *root;
    char *why;
    size_t cap;
};

static const char *type_key(enum hv_type type)
{
    return type == HV_PVH ? "type.pvh" : type == HV_HVM ? "type.hvm" : "type.pv";
}

/* Puts a value at its path, and makes what is missing above it. False: there is one already, or the
 * guest has no such device or isn't of that type. */
static bool place(const struct coming *c, const char *path, unsigned number, json_t *v)
{
    json_t *node = c->root;
    char key[64];
    for (;;) {
        size_t n = strcspn(path, "/");
        json_t *next;
        if (n >= sizeof key)
            break;
        memcpy(key, path, n);
        key[n] = '\0';
        if (!path[n]) {
            if (json_object_get(node, key))
                break;
            return json_object_set_new(node, key, v) == 0;
        }
        next = strcmp(key, "#") == 0 ? json_array_get(node, number) : json_object_get(node, key);
        if (!next &&
            (strcmp(key, "#") == 0 || !json_is_object(node) || strncmp(key, "type.", 5) == 0))
            break;
        if (!next) {
            next = json_object();
            json_object_set_new(node, key, next);
        }
        node = next;
        path += n + 1;
    }
    json_decref(v);
    return false;
}

static bool place_store(const struct coming *c, const char *name, json_t *v)
{
    json_t *c_info = json_object_get(c->root, "c_info"), *data = json_object_get(c_info, "xsdata");
    if (!data) {
        data = json_object();
        json_object_set_new(c_info, "xsdata", data);
    }
    if (json_object_get(data, name)) {
        json_decref(v);
        return false;
    }
    return json_object_set_new(data, name, v) == 0;
}

/* Finds the option that a line names. NULL: this release doesn't know it. */
static const struct option *meant(const char *name, unsigned *number)
{
    const struct option *o;
    *number = 0;
    if (option_is_data(name))
        return option_at("c_info/xsdata");
    for (size_t i = 0; i < DEVICES; i++) {
        size_t n = strlen(devices[i].name);
        size_t digits = strncmp(name, devices[i].name, n) ? 0 : strspn(name + n, "0123456789");
        if (digits >= 1 && digits <= 2 && name[n + digits] == '.') {
            *number = (unsigned)strtoul(name + n, NULL, 10);
            return option_named(devices[i].list, name + n + digits + 1);
        }
    }
    o = option_named(NULL, name);
    return o && o->form != OPTION_STORE ? o : NULL; /* `vm-data` itself has no value */
}

/* Adds the device of a `devid`, if the description doesn't count those of its kind and it is the
 * next one. */
static void add_device(const struct coming *c, const struct option *o, unsigned number)
{
    for (size_t i = 0; i < DEVICES && strcmp(o->name, "devid") == 0; i++) {
        const char *key = devices[i].list;
        json_t *list = json_object_get(c->root, key);
        if (devices[i].told || strncmp(o->path, key, strlen(key)) != 0 ||
            number != json_array_size(list) || number >= UNTOLD_MOST)
            continue;
        if (!list && json_object_set_new(c->root, key, json_array()))
            return;
        json_array_append_new(json_object_get(c->root, key), json_object());
    }
}

static bool invalid(const struct coming *c, const char *name)
{
    return vi_fail(false, c->why, c->cap, "`%.60s` has a value that isn't valid", name);
}

static bool give_line(const struct coming *c, char *line)
{
    bool soft = *line == '~';
    char *name = line + soft, *value = strchr(name, '=');
    const struct option *o;
    unsigned number;
    json_t *v;

    if (!value || !vi_text_is_printable(value))
        return invalid(c, name);
    *value++ = '\0';
    o = meant(name, &number);
    if (!o && soft)
        return true;
    if (!o)
        return vi_fail(false, c->why, c->cap,
                       "it has `%.60s`, which this host's Violin doesn't know", name);
    add_device(c, o, number);
    v = option_json(o, value, c->cpus);
    if (v && o->form == OPTION_STORE ? place_store(c, name, v) : v && place(c, o->path, number, v))
        return true;
    return invalid(c, name);
}

/* Can the guest's vCPUs run here as these lists of CPUs say? */
static bool cpus_there(const struct coming *c, const char *key, const char *name)
{
    json_t *list = json_object_get(json_object_get(c->root, "b_info"), key), *e;
    size_t i;
    if (json_array_size(list) > c->d->vcpus)
        return invalid(c, name);
    json_array_foreach(list, i, e) if (json_integer_value(json_array_get(e, 0)) >= c->cpus)
    {
        return vi_fail(false, c->why, c->cap, "`%s`: this host has none of the CPUs for vCPU %zu",
                       name, i);
    }
    return true;
}

static bool sensible(const struct coming *c)
{
    json_t *vcpus = json_object_get(json_object_get(c->root, "b_info"), "avail_vcpus");
    size_t n = json_array_size(vcpus);
    if (vcpus && (json_integer_value(json_array_get(vcpus, 0)) != 0 ||
                  json_integer_value(json_array_get(vcpus, n - 1)) >= c->d->vcpus))
        return invalid(c, "vcpus");
    return cpus_there(c, "vcpu_hard_affinity", "cpus") &&
           cpus_there(c, "vcpu_soft_affinity", "cpus_soft");
}

static json_t *without_options(const struct hv_description *d)
{
    json_t *nics = json_array(), *disks = json_array();
    for (unsigned i = 0; i < d->n_vifs; i++)
        json_array_append_new(nics, json_object());
    for (unsigned i = 0; i < d->n_disks; i++)
        json_array_append_new(disks, json_object());
    return json_pack("{s:{s:s}, s:{s:{}}, s:o, s:o}", "c_info", "type", hv_type_name(d->type),
                     "b_info", type_key(d->type), "nics", nics, "disks", disks);
}

static bool is_for_the_peer(const char *line)
{
    return !strcmp(line, HV_OPTION_ENVIRONMENTS) ||
           !strncmp(line, HV_OPTION_EDIT, strlen(HV_OPTION_EDIT));
}

char *options_give(const struct hv_description *d, unsigned cpus, char *why, size_t cap)
{
    struct coming c = {.d = d, .cpus = cpus, .root = without_options(d), .why = why, .cap = cap};
    char lines[HV_OPTIONS_MAX], *line, *rest = lines, *json = NULL;
    const char *level = hv_option(d->options, HV_OPTION_LEVEL);
    bool good = c.root != NULL;

    snprintf(why, cap, "out of memory");
    memcpy(lines, d->options, sizeof lines);
    while (good && (line = strsep(&rest, "\n")) && *line)
        good = is_for_the_peer(line) || give_line(&c, line);
    if (good && hv_level_read(level, &(struct hv_cpu){0}))
        good = place_store(&c, OPTION_LEVEL_KEY, json_stringn(level, strcspn(level, "\n")));
    if (good && sensible(&c))
        json = json_dumps(c.root, JSON_COMPACT);
    json_decref(c.root);
    return json;
}

/* libxl doesn't write an action that is `destroy`, because that is its default. */
static bool left_out(const char *path, const json_t *given, const json_t *read)
{
    const char *text = json_string_value(given);
    return !read && strncmp(path, "on_", 3) == 0 && text && strcmp(text, "destroy") == 0;
}

/* Is everything that `given` sets the same in `read`? Otherwise *path names what isn't. */
static bool same(const json_t *given, const json_t *read, char path[PATH_MAX_HERE])
{
    size_t at = strlen(path), i;
    const char *key;
    json_t *e;

    if (json_is_object(given)) {
        json_object_foreach((json_t *)given, key, e)
        {
            snprintf(path + at, PATH_MAX_HERE - at, "%s%s", at ? "/" : "", key);
            if (!same(e, json_object_get(read, key), path))
                return false;
        }
    } else if (json_is_array(given)) {
        snprintf(path + at, PATH_MAX_HERE - at, "/#");
        json_array_foreach(given, i, e) if (!same(e, json_array_get(read, i), path)) return false;
    } else if (!json_equal(given, read) && !left_out(path, given, read)) {
        return false;
    }
    path[at] = '\0';
    return true;
}

bool options_read(const char *given, const char *read, char *why, size_t cap)
{
    json_t *ours = json_loads(given, 0, NULL), *theirs = json_loads(read, 0, NULL);
    char path[PATH_MAX_HERE] = "";
    bool good = ours && theirs && same(ours, theirs, path);
    const struct option *o = option_at(path);

    if (!good)
        snprintf(why, cap, "`%s`: this host's Xen doesn't know it", o ? o->name : path);
    json_decref(ours);
    json_decref(theirs);
    return good;
}

bool options_value(const char *options, const char *name, char *out, size_t cap)
{
    size_t n = strlen(name);
    for (const char *line = options; *line; line += strcspn(line, "\n") + 1) {
        const char *at = line + (*line == '~');
        if (strncmp(at, name, n) == 0 && at[n] == '=') {
            at += n + 1;
            snprintf(out, cap, "%.*s", (int)strcspn(at, "\n"), at);
            return true;
        }
    }
    return false;
}
