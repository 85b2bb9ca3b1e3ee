/* The decision about each key of libxl's JSON configuration, up to libxl 4.21. See options.h.
 *
 * A value that `usual` has is what libxl takes by itself, or what the description says. For all
 * others a reason must be short: people read it after "NAME can't migrate: `option`: ". */
#include <string.h>

#include "xen/libxl/options.h"

#define TOLD(p)                                                                                    \
    {                                                                                              \
        .path = p, .fate = OPTION_TOLD                                                             \
    }
#define HARMLESS(p, reason)                                                                        \
    {                                                                                              \
        .path = p, .fate = OPTION_HARMLESS, .why = reason                                          \
    }
#define REFUSED(p, n, as, normal, reason)                                                          \
    {                                                                                              \
        .path = p, .name = n, .fate = OPTION_REFUSED, .form = as, .usual = normal, .why = reason   \
    }
#define SWITCH(p, n, normal)                                                                       \
    {                                                                                              \
        .path = p, .name = n, .fate = OPTION_CARRIED, .form = OPTION_SWITCH, .usual = normal       \
    }
#define TRUTH(p, n)                                                                                \
    {                                                                                              \
        .path = p, .name = n, .fate = OPTION_CARRIED, .form = OPTION_TRUTH, .usual = "0"           \
    }
#define NUMBER(p, n, normal, from, to)                                                             \
    {                                                                                              \
        .path = p, .name = n, .fate = OPTION_CARRIED, .form = OPTION_NUMBER, .usual = normal,      \
        .least = from, .most = to                                                                  \
    }
#define WORD(p, n, normal, list, reason)                                                           \
    {                                                                                              \
        .path = p, .name = n, .fate = OPTION_CARRIED, .form = OPTION_WORD, .usual = normal,        \
        .words = list, .why = reason                                                               \
    }
#define WORDS(p, n, list, reason)                                                                  \
    {                                                                                              \
        .path = p, .name = n, .fate = OPTION_CARRIED, .form = OPTION_WORDS, .words = list,         \
        .why = reason                                                                              \
    }
#define TEXT(p, n, normal, valid, reason)                                                          \
    {                                                                                              \
        .path = p, .name = n, .fate = OPTION_CARRIED, .form = OPTION_TEXT, .usual = normal,        \
        .ok = valid, .why = reason                                                                 \
    }
#define LIST(p, n, as, to)                                                                         \
    {                                                                                              \
        .path = p, .name = n, .fate = OPTION_CARRIED, .form = as, .most = to                       \
    }
/* what libxl only reads for devices or programs that are refused by another key */
#define UNUSED(p, with)  HARMLESS(p, "it is only used with `" with "`, which is refused")
#define DEVICES(p, n, r) REFUSED(p, n, OPTION_WORDS, NULL, r)

/* console.c takes `listen` and `findunused` out of a guest that leaves, and sets them for one that
 * comes. */
#define SCREEN(p)                                                                                  \
    SWITCH(p "vnc/enable", "vnc", "1"),                                                            \
        WORD(p "vnc/listen", "vnclisten", "127.0.0.1", "127.0.0.1 localhost",                      \
             "each host decides where a console listens"),                                         \
        TEXT(p "vnc/passwd", "vncpasswd", NULL, option_is_line, LINE),                             \
        NUMBER(p "vnc/display", "vncdisplay", "0", 0, 99),                                         \
        SWITCH(p "vnc/findunused", "vncunused", "1"),                                              \
        TEXT(p "keymap", "keymap", NULL, option_is_keymap, "it isn't the name of a keymap"),       \
        HARMLESS(p "sdl", WINDOW)

#define B       "b_info/"
#define H       "b_info/type.hvm/"
#define N       "nics/#/"
#define D       "disks/#/"
#define V       "vfbs/#/"
#define K       "vkbs/#/"
#define FILES   "it names a file of this host"
#define XSM     "each host has security labels of its own"
#define PASSED  "it belongs to this host's hardware"
#define COLO    "the guest is replicated by COLO"
#define UNKNOWN "Violin doesn't know this action"
#define ACTION                                                                                     \
    "destroy restart preserve coredump_destroy coredump_restart restart_rename soft_reset"
#define SERIAL "other hosts needn't have what its serial port leads to"
#define USB    "only the emulated tablet, mouse and keyboard can migrate"
#define LOADER "only pygrub and GRUB for Xen can migrate"
#define LINE   "it has characters that can't be sent"
#define WINDOW "the next host shows the screen by VNC"
#define DRIVER "its driver domain is on this host"
#define CPUS   4095

