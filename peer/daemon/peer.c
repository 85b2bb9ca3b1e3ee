/* The daemon from its start to its end: the order in which the folders are opened, have their turn,
 * and are closed. The order in each list matters.
 *
 * Each iteration of the event loop has one turn, just before the loop waits. The turn gives every
 * folder the time and carries out what its core has decided; then the timer is set to the earliest
 * deadline. When the timer fires, the sockets are read first: libuv 1.44 runs timers before it
 * polls, and no peer may be held dead while its message waits unread. */
#include "peer/daemon/peer.h"

#include <malloc.h>
#include <signal.h>
#include <stdio.h>
#include <stdlib.h>

#include "peer/daemon/answers/answers.h"
#include "peer/daemon/backup/backup.h"
#include "peer/base/array.h"
#include "peer/base/err.h"
#include "peer/base/log.h"
#include "peer/daemon/convert/convert.h"
#include "peer/daemon/gains/gains.h"
#include "peer/daemon/host/primaries.h"
#include "peer/daemon/queue/queue.h"
#include "peer/daemon/host/quiesce.h"
#include "peer/daemon/methods.h"
#include "peer/daemon/operations/operations.h"
#include "peer/daemon/operations/selftests.h"
#include "peer/daemon/owners/owners.h"
#include "peer/daemon/protect/protect.h"
#include "peer/daemon/remote/remote.h"
#include "peer/daemon/replicas/replicas.h"
#include "peer/daemon/service/service.h"
#include "peer/daemon/standby/standby.h"
#include "peer/daemon/sleep/sleep.h"
#include "peer/root/supervisor/supervisor.h"
#include "peer/daemon/shared/shared.h"
#include "peer/daemon/snapshots/snapshots.h"
#include "peer/daemon/usage/usage.h"
#include "peer/daemon/wiring.h"
#include "peer/daemon/disks/verify/verify.h"
#include "peer/daemon/edits/edits.h"
#include "peer/daemon/apart/apart.h"
#include "peer/daemon/recovery/recovery.h"

#define LAG_WORTH_SAYING (200 * VI_MSEC) /* the gossip makes allowances for a longer delay */
#define GOODBYE_MOST     (2 * VI_SEC) /* the process ends then, even if nobody heard its good-bye */
#define STOPPING_REST    (5 * VI_MSEC)
#define TRIM_EVERY       (10 * VI_SEC)

struct peer {
    struct daemon *d;
    uv_timer_t wake;
    uv_prepare_t prepare;
    uv_signal_t sigterm, sigint, sighup;
    vi_time wake_at; /* when the timer is due */
    vi_time trim_at;
    vi_time goodbye_until; /* 0: good-bye wasn't said yet */
};

/* ---- the turn ---- */

/* When the next turn is due at the latest. */
static vi_time earliest(struct daemon *d)
{
    vi_time t[] = {mesh_io_deadline(d->mesh), gossip_deadline(d->gossip),
                   calls_deadline(d->calls),  host_guests_deadline(d),
                   policy_next_turn(d),       handover_deadline(d),
                   ethernet_deadline(d),      ethernet_lan_deadline(d),
                   federation_deadline(d),    envmove_deadline(d),
                   provision_next_turn(d),    guests_deadline(d),
                   images_deadline(d),        net_twins_deadline(d),
                   protect_deadline(d),       gathers_deadline(d->gathers),
                   remote_deadline(d),        operations_deadline(d),
                   quiesce_deadline(d),       verify_deadline(d),
                   replicas_deadline(d),      queue_deadline(d),
                   daemon_now() + VI_SEC};
    vi_time min = VI_NEVER;
    for (unsigned i = 0; i < ARRAY_SIZE(t); i++)
        if (t[i] < min)
            min = t[i];
    return min;
}

