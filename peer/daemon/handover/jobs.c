/* Reports migrations as jobs (peer/daemon/host/jobs.h). */
#include "peer/daemon/handover/internal.h"

static void end_for_forced_stop(struct daemon *d, const struct vi_id *guest)
{
    const char *why = "the guest is being stopped by force";

    handover_end_beginning(d, guest, why);
    handover_call_off(d, guest, true, why);
}

static void report_guest(const struct daemon *d, const struct vi_id *guest, struct job_search *s)
{
    bool begins = handover_begins(d, guest);
    if (!begins && !handover_has_guest(d->handovers, guest))
        return;

    /* Only the source can end it. Once it has given the guest away, the command follows that. */
    bool can_end = begins || handover_sends(d->handovers, guest);
    host_job_report(s, &(struct host_job){.is = {JOB_MIGRATE, .guest = *guest},
                                          .end = can_end ? end_for_forced_stop : NULL});
}

void handover_report_jobs(const struct daemon *d, const struct guest_job *about,
                          struct job_search *s)
{
    report_guest(d, &about->guest, s);

    /* Until a migration is over, its records decide which copy of a disk is the primary one. So it
     * also holds copies that no guest of this host has. */
    for (const struct vi_id *disk = about->disks; disk < about->disks + about->n_disks; disk++)
        if (handover_has_disk(d->handovers, disk))
            host_job_report(
                s, &(struct host_job){.is = {JOB_MIGRATE, .n_disks = 1, .disks = {*disk}}});
}
