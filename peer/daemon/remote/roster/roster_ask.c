/* The methods `guests.all` and `locate`: what the members' rosters have. */
#include "peer/daemon/remote/internal.h"

#include <arpa/inet.h>
#include <stdlib.h>
#include <string.h>

#include "peer/base/array.h"
#include "peer/base/err.h"
#include "peer/daemon/envs/lookup.h"
#include "peer/daemon/core/rpc_fields.h"
#include "peer/daemon/envs/named.h"
#include "peer/daemon/remote/roster/roster.h"

#define REPETITIONS_MOST 3 /* of a survey during which hosts come back */
#define HOSTS_MOST       2048
#define REVIVED_WITHIN   (30 * VI_SEC) /* then the gossip knows that a host lives after all */

/* ---- the result ---- */

static void write_addresses(struct vi_writer *w, const struct roster_entry *e)
{
    static const uint8_t v4[12] = {[10] = 0xff, 0xff};
    char text[INET6_ADDRSTRLEN];

    put_array_of(w, "addresses", e->n_ips);
    for (unsigned i = 0; i < e->n_ips; i++) {
        size_t skip = memcmp(e->ip[i], v4, sizeof v4) ? 0 : sizeof v4;
        vi_write_str(w, inet_ntop(skip ? AF_INET : AF_INET6, e->ip[i] + skip, text, sizeof text));
    }
}

static void write_row(struct vi_writer *w, const struct roster *r, const struct roster_row *row)
{
    const struct env *env = envs_by_id(r->arg, &row->is.env);
    const struct vi_id *host = &r->host[row->host].id;

    vi_open_map(w);
    put_text(w, "name", row->is.name);
    put_text_if_any(w, "home_domain", roster_home_of(r->arg, &row->is));
    put_uuid(w, "uuid", &row->is.id);
    put_text(w, "host", net_member_name(r->arg, host));
    put_text_if_any(w, "domain", r->host[row->host].domain);
    if (r->question.name[0]) {
        places_keep_guest_name(r->arg, &row->is.id, row->is.name); /* for the audit trail */
        put_id(w, "host_id", host);
        put_bool(w, "here", vi_id_equal(host, &r->self));
    }
    put_text(w, "state", row->is.state);
    if (row->is.status && r->n_rows <= ROSTER_ENTRIES_MOST / 2) /* so that the result fits */
        host_put_status(w, row->is.status, row->is.reason, row->is.age_ms * VI_MSEC);
    if (row->is.job[0])
        host_put_job(w, row->is.job, row->is.operation);
    if (env)
        put_text(w, "environment", env->def.name);
    if (row->is.vcpus) {
        put_uint(w, "vcpus", row->is.vcpus);
        put_uint(w, "memory_mib", row->is.memory_mib);
    } else if (row->is.boot_vcpus) {
        put_uint(w, "vcpus", row->is.boot_vcpus);
        put_uint(w, "memory_mib", row->is.boot_mib);
        put_flag(w, "at_start", true);
    }
    put_flag(w, "moves_with_env", row->is.moves_with_env && !vi_id_is_zero(&r->question.env));
    if (row->is.n_ips)
        write_addresses(w, &row->is);
    vi_close(w);
}

const char *roster_reply_text(enum roster_reply reply)
{
    static const char *const why[] = {[ROSTER_SILENT] = "doesn't answer",
                                      [ROSTER_LACKS_CALL] = CALL_UNKNOWN,
                                      [ROSTER_UNKNOWN] = "can't reach its hypervisor",
                                      [ROSTER_ABSENT] = "is absent",
                                      [ROSTER_PARTLY] = "has hosts that can't be asked"};
    return why[reply];
}

const char *roster_host_name(const struct roster *r, const struct roster_host *h,
                             char out[DAEMON_NAME])
{
    if (h->domain[0])
        strcpy(out, h->whole_domain ? h->domain : net_member_name(r->arg, &h->id));
    else
        envs_absent_name(r->arg, &h->id, out);
    return out;
}

const struct roster_host *roster_first_missing(const struct roster *r)
{
    for (const struct roster_host *h = r->host; h < r->host + r->n_hosts; h++)
        if (h->reply != ROSTER_ANSWERS)
            return h;
    return NULL;
}

const struct roster_host *roster_partly_known(const struct roster *r)
{
    for (const struct roster_host *h = r->host; h < r->host + r->n_hosts; h++)
        if (h->reply == ROSTER_PARTLY)
            return h;
    return NULL;
}

static bool is_silent_participant(const struct env *e, const struct roster_host *h)
{
    return h->reply == ROSTER_ABSENT || h->ends_trail || envs_has_host(e, &h->id);
}