static void turn(struct daemon *d)
{
    vi_time now = daemon_now();
    net_mesh_clock(d);
    mesh_io_pump(d->mesh, now);
    gathers_turn(d->gathers, now);
    if (!d->stopping) {
        operations_turn(d, now);
        selftests_turn(d, now);
        authority_turn(d, now);
        net_reach_turn(d, now);
        net_gossip_address(d, now);
        federation_turn(d, now);
        host_guests_turn(d, now);
        handover_disks_turn(d, now);
        host_disks_turn(d, now);
        host_primaries_turn(d, now);
        host_room_turn(d, now);
        disks_growth_turn(d, now, protect_has_standby);
        disks_attach_turn(d);
        disks_spares_turn(d, now);
        standby_turn(d, now);
        verify_turn(d, now);
        envs_turn(d, now);
        places_cpu_turn(d, now);
        host_mode_turn(d);
        convert_weights_turn(d);
        policy_turn(d, now);
        power_turn(d, now);
        queue_turn(d, now); /* it may begin a move */
        envmove_turn(d, now);
        gains_turn(d, now);
        provision_turn(d, now);
        owners_turn(d, now);
        usage_turn(d, now);
        edits_turn(d, now);
        guests_turn(d, now);
        images_turn(d, now);
        protect_turn(d, now); /* it may let a handover go on */
        guests_waits_turn(d, protect_is_outdated);
        handover_turn(d, now);
        sleep_turn(d, now);
        answers_logs_turn(d, now);
        envs_warn_of_absent(d, now, remote_name_seen, sleep_sleeps);
        remote_turn(d, now);
        backups_turn(d, now);
        replicas_turn(d, now);
        snapshots_turn(d, now);
        recovery_turn(d, now);
        quiesce_turn(d, now);
        envs_publish_turn(d);
        daemon_warnings_turn(d, now);
        daemon_store_turn(d, now);
    }
    net_gossip_turn(d, now);
    net_twins_turn(d, now);
    net_members_turn(d, now);
    ethernet_lan_turn(d, now);
    ethernet_turn(d, now);
    calls_tick(d->calls, now);
    service_turn(d, now);
    mesh_io_pump(d->mesh, now); /* sends what the turn has produced */
}

/* After daemon_stop(): says good-bye to the other peers, and ends the loop once they have been told
 * or the time for it is over. */
static void stop(struct peer *p)
{
    struct daemon *d = p->d;
    if (!d->stopping)
        return;
    if (!p->goodbye_until) {
        p->goodbye_until = daemon_now() + GOODBYE_MOST;
        envs_leave(d);
        federation_leave(d);
        net_gossip_leave(d);
    }
    if (net_said_goodbye(d) || daemon_now() >= p->goodbye_until)
        uv_stop(&d->loop);
}

static void on_wake(uv_timer_t *t)
{
    struct peer *p = t->data;
    vi_time lag = daemon_now() - p->wake_at;
    if (lag > LAG_WORTH_SAYING)
        net_gossip_lag(p->d, lag);
    mesh_io_drain(p->d->mesh);
}

/* glibc gives only the heap's top back by itself, so one busy minute would stay resident. */
static void give_memory_back(struct peer *p, vi_time now)
{
    if (now < p->trim_at)
        return;

    (void)malloc_trim(0);
    p->trim_at = now + TRIM_EVERY;
}

static void on_prepare(uv_prepare_t *h)
{
    struct peer *p = h->data;
    vi_time now, next;
    stop(p);
    turn(p->d);
    stop(p);
    give_memory_back(p, daemon_now());
    now = daemon_now();
    next = earliest(p->d);
    if (p->d->stopping && next <= now) /* nothing serves most deadlines any more */
        next = now + STOPPING_REST;
    /* A deadline that has passed already is no delay of the loop. */
    p->wake_at = next > now ? next : now;
    uv_update_time(&p->d->loop);
    uv_timer_start(&p->wake, on_wake,
                   next <= now ? 0 : (uint64_t)((next - now + VI_MSEC - 1) / VI_MSEC), 0);
}

static void on_signal(uv_signal_t *s, int number)
{
    struct peer *p = s->data;
    if (number == SIGHUP)
        service_ask_reload(p->d);
    else
        protect_stop(p->d);
}

/* ---- opening and closing ---- */

