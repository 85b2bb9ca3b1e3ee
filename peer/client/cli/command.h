/* What a command is, its arguments, and what commands are made with. */
#ifndef PEER_CLI_COMMAND_H
#define PEER_CLI_COMMAND_H

#include <stdint.h>

#include "peer/client/cli/changed.h"
#include "peer/client/cli/cli.h"
#include "peer/client/cli/client.h"
#include "peer/client/cli/operation.h"
#include "peer/client/cli/print.h"
#include "peer/common/config/config.h"

#define CLI_ARGS_MAX  20
#define CLI_DISKS_MAX 4

/* The arguments and options of one command. Options that were not given are false or NULL. */
struct args {
    const struct cli_command *command;
    unsigned n;
    const char *arg[CLI_ARGS_MAX]; /* without the command's own words */
    char **words;                  /* all of them, for a command that `takes_many` */
    bool anew, json, follow, force, why_doubted, card, by_name, strict, spread, check, wait,
        within_domain, disks, yes, salvage, spare, unmanaged, here, off, empty, all, operate,
        whole_domain, save;
    const char *after, *append, *bridge, *cpu, *deadline, *domain, *duration, *env, *guest, *guests,
        *head, *host, *interval, *kernel, *kind, *limit, *listen, *max_memory, *max_pause, *memory,
        *name, *network, *on, *on_crash, *on_poweroff, *on_reboot, *overlap, *packing,
        *passphrase_file, *priority, *ramdisk, *remove, *room, *running_vcpus, *head_memory,
        *head_vcpus, *shares, *sharing, *since, *state, *subject, *times, *to, *ttl, *type, *uses,
        *vcpus, *weight, *why, *without, *witnesses;
    const char *by, *run_time, *max_run_time, *all_features;
    const char *timeout;
    bool csv;
    const char *file, *address;
    bool print, undo;
    const char *autostart, *start_order, *start_delay;
    bool bring_back, standalone;
    const char *cdrom, *cloud, *firmware, *gateway, *min_memory, *user_data;
    struct {
        const char *key, *text; /* image, copy or disk, in the order in which they were given */
    } disk[CLI_DISKS_MAX];
    unsigned n_disks;
    struct {
        const char *key, *text; /* of the other options that add up when they are repeated */
    } listed[CLI_ARGS_MAX];
    unsigned n_listed;
    const char *owner, *max_disk, *max_snapshots, *rebuild, *month;
    bool no_env, is_private, keep_guests;
    const char *every, *keep, *quota;
    bool now, verify, stop, removes, replicas, recover;
    const char *storage, *one_way, *equal_turns;
    const char *repair, *range;
    bool replace, drop_snapshots;
};

/* One option of a command. */
struct cli_option {
    const char *name;  /* without its dashes */
    char letter;       /* its short form; 0: it has none */
    const char *value; /* how texts name its value; in brackets: it may be left out; NULL: none */
    size_t at; /* in struct args: a bool without a value, a text with one; `disk`, `listed` */
    const char *what;  /* a whole sentence */
    const char *words; /* the allowed values, if they are few, for the shell's completion */
};
/* An option without a value, with one, and with one of a few words. */
#define CLI_FLAG(name, letter, field, what)                                                        \
    {                                                                                              \
        name, letter, NULL, offsetof(struct args, field), what, NULL                               \
    }
#define CLI_VALUE(name, letter, value, field, what)                                                \
    {                                                                                              \
        name, letter, value, offsetof(struct args, field), what, NULL                              \
    }
#define CLI_CHOICE(name, letter, value, field, what, words)                                        \
    {                                                                                              \
        name, letter, value, offsetof(struct args, field), what, words                             \
    }

#define CLI_JSON CLI_FLAG("json", 'j', json, "Print the answer as JSON, for programs.")
#define CLI_YES  CLI_FLAG("yes", 'y', yes, "Don't ask. Scripts need this wherever data is deleted.")

/* One command: what the program does for it, and all that `help`, `--help`, the manual page and the
 * shell's completion say of it.
 *
 * Texts may hold `literal words` in backquotes. A line break begins a paragraph; a paragraph with a
 * tab in it explains the term before the tab. */
