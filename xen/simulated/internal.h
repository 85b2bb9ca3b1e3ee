/* Shared by the files of the simulated hypervisor. */
#ifndef XEN_SIMULATED_INTERNAL_H
#define XEN_SIMULATED_INTERNAL_H

#include "peer/base/rng.h"
#include "xen/disks/host/host.h"
#include "xen/fencing.h"
#include "xen/images.h"
#include "xen/reply.h"
#include "xen/shared/shared.h"
#include "xen/simulated/simulated.h"
#include "xen/simulated/model.h"

#define SIM_TEXT_MAX   4096 /* a guest as one line, with its NUL */
#define SIM_NAME_MAX   64   /* a network namespace's name, with its NUL */
#define SIM_DETAIL     160
#define SIM_WRITES_MAX 2000 /* blocks that a guest may write per second */
#define SIM_BLOCK      4096
#define SIM_BLOCKS_MAX 8192 /* blocks of a disk that guests write to: its first 32 MiB */

/* ---- text: a guest as `key=value` words, in files, on the control socket and in streams ------ */

/* Reads the words into g. Fields that no word names keep their values. Returns 0, or VI_EINVAL with
 * the offending word in why. */
int sim_text_read(struct sim_guest *g, const char *line, char *why, size_t why_size);
/* Writes the whole guest, so that sim_text_read() gives the same guest. Returns the length or
 * VI_EFULL. */
int sim_text_write(const struct sim_guest *g, char *out, size_t cap);
/* A guest with the defaults that `create` has. */
void sim_text_defaults(struct sim_guest *g);
bool sim_name_ok(const char *name); /* [A-Za-z0-9_.+-], as hv_description_decode wants */

/* ---- store: the folder ----------------------------------------------------------------------- */

struct sim_store_host {
    bool shadow, no_hook;
    unsigned scan_mib_s, save_mib_s;
    struct sim_host_config host;
    vi_time late;
    uint64_t stream_max_kb;
    char netns_prefix[32];
};

/* Makes the folder if necessary, and reads host.conf and boot_id. A missing boot_id is made. */
int sim_store_open(const char *dir, struct sim_store_host *out, char *why, size_t why_size);
int sim_store_boot_id(const char *dir, struct vi_id *id);
int sim_store_new_boot_id(const char *dir, struct vi_id *id);
/* Puts every saved guest into the model. A broken file is skipped and logged. */
void sim_store_load(const char *dir, struct sim_model *m);
int sim_store_save(const char *dir, const struct sim_guest *g);
void sim_store_remove(const char *dir, const struct vi_id *uuid);
/* The text of a guest's offer; "" if none is stored. */
void sim_store_offer(const char *dir, const struct vi_id *uuid, char text[MEMORY_OFFER_MAX]);
int sim_store_save_offer(const char *dir, const struct vi_id *uuid, const char *text);

/* ---- net: the guest's veth, by commands of iproute2 one after another ------------------------ */

struct sim_net {
    uv_loop_t *loop;
    char limbo[SIM_NAME_MAX];
};

typedef void sim_net_done(void *arg, int err, const char *detail);

/* done is called exactly once and later, also if there is nothing to do. */
int sim_net_create(struct sim_net *n, const struct sim_guest *g, sim_net_done *done, void *arg);
int sim_net_attach(struct sim_net *n, const struct sim_guest *g, sim_net_done *done, void *arg);
/* Takes the veth out of the bridge, and down. to_limbo: also moves it to the limbo namespace, from
 * where another host can fetch it. */
int sim_net_cut(struct sim_net *n, const struct sim_guest *g, bool to_limbo, sim_net_done *done,
                void *arg);
int sim_net_remove(struct sim_net *n, const struct sim_guest *g, sim_net_done *done, void *arg);

/* ---- the hypervisor -------------------------------------------------------------------------- */

struct sim_control;
struct sim_disk;
struct sim_job;
struct sim_memory;
struct sim_port;
struct sim_stream;

