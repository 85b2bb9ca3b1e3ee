/* The interface between Violin and a host's hypervisor: operations on guests, and events about
 * them.
 *
 * There are three implementations. `libxl` (xen/libxl/) drives real Xen and runs in the agent.
 * `simulated` (xen/simulated/) runs in the agent or, on virtual time, in the simulator. `remote`
 * (peer/common/link/client.c) runs in the unprivileged peer and passes every operation to the agent
 * over their link.
 *
 * Every operation is asynchronous. It either returns 0 and calls `done` exactly once, later and
 * never from inside the call, or it returns a vi_err and never calls `done`. An operation names
 * its guest by (domid, uuid). If the domain with that domid has another UUID, or doesn't exist,
 * the result is VI_ENOTFOUND, so that an operation can't hit another guest whose domain got a
 * reused id. All memory is in KiB, and CPU time in ns.
 *
 * Ownership: arguments are copied before the call returns. What a callback receives is valid
 * until the callback returns. The implementation closes the descriptors given to suspend and
 * restore. */
#ifndef XEN_HYPERVISOR_H
#define XEN_HYPERVISOR_H

#include "peer/base/clock.h"
#include "peer/base/err.h"
#include "peer/base/id.h"
#include "peer/base/io.h"
#include "peer/base/pressure.h"
#include "xen/cpu.h"
#include "xen/obstacles.h"

#define HV_GUESTS_MAX  1024 /* Guests on one host. Further ones are counted, but not listed. */
#define HV_VIFS_MAX    8
#define HV_DISKS_MAX   24
#define HV_MOVABLE_MAX 16 /* how many of them may be HV_DISK_MOVABLE: a handover takes no more */
#define HV_BOOT_MAX    2  /* kernel, ramdisk */
#define HV_FILES_MAX   8  /* images of a guest that are outside the image folders */
#define HV_NAME_MAX    64
#define HV_WEIGHT      256 /* Xen's default */
#define HV_WEIGHT_MAX  65535
#define HV_HASH_SIZE   32 /* BLAKE2b-256 of a file's bytes */
#define HV_OPTIONS_MAX 2048
#define HV_FILE_MAX    16000 /* bytes of a guest's own configuration file */
#define HV_STORAGE_ID  192   /* with its NUL; see xen/storage_id.h */
/* the storage id of a CD-ROM drive without a disc, which every host has */
#define HV_STORAGE_NO_DISC "no-disc"

enum hv_guest_state {
    HV_RUNNING, /* running, or blocked because it has no work */
    HV_PAUSED,
    HV_SUSPENDED, /* shut down with the reason `suspend`; it can be resumed */
    HV_SHUTDOWN,  /* powered off, rebooting or crashed; see reason */
};

enum hv_reason { HV_REASON_NONE, HV_POWEROFF, HV_REBOOT, HV_SUSPEND, HV_CRASH, HV_WATCHDOG };

/* What a guest's on_poweroff, on_reboot and on_crash settings ask for. */
enum hv_action { HV_ACT_DESTROY, HV_ACT_RESTART, HV_ACT_PRESERVE };

enum hv_type { HV_PVH, HV_HVM, HV_PV };

/* Why a PV guest can't migrate live on a Xen without shadow paging: see hv_not_live_text(). */
enum hv_not_live {
    HV_LIVE,
    HV_NOT_LIVE_XEN,
    HV_NOT_LIVE_HOOK,
    HV_NOT_LIVE_32_BIT,
    HV_NOT_LIVE_KERNEL,
    HV_NOT_LIVE_SIZE,
    HV_NOT_LIVE_DOM0,
    HV_NOT_LIVE_FAILED
};

#define HV_AWAITS_SCAN "it waits until other migrations leave dom0 the memory for a live copy"

enum hv_disk_kind {
    HV_DISK_IMAGE,  /* read-only file in one of the host's image folders, known by its hash */
    HV_DISK_SHARED, /* storage that several hosts can reach, known by its storage id */
    HV_DISK_LOCAL,  /* any other disk; a guest that has one can't migrate */
    /* writable disk that migrates with its guest, known by its id (xen/disks/disks.h) */
    HV_DISK_MOVABLE
};

struct hv_vif {
    uint8_t mac[6];
    /* The bridge on this host; "vi-xxxxxxxx" is an environment's own. "": the card is routed. */
    char bridge[16];
};

struct hv_disk {
    enum hv_disk_kind kind;
    bool readonly;
    char vdev[16];                  /* xvda */
    uint8_t hash[HV_HASH_SIZE];     /* HV_DISK_IMAGE */
    char storage_id[HV_STORAGE_ID]; /* HV_DISK_SHARED */
    struct vi_id id;                /* HV_DISK_MOVABLE */
};

