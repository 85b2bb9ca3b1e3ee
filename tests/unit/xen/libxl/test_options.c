/* A guest's settings: those that leave come back, libxl reads what we write, and every key of the
 * libxl that this is built with was decided about. */
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <libxl.h>

#include "peer/base/rng.h"
#include "tests/unit/unit.h"
#include "xen/libxl/options.h"

#define CPUS 8

/* What `xl create` leaves of a guest with a name, a kernel, memory and a network card. */
#define C_INFO                                                                                     \
    "'c_info':{'type':'pvh','name':'g','uuid':'366eabfa-e6ed-4b2d-8b18-0d50b54b2b1f',"             \
    "'domid':4294967295,'run_hotplug_scripts':'True'%s}"
#define B_INFO                                                                                     \
    "'b_info':{'max_vcpus':2,'avail_vcpus':[0,1],'max_memkb':262144,'target_memkb':131072,"        \
    "'video_memkb':0,'sched_params':{'sched':'credit2','weight':256,'cap':0},'claim_mode':'True'," \
    "'kernel':'/k','cmdline':'quiet','type.pvh':{},'arch_arm':{},"                                 \
    "'arch_x86':{'msr_relaxed':'False'}%s}"
#define NIC  "'devid':0,'mac':'00:16:3e:00:00:13','bridge':'vi-1a2b3c4d','nictype':'vif'%s"
#define REST "'on_reboot':'restart','on_soft_reset':'soft_reset'%s"

/* libxl needs no hypervisor to read and write JSON, only a place for its context. */
static uint64_t context_place[8192];
#define CONTEXT ((libxl_ctx *)context_place)

static void quoted(char *text)
{
    for (; *text; text++)
        if (*text == '\'')
            *text = '"';
}

static int take_json(const char *json, char out[HV_OPTIONS_MAX], char why[200])
{
    struct obstacles o = {0};
    struct obstacle first = {0};
    int err = options_take(json, CPUS, out, &o);
    (void)obstacles_at(&o, 0, &first);
    snprintf(why, 200, "%.199s", first.what);
    return err;
}

/* The guest above, with more in each part. */
static int take(const char *c, const char *b, const char *n, const char *rest,
                char out[HV_OPTIONS_MAX], char why[200])
{
    static const char *const form = "{" C_INFO "," B_INFO ",'nics':[{" NIC "}]," REST "}";
    char json[8192];
    snprintf(json, sizeof json, form, c, b, n, rest);
    quoted(json);
    return take_json(json, out, why);
}

static void test_usual(void **unused)
{
    char out[HV_OPTIONS_MAX], why[200], soft[64];
    (void)unused;
    assert_int_equal(take("", "", "", "", out, why), 0);
    assert_string_equal(out, "~msr_relaxed=0\n");
    hv_options_split(out, soft, sizeof soft);
    assert_string_equal(out, "");
    assert_string_equal(soft, "~msr_relaxed=0\n");
    /* what libxl would do by itself, said all the same */
    assert_int_equal(take(",'hap':'True'",
                          ",'acpi':'True','apic':'True','localtime':'False','tsc_mode':'default',"
                          "'vcpu_hard_affinity':[[0,1,2,3,4,5,6,7],[0,1,2,3,4,5,6,7,8]],"
                          "'event_channels':1023",
                          ",'script':'/etc/xen/scripts/vif-bridge','mtu':1500", "", out, why),
                     0);
    assert_string_equal(out, "~msr_relaxed=0\n");
}

static void test_defaults_of_xen_4_21(void **unused)
{
    char out[HV_OPTIONS_MAX], why[200];
    char json[] = "{'b_info':{'max_vcpus':2,'altp2m_count':0,'trap_unmapped_accesses':'False',"
                  "'type.hvm':{'xen_platform_pci_bar_uc':'True'}},'on_soft_reset':'soft_reset'}";
    (void)unused;

    quoted(json);
    assert_int_equal(take_json(json, out, why), 0);
    assert_string_equal(out, "");
    assert_int_equal(take("", ",'altp2m_count':4", "", "", out, why), 0);
    assert_non_null(strstr(out, "altp2m_count=4\n"));
}

