/* Says which folder gets each message, question, record and stream of other peers, and which
 * folders hear of each change. A folder can't call those above it, so its header has a struct of
 * hooks, which is filled in here.
 *
 * This file only lists; decisions belong in the folders. The order of the calls matters. */
#include "peer/daemon/wiring.h"

#include <string.h>

#include "peer/daemon/answers/answers.h"
#include "peer/daemon/apart/apart.h"
#include "peer/daemon/backup/backup.h"
#include "peer/base/err.h"
#include "peer/daemon/core/audit.h"
#include "peer/daemon/envmove/quota.h"
#include "peer/daemon/envs/locks.h"
#include "peer/daemon/gains/gains.h"
#include "peer/daemon/host/primaries.h"
#include "peer/daemon/methods.h"
#include "peer/daemon/operations/operations.h"
#include "peer/daemon/protect/protect.h"
#include "peer/daemon/provision/place/loads.h"
#include "peer/daemon/queue/queue.h"
#include "peer/daemon/remote/remote.h"
#include "peer/daemon/replicas/replicas.h"
#include "peer/daemon/setters.h"
#include "peer/daemon/shared/shared.h"
#include "peer/daemon/standby/standby.h"
#include "peer/daemon/sleep/sleep.h"
#include "peer/daemon/envs/lookup.h"
#include "peer/daemon/federation/visitors.h"
#include "peer/daemon/snapshots/snapshots.h"
#include "peer/daemon/usage/usage.h"
#include "peer/daemon/disks/verify/verify.h"
#include "peer/daemon/edits/edits.h"
#include "peer/daemon/recovery/recovery.h"

/* ---- core/ ---- */

static const char *host_name(struct daemon *d, const struct vi_id *host)
{
    return net_member_name(d, host);
}

static const char *name_of(struct daemon *d, const struct vi_id *id)
{
    const struct kept_guest *kept = keeper_find(d->keeper, id);
    uint8_t tag[POLICY_RULE_TAG];

    if (kept && guest_is_kept(&kept->is))
        return kept->is.name;
    if (envs_by_id(d, id))
        return envs_by_id(d, id)->def.name;
    if (host_disk(d, id))
        return host_disk(d, id)->record.name;

    /* The record of a guest that has left may have its name from before a rename. */
    policy_rule_tag(id, tag);
    const char *name = places_guest_name(d, tag);
    return name || !kept || !kept->is.name[0] ? name : kept->is.name;
}

static const char *env_of(struct daemon *d, const char *guest)
{
    struct found_guest g;
    const struct env *e = host_find_by_name(d, guest, &g) ? envs_of_found(d, &g) : NULL;

    return e ? e->def.name : NULL;
}

static const struct audit_hooks audit_hooks = {
    .host_name = host_name, .name_of = name_of, .env_of = env_of};

/* ---- net/: what other peers say and ask ---- */

static void message(struct daemon *d, const struct vi_id *from, unsigned channel,
                    const uint8_t *data, size_t len)
{
    switch (channel) {
    case MESH_CHANNEL_SWITCH: ethernet_message(d, from, data, len); break;
    case MESH_CHANNEL_HANDOVER: handover_message(d, from, data, len); break;
    case MESH_CHANNEL_ENVMOVE: envmove_message(d, from, data, len); break;
    case MESH_CHANNEL_FEDERATION: federation_message(d, from, data, len); break;
    case MESH_CHANNEL_SURVIVE: protect_message(d, from, data, len); break;
    default: /* a channel of a later version */ break;
    }
}