enum hv_reporter {
    HV_BY_VIOLIN, /* deploy/guest/ */
    HV_BY_TOOLS   /* other guest tools, which tell neither swap nor stolen time */
};

/* A guest's kernel, ramdisk or disc that is in none of the image folders. The agent only tells its
 * hash. The peer makes an image of it, if it can read the file with its own rights. */
struct hv_file {
    uint8_t hash[HV_HASH_SIZE];
    char path[256];
};

/* What the guest reports about itself through xenstore (deploy/guest/). The guest may lie:
 * values are bounded, and a missing, old or absurd report never leads to less memory for the
 * guest. Cumulative counters start when the guest boots. */
struct hv_report {
    bool present; /* there is a well-formed report */
    enum hv_reporter by;
    /* changes with every report; the reader judges by its own clock how old the report is */
    uint64_t sequence;
    uint64_t total_kb, available_kb, swap_used_kb;
    uint64_t steal_ms;        /* a report needs this word, but nothing uses it */
    struct pressure pressure; /* if it is known, `sequence` is the guest's clock in ms */
    bool urgent;  /* it was sent before its time, because the use of memory has changed */
    bool hotplug; /* the guest would use memory beyond the maximum that it booted with */
    /* The frame with its kernel's vmcoreinfo, by which its free memory is found; 0: not known. Only
     * the agent has it. */
    uint64_t vmcoreinfo;
};

#define HV_VLANS 48

struct hv_guest {
    uint32_t domid;
    struct vi_id uuid;
    char name[HV_NAME_MAX];
    enum hv_type type;
    enum hv_guest_state state;
    enum hv_reason reason; /* for HV_SUSPENDED and HV_SHUTDOWN */
    bool incoming;         /* a copy that was received in a migration and hasn't been started yet */
    bool visits;           /* its description had a `home`, which isn't part of `name` */
    uint32_t vcpus;
    uint64_t cpu_time_ns; /* cumulative over all vcpus */
    uint64_t steal_ns; /* the same for the time that they have waited for a CPU, as dom0 saw it */
    uint64_t current_kb, target_kb, max_kb;
    /* Xen's credit2 scheduler: the default weight is 256; cap is in percent of one CPU, 0 for no
     * cap */
    uint32_t weight, cap;
    bool parked;      /* HV_SET_PARKED; its state is HV_RUNNING all the same */
    bool cannot_park; /* its CPU pool's scheduler wouldn't give its CPUs to other guests */
    bool is_spread;   /* HV_SET_SPREAD */
    /* How many CPUs its operator lets its most confined vCPU use. 0: all, or it was never busy. */
    uint32_t cpus;
    bool has_whole_pool; /* those are its CPU pool's, and no affinity narrows them */
    bool in_other_pool;  /* its CPU pool isn't the one that gets new guests */
    /* The memory and the weight that its operator gave it: by its configuration, or later with
     * `xl`. set_memory and set_sched don't change them. */
    uint64_t own_kb;
    uint32_t own_weight;
    bool restarts_at_crash;
    bool unread; /* its configuration can't be read, so it may have more devices than are listed */
    unsigned n_vifs, n_disks;
    struct hv_vif vifs[HV_VIFS_MAX];
    struct hv_disk disks[HV_DISKS_MAX];
    unsigned n_boot;
    /* hashes of the kernel and the ramdisk, if they are images */
    uint8_t boot[HV_BOOT_MAX][HV_HASH_SIZE];
    unsigned n_files;
    struct hv_file files[HV_FILES_MAX];
    struct hv_report report;
    bool movable;
    char
        vlans[HV_VLANS]; /* of a port that has others than its bridge gives; the agent reads them */
    char why_not[96];    /* the first of its obstacles, as far as it fits */
    struct obstacles obstacles;
    bool pauses; /* it can't migrate live, but stands still while all of its memory is copied */
    enum hv_not_live not_live;
    /* Only a scan of its memory finds its changed pages, and one scan is part of its downtime. This
     * is the expected time; 0: it needs none, or it `pauses`. */
    uint32_t scan_ms;
    bool awaits_scan; /* it can migrate live when other migrations have ended: HV_AWAITS_SCAN */
    struct hv_cpu cpu;
    uint32_t tsc_khz;  /* of its time stamp counter; 0: no host changes how fast it reads that */
    uint64_t extra_kb; /* memory that a host needs for it in addition to its own */
    /* Cumulative traffic of its network cards, and of those disks that aren't on shared storage. */
    uint64_t io_bytes[IO_KINDS];
};

