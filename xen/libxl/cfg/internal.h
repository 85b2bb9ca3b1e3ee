/* What the files of cfg/ share. A function that returns false has set the refusal. */
#ifndef XEN_CFG_INTERNAL_H
#define XEN_CFG_INTERNAL_H

#include "xen/libxl/cfg/cfg.h"
#include "xen/libxl/options.h"

#define CFG_SETTINGS 128
#define CFG_ITEMS    128 /* of one list */
#define CFG_KEY      48
#define CFG_VALUE    600
#define CFG_SCREENS  4
#define CFG_VIRIDIAN 13

struct cfg_item {
    char *text; /* shorter than CFG_VALUE */
    unsigned line;
};

struct cfg_setting {
    char key[CFG_KEY];
    unsigned line, n;
    bool is_list, taken;
    unsigned odd_line; /* has a character that isn't printable ASCII, which became `?`; 0: none */
    struct cfg_item item[CFG_ITEMS];
};

struct cfg_reading {
    struct cfg_guest *guest;
    struct objections *found;
    unsigned cpus;

    unsigned n;
    struct cfg_setting setting[CFG_SETTINGS];
    size_t used;
    char texts[2 * XL_FILE_SIZE];
};

/* A device that options belong to. */
struct cfg_device {
    const char *list, *name; /* such as "nics" and "vif" */
    unsigned number, line;
};

/* syntax.c */
bool cfg_parse(struct cfg_reading *r, const char *text);
/* NULL: the text lacks it. */
struct cfg_setting *cfg_find(struct cfg_reading *r, const char *key);
/* The same, and marks the setting as read. */
struct cfg_setting *cfg_take(struct cfg_reading *r, const char *key);
/* The same, but a list in place of one value, or the reverse, is passed over as in xl. */
struct cfg_setting *cfg_take_as(struct cfg_reading *r, const char *key, bool is_list);
/* In decimal, octal or hexadecimal, as xl reads it. It sets no refusal. */
bool cfg_number(const char *text, long long *out);

/* read_devices.c */
bool cfg_read_devices(struct cfg_reading *r);
bool cfg_set_place(struct cfg_reading *r, struct cfg_place *p, const char *text, unsigned line);

/* read_options.c */
extern const char *const cfg_viridian[CFG_VIRIDIAN];
/* xl has it in MiB, and libxl in KiB. */
bool cfg_is_in_mib(const char *name);
/* `of` has no list for an option of the guest itself. */
bool cfg_add_option(struct cfg_reading *r, struct cfg_device of, const char *name,
                    const char *value);
/* Warns of a name that xl ignores. Returns true. */
bool cfg_pass_over(struct cfg_reading *r, unsigned line, const char *name);
bool cfg_read_option(struct cfg_reading *r, const struct cfg_setting *s);

#endif
