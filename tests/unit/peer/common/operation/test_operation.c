/* Operations in virtual time: their bounds, and answers that real hosts seldom give. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

#include <cmocka.h>
#include <jansson.h>
#include <stdlib.h>
#include <string.h>

#include "peer/base/err.h"
#include "peer/base/fields.h"
#include "peer/common/operation/operation.h"

static struct operation o;

static void pack(struct vi_writer *w, json_t *v)
{
    if (json_is_object(v)) {
        vi_write_map(w, (uint32_t)json_object_size(v));
        for (void *i = json_object_iter(v); i; i = json_object_iter_next(v, i)) {
            vi_write_str(w, json_object_iter_key(i));
            pack(w, json_object_iter_value(i));
        }
    } else if (json_is_array(v)) {
        vi_write_array(w, (uint32_t)json_array_size(v));
        for (size_t i = 0; i < json_array_size(v); i++)
            pack(w, json_array_get(v, i));
    } else if (json_is_string(v)) {
        vi_write_str(w, json_string_value(v));
    } else if (json_is_number(v)) {
        vi_write_double(w, json_number_value(v));
    } else {
        vi_write_bool(w, json_is_true(v));
    }
}

/* text: JSON with single quotes. */
static size_t encode(const char *text, uint8_t out[1000])
{
    struct vi_writer w;
    char json[1000];

    for (char *p = strcpy(json, text); (p = strchr(p, '\''));)
        *p = '"';
    json_t *v = json_loads(json, 0, NULL);
    assert_non_null(v);
    vi_writer_init(&w, out, 1000);
    pack(&w, v);
    json_decref(v);
    return w.len;
}

static void begin(const char *method)
{
    uint8_t b[1000];
    size_t len = encode("{'guest': 'g', 'name': 'e', 'disk': 'k', 'guests': 2}", b);

    operation_free(&o);
    operation_begin(&o, VI_SEC, operation_kind_of(method), "", b, len);
}

static void refuse(const char *method, int err)
{
    assert_false(o.over);
    assert_string_equal(o.next.method, method);
    operation_answered(&o, o.answered + o.rest, err, "no", 2);
}

static void answer(const char *method, const char *text)
{
    uint8_t b[1000];
    size_t len = encode(text, b);

    assert_false(o.over);
    assert_string_equal(o.next.method, method);
    operation_answered(&o, o.answered + o.rest, 0, b, len);
}

static void has_ended(int err, int least_s, int most_s)
{
    assert_true(o.over);
    assert_int_equal(o.err, err);
    assert_in_range((o.answered - o.began) / VI_SEC, least_s, most_s);
}

static bool asks_for(const char *key, const char *text)
{
    struct vi_reader r;
    vi_reader_init(&r, o.next.params, o.next.len);
    return vi_field_is(r, key, text);
}

static void lacks_an_image(void)
{
    answer("migrate", "{'handover': 'h'}");
    assert_false(operation_withdraw(&o, o.answered));
    answer("handover.show", "{'state': 'refused', 'to': 'host2', 'again': true}");
}

static void test_removal_waits_for_a_lan(void **unused)
{
    (void)unused;
    begin("env.remove");
    answer("env.show", "{'lan': {'needed': true}}");
    answer("env.show", "{'lan': {}}");
    answer("env.remove", "{}");
    has_ended(0, 0, 1);

    for (begin("env.remove"); !o.next.is_order;)
        answer("env.show", "{'lan': {'needed': true}}");
    refuse("env.remove", VI_EREFUSED);
    has_ended(VI_EREFUSED, 20, 21);

    begin("env.remove");
    refuse("env.show", VI_ENOTFOUND);
    assert_true(o.next.is_order);
}

static void test_images_are_awaited(void **unused)
{
    (void)unused;
    for (begin("migrate"); !o.over;)
        lacks_an_image();
    has_ended(VI_EREFUSED, 600, 620);

    begin("migrate");
    lacks_an_image();
    assert_true(operation_withdraw(&o, o.answered));
    has_ended(VI_ECANCELED, 0, 0);
}

