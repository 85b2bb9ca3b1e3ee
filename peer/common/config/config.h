/* The configuration, /etc/violin/violin.conf.
 *
 * One table in peer/common/config/config.c holds each setting with its default, range, unit and
 * meaning. It checks and prints the configuration, and makes deploy/violin.conf.example and the
 * manual page violin.conf(5). What `violin config print` prints can be read again. */
#ifndef PEER_CONFIG_H
#define PEER_CONFIG_H

#include <stdbool.h>
#include <stddef.h>
#include <stdio.h>

#define CONFIG_FILE     "/etc/violin/violin.conf"
#define CONFIG_TEXT     256 /* bytes of a text value, with NUL */
#define CONFIG_LIST     32  /* entries of a list */
#define CONFIG_FILE_MAX (1u << 20)
#define CONFIG_DOUBTS   2048
#define CONFIG_SETTINGS 128 /* more than there are */

#define CONFIG_OWNERS_SOCKET ".owners" /* added to `socket` */

struct config {
    /* where things are */
    char state_dir[CONFIG_TEXT], agent_dir[CONFIG_TEXT], run_dir[CONFIG_TEXT], socket[CONFIG_TEXT];
    char user[CONFIG_TEXT], group[CONFIG_TEXT], owner_user[CONFIG_TEXT];
    /* network */
    char listen[CONFIG_TEXT], advertise[CONFIG_TEXT];
    long port;
    char seeds[CONFIG_LIST][CONFIG_TEXT];
    unsigned n_seeds;
    long overlay_mtu, overlay_threads, overlay_source_ports, overlay_path_mtu, overlay_rekey;
    long relay_bandwidth; /* MiB/s, 0: relays nothing */
    long overlay_broadcast_rate, overlay_guest_rate, overlay_unknown_rate; /* frames/s */
    long overlay_bandwidth;                                                /* MiB/s, 0: no limit */
    char overlay_learn[CONFIG_TEXT];
    char overlay_gso[CONFIG_TEXT], overlay_vnet_hdr[CONFIG_TEXT], overlay_cipher[CONFIG_TEXT];
    long migration_bandwidth; /* MiB/s, 0: none */
    /* hypervisor */
    char hypervisor[CONFIG_TEXT];
    char watchdog[CONFIG_TEXT];
    char simulated_dir[CONFIG_TEXT], simulated_limbo[CONFIG_TEXT];
    long simulated_pool_size; /* MiB */
    char image_dirs[CONFIG_LIST][CONFIG_TEXT];
    unsigned n_image_dirs;
    char image_cache[CONFIG_TEXT];
    long image_cache_size; /* MiB, 0: nothing is fetched */
    long image_bandwidth;  /* MiB/s, 0: no limit */
    char outside_bridge[CONFIG_TEXT];
    char lan_bridges[CONFIG_LIST][CONFIG_TEXT];
    unsigned n_lan_bridges;
    char vif_scripts[CONFIG_LIST][CONFIG_TEXT];
    unsigned n_vif_scripts;
    char disk_folder[CONFIG_TEXT];
    char disk_pool[CONFIG_TEXT];
    long disk_overcommit; /* percent */
    long verify_interval, verify_rate;
    char disk_adopt[CONFIG_LIST][CONFIG_TEXT];
    unsigned n_disk_adopt;
    char disk_shared[CONFIG_LIST][CONFIG_TEXT], disk_scripts[CONFIG_LIST][CONFIG_TEXT];
    unsigned n_disk_shared, n_disk_scripts;
    char disk_properties[CONFIG_LIST][CONFIG_TEXT];
    unsigned n_disk_properties;
    char boot_loaders[CONFIG_LIST][CONFIG_TEXT];
    unsigned n_boot_loaders;
    char vnc_listen[CONFIG_TEXT];
    char start_guests[CONFIG_TEXT];
    long protect_tenure; /* seconds */
    /* policy */
    char mode[CONFIG_TEXT];
    char placement[CONFIG_TEXT];
    char grow_into_failover[CONFIG_TEXT];
    long memory_reserve;    /* MiB */
    long dom0_cpu;          /* percent of one CPU */
    long cpu_speed;         /* MHz, 0: the clock rate */
    long evaluation_period; /* s */
    long evaluations_needed, evaluations_of;
    double range_low, range_high;
    double saturation, smt_yield;
    long uplink_speed, disk_speed;                        /* MiB/s, 0: measured */
    long memory_floor, min_memory;                        /* MiB */
    long shrink_window, settle_time, cooldown, no_return; /* s */
    long moves_per_hour, arrivals_max, departures_max;
    long env_cooldown;      /* s */
    long env_return_wait;   /* s */
    long foreign_shares;    /* percent */
    long foreign_disk_size; /* MiB */
    long env_moves_at_once;
    char pinned[CONFIG_LIST][CONFIG_TEXT];
    unsigned n_pinned;
    long payoff_horizon; /* s */
    double max_pause;    /* s */
    long forecast_after; /* s */
    long report_stale;   /* s */
    /* hosts that sleep */
    char sleep[CONFIG_TEXT], power_off[CONFIG_TEXT], power_on[CONFIG_TEXT];
    char wake_on_lan[CONFIG_TEXT];
    long sleep_after, wake_timeout; /* s */
    double sleep_headroom;
    char sleep_exempt[CONFIG_LIST][CONFIG_TEXT];
    unsigned n_sleep_exempt;
    /* keys */
    long cert_lifetime; /* s */
    /* gossip */
    long peer_nice;
    long probe_interval; /* ms */
    /* the status page */
    char web_listen[CONFIG_TEXT], web_user[CONFIG_TEXT], web_token_file[CONFIG_TEXT];
    char web_certificate[CONFIG_TEXT], web_key[CONFIG_TEXT];
    char web_names[CONFIG_LIST][CONFIG_TEXT], web_proxies[CONFIG_LIST][CONFIG_TEXT];
    unsigned n_web_names, n_web_proxies;
    /* the rest */
    char log_level[CONFIG_TEXT];
    long events_kept;
    char hooks_dir[CONFIG_TEXT], hooks_user[CONFIG_TEXT];
    long hooks_timeout; /* s */
    /* No setting: what the file probably means otherwise, or would better say otherwise. Each is a
     * line "FILE:LINE: sentence". It is no error, so that the peer still starts. */
    char doubts[CONFIG_DOUBTS];
};

