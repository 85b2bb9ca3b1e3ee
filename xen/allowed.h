/* What root allows in violin.conf: the folders, scripts and programs that the agent may use for
 * guests. The agent reads them from that file itself, at its start and at each reload, and takes
 * them from nobody else. Pure. */
#ifndef XEN_ALLOWED_H
#define XEN_ALLOWED_H

#include <stdbool.h>

#define ALLOWED_MAX  33 /* a list of violin.conf, and the image cache */
#define ALLOWED_TEXT 256

struct allowed_list {
    unsigned n;
    char at[ALLOWED_MAX][ALLOWED_TEXT];
};

/* Each member is the setting of that name. */
struct allowed {
    struct allowed_list image_dirs; /* the image cache comes first */
    struct allowed_list disk_adopt, disk_shared, disk_scripts, disk_properties;
    struct allowed_list vif_scripts, lan_bridges;
    struct allowed_list boot_loaders;
    char vnc_listen[ALLOWED_TEXT];
    char disk_pool[ALLOWED_TEXT];
    unsigned disk_overcommit;
    unsigned simulated_pool_size;
};

bool allowed_has(const struct allowed_list *l, const char *value);
/* May this bridge be declared for an environment, by the n patterns of `lan-bridges`? Without any,
 * each one may. */
bool allowed_bridge(const char patterns[][ALLOWED_TEXT], unsigned n, const char *bridge);
/* False: the list is full, or the value too long. */
bool allowed_add(struct allowed_list *l, const char *value);
/* Fills out with pointers into the list, and returns how many there are. */
unsigned allowed_pointers(const struct allowed_list *l, const char *out[ALLOWED_MAX]);
/* The list of a setting such as "disk-adopt". NULL: there is no such list. */
struct allowed_list *allowed_list_named(struct allowed *a, const char *setting);

#endif
