/* The methods that restore a guest on this host. restore_plan.c decides what it becomes, and
 * whether it may. */
#include "peer/daemon/backup/internal.h"

#include <stdio.h>
#include <string.h>
#include <unistd.h>

#include "peer/base/file.h"
#include "peer/base/log.h"
#include "peer/base/text.h"

static void write_interfaces(struct vi_writer *w, const struct manifest *m)
{
    put_array_of(w, "interfaces", m->guest.n_vifs);
    for (unsigned i = 0; i < m->guest.n_vifs; i++) {
        char mac[18] = "";
        for (unsigned k = 0; k < sizeof m->guest.vifs[i].mac; k++)
            vi_text_item(mac, sizeof mac, ":", "%02x", m->guest.vifs[i].mac[k]);

        vi_open_map(w);
        put_text(w, "mac", mac);
        put_text_if_any(w, "environment", m->network[i].name);
        vi_close(w);
    }
}

static void write_lost(struct vi_writer *w, const char *wish, const struct disk_info *k)
{
    struct disk_demand had = {0}, now = {0};

    (void)disk_demand_read(wish, &had);
    (void)disk_demand_read(k->wish, &now);
    /* A guest that boots sees the cache that there is. */
    unsigned lost = had.has & ~now.has & ~DISK_WRITE_THROUGH;
    if (lost)
        put_text(w, "lost", PROPERTIES_TEXT_OF(lost));
}

static void write_storage(struct vi_writer *w, const struct backup_job *j)
{
    put_array_of(w, "storage", j->m.disks.n);
    for (unsigned i = 0; i < j->m.disks.n; i++) {
        const struct disk_info *k = host_disk(j->d, &j->m.disks.disk[i].id);
        struct home_wish was;

        vi_open_map(w);
        put_text(w, "vdev", manifest_vdev(&j->m, i));
        put_text_if_any(w, "path", k ? k->record.below : NULL);
        if (home_wish_decode(&was, j->m.disks.disk[i].wish))
            put_text(w, "former_path", was.home.path);
        if (k)
            write_lost(w, j->m.disks.disk[i].wish, k);
        vi_close(w);
    }
}

static bool was_borrowed(const struct backup_job *j, const struct vi_id *disk)
{
    struct found_guest user;

    return host_find_by_disk(j->d, disk, &user) && !vi_id_equal(&user.uuid, &j->m.guest.uuid);
}

static void write_former_disks(struct vi_writer *w, const struct backup_job *j)
{
    const struct disk_info *k;

    put_array(w, "former_disks");
    for (unsigned i = 0; i < j->m.disks.n; i++)
        if ((k = host_disk(j->d, &j->m.disks.disk[i].aside)) && !k->missing)
            vi_write_str(w, k->record.name);
    for (unsigned i = 0; i < j->original.n_disks; i++)
        if ((k = host_disk(j->d, &j->original.disks[i].id)) &&
            !backup_uses_disk(&j->m.guest, &k->record.id) && !was_borrowed(j, &k->record.id))
            vi_write_str(w, k->record.name);
    vi_close(w);
}

static void answer(struct backup_job *j, struct rpc_call *call)
{
    const struct hv_description *g = &j->m.guest;

    struct vi_writer *w = rpc_begin_map(call);
    put_text(w, "name", g->name);
    put_uuid(w, "uuid", &g->uuid);
    put_text(w, "environment", j->m.environment);
    put_text_if_any(w, "owner", envs_owner(restore_granted_env(j)));
    put_text(w, "host", j->d->me.name);
    put_id(w, "host_id", &j->d->me.id);
    put_bool(w, "new", j->is_new);
    put_array_of(w, "disks", j->m.disks.n);
    for (unsigned i = 0; i < j->m.disks.n; i++)
        vi_write_str(w, j->m.disks.disk[i].name);
    write_interfaces(w, &j->m);
    put_bool(w, "shares_network", j->shares_network);
    put_text_if_any(w, "without", j->dropped);
    restore_write_clones(j, w);
    if (j->phase == RESTORE_OVER) {
        write_storage(w, j);
        write_former_disks(w, j);
        if (!vi_id_is_zero(&j->stale_host))
            put_text(w, "stale_copies_on", net_member_name(j->d, &j->stale_host));
    }
    rpc_end(call);
}

/* Answers the call that waits, if any. A job that is over is forgotten once it has told how. */
static void tell(struct backup_job *j)
{
    struct rpc_call *call = j->call;
    int err = j->err;

    if (err)
        j->claimed_at = 0;
    j->call = NULL;
    j->used_at = daemon_now();
    if (!call)
        return;

    if (err)
        rpc_error(call, err, "%s", j->why);
    else
        answer(j, call);
    if (!j->awaits && (err || j->phase == RESTORE_OVER))
        backup_job_free(j);
}