struct hv_host {
    struct vi_id boot_id; /* changes at every boot of the host */
    char kind[16];        /* "libxl" or "simulated" */
    char version[32];
    uint32_t cpus, cores;       /* each thread of a core is a CPU; cores is 0 if it isn't known */
    uint32_t pool_cpus;         /* of the CPU pool that gets new guests; 0: all, or not known */
    uint32_t cpu_mhz;           /* the nominal clock rate; 0: not known */
    uint8_t cpu_kind;           /* the same for CPUs of one model; 0: not known */
    uint64_t total_kb, free_kb; /* free_kb is given to no domain */
    /* The most cores, and the most free memory, that one NUMA node has. Zeros: there is one node.
     */
    uint32_t node_cores;
    uint64_t node_free_kb;
    bool has_runqueues; /* several, so that HV_SET_SPREAD has an effect */
    bool needs_tables;  /* a new guest takes hv_tables_kb() beside its memory */
    uint64_t dom0_kb;
    uint32_t dom0_vcpus;                   /* 0: not known */
    uint64_t dom0_cpu_ns;                  /* as cpu_time_ns of a guest */
    uint32_t dom0_weight, dom0_own_weight; /* as in struct hv_guest; 0: not known */
    /* Xen was started without `dom0_mem=`, so dom0 has all memory that no guest was given yet. */
    bool no_dom0_mem;
    struct hv_offer offer; /* what guests get of its CPU */
    struct hv_tsc tsc;
    struct io_host io;
};

/* What libxl asks for: a MiB for each vCPU, 4 KiB for each MiB of the maximum, and 2 MiB more. */
static inline uint64_t hv_tables_kb(uint32_t vcpus, uint64_t max_kb)
{
    return 1024 * (uint64_t)vcpus + max_kb / 256 + 2048;
}

/* Without `dom0_mem=`, Xen keeps at most a sixteenth of the memory from dom0, and a 512th more for
 * an IOMMU. `xl` then shrinks dom0 for each guest, so it keeps nearly all that no guest has. */
static inline bool hv_dom0_has_nearly_all(const struct hv_host *h)
{
    uint64_t whole_kb = h->no_dom0_mem ? h->dom0_kb + h->free_kb : h->total_kb;

    return h->dom0_kb > whole_kb - whole_kb / 8;
}

/* What the source of a migration tells the destination about the guest. It is small and bounded,
 * and never a libxl configuration. Kernel, ramdisk and disks are named by the hash of their
 * contents, never by a path. */
struct hv_description {
    struct vi_id uuid;
    char name[HV_NAME_MAX]; /* [A-Za-z0-9_.+-]; the destination may have to choose another one */
    /* Never encoded: the Violin domain whose guest it is, or "" for this host's. The hypervisor
     * calls a visitor NAME@HOME, so that it neither takes nor loses a name here. */
    char home[HV_NAME_MAX];
    enum hv_type type;
    uint32_t vcpus;
    uint64_t target_kb, max_kb;
    uint32_t weight, cap; /* its operator's */
    bool has_kernel, has_ramdisk;
    uint8_t kernel[HV_HASH_SIZE], ramdisk[HV_HASH_SIZE];
    char cmdline[512]; /* printable ASCII */
    unsigned n_vifs, n_disks;
    struct {
        uint8_t mac[6];
        /* The destination connects the interface to its own bridge for this environment. Zero:
         * the interface leads outside, to the bridge that the host's `outside-bridge` setting
         * names. The first one's is the guest's environment, also if n_vifs is 0. */
        struct vi_id environment;
        /* Never encoded: this host's agent names an existing bridge for it, instead of the
         * environment's own, and says whether that is one of Open vSwitch. */
        char bridge[16];
        bool ovs;
    } vifs[HV_VIFS_MAX];
    struct hv_disk disks[HV_DISKS_MAX];
    enum hv_action on_poweroff, on_reboot, on_crash;
    /* Either hv_offer_hash() of the destination's offer, if the source has found that the guest can
     * run there. Or a hash of the source's own CPU, which the destination compares with its own. */
    uint8_t cpu_features[32];
    /* Violin made the guest from an image. The host that owns the guest keeps this description,
     * and starts the guest again with it after the host has rebooted. */
    bool kept;
    /* Settings that the fields above don't have and that aren't the hypervisor's defaults: one
     * NAME=VALUE a line, each ended by a newline. The hypervisors of the two hosts know what they
     * mean (xen/libxl/options.h). Lines
     * that begin with ~ are sent beside the description, because a host may do without them. */
    char options[HV_OPTIONS_MAX];
    /* The next two aren't part of the encoded description that hosts exchange. A handover sends
     * them in a message of their own. 0: not known. */
    uint64_t boot_kb; /* memory that the guest was configured with, and gets after a reboot */
    /* balloon target once the guest runs at the destination, if it isn't target_kb */
    uint64_t wanted_kb;
};