/* What libxl has added to the configuration of a guest that Violin has started again. */
static void test_filled_in(void **unused)
{
    char out[HV_OPTIONS_MAX], why[200];
    (void)unused;
    if (take(",'hap':'True','oos':'True','ssidref':12,'driver_domain':'False',"
             "'passthrough':'disabled','xend_suspend_evtchn_compat':'False'",
             ",'device_model_version':'qemu_xen_traditional','device_model_stubdomain':'False',"
             "'blkdev_start':'xvda','numa_placement':'True','stubdomain_memkb':0,"
             "'localtime':'False','disable_migrate':'False','event_channels':1023,"
             "'dm_restrict':'False','iommu_memkb':0,'shadow_memkb':3072,'acpi':'True',"
             "'apic':'True','nested_hvm':'False','timer_mode':'no_delay_for_missed_ticks',"
             "'max_grant_version':2,'vpmu':'False'",
             "", "", out, why))
        fail_msg("%s", why);
    assert_string_equal(out, "~msr_relaxed=0\n");
    /* the number of its pool, and the NUMA nodes that an attempt to start it has left */
    if (take(",'poolid':1,'pool_name':'fast'", ",'nodemap':[0],'numa_placement':'False'", "", "",
             out, why))
        fail_msg("%s", why);
    assert_string_equal(out, "pool=fast\n~msr_relaxed=0\n");
    assert_int_equal(take(",'poolid':1", "", "", "", out, why), VI_EUNSUPPORTED);
    assert_int_equal(take("", ",'numa_placement':'False'", "", "", out, why), 0);
    assert_string_equal(out, "~msr_relaxed=0\nnuma_placement=0\n");
    assert_int_equal(take("", ",'shadow_memkb':9000", "", "", out, why), 0);
    assert_string_equal(out, "~msr_relaxed=0\nshadow_memory=9000\n");
}

static void test_watchdog(void **unused)
{
    char out[HV_OPTIONS_MAX], why[200], value[20];
    (void)unused;
    assert_int_equal(take("", "", "", ",'on_crash':'restart'", out, why), 0);
    assert_true(options_value(out, "on_watchdog", value, sizeof value));
    assert_string_equal(value, "destroy");
    assert_int_equal(
        take("", "", "", ",'on_crash':'coredump_restart','on_watchdog':'preserve'", out, why), 0);
    assert_true(options_value(out, "on_watchdog", value, sizeof value));
    assert_string_equal(value, "preserve");
    assert_true(options_value(out, "on_crash", value, sizeof value));
    assert_string_equal(value, "coredump_restart");
    assert_false(options_value(out, "on_reboot", value, sizeof value));
}

static struct hv_description guest(enum hv_type type, const char *options)
{
    struct hv_description d = {.type = type, .vcpus = 2, .n_vifs = 1, .n_disks = 1};
    snprintf(d.options, sizeof d.options, "%s", options);
    return d;
}

/* What leaves is written for libxl, read and written by it, and leaves again. */
static void there_and_back(enum hv_type type, const char *options)
{
    struct hv_description d = guest(type, options);
    char out[HV_OPTIONS_MAX], why[200] = "", *json, *again;
    libxl_domain_config c;
    json = options_give(&d, CPUS, why, sizeof why);
    if (!json)
        fail_msg("%s: %s", options, why);
    libxl_domain_config_init(&c);
    assert_int_equal(libxl_domain_config_from_json(CONTEXT, &c, json), 0);
    assert_int_equal(c.num_nics, 1);
    if (!options_value(options, "on_soft_reset", out, sizeof out)) /* as config.c does */
        c.on_soft_reset = LIBXL_ACTION_ON_SHUTDOWN_SOFT_RESET;
    again = libxl_domain_config_to_json(CONTEXT, &c);
    if (!options_read(json, again, why, sizeof why))
        fail_msg("%s: %s", options, why);
    c.b_info.max_vcpus = 2;
    if (take_json(again, out, why))
        fail_msg("%s: %s", options, why);
    assert_string_equal(out, options);
    free(json);
    free(again);
    libxl_domain_config_dispose(&c);
}

