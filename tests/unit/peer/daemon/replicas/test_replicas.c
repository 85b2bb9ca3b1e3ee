/* Which points stay, when rounds begin, and what the parsers take. */
#include "peer/base/array.h"
#include "peer/daemon/net/call.h"
#include "peer/daemon/replicas/schedule.h"
#include "tests/unit/peer/daemon/replicas/parsers.h"
#include "tests/unit/unit.h"

#define DAY    (24 * VI_HOUR)
#define MONDAY (20822 * DAY) /* 2027-01-04 */
#define EVERY  (15 * VI_MIN)

/* ---- retention */

struct shelf {
    struct retention keep;
    unsigned n;
    struct retained point[2 * RETENTION_MOST + 1];
};

static struct shelf shelf_of(const char *keep)
{
    struct shelf s = {0};

    assert_true(retention_parse(&s.keep, keep));
    return s;
}

static void add(struct shelf *s, vi_time taken, bool is_damaged)
{
    unsigned before = s->n + 1;

    memmove(s->point + 1, s->point, s->n * sizeof *s->point);
    s->point[0] = (struct retained){.taken = taken, .is_damaged = is_damaged};
    retention_apply(&s->keep, s->point, before);

    s->n = 0;
    for (unsigned i = 0; i < before; i++)
        if (s->point[i].stays)
            s->point[s->n++] = s->point[i];
}

static bool has(const struct shelf *s, vi_time taken)
{
    for (unsigned i = 0; i < s->n; i++)
        if (s->point[i].taken == taken)
            return true;
    return false;
}

static void test_junk_pushes_no_day_out(void **state)
{
    const vi_time today = MONDAY + 45 * DAY; /* a Thursday */
    struct shelf s = shelf_of("4,7d,4w");
    (void)state;

    for (vi_time t = MONDAY; t <= today; t += EVERY)
        add(&s, t, false);
    for (int junk = 1; junk < 2000; junk++)
        add(&s, today + junk * VI_SEC, false);

    for (int day = 0; day < 7; day++)
        assert_true(has(&s, today - day * DAY));
    for (int week = 0; week < 4; week++)
        assert_true(has(&s, today - (3 + 7 * week) * DAY));
    assert_int_equal(s.n, 4 + 7 + 3);
}

static void test_outages_wrong_clocks_and_damage_cost_little(void **state)
{
    struct shelf s = shelf_of("7d");
    (void)state;

    for (int day = 0; day < 5; day++)
        add(&s, MONDAY + day * DAY, false);
    add(&s, MONDAY + 4000 * DAY, false);
    for (int i = 1; i < 50; i++)
        add(&s, MONDAY + i % 2 * DAY + i, false);
    for (int day = 10; day < 30; day++)
        add(&s, MONDAY + day * DAY, true);

    for (int day = 0; day < 5; day++)
        assert_true(has(&s, MONDAY + day * DAY));
    assert_int_equal(s.n, 7 + 7);
}

static void test_lists_to_keep(void **state)
{
    const char *const wrong[] = {"",    "0",  "4,", ",4",     "d", "4,4",
                                 "7dd", "-1", "4 ", "60,60d", "1y"};
    struct shelf s = shelf_of("2m,24h");
    char text[RETENTION_TEXT];
    (void)state;

    assert_string_equal(retention_format(&s.keep, text), "1,24h,2m");
    assert_null(retention_unmet(&s.keep, VI_HOUR));
    assert_string_equal(retention_unmet(&s.keep, VI_HOUR + 1), "hour");
    for (int day = 0; day < 100; day++)
        add(&s, MONDAY + day * DAY, false);
    assert_true(has(&s, MONDAY + 56 * DAY) && !has(&s, MONDAY + 28 * DAY)); /* March, February */

    for (size_t i = 0; i < ARRAY_SIZE(wrong); i++)
        assert_false(retention_parse(&s.keep, wrong[i]));
}

/* ---- the schedule */

struct receiver {
    struct schedule env;
    struct replica_schedule guest;
    vi_time now;
};

static struct receiver started(vi_time age)
{
    struct receiver r = {.now = VI_HOUR};

    schedule_begin(&r.env, r.now, EVERY);
    schedule_recall(&r.env, &r.guest, r.now, age);
    return r;
}

