/* What the files of edits/ share. If a function returns false or NULL, the call has its error, and
 * the draft is freed. */
#ifndef PEER_EDITS_INTERNAL_H
#define PEER_EDITS_INTERNAL_H

#include "peer/common/keeper/edited.h"
#include "peer/common/keeper/paths.h"
#include "peer/daemon/edits/edits.h"
#include "peer/daemon/guests/config.h"
#include "peer/daemon/guests/meant.h"

#define EDITS_TEXTS  32
#define DRAFT_PLACES (HV_BOOT_MAX + HV_DISKS_MAX)

#define EDITS_UNSETTLED                                                                            \
    "%s keeps its %s for now, because it was recovered, and its original may still exist: see "    \
    "`violin status`"

struct draft;
typedef void draft_step(struct draft *t);

struct draft {
    LIST_ENTRY(draft) link;
    struct daemon *d;
    struct rpc_call *call;
    bool is_new, only_checks;
    bool is_of_xl;             /* it has no record yet, and `was` is from its domain */
    struct hv_description was; /* as it would have started; zero if it is new */
    struct cfg_guest next;
    struct objections found;
    struct guest_wait wait;

    /* resolve.c */
    char text[XL_FILE_SIZE];
    char imports[XL_FILE_SIZE]; /* lines of "HASH PATH" for files that have become images */
    bool takes_no_paths;
    bool lacks_image; /* a check has only its hash */
    unsigned n_needs;
    struct draft_need {
        const struct cfg_place *place;
        bool is_image;
    } need[DRAFT_PLACES];

    /* paths.c */
    struct {
        struct guest_paths former;
        struct draft_path {
            char text[CFG_PLACE];
            uint16_t host;
            const uint8_t *former_image; /* in `was`: what the path has meant */
        } given[GUEST_PATHS_MAX];
        bool has_news;
    } paths;

    /* checks.c, unique.c */
    draft_step *found_guest, *checked, *is_unique;
    bool claims;
    unsigned question;

    /* create.c */
    struct guest_disks disks;
    int err;

    /* edit.c */
    char revision[VI_ID_TEXT], before[XL_FILE_SIZE], after[XL_FILE_SIZE];
    unsigned record_revision;
    uint32_t domid;
    bool runs, ignores_seed;
    bool is_as_started;   /* the edit undoes all earlier ones since the guest's last start */
    uint32_t hot_plugged; /* a bit for each disk of `next` that the running guest is to get */

    /* rename.c */
    bool extends_grant;
    vi_time awaits_list_until; /* 0: it doesn't wait */
};

struct edits {
    LIST_HEAD(, draft) drafts;
    unsigned n_drafts, next_text;
    struct edits_text {
        struct vi_id id;
        char *text;
    } texts[EDITS_TEXTS];

    /* rules.c */
    LIST_HEAD(, rule_watch) rule_watches;
    vi_time next_rule_look;
    vi_time broken_since; /* since when a guest here breaks a rule; 0: none does */
};

/* drafts.c */
struct draft *draft_new(struct daemon *d, struct rpc_call *call);
void draft_free(struct draft *t);
/* line: of the text, or 0. */
__attribute__((format(printf, 4, 5))) bool draft_refuse(struct draft *t, int err, unsigned line,
                                                        const char *fmt, ...);
/* Opens the answer, with the fields that all have. draft_end() sends it, and frees the draft. */
struct vi_writer *draft_answer(struct draft *t);
void draft_end(struct draft *t);
/* Finds the call's guest, and its description. A guest of `xl` becomes Violin's first. */
bool edits_find(struct daemon *d, struct rpc_call *call, enum job_kind job, struct meant *m,
                struct hv_description *out);
/* The same for a draft's guest, after its checks have taken their time. */
bool draft_find_again(struct draft *t, enum job_kind job, struct meant *m,
                      struct hv_description *out);
/* As edits_find(), but a guest of `xl` stays one. */
bool draft_find(struct draft *t, struct meant *m);
/* After that, it completes t->was. It calls `then` unless it ends the draft. */
void draft_describe(struct draft *t, const struct meant *m, draft_step *then);
void edits_random_mac(struct daemon *d, uint8_t mac[6]);

/* texts.c: reads the parameter `key`, or the text that KEY_id names. It frees no draft. */
bool edits_param_text(struct daemon *d, struct rpc_call *call, const char *key, char *out,
                      size_t cap);

/* resolve.c */
bool draft_take_text(struct draft *t);
/* Completes `next`, and goes on as draft_check(). */
void draft_resolve_and_check(struct draft *t, draft_step *then);
bool draft_has_own_disks(struct draft *t);
bool draft_find_import(const struct draft *t, const char *path, uint8_t hash[HV_HASH_SIZE]);

/* paths.c: before the places of `next` are resolved, and afterwards. */
void draft_recall_paths(struct draft *t);
void draft_note_paths(struct draft *t);
/* The fields `new_paths` and `image_files`. */
void draft_write_paths(const struct draft *t, struct vi_writer *w);

/* differences.c: those fields, `differences`, `changed` and `waits_for_start`, unless it is new. */
void draft_write_differences(const struct draft *t, struct vi_writer *w);

/* checks.c, unique.c: these call `then` unless they end the draft. The first has the second. */
void draft_check(struct draft *t, draft_step *then);
void draft_check_unique(struct draft *t, draft_step *then);
/* The field `stays`: what would keep the guest from migrating. */
void draft_write_obstacles(const struct draft *t, struct vi_writer *w);

/* seed.c */
bool draft_suits_seed(struct draft *t);

/* rules.c */
void edits_rules_turn(struct daemon *d, vi_time now);
void edits_rules_free(struct daemon *d);

#endif
