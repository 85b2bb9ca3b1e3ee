/* Checks a draft: against libxl's rules, against its environment's grant, against all other guests,
 * and last by the agent, which judges it as a guest from another host. */
#include "peer/daemon/edits/internal.h"

#include <stdio.h>
#include <string.h>

#include "peer/base/array.h"
#include "peer/daemon/apart/apart.h"
#include "peer/daemon/envs/locks.h"
#include "peer/daemon/envs/tenants.h"
#include "xen/start_rules.h"
#include "xen/storage_id.h"

static struct grant_size size_of(const struct draft *t)
{
    const struct hv_description *g = &t->next.is;
    struct grant_size size = {(uint32_t)(g->max_kb >> 10), g->vcpus, 0};

    for (const struct hv_disk *k = g->disks; k < g->disks + g->n_disks; k++) {
        const struct disk_info *copy = host_disk(t->d, &k->id);
        unsigned place = guest_disk_place(&g->uuid, &k->id);
        uint64_t planned = place < GUEST_DISKS ? t->disks.sectors[place] : 0;
        uint64_t mib = (copy ? copy->record.sectors : planned) >> 11;

        size.disk_mib = mib > size.disk_mib ? (uint32_t)mib : size.disk_mib;
    }
    return size;
}

/* `xl` has started it so far, in this environment, from the file that Violin gets now. */
static bool is_taken_from_xl(const struct draft *t, const struct env *e)
{
    struct found_guest g;

    return t->is_new && t->text[0] && host_find_by_name(t->d, t->next.is.name, &g) == 1 &&
           found_is_left_to_xl(&g) && envs_of_found(t->d, &g) == e;
}

/* A guest that this domain puts into another's environment stays this domain's own. */
static bool suits_environment(struct draft *t)
{
    struct hv_description *g = &t->next.is;
    const struct env *e = envs_by_id(t->d, &g->vifs[0].environment);
    const struct env *reserver = edits_reserver_of(t->d, e, g->name);
    const struct grant_size size = size_of(t);
    bool joins = !vi_id_equal(&g->vifs[0].environment, &t->was.vifs[0].environment);
    char why[OBJECTION_TEXT];

    if (!e || e->removed)
        return draft_refuse(t, VI_ESTATE, 0, "the environment of %s was removed", g->name);
    if (joins && apart_is_unsettled(t->d, &t->was.vifs[0].environment, &g->uuid))
        return draft_refuse(t, VI_ESTATE, 0, EDITS_UNSETTLED, g->name, "environment");
    if (reserver && (t->is_new || (joins && reserver == e)))
        return draft_refuse(t, VI_EEXIST, t->next.name_line, EDITS_NAME_OF_NODE, g->name,
                            reserver->def.name);
    guest_vlans_copy(g, &t->was);
    if (joins)
        guest_set_hosts_own(g->options, strcmp(e->def.home, t->d->me.cert.domain) != 0);
    if (guest_is_hosts_own(g->options) || !envs_if_granted(e, g->name))
        return true;

    if (joins && !is_taken_from_xl(t, e) && envs_check_newcomer(e, g->name, why, sizeof why))
        return draft_refuse(t, VI_EAUTH, t->next.name_line, "%s", why);
    if (joins)
        objections_warn(&t->found, "the grant of %s covers %s, so %s can use it", e->def.name,
                        g->name, envs_owner(e));

    unsigned had = joins || t->is_new ? 0 : envs_exposure(t->d, &t->was);
    return (!envs_check_limits(e, 0, &size, why, sizeof why) &&
            !envs_check_exposure(t->d, g, ~had, why, sizeof why)) ||
           draft_refuse(t, VI_EAUTH, 0, "%s", why);
}

static void warn_of_lost_lock(struct draft *t)
{
    const struct env *former = envs_by_id(t->d, &t->was.vifs[0].environment);
    bool leaves = former && !vi_id_equal(&former->def.id, &t->next.is.vifs[0].environment);

    if (leaves && envs_is_locked(former))
        objections_warn(&t->found, "%s leaves %s and its lock: see `violin guest lock`",
                        t->was.name, former->def.name);
}

static unsigned line_of(const struct draft *t, const struct start_fault *f)
{
    const char *text = t->text;
    unsigned line = 0;

    if (f->disk >= 0 || f->vif >= 0)
        return f->disk >= 0 ? t->next.disk[f->disk].line : t->next.bridge[f->vif].line;

    for (struct xl_statement s; xl_file_next(&text, &s);) {
        if (!xl_piece_is(s.key, f->setting))
            continue;
        line = 1;
        for (const char *c = t->text; c < s.key.at; c++)
            line += *c == '\n';
    }
    return line;
}

static bool suits_libxl(struct draft *t)
{
    struct start_fault fault;

    return start_rules_hold(&t->next.is, &fault) ||
           draft_refuse(t, VI_EINVAL, line_of(t, &fault), "%s", fault.text);
}

