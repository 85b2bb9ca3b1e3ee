/* What the commands share that create, edit, clone and show one guest. Functions return 0, or an
 * exit status with the reason printed. */
#ifndef PEER_COMMANDS_GUEST_CONFIG_H
#define PEER_COMMANDS_GUEST_CONFIG_H

#include "peer/client/commands/internal.h"
#include "xen/xl_file.h"

extern const struct cli_command cli_guest_create_commands[], cli_guest_edit_commands[],
    cli_guest_clone_commands[];

/* ---- config.c ---- */

/* A text among a call's parameters. For another host it is sent beforehand, and has an id. */
struct cli_long_text {
    const char *text; /* NULL: it is empty, or has been sent */
    char id[VI_ID_TEXT];
};
#define P_LONG_TEXT(key, t) P_TEXT(key, (t).text), P_TEXT_IF((t).id[0], key "_id", (t).id)
int cli_send_text(struct cli_client *c, const char *text, struct cli_long_text *out);

/* A guest's configuration in xl's syntax, for `guest.create` or `guest.edit`. */
struct cli_guest_config {
    const char *method;
    struct cli_param guest;
    const char *revision; /* may be NULL */
    const char *source;   /* how errors name the text */
    char text[XL_FILE_SIZE];
    bool ignores_seed;
    bool may_drop_disks; /* for `guest apply`: somebody has said yes to that */
    const char *imports; /* lines of "HASH PATH" for files that were read already; may be NULL */
    char *known_images;  /* the same for earlier guests, of XL_FILE_SIZE; it grows. May be NULL */
    bool is_repeated;    /* The caller tries again if the guest has left, so that isn't printed. */
    struct cli_imported {
        bool is_done;
        char images[XL_FILE_SIZE]; /* as `imports` */
        unsigned n_disks;
        char disk[HV_DISKS_MAX][HV_NAME_MAX];
    } imported; /* by the latest cli_config_submit() */
};
/* path: "-" is standard input. */
int cli_config_read(struct cli_guest_config *g, const char *path);
/* Makes the call. If the guest's host is this one, the files that the text names become images and
 * disks first. After CLI_SENT, it goes on where it was. */
int cli_config_submit(struct cli_client *c, const struct args *a, struct cli_guest_config *g,
                      msgpack_object *r);
/* Only asks what the call would do. The answer may have `needs`. */
int cli_config_check(struct cli_client *c, const struct cli_guest_config *g, msgpack_object *r);
#define CLI_HASH_TEXT (2 * HV_HASH_SIZE + 1)
/* False: it is no regular file, or can't be read. */
bool cli_hash_file(int fd, char out[CLI_HASH_TEXT]);
/* Says what would keep the guest from migrating. */
void cli_print_stays(const msgpack_object *r);

/* ---- show.c ---- */

int cli_guest_show(struct cli_client *c, struct args *a);
/* Another connection to the same peer, for the host `other`. The answer of c stays valid. */
void cli_client_beside(struct cli_client *out, const struct cli_client *c, const char *other);
/* The same for a guest's host, which its first call finds. `guest` must outlast it. */
void cli_client_to_guest(struct cli_client *out, const struct cli_client *c, const char *guest);

/* ---- guest.c ---- */

enum cli_start {
    CLI_START_HERE,
    CLI_START_ANYWHERE, /* it migrates first if its host lacks memory */
    CLI_START_BEST      /* it is new, and does so for CPUs, too */
};

/* Starts a guest, and shows what it waits for. It returns as cli_await(). */
int cli_start_guest(struct cli_client *c, const struct args *a, const char *name,
                    enum cli_start where, msgpack_object *r);

/* ---- ../env/create.c, ../disk.c ---- */

/* After cli_env_options(): adds the options that may be repeated, checks all, and reads the seed.
 */
int cli_env_more_options(struct envfile *f, const struct args *a);
void cli_print_attached(const msgpack_object *r);

/* ---- ../backup/restore_image.c ---- */

/* The name for an image of a guest's configuration `text`. Its disks and discs get "": they are
 * private. */
const char *cli_image_name(const char *text, const char *path);
/* Makes the file an image of this host, unless it has it. It gets `name` if that is free. */
int cli_import_image(const struct cli_client *c, int fd, const char *hash, const char *name);

#endif
