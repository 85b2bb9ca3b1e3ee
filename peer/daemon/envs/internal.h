/* The state of envs/, and what its files share. */
#ifndef PEER_ENVS_INTERNAL_H
#define PEER_ENVS_INTERNAL_H

#include "peer/base/index/id_index.h"
#include "peer/daemon/envs/envs.h"

struct unmanaged_guest {
    uint32_t domid;
    uint64_t cpu_time_ns, steal_ns;
    vi_time at; /* when that was read */
    bool measured;
    double pct, steal_pct;
};

/* A whole list. Its parts are records of one version, and part p has the key of the list p *
 * ENV_LISTS later. An environment has at most its own tag, those of its nodes, and three more. */
struct env_tags {
    unsigned n;
    uint8_t envs[ENV_LIST_PARTS * ENV_TAGS][ENV_TAG_SIZE];
};
_Static_assert(1 + ENV_NODE_WORDS + 3 < ENV_LIST_PARTS, "the last part is never full");

struct envs {
    const struct envs_hooks *hooks;
    struct env *env[ENV_MAX];       /* NULL: this place has never been used */
    unsigned places;                /* no later place of `env` was ever used */
    struct id_index by_id, by_name; /* of the used places; the second by a hash of name and home */
    struct id_index by_bridge;      /* by the bytes of the id that a bridge's name has */
    /* The lists of environments in which this host takes part, as others were told last. */
    struct {
        bool told;
        uint64_t version;
        struct vi_id hash; /* of its tags */
    } published[ENV_LISTS];
    /* All have their bridges, none is removed, and no records are to be compared. */
    bool are_settled;
    /* For envs_resign_if_due(): when it next looks anyway, and what it has last seen. */
    vi_time resigns_at;
    uint64_t statements_seen;
    bool has_news;            /* for envs_publish() */
    vi_time participants_due; /* 0: they are up to date */
    char warned[300];         /* by envs_warn() last; "": nothing */
    bool ignores;             /* a definition had no place or no bridge */
    char ignored_because[WARNING_TEXT];
    bool has_made_way;                 /* since then, an environment was removed */
    vi_time next_absent, absent_since; /* absent.c; 0: nobody is */
    bool restoring;                    /* changes.c sets a part, and no command does */
    vi_time next_expiry;               /* of changes */
    struct envs_guard *guard;          /* tenants.c; NULL until it is needed */
    unsigned n_unmanaged;
    struct unmanaged_guest unmanaged[HV_GUESTS_MAX];
};

/* envs.c: signs a new version of a definition, stores it and gives it to the gossip. */
int envs_sign_definition(struct daemon *d, struct env_definition *def, char *why, size_t cap);

/* judge.c: may a host without `operate` sign this definition? */
bool envs_is_harmless(struct daemon *d, const struct env_definition *def,
                      const struct cert *signer);
bool envs_definition_outdated(struct daemon *d, const struct env_definition *def,
                              const struct cert *signer, bool all);

/* bridges.c */
/* Fills in which bridge this host has for it, and whether that is proved. */
void envs_bridge_load(struct daemon *d, struct env *e);
/* The name of a guest of it that migrates from or to this host, or NULL. */
const char *envs_migrating(struct daemon *d, const struct env *e);

/* annex.c. `kind` is ENV_RECORD_PROTECTION or ENV_RECORD_MIGRATION. */
struct stored_annex {
    struct vi_id key;
    struct env_annex head;
    struct cert cert;
    size_t len;
    uint8_t bytes[ENV_RECORD_MAX];
};
void envs_annex_key(struct vi_id *key, unsigned kind, const struct env *e);
/* False: the environment has no such record. */
bool envs_annex_read(struct daemon *d, unsigned kind, const struct env *e, struct stored_annex *s);
/* The same, and gives it to the gossip. */
bool envs_annex_load(struct daemon *d, unsigned kind, const struct env *e, struct stored_annex *s);
void envs_annex_forget(struct daemon *d, unsigned kind, const struct env *e);
/* Must this host sign it again? `all` as for envs_resign(). */
bool envs_annex_outdated(struct daemon *d, unsigned kind, const struct env *e, bool all);
/* Fills in the beginning of its next version. */
int envs_annex_begin(struct daemon *d, unsigned kind, const struct env *e, struct env_annex *next);
/* len: what the encoder returned, which may be an error. */
int envs_annex_publish(struct daemon *d, unsigned kind, const struct env *e, uint64_t version,
                       const uint8_t *bytes, int len);