struct sim {
    struct hypervisor hv; /* first */
    uv_loop_t *loop;
    char dir[200];
    struct sim_model *model;
    uint64_t stream_max_kb;
    struct sim_net net;
    struct images *images;
    struct allowed allowed;
    struct disks *disks;                /* NULL: none */
    char storage[208];                  /* the folder in which the targets of shared disks are */
    const struct hypervisor_ops *plain; /* the operations, and what shared.c makes of them */
    struct hypervisor_ops ops;
    bool shadow, no_hook;
    unsigned scan_mib_s, save_mib_s;
    struct sim_disk *open_disks;
    struct vi_rng rng; /* chooses the blocks that guests write to */
    vi_time wrote_at;
    uv_timer_t write;
    char netns_prefix[32], outside[16];
    uv_timer_t tick, soon; /* soon: answers finished jobs */
    struct sim_job *finished, **finished_last;
    struct sim_job *resting; /* they wait for a balloon to come to rest, or are answered late */
    vi_time late_list, late_domain;
    struct sim_stream *streams;
    struct sim_memory *memories;
    struct sim_control *control;
    struct sim_port *ports;    /* guests' consoles and screens that have been opened */
    struct consoles *consoles; /* NULL until one is needed */
    struct fencing fencing;
    uv_thread_t owner; /* the only thread that may use the model */
    pid_t watchdog;    /* its process, if that is greater than 0 */
    unsigned ticks;
    unsigned handles; /* handles and operations that are still open; the last one frees sim */
    bool closing;
};

vi_time sim_now(struct sim *s); /* advances the model to the present time, and returns that */
void sim_emit(struct sim *s, enum hv_event_kind kind, uint32_t domid, const struct vi_id *uuid,
              enum hv_reason reason);
void sim_emit_report(struct sim *s, struct sim_guest *g);
/* In offers.c. */
void sim_offer_save(struct sim *s, const struct sim_guest *g);
void sim_offers_inherit(struct sim *s);
void sim_op_peer(struct hypervisor *h, enum hv_peer peer);
void sim_save(struct sim *s, const struct sim_guest *g);
/* Removes the guest from the model and the folder, with its veth if that is here, and emits
 * HV_EV_GONE. */
void sim_drop(struct sim *s, struct sim_guest *g);
/* Shuts a guest down from within: emits the event, and then does what the guest's on_* setting asks
 * for. */
void sim_guest_shutdown(struct sim *s, struct sim_guest *g, enum hv_reason reason);
void sim_release(struct sim *s); /* one open handle less */

/* ---- jobs.c: every operation is a job from its call until its callback ----------------------- */

struct sim_job {
    struct sim_job *next;
    struct sim *sim;
    struct hv_reply cb;
    vi_time due; /* 0: it was never in `resting` */
    int err;
    char detail[SIM_DETAIL];
    uint32_t domid;
    uint64_t kb;
    struct vi_id uuid;
    struct hv_description description;
    struct hv_view view;
    struct hv_guest *list;
    unsigned n_listed;
    uint8_t hash[HV_HASH_SIZE];
    uv_work_t work;
};

/* Returns NULL without memory. */
struct sim_job *sim_job_new(struct hypervisor *h, struct hv_reply reply);
/* Ends the job with this result: its callback runs in the loop's next iteration. */
void sim_job_later(struct sim_job *j, int err, const char *detail);
/* The same, and returns 0, which the operation then returns. */
int sim_job_finish(struct sim_job *j, int err, const char *detail);
int sim_job_no_guest(struct sim_job *j);
/* Runs the job's callback and frees it; or does so for all finished jobs. */
void sim_job_answer(struct sim_job *j);
void sim_jobs_answer(struct sim *s);
/* Finishes the job after this time. */
int sim_job_rest(struct sim_job *j, vi_time time);
void sim_jobs_rested(struct sim *s, vi_time now);

/* ---- boot.c ---- */

bool sim_pauses(const struct sim *s, const struct sim_guest *g);
uint32_t sim_scan_ms(const struct sim *s, const struct sim_guest *g); /* as in struct hv_guest */
/* Adds the guest's pause, its kernel's file and their obstacles to what the model says of it. */
void sim_boot_view(struct sim *s, struct sim_guest *g, struct hv_guest *out);
/* May a guest boot here as its description says? 0, or an error with a sentence in *why. */
int sim_boot_allowed(const struct sim *s, const struct hv_description *d, const char **why);

/* ---- create.c: new guests from images -------------------------------------------------------- */

/* Does this host have the images of the description? 0, or VI_ENOTFOUND with a sentence in *why.
 * VI_EUNSUPPORTED: root doesn't allow its boot loader. */
int sim_images_here(struct sim *s, const struct hv_description *d, const char **why);
int sim_op_can_create(struct hypervisor *h, const struct hv_description *d, hv_done *done,
                      void *arg);
int sim_op_create(struct hypervisor *h, const struct hv_description *d, hv_restore_done *done,
                  void *arg);
int sim_op_image(struct hypervisor *h, const char *name, hv_image_done *done, void *arg);

/* file.c: a guest's own file, which is read when the job is answered. */
int sim_op_file(struct hypervisor *h, uint32_t domid, const struct vi_id *uuid, hv_file_done *done,
                void *arg);
void sim_file_answer(struct sim_job *j);

