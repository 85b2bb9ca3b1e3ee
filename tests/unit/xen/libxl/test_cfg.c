/* A guest's configuration in xl's syntax is read as xl reads it, and written back without a loss.
 */
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "peer/base/array.h"
#include "peer/base/rng.h"
#include "peer/common/keeper/edited.h"
#include "tests/unit/unit.h"
#include "xen/libxl/cfg/cfg.h"
#include "xen/libxl/options.h"

#define BITS "xxx0xxxxxxxxxxxxxxxxxxxxxxxxxk1x"
#define CPUS 8
#define BASE                                                                                       \
    "name='a'; type='hvm'; memory=64; vcpus=2; uuid='ab000000-0000-0000-0000-000000000000'\r\n"
#define MAC "mac=00:16:3e:00:00:01"

static const struct {
    const char *text, *options;
} samples[] = {
    {"boot = 'd'; boot += \"c\" # first the disc", "boot=dc\n"},
    {"maxvcpus = 4", "vcpus=0-1\n"},
    {"cpus = 'all,^1-5'", "cpus=2x0,6-7\n"},
    {"cpus_soft = [1, '2-3']", "cpus_soft=1/2-3\n"},
    {"videoram = 0x10; stdvga = 1", "videoram=16384\nvga=std\n"},
    {"rtc_timeoffset = -1", "rtc_timeoffset=4294967295\n"},
    {"usbdevice = ['tablet',\n'mouse',]", "usbdevice_list=tablet,mouse\n"},
    {"viridian = ['defaults', 'synic', '!freq']",
     "viridian=1\nviridian_enable=7\nviridian_disable=1\n"},
    {"on_crash = 'coredump-restart'", "on_crash=coredump_restart\n"},
    {"vncpasswd = 'a\"\\\\#'", "vncpasswd=a\"\\#\n"},
    {"pci = []; device_model_version = 'qemu-xen'; sdl = 0", ""},
    {"dhcp = 'dhcp'; hostname = 'a'; spice = 1; spicepasswd = 'b'", "vncpasswd=b\n"},
    {"vif = ['" MAC ", type=ioemu, rate=8Mb/s']",
     "vif0.type=vif_ioemu\nvif0.rate=50000\nvif0.rate_interval=50000\n"},
    {"disk = ['phy:/dev/vg/a,xvda,w', ',hdc:cdrom,r']", "disk1.cdrom=1\ndisk1.removable=1\n"},
    {"firmware = 'uefi'; bios = 'seabios'", "bios=ovmf\n"},
    {"firmware = 'bios'; bios = 'OVMF'", "bios=ovmf\n"},
    {"stdvga = 1; vga = 'none'; altp2m = 1", "vga=none\naltp2m=mixed\n"},
    {"cpuid = 'host,avx512f=0,sse4.2=0,mds-no=0'", "cpuid=host,avx512f=0,sse4.2=0,mds-no=0\n"},
    {"cpuid = ['1:ecx=" BITS ",edx=" BITS "', '7,0:ebx=" BITS "']",
     "cpuid=1:ecx=" BITS ",edx=" BITS ";7,0:ebx=" BITS "\n"},
    {"cpuid = 'host'; e820_host = 1", ""},
    {"vif = ['mac=0:16:3e:0:0:1, type=netfront, model=e1000']", "vif0.model=e1000\n"},
    {"vif = ['" MAC ",untrusted']", "vif0.trusted=0\n"},
    {"disk = [',empty,hdc,r,cdrom,no-colo']", "disk0.cdrom=1\ndisk0.removable=1\n"},
    {"type = 'pv'; vnc = 1; vncpasswd = 'b'",
     "vfb0.devid=0\nvfb0.vnc=1\nvfb0.vncpasswd=b\nvkb0.devid=0\n"},
    {"vfb = ['type=vnc,keymap=de']", "vfb0.devid=0\nvfb0.keymap=de\nvkb0.devid=0\n"}};

static struct cfg_guest guest;
static struct objections found;

static bool read_with(const char *more)
{
    char text[XL_FILE_SIZE];

    snprintf(text, sizeof text, "\xef\xbb\xbf" BASE "%s", more);
    found = (struct objections){.n = 0};
    return cfg_read(&guest, text, CPUS, &found);
}

static void write_and_read(char text[XL_FILE_SIZE])
{
    assert_true(cfg_write(&guest, text));
    if (!cfg_read(&guest, text, CPUS, &found))
        fail_msg("%s\n%s", found.refusal, text);
}

static void settings_become_options(void **unused)
{
    char text[XL_FILE_SIZE], why[200];

    (void)unused;
    for (size_t i = 0; i < ARRAY_SIZE(samples); i++) {
        assert_true(read_with(samples[i].text));
        assert_string_equal(guest.is.options, samples[i].options);
        write_and_read(text);
        assert_string_equal(guest.is.options, samples[i].options);

        char *json = options_give(&guest.is, CPUS, why, sizeof why);
        assert_non_null(json);
        free(json);
    }
}

static void disks_in_each_spelling(void **unused)
{
    static const char *const targets[] = {"/a", "/b", "/c,d", "drbd:r0", "/e"};

    (void)unused;
    assert_true(read_with("disk = ['/a,,xvda', 'tap:qcow2:/b,xvdb,r', 'vdev=xvdc, target=/c,d', "
                          "'drbd:r0,xvdd,w', '/e,,xvde,cdrom']"));
    for (unsigned i = 0; i < ARRAY_SIZE(targets); i++) {
        assert_string_equal(guest.disk[i].text, targets[i]);
        assert_int_equal(guest.is.disks[i].vdev[3], 'a' + i);
        assert_int_equal(guest.is.disks[i].readonly, i == 1 || i == 4);
        assert_int_equal(guest.disk[i].qcow2, i == 1);
    }
}