/* NULL: the call has its error. */
static struct backup_job *job_of(struct daemon *d, struct rpc_call *call)
{
    struct backup_job *j;
    struct vi_id stream;
    if (!backup_param_id(call, "stream", true, &stream))
        return NULL;

    if (!(j = backup_job_find(d, JOB_RESTORES, &stream)))
        rpc_error_for(call, VI_RESTORE_LOST, VI_ENOTFOUND,
                      "%s has given the restore up, or has restarted Violin", d->me.name);
    else if (j->call)
        rpc_error(call, VI_ESTATE, "another call about this restore isn't answered yet");
    else
        return j;
    return NULL;
}

/* ---- the offer ---- */

void backup_do_restore_part(struct daemon *d, struct rpc_call *call)
{
    bool file = rpc_flag(call, "file");
    char text[MANIFEST_PIECE + 1];
    struct backup_job *j;
    struct vi_id stream;
    if (!backup_param_id(call, "stream", true, &stream) ||
        !rpc_copy_text(call, "text", text, sizeof text))
        return;
    if (!(j = backup_job_find(d, JOB_RESTORES, &stream)) &&
        !(j = backup_job_new(d, call, JOB_RESTORES, &stream)))
        return;

    size_t n = strlen(text), room = file ? HV_FILE_MAX - strlen(j->file) : sizeof j->text - j->len;
    if ((!file && j->phase != RESTORE_OFFERED) || j->call || n > room) {
        rpc_error(call, VI_EINVAL, "this restore takes no more text");
        return;
    }
    memcpy(file ? j->file + strlen(j->file) : j->text + j->len, text, n);
    j->len += file ? 0 : n;
    rpc_answer_nothing(call);
}

/* The clones need no bytes, so their stream has only its last record. */
static void clone_point(struct backup_job *j)
{
    uint8_t head[BACKUP_HEAD];
    int pair[2];

    if (bulk_pair(pair)) {
        restore_obstacle(j, VI_EIO, "%s can't open another stream", j->d->me.name);
        tell(j);
        return;
    }

    backup_record_encode(head, &(struct backup_record){.kind = BACKUP_DONE});
    (void)file_send_all(pair[0], head, sizeof head);
    close(pair[0]);
    backup_restore_from(j, pair[1]);
}

static void judge(struct backup_job *j)
{
    if (j->err) {
        tell(j);
        return;
    }

    if (j->phase == RESTORE_PLANNED || j->phase == RESTORE_WRITES)
        j->claimed_at = daemon_now();
    j->awaits++;
    backup_restore_ask(j);
}

static void on_judged(struct backup_job *j)
{
    j->awaits--;
    if (j->err || !j->has_no_command)
        tell(j);
    else if (j->claimed_at)
        clone_point(j);
    else
        judge(j);
}

static void on_roster(struct roster *r)
{
    struct backup_job *j = r->call;
    bool placed = j->phase != RESTORE_OFFERED ||
                  (restore_plan_trial(j, r) && restore_plan_networks(j, r->n_hosts > 1));

    if (!placed || (j->phase != RESTORE_OVER && !restore_judge(j, r))) {
        j->asks_again = daemon_now() + RESTORE_ASK_AGAIN;
        return;
    }
    if (j->phase == RESTORE_OFFERED) {
        if (j->is_clone)
            restore_plan_clone(j);
        restore_plan_disks(j);
        j->phase = RESTORE_PLANNED;
    }
    if (j->phase == RESTORE_OVER)
        on_judged(j);
    else
        restore_judge_copies(j, r, on_judged);
}

static void on_disks(void *arg, int err)
{
    struct backup_job *j = arg;
    if (err) {
        j->awaits--;
        restore_obstacle(j, err, "%s can keep no disks", j->d->me.name);
        tell(j);
    } else if (!remote_ask_roster(j->d, &(struct roster_question){0}, on_roster, j)) {
        /* The command can't try again: a refusal ends the job. */
        j->asks_again = daemon_now() + RESTORE_ASK_AGAIN;
    }
}

void backup_restore_ask(struct backup_job *j)
{
    j->asks_again = 0;
    if (host_disks_ask(j->d, on_disks, j))
        on_disks(j, VI_EIO);
}