/* A description as msgpack, at most HV_DESCRIPTION_MAX bytes. encode returns the length or a
 * vi_err. decode refuses everything that is out of its bounds (VI_EPROTO, VI_EINVAL). Both are
 * pure, in xen/description.c. */
#define HV_DESCRIPTION_MAX 6144
int hv_description_encode(const struct hv_description *d, uint8_t *out, size_t cap);
int hv_description_decode(struct hv_description *d, const uint8_t *data, size_t len);
/* Which part of it can't be sent, such as "its memory"; NULL if all can. */
const char *hv_description_fault(const struct hv_description *d);
/* For can_create, which accepts only true copies: leaves out the disks that migrate. The options of
 * all disks go, too, because they name their disks by number. */
void hv_description_drop_movable(struct hv_description *desc);
/* Leaves out the i-th disk with its options, and renumbers those of the next ones. */
void hv_description_drop_disk(struct hv_description *desc, unsigned i);
/* Moves the lines that begin with ~ from `options` to out, as many as there is room for. out may be
 * NULL if cap is 0. */
void hv_options_split(char options[HV_OPTIONS_MAX], char *out, size_t cap);
/* Removes the lines with passwords of consoles. */
void hv_options_drop_passwords(char options[HV_OPTIONS_MAX]);
/* Tells a guest with `ms_vm_genid` that it runs from a copy: it gets another generation ID, which
 * depends only on the former one and on `occasion`. */
void hv_options_next_generation(char options[HV_OPTIONS_MAX], const struct vi_id *occasion);
/* What follows `name` in the first line that begins with it, or NULL. The text goes on to the end
 * of all options. */
const char *hv_option(const char *options, const char *name);
/* Removes the lines that begin with `name`. A ~ makes no difference, before either. */
void hv_options_drop(char *options, const char *name);
/* Adds lines to `options`. False: they aren't valid, or there is no room. */
bool hv_options_add(char options[HV_OPTIONS_MAX], const char *lines);
/* The line of a guest with interfaces in several environments. It tells the hypervisor nothing. */
#define HV_OPTION_ENVIRONMENTS "vif=several"
/* The line of a migrating guest whose next start differs (peer/common/keeper/edited.h). It tells
 * the hypervisor nothing. */
#define HV_OPTION_EDIT "edit="
/* The line with a guest's description before its edit (peer/common/keeper/started.h). */
#define HV_OPTION_STARTED "~started="
/* The line that brings a migrating guest's own_kb to `restore`. */
#define HV_OPTION_OWN_KB "~own_kb="
/* The number in the first line that begins with `name`; 0: there is none, or it is above `most`. */
uint64_t hv_options_number(const char *options, const char *name, uint64_t most);
/* own_kb of a guest that is restored from this description. */
uint64_t hv_description_own_kb(const struct hv_description *d);

/* What an operator changes about a running guest. */
enum hv_setting {
    HV_SET_MEMORY, /* KiB: its balloon target, and what it gets after a reboot */
    HV_SET_VCPUS,  /* how many are switched on */
    HV_SET_CRASH,  /* an hv_action */
    /* Only own_kb or own_weight, for peer/daemon/convert/weights.c. A weight
     * of 0 stands for the one that `xl` has built the domain with, but at least HV_WEIGHT. */
    HV_SET_OWN_MEMORY,
    HV_SET_OWN_WEIGHT,
    HV_SET_MAX_MEMORY, /* KiB: a higher maximum, for a guest that hotplugs memory */
    /* KiB: only tells the guest's agent how far its total may grow (xen/offer_keeper.h) */
    HV_SET_LIMIT,
    HV_SET_NO_DISC, /* 0: empties its CD-ROM drives; VI_EEXIST if none has a disc */
    /* The number of a request to the guest's agent, perhaps with QUIESCE_ONLY_PREPARES. The result
     * is that of quiesce_judge(), and the detail of VI_EIO says why. */
    HV_SET_FREEZE,
    HV_SET_THAW,
    HV_SET_LEAVING, /* 0: it migrates, for HV_LEAVING_LASTS (xen/offer_keeper.h) */
    /* 0: it is busy and talks, so a vCPU that wakes shall displace others at once. It is a lease of
     * HV_TALKING_LASTS, for the whole host. */
    HV_SET_TALKING,
    /* 1: the guest runs for only HV_PARKED_PCT of each second, together with all other parked
     * guests; 0 undoes that. It is a lease that ends when the peer stops acting, and with the
     * domain. It also ends when the guest must suspend, or is asked to shut down, to freeze or to
     * change its disks. VI_EAGAIN: it is doing that, for as long as xen/grace.h allows. */
    HV_SET_PARKED,
    /* 1: its busy vCPUs may be pinned to cores (xen/pinning.h); 0 undoes that. It is a lease, too.
     */
    HV_SET_SPREAD
};

