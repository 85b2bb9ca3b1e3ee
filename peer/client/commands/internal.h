/* What the files of the commands share. */
#ifndef PEER_COMMANDS_INTERNAL_H
#define PEER_COMMANDS_INTERNAL_H

#include "peer/client/cli/command.h"
#include "peer/client/commands/env/file.h"
#include "peer/client/watch/watch.h"

/* Each file has the rows of its commands, in the order of the list. */
extern const struct cli_command cli_host_commands[], cli_config_commands[], cli_status_commands[],
    cli_members_commands[], cli_reachability_commands[], cli_top_commands[], cli_explain_commands[],
    cli_plan_commands[], cli_history_commands[], cli_events_commands[], cli_migrate_commands[],
    cli_operation_commands[], cli_handover_commands[], cli_drain_commands[], cli_env_commands[],
    cli_env_create_commands[], cli_env_apply_commands[], cli_env_resize_commands[],
    cli_env_rules_commands[], cli_env_migration_commands[], cli_env_memory_commands[],
    cli_env_protect_commands[], cli_env_protection_commands[], cli_env_rehearse_commands[],
    cli_env_move_commands[], cli_image_commands[], cli_disk_commands[], cli_keys_commands[],
    cli_domains_commands[], cli_wake_commands[], cli_guest_commands[];

/* queue.c */
extern const struct cli_command cli_queue_commands[];
/* Says how its turn stands if the environment is a job. It makes a call. */
void cli_explain_turn(struct cli_client *c, const char *env);
void cli_print_queue(const msgpack_object *r);

/* env/replicate.c */
extern const struct cli_command cli_env_replica_commands[], cli_guest_point_commands[];

/* env/usage.c */
extern const struct cli_command cli_usage_commands[];
/* console/commands.c */
extern const struct cli_command cli_guest_console_commands[];
/* owners/grant.c */
extern const struct cli_command cli_env_grant_commands[], cli_owners_commands[];
/* backup/ */
extern const struct cli_command cli_backup_commands[], cli_restore_commands[];

/* host.c: the commands about the authority's key that work without a peer */
extern const struct cli_option cli_passphrase_options[];
int cli_do_export(const struct cli_context *x, struct args *a);
int cli_do_import(const struct cli_context *x, struct args *a);

/* config_trial.c: would the peer and `violin web` start with these settings? Prints why not. */
bool cli_config_starts(const struct config *c);

/* status.c: asks whether the hypervisor is gone, so that this host may have guests which the peer
 * doesn't know. */
bool cli_guests_unknown(struct cli_client *c);
int cli_guest_list(struct cli_client *c, struct args *a);
#define CLI_NO_HYPERVISOR "the hypervisor cannot be reached, so this host's guests aren't known"

/* migrate.c: shows a handover's progress, and sums it up. arg: a struct cli_migration. */
cli_progress cli_show_handover;
extern const struct cli_option cli_migrate_options[];
int cli_migrate(struct cli_client *c, struct args *a);

/* guest/change.c */
extern const struct cli_option cli_guest_set_options[];
int cli_guest_set(struct cli_client *c, struct args *a);
int cli_guest_eject(struct cli_client *c, struct args *a);

/* guest/remove.c */
extern const struct cli_option cli_guest_remove_options[];
int cli_guest_remove(struct cli_client *c, struct args *a);

/* guest/show.c: a command that only shows may take a bare name for a visitor's, if the answer of
 * `locate` has no guest of this domain. Then `out` gets NAME@DOMAIN. */
bool cli_only_visitor(const msgpack_object *located, const char *name, char out[CLI_TEXT_MAX]);

/* guest/verdict_answer.c */
struct cli_judged {
    msgpack_sbuffer bytes;
    msgpack_unpacked answer;
};
/* Copies `r`, a map from `explain` or `guest.show`, and adds `verdict`. It may make calls. Returns
 * NULL if there is no memory. Free `out` in any case. */
const msgpack_object *cli_judge_guest(struct cli_client *c, const msgpack_object *r,
                                      struct cli_judged *out);
void cli_judged_free(struct cli_judged *j);
void cli_print_verdict(const msgpack_object *verdict);

/* guest/notes.c: of an answer of `guests`, why their memory stays as it is, or they are off. */
void cli_print_guest_notes(const msgpack_object *guests);

/* env/env.c: calls a method that answers with an environment, and shows that. */
int cli_env_show(struct cli_client *c, const struct args *a, const char *method,
                 const struct cli_param *p);
/* The same for an answer that is here. */
void cli_env_print(const struct args *a, const msgpack_object *env);
/* env/apply.c: the peer said that the environment to create exists. If it is as described, says so
 * and returns 0: a script may be repeated. Otherwise prints the error. f NULL: without guests. */
int cli_env_again(struct cli_client *c, const struct args *a, const struct envfile *f);
/* env/apply.c: declares the bridge of `f` unless it is declared, and makes the guests on it. */
int cli_env_make_on_bridge(struct cli_client *c, const struct args *a, const struct envfile *f);
/* env/migration.c: calls env.migration with the settings that the file says. */
int cli_set_migration(struct cli_client *c, const struct envfile *f, msgpack_object *r);
/* env/memory.c: the same for `min-memory`. */
int cli_set_min_memory(struct cli_client *c, const struct envfile *f, msgpack_object *r);
extern const struct cli_field cli_rule_fields[]; /* env/rules.c */
/* history.c: prints the latest migrations of a guest that this host remembers, with their reasons;
 * nothing if there are none. */
