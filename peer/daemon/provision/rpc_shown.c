/* The control socket's methods that show and cancel jobs, and show the guests that Violin made. */
#include "peer/daemon/provision/internal.h"

#include <stdio.h>

#include "peer/base/err.h"
#include "peer/base/text.h"
#include "peer/daemon/core/rpc_fields.h"

static const char *kind_word(enum provision_kind k)
{
    static const char *const words[] = {
        [PROVISION_MAKE] = "make",     [PROVISION_START] = "start", [PROVISION_STOP] = "stop",
        [PROVISION_REMOVE] = "remove", [PROVISION_LOOK] = "look",   [PROVISION_RESERVE] = "make"};
    return words[k];
}

static void write_differences(struct vi_writer *w, unsigned bits)
{
    static const char *const words[DIFFERENCES] = {
        [DIFFERS_MEMORY] = "memory",     [DIFFERS_VCPUS] = "vcpus",
        [DIFFERS_WEIGHT] = "weight",     [DIFFERS_DISC] = "cdrom",
        [DIFFERS_SOURCE] = "image",      [DIFFERS_MAX_MEMORY] = "max-memory",
        [DIFFERS_ON_CRASH] = "on-crash", [DIFFERS_OTHERWISE] = "other"};

    put_array(w, "differences");
    for (unsigned i = 0; i < DIFFERENCES; i++)
        if (bits >> i & 1)
            vi_write_str(w, words[i]);
    vi_close(w);
}

static void write_item(struct daemon *d, struct vi_writer *w, const struct provision_job_view *v,
                       const struct provision_item_view *i)
{
    vi_open_map(w);
    put_text(w, "name", v->node_name[i->number]);
    put_uint(w, "number", i->number);
    put_bool(w, "head", i->head);
    put_text(w, "state", i->state);
    put_bool(w, "done", i->done);
    put_flag(w, "failed", i->failed);
    put_bool(w, "differs", i->differs);
    if (i->differs)
        write_differences(w, i->differs);
    put_text(w, "why", i->why);
    if (i->placed)
        put_text(w, "host",
                 vi_id_equal(&i->host, &d->me.id) ? d->me.name : net_member_name(d, &i->host));
    vi_close(w);
}

static bool has_item(const struct provision_job_view *v, const struct vi_id *guest)
{
    for (unsigned i = 0; i < v->n; i++)
        if (vi_id_equal(&v->item[i].uuid, guest))
            return true;
    return false;
}

/* Counts the guests in other domains that a failed job hasn't reached. *where is the host of one of
 * them. */
static unsigned elsewhere(struct daemon *d, const struct provision_job_view *v, const char **where)
{
    struct switch_place p, before;
    unsigned pos = 0, n = 0, k;
    *where = "";
    while (v->err && !v->part && !v->has_list && v->kind != PROVISION_LOOK &&
           v->kind != PROVISION_MAKE && switch_place_next(d->vswitch, &v->env, &pos, &p)) {
        if (p.learned || vi_id_is_zero(&p.guest) || vi_id_equal(&p.peer, &d->me.id) ||
            net_is_listed(d, &p.peer) || has_item(v, &p.guest))
            continue;
        k = 0; /* a guest with several MACs counts once */
        while (switch_place_next(d->vswitch, &v->env, &k, &before) && k < pos &&
               !vi_id_equal(&before.guest, &p.guest))
            ;
        if (k < pos)
            continue;
        n++;
        *where = net_member_name(d, &p.peer);
    }
    return n;
}

static void write_surplus(struct vi_writer *w, const struct provision_job_view *v)
{
    char names[PROVISION_GUESTS][HV_NAME_MAX];
    unsigned n = 0;

    for (unsigned i = 1; i <= PROVISION_GUESTS; i++)
        if (v->surplus[i])
            memcpy(names[n++], v->node_name[i], HV_NAME_MAX);
    if (n) {
        put_texts(w, "surplus", names, n);
        put_id(w, "surplus_id", &v->surplus_id);
    }
}

static void write_unsure(struct daemon *d, struct vi_writer *w, const struct provision_job_view *v)
{
    const struct env *e = envs_by_id(d, &v->env);
    char why[PROVISION_WHY] = "";

    if (e && !provision_unsure(d, e, why, sizeof why) && !vi_id_is_zero(&v->withholder))
        snprintf(why, sizeof why,
                 "%.50s has recovered guests of it, and nobody has chosen yet: see `violin status`",
                 net_member_name(d, &v->withholder));
    put_text_if_any(w, "unsure", why);
    put_flag(w, "misses_node", v->misses_node);
}

