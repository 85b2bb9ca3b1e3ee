/* Keeps a copy of this host from disturbing it: another machine with the same keys. twin.h finds
 * out which of the two is the copy.
 *
 * A host that starts at another address than last time first asks at the old one, and says nothing
 * else meanwhile. So a copy is usually found before anybody else hears of it. If both have spoken
 * to the domain, each sees statements with its own signature that it never made, and asks at their
 * address.
 *
 * The copy is silent from then on: its mesh sends nothing, and no guest is started. It writes
 * `copy-of` into its state folder, so that it remains silent, and starts again. The original starts
 * again if the copy has spoken, because other hosts may have taken the copy's word for its own;
 * then they take its new one. */
#include "peer/daemon/net/internal.h"

#include <errno.h>
#include <poll.h>
#include <stdio.h>
#include <string.h>
#include <unistd.h>

#include "gossip/member_meta.h"
#include "peer/base/err.h"
#include "peer/base/file.h"
#include "peer/base/log.h"
#include "peer/base/version.h"

#define FILE_NAME  "copy-of"
#define ASK_EVERY  (10 * VI_SEC) /* a copy tells the original that it is there */
#define TOLD_FOR   (25 * VI_SEC)
#define REPAIR_IN  (500 * VI_MSEC)    /* the copy needs a moment to be silent */
#define COUNTER_UP ((int64_t)VI_HOUR) /* by more than the clocks may differ */
/* So many foreign statements within a minute are no leftovers of earlier runs. Still they are no
 * proof: another member may have kept them. */
#define FOREIGN_MOST 5

static void on_send(void *arg, const struct mesh_addr *to, const uint8_t data[TWIN_DATAGRAM])
{
    const struct daemon *d = arg;
    if (uplink_send(d->net->udp.control, to, data, TWIN_DATAGRAM))
        vi_log(VI_LOG_DEBUG, "net", "a question to this host's old address can't be sent");
}

static void write_copy_of(struct daemon *d)
{
    char text[MESH_ADDR_TEXT + 1], why[300];

    snprintf(text, sizeof text, "%s\n", ADDR_TEXT_OF(&d->net->twins.original));
    if (identity_write_file(d->cfg.state_dir, FILE_NAME, text, strlen(text), why, sizeof why))
        daemon_warn(d, WARN_STORE, "%s", why);
    else
        d->net->twins.written = true;
}

static void read_copy_of(struct daemon *d)
{
    char text[MESH_ADDR_TEXT + 1] = "";
    size_t len;
    int err = identity_read_file(d->cfg.state_dir, FILE_NAME, text, sizeof text - 1, &len);
    if (err == VI_ENOTFOUND)
        return;
    text[strcspn(text, "\r\n")] = 0;
    d->net->twins.copy = d->net->twins.written = true; /* also if the address can't be read */
    (void)mesh_addr_parse(&d->net->twins.original, text);
}

/* ---- before this host speaks ---- */

static void read_some(struct daemon *d)
{
    uint8_t b[TWIN_DATAGRAM + 1];
    struct sockaddr_storage ss;
    socklen_t len = sizeof ss;
    ssize_t n;
    while ((n = recvfrom(d->net->udp.control, b, sizeof b, MSG_DONTWAIT, (struct sockaddr *)&ss,
                         &len)) >= 0) {
        struct mesh_addr from;
        netaddr_from_sockaddr(&from, &ss);
        if (n && b[0] == TWIN_PACKET)
            (void)twin_datagram(&d->net->twins.t, daemon_now(), &from, b, (size_t)n);
        len = sizeof ss;
    }
}

/* Asks at the address of the last start, for less than a second. */
static void ask_first(struct daemon *d, const struct mesh_addr *before)
{
    struct twin *t = &d->net->twins.t;
    vi_time end = daemon_now() + (TWIN_TRIES + 1) * TWIN_EVERY, now;
    twin_ask(t, daemon_now(), before);
    while (!t->heard && (now = daemon_now()) < end) {
        struct pollfd p = {.fd = d->net->udp.control, .events = POLLIN};
        vi_time next = twin_deadline(t) < end ? twin_deadline(t) : end;
        twin_tick(t, now);
        (void)poll(&p, 1, next > now ? (int)((next - now) / VI_MSEC + 1) : 0);
        read_some(d);
    }
}

