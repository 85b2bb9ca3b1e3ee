/* See present.h. */
#include "peer/client/commands/env/present.h"

#include <math.h>
#include <stdlib.h>
#include <string.h>

#include "peer/base/text.h"
#include "peer/client/commands/guest/config.h"
#include "peer/common/keeper/order.h"

#define USUAL_PRIORITY 50

struct env_present *env_present_new(const char *name)
{
    struct env_present *p = calloc(1, sizeof *p);
    if (!p) {
        cli_fail("out of memory");
        return NULL;
    }

    struct envfile *f = &p->is;
    envfile_defaults(f);
    snprintf(f->name, sizeof f->name, "%s", name);
    strcpy(f->protect, "no");
    f->priority = USUAL_PRIORITY;
    f->min_memory = f->max_pause_ms = f->bandwidth = f->run_time_s = f->lock = f->replicate = 0;
    f->packing = f->sharing = 1;
    f->all_features = 0;
    return p;
}

void env_present_free(struct env_present *p)
{
    if (p)
        free(p->guest);
    free(p);
}

/* ---- its guests ---- */

struct present_guest *env_present_guest(const struct env_present *p, const char *name)
{
    struct vi_id uuid;
    bool is_uuid = !vi_id_parse(&uuid, name);

    for (struct present_guest *g = p->guest; p->guest && g < p->guest + p->n_guests; g++)
        if (is_uuid ? vi_id_equal(&g->uuid, &uuid) : !strcmp(g->name, name))
            return g;
    return NULL;
}

static int read_guests(struct cli_client *c, struct env_present *p)
{
    const msgpack_object *silent = NULL;
    msgpack_object r;
    int err = cli_call(c, "guests.all", CLI_PARAM("env", p->is.name), &r);
    if (err)
        return err;

    if (!(p->guest = calloc(cli_length(cli_get(&r, "guests")) + 1, sizeof *p->guest)))
        return cli_fail("out of memory");
    for (const msgpack_object *row = NULL; cli_each(cli_get(&r, "guests"), &row);) {
        struct present_guest g = {.is_abroad = cli_get(row, "domain")};
        bool is_listed_twice = env_present_guest(p, cli_text(row, "uuid")); /* it migrates */

        if (!g.is_abroad && !cli_is_true(row, "at_start") && cli_get(row, "vcpus"))
            (void)cli_get_text(row, "host", g.host, sizeof g.host);
        if (!is_listed_twice && cli_text_is(row, "environment", p->is.name) &&
            cli_get_text(row, "name", g.name, sizeof g.name) &&
            !vi_id_parse(&g.uuid, cli_text(row, "uuid")))
            p->guest[p->n_guests++] = g;
    }

    if (cli_each(cli_get(&r, "missing"), &silent))
        (void)cli_get_text(silent, "host", p->silent_host, sizeof p->silent_host);
    return 0;
}

int env_present_read_guest(const struct cli_client *c, struct present_guest *g)
{
    char uuid[VI_UUID_TEXT];
    struct cli_client line;
    msgpack_object r;
    if (g->is_read)
        return 0;

    cli_client_to_guest(&line, c, vi_uuid_format(&g->uuid, uuid));
    int err = cli_call(&line, "guest.details", CLI_PARAM("guest", uuid), &r);
    if (!err) {
        g->value[ENVFILE_START_ORDER] = (uint32_t)cli_get_number(&r, "start_order", 0);
        g->value[ENVFILE_START_DELAY] = (uint32_t)cli_get_number(&r, "start_delay_s", 0);
        g->value[ENVFILE_GUEST_LOCK] = cli_text_is(&r, "lock", "guest");
        for (uint32_t i = 0; i <= AUTOSTART_NO; i++)
            if (cli_text_is(&r, "autostart", guest_autostart_name(i)))
                g->value[ENVFILE_AUTOSTART] = i;
    }
    cli_disconnect(&line);
    g->is_read = !err;
    return err;
}

/* ---- its rules ---- */

/* A peer shows a guest whose name it lacks by its UUID, or by the beginning of its tag. */
static const char *name_of(const struct env_present *p, const char *shown)
{
    const struct present_guest *named = env_present_guest(p, shown);
    uint8_t tag[POLICY_RULE_TAG];
    char text[ENVFILE_NAME];

    for (unsigned i = 0; !named && i < p->n_guests; i++) {
        policy_rule_tag(&p->guest[i].uuid, tag);
        snprintf(text, sizeof text, "#%02x%02x%02x%02x", tag[0], tag[1], tag[2], tag[3]);
        if (!strcmp(text, shown))
            named = &p->guest[i];
    }
    return named ? named->name : shown;
}

static void take_rule(struct env_present *p, const msgpack_object *rule)
{
    struct envfile_guests *all = &p->is.of_guests;
    struct envfile_rule r = {.n = 0};

    for (enum policy_rule_kind k = POLICY_RULE_SPREAD; k <= POLICY_RULE_NEVER; k++)
        if (cli_text_is(rule, "kind", policy_rule_kind_text(k)))
            r.kind = k;
    for (const msgpack_object *g = NULL; cli_each(cli_get(rule, "guests"), &g);)
        if (r.n < POLICY_RULE_GUESTS)
            snprintf(r.guest[r.n++], ENVFILE_NAME, "%.63s", name_of(p, cli_text_of(g)));
    if (cli_get(rule, "host"))
        (void)cli_get_text(rule, "host", r.host, sizeof r.host);

    if (r.kind && all->n_rules < ENVFILE_RULES) {
        p->rule_number[all->n_rules] = (unsigned)cli_get_number(rule, "number", 0);
        all->rule[all->n_rules++] = r;
    }
}

