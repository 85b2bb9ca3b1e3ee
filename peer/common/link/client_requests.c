/* The peer's implementation of hypervisor.h and client.h over the agent link: each operation is a
 * row of request.c. */
#include <stdio.h>
#include <string.h>

#include "peer/common/link/client_internal.h"

/* ---- the hypervisor ---- */

/* Closes fd, unless it is -1. */
static int ask_hypervisor(struct hypervisor *h, struct agent_request *q, struct call *how, int fd)
{
    struct agent_client *c = (struct agent_client *)h;
    how->remote = true;
    return fd < 0 ? agent_call(c, q, how, -1) : agent_call_with_stream(c, q, how, fd);
}

static int op_host(struct hypervisor *h, hv_host_done *done, void *arg)
{
    struct agent_request q = {.method = AGENT_HOST};
    return ask_hypervisor(h, &q, &(struct call){R_HOST, .cb.host = done, .arg = arg}, -1);
}

static int op_list(struct hypervisor *h, hv_list_done *done, void *arg)
{
    struct agent_request q = {.method = AGENT_LIST};
    return ask_hypervisor(h, &q, &(struct call){R_LIST, .cb.list = done, .arg = arg}, -1);
}

static int op_describe(struct hypervisor *h, uint32_t domid, const struct vi_id *uuid,
                       hv_describe_done *done, void *arg)
{
    struct agent_request q = {.method = AGENT_DESCRIBE, .domid = domid, .uuid = *uuid};
    return ask_hypervisor(h, &q, &(struct call){R_DESCRIBE, .cb.describe = done, .arg = arg}, -1);
}

static int op_can_receive(struct hypervisor *h, const struct hv_description *d, hv_done *done,
                          void *arg)
{
    struct agent_request q = {.method = AGENT_CAN_RECEIVE, .description = *d};
    return ask_hypervisor(h, &q, DONE_CALL(done, arg), -1);
}

static int op_can_create(struct hypervisor *h, const struct hv_description *d, hv_done *done,
                         void *arg)
{
    struct agent_request q = {.method = AGENT_CAN_CREATE, .description = *d};
    return ask_hypervisor(h, &q, DONE_CALL(done, arg), -1);
}

static int op_create(struct hypervisor *h, const struct hv_description *d, hv_restore_done *done,
                     void *arg)
{
    struct agent_request q = {.method = AGENT_CREATE, .description = *d};
    return ask_hypervisor(h, &q, &(struct call){R_RESTORE, .cb.restore = done, .arg = arg}, -1);
}

static int op_restore(struct hypervisor *h, const struct hv_description *d, int fd,
                      hv_restore_done *done, void *arg)
{
    struct agent_request q = {.method = AGENT_RESTORE, .description = *d};
    return ask_hypervisor(h, &q, &(struct call){R_RESTORE, .cb.restore = done, .arg = arg}, fd);
}

static int op_image(struct hypervisor *h, const char *name, hv_image_done *done, void *arg)
{
    struct agent_request q = {.method = AGENT_IMAGE};
    if (!SET_TEXT(q.image, name))
        return VI_EINVAL;
    return ask_hypervisor(h, &q, &(struct call){R_IMAGE, .cb.image = done, .arg = arg}, -1);
}

static int op_file(struct hypervisor *h, uint32_t domid, const struct vi_id *uuid,
                   hv_file_done *done, void *arg)
{
    struct agent_request q = {.method = AGENT_FILE, .domid = domid, .uuid = *uuid};
    return ask_hypervisor(h, &q, &(struct call){R_FILE, .cb.file = done, .arg = arg}, -1);
}

static int op_view(struct hypervisor *h, uint32_t domid, const struct vi_id *uuid,
                   const struct hv_view *view, hv_view_done *done, void *arg)
{
    struct agent_request q = {.method = AGENT_VIEW, .domid = domid, .uuid = *uuid, .view = *view};
    return ask_hypervisor(h, &q, &(struct call){R_VIEW, .cb.view = done, .arg = arg}, -1);
}