static const struct option table[] = {
    TOLD("c_info/type"),
    TOLD("c_info/name"),
    TOLD("c_info/uuid"),
    HARMLESS("c_info/domid", "each host numbers its domains itself"),
    SWITCH("c_info/hap", "hap", "1"),
    SWITCH("c_info/oos", "oos", "1"),
    HARMLESS("c_info/ssidref", "it is the number of `seclabel`, which is refused"),
    REFUSED("c_info/ssid_label", "seclabel", OPTION_TEXT, NULL, XSM),
    {.path = "c_info/xsdata",
     .name = "vm-data",
     .fate = OPTION_CARRIED,
     .form = OPTION_STORE,
     .ok = option_is_data,
     .why = "only short text below vm-data can migrate"},
    REFUSED("c_info/platformdata", "platformdata", OPTION_STORE, NULL, "xl doesn't know it"),
    REFUSED("c_info/poolid", "pool", OPTION_NUMBER, "0", "it is given by its number"),
    TEXT("c_info/pool_name", "pool", "Pool-0", option_is_name, "its name can't be sent"),
    HARMLESS("c_info/run_hotplug_scripts", "each host connects devices in its own way"),
    REFUSED("c_info/driver_domain", "driver_domain", OPTION_SWITCH, "0",
            "other guests of this host depend on it"),
    REFUSED("c_info/passthrough", "passthrough", OPTION_WORD, "default disabled", PASSED),
    REFUSED("c_info/xend_suspend_evtchn_compat", "xend_suspend_evtchn_compat", OPTION_SWITCH, "0",
            "other hosts don't let guests write there"),

    TOLD(B "max_vcpus"),
    {.path = B "avail_vcpus",
     .name = "vcpus",
     .fate = OPTION_CARRIED,
     .form = OPTION_NUMBERS,
     .most = 127},
    REFUSED(B "cpumap", "cpumap", OPTION_NUMBERS, NULL, "xl doesn't know it; use `cpus`"),
    HARMLESS(B "nodemap", "libxl chooses NUMA nodes on each host"),
    LIST(B "vcpu_hard_affinity", "cpus", OPTION_CPUS, CPUS),
    LIST(B "vcpu_soft_affinity", "cpus_soft", OPTION_CPUS, CPUS),
    SWITCH(B "numa_placement", "numa_placement", "1"),
    WORD(B "tsc_mode", "tsc_mode", "default", "default always_emulate native",
         "Xen has removed this mode"),
    TOLD(B "max_memkb"),
    TOLD(B "target_memkb"),
    NUMBER(B "video_memkb", "videoram", "0", 0, 1 << 20),
    NUMBER(B "shadow_memkb", "shadow_memory", NULL, 0, 1 << 22),
    UNUSED(B "iommu_memkb", "pci"),
    NUMBER(B "rtc_timeoffset", "rtc_timeoffset", "0", 0, UINT32_MAX),
    HARMLESS(B "exec_ssidref", "it is the number of `seclabel`, which is refused"),
    REFUSED(B "exec_ssid_label", "seclabel", OPTION_TEXT, NULL, XSM),
    SWITCH(B "localtime", "localtime", "0"),
    REFUSED(B "disable_migrate", "nomigrate", OPTION_SWITCH, "0", "its configuration forbids it"),
    {.path = B "cpuid",
     .name = "cpuid",
     .fate = OPTION_CARRIED,
     .form = OPTION_CPUID,
     .why = "write it as in xl.cfg(5), like `host,avx512f=0`"},
    HARMLESS(B "blkdev_start", "only names of later disks begin with it"),
    REFUSED(B "vnuma_nodes", "vnuma", OPTION_WORDS, NULL, "its NUMA nodes are those of this host"),
    NUMBER(B "max_grant_frames", "max_grant_frames", NULL, 0, 1 << 20),
    NUMBER(B "max_maptrack_frames", "max_maptrack_frames", NULL, 0, 1 << 20),
    NUMBER(B "max_grant_version", "max_grant_version", "2", 0, 2),
    REFUSED(B "device_model_version", "device_model_version", OPTION_WORD, "qemu_xen",
            "only the device model `qemu-xen` can migrate"),
    REFUSED(B "device_model_stubdomain", "device_model_stubdomain_override", OPTION_SWITCH, "0",
            "a device model in a domain of its own can't migrate"),
    UNUSED(B "stubdomain_memkb", "device_model_stubdomain_override"),
    UNUSED(B "stubdomain_kernel", "device_model_stubdomain_override"),
    UNUSED(B "stubdomain_cmdline", "device_model_stubdomain_override"),
    UNUSED(B "stubdomain_ramdisk", "device_model_stubdomain_override"),
    REFUSED(B "device_model", "device_model_override", OPTION_TEXT, NULL, FILES),
    UNUSED(B "device_model_ssidref", "device_model_stubdomain_override"),
    REFUSED(B "device_model_ssid_label", "device_model_stubdomain_seclabel", OPTION_TEXT, NULL,
            XSM),
    REFUSED(B "device_model_user", "device_model_user", OPTION_TEXT, NULL,
            "other hosts have other users; `dm_restrict` can migrate"),
    REFUSED(B "extra", "device_model_args", OPTION_WORDS, NULL, "other hosts don't accept them"),
    REFUSED(B "extra_pv", "device_model_args_pv", OPTION_WORDS, NULL,
            "other hosts don't accept them"),
    REFUSED(B "extra_hvm", "device_model_args_hvm", OPTION_WORDS, NULL,
            "other hosts don't accept them"),
    HARMLESS(B "sched_params/sched", "each host has one scheduler for all guests"),
    TOLD(B "sched_params/weight"),
    TOLD(B "sched_params/cap"),
    REFUSED(B "sched_params/period", "period", OPTION_NUMBER, "0",
            "only the RTDS scheduler has it"),
    REFUSED(B "sched_params/budget", "budget", OPTION_NUMBER, "0",
            "only the RTDS scheduler has it"),
    REFUSED(B "sched_params/extratime", "extratime", OPTION_NUMBER, "0 1",
            "only the RTDS scheduler has it"),
    HARMLESS(B "sched_params/slice", "Xen has no scheduler any more that reads it"),
    HARMLESS(B "sched_params/latency", "Xen has no scheduler any more that reads it"),
    DEVICES(B "ioports", "ioports", PASSED),
    DEVICES(B "irqs", "irqs", PASSED),
    DEVICES(B "iomem", "iomem", PASSED),
    HARMLESS(B "claim_mode", "it only matters while a guest is made"),
    NUMBER(B "event_channels", "max_event_channels", "0 1023", 1, 131071),
    TOLD(B "kernel"),
    TOLD(B "cmdline"),
    TOLD(B "ramdisk"),
    REFUSED(B "device_tree", "device_tree", OPTION_TEXT, NULL, FILES),
    SWITCH(B "acpi", "acpi", "1"),
    WORD(B "bootloader", "bootloader", NULL, "pygrub", LOADER),
    {.path = B "bootloader_args",
     .name = "bootloader_args",
     .fate = OPTION_CARRIED,
     .form = OPTION_WORDS,
     .ok = option_is_pygrub_argument,
     .why = "only --quiet, --entry, --offset, --kernel and --ramdisk migrate"},
    HARMLESS(B "bootloader_restrict", "Violin always runs pygrub without privileges"),
    HARMLESS(B "bootloader_user", "each host has its own user for pygrub"),
    WORD(B "timer_mode", "timer_mode", "unknown no_delay_for_missed_ticks",
         "delay_for_missed_ticks no_delay_for_missed_ticks no_missed_ticks_pending "
         "one_missed_tick_pending",
         "Violin doesn't know this mode"),
    SWITCH(B "nested_hvm", "nestedhvm", "0"),
    SWITCH(B "apic", "apic", "1"),
    {.path = B "dm_restrict",
     .name = "dm_restrict",
     .fate = OPTION_CARRIED,
     .form = OPTION_SWITCH,
     .usual = "0",
     .open_for_hvm = true},
    REFUSED(B "tee", "tee", OPTION_WORD, "none", PASSED),
    REFUSED(B "llc_colors", "llc_colors", OPTION_NUMBERS, NULL, PASSED),
    REFUSED(B "arch_arm/gic_version", "gic_version", OPTION_WORD, "default", PASSED),
    REFUSED(B "arch_arm/vuart", "vuart", OPTION_WORD, "unknown", PASSED),
    REFUSED(B "arch_arm/sve_vl", "sve", OPTION_WORD, "disabled", PASSED),
    REFUSED(B "arch_arm/nr_spis", "nr_spis", OPTION_NUMBER, "0", PASSED),
    {.path = B "arch_x86/msr_relaxed",
     .name = "msr_relaxed",
     .fate = OPTION_CARRIED,
     .form = OPTION_SWITCH,
     .soft = true},
    WORD(B "altp2m", "altp2m", "disabled", "disabled mixed external limited",
         "Violin doesn't know this mode"),
    /* libxl takes 10 with `altp2m`, and otherwise 0. */
    NUMBER(B "altp2m_count", "altp2m_count", "0 10", 0, 512),
    REFUSED(B "trap_unmapped_accesses", "trap_unmapped_accesses", OPTION_SWITCH, "0",
            "only Xen on Arm has it"),
    REFUSED(B "vmtrace_buf_kb", "vmtrace_buf_kb", OPTION_NUMBER, "0",
            "a trace stays on the host that began it"),
    SWITCH(B "vpmu", "vpmu", "0"),

    REFUSED(B "type.pv/slack_memkb", "slack_memkb", OPTION_NUMBER, "0", "xl doesn't know it"),
    REFUSED(B "type.pv/e820_host", "e820_host", OPTION_SWITCH, "0", PASSED),
    TOLD(B "type.pv/kernel"),
    TOLD(B "type.pv/cmdline"),
    TOLD(B "type.pv/ramdisk"),
    REFUSED(B "type.pv/bootloader", "bootloader", OPTION_TEXT, NULL,
            "it was given in libxl's former place, which xl doesn't use"),
    UNUSED(B "type.pv/bootloader_args", "bootloader"),
    SWITCH(B "type.pvh/pvshim", "pvshim", "0"),
    REFUSED(B "type.pvh/pvshim_path", "pvshim_path", OPTION_TEXT, NULL, FILES),
    TEXT(B "type.pvh/pvshim_cmdline", "pvshim_cmdline", NULL, option_is_line, LINE),
    TEXT(B "type.pvh/pvshim_extra", "pvshim_extra", NULL, option_is_line, LINE),

    REFUSED(H "firmware", "firmware_override", OPTION_TEXT, NULL, FILES),
    WORD(H "bios", "bios", "unknown seabios", "seabios ovmf",
         "only `seabios` and `ovmf` can migrate"),
    SWITCH(H "pae", "pae", "1"),
    SWITCH(H "apic", "apic", "1"),
    SWITCH(H "acpi", "acpi", "1"),
    SWITCH(H "acpi_s3", "acpi_s3", "1"),
    SWITCH(H "acpi_s4", "acpi_s4", "1"),
    SWITCH(H "acpi_laptop_slate", "acpi_laptop_slate", "0"),
    SWITCH(H "nx", "nx", "1"),
    SWITCH(H "viridian", "viridian", "0"),
    LIST(H "viridian_enable", "viridian_enable", OPTION_NUMBERS, 63),
    LIST(H "viridian_disable", "viridian_disable", OPTION_NUMBERS, 63),
    REFUSED(H "timeoffset", "timeoffset", OPTION_TEXT, NULL, "use `rtc_timeoffset`"),
    SWITCH(H "hpet", "hpet", "1"),
    SWITCH(H "vpt_align", "vpt_align", "1"),
    NUMBER(H "mmio_hole_memkb", "mmio_hole", "0", 0, 4 << 20),
    WORD(H "timer_mode", "timer_mode", "unknown no_delay_for_missed_ticks",
         "delay_for_missed_ticks no_delay_for_missed_ticks no_missed_ticks_pending "
         "one_missed_tick_pending",
         "Violin doesn't know this mode"),
    SWITCH(H "nested_hvm", "nestedhvm", "0"),
    SWITCH(H "altp2m", "altp2mhvm", "0"),
    REFUSED(H "system_firmware", "bios_path_override", OPTION_TEXT, NULL, FILES),
    REFUSED(H "smbios_firmware", "smbios_firmware", OPTION_TEXT, NULL, FILES),
    REFUSED(H "acpi_firmware", "acpi_firmware", OPTION_TEXT, NULL, FILES),
    REFUSED(H "smbios", "smbios", OPTION_WORDS, NULL, "Violin can't send such texts"),
    WORD(H "hdtype", "hdtype", "ide", "ide ahci", "Violin doesn't know this controller"),
    SWITCH(H "nographic", "nographic", "0"),
    WORD(H "vga/kind", "vga", "unknown cirrus", "cirrus std none",
         "only `cirrus`, `stdvga` and `none` can migrate"),
    SCREEN(H),
    HARMLESS(H "spice/enable", WINDOW),
    HARMLESS(H "spice/port", WINDOW),
    HARMLESS(H "spice/tls_port", WINDOW),
    HARMLESS(H "spice/host", WINDOW),
    HARMLESS(H "spice/disable_ticketing", WINDOW),
    HARMLESS(H "spice/passwd", "it becomes the password of VNC"),
    HARMLESS(H "spice/agent_mouse", WINDOW),
    REFUSED(H "spice/vdagent", "spicevdagent", OPTION_SWITCH, "0",
            "its devices need SPICE, which can't migrate"),
    UNUSED(H "spice/clipboard_sharing", "spicevdagent"),
    REFUSED(H "spice/usbredirection", "spiceusbredirection", OPTION_NUMBER, "0",
            "its devices need SPICE, which can't migrate"),
    HARMLESS(H "spice/image_compression", WINDOW),
    HARMLESS(H "spice/streaming_video", WINDOW),
    REFUSED(H "gfx_passthru", "gfx_passthru", OPTION_SWITCH, "0", PASSED),
    UNUSED(H "gfx_passthru_kind", "gfx_passthru"),
    WORD(H "serial", "serial", NULL, "pty none null", SERIAL),
    WORDS(H "serial_list", "serial_list", "pty none null", SERIAL),
    TEXT(H "boot", "boot", "cda", option_is_boot, "Violin doesn't know such a device"),
    SWITCH(H "usb", "usb", "0"),
    NUMBER(H "usbversion", "usbversion", "0", 1, 3),
    WORD(H "usbdevice", "usbdevice", NULL, "tablet mouse keyboard", USB),
    WORDS(H "usbdevice_list", "usbdevice_list", "tablet mouse keyboard", USB),
    SWITCH(H "vkb_device", "vkb_device", "1"),
    WORD(H "soundhw", "soundhw", NULL, "ac97 adlib cs4231a es1370 gus hda sb16",
         "Violin doesn't know this sound card"),
    SWITCH(H "xen_platform_pci", "xen_platform_pci", "1"),
    SWITCH(H "xen_platform_pci_bar_uc", "xen_platform_pci_bar_uc", "1"),
    WORD(H "vendor_device", "vendor_device", "none", "none xenserver",
         "Violin doesn't know this device"),
    LIST(H "ms_vm_genid", "ms_vm_genid", OPTION_BYTES, 255),
    REFUSED(H "rdm/strategy", "rdm", OPTION_WORD, "ignore", PASSED),
    UNUSED(H "rdm/policy", "rdm"),
    UNUSED(H "rdm_mem_boundary_memkb", "rdm"),
    NUMBER(H "mca_caps", "mca_caps", "0", 0, 1),
    SWITCH(H "pirq", "hvm_pirq", NULL),

    TOLD(D "pdev_path"),
    TOLD(D "vdev"),
    TOLD(D "readwrite"),
    TOLD(D "format"),
    TOLD(D "script"),
    HARMLESS(D "backend", "each host chooses it by the kind of its storage"),
    REFUSED(D "backend_domid", "backend", OPTION_NUMBER, "0", DRIVER),
    REFUSED(D "backend_domname", "backend", OPTION_TEXT, "0", DRIVER),
    NUMBER(D "removable", "removable", "0", 0, 1),
    NUMBER(D "is_cdrom", "cdrom", "0", 0, 1),
    TRUTH(D "direct_io_safe", "direct-io-safe"),
    HARMLESS(D "discard_enable", "disks that migrate have discards only in a pool"),
    REFUSED(D "specification", "specification", OPTION_WORD, "unknown xen",
            "virtio disks can't migrate"),
    UNUSED(D "transport", "specification"),
    UNUSED(D "irq", "specification"),
    UNUSED(D "base", "specification"),
    UNUSED(D "grant_usage", "specification"),
    REFUSED(D "colo_enable", "colo", OPTION_SWITCH, "0", COLO),
    REFUSED(D "colo_restore_enable", "colo", OPTION_SWITCH, "0", COLO),
    UNUSED(D "colo_host", "colo"),
    UNUSED(D "colo_port", "colo"),
    UNUSED(D "colo_export", "colo"),
    UNUSED(D "active_disk", "colo"),
    UNUSED(D "hidden_disk", "colo"),
    SWITCH(D "trusted", "trusted", "1"),

    TOLD(N "mac"),
    TOLD(N "bridge"),
    REFUSED(N "backend_domid", "backend", OPTION_NUMBER, "0", DRIVER),
    REFUSED(N "backend_domname", "backend", OPTION_TEXT, "0", DRIVER),
    NUMBER(N "devid", "devid", "#", 0, 63),
    NUMBER(N "mtu", "mtu", "0 1500", 68, 65535),
    WORD(N "model", "model", "rtl8139",
         "rtl8139 e1000 e1000e ne2k_pci pcnet virtio virtio-net virtio-net-pci vmxnet3",
         "Violin doesn't know this network interface"),
    TEXT(N "ip", "ip", NULL, option_is_addresses, "it has characters that can't be sent"),
    TEXT(N "ifname", "vifname", NULL, option_is_interface,
         "it could be the name of an interface of another host"),
    TEXT(N "script", "script", "vif-bridge", option_is_name,
         "it isn't the name of a script in /etc/xen/scripts"),
    {.path = N "nictype",
     .name = "type",
     .fate = OPTION_CARRIED,
     .form = OPTION_WORD,
     .usual = "vif",
     .open_for_hvm = true,
     .words = "vif vif_ioemu",
     .why = "Violin doesn't know this type"},
    NUMBER(N "rate_bytes_per_interval", "rate", "0", 1, (uint64_t)1 << 40),
    NUMBER(N "rate_interval_usecs", "rate_interval", "0", 1, UINT32_MAX),
    REFUSED(N "gatewaydev", "gatewaydev", OPTION_TEXT, NULL, "it is an interface of this host"),
    REFUSED(N "vlan", "vlan", OPTION_TEXT, NULL, "an environment's bridge has no VLANs"),
    SWITCH(N "trusted", "trusted", "1"),

    NUMBER(V "devid", "devid", NULL, 0, 63),
    REFUSED(V "backend_domid", "backend", OPTION_NUMBER, "0", DRIVER),
    REFUSED(V "backend_domname", "backend", OPTION_TEXT, "0", DRIVER),
    SCREEN(V),

    NUMBER(K "devid", "devid", NULL, 0, 63),
    REFUSED(K "backend_domid", "backend", OPTION_NUMBER, "0", DRIVER),
    REFUSED(K "backend_domname", "backend", OPTION_TEXT, "0", DRIVER),
    REFUSED(K "backend_type", "backend-type", OPTION_WORD, "unknown qemu",
            "it leads to a program of this host"),
    TEXT(K "unique_id", "unique-id", NULL, option_is_name, LINE),
    TRUTH(K "feature_disable_keyboard", "feature-disable-keyboard"),
    TRUTH(K "feature_disable_pointer", "feature-disable-pointer"),
    TRUTH(K "feature_abs_pointer", "feature-abs-pointer"),
    TRUTH(K "feature_raw_pointer", "feature-raw-pointer"),
    TRUTH(K "feature_multi_touch", "feature-multi-touch"),
    NUMBER(K "width", "width", "0", 0, UINT16_MAX),
    NUMBER(K "height", "height", "0", 0, UINT16_MAX),
    NUMBER(K "multi_touch_width", "multi-touch-width", "0", 0, UINT16_MAX),
    NUMBER(K "multi_touch_height", "multi-touch-height", "0", 0, UINT16_MAX),
    NUMBER(K "multi_touch_num_contacts", "multi-touch-num-contacts", "0", 0, UINT8_MAX),

    DEVICES("pcidevs", "pci", PASSED),
    DEVICES("rdms", "rdm", PASSED),
    DEVICES("dtdevs", "dtdev", PASSED),
    DEVICES("usbdevs", "usbdev", PASSED),
    DEVICES("usbctrls", "usbctrl", "such controllers can't migrate; use `usb` and `usbdevice`"),
    DEVICES("vtpms", "vtpm", "its keys stay on this host"),
    DEVICES("p9s", "p9", "it leads to a folder of this host"),
    DEVICES("pvcallsifs", "pvcalls", "it leads to connections of this host"),
    DEVICES("vdispls", "vdispl", "it leads to a display of this host"),
    DEVICES("vsnds", "vsnd", "it leads to a sound card of this host"),
    DEVICES("channels", "channel", "it leads to a program of this host"),
    DEVICES("virtios", "virtio", "it leads to a program of this host"),

    WORD("on_poweroff", "on_poweroff", "destroy restart preserve", ACTION, UNKNOWN),
    WORD("on_reboot", "on_reboot", "destroy restart preserve", ACTION, UNKNOWN),
    WORD("on_crash", "on_crash", "destroy restart preserve", ACTION, UNKNOWN),
    {.path = "on_soft_reset",
     .name = "on_soft_reset",
     .fate = OPTION_CARRIED,
     .form = OPTION_WORD,
     .usual = "soft_reset",
     .words = ACTION,
     .soft = true,
     .why = UNKNOWN},
    {.path = "on_watchdog",
     .name = "on_watchdog",
     .fate = OPTION_CARRIED,
     .form = OPTION_WORD,
     .words = ACTION,
     .soft = true,
     .why = UNKNOWN},
};

