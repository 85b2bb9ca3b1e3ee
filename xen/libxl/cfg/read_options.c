/* Reads the settings that become options. Most have the same name and value in xl and in the table
 * of ../options.h, and the others are translated here. */
#include "xen/libxl/cfg/internal.h"

#include <ctype.h>
#include <stdlib.h>
#include <string.h>
#include <strings.h>

#include "peer/base/array.h"
#include "peer/base/index/lists.h"
#include "peer/base/text.h"

#define CPUS_MOST 4096
#define SCRIPTS   "/etc/xen/scripts/"

/* By libxl's numbers. */
const char *const cfg_viridian[CFG_VIRIDIAN] = {"base",
                                                "freq",
                                                "time_ref_count",
                                                "reference_tsc",
                                                "hcall_remote_tlb_flush",
                                                "apic_assist",
                                                "crash_ctl",
                                                "synic",
                                                "stimer",
                                                "hcall_ipi",
                                                "ex_processor_masks",
                                                "no_vp_limit",
                                                "cpu_hotplug"};

static const struct {
    const char *key, *value, *means;
} spellings[] = {{"vga", "stdvga", "std"},
                 {"type", "ioemu", "vif_ioemu"},
                 {"altp2m", "0", "disabled"},
                 {"altp2m", "1", "mixed"},
                 {"altp2m", "2", "external"},
                 {"altp2m", "3", "limited"},
                 {"mca_caps", "lmce", "1"},
                 {"cpuid", "host", ""},
                 {"device_model_version", "qemu-xen", "qemu_xen"},
                 {"ms_vm_genid", "generate", "00000000000000000000000000000000"},
                 {"ms_vm_genid", "none", ""},
                 {"timer_mode", "0", "delay_for_missed_ticks"},
                 {"timer_mode", "1", "no_delay_for_missed_ticks"},
                 {"timer_mode", "2", "no_missed_ticks_pending"},
                 {"timer_mode", "3", "one_missed_tick_pending"},
                 {"tsc_mode", "0", "default"},
                 {"tsc_mode", "1", "always_emulate"},
                 {"tsc_mode", "2", "native"},
                 {"on_", "rename-restart", "restart_rename"},
                 {"on_", "coredump-destroy", "coredump_destroy"},
                 {"on_", "coredump-restart", "coredump_restart"},
                 {"on_", "soft-reset", "soft_reset"}};

/* Each host decides about these. */
static const char *const ignored[] = {"vnclisten",
                                      "vncconsole",
                                      "vncviewer",
                                      "sdl",
                                      "opengl",
                                      "display",
                                      "xauthority",
                                      "backendtype",
                                      "grant_usage",
                                      "bootloader_restrict",
                                      "bootloader_user",
                                      "spice",
                                      "spicehost",
                                      "spiceport",
                                      "spicetls_port",
                                      "spicedisable_ticketing",
                                      "spiceagent_mouse",
                                      "spice_image_compression",
                                      "spice_streaming_video"};

/* libxl reads their values in either case. */
static const char *const caseless[] = {"bios",       "hdtype",        "tsc_mode",
                                       "timer_mode", "vendor_device", "altp2m"};

/* Further names that xl has for what the table refuses. Any other name it passes over. */
static const struct {
    const char *name, *means;
} aliases[] = {{"init_seclabel", "seclabel"}, {"netdev", "gatewaydev"}};

bool cfg_is_in_mib(const char *name)
{
    return !strcmp(name, "videoram") || !strcmp(name, "shadow_memory") ||
           !strcmp(name, "mmio_hole");
}

/* ---- one value ---- */

static bool suits_type(const struct option *o, enum hv_type type)
{
    char own[16];

    snprintf(own, sizeof own, "/type.%s/", hv_type_name(type));
    return !strstr(o->path, "/type.") || strstr(o->path, own);
}

static const char *respell(const char *name, const char *value)
{
    const char *key = strncmp(name, "on_", strlen("on_")) ? name : "on_";

    for (size_t i = 0; i < ARRAY_SIZE(spellings); i++)
        if (!strcmp(key, spellings[i].key) && !strcmp(value, spellings[i].value))
            return spellings[i].means;

    if (!strcmp(name, "script") && !strncmp(value, SCRIPTS, strlen(SCRIPTS)))
        return value + strlen(SCRIPTS);
    return !strcmp(name, "bootloader") && option_means_pygrub(value) ? "pygrub" : value;
}

