/* Shared by the files of the libxl backend.
 *
 * An operation (struct backend_op) lives from the public call until its callback. The call only
 * copies its arguments and queues the operation, and the loop runs it (backend_queue's timer). So
 * no callback runs inside a call. Nor does an operation start inside another one's libxl callback,
 * which matters because a synchronous libxl call may deliver other operations' completions before
 * it returns. For the same reason libxl's callbacks only store their result (backend_ao_done), and
 * queue the operation again with its next step. */
#ifndef XEN_LIBXL_INTERNAL_H
#define XEN_LIBXL_INTERNAL_H

#include <libxl.h>
#include <libxl_event.h>
#include <libxl_utils.h>
#include <uv.h>
#include <xenstore.h>

#include "xen/disks/host/host.h"
#include "xen/libxl/errors.h"
#include "xen/libxl/guest_memory.h"
#include "xen/libxl/guest_own.h"
#include "xen/libxl/pins.h"
#include "xen/libxl/steal.h"
#include "xen/grace.h"
#include "xen/hypervisor.h"
#include "xen/images.h"
#include "xen/libxl/kept_disks.h"
#include "xen/libxl/backend.h"
#include "xen/libxl/meter.h"
#include "xen/offer_keeper.h"
#include "xen/reply.h"
#include "xen/shared/shared.h"

#define BACKEND_DOMS_MAX (HV_GUESTS_MAX + 64)
#define BACKEND_NAME_MAX (HV_FULL_NAME_MAX + 32) /* room for the suffix that we add */
/* The image folders are searched for a guest's new image at most once in this time. */
#define BACKEND_LOOK_AGAIN (20 * VI_SEC)
#define BACKEND_INCOMING   "--incoming"
/* token of the watch on the memory target of a guest that is being sent */
#define BACKEND_TARGET_TOKEN "target"
/* in addition to a guest's memory, if libxl can't tell how much it is */
#define OVERHEAD_KB         (8 * 1024)
#define INVALID_DOMID_VALUE ((uint32_t)INVALID_DOMID)

enum backend_mark { BACKEND_UNMARKED, BACKEND_MARK_INCOMING, BACKEND_MARK_OWNED };

/* What rarely changes about a guest, from its configuration. */
struct backend_static {
    vi_time read_at;    /* 0: not read yet */
    vi_time good_until; /* then it is read again */
    enum hv_type type;
    uint32_t vcpus;
    uint64_t max_kb;
    bool restarts_at_crash;
    unsigned n_vifs, n_disks;
    struct hv_vif vifs[HV_VIFS_MAX];
    struct hv_disk disks[HV_DISKS_MAX];
    unsigned n_boot;
    uint8_t boot[HV_BOOT_MAX][HV_HASH_SIZE];
    unsigned n_files;
    struct hv_file files[HV_FILES_MAX];
    struct obstacles obstacles;
    struct hv_cpu cpu;
    uint32_t tsc_khz;
    uint64_t extra_kb; /* memory that its host needs for it in addition to its own */
};

/* A domain as the last scan saw it. */
struct report_watch {
    bool set, unread;
    unsigned writes;
    vi_time until; /* so long `writes` counts, or the watch isn't set again */
};

/* Whether a PV guest can migrate live without shadow paging. */
struct backend_scanning {
    enum hv_not_live why_not;
    vi_time good_until, failed_until;
    uint64_t generation, pages; /* of its p2m list */
    bool waits;                 /* for the memory that other scans have */
    bool promised;              /* it could when it was last described */
};

struct backend_dom {
    uint32_t domid;
    struct vi_id uuid;
    char name[BACKEND_NAME_MAX];
    enum hv_guest_state state;
    enum hv_reason reason;
    enum backend_mark mark;
    bool acted; /* what this shutdown or suspension calls for has begun */
    bool seen;
    bool saved;    /* `xl` has suspended it, and it hasn't run since */
    bool restored; /* from a stream, and not unpaused yet */
    /* its memory target was changed for a migration, and must be set back if the guest goes on
     * here */
    bool held;
    bool stays_held;    /* Setting it back failed, which has been logged. It is tried again. */
    uint64_t target_kb; /* its memory target when it was last listed */
    uint64_t paged_kb;  /* the maximum for which its paging pool was checked */
    bool memory_known;  /* backend_memory_appeared() has run for it */
    bool serial_known;  /* its serial port is recorded, or it has none */
    bool steered;       /* its next copy waits after each round */
    uint32_t slowed, own_cap; /* the cap that Violin has set, or 0; the one before that */
    bool is_capped_visitor;   /* so its cap may be its part of the lender's limit */
    bool is_cap_guarded;      /* pulses lift its cap while that is small */
    bool parked;              /* HV_SET_PARKED */
    struct grace grace;
    unsigned shared_described; /* how many shared disks its latest description had */
    struct balloon_watch balloon;
    struct guest_own own; /* all zeros until own.c has seen the domain */
    struct steal steal;
    struct pins pins;
    struct report_watch reports;
    struct offer_keeper offer;
    struct backend_scanning scanning;
    struct backend_static st;
};

struct backend;
struct backend_op;
typedef void backend_step(struct backend_op *op);

/* What a configuration is built for. */
enum backend_purpose {
    /* only to check whether the guest could be received; its disks don't exist yet */
    BACKEND_ASK_RECEIVE,
    BACKEND_RECEIVE,
    BACKEND_CREATE
};

