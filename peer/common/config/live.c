/* The settings that a running peer takes over when it is told to read its configuration again. All
 * others are only read when a process starts. See config.h. */
#include "peer/common/config/config.h"

#include "peer/base/index/lists.h"

static const char *const live[] = {
    "log-level", "cert-lifetime", "start-guests", "migration-bandwidth", "image-cache-size",
    "image-bandwidth", "pinned", "verify-interval", "verify-rate",
    /* what root allows; the agent reads them itself */
    "image-dirs", "disk-adopt", "disk-shared", "disk-scripts", "vif-scripts", "boot-loaders",
    "vnc-listen", "lan-bridges", "disk-properties", "disk-pool", "disk-overcommit",
    "simulated-pool-size",
    /* hosts that sleep */
    "sleep-after", "sleep-headroom", "sleep-exempt", "wake-timeout",
    /* the policy */
    "mode", "placement", "memory-reserve", "dom0-cpu", "evaluation-period", "evaluations-needed",
    "evaluations-of", "range-low", "range-high", "memory-floor", "min-memory", "shrink-window",
    "settle-time", "cooldown", "no-return", "moves-per-hour", "arrivals-max", "payoff-horizon",
    "forecast-after", "report-stale", "saturation", "uplink-speed", "disk-speed", "env-cooldown",
    "foreign-disk-size", "env-moves-at-once", "env-return-wait", "foreign-shares", "max-pause",
    "grow-into-failover", "smt-yield", "departures-max", "cpu-speed"};

bool config_is_live(const char *name)
{
    return vi_word_among(live, name);
}
