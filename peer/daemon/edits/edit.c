/* `violin guest edit`. peer/common/keeper/edited.h says what becomes of a running guest's edit. */
#include "peer/daemon/edits/internal.h"

#include <stdio.h>
#include <string.h>

#include "peer/common/keeper/started.h"
#include "peer/daemon/federation/visitors.h"

#define TOO_LONG "the configuration of %s is too long to be edited"

/* It names the configuration as an editor has got it. */
static const char *revision_of(const char *text, char out[VI_ID_TEXT])
{
    struct vi_id hash;

    vi_id_hash(&hash, "violin configuration", text, strlen(text), "", 0);
    return vi_id_format(&hash, out);
}

/* ---- `guest.config` ---- */

static void answer_config(struct daemon *d, struct rpc_call *call, const struct hv_description *g,
                          bool of_started)
{
    char text[XL_FILE_SIZE], revision[VI_ID_TEXT];
    struct hv_description started;

    bool fits = guests_config(d, g, CONFIG_WITH_NAMES, text);
    revision_of(text, revision);
    if (of_started && guest_started(g, &started))
        fits &= guests_config(d, &started, CONFIG_WITH_NAMES, text);
    if (!fits) {
        rpc_error(call, VI_EFULL, TOO_LONG, g->name);
        return;
    }

    struct vi_writer *w = rpc_begin_map(call);
    put_text(w, "name", g->name);
    put_uuid(w, "uuid", &g->uuid);
    put_text(w, "text", text);
    put_text(w, "revision", revision);
    rpc_end(call);
}

static void on_found_for_config(struct draft *t)
{
    answer_config(t->d, t->call, &t->was, false);
    draft_free(t);
}

void edits_do_config(struct daemon *d, struct rpc_call *call)
{
    bool of_started = rpc_flag(call, "started");
    struct hv_description desc;
    struct draft *t;
    struct meant m;
    if (!guests_find(d, call, &m))
        return;

    if (m.kept && guest_described(&m.kept->is, &desc))
        answer_config(d, call, &desc, of_started);
    else if ((t = draft_new(d, call)) && draft_find(t, &m))
        draft_describe(t, &m, on_found_for_config);
}

/* ---- the answer ---- */

/* Returns how many settings differ, and writes their names unless w is NULL. */
static unsigned list_changes(const struct draft *t, struct vi_writer *w)
{
    struct xl_statement s;
    unsigned n = 0;

    for (unsigned of_removed = 0; of_removed <= 1; of_removed++)
        for (const char *text = of_removed ? t->before : t->after; xl_file_next(&text, &s);) {
            bool differs = of_removed
                               ? !xl_file_written(t->after, s.key).len
                               : !xl_pieces_equal(s.value, xl_file_written(t->before, s.key));
            n += differs;
            if (differs && w)
                vi_write_strn(w, s.key.at, s.key.len);
        }
    return n;
}

static void write_detached(const struct draft *t, struct vi_writer *w)
{
    put_array(w, "detached");
    for (const struct hv_disk *k = t->was.disks; k < t->was.disks + t->was.n_disks; k++)
        if (guest_disk_holds_data(k) && !guest_same_data(&t->next.is, k))
            guests_write_disk(t->d, w, k);
    vi_close(w);
}

/* The record may lack another disk by now, because `disk detach` has run beside the edit. */
static void write_hot_plugged(const struct draft *t, struct vi_writer *w)
{
    put_array(w, "to_attach");
    for (unsigned i = 0; i < t->next.is.n_disks; i++)
        if (t->hot_plugged >> i & 1)
            guests_write_disk(t->d, w, &t->next.is.disks[i]);
    vi_close(w);
}

static void answer(void *arg, enum guest_spread how)
{
    struct draft *t = arg;

    if (how != SPREAD_DONE)
        objections_warn(&t->found, GUEST_UNCONFIRMED);

    struct vi_writer *w = draft_answer(t);
    put_bool(w, "off", !t->runs);
    put_flag(w, "as_started", t->is_as_started);
    put_array(w, "changes");
    (void)list_changes(t, w);
    vi_close(w);

    draft_write_differences(t, w);
    write_detached(t, w);
    if (t->runs)
        write_hot_plugged(t, w);
    draft_write_obstacles(t, w);
    draft_end(t);
}

/* ---- what can't change ---- */