static void a_fault_names_its_line(void **unused)
{
    static const char *const faults[] = {"memory = 4G",
                                         "boot = dc",
                                         "boot 'c'",
                                         "boot = 'c' 'd'",
                                         "vif = ['a=1'\n'']",
                                         "vif = ['script=/tmp/x']",
                                         "vif = ['" MAC "', '" MAC "']",
                                         "disk = [",
                                         "disk = ['/a,,xvda,script=x']",
                                         "bootloader = '/bin/true'",
                                         "serial = 'file:/tmp/x'",
                                         "device_model_args = ['-S']",
                                         "extra = '\\n'",
                                         "firmware = '/tmp/x'",
                                         "firmware = 'rombios'",
                                         "init_seclabel = 'a'",
                                         "vkb = ['backend-type=linux']",
                                         "vif = ['netdev=eth0']",
                                         "vncpasswd = 'm\xc3\xbcll'",
                                         "disk = ['/\xc3\xa4,,xvda']",
                                         "disk = ['vhd:/a,xvda,w']",
                                         "disk = ['iscsi:a,xvda,w']",
                                         "disk = ['/a,,xvda,colo']",
                                         "vnuma = [['pnode=0']]",
                                         "disk = ['/a,,xvda,a=1']"};

    (void)unused;
    for (size_t i = 0; i < ARRAY_SIZE(faults); i++) {
        assert_false(read_with(faults[i]));
        assert_memory_equal(found.refusal, "line 2: ", strlen("line 2: "));
    }
}

/* Violin's own options are among them, which no text may set. */
static void what_has_no_effect_is_a_warning(void **unused)
{
    static const char *const lines[] = {"home = '/dev/xvda3 ro'",
                                        "vif2 = ['a']",
                                        "vif = ['accel=x']",
                                        "vif = ['xenbr1']",
                                        "cpus = 'node:0'",
                                        "locked = 1",
                                        "edit = 'x'",
                                        "note = 'M\xc3\xbcller\\n'",
                                        "acpi = 'yes'",
                                        "boot = ['c']",
                                        "vif = 'bridge=a'",
                                        "vif = ['type=paravirtualised']"};

    (void)unused;
    for (size_t i = 0; i < ARRAY_SIZE(lines); i++) {
        assert_true(read_with(lines[i]));
        assert_string_equal(guest.is.options, "");
        assert_int_equal(found.n, 1);
        assert_memory_equal(found.warning[0], "line 2: ", strlen("line 2: "));
    }
}

static void memory_is_xls_by_default(void **unused)
{
    (void)unused;
    assert_true(cfg_read(&guest, "name = 'a'; maxmem = 512", CPUS, &found));
    assert_int_equal(guest.is.target_kb, 512 << 10);
    assert_true(cfg_read(&guest, "name = 'a'", CPUS, &found));
    assert_int_equal(guest.is.max_kb, 32 << 10);
}

/* xl takes `trusted=0` for an unknown argument. */
static void an_untrusted_interface_is_written_as_xl_reads_it(void **unused)
{
    char text[XL_FILE_SIZE];

    (void)unused;
    assert_true(read_with("vif = ['" MAC ",untrusted']"));
    write_and_read(text);
    assert_non_null(strstr(text, ",untrusted"));
}

static void what_is_read_can_be_written(void **unused)
{
    static const char signs[] = "'\"\\[],;=+#\n -^!01ax";
    char more[200], first[XL_FILE_SIZE], second[XL_FILE_SIZE];
    unsigned good = 0;
    struct vi_rng rng;

    (void)unused;
    vi_rng_seed(&rng, 1);
    for (unsigned round = 0; round < 2000; round++) {
        strcpy(more, samples[round % ARRAY_SIZE(samples)].text);
        more[vi_rng_below(&rng, (uint32_t)strlen(more))] = signs[vi_rng_below(&rng, sizeof signs)];
        if (!read_with(more))
            continue;

        write_and_read(first);
        write_and_read(second);
        assert_string_equal(first, second);
        good++;
    }
    assert_in_range(good, 100, 1500);
}

static void an_edit_travels_only_with_admitted_disks(void **unused)
{
    const struct hv_disk disk = {.kind = HV_DISK_MOVABLE, .vdev = "xvda", .id.b = {1}};
    struct hv_description running, come;

    (void)unused;
    assert_true(read_with("boot = 'n'"));
    running = guest.is;
    assert_true(guest_add_leaving_disk(&guest.is, &disk));
    assert_true(guest_edit_pack(running.options, &guest.is));
    assert_false(guest_edit_unpack(&running, &come));

    running.disks[running.n_disks++] = disk;
    assert_true(guest_edit_unpack(&running, &come));
    guest_edit_settle(&come);
    assert_int_equal(come.n_disks, 0);
    assert_string_equal(come.options, "boot=n\n");
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(settings_become_options),
        cmocka_unit_test(disks_in_each_spelling),
        cmocka_unit_test(a_fault_names_its_line),
        cmocka_unit_test(what_has_no_effect_is_a_warning),
        cmocka_unit_test(memory_is_xls_by_default),
        cmocka_unit_test(an_untrusted_interface_is_written_as_xl_reads_it),
        cmocka_unit_test(what_is_read_can_be_written),
        cmocka_unit_test(an_edit_travels_only_with_admitted_disks)};
    return cmocka_run_group_tests(tests, NULL, NULL);
}
