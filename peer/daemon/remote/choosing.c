/* See choosing.h. */
#include "peer/daemon/remote/choosing.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "peer/daemon/core/rpc_check.h"
#include "peer/daemon/federation/abroad.h"
#include "peer/daemon/remote/remote.h"

struct choosing {
    struct rpc_call *call;
    remote_chosen *then;
    char env[ENV_NAME_MAX];
    struct guest_choice present;
    enum choice_kind kind;
    unsigned n;
    char name[CHOICE_GUESTS][HV_NAME_MAX];
};

/* ---- the parameters; false: the call has its error ---- */

static bool read_names(struct choosing *x, enum choice_kind kind)
{
    struct vi_reader r;
    if (!rpc_param(x->call, choice_word(kind), &r))
        return true;
    if (x->kind != CHOICE_ALL)
        return rpc_refuse(x->call, VI_EINVAL, "give either `only` or `without`");

    x->kind = kind;
    x->n = vi_read_array(&r, CHOICE_GUESTS);
    for (unsigned i = 0; i < x->n; i++)
        vi_read_cstr(&r, x->name[i], sizeof x->name[i]);
    return (!r.err && x->n) ||
           rpc_refuse(x->call, VI_EINVAL, "`%s` must be an array of 1 to %d guests",
                      choice_word(kind), CHOICE_GUESTS);
}

static bool read_params(struct choosing *x, uint64_t *all)
{
    *all = rpc_flag(x->call, "all");
    if (!read_names(x, CHOICE_ONLY) || !read_names(x, CHOICE_WITHOUT))
        return false;
    return !*all || !x->n ||
           rpc_refuse(x->call, VI_EINVAL, "give either `all` or `%s`", choice_word(x->kind));
}

/* ---- finding the guests ---- */

/* Returns how many different guests have that name or UUID: 0, 1, or 2 for several. */
static unsigned find_in_roster(const struct roster *r, const struct vi_id *uuid, const char *name,
                               struct chosen_guest *out)
{
    const struct roster_entry *found = NULL;

    for (const struct roster_row *row = r->row; row < r->row + r->n_rows; row++) {
        bool is_there = vi_id_equal(&row->is.env, &r->question.env) &&
                        (vi_id_is_zero(&row->is.gone_to) || row->in_transit);
        if (!is_there || !(uuid ? vi_id_equal(uuid, &row->is.id) : !strcmp(name, row->is.name)))
            continue;
        if (found && !vi_id_equal(&found->id, &row->is.id))
            return 2;
        found = &row->is;
    }

    if (found)
        *out = chosen_guest_of(&found->id, found->name);
    return found != NULL;
}

static bool refuse_unknown(const struct choosing *x, const struct roster *r, const char *name)
{
    const struct roster_host *silent = roster_first_missing(r);

    if (silent)
        return rpc_refuse_for(x->call, VI_HOST_SILENT, VI_ENOTFOUND,
                              "%s has no guest `%s`, unless it is on %s, which %s", x->env, name,
                              ROSTER_HOST_NAME(r, silent), roster_reply_text(silent->reply));
    return rpc_refuse_for(x->call, VI_GUEST_NOT_HERE, VI_ENOTFOUND,
                          "%s has no guest `%s`: `violin guests --all` shows them", x->env, name);
}

/* r: NULL if no roster can be had. False: the call has its error. */
static bool find_guest(const struct choosing *x, const struct roster *r, const char *text,
                       struct chosen_guest *out)
{
    if (chosen_token_read(out, text))
        return true;

    struct vi_id id;
    const struct vi_id *uuid = vi_id_parse(&id, text) ? NULL : &id;
    const char *name = uuid ? NULL : text;
    unsigned found = r ? find_in_roster(r, uuid, name, out) : 0;
    if (found)
        return found == 1 ||
               rpc_refuse_for(x->call, VI_SEVERAL_HOSTS, VI_EEXIST,
                              "several guests of %s are called `%s`: give a UUID", x->env, text);

    int place = choice_find(&x->present, uuid, name);
    *out = place >= 0 ? x->present.guest[place] : chosen_guest_of(uuid, name);
    return place >= 0 || !r || refuse_unknown(x, r, text);
}

static void conclude(struct daemon *d, const struct choosing *x, const struct roster *r)
{
    struct guest_choice chosen = {.kind = x->kind};
    struct chosen_guest g;

    for (unsigned i = 0; i < x->n; i++) {
        if (!find_guest(x, r, x->name[i], &g))
            return;
        choice_add(&chosen, g);
    }
    x->then(d, x->call, &chosen);
}

static void on_roster(struct roster *r)
{
    struct choosing *x = r->call;
    struct daemon *d = r->arg;

    if (d->stopping)
        rpc_error(x->call, VI_ECANCELED, "the peer is stopping");
    else
        conclude(d, x, r);
    free(x);
}

static void ask_hosts(struct daemon *d, const struct choosing *plan, const struct env *e)
{
    const struct roster_question q = {.env = e->def.id, .remembered = true, .seeks_names = true};
    if (!rpc_keep_params(plan->call))
        return;

    struct choosing *x = malloc(sizeof *x);
    if (x) {
        *x = *plan;
        strcpy(x->env, e->def.name);
    }
    if (!x || !remote_ask_roster(d, &q, on_roster, x)) {
        rpc_busy(plan->call);
        free(x);
    }
}

void remote_choose(struct daemon *d, struct rpc_call *call, const struct env *e,
                   const struct guest_choice *present, remote_chosen *then)
{
    struct choosing x = {.call = call, .then = then, .present = *present};
    uint64_t all = 0;
    if (!read_params(&x, &all))
        return;

    if (!x.n && !all)
        then(d, call, NULL);
    else if (x.n && e && abroad_is_ours(d, e))
        ask_hosts(d, &x, e);
    else
        conclude(d, &x, NULL);
}

/* ---- showing ---- */

void remote_write_choice(struct vi_writer *w, const char *prefix, const struct guest_choice *c,
                         chosen_namer *name_of, const void *arg)
{
    char key[32], token[CHOICE_TOKEN];
    if (c->kind == CHOICE_ALL)
        return;

    snprintf(key, sizeof key, "%s%s", prefix, choice_word(c->kind));
    put_array_of(w, key, c->n);
    for (const struct chosen_guest *g = c->guest; g < c->guest + c->n; g++) {
        const char *name = name_of(arg, g);
        vi_write_str(w, name ? name : chosen_token(g, token));
    }
}
