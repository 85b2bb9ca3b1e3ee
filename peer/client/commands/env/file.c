/* The description of an environment, from a file or from options. See file.h. */
#include "peer/client/commands/env/file.h"

#include <math.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <strings.h>

#include "peer/base/array.h"
#include "peer/base/fail.h"
#include "peer/base/index/lists.h"
#include "peer/base/text.h"
#include "peer/common/config/config.h"

enum kind {
    TEXT,
    WHOLE,
    MEMORY,
    YESNO,
    SWITCH,
    PAUSE,
    HEAD,
    DISK,
    WORD,
    CLOUD,
    KEY_FILE,
    SERVER,
    NAMES,
    SPEED,
    PERIOD,
    RUN_TIME
};

/* What a key describes. */
enum part { OF_NODES, OF_ENV, OF_REPLICAS, OF_NAME };

#define SYSTEM_MEMORY 1024 /* MiB */
#define ACTIONS       "destroy|restart|preserve"

/* `at` is where the value is in struct envfile; for a DISK it is its enum envfile_kind. */

static const struct key {
    const char *name;
    enum kind kind;
    size_t at;
    uint64_t least, most;
    const char *words; /* of a WORD: "pvh|hvm" */
    enum part part;
} keys[] = {
#define OF(f) offsetof(struct envfile, f)
    {"name", TEXT, OF(name), .part = OF_NAME},
    {"guests", WHOLE, OF(guests), .least = 0, .most = 64},
    {"head", HEAD, .at = 0},
    {"type", WORD, OF(type), .words = "pvh|hvm"},
    {"kernel", TEXT, .at = OF(kernel)},
    {"ramdisk", TEXT, .at = OF(ramdisk)},
    {"image", DISK, .at = ENVFILE_IMAGE},
    {"copy", DISK, .at = ENVFILE_COPY},
    {"disk", DISK, .at = ENVFILE_EMPTY},
    {"cloud", CLOUD, .at = 0},
    {"ssh-key", KEY_FILE, .at = 0},
    {"user-data", TEXT, .at = OF(user_data)},
    {"gateway", TEXT, .at = OF(gateway)},
    {"dns", SERVER, .at = 0},
    {"cdrom", TEXT, .at = OF(cdrom)},
    {"firmware", WORD, OF(firmware), .words = "bios|uefi"},
    {"memory", MEMORY, OF(memory), .least = 16, .most = 1048576},
    {"max-memory", MEMORY, OF(max_memory), .least = 16, .most = 1048576},
    {"vcpus", WHOLE, OF(vcpus), .least = 1, .most = 128},
    {"head-memory", MEMORY, OF(head_memory), .least = 16, .most = 1048576},
    {"head-vcpus", WHOLE, OF(head_vcpus), .least = 1, .most = 128},
    {"weight", WHOLE, OF(weight), .least = 1, .most = 65535},
    {"command-line", TEXT, .at = OF(cmdline)},
    {"network", TEXT, .at = OF(network)},
    {"on-poweroff", WORD, OF(on_poweroff), .words = ACTIONS},
    {"on-reboot", WORD, OF(on_reboot), .words = ACTIONS},
    {"on-crash", WORD, OF(on_crash), .words = ACTIONS},
    {"spread", YESNO, .at = OF(spread)},

    {"bridge", TEXT, OF(bridge), .part = OF_ENV},
    {"shares", WHOLE, OF(shares), .least = 1, .most = 10000, .part = OF_ENV},
    {"strict", YESNO, OF(strict), .part = OF_ENV},
    {"priority", WHOLE, OF(priority), .least = 0, .most = 100, .part = OF_ENV},
    {"bandwidth", SPEED, OF(bandwidth), .least = 0, .most = 100000, .part = OF_ENV},
    {"min-memory", MEMORY, OF(min_memory), .least = 0, .most = 1048576, .part = OF_ENV},
    {"max-pause", PAUSE, OF(max_pause_ms), .least = 0, .most = 86400, .part = OF_ENV},
    {"run-time", RUN_TIME, OF(run_time_s), .least = 0, .most = 365 * 86400, .part = OF_ENV},
    {"packing", SWITCH, OF(packing), .part = OF_ENV},
    {"sharing", SWITCH, OF(sharing), .part = OF_ENV},
    {"all-cpu-features", SWITCH, OF(all_features), .part = OF_ENV},
    {"protect", WORD, OF(protect), .words = "no|yes|disks", .part = OF_ENV},
    {"witnesses", WORD, OF(witnesses), .words = "3|5", .part = OF_ENV},
    {"lock", SWITCH, OF(lock), .part = OF_ENV},
    {"deny", NAMES, OF(deny), .part = OF_ENV},
    {"allow", NAMES, OF(allow), .part = OF_ENV},
    {"allow-replicas", NAMES, OF(allow_replicas), .part = OF_ENV},
    {"allow-recover", NAMES, OF(allow_recover), .part = OF_ENV},

    {"replicate", SWITCH, OF(replicate), .part = OF_REPLICAS},
    {"replica-every", PERIOD, OF(replica_every_s), .least = 5, .most = 7 * 86400,
     .part = OF_REPLICAS},
    {"replica-keep", NAMES, OF(replica_keep), .part = OF_REPLICAS},
    {"replica-quota", MEMORY, OF(replica_quota), .least = 0, .most = UINT64_C(1) << 40,
     .part = OF_REPLICAS},
    {"replica-checks", SWITCH, OF(replica_checks), .part = OF_REPLICAS},
};
#define KEYS ARRAY_SIZE(keys)
_Static_assert(KEYS <= ENVFILE_KEYS_MOST, "each key needs a place for its line");

