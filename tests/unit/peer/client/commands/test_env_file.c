/* The file of `violin env apply`, and what a guest is made of. */
#include <stdio.h>
#include <string.h>

#include "peer/base/err.h"
#include "peer/client/commands/env/file.h"
#include "peer/daemon/convert/guests.h"
#include "peer/daemon/provision/core_internal.h"
#include "tests/unit/unit.h"

static struct envfile f;
static char why[400];
static const uint8_t was_long[PROVISION_DESCRIPTION];

static int parse(const char *text)
{
    return envfile_parse(&f, text, strlen(text), "web.env", why, sizeof why);
}

static void test_whole(void **state)
{
    (void)state;
    assert_int_equal(
        parse("# an environment\n\nname = web # here\nguests=6\r\nhead = host-2\nkernel = vmlinuz\n"
              "ramdisk = \"initrd.img\"\nimage = {\"root.img\", data.img}\ncopy = "
              "\"var.img:4G\"\ndisk = 512M\nmemory = 512\nmax-memory = 1024\n"
              "vcpus = 2\nweight = 300\ncommand-line = \"root=/dev/xvda ro # no comment\"\n"
              "network = \"10.9.0.0/24\"\non-poweroff = destroy\non-crash = restart\nshares = "
              "50\nstrict = yes"),
        0);
    assert_string_equal(f.name, "web");
    assert_int_equal(f.guests, 6);
    assert_true(f.head && f.strict);
    assert_string_equal(f.head_host, "host-2");
    assert_string_equal(f.ramdisk, "initrd.img");
    assert_int_equal(f.n_disks, 4);
    assert_string_equal(f.disk[1].image, "data.img");
    assert_int_equal(f.disk[1].kind, ENVFILE_IMAGE);
    assert_int_equal(f.disk[2].kind, ENVFILE_COPY);
    assert_string_equal(f.disk[2].image, "var.img");
    assert_int_equal(f.disk[2].mib, 4096);
    assert_int_equal(f.disk[3].kind, ENVFILE_EMPTY);
    assert_int_equal(f.disk[3].mib, 512);
    assert_string_equal(f.cmdline, "root=/dev/xvda ro # no comment");
    assert_int_equal(f.max_memory, 1024);
    assert_int_equal(f.shares, 50);
    assert_string_equal(f.on_crash, "restart");
    assert_string_equal(f.on_reboot, "");
}

static void test_least(void **state)
{
    (void)state;
    assert_int_equal(parse("name = a\nkernel = k\nhead = yes\n"), 0);
    assert_int_equal(f.memory, 256);
    assert_int_equal(f.max_memory, 0);
    assert_string_equal(f.head_host, "");
    assert_int_equal(parse("name = a\nkernel = k\nhead = yes\nmemory = 512M\nmax-memory = 2G\n"),
                     0);
    assert_int_equal(f.memory, 512);
    assert_int_equal(f.max_memory, 2048);
    assert_int_equal(parse("name = a\nkernel = k\nimage = one\nimage = two\nguests = 1\n"), 0);
    assert_int_equal(f.n_disks, 2);
    assert_int_equal(
        parse("name = a\nkernel = k\ncopy = {\"one\", \"two:1T\"}\nimage = three\nguests = 1\n"),
        0);
    assert_int_equal(f.disk[0].mib, 0);
    assert_int_equal(f.disk[1].mib, 1024 * 1024);
    assert_int_equal(f.disk[2].kind, ENVFILE_IMAGE);
}