static bool keeps_identity(struct draft *t)
{
    struct hv_description *g = &t->next.is;

    if (strcmp(g->name, t->was.name) != 0)
        return draft_refuse(t, VI_EINVAL, t->next.name_line,
                            "an edit keeps the name %s: use `violin guest rename %s %s`",
                            t->was.name, t->was.name, g->name);
    if (t->next.uuid_line && !vi_id_equal(&g->uuid, &t->was.uuid))
        return draft_refuse(t, VI_EINVAL, t->next.uuid_line,
                            "a guest keeps its UUID: `violin guest clone` makes one with another");

    g->uuid = t->was.uuid;
    g->kept = t->was.kept;
    memcpy(g->cpu_features, t->was.cpu_features, sizeof g->cpu_features);
    return true;
}

/* The first interface says which environment a guest belongs to, and which of its nodes it is. */
static const char *fault_of_first_interface(const struct draft *t, const struct meant *m)
{
    const struct hv_description *g = &t->next.is;
    bool leaves = !vi_id_equal(&g->vifs[0].environment, &t->was.vifs[0].environment);
    bool has_other_mac = memcmp(g->vifs[0].mac, t->was.vifs[0].mac, sizeof g->vifs[0].mac) != 0;

    if (m->kept && m->kept->is.origin == ORIGIN_MADE && (leaves || has_other_mac))
        return "a node keeps the network and MAC address of its first interface: add another "
               "interface, or use `violin guest clone`";
    if (!leaves)
        return NULL;
    if (visitor_env(t->d, &g->uuid))
        return "a guest of another domain stays in its environment";
    if (host_guest_protected(t->d, &g->uuid))
        return "a protected guest stays in its environment: use `violin env unprotect` first";
    return m->listed ? "stop the guest before its first interface changes its environment" : NULL;
}

/* ---- the record ---- */

/* What `guest set` has stored would override the edit. */
static void withdraw_settings(const struct hv_description *was, struct hv_description *g)
{
    struct guest_settings s;
    bool has_any = guest_settings_read(&s, g->options);

    s.mib = s.mib ? (uint32_t)(g->target_kb >> 10) : 0;
    s.max_mib = s.max_mib ? (uint32_t)(g->max_kb >> 10) : 0;
    s.vcpus = s.vcpus && !cfg_has_option(g->options, "vcpus") ? g->vcpus : 0;
    if (s.on_crash || g->on_crash != was->on_crash)
        s.on_crash = cfg_has_option(g->options, "on_crash") ? 0 : g->on_crash + 1;

    if (has_any || s.on_crash)
        (void)guest_settings_write(&s, g->options);
    hv_options_drop(g->options, HV_OPTION_OWN_KB);
}

/* The command attaches a new disk afterwards, which also puts it into the record. */
static bool keep_disks_of_domain(struct draft *t, const struct hv_description *present,
                                 struct hv_description *g)
{
    for (unsigned i = g->n_disks; i-- > 0;) {
        const struct hv_disk *k = &g->disks[i], *same = guest_same_data(present, k);
        const struct hv_disk *there = guest_disk_by_vdev(present->disks, present->n_disks, k->vdev);
        bool stays = same && same == there && same->readonly == k->readonly &&
                     !strcmp(same->storage_id, k->storage_id);

        if (k->kind == HV_DISK_MOVABLE && !same && !there) {
            hv_description_drop_disk(g, i);
            t->hot_plugged |= 1U << i;
        } else if (!stays &&
                   (guest_disk_holds_data(k) || (there && guest_disk_holds_data(there)))) {
            return draft_refuse(t, VI_ESTATE, t->next.disk[i].line,
                                "stop %s before this change of %s", g->name, k->vdev);
        }
    }

    bool fits = t->is_as_started || guest_add_fact(g->options, FACT_PENDING);
    for (const struct hv_disk *k = present->disks; k < present->disks + present->n_disks; k++)
        if (guest_disk_holds_data(k) && !guest_same_data(g, k))
            fits &= guest_add_leaving_disk(g, k);
    return fits || draft_refuse(t, VI_EFULL, 0, "stop %s before so large a change", g->name);
}