void envfile_defaults(struct envfile *f)
{
    memset(f, 0, sizeof *f);
    f->memory = 256;
    f->vcpus = 1;
    f->weight = 256;
    f->shares = 100;
    f->priority = f->min_memory = f->max_pause_ms = f->packing = f->sharing = ENVFILE_UNSAID;
    f->bandwidth = f->run_time_s = f->lock = f->replicate = f->all_features = ENVFILE_UNSAID;
    f->replica_every_s = f->replica_quota = f->replica_checks = ENVFILE_UNSAID;
}

uint64_t envfile_memory(const struct envfile *f)
{
    return !f->memory_said && (f->cloud.image[0] || f->cdrom[0]) ? SYSTEM_MEMORY : f->memory;
}

static bool is_time(const struct key *k)
{
    return k->kind == PERIOD || k->kind == RUN_TIME;
}

static const char *unit_of(const struct key *k)
{
    return k->kind == MEMORY ? "MiB" : k->kind == SPEED ? "MiB/s" : is_time(k) ? "s" : "";
}

static enum config_number quantity(const struct key *k, const char *text, uint64_t *out)
{
    double n;
    enum config_number kind = config_number(text, unit_of(k), NULL, &n);
    if (kind == CONFIG_NUMBER && (n < (double)k->least || n > (double)k->most || n != floor(n)))
        return CONFIG_NO_NUMBER;
    if (kind == CONFIG_NUMBER)
        *out = (uint64_t)n;
    return kind;
}

bool envfile_size(const char *text, uint64_t *mib)
{
    bool has_unit;
    double n;
    if (config_number(text, "MiB", &has_unit, &n) != CONFIG_NUMBER || !has_unit || n < 1 ||
        n > (double)ENVFILE_MIB_MAX || n != floor(n))
        return false;
    *mib = (uint64_t)n;
    return true;
}

/* The request to the peer separates images with commas and equals signs. */
static bool image_ok(const char *name)
{
    return name[0] && !strpbrk(name, ",=");
}

bool envfile_copy(struct envfile_disk *d, const char *text)
{
    const char *colon = strrchr(text, ':');
    size_t n = colon ? (size_t)(colon - text) : strlen(text);
    memset(d, 0, sizeof *d);
    d->kind = ENVFILE_COPY;
    if (n >= sizeof d->image || (colon && !envfile_size(colon + 1, &d->mib)))
        return false;
    memcpy(d->image, text, n);
    return image_ok(d->image);
}