/* view.c: a guest's console or screen, which is opened when the job is answered. look ends those of
 * guests that are gone, and all when the hypervisor closes. */
int sim_op_view(struct hypervisor *h, uint32_t domid, const struct vi_id *uuid,
                const struct hv_view *view, hv_view_done *done, void *arg);
void sim_view_answer(struct sim_job *j);
void sim_ports_look(struct sim *s);

/* stream.c: migration streams. done is called once, from the loop, and fd is closed. */
typedef void sim_stream_done(void *arg, int err, const char *detail, uint32_t domid);
int sim_stream_send(struct sim *s, const struct sim_guest *g, int fd, sim_stream_done *done,
                    void *arg);
int sim_stream_receive(struct sim *s, const struct hv_description *d, int fd, sim_stream_done *done,
                       void *arg);
/* VI_ESTATE unless the guest's copy waits between two rounds. */
int sim_stream_steer(struct sim *s, struct sim_guest *g, enum hv_step step, uint32_t cap);
void sim_stream_cancel_all(struct sim *s); /* calls done with VI_ECANCELED before it returns */

/* disk.c: guests' disks. Each is open and locked as long as its guest is here. A table has what the
 * guest has written to it. It is saved beside the guest and sent with it, so that every host can
 * check that the disk has all of these writes. */
struct sim_tables { /* the tables of a guest that is being received */
    unsigned n;
    struct sim_written {
        uint32_t blocks;
        uint32_t *numbers; /* for each block, the number of its latest write; 0: none */
    } of[SIM_DISKS_MAX];
};
void sim_tables_free(struct sim_tables *t);
/* Opens all of g's disks, or none. arriving: they may be arriving copies. tables has what the guest
 * has written; NULL: nothing. Returns VI_ESTATE, VI_ENOTFOUND and so on with a sentence in why. */
int sim_disks_open(struct sim *s, const struct sim_guest *g, bool arriving,
                   const struct sim_tables *tables, char *why, size_t why_size);
/* The same for a guest that was here before this process started, with its saved tables. */
int sim_disks_keep(struct sim *s, const struct sim_guest *g, char *why, size_t why_size);
/* Could sim_disks_open() succeed for a guest that isn't here yet? */
int sim_disks_there(struct sim *s, const struct hv_description *d, bool arriving, char *why,
                    size_t why_size);
/* Closes one of the guest's disks, or with NULL all of them, and deletes their tables. */
void sim_disks_close(struct sim *s, const struct vi_id *guest, const struct vi_id *disk);
void sim_disks_close_all(struct sim *s); /* keeps the tables */
/* Lets running guests write the blocks that are due. */
void sim_disks_write(struct sim *s);
/* Checks the guest's disks. blocks: how many have been written. bad: how many don't have their
 * latest write, or have another block's. errors: failed writes. */
void sim_disks_verify(struct sim *s, const struct vi_id *guest, unsigned *blocks, unsigned *bad,
                      unsigned *errors);
void sim_disks_fail(struct sim *s, const struct vi_id *guest);
/* Encodes the i-th disk's table for the stream. Returns its length, or 0 if there is none. out has
 * room for SIM_BLOCKS_MAX * 4 bytes. */
size_t sim_disk_table(struct sim *s, const struct sim_guest *g, unsigned i, uint8_t *out);
int sim_table_take(struct sim_tables *t, unsigned i, const uint8_t *data, size_t len);

/* shared.c. open needs s->dir. judge adds the obstacles of a listed guest's shared disks. */
void sim_shared_open(struct sim *s);
void sim_shared_judge(struct sim *s, struct hv_guest *g);

/* fencing.c. open comes before the folder is read: it goes on with a former agent's timer, or
 * resets the host if that is over. close leaves a running timer alone. */
void sim_watchdog_open(struct sim *s);
void sim_watchdog_close(struct sim *s);

/* xl.c: the commands of `xl` that change a guest at once. `words` follow its name. */
int sim_xl(struct sim *s, const char *command, struct sim_guest *g, const char *words);
bool sim_xl_knows(const char *command);
/* Takes the guest that `save` has written under this name. */
int sim_xl_take_saved(struct sim *s, const char *name, struct sim_guest *out);
/* The guest is about to reboot. */
void sim_xl_reboots(struct sim *s, struct sim_guest *g);
/* Its domain is about to end otherwise. */
void sim_xl_tell_of_lost_update(struct sim *s, const struct sim_guest *g);

/* control.c: the control socket */
struct sim_control *sim_control_open(struct sim *s, char *why, size_t why_size);
void sim_control_close(struct sim_control *c);

#endif
