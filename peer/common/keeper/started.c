/* See started.h. */
#include "peer/common/keeper/started.h"

#include <string.h>

#include "peer/common/keeper/devices.h"
#include "peer/common/keeper/edited.h"
#include "peer/common/keeper/packed.h"
#include "peer/common/keeper/settings.h"

void guest_forget_started(struct hv_description *d)
{
    hv_options_drop(d->options, HV_OPTION_STARTED);
    guest_drop_fact(d->options, FACT_FELL_BACK);
}

bool guest_note_started(struct hv_description *edited, const struct hv_description *started)
{
    struct hv_description plain = *started;

    guest_forget_started(&plain);
    memset(plain.cpu_features, 0, sizeof plain.cpu_features); /* so the line is shorter */
    return guest_pack(edited->options, HV_OPTION_STARTED, &plain);
}

bool guest_started(const struct hv_description *edited, struct hv_description *out)
{
    if (!guest_unpack(edited->options, HV_OPTION_STARTED, out) ||
        !vi_id_equal(&out->uuid, &edited->uuid))
        return false;

    memcpy(out->name, edited->name, sizeof out->name);
    memcpy(out->cpu_features, edited->cpu_features, sizeof out->cpu_features);
    out->kept = edited->kept;
    return true;
}

bool guest_awaits_start(const struct guest_record *g)
{
    return guest_record_has_line(g, HV_OPTION_STARTED);
}

bool guest_has_fallen_back(const struct guest_record *g)
{
    return guest_record_has_fact(g, FACT_FELL_BACK);
}

/* ---- the fallback ---- */

static bool append_disks(struct hv_description *out, const struct hv_description *edited,
                         const struct hv_description *former)
{
    bool fits = true;

    for (unsigned i = 0; i < edited->n_disks; i++) {
        const struct hv_disk *k = &edited->disks[i];

        if (guest_disk_holds_data(k) || guest_find_disk(former, k) >= 0)
            fits &= guest_append_disk(out, edited, i);
    }
    return fits;
}

/* The first interface stays in any case, since it says which environment the guest is in. */
static bool append_vifs(struct hv_description *out, const struct hv_description *edited,
                        const struct hv_description *former)
{
    out->vifs[0] = edited->vifs[0];

    for (unsigned i = 0; i < edited->n_vifs; i++) {
        int had = guest_find_vif(former, edited->vifs[i].mac);

        if (had < 0 && i == 0)
            out->n_vifs++;
        else if (had < 0)
            continue;
        else if (!guest_append_vif(out, former, (unsigned)had))
            return false;
        out->vifs[out->n_vifs - 1] = edited->vifs[i];
    }
    return true;
}

bool guest_fallback(const struct hv_description *edited, struct hv_description *out)
{
    struct hv_description former;
    if (!guest_started(edited, &former))
        return false;

    *out = former;
    while (out->n_disks)
        hv_description_drop_disk(out, out->n_disks - 1);
    while (out->n_vifs)
        guest_drop_vif(out, out->n_vifs - 1);
    return append_disks(out, edited, &former) && append_vifs(out, edited, &former) &&
           !hv_description_fault(out);
}