struct backend_op {
    struct backend *lx;
    struct backend_op *next;   /* in the list of all operations */
    struct backend_op *queued; /* in the queue of those whose step is due */
    backend_step *step;
    bool due, exclusive; /* exclusive: only one such operation at a time on a domain */

    struct hv_reply cb;
    bool callback; /* it must still be called */

    uint32_t domid;
    struct vi_id uuid;
    uint64_t kb;
    uint32_t weight, cap;
    enum hv_setting setting;
    uint64_t value;
    int fd;                   /* suspend, restore; -1 if none */
    struct hv_description *d; /* can_receive, restore, describe */

    bool noted; /* xenstore has a note of its work (unfinished.c) */
    libxl_asyncop_how how;
    bool ao;              /* libxl is working on it */
    int rc;               /* its result */
    uint64_t errors_mark; /* from before libxl began to build its domain */

    uv_work_t work;
    backend_step *in_thread;
    bool working;
    uv_timer_t timer;
    backend_step *after_timer;
    bool timer_open;

    /* restore */
    uv_process_t child;
    bool child_open, child_running, config_set;
    int64_t child_status;
    int child_signal;
    int pipe;
    struct backend_early *early;
    libxl_domain_config config;
    bool restricts; /* its `dm_restrict` is Violin's choice, and not the operator's */

    /* create, image: the name; attach: the vdev */
    unsigned yields; /* how often its build has waited for other guests' migrations */
    bool creating;   /* only one create at a time with this uuid */
    char name[HV_NAME_MAX];
    uint8_t hash[HV_HASH_SIZE];

    struct backend_shared *shared; /* NULL: its guest has no shared disks */

    struct hv_view view;

    /* attach, detach */
    struct vi_id disk_id;
    libxl_device_disk disk;
    bool disk_set;

    /* Disks that this operation is giving to a guest. No other operation may use them meanwhile. */
    unsigned n_moving;
    struct kept_disk moving[HV_DISKS_MAX];

    /* suspend_to_file */
    bool to_file;
    uint64_t vmcoreinfo; /* as in struct hv_report */

    /* suspend: the guest's balloon is brought to rest first */
    backend_step *rested;
    vi_time held_at;
    bool watching; /* a watch on the guest's memory target is set */
    /* How often the watch has reported the target: once when it was set, and more often if somebody
     * has written another one. */
    unsigned touched;
    uint64_t held_kb;              /* the guest's target while its balloon comes to rest */
    bool late;                     /* libxl has given up waiting for the guest to suspend */
    struct backend_rounds *rounds; /* NULL: they aren't steered */
    bool slows, wakes;
    struct {
        bool wanted, hooked, failed, cut;
        uint64_t booked; /* pages for which dom0's memory is set aside */
        uint64_t pages;  /* that the hook tracks; 0: Xen finds the changed ones */
        uint64_t changed_kb, tables_kb, took_us; /* of the last scan */
    } scan;

    enum hv_step round_step; /* steer */

    vi_time unpaused_at; /* unpause */

    /* reboot */
    unsigned attempts, refused;
    bool restart;
    bool given_up;          /* its guest may be another host's by now */
    backend_step *unpaused; /* follows backend_unpause_then(), backend_reconnected_then() */
    bool dumps;             /* its memory is written to a file first */
    bool resets;            /* a soft reset is tried first */
    struct start_memory start;
    uint64_t own_kb; /* of the domain that has ended */
};

struct backend {
    struct hypervisor base; /* first */
    uv_loop_t *loop;
    libxl_ctx *ctx;
    xentoollog_logger logger;
    struct backend_errors errors;
    struct meter meter;
    struct pinning_host topology;
    uint32_t node_of[PINNING_CPUS];
    vi_time pins_due;
    struct xs_handle *xs;
    struct aliases_watch *aliases;
    struct hypervisor_libxl_fence fence;
    struct pulses *pulses;
    enum hv_peer peer;
    struct images *images;
    struct consoles *consoles; /* NULL until one is needed */
    struct disks *disks;       /* the host's disks; NULL: none */
    bool unread;               /* a guest's image has changed and hasn't been hashed since */
    bool looking;              /* the image folders are being searched */
    vi_time looked_at;
    /* outside: bridge for interfaces that lead out of the environment, or NULL */
    char *self, *state_folder, *outside;
    char *hook; /* the path of rounds.so; NULL: it is missing */
    struct allowed allowed;
    char root[256]; /* before the paths of this host's own files; "" except in tests */
    uv_uid_t uid;   /* the peer's */
    uv_gid_t gid;
    bool shadow; /* the hypervisor has shadow paging, which finds PV guests' changed pages */
    bool hvm;    /* the CPU can run PVH and HVM guests */
    struct xc_interface_core *xc; /* for what libxl doesn't tell; NULL: it can't be opened */
    vi_time talks_until;          /* HV_SET_TALKING */
    bool has_own_rate_limit;      /* xenstore is known to have no note of another one */
    uint32_t xen;                 /* its version, as in struct hv_cpu */
    struct hv_offer offer;
    struct hv_tsc tsc;
    double scan_kb_s;     /* of the last scan of a guest's memory */
    vi_time scan_holds;   /* until then it is believed */
    vi_time scan_lingers; /* until then, a scan that has ended may still have its memory */
    /* What a guest's description may have as cpu_features: see backend_cpu_suits(). */
    uint8_t cpu_features[32], cpu_features_417[32], offer_hash[HV_OFFER_HASH];

