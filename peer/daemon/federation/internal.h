/* The state of federation/, and what its files share. */
#ifndef PEER_FEDERATION_INTERNAL_H
#define PEER_FEDERATION_INTERNAL_H

#include "peer/daemon/federation/federation.h"

/* Whoever has a domain's authority can make hosts, environments and keys without end. So each
 * domain has limits (…_EACH), and all other domains together have limits that leave room for our
 * own. What is beyond a limit is ignored, with a warning; what was there stays. */
#define FEDERATION_HOSTS          1024 /* hosts that take part in an environment with us */
#define FEDERATION_HOSTS_EACH     512
#define FEDERATION_ENVS           384 /* environments that may be here; a host knows ENV_MAX */
#define FEDERATION_ENVS_EACH      256
#define FEDERATION_MORE_PAGES     4    /* further pages of presences, for each of those hosts */
#define FEDERATION_REMOVALS       512  /* of environments, in one gossip; the oldest give way */
#define FEDERATION_GONE           1024 /* revoked hosts */
#define FEDERATION_GONE_EACH      256
#define FEDERATION_STATEMENTS     2048 /* stored statements about other domains' keys */
#define FEDERATION_AUTHORITIES    3    /* of one domain: two for a rollover, and one spare */
#define FEDERATION_REPRESENT_EACH 8    /* living members of the representatives' gossip */
/* Sessions with hosts that take part in no environment here: at a representative with those of one
 * domain, and at any other host with all that ask who represents us. */
#define FEDERATION_SESSIONS_EACH 32
#define FEDERATION_ASKERS        8
#define FEDERATION_RIGHTS        16 /* hosts whose rights are remembered */
#define FEDERATION_REDIRECTS     32 /* seeds that other domains' hosts have named */

/* Versions are wall clocks. One that is further ahead than this is refused: no later version could
 * replace it. */
#define FEDERATION_AHEAD (3650 * 24 * VI_HOUR)

#define FEDERATION_TIDY     (15 * VI_SEC) /* between looks at what to forget or sign again */
#define FEDERATION_PRESENCE (10 * VI_MIN) /* between repetitions of this host's presence */

#define STORED_PRESENCE "federation-present" /* the store's name of `stored_pages` */

struct presence_page {
    uint64_t version; /* 0: there is none */
    vi_time at;       /* when it was said last */
    unsigned n;
    uint8_t envs[FEDERATION_TAGS][ENV_TAG_SIZE];
};

/* A host of another domain that takes part in an environment that is known here. */
struct federation_host {
    struct vi_id id;
    uint64_t version; /* of its latest page */
    struct mesh_addr addr;
    struct presence_page page[FEDERATION_PAGES];
    struct cert cert;
    vi_time at;  /* when it said so last */
    bool absent; /* it takes part in nothing, and is only remembered: see abroad.h */
};

/* What rights.c knows of a host of another domain. */
struct foreign_right {
    struct daemon *d;
    uint8_t key[CERT_KEY];
    char domain[CERT_NAME_MAX + 1];
    struct delegation newest;
    bool operates;
    unsigned asking;
    vi_time answered; /* 0: never */
};

/* A revoked host of another domain. */
struct federation_gone {
    struct vi_id id, domain; /* federation_domain_key() */
};

struct federation {
    struct federation_domain domain[FEDERATION_DOMAINS];
    struct federation_host *hosts;
    unsigned n_hosts;
    struct federation_gone gone[FEDERATION_GONE];
    unsigned n_gone;
    struct foreign_right right[FEDERATION_RIGHTS];
    unsigned statements; /* how many about other domains' keys the store has */

    struct representative rep;
    struct representative_meta meta;
    bool ranks_stale;      /* members have changed: choose the representative again */
    struct gossip *gossip; /* the representatives' gossip; NULL: this host doesn't represent */
    struct vi_rng rng;
    bool has_definition;         /* of an unknown environment, in the present datagram */
    vi_time publish_at, view_at; /* when the next summary and the next views are due */
    vi_time look_at;             /* when the load is next looked at for news */
    struct vi_id redirect[FEDERATION_REDIRECTS]; /* a ring: a new one replaces the oldest */
    unsigned next_redirect;
    vi_time names_at; /* when the seeds' host names are looked up again */
    unsigned names_round;
    vi_time redirected_at; /* when this host last told somebody who represents us */

    struct presence_page said[FEDERATION_PAGES]; /* by this host */
    struct mesh_addr said_addr;
    uint64_t said_version;
    vi_time says_at;       /* when the pages are next compared with the environments */
    unsigned stored_pages; /* no later one has named an environment, also before a restart */
    vi_time tidy_at;
};