static void is_refused(void)
{
    answer("migrate", "{'handover': 'h'}");
    answer("handover.show", "{'state': 'refused', 'to': 'host2'}");
}

static void test_unready_host_is_awaited(void **unused)
{
    (void)unused;
    for (begin("migrate"), is_refused(); !o.over; is_refused()) {
        assert_string_equal(o.next.host, "host2");
        answer("handover.show", "{'state': 'aborted', 'again': true}");
        assert_string_equal(o.next.host, "");
    }
    has_ended(VI_EREFUSED, 20, 21);

    begin("migrate");
    is_refused();
    answer("handover.show", "{'state': 'aborted'}");
    has_ended(VI_EREFUSED, 0, 0);

    begin("migrate");
    is_refused();
    refuse("handover.show", VI_EVERSION);
    has_ended(VI_EREFUSED, 0, 0);
}

static void test_witnesses_are_awaited(void **unused)
{
    (void)unused;
    begin("migrate");
    answer("migrate", "{'handover': 'h'}");
    answer("handover.show", "{'state': 'go', 'undecided': true, 'witnesses_decide': true}");
    answer("handover.show", "{'state': 'done', 'to': 'host2'}");
    refuse("handover.show", VI_ENOTFOUND);
    has_ended(0, 0, 0);
}

static void test_start_follows_its_guest(void **unused)
{
    (void)unused;
    begin("guest.start");
    answer("guest.start", "{'handover': 'h'}");
    answer("handover.show", "{'state': 'done', 'to': 'host2', 'uuid': 'u'}");
    assert_string_equal(o.next.host, "host2");
    answer("handover.show", "{'state': 'running'}");
    refuse("handover.show", VI_EVERSION);
    assert_true(asks_for("guest", "u") && !strcmp(o.next.host, "host2"));
    while (!o.over)
        answer("guest.show", "{'state': 'starting', 'starting': true}");
    has_ended(VI_ETIMEDOUT, 180, 181);
}

static void test_start_follows_a_drained_guest(void **unused)
{
    (void)unused;
    begin("guest.start");
    answer("guest.start", "{'state': 'starting', 'starting': true, 'uuid': 'u'}");
    answer("guest.show", "{'state': 'suspended', 'status': {'state': 'migrating'}, 'uuid': 'u'}");
    refuse("guest.show", VI_ENOTFOUND);
    assert_true(asks_for("guest", "u"));
    answer("locate", "{'found': [{'host_id': 'other', 'uuid': 'u'}]}");
    assert_string_equal(o.next.host, "other");
    answer("guest.show", "{'state': 'running'}");
    has_ended(0, 0, 2);
}

static void test_guest_that_left_is_not_stopped(void **unused)
{
    (void)unused;
    begin("guest.stop");
    answer("guest.stop", "{}");
    answer("guest.show", "{'state': 'running', 'uuid': 'u'}");
    refuse("guest.show", VI_ENOTFOUND);
    answer("locate", "{'found': [{'state': 'arriving', 'host': 'host2'}]}");
    answer("locate", "{'found': [{'state': 'running', 'host': 'host2'}]}");
    has_ended(VI_ESTATE, 0, 1);
}

static void test_guest_that_arrives_off_is_stopped(void **unused)
{
    (void)unused;
    begin("guest.stop");
    answer("guest.stop", "{'uuid': 'u'}");
    refuse("guest.show", VI_ENOTFOUND);
    answer("locate", "{'found': [{'state': 'arriving', 'host': 'host2'}]}");
    answer("locate", "{'found': [{'state': 'off', 'host': 'host2'}]}");
    has_ended(0, 0, 1);
}

static void test_stop_that_a_start_overtakes_says_so(void **unused)
{
    (void)unused;
    begin("guest.stop");
    answer("guest.stop", "{'uuid': 'u', 'domid': 4}");
    answer("guest.show", "{'state': 'running', 'domid': 4, 'status': {'state': 'running'}}");
    answer("guest.show", "{'state': 'running', 'domid': 5, 'status': {'state': 'running'}}");
    has_ended(VI_ESTATE, 0, 1);
}