    uv_timer_t queue_timer, scan_timer, sample_timer;
    uv_signal_t sigchld;
    uv_poll_t xs_poll;
    unsigned handles; /* how many of the handles above are open */
    struct backend_op *ops, *queue, **queue_end;
    bool closing, lost;
    vi_time swept_at, anchors_swept_at;
    vi_time quiet_until;   /* see backend_downtime_begins() */
    struct guest_own dom0; /* only its weight */

    struct backend_dom doms[BACKEND_DOMS_MAX];
    unsigned n_doms;
};

/* ---- loop.c: libxl's events on the loop */
int backend_loop_open(struct backend *lx);
void backend_logger_init(struct backend *lx);

/* ---- backend.c */
/* Hashes new images in a worker thread, and then reads all guests' configurations again. */
void backend_look_through(struct backend *lx);

/* ---- xenstore.c. These end the agent if its connection is lost. */
/* The node's text, which the caller frees; NULL if there is none. */
char *backend_xs_read(struct backend *lx, const char *fmt, ...)
    __attribute__((format(printf, 2, 3)));
/* The same for a value that may have NULs. */
char *backend_xs_value(struct backend *lx, const char *path, unsigned *len);
/* As xenstore_list(). */
char **backend_xs_list(struct backend *lx, const char *path, unsigned *n);
/* False, and "": the domain has no name. */
bool backend_name(struct backend *lx, uint32_t domid, char *out, size_t cap);
/* Tries the backend's connection and libxl's. */
void backend_xs_check(struct backend *lx);
/* A NULL text removes the node. */
bool backend_xs_write(struct backend *lx, const char *text, const char *fmt, ...)
    __attribute__((format(printf, 3, 4)));

/* ---- op.c: operations */
/* One of the backend's own, and one that its owner has asked for: about a guest, unless uuid is
 * NULL. They return NULL if there are too many. */
struct backend_op *backend_op_new(struct backend *lx, backend_step *step);
struct backend_op *backend_request(struct hypervisor *h, backend_step *step, uint32_t domid,
                                   const struct vi_id *uuid, struct hv_reply reply);
void backend_queue(struct backend_op *op, backend_step *step); /* the loop soon runs step */
void backend_queue_after(struct backend_op *op, uint64_t ms, backend_step *step);
/* Starts the operation's one timer, whose data is op. */
void backend_timer(struct backend_op *op, uv_timer_cb fired, uint64_t ms, uint64_t repeat_ms);
/* Runs `work` in a worker thread, and then `then` in the loop. */
void backend_work(struct backend_op *op, backend_step *work, backend_step *then);
/* Ends the operation: calls its callback with err and the sentence, and frees it. */
void backend_finish(struct backend_op *op, int err, const char *fmt, ...)
    __attribute__((format(printf, 3, 4)));
/* Ends the migration stream that op is sending or receiving, if it has one. */
void backend_cut(struct backend_op *op);
bool backend_busy(const struct backend *lx, uint32_t domid, const struct backend_op *except);
/* Prepares op->how: when libxl has finished, op->rc has the result and backend_queue(op, then)
 * runs. */
const libxl_asyncop_how *backend_how(struct backend_op *op, backend_step *then);
/* Call it with libxl's return value after starting with backend_how. If libxl didn't start, this
 * ends the operation with `what` and returns false. */
bool backend_started(struct backend_op *op, int rc, const char *what);
/* Starts the operation's only child, whose errors go to the agent's log. `ended` must clear
 * op->child_running. False: it can't be started, which has been logged. */
bool backend_spawn(struct backend_op *op, char **args, uv_exit_cb ended);
void backend_close(struct hypervisor *h);

/* ---- facts.c: reading */
struct backend_dom *backend_find(struct backend *lx, uint32_t domid);
/* Gives the present state of the domain domid if it has this uuid. Returns 0, VI_ENOTFOUND or
 * VI_EIO. info may be NULL; if 0 is returned, the caller must dispose of it. */
int backend_lookup(struct backend *lx, uint32_t domid, const struct vi_id *uuid,
                   libxl_dominfo *info);
void backend_state(const libxl_dominfo *info, enum hv_guest_state *state, enum hv_reason *reason);
void backend_boot_id(struct vi_id *id); /* zero if the kernel doesn't tell */
enum backend_mark backend_mark_get(struct backend *lx, uint32_t domid, const char *name);
int backend_mark_set(struct backend *lx, uint32_t domid, enum backend_mark mark);
/* Copies the name without "--incoming". */
void backend_own_name(const char *name, char *out, size_t cap);
/* The same without a visitor's home. Returns whether the name had one. */
bool backend_guest_name(struct backend *lx, uint32_t domid, const char *name,
                        char out[HV_NAME_MAX]);
struct backend_static *backend_static_of(struct backend *lx, struct backend_dom *dom);
void backend_step_host(struct backend_op *op);
void backend_step_list(struct backend_op *op);
int backend_host_facts(struct backend *lx);

