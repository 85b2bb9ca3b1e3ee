/* What a backup's guest becomes on this host, and whether it may come into being. */
#include "peer/daemon/backup/internal.h"

#include <stdarg.h>
#include <stdio.h>
#include <string.h>

#include "peer/daemon/guests/guests.h"

#define NAME_WORD "violin.name="
#define NAME_KEPT 40 /* characters of a disk's name before a suffix */

__attribute__((format(printf, 3, 4))) static int refuse(struct backup_job *j, int err,
                                                        const char *fmt, ...)
{
    va_list words;
    va_start(words, fmt);
    vsnprintf(j->why, sizeof j->why, fmt, words);
    va_end(words);
    return err;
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

static void make_new(struct daemon *d, struct hv_description *g, const char *name)
{
    static const uint8_t xen_prefix[] = {0x00, 0x16, 0x3e};
    struct vi_id random;

    vi_rng_id(&d->rng, &g->uuid);
    snprintf(g->name, sizeof g->name, "%s", name);
    rename_in_cmdline(g);
    g->kept = false;
    for (unsigned i = 0; i < g->n_vifs; i++) {
        vi_rng_id(&d->rng, &random);
        memcpy(g->vifs[i].mac, random.b, sizeof g->vifs[i].mac);
        memcpy(g->vifs[i].mac, xen_prefix, sizeof xen_prefix);
    }
}

/* An environment that was created anew has the name, but another id. */
static int place(struct backup_job *j, const char *wanted)
{
    struct hv_description *g = &j->m.guest;
    const struct vi_id former = g->vifs[0].environment;
    const char *name = wanted[0] ? wanted : j->m.environment;
    const struct env *e = wanted[0] ? NULL : envs_by_id(j->d, &former);
    if ((!e || e->removed) && (!(e = envs_by_name(j->d, name)) || e->removed))
        return refuse(j, VI_ENOTFOUND,
                      "there is no environment `%s`: create it, or name another with `--env`",
                      name);

    /* Its number, and so its MAC, would be another guest's in another environment. */
    g->kept &= vi_id_equal(&e->def.id, &former);
    snprintf(j->m.environment, sizeof j->m.environment, "%s", e->def.name);
    g->vifs[0].environment = e->def.id;
    for (unsigned i = 1; i < g->n_vifs; i++) {
        struct vi_id *its = &g->vifs[i].environment;
        if (vi_id_equal(its, &former) || (!vi_id_is_zero(its) && !envs_by_id(j->d, its)))
            *its = e->def.id;
    }
    return 0;
}

/* Only the ids of disks that Violin made with their guest mean something. Any other disk may still
 * exist without its guest, and must not get a twin. */
static void choose_disk_ids(struct daemon *d, struct manifest *m)
{
    for (struct hv_disk *k = m->guest.disks; k < m->guest.disks + m->guest.n_disks; k++) {
        const struct handover_disk one = {.id = k->id, .sectors = 1};
        struct guest_disks made = provision_made_with(&m->guest, &one, 1);
        if (k->kind == HV_DISK_MOVABLE && !(m->guest.kept && guest_has_disks(&made)))
            vi_rng_id(&d->rng, &k->id);
    }
    (void)manifest_list(m);
}

int restore_plan(struct backup_job *j, const char *name, const char *env)
{
    struct manifest *m = &j->m;
    int err = manifest_decode(m, j->text, j->len);
    if (err)
        return refuse(j, err, "%s can't read the backup's description%s", j->d->me.name,
                      err == VI_EVERSION ? ": upgrade its Violin" : "");
    if (host_guests_unknown(j->d) || !host_recovered(j->d))
        return refuse(j, VI_ESTATE, "%s can't reach a hypervisor: name another host",
                      j->d->me.name);

    j->is_new = name[0] && strcmp(name, m->guest.name) != 0;
    if (j->is_new)
        make_new(j->d, &m->guest, name);
    if (hv_description_fault(&m->guest))
        return refuse(j, VI_EINVAL,
                      "`%s` is not a guest's name: use letters, digits, `_`, `.`, `+` and `-`",
                      name);
    if ((err = place(j, env)))
        return err;

    struct vi_id occasion;
    vi_rng_id(&j->d->rng, &occasion);
    hv_options_next_generation(m->guest.options, &occasion);

    choose_disk_ids(j->d, m);
    for (unsigned i = 0; j->is_new && i < m->disks.n; i++)
        snprintf(m->disks.disk[i].name, DISK_NAME, "%.*s-%s", NAME_KEPT, name, manifest_vdev(m, i));
    return 0;
}

/* ---- may it? ---- */

static int judge_disks(struct backup_job *j)
{
    uint64_t room = host_disks(j->d)->room, needed = 0;
    uint64_t promised = host_disk_room_promised(j->d, NULL);

    for (struct disk_of_set *k = j->m.disks.disk; k < j->m.disks.disk + j->m.disks.n; k++) {
        const struct disk_info *same = host_disk(j->d, &k->id),
                               *named = host_disk_named(j->d, k->name);
        char stem[DISK_NAME];
        if (same && same->record.kind != DISK_OLD)
            return refuse(j, VI_EEXIST,
                          "%s still has the guest's disk %s: remove that, or name another host",
                          j->d->me.name, same->record.name);

        snprintf(stem, sizeof stem, "%s", disk_name_ok(k->name) ? k->name : "disk");
        if (!disk_name_ok(k->name) || (named && named != same))
            snprintf(k->name, sizeof k->name, "%.*s-%02x%02x%02x", NAME_KEPT, stem, k->id.b[0],
                     k->id.b[1], k->id.b[2]);
        needed += k->sectors;
        if (same && !same->record.below[0] && !disk_gives_way(&same->record)) /* it is replaced */
            room += same->record.sectors;
    }

    room = room > promised ? room - promised : 0;
    return needed <= room
               ? 0
               : refuse(j, VI_EFULL, "its disks need %llu MiB, and %s has room for %llu MiB",
                        (unsigned long long)(needed * DISK_SECTOR >> 20), j->d->me.name,
                        (unsigned long long)(room * DISK_SECTOR >> 20));
}

static int judge_guests(struct backup_job *j, const struct roster *r)
{
    const struct hv_description *g = &j->m.guest;
    for (const struct roster_row *row = r->row; row < r->row + r->n_rows; row++) {
        bool same = vi_id_equal(&row->is.id, &g->uuid);
        if (!same && strcmp(row->is.name, g->name) != 0)
            continue;
        return refuse(j, VI_EEXIST,
                      "%s has %s `%s` (%s): remove it first, or restore the backup as a new guest "
                      "with %s`--name`",
                      net_member_name(j->d, &r->host[row->host].id),
                      same ? "the original," : "a guest", row->is.name, row->is.state,
                      j->is_new ? "another " : "");
    }
    return 0;
}

/* Silence proves nothing: the original may run behind a cut link. */
static int judge_silence(struct backup_job *j, const struct roster *r)
{
    const struct env *e = envs_by_id(j->d, &j->m.guest.vifs[0].environment);
    char host[CERT_NAME_MAX + 1], id[VI_ID_TEXT];

    for (const struct roster_host *h = r->host; h < r->host + r->n_hosts; h++) {
        if (h->reply == ROSTER_ANSWERS)
            continue;
        envs_absent_name(j->d, &h->id, host);
        return refuse(j, VI_ESTATE,
                      "%s %s, and may have the original: bring it back, use `violin revoke %.8s` "
                      "if it is off for good, or restore the backup as a new guest with `--name`",
                      host, roster_reply_text(h->reply), vi_id_format(&h->id, id));
    }

    bool unasked = r->unasked;
    for (unsigned i = 0; e && i < e->n_participants; i++)
        unasked |= net_is_foreign(j->d, &e->participants[i]);
    return unasked ? refuse(j, VI_ESTATE,
                            "the original may be in another domain, or on a host that can't be "
                            "asked: restore the backup as a new guest with `--name`")
                   : 0;
}

int restore_judge(struct backup_job *j, const struct roster *r)
{
    int err = judge_guests(j, r);
    if (!err && !j->is_new)
        err = judge_silence(j, r);
    return err || j->phase != RESTORE_OFFERED ? err : judge_disks(j);
}

/* ---- keeping it ---- */

/* Other hosts believe the greater epoch, and the original may have migrated since its backup. It
 * has done so less often than once a second. */
static uint64_t epoch_after_original(const struct daemon *d, const struct vi_id *guest)
{
    uint64_t known = host_guest_epoch(d, guest), seconds = (uint64_t)(vi_clock_wall() / VI_SEC);
    return known < seconds ? seconds : known + 1;
}

int restore_keep(struct backup_job *j)
{
    struct daemon *d = j->d;
    const struct hv_description *g = &j->m.guest;
    const struct kept_guest *there = keeper_find(d->keeper, &g->uuid);
    struct handover_disk disks[BACKUP_DISKS_MAX] = {0};
    if (host_guest(d, &g->uuid) || (there && there->is.want != WANT_NOTHING))
        return refuse(j, VI_EEXIST, "%s has come to %s meanwhile", g->name, d->me.name);

    for (unsigned i = 0; i < j->m.disks.n; i++) {
        disks[i].id = j->m.disks.disk[i].id;
        disks[i].sectors = j->m.disks.disk[i].sectors;
    }
    if (!j->is_new)
        host_owner_set(d, &g->uuid, &d->me.id, epoch_after_original(d, &g->uuid));
    int err = guests_restored(d, g, disks, j->m.disks.n);
    return err ? refuse(j, err, "%s can't keep the guest: %s", d->me.name,
                        err == VI_EFULL ? "it has too many" : store_error(d->store))
               : 0;
}