static void write_missing(struct vi_writer *w, const struct roster *r)
{
    const struct env *e = envs_by_id(r->arg, &r->question.env);

    put_array(w, "missing");
    for (const struct roster_host *h = r->host; h < r->host + r->n_hosts; h++) {
        if (h->reply == ROSTER_ANSWERS)
            continue;
        vi_open_map(w);
        put_text(w, "host", ROSTER_HOST_NAME(r, h));
        put_text_if_any(w, "domain", h->domain);
        put_text(w, "why", roster_reply_text(h->reply));
        put_flag(w, "takes_part", e && is_silent_participant(e, h));
        vi_close(w);
    }
    vi_close(w);
    if (r->unasked)
        put_uint(w, "unasked", r->unasked);
}

void roster_write(struct vi_writer *w, const struct roster *r)
{
    vi_write_str(w, r->question.name[0] ? "found" : "guests");
    vi_write_array(w, r->n_rows);
    for (unsigned i = 0; i < r->n_rows; i++)
        write_row(w, r, &r->row[i]);
    put_text_if_any(w, "namesake_of", r->namesakes_home);
    write_missing(w, r);
}

static void answer(struct roster *r)
{
    struct vi_writer *w = rpc_begin_map(r->call);

    roster_write(w, r);
    if (!r->question.name[0])
        seen_write(w, r);
    rpc_end(r->call);
}

/* ---- whom to ask ---- */

struct roster_host *roster_add_host(struct roster *r, const struct vi_id *id,
                                    enum roster_reply reply)
{
    if (r->n_hosts == HOSTS_MOST) {
        r->unasked++;
        return NULL;
    }
    r->host[r->n_hosts] = (struct roster_host){.id = *id, .reply = reply};
    return &r->host[r->n_hosts++];
}

static bool has_asked_lately(const struct daemon *d, const struct vi_id *member)
{
    const struct revenant *all = d->remote->revenant;

    for (const struct revenant *r = all; r < all + ARRAY_SIZE(d->remote->revenant); r++)
        if (vi_id_equal(&r->id, member) && daemon_now() < r->until)
            return true;
    return false;
}

void remote_note_asker(struct daemon *d, const struct vi_id *from)
{
    struct remote *r = d->remote;

    if (net_is_listed(d, from) && !net_may_live(d, from) && !has_asked_lately(d, from))
        r->revenant[r->next_revenant++ % ARRAY_SIZE(r->revenant)] =
            (struct revenant){*from, daemon_now() + REVIVED_WITHIN};
}

static bool may_answer(const struct daemon *d, const struct gossip_member *m)
{
    return member_may_live(m) || has_asked_lately(d, &m->id);
}

static bool is_wanted(struct daemon *d, const struct env *e, const struct gossip_member *m)
{
    /* A new guest is on a host before the news that this takes part, and has left no trail. */
    bool may_have_guests =
        !e || envs_has_host(e, &m->id) || (may_answer(d, m) && !gossip_is_large(d->gossip));

    return may_have_guests && !m->self && !sleep_sleeps(d, &m->id) &&
           !keyring_revoked(d->keyring, &m->id);
}

/* The gossip forgets a host that has been away for long. */
static void add_forgotten(void *arg, const struct absent_host *h, const struct env *e)
{
    struct roster *r = arg;
    if (!vi_id_is_zero(&r->question.env) && !vi_id_equal(&e->def.id, &r->question.env))
        return;
    for (unsigned i = 0; i < r->n_hosts; i++)
        if (vi_id_equal(&r->host[i].id, &h->id))
            return;
    if (h->guests && !sleep_sleeps(r->arg, &h->id))
        roster_add_host(r, &h->id, ROSTER_ABSENT);
}

static int own_page(void *arg, const uint8_t *body, size_t len, uint8_t *out)
{
    struct daemon *d = arg;
    return remote_roster_answer(d, &d->me.id, body, len, out);
}

/* A member may name any host. Another domain may name its own, and hosts here to which it has sent
 * a guest home; but it makes nobody be asked who wasn't anyway. */
static int lead(struct roster *r, unsigned teller, const struct vi_id *to)
{
    struct daemon *d = r->arg;
    const char *tellers = r->host[teller].domain;
    bool is_ours = vi_id_equal(to, &d->me.id) || net_is_listed(d, to);
    int known = roster_find_host(r, to);

    if (net_is_revoked(d, to))
        return ROSTER_LEADS_OUTSIDE;
    if (known >= 0)
        return !tellers[0] || is_ours || !strcmp(tellers, r->host[known].domain) ? known
                                                                                 : ROSTER_LEADS_FAR;
    if (!is_ours)
        return ROSTER_LEADS_FAR;
    if (tellers[0] || sleep_sleeps(d, to))
        return ROSTER_LEADS_OUTSIDE;

    /* In a large domain, only the hosts that are known to take part were asked. */
    enum roster_reply so_far = net_may_live(d, to) ? ROSTER_ANSWERS : ROSTER_ABSENT;
    return roster_add_host(r, to, so_far) ? (int)r->n_hosts - 1 : ROSTER_LEADS_FAR;
}