static int set_disk(struct envfile *f, enum envfile_kind kind, const char *value, char *why,
                    size_t cap)
{
    struct envfile_disk d = {.kind = kind};
    if (f->n_disks == ENVFILE_DISKS)
        return vi_fail(VI_EINVAL, why, cap, "a guest has at most %d of `image`, `copy` and `disk`",
                       ENVFILE_DISKS);
    if (kind == ENVFILE_COPY    ? envfile_copy(&d, value)
        : kind == ENVFILE_EMPTY ? envfile_size(value, &d.mib)
                                : image_ok(value)) {
        if (kind == ENVFILE_IMAGE)
            snprintf(d.image, sizeof d.image, "%s", value);
        f->disk[f->n_disks++] = d;
        return 0;
    }
    if (kind == ENVFILE_IMAGE)
        snprintf(why, cap, "`%.40s` is not an image: use its name or its hash", value);
    else if (kind == ENVFILE_COPY)
        snprintf(why, cap,
                 "`%.40s` is not an image to copy: use an image, or an image and a size like "
                 "root.img:4G",
                 value);
    else
        snprintf(why, cap, "`%.40s` is not a disk's size: use one like 512M or 10G, at most 64T",
                 value);
    return VI_EINVAL;
}

static int set_head(struct envfile *f, const char *value)
{
    int yes = config_yes(value);
    f->head = yes != 0;
    f->head_host[0] = '\0';
    if (yes < 0)
        snprintf(f->head_host, sizeof f->head_host, "%s", value);
    return value[0] ? 0 : VI_EINVAL;
}

static int add_key_file(struct envfile *f, const char *path)
{
    if (vi_row_among(f->ssh_key, f->n_key_files, path))
        return 0;
    if (f->n_key_files == ENVFILE_KEY_FILES)
        return VI_EINVAL;
    if (path[0])
        strcpy(f->ssh_key[f->n_key_files++], path);
    return 0;
}

static int add_server(struct envfile *f, const char *address)
{
    return !strcmp(f->dns, address) || vi_text_item(f->dns, sizeof f->dns, ",", "%s", address)
               ? 0
               : VI_EINVAL;
}

/* A short time must not become 0 ms, which means that there is no limit. */
static int set_pause(const struct key *k, const char *value, uint64_t *ms)
{
    double s;
    if (config_number(value, "s", NULL, &s) != CONFIG_NUMBER || s < 0 || s > (double)k->most)
        return VI_EINVAL;
    *ms = s > 0 ? (uint64_t)fmax(1, round(s * 1000)) : 0;
    return 0;
}

/* Reads MINUTES:SECONDS, HOURS:MINUTES:SECONDS or DAYS-HOURS[:MINUTES[:SECONDS]], as Slurm does.
 * Returns false for any other text, and also for a bare number. */
static bool read_slurm_time(const char *text, uint64_t *s)
{
    enum { DAYS, HOURS, MINUTES, SECONDS, FIELDS, DIGITS_MAX = 9 };
    static const uint64_t unit_s[FIELDS] = {86400, 3600, 60, 1};
    bool has_days = text[strspn(text, "0123456789")] == '-';
    uint64_t field[FIELDS];
    unsigned n = 0;

    for (;; text++) {
        size_t digits = strspn(text, "0123456789");
        if (!digits || digits > DIGITS_MAX || n == (has_days ? FIELDS : FIELDS - HOURS))
            return false;
        field[n++] = strtoull(text, NULL, 10);
        text += digits;
        if (*text != (has_days && n == 1 ? '-' : ':'))
            break;
    }
    if (*text || n == 1)
        return false;

    *s = 0;
    for (unsigned i = 0; i < n; i++)
        *s += field[i] * unit_s[has_days ? i : FIELDS - n + i];
    return true;
}

static int set_run_time(const struct key *k, const char *value, uint64_t *out)
{
    bool is_endless = !strcasecmp(value, "UNLIMITED") || !strcasecmp(value, "INFINITE");
    uint64_t s = k->most;

    if (!is_endless && !read_slurm_time(value, &s) && quantity(k, value, &s) != CONFIG_NUMBER)
        return VI_EINVAL;
    if (s > k->most)
        return VI_EINVAL;
    *out = s;
    return 0;
}

