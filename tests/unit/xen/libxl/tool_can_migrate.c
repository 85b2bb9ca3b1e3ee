/* can_migrate FILE.json…: each file is a guest's configuration as libxl writes it, such as `config`
 * of `xl list -l`. Prints `NAME: live`, `NAME: live if its kernel allows` (PV) or `NAME: stays:
 * REASONS`, for two equal hosts whose operator has allowed what `violin guests` asks for. It needs
 * no Xen: see two_hosts.h.
 */
#include <jansson.h>

#include "tests/unit/xen/libxl/two_hosts.h"

/* Also takes what `xl list -l NAME` and `xl create --dryrun` print. NULL: it isn't JSON. */
static char *read_config(const char *path)
{
    json_t *all = json_load_file(path, 0, NULL);
    json_t *guest = json_is_array(all) ? json_array_get(all, 0) : all;
    json_t *config = json_object_get(guest, "config");
    char *text = guest ? json_dumps(config ? config : guest, 0) : NULL;

    json_decref(all);
    return text;
}

static void judge(struct two_hosts *t, libxl_domain_config *c)
{
    start_guest(t, c);
    if (allow_all(t, c) && offer(t, c))
        printf("%s: %s\n", c->c_info.name,
               backend_needs_scanning(t->from, t->description.type) ? "live if its kernel allows"
                                                                    : "live");
    else
        printf("%s: stays: %s\n", c->c_info.name, t->reasons);
}

static bool judge_file(const char *path)
{
    struct two_hosts *t = two_hosts_open();
    char *json = read_config(path);
    libxl_domain_config c;
    bool good;

    libxl_domain_config_init(&c);
    good = json && libxl_domain_config_from_json(t->from->ctx, &c, json) == 0 && c.c_info.name;
    if (good)
        judge(t, &c);
    else
        fprintf(stderr, "can_migrate: %s is not a guest's configuration in libxl's JSON\n", path);

    libxl_domain_config_dispose(&c);
    free(json);
    two_hosts_close(t);
    return good;
}

int main(int argc, char **argv)
{
    int status = 0;

    if (argc < 2) {
        fprintf(stderr, "use: can_migrate FILE.json…\n");
        return 2;
    }
    for (int i = 1; i < argc; i++)
        status |= !judge_file(argv[i]);
    return status;
}
