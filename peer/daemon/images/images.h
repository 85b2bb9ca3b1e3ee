/* Kernels, ramdisks and read-only disks: which are on this host, fetching those that guests need,
 * and sending them to other hosts. */
#ifndef PEER_IMAGES_IMAGES_H
#define PEER_IMAGES_IMAGES_H

#include "peer/daemon/envs/envs.h"
#include "peer/daemon/images/store.h"

#define IMAGE_OF_GUEST 10 /* images of one guest: kernel, ramdisk, disks */

struct images_hooks {
    /* Goes through the guests that this host keeps, running or not, since their images must stay.
     * *pos begins at 0; the result is NULL after the last one. */
    const struct hv_description *(*kept_guest)(const struct daemon *d, unsigned *pos);
    /* The name of a protected guest that this host may have to start from the image, or NULL. */
    const char *(*protected_guest)(const struct daemon *d, const uint8_t hash[IMAGE_HASH]);
    /* The same for a restore point. */
    const char *(*point)(const struct daemon *d, const uint8_t hash[IMAGE_HASH]);
    /* Does that host need it for a replica which it may have? */
    bool (*is_replicated)(const struct daemon *d, const struct vi_id *to,
                          const uint8_t hash[IMAGE_HASH]);
    /* The same for a guest that this host has asked it to make. */
    bool (*is_ordered)(const struct daemon *d, const struct vi_id *to,
                       const uint8_t hash[IMAGE_HASH]);
    /* The same for a protected guest whose standby it is, or is to become. */
    bool (*is_standby)(const struct daemon *d, const struct vi_id *to,
                       const uint8_t hash[IMAGE_HASH]);
};

/* ---- what is here (images.c) ---- */
/* Returns NULL if the image isn't on this host. The pointer is valid until the event loop's next
 * iteration. */
struct image_file *image_here(struct daemon *d, const uint8_t hash[IMAGE_HASH]);
/* Has a person added an image here? No other host may have it yet. */
bool images_any_added(const struct daemon *d);
/* Finds an image on this host by its name, by its hash, or by the first digits of its hash: 8 or
 * more, which fit no other image. Returns NULL with why. */
struct image_file *image_by_text(struct daemon *d, const char *text, char *why, size_t cap);
/* The same with a code: VI_ENOTFOUND, VI_EINVAL if several match, or VI_EAGAIN before the scan. */
int image_look_up(struct daemon *d, const char *text, struct image_file **out, char *why,
                  size_t cap);
/* The name of an image here that is this text with an ending, such as debian.raw; or NULL. */
const char *image_name_like(const struct daemon *d, const char *text);
/* The hashes of the images that a guest is made from: returns how many of out[IMAGE_OF_GUEST] it
 * filled in. */
unsigned image_of_description(const struct hv_description *desc, uint8_t out[][IMAGE_HASH]);
/* Is it one of those, or of those from before the guest's edit, to which the guest may return? */
bool image_may_start(const struct hv_description *desc, const uint8_t hash[IMAGE_HASH]);

/* Makes images of these guests' other files, and keeps the guests here until then. (take.c) */
void images_pin(struct daemon *d, struct hv_guest *guests, unsigned n);

/* Makes an image of a few MiB at most, unless it is here. It blocks meanwhile. (put.c) */
int images_put(struct daemon *d, const uint8_t *bytes, size_t len, bool is_public, char *why,
               size_t cap);

/* ---- guests' own images (private.c) ---- */
/* Let that host fetch one for a while, or those of a guest that it is offered. */
void image_permit(struct daemon *d, const struct vi_id *to, const uint8_t hash[IMAGE_HASH]);
void images_permit_guest(struct daemon *d, const struct vi_id *to,
                         const struct hv_description *guest);
/* A file of `xl` names the guest's images, so they stay until a person removes them. */
void images_keep_for(struct daemon *d, const struct hv_description *guest);

