/* `violin join TOKEN`: makes this host's keys, and asks the inviter for a certificate.
 *
 * The token names seeds. Each is asked in turn, with one admission handshake over UDP, until one
 * answers. Nothing is written to the state folder before the certificate has come. If the folder
 * has keys from an earlier membership whose `cert` was removed or has run out, they are used again,
 * and the host stays the same peer. */
#include <errno.h>
#include <fcntl.h>
#include <netdb.h>
#include <poll.h>
#include <stdio.h>
#include <string.h>
#include <sys/socket.h>
#include <time.h>
#include <unistd.h>

#include "peer/base/fail.h"
#include "peer/common/keys/keys.h"
#include "overlay/overlay.h"
#include "peer/base/text.h"
#include "peer/client/setup/internal.h"

#define TRY_FOR   (20 * VI_SEC) /* for the last address of each seed */
#define TRY_OTHER (7 * VI_SEC)  /* for each address before it */
#define ADDRESSES 8             /* of a seed's name; further ones are ignored */

struct joining {
    struct mesh *mesh;
    int fd;
    bool answered;
    bool no_way; /* this host has no route to the address */
    int err;
    struct join_answer answer;
};

/* What is valid for the inviter may not be by this host's clock. */
static void blame_clock(const char *what, const char *otherwise, char *why, size_t cap)
{
    snprintf(why, cap,
             "%s by this host's clock, which says %s: correct the clock (`timedatectl set-ntp "
             "true`), or if it is right, %s",
             what, LOCAL_TIME_OF(vi_clock_wall() / VI_SEC, "%F %R %Z"), otherwise);
}

/* Sends what the handshake wants to send, and keeps the answer. */
static void perform(struct joining *j)
{
    const struct mesh_effect *fx;
    while ((fx = mesh_effect(j->mesh))) {
        struct sockaddr_storage to;
        socklen_t len;
        if (fx->kind == MESH_FX_DATAGRAM) {
            len = netaddr_to_sockaddr(&fx->addr, &to);
            j->no_way = sendto(j->fd, fx->data, fx->len, 0, (struct sockaddr *)&to, len) < 0 &&
                        errno == ENETUNREACH;
        } else if (fx->kind == MESH_FX_ADMISSION_ANSWER) {
            j->answered = true;
            j->err = fx->err;
            if (!j->err)
                j->err = join_answer_decode(&j->answer, fx->data, fx->len);
        }
    }
}

static void receive(struct joining *j)
{
    uint8_t buf[2048];
    struct sockaddr_storage from;
    socklen_t len = sizeof from;
    ssize_t n;
    while ((n = recvfrom(j->fd, buf, sizeof buf, MSG_DONTWAIT, (struct sockaddr *)&from, &len)) >
           0) {
        struct mesh_event ev = {.kind = MESH_EV_DATAGRAM};
        netaddr_from_sockaddr(&ev.datagram.from, &from);
        ev.datagram.data = buf;
        ev.datagram.len = (size_t)n;
        mesh_step(j->mesh, vi_clock_boottime(), &ev);
        perform(j);
        len = sizeof from;
    }
}

/* Runs the handshake until there is an answer or the time is over. others: there are other
 * addresses, so one without a route isn't worth waiting for. */
static void run(struct joining *j, vi_time until, bool others)
{
    struct mesh_event tick = {.kind = MESH_EV_TICK};
    while (!j->answered && !(others && j->no_way) && vi_clock_boottime() < until) {
        vi_time now = vi_clock_boottime(), next = mesh_deadline(j->mesh);
        struct pollfd p = {.fd = j->fd, .events = POLLIN};
        next = vi_earlier(next, until);
        if (next > now)
            (void)poll(&p, 1, (int)((next - now) / VI_MSEC + 1));
        receive(j);
        if (mesh_deadline(j->mesh) <= vi_clock_boottime()) {
            mesh_step(j->mesh, vi_clock_boottime(), &tick);
            perform(j);
        }
    }
    if (!j->answered)
        j->err = VI_ETIMEDOUT;
}

