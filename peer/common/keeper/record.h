/* All that a host remembers of one guest: what it is made of, where it came from, whose it is, and
 * whether it should run. Pure.
 *
 * The store has a record in one row, whose key is the UUID. The owner has a second row, because it
 * outlives the rest. change.h has the changes of a description. */
#ifndef PEER_KEEPER_RECORD_H
#define PEER_KEEPER_RECORD_H

#include "peer/base/clock.h"
#include "peer/base/wire.h"
#include "peer/common/keeper/facts.h"
#include "xen/hypervisor.h"

#define GUEST_DISKS   4 /* that Violin makes a guest with: images and writable disks */
#define GUEST_WHY     160
#define GUEST_ROW_MAX (HV_DESCRIPTION_MAX + 768)
/* Bytes of the description of a guest while Violin makes it: it must fit into a datagram. */
#define GUEST_MADE_DESCRIPTION 760

#define GUEST_UEFI "bios=ovmf\n"
/* A number that stands for the images which its disks were copied from, for `env apply`. */
#define GUEST_SOURCE       "~source="
#define GUEST_SOURCE_BYTES 32 /* that the line adds to a description at most */

/* The numbers are stored. */
enum guest_origin {
    ORIGIN_UNKNOWN, /* only its owner is known */
    ORIGIN_MADE,    /* Violin made it, here or on another host */
    /* An operator made it with `xl create`, and `xl` has lost sight of it by a migration. Also any
     * guest that went from here to another host: a file in /etc/xen/auto may still name it. */
    ORIGIN_MIGRATED,
    /* `xl` starts it, and Violin only remembers it for its disks. It has WANT_NOTHING, and its
     * description has only what the hypervisor's list shows. */
    ORIGIN_XL
};

/* The numbers are stored, and sent to other hosts. */
enum guest_want {
    WANT_NOTHING, /* this host doesn't keep it */
    WANT_RUN,
    WANT_STOP, /* ORIGIN_MIGRATED: it is off, but an operator may start it with `xl` */
    WANT_KILL,
    WANT_REMOVE
};

/* The numbers of the next three enums are stored. saved.h has the order of the phases. */
enum save_phase { SAVE_NONE, SAVE_ORDERED, SAVE_DONE, SAVE_RESTORED };

enum guest_saver {
    SAVER_NONE,    /* a start has been ordered since */
    SAVER_COMMAND, /* the guest gets WANT_STOP once it is saved */
    SAVER_QUEUE,   /* it keeps WANT_RUN, but only keeper_restore() brings it back */
    SAVER_SHUTDOWN /* it starts at the next boot, as if it had been running */
};

/* Why the latest restore was refused. */
enum save_fault { SAVE_INTACT, SAVE_MISSING, SAVE_DAMAGED, SAVE_OUTDATED };

/* All zeros unless the guest is saved, or being saved. */
struct guest_saved {
    enum save_phase phase;
    enum guest_saver by;
    enum save_fault fault;
    uint64_t kb; /* the memory that it had */
    vi_time at;  /* of the order, by the wall clock */
};

/* Why a guest that is wanted to run has lost its domain. The numbers are stored. */
enum guest_ending {
    ENDING_UNKNOWN,   /* it hasn't, or a power cut or a crash was the cause */
    ENDING_OWN,       /* it has powered itself off, or `xl` has ended it: a boot leaves it off */
    ENDING_WITH_HOST, /* a shutdown of this host has asked it to power off */
};

/* Only the owner may run the guest. */
struct guest_owner {
    bool known; /* else it is this host's, and has never migrated */
    struct vi_id host;
    uint64_t epoch; /* grows whenever the guest changes its owner */
    vi_time at;     /* when this was written down, by the wall clock */
};

/* The writable disks that are made with a guest, by place (0 is xvda). */
struct guest_disks {
    uint64_t sectors[GUEST_DISKS]; /* 0: there is no such disk */
    /* The image that the disk begins with; zero: none. Not known if the guest has migrated here. */
    uint8_t image[GUEST_DISKS][HV_HASH_SIZE];
};

/* The numbers are stored. */
enum guest_plug_kind { PLUG_NONE, PLUG_ATTACH, PLUG_DETACH, PLUG_EJECT };

/* A change of a guest's drives, which its domain may refuse. */
struct guest_plug {
    enum guest_plug_kind kind;
    struct vi_id disk; /* PLUG_ATTACH and PLUG_DETACH */
    char vdev[16];     /* PLUG_ATTACH */
};

struct guest_record {
    struct vi_id uuid, env;
    char name[HV_NAME_MAX];
    enum guest_origin origin;
    struct guest_owner owner;