/* Fetches an image of an environment unless it is here. Returns 0, VI_EAGAIN while it comes, or
 * VI_ENOTFOUND if it can't be had. (put.c) */
int images_obtain(struct daemon *d, const uint8_t hash[IMAGE_HASH], const struct vi_id *env);

/* ---- images that an arriving guest needs ---- */
/* Begins to fetch the guest's images that aren't here, and asks the host `from` first. why gets the
 * reason to refuse the guest for now, and stays as it is if all images are here. Returns 0,
 * VI_EAGAIN while they are being fetched, or VI_ENOTFOUND. */
int images_needed(struct daemon *d, const struct hv_description *desc, const struct vi_id *from,
                  char *why, size_t cap);
/* The same for a start without the guest's edit. Nothing waits for these. `from` may be NULL. */
void images_fetch_for_fallback(struct daemon *d, const struct hv_description *edited,
                               const struct vi_id *from);
/* Does another host refuse a guest only until it has fetched its images? */
bool images_awaited(const char *refusal);
/* Returns whether a host has refused a guest because it can't fetch one of its images. */
bool images_unobtainable(const char *refusal);
/* Is the image being fetched? (download.c) */
bool image_is_coming(struct daemon *d, const uint8_t hash[IMAGE_HASH]);
/* The download of this image, also one that has ended; NULL if there is none. (download.c) */
struct fetching *image_getting(struct daemon *d, const uint8_t hash[IMAGE_HASH]);
/* Writes the question how many images of this host's guest another host lacks (CALL_IMAGE_LACKS).
 * Returns its length, or 0 if the guest has no images. images_lacks() answers it. */
size_t images_ask_lacks(struct daemon *d, const struct vi_id *guest, uint8_t *out);
/* What the answer says; 0 if it is none. */
unsigned images_lacking(const uint8_t *answer, size_t len);
int images_lacks(struct daemon *d, const uint8_t *body, size_t len, uint8_t *out);

/* ---- the daemon's life (images.c) ---- */
struct images_daemon *images_state_new(const struct images_hooks *hooks);
int images_open(struct daemon *d, char *why, size_t cap);
void images_turn(struct daemon *d, vi_time now);
/* Looks through the folders at once, since `image-dirs` may have changed. */
void images_look_again(struct daemon *d);
vi_time images_deadline(const struct daemon *d);
void images_close(struct daemon *d);
/* Frees everything, after the event loop's last iteration. */
void images_end(struct daemon *d);

/* ---- other hosts' questions (upload.c): CALL_IMAGE_FIND and CALL_IMAGE_SEND ---- */
int images_find(struct daemon *d, const struct vi_id *from, const uint8_t *body, size_t len,
                uint8_t *out);
int images_send(struct daemon *d, const struct vi_id *from, const uint8_t *body, size_t len);

/* ---- streams with images (download_streams.c) ---- */
/* Was a stream with this purpose asked of this peer? */
bool images_expects(struct daemon *d, const struct vi_id *peer, const uint8_t *purpose, size_t len);
/* Takes over a stream that has begun. Returns the descriptor to write its bytes to, or -1 if nobody
 * asked for it. *done is called with *done_arg when the stream is over. */
int images_stream(struct daemon *d, const struct vi_id *peer, const uint8_t *purpose, size_t len,
                  bulk_done **done, void **done_arg);

/* ---- methods of the control socket (rpc.c) ---- */
void images_do_image_list(struct daemon *d, struct rpc_call *call);
void images_do_image_show(struct daemon *d, struct rpc_call *call);
void images_do_image_fetch(struct daemon *d, struct rpc_call *call);
void images_do_image_cancel(struct daemon *d, struct rpc_call *call);
void images_do_image_remove(struct daemon *d, struct rpc_call *call);
void images_do_image_begin(struct daemon *d, struct rpc_call *call);
void images_do_image_add(struct daemon *d, struct rpc_call *call);
void images_do_image_adding(struct daemon *d, struct rpc_call *call);

#endif
