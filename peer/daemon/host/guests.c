/* Keeps the list of this host's guests up to date by asking the hypervisor for it every second, or
 * less often while it answers slowly. Its events only make the next question come sooner. */
#include "peer/daemon/host/internal.h"

#include <stdlib.h>
#include <string.h>

#include "overlay/overlay.h"
#include "peer/base/fail.h"
#include "peer/base/log.h"
#include "peer/common/doctor/doctor.h"
#include "policy/survive/survive.h"

#define LIST_EVERY (1 * VI_SEC)
/* A dom0 that is short of CPU should not spend it on lists. So the interval is at least so many
 * times what the last list took, up to a limit. */
#define LIST_REST       10
#define LIST_HANGS      (20 * VI_SEC)
#define LIST_EVERY_MOST (12 * VI_SEC)
/* While memory is awaited, each list asks for the next. That must not use up the agent's rate. */
#define LIST_GAP (50 * VI_MSEC)

const struct hv_guest *host_guest_named(const struct daemon *d, const char *name_or_uuid)
{
    struct vi_id id;
    bool is_id = vi_id_parse(&id, name_or_uuid) == 0;
    for (const struct hv_guest *g = host_first(d); g; g = host_next(d, g))
        if (is_id ? vi_id_equal(&g->uuid, &id)
                  : host_guest_is_called(d, name_or_uuid, &g->uuid, g->name))
            return g;
    return NULL;
}

const struct hv_guest *host_guest(const struct daemon *d, const struct vi_id *uuid)
{
    unsigned place = id_index_find(&d->host->guests.by_uuid, uuid);

    return place == ID_INDEX_NONE ? NULL : &d->host->guests.guest[place];
}

void host_index_guests(struct id_index *x, const struct hv_guest *guests, unsigned n)
{
    _Static_assert(HV_GUESTS_MAX <= ID_INDEX_PLACES, "each guest has a place");
    id_index_clear(x);
    for (unsigned i = 0; i < n; i++)
        id_index_put(x, i, &guests[i].uuid);
}

/* A migration carries HANDOVER_DISKS disks at most, so a guest with more stays here. */
static void pin_those_with_many_disks(struct daemon *d)
{
    for (unsigned i = 0; i < d->host->guests.n; i++) {
        struct hv_guest *g = &d->host->guests.guest[i];
        unsigned n = 0;
        for (unsigned k = 0; k < g->n_disks; k++)
            n += g->disks[k].kind == HV_DISK_MOVABLE;
        if (n > HANDOVER_DISKS) {
            obstacles_add(&g->obstacles, NULL, "it has %u writable disks: at most %d can migrate",
                          n, HANDOVER_DISKS);
            hv_guest_judge(g);
        }
    }
}

/* One slow list says nothing, and each evaluation of the policy needs a new one. */
static void rest_after_list(struct daemon *d)
{
    struct host *h = d->host;
    vi_time most = d->cfg.evaluation_period * VI_SEC * 4 / 5;
    vi_time every = vi_rest(daemon_now() - h->look, LIST_REST, LIST_EVERY,
                            most < LIST_EVERY_MOST ? most : LIST_EVERY_MOST);
    h->slow_lists = every > LIST_EVERY ? h->slow_lists + 1 : 0;
    if (h->next_list && h->slow_lists > 2)
        h->next_list = h->look + every;
}

