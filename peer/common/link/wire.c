/* The agent's results and notifications. See wire.h. */
#include "peer/common/link/wire.h"

#include "overlay/overlay.h"
#include "peer/base/err.h"
#include "xen/disks/verify/verify.h"

#define KB_MAX   (UINT64_C(1) << 50)
#define CPUS_MAX (1U << 20)

static void write_tsc(struct vi_writer *w, const void *tsc)
{
    vi_write_uint(w, hv_tsc_pack(tsc));
}

static void read_tsc(struct vi_reader *r, void *tsc)
{
    *(struct hv_tsc *)tsc = hv_tsc_unpack(vi_read_uint(r, HV_TSC_PACKED_MOST));
}

void link_write_description(struct vi_writer *w, const void *d)
{
    uint8_t bytes[HV_DESCRIPTION_MAX];
    int n = hv_description_encode(d, bytes, sizeof bytes);
    if (n < 0)
        w->err = n;
    else
        vi_write_bin(w, bytes, (size_t)n);
}

void link_read_description(struct vi_reader *r, void *d)
{
    size_t len;
    const uint8_t *bytes = vi_read_bin(r, HV_DESCRIPTION_MAX, &len);
    if (!r->err && hv_description_decode(d, bytes, len))
        r->err = VI_EPROTO;
}

/* It becomes part of a domain's name, and so of paths in dom0. */
static bool is_home(const char *text)
{
    return !text[0] || cert_name_ok(text);
}

/* clang-format off */
#define IO_COUNTERS(T, m) F_TUPLE(F_EACH(T, m, F_ANY(T, m[0])))

#define REPORT(T) F_TUPLE( \
    F_UINT(T, report.by, HV_BY_TOOLS), \
    F_ANY(T, report.sequence), \
    F_ANY(T, report.total_kb), \
    F_ANY(T, report.available_kb), \
    F_ANY(T, report.swap_used_kb), \
    F_ANY(T, report.steal_ms), \
    F_BOOL(T, report.hotplug), \
    F_OR_NIL(T, report.pressure.known, F_TUPLE( \
        F_ANY(T, report.pressure.free_kb), \
        F_ANY(T, report.pressure.cache_kb), \
        F_ANY(T, report.pressure.active_kb), \
        F_ANY(T, report.pressure.rise_kb), \
        F_ANY(T, report.pressure.limit_kb), \
        F_ANY(T, report.pressure.read_kb), \
        F_ANY(T, report.pressure.refault_kb), \
        F_ANY(T, report.pressure.swap_in_kb), \
        F_ANY(T, report.pressure.stall_ms), \
        F_ANY(T, report.pressure.kills), \
        F_ANY(T, report.pressure.hold_scope), \
        F_ANY(T, report.pressure.holds), \
        F_ANY(T, report.pressure.held_ms), \
        F_ANY(T, report.pressure.capped_kb), \
        F_ANY(T, report.pressure.io_stall_ms))))

const struct codec link_host = CODEC(hv_host, CODEC_UNBOUNDED, F_TUPLE(
    F_BYTES(hv_host, boot_id),
    F_TEXT(hv_host, kind),
    F_TEXT(hv_host, version),
    F_UINT(hv_host, cpus, CPUS_MAX),
    F_UINT(hv_host, total_kb, KB_MAX),
    F_UINT(hv_host, free_kb, KB_MAX),
    F_UINT(hv_host, dom0_kb, KB_MAX),
    F_BOOL(hv_host, no_dom0_mem),
    F_STRUCT(hv_host, offer.most, hv_cpu_codec),
    F_STRUCT(hv_host, offer.fresh, hv_cpu_codec),
    F_CUSTOM(hv_host, tsc, write_tsc, read_tsc),
    F_ANY(hv_host, io.at_us),
    IO_COUNTERS(hv_host, io.bytes),
    IO_COUNTERS(hv_host, io.busy_us),
    F_ANY(hv_host, io.uplink_bytes_s),
    F_UINT(hv_host, dom0_weight, HV_WEIGHT_MAX),
    F_UINT(hv_host, dom0_own_weight, HV_WEIGHT_MAX),
    F_UINT(hv_host, cores, CPUS_MAX),
    F_UINT(hv_host, dom0_vcpus, CPUS_MAX),
    F_ADDED(
        F_ANY(hv_host, dom0_cpu_ns),
        F_ANY(hv_host, cpu_mhz),
        F_ANY(hv_host, cpu_kind),
        F_UINT(hv_host, node_cores, CPUS_MAX),
        F_UINT(hv_host, node_free_kb, KB_MAX),
        F_BOOL(hv_host, has_runqueues),
        F_BOOL(hv_host, needs_tables)),
    F_OPTIONAL(F_UINT(hv_host, pool_cpus, CPUS_MAX))));