static void test_there_and_back(void **unused)
{
    (void)unused;
    there_and_back(HV_PVH, "");
    there_and_back(HV_PVH,
                   "hap=0\nvm-data/a/b=text of one line\nvm-data/c=\npool=fast\ncpus=0-1,4/7\n"
                   "cpus_soft=2x0-3\nnuma_placement=0\ntsc_mode=native\nrtc_timeoffset=60\n"
                   "localtime=1\nmax_grant_frames=48\nmax_maptrack_frames=512\n"
                   "max_grant_version=1\nmax_event_channels=512\nacpi=0\n"
                   "timer_mode=one_missed_tick_pending\nnestedhvm=1\napic=0\n"
                   "~msr_relaxed=1\naltp2m=external\nvpmu=1\ndisk0.direct-io-safe=1\n"
                   "vif0.devid=3\nvif0.mtu=9000\nvif0.ip=10.0.0.13 fd00::/64\n"
                   "vif0.vifname=web-1\nvif0.script=vif-route\nvif0.rate=100000\n"
                   "vif0.rate_interval=50000\n~on_watchdog=restart\n");
    there_and_back(HV_HVM, "videoram=16384\nviridian=1\nviridian_enable=0-2,7\nhpet=0\n"
                           "vga=std\nvnclisten=localhost\nvncdisplay=99\nkeymap=en-us\n"
                           "boot=dc\nusb=1\nusbdevice=tablet\n"
                           "ms_vm_genid=000102030405060708090a0b0c0d0eff\nserial_list=pty,null\n"
                           "disk0.removable=1\ndisk0.cdrom=1\nvif0.model=e1000\n"
                           "vif0.type=vif_ioemu\n");
    /* a destination would restrict the device model, and emulate the card after a reboot */
    there_and_back(HV_HVM, "dm_restrict=0\nvif0.type=vif\n");
    /* libxl leaves `destroy` out of what it writes */
    there_and_back(HV_PVH, "on_crash=coredump_restart\n~on_watchdog=destroy\n");
    there_and_back(HV_PVH, "~on_soft_reset=destroy\n");
    there_and_back(HV_PVH, "~on_soft_reset=restart\n");
    there_and_back(HV_PV, "bootloader=pygrub\nbootloader_args=-q,--entry=Debian (old)\n");
    there_and_back(HV_PVH, "pvshim=1\npvshim_extra=loglvl=all noreboot\n");
    there_and_back(HV_PV, "vfb0.devid=0\nvfb0.vncpasswd=a b=c\nvfb0.keymap=de\nvkb0.devid=0\n");
}

/* A libxl that passes over a setting is noticed. */
static void test_read(void **unused)
{
    char why[200] = "";
    (void)unused;
    assert_true(options_read("{\"on_watchdog\":\"destroy\"}", "{}", why, sizeof why));
    assert_false(options_read("{\"on_watchdog\":\"restart\"}", "{}", why, sizeof why));
    assert_non_null(strstr(why, "`on_watchdog`"));
    assert_false(options_read("{\"on_watchdog\":\"destroy\"}", "{\"on_watchdog\":\"restart\"}", why,
                              sizeof why));
    assert_false(
        options_read("{\"b_info\":{\"altp2m\":\"external\"}}", "{\"b_info\":{}}", why, sizeof why));
    assert_non_null(strstr(why, "`altp2m`"));
}

/* The line tells the hypervisor nothing. */
static void test_several_environments(void **unused)
{
    struct hv_description d = guest(HV_PVH, HV_OPTION_ENVIRONMENTS "\ntsc_mode=native\n");
    char why[200] = "", *json = options_give(&d, CPUS, why, sizeof why);
    (void)unused;
    assert_non_null(json);
    assert_non_null(strstr(json, "native"));
    free(json);
    d = guest(HV_PVH, "vif=other\n");
    assert_null(options_give(&d, CPUS, why, sizeof why));
}