void config_defaults(struct config *c);
/* Reads a file over the defaults. A missing file is an error, except for CONFIG_FILE: without it
 * the defaults hold. Returns 0, or VI_EINVAL or VI_EIO with one line in why that names the file,
 * the line and the cause. After an error c holds the defaults. */
int config_load(struct config *c, const char *path, char *why, size_t cap);
/* The same for a file that somebody else has opened. It is closed afterwards. fd -1: path is
 * opened. */
int config_load_opened(struct config *c, const char *path, int fd, char *why, size_t cap);
/* The same from memory. Errors call the text by this name. */
int config_parse(struct config *c, const char *text, size_t len, const char *name, char *why,
                 size_t cap);
/* Reads a file as far as it is right: a setting that is wrong keeps its default. Prints each error
 * and each doubt as a line, and returns how many errors there are. */
unsigned config_load_rest(struct config *c, const char *path, FILE *out);
/* Prints the doubts as warnings. */
void config_print_doubts(const struct config *c, FILE *out);
/* Sets image_cache to its place in state_dir if it is empty. VI_EINVAL: that path is too long. */
int config_image_cache(struct config *c);
/* What root allows the agent. image_cache comes first among the image folders, unless it is NULL.
 */
struct allowed;
void config_allows(const struct config *c, const char *image_cache, struct allowed *out);
/* Every setting with its meaning, range, default and value, in the form of a configuration file. */
void config_print(const struct config *c, FILE *out);

/* Checks whether the settings fit this host: its addresses, bridges, folders, users and groups.
 * Prints a line for each that doesn't, and returns how many there are. Folders that the program
 * makes at its start may be missing. Resolves names, so it may block. */
unsigned config_check_host(const struct config *c, FILE *out);
/* Only what root allows for guests: folders, scripts and boot loaders. It resolves no names. */
unsigned config_check_allowed(const struct config *c, FILE *out);

/* One line of the table, for the manual page. */
struct config_setting {
    const char *name, *what;
    const char *part;   /* the heading before it; NULL: the part goes on */
    char allowed[120];  /* "1 to 65535"; "" for any text */
    char standard[300]; /* its default, as in a file */
};
/* False behind the last. */
bool config_setting(unsigned i, struct config_setting *out);

/* ---- changes while the peer runs ---- */

