/* One value of a guest's settings: from libxl's JSON to the text that hosts exchange, and back. */
#include <fnmatch.h>
#include <inttypes.h>
#include <jansson.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "peer/base/array.h"
#include "peer/base/file.h"
#include "peer/base/text.h"
#include "xen/libxl/options.h"

#define BITS   4096 /* no set has a number above 4095 */
#define DIGITS "0123456789"

/* ---- texts that are valid */

static bool only(const char *text, size_t most, const char *allowed)
{
    size_t n = strlen(text);
    return n > 0 && n <= most && strspn(text, allowed) == n;
}

#define LETTERS  "abcdefghijklmnopqrstuvwxyz"
#define CAPITALS "ABCDEFGHIJKLMNOPQRSTUVWXYZ"
#define NAMES    LETTERS CAPITALS DIGITS "_.-"

bool option_is_name(const char *text)
{
    return only(text, 63, NAMES) && text[0] != '.' && text[0] != '-';
}

/* The addresses go into commands of the host's scripts. */
bool option_is_addresses(const char *text)
{
    return only(text, 160, DIGITS "abcdefABCDEF.:/ ");
}

/* Names that Linux, udev, systemd, Xen or other programs give to interfaces begin with one of
 * these. A number follows, and perhaps more after a dash. */
static const char *const numbered[] = {
    "lo",     "eth",     "wlan",    "wwan", "ib",     "usb",    "br",     "xenbr", "virbr",
    "docker", "veth",    "tun",     "tap",  "wg",     "ppp",    "bond",   "team",  "dummy",
    "ovs",    "vlan",    "vif",     "gre",  "gretap", "sit",    "ip6tnl", "tunl",  "ipvlan",
    "ipvtap", "macvlan", "macvtap", "xapi", "vxlan",  "geneve", "ifb",    "vrf"};

/* Such as enp3s0, eno1 and wlx001122334455: the kind of the interface, and where it is. */
static bool is_udev_name(const char *text)
{
    static const char *const kinds[] = {"en", "ib", "sl", "wl", "ww"};
    for (size_t i = 0; i < ARRAY_SIZE(kinds); i++)
        if (strncmp(text, kinds[i], 2) == 0 && text[2] && strchr("abcopsvxPX", text[2]) &&
            text[3] && strchr(text[2] == 'x' ? DIGITS "abcdef" : DIGITS, text[3]))
            return true;
    return false;
}

/* Another host chooses this name. It must not be taken for an interface of this host, for example
 * by rules of a firewall. */
bool option_is_interface(const char *text)
{
    if (!option_is_name(text) || strlen(text) > 15 || strncmp(text, "vi-", 3) == 0 ||
        is_udev_name(text))
        return false;
    for (size_t i = 0; i < ARRAY_SIZE(numbered); i++) {
        size_t n = strlen(numbered[i]);
        if (strncmp(text, numbered[i], n) == 0) {
            const char *rest = text + n + strspn(text + n, DIGITS ".");
            if (!*rest || (*rest == '-' && rest > text + n))
                return false;
        }
    }
    return true;
}

bool option_is_keymap(const char *text)
{
    return only(text, 15, LETTERS "-");
}

bool option_is_boot(const char *text)
{
    return only(text, 4, "abcdn");
}

/* A path below vm-data that xenstore accepts. */
bool option_is_data(const char *text)
{
    size_t n = strlen(text);
    return strncmp(text, "vm-data/", 8) == 0 && n > 8 &&
           only(text, 128, LETTERS CAPITALS DIGITS "_-@/") && !strstr(text, "//") &&
           text[n - 1] != '/';
}

bool option_is_line(const char *text)
{
    return text[0] && strlen(text) < 256 && vi_text_is_printable(text);
}

/* These only choose what to boot from the guest's own disk. Others name files or users of the
 * host. */
