/* See reach.h. */
#include "peer/client/commands/console/reach.h"

#include <fcntl.h>
#include <string.h>

#include "peer/base/err.h"
#include "peer/base/text.h"

#define PLACES_MOST 8
#define SOON_S      180

/* A host that lists the guest. Both do while it migrates. */
struct place {
    char host[REACH_TEXT], id[REACH_TEXT], uuid[REACH_TEXT], state[REACH_TEXT];
};

__attribute__((format(printf, 3, 4))) static enum reach_outcome
because(struct reach *r, enum reach_outcome outcome, const char *fmt, ...)
{
    VI_FORMAT_ARGUMENTS(r->why, sizeof r->why, fmt);
    r->status = CLI_FAILED;
    return outcome;
}

static enum reach_outcome failed(struct reach *r, int status)
{
    enum reach_outcome outcome = REACH_REFUSED;
    int code = r->c->code;
    if (status != CLI_FAILED) {
        (void)because(r, REACH_AWAY, "this host's peer doesn't answer");
        r->status = status;
        return REACH_AWAY;
    }

    if (code == VI_EAGAIN || code == VI_ENOTFOUND)
        outcome = REACH_SOON;
    else if (code == VI_ETIMEDOUT || code == VI_EIO || code == VI_ESTATE || code == VI_ECANCELED)
        outcome = REACH_AWAY;
    return because(r, outcome, "%s", r->c->error);
}

/* ---- finding it ---- */

static unsigned read_places(const struct reach *r, const msgpack_object *found, struct place *out)
{
    unsigned n = 0;
    for (const msgpack_object *g = NULL; cli_each(found, &g) && n < PLACES_MOST;) {
        struct place *p = &out[n];
        if (cli_get_text(g, "host", p->host, sizeof p->host) &&
            cli_get_text(g, "host_id", p->id, sizeof p->id) &&
            cli_get_text(g, "uuid", p->uuid, sizeof p->uuid) &&
            cli_get_text(g, "state", p->state, sizeof p->state))
            n += r->uuid[0] || !r->only_on[0] || !strcmp(r->only_on, p->host) ||
                 !strcmp(r->only_on, p->id);
    }
    return n;
}

/* The host that had it last counts most. */
static enum reach_outcome nowhere(struct reach *r, const msgpack_object *missing)
{
    const char *last = r->host[0] ? r->host : r->only_on;
    char host[REACH_TEXT], why[REACH_TEXT];

    for (const msgpack_object *absent = NULL; cli_each(missing, &absent);)
        if (cli_get_text(absent, "host", host, sizeof host) &&
            cli_get_text(absent, "why", why, sizeof why) && (!last[0] || !strcmp(host, last)))
            return because(r, REACH_AWAY, "%s may be on %s, which %s", r->name, host, why);

    if (r->host[0])
        return because(r, REACH_GONE, "%s is no longer on %s", r->name, r->host);
    return because(r, REACH_GONE, "%s has no guest `%s`: `violin guests --all` shows the guests",
                   last[0] ? last : "this domain", r->name);
}

static bool is_ambiguous(struct reach *r, const struct place *p, unsigned n)
{
    bool several = false;
    (void)because(r, REACH_REFUSED, "there is a `%s` on each of", r->name);
    for (unsigned i = 0; i < n; i++) {
        several |= strcmp(p[i].uuid, p[0].uuid) != 0;
        vi_text_add(r->why, sizeof r->why, "%s %s", i ? "," : "", p[i].host);
    }
    vi_text_add(r->why, sizeof r->why, ": choose with `violin --host HOST`, or by its UUID");
    return several;
}

/* ---- opening it ---- */

/* After the answer, the connection carries the guest's bytes. Some may have been read with it. */
static enum reach_outcome join(struct reach *r, const struct place *at, const char *ticket,
                               struct flow *output)
{
    struct cli_client *c = r->c;
    msgpack_object answer;

    cli_disconnect(c);
    c->read_most = sizeof output->bytes;
    int err = cli_call_plain(c, "console.join",
                             CLI_PARAMS(P_TEXT("host", at->id), P_TEXT("ticket", ticket)), &answer);
    c->read_most = 0;
    if (err)
        return failed(r, err);

