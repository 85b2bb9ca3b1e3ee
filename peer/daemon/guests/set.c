/* `violin guest set`. The record is changed first, so that the next start has the new settings in
 * any case. Then the hypervisor is asked for each of them, one after the other. */
#include "peer/daemon/guests/internal.h"

#include <stdio.h>
#include <string.h>

#include "peer/base/array.h"
#include "peer/base/err.h"
#include "peer/common/keeper/edited.h"
#include "peer/common/keeper/order.h"
#include "peer/daemon/federation/visitors.h"

const char *const guests_action_names[] = {
    [HV_ACT_DESTROY] = "destroy", [HV_ACT_RESTART] = "restart", [HV_ACT_PRESERVE] = "preserve"};

#define UNSAID UINT32_MAX /* in an order, for a setting that 0 removes */

struct change {
    const char *name; /* the parameter */
    uint32_t value;   /* as in struct guest_settings */
    enum hv_setting what;
    const char *word; /* the value, if that is no number */
    bool at_once;
    char why[GUEST_WHY]; /* it waits for the next start; "": the hypervisor is asked */
};

struct setting {
    struct daemon *d;
    struct rpc_call *call;
    struct vi_id guest;
    uint32_t domid; /* 0: it is off */
    bool made;
    char name[HV_NAME_MAX];
    uint32_t max_mib; /* of the running guest */
    unsigned n;
    struct change change[8], *asked;
    struct objections found;
    struct guest_wait wait;
};

/* ---- the running guest ---- */

static void answer(void *arg, enum guest_spread how)
{
    struct setting *s = arg;

    if (how != SPREAD_DONE)
        objections_warn(&s->found, GUEST_UNCONFIRMED);

    struct vi_writer *w = rpc_begin_map(s->call);
    put_text(w, "name", s->name);
    put_bool(w, "made", s->made);
    put_bool(w, "off", !s->domid);
    if (s->found.n)
        put_texts(w, "warnings", s->found.warning, s->found.n);
    put_array_of(w, "changes", s->n);
    for (const struct change *c = s->change; c < s->change + s->n; c++) {
        vi_open_map(w);
        put_text(w, "setting", c->name);
        if (c->word)
            put_text(w, "value", c->word);
        else
            put_uint(w, "value", c->value);
        put_bool(w, "at_once", c->at_once);
        put_text_if_any(w, "why", c->why);
        vi_close(w);
    }
    rpc_end(s->call);
}

static void go_on(struct setting *s);

static void on_changed(void *arg, int err, const char *detail)
{
    struct setting *s = arg;
    struct change *c = s->asked;
    struct kept_guest *g = keeper_find(s->d->keeper, &s->guest);
    c->at_once = !err;
    if (err)
        snprintf(c->why, sizeof c->why, "%s", detail[0] ? detail : vi_strerror(err));
    if (!err && c->what == HV_SET_MAX_MEMORY)
        s->max_mib = c->value;
    if (g && !err && c->what == HV_SET_CRASH)
        g->watch.ends_at_crash = c->value - 1 == HV_ACT_DESTROY;
    go_on(s);
}

/* The maximum goes first, since the memory may need it. NULL: all is done. */
static struct change *next_change(struct setting *s)
{
    struct change *next = NULL;
    for (struct change *c = s->change; s->domid && c < s->change + s->n; c++)
        if (!c->at_once && !c->why[0] && (!next || c->what == HV_SET_MAX_MEMORY))
            next = c;
    return next;
}

static void go_on(struct setting *s)
{
    struct hypervisor *h = host_hypervisor(s->d);
    struct change *c = next_change(s);
    if (c && c->what == HV_SET_MEMORY && c->value > s->max_mib) {
        snprintf(c->why, sizeof c->why, "it runs with a maximum of %u MiB", s->max_mib);
        c = next_change(s);
    }
    if (!c) {
        host_look_again(s->d);
        s->wait = (struct guest_wait){.guest = s->guest, .done = answer, .arg = s};
        guests_await_standby(s->d, &s->wait);
        return;
    }

    s->asked = c;
    uint64_t value = c->what == HV_SET_VCPUS   ? c->value
                     : c->what == HV_SET_CRASH ? c->value - 1
                                               : (uint64_t)c->value * 1024;
    int err = h->ops->change ? h->ops->change(h, s->domid, &s->guest, c->what, value, on_changed, s)
                             : VI_EUNSUPPORTED;
    if (err)
        on_changed(s, err, "");
}