static bool is_as_it_was(struct draft *t, const struct hv_description *present)
{
    char revision[VI_ID_TEXT];

    if (!guests_config(t->d, present, CONFIG_WITH_NAMES, t->before) ||
        !guests_config(t->d, &t->next.is, CONFIG_WITH_NAMES, t->after))
        return draft_refuse(t, VI_EFULL, 0, TOO_LONG, present->name);
    if (t->revision[0] && strcmp(t->revision, revision_of(t->before, revision)) != 0)
        return draft_refuse(t, VI_EEXPIRED, 0, "%s was changed meanwhile: edit it again",
                            present->name);

    /* The draft has taken over what no text shows, such as a lock. */
    return t->is_of_xl ||
           keeper_find(t->d->keeper, &present->uuid)->revision == t->record_revision ||
           draft_refuse(t, VI_EAGAIN, 0, "%s was changed meanwhile: try again", present->name);
}

/* Is the text of the edit that of this description? */
static bool is_like(struct draft *t, const struct hv_description *g)
{
    char text[XL_FILE_SIZE];

    return guests_config(t->d, g, CONFIG_WITH_NAMES, text) && !strcmp(text, t->after);
}

/* False: it isn't known, since the record of its edit lacks that. */
static bool find_started(struct draft *t, const struct meant *m,
                         const struct hv_description *present, struct hv_description *out)
{
    if (guest_started(present, out)) {
        t->is_as_started = is_like(t, out);
        return true;
    }

    *out = *present;
    if (m->listed)
        guests_take_sizes(t->d, out, m->listed);
    return !guest_has_fact(present->options, FACT_PENDING);
}

/* A guest of `xl` becomes Violin's. */
static bool take_from_xl(struct draft *t, const struct meant *m)
{
    guests_keep(t->d, m->listed);
    return guest_status(t->d->keeper, &t->was.uuid).kept ||
           draft_refuse(t, VI_EFULL, 0, "%s has too many guests", t->d->me.name);
}

static void store(struct draft *t, const struct hv_description *g)
{
    if (!guests_change(t->d, t->call, &g->uuid,
                       &(struct guest_change){GUEST_DESCRIBE, .description = g})) {
        draft_free(t);
        return;
    }

    t->claims = false;
    if (list_changes(t, NULL))
        daemon_record(t->d, EVENT_OF_GUEST, g->name, "an operator has edited %s", g->name);
    t->wait = (struct guest_wait){.guest = g->uuid, .done = answer, .arg = t};
    guests_await_standby(t->d, &t->wait);
}

static void on_checked(struct draft *t)
{
    struct hv_description present, started, edited = t->next.is;
    struct meant m;
    if (!draft_find_again(t, JOB_EDIT, &m, &present) || !is_as_it_was(t, &present))
        return;

    const char *fault = fault_of_first_interface(t, &m);
    if (fault) {
        draft_refuse(t, VI_ESTATE, t->next.bridge[0].line, "%s", fault);
        return;
    }

    if (!draft_suits_seed(t))
        return;

    bool knows_started = find_started(t, &m, &present, &started);
    bool changes = list_changes(t, NULL) > 0;

    t->runs = m.listed != NULL;
    guest_forget_started(&edited);
    withdraw_settings(&present, &edited);
    if (t->runs && !keep_disks_of_domain(t, &present, &edited))
        return;
    if (changes && knows_started && !t->is_as_started && !guest_note_started(&edited, &started))
        objections_warn(&t->found, "%s has so many settings that this edit can't be undone",
                        edited.name);

    if (!changes)
        guest_paths_copy(present.options, t->next.is.options);

    if (t->only_checks || (!changes && !t->is_of_xl && !t->paths.has_news))
        answer(t, SPREAD_DONE);
    else if (!t->is_of_xl || take_from_xl(t, &m))
        store(t, changes ? &edited : &present);
}

static void on_found(struct draft *t)
{
    guest_edit_settle(&t->was);
    if (keeps_identity(t))
        draft_resolve_and_check(t, on_checked);
}

void edits_do_edit(struct daemon *d, struct rpc_call *call)
{
    bool ignores_seed = rpc_flag(call, "ignore_seed");
    char revision[VI_ID_TEXT];
    struct draft *t;
    struct meant m;
    if (!rpc_copy_text(call, "revision", revision, sizeof revision) || !(t = draft_new(d, call)))
        return;

    strcpy(t->revision, revision);
    t->ignores_seed = ignores_seed;
    if (draft_find(t, &m) && draft_take_text(t))
        draft_describe(t, &m, on_found);
}
