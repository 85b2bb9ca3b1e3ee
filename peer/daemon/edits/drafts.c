/* The list of drafts, and the steps that all of them have. No draft outlasts this process. */
#include "peer/daemon/edits/internal.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "peer/base/text.h"

#define DRAFTS_MAX 32

struct edits *edits_new(void)
{
    return calloc(1, sizeof(struct edits));
}

void edits_free(struct daemon *d)
{
    if (!d->edits)
        return;

    for (struct draft *t = LIST_FIRST(&d->edits->drafts), *next; t; t = next) {
        next = LIST_NEXT(t, link);
        draft_refuse(t, VI_ECANCELED, 0, "the peer has stopped");
    }
    for (unsigned i = 0; i < EDITS_TEXTS; i++)
        free(d->edits->texts[i].text);
    edits_rules_free(d);
    free(d->edits);
}

const struct hv_description *edits_next_claim(const struct daemon *d, unsigned *pos)
{
    const struct draft *t;
    unsigned skip = (*pos)++;

    LIST_FOREACH (t, &d->edits->drafts, link)
        if (t->claims && skip-- == 0)
            return &t->next.is;
    return NULL;
}

void edits_random_mac(struct daemon *d, uint8_t mac[6])
{
    static const uint8_t xen_prefix[] = {0x00, 0x16, 0x3e};
    struct vi_id random;

    vi_rng_id(&d->rng, &random);
    memcpy(mac, random.b, 6);
    memcpy(mac, xen_prefix, sizeof xen_prefix);
}

/* ---- a draft's life ---- */

struct draft *draft_new(struct daemon *d, struct rpc_call *call)
{
    struct draft *t = d->edits->n_drafts < DRAFTS_MAX ? calloc(1, sizeof *t) : NULL;
    if (!t) {
        rpc_error(call, VI_EAGAIN, "%s is creating or changing too many guests: try again",
                  d->me.name);
        return NULL;
    }

    t->d = d;
    t->call = call;
    LIST_INSERT_HEAD(&d->edits->drafts, t, link);
    d->edits->n_drafts++;
    return t;
}

void draft_free(struct draft *t)
{
    LIST_REMOVE(t, link);
    t->d->edits->n_drafts--;
    free(t);
}

bool draft_refuse(struct draft *t, int err, unsigned line, const char *fmt, ...)
{
    char text[2 * OBJECTION_TEXT];

    VI_FORMAT_ARGUMENTS(text, sizeof text, fmt);

    if (line)
        rpc_error(t->call, err, "line %u: %s", line, text);
    else
        rpc_error(t->call, err, "%s", text);
    draft_free(t);
    return false;
}

static void write_needs(const struct draft *t, struct vi_writer *w)
{
    put_array_of(w, "needs", t->n_needs);
    for (const struct draft_need *n = t->need; n < t->need + t->n_needs; n++) {
        vi_open_map(w);
        put_text(w, "kind", n->is_image ? "image" : "disk");
        put_text(w, "path", n->place->text);
        put_uint(w, "line", n->place->line);
        if (!n->is_image)
            put_text(w, "vdev", t->next.is.disks[n->place - t->next.disk].vdev);
        vi_close(w);
    }
}

struct vi_writer *draft_answer(struct draft *t)
{
    struct vi_writer *w = rpc_begin_map(t->call);

    put_text(w, "name", t->next.is.name);
    put_uuid(w, "uuid", &t->next.is.uuid);
    put_text(w, "host", t->d->me.name);
    if (t->found.n)
        put_texts(w, "warnings", t->found.warning, t->found.n);
    if (t->n_needs)
        write_needs(t, w);
    return w;
}

void draft_end(struct draft *t)
{
    rpc_end(t->call);
    draft_free(t);
}

/* ---- its guest ---- */

/* Otherwise a domain could come that was built from the former description. */
static bool is_at_rest(struct rpc_call *call, const struct meant *m)
{
    const struct guest_view *v = &m->status.view;

    if (m->kept->is.want == WANT_REMOVE)
        return rpc_refuse(call, VI_ESTATE, "%s is being removed", m->name);
    if (!v->known || v->reboots || m->kept->busy || m->kept->is.intent.kind)
        return rpc_refuse(call, VI_EAGAIN,
                          "%s is just being started, stopped or changed: try again in a moment",
                          m->name);
    return true;
}

static bool may_begin(struct daemon *d, struct rpc_call *call, enum job_kind job,
                      const struct meant *m)
{
    const char *xl_command = job == JOB_RENAME ? "rename" : "config-update";

    return m->listed ? guests_may_be_asked(d, call, m, job, xl_command)
                     : guests_may_begin(d, call, m, job);
}

static bool may_change(struct daemon *d, struct rpc_call *call, enum job_kind job,
                       const struct meant *m, struct hv_description *out)
{
    if (!may_begin(d, call, job, m))
        return false;
    if (m->kept && guest_described(&m->kept->is, out))
        return is_at_rest(call, m);

    guests_take_in(d, call, m);
    return false;
}

static void on_described(void *arg, int err, const char *detail, const struct hv_description *desc)
{
    struct draft *t = arg;
    bool may_pass = err == VI_EAGAIN || err == VI_ENOTFOUND || err == VI_ETIMEDOUT;

    if (err) {
        draft_refuse(t, may_pass ? VI_EAGAIN : VI_ESTATE, 0, "%s can't be described: %s",
                     t->was.name, detail[0] ? detail : vi_strerror(err));
        return;
    }

    t->was = *desc;
    t->found_guest(t);
}

bool draft_find(struct draft *t, struct meant *m)
{
    bool may_edit =
        guests_find(t->d, t->call, m) &&
        (m->kept ? may_change(t->d, t->call, JOB_EDIT, m, &t->was)
                 : may_begin(t->d, t->call, JOB_EDIT, m) && guests_may_take_in(t->d, t->call, m));

    if (!may_edit)
        draft_free(t);
    return may_edit;
}

void draft_describe(struct draft *t, const struct meant *m, draft_step *then)
{
    if (m->kept) {
        t->record_revision = m->kept->revision;
        then(t);
        return;
    }

    t->found_guest = then;
    t->is_of_xl = true;
    t->domid = m->listed->domid;
    strcpy(t->was.name, m->name);
    if (guests_describe_domain(t->d, m->listed, on_described, t))
        on_described(t, VI_EIO, "this host's hypervisor can't be reached", NULL);
}

/* Its description must still be that of its domain. */
static bool is_still_of_xl(struct draft *t, const struct meant *m)
{
    if (m->kept || m->listed->domid != t->domid || !guest_has_devices_of(&t->was, m->listed) ||
        strcmp(m->name, t->was.name) != 0)
        return rpc_refuse(t->call, VI_EAGAIN, "%s was changed meanwhile: try again", m->name);
    return may_begin(t->d, t->call, JOB_EDIT, m) && guests_may_take_in(t->d, t->call, m);
}

bool edits_find(struct daemon *d, struct rpc_call *call, enum job_kind job, struct meant *m,
                struct hv_description *out)
{
    return guests_find(d, call, m) && may_change(d, call, job, m, out);
}

bool draft_find_again(struct draft *t, enum job_kind job, struct meant *m,
                      struct hv_description *out)
{
    *out = t->was;
    if (guests_find_by_id(t->d, t->call, &t->was.uuid, m) &&
        (t->is_of_xl ? is_still_of_xl(t, m) : may_change(t->d, t->call, job, m, out)))
        return true;

    draft_free(t);
    return false;
}
