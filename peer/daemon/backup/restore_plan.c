/* What a backup's guest becomes on this host, and whether it may come into being. */
#include "peer/daemon/backup/internal.h"

#include <stdio.h>
#include <string.h>
#include <sys/param.h>

#include "peer/base/text.h"
#include "peer/daemon/apart/apart.h"
#include "peer/daemon/edits/edits.h"
#include "peer/daemon/envs/locks.h"
#include "peer/daemon/guests/guests.h"
#include "peer/daemon/host/witness.h"
#include "peer/daemon/protect/protect.h"
#include "peer/daemon/federation/abroad.h"
#include "peer/common/keeper/settings.h"
#include "peer/daemon/envs/tenants.h"

#define NAME_WORD    "violin.name="
#define RIVAL_MOST   (10 * VI_SEC) /* for another host to withdraw its claim */
#define JOB_MOST     (20 * VI_SEC) /* for a short job of the original to end */
#define RELEASE_MOST (30 * VI_SEC) /* for the witnesses and the standby to let the original go */

void restore_obstacle(struct backup_job *j, int err, const char *fmt, ...)
{
    char text[BACKUP_WHY];

    VI_FORMAT_ARGUMENTS(text, sizeof text, fmt);
    if (!strstr(j->why, text))
        vi_text_item(j->why, sizeof j->why, ". Also, ", "%s", text);
    j->err = j->err ? j->err : err;
}

/* ---- what it becomes ---- */

/* Guests that Violin made learn their name from their command line. */
static void rename_in_cmdline(struct hv_description *g)
{
    char *word = strstr(g->cmdline, NAME_WORD), line[sizeof g->cmdline];
    if (word &&
        (size_t)snprintf(line, sizeof line, "%.*s" NAME_WORD "%s%s", (int)(word - g->cmdline),
                         g->cmdline, g->name, word + strcspn(word, " ")) < sizeof line)
        memcpy(g->cmdline, line, sizeof line);
}

/* A copy with one of these could keep its original from starting on the same host. */
static void drop_exclusive_options(char *options)
{
    static const char *const names[] = {"vifname=", "vncdisplay=", "vncunused="};

    for (char *line = options, *end; (end = strchr(line, '\n'));) {
        bool drops = false;
        for (size_t i = 0; i < sizeof names / sizeof *names; i++)
            drops |= memmem(line, strcspn(line, "=\n") + 1, names[i], strlen(names[i])) != NULL;
        if (drops)
            memmove(line, end + 1, strlen(end));
        else
            line = end + 1;
    }
}

static void make_new(struct daemon *d, struct hv_description *g, const char *name)
{
    static const uint8_t xen_prefix[] = {0x00, 0x16, 0x3e};
    struct vi_id random;

    vi_rng_id(&d->rng, &g->uuid);
    snprintf(g->name, sizeof g->name, "%s", name);
    rename_in_cmdline(g);
    drop_exclusive_options(g->options);
    guest_settings_make_new(g->options);
    g->kept = false;
    for (unsigned i = 0; i < g->n_vifs; i++) {
        vi_rng_id(&d->rng, &random);
        memcpy(g->vifs[i].mac, random.b, sizeof g->vifs[i].mac);
        memcpy(g->vifs[i].mac, xen_prefix, sizeof xen_prefix);
    }
}

static const struct kept_guest *original_here(const struct backup_job *j)
{
    const struct kept_guest *g = keeper_find(j->d->keeper, &j->m.guest.uuid);
    return g && g->is.want != WANT_NOTHING ? g : NULL;
}

/* The guest may have been renamed since its backup, and another one have got the former name. */
static void keep_present_name(struct backup_job *j)
{
    const struct kept_guest *original = original_here(j);
    struct hv_description *g = &j->m.guest;
    if (!original || !strcmp(original->is.name, g->name))
        return;

    guest_note_first_name(g->options, g->name);
    memcpy(g->name, original->is.name, sizeof g->name);
}