static void survey(struct receiver *r, bool finds, bool is_certain)
{
    r->now = MAX(r->now, schedule_deadline(&r->env));
    if (schedule_step(&r->env, r->now) == SCHEDULE_SURVEY_ALL)
        schedule_make_due(&r->env, &r->guest);
    assert_true(r->env.surveys);

    if (finds)
        schedule_found(&r->guest);
    else
        schedule_not_found(&r->env, &r->guest, r->now,
                           is_certain ? ABSENCE_LIKELY : ABSENCE_DOUBTFUL);
    schedule_surveyed(&r->env, r->now, is_certain);
}

/* Returns how long it had to wait. */
static vi_time next_round(struct receiver *r, enum round_outcome outcome)
{
    vi_time before = r->now;

    while (!schedule_may_begin(&r->guest))
        survey(r, true, true);
    schedule_round_began(&r->guest);
    schedule_round_ended(&r->env, &r->guest, r->now, outcome);
    return r->now - before;
}

static bool has_missed(const struct receiver *r, vi_time age)
{
    return schedule_has_missed(&r->env, &r->guest, r->now, age);
}

static void test_rounds_keep_their_interval(void **state)
{
    struct receiver r = started(VI_MIN), late = started(EVERY), set_back = started(-DAY);
    (void)state;

    assert_int_equal(next_round(&late, ROUND_MADE_POINT), 0);
    assert_int_equal(next_round(&set_back, ROUND_MADE_POINT), 0);
    assert_int_equal(next_round(&r, ROUND_MADE_POINT), EVERY - VI_MIN);

    r.now += 5 * EVERY + VI_MIN;
    assert_int_equal(next_round(&r, ROUND_MADE_POINT), 0);
    assert_int_equal(next_round(&r, ROUND_WAS_REFUSED), EVERY - VI_MIN);
    assert_true(has_missed(&r, EVERY));
    assert_int_equal(next_round(&r, ROUND_HAS_FAILED), EVERY);

    for (int i = 0; i < 100; i++)
        assert_in_range(next_round(&r, ROUND_HAS_FAILED), 1, VI_MIN);
    next_round(&r, ROUND_MADE_POINT);
    assert_false(has_missed(&r, 2 * EVERY - 1));
    assert_true(has_missed(&r, 2 * EVERY));
}

static void test_an_operator_waits_for_a_busy_guest(void **state)
{
    struct receiver r = started(0);
    vi_time waited = 0;
    (void)state;

    schedule_ask(&r.env, r.now);
    do
        waited += next_round(&r, ROUND_WAS_PUT_OFF);
    while (r.guest.is_asked);

    assert_in_range(waited, SCHEDULE_PATIENCE, SCHEDULE_PATIENCE + 2 * VI_SEC);
    assert_true(r.guest.is_due && !has_missed(&r, waited));
}

static void test_an_operator_waits_for_unknown_hosts(void **state)
{
    struct receiver r = started(0);
    struct replica_schedule found_late = {0};
    const vi_time began = r.now;
    (void)state;

    schedule_ask(&r.env, r.now);
    do {
        r.now = MAX(r.now, schedule_deadline(&r.env));
        assert_int_not_equal(schedule_step(&r.env, r.now), SCHEDULE_WAIT);
        found_late.is_asked = false;
        schedule_make_due(&r.env, &found_late);
        assert_true(found_late.is_asked);

        bool awaits = schedule_awaits_hosts(&r.env, r.now, true);
        schedule_surveyed(&r.env, r.now, true);
        assert_int_equal(r.env.survey_is_asked, awaits);
    } while (r.env.survey_is_asked);
    assert_in_range(r.now - began, SCHEDULE_PATIENCE, SCHEDULE_PATIENCE + 2 * VI_SEC);

    assert_false(schedule_awaits_hosts(&r.env, r.now, false));
    assert_true(schedule_awaits_hosts(&r.env, r.now, true));
}

static void test_silence_is_no_removal(void **state)
{
    struct receiver r = started(EVERY);
    (void)state;

    for (int i = 0; i < 20; i++)
        survey(&r, false, i % 3);
    assert_true(has_missed(&r, EVERY) && !schedule_is_gone(&r.guest));

    for (int i = 0; i < 3; i++)
        survey(&r, false, true);
    assert_true(schedule_is_gone(&r.guest) && !has_missed(&r, DAY));
    next_round(&r, ROUND_MADE_POINT);
    assert_false(schedule_is_gone(&r.guest));
}

static void test_a_trail_proves_a_removal_at_once(void **state)
{
    struct receiver r = started(EVERY);
    (void)state;

    schedule_not_found(&r.env, &r.guest, r.now, ABSENCE_PROVEN);
    assert_true(schedule_is_gone(&r.guest));
}