const struct codec link_guest = CODEC(hv_guest, CODEC_UNBOUNDED, F_TUPLE(
    F_ANY(hv_guest, domid),
    F_BYTES(hv_guest, uuid),
    F_TEXT(hv_guest, name),
    F_UINT(hv_guest, type, HV_PV),
    F_UINT(hv_guest, state, HV_SHUTDOWN),
    F_UINT(hv_guest, reason, HV_WATCHDOG),
    F_BOOL(hv_guest, incoming),
    F_BOOL(hv_guest, visits),
    F_UINT(hv_guest, vcpus, CPUS_MAX),
    F_ANY(hv_guest, cpu_time_ns),
    F_UINT(hv_guest, current_kb, KB_MAX),
    F_UINT(hv_guest, target_kb, KB_MAX),
    F_UINT(hv_guest, max_kb, KB_MAX),
    F_ANY(hv_guest, weight),
    F_ANY(hv_guest, cap),
    F_LIST(hv_guest, vifs, n_vifs, F_TUPLE(
        F_BYTES(hv_guest, vifs[0].mac),
        F_TEXT(hv_guest, vifs[0].bridge))),
    F_LIST(hv_guest, disks, n_disks, F_TUPLE(
        F_UINT(hv_guest, disks[0].kind, HV_DISK_MOVABLE),
        F_BOOL(hv_guest, disks[0].readonly),
        F_TEXT(hv_guest, disks[0].vdev),
        F_BYTES(hv_guest, disks[0].hash),
        F_TEXT(hv_guest, disks[0].storage_id),
        F_BYTES(hv_guest, disks[0].id))),
    F_OR_NIL(hv_guest, report.present, REPORT(hv_guest)),
    F_BOOL(hv_guest, movable),
    F_TEXT(hv_guest, why_not),
    F_TEXT(hv_guest, obstacles.text),
    F_ANY(hv_guest, obstacles.left_out),
    F_BOOL(hv_guest, pauses),
    F_BOOL(hv_guest, unread),
    F_LIST(hv_guest, files, n_files, F_TUPLE(
        F_BYTES(hv_guest, files[0].hash),
        F_TEXT(hv_guest, files[0].path))),
    F_LIST(hv_guest, boot, n_boot, F_BYTES(hv_guest, boot[0])),
    F_STRUCT(hv_guest, cpu, hv_cpu_codec),
    F_ANY(hv_guest, tsc_khz),
    F_UINT(hv_guest, extra_kb, KB_MAX),
    IO_COUNTERS(hv_guest, io_bytes),
    F_ANY(hv_guest, steal_ns),
    F_UINT(hv_guest, own_kb, KB_MAX),
    F_UINT(hv_guest, own_weight, HV_WEIGHT_MAX),
    F_BOOL(hv_guest, restarts_at_crash),
    F_UINT(hv_guest, not_live, HV_NOT_LIVE_FAILED),
    F_ANY(hv_guest, scan_ms),
    F_BOOL(hv_guest, awaits_scan),
    F_OPTIONAL(F_BOOL(hv_guest, parked), F_TEXT(hv_guest, vlans),
        F_OPTIONAL(
            F_BOOL(hv_guest, is_spread),
            F_UINT(hv_guest, cpus, CPUS_MAX),
            F_BOOL(hv_guest, has_whole_pool),
            F_OPTIONAL(F_BOOL(hv_guest, cannot_park),
                F_OPTIONAL(F_BOOL(hv_guest, in_other_pool)))))));

const struct codec link_event = CODEC(hv_event, CODEC_UNBOUNDED, F_TUPLE(
    F_UINT(hv_event, kind, HV_EV_UPDATE_IGNORED),
    F_ANY(hv_event, domid),
    F_BYTES(hv_event, uuid),
    F_UINT(hv_event, reason, HV_WATCHDOG),
    F_ADDED(
        F_UINT(hv_event, changed_kb, UINT64_C(1) << 40),
        F_OR_NIL(hv_event, report.present, REPORT(hv_event)),
        F_UINT(hv_event, scan_us, UINT64_C(1) << 40),
        F_UINT(hv_event, tables_kb, UINT64_C(1) << 40))));