/* What libxl makes of names comes back as bits, and means the same. */
static void test_cpuid(void **unused)
{
    static const char *const bad[] = {"",
                                      "host",
                                      "host,avx",
                                      "host,nothing=0",
                                      "hosts,avx=0",
                                      "1:e",
                                      "1:ecx=01",
                                      "7,:ebx=x",
                                      "1:efx=xxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxx",
                                      "1:ecx=xxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxx",
                                      "4294967295:ecx=xxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxx"};
    char text[HV_OPTIONS_MAX], changed[HV_OPTIONS_MAX];
    json_t *named = option_cpuid_json("host,avx512f=0,mds-no=0");

    (void)unused;
    assert_true(option_cpuid_text(named, text, sizeof text));
    assert_string_equal(text, "0x7,0:ebx=xxxxxxxxxxxxxxx0xxxxxxxxxxxxxxxx;host,mds-no=0");
    json_t *back = option_cpuid_json(text);
    assert_true(json_equal(named, back));
    json_decref(named);
    json_decref(back);

    for (size_t i = 0; i < sizeof bad / sizeof *bad; i++)
        assert_null(option_cpuid_json(bad[i]));

    struct vi_rng rng;
    vi_rng_seed(&rng, 1);
    for (unsigned i = 0; i < 500; i++) {
        strcpy(changed, text);
        changed[vi_rng_below(&rng, (uint32_t)strlen(text))] = "01xk,;:=eah"[vi_rng_below(&rng, 12)];
        json_t *read = option_cpuid_json(changed);
        assert_true(!read || option_cpuid_text(read, changed, sizeof changed));
        json_decref(read);
    }
}

/* Each of these is refused, by this name. */
static void test_refused(void **unused)
{
    static const struct {
        const char *c, *b, *n, *rest, *name;
    } bad[] = {
        {"", "", "", ",'pcidevs':[{'dev':3}]", "`pci`"},
        {"", "", "", ",'vtpms':[{'devid':0}]", "`vtpm`"},
        {"", "", "", ",'usbdevs':[{'ctrl':0}]", "`usbdev`"},
        {"", ",'vnuma_nodes':[{'memkb':1}]", "", "", "`vnuma`"},
        {"", ",'disable_migrate':'True'", "", "", "`nomigrate`"},
        {"", ",'cpuid':[{'leaf':1}]", "", "", "`cpuid`"},
        {"", ",'bootloader':'/usr/bin/pygrub2'", "", "", "`bootloader`"},
        {"", ",'bootloader_args':['-q','--output=/etc/x']", "", "", "`bootloader_args`"},
        {"", ",'bootloader_args':['--runas=0']", "", "", "`bootloader_args`"},
        {"", "", "", ",'vkbs':[{'devid':0,'backend_type':'linux'}]", "`vkb0.backend-type`"},
        {"", ",'extra':['-s']", "", "", "`device_model_args`"},
        {"", ",'ioports':[{'first':1}]", "", "", "`ioports`"},
        {"", ",'tsc_mode':'native_paravirt'", "", "", "`tsc_mode`"},
        {"", ",'cpumap':[0]", "", "", "`cpumap`"},
        {"", ",'type.hvm':{'vnc':{'listen':'0.0.0.0'}}", "", "", "`vnclisten`"},
        {"", ",'type.hvm':{'vnc':{'display':1512}}", "", "", "`vncdisplay`"},
        {",'ssid_label':'x'", "", "", "", "`seclabel`"},
        {",'driver_domain':'True'", "", "", "", "`driver_domain`"},
        {",'xsdata':{'vm-data/a':'1\\n2'}", "", "", "", "`vm-data`"},
        {",'xsdata':{'device/a':'1'}", "", "", "", "`vm-data`"},
        {"", "", ",'gatewaydev':'eth0'", "", "`vif0.gatewaydev`"},
        {"", "", ",'ifname':'eth7'", "", "`vif0.vifname`"},
        {"", "", ",'script':'/root/x'", "", "`vif0.script`"},
        {"", "", ",'colo_checkpoint_host':'h'", "", "`vif0.colo`"},
        {"", "", "", ",'on_crash':'explode'", "`on_crash`"},
        {"", ",'of_a_later_xen':3", "", "", "`b_info/of_a_later_xen`"},
        {"", ",'later':{'deep':'x'}", "", "", "`b_info/later/deep`"},
        {"", "", "", ",'more_devices':[{'a':1}]", "`more_devices`"},
    };
    char out[HV_OPTIONS_MAX], why[200];
    (void)unused;
    for (size_t i = 0; i < sizeof bad / sizeof *bad; i++) {
        assert_int_equal(take(bad[i].c, bad[i].b, bad[i].n, bad[i].rest, out, why),
                         VI_EUNSUPPORTED);
        if (strncmp(why, bad[i].name, strlen(bad[i].name)) != 0 || strlen(why) > 95)
            fail_msg("%s: %s", bad[i].name, why);
    }
    /* a later libxl's list or object in which nothing is set */
    assert_int_equal(take("", ",'arch_riscv':{},'later':[]", "", "", out, why), 0);
}