static const struct key *find_key(const char *name, char *why, size_t cap)
{
    struct nearest n = nearest_to(name);
    for (const struct key *k = keys; k < keys + KEYS; k++) {
        if (!strcmp(k->name, name))
            return k;
        nearest_try(&n, k->name);
    }
    nearest_try(&n, "rule");
    for (unsigned i = 0; i < ENVFILE_GUEST_KEYS; i++)
        nearest_try(&n, envfile_guest_keys[i]);
    for (unsigned i = 0; i < ENVFILE_CHOOSERS; i++) {
        nearest_try(&n, envfile_choice_keys[i][CHOICE_ONLY]);
        nearest_try(&n, envfile_choice_keys[i][CHOICE_WITHOUT]);
    }
    return vi_fail(NULL, why, cap, "`%.40s` is not a key of an environment%s%s%s", name,
                   n.best ? ": did you mean `" : "; violin(8) lists them", n.best ? n.best : "",
                   n.best ? "`?" : "");
}

static int set_value(struct envfile *f, const struct key *k, const char *value)
{
    char *at = (char *)f + k->at;
    f->memory_said |= k->at == OF(memory);
    f->spread_said |= k->at == OF(spread);
    switch (k->kind) {
    case TEXT: break;
    case WHOLE:
    case SPEED:
    case PERIOD:
    case MEMORY: return quantity(k, value, (uint64_t *)(void *)at) ? VI_EINVAL : 0;
    case YESNO:
        if (config_yes(value) < 0)
            return VI_EINVAL;
        *(bool *)at = config_yes(value) == 1;
        return 0;
    case SWITCH:
        if (config_yes(value) < 0)
            return VI_EINVAL;
        *(uint64_t *)(void *)at = (uint64_t)config_yes(value);
        return 0;
    case PAUSE: return set_pause(k, value, (uint64_t *)(void *)at);
    case RUN_TIME: return set_run_time(k, value, (uint64_t *)(void *)at);
    case HEAD: return set_head(f, value);
    case WORD: return config_word(k->words, value, at, ENVFILE_TEXT) ? 0 : VI_EINVAL;
    case CLOUD: return envfile_copy(&f->cloud, value) ? 0 : VI_EINVAL;
    case KEY_FILE: return add_key_file(f, value);
    case SERVER: return add_server(f, value);
    case NAMES:
        return !value[0] || vi_text_item(at, ENVFILE_ALLOW, ",", "%s", value) ? 0 : VI_EINVAL;
    case DISK: return VI_EINVAL;
    }
    snprintf(at, ENVFILE_TEXT, "%s", value);
    return 0;
}

int envfile_set(struct envfile *f, const char *key, const char *value, char *why, size_t cap)
{
    static const char *const allowed[] = {
        [YESNO] = "yes or no",
        [SWITCH] = "yes or no",
        [PAUSE] = "a time like 0.5 or 300ms, at most a day",
        [HEAD] = "yes, no or the name of a host",
        [KEY_FILE] = "at most 16 files",
        [SERVER] = "up to 3 addresses",
        [NAMES] = "a shorter list",
        [SPEED] = "0 to 100000 MiB/s",
        [PERIOD] = "a time from 5s to 7d",
        [RUN_TIME] = "a time like 20m, 02:00:00 or 1-12:00:00, at most 365d, or 0 for none",
        [CLOUD] = "an image, or an image and a size like debian:20G"};
    const struct key *k = find_key(key, why, cap);
    char range[80];
    if (!k)
        return VI_ENOTFOUND;
    if (strlen(value) >= ENVFILE_TEXT)
        return vi_fail(VI_EINVAL, why, cap,
                       "the value of `%s` is too long: use at most %d characters", key,
                       ENVFILE_TEXT - 1);
    if (k->kind == DISK)
        return set_disk(f, (enum envfile_kind)k->at, value, why, cap);
    if (!set_value(f, k, value))
        return 0;
    if (k->kind == WHOLE || k->kind == MEMORY) {
        uint64_t n;
        if (quantity(k, value, &n) == CONFIG_AMBIGUOUS)
            return vi_fail(VI_EINVAL, why, cap, "`%.40s` for `%s` is ambiguous: " CONFIG_THOUSANDS,
                           value, key);
        snprintf(range, sizeof range, "%llu to %llu%s", (unsigned long long)k->least,
                 (unsigned long long)k->most,
                 k->kind == MEMORY ? " MiB, or a size like 512M or 2G" : "");
    } else if (k->kind == WORD)
        config_words_text(k->words, "", range, sizeof range);
    else
        snprintf(range, sizeof range, "%s", allowed[k->kind]);
    return vi_fail(VI_EINVAL, why, cap, "`%.40s` is not allowed for `%s`: use %s", value, key,
                   range);
}