static struct change *add(struct setting *s, const char *name, enum hv_setting what, uint32_t value)
{
    s->change[s->n] = (struct change){.name = name, .value = value, .what = what};
    return &s->change[s->n++];
}

/* For a setting that the domain doesn't have. */
static void add_recorded(struct setting *s, const char *name, uint32_t value, const char *word)
{
    if (value != UNSAID)
        s->change[s->n++] =
            (struct change){.name = name, .value = value, .word = word, .at_once = true};
}

/* Linux takes a 64th of what is hotplugged from the memory that it had before. */
#define PLUG_FACTOR 32

/* g is NULL if the guest is off. */
static void plan(struct setting *s, const struct guest_settings *to, const struct hv_guest *g)
{
    struct change *c;
    s->max_mib = g ? (uint32_t)(g->max_kb / 1024) : 0;
    if (to->mib) {
        c = add(s, "memory_mib", HV_SET_MEMORY, to->mib);
        if (g && g->report.hotplug &&
            to->mib > s->max_mib + g->report.available_kb / 1024 * PLUG_FACTOR)
            snprintf(c->why, sizeof c->why,
                     "it has too little memory to hotplug so much in one step");
    }
    if (to->max_mib) {
        c = add(s, "max_mib", HV_SET_MAX_MEMORY, to->max_mib);
        c->at_once = to->max_mib == s->max_mib;
        if (to->max_mib < s->max_mib)
            snprintf(c->why, sizeof c->why, "a running guest's maximum can only rise");
        else if (g && !c->at_once && !g->report.hotplug)
            snprintf(c->why, sizeof c->why, "no agent in it reports that it can hotplug memory");
    }
    if (to->min_mib != UNSAID) /* the policy reads it from the record */
        add(s, "min_mib", HV_SET_MEMORY, to->min_mib)->at_once = g != NULL;
    if (to->vcpus) {
        c = add(s, "vcpus", HV_SET_VCPUS, to->vcpus);
        if (g && to->vcpus > g->vcpus)
            snprintf(c->why, sizeof c->why, "it can't have more than %u while it runs", g->vcpus);
    }
    if (to->on_crash)
        add(s, "on_crash", HV_SET_CRASH, to->on_crash)->word =
            guests_action_names[to->on_crash - 1];

    if (to->start.autostart != UNSAID)
        add_recorded(s, "autostart", 0, guest_autostart_name(to->start.autostart));
    add_recorded(s, "start_order", to->start.order, NULL);
    add_recorded(s, "start_delay_s", to->start.delay_s, NULL);
}

/* ---- the record ---- */

/* False: the call has its error. The same holds for the next functions. */
static bool read_number(struct rpc_call *call, const char *key, uint32_t least, uint32_t *out)
{
    uint64_t n = rpc_number_or(call, key, UINT64_MAX);
    if (n < least)
        rpc_error(call, VI_EINVAL, "`%s` must be at least %u", key, least);
    *out = n == UINT64_MAX ? 0 : (uint32_t)n;
    return n >= least;
}

static bool read_start(struct rpc_call *call, struct guest_start *to)
{
    uint64_t order = rpc_number_or(call, "start_order", UNSAID);
    uint64_t delay_s = rpc_number_or(call, "start_delay_s", UNSAID);
    const char *word = rpc_text(call, "autostart");

    *to = (struct guest_start){UNSAID, (uint32_t)order, (uint32_t)delay_s};
    for (unsigned i = 0; i <= AUTOSTART_NO; i++)
        if (!strcmp(word, guest_autostart_name(i)))
            to->autostart = i;
    return !word[0] || to->autostart != UNSAID ||
           rpc_refuse(call, VI_EINVAL, "autostart is `yes`, `no` or `default`, and not `%s`", word);
}

static bool says_nothing(const struct guest_settings *to)
{
    bool says_start =
        to->start.autostart != UNSAID || to->start.order != UNSAID || to->start.delay_s != UNSAID;
    bool says_memory = to->mib || to->max_mib || to->min_mib != UNSAID;

    return !says_start && !says_memory && !to->vcpus && !to->on_crash;
}