struct cli_command {
    const char *name; /* one word, or two for a command of a family: "env create" */
    const char *args; /* "GUEST [HOST]": needed, may be left out; "HOST...": one or more */
    const char *what; /* one sentence, for lists */
    const char *text; /* the rest; NULL: there is nothing to add */
    const struct cli_option *options; /* beside --json; ends with a NULL name; NULL: none */
    const char *stray; /* the option that an argument too many is likely meant for; NULL: none */
    const char *fails; /* when it ends with 1 although it was understood; NULL: as all commands */
    /* One of three ways: `ask` asks the running peer, `here` works without it, and `call` is for a
     * command that is one call. The head of a family has none; the family's commands follow it. */
    int (*ask)(struct cli_client *c, struct args *a);
    int (*here)(const struct cli_context *x, struct args *a);
    struct {
        const char *method;
        const char *param; /* that the command's argument becomes; NULL: it has none */
        void (*print)(const msgpack_object *answer); /* unless --json prints it */
    } call;
    /* "guest" or "disk": its first argument is one. If this host hasn't it, the command acts on the
     * host that has. NULL: it stays here. */
    const char *finds;
    bool deletes;    /* data, so it takes `--yes`, and is never suggested for an unknown word */
    bool waits;      /* for an operation: it takes --timeout, and outlasts a restart of the peer */
    bool takes_many; /* arguments, even beyond CLI_ARGS_MAX */
    bool only_here;  /* it reads this host's files, so `--host` is refused */
    bool hidden;     /* from lists and manual pages: for programs that build or pack violin */
};

/* A part of the list of commands. */
struct cli_topic {
    const char *heading;                /* NULL: the part before goes on */
    const struct cli_command *commands; /* ends with a NULL name */
};
extern const struct cli_topic
    cli_topics[]; /* ends with NULL commands; in peer/client/commands/list.c */

extern const struct cli_command cli_help_commands[], cli_leftovers_commands[];

/* The commands in the order of the list, hidden ones too: the first after NULL, NULL after the
 * last. */
const struct cli_command *cli_next(const struct cli_command *before);
/* Is it one of several commands that begin with this word, as "env create" of "env"? */
bool cli_in_family(const struct cli_command *c, const char *word);
/* The head of a family carries out nothing: it stands for the commands that follow it. */
bool cli_is_head(const struct cli_command *c);
/* The i-th option of a command, --timeout and --json included; NULL behind the last. */
const struct cli_option *cli_option_at(const struct cli_command *c, unsigned i);
/* Its value; NULL if it wasn't given, has none, or is one of `disk`. */
const char *cli_option_text(const struct args *a, const struct cli_option *o);

/* suggestions.c: says that `word` is no command, and which one may be meant. family: the word
 * before it, or NULL. Returns CLI_USAGE. */
int cli_unknown_command(const char *family, const char *word);

/* help.c */
void cli_print_help(const struct cli_command *c, FILE *out);
/* A line for it and for each command of its family, with their options. */
void cli_print_usage(const struct cli_command *c, FILE *out);

/* manual.c, completion.c: violin(8), violin.conf(5) and the shell's completion, from the tables */
void cli_manual(FILE *out);
void cli_manual_of_config(FILE *out);
void cli_bash_completion(FILE *out);
void cli_zsh_completion(FILE *out);
void cli_fish_completion(FILE *out);
extern const char cli_completion_values[]; /* a function for all shells: what names there are */

/* Reads the configuration. 0, or CLI_CONFIGURATION with the reason printed. */
int cli_load_config(const struct cli_context *x, struct config *c);

/* ---- for the commands ---- */

/* A number from least to most. text NULL: *out keeps its value. Otherwise prints what `what` must
 * be, and returns false. */
bool cli_number(const char *what, const char *text, uint64_t least, uint64_t most, uint64_t *out);
/* The same for an amount that may have its unit: MiB, or another one of config_number(). */
bool cli_amount(const char *what, const char *text, const char *unit, uint64_t least, uint64_t most,
                uint64_t *out);
/* For options that become numeric parameters of one method. */
struct cli_numbers {
    const struct rpc_entry *method;
    bool is_wrong; /* an option was, and the reason is printed */
};
#define CLI_NUMBERS_OF(c, method) ((struct cli_numbers){rpc_find((c)->methods, method), false})
/* As cli_amount(). The method's row has the greatest value, and the key's ending says the unit.
 * text NULL: the parameter is left out. */