int envfile_set_option(struct envfile *f, const char *key, const char *value, char *why, size_t cap)
{
    bool has_unit;
    double n;

    if (!strcmp(key, "run-time") && config_number(value, "s", &has_unit, &n) == CONFIG_NUMBER &&
        !has_unit && n > 0)
        return vi_fail(VI_EINVAL, why, cap,
                       "`--run-time %.20s` has no unit: write `%.20sm` for minutes, or `%.20ss` "
                       "for seconds",
                       value, value, value);
    return envfile_set(f, key, value, why, cap);
}

static bool has_writable_disk(const struct envfile *f)
{
    for (unsigned i = 0; i < f->n_disks; i++)
        if (f->disk[i].kind != ENVFILE_IMAGE)
            return true;
    return f->cloud.image[0] != '\0';
}

static const char *boot_fault(const struct envfile *f)
{
    bool cloud = f->cloud.image[0], pc = f->cdrom[0] || f->firmware[0];

    if (pc && !strcmp(f->type, "pvh"))
        return "`cdrom` and `firmware` are for the type `hvm`";
    if (cloud && (f->kernel[0] || f->ramdisk[0] || f->cmdline[0] || f->cdrom[0]))
        return "a `cloud` image boots its own kernel: leave out `kernel`, `ramdisk`, `cdrom` and "
               "the command line";
    if (!cloud && (f->n_key_files || f->user_data[0] || f->gateway[0] || f->dns[0]))
        return "`ssh-key`, `user-data`, `gateway` and `dns` are for a cloud image: set `cloud`, "
               "too";
    if (f->cdrom[0] && !image_ok(f->cdrom))
        return "`cdrom` is not an image: use its name or its hash";
    if (f->n_disks + (cloud ? 2 : f->cdrom[0] != '\0') > ENVFILE_DISKS)
        return "a guest has at most 4 disks, of which `cloud` takes two and `cdrom` one";

    if (cloud || f->kernel[0])
        return NULL;
    if (!pc && strcmp(f->type, "hvm") != 0)
        return "the guests have no kernel: set `kernel` to an image, or to a file in `image-dirs`";
    if (!f->n_disks && !f->cdrom[0])
        return "the guests have nothing to boot from: set `kernel`, or `copy` to a disk's image";
    return NULL;
}

bool envfile_protects(const struct envfile *f)
{
    return f->protect[0] && strcmp(f->protect, "no");
}

/* ---- settings as texts ---- */

static const struct key *key_named(const char *name)
{
    char why[200];

    return find_key(name, why, sizeof why);
}

unsigned envfile_line(const struct envfile *f, const char *key)
{
    return f->line[key_named(key) - keys];
}

static bool describes(const struct envfile *f, enum part part)
{
    for (unsigned k = 0; k < KEYS; k++)
        if (keys[k].part == part && f->line[k])
            return true;
    return part == OF_REPLICAS && f->of_guests.choice[ENVFILE_REPLICAS].is_said;
}

bool envfile_has_only_replicas(const struct envfile *f)
{
    return describes(f, OF_REPLICAS) && !describes(f, OF_ENV) && f->leaves_nodes &&
           !f->of_guests.says_rules && !f->of_guests.n_settings;
}