#define HV_LEAVING_LASTS (3 * VI_SEC)
#define HV_TALKING_LASTS (20 * VI_SEC)
#define HV_AWAKE_LASTS   (60 * VI_SEC)
#define HV_PARKED_PCT    1

/* Returns whether so small a cap leaves some vCPUs without any CPU time. credit2 gives a guest its
 * budget for 10 ms at a time, and runs a vCPU for at least 1 ms. With less than two such slices for
 * each vCPU, it may serve the same few again and again. */
static inline bool hv_cap_starves(uint32_t cap, uint32_t vcpus)
{
    return cap && vcpus > 1 && cap < 20 * vcpus;
}

enum hv_peer { HV_PEER_ACTS, HV_PEER_SILENT, HV_PEER_GONE };

enum hv_event_kind {
    HV_EV_APPEARED, /* a new guest, from `xl create` or a restore */
    HV_EV_GONE,     /* the guest was destroyed, by Violin or by somebody else */
    /* The guest powered off, reboots or has crashed. The agent itself then does what the guest's
     * on_* settings ask for. */
    HV_EV_SHUTDOWN,
    HV_EV_CHANGED, /* renamed, paused or unpaused; `list` has the new state */
    HV_EV_LOST,    /* the hypervisor can't be reached; the agent keeps trying */
    HV_EV_BACK,
    /* The guest asked for a soft reset, which can't be done. It is started again instead. */
    HV_EV_NO_SOFT_RESET,
    /* A round of the guest's copy has ended, and the next waits for `steer`. */
    HV_EV_ROUND,
    HV_EV_REPORT, /* an urgent one */
    /* The domain ends, and with it the text that `xl config-update` has stored. */
    HV_EV_UPDATE_IGNORED,
};

struct hv_event {
    enum hv_event_kind kind;
    uint32_t domid;
    struct vi_id uuid;
    enum hv_reason reason;
    uint64_t changed_kb;     /* HV_EV_ROUND: memory that would have to be sent again */
    struct hv_report report; /* HV_EV_REPORT */
    /* HV_EV_ROUND of a guest that is scanned: how long that takes, and its page tables, which only
     * the last round sends again. Only HV_STEP_COUNT renews these and changed_kb. */
    uint64_t scan_us, tables_kb;
};

enum hv_step {
    HV_STEP_ASK,   /* before `suspend`: its rounds shall wait, if this hypervisor can do that */
    HV_STEP_COUNT, /* repeat HV_EV_ROUND, with the present figure */
    HV_STEP_GO_ON,
    HV_STEP_STOP /* suspend the guest, and send the rest */
};

/* What of a guest somebody wants to see. */
struct hv_view {
    bool screen;       /* its VNC server; else its text console */
    uint64_t position; /* in the console's output, as in xen/consoles.h; 0: its last output */
};
#define HV_NO_SCREEN                                                                               \
    "it has no screen: only an HVM guest with `vnc`, or a guest with `vfb`, has one"
#define HV_VIEW_SUSPENDED "it is suspended"

/* A guest whose memory is in a file on this host (peer/root/saved/README.md). */
struct hv_saved {
    struct vi_id uuid;
    bool incoming;         /* store_saved has written it, and own_saved hasn't followed yet */
    uint64_t file_bytes;   /* what it takes of the host's space */
    uint64_t stream_bytes; /* what send_saved writes */
    /* The guest as it was listed; zeros if the file's head is damaged. A restore takes memory_kb
     * and extra_kb of the host. */
    uint64_t memory_kb, extra_kb;
    struct hv_cpu cpu;
    uint32_t tsc_khz;
};

struct hv_saving {
    uint64_t free_bytes; /* that more files may take */
    /* How much of guests' memory this host saves and restores in a second: as measured, or a
     * cautious guess until then. Never 0. */
    uint64_t save_kb_s, restore_kb_s;
};

/* Callbacks with an operation's result. err is 0 or a vi_err; detail is a sentence for people
 * and never NULL. */
typedef void hv_done(void *arg, int err, const char *detail);
/* For a caller to whom the outcome makes no difference. */
static inline void hv_ignore(void *arg, int err, const char *detail)
{
    (void)arg, (void)err, (void)detail;
}

