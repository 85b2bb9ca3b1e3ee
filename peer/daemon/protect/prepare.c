/* A standby makes room for its copy of a guest's disks. That usually lies in `disk-folder`. But if
 * the guest waits to migrate here, the copy will be its true one. Then the owner is asked first
 * where each disk wants to be (xen/disks/store/home.h).
 *
 * CALL_HOME has a disk's id and an enum purpose, and its answer the wish as a text. With TO_COMPARE
 * the owner asks the standby, and gets a struct comparison. */
#include "peer/daemon/protect/internal.h"

#include <stdio.h>
#include <string.h>
#include <sys/param.h>

#include "peer/base/text.h"
#include "peer/daemon/disks/disks.h"
#include "peer/daemon/disks/verify/verify.h"

#define COMPARE_SOON  (2 * VI_SEC)
#define COMPARE_AGAIN VI_MIN /* an array may lose a drive */
#define UNANSWERED    (10 * VI_SEC)

enum purpose { TO_STAND_BY, TO_MIGRATE, TO_COMPARE };

struct comparison {
    struct vi_id disk, copy;
    uint8_t raid;
};

static unsigned raid_of(const struct disk_info *disk)
{
    struct disk_demand demand;

    disk_demand_read(disk ? disk->wish : "", &demand);
    return demand.has & DISK_RAID;
}

/* The offer knows whether the migration is forced. */
static const char *offered_wish(const struct daemon *d, const struct disk_info *disk)
{
    struct handover_view v;

    for (unsigned pos = 0; handover_next(d->handovers, &pos, &v);)
        for (unsigned i = 0; !v.over && v.role == HANDOVER_SOURCE && i < v.guest->n_disks; i++)
            if (vi_id_equal(&v.guest->disks[i].id, &disk->record.id))
                return v.guest->disks[i].wish;
    return disk->wish;
}

int protect_home_answer(struct daemon *d, const uint8_t *body, size_t len, uint8_t *out)
{
    char secrecy[HOME_WISH] = "";
    struct disk_demand demand;
    struct vi_id id;

    if (len != sizeof id.b + 1)
        return VI_EPROTO;

    memcpy(id.b, body, sizeof id.b);
    const struct disk_info *disk = host_disk(d, &id);
    if (body[sizeof id.b] == TO_COMPARE) {
        if (!disk || disk->record.kind != DISK_STANDBY)
            return VI_ENOTFOUND;
        const struct comparison c = {id, disk->record.by, (uint8_t)raid_of(disk)};
        memcpy(out, &c, sizeof c);
        return sizeof c;
    }
    if (!disk || disk->record.kind != DISK_TRUE)
        return VI_ENOTFOUND;

    /* Any standby adds redundancy, but one in clear gives the disk's contents away. */
    disk_demand_read(disk->wish, &demand);
    demand.needs = demand.has &= DISK_ENCRYPTED;
    disk_demand_write(secrecy, sizeof secrecy, demand);

    const char *wish = body[sizeof id.b] == TO_MIGRATE ? offered_wish(d, disk) : secrecy;
    len = strlen(wish);
    memcpy(out, wish, len);
    return (int)len;
}

static void on_prepared(void *arg, int err, const char *detail)
{
    struct protected_guest *pg = arg;

    pg->step_due = 0;
    pg->prepared = !err;
    host_disks_changed(pg->d);
    protected_step_ended(pg, err, detail);
}

static void go_on(struct protected_guest *pg);

/* The agent judges the wish, as it does that of an offer. */
static void on_home(void *arg, int err, const uint8_t *body, size_t len)
{
    struct protected_guest *pg = arg;
    char *wish = pg->wishes[pg->n_wishes];

    if (err || len >= HOME_WISH) {
        protected_step_ended(pg, VI_EAGAIN, "it asks where the guest's disks want to be");
        return;
    }

    memcpy(wish, body, len);
    wish[len] = '\0';
    pg->n_wishes++;
    go_on(pg);
}

/* Then nothing new is given away, and a guest that has just left may be waiting for its standby. */
static bool has_live_copies(const struct daemon *d, const struct standby_disks *disks)
{
    for (unsigned i = 0; i < disks->n; i++) {
        const struct disk_info *k = host_disk(d, &disks->disk[i].id);
        if (!k || k->record.kind == DISK_OLD)
            return false;
    }
    return true;
}

static void go_on(struct protected_guest *pg)
{
    struct standby_disks disks = protected_disks(pg);
    bool awaited = vi_id_equal(&pg->awaited, &pg->copy);

    if (pg->n_wishes < disks.n && (awaited || !has_live_copies(pg->d, &disks))) {
        uint8_t question[] = {[VI_ID_SIZE] = awaited ? TO_MIGRATE : TO_STAND_BY};

        memcpy(question, disks.disk[pg->n_wishes].id.b, VI_ID_SIZE);
        pg->busy = calls_ask(pg->d->calls, daemon_now(), &pg->owner, CALL_HOME, question,
                             sizeof question, on_home, pg) == 0;
        return;
    }

    for (unsigned i = 0; i < disks.n; i++)
        disks.disk[i].generation = MAX(disks.disk[i].generation, pg->generations[i]);
    for (unsigned i = 0; i < pg->n_wishes; i++)
        memcpy(disks.disk[i].wish, pg->wishes[i], HOME_WISH);
    pg->step_due = daemon_now() + PROTECT_STEP_MOST;
    pg->busy = true;
    standby_prepare(pg->d, &disks, &pg->copy, &pg->owner, on_prepared, pg);
}

static void learn_generations(struct protected_guest *pg);