const char *envfile_next_setting(unsigned *pos)
{
    while (*pos < KEYS && keys[*pos].part != OF_ENV && keys[*pos].part != OF_REPLICAS)
        ++*pos;
    return *pos < KEYS ? keys[(*pos)++].name : NULL;
}

static void write_period(uint64_t s, char out[ENVFILE_ALLOW])
{
    static const struct {
        uint64_t s;
        char sign;
    } units[] = {{86400, 'd'}, {3600, 'h'}, {60, 'm'}, {1, 's'}};
    unsigned i = 0;

    while (s % units[i].s)
        i++;
    snprintf(out, ENVFILE_ALLOW, "%llu%c", (unsigned long long)(s / units[i].s), units[i].sign);
}

static void write_number(const struct key *k, uint64_t n, char out[ENVFILE_ALLOW])
{
    if (k->kind == SWITCH)
        strcpy(out, n ? "yes" : "no");
    else if (is_time(k) && n)
        write_period(n, out);
    else
        snprintf(out, ENVFILE_ALLOW, "%llu%s", (unsigned long long)n,
                 k->kind == PAUSE && n ? "ms" : "");
}

bool envfile_value(const struct envfile *f, const char *key, char out[ENVFILE_ALLOW])
{
    const struct key *k = key_named(key);
    const char *at = (const char *)f + k->at;

    out[0] = '\0';
    if (k->kind == TEXT || k->kind == WORD || k->kind == NAMES)
        strcpy(out, at);
    else if (k->kind == YESNO)
        strcpy(out, *(const bool *)at ? "yes" : "no");
    else if (*(const uint64_t *)(const void *)at != ENVFILE_UNSAID)
        write_number(k, *(const uint64_t *)(const void *)at, out);
    return out[0] != '\0';
}

bool envfile_list_has(const char *list, const char *item)
{
    for (size_t n; list += strspn(list, ", "), n = strcspn(list, ", "); list += n)
        if (n == strlen(item) && !strncmp(list, item, n))
            return true;
    return false;
}

/* ---- the whole ---- */

static bool denies_what_it_allows(const struct envfile *f)
{
    char denied[ENVFILE_ALLOW], *rest = NULL;

    strcpy(denied, f->deny);
    for (char *w = strtok_r(denied, ", ", &rest); w; w = strtok_r(NULL, ", ", &rest))
        if (envfile_list_has(f->allow, w) || envfile_list_has(f->allow_replicas, w) ||
            envfile_list_has(f->allow_recover, w))
            return true;
    return false;
}

int envfile_check(const struct envfile *f, char *why, size_t cap)
{
    const char *bad = NULL;
    if (!f->name[0])
        bad = "the environment has no name: set `name`";
    else if (!f->leaves_nodes && boot_fault(f))
        bad = boot_fault(f);
    else if (!f->leaves_nodes && f->guests == 0 && !f->head)
        bad = "there is nothing to make: set `guests` to more than 0, or ask for a `head`";
    else if (f->max_memory && f->max_memory < envfile_memory(f))
        bad = "`max-memory` must not be less than `memory`";
    else if (f->spread && f->guests > ENVFILE_SPREAD)
        bad = "`spread` is for at most 16 guests";
    else if (!strcmp(f->protect, "yes") && has_writable_disk(f))
        bad = "the guests have writable disks, which need standby copies: set `protect = disks`";
    else if (f->witnesses[0] && !f->protect[0])
        bad = "`witnesses` is for a protected environment: set `protect`, too";
    else if (f->of_guests.choice[ENVFILE_PROTECTION].is_said && !f->protect[0])
        bad = "`protect-only` and `protect-without` are for a protected environment: set "
              "`protect`, too";
    else if (denies_what_it_allows(f))
        bad = "`deny` names a domain that the file also allows: remove one of them";
    if (!bad)
        return 0;
    return vi_fail(VI_EINVAL, why, cap, "%s", bad);
}

/* ---- reading ---- */

bool envfile_is_list(const char *key)
{
    const struct key *k = key_named(key);

    if (!k)
        return envfile_names_guests(key);
    return k->kind == DISK || k->kind == KEY_FILE || k->kind == SERVER || k->kind == NAMES;
}

