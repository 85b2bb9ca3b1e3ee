/* Disk hours against the truth, while guests migrate and stop, daemons are killed, and hosts lose
 * power. The machines of tests/sim/weeks/usage.c, which does that for CPU and memory, have no
 * disks. */
#include <math.h>

/* The library has these in files that are linked for other reasons. */
#define vi_clock_wall test_wall
#define handover_next test_handover_next
#include "peer/daemon/usage/ledger.c" /* NOLINT(bugprone-suspicious-include) */

#include "tests/unit/folder.h"
#include "tests/unit/unit.h"

#define HOSTS  2
#define GUESTS 3
#define ROUNDS 12

static struct site {
    struct daemon d; /* first, so that the stand-ins find their site */
    char dir[64];
    bool booting; /* its guests don't run yet */
    struct hv_host machine;
    struct host_guests guests;
    struct host_disks disks;
} sites[HOSTS];

static struct guest {
    struct kept_guest kept;
    struct hv_disk disk;
    unsigned at;
    bool off, migrates;
    enum disk_kind other; /* the copy on the other host */
} guests[GUESTS];

static const struct env env = {.def = {.id = {{1}}, .name = "db", .home = "lab"}};
static vi_time now = VI_HOUR;
static double truth_mib_s;

static unsigned mib_of(const struct guest *g)
{
    return 1024U << (g - guests);
}

/* ---- what the ledger asks of the daemon ---- */

static const struct site *site_of(const struct daemon *d)
{
    return (const struct site *)d;
}

vi_time test_wall(void)
{
    return 20000 * USAGE_DAY - 70 * VI_MIN + now; /* a day ends meanwhile */
}

const struct host_guests *host_guests(const struct daemon *d)
{
    return &site_of(d)->guests;
}

const struct hv_host *host_machine(const struct daemon *d)
{
    return &site_of(d)->machine;
}

const struct host_disks *host_disks(const struct daemon *d)
{
    return &site_of(d)->disks;
}

const struct disk_info *host_disk(const struct daemon *d, const struct vi_id *id)
{
    return host_disks(d)->n ? &host_disks(d)->disk[id->b[0]] : NULL;
}

const struct hv_guest *host_guest(const struct daemon *d, const struct vi_id *uuid)
{
    for (unsigned i = 0; i < host_guests(d)->n; i++)
        if (vi_id_equal(&host_guests(d)->guest[i].uuid, uuid))
            return &host_guests(d)->guest[i];
    return NULL;
}

struct env *envs_by_id(const struct daemon *d, const struct vi_id *id)
{
    (void)d, (void)id;
    return (struct env *)&env;
}

struct env *envs_of_guest(const struct daemon *d, const struct hv_guest *g)
{
    return envs_by_id(d, &g->uuid);
}

const char *envs_owner(const struct env *e)
{
    return e->grant.owner;
}

const struct env *visitor_env(const struct daemon *d, const struct vi_id *guest)
{
    return envs_by_id(d, guest);
}

const struct env *envs_of_found(const struct daemon *d, const struct found_guest *g)
{
    return envs_by_id(d, &g->uuid);
}

bool host_find_next(const struct daemon *d, unsigned *pos, struct found_guest *out)
{
    while (*pos < GUESTS) {
        const struct guest *g = &guests[(*pos)++];
        const struct guest_record *is = &g->kept.is;

        if (site_of(d) != &sites[g->at])
            continue;
        *out = (struct found_guest){
            .uuid = is->uuid, .name = is->name, .listed = host_guest(d, &is->uuid)};
        return true;
    }
    return false;
}

unsigned found_disks(const struct found_guest *g, struct hv_disk out[HV_DISKS_MAX])
{
    out[0] = guests[g->uuid.b[0]].disk;
    return 1;
}

bool handover_next(const struct handovers *h, unsigned *pos, struct handover_view *out)
{
    (void)h;
    out->over = *pos >= GUESTS || !guests[*pos].migrates;
    return (*pos)++ < GUESTS;
}

/* ---- the hosts ---- */

