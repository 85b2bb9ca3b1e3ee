/* Narrows a call of another domain to what is that domain's: federation/visitors.c has the rules.
 * The method gets new parameters with the subject's id, so a name can't lead to anything else. */
#include "peer/daemon/remote/internal.h"

#include <string.h>

#include "peer/base/array.h"
#include "peer/base/fail.h"
#include "peer/base/fields.h"
#include "peer/base/text.h"
#include "peer/daemon/core/rpc_params.h"
#include "peer/daemon/envmove/quota.h"
#include "peer/daemon/envmove/recall.h"
#include "peer/daemon/federation/visitors.h"

#define PARAMS_MOST 8
#define DISK_OPEN   (5 * VI_MIN) /* after its guest's removal */

/* ---- subjects ---- */

static bool find_guest(struct daemon *d, const struct vi_id *from, const char *name,
                       struct vi_id *id)
{
    const struct kept_guest *g;
    unsigned found = 0;
    struct cert c;
    if (!vi_id_parse(id, name))
        return visit_from_home(d, from, visitor_env(d, id));

    if (!net_foreign(d, from, &c))
        return false;

    for (unsigned pos = 0; (g = keeper_next(d->keeper, &pos));) {
        bool has_name = !strcmp(g->is.name, name) || host_name_means(d, name, g->is.name, c.domain);

        if (has_name && visit_from_home(d, from, visitor_env(d, &g->is.uuid)) && !found++)
            *id = g->is.uuid;
    }
    return found == 1;
}

static bool is_sent_to(struct daemon *d, const struct vi_id *host, const struct vi_id *handover)
{
    struct handover_view v;
    for (unsigned pos = 0; handover_next(d->handovers, &pos, &v);)
        if (vi_id_equal(&v.id, handover))
            return v.guest->off && v.role == HANDOVER_SOURCE && vi_id_equal(&v.peer, host);
    return false;
}

/* Once a guest's record is gone, nothing else says whose its disks were. */
static void note_disks(struct daemon *d, const struct vi_id *from, const struct vi_id *guest)
{
    struct remote *r = d->remote;
    struct hv_description desc;
    if (!guest_described(&keeper_find(d->keeper, guest)->is, &desc))
        return;

    for (unsigned i = 0; i < desc.n_disks; i++)
        if (desc.disks[i].kind == HV_DISK_MOVABLE)
            r->left[r->next_left++ % ARRAY_SIZE(r->left)] =
                (struct left_disk){desc.disks[i].id, *guest, *from, daemon_now() + DISK_OPEN};
}

static bool was_left_by(struct daemon *d, const struct vi_id *from, const struct vi_id *disk)
{
    for (unsigned i = 0; i < ARRAY_SIZE(d->remote->left); i++) {
        const struct left_disk *k = &d->remote->left[i];
        if (vi_id_equal(&k->id, disk) && vi_id_equal(&k->by, from) && daemon_now() < k->until &&
            !visitor_env(d, &k->guest))
            return true;
    }
    return false;
}

static bool find_subject(struct daemon *d, const struct vi_id *from, enum visit_scope scope,
                         const char *text, struct vi_id *id)
{
    struct cert c;
    if (scope != VISIT_GUEST && vi_id_parse(id, text))
        return false;

    switch (scope) {
    case VISIT_GUEST: return find_guest(d, from, text, id);
    case VISIT_ENV: return visit_from_home(d, from, envs_by_id(d, id));
    case VISIT_RECALL: return net_foreign(d, from, &c) && envmove_is_recall(id, c.domain);
    case VISIT_HANDOVER: return is_sent_to(d, from, id);
    case VISIT_DISK: return was_left_by(d, from, id);
    case VISIT_JOB: break;
    }
    return false;
}

/* ---- parameters ---- */

/* This domain decides where a guest runs and how large a snapshot gets, and keeps its paths. */
static bool is_dropped(const char *key)
{
    return !strcmp(key, "anywhere") || !strcmp(key, "yes") || !strcmp(key, "room") ||
           !strcmp(key, "here") || !strcmp(key, "unused");
}