static void judge(struct roster *r)
{
    roster_judge_abroad(r);
    roster_drop_namesakes(r);
}

static struct roster plan(struct daemon *d, const struct roster_question *q,
                          void (*done)(struct roster *r), void *call)
{
    struct roster r = {.question = *q,
                       .host = calloc(HOSTS_MOST, sizeof(struct roster_host)),
                       .self = d->me.id,
                       .own = own_page,
                       .believes = roster_believes,
                       .lead = lead,
                       .judge = judge,
                       .done = done,
                       .arg = d,
                       .call = call};

    r.question.trails = !q->disks;
    roster_split_name(d, &r.question);
    return r;
}

bool remote_ask_abroad(struct daemon *d, const struct env *e, void (*done)(struct roster *r),
                       void *call)
{
    struct roster r = plan(d, &(struct roster_question){.env = e->def.id}, done, call);
    if (!r.host)
        return false;

    roster_add_abroad(&r);
    return roster_begin(d->gathers, &r);
}

/* Such a host wasn't asked, and nobody would name it as absent either. */
static bool has_missed_a_return(const struct roster *r)
{
    struct daemon *d = r->arg;
    const struct env *e = envs_by_id(d, &r->question.env);
    struct gossip_member m;

    for (size_t pos = 0; e && gossip_member_next(d->gossip, &pos, &m);) {
        if (!member_may_live(&m) || !is_wanted(d, e, &m))
            continue;

        int at = roster_find_host(r, &m.id);
        if (at < 0 ? !r->unasked : r->host[at].reply == ROSTER_ABSENT)
            return true;
    }
    return false;
}

static bool ask_members(struct roster r);

static void conclude(struct roster *r)
{
    struct daemon *d = r->arg;

    if (!d->stopping && r->repetitions < REPETITIONS_MOST && has_missed_a_return(r)) {
        struct roster again = plan(d, &r->question, r->concluded, r->call);

        again.repetitions = r->repetitions + 1;
        if (ask_members(again))
            return;
    }
    r->concluded(r);
}

static bool ask_members(struct roster r)
{
    struct daemon *d = r.arg;
    const struct roster_question *q = &r.question;
    const struct env *e = envs_by_id(d, &q->env);
    struct gossip_member m;
    if (!r.host)
        return false;

    roster_add_host(&r, &d->me.id, ROSTER_SILENT);
    bool asks_members = !q->is_routine || !gossip_is_large(d->gossip);
    for (size_t pos = 0; asks_members && gossip_member_next(d->gossip, &pos, &m);)
        if (is_wanted(d, e, &m))
            roster_add_host(&r, &m.id, may_answer(d, &m) ? ROSTER_SILENT : ROSTER_ABSENT);
    (void)envs_absent(d, add_forgotten, &r);
    if (q->remembered && (q->name[0] || q->seeks_names)) /* a stopped guest's would seem free */
        (void)envs_absent_with_stopped(d, add_forgotten, &r);
    roster_add_abroad(&r);

    r.concluded = r.done;
    r.done = conclude;
    return roster_begin(d->gathers, &r);
}

bool remote_ask_roster(struct daemon *d, const struct roster_question *q,
                       void (*done)(struct roster *r), void *call)
{
    return ask_members(plan(d, q, done, call));
}

static void ask(struct daemon *d, struct rpc_call *call, const struct roster_question *q)
{
    if (!remote_ask_roster(d, q, answer, call))
        rpc_busy(call);
}

void remote_do_guests_all(struct daemon *d, struct rpc_call *call)
{
    const char *name = rpc_text(call, "env");

    const struct env *e = name[0] ? envs_by_name(d, name) : NULL;
    if (name[0] && !e)
        envs_refuse_name(d, call, name);
    else
        ask(d, call,
            &(struct roster_question){.env = e ? e->def.id : (struct vi_id){{0}},
                                      .remembered = true});
}

void remote_do_locate(struct daemon *d, struct rpc_call *call)
{
    struct roster_question guest = {.remembered = true}, disk = {.disks = true};
    if (!rpc_copy_text(call, "guest", guest.name, sizeof guest.name) ||
        !rpc_copy_text(call, "disk", disk.name, sizeof disk.name))
        return;

    if (!guest.name[0] == !disk.name[0])
        rpc_error(call, VI_EINVAL, "name either a `guest` or a `disk`");
    else
        ask(d, call, guest.name[0] ? &guest : &disk);
}