static void test_stop_waits_for_the_standby(void **unused)
{
    const char *unconfirmed = "{'state': 'off', 'uuid': 'u', 'unconfirmed': true}";
    (void)unused;

    begin("guest.stop");
    for (answer("guest.stop", "{}"); !o.over;)
        answer("guest.show", unconfirmed);
    has_ended(0, 20, 21);
    assert_non_null(strstr(o.note, "a failover may start it"));

    begin("guest.stop");
    answer("guest.stop", "{'uuid': 'u'}");
    answer("guest.show", "{'state': 'elsewhere'}");
    answer("locate", "{'found': [{'state': 'running', 'host': 'host2'}]}");
    has_ended(VI_ESTATE, 0, 1);
}

static void test_move_that_leaves_a_guest_behind_fails(void **unused)
{
    static const struct {
        const char *guests;
        int err;
    } endings[] = {
        {"{'guests': [{'moves_with_env': true, 'domain': 'there'}, {'name': 'pinned'}]}", 0},
        {"{'guests': [{'moves_with_env': true, 'name': 'g', 'host': 'host2'}]}", VI_ESTATE},
        {"{'missing': [{'takes_part': true, 'host': 'host2'}]}", VI_ETIMEDOUT},
        {"{'missing': [{'host': 'host2'}]}", 0},
    };
    (void)unused;

    for (size_t i = 0; i < sizeof endings / sizeof *endings; i++) {
        begin("env.move");
        answer("env.move", "{'id': 'm'}");
        answer("env.move.show", "{'over': true, 'phase': 'moved'}");
        answer("guests.all", endings[i].guests);
        assert_true(o.over);
        assert_int_equal(o.err, endings[i].err);
    }
}

static void test_start_returns_to_the_host_that_is_back(void **unused)
{
    (void)unused;
    for (int is_back = 0; is_back <= 1; is_back++) {
        begin("guest.start");
        answer("guest.start", "{'uuid': 'u', 'starting': true, 'why_off': 'rule 1', 'status': "
                              "{'reason': 'failover'}}");
        answer("guest.show", "{'state': 'elsewhere', 'why_off': 'it checks'}");
        answer("locate", is_back ? "{'found': [{'state': 'off', 'host_id': 'a'}]}" : "{}");
        if (is_back)
            answer("guest.start", "{'state': 'running'}");
        has_ended(is_back ? 0 : VI_ESTATE, 0, 1);
        assert_true(is_back ? !strcmp(o.host, "a") : strstr(o.why, "rule 1") != NULL);
    }
}

static void test_start_follows_a_failover(void **unused)
{
    (void)unused;
    begin("guest.start");
    answer("guest.start", "{'uuid': 'u', 'starting': true}");
    answer("guest.show", "{'uuid': 'u', 'state': 'paused', 'status': {'reason': 'no-quorum'}}");
    refuse("guest.show", VI_ENOTFOUND);
    answer("locate", "{'found': [{'uuid': 'u', 'host_id': 'b'}]}");
    answer("guest.show", "{'state': 'running'}");
    has_ended(0, 0, 1);
}

static void test_forgotten_rehearsal_ends(void **unused)
{
    (void)unused;
    begin("env.rehearse");
    answer("env.rehearse", "{'host': 'a', 'guests': [{'uuid': 'u', 'wait_s': 22}]}");
    while (!o.over)
        answer("protection", "{'guests': [{'uuid': 'u', 'host': 'a', 'holds': true}]}");
    has_ended(VI_ESTATE, 22, 23);
}

static void remove_guest(bool with_disks, int err)
{
    begin("guest.remove");
    o.with_disks = with_disks;
    answer(
        "guest.remove",
        "{'removed': true, 'disks': [{'id': 'a'}, {'id': 'b', 'made_with': true}, {'id': 'c'}]}");
    refuse("guest.show", err);
}