void restore_identify(struct backup_job *j, const char *name, bool replaces)
{
    struct manifest *m = &j->m;
    int err = manifest_decode(m, j->text, j->len);
    bool lacks_first_piece = !j->has_no_command && (!j->len || j->text[0] != '{');

    if (err && lacks_first_piece)
        restore_obstacle(j, err, "%s has given the restore up, or has restarted Violin: try again",
                         j->d->me.name);
    else if (err)
        restore_obstacle(j, err, "%s can't read the backup's description%s", j->d->me.name,
                         err == VI_EVERSION ? ": upgrade its Violin" : "");
    if (host_witness_only(j->d) || host_guests_unknown(j->d) || !host_recovered(j->d))
        restore_obstacle(j, VI_ESTATE, "%s can't reach a hypervisor: name another host",
                         j->d->me.name);
    if (j->err)
        return;

    if (replaces)
        keep_present_name(j);
    j->is_new = name[0] && strcmp(name, m->guest.name) != 0;
    if (j->is_new)
        make_new(j->d, &m->guest, name);
    if (hv_description_fault(&m->guest))
        restore_obstacle(j, VI_EINVAL,
                         "`%s` is not a guest's name: use letters, digits, `_`, `.`, `+` and `-`",
                         name);

    struct vi_id occasion;
    vi_rng_id(&j->d->rng, &occasion);
    hv_options_next_generation(m->guest.options, &occasion);

    const struct kept_guest *original = original_here(j);
    if (original)
        (void)guest_described(&original->is, &j->original);
}

/* ---- may it? ---- */

/* The original is on this host, and is to be replaced. */
static void judge_replaced(struct backup_job *j)
{
    const struct hv_description *g = &j->m.guest;
    const struct kept_guest *kept = original_here(j);

    if (!host_owns(j->d, &g->uuid))
        restore_obstacle(j, VI_ESTATE, "%s is migrating: see `violin handover list`", g->name);
    else if (!kept || !guests_is_unlisted(j->d, kept) || kept->starting || kept->busy)
        restore_obstacle(j, VI_ESTATE, "%s isn't off: use `violin guest stop %s`", g->name,
                         GUEST_TYPED(j->d, &g->uuid, g->name));
}

static void judge_row(struct backup_job *j, const struct roster_entry *e, const struct vi_id *at)
{
    const char *host = net_member_name(j->d, at);

    if (!strcmp(e->state, ROSTER_RESTORING))
        restore_obstacle(j, VI_EEXIST, "%s is restoring `%s` already", host, e->name);
    else if (j->recovers && vi_id_equal(&e->id, &j->m.guest.uuid))
        restore_obstacle(j, VI_EEXIST, "%s has it already (%s)", host, e->state);
    else if (j->recovers)
        restore_obstacle(j, VI_EEXIST,
                         "%s has another guest `%s` (%s): use `violin guest rename` for that one",
                         host, e->name, e->state);
    else if (j->is_new)
        restore_obstacle(j, VI_EEXIST, "%s has a guest `%s` (%s): use another %s", host, e->name,
                         e->state, j->is_clone ? "name" : "`--name`");
    else if (!vi_id_equal(&e->id, &j->m.guest.uuid))
        restore_obstacle(j, VI_EEXIST,
                         "%s has a guest `%s` (%s) with another UUID: remove it if you don't need "
                         "it, or restore the backup as a new guest with `--name`",
                         host, e->name, e->state);
    else if (!j->m.disks.replaces)
        restore_obstacle(j, VI_EEXIST,
                         "%s has the original, `%s` (%s): use `--replace` while it is off, or "
                         "restore the backup as a new guest with `--name`",
                         host, e->name, e->state);
    else if (!vi_id_equal(at, &j->d->me.id))
        restore_obstacle(j, VI_EEXIST,
                         "%s has the original, `%s` (%s), which can only be replaced there", host,
                         e->name, e->state);
    else
        judge_replaced(j);
}

const char *restore_home(const struct backup_job *j)
{
    return j->is_new ? NULL : envs_home_of_described(j->d, &j->m.guest);
}

static bool collides(const struct backup_job *j, const struct vi_id *uuid, const char *name,
                     const char *home)
{
    return vi_id_equal(uuid, &j->m.guest.uuid) ||
           (!strcmp(name, j->m.guest.name) && host_same_home(home, restore_home(j)));
}

/* Another restore on this host may have ended while the other hosts were asked. */
static bool has_become_a_guest(const struct backup_job *j, const struct roster_entry *claim)
{
    struct found_guest g;

    return !vi_id_equal(&claim->id, &j->m.guest.uuid) && host_find_by_id(j->d, &claim->id, &g);
}

/* A restore claims its guest before it asks for the last time, and goes on only if it sees no other
 * claim. Of two that see each other, that of the smaller host waits for the other to fail. */
