/* Questions, answers and records of the core that makes environments' guests: what another host
 * says, and what a disk has. */
#include <stddef.h>
#include <stdint.h>
#include <stdlib.h>
#include <string.h>

#include "peer/daemon/convert/guests.h"
#include "peer/daemon/provision/core_internal.h"

static int save(void *arg, enum provision_record kind, const struct vi_id *key, const uint8_t *data,
                size_t len)
{
    (void)arg;
    (void)kind;
    (void)key;
    (void)data;
    return len > PROVISION_RECORD_MAX ? abort(), -1 : 0;
}

static int forget(void *arg, enum provision_record kind, const struct vi_id *key)
{
    (void)arg;
    (void)kind;
    (void)key;
    return 0;
}

static void view(void *arg, const struct vi_id *guest, struct guest_view *out)
{
    (void)arg;
    out->known = true;
    out->here = guest->b[0] & 1;
    out->running = guest->b[0] & 2;
    out->domid = 1;
}

static bool yes(void *arg, const struct vi_id *id)
{
    (void)arg;
    (void)id;
    return true;
}

static bool no(void *arg, const struct vi_id *id)
{
    (void)arg;
    (void)id;
    return false;
}

static int save_row(void *arg, enum guest_row row, const struct vi_id *key, const uint8_t *data,
                    size_t len)
{
    (void)row;
    return save(arg, PROVISION_RECORD_GUEST, key, data, len);
}

static int forget_row(void *arg, enum guest_row row, const struct vi_id *key)
{
    (void)arg, (void)row, (void)key;
    return 0;
}

static void facts(void *arg, const struct guest_record *g, struct run_facts *out)
{
    (void)arg, (void)g;
    out->leased = out->network = true;
}

static enum run_elsewhere elsewhere(void *arg, const struct guest_record *g,
                                    struct guest_found *out)
{
    (void)arg, (void)out;
    return g->uuid.b[1] % 3;
}

static bool restarts(void *arg)
{
    (void)arg;
    return true;
}

static int can_take(void *arg, uint64_t kb, uint64_t promised_kb, char *why, size_t cap)
{
    (void)arg, (void)kb, (void)promised_kb, (void)why, (void)cap;
    return 0;
}

static int candidates(void *arg, const struct provision_search *s,
                      struct place_host out[PROVISION_HOSTS], char why[PROVISION_WHY])
{
    (void)arg, (void)s, (void)out, (void)why;
    return 0;
}

static unsigned hosts(void *arg, const struct vi_id *env, struct vi_id *out, unsigned most)
{
    (void)arg;
    (void)env;
    (void)most;
    out[0] = (struct vi_id){.b = {2}};
    return 1;
}

static void load_guest(struct provision *m, struct keeper *k, const struct vi_id *key,
                       const uint8_t *row, size_t len)
{
    (void)provision_load(m, VI_SEC, PROVISION_RECORD_GUEST, key, row, len);
    (void)keeper_load(k, ROW_GUEST, key, row, len);
}

/* As convert_guest_rows() does. A row that can't be converted would keep its host from starting. */
static void load_former(struct provision *m, struct keeper *k, enum store_kind kind,
                        const uint8_t *data, size_t size)
{
    uint8_t row[GUEST_ROW_MAX];
    struct guest_record g;
    struct vi_id key = {{0}};

    if (size > 5 + sizeof key.b)
        memcpy(key.b, data + 5, sizeof key.b); /* where a row of STORE_KEPT has its UUID */
    if (convert_guest_row(kind, &key, &g, data, size))
        return;

    int len = guest_row_encode(ROW_GUEST, &g, row, sizeof row);
    if (len < 0)
        abort();
    load_guest(m, k, &key, row, (size_t)len);
}

/* Decodes a question, an answer or a record. */
static int provision_wire_check(const uint8_t *data, size_t len)
{
    static struct provision_job j;
    struct provision_question q;
    struct provision_answer a;
    if (!provision_question_decode(&q, data, len) || !decode_as(provision_answer, &a, data, len) ||
        !provision_spec_decode(&j.spec, data, len))
        return 0;
    return provision_job_decode(&j, data, len);
}

/* Pieces with their length before them, each to what its first byte says. */
static vi_time wall(void *arg)
{
    (void)arg;
    return 1000 * VI_HOUR;
}

static void wish(void *arg, const struct vi_id *env, const struct turn_request *r,
                 const char *domain)
{
    (void)arg, (void)env, (void)r, (void)domain;
}

static void feed(struct provision *m, struct keeper *k, const uint8_t *data, size_t size)
{
    static const struct vi_id from = {.b = {2}}, boot = {.b = {9}}, env = {.b = {5}},
                              job = {.b = {6}};
    uint8_t out[PROVISION_ANSWER_MAX];
    char why[PROVISION_WHY];
    vi_time now = VI_SEC;
    struct vi_id key;
    (void)provision_wire_check(data, size);
    memset(&key, 0, sizeof key);
    if (size > 22)
        memcpy(key.b, data + 7, 16); /* where a guest's record has its own */
    (void)provision_load(m, now, PROVISION_RECORD_JOB, &key, data, size);
    (void)provision_load(m, now, PROVISION_RECORD_TAKEN, &key, data, size);
    load_guest(m, k, &key, data, size);
    load_former(m, k, STORE_MOVED, data, size);
    load_former(m, k, STORE_KEPT, data, size);
    keeper_booted(k, &boot);
    provision_loaded(m, now);
    (void)provision_order(m, now, &job, &env, "e", PROVISION_LOOK, false, 0, NULL, why, sizeof why);
    for (unsigned turn = 0; turn < 8; turn++) {
        const struct provision_effect *fx;
        const struct keeper_effect *kept;
        (void)provision_asked(m, now, &from, data, size, out);
        provision_tick(m, now);
        while ((fx = provision_effect(m))) {
            uint64_t token = fx->token;
            struct vi_id guest = fx->guest;
            enum keeper_op op = fx->op;
            if (fx->kind == PROVISION_FX_ASK)
                provision_answered(m, now, token, 0, data, size);
            else if (fx->kind == PROVISION_FX_SURVEY)
                provision_surveyed(
                    m, now, token,
                    &(struct provision_survey){.n_hosts = 1, .n_needed = 1, .host = {from}});
            else if (fx->kind == PROVISION_FX_HV)
                provision_done(m, now, &guest, op, turn & 1 ? -1 : 0, "");
        }
        keeper_tick(k, now, now);
        while ((kept = keeper_effect(k)))
            keeper_done(k, now, &kept->guest, kept->op, turn & 1 ? -1 : 0, "");
        now += 20 * VI_SEC;
    }
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);
int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    static const struct vi_id self = {.b = {1}};
    static const struct keeper_hooks hooks = {.save = save_row,
                                              .forget = forget_row,
                                              .view = view,
                                              .facts = facts,
                                              .elsewhere = elsewhere,
                                              .restarts = restarts,
                                              .env_gone = no};
    struct provision_config c = {.self = self,
                                 .keeper = keeper_new(&self, &hooks),
                                 .hooks = {.save = save,
                                           .forget = forget,
                                           .env_open = yes,
                                           .can_take = can_take,
                                           .candidates = candidates,
                                           .wall = wall,
                                           .wish = wish,
                                           .hosts = hosts}};
    struct provision *m = provision_new(&c);
    uint8_t *exact = malloc(size ? size : 1);
    if (m && c.keeper && exact) {
        memcpy(exact, data, size);
        feed(m, c.keeper, exact, size);
    }
    free(exact);
    provision_free(m);
    keeper_free(c.keeper);
    return 0;
}