static int question(void *arg, const struct vi_id *from, unsigned method, const uint8_t *body,
                    size_t len, uint8_t *out)
{
    struct daemon *d = arg;

    remote_note_asker(d, from);
    switch (method) {
    case CALL_DECLARE: return federation_declared(d, from) ? 0 : VI_ENOTFOUND;
    case CALL_REDIRECT: federation_redirected(d, from, body, len); return 0;
    case CALL_RIGHTS: return visit_rights_answer(d, body, len, out);
    case CALL_LOAD: return policy_answer_probe(d, from, body, len, out);
    case CALL_CONNECT: return net_dial_connect(d, from, body, len);
    case CALL_SPLICE: return net_dial_splice(d, from, body, len);
    case CALL_IMAGE_FIND: return images_find(d, from, body, len, out);
    case CALL_IMAGE_SEND: return images_send(d, from, body, len);
    case CALL_IMAGE_LACKS: return images_lacks(d, body, len, out);
    case CALL_DISK_LACKS: return handover_disk_lacks(d, body, len, out);
    case CALL_PRIMARIES: return host_primaries_answer(d, from, body, len, out);
    case CALL_DISK_COPY: return disks_copy_answer(d, body, len, out);
    case CALL_ENVMOVE: return envmove_answer_peer(d, from, body, len, out);
    case CALL_TURNS: return queue_message(d, from, body, len);
    case CALL_GAIN: return gains_answer(d, from, body, len, out);
    case CALL_LENDING: return lending_answer(d, from, body, len, out);
    case CALL_QUOTA: return quotas_answer(d, body, len, out);
    case CALL_ENVMAKE:
        return (net_is_member(d, from) ? provision_answer_peer
                                       : provision_answer_home)(d, from, body, len, out);
    case CALL_PLACE: return provision_load_answer(d, from, out);
    case CALL_TAKE_IN: return places_rules_ordered(d, from, body, len);
    case CALL_GUEST: return places_rules_named(d, body, len, out);
    case CALL_MOVES: return policy_moves(d, body, len, out);
    case CALL_HISTORY: return policy_answer_history(d, body, len, out);
    case CALL_PACE: return handover_pace_answer(d, from, body, len, out);
    case CALL_LINK: return envmove_link_told(d, body, len);
    case CALL_VIEW: return places_host_answer(d, body, len, out);
    case CALL_CPU: return places_cpu_answer(d, body, len, out);
    case CALL_OFFERS: return handover_offers_answer(d, out);
    case CALL_TRIAL: return handover_trial_answer(d, from, body, len, out);
    case CALL_GUEST_FILE: return guests_file_answer(d, from, body, len, out);
    case CALL_WHOSE: return guests_whose(d, from, body, len, out);
    case CALL_RECIPE: return protect_recipe_answer(d, body, len, out);
    case CALL_HOME: return protect_home_answer(d, body, len, out);
    case CALL_PROOFS: return shared_proofs_answer(d, from, body, len, out);
    case CALL_WRITERS: return shared_writers_answer(d, from, body, len, out);
    case CALL_USAGE: return usage_answer(d, from, body, len, out);
    case CALL_PROTECTION: return answers_protection_answer(d, from, body, len, out);
    case CALL_DRAIN: return policy_drain_asked(d, from, body, len, out);
    case CALL_REMOTE:
        return remote_answer_peer(d, methods, answers_for_members, from, body, len, out);
    case CALL_RECOVERY: return recovery_answer(d, from, body, len, out);
    case CALL_ROSTER: return remote_roster_answer(d, from, body, len, out);
    case CALL_REPLICA: return replicas_answer(d, from, body, len, out);
    case CALL_RENEW: return authority_renew_answer(d, from, body, len, out);
    case CALL_REVOKED: authority_told(d, body, len); return 0;
    default: return VI_EUNSUPPORTED;
    }
}

static bool expects_stream(struct daemon *d, const struct vi_id *from, const uint8_t *purpose,
                           size_t len)
{
    if (remote_tunnel_expects(d, from, purpose, len) || backup_expects(d, from, purpose, len) ||
        replicas_expect(d, from, purpose, len) || envmove_expects_probe(d, from, purpose, len))
        return true;
    return standby_expects(d, from, purpose, len) || handover_disk_expects(d, from, purpose, len) ||
           handover_expects(d, from, purpose, len) || images_expects(d, from, purpose, len);
}

