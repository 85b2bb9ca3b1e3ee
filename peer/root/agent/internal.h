/* Shared by the agent's files. */
#ifndef PEER_AGENT_INTERNAL_H
#define PEER_AGENT_INTERNAL_H

#include "peer/root/agent/agent.h"
#include "peer/root/agent/bridges/ports.h"
#include "peer/root/agent/bridges/probe.h"
#include "peer/common/link/request.h"
#include "peer/root/agent/bridges/tap.h"
#include "peer/common/link/fence.h"
#include "peer/common/link/wire.h"
#include "xen/disks/host/host.h"
#include "peer/root/saved/saved.h"

#define AGENT_ENVS_MAX    512                  /* a domain has no more */
#define AGENT_AT_ONCE_MAX (2 * AGENT_OPEN_MAX) /* those of the former daemon may still run */
#define AGENT_STREAMS_MAX 16
#define AGENT_RATE        1000 /* requests per second; short bursts may be as large */
#define AGENT_WHY         256
/* second descriptors (struct agent_hashes) that wait for their copy */
#define AGENT_HASHES_MAX  DISK_COPIES_MAX
#define AGENT_UDP_BUFFER  (4 << 20) /* bytes, for each direction */
#define AGENT_UDP_SOCKETS 16        /* sockets with such buffers that the peer may have */

/* An existing bridge that is declared for an environment: declared.c. */
struct agent_declared {
    char name[AGENT_IFNAME];  /* "": none */
    bool direct;              /* guests that arrive or start are put on it */
    bool ovs;                 /* it is one of Open vSwitch */
    int ovs_bridge, ovs_port; /* indexes of the interfaces that ovs-vsctl has connected */
};

struct agent_env {
    bool used;
    struct vi_id id;
    unsigned mtu;
    int tap_fd;
    char tap[AGENT_IFNAME], bridge[AGENT_IFNAME];
    /* a warning has been logged that its bridge lacks the chain of firewall.h */
    bool unguarded;
    char lan[AGENT_IFNAME]; /* the host's interface in the bridge; "": none */
    int lan_index;
    struct agent_declared declared;
    bool queues; /* the TAP may have several */
    /* What others did to its devices (repair.c): the latest such thing, how often something was put
     * right without a quiet minute in between, and when that was last. 0: never. */
    char meddled[80];
    unsigned mended;
    vi_time mended_at;
    struct agent_probe probe;
    uint64_t filtered; /* a hash of what agent_env_filter() has installed */
};

/* A guest that was seen on an environment's bridge. The peer may touch no others. */
struct agent_guest {
    uint32_t domid;
    struct vi_id uuid;
    uint64_t max_kb;
    uint32_t vcpus;
    char bridges[HV_VIFS_MAX][AGENT_IFNAME]; /* where its network cards belong */
};

/* Guests in a migration, which the peer may finish in any case: unfinished.c. */
struct agent_unfinished {
    unsigned n;
    struct unfinished_guest {
        struct vi_id uuid;
        uint32_t domid;              /* 0: its restore hasn't ended */
        bool restored;               /* else it was suspended */
        const struct agent_job *job; /* that does so now, or NULL */
        vi_time since;               /* that job has ended */
        uint32_t waiting;            /* its domain, if the last list shows that it doesn't run */
    } guest[HV_GUESTS_MAX];
};

/* The second descriptor of a disk's copy. It comes in a message of its own before the request for
 * the copy, since a message carries only one. */
struct agent_hashes {
    int fd; /* -1: free */
    struct vi_id handover, disk;
};

enum agent_taps { AGENT_TAPS_UNTRIED, AGENT_TAPS_GOOD, AGENT_TAPS_BAD };

/* What `violin status` warns of, in the order of importance. */
enum agent_trouble {
    AGENT_TROUBLE_FILTER,  /* the host's packet filter drops guests' packets */
    AGENT_TROUBLE_DEVICES, /* others change the environments' devices */
    AGENT_TROUBLES
};

/* The VLANs of ports, and when they are read again: vlans.c. */
struct agent_vlans {
    struct agent_ports of_linux, of_ovs;
    vi_time next_linux, next_ovs;
};

struct agent_rate {
    double tokens;
    vi_time at;
};