const char *provision_note(const struct provision_job_view *v, char out[PROVISION_NOTE])
{
    const struct provision_site *s = &v->site;
    const char *made = v->kind == PROVISION_START ? "started" : "made";
    bool is_made = v->over && !v->err;

    out[0] = '\0';
    if (is_made && s->kind == SITE_ROOMIER)
        vi_text_add(out, PROVISION_NOTE,
                    "the nodes of %s are %s in %s, since its home lacks the capacity", v->env_name,
                    made, s->domain);
    else if (is_made && s->kind == SITE_JOINED && v->kind != PROVISION_START)
        vi_text_add(out, PROVISION_NOTE, "the new nodes of %s are made in %s, where the others are",
                    v->env_name, s->domain);
    else if (is_made && s->refuser[0] && v->kind != PROVISION_START)
        vi_text_add(out, PROVISION_NOTE, "the new nodes of %s are made at home", v->env_name);
    else if (is_made && s->kind == SITE_CROWDED)
        vi_text_add(
            out, PROVISION_NOTE,
            "the nodes of %s share the CPUs at home, since no allowed domain is known to have more",
            v->env_name);

    if (s->refuser[0])
        vi_text_item(out, PROVISION_NOTE, "; ", "%s didn't take %s: %s", s->refuser,
                     out[0] ? "them" : "the nodes", s->refusal);
    return out;
}

static void write_job(struct daemon *d, struct vi_writer *w, const struct provision_job_view *v,
                      bool guests)
{
    char note[PROVISION_NOTE];
    const char *where;
    unsigned away = elsewhere(d, v, &where);
    const struct env_closing *c = provision_closing(d, &v->id);
    bool waits = v->over && c && !c->over, failed = v->err || (c && c->over && c->err);
    vi_open_map(w);
    put_uint(w, "elsewhere", away);
    put_text(w, "where", where);
    put_id(w, "id", &v->id);
    put_text(w, "environment", v->env_name);
    put_text(w, "kind", kind_word(v->kind));
    put_text(w, "phase", waits ? "closing" : v->over && failed ? "failed" : v->phase);
    put_bool(w, "over", v->over && !waits);
    put_bool(w, "failed", v->over && !waits && failed);
    put_text(w, "why", v->err || !c ? v->why : c->why);
    if (v->is_own_fault)
        put_text(w, "refusal", v->why);
    put_flag(w, "never_fits", v->is_own_fault && v->err == VI_EREFUSED);
    if (v->until_s)
        put_uint(w, "until_s", v->until_s);
    put_uint(w, "done", v->done);
    put_uint(w, "total", v->n);
    put_text_if_any(w, "domain", v->site.domain);
    put_text_if_any(w, "note", provision_note(v, note));
    write_surplus(w, v);
    if (!vi_id_is_zero(&v->withholder))
        put_text(w, "recovered_on", net_member_name(d, &v->withholder));
    if (guests && v->over && v->kind == PROVISION_LOOK)
        write_unsure(d, w, v);
    if (guests) {
        put_array_of(w, "guests", v->n);
        for (unsigned i = 0; i < v->n; i++)
            write_item(d, w, v, &v->item[i]);
    }
    vi_close(w);
}

void provision_do_env_jobs(struct daemon *d, struct rpc_call *call)
{
    static struct provision_job_view v;
    unsigned pos = 0;
    struct vi_writer *w = rpc_begin_array(call);
    while (provision_job_next(d->provision->core, &pos, &v))
        write_job(d, w, &v, false);
    rpc_end(call);
}

void provision_do_env_job(struct daemon *d, struct rpc_call *call)
{
    const char *text = rpc_text(call, "id");
    static struct provision_job_view v;
    struct vi_id id;
    if (vi_id_parse(&id, text) || !provision_find_job(d->provision->core, &id, &v)) {
        rpc_error(call, VI_ENOTFOUND,
                  "there is no job `%s`, or it ended long ago; `violin env jobs` shows them", text);
        return;
    }

    struct vi_writer *w = rpc_begin(call);
    write_job(d, w, &v, true);
    rpc_end(call);
}

void provision_do_env_job_cancel(struct daemon *d, struct rpc_call *call)
{
    const char *text = rpc_text(call, "id");
    struct vi_id id;

    int err = vi_id_parse(&id, text) ? VI_EINVAL
                                     : provision_cancel(d->provision->core, daemon_now(), &id);
    if (!rpc_failed(call, err,
                    "only a job that waits or makes guests can be cancelled, and only until it "
                    "starts them"))
        rpc_answer_nothing(call);
}

void provision_write_env(struct daemon *d, struct vi_writer *w, const struct env *e)
{
    struct provision_guest_view v;
    unsigned pos = 0;
    put_array(w, "kept");
    while (provision_guest_next(d->provision->core, &pos, &v)) {
        if (!vi_id_equal(&v.env, &e->def.id))
            continue;
        vi_open_map(w);
        put_text(w, "name", v.description.name);
        put_bool(w, "run", v.run);
        put_text(w, "state", v.state);
        struct guest_status s = guest_status(d->keeper, &v.uuid);
        if (s.kept)
            host_put_status(w, s.state, s.reason, s.view.age);
        put_text(w, "why", v.why);
        vi_close(w);
    }
    vi_close(w);
}
