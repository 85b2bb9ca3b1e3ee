/* A guest's own file in pages, and as it is printed for its new host. */
#include <string.h>

#include "peer/base/rng.h"
#include "peer/daemon/guests/file_here.h"
#include "peer/daemon/guests/file_wire.h"
#include "peer/daemon/net/call.h"
#include "tests/unit/unit.h"

static char text[XL_FILE_SIZE], out[HERE_SIZE];
static struct file_pages pages;

static int take_next(void)
{
    uint8_t b[CALL_BODY_MAX];
    int n = file_page_encode(text, pages.len, b, sizeof b);
    assert_true(n > 0);
    return file_page_take(&pages, b, (size_t)n);
}

static void comes_in_pages(void **unused)
{
    static const size_t sizes[] = {0, 1, FILE_PAGE, 2 * FILE_PAGE + 1, HV_FILE_MAX};
    (void)unused;
    for (size_t k = 0; k < sizeof sizes / sizeof *sizes; k++) {
        int err;
        for (size_t i = 0; i < sizes[k]; i++)
            text[i] = (char)('a' + i % 23);
        pages.len = 0;
        while ((err = take_next()) == VI_EAGAIN)
            ;
        assert_int_equal(err, 0);
        assert_string_equal(pages.text, text);
    }

    pages.len = 0;
    text[FILE_PAGE + 1] = '\0';
    assert_int_equal(take_next(), VI_EAGAIN);
    text[0] = '\033';
    assert_int_equal(take_next(), VI_EPROTO); /* it was changed meanwhile */
    assert_int_equal(take_next(), VI_EAGAIN);
    assert_int_equal(take_next(), 0);
    assert_int_equal(pages.text[0], '?');
}

static void hostile_pages(void **unused)
{
    struct vi_rng rng;
    (void)unused;
    vi_rng_seed(&rng, 6);
    memset(text, 'x', HV_FILE_MAX);
    for (unsigned round = 0; round < 5000; round++) {
        uint8_t b[CALL_BODY_MAX];
        int n = file_page_encode(text, 0, b, sizeof b); /* a file without an end */
        if (!vi_rng_below(&rng, 10))
            b[vi_rng_below(&rng, 24)] = (uint8_t)vi_rng_u64(&rng);
        assert_int_not_equal(file_page_take(&pages, b, (size_t)n), 0);
        assert_true(pages.len <= HV_FILE_MAX);
    }
}

static void fits_its_new_host(void **unused)
{
    static const struct hv_description d = {
        .uuid = {{1}},
        .name = "web",
        .n_vifs = 2,
        .vifs = {{.mac = {2, 0, 0, 0, 0, 1}}, {.mac = {2, 0, 0, 0, 0, 2}}},
        .n_disks = 5,
        .disks = {{HV_DISK_MOVABLE, .vdev = "xvda"},
                  {HV_DISK_SHARED, .vdev = "xvdb", .storage_id = "san"},
                  {HV_DISK_IMAGE, true, "hdc"},
                  {HV_DISK_SHARED, true, "hdd", .storage_id = HV_STORAGE_NO_DISC},
                  {HV_DISK_MOVABLE, .vdev = "xvde"}}};
    static const struct here_places at = {.kernel = "/k",
                                          .disk = {"/dev/mapper/violin-a", "", "/it's.iso"},
                                          .bridge = {"br1", "br2"}};
    (void)unused;
    file_for_here("name='old'; memory=64\nkernel='/boot/k'\nramdisk='/r'\n"
                  "disk=['phy:/dev/vg/a,xvda,w', # ]\n \"/dev/san,,xvdb\"]\n"
                  "disk+=['file:/a.iso,hdc:cdrom,r', '/dev/vg/e,,xvde']\n"
                  "vif=[\"ip=10.0.0.1, bridge = xenbr0\"]",
                  &d, &at, out);
    assert_string_equal(
        out, "#name='old';\n memory=64\n#kernel='/boot/k'\nramdisk='/r'\n"
             "#disk=['phy:/dev/vg/a,xvda,w', # ]\n# \"/dev/san,,xvdb\"]\n"
             "#disk+=['file:/a.iso,hdc:cdrom,r', '/dev/vg/e,,xvde']\n"
             "#vif=[\"ip=10.0.0.1, bridge = xenbr0\"]\n"
             "\n# As Violin has the guest on this host:\n"
             "name = 'web'\nuuid = '01000000-0000-0000-0000-000000000000'\nkernel = '/k'\n"
             "disk = [\n"
             "    'format=raw, vdev=xvda, access=rw, target=/dev/mapper/violin-a',\n"
             "    \"/dev/san,,xvdb\",\n"
             "    'format=raw, vdev=hdc, access=ro, devtype=cdrom, target=/it\\'s.iso',\n"
             "    'vdev=hdd, devtype=cdrom, target=',\n"
             "    # xvde is missing: Violin doesn't know where it is on this host\n"
             "]\nvif = [\n"
             "    \"mac=02:00:00:00:00:01,bridge=br1,ip=10.0.0.1\",\n"
             "    'mac=02:00:00:00:00:02,bridge=br2',\n]\n");
}

int main(void)
{
    const struct CMUnitTest tests[] = {cmocka_unit_test(comes_in_pages),
                                       cmocka_unit_test(hostile_pages),
                                       cmocka_unit_test(fits_its_new_host)};
    return cmocka_run_group_tests(tests, NULL, NULL);
}