static void test_an_omitted_guest_is_missed_and_never_gone(void **state)
{
    struct receiver r = started(EVERY);
    (void)state;

    for (int i = 0; i < 20; i++) {
        survey(&r, false, true);
        schedule_omitted(&r.env, &r.guest, r.now, true);
        assert_false(schedule_is_gone(&r.guest) || schedule_may_begin(&r.guest));
    }
    assert_true(has_missed(&r, EVERY));
    next_round(&r, ROUND_MADE_POINT);
    assert_false(has_missed(&r, 0));
}

/* ---- parsers */

static void mutate(uint8_t *bytes, int len)
{
    struct vi_rng rng;

    assert_true(len > 0);
    vi_rng_seed(&rng, (uint64_t)len);
    for (int i = 0; i < 3000; i++) {
        uint8_t *at = bytes + vi_rng_below(&rng, (uint32_t)len), was = *at;

        *at = (uint8_t)vi_rng_u64(&rng);
        assert_true(replica_parsers_are_sound(bytes, (size_t)len));
        *at = was;
    }
}

static void test_the_largest_messages_fit_and_bear_damage(void **state)
{
    struct replica_answer page = {.n_guests = REPLICA_PAGE, .n_hosts = UINT32_MAX};
    const struct replica_answer piece = {.total = POINT_DESCRIPTION_MAX, .n = REPLICA_PIECE};
    struct disk_point point = {.n = BACKUP_DISKS_MAX};
    uint8_t bytes[POINT_RECORD_MAX] = "4,24h,7d,4w,6m";
    (void)state;

    for (unsigned i = 0; i < page.n_guests; i++) {
        memset(page.guest[i].name, 'a', HV_NAME_MAX - 1);
        page.guest[i].epoch = UINT64_MAX;
    }
    for (struct point_disk *k = point.disk; k < point.disk + point.n; k++) {
        k->sectors = k->used = k->verified_to = DISK_SECTORS_MAX;
        k->sector_size = DISK_SECTOR_MAX;
    }

    mutate(bytes, (int)strlen((char *)bytes));
    mutate(bytes, encode_as(replica_answer, &page, bytes, CALL_BODY_MAX));
    mutate(bytes, encode_as(replica_answer, &piece, bytes, CALL_BODY_MAX));
    mutate(bytes, encode_as(disk_point, &point, bytes, sizeof bytes));
    round_record_encode(bytes, &(struct round_record){.kind = ROUND_HASHES, .length = ROUND_PIECE});
    mutate(bytes, ROUND_HEAD);
}

static void test_slots_bear_damage_and_name_only_points(void **state)
{
    struct catalog_entry read, e = {.point = {.id = {{1}},
                                              .is_whole = true,
                                              .n = 1,
                                              .disk = {{.sectors = 8, .sector_size = DISK_SECTOR}}},
                                    .n_volumes = 1,
                                    .volume = {{.name = "violin.point-web.01234567.disk"}},
                                    .note = {.point = {{1}}, .revision = 1, .len = 3}};
    uint8_t slot[CATALOG_SLOT];
    int len = catalog_slot_encode(&e, slot);
    (void)state;

    assert_true(len > 0);
    assert_int_equal(catalog_slot_decode(&read, slot, (size_t)len), 0);
    assert_string_equal(read.volume[0].name, e.volume[0].name);
    mutate(slot + CATALOG_HEAD, len - CATALOG_HEAD);

    for (int torn = 0; torn < len; torn++) {
        slot[torn] ^= 1;
        assert_int_not_equal(catalog_slot_decode(&read, slot, (size_t)len), 0);
        slot[torn] ^= 1;
    }

    strcpy(e.volume[0].name, "root");
    len = catalog_slot_encode(&e, slot);
    assert_true(len < 0 || catalog_slot_decode(&read, slot, (size_t)len));

    strcpy(e.volume[0].name, "violin.point-web");
    e.note.len = POINT_NOTE_MAX;
    assert_true(catalog_slot_encode(&e, slot) > 0);
}

