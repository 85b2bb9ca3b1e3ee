/* The description that has last started: the fallback to it, and the merge with changes by `xl`. */
#include <stdio.h>
#include <string.h>

#include "peer/base/rng.h"
#include "peer/common/keeper/change.h"
#include "peer/common/keeper/devices.h"
#include "peer/common/keeper/edited.h"
#include "peer/common/keeper/started.h"
#include "tests/unit/unit.h"

#define MIB 1024

static struct hv_description former, edited, domain, out;
static struct objections lost;
static char text[200];

static void add_vif(struct hv_description *d, uint8_t mac, uint8_t env)
{
    memset(&d->vifs[d->n_vifs], 0, sizeof d->vifs[0]);
    d->vifs[d->n_vifs].mac[5] = mac;
    d->vifs[d->n_vifs++].environment.b[0] = env;
}

static void add_disk(struct hv_description *d, char letter, enum hv_disk_kind kind, uint8_t n)
{
    struct hv_disk *k = &d->disks[d->n_disks++];

    *k = (struct hv_disk){kind, .readonly = kind == HV_DISK_IMAGE};
    snprintf(k->vdev, sizeof k->vdev, "xvd%c", letter);
    (kind == HV_DISK_IMAGE ? k->hash : k->id.b)[0] = n;
}

/* Such as "a1 b2 / 1 2". */
static const char *devices_of(const struct hv_description *d)
{
    char *at = text;

    for (const struct hv_disk *k = d->disks; k < d->disks + d->n_disks; k++)
        at += sprintf(at, "%c%u ", k->vdev[3], k->hash[0] + k->id.b[0]);
    at += sprintf(at, "/");
    for (unsigned i = 0; i < d->n_vifs; i++)
        at += sprintf(at, " %u", d->vifs[i].mac[5]);
    return text;
}

static int begin(void **unused)
{
    (void)unused;
    former = (struct hv_description){.uuid.b = {1},
                                     .name = "a",
                                     .vcpus = 1,
                                     .target_kb = 64 * MIB,
                                     .max_kb = 128 * MIB,
                                     .weight = HV_WEIGHT,
                                     .options = "vif2.mtu=9000\nvncpasswd=secret\n"};
    add_disk(&former, 'a', HV_DISK_MOVABLE, 1);
    add_disk(&former, 'b', HV_DISK_MOVABLE, 2);
    add_disk(&former, 'c', HV_DISK_IMAGE, 3);
    for (uint8_t mac = 1; mac <= 3; mac++)
        add_vif(&former, mac, 1);

    domain = edited = former;
    lost.n = 0;
    return !guest_note_started(&edited, &former);
}

static void a_fallback_regains_no_device_and_no_network(void **unused)
{
    (void)unused;
    hv_description_drop_disk(&edited, 2);
    hv_description_drop_disk(&edited, 1);
    add_disk(&edited, 'd', HV_DISK_MOVABLE, 4);
    add_disk(&edited, 'e', HV_DISK_IMAGE, 5);
    guest_drop_vif(&edited, 1);
    add_vif(&edited, 4, 1);
    edited.vifs[1].environment.b[0] = 2;
    edited.vcpus = 2;
    strcpy(edited.name, "renamed");
    assert_true(hv_options_add(edited.options, "nx=0\nvif0.mtu=68\n"));

    assert_true(guest_fallback(&edited, &out));
    assert_string_equal(devices_of(&out), "a1 d4 / 1 3");
    assert_int_equal(out.vifs[1].environment.b[0], 2);
    assert_int_equal(out.vcpus, 1);
    assert_string_equal(out.name, "renamed");
    assert_string_equal(out.options, "vncpasswd=secret\nvif1.mtu=9000\n");
}