static int stream(void *arg, const struct vi_id *peer, const uint8_t *purpose, size_t len,
                  bulk_done **done, void **done_arg)
{
    struct daemon *d = arg;
    if (envmove_expects_probe(d, peer, purpose, len))
        return envmove_probe_stream(d, done, done_arg);
    if (remote_tunnel_expects(d, peer, purpose, len))
        return remote_tunnel_stream(d, peer, purpose, len, done, done_arg);
    if (standby_expects(d, peer, purpose, len))
        return standby_stream(d, peer, purpose, done, done_arg);
    if (backup_expects(d, peer, purpose, len))
        return backup_stream(d, purpose, done, done_arg);
    if (replicas_expect(d, peer, purpose, len))
        return replicas_stream(d, peer, purpose, done, done_arg);
    if (len == DISK_PURPOSE)
        return handover_disk_stream(d, peer, purpose, done, done_arg);
    if (handover_expects(d, peer, purpose, len))
        return handover_stream(d, purpose, done, done_arg);
    return len == VI_ID_SIZE ? images_stream(d, peer, purpose, len, done, done_arg) : -1;
}

/* Each of these judges its own kinds of records and refuses all others. */
static bool accept_record(void *arg, uint8_t kind, const struct vi_id *key,
                          const struct vi_id *origin, uint64_t version, const uint8_t *bytes,
                          size_t len)
{
    struct daemon *d = arg;
    struct gossip_record in = {.kind = kind,
                               .key = *key,
                               .origin = *origin,
                               .version = version,
                               .bytes = bytes,
                               .len = len};
    return envs_accept(d, &in) || federation_accepts(d, &in) || remote_mode_accept(d, &in) ||
           sleep_accept(d, &in) || authority_accept(d, &in);
}

static void record(struct daemon *d, unsigned kind, const struct vi_id *key)
{
    envs_record(d, kind, key);
    places_rules_record(d, kind, key);
    authority_record(d, kind, key);
    federation_record(d, kind, key);
    sleep_record(d, kind, key);
    remote_mode_record(d, kind, key);
}

static void member(struct daemon *d, const struct gossip_effect *fx)
{
    federation_member_changed(d);
    sleep_member(d, fx);
    host_primaries_member(d, fx);
    ethernet_member(d, &fx->id, fx->state);
    envs_participants_changed(d);
}

static const struct net_hooks net_hooks = {
    .message = message,
    .question = question,
    .expects = expects_stream,
    .stream = stream,
    .refuses = federation_refuses,
    .psk = authority_psk,
    .admission = authority_admission,
    .keys = ethernet_keys,
    .relayed = ethernet_relayed,
    .accept = accept_record,
    .spent = envs_spent,
    .record = record,
    .member = member,
    .sleeps = sleep_announced,
    .foreign = {.mortal_kind = FEDERATION_RECORD_PRESENCE,
                .mortal_life = FEDERATION_FORGET,
                .sender = federation_sender,
                .any = federation_any,
                .name = federation_name,
                .key_of = federation_key_of,
                .is_revoked = federation_gone,
                .introduce = federation_introduce,
                .has_ways = federation_has_ways,
                .own_word = federation_meta,
                .own_word_changed = federation_self},
};

/* ---- authority/ ---- */

static void turned_out(struct daemon *d, const struct vi_id *peer)
{
    ethernet_member(d, peer, GOSSIP_DEAD);
    envs_participants(d);
    handover_drop_peer(d, peer);
    standby_drop_peer(d, peer);
    sleep_forget(d, peer);
}

static void sign_again(struct daemon *d, bool all)
{
    places_rules_resign(d, all);
    envs_resign(d, all);
    remote_mode_resign(d);
}

static const struct authority_hooks authority_hooks = {.turned_out = turned_out,
                                                       .sign_again = sign_again};

/* ---- host/ ---- */

/* A new list of guests has come, and host/ still has the old one. */
static void list_changes(struct daemon *d, const struct hv_guest *now, unsigned n)
{
    envs_say_changes(d, now, n);
    policy_guests_change(d, now, n);
    ethernet_withdraw_gone(d, now, n);
}

/* host/ has the new list now. envs/ counts the guests before the switch uses the numbers. */
static void guests_listed(struct daemon *d)
{
    keeper_listed(d->keeper);
    provision_list_came(provision_core(d), daemon_now());
    envs_count_guests(d);
    envs_measure_unmanaged(d);
    ethernet_guests(d);
    handover_guests(d);
    usage_count(d);
    gains_count(d);
    provision_listen_for_saved(d);
    queue_guests_listed(d);
}