/* ---- reports.c */
#define BACKEND_REPORT_TOKEN "report"
/* Fills in g->report. A guest that may have the agent is watched from then on. */
void backend_report_read(struct backend *lx, struct backend_dom *dom, struct hv_guest *g);
uint64_t backend_report_vmcoreinfo(struct backend *lx, uint32_t domid);
void backend_report_unwatch(struct backend *lx, const struct backend_dom *dom);
/* The first only notes a watch, and the second reads. So a stream of reports holds nothing up. */
void backend_report_touched(struct backend *lx, const char *path);
void backend_reports_pass(struct backend *lx);

/* ---- offers.c */
void backend_offers_inherit(
    struct backend *lx); /* withdraws those that an earlier agent has left */
void backend_offers_peer(struct hypervisor *h, enum hv_peer peer);
void backend_quiesce(struct backend_op *op);      /* quiesce.c: HV_SET_FREEZE and HV_SET_THAW */
void backend_offer_change(struct backend_op *op); /* HV_SET_LIMIT and HV_SET_LEAVING */
/* What backend_quiesce() does in xenstore. Returns as quiesce_judge(). */
struct quiesce_node;
int backend_quiesce_ask(struct backend *lx, uint32_t domid, const struct quiesce_node *request,
                        char *why, size_t cap);
void backend_offer_renew(struct backend *lx, struct backend_dom *dom, const struct hv_report *r);
void backend_offer_sending(struct backend *lx, uint32_t domid, bool sending);

/* ---- cpu.c: what guests see of the CPU */
/* Reads what this host offers. Call it again when another libxl context has been opened. */
void backend_cpu_host(struct backend *lx, const libxl_physinfo *p);
void backend_cpu_guest(struct backend *lx, uint32_t domid, enum hv_type type, struct hv_cpu *out);
/* The frequency of the guest's time stamp counter in kHz; 0: its configuration says how it is read,
 * so that no host changes that. */
uint32_t backend_cpu_tsc(struct backend *lx, uint32_t domid);
/* Can a guest with these cpu_features in its description run here? */
bool backend_cpu_suits(const struct backend *lx, const uint8_t features[32]);
/* Hides from a domain that has never run what the level in its configuration lacks. */
void backend_cpu_level(const struct backend_op *op);
void backend_cpu_close(struct backend *lx);

/* ---- config.c: between libxl configurations and descriptions */
void backend_static_read(struct backend *lx, const struct backend_dom *dom, libxl_domain_config *c,
                         struct backend_static *st);
/* The same without its obstacles, which need a domain. */
void backend_static_devices(struct backend *lx, const libxl_domain_config *c,
                            struct backend_static *st);
/* Returns 0, or VI_EUNSUPPORTED with the first obstacle in why. */
int backend_describe_config(struct backend *lx, uint32_t domid, libxl_domain_config *c,
                            struct hv_description *d, char *why, size_t cap);
/* Builds op->config from op->d. */
int backend_build_config(struct backend_op *op, enum backend_purpose purpose, char *why,
                         size_t cap);
enum hv_action backend_action(libxl_action_on_shutdown a);
libxl_action_on_shutdown backend_libxl_action(enum hv_action a);

/* ---- nic.c: network cards */
/* Does its script put the card into no bridge, whichever its configuration names? */
bool backend_nic_is_routed(const libxl_device_nic *nic);
void backend_nics_read(const libxl_domain_config *c, struct backend_static *st);
/* Is it one of Xen's own scripts for bridges? Each host chooses the one that fits its bridge. */
bool backend_nic_script_is_usual(const char *script);
/* Connects the cards of c to this host's bridges. Returns 0, or an error with the reason in why. */
int backend_nics_build(struct backend *lx, const struct hv_description *d, libxl_domain_config *c,
                       enum backend_purpose purpose, char *why, size_t cap);

/* ---- boot.c: kernels, boot loaders and read-only files */
/* The kernel (0) or the ramdisk (1), or NULL. With a boot loader they are no files of this host. */
const char *backend_boot_file(const libxl_domain_config *c, unsigned i);
/* As images_hash_of_any(), and sees to it that a new file is hashed soon. */
int backend_image(struct backend *lx, const char *path, uint8_t hash[HV_HASH_SIZE]);
/* Gives the path of an image, to be freed, or VI_ENOTFOUND with a sentence that calls it `what`. */
int backend_image_path(struct backend *lx, const char *what, const uint8_t hash[HV_HASH_SIZE],
                       char **out, char *why, size_t cap);
/* For a disk that is HV_DISK_LOCAL. True: it should be an image, and o has why it isn't one. */
bool backend_image_keeps(struct backend *lx, const libxl_domain_config *c,
                         const libxl_device_disk *k, struct obstacles *o);
void backend_boot_judge(struct backend *lx, const libxl_domain_config *c, struct obstacles *o);
/* Fills in st->boot and st->files. st->disks must have been read. */
void backend_boot_read(struct backend *lx, const libxl_domain_config *c, struct backend_static *st);
void backend_boot_describe(struct backend *lx, const libxl_domain_config *c,
                           struct hv_description *d);
/* c has the guest's options already. */
int backend_boot_build(struct backend *lx, const struct hv_description *d, libxl_domain_config *c,
                       char *why, size_t cap);
/* From now on libxl runs boot loaders without privileges in this process. */
void backend_boot_restrict(void);
/* Call it before libxl makes the guest. If it boots by pygrub, that can then read its disk. */
void backend_boot_lend_disk(const struct backend *lx, libxl_domain_config *c);