bool restore_judge_name(struct backup_job *j, const struct roster *r)
{
    const struct backup_job *other;
    bool may_wait = j->claimed_at && daemon_now() - j->claimed_at < RIVAL_MOST, decided = true;

    LIST_FOREACH (other, &j->d->backups->jobs, link)
        if (other != j && other->claimed_at && !other->err &&
            collides(j, &other->m.guest.uuid, other->m.guest.name, restore_home(other)))
            restore_obstacle(j, VI_EEXIST, "%s is restoring `%s` already", j->d->me.name,
                             other->m.guest.name);

    for (const struct roster_row *row = r->row; row < r->row + r->n_rows; row++) {
        const struct vi_id *host = &r->host[row->host].id;
        bool claim = !strcmp(row->is.state, ROSTER_RESTORING);
        int order = vi_id_compare(&j->d->me.id, host);

        if (!collides(j, &row->is.id, row->is.name, roster_home_of(j->d, &row->is)))
            continue;
        if (claim && order == 0 && !has_become_a_guest(j, &row->is))
            continue;
        /* The recovery deals with its originals. */
        if (j->recovers && !j->minds_members && !claim && order != 0)
            continue;
        if (claim && may_wait && order < 0)
            decided = false;
        else
            judge_row(j, &row->is, host);
    }
    return decided;
}

static bool may_have(struct daemon *d, const struct roster_host *h, const struct env *e)
{
    if (!h->domain[0])
        return true;

    const struct federation_domain *f = federation_find(d, h->domain);
    return e && (h->whole_domain ? f && abroad_may_be_in(d, e, f) : abroad_has_host(d, e, &h->id));
}

/* Silence proves nothing: the original may run behind a cut link. */
static void judge_silence(struct backup_job *j, const struct roster *r)
{
    const struct env *e = envs_by_id(j->d, &j->m.guest.vifs[0].environment);
    char host[DAEMON_NAME];
    bool unasked = r->unasked;
    unsigned n = 0;

    for (unsigned i = 0; e && !abroad_is_ours(j->d, e) && i < e->n_participants; i++)
        unasked |= net_is_foreign(j->d, &e->participants[i]);
    if (unasked)
        restore_obstacle(j, VI_ESTATE,
                         "the original may be in another domain, or on a host that can't be asked: "
                         "restore the backup as a new guest with `--name`");

    for (const struct roster_host *h = r->host; h < r->host + r->n_hosts; h++) {
        if (h->reply == ROSTER_ANSWERS || !may_have(j->d, h, e))
            continue;
        roster_host_name(r, h, host);
        if (n++)
            restore_obstacle(j, VI_ESTATE, "%s %s", host, roster_reply_text(h->reply));
        else if (h->domain[0])
            restore_obstacle(j, VI_ESTATE,
                             "%s %s, and the original may be in another domain: restore the backup "
                             "as a new guest with `--name`",
                             host, roster_reply_text(h->reply));
        else
            restore_obstacle(
                j, VI_ESTATE,
                "%s %s, and may have the original: bring it back, use `violin revoke %.8s` "
                "if it is off for good, or restore the backup as a new guest with `--name`",
                host, roster_reply_text(h->reply), ID_TEXT_OF(&h->id));
    }
}

/* Its new epoch would let it pass for a recovered guest, so that it would never yield to one. */
static void judge_recovery(struct backup_job *j)
{
    const struct env *e = envs_by_id(j->d, &j->m.guest.vifs[0].environment);

    if (e && apart_awaits_choice(j->d, &e->def.id) && !apart_is_recovering(j->d, &e->def.id, NULL))
        restore_obstacle(j, VI_ESTATE,
                         "%s was recovered, and nobody has chosen yet: use `violin env recover %s "
                         "--choose` first, or restore the backup as a new guest with `--name`",
                         e->def.name, e->def.name);
}

/* Violin forgets a guest of `xl` when it is stopped, unless it keeps that guest. */
static bool original_stays_known(const struct backup_job *j, const struct roster *r)
{
    if (host_guest(j->d, &j->m.guest.uuid))
        return original_here(j);
    for (const struct roster_row *row = r->row; row < r->row + r->n_rows; row++)
        if (vi_id_equal(&row->is.id, &j->m.guest.uuid) &&
            strcmp(row->is.state, ROSTER_RESTORING) != 0)
            return true;
    return false;
}

