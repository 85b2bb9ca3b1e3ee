/* The state of host/. */
#ifndef PEER_HOST_INTERNAL_H
#define PEER_HOST_INTERNAL_H

#include <sys/queue.h>

#include "peer/daemon/host/ages_record.h"
#include "peer/daemon/host/host.h"

struct host_reboot {
    struct vi_id guest;
    uint32_t domid; /* that has shut down */
    char name[HV_NAME_MAX];
    uint64_t kb, extra_kb;
    vi_time since;
};

struct host_ending {
    struct vi_id guest;
    uint32_t domid;
    bool reboots;
    vi_time until;
};

struct host_saved {
    vi_time next; /* list */
    bool is_listing;
    struct hv_saving is;
    unsigned n;
    struct hv_saved file[HV_GUESTS_MAX];
};

struct host {
    vi_time next_room, next_count; /* room.c */
    bool state_is_full;
    bool shuts_down; /* pins.c */
    const struct host_hooks *hooks;
    struct agent_client *agent;
    struct hypervisor *hv;
    bool hv_there;
    double standstill_kbs; /* how fast the last guest left that stood still; 0: none has */
    vi_time live_rest, live_rest_until; /* host_standstill_rest() */
    struct hv_host machine;
    struct host_guests guests;
    struct host_ages ages;
    unsigned env_guests; /* how many of them belong to environments */
    bool listing;        /* a list of guests is on its way */
    vi_time next_list;
    /* Each call of host_look_again() is a change, and has a number. */
    uint64_t changes;        /* the latest */
    uint64_t changes_asked;  /* the latest that the list on its way will show */
    uint64_t changes_listed; /* the latest that the present list shows */
    uint64_t last_operation; /* the latest that came from host_guests_changed() */
    uint64_t last_event;     /* the latest of which the hypervisor has told */
    STAILQ_HEAD(, waiting_call) waiting;
    unsigned slow_lists; /* in a row */
    /* When the latest look at guests and machine was begun, and of which look the figures are. */
    vi_time look, machine_of;
    unsigned machine_asked; /* answers that are on their way */
    uint64_t free_kb;       /* the latest figure; `machine` gets it with the list of its look */
    uint64_t dom0_cpu_ns;   /* of the latest look, for its list; 0: not answered */
    struct host_disks *disks;
    struct host_copy copies[HOST_COPIES];
    bool recovered; /* the journal was read, and its migrations are resumed */
    bool recalled;
    const char *domain_mode; /* NULL: none is set */
    char own_mode[16];       /* of the configuration */
    vi_time paused_until;    /* by the wall clock; 0: not paused */
    bool draining;
    uint64_t promised_kb; /* in the policy's last snapshot */
    vi_time outdated_at;  /* when guests came or went that this snapshot lacks; 0: none did */
    STAILQ_HEAD(, waiting_start) starts;
    LIST_HEAD(, quiesce) quiesces;
    LIST_HEAD(, primaries_peer) primaries;
    unsigned n_reboots;
    struct host_reboot reboots[HV_GUESTS_MAX];
    unsigned n_endings;
    struct host_ending endings[HV_GUESTS_MAX];
    struct host_saved saved;
};

/* endings.c. NULL: nothing is asked of it. */
const struct host_ending *host_ending_of(const struct daemon *d, const struct hv_guest *g);

/* reboots.c: a guest, which may be NULL, has shut down; there is a new list. */
void host_reboot_note(struct daemon *d, const struct hv_guest *g, enum hv_reason reason);
void host_reboots_listed(struct daemon *d);

/* starts.c. The first is the memory of waiting guests to which nobody else has promised it. */
uint64_t host_starts_kb(const struct daemon *d);
bool host_start_waits(const struct daemon *d, const struct vi_id *guest);
void host_starts_turn(struct daemon *d, vi_time now);
void host_starts_close(struct host *h);

/* ages.c: notes since when the guests of a new list are here, before it replaces the old one. */
void host_ages_note(struct daemon *d, const struct hv_guest *guests, unsigned n);

/* saved.c */
/* Returns 0, or an error with why if the job must wait for a saved guest, or would change one. */
int host_saved_admit(const struct daemon *d, const struct guest_job *job, char *why, size_t cap);
/* Marks the domains in a new list that are being saved or restored. */
void host_saved_listed(const struct daemon *d, struct hv_guest *guests, unsigned n);
void host_saved_turn(struct daemon *d, vi_time now);

/* waiting.c */
void host_waiting_open(struct host *h);
void host_waiting_turn(struct daemon *d);
void host_waiting_close(struct host *h);

/* standstill.c */
void host_standstill_open(struct daemon *d);

#endif