void cli_print_moves(struct cli_client *c, const char *guest, const char *heading);
/* env/job.c: calls a method that begins a job, and shows its progress until it is over. *job is its
 * last state, valid until the next call. Returns 0, or an exit status with the reason printed. */
int cli_run_job(struct cli_client *c, const struct args *a, const char *method,
                const struct cli_param *p, msgpack_object *job);
/* Has a resize failed only because nobody has agreed to the deletion of its `surplus`? confirmed:
 * the `surplus_id` that it was given, or "". */
bool cli_job_needs_yes(const struct cli_client *c, const struct args *a, const msgpack_object *job,
                       const char *confirmed);
/* Says how far a job is. kind: such as "stop". */
void cli_job_sentence(const msgpack_object *job, const char *kind, char *out, size_t cap);
/* Gives the cause for each guest that the job has failed for, if they are at least so many. */
void cli_name_failed(const msgpack_object *job, unsigned least);
/* env/create.c: the environment that the command names, with its options that have a text as keys.
 * Returns 0, or CLI_USAGE with the reason printed. */
int cli_env_options(struct envfile *f, const struct args *a);
/* The same for `--run-time` alone. False: it has printed what is wrong. */
bool cli_env_run_time(struct envfile *f, const struct args *a);
/* Writes the parameters of env.make. add: to an environment that exists. first,
 * guests: the numbers of the guests to make. check: only ask whether it could be done. */
struct cli_env_params {
    struct cli_param param[42];
    char disks[ENVFILE_DISKS * (ENVFILE_TEXT + 24)];
};
/* The domains of all `--allow`, with commas between them. Returns how often it is given. */
unsigned cli_env_allow_option(const struct args *a, char out[ENVFILE_ALLOW]);
void cli_write_env(struct cli_env_params *out, const struct envfile *f, bool add, bool head,
                   unsigned first, unsigned guests, bool check);
/* Reads the files that f names for a cloud image. A relative path begins in the folder of the file
 * `beside`, which may be NULL. Returns 0, or CLI_USAGE with the reason printed. */
int cli_env_read_seed(struct envfile *f, const char *beside);
/* The same for one file of keys, which are added to `all`. */
int cli_read_keys(const char *name, const char *beside, char all[ENVFILE_KEYS + 1]);
int cli_read_user_data(const char *name, const char *beside, char out[ENVFILE_USER_DATA + 1]);
extern const struct cli_field cli_move_fields[]; /* env/move.c: a migration to another domain */

/* env/protection.c */
enum { CLI_PROTECTED_GUESTS = 1, CLI_PROTECTED_HOSTS = 2 };
/* Prints an answer of the method `protection`: how each environment stands, and the tables that the
 * mask `parts` names. */
void cli_print_protection(const msgpack_object *r, unsigned parts);
/* Asks for it, and prints it below a command's own output; nothing if nothing is protected. */
void cli_add_protection(struct cli_client *c, unsigned parts);
/* The same, only for the environment or guest of this name. */
void cli_explain_protection(struct cli_client *c, const char *name);
void cli_print_guest_protection(const msgpack_object *guest); /* may be NULL */
/* The command falls short if the answer to that order says that something is missing. */
void cli_judge_protection(const char *env, const msgpack_object *ordered);
void cli_print_missing(const msgpack_object *env);

/* obstacles.c. Prints the obstacles and pauses of n guests, whose names are under name_key, and
 * then the lines that root should add to the configuration. */
void cli_print_obstacles(const msgpack_object *guests, uint32_t n, const char *name_key);
/* What to say after a guest's name. False: it migrates live. */
bool cli_pause_text(const msgpack_object *guest, char *out, size_t cap);

/* migrate_progress.c: shows answers of `handover.show` on standard error. */
struct cli_migration {
    bool tty, ended, announced, warned;
    double began, said, slowed;
    char stage[48];
};
struct cli_migration cli_migration_new(void);
void cli_migration_show(struct cli_migration *m, const msgpack_object *h);
void cli_migration_sum_up(const msgpack_object *h);

/* revoke.c: names what is on the host, and asks a person. CLI_OK: go on. */
int cli_before_revoke(struct cli_client *c, const struct args *a);

/* everywhere.c: makes the call on each member, and names those that fail. With `--json` it prints
 * all answers by their hosts' names, and else passes each to `take`. */
struct cli_round {
    void (*take)(struct cli_round *round, const char *host, const msgpack_object *answer);
    void *arg;
    uint32_t done, failed; /* hosts so far; one that lacks what the call names is neither */
};
int cli_ask_each_host(struct cli_client *c, const struct args *a, const char *method,
                      const struct cli_param *p, struct cli_round *round);
/* fields: of the list that each host answers with; NULL: the method removes an image. */
int cli_everywhere(struct cli_client *c, const struct args *a, const char *method,
                   const struct cli_param *p, const struct cli_field *fields, const char *none);

/* env/last_images.c: prints the images that `env resize` needs, and that only this host has.
 * Returns their number. The client's last answer isn't valid afterwards. */
unsigned cli_name_last_images(struct cli_client *c, const char *host, FILE *out);

/* guest/snapshot.c */
extern const struct cli_command cli_guest_snapshot_commands[], cli_env_snapshot_commands[];
bool cli_env_has_snapshots(struct cli_client *c, const char *env);
/* Warns if a failover would lose snapshots in this environment. */
void cli_warn_of_snapshots(struct cli_client *c, const char *env);

#endif
