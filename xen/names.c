/* Names of the hypervisor interface's enumerations, for messages, JSON and the log. */
#include "xen/hypervisor.h"

const char *hv_state_name(enum hv_guest_state s)
{
    switch (s) {
    case HV_RUNNING: return "running";
    case HV_PAUSED: return "paused";
    case HV_SUSPENDED: return "suspended";
    case HV_SHUTDOWN: return "shutdown";
    }
    return "unknown";
}

const char *hv_reason_name(enum hv_reason r)
{
    switch (r) {
    case HV_REASON_NONE: return "";
    case HV_POWEROFF: return "poweroff";
    case HV_REBOOT: return "reboot";
    case HV_SUSPEND: return "suspend";
    case HV_CRASH: return "crash";
    case HV_WATCHDOG: return "watchdog";
    }
    return "unknown";
}

const char *hv_type_name(enum hv_type t)
{
    switch (t) {
    case HV_PVH: return "pvh";
    case HV_HVM: return "hvm";
    case HV_PV: return "pv";
    }
    return "unknown";
}

const char *hv_not_live_text(enum hv_not_live why)
{
    switch (why) {
    case HV_LIVE: break;
    case HV_NOT_LIVE_XEN:
        return "this Xen has no shadow paging, and Violin can do without it only on 4.17 and 4.20";
    case HV_NOT_LIVE_HOOK: return "rounds.so is missing on this host; install Violin again";
    case HV_NOT_LIVE_32_BIT: return "it is a 32-bit PV guest";
    case HV_NOT_LIVE_KERNEL: return "its kernel has no linear p2m list, or hasn't booted yet";
    case HV_NOT_LIVE_SIZE: return "its addresses reach beyond 768 GiB, or far beyond its `maxmem`";
    case HV_NOT_LIVE_DOM0: return "dom0 needs 12 MiB of available memory for each GiB of the guest";
    case HV_NOT_LIVE_FAILED: return "a live migration of it has failed within the last hour";
    }
    return "";
}

bool hv_vdev_ok(const char *vdev)
{
    if (*vdev < 'a' || *vdev > 'z')
        return false;
    for (; *vdev; vdev++)
        if (!((*vdev >= 'a' && *vdev <= 'z') || (*vdev >= '0' && *vdev <= '9')))
            return false;
    return true;
}
