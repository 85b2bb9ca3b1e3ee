/* The settings with which root allows the agent something. See config.h. */
#include "peer/common/config/internal.h"

#include <string.h>

#include "xen/allowed.h"

_Static_assert(CONFIG_LIST < ALLOWED_MAX && CONFIG_TEXT <= ALLOWED_TEXT, "a list must fit");

static void add_all(struct allowed_list *to, const struct config *c, const struct key *k)
{
    unsigned n;
    memcpy(&n, (const char *)c + k->count_at, sizeof n);
    for (size_t i = 0; i < n; i++)
        (void)allowed_add(to, config_text_of(c, k) + i * CONFIG_TEXT);
}

void config_allows(const struct config *c, const char *image_cache, struct allowed *out)
{
    memset(out, 0, sizeof *out);
    if (image_cache)
        (void)allowed_add(&out->image_dirs, image_cache);
    for (unsigned i = 0; config_key_at(i); i++) {
        const struct key *k = config_key_at(i);
        if (k->kind == LIST && allowed_list_named(out, k->name))
            add_all(allowed_list_named(out, k->name), c, k);
    }
    snprintf(out->vnc_listen, sizeof out->vnc_listen, "%s", c->vnc_listen);
    snprintf(out->disk_pool, sizeof out->disk_pool, "%s", c->disk_pool);
    out->disk_overcommit = (unsigned)c->disk_overcommit;
    out->simulated_pool_size = (unsigned)c->simulated_pool_size;
}
