/* A host and its guests as numbers, on the time that the caller passes. Pure: the simulator uses it
 * directly, and simulated.c puts it behind hypervisor.h.
 *
 * CPU: every guest has a demand. The host's CPUs are divided by weight, as Xen's credit2 does: each
 * busy vCPU has its guest's whole weight, and a load keeps as few vCPUs busy as it can. No guest
 * gets more than its demand, its vcpus or its cap, and what it leaves is divided among the others.
 * What a guest wanted within its vcpus and didn't get counts as steal. dom0 is served first.
 * With sockets, threads, a pool or affinities, runqueues.c may leave a guest less.
 *
 * Memory: a balloon moves towards its target at SIM_BALLOON_KB_S, and grows only into free memory.
 * As on Xen, the copy of a guest lacks the memory that the guest got while it was sent.
 *
 * Uplink and disk: if guests want more than there is, each gets the same part of what it wants.
 *
 * A running guest makes a report every SIM_REPORT_EVERY. */
#ifndef XEN_SIMULATED_MODEL_H
#define XEN_SIMULATED_MODEL_H

#include "xen/grace.h"
#include "xen/offer_keeper.h"
#include "xen/simulated/kernel.h"
#include "xen/pinning.h"
#include "xen/storage_id.h"

#define SIM_BALLOON_KB_S (512 * 1024)
#define SIM_REPORT_EVERY (5 * VI_SEC)
#define SIM_GUEST_MIN_KB (16 * 1024)
#define SIM_IMAGES_MAX   4
#define SIM_CPU_WORD     5 /* has the features of all generations */
#define SIM_AVX2         (1U << 5)
#define SIM_AVX512F      (1U << 16)
#define SIM_DEVID_MAX    63
#define SIM_IO_MIB_S     120
#define SIM_IO_MOST      100000         /* MiB/s */
#define SIM_DISKS_MAX    HV_MOVABLE_MAX /* writable disks of a guest, which migrate with it */

struct sim_host_config {
    uint32_t cpus;             /* 1…1024 */
    uint32_t sockets, threads; /* of a core; each socket is a NUMA node; 0: one */
    uint32_t pool;             /* guests have only so many of the first CPUs; 0: all */
    bool needs_tables;
    bool has_null_scheduler; /* which can't park */
    uint32_t cpu_mhz;        /* only told: it makes no guest faster */
    uint32_t dom0_pct;       /* of one CPU, which dom0 uses */
    uint64_t total_kb, dom0_kb;
    struct vi_id boot_id;
    bool no_dom0_mem;
    uint32_t xen;                      /* the Xen that it resembles, as in struct hv_cpu; 0: 4.17 */
    uint32_t generation;               /* of its CPU: from 1 on it has AVX2, from 2 on AVX512F */
    uint32_t tsc_khz;                  /* 0: it doesn't tell */
    uint32_t uplink_mib_s, disk_mib_s; /* 0: SIM_IO_MIB_S */
};

enum sim_reporter {
    SIM_REPORTS, /* the shell script */
    SIM_HAS_TOOLS,
    SIM_IS_SILENT,
    SIM_HAS_AGENT,
    SIM_IS_OUTSIDE /* a real guest elsewhere, whose reports and size the owner fills in */
};

/* How its agent answers a request to freeze. */
enum sim_freezer {
    SIM_NEVER_FREEZES,
    SIM_FREEZES,
    SIM_FAILS_TO_FREEZE,
    SIM_THAWS_EARLY,
    SIM_STAYS_IN_HOOKS
};

struct sim_load {
    enum sim_reporter reporter;
    enum sim_freezer freezer;
    double cpu;       /* percent of one CPU that the guest wants; only up to 100 × vcpus counts */
    uint64_t used_kb; /* memory that the guest needs */
    bool hotplug;     /* as in its report */
    bool deaf;        /* to requests to shut down or reboot */
    /* With any of these, or with the agent, kernel.h manages its memory. */
    uint64_t rate_kb_s;                  /* how fast it takes used_kb */
    uint64_t working_set_kb, reads_kb_s; /* files that it reads again and again */
    uint64_t scans_kb_s;                 /* files that it reads once */
    bool cyclic; /* it reads its working set in order, so a cache that is too small never hits */
    uint64_t
        capped_kb_s; /* refaults of a cgroup at its own limit, which its agent can't tell apart */
    uint64_t dirty_kb_s;
    uint32_t writes;             /* random blocks of 4 KiB per second that it writes to its disks */
    uint32_t rest_s;             /* how long its balloon takes to come to rest before a migration */
    uint32_t io_mib_s[IO_KINDS]; /* traffic that it wants; only counted, nothing is sent */
};