static bool read_settings(struct rpc_call *call, struct guest_settings *to)
{
    uint64_t min_mib = rpc_number_or(call, "min_mib", UNSAID);
    const char *action = rpc_text(call, "on_crash");
    if (!read_number(call, "memory_mib", GUEST_MIB_MIN, &to->mib) ||
        !read_number(call, "max_mib", GUEST_MIB_MIN, &to->max_mib) ||
        !read_number(call, "vcpus", 1, &to->vcpus) || !read_start(call, &to->start))
        return false;

    to->min_mib = (uint32_t)min_mib;
    for (unsigned i = 0; i < ARRAY_SIZE(guests_action_names); i++)
        if (!strcmp(action, guests_action_names[i]))
            to->on_crash = i + 1;
    if (action[0] && !to->on_crash)
        rpc_error(call, VI_EINVAL, "`%s` is not an action: use `destroy`, `restart` or `preserve`",
                  action);
    else if (says_nothing(to))
        rpc_error(call, VI_EINVAL,
                  "set what? Give `memory_mib`, `min_mib`, `max_mib`, `vcpus`, `on_crash`, "
                  "`autostart`, `start_order` or `start_delay_s`");
    else
        return true;
    return false;
}

bool guests_may_take_in(struct daemon *d, struct rpc_call *call, const struct meant *m)
{
    const struct hv_guest *g = m->listed;
    if (g && !host_owns(d, &g->uuid)) { /* after a failover, its former domain lingers */
        rpc_error_for(call, VI_GUEST_NOT_HERE, VI_ENOTFOUND,
                      "%s belongs to %s: use the command there", m->name,
                      net_member_name(d, &host_owner_find(d, &g->uuid)->host));
        return false;
    }
    if (g && guest_is_ending(&m->status))
        return rpc_refuse(call, VI_EAGAIN, "%s is %s: try again in a moment", m->name,
                          guest_state_name(m->status.state));
    if (!g || g->state != HV_RUNNING || !g->movable)
        return rpc_refuse(call, g && obstacles_transient(&g->obstacles) ? VI_EAGAIN : VI_ESTATE,
                          "Violin can't start %s, so change it with `xl` and in its file: %s",
                          m->name,
                          g && !g->movable ? g->why_not : "it doesn't know what it is made of");
    return true;
}

void guests_take_in(struct daemon *d, struct rpc_call *call, const struct meant *m)
{
    if (!guests_may_take_in(d, call, m))
        return;

    guests_keep(d, m->listed);
    rpc_error(call, VI_EAGAIN, "%s is just being described: try again in a moment", m->name);
}

/* An HVM guest without a balloon driver crashes if its maximum is more than its memory. */
static bool fit_maximum(struct rpc_call *call, const struct hv_description *desc,
                        struct guest_settings *to)
{
    uint64_t kb = to->mib ? (uint64_t)to->mib * 1024 : desc->target_kb;
    bool follows = desc->type == HV_HVM && desc->target_kb == desc->max_kb;
    if (!to->max_mib && to->mib && (kb > desc->max_kb || follows))
        to->max_mib = to->mib;
    if (!to->max_mib || kb <= (uint64_t)to->max_mib * 1024)
        return true;

    rpc_error(call, VI_EINVAL, "a maximum of %u MiB is less than its memory of %llu MiB",
              to->max_mib, (unsigned long long)kb / 1024);
    return false;
}

/* A guest that loses all but this part of its memory was probably given GiB as MiB. */
#define SHRINK_FACTOR 8

/* The balloon takes memory at once, and a guest's kernel then kills its programs. */
static void check_shrinking(const struct hv_guest *g, const struct hv_description *desc,
                            uint32_t mib, bool certain, struct objections *f)
{
    unsigned long long has = (g ? g->target_kb : desc->target_kb) / 1024;
    bool reports = g && g->report.present && g->report.total_kb >= g->report.available_kb;
    unsigned long long used = reports ? (g->report.total_kb - g->report.available_kb) / 1024 : 0;

    if (mib < has && mib < used)
        objections_add(f, certain,
                       "%s uses %llu MiB, and can't live with %u MiB (for GiB, write `%uG`)",
                       desc->name, used, mib, mib);
    else if (mib <= has / SHRINK_FACTOR)
        objections_add(f, certain && g && !reports,
                       "%s has %llu MiB, and may not live with %u MiB (for GiB, write `%uG`)",
                       desc->name, has, mib, mib);
}

