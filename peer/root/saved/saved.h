/* The agent's saved guests: the operations of that name in hypervisor.h, which has their rules,
 * built of any hypervisor's other operations. README.md has the design. */
#ifndef PEER_SAVED_H
#define PEER_SAVED_H

#include <uv.h>

#include "xen/disks/disks.h"

struct saved_config {
    const char *folder; /* made if missing, in one that only root can write */
    struct hypervisor *hypervisor;
    struct disks *disks; /* NULL: there are none */
    /* For simulated hosts, a file that may have the MiB that all files together can take. */
    const char *space_file;
};

struct saved_guests;

/* Reads the folder, and finishes or undoes what an earlier agent has left. NULL: see errno. */
struct saved_guests *saved_open(uv_loop_t *loop, const struct saved_config *config);
/* Call it just before the hypervisor and the disks are closed. Operations end with VI_ECANCELED, as
 * the loop runs on. s may be NULL. */
void saved_close(struct saved_guests *s);
/* Ends the saves and restores that haven't begun. The next peer orders them again, and might give
 * up on a save that would later destroy its guest's domain. s may be NULL. */
void saved_peer_gone(struct saved_guests *s);

/* These own `stream`, and may call `done` before they return. */
void saved_save(struct saved_guests *s, uint32_t domid, const struct vi_id *uuid, hv_done *done,
                void *arg);
void saved_restore(struct saved_guests *s, const struct hv_description *d, hv_restore_done *done,
                   void *arg);
void saved_discard(struct saved_guests *s, const struct vi_id *uuid, hv_done *done, void *arg);
void saved_list(struct saved_guests *s, hv_saved_done *done, void *arg);
void saved_describe(struct saved_guests *s, const struct vi_id *uuid, hv_describe_done *done,
                    void *arg);
void saved_send(struct saved_guests *s, const struct vi_id *uuid, int stream, hv_done *done,
                void *arg);
void saved_store(struct saved_guests *s, const struct hv_description *d,
                 const struct hv_saved *saved, int stream, hv_done *done, void *arg);
void saved_own(struct saved_guests *s, const struct vi_id *uuid, hv_done *done, void *arg);

/* Call it before a domain of this guest is let run, or is migrated. It removes the guest's file,
 * which that would outdate. After an error, which has a sentence in *why, the domain must not run.
 * s may be NULL. */
int saved_will_run(struct saved_guests *s, const struct vi_id *uuid, const char **why);
/* Call it with each list of the host's guests, and the time at which that was asked for. s may be
 * NULL. */
void saved_seen(struct saved_guests *s, vi_time asked_at, const struct hv_guest *guests,
                unsigned n);

#endif