static bool is_sound(struct draft *t)
{
    const struct hv_description *g = &t->next.is;
    const char *fault = hv_description_fault(g);
    bool has_new_size = g->target_kb != t->was.target_kb || g->vcpus != t->was.vcpus;
    struct objections said = {.n = 0}; /* an order from images has had these warnings */

    if (fault)
        return draft_refuse(t, VI_EINVAL, 0, "no host would accept %s", fault);

    struct objections *found = t->text[0] ? &t->found : &said;
    if (has_new_size)
        provision_check_size(t->d, &(struct provision_size){g->target_kb, g->max_kb, g->vcpus},
                             true, found);
    return !found->refusal[0] || draft_refuse(t, VI_EINVAL, 0, "%s", found->refusal);
}

/* ---- the agent ---- */

/* The guest's own domain must not be in the way, nor disks that are still to be made. */
static void make_trial(const struct draft *t, struct hv_description *trial)
{
    char name[32];

    *trial = t->next.is;
    vi_rng_id(&t->d->rng, &trial->uuid);
    snprintf(trial->name, sizeof trial->name, "trial-%02x%02x", trial->uuid.b[0], trial->uuid.b[1]);

    for (unsigned i = 0; i < trial->n_vifs; i++) {
        edits_random_mac(t->d, trial->vifs[i].mac);
        snprintf(name, sizeof name, "vif%u.vifname=", i);
        if (cfg_has_option(t->was.options, "vifname"))
            hv_options_drop(trial->options, name);
    }
    for (unsigned i = trial->n_disks; i-- > 0;)
        if (trial->disks[i].kind == HV_DISK_MOVABLE || guest_same_data(&t->was, &trial->disks[i]))
            hv_description_drop_disk(trial, i);
}

static void on_tried(void *arg, int err, const char *detail)
{
    struct draft *t = arg;

    if (err) /* after VI_ENOTFOUND, a command would look for the guest on other hosts */
        draft_refuse(t, err == VI_ENOTFOUND ? VI_EINVAL : err, 0, "%s couldn't start %s: %s",
                     t->d->me.name, t->next.is.name, detail[0] ? detail : vi_strerror(err));
    else if (draft_has_own_disks(t))
        t->checked(t);
}

static void ask_agent(struct draft *t)
{
    struct hypervisor *h = host_hypervisor(t->d);
    struct hv_description trial;

    make_trial(t, &trial);
    envs_note_home(t->d, &trial);
    if (t->only_checks && (t->n_needs || t->lacks_image)) {
        on_tried(t, 0, ""); /* the agent would only miss what a check doesn't store */
    } else if (t->n_needs) {
        (void)draft_answer(t);
        draft_end(t);
    } else if (h->ops->can_create(h, &trial, on_tried, t)) {
        on_tried(t, VI_EIO, "its hypervisor can't be reached");
    }
}

static bool has_bridges(struct draft *t)
{
    for (unsigned i = 0; i < t->next.is.n_vifs; i++) {
        const struct env *e = envs_by_id(t->d, &t->next.is.vifs[i].environment);

        if (e && !e->open && !e->problem[0])
            return draft_refuse(t, VI_EAGAIN, 0, "%s has no bridge for %s yet: try again",
                                t->d->me.name, e->def.name);
    }
    return true;
}

void draft_check(struct draft *t, draft_step *then)
{
    t->checked = then;
    warn_of_lost_lock(t);
    if (is_sound(t) && suits_libxl(t) && suits_environment(t) && has_bridges(t))
        draft_check_unique(t, ask_agent);
}

/* ---- what other hosts would say ---- */

static unsigned count_movable(const struct hv_description *g)
{
    unsigned n = 0;

    for (unsigned i = 0; i < g->n_disks; i++)
        n += g->disks[i].kind == HV_DISK_MOVABLE;
    return n;
}

void draft_write_obstacles(const struct draft *t, struct vi_writer *w)
{
    const struct hv_description *g = &t->next.is;
    bool leads_outside = g->n_vifs > 1 && vi_id_is_zero(&g->vifs[1].environment);
    char options[HV_OPTIONS_MAX];

    const struct {
        bool holds;
        const char *text;
    } obstacles[] = {
        {leads_outside && !g->kept, "it can't migrate, since an interface is in no environment"},
        {leads_outside && g->kept, "it migrates only to hosts that have an `outside-bridge`"},
        {count_movable(g) > HV_MOVABLE_MAX, "it can't migrate with more than 16 writable disks"},
        {storage_count(g->disks, g->n_disks) > 0,
         "it migrates only while it runs, and only to hosts that have its shared storage"},
        {cfg_has_option(g->options, "cpus"), "it migrates only to hosts that have its `cpus`"},
        {cfg_has_option(g->options, "pool"), "it migrates only to hosts that have its `pool`"},
        {cfg_has_option(g->options, "script"),
         "it migrates only to hosts whose `vif-scripts` allow its `script`"},
        {cfg_has_option(g->options, "vifname"),
         "it migrates only to hosts on which its `vifname` is free"},
        {cfg_has_option(g->options, "bootloader"),
         "it migrates only to hosts whose `boot-loaders` have pygrub"},
        {t->runs && !guest_edit_pack(strcpy(options, t->was.options), g),
         "it can't migrate until its next start, since its configuration is so large"}};

    put_array(w, "stays");
    for (size_t i = 0; i < ARRAY_SIZE(obstacles); i++)
        if (obstacles[i].holds)
            vi_write_str(w, obstacles[i].text);
    vi_close(w);
}
