/* A guest's description in the syntax of xl.cfg(5), for people who create or edit a guest. Pure.
 *
 * A text can only say what a description can, so the table of ../options.h decides about each
 * setting, as for a guest that arrives. Paths and bridges are only read: the caller finds out what
 * they mean. libxl never gets the text. */
#ifndef XEN_CFG_H
#define XEN_CFG_H

#include "peer/base/objections.h"
#include "xen/xl_file.h"

#define CFG_PLACE 256
#define CFG_NO_NAME                                                                                \
    "`%.70s` is not a guest's name: use up to 63 letters, digits, `_`, `.`, `+` and `-`"

/* A path, the name of an image or disk, or a bridge. */
struct cfg_place {
    char text[CFG_PLACE];   /* "": there is none */
    char note[HV_NAME_MAX]; /* written as a comment */
    unsigned line;
    bool qcow2, no_discard;
    bool is_default; /* The interface names no bridge, so `text` is libxl's, and xl.conf may differ.
                      */
};

struct cfg_guest {
    /* After reading, it lacks what the places stand for. A UUID or MAC address is zero if the text
     * has none. */
    struct hv_description is;
    struct cfg_place kernel, ramdisk, disk[HV_DISKS_MAX], bridge[HV_VIFS_MAX];
    unsigned name_line, uuid_line;
};

/* cpus: of the guest's host. False: found->refusal has the reason, which begins with its line. */
bool cfg_read(struct cfg_guest *out, const char *text, unsigned cpus, struct objections *found);
/* False: the text would be too long. */
bool cfg_write(const struct cfg_guest *g, char out[XL_FILE_SIZE]);

/* Gives `to` those options of `from` that no text shows. False: there is no space. */
bool cfg_keep_unshown(char to[HV_OPTIONS_MAX], const char *from);
/* Has it an option of this name, be it of the guest or of a device? */
bool cfg_has_option(const char *options, const char *name);

/* Sets found->refusal unless it has one, and returns false. line: 0 if there is none. */
__attribute__((format(printf, 3, 4))) bool cfg_refuse(struct objections *found, unsigned line,
                                                      const char *fmt, ...);

#endif
