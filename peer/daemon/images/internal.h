/* The state of images/, and what its files share. */
#ifndef PEER_IMAGES_INTERNAL_H
#define PEER_IMAGES_INTERNAL_H

#include <pthread.h>
#include <sys/queue.h>
#include "peer/daemon/images/fetch.h"
#include "peer/daemon/images/images.h"

#define IMAGE_FETCHES    3 /* downloads at the same time; a further one is refused with VI_EFULL */
#define IMAGE_GIVES      8 /* streams to other hosts at the same time; then they are told to wait */
#define IMAGE_GIVES_EACH 3 /* of these, streams to one host */
#define IMAGE_ASKED      16 /* hosts that are asked at the same time whether they have an image */
#define IMAGE_ENEMIES    64 /* distrusted hosts; one more takes the place of the oldest */
#define IMAGE_ENEMY_FOR  (10 * VI_MIN) /* how long a host is distrusted */
#define IMAGE_SCAN       (60 * VI_SEC) /* between two looks through the folders */
#define IMAGE_KEEP       (15 * VI_MIN) /* no image is removed so soon: its guest may still come */
#define IMAGE_PERMITS    128           /* one more takes the place of the oldest */
#define IMAGE_SPARE      (64U << 20)   /* bytes of the disk that images leave free */
#define IMAGE_FINISHED   (5 * VI_MIN)  /* how long a download that is over is still shown */

/* A copy of a manifest. Workers read it, so it stays until the last of them has released it. */
struct image_list {
    unsigned refs;
    size_t len;
    uint8_t bytes[];
};

struct fetching;

#define IMAGE_HELD 3 /* items of one stream that may wait for the disk */

/* Something that has come in a stream. */
struct image_item {
    enum {
        IMAGE_ITEM_WHOLE,
        IMAGE_ITEM_BAD,
        IMAGE_ITEM_LAST
    } kind; /* BAD, LAST: nothing follows */
    uint32_t what, len;
    uint8_t *data; /* NULL if len is 0, because the source can't send it */
};

/* One request to a source, and the stream that answers it. The last release frees it. */
struct coming {
    LIST_ENTRY(coming) link;
    struct fetching *f;
    uint32_t request; /* the core's number for it */
    struct vi_id peer, stream;
    /* held by the call, the bulk stream, the thread and each job; one more until it has ended */
    unsigned refs;
    unsigned jobs; /* its chunks that workers write now */
    bool running;  /* its thread */
    bool last;     /* nothing more will come */
    bool ended;    /* the core was told of the end, or has cancelled the request */
    /* for the thread alone, until it has ended */
    pthread_t thread;
    int in; /* its end of the socket pair */
    struct image_items items;
    uv_async_t news;
    pthread_mutex_t lock; /* protects what follows */
    pthread_cond_t room;
    struct image_item queue[IMAGE_HELD + 1];
    unsigned queued, held;      /* items in the queue, and items that aren't done with */
    uint8_t *spare[IMAGE_HELD]; /* chunks' memory that is free again */
    unsigned spares;
    bool stop;
};
LIST_HEAD(coming_list, coming);

struct image_look; /* search.c */

/* One download. */
struct fetching {
    bool used, over, closing;
    bool is_public; /* a source has a name for it */
    bool discard;   /* a person cancelled it: remove what has come */
    struct daemon *d;
    uint8_t hash[IMAGE_HASH];
    char name[IMAGE_NAME_MAX];
    char why[IMAGE_WHY];
    int err;
    struct image_fetch *core; /* NULL once it is over; then `last` and `sources` have its figures */
    struct image_fetch_view last;
    struct image_source_view sources[IMAGE_SOURCES];
    unsigned n_sources;
    struct image_list *list;
    struct image_part part; /* the unfinished file */
    unsigned jobs;          /* workers that use it now */
    bool open_wanted;       /* the unfinished file is to be looked at when no worker uses it */
    struct vi_id from;      /* the host to ask first; zero: none */
    struct vi_id env;       /* the environment whose hosts are asked next; zero: none */
    struct image_look *look;
    struct coming_list coming;
    vi_time ended;
};

enum image_trouble { IMAGE_NO_TROUBLE, IMAGE_UNREADABLE, IMAGE_NOT_COPIED };

/* A file of a guest that isn't an image yet (take.c). */
struct image_wanted {
    struct vi_id key; /* of its path and its hash */
    vi_time seen;     /* when a guest last had it */
    vi_time again;    /* when it is tried next */
    bool copies;      /* a guest waits for it */
    enum image_trouble trouble;
    char why[IMAGE_WHY];
};

struct images_daemon {
    const struct images_hooks *hooks;
    struct image_file files[IMAGE_FILES_MAX];
    bool fresh[IMAGE_FILES_MAX]; /* the image came while a worker looked through the folders */
    unsigned n;
    bool scanning, scanned, closing;
    vi_time next_scan;
    struct fetching fetch[IMAGE_FETCHES];
    LIST_HEAD(, giving) giving;
    unsigned n_giving;
    struct {
        struct vi_id peer;
        vi_time at;
    } enemy[IMAGE_ENEMIES];
    unsigned next_enemy;
    struct image_permit {
        struct vi_id to;
        uint8_t hash[IMAGE_HASH];
        vi_time until;
    } permit[IMAGE_PERMITS];
    unsigned next_permit;
    vi_time next_sweep;
    /* `violin image add`: one at a time */
    struct {
        bool busy, over;
        int err;
        char file[32], why[200];
        struct image_file f;
        struct image_progress progress;
    } adding;
    struct image_wanted wanted[IMAGE_FILES_MAX];
    bool taking; /* a worker is busy with one of them */
    struct image_progress scan_progress, take_progress;
    unsigned jobs; /* workers that are busy with any image */
};