static void test_disks_go_only_after_their_guest(void **unused)
{
    (void)unused;
    remove_guest(false, VI_ENOTFOUND);
    has_ended(0, 0, 1);
    remove_guest(true, VI_ETIMEDOUT);
    has_ended(VI_ETIMEDOUT, 0, 1);

    remove_guest(true, VI_ENOTFOUND);
    refuse("disk.remove", VI_EAGAIN);
    assert_true(asks_for("disk", "a"));
    answer("disk.remove", "{}");
    assert_true(asks_for("disk", "c"));
    refuse("disk.remove", VI_ESTATE);
    has_ended(VI_ESTATE, 1, 2);
}

static void test_drain_outlasts_a_restart(void **unused)
{
    (void)unused;
    begin("drain");
    answer("drain", "{'draining': true}");
    for (int i = 0; i < 60; i++)
        refuse("drain.show", VI_ETIMEDOUT);
    answer("drain.show", "{'draining': true}");
    while (!o.over)
        refuse("drain.show", VI_ETIMEDOUT);
    has_ended(VI_ETIMEDOUT, 150, 155);
}

/* ---- restarts ---- */

static uint8_t record[2000];

static size_t store(void)
{
    struct vi_writer w;

    vi_writer_init(&w, record, sizeof record);
    operation_encode(&o, &w);
    assert_int_equal(w.err, 0);
    operation_free(&o);
    return w.len;
}

static void restart(bool soon)
{
    vi_time began = o.began, now = o.answered + VI_SEC;

    assert_int_equal(operation_decode(&o, record, store()), 0);
    o.began = began;
    operation_resume(&o, now, soon);
}

static void lose_answer(int err, enum vi_reason reason)
{
    const struct vi_failure f = {err, reason, "no"};
    char packed[VI_FAILURE_PACKED];

    operation_answered(&o, o.answered + o.rest, err, packed, vi_failure_pack(&f, packed));
}

static void test_order_is_repeated_only_soon(void **unused)
{
    (void)unused;
    begin("disk.grow");
    restart(true);
    refuse("guest.show", VI_EAGAIN);
    answer("guest.show", "{'job': {'kind': 'disk.grow'}}");
    answer("guest.show", "{}");
    assert_false(operation_withdraw(&o, o.answered));
    answer("disk.grow", "{}");
    has_ended(0, 3, 3);

    begin("disk.grow");
    restart(false);
    restart(true);
    answer("guest.show", "{}");
    has_ended(VI_EIO, 2, 2);

    for (begin("disk.grow"); !o.over; answer("guest.show", "{}"))
        restart(true);
    has_ended(VI_EIO, 4, 4);

    begin("clear");
    answer("clear", "{}");
    restart(true);
    has_ended(VI_EIO, 1, 1);
}

static void test_reboot_and_start_follow_a_migration(void **unused)
{
    (void)unused;
    begin("guest.reboot");
    answer("guest.show", "{'state': 'running', 'domid': 1, 'uuid': 'u'}");
    answer("guest.reboot", "{'domid': 1}");
    refuse("guest.show", VI_ENOTFOUND);
    answer("locate", "{'found': [{'state': 'running', 'here': true}]}");
    refuse("guest.show", VI_ENOTFOUND);
    answer("locate", "{'found': [{'state': 'running', 'host_id': 'b'}]}");
    has_ended(0, 0, 2);

    begin("guest.start");
    answer("guest.start", "{'starting': true, 'uuid': 'u'}");
    answer("guest.show", "{'state': 'elsewhere', 'uuid': 'u'}");
    answer("locate", "{'found': [{'host_id': 'b', 'uuid': 'u'}]}");
    answer("guest.show", "{'state': 'running'}");
    has_ended(0, 0, 2);
}

static void test_a_reboot_across_a_power_cut(void **unused)
{
    (void)unused;
    begin("guest.reboot");
    answer("guest.show", "{'state': 'running', 'domid': 1, 'boot_id': 'a'}");
    answer("guest.reboot", "{'domid': 1, 'boot_id': 'a'}");
    answer("guest.show", "{'state': 'running', 'domid': 1, 'boot_id': 'a'}");
    answer("guest.show", "{'state': 'running', 'domid': 1, 'boot_id': 'b'}");
    has_ended(0, 0, 2);
}