struct sim_guest_disk {
    struct vi_id id;
    char vdev[16];
    char shared[64]; /* its target, if it is on shared storage; the id is then made from that */
};

struct sim_guest_config {
    struct vi_id uuid;
    char name[HV_NAME_MAX], home[HV_NAME_MAX]; /* as in its description */
    enum hv_type type;
    uint32_t vcpus;
    /* memory_kb: what the guest was configured with, and gets when it starts again */
    uint64_t memory_kb, max_kb;
    uint32_t weight, cap; /* weight 0 means 256 */
    unsigned n_vifs;
    struct hv_vif vifs[HV_VIFS_MAX];
    uint8_t vif_gap[HV_VIFS_MAX]; /* its `devid` minus its index, modulo 256 */
    bool movable;
    bool unread; /* it is listed without its devices */
    enum hv_action on_poweroff, on_reboot, on_crash;
    struct sim_load load;
    char netns[64], ifname[16]; /* "" if the guest has no namespace; the model doesn't use them */
    unsigned n_images;          /* read-only disks xvda and so on, known by their hashes */
    uint8_t images[SIM_IMAGES_MAX][HV_HASH_SIZE];
    struct sim_carried {
        char drives[SIM_IMAGES_MAX * 16]; /* of the images; "": the first free ones */
        char cpus[32];                    /* the option `cpus` */
        /* By HV_OPTION_LEVEL and `cpuid`: the first generation of CPUs that it doesn't see when it
         * starts on this host; 0: it sees all. */
        uint32_t hidden;
    } carried;
    unsigned n_disks;
    struct sim_guest_disk disks[SIM_DISKS_MAX];
    uint32_t generation, tsc_khz; /* of the host where it was started */
    bool has_kernel, has_ramdisk; /* the images that the guest boots */
    uint8_t kernel[HV_HASH_SIZE], ramdisk[HV_HASH_SIZE];
    char kernel_file[128]; /* from which `kernel` is read; "": it is an image already */
    bool pygrub;
    char vncpasswd[16];
    char cmdline[32]; /* only one that `xl` has given it */
    char dumps[32];   /* from which it has real memory (memory.h); "": it has none */
};

struct sim_guest {
    struct sim_guest_config cfg;
    uint32_t domid;
    enum hv_guest_state state;
    enum hv_reason reason;
    bool incoming;
    uint64_t current_kb, target_kb;
    /* What its operator gave it, where that isn't cfg.memory_kb or cfg.weight; else 0. */
    uint64_t own_kb;
    uint32_t own_weight;
    bool sending;    /* it is being sent, so set_memory is refused */
    bool in_file;    /* its latest stream went to a file, or came from one */
    bool steered;    /* its next copy waits after each round */
    uint32_t slowed; /* a cap while it is being sent; 0: none */
    bool parked;     /* HV_SET_PARKED */
    bool is_spread;
    unsigned pinned;  /* vCPUs */
    double reach_pct; /* the most that its runqueues and its affinity leave it; 0: they don't limit
                         it */
    struct grace grace;
    /* the target that the guest gets back if it goes on here after it was sent; 0: the present
     * one */
    uint64_t wanted_kb;
    uint64_t missing_kb; /* memory that the guest got while it was sent, which the copy lacks */
    uint64_t cpu_time_ns, steal_ns;
    uint64_t io_bytes[IO_KINDS];
    double granted; /* percent of one CPU that it got since the last advance */
    vi_time next_report;
    struct hv_report report;
    struct sim_kernel kernel;
    struct offer_keeper offer;
    bool is_of_xl;        /* `xl` has built it while this agent ran, and reboots it */
    uint32_t updated_mib; /* the maximum that `xl config-update` has stored; 0: none */
    uint32_t offline_vcpus;
    uint32_t polled;          /* how often it was asked in its present hooks */
    uint32_t noticed, freeze; /* the numbers of the latest request, and of the one that it is frozen
                                 for; 0: none */
};