static int ask_at(struct identity *me, const struct token *t, const struct seed *seed,
                  const struct mesh_addr *to, bool others, struct join_answer *answer, char *why,
                  size_t cap)
{
    struct mesh_trust trust = {0};
    struct mesh_config cfg = {.trust = &trust, .trusts = 1};
    struct mesh_event ev = {.kind = MESH_EV_JOIN, .join = {.addr = *to}};
    struct join_request req = {.token = t->id};
    struct joining j = {.fd = -1};
    struct vi_rng rng;
    uint8_t bytes[JOIN_MAX];
    size_t len;
    int err;
    j.fd = socket(to->family == 6 ? AF_INET6 : AF_INET, SOCK_DGRAM | SOCK_CLOEXEC, 0);
    if (j.fd < 0)
        return vi_fail(VI_EIO, why, cap, "%s: %s", seed->addr, strerror(errno));
    memcpy(trust.domain, t->domain, sizeof trust.domain);
    memcpy(trust.authority, t->authority, sizeof trust.authority);
    memcpy(cfg.secret, me->x_sk, sizeof cfg.secret);
    cfg.wall_minus_now = vi_clock_wall() - vi_clock_boottime();
    vi_rng_seed_from_kernel(&rng);
    memcpy(req.ed, me->ed_pk, 32);
    memcpy(req.x, me->x_pk, 32);
    memcpy(req.host, me->cert.host, sizeof req.host);
    err = join_request_encode(&req, me->ed_sk, bytes, sizeof bytes, &len);
    j.mesh = err ? NULL : mesh_new(&cfg, &rng, vi_clock_boottime());
    if (!j.mesh) {
        err = vi_fail(VI_ENOMEM, why, cap, "out of memory");
        goto out;
    }
    cert_peer_id(&ev.join.peer, seed->ed);
    ev.join.x = seed->x;
    ev.join.token = t->id;
    ev.join.psk = t->secret;
    ev.join.trust = &trust;
    ev.join.request = bytes;
    ev.join.len = len;
    err = mesh_step(j.mesh, vi_clock_boottime(), &ev);
    perform(&j);
    if (!err)
        run(&j, vi_clock_boottime() + (others ? TRY_OTHER : TRY_FOR), others);
    err = err ? err : j.err;
    if (err == VI_ETIMEDOUT)
        snprintf(
            why, cap,
            "%s does not answer. Check that its peer runs, that the address is right, that UDP "
            "passes, and that the token has neither expired nor been used up",
            seed->addr);
    else if (err == VI_EEXPIRED)
        blame_clock("the inviter's certificate isn't valid", "see `violin status` there", why, cap);
    else if (err)
        snprintf(why, cap, "%s: %s", seed->addr, vi_strerror(err));
    *answer = j.answer;
out:
    mesh_free(j.mesh);
    close(j.fd);
    return err;
}

/* Tries all addresses that the seed's name has, until one answers. */
static int ask_seed(struct identity *me, const struct token *t, const struct seed *seed,
                    struct join_answer *answer, char *why, size_t cap)
{
    struct mesh_addr a[ADDRESSES];
    int n = netaddr_lookup(a, ADDRESSES, seed->addr, why, cap), err = n;
    for (int i = 0; i < n; i++) {
        err = ask_at(me, t, seed, &a[i], i + 1 < n, answer, why, cap);
        if (err != VI_ETIMEDOUT && err != VI_EIO)
            break;
    }
    return err;
}

/* The certificate must be issued by the token's domain, and for this host's keys. */
static int accept_answer(struct identity *me, const struct token *t, const struct join_answer *a,
                         char *why, size_t cap)
{
    if (a->err) {
        snprintf(why, cap, "the inviter refuses this host: %s",
                 a->why[0] ? a->why : vi_strerror(a->err));
        return a->err;
    }
    if (cert_verify(&a->cert, t->authority, vi_clock_wall()) == VI_EEXPIRED) {
        blame_clock("the certificate that came isn't valid", "the inviter's", why, cap);
        return VI_EEXPIRED;
    }
    if (cert_verify(&a->cert, t->authority, vi_clock_wall()) || strcmp(a->cert.domain, t->domain) ||
        memcmp(a->cert.ed, me->ed_pk, 32) || memcmp(a->cert.x, me->x_pk, 32))
        return vi_fail(VI_EAUTH, why, cap,
                       "the certificate that came is not valid for this domain and host");
    me->cert = a->cert;
    memcpy(me->authority, t->authority, 32);
    return 0;
}