static void both_changes_take_effect(void **unused)
{
    (void)unused;
    add_vif(&edited, 4, 1);
    guest_drop_vif(&edited, 1);
    edited.target_kb = 96 * MIB;
    add_disk(&domain, 'd', HV_DISK_MOVABLE, 4);
    add_disk(&domain, 'e', HV_DISK_IMAGE, 5);
    hv_description_drop_disk(&domain, 1);
    guest_drop_vif(&domain, 2);
    add_vif(&domain, 5, 1);
    domain.weight = 300;

    guest_edit_merge(&edited, &domain, &lost);
    assert_string_equal(devices_of(&edited), "a1 c3 d4 e5 / 1 4 5");
    assert_true(edited.weight == 300 && edited.target_kb == 96 * MIB && lost.n == 0);
    assert_true(guest_started(&edited, &out));
    assert_string_equal(devices_of(&out), "a1 c3 d4 e5 / 1 2 5");
}

static void a_conflict_is_named_once(void **unused)
{
    (void)unused;
    add_disk(&edited, 'd', HV_DISK_IMAGE, 4);
    add_disk(&domain, 'd', HV_DISK_MOVABLE, 5);
    edited.max_kb = 200 * MIB;
    domain.max_kb = 300 * MIB;

    for (unsigned round = 0; round < 2; round++) {
        guest_edit_merge(&edited, &domain, &lost);
        assert_int_equal(lost.n, 2);
    }
    assert_string_equal(lost.warning[0], "the edit's disk xvdd");
    assert_non_null(strstr(lost.warning[1], "`maxmem` by `xl`"));
    assert_string_equal(devices_of(&edited), "a1 b2 c3 d5 / 1 2 3");
    assert_int_equal(edited.max_kb, 200 * MIB);
}

static void a_restored_domain_keeps_a_removed_disk_only_until_it_stops(void **unused)
{
    struct hv_guest listed = {.n_disks = former.n_disks};

    (void)unused;
    memcpy(listed.disks, former.disks, sizeof listed.disks);
    hv_description_drop_disk(&edited, 1);
    assert_true(guest_edit_resume(&edited, &listed));
    guest_edit_merge(&edited, &domain, &lost);
    assert_string_equal(devices_of(&edited), "a1 c3 b2 / 1 2 3");

    guest_edit_settle(&edited);
    assert_string_equal(devices_of(&edited), "a1 c3 / 1 2 3");
}

static void a_detached_disk_does_not_return_with_an_undo(void **unused)
{
    struct guest_record g = {.uuid = edited.uuid, .origin = ORIGIN_MIGRATED};
    const struct guest_change detach = {GUEST_PLUG, .plug = {PLUG_DETACH, .disk.b = {2}}};

    (void)unused;
    assert_int_equal(guest_describe(&g, &edited), 0);
    assert_int_equal(guest_apply(&g, &detach), 0);
    assert_true(guest_described(&g, &edited) && guest_started(&edited, &out));
    assert_string_equal(devices_of(&out), "a1 c3 / 1 2 3");
}

static void no_password_leaves_in_it(void **unused)
{
    (void)unused;
    hv_options_drop_passwords(edited.options);
    assert_false(guest_started(&edited, &out));
}

static void a_damaged_line_gives_nothing_invalid(void **unused)
{
    struct vi_rng rng;

    (void)unused;
    vi_rng_seed(&rng, 1);
    for (unsigned round = 0; round < 2000; round++) {
        struct hv_description d = edited;

        d.options[vi_rng_below(&rng, (uint32_t)strlen(d.options) - 1)] = (char)('A' + round % 26);
        if (guest_fallback(&d, &out))
            assert_null(hv_description_fault(&out));
    }
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test_setup(a_fallback_regains_no_device_and_no_network, begin),
        cmocka_unit_test_setup(both_changes_take_effect, begin),
        cmocka_unit_test_setup(a_conflict_is_named_once, begin),
        cmocka_unit_test_setup(a_restored_domain_keeps_a_removed_disk_only_until_it_stops, begin),
        cmocka_unit_test_setup(a_detached_disk_does_not_return_with_an_undo, begin),
        cmocka_unit_test_setup(no_password_leaves_in_it, begin),
        cmocka_unit_test_setup(a_damaged_line_gives_nothing_invalid, begin)};
    return cmocka_run_group_tests(tests, NULL, NULL);
}
