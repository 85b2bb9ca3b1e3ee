/* The jobs that are under way on this host, and whether another may begin.
 *
 * No job is registered or released. Each folder that does such work is a source, which reports it
 * from its own state whenever somebody asks. So a job can't outlast its work, and after a restart
 * there are exactly those that their folders have resumed.
 *
 * Whoever is admitted must enter that state before it returns to the event loop, or ask again. */
#ifndef PEER_HOST_JOBS_H
#define PEER_HOST_JOBS_H

#include "peer/common/keeper/jobs.h"
#include "peer/daemon/core/daemon.h"

#define JOB_WHY 256

/* ---- for those who ask ---- */

struct job_request {
    struct guest_job job;
    unsigned ignores; /* JOB_BIT() of the kinds that the asker is a part of, or deals with itself */
};

struct job_request job_for_guest(enum job_kind kind, const struct vi_id *guest);
/* Also for the guest that has the disk, whether that runs or not. */
struct job_request job_for_disk(const struct daemon *d, enum job_kind kind,
                                const struct vi_id *disk);

/* Returns 0 if the job may begin. Otherwise `why` names the job in its way, and VI_EAGAIN says that
 * it is to wait for that. If the table has it end another job, this does so. */
int host_job_admit(struct daemon *d, struct job_request r, char *why, size_t cap);
/* The same for a method. False: the call has its error. */
bool host_job_may_begin(struct daemon *d, struct rpc_call *call, struct job_request r);

/* These only look. */
struct job_obstacle {
    enum job_verdict verdict; /* JOB_RUNS_BESIDE: there is none */
    enum job_kind kind;
};
struct job_obstacle host_job_obstacle(const struct daemon *d, struct job_request r);
/* What keeps a guest from migrating for now, apart from a migration. */
struct job_obstacle host_job_keeping(const struct daemon *d, const struct vi_id *guest);
/* Does a job of one of these kinds meet `about`, whose own kind plays no part? */
bool host_has_job_on(const struct daemon *d, const struct guest_job *about, unsigned kinds);
bool host_has_job(const struct daemon *d, const struct vi_id *guest, unsigned kinds);
/* The guest's first job, in the order of the sources. False: it has none. *operation is the id of
 * its operation if this host has that, and else "". */
bool host_job_of(const struct daemon *d, const struct vi_id *guest, enum job_kind *kind,
                 const char **operation);
/* As host_job_admit(), for the removal of an environment. It also sees guests that don't exist yet,
 * because they are being restored. */
int host_job_admit_env_removal(struct daemon *d, const struct vi_id *env, char *why, size_t cap);

/* ---- for the sources, which peer/daemon/wiring.c lists ---- */

struct host_job {
    struct guest_job is;
    /* Calls it off, which may take a moment. NULL: it can't be ended from here. */
    void (*end)(struct daemon *d, const struct vi_id *guest);
};

struct job_search;
/* Calls host_job_report() at least for each of its jobs that meets `about`. */
typedef void job_reporter(const struct daemon *d, const struct guest_job *about,
                          struct job_search *search);
void host_job_report(struct job_search *search, const struct host_job *job);

struct job_source {
    unsigned kinds;
    job_reporter *report;
};

#endif