/* ---- spellings.c */
/* Takes settings out of c that only spell out what libxl does anyway. */
void backend_spell_plainly(libxl_domain_config *c);

/* ---- anchor.c: paths that the peer can't exchange */
/* Replaces the others in op->config. Returns 0, or an error with the reason in why. VI_EAGAIN: a
 * file must be copied first, by one of the next two. */
int backend_anchor(struct backend_op *op, char *why, size_t cap);
/* Gives a guest from a cloud image a variant of its GRUB that names its console (xen/grub.h),
 * unless its GRUB does that already. Call it after backend_anchor(), before libxl makes the guest.
 */
void backend_anchor_grub(const struct backend *lx, libxl_domain_config *c);
/* Call it in a worker thread. */
void backend_anchor_prepare(const struct backend *lx, const struct hv_description *d);
void backend_anchor_copy_then(struct backend_op *op, backend_step *then);
void backend_anchor_sweep(struct backend *lx);

/* ---- console.c: screens and serial ports */
/* Takes out of c what only holds on this host. */
void backend_console_leave(libxl_domain_config *c);
/* Sets where the screens of a guest that comes listen. Returns 0 or VI_ENOMEM. */
int backend_console_come(struct backend *lx, libxl_domain_config *c);

/* ---- options_host.c: what a guest has that its description has no field for */
/* Fills out with the options of the guest domid, whose configuration is c. Each setting that can't
 * migrate is an obstacle. */
void backend_options(struct backend *lx, uint32_t domid, libxl_domain_config *c,
                     char out[HV_OPTIONS_MAX], struct obstacles *o);
/* Begins c, which is initialised, with the type and the options of a guest that comes. It then has
 * as many network cards and disks as d. */
int backend_give_options(struct backend *lx, const struct hv_description *d, libxl_domain_config *c,
                         char *why, size_t cap);

/* ---- present.c */
/* Fills c, which is initialised, with the present configuration of a guest. Doesn't wait for its
 * device model. Returns 0 or VI_EIO. */
int backend_present(struct backend *lx, uint32_t domid, const struct vi_id *uuid,
                    libxl_domain_config *c);
/* The same as libxl stored it when the guest was made. False: there is none. */
bool backend_stored(struct backend *lx, uint32_t domid, libxl_domain_config *c);
bool backend_store(struct backend *lx, uint32_t domid, libxl_domain_config *c);
/* Puts a note into the stored configuration, which `xl` takes along when it saves, migrates or
 * reboots the guest. The next domain then has the note in /local/domain/DOMID/KEY, which the guest
 * can't write. A NULL text removes the note. */
bool backend_store_note(struct backend *lx, uint32_t domid, const char *key, const char *text);

/* ---- device_model.c */
/* Does an HVM guest's device model keep it from migrating? Then why says it. */
bool backend_dm_stays(const libxl_domain_config *c, char *why, size_t cap);
/* Could this host run the device model of an HVM guest with op->config? It is restricted if
 * the guest's disks allow it. Returns 0, or VI_EUNSUPPORTED with the reason. */
int backend_dm_choose(struct backend_op *op, char *why, size_t cap);
/* A guest of another type needs one only for a framebuffer. */
int backend_dm_serves(struct backend *lx, const libxl_domain_config *c, char *why, size_t cap);
/* Restricts the device model in op->config if that leaves it open and its disks allow it. */
void backend_dm_restrict(struct backend_op *op);
/* Call it when op->domid has been made from op->config. */
void backend_dm_started(const struct backend_op *op);
/* Takes a restriction that Violin chose out of a guest's configuration. False: there is none. */
bool backend_dm_unchoose(struct backend *lx, uint32_t domid, libxl_domain_config *c);

/* ---- move.c */
/* Hashes new images in a worker thread, and then continues with `then`. */
void backend_refresh_then(struct backend_op *op, backend_step *then);
/* Checks op->d against this host, and builds op->config from it. A guest that is received must suit
 * this host's CPU, and may have no interface to the outside. Returns 0, or an error with the
 * reason. */
int backend_receivable(struct backend_op *op, enum backend_purpose purpose, char *why, size_t cap);
void backend_step_describe(struct backend_op *op);
void backend_step_can_receive(struct backend_op *op);
void backend_step_suspend(struct backend_op *op);
void backend_step_restore(struct backend_op *op);

/* ---- rounds.c: the rounds of a live copy */
void backend_rounds_open(struct backend *lx);
pid_t backend_rounds_fork(void *backend); /* fork() for libxl */
/* Call them before libxl begins to send op's guest, and when any operation ends. */
void backend_rounds_begin(struct backend_op *op);
void backend_rounds_end(struct backend_op *op);
void backend_step_steer(struct backend_op *op);

/* ---- scanning.c: PV guests on a Xen without shadow paging */
bool backend_needs_scanning(const struct backend *lx, enum hv_type type);
/* pages: the length of the p2m list, which the guest chooses. available_kb: of dom0. */
enum hv_not_live backend_scanning_size(uint64_t pages, uint64_t max_kb, uint64_t available_kb);
/* Fills in pauses, not_live, scan_ms and awaits_scan. */
void backend_scanning_list(struct backend *lx, struct backend_dom *dom, struct hv_guest *g);
/* Sets op->scan.wanted. False: op is finished, since nobody expects a suspended copy. */
bool backend_scanning_begin(struct backend_op *op, struct backend_dom *dom);
bool backend_scanning_allows(struct backend_op *op, uint64_t pages);
void backend_scanning_end(const struct backend_op *op);
void backend_scanning_measured(struct backend_op *op, uint64_t took_us);
/* Call it when a copy has failed. If a suspended one wouldn't have, this returns the cause, and the
 * guest `pauses` for a while. Else NULL. */