/* changes.c */
/* The gossip has a new record, of any kind. */
void envs_changes_record(struct daemon *d, const struct gossip_record *r);
void envs_changes_turn(struct daemon *d, struct env *e, vi_time now);
void envs_changes_expire(struct daemon *d, vi_time now);
void envs_compare_soon(struct daemon *d, struct env *e);
bool envs_part_has_change(const struct daemon *d, const struct env *e, struct env_value which);
void envs_changes_load(struct daemon *d);
void envs_changes_forget(struct daemon *d, const struct env *e);
void envs_changes_resign(struct daemon *d, bool all);

/* parts.c */
/* Fills in the present value of the part that v names. */
void envs_part_read(const struct env *e, struct env_value *v);
/* Does this value apply to the environment, which has another one? */
bool envs_part_lacks(const struct env *e, const struct env_value *v);
/* Signs the record again with this value. Returns 0, or a vi_err with why. */
int envs_part_set(struct daemon *d, struct env *e, const struct env_value *v, char *why,
                  size_t cap);

/* migration.c */
void envs_migration_came(struct daemon *d, const struct gossip_record *r);
void envs_migration_load(struct daemon *d, struct env *e);
void envs_migration_resign(struct daemon *d, struct env *e, bool all);

/* protection.c */
void envs_protection_came(struct daemon *d, const struct gossip_record *r);
void envs_protection_load(struct daemon *d, struct env *e);
void envs_protection_resign(struct daemon *d, struct env *e, bool all);

/* grant.c */
void envs_grant_came(struct daemon *d, const struct gossip_record *r);
void envs_grant_load(struct daemon *d, struct env *e);
void envs_grant_forget(struct daemon *d, const struct env *e);
/* Does it cover all guests only because its record has no list of them? */
bool envs_grant_lacks_guests(const struct env_grant *g);
/* Does this host know a list of guests that the record has lost? */
bool envs_grant_needs_mending(struct daemon *d, const struct env *e);
void envs_grant_sign_again(struct daemon *d, struct env *e);
void envs_grant_resign(struct daemon *d, struct env *e, bool all);

/* template.c */
void envs_template_came(struct daemon *d, const struct gossip_record *r);
void envs_template_load(struct daemon *d, struct env *e);
void envs_template_resign(struct daemon *d, struct env *e, bool all);

/* participants.c */
/* The gossip has a new list of another host. */
void envs_list_came(struct daemon *d, const struct gossip_record *r);
void envs_load_lists(struct daemon *d);

/* names.c */
/* Fills in the nonce and the id of an environment that several hosts may create at once. */
void envs_number(struct daemon *d, struct env_definition *def);
/* The environment that is removed by this name or bridge. */
const struct env *envs_to_remove(struct daemon *d, const char *name);
/* Warns of environments that share a name, and of removed ones that still have guests here. */
void envs_warn(struct daemon *d);

/* index.c. The first gives an environment that has its place a definition, or another one. */
void envs_define(struct daemon *d, struct env *e, const struct env_definition *def);
void envs_undefine(struct daemon *d, const struct env *e);

/* A further tag in a host's list: it takes part in e, but has no guest that Violin made. */
void envs_tag_none_made(const struct env *e, uint8_t out[ENV_TAG_SIZE]);
/* And this one says that the host takes part only because it has the environment's LAN. */
void envs_tag_only_lan(const struct env *e, uint8_t out[ENV_TAG_SIZE]);
/* And this one that it has a guest without protection, though the environment is protected. */
void envs_tag_exposed(const struct env *e, uint8_t out[ENV_TAG_SIZE]);
/* This one may stand alone: the host keeps guests of it, of which none runs or is a node. Or the
 * environment is protected, and some guest is off. */
void envs_tag_only_stopped(const struct env *e, uint8_t out[ENV_TAG_SIZE]);
/* It has nodes, and knows of no protection for them. */
void envs_tag_unprotected(const struct env *e, uint8_t out[ENV_TAG_SIZE]);
/* Further tags have one word each of a protected environment's `nodes`. */
struct env_nodes envs_tagged_nodes(const struct env *e, const struct env_tags *t);

/* participants.c: the hosts that keep an environment from being removed, with this one. Those that
 * take part only so that a receiver finds their stopped guests don't count. */
unsigned envs_count_users(struct daemon *d, const struct env *e);

#endif
