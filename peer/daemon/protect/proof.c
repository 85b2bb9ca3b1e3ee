/* A standby proves that it sees a guest's shared disks: it asks the owner for a new proof, and has
 * its own hypervisor confirm that. A proof in the recipe would also be in every later clone. */
#include "peer/daemon/protect/internal.h"

#include "peer/daemon/shared/shared.h"

/* Storage can be unmounted or replaced, so a standby proves it again after so many tenures. */
#define PROOF_TENURES 5

bool protected_has_shared_disks(const struct protected_guest *pg)
{
    return storage_count(pg->recipe.description.disks, pg->recipe.description.n_disks);
}

bool protected_proof_is_due(const struct protected_guest *pg)
{
    vi_time lasts = PROOF_TENURES * (vi_time)pg->d->cfg.protect_tenure * VI_SEC;
    return protected_has_shared_disks(pg) &&
           (!pg->proved_at || daemon_now() - pg->proved_at > lasts);
}

static void on_proofs(void *arg, int err, const uint8_t *body, size_t len)
{
    struct protected_guest *pg = arg;
    struct hv_description desc = pg->recipe.description;
    struct shared_disks proofs;

    if (err == VI_EREFUSED)
        protected_step_ended(pg, err, "the guest's host can't prove its shared disks; see its log");
    else if (err || decode_as(shared_disks, &proofs, body, len) ||
             !shared_disks_prove(&proofs, &desc))
        protected_step_ended(pg, VI_EAGAIN, "it waits for a proof of the guest's shared disks");
    else
        protected_check(pg, &desc);
}

void protected_prove(struct protected_guest *pg)
{
    pg->busy = calls_ask(pg->d->calls, daemon_now(), &pg->owner, CALL_PROOFS, pg->guest.b,
                         sizeof pg->guest.b, on_proofs, pg) == 0;
}
