/* Keeps a name to the guest that it means. Neither a visitor nor a guest that is only remembered
 * may hide one of that name on another host. */
#include "peer/daemon/remote/internal.h"

#include <stdio.h>
#include <string.h>

#include "peer/base/err.h"
#include "peer/daemon/core/rpc_check.h"

#define OF_A_GUEST "guest."

/* ---- other domains' guests and disks: see host/names.h ----
 *
 * Hosts answer a survey with all that has the name, and the asker drops what is another domain's.
 * So the rule also holds for trails, and for guests that are only arriving. */

static bool is_a_home(const struct daemon *d, const char *domain)
{
    for (const struct env *e = envs_first(d); e; e = envs_next(d, e))
        if (!strcmp(e->def.home, domain))
            return true;
    return false;
}

void roster_split_name(const struct daemon *d, struct roster_question *q)
{
    char *at = strrchr(q->name, '@');
    bool is_ours = at && !strcmp(at + 1, d->me.cert.domain);

    if (!at || at == q->name || (!is_ours && !is_a_home(d, at + 1)))
        return; /* `xl` allows an @ in a name */

    _Static_assert(sizeof q->home >= ENV_DOMAIN_MAX, "a domain's name fits");
    strcpy(q->home, is_ours ? "" : at + 1);
    *at = '\0';
}

const char *roster_home_of(const struct daemon *d, const struct roster_entry *e)
{
    const struct env *env = envs_by_id(d, &e->env);

    return envs_is_foreign(d, env) && !e->is_hosts_own ? env->def.home : NULL;
}

void roster_drop_namesakes(struct roster *r)
{
    const char *wanted = r->question.home[0] ? r->question.home : NULL;
    unsigned n = 0;

    for (const struct roster_row *row = r->row; row < r->row + r->n_rows; row++) {
        bool is_found_by_name = r->question.name[0] && !strcmp(row->is.name, r->question.name);
        const char *home = is_found_by_name ? roster_home_of(r->arg, &row->is) : NULL;

        if (!is_found_by_name || host_same_home(home, wanted))
            r->row[n++] = *row;
        else if (!wanted)
            strcpy(r->namesakes_home, home);
    }
    r->n_rows = n;
}

/* ---- guests that are only remembered ----
 *
 * A command searches other hosts only after VI_ENOTFOUND. So before a method acts on a remembered
 * guest by its name, the rosters are asked. The name then means the same guest as for `locate`. */

static bool is_only_remembered(const struct daemon *d, const char *name, struct found_guest *g)
{
    return !host_guests_unknown(d) && host_find_by_name(d, name, g) && found_is_left_to_xl(g) &&
           host_name_means(d, name, g->name, NULL);
}

static void on_roster(struct roster *r)
{
    struct daemon *d = r->arg;
    struct found_guest g;

    if (!r->n_rows || !is_only_remembered(d, r->question.name, &g)) {
        rpc_checked(r->call, d);
        return;
    }

    rpc_error_for(r->call, VI_GUEST_NOT_HERE, VI_ENOTFOUND,
                  "%s is on %s. For the guest of that name that %s remembers, use its UUID: %s",
                  g.name, net_member_name(d, &r->host[r->row[0].host].id), d->me.name,
                  UUID_TEXT_OF(&g.uuid));
}

bool remote_check_namesake(struct daemon *d, struct rpc_call *call, const struct rpc_entry *e)
{
    struct roster_question q = {0};
    struct found_guest g;

    if (!(e->access & RPC_GUESTS) || strncmp(e->name, OF_A_GUEST, strlen(OF_A_GUEST)) != 0)
        return false;
    if (!is_only_remembered(d, rpc_text(call, "guest"), &g))
        return false;

    snprintf(q.name, sizeof q.name, "%s", g.name);
    if (!remote_ask_roster(d, &q, on_roster, call))
        rpc_busy(call);
    return true;
}