static void translate(const struct option *o, const char *value, char out[CFG_VALUE])
{
    bool is_switch = o->form == OPTION_SWITCH || o->form == OPTION_TRUTH;
    long long n;

    snprintf(out, CFG_VALUE, "%s", respell(o->name, value));
    for (char *c = out; *c && vi_word_among(caseless, o->name); c++)
        *c = (char)tolower((unsigned char)*c);
    if ((!is_switch && o->form != OPTION_NUMBER) || !cfg_number(value, &n) || n > INT32_MAX ||
        n < INT32_MIN)
        return;

    if (is_switch)
        n = n != 0;
    else if (cfg_is_in_mib(o->name))
        n *= 1024;
    else if (!strcmp(o->name, "rtc_timeoffset"))
        n = (uint32_t)n;
    snprintf(out, CFG_VALUE, "%lld", n);
}

static bool refuse_value(struct cfg_reading *r, unsigned line, const struct option *o,
                         const char *value)
{
    unsigned shift = cfg_is_in_mib(o->name) ? 10 : 0;
    char advice[OBJECTION_TEXT] = "";

    if (o->form == OPTION_NUMBER)
        snprintf(advice, sizeof advice, ": use a number from %llu to %llu",
                 (unsigned long long)o->least >> shift, (unsigned long long)o->most >> shift);
    else if (o->form == OPTION_SWITCH || o->form == OPTION_TRUTH)
        strcpy(advice, ": use 0 or 1");
    else if (o->words)
        snprintf(advice, sizeof advice, ": use one of `%s`", o->words);
    else if (o->why)
        snprintf(advice, sizeof advice, ": %s", o->why);
    return cfg_refuse(r->found, line, "`%s` can't be `%.60s`%s", o->name, value, advice);
}

bool cfg_pass_over(struct cfg_reading *r, unsigned line, const char *name)
{
    objections_warn(r->found, "line %u: `%.60s` has no effect, as in xl", line, name);
    return true;
}

static bool judge_uncarried(struct cfg_reading *r, struct cfg_device of, const char *name,
                            const char *value)
{
    const struct option *o = option_refused(of.list, name);
    bool xl_refuses_unknown = of.list && !strcmp(of.list, "disks");
    bool only_xl_knows = !strcmp(name, "vkb") || !strcmp(name, "forwarddev") ||
                         !strncmp(name, "colo_", strlen("colo_"));

    for (size_t i = 0; !o && i < ARRAY_SIZE(aliases); i++)
        o = strcmp(name, aliases[i].name) ? NULL : option_refused(of.list, aliases[i].means);

    if (!o && (xl_refuses_unknown || (only_xl_knows && value[0])))
        return cfg_refuse(r->found, of.line, "Violin doesn't know the setting `%.60s`", name);
    if (!o || !suits_type(o, r->guest->is.type))
        return cfg_pass_over(r, of.line, name);

    value = respell(name, value);
    if (!value[0] || option_usual(o, value, of.number))
        return true;
    return cfg_refuse(r->found, of.line,
                      "`%s` would keep the guest from migrating, and only `xl` starts such a "
                      "guest: %s",
                      name, o->why);
}

/* xl only warns of words in place of a number, and of an interface's unknown type. */
static bool xl_drops(const struct option *o, const char *value)
{
    bool takes_number = o->form == OPTION_SWITCH || o->form == OPTION_NUMBER;
    bool is_of_guest = !strstr(o->path, "/#/") && strcmp(o->name, "mca_caps") != 0;
    long long n;

    return !strcmp(o->name, "type") || (takes_number && is_of_guest && !cfg_number(value, &n));
}

static bool append(struct cfg_reading *r, struct cfg_device of, const struct option *o,
                   const char *value)
{
    char *options = r->guest->is.options, name[CFG_KEY] = "", line[CFG_KEY + CFG_VALUE + 4];

    if (of.list)
        snprintf(name, sizeof name, "%s%u.", of.name, of.number);
    vi_text_add(name, sizeof name, "%s", o->name);
    if (options_value(options, name, line, sizeof line))
        return cfg_refuse(r->found, of.line, "`%s` is set twice", o->name);

    snprintf(line, sizeof line, "%s%s=%s\n", o->soft ? "~" : "", name, value);
    return hv_options_add(options, line) ||
           cfg_refuse(r->found, of.line, "the guest has too many settings");
}

