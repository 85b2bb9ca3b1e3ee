/* Judges from a survey whether an environment's protection holds, and puts that into words. It only
 * holds if every host that may have guests has said so. */
#include "peer/daemon/answers/protection/protection.h"

#include <stdio.h>
#include <string.h>

#define NAMED 3 /* hosts in one sentence */

struct host_list {
    unsigned n;
    size_t named; /* length of the names in `text` */
    char text[NAMED * (GOSSIP_NAME_MAX + 2) + 24];
};

static void list(struct host_list *l, struct daemon *d, const struct vi_id *host)
{
    char *end = l->text + l->named;
    size_t room = sizeof l->text - l->named;
    if (++l->n > NAMED)
        snprintf(end, room, " and %u more", l->n - NAMED);
    else
        l->named += (size_t)snprintf(end, room, "%s%.*s", l->n > 1 ? ", " : "", GOSSIP_NAME_MAX,
                                     net_member_name(d, host));
}

struct hosts {
    unsigned capable; /* of being witnesses */
    /* Of those that take part: */
    struct host_list silent, foreign, no_room, no_watchdog;
};

static void sort_host(const struct protection_survey *s, const struct env *e,
                      const struct protection_host *h, struct hosts *out)
{
    bool owns = false, no_room = false;
    bool part = vi_id_equal(&h->id, &s->d->me.id) ? envs_takes_part(e) : envs_has_host(e, &h->id);
    for (unsigned i = 0; i < s->n_guests; i++)
        if (vi_id_equal(&s->guest[i].is.env, &e->def.id) &&
            vi_id_equal(&s->guest[i].host, &h->id)) {
            owns = true;
            no_room |= s->guest[i].is.no_room;
        }
    out->capable += h->reply == PROTECTION_ANSWERS;
    if (part && (h->reply != PROTECTION_ANSWERS || h->refusal[0]))
        list(&out->silent, s->d, &h->id);
    if (no_room)
        list(&out->no_room, s->d, &h->id);
    if (owns && h->reply == PROTECTION_ANSWERS && !h->is.watchdog)
        list(&out->no_watchdog, s->d, &h->id);
}

static void misses(struct protection_verdict *v, const struct host_list *l, const char *before,
                   const char *after)
{
    if (l->n)
        snprintf(v->missing[v->n_missing++], PROTECTION_LINE, "%s %s%s", before, l->text, after);
}

static void say_missing(struct protection_verdict *v, const struct hosts *h, unsigned needed)
{
    if (h->capable < ENV_WITNESSES)
        snprintf(v->missing[v->n_missing++], PROTECTION_LINE,
                 "protection waits for %d hosts that can be witnesses, and has %u: add a host or "
                 "bring one back; it needs no Xen with `hypervisor = \"none\"`",
                 ENV_WITNESSES, h->capable);
    else if (h->capable < needed)
        snprintf(v->missing[v->n_missing++], PROTECTION_LINE,
                 "only %u hosts can be witnesses, and %u were ordered: add hosts, or "
                 "use `--witnesses 3`",
                 h->capable, needed);
    misses(v, &h->silent, "nothing is known of the guests on", ": see `violin status` there");
    misses(v, &h->foreign, "guests in other domains are not protected, as on",
           ": bring them home with `violin env move` there");
    misses(v, &h->no_room, "the other hosts could not carry the guests of",
           ": make room, or see `violin env rule`");
}

/* The protection has held since it holds for the last guest, and has failed since it fails for the
 * first. */
static void count_guests(const struct protection_survey *s, const struct env *e,
                         struct protection_verdict *v)
{
    vi_time held = VI_NEVER, failed = 0;
    for (unsigned i = 0; i < s->n_guests; i++) {
        const struct protect_report *r = &s->guest[i].is;
        if (!vi_id_equal(&r->env, &e->def.id))
            continue;
        v->guests++;
        v->holding += r->holds;
        v->wait = r->wait > v->wait ? r->wait : v->wait;
        if (r->holds && r->lasting < held)
            held = r->lasting;
        if (!r->holds && r->lasting > failed)
            failed = r->lasting;
    }
    v->holds = e->protection.on && !v->n_missing && v->holding == v->guests;
    if (e->protection.on && v->guests)
        v->lasting = v->holds ? held : failed;
}

static void sum_up(struct protection_verdict *v, const struct hosts *h,
                   const struct env_protection *p)
{
    const char *part = p->chosen.n ? " in part" : "";
    const bool on = p->on;

    if (!on && v->guests)
        snprintf(v->summary, sizeof v->summary,
                 "is not protected, but %u guest(s) still need their witnesses until these have "
                 "heard of it",
                 v->guests);
    else if (!on)
        snprintf(v->summary, sizeof v->summary, "is not protected");
    else if (v->holding < v->guests)
        snprintf(v->summary, sizeof v->summary,
                 "should be protected, but %u of %u guest(s) are not", v->guests - v->holding,
                 v->guests);
    else if (!v->holds)
        snprintf(v->summary, sizeof v->summary, "should be protected, but something is missing");
    else if (!v->guests)
        snprintf(v->summary, sizeof v->summary, "is protected%s, and has no %sguest that runs",
                 part, p->chosen.n ? "protected " : "");
    else
        snprintf(v->summary, sizeof v->summary,
                 "is protected%s: the domain could carry the %sguests of any one host, and would "
                 "restart them after %.0f s%s%s",
                 part, p->chosen.n ? "protected " : "", (double)v->wait / 1e6,
                 h->no_watchdog.n ? ", because there is no watchdog on " : "", h->no_watchdog.text);
}

void protection_judge(const struct protection_survey *s, const struct env *e,
                      struct protection_verdict *v)
{
    struct hosts h = {.capable = s->unasked};
    memset(v, 0, sizeof *v);
    for (unsigned i = 0; i < s->n_hosts; i++)
        sort_host(s, e, &s->host[i], &h);
    for (unsigned i = 0; i < e->n_participants; i++)
        if (net_is_foreign(s->d, &e->participants[i]))
            list(&h.foreign, s->d, &e->participants[i]);
    if (e->protection.on)
        say_missing(v, &h, e->protection.witnesses);
    count_guests(s, e, v);
    sum_up(v, &h, &e->protection);
    if (!e->protection.on)
        v->state = v->guests ? "ending" : "off";
    else
        v->state = v->holds ? "holds" : h.capable < ENV_WITNESSES ? "waits" : "incomplete";
}