/* A name in another encoding would not be found, and nobody would see why. */
static const char *unreadable(const struct config_value *v)
{
    for (const char *c = v->text; *c; c++)
        if ((unsigned char)*c < 0x20 || *c == 0x7f)
            return "has a character that can't be printed: remove it";
    if (!vi_text_is_utf8(v->text))
        return "has letters that are not in UTF-8: save the file in UTF-8";
    return NULL;
}

/* A file that says two things about one key is refused, because either may be meant. */
static int take_known(struct envfile *f, const struct key *k, const struct config_value *v,
                      char *why, size_t cap)
{
    unsigned *line = &f->line[k - keys];
    if (!*line || envfile_is_list(k->name)) {
        *line = *line ? *line : v->line;
        return envfile_set(f, v->key, v->text, why, cap);
    }

    struct envfile was = *f;
    int err = envfile_set(f, v->key, v->text, why, cap);
    if (!err && memcmp(&was, f, sizeof was))
        return vi_fail(VI_EINVAL, why, cap,
                       "`%s` is in line %u, too, with another value: remove one of them", v->key,
                       *line);
    return err;
}

/* Numbers may have a unit behind a blank. */
static bool needs_quotes(const struct key *k)
{
    return k->kind == TEXT || k->kind == HEAD || k->kind == CLOUD || k->kind == KEY_FILE ||
           (k->kind == DISK && k->at != ENVFILE_EMPTY);
}

static int take_value(void *arg, const struct config_value *v, char *why, size_t cap)
{
    struct envfile *f = arg;
    bool names_guests = envfile_names_guests(v->key);
    const struct key *k = names_guests ? NULL : find_key(v->key, why, cap);
    const char *bad = unreadable(v);
    if (!k && !names_guests)
        return VI_EINVAL;
    if (v->empty && k) /* leaves the default */
        return 0;
    if (bad)
        return vi_fail(VI_EINVAL, why, cap, "the value of `%.40s` %s", v->key, bad);
    if (names_guests)
        return envfile_guests_add(&f->of_guests, v->key, v->empty ? "" : v->text, v->line, why,
                                  cap);
    if ((v->list || v->further) && !envfile_is_list(v->key))
        return vi_fail(VI_EINVAL, why, cap, "`%.40s` is not a list: give it one value", v->key);
    if (v->plain && strchr(v->text, ' ') && needs_quotes(k))
        return vi_fail(VI_EINVAL, why, cap, "`%.60s` has blanks: put it between double quotes",
                       v->text);
    return take_known(f, k, v, why, cap);
}

static void print_note(void *out, const char *sentence)
{
    fprintf(out, "violin: warning: %s\n", sentence);
}

static int take_nothing(void *arg, const struct config_value *v, char *why, size_t cap)
{
    (void)arg;
    (void)v;
    (void)why;
    (void)cap;
    return 0;
}

void envfile_warn(const char *text, size_t len, const char *name, FILE *out)
{
    struct config_form form = {.name = name,
                               .arg = out,
                               .is_list = envfile_is_list,
                               .take = take_nothing,
                               .note = print_note};
    char why[400];
    if (len <= ENVFILE_MAX)
        (void)config_read(&form, text, len, why, sizeof why);
}

int envfile_parse(struct envfile *f, const char *text, size_t len, const char *name, char *why,
                  size_t cap)
{
    struct config_form form = {
        .name = name, .arg = f, .is_list = envfile_is_list, .take = take_value};
    char what[200];
    envfile_defaults(f);
    if (len > ENVFILE_MAX)
        return vi_fail(VI_EINVAL, why, cap,
                       "%s: this is not an environment: it is longer than %d bytes", name,
                       ENVFILE_MAX);
    if (config_read(&form, text, len, why, cap))
        return VI_EINVAL;

    f->source = name;
    f->leaves_nodes = !describes(f, OF_NODES);
    if (f->replicate == ENVFILE_UNSAID && describes(f, OF_REPLICAS))
        f->replicate = 1;
    if (envfile_check(f, what, sizeof what))
        return vi_fail(VI_EINVAL, why, cap, "%s: %s", name, what);
    return 0;
}