bool option_is_pygrub_argument(const char *text)
{
    const size_t entry = strlen("--entry="), offset = strlen("--offset=");
    const char *file = strchr(text, '=');

    /* These files are in the guest's own disk. */
    if (!strncmp(text, "--kernel=", strlen("--kernel=")) ||
        !strncmp(text, "--ramdisk=", strlen("--ramdisk=")))
        return only(file + 1, 100, NAMES "/+");

    return strcmp(text, "-q") == 0 || strcmp(text, "--quiet") == 0 ||
           (strncmp(text, "--entry=", entry) == 0 && only(text + entry, 100, NAMES " /()+")) ||
           (strncmp(text, "--offset=", offset) == 0 && only(text + offset, 18, DIGITS));
}

bool option_means_pygrub(const char *path)
{
    const char *slash = strrchr(path, '/');

    return strcmp(slash ? slash + 1 : path, "pygrub") == 0;
}

bool option_means_of_xen(const char *path, const char *name)
{
    static const char *const folders[] = {"/usr/lib*/xen*", "/usr/local/lib*/xen*"};

    for (size_t i = 0; i < ARRAY_SIZE(folders); i++) {
        if (fnmatch(PATH_OF("%s/%s", folders[i], name), path, FNM_PATHNAME) == 0)
            return true;
    }
    return false;
}

static bool in_words(const char *words, const char *text)
{
    size_t n = strlen(text);
    for (const char *at = words; at && n;) {
        if (strncmp(at, text, n) == 0 && (at[n] == ' ' || at[n] == '\0'))
            return true;
        at = strchr(at, ' ');
        if (at)
            at++;
    }
    return false;
}

bool option_usual(const struct option *o, const char *text, unsigned number)
{
    char own[12];
    snprintf(own, sizeof own, "%u", number);
    return in_words(o->usual, text) ||
           (o->usual && strcmp(o->usual, "#") == 0 && strcmp(own, text) == 0);
}

/* ---- sets of numbers: 0-3,8 */

struct set {
    uint8_t bits[BITS / 8];
    unsigned n;
};

static bool has(const struct set *s, unsigned i)
{
    return s->bits[i / 8] & 1u << i % 8;
}

static bool add(struct set *s, uint64_t i)
{
    if (i >= BITS || has(s, (unsigned)i))
        return false;
    s->bits[i / 8] |= (uint8_t)(1u << i % 8);
    s->n++;
    return true;
}

static bool set_of_json(struct set *s, const json_t *v)
{
    size_t i;
    json_t *e;
    memset(s, 0, sizeof *s);
    json_array_foreach(v, i, e) if (!json_is_integer(e) || json_integer_value(e) < 0 ||
                                    !add(s, (uint64_t)json_integer_value(e))) return false;
    return s->n > 0;
}

static bool covers(const struct set *s, unsigned n)
{
    for (unsigned i = 0; i < n; i++)
        if (!has(s, i))
            return false;
    return n > 0;
}

static void say_set(const struct set *s, char *out, size_t cap)
{
    out[0] = '\0';
    for (unsigned i = 0; i < BITS; i++) {
        unsigned from = i;
        if (!has(s, i))
            continue;
        while (i + 1 < BITS && has(s, i + 1))
            i++;
        vi_text_item(out, cap, ",", i > from ? "%u-%u" : "%u", from, i);
    }
}

/* Reads a number without a sign or leading zeros. NULL: there is none, or it is too large. */
static const char *read_number(const char *text, uint64_t most, uint64_t *out)
{
    size_t n = strspn(text, DIGITS);
    if (n == 0 || n > 18 || (n > 1 && text[0] == '0'))
        return NULL;
    *out = strtoull(text, NULL, 10);
    return *out <= most ? text + n : NULL;
}