    enum guest_want want;
    struct vi_id boot; /* the latest boot of this host in which it was seen running */
    /* This isn't kept as WANT_STOP, which would stop a domain that `xl restore` brings back. */
    enum guest_ending ending;
    /* This host has begun to start it. So a paused domain of it is ours, and nobody else's who is
     * just restoring it from a file. */
    bool begun;
    /* Its domain was asked for this, and the description doesn't have the outcome yet. */
    struct guest_plug intent;
    /* Its protection is to end and begin anew, even while it is off. */
    bool renews;
    /* The host which has said that the guest was recovered from a replica; zero: none. This is the
     * original then, and starts only with an operator's yes. */
    struct vi_id recovered_on;
    struct guest_saved saved;

    /* ORIGIN_MADE. job and maker are zero if it has migrated here. */
    struct vi_id job, maker;
    unsigned number;
    bool head;
    struct guest_disks disks;

    /* ORIGIN_MIGRATED */
    vi_time moved_at; /* when it came or went, by the wall clock */
    /* It wasn't started after a reboot, because the host of this name had a guest of the same name.
     * "": that isn't so, or not any more. */
    char namesake_on[HV_NAME_MAX];
    /* What it was here, if guest_has_left(). Zero if that isn't known. */
    struct guest_left {
        struct vi_id env;
        bool was_node;
        unsigned number;
    } left;

    /* An encoded hv_description, with the memory that it boots with. Empty if that isn't known yet,
     * and for a guest that is elsewhere. */
    size_t len;
    uint8_t description[HV_DESCRIPTION_MAX];
};

enum guest_row { ROW_OWNER, ROW_GUEST, GUEST_ROWS };

/* Returns the length or a vi_err. A guest that is still being made has WANT_NOTHING. */
int guest_row_encode(enum guest_row row, const struct guest_record *g, uint8_t *out, size_t cap);
/* Fills in what that row has, and zeroes the rest. Returns 0 or VI_EPROTO. */
int guest_row_decode(enum guest_row row, const struct vi_id *key, struct guest_record *g,
                     const uint8_t *data, size_t len);

/* Sets the description with its settings.h applied, and from it the name and the environment. After
 * VI_EFULL nothing has changed. */
int guest_describe(struct guest_record *g, const struct hv_description *d);
/* False: it has none from which it could be started. */
bool guest_described(const struct guest_record *g, struct hv_description *out);
/* Do the options of its description have such a line? */
bool guest_record_has_line(const struct guest_record *g, const char *beginning);
bool guest_record_has_fact(const struct guest_record *g, enum guest_fact fact);

/* Does this host start and stop it? */
bool guest_is_kept(const struct guest_record *g);
/* Has this host given it to another? */
bool guest_has_left(const struct guest_record *g);
/* Both return NULL if there is none. The first finds only disks of the kind HV_DISK_MOVABLE. */
const struct hv_disk *guest_disk_by_id(const struct hv_disk *disks, unsigned n,
                                       const struct vi_id *id);
const struct hv_disk *guest_disk_by_vdev(const struct hv_disk *disks, unsigned n, const char *vdev);

/* Should an operator still be told that it wasn't started, because there is one of its name? */
bool guest_has_namesake(const struct guest_record *g, vi_time wall);

/* The id of the disk that Violin makes with a guest at this place. */
void guest_disk_id(const struct vi_id *guest, unsigned place, struct vi_id *out);
/* The place of such a disk, or GUEST_DISKS for any other. */
unsigned guest_disk_place(const struct vi_id *guest, const struct vi_id *disk);
/* Is the disk removed with this guest? */
bool guest_owns_disk(const struct guest_record *g, const struct vi_id *disk);
/* Such a disk is the operator's once it was detached, also if it is attached again. The options
 * from guest_described() tell that to other hosts and to backups. */
bool guest_was_detached(const char *options, unsigned place);
void guest_mark_detached(char options[HV_OPTIONS_MAX], unsigned place);
void guest_detached_copy(char to[HV_OPTIONS_MAX], const char *from);

/* 0: it isn't known. Options that have the line keep theirs. */
uint64_t guest_source(const char *options);
void guest_source_write(char options[HV_OPTIONS_MAX], uint64_t source);

bool guest_has_disks(const struct guest_disks *k);
/* For F_CUSTOM: a struct guest_disks, as a list of those that there are. */
void guest_disks_write(struct vi_writer *w, const void *disks);
void guest_disks_read(struct vi_reader *r, void *disks);

#endif