/* The beginning of a journal record says whether envmove/ or handover/ wrote it. */
static bool one_record(void *arg, const struct vi_id *id, const void *record_, size_t len)
{
    if (!envmove_record(arg, id, record_, len))
        handover_record(arg, id, record_, len);
    return true;
}

/* Reads the journal when the hypervisor answers for the first time after the start. Only then is it
 * known whether the host has rebooted, and which guests have survived. */
static void recover_moves(struct daemon *d)
{
    if (host_recovered(d))
        return;
    handover_boot(d);
    envmove_boot(d);
    if (store_journal_each(d->store, one_record, d)) {
        daemon_warn(d, WARN_STORE, "%s", store_error(d->store));
        return;
    }
    host_set_recovered(d);
    guests_boot(d);
    handover_records_end(d);
    provision_resume(d);
    protect_boot(d);
}

static unsigned by_handovers(const struct daemon *d, uint64_t *kb, double *pct)
{
    unsigned arriving = handover_promised(d->handovers, kb, pct);
    *kb += protect_promised_kb(d);
    return arriving;
}

static uint64_t disk_room_promised(const struct daemon *d, const struct vi_id *but)
{
    return handover_promised_sectors(d->handovers) + provision_sectors_promised(d, but) +
           envmove_sectors_leased(d, but);
}

static const struct job_source job_sources[] = {
    {JOB_BIT(JOB_MIGRATE), handover_report_jobs},
    {JOB_BIT(JOB_ENV_MOVE), envmove_report_jobs},
    {JOB_BIT(JOB_BACKUP) | JOBS_RESTORING, backups_report_jobs},
    {JOBS_ON_SNAPSHOTS, snapshots_report_jobs},
    {JOB_BIT(JOB_REPLICATE), replicas_report_jobs},
    {JOB_BIT(JOB_DISK_GROW), disks_report_growth},
    {JOB_BIT(JOB_DISK_MOVE), disks_report_moves},
    {JOBS_PLUGGING, disks_report_changes},
    {JOB_BIT(JOB_DISK_VERIFY), verify_report_jobs},
    {0},
};

static bool carries_backups(const struct daemon *d)
{
    return backups_any(d) || replicas_keep_awake(d);
}

static bool clears_up(const struct daemon *d)
{
    struct handover_view v;
    unsigned pos = 0;

    while (handover_next(d->handovers, &pos, &v))
        if (v.state == HANDOVER_SOURCE_DESTROYING)
            return true;
    return policy_off_leave(d);
}

static void pin(struct daemon *d, struct hv_guest *guests, unsigned n)
{
    envs_pin_apart(d, guests, n);
    protect_guests_listed(d, guests, n);
    envs_pin_undeclared(d, guests, n);
    images_pin(d, guests, n);
    power_pin(d, guests, n);
}

/* Restores and drafts claim a guest's identity in the same way. */
static const struct hv_description *next_claim(const struct daemon *d, unsigned *pos)
{
    const struct hv_description *g;
    unsigned skip = (*pos)++;

    for (unsigned at = 0; (g = backups_next_restored(d, &at)); skip--)
        if (!skip)
            return g;
    return edits_next_claim(d, &skip);
}

static const struct host_hooks host_hooks = {
    .change = list_changes,
    .pin = pin,
    .listed = guests_listed,
    .hypervisor_known = recover_moves,
    .mode_changed = policy_mode,
    .promised = {by_handovers, envmove_room_leased, provision_room_promised},
    .disk_room_promised = disk_room_promised,
    .jobs = job_sources,
    .operation = operations_id_of,
    .restored_into = backups_restored_into,
    .check_guest_lock = envs_check_guest_lock,
    .check_env_locks = envs_check_locks,
    .check_save = provision_check_save,
    .next_restored = next_claim,
    .copies_differ = verify_guest_differs,
    .only_receiver = replicas_only_receiver,
    .next_replicated = replicas_next_with_points,
    .guest_home = visitor_home,
    .disk_home = visitor_disk_home,
    .carries_backups = carries_backups,
    .sleeps = sleep_sleeps,
    .wakes_host = sleep_wakes_host_for,
    .failovers = protect_failovers,
    .clears_up = clears_up,
    .relieved_next = protect_relieved_next,
    .given = guests_disowned,
    .shut_down = guests_shut_down,
    .reported = policy_reported,
    .copied = handover_copied,
    .rest_of = handover_rest_of,
    .in_downtime = handover_in_downtime,
};