/* Numbers must increase. Returns what follows the set, or NULL. */
static const char *read_set(struct set *s, const char *text, uint64_t most)
{
    uint64_t from, to, next = 0;
    memset(s, 0, sizeof *s);
    do {
        text = read_number(text + (*text == ','), most, &from);
        if (!text || from < next)
            return NULL;
        to = from;
        if (*text == '-' && (!(text = read_number(text + 1, most, &to)) || to <= from))
            return NULL;
        for (uint64_t i = from; i <= to; i++)
            (void)add(s, i);
        next = to + 2; /* otherwise it would be one range */
    } while (*text == ',');
    return text;
}

static json_t *json_of_set(const struct set *s)
{
    json_t *list = json_array();
    for (unsigned i = 0; i < BITS; i++)
        if (has(s, i))
            json_array_append_new(list, json_integer(i));
    return list;
}

/* ---- the CPUs of each vCPU: 2x0-1/4/all */

#define VCPUS_MOST 128

/* Adds COUNTxSET. False: there is no room. */
static bool say_cpus(char *out, size_t cap, unsigned count, const char *set)
{
    return count > 1 ? vi_text_item(out, cap, "/", "%ux%s", count, set)
                     : vi_text_item(out, cap, "/", "%s", set);
}

/* "" if no vCPU is kept from a CPU. */
static bool text_of_cpus(const json_t *v, unsigned cpus, char *out, size_t cap)
{
    char set[256], before[256] = "";
    unsigned count = 0;
    bool kept = false, fits = true;
    size_t i;
    json_t *e;
    out[0] = '\0';
    json_array_foreach(v, i, e)
    {
        struct set s;
        bool any = json_is_array(e) && json_array_size(e) == 0;
        if (!any && !set_of_json(&s, e))
            return false;
        any = any || covers(&s, cpus);
        kept |= !any;
        if (any)
            snprintf(set, sizeof set, "all");
        else
            say_set(&s, set, sizeof set);
        if (strlen(set) + 12 > sizeof set)
            return false;
        if (count && strcmp(set, before) != 0) {
            fits &= say_cpus(out, cap, count, before);
            count = 0;
        }
        count++;
        memcpy(before, set, sizeof before);
    }
    if (count)
        fits &= say_cpus(out, cap, count, before);
    if (!kept)
        out[0] = '\0';
    return fits;
}

static json_t *json_of_cpus(const char *text, uint64_t most, unsigned cpus)
{
    json_t *list = json_array();
    bool good = true;
    while (good) {
        const char *x = strpbrk(text, "x/");
        uint64_t count = 1;
        struct set s;
        if (x && *x == 'x')
            good = read_number(text, VCPUS_MOST, &count) == x && count > 1;
        text = x && *x == 'x' ? x + 1 : text;
        if (strncmp(text, "all", 3) == 0) {
            memset(&s, 0, sizeof s);
            for (unsigned i = 0; i < cpus; i++)
                (void)add(&s, i);
            text += 3;
        } else if (good) {
            text = read_set(&s, text, most);
        }
        good = good && text && (*text == '/' || *text == '\0') &&
               json_array_size(list) + count <= VCPUS_MOST;
        for (uint64_t i = 0; good && i < count; i++)
            json_array_append_new(list, json_of_set(&s));
        if (!good || *text == '\0')
            break;
        text++;
    }
    if (good)
        return list;
    json_decref(list);
    return NULL;
}

/* ---- other lists */

static bool text_of_words(const json_t *v, char *out, size_t cap)
{
    size_t i;
    json_t *e;
    out[0] = '\0';
    json_array_foreach(v, i, e)
    {
        if (!json_is_string(e) || !vi_text_item(out, cap, ",", "%s", json_string_value(e)))
            return false;
    }
    return out[0] != '\0';
}

static json_t *json_of_words(const struct option *o, const char *text)
{
    json_t *list = json_array();
    for (;;) {
        size_t n = strcspn(text, ",");
        char word[128];
        if (n >= sizeof word || json_array_size(list) >= 8)
            break;
        memcpy(word, text, n);
        word[n] = '\0';
        if (!(o->ok ? o->ok(word) : in_words(o->words, word)))
            break;
        json_array_append_new(list, json_string(word));
        if (!text[n])
            return list;
        text += n + 1;
    }
    json_decref(list);
    return NULL;
}

