/* Fuzz target: records and messages of protected guests, given to a whole core. Whatever it stores
 * then, it must be able to read at its next start.
 *
 * The input is a series of pieces: a byte that says what it is or who sends it, a byte of time, two
 * of length, and the data. */
#include <sodium.h>
#include <stdlib.h>

#include "policy/survive/wire.h"

#define HEAD  4
#define HOSTS 4

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);

static int save(void *arg, const struct survive_record *records, unsigned n)
{
    struct survive_memory memory;
    struct survive_note note;
    (void)arg;
    for (const struct survive_record *r = records; r < records + n; r++)
        if (r->len &&
            (r->kind == SURVIVE_RECORD_REPLICA ? survive_note_decode(&note, r->data, r->len)
                                               : survive_memory_decode(&memory, r->data, r->len)))
            abort();
    return 0;
}

static void facts(void *arg, const struct vi_id *guest, struct survive_facts *out)
{
    (void)arg, (void)guest;
    out->known = out->wanted = out->here = true;
}

static unsigned hosts(void *arg, const struct vi_id *about, struct vi_id *out)
{
    (void)arg, (void)about;
    for (uint8_t i = 0; i < HOSTS; i++)
        out[i] = (struct vi_id){{i, 'h'}};
    return HOSTS;
}

static enum survive_fitness fitness(void *arg, const struct survive_view *v, char why[SURVIVE_WHY])
{
    (void)arg, (void)v, (void)why;
    return SURVIVE_FIT;
}

static enum survive_mirror mirror(void *arg, const struct vi_id *guest, const struct vi_id *copy,
                                  char why[SURVIVE_WHY])
{
    (void)why;
    (void)arg, (void)guest, (void)copy;
    return SURVIVE_MIRROR_WHOLE;
}

static void settle(struct survive *s, vi_time now)
{
    struct survive_effect fx;
    for (unsigned i = 0; i < 30 && survive_deadline(s) <= now; i++) {
        survive_step(s, now, &(struct survive_event){.kind = SURVIVE_EV_TICK});
        while (survive_effect(s, &fx))
            if (fx.kind == SURVIVE_FX_FENCE)
                survive_step(s, now, &(struct survive_event){.kind = SURVIVE_EV_FENCED});
            else if (fx.kind >= SURVIVE_FX_UNMIRROR)
                survive_step(s, now,
                             &(struct survive_event){.kind = SURVIVE_EV_DONE, .id = fx.guest});
    }
}

static void feed(struct survive *s, const uint8_t *data, size_t size)
{
    vi_time now = VI_SEC;
    bool booted = false;
    for (unsigned pieces = 0; size >= HEAD && pieces < 64; pieces++) {
        size_t len = (size_t)data[2] << 8 | data[3];
        struct survive_event ev = {.kind = SURVIVE_EV_MESSAGE,
                                   .id = {{data[0] % HOSTS, 'h'}},
                                   .data = data + HEAD,
                                   .len = len < size - HEAD ? len : size - HEAD};
        if (!booted && (data[0] == 'r' || data[0] == 's')) {
            ev.kind = SURVIVE_EV_RECORD;
            ev.record = data[0] == 'r' ? SURVIVE_RECORD_REGISTER : SURVIVE_RECORD_REPLICA;
            ev.id = (struct vi_id){{0, 'g'}};
        } else if (!booted) {
            booted = true;
            survive_step(s, now, &(struct survive_event){.kind = SURVIVE_EV_BOOTED});
        }
        now += data[1] * 100 * VI_MSEC;
        survive_step(s, now, &ev);
        if (booted)
            settle(s, now);
        data += HEAD + ev.len;
        size -= HEAD + ev.len;
    }
}

static bool owner_is_absent(void *arg, const struct survive_entry *e)
{
    (void)arg;
    return e->epoch & 1;
}

static vi_time wall(void *arg)
{
    (void)arg;
    return 1;
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    struct survive_config cfg = {.self = {{0, 'h'}},
                                 .life = 1,
                                 .tenure = SURVIVE_TENURE,
                                 .hooks = {.save = save,
                                           .facts = facts,
                                           .witnesses = hosts,
                                           .standbys = hosts,
                                           .fitness = fitness,
                                           .mirror = mirror,
                                           .owner_is_absent = owner_is_absent,
                                           .wall = wall}};
    struct handovers *handovers;
    struct survive *s;
    struct vi_rng rng;
    if (sodium_init() < 0)
        return 0;
    vi_rng_seed(&rng, 1);
    cfg.handovers = handovers = handovers_new(&(struct handover_config){0}, &rng, 0);
    s = survive_new(&cfg, &rng);
    if (s && handovers)
        feed(s, data, size);
    survive_free(s);
    handovers_free(handovers);
    return 0;
}