static int save(const struct setup *s, const struct identity *me, const struct token *t, char *why,
                size_t cap)
{
    char text[TOKEN_SEEDS * SEED_TEXT] = "", line[SEED_TEXT];
    for (unsigned i = 0; i < t->seeds; i++)
        if (!seed_format(&t->seed[i], line))
            vi_text_add(text, sizeof text, "%s\n", line);
    if (identity_write_file(s->state_dir, "seeds", text, strlen(text), why, cap))
        return VI_EIO;
    return identity_save(me, s->state_dir, why, cap);
}

static int check_expiry(const struct token *t)
{
    char why[300];
    if (vi_clock_wall() <= t->expires + CERT_SKEW)
        return 0;
    blame_clock("the token has expired", "ask for a new one (`violin invite`)", why, sizeof why);
    return setup_fail("%s", why);
}

/* Is this host of the token's domain, with a certificate that is out of its time? Then it gets a
 * new one under the name that it has. */
static bool has_lapsed(const struct setup *s, const struct token *t, char name[CERT_NAME_MAX + 1])
{
    struct identity me;
    char why[600];
    bool lapsed = !identity_load(&me, s->state_dir, why, sizeof why) &&
                  !strcmp(me.cert.domain, t->domain) &&
                  cert_verify(&me.cert, t->authority, vi_clock_wall()) == VI_EEXPIRED;
    memcpy(name, me.cert.host, sizeof me.cert.host);
    explicit_bzero(&me, sizeof me);
    return lapsed;
}

/* A member whose acquaintances have all been replaced finds its domain again by these. */
static int add_seeds(const struct setup *s, const struct token *t)
{
    char why[600] = "";
    if (identity_add_seeds(s->state_dir, t->seed, t->seeds, why, sizeof why))
        return setup_fail("%s", why);
    fprintf(stderr, "whenever this host finds no other, it will call %s\n", t->seed[0].addr);
    return 0;
}

int setup_join(const struct setup *s, const char *token, const char *host, bool anew)
{
    struct identity me;
    struct token t;
    struct join_answer answer = {0};
    const char *phrase = "";
    char why[600] = "", name[CERT_NAME_MAX + 1];
    int err;
    if (anew && setup_peer_runs(s->run_dir))
        return setup_fail("the peer runs: stop it first (systemctl stop violin)");
    err = token_decode(&t, token, &phrase);
    if (!anew && !err && has_lapsed(s, &t, name))
        host = name;
    else if (!anew &&
             identity_exists(s->state_dir)) /* the token may be used up or expired by now */
        return setup_again(s, err ? "" : t.domain, host, t.authority) || add_seeds(s, &t);
    if (err) {
        setup_fail("the token can't be read: %s", phrase);
        return 2;
    }
    if (check_expiry(&t))
        return 1;
    err = anew ? VI_ENOTFOUND : identity_load_key(&me, s->state_dir);
    if (err == VI_EIO)
        return setup_fail("%s/key is damaged: remove it to join with new keys", s->state_dir);
    if (err)
        identity_generate(&me);
    else
        fprintf(stderr, "using the keys in %s\n", s->state_dir);
    if (setup_host_name(me.cert.host, host, why, sizeof why) || setup_folder(s, why, sizeof why))
        return setup_fail("%s", why);
    err = VI_ENOTFOUND;
    for (unsigned i = 0; i < t.seeds; i++) {
        fprintf(stderr, "asking %s to admit %s to domain %s …\n", t.seed[i].addr, me.cert.host,
                t.domain);
        err = ask_seed(&me, &t, &t.seed[i], &answer, why, sizeof why);
        if (!err)
            break;
        if (i + 1 < t.seeds)
            fprintf(stderr, "violin: %s\n", why);
    }
    if (!err)
        err = accept_answer(&me, &t, &answer, why, sizeof why);
    if (!err && anew)
        err = setup_put_aside(s, why, sizeof why);
    if (!err)
        err = save(s, &me, &t, why, sizeof why);
    if (err)
        return setup_fail("%s", why);
    if (setup_tell_program(s, &me.cert, true))
        return 0;

    printf("%s is a member of domain %s.\n", me.cert.host, me.cert.domain);
    setup_say_next(s);
    return 0;
}