static void test_nothing_is_done_twice(void **unused)
{
    (void)unused;
    begin("guest.reboot");
    answer("guest.show", "{'state': 'running', 'domid': 1}");
    for (restart(true); !o.over;)
        answer("guest.show", "{'state': 'running', 'domid': 2}");
    has_ended(0, 1, 2);

    begin("guest.snapshot");
    lose_answer(VI_EIO, VI_IN_DOUBT);
    answer("guest.show", "{}");
    answer("guest.snapshots", "{'snapshots': [{'name': 'old', 'age_s': 2}]}");
    assert_true(o.next.is_order);
    restart(true);
    answer("guest.show", "{}");
    answer("guest.snapshots", "{'snapshots': [{'name': 'new', 'age_s': 0.5}]}");
    has_ended(0, 1, 1);

    begin("disk.attach");
    restart(false);
    answer("guest.show", "{'name': 'g'}");
    answer("disk.list", "{'disks': [{'name': 'k', 'kind': 'true', 'guest': 'g'}]}");
    has_ended(0, 1, 1);

    begin("disk.attach"); /* the guest may have migrated with the disk */
    restart(true);
    answer("guest.show", "{'name': 'g', 'state': 'elsewhere'}");
    assert_true(o.over && o.err == VI_EIO);
}

static void interrupt(const char *method, const char *params, const char *guest)
{
    uint8_t b[1000];
    size_t len = encode(params, b);

    operation_free(&o);
    operation_begin(&o, VI_SEC, operation_kind_of(method), "", b, len);
    restart(true);
    answer("guest.show", guest);
}

static void test_later_work_is_not_discarded(void **unused)
{
    const char *blind[] = {"guest.rollback", "env.rollback", "env.shrink",
                           "guest.remove",   "guest.stop",   NULL};
    (void)unused;

    for (const char **method = blind; *method; method++) {
        interrupt(*method, "{'guest': 'g', 'force': 1}", "{'state': 'running', 'uuid': 'u'}");
        has_ended(VI_EIO, 1, 1);
    }
    interrupt("guest.stop", "{'guest': 'g', 'force': 1}", "{'state': 'off'}");
    has_ended(0, 1, 1);

    interrupt("env.stop", "{'name': 'e', 'force': 1}", "{}");
    answer("guests.all", "{'guests': [{'state': 'running'}, {'state': 'off'}]}");
    has_ended(VI_EIO, 1, 1);

    interrupt("disk.detach", "{'disk': 'k'}", "{}");
    answer("disk.list", "{'disks': [{'name': 'k', 'kind': 'true', 'guest': 'g'}]}");
    has_ended(VI_EIO, 1, 1);

    interrupt("env.resize", "{'env': 'e', 'guests': 1, 'force': 1}", "{}");
    assert_null(memmem(o.params.bytes, o.params.len, "force", strlen("force")));
    answer("env.resize", "{'job': 'j'}");
    answer("env.job", "{'over': true, 'failed': true, 'surplus_id': 's'}");
    has_ended(VI_EIO, 1, 1);
}

static void interrupt_removal(bool cancels, const char *env)
{
    begin("env.remove");
    answer("env.show", "{'id': 'old'}");
    restart(true);
    if (cancels)
        assert_true(operation_withdraw(&o, o.answered));
    refuse("guest.show", VI_ENOTFOUND);
    answer("env.show", env);
}

static void test_only_the_same_object_is_removed(void **unused)
{
    (void)unused;
    interrupt_removal(false, "{'id': 'new'}");
    has_ended(0, 1, 1);
    interrupt_removal(true, "{'id': 'old'}");
    has_ended(VI_ECANCELED, 1, 1);
    interrupt_removal(false, "{'id': 'old'}");
    answer("env.show", "{'id': 'old'}");
    assert_true(o.next.is_order);

    interrupt("guest.snapshot.remove", "{'snapshot': 's'}", "{}");
    answer("guest.snapshots", "{'snapshots': [{'name': 's', 'age_s': 0.5}]}");
    has_ended(VI_EIO, 1, 1);
    interrupt("guest.snapshot.remove", "{'snapshot': 's'}", "{}");
    answer("guest.snapshots", "{'snapshots': [{'name': 's', 'age_s': 60}]}");
    assert_true(o.next.is_order);
}

