/* What `violin env apply` reads: the description of one environment, as `key = value` lines. Its
 * keys mean what the options of `violin env create` mean, and are checked in the same place.
 *
 *   name = web                 needed; letters, digits, . _ -
 *   guests = 6                 0 to 64
 *   head = yes                 yes, no, or the name of the host on which it shall run
 *   type = pvh                 pvh or hvm
 *   kernel = vmlinuz           needed for pvh; the name of an image, of a file in image-dirs, or a
 *                              hash
 *   ramdisk = initrd.img
 *   image = {"root.img"}       a read-only disk
 *   copy = "root.img:4G"       a writable copy of an image for each guest; without a size as large
 *                              as the image
 *   disk = 10G                 an empty writable disk for each guest
 *   cloud = "debian:20G"       a cloud image, which becomes each guest's first disk
 *   ssh-key = "admins.pub"     for a cloud image; so are user-data, gateway and dns
 *   cdrom = "install.iso"      a disc, from which guests boot while their first disk is empty
 *   firmware = bios            bios or uefi
 *   memory = 512               MiB, or 512M, 2G
 *   max-memory = 1024          the same; if it is left out, twice the memory for pvh
 *   vcpus = 1
 *   weight = 256
 *   command-line = "root=/dev/xvda ro"
 *   network = "10.9.0.0/24"
 *   on-poweroff = destroy      destroy, restart or preserve; so are on-reboot and on-crash
 *   shares = 100               1 to 10000
 *   priority = 50              0 to 100
 *   strict = no                yes or no
 *   spread = no                yes: no two of the guests run on one host; at most 16 guests
 *   allow = {"venus"}          other domains in which it may be; those not named stay as they are
 *   protect = no               no, yes or disks; as it is if it is left out
 *   witnesses = 3              3 or 5
 *   min-memory = 128           MiB down to which guests lend; it stays if it is left out
 *   max-pause = 0.5            seconds, or 300ms; this and the next two stay if they are left out
 *   packing = yes              yes or no; so are sharing and all-cpu-features
 *
 * These stay as they are if they are left out. file_guests.h has those that name guests.
 *
 *   bridge = xenbr0            the existing bridge that a new environment is
 *   bandwidth = 50             MiB/s; 0: no limit
 *   run-time = 2h              makes it a job; 0: it is none
 *   lock = no                  yes or no
 *   deny = {"mars"}            domains in which it may not be
 *   allow-replicas = {"venus"} domains that may keep replicas; allow-recover is alike
 *   replicate = yes            on this host; the next four imply it
 *   replica-every = 15m
 *   replica-keep = {4, 7d, 4w}
 *   replica-quota = 500G
 *   replica-checks = yes
 *
 * A guest has at most 4 of image, copy and disk together. They are xvda, xvdb, ... in the order of
 * the file. A file without any key of its guests leaves the nodes alone. */
#ifndef PEER_CLI_ENV_FILE_H
#define PEER_CLI_ENV_FILE_H

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>
#include <stdio.h>

#include "peer/client/commands/env/file_guests.h"

#define ENVFILE_TEXT      200        /* bytes of a value, with NUL */
#define ENVFILE_UNSAID    UINT64_MAX /* the file doesn't say it */
#define ENVFILE_SPREAD    16         /* guests, with spread */
#define ENVFILE_DISKS     4
#define ENVFILE_MIB_MAX   ((uint64_t)64 << 20) /* of a disk: 64 TiB */
#define ENVFILE_MAX       65536                /* bytes of a file */
#define ENVFILE_KEYS      16384                /* bytes of the files that `ssh-key` names */
#define ENVFILE_KEY_FILES 16
#define ENVFILE_USER_DATA 32768
#define ENVFILE_KEYS_MOST 64
#define ENVFILE_ALLOW     512 /* bytes of the domains' names, with commas between them */

enum envfile_kind { ENVFILE_IMAGE, ENVFILE_COPY, ENVFILE_EMPTY };

struct envfile_disk {
    enum envfile_kind kind;
    char image[ENVFILE_TEXT]; /* of IMAGE and COPY: a name, or a hash */
    uint64_t mib;             /* of COPY and EMPTY; of COPY 0: the image's size */
};

