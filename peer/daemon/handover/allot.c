/* The memory and the CPU weight with which a guest arrives. */
#include "peer/daemon/handover/internal.h"

#include "peer/base/amount.h"
#include "peer/common/keeper/settings.h"

uint64_t handover_boot_kb(const struct hv_description *d, const struct handover_guest *g)
{
    uint64_t kb = g->boot_kb ? g->boot_kb : d->max_kb / 2;
    if (kb < d->target_kb && !g->boot_kb)
        kb = d->target_kb;
    return vi_lesser(kb, d->max_kb);
}

/* Takes over what the source said beside the description. The guest never gets more memory than was
 * promised when this host let it in. */
static void take_rest(struct hv_description *desc, const struct handover_guest *g)
{
    uint64_t room = g->kb > desc->target_kb ? g->kb : desc->target_kb;
    desc->boot_kb = desc->kept ? handover_boot_kb(desc, g) : vi_lesser(g->boot_kb, desc->max_kb);
    desc->wanted_kb = vi_lesser(vi_lesser(g->wanted_kb, room), desc->max_kb);
    hv_options_add(desc->options, g->options);
}

void handover_allot(struct daemon *d, struct hv_description *desc, const struct handover_guest *g,
                    const struct vi_id *from)
{
    take_rest(desc, g);
    if (!net_is_member(d, from)) { /* only that was held against its lease */
        desc->wanted_kb = vi_lesser(desc->wanted_kb, desc->target_kb);
        guest_set_hosts_own(desc->options, false); /* or it could pass for one of this domain */
    }
    envs_note_home(d, desc);
}