static void on_list(void *arg, int err, const struct hv_guest *guests, unsigned n)
{
    struct daemon *d = arg;
    d->host->listing = false;
    d->host->machine.free_kb = d->host->free_kb;
    if (err == VI_EPROTO)
        daemon_warn(
            d, WARN_HYPERVISOR,
            "the root process's list of guests isn't whole, so Violin goes by an older one");
    else if (d->host->hv_there && err != VI_ETIMEDOUT)
        daemon_warn(d, WARN_HYPERVISOR, NULL);
    if (err)
        return;
    rest_after_list(d);
    if (n > HV_GUESTS_MAX)
        n = HV_GUESTS_MAX;
    d->host->hooks->change(d, guests, n);
    host_ages_note(d, guests, n);
    memcpy(d->host->guests.guest, guests, n * sizeof *guests);
    d->host->guests.n = n;
    host_index_guests(&d->host->guests.by_uuid, guests, n);
    host_saved_listed(d, d->host->guests.guest, n);
    d->host->hooks->pin(d, d->host->guests.guest, n);
    pin_those_with_many_disks(d);
    d->host->guests.known = true;
    d->host->guests.at = daemon_now();
    d->host->guests.asked = d->host->look;
    d->host->guests.dom0_cpu_ns = d->host->dom0_cpu_ns;
    d->host->changes_listed = d->host->changes_asked;
    host_reboots_listed(d);
    d->host->hooks->listed(d);
    host_waiting_turn(d);
}

bool host_dom0_has_all(const struct daemon *d)
{
    return hv_dom0_has_nearly_all(&d->host->machine);
}

static void on_host(void *arg, int err, const struct hv_host *host)
{
    struct daemon *d = arg;
    if (err)
        return;
    d->host->machine = *host;
    d->host->free_kb = host->free_kb;
    if (host_dom0_has_all(d))
        daemon_warn(d, WARN_DOM0, DOCTOR_DOM0 ", so few guests or none fit: " DOCTOR_DOM0_REMEDY);
    else
        daemon_warn(d, WARN_DOM0, NULL);
    if (!d->host->hv_there) {
        d->host->hv_there = true;
        daemon_warn(d, WARN_HYPERVISOR, NULL);
        d->host->hooks->hypervisor_known(d);
    }
}

/* The answer to host_guests_turn(), not to a question between two looks.
 *
 * Free memory must not be newer than the list. What a guest has taken of its promise in between
 * would count twice, and lenders would be shrunk for it. */
static void on_looked_at_host(void *arg, int err, const struct hv_host *host)
{
    struct daemon *d = arg;
    uint64_t listed_kb = d->host->machine.free_kb;

    if (--d->host->machine_asked == 0 && !err) {
        d->host->machine_of = d->host->look;
        d->host->dom0_cpu_ns = host->dom0_cpu_ns;
    }
    on_host(arg, err, host);
    if (d->host->listing && d->host->guests.known)
        d->host->machine.free_kb = listed_kb;
}

static void on_facts(void *arg, int err, const struct agent_facts *f)
{
    struct daemon *d = arg;
    if (!err && !f->hypervisor)
        daemon_warn(d, WARN_HYPERVISOR, "the hypervisor can't be reached: %s", f->problem);
}

static void no_soft_reset(struct daemon *d, const struct vi_id *uuid)
{
    const struct hv_guest *g = host_guest(d, uuid);
    const char *name = g ? g->name : UUID_TEXT_OF(uuid);
    daemon_record(d, EVENT_OF_GUEST, name, "%s reboots instead of its soft reset (kexec): %s", name,
                  g && g->type != HV_HVM ? "Xen does that only for `type = \"hvm\"`"
                                         : "it failed, and the root process's log has the reason");
}

static void update_ignored(struct daemon *d, const struct vi_id *uuid)
{
    const struct hv_guest *g = host_guest(d, uuid);
    const char *name = g ? g->name : UUID_TEXT_OF(uuid);

    daemon_warn(d, WARN_LOST,
                "%s loses the text of `xl config-update`, which only a reboot by `xl` applies: "
                "use `violin guest edit`",
                name);
    daemon_warning_lapses(d, WARN_LOST);
    daemon_record(d, EVENT_OF_GUEST, name, "%s", daemon_warning(d, WARN_LOST));
}

/* It can't wait for a new list, which takes long on a host with many guests. */
static void take_report(struct daemon *d, const struct hv_event *ev)
{
    const struct hv_guest *g = host_guest(d, &ev->uuid);
    if (!g || g->domid != ev->domid)
        return;

    d->host->guests.guest[g - d->host->guests.guest].report = ev->report;
    d->host->hooks->reported(d);
}