/* As rpc_params_find(), with only those of the method's parameters that the rule allows. */
static bool find_allowed(struct vi_reader *map, const struct rpc_entry *e,
                         const struct visit_rule *rule, char why[RPC_PARAMS_WHY])
{
    struct rpc_param allowed[PARAMS_MOST + 1] = {{0}};
    unsigned n = 0;

    for (const struct rpc_param *p = e->takes; p->name && n < PARAMS_MOST; p++)
        if (vi_text_has_word(rule->takes, p->name, ' '))
            allowed[n++] = *p;
    return rpc_params_find(map, &(struct rpc_entry){e->name, .takes = allowed}, why) ==
           RPC_PARAMS_GOOD;
}

static bool rewrite(struct remote_question *q, struct vi_reader map, const struct visit_rule *rule,
                    const struct vi_id *subject, const struct vi_id *from, uint8_t *params)
{
    struct vi_writer w;

    vi_writer_init(&w, params, REMOTE_NARROWED);
    vi_open_map(&w);
    put_id(&w, rule->subject, subject);
    if (rule->scope == VISIT_DISK)
        put_uint(&w, "unused", 1);
    if (!strcmp(rule->method, "explain")) /* decisions name this domain's guests and hosts */
        put_uint(&w, "brief", 1);

    for (uint32_t n = vi_read_map(&map, PARAMS_MOST); n && !map.err; n--) {
        char key[REMOTE_METHOD] = "";
        vi_read_cstr(&map, key, sizeof key);
        const uint8_t *value = map.p;
        vi_read_skip(&map);

        if (!strcmp(key, "to")) {
            put_id(&w, key, from);
        } else if (!map.err && strcmp(key, rule->subject) && !is_dropped(key)) {
            vi_write_str(&w, key);
            vi_write_encoded(&w, value, (size_t)(map.p - value));
        }
    }
    vi_close(&w);
    if (map.err || w.err)
        return false;

    q->params = params;
    q->n_params = w.len;
    return true;
}

int remote_narrow(struct daemon *d, const struct vi_id *from, const struct rpc_entry *e,
                  struct remote_question *q, uint8_t params[REMOTE_NARROWED], char *why, size_t cap)
{
    const struct visit_rule *rule = visit_rule_of(q->method);
    char text[DAEMON_NAME], fault[RPC_PARAMS_WHY] = "the parameters can't be read";
    struct vi_reader map;
    struct vi_id subject;
    size_t used;

    int err = visit_judge(d, from, rule && rule->scope != VISIT_JOB ? rule : NULL, why, cap);
    if (err)
        return err;
    if (!host_recovered(d) || host_guests_unknown(d))
        return vi_fail(VI_EAGAIN, why, cap, "%s.%s can't reach its hypervisor", d->me.name,
                       d->me.cert.domain);

    vi_reader_init(&map, q->params, q->n_params);
    if (vi_wire_walk(q->params, q->n_params, VI_WIRE_DEPTH, REMOTE_NARROWED, &used) ||
        !find_allowed(&map, e, rule, fault))
        return vi_fail(VI_EINVAL, why, cap, "%s", fault);

    vi_field_text(map, rule->subject, text, sizeof text);
    if (!find_subject(d, from, rule->scope, text, &subject))
        return vi_fail(VI_ENOTFOUND, why, cap,
                       "%s.%s has no `%s` of your domain"
                       ", or several: see `violin guests --all`",
                       d->me.name, d->me.cert.domain, text);
    if (!rewrite(q, map, rule, &subject, from, params))
        return vi_fail(VI_EINVAL, why, cap, "%s", fault);
    if (rule->access && (err = remote_judge_withheld(d, from, q, why, cap)))
        return err;

    if (rule->also == VISIT_NOTES_DISKS)
        note_disks(d, from, &subject);
    return rule->also == VISIT_NEEDS_QUOTA ? quotas_may_start(d, &subject, why, cap) : 0;
}