static void look(struct site *s)
{
    s->guests.at = now;
    s->guests.n = 0;
    s->disks.known = now - s->d.started > 2 * VI_SEC; /* that list comes later */
    s->disks.n = s->disks.known ? GUESTS : 0;

    for (const struct guest *g = guests; g < guests + GUESTS; g++) {
        bool here = s == &sites[g->at];
        struct disk_record *r = &s->disks.disk[g - guests].record;

        r->kind = here ? DISK_TRUE : g->other;
        r->sectors = mib_of(g) * 2048ULL;
        if (!g->off && !s->booting && (here || g->migrates))
            s->guests.guest[s->guests.n++] = (struct hv_guest){.uuid = g->kept.is.uuid,
                                                               .name = {(char)('a' + (g - guests))},
                                                               .incoming = !here,
                                                               .n_disks = 1,
                                                               .disks = {g->disk}};
    }
    usage_count(&s->d);
}

static void pass(unsigned seconds)
{
    while (seconds--) {
        now += VI_SEC;
        for (const struct guest *g = guests; g < guests + GUESTS; g++)
            truth_mib_s += mib_of(g);
        for (struct site *s = sites; s < sites + HOSTS; s++)
            if (s->d.usage)
                look(s);
    }
}

static void start(struct site *s)
{
    s->d.started = now;
    assert_int_equal(usage_open(&s->d), 0);
}

static void migrate(struct guest *g)
{
    g->migrates = true;
    g->other = DISK_ARRIVING;
    pass(20);
    g->migrates = false;
    g->other = DISK_OLD;
    g->at = !g->at;
}

static void kill_and_start(struct site *s, bool power_cut)
{
    s->d.usage->unsaved = false; /* so nothing more is stored */
    usage_close(&s->d);
    s->d.usage = NULL;
    pass(60);

    s->booting = power_cut;
    s->machine.boot_id.b[1] += power_cut;
    start(s);
    pass(20);
    s->booting = false;
}

static double reported_mib_s(struct site *s)
{
    uint8_t bytes[CALL_BODY_MAX];
    struct usage_page p;
    int len = usage_own_page(&s->d, &(struct usage_question){.last = UINT32_MAX}, bytes);

    assert_true(len > 0);
    assert_int_equal(decode_as(usage_page, &p, bytes, (size_t)len), 0);
    assert_int_equal(p.n, 1);
    return p.row[0].used.disk_mib_s;
}

static void test_disk_hours_are_within_one_percent(void **unused)
{
    double reported = 0;
    char why[200];
    (void)unused;

    for (uint8_t i = 0; i < GUESTS; i++)
        guests[i] = (struct guest){.kept.is = {.uuid = {{i, [15] = i}}, .want = WANT_RUN},
                                   .disk = {.kind = HV_DISK_MOVABLE, .id = {{i}}},
                                   .at = i % HOSTS,
                                   .other = DISK_STANDBY};
    for (struct site *s = sites; s < sites + HOSTS; s++) {
        strcpy(s->dir, "/tmp/violin-ledger-XXXXXX");
        assert_non_null(mkdtemp(s->dir));
        assert_non_null(s->d.store = store_open(s->dir, why, sizeof why));
        s->machine.boot_id.b[0] = 1;
        start(s);
    }

    for (unsigned round = 0; round < ROUNDS; round++) {
        pass(45);
        guests[round % GUESTS].off = round % 4 == 3;
        migrate(&guests[round % GUESTS]);
        pass(5 + 2 * round);
        kill_and_start(&sites[round / 2 % HOSTS], round % 5 == 4);
    }

    for (struct site *s = sites; s < sites + HOSTS; s++) {
        reported += reported_mib_s(s);
        usage_close(&s->d);
        store_close(s->d.store);
        assert_int_equal(folder_remove(s->dir), 0);
    }
    printf("disk hours are off by %+.2f %%\n", 100 * (reported / truth_mib_s - 1));
    assert_true(fabs(reported / truth_mib_s - 1) < 0.01);
}

int main(void)
{
    const struct CMUnitTest tests[] = {cmocka_unit_test(test_disk_hours_are_within_one_percent)};
    return cmocka_run_group_tests(tests, NULL, NULL);
}