/* Here and in open_all(), each call needs what those before it have opened. */
static int open_store_and_host(struct daemon *d, int link_fd, char *why, size_t cap)
{
    int err = daemon_open(d, why, cap);
    if (!err)
        err = convert_store(d, why, cap);
    if (!err)
        err = usage_open(d);
    if (!err)
        err = snapshots_open(d, methods);
    if (!err)
        err = apart_open(d, why, cap);
    if (!err)
        err = recovery_open(d, methods);
    if (!err)
        err = replicas_open(d, methods);
    if (!err)
        err = authority_open_invites(d);
    if (!err)
        err = authority_open(d, why, cap);
    if (!err)
        err = net_open_sockets(d, why, cap);
    if (!err)
        err = host_guests_open(d, link_fd, why, cap);
    if (!err)
        err = host_disks_open(d, agent_client_disks(host_agent(d)), why, cap);
    if (!err)
        err = disks_rpc_open(d, why, cap);
    if (!err)
        err = verify_open(d, why, cap);
    if (!err)
        err = convert_weights_open(d);
    return err;
}

static int open_all(struct daemon *d, int link_fd, char *why, size_t cap)
{
    int err = open_store_and_host(d, link_fd, why, cap);
    if (err)
        return err;

    host_mode_open(d);
    net_find_address(d, NULL);
    net_twins_open(d);
    err = guests_open(d, why, cap);
    if (!err)
        err = federation_open(d, why, cap);
    if (!err)
        err = sleep_open(d, why, cap);
    if (!err)
        err = remote_open(d, why, cap);
    if (!err)
        err = net_mesh_open(d, why, cap);
    if (!err)
        err = net_gossip_open(d, why, cap);
    if (!err)
        err = net_members_open(d, why, cap);
    if (!err)
        err = ethernet_open(d, why, cap);
    if (!err)
        err = policy_open(d, why, cap);
    if (!err)
        err = envmove_open(d, why, cap);
    if (!err)
        err = queue_open(d, remote_forward, why, cap);
    if (!err)
        queue_use_sleepers(d, sleep_slots_for);
    if (!err)
        err = provision_open(d, why, cap);
    if (!err)
        err = handover_open(d, why, cap);
    if (!err)
        envmove_configure(d); /* with what earlier migrations have taken */
    if (!err)
        err = protect_open(d, why, cap);
    if (!err)
        err = net_listen(d, why, cap);
    if (!err)
        err = images_open(d, why, cap);
    if (!err)
        err = operations_open(d, methods);
    if (!err)
        err = daemon_rpc_open(d, methods, why, cap);
    if (!err)
        err = owners_open(d, methods);
    return err;
}

/* Reads the store's records once every folder is open, since they concern several of them. */
static void load_all(struct daemon *d)
{
    guests_load(d);
    host_copies_load(d);
    handover_copies_load(d);
    net_connect_seeds(d);
    net_gossip_known_peers(d);
    authority_load(d);
    federation_load(d);
    envs_load(d);
    places_rules_load(d);
    gains_load(d);
    sleep_load(d);
    remote_mode_load(d);
    provision_use_surveyor(d, remote_survey_for_job); /* operations that resume may need it */
    provision_use_sender(d, policy_off_send);
    provision_use_standbys(d, protect_say_orphaned_node);
    operations_load(d);
    selftests_load(d);
}

static void on_walk_close(uv_handle_t *h, void *arg)
{
    (void)arg;
    if (!uv_is_closing(h))
        uv_close(h, NULL);
}

static void close_all(struct peer *p)
{
    struct daemon *d = p->d;
    uv_prepare_stop(&p->prepare); /* the loop runs on below, but no turn is possible any more */
    uv_timer_stop(&p->wake);
    service_close(d);
    daemon_rpc_close(d);
    owners_close(d);
    remote_tunnels_close(d);
    images_close(d);
    backups_close(d);
    answers_logs_close(d);
    replicas_close(d);
    snapshots_close(d);
    standby_close(d);
    disks_growth_close(d);
    disks_attach_close(d);
    guests_waits_close(d);
    handover_close(d);
    net_stop_listening(d);
    ethernet_lan_close(d);
    ethernet_close(d);
    daemon_journal_close(d);
    host_close(d);
    federation_close(d);
    if (d->mesh)
        net_mesh_close(d);
    remote_end_calls(d);
    net_free_members(d);
    uv_run(&d->loop, UV_RUN_NOWAIT);
    uv_walk(&d->loop, on_walk_close, NULL);
    for (int i = 0; i < 100 && uv_loop_close(&d->loop) == UV_EBUSY; i++)
        uv_run(&d->loop, UV_RUN_NOWAIT);
}