static void test_interface_names(void **unused)
{
    static const char *const good[] = {"web-1",    "vif-web", "branch1",  "engine0",  "ipsec-gw",
                                       "machine1", "lobby",   "ensemble", "tunnel-1", "vip1"},
                             *const bad[] = {"lo",
                                             "eth0",
                                             "eth0.100",
                                             "enp3s0",
                                             "eno1",
                                             "enxa1b2c3d4e5f6",
                                             "wlp2s0",
                                             "wlan0",
                                             "br0",
                                             "virbr0-nic",
                                             "vif7.0",
                                             "vif7.0-emu",
                                             "vi-1a2b",
                                             "wg0",
                                             "tap1",
                                             "bond0.7",
                                             "a/b",
                                             "",
                                             "longer-than-15-c"};
    (void)unused;
    for (size_t i = 0; i < sizeof good / sizeof *good; i++)
        if (!option_is_interface(good[i]))
            fail_msg("%s is refused", good[i]);
    for (size_t i = 0; i < sizeof bad / sizeof *bad; i++)
        if (option_is_interface(bad[i]))
            fail_msg("%s is accepted", bad[i]);
}

static void test_too_many(void **unused)
{
    char data[HV_OPTIONS_MAX + 64] = ",'xsdata':{'vm-data/a':'", out[HV_OPTIONS_MAX], why[200];
    size_t n = strlen(data);
    (void)unused;
    memset(data + n, 'x', HV_OPTIONS_MAX);
    strcpy(data + n + HV_OPTIONS_MAX, "'}");
    assert_int_equal(take(data, "", "", "", out, why), VI_EUNSUPPORTED);
    assert_non_null(strstr(why, "`vm-data`"));
}

static void test_hostile(void **unused)
{
    static const char *const bad[] = {"kernel=/etc/shadow\n",
                                      "device_model_override=/bin/sh\n",
                                      "vif0.script=../x\n",
                                      "vif0.script=x;y\n",
                                      "vif0.ip=1$(x)\n",
                                      "vif0.model=e1000,netdev=x\n",
                                      "serial=file:/x\n",
                                      "bootloader=/bin/sh\n",
                                      "bootloader=/tmp/pygrub\n",
                                      "bootloader_args=--output=/x\n",
                                      "bootloader_args=--entry=1,/dev/sda\n",
                                      "bootloader_user=root\n",
                                      "pvshim_path=/usr/lib/xen/boot/xen-shim\n",
                                      "vfb0.vnclisten=0.0.0.0\n",
                                      "vfb1.devid=0\n",
                                      "vfb0.vnc=1\n",
                                      "vfb0.sdl=1\n",
                                      "vif0.vifname=wg0\n",
                                      "vif1.mtu=9000\n",
                                      "vif9.mtu=9000\n",
                                      "disk1.cdrom=1\n",
                                      "cpus=0-1/0-1/0-1\n",
                                      "cpus=9\n",
                                      "cpumap=0\n",
                                      "cpus=1-0\n",
                                      "cpus=01\n",
                                      "cpus=\n",
                                      "cpus=0,1\n",
                                      "cpus=999999999x0\n",
                                      "vcpus=1\n",
                                      "vcpus=0-2\n",
                                      "localtime=2\n",
                                      "localtime=1\nlocaltime=1\n",
                                      "tsc_mode=default native\n",
                                      "tsc_mode=\n",
                                      "vga=std\n",
                                      "vm-data/../x=1\n",
                                      "vm-data/=1\n",
                                      "max_grant_frames=-1\n",
                                      "max_grant_frames=99999999999999999999\n",
                                      "seclabel=x\n",
                                      "on_crash=explode\n",
                                      "of_a_later_violin=1\n",
                                      "=\n",
                                      "x\n"};
    char why[200];
    (void)unused;
    for (size_t i = 0; i < sizeof bad / sizeof *bad; i++) {
        struct hv_description d = guest(HV_PVH, bad[i]);
        why[0] = '\0';
        char *json = options_give(&d, CPUS, why, sizeof why);
        if (json || !why[0])
            fail_msg("%s: %s", bad[i], json);
    }
    static const char *const screens[] = {"vnclisten=0.0.0.0\n", "vnclisten=[::]\n",
                                          "vnclisten=10.0.0.1\n", "vncdisplay=100\n"};
    for (size_t i = 0; i < sizeof screens / sizeof *screens; i++) {
        struct hv_description d = guest(HV_HVM, screens[i]);
        char *json = options_give(&d, CPUS, why, sizeof why);
        if (json)
            fail_msg("%s: %s", screens[i], json);
    }
    struct hv_description d = guest(HV_PVH, "~of_a_later_violin=1\n");
    char *json = options_give(&d, CPUS, why, sizeof why);
    assert_non_null(json);
    free(json);
}