static void on_hv_event(void *arg, const struct hv_event *ev)
{
    struct daemon *d = arg;
    switch (ev->kind) {
    case HV_EV_LOST:
        d->host->hv_there = false;
        (void)agent_facts(d->host->agent, on_facts, d);
        break;
    case HV_EV_BACK: (void)d->host->hv->ops->host(d->host->hv, on_host, d); break;
    case HV_EV_NO_SOFT_RESET: no_soft_reset(d, &ev->uuid); break;
    case HV_EV_UPDATE_IGNORED: update_ignored(d, &ev->uuid); break;
    case HV_EV_ROUND: d->host->hooks->copied(d, ev); return;
    case HV_EV_REPORT: take_report(d, ev); return;
    case HV_EV_CHANGED:
        if (ev->reason == HV_SUSPEND)
            d->host->hooks->copied(d, ev);
        break;
    case HV_EV_SHUTDOWN:
        host_reboot_note(d, host_guest(d, &ev->uuid), ev->reason);
        d->host->hooks->shut_down(d, ev);
        break;
    default: break; /* the new list shows what has changed */
    }
    host_look_again(d);
    d->host->last_event = d->host->changes;
}

static void on_lost(void *arg, const char *why)
{
    struct daemon *d = arg;
    vi_log(VI_LOG_ERROR, "agent", "the root process has ended (%s): violin starts again", why);
    daemon_stop(d, 1);
}

static void on_enlarged(void *arg, int err, const char *detail)
{
    (void)arg;
    if (err)
        vi_log(VI_LOG_INFO, "agent", "the buffers for a long line can't be enlarged: %s %s",
               vi_strerror(err), detail);
}

static void enlarge_buffers(void *agent, int tcp, size_t bytes)
{
    (void)agent_tcp_buffers(agent, tcp, bytes, on_enlarged, NULL);
}

int host_guests_open(struct daemon *d, int link_fd, char *why, size_t cap)
{
    d->host->agent = agent_client_open(&d->loop, link_fd, on_lost, d);
    if (!d->host->agent)
        return vi_fail(
            VI_EINVAL, why, cap,
            "there is no connection to the root process: use `violin peer`, which starts this "
            "process itself");
    host_standstill_open(d);
    buffers_are_enlarged_by(enlarge_buffers, d->host->agent);
    d->host->hv = agent_client_hypervisor(d->host->agent);
    d->host->hv->on_event = on_hv_event;
    d->host->hv->event_arg = d;
    (void)agent_facts(d->host->agent, on_facts, d);
    (void)d->host->hv->ops->host(d->host->hv, on_host, d);
    return 0;
}

bool host_is_stalled(const struct daemon *d, vi_time now)
{
    return d->host->listing && now - d->host->look > LIST_HANGS;
}

void host_guests_turn(struct daemon *d, vi_time now)
{
    host_waiting_turn(d);
    host_starts_turn(d, now);
    host_saved_turn(d, now);
    if (host_is_stalled(d, now))
        daemon_warn(
            d, WARN_HYPERVISOR,
            "the root process doesn't answer, perhaps because it builds a very large guest: it is "
            "restarted after 15 minutes");
    if (host_guests_deadline(d) > now)
        return;
    d->host->next_list = now + LIST_EVERY;
    d->host->look = now;
    d->host->dom0_cpu_ns = 0;
    d->host->changes_asked = d->host->changes;
    /* Free memory is asked for first: a list may take long, and shows the guests at its start. */
    if (d->host->hv->ops->host(d->host->hv, on_looked_at_host, d) == 0)
        d->host->machine_asked++;
    if (d->host->hv->ops->list(d->host->hv, on_list, d) == 0)
        d->host->listing = true;
}

bool host_polls_wait(const struct daemon *d)
{
    return d->host->hooks->in_downtime(d);
}

