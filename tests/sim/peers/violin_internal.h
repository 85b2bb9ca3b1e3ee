/* What the files of the simulated peers share. See violin.h. */
#ifndef TESTS_SIM_VIOLIN_INTERNAL_H
#define TESTS_SIM_VIOLIN_INTERNAL_H

#include "peer/daemon/net/call.h"
#include "peer/daemon/federation/record.h"
#include "policy/turns/turns.h"
#include "tests/sim/host/host.h"
#include "tests/sim/host/member.h"
#include "tests/sim/peers/violin.h"

#define VIOLIN_OVERHEAD (28 + 32) /* of a datagram: UDP, IPv4, the mesh's header and tag */

struct vn_view { /* another domain, as this host knows it */
    uint64_t version, summary_version, free_kb;
    double capacity_pct, demand_pct, claimed_pct;
    struct vi_id rep;
    vi_time heard;    /* 0: never */
    vi_time measured; /* from then on the link's speed is known; 0: it wasn't asked for */
};

struct vn_host {
    struct member m; /* first, so that its hooks find the host */
    struct simhost *sim;
    struct violin *v;
    bool represents;
    vi_time look_at, publish_at, view_at;
    struct vn_view *view; /* of every domain */
    uint64_t published;   /* hash of the environments that it said it takes part in */
    struct policy *policy;
    struct calls *calls;
    struct turns *turns;          /* NULL unless jobs take turns */
    bool guests_changed;          /* since that was told of them */
    unsigned *waiting, n_waiting; /* environments that were ordered here, and wait for their turn */
    uint64_t leased_kb;           /* at the latest evaluation */
    uint32_t *session_s; /* when its session with each host of the domain began; 0: never */
    struct vn_probing {  /* questions of the policy under way */
        bool used;
        struct vn_host *h;
        struct vi_id peer, guest;
    } probing[CALLS_MAX];
};

struct violin {
    struct site site; /* first, so that its hooks find the peers */
    struct violin_config cfg;
    struct pw_world *pw;
    vi_time begin; /* of the run, in the world's time */
    bool begun;
    struct vn_host *host;
    struct gossip_pool *pool;
    uint8_t *id_filter; /* a bit for the start of each host's id; NULL: there are no images */
    struct vi_id *domain_id, *env_id;
    struct policy_rule rule[PW_RULES];
    uint32_t *epoch; /* of each guest: how often it moved */
    unsigned notes_taken, next_order;
    vi_time order_again;
    struct violin_count count;
    struct vn_times {
        uint32_t *ns;
        size_t n;
    } took[2]; /* evaluations: all; those that looked at other hosts */
    bool looked;
    vi_time acted_at;   /* when guests last changed, or a turns' core ordered that */
    bool has_turn_come; /* for an environment that waits */
};

/* ---- violin.c: hosts, network, time ---- */

struct vn_host *vn_of(const struct simhost *sim);
struct vn_host *vn_host(struct violin *v, unsigned n); /* NULL: down */
unsigned vn_host_of(const struct violin *v,
                    const struct vi_id *id); /* PW's number, or PW_NOWHERE */
unsigned vn_domain_of(const struct violin *v, const struct vi_id *id); /* by its key; PW_NOWHERE */
unsigned vn_env_of(const struct violin *v, const struct vi_id *id);
unsigned vn_env_of_tag(const struct violin *v, const uint8_t tag[ENV_TAG_SIZE]);
unsigned vn_guest_of(const struct violin *v, const struct vi_id *id);
vi_time vn_now(const struct vn_host *h);
void vn_send(struct vn_host *h, enum violin_channel c, const struct vi_id *to, const uint8_t *data,
             size_t len);
/* Asks another host. `done` gets a copy of `about`, and must clear its `used`. False: it won't. */
bool vn_ask(struct vn_probing about, const struct vi_id *whom, unsigned method,
            const uint8_t *question, size_t len, call_done *done);
/* Everything the cores asked for is carried out. */
void vn_pump(struct vn_host *h);
/* The hypervisor's world goes on to now. */
void vn_catch_up(struct violin *v);

/* ---- violin_mirror.c ---- */

#define VN_ID_SHARED                                                                               \
    7 /* bytes at the start of an id that images share; the next tells the layer                   \
       */
#define VN_TO_WHOLE UINT32_MAX
void vn_mirror_open(struct violin *v);
struct vi_id vn_image(const struct violin *v, unsigned n, unsigned layer);
unsigned vn_layer_of(const struct violin *v, unsigned n, const uint8_t *id);
/* Moves all hosts that are named in `data` by so many layers, or to layer 0 with VN_TO_WHOLE. */
void vn_mirror_shift(const struct violin *v, uint8_t *data, size_t len, unsigned by);
/* If a shifted message of a handover ends with a transfer, the image signs that. */
void vn_mirror_sign(const struct vn_host *h, uint8_t *data, size_t len);

/* ---- violin_gossip.c ---- */