const struct codec link_description = CODEC(hv_description, CODEC_UNBOUNDED, F_TUPLE(
    F_CUSTOM_ALL(link_write_description, link_read_description),
    F_NAME(hv_description, home, is_home)));

const struct codec link_disk = CODEC(disk_info, CODEC_UNBOUNDED, F_TUPLE(
    F_BYTES(disk_info, record.id),
    F_TEXT(disk_info, record.name),
    F_UINT(disk_info, record.kind, DISK_STANDBY),
    F_UINT(disk_info, record.sectors, DISK_SECTORS_MAX),
    F_ANY(disk_info, record.generation),
    F_BYTES(disk_info, record.by),
    F_TEXT(disk_info, record.below),
    F_UINT(disk_info, record.home.kind, HOME_DEVICE),
    F_TEXT(disk_info, record.home.path),
    F_BOOL(disk_info, record.made),
    F_TEXT(disk_info, wish),
    F_TEXT(disk_info, adopted),
    F_BOOL(disk_info, direct),
    F_BOOL(disk_info, replaced),
    F_BOOL(disk_info, missing),
    F_BOOL(disk_info, partial),
    F_UINT(disk_info, record.worth, DISK_IS_VISITORS),
    F_UINT(disk_info, record.replacements, UINT32_MAX),
    F_TEXT(disk_info, device),
    F_BOOL(disk_info, busy),
    F_BOOL(disk_info, in_file),
    F_TEXT(disk_info, volume),
    F_ANY(disk_info, used),
    F_ANY(disk_info, snapshots),
    F_UINT(disk_info, capacity, DISK_SECTORS_MAX),
    F_CLAMPED(disk_info, since, INT64_MAX),
    F_UINT(disk_info, hold, DISK_OWN_FAILED),
    F_OPTIONAL(F_ANY(disk_info, snapshots_kept), F_OPTIONAL(F_ANY(disk_info, qcow2_snapshots)))));

const struct codec link_snap = CODEC(disk_snap, CODEC_UNBOUNDED, F_TUPLE(
    F_BYTES(disk_snap, disk),
    F_BYTES(disk_snap, id),
    F_TEXT(disk_snap, name),
    F_UINT(disk_snap, sectors, DISK_SECTORS_MAX),
    F_ANY(disk_snap, taken),
    F_BYTES(disk_snap, guest),
    F_ANY(disk_snap, disks),
    F_ANY(disk_snap, guests)));

const struct codec link_tenure = CODEC(fence_tenure, CODEC_UNBOUNDED, F_TUPLE(
    F_BYTES(fence_tenure, guest),
    F_ANY(fence_tenure, until),
    F_ANY(fence_tenure, reset_by)));

const struct codec link_fence_facts = CODEC(fence_facts, CODEC_UNBOUNDED, F_TUPLE(
    F_BOOL(fence_facts, watchdog),
    F_TEXT(fence_facts, why),
    F_UINT(fence_facts, orphans, UINT16_MAX)));

const struct codec link_facts = CODEC(agent_facts, CODEC_UNBOUNDED, F_TUPLE(
    F_BOOL(agent_facts, hypervisor),
    F_TEXT(agent_facts, kind),
    F_TEXT(agent_facts, problem),
    F_UINT(agent_facts, environments, UINT16_MAX),
    F_UINT(agent_facts, streams, UINT16_MAX)));

const struct codec link_built = CODEC(link_built, CODEC_UNBOUNDED, F_TUPLE(
    F_ANY(link_built, domid),
    F_ANY(link_built, kb)));

const struct codec link_view = CODEC(hv_view, CODEC_UNBOUNDED, F_ANY(hv_view, position));

const struct codec link_id = CODEC(vi_id, CODEC_UNBOUNDED, F_BYTES(vi_id, b));
const struct codec link_image = CODEC(link_image, CODEC_UNBOUNDED, F_BYTES(link_image, hash));

const struct codec link_file = CODEC(link_file, CODEC_UNBOUNDED, F_TEXT(link_file, text));

const struct codec link_card = CODEC(link_card, CODEC_UNBOUNDED, F_BYTES(link_card, mac));