static bool check_sizes(struct setting *s, const struct hv_guest *g,
                        const struct hv_description *desc, const struct guest_settings *to)
{
    bool force = rpc_flag(s->call, "force");
    struct provision_size size = {.vcpus = to->vcpus};

    if (to->mib)
        check_shrinking(g, desc, to->mib, !force, &s->found);
    if (to->min_mib && to->min_mib < GUEST_MIB_MIN)
        objections_warn(&s->found, "`min-memory` is in MiB: did you mean `%uG`?", to->min_mib);
    if (to->mib || to->max_mib) {
        size.kb = to->mib ? (uint64_t)to->mib * 1024 : desc->target_kb;
        size.max_kb = to->max_mib ? (uint64_t)to->max_mib * 1024 : desc->max_kb;
    }
    provision_check_size(s->d, &size, to->mib && !force, &s->found);
    return !s->found.refusal[0] ||
           rpc_refuse(s->call, VI_EINVAL, "%s; `--force` sets it anyway", s->found.refusal);
}

static bool check_grant(struct setting *s, const struct kept_guest *g,
                        const struct guest_settings *to)
{
    const struct grant_size size = {to->max_mib > to->mib ? to->max_mib : to->mib, to->vcpus, 0};
    char why[300] = "";
    int err = envs_check_limits(visitor_granted_env(s->d, &g->is.uuid, g->is.name), 0, &size, why,
                                sizeof why);

    return !rpc_failed(s->call, err, why);
}

static uint32_t said_or(uint32_t said, uint32_t before)
{
    return said != UNSAID ? said : before;
}

static bool store(struct daemon *d, struct rpc_call *call, struct kept_guest *g,
                  const struct hv_description *desc, const struct guest_settings *to)
{
    struct guest_settings all;
    (void)guest_settings_read(&all, desc->options);
    all = (struct guest_settings){.mib = to->mib ? to->mib : all.mib,
                                  .max_mib = to->max_mib ? to->max_mib : all.max_mib,
                                  .min_mib = said_or(to->min_mib, all.min_mib),
                                  .vcpus = to->vcpus ? to->vcpus : all.vcpus,
                                  .on_crash = to->on_crash ? to->on_crash : all.on_crash,
                                  .start = {said_or(to->start.autostart, all.start.autostart),
                                            said_or(to->start.order, all.start.order),
                                            said_or(to->start.delay_s, all.start.delay_s)},
                                  .locked = all.locked};

    if (!guests_change(d, call, &g->is.uuid, &(struct guest_change){GUEST_SET, .settings = all}))
        return false;

    daemon_record(d, EVENT_OF_GUEST, g->is.name, "an operator has changed the settings of %s",
                  g->is.name);
    return true;
}

void guests_do_set(struct daemon *d, struct rpc_call *call)
{
    struct guest_settings to = {0};
    struct hv_description desc;
    struct meant m;
    if (!read_settings(call, &to) || !guests_find(d, call, &m) ||
        (m.listed && !guests_may_be_asked(d, call, &m, JOB_SET, "mem-set")))
        return;
    if (!m.kept || !guest_described(&m.kept->is, &desc)) {
        guests_take_in(d, call, &m);
        return;
    }
    if (!guests_may_begin(d, call, &m, JOB_SET))
        return;

    struct setting *s = rpc_state(call, sizeof *s);
    if (!s || !fit_maximum(call, &desc, &to))
        return;

    bool has_no_file =
        m.kept->is.origin == ORIGIN_MADE || guest_has_fact(desc.options, FACT_AUTHORED);
    *s = (struct setting){d, call, desc.uuid, .domid = m.listed ? m.listed->domid : 0,
                          .made = has_no_file};
    snprintf(s->name, sizeof s->name, "%s", m.name);
    if (!check_grant(s, m.kept, &to) || !check_sizes(s, m.listed, &desc, &to) ||
        !store(d, call, m.kept, &desc, &to))
        return;

    /* The memory needs a maximum that has been waiting for the next start. */
    if (!to.max_mib && m.listed && m.listed->report.hotplug && to.mib > m.listed->max_kb / 1024)
        to.max_mib = (uint32_t)(desc.max_kb / 1024);
    plan(s, &to, m.listed);
    go_on(s);
}