/* As editors, other systems and people write it. */
static void test_typed(void **state)
{
    (void)state;
    if (parse("\ufeffname = \u201cweb\u201d\r\nguests = 06\r\nkernel = \"Debian 12 f\u00fcr "
              "alle.img\"\r\n"
              "image = [\"a\", 'b']\r\ndisk = 10 GiB\r\nmemory = 512 MB\r\nmemory = 512\r\n"
              "max-memory = 1,5 GiB\r\nstrict = true\r\nspread = No\r\nhead = on\r\n"
              "allow = {venus, \"mars.example.org\"}\r\nallow = pluto\r\n"
              "command-line = 'root=/dev/xvda, ro'\r\n"))
        fail_msg("%s", why);
    assert_string_equal(f.name, "web");
    assert_int_equal(f.guests, 6);
    assert_string_equal(f.kernel, "Debian 12 f\u00fcr alle.img");
    assert_int_equal(f.n_disks, 3);
    assert_string_equal(f.disk[1].image, "b");
    assert_int_equal(f.disk[2].mib, 10240);
    assert_int_equal(f.memory, 512);
    assert_int_equal(f.max_memory, 1536);
    assert_true(f.strict && !f.spread && f.head && !f.head_host[0]);
    assert_string_equal(f.cmdline, "root=/dev/xvda, ro");
    assert_string_equal(f.allow, "venus,mars.example.org,pluto");
}

static void test_refused(void **state)
{
    static const struct {
        const char *text, *says;
    } bad[] = {
        {"", "web.env: the environment has no name"},
        {"name = a\nguests = 1\n", "web.env: the guests have no kernel"},
        {"name = a\nguests = 1\ntype = hvm\n", "web.env: the guests have nothing to boot from"},
        {"name = a\nguests = 1\ncloud = a\ncdrom = b\n", "boots its own kernel"},
        {"name = a\nguests = 1\ncloud = a\ndisk = {1G, 1G, 1G}\n", "`cloud` takes two"},
        {"name = a\nguests = 1\ncloud = a\nmax-memory = 512\n", "must not be less"},
        {"name = a\nguests = 1\ncloud = a\nprotect = yes\n", "set `protect = disks`"},
        {"name = a\ncloud = a:20\n", "`a:20` is not allowed for `cloud`"},
        {"name = a\nfirmware = efi\n", "use bios or uefi"},
        {"name = a\ntype = pv\n", "`pv` is not allowed for `type`: use pvh or hvm"},
        {"name = a\nkernel = k\n", "web.env: there is nothing to make"},
        {"name = a\nkernel = k\nguests = 65\n",
         "web.env:3: `65` is not allowed for `guests`: use 0 to 64"},
        {"name = a\nkernel = k\nguests = -1\n", "is not allowed for `guests`"},
        {"name = a\nkernel = k\nguests = 99999999999999999999\n", "is not allowed for `guests`"},
        {"name = a\nkernel = k\nguests = 1\nmax-memory = 100\n", "`max-memory` must not be less"},
        {"name = a\nkernal = k\n",
         "web.env:2: `kernal` is not a key of an environment: did you mean `kernel`?"},
        {"name a\n", "web.env:1: `name` isn't followed by `=`: a setting should be like"},
        {"name = a b\n", "web.env:1: `a b` has blanks: put it between double quotes"},
        {"name = \"a\n", "web.env:1: this value has no end"},
        {"name = {a}\n", "web.env:1: `name` is not a list"},
        {"name = \"a\x01\"\n", "web.env:1: the value of `name`"},
        {"image = {a, b\n", "a list is like key = {\"one\", \"two\"}"},
        {"image = {a b}\n", "web.env:1: `a b` has blanks"},
        {"image = {\"a\" \"b\"}\n", "web.env:1: `b` can't stand here: a list is like"},
        {"image = {a, b, c, d, e}\n", "web.env:1: a guest has at most 4"},
        {"image = {a, b, c, d}\ndisk = 1G\n", "web.env:2: a guest has at most 4"},
        {"disk = 10\n", "web.env:1: `10` is not a disk's size: use one like 512M or 10G"},
        {"disk = 0G\n", "is not a disk's size"},
        {"disk = 65T\n", "is not a disk's size"},
        {"disk = 99999999999999999999M\n", "is not a disk's size"},
        {"copy = \"a:big\"\n", "is not an image to copy"},
        {"copy = \":4G\"\n", "is not an image to copy"},
        {"copy = \"a,b\"\n", "is not an image to copy"},
        {"kernel = {a, b}\n", "web.env:1: `kernel` is not a list"},
        {"strict = maybe\n", "`maybe` is not allowed for `strict`: use yes or no"},
        {"on-crash = explode\n", "`explode` is not allowed for `on-crash`: use destroy"},
        {"\n\nmemory = 8\n", "web.env:3: `8` is not allowed for `memory`: use 16 to 1048576 MiB"},
        {"memory = 8M\n", "is not allowed for `memory`"},
        {"memory = 2T\n", "is not allowed for `memory`"},
        {"memory = 512 blocks\n", "use 16 to 1048576 MiB, or a size like 512M or 2G"},
        {"memory = 1,024\n", "`1,024` for `memory` is ambiguous: write the number without"},
        {"memory = 512\n\nmemory = 1G\n",
         "web.env:3: `memory` is in line 1, too, with another value: remove one of them"},
        {"command-line = root=/dev/xvda ro\n",
         "the value of `command-line` has a `=`: put the whole value between double quotes"},
        {"kernel = \"B\xfcro\"\n", "the value of `kernel` has letters that are not in UTF-8"},
        {"kernel = Debian 12.img\n", "`Debian 12.img` has blanks: put it between double quotes"},
        {"priority = 101\n", "`101` is not allowed for `priority`: use 0 to 100"},
        {"name = a\nkernel = k\nguests = 17\nspread = yes\n", "`spread` is for at most 16 guests"},
    };
    static char big[ENVFILE_MAX + 2];
    (void)state;
    for (unsigned i = 0; i < sizeof bad / sizeof *bad; i++) {
        assert_int_equal(parse(bad[i].text), VI_EINVAL);
        if (!strstr(why, bad[i].says))
            fail_msg("`%s` says: %s", bad[i].text, why);
    }
    memset(big, '\n', sizeof big);
    assert_int_equal(envfile_parse(&f, big, sizeof big, "big", why, sizeof why), VI_EINVAL);
}