static void forget_migration(const char *places)
{
    begin("migrate");
    answer("migrate", "{'handover': 'h'}");
    restart(true);
    refuse("handover.show", VI_ENOTFOUND);
    answer("guest.show", "{}");
    answer("handover.list", "[{'id': 'other', 'guest': 'g', 'role': 'source'}]");
    answer("locate", places);
}

static void forget_making(const char *guests)
{
    begin("env.make");
    answer("env.make", "{'job': 'j'}");
    restart(true);
    refuse("env.job", VI_ENOTFOUND);
    refuse("guest.show", VI_ENOTFOUND);
    answer("env.jobs", "[]");
    answer("guests.all", guests);
}

static void test_forgotten_work_is_judged_by_its_effect(void **unused)
{
    (void)unused;
    forget_migration("{'found': [{'host': 'host2'}]}");
    has_ended(0, 1, 1);
    forget_migration("{'found': [{'host': 'host1', 'here': true}]}");
    has_ended(VI_ESTATE, 1, 1);

    forget_making("{'guests': [{'name': 'e-2'}, {'name': 'e-1'}]}");
    has_ended(0, 1, 1);
    forget_making("{'guests': [{'name': 'e-1'}]}");
    has_ended(VI_ESTATE, 1, 1);
}

static void test_silent_host_is_awaited(void **unused)
{
    (void)unused;
    begin("guest.stop");
    strcpy(o.host, "host2");
    for (answer("guest.stop", "{}"); !o.over;)
        lose_answer(VI_ETIMEDOUT, VI_HOST_SILENT);
    has_ended(VI_ETIMEDOUT, 60, 61);
}

/* The host starts again with the guest off, and hasn't heard of the failover yet. */
static void test_stop_looks_elsewhere_after_an_outage(void **unused)
{
    (void)unused;
    begin("guest.stop");
    strcpy(o.host, "host2");
    answer("guest.stop", "{'uuid': 'u'}");
    lose_answer(VI_ETIMEDOUT, VI_HOST_SILENT);
    answer("guest.show", "{'state': 'off', 'uuid': 'u'}");
    answer("locate", "{'found': [{'state': 'running', 'host': 'host3'}]}");
    assert_true(o.over);
    assert_int_equal(o.err, VI_ESTATE);
}

static void interrupt_start(bool soon, const char *jobs)
{
    begin("env.start");
    answer("env.takeover", "{'guests': []}");
    answer("env.start", "{'job': 'j'}");
    answer("env.job", "{'phase': 'waiting', 'why': 'other jobs have the CPUs'}");
    assert_string_equal(o.cancel.method, "env.job.cancel");
    restart(soon);
    refuse("guest.show", VI_ENOTFOUND);
    answer("env.jobs", jobs);
}

static void test_a_waiting_start_is_followed_after_any_outage(void **unused)
{
    (void)unused;
    interrupt_start(false, "[{'id': 'j', 'environment': 'e', 'kind': 'start'}]");
    assert_true(asks_for("id", "j"));
    answer("env.job", "{'phase': 'done', 'over': true}");
    assert_true(o.over && !o.err);

    interrupt_start(true, "[{'id': 'old', 'environment': 'e', 'kind': 'start', 'over': true}]");
    answer("env.takeover", "{'guests': []}");
    answer("env.start", "{'job': 'k'}");
    assert_true(asks_for("id", "k"));
}

static void test_secrets_are_not_stored(void **unused)
{
    uint8_t b[1000];
    size_t len = encode("{'user_data': 'password', 'name': 'e'}", b);
    (void)unused;

    operation_free(&o);
    operation_begin(&o, VI_SEC, operation_kind_of("env.make"), "", b, len);
    restart(true);
    assert_null(memmem(record, sizeof record, "password", strlen("password")));
    refuse("guest.show", VI_ENOTFOUND);
    answer("env.jobs", "[]");
    has_ended(VI_EAGAIN, 1, 1);
}