bool cfg_add_option(struct cfg_reading *r, struct cfg_device of, const char *name,
                    const char *value)
{
    const struct option *o = option_named(of.list, name);
    enum hv_type type = r->guest->is.type;
    char text[CFG_VALUE];

    if (vi_word_among(ignored, name)) {
        objections_warn(r->found, "line %u: `%s` is ignored, since each host decides about that",
                        of.line, name);
        return true;
    }
    if (!o || o->form == OPTION_STORE)
        return judge_uncarried(r, of, name, value);
    if (!suits_type(o, type)) {
        objections_warn(r->found, "line %u: `%s` is ignored for a guest of the type `%s`", of.line,
                        name, hv_type_name(type));
        return true;
    }

    translate(o, value, text);
    if (!text[0])
        return true;

    json_t *checked = option_json(o, text, r->cpus);
    if (!checked && option_usual(o, text, of.number))
        return true;
    if (!checked && xl_drops(o, text)) {
        objections_warn(r->found,
                        "line %u: `%s` has no effect, as in xl, since it can't be `%.40s`", of.line,
                        name, value);
        return true;
    }
    if (!checked)
        return refuse_value(r, of.line, o, value);

    json_decref(checked);
    return append(r, of, o, text);
}

/* ---- lists ---- */

/* Takes `list`. */
static bool add_list(struct cfg_reading *r, const char *name, unsigned line, json_t *list)
{
    char text[CFG_VALUE] = "";
    bool fits = !json_array_size(list) ||
                option_text(option_named(NULL, name), list, r->cpus, text, sizeof text);

    json_decref(list);
    if (!fits)
        return cfg_refuse(r->found, line, "`%s` is too long", name);
    return !text[0] || cfg_add_option(r, (struct cfg_device){.line = line}, name, text);
}

static json_t *numbers_of(const bool *has, unsigned n)
{
    json_t *list = json_array();

    for (unsigned i = 0; i < n; i++)
        if (has[i])
            json_array_append_new(list, json_integer(i));
    return list;
}

/* Reads `all`, `3` or `0-3`, which a `^` before it takes out of the set. */
static bool mark_cpus(char *word, unsigned cpus, bool has[CPUS_MOST])
{
    bool removes = *word == '^';
    unsigned long from = 0, to = cpus - 1;

    word += removes;
    if (strcmp(word, "all") != 0) {
        if (!isdigit((unsigned char)*word))
            return false;
        from = to = strtoul(word, &word, 10);
        if (*word == '-' && word[1])
            to = strtoul(word + 1, &word, 10);
        if (*word)
            return false;
    }

    for (unsigned long i = from; i <= to && i < CPUS_MOST; i++)
        has[i] = !removes;
    return from <= to && to < CPUS_MOST;
}

static json_t *cpus_of(const char *text, unsigned cpus)
{
    char copy[CFG_VALUE], *rest;
    bool has[CPUS_MOST] = {false};

    for (char *w = strtok_r(strcpy(copy, text), ", ", &rest); w; w = strtok_r(NULL, ", ", &rest))
        if (!mark_cpus(w, cpus, has))
            return NULL;
    return numbers_of(has, CPUS_MOST);
}

static bool read_affinity(struct cfg_reading *r, const struct cfg_setting *s)
{
    for (const struct cfg_item *item = s->item; item < s->item + s->n; item++)
        if (strstr(item->text, "node:") || strstr(item->text, "nodes:")) {
            objections_warn(
                r->found,
                "line %u: `%s` is ignored, since each host chooses among its own NUMA nodes",
                item->line, s->key);
            return true;
        }

    json_t *each = json_array();
    for (unsigned i = 0; i < r->guest->is.vcpus && (!s->is_list || i < s->n); i++) {
        const struct cfg_item *item = &s->item[s->is_list ? i : 0];

        if (json_array_append_new(each, cpus_of(item->text, r->cpus))) {
            json_decref(each);
            return cfg_refuse(r->found, item->line,
                              "`%.40s` is not a set of CPUs: write one like `0-3,^2`", item->text);
        }
    }
    return add_list(r, s->key, s->line, each);
}