struct sim_model;

/* Makes it a disk on shared storage. False: the target isn't a file, or is too long. */
bool sim_share_disk(struct sim_guest_disk *k, const char *target);
/* Gives a guest the images and disks of a description, as many as it can have. */
void sim_take_images(struct sim_guest_config *c, const struct hv_description *d);
/* In carried.c. False: no drive was named for that image. */
void sim_carry(struct sim_guest_config *c, const struct hv_description *d);
bool sim_carried_drive(const struct sim_guest_config *c, unsigned image, char out[16]);
uint32_t sim_offline_vcpus(const struct hv_description *d);
void sim_describe_carried(const struct sim_guest_config *c, struct hv_description *d);
/* The other way round. Returns how many there are. */
unsigned sim_put_disks(const struct sim_guest *g, struct hv_disk *out);

/* In build.c: the `devid` of a guest's i-th interface. */
unsigned sim_devid(const struct sim_guest_config *c, unsigned i);
void sim_set_devid(struct sim_guest_config *c, unsigned i, unsigned devid);
/* In build.c: adds the options of its vCPUs, discs and interfaces, and its command line. */
void sim_describe_devices(const struct sim_guest *g, struct hv_description *d);

/* In scheduler.c: what a guest wants within its vcpus; sets `granted` of all. */
double sim_cpu_wanted(const struct sim_guest *g);
void sim_cpu_divide(struct sim_guest *guests, unsigned n, double capacity_pct);
/* In runqueues.c: sets `pinned` and `reach_pct` of all; describes the host; a guest's `cpus`. */
void sim_runqueues_fill(const struct sim_host_config *host, struct sim_guest *guests, unsigned n);
void sim_topology(const struct sim_host_config *host, struct hv_host *out);
void sim_confinement(const struct sim_host_config *host, const struct sim_guest *g,
                     struct hv_guest *out);
/* In scheduler.c: the percent of one CPU to which Violin has slowed or parked it; 0: no limit. */
uint32_t sim_cpu_cap(const struct sim_guest *g);
int sim_park(struct sim_guest *g, bool parks, vi_time now);
/* Unparks the guest for a request that may take it so long, as far as xen/grace.h allows. */
void sim_wake(struct sim_guest *g, vi_time now, vi_time lasts);

/* In boot.c: a guest's boot loader and console, to and from its description. */
void sim_boot_describe(const struct sim_guest_config *c, struct hv_description *d);
void sim_boot_take(struct sim_guest_config *c, const struct hv_description *d);

struct sim_model *sim_model_new(const struct sim_host_config *cfg,
                                vi_time now); /* NULL: no memory */
void sim_model_free(struct sim_model *m);
void sim_model_advance(struct sim_model *m, vi_time now); /* does nothing if now is in the past */

void sim_model_host(const struct sim_model *m, struct hv_host *out);
/* Gives the guests as hypervisor.h does. Returns how many, at most HV_GUESTS_MAX. */
unsigned sim_model_list(const struct sim_model *m, struct hv_guest *out, unsigned cap);
void sim_guest_view(const struct sim_guest *g, struct hv_guest *out);

unsigned sim_model_count(const struct sim_model *m);
struct sim_guest *sim_model_at(struct sim_model *m, unsigned i); /* i < count; sorted by domid */
struct sim_guest *sim_model_find(struct sim_model *m, uint32_t domid, const struct vi_id *uuid);
struct sim_guest *sim_model_by_uuid(struct sim_model *m, const struct vi_id *uuid);
/* Does a guest here have this disk? */
bool sim_model_has_disk(const struct sim_model *m, const struct vi_id *disk);
struct sim_guest *sim_model_of_home(struct sim_model *m, const char *name, const char *home);
/* For the commands of tests: NAME@HOME, or NAME, which means a visitor if no other guest has it. */
struct sim_guest *sim_model_by_name(struct sim_model *m, const char *name);