/* The original stays protected until the whole backup has been read. False: ask again. */
static bool release_original(struct backup_job *j)
{
    bool ended = protect_interrupt(j->d, &j->m.guest.uuid), busy = false;

    for (unsigned i = 0; i < j->m.disks.n; i++) {
        const struct disk_info *k = host_disk(j->d, &j->m.disks.disk[i].id);
        busy |= k && (k->busy || k->hold != DISK_FREE);
    }
    if ((!ended || busy) && daemon_now() - j->claimed_at > RELEASE_MOST)
        restore_obstacle(
            j, VI_ESTATE, "%s",
            ended ? "a disk of the original is still in use: see `violin disk list`"
                  : "the original's witnesses don't answer: see `violin env protection`");
    return ended && !busy;
}

/* The protection of an original that was just removed ends some seconds later. Until then, a start
 * would mean its standby copy. One whose witnesses are lost never ends, and stops no restore. */
static bool is_still_protected(const struct backup_job *j)
{
    struct survive_view v;

    return survive_find(j->d->survive, &j->m.guest.uuid, &v) &&
           daemon_now() - j->claimed_at < RELEASE_MOST;
}

/* A new guest in another domain's environment is this domain's own, and outside of that grant. */
static void judge_grant(struct backup_job *j)
{
    struct hv_description *g = &j->m.guest;
    const struct env *e = envs_by_id(j->d, &g->vifs[0].environment);
    struct grant_size size = {(uint32_t)(g->max_kb >> 10), g->vcpus, 0};
    char why[300];

    if (e && !abroad_is_ours(j->d, e) && (j->is_new || guest_is_hosts_own(g->options))) {
        guest_set_hosts_own(g->options, true);
        return;
    }
    for (unsigned i = 0; i < j->m.disks.n; i++)
        if (j->m.disks.disk[i].sectors >> 11 > size.disk_mib)
            size.disk_mib = (uint32_t)(j->m.disks.disk[i].sectors >> 11);
    if (envs_check_limits(envs_if_granted(e, g->name), g->kept ? g->vifs[0].mac[5] : 0, &size, why,
                          sizeof why))
        restore_obstacle(j, VI_EAUTH, "%s", why);

    unsigned had = original_here(j) ? envs_exposure(j->d, &j->original) : 0;
    if (!j->recovers && envs_check_exposure(j->d, g, ~had, why, sizeof why))
        restore_obstacle(j, VI_EAUTH, "%s", why);
}

static void judge_new_name(struct backup_job *j)
{
    const struct hv_description *g = &j->m.guest;
    const struct env *own = envs_by_id(j->d, &g->vifs[0].environment);
    const struct env *reserver = edits_reserver_of(j->d, own, g->name);

    if (j->is_new && reserver && !j->err)
        restore_obstacle(j, VI_EEXIST, EDITS_NAME_OF_NODE, g->name, reserver->def.name);
}

/* Is the guest that comes back the one that the grant means by its name? */
static bool is_owners(const struct backup_job *j, const struct env *e)
{
    const struct hv_description *g = &j->m.guest;
    const struct kept_guest *original = original_here(j);

    if (j->is_new)
        return false;
    if (original)
        return vi_id_equal(&original->is.env, &e->def.id) && envs_if_granted(e, original->is.name);

    bool is_node = g->kept && grant_node_number(e->def.name, g->name) >= 0;
    return is_node || j->recovers || !strcmp(j->m.owner, envs_owner(e));
}

const struct env *restore_granted_env(const struct backup_job *j)
{
    const struct hv_description *g = &j->m.guest;
    const struct env *e = envs_by_id(j->d, &g->vifs[0].environment);
    bool is_hosts_own = e && !abroad_is_ours(j->d, e) && guest_is_hosts_own(g->options);

    return is_hosts_own ? NULL : envs_if_granted(e, g->name);
}

/* The grant may change while the disks are written, so this is asked each time. */
static void judge_owner(struct backup_job *j)
{
    const struct env *e = restore_granted_env(j);
    char why[BACKUP_WHY];

    if (e && !is_owners(j, e) && envs_check_newcomer(e, j->m.guest.name, why, sizeof why))
        restore_obstacle(j, VI_EAUTH, "%s", why);
}

/* Another guest may have got a disk of the original since the backup. */
static void judge_locks(struct backup_job *j)
{
    struct found_guest user;
    char why[JOB_WHY];
    if (j->is_new || !j->m.disks.replaces)
        return;

    int err = envs_check_guest_lock(j->d, &j->m.guest.uuid, why, sizeof why);
    for (unsigned i = 0; !err && i < j->m.disks.n; i++)
        if (host_find_by_disk(j->d, &j->m.disks.disk[i].id, &user))
            err = envs_check_guest_lock(j->d, &user.uuid, why, sizeof why);
    if (err)
        restore_obstacle(j, err, "%s", why);
}