struct envfile {
    char name[ENVFILE_TEXT];
    uint64_t guests, memory, max_memory, vcpus, weight, shares; /* max_memory 0: the default */
    uint64_t priority;                                          /* or ENVFILE_UNSAID */
    uint64_t min_memory, max_pause_ms, packing, sharing;        /* the same */
    uint64_t run_time_s, all_features;                          /* the same */
    bool head, strict, spread, memory_said, spread_said;
    char protect[ENVFILE_TEXT], witnesses[ENVFILE_TEXT]; /* "": the file doesn't say it */
    uint64_t head_memory, head_vcpus;                    /* 0: as a node */
    char head_host[ENVFILE_TEXT], allow[ENVFILE_ALLOW];
    char type[ENVFILE_TEXT], kernel[ENVFILE_TEXT], ramdisk[ENVFILE_TEXT];
    unsigned n_disks;
    struct envfile_disk disk[ENVFILE_DISKS];
    struct envfile_disk cloud; /* without an image: there is none */
    char cdrom[ENVFILE_TEXT], firmware[ENVFILE_TEXT], gateway[ENVFILE_TEXT], dns[ENVFILE_TEXT];
    unsigned n_key_files;
    char ssh_key[ENVFILE_KEY_FILES][ENVFILE_TEXT], user_data[ENVFILE_TEXT]; /* paths */
    /* What is in these files, once they are read. */
    char keys_text[ENVFILE_KEYS + 1], user_data_text[ENVFILE_USER_DATA + 1];
    char cmdline[ENVFILE_TEXT], network[ENVFILE_TEXT];
    char on_poweroff[ENVFILE_TEXT], on_reboot[ENVFILE_TEXT],
        on_crash[ENVFILE_TEXT]; /* "": the default */

    char bridge[ENVFILE_TEXT];
    char deny[ENVFILE_ALLOW], allow_replicas[ENVFILE_ALLOW], allow_recover[ENVFILE_ALLOW];
    uint64_t bandwidth, lock, replicate;                     /* or ENVFILE_UNSAID */
    uint64_t replica_every_s, replica_quota, replica_checks; /* the same; the quota is in MiB */
    char replica_keep[ENVFILE_ALLOW];
    struct envfile_guests of_guests;

    /* Only of a file that was read. */
    const char *source;
    unsigned line[ENVFILE_KEYS_MOST]; /* see envfile_line() */
    bool leaves_nodes;                /* it has no key that describes them */
};

/* The parameter of a method, if the file says it. */
#define P_RUN_TIME(f) P_NUMBER_IF((f)->run_time_s != ENVFILE_UNSAID, "run_time_s", (f)->run_time_s)

void envfile_defaults(struct envfile *f);
/* In MiB. A whole system from a cloud image or a disc gets more by default. */
uint64_t envfile_memory(const struct envfile *f);
/* "512M", "10G" or "2T": mebibytes, 1 to ENVFILE_MIB_MAX. */
bool envfile_size(const char *text, uint64_t *mib);
/* What --copy, and copy in the file, say: IMAGE[:SIZE]. */
bool envfile_copy(struct envfile_disk *d, const char *text);
/* Sets one key to the text that stands in the file or was given to an option. image, copy, disk,
 * ssh-key, dns and allow add one. Returns 0, or VI_ENOTFOUND (there is no such key) or VI_EINVAL
 * with a sentence in why.
 */
int envfile_set(struct envfile *f, const char *key, const char *value, char *why, size_t cap);
/* Sets a value from the command line. There a `run-time` needs a unit, since Slurm's users mean
 * minutes by a bare number, and others seconds. */
int envfile_set_option(struct envfile *f, const char *key, const char *value, char *why,
                       size_t cap);
bool envfile_protects(const struct envfile *f);
/* Where the file has this key; 0: nowhere. */
unsigned envfile_line(const struct envfile *f, const char *key);
/* It is a receiver's file, which says nothing about the environment itself. */
bool envfile_has_only_replicas(const struct envfile *f);

/* Goes through the keys of the environment's own settings; NULL: there are no more. *pos begins at
 * 0. */
const char *envfile_next_setting(unsigned *pos);
/* The value of such a key, in one spelling, and with commas in a list. False: it has none. */
bool envfile_value(const struct envfile *f, const char *key, char out[ENVFILE_ALLOW]);
bool envfile_is_list(const char *key);
bool envfile_list_has(const char *list, const char *item);

/* Is all there that an environment needs, and does it fit together? */
int envfile_check(const struct envfile *f, char *why, size_t cap);
/* Reads a whole file over the defaults. Errors call it by this name: VI_EINVAL, with "NAME:LINE:
 * cause" in why. */
int envfile_parse(struct envfile *f, const char *text, size_t len, const char *name, char *why,
                  size_t cap);
/* Prints a warning for all that is read otherwise than it stands in the text, such as a variable
 * that isn't set. */
void envfile_warn(const char *text, size_t len, const char *name, FILE *out);

#endif