/* Keys of a network card that only COLO uses, after "nics/#/". */
static const char *const colo_keys[] = {
    "coloft_forwarddev",
    "colo_sock_mirror_id",
    "colo_sock_mirror_ip",
    "colo_sock_mirror_port",
    "colo_sock_compare_pri_in_id",
    "colo_sock_compare_pri_in_ip",
    "colo_sock_compare_pri_in_port",
    "colo_sock_compare_sec_in_id",
    "colo_sock_compare_sec_in_ip",
    "colo_sock_compare_sec_in_port",
    "colo_sock_compare_notify_id",
    "colo_sock_compare_notify_ip",
    "colo_sock_compare_notify_port",
    "colo_sock_redirector0_id",
    "colo_sock_redirector0_ip",
    "colo_sock_redirector0_port",
    "colo_sock_redirector1_id",
    "colo_sock_redirector1_ip",
    "colo_sock_redirector1_port",
    "colo_sock_redirector2_id",
    "colo_sock_redirector2_ip",
    "colo_sock_redirector2_port",
    "colo_filter_mirror_queue",
    "colo_filter_mirror_outdev",
    "colo_filter_redirector0_queue",
    "colo_filter_redirector0_indev",
    "colo_filter_redirector0_outdev",
    "colo_filter_redirector1_queue",
    "colo_filter_redirector1_indev",
    "colo_filter_redirector1_outdev",
    "colo_compare_pri_in",
    "colo_compare_sec_in",
    "colo_compare_out",
    "colo_compare_notify_dev",
    "colo_sock_sec_redirector0_id",
    "colo_sock_sec_redirector0_ip",
    "colo_sock_sec_redirector0_port",
    "colo_sock_sec_redirector1_id",
    "colo_sock_sec_redirector1_ip",
    "colo_sock_sec_redirector1_port",
    "colo_filter_sec_redirector0_queue",
    "colo_filter_sec_redirector0_indev",
    "colo_filter_sec_redirector0_outdev",
    "colo_filter_sec_redirector1_queue",
    "colo_filter_sec_redirector1_indev",
    "colo_filter_sec_redirector1_outdev",
    "colo_filter_sec_rewriter0_queue",
    "colo_checkpoint_host",
    "colo_checkpoint_port",
};
static const struct option colo = REFUSED(N "colo", "colo", OPTION_TEXT, NULL, COLO);

#define ROWS(t) (sizeof(t) / sizeof *(t))

const struct option *option_at(const char *path)
{
    for (size_t i = 0; i < ROWS(table); i++)
        if (strcmp(table[i].path, path) == 0)
            return &table[i];
    for (size_t i = 0; i < ROWS(colo_keys); i++)
        if (strncmp(path, N, strlen(N)) == 0 && strcmp(path + strlen(N), colo_keys[i]) == 0)
            return &colo;
    return NULL;
}

static const struct option *find(enum option_fate fate, const char *list, const char *name)
{
    for (size_t i = 0; i < ROWS(table); i++) {
        const struct option *o = &table[i];
        const char *of = strstr(o->path, "/#/");
        bool here = list ? of && strncmp(o->path, list, strlen(list)) == 0 : !of;
        if (here && o->fate == fate && strcmp(o->name, name) == 0)
            return o;
    }
    return NULL;
}

const struct option *option_named(const char *list, const char *name)
{
    return find(OPTION_CARRIED, list, name);
}

const struct option *option_refused(const char *list, const char *name)
{
    return find(OPTION_REFUSED, list, name);
}
