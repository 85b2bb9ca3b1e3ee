/* Owners' consoles. A ticket opens one only for the key that got it, and only while its grant
 * holds. */
#include "peer/daemon/owners/internal.h"

#include <string.h>

#define JOIN_WITHIN (30 * VI_SEC)

/* NULL: the call has its error. */
static struct owner_console *free_place(struct owner_request *q)
{
    struct owner_console *all = q->d->owners->console, *found = NULL;
    unsigned own = 0;

    for (struct owner_console *c = all; c < all + OWNER_CONSOLES; c++) {
        own += vi_id_equal(&c->is.env, &q->is.env);
        if (vi_id_is_zero(&c->is.env))
            found = c;
    }
    if (found && own < OWNER_CONSOLES_EACH)
        return found;

    rpc_error(q->call, VI_EFULL,
              "too many consoles are open: an environment has at most %d, and "
              "all owners on this host %d",
              OWNER_CONSOLES_EACH, OWNER_CONSOLES);
    return NULL;
}

static void on_ticket(void *arg, int err, const void *bytes, size_t len)
{
    struct owner_request *q = arg;
    struct owner_console *c;
    struct vi_reader result;
    struct vi_id ticket;
    char text[VI_ID_TEXT];

    vi_reader_init(&result, bytes, len);
    if (!err)
        err = vi_id_parse(&ticket, vi_field_text(result, "ticket", text, sizeof text));
    if (owner_failed(q, err) || !(c = free_place(q)))
        return;

    *c = (struct owner_console){q->is, ticket, q->host, daemon_now() + JOIN_WITHIN, ""};
    memcpy(c->guest, q->name, sizeof c->guest);
    rpc_pass(q->call, bytes, len);
}

static void ask_for_ticket(struct owner_request *q)
{
    if (free_place(q))
        owner_call_host(q, "guest.console",
                        PARAMS(P_UUID("guest", &q->guest), P_NUMBER("position", q->position)),
                        on_ticket);
}

void owner_do_console(struct daemon *d, struct rpc_call *call)
{
    struct owner_request *q = owner_request_new(d, call);
    if (!q)
        return;
    q->position = rpc_number(call, "position");

    owner_find_guest(q, ask_for_ticket);
}

void owner_do_join(struct daemon *d, struct rpc_call *call)
{
    struct owner_console *all = d->owners->console;

    for (struct owner_console *c = all; c < all + OWNER_CONSOLES; c++)
        if (c->join_until && !memcmp(&c->is, rpc_session(call), sizeof c->is) &&
            vi_field_is(rpc_params(call), "ticket", ID_TEXT_OF(&c->ticket))) {
            c->join_until = 0;
            remote_tunnel_join(d, call, &c->host, &c->ticket);
            return;
        }
    rpc_error(call, VI_EAUTH, "you have no such ticket");
}

void owner_consoles_turn(struct daemon *d, vi_time now)
{
    struct owner_console *all = d->owners->console;

    for (struct owner_console *c = all; c < all + OWNER_CONSOLES; c++) {
        if (vi_id_is_zero(&c->is.env) || now < c->join_until)
            continue;

        if (!envs_if_granted(owner_env(d, &c->is, true), c->guest))
            remote_tunnel_cut(d, &c->ticket);
        if (!remote_tunnel_is_joined(d, &c->ticket))
            *c = (struct owner_console){0};
    }
}
