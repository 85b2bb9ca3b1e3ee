/* The method `protection`, and what other methods say about protected guests. */
#include "peer/daemon/answers/protection/protection.h"

#include "peer/daemon/envs/lookup.h"
#include "peer/daemon/remote/choosing.h"

static void put_since(struct vi_writer *w, vi_time lasting)
{
    if (lasting)
        put_number(w, "since", (double)(vi_clock_wall() - lasting) / 1e6);
}

static void put_wait(struct vi_writer *w, vi_time wait)
{
    if (wait)
        put_number(w, "wait_s", (double)wait / 1e6);
}

/* Those of n hosts whose bits are in the mask. */
static void put_hosts(struct daemon *d, struct vi_writer *w, const char *key,
                      const struct vi_id *host, unsigned n, unsigned mask)
{
    put_array_of(w, key, (uint32_t)__builtin_popcount(mask & ((1U << n) - 1)));
    for (unsigned i = 0; i < n; i++)
        if (mask >> i & 1)
            vi_write_str(w, net_member_name(d, &host[i]));
}

static void write_guest(struct daemon *d, struct vi_writer *w, const struct protection_guest *g)
{
    const struct protect_report *r = &g->is;
    const struct env *e = envs_by_id(d, &r->env);
    vi_open_map(w);
    put_text(w, "name", r->name);
    put_uuid(w, "uuid", &r->guest);
    if (e)
        put_text(w, "environment", e->def.name);
    put_text(w, "host", net_member_name(d, &g->host));
    put_bool(w, "running", g->running);
    put_bool(w, "holds", r->holds);
    put_bool(w, "no_room", r->no_room);
    put_since(w, r->lasting);
    put_wait(w, r->wait);
    put_hosts(d, w, "witnesses", r->witness, r->n_witnesses, ~0U);
    put_hosts(d, w, "silent_witnesses", r->witness, r->n_witnesses, ~r->answering);
    put_hosts(d, w, "standbys", r->standby, r->n_standbys, ~0U);
    put_text_if_any(w, r->holds ? "loses" : "missing", r->missing);
    vi_close(w);
}

void protection_write_guests(struct vi_writer *w, const struct protection_survey *s)
{
    put_array_of(w, "guests", s->n_guests);
    for (unsigned i = 0; i < s->n_guests; i++)
        write_guest(s->d, w, &s->guest[i]);
}

static bool is_left_out(struct daemon *d, const struct vi_id *guest)
{
    struct found_guest g;
    const struct env *e = host_find_by_id(d, guest, &g) ? envs_of_found(d, &g) : NULL;

    return e && !choice_covers(&e->protection.chosen, guest, g.name);
}

void protection_write_own(struct daemon *d, struct vi_writer *w, const struct vi_id *guest)
{
    struct protect_report r;
    vi_write_str(w, "protection");
    for (unsigned pos = 0; protect_report_next(d, &pos, &r);)
        if (vi_id_equal(&r.guest, guest)) {
            struct protection_guest g = protection_own(d, &r);
            write_guest(d, w, &g);
            return;
        }
    vi_open_map(w);
    put_bool(w, "holds", false);
    put_flag(w, "left_out", is_left_out(d, guest));
    vi_close(w);
}

/* ---- hosts ---- */

/* The protected guests of one host. */
struct tally {
    unsigned guests, holding, no_room;
};

static void count(struct tally *t, const struct protect_report *r)
{
    t->guests++;
    t->holding += r->holds;
    t->no_room += r->no_room;
}

static void put_host(struct vi_writer *w, const struct protect_host *h, const struct tally *t)
{
    put_uint(w, "guests", t->guests);
    put_uint(w, "holding", t->holding);
    put_uint(w, "no_room", t->no_room);
    if (h->wait)
        put_bool(w, "watchdog", h->watchdog);
    put_wait(w, h->wait);
    put_uint(w, "witness_for", h->witnesses);
    put_uint(w, "standby_for", h->stands_by);
}

static void write_host(struct vi_writer *w, const struct protection_survey *s,
                       const struct protection_host *h)
{
    struct tally t = {0};
    for (unsigned i = 0; i < s->n_guests; i++)
        if (vi_id_equal(&s->guest[i].host, &h->id))
            count(&t, &s->guest[i].is);
    vi_open_map(w);
    put_text(w, "host", net_member_name(s->d, &h->id));
    put_id(w, "id", &h->id);
    put_text(w, "state", h->reply == PROTECTION_ANSWERS ? "answers" : "silent");
    if (h->reply == PROTECTION_ANSWERS)
        put_host(w, &h->is, &t);
    vi_close(w);
}