static void test_example(void **state)
{
    static char text[ENVFILE_MAX];
    FILE *in = fopen("deploy/examples/web.env", "r");
    size_t n;
    (void)state;
    assert_non_null(in);
    n = fread(text, 1, sizeof text, in);
    fclose(in);
    if (envfile_parse(&f, text, n, "web.env", why, sizeof why))
        fail_msg("%s", why);
    assert_string_equal(f.name, "web");
}

static void test_description(void **state)
{
    struct provision_spec s = {
        .vcpus = 1, .kb = 64 * 1024, .max_kb = 128 * 1024, .weight = 256, .kernel = {1}};
    struct hv_description d, e;
    struct vi_id job = {.b = {5}}, env = {.b = {6}}, other = {.b = {7}};
    (void)state;
    s.n_disks = 1;
    s.disk[0][0] = 9;
    s.net = true;
    memcpy(s.net4, (uint8_t[]){10, 9, 0, 0}, 4);
    s.prefix = 24;
    snprintf(s.cmdline, sizeof s.cmdline, "root=/dev/xvda ro host=%%N n=%%n ip=%%a/%%p 100%%%%");
    assert_int_equal(provision_spec_check(&s, why, sizeof why), 0);
    assert_int_equal(provision_describe(&s, &job, &env, "web", 3, &d), 0);
    assert_string_equal(d.name, "web-3");
    assert_string_equal(d.cmdline,
                        "root=/dev/xvda ro host=web-3 n=3 ip=10.9.0.13/24 100% violin.name=web-3 "
                        "violin.root=tmpfs violin.address=10.9.0.13/24");
    assert_true(d.kept && d.disks[0].readonly && d.n_vifs == 1);
    assert_int_equal(provision_describe(&s, &job, &env, "web", 0, &e), 0);
    assert_string_equal(e.name, "web-head");
    assert_true(e.n_vifs == 2 && vi_id_is_zero(&e.vifs[1].environment));
    assert_memory_not_equal(d.vifs[0].mac, e.vifs[0].mac, 6);
    assert_int_equal(provision_describe(&s, &other, &env, "web", 3, &e), 0);
    assert_memory_equal(d.vifs[0].mac, e.vifs[0].mac,
                        6); /* of the environment and the number, always */
    assert_false(vi_id_equal(&d.uuid, &e.uuid));
    snprintf(s.cmdline, sizeof s.cmdline, "ds=nocloud;s=http://h/?a&b q=\"1 %%%%\"");
    assert_int_equal(provision_spec_check(&s, why, sizeof why), 0);
    snprintf(s.cmdline, sizeof s.cmdline, "a\nb");
    assert_int_equal(provision_spec_check(&s, why, sizeof why), VI_EINVAL);
    snprintf(s.cmdline, sizeof s.cmdline, "%%x");
    assert_int_equal(provision_spec_check(&s, why, sizeof why), VI_EINVAL);
    snprintf(s.cmdline, sizeof s.cmdline, "a%%");
    assert_int_equal(provision_spec_check(&s, why, sizeof why), VI_EINVAL);
}