static int op_set_memory(struct hypervisor *h, uint32_t domid, const struct vi_id *uuid,
                         uint64_t kb, hv_done *done, void *arg)
{
    struct agent_request q = {.method = AGENT_SET_MEMORY, .domid = domid, .uuid = *uuid, .kb = kb};
    return ask_hypervisor(h, &q, DONE_CALL(done, arg), -1);
}

static int op_set_sched(struct hypervisor *h, uint32_t domid, const struct vi_id *uuid,
                        uint32_t weight, uint32_t cap, hv_done *done, void *arg)
{
    struct agent_request q = {
        .method = AGENT_SET_SCHED, .domid = domid, .uuid = *uuid, .weight = weight, .cap = cap};
    return ask_hypervisor(h, &q, DONE_CALL(done, arg), -1);
}

static int op_set_dom0_weight(struct hypervisor *h, uint32_t weight, hv_done *done, void *arg)
{
    struct agent_request q = {.method = AGENT_DOM0_WEIGHT, .weight = weight};
    return ask_hypervisor(h, &q, DONE_CALL(done, arg), -1);
}

static int op_change(struct hypervisor *h, uint32_t domid, const struct vi_id *uuid,
                     enum hv_setting what, uint64_t value, hv_done *done, void *arg)
{
    struct agent_request q = {
        .method = AGENT_CHANGE, .domid = domid, .uuid = *uuid, .setting = what, .value = value};
    return ask_hypervisor(h, &q, DONE_CALL(done, arg), -1);
}

static int op_suspend(struct hypervisor *h, uint32_t domid, const struct vi_id *uuid, int fd,
                      hv_done *done, void *arg)
{
    struct agent_request q = {.method = AGENT_SUSPEND, .domid = domid, .uuid = *uuid};
    return ask_hypervisor(h, &q, DONE_CALL(done, arg), fd);
}

static int op_steer(struct hypervisor *h, uint32_t domid, const struct vi_id *uuid,
                    enum hv_step step, uint32_t cap, hv_done *done, void *arg)
{
    struct agent_request q = {
        .method = AGENT_STEER, .domid = domid, .uuid = *uuid, .round_step = step, .cap = cap};
    return ask_hypervisor(h, &q, DONE_CALL(done, arg), -1);
}

static int op_unpause(struct hypervisor *h, uint32_t domid, const struct vi_id *uuid, hv_done *done,
                      void *arg)
{
    struct agent_request q = {.method = AGENT_UNPAUSE, .domid = domid, .uuid = *uuid};
    return ask_hypervisor(h, &q, DONE_CALL(done, arg), -1);
}

static int op_pause(struct hypervisor *h, uint32_t domid, const struct vi_id *uuid, hv_done *done,
                    void *arg)
{
    struct agent_request q = {.method = AGENT_PAUSE, .domid = domid, .uuid = *uuid};
    return ask_hypervisor(h, &q, DONE_CALL(done, arg), -1);
}

static int op_resume(struct hypervisor *h, uint32_t domid, const struct vi_id *uuid, hv_done *done,
                     void *arg)
{
    struct agent_request q = {.method = AGENT_RESUME, .domid = domid, .uuid = *uuid};
    return ask_hypervisor(h, &q, DONE_CALL(done, arg), -1);
}

static int op_destroy(struct hypervisor *h, uint32_t domid, const struct vi_id *uuid, hv_done *done,
                      void *arg)
{
    struct agent_request q = {.method = AGENT_DESTROY, .domid = domid, .uuid = *uuid};
    return ask_hypervisor(h, &q, DONE_CALL(done, arg), -1);
}

static int op_shutdown(struct hypervisor *h, uint32_t domid, const struct vi_id *uuid,
                       hv_done *done, void *arg)
{
    struct agent_request q = {.method = AGENT_SHUTDOWN, .domid = domid, .uuid = *uuid};
    return ask_hypervisor(h, &q, DONE_CALL(done, arg), -1);
}

