/* The seed of a copy: its originals, its data and its network. */
#include <jansson.h>
#include <stdio.h>
#include <string.h>

#include "peer/base/array.h"
#include "peer/client/commands/backup/reseed_internal.h"
#include "tests/unit/unit.h"

#define ID(n)   "00000000-0000-4000-8000-00000000000" #n
#define KEYS    "{\"instance-id\": \"" ID(0) "\", \"public-keys\": [\"a key\"]}"
#define NO_KEYS "{\"instance-id\": \"" ID(0) "\", \"public-keys\": []}"
#define CONFIG  "#cloud-config\nruncmd: [initdb]\n"
#define HOOK    "text/cloud-boothook"
#define STATIC                                                                                     \
    "{\"subnets\": [{\"type\": \"static\", \"address\": \"10.9.0.1/24\", "                         \
    "\"gateway\": \"10.9.0.2\", \"dns_nameservers\": [\"10.9.0.3\"]}]}"
#define DHCP                "{\"subnets\": [{\"type\": \"dhcp\"}]}"
#define NETWORK(interfaces) "{\"version\": 1, \"config\": [" interfaces "]}"

enum { META, NETWORK_CONFIG, USER, VENDOR };

static uint8_t disk[FAT_BYTES];
static struct fat_contents seed;

static void make_seed(const char *meta, const char *network, const char *user)
{
    const struct fat_file files[] = {{"meta-data", meta},
                                     {"network-config", network},
                                     {"user-data", user},
                                     {"vendor-data", "#!/bin/sh\nenable-agent\n"}};

    assert_true(fat_write(disk, "CIDATA", files, ARRAY_SIZE(files)));
}

static void make_copy(unsigned number, bool dhcp)
{
    struct reseed copy = {.dhcp = dhcp};

    snprintf(copy.uuid, sizeof copy.uuid, "00000000-0000-4000-8000-%012x", number);
    snprintf(copy.name, sizeof copy.name, "copy.%u", number);
    for (unsigned i = 0; i < HV_VIFS_MAX; i++)
        snprintf(copy.mac[i], sizeof copy.mac[i], "00:16:3e:00:%02x:%02x", number % 256, i);
    assert_true(reseed(disk, &copy) && fat_read(&seed, "CIDATA", disk));
}

static unsigned count(unsigned file, const char *part)
{
    unsigned n = 0;

    for (const char *at = seed.file[file].text; (at = strstr(at, part)); at++)
        n++;
    return n;
}

static void assert_network(const char *expected_text)
{
    json_t *found = json_loads(seed.file[NETWORK_CONFIG].text, 0, NULL);
    json_t *expected = json_loads(expected_text, 0, NULL);

    if (!json_equal(found, expected))
        fail_msg("the network is %s", seed.file[NETWORK_CONFIG].text);
    json_decref(found);
    json_decref(expected);
}

static void test_a_copy_of_a_copy_has_one_hook(void **unused)
{
    (void)unused;
    make_seed(KEYS, NETWORK(DHCP), CONFIG);
    make_copy(1, true);
    make_copy(2, true);

    assert_int_equal(count(META, "a key"), 1);
    assert_int_equal(count(USER, "\n\n" CONFIG "\n--"), 1);
    assert_int_equal(count(VENDOR, "enable-agent"), 1);
    for (unsigned file = USER; file <= VENDOR; file++) {
        assert_int_equal(count(file, HOOK), 1);
        assert_int_equal(count(file, "ORIGINALS='" ID(1) " " ID(0) "'\n"), 1);
        assert_int_equal(count(file, "\"hostname\": \"copy-2\""), 1);
        assert_int_equal(count(file, "copy-1"), 0);
    }
}

static void test_the_nearest_originals_are_named(void **unused)
{
    (void)unused;
    make_seed(KEYS, NETWORK(DHCP), CONFIG);
    for (unsigned n = 1; n <= RESEED_ORIGINALS + 1; n++)
        make_copy(n, true);

    assert_int_equal(count(USER, "-4000-8000-"), RESEED_ORIGINALS);
    assert_int_equal(count(USER, ID(1) "'\n"), 1);
}

static void test_only_uuids_get_into_the_script(void **unused)
{
    (void)unused;
    make_seed("{\"instance-id\": \"it's mine\", \"violin-originals\": [7, \"" ID(5) "\"]}",
              NETWORK(DHCP), CONFIG);
    make_copy(1, true);
    assert_int_equal(count(USER, "ORIGINALS='" ID(5) "'\n"), 1);
}

static void test_data_that_defeats_the_hook(void **unused)
{
    static const struct {
        const char *text;
        bool is_for_cloud_init;
    } data[] = {{"#include\nfile:///initdb\n", true},
                {"MIME-Version: 1.0\nContent-Type: text/x-include-url\n\nfile:///initdb\n", true},
                {"#ps1\ninitdb\n", false},
                {"version: v1alpha1\ninitdb: 1\n", false}};
    (void)unused;

    for (size_t i = 0; i < ARRAY_SIZE(data); i++) {
        make_seed(KEYS, NETWORK(DHCP), data[i].text);
        make_copy(1, true);
        assert_int_equal(count(USER, "initdb"), 0);
        assert_int_equal(count(USER, HOOK), 1);

        make_seed(NO_KEYS, NETWORK(DHCP), data[i].text);
        make_copy(1, true);
        assert_int_equal(count(USER, data[i].text), 1);
        assert_int_equal(count(USER, HOOK), data[i].is_for_cloud_init);
    }
}

#define MATCH(name, mac)                                                                           \
    "\"" name "\": {\"set-name\": \"" name "\", \"match\": {\"macaddress\": \"00:16:3e:00:" mac    \
    "\"}, "
#define BY_MAC          "\"dhcp4\": true, \"dhcp-identifier\": \"mac\"}"
#define ETHERNETS(text) "{\"version\": 2, \"ethernets\": {" text "}}"
#define AS_BEFORE                                                                                  \
    "\"addresses\": [\"10.9.0.1/24\"], \"nameservers\": {\"addresses\": [\"10.9.0.3\"]}, "         \
    "\"routes\": [{\"to\": \"0.0.0.0/0\", \"via\": \"10.9.0.2\"}]}"

static void test_dhcp_goes_by_the_mac_address(void **unused)
{
    (void)unused;
    make_seed(KEYS, NETWORK(STATIC), CONFIG);
    make_copy(1, false);
    assert_true(count(NETWORK_CONFIG, "\"mac_address\": \"00:16:3e:00:01:00\"") &&
                count(NETWORK_CONFIG, "10.9.0.1/24"));
    make_copy(2, true);
    assert_network(ETHERNETS(MATCH("eth0", "02:00") BY_MAC));

    make_seed(KEYS, NETWORK(STATIC "," DHCP), CONFIG);
    make_copy(1, false);
    assert_network(ETHERNETS(MATCH("eth0", "01:00") AS_BEFORE "," MATCH("eth1", "01:01") BY_MAC));
    make_copy(2, false);
    assert_network(ETHERNETS(MATCH("eth0", "02:00") AS_BEFORE "," MATCH("eth1", "02:01") BY_MAC));
    make_copy(3, true);
    assert_network(ETHERNETS(MATCH("eth0", "03:00") BY_MAC "," MATCH("eth1", "03:01") BY_MAC));
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(test_a_copy_of_a_copy_has_one_hook),
        cmocka_unit_test(test_the_nearest_originals_are_named),
        cmocka_unit_test(test_only_uuids_get_into_the_script),
        cmocka_unit_test(test_data_that_defeats_the_hook),
        cmocka_unit_test(test_dhcp_goes_by_the_mac_address),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