const char *backend_scanning_failure(struct backend_op *op);

/* ---- slow.c: the cap of a guest that changes its memory too fast */
void backend_slow(struct backend *lx, struct backend_dom *dom, uint32_t cap);
void backend_unslow(struct backend *lx, struct backend_dom *dom);
/* Lets pulses lift the guest's cap if that is Violin's. Call it when that may have changed. */
void backend_guard_cap(struct backend *lx, struct backend_dom *dom);
/* Call it for a domain that is new to this agent. */
void backend_slow_recall(struct backend *lx, struct backend_dom *dom);
/* As libxl_domain_sched_params_get(), but with the guest's own cap. */
int backend_sched_get(struct backend *lx, uint32_t domid, libxl_domain_sched_params *s);
/* As libxl_domain_sched_params_set(), but no pulse undoes it. */
int backend_sched_set(struct backend *lx, uint32_t domid, const libxl_domain_sched_params *s);
/* Notes that the guest gets `cap` while it isn't slowed. Returns the one that Xen must have now. */
uint32_t backend_sched_cap(struct backend *lx, uint32_t domid, uint32_t cap);

/* ---- file.c: a guest's own file */

int backend_rename(struct hypervisor *h, uint32_t domid, const struct vi_id *uuid, const char *name,
                   hv_done *done, void *arg);
int backend_file(struct hypervisor *h, uint32_t domid, const struct vi_id *uuid, hv_file_done *done,
                 void *arg);

/* ---- view.c: a guest's console and screen */
int backend_view(struct hypervisor *h, uint32_t domid, const struct vi_id *uuid,
                 const struct hv_view *view, hv_view_done *done, void *arg);
/* Call it for each domain after each scan. */
void backend_view_seen(struct backend *lx, struct backend_dom *dom);

/* ---- create.c: new guests from images */
/* Makes a paused domain from op->config, and continues with `then`; op->rc has the result. */
void backend_make_then(struct backend_op *op, backend_step *then);
/* Must the build of so much memory wait for another guest's migration? Then `again` is queued. */
bool backend_build_waits(struct backend_op *op, uint64_t kb, backend_step *again);

/* ---- affinity.c */
/* Call this when the domain of op->config is made, and before it runs. */
void backend_obey_cpumask(const struct backend_op *op);
void backend_step_create(struct backend_op *op);
void backend_step_can_create(struct backend_op *op);
void backend_step_image(struct backend_op *op);

/* ---- unfinished.c: domains that are left half built or half destroyed */
/* Call them before and after the call with which libxl begins to build op->uuid. */
void backend_will_build(struct backend_op *op);
uint32_t backend_is_building(struct backend_op *op); /* its domain, or INVALID_DOMID_VALUE */
/* Call it before libxl begins to destroy op->domid for good. */
void backend_will_destroy(struct backend_op *op);
/* Call it when any operation ends. */
void backend_work_ended(struct backend_op *op);
/* Begins to destroy those that no operation works on any more. */
void backend_destroy_unfinished(struct backend *lx);

/* ---- disk.c: disks that migrate with their guests */
/* Can it be copied to another host? *id tells which of this host's disks it is. */
bool backend_disk_moves(struct backend *lx, const libxl_device_disk *k, struct vi_id *id);
/* Says why any other disk prevents its guest from migrating, and what to do about it. */
void backend_disk_why_local(struct backend *lx, const libxl_device_disk *k, struct obstacles *o);
/* Call it with a description that is handed out: its disks must be found by their ids later. */
void backend_disk_keep(struct backend *lx, const struct hv_description *d);
/* Another program has suspended the guest. `xl restore` will expect the same devices. */
void backend_disks_saved(struct backend *lx, struct backend_dom *dom);
/* Call it with each list of all guests. It adds what only that shows to their obstacles. */
void backend_disks_listed(struct backend *lx, struct hv_guest *guests, unsigned n);
/* Fills k with this disk as `vdev` for op's guest. Fails if another guest has the disk. `create`
 * needs a true copy. */
int backend_disk_build(struct backend_op *op, enum backend_purpose purpose, const char *vdev,
                       const struct vi_id *disk, libxl_device_disk *k, char *why, size_t cap);
/* For a guest that is started again. Before it is destroyed, remember stores which of our disks
 * op->config has. Before it is made again, find_again looks up where they are now. */
void backend_disk_remember(struct backend_op *op);
int backend_disk_find_again(struct backend_op *op, char *why, size_t cap);
void backend_step_attach(struct backend_op *op);
void backend_step_detach(struct backend_op *op);

/* ---- shared.c: disks on shared storage in configurations */
struct shared_host backend_shared_host(const struct backend *lx);
/* Both return false if the disk isn't on shared storage. Otherwise it must never be copied: read
 * makes it HV_DISK_SHARED if root allows that, and judge adds its obstacles. */
bool backend_shared_read(struct backend *lx, const libxl_device_disk *k, struct hv_disk *out);
bool backend_shared_judge(struct backend *lx, const libxl_domain_config *c,
                          const libxl_device_disk *k, struct obstacles *o);
