/* Tells an owner why the cluster waits, is slow or hasn't started. No answer names another tenant.
 */
#include "peer/daemon/owners/internal.h"

#include <string.h>

#include "peer/base/array.h"
#include "peer/base/text.h"
#include "peer/daemon/queue/queue.h"

#define SAY(...) vi_text_add(out, OWNERS_VERDICT, __VA_ARGS__)

/* ---- a start or a stop ---- */

static const char *cause_of(struct vi_reader guest)
{
    static const char *const by_text[][2] = {
        {"no such node", "there is no such node"},
        {"answer", "its host doesn't answer"},
        {"removed", "it has migrated or was removed meanwhile"},
        {"allows", "the limit of the domain in which it is has been reached"},
        {"limit", "the limit of the domain in which it is has been reached"},
        {"memory", "its host lacks the memory"}};
    char why[PROVISION_WHY];

    vi_field_text(guest, "why", why, sizeof why);
    for (unsigned i = 0; i < ARRAY_SIZE(by_text); i++)
        if (strstr(why, by_text[i][0]))
            return by_text[i][1];

    if (vi_field_is(guest, "state", "stopping"))
        return "it hasn't shut down";
    if (vi_field_is(guest, "state", "moving"))
        return "it is migrating";
    return why[0] ? "its host refuses that; the operator can see why" : "its turn hasn't come";
}

void owner_write_job(struct vi_writer *w, struct vi_reader job)
{
    char text[PROVISION_WHY];

    if (vi_field_is(job, "phase", "waiting")) {
        put_text(w, "why", vi_field_text(job, "why", text, sizeof text));
        put_uint(w, "until_s", (uint64_t)vi_field_number(job, "until_s"));
    }
    if (!vi_field_flag(job, "failed"))
        return;

    put_array(w, "guests");
    for (struct vi_items g = vi_field_items(job, "guests"); vi_items_next(&g);)
        if (vi_field_flag(g.item, "failed")) {
            vi_open_map(w);
            put_text(w, "name", vi_field_text(g.item, "name", text, sizeof text));
            put_bool(w, "failed", true);
            put_text(w, "why", cause_of(g.item));
            vi_close(w);
        }
    vi_close(w);
}

/* ---- the queue ---- */

static void write_row(struct vi_writer *w, struct vi_reader job, bool is_own)
{
    static const char *const numbers[] = {"nodes",  "vcpus",    "hosts",   "run_time_s",
                                          "used_s", "waited_s", "until_s", "lost_nodes"};
    static const char *const texts[] = {"job", "node_list", "domain"};
    char text[QUEUE_LABEL], why[OWNERS_VERDICT];

    vi_open_map(w);
    put_text(w, "name", is_own ? vi_field_text(job, "name", text, sizeof text) : "(another)");
    put_text(w, "state", vi_field_text(job, "state", text, sizeof text));
    for (unsigned i = 0; i < ARRAY_SIZE(numbers); i++)
        if (vi_has_field(job, numbers[i]))
            put_uint(w, numbers[i], (uint64_t)vi_field_number(job, numbers[i]));

    if (vi_has_field(job, "label"))
        put_text(w, "label", is_own ? vi_field_text(job, "label", text, sizeof text) : "(another)");
    for (unsigned i = 0; is_own && i < ARRAY_SIZE(texts); i++)
        put_text_if_any(w, texts[i], vi_field_text(job, texts[i], text, sizeof text));
    if (is_own && vi_has_field(job, "why_without_names"))
        put_text(w, "why", vi_field_text(job, "why_without_names", why, sizeof why));
    else if (is_own && vi_has_field(job, "parked_for"))
        put_text(w, "why", queue_why(TURN_WHY_JOBS));
    else if (is_own)
        put_text_if_any(w, "why", vi_field_text(job, "why", why, sizeof why));
    vi_close(w);
}

static void on_queue(void *arg, int err, const void *bytes, size_t len)
{
    struct owner_request *q = arg;
    struct vi_reader queue;
    if (owner_failed(q, err))
        return;

    vi_reader_init(&queue, bytes, len);
    struct vi_writer *w = rpc_begin_map(q->call);
    put_bool(w, "complete", vi_field_flag(queue, "complete"));
    put_array(w, "jobs");
    for (struct vi_items j = vi_field_items(queue, "jobs"); vi_items_next(&j);)
        write_row(w, j.item, vi_field_is(j.item, "id", ID_TEXT_OF(&q->is.env)));
    vi_close(w);
    rpc_end(q->call);
}