static unsigned protected_envs(const struct daemon *d)
{
    unsigned n = 0;
    for (unsigned i = 0; i < envs_places(d); i++)
        n += envs_at(d, i)->protection.on;
    return n;
}

void protection_write_status(struct daemon *d, struct vi_writer *w)
{
    struct protect_report r;
    struct protect_host h = protection_own_host(d);
    struct tally t = {0};
    for (unsigned pos = 0; protect_report_next(d, &pos, &r);)
        count(&t, &r);
    put_map(w, "protection");
    put_uint(w, "environments", protected_envs(d));
    put_host(w, &h, &t);
    vi_close(w);
}

/* ---- environments ---- */

void protection_write_order(struct vi_writer *w, const struct env *e)
{
    put_text(w, "protect", e->protection.disks ? "disks" : e->protection.on ? "yes" : "no");
}

static const char *name_in_survey(const void *survey, const struct chosen_guest *g)
{
    const struct protection_survey *s = survey;

    for (unsigned i = 0; s && i < s->n_guests + s->n_left_out; i++)
        if (chosen_has_uuid(g, &s->guest[i].is.guest))
            return s->guest[i].is.name;
    return NULL;
}

void protection_write_choice(struct vi_writer *w, const struct env *e,
                             const struct protection_survey *s)
{
    remote_write_choice(w, "protect_", &e->protection.chosen, name_in_survey, s);
}

static void write_left_out(struct vi_writer *w, const struct protection_survey *s,
                           const struct env *e)
{
    put_array(w, "left_out");
    for (unsigned i = s->n_guests; i < s->n_guests + s->n_left_out; i++)
        if (vi_id_equal(&s->guest[i].is.env, &e->def.id))
            vi_write_str(w, s->guest[i].is.name);
    vi_close(w);
}

void protection_write_missing(struct vi_writer *w, const struct protection_verdict *v)
{
    put_texts(w, "missing", v->missing, v->n_missing);
}

static void write_env(struct vi_writer *w, const struct protection_survey *s, const struct env *e)
{
    struct protection_verdict v;
    protection_judge(s, e, &v);
    vi_open_map(w);
    put_text(w, "name", e->def.name);
    put_id(w, "id", &e->def.id);
    protection_write_order(w, e);
    put_text(w, "state", v.state);
    put_bool(w, "holds", v.holds);
    put_uint(w, "guests", v.guests);
    put_uint(w, "holding", v.holding);
    put_since(w, v.lasting);
    put_wait(w, v.wait);
    put_text(w, "summary", v.summary);
    protection_write_missing(w, &v);
    protection_write_choice(w, e, s);
    if (e->protection.chosen.n)
        write_left_out(w, s, e);
    vi_close(w);
}

void protection_write(struct vi_writer *w, const struct protection_survey *s)
{
    const struct env *named = envs_by_id(s->d, &s->env);
    vi_open_map(w);
    put_array_of(w, "environments", named ? 1 : protected_envs(s->d));
    for (unsigned i = 0; i < envs_places(s->d); i++)
        if (named ? envs_at(s->d, i) == named : envs_at(s->d, i)->protection.on)
            write_env(w, s, envs_at(s->d, i));
    protection_write_guests(w, s);
    put_array_of(w, "hosts", s->n_hosts);
    for (unsigned i = 0; i < s->n_hosts; i++)
        write_host(w, s, &s->host[i]);
    put_uint(w, "unasked", s->unasked);
    vi_close(w);
}

static void answer(const struct protection_survey *s)
{
    struct vi_writer *w = rpc_begin(s->call);
    protection_write(w, s);
    rpc_end(s->call);
}

void answers_do_protection(struct daemon *d, struct rpc_call *call)
{
    const char *name = rpc_text(call, "name");
    struct protection_survey plan = {.d = d, .call = call, .done = answer};
    if (name[0]) {
        const struct env *e = envs_named(plan.d, call);
        if (!e)
            return;
        plan.env = e->def.id;
    } else if (!protected_envs(plan.d)) {
        plan.only = plan.d->me.id; /* a domain that protects nothing pays nothing for it */
    }
    protection_survey(&plan);
}