/* ---- envs/ ---- */

static void env_opened(struct daemon *d, struct env *e, int tap, bool vnet)
{
    ethernet_env_open(d, e, tap, vnet);
    ethernet_lan_env_open(d, e);
}

static void env_known(struct daemon *d, struct env *e)
{
    places_rules_reload(d, e);
    federation_env_changed(d, e);
}

static void env_changed(struct daemon *d, struct env *e)
{
    ethernet_env_changed(d, e);
    provision_env_changed(d);
    env_known(d, e);
}

static void env_closing(struct daemon *d, struct env *e)
{
    ethernet_lan_env_close(d, e);
    ethernet_env_close(d, e);
    places_rules_forget(d, &e->def.id);
}

static void envs_away(struct daemon *d)
{
    ethernet_away(d);
    federation_presence_changed(d);
}

static const struct envs_hooks envs_hooks = {
    .opened = env_opened,
    .node_mac = provision_mac,
    .known = env_known,
    .changed = env_changed,
    .closing = env_closing,
    .participants = ethernet_participants,
    .away = envs_away,
    .withholds = apart_withholds_any,
    .set_rules = places_rules_set,
    .foreign = {.may_define = federation_definition,
                .has_room_for = federation_room_definition,
                .participants = federation_participants,
                .known = federation_knows},
};

/* ---- images/ ---- */

static const struct images_hooks images_hooks = {.kept_guest = guests_next_description,
                                                 .protected_guest = protect_needs_image,
                                                 .point = replicas_need_image,
                                                 .is_replicated = replicas_offer_image,
                                                 .is_ordered = provision_offers_image,
                                                 .is_standby = protect_offers_image};

/* ---- handover/ ---- */

static void arrived(struct daemon *d, const struct handover_guest *g, const struct vi_id *from)
{
    guests_arrived(d, g);
    if (!g->off)
        policy_arrived(d, g, from);
}

static void describe(struct daemon *d, const struct vi_id *guest, struct hv_description *out)
{
    guests_describe(d, guest, out);
    guests_describe_vlans(d, guest, out);
    quotas_describe(d, guest, out);
    visitor_describe(d, guest, out);
}

static const struct handover_hooks handover_hooks = {
    .link_measured = envmove_link_measured,
    .parked_cap = queue_drain_cap,
    .describe = describe,
    .admit = policy_admit,
    .allows = protect_allows,
    .arrived = arrived,
    .given = guests_given,
    .kept = guests_stayed,
    .store = guests_store_off,
    .moved = policy_guest_moved,
    .came = envmove_came,
    .tried = envmove_tried,
    .keeps_space = envmove_keep_space,
    .progress = gains_migration,
};

int wire(struct daemon *d)
{
    audit_use(&audit_hooks);
    rpc_setters_use(setters);
    d->services = daemon_services_new();
    d->net = net_new(&net_hooks);
    d->authority = authority_new(&authority_hooks);
    d->host = host_new(&host_hooks);
    d->envs = envs_new(&envs_hooks);
    d->ethernet = ethernet_new();
    d->places = places_new();
    d->images = images_state_new(&images_hooks);
    d->streams = handover_streams_new(&handover_hooks);
    d->standby = standby_new();
    d->gains = gains_new();
    d->orders = policy_orders_new();
    d->backups = backups_new();
    d->edits = edits_new();
    d->power = power_new(protect_may_leave);
    return d->services && d->net && d->authority && d->host && d->envs && d->ethernet &&
                   d->places && d->images && d->streams && d->standby && d->orders && d->backups &&
                   d->edits && d->power && d->gains
               ? 0
               : VI_ENOMEM;
}
