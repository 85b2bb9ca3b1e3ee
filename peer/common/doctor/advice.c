/* What each kind of warning means for guests, and what to do. The warning itself says what is
 * wrong, and often names a command that fits better than the general one here. */
#include <string.h>

#include "peer/base/array.h"
#include "peer/common/doctor/doctor.h"

static const struct advice all[] = {
    {"hypervisor", true, "Guests run on, but Violin can't see, resize or migrate them.",
     "`xl info` must answer; `systemctl status xen` says why it doesn't.", NULL},
    {"store", true, "Guests can't migrate, because each step must be written down first.",
     "Make room on the disk that has `state-dir`, and look into `journalctl -u violin`.", NULL},
    {"session", false, "Guests can't migrate between the two hosts, nor reach each other.",
     "Compare the clocks of both hosts (`timedatectl`) and their certificates (`violin cert`).",
     NULL},
    {"revoked", true, "Guests of this host don't reach those of other hosts, and can't migrate.",
     "`systemctl stop violin`, `violin join --new TOKEN` with a new token, and `systemctl start "
     "violin`.",
     NULL},
    {"certificate", false,
     "Once it has ended, guests here don't reach those of other hosts, and can't migrate.",
     "Do what the warning says. `violin cert renew` tries a renewal at once, and says what is in "
     "the way.",
     NULL},
    {"authority", false, "Hosts may come to trust different authorities, and refuse each other.",
     "`violin authority retire --force` on the host with the key that shall count. On each host "
     "that follows the other key: `systemctl stop violin`, `violin join --new TOKEN` and "
     "`systemctl start violin`.",
     NULL},
    {"handover", true, "A guest is suspended until both hosts agree who has it.",
     "Bring the other host back. If it is off for good, `violin handover list` shows the "
     "migration, "
     "and `violin handover resolve ID keep-here` runs the guest here: see `man "
     "violin-troubleshooting`.",
     NULL},
    {"grant", false, "From the end date on, the environment's guests are kept off.",
     "`violin env grant ENV --until DAY` extends the grant, and `violin env ungrant ENV` withdraws "
     "it.",
     NULL},
    {"replica", false, "If the guest's site is lost, more of its data is lost than you planned.",
     "`violin guest points GUEST` shows what there is. Check the link to the guest's host, and the "
     "space in both pools.",
     NULL},
    {"recovery", true, "A guest may run at both sites, and its two copies drift apart.",
     "In the environment's home, use `violin env recover ENV --choose recovered` or `--choose "
     "original`. The disks of both stay. Where neither copy yields, remove one.",
     NULL},
    {"mac", true, "The guest is paused.",
     "Destroy it if it is a copy; give a clone another `mac=`, and start it again.", NULL},
    {"copy", false, "The copy starts no guest, and is in no domain.",
     "Run `violin join --new TOKEN` on the copy, with a token of `violin invite`.", NULL},
    {"given", false, "This copy of the guest is paused. The other host has the guest itself.",
     "Don't run it here. Use `violin migrate` on the host that has it.", NULL},
    {"halted", true, "The guest doesn't run on this host.",
     "Bring back the witnesses that `violin env show ENVIRONMENT` names, or make room. `man "
     "violin-protection` says what to do if they are gone for good.",
     NULL},
    {"unprotected", false, "If this host dies, the guest is gone until the host is back.",
     "`violin env show ENVIRONMENT` says for each guest what is missing.", NULL},
    {"absent", false, "If the host is off, its guests are down until it is back.",
     "Start the host and Violin on it. If it is gone for good, use the command that the warning "
     "names.",
     NULL},
    {"partner", false, "Our guests in that domain may be down, and don't reach those here.",
     "Ask that domain's operator. If they are gone for good, give them up with `violin env deny "
     "ENV DOMAIN --lost`.",
     NULL},
    {"crashed", true, "The guest doesn't run, or not for long.",
     "`violin history GUEST` shows its crashes, and `xl console` why the next one comes. Start or "
     "stop it with the command that the warning names.",
     NULL},
    {"guarantee", false, "The guest has less memory or another CPU weight than you gave it.",
     "Free some memory with `violin migrate`: Violin takes none that is in use. Set a guest that "
     "is paused or in no environment with `xl mem-set` and `xl sched-credit2`.",
     NULL},
    {"create", false,
     "Other hosts get new guests first, until one is created here or ten minutes pass.",
     "If the guest boots on other hosts, look into this host's `xl dmesg` and /var/log/xen. "
     "`violin drain` keeps guests away until it is repaired.",
     NULL},
    {"oom", false, "A program in the guest has lost its work, or a service is down.",
     "`violin todo` says if the guest's maximum is too low, and `violin guests` why it can't grow. "
     "The guest's `dmesg` names the process, and a cgroup whose limit it has met.",
     NULL},
    {"standby", false, "The guest's writes are as slow as its standby.",
     "Mend the standby's network or disk, or add a host with room, which then takes its place.",
     NULL},
    {"primary", true, "The two copies drift apart, and the guest of the older one doesn't start.",
     "`violin disk show DISK` lists both. Save what you need from one, and remove that and its "
     "guest.",
     NULL},
    {"verify", true,
     "One of the two copies is damaged. The guest reads wrong data now, or would after a failover "
     "or a migration.",
     "Find out which host's storage is at fault, and use `violin disk verify DISK --repair "
     "primary` or `--repair standby`. See violin-protection(7).",
     NULL},
    {"shortage", false, "Guests get less than they need, so they run slowly or out of memory.",
     "Do what the warning says. `violin explain GUEST` shows why the guest stays, and why each "
     "host doesn't take it. A higher `payoff-horizon` starts long copies earlier.",
     NULL},
    {"room", false, "Guests can't come here, nor fail over to this host.",
     "Make room on that file system. `violin image list` and `violin disk list` show what Violin "
     "has there.",
     NULL},
    {"pool", false,
     "New disks and snapshots may be refused. In a pool that is full or has failed, guests' writes "
     "fail.",
     "Do what the warning says, and never kill a command of LVM. `violin disk list` shows what the "
     "pool has.",
     NULL},
    {"watchdog", false, "If this host hangs for longer than that, a guest may run twice.",
     "Set `watchdog = \"yes\"`, leave one of dom0's two Xen watchdog timers to Violin, and use "
     "`systemctl restart violin`.",
     NULL},
    {"guest", false, "A guest or an environment can't be used on this host as it should.",
     "`violin explain NAME` shows what Violin knows about it.", NULL},
    {"network", false, "Other hosts may not reach this one, nor guests there the guests here.",
     "`violin reachability` shows the way to each host.", NULL},
    {"federation", false, "Guests of the other domain may not come here, or not be reached.",
     "The other domain's operator removes environments, or denies them this domain. `violin "
     "domains` shows the limits and what is used of them.",
     NULL},
    {"envmove", false, "Its guests reach each other only over the link between both domains.",
     "`violin env moves` shows what hinders it; `violin env move ENV DOMAIN` tries it again.",
     NULL},
    {"start", true, "The guest doesn't run.",
     "`violin env show ENVIRONMENT` says why; `violin env start` tries it again. Start a guest "
     "that you made yourself with `xl create`.",
     NULL},
    {"namesake", false, "If they are two guests, the one of this host doesn't run.",
     "Start it with `xl create`, and give one of them another name for the next reboot. If they "
     "are the same guest, do nothing: the warning ends after a day.",
     NULL},
    {"edit", false, "The guest runs as it did before its edit, and `violin guest start` may fail.",
     "`violin history GUEST` has libxl's reason. Correct the edit with `violin guest edit GUEST`, "
     "or add `--undo` to discard it.",
     NULL},
    {"xl", false, "The guest lacks that change, now or from its next start on.",
     "Repeat the change with `violin guest edit GUEST`. The warning ends after ten minutes, and "
     "`violin history GUEST` keeps it.",
     NULL},
    {"queue", false, "The job won't run until somebody makes room for it.",
     "`violin queue` says what is in its way. Stop or migrate that, or cancel the job.", NULL},
    {"rule", false, "Guests may run where the rule was meant to keep them from.",
     "Start or migrate the rule's guests; `violin explain GUEST` says why one stays. To give the "
     "rule up, use `violin env rule ENV --remove N`.",
     NULL},
    {"conflict", true, "One of the two guests isn't reached.",
     "End one of them if both are the same guest; else give one another `mac=`.", NULL},
    {"devices", true, "Guests of an environment here may not reach each other, or the LAN.",
     "Run the command that the warning names; `man violin-troubleshooting` has more.", NULL},
    {"limit", false, "Some of what guests send doesn't arrive.",
     "Raise the limit in the configuration and use `systemctl restart violin`, or find out which "
     "guest sends so much.",
     NULL},
    {"datapath", false, "Guests' traffic with other hosts is slower than it could be.",
     "Do what the warning says; `man violin-troubleshooting` has more.", NULL},
    {"drain", false, "The guests that are left would stop with the host.",
     "`violin drain` says for each why it is still here.", NULL},
    {"placement", false, "Guests may migrate back and forth.",
     "Set the same `placement` on all hosts, and use `violin config reload` there.", NULL},
    {"mode", false, "Some hosts resize and migrate guests, and others don't.",
     "`violin mode --domain MODE` gives all hosts the same one.", NULL},
    {"sleep", false, "Guests may lack room, or the domain uses more energy than it needs.",
     "Switch a host that did not wake on by hand. `man violin-balancing` says what to check.",
     NULL},
    {"image", false, "Guests that need an image may not come here.",
     "`violin image list` shows what this host has; check the disk of a host that gives wrong "
     "images. The warning ends ten minutes after the last case.",
     NULL},
    {"settings", false, "Violin may work otherwise than you meant.",
     "`violin config check` lists all doubtful lines; correct them, and use `violin config "
     "reload`.",
     NULL},
    {"other", false, "Guests may suffer: the warning says how.",
     "`man violin-troubleshooting` explains the warnings.", NULL},
    {"dom0", false, "Few guests or none can come.", DOCTOR_DOM0_REMEDY, DOCTOR_DOM0},
};

const struct advice *doctor_advice(const char *check)
{
    for (unsigned i = 0; i < ARRAY_SIZE(all); i++)
        if (!strcmp(all[i].check, check))
            return &all[i];
    return NULL;
}
