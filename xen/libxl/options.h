/* What becomes of a guest's settings when it migrates.
 *
 * libxl describes a guest by a JSON configuration. options_table.c decides about each of its keys:
 *   - It is told otherwise: the description has a field for it, or it follows from one.
 *   - It is carried in the description's `options`, if it isn't libxl's default.
 *   - It is harmless: no guest notices that another host has another value.
 *   - It is refused, with the reason. So is a key that isn't in the table.
 * The destination checks `options` by the same table and writes the JSON itself, so that nothing
 * that another host wrote reaches libxl. Pure. */
#ifndef XEN_OPTIONS_H
#define XEN_OPTIONS_H

#include <jansson.h>

#include "xen/hypervisor.h"

/* Under this key, `xsdata` keeps the value of HV_OPTION_LEVEL for the guest's reboots. */
#define OPTION_LEVEL_KEY "violin-cpu-level"
/* Under these keys, it has the notes of own.c and slow.c for `xl save` and `xl migrate`. */
#define OPTION_OWN_KEY     "violin-own"
#define OPTION_SLOWED_KEY  "violin-slowed"
#define OPTION_LIMITED_KEY "violin-limited"

enum option_fate { OPTION_TOLD, OPTION_CARRIED, OPTION_HARMLESS, OPTION_REFUSED };

/* How a value stands in JSON, and then as text in `options`. */
enum option_form {
    OPTION_SWITCH,  /* "True" or "False": 1 or 0 */
    OPTION_TRUTH,   /* true or false: 1 or 0 */
    OPTION_NUMBER,  /* 48: 48 */
    OPTION_WORD,    /* "native": native; one of `words` */
    OPTION_WORDS,   /* ["pty", "none"]: pty,none; each is one of `words`, or `ok` */
    OPTION_TEXT,    /* "vweb": vweb; `ok` says what is valid */
    OPTION_NUMBERS, /* [0, 1, 2, 5]: 0-2,5 */
    /* [[0, 1], [0, 1], [4]]: 2x0-1/4, for each vCPU. `all` is each CPU of the host. */
    OPTION_CPUS,
    OPTION_BYTES, /* [1, 255]: 01ff; 16 of them */
    OPTION_CPUID, /* see options_cpuid.c */
    OPTION_STORE  /* {"vm-data/a": "b"}: a line vm-data/a=b for each */
};

struct option {
    const char *path; /* in the JSON; # stands for each element of a list */
    const char *name; /* for people and in `options`: as in xl.cfg(5), if it is there */
    enum option_fate fate;
    enum option_form form;
    /* Values as text, separated by spaces, that need no mention: libxl's defaults, and what the
     * description says. `#` is the number of the device. NULL: none. */
    const char *usual;
    bool open_for_hvm; /* without a mention, an HVM guest may get another value than the usual */
    const char *words;
    uint64_t least, most; /* OPTION_NUMBER, and each number of a list */
    bool (*ok)(const char *text);
    /* A host may get the guest without it: it then does what is right for most guests. */
    bool soft;
    /* HARMLESS and REFUSED: the reason. CARRIED: why another value than these can't be carried. */
    const char *why;
};

/* options_table.c. NULL: nobody has decided about this key. */
const struct option *option_at(const char *path);
/* The carried option with this name, of the guest (`list` NULL) or of one of its "nics" or
 * "disks". */
const struct option *option_named(const char *list, const char *name);
const struct option *option_refused(const char *list, const char *name);

/* options_value.c */
bool option_is_name(const char *text);
bool option_is_addresses(const char *text);
bool option_is_interface(const char *text);
bool option_is_keymap(const char *text);
bool option_is_boot(const char *text);
bool option_is_data(const char *text);
bool option_is_line(const char *text);
bool option_is_pygrub_argument(const char *text);
/* Is it the path of pygrub, as of any Xen's release or distribution? */
bool option_means_pygrub(const char *path);
/* Is it where Xen installs a file such as "boot/xen-shim"? */
bool option_means_of_xen(const char *path, const char *name);
/* Does this value need no mention? `number` is that of the device. */
bool option_usual(const struct option *o, const char *text, unsigned number);
/* `cpus` is how many CPUs this host has. Both fail if the value isn't valid. An option whose text
 * is empty isn't set. */
bool option_text(const struct option *o, const json_t *v, unsigned cpus, char *out, size_t cap);
json_t *option_json(const struct option *o, const char *text, unsigned cpus);

/* options_cpuid.c: the same for OPTION_CPUID */
bool option_cpuid_text(const json_t *v, char *out, size_t cap);
json_t *option_cpuid_json(const char *text);

/* options.c */
/* Fills out with the options of a guest whose configuration is `json`. Returns 0, or
 * VI_EUNSUPPORTED with an obstacle in o for each key that is refused. */
int options_take(const char *json, unsigned cpus, char out[HV_OPTIONS_MAX], struct obstacles *o);
/* The configuration that libxl shall read for a guest with this description: its type, its options,
 * and as many network cards and disks as it has. To be freed. NULL: why has the reason. */
char *options_give(const struct hv_description *d, unsigned cpus, char *why, size_t cap);
/* Did libxl read all that we have given it? An older libxl passes over keys that it doesn't know.
 */
bool options_read(const char *given, const char *read, char *why, size_t cap);
/* Copies the value of an option. False: the guest doesn't have it. */
bool options_value(const char *options, const char *name, char *out, size_t cap);

#endif
