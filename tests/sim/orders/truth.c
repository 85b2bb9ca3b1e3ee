/* What is true at this instant, read from the hypervisors and from the daemons' memories. Nothing
 * is asked over the network. See orders.h. */
#include <string.h>

#include "peer/daemon/envmove/internal.h"
#include "peer/daemon/operations/internal.h"
#include "peer/daemon/provision/provision.h"
#include "tests/sim/orders/orders.h"

const char *const node_state_words[] = {
    [NODE_GONE] = "is gone",
    [NODE_OFF] = "is off",
    [NODE_RUNS] = "runs",
    [NODE_RESTLESS] = "is restless",
    [NODE_UNSEEN] = "is out of sight",
    [NODE_TWICE] = "runs twice",
};

void node_name(const char *env, unsigned number, char out[NODE_TEXT])
{
    snprintf(out, NODE_TEXT, "%s-%u", env, number);
}

static const struct kept_guest *kept_on(const struct machine *m, const char *name)
{
    const struct keeper *keeper = m->p->d->keeper;
    const struct kept_guest *g;

    for (unsigned pos = 0; (g = keeper_next(keeper, &pos));)
        if (guest_is_kept(&g->is) && !strcmp(g->is.name, name) && keeper_owns(keeper, &g->is.uuid))
            return g;
    return NULL;
}

static enum node_state state_on(const struct kept_guest *kept, const struct sim_guest *domain)
{
    if (!kept)
        return domain ? NODE_RESTLESS : NODE_GONE;
    if (kept->is.want == WANT_RUN && !kept->starting && domain && domain->state == HV_RUNNING)
        return NODE_RUNS;

    bool stays_off = kept->is.want == WANT_STOP || kept->is.want == WANT_KILL;
    return stays_off && !domain ? NODE_OFF : NODE_RESTLESS;
}

struct node truth_of_node(const struct lab *lab, const char *env, unsigned number)
{
    struct node found = {NODE_GONE};
    unsigned running = 0;
    bool sees_all = true;
    char name[NODE_TEXT];

    node_name(env, number, name);
    for (struct machine *m = lab->all->m; m < lab->all->m + lab->all->n; m++) {
        const struct sim_guest *domain = m->powered ? sim_model_by_name(m->guests, name) : NULL;
        enum node_state here = state_on(machine_is_up(m) ? kept_on(m, name) : NULL, domain);

        sees_all &= machine_is_up(m);
        running += domain && domain->state == HV_RUNNING;
        if (here != NODE_GONE)
            found = (struct node){found.on ? NODE_RESTLESS : here, m, domain ? domain->domid : 0};
    }

    if (running > 1)
        found.state = NODE_TWICE;
    else if (!found.on && !sees_all)
        found.state = NODE_UNSEEN;
    return found;
}

/* ---- work under way ---- */

/* The name of the environment, or of one of its nodes. */
static bool belongs_to(const char *name, const char *env)
{
    size_t len = strlen(env);

    return !strncmp(name, env, len) && (!name[len] || name[len] == '-');
}

static bool has_job(const struct daemon *d, const char *env)
{
    struct provision_job_view job;

    for (unsigned pos = 0; provision_job_next(provision_core(d), &pos, &job);)
        if (!job.over && belongs_to(job.env_name, env))
            return true;
    return false;
}

static bool has_operation(const struct daemon *d, const char *env)
{
    for (const struct running *r = TAILQ_FIRST(&d->operations->active); r; r = TAILQ_NEXT(r, link))
        if (belongs_to(r->op.subject, env) || belongs_to(r->op.name, env))
            return true;
    return false;
}

static bool has_migration(const struct daemon *d, const char *env)
{
    struct handover_view v;

    for (unsigned pos = 0; handover_next(d->handovers, &pos, &v);)
        if (!v.over && belongs_to(v.guest->name, env))
            return true;
    return false;
}