typedef void hv_host_done(void *arg, int err, const struct hv_host *host);
typedef void hv_list_done(void *arg, int err, const struct hv_guest *guests, unsigned n);
typedef void hv_describe_done(void *arg, int err, const char *detail,
                              const struct hv_description *d);
/* If err is 0, the guest is there and paused: domid is its domain's id, and kb the memory that
 * it has. */
typedef void hv_restore_done(void *arg, int err, const char *detail, uint32_t domid, uint64_t kb);
/* hash: of the image's bytes, if err is 0. */
typedef void hv_image_done(void *arg, int err, const char *detail,
                           const uint8_t hash[HV_HASH_SIZE]);
/* text: at most HV_FILE_MAX bytes and a NUL, if err is 0. */
typedef void hv_file_done(void *arg, int err, const char *detail, const char *text);
/* If err is 0, fd is a stream socket that belongs to the callee, and position is where a console's
 * output begins on it. */
typedef void hv_view_done(void *arg, int err, const char *detail, int fd, uint64_t position);
typedef void hv_saved_done(void *arg, int err, const struct hv_saved *saved, unsigned n,
                           const struct hv_saving *host);
typedef void hv_on_event(void *arg, const struct hv_event *ev);

struct hypervisor;

struct hypervisor_ops {
    int (*host)(struct hypervisor *h, hv_host_done *done, void *arg);
    int (*list)(struct hypervisor *h, hv_list_done *done, void *arg);
    /* Builds the description of a guest that can migrate; for any other guest VI_EUNSUPPORTED
     * with the reason. The environment ids of the vifs are zero: the caller fills them in, since
     * only it knows them. */
    int (*describe)(struct hypervisor *h, uint32_t domid, const struct vi_id *uuid,
                    hv_describe_done *done, void *arg);
    /* Could this host receive the guest? It must have the images and support the guest's type,
     * and no guest here may use the same UUID or a MAC of it. VI_ENOTFOUND: this host lacks one
     * of the images. VI_EAGAIN: it still reads them. */
    int (*can_receive)(struct hypervisor *h, const struct hv_description *d, hv_done *done,
                       void *arg);
    /* Sets the guest's balloon target, which Xen also enforces as a limit. `done` runs when the
     * target is set, not when the guest has reached it. VI_EAGAIN while the guest is being sent,
     * because the copy would lack memory that the guest gets meanwhile. */
    int (*set_memory)(struct hypervisor *h, uint32_t domid, const struct vi_id *uuid, uint64_t kb,
                      hv_done *done, void *arg);
    int (*set_sched)(struct hypervisor *h, uint32_t domid, const struct vi_id *uuid,
                     uint32_t weight, uint32_t cap, hv_done *done, void *arg);
    /* Gives dom0 this weight, but never less than its own. */
    int (*set_dom0_weight)(struct hypervisor *h, uint32_t weight, hv_done *done, void *arg);
    /* The change also holds after a reboot and a migration. VI_EUNSUPPORTED: only a new start can
     * bring it about. May be NULL. */
    int (*change)(struct hypervisor *h, uint32_t domid, const struct vi_id *uuid,
                  enum hv_setting what, uint64_t value, hv_done *done, void *arg);
    /* Migrates the running guest into fd; one that `pauses` is suspended first. done(0) means that
     * the guest is suspended, the stream complete, and its shared disks flushed. The guest's
     * balloon is brought to rest before the copy begins; if its memory changes nevertheless, the
     * operation fails. After a failure the guest may be running or suspended: `list` tells which.
     * To cancel, close the other end of fd. */
    int (*suspend)(struct hypervisor *h, uint32_t domid, const struct vi_id *uuid, int fd,
                   hv_done *done, void *arg);
    /* Steers the rounds of `suspend`; VI_ESTATE unless one waits. A cap with HV_STEP_GO_ON slows
     * the guest until it is suspended or the copy fails, and shows neither in `list` nor in
     * `describe`. HV_EV_CHANGED tells when the guest is suspended. May be NULL. */
    int (*steer)(struct hypervisor *h, uint32_t domid, const struct vi_id *uuid, enum hv_step step,
                 uint32_t cap, hv_done *done, void *arg);
    /* Builds the guest from d and the stream in fd, and leaves it paused and marked as incoming.
     * After a failure nothing of it remains. */
    int (*restore)(struct hypervisor *h, const struct hv_description *d, int fd,
                   hv_restore_done *done, void *arg);
    /* Lets a paused guest run. An incoming copy gets its proper name and is no longer marked.
     * `done` waits some seconds for it to reconnect its devices. May be repeated. */
    int (*unpause)(struct hypervisor *h, uint32_t domid, const struct vi_id *uuid, hv_done *done,
                   void *arg);
    int (*pause)(struct hypervisor *h, uint32_t domid, const struct vi_id *uuid, hv_done *done,
                 void *arg);
    /* Lets a suspended guest continue. VI_ESTATE unless its state is HV_SUSPENDED. */
    int (*resume)(struct hypervisor *h, uint32_t domid, const struct vi_id *uuid, hv_done *done,
                  void *arg);
    int (*destroy)(struct hypervisor *h, uint32_t domid, const struct vi_id *uuid, hv_done *done,
                   void *arg);
    /* Builds a new guest from d, without a stream. It is paused, and has d's name and d's memory
     * target; unpause starts it. d->cpu_features is ignored. VI_EEXIST: a guest here has its
     * UUID, name or a MAC of it. VI_ENOTFOUND: this host lacks an image. VI_EUNSUPPORTED: the
     * guest wants an interface to the outside, and this host has no bridge for that. VI_EREFUSED:
     * libxl has failed, and the detail has its reason. After a failure nothing of it remains. */
    int (*create)(struct hypervisor *h, const struct hv_description *d, hv_restore_done *done,
                  void *arg);
    /* Could create(d) succeed here? This doesn't look at the free memory. */
    int (*can_create)(struct hypervisor *h, const struct hv_description *d, hv_done *done,
                      void *arg);
    /* Asks the guest to power off. `done` runs when the guest has been asked. What happens after
     * it has powered off depends on its on_poweroff. */
    int (*shutdown)(struct hypervisor *h, uint32_t domid, const struct vi_id *uuid, hv_done *done,
                    void *arg);
    /* The same for a reboot, and its on_reboot. May be NULL. */
    int (*reboot)(struct hypervisor *h, uint32_t domid, const struct vi_id *uuid, hv_done *done,
                  void *arg);
    /* Hash of the image with this file name (without a path) in one of the host's image folders.
     * VI_ENOTFOUND: there is none. */
    int (*image)(struct hypervisor *h, const char *name, hv_image_done *done, void *arg);
    /* Gives a running guest one of this host's disks (xen/disks/disks.h) as vdev, or takes it
     * away. The change also holds after the guest's next start. VI_ENOTFOUND: no such disk.
     * VI_ESTATE: the disk is an old copy, or another guest has it. VI_EEXIST: the guest already
     * has such a vdev. Both are NULL for a hypervisor whose guests have no disks. */
    int (*attach)(struct hypervisor *h, uint32_t domid, const struct vi_id *uuid,
                  const struct vi_id *disk, const char *vdev, hv_done *done, void *arg);
    int (*detach)(struct hypervisor *h, uint32_t domid, const struct vi_id *uuid,
                  const struct vi_id *disk, hv_done *done, void *arg);
    /* VI_EEXIST: another domain has that name. May be NULL. */
    int (*rename)(struct hypervisor *h, uint32_t domid, const struct vi_id *uuid, const char *name,
                  hv_done *done, void *arg);
    /* The file from which an operator has started the guest with `xl create`. VI_ENOTFOUND: no
     * file is plainly this guest's. */
    int (*file)(struct hypervisor *h, uint32_t domid, const struct vi_id *uuid, hv_file_done *done,
                void *arg);
    /* Opens a socket to the guest's console or screen, which ends with its domain at the latest.
     * VI_EAGAIN: it is suspended, or has no console yet. VI_EEXIST: `xl console` has it.
     * VI_EUNSUPPORTED: it has no screen. */
    int (*view)(struct hypervisor *h, uint32_t domid, const struct vi_id *uuid,
                const struct hv_view *view, hv_view_done *done, void *arg);

