/* Runs LVM's programs so that they read no guest's disk. Any thread may call these.
 *
 * By default LVM reads every device. It would wait for one that is suspended or holds, and would
 * take a volume group on a guest's disk for a namesake of the host's. */
#ifndef XEN_DISK_LVM_H
#define XEN_DISK_LVM_H

#include "xen/disks/kernel/tool.h"
#include "xen/disks/pool/lvm_parse.h"

struct lvm_command {
    const char *const *words;
    const char *settings; /* as --config takes them, but no filter; may be NULL */
    const char *group;    /* NULL: the last word names it */
};

#define LVM_COMMAND(...) ((struct lvm_command){.words = TOOL_WORDS(__VA_ARGS__)})

/* As tool_run(). */
int lvm_run(struct lvm_command command, char *out, size_t size, char *why, size_t cap);
/* The operator's. They are read anew when their files have changed, and with `anew`. */
struct lvm_settings lvm_settings(bool anew);

#endif
