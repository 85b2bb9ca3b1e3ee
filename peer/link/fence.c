/* The request `fence` on the agent link. See fence.h. */
#include "peer/link/client_internal.h"

void link_write_tenure(struct vi_writer *w, const struct fence_tenure *t)
{
    vi_write_array(w, 3);
    vi_write_id(w, &t->guest);
    vi_write_int(w, t->until);
    vi_write_int(w, t->reset_by);
}

void link_read_tenure(struct vi_reader *r, struct fence_tenure *t)
{
    bool whole = vi_read_array(r, 3) == 3;
    vi_read_id(r, &t->guest);
    t->until = vi_read_int(r, 0, VI_NEVER);
    t->reset_by = vi_read_int(r, 0, VI_NEVER);
    if (!whole)
        r->err = VI_EPROTO;
}

int agent_fence(struct agent_client *c, uint64_t life, const struct fence_tenure *t, unsigned n,
                agent_fence_done *done, void *arg)
{
    struct hv_call q;
    int err = n > FENCE_TENURES_MAX ? VI_EINVAL : agent_call_begin(&q, c, R_FENCE, "fence", arg);
    if (err)
        return err;
    q.slot->cb.fence = done;
    vi_write_array(&q.w, 2);
    vi_write_uint(&q.w, life);
    vi_write_array(&q.w, n);
    for (unsigned i = 0; i < n; i++)
        link_write_tenure(&q.w, &t[i]);
    return agent_call_send(&q, -1);
}

void agent_fence_answer(const struct call *k, int err, struct vi_reader *r)
{
    struct fence_facts f = {.watchdog = false};
    if (!err) {
        vi_read_array(r, 3);
        f.watchdog = vi_read_bool(r);
        vi_read_cstr(r, f.why, sizeof f.why);
        f.orphans = (unsigned)vi_read_uint(r, UINT16_MAX);
        err = r->err ? VI_EPROTO : 0;
    }
    k->cb.fence(k->arg, err, &f);
}