static void test_writable(void **state)
{
    struct provision_spec s = {
        .vcpus = 1, .kb = 64 * 1024, .max_kb = 128 * 1024, .weight = 256, .kernel = {1}};
    struct vi_id job = {.b = {5}}, env = {.b = {6}}, id;
    struct hv_description d;
    char name[HV_NAME_MAX];
    (void)state;
    s.n_disks = 3;
    s.disk[0][0] = 9;
    s.sectors[0] = 4096;
    s.disk[1][0] = 8;
    s.sectors[2] = 2048;
    assert_int_equal(provision_spec_check(&s, why, sizeof why), 0);
    assert_int_equal(provision_describe(&s, &job, &env, "web", 3, &d), 0);
    assert_string_equal(d.cmdline, "violin.name=web-3"); /* its root can be written to */
    assert_int_equal(d.n_disks, 3);
    assert_true(d.disks[0].kind == HV_DISK_MOVABLE && !d.disks[0].readonly);
    assert_true(d.disks[1].kind == HV_DISK_IMAGE && d.disks[1].readonly);
    guest_disk_id(&d.uuid, 2, &id);
    assert_true(vi_id_equal(&d.disks[2].id, &id) && !vi_id_equal(&d.disks[0].id, &id));
    assert_string_equal(d.disks[2].vdev, "xvdc");
    provision_disk_name(d.name, 2, name);
    assert_string_equal(name, "web-3-xvdc");
    s.sectors[2] = DISK_SECTORS_MAX + 1;
    assert_int_equal(provision_spec_check(&s, why, sizeof why), VI_EINVAL);
    assert_non_null(strstr(why, "64 TiB"));
}

/* A guest with a device model needs no kernel, but disks that it can write to. */
static void test_hvm(void **state)
{
    struct provision_job j = {.spec = {.vcpus = 1,
                                       .kb = 64 * 1024,
                                       .max_kb = 128 * 1024,
                                       .weight = 256,
                                       .hvm = true,
                                       .no_kernel = true,
                                       .n_disks = 1,
                                       .sectors = {4096}}},
                         back;
    struct provision_spec *s = &j.spec;
    struct vi_id job = {.b = {5}}, env = {.b = {6}};
    struct hv_description d;
    uint8_t b[PROVISION_RECORD_MAX];
    int n;
    (void)state;
    for (unsigned kernel = 0; kernel < 2; kernel++) {
        s->no_kernel = !kernel;
        s->kernel[0] = (uint8_t)kernel;
        assert_int_equal(provision_spec_check(s, why, sizeof why), 0);
        assert_int_equal(provision_describe(s, &job, &env, "web", 3, &d), 0);
        assert_int_equal(d.type, HV_HVM);
        assert_int_equal(d.has_kernel, kernel);
        assert_string_equal(d.cmdline, kernel ? "violin.name=web-3" : "");
        n = provision_job_encode(&j, b, sizeof b);
        assert_true(n > 0);
        assert_int_equal(provision_job_decode(&back, b, (size_t)n), 0);
        assert_memory_equal(&back.spec, s, sizeof *s);
    }
    s->no_kernel = true;
    s->cmdline[0] = 'a';
    assert_int_equal(provision_spec_check(s, why, sizeof why), VI_EINVAL);
    s->cmdline[0] = '\0';
    s->sectors[0] = 0;
    assert_int_equal(provision_spec_check(s, why, sizeof why), VI_EINVAL);
    assert_non_null(strstr(why, "must be writable"));
    s->n_disks = 0;
    assert_int_equal(provision_spec_check(s, why, sizeof why), VI_EINVAL);
}