static bool has_move(struct daemon *d, const char *env)
{
    struct envmove_view move;
    const struct env *e = envs_by_name(d, env);

    for (unsigned pos = 0; e && envmove_next(d->envmove->core, &pos, &move);)
        if (!move.over && vi_id_equal(&move.env, &e->def.id))
            return true;
    return false;
}

bool truth_has_work(const struct lab *lab, const char *env)
{
    for (const struct machine *m = lab->all->m; m < lab->all->m + lab->all->n; m++) {
        struct daemon *d = machine_is_up(m) ? m->p->d : NULL;

        if (d &&
            (has_migration(d, env) || has_operation(d, env) || has_job(d, env) || has_move(d, env)))
            return true;
    }
    return false;
}

bool truth_has_two_moves(const struct lab *lab)
{
    struct envmove_view move;
    struct vi_id first = {0};

    for (const struct machine *m = lab->all->m; m < lab->all->m + lab->all->n; m++)
        for (unsigned pos = 0;
             machine_is_up(m) && envmove_next(m->p->d->envmove->core, &pos, &move);) {
            if (move.over)
                continue;
            if (!vi_id_is_zero(&first) && !vi_id_equal(&first, &move.env))
                return true;
            first = move.env;
        }
    return false;
}

static unsigned arrivals_at(const struct machine *m)
{
    struct handover_view v;
    unsigned n = 0;

    for (unsigned pos = 0; handover_next(m->p->d->handovers, &pos, &v);)
        n += !v.over && v.role != HANDOVER_SOURCE;
    return n;
}

static unsigned jobs_at(const struct machine *m)
{
    struct provision_job_view job;
    unsigned n = 0;

    for (unsigned pos = 0; provision_job_next(provision_core(m->p->d), &pos, &job);)
        n += !job.over;
    return n;
}

bool truth_is_full(const struct machine *m)
{
    return machine_is_up(m) &&
           (arrivals_at(m) >= (unsigned)m->p->cfg.arrivals_max || jobs_at(m) == PROVISION_JOBS);
}

unsigned truth_definitions(const struct lab *lab, const char *env)
{
    unsigned n = 0;

    for (const struct machine *m = lab->all->m; m < lab->all->m + lab->plan.hosts[HOME]; m++)
        n += machine_is_up(m) && envs_by_name(m->p->d, env);
    return n;
}

/* ---- undecided migrations ---- */

static struct machine *undecided_source_of(const struct lab *lab, const struct vi_id *handover)
{
    struct handover_view v;

    for (struct machine *m = lab->all->m; m < lab->all->m + lab->all->n; m++)
        if (machine_is_up(m) && handover_find(m->p->d->handovers, handover, &v) &&
            v.role == HANDOVER_SOURCE && v.undecided)
            return m;
    return NULL;
}

static bool find_lost(const struct machine *m, const char *env, struct vi_id *handover)
{
    struct handover_view v;

    for (unsigned pos = 0; machine_is_up(m) && handover_next(m->p->d->handovers, &pos, &v);)
        if (v.undecided && v.state == HANDOVER_DEST_LOST && belongs_to(v.guest->name, env)) {
            *handover = v.id;
            return true;
        }
    return false;
}

static bool resolve(struct lab *lab, struct machine *on, const struct vi_id *handover,
                    const char *how)
{
    char id[VI_ID_TEXT];
    struct typed c;

    typed_begin(&c, on, "handover resolve %s %s", vi_id_format(handover, id), how);
    bool is_done = lab_end_command(lab, &c);
    typed_free(&c);
    return is_done;
}

void truth_decide_lost_migrations(struct lab *lab, const char *env)
{
    for (struct machine *m = lab->all->m; m < lab->all->m + lab->all->n; m++) {
        struct vi_id handover;
        struct machine *source =
            find_lost(m, env, &handover) ? undecided_source_of(lab, &handover) : NULL;

        if (!source || !resolve(lab, m, &handover, "give-up"))
            continue;
        while (undecided_source_of(lab, &handover) || !machine_is_up(source)) {
            (void)resolve(lab, source, &handover, "keep-here");
            task_sleep(VI_SEC);
        }
    }
}