vi_time host_guests_deadline(const struct daemon *d)
{
    const struct host *h = d->host;

    if (h->listing)
        return VI_NEVER;
    /* Each new guest asks for another list, which is outdated by the next one before it comes. */
    if (!h->next_list && agent_client_has_backlog(h->agent) && !host_polls_wait(d) &&
        !host_memory_comes(d))
        return h->guests.at + LIST_EVERY;
    if (host_polls_wait(d) && STAILQ_EMPTY(&h->waiting) && host_guests_are_current(d) &&
        !host_memory_comes(d))
        return daemon_now() + LIST_EVERY;
    return !h->next_list && host_memory_comes(d) ? h->look + LIST_GAP : h->next_list;
}

/* ---- for other folders ---- */

const struct host_guests *host_guests(const struct daemon *d)
{
    return &d->host->guests;
}

const struct hv_guest *host_first(const struct daemon *d)
{
    return d->host->guests.n ? d->host->guests.guest : NULL;
}

const struct hv_guest *host_next(const struct daemon *d, const struct hv_guest *g)
{
    return g + 1 < d->host->guests.guest + d->host->guests.n ? g + 1 : NULL;
}

const struct survive_entry *host_guest_protected(const struct daemon *d, const struct vi_id *uuid)
{
    struct survive_view v;
    return survive_find(d->survive, uuid, &v) && !v.free && v.role != SURVIVE_STANDBY &&
                   v.role != SURVIVE_DISMISSED
               ? v.entry
               : NULL;
}

void host_look_again(struct daemon *d)
{
    d->host->next_list = 0;
    d->host->changes++;
}

uint64_t host_guests_changed(struct daemon *d)
{
    host_look_again(d);
    return d->host->last_operation = d->host->changes;
}

bool host_guests_show(const struct daemon *d, uint64_t change)
{
    return d->host->changes_listed >= change;
}

bool host_guests_are_current(const struct daemon *d)
{
    return d->host->guests.known && host_guests_show(d, d->host->last_operation);
}

bool host_guests_are_behind(const struct daemon *d)
{
    return !host_guests_show(d, d->host->last_event);
}

vi_time host_figures_of(const struct daemon *d)
{
    const struct host *h = d->host;
    return h->guests.asked < h->machine_of ? h->guests.asked : h->machine_of;
}

struct hypervisor *host_hypervisor(const struct daemon *d)
{
    return d->host->hv;
}

static void on_paused(void *arg, int err, const char *detail)
{
    (void)arg;
    if (err)
        vi_log(VI_LOG_WARN, "host", "a guest that must not run here can't be paused: %s", detail);
}

void host_pause(struct daemon *d, const struct hv_guest *g)
{
    (void)d->host->hv->ops->pause(d->host->hv, g->domid, &g->uuid, on_paused, d);
}

bool host_hypervisor_there(const struct daemon *d)
{
    return d->host->hv_there;
}

const char *host_guests_unknown(const struct daemon *d)
{
    if (host_hypervisor_there(d) && host_guests(d)->known)
        return NULL;
    return "the hypervisor of this host cannot be reached, so its guests aren't known: see `violin "
           "status`";
}

struct agent_client *host_agent(const struct daemon *d)
{
    return d->host->agent;
}

const struct hv_host *host_machine(const struct daemon *d)
{
    return &d->host->machine;
}

bool host_recalled(const struct daemon *d)
{
    return d->host->recalled;
}

void host_set_recalled(struct daemon *d)
{
    d->host->recalled = true;
}

bool host_recovered(const struct daemon *d)
{
    return d->host->recovered;
}

void host_set_recovered(struct daemon *d)
{
    d->host->recovered = true;
}

struct host *host_new(const struct host_hooks *hooks)
{
    struct host *h = calloc(1, sizeof *h);
    if (!h)
        return NULL;

    h->hooks = hooks;
    STAILQ_INIT(&h->starts);
    host_waiting_open(h);
    return h;
}

void host_close(struct daemon *d)
{
    host_waiting_close(d->host);
    host_starts_close(d->host);
    buffers_are_enlarged_by(NULL, NULL);
    agent_client_close(d->host->agent);
}