static int op_reboot(struct hypervisor *h, uint32_t domid, const struct vi_id *uuid, hv_done *done,
                     void *arg)
{
    struct agent_request q = {.method = AGENT_REBOOT, .domid = domid, .uuid = *uuid};
    return ask_hypervisor(h, &q, DONE_CALL(done, arg), -1);
}

static int op_attach(struct hypervisor *h, uint32_t domid, const struct vi_id *uuid,
                     const struct vi_id *disk, const char *vdev, hv_done *done, void *arg)
{
    struct agent_request q = {.method = AGENT_ATTACH, .domid = domid, .uuid = *uuid, .disk = *disk};
    if (!SET_TEXT(q.vdev, vdev))
        return VI_EINVAL;
    return ask_hypervisor(h, &q, DONE_CALL(done, arg), -1);
}

static int op_rename(struct hypervisor *h, uint32_t domid, const struct vi_id *uuid,
                     const char *name, hv_done *done, void *arg)
{
    struct agent_request q = {.method = AGENT_RENAME, .domid = domid, .uuid = *uuid};

    _Static_assert(sizeof q.name >= HV_NAME_MAX, "a guest's name fits");
    snprintf(q.name, sizeof q.name, "%s", name);
    return ask_hypervisor(h, &q, DONE_CALL(done, arg), -1);
}

static int op_detach(struct hypervisor *h, uint32_t domid, const struct vi_id *uuid,
                     const struct vi_id *disk, hv_done *done, void *arg)
{
    struct agent_request q = {.method = AGENT_DETACH, .domid = domid, .uuid = *uuid, .disk = *disk};
    return ask_hypervisor(h, &q, DONE_CALL(done, arg), -1);
}

static int op_save(struct hypervisor *h, uint32_t domid, const struct vi_id *uuid, hv_done *done,
                   void *arg)
{
    struct agent_request q = {.method = AGENT_SAVE, .domid = domid, .uuid = *uuid};
    return ask_hypervisor(h, &q, DONE_CALL(done, arg), -1);
}

static int op_restore_saved(struct hypervisor *h, const struct hv_description *d,
                            hv_restore_done *done, void *arg)
{
    struct agent_request q = {.method = AGENT_SAVED_RESTORE, .description = *d};
    return ask_hypervisor(h, &q, &(struct call){R_RESTORE, .cb.restore = done, .arg = arg}, -1);
}

static int op_discard_saved(struct hypervisor *h, const struct vi_id *uuid, hv_done *done,
                            void *arg)
{
    struct agent_request q = {.method = AGENT_SAVED_DISCARD, .uuid = *uuid};
    return ask_hypervisor(h, &q, DONE_CALL(done, arg), -1);
}

static int op_list_saved(struct hypervisor *h, hv_saved_done *done, void *arg)
{
    struct agent_request q = {.method = AGENT_SAVED_LIST};
    return ask_hypervisor(h, &q, &(struct call){R_SAVED, .cb.saved = done, .arg = arg}, -1);
}

static int op_describe_saved(struct hypervisor *h, const struct vi_id *uuid, hv_describe_done *done,
                             void *arg)
{
    struct agent_request q = {.method = AGENT_SAVED_DESCRIBE, .uuid = *uuid};
    return ask_hypervisor(h, &q, &(struct call){R_DESCRIBE, .cb.describe = done, .arg = arg}, -1);
}

static int op_send_saved(struct hypervisor *h, const struct vi_id *uuid, int fd, hv_done *done,
                         void *arg)
{
    struct agent_request q = {.method = AGENT_SAVED_SEND, .uuid = *uuid};
    return ask_hypervisor(h, &q, DONE_CALL(done, arg), fd);
}

static int op_store_saved(struct hypervisor *h, const struct hv_description *d,
                          const struct hv_saved *saved, int fd, hv_done *done, void *arg)
{
    struct agent_request q = {.method = AGENT_SAVED_STORE, .description = *d, .saved = *saved};
    return ask_hypervisor(h, &q, DONE_CALL(done, arg), fd);
}