/* A damaged record is refused, or its operation comes to an end. */
static void test_damaged_records(void **unused)
{
    unsigned seed = 20270101, taken = 0;
    (void)unused;

    for (unsigned i = 0; i < 3000; i++) {
        begin("migrate");
        answer("migrate", "{'handover': 'h'}");
        size_t at = (size_t)rand_r(&seed), len = store();

        record[at % len] = (uint8_t)rand_r(&seed);
        if (operation_decode(&o, record, len) || o.over)
            continue;

        operation_resume(&o, VI_SEC, true);
        for (unsigned calls = 0; !o.over; calls++) {
            assert_true(calls < 10);
            lose_answer(VI_ENOTFOUND, VI_BY_CODE);
        }
        taken++;
    }
    assert_in_range(taken, 300, 2700);
}

/* Whatever becomes of a map, its fields are read within it, and texts end within their buffer. */
static void test_damaged_fields(void **unused)
{
    uint8_t whole[1000];
    size_t len = encode("{'n': 1, 'list': [{'text': 'abcdef'}, {'text': 'abc'}, 2]}", whole);
    unsigned seed = 20261230, read = 0;
    (void)unused;

    for (unsigned i = 0; i < 20000; i++) {
        size_t cut = 1 + (size_t)rand_r(&seed) % len, at = (size_t)rand_r(&seed) % cut;
        uint8_t *b = memcpy(test_malloc(cut), whole, cut);
        struct vi_reader map;
        char text[4];

        b[at] = (uint8_t)rand_r(&seed);
        vi_reader_init(&map, b, cut);
        for (struct vi_items l = vi_field_items(map, "list"); vi_items_next(&l);) {
            assert_true(l.item.p > b && l.rest.p <= b + cut);
            assert_true(strlen(vi_field_text(l.item, "text", text, sizeof text)) < sizeof text);
            read += !strcmp(text, "abc");
        }
        test_free(b);
    }
    assert_true(read > 1000);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(test_images_are_awaited),
        cmocka_unit_test(test_unready_host_is_awaited),
        cmocka_unit_test(test_witnesses_are_awaited),
        cmocka_unit_test(test_start_follows_its_guest),
        cmocka_unit_test(test_reboot_and_start_follow_a_migration),
        cmocka_unit_test(test_start_follows_a_drained_guest),
        cmocka_unit_test(test_guest_that_left_is_not_stopped),
        cmocka_unit_test(test_guest_that_arrives_off_is_stopped),
        cmocka_unit_test(test_stop_that_a_start_overtakes_says_so),
        cmocka_unit_test(test_stop_waits_for_the_standby),
        cmocka_unit_test(test_stop_looks_elsewhere_after_an_outage),
        cmocka_unit_test(test_move_that_leaves_a_guest_behind_fails),
        cmocka_unit_test(test_forgotten_rehearsal_ends),
        cmocka_unit_test(test_start_follows_a_failover),
        cmocka_unit_test(test_start_returns_to_the_host_that_is_back),
        cmocka_unit_test(test_disks_go_only_after_their_guest),
        cmocka_unit_test(test_removal_waits_for_a_lan),
        cmocka_unit_test(test_drain_outlasts_a_restart),
        cmocka_unit_test(test_order_is_repeated_only_soon),
        cmocka_unit_test(test_a_reboot_across_a_power_cut),
        cmocka_unit_test(test_nothing_is_done_twice),
        cmocka_unit_test(test_later_work_is_not_discarded),
        cmocka_unit_test(test_only_the_same_object_is_removed),
        cmocka_unit_test(test_forgotten_work_is_judged_by_its_effect),
        cmocka_unit_test(test_silent_host_is_awaited),
        cmocka_unit_test(test_a_waiting_start_is_followed_after_any_outage),
        cmocka_unit_test(test_secrets_are_not_stored),
        cmocka_unit_test(test_damaged_records),
        cmocka_unit_test(test_damaged_fields)};
    return cmocka_run_group_tests(tests, NULL, NULL);
}