/* False: ask again. */
static bool judge_jobs(struct backup_job *j)
{
    bool plans = j->phase == RESTORE_OFFERED;
    struct job_request r = job_for_guest(plans ? JOB_RESTORE_PLAN : JOB_RESTORE, &j->m.guest.uuid);
    char why[JOB_WHY];

    judge_locks(j);
    r.ignores = plans ? 0 : JOBS_RESTORING; /* from then on, the claims decide between two */
    int err = host_job_admit(j->d, r, why, sizeof why);
    if (err == VI_EAGAIN && daemon_now() - j->used_at < JOB_MOST)
        return false;

    /* Not VI_EAGAIN: an error ends the restore, so its call can't be repeated. */
    if (err)
        restore_obstacle(j, VI_ESTATE, "%s", why);
    return true;
}

/* Another host may remove an environment that has no guests yet. The keeper would then delete the
 * restored guest. */
static void judge_environments(struct backup_job *j)
{
    for (unsigned i = 0; i < manifest_networks(&j->m); i++)
        if (provision_env_gone(j->d, &j->m.guest.vifs[i].environment))
            restore_obstacle(
                j, VI_ENOTFOUND, "the environment `%s` was removed meanwhile: create it again%s",
                j->m.network[i].name, j->recovers ? "" : ", or name another with `--env`");
}

bool restore_judge(struct backup_job *j, const struct roster *r)
{
    if (j->m.disks.replaces && !judge_jobs(j))
        return j->err != 0;

    bool decided = restore_judge_name(j, r);

    if (j->phase == RESTORE_OFFERED)
        judge_grant(j);
    else
        judge_environments(j);
    judge_owner(j);
    judge_new_name(j);
    j->has_original = original_stays_known(j, r);
    if (!j->is_new && !j->has_original && !j->recovers) {
        judge_silence(j, r);
        judge_recovery(j);
    }
    if (decided && !j->err && j->claimed_at)
        decided = original_here(j) ? release_original(j) : !is_still_protected(j);
    return decided || j->err;
}

/* ---- keeping it ---- */

/* Other hosts believe the greater epoch, and the original may have migrated since its backup. It
 * has done so less often than once a second. */
static uint64_t epoch_after_original(const struct daemon *d, const struct vi_id *guest)
{
    uint64_t known = host_guest_epoch(d, guest), seconds = (uint64_t)(vi_clock_wall() / VI_SEC);
    return known < seconds ? seconds : known + 1;
}

/* The copies that were set aside go with their environment, as they would have before. */
static void note_aside(const struct backup_job *j)
{
    struct guest_disks left = {0};
    struct vi_id id;

    for (unsigned place = 0; j->m.guest.kept && place < GUEST_DISKS; place++) {
        guest_disk_id(&j->ghost, place, &id);
        left.sectors[place] = host_disk(j->d, &id) != NULL;
    }
    provision_disk_left(j->d, &j->m.guest.vifs[0].environment, &j->ghost, &left);
}

void restore_keep(struct backup_job *j)
{
    struct daemon *d = j->d;
    const struct hv_description *g = &j->m.guest;
    const struct kept_guest *there = original_here(j);
    struct handover_disk disks[HV_DISKS_MAX];
    unsigned n = 0;

    judge_environments(j);
    if (j->err)
        return;
    if (host_guest(d, &g->uuid) || (there && (!j->m.disks.replaces || there->busy))) {
        restore_obstacle(j, VI_EEXIST, "%s was started on %s meanwhile, or has come there", g->name,
                         d->me.name);
        return;
    }

    for (const struct hv_disk *k = g->disks; k < g->disks + g->n_disks; k++) {
        const struct disk_info *copy = k->kind == HV_DISK_MOVABLE ? host_disk(d, &k->id) : NULL;
        if (copy)
            disks[n++] = (struct handover_disk){.id = k->id, .sectors = copy->record.sectors};
    }
    /* A replaced guest keeps its epoch: this host knows no better than before who else has it. */
    if (!j->is_new && !there)
        host_owner_set(d, &g->uuid, &d->me.id,
                       MAX(epoch_after_original(d, &g->uuid), j->least_epoch));

    int err = guests_restored(d, g, disks, n);
    if (err)
        restore_obstacle(j, err, "%s can't keep the guest: %s", d->me.name,
                         err == VI_EFULL ? "it has too many" : store_error(d->store));
    if (!err && !j->is_new) {
        guests_file_restored(d, &g->uuid, j->file);
        note_aside(j);
    }
}