static int op_own_saved(struct hypervisor *h, const struct vi_id *uuid, hv_done *done, void *arg)
{
    struct agent_request q = {.method = AGENT_SAVED_OWN, .uuid = *uuid};
    return ask_hypervisor(h, &q, DONE_CALL(done, arg), -1);
}

static void op_close(struct hypervisor *h)
{
    h->on_event = NULL;
    agent_cancel_remote((struct agent_client *)h);
}

const struct hypervisor_ops agent_hypervisor_ops = {
    .host = op_host,
    .list = op_list,
    .describe = op_describe,
    .can_receive = op_can_receive,
    .set_memory = op_set_memory,
    .set_sched = op_set_sched,
    .set_dom0_weight = op_set_dom0_weight,
    .change = op_change,
    .suspend = op_suspend,
    .steer = op_steer,
    .restore = op_restore,
    .unpause = op_unpause,
    .pause = op_pause,
    .resume = op_resume,
    .destroy = op_destroy,
    .create = op_create,
    .can_create = op_can_create,
    .shutdown = op_shutdown,
    .reboot = op_reboot,
    .image = op_image,
    .file = op_file,
    .view = op_view,
    .attach = op_attach,
    .detach = op_detach,
    .rename = op_rename,
    .save = op_save,
    .restore_saved = op_restore_saved,
    .discard_saved = op_discard_saved,
    .list_saved = op_list_saved,
    .describe_saved = op_describe_saved,
    .send_saved = op_send_saved,
    .store_saved = op_store_saved,
    .own_saved = op_own_saved,
    .close = op_close,
};

/* ---- environments, the fence, power ---- */

int agent_env_open(struct agent_client *c, const struct vi_id *env, unsigned mtu, unsigned queues,
                   agent_env_done *done, void *arg)
{
    struct agent_request q = {.method = AGENT_ENV_OPEN, .uuid = *env, .mtu = mtu, .queues = queues};
    return agent_call(c, &q, &(struct call){R_ENV, .cb.env = done, .arg = arg}, -1);
}

int agent_env_queue(struct agent_client *c, const struct vi_id *env, agent_queue_done *done,
                    void *arg)
{
    struct agent_request q = {.method = AGENT_ENV_QUEUE, .uuid = *env};
    return agent_call(c, &q, &(struct call){R_QUEUE, .cb.queue = done, .arg = arg, .env = *env},
                      -1);
}

int agent_env_close(struct agent_client *c, const struct vi_id *env, bool remove_bridge,
                    hv_done *done, void *arg)
{
    struct agent_request q = {
        .method = AGENT_ENV_CLOSE, .uuid = *env, .remove_bridge = remove_bridge};
    return agent_call(c, &q, DONE_CALL(done, arg), -1);
}

int agent_env_listen(struct agent_client *c, const struct vi_id *env, const char *iface,
                     agent_queue_done *done, void *arg)
{
    struct agent_request q = {.method = AGENT_ENV_LISTEN, .uuid = *env};
    if (!SET_TEXT(q.iface, iface))
        return VI_EINVAL;
    return agent_call(c, &q, &(struct call){R_QUEUE, .cb.queue = done, .arg = arg, .env = *env},
                      -1);
}

int agent_env_attach(struct agent_client *c, const struct vi_id *env, const char *iface,
                     hv_done *done, void *arg)
{
    struct agent_request q = {.method = AGENT_ENV_ATTACH, .uuid = *env};
    if (!SET_TEXT(q.iface, iface))
        return VI_EINVAL;
    return agent_call(c, &q, DONE_CALL(done, arg), -1);
}

int agent_env_detach(struct agent_client *c, const struct vi_id *env, const char *iface,
                     hv_done *done, void *arg)
{
    struct agent_request q = {.method = AGENT_ENV_DETACH, .uuid = *env};
    if (!SET_TEXT(q.iface, iface))
        return VI_EINVAL;
    return agent_call(c, &q, DONE_CALL(done, arg), -1);
}