static void on_generation(void *arg, int err, const uint8_t *body, size_t len)
{
    struct protected_guest *pg = arg;
    struct diskcopy c;

    if (err == VI_ECANCELED || err == VI_ETIMEDOUT || err == VI_EAGAIN) {
        protected_step_ended(pg, VI_EAGAIN, "it asks for the generations of the guest's disks");
        return;
    }

    bool is_told = !err && !decode_as(diskcopy, &c, body, len) && c.here && c.kind == DISK_TRUE;
    if (is_told && verify_keep_if_disputed(pg->d, &pg->recipe.disk[pg->n_generations].id, &c)) {
        protected_step_ended(pg, VI_EAGAIN, PROTECT_SETS_ASIDE);
        return;
    }

    pg->busy = false;
    pg->generations[pg->n_generations++] = is_told ? c.generation : 0;
    learn_generations(pg);
}

/* The recipe keeps its generations while the guest migrates between its copies. A new copy with one
 * of those would count as older than the stale copies that the guest has left behind. */
static void learn_generations(struct protected_guest *pg)
{
    for (; pg->n_generations < pg->recipe.n_disks; pg->n_generations++) {
        const struct vi_id *id = &pg->recipe.disk[pg->n_generations].id;
        const struct disk_info *k = host_disk(pg->d, id);
        uint8_t question[DISKCOPY_MAX];

        if (k && (k->record.kind == DISK_TRUE || vi_id_equal(&k->record.by, &pg->copy))) {
            pg->generations[pg->n_generations] = k->record.generation;
            continue;
        }

        int len = diskcopy_ask(id, question);
        pg->busy = len > 0 && !calls_ask(pg->d->calls, daemon_now(), &pg->owner, CALL_DISK_COPY,
                                         question, (size_t)len, on_generation, pg);
        return;
    }
    go_on(pg);
}

void protected_prepare(struct protected_guest *pg)
{
    pg->n_generations = pg->n_wishes = 0;
    learn_generations(pg);
}

/* ---- what a failover would lose ---- */

static void on_compared(void *arg, int err, const uint8_t *body, size_t len)
{
    struct daemon *d = arg;
    struct protected_guest *pg;
    struct comparison c;

    if (err || len != sizeof c)
        return;
    memcpy(&c, body, sizeof c);
    LIST_FOREACH (pg, &d->protect->guests, link)
        for (unsigned i = 0; vi_id_equal(&pg->compared, &c.copy) && i < pg->recipe.n_disks; i++)
            if (vi_id_equal(&pg->recipe.disk[i].id, &c.disk)) {
                pg->raid[i] = c.raid;
                pg->raid_known |= 1U << i;
            }
}

static void compare(struct protected_guest *pg, const struct survive_copy *copy, vi_time now)
{
    bool soon = false;

    if (!vi_id_equal(&pg->compared, &copy->id)) {
        pg->compared = copy->id;
        pg->compared_since = pg->compare_again = now;
        pg->raid_known = 0;
    }
    if (now < pg->compare_again)
        return;

    for (unsigned i = 0; i < pg->recipe.n_disks; i++) {
        uint8_t question[] = {[VI_ID_SIZE] = TO_COMPARE};

        if (!raid_of(host_disk(pg->d, &pg->recipe.disk[i].id)))
            continue;
        soon |= !(pg->raid_known >> i & 1) && now - pg->compared_since < COMPARE_AGAIN;
        memcpy(question, pg->recipe.disk[i].id.b, VI_ID_SIZE);
        (void)calls_ask(pg->d->calls, now, &copy->host, CALL_HOME, question, sizeof question,
                        on_compared, pg->d);
        pg->compare_again = now + (soon ? COMPARE_SOON : COMPARE_AGAIN);
    }
}

/* It begins while the disks are copied, so that the answer is there when the protection holds. */
void protect_compare_raid(struct daemon *d, vi_time now)
{
    struct survive_view v;

    for (unsigned pos = 0; survive_next(d->survive, &pos, &v);) {
        struct protected_guest *pg = protect_owns(&v) ? protected_find(d, &v.entry->guest) : NULL;
        const struct survive_copy *copy =
            vi_id_is_zero(&v.entry->standby[0].id) ? &v.invited : &v.entry->standby[0];
        struct standby_figures f;

        standby_figures(d, &copy->id, &f);
        if (pg && (copy != &v.invited || f.state != STANDBY_BROKEN))
            compare(pg, copy, now);
    }
}

void protected_say_loss(const struct protected_guest *pg, const struct survive_copy *copy,
                        char out[PROTECT_WHY])
{
    char names[PROTECT_WHY / 2] = "";
    bool certain = true;

    for (unsigned i = 0; vi_id_equal(&pg->compared, &copy->id) && i < pg->recipe.n_disks; i++) {
        const struct disk_info *disk = host_disk(pg->d, &pg->recipe.disk[i].id);
        bool known = pg->raid_known >> i & 1;

        if (known ? raid_of(disk) & ~(unsigned)pg->raid[i]
                  : raid_of(disk) && daemon_now() - pg->compared_since > UNANSWERED) {
            (void)vi_text_item(names, sizeof names, ", ", "%s", disk->record.name);
            certain &= known;
        }
    }
    out[0] = '\0';
    if (names[0])
        snprintf(out, PROTECT_WHY, "a failover to %.63s %s less redundancy to its disk(s) %s",
                 net_member_name(pg->d, &copy->host), certain ? "gives" : "may give", names);

    for (unsigned i = 0; !out[0] && i < pg->recipe.n_disks; i++)
        if (host_standby_lacks_snapshots(host_disk(pg->d, &pg->recipe.disk[i].id)))
            snprintf(out, PROTECT_WHY, "a failover loses snapshots, which its copy on %.63s lacks",
                     net_member_name(pg->d, &copy->host));
}