    output->len = c->in_len - c->in_used;
    memcpy(output->bytes, c->in + c->in_used, output->len);
    r->fd = c->fd;
    c->fd = -1;
    (void)fcntl(r->fd, F_SETFL, O_NONBLOCK);
    return REACH_OPEN;
}

static enum reach_outcome open_at(struct reach *r, const struct place *at, struct flow *output)
{
    msgpack_object answer;
    int err;

    if (!strcmp(at->state, "off"))
        return because(r, REACH_OFF, "%s is off on %s: `%sstart %s` starts it", r->name, at->host,
                       r->c->login ? "" : "violin guest ", r->name);
    if (!strcmp(at->state, "starting") || !strcmp(at->state, "arriving"))
        return because(r, REACH_SOON, "%s is %s on %s", r->name, at->state, at->host);

    if (!r->c->login &&
        (err = cli_call_plain(r->c, "host.use", CLI_PARAM("host", at->id), &answer)))
        return failed(r, err);
    const struct cli_param *p =
        CLI_PARAMS(P_TEXT("guest", at->uuid), P_NUMBER_IF(r->position, "position", r->position));
    err = cli_call_plain(r->c, r->method, p, &answer);
    if (err == CLI_FAILED && r->c->code == VI_ETIMEDOUT)
        return because(r, REACH_AWAY, "%s is on %s, which doesn't answer", r->name, at->host);
    if (err)
        return failed(r, err);

    uint64_t position = (uint64_t)cli_get_number(&answer, "position", 0);
    enum reach_outcome outcome = join(r, at, cli_text(&answer, "ticket"), output);
    if (outcome == REACH_OPEN) {
        r->anew = position != r->position;
        r->position = position;
        memcpy(r->host, at->host, sizeof r->host);
    }
    return outcome;
}

static enum reach_outcome find_and_open(struct reach *r, struct flow *output)
{
    enum reach_outcome outcome = REACH_OFF;
    struct place places[PLACES_MOST];
    msgpack_object answer;

    int err =
        cli_call_plain(r->c, "locate", CLI_PARAM("guest", r->uuid[0] ? r->uuid : r->name), &answer);
    if (err)
        return failed(r, err);
    unsigned n = read_places(r, cli_get(&answer, "found"), places);
    if (!n)
        return nowhere(r, cli_get(&answer, "missing"));
    if (is_ambiguous(r, places, n))
        return REACH_REFUSED;

    memcpy(r->uuid, places[0].uuid, sizeof r->uuid);
    for (unsigned i = 0; i < n && outcome != REACH_OPEN && outcome != REACH_REFUSED; i++)
        if (i == 0 || strcmp(places[i].state, "off") != 0)
            outcome = open_at(r, &places[i], output);
    return outcome;
}

enum reach_outcome reach_try(struct reach *r, struct flow *output)
{
    enum reach_outcome outcome = find_and_open(r, output);
    cli_disconnect(r->c);
    return outcome;
}

int reach_open(struct reach *r, struct flow *output)
{
    double until = cli_seconds_now() + SOON_S;
    enum reach_outcome outcome;
    for (unsigned i = 0;
         (outcome = reach_try(r, output)) == REACH_SOON && cli_seconds_now() < until; i++) {
        if (i == 0)
            fprintf(stderr, "%s; waiting for it\n", r->why);
        if (!cli_await_guest(r->c, r->uuid))
            break;
    }

    if (outcome != REACH_OPEN && r->status == CLI_FAILED) /* else the client has said why */
        fprintf(stderr, "violin: %s\n", r->why);
    return outcome == REACH_OPEN ? CLI_OK : r->status;
}

void reach_init(struct reach *r, struct cli_client *c, const char *name, const char *method)
{
    *r = (struct reach){.c = c, .name = name, .method = method, .fd = -1};
    snprintf(r->only_on, sizeof r->only_on, "%s", c->other);
    c->quiet = true;
}