int agent_env_bridge(struct agent_client *c, const struct vi_id *env, const struct agent_bridge *b,
                     hv_done *done, void *arg)
{
    struct agent_request q = {.method = AGENT_ENV_BRIDGE, .uuid = *env, .bridge = *b};
    return agent_call(c, &q, DONE_CALL(done, arg), -1);
}

int agent_env_reserve(struct agent_client *c, const struct vi_id *env,
                      const struct agent_reserved *r, hv_done *done, void *arg)
{
    struct agent_request q = {.method = AGENT_ENV_RESERVE, .uuid = *env, .reserved = *r};
    return agent_call(c, &q, DONE_CALL(done, arg), -1);
}

int agent_tell_owners(struct agent_client *c, const struct agent_owners *o, hv_done *done,
                      void *arg)
{
    struct agent_request q = {.method = AGENT_OWNERS, .owners = *o};
    return agent_call(c, &q, DONE_CALL(done, arg), -1);
}

int agent_announce(struct agent_client *c, const struct vi_id *env, const uint8_t mac[6],
                   hv_done *done, void *arg)
{
    struct agent_request q = {.method = AGENT_ANNOUNCE, .uuid = *env};
    memcpy(q.mac, mac, sizeof q.mac);
    return agent_call(c, &q, DONE_CALL(done, arg), -1);
}

int agent_udp_buffers(struct agent_client *c, int fd, hv_done *done, void *arg)
{
    struct agent_request q = {.method = AGENT_UDP_BUFFERS};
    return agent_call(c, &q, DONE_CALL(done, arg), fd);
}

int agent_realtime(struct agent_client *c, pid_t thread, hv_done *done, void *arg)
{
    struct agent_request q = {.method = AGENT_REALTIME, .value = (uint64_t)thread};
    return agent_call(c, &q, DONE_CALL(done, arg), -1);
}

int agent_tcp_buffers(struct agent_client *c, int fd, size_t bytes, hv_done *done, void *arg)
{
    struct agent_request q = {.method = AGENT_TCP_BUFFERS, .value = bytes};
    return agent_call(c, &q, DONE_CALL(done, arg), fd);
}

int agent_facts(struct agent_client *c, agent_facts_done *done, void *arg)
{
    struct agent_request q = {.method = AGENT_FACTS};
    return agent_call(c, &q, &(struct call){R_FACTS, .cb.facts = done, .arg = arg}, -1);
}

int agent_fence(struct agent_client *c, uint64_t life, const struct fence_tenure *t, unsigned n,
                agent_fence_done *done, void *arg)
{
    struct agent_request q = {.method = AGENT_FENCE, .life = life, .n_tenures = n, .list = t};
    if (n > FENCE_TENURES_MAX)
        return VI_EINVAL;
    if (n)
        agent_want_lane(c);
    return agent_call(c, &q, &(struct call){R_FENCE, .cb.fence = done, .arg = arg}, -1);
}

int agent_power_off(struct agent_client *c, hv_done *done, void *arg)
{
    struct agent_request q = {.method = AGENT_POWER_OFF};
    return agent_call(c, &q, DONE_CALL(done, arg), -1);
}

int agent_power_on(struct agent_client *c, const char *host, hv_done *done, void *arg)
{
    struct agent_request q = {.method = AGENT_POWER_ON};
    if (!SET_TEXT(q.host, host))
        return VI_EINVAL;
    return agent_call(c, &q, DONE_CALL(done, arg), -1);
}

int agent_power_card(struct agent_client *c, const char *iface, agent_card_done *done, void *arg)
{
    struct agent_request q = {.method = AGENT_POWER_CARD};
    if (!SET_TEXT(q.iface, iface))
        return VI_EINVAL;
    return agent_call(c, &q, &(struct call){R_CARD, .cb.card = done, .arg = arg}, -1);
}