    /* Saved guests. The agent builds these operations of the others (peer/root/saved/), so only
     * `remote` has them. All but list_saved answer VI_EAGAIN while another of them has the same
     * guest. */

    /* Suspends a running or parked guest, writes its memory to a file durably, and destroys its
     * domain. After a failure it runs on, and no file is left. VI_EFULL: the space lacks.
     * VI_EUNSUPPORTED: it can't migrate, or has a writable disk that isn't HV_DISK_MOVABLE. The
     * operation goes on if the peer ends. If the agent ends, the next one finishes or undoes it. */
    int (*save)(struct hypervisor *h, uint32_t domid, const struct vi_id *uuid, hv_done *done,
                void *arg);
    /* As `restore`, from the guest's file, which is removed durably before `done`. d is what
     * `create` would get. Only its UUID, names, `kept` and environments count; the rest is as it
     * was saved. After a failure the file stays. VI_ENOTFOUND: there is none. VI_EPROTO: it is
     * damaged. VI_EEXPIRED: the guest's disks have changed. Any other error may pass, as VI_EFULL
     * for memory. A guest that is started in another way loses its file at `unpause`. */
    int (*restore_saved)(struct hypervisor *h, const struct hv_description *d,
                         hv_restore_done *done, void *arg);
    /* Removes the guest's file durably. It is no error if there is none. */
    int (*discard_saved)(struct hypervisor *h, const struct vi_id *uuid, hv_done *done, void *arg);
    /* The complete files, at most HV_GUESTS_MAX. A guest is in this list before its domain goes. */
    int (*list_saved)(struct hypervisor *h, hv_saved_done *done, void *arg);
    /* The next four migrate a saved guest, in the places of describe, suspend, restore and unpause.
     * The first two fail as restore_saved does, and send_saved keeps the file. */
    int (*describe_saved)(struct hypervisor *h, const struct vi_id *uuid, hv_describe_done *done,
                          void *arg);
    int (*send_saved)(struct hypervisor *h, const struct vi_id *uuid, int fd, hv_done *done,
                      void *arg);
    /* `saved` is from the source's list, and exactly its stream_bytes are read. The stream is
     * checked at the restore, as every migration's is. VI_EEXIST: the guest has a file here. */
    int (*store_saved)(struct hypervisor *h, const struct hv_description *d,
                       const struct hv_saved *saved, int fd, hv_done *done, void *arg);
    /* Ties an incoming file to the guest's disks, which must be true copies by now. Only then can
     * it be restored. May be repeated. */
    int (*own_saved)(struct hypervisor *h, const struct vi_id *uuid, hv_done *done, void *arg);

