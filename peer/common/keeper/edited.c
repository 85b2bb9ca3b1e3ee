/* See edited.h. */
#include "peer/common/keeper/edited.h"

#include <stdio.h>
#include <string.h>

#include "peer/base/array.h"
#include "peer/common/keeper/packed.h"
#include "peer/common/keeper/settings.h"
#include "peer/common/keeper/started.h"
#include "xen/storage_id.h"

#define LEAVING "~disk%u.leaving=1\n"
#define DRIVE   "disk%u.cdrom=1\n"

bool guest_edit_is_pending(const struct guest_record *g)
{
    return guest_record_has_fact(g, FACT_PENDING);
}

/* ---- disks ---- */

bool guest_disk_holds_data(const struct hv_disk *k)
{
    return k->kind == HV_DISK_MOVABLE || storage_id_of(k, NULL);
}

const struct hv_disk *guest_same_data(const struct hv_description *d, const struct hv_disk *k)
{
    struct storage_id wanted, has;

    if (k->kind == HV_DISK_MOVABLE)
        return guest_disk_by_id(d->disks, d->n_disks, &k->id);
    for (unsigned i = 0; storage_id_of(k, &wanted) && i < d->n_disks; i++)
        if (storage_id_of(&d->disks[i], &has) && !strcmp(has.target, wanted.target))
            return &d->disks[i];
    return NULL;
}

bool guest_add_leaving_disk(struct hv_description *d, const struct hv_disk *k)
{
    char line[32];

    snprintf(line, sizeof line, LEAVING, d->n_disks);
    if (d->n_disks == HV_DISKS_MAX || !hv_options_add(d->options, line))
        return false;

    d->disks[d->n_disks++] = *k;
    return true;
}

static bool is_leaving(const struct hv_description *d, unsigned i)
{
    char line[32];

    snprintf(line, sizeof line, LEAVING, i);
    return hv_option(d->options, line) != NULL;
}

void guest_edit_settle(struct hv_description *d)
{
    for (unsigned i = d->n_disks; i-- > 0;)
        if (is_leaving(d, i))
            hv_description_drop_disk(d, i);
    guest_drop_fact(d->options, FACT_PENDING);
}

/* ---- a live migration ---- */

bool guest_edit_pack(char options[HV_OPTIONS_MAX], const struct hv_description *edited)
{
    struct hv_description smaller = *edited;

    guest_forget_started(&smaller); /* it shall rather lose that than stay on its host */
    return guest_pack(options, HV_OPTION_EDIT, edited) ||
           guest_pack(options, HV_OPTION_EDIT, &smaller);
}

bool guest_carries_edit(const struct hv_description *running)
{
    return hv_option(running->options, HV_OPTION_EDIT) != NULL;
}

/* Only the running guest's disks were admitted. */
static bool take_admitted_disks(struct hv_description *edited, const struct hv_description *running)
{
    for (struct hv_disk *k = edited->disks; k < edited->disks + edited->n_disks; k++) {
        const struct hv_disk *admitted = guest_same_data(running, k);

        if (admitted)
            *k = *admitted;
        else if (guest_disk_holds_data(k))
            return false;
    }
    return !hv_description_fault(edited);
}

bool guest_edit_unpack(const struct hv_description *running, struct hv_description *edited)
{
    if (!guest_unpack(running->options, HV_OPTION_EDIT, edited))
        return false;

    memcpy(edited->name, running->name, sizeof edited->name);
    edited->kept = running->kept;
    return vi_id_equal(&edited->uuid, &running->uuid) &&
           vi_id_equal(&edited->vifs[0].environment, &running->vifs[0].environment) &&
           take_admitted_disks(edited, running);
}

/* ---- what was written ---- */

/* `xl` or Violin can take these from a running guest. */
static bool may_have_ended(const char *line)
{
    static const char *const names[] = {"~",    "vcpus=", "cpus", "pool=", "on_crash=", "vm-data",
                                        "vif=", "disk",   "vfb",  "vkb",   "vncunused="};

    for (size_t i = 0; i < ARRAY_SIZE(names); i++)
        if (!strncmp(line, names[i], strlen(names[i])))
            return true;
    return false;
}

static bool has_same_interfaces(const struct hv_description *a, const struct hv_description *b)
{
    for (unsigned i = 0; i < a->n_vifs; i++)
        if (memcmp(a->vifs[i].mac, b->vifs[i].mac, sizeof a->vifs[i].mac) != 0)
            return false;
    return a->n_vifs == b->n_vifs;
}

static void keep_drives(struct hv_description *described, const struct hv_description *authored)
{
    char had[32], has[32];

    for (unsigned i = 0; i < described->n_disks; i++) {
        const struct hv_disk *k = &described->disks[i];
        const struct hv_disk *was = guest_disk_by_vdev(authored->disks, authored->n_disks, k->vdev);
        if (!was || guest_disk_holds_data(k))
            continue;

        snprintf(had, sizeof had, DRIVE, (unsigned)(was - authored->disks));
        snprintf(has, sizeof has, DRIVE, i);
        if (hv_option(authored->options, had) && !hv_option(described->options, has))
            (void)hv_options_add(described->options, has);
    }
}

void guest_keep_authored(struct hv_description *described, const struct hv_description *authored)
{
    char copy[HV_OPTIONS_MAX], name[HV_OPTIONS_MAX];

    keep_drives(described, authored);
    for (const char *line = authored->options, *end; (end = strchr(line, '\n')); line = end + 1) {
        snprintf(copy, sizeof copy, "%.*s\n", (int)(end - line), line);
        snprintf(name, sizeof name, "%.*s=", (int)strcspn(line, "="), line);

        bool device_stays = strncmp(line, "vif", 3) || has_same_interfaces(described, authored);
        bool holds = !strcmp(copy, guest_fact_line(FACT_AUTHORED)) ||
                     (device_stays && !may_have_ended(line));
        if (holds && !hv_option(described->options, name))
            (void)hv_options_add(described->options, copy);
    }
}
