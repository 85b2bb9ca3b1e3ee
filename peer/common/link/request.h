/* The peer's requests to the agent, for both sides. Pure, and a fuzz target. */
#ifndef PEER_LINK_REQUEST_H
#define PEER_LINK_REQUEST_H

#include "peer/common/link/fence.h"
#include "peer/common/link/iface.h"
#include "peer/common/link/link.h"
#include "xen/disks/point.h"
#include "xen/disks/verify/verify.h"

/* The daemon has at most so many requests open, beside a few lists and those for the fence. Fewer
 * than all of them last until another request ends them: copies, standbys, migrations and backups.
 */
#define AGENT_OPEN_MAX 256

enum agent_method {
    AGENT_HOST,
    AGENT_LIST,
    AGENT_DESCRIBE,
    AGENT_CAN_RECEIVE,
    AGENT_SET_MEMORY,
    AGENT_SET_SCHED,
    AGENT_SUSPEND,
    AGENT_STEER,
    AGENT_RESTORE,
    AGENT_UNPAUSE,
    AGENT_PAUSE,
    AGENT_RESUME,
    AGENT_DESTROY,
    AGENT_ENV_OPEN,
    AGENT_ENV_QUEUE,
    AGENT_ENV_CLOSE,
    AGENT_ANNOUNCE,
    AGENT_FACTS,
    AGENT_FENCE,
    AGENT_FENCE_LANE,
    AGENT_UDP_BUFFERS,
    AGENT_TCP_BUFFERS,
    AGENT_REALTIME,
    AGENT_ENV_LISTEN,
    AGENT_ENV_ATTACH,
    AGENT_ENV_DETACH,
    AGENT_ENV_BRIDGE,
    AGENT_ENV_RESERVE,
    AGENT_OWNERS,
    AGENT_POWER_OFF,
    AGENT_POWER_ON,
    AGENT_POWER_CARD,
    AGENT_CREATE,
    AGENT_CAN_CREATE,
    AGENT_SHUTDOWN,
    AGENT_REBOOT,
    AGENT_CHANGE,
    AGENT_IMAGE,
    AGENT_DOM0_WEIGHT,
    AGENT_FILE,
    AGENT_VIEW,
    AGENT_ATTACH,
    AGENT_DETACH,
    AGENT_RENAME,
    AGENT_SAVE,
    AGENT_SAVED_RESTORE,
    AGENT_SAVED_DISCARD,
    AGENT_SAVED_LIST,
    AGENT_SAVED_DESCRIBE,
    AGENT_SAVED_SEND,
    AGENT_SAVED_STORE,
    AGENT_SAVED_OWN,
    /* The operations of disks.h. HASHES brings the second descriptor for the next MIRROR or
     * SERVE. */
    AGENT_DISK_LIST,
    AGENT_DISK_CREATE,
    AGENT_DISK_ADOPT,
    AGENT_DISK_REMOVE,
    AGENT_DISK_GROW,
    AGENT_DISK_REBIND,
    AGENT_DISK_MOVE,
    AGENT_DISK_REVIVE,
    AGENT_DISK_WORTH,
    AGENT_DISK_SNAPSHOT,
    AGENT_DISK_SNAPSHOTS,
    AGENT_DISK_BACKUP,
    AGENT_DISK_RESTORE,
    AGENT_DISK_ROUND,
    AGENT_DISK_POINT,
    AGENT_DISK_POINTS,
    AGENT_DISK_POINTS_OF,
    AGENT_DISK_NOTE_WRITE,
    AGENT_DISK_NOTE_READ,
    AGENT_DISK_HASHES,
    AGENT_DISK_MIRROR,
    AGENT_DISK_SALVAGE,
    AGENT_DISK_FINISH,
    AGENT_DISK_UNMIRROR,
    AGENT_DISK_RETIRE,
    AGENT_DISK_MAKE,
    AGENT_DISK_SERVE,
    AGENT_DISK_LEND,
    AGENT_DISK_COMPLETE,
    AGENT_DISK_OWN,
    AGENT_DISK_STANDBY_MAKE,
    AGENT_DISK_STANDBY_MIRROR,
    AGENT_DISK_STANDBY_SERVE,
    AGENT_DISK_STANDBY_STEP,
    AGENT_DISK_VERIFY,
    AGENT_DISK_DISCARD,
    AGENT_COUNT
};

struct agent_request {
    enum agent_method method;
    uint32_t id;
    uint32_t domid;    /* of the guest; never 0 */
    struct vi_id uuid; /* of the guest or of the environment */
    uint64_t kb;
    uint32_t weight, cap;
    enum hv_step round_step;
    enum hv_setting setting;
    uint64_t value;
    unsigned mtu, queues;
    bool remove_bridge;
    struct agent_bridge bridge;
    struct agent_reserved reserved;
    struct agent_owners owners;
    uint8_t mac[6];
    char iface[16];               /* ENV_LISTEN, ENV_ATTACH, ENV_DETACH, POWER_CARD */
    char host[64];                /* POWER_ON: a name that means nothing to a shell */
    char image[HV_NAME_MAX];      /* IMAGE: a file's name without a path */
    char vdev[16];                /* ATTACH */
    struct vi_id disk;            /* of a disk */
    struct vi_id handover;        /* the handover that asks, or a standby copy */
    char name[DISK_NAME];         /* a valid name */
    char wish[HOME_WISH];         /* MAKE, STANDBY_MAKE: another host wrote it */
    char path[DISK_PATH];         /* ADOPT: absolute, without `..` */
    uint64_t sectors, generation; /* never 0 */
    bool base, hashes, has_image, converts, forced;
    enum disk_step step;
    enum disk_worth worth;
    struct hv_view view;
    struct hv_saved saved;
    struct disk_set set;
    struct snap_order snap;
    struct verify_order verify;
    struct point_order point;
    /* NOTE_WRITE, of point.id. After decoding, `note` points into the message. */
    uint32_t note_revision;
    size_t note_len;
    const uint8_t *note;
    uint8_t hash[HV_HASH_SIZE];
    struct hv_description description;
    /* FENCE: `list` is written. After decoding, `tenures` reads so many valid ones, as long as the
     * message is there. */
    uint64_t life;
    unsigned n_tenures;
    const struct fence_tenure *list;
    struct vi_reader tenures;
};

void agent_request_write(struct vi_writer *w, const struct agent_request *q);
/* Returns 0. VI_EUNSUPPORTED: there is no such method. VI_EPROTO: the params have another form or
 * are out of range. VI_EINVAL: the message isn't a request. q->id is set for every request. */
int agent_request_decode(struct agent_request *q, const struct link_message *m);
bool agent_request_on_guest(const struct agent_request *q); /* do domid and uuid name a guest? */
bool agent_request_has_stream(const struct agent_request *q);
bool agent_request_on_disk(const struct agent_request *q); /* is it an operation of disks.h? */
/* Is it about a saved guest's file alone, and needs no check of a domain or a description? */
bool agent_request_on_file(const struct agent_request *q);
/* Does it change nothing, so that nobody needs to know what has become of it? */
bool agent_request_only_asks(const struct agent_request *q);
/* Is it on an environment's own bridge? Besides such guests, requests may only concern those on
 * declared bridges. */
bool agent_may_touch(const struct hv_guest *g);

#endif