/* Frees the folders' states after the loop has ended, when no callback can come any more. A state
 * that owns nothing else needs no function. */
static void free_all(struct daemon *d)
{
    service_free(d);
    edits_free(d);
    backups_free(d);
    recovery_free(d);
    replicas_free(d);
    standby_free(d);
    protect_free(d);
    shared_free(d);
    sleep_end(d);
    handover_free(d);
    images_end(d);
    free(d->disk_orders);
    verify_free(d);
    host_primaries_free(d);
    host_disks_free(d);
    envmove_free(d);
    free(d->gains);
    provision_end(d);
    queue_free(d);
    policy_close(d); /* what is cancelled while the folders close still tells the policy */
    free(d->orders);
    free(d->convert);
    free(d->power);
    free(d->places);
    ethernet_free(d);
    free(d->news);
    free(d->load_log);
    free(d->surveys);
    apart_free(d);
    envs_free(d);
    guests_free(d);
    quiesce_free_all(d);
    free(d->host);
    authority_free(d);
    free(d->net);
    selftests_free(d);
    operations_free(d);
    remote_free(d);
    free(d->owners);
    free(d->snapshots);
    usage_close(d);
    daemon_close(d);
}

/* A table that couldn't be read must not pass for an empty one: guests that were given away would
 * run again, and revoked hosts come back. So any failed read ends the start. */
static int start(struct daemon *d, int link_fd, char *why, size_t cap)
{
    int err = open_all(d, link_fd, why, cap);
    if (!err)
        load_all(d);
    if (!d->store || !store_unread(d->store))
        return err;

    snprintf(why, cap, "%s", store_error(d->store));
    return store_unread(d->store);
}

static int run(struct peer *p, int link_fd)
{
    struct daemon *d = p->d;
    char why[700] = "out of memory";
    int err = start(d, link_fd, why, sizeof why);
    if (err) {
        vi_log_fatal(why);
        service_failed(d, why);
        return err == VI_ENOTFOUND || err == VI_EINVAL || err == VI_EVERSION ? EXIT_CONFIGURATION
                                                                             : 1;
    }
    uv_signal_start(&p->sigterm, on_signal, SIGTERM);
    uv_signal_start(&p->sigint, on_signal, SIGINT);
    uv_signal_start(&p->sighup, on_signal, SIGHUP);
    uv_prepare_start(&p->prepare, on_prepare);
    daemon_record(d, EVENT_OF_STARTED, d->me.name, "%s of %s has started: address %s, mode %s",
                  d->me.name, d->me.cert.domain, net_address_text(d), d->cfg.mode);
    daemon_warn_of_doubts(d, d->cfg.doubts);
    service_ready(d);
    uv_run(&d->loop, UV_RUN_DEFAULT);
    return daemon_exit_status(d);
}

int daemon_main(const struct config *cfg, int agent_fd, int supervisor_fd)
{
    struct peer p = {.d = calloc(1, sizeof *p.d)};
    struct daemon *d = p.d;
    int status;
    if (!d || wire(d)) {
        fprintf(stderr, "violin: out of memory\n");
        return 1;
    }
    d->cfg = *cfg;
    d->started = daemon_now();
    vi_rng_seed_from_kernel(&d->rng);
    uv_loop_init(&d->loop);
    uv_timer_init(&d->loop, &p.wake);
    uv_prepare_init(&d->loop, &p.prepare);
    uv_signal_init(&d->loop, &p.sigterm);
    uv_signal_init(&d->loop, &p.sigint);
    uv_signal_init(&d->loop, &p.sighup);
    p.wake.data = p.prepare.data = p.sigterm.data = p.sigint.data = p.sighup.data = &p;
    status = service_open(d, supervisor_fd, cfg) ? 1 : run(&p, agent_fd);
    close_all(&p);
    free_all(d);
    free(d);
    return status;
}
