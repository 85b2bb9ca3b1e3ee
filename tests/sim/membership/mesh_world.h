/* Mesh cores on virtual time over a network with simulated NATs of every kind, one-way blocks and
 * hosts that die. For tests (cmocka asserts). */
#ifndef TESTS_SIM_MESH_WORLD_H
#define TESTS_SIM_MESH_WORLD_H

#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <cmocka.h>

#include "overlay/session/mesh.h"
#include "overlay/session/mesh_internal.h"

#define WALL     (INT64_C(1700000000) * VI_SEC)
#define NODES    4
#define FLIGHT   4096
#define MAPPINGS 64
#define NAT_LIFE (40 * VI_SEC)

enum nat { NONE, FULL_CONE, RESTRICTED, PORT_RESTRICTED, SYMMETRIC, KINDS };

struct mapping {
    uint16_t port;       /* outside */
    struct mesh_addr to; /* whom it was made for, or who was last spoken to */
    vi_time at;
};

struct node {
    struct mesh *m;
    struct mesh_config cfg;
    struct mesh_trust trust;
    struct vi_id id;
    struct mesh_addr addr, outside; /* own; its NAT's */
    struct mesh_addr second;        /* at another uplink, in a network of its own; or family 0 */
    enum nat nat;
    struct mapping map[MAPPINGS];
    unsigned nmap;
    uint16_t next_port;
    uint8_t x_pk[32];
    unsigned delivered, ups, downs, withdrawn, datas;
    unsigned requests, answers; /* of admission */
    uint32_t admission;         /* newest request */
    int err;                    /* of the newest answer, or why a peer went down */
    enum mesh_down why;
    struct mesh_keys keys;
    uint32_t for_frames[8];         /* the sessions on which its data path may send; 0: none */
    unsigned gaps;                  /* how often it has lost the last of them */
    uint8_t last[MESH_PAYLOAD_MAX]; /* the newest message, request or answer */
    uint8_t data[MESH_INNER_MAX];
    size_t data_len;
};

struct packet {
    vi_time at;
    struct mesh_addr from, to; /* as on the public network */
    size_t len;
    uint8_t data[1600];
};

struct mesh_world {
    vi_time now;
    struct vi_rng rng;
    struct node n[NODES];
    struct packet flight[FLIGHT];
    size_t flying;
    size_t bytes;          /* sent by all, with the headers of UDP and IPv4 */
    unsigned loss, dup;    /* percent */
    vi_time delay, jitter; /* besides 5 to 6 ms */
    /* Sees each datagram that is sent, and says whether it goes on its way. May be NULL. */
    bool (*passes)(const struct node *from, const struct mesh_effect *fx);
    bool blocked[NODES][NODES], dead[NODES];
    bool no_first; /* only second uplinks work */
    uint8_t auth_sk[64];
};
extern struct mesh_world w;

#define R (&w.n[0])
#define A (&w.n[1])
#define B (&w.n[2])
#define S (&w.n[3])

/* Four cores, no sessions, no NATs. */
int mesh_world_up(void **state);
int mesh_world_down(void **state);
void tell_self(struct node *n); /* its addresses, to its own core */
/* Its core begins anew, with what cfg says now. */
void restart(struct node *n);
/* Time goes on: packets arrive, timers run. */
void run(vi_time span);
int step(struct node *n, const struct mesh_event *ev);
/* Takes n's effects: its datagrams go on their way, the rest is counted. */
void drain(struct node *n);
/* A datagram reaches n at once. */
void feed(struct node *n, const struct mesh_addr *from, const uint8_t *data, size_t len);

void connect_to(struct node *a, struct node *b);
int send_text(struct node *a, struct node *b, const char *text);
int send_to(struct node *a, struct node *b); /* "hello" */
struct mesh_path_info path(struct node *a, struct node *b);
bool through(struct node *a, struct node *b, struct node *relay);
bool at(struct node *a, struct node *b, const struct mesh_addr *addr);
/* Both ends talk for so long. */
void talk(struct node *a, struct node *b, vi_time span);
void behind(struct node *n, enum nat kind);
/* A and B behind such NATs, with sessions to R; then they talk to each other. */
void meet_behind(enum nat a, enum nat b);

#endif
