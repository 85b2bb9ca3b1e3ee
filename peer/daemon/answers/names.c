/* Finds out what a name that a person has typed stands for. A guest, an environment and a host may
 * share one. */
#include "peer/daemon/answers/internal.h"

#include <string.h>

#include "peer/base/err.h"

static const struct {
    const char *prefix, *what;
    unsigned means;
} kinds[] = {{"guest:", "a guest", DAEMON_IS_GUEST},
             {"env:", "an environment", DAEMON_IS_ENV},
             {"host:", "a host", DAEMON_IS_HOST}};

static bool is_host(struct daemon *d, const char *name)
{
    struct gossip_member m;
    struct vi_id wanted;
    bool by_id = vi_id_parse(&wanted, name) == 0;
    size_t pos = 0;
    if (!strcmp(name, d->me.name))
        return true;
    while (gossip_member_next(d->gossip, &pos, &m))
        if (by_id ? vi_id_equal(&m.id, &wanted) : !strcmp(m.name, name))
            return true;
    return false;
}

unsigned answers_name_means(struct daemon *d, const char *text, const char **name)
{
    const struct hv_guest *g;
    unsigned means;
    *name = text;
    for (unsigned i = 0; i < 3; i++)
        if (!strncmp(text, kinds[i].prefix, strlen(kinds[i].prefix))) {
            *name = text + strlen(kinds[i].prefix);
            return kinds[i].means;
        }
    g = host_guest_named(d, text);
    means = (g && envs_of_guest(d, g) ? DAEMON_IS_GUEST : 0U) |
            (envs_by_name(d, text) ? DAEMON_IS_ENV : 0U) | (is_host(d, text) ? DAEMON_IS_HOST : 0U);
    return means || !g ? means : DAEMON_IS_GUEST; /* an unmanaged one makes no name ambiguous */
}

void answers_name_ambiguous(struct rpc_call *call, const char *name, unsigned means)
{
    unsigned first = means & 1 ? 0 : 1, last = means & 4 ? 2 : 1;
    rpc_error(call, VI_EEXIST, "`%s` is %s%s%s and %s: use %s%s%s%s%s or %s%s", name,
              kinds[first].what, means == 7 ? ", " : "", means == 7 ? kinds[1].what : "",
              kinds[last].what, kinds[first].prefix, name, means == 7 ? ", " : "",
              means == 7 ? kinds[1].prefix : "", means == 7 ? name : "", kinds[last].prefix, name);
}
