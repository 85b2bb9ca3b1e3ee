/* A clone is a restore under a new name, from a backup that is never written down. Its disks in the
 * pool don't come by the stream: the agent clones those of the original. */
#include "peer/daemon/backup/internal.h"

#include "peer/base/fat.h"
#include "peer/base/text.h"
#include "peer/common/keeper/edited.h"
#include "peer/daemon/provision/seed.h"

/* The command rewrites a cloud guest's seed on its way. The guest never writes to that, so it need
 * not be of the same instant. */
static bool may_be_seed(const struct manifest *m, unsigned i)
{
    /* An HVM guest that was restored has lost the command line that tells. */
    bool may_have_one = seed_belongs_to(&m->guest) || m->guest.type == HV_HVM;

    return may_have_one && m->disks.disk[i].sectors == FAT_SECTORS;
}

static bool is_in_pool(const struct backup_job *j)
{
    for (unsigned i = 0; i < j->m.disks.n; i++) {
        const struct disk_info *k = host_disk(j->d, &j->m.disks.disk[i].id);

        if (!may_be_seed(&j->m, i) && !(k && k->volume[0]))
            return false;
    }
    return j->d->cfg.disk_pool[0] && !j->m.disks.storage[0];
}

void restore_plan_clone(struct backup_job *j)
{
    struct manifest *m = &j->m;

    (void)guest_add_fact(m->guest.options, FACT_AUTHORED);
    for (unsigned i = 0; i < m->disks.n && is_in_pool(j); i++)
        if (!may_be_seed(m, i))
            m->disks.disk[i].origin = m->disks.disk[i].id;
}

void restore_write_clones(const struct backup_job *j, struct vi_writer *w)
{
    char list[BACKUP_DISKS_MAX * 16] = "";

    for (unsigned i = 0; i < j->m.disks.n; i++)
        if (!vi_id_is_zero(&j->m.disks.disk[i].origin))
            vi_text_item(list, sizeof list, ",", "%s", manifest_vdev(&j->m, i));
    put_text_if_any(w, "cloned_in_pool", list);
}