#define BYTES 16

static bool text_of_bytes(const json_t *v, char *out, size_t cap)
{
    size_t i;
    json_t *e;
    if (json_array_size(v) != BYTES || cap <= 2 * BYTES)
        return false;
    json_array_foreach(v, i, e)
    {
        json_int_t b = json_is_integer(e) ? json_integer_value(e) : -1;
        if (b < 0 || b > 255)
            return false;
        snprintf(out + 2 * i, 3, "%02x", (unsigned)b);
    }
    return true;
}

static json_t *json_of_bytes(const char *text)
{
    json_t *list;
    if (strlen(text) != 2 * BYTES || strspn(text, DIGITS "abcdef") != 2 * BYTES)
        return NULL;
    list = json_array();
    for (unsigned i = 0; i < BYTES; i++) {
        char one[3] = {text[2 * i], text[2 * i + 1], '\0'};
        json_array_append_new(list, json_integer((json_int_t)strtoul(one, NULL, 16)));
    }
    return list;
}

/* ---- any value */

static bool copy(char *out, size_t cap, const char *text)
{
    return text && snprintf(out, cap, "%s", text) < (int)cap;
}

bool option_text(const struct option *o, const json_t *v, unsigned cpus, char *out, size_t cap)
{
    const char *word = json_string_value(v);
    struct set s;
    switch (o->form) {
    case OPTION_SWITCH:
        return word && (strcmp(word, "True") == 0 || strcmp(word, "False") == 0) &&
               copy(out, cap, word[0] == 'T' ? "1" : "0");
    case OPTION_TRUTH: return json_is_boolean(v) && copy(out, cap, json_is_true(v) ? "1" : "0");
    case OPTION_NUMBER:
        return json_is_integer(v) && json_integer_value(v) >= 0 &&
               snprintf(out, cap, "%" JSON_INTEGER_FORMAT, json_integer_value(v)) < (int)cap;
    case OPTION_WORD:
    case OPTION_TEXT: return copy(out, cap, word);
    case OPTION_WORDS: return text_of_words(v, out, cap);
    case OPTION_NUMBERS:
        if (!set_of_json(&s, v))
            return false;
        say_set(&s, out, cap);
        return strlen(out) + 1 < cap;
    case OPTION_CPUS: return text_of_cpus(v, cpus, out, cap);
    case OPTION_BYTES: return text_of_bytes(v, out, cap);
    case OPTION_CPUID: return option_cpuid_text(v, out, cap);
    case OPTION_STORE: break; /* its lines are options of their own */
    }
    return false;
}

json_t *option_json(const struct option *o, const char *text, unsigned cpus)
{
    bool on = strcmp(text, "1") == 0, whole;
    uint64_t number;
    const char *end;
    struct set s;
    switch (o->form) {
    case OPTION_SWITCH:
        return on || strcmp(text, "0") == 0 ? json_string(on ? "True" : "False") : NULL;
    case OPTION_TRUTH: return on || strcmp(text, "0") == 0 ? json_boolean(on) : NULL;
    case OPTION_NUMBER:
        end = read_number(text, o->most, &number);
        return end && !*end && number >= o->least ? json_integer((json_int_t)number) : NULL;
    case OPTION_WORD: return in_words(o->words, text) ? json_string(text) : NULL;
    case OPTION_TEXT: return o->ok(text) ? json_string(text) : NULL;
    case OPTION_WORDS: return json_of_words(o, text);
    case OPTION_NUMBERS:
        end = read_set(&s, text, o->most);
        whole = end && !*end;
        return whole ? json_of_set(&s) : NULL;
    case OPTION_CPUS: return json_of_cpus(text, o->most, cpus);
    case OPTION_BYTES: return json_of_bytes(text);
    case OPTION_CPUID: return option_cpuid_json(text);
    case OPTION_STORE: return json_string(text);
    }
    return NULL;
}
