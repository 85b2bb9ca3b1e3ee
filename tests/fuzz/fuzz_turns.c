/* Messages about turns: each must survive being written again. They also go into a core that
 * represents its domain and has a node, from its members and from another domain. */
#include <stdint.h>
#include <string.h>

#include "policy/turns/turns.h"

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);

/* Hosts 0 to 3 are of this domain, and host 4 represents the other one. */
#define FOREIGNER 4

static struct policy *policy;
static struct vi_rng rng;

static struct vi_id id_of(unsigned n)
{
    return (struct vi_id){{1, (uint8_t)n}};
}

static enum envmove_kin kin(void *arg, const struct vi_id *peer, struct vi_id *domain)
{
    (void)arg;
    *domain = id_of(FOREIGNER);
    return peer->b[1] == FOREIGNER ? ENVMOVE_FOREIGN : ENVMOVE_OWN;
}

static bool representative(void *arg, const struct vi_id *domain, struct vi_id *peer)
{
    (void)arg;
    *peer = id_of(domain ? FOREIGNER : 0);
    return true;
}

static bool env(void *arg, const struct vi_id *id, struct envmove_env *out)
{
    (void)arg;
    *out = (struct envmove_env){.home = id_of(id->b[1] % 2 * FOREIGNER),
                                .at_home = id->b[1] % 2 == 0,
                                .allowed = true,
                                .limits = {8, 1 << 24, 1600}};
    return true;
}

static unsigned domains(void *arg, const struct vi_id *id, uint64_t kb, double pct,
                        struct vi_id *out, unsigned most)
{
    (void)arg, (void)id, (void)kb, (void)pct, (void)most;
    out[0] = id_of(FOREIGNER);
    return 1;
}

static bool terms(void *arg, const struct vi_id *id, struct turn_terms *out)
{
    (void)arg;
    *out = (struct turn_terms){.run_time_s = 60U * id->b[2],
                               .priority = 50,
                               .shares = 100,
                               .has_equal_turns = id->b[1] % 3 == 0,
                               .promised_part = id->b[1] % 5 / 4.0};
    return true;
}

static unsigned guests(void *arg, const struct turn_guest **out)
{
    static const struct turn_guest node = {
        {{2}}, {{3, 0, 60}}, .is_of_job = true, .is_movable = true, .vcpus = 4, .kb = 1 << 20};

    (void)arg;
    *out = &node;
    return 1;
}

static bool next_peer(void *arg, vi_time now, size_t *pos, struct place_host *out)
{
    (void)arg, (void)now;
    *out =
        (struct place_host){id_of((unsigned)++*pos),
                            .load = {.capacity_pct = 800, .total_kb = 1 << 24, .free_kb = 1 << 23}};
    return *pos < FOREIGNER;
}

static bool always(void *arg, const struct vi_id *id)
{
    (void)arg, (void)id;
    return true;
}

static void step(struct turns *s, vi_time now, struct turns_event ev)
{
    uint8_t copy[TURN_MESSAGE_MAX];

    turns_step(s, now, &ev);
    for (const struct turns_effect *fx; (fx = turns_effect(s));)
        if (fx->kind == TURNS_FX_SEND && turns_message_copy(fx->data, fx->len, copy) < 0)
            __builtin_trap();
}

static void check_copy(const uint8_t *data, size_t len)
{
    uint8_t once[TURN_MESSAGE_MAX], twice[TURN_MESSAGE_MAX];
    int n = turns_message_copy(data, len, once);

    if (n >= 0 &&
        (turns_message_copy(once, (size_t)n, twice) != n || memcmp(once, twice, (size_t)n)))
        __builtin_trap();
}

static const struct policy *idle_policy(void)
{
    struct policy_config c;

    policy_config_init(&c);
    c.automatic = true;
    return policy ? policy : (policy = policy_new(&c, &rng, 0));
}

/* Each message follows two bytes: its sender and the seconds before it, and its length. */
int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    const struct envmove_hooks hooks = {
        .kin = kin, .representative = representative, .env = env, .domains = domains};
    struct turns *s = turns_new(&(struct turns_config){
        id_of(0), idle_policy(), 5 * VI_SEC, 1e5,
        .hooks = {hooks, terms, guests, next_peer, always, .leads_move = always}});
    vi_time now = VI_SEC;
    if (!s)
        return 0;

    check_copy(data, size);
    step(s, now, (struct turns_event){.kind = TURNS_EV_GUESTS});
    while (size >= 2 && size - 2 >= data[1]) {
        size_t len = data[1];

        now += (data[0] >> 4) * VI_SEC;
        check_copy(data + 2, len);
        step(s, now,
             (struct turns_event){TURNS_EV_MESSAGE, id_of(1 + data[0] % FOREIGNER),
                                  .data = data + 2, .len = len});
        now += 100 * VI_MSEC;
        step(s, now, (struct turns_event){.kind = TURNS_EV_TICK});
        data += 2 + len;
        size -= 2 + len;
    }
    turns_free(s);
    return 0;
}