/* False: the call has its error. */
static bool read_order(struct backup_job *j, struct rpc_call *call)
{
    bool clone = rpc_flag(call, "clone");
    bool replace = rpc_flag(call, "replace");
    char name[HV_NAME_MAX], storage[DISK_PATH];
    struct vi_id point;

    if (!rpc_copy_text(call, "name", name, sizeof name) ||
        !rpc_copy_text(call, "env", j->env, sizeof j->env) ||
        !rpc_copy_text(call, "storage", storage, sizeof storage) ||
        !rpc_copy_text(call, "without", j->without, sizeof j->without) ||
        !backup_param_id(call, "point", false, &point))
        return false;

    restore_identify(j, name, replace);
    j->is_clone = clone;
    if (clone && !j->is_new)
        restore_obstacle(j, VI_EEXIST, "a clone needs a name of its own");
    if (storage[0] && storage[0] != '/')
        restore_obstacle(j, VI_EINVAL,
                         "`%s` is not a whole path: use one like /srv/guests or /dev/vg0", storage);
    if (replace && j->is_new)
        restore_obstacle(j, VI_EINVAL, "a new guest replaces nothing: use `--name` or `--replace`");
    if (storage[0] && !vi_id_is_zero(&point))
        restore_obstacle(j, VI_EINVAL,
                         "a point is cloned in `disk-pool`: for `--storage`, restore a `violin "
                         "guest backup` of it");
    if (clone && !vi_id_is_zero(&point))
        restore_obstacle(j, VI_EINVAL, "`clone` and `point` exclude each other");
    j->m.disks.point = point;
    strcpy(j->m.disks.storage, storage);
    j->m.disks.replaces = replace;
    return true;
}

/* The command asks once more before it lets the disks come into being, since that may be hours
 * later. */
void backup_do_restore(struct daemon *d, struct rpc_call *call)
{
    struct backup_job *j = job_of(d, call);
    if (!j || (j->phase == RESTORE_OFFERED && !read_order(j, call)))
        return;

    j->call = call;
    rpc_set_subject(call, j->m.guest.name);
    judge(j);
}

void backup_take_point(struct backup_job *j, const struct point_restore *order)
{
    j->has_no_command = true;
    j->recovers = order->recovers;
    j->minds_members = order->minds_members;
    j->least_epoch = order->epoch;
    j->len = strnlen(order->manifest, sizeof j->text);
    memcpy(j->text, order->manifest, j->len);
    snprintf(j->file, sizeof j->file, "%s", order->file);
    snprintf(j->env, sizeof j->env, "%s", order->env ? order->env : "");

    restore_identify(j, "", false);
    j->m.disks.point = order->point;
}

void backup_restore_point(struct daemon *d, struct rpc_call *call,
                          const struct point_restore *order)
{
    struct vi_id stream;

    vi_rng_id(&d->rng, &stream);
    struct backup_job *j = backup_job_new(d, call, JOB_RESTORES, &stream);
    if (!j)
        return;

    j->call = call;
    backup_take_point(j, order);
    judge(j);
}

/* ---- the disks ---- */

static void on_removed(void *arg, int err, const char *detail)
{
    if (err)
        vi_log(VI_LOG_WARN, "backup", "a disk of a restore that has failed stays: %s", detail);
    host_disks_changed(arg);
}

static void end(struct backup_job *j)
{
    const char *name = j->m.guest.name;

    j->awaits--;
    j->phase = RESTORE_OVER;
    j->claimed_at = 0;
    host_disks_changed(j->d);

    const char *restored =
        vi_id_is_zero(&j->m.disks.point) ? "restored from a backup" : "restored from a point";
    daemon_history(j->d,
                   j->err ? daemon_event(j->d, EVENT_OF_GUEST, name, "the %s of %s has failed: %s",
                                         j->is_clone ? "making" : "restore", name, j->why)
                          : daemon_event(j->d, EVENT_OF_GUEST, name, "%s is %s", name,
                                         j->is_clone ? "made as a clone" : restored));
    if (!j->awaits)
        tell(j);
}

static void on_listed(void *arg, int err)
{
    struct backup_job *j = arg;
    struct disks *disks = host_disks(j->d)->ops;

    if (err)
        restore_obstacle(j, err, "%s can't list its disks: repeat the restore with `--replace`",
                         j->d->me.name);
    if (!j->err)
        restore_keep(j);
    for (unsigned i = 0; !err && j->err && !j->m.disks.replaces && i < j->m.disks.n; i++)
        (void)disks->ops->remove(disks, &j->m.disks.disk[i].id, on_removed, j->d);
    restore_orphan_copies(j, end);
}

static void on_written(void *arg, int err, const char *detail)
{
    struct backup_job *j = arg;

    daemon_fault(j->d, "restore.disks.made");
    if (err && !j->err)
        restore_obstacle(j, err, "%s: %s", j->d->me.name, detail[0] ? detail : vi_strerror(err));
    if (err)
        end(j);
    else if (host_disks_ask(j->d, on_listed, j))
        on_listed(j, VI_EIO);
}

void backup_restore_from(struct backup_job *j, int fd)
{
    struct disks *disks = host_disks(j->d)->ops;
    j->phase = RESTORE_WRITES;
    j->awaits++;
    int err = disks->ops->restore(disks, &j->m.disks, fd, on_written, j);
    if (err)
        on_written(j, err, "its root process can't be reached");
}

/* A short stream may not even have arrived yet. */
void backup_do_restore_end(struct daemon *d, struct rpc_call *call)
{
    struct backup_job *j = job_of(d, call);
    if (!j)
        return;

    j->call = call;
    rpc_set_subject(call, j->m.guest.name);
    if (j->phase == RESTORE_OVER)
        tell(j);
}
