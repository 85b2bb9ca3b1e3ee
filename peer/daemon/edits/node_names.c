/* Keeps the names of nodes, such as web-2, apart from those of all other guests of the domain. */
#include "peer/daemon/edits/internal.h"

#include <string.h>

#include "peer/daemon/core/rpc_check.h"
#include "peer/daemon/federation/abroad.h"
#include "peer/daemon/remote/remote.h"

static bool reserves(const struct env *e, const char *name)
{
    return (e->template.len || envs_owner(e)[0]) && grant_node_number(e->def.name, name) >= 0;
}

const struct env *edits_reserver_of(struct daemon *d, const struct env *own, const char *name)
{
    if (own && reserves(own, name))
        return own;

    for (const struct env *e = envs_first(d); e; e = envs_next(d, e))
        if (!e->removed && abroad_is_ours(d, e) && reserves(e, name))
            return e;
    return NULL;
}

/* ---- new nodes ---- */

/* The nodes that a call would make if they are missing. */
struct wanted {
    char env[DAEMON_NAME];
    uint64_t first, guests, head;
};

/* False: the call has its error. */
static bool read_wanted(struct rpc_call *call, const char *env_key, struct wanted *w)
{
    *w = (struct wanted){.guests = rpc_number(call, "guests"),
                         .first = rpc_number_or(call, "first", 1),
                         .head = rpc_flag(call, "head")};
    return rpc_copy_text(call, env_key, w->env, sizeof w->env);
}

static bool is_wanted(const struct wanted *w, int number)
{
    if (number <= 0)
        return number == 0 && w->head;
    return (uint64_t)number >= w->first && (uint64_t)number < w->first + w->guests;
}

static bool has_node(const struct roster *r, const struct env *e, int number)
{
    for (const struct roster_row *row = r->row; e && row < r->row + r->n_rows; row++)
        if (row->is.node == number + 1 && vi_id_equal(&row->is.env, &e->def.id))
            return true;
    return false;
}

/* Once an environment has a template, its guests of such names are nodes, even if a row doesn't
 * say so. The same holds for one that is being made. */
static bool may_be_node(const struct roster_row *row, const struct env *its)
{
    return row->is.node || its->template.len || !strcmp(row->is.state, "paused");
}

/* Another domain's guests have names of their own. */
static bool is_in_the_way(const struct roster *r, const struct roster_row *row,
                          const struct wanted *w)
{
    const struct env *its = envs_by_id(r->arg, &row->is.env);
    const int number = grant_node_number(w->env, row->is.name);

    return is_wanted(w, number) && vi_id_is_zero(&row->is.gone_to) && its && !its->removed &&
           abroad_is_ours(r->arg, its) &&
           (strcmp(its->def.name, w->env) != 0 || !may_be_node(row, its)) &&
           !has_node(r, envs_by_name(r->arg, w->env), number);
}

/* False: the call has its error. */
static bool are_free(const struct roster *r, const char *env_key)
{
    struct daemon *d = r->arg;
    struct wanted w;
    if (d->stopping)
        return rpc_refuse(r->call, VI_ECANCELED, "the peer has stopped");
    if (!read_wanted(r->call, env_key, &w))
        return false;

    for (const struct roster_row *row = r->row; row < r->row + r->n_rows; row++)
        if (is_in_the_way(r, row, &w))
            return rpc_refuse(r->call, VI_ESTATE,
                              "a new node needs the name `%s`, which belongs to a guest of %s on "
                              "%s: use `violin guest rename` for that one",
                              row->is.name, envs_by_id(d, &row->is.env)->def.name,
                              net_member_name(d, &r->host[row->host].id));
    return true;
}

static void on_roster_for_make(struct roster *r)
{
    if (are_free(r, "name"))
        rpc_pass_to(r->call, r->arg, provision_do_env_make);
}

static void on_roster_for_resize(struct roster *r)
{
    if (are_free(r, "env"))
        rpc_pass_to(r->call, r->arg, provision_do_env_resize);
}

static void ask(struct daemon *d, struct rpc_call *call, void (*then)(struct roster *r))
{
    if (rpc_keep_params(call) && !remote_ask_roster(d, &(struct roster_question){0}, then, call))
        rpc_error(call, VI_EAGAIN, "%s is busy: try again", d->me.name);
}

void edits_do_env_make(struct daemon *d, struct rpc_call *call)
{
    ask(d, call, on_roster_for_make);
}

void edits_do_env_resize(struct daemon *d, struct rpc_call *call)
{
    ask(d, call, on_roster_for_resize);
}