/* Does a running peer take over this setting when it reads its configuration again? */
bool config_is_live(const char *name);
/* Have both the same value for this setting? */
bool config_is_same(const struct config *a, const struct config *b, const char *name);
void config_copy(struct config *to, const struct config *from, const char *name);

/* ---- files of settings: the configuration, and environments for `violin env apply` ----
 *
 *   key = word            # a comment, to the end of the line; so is what follows //
 *   key = 512 MiB         a number may have its unit
 *   key = "some words"    between double quotes, \ and ${VARIABLE} mean what they mean in C and sh
 *   key = 'some words'    between single quotes, they are plain characters
 *   key = {"one", "two"}  a list; `key += {"three"}` adds to it
 *
 * A list may also stand between brackets, or between nothing if it is in one line. Byte-order
 * marks, other programs' line ends, and typographic quotes and blanks are read as what they stand
 * for. */
#define CONFIG_VALUE 1024 /* bytes of a value with its NUL */

/* One value. The texts are valid during the call. */
struct config_value {
    const char *key, *text;
    unsigned line;
    bool list;    /* one of several, or between braces or brackets */
    bool further; /* not the first one of this `=`, or behind `+=` */
    bool empty;   /* there is none: `{}` */
    bool plain;   /* without quotes; it may be several words */
};
struct config_form {
    const char *name; /* errors call the text by this name */
    void *arg;
    bool (*is_list)(const char *key);
    /* Is the value a command? Its variables that aren't set stay for the shell. May be NULL. */
    bool (*is_command)(const char *key);
    /* Gets each value, in the order of the file. Returns 0, or an error with its cause in why. */
    int (*take)(void *arg, const struct config_value *v, char *why, size_t cap);
    /* Gets what is read otherwise than it stands there, as "NAME:LINE: sentence". May be NULL. */
    void (*note)(void *arg, const char *sentence);
    /* Gets each error in the same form, and the reading goes on. NULL: the first one ends it. */
    void (*wrong)(void *arg, const char *sentence);
};
/* Returns 0, or an error with the first cause in why. */
int config_read(const struct config_form *form, const char *text, size_t len, char *why,
                size_t cap);

/* ---- values as people write them ---- */

enum config_number {
    CONFIG_NUMBER,
    CONFIG_NO_NUMBER,
    CONFIG_AMBIGUOUS /* 1,024 or 1.024: the sign may be a decimal one or part thousands */
};
#define CONFIG_THOUSANDS "write the number without a comma or point between thousands"
/* A number with or without a unit, as in 0512, 1.5 GiB, 0,4 or 5 min. unit is the one that counts:
 * MiB, MiB/s, s, ms, bytes, "percent of one CPU", or any other text, which must then be the same.
 * NULL: there is none, but % is a hundredth. M, MB and MiB mean the same. A speed in Mbit/s or Gbps
 * counts in thousands, and is rounded. A time may have several parts, as in 1h 30m. has_unit may be
 * NULL. */
enum config_number config_number(const char *text, const char *unit, bool *has_unit, double *out);
/* 1: yes, true, on, 1 or enabled; 0: no, false, off, 0 or disabled; -1: another word. */
int config_yes(const char *text);
/* Writes the word among "observe|auto" that is meant: also in capitals, and `true` for yes or on.
 * False: none is. */
bool config_word(const char *words, const char *text, char *out, size_t cap);
/* Writes "a, b or c", each word between two `quote`. */
void config_words_text(const char *words, const char *quote, char *out, size_t cap);

/* ---- what was probably meant ----
 *
 *   struct nearest n = nearest_to("prot");
 *   nearest_try(&n, "port");       for each good word
 *   n.best                         "port"; NULL: none is near */
struct nearest {
    const char *typed, *best;
    unsigned least; /* letters that differ must be fewer */
};
struct nearest nearest_to(const char *typed);
void nearest_try(struct nearest *n, const char *word);

/* The shell command that puts this host to sleep; NULL: it has none. */
const char *config_power_off(const struct config *c);
/* Shall the agent find the network card for Wake-on-LAN, and make it listen? */
bool config_arms_card(const struct config *c);
/* Is `wake-on-lan` the address of a card? Only then mac is written. */
bool config_wake_mac(const struct config *c, unsigned char mac[6]);

/* Threads that carry frames: as configured, or by the number of processors. */
unsigned config_overlay_threads(const struct config *c);

#endif