void net_twins_open(struct daemon *d)
{
    struct net_twins *x = &d->net->twins;
    struct mesh_addr before;
    twin_init(&x->t, d->me.x_sk, &d->rng);
    x->t.arg = d;
    x->t.send = on_send;
    x->t.me.fresh = true;
    net_home_open(d, &before, &x->t.me.since);
    read_copy_of(d);
    if (!x->copy && before.family && !net_is_here(d, &before)) {
        x->before = before;
        ask_first(d, &before);
    }
    if (x->t.heard && twin_compare(&x->t.me, &x->t.other) > 0) {
        x->copy = true;
        x->original = x->t.other_at;
        write_copy_of(d);
    }
    x->t.me.copy = x->copy;
}

/* ---- once both are known ---- */

/* Ends this process without a good-bye, which would be believed of the other one. The supervisor
 * starts it again. */
static void start_again(struct daemon *d)
{
    mesh_io_mute(d->mesh);
    daemon_stop(d, 1);
}

/* Ends all sessions, too: with their keys the guests' frames would still be sent. */
static void fall_silent(struct daemon *d)
{
    struct net_twins *x = &d->net->twins;
    struct mesh_peer_info p;
    x->copy = x->t.me.copy = true;
    x->t.me.spoke = false; /* the original knows it by now, and needs to start again only once */
    mesh_io_mute(d->mesh);
    for (size_t pos = 0; mesh_peer_next(mesh_io_core(d->mesh), &pos, &p); pos = 0)
        mesh_io_forget(d->mesh, &p.id);
    daemon_tell(d, EVENT_OF_COPY, d->me.name,
                "this host is a copy of %s at %s, and is silent from now on", d->me.name,
                ADDR_TEXT_OF(&x->original));
}

static void judge_which_is_copy(struct daemon *d)
{
    struct net_twins *x = &d->net->twins;
    if (twin_compare(&x->t.me, &x->t.other) > 0) {
        x->original = x->t.other_at;
        if (!x->copy)
            fall_silent(d);
        if (x->written)
            return;
        write_copy_of(d); /* if the disk is full, the original's next answer is the next attempt */
        if (x->written)
            start_again(d);
    } else if (x->copy && x->t.other.copy) { /* the original has gone, and only copies are left */
        if (unlink(PATH_OF("%s/%s", d->cfg.state_dir, FILE_NAME)) == 0 || errno == ENOENT)
            start_again(d);
    } else if (x->t.other.spoke && !x->repair_at)
        x->repair_at = daemon_now() + REPAIR_IN;
}

void net_twin_heard(void *arg, const struct mesh_addr *from, const uint8_t *data, size_t len)
{
    struct daemon *d = arg;
    if (!d->stopping && twin_datagram(&d->net->twins.t, daemon_now(), from, data, len))
        judge_which_is_copy(d);
}

void net_twins_foreign(struct daemon *d, const struct gossip_effect *fx)
{
    struct net_twins *x = &d->net->twins;
    struct mesh_addr at;
    net_gossip_addr(&at, &fx->addr);
    if (!at.family || net_is_here(d, &at))
        return; /* a statement of an earlier run */
    twin_ask(&x->t, daemon_now(), &at);
    twin_tick(&x->t, daemon_now());
    if (daemon_now() - x->foreign_since > VI_MIN || !mesh_addr_equal(&x->foreign_at, &at)) {
        x->foreign_since = daemon_now();
        x->foreign = 0;
    }
    x->foreign_at = at;
    x->foreign++;
}

void net_twins_spoke(struct daemon *d)
{
    d->net->twins.t.me.spoke = !d->net->twins.copy;
}

/* ---- what the operators of the domain should know ---- */

/* Puts the address of a copy into this host's statement, or its version if there is no copy. */
static void tell_all(struct daemon *d, const struct mesh_addr *copy)
{
    struct gossip_event ev = {.kind = GOSSIP_EV_SET_SELF};
    struct gossip_addr a = {0};
    struct gossip_member me;
    uint8_t meta[GOSSIP_META_MAX];
    size_t pos = 0;
    if (copy->family)
        net_gossip_encode_addr(&a, copy);
    if (!gossip_member_next(d->gossip, &pos, &me) || me.meta_len < REPRESENTATIVE_META)
        return;
    memcpy(meta, me.meta, REPRESENTATIVE_META);
    ev.self.meta = meta;
    ev.self.meta_len =
        a.len ? member_meta_put_copy(meta, &a) : member_meta_put_version(meta, violin_version());
    if (ev.self.meta_len != me.meta_len || memcmp(meta, me.meta, ev.self.meta_len) != 0)
        (void)gossip_step(d->gossip, daemon_now(), &ev);
}