static bool read_viridian(struct cfg_reading *r, const struct cfg_setting *s)
{
    bool on[CFG_VIRIDIAN] = {false}, off[CFG_VIRIDIAN] = {false}, has_defaults = false;

    for (const struct cfg_item *item = s->item; item < s->item + s->n; item++) {
        bool removes = item->text[0] == '!', is_known = !strcmp(item->text, "defaults");

        has_defaults |= is_known;
        for (unsigned i = 0; i < CFG_VIRIDIAN; i++) {
            if (strcmp(item->text, "all") != 0 &&
                strcmp(item->text + removes, cfg_viridian[i]) != 0)
                continue;
            on[i] = !removes;
            off[i] = removes;
            is_known = true;
        }
        if (!is_known)
            return cfg_refuse(r->found, item->line, "`viridian` has no group `%.40s`", item->text);
    }

    if (has_defaults && !cfg_add_option(r, (struct cfg_device){.line = s->line}, s->key, "1"))
        return false;
    return add_list(r, "viridian_enable", s->line, numbers_of(on, CFG_VIRIDIAN)) &&
           add_list(r, "viridian_disable", s->line, numbers_of(off, CFG_VIRIDIAN));
}

static bool read_words(struct cfg_reading *r, const struct cfg_setting *s)
{
    char name[CFG_KEY + 8], words[CFG_VALUE] = "";

    snprintf(name, sizeof name, "%s_list", s->key);
    if (!option_named(NULL, name))
        strcpy(name, s->key);

    const struct option *o = option_named(NULL, name);
    bool is_cpuid = o && o->form == OPTION_CPUID;
    if (o && o->form != OPTION_WORDS && !is_cpuid && strcmp(name, "mca_caps") != 0)
        return !cfg_take_as(r, s->key, false);

    for (unsigned i = 0; i < s->n; i++)
        if (!vi_text_item(words, sizeof words, is_cpuid ? ";" : ",", "%s", s->item[i].text))
            return cfg_refuse(r->found, s->line, "`%s` is too long", s->key);
    return cfg_add_option(r, (struct cfg_device){.line = s->line}, name, words);
}

/* NULL: the text lacks it. */
static const char *value_of(struct cfg_reading *r, const char *key)
{
    const struct cfg_setting *s = cfg_find(r, key);

    return !s ? NULL : s->n ? s->item[0].text : "";
}

/* The value of `bios` that this one of `firmware` stands for. NULL: none. */
static const char *bios_of(const char *firmware)
{
    static const char *const all[] = {"ovmf", "seabios", "rombios"};

    for (size_t i = 0; firmware && i < ARRAY_SIZE(all); i++)
        if (!strcasecmp(firmware, all[i]))
            return all[i];
    return firmware && !strcmp(firmware, "uefi") ? "ovmf" : NULL;
}

static bool read_firmware(struct cfg_reading *r, struct cfg_device guest, const char *value)
{
    if (r->guest->is.type != HV_HVM)
        return cfg_refuse(r->found, guest.line,
                          "`firmware` is a file of this host for this type: name it as `kernel`");
    if (bios_of(value))
        return cfg_add_option(r, guest, "bios", bios_of(value));
    return !strcmp(value, "bios") || cfg_add_option(r, guest, "firmware_override", value);
}

/* An older form of the list. */
static bool read_arguments(struct cfg_reading *r, struct cfg_device guest,
                           const struct cfg_setting *s)
{
    char copy[CFG_VALUE], words[CFG_VALUE] = "", *rest;

    for (char *w = strtok_r(strcpy(copy, s->item[0].text), " ", &rest); w;
         w = strtok_r(NULL, " ", &rest))
        vi_text_item(words, sizeof words, ",", "%s", w);
    return cfg_add_option(r, guest, s->key, words);
}

bool cfg_read_option(struct cfg_reading *r, const struct cfg_setting *s)
{
    const struct cfg_device guest = {.line = s->line};

    if (!strcmp(s->key, "cpus") || !strcmp(s->key, "cpus_soft"))
        return read_affinity(r, s);
    if (s->is_list)
        return strcmp(s->key, "viridian") ? read_words(r, s) : read_viridian(r, s);
    if (!strcmp(s->key, "firmware"))
        return read_firmware(r, guest, s->item[0].text);
    if (!strcmp(s->key, "bios") && bios_of(value_of(r, "firmware")))
        return true; /* that wins, as `vga` does over `stdvga` */
    if (!strcmp(s->key, "bootloader_args"))
        return read_arguments(r, guest, s);
    if (!strcmp(s->key, "stdvga"))
        return value_of(r, "vga") || !strcmp(s->item[0].text, "0") ||
               cfg_add_option(r, guest, "vga", "std");
    if (!strcmp(s->key, "spicepasswd")) /* the screen is shown by VNC, and must not be open */
        return value_of(r, "vncpasswd") || cfg_add_option(r, guest, "vncpasswd", s->item[0].text);
    return cfg_add_option(r, guest, s->key, s->item[0].text);
}
