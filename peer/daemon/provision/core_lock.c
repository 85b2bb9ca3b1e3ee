/* Lets the jobs that make guests of one environment take turns, on whatever hosts they run.
 * So do its starts, if a grant limits the running vCPUs.
 *
 * A few members are the arbiters of an environment's name. Each grants its lock to one host at a
 * time, for a term. A job asks them in their order, so two jobs never wait for each other. An
 * arbiter that is silent is passed over: core_census.c doesn't rely on the lock. */
#include "peer/daemon/provision/core_internal.h"

#include <stdio.h>
#include <string.h>

#include "peer/base/err.h"

#define TERM  (30 * VI_SEC)
#define RENEW (8 * VI_SEC)
#define AGAIN (300 * VI_MSEC)

struct vi_id provision_lock_key(const char *env_name)
{
    struct vi_id key;
    vi_id_hash(&key, "violin environment's lock", env_name, strlen(env_name), NULL, 0);
    return key;
}

/* ---- at an arbiter ---- */

static struct provision_grant *grant_of(struct provision *m, vi_time now, const struct vi_id *key)
{
    struct provision_grant *unused = NULL;

    for (struct provision_grant *g = m->grant; g < m->grant + PROVISION_GRANTS; g++)
        if (g->until <= now)
            unused = g;
        else if (vi_id_equal(&g->key, key))
            return g;
    return unused;
}

/* A new environment's name stays locked until its definition has come, and is taken then. */
void provision_lock_asked(struct provision *m, vi_time now, const struct vi_id *from,
                          const struct provision_question *q, struct provision_answer *a)
{
    struct provision_grant *g = grant_of(m, now, &q->env);
    bool named = !m->cfg.hooks.named || m->cfg.hooks.named(m->cfg.hooks.arg, &q->env);

    a->state = GUEST_WAIT;
    if (!g || (g->until > now && !vi_id_equal(&g->host, from)))
        return;

    if (q->ask == PROVISION_ASK_UNLOCK) {
        if (named && vi_id_equal(&g->job, &q->job))
            g->until = 0;
    } else if (q->ask == PROVISION_ASK_LOCK || !named) {
        *g = (struct provision_grant){q->env, *from, q->job, now + TERM};
        a->state = GUEST_LEASED;
    }
}

/* ---- at a job ---- */

void provision_lock_answered(vi_time now, struct provision_job *j, int err,
                             const struct provision_answer *a)
{
    struct provision_lock *l = &j->lock;

    l->token = 0;
    if (err == VI_ETIMEDOUT)
        l->silent = l->arbiter[l->at];
    if (err == VI_EFULL || (!err && a->state != GUEST_LEASED)) {
        l->again = now + AGAIN;
        if (!l->held && !err)
            provision_say(j->why, "waiting for another host, which makes or starts guests of it");
    } else if (++l->at == l->n) {
        if (!l->held)
            j->why[0] = '\0';
        l->held = true;
        l->at = 0;
        l->again = now + RENEW;
    }
}

bool provision_lock(struct provision *m, vi_time now, struct provision_job *j)
{
    struct provision_lock *l = &j->lock;

    if (!m->cfg.hooks.arbiters)
        return true;
    while (!l->token && l->again <= now) {
        struct provision_answer a = {0};
        struct provision_question q = {j->kind == PROVISION_RESERVE ? PROVISION_ASK_RESERVE
                                                                    : PROVISION_ASK_LOCK,
                                       j->id, .env = provision_lock_key(j->name)};

        if (l->at == 0)
            l->n = m->cfg.hooks.arbiters(m->cfg.hooks.arg, &q.env, l->arbiter);
        if (vi_id_equal(&l->arbiter[l->at], &m->cfg.self)) {
            provision_lock_asked(m, now, &m->cfg.self, &q, &a);
            provision_lock_answered(now, j, 0, &a);
        } else if (!provision_ask(m, &l->arbiter[l->at], l->token = ++m->next_token, &q)) {
            provision_lock_answered(now, j, VI_EFULL, &a);
        }
    }
    return l->held;
}

void provision_unlock(struct provision *m, struct provision_job *j)
{
    struct provision_question q = {PROVISION_ASK_UNLOCK, j->id, .env = provision_lock_key(j->name)};

    for (struct provision_grant *g = m->grant; g < m->grant + PROVISION_GRANTS; g++)
        if (vi_id_equal(&g->job, &j->id))
            g->until = 0;
    for (unsigned i = 0; i < j->lock.n; i++)
        if (!vi_id_equal(&j->lock.arbiter[i], &m->cfg.self))
            (void)provision_ask(m, &j->lock.arbiter[i], ++m->next_token, &q);
    memset(&j->lock, 0, sizeof j->lock);
}

/* ---- the name of a new environment ---- */

int provision_reserve(struct provision *m, vi_time now, const struct vi_id *id,
                      const char *env_name, char *why, size_t cap)
{
    int err;
    struct provision_job *j = provision_job_place(m, id, true, why, cap, &err);
    if (!j)
        return err;

    j->used = true;
    j->kind = PROVISION_RESERVE;
    j->phase = JOB_PLACING;
    j->id = j->env = *id;
    snprintf(j->name, sizeof j->name, "%s", env_name);
    m->due = j->began = now;
    return 0;
}

void provision_reserve_tick(struct provision *m, vi_time now, struct provision_job *j)
{
    struct vi_id key = provision_lock_key(j->name);
    bool named = m->cfg.hooks.named(m->cfg.hooks.arg, &key);
    bool decided = named || provision_lock(m, now, j);
    struct provision_effect *fx;

    if ((!decided && now - j->began < 2 * TERM) || !(fx = provision_push(m, PROVISION_FX_OVER)))
        return;
    fx->id = j->id;
    fx->job = j->kind;
    fx->peer = j->lock.silent;
    fx->err = decided ? 0 : VI_ETIMEDOUT;
    provision_say(fx->text, "another host has an environment of that name, which isn't known here");
    if (named)
        provision_unlock(m, j);
    j->used = false;
}