/* federation.c */
/* NULL if no such host is known. */
struct federation_host *federation_host_of(const struct daemon *d, const struct vi_id *peer);
/* How the host with this certificate is reached. */
void federation_seed(struct seed *s, const struct cert *c, const struct mesh_addr *a);
/* Apart from representing. A peer isn't told that its session has ended, and its next calls fail.
 */
bool federation_needs_session(struct daemon *d, const struct vi_id *peer);
bool federation_judge_trust(struct daemon *d, const struct gossip_record *in);
bool federation_judge_turns(struct daemon *d, const struct gossip_record *in);
/* Judges a record that arrived by gossip g, the domain's or the representatives'. */
bool federation_accept(struct daemon *d, const struct gossip *g, const struct gossip_record *in);
/* Does this host of another domain take part in an environment that is known here and may be in its
 * domain? */
bool federation_takes_part(struct daemon *d, const struct vi_id *peer);
/* Acts on a record that was accepted. age: since when it exists. */
void federation_take(struct daemon *d, unsigned kind, const uint8_t *bytes, size_t len,
                     vi_time age);
/* The card that `violin federate --card` prints. VI_ESTATE: no address is known. */
int federation_own_card(struct daemon *d, struct federation_card *card, bool by_name);

/* presence.c */
bool presence_names(const struct presence_page pages[FEDERATION_PAGES], const struct env *e);
/* One that may have guests of this domain stays as absent, unless it was revoked. */
void federation_drop_host(struct daemon *d, struct federation_host *h);
void presence_say(struct daemon *d, vi_time now);
void presence_take(struct daemon *d, const uint8_t *bytes, size_t len, vi_time age);
void presence_load(struct daemon *d);
/* Forgets hosts and pages that nobody repeats. */
void presence_tidy(struct daemon *d, vi_time now);

/* limits.c */
bool federation_version_sane(uint64_t version);
/* Is there room for one more host that takes part, or that represents the domain? What is in the
 * gossip g already has its room. */
bool federation_room_presence(struct daemon *d, const struct gossip *g, const struct vi_id *key,
                              unsigned page, const char *domain);
/* Drops what is left of removed environments, beyond FEDERATION_REMOVALS. g may be NULL. */
void federation_forget_removed(struct daemon *d, struct gossip *g);
bool federation_room_representative(struct daemon *d, const struct vi_id *id, const char *domain);
/* Counts the sessions with hosts of another domain (NULL: of all others) that take part in no
 * environment here, without the peer `but`. */
unsigned federation_sessions(struct daemon *d, const struct vi_id *but, const char *domain);

/* copying.c */
void represent_copy(struct daemon *d);
void represent_take_definitions(struct daemon *d);

/* representative.c */
/* Contacts the domains of which no representative is known. Call it when a domain or its addresses
 * are new. */
void represent_seeds(struct daemon *d);
/* Forgets the representatives of a domain that isn't trusted any more. */
void represent_forget(struct daemon *d, const char *domain);
void represent_tick(struct daemon *d, vi_time now);
void represent_open(struct daemon *d);
void represent_close(struct daemon *d);

/* trust.c */
/* Judges, and then acts on, a statement about another domain's keys. keep: store it, too. */
bool federation_statement_good(struct daemon *d, const uint8_t *bytes, size_t len);
void federation_take_statement(struct daemon *d, const uint8_t *bytes, size_t len, bool keep);
void federation_take_trust(struct daemon *d, const uint8_t *bytes, size_t len);
/* These two carry out the operator's commands: they sign a new trust record, store it and publish
 * it. Each returns 0, or a vi_err with a sentence in why. */
int federation_federate(struct daemon *d, const struct federation_card *card,
                        const struct federation_limits *limits, char *why, size_t cap);
/* Signs trust records again that a host which joins now would not believe: signed by a revoked host
 * or under a retired authority, or naming a retired authority of the other domain. Does nothing on
 * a host that may not federate. */
void federation_restate(struct daemon *d);
void federation_load_trust(struct daemon *d);
void federation_publish_trust(struct daemon *d);

/* turns.c */
/* Returns whether equal turns were promised with that trust record, or with a later one. */
bool federation_has_turns(struct daemon *d, const struct federation_trust *t);
/* Signs, publishes and uses the promise of equal turns for that trust record. 0 or a vi_err. */
int federation_promise_turns(struct daemon *d, const struct federation_trust *t);
void federation_take_turns(struct daemon *d, const uint8_t *bytes, size_t len);
void federation_publish_turns(struct daemon *d);

/* limits.c: something of another domain was ignored. What is offered again warns again. */
void federation_warn(struct daemon *d, const char *fmt, ...) __attribute__((format(printf, 2, 3)));

#endif