void owner_do_queue(struct daemon *d, struct rpc_call *call)
{
    static const uint8_t empty_map[] = {0x80};
    struct owner_request *q = owner_request_new(d, call);

    if (q)
        rpc_run(owners_method(d, "queue"), d, empty_map, sizeof empty_map, on_queue, q);
}

/* ---- the verdict ---- */

static double served(const struct roster_entry *g)
{
    if (g->is_parked)
        return 0;
    return g->wants_pct >= 50 ? (double)g->gets_pct / g->wants_pct : 1;
}

static void say_who_takes(struct daemon *d, const struct roster *r, const struct roster_row *row,
                          bool for_owner, char out[OWNERS_VERDICT])
{
    const struct roster_host *h = &r->host[row->host];
    const struct env *rival = envs_by_id(d, &row->is.rival);

    if (row->is.is_capped && h->domain[0])
        SAY("It has reached the limit that %s sets for visitors.", h->domain);
    else if (row->is.is_capped)
        SAY("It has reached its cap.");
    else if (h->domain[0])
        SAY("It runs in %s, whose own guests come first.", h->domain);
    else if (rival && for_owner)
        SAY("Other guests share its host. With `start --run-time`, nodes wait for whole CPUs.");
    else if (rival)
        SAY("On %s, %s takes the CPUs: give both a `--run-time`, or change their `--shares`, with "
            "`violin env priority`.",
            ROSTER_HOST_NAME(r, h), rival->def.name);
    else
        SAY("Its host has fewer CPUs than the guests there want: run fewer at a time.");
}

static void say_waiting(struct daemon *d, const struct env *e, char out[OWNERS_VERDICT])
{
    struct provision_job_view v;

    for (unsigned pos = 0; provision_job_next(provision_core(d), &pos, &v);)
        if (vi_id_equal(&v.env, &e->def.id) && !strcmp(v.phase, "waiting") && v.why[0]) {
            SAY(" A start waits, since %s.", v.why);
            return;
        }
}

void owners_verdict(struct daemon *d, const struct roster *r, const struct env *e, bool for_owner,
                    char out[OWNERS_VERDICT])
{
    const struct roster_row *slowest = NULL;

    for (const struct roster_row *row = r->row; row < r->row + r->n_rows; row++)
        if (row->is.vcpus && (!slowest || served(&row->is) < served(&slowest->is)))
            slowest = row;

    out[0] = '\0';
    if (!slowest) {
        SAY("No guest of %s runs.", e->def.name);
    } else if (slowest->is.is_parked) {
        SAY("%s is parked while another job has its turn: see `%squeue`.", e->def.name,
            for_owner ? "" : "violin ");
    } else if (served(&slowest->is) >= ROSTER_SERVED) {
        SAY("The guests of %s get the CPU time that they want.", e->def.name);
    } else {
        SAY("CPU holds %s back: %s gets %.1f of the %.1f CPUs that it wants. ", e->def.name,
            slowest->is.name, slowest->is.gets_pct / 100.0, slowest->is.wants_pct / 100.0);
        say_who_takes(d, r, slowest, for_owner, out);
    }
    say_waiting(d, e, out);
    if (roster_first_missing(r))
        SAY(" Some hosts don't answer, so guests may be left out.");
}

static void on_guests(struct roster *r)
{
    struct owner_request *q = r->call;
    const struct env *e = owner_keep_own(r);
    char verdict[OWNERS_VERDICT];
    if (!e)
        return;

    owners_verdict(q->d, r, e, true, verdict);
    struct vi_writer *w = rpc_begin_map(q->call);
    put_text(w, "verdict", verdict);
    put_array(w, "guests");
    for (const struct roster_row *row = r->row; row < r->row + r->n_rows; row++)
        if (row->is.vcpus) {
            vi_open_map(w);
            put_text(w, "name", row->is.name);
            put_uint(w, "wants_pct", row->is.wants_pct);
            put_uint(w, "gets_pct", row->is.gets_pct);
            vi_close(w);
        }
    vi_close(w);
    rpc_end(q->call);
}

void owner_do_explain(struct daemon *d, struct rpc_call *call)
{
    owner_ask_all(owner_request_new(d, call), on_guests);
}