/* The name of another guest here that has the disk, if one of the two writes to it; or NULL. */
const char *backend_shared_rival(struct backend *lx, const struct vi_id *guest,
                                 const struct hv_disk *disk);
int backend_shared_build(struct backend *lx, const struct hv_disk *disk, libxl_device_disk *k,
                         char *why, size_t cap);

/* ---- shared_steps.c: what operations do with such disks */
/* Takes the step with the disks of op->d, once. True: the caller returns, because `again` runs
 * after the step, or the operation has failed and ended. */
bool backend_shared_waits(struct backend_op *op, enum shared_step step, backend_step *again);
/* The same after a restore's stream, but the operation goes on after a failure, too. */
bool backend_shared_arrives(struct backend_op *op, backend_step *again);
/* Has no step failed? If one has, the second ends the operation and returns true. */
bool backend_shared_fine(const struct backend_op *op);
bool backend_shared_failed(struct backend_op *op);
/* Completes op->d, and ends the operation. */
void backend_shared_describe(struct backend_op *op);
/* Notes the disks of op's guest; the second for a suspend. False: the operation has ended. */
bool backend_shared_of_guest(struct backend_op *op);
bool backend_shared_may_leave(struct backend_op *op);
/* libxl has sent the guest, or failed to. Flushes its disks, and continues with `then`. */
void backend_shared_leave_then(struct backend_op *op, backend_step *then);
void backend_step_flush(struct backend_op *op);
/* release: op's guest is destroyed. ended and free: for any operation. */
void backend_shared_release(struct backend_op *op);
void backend_shared_ended(struct backend_op *op, int err);
void backend_shared_free(struct backend_op *op);

/* ---- guest.c: a running guest */
/* Gives the guest's state. If the guest is gone, this ends the operation and returns false. out may
 * be NULL. */
bool backend_guest_state(struct backend_op *op, enum hv_guest_state *state, libxl_dominfo *out);
/* True if no other exclusive operation uses the guest. Otherwise this ends the operation. */
bool backend_alone(struct backend_op *op);
void backend_step_set_sched(struct backend_op *op);
/* change.c */
void backend_step_change(struct backend_op *op);
/* maximum.c */
void backend_change_maximum(struct backend_op *op);
/* Notices a new maximum, whoever has set it. It changes nothing about the domain. */
void backend_look_at_maximum(struct backend *lx, struct backend_dom *dom);
/* Call it before a guest is resized: it enlarges the paging pool after `xl mem-max`. */
void backend_follow_maximum(struct backend *lx, struct backend_dom *dom);
void backend_step_unpause(struct backend_op *op);
void backend_step_pause(struct backend_op *op);
void backend_step_resume(struct backend_op *op);
void backend_step_destroy(struct backend_op *op);
void backend_step_shutdown(struct backend_op *op);
void backend_step_ask_reboot(struct backend_op *op);
/* Before op ends a domain: only `xl` reads the text of its `config-update`, which goes with that.
 */
void backend_tell_of_lost_update(const struct backend_op *op);

/* ---- memory.c: the balloon, and what a guest was configured with */
uint64_t backend_free_kb(struct backend *lx);
/* Fills `whole`, which the caller disposes of, with c and libxl's defaults for a new guest, and kb
 * with the memory that it needs. c must stay without them, because a guest that arrives has other
 * defaults: one from Xen 4.17 has `hvm_pirq`, and a new one on 4.20 hasn't. */
int backend_defaults(struct backend *lx, const libxl_domain_config *c, libxl_domain_config *whole,
                     uint64_t *kb);
/* Memory that the host needs for a guest in addition to the guest's own, as libxl counts it: for
 * page tables (`shadow_memory`) and the like. */
uint64_t backend_extra_kb(struct backend *lx, const libxl_domain_config *c);
/* Has this host room for op->d, whose configuration is op->config? Returns 0, or VI_EFULL with the
 * reason. */
int backend_has_room(struct backend_op *op, char *why, size_t cap);
/* What xenstore says of a guest's memory as `static-max` or `videoram`; 0: nothing. */
uint64_t backend_memory_kb(struct backend *lx, uint32_t domid, const char *name);
/* A guest's memory target in xenstore; 0: not known. */
uint64_t backend_memory_target(struct backend *lx, uint32_t domid);
/* The same with the memory of an emulated display, as libxl_set_memory_target() wants it. */
uint64_t backend_target_kb(struct backend *lx, uint32_t domid);
void backend_step_set_memory(struct backend_op *op);
/* The memory that a guest was configured with; 0: not known. It is stored when we make, receive or
 * change a guest, and removed when we destroy it. */
uint64_t backend_memory_boot(struct backend *lx, const struct backend_dom *dom);
/* A guest's note in a directory that backend_memory_sweep() looks after; the caller frees it. */
char *backend_note_read(struct backend *lx, const char *directory, const struct vi_id *uuid);
/* Gives what is stored about a guest's memory. False: there is nothing, and m isn't changed. */
bool backend_memory_kept(struct backend *lx, const struct vi_id *uuid, struct guest_memory *m);
/* Memory that is needed by guests that wait to be started again, except that of `except`: what they
 * should have, or with `least` the least that they accept. */
uint64_t backend_memory_awaited(const struct backend *lx, const struct backend_op *except,
                                bool least);
