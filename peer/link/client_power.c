/* The requests by which hosts sleep and wake. See client.h. */
#include "peer/link/client_internal.h"

static int send_name(struct hv_call *q, const char *name)
{
    vi_write_array(&q->w, 1);
    vi_write_str(&q->w, name);
    return agent_call_send(q, -1);
}

int agent_power_off(struct agent_client *c, hv_done *done, void *arg)
{
    struct hv_call q;
    int err = agent_call_begin(&q, c, R_DONE, "power.off", arg);
    if (err)
        return err;
    q.slot->cb.done = done;
    vi_write_nil(&q.w);
    return agent_call_send(&q, -1);
}

int agent_power_on(struct agent_client *c, const char *host, hv_done *done, void *arg)
{
    struct hv_call q;
    int err = agent_call_begin(&q, c, R_DONE, "power.on", arg);
    if (err)
        return err;
    q.slot->cb.done = done;
    return send_name(&q, host);
}

int agent_power_card(struct agent_client *c, const char *iface, agent_card_done *done, void *arg)
{
    struct hv_call q;
    int err = agent_call_begin(&q, c, R_CARD, "power.card", arg);
    if (err)
        return err;
    q.slot->cb.card = done;
    return send_name(&q, iface);
}

void agent_card_answer(const struct call *k, int err, struct vi_reader *r)
{
    uint8_t mac[6] = {0};
    if (!err)
        vi_read_bytes(r, mac, sizeof mac);
    k->cb.card(k->arg, mac);
}