void vn_gossip_open(struct vn_host *h);
void vn_gossip_pump(struct vn_host *h);
vi_time vn_gossip_deadline(const struct vn_host *h);
void vn_gossip_summary(struct vn_host *h, const uint8_t *data, size_t len);
/* Asks a member for its latest summary. */
void vn_gossip_refresh(struct vn_host *h, const struct vi_id *peer);
void vn_gossip_takes_part(struct vn_host *h); /* its environments may have changed */
bool vn_alive(const struct vn_host *h, const struct vi_id *id);

/* ---- violin_policy.c ---- */

void vn_policy_open(struct vn_host *h);
void vn_policy_tick(struct vn_host *h);
bool vn_policy_pump(struct vn_host *h); /* did it do anything? */
int vn_policy_probed(struct vn_host *h, const struct vi_id *from, const uint8_t *body, size_t len,
                     uint8_t *out);
void vn_policy_domain_load(struct vn_host *h, struct federation_summary *out);
bool vn_policy_next_peer(void *host, vi_time now, size_t *pos, struct place_host *out);
/* As `h` knows it. False: it doesn't. */
bool vn_policy_load_of(struct vn_host *h, const struct vi_id *host, struct policy_load *out);

/* ---- violin_place.c ---- */

/* For struct pw_placer, with the `struct violin` as `arg`. */
bool vn_place(void *arg, unsigned env, unsigned host[PW_GUESTS]);

/* ---- violin_turns.c ---- */

void vn_turns_open(struct vn_host *h);
bool vn_takes_turns(const struct violin *v, unsigned env);
/* A new environment's time has come, or its nodes are made. */
void vn_turns_order(struct violin *v, unsigned env, bool is_made);
/* Returns the number of hosts that it has filled in: 0 while the environment must wait. */
unsigned vn_turns_place(struct violin *v, unsigned env, unsigned host[PW_GUESTS]);
/* Sends a job's saved nodes to those hosts, and brings these into the order of the nodes. Returns
 * whether all are there. */
bool vn_turns_send_nodes(struct violin *v, unsigned env, unsigned host[PW_GUESTS]);
void vn_turns_evaluated(struct vn_host *h);
void vn_turns_message(struct vn_host *h, const struct vi_id *from, const uint8_t *data, size_t len);
void vn_turns_stayed(struct vn_host *h, const struct vi_id *env);
bool vn_turns_pump(struct vn_host *h); /* did it do anything? */

/* ---- violin_skip.c ---- */

/* If the peers are quiet, lets the guests' world go on alone, but not as far as `until`. */
void vn_skip(struct violin *v, vi_time until);

/* ---- violin_moves.c ---- */

void vn_moves_configure(struct simhost *sim, struct envmove_config *c);
void vn_moves_effect(struct simhost *sim, const struct envmove_effect *fx);
void vn_moves_trial(struct simhost *sim, const struct envmove_effect *fx,
                    struct envmove_event *answer);
/* Can a guest of that environment migrate between these domains? */
bool vn_can_run(const struct violin *v, unsigned env, unsigned from, unsigned to);
unsigned vn_lends(const struct violin *v, unsigned domain); /* guests, to each other domain */
/* Another domain has refused to make the job whose turn had come. */
void vn_turns_refused(struct violin *v, unsigned env);
void vn_moves_evaluated(struct vn_host *h);
int vn_moves_order(struct vn_host *h, unsigned env, unsigned domain);

/* ---- violin_rules.c ---- */

void vn_rules_open(struct violin *v);
void vn_rules_snapshot(struct vn_host *h, struct policy_snapshot *s);
void vn_rules_talks(struct vn_host *h, struct policy_snapshot *s);
const struct policy_rules *vn_rules_all(void *arg);
bool vn_rules_refuse(struct vn_host *h, const struct handover_guest *g, char why[POLICY_RULE_TEXT]);
void vn_rules_came(struct vn_host *h, const struct handover_guest *g, const struct vi_id *from);
int vn_rules_moves(struct vn_host *h, const struct vi_id *from, const uint8_t *body, size_t len,
                   uint8_t *out);

/* ---- violin_handover.c ---- */

int vn_handover_describe(struct simhost *sim, unsigned guest, struct handover_guest *offer);
int vn_handover_admit(struct simhost *sim, const struct handover_view *v,
                      struct handover_event *answer, char why[HANDOVER_WHY]);
bool vn_handover_effect(struct simhost *sim, const struct handover_effect *fx);

/* ---- violin_hv.c: streams that take as long as policy_world says ---- */

void vn_hv_created(struct violin *v, unsigned env);
void vn_hv_ended(struct violin *v, unsigned env);
/* Tells the turns' core of a host that its guests have changed, and has them measured. */
void vn_hv_changed(struct violin *v, unsigned host);
/* Tells the same to all hosts of a job. */
void vn_hv_job_changed(struct violin *v, unsigned env);
/* Returns whether the guest has no domain that runs. */
bool vn_is_saved(const struct pw_guest *g);
void vn_hv_suspend(struct vn_host *h, const struct handover_effect *fx);
void vn_hv_restore(struct vn_host *h, const struct handover_effect *fx);
void vn_hv_end_stream(struct violin *v, const struct vi_id *id);
void vn_hv_streams(struct violin *v); /* those that are through are told of */
int vn_hv_operate(const struct simjob *job, struct handover_event *answer);

#endif