struct param cli_number_param(struct cli_numbers *n, const char *key, const char *what,
                              const char *text, uint64_t least);
/* As cli_number(), for a time such as 90s, 1h30m, "2 days" or plain seconds, of at most `days`
 * days. */
bool cli_duration(const char *what, const char *text, unsigned days, uint64_t *seconds);
/* The same, but the text may also be the point in time at which it began, such as 18:30, yesterday
 * or 2026-12-21; or, with cli_until(), the one at which it ends. They are in the local zone unless
 * the text has another. */
bool cli_since(const char *what, const char *text, uint64_t *seconds);
bool cli_until(const char *what, const char *text, unsigned days, uint64_t *seconds);
/* As cli_until(), in seconds since 1970. A day without a time of day counts whole. */
bool cli_end_date(const char *what, const char *text, unsigned days, uint64_t *at);
/* The first or the last day that a text means, like 2026-12-01. text NULL: `out` stays. */
#define CLI_DAY_TEXT 16
bool cli_day(const char *what, const char *text, bool last, char out[CLI_DAY_TEXT]);
bool cli_is_month(const char *text);

/* question.c: each command calls this before its first change, if it destroys data, or may run a
 * guest twice or give a disk two writers. The text says what is at stake, like "this deletes x".
 * Returns CLI_OK for `--yes`, or for a yes at a terminal. All else fails, with the reason printed.
 */
#define CLI_LOSS_MAX 4096 /* for a list of names in that text */
int cli_confirm(const struct args *a, const char *fmt, ...) __attribute__((format(printf, 2, 3)));
/* Looks up what is at stake now, and writes that text; "": nothing. Returns CLI_OK or a failure. */
typedef int cli_stakes(struct cli_client *c, const struct args *a, void *arg,
                       char loss[CLI_LOSS_MAX]);
/* As cli_confirm(), if others may add to the loss while the question waits. A yes counts only for
 * what was named, so this looks again afterwards, and asks anew if that has changed. */
int cli_confirm_stakes(struct cli_client *c, const struct args *a, cli_stakes *look_up, void *arg);
/* For a question on which no data depends. False also if nobody can be asked. */
bool cli_wants(const struct args *a, const char *question);

/* A token or a card: the argument itself, what the file of that name holds, or standard input for
 * `-`. Returns it, perhaps in `room`; NULL with the reason printed. */
#define CLI_CODE_MAX 8192
const char *cli_code(const char *what, const char *arg, char room[CLI_CODE_MAX]);

/* Calls a method and shows its answer as JSON, a table or a list; `none` stands for an empty
 * table. */
int cli_ask(struct cli_client *c, const struct args *a, const char *method,
            const struct cli_param *p, const struct cli_field *fields, const char *none);
/* As cli_call(), and with --json it prints the answer. Without, the caller says it in words. result
 * may be NULL. */
int cli_order(struct cli_client *c, const struct args *a, const char *method,
              const struct cli_param *p, msgpack_object *result);

/* As cli_ended(), and with --json it prints the last progress. */
int cli_conclude(struct cli_client *c, const struct args *a, int status,
                 const msgpack_object *last);

bool cli_is_true(const msgpack_object *map, const char *key);
bool cli_text_is(const msgpack_object *map, const char *key, const char *text);
uint32_t cli_length(const msgpack_object *list); /* 0 if it is no list */
/* Steps *item, which is NULL at first, to the list's next element. False: there is none. */
bool cli_each(const msgpack_object *list, const msgpack_object **item);
double cli_seconds_now(void); /* for durations */
void cli_pause(unsigned ms);
/* Copies the latest error that was printed, and returns its code. */
int cli_latest_error(char *text, size_t cap);

/* A map of numbers, on one line after lead; nothing when it is empty. */
void cli_print_numbers(const msgpack_object *map, const char *lead);

/* progress.c: a bar on standard error, for a person who waits at a terminal. */
struct cli_bar {
    bool on, drawn;
    const char *what;
    double began;
};
struct cli_bar cli_bar_new(const struct args *a, const char *what);
void cli_bar_show(struct cli_bar *b, double done, double of); /* bytes */
void cli_bar_end(struct cli_bar *b);
/* As cli_await(), with a bar for the bytes that are copied. */
int cli_await_copy(struct cli_client *c, const struct args *a, const char *what,
                   msgpack_object *last);

#endif