static void test_notes_and_doubts_bear_damage(void **state)
{
    struct noted_point read,
        n = {.row.label = {.name = "20270104-120000", .guest.name = "web", .source_name = "host1"},
             .row.description.guest.name = "web",
             .of = {.env = {{1}}, .name = "shop", .home = "earth", .every_s = SCHEDULE_DEFAULT_S}};
    const struct guest_doubt doubt = {"xvda", 7, 2, {{0, 8}, {2048, DISK_SECTORS_MAX}}};
    char options[HV_OPTIONS_MAX] = "";
    uint8_t bytes[1024];
    (void)state;

    assert_true(retention_parse(&n.of.keep, "4,7d"));
    int len = encode_as(noted_point, &n, bytes, sizeof bytes);
    assert_int_equal(noted_point_decode(&read, &n.of.env, bytes, (size_t)len), 0);
    assert_int_not_equal(noted_point_decode(&read, &(struct vi_id){{2}}, bytes, (size_t)len), 0);
    mutate(bytes, len);

    const struct reader_record reader = {.name = "host2.venus", .domain = "venus", .every_s = 5};
    mutate(bytes, encode_as(reader_record, &reader, bytes, sizeof bytes));

    assert_true(guest_doubt_add(options, &doubt) && guest_has_doubt(options));
    mutate((uint8_t *)options, (int)strlen(options));
}

static void test_all_guests_can_lack_points(void **state)
{
    struct replication_record full = {
        .every_s = SCHEDULE_DEFAULT_S, .definition_len = ENV_RECORD_MAX, .n_lacking = REPLICAS_MAX};
    uint8_t bytes[REPLICATION_RECORD_MAX];
    (void)state;

    for (unsigned i = 0; i < full.n_lacking; i++)
        memset(full.lacking[i].name, 'a', HV_NAME_MAX - 1);
    assert_true(encode_as(replication_record, &full, bytes, sizeof bytes) > 0);
}

static void test_all_guests_can_be_gone(void **state)
{
    struct replication_record full = {
        .every_s = SCHEDULE_DEFAULT_S, .definition_len = ENV_RECORD_MAX, .n_gone = REPLICAS_MAX};
    struct replication_record read;
    uint8_t bytes[REPLICATION_RECORD_MAX];
    (void)state;

    memset(full.name, 'a', sizeof full.name - 1);
    memset(full.home, 'a', sizeof full.home - 1);
    for (unsigned i = 0; i < full.n_gone; i++)
        full.gone[i].since = INT64_MAX - i;

    size_t len = codec_encode_fitting(&replication_record_codec, &full, bytes, sizeof bytes);
    assert_int_equal(decode_as(replication_record, &read, bytes, len), 0);
    assert_memory_equal(read.gone, full.gone, sizeof full.gone);
}

static void test_all_receivers_fit_into_their_record(void **state)
{
    struct env_migration_record r = {.head = {.version = UINT64_MAX, .cert_len = ENV_CERT_MAX}};
    uint8_t bytes[ENV_RECORD_MAX], key[64] = {0};
    (void)state;

    memset(&r.is, 1, sizeof r.is); /* each number takes all of its bytes */
    r.is.n_receivers = 0;
    for (char who[] = "a"; who[0] < 'a' + ENV_RECEIVERS; who[0]++)
        assert_true(env_receiver_set(&r.is, who, RECEIVER_READS));
    assert_false(env_receiver_set(&r.is, "z", RECEIVER_READS));
    assert_true(encode_signed(env_migration_record, &r, key, bytes, sizeof bytes) > 0);

    assert_true(env_receiver_set(&r.is, "b", RECEIVER_RECOVERS));
    assert_true(env_receiver_set(&r.is, "a", RECEIVER_NOTHING));
    assert_int_equal(env_receiver_may(&r.is, "a"), RECEIVER_NOTHING);
    assert_int_equal(env_receiver_may(&r.is, "b"), RECEIVER_RECOVERS);
    assert_int_equal(env_receiver_may(&r.is, "c"), RECEIVER_READS);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(test_junk_pushes_no_day_out),
        cmocka_unit_test(test_outages_wrong_clocks_and_damage_cost_little),
        cmocka_unit_test(test_lists_to_keep),
        cmocka_unit_test(test_rounds_keep_their_interval),
        cmocka_unit_test(test_an_operator_waits_for_a_busy_guest),
        cmocka_unit_test(test_an_operator_waits_for_unknown_hosts),
        cmocka_unit_test(test_silence_is_no_removal),
        cmocka_unit_test(test_a_trail_proves_a_removal_at_once),
        cmocka_unit_test(test_an_omitted_guest_is_missed_and_never_gone),
        cmocka_unit_test(test_the_largest_messages_fit_and_bear_damage),
        cmocka_unit_test(test_slots_bear_damage_and_name_only_points),
        cmocka_unit_test(test_notes_and_doubts_bear_damage),
        cmocka_unit_test(test_all_guests_can_lack_points),
        cmocka_unit_test(test_all_guests_can_be_gone),
        cmocka_unit_test(test_all_receivers_fit_into_their_record),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