/* ---- images.c: the list of images ---- */
/* Puts an image into the list and the store, or changes it there. */
void image_keep(struct daemon *d, const struct image_file *f);
/* Takes an image out of the list and the store. Its file stays. */
void image_forget(struct daemon *d, struct image_file *f);
/* The hashes of a guest's images: returns how many of out[IMAGE_OF_GUEST] it filled in. */
unsigned image_of_guest(const struct hv_guest *g, uint8_t out[][IMAGE_HASH]);
/* Returns the name of a guest that needs the image, or NULL if it may be removed. */
const char *image_used_by(struct daemon *d, const uint8_t hash[IMAGE_HASH]);
/* This host's guests that use an image, as "a, b, c and 4 more"; "" if there are none. */
#define IMAGE_USERS_NAMED 3
void image_users(struct daemon *d, const uint8_t hash[IMAGE_HASH], char *out, size_t cap);
/* Bytes that the running downloads still have to write, which the disk still counts as free. `but`
 * is a download to leave out, or NULL. */
uint64_t image_to_come(const struct daemon *d, const uint8_t *but);
/* Chooses the images to remove so that `bytes` more fit: *n hashes in out[IMAGE_FILES_MAX]. used:
 * bytes that the cache takes; available: bytes that are free on its disk. Returns VI_EFULL with why
 * if removing all that may go isn't enough. */
int image_make_room(struct daemon *d, uint64_t bytes, uint64_t used, uint64_t available,
                    uint8_t out[][IMAGE_HASH], unsigned *n, char *why, size_t cap);
/* The same for a file that is to be copied into the cache. The images in out are forgotten already,
 * and a worker must remove their files. */
int image_free_room(struct daemon *d, uint64_t bytes, uint64_t available, uint8_t out[][IMAGE_HASH],
                    unsigned *n, char *why, size_t cap);
/* A host that sent or stated something wrong is distrusted for IMAGE_ENEMY_FOR. */
void image_enemy(struct daemon *d, const struct vi_id *peer, const char *why);
bool image_is_enemy(const struct daemon *d, const struct vi_id *peer);

/* ---- private.c ---- */
bool image_is_private(const struct image_file *f);
/* Does that host take a guest with this image, by a migration or as its standby? */
bool image_is_permitted(struct daemon *d, const struct vi_id *to, const uint8_t hash[IMAGE_HASH]);
/* A new guest is about to need it, whatever has become of the former ones. */
void image_is_wanted(struct image_file *f);
void image_sweep(struct daemon *d, vi_time now);
/* rpc.c: takes it out of the list and the cache. */
void image_delete(struct daemon *d, struct image_file *f);

/* ---- search.c: who has an image? ---- */
typedef void image_found_cb(void *arg, const struct vi_id *peer, const struct image_found *found);
typedef void image_looked_cb(void *arg, unsigned asked);
/* Asks the n hosts of `first`, then members of the own domain in random order, until `enough` have
 * the image or all were asked. It calls found for each host that has the image, and looked once at
 * the end, but neither before it has returned. Returns NULL if there is no memory. */
struct image_look *image_look(struct daemon *d, const struct image_find *what,
                              const struct vi_id *first, unsigned n, unsigned enough,
                              image_found_cb *found, image_looked_cb *looked, void *arg);
/* Ends a search without another callback. */
void image_look_cancel(struct image_look *l);

/* ---- download.c: downloads as a whole ---- */
/* Begins a download, or leaves a running one alone. `from` is the host to ask first, `env` the
 * environment that needs the image; both may be NULL. Returns 0, VI_EEXIST if the image is here, or
 * VI_EFULL or VI_ENOMEM with why. */
int image_get(struct daemon *d, const uint8_t hash[IMAGE_HASH], const char *name,
              const struct vi_id *from, const struct vi_id *env, char *why, size_t cap);
void image_get_cancel(struct fetching *f, const char *why);
void image_get_view(struct fetching *f, struct image_fetch_view *v);
void image_get_tick(struct daemon *d, vi_time now);
vi_time image_get_deadline(const struct daemon *d);
void image_get_close(struct daemon *d);
/* Frees all downloads. Call it when no worker is busy any more. */
void image_get_free(struct daemon *d);
/* For the two files below: tell the core what happened, then let image_get_pump() carry out what it
 * decides. */
void image_get_step(struct fetching *f, struct image_event *ev);
void image_get_fail(struct fetching *f, const char *why);
void image_get_pump(struct fetching *f);

/* ---- download_streams.c: what sources send ---- */
void image_stream_ask(struct fetching *f, const struct image_effect *fx);
void image_stream_cancel(struct fetching *f, uint32_t request);
/* A worker is done with a chunk of this stream, and with its memory; ev tells the core the
 * result. */
void image_stream_written(struct coming *c, struct image_event *ev, uint8_t *chunk);
/* Closes all streams of a download. */
void image_stream_close(struct fetching *f);

/* ---- download_disk.c: work for worker threads; its results go to the core ---- */
enum image_work {
    WORK_ROOM,    /* how much room is there? */
    WORK_REMOVE,  /* remove older images */
    WORK_OPEN,    /* which chunks are on the disk? */
    WORK_CHUNK,   /* test and write a chunk */
    WORK_FINISH,  /* test the whole file, and put it in its place */
    WORK_DISCARD, /* remove what has come */
};
void image_disk_work(struct fetching *f, enum image_work what);
void image_disk_open(struct fetching *f);
/* Writes a chunk, and takes over its data. Returns false if there is no memory. */
bool image_disk_chunk(struct coming *c, struct image_item *it);
bool image_disk_discard(struct fetching *f);
void image_list_release(struct image_list *l);

/* ---- upload.c ---- */
void image_give_close(struct daemon *d);

#endif