/* Returns 0 and sets *domid. VI_EEXIST: a guest here has the same UUID, name or MAC. VI_EFULL: too
 * many guests, or too little memory. VI_EINVAL. */
int sim_model_create(struct sim_model *m, const struct sim_guest_config *cfg, uint32_t *domid);
/* Puts a saved guest back, with its domid. */
int sim_model_put(struct sim_model *m, const struct sim_guest *g);
/* sim_model_receive() adds a received copy: paused, incoming, and with a new domid, counters and
 * balloon. sim_model_can_receive() tells whether that is possible, whatever memory is free; if it
 * isn't, *why is a sentence. */
int sim_model_can_receive(const struct sim_model *m, const struct hv_description *d,
                          const char **why);
/* In build.c. Makes a new, paused guest from a description. `outside` is the bridge for vifs
 * without an environment; if it is NULL, such a vif is VI_EUNSUPPORTED. VI_EEXIST, VI_EFULL and
 * VI_EINVAL also set *why. With `create` false this only checks, and ignores the free memory. */
int sim_model_build(struct sim_model *m, const struct hv_description *d, const char *outside,
                    const char *netns_prefix, bool create, uint32_t *domid, const char **why);
int sim_model_receive(struct sim_model *m, const struct hv_description *d,
                      const struct sim_guest *state, uint32_t *domid);

int sim_model_set_memory(struct sim_model *m, struct sim_guest *g,
                         uint64_t kb); /* VI_EAGAIN: it is being sent */
/* Call send before the guest is sent, which stops its balloon, and sent after that. If the guest
 * then goes on here, it gets its target back. */
void sim_model_send(struct sim_guest *g);
void sim_model_sent(struct sim_guest *g);
/* In reports.c: makes the report that is due now, while the model advances up to `until`. */
void sim_guest_report(struct sim_guest *g, vi_time now, vi_time until);
/* Call it after g->offer was told something. Writes the node, which the agent reads at once. */
void sim_guest_offer(struct sim_guest *g);
int sim_model_set_sched(struct sim_model *m, struct sim_guest *g, uint32_t weight, uint32_t cap);
void sim_model_set_dom0_load(struct sim_model *m, uint32_t pct);
/* dom0 always gets what it wants here, so its weight is only shown. */
void sim_model_set_dom0_weight(struct sim_model *m, uint32_t weight);
/* Unlike Xen, it can't give back vCPUs that it has taken from a running guest. */
int sim_model_change(struct sim_model *m, struct sim_guest *g, enum hv_setting what,
                     uint64_t value);
int sim_model_suspend(struct sim_model *m, struct sim_guest *g); /* VI_ESTATE unless it runs */
int sim_model_resume(struct sim_model *m, struct sim_guest *g);  /* VI_ESTATE unless suspended */
int sim_model_pause(struct sim_model *m, struct sim_guest *g);
int sim_model_unpause(struct sim_model *m, struct sim_guest *g);  /* idempotent */
void sim_model_destroy(struct sim_model *m, struct sim_guest *g); /* g is invalid afterwards */
/* The guest powers off, reboots or crashes; state HV_SHUTDOWN with the reason. */
int sim_model_shutdown(struct sim_model *m, struct sim_guest *g, enum hv_reason reason);
/* What the guest's on_* setting asks for after a shutdown. */
enum hv_action sim_model_action(const struct sim_guest *g);
/* Starts the guest again with a new domid and the memory that it was configured with. Its counters
 * begin at 0. */
int sim_model_restart(struct sim_model *m, struct sim_guest *g, uint32_t *domid);
int sim_model_rename(struct sim_model *m, struct sim_guest *g, const char *name);
/* Reboots the host: all guests disappear. */
void sim_model_reboot(struct sim_model *m, const struct vi_id *boot_id);

void sim_model_describe(const struct sim_model *m, const struct sim_guest *g,
                        struct hv_description *out);
/* The name of an environment's bridge on any host: "vi-" and the first 8 hex digits of its id. */
void sim_bridge_name(const struct vi_id *environment, char out[16]);
/* In build.c. The bridge for a card of a guest that arrives or is made. */
void sim_card_bridge(const struct hv_description *d, unsigned card, char out[16]);

#endif
