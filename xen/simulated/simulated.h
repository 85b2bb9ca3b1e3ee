/* The simulated hypervisor, for the demo, for tests and for trying Violin without Xen. The host and
 * its guests are only numbers (model.h), but migration streams and disks are real, and a guest may
 * have a network namespace with a real interface.
 *
 * Its folder contains:
 *   host.conf              settings as key=value, in any order:
 *                            cpus=2 memory=2048 dom0=256   the host; memory and dom0 in MiB
 *                            sockets=2 threads=2   how its CPUs are grouped; it has runqueues then
 *                            pool=8         guests have only the first so many CPUs
 *                            sched=null     its scheduler can't park guests
 *                            tables         guests take memory for page tables
 *                            mhz=2400       the clock rate that it reports
 *                            dom0-load=2    percent of one CPU that dom0 uses
 *                            stream=8       MiB of a guest's memory that a migration sends at most
 *                            xen=4.20       the Xen that the host resembles; 4.17 if not given
 *                            generation=N   of its CPU: 1 adds AVX2 for guests, 2 also AVX512F
 *                            tsc=MHZ        the frequency of its time stamp counter
 *                            uplink=120 disk=120   their speeds in MiB/s
 *                            save=500       MiB/s at which it saves and restores used memory
 *                            no-dom0-mem    Xen was started without `dom0_mem=`
 *                            shadow         Xen has shadow paging, so PV guests migrate live
 *                            scan=1000      they do so without it; the MiB/s that scans report
 *                            no-hook        the rounds of a copy can't be steered
 *                            late=MS        begins with `late-lists` and `late-domains`
 *                            netns=PREFIX   a guest that Violin makes gets its interface in the
 *                                           network namespace PREFIX + its name, which must exist
 *   boot_id                made if missing; `reboot-host` replaces it
 *   guests/UUID            one line per guest, replaced atomically; guests outlive the agent
 *   guests/UUID.ID.writes  what the guest has written to the disk ID (disk.c)
 *   guests/UUID.memory     the memory of a guest that has dumps (memory.h)
 *   guests/UUID.offer      the offer of memory to a guest with `reporter=outside`
 *   dumps/NAME/0, 1, …     dumps of memory, put there by the user
 *   storage/               stands for / in the paths of shared disks; hosts share it by a link
 *   storage.fault          `STEP fails` or `STEP hangs`, for a step of shared.c; once that has
 *                          happened, storage.met exists
 *   create.fault           libxl refuses new domains with this option, as `nx=0`, or `all`
 *   NAME.save              a guest that `save` has written
 *   saved/                 the guests that Violin has saved (peer/root/saved/)
 *   saved.space            the MiB that those may take together, as if the disk had no more
 *   watchdog               exists while the host's watchdog is armed (fencing.c)
 *   xenconsole.DOMID       whoever locks it stands for `xl console` (view.c)
 *   sim.sock               the control socket: a command per line; answers `ok …` or `error …`
 *
 * Commands:
 *   create KEY=VALUE…      makes a guest, see below
 *   list                   one item per guest, separated by "; ": name= uuid= domid= state=
 *                          incoming=0|1 memory= target= maxmem= used= cpu= weight= cap= cpu_ms=
 *                          steal_ms= mac= bridge= slowed= parked= kills= spread=, which counts
 *                          the vCPUs that Violin has pinned
 *   load NAME [cpu=…] [used=…] [dirty=…] [writes=…] [rest=…]   changes a guest's load
 *             [sends=…] [receives=…] [disk-io=…]   MiB/s that are only counted; also for `create`
 *   outside NAME KB [REPORT]   a guest with `reporter=outside` has so much memory now, and has
 *                          written this report: `ok TARGET_KB LIMIT_KB`
 *   offer NAME             `ok` and the text of the guest's offer of memory (xen/offer.h)
 *   verify NAME            compares the guest's disks with what it has written to them:
 *                          `ok blocks=N bad=N errors=N`
 *   fail-disks NAME        lets every further write of the guest to this host's disks fail
 *   reserve uuid=U memory=MIB   allocates the memory of a guest with dumps before it arrives
 *   mem-set NAME MIB       sets the guest's memory target, as `xl mem-set` does
 *   weight NAME N          sets its weight, as `xl sched-credit2` does
 *   pause NAME, unpause NAME, vcpu-set NAME N, save NAME, restore NAME   as `xl` does
 *   config-update NAME MIB   stores a text with that `maxmem`, for a reboot by `xl`
 *   block-attach NAME DISK VDEV, block-detach NAME DISK   as `xl` does; the first also takes a path
 *   network-attach NAME    gives a guest without a namespace one more card
 *   network-detach NAME DEVID   takes a card away; the others keep their `devid`
 *   network-replug NAME BRIDGE   detaches that card, and attaches it to another bridge at once
 *   destroy NAME, shutdown NAME, reboot NAME, crash NAME, rename OLD NEW, reboot-host
 *   stall SECONDS: holds the event loop up, as libxl does while it builds a large guest
 *   dom0-load PERCENT      of one CPU that dom0 uses, until the agent starts again
 *   no-scan                PV guests' memory can't be scanned any more
 *   late-lists MS          a list of guests is that old when it comes, as from a busy dom0
 *   late-domains MS        a new domain is in the list that long before its maker learns of it
 *
 * Keys of `create`:
 *   name=N uuid=U memory=MIB maxmem=MIB vcpus=N mac=M bridge=B   a bridge follows its mac
 *   netns=NS ifname=eth0   the guest's network namespace, and its interface there
 *   image=HASH… kernel=HASH ramdisk=HASH   files in the image folders; the guest can migrate
 *                          only to hosts that have them, too
 *   kernel-file=PATH       a kernel outside the image folders
 *   type=pvh|hvm|pv bootloader=pygrub vncpasswd=WORD cmdline=WORD   as in xl.cfg(5)
 *   disk=NAME|ID[:VDEV]…   this host's disks
 *   disk=/PATH[:VDEV]…     raw files below `disk-adopt`
 *   shared=/PATH[:VDEV]…   raw files on shared storage
 *   writes=N               blocks per second that the guest writes to random places of its disks
 *   cpu=PERCENT used=MIB dirty=MIB   its load; `dirty` is per second, and less in the
 *                          proportion in which a migration slows the guest
 *   dumps=NAME             it has real memory and changes, and its stream has Xen's format
 *   reporter=violin|agent|tools|none|outside   who reports its memory; `violin` is the script
 *   hotplug=yes            it reports that it can take memory beyond its maximum
 *   freezes=no|yes|fails|briefly|later           how its agent answers a request to freeze; also
 *       for `load`. later: its hooks don't end
 *   deaf=yes               it ignores requests to shut down or reboot; also for `load`
 *   rate=MIB working-set=MIB reads=MIB scans=MIB   its programs and its page cache (kernel.h);
 *                          all but the working set are per second; also for `load`
 *   rest=SECONDS           time until its balloon is at rest and the guest can be described
 *   movable=no             the guest can't migrate
 *   unread=yes             it is listed without devices, as one whose configuration libxl lacks
 *   on_poweroff=… on_reboot=… on_crash=…   destroy, restart or preserve
 *
 * A guest with `netns` has one end of a veth pair there, with the name `ifname` and its MAC. The
 * other end, vs-<8 hex digits of the UUID>, is in the environment's bridge while the guest runs
 * here. While the guest is suspended or incoming, that end waits in the `limbo` namespace, from
 * where the host that lets the guest run fetches it. */
#ifndef XEN_SIMULATED_H
#define XEN_SIMULATED_H

#include <uv.h>

#include "xen/allowed.h"
#include "xen/disks/disks.h"

struct hypervisor_simulated_config {
    const char *dir; /* made if missing */
    /* with the kernels, ramdisks and read-only disks of guests, as for libxl */
    const char *const *image_folders;
    unsigned n_image_folders;
    /* bridge for interfaces that lead out of the environment; NULL: none */
    const char *outside_bridge;
    /* Name of a network namespace (see `ip netns`) for interfaces of guests that migrate. NULL:
     * guests that have a `netns` can't migrate. */
    const char *limbo;
    /* From disk_host_open(); it must outlive the hypervisor. NULL: guests have no writable
     * disks. */
    struct disks *disks;
};

/* Returns NULL with a sentence in why if it fails. After ops->close, run the loop until all handles
 * are closed. */
struct hypervisor *hypervisor_simulated_open(uv_loop_t *loop,
                                             const struct hypervisor_simulated_config *cfg,
                                             char *why, size_t why_size);
/* From now on root allows this, in the place of the configuration's image_folders. */
void hypervisor_simulated_allow(struct hypervisor *h, const struct allowed *allowed);

#endif