    /* As `suspend`, but the guest is suspended first, and its balloon isn't brought to rest. Only
     * the agent asks for that, so `remote` has NULL. */
    int (*suspend_to_file)(struct hypervisor *h, uint32_t domid, const struct vi_id *uuid, int fd,
                           hv_done *done, void *arg);
    /* Waits until what a paused guest has written to its shared disks has left this host. Only the
     * agent's fence asks for that, so `remote` has NULL. */
    int (*flush)(struct hypervisor *h, uint32_t domid, const struct vi_id *uuid, hv_done *done,
                 void *arg);
    /* Guests are parked, spread and offered memory only while the peer acts, and its offers go with
     * it. This takes effect inside the call. Only the agent tells it, so `remote` has NULL. */
    void (*peer)(struct hypervisor *h, enum hv_peer peer);
    /* Ends all operations (their `done` gets VI_ECANCELED) and frees h. The guests stay. */
    void (*close)(struct hypervisor *h);
};

struct hypervisor {
    const struct hypervisor_ops *ops;
    hv_on_event *on_event; /* set by the owner before the event loop runs; may be NULL */
    void *event_arg;
};

/* Sets movable and why_not as the guest's obstacles say. */
void hv_guest_judge(struct hv_guest *g);
/* It isn't movable, and waiting won't change that. */
bool hv_guest_stays(const struct hv_guest *g);

const char *hv_state_name(enum hv_guest_state s); /* "running" and so on */
const char *hv_reason_name(enum hv_reason r);     /* "poweroff" and so on; "" for none */
const char *hv_type_name(enum hv_type t);
const char *hv_not_live_text(enum hv_not_live why);
/* Is it a valid name for a guest's disk device, such as xvdb? Lower-case letters and digits,
 * beginning with a letter. */
bool hv_vdev_ok(const char *vdev);
bool hv_name_ok(const char *name); /* of a guest */
/* What the hypervisor calls that guest: NAME or NAME@HOME. Returns out. */
#define HV_FULL_NAME_MAX (2 * HV_NAME_MAX)
char *hv_full_name(const char *name, const char *home, char out[HV_FULL_NAME_MAX]);
#define FULL_NAME_OF(name, home) hv_full_name(name, home, (char[HV_FULL_NAME_MAX]){""})
bool hv_drive_is_empty(const struct hv_disk *k);

/* Parses the report that a guest writes to xenstore (deploy/guest/): one line of key=value
 * pairs. Returns 0, or VI_EPROTO with report->present false. Pure, in xen/report.c. */
int hv_report_parse(struct hv_report *report, const char *text, size_t len);
/* Writes that line, and returns its length. */
#define HV_REPORT_MAX 512
size_t hv_report_format(const struct hv_report *report, char out[HV_REPORT_MAX]);
/* The same for data/meminfo_free, which other guest tools write. has_kb: the guest's memory. */
int hv_report_parse_tools(struct hv_report *report, const char *text, size_t len, uint64_t has_kb);

#endif