/* ---- the keys of libxl's header */

static char header[256 << 10];
static unsigned undecided, decided;

/* The lines of `typedef struct NAME {`, or NULL if it is another type. */
static const char *structure(const char *name)
{
    char begin[96];
    snprintf(begin, sizeof begin, "typedef struct %s {\n", name);
    const char *at = strstr(header, begin);
    return at ? at + strlen(begin) : NULL;
}

static void decide(const char *path, const char *type, bool list);

/* The line with the bracket that closes what is open at `at`. */
static const char *closing(const char *at)
{
    for (int open = 1;; at = strchr(at, '\n') + 1) {
        size_t n = strcspn(at, "\n");
        open += at[n - 1] == '{';
        open -= at[strspn(at, " ")] == '}';
        if (open == 0)
            return at;
    }
}

static void fields(const char *at, const char *path, const char *prefix)
{
    char type[64], name[64], list[64] = "", key[160];
    for (; at[strspn(at, " ")] != '}'; at = strchr(at, '\n') + 1) {
        const char *line = at + strspn(at, " "), *next = strchr(at, '\n') + 1;
        bool is_union = strncmp(line, "union {", 7) == 0;
        if (is_union || strncmp(line, "struct {", 8) == 0) {
            at = closing(next);
            assert_int_equal(sscanf(at, " } %63[a-z0-9_];", name), 1);
            snprintf(key, sizeof key, "%s%s%s%s", path, path[0] ? "/" : "", prefix, name);
            fields(next, is_union ? path : key, is_union ? "type." : "");
            continue;
        }
        if (strncmp(line, "const ", 6) == 0 || strstr(next, "union {") == next + strspn(next, " "))
            continue; /* libxl doesn't write it; or it only says which part of a union is used */
        if (sscanf(line, "int num_%63[a-z0-9_];", list) == 1)
            continue;
        assert_int_equal(sscanf(line, "%63[A-Za-z0-9_]%*[ *]%63[a-z0-9_];", type, name), 2);
        snprintf(key, sizeof key, "%s%s%s%s", path, path[0] ? "/" : "", prefix, name);
        decide(key, type, strcmp(list, name) == 0);
    }
}

static void decide(const char *path, const char *type, bool list)
{
    const char *inner = structure(type);
    char key[200];
    if (option_at(path)) {
        decided++;
        return;
    }
    snprintf(key, sizeof key, "%s%s", path, list ? "/#" : "");
    if (inner) {
        fields(inner, key, "");
        return;
    }
    undecided++;
    print_error("nobody has decided what becomes of %s: xen/libxl/options_table.c\n", path);
}

static void test_all_keys(void **unused)
{
    FILE *f = fopen("/usr/include/_libxl_types.h", "re");
    (void)unused;
    assert_non_null(f);
    assert_true(fread(header, 1, sizeof header - 1, f) > 10000);
    fclose(f);
    fields(structure("libxl_domain_config"), "", "");
    assert_int_equal(undecided, 0);
    assert_true(decided > 250);
}

int main(void)
{
    const struct CMUnitTest tests[] = {cmocka_unit_test(test_usual),
                                       cmocka_unit_test(test_defaults_of_xen_4_21),
                                       cmocka_unit_test(test_filled_in),
                                       cmocka_unit_test(test_watchdog),
                                       cmocka_unit_test(test_there_and_back),
                                       cmocka_unit_test(test_read),
                                       cmocka_unit_test(test_several_environments),
                                       cmocka_unit_test(test_refused),
                                       cmocka_unit_test(test_cpuid),
                                       cmocka_unit_test(test_interface_names),
                                       cmocka_unit_test(test_too_many),
                                       cmocka_unit_test(test_hostile),
                                       cmocka_unit_test(test_all_keys)};
    return cmocka_run_group_tests(tests, NULL, NULL);
}