struct agent {
    uv_loop_t loop;
    const struct agent_options *options;
    struct allowed allowed;
    int lock_fd;
    struct link *control, *peer;
    uint32_t generation; /* counts the peer's links; answers for an earlier link are dropped */
    struct hypervisor *hv;
    bool hv_up;
    bool witness_only; /* no hypervisor is wanted */
    char problem[AGENT_WHY];
    struct disks *disks; /* NULL: there are none; no_disks says why */
    char no_disks[AGENT_WHY];
    struct saved_guests *saved; /* NULL: it has no hypervisor, or no folder for them */
    struct agent_hashes hashes[AGENT_HASHES_MAX];
    unsigned next_hashes; /* the slot to reuse if none is free */
    uv_timer_t retry;
    unsigned retry_ms;
    uv_timer_t stop_timer;
    uv_signal_t sigterm, sigint;
    bool stopping;
    struct {
        uv_timer_t timer;
        enum hv_peer peer;
        unsigned silent_ticks;
    } presence;
    uv_timer_t guard;
    unsigned guard_next; /* where agent_env_guard_all() goes on */
    uv_poll_t links;     /* a netlink socket that reports changes of interfaces */
    int links_fd;        /* -1: there is none, and only the timer finds changes */
    bool look_soon;      /* the timer was set because of such a change */
    char troubles[AGENT_TROUBLES][AGENT_WHY]; /* as the peer was told; "": none */
    char amiss[AGENT_WHY];                    /* trouble that may pass by itself */
    vi_time amiss_at;                         /* since when it is so */
    unsigned dropped;                         /* what the packet filter drops: 1 IPv4, 2 IPv6 */
    vi_time dropped_at, probed_at;
    enum agent_taps taps; /* do this kernel's TAPs carry superframes correctly? */
    struct agent_env envs[AGENT_ENVS_MAX];
    struct agent_guest guests[HV_GUESTS_MAX];
    unsigned n_guests;
    struct agent_unfinished unfinished;
    struct agent_vlans vlans;
    struct agent_tenants *tenants; /* of bridges/owners.c; NULL until it is needed */
    unsigned udp_buffers;          /* sockets of this peer that have them */
    /* duplicates of the streams' descriptors, to end a stream with; -1: free */
    int streams[AGENT_STREAMS_MAX];
    unsigned at_once;
    struct agent_rate rate;
    uv_timer_t pace;     /* runs while the rate is used up */
    struct fence *fence; /* NULL until there is a hypervisor */
    unsigned commands;   /* of power.c, that are running */
    uint8_t page[LINK_MESSAGE_MAX];
};

/* A request of the peer that is being carried out. */
struct agent_job {
    struct agent *a;
    uint32_t generation;
    vi_time began;
    int fd;        /* the request's stream, until the operation takes it over */
    int stream;    /* index in `streams`, or -1 */
    bool looked;   /* the guests have been listed for it already */
    bool starting; /* the fence knows that it lets a guest run */
    struct agent_request q;
};

/* serve.c */
/* NULL: the peer may not touch that guest. */
struct agent_guest *agent_guest_known(struct agent *a, uint32_t domid, const struct vi_id *uuid);
/* These tell the peer that has asked, if it is still connected, of a job that goes on: one value,
 * or a list in as many notifications as it needs. The job's result must have the list's count. */
void agent_notify(struct agent_job *j, const char *method, const struct codec *c, const void *body);
void agent_send_pages(struct agent_job *j, const char *method, const struct codec *item,
                      const void *items, unsigned n);
/* Sends a result, or nil if `codec` is NULL, with a descriptor or -1, and ends the job. */
void agent_result(struct agent_job *j, const struct codec *codec, const void *result, int fd);
/* Sends an answer without a result, and ends the job. */
void agent_answer(struct agent_job *j, int err, const char *text);
hv_done agent_done; /* the same as the callback of an operation */
hv_describe_done agent_described;
hv_restore_done agent_built;
/* Takes the job's descriptor for an operation, and keeps a duplicate to end the stream with. */
int agent_take_stream(struct agent_job *j, int *fd);
/* Holds the peer's link while the agent has no room for a request, and else lets it be read. */
void agent_pace(struct agent *a);
void agent_on_request(struct agent *a, const struct link_message *m, int *fd);
void agent_tell(struct agent *a,
                const struct hv_event *e); /* Tells the peer of an event, if there is a peer. */
void agent_end_streams(struct agent *a);
/* Tells the peer that the environment has a new TAP, whose descriptor it must ask for. */
void agent_tell_tap(struct agent *a, const struct vi_id *env);
/* Tells the peer what it should warn of, if that is new. "": there is no such trouble any more. */
void agent_tell_trouble(struct agent *a, enum agent_trouble which, const char *text);
/* Tells a new peer all troubles. */
void agent_tell_troubles(struct agent *a);

/* fence.c. open does nothing if the fence is open, or can't be yet. close pauses its guests. */
void agent_fence_open(struct agent *a);
void agent_fence_close(struct agent *a);
void agent_fence_serve(struct agent_job *j);
void agent_fence_serve_lane(struct agent_job *j);
void agent_fence_end_lane(struct agent *a);
void agent_fence_seen(struct agent *a, const struct hv_guest *guests, unsigned n);
/* For struct hypervisor_libxl_fence. */
bool agent_fence_may_start(void *agent, const struct vi_id *guest);
void agent_fence_started(void *agent, const struct vi_id *guest);
void agent_fence_parked(void *agent, uint32_t domid, bool is_parked);
/* Asked before each operation on a guest. */
bool agent_fence_allows(struct agent_job *j);
void agent_fence_job_ends(const struct agent_job *j);