/* ---- its chosen guests ---- */

static void take_choice(struct envfile_choice *c, const msgpack_object *only,
                        const msgpack_object *without)
{
    *c = (struct envfile_choice){.is_said = true, .kind = only ? CHOICE_ONLY : CHOICE_WITHOUT};
    for (const msgpack_object *g = NULL; cli_each(only ? only : without, &g);)
        if (c->n < CHOICE_GUESTS)
            snprintf(c->guest[c->n++], ENVFILE_NAME, "%.63s", cli_text_of(g));
}

/* A peer shows a guest whose name it lacks by a token. One that is found by its name counts only if
 * none has its UUID. */
static void name_chosen(const struct env_present *p, char shown[ENVFILE_NAME])
{
    const struct present_guest *found = NULL;
    struct chosen_guest chosen;
    if (!chosen_token_read(&chosen, shown))
        return;

    for (unsigned i = 0; i < p->n_guests; i++)
        if (chosen_has_uuid(&chosen, &p->guest[i].uuid) ||
            (!found && chosen_has_name(&chosen, p->guest[i].name)))
            found = &p->guest[i];
    if (found)
        strcpy(shown, found->name);
}

/* ---- its own settings ---- */

static void take_names(const msgpack_object *list, char out[ENVFILE_ALLOW])
{
    for (const msgpack_object *name = NULL; cli_each(list, &name);)
        vi_text_item(out, ENVFILE_ALLOW, ",", "%s", cli_text_of(name));
}

static void take_settings(struct envfile *f, const msgpack_object *env)
{
    if (cli_get(env, "declared"))
        (void)cli_get_text(env, "declared", f->bridge, sizeof f->bridge);
    f->shares = (uint64_t)cli_get_number(env, "shares", 0);
    f->strict = cli_is_true(env, "strict");
    f->priority = (uint64_t)cli_get_number(env, "priority", USUAL_PRIORITY);
    f->lock = cli_is_true(env, "locked");
    f->bandwidth = (uint64_t)cli_get_number(env, "bandwidth_mib_s", 0);

    f->min_memory = (uint64_t)cli_get_number(env, "min_mib", 0);
    f->run_time_s = (uint64_t)cli_get_number(env, "run_time_s", 0);
    f->max_pause_ms = (uint64_t)lround(cli_get_number(env, "max_pause_s", 0) * 1000);
    f->all_features = cli_is_true(env, "all_cpu_features");
    f->packing = !cli_get(env, "packing") || cli_is_true(env, "packing");
    f->sharing = !cli_get(env, "sharing") || cli_is_true(env, "sharing");

    if (cli_get(env, "witnesses")) {
        (void)cli_get_text(env, "protect", f->protect, sizeof f->protect);
        snprintf(f->witnesses, sizeof f->witnesses, "%.0f", cli_get_number(env, "witnesses", 0));
    }
    take_names(cli_get(env, "allowed"), f->allow);
    take_names(cli_get(env, "replicas_in"), f->allow_replicas);
    take_names(cli_get(env, "recovery_by"), f->allow_recover);
}

int env_present_read(struct cli_client *c, struct env_present *p, bool with_guests)
{
    struct envfile_choice *choice = &p->is.of_guests.choice[ENVFILE_PROTECTION];
    msgpack_object r;
    int err = with_guests ? read_guests(c, p) : 0;
    if (err || (err = cli_call(c, "env.show", CLI_PARAM("name", p->is.name), &r)))
        return err;

    take_settings(&p->is, &r);
    if (envfile_protects(&p->is))
        take_choice(choice, cli_get(&r, "protect_only"), cli_get(&r, "protect_without"));
    for (unsigned i = 0; i < choice->n; i++)
        name_chosen(p, choice->guest[i]);

    p->has_nodes = cli_is_true(&r, "made");
    p->is_foreign = cli_is_true(&r, "foreign");
    for (const msgpack_object *rule = NULL; with_guests && cli_each(cli_get(&r, "rules"), &rule);)
        take_rule(p, rule);
    return 0;
}

int env_present_read_replicas(struct cli_client *c, struct env_present *p)
{
    struct envfile *f = &p->is;
    msgpack_object r;
    int err = cli_call(c, "env.replicas", NULL, &r);

    for (const msgpack_object *env = NULL; !err && cli_each(cli_get(&r, "environments"), &env);) {
        if (!cli_text_is(env, "environment", f->name) || !cli_text_is(env, "state", "active"))
            continue;

        f->replicate = 1;
        f->replica_every_s = (uint64_t)cli_get_number(env, "every_s", 0);
        f->replica_quota = (uint64_t)cli_get_number(env, "ordered_quota", 0) >> 20;
        f->replica_checks = cli_is_true(env, "checks");
        (void)cli_get_text(env, "keep", f->replica_keep, sizeof f->replica_keep);
        take_choice(&f->of_guests.choice[ENVFILE_REPLICAS], cli_get(env, "only"),
                    cli_get(env, "without"));
    }
    return err;
}
