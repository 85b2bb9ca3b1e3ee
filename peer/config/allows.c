/* The settings with which root allows the agent something. See config.h. */
#include "peer/config/config.h"

#include <string.h>

#include "xen/allowed.h"

_Static_assert(CONFIG_LIST < ALLOWED_MAX && CONFIG_TEXT <= ALLOWED_TEXT, "a list must fit");

static void add_all(struct allowed_list *to, const char from[][CONFIG_TEXT], unsigned n)
{
    for (unsigned i = 0; i < n; i++)
        (void)allowed_add(to, from[i]);
}

void config_allows(const struct config *c, const char *image_cache, struct allowed *out)
{
    memset(out, 0, sizeof *out);
    if (image_cache)
        (void)allowed_add(&out->image_dirs, image_cache);
    add_all(&out->image_dirs, c->image_dirs, c->n_image_dirs);
    add_all(&out->disk_adopt, c->disk_adopt, c->n_disk_adopt);
    add_all(&out->disk_shared, c->disk_shared, c->n_disk_shared);
    add_all(&out->disk_scripts, c->disk_scripts, c->n_disk_scripts);
    add_all(&out->vif_scripts, c->vif_scripts, c->n_vif_scripts);
    add_all(&out->lan_bridges, c->lan_bridges, c->n_lan_bridges);
    add_all(&out->boot_loaders, c->boot_loaders, c->n_boot_loaders);
    snprintf(out->vnc_listen, sizeof out->vnc_listen, "%s", c->vnc_listen);
}