static size_t read_file(const char *name, uint8_t *out, size_t cap)
{
    char path[100];
    FILE *in;
    size_t n;
    snprintf(path, sizeof path, "tests/fuzz/corpus/envmake/%s", name);
    in = fopen(path, "rb");
    assert_non_null(in);
    n = fread(out, 1, cap, in);
    fclose(in);
    return n;
}

/* Questions and records without the optional fields are read, and written again byte for byte. */
static void test_without_optional_fields(void **state)
{
    static struct provision_job j;
    struct provision_question q;
    struct guest_record g;
    struct vi_id key;
    uint8_t was[PROVISION_RECORD_MAX], is[PROVISION_RECORD_MAX];
    static const char *const questions[] = {"lease", "make", "run", "set", "what", "list"};
    size_t n;
    (void)state;
    for (unsigned i = 0; i < sizeof questions / sizeof *questions; i++) {
        n = read_file(questions[i], was, sizeof was);
        assert_int_equal(provision_question_decode(&q, was, n), 0);
        assert_int_equal(provision_question_encode(&q, is, sizeof is), n);
        assert_memory_equal(was, is, n);
    }
    n = read_file("guest", was, sizeof was);
    memcpy(key.b, was + 5, sizeof key.b); /* its UUID */
    assert_int_equal(convert_guest_row(STORE_KEPT, &key, &g, was, n), 0);
    n = read_file("job", was, sizeof was);
    assert_int_equal(provision_job_decode(&j, was, n), 0);
    assert_int_equal(provision_job_encode(&j, is, sizeof is), n);
    assert_memory_equal(was, is, n);
}

/* The longest question about disks fits a datagram, and one whose disks aren't those of its
 * description is refused. */
static void test_questions_with_disks(void **state)
{
    struct provision_question q, got;
    uint8_t b[PROVISION_QUESTION_MAX];
    size_t len = read_file("make_disks", b, sizeof b);
    int n;
    (void)state;
    assert_int_equal(provision_question_decode(&q, b, len), 0);
    assert_int_equal(q.disks.sectors[1], 2048);
    assert_int_equal(q.disks.image[1][0], 3);
    assert_int_equal(q.disks.sectors[2], 4096);
    for (size_t cut = 0; cut < len; cut++)
        assert_int_not_equal(provision_question_decode(&got, b, cut), 0);
    q.disks.sectors[0] = 8;
    n = provision_question_encode(&q, b, sizeof b);
    assert_true(n > 0);
    assert_int_equal(provision_question_decode(&got, b, (size_t)n), VI_EINVAL);
    for (unsigned i = 0; i < GUEST_DISKS; i++) {
        q.disks.sectors[i] = DISK_SECTORS_MAX;
        q.disks.image[i][0] = 1;
    }
    q.len = PROVISION_DESCRIPTION - 4 * GUEST_DISKS;
    q.description = was_long;
    n = provision_question_encode(&q, b, sizeof b);
    assert_in_range(n, 1, PROVISION_QUESTION_MAX);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(test_whole),
        cmocka_unit_test(test_least),
        cmocka_unit_test(test_typed),
        cmocka_unit_test(test_refused),
        cmocka_unit_test(test_example),
        cmocka_unit_test(test_description),
        cmocka_unit_test(test_writable),
        cmocka_unit_test(test_hvm),
        cmocka_unit_test(test_without_optional_fields),
        cmocka_unit_test(test_questions_with_disks),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