static bool copy_of_member(const struct gossip_member *m, struct mesh_addr *at)
{
    struct gossip_addr a;
    if (m->state != GOSSIP_ALIVE || !member_meta_copy(m, &a))
        return false;
    net_gossip_addr(at, &a);
    return at->family != 0;
}

static void warn_of_others(struct daemon *d)
{
    struct gossip_member m;
    struct mesh_addr at;
    size_t pos = 0;
    while (gossip_member_next(d->gossip, &pos, &m))
        if (copy_of_member(&m, &at)) {
            daemon_warn(d, WARN_COPY,
                        "the machine at %s is a copy of %s, with the same keys, and stays silent. "
                        "Make it a host of its own: `violin join --new TOKEN` there",
                        ADDR_TEXT_OF(&at), m.name);
            return;
        }
    daemon_warn(d, WARN_COPY, NULL);
}

static void warn_of_twin(struct daemon *d, vi_time now)
{
    struct net_twins *x = &d->net->twins;
    static const struct mesh_addr none;
    if (x->copy) {
        daemon_warn(
            d, WARN_COPY,
            "this host is a copy of %s at %s, with the same keys, and stays silent. Make it "
            "a host of its own: `systemctl stop violin`, then `violin join --new TOKEN` "
            "with a token of `violin invite` there",
            d->me.name, ADDR_TEXT_OF(&x->original));
        return;
    }
    if (x->foreign >= FOREIGN_MOST && !x->t.heard && now - x->foreign_since < 2 * VI_MIN) {
        /* A NAT may be between the two. */
        daemon_warn(d, WARN_COPY,
                    "a machine at %s seems to have the keys of this host, but doesn't answer: stop "
                    "violin on the one that is the copy, and use `violin join --new TOKEN` there",
                    ADDR_TEXT_OF(&x->foreign_at));
        return;
    }
    tell_all(d, x->t.heard && now - x->t.heard < TOLD_FOR ? &x->t.other_at : &none);
    warn_of_others(d);
}

/* ---- the turn ---- */

static void look_at_self(struct net_twins *x, const struct gossip *g, vi_time now)
{
    if (gossip_alive(g) < 2)
        x->met = 0;
    else if (!x->met)
        x->met = now;
    x->t.me.settled = x->met && now - x->met > TWIN_SETTLED;
    x->t.me.fresh = !x->met || now - x->met < TWIN_FRESH;
}

void net_twins_turn(struct daemon *d, vi_time now)
{
    struct net_twins *x = &d->net->twins;
    twin_tick(&x->t, now);
    if (x->repair_at && now >= x->repair_at && !d->stopping) {
        /* Other hosts may have heard greater numbers from the copy. */
        daemon_keep_number(d, "switch-counter", vi_clock_wall() + COUNTER_UP);
        daemon_tell(d, EVENT_OF_COPY, d->me.name,
                    "a copy of this host has spoken in its name: this process "
                    "starts again, so that all hear the original");
        start_again(d);
        x->repair_at = 0;
    }
    if (now < x->next || d->stopping)
        return;
    x->next = now + VI_SEC;
    look_at_self(x, d->gossip, now);
    if (x->copy && x->original.family && now >= x->next_ask) {
        x->next_ask = now + ASK_EVERY;
        twin_ask(&x->t, now, &x->original);
    }
    /* The original may have been off when this machine started, and no member is there that would
     * show the one's statements to the other. */
    if (!x->copy && x->before.family && gossip_alive(d->gossip) < 2 && now >= x->next_ask) {
        x->next_ask = now + ASK_EVERY;
        twin_ask(&x->t, now, &x->before);
    }
    warn_of_twin(d, now);
}

vi_time net_twins_deadline(const struct daemon *d)
{
    const struct net_twins *x = &d->net->twins;
    vi_time t = twin_deadline(&x->t);
    return x->repair_at && x->repair_at < t ? x->repair_at : t;
}

bool net_is_copy(const struct daemon *d)
{
    return d->net->twins.copy;
}
