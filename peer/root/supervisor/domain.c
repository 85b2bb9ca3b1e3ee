/* Waits until this host is in a domain. systemd may start the service before `violin init` or
 * `violin join`, as when a package installs it: then nobody has to start it again afterwards. */
#include <signal.h>
#include <unistd.h>

#include "peer/base/log.h"
#include "peer/base/systemd.h"
#include "peer/common/keys/keys.h"
#include "peer/root/supervisor/supervisor.h"

#define LOOK_EVERY_US 500000

void supervisor_wait_for_domain(const char *state_dir)
{
    if (identity_exists(state_dir))
        return;
    signal(SIGHUP, SIG_IGN); /* there is nothing to read again yet */
    systemd_tell("READY", "1");
    systemd_tell("STATUS",
                 "In no domain yet: run `violin init --domain NAME` on the first host, and "
                 "`violin join TOKEN` on every other");
    while (!identity_exists(state_dir)) {
        usleep(LOOK_EVERY_US);
        systemd_tell("WATCHDOG", "1");
    }
    systemd_tell("STATUS", "");
    vi_log(VI_LOG_INFO, "supervisor", "this host is in a domain now");
}