const struct codec link_env = CODEC(link_env, CODEC_UNBOUNDED, F_TUPLE(
    F_TEXT(link_env, ifname),
    F_TEXT(link_env, bridge),
    F_BOOL(link_env, vnet)));

const struct codec link_listed = CODEC(link_listed, CODEC_UNBOUNDED,
    F_ANY(link_listed, n));

const struct codec link_disks_listed = CODEC(link_disks_listed, CODEC_UNBOUNDED, F_TUPLE(
    F_UINT(link_disks_listed, n, DISKS_MAX),
    F_ANY(link_disks_listed, space.room),
    F_TEXT(link_disks_listed, space.pool.name),
    F_UINT(link_disks_listed, space.pool.health, POOL_FAILED),
    F_ANY(link_disks_listed, space.pool.size),
    F_ANY(link_disks_listed, space.pool.used),
    F_ANY(link_disks_listed, space.pool.metadata_size),
    F_ANY(link_disks_listed, space.pool.metadata_used),
    F_ANY(link_disks_listed, space.pool.reserved),
    F_ANY(link_disks_listed, space.pool.capacity),
    F_ANY(link_disks_listed, space.pool.limit),
    F_OPTIONAL(
        F_ANY(link_disks_listed, space.pool.group.area_size),
        F_ANY(link_disks_listed, space.pool.group.area_used),
        F_ANY(link_disks_listed, space.pool.group.missing_drives),
        F_ANY(link_disks_listed, space.pool.group.inactive),
        F_UINT(link_disks_listed, space.pool.group.threshold, 100),
        F_BOOL(link_disks_listed, space.pool.pinned),
        F_ANY(link_disks_listed, space.pool.snapshot_ms),
        F_TEXT(link_disks_listed, space.pool.renamed),
        F_TEXT(link_disks_listed, space.pool.complaint),
        F_TEXT(link_disks_listed, space.pool.stalled))));

const struct codec link_saved = CODEC(hv_saved, CODEC_UNBOUNDED, F_TUPLE(
    F_BYTES(hv_saved, uuid),
    F_BOOL(hv_saved, incoming),
    F_UINT(hv_saved, file_bytes, INT64_MAX),
    F_UINT(hv_saved, stream_bytes, INT64_MAX),
    F_UINT(hv_saved, memory_kb, KB_MAX),
    F_UINT(hv_saved, extra_kb, KB_MAX),
    F_STRUCT(hv_saved, cpu, hv_cpu_codec),
    F_ANY(hv_saved, tsc_khz)));

const struct codec link_saved_listed = CODEC(link_saved_listed, CODEC_UNBOUNDED, F_TUPLE(
    F_UINT(link_saved_listed, n, HV_GUESTS_MAX),
    F_ANY(link_saved_listed, host.free_bytes),
    F_ANY(link_saved_listed, host.save_kb_s),
    F_ANY(link_saved_listed, host.restore_kb_s)));

const struct codec link_progress = CODEC(link_progress, CODEC_UNBOUNDED, F_TUPLE(
    F_ANY(link_progress, id),
    F_ANY(link_progress, in_sync),
    F_ANY(link_progress, sectors),
    F_ANY(link_progress, to_copy)));

const struct codec link_verified = CODEC(verify_result, CODEC_UNBOUNDED, F_TUPLE(
    F_RANGE(verify_result, sectors, 1, VERIFY_PIECE_MOST),
    F_UINT(verify_result, empty, VERIFY_PIECE_MOST),
    F_BOOL(verify_result, stopped),
    F_LIST(verify_result, found, n, F_TUPLE(
        F_UINT(verify_result, found[0].range.first, DISK_SECTORS_MAX),
        F_RANGE(verify_result, found[0].range.sectors, 1, VERIFY_PIECE_MOST),
        F_UINT(verify_result, found[0].unreadable, VERIFY_BOTH),
        F_UINT(verify_result, found[0].repaired, VERIFY_STANDBY)))));

const struct codec link_lost = CODEC(link_lost, CODEC_UNBOUNDED, F_TUPLE(
    F_ANY(link_lost, id),
    F_TUPLE(
        F_BOOL(link_lost, damage.writes_lost),
        F_LIST(link_lost, damage.unreadable, damage.n, F_TUPLE(
            F_UINT(link_lost, damage.unreadable[0].first, DISK_SECTORS_MAX),
            F_UINT(link_lost, damage.unreadable[0].sectors, DISK_LOST_SECTORS_MAX))))));
/* clang-format on */