/* unfinished.c */
void agent_unfinished_load(struct agent *a);
void agent_unfinished_begin(const struct agent_job *j); /* before it suspends or restores */
void agent_unfinished_restored(const struct agent_job *j, uint32_t domid);
void agent_unfinished_job_ends(const struct agent_job *j);
void agent_unfinished_seen(struct agent *a, const struct hv_guest *guests, unsigned n);
/* Does the job finish a migration, by the last list? */
bool agent_unfinished_allows(const struct agent_job *j);

/* allow.c: reads what root allows again. A file with a mistake changes nothing. */
void agent_reload(struct agent *a);

/* witness.c. False: the request needs no hypervisor, and is carried out as on any host. */
bool agent_witness_serve(struct agent_job *j);

/* saved.c. own_folder may be NULL. */
void agent_saved_open(struct agent *a, const char *own_folder);
void agent_saved(struct agent_job *j); /* carries out AGENT_SAVE, or one of AGENT_SAVED_… */

/* power.c */
void agent_power(struct agent_job *j); /* carries out one of AGENT_POWER_… */

/* agent.c. A host without a hypervisor opens its storage only once it has a pool for points. */
void agent_open_for_points(struct agent *a);

/* disks.c */
void agent_disk(struct agent_job *j); /* carries out one of the operations of disks.h */
/* closes the descriptors that wait, after the peer has gone */
void agent_disk_forget(struct agent *a);

/* envs.c. Functions return 0, or a vi_err with a sentence in why. *env is set on success. */
int agent_env_make(struct agent *a, const struct agent_request *q, struct agent_env **env,
                   char *why, size_t why_size);
int agent_env_end(struct agent *a, const struct vi_id *id, bool remove_bridge, char *why,
                  size_t why_size);
/* These concern the host's interface q->iface. listen returns a descriptor that receives beacons
 * there, attach puts it into the environment's bridge, and detach takes it out. */
int agent_lan_listen(struct agent *a, const struct agent_request *q, char *why, size_t why_size);
int agent_lan_attach(struct agent *a, const struct agent_request *q, char *why, size_t why_size);
int agent_lan_detach(struct agent *a, const struct agent_request *q, char *why, size_t why_size);
/* Carries out AGENT_ENV_RESERVE. */
int agent_env_filter(struct agent *a, const struct agent_request *q, char *why, size_t why_size);
struct agent_env *agent_env_find(struct agent *a, const struct vi_id *id);
/* Checks that the host's protection from its guests (firewall.h) is still there, and puts it back
 * if not. */
void agent_env_guard_all(struct agent *a);
/* declared.c */
void agent_declare(struct agent_job *j); /* carries out AGENT_ENV_BRIDGE */
/* Is the guest on a declared bridge? */
bool agent_guest_declared(const struct agent *a, const struct hv_guest *g);
/* Is this environment declared for guests without a network card? */
bool agent_declared_cardless(struct agent *a, const struct vi_id *env);
/* Names the declared bridges that the cards of a guest are put on. */
void agent_declared_choose(struct agent *a, struct hv_description *d);
/* A guest has come: the bridges forget where they saw it. */
void agent_declared_forget(struct agent *a, const struct agent_env *e);
/* Removes the pair of interfaces. e may be NULL, if the environment isn't open. */
void agent_declared_end(struct agent *a, const struct vi_id *id, struct agent_env *e);

/* vlans.c */
/* Reads the ports anew. `done` may be called before this returns. */
void agent_vlans_read(struct agent *a, void (*done)(void *arg), void *arg);
/* Adds the obstacles that the guest's ports had when they were last read. */
void agent_vlans_judge(const struct agent *a, const struct agent_guest *g, struct obstacles *o);
/* The same for a list. *pinned becomes a copy with those obstacles, which the caller frees, or NULL
 * if there are none. Returns 0 or VI_ENOMEM. */
int agent_vlans_pin(struct agent *a, const struct hv_guest *guests, unsigned n,
                    struct hv_guest **pinned);
/* True: the paused guest that the job has built needs certain VLANs, and this answers the job. */
bool agent_vlans_check_built(struct agent_job *j, uint32_t domid, uint64_t kb);
void agent_vlans_end(struct agent *a);

/* repair.c: looks at the environments' bridges, TAPs, LANs and vifs, and puts back what others have
 * changed. */
void agent_repair_all(struct agent *a);
/* How the hypervisor names the host's end of a guest's network card. */
void agent_vif_name(const struct agent *a, const struct agent_guest *g, unsigned vif,
                    char out[AGENT_IFNAME]);
/* probe.c: finds out whether the host's packet filter lets guests' packets pass. agent_probe_end()
 * removes the TAP that this needs in the environment's bridge. */
void agent_probe_all(struct agent *a);
void agent_probe_end(struct agent_env *e);
/* removes the TAPs; the bridges stay, because guests are in them */
void agent_env_end_all(struct agent *a);

#endif