void backend_memory_keep(struct backend *lx, const struct vi_id *uuid, uint32_t domid,
                         uint64_t boot_kb);
/* Its domain is gone after `xl save`, so the next one may go on where this one was. */
void backend_memory_saved(struct backend *lx, const struct backend_dom *gone);
void backend_memory_forget(struct backend *lx, const struct vi_id *uuid);
/* appeared: called for a new domain. looked: called with a guest's present target, which others may
 * have set. sweep: called now and then to forget guests that are gone for good. */
void backend_memory_appeared(struct backend *lx, struct backend_dom *dom);
void backend_memory_looked(struct backend *lx, struct backend_dom *dom, uint64_t target_kb);
void backend_memory_sweep(struct backend *lx);
/* Brings a guest's balloon to rest before it is sent. Then continues with `then`, or ends the
 * operation. */
void backend_rest_then(struct backend_op *op, backend_step *then);
/* Call it after the copy with the guest's memory. True if the guest got no memory and no other
 * target meanwhile. */
/* Sets the balloon target to op->kb. False: the operation has ended. */
bool backend_set_memory(struct backend_op *op);
bool backend_rested(struct backend_op *op, uint64_t kb);
void backend_unwatch_target(struct backend_op *op);
bool backend_nobody_reads(int fd); /* has the other end of the stream gone? */
void backend_target_touched(struct backend *lx, const char *path);
/* Gives a guest that runs and isn't being sent the memory target that it had before. */
void backend_let_go(struct backend *lx, struct backend_dom *dom);
bool backend_is_held(struct backend *lx, uint32_t domid);
/* Collects what is known about a guest that has ended and will be started again with this
 * configuration. */
void backend_start_facts(struct backend *lx, const struct backend_dom *dom,
                         const libxl_domain_config *c, struct start_memory *out);
/* Call it when op->domid has been made from op->config, and before it runs. */
void backend_memory_started(struct backend *lx, const struct backend_op *op, uint64_t boot_kb);

/* ---- own.c: the memory and the weight that an operator gave a domain */
#define BACKEND_OWN "/violin/own"
/* These bring dom->own up to date, by the present values as backend_target_kb() and the scheduler
 * tell them. False: the domain is being built, or disappearing. */
bool backend_own_seen(struct backend *lx, struct backend_dom *dom, uint64_t kb, uint32_t weight);
bool backend_own_look(struct backend *lx, struct backend_dom *dom);
/* Sets a field of dom->own, and stores it. Write `gets` before the domain is changed. */
bool backend_own_write(struct backend *lx, struct backend_dom *dom, uint64_t *field,
                       uint64_t value);
/* The operation has built a domain with its own weight. own_kb 0: what it has is its own. */
void backend_own_built(const struct backend_op *op, uint64_t own_kb);
/* The guest has ended for good: its next domain has what its operator chooses then. */
void backend_own_forget(struct backend *lx, const struct vi_id *uuid);
const struct own_value *backend_dom0_weight(struct backend *lx);
void backend_step_dom0_weight(struct backend_op *op);
void backend_lift_rate_limit(struct backend_op *op); /* HV_SET_TALKING */
/* Gives the scheduler its rate limit back if that lease has ended, or `at_once`. */
void backend_restore_rate_limit(struct backend *lx, bool at_once);

/* ---- sampler.c */
void backend_sampler_open(struct backend *lx);

/* ---- events.c */
int backend_events_open(struct backend *lx);
/* Handles what xenstore has reported. True if domains appeared, disappeared or shut down. */
bool backend_watches(struct backend *lx);
void backend_scan(struct backend *lx, bool quiet);
/* The same, and the caller gets the `n` domains that it saw, to free them. NULL: Xen is gone. */
libxl_dominfo *backend_scan_list(struct backend *lx, bool quiet, int *n);

/* ---- late.c: guests that suspend only when libxl no longer waits */
/* Notices libxl's message about that. Its error code is the same for other failures. */
void backend_late_log(struct backend *lx, const char *text);
/* Waits until the guest of a failed suspend has suspended, lets it go on, and ends the operation.
 */
void backend_late_wait(struct backend_op *op);

/* ---- dump.c */
/* Writes the memory of op's guest to a file, and then continues with `then`. */
void backend_dump_then(struct backend_op *op, backend_step *then);

/* ---- soft_reset.c */
/* Has the guest shut down to go on with a kernel that it has loaded itself? */
bool backend_asks_soft_reset(libxl_ctx *ctx, uint32_t domid);
/* Resets op's guest, and then continues with `then`. If op->rc is 0, the guest is paused and has
 * lost its notes in xenstore. Otherwise the peer has been told, and the domain may be gone. */
void backend_soft_reset_then(struct backend_op *op, backend_step *then);

/* ---- reboot.c: carries out on_poweroff, on_reboot and on_crash of our guests */
void backend_act(struct backend *lx, struct backend_dom *dom);
/* Makes the guests that an earlier agent had destroyed for a reboot and not made again. */
void backend_reboot_leftovers(struct backend *lx);
void backend_reboot_forget(struct backend_op *op); /* removes its file */

/* ---- reboot_fence.c */
/* Unpauses the domain as soon as the fence lets it. If `then` finds op->given_up, it hasn't. */
void backend_unpause_then(struct backend_op *op, backend_step *then);

#endif
